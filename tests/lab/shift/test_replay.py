"""The service meets the bars in a recorded shift of a real operator, replayed in virtual time.

The shift takes 20 minutes: a rollout lowers the rate limit before a sweep, and later a webhook is down.
"""

from typing import Final

import pytest

from fakes.paths import ROOT
from lab.shift.driver import read_shift
from lab.shift.replay import replay
from lab.shift.score import score_source
from lab.shift.table import BARS, format_details
from lab.shift.truth import Truth, find_truth
from tests.report.verdict.contradictions import check_moments
from tests.report.verdict.moments import list_moments
from tests.report.verdict.staleness import GRACE_SECONDS, TrueTimes, check_truth
from tests.support import find_tool

pytestmark = [pytest.mark.long, pytest.mark.untraced]
_FOLDER: Final = ROOT / "tests" / "data" / "shift"


@pytest.fixture(scope="module")
def truth() -> Truth:
    return find_truth(read_shift(_FOLDER), _FOLDER / "inputs")


def _check_bars(truth: Truth, source: str) -> None:
    shift = read_shift(_FOLDER)
    said = replay(shift, _FOLDER / "inputs", source, has_forecasts=False)
    assert list(check_moments(list_moments(said))) == []
    assert list(check_truth(list_moments(said), TrueTimes.from_shift(shift, truth), GRACE_SECONDS[source])) == []
    score = score_source(shift, truth, source, said)
    assert [incident.truth.faults for incident in score.incidents] == [["throttled-client"], ["dead-webhook"]]
    results = {bar.measure: bar.judge(source, [score]) for bar in BARS}
    missed = {measure: result.text for measure, result in results.items() if result.is_met is False}
    assert missed == {}, "\n".join(format_details(shift, source, score))


def test_sidecar_meets_the_bars(truth: Truth) -> None:
    _check_bars(truth, "sidecar")


def test_prometheus_alone_meets_the_bars(truth: Truth) -> None:
    find_tool("promtool")
    _check_bars(truth, "prometheus")
