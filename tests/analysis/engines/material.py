"""Quick forecasts and failing tasks for the tests of engines."""

from dataclasses import replace
from typing import Final

from advisor.simulator.fitting.calibration_result import Calibration, Parameter
from advisor.simulator.forecast import ForecastTask
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.workload import Arrival, Workload

WORLD: Final = WorldParameters()
CALIBRATION: Final = Calibration(
    world=WORLD,
    parameters=(
        Parameter("request_seconds", 0.02, 0.015, 0.03, "made up"),
        Parameter("server_work_seconds", 0.001, 0.0005, 0.002, "made up"),
        Parameter("reconcile_seconds", 0.002, 0.001, 0.004, "made up"),
        Parameter("pod_starters", 1000.0, 4.0, 1000.0, "made up"),
        Parameter("watch_share", 1.0, 0.5, 1.0, "made up"),
    ),
    points=("made-up",),
    fewest_workers=1,
    most_workers=4,
    look_on_seconds=0.0,
    notes=(),
)
SETTINGS: Final = OperatorSettings()


def burst(clusters: int = 4) -> Workload:
    """Clusters of two workers that all arrive at the same time."""
    return Workload(arrivals=tuple(Arrival(0.0, f"ns/cluster-{index}", 2) for index in range(clusters)))


def tasks(count: int = 6, *, draws: int = 1) -> list[ForecastTask]:
    """Tasks that differ in concurrency."""
    load = burst()
    return [
        ForecastTask(load, replace(SETTINGS, concurrency=1 + index), CALIBRATION, draws, seed=7)
        for index in range(count)
    ]


def broken() -> ForecastTask:
    """A task that cannot be run."""
    return ForecastTask(Workload(arrivals=("no arrival",)), SETTINGS, CALIBRATION, 0)


SUM: Final = "sum(range(10))"
RAISES: Final = "int('seven')"
DIES: Final = "__import__('os').kill(__import__('os').getpid(), 9)"
HANGS: Final = "__import__('time').sleep(60)"
"""Tasks for ``eval``, which is available in every process."""
