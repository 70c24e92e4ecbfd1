"""Finds how long the objects that waited at a restart of the operator went on waiting, from its metrics alone.

A new process queues all existing objects, its *initial list*. Since KubeRay 1.7 they get the priority -100, so each new
request overtakes them. The wait of a new request then says nothing about the requests from before the restart.

Suppose that 60 RayClusters wait when somebody rolls out more workers, and that the new process lists 240 RayClusters.
The metrics do not show which of them are the 60, but the order of the list has nothing to do with who waited. So a
quarter of what is left of the list is taken to be those objects, and they wait until fewer than four keys are left.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import pairwise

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
        until = _find_last_waiting(initial, waiting_count, select_scrapes(scrapes, later))
        if until is not None:
            yield Window(last_scrape, until)


def _find_last_waiting(initial: Gauge, waiting_count: float, scrapes: Sequence[float]) -> float | None:
    """Return the last scrape of a new process at which one of ``waiting_count`` objects is still in the initial list.

    The result is None if they were all served before the first scrape. Keys that come back to -100 after the list is
    done are polls, and do not count.
    """
    last_waiting_at = None
    listed_count = waiting_count
    for time in scrapes:
        left_count = initial.get(time) or 0.0
        listed_count = max(listed_count, left_count)
        if left_count * waiting_count / listed_count < 1.0:
            break
        last_waiting_at = time
    return last_waiting_at
