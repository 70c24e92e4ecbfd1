"""All workers are busy and keys wait: more concurrency helps."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import LIKELY, SLIGHT, Candidate, Support, get_main_controller, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, describe_throttling, evidence, finding
from advisor.model.finding import Check, Evidence, Finding, FindingCode, Severity
from advisor.model.signals import ClientSignals, ControllerSignals
from advisor.model.steps import AdvisedStep

_PAGE = Page(
    code=FindingCode.WORKERS_SATURATED,
    title="All reconcile workers are busy",
    decisions=(Decision("All workers busy, many keys wait, requests are fast", concurrency="raise"),),
    meaning=(
        "Every worker of a controller is busy and other keys wait for one. Reconciles take a normal time, so the "
        "number of workers is the bottleneck. Each cluster needs several reconciles and waits before each one: its "
        "second comes after the first of all others, so all clusters become ready late and together."
    ),
    condition=(
        "True backlog, `workqueue_depth` summed over priorities minus `controller_runtime_active_workers`, is above "
        "zero. At rest the queue never keeps an unlocked key while a worker is idle, so a true backlog proves that "
        "all workers are busy. It is a warning when keys wait long enough to be noticed."
    ),
    refuted_by=(
        "The workers' time goes into something that more workers would only share: the client limiter, a CPU quota, "
        "a congested API server, one hot key, or retries of failures and of conflicts with another writer. It is not "
        "reported for a start or a resync that drains by itself, nor while the figures leave a resync open."
    ),
    what_to_do=(
        "Raise `--reconcile-concurrency` with the QPS and CPU that it needs, and compare queue wait, error ratio and "
        "time to ready before and after. One flag serves all controllers."
    ),
    what_not_to_do="Do not add replicas: only the leader reconciles.",
    rests_on=(
        "The queue gives a ready key to a waiting worker immediately, unless another worker has that key "
        "(kubernetes-sigs/controller-runtime, `pkg/controller/priorityqueue/priorityqueue.go`)."
    ),
    thresholds=("wait_warning_seconds", "wait_target_seconds", "error_ratio", "fewest_errors", "hot_key_share"),
)
_MOSTLY_CPU = 0.5
"""Share of the busy time from which twice the workers would not fit into a CPU limit that is reached already."""
_HALVING_WORKERS = 4.0
"""Further workers at which it is half as likely as with one that they are too few. Assumed."""


def _checks(case: Case) -> tuple[Check, ...]:
    signals = case.signals
    return (
        check(
            "Does the client limiter take the reconciles' time?",
            _limiter_answer(case),
            refuted=causes.limiter_bound(case),
            cause=FindingCode.CLIENT_THROTTLED,
        ),
        check(
            "Does a CPU quota take most of the time?",
            describe_throttling(case),
            refuted=causes.cpu_bound(case) and causes.cpu_share(case) >= _MOSTLY_CPU,
            cause=FindingCode.CPU_LIMITED,
        ),
        check(
            "Is the API server slow?",
            _write_time(signals.client),
            refuted=_slow_api_refutes(case),
            cause=FindingCode.API_SERVER_SLOW,
        ),
        check(
            "Does one object cause the backlog?",
            _describe_busiest_object(case),
            refuted=_one_key_refutes(case),
            cause=FindingCode.HOT_KEY,
        ),
        check(
            "Is much of the work done again after failures or conflicts?",
            f"{case.failures}, {case.conflicts_text}",
            refuted=causes.retries_dominate(case),
            cause=FindingCode.ERROR_RETRIES,
        ),
    )


def _one_key_refutes(case: Case) -> bool | None:
    """Whether one key causes the backlog; only figures of single keys can exclude that."""
    if causes.one_key_decides(case):
        return True
    return None if case.hottest is None else False


def _describe_busiest_object(case: Case) -> str:
    if case.hottest is None:
        return "the time of single objects is not known"
    text = f"the busiest one takes {case.hottest.busy_share:.0%} of the time"
    if case.hottest.busy_share >= case.thresholds.hot_key_share:
        text += ", but others wait, too"
    return text


def _limiter_answer(case: Case) -> str | Evidence:
    """Return the limiter's share of the time, or why it is excluded."""
    share = case.signals.budget.client_limiter
    if share.is_rough:
        return evidence("limiter wait of an API request, mean", case.signals.client.limiter_wait_seconds_mean)
    if share.known or causes.limiter_bound(case) is not False:
        return evidence("limiter share of busy time", share)
    return "it is off" if case.signals.settings.limiter_off else "fewer API requests are made than QPS allows"


def _slow_api_refutes(case: Case) -> bool | None:
    """Whether a slow API server refutes the finding; latency does not, since more workers overlap it."""
    is_slow = causes.api_slow(case)
    if is_slow:
        return not causes.can_workers_overlap(case)
    # Quick requests of all kinds together do not show that writes are quick.
    return None if causes.write_seconds(case) is None else is_slow


def _write_time(client: ClientSignals) -> Evidence:
    if client.write_api_seconds_mean.known or not client.inferred_write_seconds_mean.known:
        return evidence("mean time of a write at the API server", client.write_api_seconds_mean)
    return evidence("write latency, estimated from reconcile times", client.inferred_write_seconds_mean)


def _lasting_backlog(case: Case, controller: ControllerSignals) -> bool:
    """Whether keys wait most of the time, or sometimes while workers are mostly busy; not after one burst."""
    if not case.has_backlog(controller):
        return False
    are_workers_often_idle = controller.utilisation.below(case.thresholds.target_utilisation)
    return controller.backlog_mean.at_least(1.0) or not are_workers_often_idle


def _worst(case: Case) -> ControllerSignals | None:
    """Return the controller whose keys wait longest in total, among those with a noticeable wait."""
    short_of_workers = [
        controller
        for controller in case.signals.controllers
        if _lasting_backlog(case, controller)
        and causes.is_periodic_backlog(case, controller) is False  # None leaves a resync open
        and case.harm_of(controller) is not Severity.INFO
    ]
    return max(short_of_workers, key=lambda controller: controller.waiting_key_seconds.or_else(0.0), default=None)


def _estimate_lost_seconds(case: Case) -> float:
    """Return the wait for workers, less the part that slow requests, a CPU limit or external calls explain."""
    # For a single worker slow requests are latency, which a second worker overlaps.
    server_share = 0.0 if causes.one_at_a_time(case) else causes.excess_share(case)
    cpu_share = causes.cpu_share(case) if causes.cpu_bound(case) else 0.0
    explained_share = server_share + cpu_share + case.signals.budget.external.or_else(0.0)
    return case.backlog_key_seconds * max(0.0, 1.0 - explained_share)


def _examine(case: Case) -> Finding | None:
    worst = _worst(case)
    if worst is None:
        return None
    checks = _checks(case)
    if any(result.refuted for result in checks) or causes.cause_hidden(case) or causes.more_workers_are_slower(case):
        return None
    return describe_shortage(case, worst)


def describe_shortage(case: Case, worst: ControllerSignals) -> Finding:
    """Return the finding for one controller with a backlog."""
    if worst.controller in case.signals.profile.fixed_workers:
        next_step = "this controller's reconcile workers are fixed; find out why its reconciles take so long"
    else:
        next_step = AdvisedStep.RAISE_CONCURRENCY.value
    return finding(
        case,
        _PAGE,
        severity=case.harm_of(worst),
        summary=f"All reconcile workers of {worst.controller} are busy while objects wait: their number is the limit.",
        shown=(
            evidence("reconcile workers busy", worst.utilisation),
            evidence("time of one reconcile, mean", worst.work_seconds_mean),
            evidence("longest wait in the queue", worst.oldest_wait_seconds_peak),
            evidence("queue wait, mean", worst.queue_wait_seconds_mean),
            evidence("objects in the backlog, mean", worst.backlog_mean),
            evidence("objects in the backlog, peak", worst.backlog_peak),
        ),
        checks=_checks(case),
        next_steps=(next_step,),
        subject=worst.controller,
        lost_seconds=_estimate_lost_seconds(case),
    )


def _suspect(case: Case) -> Candidate | None:
    """Likely with few workers, unless the figures show that more would gain nothing."""
    main = get_main_controller(case)
    if case.waiting_is_short or (main is not None and _has_enough_workers(case, main)):
        return None

    workers = None if main is None else main.max_concurrent_reconciles.value
    further_workers = max(0.0, (workers or 1.0) - 1.0)
    weight = LIKELY * (_HALVING_WORKERS / (_HALVING_WORKERS + further_workers))
    if case.backlogged:
        reason = "objects wait for a reconcile worker"
    elif main is not None and main.utilisation.below(case.thresholds.target_utilisation):
        weight, reason = SLIGHT, "reconcile workers are idle on average, but may be short at times"
    elif workers is None:
        reason = "the number of reconcile workers is not known"
    elif workers <= 1.0:
        reason = "a single reconcile worker serves all objects, one after the other"
    else:
        reason = f"{workers:.0f} reconcile workers may be too few"

    is_setting_a_sign = workers is not None and weight > SLIGHT and _knows_load_or_limits(case)
    support = Support.SETTING if is_setting_a_sign else Support.NONE
    return Candidate(_PAGE.code, weight, reason, name_figures(case, "queue_wait_seconds_mean", "utilisation"), support)


def _has_enough_workers(case: Case, main: ControllerSignals) -> bool:
    """Whether more workers were measured to gain nothing, or there are too few keys for a queue."""
    has_too_few_keys = not case.backlogged and all(map(case.cannot_queue, case.served))
    return causes.levelled_off(main, case.thresholds) or has_too_few_keys


def _knows_load_or_limits(case: Case) -> bool:
    """Whether more is known than the workers. One worker is the default, and by itself points to nothing."""
    demand, settings = case.signals.demand, case.signals.settings
    return settings.qps.known or settings.cpu_limit_cores.known or bool(demand.objects) or demand.items_in_burst.known


RULE = Rule(
    _PAGE,
    _examine,
    past_title="all reconcile workers were busy",
    suspect=_suspect,
    causal_order=140,
    fixed_by="concurrency",
    is_bottleneck=True,
    is_about_capacity=True,
    as_new_limit="the number of reconcile workers is now the limit",
    is_about_waits=True,
)
