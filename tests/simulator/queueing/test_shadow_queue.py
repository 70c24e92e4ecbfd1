"""The shadow queue, which follows the keys that the operator's workers take."""

import pytest

from advisor.simulator.queueing.metrics import EXCEEDED_CARDINALITY_LIMIT
from advisor.simulator.queueing.pending_keys import PLACE_BLOCKED
from advisor.simulator.queueing.priority_queue import ShadowQueue, TakenKey
from advisor.simulator.queueing.rate_limiters import default_priority_limiter
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions
from tests.simulator.queueing.driving import MILLISECOND, SECOND, FixedLimiter, check_structure

LOW = AddOptions(priority=-100)
LATER = AddOptions(after_ns=5 * SECOND)


@pytest.fixture
def queue() -> ShadowQueue:
    return ShadowQueue()


class TestTake:
    def test_any_ready_key_can_be_taken(self, queue: ShadowQueue) -> None:
        queue.add(0, IMMEDIATE, "first", "second")
        queue.add(1 * SECOND, LOW, "low")
        assert queue.take(3 * SECOND, "low") == TakenKey(-100, 1 * SECOND)
        assert queue.metrics.depth == {0: 2, -100: 0}
        assert queue.metrics.by_priority[-100].queue_ns == 2 * SECOND
        assert queue.metrics.queue_duration.count == 1
        assert queue.started_ns == {"low": 3 * SECOND}
        assert not queue.handoffs
        check_structure(queue)

    def test_unknown_key_is_not_taken_or_counted(self, queue: ShadowQueue) -> None:
        assert queue.take(0, "other") is None
        assert queue.metrics.gets == 0
        assert queue.started_ns == {}

    def test_delayed_key_is_taken_without_wait(self, queue: ShadowQueue) -> None:
        queue.add(0, AddOptions(after_ns=5 * SECOND, priority=-100), "a")
        assert queue.take(2 * SECOND, "a") == TakenKey(-100, 2 * SECOND)
        assert queue.metrics.by_priority[-100].adds == 1
        assert queue.metrics.depth == {-100: 0}
        assert queue.next_deadline_ns() is None
        check_structure(queue)

    def test_delay_that_expired_without_tick_gives_no_wait(self, queue: ShadowQueue) -> None:
        queue.add(0, LATER, "a")
        assert queue.take(7 * SECOND, "a") == TakenKey(0, 7 * SECOND)

    def test_wait_is_never_negative(self, queue: ShadowQueue) -> None:
        """The clocks of two sources differ slightly."""
        queue.add(10 * MILLISECOND, IMMEDIATE, "a")
        assert queue.take(8 * MILLISECOND, "a") == TakenKey(0, 10 * MILLISECOND)
        assert queue.metrics.by_priority[0].queue_ns == 0

    def test_locked_key_can_be_taken_again(self, queue: ShadowQueue) -> None:
        """The end of its previous reconcile may have been missed."""
        queue.add(0, IMMEDIATE, "a")
        queue.take(0, "a")
        queue.add(1 * SECOND, IMMEDIATE, "a")
        assert queue.blocked == 1
        assert queue.take(2 * SECOND, "a") == TakenKey(0, 1 * SECOND)
        assert queue.blocked == 0
        assert queue.started_ns == {"a": 2 * SECOND}
        check_structure(queue)


class TestLookups:
    def test_delayed_key_has_deadline_and_is_not_ready(self, queue: ShadowQueue) -> None:
        queue.add(0, AddOptions(after_ns=5 * SECOND, priority=3), "a")
        assert queue.waits_until_ns("a") == 5 * SECOND
        assert queue.pending_priority("a") == 3
        assert queue.ready_priority("a") is None
        assert list(queue.ready()) == []

    def test_ready_key_has_priority_and_no_deadline(self, queue: ShadowQueue) -> None:
        queue.add(0, LOW, "a")
        assert queue.waits_until_ns("a") is None
        assert (queue.pending_priority("a"), queue.ready_priority("a")) == (-100, -100)
        assert [record.key for record in queue.ready()] == ["a"]

    def test_blocked_key_counts_as_ready(self, queue: ShadowQueue) -> None:
        """The operator's depth gauge counts it too."""
        queue.add(0, IMMEDIATE, "a")
        queue.take(0, "a")
        queue.add(0, IMMEDIATE, "a")
        assert [(record.key, record.place) for record in queue.ready()] == [("a", PLACE_BLOCKED)]
        assert queue.ready_priority("a") == 0

    def test_taken_key_has_no_priority_or_deadline(self, queue: ShadowQueue) -> None:
        queue.add(0, IMMEDIATE, "a")
        queue.take(0, "a")
        assert queue.waits_until_ns("a") is None
        assert queue.pending_priority("a") is None
        assert queue.ready_priority("a") is None


class TestDrop:
    def test_dropped_keys_leave_depth_without_handoff(self, queue: ShadowQueue) -> None:
        queue.add(0, IMMEDIATE, "a", "b")
        queue.take(0, "a")
        queue.add(0, LOW, "a")
        for record in list(queue.ready()):
            queue.drop(record)
        assert queue.metrics.depth == {0: 0, -100: 0}
        assert (queue.metrics.gets, len(queue), queue.blocked) == (1, 0, 0)
        assert queue.pending() == ()
        queue.done(0, "a")
        check_structure(queue)

    def test_dropped_delayed_key_never_becomes_ready(self, queue: ShadowQueue) -> None:
        queue.add(0, LATER, "a", "b")
        (record, _) = queue.pending()
        queue.drop(record)
        queue.tick(6 * SECOND)
        assert [item.key for item in queue.ready()] == ["b"]
        assert queue.metrics.depth == {0: 1}
        check_structure(queue)

    def test_dropped_key_can_be_added_again(self, queue: ShadowQueue) -> None:
        queue.add(0, IMMEDIATE, "a")
        queue.drop(next(queue.ready()))
        queue.add(1 * SECOND, IMMEDIATE, "a")
        assert queue.take(3 * SECOND, "a") == TakenKey(0, 1 * SECOND)


class TestRestart:
    def test_restart_clears_keys_and_keeps_counters(self, queue: ShadowQueue) -> None:
        queue.add(0, IMMEDIATE, "ready", "worked", "blocked")
        queue.add(0, LATER, "waiting")
        queue.take(0, "worked")
        queue.take(0, "blocked")
        queue.add(0, IMMEDIATE, "blocked")
        queue.restart(default_priority_limiter())
        assert queue.metrics.depth == {0: 0}
        assert (queue.pending(), queue.started_ns, queue.blocked, len(queue)) == ((), {}, 0, 0)
        assert queue.next_deadline_ns() is None
        assert (queue.metrics.adds, queue.metrics.gets) == (4, 2)
        queue.add(1 * SECOND, IMMEDIATE, "ready")
        assert queue.metrics.depth == {0: 1}
        check_structure(queue)

    def test_restart_forgets_failures(self, queue: ShadowQueue) -> None:
        queue.add(0, AddOptions(rate_limited=True), "a")
        assert queue.num_requeues("a") == 1
        queue.restart(FixedLimiter(3 * SECOND))
        assert queue.num_requeues("a") == 0
        queue.add(0, AddOptions(rate_limited=True), "a")
        assert queue.waits_until_ns("a") == 3 * SECOND

    def test_restart_clears_placeholder_series(self, queue: ShadowQueue) -> None:
        for priority in range(30):
            queue.add(0, AddOptions(priority=priority), f"k{priority}")
        assert queue.metrics.depth[EXCEEDED_CARDINALITY_LIMIT] > 0
        queue.restart(default_priority_limiter())
        assert set(queue.metrics.depth.values()) == {0}
