"""Advice on real runs that start at the defaults of KubeRay's chart, and on the runs that follow it."""

import re
from functools import cache

import pytest

from advisor.analysis import Options, analyse
from advisor.analysis.comparing.setting_changes import make_change_baseline
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from advisor.report.renderers import render
from advisor.sources.recordings.recording import RecordingSource
from tests.analysis.forecast_runs import REAL, read

pytestmark = pytest.mark.long


@cache
def report_on(name, **policy):
    return analyse(RecordingSource(REAL / f"defaults-{name}"), Options(policy=Policy(**policy)))


def get_prediction(report, quantity):
    return next(prediction for prediction in report.predictions if prediction.quantity == quantity)


@pytest.mark.parametrize("simulated_pods", [10_000.0, 0.0], ids=["simulator", "laws"])
@pytest.mark.parametrize(
    ("load", "bounds"),
    [
        ("80x3", {"concurrency": (6, 10), "cpu_cores": (0.3, 2)}),
        ("12x30-qps10", {"concurrency": (3, 12), "qps": (40, 300), "cpu_cores": (0.3, 2)}),
        ("admission", {"concurrency": (6, 10), "cpu_cores": (0.3, 2)}),
        ("services", {"concurrency": (4, 16)}),
    ],
)
def test_first_advice_is_among_the_best_measured_settings(load, bounds, simulated_pods):
    report = report_on(load, most_simulated_pods=simulated_pods)
    values = {name: getattr(report.advice, name).value for name in bounds}
    assert all(low <= values[name] <= high for name, (low, high) in bounds.items()), values
    assert get_prediction(report, report.advice.goal).simulated is bool(simulated_pods)
    assert report.advice.next_limit or "API server" in report.advice.risk.summary


def test_forecast_that_a_full_server_breaks_has_named_its_condition():
    ready = get_prediction(report_on("80x3", most_simulated_pods=10_000.0), "ready_seconds_mean")
    before, after = (read(REAL / f"defaults-80x3{name}").measured for name in ("", "-c6-q100-cpu500m"))
    assert ready.high < after.ready_seconds_mean < ready.now
    assert after.write_seconds > 2.0 * before.write_seconds
    assert "writes stay" in ready.condition


def test_offer_for_services_that_are_in_time_joins_the_preparation():
    report = report_on("services", most_simulated_pods=10_000.0)
    assert report.advice == report.recommendation.preparation
    assert report.advice.new_values == {"concurrency": 10, "cpu_cores": 0.5}


def test_warning_about_polls_is_also_explained_by_the_polls_beside_a_stated_burst():
    text = render(report_on("services", planned_burst=500), "markdown")
    assert re.search(r"\*\*Why\*\*.*RayServices is polled.*with 16", text)
    assert re.search(r"\*\*Prepare\*\*.*500 RayClusters", text)


def test_warning_about_polls_is_explained_by_the_polls_and_not_by_the_burst():
    lines = render(report_on("services", most_simulated_pods=10_000.0), "text").splitlines()
    text = " ".join(" ".join(lines).split())
    why, expect = re.search(r" Why (.*) Expect (.*) Risk ", text).groups()
    assert "RayServices is polled" in why
    assert "with 10." in why
    assert "concurrency 4" in why
    assert "16 RayServices" in expect
    assert "reconcileConcurrency: 10" in text


def test_forecast_for_prepared_values_corrects_no_later_forecast():
    report = report_on("services", most_simulated_pods=10_000.0)
    assert report.predictions
    assert make_change_baseline(report, 1, 0.0, report.settings).predictions == ()


def test_polled_objects_get_a_forecast_of_their_queue_wait():
    wait = get_prediction(report_on("services", most_simulated_pods=10_000.0), "queue_wait_seconds_mean")
    assert wait.controller == "rayservice"
    assert wait.high < wait.now / 4


def test_cpu_limit_that_throttles_at_times_is_not_the_main_cause():
    report = report_on("80x3", most_simulated_pods=10_000.0)
    assert [finding.code for finding in report.findings] == [FindingCode.WORKERS_SATURATED, FindingCode.CPU_LIMITED]
    assert [part.setting for part in report.advice.contributions][:2] == ["concurrency", "cpu_cores"]


def test_cautious_step_changes_one_bottleneck():
    advice = report_on("12x30-qps10", cautious=True).advice
    assert [name for name, knob in advice.knobs() if knob.moves] == ["qps", "burst"]


@pytest.mark.parametrize("path", sorted(REAL.glob("defaults-*-c[26]*-cpu[15]*00m")), ids=lambda path: path.name)
def test_sufficient_settings_are_ok_and_not_lowered(path):
    report = report_on(path.name.removeprefix("defaults-"))
    assert all(knob.direction is not Direction.LOWER for _, knob in report.advice.knobs())
    # With twenty workers, its clusters were ready after 2.8 s instead of 5.6 s.
    if path.name == "defaults-admission-c6-q100-cpu500m":
        assert report.advice.concurrency.moves
    else:
        assert not report.advice.changes_settings
        # Without their log, the errors that RayServices use for control flow count as failures.
        assert {found.code for found in report.findings if found.severity is not Severity.INFO} <= (
            {FindingCode.ERROR_RETRIES} if "services" in path.name else set()
        )


def test_search_stops_where_the_measured_capacity_leaves_little_gain():
    report = report_on("12x30-qps10-c4-q90-cpu400m")
    assert (report.advice.is_settled, report.findings[0].severity) == (True, Severity.INFO)
