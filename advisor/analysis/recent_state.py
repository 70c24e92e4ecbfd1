"""The state at the end of a report's data, and the problems before it."""

from datetime import datetime
from typing import Final

from advisor.diagnosis.engine import is_cause
from advisor.diagnosis.leading import get_leading_reason
from advisor.model.finding import FindingCode, Severity, get_highest_severity
from advisor.model.formatting import capitalise
from advisor.model.report import Report
from advisor.model.results.fleet import FleetPeriod

_WAIT: Final = "queue_wait_seconds_mean"
_RECENT_SECONDS: Final = 300.0
"""KubeRay reconciles every RayCluster within that time."""
_MAX_PAST_PERIODS: Final = 3
"""Earlier ones are in earlier reports."""


def get_ongoing_severity(report: Report) -> Severity:
    """Return the highest severity of the findings that last to the end of the data."""
    return get_highest_severity(finding.severity for finding in report.findings if finding.until is None)


def get_recent_wait_seconds(report: Report) -> float | None:
    """Return the worst controller's mean queue wait in the last minutes, without problems that are over."""
    if report.timeline is None or not report.episodes:
        return None
    last = report.episodes[-1]
    window = last.episode.window
    if last.is_verdict and is_cause(last.findings[0]) and window.seconds <= _RECENT_SECONDS:
        return report.find_largest(_WAIT)
    ends = [part.episode.window.end for part in report.episodes[:-1] if is_cause(part.findings[0])]
    since = window.start if is_cause(last.findings[0]) else max(ends, default=report.source.window.start)
    start, means = max(since, window.end - _RECENT_SECONDS), []
    for series in report.timeline.series:
        if series.quantity == _WAIT:
            intervals = zip(report.timeline.bounds, series.values, strict=False)
            if waits := [wait for begin, wait in intervals if begin >= start and wait is not None]:
                means.append(sum(waits) / len(waits))
    return max(means, default=None)


def list_periods(report: Report) -> tuple[FleetPeriod, ...]:
    """Return the last incidents that are over, and then the ongoing incident or problem."""
    periods = [
        FleetPeriod(
            code=incident.cause or FindingCode.INSUFFICIENT_DATA,
            severity=Severity.CRITICAL,
            since=incident.since,
            until=incident.until,
            reason=capitalise(incident.reason),
        )
        for incident in report.incidents[-_MAX_PAST_PERIODS:]
    ]
    first, state = report.findings[0], report.state
    if report.ongoing_incident is None and state is not None and state.is_ongoing and is_cause(first):
        since, reason = datetime.fromisoformat(state.since).timestamp(), get_leading_reason(report)
        meaning = "" if reason is None else capitalise(reason.meaning)
        severity = get_ongoing_severity(report)
        periods.append(FleetPeriod(code=first.code, severity=severity, since=since, until=None, reason=meaning))
    return tuple(periods)
