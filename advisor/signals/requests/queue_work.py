"""Estimates a controller's work from the operator's metrics, which count keys but do not say what each of them needs.

The waiting keys cannot simply be priced at the mean reconcile. Suppose that 120 new RayClusters wait, and that each
takes 3 s. After three minutes, 60 of them have their Pods. But the events of those Pods have queued them again, so 120
keys still wait, and the mean reconcile still takes 3 s. That would make 360 worker-seconds, where 180 are left.

So there are two estimates, and the lower one counts:

- The waiting keys are the same mix of long and short reconciles as those that are served. That fits a steady stream.
- Each long reconcile since the oldest key arrived has come back as a short one, and all other keys are long ones. That
  fits a burst. It holds only for RayClusters, which come back for their status. And it needs the buckets of the
  reconcile times. With the mean alone, every reconcile would count as a long one, so most waiting keys would seem to
  have come back, and a growing queue would seem to drain.

Keys at priority -100 must wait while newer keys queue, so the reconciles of that time say nothing about them. Most of
them are objects that need nothing, and are only checked after a restart or after five quiet minutes. So the second
estimate takes overtaken keys for short reconciles, apart from the objects that already waited at the last restart.

The arriving work is not measured directly. It is the work that was served, plus the growth of the work that waits. That
growth is measured with the chosen estimate alone, since the gap between the two estimates would look like growth.
"""

from collections.abc import Callable, Sequence
from functools import partial
from itertools import pairwise
from typing import Final, NamedTuple

from advisor.delay.work import MINUTE_SECONDS, POD_CONTROLLER, STARVED_SECONDS, USUAL_STATUS_SHARE, Waiting, Work
from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.requests.estimate import OperatorSeries
from advisor.signals.requests.restarts import count_inherited_keys
from advisor.signals.requests.stops import count_failed_writes
from advisor.signals.samples.curves import Gauge, increase, select_scrapes

_CHANCE_KEYS: Final = 5.0
_CHANCE_SHARE: Final = 0.1
"""Polls come and go, so the depth swings by some keys, and by about this share of a long queue."""
_MIN_TREND_SECONDS: Final = 30.0
"""The growth since the queue's peak is used only if that peak is at least this long ago."""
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


class _Overtaken(NamedTuple):
    """The keys at priority -100, while newer keys keep overtaking them."""

    keys: Gauge
    inherited_count: float  # of these, the objects that already waited at the last restart


_PriceQueue = Callable[[float], tuple[Waiting, ...]]
"""Returns the keys that wait at a time, by one of the two estimates."""


def estimate_work(series: OperatorSeries, window: Window, time: WorkerTime | None = None) -> Work:
    """Estimate the work of the controller in whose queue the backlog is at the window's end.

    That is the controller that ``time`` is about, if keys wait for it, and otherwise the one with the longest queue. A
    sweep of RayJobs first fills their own queue, for example, and a minute later only that of their RayClusters.
    """
    if not series.controllers:
        return Work()

    def rank(controller: ControllerSeries) -> tuple[bool, float]:
        depth = controller.depth.get(window.end) or 0.0
        is_named = time is not None and controller.name == time.controller
        return is_named and depth > 0.0, depth

    return estimate_controller_work(series, window, max(series.controllers, key=rank).name)


def estimate_controller_work(series: OperatorSeries, window: Window, name: str) -> Work:
    """Estimate the work of one controller. There is no work if the window has fewer than two scrapes."""
    times = select_scrapes(series.scrapes, window)
    if len(times) < 2:  # an interval has two ends
        return Work()
    controller = next(controller for controller in series.controllers if controller.name == name)
    work = _estimate_queue(controller, times, series)
    return work._replace(
        served_count=work.served_count * window.seconds / (times[-1] - times[0]),
        failure_count=count_failed_writes(series.client, times),
    )


def count_starved_keys(controller: ControllerSeries | None, started_at: float, now: float) -> int:
    """Count the keys of the RayCluster controller's initial list that newer keys keep overtaking.

    Those are the fewest keys that the list had in the last 90 s. Its present length may be more, because a poll keeps
    the priority of the reconcile that asked for it.
    """
    initial = None if controller is None else controller.depths.get(str(PRIORITY_INITIAL_LIST))
    if controller is None or initial is None or now - started_at < STARVED_SECONDS:
        return 0
    earlier_keys = initial.get(now - STARVED_SECONDS) or 0.0
    _, later_keys = initial.slice(Window(now - STARVED_SECONDS, now))
    stuck_keys = min((earlier_keys, *later_keys))
    have_others_queued = (controller.backlog.get(now) or 0.0) > (initial.get(now) or 0.0)
    is_stuck = stuck_keys >= _MIN_STARVED_SHARE * earlier_keys
    return round(stuck_keys) if have_others_queued and is_stuck else 0


def measure_long_seconds(controller: ControllerSeries, window: Window) -> float | None:
    """Return the duration of the reconciles in which a controller spent its time; None if none ended."""
    reconciles = _list_reconciles(controller, window)
    return None if reconciles is None else reconciles.long_seconds


def _estimate_queue(controller: ControllerSeries, times: Sequence[float], series: OperatorSeries) -> Work:
    window = Window(times[0], times[-1])
    depth = controller.depth.get(window.end) or 0.0
    served_count = increase(controller.gets, window) or 0.0
    counted = Work(controller.name, waiting=(Waiting(depth, 0.0),), served_count=served_count, counts_keys=True)
    recent = _skip_time_without_queue(controller, times)
    if (reconciles := _list_reconciles(controller, recent)) is None:
        return counted

    price_queue = _choose_estimate(controller, reconciles, recent, series)
    trend_window = _find_trend_window(price_queue, times)
    waiting_seconds = _sum_seconds(price_queue, window.end)
    growth_workers = (waiting_seconds - _sum_seconds(price_queue, trend_window.start)) / trend_window.seconds
    serving_workers = (controller.busy_seconds(trend_window) or 0.0) / trend_window.seconds
    chance_seconds = max(_CHANCE_KEYS * reconciles.mean_seconds, _CHANCE_SHARE * waiting_seconds)

    polling_workers = 0.0
    poll_seconds = series.poll_seconds.get(controller.name)
    if poll_seconds is not None:  # by Little's law, each polled object pauses, is reconciled, or waits in the queue
        polled_count = served_count / window.seconds * (poll_seconds + reconciles.mean_seconds) + depth
        # Finished jobs wait among the starved ones after a restart, but each of them needs only one more reconcile.
        unfinished = series.unfinished_counts.get(controller.name)
        if unfinished is not None:
            polled_count = min(polled_count, unfinished.peak(window) or polled_count)
        # Two reconciles of which one hangs do not show that half of all objects do. Only those that were seen count.
        polling_workers = min(polled_count, reconciles.total) * reconciles.measure_polling_share(poll_seconds)
    return counted._replace(
        waiting=price_queue(window.end),
        most_waiting_seconds=depth * reconciles.long_seconds,
        serving_workers=serving_workers,
        arriving_workers=max(0.0, serving_workers + growth_workers),
        polling_workers=polling_workers,
        workers=controller.concurrency(window) or counted.workers,
        chance_workers=chance_seconds / trend_window.seconds,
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


def _find_overtaken(controller: ControllerSeries, recent: Window, series: OperatorSeries) -> _Overtaken | None:
    """Return the keys at priority -100 if their number has not fallen in the ``recent`` time; otherwise None."""
    initial = controller.depths.get(str(PRIORITY_INITIAL_LIST))
    if initial is None:
        return None
    _, counts = initial.slice(recent)
    if any(later < earlier for earlier, later in pairwise(counts)):
        return None
    return _Overtaken(initial, count_inherited_keys(controller, series.scrapes, series.starts, recent.end))


def _choose_estimate(
    controller: ControllerSeries, reconciles: _Reconciles, recent: Window, series: OperatorSeries
) -> _PriceQueue:
    """Return the estimate by which less work waits at the end of the ``recent`` time, of those that hold."""
    estimates = [partial(_price_as_stream, controller, reconciles)]
    if controller.name == POD_CONTROLLER and controller.time.has_buckets:
        overtaken = _find_overtaken(controller, recent, series)
        estimates.append(partial(_price_as_burst, controller, reconciles, overtaken))
    return min(estimates, key=lambda price_queue: _sum_seconds(price_queue, recent.end))


def _price_as_stream(controller: ControllerSeries, reconciles: _Reconciles, time: float) -> tuple[Waiting, ...]:
    """Return the keys that wait at a time, if they are the same mix as those that are served."""
    return (Waiting(controller.depth.get(time) or 0.0, reconciles.mean_seconds),)


def _price_as_burst(
    controller: ControllerSeries, reconciles: _Reconciles, overtaken: _Overtaken | None, time: float
) -> tuple[Waiting, ...]:
    """Return the keys that wait at a time, if all need a long reconcile but two kinds.

    Those are the keys that have come back after a long reconcile, and the overtaken keys that are not inherited.
    """
    depth = controller.depth.get(time) or 0.0
    overtaken_count = 0.0
    idle_count = 0.0
    if overtaken is not None:
        overtaken_count = overtaken.keys.get(time) or 0.0
        idle_count = max(0.0, overtaken_count - overtaken.inherited_count)
    newer_count = depth - overtaken_count
    short_count = idle_count + min(newer_count, _count_returned(controller, time, newer_count, reconciles))
    long = Waiting(depth - short_count, reconciles.long_seconds)
    short = Waiting(short_count, USUAL_STATUS_SHARE * reconciles.long_seconds)
    return long, short


def _sum_seconds(price_queue: _PriceQueue, time: float) -> float:
    """Return the worker-seconds that wait at a time."""
    return sum(group.objects * group.seconds for group in price_queue(time))


def _find_trend_window(price_queue: _PriceQueue, times: Sequence[float]) -> Window:
    """Return the time since most work waited, because a burst that is over says nothing about the next minutes.

    If that peak is less than 30 s ago, the queue may still be rising, and the result is the whole time.
    """
    peak_at = max(times, key=partial(_sum_seconds, price_queue))
    is_past_peak = times[-1] - peak_at >= _MIN_TREND_SECONDS
    return Window(peak_at if is_past_peak else times[0], times[-1])


def _count_returned(controller: ControllerSeries, time: float, depth: float, reconciles: _Reconciles) -> float:
    """Return how many of the ``depth`` newest keys that wait at a time have come back after a long reconcile.

    The queue is first in, first out. So all that has come back since the oldest key arrived is still waiting.
    """
    age_seconds = controller.estimate_age(time, depth)
    if age_seconds <= 0.0:
        return 0.0
    adds = controller.all_adds
    oldest_at = time - age_seconds
    long_count = (increase(controller.work, Window(oldest_at, time)) or 0.0) / reconciles.long_seconds
    # Deleted objects do not come back. The burst itself is in the first half of the time, so the second half shows it.
    added_later_count = adds.get(time) - adds.get((oldest_at + time) / 2.0)
    return min(long_count, 2.0 * added_later_count)
