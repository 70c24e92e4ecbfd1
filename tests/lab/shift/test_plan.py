"""A shift follows from its seed."""

from tests.lab.shift.faults import FAULTS, draw_plan
from tests.lab.shift.mistakes import MISTAKES
from tests.lab.shift.plan import Plan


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
    faults = [happening for seed in range(8) for happening in _draw(seed).happenings if happening.causes]
    assert {fault.name for fault in faults} == set(FAULTS)
    assert all(0.0 < fault.since < fault.until < 3600.0 for fault in faults)
