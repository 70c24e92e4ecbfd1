"""Rates findings: whose problem each is, how severe, when it was over, and of which incident it is a part.

A rule sees only the figures of one episode, so its severity is a proposal. Whether anybody was held up is known from
the operator delay and the reasons. `rate` is the only function that overrules a rule. Its callers state what they know
as `Grounds`, and the report's state, notices, pages and MCP only read the result, so they cannot disagree.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from advisor.delay.measure import CALM_SECONDS, LateWait
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.incidents import get_finding_code
from advisor.model.finding import Finding, FindingCode, Severity, get_highest_severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Delay, DelayOrigin, Incident
from advisor.model.reason import Owner, Reason
from advisor.model.report import Report
from advisor.reasons.kinds import get_owner
from advisor.reasons.ranking import rate_reason


@dataclass(frozen=True, slots=True, kw_only=True)
class Grounds:
    """What is known beside a finding's own figures; times are Unix seconds."""

    # Of the whole observation:
    delay: Delay | None = None
    incidents: Sequence[Incident] = ()
    reasons: Sequence[Reason] = ()
    last_episode_start: float = 0.0
    end: float = math.inf  # of the data
    # Of the finding's episode:
    incident: Incident | None = None
    late: Sequence[LateWait] = ()  # waits that miss the objective without making an incident
    # Of the finding:
    stated: Sequence[Reason] = ()  # the reasons that it reports
    explains_delay: bool = False  # it stands for the incident, or for the late waits
    is_harmless: bool = False  # its waits meet the objective, or no setting would shorten them
    gone_by: float | None = None  # later figures no longer show it

    @classmethod
    def from_report(cls, report: Report) -> "Grounds":
        """Return what a report knows of its whole observation."""
        start = (report.episodes[-1].episode if report.episodes else report.source).window.start
        return cls(delay=report.delay, incidents=report.incidents, reasons=report.reasons, last_episode_start=start)


def rate(finding: Finding, grounds: Grounds) -> Finding:
    """Return a finding with its incident, end, severity and owner."""
    incident = _find_incident(finding, grounds)
    dated = replace(
        finding,
        incident_since=None if incident is None else incident.since,
        until=_find_end(finding, grounds) if incident is None else incident.until,
    )
    return replace(dated, severity=_find_severity(finding, grounds), owner=_find_owner(dated, grounds))


def is_about_waits(finding: Finding) -> bool:
    """Whether a finding is a problem that shows as waits in the operator's queue."""
    return is_cause(finding) and rule_for(finding.code).is_about_waits


def is_during_incident(finding: Finding, incidents: Sequence[Incident]) -> bool:
    """Whether an incident lasts, or a finding has ended in one."""
    end = finding.until or 0.0
    return any(known.until is None or known.since < end <= known.last_late + CALM_SECONDS for known in incidents)


def _find_incident(finding: Finding, grounds: Grounds) -> Incident | None:
    """Return the incident that a finding causes or follows from. Any finding but one of waits may outlast it."""
    if (incident := grounds.incident) is None:
        return None
    goes_on_with_it = incident.until is None and finding.until is None and finding.code in incident.findings
    is_effect = goes_on_with_it or (is_about_waits(finding) and not finding.is_stated)
    return incident if grounds.explains_delay or is_effect else None


def _find_end(finding: Finding, grounds: Grounds) -> float | None:
    # Those that queue behind a late request may only become late after it was served.
    are_served = bool(grounds.late) and not any(
        wait.is_waiting or grounds.end < wait.until + wait.allowed_seconds for wait in grounds.late
    )
    is_open_warning = finding.code is FindingCode.INSUFFICIENT_DATA and finding.severity is not Severity.INFO
    if are_served and (grounds.explains_delay or is_open_warning or is_about_waits(finding)):
        return round(max(wait.until for wait in grounds.late), 3)
    return None if grounds.is_harmless else finding.until or grounds.gone_by


def _find_severity(finding: Finding, grounds: Grounds) -> Severity:
    """Of the findings from figures, only an incident's cause is critical, as far as the measure can see the delay."""
    if grounds.explains_delay:
        return Severity.WARNING if grounds.incident is None else Severity.CRITICAL
    if grounds.is_harmless:
        return Severity.INFO
    if grounds.stated:
        return get_highest_severity(map(rate_reason, grounds.stated))
    if grounds.delay is None or finding.severity is not Severity.CRITICAL:
        return finding.severity
    is_unmeasured = grounds.delay.origin is DelayOrigin.METRICS and rule_for(finding.code).is_about_stuck_objects
    return Severity.CRITICAL if is_unmeasured else Severity.WARNING


def _find_owner(finding: Finding, grounds: Grounds) -> Owner:
    """A problem is the platform's, unless all evidence names teams."""
    if finding.incident_since is not None:
        return Owner.PLATFORM
    if finding.code is FindingCode.CACHE_LAG and not grounds.stated and grounds.delay and grounds.delay.request_count:
        # A cache that lags makes an incident of measured requests. Without one, the groups wait for their own Pods.
        return Owner.PLATFORM if is_during_incident(finding, grounds.incidents) else Owner.WORKLOAD
    owners = set(map(get_owner, grounds.stated or _list_reasons_behind(finding, grounds)))
    return Owner.WORKLOAD if owners == {Owner.WORKLOAD} else Owner.PLATFORM


def _list_reasons_behind(finding: Finding, grounds: Grounds) -> list[Reason]:
    """Return the reasons whose effect a finding from figures shows."""
    if finding.code is FindingCode.ERROR_RETRIES:  # the figures show failures for minutes after their fix
        start = format_instant(grounds.last_episode_start)
        recent = (reason for reason in grounds.reasons if reason.last_seen >= start)
        return [reason for reason in recent if get_finding_code(reason) is finding.code]
    counts_blocked = finding.until is None and rule_for(finding.code).lists_unready_clusters
    return [reason for reason in grounds.reasons if reason.is_ongoing and counts_blocked][:1]
