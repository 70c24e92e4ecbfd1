"""An operator's state over time, from its stored reports."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from advisor.model.finding import FindingCode, Severity
from advisor.service.state.freshness import Health
from advisor.service.store.records import RecentVerdict


class Segment(NamedTuple):
    """A period of one state, in Unix seconds; a problem has its finding and the last report that shows it."""

    start: float
    end: float
    health: Health
    finding: str = ""
    report_id: int = 0
    reason: str = ""  # what the stated reason of that finding means


def make_segments(reports: Sequence[RecentVerdict], now: float, stale_seconds: float) -> list[Segment]:
    """Return the states up to now without gaps; ``reports`` are in order of time.

    A report's state holds until the next report, or until it is stale. The next one adds when problems began and ended
    in between, so a burst between two analyses is shown at its own time.
    """
    segments: list[Segment] = []
    previous = ended = -math.inf
    for report in reports:
        time = min(now, report.time, report.data_until or math.inf)
        for period in report.periods:
            start, end = max(previous, period.since), min(time, period.until or math.inf)
            # A load that goes on without waits moves the end of a problem that was already over.
            if start < end and (period.until is None or period.since >= ended):
                health = Health.from_severity(period.severity)
                _append(segments, Segment(start, end, health, period.code, report.report_id, period.reason))
                _append(segments, Segment(end, time, Health.OK))
        # With periods, this finding is about a past incident whose cause is open.
        lacks_data = report.finding == FindingCode.INSUFFICIENT_DATA and not report.periods
        is_unknown = lacks_data and report.severity is Severity.INFO
        health = Health.from_severity(None if is_unknown else report.severity)
        reason = next((period.reason for period in report.periods if period.until is None), "")
        is_problem = health in (Health.CRITICAL, Health.WARNING)
        about = (report.finding, report.report_id, reason) if is_problem else ("", 0, "")
        _append(segments, Segment(time, min(now, time + stale_seconds), health, *about))
        previous = time
        ended = max((period.until or time for period in report.periods if health is Health.OK), default=-math.inf)
    if segments and segments[-1].end < now:
        _append(segments, Segment(segments[-1].end, now, Health.UNKNOWN))
    return segments


def mark_unknown(segments: Sequence[Segment], since: float) -> list[Segment]:
    """Return the segments with the state unknown from `since` on."""
    marked = list(segments)
    if marked:
        _append(marked, Segment(min(since, marked[-1].end), marked[-1].end, Health.UNKNOWN))
    return marked


def _get_state(segment: Segment) -> tuple[Health, str, str]:
    return segment.health, segment.finding, segment.reason


def _append(segments: list[Segment], new: Segment) -> None:
    """Append a segment, replacing everything after its start; a gap before it is unknown."""
    while segments and segments[-1].start >= new.start:
        segments.pop()
    if segments and segments[-1].end < new.start:
        _append(segments, Segment(segments[-1].end, new.start, Health.UNKNOWN))
    if segments and _get_state(segments[-1]) == _get_state(new):
        new = new._replace(start=segments.pop().start)
    elif segments:
        segments[-1] = segments[-1]._replace(end=new.start)
    segments.append(new)
