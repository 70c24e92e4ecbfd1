"""A shift follows from its seed."""

from tests.lab.shift.faults import FAULTS, draw_plan
from tests.lab.shift.mistakes import MISTAKES
from tests.lab.shift.plan import Plan
from tests.lab.shift.stories import STORIES, draw_story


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


def test_every_fault_is_drawn_and_ends_within_its_shift() -> None:
    faults = [happening for seed in range(16) for happening in _draw(seed).happenings if happening.causes]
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


def test_each_story_follows_the_recommendation_between_two_troubles() -> None:
    for name in STORIES:
        plan = draw_story(name, 1, "1.8.0")
        assert [bool(happening.causes) for happening in plan.happenings] == [True, False, False, True]
        assert plan.steps[-1].seconds < plan.seconds
