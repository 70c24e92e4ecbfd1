"""The schedule of analyses, in virtual time."""

from itertools import pairwise
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.service.configuration.settings import ScheduleSettings
from advisor.service.scheduling.schedule import MAX_COLLECTING_SECONDS, Schedule

RULES = ScheduleSettings(interval_seconds=60.0, jitter_ratio=0.0, at_a_time=2, longest_pause_seconds=300.0)


def make_schedule(*names: str, rules: ScheduleSettings = RULES, limit: float = 10.0) -> Schedule:
    """Build a schedule without jitter, with all targets due immediately."""
    schedule = Schedule(rules, lambda: 0.0)
    for name in names:
        schedule.add(name, 0.0, limit)
    return schedule


def get_due_time(schedule: Schedule, name: str) -> float:
    state = schedule.state(name)
    assert state is not None
    return state.due


def test_interval_counts_from_start_to_start() -> None:
    schedule = make_schedule("a")
    assert schedule.take(0.0) == ("a",)
    assert schedule.take(1.0) == ()
    assert schedule.ended("a", 8.0, is_ok=True)
    assert get_due_time(schedule, "a") == 60.0
    schedule.released("a")
    assert (schedule.next_deadline(), schedule.take(59.9), schedule.take(60.0)) == (60.0, (), ("a",))


def test_hurried_analysis_is_due_immediately_but_only_once() -> None:
    schedule = make_schedule("a")
    schedule.take(0.0)
    schedule.hurry("a", 3.0)
    schedule.ended("a", 5.0, is_ok=True)
    schedule.released("a")
    assert schedule.take(5.0) == ("a",)
    schedule.ended("a", 8.0, is_ok=True)
    assert get_due_time(schedule, "a") == 65.0
    schedule.hurry("a", 20.0)
    assert get_due_time(schedule, "a") == 20.0


def test_overlong_analysis_is_due_immediately_without_catching_up() -> None:
    schedule = make_schedule("a", limit=1000.0)
    schedule.take(0.0)
    schedule.ended("a", 500.0, is_ok=True)
    schedule.released("a")
    assert get_due_time(schedule, "a") == 500.0
    assert schedule.take(500.0) == ("a",)
    assert schedule.take(500.0) == ()


def test_pauses_after_failures_double_up_to_the_maximum() -> None:
    schedule, now, pauses = make_schedule("a"), 0.0, []
    for _ in range(5):
        assert schedule.take(now) == ("a",)
        schedule.ended("a", now + 1.0, is_ok=False)
        schedule.released("a")
        pauses.append(get_due_time(schedule, "a") - now - 1.0)
        now = get_due_time(schedule, "a")
    assert pauses == [60.0, 120.0, 240.0, 300.0, 300.0]
    schedule.take(now)
    schedule.ended("a", now + 1.0, is_ok=True)
    assert get_due_time(schedule, "a") == now + 60.0


def test_failure_pause_is_never_below_the_interval() -> None:
    rules = ScheduleSettings(interval_seconds=60.0, jitter_ratio=0.0, longest_pause_seconds=5.0)
    schedule, now = make_schedule("a", rules=rules), 0.0
    for _ in range(3):
        assert schedule.take(now) == ("a",)
        schedule.ended("a", now, is_ok=False)
        schedule.released("a")
        assert get_due_time(schedule, "a") == now + 60.0
        now += 60.0


def test_longest_due_operator_gets_the_next_free_slot() -> None:
    schedule = make_schedule("c", "a", "b")
    assert schedule.take(0.0) == ("a", "b")
    assert schedule.next_deadline() == 10.0
    schedule.ended("b", 1.0, is_ok=True)
    assert schedule.take(1.0) == ("c",)


def test_overrun_fails_once_and_frees_its_slot() -> None:
    schedule = make_schedule("a", "b", "c")
    schedule.take(0.0)
    schedule.ended("b", 1.0, is_ok=True)
    schedule.released("b")
    assert schedule.take(1.0) == ("c",)
    assert schedule.overrun(9.9) == ()
    assert schedule.overrun(10.0) == ("a",)
    assert schedule.overrun(10.0) == ()
    state = schedule.state("a")
    assert state is not None
    assert (state.failures, state.is_held, state.running_since) == (1, True, None)
    assert not schedule.ended("a", 12.0, is_ok=True)
    schedule.ended("c", 12.0, is_ok=True)
    schedule.released("c")
    assert schedule.take(1000.0) == ("b", "c")
    schedule.ended("b", 1000.0, is_ok=True)
    schedule.released("a")
    assert schedule.take(1000.0) == ("a",)


def test_removed_operator_is_forgotten_unless_added_back_in_time() -> None:
    schedule = make_schedule("a", "b")
    assert schedule.take(0.0) == ("a", "b")
    schedule.remove("a")
    schedule.remove("b")
    schedule.remove("nobody")
    assert (schedule.state("a"), schedule.state("b")) == (None, None)
    schedule.add("b", 1.0, 20.0)
    assert not schedule.ended("a", 2.0, is_ok=True)
    assert schedule.ended("b", 2.0, is_ok=True)
    schedule.released("a")
    schedule.released("b")
    schedule.released("nobody")
    assert (schedule.state("a"), schedule.next_deadline()) == (None, 60.0)


class World:
    """Drives a schedule with analyses of random duration, and checks its invariants.

    ``under_way`` maps a name to its end time, its success, and the time when its thread is released.
    """

    def __init__(self, names: int, rules: ScheduleSettings, seed: int, limit: float) -> None:
        self.random = Random(seed)
        self.rules = rules
        self.limit = limit
        self.made = Schedule(rules, self.random.random)
        self.now = 0.0
        self.under_way: dict[str, tuple[float, bool, float]] = {}
        self.begins: dict[str, list[float]] = {f"t{number}": [] for number in range(names)}
        for name in self.begins:
            self.made.add(name, 0.0, limit)

    def step(self) -> None:
        """Advance to the next event."""
        ends = [min(end, release) for end, _, release in self.under_way.values()]
        ends += [release for _, _, release in self.under_way.values()]
        moments = [moment for moment in (self.made.next_deadline(), *ends) if moment is not None and moment > self.now]
        if moments:
            self.now = min(moments)
        for name, (end, is_ok, release) in list(self.under_way.items()):
            if end <= self.now:
                self.made.ended(name, self.now, is_ok=is_ok)
            if release <= self.now:
                del self.under_way[name]
                self.made.released(name)
        self.made.overrun(self.now)
        for name in self.made.take(self.now):
            assert name not in self.under_way
            self.begins[name].append(self.now)
            takes = self.random.choice((0.1, 1.0, self.limit / 2, self.limit * 3))
            self.under_way[name] = (self.now + takes, self.random.random() < 0.7, self.now + takes)
        self.check()

    def check(self) -> None:
        """Assert the invariants."""
        states = {name: self.made.state(name) for name in self.begins}
        running = [state for state in states.values() if state is not None and state.running_since is not None]
        assert len(running) <= self.rules.at_a_time
        for state in running:
            assert state.running_since is not None
            assert self.now - state.running_since < self.limit
        # An idle target either has no free slot or is not due.
        idle = [
            state
            for state in states.values()
            if state is not None and state.running_since is None and not state.is_held
        ]
        assert len(running) == self.rules.at_a_time or all(state.due > self.now for state in idle)


@given(
    names=st.integers(1, 12),
    at_a_time=st.integers(1, 4),
    jitter=st.floats(0.0, 0.5),
    seed=st.integers(0, 1 << 30),
)
@pytest.mark.long
def test_schedule_keeps_its_limits_under_random_load(names: int, at_a_time: int, jitter: float, seed: int) -> None:
    rules = ScheduleSettings(
        interval_seconds=60.0, jitter_ratio=jitter, at_a_time=at_a_time, longest_pause_seconds=300.0
    )
    world = World(names, rules, seed, limit=10.0)
    for _ in range(150):
        world.step()
    for begins in world.begins.values():
        gaps = [later - earlier for earlier, later in pairwise(begins)]
        assert all(gap >= 60.0 * (1.0 - jitter) - 1e-6 for gap in gaps)


@given(names=st.integers(1, 8), seed=st.integers(0, 1 << 30))
def test_no_operator_starves(names: int, seed: int) -> None:
    rules = ScheduleSettings(interval_seconds=300.0, at_a_time=1, longest_pause_seconds=300.0)
    world = World(names, rules, seed, limit=10.0)
    while world.now < 3600.0:
        world.step()
    assert min(len(begins) for begins in world.begins.values()) >= 5


@given(seed=st.integers(0, 1 << 30))
def test_first_analyses_are_spread_out(seed: int) -> None:
    rules = ScheduleSettings(interval_seconds=300.0, at_a_time=4)
    world = World(200, rules, seed, limit=10.0)
    dues = [get_due_time(world.made, name) for name in world.begins]
    assert dues.count(0.0) >= 4
    assert dues[:4] == [0.0] * 4
    assert 1.0 < max(dues) <= 30.0
    assert len(set(dues)) > 100


def end_without_samples(schedule: Schedule, *, is_ok: bool) -> float:
    """Run the next analysis of "a", and return the pause after it."""
    now = get_due_time(schedule, "a")
    schedule.take(now)
    schedule.ended("a", now, is_ok=is_ok, lacks_samples=True)
    schedule.released("a")
    return get_due_time(schedule, "a") - now


@pytest.mark.parametrize(("is_ok", "later_pauses"), [(True, [60.0, 60.0]), (False, [120.0, 240.0])])
def test_new_source_without_samples_is_analysed_often_for_some_minutes(is_ok: bool, later_pauses: list[float]) -> None:
    schedule = make_schedule("a")
    while get_due_time(schedule, "a") < MAX_COLLECTING_SECONDS:
        assert end_without_samples(schedule, is_ok=is_ok) == 30.0
    assert [end_without_samples(schedule, is_ok=is_ok) for _ in later_pauses] == later_pauses


def test_first_diagnosis_ends_the_frequent_analyses() -> None:
    schedule = make_schedule("a")
    schedule.take(0.0)
    schedule.ended("a", 0.0, is_ok=True)
    schedule.released("a")
    assert end_without_samples(schedule, is_ok=True) == RULES.interval_seconds
