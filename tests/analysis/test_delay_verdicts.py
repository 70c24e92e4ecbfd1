"""A change is judged by the operator delay of similar loads."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.comparing.delays import has_always_risen, judge_delays
from advisor.analysis.options import ComparisonRules
from advisor.model.incident import DelayOrigin, LoadDelay, RequestKind
from advisor.model.results.comparison import Outcome, Trend
from fakes.reports import example
from tests.analysis.report_examples import CONTROLLER, make_example, make_load, make_loaded_example
from tests.messages import Mentions

RULES = ComparisonRules()


def judge(before: list[LoadDelay], after: list[LoadDelay]) -> Trend | None:
    deciding = judge_delays(before, after, RULES).deciding
    return None if deciding is None else deciding.trend


def singles(delay_seconds: float, **parts: object) -> LoadDelay:
    return make_load(delay_seconds, count=15, since=2000.0, seconds=400.0, **parts)


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (make_load(51.0), make_load(16.0), Trend.BETTER),
        (make_load(11.0), make_load(29.0), Trend.WORSE),
        (make_load(30.0), make_load(35.0), Trend.SAME),
        (make_load(1.0), make_load(2.9), Trend.SAME),
        (make_load(30.0), make_load(42.0, count=140), Trend.SAME),
        (make_load(30.0), make_load(10.0, count=300), Trend.BETTER),
        (make_load(10.0), make_load(30.0, count=30), Trend.WORSE),
        (make_load(30.0), make_load(1.0, count=30), None),
        (make_load(10.0), make_load(90.0, count=300), None),
        (make_load(30.0), make_load(1.0, seconds=100.0), None),
        (make_load(30.0), make_load(10.0, pod_count=2), None),
        (make_load(30.0), make_load(10.0, kind=RequestKind.RAYJOB), None),
        (make_load(30.0), make_load(10.0, origin=DelayOrigin.METRICS), None),
        (make_load(30.0, is_complete=False), make_load(10.0), Trend.BETTER),
        (make_load(30.0, is_complete=False), make_load(60.0), None),
        (make_load(30.0), make_load(10.0, is_complete=False), None),
        (make_load(30.0), make_load(60.0, is_complete=False), Trend.WORSE),
        (singles(1.0, pod_count=2), singles(5.0, pod_count=8), Trend.WORSE),
        (singles(1.0, pod_count=2), singles(20.0, pod_count=300), None),
    ],
)
def test_delay_counts_only_where_the_load_cannot_explain_it(
    before: LoadDelay, after: LoadDelay, expected: Trend | None
) -> None:
    assert judge([before], [after]) is expected


@pytest.mark.parametrize(("seconds", "expected"), [(0.5, None), (4.0, None), (15.0, Trend.WORSE)])
def test_single_requests_decide_before_the_sweep_only_if_they_are_late(seconds: float, expected: Trend | None) -> None:
    assert judge([make_load(30.0), singles(0.5)], [singles(seconds)]) is expected


@pytest.mark.parametrize(("start_seconds", "expected"), [(30.0, None), (1.0, Trend.SAME)])
def test_quick_deletions_do_not_speak_for_a_late_load(start_seconds: float, expected: Trend | None) -> None:
    deletions = make_load(0.5, count=500, kind=RequestKind.DELETION)
    assert judge([make_load(start_seconds), deletions], [deletions]) is expected


def test_sweep_outweighs_single_requests() -> None:
    assert judge([make_load(60.0), singles(0.5)], [make_load(5.0), singles(12.0)]) is Trend.BETTER


def test_last_of_similar_loads_stands_for_them() -> None:
    assert judge([make_load(90.0, since=0.0), make_load(10.0, since=500.0)], [make_load(10.0)]) is Trend.SAME


@pytest.mark.parametrize(("cut_off_seconds", "expected"), [(5.0, Trend.SAME), (90.0, Trend.BETTER)])
def test_load_that_a_rollout_cut_off_counts_only_if_it_was_slower(cut_off_seconds: float, expected: Trend) -> None:
    before = [make_load(30.0, since=0.0), make_load(cut_off_seconds, since=500.0, is_complete=False)]
    assert judge(before, [make_load(30.0)]) is expected


LOADS = st.lists(
    st.builds(
        make_load,
        st.floats(0.0, 1e3),
        count=st.integers(5, 500),
        since=st.floats(0.0, 1e4),
        seconds=st.floats(0.0, 600.0),
        kind=st.sampled_from([None, RequestKind.RAYJOB, RequestKind.RAYCLUSTER]),
        pod_count=st.sampled_from([None, 0, 3, 4, 50]),
        is_complete=st.booleans(),
    ),
    max_size=5,
)


@given(LOADS, LOADS)
def test_verdict_follows_the_delay_of_its_loads(before: list[LoadDelay], after: list[LoadDelay]) -> None:
    for pair in judge_delays(before, after, RULES).pairs:
        rise_seconds = pair.after.delay_seconds - pair.before.delay_seconds
        assert pair.trend is not Trend.WORSE or rise_seconds >= RULES.least_delay_seconds
        assert pair.trend is not Trend.BETTER or rise_seconds <= -RULES.least_delay_seconds


@given(LOADS)
def test_loads_do_not_differ_from_themselves(loads: list[LoadDelay]) -> None:
    assert judge(loads, loads) in (Trend.SAME, None)


class TestReports:
    def test_figures_that_got_worse_are_costs_if_the_delay_has_not_risen(self) -> None:
        before = make_loaded_example(make_load(29.0))
        after = make_loaded_example(make_load(11.0), figures={f"{CONTROLLER}error_ratio": 0.3})
        comparison = compare_reports(before, after, RULES)
        assert comparison.outcome is Outcome.BETTER
        assert comparison.summary == Mentions("29 s before ... 11 s after ... 100 RayClusters")
        assert comparison.costs == (Mentions("failed reconciles"),)
        assert [quantity.name for quantity in comparison.quantities if quantity.decides] == ["operator_delay_seconds"]

    def test_figures_of_another_time_are_no_costs(self) -> None:
        before = make_loaded_example(make_load(29.0, since=100.0))
        after = make_loaded_example(make_load(11.0), figures={f"{CONTROLLER}error_ratio": 0.3})
        comparison = compare_reports(before, after, RULES)
        assert (comparison.outcome, comparison.costs) == (Outcome.BETTER, ())

    def test_loads_from_before_a_rollout_in_the_data_do_not_count(self) -> None:
        loads = (
            make_load(11.0, settings={"concurrency": 8.0}),
            make_load(90.0, count=110, settings={"concurrency": 1.0}),
        )
        after = make_loaded_example(*loads, known={"concurrency": 8.0})
        assert compare_reports(make_loaded_example(make_load(29.0)), after, RULES).outcome is Outcome.BETTER

    @pytest.mark.parametrize(("now", "expected"), [(30.0, "inside"), (90.0, "not checked")])
    def test_predicted_delay_is_checked_with_the_load_that_it_is_about(self, now: float, expected: str) -> None:
        values = {"quantity": "delay_seconds_mean", "now": now, "then": 10.0, "low": 8.0, "high": 13.0}
        predictions = (replace(example().predictions[0], **values),)
        before = make_example(predictions=predictions, load_delays=(make_load(29.0, mean_seconds=28.0),))
        advised = {"concurrency": example().advice.concurrency.value}
        after = make_example(known=advised, load_delays=(make_load(11.0, mean_seconds=12.0),))
        assert [check.result.value for check in compare_reports(before, after, RULES).predictions] == [expected]

    @pytest.mark.parametrize(
        ("kind", "expected"), [(RequestKind.RAYCLUSTER, Outcome.NO_CLEAR_CHANGE), (RequestKind.RAYJOB, Outcome.BETTER)]
    )
    def test_wait_that_only_moved_to_the_nodes_is_no_gain(self, kind: RequestKind, expected: Outcome) -> None:
        before, after = (make_example(load_delays=(make_load(seconds, kind=kind),)) for seconds in (12.0, 4.0))
        assert compare_reports(before, after, RULES).outcome is expected

    def test_different_loads_are_named(self) -> None:
        before, after = (make_loaded_example(load) for load in (make_load(29.0), make_load(1.0, count=20)))
        comparison = compare_reports(before, after, RULES)
        assert comparison.outcome is Outcome.NOT_COMPARABLE
        assert comparison.summary == Mentions("100 RayClusters ... 20 RayClusters")


def test_calm_time_before_an_ongoing_incident_does_not_make_reports_equal() -> None:
    calm = make_loaded_example(singles(0.5))
    incident = replace(example().incidents[0], since=2500.0, last_late=2600.0, until=None)
    assert compare_reports(calm, calm, RULES).delays
    assert not compare_reports(calm, replace(calm, incidents=(incident,)), RULES).delays


def test_disturbed_load_gives_no_verdict() -> None:
    assert judge([make_load(11.0)], [make_load(90.0, is_disturbed=True)]) is None


@pytest.mark.parametrize(("first_seconds", "has_risen"), [(16.0, False), (40.0, True)])
def test_one_slow_repeat_does_not_count_against_a_change_that_has_helped(first_seconds: float, has_risen: bool) -> None:
    after = [make_load(first_seconds, since=5000.0), make_load(60.0, since=9000.0)]
    assert has_always_risen([make_load(38.0)], after, RULES) is has_risen
