"""The operator delay by interval: counts that can be added up, at several resolutions.

A page may show two weeks, which hold too many requests to read. Percentiles cannot be added up, but counts in
logarithmic buckets can. Each request is therefore counted in one interval of each resolution, and a reader takes the
finest resolution at which its range has few enough rows.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, TypeVar

import msgspec

from advisor.analysis.inputs.recent_delay import DelayRange
from advisor.delay.measure import LateWait
from advisor.model.incident import Category, CategoryShare, Delay, DelayOrigin, Objective, Request
from advisor.model.signal import Window
from advisor.service.record.values import DelayChart, DelayHistory
from advisor.signals.requests.estimate import sum_late_seconds

RESOLUTIONS_SECONDS: Final = (15, 120, 600, 3600)
"""Each delay is counted at all of these resolutions, so that no reader has to add up many rows."""
MAX_INTERVALS: Final = 480
"""Intervals that a chart may have, and that are kept of each resolution but the coarsest."""
_BUCKETS_PER_DOUBLING: Final = 8
"""Percentiles are then within 4.5 % of the true value."""
_SHORTEST_SECONDS: Final = 0.001
_MIXED_LIMITS: Final = (0.0, 0.0)
"""Those of an interval in which the objective was changed; no objective has them."""

_Key = TypeVar("_Key")


class Interval(msgspec.Struct, omit_defaults=True):
    """The delay in one interval. A request counts once, where its longest wait ended."""

    requests: dict[Category, int] = {}
    late: dict[Category, int] = {}
    delays: dict[int, int] = {}  # of those requests, by bucket
    waiting: dict[int, int] = {}  # the delays so far of the requests that waited at its end, by bucket
    longest_seconds: float = 0.0
    estimated_seconds: float = 0.0  # the time that only metrics show
    late_seconds: float = 0.0  # the part of it in which a request would have been late
    low_seconds: float = 0.0
    high_seconds: float = 0.0
    limits: tuple[float, float] | None = None  # of the objective that decided what is late; earlier releases have none

    def add(self, other: "Interval") -> None:
        """Add another part of the same interval, or another interval."""
        if other.limits is not None:
            self.limits = other.limits if self.limits in (None, other.limits) else _MIXED_LIMITS
        _add_counts(self.requests, other.requests)
        _add_counts(self.late, other.late)
        _add_counts(self.delays, other.delays)
        _add_counts(self.waiting, other.waiting)
        self.estimated_seconds += other.estimated_seconds
        self.late_seconds += other.late_seconds
        self.longest_seconds = max(self.longest_seconds, other.longest_seconds)
        self.low_seconds = max(self.low_seconds, other.low_seconds)
        self.high_seconds = max(self.high_seconds, other.high_seconds)

    def make_delay(self, objective: Objective) -> Delay | None:
        """Return its share in time: that of the requests, or without any that of the metrics."""
        count, late_count = sum(self.requests.values()), sum(self.late.values())
        if count:
            shares = (
                CategoryShare(category=category, request_count=total, late_count=self.late.get(category, 0))
                for category in Category
                if (total := self.requests.get(category))
            )
            return Delay(
                objective=objective,
                origin=DelayOrigin.REQUESTS,
                met_ratio=(count - late_count) / count,
                request_count=count,
                late_count=late_count,
                median_seconds=_find_percentile(self.delays, 0.5, self.longest_seconds),
                categories=tuple(shares),
            )
        if not self.estimated_seconds:
            return None
        met_ratio = max(0.0, 1.0 - self.late_seconds / self.estimated_seconds)
        return Delay(objective=objective, origin=DelayOrigin.METRICS, met_ratio=met_ratio)


class IntervalRow(NamedTuple):
    """An interval with its length, and its start as a Unix time."""

    step_seconds: int  # its resolution; the name is part of the stored format
    start: int
    interval: Interval


class IntervalCounter:
    """Counts requests and estimates into the intervals of all resolutions."""

    def __init__(self) -> None:
        self._intervals = defaultdict[tuple[int, int], Interval](Interval)

    def list_rows(self) -> list[IntervalRow]:
        """Return what was counted."""
        return [IntervalRow(*key, interval) for key, interval in self._intervals.items()]

    def add_request(self, request: Request, now: float, objective: Objective) -> None:
        """Count a request, if it has waited for the operator."""
        if not objective.can_judge(request, now):
            return
        _, end = request.get_longest_turn(now)
        seconds, one = request.get_delay_seconds(now), {request.category: 1}
        late = one if objective.is_late(request, now) else {}
        counted = Interval(
            one, late, {_get_bucket(seconds): 1}, longest_seconds=round(seconds, 3), limits=_get_limits(objective)
        )
        for resolution in RESOLUTIONS_SECONDS:
            self._intervals[resolution, (math.ceil(end / resolution) - 1) * resolution].add(counted)

    def add_waiting(self, request: Request, window: Window) -> None:
        """Count a request at each end of an interval, within a window, at which it waited."""
        if not (turns := request.list_turns(window.end)):
            return
        earlier_seconds, longest = 0.0, request.get_longest_turn(window.end)
        for start, end in turns:
            for resolution in RESOLUTIONS_SECONDS:
                first = math.ceil(max(start, window.start, end - MAX_INTERVALS * resolution) / resolution) * resolution
                for bound in range(first, math.ceil(min(end, window.end)), resolution):
                    seconds, interval = earlier_seconds + bound - start, self._intervals[resolution, bound - resolution]
                    _add_counts(interval.waiting, {_get_bucket(seconds): 1})
                    interval.longest_seconds = max(interval.longest_seconds, round(seconds, 3))
            # Its whole delay shows where the longest wait ends, and must not show again with a short one after that.
            earlier_seconds = 0.0 if (start, end) == longest else earlier_seconds + end - start

    def add_estimates(
        self, window: Window, late: Sequence[LateWait], ranges: Iterable[DelayRange], objective: Objective
    ) -> None:
        """Count a time that metrics have observed."""
        for interval, part in self._cut(window):
            waits = [wait for wait in late if wait.since < part.end and wait.until > part.start]
            # An operator that is down has no scrapes, and so no ranges.
            seconds = round(max((min(wait.until, part.end) - wait.since for wait in waits), default=0.0), 3)
            interval.add(Interval(estimated_seconds=part.seconds, late_seconds=sum_late_seconds(waits, part)))
            interval.add(Interval(low_seconds=seconds, high_seconds=seconds, limits=_get_limits(objective)))
        for scraped, low_seconds, high_seconds in ranges:
            for interval, _ in self._cut(Window(max(scraped.start, window.start), min(scraped.end, window.end))):
                interval.add(Interval(low_seconds=round(low_seconds, 3), high_seconds=round(high_seconds, 3)))

    def _cut(self, window: Window) -> Iterator[tuple[Interval, Window]]:
        for resolution in RESOLUTIONS_SECONDS if window.seconds > 0.0 else ():
            for start in list_starts(window, resolution):
                yield (
                    self._intervals[resolution, start],
                    Window(max(start, window.start), min(start + resolution, window.end)),
                )


def list_starts(window: Window, resolution_seconds: int) -> range:
    """Return the starts of the intervals that a window touches."""
    return range(
        math.floor(window.start / resolution_seconds) * resolution_seconds, math.ceil(window.end), resolution_seconds
    )


def choose_resolution_seconds(seconds: float) -> int:
    """Return the finest resolution that shows, and is kept for, a time of this length."""
    return next(
        (resolution for resolution in RESOLUTIONS_SECONDS if seconds <= MAX_INTERVALS * resolution),
        RESOLUTIONS_SECONDS[-1],
    )


def sum_intervals(intervals: Iterable[Interval]) -> Interval:
    """Return several intervals as one."""
    total = Interval()
    for interval in intervals:
        total.add(interval)
    return total


def make_chart(starts: range, by_start: Mapping[int, Interval], gaps: Iterable[Window]) -> DelayChart:
    """Return the chart of some intervals."""
    intervals = [by_start.get(start) or Interval() for start in starts]
    shown = [
        (Counter(part.delays) + Counter(part.waiting) if part.waiting else part.delays, part.longest_seconds)
        for part in intervals
    ]
    return DelayChart(
        bounds=tuple(float(starts.start + index * starts.step) for index in range(len(starts) + 1)),
        median_seconds=tuple(_find_percentile(counts, 0.5, longest) for counts, longest in shown),
        p95_seconds=tuple(_find_percentile(counts, 0.95, longest) for counts, longest in shown),
        longest_seconds=tuple(longest if counts else None for counts, longest in shown),
        low_seconds=tuple(part.low_seconds if part.estimated_seconds else None for part in intervals),
        high_seconds=tuple(part.high_seconds if part.estimated_seconds else None for part in intervals),
        gaps=tuple(gaps),
    )


def sum_judged(by_start: Mapping[int, Interval], objective: Objective) -> tuple[Interval, int | None]:
    """Return the intervals since the objective was last changed as one, and the start of the last one before them.

    A count of late requests cannot be judged again: the allowance for each request's Pods is not kept.
    """
    others = (start for start, interval in by_start.items() if interval.limits not in (None, _get_limits(objective)))
    last = max(others, default=None)
    return sum_intervals(interval for start, interval in by_start.items() if last is None or start > last), last


def make_history(chart: DelayChart, by_start: Mapping[int, Interval], objective: Objective) -> DelayHistory:
    """Return a chart with the figures of the intervals that the objective has judged."""
    total, last_other = sum_judged(by_start, objective)
    since = None if last_other is None else chart.bounds[chart.bounds.index(last_other) + 1]
    p95_seconds = _find_percentile(total.delays, 0.95, total.longest_seconds)
    return DelayHistory(chart, total.make_delay(objective), p95_seconds, since)


def _get_limits(objective: Objective) -> tuple[float, float]:
    """Return what decides whether a request is late; the ratio is applied when the counts are read."""
    return objective.delay_seconds, objective.seconds_per_pod


def _add_counts(counts: dict[_Key, int], more: Mapping[_Key, int]) -> None:
    for key, count in more.items():
        counts[key] = counts.get(key, 0) + count


def _get_bucket(seconds: float) -> int:
    return round(_BUCKETS_PER_DOUBLING * math.log2(max(seconds, _SHORTEST_SECONDS)))


def _find_percentile(counts: Mapping[int, int], share: float, longest_seconds: float) -> float | None:
    left = share * sum(counts.values())
    for bucket in sorted(counts):
        left -= counts[bucket]
        if left < 0.0:
            return min(longest_seconds, round(math.exp2(bucket / _BUCKETS_PER_DOUBLING), 3))
    return None
