import json
import shutil
from dataclasses import replace

import pytest

from advisor.model.advice import Prediction
from benchmarks.regret.loads import SHAPES, SMALL, draw_load
from tests.lab.drawn_scenario import make_scenario
from tests.lab.one_step import EVIDENCE, SEEDS, Result, follow_advice, format_results
from tests.lab.scenario import OperatorSettings
from tests.support import shared_recordings


def make_result(after_seconds, ten_workers_seconds):
    forecast = Prediction(quantity="ready_seconds_mean", unit="seconds", now=30, then=5, low=4, high=6, method="")
    start, advised = OperatorSettings(cpu_limit_cores=0.1), OperatorSettings(concurrency=8)
    return Result("a", "everything", start, advised, 30, after_seconds, ten_workers_seconds, 4, forecast, after_seconds)


def test_seeds_have_each_shape_once_and_four_go_through_prometheus():
    assert len({seed % len(SHAPES) for seed in SEEDS}) == len(SEEDS) == len(SHAPES)
    assert sum(EVIDENCE[seed % len(EVIDENCE)] == "Prometheus" for seed in SEEDS) == 4


@pytest.mark.parametrize("seed", range(24))
def test_scenario_creates_and_scales_what_was_drawn(seed):
    load = draw_load(seed, SMALL)
    scenario = make_scenario(load)
    made = sum(step.create.count for step in scenario.load if step.create)
    existing = scenario.existing.clusters if scenario.existing else 0
    assert made + existing == len(load.workload.arrivals) + len(load.workload.existing)
    assert sum(bool(step.scale) for step in scenario.load) == len(load.workload.scalings)
    assert scenario.operator.concurrency == load.settings.concurrency


def test_totals_count_close_loads_those_behind_ten_workers_and_forecasts():
    text = format_results([make_result(5, 20), make_result(10, 5)])
    assert "| a | everything | 1, 100, 0.1 | 8, 100, no limit | 30.0 s | 5.0 s | 20.0 s | 4.0 s |" in text
    assert "best: 1 of 2" in text
    assert "10 workers: 1." in text
    assert "25 %; 1 of 2" in text


@pytest.mark.slow
def test_advice_is_applied_and_no_run_is_repeated(shared, tmp_path):
    recording, recorded = shared_recordings(shared)["saturated-one-worker"], []

    def record(scenario, folder):
        recorded.append(scenario.operator)
        shutil.copytree(recording, folder)
        measured = {"clusters_ready": 1, "ready_seconds_mean": 30 if scenario.operator.concurrency == 1 else 3}
        (folder / "expected.json").write_text(json.dumps({"measured": measured}))

    load = draw_load(0, SMALL)
    load = replace(load, settings=replace(load.settings, concurrency=1))
    result = follow_advice(load, tmp_path, record, record)

    assert (result.before_seconds, result.after_seconds, result.measured_seconds) == (30, 3, 3)
    assert result.advised.concurrency > 1
    assert follow_advice(load, tmp_path, record, record) == result
    assert len(recorded) == len(set(recorded))
