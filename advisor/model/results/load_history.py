"""Load over time: by key, by namespace and by priority.

A long history is joined from thousands of these values. They form no cycles, so the garbage collector skips them.
"""

from typing import Literal

import msgspec

from advisor.model.signal import Quality, Window


class KeyPast(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One key over a period.

    ``busy_share`` is its share of the busy worker time in the log, null without any; ``shares`` the same for each
    interval, ``rates`` its reconciles per second, null without series. ``writers`` are the field managers that wrote
    most to it while it was hot, the latest first. ``hot_seconds`` is how long it was hot, ``hot_since`` the first
    scrape of the present hot time, null if it is not hot now. ``hot_throughout`` means that it was hot since the first
    scrape, and perhaps before.
    """

    controller: str
    namespace: str
    name: str
    busy_seconds: float
    busy_share: float | None
    reconciles: float
    errors: float
    conflicts: float
    writers: tuple[str, ...]
    hot_seconds: float
    hot_since: float | None
    hot_throughout: bool
    shares: tuple[float | None, ...]
    rates: tuple[float | None, ...]
    loop: str = ""  # the step and the driver of its latest loop; a key in a loop counts as hot

    @property
    def was_hot(self) -> bool:
        """Whether it was hot at any time of the period."""
        return self.hot_seconds > 0.0 or self.hot_since is not None


class OtherPast(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Sum of all keys of a controller without series of their own.

    ``largest_busy_seconds`` is the upper bound for each of them since the watcher started. ``unattributed_seconds`` is
    reconcile time without log lines, which may belong to any key. Both are null if unknown.
    """

    controller: str
    busy_seconds: float
    busy_share: float | None
    reconciles: float
    errors: float
    conflicts: float
    largest_busy_seconds: float | None
    unattributed_seconds: float | None


class NamespacePast(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One namespace. The busy time is that of all its keys, if the watcher counts it; the rest is of its top keys."""

    namespace: str
    keys: int
    busy_seconds: float
    busy_share: float | None
    reconciles: float
    errors: float
    conflicts: float


class KeyHistory(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Load by key and namespace, the largest first.

    ``window`` is from the first to the last scrape. ``bounds`` are Unix seconds; interval i of ``shares`` and ``rates``
    is between bounds i and i + 1. ``keys_left_out`` is the number of keys with series that are not in ``keys``, but in
    all sums. ``log_lag_seconds`` is the watcher's delay behind the log at the last scrape, ``series_dropped`` the
    number of series that it omitted.
    """

    window: Window
    scrapes: int
    bounds: tuple[float, ...]
    busy_seconds: float
    keys: tuple[KeyPast, ...]
    keys_left_out: int
    others: tuple[OtherPast, ...]
    namespaces: tuple[NamespacePast, ...]
    log_lag_seconds: float | None
    series_dropped: float | None


class Buckets(msgspec.Struct, frozen=True, gc=False):
    """A histogram: the number of observations up to each bound, and last the number of all."""

    bounds_seconds: tuple[float, ...]
    counts: tuple[float, ...]


class QueueWork(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """What the workers did for a queue, or for one of its priorities; null or empty where it is unknown."""

    reconciles: float | None = None
    errors: float | None = None
    active_mean: float | None = None
    wait_buckets: Buckets | None = None
    time_buckets: Buckets | None = None  # of reconciles
    actives: tuple[float | None, ...] = ()  # the mean number of active workers in each interval
    p95_waits: tuple[float | None, ...] = ()


class PriorityPast(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One priority of one controller's queue; "" is the classic queue, which has none.

    Null is unknown: for a queue with several priorities the operator exposes only the depth. ``now`` is the last
    scrape. ``served`` is the number of keys given to workers, ``wait_seconds_mean`` their queue wait.
    ``starved_seconds`` is how long its oldest key waited while workers took almost only keys of higher priority, and
    ``is_starving`` whether that is still so. ``depth_error`` is the difference to the operator's own depth at the last
    scrape. ``depths`` and ``oldest`` are the maximum, ``waits`` the mean of each interval.
    """

    priority: str
    quality: Quality
    depth_now: float | None
    depth_peak: float | None
    blocked_now: float | None
    active_now: float | None
    wait_seconds_mean: float | None
    oldest_now_seconds: float | None
    oldest_peak_seconds: float | None
    served: float | None
    served_share: float | None
    starved_seconds: float
    is_starving: bool
    depth_error: float | None
    depths: tuple[float | None, ...]
    waits: tuple[float | None, ...]
    oldest: tuple[float | None, ...]
    work: QueueWork = QueueWork()


class ControllerPriorities(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The queue of one controller: its priorities, the highest first, and the mean wait.

    ``origin`` is the source of the figures: the operator, or the watcher's model of its queue. An operator in
    Prometheus has no ``priorities``. ``limits`` has the number of workers in each interval, if the source shows it.
    ``unlogged`` is the part of ``work`` that the operator's log lacks. Its priorities and its waits are unknown.
    """

    controller: str
    origin: Literal["operator", "sidecar"]
    wait_seconds_mean: float | None
    served: float | None
    waits: tuple[float | None, ...]
    priorities: tuple[PriorityPast, ...]
    depth_peak: float | None = None
    depths: tuple[float | None, ...] = ()
    limits: tuple[float | None, ...] = ()
    work: QueueWork = QueueWork()
    unlogged: QueueWork | None = None


class PriorityHistory(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Queues of all controllers that had a key, by name.

    ``window`` is from the first to the last scrape. ``bounds`` are Unix seconds; interval i is between bounds i and
    i + 1.
    """

    window: Window
    scrapes: int
    bounds: tuple[float, ...]
    controllers: tuple[ControllerPriorities, ...]
