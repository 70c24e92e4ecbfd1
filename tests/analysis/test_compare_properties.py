import math

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.options import ComparisonRules
from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report
from advisor.model.results.comparison import Comparison, Outcome, Trend
from advisor.model.signals import EpisodeKind
from advisor.report.rendering.json_report import format_json
from tests.analysis.report_examples import BURST, make_example, scaled

RULES = ComparisonRules()


def compare(before: Report, after: Report) -> Comparison:
    return compare_reports(before, after, RULES)


SWAPPED = {Outcome.BETTER: Outcome.WORSE, Outcome.WORSE: Outcome.BETTER}


AMOUNTS = st.one_of(st.none(), st.just(0.0), st.floats(min_value=0.0, max_value=1e300), st.floats(1e-3, 1e4))
ANYTHING = st.one_of(AMOUNTS, st.floats(min_value=-1e3, max_value=-1e-3))


def reports(values: st.SearchStrategy[float | None]) -> st.SearchStrategy[Report]:
    return st.builds(
        make_example,
        st.fixed_dictionaries(dict.fromkeys(BURST, values)),
        code=st.sampled_from(FindingCode),
        severity=st.sampled_from(Severity),
        kind=st.sampled_from(EpisodeKind),
        seconds=st.floats(min_value=0.0, max_value=1e6),
        version=st.sampled_from([None, "1.6.1", "1.7.0"]),
        known=st.fixed_dictionaries({"concurrency": st.sampled_from([None, 0.0, 1.0, 4.0])}),
    )


@given(before=reports(ANYTHING), after=reports(ANYTHING))
@pytest.mark.long
def test_any_two_reports_can_be_compared(before: Report, after: Report) -> None:
    result = compare(before, after)
    assert result.reasons
    assert msgspec.json.decode(format_json(result), type=Comparison) == result
    for quantity in result.quantities:
        assert all(
            value is None or math.isfinite(value)
            for value in (quantity.change, quantity.ratio, quantity.normalised_ratio)
        )


@given(report=reports(AMOUNTS))
def test_a_report_does_not_differ_from_itself(report: Report) -> None:
    result = compare(report, report)
    assert result.outcome in (Outcome.NO_CLEAR_CHANGE, Outcome.NOT_COMPARABLE)
    assert {quantity.trend for quantity in result.quantities} <= {Trend.SAME, Trend.UNKNOWN}


@given(before=reports(AMOUNTS), after=reports(AMOUNTS))
@pytest.mark.long
def test_swapping_the_sides_swaps_better_and_worse(before: Report, after: Report) -> None:
    forth, back = compare(before, after), compare(after, before)
    assert back.outcome is SWAPPED.get(forth.outcome, forth.outcome)
    turned = {Trend.BETTER: Trend.WORSE, Trend.WORSE: Trend.BETTER}
    for forward, backward in zip(forth.quantities, back.quantities, strict=True):
        assert backward.trend is turned.get(forward.trend, forward.trend), forward.name


@given(
    factor=st.floats(0.01, 100.0), before=st.floats(0.1, 1e3), pods=st.floats(0.7, 1.4), ready=st.floats(0.01, 100.0)
)
def test_swapping_sides_with_similar_load_swaps_the_outcome(
    factor: float, before: float, pods: float, ready: float
) -> None:
    one = make_example(scaled(waiting_key_seconds=before))
    other = make_example(
        scaled(
            waiting_key_seconds=before * factor, pods_created=pods, ready_seconds_mean=ready, ready_seconds_p95=ready
        )
    )
    forth, back = compare(one, other), compare(other, one)
    assert forth.outcome is not Outcome.NOT_COMPARABLE
    assert back.outcome is SWAPPED.get(forth.outcome, forth.outcome)
