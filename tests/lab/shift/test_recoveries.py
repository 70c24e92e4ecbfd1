"""From Prometheus alone, the pages stay true while an engineer changes the settings of a real KubeRay 1.8.

Each folder of `_FOLDER` is cut from a shift. It has the scrapes at Prometheus' interval, and in late.json the times in
which a late request waited according to the lab's own watches.
"""

import json
from typing import Final

import pytest

from fakes.paths import ROOT
from lab.shift.channels import Said
from lab.shift.driver import read_shift
from lab.shift.orders import list_orders
from lab.shift.replay import replay
from tests.report.verdict.contradictions import check_moments
from tests.report.verdict.moments import list_moments
from tests.report.verdict.staleness import GRACE_SECONDS, TrueTimes, check_truth
from tests.support import find_tool

pytestmark = [pytest.mark.long, pytest.mark.untraced]
_FOLDER: Final = ROOT / "tests" / "data" / "recoveries"


def _replay_and_check_pages(name: str) -> list[Said]:
    find_tool("promtool")
    shift = read_shift(_FOLDER / name)
    said = replay(shift, _FOLDER / name, "prometheus", has_forecasts=False)
    moments = list(list_moments(said))
    assert any("incident" in moment for _, moment in moments)
    true = TrueTimes.from_late_times(shift, json.loads((_FOLDER / name / "late.json").read_bytes()))
    assert list(check_moments(moments)) == []
    assert list(check_truth(moments, true, GRACE_SECONDS["prometheus"])) == []
    return said


def test_pages_follow_two_bursts_with_a_rollout_between_them() -> None:
    _replay_and_check_pages("first-day")


@pytest.mark.parametrize("name", ["fail-open", "level"])
def test_step_back_from_an_overload_is_never_taken_back(name: str) -> None:
    """Ten workers overload a webhook that fails open, or a priority level. The engineer then sets five."""
    rollouts = read_shift(_FOLDER / name).settings
    assert [settings.concurrency for _, settings in rollouts] == [1, 10, 5]
    stepped_back_at = rollouts[-1][0]
    said = _replay_and_check_pages(name)
    orders = [
        (time, value) for time, _, order in list_orders(said) for key, value in order["set"] if key == "concurrency"
    ]
    assert any(workers < 10 for time, workers in orders if time < stepped_back_at)
    assert all(workers < 10 for time, workers in orders if time > stepped_back_at)
    outcomes = [line.body.get("outcome") for line in said if line.channel == "notice" and line.time > stepped_back_at]
    assert any(outcomes)
    assert "worse" not in outcomes
