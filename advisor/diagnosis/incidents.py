"""Chooses the one cause of an incident, or of a part of its time.

An incident is a time in which too many requests, such as new jobs and scale-ups, waited too long for the operator.
Several findings and several reasons usually hold during it. (A reason is a failure that Kubernetes or the operator
states in words.) `explain_time` takes the first of these that applies:

1. The kubelet kills the operator again and again, because its page /metrics is too slow for its probe (`probes`).
2. The operator seemed to be down or lost its lease, and its CPU limit starved it. This does not apply if item 4 finds a
   reason that too little CPU cannot explain, which is any reason but a lost lease or an unreachable API server.
3. The operator lost its lease, and item 4 finds no kill for memory, stated loss of the lease or missing RBAC rule.
4. A reason stopped the operator or its writes, or drove a loop that made most of its work (`incident_reasons`). While
   the operator was down, only a failure of the operator itself counts.
5. The operator is killed again and again or answered no scrapes, and nothing says why.
6. A new operator process was idle for so long that most of the requests became late.
7. The finding that fits what the requests waited for (`waits`). If no finding fits, the cause is left open.

Suppose that requests are late from 10:00 to 10:10, and the figures show both busy workers and failing reconciles. If
Events say that a webhook was unreachable from 09:59 to 10:08, that reason held in the middle of the incident, and is
the cause. If the reason was over at 10:02, it is not the cause, and the figures decide.
"""

from collections.abc import Container, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

import msgspec

from advisor.delay.measure import Measure
from advisor.diagnosis import probes
from advisor.diagnosis.case import Case
from advisor.diagnosis.causes import find_slow_part
from advisor.diagnosis.causes.cpu import SIGNS_OF_SLOWNESS, is_starved_of_cpu
from advisor.diagnosis.causes.loops import LOOP_TITLE, add_loop_to_hot_key
from advisor.diagnosis.engine import Diagnosis, diagnose, is_cause, rule_for
from advisor.diagnosis.findings import cpu_limited, insufficient_data, not_leader, operator_fails, resync_load
from advisor.diagnosis.holders import list_holders
from advisor.diagnosis.incident_reasons import RECOVERY_SECONDS, choose_reason, give_quoted_to_platform
from advisor.diagnosis.waits import CIRCUMSTANCES, WaitCause, covers_most, explain_wait
from advisor.knowledge.deadlines import SUBMITTER_DEADLINE, SUBMITTER_TIMEOUT_SECONDS
from advisor.model.finding import Confidence, Finding, FindingCode
from advisor.model.incident import Incident
from advisor.model.phase import IncidentPhase, PhaseKind
from advisor.model.reason import Reason, ReasonKind
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind
from advisor.reasons.kinds import PAGES
from advisor.reasons.ranking import rate_reason
from advisor.signals.operator_signals import ProbeFigures

_EXPLAINS_LOST_LEASE: Final = (ReasonKind.OPERATOR_OOM_KILLED, ReasonKind.LEASE_LOST, ReasonKind.RBAC_DENIED)
"""If the figures show that the operator lost its lease, a stated failure of one of these kinds is still preferred as
the cause, because it says more than the figures do. A failure of any other kind yields to the lost lease. If the CPU
limit starved the operator, that limit is preferred both to the lost lease and to a stated loss of it."""


@dataclass(frozen=True, slots=True)
class ExplainedIncident:
    """An incident together with its cause.

    Attributes:
        incident: The incident, with its phases.
        finding: The finding of its cause, or ``insufficient-data`` if the cause is open.
        diagnosis: The diagnosis of the episode that covers most of the time which that cause explains.
        reason: The failure that Kubernetes or the operator stated, if that is the cause. None if the figures gave it.
    """

    incident: Incident
    finding: Finding
    diagnosis: Diagnosis
    reason: Reason | None = None


class _Explanation(NamedTuple):
    """The cause that was chosen for a time, with the details that the phase of that time stores."""

    finding: Finding
    reason: Reason | None = None  # the stated failure, if that is the cause
    meaning: str = ""  # what the stated failure or the lost lease means, in words
    wait: WaitCause = WaitCause(None)  # details of the wait; of a stated failure, only a loop's worker time is kept
    is_starved: bool = False  # the cause is a CPU limit so tight that the operator counts as down
    # The other findings of the phase, if the figures cannot give them because the operator was silent or restarting.
    effects: tuple[FindingCode, ...] | None = None


def explain_incidents(
    incidents: Sequence[Incident],
    diagnoses: Sequence[Diagnosis],
    reasons: Sequence[Reason],
    measure: Measure | None = None,
    recorded: Container[float] = (),
) -> tuple[list[ExplainedIncident], list[Reason]]:
    """Return each incident with its cause, and the stated failures with updated owners.

    An incident that already has phases or a cause keeps them. Any other incident gets a single phase, whose cause comes
    from the diagnosis of the episode that covers most of its time. A stated failure that held in the middle of an
    incident, and that matches the error which the incident quotes, becomes the platform's problem, even if it would
    otherwise be a team's.

    An ongoing incident is ended here if nothing waits and the operator has become idle. ``recorded`` has the start
    times of the incidents that a service follows. Those are never ended here, since only the service may end them.
    """
    explained = []
    updated_reasons = list(reasons)
    for given in incidents:
        updated_reasons = give_quoted_to_platform(updated_reasons, given)
        incident = given if given.since in recorded else _end_if_idle(given, diagnoses)
        is_already_judged = bool(incident.phases) or incident.cause is not None
        if is_already_judged:
            with_phases = incident.with_phases(incident.list_phases())
            explained.append(_look_up_cause(with_phases, diagnoses, updated_reasons))
            continue
        diagnosis = _choose_diagnosis(incident.window, diagnoses)
        case_before = _find_case_before(diagnosis, diagnoses)
        phase, finding, reason = explain_time(incident, diagnosis, case_before, updated_reasons, measure)
        explained.append(ExplainedIncident(incident.with_phases((phase,)), finding, diagnosis, reason))
    return explained, updated_reasons


def _end_if_idle(incident: Incident, diagnoses: Sequence[Diagnosis]) -> Incident:
    """Return an ongoing incident as ended at its last late request, if the operator has clearly been idle since.

    Usually an incident is over only when no request has been late for `CALM_SECONDS`. That wait is unnecessary if no
    late request still waits, and the data ends with a later episode in which the operator runs and is quiet. In any
    other case, the incident is returned unchanged.
    """
    if incident.until is not None or incident.waiting_count:
        return incident
    last_episode = diagnoses[-1].case.episode
    is_idle = last_episode.kind is EpisodeKind.QUIET and not last_episode.is_outage
    is_in_earlier_episode = _choose_diagnosis(incident.window, diagnoses) is not diagnoses[-1]
    has_later_data = last_episode.window.end > incident.last_late
    if is_idle and is_in_earlier_episode and has_later_data:
        return msgspec.structs.replace(incident, until=incident.last_late)
    return incident


def _choose_diagnosis(window: Window, diagnoses: Sequence[Diagnosis]) -> Diagnosis:
    """Return the diagnosis of the episode that overlaps most with ``window``.

    If several overlap equally, or none overlaps at all, it is the episode whose end is closest to the window's end.
    """

    def measure_fit(diagnosis: Diagnosis) -> tuple[float, float]:
        episode_window = diagnosis.case.episode.window
        return episode_window.overlap(window.start, window.end), -abs(episode_window.end - window.end)

    return max(diagnoses, key=measure_fit)


def _find_case_before(diagnosis: Diagnosis, diagnoses: Sequence[Diagnosis]) -> Case | None:
    """Return the figures of the episode just before that of ``diagnosis``; None if it is the first episode."""
    start = diagnosis.case.episode.window.start
    for other in reversed(diagnoses):
        if other.case.episode.window.end <= start:
            return other.case
    return None


def _look_up_cause(incident: Incident, diagnoses: Sequence[Diagnosis], reasons: Sequence[Reason]) -> ExplainedIncident:
    """Return an incident that already has its phases, with the finding and the stated failure for its known cause.

    The cause is that of the present phase, or of the costliest phase if the incident is over. That is the phase with
    the most waiting, and a phase with a cause is preferred to one without. The cause is not judged again. If the data
    still has the stated failure behind it, the finding is made from that failure. Otherwise it is the finding that the
    phase has stored, or else the episode's finding with the same code. Without any of these, the finding says that the
    cause is not proven.
    """
    phase = incident.leading_phase
    diagnosis = _choose_diagnosis(Window(phase.since, phase.until), diagnoses)
    reason = _find_reason(phase, reasons)
    finding = phase.finding or _get_finding(diagnosis.findings, phase.cause)
    if reason is not None:
        finding = make_stated_finding(reason, finding)
    elif finding is not None:
        finding = msgspec.structs.replace(finding, is_stated=False)
    else:
        finding = insufficient_data.describe_unexplained_delay(
            diagnosis.case, diagnosis.supported, diagnosis.open_causes
        )
    return ExplainedIncident(incident, finding, diagnosis, reason)


def _get_finding(findings: Sequence[Finding], code: FindingCode | None) -> Finding | None:
    return next((finding for finding in findings if finding.code is code), None)


def _find_reason(phase: IncidentPhase, reasons: Sequence[Reason]) -> Reason | None:
    """Return the stated failure by which a phase was explained earlier, or None if ``reasons`` no longer has it.

    The failure must be of the phase's kind, and should have the message that the phase quotes. But a failure has the
    message of its first object, which may be a different object by now. So if no message matches and exactly one
    failure is of the right kind, that failure is returned.
    """
    same_kind = [reason for reason in reasons if _can_explain_phase(reason, phase)]
    for reason in same_kind:
        if reason.message == phase.quote:
            return reason
    return same_kind[0] if len(same_kind) == 1 else None


def _can_explain_phase(reason: Reason, phase: IncidentPhase) -> bool:
    """Whether a stated failure is of the kind that a phase has as its cause.

    The failure must also be listed under the phase's finding code. If the failure's cause is gone and its objects only
    await their retry, it can explain only a phase of back-off.
    """
    if reason.kind is not phase.reason_kind or get_finding_code(reason) is not phase.cause:
        return False
    return reason.retry_by is None or phase.kind is PhaseKind.BACK_OFF


def diagnose_with_reasons(case: Case, reasons: Sequence[Reason]) -> Diagnosis:
    """Return the diagnosis of an episode, like `diagnose`, but with a better explanation of a hot object.

    If one object keeps the operator busy, and one of ``reasons`` shows that the operator repeats a step on that object,
    the finding ``hot-key`` gets the summary and the fix of that reason. Repeated restarts get a stated kill for memory
    as their cause. All other findings are unchanged.
    """
    diagnosis = diagnose(case)
    findings = tuple(add_loop_to_hot_key(finding, reasons) for finding in diagnosis.findings)
    findings = tuple(operator_fails.add_kills(finding, reasons) for finding in findings)
    return replace(diagnosis, findings=findings)


def explain_time(
    incident: Incident, diagnosis: Diagnosis, before: Case | None, reasons: Sequence[Reason], measure: Measure | None
) -> tuple[IncidentPhase, Finding, Reason | None]:
    """Choose the one cause of an incident, or of a part of it.

    The module's docstring has the order of the causes.

    It has two exceptions. A lost lease yields to a stated kill for memory, loss of the lease or missing RBAC rule.
    Starvation yields to a stated failure that would be chosen without it, unless that failure is a lost lease or an
    unreachable API server, which starvation can explain.

    Args:
        incident: The incident, or a copy that is narrowed to a part of its time.
        diagnosis: The diagnosis of that time.
        before: The figures of the time before, to tell whether the API server has become slower; None if no earlier
            time was observed.
        reasons: The failures that Kubernetes or the operator has stated.
        measure: The operator delay and the operator's downtimes; None if they are unknown.

    Returns:
        A phase that covers the time, the finding of its cause, and the stated failure if that is the cause, or else
        None. If nothing explains the time, the finding is ``insufficient-data``, and the phase's cause is None.
    """
    possible_causes = [finding for finding in diagnosis.findings if _can_delay_requests(finding)]
    possible_causes.sort(key=lambda finding: finding.code in CIRCUMSTANCES)  # mere circumstances last
    wait = explain_wait(incident, diagnosis, before, possible_causes)
    explanation = _choose_explanation(incident, diagnosis, possible_causes, wait, reasons, measure)
    phase = _make_phase(incident.window, explanation, diagnosis, possible_causes, measure)
    return phase, explanation.finding, explanation.reason


def _can_delay_requests(finding: Finding) -> bool:
    """Whether a finding is a problem that can make jobs wait for the operator.

    RayClusters that wait for something else, such as nodes or images, are a problem too, but not that of an incident.
    """
    return is_cause(finding) and not rule_for(finding.code).lists_unready_clusters


def _choose_explanation(
    incident: Incident,
    diagnosis: Diagnosis,
    possible_causes: Sequence[Finding],
    wait: WaitCause,
    reasons: Sequence[Reason],
    measure: Measure | None,
) -> _Explanation:
    """Return the first explanation that applies, in the order that the docstring of this module lists.

    ``wait`` is the cause that the figures alone suggest. It is the result if the operator ran normally, and no stated
    failure held it up. It is also the result if the whole episode is an outage that nothing else explains. If ``wait``
    has no finding either, the result says that the cause is not proven.
    """
    case = diagnosis.case
    downtimes = () if measure is None else measure.downtimes
    kill_loop = _find_kill_loop(case, incident.window)
    if kill_loop is not None and probes.is_killed_for_page(kill_loop, case.thresholds):
        return _Explanation(probes.describe_kills(kill_loop), is_starved=True, effects=(FindingCode.OPERATOR_FAILS,))

    is_down = case.episode.is_outage or covers_most(downtimes, incident.window) or kill_loop is not None
    has_lost_lease = _has_lost_lease(incident, case, possible_causes, is_down=is_down)
    reason = choose_reason(incident, case, give_quoted_to_platform(reasons, incident), wait.finding, is_down=is_down)

    has_stopped_working = is_down or has_lost_lease
    can_be_due_to_cpu = reason is None or reason.kind in SIGNS_OF_SLOWNESS
    if has_stopped_working and can_be_due_to_cpu and is_starved_of_cpu(case):
        return _Explanation(cpu_limited.describe_starvation(case), is_starved=True)

    has_reason_for_lost_lease = reason is not None and reason.kind in _EXPLAINS_LOST_LEASE
    if has_lost_lease and not has_reason_for_lost_lease:
        return _Explanation(not_leader.describe_loss(case), meaning=not_leader.LOST_LEASE)

    if reason is not None:
        finding = make_stated_finding(reason, _get_finding(possible_causes, get_finding_code(reason)))
        # A loop delays other objects by keeping the workers busy. Other failures have nothing to do with their time.
        worker_time = wait.worker_time if reason.loops else None
        return _Explanation(finding, reason, reason.meaning, WaitCause(None, worker_time=worker_time))

    if kill_loop is not None:
        return _Explanation(operator_fails.describe_kill_loop(case), effects=())

    # If the whole episode is an outage, its diagnosis already has the finding for that, and so does `wait`.
    if is_down and not case.episode.is_outage:
        down_seconds = sum(incident.window.overlap(downtime.start, downtime.end) for downtime in downtimes)
        return _Explanation(operator_fails.describe_silence(case, down_seconds), effects=())

    if measure is not None and not is_down:
        idle_start = measure.find_delaying_start(incident)
        if idle_start is not None:
            finding = resync_load.describe_idle_start(case, idle_start.seconds)
            return _Explanation(finding, wait=WaitCause(finding, finding.summary))

    finding = wait.finding or insufficient_data.describe_unexplained_delay(
        case, diagnosis.supported, diagnosis.open_causes
    )
    return _Explanation(finding, wait=wait)


def _find_kill_loop(case: Case, window: Window) -> ProbeFigures | None:
    """Return the figures of the kill loop that covers most of a time, or that lasts at its end."""
    for figures in case.probes:
        if figures.kills is None:
            continue
        loop = Window(figures.kills.since, figures.kills.until)
        is_present = figures.kills.is_ongoing and loop.start < window.end
        if is_present or covers_most([loop], window):
            return figures
    return None


def _has_lost_lease(incident: Incident, case: Case, possible_causes: Sequence[Finding], *, is_down: bool) -> bool:
    """Whether the requests of an incident waited because the operator lost its leader lease, or could not get it.

    That is so if the finding ``not-leader`` is among the possible causes. It is also so if the lease was lost at a
    fitting time while the operator was down, or while its writes failed for most of the incident. The failed writes are
    then not the cause: without the lease, the operator would do nothing even if they succeeded.

    If the operator was down, a fitting time is from `RECOVERY_SECONDS` before the incident to its last late request. If
    only its writes failed, it is the first half of the incident.
    """
    if any(finding.code is FindingCode.NOT_LEADER for finding in possible_causes):
        return True
    if is_down:
        # The loss may come shortly before the downtime. It may also come late in it, because an overloaded operator
        # stops answering its scrapes before it loses the lease and exits.
        earliest = incident.since - RECOVERY_SECONDS
        latest = incident.last_late
    elif covers_most(case.signals.failing_writes, incident.window):
        # If the lease was lost only in the second half of the time, the failing writes explain most of the waiting.
        earliest = incident.since
        latest = (incident.since + incident.last_late) / 2.0
    else:
        return False
    return any(loss.start <= latest and loss.end >= earliest for loss in case.signals.lost_leases)


def _make_phase(
    window: Window,
    explanation: _Explanation,
    diagnosis: Diagnosis,
    possible_causes: Sequence[Finding],
    measure: Measure | None,
) -> IncidentPhase:
    """Return the phase of an incident for ``window``, with the chosen cause and the codes of the other findings.

    The other findings are those in ``possible_causes``, unless the explanation has its own ``effects``.
    If the cause is open, the phase has neither a cause nor a finding.
    """
    finding = explanation.finding
    reason = explanation.reason
    wait = explanation.wait
    is_cause_open = finding.code is FindingCode.INSUFFICIENT_DATA
    slow_part = find_slow_part(diagnosis.case) if finding.code is FindingCode.API_SERVER_SLOW else None
    listed_codes = [other.code for other in possible_causes] if explanation.effects is None else explanation.effects
    other_codes = [code for code in listed_codes if code is not finding.code]
    kind = _find_phase_kind(explanation)
    return IncidentPhase(
        since=window.start,
        until=window.end,
        kind=kind,
        waiting_seconds=0.0 if measure is None else round(measure.sum_waiting(window), 3),
        cause=None if is_cause_open else finding.code,
        reason=explanation.meaning,
        reason_kind=None if reason is None else reason.kind,
        quote="" if reason is None else reason.message,
        finding=None if is_cause_open else finding,
        findings=tuple(dict.fromkeys(other_codes)),
        holders=list_holders(diagnosis, finding, wait.worker_time) if reason is None else (),
        slow_part="" if slow_part is None else slow_part.subject,
        account=wait.account,
        worker_time=wait.worker_time,
        endangers_jobs=_endangers_jobs(diagnosis.case, window, kind),
    )


def _endangers_jobs(case: Case, window: Window, kind: PhaseKind) -> bool:
    """Whether RayJobs had no reconcile for longer than KubeRay allows itself after a submitter's end."""
    if not case.whole.profile.is_kuberay or SUBMITTER_DEADLINE.applies_to(case.whole.settings.version) is False:
        return False
    if kind is PhaseKind.DOWN:
        return window.seconds >= SUBMITTER_TIMEOUT_SECONDS
    jobs = case.signals.controller("rayjob")
    return jobs is not None and jobs.oldest_wait_seconds_peak.or_else(0.0) >= SUBMITTER_TIMEOUT_SECONDS


def _find_phase_kind(explanation: _Explanation) -> PhaseKind:
    """Return what the requests of a phase wait for: an operator that is down, failing writes, a retry, or the queue.

    The operator counts as down if it fails or answers no scrapes, and also if it has lost its lease, is starved of CPU,
    or states a failure of its own. A stated failure of objects means failing writes while its cause lasts, and back-off
    once only the retry is awaited. A loop is the exception: it makes other objects wait in the queue.
    """
    reason = explanation.reason
    is_down_by_finding = explanation.finding.code in (FindingCode.OPERATOR_FAILS, FindingCode.NOT_LEADER)
    is_down_by_reason = reason is not None and reason.is_operator
    if explanation.is_starved or is_down_by_finding or is_down_by_reason:
        return PhaseKind.DOWN
    if reason is not None and not reason.loops:
        return PhaseKind.BACK_OFF if reason.retry_by else PhaseKind.FAILING_WRITES
    return PhaseKind.FAILING_WRITES if explanation.wait.is_for_failing_writes else PhaseKind.QUEUE


def get_finding_code(reason: Reason) -> FindingCode:
    """Return the code of the finding under which a report lists a stated failure.

    A failure that makes the operator repeat a step in a loop is ``hot-key``. A failure of the operator itself is
    ``operator-fails``, except that a kill for lack of memory is ``memory-limited``. Any other failure has the finding
    of its kind, such as ``error-retries`` for an exceeded quota.
    """
    if reason.loops:
        return FindingCode.HOT_KEY
    if not reason.is_operator:
        return PAGES[reason.kind].finding
    if reason.kind is ReasonKind.OPERATOR_OOM_KILLED:
        return FindingCode.MEMORY_LIMITED
    return FindingCode.OPERATOR_FAILS


def make_stated_finding(reason: Reason, computed: Finding | None) -> Finding:
    """Return the finding for a failure that Kubernetes or the operator has stated, with its summary and its fix.

    ``computed`` is the finding with the same code that the figures gave, if there is one; the result replaces it. The
    result takes over its lost time. It also takes over its evidence, unless ``computed`` is already over.
    """
    code = get_finding_code(reason)
    return Finding(
        code=code,
        severity=rate_reason(reason),
        confidence=Confidence.MEDIUM if reason.is_vague else Confidence.HIGH,
        title=LOOP_TITLE if reason.loops else rule_for(code).title,
        summary=f"{reason.summary}.",
        evidence=computed.evidence if computed is not None and computed.until is None else (),
        next_steps=(reason.fix, reason.next_step),
        subject=reason.objects[0],
        lost_seconds=0.0 if computed is None else computed.lost_seconds,
        is_stated=True,
    )
