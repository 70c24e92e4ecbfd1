"""Follow the advice from the chart's defaults to its end, beside ten workers and a grid of other settings."""

import statistics
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from advisor import Options, RecordingSource, analyse
from advisor.model.advice import Prediction
from tests.lab.reporting import row, table
from tests.lab.scenario import OperatorSettings, Scenario
from tests.lab.trials import Record, apply_advice, measure_once

LOADS: Final = Path(__file__).parent / "loads"
MAX_STEPS: Final = 3
_GRID: Final = (
    {"concurrency": 6, "qps": 100.0, "burst": 200, "cpu_limit_cores": 0.5},
    {"concurrency": 20, "qps": 300.0, "burst": 600, "cpu_limit_cores": 1.0},
)
_CLOSE_RATIO: Final = 1.25
_CLOSE_SECONDS: Final = 2.0


@dataclass(frozen=True, slots=True)
class Trial:
    """One run of a load: its settings and the users' wait."""

    settings: OperatorSettings
    folder: Path
    wait_seconds: float


@dataclass(frozen=True, slots=True)
class Series:
    """One repetition of a load: defaults, advice steps and other settings."""

    defaults: Trial
    steps: tuple[Trial, ...]
    forecast: Prediction | None
    """For the first step."""
    ten_workers: Trial
    grid: tuple[Trial, ...]

    @property
    def first_step(self) -> Trial:
        """The run after the first advice; the defaults if that changes nothing."""
        return self.steps[0] if self.steps else self.defaults


def follow_advice(load: Scenario, out: Path, number: int, record: Record) -> Series:
    """Run one repetition of a load, reusing the runs in ``out``."""
    polled = _get_polled_controller(load)

    def try_settings(settings: OperatorSettings) -> Trial:
        folder = out / f"c{settings.concurrency}-q{settings.qps:g}-b{settings.burst}-cpu{settings.cpu_limit_cores:g}"
        folder /= f"run-{number}"
        measured = measure_once(replace(load, operator=settings), folder, record)
        wait_seconds = measured[polled]["queue_wait_seconds_mean"] if polled else measured["ready_seconds_mean"]
        return Trial(settings, folder, wait_seconds)

    defaults = try_settings(load.operator)
    trials, reports = [defaults], []
    while len(reports) < MAX_STEPS:
        reports.append(analyse(RecordingSource(trials[-1].folder), Options()))
        advised = apply_advice(trials[-1].settings, reports[-1].advice)
        if advised == trials[-1].settings:
            break
        trials.append(try_settings(advised))
    quantity = "queue_wait_seconds_mean" if polled else "ready_seconds_mean"
    return Series(
        defaults,
        tuple(trials[1:]),
        next((forecast for forecast in reports[0].predictions if forecast.quantity == quantity), None),
        try_settings(replace(load.operator, concurrency=10)),
        tuple(try_settings(replace(load.operator, **changes)) for changes in _GRID),
    )


def _get_polled_controller(load: Scenario) -> str | None:
    """Return the controller that polls the load's objects; None for RayClusters."""
    kind = next(step.create.kind for step in load.load if step.create)
    return None if kind == "RayCluster" else kind.lower()


def is_close(wait_seconds: float, best_seconds: float) -> bool:
    """Whether a wait is within 25 % or 2 s of the best."""
    return wait_seconds <= max(best_seconds * _CLOSE_RATIO, best_seconds + _CLOSE_SECONDS)


def _median_wait(trials: Sequence[Trial]) -> float:
    return statistics.median(trial.wait_seconds for trial in trials)


def _best_wait(repetitions: Sequence[Series]) -> float:
    """Return the lowest median wait over the repetitions.

    Candidates are the first and the last advice, ten workers, and the grid.
    """
    columns = zip(
        *(
            (series.first_step, (series.defaults, *series.steps)[-1], series.ten_workers, *series.grid)
            for series in repetitions
        ),
        strict=True,
    )
    return min(map(_median_wait, columns))


def _describe(settings: OperatorSettings) -> str:
    return f"{settings.concurrency}, {settings.qps:g}, {settings.cpu_limit_cores:g}"


def format_results(results: Mapping[str, Sequence[Series]]) -> str:
    """Return the table of all loads, with medians over their repetitions, and the totals."""
    return "\n".join([*_format_table(results), "", *_format_totals(results), ""])


def _format_table(results: Mapping[str, Sequence[Series]]) -> Iterator[str]:
    yield from table(
        "load", "runs", "advised workers, QPS, cores", "at first", "after one step", "forecast", "10 workers alone",
        "best tried", "steps",
    )  # fmt: skip
    for name, repetitions in results.items():
        forecasts = [series.forecast.then for series in repetitions if series.forecast]
        yield row(
            name,
            len(repetitions),
            " / ".join(dict.fromkeys(_describe(series.first_step.settings) for series in repetitions)),
            f"{_median_wait([series.defaults for series in repetitions]):.1f} s",
            f"{_median_wait([series.first_step for series in repetitions]):.1f} s",
            f"{statistics.median(forecasts):.1f} s" if forecasts else "none",
            f"{_median_wait([series.ten_workers for series in repetitions]):.1f} s",
            f"{_best_wait(repetitions):.1f} s",
            " / ".join(str(len(series.steps)) for series in repetitions),
        )


def _format_totals(results: Mapping[str, Sequence[Series]]) -> Iterator[str]:
    close = sum(
        is_close(_median_wait([series.first_step for series in repetitions]), _best_wait(repetitions))
        for repetitions in results.values()
    )
    yield f"After one step, {close} of {len(results)} loads are within 25 % or 2 s of the best tried."
    pairs = [
        (series.forecast, series.first_step.wait_seconds)
        for repetitions in results.values()
        for series in repetitions
        if series.forecast
    ]
    if pairs:
        error = statistics.median(abs(forecast.then / measured - 1) for forecast, measured in pairs)
        inside = sum(forecast.low <= measured <= forecast.high for forecast, measured in pairs)
        yield f"The {len(pairs)} forecasts have a median error of {error * 100:.0f} %; {inside} lie in their interval."
