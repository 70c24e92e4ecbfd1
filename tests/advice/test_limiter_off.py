"""A QPS of -1 turns the client limiter off, so the recommendation treats it as the highest QPS."""

import pytest
from msgspec.structs import replace

from advisor.advice.action_details import find_applied_values, find_forbidden_setting
from advisor.advice.decision import Previous, advise
from advisor.advice.values import keep_settings
from advisor.model.advice import DAY_SECONDS, Recommendation, RecommendationState, Status
from advisor.model.incident import Objective
from advisor.model.signal import Window
from fakes.reports import example
from tests.advice.trials import keep, make_hard, make_inputs, make_kept, make_model, occur, reproduce
from tests.diagnosis.advising import get_changes

OFF = -1.0
LATE_WITH_LIMITER = occur(1, qps=20.0)
IN_TIME_WITHOUT = occur(6, day=1, delay_seconds=7.0, qps=OFF)


def decide(loads, workers, qps, last=None, **given):
    return advise(make_inputs(loads, workers, qps=qps, **given), Previous(last)).recommendation


def make_report(present, **recommended):
    """Return a report whose first finding is over, and whose advice keeps the present values."""
    advice = keep_settings(present, "it can stay")
    recommendation = Recommendation(advice=advice, since=0.0, why="", objective=Objective(), **recommended)
    first = replace(example().findings[0], until=example().data_until)
    return replace(example(), findings=(first,), advice=advice, recommendation=recommendation)


@pytest.mark.parametrize("is_simulated", [False, True])
@pytest.mark.long
def test_settings_that_served_without_the_limiter_are_recommended_in_full(is_simulated):
    reproduction = {"reproduction": reproduce(20)} if is_simulated else {}
    loads = [make_kept(LATE_WITH_LIMITER, IN_TIME_WITHOUT, **reproduction)]
    recommendation = decide(loads, workers=1, qps=20.0)
    assert get_changes(recommendation.advice) == {"concurrency": 6, "qps": OFF}
    assert recommendation.meets_objective


def test_limiter_is_not_turned_off_while_the_api_server_refuses_requests():
    loads = keep(LATE_WITH_LIMITER, IN_TIME_WITHOUT)
    last = decide(loads, workers=1, qps=20.0)
    now = 3 * DAY_SECONDS
    refusing = replace(make_model(6.0, qps=20.0, too_many_requests_ratio=0.3), window=Window(now - 300.0, now))
    held = decide(loads, workers=6, qps=20.0, last=last, now=now, episode=refusing)
    assert (held.state, get_changes(held.advice)) == (RecommendationState.HELD, {})


def test_advice_to_turn_the_limiter_off_stands_after_its_trial_is_forgotten():
    last = decide(keep(LATE_WITH_LIMITER, IN_TIME_WITHOUT), workers=1, qps=20.0)
    later = decide(keep(LATE_WITH_LIMITER), workers=1, qps=20.0, last=last)
    assert get_changes(later.advice)["qps"] == OFF


def test_limiter_that_was_turned_on_is_no_earlier_step_up():
    late_without_limiter = keep(occur(1, qps=OFF))
    first = decide(late_without_limiter, workers=1, qps=20.0)
    last = replace(first, needed={"qps": 200.0}, advice=keep_settings({}, "it can stay"))
    served = keep(occur(1, day=1, delay_seconds=1.0, qps=20.0), kept=late_without_limiter)
    assert "qps" not in decide(served, workers=1, qps=20.0, last=last).needed


@pytest.mark.parametrize(("then", "now", "applied"), [(5.0, OFF, {"qps": OFF}), (OFF, 5.0, {})])
def test_turning_the_limiter_off_counts_as_a_fix_that_was_applied(then, now, applied):
    load = make_hard(occur(1, qps=then), cause=example().findings[0].code)
    report = make_report({"concurrency": 1.0, "qps": now}, status=Status.SUFFICES, loads=(load,))
    assert find_applied_values(report) == applied


@pytest.mark.parametrize(("present", "needed", "forbidden"), [(OFF, 200.0, "cpu_cores"), (20.0, OFF, "qps")])
def test_forbidden_setting_is_one_that_is_still_too_low(present, needed, forbidden):
    report = make_report(
        {"qps": present, "cpu_cores": 0.1},
        status=Status.UNKNOWN,
        state=RecommendationState.HELD,
        needed={"qps": needed, "cpu_cores": 1.0},
    )
    assert find_forbidden_setting(report) == forbidden
