"""Reuse of simulation runs across a grid."""

from dataclasses import replace

import pytest

from advisor._legacy.functions import run_forecast
from advisor.analysis.whatif.forecast import GridForecaster
from advisor.simulator.forecast import OFF, GridAxes, grid_tasks
from advisor.simulator.workload import Restart
from tests.analysis.engines.material import CALIBRATION, SETTINGS, burst

AXES = GridAxes((1, 4), (5.0, 30.0, 45.0, 400.0, OFF), (1, 4, 400))


@pytest.mark.parametrize(
    ("workload", "calibration", "is_reused"),
    [
        (burst(), CALIBRATION, True),
        (burst(), replace(CALIBRATION, only_settings=SETTINGS), True),
        (
            replace(burst(), restarts=(Restart(at_seconds=0.1, down_seconds=1.0, settings=SETTINGS),)),
            CALIBRATION,
            False,
        ),
    ],
)
@pytest.mark.long
def test_results_equal_those_of_separate_runs(workload, calibration, is_reused: bool) -> None:
    tasks = grid_tasks(AXES, workload, SETTINGS, calibration, draws=3)
    found = list(map(GridForecaster(), tasks))
    assert found == list(map(run_forecast, tasks))
    assert (len({id(answer.result.controllers) for answer in found}) < len(tasks)) == is_reused
