"""A shift follows from its seed."""

import itertools

import pytest

from lab.shift.faults import FAULTS, RECOVERY_SECONDS, draw_plan
from lab.shift.mistakes import MISTAKES
from lab.shift.plan import ROLLOUT, Plan
from lab.shift.sequences import draw_sequence
from lab.shift.stories import STORIES, draw_story


def _draw(seed: int, *, has_incidents: bool = True) -> Plan:
    return draw_plan(seed, 3600.0, "1.8.0", has_incidents=has_incidents)


def _describe(plan: Plan) -> object:
    return plan.settings, plan.happenings, [step.seconds for step in plan.steps]


def test_seed_decides_the_plan() -> None:
    assert _describe(_draw(1)) == _describe(_draw(1)) != _describe(_draw(2))


def test_healthy_shift_has_a_rollout_and_all_mistakes_but_no_fault() -> None:
    happenings = _draw(1, has_incidents=False).happenings
    assert {"rollout", "full-pool", *MISTAKES} <= {happening.name for happening in happenings}
    assert not any(happening.causes for happening in happenings)


@pytest.mark.long
def test_every_fault_is_drawn_and_ends_within_its_shift() -> None:
    faults = [happening for seed in range(32) for happening in _draw(seed).happenings if happening.causes]
    assert {fault.name for fault in faults} == set(FAULTS)
    assert all(0.0 < fault.since < fault.until < 3600.0 for fault in faults)


def test_platforms_differ_and_have_workers_for_their_running_jobs() -> None:
    plans = [_draw(seed) for seed in range(16)]
    assert {len(plan.stock.teams) for plan in plans} == {1, 3, 30}
    assert len({plan.stock.activity for plan in plans}) == 3
    assert {(plan.stock.long_jobs >= 200, plan.settings.concurrency > 1) for plan in plans} == {
        (True, True),
        (False, False),
    }


@pytest.mark.parametrize(("seconds", "min_orders"), [(1490.0, 6), (2700.0, 11)])
def test_sequence_has_faults_in_a_row_with_a_rollout(seconds: float, min_orders: int) -> None:
    """A short sequence has only twelve possible orders."""
    orders = set()
    for seed in range(16):
        plan = draw_sequence(seed, seconds, "1.8.0")
        faults = sorted((happening for happening in plan.happenings if happening.causes), key=lambda one: one.since)
        gaps = [following.since - fault.until for fault, following in itertools.pairwise(faults)]
        in_a_row = faults[: 1 + len(list(itertools.takewhile(lambda gap: gap < 60.0, gaps)))]
        rollouts = [happening.since for happening in plan.happenings if happening.name == ROLLOUT]
        assert len(in_a_row) >= 3
        assert in_a_row[-1].until < seconds
        assert len(in_a_row) < len(faults) or seconds < 2700.0
        assert all(gap >= RECOVERY_SECONDS / 2.0 for gap in gaps[len(in_a_row) - 1 :])
        assert in_a_row[0].since < min(rollouts) < in_a_row[-1].until
        assert plan.settings.concurrency == 1
        orders.add(tuple(fault.name for fault in in_a_row))
    assert len(orders) >= min_orders


def test_each_story_follows_the_recommendation_between_two_troubles() -> None:
    for name in STORIES:
        plan = draw_story(name, 1, "1.8.0")
        assert [bool(happening.causes) for happening in plan.happenings] == [True, False, False, True]
        assert plan.steps[-1].seconds < plan.seconds
