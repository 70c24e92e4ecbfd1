"""Reconstructs one controller's queue from watched objects and the log.

Keys become ready by changes of watched objects, by requeues in the log and by the back-off after errors. The log shows
when they are handed out. If the two disagree, an event was missed:

- A reconcile of a key that is not ready here was caused by an unwatched object, such as a Secret. The key counts as
  ready from the start of the reconcile, or from the controller's start while it drains its initial list. A watch event
  shortly afterwards is the late cause of this reconcile, and does not queue the key again.
- A ready key that was overtaken by keys of lower rank, while the operator reports a smaller depth, was handed out
  without a log line. It is dropped and counted as unseen.
- So is a key that has long been ready and has no object: without log lines or scrapes, nothing else would remove it.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Collection, Container, Iterable, Mapping
from typing import NamedTuple

from advisor.sidecar.log.log_reader import QueueItem
from advisor.sidecar.runtime.metrics import HistogramSnapshot
from advisor.sidecar.shadow.reconcile_tracker import ReconcileEnded, ReconcileStarted
from advisor.sidecar.shadow.unlogged_reconciles import UnloggedReconciles
from advisor.sidecar.views import DURATION_BOUNDS_NS, KeyWaits, PriorityView, QueueWait
from advisor.simulator.queueing.handlers import LOW_PRIORITY
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.pending_keys import PLACE_WAITING, Record
from advisor.simulator.queueing.priority_queue import ShadowQueue, TakenKey
from advisor.simulator.queueing.rate_limiters import default_classic_limiter, default_priority_limiter
from advisor.simulator.queueing.types import IMMEDIATE, NANOSECONDS_PER_SECOND, AddOptions, RetryLimiter, to_ns

NO_PRIORITIES = ""
"""Priority label of a classic queue."""
_SETTLED_NS = 1_000_000_000
"""Tolerance between the times of log lines, watch events and scrapes."""
_LATE_EVENT_NS = 50_000_000
"""Longest delay of a watch event that counts as the cause of an unexplained reconcile."""
_ORPHAN_NS = 3600 * NANOSECONDS_PER_SECOND
"""A real queue may still hold a deleted object's key for as long as its backlog lasts."""
_MAX_KEPT_WAITS = 3
_RESULTS = ("success", "error", "requeue", "requeue_after")
_LOW = AddOptions(priority=LOW_PRIORITY)


class _Priority:
    """Counters of one priority in addition to those of the queue."""

    __slots__ = ("active", "results", "time", "wait")

    def __init__(self) -> None:
        self.active = 0
        self.wait = DurationHistogram(DURATION_BOUNDS_NS)
        self.time = DurationHistogram(DURATION_BOUNDS_NS)
        self.results = dict.fromkeys(_RESULTS, 0)


class _HandedOut(NamedTuple):
    """Time of a hand-off, and the rank of its key."""

    time_ns: int
    priority: int
    ranked_ns: int


class ShadowController:
    """The reconstructed queue of one controller.

    Times are Unix seconds, and may go back a little between sources.

    Attributes:
        unseen: ready keys that were handed out without a log line.
        unexplained: reconciles of keys that were not ready here.
        depth_errors: depth here minus the operator's own gauge at the last scrape, by priority label.
    """

    def __init__(self, name: str, *, has_priorities: bool = True) -> None:
        self.name = name
        self.has_priorities = has_priorities
        self.unseen = 0
        self.unexplained = 0
        self.depth_errors: dict[str, float] = {}
        self._queue = ShadowQueue(self._limiter())
        self._by_priority: defaultdict[int, _Priority] = defaultdict(_Priority)
        self._in_progress: dict[str, int] = {}
        self._raised_ns: dict[str, int] = {}
        self._early_ns: dict[str, int] = {}
        self._handed_out: deque[_HandedOut] = deque()
        self._overtaken_ns: dict[int, int] = {}
        self._started_ns: int | None = None
        self._had: set[str] = set()
        self._latest_waits: dict[str, tuple[QueueWait, ...]] = {}
        self._unlogged = UnloggedReconciles()

    def _limiter(self) -> RetryLimiter:
        return default_priority_limiter() if self.has_priorities else default_classic_limiter()

    @property
    def is_draining(self) -> bool:
        """Whether keys of the initial list may still be queued."""
        return self._started_ns is not None

    @property
    def had(self) -> Collection[str]:
        """Keys reconciled since the controller's start, while it drains its initial list."""
        return self._had

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        """Add keys for event handlers (`advisor.simulator.queueing.handlers.HandlerQueue`)."""
        for key in keys:
            began_ns = self._early_ns.pop(key, None)
            if began_ns is None or not 0 <= now_ns - began_ns <= _LATE_EVENT_NS:
                self._add(now_ns, options, key)

    def _add(self, now_ns: int, options: AddOptions, key: str) -> None:
        before = self._queue.ready_priority(key)
        self._queue.add(now_ns, options, key)
        if before is not None and self._queue.ready_priority(key) != before:
            self._raised_ns[key] = now_ns

    def start(self, time: float, had: Collection[str] = ()) -> None:
        """Record a start of the controller, which queues all existing objects except those in ``had``."""
        self.stop()
        self._started_ns = to_ns(time)
        self._had.update(had)

    def stop(self) -> None:
        """Drop all keys after the end of the operator's process; counters go on."""
        self._queue.restart(self._limiter())
        self._in_progress.clear()
        self._raised_ns.clear()
        self._early_ns.clear()
        self._handed_out.clear()
        self._overtaken_ns.clear()
        self._started_ns = None
        self._had.clear()
        self.depth_errors = {}
        for level in self._by_priority.values():
            level.active = 0

    def add_existing(self, key: str) -> None:
        """Queue an object that existed at the start, unless it was reconciled since."""
        if self._started_ns is not None and key not in self._had:
            self._add(self._started_ns, self._low(), key)

    def start_reconcile(self, event: ReconcileStarted) -> None:
        """Record the start of a reconcile."""
        now_ns, key = to_ns(event.time), event.key
        self._early_ns.pop(key, None)
        due_ns = self._queue.waits_until_ns(key)
        if due_ns is not None and due_ns > now_ns + _SETTLED_NS:
            # A change made it ready long before its delay ended, at the usual priority.
            self._queue.add(now_ns, IMMEDIATE, key)
            self.unexplained += 1
            self._early_ns[key] = now_ns
        taken = self._queue.take(now_ns, key)
        raised_ns = self._raised_ns.pop(key, None)
        if taken is not None and taken.ready_since_ns < now_ns:
            ranked_ns = taken.ready_since_ns if raised_ns is None else raised_ns
            self._handed_out.append(_HandedOut(now_ns, taken.priority, ranked_ns))
        taken = taken or self._take_unexplained(now_ns, key)
        entry = self._by_priority[taken.priority]
        entry.wait.observe(max(0, now_ns - taken.ready_since_ns))
        if now_ns - taken.ready_since_ns > _SETTLED_NS:
            wait = QueueWait(taken.ready_since_ns / NANOSECONDS_PER_SECOND, event.time)
            self._latest_waits[key] = (*self._latest_waits.get(key, ()), wait)[-_MAX_KEPT_WAITS:]
        entry.active += 1
        self._in_progress[key] = taken.priority
        if self._started_ns is not None:
            self._had.add(key)

    def _take_unexplained(self, now_ns: int, key: str) -> TakenKey:
        if self._started_ns is None:
            self.unexplained += 1
            self._early_ns[key] = now_ns
            self._queue.add(now_ns, IMMEDIATE, key)
        else:
            self._queue.add(min(now_ns, self._started_ns), self._low(), key)
        taken = self._queue.take(now_ns, key)
        assert taken is not None
        return taken

    def end_reconcile(self, event: ReconcileEnded) -> str:
        """Record the end of a reconcile, requeue its key, and return its priority label."""
        key, now_ns = event.began.key, to_ns(event.likely_time)
        if event.late:
            self._add(now_ns, AddOptions(rate_limited=True, priority=self._queue.pending_priority(key)), key)
            return NO_PRIORITIES
        priority = self._in_progress.pop(key, None)
        if priority is None:
            return NO_PRIORITIES
        entry = self._by_priority[priority]
        entry.active -= 1
        entry.results[event.result] += 1
        entry.time.observe(max(0, to_ns(event.time) - to_ns(event.began.time)))
        if event.backoff:
            self._add(now_ns, AddOptions(rate_limited=True, priority=priority), key)
        else:
            self._queue.forget(key)
            if event.requeue_seconds is not None:
                self._add(now_ns, AddOptions(after_ns=to_ns(event.requeue_seconds), priority=priority), key)
        self._queue.done(now_ns, key)
        return self._label(priority)

    def tick(self, now: float) -> None:
        """Handle due keys, and record which ranks were overtaken."""
        now_ns = to_ns(now)
        self._queue.tick(now_ns)
        while self._early_ns and next(iter(self._early_ns.values())) < now_ns - _SETTLED_NS:
            del self._early_ns[next(iter(self._early_ns))]
        while self._handed_out and self._handed_out[0].time_ns <= now_ns - _SETTLED_NS:
            entry = self._handed_out.popleft()
            for priority in self._priorities():
                # Earlier keys of the same priority and all keys of higher ones were handed out before.
                before_ns = entry.ranked_ns if priority == entry.priority else entry.time_ns
                if priority >= entry.priority:
                    self._overtaken_ns[priority] = max(self._overtaken_ns.get(priority, 0), before_ns - _SETTLED_NS)

    def add_scrape(self, time: float, depths: Mapping[str, float], *, is_known: bool = True) -> None:
        """Compare with the operator's own depth, and drop surplus keys.

        If the operator has fewer ready keys, the others were handed out without a log line: overtaken keys are dropped
        first. If it has none, all keys that were ready long before are dropped. The depth error is recorded if all
        objects are known.
        """
        now_ns = to_ns(time)
        self._queue.tick(now_ns)
        own_depths = self.depth()
        errors = {label: own_depths.get(label, 0) - depths.get(label, 0.0) for label in {**depths, **own_depths}}
        self.depth_errors = errors if is_known else {}
        settled_ns = now_ns - _SETTLED_NS
        for label, error in errors.items():
            if error > 0:
                before_ns = settled_ns if not depths.get(label) else None
                self._drop_surplus(label, round(error), before_ns)
        if self._started_ns is not None and self._started_ns < settled_ns and not depths.get(self._label(LOW_PRIORITY)):
            self._started_ns = None
            self._had.clear()

    def compare_results(self, own: Mapping[str, float]) -> None:
        """Compare with the operator's own count of reconciles by result."""
        logged: Counter[str] = Counter()
        for level in self._by_priority.values():
            logged.update(level.results)
        self._unlogged.add_scrape({result: own.get(result, 0.0) for result in _RESULTS}, logged, len(self._in_progress))

    def count_unlogged(self) -> dict[str, int]:
        """Return the reconciles that only the operator's counter shows, by result."""
        return {result: self._unlogged.results[result] for result in _RESULTS}

    def content(self, time: float, items: Iterable[QueueItem]) -> None:
        """Replace the queue's content by an exact queue dump."""
        now_ns, queue = to_ns(time), self._queue
        queue.tick(now_ns)
        held = {item.key: item for item in items}
        since_ns: dict[str, int] = {}
        for record in queue.pending():
            item, is_ready = held.get(record.key), record.place != PLACE_WAITING
            if item is not None and _agrees(record, item):
                continue
            queue.drop(record)
            self._raised_ns.pop(record.key, None)
            if is_ready and item is not None and item.ready_at is None:
                # Another priority; when it changed is unknown.
                since_ns[record.key], self._raised_ns[record.key] = record.ready_since_ns, now_ns
            else:
                self.unseen += is_ready
        for item in held.values():
            if queue.pending_priority(item.key) is not None:
                continue
            after_ns = 0 if item.ready_at is None else max(1, to_ns(item.ready_at) - now_ns)
            self.unexplained += after_ns == 0 and item.key not in since_ns
            options = AddOptions(after_ns=after_ns, priority=item.priority)
            queue.add(since_ns.get(item.key, now_ns), options, item.key)

    def _drop_surplus(self, label: str, surplus: int, before_ns: int | None) -> None:
        """Drop the oldest surplus records: those before a time, or else overtaken ones."""
        candidates = [
            (rank_ns, record.sequence, record)
            for record in self._queue.ready()
            if self._label(record.priority) == label
            and (rank_ns := self._raised_ns.get(record.key, record.ready_since_ns))
            < (self._overtaken_ns.get(record.priority, 0) if before_ns is None else before_ns)
            and (before_ns is not None or record.key not in self._in_progress)
        ]
        for _, _, record in sorted(candidates)[:surplus]:
            self._drop_unseen(record)

    def drop_orphans(self, now: float, existing: Container[str]) -> None:
        """Drop the keys without an object that have been ready for an hour."""
        before_ns = to_ns(now) - _ORPHAN_NS
        for record in list(self._queue.ready()):
            if record.ready_since_ns < before_ns and record.key not in existing:
                self._drop_unseen(record)
        self._had = {key for key in self._had if key in existing}
        self._latest_waits = {key: waits for key, waits in self._latest_waits.items() if key in existing}

    def _drop_unseen(self, record: Record) -> None:
        self._queue.drop(record)
        self._queue.forget(record.key)  # a failure would have been logged
        self._raised_ns.pop(record.key, None)
        self.unseen += 1

    def count_waiting(self, now: float) -> int:
        """Count the keys ready for longer than a second, without blocked ones."""
        settled_ns = to_ns(now) - _SETTLED_NS
        return sum(
            entry.ready_since_ns < settled_ns and entry.key not in self._in_progress for entry in self._queue.ready()
        )

    def list_ready(self, priority: int) -> dict[str, float]:
        """Return the keys that wait for a worker at a priority, each with the Unix time at which it became ready."""
        return {
            record.key: record.ready_since_ns / NANOSECONDS_PER_SECOND
            for record in self._queue.ready()
            if record.priority == priority and record.key not in self._in_progress
        }

    def get_waits(self, key: str) -> KeyWaits:
        """Return the present wait of a key, and its latest long waits."""
        since_ns = self._queue.get_ready_since_ns(key)
        ready_since = None if since_ns is None else since_ns / NANOSECONDS_PER_SECOND
        return KeyWaits(ready_since=ready_since, latest=self._latest_waits.get(key, ()))

    def depth(self) -> dict[str, int]:
        """Return the depth by priority label, as the operator's own gauge."""
        return {
            self._label(priority): self._queue.metrics.by_priority[priority].depth for priority in self._priorities()
        }

    def views(self, now: float) -> dict[str, PriorityView]:
        """Return the view of each priority, highest first."""
        now_ns = to_ns(now)
        oldest_ns: dict[int, int] = {}
        blocked: dict[int, int] = {}
        for record in self._queue.ready():
            priority = record.priority
            oldest_ns[priority] = min(oldest_ns.get(priority, record.ready_since_ns), record.ready_since_ns)
            blocked[priority] = blocked.get(priority, 0) + (record.key in self._in_progress)
        views = {}
        for priority in self._priorities():
            entry = self._by_priority[priority]
            since_ns = oldest_ns.get(priority)
            views[self._label(priority)] = PriorityView(
                depth=self._queue.metrics.by_priority[priority].depth,
                adds=self._queue.metrics.by_priority[priority].adds,
                active_workers=entry.active,
                oldest_ready_seconds=None if since_ns is None else max(0, now_ns - since_ns) / NANOSECONDS_PER_SECOND,
                blocked_keys=blocked.get(priority, 0),
                wait=HistogramSnapshot.from_histogram(entry.wait),
                time=HistogramSnapshot.from_histogram(entry.time),
                results=dict(entry.results),
                depth_error=self.depth_errors.get(self._label(priority)),
            )
        return views

    def _priorities(self) -> list[int]:
        """Return all priorities that had a ready key, highest first."""
        return sorted((level for level in self._queue.metrics.by_priority if isinstance(level, int)), reverse=True)

    def _label(self, priority: int) -> str:
        return str(priority) if self.has_priorities else NO_PRIORITIES

    def _low(self) -> AddOptions:
        return _LOW if self.has_priorities else IMMEDIATE


def _agrees(record: Record, item: QueueItem) -> bool:
    """Return whether a pending key matches an item of a queue dump."""
    if record.priority != item.priority:
        return False
    if record.place != PLACE_WAITING or item.ready_at is None:
        return record.place != PLACE_WAITING and item.ready_at is None
    return abs(record.ready_at_ns - to_ns(item.ready_at)) < _SETTLED_NS
