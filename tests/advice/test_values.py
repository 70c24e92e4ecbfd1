"""How values of settings compare, and which of them the inputs of the advice start from."""

import pytest
from msgspec.structs import replace

from advisor.advice import values
from advisor.model.advice import DAY_SECONDS, Direction, Knob
from advisor.model.setting_values import SettingValues
from tests.advice.trials import make_change, make_inputs, make_kept, occur


@pytest.mark.parametrize(("qps", "is_enough"), [(-1.0, True), (0.5, False), (100.0, True), (200.0, True)])
def test_limiter_that_is_off_has_the_highest_qps(qps, is_enough):
    assert SettingValues(qps=qps).is_at_least({"qps": 100.0, "concurrency": 8.0}) is is_enough


@pytest.mark.parametrize(("direction", "reaching"), [(Direction.RAISE, [8, 16]), (Direction.LOWER, [4, 8])])
def test_value_is_reached_at_it_or_beyond_it(direction, reaching):
    moves = {"concurrency": Knob(direction=direction, current=None, value=8.0)}
    assert [
        workers for workers in (4, 8, 16) if not values.select_unapplied(moves, SettingValues(concurrency=workers))
    ] == reaching


def test_advice_starts_from_the_known_values():
    assert values.keep_settings({"qps": 50.0}, "").present_values == {"qps": 50}


@pytest.mark.parametrize(
    ("delay_seconds", "is_doubtful", "unapplied", "is_in_time"),
    [
        (4.0, False, {"qps": 200.0}, True),
        (4.0, True, {}, True),
        (4.0, True, {"qps": 200.0}, False),
        (40.0, False, {}, False),
    ],
)
def test_doubtful_trial_is_in_time_unless_values_are_still_needed(delay_seconds, is_doubtful, unapplied, is_in_time):
    loads = [make_kept(replace(occur(4, delay_seconds=delay_seconds), is_doubtful=is_doubtful))]
    assert make_inputs(loads, 4, unapplied=unapplied).is_in_time is is_in_time


@pytest.mark.parametrize(("rose_at", "count"), [(None, 3), (DAY_SECONDS, 2)])
def test_changes_count_from_the_last_rise_of_the_capacity(rose_at, count):
    changes = [make_change(day=day) for day in (2.0, 1.0, 0.0)]
    inputs = make_inputs([make_kept(occur(4), load={"capacity_rose_at": rose_at})], 4, changes=changes)
    assert inputs.valid_changes == changes[:count]


def test_change_that_its_trial_has_judged_leaves_a_capacity_instead_of_a_bound():
    assert make_inputs([], 4, changes=[make_change(trial="measured")]).valid_changes == []
