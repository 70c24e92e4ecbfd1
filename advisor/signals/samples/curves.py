"""Counters without resets, and gauges over time.

A counter becomes a curve of its increase since the first sample, so that each window needs only two look-ups. A fall,
or a process start between two samples, means that the counter began again at zero. A series that appears later than its
process began at zero one scrape earlier, since counters of rare events appear with the first one. Otherwise the first
sample is the start of the curve.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Container, Iterable, Sequence
from itertools import compress, islice, pairwise
from operator import add, gt, mul, sub

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window

LONGEST_PAUSE = 3.0
"""Longest pause between known samples, as a multiple of the usual pause."""
_NEARBY_PAUSES = 5
_MIN_ONSET_FACTOR = 4.0
"""Events have an onset if they are this many times as frequent after it as before. The value is assumed."""
_MIN_CALM_SECONDS = 60.0
"""A shorter time before an onset, or after an end, may be only the usual pause between two events."""
_MIN_END_FACTOR = 10.0
"""Events are rare again if they were this many times as frequent at their peak. The value is assumed. It is higher than
that for an onset, because a false end would hide a warning."""


class Curve:
    """Increase of a counter, as non-decreasing totals at its sample times."""

    __slots__ = ("times", "totals")

    def __init__(self, series: Series, *, scrapes: Sequence[float] = (), restarts: Sequence[float] = ()) -> None:
        """Build the curve of one counter; ``restarts`` are the first scrapes after each start of its process."""
        self.times = array("d")
        self.totals = array("d")
        if not len(series):
            return
        before = bisect_left(scrapes, series.times[0]) - 1
        if before >= 0:
            self.times.append(scrapes[before])
            self.totals.append(0.0)
        initial = 0.0 if before >= 0 else series.values[0]
        self.times.extend(series.times)
        at, total = 0, -initial
        for begin in (*_beginnings(series, restarts), len(series)):
            self.totals.fromlist([value + total for value in series.values[at:begin]])
            at, total = begin, self.totals[-1]

    @classmethod
    def merge(cls, curves: Sequence["Curve"]) -> "Curve":
        """Return the sum of several curves at all of their times."""
        if len(curves) == 1:
            return curves[0]
        result = cls(Series("", {}))
        result.times.extend(merge_times(curve.times for curve in curves))
        columns = [curve.get_each(result.times) for curve in curves]
        result.totals.extend(sum(row) for row in zip(*columns, strict=True))
        return result

    def get(self, time: float) -> float:
        """Return the total at the last sample up to ``time``; 0 before the first."""
        index = bisect_right(self.times, time) - 1
        return self.totals[index] if index >= 0 else 0.0

    def get_each(self, times: Sequence[float]) -> list[float]:
        """Return the total at each of several times."""
        return [self.totals[index] if index >= 0 else 0.0 for index in _indices(self.times, times)]

    def increase(self, window: Window) -> float | None:
        """Return the increase in the window; None with fewer than two known totals."""
        first = max(0, bisect_right(self.times, window.start) - 1)
        last = bisect_right(self.times, window.end) - 1
        return self.totals[last] - self.totals[first] if last > first else None

    def find_time(self, total: float) -> float:
        """Return when the curve reached ``total``, interpolated between samples."""
        index = bisect_left(self.totals, total)
        if index == 0:
            return self.times[0]
        if index == len(self.totals):
            return self.times[-1]
        low, high = self.totals[index - 1], self.totals[index]
        part = (total - low) / (high - low)
        return self.times[index - 1] + part * (self.times[index] - self.times[index - 1])


class Gauge:
    """Samples of a gauge."""

    __slots__ = ("times", "values")

    def __init__(self, times: Iterable[float], values: Iterable[float]) -> None:
        self.times = array("d", times)
        self.values = array("d", values)

    def slice(self, window: Window) -> tuple[Sequence[float], Sequence[float]]:
        """Return times and values of the samples in the window."""
        low, high = bisect_left(self.times, window.start), bisect_right(self.times, window.end)
        return self.times[low:high], self.values[low:high]

    def mean(self, window: Window) -> float | None:
        """Return the mean over time, linear between samples; None without a sample."""
        times, values = self.slice(window)
        if not len(times):
            return None
        if times[0] == times[-1]:
            return values[-1]
        pauses = map(sub, islice(times, 1, None), times)
        pairs = map(add, islice(values, 1, None), values)
        area: float = sum(map(mul, pairs, pauses)) / 2.0
        return area / (times[-1] - times[0])

    def peak(self, window: Window) -> float | None:
        """Return the largest sample of the window."""
        return max(self.slice(window)[1], default=None)

    def last(self, window: Window) -> float | None:
        """Return the last sample of the window."""
        values = self.slice(window)[1]
        return float(values[-1]) if len(values) else None

    def last_each(self, times: Sequence[float]) -> list[float | None]:
        """Return the last sample of each interval between consecutive times; one at its start is the earlier one's."""
        indices = _indices(self.times, times)[1:]
        return [
            self.values[index] if index >= 0 and self.times[index] > start else None
            for index, start in zip(indices, times, strict=False)
        ]

    def get(self, time: float) -> float | None:
        """Return the last sample up to ``time``."""
        index = bisect_right(self.times, time) - 1
        return self.values[index] if index >= 0 else None

    def get_each(self, times: Sequence[float]) -> list[float | None]:
        """Return the last sample up to each of several times."""
        return [self.values[index] if index >= 0 else None for index in _indices(self.times, times)]

    def combine(self, other: "Gauge", function: Callable[[float, float], float], default: float) -> "Gauge":
        """Return a gauge of both values at this gauge's times; ``default`` replaces a missing other value."""
        values = (
            function(value, default if theirs is None else theirs)
            for value, theirs in zip(self.values, other.get_each(self.times), strict=True)
        )
        return Gauge(self.times, values)


def increase(curves: Iterable[Curve], window: Window) -> float | None:
    """Return the total increase of several counters in the window; None if unknown."""
    amounts = [amount for curve in curves if (amount := curve.increase(window)) is not None]
    return sum(amounts) if amounts else None


def find_onset(curves: Sequence[Curve], window: Window) -> float | None:
    """Return the last sample time before counted events became frequent; None if they were as frequent from the start.

    That is where the count is furthest behind an even rise over the window, so a stray earlier event does not move it.
    """
    total = increase(curves, window)
    if not total:
        return None
    curve = Curve.merge(curves)
    mean_rate = total / window.seconds
    inside = slice(bisect_left(curve.times, window.start), bisect_left(curve.times, window.end))
    times = curve.times[inside]
    leads = [count - mean_rate * (time - window.start) for time, count in zip(times, curve.totals[inside], strict=True)]
    onset = times[leads.index(min(leads))] if leads else window.start
    calm_seconds = onset - window.start
    if calm_seconds < _MIN_CALM_SECONDS:
        return None
    count_before = curve.get(onset) - curve.get(window.start)
    rate_after = (total - count_before) / (window.end - onset)
    return onset if rate_after >= _MIN_ONSET_FACTOR * count_before / calm_seconds else None


def find_end(curves: Sequence[Curve], window: Window) -> float | None:
    """Return the sample time since which counted events have been rare again; None if they may go on.

    The calm must have lasted as long as the events did. Otherwise events that come in waves would end after each wave.
    """
    if not increase(curves, window):
        return None
    start = find_onset(curves, window) or window.start
    curve = Curve.merge(curves)
    times = select_scrapes(curve.times, Window(start, window.end))
    # The events of the time after each sample. A single interval would make one stray event look frequent.
    later_times = [min(window.end, time + _MIN_CALM_SECONDS) for time in times]
    counts = list(map(sub, curve.get_each(later_times), curve.get_each(times)))
    rare_count = max(counts, default=0.0) / _MIN_END_FACTOR
    ends = (following for following, count in zip(times[1:], counts, strict=False) if count > rare_count)
    end = max(ends, default=window.end)
    return end if window.end - end >= max(_MIN_CALM_SECONDS, end - start) else None


def increases(curves: Sequence[Curve], times: Sequence[float]) -> list[float | None]:
    """Return the total increase in each interval between consecutive times."""
    totals: list[float | None] = [None] * (len(times) - 1)
    for curve in curves:
        counts = curve.totals
        indices = [index if index > 0 else 0 for index in _indices(curve.times, times)]
        totals = [
            (total or 0.0) + counts[last] - counts[first] if last > first else total
            for total, (first, last) in zip(totals, pairwise(indices), strict=True)
        ]
    return totals


def merge_times(each: Iterable[Sequence[float]]) -> "array[float]":
    """Return all distinct times in order."""
    distinct = {bytes(memoryview(array("d", times))): times for times in each}
    if len(distinct) == 1:
        return array("d", *distinct.values())
    return array("d", sorted(set().union(*distinct.values())))


def sum_gauges(series: Sequence[Series]) -> Gauge:
    """Return the sum of several series at all of their times; a missing sample counts as zero."""
    if len(series) == 1:
        return Gauge(series[0].times, series[0].values)
    totals: dict[float, float] = {}
    for member in series:
        for time, value in zip(member.times, member.values, strict=True):
            totals[time] = totals.get(time, 0.0) + value
    times = sorted(totals)
    return Gauge(times, (totals[time] for time in times))


def combine_gauges(gauges: Sequence[Gauge], function: Callable[[Iterable[float]], float] = sum) -> Gauge:
    """Combine gauges with different sample times into one, at all of their times.

    Each keeps its value until its next sample, unless a gap lies between them. It has no value before its first
    and after its last sample, so that a process that ended no longer counts.
    """
    if len(gauges) == 1:
        return gauges[0]
    gaps = [find_gaps(gauge.times) for gauge in gauges]
    times = merge_times(gauge.times for gauge in gauges)
    return Gauge(
        times,
        (
            function(
                value
                for gauge, own_gaps in zip(gauges, gaps, strict=True)
                if (value := _get_held_value(gauge, time, own_gaps)) is not None
            )
            for time in times
        ),
    )


def select_scrapes(scrapes: Sequence[float], window: Window) -> Sequence[float]:
    """Return the times of the scrapes in a window."""
    return scrapes[bisect_left(scrapes, window.start) : bisect_right(scrapes, window.end)]


def get_usual_pause(times: Sequence[float]) -> float:
    """Return the median pause between samples; 0 with fewer than two."""
    pauses = sorted(later - earlier for earlier, later in pairwise(times))
    return pauses[len(pauses) // 2] if pauses else 0.0


def get_nearby_pause(times: Sequence[float], index: int) -> float:
    """Return the usual pause before, around or after the one at ``index``, whichever is longest; 0 if unknown.

    The pause of a whole history says little, since old samples are thinned and a scrape interval can change.
    """
    firsts = (index - _NEARBY_PAUSES, index - _NEARBY_PAUSES // 2, index + 1)
    sides = (times[first : first + _NEARBY_PAUSES + 1] for first in firsts if first >= 0)
    return max((get_usual_pause(side) for side in sides if len(side) > _NEARBY_PAUSES), default=0.0)


def find_gaps(times: Sequence[float], min_seconds: float = 0.0) -> set[int]:
    """Return the index of the sample before each gap.

    A gap is longer than ``min_seconds``, and much longer than both the usual pause and the pauses nearby. So a scraper
    that has slowed down leaves none:

    >>> find_gaps([*range(0, 40, 2), *range(40, 100, 10)]), find_gaps([0, 2, 4, 14, 16, 18])
    (set(), {2})
    """
    longest = max(min_seconds, LONGEST_PAUSE * get_usual_pause(times))
    pauses = enumerate(later - earlier for earlier, later in pairwise(times))
    long_pauses = ((index, pause) for index, pause in pauses if pause > longest)
    return {index for index, pause in long_pauses if pause > LONGEST_PAUSE * get_nearby_pause(times, index)}


def _indices(sampled: Sequence[float], times: Sequence[float]) -> Sequence[int]:
    """Return the index of the last sample at or before each time, or -1."""
    first = bisect_left(sampled, times[0]) if times else 0
    if list(sampled[first : first + len(times)]) == list(times):  # usual, since the series share their scrapes
        return range(first, first + len(times))
    return [bisect_right(sampled, time) - 1 for time in times]


def _get_held_value(gauge: Gauge, time: float, gaps: Container[int]) -> float | None:
    """Return the gauge's value at ``time``; None in a gap, and after its last sample."""
    index = bisect_right(gauge.times, time) - 1
    if index < 0:
        return None
    sampled = gauge.times[index]
    if sampled < time and (index + 1 == len(gauge.times) or index in gaps):
        return None
    return gauge.values[index]


def _beginnings(series: Series, restarts: Sequence[float]) -> list[int]:
    """Return the indices of samples at which the counter began again at zero."""
    begun = {bisect_left(series.times, restart) for restart in restarts}
    falls = map(gt, series.values, islice(series.values, 1, None))
    begun.update(compress(range(1, len(series)), falls))
    return sorted(begun - {0, len(series)})
