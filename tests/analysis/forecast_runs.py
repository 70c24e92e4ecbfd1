"""The recorded runs that forecasts are compared with, and a small load to simulate."""

from pathlib import Path

from advisor.analysis import load_source
from advisor.analysis.inputs.operating_points import get_operating_point
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.parameters import WorldParameters
from advisor.simulator.workload import Arrival, Workload
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT

REAL = ROOT / "tests" / "data" / "forecasts"
LOAD = Workload(arrivals=tuple(Arrival(index / 100, f"a/rc-{index}", 3) for index in range(100)), tail_seconds=2.0)
WORLD = WorldParameters(request_seconds={"POST": 0.01, "PUT": 0.01}, pod_start_seconds=3.0)


def read(path: Path) -> OperatingPoint:
    """Return the operating point of a recording."""
    return get_operating_point(path.name, load_source(RecordingSource(path))).point
