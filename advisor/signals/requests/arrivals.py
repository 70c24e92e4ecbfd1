"""Finds the objects of one kind that arrived together, in requests or in the series that count them.

Suppose that a script submits 60 RayJobs within 10 s, and that people submit 9 more in the next minutes. The 60 are a
*run*, and each of the others is a group of its own. `advisor.signals.requests.found_loads` makes loads of these groups.
"""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from advisor.model.incident import Request, RequestKind
from advisor.model.signal import Window
from advisor.signals.samples.curves import Gauge
from advisor.signals.samples.series_names import OBJECT_SERIES

RUN_PAUSE_SECONDS: Final = 5.0
"""Requests of one kind that are less far apart form a run. A script that submits jobs one by one is faster, and in the
ordinary life of the lab's shifts a new RayJob comes every 20 s."""
MIN_RUN_COUNT: Final = 10
"""With a new RayJob every 20 s, so many follow each other that closely by chance about once in 200 days."""


class Arrival(NamedTuple):
    """A request, and the Unix time at which its first turn began."""

    time: float
    request: Request


class Rise(NamedTuple):
    """New objects in metrics; ``scrapes`` are the last one before them, and those that showed more of them."""

    kind: RequestKind
    scrapes: Sequence[float]
    size: int

    @property
    def window(self) -> Window:
        """The shortest time in which they can have come: from the end of the first interval to the last one's begin."""
        return Window(self.scrapes[1], max(self.scrapes[1], self.scrapes[-2]))


def group_requests(requests: Iterable[Request], end: float) -> list[list[Arrival]]:
    """Join the requests of each kind that arrived before a Unix time, unless there is a pause between them."""
    by_kind: dict[RequestKind, list[Arrival]] = {}
    for request in requests:
        if request.quote:  # it waited for writes that failed, whatever the settings
            continue
        if request.deadline_seconds is not None:  # only the late ends of jobs are requests, so they are no whole load
            continue
        if (turns := request.list_turns(end)) and turns[0][0] < end:
            by_kind.setdefault(request.kind, []).append(Arrival(turns[0][0], request))
    return [group for arrivals in by_kind.values() for group in _divide_at_pauses(arrivals)]


def _divide_at_pauses(arrivals: Iterable[Arrival]) -> list[list[Arrival]]:
    groups: list[list[Arrival]] = []
    for arrival in sorted(arrivals, key=lambda arrival: arrival.time):
        if not groups or arrival.time - groups[-1][-1].time >= RUN_PAUSE_SECONDS:
            groups.append([])
        groups[-1].append(arrival)
    return groups


def list_rises(object_counts: Sequence[Gauge], times: Sequence[float]) -> list[Rise]:
    """Return the times in which the number of Ray objects of a kind rose as fast as in a run of requests."""
    counts = zip(OBJECT_SERIES, object_counts, strict=True)
    return [rise for name, count in counts for rise in _list_rises_of(RequestKind(name.lower()), count, times)]


def _list_rises_of(kind: RequestKind, count: Gauge, times: Sequence[float]) -> list[Rise]:
    values = [value or 0.0 for value in count.get_each(times)]  # a kind has no series before its first object
    runs: list[tuple[int, int]] = []
    for index in range(1, len(times)):
        per_second = (values[index] - values[index - 1]) / (times[index] - times[index - 1])
        if per_second < 1.0 / RUN_PAUSE_SECONDS:
            continue
        goes_on = bool(runs) and times[index - 1] - times[runs[-1][1]] < RUN_PAUSE_SECONDS
        first = runs.pop()[0] if goes_on else index - 1
        runs.append((first, index))
    return [Rise(kind, times[first : last + 1], round(values[last] - values[first])) for first, last in runs]
