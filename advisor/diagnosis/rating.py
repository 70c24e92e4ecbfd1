"""Rates a finding: says of which incident it is a part, when it was over, how severe it is, and whose problem it is.

A rule sees only the figures of one episode, so the severity that it gives is a proposal. Whether anybody was really
held up is known from two other sources. The first is the operator delay of requests, such as new jobs and scale-ups. A
request is late if it waits for longer than the objective allows, and a time with too many late requests is an incident.
The second source is the reasons: failures that Kubernetes or the operator states in words.

Suppose that keys wait so long that the rule ``workers-saturated`` proposes "critical". If the finding is the cause of
an incident, it stays critical, and ends when the incident ends. If the objective was missed without an incident, it
becomes a warning. If all requests were served within the objective, it becomes information, provided that there is
enough data to show that.

`rate` is the only function that overrules a rule. Its callers pass what they know as `Grounds`. The report's state,
notices, pages and MCP only read the result, so they cannot disagree with each other.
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
    """What is known about a finding's circumstances, apart from its own figures. Times are Unix seconds.

    Attributes:
        delay: The operator delay of the whole observation; None if it could be neither measured nor estimated.
        incidents: All incidents of the observation, that is, the times in which too many requests were late.
        reasons: All failures that Kubernetes or the operator stated in the observation.
        last_episode_start: When the last episode of the observation began.
        end: When the data ends.
        incident: The incident during the finding's episode, if there is one.
        late: The waits in the finding's episode that missed the objective without making an incident.
        stated: The stated failures that the finding reports; empty for a finding that follows from figures.
        explains_delay: Whether the finding was chosen as the cause of ``incident``, or of the waits in ``late``.
        is_harmless: Whether the finding's waits meet the objective, or no setting would shorten them.
        gone_by: The time after which the figures no longer show the finding; None if they still show it.
    """

    # About the whole observation:
    delay: Delay | None = None
    incidents: Sequence[Incident] = ()
    reasons: Sequence[Reason] = ()
    last_episode_start: float = 0.0
    end: float = math.inf
    # About the finding's episode:
    incident: Incident | None = None
    late: Sequence[LateWait] = ()
    # About the finding itself:
    stated: Sequence[Reason] = ()
    explains_delay: bool = False
    is_harmless: bool = False
    gone_by: float | None = None

    @classmethod
    def from_report(cls, report: Report) -> "Grounds":
        """Return the grounds that a finished report has about its whole observation, to rate a finding again.

        The fields about a single episode or finding keep their defaults. So does ``end``, which is infinity.
        """
        window = report.episodes[-1].episode.window if report.episodes else report.source.window
        return cls(
            delay=report.delay, incidents=report.incidents, reasons=report.reasons, last_episode_start=window.start
        )


def rate(finding: Finding, grounds: Grounds) -> Finding:
    """Return a copy of a finding with its incident, its end, its final severity and its owner filled in.

    A finding that is a part of an incident ends when the incident ends, and has no end while the incident lasts.
    """
    incident = _find_incident(finding, grounds)
    if incident is None:
        dated = replace(finding, incident_since=None, until=_find_end(finding, grounds))
    else:
        dated = replace(finding, incident_since=incident.since, until=incident.until)
    return replace(dated, severity=_find_severity(finding, grounds), owner=_find_owner(dated, grounds))


def is_about_waits(finding: Finding) -> bool:
    """Whether a finding is a warning or worse whose only harm is that objects wait for the operator."""
    return is_cause(finding) and rule_for(finding.code).is_about_waits


def is_during_incident(finding: Finding, incidents: Sequence[Incident]) -> bool:
    """Whether any of the incidents is still going on, or the finding ended during one of them.

    For this purpose, an incident reaches to `CALM_SECONDS` after its last late request. If all incidents are over and
    the finding has not ended, the result is False.
    """
    finding_end = finding.until or 0.0
    for incident in incidents:
        is_ongoing = incident.until is None
        if is_ongoing or incident.since < finding_end <= incident.last_late + CALM_SECONDS:
            return True
    return False


def _find_incident(finding: Finding, grounds: Grounds) -> Incident | None:
    """Return the incident of the finding's episode if the finding is a part of that incident, and otherwise None.

    The incident's cause is always a part of it, and so is a problem of queue waits that follows from figures. Any other
    finding, such as failing reconciles, can outlast the incident, and must not be declared over with it. Such a finding
    is a part only while both still last and the incident lists the finding.
    """
    incident = grounds.incident
    if incident is None:
        return None
    is_ongoing_effect = incident.until is None and finding.until is None and finding.code in incident.findings
    is_measured_wait = is_about_waits(finding) and not finding.is_stated
    if grounds.explains_delay or is_ongoing_effect or is_measured_wait:
        return incident
    return None


def _find_end(finding: Finding, grounds: Grounds) -> float | None:
    """Return the Unix time at which a finding outside of any incident was over; None if it still holds.

    A finding about late requests or queue waits ends when the last late request of its episode was served. That needs
    at least one such request, none that still waits, and data that goes on for the allowed wait after each of them
    (`_has_lateness_ended`). Failing that, a harmless finding has no end. Any other finding keeps its own end, or else
    ends when the figures stopped showing it.
    """
    is_unexplained_delay = finding.code is FindingCode.INSUFFICIENT_DATA and finding.severity is not Severity.INFO
    is_about_late_requests = grounds.explains_delay or is_unexplained_delay or is_about_waits(finding)
    if is_about_late_requests and _has_lateness_ended(grounds):
        return round(max(wait.until for wait in grounds.late), 3)
    if grounds.is_harmless:
        return None
    return finding.until or grounds.gone_by


def _has_lateness_ended(grounds: Grounds) -> bool:
    """Whether there were late requests, all of them have been served, and enough time has passed since.

    A request that queued behind a late request may itself become late only after that request was served. So if a
    request may wait 10 s and the last late request was served at 150 s, the data has to reach 160 s:

    >>> late = (LateWait(since=120.0, until=150.0, seconds=30.0, allowed_seconds=10.0, is_waiting=False),)
    >>> _has_lateness_ended(Grounds(late=late, end=159.0)), _has_lateness_ended(Grounds(late=late, end=160.0))
    (False, True)
    """
    if not grounds.late:
        return False
    is_any_waiting = any(wait.is_waiting for wait in grounds.late)
    is_too_early = any(grounds.end < wait.until + wait.allowed_seconds for wait in grounds.late)
    return not is_any_waiting and not is_too_early


def _find_severity(finding: Finding, grounds: Grounds) -> Severity:
    """Return the final severity of a finding.

    The cause of an incident is critical, and the cause of late requests without an incident is a warning. A harmless
    finding is information. A finding that reports stated failures is as severe as the worst of them. If several of
    these apply, the first decides.

    Any other finding keeps the severity from its rule, but "critical" becomes a warning if the operator delay is known,
    because the finding has caused no incident. The exception is a finding about stuck objects when the delay is only
    estimated from metrics: that estimate may miss such objects, so the finding stays critical.
    """
    if grounds.explains_delay:
        return Severity.WARNING if grounds.incident is None else Severity.CRITICAL
    if grounds.is_harmless:
        return Severity.INFO
    if grounds.stated:
        return get_highest_severity(map(rate_reason, grounds.stated))
    if grounds.delay is None or finding.severity is not Severity.CRITICAL:
        return finding.severity
    is_delay_estimated = grounds.delay.origin is DelayOrigin.METRICS
    if is_delay_estimated and rule_for(finding.code).is_about_stuck_objects:
        return Severity.CRITICAL
    return Severity.WARNING


def _find_owner(finding: Finding, grounds: Grounds) -> Owner:
    """Return who has to fix a problem: those who run the platform, or the team that owns the Ray objects.

    A part of an incident is always the platform's. Any other finding is the team's if there are stated failures behind
    it, and all of them are a team's to fix. Without such failures it is the platform's.

    The exception is ``cache-lag`` without stated failures, if the operator delay of any request was measured. That
    finding is the team's, unless an incident is still going on, or the finding ended during an incident.
    """
    if finding.incident_since is not None:
        return Owner.PLATFORM

    has_measured_requests = grounds.delay is not None and bool(grounds.delay.request_count)
    if finding.code is FindingCode.CACHE_LAG and not grounds.stated and has_measured_requests:
        # The operator skips a worker group until its cache shows the Pods that it has created or deleted. If the cache
        # really lagged, the measured requests would be late, and there would be an incident. Without an incident, the
        # group waits for its own Pods, which is the team's problem.
        return Owner.PLATFORM if is_during_incident(finding, grounds.incidents) else Owner.WORKLOAD

    reasons = grounds.stated or _list_reasons_behind(finding, grounds)
    owners = {get_owner(reason) for reason in reasons}
    return Owner.WORKLOAD if owners == {Owner.WORKLOAD} else Owner.PLATFORM


def _list_reasons_behind(finding: Finding, grounds: Grounds) -> list[Reason]:
    """Return the stated failures that explain a finding which was derived from figures.

    For ``error-retries``, these are the failures of reconciles that were still seen in the last episode. They need not
    be ongoing, because the figures go on showing failures for minutes after their fix. For a finding that lists unready
    RayClusters and still holds, it is the first ongoing failure alone. For any other finding, the list is empty.
    """
    if finding.code is FindingCode.ERROR_RETRIES:
        last_episode_start = format_instant(grounds.last_episode_start)
        recent_reasons = (reason for reason in grounds.reasons if reason.last_seen >= last_episode_start)
        return [reason for reason in recent_reasons if get_finding_code(reason) is finding.code]
    if finding.until is None and rule_for(finding.code).lists_unready_clusters:
        ongoing_reasons = [reason for reason in grounds.reasons if reason.is_ongoing]
        return ongoing_reasons[:1]
    return []
