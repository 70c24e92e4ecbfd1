"""Bounds the delay of a burst of RayClusters by the waits and reconciles that the operator has measured.

The count of RayClusters shows only by how many the new ones outnumber the deleted ones. Suppose that 100 come and 86 go
in three minutes, and that each new one takes a reconcile of 7 s. If all that work is charged to a burst of 14, each
seems to have taken 50 s. But no key waited for a worker, and no reconcile took more than 7 s, so no request did.
"""

from collections.abc import Sequence
from itertools import pairwise

from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.signal import Window
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.requests.arrivals import Rise
from advisor.signals.requests.estimate import CLUSTER_PASSES
from advisor.signals.samples.curves import increase, increases


def bound_delay(controller: ControllerSeries, burst: Rise, times: Sequence[float]) -> tuple[float, float] | None:
    """Return the range of a new RayCluster's delay in the worst interval between the scrapes of a burst.

    A key's wait is measured only when a worker takes it. So the result is None unless the queue has turned over at
    every priority. It is also None if the metrics do not show the longest reconcile.
    """
    reconcile_seconds = _find_longest_reconcile(controller, Window(times[0], times[-1]))
    if reconcile_seconds is None or not _has_turned_over(controller, burst, times):
        return None
    most_wait_seconds = 0.0
    columns = (increases(curves, times) for curves in (controller.wait, controller.work, controller.gets))
    for waited_seconds, worked_seconds, taken_count in zip(*columns, strict=True):
        if not taken_count:
            continue
        # A reconcile's first Pod queues its key again. That key waits for its own reconcile, and not for a worker.
        backlog_seconds = (waited_seconds or 0.0) - (worked_seconds or 0.0)
        # Quick reconciles dilute the mean. At worst, all the waiting was that of the burst's objects.
        object_count = min(burst.size, taken_count / CLUSTER_PASSES)
        most_wait_seconds = max(most_wait_seconds, backlog_seconds / object_count)
    return reconcile_seconds + most_wait_seconds / CLUSTER_PASSES, reconcile_seconds + most_wait_seconds


def _find_longest_reconcile(controller: ControllerSeries, window: Window) -> float | None:
    """Return the seconds of the longest reconcile. One that no scrape has met shows only in the histogram."""
    running_seconds = controller.longest.peak(window)
    slowest = controller.time.quantile(1.0, window) if controller.time.has_buckets else None
    if slowest is None:
        return running_seconds or None
    return max(running_seconds or 0.0, slowest.value)


def _has_turned_over(controller: ControllerSeries, burst: Rise, times: Sequence[float]) -> bool:
    """Whether workers have taken the keys that waited at a burst's end, and have left none at a lower priority."""
    arrived_at = burst.scrapes[-1]
    taken_count = increase(controller.gets, Window(arrived_at, times[-1])) or 0.0
    if not controller.wait or taken_count < (controller.backlog.get(arrived_at) or 0.0):
        return False
    overtaken = controller.depths.get(str(PRIORITY_INITIAL_LIST))
    if overtaken is None:
        return True
    return not any(before and after for before, after in pairwise(overtaken.get_each(times)))
