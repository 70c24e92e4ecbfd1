import json
import shutil

import pytest

from advisor.model.advice import Prediction
from tests.lab.one_step import LOADS, Series, Trial, follow_advice, format_results, is_close
from tests.lab.scenario import OperatorSettings, load_scenario, names
from tests.support import ROOT, shared_recordings


def make_series(*, first_step, best, forecast):
    def trial(seconds):
        return Trial(OperatorSettings(cpu_limit_cores=0.1), ROOT, seconds)

    prediction = Prediction(
        quantity="ready_seconds_mean",
        unit="seconds",
        now=30,
        then=forecast,
        low=forecast - 1,
        high=forecast + 1,
        method="",
    )
    return Series(trial(30), (trial(first_step),), prediction, trial(20), (trial(best),))


def test_every_load_starts_with_the_charts_worker_and_cpu_limit():
    settings = [load_scenario(name, LOADS).operator for name in names(LOADS)]

    assert len(settings) >= 8
    assert {(operator.concurrency, operator.cpu_limit_cores) for operator in settings} == {(1, 0.1)}


@pytest.mark.parametrize(
    ("wait", "best", "expected"), [(25, 20, True), (26, 20, False), (2.5, 0.5, True), (2.6, 0.5, False)]
)
def test_close_means_within_a_quarter_or_two_seconds(wait, best, expected):
    assert is_close(wait, best) is expected


def test_totals_count_loads_by_median_and_forecasts_by_run():
    results = {
        "close": [make_series(first_step=seconds, best=4, forecast=5) for seconds in (5, 5, 20)],
        "far": [make_series(first_step=10, best=4, forecast=5)],
    }

    text = format_results(results)

    assert "| close | 3 | 1, 100, 0.1 | 30.0 s | 5.0 s | 5.0 s | 20.0 s | 4.0 s | 1 / 1 / 1 |" in text
    assert "1 of 2 loads" in text
    assert "25 %; 2 lie" in text


@pytest.mark.slow
def test_advice_is_followed_until_it_ends_and_no_run_is_repeated(shared, tmp_path):
    recordings, recorded = shared_recordings(shared), []

    def record(scenario, folder):
        recorded.append(scenario.operator)
        is_default = scenario.operator.concurrency == 1
        shutil.copytree(recordings["saturated-one-worker" if is_default else "healthy-steady"], folder)
        (folder / "expected.json").write_text(json.dumps({"measured": {"ready_seconds_mean": 30 if is_default else 3}}))

    load = load_scenario("burst", LOADS)
    series = follow_advice(load, tmp_path, 1, record)

    assert [step.wait_seconds for step in series.steps] == [3]
    assert series.first_step.settings.concurrency > 1
    assert follow_advice(load, tmp_path, 1, record) == series
    assert len(recorded) == len(set(recorded))
