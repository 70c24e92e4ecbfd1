"""Finds the cause of an incident in which the operator was running, from what its late requests waited for.

A request is something that a user waits for, such as a new RayJob. It waits either for writes that fail, or in the
queue of a controller. Findings describe the whole operator, and several of them hold at the same time. But each
controller has its own workers. So a finding is the cause only if it fits the worker time of the late controller, which
is the controller in which the late requests spent most time. `explain_wait` says what happens if that worker time is
unknown.

That worker time (`WorkerTime`) is divided in two ways: by purpose, such as retries or polls of running jobs, and by
place, such as the API server or Ray's dashboard. Each share is known only as a range from ``low`` to ``high``.

Suppose that new RayJobs wait 40 s, and the findings are ``external-call-slow`` and ``workers-saturated``. A RayJob
needs three reconciles of the RayJob controller, at 1 s each with their queue wait, and two of the RayCluster
controller, at 18 s each. So the RayCluster controller is the late one. It calls no dashboard, so the slow external
calls cannot have taken its time, and the cause is ``workers-saturated``.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes import (
    are_workers_held,
    do_most_workers_hang,
    find_slow_part,
    server_sheds_load,
    write_seconds,
)
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.findings import error_retries, external_call_slow, workers_saturated
from advisor.diagnosis.holders import describe_work, find_holders
from advisor.diagnosis.time_wording import describe_polls, describe_time
from advisor.model.finding import Finding, FindingCode
from advisor.model.incident import Incident, RequestKind
from advisor.model.inputs.work import Purpose
from advisor.model.signal import Window, divide
from advisor.model.signals import ControllerSignals
from advisor.model.worker_time import WorkerTime
from advisor.signals.work.account import account_for

CIRCUMSTANCES: Final = (FindingCode.RESYNC_LOAD, FindingCode.SETTING_NOT_APPLIED, FindingCode.PRIORITY_STARVATION)
"""Findings that accompany many incidents without causing them, so any other finding is preferred as the cause, provided
that the worker time allows it. The exception is ``resync-load``, which can win if resyncs certainly took half of the
late controller's busy time. A resync and a setting that is not applied come with any rollout. The starvation of objects
at low priority follows from any long backlog, and it holds up a request only if the request was made while the operator
was down."""
_MIN_SLOWDOWN_FACTOR: Final = 1.5
"""The API server counts as having become slower only if writes take more than this many times as long as the same mix
of HTTP verbs took before. The factor must also be larger than the factor by which the load has grown. Without this
limit, writes of unchanged speed would count as slowed whenever the load has fallen."""
_MOST: Final = 0.5
"""The share from which a part counts as most of a time. Exactly half is enough, except in `covers_most`."""
_MIN_QUEUE_SHARE: Final = 0.25
"""A controller's queue can be the cause of an incident only if its longest waits add up to at least this share of the
delay that the requests had. The sum has the longest queue wait and the longest reconcile, once for each reconcile that
a new object needs. The limit is lower than a half, because scrapes miss the peaks of those waits."""
_RECONCILES_PER_START: Final = {"raycluster": 2, "rayjob": 3, "rayservice": 3}
"""How many reconciles of each controller it takes to start a new object. The object queues before each of them. Any
other controller is taken to need one. `advisor.signals.requests.estimate` uses the same numbers."""
_CONTROLLERS_BY_REQUEST: Final = {
    RequestKind.RAYCLUSTER: ("raycluster",),
    RequestKind.SCALE_UP: ("raycluster",),
    RequestKind.RAYJOB: ("raycluster", "rayjob"),
    RequestKind.RAYSERVICE: ("raycluster", "rayservice"),
    RequestKind.DELETION: tuple(_RECONCILES_PER_START),
}
"""The controllers in whose queues each kind of request can wait."""
_PURPOSE_BY_FINDING: Final = {
    FindingCode.HOT_KEY: Purpose.HOT_KEY,
    FindingCode.ERROR_RETRIES: Purpose.RETRIES,
    FindingCode.WRITE_CONFLICTS: Purpose.RETRIES,
    FindingCode.RESYNC_LOAD: Purpose.RESYNCS,
}
"""The findings that blame one sort of reconcile, each with the purpose under which the worker time lists that sort."""


class WaitCause(NamedTuple):
    """Why the late requests of an incident waited.

    Attributes:
        finding: The finding that explains the wait; None if no finding does.
        account: Where the time went, in sentences for the report; "" if nothing is certain.
        worker_time: The worker time of the controller in whose queue the requests waited; None if they did not queue,
            or if that time is unknown.
        is_for_failing_writes: Whether the requests waited for writes that failed, and not in a queue.
    """

    finding: Finding | None
    account: str = ""
    worker_time: WorkerTime | None = None
    is_for_failing_writes: bool = False


def covers_most(parts: Sequence[Window], whole: Window) -> bool:
    """Whether the windows in ``parts``, which must not overlap, together cover more than half of ``whole``."""
    covered_seconds = sum(whole.overlap(part.start, part.end) for part in parts)
    return covered_seconds > _MOST * whole.seconds


def explain_wait(incident: Incident, during: Diagnosis, before: Case | None, causes: Sequence[Finding]) -> WaitCause:
    """Return why the requests of an incident, such as new jobs, waited although the operator was running.

    If writes failed for most of the incident, they are the cause, unless the queue explains half of the delay and
    ``error-retries`` is not the first of ``causes``. Otherwise the cause is the finding that fits the worker time of
    the controller in which the requests spent most time. If that worker time is unknown, or the operator was down for
    the whole episode, it is the first of ``causes``. If that controller's waits are too short to explain
    `_MIN_QUEUE_SHARE` of the delay, it is the first of ``causes`` that is not about busy workers. The finding in the
    result is None if nothing fits. Reconciles that hang in most workers of that controller are the cause whatever its
    worker time is. If running objects starve while no request is late, `_explain_starvation` decides.

    Args:
        incident: The incident, or a part of it.
        during: The diagnosis of its time.
        before: The figures of the time before, to tell whether the API server has become slower; None if no earlier
            time was observed.
        causes: The findings of ``during`` that can delay requests, the most important first.
    """
    case = during.case
    starvation = _get_finding(causes, FindingCode.PRIORITY_STARVATION)
    if starvation is not None and case.signals.starved and not incident.has_late_requests:
        return _explain_starvation(starvation, during, before, causes, is_over=incident.until is not None)
    late_controller = _find_late_controller(incident, case)
    if _has_waited_for_failing_writes(incident, case, late_controller, causes):
        finding = _get_finding(causes, FindingCode.ERROR_RETRIES) or error_retries.describe_failing_writes(case)
        return WaitCause(finding, error_retries.FAILING_WRITES, is_for_failing_writes=True)

    first_cause = causes[0] if causes else None
    if late_controller is None or case.episode.is_outage:
        return WaitCause(first_cause)
    time = account_for(late_controller, case.signals)
    if do_most_workers_hang(case, late_controller):
        return WaitCause(external_call_slow.describe_hang(case, late_controller), worker_time=time)
    if time is None:
        return WaitCause(first_cause)

    is_queue_too_short = _estimate_longest_seconds(late_controller) < _MIN_QUEUE_SHARE * incident.delay_seconds
    if is_queue_too_short:
        causes_outside_queue = (finding for finding in causes if not _is_about_busy_workers(finding))
        return WaitCause(next(causes_outside_queue, None))

    queue_cause = _find_cause_of_queue(late_controller, time, during, before, causes)
    account = _describe_queue(queue_cause, time, case, is_over=incident.until is not None)
    return WaitCause(queue_cause, account, time)


def _explain_starvation(
    starvation: Finding, during: Diagnosis, before: Case | None, causes: Sequence[Finding], *, is_over: bool
) -> WaitCause:
    """Return why running objects starve: what holds their controller's workers up, or else their low priority."""
    case = during.case
    controller = case.signals.controller(starvation.subject)
    time = None if controller is None else account_for(controller, case.signals)
    if time is None:
        return WaitCause(starvation)
    general_codes = (*CIRCUMSTANCES, FindingCode.WORKERS_SATURATED)
    specific = (finding for finding in causes if finding.code not in general_codes and _is_about_busy_workers(finding))
    borne_out = [finding for finding in specific if _is_borne_out(finding, time, case)]
    cause = _choose_by_worker_time(time, during, before, borne_out) or starvation
    return WaitCause(cause, _describe_queue(cause, time, case, is_over=is_over), time)


def _get_finding(findings: Sequence[Finding], code: FindingCode) -> Finding | None:
    return next((finding for finding in findings if finding.code is code), None)


def _has_waited_for_failing_writes(
    incident: Incident, case: Case, late_controller: ControllerSignals | None, causes: Sequence[Finding]
) -> bool:
    """Whether the requests of an incident waited for writes that failed, and not in a controller's queue.

    Writes must have failed for more than half of the incident. Even then, the queue is blamed instead if it explains
    half of the delay or more, unless ``error-retries`` is the most important finding.
    """
    if not covers_most(case.signals.failing_writes, incident.window):
        return False
    if causes and causes[0].code is FindingCode.ERROR_RETRIES:
        return True
    if late_controller is None:
        return True
    is_mostly_queued = _estimate_usual_seconds(late_controller) >= _MOST * incident.delay_seconds
    return not is_mostly_queued


def _find_late_controller(incident: Incident, case: Case) -> ControllerSignals | None:
    """Return the controller in which the late requests of an incident spent most time; None if no controller fits.

    Only the controllers that the commonest kind of late request passes are considered. For a scale-up, for example,
    that is only the RayCluster controller. If the kinds are unknown, KubeRay's three main controllers are considered.
    For an operator other than KubeRay, all controllers are. Controllers whose workers have never started are always
    left out. The time in each controller is an estimate (`_estimate_usual_seconds`).
    """
    controllers = list(case.served)
    if case.signals.profile.is_kuberay:
        names = _CONTROLLERS_BY_REQUEST[incident.kinds[0].kind] if incident.kinds else tuple(_RECONCILES_PER_START)
        controllers = [controller for controller in controllers if controller.controller in names]
    return max(controllers, key=_estimate_usual_seconds, default=None)


def _estimate_usual_seconds(controller: ControllerSignals) -> float:
    """Return how long a new object usually spends in one controller, queued or being reconciled.

    `_RECONCILES_PER_START` says how many reconciles the object needs. If it needs three, and each has a queue wait of
    4 s and takes 1 s, the result is 15 s.

    The means of the metrics cover only waits and reconciles that have ended, so they are too low while a backlog grows.
    So the time of one reconcile with its wait is also calculated by Little's law, as all time that keys spent in the
    controller divided by the number of keys. The larger of the two values counts.
    """
    seconds_by_means = controller.queue_wait_seconds_mean.or_else(0.0) + controller.work_seconds_mean.or_else(0.0)
    total_seconds = controller.waiting_key_seconds.or_else(0.0) + controller.busy_worker_seconds.or_else(0.0)
    key_count = max(1.0, controller.reconciles.or_else(0.0) + controller.depth_end.or_else(0.0))
    reconcile_count = _RECONCILES_PER_START.get(controller.controller, 1)
    return reconcile_count * max(seconds_by_means, total_seconds / key_count)


def _estimate_longest_seconds(controller: ControllerSignals) -> float:
    """Return the longest time that a new object can have spent in one controller, as far as the metrics show.

    This assumes that each reconcile which the object needs had the longest queue wait and the longest duration that
    were seen. The result is never less than the usual time.
    """
    seconds_each = controller.oldest_wait_seconds_peak.or_else(0.0) + controller.longest_running_seconds.or_else(0.0)
    reconcile_count = _RECONCILES_PER_START.get(controller.controller, 1)
    return max(_estimate_usual_seconds(controller), reconcile_count * seconds_each)


def _is_about_busy_workers(finding: Finding) -> bool:
    """Whether a finding delays objects by keeping the workers busy, so that its delay would show as queue wait.

    The rate limit on retries also makes objects wait, but it holds them back before they enter the queue.
    """
    return rule_for(finding.code).is_about_waits and finding.code is not FindingCode.QUEUE_LIMITER_BOUND


def _find_cause_of_queue(
    controller: ControllerSignals, time: WorkerTime, during: Diagnosis, before: Case | None, causes: Sequence[Finding]
) -> Finding | None:
    """Return the finding that explains why requests queued for one controller, or None if no finding does.

    `_choose_by_worker_time` chooses among ``causes``. If a few large reconciles occupy all workers, a slow API server
    is moved to the end of ``causes`` first.

    The finding ``workers-saturated`` describes a single controller. If it is chosen but describes another controller,
    the result is a new finding about this controller, or None if this controller had no backlog.
    """
    case = during.case
    if are_workers_held(case, controller):
        # A few long reconciles, such as large scale-ups, occupy all workers. Slow writes make those reconciles longer,
        # but the other objects wait because no worker is left for them. So the slow API server is ranked last.
        causes = sorted(causes, key=lambda finding: finding.code is FindingCode.API_SERVER_SLOW)
    chosen = _choose_by_worker_time(time, during, before, causes)
    if chosen is None or chosen.code is not FindingCode.WORKERS_SATURATED or chosen.subject == controller.controller:
        return chosen
    if not case.has_backlog(controller):
        return None
    return workers_saturated.describe_shortage(case, controller)


def _describe_queue(cause: Finding | None, time: WorkerTime, case: Case, *, is_over: bool) -> str:
    """Return the sentences that say where the time of a controller's workers went; "" if nothing is certain.

    They say what the few objects that occupy the workers are doing, what took most of the time, and which webhook or
    priority level held up the API requests. Each of the three is left out if the figures do not show it.

    The objects are described only if ``cause`` is about queue waits. The webhook or priority level is named only if API
    requests can have taken half of the time. If polls fill the workers and ``cause`` is not the slow API server, the
    second of the three says how many workers the polls needed instead.
    """
    is_server_slow = cause is not None and cause.code is FindingCode.API_SERVER_SLOW
    if time.polls is not None and _is_filled_by_polls(time, case) and not is_server_slow:
        account = describe_polls(time.polls)
    else:
        account = describe_time(time)

    slow_part = find_slow_part(case)
    if slow_part is not None and time.get("api_server").high >= _MOST:
        account = f"{account} API requests were held up by {slow_part.subject}.".lstrip()
    if cause is not None and rule_for(cause.code).is_about_waits:
        work_of_holders = describe_work(find_holders(case, time.controller), case, is_over=is_over)
        account = f"{work_of_holders} {account}".strip()
    return account


def _is_filled_by_polls(time: WorkerTime, case: Case) -> bool:
    """Whether polls alone would make objects queue. A poll is a reconcile that asks a running job for its state.

    That is so if the polls need at least `thresholds.target_utilisation` of the controller's workers, unless reconciles
    for other purposes certainly took half of the busy time or more. False if nothing is known about polls.
    """
    if time.polls is None:
        return False
    other_share = sum(share.low for share in time.purposes if share.part not in (Purpose.POLLS, Purpose.UNKNOWN))
    min_workers = case.thresholds.target_utilisation * time.workers
    return time.polls.needed_workers >= min_workers and other_share < _MOST


def _choose_by_worker_time(
    time: WorkerTime, during: Diagnosis, before: Case | None, causes: Sequence[Finding]
) -> Finding | None:
    """Return the finding that best fits the time of a controller's workers, or None if no finding can fit.

    A finding about a sort of reconcile, such as retries, wins if that sort certainly took half of the time. Otherwise
    the first of ``causes`` that the time bears out is chosen, or else the first that it at least allows. Findings that
    merely accompany many incidents come last, even if the time bears them out.

    If that choice is "too few workers", but the workers became busy because writes got slower, the result is the slow
    API server instead. That does not apply if polls fill the workers, or if a hot object certainly took half of the
    time. With such a hot object and too few workers, the slow API server is not chosen at all, unless it sheds load
    with 429.
    """
    case = during.case
    for finding in causes:
        purpose = _PURPOSE_BY_FINDING.get(finding.code)
        if purpose is not None and time.get(purpose).low >= _MOST:
            return finding

    possible = [finding for finding in causes if _can_have_taken_time(finding, time, case)]
    # Suppose that a script scales one RayCluster up and down, and a webhook makes each of its Pods slow. Most of the
    # time is then spent in API requests, but the other objects wait because that one RayCluster holds the worker.
    has_too_few_workers = _get_finding(possible, FindingCode.WORKERS_SATURATED) is not None
    is_held_by_hot_key = has_too_few_workers and time.get(Purpose.HOT_KEY).low >= _MOST
    if is_held_by_hot_key and not server_sheds_load(case):
        possible = [finding for finding in possible if finding.code is not FindingCode.API_SERVER_SLOW]
    if not possible:
        return None

    # A finding that the time does not bear out usually loses to `workers-saturated`. If that is not among the findings,
    # its rule has refuted it with evidence of its own, such as answers with 429. Then the weaker finding is the cause.
    chosen = min(possible, key=lambda finding: (finding.code in CIRCUMSTANCES, not _is_borne_out(finding, time, case)))
    if chosen.code is not FindingCode.WORKERS_SATURATED:
        return chosen
    if is_held_by_hot_key or _is_filled_by_polls(time, case):
        return chosen
    return _find_slowed_server(time, during, before) or chosen


def _find_slowed_server(time: WorkerTime, during: Diagnosis, before: Case | None) -> Finding | None:
    """Return the finding ``api-server-slow`` if the workers became busy because writes got slower than before.

    The finding may be of any severity. Return None if the diagnosis does not have it, if there is no earlier time to
    compare with, or if API requests cannot have taken `thresholds.api_share` of this controller's time.
    """
    finding = _get_finding(during.findings, FindingCode.API_SERVER_SLOW)
    if finding is None or before is None or not _can_have_taken_time(finding, time, during.case):
        return None
    return finding if _has_server_slowed(time.controller, during.case, before) else None


def _can_have_taken_time(finding: Finding, time: WorkerTime, case: Case) -> bool:
    """Whether the place that a finding blames can have taken enough of one controller's busy time to be the cause.

    The upper end of each share counts. External calls need `thresholds.external_share` of the time. The API server,
    together with the unexplained time, needs `thresholds.api_share`. The client's rate limiter needs
    `thresholds.limiter_noticed_share`. For any other finding, the result is True.
    """
    match finding.code:
        case FindingCode.EXTERNAL_CALL_SLOW:
            return time.get("external").high >= case.thresholds.external_share
        case FindingCode.API_SERVER_SLOW:
            return time.get("api_server").high + time.get("rest").high >= case.thresholds.api_share
        case FindingCode.CLIENT_THROTTLED:
            return time.get("client_limiter").high >= case.thresholds.limiter_noticed_share
    return True


def _is_borne_out(finding: Finding, time: WorkerTime, case: Case) -> bool:
    """Whether the time of a controller's workers supports a finding, and suggests no other explanation instead.

    Three sorts of finding are tested: a slow API server, slow external calls, and the findings that blame one sort of
    reconcile, such as retries. For any other finding, such as "too few workers", the result is True.

    - A slow API server is not borne out if external calls can have taken half of the time. Nor is it if polls fill the
      workers, unless API requests certainly took half of the time.
    - Slow external calls are borne out unless polls fill the workers, take less than `thresholds.slow_write_seconds` on
      average, and do not hang.
    - A sort of reconcile is not borne out if the finding is about another controller. Otherwise that sort must be able
      to have taken half of the time, which is assumed if the purposes of the reconciles are unknown.
    """
    if finding.code is FindingCode.API_SERVER_SLOW:
        if time.get("external").high >= _MOST:
            return False  # calls to other services may have taken the time instead
        # If polls fill the workers, their number may be the cause. But polls that write a status also fill the workers
        # when writes are slow. So the API server stays the cause if it certainly took half of the time.
        is_mostly_in_server = time.get("api_server").low >= _MOST
        return is_mostly_in_server or not _is_filled_by_polls(time, case)

    if finding.code is FindingCode.EXTERNAL_CALL_SLOW:
        if time.polls is None or not _is_filled_by_polls(time, case):
            return True
        # Even quick polls spend their time in calls to Ray's dashboards. The cause is then the number of polls. The
        # dashboards are to blame only if the average poll takes 0.1 s or more, or if a few polls hang.
        return time.polls.poll_seconds >= case.thresholds.slow_write_seconds or _has_hanging_polls(time, case)

    if finding.code in _PURPOSE_BY_FINDING:
        is_about_a_controller = case.signals.controller(finding.subject) is not None
        if is_about_a_controller and finding.subject != time.controller:
            return False
        if not time.purposes:
            return True  # without the operator's log, nothing says what the reconciles were for
        return time.get(_PURPOSE_BY_FINDING[finding.code]).high >= _MOST
    return True


def _has_hanging_polls(time: WorkerTime, case: Case) -> bool:
    """Whether some objects of a controller have slow reconciles, although the average poll of a job's state is quick.

    With the operator's log, objects whose reconciles take `thresholds.slow_write_seconds` or more on average must
    account for half of the busy time. Without the log, it is enough that any reconcile was seen to run for
    `thresholds.wait_warning_seconds`.
    """
    signals = case.signals
    keys = [key for key in signals.keys if key.controller == time.controller]
    if keys:
        slow_keys = (key for key in keys if key.busy_seconds >= case.thresholds.slow_write_seconds * key.reconciles)
        slow_seconds = sum(key.busy_seconds for key in slow_keys)
        return slow_seconds >= _MOST * time.busy_workers * signals.window.seconds
    controller = signals.controller(time.controller)
    return controller is not None and controller.longest_running_seconds.at_least(case.thresholds.wait_warning_seconds)


def _has_server_slowed(controller_name: str, during: Case, before: Case) -> bool:
    """Whether the workers became busy because writes got slower, and not because the load grew.

    The answer is yes if the time of a write rose by a larger factor than the load did, and by more than
    `_MIN_SLOWDOWN_FACTOR`. Suppose that a write took 20 ms before, and takes 100 ms now, which is a factor of 5. With
    twice as many writes as before, the API server is the cause. With ten times as many, the load is. False if a time or
    a rate of writes is unknown, or if there were no writes before.

    A shift to slower HTTP verbs, such as more creations, counts as load and not as a slower server. If the controller's
    running objects grew by a larger factor than the writes did, that factor is the growth of the load.
    """
    seconds_before = write_seconds(before)
    seconds_now = write_seconds(during)
    write_rate_factor = divide(
        during.signals.client.write_requests_per_second.value, before.signals.client.write_requests_per_second.value
    )
    if not seconds_before or seconds_now is None or write_rate_factor is None:
        return False

    # An idle operator writes little but the renewals of its lease. A burst adds creations, which pass more webhooks and
    # are always slower. The mean time of a write then rises although the server is unchanged, so that counts as load.
    expected_seconds = _estimate_write_seconds_at_old_speed(during, before, seconds_before) or seconds_before
    write_load_factor = write_rate_factor * expected_seconds / seconds_before

    # More running objects are more load too, because the operator polls each of them.
    work_now = during.signals.work.get(controller_name)
    work_before = before.signals.work.get(controller_name)
    running_factor = 0.0
    if work_now is not None and work_before is not None:
        running_factor = divide(work_now.running_peak, work_before.running_peak) or 0.0

    slowdown_factor = seconds_now / expected_seconds
    return slowdown_factor > max(write_load_factor, running_factor, _MIN_SLOWDOWN_FACTOR)


def _estimate_write_seconds_at_old_speed(during: Case, before: Case, default_seconds: float) -> float | None:
    """Return the mean time that the present writes would take if each HTTP verb were as quick as it was before.

    Suppose that a PUT took 10 ms before and a POST 50 ms, and that half of the writes are now POSTs. The result is then
    30 ms. A verb without an earlier time counts with ``default_seconds``. Return None if there are no writes by verb.
    """
    seconds_before = {verb.verb: verb.api_seconds_mean.value for verb in before.signals.client.verbs}
    write_rates = {
        verb.verb: verb.requests_per_second.or_else(0.0) for verb in during.signals.client.verbs if verb.verb != "GET"
    }
    weighted_seconds = sum(rate * (seconds_before.get(verb) or default_seconds) for verb, rate in write_rates.items())
    return divide(weighted_seconds, sum(write_rates.values()))
