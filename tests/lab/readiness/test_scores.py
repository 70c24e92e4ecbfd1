"""The platforms and the bars of the trial of readiness."""

import pytest

from lab.readiness.platforms import FIRST_DAY, NAMES, draw_platform
from lab.readiness.scores import Starts, Truth, judge_bars


def make_starts(seconds, late_count=0):
    return Starts((seconds,) * 20, late_count)


@pytest.mark.parametrize("seed", range(3))
def test_each_seed_has_both_kinds_with_and_without_a_webhook_and_one_old_release(seed):
    platforms = [draw_platform(seed, name) for name in NAMES if name != FIRST_DAY]
    assert len({(platform.kind, platform.webhook_seconds > 0) for platform in platforms}) == 4
    assert sum(platform.release < "1.7" for platform in platforms) == 1


@pytest.mark.parametrize(("forecast_seconds", "is_met"), [(39, False), (41, True), (89, True), (91, False)])
def test_forecast_may_be_off_by_the_same_factor_in_both_directions(forecast_seconds, is_met):
    truth = Truth(draw_platform(0, FIRST_DAY), {"reference": make_starts(60.0)})
    assert [bar.is_met for bar in judge_bars(truth, forecast_seconds)] == [is_met]


@pytest.mark.parametrize(
    ("late_count", "seconds", "verdicts"), [(1, 15.0, [True, False, True]), (2, 16.0, [False, True, False])]
)
def test_small_bursts_are_judged_by_the_objective_and_the_preparation_by_the_median(late_count, seconds, verdicts):
    groups = dict.fromkeys(("half", "triple", "prepared"), make_starts(seconds, late_count))
    truth = Truth(draw_platform(0, FIRST_DAY), {"reference": make_starts(60.0), **groups})
    assert [bar.is_met for bar in judge_bars(truth, 60.0)][1:] == verdicts
