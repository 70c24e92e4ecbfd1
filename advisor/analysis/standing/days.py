"""Counts, day by day, how many requests met the objective."""

import math
from collections.abc import Iterable, Iterator

import msgspec

from advisor.delay.measure import MIN_OBSERVED_SECONDS, Measure
from advisor.model.advice import DAY_SECONDS, KEPT_SECONDS, Day
from advisor.model.formatting import format_instant
from advisor.model.incident import DelayOrigin
from advisor.model.signal import Window
from advisor.signals.requests.estimate import sum_late_seconds


class DayCount(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The requests of one day, and the seconds in which only metrics were seen."""

    start: float  # Unix time
    requests: int = 0
    late_requests: int = 0
    seconds: float = 0.0
    late_seconds: float = 0.0


class DayCounts(msgspec.Struct, frozen=True, kw_only=True):
    """The counts of the last days, up to a Unix time."""

    days: tuple[DayCount, ...] = ()
    until: float = 0.0

    def add_settled(self, measure: Measure, start: float) -> "DayCounts":
        """Count what is new since ``start``, without the last minutes, whose requests may still become late."""
        return self._add(measure, start, measure.now - MIN_OBSERVED_SECONDS)

    def list_days(self, measure: Measure | None, start: float) -> tuple[Day, ...]:
        """Return the days for a report, with the last minutes as they stand."""
        counts = self if measure is None else self._add(measure, start, measure.now)
        return tuple(_make_day(count) for count in counts.days if count.requests or count.seconds)

    def _add(self, measure: Measure, start: float, end: float) -> "DayCounts":
        start = max(start, self.until, end - KEPT_SECONDS - DAY_SECONDS)
        if start >= end:
            return self
        by_start = {count.start: count for count in self.days}
        for day, part in _cut_at_midnight(Window(start, end)):
            by_start[day] = _count(by_start.get(day, DayCount(start=day)), measure, part)
        return DayCounts(days=_select_recent(by_start.values(), end), until=end)


def _cut_at_midnight(window: Window) -> Iterator[tuple[float, Window]]:
    """Yield the begin of each day in UTC, and the part of the window in it."""
    for number in range(math.floor(window.start / DAY_SECONDS), math.ceil(window.end / DAY_SECONDS)):
        day = number * DAY_SECONDS
        yield day, Window(max(window.start, day), min(window.end, day + DAY_SECONDS))


def _count(count: DayCount, measure: Measure, part: Window) -> DayCount:
    if measure.delay.origin is DelayOrigin.METRICS:
        seconds = sum(part.overlap(window.start, window.end) for window in measure.observed)
        late_seconds = count.late_seconds + min(seconds, sum_late_seconds(measure.late, part))
        return msgspec.structs.replace(count, seconds=count.seconds + seconds, late_seconds=late_seconds)
    # A request at the very end belongs to the next part.
    end = math.nextafter(part.end, 0.0)
    requests = round(measure.count_requests(part.start, end))
    late = sum(part.start <= wait.since <= end for wait in measure.late)
    return msgspec.structs.replace(count, requests=count.requests + requests, late_requests=count.late_requests + late)


def _select_recent(counts: Iterable[DayCount], now: float) -> tuple[DayCount, ...]:
    recent = (count for count in counts if now - count.start < KEPT_SECONDS + DAY_SECONDS)
    return tuple(sorted(recent, key=lambda count: count.start))


def _make_day(count: DayCount) -> Day:
    late_ratio = count.late_requests / count.requests if count.requests else count.late_seconds / count.seconds
    day = format_instant(count.start).partition("T")[0]
    return Day(day=day, met_ratio=round(1.0 - late_ratio, 5), request_count=count.requests or None)
