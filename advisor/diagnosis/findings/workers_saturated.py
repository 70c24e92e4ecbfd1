"""Finds a controller that has too few reconcile workers, so that a higher concurrency helps.

The sign is a backlog: objects wait in the work queue because every worker is busy. But nearly every other cause also
makes a backlog, and with most of them more workers are useless or harmful. So this finding is made by exclusion. It
needs a lasting backlog with a wait that is worth a warning, and none of its five checks may show another cause: the
client's rate limiter, the CPU limit, a congested API server, one hot object, or retries. A check that the figures
cannot answer does not prevent the finding. `_examine` has further exceptions, such as a backlog that comes from a
resync.

Suppose that the only worker of the RayCluster controller is busy all the time, and that on average 20 objects wait, for
6 s each. Writes take 0.02 s, nothing waits in the limiter, the CPU is not throttled, and no reconcile fails. The
finding is made, and it is critical if that wait reaches `thresholds.wait_target_seconds`. If the worker spent
`thresholds.limiter_share` of its time in the limiter, the finding would be `client-throttled` instead.
"""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import LIKELY, SLIGHT, Candidate, Support, get_main_controller, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, describe_throttling, evidence, finding
from advisor.model.finding import Check, Evidence, Finding, FindingCode, Severity
from advisor.model.instructions import AdvisedInstruction
from advisor.model.setting_table import SettingName
from advisor.model.signals import ClientSignals, ControllerSignals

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
        "More objects are in the queue (`workqueue_depth`) than reconciles are running "
        "(`controller_runtime_active_workers`). Some of these objects must then wait for a worker. It is a warning "
        "when they wait long enough to be noticed."
    ),
    refuted_by=(
        "The workers' time goes into something that more workers would only share: the client limiter, a CPU quota, a "
        "congested API server, one hot key, or retries of failures and of conflicts with another writer. A backlog "
        "after a start or a resync is not reported here either, because it drains by itself."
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

_MIN_REFUTING_CPU_SHARE = 0.5
"""An operator that reaches its CPU limit is not reported as short of workers, if computing and throttling can explain
at least this share of the workers' busy time. Twice as many workers would then not fit into the limit. If the CPU time
or the throttled time is unknown, computing and throttling can explain all of the busy time."""
_HALVING_WORKERS = 4.0
"""The more workers a controller has, the less likely it is that they are too few. With this many workers beyond the
first, that cause has half the weight that it has with a single worker. The number is assumed. If there is no backlog
and the workers are less than `thresholds.target_utilisation` busy, the weight does not depend on their number."""


def _examine(case: Case) -> Finding | None:
    """Return the finding if a controller has a lasting backlog that no other cause explains; otherwise None.

    The wait in the backlog must be long enough for a warning (`Case.harm_of`), and a periodic resync must be ruled out
    as its source. If several controllers qualify, the finding is about the one whose objects waited longest in total.

    Five checks look for other causes (`_check_other_causes`). A check that cannot be answered does not prevent the
    finding. But the result is None if writes are slow and the data cannot show whether the rate limiter or the API
    server is why. It is also None if fewer workers were measured to get more done.
    """
    controller = _find_controller_short_of_workers(case)
    if controller is None:
        return None
    has_other_cause = any(result.refuted for result in _check_other_causes(case))
    if has_other_cause or causes.cause_hidden(case) or causes.more_workers_are_slower(case):
        return None
    return describe_shortage(case, controller)


def describe_shortage(case: Case, controller: ControllerSignals) -> Finding:
    """Return the finding that `controller` has too few reconcile workers. The caller has already decided that.

    The instruction is to raise the concurrency. But if this controller's number of workers is fixed by design, the
    instruction is to find out why its reconciles are slow. The severity is that of this controller's queue wait, so it
    is only information if that wait is short.
    """
    name = controller.controller
    if name in case.signals.profile.fixed_workers:
        instruction = "this controller's reconcile workers are fixed; find out why its reconciles take so long"
    else:
        instruction = AdvisedInstruction.RAISE_CONCURRENCY.value
    return finding(
        case,
        _PAGE,
        severity=case.harm_of(controller),
        summary=f"All reconcile workers of {name} are busy while objects wait: their number is the limit.",
        shown=(
            evidence("reconcile workers busy", controller.utilisation),
            evidence("time of one reconcile, mean", controller.work_seconds_mean),
            evidence("longest wait in the queue", controller.oldest_wait_seconds_peak),
            evidence("queue wait, mean", controller.queue_wait_seconds_mean),
            evidence("objects in the backlog, mean", controller.backlog_mean),
            evidence("objects in the backlog, peak", controller.backlog_peak),
        ),
        checks=_check_other_causes(case),
        next_steps=(instruction,),
        subject=name,
        lost_seconds=_estimate_lost_seconds(case),
    )


def _find_controller_short_of_workers(case: Case) -> ControllerSignals | None:
    """Return the controller that is short of workers and whose objects waited longest in total; None if none is."""
    controllers = [controller for controller in case.signals.controllers if _is_short_of_workers(case, controller)]
    return max(controllers, key=lambda controller: controller.waiting_key_seconds.or_else(0.0), default=None)


def _is_short_of_workers(case: Case, controller: ControllerSignals) -> bool:
    """Whether a controller has a lasting backlog in which objects wait long enough for a warning.

    A backlog that comes from a periodic resync drains by itself, and does not count. A backlog does not count either
    while the figures leave open whether it comes from a resync, or if it is behind reconciles that hang.
    """
    if not _has_lasting_backlog(case, controller) or causes.do_most_workers_hang(case, controller):
        return False
    is_resync_excluded = causes.is_periodic_backlog(case, controller) is False
    return is_resync_excluded and case.harm_of(controller) is not Severity.INFO


def _has_lasting_backlog(case: Case, controller: ControllerSignals) -> bool:
    """Whether objects waited for a controller's workers for more than a moment.

    That is so if at least one object waited on average. A backlog at only some times is enough too, unless the workers
    are known to be less than `thresholds.target_utilisation` busy. So one short burst in an otherwise quiet time does
    not count.
    """
    if not case.has_backlog(controller):
        return False
    are_workers_often_idle = controller.utilisation.below(case.thresholds.target_utilisation)
    return controller.backlog_mean.at_least(1.0) or not are_workers_often_idle


def _estimate_lost_seconds(case: Case) -> float:
    """Return the total time for which objects waited for a worker, less the share that other causes explain.

    These causes are slow writes, a CPU limit that is reached, and calls to other services. If objects waited 1,000 s in
    all, and calls to other services took 30% of the workers' time, the result is 700 s. With a single worker, slow
    writes are not subtracted, because a second worker could work while the first waits for its answer.

    The waits of all controllers are added up. Of a slow write, only the time beyond `thresholds.usual_write_seconds`
    counts. The three shares are added up too, and the result is never below 0.
    """
    server_share = 0.0 if causes.has_single_worker(case) else causes.excess_share(case)
    cpu_share = causes.cpu_share(case) if causes.is_cpu_bound(case) else 0.0
    explained_share = server_share + cpu_share + case.signals.budget.external.or_else(0.0)
    return case.backlog_key_seconds * max(0.0, 1.0 - explained_share)


def _check_other_causes(case: Case) -> tuple[Check, ...]:
    """Return a check for each of the five causes of a backlog that more reconcile workers would not fix.

    The order is: the client's rate limiter, the CPU limit, the API server, one hot object, and retries. In each check,
    `refuted` is True if that cause explains the backlog, False if it does not, and None if the figures do not say. So
    `refuted` can be False for a cause that is present, such as a slow API server whose waits more workers would
    overlap.
    """
    return (
        check(
            "Does the client limiter take the reconciles' time?",
            _describe_limiter_wait(case),
            refuted=causes.is_limiter_bound(case),
            cause=FindingCode.CLIENT_THROTTLED,
        ),
        check(
            "Does a CPU quota take most of the time?",
            describe_throttling(case),
            refuted=_does_cpu_limit_explain_backlog(case),
            cause=FindingCode.CPU_LIMITED,
        ),
        check(
            "Is the API server slow?",
            _describe_write_time(case.signals.client),
            refuted=_does_api_server_explain_backlog(case),
            cause=FindingCode.API_SERVER_SLOW,
        ),
        check(
            "Does one object cause the backlog?",
            _describe_busiest_object(case),
            refuted=_does_one_object_explain_backlog(case),
            cause=FindingCode.HOT_KEY,
        ),
        check(
            "Is much of the work done again after failures or conflicts?",
            f"{case.failures}, {case.conflicts_text}",
            refuted=causes.retries_dominate(case),
            cause=FindingCode.ERROR_RETRIES,
        ),
    )


def _does_cpu_limit_explain_backlog(case: Case) -> bool | None:
    """Whether the operator reaches its CPU limit, and CPU can explain `_MIN_REFUTING_CPU_SHARE` of the busy time.

    The answer is None if it is unknown whether the limit is reached. Time in which the process was throttled counts as
    CPU. If the CPU time or the throttled time is unknown, CPU can explain all busy time, so reaching the limit is
    enough.
    """
    is_limit_reached = causes.is_cpu_bound(case)
    if is_limit_reached is None:
        return None
    return is_limit_reached and causes.cpu_share(case) >= _MIN_REFUTING_CPU_SHARE


def _does_api_server_explain_backlog(case: Case) -> bool | None:
    """Whether the API server is slow in a way that more reconcile workers would not fix; None if that is unknown.

    The answer is always True for a server that sheds load with 429. It is False for a server that is shown to take
    equally long under any load, because more workers can then wait for their answers side by side. It is also False if
    the operator has too few workers to make a queue at the server, such as a single worker, and no such queue is shown.
    And it is False if a few long reconciles occupy all workers, even if API requests do queue
    (`causes.can_workers_overlap`). For any other slow server, the answer is True.

    If the server is not proven slow and the time of a write is unknown, the answer is None: a short mean over all kinds
    of API requests does not show that the writes are quick. If that time is known, the answer is that of
    `causes.is_api_slow`.
    """
    is_slow = causes.is_api_slow(case)
    if is_slow:
        return not causes.can_workers_overlap(case)
    if causes.write_seconds(case) is None:
        return None
    return is_slow


def _does_one_object_explain_backlog(case: Case) -> bool | None:
    """Whether one hot object is the reason why the queue is not empty.

    Only figures of single objects, such as those from the operator's log, can rule that out. With such figures, the
    answer is True if an object is hot and no other objects wait noticeably for a worker, and otherwise False. Without
    such figures, the answer is True if the metrics show an object that waits for its own reconcile, and otherwise None.
    """
    if causes.one_key_decides(case):
        return True
    return None if case.hottest is None else False


def _describe_limiter_wait(case: Case) -> str | Evidence:
    """Return the answer to the question whether the client's rate limiter takes the workers' time.

    Usually that is the limiter's share of the busy time. If that share is only a rough estimate, the mean wait of an
    API request is shown instead. If the share is unknown but the limiter is ruled out, the answer is in words: that the
    limiter is off, that API requests hardly wait in it, or else that fewer API requests are made than QPS allows.
    """
    limiter_share = case.signals.budget.client_limiter
    if limiter_share.is_rough:
        return evidence("limiter wait of an API request, mean", case.signals.client.limiter_wait_seconds_mean)
    is_excluded_without_share = not limiter_share.known and causes.is_limiter_bound(case) is False
    if not is_excluded_without_share:
        return evidence("limiter share of busy time", limiter_share)
    if case.signals.settings.limiter_off:
        return "it is off"
    if causes.do_requests_hardly_wait(case):
        return "API requests hardly wait in it"
    return "fewer API requests are made than QPS allows"


def _describe_write_time(client: ClientSignals) -> Evidence:
    """Return the measured time of a write as evidence, or the estimated time if only an estimate is known."""
    is_only_estimate_known = client.inferred_write_seconds_mean.known and not client.write_api_seconds_mean.known
    if is_only_estimate_known:
        return evidence("write latency, estimated from reconcile times", client.inferred_write_seconds_mean)
    return evidence("mean time of a write at the API server", client.write_api_seconds_mean)


def _describe_busiest_object(case: Case) -> str:
    if case.hottest is None:
        return "the time of single objects is not known"
    text = f"the busiest one takes {case.hottest.busy_share:.0%} of the time"
    if case.hottest.busy_share >= case.thresholds.hot_key_share:
        text += ", but others wait, too"
    return text


def _suspect(case: Case) -> Candidate | None:
    """Return too few reconcile workers as a possible cause.

    The result is None if objects are known to wait only briefly, if more workers were measured to gain nothing, or if
    there are too few objects to form a queue. Too few objects count only if no backlog is seen. The measurements and
    the weight are those of the controller that most probably delays objects. The possible cause is returned even if the
    figures prove the finding.
    """
    if case.waiting_is_short:
        return None
    main_controller = get_main_controller(case)
    if main_controller is not None and _has_enough_workers(case, main_controller):
        return None

    weight, reason = _weigh_suspicion(case, main_controller)
    are_workers_known = main_controller is not None and main_controller.max_concurrent_reconciles.known
    is_setting_a_sign = are_workers_known and weight > SLIGHT and _is_load_or_limit_known(case)
    support = Support.SETTING if is_setting_a_sign else Support.NONE
    return Candidate(_PAGE.code, weight, reason, name_figures(case, "queue_wait_seconds_mean", "utilisation"), support)


def _weigh_suspicion(case: Case, controller: ControllerSignals | None) -> tuple[float, str]:
    """Return how likely it is that a controller has too few workers, from 0 to 1, and the reason for that weight.

    The weight is `LIKELY` for one worker or an unknown number, and falls with each further worker (`_HALVING_WORKERS`).
    But if no backlog is seen in any controller, and this controller's workers are known to be less than
    `thresholds.target_utilisation` busy, the weight is `SLIGHT` for any number of workers.
    """
    workers = None if controller is None else controller.max_concurrent_reconciles.value
    further_workers = max(0.0, (workers or 1.0) - 1.0)
    weight = LIKELY * (_HALVING_WORKERS / (_HALVING_WORKERS + further_workers))
    if case.backlogged:
        return weight, "objects wait for a reconcile worker"
    if controller is not None and controller.utilisation.below(case.thresholds.target_utilisation):
        return SLIGHT, "reconcile workers are idle on average, but may be short at times"
    if workers is None:
        return weight, "the number of reconcile workers is not known"
    if workers <= 1.0:
        return weight, "a single reconcile worker serves all objects, one after the other"
    return weight, f"{workers:.0f} reconcile workers may be too few"


def _has_enough_workers(case: Case, controller: ControllerSignals) -> bool:
    """Whether more workers were measured to gain nothing, or the operator has too few objects for any queue to form.

    The measurement must be of this controller, with a clear rise in workers (`causes.levelled_off`). Too few objects
    count only if no backlog is seen, and only if every controller has too few (`Case.cannot_queue`), not just this one.
    Controllers whose workers have never started are left out.
    """
    has_too_few_objects = not case.backlogged and all(map(case.cannot_queue, case.served))
    return causes.levelled_off(controller, case.thresholds) or has_too_few_objects


def _is_load_or_limit_known(case: Case) -> bool:
    """Whether the input gives QPS, the CPU limit, a number of objects or the size of a burst.

    Without any of these, a low number of workers is no sign of a problem: one worker is simply the default.
    """
    settings = case.signals.settings
    demand = case.signals.demand
    is_limit_known = settings.qps.known or settings.cpu_limit_cores.known
    is_load_known = bool(demand.objects) or demand.items_in_burst.known
    return is_limit_known or is_load_known


RULE = Rule(
    _PAGE,
    _examine,
    past_title="all reconcile workers were busy",
    suspect=_suspect,
    causal_order=140,
    fixed_by=SettingName.CONCURRENCY,
    is_bottleneck=True,
    is_about_capacity=True,
    as_new_limit="the number of reconcile workers is now the limit",
    is_about_waits=True,
)
