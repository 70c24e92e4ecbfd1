"""The cause of an incident follows from what its requests waited for: writes that failed, or one controller's queue.

Findings describe the whole operator, and several hold at the same time. But each controller has its own workers, so a
finding is the cause only if it fits the account of the controller for which the late requests queued.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes import are_workers_held, find_slow_part, server_sheds_load, write_seconds
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.findings import error_retries, workers_saturated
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
"""Findings that are the cause only if there is no other. The first two come with any rollout. Starvation follows from
any long backlog, and holds up a request only if it was made while the operator was down."""
_MIN_SLOWDOWN_FACTOR: Final = 1.5
"""Writes that take about as long as before have not become slower, even if the load has fallen."""
_MOST: Final = 0.5
_MIN_QUEUE_SHARE: Final = 0.25
"""A queue whose longest waits give less of the delay did not cause it. Not a half, since scrapes miss peaks."""
_PASSES: Final = {"raycluster": 2, "rayjob": 3, "rayservice": 3}
"""Reconciles that a start needs of each controller, as in `advisor.signals.requests.estimate`."""
_CONTROLLERS: Final = {
    RequestKind.RAYCLUSTER: ("raycluster",),
    RequestKind.SCALE_UP: ("raycluster",),
    RequestKind.RAYJOB: ("raycluster", "rayjob"),
    RequestKind.RAYSERVICE: ("raycluster", "rayservice"),
    RequestKind.DELETION: tuple(_PASSES),
}
_PURPOSES: Final = {
    FindingCode.HOT_KEY: Purpose.HOT_KEY,
    FindingCode.ERROR_RETRIES: Purpose.RETRIES,
    FindingCode.WRITE_CONFLICTS: Purpose.RETRIES,
    FindingCode.RESYNC_LOAD: Purpose.RESYNCS,
}


class WaitCause(NamedTuple):
    """The finding that explains a wait, if any does, and where the time went."""

    finding: Finding | None
    account: str = ""
    worker_time: WorkerTime | None = None
    is_for_failing_writes: bool = False


def covers_most(parts: Sequence[Window], whole: Window) -> bool:
    """Whether some times make up most of a window."""
    return sum(whole.overlap(part.start, part.end) for part in parts) > _MOST * whole.seconds


def explain_wait(incident: Incident, during: Diagnosis, before: Case | None, causes: Sequence[Finding]) -> WaitCause:
    """Explain the wait for an operator that ran; ``causes`` are the findings that can delay requests, by rank."""
    case, first = during.case, next(iter(causes), None)
    late = _find_late_controller(incident, case)
    is_mostly_queued = late is not None and _estimate_usual_seconds(late) >= _MOST * incident.delay_seconds
    retries = next((found for found in causes if found.code is FindingCode.ERROR_RETRIES), None)
    do_retries_lead = retries is not None and retries is first
    if covers_most(case.signals.failing_writes, incident.window) and (do_retries_lead or not is_mostly_queued):
        failures = retries or error_retries.describe_failing_writes(case)
        return WaitCause(failures, error_retries.FAILING_WRITES, is_for_failing_writes=True)
    if late is None or case.episode.is_outage or (time := account_for(late, case.signals)) is None:
        return WaitCause(first)
    if _bound_seconds(late) < _MIN_QUEUE_SHARE * incident.delay_seconds:
        return WaitCause(next((found for found in causes if not _is_about_busy_workers(found)), None))
    if are_workers_held(case, late):
        # Slow writes prolong those reconciles, but the others wait because no worker is left for them.
        causes = sorted(causes, key=lambda found: found.code is FindingCode.API_SERVER_SLOW)
    finding = _choose_for_queue(time, during, before, causes)
    if finding is not None and finding.code is FindingCode.WORKERS_SATURATED and finding.subject != late.controller:
        finding = workers_saturated.describe_shortage(case, late) if case.has_backlog(late) else None
    is_server_slow = finding is not None and finding.code is FindingCode.API_SERVER_SLOW
    are_polls_the_load = _do_polls_fill(time, case) and not is_server_slow
    account = describe_polls(time.polls) if time.polls and are_polls_the_load else describe_time(time)
    if (part := find_slow_part(case)) is not None and time.get("api_server").high >= _MOST:
        account = f"{account} API requests were held up by {part.subject}.".lstrip()
    if finding is not None and rule_for(finding.code).is_about_waits:
        work = describe_work(find_holders(case, late.controller), case, is_over=incident.until is not None)
        account = f"{work} {account}".strip()
    return WaitCause(finding, account, time)


def _find_late_controller(incident: Incident, case: Case) -> ControllerSignals | None:
    """Return the controller in which the commonest late requests spent most time."""
    names = _CONTROLLERS[incident.kinds[0].kind] if incident.kinds else tuple(_PASSES)
    is_other_operator = not case.signals.profile.is_kuberay
    passed = (controller for controller in case.served if is_other_operator or controller.controller in names)
    return max(passed, key=_estimate_usual_seconds, default=None)


def _estimate_usual_seconds(controller: ControllerSignals) -> float:
    """Return a request's time in a controller. The means lack what has not ended, so Little's law gives them too."""
    ended = controller.queue_wait_seconds_mean.or_else(0.0) + controller.work_seconds_mean.or_else(0.0)
    held = controller.waiting_key_seconds.or_else(0.0) + controller.busy_worker_seconds.or_else(0.0)
    keys = max(1.0, controller.reconciles.or_else(0.0) + controller.depth_end.or_else(0.0))
    return _PASSES.get(controller.controller, 1) * max(ended, held / keys)


def _bound_seconds(controller: ControllerSignals) -> float:
    longest = controller.oldest_wait_seconds_peak.or_else(0.0) + controller.longest_running_seconds.or_else(0.0)
    return max(_estimate_usual_seconds(controller), _PASSES.get(controller.controller, 1) * longest)


def _is_about_busy_workers(finding: Finding) -> bool:
    # The retry bucket holds keys outside of the queue.
    return rule_for(finding.code).is_about_waits and finding.code is not FindingCode.QUEUE_LIMITER_BOUND


def _do_polls_fill(time: WorkerTime, case: Case) -> bool:
    """Whether keys would queue with nothing but the polls, and no other work is known to take most of the time."""
    others = sum(share.low for share in time.purposes if share.part not in (Purpose.POLLS, Purpose.UNKNOWN))
    limit = case.thresholds.target_utilisation * time.workers
    return time.polls is not None and time.polls.needed_workers >= limit and others < _MOST


def _choose_for_queue(
    time: WorkerTime, during: Diagnosis, before: Case | None, causes: Sequence[Finding]
) -> Finding | None:
    """Return what the time was mostly for, else what it was in, else that there were too few workers."""
    case = during.case
    for found in causes:
        if found.code in _PURPOSES and time.get(_PURPOSES[found.code]).low >= _MOST:
            return found
    possible = [found for found in causes if _is_possible(found, time, case)]
    # Suppose that a script scales one RayCluster up and down, and a webhook makes each of its Pods slow. Most of the
    # time is then spent in API requests, but the other objects wait because that one RayCluster holds the worker.
    shortage = next((found for found in possible if found.code is FindingCode.WORKERS_SATURATED), None)
    is_held_by_hot_key = shortage is not None and time.get(Purpose.HOT_KEY).low >= _MOST
    if is_held_by_hot_key and not server_sheds_load(case):
        possible = [found for found in possible if found.code is not FindingCode.API_SERVER_SLOW]
    # Without a shortage of workers among them, a rule has refuted that with evidence of its own, such as 429.
    chosen = min(
        possible, key=lambda found: (found.code in CIRCUMSTANCES, not _is_shown(found, time, case)), default=None
    )
    if chosen is None or chosen.code is not FindingCode.WORKERS_SATURATED or _do_polls_fill(time, case):
        return chosen
    if is_held_by_hot_key:
        return chosen
    server = next((found for found in during.findings if found.code is FindingCode.API_SERVER_SLOW), None)
    if server is None or before is None or not _is_possible(server, time, case):
        return chosen
    return server if _has_server_slowed(time.controller, case, before) else chosen


def _is_possible(finding: Finding, time: WorkerTime, case: Case) -> bool:
    """Whether what a finding names can have taken enough of this controller's time."""
    match finding.code:
        case FindingCode.EXTERNAL_CALL_SLOW:
            return time.get("external").high >= case.thresholds.external_share
        case FindingCode.API_SERVER_SLOW:
            return time.get("api_server").high + time.get("rest").high >= case.thresholds.api_share
        case FindingCode.CLIENT_THROTTLED:
            return time.get("client_limiter").high >= case.thresholds.limiter_noticed_share
    return True


def _is_shown(finding: Finding, time: WorkerTime, case: Case) -> bool:
    """Whether the account leaves no other reading than a possible finding."""
    if finding.code is FindingCode.API_SERVER_SLOW:
        # Polls that write a status also fill the workers when writes are slow. The slow writes are the cause then.
        is_measured = time.get("api_server").low >= _MOST
        return time.get("external").high < _MOST and (is_measured or not _do_polls_fill(time, case))
    if finding.code is FindingCode.EXTERNAL_CALL_SLOW and time.polls is not None and _do_polls_fill(time, case):
        # Quick polls are spent in the dashboards too. Their number is the cause then, unless a few of them hang.
        return time.polls.poll_seconds >= case.thresholds.slow_write_seconds or _do_some_hang(time, case)
    if finding.code in _PURPOSES:
        is_of_other = finding.subject != time.controller and case.signals.controller(finding.subject) is not None
        return not is_of_other and (not time.purposes or time.get(_PURPOSES[finding.code]).high >= _MOST)
    return True


def _do_some_hang(time: WorkerTime, case: Case) -> bool:
    """Whether the busiest objects take most of the time; without a log, whether any reconcile runs long."""
    signals, limits = case.signals, case.thresholds
    if keys := [key for key in signals.keys if key.controller == time.controller]:
        slow = (key.busy_seconds for key in keys if key.busy_seconds >= limits.slow_write_seconds * key.reconciles)
        return sum(slow) >= _MOST * time.busy_workers * signals.window.seconds
    late = signals.controller(time.controller)
    return late is not None and late.longest_running_seconds.at_least(limits.wait_warning_seconds)


def _has_server_slowed(controller: str, new: Case, old: Case) -> bool:
    """Whether slower writes, and not more load, are why the workers became busy: which of the two rose more?"""
    usual_seconds, seconds = write_seconds(old), write_seconds(new)
    growth = divide(*(case.signals.client.write_requests_per_second.value for case in (new, old)))
    if not usual_seconds or seconds is None or growth is None:
        return False
    # A burst brings more creations, which always pass more webhooks than the renewals of a lease. That is load.
    expected_seconds = _price_writes(new, old, usual_seconds) or usual_seconds
    now, then = (case.signals.work.get(controller) for case in (new, old))
    running_growth = divide(now.running_peak, then.running_peak) if now and then else None
    load_growth = max(growth * expected_seconds / usual_seconds, running_growth or 0.0)
    return seconds / expected_seconds > max(load_growth, _MIN_SLOWDOWN_FACTOR)


def _price_writes(new: Case, old: Case, usual_seconds: float) -> float | None:
    """Return the mean time of the new writes if each verb took as long as before."""
    before = {verb.verb: verb.api_seconds_mean.value for verb in old.signals.client.verbs}
    rates = {
        verb.verb: verb.requests_per_second.or_else(0.0) for verb in new.signals.client.verbs if verb.verb != "GET"
    }
    return divide(sum(rate * (before.get(verb) or usual_seconds) for verb, rate in rates.items()), sum(rates.values()))
