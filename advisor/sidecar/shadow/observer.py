"""Combines log, watches and scrapes into one view of the KubeRay operator.

Threads add events in any order. A reorder buffer holds them until `advance` processes them in order of time. Views are
copied under the same lock, so they are consistent.
"""

import threading
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from heapq import heappop, heappush
from itertools import count
from operator import add, itemgetter
from typing import Generic, TypeVar

from advisor.model.inputs.source_data import LogRecord
from advisor.model.inputs.work import Work
from advisor.model.signal import Quality
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.keys.hot_keys import HotKeyWriters
from advisor.sidecar.keys.key_state import NOTED_SUBJECTS, KeyState, KeyStateView
from advisor.sidecar.keys.top_key_tracker import TopKeyTracker
from advisor.sidecar.log.log_reader import LogBatch, QueueContent
from advisor.sidecar.runtime.metrics import HistogramSnapshot
from advisor.sidecar.shadow.event_correlator import EventCorrelator
from advisor.sidecar.shadow.reconcile_tracker import Gauges, ReconcileEnded, UnattributedTime, is_standby, parse_gauges
from advisor.sidecar.shadow.shadow_controller import NO_PRIORITIES
from advisor.sidecar.views import BusyView, HotKey, KeysView, PriorityView, Reconcile, ShadowView
from advisor.signals.work.meter import WATCHER_BOUNDS, WorkMeter
from advisor.signals.work.purposes import KINDS
from advisor.simulator.queueing.handlers import is_unchanged
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import ObservedObject, as_object_change, get_cluster_key
from advisor.sources.metrics.exposition_parser import Exposition

_T = TypeVar("_T")


class ReorderBuffer(Generic[_T]):
    """Sorts items of several sources by their Unix time.

    A watch event can arrive before the log line of an earlier event. So each item waits, and longer while the log is
    behind, but not without limit.

    Args:
        hold_seconds: how long an item waits for older ones.
        longest_seconds: limit of the wait while the log is behind.
        most: maximum number of items; beyond it the oldest are returned early.
    """

    def __init__(self, *, hold_seconds: float = 1.5, longest_seconds: float = 60.0, most: int = 200_000) -> None:
        self._hold = hold_seconds
        self._longest = longest_seconds
        self._most = most
        self._heap: list[tuple[float, int, _T]] = []
        self._numbers = count()
        self._last_returned = float("-inf")

    def __len__(self) -> int:
        """Return the number of buffered items."""
        return len(self._heap)

    def empty(self) -> list[tuple[float, _T]]:
        """Remove and return all items in order; for a changed wall clock."""
        held = [(time, item) for time, _, item in sorted(self._heap, key=itemgetter(0, 1))]
        self._heap.clear()
        self._last_returned = float("-inf")
        return held

    def put(self, time: float, item: _T) -> None:
        """Add an item; if it is older than the last returned one, it comes next."""
        heappush(self._heap, (max(time, self._last_returned), next(self._numbers), item))

    def get_settled_time(self, now: float, log_behind_since: float | None) -> float:
        """Return the time up to which items are final; arguments as for `due`."""
        upto = now - self._hold
        return upto if log_behind_since is None else max(now - self._longest, min(upto, log_behind_since))

    def due(self, now: float, log_behind_since: float | None) -> Iterator[tuple[float, _T]]:
        """Remove and yield the items whose wait is over, in order.

        While the log has unread lines, ``log_behind_since`` is the time of the last line read.
        """
        upto = self.get_settled_time(now, log_behind_since)
        while self._heap and (self._heap[0][0] <= upto or len(self._heap) > self._most):
            time, _, item = heappop(self._heap)
            self._last_returned = max(self._last_returned, time)
            yield time, item


_STEP_SECONDS = 0.25
"""Longest interval between ticks without events."""
_VERBOSE_SECONDS = 60.0
"""How long a queue counts as exactly known after a queue dump."""

_WATCHED = frozenset(kind for rules in RULES.values() for kind, _ in rules.watches)


@dataclass(frozen=True, slots=True, kw_only=True)
class ObserverSettings:
    """Available sources of an observer.

    Attributes:
        has_log: whether a log is read; without it reconciles and queues are unknown.
        has_watches: whether objects are watched; without them it is unknown when keys became ready.
    """

    has_log: bool = True
    has_watches: bool = True
    keys: int = 20


@dataclass(frozen=True, slots=True, kw_only=True)
class ObservedOperator:
    """A consistent view of the operator; `keys` is None without a leader's log."""

    shadows: tuple[ShadowView, ...]
    keys: KeysView | None
    hot_keys: tuple[HotKey, ...]
    key_state: KeyStateView


@dataclass(frozen=True, slots=True)
class _Restarted:
    """The operator restarted at a Unix time."""

    since: float


@dataclass(frozen=True, slots=True)
class _Listed:
    """All objects of a kind have been listed."""

    kind: str


_Item = LogRecord | QueueContent | Change[ObservedObject] | Mapping[str, Gauges] | _Restarted | _Listed


class Observer:
    """Thread-safe state of the observed operator.

    Args:
        synced_kinds: returns the kinds whose first list has been processed.
        key_state: gets what the log says of keys.
    """

    def __init__(
        self,
        settings: ObserverSettings | None = None,
        synced_kinds: Callable[[], Collection[str]] = lambda: (),
        key_state: KeyState | None = None,
    ) -> None:
        self._settings = settings or ObserverSettings()
        self._synced_kinds = synced_kinds
        self._reorder_buffer: ReorderBuffer[_Item] = ReorderBuffer()
        self._correlator = EventCorrelator(self._record_end, awaited=_WATCHED)
        self._accounting: defaultdict[str, UnattributedTime] = defaultdict(UnattributedTime)
        self._top_keys = TopKeyTracker(self._settings.keys)
        self._writers = HotKeyWriters()
        self._work = WorkMeter(self._may_have_backlog, self._writers.find, WATCHER_BOUNDS)
        self._gauges: Mapping[str, Gauges] = {}
        self._key_state = key_state or KeyState()
        self._verbose: dict[str, float] = {}
        self._listed: set[str] = set()
        self._ticked = float("-inf")
        self._log_time: float | None = None
        self._is_behind = False
        self._is_standby = False
        self._lock = threading.Lock()

    def add_log_batch(self, batch: LogBatch) -> None:
        """Add parsed log lines."""
        with self._lock:
            for record in batch.records:
                self._reorder_buffer.put(record.time, record)
            for content in batch.contents:
                self._reorder_buffer.put(content.time, content)
            if batch.records:
                self._log_time = batch.records[-1].time
            self._is_behind = batch.is_behind

    def add_change(self, time: float, change: Change[ObservedObject]) -> None:
        """Add a change of a watched object."""
        with self._lock:
            self._reorder_buffer.put(time, change)

    def add_scrape(self, time: float, exposition: Exposition) -> None:
        """Add a scrape of the operator."""
        gauges, has_no_queues = parse_gauges(exposition.samples), is_standby(exposition.samples)
        with self._lock:
            # A standby reconciles nothing, so its shadow queues would only fill.
            self._is_standby = has_no_queues
            self._reorder_buffer.put(time, _Restarted(time) if has_no_queues else gauges)

    def add_restart(self, time: float) -> None:
        """Add a restart of the operator."""
        with self._lock:
            self._reorder_buffer.put(time, _Restarted(time))

    def reset_clock(self, _: float) -> None:
        """Reset everything that depends on ages, after a change of the wall clock."""
        with self._lock:
            for time, item in self._reorder_buffer.empty():
                self._take(time, item)
            self._correlator.reset_clock()
            purposes = self._work.purposes
            self._work = WorkMeter(self._may_have_backlog, self._writers.find, WATCHER_BOUNDS)
            self._work.purposes = purposes
            self._key_state.forget_creates()
            self._ticked = float("-inf")
            self._log_time, self._is_behind = None, False

    def advance(self, now: float) -> None:
        """Process due events; call it about every second."""
        with self._lock:
            self._advance(now)

    def look(self, now: float) -> ObservedOperator:
        """Return the current view."""
        with self._lock:
            self._advance(now)
            has_log = self._settings.has_log and not self._is_standby
            return ObservedOperator(
                shadows=tuple(self._shadow(name, now) for name in sorted(self._correlator.controllers))
                if has_log
                else (),
                keys=self._top_keys.view(now) if has_log else None,
                hot_keys=self._hot(now) if has_log else (),
                key_state=self._key_state.view(now),
            )

    def list_hot_keys(self, now: float) -> tuple[HotKey, ...]:
        """Return the keys that are hot, or just were."""
        with self._lock:
            return self._hot(now)

    def export_work(self, since: float) -> Work | None:
        """Return the totals by key and the hot keys from a Unix time on; None without a logged reconcile."""
        with self._lock:
            return self._work.export(since)

    def _advance(self, now: float) -> None:
        for kind in set(self._synced_kinds()) - self._listed:
            # After its objects, which wait in the buffer too.
            self._listed.add(kind)
            self._reorder_buffer.put(now, _Listed(kind))
        for time, item in self._reorder_buffer.due(now, self._behind_since):
            self._tick(time)
            self._take(time, item)
        self._tick(self._get_settled_time(now))
        if not self._is_behind:
            self._work.advance(self._get_settled_time(now))

    def _tick(self, time: float) -> None:
        # Queues handle due keys at each operation anyway, so a few ticks a second are enough.
        if not 0.0 <= time - self._ticked < _STEP_SECONDS:
            self._ticked = time
            self._correlator.tick(time)

    def _take(self, time: float, item: _Item) -> None:
        match item:
            case LogRecord():
                self._record(item)
            case QueueContent():
                self._verbose[item.controller] = time
                self._correlator.content(item)
            case Change():
                self._change(time, item)
            case _Listed():
                self._correlator.mark_listed(item.kind)
            case _Restarted():
                self._correlator.add_restart(item.since)
            case _:
                self._gauges = item
                for name, gauges in item.items():
                    self._accounting[name].add_scrape(gauges)
                self._correlator.add_scrape(time, item)

    def _record(self, record: LogRecord) -> None:
        if record.subject in NOTED_SUBJECTS:
            self._key_state.add_record(record)
        if record.name:
            self._work.add(record)
        self._correlator.record(record)

    def _change(self, time: float, change: Change[ObservedObject]) -> None:
        self._correlator.change(time, change)
        observed = change.new or change.old
        if observed is not None and observed.kind in KINDS and (recorded := as_object_change(time, change)):
            self._work.purposes.add_change(recorded)
        if change.type is not ChangeType.UPDATE or change.new is None:
            return
        self._writers.add(time, change.new)
        if is_unchanged(change):
            # A repeated list: changes in between may have been missed.
            self._key_state.forget_creates(get_cluster_key(change.new) or change.new.key)

    def _record_end(self, event: ReconcileEnded, _priority: str) -> None:
        began = event.began
        self._accounting[began.controller].end_reconcile(event)
        if event.late:
            # It has been counted before, without its error.
            return
        reconcile = Reconcile(
            controller=began.controller,
            key=began.key,
            began=began.time,
            ended=event.time,
            failed=event.failed,
            conflict=event.conflict,
            pods_created=event.pods_created,
        )
        self._top_keys.add(reconcile)
        self._key_state.add_reconcile(reconcile)

    def _shadow(self, name: str, now: float) -> ShadowView:
        controller = self._correlator.controllers[name]
        by_priority = controller.views(self._get_settled_time(now))
        is_exact = self._correlator.tracker.is_exact(name)
        busy = self._correlator.busy_times[name].view()
        if is_exact:
            busy = replace(BusyView.count_open(by_priority), seconds=busy.seconds)
        if not self._settings.has_watches:
            busy = _sum_busy(busy)
            by_priority = _sum_priorities(by_priority.values())
        elif not self._knows_queue(name):
            by_priority = {label: _without_queue(level) for label, level in by_priority.items()}
        is_verbose = now - self._verbose.get(name, float("-inf")) < _VERBOSE_SECONDS
        accounting = self._accounting.get(name)
        return ShadowView(
            controller=name,
            by_priority=by_priority,
            queue_quality=Quality.EXACT if is_verbose else Quality.ESTIMATED,
            time_quality=Quality.EXACT if is_exact else Quality.LOWER_BOUND,
            busy=busy,
            unattributed_seconds=None if accounting is None else accounting.unattributed_seconds,
            unlogged_results=controller.count_unlogged(),
        )

    def _hot(self, now: float) -> tuple[HotKey, ...]:
        current = self._work.hot_keys.list_current(self._get_settled_time(now))
        return tuple(HotKey.from_period(period, share) for period, share in current)

    def _may_have_backlog(self, name: str, time: float) -> bool:
        if self._knows_queue(name):
            return self._correlator.controller(name).count_waiting(time) > 0
        gauges = self._gauges.get(name, Gauges())
        return not gauges.depths or sum(gauges.depths.values()) > (gauges.active_workers or 0.0)

    def _get_settled_time(self, now: float) -> float:
        return self._reorder_buffer.get_settled_time(now, self._behind_since)

    @property
    def _behind_since(self) -> float | None:
        """Time of the last log record while the log has unread lines."""
        return self._log_time if self._is_behind else None

    def _knows_queue(self, name: str) -> bool:
        """Return whether all kinds that a controller watches are known."""
        return self._settings.has_watches and self._correlator.knows_queue(name)


def _without_queue(view: PriorityView) -> PriorityView:
    return replace(view, depth=None, oldest_ready_seconds=None, depth_error=None)


def _sum_priorities(views: Iterable[PriorityView]) -> dict[str, PriorityView]:
    """Merge all priorities into one, since a key's priority is unknown without watches."""
    levels = list(views)
    if not levels:
        return {}
    whole = _without_queue(levels[0])
    for view in levels[1:]:
        whole = replace(
            whole,
            active_workers=whole.active_workers + view.active_workers,
            time=_sum(whole.time, view.time),
            results={result: count + view.results[result] for result, count in whole.results.items()},
        )
    return {NO_PRIORITIES: whole}


def _sum_busy(busy: BusyView) -> BusyView:
    seconds = {NO_PRIORITIES: sum(busy.seconds.values())} if busy.seconds else {}
    return replace(busy, workers={NO_PRIORITIES: sum(busy.workers.values())}, seconds=seconds)


def _sum(first: HistogramSnapshot, second: HistogramSnapshot) -> HistogramSnapshot:
    buckets = tuple(map(add, first.buckets, second.buckets))
    return HistogramSnapshot(first.bounds_ns, buckets, first.sum_ns + second.sum_ns)
