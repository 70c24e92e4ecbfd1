"""Replayed, an operator that its probe kills again and again is in one incident until the rollout that ends that."""

from datetime import UTC, datetime

import pytest

from fakes.paths import ROOT
from lab.shift.driver import read_shift
from lab.shift.replay import replay
from tests.report.verdict.contradictions import check_moments
from tests.report.verdict.moments import list_moments
from tests.support import find_tool

_FOLDER = ROOT / "tests" / "data" / "probe-kills"
_SECOND_KILL = datetime(2027, 1, 2, 18, 23, 26, tzinfo=UTC).timestamp()
_ROLLOUT = datetime(2027, 1, 2, 18, 30, 16, tzinfo=UTC).timestamp()
_MAX_NAMING_SECONDS = 120.0


@pytest.mark.long
@pytest.mark.parametrize("source", ["sidecar", "prometheus"])
def test_kills_are_critical_and_have_their_cause_and_patch_until_the_rollout(source):
    if source == "prometheus":
        find_tool("promtool")
    said = replay(read_shift(_FOLDER), _FOLDER / "inputs", source, has_forecasts=False)
    during = [one for one in said if _SECOND_KILL <= one.time <= _ROLLOUT]
    states = [one for one in during if one.channel == "state"]
    notices = [one for one in during if one.channel == "notice"]
    named_by = _SECOND_KILL + _MAX_NAMING_SECONDS

    assert {state.body["platform_state"] for state in states} == {"critical"}
    assert {state.body["finding"] for state in states if state.time >= named_by} == {"cpu-limited"}
    assert "resolved" not in {notice.body["kind"] for notice in notices}
    (recommendation,) = (notice for notice in notices if notice.body["kind"] == "recommendation")
    assert recommendation.time <= named_by
    assert "cpu: 500m" in recommendation.body["patch"]
    assert list(check_moments(list_moments(said))) == []
