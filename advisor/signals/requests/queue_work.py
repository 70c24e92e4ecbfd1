"""Estimates a controller's work from the operator's metrics, which count keys but do not say what each of them needs.

The waiting keys cannot simply be priced at the mean reconcile. Suppose that 120 new RayClusters wait, and that each
takes 3 s. After three minutes, 60 of them have their Pods. But the events of those Pods have queued them again, so 120
keys still wait, and the mean reconcile still takes 3 s. That would make 360 worker-seconds, where 180 are left.

So there are two estimates, and the lower one counts:

- The waiting keys are the same mix of long and short reconciles as those that are served. That fits a steady stream.
- Each long reconcile since the oldest key arrived has come back as a short one, and all other keys are long ones. That
  fits a burst.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from advisor.delay.work import MINUTE_SECONDS, POD_CONTROLLER, STARVED_SECONDS, USUAL_STATUS_SHARE, Waiting, Work
from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.requests.estimate import OperatorSeries
from advisor.signals.requests.stops import count_failed_writes
from advisor.signals.samples.curves import increase, select_scrapes

_CHANCE_KEYS: Final = 5.0
_CHANCE_SHARE: Final = 0.1
"""Polls come and go, so the depth swings by some keys, and by about this share of a long queue."""
_MIN_TREND_SECONDS: Final = 30.0
_MIN_STARVED_SHARE: Final = 0.8
"""The initial list starves if this share of it is still there after `STARVED_SECONDS`. The rest has had an event,
which raises a key's priority."""


class _Reconciles(NamedTuple):
    """The reconciles of some time: each duration in seconds, and how many took that long."""

    counts: Sequence[tuple[float, float]]

    @property
    def total(self) -> float:
        return sum(count for _, count in self.counts)

    @property
    def mean_seconds(self) -> float:
        return sum(seconds * count for seconds, count in self.counts) / self.total

    @property
    def long_seconds(self) -> float:
        """The duration of the reconciles in which the workers spend their time: the mean, weighted by duration."""
        busy_seconds = sum(seconds * count for seconds, count in self.counts)
        return sum(seconds * seconds * count for seconds, count in self.counts) / busy_seconds

    def measure_polling_share(self, pause_seconds: float) -> float:
        """Return the share of a worker that one polled object needs, on average.

        An object is polled again after a pause. So one whose poll hangs for 10 s, with a pause of 2 s, needs 10 / 12 of
        a worker, and never more than one. In a long queue each object gets one turn in each round, so the reconciles
        are a fair sample of the objects.
        """
        shares = sum(count * seconds / (pause_seconds + seconds) for seconds, count in self.counts)
        return shares / self.total


def estimate_work(series: OperatorSeries, window: Window, time: WorkerTime | None = None) -> Work:
    """Estimate the work of the controller that ``time`` is about; without it, of the one with the longest queue."""
    times = select_scrapes(series.scrapes, window)
    if len(times) < 2 or not series.controllers:  # an interval has two ends
        return Work()
    named = [controller for controller in series.controllers if time and controller.name == time.controller]
    controller = max(named or series.controllers, key=lambda controller: controller.depth.get(times[-1]) or 0.0)
    work = _estimate_queue(controller, times, series.poll_seconds.get(controller.name))
    return work._replace(
        served_count=work.served_count * window.seconds / (times[-1] - times[0]),
        failure_count=count_failed_writes(series.client, times),
    )


def count_starved_keys(controllers: Sequence[ControllerSeries], started_at: float, now: float) -> int:
    """Count the keys of the RayCluster controller's initial list that newer keys keep overtaking."""
    controller = next((controller for controller in controllers if controller.name == POD_CONTROLLER), None)
    initial = None if controller is None else controller.depths.get(str(PRIORITY_INITIAL_LIST))
    if controller is None or initial is None or now - started_at < STARVED_SECONDS:
        return 0
    keys, earlier_keys = initial.get(now) or 0.0, initial.get(now - STARVED_SECONDS) or 0.0
    have_others_queued = (controller.backlog.get(now) or 0.0) > keys
    is_stuck = _MIN_STARVED_SHARE * earlier_keys <= keys <= earlier_keys
    return round(keys) if have_others_queued and is_stuck else 0


def measure_long_seconds(controller: ControllerSeries, window: Window) -> float | None:
    """Return the duration of the reconciles in which a controller spent its time; None if none ended."""
    reconciles = _list_reconciles(controller, window)
    return None if reconciles is None else reconciles.long_seconds


def _estimate_queue(controller: ControllerSeries, times: Sequence[float], poll_seconds: float | None) -> Work:
    window = Window(times[0], times[-1])
    depth = controller.depth.get(window.end) or 0.0
    served_count = increase(controller.gets, window) or 0.0
    counted = Work(controller.name, waiting=(Waiting(depth, 0.0),), served_count=served_count, counts_keys=True)
    if (reconciles := _list_reconciles(controller, _skip_time_without_queue(controller, times))) is None:
        return counted

    can_return = controller.name == POD_CONTROLLER
    waiting = [_price_queue(controller, time, reconciles, can_return=can_return) for time in times]
    totals = [sum(group.objects * group.seconds for group in groups) for groups in waiting]
    # A burst that is over says nothing about the next minutes, so the rates are those since the queue's peak.
    peak = max(range(len(times)), key=totals.__getitem__)
    first = peak if window.end - times[peak] >= _MIN_TREND_SECONDS else 0
    measured = Window(times[first], window.end)
    serving_workers = (controller.busy_seconds(measured) or 0.0) / measured.seconds
    growth_workers = (totals[-1] - totals[first]) / measured.seconds
    chance_seconds = max(_CHANCE_KEYS * reconciles.mean_seconds, _CHANCE_SHARE * totals[-1])

    polling_workers = 0.0
    if poll_seconds is not None:  # by Little's law, each polled object pauses, is reconciled, or waits in the queue
        polled_count = served_count / window.seconds * (poll_seconds + reconciles.mean_seconds) + depth
        # Two reconciles of which one hangs do not show that half of all objects do. Only those that were seen count.
        polling_workers = min(polled_count, reconciles.total) * reconciles.measure_polling_share(poll_seconds)
    return counted._replace(
        waiting=waiting[-1],
        most_waiting_seconds=depth * reconciles.long_seconds,
        serving_workers=serving_workers,
        arriving_workers=max(0.0, serving_workers + growth_workers),
        polling_workers=polling_workers,
        workers=controller.concurrency(window) or counted.workers,
        chance_workers=chance_seconds / measured.seconds,
        unit_seconds=reconciles.mean_seconds,
    )


def _skip_time_without_queue(controller: ControllerSeries, times: Sequence[float]) -> Window:
    """Return the last two minutes in which keys queued. The quick reconciles of a calm time would lower the mean."""
    recent = select_scrapes(times, Window(times[-1] - 2.0 * MINUTE_SECONDS, times[-1]))
    calm_times = (time for time in recent if not controller.backlog.get(time))
    start = max(calm_times, default=recent[0])
    return Window(min(start, times[-2]), times[-1])


def _list_reconciles(controller: ControllerSeries, window: Window) -> _Reconciles | None:
    """Return the reconciles that ended in a window; None if there were none."""
    (counts,) = controller.time.list_observations((window.start, window.end))
    if counts:
        return _Reconciles(counts)
    seconds, count = increase(controller.work, window), increase(controller.done, window)
    return _Reconciles([(seconds / count, count)]) if seconds and count else None


def _price_queue(
    controller: ControllerSeries, time: float, reconciles: _Reconciles, *, can_return: bool
) -> tuple[Waiting, ...]:
    """Return the keys that wait at a time, by the lower of the two estimates."""
    depth = controller.depth.get(time) or 0.0
    as_served = Waiting(depth, reconciles.mean_seconds)
    returned_count = min(depth, _count_returned(controller, time, reconciles)) if can_return else 0.0
    new = Waiting(depth - returned_count, reconciles.long_seconds)
    returned = Waiting(returned_count, USUAL_STATUS_SHARE * reconciles.long_seconds)
    is_burst_lower = new.objects * new.seconds + returned.objects * returned.seconds < depth * as_served.seconds
    return (new, returned) if is_burst_lower else (as_served,)


def _count_returned(controller: ControllerSeries, time: float, reconciles: _Reconciles) -> float:
    """Return how many of the keys that wait at a time have come back after a long reconcile.

    The queue is first in, first out. So all that has come back since the oldest key arrived is still waiting.
    """
    depth = controller.depth.get(time) or 0.0
    if depth < 1.0 or not controller.adds:
        return 0.0
    adds = controller.all_adds
    oldest_at = min(time, adds.find_time(adds.get(time) - depth))
    long_count = (increase(controller.work, Window(oldest_at, time)) or 0.0) / reconciles.long_seconds
    # Deleted objects do not come back. The burst itself is in the first half of the time, so the second half shows it.
    added_later_count = adds.get(time) - adds.get((oldest_at + time) / 2.0)
    return min(long_count, 2.0 * added_later_count)
