"""Follows a new process's initial list in the priority queue. Its handover and its start-up episode end with it."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.signal import Window
from advisor.signals.metrics.controllers import ControllerSeries

MIN_LIST_KEYS: Final = 10.0
"""Fewer keys at the priority of the initial list may be polls or resyncs."""


class ListEnd(NamedTuple):
    """The last scrape of an initial list. Unless it `is_drained`, changes have overtaken it or the data has ended."""

    time: float
    is_drained: bool


def follow_initial_list(
    controllers: Sequence[ControllerSeries], scrapes: Sequence[float], reach: Window, min_keys: float
) -> ListEnd | None:
    """Follow the priority queues' initial lists to their end; None if none had ``min_keys`` within ``reach``."""
    ends = []
    for controller in controllers:
        initial = controller.depths.get(str(PRIORITY_INITIAL_LIST))
        if initial is None:
            continue
        _, early_counts = initial.slice(reach)
        if not early_counts or max(early_counts) < min_keys:
            continue
        peak = early_counts.index(max(early_counts))
        times, counts = initial.slice(Window(reach.start, scrapes[-1]))
        possible_ends = (
            ListEnd(time, is_drained=keys <= 0)
            for time, keys in zip(times[peak:], counts[peak:], strict=True)
            if keys <= 0 or (time >= reach.end and _is_overtaken(controller, time, keys, min_keys))
        )
        ends.append(next(possible_ends, ListEnd(scrapes[-1], is_drained=False)))
    if not ends:
        return None
    return ListEnd(max(end.time for end in ends), all(end.is_drained for end in ends))


def _is_overtaken(controller: ControllerSeries, time: float, initial_keys: float, min_keys: float) -> bool:
    """Whether changes fill the workers. The initial list then never drains, and that is a load, not a start-up."""
    return (controller.backlog.get(time) or 0.0) - initial_keys >= min_keys
