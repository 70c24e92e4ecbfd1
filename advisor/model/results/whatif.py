"""Result of a what-if run: the contract of ``whatif --output json``."""

from typing import Literal

import msgspec

from advisor.model.advice import DelayForecast
from advisor.model.readiness import Capability, Readiness


class Interval(msgspec.Struct, frozen=True, kw_only=True):
    """A predicted quantity; ``low`` and ``high`` are its 80 % interval, null if not computed."""

    quantity: str
    unit: str
    value: float
    low: float | None = None
    high: float | None = None


class MeasuredValue(msgspec.Struct, frozen=True, kw_only=True):
    """A quantity measured with the present settings."""

    quantity: str
    unit: str
    value: float


class SettingsCell(msgspec.Struct, frozen=True, kw_only=True):
    """Candidate settings and their predicted effect; QPS below zero is no limiter, a null limit is no limit."""

    concurrency: int
    qps: float
    burst: int
    cpu_limit_cores: float | None
    is_now: bool
    is_beyond: bool  # outside the calibrated range, or above its CPU limit: the prediction is a guess
    assumes_capacity: bool = False  # whether it holds only if more parallel writes are no slower
    is_complete: bool  # whether everything created became ready within the run; if not, means omit the slowest objects
    no_gain: tuple[str, ...]  # settings whose next smaller value is as good, with the others unchanged
    estimates: tuple[Interval, ...]
    # The operator delay of ``advised.load``, by the recommendation's method; null where that method cannot tell.
    forecast: DelayForecast | None = None
    capability: Capability | None = None  # what the operator can take with these settings; only on a quiet day

    def estimate(self, quantity: str) -> Interval | None:
        """Return one quantity; None if it did not occur."""
        return next((estimate for estimate in self.estimates if estimate.quantity == quantity), None)


class BestSettings(msgspec.Struct, frozen=True, kw_only=True):
    """The smallest settings that are about as good as the best for a quantity."""

    quantity: str
    cell: int  # index in ``cells``


class CalibratedParameter(msgspec.Struct, frozen=True, kw_only=True):
    """One parameter of the model with its 80 % interval and origin."""

    name: str
    value: float
    low: float
    high: float
    origin: str


class PointSummary(msgspec.Struct, frozen=True, kw_only=True):
    """One input of the calibration, such as a recording, and its settings."""

    name: str
    concurrency: int
    qps: float
    burst: int
    cpu_limit_cores: float | None


class LoadSummary(msgspec.Struct, frozen=True, kw_only=True):
    """The load that is the same for all candidate settings."""

    name: str
    existing: int
    created: int
    pods: int  # head and worker Pods of all created objects
    arrival_seconds: float  # from the first to the last object created
    scalings: int
    deletions: int
    restarts: int
    duration_seconds: float | None  # length of each run; null if it ends when everything is ready


class Advised(msgspec.Struct, frozen=True, kw_only=True):
    """What `analyze` advises for the same input: the values to set, by setting, and its next step in words."""

    values: dict[str, float]
    step: str
    has_problem: bool  # whether its first finding is more than information
    summary: str = ""  # the recommendation in one line, which may also be a preparation
    load: str = ""  # the name of the load for which the recommendation gives its forecast
    forecast: DelayForecast | None = None  # that forecast
    is_other_load: bool = False  # whether the other figures of the result are of another load than that
    readiness: Readiness | None = None  # on a quiet day, when that load is the reference burst


class WhatIf(msgspec.Struct, frozen=True, kw_only=True):
    """Predicted effects of candidate settings on one load, and which to choose."""

    schema: Literal["kuberay-advisor/whatif/v1"] = "kuberay-advisor/whatif/v1"
    load: LoadSummary
    points: tuple[PointSummary, ...]
    parameters: tuple[CalibratedParameter, ...]
    # Measurements with the present settings; empty if no real operator had this load.
    measured: tuple[MeasuredValue, ...]
    cells: tuple[SettingsCell, ...]  # from the smallest settings to the largest
    wait_target_seconds: float
    # The cell to choose, which has the advised values if any has. Otherwise it is chosen by the same rule, and null if
    # the upper bound of its mean queue wait misses the target.
    smallest: int | None
    best: tuple[BestSettings, ...]
    draws: int
    seed: int
    cells_wanted: int  # more than the number of cells if the run was interrupted
    notes: tuple[str, ...]
    advised: Advised | None = None  # null for a load that was not observed
    difference: str = ""  # why the cell to choose is not the recommendation; "" if it is

    @property
    def now(self) -> SettingsCell | None:
        """The cell of the present settings; None if it is not finished."""
        return next((cell for cell in self.cells if cell.is_now), None)

    def get_measured(self, quantity: str) -> MeasuredValue | None:
        """Return what was measured of a quantity with the present settings; None if it was not."""
        return next((measured for measured in self.measured if measured.quantity == quantity), None)

    @property
    def is_complete(self) -> bool:
        """Whether every cell is finished."""
        return len(self.cells) == self.cells_wanted
