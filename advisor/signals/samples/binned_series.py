"""Samples of a time range, divided into the intervals of a chart."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Self

from advisor.model.inputs.source_data import SeriesStore
from advisor.model.signal import Window, divide
from advisor.signals.samples.curves import Curve, Gauge, find_gaps, increase, increases
from advisor.signals.samples.instances import Instances

_MAX_INTERVALS = 240


@dataclass(frozen=True, slots=True)
class Intervals:
    """Consecutive intervals."""

    bounds: tuple[float, ...]  # Unix seconds; interval i is between bounds i and i + 1
    # The window of each interval; None in a gap. A sample at a bound belongs to the interval before it.
    windows: tuple[Window | None, ...]

    @classmethod
    def cut(cls, times: Sequence[float], max_intervals: int = _MAX_INTERVALS) -> Self:
        """Divide the time between at least two ordered scrape times."""
        bounds, gaps = _cut(times, max_intervals)
        windows: list[Window | None] = []
        for start, end in pairwise(bounds):
            opens = not windows or windows[-1] is None
            interval = Window(start if opens else math.nextafter(start, end), end)
            windows.append(None if start in gaps else interval)
        return cls(tuple(bounds), tuple(windows))

    def count(self, curves: Sequence[Curve]) -> list[float | None]:
        """Return the increase in each interval; None in gaps."""
        counts = increases(curves, self.bounds)
        return [None if window is None else value for value, window in zip(counts, self.windows, strict=True)]


def _cut(times: Sequence[float], max_intervals: int) -> tuple[list[float], set[float]]:
    """Return the bounds of the intervals, and the starts of gaps between scrapes."""
    step = math.ceil((len(times) - 1) / max_intervals)
    gap_indices = find_gaps(times, (times[-1] - times[0]) / _MAX_INTERVALS)
    bounds, gaps, pauses = [times[0]], set(), 0
    for index, (earlier, later) in enumerate(pairwise(times)):
        if index in gap_indices:
            gaps.add(earlier)
            bounds += [later] if pauses == 0 else [earlier, later]
            pauses = 0
            continue
        pauses += 1
        if pauses == step:
            bounds.append(later)
            pauses = 0
    return bounds if pauses == 0 else [*bounds, times[-1]], gaps


_DIGITS = 4
"""Significant digits of a value over time: a chart shows no more."""
Values = tuple[float | None, ...]
"""A value for each interval, None if unknown."""


@dataclass(frozen=True, slots=True)
class BinnedSeries:
    """Samples of a time range and its intervals."""

    store: SeriesStore
    peaks: SeriesStore  # gauges whose samples are the largest value since the sample before
    instances: Instances
    intervals: Intervals
    scrapes: Sequence[float]  # at least two times of scrapes, in order

    @property
    def window(self) -> Window:
        """The window from the first to the last scrape."""
        return Window(self.scrapes[0], self.scrapes[-1])

    def largest(self, gauge: Gauge) -> Values:
        """Return the largest value of each interval."""
        return tuple(round_value(None if window is None else gauge.peak(window)) for window in self.intervals.windows)

    def levels(self, gauge: Gauge) -> Values:
        """Return a gauge's mean in each interval."""
        return tuple(round_value(None if window is None else gauge.mean(window)) for window in self.intervals.windows)

    def means(self, sums: Sequence[Curve], counts: Sequence[Curve]) -> Values:
        """Return the mean of each interval."""
        rows = zip(self.intervals.count(sums), self.intervals.count(counts), strict=True)
        return tuple(round_value(divide(total, count)) for total, count in rows)

    def last(self, gauge: Gauge) -> float | None:
        """Return the value at the last scrape."""
        return gauge.last(Window(self.scrapes[-1], self.scrapes[-1]))

    def mean(self, sums: Sequence[Curve], counts: Sequence[Curve]) -> float | None:
        """Return the mean of the whole time range."""
        return divide(increase(sums, self.window), increase(counts, self.window))

    def peak(self, gauge: Gauge) -> float | None:
        """Return the largest value of the whole time range."""
        return gauge.peak(self.window)


def round_value(value: float | None) -> float | None:
    """Round a value for a chart."""
    return None if value is None else float(f"{value:.{_DIGITS}g}")
