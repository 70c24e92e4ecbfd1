"""Metrics of a work queue: those of controller-runtime, and further ones.

They count as in controller-runtime's ``pkg/controller/priorityqueue/metrics.go``. Durations are summed in integer
nanoseconds, so that sums are exact.
"""

from bisect import bisect_left
from collections.abc import Iterator

# Decades from 10 ns to 1000 s, upper bounds inclusive, as in controller-runtime.
DURATION_BOUNDS_NS = tuple(10**exponent for exponent in range(1, 13))
MAX_PRIORITIES = 25
EXCEEDED_CARDINALITY_LIMIT = "exceeded_cardinality_limit"


class DurationHistogram:
    """Histogram of durations with an exact sum in nanoseconds."""

    __slots__ = ("bounds_ns", "buckets", "sum_ns")

    def __init__(self, bounds_ns: tuple[int, ...] = DURATION_BOUNDS_NS) -> None:
        self.bounds_ns = bounds_ns
        self.buckets = [0] * (len(bounds_ns) + 1)
        self.sum_ns = 0

    @property
    def count(self) -> int:
        """Number of observations."""
        return sum(self.buckets)

    def observe(self, nanoseconds: int) -> None:
        """Count one duration; the last bucket has no upper bound."""
        self.buckets[bisect_left(self.bounds_ns, nanoseconds)] += 1
        self.sum_ns += nanoseconds

    def mean_seconds(self) -> float | None:
        """Return the mean in seconds, None without observations."""
        count = self.count
        return self.sum_ns / count / 1e9 if count else None

    def cumulative(self) -> Iterator[tuple[float, int]]:
        """Return upper bounds in seconds with cumulative counts, the last infinite."""
        running = 0
        for bound_ns, bucket in zip(self.bounds_ns, self.buckets, strict=False):
            running += bucket
            yield bound_ns / 1e9, running
        yield float("inf"), running + self.buckets[-1]


class PriorityCounters:
    """Counters of one priority; controller-runtime has only the depth.

    Attributes:
        depth: ready keys, including those blocked by their own reconcile.
        queue_ns: total time from ready to hand-off.
    """

    __slots__ = ("adds", "depth", "gets", "queue_ns")

    def __init__(self) -> None:
        self.depth = 0
        self.adds = 0
        self.gets = 0
        self.queue_ns = 0


class QueueMetrics:
    """All metrics of one queue.

    Attributes:
        by_priority: counters by label: the priority, or "" in a queue without priorities.
        retries: adds with a delay, also those discarded by a merge.
        discarded_delays: delays ignored because the key was already ready.
    """

    __slots__ = (
        "_capped",
        "_uncapped",
        "by_priority",
        "deduplicated_adds",
        "discarded_delays",
        "longest_running_ns",
        "queue_duration",
        "retries",
        "unfinished_work_ns",
        "work_duration",
    )

    def __init__(self) -> None:
        self.by_priority: dict[int | str, PriorityCounters] = {}
        self.retries = 0
        self.queue_duration = DurationHistogram()
        self.work_duration = DurationHistogram()
        self.unfinished_work_ns = 0
        self.longest_running_ns = 0
        self.deduplicated_adds = 0
        self.discarded_delays = 0
        self._capped: PriorityCounters | None = None
        self._uncapped: dict[int | str, PriorityCounters] = {}

    @property
    def adds(self) -> int:
        """Number of keys that became ready, not of add calls."""
        return sum(counters.adds for counters in self.by_priority.values())

    @property
    def gets(self) -> int:
        """Number of keys handed out."""
        return sum(counters.gets for counters in self.by_priority.values())

    @property
    def depth(self) -> dict[int | str, int]:
        """The depth gauge by label, without priorities that never had a ready key."""
        return {label: counters.depth for label, counters in self.by_priority.items()}

    def at(self, label: int | str) -> PriorityCounters:
        """Return the counters of one priority, with controller-runtime's label limit.

        From the 26th distinct priority on, all changes at any priority count under one placeholder label, including the
        removal of keys that were added under their own label: only sums over the label stay right.
        """
        if (counters := self._uncapped.get(label) or self._capped) is not None:
            return counters
        counters = PriorityCounters()
        if len(self.by_priority) == MAX_PRIORITIES:
            self._capped = counters
            # From now on no priority has its own label.
            self._uncapped = {}
            label = EXCEEDED_CARDINALITY_LIMIT
        else:
            self._uncapped[label] = counters
        self.by_priority[label] = counters
        return counters

    def count_ready(self, label: int | str) -> None:
        """Count one key that became ready."""
        counters = self._uncapped.get(label) or self.at(label)
        counters.adds += 1
        counters.depth += 1

    def raise_priority(self, before: int, after: int) -> None:
        """Move one ready key to a higher priority; its waiting time goes on."""
        self.at(before).depth -= 1
        self.at(after).depth += 1

    def count_handoff(self, label: int | str, waited_ns: int) -> None:
        """Count one hand-off."""
        counters = self._uncapped.get(label) or self.at(label)
        counters.depth -= 1
        counters.gets += 1
        counters.queue_ns += waited_ns
        duration = self.queue_duration
        duration.buckets[bisect_left(duration.bounds_ns, waited_ns)] += 1
        duration.sum_ns += waited_ns

    def refresh_unfinished(self, now_ns: int, started_ns: dict[str, int]) -> None:
        """Set both gauges of unfinished work; the real queue does so every 500 ms."""
        ages = [now_ns - began for began in started_ns.values()]
        self.unfinished_work_ns = sum(ages)
        self.longest_running_ns = max(ages, default=0)
