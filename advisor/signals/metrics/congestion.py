"""Whether requests take longer while many are in flight: congestion does that, latency does not.

Only PUT requests are compared. An idle operator sends them too, for its lease, and the admission webhooks that slow the
creation of Pods see neither these nor status writes.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from itertools import pairwise
from statistics import median_low

from advisor.model.signal import Window
from advisor.signals.samples.curves import Curve, increases, merge_times

_VERB = "PUT"
_READ = "GET"
"""The operator reads from its cache. What it gets is a dashboard behind the server's proxy, which is no work there."""
_MAX_QUIET_IN_FLIGHT = 2.0
"""Requests of one worker, and of the events that it records."""
_MIN_BUSY_IN_FLIGHT = 3.0
_MIN_QUIET_INTERVALS = 2
_MARGIN_INTERVALS = 20
"""Scrape intervals on each side of a window in which quiet ones count; further away the server may differ."""

CurvesByVerb = Mapping[str, Sequence[Curve]]


def measure_queueing_seconds(
    durations: CurvesByVerb, limiter_waits: CurvesByVerb, counts: CurvesByVerb, window: Window, baseline: str = _VERB
) -> float | None:
    """Return how much longer a request took with many in flight than with few; None without both.

    ``baseline`` is the key of the requests that give the time with few in flight.
    """
    if not all(counts.get(key) and durations.get(key) for key in (_VERB, baseline)):
        return None
    times = _get_scrapes_around(counts[baseline], window)
    at_server = {
        verb: [
            max(0.0, (total or 0.0) - (waited or 0.0))
            for total, waited in zip(increases(sums, times), increases(limiter_waits.get(verb, ()), times), strict=True)
        ]
        for verb, sums in durations.items()
        if verb != _READ
    }
    quiet, busy_seconds, busy_count = [], 0.0, 0.0
    intervals = zip(pairwise(times), increases(counts[baseline], times), increases(counts[_VERB], times), strict=True)
    for index, ((start, end), baseline_count, count) in enumerate(intervals):
        in_flight = sum(seconds[index] for seconds in at_server.values()) / (end - start)
        if baseline_count and in_flight <= _MAX_QUIET_IN_FLIGHT:
            quiet.append(at_server[baseline][index] / baseline_count)
        elif count and in_flight >= _MIN_BUSY_IN_FLIGHT and window.start < end <= window.end:
            busy_seconds += at_server[_VERB][index]
            busy_count += count
    if len(quiet) < _MIN_QUIET_INTERVALS or not busy_count:
        return None
    return max(0.0, busy_seconds / busy_count - median_low(quiet))


def _get_scrapes_around(curves: Sequence[Curve], window: Window) -> Sequence[float]:
    def cut(times: Sequence[float]) -> Sequence[float]:
        first = max(0, bisect_left(times, window.start) - _MARGIN_INTERVALS)
        return times[first : bisect_right(times, window.end) + _MARGIN_INTERVALS]

    return merge_times(cut(curve.times) for curve in curves)
