from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule

from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions, Handoff

MILLISECOND = 1_000_000
RATE_LIMITED = AddOptions(rate_limited=True)


class NaiveQueue:
    """A list-based reference model of the classic queue."""

    def __init__(self) -> None:
        self.queued: list[str] = []
        self.in_progress: list[tuple[str, int]] = []
        self.blocked: list[str] = []
        self.delays: list[tuple[int, str]] = []
        self.waiters: list[int] = []
        self.since: list[tuple[str, int]] = []
        self.ended = False
        self.handoffs: list[Handoff] = []
        self.adds = self.retries = self.queue_ns = self.work_ns = 0

    def add_now(self, now_ns: int, key: str) -> None:
        if self.ended or key in self.queued or key in self.blocked:
            return
        self.adds += 1
        self.since.append((key, now_ns))
        (self.blocked if key in [busy_key for busy_key, _ in self.in_progress] else self.queued).append(key)

    def add_after(self, now_ns: int, delay_ns: int, key: str) -> None:
        """Add a key after a delay, or shorten its existing delay."""
        if self.ended:
            return
        self.retries += 1
        if delay_ns <= 0:
            self.add_now(now_ns, key)
            return
        key_deadlines_ns = [due_ns for due_ns, delayed_key in self.delays if delayed_key == key]
        self.delays = [delay for delay in self.delays if delay[1] != key]
        self.delays.append((min([now_ns + delay_ns, *key_deadlines_ns]), key))

    def add_due(self, now_ns: int) -> None:
        """Add due keys, earliest first, and serve waiters."""
        for due_ns, key in sorted(self.delays):
            if due_ns <= now_ns:
                self.delays.remove((due_ns, key))
                self.add_now(now_ns, key)
        self.serve(now_ns)

    def serve(self, now_ns: int) -> None:
        """Match keys and waiters in order of arrival."""
        while self.waiters and (self.queued or self.ended):
            if not self.queued:
                self.handoffs.append(Handoff(self.waiters.pop(0), None, 0))
                continue
            key = self.queued.pop(0)
            self.queue_ns += sum(now_ns - since_ns for queued_key, since_ns in self.since if queued_key == key)
            self.since = [entry for entry in self.since if entry[0] != key]
            self.in_progress.append((key, now_ns))
            self.handoffs.append(Handoff(self.waiters.pop(0), key, 0))

    def done(self, now_ns: int, key: str) -> None:
        if key not in [busy_key for busy_key, _ in self.in_progress]:
            return
        self.work_ns += sum(now_ns - began_ns for busy_key, began_ns in self.in_progress if busy_key == key)
        self.in_progress = [entry for entry in self.in_progress if entry[0] != key]
        if key in self.blocked:
            self.blocked.remove(key)
            self.queued.append(key)


class DistinctDelays:
    """A limiter with unique delays, because the order of ties is unspecified."""

    def __init__(self) -> None:
        self.failures: dict[str, int] = {}
        self.offset_ns = 0

    def unique_ns(self) -> int:
        """Return a nanosecond offset that no other delay has."""
        self.offset_ns += 1
        return self.offset_ns

    def when_ns(self, now_ns: int, key: str) -> int:
        """Double from 2 ms, plus a few nanoseconds."""
        self.failures[key] = self.failures.get(key, 0) + 1
        return (MILLISECOND << self.failures[key]) + self.unique_ns()

    def forget(self, key: str) -> None:
        self.failures.pop(key, None)

    def num_requeues(self, key: str) -> int:
        return self.failures.get(key, 0)


KEY = st.sampled_from(["a", "b", "c", "d", "e"])
KEYS = st.lists(KEY, max_size=4)


class Comparison(RuleBasedStateMachine):
    """Runs the same operations on the queue and the reference model."""

    def __init__(self) -> None:
        super().__init__()
        self.limiter = DistinctDelays()
        self.queue = ClassicQueue(self.limiter)
        self.naive = NaiveQueue()
        self.now_ns = 0
        self.waiter = 0

    @rule(added=KEYS)
    def add(self, added: list[str]) -> None:
        self.naive.add_due(self.now_ns)
        for key in added:
            self.naive.add_now(self.now_ns, key)
            self.naive.serve(self.now_ns)
        self.queue.add(self.now_ns, IMMEDIATE, *added)

    @rule(key=KEY, delay=st.integers(-1, 5))
    def add_after(self, key: str, delay: int) -> None:
        delay_ns = delay * MILLISECOND + (self.limiter.unique_ns() if delay > 0 else 0)
        self.naive.add_due(self.now_ns)
        self.naive.add_after(self.now_ns, delay_ns, key)
        self.queue.add_after(self.now_ns, delay_ns, key)
        self.naive.serve(self.now_ns)

    @rule(added=KEYS)
    def add_rate_limited(self, added: list[str]) -> None:
        failures, offset_ns = dict(self.limiter.failures), self.limiter.offset_ns
        self.naive.add_due(self.now_ns)
        for key in added:
            self.naive.add_after(self.now_ns, self.limiter.when_ns(self.now_ns, key), key)
        self.limiter.failures, self.limiter.offset_ns = failures, offset_ns
        self.queue.add(self.now_ns, RATE_LIMITED, *added)
        self.naive.serve(self.now_ns)

    @rule()
    def get(self) -> None:
        self.waiter += 1
        self.naive.add_due(self.now_ns)
        self.naive.waiters.append(self.waiter)
        self.naive.serve(self.now_ns)
        self.queue.get(self.now_ns, self.waiter)

    @rule(key=KEY)
    def done(self, key: str) -> None:
        """Mark a key done, even if no worker has it."""
        self.naive.add_due(self.now_ns)
        self.naive.done(self.now_ns, key)
        self.naive.serve(self.now_ns)
        self.queue.done(self.now_ns, key)

    @rule(key=KEY)
    def forget(self, key: str) -> None:
        self.queue.forget(key)

    @rule(milliseconds=st.integers(0, 8))
    def skip_time(self, milliseconds: int) -> None:
        """Advance the clock without a tick."""
        self.now_ns += milliseconds * MILLISECOND

    @rule()
    def next_tick(self) -> None:
        """Check that both deadlines agree, then tick at that time."""
        deadline_ns = self.queue.next_deadline_ns()
        assert deadline_ns == min((due_ns for due_ns, _ in self.naive.delays), default=None)
        # Times stay whole milliseconds, so that the distinct nanoseconds of delays keep all due times apart.
        self.now_ns = max(self.now_ns, -(-(deadline_ns or 0) // MILLISECOND) * MILLISECOND)
        self.naive.add_due(self.now_ns)
        self.queue.tick(self.now_ns)

    @rule(sure=st.integers(0, 9))
    def shut_down(self, sure: int) -> None:
        """Shut down only on one of ten values, to keep shutdowns rare."""
        if sure == 0:
            self.naive.add_due(self.now_ns)
            self.naive.ended = True
            self.naive.delays.clear()
            self.naive.serve(self.now_ns)
            self.queue.shut_down(self.now_ns)

    @invariant()
    def same_handoffs(self) -> None:
        assert list(self.queue.handoffs) == self.naive.handoffs

    @invariant()
    def same_state(self) -> None:
        queue, naive = self.queue, self.naive
        assert list(queue._queue) == naive.queued
        assert queue.blocked == len(naive.blocked)
        assert queue.delayed == len(naive.delays)
        assert queue.waiters == len(naive.waiters)
        assert queue.started_ns == dict(naive.in_progress)

    @invariant()
    def same_metrics(self) -> None:
        metrics, naive = self.queue.metrics, self.naive
        assert (metrics.adds, metrics.retries) == (naive.adds, naive.retries)
        assert metrics.queue_duration.sum_ns == naive.queue_ns
        assert metrics.work_duration.sum_ns == naive.work_ns
        assert sum(metrics.depth.values()) == len(naive.queued) + len(naive.blocked)

    @invariant()
    def no_idle_waiter_while_keys_are_queued(self) -> None:
        assert not (len(self.queue) and self.queue.waiters)


TestComparison = Comparison.TestCase
