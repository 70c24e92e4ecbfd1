"""How fast requests arrive and are served."""

import math
from bisect import bisect_right
from collections.abc import Sequence
from statistics import median_low, mode
from typing import Final, NamedTuple

from advisor.model.incident import Category, Request
from advisor.model.signal import Window

MINUTE_SECONDS: Final = 60.0
_ARRIVAL_STEP_SECONDS: Final = 30.0
_ARRIVAL_STEPS: Final = 4
_LEAD_SECONDS: Final = 15.0
"""The work on the first request that was served began before that; the time until then was an outage or a restart."""
_DEVIATIONS: Final = 1.5
"""Chance exceeds this many standard deviations, in a given direction, in one case of fifteen."""


class Flow(NamedTuple):
    """What the operator served in some time, and what waits for it now."""

    waiting_count: int = 0
    served_count: float = 0.0
    served_per_minute: float = 0.0
    arriving_per_minute: float = 0.0
    chance_per_minute: float = 0.0  # a smaller difference of the two rates shows no trend
    failure_count: float = 0.0  # only a rise has a meaning: there are new failures


def count_flow(requests: Sequence[Request], window: Window) -> Flow:
    """Count the requests of a time, of the category of which most wait; quick ones of another are no backlog.

    A request is served with its first turn, in which it gets its Pods. It waits again later, but for little work.
    """
    waiting = [request for request in requests if request.waiting_since is not None]
    category = mode([request.category for request in waiting] or [Category.START])
    requests = [request for request in requests if request.category is category]
    ends = (request.turns[0][1] for request in requests if request.turns and not request.is_cancelled)
    served = [end for end in ends if window.start < end <= window.end]
    start = max(window.start, min(served, default=window.start) - _LEAD_SECONDS)
    minutes = max(_LEAD_SECONDS, window.end - start) / MINUTE_SECONDS
    arriving_per_minute = _measure_arrivals(requests, window.end)
    return Flow(
        waiting_count=sum(request.category is category for request in waiting),
        served_count=len(served),
        served_per_minute=len(served) / minutes,
        arriving_per_minute=arriving_per_minute,
        chance_per_minute=_DEVIATIONS * math.sqrt(len(served) + arriving_per_minute * minutes) / minutes,
        failure_count=sum(bool(request.quote) for request in waiting),
    )


def _measure_arrivals(requests: Sequence[Request], now: float) -> float:
    """Return the requests per minute that keep coming; a burst that is over says nothing about the next minutes."""
    begins = sorted(turns[0][0] for request in requests if (turns := request.list_turns(now)))
    totals = [bisect_right(begins, now - step * _ARRIVAL_STEP_SECONDS) for step in range(_ARRIVAL_STEPS + 1)]
    counts = [totals[step] - totals[step + 1] for step in range(_ARRIVAL_STEPS)]
    limit = 2 * (median_low(counts) + 1)
    return sum(min(count, limit) for count in counts) * MINUTE_SECONDS / (_ARRIVAL_STEPS * _ARRIVAL_STEP_SECONDS)
