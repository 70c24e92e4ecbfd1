"""Reconstructs one controller's queue from watched objects and the log.

Keys become ready by changes of watched objects, by requeues in the log and by the back-off after errors. The log shows
when they are handed out. If the two disagree, an event was missed:

- A reconcile that comes before its requeue can have been due was caused by a change, for example of an unwatched
  Secret. A watch event shortly afterwards is the late cause of this reconcile, and does not queue the key again.
- A reconcile of a key that is not pending here follows a requeue that the log lacks. The key counts as ready from the
  start of the reconcile, or from the controller's start while it drains its initial list.
- A ready key that was overtaken by keys of lower rank, while the operator reports a smaller depth, was handed out
  without a log line. It is dropped and counted as unseen.
- So is a key that has long been ready and has no object: without log lines or scrapes, nothing else would remove it.

A requeue keeps the priority of its reconcile, so a polled key stays at -100 from a restart until its next change. One
wrong promotion would therefore last. So only a change raises a key here, never a lost line or a misjudged end.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Collection, Container, Iterable, Mapping
from operator import attrgetter

import msgspec

from advisor.sidecar.log.log_reader import QueueItem
from advisor.sidecar.runtime.metrics import HistogramSnapshot
from advisor.sidecar.shadow.reconcile_tracker import ReconcileEnded, ReconcileStarted
from advisor.sidecar.shadow.unlogged_reconciles import UnloggedReconciles
from advisor.sidecar.views import DURATION_BOUNDS_NS, PriorityView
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
_WITNESSES = 3
"""So many hand-offs in a row show that a key was overtaken; a single one may have had a wrong rank here."""
_RESULTS = ("success", "error", "requeue", "requeue_after")
_get_rank_ns = attrgetter("ranked_ns")
_LOW = AddOptions(priority=LOW_PRIORITY)


class _Priority:
    """Counters of one priority in addition to those of the queue."""

    __slots__ = ("active", "results", "time", "wait")

    def __init__(self) -> None:
        self.active = 0
        self.wait = DurationHistogram(DURATION_BOUNDS_NS)
        self.time = DurationHistogram(DURATION_BOUNDS_NS)
        self.results = dict.fromkeys(_RESULTS, 0)


class _HandedOut(msgspec.Struct, frozen=True, gc=False):
    """Time of a hand-off, and the rank of its key."""

    time_ns: int
    priority: int
    ranked_ns: int


class _LastTurn(msgspec.Struct, frozen=True, gc=False):
    """A key's last reconcile: its priority, the earliest due time of its requeue, and when it was surely over."""

    priority: int
    earliest_due_ns: int = 0
    closed_ns: int = 0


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
        self._last_turns: dict[str, _LastTurn] = {}
        self._raised_ns: dict[str, int] = {}
        self._early_ns: dict[str, int] = {}
        self._handed_out: deque[_HandedOut] = deque()
        self._overtaken_ns: dict[int, int] = {}
        self._recent: defaultdict[int, deque[_HandedOut]] = defaultdict(lambda: deque(maxlen=_WITNESSES))
        self._ticked_ns = 0
        self._scraped_ns = 0
        self._started_ns: int | None = None
        self._had: set[str] = set()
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
            else:
                self.set_cause(now_ns, key, options.priority or 0)

    def set_cause(self, now_ns: int, key: str, priority: int) -> None:
        """Give a key the priority of the event that has caused its latest reconcile, but has reached us after it."""
        if key in self._last_turns:
            self._last_turns[key] = msgspec.structs.replace(self._last_turns[key], priority=priority)
        if key in self._in_progress:
            self._move_reconcile(key, priority)
        elif (due_ns := self._queue.waits_until_ns(key)) is not None:
            self._queue.add(now_ns, AddOptions(after_ns=due_ns - now_ns, priority=priority), key)
        elif self._queue.ready_priority(key) is not None:
            self._add(now_ns, AddOptions(priority=priority), key)

    def mark_unchanged(self, key: str) -> None:
        """Record that nothing has raised a key since a start of the controller that we have missed."""
        if not self.has_priorities:
            return
        self._last_turns[key] = _LastTurn(LOW_PRIORITY)
        if key in self._in_progress:
            self._move_reconcile(key, LOW_PRIORITY)
        # A queue cannot lower a key. Without its record, its next reconcile gets the priority of its last one.
        self._queue.discard(key)
        self._raised_ns.pop(key, None)

    def _move_reconcile(self, key: str, priority: int) -> None:
        self._by_priority[self._in_progress[key]].active -= 1
        self._by_priority[priority].active += 1
        self._in_progress[key] = priority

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
        if self._started_ns > self._scraped_ns:
            self._unlogged.restart(self._count_logged())

    def stop(self) -> None:
        """Drop all keys after the end of the operator's process; counters go on."""
        self._queue.restart(self._limiter())
        self._in_progress.clear()
        self._last_turns.clear()
        self._raised_ns.clear()
        self._early_ns.clear()
        self._handed_out.clear()
        self._overtaken_ns.clear()
        self._recent.clear()
        self._started_ns = None
        self._had.clear()
        self.depth_errors = {}
        for level in self._by_priority.values():
            level.active = 0

    def add_existing(self, key: str) -> None:
        """Queue an object that existed at the start, unless it was reconciled since."""
        if self._started_ns is not None and key not in self._had:
            self._add(self._started_ns, self._low(), key)

    def start_reconcile(self, event: ReconcileStarted) -> str:
        """Record the start of a reconcile, and return its priority label."""
        now_ns, key = to_ns(event.time), event.key
        self._early_ns.pop(key, None)
        last_turn = self._last_turns.pop(key, None)
        due_ns = self._queue.waits_until_ns(key)
        if due_ns is not None and last_turn is not None:
            due_ns = min(due_ns, last_turn.earliest_due_ns)
        if due_ns is not None and due_ns > now_ns + _SETTLED_NS:
            # A change made it ready long before its delay ended, at the usual priority.
            self._queue.add(now_ns, IMMEDIATE, key)
            self.unexplained += 1
            self._early_ns[key] = now_ns
        taken = self._queue.take(now_ns, key)
        raised_ns = self._raised_ns.pop(key, None)
        if taken is None:
            taken = self._take_unexplained(now_ns, key, last_turn)
        elif key not in self._early_ns:
            hand_off = _HandedOut(now_ns, taken.priority, raised_ns or taken.ready_since_ns)
            taken = self._check_order(taken, hand_off, last_turn)
        entry = self._by_priority[taken.priority]
        entry.wait.observe(max(0, now_ns - taken.ready_since_ns))
        entry.active += 1
        self._in_progress[key] = taken.priority
        if self._started_ns is not None:
            self._had.add(key)
        return self._label(taken.priority)

    def _check_order(self, taken: TakenKey, hand_off: _HandedOut, last_turn: _LastTurn | None) -> TakenKey:
        """Record a hand-off, and return its key with the time at which it really became ready.

        Keys of one priority are served in order. If later keys came first, this key had a reconcile that we missed, and
        became ready again afterwards. It has then waited about as long as the key before it. A key that was ready at
        the last scrape keeps its wait, since the operator's depth has confirmed it.
        """
        recent = self._recent[hand_off.priority]
        # A key is rightly overtaken while its own reconcile runs.
        free_since_ns = max(hand_off.ranked_ns, 0 if last_turn is None else last_turn.closed_ns)
        is_overtaken = len(recent) == _WITNESSES and min(map(_get_rank_ns, recent)) > free_since_ns + _SETTLED_NS // 2
        if is_overtaken and hand_off.ranked_ns > self._scraped_ns - _SETTLED_NS:
            wait_ns = recent[-1].time_ns - recent[-1].ranked_ns
            return TakenKey(taken.priority, hand_off.time_ns - wait_ns)
        recent.append(hand_off)
        if taken.ready_since_ns < hand_off.time_ns:
            self._handed_out.append(_HandedOut(hand_off.time_ns, hand_off.priority, min(map(_get_rank_ns, recent))))
        return taken

    def _take_unexplained(self, now_ns: int, key: str, last_turn: _LastTurn | None) -> TakenKey:
        if self._started_ns is None or last_turn is not None:
            self.unexplained += 1
            self._early_ns[key] = now_ns
            self._queue.add(now_ns, IMMEDIATE if last_turn is None else AddOptions(priority=last_turn.priority), key)
        else:
            self._queue.add(min(now_ns, self._started_ns), self._low(), key)
        taken = self._queue.take(now_ns, key)
        assert taken is not None
        return taken

    def end_reconcile(self, event: ReconcileEnded) -> str:
        """Record the end of a reconcile, requeue its key, and return its priority label."""
        key, now_ns = event.began.key, to_ns(event.likely_time)
        if event.late:
            last_turn = self._last_turns.get(key, _LastTurn(priority=0))
            self._add(now_ns, AddOptions(rate_limited=True, priority=last_turn.priority), key)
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
        earliest_due_ns = to_ns(event.time + (event.requeue_seconds or 0.0))
        self._last_turns[key] = _LastTurn(priority, earliest_due_ns, closed_ns=max(now_ns, self._ticked_ns))
        return self._label(priority)

    def tick(self, now: float) -> None:
        """Handle due keys, and record which ranks were overtaken."""
        now_ns = self._ticked_ns = to_ns(now)
        self._queue.tick(now_ns)
        while self._early_ns and next(iter(self._early_ns.values())) < now_ns - _SETTLED_NS:
            del self._early_ns[next(iter(self._early_ns))]
        priorities = self._priorities() if self._handed_out else []
        while self._handed_out and self._handed_out[0].time_ns <= now_ns - _SETTLED_NS:
            entry = self._handed_out.popleft()
            for priority in priorities:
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
        now_ns = self._scraped_ns = to_ns(time)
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
        own_results = {result: own.get(result, 0.0) for result in _RESULTS}
        self._unlogged.add_scrape(own_results, self._count_logged(), len(self._in_progress))

    def _count_logged(self) -> Counter[str]:
        logged: Counter[str] = Counter()
        for level in self._by_priority.values():
            logged.update(level.results)
        return logged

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
        self._last_turns = {key: turn for key, turn in self._last_turns.items() if key in existing}

    def _drop_unseen(self, record: Record) -> None:
        self._queue.drop(record)
        self._queue.forget(record.key)  # a failure would have been logged
        self._last_turns[record.key] = _LastTurn(record.priority)
        self._raised_ns.pop(record.key, None)
        self.unseen += 1

    def count_waiting(self, now: float) -> int:
        """Count the keys ready for longer than a second, without blocked ones."""
        settled_ns = to_ns(now) - _SETTLED_NS
        return sum(
            entry.ready_since_ns < settled_ns and entry.key not in self._in_progress for entry in self._queue.ready()
        )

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
