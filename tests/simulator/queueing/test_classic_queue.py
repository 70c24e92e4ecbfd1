from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.rate_limiters import ExponentialLimiter
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions, Handoff

SECOND = 1_000_000_000
MILLISECOND = 1_000_000
RATE_LIMITED = AddOptions(rate_limited=True)


def after(seconds: float) -> AddOptions:
    return AddOptions(after_ns=round(seconds * SECOND))


def take_keys(queue: ClassicQueue) -> list[str | None]:
    """Return the keys of all hand-offs and clear them."""
    found = [handoff.key for handoff in queue.handoffs]
    queue.handoffs.clear()
    return found


def drain(queue: ClassicQueue, now_ns: int) -> list[str | None]:
    """Discard earlier hand-offs, then get and finish each queued key."""
    queue.handoffs.clear()
    found: list[str | None] = []
    while len(queue):
        queue.get(now_ns, "worker")
        (key,) = take_keys(queue)
        assert key is not None
        queue.done(now_ns, key)
        found.append(key)
    return found


class TestDifferencesFromPriorityQueue:
    def test_classic_1_8_pending_delay_and_immediate_add_run_twice(self) -> None:
        queue = ClassicQueue()
        queue.add(0, after(10), "k")
        queue.add(SECOND, IMMEDIATE, "k")
        assert drain(queue, SECOND) == ["k"]
        assert queue.next_deadline_ns() == 10 * SECOND
        queue.tick(10 * SECOND)
        assert drain(queue, 10 * SECOND) == ["k"]
        assert (queue.metrics.adds, queue.metrics.retries) == (2, 1)

    def test_classic_1_8_immediate_add_still_queued_when_the_delay_ends_runs_once(self) -> None:
        queue = ClassicQueue()
        queue.add(0, after(10), "k")
        queue.add(SECOND, IMMEDIATE, "k")
        queue.tick(10 * SECOND)
        assert drain(queue, 10 * SECOND) == ["k"]
        assert (queue.metrics.adds, queue.metrics.deduplicated_adds) == (1, 1)
        assert queue.metrics.queue_duration.sum_ns == 9 * SECOND

    @pytest.mark.parametrize(("first", "second"), [(10, 20), (20, 10), (10, 10)])
    def test_classic_1_8_earlier_of_two_delays_wins(self, first: float, second: float) -> None:
        queue = ClassicQueue()
        queue.add(0, after(first), "k")
        queue.add(0, after(second), "k")
        assert queue.next_deadline_ns() == 10 * SECOND
        queue.tick(10 * SECOND)
        assert drain(queue, 10 * SECOND) == ["k"]
        assert queue.next_deadline_ns() is None
        assert (queue.metrics.adds, queue.metrics.retries) == (1, 2)

    def test_classic_1_8_event_driven_run_does_not_restart_the_period(self) -> None:
        queue = ClassicQueue()
        queue.add(0, after(300), "k")
        queue.add(100 * SECOND, IMMEDIATE, "k")
        queue.get(100 * SECOND, "worker")
        queue.add(101 * SECOND, after(300), "k")
        queue.done(101 * SECOND, "k")
        assert queue.next_deadline_ns() == 300 * SECOND
        queue.tick(300 * SECOND)
        assert queue.next_deadline_ns() is None

    def test_classic_1_8_locked_key_added_and_delayed_runs_at_done_and_later(self) -> None:
        queue = ClassicQueue()
        queue.add(0, IMMEDIATE, "k")
        queue.get(0, "worker")
        queue.add(SECOND, IMMEDIATE, "k")
        queue.add(2 * SECOND, after(5), "k")
        queue.done(2 * SECOND, "k")
        assert drain(queue, 2 * SECOND) == ["k"]
        queue.tick(7 * SECOND)
        assert drain(queue, 7 * SECOND) == ["k"]
        assert queue.metrics.adds == 3

    def test_classic_1_8_rate_limited_adds_go_through_the_overall_bucket(self) -> None:
        queue = ClassicQueue()
        queue.add(0, RATE_LIMITED, *(f"k{n}" for n in range(102)))
        queue.tick(5 * MILLISECOND)
        assert len(queue) == 100
        assert queue.next_deadline_ns() == 100 * MILLISECOND
        queue.tick(100 * MILLISECOND)
        assert queue.next_deadline_ns() == 200 * MILLISECOND

    @pytest.mark.parametrize("delay_ns", [0, -SECOND])
    def test_classic_1_8_zero_delay_add_after_counts_as_retry(self, delay_ns: int) -> None:
        queue = ClassicQueue()
        queue.add_after(0, delay_ns, "k")
        assert (len(queue), queue.metrics.adds, queue.metrics.retries) == (1, 1, 1)

    def test_classic_1_8_zero_delay_through_the_adapter_is_a_plain_add(self) -> None:
        queue = ClassicQueue()
        queue.add(0, AddOptions(after_ns=0), "k")
        queue.add(0, AddOptions(after_ns=-5), "k")
        assert (len(queue), queue.metrics.adds, queue.metrics.retries) == (1, 1, 0)

    def test_classic_1_8_depth_has_empty_priority_label(self) -> None:
        queue = ClassicQueue()
        assert queue.metrics.depth == {}
        queue.add(0, AddOptions(priority=-100), "a")
        queue.add(0, AddOptions(priority=5), "b")
        assert queue.metrics.depth == {"": 2}
        assert drain(queue, 0) == ["a", "b"]
        assert queue.metrics.depth == {"": 0}

    def test_classic_1_8_locked_key_added_again_goes_to_the_end_at_done(self) -> None:
        queue = ClassicQueue()
        queue.add(0, IMMEDIATE, "k")
        queue.get(0, "worker")
        queue.add(SECOND, IMMEDIATE, "k")
        queue.add(2 * SECOND, IMMEDIATE, "other")
        assert (queue.metrics.depth, queue.metrics.adds) == ({"": 2}, 3)
        assert (len(queue), queue.blocked) == (1, 1)
        queue.done(4 * SECOND, "k")
        assert (len(queue), queue.blocked) == (2, 0)
        assert drain(queue, 4 * SECOND) == ["other", "k"]
        # k: 0 s and 3 s, the other: 2 s.
        assert queue.metrics.queue_duration.sum_ns == 5 * SECOND

    def test_classic_1_8_rate_limiter_is_called_at_add_time(self) -> None:
        queue = ClassicQueue(ExponentialLimiter())
        queue.add(0, RATE_LIMITED, "a", "b", "a")
        assert (queue.num_requeues("a"), queue.num_requeues("b")) == (2, 1)
        assert (queue.delayed, queue.next_deadline_ns()) == (2, 5 * MILLISECOND)

    def test_classic_1_8_shutdown_drains_queued_keys(self) -> None:
        queue = ClassicQueue()
        queue.add(0, IMMEDIATE, "a", "b")
        queue.shut_down(SECOND)
        for waiter in range(3):
            queue.get(2 * SECOND, waiter)
        assert list(queue.handoffs) == [Handoff(0, "a", 0), Handoff(1, "b", 0), Handoff(2, None, 0)]
        assert queue.metrics.queue_duration.sum_ns == 4 * SECOND

    def test_classic_1_8_rate_limit_overrides_explicit_delay(self) -> None:
        queue = ClassicQueue(ExponentialLimiter(5 * SECOND))
        queue.add(0, AddOptions(after_ns=SECOND, rate_limited=True), "k")
        assert queue.next_deadline_ns() == 5 * SECOND

    def test_classic_1_8_priority_is_ignored(self) -> None:
        queue = ClassicQueue()
        queue.add(0, AddOptions(priority=-100), "a")
        queue.add(0, AddOptions(priority=100), "b")
        for waiter in "xy":
            queue.get(0, waiter)
        assert list(queue.handoffs) == [Handoff("x", "a", 0), Handoff("y", "b", 0)]


class TestQueue:
    def test_keys_and_waiters_match_in_arrival_order(self) -> None:
        queue = ClassicQueue()
        queue.get(0, "first")
        queue.get(0, "second")
        assert queue.waiters == 2
        queue.add(0, IMMEDIATE, "a", "b", "c")
        assert list(queue.handoffs) == [Handoff("first", "a", 0), Handoff("second", "b", 0)]
        assert (len(queue), queue.waiters) == (1, 0)

    def test_queued_key_added_again_keeps_its_place(self) -> None:
        queue = ClassicQueue()
        queue.add(0, IMMEDIATE, "a", "b")
        queue.add(SECOND, IMMEDIATE, "a")
        assert drain(queue, 2 * SECOND) == ["a", "b"]
        assert (queue.metrics.adds, queue.metrics.deduplicated_adds) == (2, 1)
        assert queue.metrics.queue_duration.sum_ns == 4 * SECOND

    def test_keys_of_one_call_are_added_one_by_one(self) -> None:
        queue = ClassicQueue()
        queue.add(0, IMMEDIATE, "a", "a")
        assert (len(queue), queue.metrics.adds) == (1, 1)
        queue.get(0, "first")
        queue.get(0, "second")
        queue.add(0, IMMEDIATE, "k", "k")
        assert take_keys(queue) == ["a", "k"]
        assert (queue.metrics.adds, queue.blocked) == (3, 1)

    def test_locked_key_is_not_handed_out_until_done(self) -> None:
        queue = ClassicQueue()
        queue.get(0, "first")
        queue.get(0, "second")
        queue.add(0, IMMEDIATE, "k")
        queue.add(SECOND, IMMEDIATE, "k")
        assert list(queue.handoffs) == [Handoff("first", "k", 0)]
        queue.done(3 * SECOND, "k")
        assert list(queue.handoffs) == [Handoff("first", "k", 0), Handoff("second", "k", 0)]
        assert queue.started_ns == {"k": 3 * SECOND}
        assert queue.metrics.queue_duration.sum_ns == 2 * SECOND
        assert queue.metrics.work_duration.sum_ns == 3 * SECOND

    def test_done_of_unlocked_key_does_nothing(self) -> None:
        queue = ClassicQueue()
        queue.add(0, IMMEDIATE, "k")
        queue.done(0, "k")
        queue.done(0, "unknown")
        assert drain(queue, 0) == ["k"]
        assert queue.metrics.work_duration.count == 1

    def test_delayed_key_is_ready_exactly_at_its_deadline(self) -> None:
        queue = ClassicQueue()
        queue.add(0, after(1), "k")
        queue.tick(SECOND - 1)
        assert len(queue) == 0
        queue.tick(SECOND)
        assert len(queue) == 1

    @pytest.mark.parametrize(
        "operation",
        [
            lambda queue: queue.add(2 * SECOND, IMMEDIATE, "late"),
            lambda queue: queue.add_after(2 * SECOND, 0, "late"),
            lambda queue: queue.done(2 * SECOND, "late"),
            lambda queue: queue.get(2 * SECOND, "second"),
            lambda queue: queue.shut_down(2 * SECOND),
            lambda queue: queue.tick(2 * SECOND),
        ],
    )
    def test_every_operation_expires_due_delays_first(self, operation: Callable[[ClassicQueue], None]) -> None:
        queue = ClassicQueue()
        queue.get(0, "first")
        queue.add(0, after(1), "due")
        operation(queue)
        assert queue.handoffs[0] == Handoff("first", "due", 0)
        assert queue.metrics.queue_duration.sum_ns == 0

    def test_backoff_doubles_until_forget(self) -> None:
        queue = ClassicQueue(ExponentialLimiter())
        now_ns = 0
        for expected in (5, 10, 20):
            queue.add(now_ns, RATE_LIMITED, "k")
            deadline_ns = queue.next_deadline_ns()
            assert deadline_ns == now_ns + expected * MILLISECOND
            now_ns = deadline_ns
            queue.tick(now_ns)
            assert drain(queue, now_ns) == ["k"]
        assert queue.num_requeues("k") == 3
        queue.forget("k")
        assert queue.num_requeues("k") == 0
        assert queue.metrics.retries == 3

    def test_zero_backoff_adds_immediately_and_counts_as_retry(self) -> None:
        class Never:
            def when_ns(self, now_ns: int, key: str) -> int:
                return 0

            def forget(self, key: str) -> None: ...

            def num_requeues(self, key: str) -> int:
                return 0

        queue = ClassicQueue(Never())
        queue.add(0, RATE_LIMITED, "k")
        assert (len(queue), queue.metrics.retries, queue.next_deadline_ns()) == (1, 1, None)

    def test_unfinished_work_changes_only_on_refresh_before_shutdown(self) -> None:
        queue = ClassicQueue()
        queue.add(0, IMMEDIATE, "a", "b")
        queue.get(0, "first")
        queue.get(SECOND, "second")
        assert queue.metrics.unfinished_work_ns == 0
        queue.refresh_unfinished(3 * SECOND)
        assert (queue.metrics.unfinished_work_ns, queue.metrics.longest_running_ns) == (5 * SECOND, 3 * SECOND)
        queue.shut_down(3 * SECOND)
        queue.refresh_unfinished(9 * SECOND)
        assert queue.metrics.unfinished_work_ns == 5 * SECOND


class TestShutdown:
    def test_adds_are_ignored_but_limiter_counts_failure(self) -> None:
        queue = ClassicQueue()
        queue.shut_down(0)
        queue.add(0, IMMEDIATE, "a")
        queue.add(0, after(1), "b")
        queue.add(0, RATE_LIMITED, "c")
        queue.add_after(0, 0, "d")
        assert (len(queue), queue.next_deadline_ns(), queue.metrics.adds, queue.metrics.retries) == (0, None, 0, 0)
        assert queue.num_requeues("c") == 1
        assert queue.is_shut_down

    def test_waiters_get_no_key_even_while_keys_are_locked(self) -> None:
        queue = ClassicQueue()
        for waiter in "abc":
            queue.get(0, waiter)
        queue.add(0, IMMEDIATE, "k")
        queue.shut_down(SECOND)
        assert list(queue.handoffs) == [Handoff("a", "k", 0), Handoff("b", None, 0), Handoff("c", None, 0)]

    def test_blocked_key_is_still_handed_out_after_done(self) -> None:
        queue = ClassicQueue()
        queue.add(0, IMMEDIATE, "k")
        queue.get(0, "first")
        queue.add(0, IMMEDIATE, "k")
        queue.shut_down(0)
        queue.get(0, "second")
        queue.done(SECOND, "k")
        queue.get(SECOND, "first")
        assert list(queue.handoffs) == [Handoff("first", "k", 0), Handoff("second", None, 0), Handoff("first", "k", 0)]

    def test_future_delays_are_dropped(self) -> None:
        queue = ClassicQueue()
        queue.add(0, after(1), "due")
        queue.add(0, after(2), "late")
        queue.shut_down(SECOND)
        assert (queue.delayed, queue.next_deadline_ns()) == (0, None)
        queue.tick(3 * SECOND)
        assert drain(queue, 3 * SECOND) == ["due"]

    def test_second_shutdown_does_nothing(self) -> None:
        queue = ClassicQueue()
        queue.get(0, "worker")
        queue.shut_down(0)
        queue.shut_down(SECOND)
        assert list(queue.handoffs) == [Handoff("worker", None, 0)]


class TestDelays:
    @given(st.lists(st.tuples(st.integers(0, 20), st.integers(1, 30)), max_size=200))
    def test_keys_expire_once_in_order_of_earliest_deadline(self, adds: list[tuple[int, int]]) -> None:
        queue = ClassicQueue()
        earliest: dict[str, int] = {}
        for number, due_ns in adds:
            queue.add(0, AddOptions(after_ns=due_ns), f"k{number}")
            earliest[f"k{number}"] = min(due_ns, earliest.get(f"k{number}", due_ns))
        assert queue.delayed == len(earliest)
        found = {}
        while (due_ns := queue.next_deadline_ns() or 0) > 0:
            queue.tick(due_ns)
            found.update({str(key): due_ns for key in drain(queue, due_ns)})
        assert found == earliest
        assert sorted(found.values()) == list(found.values())
        assert queue.delayed == 0

    def test_ties_expire_in_go_heap_order(self) -> None:
        """The order is that of Go's container/heap, not that of arrival."""
        queue = ClassicQueue()
        queue.add(0, after(1), "a", "b", "c", "d", "e")
        queue.tick(SECOND)
        assert drain(queue, SECOND) == ["a", "e", "d", "c", "b"]

    def test_shortened_delay_leaves_no_stale_entry(self) -> None:
        queue = ClassicQueue()
        for step in range(10_000):
            queue.add(0, AddOptions(after_ns=SECOND - step), f"k{step % 3}")
        assert queue.delayed == len(queue._delays._keys) == len(queue._delays._due_ns) == 3
