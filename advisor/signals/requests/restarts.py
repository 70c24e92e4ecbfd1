"""Finds how long the objects that waited at a restart of the operator went on waiting, from its metrics alone.

A new process queues all existing objects, its *initial list*. Since KubeRay 1.7 they get the priority -100, so each new
request overtakes them. The wait of a new request then says nothing about the requests from before the restart.

Suppose that 60 RayClusters wait when somebody rolls out more workers, and that the new process lists 240 RayClusters.
The metrics do not show which of them are the 60, but the order of the list has nothing to do with who waited. So a
quarter of what is left of the list is taken to be those objects, and they wait until fewer than four keys are left.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from itertools import dropwhile, pairwise

from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.signal import Window
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.samples.curves import Gauge, select_scrapes


def list_inherited_backlogs(
    controller: ControllerSeries, scrapes: Sequence[float], periods: Sequence[Window]
) -> Iterator[Window]:
    """Yield the time from the last scrape before each restart to the last one at which its backlog still waited.

    A restart without a backlog yields nothing. Nor does one of a queue without priorities, in which a new request waits
    behind the whole list.

    Args:
        controller: the RayCluster controller. The other controllers poll their objects every few seconds, and a poll
            keeps its priority. So their keys at -100 do not show how much of the initial list is left.
        scrapes: the times of the scrapes, without a gap.
        periods: for each process in turn, the time from its first reconciles until the start of the next process.
    """
    initial = controller.depths.get(str(PRIORITY_INITIAL_LIST))
    if initial is None:
        return
    for earlier, later in pairwise(periods):
        earlier_count = bisect_left(scrapes, earlier.end)
        if not earlier_count:
            continue
        last_scrape = scrapes[earlier_count - 1]
        waiting_count = controller.backlog.get(last_scrape) or 0.0
        if waiting_count < 1.0:
            continue
        counts = _count_in_list(initial, waiting_count, select_scrapes(scrapes, later))
        if counts:
            yield Window(last_scrape, max(counts))


def count_inherited_keys(
    controller: ControllerSeries, scrapes: Sequence[float], starts: Sequence[float], now: float
) -> float:
    """Estimate how many objects in the initial list were already waiting when the operator last restarted.

    ``now`` is the time of a scrape. The result is 0 if none of the ``starts`` lies between the first scrape and then.
    """
    initial = controller.depths.get(str(PRIORITY_INITIAL_LIST))
    started_at = max((start for start in starts if scrapes[0] < start <= now), default=None)
    if initial is None or started_at is None:
        return 0.0
    waiting_count = controller.backlog.get(scrapes[bisect_left(scrapes, started_at) - 1]) or 0.0
    if waiting_count < 1.0:
        return 0.0
    # The new process has no list while it waits for the lease.
    listed_scrapes = dropwhile(lambda time: not initial.get(time), select_scrapes(scrapes, Window(started_at, now)))
    return _count_in_list(initial, waiting_count, listed_scrapes).get(now, 0.0)


def _count_in_list(initial: Gauge, waiting_count: float, scrapes: Iterable[float]) -> dict[float, float]:
    """Return how many of ``waiting_count`` objects are still in the initial list, by each scrape of a new process.

    The result ends before the first scrape with less than one such object. Keys that come back to -100 after the list
    is done are polls, and do not count.
    """
    counts = {}
    listed_count = waiting_count
    for time in scrapes:
        left_count = initial.get(time) or 0.0
        listed_count = max(listed_count, left_count)
        inherited_count = left_count * waiting_count / listed_count
        if inherited_count < 1.0:
            break
        counts[time] = inherited_count
    return counts
