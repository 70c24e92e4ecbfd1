import re

import msgspec
import pytest

from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.options import ComparisonRules
from advisor.model.advice import Direction, Prediction
from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report
from advisor.model.results.comparison import Comparison, PredictionResult
from advisor.report.documents.comparison_wording import describe_check, prediction_check_cells
from tests.analysis.report_examples import CONTROLLER, make_example, scaled
from tests.messages import Mentions

pytestmark = pytest.mark.long

RULES = ComparisonRules()


def compare(before: Report, after: Report) -> Comparison:
    return compare_reports(before, after, RULES)


LESS_WAIT = scaled(waiting_key_seconds=0.3, busy_worker_seconds=1.0, queue_wait_seconds_mean=0.3)
PACED: dict[str, float | None] = {f"{CONTROLLER}depth_peak": 2.0}


def test_settings_that_changed_are_listed() -> None:
    result = compare(
        make_example(known={"concurrency": 1.0, "qps": None}), make_example(known={"concurrency": 4.0, "qps": 50.0})
    )
    found = {setting.name: setting for setting in result.settings}
    assert (found["concurrency"].before, found["concurrency"].after, found["concurrency"].changed) == (1.0, 4.0, True)
    assert (found["qps"].changed, found["burst"].changed, found["version"].changed) == (None, False, False)


@pytest.mark.parametrize(
    ("before", "after", "note"),
    [
        ({}, {}, "no known setting changed"),
        ({"concurrency": 1.0}, {"concurrency": 2.0, "qps": 5.0}, "several settings ... (concurrency, qps)"),
    ],
)
def test_no_change_or_several_changes_are_noted(
    before: dict[str, float | None], after: dict[str, float | None], note: str
) -> None:
    assert Mentions(note) in compare(make_example(known=before), make_example(known=after)).notes


def test_qps_and_burst_count_as_one_change() -> None:
    notes = compare(
        make_example(known={"qps": 10.0, "burst": 20.0}), make_example(known={"qps": 100.0, "burst": 200.0})
    ).notes
    assert not any("changed" in note for note in notes)


@pytest.mark.parametrize(
    ("code", "severity", "note"),
    [
        (FindingCode.API_SERVER_SLOW, Severity.WARNING, "now the limit ... api-server-slow ... before"),
        (FindingCode.HEALTHY, Severity.INFO, "healthy ... before"),
    ],
)
def test_shifted_bottleneck_is_named(code: FindingCode, severity: Severity, note: str) -> None:
    notes = compare(make_example(), make_example(LESS_WAIT, code=code, severity=severity)).notes
    assert Mentions(note) in notes


def test_info_finding_is_not_a_bottleneck() -> None:
    notes = compare(
        make_example(), make_example(LESS_WAIT, code=FindingCode.API_SERVER_SLOW, severity=Severity.INFO)
    ).notes
    assert not any("limit" in note for note in notes)


@pytest.mark.parametrize(
    ("factor", "note"),
    [(1.6, "8 times ... 1.6 times ... little effect"), (1.0, "8 times ... no more throughput"), (6.0, None)],
)
def test_added_workers_with_little_gain_are_noted(factor: float, note: str | None) -> None:
    after = scaled(sustained_pods_per_second=factor)
    notes = compare(make_example(known={"concurrency": 1.0}), make_example(after, known={"concurrency": 8.0})).notes
    assert [note for note in notes if "times the reconcile workers" in note] == (
        [] if note is None else [Mentions(note)]
    )


def test_paced_load_gets_no_note_on_worker_gain() -> None:
    """Its throughput is the demand, whatever the number of workers."""
    notes = compare(
        make_example(PACED, known={"concurrency": 1.0}), make_example(PACED, known={"concurrency": 8.0})
    ).notes
    assert not any("times the reconcile workers" in note for note in notes)


def make_report_with_prediction() -> Report:
    """Build a report that advises four workers and predicts a shorter wait."""
    prediction = Prediction(
        quantity="queue_wait_seconds_mean", unit="seconds", now=9.0, then=2.25, low=2.25, high=9.0, method="made"
    )
    return make_example(predictions=(prediction,))


@pytest.mark.parametrize(
    ("wait", "result"), [(3.0, PredictionResult.INSIDE), (1.0, PredictionResult.BELOW), (10.0, PredictionResult.ABOVE)]
)
@pytest.mark.parametrize("workers", [2.0, 4.0])
def test_predictions_are_checked_where_the_advice_was_followed(
    wait: float, result: PredictionResult, workers: float
) -> None:
    after = make_example({f"{CONTROLLER}queue_wait_seconds_mean": wait}, known={"concurrency": workers})
    (check,) = compare(make_report_with_prediction(), after).predictions
    assert (check.measured, check.result, check.reason) == (wait, result, "")


@pytest.mark.parametrize(("condition", "shown"), [("", {"2 s", "8 s"}), ("if writes stay at 9 ms", {"2.5 s"})])
def test_best_case_is_shown_without_its_interval(condition: str, shown: set[str]) -> None:
    before = make_report_with_prediction()
    figures = {"then": 2.5, "low": 2.0, "high": 8.0}
    made = msgspec.structs.replace(before.predictions[0], simulated=True, condition=condition, **figures)
    after = make_example({f"{CONTROLLER}queue_wait_seconds_mean": 10.0}, known={"concurrency": 4.0})
    (check,) = compare(msgspec.structs.replace(before, predictions=(made,)), after).predictions
    for text in (describe_check(check), " ".join(prediction_check_cells(check))):
        assert set(re.findall(r"[\d.]+ s\b", text)) == {*shown, "10 s"}


@pytest.mark.parametrize(
    ("settings_after", "reason"),
    [
        ({"concurrency": 10.0}, "concurrency ... is 10 ... advised 4"),
        ({"concurrency": None}, "concurrency ... not known ... 4"),
        ({"concurrency": 1.0}, "none ... advised"),
        ({"concurrency": 4.0, "qps": -1.0}, "QPS ... is -1 ... advised 100"),
    ],
)
def test_predictions_for_other_settings_are_not_checked(settings_after: dict[str, float | None], reason: str) -> None:
    (check,) = compare(make_report_with_prediction(), make_example(known=settings_after)).predictions
    assert (check.measured, check.result, check.reason) == (9.0, PredictionResult.NOT_CHECKED, Mentions(reason))


def test_unknown_kept_setting_does_not_block_the_check() -> None:
    (check,) = compare(make_report_with_prediction(), make_example(known={"concurrency": 4.0, "qps": None})).predictions
    assert check.result is PredictionResult.INSIDE


def test_limiter_off_does_not_match_an_advised_qps() -> None:
    before = make_report_with_prediction()
    qps = msgspec.structs.replace(before.advice.qps, direction=Direction.RAISE, current=10.0, value=50.0)
    before = msgspec.structs.replace(before, advice=msgspec.structs.replace(before.advice, qps=qps))
    (check,) = compare(before, make_example(known={"concurrency": 4.0, "qps": -1.0})).predictions
    assert check.reason == Mentions("QPS ... is -1 ... advised 50")


@pytest.mark.parametrize(("load", "result"), [({}, PredictionResult.INSIDE), (PACED, PredictionResult.NOT_CHECKED)])
def test_drain_time_is_checked_only_for_a_burst(load: dict[str, float | None], result: PredictionResult) -> None:
    drain = Prediction(quantity="drain_seconds", unit="seconds", now=30.0, then=9.0, low=8.0, high=12.0, method="made")
    after = make_example({**load, "demand.drain_seconds": 10.0}, known={"concurrency": 4.0})
    (check,) = compare(make_example(load, predictions=(drain,)), after).predictions
    assert check.result is result


def test_a_prediction_without_a_measure_is_not_checked() -> None:
    after = make_example({f"{CONTROLLER}queue_wait_seconds_mean": None}, known={"concurrency": 4.0})
    (check,) = compare(make_report_with_prediction(), after).predictions
    assert check.reason == Mentions("not measured after")


def test_predictions_are_not_checked_against_another_load() -> None:
    after = make_example({"demand.clusters_created": 200.0, "demand.pods_created": 1200.0}, known={"concurrency": 4.0})
    (check,) = compare(make_report_with_prediction(), after).predictions
    assert (check.result, check.reason) == (PredictionResult.NOT_CHECKED, Mentions("cannot be compared"))


def test_predictions_are_checked_when_advice_keeps_everything() -> None:
    before = make_report_with_prediction()
    knob = msgspec.structs.replace(before.advice.concurrency, direction=Direction.KEEP, current=1.0, value=1.0)
    before = msgspec.structs.replace(before, advice=msgspec.structs.replace(before.advice, concurrency=knob))
    (check,) = compare(before, make_example(known={"concurrency": 1.0})).predictions
    assert check.result is PredictionResult.INSIDE


def test_loads_differing_by_exactly_the_factor_are_alike() -> None:
    few, many = ({"demand.clusters_created": 72.0, "demand.pods_created": pods} for pods in (240.0, 360.0))
    load = compare(make_example(few), make_example(many)).load
    assert {quantity.name: quantity.alike for quantity in load if quantity.alike is not None} == {
        "clusters_created": True,
        "pods_created": True,
        "pods_per_cluster": True,
    }
