import itertools
import json
import math
from functools import cache
from pathlib import Path

import pytest

from advisor.analysis import Options, analyse, load_source, override
from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.comparing.delays import judge_delays
from advisor.analysis.options import ComparisonRules
from advisor.model.incident import LoadDelay
from advisor.model.report import Report
from advisor.model.results.comparison import Comparison, Outcome, PredictionResult, Quantity, Trend
from advisor.signals.observations import Observations
from advisor.signals.observed_delay import list_load_delays, measure_delay
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import example
from tests.analysis.report_examples import after_ten
from tests.messages import Mentions
from tests.recorded_reports import report_on

pytestmark = pytest.mark.long

RULES = ComparisonRules()


def compare(before: Report, after: Report) -> Comparison:
    return compare_reports(before, after, RULES)


def get_quantity(comparison: Comparison, name: str) -> Quantity:
    (found,) = (compared for compared in comparison.quantities if compared.name == name)
    return found


def test_ten_workers_are_better_than_one_with_costs() -> None:
    result = compare(example(), after_ten())
    assert result.outcome is Outcome.BETTER
    wait, ready = get_quantity(result, "queue_wait_seconds_mean"), get_quantity(result, "ready_seconds_mean")
    assert (wait.before, wait.after) == pytest.approx((9.1, 1.89), abs=0.01)
    assert (ready.before, ready.after) == pytest.approx((24.0, 7.26), abs=0.01)
    assert get_quantity(result, "write_api_seconds_mean").ratio == pytest.approx(5.37, abs=0.01)
    assert get_quantity(result, "conflict_ratio").trend is Trend.WORSE
    assert result.notes == (
        Mentions("api-server-slow ... before ... workers-saturated"),
        Mentions("10 times ... 1.6 times"),
    )
    assert list({prediction.reason for prediction in result.predictions}) == [
        Mentions("concurrency ... is 10 ... advised 4")
    ]


@cache
def analyse_recording(shared: Path, name: str, *, simulated: bool = False) -> Report:
    """Analyse a real recording; simulation is optional because it is slow."""
    options = override(Options(), ("policy.cautious=true" if simulated else "policy.most_simulated_pods=0",))
    return analyse(RecordingSource(shared / "recordings" / name), options)


REPEATS = ("grid-1.7.0-c4-q100", "grid-1.7.0-c4-q100-repeat1", "grid-1.7.0-c4-q100-repeat2")


@pytest.mark.parametrize(("before", "after"), list(itertools.permutations(REPEATS, 2)))
def test_identical_runs_show_no_clear_change(shared: Path, before: str, after: str) -> None:
    assert (
        compare(analyse_recording(shared, before), analyse_recording(shared, after)).outcome is Outcome.NO_CLEAR_CHANGE
    )


@pytest.mark.parametrize(
    ("before", "after", "outcome"),
    [
        ("c1-q100", "c4-q100", Outcome.BETTER),
        ("c4-q100", "c16-q100", Outcome.BETTER),
        ("c16-q10", "c16-q100", Outcome.BETTER),
        ("c16-q100", "c16-q10", Outcome.WORSE),
        ("c4-q100", "c4-q10", Outcome.WORSE),
        ("c4-q10", "c16-q10", Outcome.NO_CLEAR_CHANGE),
        ("c1-q100", "c1-q25", Outcome.NO_CLEAR_CHANGE),
        ("c4-q100", "c4-qoff", Outcome.NO_CLEAR_CHANGE),
        ("c16-q100", "c16-qoff", Outcome.NO_CLEAR_CHANGE),
    ],
)
def test_outcome_agrees_with_measured_makespan(shared: Path, before: str, after: str, outcome: Outcome) -> None:
    names = [f"grid-1.7.0-{name}" for name in (before, after)]
    before_report, after_report = (analyse_recording(shared, name) for name in names)
    assert compare(before_report, after_report).outcome is outcome
    makespans = [
        json.loads((shared / "recordings" / name / "expected.json").read_text(encoding="utf-8"))["measured"][
            "makespan_seconds"
        ]
        for name in names
    ]
    # Makespans of identical runs are up to 8 % apart, those of the short runs with 16 workers by 1.7 s.
    same = abs(math.log(makespans[1] / makespans[0])) <= math.log(1.25)
    assert same == (outcome is Outcome.NO_CLEAR_CHANGE)
    assert same or (makespans[1] < makespans[0]) == (outcome is Outcome.BETTER)


def test_simulated_predictions_are_not_checked_for_a_smaller_step(shared: Path) -> None:
    before = report_on(shared / "recordings" / "grid-1.7.0-c1-q100")
    checks = compare(before, analyse_recording(shared, "grid-1.7.0-c4-q100")).predictions
    assert {check.result for check in checks} == {PredictionResult.NOT_CHECKED}


def test_predictions_for_four_workers_hold(shared: Path) -> None:
    before = analyse_recording(shared, "grid-1.7.0-c1-q100", simulated=True)
    result = compare(before, analyse_recording(shared, "grid-1.7.0-c4-q100"))
    results = {prediction.quantity: prediction.result for prediction in result.predictions}
    assert results == {
        "delay_seconds_mean": PredictionResult.INSIDE,
        "queue_wait_seconds_mean": PredictionResult.INSIDE,
        "ready_seconds_mean": PredictionResult.INSIDE,
        "drain_seconds": PredictionResult.INSIDE,
        "api_requests_per_second": PredictionResult.INSIDE,
        "cpu_cores": PredictionResult.INSIDE,
    }


@pytest.mark.parametrize(
    ("before", "after", "words"),
    [
        ("standby-replica", "after-ten-workers", "allows no diagnosis (not-leader)"),
        ("errors-quota-refused", "after-ten-workers", "no similar load"),
        ("paced-c2-1-per-s", "paced-c4-3-per-s", "no similar load"),
    ],
)
def test_runs_that_mean_different_things_are_not_comparable(shared: Path, before: str, after: str, words: str) -> None:
    result = compare(analyse_recording(shared, before), analyse_recording(shared, after))
    assert result.outcome is Outcome.NOT_COMPARABLE
    assert words in result.reasons[0]


def test_delay_compares_releases_with_different_queues(shared: Path) -> None:
    result = compare(analyse_recording(shared, "grid-1.6.1-c1-q100"), analyse_recording(shared, "grid-1.7.0-c1-q100"))
    assert result.outcome is Outcome.NO_CLEAR_CHANGE
    assert get_quantity(result, "queue_wait_seconds_mean").trend is Trend.UNKNOWN


def test_later_clusters_are_not_better_whatever_the_load(shared: Path) -> None:
    before, after = analyse_recording(shared, "api-server-slow"), analyse_recording(shared, "grid-1.7.0-c16-q10")
    assert get_quantity(compare(before, after), "ready_seconds_mean").change > 0.0
    assert compare(before, after).outcome is not Outcome.BETTER


def test_no_pair_of_settings_gets_an_outcome_against_its_makespan(shared: Path) -> None:
    """Makespans of identical runs differ by 8 %. Within that no change may be claimed; from 25 % on it must be."""
    makespans = {
        folder.name: json.loads((folder / "expected.json").read_text(encoding="utf-8"))["measured"]["makespan_seconds"]
        for folder in sorted((shared / "recordings").glob("grid-1.7.0-*"))
    }
    wrong = []
    for before, after in itertools.combinations(makespans, 2):
        ratio = makespans[after] / makespans[before]
        outcome = compare(analyse_recording(shared, before), analyse_recording(shared, after)).outcome
        moved = Outcome.BETTER if ratio < 1.0 else Outcome.WORSE
        apart = abs(math.log(ratio))
        allowed = {Outcome.NO_CLEAR_CHANGE} if apart <= math.log(1.25) else set()
        allowed |= {moved} if apart > math.log(1.09) else set()
        if outcome not in allowed:
            wrong.append((before, after, outcome, ratio))
    assert wrong == []


@cache
def estimate_loads(shared: Path, name: str) -> tuple[LoadDelay, LoadDelay]:
    """Return the burst of a grid recording as its requests show it, and as its metrics alone do."""
    loaded = load_source(RecordingSource(shared / "recordings" / f"grid-1.7.0-{name}"))
    observed, objective = loaded.observed, Options().objective
    assert isinstance(observed, Observations)
    (measured,) = list_load_delays(observed, objective, loaded.info.window, measure_delay(observed, objective))
    observed.requests = ()
    (estimated,) = list_load_delays(observed, objective, loaded.info.window, measure_delay(observed, objective))
    return measured, estimated


@pytest.mark.parametrize("name", ["c1-q100", "c4-q100", "c16-q10", "c16-q100"])
def test_range_from_metrics_holds_the_measured_delay(shared: Path, name: str) -> None:
    measured, estimated = estimate_loads(shared, name)
    assert (estimated.kind, estimated.count, estimated.is_complete) == (measured.kind, measured.count, True)
    assert estimated.delay_seconds <= measured.delay_seconds <= estimated.high_seconds


@pytest.mark.parametrize(
    ("before", "after", "trend"),
    [("c1-q100", "c4-q100", Trend.BETTER), ("c16-q100", "c16-q10", Trend.WORSE), ("c4-q100", "c4-qoff", Trend.SAME)],
)
def test_metrics_alone_give_the_verdict_of_the_requests(shared: Path, before: str, after: str, trend: Trend) -> None:
    for old, new in zip(estimate_loads(shared, before), estimate_loads(shared, after), strict=True):
        assert judge_delays([old], [new], RULES).deciding.trend is trend
