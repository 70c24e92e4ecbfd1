"""The priority queue against a reference model, on random operations."""

from collections import Counter
from functools import cache
from itertools import pairwise
from typing import Final

from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from advisor.simulator.queueing.metrics import DURATION_BOUNDS_NS, EXCEEDED_CARDINALITY_LIMIT, DurationHistogram
from advisor.simulator.queueing.pending_keys import PLACE_WAITING
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.types import AddOptions
from tests.simulator.queueing.driving import MILLISECOND, Driver, check_structure
from tests.simulator.queueing.naive_queue import NaiveQueue

FEW_PRIORITIES: Final = (None, -100, 0, 5, 10)
KEYS: Final = st.lists(st.sampled_from("abcdefg"), min_size=1, max_size=3)
DELAYS_MS: Final = (0, 0, 1, 2, 3, 5, 8, 40, -1)


@cache  # Hypothesis validates each new strategy, which takes longer than a step
def options(priorities: st.SearchStrategy[int | None]) -> st.SearchStrategy[AddOptions]:
    """Generate add options whose delays often end at the same time."""
    delays = st.sampled_from(DELAYS_MS).map(lambda milliseconds: milliseconds * MILLISECOND)
    return st.builds(AddOptions, after_ns=delays, rate_limited=st.booleans(), priority=priorities)


def histogram(durations: list[int]) -> tuple[list[int], int]:
    """Counts per bucket and the sum of durations."""
    bounds = (-1, *DURATION_BOUNDS_NS, 10**30)
    buckets = [sum(low < duration <= high for duration in durations) for low, high in pairwise(bounds)]
    return buckets, sum(durations)


def buckets_and_sum(found: DurationHistogram) -> tuple[list[int], int]:
    return found.buckets, found.sum_ns


class Comparison(RuleBasedStateMachine):
    """Runs both queues and independently tracks adds and hand-offs."""

    priorities: st.SearchStrategy[int | None] = st.sampled_from(FEW_PRIORITIES)

    def __init__(self) -> None:
        super().__init__()
        self.queue = PriorityQueue()
        self.naive = NaiveQueue()
        self.now_ns = 0
        self.steps = 0
        self.waiters = 0
        self.in_work: list[str] = []
        self.highest: dict[str, int] = {}

    def record_priority(self, added: AddOptions, keys: list[str]) -> None:
        """Record each key's highest priority since its last hand-off."""
        if not self.queue.is_shut_down:
            for key in keys:
                self.highest[key] = max(self.highest.get(key, -1000), added.priority or 0)

    @rule(added=st.data(), keys=KEYS)
    def add(self, added: st.DataObject, keys: list[str]) -> None:
        chosen = added.draw(options(self.priorities))
        self.record_priority(chosen, keys)
        self.queue.add(self.now_ns, chosen, *keys)
        self.naive.add(self.now_ns, chosen, *keys)

    @precondition(lambda self: self.queue.waiters < 4)
    @rule(number=st.integers(1, 2))
    def get(self, number: int) -> None:
        for _ in range(number):
            self.waiters += 1
            self.queue.get(self.now_ns, self.waiters)
            self.naive.get(self.now_ns, self.waiters)

    @precondition(lambda self: self.in_work)
    @rule(which=st.integers(0, 100))
    def done(self, which: int) -> None:
        key = self.in_work.pop(which % len(self.in_work))
        self.queue.done(self.now_ns, key)
        self.naive.done(self.now_ns, key)

    @rule(key=st.sampled_from("abxy"))
    def done_of_any(self, key: str) -> None:
        """Mark a key done, even if no worker has it."""
        self.in_work = [busy_key for busy_key in self.in_work if busy_key != key]
        self.queue.done(self.now_ns, key)
        self.naive.done(self.now_ns, key)

    @rule(key=st.sampled_from("abcdefg"))
    def forget(self, key: str) -> None:
        assert self.queue.num_requeues(key) == self.naive.failures.count(key)
        self.queue.forget(key)
        self.naive.forget(key)

    @rule(milliseconds=st.sampled_from((0, 1, 2, 3, 5, 20)), is_late=st.booleans())
    def pass_time(self, milliseconds: int, is_late: bool) -> None:
        """Advance the clock, with a tick at each deadline unless `is_late`."""
        end_ns = self.now_ns + milliseconds * MILLISECOND
        while not is_late and (due_ns := self.queue.next_deadline_ns()) is not None and due_ns <= end_ns:
            self.now_ns = max(due_ns, self.now_ns)
            self.tick()
        self.now_ns = end_ns

    @rule()
    def tick(self) -> None:
        self.queue.tick(self.now_ns)
        self.naive.tick(self.now_ns)

    @precondition(lambda self: self.steps > 35)
    @rule()
    def shut_down(self) -> None:
        self.queue.shut_down(self.now_ns)
        self.naive.shut_down()

    @invariant()
    def same_handoffs(self) -> None:
        """Both queues give the same keys to the same waiters, in order.

        Each key has the highest priority that it was added with, and no key goes to two workers.
        """
        self.steps += 1
        assert list(self.queue.handoffs) == self.naive.handed_out
        for _, key, priority in self.queue.handoffs:
            if key is not None:
                assert key not in self.in_work
                assert priority == self.highest.pop(key)
                self.in_work.append(key)
        self.queue.handoffs.clear()
        self.naive.handed_out.clear()

    @invariant()
    def same_pending_keys(self) -> None:
        """Pending keys match, and no added key is lost before shutdown."""
        found = {
            record.key: (record.priority, record.ready_at_ns, record.reason.name)
            if record.place == PLACE_WAITING
            else (record.priority, None, record.ready_since_ns)
            for record in self.queue.pending()
        }
        assert found == {
            item.key: (item.priority, item.ready_at, item.why if item.ready_at is not None else item.ready_since)
            for item in self.naive.items
        }
        assert len(self.queue) == len(self.naive.ready())
        assert self.queue.next_deadline_ns() == self.naive.deadline()
        assert self.queue.started_ns == dict(self.naive.locked)
        assert self.queue.waiters == len(self.naive.waiters)
        if not self.queue.is_shut_down:
            assert self.highest.keys() == found.keys()

    @invariant()
    def same_metrics(self) -> None:
        """Metrics match; below the cap, depths equal ready keys per priority."""
        found, wanted = self.queue.metrics, self.naive.metrics
        assert found.depth == wanted.depth
        assert {label: level.adds for label, level in found.by_priority.items() if level.adds} == wanted.adds
        assert {label: level.gets for label, level in found.by_priority.items() if level.gets} == wanted.gets
        assert {label: level.queue_ns for label, level in found.by_priority.items() if level.gets} == wanted.waited
        assert (found.adds, found.gets) == (sum(wanted.adds.values()), sum(wanted.gets.values()))
        assert found.retries == wanted.retries
        assert buckets_and_sum(found.queue_duration) == histogram(wanted.queue_durations)
        assert buckets_and_sum(found.work_duration) == histogram(wanted.work_durations)
        assert (found.deduplicated_adds, found.discarded_delays) == (wanted.deduplicated, wanted.discarded)
        assert sum(found.depth.values()) == len(self.queue)
        if EXCEEDED_CARDINALITY_LIMIT not in found.depth:
            assert Counter(found.depth) == Counter(item.priority for item in self.naive.ready())
            assert min(found.depth.values(), default=0) >= 0

    @invariant()
    def structure_is_valid(self) -> None:
        check_structure(self.queue)


class ComparisonBeyondTheCap(Comparison):
    """Uses more priorities than the cap on metric series allows."""

    priorities: st.SearchStrategy[int | None] = st.integers(-20, 20)


TestComparison = Comparison.TestCase
TestComparison.settings = settings(stateful_step_count=60)
TestComparisonBeyondTheCap = ComparisonBeyondTheCap.TestCase
TestComparisonBeyondTheCap.settings = settings(stateful_step_count=120)

DISTINCT_KEYS: Final = st.lists(st.sampled_from("abcdefghij"), max_size=10, unique=True)
ADDS: Final = st.lists(st.tuples(options(st.sampled_from(FEW_PRIORITIES)), KEYS, st.integers(0, 3)), max_size=12)
Adds = list[tuple[AddOptions, list[str], int]]


def fill_queue(adds: Adds) -> Driver:
    """Build a queue from adds, each followed by a pause in milliseconds."""
    driver = Driver()
    for added, keys, milliseconds in adds:
        driver.queue.add(driver.now_ns, added, *keys)
        driver.pass_time(milliseconds / 1000)
    return driver


def counts(driver: Driver) -> tuple[object, ...]:
    """Return the metrics that do not measure time."""
    metrics = driver.queue.metrics
    return metrics.depth, metrics.adds, metrics.gets, metrics.retries, metrics.deduplicated_adds


class TestSimultaneous:
    @given(adds=ADDS, then=options(st.sampled_from(FEW_PRIORITIES)), keys=KEYS)
    def test_tick_before_add_changes_nothing_without_waiters(
        self, adds: Adds, then: AddOptions, keys: list[str]
    ) -> None:
        drivers = [fill_queue(adds) for _ in range(2)]
        for driver in drivers:
            driver.now_ns = driver.queue.next_deadline_ns() or driver.now_ns
        drivers[0].queue.tick(drivers[0].now_ns)
        for driver in drivers:
            driver.queue.add(driver.now_ns, then, *keys)
        assert counts(drivers[0]) == counts(drivers[1])
        assert drivers[0].drain() == drivers[1].drain()
        assert drivers[0].queue.next_deadline_ns() == drivers[1].queue.next_deadline_ns()

    @given(adds=ADDS)
    def test_late_tick_gives_same_order_as_timely_ticks(self, adds: Adds) -> None:
        in_time, late = fill_queue(adds), fill_queue(adds)
        in_time.pass_time(1)
        late.jump(1)
        assert counts(in_time) == counts(late)
        assert in_time.drain() == late.drain()

    @given(adds=ADDS)
    def test_late_tick_gives_waiters_the_same_keys(self, adds: Adds) -> None:
        in_time, late = fill_queue(adds), fill_queue(adds)
        for driver in (in_time, late):
            for waiter in range(10):
                driver.queue.get(driver.now_ns, waiter)
        assert in_time.answers() == late.answers()
        assert Counter(in_time.pass_time(1)) == Counter(late.jump(1))

    @given(delayed=DISTINCT_KEYS, added=DISTINCT_KEYS, priorities=st.lists(st.sampled_from((-100, 0, 5)), min_size=20))
    def test_order_of_tick_and_add_does_not_matter(
        self, delayed: list[str], added: list[str], priorities: list[int]
    ) -> None:
        found = []
        for is_tick_first in (True, False):
            driver = Driver()
            for key, priority in zip(delayed, priorities, strict=False):
                driver.add("d" + key, after=1, priority=priority)
            for waiter in range(20):
                driver.get(waiter)
            driver.now_ns += 1000 * MILLISECOND
            if is_tick_first:
                driver.queue.tick(driver.now_ns)
            for key, priority in zip(added, reversed(priorities), strict=False):
                driver.queue.add(driver.now_ns, AddOptions(priority=priority), "a" + key)
            driver.queue.tick(driver.now_ns)
            found.append((Counter(driver.answers()), counts(driver)))
        assert found[0] == found[1]
