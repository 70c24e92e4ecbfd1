"""The cap on depth series (ML), and behaviour that no upstream test asserts (XT); ids are in conformance.toml."""

from collections.abc import Iterable

import pytest

from advisor.simulator.queueing.metrics import EXCEEDED_CARDINALITY_LIMIT, MAX_PRIORITIES, QueueMetrics
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions, Handoff
from tests.simulator.queueing.driving import MILLISECOND, SECOND, Driver, FixedLimiter


def expected_depths(number: int, placeholder: int) -> dict[int | str, int]:
    """Return depth 1 for `number` priorities, and `placeholder` for the overflow series."""
    depth: dict[int | str, int] = dict.fromkeys(range(number), 1)
    return depth | {EXCEEDED_CARDINALITY_LIMIT: placeholder}


def count_depths(priorities: Iterable[int]) -> dict[int | str, int]:
    """Return the depths after one key becomes ready at each priority."""
    metrics = QueueMetrics()
    for priority in priorities:
        metrics.count_ready(priority)
    return metrics.depth


class TestPriorityLabels:
    def test_ml_01_ten_priorities_have_ten_series(self) -> None:
        assert count_depths(range(10)) == dict.fromkeys(range(10), 1)

    def test_ml_02_priorities_up_to_the_cap_have_own_series(self) -> None:
        assert count_depths(range(25)) == dict.fromkeys(range(25), 1)

    def test_ml_03_priority_beyond_cap_goes_to_placeholder(self) -> None:
        assert count_depths(range(26)) == expected_depths(25, 1)

    def test_ml_04_priorities_beyond_cap_share_placeholder(self) -> None:
        assert count_depths(range(30)) == expected_depths(25, 5)

    def test_ml_05_one_priority_is_one_series(self) -> None:
        assert count_depths([-100] * 200) == {-100: 200}

    def test_exceeded_cap_applies_to_known_priorities_too(self) -> None:
        metrics = QueueMetrics()
        for priority in range(MAX_PRIORITIES + 1):
            metrics.count_ready(priority)
        metrics.count_ready(0)
        metrics.raise_priority(0, 1)
        metrics.count_handoff(1, 0)
        assert metrics.depth == expected_depths(MAX_PRIORITIES, 1)

    def test_raise_that_exceeds_cap_decrements_old_series_first(self) -> None:
        metrics = QueueMetrics()
        for priority in range(MAX_PRIORITIES):
            metrics.count_ready(priority)
        metrics.raise_priority(3, 99)
        assert metrics.depth[3] == 0
        assert metrics.depth[EXCEEDED_CARDINALITY_LIMIT] == 1


class TestWorkedExamples:
    def test_xt_01_plain_add_of_delayed_key_keeps_old_place(self) -> None:
        queue = Driver()
        queue.add("x", after=10)
        queue.pass_time(1)
        queue.add("y")
        queue.pass_time(1)
        queue.add("x")
        assert queue.drain() == [("x", 0), ("y", 0)]
        assert queue.counted == (2, 1)

    def test_xt_02_expired_key_takes_new_place(self) -> None:
        queue = Driver()
        queue.add("x", after=1)
        queue.pass_time(0.5)
        queue.add("y")
        queue.pass_time(0.5)
        assert queue.drain() == [("y", 0), ("x", 0)]

    def test_earlier_delay_and_higher_priority_win(self) -> None:
        queue = Driver()
        queue.add("x", after=10)
        queue.add("z", after=10, priority=5)
        queue.add("x", after=20, priority=5)
        (due_ns,) = {record.ready_at_ns for record in queue.queue.pending()}
        assert due_ns == 10 * SECOND
        queue.pass_time(10)
        assert queue.drain() == [("z", 5), ("x", 5)]
        assert queue.counted == (2, 3)

    def test_xt_03_event_during_failing_reconcile_cancels_backoff(self) -> None:
        queue = Driver()
        queue.add("k")
        assert queue.get() == ("k", 0)
        queue.add("k", priority=-100)
        assert queue.depth == {0: 0, -100: 1}
        queue.add("k", rate_limited=True, priority=0)
        assert queue.depth == {0: 1, -100: 0}
        assert queue.counted == (2, 1)
        assert queue.queue.num_requeues("k") == 1
        queue.done("k")
        assert queue.get() == ("k", 0)
        assert queue.queue.metrics.discarded_delays == 1

    def test_xt_07_queue_wait_includes_time_behind_own_reconcile(self) -> None:
        queue = Driver()
        queue.get("first")
        queue.add("k")
        queue.get("second")
        queue.pass_time(1)
        queue.add("k")
        queue.pass_time(1)
        queue.add("k", priority=4)
        queue.pass_time(2)
        assert queue.done("k") == [("k", 4)]
        durations = queue.queue.metrics.queue_duration
        assert (durations.count, durations.sum_ns) == (2, 3 * SECOND)
        assert queue.queue.metrics.work_duration.sum_ns == 4 * SECOND
        assert queue.queue.metrics.by_priority[4].queue_ns == 3 * SECOND


class TestRules:
    def test_xt_04_negative_delay_with_rate_limiting_is_immediate(self) -> None:
        queue = Driver()
        queue.add("a", after=-1, rate_limited=True)
        assert queue.get() == ("a", 0)
        assert queue.counted == (1, 0)
        assert queue.queue.num_requeues("a") == 1

    @pytest.mark.parametrize("after", [0.0, 5.0])
    def test_xt_05_backoff_of_zero_is_immediate(self, after: float) -> None:
        queue = Driver(FixedLimiter(0))
        queue.add("a", after=after, rate_limited=True)
        assert queue.get() == ("a", 0)
        assert queue.counted == (1, 0)

    @pytest.mark.parametrize(("after", "wanted"), [(0.0, 0.02), (0.01, 0.01), (0.03, 0.02)])
    def test_smaller_of_nonzero_delay_and_backoff_wins(self, after: float, wanted: float) -> None:
        queue = Driver(FixedLimiter(20 * MILLISECOND))
        queue.add("a", after=after, rate_limited=True)
        assert queue.queue.next_deadline_ns() == round(wanted * SECOND)

    def test_xt_06_readded_key_does_not_inherit_running_priority(self) -> None:
        queue = Driver()
        queue.add("k", priority=5)
        queue.get()
        queue.add("k")
        assert queue.depth == {5: 0, 0: 1}
        queue.add("k", priority=5)
        assert queue.depth == {5: 1, 0: 0}
        queue.done("k")
        assert queue.get() == ("k", 5)

    def test_xt_08_no_depth_before_the_first_ready_key(self) -> None:
        queue = Driver()
        queue.add("a", after=1, priority=3)
        assert queue.depth == {}
        queue.pass_time(1)
        assert queue.depth == {3: 1}
        queue.drain()
        assert queue.depth == {3: 0}

    def test_xt_09_beyond_cap_only_sum_of_depths_is_correct(self) -> None:
        queue = Driver()
        for priority in range(26):
            queue.add(f"k{priority}", priority=priority)
        assert len(queue.drain()) == 26
        assert queue.depth == expected_depths(25, -25)
        assert queue.queue.metrics.adds == queue.queue.metrics.gets == 26

    def test_xt_10_gauges_freeze_after_shutdown(self) -> None:
        queue = Driver()
        queue.add("a", "b", "c")
        queue.get()
        queue.pass_time(2)
        queue.queue.refresh_unfinished(queue.now_ns)
        queue.shut_down()
        queue.pass_time(2)
        queue.add("d")
        queue.done("a")
        queue.queue.tick(queue.now_ns)
        queue.queue.refresh_unfinished(queue.now_ns)
        metrics = queue.queue.metrics
        assert queue.depth == {0: 2}
        assert (metrics.unfinished_work_ns, metrics.longest_running_ns) == (2 * SECOND, 2 * SECOND)
        assert (metrics.work_duration.count, metrics.work_duration.sum_ns) == (1, 4 * SECOND)

    def test_xt_15_waiters_take_ready_keys_in_arrival_order(self) -> None:
        queue = Driver()
        for waiter in (1, 2, 3):
            queue.get(waiter)
        queue.queue.add(0, IMMEDIATE, "a", "b")
        assert list(queue.queue.handoffs) == [Handoff(1, "a", 0), Handoff(2, "b", 0)]
        assert queue.queue.waiters == 1
        queue.queue.add(0, AddOptions(priority=2), "c", "d")
        assert queue.queue.handoffs[-1] == Handoff(3, "c", 2)
        assert (queue.queue.waiters, len(queue.queue)) == (0, 1)

    def test_xt_16_low_priority_add_keeps_priority_of_delayed_key(self) -> None:
        queue = Driver()
        queue.add("k", after=300)
        queue.add("k", priority=-100)
        assert queue.depth == {0: 1}
        assert queue.get() == ("k", 0)

    def test_simultaneous_delays_end_by_priority_then_by_arrival(self) -> None:
        queue = Driver()
        queue.add("low", "b", after=1)
        queue.add("a", "high", after=1)
        queue.add("high", priority=7, after=2)
        queue.pass_time(0.5)
        queue.add("plain")
        assert queue.pass_time(0.5) == []
        assert queue.drain() == [("high", 7), ("plain", 0), ("low", 0), ("b", 0), ("a", 0)]

    def test_same_key_twice_in_one_call_is_two_adds(self) -> None:
        queue = Driver()
        queue.add("k", "k", rate_limited=True)
        assert queue.queue.num_requeues("k") == 2
        assert queue.queue.next_deadline_ns() == 5 * MILLISECOND
        assert queue.counted == (0, 2)

    def test_done_of_unlocked_key_does_nothing(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.done("a")
        queue.done("b")
        assert queue.get() == ("a", 0)
        queue.done("a")
        queue.done("a")
        assert queue.queue.metrics.work_duration.count == 1

    def test_forget_resets_backoff(self) -> None:
        queue = Driver()
        for wanted in (5, 10, 20):
            queue.add("k", rate_limited=True)
            assert queue.queue.next_deadline_ns() == queue.now_ns + wanted * MILLISECOND
            queue.pass_time(1)
            queue.run()
        queue.queue.forget("k")
        assert queue.queue.num_requeues("k") == 0
        queue.add("k", rate_limited=True)
        assert queue.queue.next_deadline_ns() == queue.now_ns + 5 * MILLISECOND

    def test_unfinished_work_is_sum_and_longest_running_is_maximum(self) -> None:
        queue = Driver()
        for key in ("a", "b"):
            queue.add(key)
            queue.get()
            queue.pass_time(3)
        queue.queue.refresh_unfinished(queue.now_ns)
        metrics = queue.queue.metrics
        assert (metrics.unfinished_work_ns, metrics.longest_running_ns) == (9 * SECOND, 6 * SECOND)
        queue.done("a")
        queue.done("b")
        queue.queue.refresh_unfinished(queue.now_ns)
        assert (metrics.unfinished_work_ns, metrics.longest_running_ns) == (0, 0)
