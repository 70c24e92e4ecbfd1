"""Stale entries of moved keys stay bounded by the number of pending keys."""

import gc
import tracemalloc

import pytest

from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions
from tests.simulator.queueing.driving import MILLISECOND, SECOND, check_structure, entries

MOVES = 2_000
"""Far more than the 33 stale entries that an order may keep."""
HOUR = 3600 * SECOND
LOW = AddOptions(priority=-100)


def max_entries(queue: PriorityQueue) -> int:
    """Return the entry limit: twice the pending records, plus 33 per order."""
    orders = len(queue._ready._lanes) + 1
    return 2 * len(queue.pending()) + 33 * orders


def check_bound(queue: PriorityQueue) -> None:
    assert entries(queue) <= max_entries(queue)


def run_one(queue: PriorityQueue, now_ns: int) -> str:
    """Get the next key and mark it done."""
    queue.get(now_ns, "worker")
    key = queue.handoffs.popleft().key
    assert key is not None
    queue.done(now_ns, key)
    return key


class TestBounded:
    def test_raises_from_starved_priority_stay_bounded(self) -> None:
        queue = PriorityQueue()
        queue.add(0, LOW, "starved")
        for _ in range(MOVES):
            queue.add(0, LOW, "k")
            queue.add(0, IMMEDIATE, "k")
            assert run_one(queue, 0) == "k"
        check_bound(queue)
        assert [record.key for record in queue.pending()] == ["starved"]

    def test_raises_from_a_kept_place_stay_bounded(self) -> None:
        queue = PriorityQueue()
        queue.add(0, LOW, "starved")
        for _ in range(MOVES // 2):
            queue.add(0, AddOptions(after_ns=HOUR, priority=-100), "k")
            queue.add(0, LOW, "newer")
            queue.add(0, LOW, "k")
            queue.add(0, IMMEDIATE, "k", "newer")
            assert {run_one(queue, 0), run_one(queue, 0)} == {"k", "newer"}
        check_bound(queue)

    def test_repeatedly_raised_key_uses_one_lane(self) -> None:
        queue = PriorityQueue()
        for priority in range(MOVES):
            queue.add(0, AddOptions(priority=priority), "k")
        check_bound(queue)
        assert len(queue._ready._lanes) == 1

    def test_cancelled_delays_stay_bounded(self) -> None:
        queue = PriorityQueue()
        queue.add(0, AddOptions(after_ns=2 * HOUR), "waits on")
        for _ in range(MOVES):
            queue.add(0, AddOptions(after_ns=HOUR), "k")
            queue.add(0, IMMEDIATE, "k")
            assert run_one(queue, 0) == "k"
        check_bound(queue)

    def test_shortened_delays_stay_bounded(self) -> None:
        queue = PriorityQueue()
        queue.add(0, AddOptions(after_ns=1), "first")
        for number in range(MOVES):
            queue.add(0, AddOptions(after_ns=HOUR - number), "k")
        check_bound(queue)

    def test_raises_of_delayed_key_stay_bounded(self) -> None:
        queue = PriorityQueue()
        queue.add(0, AddOptions(after_ns=1), "first")
        for priority in range(MOVES):
            queue.add(0, AddOptions(after_ns=HOUR, priority=priority), "k")
        check_bound(queue)

    def test_mostly_drained_lane_is_compacted(self) -> None:
        queue = PriorityQueue()
        queue.add(0, LOW, *(f"k{number}" for number in range(10_000)))
        queue.add(0, IMMEDIATE, *(f"k{number}" for number in range(5_000, 10_000)))
        for _ in range(9_999):
            run_one(queue, 0)
        check_bound(queue)
        check_structure(queue)

    def test_stale_long_delays_are_removed_while_short_ones_expire(self) -> None:
        queue = PriorityQueue()
        keys = [f"k{number}" for number in range(10_000)]
        queue.add(0, AddOptions(after_ns=HOUR), *keys)
        queue.add(0, AddOptions(after_ns=SECOND), *keys)
        queue.add(0, AddOptions(after_ns=2 * SECOND), "ahead")
        queue.tick(SECOND)
        for _ in keys:
            run_one(queue, SECOND)
        check_bound(queue)
        check_structure(queue)


@pytest.mark.long
def test_memory_does_not_grow_with_repeated_adds() -> None:
    queue = PriorityQueue()
    queue.add(0, LOW, "starved")

    def rounds(first: int, last: int) -> None:
        for number in range(first, last):
            key, now_ns = f"k{number % 3}", number * MILLISECOND
            queue.add(now_ns, AddOptions(after_ns=HOUR, priority=-100), key)
            queue.add(now_ns, AddOptions(after_ns=SECOND), key)
            queue.add(now_ns, IMMEDIATE, key)
            assert run_one(queue, now_ns) == key

    tracemalloc.start()
    try:
        rounds(0, 2_000)
        gc.collect()
        before, _ = tracemalloc.get_traced_memory()
        rounds(2_000, 12_000)
        gc.collect()
        after, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert after - before < 20_000
