"""One key takes most of the busy time, and workers cannot share it."""

import math
import shlex

from msgspec.structs import replace

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import LIKELY, REMOTE, Candidate, get_support, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import capitalise, format_value
from advisor.model.signals import ControllerSignals, KeyLoad

_PAGE = Page(
    code=FindingCode.HOT_KEY,
    title="One object takes most of the operator's time",
    decisions=(Decision("One key causes the load", "find its writer"),),
    meaning=(
        "One object causes most of the work: a very large cluster that is scaled, or an object that another client "
        "writes to all the time. Its reconciles run one after another, whatever the number of workers. If its key "
        "waits, it waits for its own running reconcile. A [loop](../loops.md), in which the operator repeats a step "
        "without progress, is reported here too, however little time it takes."
    ),
    condition=(
        "In the log, one key has most of its controller's busy time in a minute and in the last 10 or 20 s, and either "
        "keeps half a worker busy or comes more often than any timer. A watcher applies this rule with the default "
        "thresholds, and the report says so if yours differ. No other key may wait for a worker. Or, without a "
        "log, keys stay in the queue although workers are idle and one reconcile runs long. Or a controller's objects "
        "are each reconciled every second or faster, for minutes and without creating anything, even if no key waits. "
        "It begins and ends with the key's own load, and is critical only if the key's own Pods wait. "
        "Another operator's log is read by the fields that controller-runtime adds to each line."
    ),
    refuted_by="Other keys waiting for a worker so long that it is noticed, or many keys that each come seldom.",
    what_to_do=(
        "For a loop, remove the driver that the report quotes. Otherwise "
        "find who writes to the object (managedFields name the writer) and make it write less often, split a very "
        "large worker group, or let it pass: others are not held up while workers are idle."
    ),
    what_not_to_do="Do not raise concurrency: it cannot speed up one key.",
    rests_on=(
        "The queue locks a key while a worker has it and hands it out again only afterwards "
        "(kubernetes-sigs/controller-runtime, `pkg/controller/priorityqueue/priorityqueue.go`)."
    ),
    thresholds=(
        "hot_key_share",
        "hot_key_loop_per_second",
        "hot_key_per_second",
        "fewest_reconciles",
        "idle_workers",
        "wait_warning_seconds",
        "wait_target_seconds",
    ),
)
_CHAIN_RECONCILES = 2.0
"""A reconcile that writes causes another one."""
_MANY_PODS = 10.0
"""Pods of one object from which their events alone can reconcile it every second. Assumed."""
_BUSY_CORES = 2.0
"""CPU that an operator which mostly waits for the API server does not use. Assumed."""
_MAX_CREATING_SHARE = 0.1
"""Creations for each reconcile from which the reconciles are real work. Assumed."""

_MAX_NAMED = 2
_SHOW_WRITERS = ("--output=yaml", "--show-managed-fields")


def _severity(case: Case, key: KeyLoad | None) -> Severity | None:
    """Warning for a key that waits for itself or comes more often than any timer; None if harmless.

    No other key waits for it, so it is critical only if its own Pods do.
    """
    if key is None:
        return Severity.WARNING
    waits_for_itself = case.blocked_key_seconds > 0 and case.harm is not Severity.INFO
    if waits_for_itself:
        return case.harm if causes.is_scaling_up(key) else Severity.WARNING

    is_too_frequent = causes.get_key_rate(case, key) >= _get_suspicious_rate(case, key)
    if is_too_frequent and key.reconciles >= case.thresholds.fewest_reconciles:
        return Severity.WARNING
    is_lasting = case.signals.window.overlap(key.since or 0.0, key.last or 0.0) >= causes.MIN_LOOP_SECONDS
    return Severity.INFO if is_lasting or _keeps_worker_busy(case, key) else None


def _keeps_worker_busy(case: Case, key: KeyLoad) -> bool:
    return key.busy_share * case.busy_workers >= case.thresholds.idle_workers


def _get_suspicious_rate(case: Case, key: KeyLoad) -> float:
    """Return the reconciles a second from which a key is hot; more where they may be real work or not all its own."""
    controller = case.signals.controller(key.controller)
    if controller is None:
        return case.thresholds.hot_key_per_second
    is_share_a_guess = not key.name and not controller.hottest_key_share.known
    makes_requests = controller.api_calls_per_reconcile.at_least(1.0)
    if is_share_a_guess or makes_requests:
        return case.thresholds.hot_key_loop_per_second
    return case.thresholds.hot_key_per_second


def _examine(case: Case) -> Finding | None:
    return _examine_one_key(case) or _examine_loop(case)


def _count_keys(case: Case, controller: ControllerSignals) -> float | None:
    return controller.distinct_keys.value or case.count_objects(controller)


def _is_looping(case: Case, controller: ControllerSignals) -> bool:
    """Whether keys are reconciled more often on average than any timer, failure or new object explains."""
    demand = case.signals.demand
    keys, rate = _count_keys(case, controller), controller.reconciles_per_second.or_else(0.0)
    if not keys or case.signals.window.seconds < causes.MIN_LOOP_SECONDS or case.has_backlog(controller):
        return False

    posts_often = case.signals.client.post_requests_per_second.at_least(_MAX_CREATING_SHARE * rate)
    creates_objects = posts_often or demand.items_in_burst.known or demand.pods_created.at_least(1.0)
    retries_failures = controller.error_ratio.at_least(case.thresholds.error_ratio)
    if creates_objects or retries_failures:
        return False
    resync_rate = _CHAIN_RECONCILES / demand.resync_seconds.or_else(math.inf)
    return rate / keys >= max(_estimate_usual_rate(case, controller, keys), resync_rate)


def _estimate_usual_rate(case: Case, controller: ControllerSignals, keys: float) -> float:
    """Return the most reconciles a second that timers and their consequences cause for one key."""
    timer_rate = case.thresholds.hot_key_per_second
    if controller.api_calls_per_reconcile.below(1.0):
        return timer_rate  # without a write, no reconcile causes another
    pods = case.signals.demand.objects.get("pod")
    if pods is not None and pods.at_least(_MANY_PODS * keys):
        return case.thresholds.hot_key_loop_per_second  # each Pod has events of its own
    return _CHAIN_RECONCILES * timer_rate


def _examine_loop(case: Case) -> Finding | None:
    """Find a few objects that are reconciled without pause, although none of them has most of the time."""
    looping = [controller for controller in case.signals.controllers if _is_looping(case, controller)]
    if not looping:
        return None
    worst = max(looping, key=lambda controller: controller.reconciles_per_second.or_else(0.0))
    keys = _count_keys(case, worst) or 1.0
    cost = "Nothing waits, but this" if case.waiting_is_known else "This"
    named = [key for key in case.signals.keys if key.name and key.controller == worst.controller]
    each = format_value(worst.reconciles_per_second.or_else(0.0) / keys, "per_second")
    return finding(
        case,
        _PAGE,
        title="Objects are reconciled without pause",
        confidence=Confidence.MEDIUM,
        summary=(
            f"The objects of {worst.controller} ({keys:.0f}) are reconciled {each} each on average, more often than a "
            f"timer causes. {cost} costs CPU and API requests."
        ),
        shown=(
            *(_describe_key(case, key) for key in named[:_MAX_NAMED]),
            evidence(f"reconciles of {worst.controller}", worst.reconciles_per_second),
            evidence(f"reconcile workers of {worst.controller} busy", worst.utilisation),
            evidence("API requests", case.signals.client.requests_per_second),
            evidence("CPU used", case.signals.process.cpu_cores),
        ),
        next_steps=("find what changes in each pass, and who writes it: kubectl get KIND --watch --output yaml",),
        subject=worst.controller,
        lost_seconds=worst.busy_worker_seconds.or_else(0.0),
    )


def _examine_one_key(case: Case) -> Finding | None:
    if not case.signals.controllers or not causes.one_key_decides(case):
        return None
    key = causes.find_hot_key(case)
    severity = _severity(case, key)
    if severity is None:
        return None
    own = None if key is None else case.signals.controller(key.controller)
    worst = case.longest_waiting or own or case.signals.controllers[0]
    busy_share = 1.0 if key is None else key.busy_share
    name = "" if key is None else _name(key)
    shown = [] if key is None else [_describe_key(case, key)]
    shown += [
        evidence("objects in the backlog, peak", worst.backlog_peak),
        evidence("scrapes with objects waiting while reconcile workers were idle", worst.blocked_ratio),
        evidence("longest reconcile", worst.longest_running_seconds),
        evidence("queue wait, mean", worst.queue_wait_seconds_mean),
    ]
    found = finding(
        case,
        _PAGE,
        severity=severity,
        confidence=Confidence.HIGH if key is not None else Confidence.MEDIUM,
        summary=_summary(case, key, name),
        shown=tuple(shown),
        checks=(
            check(
                "Do other objects wait for a reconcile worker?",
                evidence("true backlog, peak", worst.backlog_peak),
                refuted=causes.others_wait(case) if worst.backlog_peak.known else None,
                cause=FindingCode.WORKERS_SATURATED,
            ),
        ),
        next_steps=_list_steps(key),
        subject=name,
        lost_seconds=case.blocked_key_seconds + busy_share * case.busy_seconds,
        since=None if key is None else key.since,
    )
    last = None if key is None else key.last
    has_ended = last is not None and case.signals.window.end - last > causes.MIN_LOOP_SECONDS
    return replace(found, until=last) if has_ended else found


def _describe_key(case: Case, key: KeyLoad) -> Evidence:
    """Return a key's share of the time, with its counts where the log gives them."""
    if not key.name:
        text = f"{_name(key)}: {key.busy_share:.0%} of the busy time"
        return Evidence(text=text, value=key.busy_share, unit="ratio", origin="facts file")
    if key.hot_share is None:
        text = f"{key.controller} {_name(key)}: {key.reconciles} reconciles"
        return Evidence(text=text, value=key.reconciles, unit="count", origin="operator log")
    text = (
        f"{key.controller} {_name(key)}: {key.hot_share:.0%} of its controller's busy time, {key.reconciles} reconciles"
    )
    if case.signals.profile.is_kuberay:
        text += f", {key.pods_created} Pods created"
    return Evidence(text=text, value=key.hot_share, unit="ratio", origin="operator log")


def _name(key: KeyLoad) -> str:
    """Namespace and name; a facts file may give the controller's hottest key without a name."""
    return key.full_name if key.name else f"the busiest object of {key.controller}"


def _list_steps(key: KeyLoad | None) -> tuple[str, ...]:
    if key is None or not key.name:
        return ("add the operator's log (--log), which names the object",)
    if causes.is_scaling_up(key):
        why = f"{key.namespace}/{key.name} gets its Pods one after another ({key.pods_created} here)"
        return (f"split the worker group over several clusters, or make the API server faster: {why}",)
    # A controller is named after its kind, unless its author has chosen a name such as "pod-gc".
    kind = key.controller if key.controller.isalnum() else "KIND"
    namespace = (f"--namespace={key.namespace}",) if key.namespace else ()
    words = ("kubectl", "get", f"{kind}/{key.name}", *namespace, *_SHOW_WRITERS)
    return ("find the client that keeps writing to it, and make it write less", shlex.join(words))


def _summary(case: Case, key: KeyLoad | None, name: str) -> str:
    if key is None:
        return "Objects wait although reconcile workers are idle, so they wait for their own running reconcile."
    rate = causes.get_key_rate(case, key)
    if not key.name:  # a description begins the sentence, and not an object's name
        name = capitalise(name)
    if rate >= case.thresholds.hot_key_per_second:
        return f"{name} is reconciled {format_value(rate, 'per_second')}, far more often than any timer causes."
    return f"{name} takes most of the time by itself, and its reconciles cannot run in parallel."


def _suspect(case: Case) -> Candidate | None:
    if case.backlogged or not case.signals.controllers:
        return None
    if case.hottest is not None:
        return _suspect_known_key(case, case.hottest)

    shows_load = case.shows_delay or case.all_objects > 0.0
    computes_without_load = case.signals.process.cpu_cores.at_least(_BUSY_CORES) and not shows_load
    weight, reason = REMOTE, "the load of single objects is not known"
    if _has_many_events(case) and causes.foreign_writer(case):
        weight, reason = LIKELY, "reconciles come far more often than the operator writes"
    elif computes_without_load:
        weight, reason = LIKELY, "the operator computes all the time, as it does when an object is reconciled in a loop"
    figures = name_figures(case, "hottest_key_share", "reconciles_per_second", "distinct_keys")
    return Candidate(_PAGE.code, weight, reason, figures, get_support(weight))


def _has_many_events(case: Case) -> bool:
    """Whether the reconciles that no known timer causes are enough to make a key hot."""
    by_timers = sum(
        controller.reconciles.or_else(0.0) * controller.requeue_after_ratio.or_else(0.0)
        for controller in case.signals.controllers
        if case.is_known_controller(controller)
    )
    if case.all_objects:
        min_rate = case.all_objects * case.thresholds.hot_key_per_second
    else:
        min_rate = case.thresholds.hot_key_loop_per_second
    return case.reconciles - by_timers >= min_rate * case.signals.window.seconds


def _suspect_known_key(case: Case, key: KeyLoad) -> Candidate | None:
    """Likely if one key keeps a worker busy, and only its rate is missing to tell a loop from one long job."""
    controller = case.signals.controller(key.controller)
    if controller is None or controller.reconciles_per_second.known:
        return None
    if key.busy_share < case.thresholds.hot_key_share or not _keeps_worker_busy(case, key):
        return None
    reason = f"one object of {key.controller} keeps a reconcile worker busy, and may be reconciled in a loop"
    return Candidate(_PAGE.code, LIKELY, reason, (f"controllers.{key.controller}.reconciles_per_second",))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="one object took most of the operator's time",
    charted=("reconciles_per_second", "queue_wait_seconds_mean"),
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=90,
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="one object takes the time, and its reconciles cannot run in parallel",
)
