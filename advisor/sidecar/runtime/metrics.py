"""Metrics of a controller: a consistent snapshot, and its samples for Prometheus.

Names, types, labels, help and bounds are those of controller-runtime (``pkg/internal/controller/metrics`` and
``pkg/internal/metrics``).
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import accumulate
from typing import Literal

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily
from prometheus_client.metrics_core import Metric

from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.controller_loop import ControllerLoop
from advisor.simulator.queueing.metrics import DURATION_BOUNDS_NS, DurationHistogram
from advisor.simulator.queueing.outcome import Result
from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND


@dataclass(frozen=True, slots=True)
class HistogramSnapshot:
    """A histogram at one time.

    Attributes:
        bounds_ns: inclusive upper bounds in nanoseconds; the last bucket has none.
        buckets: observations by bucket, not cumulative.
    """

    bounds_ns: tuple[int, ...]
    buckets: tuple[int, ...]
    sum_ns: int

    @classmethod
    def from_histogram(cls, histogram: DurationHistogram) -> "HistogramSnapshot":
        """Copy a histogram."""
        return cls(histogram.bounds_ns, tuple(histogram.buckets), histogram.sum_ns)

    def cumulative(self) -> Iterator[tuple[str, float]]:
        """Return values of the label `le` with cumulative counts."""
        return zip(_bounds(self.bounds_ns), map(float, accumulate(self.buckets)), strict=True)


@cache
def _bounds(bounds_ns: tuple[int, ...]) -> tuple[str, ...]:
    """Return bounds in seconds, formatted as by Go's Prometheus client.

    So `sum by (le)` works together with an operator's series. Two of the decades are not round, as controller-runtime
    computes them by repeated multiplication.
    """
    if bounds_ns == DURATION_BOUNDS_NS:
        seconds = [10e-9]
        while len(seconds) < len(bounds_ns):
            seconds.append(seconds[-1] * 10)
    else:
        seconds = [bound_ns / NANOSECONDS_PER_SECOND for bound_ns in bounds_ns]
    return (*(repr(bound).removesuffix(".0") for bound in seconds), "+Inf")


@dataclass(frozen=True, slots=True)
class PrioritySnapshot:
    """Ready keys of one `priority` label, and keys that became ready."""

    depth: int
    adds: int


@dataclass(frozen=True, slots=True)
class ControllerSnapshot:
    """A controller and its queue, as `ControllerMetrics` and `QueueMetrics`."""

    name: str
    by_priority: dict[str, PrioritySnapshot]
    retries: int
    queue_duration: HistogramSnapshot
    work_duration: HistogramSnapshot
    unfinished_work_ns: int
    longest_running_ns: int
    max_concurrent_reconciles: int
    active_workers: int
    reconciles: dict[Result, int]
    errors: int
    terminal_errors: int
    panics: int
    timeouts: int
    reconcile_time: HistogramSnapshot

    @classmethod
    def take(cls, loop: ControllerLoop) -> "ControllerSnapshot":
        """Copy a controller's state, which must not change meanwhile."""
        queue, metrics = loop.queue.metrics, loop.metrics
        by_priority = {
            str(label): PrioritySnapshot(level.depth, level.adds) for label, level in queue.by_priority.items()
        }
        if isinstance(loop.queue, ClassicQueue):
            # The real queue creates this series at its start.
            by_priority.setdefault("", PrioritySnapshot(0, 0))
        return cls(
            name=loop.name,
            by_priority=by_priority,
            retries=queue.retries,
            queue_duration=HistogramSnapshot.from_histogram(queue.queue_duration),
            work_duration=HistogramSnapshot.from_histogram(queue.work_duration),
            unfinished_work_ns=queue.unfinished_work_ns,
            longest_running_ns=queue.longest_running_ns,
            max_concurrent_reconciles=metrics.max_concurrent_reconciles,
            active_workers=metrics.active_workers,
            reconciles=metrics.reconciles,
            errors=metrics.errors,
            terminal_errors=metrics.terminal_errors,
            panics=metrics.panics,
            timeouts=metrics.timeouts,
            reconcile_time=HistogramSnapshot.from_histogram(metrics.reconcile_time),
        )


@dataclass(frozen=True, slots=True)
class Family:
    """One metric family."""

    name: str
    type: Literal["counter", "gauge", "histogram"]
    help: str
    labels: tuple[str, ...]

    def empty(self) -> CounterMetricFamily | GaugeMetricFamily | HistogramMetricFamily:
        """Return the family without samples."""
        if self.type == "counter":
            return CounterMetricFamily(self.name, self.help, labels=self.labels)
        if self.type == "gauge":
            return GaugeMetricFamily(self.name, self.help, labels=self.labels)
        return HistogramMetricFamily(self.name, self.help, labels=self.labels)


_QUEUE = ("name", "controller")
_CONTROLLER = ("controller",)

DEPTH = Family(
    "workqueue_depth",
    "gauge",
    "Current depth of workqueue by workqueue and priority",
    ("name", "controller", "priority"),
)
ADDS = Family("workqueue_adds_total", "counter", "Total number of adds handled by workqueue", _QUEUE)
RETRIES = Family(
    "workqueue_retries_total",
    "counter",
    "Total number of items added to the workqueue with a non-zero delay "
    "(rate-limited requeues, explicit RequeueAfter or AddAfter calls)",
    _QUEUE,
)
QUEUE_DURATION = Family(
    "workqueue_queue_duration_seconds",
    "histogram",
    "How long in seconds an item stays in workqueue before being requested",
    _QUEUE,
)
WORK_DURATION = Family(
    "workqueue_work_duration_seconds",
    "histogram",
    "How long in seconds processing an item from workqueue takes.",
    _QUEUE,
)
UNFINISHED_WORK = Family(
    "workqueue_unfinished_work_seconds",
    "gauge",
    "How many seconds of work has been done that is in progress and hasn't been observed by work_duration. "
    "Large values indicate stuck threads. One can deduce the number of stuck threads by observing the rate at which "
    "this increases.",
    _QUEUE,
)
LONGEST_RUNNING = Family(
    "workqueue_longest_running_processor_seconds",
    "gauge",
    "How many seconds has the longest running processor for workqueue been running.",
    _QUEUE,
)
RECONCILES = Family(
    "controller_runtime_reconcile_total",
    "counter",
    "Total number of reconciliations per controller",
    ("controller", "result"),
)
RECONCILE_ERRORS = Family(
    "controller_runtime_reconcile_errors_total",
    "counter",
    "Total number of reconciliation errors per controller",
    _CONTROLLER,
)
TERMINAL_RECONCILE_ERRORS = Family(
    "controller_runtime_terminal_reconcile_errors_total",
    "counter",
    "Total number of terminal reconciliation errors per controller",
    _CONTROLLER,
)
RECONCILE_PANICS = Family(
    "controller_runtime_reconcile_panics_total",
    "counter",
    "Total number of reconciliation panics per controller",
    _CONTROLLER,
)
RECONCILE_TIMEOUTS = Family(
    "controller_runtime_reconcile_timeouts_total",
    "counter",
    "Total number of reconciliation timeouts per controller",
    _CONTROLLER,
)
RECONCILE_TIME = Family(
    "controller_runtime_reconcile_time_seconds",
    "histogram",
    "Length of time per reconciliation per controller",
    _CONTROLLER,
)
MAX_CONCURRENT_RECONCILES = Family(
    "controller_runtime_max_concurrent_reconciles",
    "gauge",
    "Maximum number of concurrent reconciles per controller",
    _CONTROLLER,
)
ACTIVE_WORKERS = Family(
    "controller_runtime_active_workers", "gauge", "Number of currently used workers per controller", _CONTROLLER
)


class Families:
    """Collects samples by family."""

    def __init__(self, families: Iterable[Family]) -> None:
        self._metrics = {family.name: family.empty() for family in families}

    def add(self, family: Family, labels: Sequence[str], value: float) -> None:
        """Add a sample of a counter or gauge."""
        metric = self._metrics[family.name]
        if isinstance(metric, HistogramMetricFamily):
            raise TypeError(f"{family.name} is a histogram")
        metric.add_metric(labels, value)

    def observe(self, family: Family, labels: Sequence[str], histogram: HistogramSnapshot) -> None:
        """Add the samples of a histogram."""
        metric = self._metrics[family.name]
        if not isinstance(metric, HistogramMetricFamily):
            raise TypeError(f"{family.name} is not a histogram")
        metric.add_metric(labels, list(histogram.cumulative()), histogram.sum_ns / NANOSECONDS_PER_SECOND)

    @property
    def series(self) -> int:
        """Number of samples."""
        return sum(len(metric.samples) for metric in self._metrics.values())

    def drop(self, family: Family) -> None:
        """Remove all samples of a family."""
        self._metrics[family.name].samples.clear()

    def drop_buckets(self, spared: Iterable[Family] = ()) -> None:
        """Remove all histogram buckets but the ``+Inf`` ones, and those of the spared families."""
        spared_names = {family.name for family in spared}
        for name, metric in self._metrics.items():
            if isinstance(metric, HistogramMetricFamily) and name not in spared_names:
                metric.samples[:] = [sample for sample in metric.samples if sample.labels.get("le", "+Inf") == "+Inf"]

    def __iter__(self) -> Iterator[Metric]:
        """Return the families that have samples."""
        return (metric for metric in self._metrics.values() if metric.samples)


def add_controller(families: Families, snapshot: ControllerSnapshot) -> None:
    """Add all samples of one controller."""
    name = snapshot.name
    queue, controller = (name, name), (name,)
    for priority, level in snapshot.by_priority.items():
        families.add(DEPTH, (*queue, priority), level.depth)
    families.add(ADDS, queue, sum(level.adds for level in snapshot.by_priority.values()))
    families.add(RETRIES, queue, snapshot.retries)
    families.observe(QUEUE_DURATION, queue, snapshot.queue_duration)
    families.observe(WORK_DURATION, queue, snapshot.work_duration)
    families.add(UNFINISHED_WORK, queue, snapshot.unfinished_work_ns / NANOSECONDS_PER_SECOND)
    families.add(LONGEST_RUNNING, queue, snapshot.longest_running_ns / NANOSECONDS_PER_SECOND)
    for result, count in snapshot.reconciles.items():
        families.add(RECONCILES, (name, result.value), count)
    families.add(RECONCILE_ERRORS, controller, snapshot.errors)
    families.add(TERMINAL_RECONCILE_ERRORS, controller, snapshot.terminal_errors)
    families.add(RECONCILE_PANICS, controller, snapshot.panics)
    families.add(RECONCILE_TIMEOUTS, controller, snapshot.timeouts)
    families.observe(RECONCILE_TIME, controller, snapshot.reconcile_time)
    families.add(MAX_CONCURRENT_RECONCILES, controller, snapshot.max_concurrent_reconciles)
    families.add(ACTIVE_WORKERS, controller, snapshot.active_workers)
