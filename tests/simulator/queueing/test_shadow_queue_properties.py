"""The shadow queue against the queue that it mirrors, on random operations."""

from typing import Final

from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from advisor.simulator.queueing.metrics import QueueMetrics
from advisor.simulator.queueing.pending_keys import PLACE_WAITING
from advisor.simulator.queueing.priority_queue import PriorityQueue, ShadowQueue
from advisor.simulator.queueing.rate_limiters import default_priority_limiter
from advisor.simulator.queueing.types import AddOptions
from tests.simulator.queueing.driving import MILLISECOND, check_structure

KEYS: Final = st.lists(st.sampled_from("abcdefg"), min_size=1, max_size=3)
DELAYS_MS: Final = (0, 0, 1, 2, 3, 5, 8, 40, -1)


def describe_pending(queue: PriorityQueue) -> dict[str, tuple[int, int, int]]:
    """Return each pending key's place, priority and ready time."""
    return {
        item.key: (item.place, item.priority, item.ready_at_ns if item.place == PLACE_WAITING else item.ready_since_ns)
        for item in queue.pending()
    }


def describe_metrics(metrics: QueueMetrics) -> dict[str, object]:
    waits, works = metrics.queue_duration, metrics.work_duration
    return {
        "priorities": {
            label: (level.depth, level.adds, level.gets, level.queue_ns) for label, level in metrics.by_priority.items()
        },
        "retries": metrics.retries,
        "waits": (waits.buckets, waits.sum_ns),
        "works": (works.buckets, works.sum_ns),
        "merged": (metrics.deduplicated_adds, metrics.discarded_delays),
    }


class Shadowing(RuleBasedStateMachine):
    """The real queue picks keys; the shadow receives adds, hand-offs and completions."""

    priorities: st.SearchStrategy[int | None] = st.sampled_from((None, -100, 0, 5))

    def __init__(self) -> None:
        super().__init__()
        self.queue = PriorityQueue()
        self.shadow = ShadowQueue()
        self.now_ns = 0
        self.in_work: list[str] = []

    def mirror_handoffs(self) -> None:
        """Take each key from the shadow that the real queue handed out."""
        while self.queue.handoffs:
            _, key, priority = self.queue.handoffs.popleft()
            assert key is not None
            taken = self.shadow.take(self.now_ns, key)
            assert taken is not None
            assert taken.priority == priority
            self.in_work.append(key)

    @rule(chosen=st.data(), keys=KEYS)
    def add(self, chosen: st.DataObject, keys: list[str]) -> None:
        options = AddOptions(
            after_ns=chosen.draw(st.sampled_from(DELAYS_MS)) * MILLISECOND,
            rate_limited=chosen.draw(st.booleans()),
            priority=chosen.draw(self.priorities),
        )
        self.queue.add(self.now_ns, options, *keys)
        self.shadow.add(self.now_ns, options, *keys)
        self.mirror_handoffs()

    @precondition(lambda self: self.queue.waiters < 3)
    @rule()
    def get(self) -> None:
        self.queue.get(self.now_ns, "worker")
        self.shadow.tick(self.now_ns)
        self.mirror_handoffs()

    @precondition(lambda self: self.in_work)
    @rule(which=st.integers(0, 100), is_success=st.booleans())
    def done(self, which: int, is_success: bool) -> None:
        key = self.in_work.pop(which % len(self.in_work))
        for queue in (self.queue, self.shadow):
            if is_success:
                queue.forget(key)
            queue.done(self.now_ns, key)
        self.mirror_handoffs()

    @rule(milliseconds=st.sampled_from((0, 1, 2, 5, 20)))
    def pass_time(self, milliseconds: int) -> None:
        self.now_ns += milliseconds * MILLISECOND
        self.queue.tick(self.now_ns)
        self.shadow.tick(self.now_ns)
        self.mirror_handoffs()

    @invariant()
    def pending_keys_are_consistent(self) -> None:
        assert describe_pending(self.shadow) == describe_pending(self.queue)
        assert self.shadow.started_ns == self.queue.started_ns
        assert (len(self.shadow), self.shadow.blocked) == (len(self.queue), self.queue.blocked)
        assert self.shadow.next_deadline_ns() == self.queue.next_deadline_ns()

    @invariant()
    def metrics_are_consistent(self) -> None:
        assert describe_metrics(self.shadow.metrics) == describe_metrics(self.queue.metrics)

    @invariant()
    def lookups_are_consistent(self) -> None:
        ready = {item.key: item.priority for item in self.shadow.ready()}
        for key in "abcdefg":
            place, priority, time_ns = describe_pending(self.queue).get(key, (None, None, None))
            assert self.shadow.pending_priority(key) == priority
            assert self.shadow.ready_priority(key) == (None if place == PLACE_WAITING else priority)
            assert self.shadow.ready_priority(key) == ready.get(key)
            assert self.shadow.waits_until_ns(key) == (time_ns if place == PLACE_WAITING else None)

    @invariant()
    def structure_is_valid(self) -> None:
        check_structure(self.shadow)


class ShadowingBeyondTheCap(Shadowing):
    """Uses more priorities than the cap on metric series allows."""

    priorities: st.SearchStrategy[int | None] = st.integers(-20, 20)


class Losing(Shadowing):
    """The shadow stays consistent when it drops records or restarts.

    It does both when it disagrees with the real queue.
    """

    def mirror_handoffs(self) -> None:
        """Take each handed-out key from the shadow, which may have dropped it."""
        while self.queue.handoffs:
            _, key, _ = self.queue.handoffs.popleft()
            assert key is not None
            was_there = self.shadow.pending_priority(key) is not None
            assert (self.shadow.take(self.now_ns, key) is not None) is was_there
            self.in_work.append(key)

    @rule(which=st.integers(0, 100))
    def drop(self, which: int) -> None:
        if records := self.shadow.pending():
            self.shadow.drop(records[which % len(records)])

    @precondition(lambda self: self.in_work)
    @rule()
    def restart(self) -> None:
        self.shadow.restart(default_priority_limiter())

    @invariant()
    def pending_keys_are_consistent(self) -> None:
        """Depths match the ready keys, even after records are lost."""
        ready: dict[int | str, int] = {}
        for record in self.shadow.ready():
            ready[record.priority] = ready.get(record.priority, 0) + 1
        assert {label: depth for label, depth in self.shadow.metrics.depth.items() if depth} == ready
        assert sum(ready.values()) == len(self.shadow)

    @invariant()
    def metrics_are_consistent(self) -> None:
        """Each key that became ready was handed out, dropped or remains ready."""
        assert self.shadow.metrics.adds >= self.shadow.metrics.gets + len(self.shadow)

    @invariant()
    def lookups_are_consistent(self) -> None:
        """Every ready key is also pending."""
        assert {item.key for item in self.shadow.ready()} <= {item.key for item in self.shadow.pending()}


TestShadowing = Shadowing.TestCase
TestShadowing.settings = settings(stateful_step_count=50)
TestShadowingBeyondTheCap = ShadowingBeyondTheCap.TestCase
TestShadowingBeyondTheCap.settings = settings(max_examples=20, stateful_step_count=100)
TestLosing = Losing.TestCase
TestLosing.settings = settings(stateful_step_count=50)
