"""Forecasts from one recording, which may or may not show the capacity of the API server."""

import random
from dataclasses import replace
from pathlib import Path

import pytest

from advisor.analysis.inputs.operating_points import backtest
from advisor.analysis.inputs.simulated_operator import RecordingPlan, record_simulation
from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.forecast import Forecast, ForecastTask, forecast
from advisor.simulator.parameters import OperatorSettings
from advisor.sources.files.workload_file import WorkloadFile
from tests.analysis.forecast_runs import LOAD, REAL, WORLD, read
from tests.recorded_reports import report_on


def forecast_workers(name: str, workers: int) -> Forecast:
    point = read(REAL / name)
    settings = replace(point.settings, concurrency=workers)
    return forecast(ForecastTask(point.workload, settings, calibrate([point], random.Random)), random.Random)


@pytest.mark.long
def test_one_worker_shows_where_a_small_server_saturates() -> None:
    """Writes were slower while the clusters were created; four real workers are only twice as fast."""
    rows = list(backtest([read(REAL / "sizing-100x3")], [read(REAL / "sizing-100x3-c4-q100")], draws=0))
    assert [row.relative_error for row in rows[:3]] == pytest.approx([0.0] * 3, abs=0.15)


def test_waits_for_the_cpu_quota_are_not_a_queue_at_the_server() -> None:
    """At 0.1 cores the operator is stopped during the arrivals. The lab's server works 6 ms for a write."""
    point = read(REAL / "throttled-arrivals")
    assert point.measured.burst is not None
    assert calibrate([point], random.Random).world.server_work_seconds == pytest.approx(0.006, rel=0.3)


@pytest.mark.long
def test_server_that_ten_writes_a_second_slow_down_is_not_taken_to_be_full() -> None:
    """It has a problem of its own, such as a busy node, which says nothing about its capacity on other days."""
    point = read(REAL / "sizing-100x3")
    slow = dict.fromkeys(point.measured.api_seconds_by_verb, 0.3)
    measured = replace(point.measured, api_seconds_by_verb=slow, queueing_seconds=0.17)
    assert calibrate([replace(point, measured=measured)], random.Random).world.server_work_seconds <= 1 / 20


@pytest.mark.parametrize("lag_seconds", [0.002, 0.02])
@pytest.mark.long
def test_a_large_server_is_not_taken_for_a_small_one(tmp_path: Path, lag_seconds: float) -> None:
    world = replace(WORLD, server_work_seconds=0.0002, pod_work_seconds=0.0002, watch_lag_seconds=lag_seconds)
    for workers in (1, 2):
        load = WorkloadFile(workload=LOAD, settings=OperatorSettings(concurrency=workers), world=world, seed=1)
        record_simulation(load, tmp_path / str(workers), RecordingPlan())
    makespan, *_ = backtest([read(tmp_path / "1")], [read(tmp_path / "2")], draws=0)
    assert makespan.relative_error == pytest.approx(0.0, abs=0.1)


@pytest.mark.parametrize(("name", "is_assumed"), [("workers-70x5-run1", True), ("workers-70x5-run3", False)])
@pytest.mark.long
def test_an_assumed_capacity_is_reported(name: str, *, is_assumed: bool) -> None:
    """Only if the recording shows no queue at the server, and the settings could saturate it."""
    assert forecast_workers(name, 4).assumes_capacity is is_assumed
    assert not forecast_workers(name, 1).assumes_capacity
    assert all(made.condition for made in report_on(REAL / name).predictions)


@pytest.mark.long
def test_slow_pods_do_not_hide_an_assumed_capacity() -> None:
    """Image pulls make up most of the time until ready, but the queue wait still depends on the API server."""
    point = read(REAL / "workers-70x5-run1")
    fitted = calibrate([point], random.Random)
    calibration = replace(fitted, world=replace(fitted.world, pod_start_seconds=120.0, pod_start_spread=(1.0,)))
    prediction = forecast(
        ForecastTask(point.workload, replace(point.settings, concurrency=8), calibration), random.Random
    )
    ready = prediction.estimate("ready_seconds_mean")
    assert ready.high < 1.3 * ready.value
    assert prediction.assumes_capacity


@pytest.mark.long
def test_saturating_run_shows_what_fewer_workers_do() -> None:
    """Four workers doubled the request time, which the quiet times of their recording show."""
    rows = list(backtest([read(REAL / "sizing-100x3-c4-q100")], [read(REAL / "sizing-100x3")], draws=0))
    assert [row.relative_error for row in rows[:2]] == pytest.approx([0.0] * 2, abs=0.15)


@pytest.mark.parametrize(
    ("name", "workers", "is_guess"),
    [("sizing-100x3-c4-q100", 1, True), ("sizing-100x3-c4-q100", 4, False), ("classic-200x3-run1", 1, False)],
)
@pytest.mark.long
def test_fewer_workers_are_a_guess_without_quiet_times(name: str, workers: int, *, is_guess: bool) -> None:
    point = read(REAL / name)
    point = replace(point, measured=replace(point.measured, queueing_seconds=None))
    task = ForecastTask(
        point.workload, replace(point.settings, concurrency=workers), calibrate([point], random.Random), 0
    )
    assert forecast(task, random.Random).is_beyond is is_guess
