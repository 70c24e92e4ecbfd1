"""Decides when a logged reconcile has freed its worker, and measures the time that is missing in the log.

With verbose logs starts and ends are exact. At info level KubeRay has no common last line of a reconcile. So it counts
as ended when its key or its worker starts the next one, when a scrape shows fewer busy workers, or some time after a
line that is usually the last. Its duration is then a lower bound.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from math import isfinite
from types import MappingProxyType

import msgspec

from advisor.delay.reconciles import LoggedReconcile, ReconcileAssembler
from advisor.knowledge.defaults import RAYJOB_POLL_SECONDS, RAYSERVICE_POLL_SECONDS
from advisor.model.inputs.source_data import LogRecord
from advisor.model.inputs.work import Key
from advisor.signals.samples.instances import LEASE
from advisor.sources.logs.operator_log import BACKOFF
from advisor.sources.metrics.exposition_parser import Sample


@dataclass(frozen=True, slots=True, kw_only=True)
class Gauges:
    """One controller's metrics in one scrape; None for missing ones."""

    depths: Mapping[str, float] = field(default_factory=dict)
    active_workers: float | None = None
    max_workers: float | None = None
    reconcile_seconds: float | None = None
    results: Mapping[str, float] = field(default_factory=dict)
    """Reconciles since the operator's start, by result."""
    unfinished_seconds: float = 0.0
    """Sum of the ages of the running reconciles."""
    longest_seconds: float = 0.0
    """Age of the oldest running reconcile."""
    process_started_at: float | None = None


_FIELDS = MappingProxyType(
    {
        "controller_runtime_active_workers": "active_workers",
        "controller_runtime_max_concurrent_reconciles": "max_workers",
        "controller_runtime_reconcile_time_seconds_sum": "reconcile_seconds",
        "workqueue_unfinished_work_seconds": "unfinished_seconds",
        "workqueue_longest_running_processor_seconds": "longest_seconds",
    }
)
_DEPTH = "workqueue_depth"
_RECONCILES = "controller_runtime_reconcile_total"
_PROCESS_START = "process_start_time_seconds"
GAUGE_NAMES = frozenset({*_FIELDS, _DEPTH, _RECONCILES})
"""Names of the metrics by controller in `Gauges`."""


def is_standby(samples: Iterable[Sample]) -> bool:
    """Whether a scrape is of a replica that takes part in leader election, and does not lead."""
    leases = [sample.value for sample in samples if sample.name == LEASE]
    return bool(leases) and not any(leases)


def parse_gauges(samples: Iterable[Sample]) -> Mapping[str, Gauges]:
    """Return the gauges by controller; ignores other samples and non-finite values."""
    values: dict[str, dict[str, float]] = {}
    depths: dict[str, dict[str, float]] = {}
    results: dict[str, dict[str, float]] = {}
    process_started_at = None
    for sample in samples:
        if sample.name == _PROCESS_START and isfinite(sample.value):
            process_started_at = sample.value
        if sample.name not in GAUGE_NAMES or not isfinite(sample.value):
            continue
        labels = dict(sample.labels)
        name = labels.get("controller") or labels.get("name")
        if not name:
            continue
        if sample.name == _DEPTH:
            depths.setdefault(name, {})[labels.get("priority", "")] = sample.value
        elif sample.name == _RECONCILES:
            results.setdefault(name, {})[labels.get("result", "")] = sample.value
        else:
            values.setdefault(name, {})[_FIELDS[sample.name]] = sample.value
    return {
        name: Gauges(
            depths=depths.get(name, {}),
            results=results.get(name, {}),
            process_started_at=process_started_at,
            **values.get(name, {}),
        )
        for name in values.keys() | depths.keys() | results.keys()
    }


_LAST_LINE_SECONDS = 1.0
"""After a line that is usually the last: time for the status update, whose error would be logged."""
_FRESH_SECONDS = 15.0
"""How long the number of busy workers in a scrape is used."""
_SILENT_SECONDS = 30.0
"""A reconcile without a line for this time counts as ended, if there are other open ones."""
_LATE_SECONDS = 300.0
"""How long a late error of a reconcile that counts as ended is accepted."""
_POLLING = {"rayjob": RAYJOB_POLL_SECONDS, "rayservice": RAYSERVICE_POLL_SECONDS}
"""Requeue delay of reconciles that log no other (KubeRay ``rayjob_controller.go``, ``rayservice_controller.go``)."""


class ReconcileStarted(msgspec.Struct, frozen=True, gc=False):
    """Start of a reconcile; `time` is that of its first line unless exact."""

    time: float
    controller: str
    key: str
    exact: bool


class ReconcileEnded(msgspec.Struct, frozen=True, gc=False):
    """End of a reconcile.

    Attributes:
        time: Unix time of its end, or of its last line.
        likely_time: its most likely end, between ``time`` and the next start of its worker.
        requeue_seconds: delay until its key is queued again; None without a requeue or with back-off.
        late: whether it was reported before, without its error.
        is_inferred: no line says that it has ended.
    """

    began: ReconcileStarted
    time: float
    likely_time: float
    exact: bool
    failed: bool = False
    conflict: bool = False
    requeue_seconds: float | None = None
    backoff: bool = False
    pods_created: int = 0
    late: bool = False
    is_inferred: bool = False

    @property
    def result(self) -> str:
        """Value of the label `result` of `controller_runtime_reconcile_total`."""
        if self.failed:
            return "error"
        if self.requeue_seconds is not None:
            return "requeue_after"
        return "requeue" if self.backoff else "success"


class _Open(msgspec.Struct):
    """A reconcile that counts as in progress."""

    began: ReconcileStarted
    logged: LoggedReconcile
    poll_seconds: float | None = None  # its requeue delay, unless it logs another
    running_at: float = 0.0  # the time of the last scrape at which it still ran

    @property
    def last(self) -> float:
        """Unix time of its last line."""
        return self.logged.last_line

    @property
    def is_long(self) -> bool:
        """Whether a scrape has shown that it still ran long after its last line."""
        return self.running_at > self.logged.last_line + _LAST_LINE_SECONDS


@dataclass(slots=True)
class _Controller:
    """Open reconciles of one controller by key, in the order of their last lines."""

    workers: int | None = None
    assembler: ReconcileAssembler = field(default_factory=ReconcileAssembler)
    open: dict[Key, _Open] = field(default_factory=dict)
    forgotten_at: float = 0.0
    active_workers: float | None = None
    active_time: float = 0.0
    is_exact: bool = False
    tail_seconds: float = 0.0

    def close(self, reconcile: _Open, time: float) -> ReconcileEnded:
        """End a reconcile at its likely time."""
        del self.open[reconcile.logged.key]
        return _make_end(reconcile, max(reconcile.last, time))

    def estimate_end(self, reconcile: _Open, now: float) -> float:
        """Return when a reconcile that is over by now has most likely ended."""
        tail_seconds = 0.0 if reconcile.logged.seems_ended else self.tail_seconds
        return min(now, max(reconcile.last, reconcile.running_at) + tail_seconds)

    def forget(self, now: float) -> None:
        """Drop the ended reconciles that can get no late error any more; it acts only now and then."""
        if abs(now - self.forgotten_at) >= _SILENT_SECONDS:
            self.forgotten_at = now
            self.assembler.forget_before(min([now - _LATE_SECONDS, *(running.last for running in self.open.values())]))


class ReconcileTracker:
    """Converts log records to starts and ends of reconciles; needs them in log order.

    Args:
        is_finished: says for a controller and a key whether the object has finished, so that it is polled no more.
    """

    def __init__(self, is_finished: Callable[[str, str], bool] = lambda _controller, _key: False) -> None:
        self._is_finished = is_finished
        self._controllers: defaultdict[str, _Controller] = defaultdict(_Controller)

    def in_progress(self) -> Iterator[tuple[ReconcileStarted, float]]:
        """Yield the open reconciles with the time of their last line."""
        for controller in self._controllers.values():
            for reconcile in controller.open.values():
                yield reconcile.began, reconcile.last

    def is_exact(self, controller: str) -> bool:
        """Return whether the last start came from a verbose log line."""
        state = self._controllers.get(controller)
        return state is not None and state.is_exact

    def set_workers(self, controller: str, workers: int) -> None:
        """Set the number of workers of a controller."""
        self._controllers[controller].workers = workers

    def restart(self, controller: str | None = None) -> None:
        """Drop the open reconciles of a restarted controller, or of all."""
        for name in [controller] if controller is not None else list(self._controllers):
            self._controllers.pop(name, None)

    def take(self, record: LogRecord) -> Iterator[ReconcileStarted | ReconcileEnded]:
        """Process a record and yield the starts and ends that follow from it."""
        if not record.name or not record.reconcile_id:
            return
        controller = self._controllers[record.controller]
        logged = controller.assembler.add(record)
        # Put back below, as they are in the order of their last lines.
        reconcile = controller.open.pop(logged.key, None)
        if logged.is_new:
            if reconcile is not None:
                yield _make_end(reconcile, reconcile.last)
            yield from _free_worker(controller, record.time)
            reconcile, controller.is_exact = self._open(logged), logged.is_exact
            yield reconcile.began
        if reconcile is None:  # it counts as ended, and only its error still matters
            if record is logged.error:
                yield _make_end(self._open(logged), record.time, late=True)
        elif logged.has_ended:
            yield _make_end(reconcile, reconcile.last)
        else:
            controller.open[logged.key] = reconcile

    def _open(self, logged: LoggedReconcile) -> _Open:
        controller, namespace, name = logged.key
        key = f"{namespace}/{name}"
        poll_seconds = None if self._is_finished(controller, key) else _POLLING.get(controller)
        return _Open(ReconcileStarted(logged.began, controller, key, logged.is_exact), logged, poll_seconds)

    def add_scrape(
        self,
        time: float,
        controller: str,
        active_workers: float,
        running: Collection[str] = (),
        tail_seconds: float = 0.0,
    ) -> Iterator[ReconcileEnded]:
        """End the oldest reconciles if more are open than a scrape shows busy workers.

        The keys in ``running`` are spared. ``tail_seconds`` is how long a reconcile goes on after its last line.
        """
        state = self._controllers.get(controller)
        if state is None:
            return
        state.active_workers, state.active_time = active_workers, time
        state.tail_seconds = tail_seconds
        surplus = len(state.open) - round(active_workers)
        for reconcile in list(state.open.values()):
            if reconcile.began.key in running:
                reconcile.running_at = time
                continue
            if surplus <= 0 or reconcile.last > time:
                continue
            # A reconcile with an exact start gets an exact end, unless that line was lost.
            if not reconcile.began.exact or time - reconcile.last > _SILENT_SECONDS:
                surplus -= 1
                yield state.close(reconcile, state.estimate_end(reconcile, time))

    def tick(self, now: float) -> Iterator[ReconcileEnded]:
        """End reconciles without new lines, unless the last scrape showed as many busy workers."""
        for controller in self._controllers.values():
            fresh = now - controller.active_time < _FRESH_SECONDS
            busy = controller.active_workers if fresh and controller.active_workers is not None else 0
            for reconcile in list(controller.open.values()):
                silent = now - reconcile.last
                if silent < _LAST_LINE_SECONDS or len(controller.open) <= busy:
                    break
                if reconcile.began.exact or (fresh and reconcile.is_long):
                    continue
                if reconcile.logged.seems_ended or silent > _SILENT_SECONDS:
                    yield controller.close(reconcile, controller.estimate_end(reconcile, now))
            controller.forget(now)


def _free_worker(controller: _Controller, time: float) -> Iterator[ReconcileEnded]:
    """Free a worker for a new start: end the reconciles that are most likely to have finished."""
    while controller.workers is not None and len(controller.open) >= controller.workers:
        yield controller.close(_find_likeliest_ended(controller.open.values()), time)


def _find_likeliest_ended(reconciles: Collection[_Open]) -> _Open:
    """Return the first one with a usual last line, or else the longest silent one; long ones come last."""
    for reconcile in reconciles:
        if reconcile.logged.seems_ended and not reconcile.is_long:
            return reconcile
    return next((reconcile for reconcile in reconciles if not reconcile.is_long), next(iter(reconciles)))


def _make_end(reconcile: _Open, likely_time: float, *, late: bool = False) -> ReconcileEnded:
    logged = reconcile.logged
    failed, requeue = logged.error is not None, logged.requeue
    requeue_seconds = reconcile.poll_seconds if requeue is None else requeue.delay_seconds
    return ReconcileEnded(
        began=reconcile.began,
        time=reconcile.last,
        likely_time=likely_time,
        exact=reconcile.began.exact,
        failed=failed,
        conflict=logged.has_conflict,
        requeue_seconds=None if failed else requeue_seconds,
        backoff=failed or (requeue is not None and requeue.detail == BACKOFF),
        pods_created=logged.pods_created,
        late=late,
        is_inferred=not logged.has_ended,
    )


class UnattributedTime:
    """Compares a controller's reconcile time in its metrics with that in the log."""

    def __init__(self) -> None:
        self._spanned = 0.0
        self._own: float | None = None
        self._own_total: float | None = None

    def end_reconcile(self, event: ReconcileEnded) -> None:
        """Add an ended reconcile; ignored before the first scrape."""
        if self._own is not None and not event.late:
            self._spanned += max(0.0, event.time - event.began.time)

    def add_scrape(self, gauges: Gauges) -> None:
        """Add the operator's own total, which falls after a restart."""
        total = gauges.reconcile_seconds
        if total is None:
            return
        if self._own is not None:
            self._own_total = (self._own_total or 0.0) + (total - self._own if total >= self._own else total)
        self._own = total

    @property
    def unattributed_seconds(self) -> float | None:
        """Reconcile time missing in the log, None before the second scrape."""
        return None if self._own_total is None else max(0.0, self._own_total - self._spanned)
