"""Signals of each controller.

Depth is the sum over priorities. Backlog is depth less active workers, since a key that waits for its own reconcile
also counts as depth. Busy time comes from counters, not from samples of a gauge. The queue's histogram contains only
keys that a worker has taken, not those that still wait.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from operator import sub

from advisor.knowledge.defaults import GAUGE_REFRESH_SECONDS, PRIORITY_INITIAL_LIST
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.signal import Quality, Signal, Unit, Window, divide
from advisor.model.signals import ControllerSignals, PriorityDepth
from advisor.signals.samples.curves import Curve, combine_gauges, find_onset, increase, increases
from advisor.signals.samples.instances import Histogram, Instances
from advisor.signals.samples.signal_factory import SignalFactory

_OWN_PREFIX = "advisor-"
"""Prefix of the sidecar's own controllers, which are not diagnosed."""
_NAMED_BY = (
    *("controller_runtime_max_concurrent_reconciles", "controller_runtime_reconcile_total"),
    *("workqueue_adds_total", "workqueue_depth", "workqueue_work_duration_seconds_count"),
)


def _label(series: Series) -> str:
    """Return the controller of a series; work queue series of old releases have only ``name``."""
    return series.labels.get("controller") or series.labels.get("name", "")


class SeriesByController:
    """Series of a store, grouped by metric and controller."""

    def __init__(self, store: SeriesStore) -> None:
        self.origin = store.origin
        self._store = store
        self._groups: dict[str, dict[str, list[Series]]] = {}

    def get(self, metric: str, controller: str) -> list[Series]:
        """Return the series of one metric and controller."""
        groups = self._groups.get(metric)
        if groups is None:
            groups = self._groups[metric] = {}
            for series in self._store.get(metric):
                groups.setdefault(_label(series), []).append(series)
        return groups.get(controller, [])

    def names(self) -> list[str]:
        """Return the operator's controllers, those with the most samples first."""
        samples: dict[str, int] = {}
        for metric in _NAMED_BY:
            for series in self._store.get(metric):
                samples[_label(series)] = samples.get(_label(series), 0) + len(series.times)
        names = [name for name in samples if name and not name.startswith(_OWN_PREFIX)]
        return sorted(names, key=lambda name: (-samples[name], name))


_MAX_CONTROLLERS = 100
"""Several times as many as the largest operator has; more means that the label is not a controller."""


def controller_series(store: SeriesStore, instances: Instances) -> tuple[tuple["ControllerSeries", ...], int]:
    """Return the controllers in the samples by name, and the number of omitted ones."""
    grouped = SeriesByController(store)
    names = grouped.names()
    kept = sorted(names[:_MAX_CONTROLLERS])
    return tuple(ControllerSeries(name, grouped, instances) for name in kept), len(names) - len(kept)


class ControllerSeries:
    """Curves and gauges of one controller, for any window."""

    def __init__(self, name: str, grouped: SeriesByController, instances: Instances) -> None:
        self.name = name
        self._origin = grouped.origin

        def of(metric: str, **labels: str) -> list[Series]:
            return [
                series
                for series in grouped.get(metric, name)
                if all(series.labels.get(key) == value for key, value in labels.items())
            ]

        def curves(metric: str, **labels: str) -> list[Curve]:
            return [instances.curve(series) for series in of(metric, **labels)]

        self.adds = curves("workqueue_adds_total")
        self.all_adds = Curve.merge(self.adds)
        self.gets = curves("workqueue_queue_duration_seconds_count")
        self.wait = curves("workqueue_queue_duration_seconds_sum")
        self.work = curves("workqueue_work_duration_seconds_sum")
        self.done = curves("workqueue_work_duration_seconds_count")
        self.retries = curves("workqueue_retries_total")
        self.terminal = curves("controller_runtime_terminal_reconcile_errors_total")
        self.results = {
            result: curves("controller_runtime_reconcile_total", result=result)
            for result in ("success", "error", "requeue", "requeue_after")
        }
        self.errors = curves("controller_runtime_reconcile_errors_total") or self.results["error"]
        self.time = Histogram("controller_runtime_reconcile_time_seconds", of, instances)
        self._unfinished_each = instances.gauges(of("workqueue_unfinished_work_seconds"))
        self.unfinished = combine_gauges(self._unfinished_each)
        self.longest = combine_gauges(instances.gauges(of("workqueue_longest_running_processor_seconds")), max)
        self.active = instances.gauge(of("controller_runtime_active_workers"))
        self._workers_each = instances.gauges(of("controller_runtime_max_concurrent_reconciles"))
        self.workers = combine_gauges(self._workers_each)
        depth = of("workqueue_depth")
        self.depths = {
            priority: instances.gauge(series for series in depth if series.labels.get("priority", "") == priority)
            for priority in sorted({series.labels.get("priority", "") for series in depth})
        }
        self.depth = instances.gauge(depth)
        # Depth less active workers, each of which can block one key.
        busy = self.active if len(self.active.times) else self.workers
        self.backlog = busy
        if len(busy.times):
            self.backlog = self.depth.combine(busy, lambda keys, workers: max(0.0, keys - workers), 0.0)

    @property
    def numbered_priorities(self) -> bool:
        """Whether depth has priorities, which only the priority queue has."""
        return any(priority for priority in self.depths)

    def concurrency(self, window: Window) -> float | None:
        """Return the workers of one process, from the newest sample; None without a sample."""
        newest = [
            (times[-1], -values[-1])
            for times, values in (gauge.slice(window) for gauge in self._workers_each)
            if len(times)
        ]
        return -max(newest)[1] if newest else None

    def busy_seconds(self, window: Window) -> float | None:
        """Return busy worker seconds: completed work plus the change of unfinished work."""
        return self.busy_seconds_each((window.start, window.end))[0]

    def busy_seconds_each(self, times: Sequence[float]) -> list[float | None]:
        """Return busy worker seconds for each interval between consecutive times."""
        unfinished = [0.0] * len(times)
        for curve in self._unfinished_each:
            for index, value in enumerate(curve.get_each(times)):
                unfinished[index] += value or 0.0
        grown = map(sub, unfinished[1:], unfinished)
        seconds = map(sub, times[1:], times)
        intervals = zip(increases(self.work, times), grown, self.workers.last_each(times), seconds, strict=True)
        return [
            None if ended is None else min((workers or math.inf) * elapsed, max(0.0, ended + growth))
            for ended, growth, workers, elapsed in intervals
        ]

    def waiting_key_seconds(self, window: Window) -> float | None:
        """Return the total time that keys waited: the integral of depth.

        If no key waits at the end, the sum of queue durations contains all waits and is an upper bound.
        """
        mean = self.depth.mean(window)
        if mean is None:
            return None
        area = mean * window.seconds
        handed_out = increase(self.wait, window)
        if handed_out is not None and not self.depth.last(window):
            return min(area, handed_out) if self.depth.get(window.start) else handed_out
        return area

    def measure_backlog(self, window: Window) -> tuple[float | None, float | None]:
        """Return mean and peak of the backlog; from the counters if it came and went between two scrapes.

        A key waits for its own reconcile at most as long as that runs. All other waiting is backlog, which exists only
        while all workers are busy.
        """
        mean, peak = self.backlog.mean(window), self.backlog.peak(window)
        if peak != 0.0 or self.depth.get(window.start):
            return mean, peak
        busy_seconds, workers = self.busy_seconds(window), self.workers.last(window)
        if not (busy_seconds and workers):
            return mean, peak
        key_seconds = (increase(self.wait, window) or 0.0) - busy_seconds
        keys = key_seconds * workers / busy_seconds
        return (key_seconds / window.seconds, float(math.floor(keys))) if keys >= 1.0 else (mean, peak)

    def signals(self, window: Window, log: "LogShare") -> ControllerSignals:
        """Return all signals of this controller in one window."""
        make = SignalFactory(window, self._origin, self.name)
        return ControllerSignals(
            controller=self.name,
            **_make_workers(self, make, log),
            **_make_depths(self, make),
            depth_by_priority=tuple(_make_priorities(self, make)),
            **_make_times(self, make),
            **_make_results(self, make, log),
            **_make_keys(make, log),
            queue_wait_seconds_p99=make.missing(Unit.SECONDS),
            api_calls_per_reconcile=make.missing(Unit.COUNT),
            errors_since=find_onset(self.errors, window),
            scaling=(),
            concurrency_change=None,
        )

    def oldest_wait(self, window: Window) -> float | None:
        """Return the largest age in seconds of the oldest waiting key, for a first-in-first-out queue.

        At a scrape with depth D after A adds, the oldest waiting key is add number A - D + 1. A key that left between
        scrapes waited at least as long as the mean.
        """
        adds = self.all_adds
        if not len(adds.times):
            return None
        worst = None
        for time, depth in zip(*self.depth.slice(window), strict=True):
            age = 0.0 if depth < 1 else max(0.0, time - adds.find_time(adds.get(time) - depth + 1.0))
            worst = age if worst is None else max(worst, age)
        waited, count = increase(self.wait, window), increase(self.gets, window)
        return worst if worst is None or not waited or not count else max(worst, waited / count)

    def estimate_age(self, time: float, keys: float) -> float:
        """Return for how many seconds the oldest of some waiting keys has waited, if they are the latest to be added.

        The result is 0 without a waiting key, and if the metrics do not count the added keys.
        """
        if keys < 1.0 or not self.adds:
            return 0.0
        return time - self.all_adds.find_time(self.all_adds.get(time) - keys)

    def list_request_waits(self, times: Sequence[float]) -> list[float]:
        """Return how long a new key had to wait for a worker, for each interval between consecutive times.

        That is the age of the oldest key at the interval's end, which quick reconciles before it do not dilute, or the
        interval's mean if that is more. Keys of the initial list do not count, since new ones overtake them.
        """
        initial = self.depths.get(str(PRIORITY_INITIAL_LIST))
        overtaken = [0.0] * len(times) if initial is None else [keys or 0.0 for keys in initial.get_each(times)]
        waited, counts = increases(self.wait, times), increases(self.gets, times)
        busy = self.busy_seconds_each(times)
        waits = []
        for index, backlog in enumerate(self.backlog.last_each(times)):
            age = self.estimate_age(times[index + 1], (backlog or 0.0) - overtaken[index + 1])
            is_mean_valid = not (overtaken[index] or overtaken[index + 1])
            # A wait that exceeds the workers' busy time was one for the controller's start.
            mean = min(divide(waited[index], counts[index]) or 0.0, busy[index] or 0.0) if is_mean_valid else 0.0
            waits.append(max(age, mean))
        return waits

    def blocked_ratio(self, window: Window) -> float | None:
        """Return the share of scrapes at which keys waited although a worker was idle, twice in a row.

        Such keys wait for their own running reconcile, since an idle worker takes any other key immediately.
        """
        times, depths = self.depth.slice(window)
        if len(times) < 2 or not len(self.active.times):  # a pair of scrapes
            return None
        blocked = (
            depth > 0 and (self.active.get(time) or 0.0) < (self.workers.get(time) or 0.0)
            for time, depth in zip(times, depths, strict=True)
        )
        return sum(map(all, pairwise(blocked))) / (len(times) - 1)


@dataclass(frozen=True, slots=True)
class LogShare:
    """Figures of one controller in one window from log and arguments; None if unknown."""

    hottest_share: float | None
    keys: float | None
    control_flow_errors: int | None
    configured_concurrency: float | None = None
    concurrency_flag: str = "--reconcile-concurrency"


def _make_workers(series: ControllerSeries, make: SignalFactory, log: LogShare) -> dict[str, Signal]:
    window = make.window
    workers, busy = series.workers.last(window), series.busy_seconds(window)
    capacity = (workers or 0.0) * window.seconds
    stale = GAUGE_REFRESH_SECONDS * ((series.active.get(window.start) or 0.0) + (series.active.get(window.end) or 0.0))
    identity = "delta workqueue_work_duration_seconds_sum + delta workqueue_unfinished_work_seconds"
    return {
        "configured_concurrency": make.make(
            log.configured_concurrency,
            Unit.COUNT,
            log.concurrency_flag,
            reason="the operator's arguments are not known, or do not set it",
        ),
        "busy_worker_seconds": make.make(
            busy,
            Unit.WORKER_SECONDS,
            identity,
            low=None if busy is None else max(0.0, busy - stale),
            high=None if busy is None else busy + stale,
        ),
        **make.make_all(
            max_concurrent_reconciles=(workers, "last controller_runtime_max_concurrent_reconciles"),
            busy_workers_mean=(divide(busy, window.seconds), f"({identity}) / window"),
            active_workers_peak=(series.active.peak(window), "max controller_runtime_active_workers"),
            utilisation=(
                min(1.0, busy / capacity) if busy is not None and capacity else None,
                f"({identity}) / (controller_runtime_max_concurrent_reconciles x window)",
            ),
        ),
    }


def _make_depths(series: ControllerSeries, make: SignalFactory) -> dict[str, Signal]:
    window, depth = make.window, series.depth
    backlog_mean, backlog_peak = series.measure_backlog(window)
    first, last = depth.get(window.start) or 0.0, depth.last(window)
    less = "workqueue_depth over priorities less controller_runtime_active_workers"
    return {
        "depth_trend_per_second": make.rate(
            None if last is None else last - first, "change of workqueue_depth over the window"
        ),
        **make.make_all(
            depth_mean=(depth.mean(window), "mean of workqueue_depth summed over priorities"),
            depth_peak=(depth.peak(window), "max of workqueue_depth summed over priorities"),
            depth_end=(last, "last workqueue_depth summed over priorities"),
        ),
        **make.make_all(
            Quality.LOWER_BOUND,
            backlog_mean=(backlog_mean, f"mean of {less}"),
            backlog_peak=(backlog_peak, f"max of {less}"),
        ),
        **make.make_all(
            Quality.ESTIMATED,
            blocked_ratio=(
                series.blocked_ratio(window),
                "scrapes with workqueue_depth > 0 while controller_runtime_active_workers is below its maximum",
            ),
            waiting_key_seconds=(
                series.waiting_key_seconds(window),
                "integral of workqueue_depth over the window, or delta workqueue_queue_duration_seconds_sum",
            ),
            oldest_wait_seconds_peak=(
                series.oldest_wait(window),
                "largest first-in-first-out age from workqueue_adds_total and workqueue_depth",
            ),
        ),
    }


def _make_priorities(series: ControllerSeries, make: SignalFactory) -> Iterator[PriorityDepth]:
    for priority, gauge in series.depths.items():
        text = f'workqueue_depth{{priority="{priority}"}}'
        mean = make.make(gauge.mean(make.window), Unit.COUNT, f"mean of {text}")
        yield PriorityDepth(priority, mean, make.make(gauge.peak(make.window), Unit.COUNT, f"max of {text}"))


def _make_times(series: ControllerSeries, make: SignalFactory) -> dict[str, Signal]:
    window = make.window
    p99 = series.time.quantile(0.99, window)
    return {
        "queue_wait_seconds_mean": make.mean(
            increase(series.wait, window),
            increase(series.gets, window),
            "delta workqueue_queue_duration_seconds_sum / delta workqueue_queue_duration_seconds_count",
        ),
        "work_seconds_mean": make.mean(
            increase(series.work, window),
            increase(series.done, window),
            "delta workqueue_work_duration_seconds_sum / delta workqueue_work_duration_seconds_count",
        ),
        "reconcile_seconds_mean": make.mean(
            series.time.sum(window),
            series.time.count(window),
            "delta controller_runtime_reconcile_time_seconds_sum / delta of its _count",
        ),
        "reconcile_seconds_p99": make.make(
            None if p99 is None else p99.value,
            Unit.SECONDS,
            "0.99 quantile of controller_runtime_reconcile_time_seconds, interpolated in its bucket",
            quality=Quality.LOWER_BOUND if p99 is not None and p99.high is None else Quality.ESTIMATED,
            low=None if p99 is None else p99.low,
            high=None if p99 is None else p99.high,
        ),
        **make.make_all(
            Quality.LOWER_BOUND,
            longest_running_seconds=(series.longest.peak(window), "max workqueue_longest_running_processor_seconds"),
        ),
    }


def _make_results(series: ControllerSeries, make: SignalFactory, log: LogShare) -> dict[str, Signal]:
    window, total = make.window, "controller_runtime_reconcile_total"
    results = [count for curves in series.results.values() if (count := increase(curves, window)) is not None]
    done = sum(results) if results else increase(series.done or series.gets, window)
    failed, terminal = (f"controller_runtime_{kind}reconcile_errors_total" for kind in ("", "terminal_"))
    errors, on_purpose, net = increase(series.errors, window), log.control_flow_errors, None
    if errors is not None and done and on_purpose is not None:
        net = max(0.0, errors - on_purpose) / done
    return {
        "adds_per_second": make.rate(increase(series.adds, window), "rate of workqueue_adds_total"),
        "delayed_adds_per_second": make.rate(increase(series.retries, window), "rate of workqueue_retries_total"),
        "reconciles": make.make(done, Unit.COUNT, f"delta {total}"),
        "reconciles_per_second": make.rate(done, f"rate of {total}"),
        "error_ratio": make.ratio(errors, done, f"delta {failed} / delta {total}"),
        "error_ratio_net": make.make(
            net,
            Unit.RATIO,
            f"(delta {failed} - control-flow errors in the log) / delta {total}",
            quality=Quality.ESTIMATED,
            reason="no operator log: control-flow errors are not known"
            if on_purpose is None
            else "nothing was counted in the window",
        ),
        "errors_per_second": make.rate(errors, f"rate of {failed}"),
        "terminal_error_ratio": make.ratio(
            increase(series.terminal, window), done, f"delta {terminal} / delta {total}"
        ),
        "requeue_after_ratio": make.ratio(
            increase(series.results["requeue_after"], window),
            done,
            f'delta {total}{{result="requeue_after"}} / delta of all results',
        ),
    }


def _make_keys(make: SignalFactory, log: LogShare) -> dict[str, Signal]:
    reason, estimated, bound = "no operator log with objects in this window", Quality.ESTIMATED, Quality.LOWER_BOUND
    share, text = log.hottest_share, "busy time of the busiest object in the log"
    return {
        "hottest_key_share": make.make(share, Unit.RATIO, text, quality=estimated, reason=reason),
        "distinct_keys": make.make(log.keys, Unit.COUNT, "objects in the log", quality=bound, reason=reason),
    }
