"""The state at the end of a report's data, and the problems before it."""

from datetime import datetime
from typing import Final

from advisor.diagnosis.engine import is_cause
from advisor.model.finding import Severity, get_highest_severity
from advisor.model.report import Report
from advisor.model.results.fleet import FleetPeriod
from advisor.model.signals import EpisodeKind
from advisor.report.summary.headline import capitalise, get_leading_reason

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
    since = window.start if is_cause(last.findings[0]) else max(ends, default=0.0)
    start, means = max(since, window.end - _RECENT_SECONDS), []
    for series in report.timeline.series:
        if series.quantity == _WAIT:
            intervals = zip(report.timeline.bounds, series.values, strict=False)
            if waits := [wait for begin, wait in intervals if begin >= start and wait is not None]:
                means.append(sum(waits) / len(waits))
    return max(means, default=None)


def list_periods(report: Report) -> tuple[FleetPeriod, ...]:
    """Return the last episodes with a problem, and then the ongoing problem."""
    if report.state is None:
        return ()
    periods = [
        FleetPeriod(code=first.code, severity=first.severity, since=window.start, until=window.end)
        for part in report.episodes[:-1]
        for first, window in [(part.findings[0], part.episode.window)]
        # A finding of a quiet episode may have begun at any time in it.
        if is_cause(first) and (part.episode.kind is not EpisodeKind.QUIET or part.episode.is_outage)
    ][-_MAX_PAST_PERIODS:]
    first = report.findings[0]
    if report.state.is_ongoing and is_cause(first):
        since = datetime.fromisoformat(report.state.since).timestamp()
        severity, reason = get_ongoing_severity(report), _name_reason(report)
        periods.append(FleetPeriod(code=first.code, severity=severity, since=since, until=None, reason=reason))
    return tuple(periods)


def _name_reason(report: Report) -> str:
    """Say what the leading reason means, without the number of its objects, which varies; "" if none leads."""
    if (reason := get_leading_reason(report)) is None:
        return ""
    return reason.summary if reason.is_operator else capitalise(reason.summary.partition(": ")[2])
