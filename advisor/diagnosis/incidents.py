"""The cause of each incident."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

import msgspec

from advisor.delay.measure import CALM_SECONDS, LateWait, Measure
from advisor.diagnosis.case import Case
from advisor.diagnosis.causes.loops import LOOP_TITLE, find_delaying_loop
from advisor.diagnosis.engine import Diagnosis, is_cause, rule_for
from advisor.diagnosis.findings import insufficient_data, operator_fails, resync_load
from advisor.diagnosis.holders import list_holders
from advisor.diagnosis.waits import CIRCUMSTANCES, WaitCause, covers_most, explain_wait
from advisor.knowledge.logs import is_server_error
from advisor.model.finding import Confidence, Finding, FindingCode
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.reason import Owner, Reason, ReasonKind, Statement, StatementSource
from advisor.model.signals import EpisodeKind
from advisor.reasons.component import Stage
from advisor.reasons.kinds import PAGES, get_owner
from advisor.reasons.matching import find_fault
from advisor.reasons.ranking import rate_reason

_EXITS: Final = (ReasonKind.OPERATOR_OOM_KILLED, ReasonKind.OPERATOR_CRASHES)
_RECOVERY_SECONDS: Final = 60.0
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
) -> tuple[list[Explained], list[Reason]]:
    """Return the incidents with their causes, and the reasons, of which a cause becomes the platform's."""
    explained, reasons = list[Explained](), list(reasons)
    for incident in incidents:
        reasons = [_give_to_platform(reason) if _is_quoted(reason, incident) else reason for reason in reasons]
        explained.append(_explain(_close_if_idle(incident, diagnoses), diagnoses, reasons, measure))
    return explained, reasons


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
        retried_by = min(incident.last_late, last.episode.window.end - _RECOVERY_SECONDS)
        return reason.last_seen <= format_instant(retried_by)
    started_at = _get_process_start(last)
    return reason.kind in _EXITS and started_at is not None and incident.since <= started_at <= incident.last_late


def _is_earlier_exit(reason: Reason, incident: Incident, case: Case) -> bool:
    """Whether a reason is an exit from which the operator had recovered when an incident began."""
    if reason.kind not in _EXITS or (started_at := _get_process_start(case)) is None:
        return False
    recovered_at = started_at + _RECOVERY_SECONDS
    return reason.last_seen <= format_instant(recovered_at) and recovered_at < incident.since


def _get_process_start(case: Case) -> float | None:
    uptime_seconds = case.signals.process.uptime_seconds.value
    return None if uptime_seconds is None else case.episode.window.end - uptime_seconds


def _close_if_idle(incident: Incident, diagnoses: Sequence[Diagnosis]) -> Incident:
    """End an incident without a calm time if no request waits, and the operator has been idle since."""
    last = diagnoses[-1].case.episode
    is_idle = last.kind is EpisodeKind.QUIET and not last.is_outage
    is_later = _choose_diagnosis(incident, diagnoses) is not diagnoses[-1] and last.window.end > incident.last_late
    if incident.until is None and not incident.waiting_count and is_idle and is_later:
        return msgspec.structs.replace(incident, until=incident.last_late)
    return incident


def _explain(
    incident: Incident, diagnoses: Sequence[Diagnosis], reasons: Sequence[Reason], measure: Measure | None
) -> Explained:
    """Find the one cause of an incident: a stated failure, a downtime, a restart, or what its wait shows."""
    diagnosis = _choose_diagnosis(incident, diagnoses)
    causes = sorted(filter(_can_delay_requests, diagnosis.findings), key=lambda found: found.code in CIRCUMSTANCES)
    earlier = [other for other in diagnoses if other.case.episode.window.end <= diagnosis.case.episode.window.start]
    wait = explain_wait(incident, diagnosis, earlier[-1].case if earlier else None, causes)
    reasons = [reason for reason in reasons if not _is_earlier_exit(reason, incident, diagnosis.case)]
    reason = next((reason for reason in reasons if _stops_requests(reason, incident)), None)
    reason = reason or find_delaying_loop(incident, wait.finding, reasons, diagnosis.case.thresholds.hot_key_share)
    downtimes = () if measure is None else measure.downtimes
    down_seconds = sum(window.overlap(incident.since, incident.last_late) for window in downtimes)
    if reason is not None:
        code, wait = get_finding_code(reason), WaitCause(None, worker_time=wait.worker_time if reason.loops else None)
        finding = make_stated_finding(reason, next((found for found in causes if found.code is code), None))
    elif covers_most(downtimes, incident) and not diagnosis.case.episode.is_outage:
        finding, causes, wait = operator_fails.describe_silence(diagnosis.case, down_seconds), [], WaitCause(None)
    elif (
        measure is not None and not diagnosis.case.episode.is_outage and (idle := measure.find_delaying_start(incident))
    ):
        finding = resync_load.describe_idle_start(diagnosis.case, idle.seconds)
        wait = WaitCause(finding, finding.summary)
    elif wait.finding is not None:
        finding = wait.finding
    else:
        finding = insufficient_data.leave_open(diagnosis.case, diagnosis.supported, diagnosis.open_causes)
    is_open = finding.code is FindingCode.INSUFFICIENT_DATA
    explained = msgspec.structs.replace(
        incident,
        cause=None if is_open else finding.code,
        reason="" if reason is None else reason.meaning,
        findings=tuple(dict.fromkeys(other.code for other in causes if other.code is not finding.code)),
        holders=() if reason is not None else list_holders(diagnosis, finding, wait.worker_time),
        account=wait.account,
        worker_time=wait.worker_time,
    )
    return Explained(explained, finding, diagnosis, reason)


def _choose_diagnosis(incident: Incident, diagnoses: Sequence[Diagnosis]) -> Diagnosis:
    """Return the diagnosis of the episode that has most of an incident's time."""

    def count_shared_seconds(diagnosis: Diagnosis) -> tuple[float, float]:
        window = diagnosis.case.episode.window
        return window.overlap(incident.since, incident.last_late), -abs(window.end - incident.last_late)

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
    return (own.blame, own.policy) == (quoted.blame, quoted.policy)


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
