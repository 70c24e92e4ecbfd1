"""A loop counts only if its own object is shown in time, with the right driver."""

from pathlib import Path

import pytest

from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.inputs import LOG
from lab.shift.loops.cases import LOOPS, draw_loops
from lab.shift.loops.scores import list_false_loops, score_loops
from lab.shift.plan import Happening

_SHIFT = Shift(0, 0.0, 600.0, [], [Happening("rejected-head", 100.0, 400.0, mistaken=("team/a",))])


@pytest.mark.parametrize(
    ("time", "name", "driver", "expected"),
    [
        (200.0, "a", "SysctlForbidden", (True, [])),
        (300.0, "a", "SysctlForbidden", (False, [])),
        (200.0, "a", "quota-exceeded", (False, [])),
        (200.0, "b", "SysctlForbidden", (False, ["team/b"])),
    ],
)
def test_loop_needs_time_object_and_driver(
    tmp_path: Path, time: float, name: str, driver: str, expected: tuple[bool, list[str]]
) -> None:
    (tmp_path / LOG).touch()
    said = [Said(time, "sidecar", "loops", [{"object_namespace": "team", "object_name": name, "driver": driver}])]
    (score,) = score_loops(_SHIFT, tmp_path, said)
    assert (score.is_met, list_false_loops(_SHIFT, said)) == expected


def test_each_loop_has_three_minutes_within_its_shift() -> None:
    plan = draw_loops(1, "1.8.0")
    names = {one.name for one in plan.happenings if one.since + 180.0 < one.until <= plan.seconds}
    assert names >= set(LOOPS)
    assert plan.steps[0].seconds >= 0.0
