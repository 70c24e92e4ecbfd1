"""The result of a calibration, and its warnings."""

from dataclasses import dataclass

from advisor.model.formatting import format_value
from advisor.model.signal import Unit
from advisor.simulator.parameters import OperatorSettings, WorldParameters

UNKNOWN_REQUEST_SECONDS = (
    "other settings have no forecast: the client limiter holds requests up, no series shows for how long (KubeRay has "
    "one from 1.7 on), and too few Pods were created from the burst to show the time of a request without it; raise "
    "QPS and Burst, then record again"
)
"""Why a calibration with `only_settings` predicts nothing else."""


@dataclass(frozen=True, slots=True)
class Parameter:
    """A calibrated parameter: value, 80 % interval and origin."""

    name: str
    value: float
    low: float
    high: float
    origin: str


@dataclass(frozen=True, slots=True)
class Calibration:
    """Parameters for forecasts near the operating points that they come from."""

    world: WorldParameters
    parameters: tuple[Parameter, ...]  # those of `world` with bounds and origin
    points: tuple[str, ...]
    fewest_workers: int
    most_workers: int
    look_on_seconds: float  # mean time that the points continue after the last ready cluster
    notes: tuple[str, ...]
    # The only settings with a forecast, where the time of a request is unknown; None: all have one.
    only_settings: OperatorSettings | None = None
    is_capacity_assumed: bool = False  # whether no point shows a queue at the API server, so that it has none
    fewest_trusted_workers: float = 0.0  # a forecast for fewer is a guess
    limiting_qps: float | None = None  # the QPS that held writes back, if it did

    def assumes_capacity(self, settings: OperatorSettings) -> bool:
        """Whether settings allow more parallel writes than were measured, at a server of unknown capacity."""
        has_more_qps = self.limiting_qps is not None and not 0.0 < settings.qps <= self.limiting_qps
        return self.is_capacity_assumed and (settings.concurrency > self.most_workers or has_more_qps)

    def parameter(self, name: str) -> Parameter:
        """Return a parameter by name."""
        return next(parameter for parameter in self.parameters if parameter.name == name)


def describe_assumed_capacity(world: WorldParameters) -> str:
    """Say what forecasts for higher settings assume of the API server."""
    if not world.server_work_seconds:
        write_time = format_value(max(world.request_seconds.values()), Unit.SECONDS)
        return f"the forecast assumes that writes stay at {write_time}, however many are sent at the same time"
    writes = float(f"{1.0 / world.server_work_seconds:.2g}")
    return f"the forecast assumes that the API server can handle {writes:,.0f} writes a second"
