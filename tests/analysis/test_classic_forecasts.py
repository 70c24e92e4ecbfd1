"""Forecasts of another QPS for operators that do not expose the client limiter's wait (KubeRay up to 1.6)."""

import random
from dataclasses import replace
from pathlib import Path
from statistics import median

import pytest

from advisor.analysis import Options, analyse
from advisor.analysis.inputs.operating_points import backtest
from advisor.analysis.inputs.simulated_operator import RecordingPlan, record_simulation
from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.forecast import ForecastTask, forecast
from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from tests.analysis.forecast_runs import LOAD, REAL, WORLD, read

pytestmark = pytest.mark.long


def record(folder: Path, workers: int, qps: float, burst: int) -> Path:
    settings = OperatorSettings(
        concurrency=workers, qps=qps, burst=burst, queue=QueueKind.CLASSIC, events_as_series=False
    )
    path = folder / f"c{workers}-q{qps:g}"
    record_simulation(WorkloadFile(workload=LOAD, settings=settings, world=WORLD, seed=1), path, RecordingPlan())
    return path


@pytest.mark.parametrize("workers", [1, 2, 4])
def test_higher_qps_is_forecast_within_10_percent(tmp_path: Path, workers: int) -> None:
    throttled, faster = (read(record(tmp_path, workers, *limit)) for limit in ((20.0, 30), (100.0, 200)))
    assert throttled.measured.limiter_wait_seconds_mean is None
    rows = {row.quantity: row for row in backtest([throttled], [faster], draws=0)}
    for quantity in ("makespan_seconds", "ready_seconds_mean"):
        assert abs(rows[quantity].relative_error or 0.0) < 0.1


def test_a_higher_qps_is_forecast_for_real_operators() -> None:
    changes = (("100x3", "100x3-c2-q100"), ("100x3-c8-q20", "100x3-c8-q100"), ("40x8", "40x8-c16-q100"))
    errors = [
        abs(row.relative_error)
        for before, after in changes
        for row in backtest([read(REAL / f"classic-{before}")], [read(REAL / f"classic-{after}")], draws=0)
    ]
    assert len(errors) == 9
    assert median(errors) < 0.1
    assert max(errors) < 0.2


def test_the_writes_of_users_are_not_counted_twice() -> None:
    """The simulator creates the clusters too, so calibration takes the request time from after their arrival."""
    rows = list(backtest([read(REAL / "classic-200x3-run3")], [read(REAL / "classic-200x3-c2-q100-run3")], draws=0))
    assert [row.relative_error for row in rows] == pytest.approx([0.0] * 3, abs=0.1)


def test_the_queue_of_the_burst_is_not_counted_twice() -> None:
    """Sixteen real workers saturate the API server during the burst; without load a request takes far less."""
    throttled = read(REAL / "classic-40x8")
    world = calibrate([throttled], random.Random).world
    assert world.request_seconds["POST"] < throttled.measured.write_seconds / 2
    assert [row.holds for row in backtest([throttled], [read(REAL / "classic-40x8-c16-q100")], draws=16)] == [True] * 3


def test_tiny_burst_hides_the_request_time_from_pods_but_not_from_the_reconcile_histogram(tmp_path: Path) -> None:
    path = record(tmp_path, 1, 5.0, 5)
    report = analyse(RecordingSource(path), Options())
    assert report.advice.qps.moves
    goal = next(prediction for prediction in report.predictions if prediction.quantity == report.advice.goal)
    assert goal.simulated
    assert goal.high < goal.now / 2
    point = read(path)
    calibration = calibrate([point], random.Random)
    present = forecast(ForecastTask(point.workload, point.settings, calibration, draws=0), random.Random)
    other = forecast(
        ForecastTask(point.workload, replace(point.settings, qps=50.0), calibration, draws=0), random.Random
    )
    assert present.estimates
    assert not other.estimates
