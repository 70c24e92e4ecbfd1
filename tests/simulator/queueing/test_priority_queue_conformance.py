"""What the tests of controller-runtime's priority queue assert, by the ids in conformance.toml.

Random orders of single operations replace upstream's threads. PQ-INV is `check_structure`, which `Driver` runs after
each operation.
"""

import random
from collections import Counter

import pytest

from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.rate_limiters import ExponentialLimiter
from advisor.simulator.queueing.types import AddOptions
from tests.simulator.queueing.driving import MILLISECOND, SECOND, Driver, check_structure


class TestAddAndGet:
    def test_pq_01_added_key_is_handed_out(self) -> None:
        queue = Driver()
        queue.add("a")
        assert queue.get() == ("a", 0)
        assert queue.depth == {0: 0}
        assert queue.counted == (1, 0)

    def test_pq_02_keys_are_handed_out_in_arrival_order(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.add("b")
        assert [queue.get(), queue.get()] == [("a", 0), ("b", 0)]
        assert queue.depth == {0: 0}
        assert queue.counted == (2, 0)

    def test_pq_03_locked_key_is_skipped(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.get()
        queue.add("a")
        queue.add("b")
        assert queue.get() == ("b", 0)
        assert queue.depth == {0: 1}
        assert queue.counted == (3, 0)

    def test_pq_04_unlocked_key_keeps_its_place(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.get()
        queue.add("a")
        queue.add("b")
        queue.get()
        queue.add("c")
        queue.done("a")
        assert queue.get() == ("a", 0)
        assert queue.depth == {0: 1}
        assert queue.counted == (4, 0)

    def test_pq_05_duplicate_add_is_merged(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.add("a")
        assert len(queue.queue) == 1
        assert queue.queue.started_ns == {}
        assert queue.depth == {0: 1}
        assert queue.counted == (1, 0)

    def test_pq_06_locked_key_is_handed_out_after_done(self) -> None:
        queue = Driver()
        queue.add("a", priority=7)
        assert queue.get() == ("a", 7)
        queue.add("a")
        assert len(queue.queue) == 1
        assert queue.get() is None
        assert queue.done("a") == [("a", 0)]
        assert queue.counted == (2, 0)
        assert queue.depth == {7: 0, 0: 0}

    @pytest.mark.parametrize("delay", [60.0, 3600.0])
    def test_pq_10_delay_of_a_ready_key_is_dropped(self, delay: float) -> None:
        queue = Driver()
        queue.add("a")
        queue.add("a", after=delay)
        assert queue.get() == ("a", 0)
        assert queue.queue.next_deadline_ns() is None
        assert queue.counted == (1, 1)

    def test_pq_11_delayed_keys_are_not_in_length_or_depth(self) -> None:
        queue = Driver()
        queue.add("a", "b", after=60, priority=3)
        queue.add("c", "d")
        assert len(queue.queue) == 2
        assert queue.depth == {0: 2}


class TestPriority:
    def test_pq_07_add_at_higher_priority_raises_key(self) -> None:
        queue = Driver()
        queue.add("a", priority=1)
        assert queue.depth == {1: 1}
        queue.add("a", priority=2)
        assert queue.depth == {1: 0, 2: 1}
        assert queue.get() == ("a", 2)
        assert queue.depth == {1: 0, 2: 0}
        assert queue.counted == (1, 0)

    def test_pq_08_lower_priority_changes_nothing(self) -> None:
        queue = Driver()
        queue.add("a", priority=2)
        queue.add("a", priority=1)
        assert queue.depth == {2: 1}
        assert queue.get() == ("a", 2)
        assert queue.depth == {2: 0}
        assert queue.counted == (1, 0)

    def test_pq_09_raised_key_overtakes(self) -> None:
        queue = Driver()
        queue.add("a", "b", "c")
        queue.add("c", priority=1)
        assert queue.get() == ("c", 1)
        assert len(queue.queue) == 2
        assert queue.depth == {0: 2, 1: 0}
        assert queue.counted == (3, 0)

    def test_pq_16_raised_key_is_last_of_its_new_priority(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.add("b", priority=1)
        queue.add("a", priority=1)
        assert queue.drain() == [("b", 1), ("a", 1)]

    @pytest.mark.parametrize(("name", "delay", "retries"), [("a", -1.0, 0), ("b", 0.0, 0), ("c", 1.0, 5000)])
    def test_pq_18_keys_are_ordered_by_priority_then_arrival(self, name: str, delay: float, retries: int) -> None:
        queue = Driver(is_checking=False)
        priorities = (-10, -5, 0, 5, 10)
        for number in range(1000):
            for priority in priorities:
                queue.add(f"{name}{number}@{priority}", after=delay, priority=priority)
        queue.pass_time(1)
        wanted = [(f"{name}{number}@{level}", level) for level in reversed(priorities) for number in range(1000)]
        assert queue.drain() == wanted
        assert queue.depth == dict.fromkeys(priorities, 0)
        assert queue.counted == (5000, retries)
        check_structure(queue.queue)


class TestDelays:
    def test_pq_14_plain_add_makes_delayed_key_ready(self) -> None:
        queue = Driver()
        queue.add("a", after=3600)
        assert len(queue.queue) == 0
        assert queue.depth == {}
        queue.add("a")
        assert len(queue.queue) == 1
        assert queue.depth == {0: 1}
        assert queue.get() == ("a", 0)
        assert queue.depth == {0: 0}
        assert queue.counted == (1, 1)

    def test_pq_15_plain_add_raises_priority_of_delayed_key(self) -> None:
        queue = Driver()
        queue.add("a", after=3600)
        queue.add("a", priority=1)
        assert queue.depth == {1: 1}
        assert queue.get() == ("a", 1)
        assert queue.depth == {1: 0}

    def test_pq_19_waiter_is_served_when_the_delay_ends(self) -> None:
        queue = Driver()
        assert queue.get() is None
        assert queue.add("a", after=1) == []
        assert queue.armed_ns == [SECOND]
        assert queue.pass_time(1 - 1e-9) == []
        assert queue.pass_time(1e-9) == [("a", 0)]
        assert queue.depth == {0: 0}
        assert queue.counted == (1, 1)

    def test_pq_20_expired_key_overtakes_lower_priority(self) -> None:
        queue = Driver()
        queue.add("low", priority=-100)
        queue.add("high", after=1)
        queue.pass_time(1)
        assert queue.get() == ("high", 0)
        assert queue.depth == {-100: 1, 0: 0}
        assert queue.counted == (2, 1)

    def test_pq_22_plain_add_serves_the_waiter_of_a_delayed_key(self) -> None:
        queue = Driver()
        assert queue.get() is None
        assert queue.add("a", after=60) == []
        assert queue.add("a") == [("a", 0)]
        assert queue.queue.next_deadline_ns() is None
        assert queue.counted == (1, 1)

    def test_pq_23_earlier_delay_comes_first(self) -> None:
        queue = Driver()
        queue.add("a", after=1)
        queue.add("b", after=0.2)
        assert queue.get() is None
        assert queue.get() is None
        assert queue.jump(1) == [("b", 0), ("a", 0)]
        assert set(queue.armed_ns) <= {200 * MILLISECOND, SECOND}
        assert queue.counted == (2, 2)

    def test_pq_25_length_counts_keys_once_their_delay_expires(self) -> None:
        queue = Driver()
        for _ in range(2):
            queue.add("a", "b")
            queue.add("c", "d", after=1)
            assert (len(queue.queue), queue.depth) == (2, {0: 2})
            queue.pass_time(1)
            assert (len(queue.queue), queue.depth) == (4, {0: 4})
            assert len(queue.drain()) == 4
            assert (len(queue.queue), queue.depth) == (0, {0: 0})

    def test_pq_26_plain_add_of_expired_key_is_merged(self) -> None:
        queue = Driver()
        queue.add("a", after=1)
        queue.pass_time(1)
        assert (len(queue.queue), queue.depth) == (1, {0: 1})
        queue.add("a")
        assert (len(queue.queue), queue.depth) == (1, {0: 1})
        queue.get()
        assert (len(queue.queue), queue.depth) == (0, {0: 0})
        assert queue.counted == (1, 1)

    def test_pq_27_each_key_of_one_call_has_its_own_backoff(self) -> None:
        limiter = ExponentialLimiter()
        for _ in range(7):
            limiter.when_ns(0, "b")
        queue = Driver(limiter)
        queue.get()
        queue.get()
        queue.add("a", "b", rate_limited=True)
        assert queue.pass_time(0.005) == [("a", 0)]
        assert queue.pass_time(0.634) == []
        assert queue.pass_time(0.001) == [("b", 0)]
        assert queue.armed_ns == [5 * MILLISECOND, 635 * MILLISECOND]
        assert queue.counted == (2, 2)


class TestWaitersAndShutdown:
    def test_pq_12_get_after_shutdown_returns_no_key(self) -> None:
        queue = Driver()
        queue.add("a")
        queue.shut_down()
        queue.add("b", after=1)
        assert [queue.get(), queue.get()] == [(None, 0), (None, 0)]
        assert queue.queue.next_deadline_ns() is None
        assert queue.counted == (1, 0)

    def test_pq_21_waiter_is_served_by_an_add(self) -> None:
        queue = Driver()
        assert queue.get() is None
        assert queue.add("a") == [("a", 0)]

    def test_pq_24_waiter_gets_no_key_at_shutdown(self) -> None:
        queue = Driver()
        assert queue.get() is None
        assert queue.shut_down() == [(None, 0)]


class TestRandomOrders:
    @pytest.mark.parametrize("seed", range(20))
    @pytest.mark.long_except("5")
    def test_pq_13_every_key_is_handed_out_once(self, seed: int) -> None:
        rng = random.Random(seed)
        queue = Driver(is_checking=False)
        turns = [("add", number) for number in range(1000)] + [("get", number % 100) for number in range(1000)]
        rng.shuffle(turns)
        found: list[str | None] = []
        for turn, number in turns:
            if turn == "add" and rng.random() < 0.5:
                received = queue.add(f"k{number}", after=rng.randrange(50) / 1000)
            elif turn == "add":
                received = queue.add(f"k{number}", priority=rng.randrange(10))
            else:
                one = queue.get(number)
                received = [] if one is None else [one]
            received += queue.pass_time(0.001 * (rng.random() < 0.1))
            for key, _ in received:
                assert key is not None
                assert queue.done(key) == []
                found.append(key)
        found += [key for key, _ in queue.pass_time(0.05)]
        assert Counter(found) == Counter(f"k{number}" for number in range(1000))
        check_structure(queue.queue)

    @pytest.mark.parametrize("seed", range(3))
    @pytest.mark.long
    def test_pq_17_priority_lock_and_depth_invariants_hold(self, seed: int) -> None:
        rng = random.Random(seed)
        queue = Driver(is_checking=False)
        highest: dict[str, int] = {}
        in_work: list[str] = []
        waiting = adds = 0
        while adds < 10_000 or in_work or highest:
            received: list[tuple[str | None, int]] = []
            if adds < 10_000 and rng.random() < 0.5:
                adds += 1
                key, priority = f"k{rng.randrange(300)}", rng.randrange(-10, 11)
                highest[key] = max(highest.get(key, -100), priority)
                # Delays above 100 ms become 10 ms.
                delay = min(rng.randrange(-50, 200), 101)
                received += queue.add(key, after=0.010 if delay > 100 else delay / 1000, priority=priority)
            if in_work and rng.random() < 0.4:
                received += queue.done(in_work.pop(rng.randrange(len(in_work))))
            if waiting + len(in_work) < 100:
                waiting += 1
                one = queue.get()
                received += [] if one is None else [one]
            received += queue.pass_time(0.001)
            for got, priority in received:
                assert got is not None
                assert got not in in_work
                assert priority == highest.pop(got)
                in_work.append(got)
                waiting -= 1
            assert min(queue.depth.values(), default=0) >= 0
        check_structure(queue.queue)
        assert len(queue.queue) == 0

    @pytest.mark.parametrize("seed", range(50))
    def test_pq_28_all_loops_end_at_shutdown(self, seed: int) -> None:
        rng = random.Random(seed)
        queue = PriorityQueue()
        idle = list(range(20))
        in_work: list[tuple[int, str]] = []
        for _ in range(rng.randrange(1, 200)):
            queue.add(0, AddOptions(priority=rng.randrange(-5, 6)), f"k{rng.randrange(10)}")
            if idle and rng.random() < 0.5:
                queue.get(0, idle.pop(rng.randrange(len(idle))))
            elif in_work:
                loop, key = in_work.pop(rng.randrange(len(in_work)))
                queue.done(0, key)
                idle.append(loop)
            for handoff in queue.handoffs:
                assert isinstance(handoff.waiter, int)
                assert handoff.key is not None
                in_work.append((handoff.waiter, handoff.key))
            queue.handoffs.clear()
            check_structure(queue)
        queue.shut_down(0)
        for loop in idle + [loop for loop, _ in in_work]:
            queue.get(0, loop)
        assert Counter(handoff.waiter for handoff in queue.handoffs) == Counter(range(20))
        assert {handoff.key for handoff in queue.handoffs} == {None}
        assert queue.waiters == 0
