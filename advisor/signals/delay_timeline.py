"""The operator delay of an observation over time, for a report's chart.

It has intervals of its own, because requests also wait while the operator cannot be scraped.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Sequence
from statistics import median
from typing import Final

from advisor.model.incident import Request
from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Unit, Window
from advisor.signals.samples.binned_series import round_value

_INTERVALS: Final = 60
_RECENT_SECONDS: Final = 300.0


def chart_requests(requests: Iterable[Request], window: Window) -> Timeline:
    """Return the median and the longest delay so far of the requests that waited in each interval."""
    bounds, delays = _cut(window), [list[float]() for _ in range(_INTERVALS)]
    for request in requests:
        reached: dict[int, float] = {}
        earlier_seconds = 0.0
        for start, end in request.list_turns(window.end):
            for index in _find_touched(bounds, start, end):
                reached[index] = earlier_seconds + min(end, bounds[index + 1]) - start
            earlier_seconds += end - start
        for index, seconds in reached.items():
            delays[index].append(seconds)
    return Timeline(bounds=bounds, series=(_summarise("median", median, delays), _summarise("peak", max, delays)))


def chart_ranges(ranges: Iterable[tuple[Window, tuple[float, float]]], window: Window) -> Timeline:
    """Return the range that metrics give for the delay, at the worst time of each interval."""
    bounds = _cut(window)
    lows, highs = ([list[float]() for _ in range(_INTERVALS)] for _ in range(2))
    for scraped, (low_seconds, high_seconds) in ranges:
        for index in _find_touched(bounds, scraped.start, scraped.end):
            lows[index].append(low_seconds)
            highs[index].append(high_seconds)
    return Timeline(bounds=bounds, series=(_summarise("low", max, lows), _summarise("high", max, highs)))


def find_recent_peak(timeline: Timeline) -> float:
    """Return the longest delay of the last `_RECENT_SECONDS`; 0 if nothing waited."""
    first = max(0, bisect_right(timeline.bounds, timeline.bounds[-1] - _RECENT_SECONDS) - 1)
    return max((seconds or 0.0 for series in timeline.series for seconds in series.values[first:]), default=0.0)


def _cut(window: Window) -> tuple[float, ...]:
    return tuple(round(window.start + window.seconds * index / _INTERVALS, 3) for index in range(_INTERVALS + 1))


def _find_touched(bounds: Sequence[float], start: float, end: float) -> range:
    return range(max(0, bisect_right(bounds, start) - 1), min(_INTERVALS, bisect_left(bounds, end)))


def _summarise(name: str, choose: Callable[[list[float]], float], delays: Iterable[list[float]]) -> TimelineSeries:
    values = tuple(round_value(choose(seconds)) if seconds else None for seconds in delays)
    return TimelineSeries(controller="", quantity=f"delay_seconds_{name}", unit=Unit.SECONDS.value, values=values)
