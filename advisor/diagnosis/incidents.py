"""The cause of an incident, or of a part of its time."""

from collections.abc import Container, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final

import msgspec

from advisor.delay.measure import CALM_SECONDS, LateWait, Measure
from advisor.diagnosis.case import Case
from advisor.diagnosis.causes import find_slow_part
from advisor.diagnosis.causes.cpu import SIGNS_OF_SLOWNESS, is_starved_of_cpu
from advisor.diagnosis.causes.loops import LOOP_TITLE, find_delaying_loop, name_driver
from advisor.diagnosis.engine import Diagnosis, diagnose, is_cause, rule_for
from advisor.diagnosis.findings import cpu_limited, insufficient_data, not_leader, operator_fails, resync_load
from advisor.diagnosis.holders import list_holders
from advisor.diagnosis.waits import CIRCUMSTANCES, WaitCause, covers_most, explain_wait
from advisor.knowledge.logs import is_server_error
from advisor.model.finding import Confidence, Finding, FindingCode
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.phase import IncidentPhase, PhaseKind
from advisor.model.reason import Owner, Reason, ReasonKind, Statement, StatementSource
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind
from advisor.reasons.component import Stage
from advisor.reasons.kinds import PAGES, get_owner
from advisor.reasons.matching import find_fault
from advisor.reasons.ranking import rate_reason

EXITS: Final = (ReasonKind.OPERATOR_OOM_KILLED, ReasonKind.OPERATOR_CRASHES)
_OWN_EXITS: Final = (ReasonKind.OPERATOR_OOM_KILLED, ReasonKind.LEASE_LOST, ReasonKind.RBAC_DENIED)
"""Reasons that say more than that the lease was lost."""
RECOVERY_SECONDS: Final = 60.0
"""After an exit, a new process takes the lease and lists all objects within this time, and its Pod becomes ready.
It is also the longest pause before an informer repeats a list that was refused."""


@dataclass(frozen=True, slots=True)
class Explained:
    """An incident with its cause: the finding, the diagnosis of its time, and the reason if the cause is stated."""

    incident: Incident
    finding: Finding
    diagnosis: Diagnosis
    reason: Reason | None = None


def explain_incidents(
    incidents: Sequence[Incident],
    diagnoses: Sequence[Diagnosis],
    reasons: Sequence[Reason],
    measure: Measure | None = None,
    recorded: Container[float] = (),
) -> tuple[list[Explained], list[Reason]]:
    """Return the incidents with their causes, and the reasons, of which a cause becomes the platform's.

    One without phases gets a single one, from the episode that has most of its time. ``recorded`` has the begins of
    those that only a service's record may end.
    """
    explained, reasons = list[Explained](), list(reasons)
    for incident in incidents:
        reasons = [_give_to_platform(reason) if _is_quoted(reason, incident) else reason for reason in reasons]
        closed = incident if incident.since in recorded else _close_if_idle(incident, diagnoses)
        if closed.phases or closed.cause is not None:
            explained.append(_recall(closed.with_phases(closed.list_phases()), diagnoses, reasons))
            continue
        diagnosis = _choose_diagnosis(closed.window, diagnoses)
        start = diagnosis.case.episode.window.start
        before = next((other.case for other in reversed(diagnoses) if other.case.episode.window.end <= start), None)
        phase, finding, reason = explain_time(closed, diagnosis, before, reasons, measure)
        explained.append(Explained(closed.with_phases((phase,)), finding, diagnosis, reason))
    return explained, reasons


def _recall(incident: Incident, diagnoses: Sequence[Diagnosis], reasons: Sequence[Reason]) -> Explained:
    """Return an incident with what this observation has of its leading phase."""
    phase = incident.leading_phase
    diagnosis = _choose_diagnosis(Window(phase.since, phase.until), diagnoses)
    reason = _find_reason(phase, reasons)
    finding = phase.finding or next((found for found in diagnosis.findings if found.code is phase.cause), None)
    if reason is not None:
        finding = make_stated_finding(reason, finding)
    elif finding is not None:
        finding = msgspec.structs.replace(finding, is_stated=False)
    else:
        finding = insufficient_data.leave_open(diagnosis.case, diagnosis.supported, diagnosis.open_causes)
    return Explained(incident, finding, diagnosis, reason)


def _find_reason(phase: IncidentPhase, reasons: Sequence[Reason]) -> Reason | None:
    """Return the reason that a phase was explained by, if this observation still has it.

    A reason quotes its first object, which may be another one by now. So if no reason has the phase's quote, the only
    reason of the phase's kind is taken. A reason whose objects just await their retry explains only a back-off.
    """
    alike = [
        reason
        for reason in reasons
        if reason.kind is phase.reason_kind
        and get_finding_code(reason) is phase.cause
        and (reason.retry_by is None or phase.kind is PhaseKind.BACK_OFF)
    ]
    quoted = [reason for reason in alike if reason.message == phase.quote]
    if quoted:
        return quoted[0]
    return alike[0] if len(alike) == 1 else None


def diagnose_with_reasons(case: Case, reasons: Sequence[Reason]) -> Diagnosis:
    """Return the diagnosis of a case, in which a hot key has the loop that drives it."""
    diagnosis = diagnose(case)
    return replace(diagnosis, findings=tuple(name_driver(finding, reasons) for finding in diagnosis.findings))


def drop_operator_waits(reasons: Iterable[Reason], late: Sequence[LateWait]) -> list[Reason]:
    """Drop the reasons that only say "not ready" of objects which were measured to wait for the operator."""

    def is_operator_wait(reason: Reason) -> bool:
        if reason.kind is not ReasonKind.CLUSTER_NOT_READY or not reason.is_vague:
            return False
        recent = (wait for wait in late if format_instant(wait.until + CALM_SECONDS) >= reason.last_seen)
        return {wait.request.subject for wait in recent if wait.request}.issuperset(reason.objects)

    return [reason for reason in reasons if not is_operator_wait(reason)]


def end_operator_failures(reasons: Sequence[Reason], incidents: Iterable[Incident], last: Case) -> list[Reason]:
    """End the operator's failures with an incident after which it has worked; its Pod and log go on showing them."""
    reasons = list(reasons)
    for incident in (incident for incident in incidents if incident.until is not None):
        for place, reason in enumerate(reasons):
            if _covers(reason, incident) and _has_recovered(reason, incident, last):
                last_seen = format_instant(incident.last_late)
                reasons[place] = msgspec.structs.replace(reason, is_ongoing=False, last_seen=last_seen)
    return sorted(reasons, key=lambda reason: not reason.is_ongoing)


def _give_to_platform(reason: Reason) -> Reason:
    """Return a reason that has stopped the requests of an incident; even a policy's refusal is then the platform's."""
    if reason.is_vague and is_server_error(reason.message):
        summary = f"{reason.summary.removesuffix(reason.meaning)}the API server fails the operator's writes"
        fix = "Check the health and load of the API server, of etcd, and of any proxy in front of them."
        command = PAGES[ReasonKind.API_UNREACHABLE].commands[0]
        reason = msgspec.structs.replace(reason, summary=summary, fix=fix, next_step=command, is_recognised=True)
    if reason.kind is ReasonKind.ADMISSION_DENIED:
        fix = "The check stops all new work, not one wrong object: undo its last change, or exempt Ray's Pods from it."
        reason = msgspec.structs.replace(reason, fix=fix)
    return msgspec.structs.replace(reason, owner=Owner.PLATFORM)


def _has_recovered(reason: Reason, incident: Incident, last: Case) -> bool:
    """Whether the operator's present process began in an incident that is over, or it has had its rights since."""
    if reason.kind is ReasonKind.RBAC_DENIED and reason.is_operator:
        retried_by = min(incident.last_late, last.episode.window.end - RECOVERY_SECONDS)
        return reason.last_seen <= format_instant(retried_by)
    started_at = get_process_start(last)
    return reason.kind in EXITS and started_at is not None and incident.since <= started_at <= incident.last_late


def _is_earlier_exit(reason: Reason, incident: Incident, case: Case) -> bool:
    """Whether a reason is an exit from which the operator had recovered when an incident began."""
    if reason.kind not in EXITS or (started_at := get_process_start(case)) is None:
        return False
    recovered_at = started_at + RECOVERY_SECONDS
    return reason.last_seen <= format_instant(recovered_at) and recovered_at < incident.since


def get_process_start(case: Case) -> float | None:
    """Return the Unix time at which the last process of an episode started, if that is known."""
    uptime_seconds = case.signals.process.uptime_seconds.value
    return None if uptime_seconds is None else case.episode.window.end - uptime_seconds


def _close_if_idle(incident: Incident, diagnoses: Sequence[Diagnosis]) -> Incident:
    """End an incident without a calm time if no request waits, and the operator has been idle since."""
    last = diagnoses[-1].case.episode
    is_idle = last.kind is EpisodeKind.QUIET and not last.is_outage
    is_later = (
        _choose_diagnosis(incident.window, diagnoses) is not diagnoses[-1] and last.window.end > incident.last_late
    )
    if incident.until is None and not incident.waiting_count and is_idle and is_later:
        return msgspec.structs.replace(incident, until=incident.last_late)
    return incident


def explain_time(
    incident: Incident, diagnosis: Diagnosis, before: Case | None, reasons: Sequence[Reason], measure: Measure | None
) -> tuple[IncidentPhase, Finding, Reason | None]:
    """Find the one cause of an incident's time: a stated failure, a downtime, a restart, or what its wait shows."""
    case, window = diagnosis.case, incident.window
    causes = sorted(filter(_can_delay_requests, diagnosis.findings), key=lambda found: found.code in CIRCUMSTANCES)
    wait, downtimes = explain_wait(incident, diagnosis, before, causes), () if measure is None else measure.downtimes
    is_down = case.episode.is_outage or covers_most(downtimes, window)
    reasons = [_give_to_platform(reason) if _is_quoted(reason, incident) else reason for reason in reasons]
    reason = _choose_reason(incident, case, reasons, wait, is_down=is_down)
    words = "" if reason is None else reason.meaning
    has_lost_lease = _has_lost_lease(incident, case, causes, is_down=is_down)
    may_be_slow = reason is None or reason.kind in SIGNS_OF_SLOWNESS
    is_starved = (is_down or has_lost_lease) and may_be_slow and is_starved_of_cpu(case)
    if is_starved:
        finding, reason, words, wait = cpu_limited.describe_starvation(case), None, "", WaitCause(None)
    elif has_lost_lease and (reason is None or reason.kind not in _OWN_EXITS):
        finding, reason, words, wait = not_leader.describe_loss(case), None, not_leader.LOST_LEASE, WaitCause(None)
    elif reason is not None:
        code, wait = get_finding_code(reason), WaitCause(None, worker_time=wait.worker_time if reason.loops else None)
        finding = make_stated_finding(reason, next((found for found in causes if found.code is code), None))
    elif is_down and not case.episode.is_outage:
        down_seconds = sum(window.overlap(down.start, down.end) for down in downtimes)
        finding, causes, wait = operator_fails.describe_silence(case, down_seconds), [], WaitCause(None)
    elif measure is not None and not is_down and (idle := measure.find_delaying_start(incident)):
        finding = resync_load.describe_idle_start(case, idle.seconds)
        wait = WaitCause(finding, finding.summary)
    else:
        finding = wait.finding or insufficient_data.leave_open(case, diagnosis.supported, diagnosis.open_causes)
    is_open = finding.code is FindingCode.INSUFFICIENT_DATA
    slow_part = find_slow_part(case) if finding.code is FindingCode.API_SERVER_SLOW else None
    phase = IncidentPhase(
        since=window.start,
        until=window.end,
        kind=PhaseKind.DOWN if is_starved else _find_kind(finding, reason, wait),
        waiting_seconds=0.0 if measure is None else round(measure.sum_waiting(window), 3),
        cause=None if is_open else finding.code,
        reason=words,
        reason_kind=None if reason is None else reason.kind,
        quote="" if reason is None else reason.message,
        finding=None if is_open else finding,
        findings=tuple(dict.fromkeys(other.code for other in causes if other.code is not finding.code)),
        holders=() if reason is not None else list_holders(diagnosis, finding, wait.worker_time),
        slow_part="" if slow_part is None else slow_part.subject,
        account=wait.account,
        worker_time=wait.worker_time,
    )
    return phase, finding, reason


def _choose_reason(
    incident: Incident, case: Case, reasons: Sequence[Reason], wait: WaitCause, *, is_down: bool
) -> Reason | None:
    """Return the statement that explains a time. While the operator is down, no failed write holds anything up."""
    reasons = [reason for reason in reasons if not _is_earlier_exit(reason, incident, case)]
    if is_down:
        since, until = format_instant(incident.since - RECOVERY_SECONDS), format_instant(incident.last_late)
        own = (reason for reason in reasons if reason.is_operator and reason.first_seen <= until)
        return next((reason for reason in own if reason.is_ongoing or reason.last_seen >= since), None)
    reason = next((reason for reason in reasons if _stops_requests(reason, incident)), None)
    return reason or find_delaying_loop(incident, wait.finding, reasons, case.thresholds.hot_key_share)


def _has_lost_lease(incident: Incident, case: Case, causes: Sequence[Finding], *, is_down: bool) -> bool:
    """Whether a time follows from the loss of the lease. The writes that failed beside it matter only afterwards."""
    if any(found.code is FindingCode.NOT_LEADER for found in causes):
        return True
    if not (is_down or covers_most(case.signals.failing_writes, incident.window)):
        return False
    # An operator that is short of time stops answering its scrapes before it exits.
    latest = incident.last_late if is_down else (incident.since + incident.last_late) / 2.0
    earliest = incident.since - RECOVERY_SECONDS if is_down else incident.since
    return any(lost.start <= latest and lost.end >= earliest for lost in case.signals.lost_leases)


def _find_kind(finding: Finding, reason: Reason | None, wait: WaitCause) -> PhaseKind:
    if finding.code in (FindingCode.OPERATOR_FAILS, FindingCode.NOT_LEADER) or (reason and reason.is_operator):
        return PhaseKind.DOWN
    if reason is not None and not reason.loops:
        return PhaseKind.BACK_OFF if reason.retry_by else PhaseKind.FAILING_WRITES
    return PhaseKind.FAILING_WRITES if wait.is_for_failing_writes else PhaseKind.QUEUE


def _choose_diagnosis(window: Window, diagnoses: Sequence[Diagnosis]) -> Diagnosis:
    """Return the diagnosis of the episode that has most of a time."""

    def count_shared_seconds(diagnosis: Diagnosis) -> tuple[float, float]:
        own = diagnosis.case.episode.window
        return own.overlap(window.start, window.end), -abs(own.end - window.end)

    return max(diagnoses, key=count_shared_seconds)


def _can_delay_requests(finding: Finding) -> bool:
    return is_cause(finding) and not rule_for(finding.code).lists_unready_clusters


def _stops_requests(reason: Reason, incident: Incident) -> bool:
    """Whether a reason stopped the operator, or its writes, in most of an incident's time."""
    stops_writes = PAGES[reason.kind].stage is Stage.REQUEST and get_owner(reason) is Owner.PLATFORM
    return (reason.is_operator or stops_writes or _is_quoted(reason, incident)) and _covers(reason, incident)


def _is_quoted(reason: Reason, incident: Incident) -> bool:
    """Whether a reason is the error that most late requests of an incident had."""
    if not incident.quote or not _covers(reason, incident):
        return False
    own, quoted = (
        find_fault(Statement(source=StatementSource.LOG, message=text)) for text in (reason.message, incident.quote)
    )
    if own is None or quoted is None:
        return incident.quote in reason.message
    return own.blame is quoted.blame and (own.policies == quoted.policies or bool(own.policies & quoted.policies))


def _covers(reason: Reason, incident: Incident) -> bool:
    middle = format_instant((incident.since + incident.last_late) / 2.0)
    return reason.first_seen <= middle and (reason.is_ongoing or reason.last_seen >= middle)


def get_finding_code(reason: Reason) -> FindingCode:
    """Return the finding under which a reason is reported."""
    if reason.loops:
        return FindingCode.HOT_KEY
    if not reason.is_operator:
        return PAGES[reason.kind].finding
    return FindingCode.MEMORY_LIMITED if reason.kind is ReasonKind.OPERATOR_OOM_KILLED else FindingCode.OPERATOR_FAILS


def make_stated_finding(reason: Reason, computed: Finding | None) -> Finding:
    """Return the finding of a reason; it replaces the one that the figures gave."""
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
