"""Forecasts: the same load with other settings, with an 80 % interval.

For the interval, runs use parameters drawn from their bounds. All settings get the same draws, so that their forecasts
differ only by the settings.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product
from statistics import NormalDist

from advisor.simulator.fitting.calibration import RandomSource
from advisor.simulator.fitting.calibration_result import Calibration, Parameter
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.fitting.process_fit import scale_cpu
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Workload
from advisor.simulator.world.api_client import Random

# Noise between equal runs of a real operator that the drawn response times do not explain: 80 % intervals as
# factors (docs/validation/fidelity.md). The mean queue wait depends on how many short last reconciles precede the
# last scrape.
_RESIDUAL = {
    "delay_seconds_mean": 1.25,
    "makespan_seconds": 1.02,
    "ready_seconds_mean": 1.02,
    "queue_wait_seconds_mean": 1.10,
    "limiter_wait_seconds_mean": 1.02,
}
QUANTITIES = tuple(_RESIDUAL)
# With enough workers, polled objects wait only while they are new, which the simulator models only roughly.
_POLLED_RESIDUAL = {"queue_wait_seconds_mean": 2.0}
# Metrics show neither the time of each arrival nor that of each Pod's start (benchmarks/regret/README.md).
_REBUILT_RESIDUAL = {"delay_seconds_mean": 2.0, "ready_seconds_mean": 1.05, "queue_wait_seconds_mean": 2.5}
# Bound of the 80 % interval of a standard normal number.
_Z80 = 1.2816
# Beyond this factor of the calibrated workers a forecast is a guess about contention.
_TRUSTED_FACTOR = 4.0
OFF = -1.0
"""QPS of a client without limiter."""
AXES = ("concurrency", "qps", "burst", "cpu_limit_cores")
"""Settings that can vary, in the order by which `get_size` compares them."""
MAX_CELLS = 2000
GAIN = 0.05
"""An increase gains nothing if it improves queue wait and ready time by less than this share."""
_NO_LIMIT = float("inf")
_BURST_OF_QPS = 2.0
_JUDGED = ("queue_wait_seconds_mean", "ready_seconds_mean")
# Shorter waits count as none.
_NO_WAIT_SECONDS = 0.01


@dataclass(frozen=True, slots=True)
class Estimate:
    """One quantity of a forecast in seconds, with its 80 % interval."""

    quantity: str
    value: float
    low: float
    high: float


@dataclass(frozen=True, slots=True)
class ForecastTask:
    """All inputs of one forecast; another process can run it."""

    workload: Workload
    settings: OperatorSettings
    calibration: Calibration
    draws: int = 12  # runs for the interval; 0 for no interval
    seed: int = 1
    controller: str = "raycluster"  # the controller whose queue wait is forecast
    is_rebuilt: bool = False  # whether the load follows from metrics instead of object changes


@dataclass(frozen=True, slots=True)
class Forecast:
    """The result of a forecast."""

    settings: OperatorSettings
    estimates: tuple[Estimate, ...]  # one for each quantity that occurred
    result: RunResult
    is_beyond: bool  # whether the settings are too far outside the calibrated range to trust the forecast
    is_unknown: bool = False  # whether the calibration does not allow a forecast; there are no estimates then
    assumes_capacity: bool = False  # whether it holds only if more parallel writes are no slower

    def estimate(self, quantity: str) -> Estimate | None:
        """Return the estimate of a quantity, None if it did not occur."""
        return next((estimate for estimate in self.estimates if estimate.quantity == quantity), None)


def make_forecast_task(point: OperatingPoint, calibration: Calibration, draws: int) -> ForecastTask:
    """Make the task to forecast a point's load under its settings.

    The end of its observation depends on the outcome, so the usual time after the last ready cluster is used.
    """
    workload = point.workload
    if workload.duration_seconds is None:
        workload = replace(workload, tail_seconds=calibration.look_on_seconds)
    return ForecastTask(workload, point.settings, calibration, draws=draws, is_rebuilt=point.is_rebuilt)


class RunCache:
    """Runs of one grid in which no request waited for the client limiter.

    A higher QPS and burst give the same run, event for event.
    """

    def __init__(self) -> None:
        self._runs: dict[tuple[OperatorSettings, int], list[RunResult]] = {}  # by the other settings and the draw

    def run(self, task: ForecastTask, draw: int, world: WorldParameters, random: RandomSource) -> RunResult:
        """Simulate one draw of a task, or reuse an earlier run."""
        settings = task.settings
        known = self._runs.setdefault((replace(settings, qps=0.0, burst=0), draw), [])
        for other in known:
            if 0 < other.settings.qps <= settings.qps and 0 < other.settings.burst <= settings.burst:
                return replace(other, settings=settings)
        result = simulate(task.workload, settings, world, random(task.seed + draw))
        if result.limiter_wait_seconds_mean == 0.0 and not any(restart.settings for restart in task.workload.restarts):
            known.append(result)
        return result


def forecast(task: ForecastTask, random: RandomSource, cache: RunCache | None = None) -> Forecast:
    """Make one forecast. Tasks that differ only in their settings can share a cache."""
    calibration, settings, cache = task.calibration, task.settings, cache or RunCache()
    central = cache.run(task, 0, calibration.world, random)
    if calibration.only_settings not in (None, settings):
        return Forecast(settings=settings, estimates=(), result=central, is_beyond=True, is_unknown=True)
    samples: dict[str, list[float]] = {quantity: [] for quantity in QUANTITIES}
    source = random(task.seed)
    residual = _RESIDUAL | (_REBUILT_RESIDUAL if task.is_rebuilt else {})
    residual |= {} if task.controller == "raycluster" else _POLLED_RESIDUAL
    columns = [_draw_normals(task.draws, source) for _ in range(1 + len(calibration.parameters))]
    for draw, (noise, *normals) in enumerate(zip(*columns, strict=True), 1):
        result = cache.run(task, draw, _draw_world(calibration, normals), random)
        for quantity, value in _quantities(result, task.controller):
            samples[quantity].append(value * math.exp(noise * math.log(residual[quantity]) / _Z80))
    estimates = tuple(_estimate(name, value, samples[name]) for name, value in _quantities(central, task.controller))
    most_trusted_workers = _TRUSTED_FACTOR * calibration.most_workers
    is_beyond = not calibration.fewest_trusted_workers <= settings.concurrency <= most_trusted_workers
    return Forecast(
        settings, estimates, central, is_beyond=is_beyond, assumes_capacity=calibration.assumes_capacity(settings)
    )


def _quantities(result: RunResult, controller: str) -> list[tuple[str, float]]:
    main = result.controller(controller)
    values = {
        "delay_seconds_mean": result.delay_seconds_mean,
        "makespan_seconds": result.makespan_seconds,
        "ready_seconds_mean": result.ready_seconds_mean,
        "queue_wait_seconds_mean": None if main is None else main.queue_wait_seconds_mean,
        "limiter_wait_seconds_mean": result.limiter_wait_seconds_mean,
    }
    return [(quantity, value) for quantity, value in values.items() if value is not None]


def _estimate(quantity: str, value: float, samples: list[float]) -> Estimate:
    if not samples:
        return Estimate(quantity, value, value, value)
    ordered = sorted(samples)
    return Estimate(quantity, value, min(value, _quantile(ordered, 0.1)), max(value, _quantile(ordered, 0.9)))


def _quantile(ordered: list[float], share: float) -> float:
    position = max(0.0, share * len(ordered) - 0.5)
    index = int(position)
    above = ordered[min(index + 1, len(ordered) - 1)]
    return ordered[index] + (above - ordered[index]) * (position - index)


def _draw_world(calibration: Calibration, normals: Sequence[float]) -> WorldParameters:
    """Place each parameter within its bounds by a standard normal number."""
    parameters = zip(calibration.parameters, normals, strict=True)
    drawn = {parameter.name: _draw(parameter, normal) for parameter, normal in parameters}
    world = calibration.world
    middle = calibration.parameter("request_seconds").value
    factor = drawn["request_seconds"] / middle if middle > 0.0 else 1.0
    # The time of a request without load is measured, so more work in the server's queue means less delay outside it.
    shift = drawn["server_work_seconds"] - world.server_work_seconds
    return replace(
        scale_cpu(world, drawn["reconcile_seconds"] / world.reconcile_seconds if world.reconcile_seconds else 1.0),
        request_seconds={verb: max(0.0, seconds * factor - shift) for verb, seconds in world.request_seconds.items()},
        server_work_seconds=drawn["server_work_seconds"],
        pod_work_seconds=drawn["server_work_seconds"],
        # Nodes and dashboards are taken to vary between runs as much as the API server does.
        pod_start_seconds=world.pod_start_seconds * factor,
        dashboard_seconds=world.dashboard_seconds * factor,
        pod_starters=max(1, round(drawn["pod_starters"])),
        watch_share=drawn["watch_share"],
        reconcile_seconds=drawn["reconcile_seconds"],
    )


def _draw(parameter: Parameter, normal: float) -> float:
    """Draw a value on a log scale, which keeps it above zero and allows asymmetric bounds."""
    value = parameter.value
    if value <= 0.0:
        return value
    bound = parameter.high if normal > 0.0 else parameter.low
    ratio = bound / value if bound > 0.0 else 0.1
    return float(value * ratio ** (abs(normal) / _Z80))


def _draw_normals(count: int, random: Random) -> list[float]:
    """Return evenly spaced quantiles of the standard normal distribution in random order (Latin hypercube).

    A dozen independent draws would make an interval too wide or too narrow by chance.
    """
    return sorted(
        (NormalDist().inv_cdf((index + 0.5) / count) for index in range(count)), key=lambda _: random.random()
    )


@dataclass(frozen=True, slots=True)
class GridAxes:
    """The values to simulate, in any order; duplicates are ignored."""

    concurrency: tuple[int, ...]
    qps: tuple[float, ...]  # refill rates of a client bucket per second; negative for no limiter
    burst: tuple[int, ...] = ()  # capacities of a client bucket, from 1; empty for twice the QPS of each cell
    # CPU limits above zero, None for no limit; empty for the current limit.
    cpu_limit_cores: tuple[float | None, ...] = ()

    def settings(self, base: OperatorSettings) -> tuple[OperatorSettings, ...]:
        """Return all combinations from the smallest to the largest. Other settings are those of the base.

        Without a limiter the burst has no effect, so all its values share one cell.

        Raises:
            ValueError: a value is out of range, or there are more than `MAX_CELLS` combinations.
        """
        self._check()
        limits = self.cpu_limit_cores or (base.cpu_limit_cores,)
        cells = {
            replace(base, concurrency=workers, qps=qps, burst=burst, cpu_limit_cores=limit): None
            for workers, pace, limit in product(self.concurrency, self.qps, limits)
            for qps, burst in self._buckets(pace, base)
        }
        if len(cells) > MAX_CELLS:
            raise ValueError(f"{len(cells)} combinations are more than {MAX_CELLS}")
        return tuple(sorted(cells, key=get_size))

    def _buckets(self, qps: float, base: OperatorSettings) -> list[tuple[float, int]]:
        if qps < 0:
            return [(OFF, base.burst)]
        return [(qps, burst) for burst in self.burst or (max(1, round(_BURST_OF_QPS * qps)),)]

    def _check(self) -> None:
        if not self.concurrency or not self.qps:
            raise ValueError("concurrency and qps need at least one value each")
        if min(self.concurrency) < 1:
            raise ValueError(f"concurrency {min(self.concurrency)} is less than one worker")
        if 0 in self.qps:
            raise ValueError("qps 0 lets nothing through")
        if self.burst and min(self.burst) < 1:
            raise ValueError(f"burst {min(self.burst)} is less than one request")
        if any(limit is not None and limit <= 0 for limit in self.cpu_limit_cores):
            raise ValueError("a CPU limit is above zero")


def get_size(settings: OperatorSettings) -> tuple[float, float, float, float]:
    """Return a sort key for settings: workers, QPS, burst, CPU limit. No limit is the largest value."""
    has_limiter = settings.qps >= 0
    return (
        settings.concurrency,
        settings.qps if has_limiter else _NO_LIMIT,
        settings.burst if has_limiter else _NO_LIMIT,
        _NO_LIMIT if settings.cpu_limit_cores is None else settings.cpu_limit_cores,
    )


def grid_tasks(
    axes: GridAxes,
    workload: Workload,
    base: OperatorSettings,
    calibration: Calibration,
    *,
    draws: int = 12,
    seed: int = 1,
) -> list[ForecastTask]:
    """Return a task for the current settings and one for each other cell, in order of size."""
    others = [settings for settings in axes.settings(base) if get_size(settings) != get_size(base)]
    return [ForecastTask(workload, settings, calibration, draws, seed) for settings in (base, *others)]


@dataclass(frozen=True, slots=True)
class Cell:
    """One combination of settings."""

    forecast: Forecast
    is_now: bool
    # Whether all created objects got ready within the run, except deleted and just created ones. If not, the means lack
    # the slowest objects.
    is_complete: bool = True
    no_gain: tuple[str, ...] = ()  # axes on which the next smaller value is as good, within `GAIN`

    @property
    def settings(self) -> OperatorSettings:
        """Its settings."""
        return self.forecast.settings

    @property
    def is_beyond(self) -> bool:
        """Whether it is too far outside the calibrated range to trust the forecast."""
        return self.forecast.is_beyond


@dataclass(frozen=True, slots=True)
class Grid:
    """The finished cells of a grid, from the smallest settings to the largest; `wanted` were requested."""

    cells: tuple[Cell, ...]
    wanted: int

    @classmethod
    def from_forecasts(cls, tasks: Sequence[ForecastTask], finished: Mapping[int, Forecast]) -> "Grid":
        """Make the grid of `grid_tasks` from finished forecasts, given by the index of their task."""
        forecasts = sorted(finished.values(), key=lambda run: get_size(run.settings))
        now = get_size(tasks[0].settings)
        cells = (
            Cell(
                candidate,
                is_now=get_size(candidate.settings) == now,
                is_complete=_is_complete(tasks[0].workload, candidate.result),
                no_gain=tuple(_no_gain(candidate, forecasts)),
            )
            for candidate in forecasts
        )
        return cls(tuple(cells), len(tasks))

    @property
    def is_complete(self) -> bool:
        """Whether all cells are finished."""
        return len(self.cells) == self.wanted

    @property
    def now(self) -> Cell | None:
        """The cell of the current settings; None until it is finished."""
        return next((cell for cell in self.cells if cell.is_now), None)

    def best(self, quantity: str) -> Cell | None:
        """Return the smallest settings within `GAIN` of the lowest value, None if no cell has the quantity.

        Settings beyond the calibrated range count only if there are no others; incomplete runs do not count.
        """
        known = [
            (estimate.value, cell)
            for cell in self.cells
            if (estimate := cell.forecast.estimate(quantity)) is not None and cell.is_complete
        ]
        known = [pair for pair in known if not pair[1].is_beyond] or known
        lowest = min((value for value, _ in known), default=0.0)
        return next((cell for value, cell in known if not _is_gain(value, lowest)), None)


def _is_complete(workload: Workload, result: RunResult) -> bool:
    """Whether every object that had the time got ready.

    The observation of a live operator ends while clusters start, whatever its settings. Such a cluster is late only
    when it has been delayed for as long as the fastest start took.
    """
    last_seconds = (workload.duration_seconds or math.inf) - 2.0 * min(result.ready_seconds, default=0.0)
    awaited = {arrival.key for arrival in workload.arrivals if arrival.at_seconds <= last_seconds}
    return len(result.ready_seconds) >= len(awaited - {deletion.key for deletion in workload.deletions})


def _no_gain(forecast: Forecast, others: Iterable[Forecast]) -> Iterable[str]:
    """Yield the axes on which the last increase up to these settings gains nothing."""
    size = get_size(forecast.settings)
    for index, axis in enumerate(AXES):
        smaller = [candidate for candidate in others if _is_below(get_size(candidate.settings), size, index)]
        if not smaller:
            continue
        before = max(smaller, key=lambda candidate: get_size(candidate.settings)[index])
        steps = [
            (step.value, now.value)
            for quantity in _JUDGED
            if (step := before.estimate(quantity)) is not None and (now := forecast.estimate(quantity)) is not None
        ]
        if steps and not any(_is_gain(*step) for step in steps):
            yield axis


def _is_below(other: tuple[float, ...], size: tuple[float, ...], index: int) -> bool:
    """Return whether only the value at the index is smaller; the burst may decrease with the QPS."""
    burst = AXES.index("burst")
    free = (index, burst) if AXES[index] == "qps" else (index,)
    same = all(a == b for place, (a, b) in enumerate(zip(other, size, strict=True)) if place not in free)
    return same and other[index] < size[index] and other[burst] <= size[burst]


def _is_gain(before: float, after: float) -> bool:
    return before > _NO_WAIT_SECONDS and after < before * (1.0 - GAIN)
