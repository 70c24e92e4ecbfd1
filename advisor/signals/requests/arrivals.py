"""Finds the objects of one kind that arrived together, in requests or in the series that count them.

The loads by which changes are judged and the loads that are kept for the recommendation both take their arrivals from
here. Suppose that a script submits 60 RayJobs within 10 s, and that people submit 9 more while those wait. The 60 are a
*run*, and the load came as a burst. If all 69 come one by one within five minutes, it came as a stream.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final, NamedTuple, TypeVar

from advisor.model.incident import Arrivals
from advisor.model.signal import Window
from advisor.signals.samples.curves import Gauge

RUN_PAUSE_SECONDS: Final = 5.0
"""Requests of one kind that are less far apart form a run. A script that submits jobs one by one is faster, and in the
ordinary life of the lab's shifts a new RayJob comes every 20 s."""
MIN_RUN_COUNT: Final = 10
"""With a new RayJob every 20 s, so many follow each other that closely by chance about once in 200 days."""

_Item = TypeVar("_Item")


class Rise(NamedTuple):
    """New objects in metrics; ``scrapes`` are the last one before them, and those that showed more of them."""

    scrapes: Sequence[float]
    size: int

    @property
    def window(self) -> Window:
        """The shortest time in which they can have come: from the end of the first interval to the last one's begin."""
        return Window(self.scrapes[1], max(self.scrapes[1], self.scrapes[-2]))


def group_arrivals(items: Iterable[_Item], get_time: Callable[[_Item], float]) -> list[list[_Item]]:
    """Join arrivals in order of time, unless there is a pause between them."""
    groups: list[list[_Item]] = []
    for item in sorted(items, key=get_time):
        if not groups or get_time(item) - get_time(groups[-1][-1]) >= RUN_PAUSE_SECONDS:
            groups.append([])
        groups[-1].append(item)
    return groups


def list_rises(count: Gauge, times: Sequence[float]) -> list[Rise]:
    """Return the times in which a number of objects rose as fast as in a run of requests."""
    values = [value or 0.0 for value in count.get_each(times)]  # a kind has no series before its first object
    runs: list[tuple[int, int]] = []
    for index in range(1, len(times)):
        per_second = (values[index] - values[index - 1]) / (times[index] - times[index - 1])
        if per_second < 1.0 / RUN_PAUSE_SECONDS:
            continue
        goes_on = bool(runs) and times[index - 1] - times[runs[-1][1]] < RUN_PAUSE_SECONDS
        first = runs.pop()[0] if goes_on else index - 1
        runs.append((first, index))
    return [Rise(times[first : last + 1], round(values[last] - values[first])) for first, last in runs]


def measure_arrivals(times: Sequence[float]) -> Arrivals:
    """Return how most of some requests arrived: as their largest run if that has half of them, or else as all did."""
    largest_run = max(group_arrivals(times, float), key=len)
    chosen = largest_run if 2 * len(largest_run) >= len(times) else times
    return Arrivals(count=len(chosen), seconds=round(max(chosen) - min(chosen), 3))


def estimate_arrivals(count: Gauge, times: Sequence[float]) -> Arrivals | None:
    """Return the same from the number of objects at some scrapes; None if it never rose as fast as in a run."""
    rises = list_rises(count, times)
    if not rises:
        return None
    largest = max(rises, key=lambda rise: rise.size)
    chosen = [largest] if 2 * largest.size >= sum(rise.size for rise in rises) else rises
    seconds = chosen[-1].window.end - chosen[0].window.start
    return Arrivals(count=sum(rise.size for rise in chosen), seconds=round(seconds, 3))
