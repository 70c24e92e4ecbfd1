"""Immutable views of the observed operator."""

from dataclasses import dataclass, field

import msgspec

from advisor.model.inputs.work import HotPeriod
from advisor.model.signal import Quality
from advisor.sidecar.runtime.metrics import HistogramSnapshot
from advisor.simulator.queueing.types import to_ns

DURATION_BOUNDS_NS = tuple(map(to_ns, (0.001, 0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 10.0, 30.0, 60.0, 300.0, 600.0)))
"""Buckets of the sidecar's own durations, 1 ms to 600 s."""


class Reconcile(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One ended reconcile of the KubeRay operator, from its log.

    Its end may be that of its last line; its duration is then a lower bound.
    """

    controller: str
    key: str
    began: float
    ended: float
    failed: bool = False
    conflict: bool = False
    pods_created: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class PriorityView:
    """One priority of one controller's queue.

    Attributes:
        depth: ready keys, including blocked ones; None without watches.
        active_workers: reconciles whose end is not known yet. Without a verbose log, most of them are over.
        depth_error: `depth` minus the operator's own gauge at the last scrape, before any correction, or None.
    """

    depth: int | None
    adds: int
    active_workers: int
    oldest_ready_seconds: float | None
    blocked_keys: int
    wait: HistogramSnapshot
    time: HistogramSnapshot
    results: dict[str, int]
    depth_error: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class BusyView:
    """How busy the workers of one controller are, by priority label. A missing priority has had no work.

    Attributes:
        workers: the active workers.
        quality: the quality of ``workers``.
        seconds: the busy time so far; empty until the operator has been scraped twice.
    """

    workers: dict[str, float]
    quality: Quality
    seconds: dict[str, float]

    @classmethod
    def count_open(cls, by_priority: dict[str, PriorityView]) -> "BusyView":
        """Return the active workers according to a verbose log, in which each open reconcile really runs."""
        workers = {label: float(level.active_workers) for label, level in by_priority.items()}
        return cls(workers=workers, quality=Quality.EXACT, seconds={})


@dataclass(frozen=True, slots=True, kw_only=True)
class ShadowView:
    """One controller of the KubeRay operator.

    Attributes:
        queue_quality: quality of depth, adds, waits, blocked keys and ages.
        time_quality: quality of reconcile times.
        unattributed_seconds: reconcile time in the operator's metrics that is missing in its log, which any key may
            have had; None if unknown.
        unlogged_results: reconciles in the operator's metrics that are missing in its log, by result.
    """

    controller: str
    by_priority: dict[str, PriorityView]
    queue_quality: Quality
    time_quality: Quality
    busy: BusyView
    unattributed_seconds: float | None = None
    unlogged_results: dict[str, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyTotal:
    """Totals of a top key since it became one, or of all other keys (key "")."""

    controller: str
    key: str
    busy_seconds: float
    reconciles: int
    errors: int
    conflicts: int


@dataclass(frozen=True, slots=True, kw_only=True)
class KeysView:
    """Totals of the top keys, and of all others by controller.

    ``error_seconds`` is an upper bound of any other key's busy time.
    """

    totals: tuple[KeyTotal, ...]
    rest: tuple[KeyTotal, ...]
    error_seconds: dict[str, float]
    namespace_seconds: tuple[tuple[str, float], ...] = ()  # the busy time of the top namespaces, the largest first


@dataclass(frozen=True, slots=True, kw_only=True)
class HotKey:
    """A key that currently takes most of a controller's worker time.

    Attributes:
        writer: the field manager that writes to it most, "" if unknown.
    """

    controller: str
    key: str
    writer: str
    busy_share: float
    since: float

    @classmethod
    def from_period(cls, period: HotPeriod, busy_share: float) -> "HotKey":
        """Return the view of a period that lasts."""
        controller, namespace, name = period.key
        key = f"{namespace}/{name}"
        return cls(controller=controller, key=key, writer=period.writer, busy_share=busy_share, since=period.found_at)


@dataclass(frozen=True, slots=True, kw_only=True)
class PeaksView:
    """Largest values in the scrapes of the last minute, by controller."""

    depth: dict[str, float] = field(default_factory=dict)
    active_workers: dict[str, float] = field(default_factory=dict)
    longest_running_seconds: dict[str, float] = field(default_factory=dict)
