"""client-go's work queue, as a state machine without a clock.

Controllers used it before the priority queue. It is first in, first out, with a separate set of delayed keys (client-go
``util/workqueue``). `add` behaves as controller-runtime's adapter around the queue, `add_after` as the queue itself.
"""

from collections import deque
from collections.abc import Hashable

from advisor.simulator.queueing.metrics import QueueMetrics
from advisor.simulator.queueing.rate_limiters import default_classic_limiter
from advisor.simulator.queueing.types import AddOptions, Handoff, RetryLimiter

# The priority that controller-runtime's metrics show for this queue.
_LABEL = ""


class ClassicQueue:
    """A first-in-first-out work queue without priorities.

    At most one worker has a key. Unlike in the priority queue, an immediate add leaves a pending delay in place, so the
    key runs twice; and a key added while it is in work goes to the end of the queue when it is given back.

    Attributes:
        started_ns: keys in work and when they were handed out.
    """

    has_priorities = False

    def __init__(self, limiter: RetryLimiter | None = None) -> None:
        self.handoffs: deque[Handoff] = deque()
        self.metrics = QueueMetrics()
        self.started_ns: dict[str, int] = {}
        self._limiter = limiter if limiter is not None else default_classic_limiter()
        self._queue: deque[str] = deque()
        # Keys in the queue, and blocked keys, which are in work.
        self._ready_since_ns: dict[str, int] = {}
        self._delays = _Delays()
        self._waiters: deque[Hashable] = deque()
        self.is_shut_down = False

    def __len__(self) -> int:
        """Return the number of queued keys, without blocked and delayed ones."""
        return len(self._queue)

    @property
    def blocked(self) -> int:
        """Keys that are blocked because they are in work."""
        return len(self._ready_since_ns) - len(self._queue)

    @property
    def delayed(self) -> int:
        """Delayed keys; they may also be in the queue or in work."""
        return len(self._delays)

    @property
    def waiters(self) -> int:
        """Number of waiting `get` calls."""
        return len(self._waiters)

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        """Add keys as controller-runtime's adapter does.

        Rate limiting overrides a delay, and the priority is ignored. Keys are added one by one, and a waiter takes each
        immediately; in the real queue the scheduler decides whether that happens before the next key is added. Ignored
        after shutdown, except that the limiter still counts the failure.
        """
        self._expire(now_ns)
        for key in keys:
            if options.rate_limited:
                self._add_after(now_ns, self._limiter.when_ns(now_ns, key), key)
            elif options.after_ns > 0:
                self._add_after(now_ns, options.after_ns, key)
            else:
                self._add(now_ns, key)
            self._dispatch(now_ns)

    def add_after(self, now_ns: int, delay_ns: int, key: str) -> None:
        """Add a key after a delay; ignored after shutdown.

        A delay of zero or less adds it immediately, but counts as a retry. Of two delays of a key the one that ends
        first counts.
        """
        self._expire(now_ns)
        self._add_after(now_ns, delay_ns, key)
        self._dispatch(now_ns)

    def get(self, now_ns: int, waiter: Hashable) -> None:
        """Wait for the next key; after shutdown an empty queue returns none."""
        self._expire(now_ns)
        self._waiters.append(waiter)
        self._dispatch(now_ns)

    def done(self, now_ns: int, key: str) -> None:
        """Give back a key; if it was added again, queue it, even after shutdown."""
        self._expire(now_ns)
        started_ns = self.started_ns.pop(key, None)
        if started_ns is None:
            return
        self.metrics.work_duration.observe(now_ns - started_ns)
        if key in self._ready_since_ns:
            self._queue.append(key)
            self._dispatch(now_ns)

    def forget(self, key: str) -> None:
        """Drop the key's failures from the retry limiter."""
        self._limiter.forget(key)

    def num_requeues(self, key: str) -> int:
        """Return the key's failures in the retry limiter."""
        return self._limiter.num_requeues(key)

    def tick(self, now_ns: int) -> None:
        """Queue the keys whose delay is over."""
        self._expire(now_ns)
        self._dispatch(now_ns)

    def next_deadline_ns(self) -> int | None:
        """Return when the next delay ends, None without any."""
        return self._delays.next_due_ns()

    def shut_down(self, now_ns: int) -> None:
        """Accept no more keys and drop the delayed ones; queued and blocked keys are still handed out.

        Waiters get no key, even while keys are in work. Can be called again.
        """
        self._expire(now_ns)
        self.is_shut_down = True
        self._delays.clear()
        self._dispatch(now_ns)

    def refresh_unfinished(self, now_ns: int) -> None:
        """Refresh the gauges of unfinished work, as the real queue does every 500 ms."""
        if not self.is_shut_down:
            self.metrics.refresh_unfinished(now_ns, self.started_ns)

    def _expire(self, now_ns: int) -> None:
        """Queue due keys and hand them out, before the current operation."""
        due_ns = self._delays.next_due_ns()
        if due_ns is None or due_ns > now_ns:
            return
        while due_ns is not None and due_ns <= now_ns:
            self._add(now_ns, self._delays.pop())
            due_ns = self._delays.next_due_ns()
        self._dispatch(now_ns)

    def _add(self, now_ns: int, key: str) -> None:
        if self.is_shut_down:
            return
        if key in self._ready_since_ns:
            self.metrics.deduplicated_adds += 1
            return
        self.metrics.count_ready(_LABEL)
        self._ready_since_ns[key] = now_ns
        if key not in self.started_ns:
            self._queue.append(key)

    def _add_after(self, now_ns: int, delay_ns: int, key: str) -> None:
        if self.is_shut_down:
            return
        self.metrics.retries += 1
        if delay_ns <= 0:
            self._add(now_ns, key)
        else:
            self._delays.insert(now_ns + delay_ns, key)

    def _dispatch(self, now_ns: int) -> None:
        """Hand out keys to waiters in order of arrival."""
        waiters, queue = self._waiters, self._queue
        while waiters and queue:
            key = queue.popleft()
            self.started_ns[key] = now_ns
            self.metrics.count_handoff(_LABEL, now_ns - self._ready_since_ns.pop(key))
            # A third of the cost of Handoff(...), whose constructor is written in Python.
            self.handoffs.append(tuple.__new__(Handoff, (waiters.popleft(), key, 0)))
        while waiters and self.is_shut_down:
            self.handoffs.append(Handoff(waiters.popleft(), None, 0))


class _Delays:
    """Delayed keys in a binary heap with the index of each key.

    Go's container/heap has no tie-break. This heap makes the same comparisons, so keys whose delays end at the same
    time come out in the same order.
    """

    __slots__ = ("_due_ns", "_keys", "_places")

    def __init__(self) -> None:
        self._due_ns: list[int] = []
        self._keys: list[str] = []
        self._places: dict[str, int] = {}

    def __len__(self) -> int:
        return len(self._keys)

    def next_due_ns(self) -> int | None:
        """Return the earliest end of a delay, None without any."""
        return self._due_ns[0] if self._due_ns else None

    def insert(self, due_ns: int, key: str) -> None:
        """Add a key, or shorten the delay of an existing one; O(log n)."""
        place = self._places.get(key)
        if place is None:
            place = len(self._keys)
            self._due_ns.append(due_ns)
            self._keys.append(key)
            self._rise(place, due_ns, key)
        elif due_ns < self._due_ns[place]:
            self._rise(place, due_ns, key)

    def pop(self) -> str:
        """Remove and return the key whose delay ends first; O(log n)."""
        first = self._keys[0]
        del self._places[first]
        due_ns, key = self._due_ns.pop(), self._keys.pop()
        if self._keys:
            self._sink(due_ns, key)
        return first

    def clear(self) -> None:
        """Drop all keys."""
        self._due_ns.clear()
        self._keys.clear()
        self._places.clear()

    def _rise(self, place: int, due_ns: int, key: str) -> None:
        dues, keys, places = self._due_ns, self._keys, self._places
        while place:
            parent = (place - 1) // 2
            if due_ns >= dues[parent]:
                break
            dues[place] = dues[parent]
            keys[place] = keys[parent]
            places[keys[place]] = place
            place = parent
        dues[place] = due_ns
        keys[place] = key
        places[key] = place

    def _sink(self, due_ns: int, key: str) -> None:
        dues, keys, places = self._due_ns, self._keys, self._places
        size = len(keys)
        place = 0
        while (child := 2 * place + 1) < size:
            if child + 1 < size and dues[child + 1] < dues[child]:
                child += 1
            if dues[child] >= due_ns:
                break
            dues[place] = dues[child]
            keys[place] = keys[child]
            places[keys[place]] = place
            place = child
        dues[place] = due_ns
        keys[place] = key
        places[key] = place
