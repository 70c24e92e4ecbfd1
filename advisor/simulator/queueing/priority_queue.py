"""controller-runtime's priority queue (v0.23 to v0.24) as a sequential state machine.

The behaviour is that of ``pkg/controller/priorityqueue/priorityqueue.go``. Unlike there, a ready record whose key is in
work is kept apart until the key is given back, so that a hand-off never has to skip it.
"""

from collections import deque
from collections.abc import Hashable, Iterator
from typing import NamedTuple

from advisor.simulator.queueing.metrics import QueueMetrics
from advisor.simulator.queueing.pending_keys import (
    PLACE_BLOCKED,
    PLACE_GONE,
    PLACE_READY,
    PLACE_WAITING,
    DelayReason,
    ReadyOrder,
    Record,
    WaitingOrder,
)
from advisor.simulator.queueing.rate_limiters import default_priority_limiter
from advisor.simulator.queueing.types import AddOptions, Handoff, RetryLimiter

_new = tuple.__new__
# Global names are quicker than attributes of an enum.
_DELAYED_ADD, _BACKOFF, _REQUEUE = DelayReason.DELAYED_ADD, DelayReason.BACKOFF, DelayReason.REQUEUE


class PriorityQueue:
    """A work queue ordered by priority, then by arrival.

    At most one worker has a key.

    Attributes:
        started_ns: keys in work and when they were handed out.
    """

    has_priorities = True

    def __init__(self, limiter: RetryLimiter | None = None) -> None:
        self.handoffs: deque[Handoff] = deque()
        self.metrics = QueueMetrics()
        self.started_ns: dict[str, int] = {}
        self._limiter = limiter if limiter is not None else default_priority_limiter()
        self._pending: dict[str, Record] = {}
        self._ready = ReadyOrder()
        self._blocked = 0
        self._waiting = WaitingOrder()
        self._waiters: deque[Hashable] = deque()
        self._sequence = 0
        self.is_shut_down = False

    def __len__(self) -> int:
        """Return the number of ready keys, including blocked ones."""
        return self._ready.live + self._blocked

    @property
    def blocked(self) -> int:
        """Ready keys that are blocked because they are in work."""
        return self._blocked

    @property
    def waiters(self) -> int:
        """Number of waiting `get` calls."""
        return len(self._waiters)

    def pending(self) -> tuple[Record, ...]:
        """Return all pending records, unordered and read-only; O(n)."""
        return tuple(self._pending.values())

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        """Add keys, merging pending ones; ignored after shutdown."""
        if self.is_shut_down:
            return
        if self._waiting.first_ns <= now_ns:
            self._catch_up(now_ns)
        self._apply(now_ns, options, keys)
        if self._waiters and self._ready.live:
            self._dispatch(now_ns)

    def merges(self, now_ns: int, key: str) -> bool:
        """Count an immediate add of a ready key; False if `add` must handle it.

        A shortcut for callers that add the same keys repeatedly.
        """
        record = self._pending.get(key)
        if record is None or record.place == PLACE_WAITING or record.priority < 0:
            return False
        if self.is_shut_down or self._waiting.first_ns <= now_ns:
            return False
        self.metrics.deduplicated_adds += 1
        return True

    def get(self, now_ns: int, waiter: Hashable) -> None:
        """Wait for the next key; after shutdown there is none."""
        if self.is_shut_down:
            self.handoffs.append(Handoff(waiter, None, 0))
            return
        self._waiters.append(waiter)
        if self._waiting.first_ns <= now_ns:
            self._catch_up(now_ns)
        if self._ready.live:
            self._dispatch(now_ns)

    def done(self, now_ns: int, key: str) -> None:
        """Give back a key, which can then be handed out again."""
        started_ns = self.started_ns.pop(key, None)
        if started_ns is not None:
            self.metrics.work_duration.observe(now_ns - started_ns)
            if self._blocked:
                self._unblock(key)
        if self.is_shut_down:
            return
        if self._waiting.first_ns <= now_ns:
            self._catch_up(now_ns)
        if self._waiters and self._ready.live:
            self._dispatch(now_ns)

    def forget(self, key: str) -> None:
        """Drop the key's failures from the retry limiter."""
        self._limiter.forget(key)

    def num_requeues(self, key: str) -> int:
        """Return the key's failures since it was last forgotten."""
        return self._limiter.num_requeues(key)

    def tick(self, now_ns: int) -> None:
        """Make due keys ready, and hand out keys."""
        if not self.is_shut_down:
            self._catch_up(now_ns)
            self._dispatch(now_ns)

    def next_deadline_ns(self) -> int | None:
        """Return when the first waiting key is due, None without any."""
        return None if self.is_shut_down else self._waiting.next_due_ns()

    def may_be_due_before(self, time_ns: int) -> bool:
        """Return whether a key may be due before a time; only False is certain."""
        return self._waiting.first_ns < time_ns

    def shut_down(self, now_ns: int) -> None:
        """End the queue without draining it; waiters get no key."""
        self.is_shut_down = True
        while self._waiters:
            self.handoffs.append(Handoff(self._waiters.popleft(), None, 0))

    def refresh_unfinished(self, now_ns: int) -> None:
        """Refresh the gauges of unfinished work, as the real queue does every 500 ms."""
        if not self.is_shut_down:
            self.metrics.refresh_unfinished(now_ns, self.started_ns)

    def _unblock(self, key: str) -> None:
        record = self._pending.get(key)
        if record is not None and record.place == PLACE_BLOCKED:
            self._blocked -= 1
            self._ready.insert(record)

    def _catch_up(self, now_ns: int) -> None:
        while (record := self._waiting.pop_due(now_ns)) is not None:
            # After all keys that arrived before its delay ended.
            self._sequence += 1
            record.sequence = self._sequence
            self._make_ready(now_ns, record)

    def _apply(self, now_ns: int, options: AddOptions, keys: tuple[str, ...]) -> None:
        priority = options.priority or 0
        is_rate_limited = options.rate_limited
        delay_ns = options.after_ns
        for key in keys:
            if is_rate_limited:
                delay_ns = self._limited_delay_ns(now_ns, options.after_ns, key)
            if delay_ns > 0:
                self.metrics.retries += 1
            record = self._pending.get(key)
            if record is not None:
                self._merge(now_ns, record, priority, delay_ns, is_rate_limited=is_rate_limited)
                continue
            self._sequence += 1
            self._pending[key] = record = Record(key, self._sequence, priority)
            if delay_ns > 0:
                record.ready_at_ns = now_ns + delay_ns
                record.reason = self._reason(key, is_rate_limited=is_rate_limited)
                self._waiting.insert(record)
            else:
                self._make_ready(now_ns, record)

    def _limited_delay_ns(self, now_ns: int, after_ns: int, key: str) -> int:
        """Count a failure in the limiter and return the smaller nonzero delay."""
        backoff_ns = self._limiter.when_ns(now_ns, key)
        return backoff_ns if after_ns == 0 or backoff_ns < after_ns else after_ns

    def _merge(self, now_ns: int, record: Record, priority: int, delay_ns: int, *, is_rate_limited: bool) -> None:
        raised_from = record.priority
        is_raised = priority > raised_from
        if is_raised:
            self._sequence += 1
            record.sequence = self._sequence
            record.priority = priority
        if record.place == PLACE_WAITING:
            if delay_ns <= 0:
                record.place = PLACE_GONE
                self._waiting.leave()
                self._make_ready(now_ns, record)
            elif now_ns + delay_ns < record.ready_at_ns:
                record.ready_at_ns = now_ns + delay_ns
                record.reason = self._reason(record.key, is_rate_limited=is_rate_limited)
                self._waiting.reorder(record)
            elif is_raised:
                self._waiting.reorder(record)
            return
        metrics = self.metrics
        metrics.deduplicated_adds += 1
        if delay_ns > 0:
            metrics.discarded_delays += 1
        if is_raised:
            metrics.raise_priority(raised_from, priority)
            if record.place == PLACE_READY:
                self._ready.leave(raised_from)
                self._ready.insert(record)

    def _make_ready(self, now_ns: int, record: Record) -> None:
        record.ready_since_ns = now_ns
        self.metrics.count_ready(record.priority)
        if record.key in self.started_ns:
            record.place = PLACE_BLOCKED
            self._blocked += 1
        else:
            self._ready.insert(record)

    def _dispatch(self, now_ns: int) -> None:
        """Hand out ready keys to waiters in order of arrival."""
        waiters, ready = self._waiters, self._ready
        while waiters and ready.live:
            record = ready.pop()
            key, priority = record.key, record.priority
            record.place = PLACE_GONE
            del self._pending[key]
            self.started_ns[key] = now_ns
            self.metrics.count_handoff(priority, now_ns - record.ready_since_ns)
            # A third of the cost of Handoff(...), whose constructor is written in Python.
            self.handoffs.append(_new(Handoff, (waiters.popleft(), key, priority)))

    def _reason(self, key: str, *, is_rate_limited: bool) -> DelayReason:
        if is_rate_limited:
            return _BACKOFF
        # Only the controller loop adds a key while it is in work.
        return _REQUEUE if key in self.started_ns else _DELAYED_ADD


class TakenKey(NamedTuple):
    """Priority and ready time of a key when a worker took it."""

    priority: int
    ready_since_ns: int


class ShadowQueue(PriorityQueue):
    """The queue of a watched operator: `take` reports hand-offs, and `get` is not used.

    Merging, priorities, delays and back-off are those of the real queue.
    """

    def take(self, now_ns: int, key: str) -> TakenKey | None:
        """Record that a worker took a key; None if the key was not pending here.

        A key that was still waiting counts as ready from now on.
        """
        self._catch_up(now_ns)
        record = self._pending.get(key)
        if record is None:
            return None
        if record.place == PLACE_WAITING:
            self._leave_order(record)
            self._make_ready(now_ns, record)
        self._leave_order(record)
        del self._pending[key]
        self.started_ns[key] = now_ns
        waited_ns = max(0, now_ns - record.ready_since_ns)
        self.metrics.count_handoff(record.priority, waited_ns)
        return TakenKey(record.priority, record.ready_since_ns)

    def waits_until_ns(self, key: str) -> int | None:
        """Return when a key's delay ends, None without one."""
        record = self._pending.get(key)
        return record.ready_at_ns if record is not None and record.place == PLACE_WAITING else None

    def ready(self) -> Iterator[Record]:
        """Return ready and blocked records, unordered and read-only."""
        return (entry for entry in self._pending.values() if entry.place in (PLACE_READY, PLACE_BLOCKED))

    def pending_priority(self, key: str) -> int | None:
        """Return the priority of a ready or waiting key, else None."""
        record = self._pending.get(key)
        return None if record is None else record.priority

    def ready_priority(self, key: str) -> int | None:
        """Return the priority of a ready key, else None."""
        record = self._pending.get(key)
        return None if record is None or record.place == PLACE_WAITING else record.priority

    def restart(self, limiter: RetryLimiter) -> None:
        """Drop all keys and failures after a restart of the operator; counters go on."""
        for level in self.metrics.by_priority.values():
            level.depth = 0
        self._limiter = limiter
        self._pending.clear()
        self._ready, self._waiting = ReadyOrder(), WaitingOrder()
        self._blocked = 0
        self.started_ns.clear()

    def drop(self, record: Record) -> None:
        """Remove a pending record that the operator no longer has."""
        if record.place != PLACE_WAITING:
            self.metrics.at(record.priority).depth -= 1
        self._leave_order(record)
        del self._pending[record.key]

    def discard(self, key: str) -> None:
        """Remove a key if it is pending."""
        if key in self._pending:
            self.drop(self._pending[key])

    def _leave_order(self, record: Record) -> None:
        place, record.place = record.place, PLACE_GONE
        if place == PLACE_READY:
            self._ready.leave(record.priority)
        elif place == PLACE_BLOCKED:
            self._blocked -= 1
        else:
            self._waiting.leave()
