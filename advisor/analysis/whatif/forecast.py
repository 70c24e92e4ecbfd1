"""Forecasts of many settings on one load."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field, replace
from random import Random
from typing import Any

import msgspec

from advisor.advice.grid_choice import choose_cell
from advisor.analysis.engines.base import Engine
from advisor.analysis.inputs.loading import Progress, ignore_progress
from advisor.analysis.whatif.leading_load import apply_values
from advisor.analysis.whatif.scenario import Scenario
from advisor.model.formatting import format_value
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.results.whatif import (
    BestSettings,
    CalibratedParameter,
    Interval,
    LoadSummary,
    PointSummary,
    SettingsCell,
    WhatIf,
)
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit
from advisor.simulator.forecast import (
    AXES,
    Cell,
    Forecast,
    ForecastTask,
    Grid,
    GridAxes,
    RunCache,
    forecast,
    get_size,
    grid_tasks,
)
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.run_result import RunResult
from advisor.simulator.workload import Workload


class GridForecaster:
    """Forecasts the tasks of one grid; a shared cache saves runs without changing results."""

    def __init__(self) -> None:
        self._cache = RunCache()

    def __call__(self, task: ForecastTask) -> Forecast:
        """Run one forecast."""
        return forecast(task, Random, self._cache)


def forecast_weight(task: ForecastTask) -> float:
    """Return the number of simulations that a forecast takes."""
    return 1.0 + task.draws


_MAIN = "raycluster"
_MINIMISED = ("makespan_seconds", "ready_seconds_mean", "queue_wait_seconds_mean")
"""Times to minimise; a short limiter wait alone may only mean another bottleneck."""
_MIN_EXPLAINED_SHARE = 0.7
"""Minimum share of measured CPU time that the model must explain without a warning."""

_NOISE_FACTOR = 1.25
"""Margin around an interval for the noise of equal runs (docs/validation/fidelity.md#noise-of-equal-runs)."""
_NOISE_SECONDS = 0.2
"""Differences between shorter times are noise."""


@dataclass(frozen=True, slots=True)
class ForecastRequest:
    """Settings to forecast, and how."""

    axes: GridAxes
    draws: int  # simulations for each interval; 0 for no intervals
    seed: int
    wait_target_seconds: float
    objective: Objective = field(default_factory=Objective)
    policy: Policy = field(default_factory=Policy)
    adds_advised: bool = False  # whether the advised settings get a cell if the axes lack them


class WhatIfInterruptedError(KeyboardInterrupt):
    """Ctrl-C during the forecasts; `finished` has those made before."""

    def __init__(self, finished: WhatIf) -> None:
        super().__init__()
        self.finished = finished


def forecast_settings(
    scenario: Scenario, request: ForecastRequest, engine: Engine, progress: Progress = ignore_progress
) -> WhatIf:
    """Forecast each combination of settings.

    Raises:
        ValueError: a setting is invalid, or there are too many combinations.
        WhatIfInterruptedError: Ctrl-C, with the finished forecasts; KeyboardInterrupt if none has finished.
        AdvisorError: the engine failed.
    """
    tasks = grid_tasks(
        request.axes,
        scenario.workload,
        scenario.settings,
        scenario.calibration,
        draws=request.draws,
        seed=request.seed,
    )
    advised = _apply_advice(scenario)
    if request.adds_advised and all(get_size(task.settings) != get_size(advised) for task in tasks):
        tasks.append(replace(tasks[0], settings=advised))
    finished: dict[int, Forecast] = {}
    progress(f"forecast 1 of {len(tasks)}")
    running = engine.run(
        GridForecaster(),
        [_lift_ample_limit(task, scenario) for task in tasks],
        lambda done, of: progress(f"forecast {min(done + 1, of)} of {of}"),
        weigh=forecast_weight,
    )
    try:
        for place, result in running:  # one by one, so that an interrupt keeps the finished ones
            finished[place] = replace(result, settings=tasks[place].settings)
    except KeyboardInterrupt:
        if not finished:
            raise
        raise WhatIfInterruptedError(_result(scenario, request, tasks, finished)) from None
    whole = _result(scenario, request, tasks, finished)
    try:
        return msgspec.structs.replace(
            whole, cells=tuple(_add_forecast(cell, scenario, request) for cell in whole.cells)
        )
    except KeyboardInterrupt:
        raise WhatIfInterruptedError(whole) from None


def _lift_ample_limit(task: ForecastTask, scenario: Scenario) -> ForecastTask:
    """Return a task without its CPU limit if that is at least the recommended minimum, as in a report's forecast.

    A load that ran without a known limit is calibrated without regard to CPU time. Its model may take any work of a
    reconcile for CPU time, and would then be throttled where the real operator is not.
    """
    if scenario.advised is None or any(point.settings.cpu_limit_cores for point in scenario.points):
        return task
    ample_cores = scenario.advised.values.get(SettingName.CPU, math.inf)
    if (task.settings.cpu_limit_cores or math.inf) < ample_cores:
        return task
    return replace(task, settings=replace(task.settings, cpu_limit_cores=None))


def _add_forecast(cell: SettingsCell, scenario: Scenario, request: ForecastRequest) -> SettingsCell:
    """Give a cell the forecast that the recommendation would have for its values."""
    if scenario.leading is None:
        return cell
    settings = replace(scenario.settings, **_get_axes(cell))
    delay = scenario.leading.forecast(settings, has_interval=request.draws > 0)
    return msgspec.structs.replace(cell, forecast=delay, capability=scenario.leading.estimate_capability(settings))


def _result(
    scenario: Scenario, request: ForecastRequest, tasks: list[ForecastTask], finished: Mapping[int, Forecast]
) -> WhatIf:
    cpu_scale = _cpu_scale(scenario, finished.get(0))
    grid = Grid.from_forecasts(tasks, {place: _mark_above_cpu_limit(run, cpu_scale) for place, run in finished.items()})
    places = {id(cell): index for index, cell in enumerate(grid.cells)}
    chosen = _choose(scenario, request, grid)
    best = ((quantity, grid.best(quantity)) for quantity in _MINIMISED)
    advised = scenario.advised
    advice = [f"the advice for this operator: {advised.step}"] if advised is not None and advised.values else []
    return WhatIf(
        load=_load(scenario.name, scenario.workload),
        points=tuple(PointSummary(name=point.name, **_get_axes(point.settings)) for point in scenario.points),
        parameters=tuple(CalibratedParameter(**asdict(parameter)) for parameter in scenario.calibration.parameters),
        measured=scenario.measured,
        cells=tuple(_cell(cell, cpu_scale, has_draws=request.draws > 0) for cell in grid.cells),
        wait_target_seconds=request.wait_target_seconds,
        smallest=None if chosen is None else places[id(chosen)],
        best=tuple(
            BestSettings(quantity=quantity, cell=places[id(cell)]) for quantity, cell in best if cell is not None
        ),
        draws=request.draws,
        seed=request.seed,
        cells_wanted=grid.wanted,
        notes=(*advice, *scenario.notes, *_notes(scenario, request, grid, cpu_scale)),
        advised=scenario.advised,
        difference=_explain_difference(scenario, request, chosen),
    )


def _explain_difference(scenario: Scenario, request: ForecastRequest, chosen: Cell | None) -> str:
    """Say why the chosen cell does not have the recommended values; "" if it has them, or nothing is chosen."""
    if scenario.advised is None or chosen is None:
        return ""
    leading = scenario.leading
    if leading is not None and leading.recommended and leading.readiness is not None:
        reason = f"it is for the observed load, and the recommendation is for {leading.name}"
    elif get_size(chosen.settings) == get_size(_apply_advice(scenario)):
        return ""
    elif request.wait_target_seconds != request.policy.wait_target_seconds:
        reason = "it follows your --wait-target, and the recommendation follows the objective in bounded steps"
    else:
        reason = "the recommended values are not among those that were tried"
    return f"This choice is not the recommendation: {reason}."


def _apply_advice(scenario: Scenario) -> OperatorSettings:
    """Return the advised settings. A model that was fitted without a CPU limit cannot have one."""
    now, values = scenario.settings, {} if scenario.advised is None else scenario.advised.values
    advised = apply_values(now, values)
    return advised if now.cpu_limit_cores else replace(advised, cpu_limit_cores=None)


def _choose(scenario: Scenario, request: ForecastRequest, grid: Grid) -> Cell | None:
    """Return the cell of the advice. Other candidates or another target are another question, unless nothing helps."""
    advised, size = scenario.advised, get_size(_apply_advice(scenario))
    if advised is not None:
        cell = next((cell for cell in grid.cells if get_size(cell.settings) == size), None)
        if advised.has_problem and not advised.values:
            return None
        if cell is not None and request.wait_target_seconds == request.policy.wait_target_seconds:
            return cell
    waits = (measured.value for measured in scenario.measured if measured.quantity == "queue_wait_seconds_mean")
    return choose_cell(grid, request.objective, request.policy, request.wait_target_seconds, next(waits, 0.0))


def _get_axes(settings: OperatorSettings | SettingsCell) -> dict[str, Any]:
    return {axis: getattr(settings, axis) for axis in AXES}


def _load(name: str, workload: Workload) -> LoadSummary:
    times = [arrival.at_seconds for arrival in workload.arrivals]
    return LoadSummary(
        name=name,
        existing=len(workload.existing),
        created=len(workload.arrivals),
        pods=sum(1 + arrival.workers for arrival in workload.arrivals),
        arrival_seconds=max(times) - min(times) if times else 0.0,
        scalings=len(workload.scalings),
        deletions=len(workload.deletions),
        restarts=len(workload.restarts),
        duration_seconds=workload.duration_seconds,
    )


def _cell(cell: Cell, cpu_scale: float, *, has_draws: bool) -> SettingsCell:
    bounded = tuple(
        Interval(
            quantity=estimate.quantity,
            unit=Unit.SECONDS,
            value=estimate.value,
            low=estimate.low if has_draws else None,
            high=estimate.high if has_draws else None,
        )
        for estimate in cell.forecast.estimates
    )
    return SettingsCell(
        **_get_axes(cell.settings),
        is_now=cell.is_now,
        is_beyond=cell.is_beyond,
        is_complete=cell.is_complete,
        assumes_capacity=cell.forecast.assumes_capacity,
        no_gain=cell.no_gain,
        estimates=() if cell.forecast.is_unknown else (*bounded, *_rates(cell.forecast.result, cpu_scale)),
    )


def _rates(result: RunResult, cpu_scale: float) -> Iterator[Interval]:
    """Return the estimates that have no interval."""
    main = result.controller(_MAIN)
    if main is not None:
        yield Interval(quantity="utilisation", unit=Unit.RATIO, value=main.utilisation)
    if result.run_seconds > 0:
        cores = result.cpu_seconds * cpu_scale / result.run_seconds
        yield Interval(quantity="cpu_cores", unit=Unit.CORES, value=cores)
        yield Interval(
            quantity="requests_per_second", unit=Unit.PER_SECOND, value=result.request_count / result.run_seconds
        )


def _cpu_scale(scenario: Scenario, now: Forecast | None) -> float:
    """Return the factor from modelled to measured CPU time under the current settings."""
    measured = next((figure.value for figure in scenario.measured if figure.quantity == "cpu_cores"), None)
    if measured is None or now is None or not now.result.cpu_seconds:
        return 1.0
    return measured * now.result.run_seconds / now.result.cpu_seconds


def _mark_above_cpu_limit(forecast: Forecast, cpu_scale: float) -> Forecast:
    """Mark a forecast as extrapolated if it needs more CPU than its limit."""
    limit, result = forecast.settings.cpu_limit_cores, forecast.result
    if limit is None or result.cpu_seconds * cpu_scale <= limit * result.run_seconds:
        return forecast
    return replace(forecast, is_beyond=True)


def _notes(scenario: Scenario, request: ForecastRequest, grid: Grid, cpu_scale: float) -> Iterator[str]:
    if request.axes.cpu_limit_cores and cpu_scale * _MIN_EXPLAINED_SHARE > 1.0:
        yield (
            f"the model explains {1.0 / cpu_scale:.0%} of the measured CPU time, so a CPU limit slows the operator "
            "more than shown; a forecast that needs more CPU than its limit counts as a guess"
        )
    yield from _note_mismatches(scenario, grid)
    undone = sum(not cell.is_complete for cell in grid.cells)
    if undone:
        yield (
            f"in {undone} of {len(grid.cells)} combinations some clusters were not ready when the simulation ended: "
            "their means leave out the slowest clusters"
        )


def _note_mismatches(scenario: Scenario, grid: Grid) -> Iterator[str]:
    """Note each quantity whose modelled value differs from the measured one."""
    for figure in scenario.measured:
        estimate = None if grid.now is None else grid.now.forecast.estimate(figure.quantity)
        if estimate is None or max(estimate.value, figure.value) < _NOISE_SECONDS:
            continue
        if not estimate.low / _NOISE_FACTOR <= figure.value <= estimate.high * _NOISE_FACTOR:
            got, real = (format_value(value, figure.unit) for value in (estimate.value, figure.value))
            name = figure.quantity.removesuffix("_seconds_mean").removesuffix("_seconds").replace("_", " ")
            yield f"for the settings in force the model's {name} is {got}, but {real} was measured: use it with care"
