"""Finds a hot object: one object that takes most of a controller's time, or is reconciled without pause.

The work queue knows an object by its key, `namespace/name`, and gives a key to only one reconcile worker at a time. So
more workers cannot speed up one object. An object usually gets hot because another client keeps writing to it, or
because it is a large RayCluster whose Pods are created one after the other.

Suppose that a client writes to the RayCluster team/big all the time. The log shows 2,000 reconciles of this object in
100 s, which take 90% of the controller's busy time. An object is hot from `thresholds.hot_key_share` of that time. Its
20 reconciles a second are also far more than timers can explain (`thresholds.hot_key_per_second`), so the finding is a
warning that names team/big. If other objects waited noticeably for a worker, there would be no such finding: the
workers would then be too few. A hot object that does no harm is only information, or is not reported at all
(`_rate_severity`).

Metrics name no object, but they can show two similar situations. In the first, a key stays in the queue although
workers are idle, so it waits for its own long reconcile. In the second, a controller's rate of reconciles is too high
for the number of its objects. `_is_looping` has the limits and the exceptions.
"""

import math
import shlex

from msgspec.structs import replace

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import LIKELY, REMOTE, Candidate, get_support, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import capitalise, format_age, format_kind, format_value
from advisor.model.signals import ControllerSignals, KeyLoad
from advisor.signals.work.hot_keys import HOLD_SECONDS

_PAGE = Page(
    code=FindingCode.HOT_KEY,
    title="One object causes most of its controller's work",
    decisions=(Decision("One key causes the load", "find its writer"),),
    meaning=(
        "It is a very large cluster that is being scaled, or an object that another client "
        "writes to all the time. Its reconciles run one after another, whatever the number of workers. If its key "
        "waits, it waits for its own running reconcile. A [loop](../loops.md), in which the operator repeats a step "
        "without progress, is reported here too, however little time it takes."
    ),
    condition=(
        "The log shows that one object takes most of its controller's busy time, while no other object waits for a "
        "worker. Without a log, the report cannot name the object. It then sees only that objects stay in the queue "
        "although workers are idle, or that a controller reconciles its objects far more often than their timers "
        "explain. The finding is critical only if the hot object's own Pods wait."
    ),
    refuted_by="Other keys waiting for a worker so long that it is noticed, or many keys that each come seldom.",
    what_to_do=(
        "For a loop, remove the driver that the report quotes. If a client keeps writing to the object, make it write "
        "less often. With a watcher, the report names that client; otherwise the object's managedFields do. Split a "
        "very large cluster into several, or let its scale-up pass: others are not held up while workers are idle."
    ),
    what_not_to_do=(
        "Do not raise concurrency for this object: more workers cannot speed up one key. Add workers only if other "
        "objects wait for a worker meanwhile."
    ),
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

_RECONCILES_PER_TIMER = 2.0
"""The number of reconciles that one timer can explain. The timer causes the first reconcile. If that reconcile writes
to the object, the write causes a second one."""
_MIN_PODS_OF_LARGE_OBJECT = 10.0
"""If objects have at least this many Pods each on average, the events of the Pods alone can cause a reconcile of each
object every second. Their controller then counts as looping only from the higher rate of
`thresholds.hot_key_loop_per_second` for each object. If reconciles are known to make less than one API request each,
the Pods are ignored. The test for a single hot object does not use this number. The number is assumed."""
_MIN_SUSPICIOUS_CORES = 2.0
"""An operator mostly waits for the API server, so it is assumed to use fewer CPU cores than this. If it uses at least
this many, although no figure shows a delay and no objects are counted, an object is probably reconciled in a loop. That
only makes a hot object a likely cause, and only if the load of single objects is unknown. It never makes the
finding."""
_MIN_CREATIONS_PER_RECONCILE = 0.1
"""If the operator sends at least this many POST requests for each reconcile of a controller, it is creating objects.
The POST requests of all controllers count. Frequent reconciles of that controller are then real work, and are not
reported as a loop. A single hot object can still be reported. The number is assumed."""
_MAX_NAMED_OBJECTS = 2
_SHOW_WRITERS_FLAGS = ("--output=yaml", "--show-managed-fields")
_ADD_LOG = "add the operator's log (--log), which names the object"


def _examine(case: Case) -> Finding | None:
    return _find_one_hot_object(case) or _find_looping_controller(case)


def _find_one_hot_object(case: Case) -> Finding | None:
    """Return the finding if a single object keeps the operator busy; None if no object does, or if it is harmless.

    The result is also None if other objects wait noticeably for a worker, or if there is no figure of any controller.
    `_rate_severity` decides whether a hot object is harmless.

    The finding names the object if the log shows which object it is. If only metrics show that some object waits for
    its own reconcile, the finding names no object and has medium confidence. If the object's load ended more than
    `HOLD_SECONDS` before the end of the episode, the finding is marked as over at the time at which that load ended.
    """
    if not case.signals.controllers or not causes.one_key_decides(case):
        return None
    key = causes.find_hot_key(case)
    if key is None:
        return _describe_unidentified_object(case)
    severity = _rate_severity(case, key)
    if severity is None:
        return None

    controller = case.longest_waiting or case.signals.controller(key.controller) or case.signals.controllers[0]
    hot_object_finding = finding(
        case,
        _PAGE,
        severity=severity,
        summary=_summarise(case, key),
        shown=(_describe_load(case, key), *_list_queue_figures(controller)),
        checks=(_check_other_objects(case, controller),),
        next_steps=_list_instructions(key),
        subject=_name_object(key),
        lost_seconds=case.blocked_key_seconds + key.busy_share * case.busy_seconds,
        since=key.since,
    )
    has_load_ended = key.last is not None and case.signals.window.end - key.last > HOLD_SECONDS
    until = key.last if has_load_ended else None
    return replace(hot_object_finding, until=until, measured=_state_measurement(case, key))


def _state_measurement(case: Case, key: KeyLoad) -> str:
    """Name a hot object, and say how much work it was; "" if the input has no name.

    Most of an idle controller's work is still little. So the sentence gives the share of one worker's time.
    """
    if not key.name:
        return ""
    count = key.reconciles if key.hot_reconciles is None else key.hot_reconciles
    count = max(1, count)  # a long reconcile may have begun before the episode
    text = f"{capitalise(format_kind(key.controller))} {key.full_name} had {count:,} reconcile{'s' * (count > 1)}"
    if key.hot_seconds and key.hot_busy_seconds:
        share = format_value(min(1.0, key.hot_busy_seconds / key.hot_seconds), "ratio")
        text += f" in {format_age(key.hot_seconds)}, which took about {share} of {_name_one_worker(case, key)}"
    if key.writer:
        text += f"; most of its changes came from {key.writer}"
    return f"{text}."


def _name_one_worker(case: Case, key: KeyLoad) -> str:
    controller = case.signals.controller(key.controller)
    if controller is None or not controller.max_concurrent_reconciles.at_least(2.0):
        return "one reconcile worker"
    return f"one of {controller.max_concurrent_reconciles.value:.0f} reconcile workers"


def _describe_unidentified_object(case: Case) -> Finding:
    """Return the warning for metrics that show an object waiting for its own reconcile, but not which object it is."""
    controller = case.longest_waiting or case.signals.controllers[0]
    return finding(
        case,
        _PAGE,
        confidence=Confidence.MEDIUM,
        summary="Objects wait although reconcile workers are idle, so they wait for their own running reconcile.",
        shown=_list_queue_figures(controller),
        checks=(_check_other_objects(case, controller),),
        next_steps=(_ADD_LOG,),
        lost_seconds=case.blocked_key_seconds + case.busy_seconds,
    )


def _rate_severity(case: Case, key: KeyLoad) -> Severity | None:
    """Return the severity of a hot object; None if it is not worth a finding. The first rule that applies decides.

    1. Queue waits are long enough for a warning, and some of that time is spent waiting for an object's own running
       reconcile: a warning. No other object waits for the hot object, so this is critical only if the mean wait is at
       least `thresholds.wait_target_seconds` and the object got more Pods than reconciles. It is then scaling up, and
       its own Pods are late.
    2. The object was reconciled at least `thresholds.fewest_reconciles` times, and at least at the rate that
       `_choose_min_hot_rate` returns: a warning.
    3. Its load lasted for at least `causes.MIN_LOOP_SECONDS` of the episode, or kept `thresholds.idle_workers` workers
       busy on average: information.
    4. Otherwise: None.
    """
    is_waiting_for_itself = case.blocked_key_seconds > 0 and case.harm is not Severity.INFO
    if is_waiting_for_itself:
        return case.harm if causes.is_scaling_up(key) else Severity.WARNING

    is_too_frequent = causes.get_key_rate(case, key) >= _choose_min_hot_rate(case, key)
    has_enough_reconciles = key.reconciles >= case.thresholds.fewest_reconciles
    if is_too_frequent and has_enough_reconciles:
        return Severity.WARNING

    load_seconds = case.signals.window.overlap(key.since or 0.0, key.last or 0.0)
    if load_seconds >= causes.MIN_LOOP_SECONDS or _is_keeping_worker_busy(case, key):
        return Severity.INFO
    return None


def _is_keeping_worker_busy(case: Case, key: KeyLoad) -> bool:
    """Whether one object alone keeps at least `thresholds.idle_workers` reconcile workers busy on average."""
    return key.busy_share * case.busy_workers >= case.thresholds.idle_workers


def _choose_min_hot_rate(case: Case, key: KeyLoad) -> float:
    """Return the reconciles per second from which one object is reconciled too often.

    The usual limit is `thresholds.hot_key_per_second`, which is more than any timer of KubeRay causes. In two cases the
    limit is the higher `thresholds.hot_key_loop_per_second`. The controller's reconciles make at least one API request
    each, so they may be real work. Or the input neither names the object nor states its share of the load, so some of
    the reconciles may belong to other objects.

    An unknown number of API requests does not raise the limit. If there are no figures of the object's controller, the
    usual limit always applies.
    """
    controller = case.signals.controller(key.controller)
    if controller is None:
        return case.thresholds.hot_key_per_second
    is_share_a_guess = not key.name and not controller.hottest_key_share.known
    may_be_real_work = controller.api_calls_per_reconcile.at_least(1.0)
    if is_share_a_guess or may_be_real_work:
        return case.thresholds.hot_key_loop_per_second
    return case.thresholds.hot_key_per_second


def _name_object(key: KeyLoad) -> str:
    """Return "namespace/name", or words such as "the busiest object of raycluster" if a facts file gives no name."""
    return key.full_name if key.name else f"the busiest object of {key.controller}"


def _summarise(case: Case, key: KeyLoad) -> str:
    """Say how often a hot object is reconciled or, if timers can explain that rate, that it takes most of the time."""
    subject = _name_object(key)
    if not key.name:
        subject = capitalise(subject)  # A real name, such as team/big, keeps its case at the start of a sentence.
    rate = causes.get_key_rate(case, key)
    if rate >= case.thresholds.hot_key_per_second:
        return f"{subject} is reconciled {format_value(rate, 'per_second')}, far more often than any timer causes."
    return f"{subject} takes most of the time by itself, and its reconciles cannot run in parallel."


def _describe_load(case: Case, key: KeyLoad) -> Evidence:
    """Return one line of evidence about the load of an object.

    An object without a name comes from a facts file, and the line gives only its share of the busy time. For an object
    from the log, the line gives the number of its reconciles. If that object has a period in which it was hot
    (`hot_share`), the line also gives its share of its controller's busy time in that period and, for KubeRay, the
    number of Pods that were created for it.
    """
    name = _name_object(key)
    if not key.name:
        text = f"{name}: {key.busy_share:.0%} of the busy time"
        return Evidence(text=text, value=key.busy_share, unit="ratio", origin="facts file")
    if key.hot_share is None:
        text = f"{key.controller} {name}: {key.reconciles} reconciles"
        return Evidence(text=text, value=key.reconciles, unit="count", origin="operator log")
    text = f"{key.controller} {name}: {key.hot_share:.0%} of its controller's busy time, {key.reconciles} reconciles"
    if case.signals.profile.is_kuberay:
        text += f", {key.pods_created} Pods created"
    return Evidence(text=text, value=key.hot_share, unit="ratio", origin="operator log")


def _list_queue_figures(controller: ControllerSignals) -> tuple[Evidence, ...]:
    return (
        evidence("objects in the backlog, peak", controller.backlog_peak),
        evidence("scrapes with objects waiting while reconcile workers were idle", controller.blocked_ratio),
        evidence("longest reconcile", controller.longest_running_seconds),
        evidence("queue wait, mean", controller.queue_wait_seconds_mean),
    )


def _check_other_objects(case: Case, controller: ControllerSignals) -> Check:
    """Return the check that no other objects wait for a worker. It is left unanswered if the backlog is unknown."""
    return check(
        "Do other objects wait for a reconcile worker?",
        evidence("true backlog, peak", controller.backlog_peak),
        refuted=causes.others_wait(case) if controller.backlog_peak.known else None,
        cause=FindingCode.WORKERS_SATURATED,
    )


def _list_instructions(key: KeyLoad) -> tuple[str, ...]:
    """Return what the user should do about a hot object.

    If the object has no name, the user is asked for the operator's log. If the object got more Pods than reconciles, it
    is a large scale-up, and the user should split it. Otherwise some client keeps writing to the object, and the user
    gets a kubectl command that shows its writers.
    """
    if not key.name:
        return (_ADD_LOG,)
    if causes.is_scaling_up(key):
        reason = f"{key.namespace}/{key.name} gets its Pods one after another ({key.pods_created} here)"
        return (f"split the worker group over several clusters, or make the API server faster: {reason}",)

    # A controller is usually named after the kind of its objects, as "raycluster" is. A name such as "pod-gc" is no
    # kind, so the command then has a placeholder that the user must fill in.
    kind = key.controller if key.controller.isalnum() else "KIND"
    command = ["kubectl", "get", f"{kind}/{key.name}"]
    if key.namespace:
        command.append(f"--namespace={key.namespace}")
    command += _SHOW_WRITERS_FLAGS
    if key.writer:
        return (f"make {key.writer} write to {key.full_name} less often", shlex.join(command))
    return (f"find the client that keeps writing to {key.full_name}, and make it write less", shlex.join(command))


def _find_looping_controller(case: Case) -> Finding | None:
    """Return a warning if a controller's objects are reconciled without pause on average; otherwise None.

    No single object needs to take most of the time, and nothing needs to wait: the loop still costs CPU and API
    requests. If several controllers loop, the finding is about the controller with the most reconciles per second.
    """
    looping_controllers = [controller for controller in case.signals.controllers if _is_looping(case, controller)]
    if not looping_controllers:
        return None
    worst = max(looping_controllers, key=lambda controller: controller.reconciles_per_second.or_else(0.0))
    object_count = _count_objects(case, worst) or 1.0
    rate_of_each = format_value(worst.reconciles_per_second.or_else(0.0) / object_count, "per_second")
    opening = "Nothing waits, but this" if case.waiting_is_known else "This"
    named_keys = [key for key in case.signals.keys if key.name and key.controller == worst.controller]
    loads = [_describe_load(case, key) for key in named_keys[:_MAX_NAMED_OBJECTS]]
    return finding(
        case,
        _PAGE,
        title="Objects are reconciled without pause",
        confidence=Confidence.MEDIUM,
        summary=(
            f"The objects of {worst.controller} ({object_count:.0f}) are reconciled {rate_of_each} each on average, "
            f"more often than a timer causes. {opening} costs CPU and API requests."
        ),
        shown=(
            *loads,
            evidence(f"reconciles of {worst.controller}", worst.reconciles_per_second),
            evidence(f"reconcile workers of {worst.controller} busy", worst.utilisation),
            evidence("API requests", case.signals.client.requests_per_second),
            evidence("CPU used", case.signals.process.cpu_cores),
        ),
        next_steps=("find what changes in each pass, and who writes it: kubectl get KIND --watch --output yaml",),
        subject=worst.controller,
        lost_seconds=worst.busy_worker_seconds.or_else(0.0),
    )


def _count_objects(case: Case, controller: ControllerSignals) -> float | None:
    """Return how many different objects a controller reconciled, or else how many exist; None if both are unknown.

    A count of 0 reconciled objects is treated as unknown. If the existing objects of the controller's own kind are not
    counted, the objects of all kinds together stand in for them.
    """
    return controller.distinct_keys.value or case.count_objects(controller)


def _is_looping(case: Case, controller: ControllerSignals) -> bool:
    """Whether a controller's objects are reconciled more often on average than their timers explain.

    A loop begins at the rate for each object that `_estimate_usual_rate` returns. If that is two a second, 30
    reconciles a second are a loop for 10 objects, but not for 100 objects. A very short resync period can raise the
    limit, to `_RECONCILES_PER_TIMER` reconciles for each period.

    The answer is False if the number of objects is unknown or 0, or if the episode is shorter than
    `causes.MIN_LOOP_SECONDS`. It is also False if something else explains frequent reconciles: objects wait for a
    worker of this controller, the operator is creating objects, or at least `thresholds.error_ratio` of this
    controller's reconciles return an error. The operator is creating objects if it created any Pod, if a batch is
    stated, or if it sends at least `_MIN_CREATIONS_PER_RECONCILE` POST requests for each reconcile of this controller.
    """
    demand = case.signals.demand
    object_count = _count_objects(case, controller)
    is_episode_short = case.signals.window.seconds < causes.MIN_LOOP_SECONDS
    if not object_count or is_episode_short or case.has_backlog(controller):
        return False

    rate = controller.reconciles_per_second.or_else(0.0)
    is_posting_often = case.signals.client.post_requests_per_second.at_least(_MIN_CREATIONS_PER_RECONCILE * rate)
    is_creating_objects = is_posting_often or demand.items_in_burst.known or demand.pods_created.at_least(1.0)
    is_retrying_failures = controller.error_ratio.at_least(case.thresholds.error_ratio)
    if is_creating_objects or is_retrying_failures:
        return False

    # A very short resync period is a timer too: a period of 0.5 s explains four reconciles a second for each object.
    # An unknown period explains none.
    resync_rate = _RECONCILES_PER_TIMER / demand.resync_seconds.or_else(math.inf)
    explained_rate = max(_estimate_usual_rate(case, controller, object_count), resync_rate)
    return rate / object_count >= explained_rate


def _estimate_usual_rate(case: Case, controller: ControllerSignals, object_count: float) -> float:
    """Return the reconciles per second for each object from which a controller counts as looping.

    That is the rate of timers, `thresholds.hot_key_per_second`, if reconciles are known to make less than one API
    request each, because only timers then cause reconciles. Otherwise it is `thresholds.hot_key_loop_per_second` if the
    objects have at least `_MIN_PODS_OF_LARGE_OBJECT` Pods each on average, because every Pod has events of its own. In
    all other cases it is `_RECONCILES_PER_TIMER` times the rate of timers, because the write that follows a timer
    causes a reconcile too.
    """
    timer_rate = case.thresholds.hot_key_per_second
    if controller.api_calls_per_reconcile.below(1.0):
        return timer_rate
    pod_count = case.signals.demand.objects.get("pod")
    if pod_count is not None and pod_count.at_least(_MIN_PODS_OF_LARGE_OBJECT * object_count):
        return case.thresholds.hot_key_loop_per_second
    return _RECONCILES_PER_TIMER * timer_rate


def _suspect(case: Case) -> Candidate | None:
    """Return a hot object as a possible cause; None if objects wait for a worker, or no controller has any figure.

    If the load of the busiest object is known, `_suspect_busiest_object` decides. Otherwise the weight is LIKELY if
    events cause many reconciles (`_has_many_events`), and another client seems to write to the objects
    (`causes.has_foreign_writer`). It is also LIKELY if the operator uses at least `_MIN_SUSPICIOUS_CORES` CPU cores,
    although no figure shows a delay and no objects are counted. In all other cases, the weight is REMOTE.
    """
    if case.backlogged or not case.signals.controllers:
        return None
    if case.hottest is not None:
        return _suspect_busiest_object(case, case.hottest)

    has_sign_of_load = case.shows_delay or case.all_objects > 0.0
    is_computing_much = case.signals.process.cpu_cores.at_least(_MIN_SUSPICIOUS_CORES)
    if _has_many_events(case) and causes.has_foreign_writer(case):
        weight = LIKELY
        reason = "reconciles come far more often than the operator writes"
    elif is_computing_much and not has_sign_of_load:
        weight = LIKELY
        reason = "the operator computes all the time, as it does when an object is reconciled in a loop"
    else:
        weight = REMOTE
        reason = "the load of single objects is not known"
    deciding_figures = name_figures(case, "hottest_key_share", "reconciles_per_second", "distinct_keys")
    return Candidate(_PAGE.code, weight, reason, deciding_figures, get_support(weight))


def _has_many_events(case: Case) -> bool:
    """Whether so many reconciles are caused by events, and not by known timers, that an object may be hot.

    That takes a rate of `thresholds.hot_key_per_second` for each object, or of `thresholds.hot_key_loop_per_second` in
    all if the number of objects is unknown or 0. The reconciles of all controllers and the objects of all kinds are
    added up. Timers are subtracted only for KubeRay's controllers, and only if their share is known.
    """
    known_controllers = [controller for controller in case.signals.controllers if case.is_known_controller(controller)]
    timer_reconciles = sum(
        controller.reconciles.or_else(0.0) * controller.requeue_after_ratio.or_else(0.0)
        for controller in known_controllers
    )
    event_reconciles = case.reconciles - timer_reconciles
    if case.all_objects:
        min_rate = case.all_objects * case.thresholds.hot_key_per_second
    else:
        min_rate = case.thresholds.hot_key_loop_per_second
    return event_reconciles >= min_rate * case.signals.window.seconds


def _suspect_busiest_object(case: Case, key: KeyLoad) -> Candidate | None:
    """Return the busiest object as a likely cause if it takes `thresholds.hot_key_share` of the busy time.

    It must also keep `thresholds.idle_workers` workers busy. Otherwise the result is None, as it is without figures of
    the object's controller. Only that controller's rate of reconciles can tell whether such an object is in a loop, or
    has one long piece of work. So the result is also None if that rate is known, because `_examine` can then decide.
    """
    controller = case.signals.controller(key.controller)
    if controller is None or controller.reconciles_per_second.known:
        return None
    if key.busy_share < case.thresholds.hot_key_share or not _is_keeping_worker_busy(case, key):
        return None
    reason = f"one object of {key.controller} keeps a reconcile worker busy, and may be reconciled in a loop"
    return Candidate(_PAGE.code, LIKELY, reason, (f"controllers.{key.controller}.reconciles_per_second",))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="one object caused most of its controller's work",
    charted=("reconciles_per_second", "queue_wait_seconds_mean"),
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=90,
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    is_beyond_settings=True,
    keep_workers="one object takes the time, and its reconciles cannot run in parallel",
)
