import math
import random
import shutil
from dataclasses import replace
from functools import cache
from pathlib import Path
from statistics import median

import pytest

from advisor.analysis.inputs.loading import load_source
from advisor.analysis.inputs.operating_points import backtest, get_operating_point, make_rows
from advisor.errors import NothingToAnalyseError
from advisor.model.results.comparison import BacktestRow
from advisor.report.documents.backtest import drop_noise, summarise_rows
from advisor.report.rendering.json_report import format_json
from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.forecast import forecast, make_forecast_task
from advisor.simulator.parameters import OperatorSettings
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from tests.messages import Mentions
from tests.report.forms import backtest_markdown
from tests.simulator.points import point

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"


@cache
def load_point(path: Path) -> OperatingPoint:
    return get_operating_point(path.name, load_source(RecordingSource(path))).point


def row(quantity: str = "makespan_seconds", predicted: float = 10.0, measured: float = 8.0) -> BacktestRow:
    """Build a row whose interval is the prediction plus or minus 2."""
    return BacktestRow(
        recording="r",
        quantity=quantity,
        predicted=predicted,
        low=predicted - 2.0,
        high=predicted + 2.0,
        measured=measured,
        relative_error=predicted / measured - 1.0 if measured else None,
    )


@pytest.mark.long
def test_simulator_reproduces_its_calibration_run_within_10_percent() -> None:
    rows = {entry.quantity: entry for entry in backtest([load_point(EXAMPLE)], [load_point(EXAMPLE)], draws=4)}
    for quantity in ("makespan_seconds", "ready_seconds_mean", "queue_wait_seconds_mean"):
        assert abs(rows[quantity].relative_error or 0.0) < 0.1
        assert rows[quantity].holds


def test_forecast_uses_only_settings_and_demand_of_the_target() -> None:
    target = point(OperatorSettings(concurrency=4))
    calibration = calibrate([point(OperatorSettings(concurrency=1))], random.Random)
    task = make_forecast_task(target, calibration, 3)
    assert (task.settings, task.workload.arrivals) == (target.settings, target.workload.arrivals)
    assert task.workload.tail_seconds == calibration.look_on_seconds
    assert {entry.quantity for entry in make_rows(target, forecast(task, random.Random))} == {
        "makespan_seconds",
        "ready_seconds_mean",
        "queue_wait_seconds_mean",
        "limiter_wait_seconds_mean",
    }


def test_a_recording_without_objects_is_refused(tmp_path: Path) -> None:
    for path in EXAMPLE.iterdir():
        if not path.name.startswith("objects"):
            shutil.copy(path, tmp_path)
    with pytest.raises(NothingToAnalyseError, match="nothing was created"):
        load_point(tmp_path)


class TestSummary:
    def test_rows_below_the_noise_floor_are_dropped(self) -> None:
        rows = [
            row(),
            row(measured=0.1),
            row("limiter_wait_seconds_mean", measured=0.004),
            row("limiter_wait_seconds_mean", measured=0.01),
            row(measured=0.0),
        ]
        assert drop_noise(rows) == [rows[0], rows[3]]

    def test_summary_gives_median_worst_error_and_coverage(self) -> None:
        assert summarise_rows([row(), row(predicted=11.0)]) == Mentions(
            "2 figures ... 31% (median) ... 38% (worst) ... 1 ... (50%)"
        )
        assert summarise_rows([]) == Mentions("Nothing above noise")

    def test_rows_are_rendered_as_json_and_markdown(self) -> None:
        assert '"relative_error": 0.25' in format_json([row()])
        text = backtest_markdown([row(), row(measured=0.0)])
        assert "| r | makespan_seconds | 10 s | 8 s | 12 s | 8 s | +25% | yes |" in text
        assert "| noise |" in text


@pytest.mark.untraced
class TestAgainstTheRealOperator:
    """Predictions for settings outside the calibration, compared with real runs."""

    def rows(self, shared: Path, calibrated_on: list[str], targets: list[str], draws: int = 1) -> list[BacktestRow]:
        """Run the backtest and drop the rows that are within noise."""
        folder = shared / "recordings"
        points = [[load_point(folder / name) for name in names] for names in (calibrated_on, targets)]
        return drop_noise(backtest(points[0], points[1], draws=draws))

    def check(self, rows: list[BacktestRow]) -> None:
        errors = [abs(entry.relative_error or 0.0) for entry in rows]
        assert median(errors) <= 0.15
        assert max(errors) <= 0.30

    @pytest.mark.long
    def test_one_recording_predicts_up_to_four_times_the_workers(self, shared: Path) -> None:
        names = [
            path.name for path in sorted((shared / "recordings").glob("grid-1.7.0-c*")) if "-c16-" not in path.name
        ]
        self.check(self.rows(shared, ["grid-1.7.0-c1-q100"], names))

    @pytest.mark.long
    def test_intervals_hold_at_sixteen_times_the_workers(self, shared: Path) -> None:
        names = [path.name for path in sorted((shared / "recordings").glob("grid-1.7.0-c16-*"))]
        rows = self.rows(shared, ["grid-1.7.0-c1-q100"], names, draws=10)
        self.check(rows)
        assert sum(entry.holds for entry in rows) >= 0.8 * len(rows)

    @pytest.mark.long
    def test_two_recordings_predict_the_whole_grid(self, shared: Path) -> None:
        names = [path.name for path in sorted((shared / "recordings").glob("grid-1.7.0-c*"))]
        rows = self.rows(shared, ["grid-1.7.0-c1-q100", "grid-1.7.0-c16-q100"], names, draws=6)
        self.check(rows)
        assert sum(entry.holds for entry in rows) >= 0.8 * len(rows)

    @pytest.mark.parametrize(
        ("calibrated_on", "targets"),
        [
            (["grid-1.6.1-c1-q100", "grid-1.6.1-c16-q100"], ["grid-1.6.1-c1-q100", "grid-1.6.1-c16-q100"]),
            (["saturated-one-worker", "after-ten-workers"], ["saturated-one-worker", "after-ten-workers"]),
            (["grid-1.7.0-c1-q100", "grid-1.7.0-c16-q100"], ["paced-c1-0.8-per-s", "paced-c4-3-per-s"]),
            (["throttled-client"], ["throttled-client"]),
            (["throttled-one-worker"], ["throttled-one-worker"]),
            (["throttled-classic-queue"], ["throttled-classic-queue"]),
            (["hot-key-big-scale-up"], ["hot-key-big-scale-up"]),
        ],
        ids=["classic", "saturated", "another-pace", "throttled", "throttled-one", "throttled-classic", "hot-key"],
    )
    @pytest.mark.long
    def test_other_loads_and_queues_are_predicted(
        self, shared: Path, calibrated_on: list[str], targets: list[str]
    ) -> None:
        self.check(self.rows(shared, calibrated_on, targets))

    @pytest.mark.long
    def test_best_worker_count_is_found_within_one_doubling(self, shared: Path) -> None:
        folder = shared / "recordings"
        one, many = (load_point(folder / f"grid-1.7.0-c{workers}-q100") for workers in (1, 16))
        calibration = calibrate([one, many], random.Random)

        def makespan(workers: int) -> float:
            prediction = forecast(
                make_forecast_task(replace(one, settings=replace(one.settings, concurrency=workers)), calibration, 0),
                random.Random,
            )
            return prediction.result.makespan_seconds or math.inf

        measured = {
            workers: load_point(folder / f"grid-1.7.0-c{workers}-q100").measured.makespan_seconds or math.inf
            for workers in (1, 4, 16)
        }
        best = min((2**power for power in range(7)), key=makespan)
        assert abs(math.log2(best / min(measured, key=measured.__getitem__))) <= 1.0
        # More workers are slower again: the API server is no faster, and the operator conflicts with itself.
        assert makespan(64) > 1.1 * makespan(best)
