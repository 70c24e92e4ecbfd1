"""Shutdown, and what our priority queue counts beyond controller-runtime's metrics."""

import pytest

from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.pending_keys import DelayReason
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import Handoff
from tests.simulator.queueing.driving import SECOND, Driver, FixedLimiter


class TestShutdown:
    def test_waiters_are_released_once_in_arrival_order(self) -> None:
        queue = PriorityQueue()
        for waiter in "abc":
            queue.get(0, waiter)
        queue.shut_down(0)
        queue.shut_down(0)
        assert list(queue.handoffs) == [Handoff(waiter, None, 0) for waiter in "abc"]
        assert queue.is_shut_down

    def test_done_after_shutdown_hands_out_nothing(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.get()
        queue.add("a")
        queue.shut_down()
        assert queue.done("a") == []
        assert (len(queue.queue), queue.queue.blocked, queue.depth) == (1, 0, {0: 1})
        assert queue.get() == (None, 0)

    def test_adds_are_ignored_without_calling_the_limiter(self) -> None:
        limiter = FixedLimiter(1)
        queue = Driver(limiter)
        queue.shut_down()
        queue.add("c", rate_limited=True)
        queue.jump(1)
        assert limiter.calls == []
        assert queue.counted == (0, 0)
        assert queue.queue.pending() == ()


class TestExtraMetrics:
    def test_add_of_ready_key_counts_as_deduplicated(self) -> None:
        queue = Driver()
        queue.add("a", "a")
        queue.add("a", priority=4)
        queue.add("b", "b", after=1)
        queue.get()
        queue.add("a")
        queue.add("a")
        assert queue.queue.metrics.deduplicated_adds == 3

    def test_delay_of_ready_key_counts_as_discarded_and_as_retry(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.add("a", after=1)
        queue.add("a", rate_limited=True)
        queue.add("a", after=-1)
        queue.add("b", after=1)
        assert queue.queue.metrics.discarded_delays == 2
        assert queue.counted == (1, 3)

    def test_adds_count_at_ready_priority_and_gets_at_handoff_priority(self) -> None:
        queue = Driver()
        queue.add("a", "b")
        queue.pass_time(2)
        queue.add("b", priority=9)
        assert queue.drain() == [("b", 9), ("a", 0)]
        found = queue.queue.metrics.by_priority
        assert (found[0].adds, found[0].gets, found[0].queue_ns) == (2, 1, 2 * SECOND)
        assert (found[9].adds, found[9].gets, found[9].queue_ns) == (0, 1, 2 * SECOND)
        assert (queue.queue.metrics.adds, queue.queue.metrics.gets) == (2, 2)

    def test_delay_reason_is_backoff_requeue_or_delayed_add(self) -> None:
        queue = Driver()
        queue.add("requeue")
        queue.get()
        queue.add("requeue", after=1)
        queue.add("backoff", rate_limited=True)
        queue.add("delayed", after=1)
        found = {record.key: record.reason for record in queue.queue.pending()}
        assert found == {
            "requeue": DelayReason.REQUEUE,
            "backoff": DelayReason.BACKOFF,
            "delayed": DelayReason.DELAYED_ADD,
        }

    def test_delay_reason_follows_the_shorter_delay(self) -> None:
        queue = Driver()
        queue.add("k", after=1)
        queue.add("k", rate_limited=True)
        assert queue.queue.pending()[0].reason is DelayReason.BACKOFF
        queue.add("k", after=10)
        assert queue.queue.pending()[0].reason is DelayReason.BACKOFF

    def test_bucket_bounds_are_inclusive(self) -> None:
        histogram = DurationHistogram()
        assert histogram.mean_seconds() is None
        for nanoseconds in (0, 10, 11, 1000 * SECOND, 1000 * SECOND + 1):
            histogram.observe(nanoseconds)
        cumulative = list(histogram.cumulative())
        assert cumulative[:2] == [(1e-8, 2), (1e-7, 3)]
        assert cumulative[-2:] == [(1000.0, 4), (float("inf"), 5)]
        assert histogram.count == 5
        assert histogram.mean_seconds() == pytest.approx((2000 + 22e-9) / 5, rel=1e-15)
