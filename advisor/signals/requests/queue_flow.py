"""How fast the operator's queues fill and drain, from its metrics alone."""

from collections.abc import Sequence
from typing import Final

from advisor.delay.flow import MINUTE_SECONDS, Flow
from advisor.model.signal import Window
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.requests.stops import count_failed_writes
from advisor.signals.samples.curves import increase, select_scrapes

_CHANCE_KEYS: Final = 5.0
_CHANCE_SHARE: Final = 0.1
"""Polls come and go, so the depth swings by some keys, and by about this share of a long queue."""


def count_queue_flow(
    controllers: Sequence[ControllerSeries], client: ClientSeries, scrapes: Sequence[float], window: Window
) -> Flow:
    """Count the keys of a time; if the queues have passed their peak in it, the rates are those since then."""
    times = select_scrapes(scrapes, window)
    if len(times) < 2:  # an interval has two ends
        return Flow()
    depths = [sum(controller.depth.get(time) or 0.0 for controller in controllers) for time in times]
    peak = max(range(len(times)), key=depths.__getitem__)
    first = peak if times[-1] - times[peak] >= MINUTE_SECONDS else 0
    minutes = (times[-1] - times[first]) / MINUTE_SECONDS

    def count_served(since: float) -> float:
        return sum(increase(controller.gets, Window(since, times[-1])) or 0.0 for controller in controllers)

    served_per_minute = count_served(times[first]) / minutes
    return Flow(
        waiting_count=round(depths[-1]),
        served_count=count_served(times[0]) * window.seconds / (times[-1] - times[0]),
        served_per_minute=served_per_minute,
        arriving_per_minute=max(0.0, served_per_minute + (depths[-1] - depths[first]) / minutes),
        chance_per_minute=max(_CHANCE_KEYS, _CHANCE_SHARE * depths[-1]) / minutes,
        failure_count=count_failed_writes(client, times),
    )
