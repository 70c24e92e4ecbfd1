"""The shadow of one controller's queue, from events, log and gauges."""

from dataclasses import dataclass, field

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sidecar.log.log_reader import QueueItem
from advisor.sidecar.shadow.reconcile_tracker import ReconcileEnded, ReconcileStarted
from advisor.sidecar.shadow.shadow_controller import NO_PRIORITIES, ShadowController
from advisor.sidecar.views import PriorityView
from advisor.simulator.queueing.handlers import LOW_PRIORITY
from advisor.simulator.queueing.types import IMMEDIATE, AddOptions, to_ns

LOW = AddOptions(priority=LOW_PRIORITY)


@dataclass
class World:
    """Drives a shadow controller, with times in seconds."""

    shadow: ShadowController = field(default_factory=lambda: ShadowController("raycluster"))
    running: dict[str, ReconcileStarted] = field(default_factory=dict)

    def add(self, time: float, *keys: str, options: AddOptions = IMMEDIATE) -> None:
        """Enqueue keys, as watch events do."""
        self.shadow.add(to_ns(time), options, *keys)

    def begin(self, time: float, *keys: str) -> None:
        """Start a reconcile of each key."""
        for key in keys:
            self.running[key] = ReconcileStarted(time, "raycluster", key, exact=True)
            self.shadow.start_reconcile(self.running[key])

    def end(self, time: float, key: str, *, requeue: float | None = None, failed: bool = False) -> str:
        """End a reconcile; return its priority label."""
        began = self.running.pop(key)
        ended = ReconcileEnded(began, time, time, exact=True, failed=failed, backoff=failed, requeue_seconds=requeue)
        return self.shadow.end_reconcile(ended)

    def is_draining(self) -> bool:
        """Whether keys of the initial list may still be queued."""
        return self.shadow.is_draining

    def view(self, now: float, label: str = "0") -> PriorityView:
        return self.shadow.views(now)[label]

    def wait(self, now: float, label: str = "0") -> tuple[int, float]:
        """Number of waits and their sum in seconds."""
        found = self.view(now, label).wait
        return sum(found.buckets), found.sum_ns / 1e9


@pytest.fixture
def world() -> World:
    """A priority queue."""
    return World()


@pytest.fixture
def classic() -> World:
    """A classic queue."""
    return World(ShadowController("raycluster", has_priorities=False))


class TestPolledKeyAtLowPriority:
    @pytest.fixture
    def polled(self, world: World) -> World:
        """The key "a" is in a reconcile at priority -100, which began at time 0."""
        world.add(0.0, "a", options=LOW)
        world.begin(0.0, "a")
        return world

    def test_end_that_is_estimated_too_late_does_not_raise_it(self, polled: World) -> None:
        ended = ReconcileEnded(polled.running["a"], time=0.01, likely_time=1.9, exact=False, requeue_seconds=2.0)
        polled.shadow.end_reconcile(ended)
        polled.begin(2.02, "a")
        assert polled.end(2.03, "a") == "-100"

    def test_poll_that_the_log_lacks_does_not_raise_it(self, polled: World) -> None:
        polled.end(0.0, "a", requeue=3.0)
        polled.shadow.tick(3.0)
        polled.shadow.add_scrape(5.0, {"-100": 0.0})
        polled.begin(6.0, "a")
        assert polled.end(6.0, "a") == "-100"

    def test_poll_that_the_log_lacks_is_no_wait(self, polled: World) -> None:
        polled.end(0.0, "a", requeue=3.0)
        polled.shadow.tick(3.0)
        polled.add(5.0, "b", "c", "d", options=LOW)
        polled.begin(5.0, "b", "c", "d")
        polled.begin(6.0, "a")
        assert polled.wait(6.0, "-100") == (5, 0.0)

    def test_event_that_comes_just_after_its_reconcile_raises_it(self, polled: World) -> None:
        polled.end(0.0, "a")
        polled.begin(9.0, "a")
        polled.add(9.01, "a")
        assert polled.end(9.1, "a") == "0"


def test_one_key_with_a_wrong_rank_does_not_drop_the_backlog(world: World) -> None:
    world.add(0.0, "first", "second", "waits")
    world.add(99.0, "ranked-too-late")
    world.begin(100.0, "first", "second", "ranked-too-late")
    world.add(101.0, "deleted")
    world.shadow.tick(102.0)
    world.shadow.add_scrape(102.0, {"0": 1.0})
    assert world.view(102.0).oldest_ready_seconds == 102.0


class TestReconciles:
    def test_key_waits_from_event_to_start_and_works_until_end(self, world: World) -> None:
        world.add(10.0, "a")
        assert world.shadow.depth() == {"0": 1}
        world.begin(12.0, "a")
        assert world.wait(12.0) == (1, 2.0)
        assert (world.view(12.0).depth, world.view(12.0).active_workers) == (0, 1)
        assert world.end(12.5, "a") == "0"
        found = world.view(13.0)
        assert (found.active_workers, found.adds) == (0, 1)
        assert found.results == {"success": 1, "error": 0, "requeue": 0, "requeue_after": 0}
        assert found.time.sum_ns == to_ns(0.5)
        assert (world.shadow.unseen, world.shadow.unexplained) == (0, 0)

    def test_a_requeue_keeps_the_priority(self, world: World) -> None:
        world.add(0.0, "a", options=LOW)
        world.begin(1.0, "a")
        assert world.end(2.0, "a", requeue=5.0) == "-100"
        world.shadow.tick(6.9)
        assert world.shadow.depth() == {"-100": 0}
        world.shadow.tick(7.0)
        assert world.shadow.depth() == {"-100": 1}
        world.begin(8.0, "a")
        assert world.wait(8.0, "-100") == (2, 2.0)
        assert world.view(8.0, "-100").results["requeue_after"] == 1

    def test_errors_are_requeued_with_backoff(self, world: World) -> None:
        for time, is_failed in ((0.0, True), (1.0, True), (2.0, True), (3.0, False), (4.0, True)):
            world.add(time, "a", options=LOW)
            world.begin(time, "a")
            assert world.end(time, "a", failed=is_failed) == "-100"
            delay = {0.0: 0.005, 1.0: 0.01, 2.0: 0.02, 3.0: None, 4.0: 0.005}[time]
            due = world.shadow._queue.waits_until_ns("a")
            assert due == (None if delay is None else to_ns(time + delay))
        assert world.view(5.0, "-100").results == {"success": 1, "error": 4, "requeue": 0, "requeue_after": 0}

    def test_event_during_reconcile_makes_a_blocked_key(self, world: World) -> None:
        world.add(0.0, "a")
        world.begin(0.0, "a")
        world.add(1.0, "a")
        found = world.view(3.0)
        assert (found.depth, found.blocked_keys, found.oldest_ready_seconds) == (1, 1, 2.0)
        assert world.shadow.count_waiting(3.0) == 0
        world.end(4.0, "a")
        assert (world.view(4.0).depth, world.view(4.0).blocked_keys) == (1, 0)
        assert world.shadow.count_waiting(4.0) == 1

    def test_end_of_reconcile_from_before_restart_is_ignored(self, world: World) -> None:
        world.add(0.0, "a")
        world.begin(0.0, "a")
        world.shadow.start(5.0)
        assert world.end(6.0, "a", requeue=1.0) == NO_PRIORITIES
        assert world.shadow.depth() == {"0": 0}
        world.shadow.tick(10.0)
        assert world.shadow.depth() == {"0": 0}
        assert world.view(10.0).results["requeue_after"] == 0

    def test_late_error_requeues_at_current_priority(self, world: World) -> None:
        world.add(0.0, "a", options=LOW)
        world.begin(0.0, "a")
        began = world.running["a"]
        world.end(1.0, "a", requeue=2.0)
        late = ReconcileEnded(began, 1.5, 1.5, exact=False, failed=True, backoff=True, late=True)
        assert world.shadow.end_reconcile(late) == NO_PRIORITIES
        assert world.shadow._queue.waits_until_ns("a") == to_ns(1.505)
        world.shadow.tick(2.0)
        assert world.shadow.depth() == {"-100": 1}
        assert sum(world.view(2.0, "-100").results.values()) == 1

    def test_late_error_of_unqueued_key_uses_default_priority(self, world: World) -> None:
        world.add(0.0, "a")
        world.begin(0.0, "a")
        began = world.running["a"]
        world.end(1.0, "a")
        world.shadow.end_reconcile(ReconcileEnded(began, 1.5, 1.5, exact=False, failed=True, backoff=True, late=True))
        world.shadow.tick(2.0)
        assert world.shadow.depth() == {"0": 1}

    def test_start_before_its_event_has_zero_wait(self, world: World) -> None:
        world.add(10.0, "a")
        world.begin(9.99, "a")
        assert world.wait(10.0) == (1, 0.0)
        assert world.shadow.unexplained == 0


class TestUnexplained:
    def test_start_of_unready_key_is_unexplained(self, world: World) -> None:
        world.begin(5.0, "a")
        assert world.wait(5.0) == (1, 0.0)
        assert world.shadow.unexplained == 1
        assert world.end(6.0, "a") == "0"

    def test_start_long_before_requeue_is_due_is_unexplained(self, world: World) -> None:
        world.add(0.0, "a", options=LOW)
        world.begin(0.0, "a")
        world.end(1.0, "a", requeue=300.0)
        world.begin(20.0, "a")
        assert world.wait(20.0) == (1, 0.0)
        assert world.shadow.unexplained == 1
        world.shadow.tick(400.0)
        assert world.shadow.depth() == {"-100": 0, "0": 0}

    def test_start_just_before_requeue_is_due_is_that_requeue(self, world: World) -> None:
        world.add(0.0, "a", options=LOW)
        world.begin(0.0, "a")
        world.end(1.0, "a", requeue=2.0)
        world.begin(2.5, "a")
        assert world.wait(2.5, "-100") == (2, 0.0)
        assert world.shadow.unexplained == 0

    def test_late_event_explains_the_start_instead_of_enqueuing(self, world: World) -> None:
        world.begin(5.0, "a")
        world.add(5.04, "a")
        assert world.shadow.depth() == {"0": 0}
        world.add(5.045, "a")
        assert world.shadow.depth() == {"0": 1}

    @pytest.mark.parametrize("time", [4.99, 5.06])
    def test_unrelated_event_enqueues_the_key_again(self, world: World, time: float) -> None:
        world.begin(5.0, "a")
        world.add(time, "a")
        assert world.shadow.depth() == {"0": 1}

    def test_event_after_an_explained_start_enqueues_again(self, world: World) -> None:
        world.begin(4.99, "a")
        world.end(4.995, "a")
        world.add(4.996, "b")
        world.add(4.996, "a")
        world.begin(5.0, "b")
        world.add(5.01, "b")
        assert world.shadow.depth() == {"0": 1}

    def test_unexplained_starts_are_forgotten(self, world: World) -> None:
        for number in range(50):
            world.begin(float(number), f"k{number}")
        assert world.shadow._early_ns
        world.shadow.tick(60.0)
        assert not world.shadow._early_ns


class TestStart:
    def test_existing_keys_enter_at_low_priority_as_of_the_start(self, world: World) -> None:
        world.shadow.start(10.0)
        assert world.is_draining()
        world.shadow.add_existing("a")
        world.begin(13.0, "a")
        assert world.wait(13.0, "-100") == (1, 3.0)

    def test_key_listed_after_its_reconcile_is_not_enqueued(self, world: World) -> None:
        world.shadow.start(10.0)
        world.begin(12.0, "a")
        world.shadow.add_existing("a")
        assert world.shadow.depth() == {"-100": 0}
        assert world.wait(12.0, "-100") == (1, 2.0)
        assert world.shadow.unexplained == 0
        assert set(world.shadow.had) == {"a"}

    def test_start_can_exclude_already_reconciled_keys(self, world: World) -> None:
        world.shadow.start(10.0, ["a"])
        world.shadow.add_existing("a")
        world.shadow.add_existing("b")
        assert world.shadow.depth() == {"-100": 1}

    def test_change_raises_priority_and_keeps_the_wait(self, world: World) -> None:
        world.shadow.start(10.0)
        world.shadow.add_existing("a")
        world.add(11.0, "a")
        assert world.shadow.depth() == {"-100": 0, "0": 1}
        world.begin(13.0, "a")
        assert world.wait(13.0) == (1, 3.0)

    def test_restart_keeps_only_the_counters(self, world: World) -> None:
        world.add(0.0, "a", "b")
        world.begin(0.0, "a", "b")
        world.end(1.0, "b", failed=True)
        world.add(1.0, "c")
        world.shadow.start(5.0)
        found = world.view(5.0)
        assert (found.depth, found.active_workers, found.blocked_keys, found.adds) == (0, 0, 0, 3)
        assert found.oldest_ready_seconds is None
        assert world.shadow._queue.num_requeues("b") == 0

    def test_draining_ends_when_the_gauge_is_zero(self, world: World) -> None:
        world.shadow.start(10.0)
        world.shadow.add_scrape(10.5, {})
        assert world.is_draining()
        world.shadow.add_scrape(12.0, {"-100": 5.0})
        assert world.is_draining()
        world.shadow.add_scrape(14.0, {"-100": 0.0})
        assert not world.is_draining()
        world.shadow.add_existing("late")
        assert world.shadow.depth() == {}
        assert not world.shadow.had

    def test_stop_clears_keys_and_draining(self, world: World) -> None:
        world.shadow.start(0.0)
        world.shadow.add_existing("a")
        world.begin(1.0, "b")
        world.shadow.add_scrape(1.0, {"-100": 3.0})
        world.shadow.stop()
        assert not world.is_draining()
        found = world.view(2.0, "-100")
        assert (found.depth, found.active_workers, found.depth_error) == (0, 0, None)


class TestScraped:
    def test_depth_error_is_recorded_before_correction(self, world: World) -> None:
        world.add(0.0, "a", "b")
        world.shadow.add_scrape(10.0, {"0": 1.0, "-100": 3.0})
        assert world.shadow.depth_errors == {"0": 1.0, "-100": -3.0}
        assert world.view(10.0).depth_error == 1.0
        world.shadow.add_scrape(12.0, {"0": 2.0})
        assert world.shadow.depth_errors == {"0": 0.0}

    def test_depth_error_is_unknown_without_objects(self, world: World) -> None:
        world.add(0.0, "a")
        world.shadow.add_scrape(0.5, {"0": 30.0})
        world.shadow.add_scrape(1.0, {"0": 30.0}, is_known=False)
        assert world.shadow.depth_errors == {}
        assert world.view(1.0).depth_error is None

    def test_empty_gauge_drops_all_but_recent_keys(self, world: World) -> None:
        world.add(0.0, "old", "older")
        world.add(9.5, "new")
        world.shadow.add_scrape(10.0, {"0": 0.0})
        assert [item.key for item in world.shadow._queue.ready()] == ["new"]
        assert world.shadow.unseen == 2

    def test_a_priority_without_a_series_is_empty(self, world: World) -> None:
        world.add(0.0, "a", options=LOW)
        world.shadow.add_scrape(10.0, {"0": 5.0})
        assert world.shadow.depth() == {"-100": 0}

    def test_empty_gauge_drops_a_blocked_key(self, world: World) -> None:
        world.add(0.0, "a")
        world.begin(0.0, "a")
        world.add(1.0, "a")
        world.shadow.add_scrape(10.0, {"0": 0.0})
        assert world.shadow.depth() == {"0": 0}

    def test_surplus_drops_overtaken_keys(self, world: World) -> None:
        world.add(0.0, "silent")
        world.add(5.0, "next", "after")
        world.begin(6.0, "next")
        world.shadow.tick(8.0)
        world.shadow.add_scrape(8.0, {"0": 1.0})
        assert [item.key for item in world.shadow._queue.ready()] == ["after"]
        assert world.shadow.unseen == 1

    def test_only_the_surplus_is_dropped_oldest_first(self, world: World) -> None:
        world.add(0.0, "a")
        world.add(1.0, "b")
        world.add(5.0, "next")
        world.begin(6.0, "next")
        world.shadow.tick(8.0)
        world.shadow.add_scrape(8.0, {"0": 1.0})
        assert [item.key for item in world.shadow._queue.ready()] == ["b"]

    def test_keys_not_overtaken_are_kept(self, world: World) -> None:
        world.add(0.0, "first")
        world.add(0.5, "second", "third")
        world.begin(6.0, "first")
        world.shadow.tick(8.0)
        world.shadow.add_scrape(8.0, {"0": 1.0})
        assert {item.key for item in world.shadow._queue.ready()} == {"second", "third"}

    def test_key_added_at_nearly_the_same_time_is_not_overtaken(self, world: World) -> None:
        world.add(4.5, "near")
        world.add(5.0, "next", "after")
        world.begin(6.0, "next")
        world.shadow.tick(8.0)
        world.shadow.add_scrape(8.0, {"0": 1.0})
        assert {item.key for item in world.shadow._queue.ready()} == {"near", "after"}

    def test_unexplained_start_overtakes_no_key(self, world: World) -> None:
        world.add(0.0, "first", "second")
        world.begin(6.0, "unexplained")
        world.add(6.0, "due", options=AddOptions(after_ns=to_ns(0.5)))
        world.begin(6.2, "due")
        world.shadow.tick(8.0)
        world.shadow.add_scrape(8.0, {"0": 1.0})
        assert {item.key for item in world.shadow._queue.ready()} == {"first", "second"}

    def test_low_priority_start_overtakes_older_high_priority_keys(self, world: World) -> None:
        world.add(0.0, "low", options=LOW)
        world.add(3.0, "high", "higher")
        world.add(6.5, "newest")
        world.begin(7.0, "low")
        world.shadow.tick(9.0)
        world.shadow.add_scrape(9.0, {"0": 1.0})
        assert [item.key for item in world.shadow._queue.ready()] == ["newest"]

    def test_high_priority_start_does_not_overtake_low_priority(self, world: World) -> None:
        world.add(0.0, "low", "lower", options=LOW)
        world.add(3.0, "high")
        world.begin(7.0, "high")
        world.shadow.tick(9.0)
        world.shadow.add_scrape(9.0, {"0": 0.0, "-100": 1.0})
        assert world.shadow.depth() == {"0": 0, "-100": 2}

    def test_a_raised_key_ranks_by_when_it_was_raised(self, world: World) -> None:
        world.add(0.0, "raised", options=LOW)
        world.add(3.0, "next")
        world.add(5.0, "raised")
        world.add(5.5, "other")
        world.begin(7.0, "next")
        world.shadow.tick(9.0)
        world.shadow.add_scrape(9.0, {"0": 1.0})
        assert {item.key for item in world.shadow._queue.ready()} == {"raised", "other"}

    def test_a_raise_counts_for_one_turn_only(self, world: World) -> None:
        world.add(0.0, "a", options=LOW)
        world.add(1.0, "a")
        world.begin(1.0, "a")
        world.end(2.0, "a")
        assert not world.shadow._raised_ns
        world.add(5.0, "a", options=LOW)
        world.add(6.0, "a")
        world.begin(5.9, "a")
        assert not world.shadow._raised_ns

    def test_a_blocked_key_is_not_overtaken(self, world: World) -> None:
        world.add(0.0, "busy")
        world.begin(0.0, "busy")
        world.add(1.0, "busy")
        world.add(5.0, "next", "after")
        world.begin(6.0, "next")
        world.shadow.tick(8.0)
        world.shadow.add_scrape(8.0, {"0": 1.0})
        assert {item.key for item in world.shadow._queue.ready()} == {"busy", "after"}


class TestContent:
    def test_dump_keeps_matching_keys_unchanged(self, world: World) -> None:
        world.add(0.0, "ready")
        world.add(0.0, "waits", options=AddOptions(after_ns=to_ns(100.0)))
        world.shadow.content(10.0, [QueueItem("ready", 0, None), QueueItem("waits", 0, 100.001)])
        assert (world.shadow.unseen, world.shadow.unexplained) == (0, 0)
        assert world.shadow._queue.waits_until_ns("waits") == to_ns(100.0)
        world.begin(12.0, "ready")
        assert world.wait(12.0) == (1, 12.0)

    def test_dump_drops_keys_it_does_not_list(self, world: World) -> None:
        world.add(0.0, "ready")
        world.add(0.0, "waits", options=AddOptions(after_ns=to_ns(100.0)))
        world.shadow.content(10.0, [])
        assert world.shadow._queue.pending() == ()
        assert world.shadow.unseen == 1

    def test_dump_adds_keys_the_shadow_lacks(self, world: World) -> None:
        world.shadow.content(10.0, [QueueItem("ready", -100, None), QueueItem("waits", 5, 20.0)])
        assert world.shadow.depth() == {"-100": 1}
        assert world.shadow.unexplained == 1
        world.shadow.tick(20.0)
        assert world.shadow.depth() == {"5": 1, "-100": 1}

    def test_overdue_key_of_dump_is_ready_at_next_tick(self, world: World) -> None:
        world.shadow.content(10.0, [QueueItem("a", 0, 9.5)])
        assert world.shadow.depth() == {}
        world.shadow.tick(10.001)
        assert world.shadow.depth() == {"0": 1}

    @pytest.mark.parametrize(("mine", "theirs"), [(0, -100), (-100, 0)])
    def test_dump_corrects_priority_and_keeps_the_wait(self, world: World, mine: int, theirs: int) -> None:
        world.add(0.0, "a", options=AddOptions(priority=mine))
        world.shadow.content(10.0, [QueueItem("a", theirs, None)])
        assert world.shadow.depth() == {str(mine): 0, str(theirs): 1}
        assert (world.shadow.unseen, world.shadow.unexplained) == (0, 0)
        assert world.shadow._raised_ns == {"a": to_ns(10.0)}
        world.begin(12.0, "a")
        assert world.wait(12.0, str(theirs)) == (1, 12.0)

    def test_dump_turns_a_ready_key_into_a_waiting_one(self, world: World) -> None:
        world.add(0.0, "a")
        world.shadow.content(10.0, [QueueItem("a", 0, 15.0)])
        assert world.shadow.depth() == {"0": 0}
        assert world.shadow.unseen == 1
        assert world.shadow._queue.waits_until_ns("a") == to_ns(15.0)

    @pytest.mark.parametrize("due", [None, 40.0, 200.0])
    def test_dump_corrects_the_due_time(self, world: World, due: float | None) -> None:
        world.add(0.0, "a", options=AddOptions(after_ns=to_ns(100.0)))
        world.shadow.content(10.0, [QueueItem("a", 0, due)])
        assert world.shadow._queue.waits_until_ns("a") == (None if due is None else to_ns(due))
        assert world.shadow.depth() == ({"0": 1} if due is None else {})

    @given(
        mine=st.dictionaries(st.sampled_from("abcdef"), st.tuples(st.sampled_from((-100, 0, 5)), st.integers(0, 60))),
        busy=st.sets(st.sampled_from("abcdef")),
        theirs=st.dictionaries(
            st.sampled_from("abcdef"), st.tuples(st.sampled_from((-100, 0, 5)), st.none() | st.integers(21, 60))
        ),
    )
    def test_shadow_equals_any_dump_afterwards(
        self, mine: dict[str, tuple[int, int]], busy: set[str], theirs: dict[str, tuple[int, int | None]]
    ) -> None:
        world = World()
        world.begin(0.0, *sorted(busy))
        for key, (priority, after) in mine.items():
            world.add(1.0, key, options=AddOptions(after_ns=to_ns(after), priority=priority))
        items = [QueueItem(key, priority, due) for key, (priority, due) in theirs.items()]
        world.shadow.content(20.0, items)
        queue = world.shadow._queue
        found = {item.key: (item.priority, queue.waits_until_ns(item.key)) for item in queue.pending()}
        assert found.keys() == theirs.keys()
        for key, (priority, due) in theirs.items():
            assert found[key][0] == priority
            assert (found[key][1] is None) is (due is None)
            assert due is None or abs((found[key][1] or 0) - to_ns(due)) <= to_ns(1.0)
        for label, depth in world.shadow.depth().items():
            assert depth == sum(1 for priority, due in theirs.values() if due is None and str(priority) == label)


class TestClassicQueue:
    def test_classic_queue_has_one_empty_priority(self, classic: World) -> None:
        classic.shadow.start(0.0)
        classic.shadow.add_existing("a")
        classic.add(1.0, "b")
        classic.begin(2.0, "a", "c")
        assert classic.shadow.depth() == {NO_PRIORITIES: 1}
        assert list(classic.shadow.views(3.0)) == [NO_PRIORITIES]
        assert classic.wait(3.0, NO_PRIORITIES) == (2, 4.0)
        assert classic.end(3.0, "a", requeue=1.0) == NO_PRIORITIES
        classic.shadow.tick(5.0)
        assert classic.shadow.depth() == {NO_PRIORITIES: 2}

    def test_classic_queue_drains_and_drops_by_its_gauge(self, classic: World) -> None:
        classic.shadow.start(0.0)
        classic.shadow.add_existing("a")
        classic.shadow.add_scrape(5.0, {NO_PRIORITIES: 1.0})
        assert classic.is_draining()
        classic.shadow.add_scrape(7.0, {NO_PRIORITIES: 0.0})
        assert not classic.is_draining()
        assert classic.shadow.depth() == {NO_PRIORITIES: 0}
        assert classic.shadow.unseen == 1

    def test_classic_retries_share_a_token_bucket(self, classic: World) -> None:
        for number in range(102):
            classic.begin(0.0, f"k{number}")
            classic.end(0.0, f"k{number}", failed=True)
        assert classic.shadow._queue.waits_until_ns("k99") == to_ns(0.005)
        assert classic.shadow._queue.waits_until_ns("k101") == to_ns(0.2)


class TestViews:
    def test_views_are_ordered_by_highest_priority(self, world: World) -> None:
        world.add(0.0, "low", options=LOW)
        world.add(1.0, "a")
        world.add(3.0, "b")
        found = world.shadow.views(5.0)
        assert list(found) == ["0", "-100"]
        assert [view.oldest_ready_seconds for view in found.values()] == [4.0, 5.0]
        assert [view.depth for view in found.values()] == [2, 1]

    def test_unserved_priority_has_empty_histograms(self, world: World) -> None:
        world.add(0.0, "a")
        found = world.view(1.0)
        assert (found.active_workers, sum(found.wait.buckets), sum(found.time.buckets)) == (0, 0, 0)

    def test_ages_are_never_negative(self, world: World) -> None:
        world.add(5.0, "a")
        assert world.view(4.0).oldest_ready_seconds == 0.0

    def test_waiting_count_excludes_blocked_and_fresh_keys(self, world: World) -> None:
        world.add(0.0, "old", "busy")
        world.begin(0.0, "busy")
        world.add(0.5, "busy")
        world.add(4.5, "new")
        assert world.shadow.count_waiting(5.0) == 1


OPERATIONS = st.lists(
    st.tuples(
        st.sampled_from(("add", "low", "begin", "end", "fail", "requeue", "tick", "scrape", "start", "stop")),
        st.sampled_from("abcde"),
        st.sampled_from((-0.2, 0.0, 0.01, 0.5, 3.0)),
        st.integers(0, 4),
    ),
    max_size=60,
)


class TestAlways:
    @given(operations=OPERATIONS, has_priorities=st.booleans())
    def test_views_stay_consistent_for_any_input(
        self, operations: list[tuple[str, str, float, int]], *, has_priorities: bool
    ) -> None:
        world, now, begun, ended = World(ShadowController("x", has_priorities=has_priorities)), 100.0, 0, 0
        for what, key, pause, number in operations:
            now += pause
            match what:
                case "add":
                    world.add(now, key)
                case "low":
                    world.add(now, key, options=LOW if has_priorities else IMMEDIATE)
                case "begin" if key not in world.running:
                    world.begin(now, key)
                    begun += 1
                case "end" | "fail" | "requeue" if key in world.running:
                    world.end(now, key, failed=what == "fail", requeue=1.0 if what == "requeue" else None)
                    ended += 1
                case "scrape":
                    world.shadow.add_scrape(now, {"0" if has_priorities else NO_PRIORITIES: float(number)})
                case "start":
                    world.running.clear()
                    world.shadow.start(now)
                    world.shadow.add_existing(key)
                case "stop":
                    world.running.clear()
                    world.shadow.stop()
                case _:
                    world.shadow.tick(now)
            views = world.shadow.views(now).values()
            assert sum(view.depth or 0 for view in views) == len(list(world.shadow._queue.ready()))
            assert all((view.depth or 0) >= view.blocked_keys >= 0 for view in views)
            assert all(view.active_workers >= 0 for view in views)
            assert sum(view.active_workers for view in views) == len(world.running)
            assert sum(sum(view.wait.buckets) for view in views) == begun
            assert sum(sum(view.time.buckets) for view in views) == ended
            assert sum(sum(view.results.values()) for view in views) == ended
