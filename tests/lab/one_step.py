"""Follow the advice from the chart's defaults to its end, beside ten workers and a grid of other settings."""

import json
import statistics
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import msgspec

from advisor import Options, RecordingSource, Report, analyse
from advisor.model.advice import Prediction
from tests.lab.reporting import row, table
from tests.lab.scenario import OperatorSettings, Scenario

LOADS: Final = Path(__file__).parent / "loads"
MAX_STEPS: Final = 3
_TEN_WORKERS: Final = {"concurrency": 10}
_GRID: Final = (
    {"concurrency": 6, "qps": 100.0, "burst": 200, "cpu_limit_cores": 0.5},
    {"concurrency": 20, "qps": 300.0, "burst": 600, "cpu_limit_cores": 1.0},
)
_SETTING_OF_KNOB: Final = {"concurrency": "concurrency", "qps": "qps", "burst": "burst", "cpu_cores": "cpu_limit_cores"}
_CLOSE_RATIO: Final = 1.25
_CLOSE_SECONDS: Final = 2.0

Record = Callable[[Scenario, Path], object]
"""Runs a scenario and leaves its recording in a folder."""


@dataclass(frozen=True, slots=True)
class Trial:
    """One run of a load: its settings and what users waited."""

    settings: OperatorSettings
    folder: Path
    wait_seconds: float


@dataclass(frozen=True, slots=True)
class Series:
    """One repetition of a load: the defaults, each step of the advice, and the other settings."""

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
    """Run one repetition of a load. Runs that ``out`` already has are not made again."""
    polled = _get_polled_controller(load)

    def try_settings(start: OperatorSettings, changes: Mapping[str, Any]) -> Trial:
        settings = msgspec.structs.replace(start, **changes)
        folder = out / f"c{settings.concurrency}-q{settings.qps:g}-b{settings.burst}-cpu{settings.cpu_limit_cores:g}"
        folder /= f"run-{number}"
        if not (folder / "expected.json").is_file():
            record(msgspec.structs.replace(load, operator=settings), folder)
        measured = json.loads((folder / "expected.json").read_text(encoding="utf-8"))["measured"]
        wait_seconds = measured[polled]["queue_wait_seconds_mean"] if polled else measured["ready_seconds_mean"]
        return Trial(settings, folder, wait_seconds)

    defaults = try_settings(load.operator, {})
    trials, reports = [defaults], []
    while len(reports) < MAX_STEPS:
        reports.append(analyse(RecordingSource(trials[-1].folder), Options()))
        if not (changes := _list_changes(reports[-1])):
            break
        trials.append(try_settings(trials[-1].settings, changes))
    quantity = "queue_wait_seconds_mean" if polled else "ready_seconds_mean"
    return Series(
        defaults,
        tuple(trials[1:]),
        next((forecast for forecast in reports[0].predictions if forecast.quantity == quantity), None),
        try_settings(load.operator, _TEN_WORKERS),
        tuple(try_settings(load.operator, changes) for changes in _GRID),
    )


def _get_polled_controller(load: Scenario) -> str | None:
    """Return the controller that polls the load's objects; None for RayClusters."""
    kind = next(step.create.kind for step in load.load if step.create)
    return None if kind == "RayCluster" else kind.lower()


def _list_changes(report: Report) -> dict[str, float]:
    """Return the advised values of the settings that the lab can set."""
    return {
        _SETTING_OF_KNOB[name]: round(knob.value) if name in ("concurrency", "burst") else knob.value
        for name, knob in report.advice.knobs()
        if name in _SETTING_OF_KNOB and knob.moves and knob.value is not None
    }


def is_close(wait_seconds: float, best_seconds: float) -> bool:
    """Whether a wait is within 25 % or 2 s of the best."""
    return wait_seconds <= max(best_seconds * _CLOSE_RATIO, best_seconds + _CLOSE_SECONDS)


def _median_wait(trials: Sequence[Trial]) -> float:
    return statistics.median(trial.wait_seconds for trial in trials)


def _best_wait(repetitions: Sequence[Series]) -> float:
    """Return the lowest median of the settings that every repetition tried, or of the advice at its start or end."""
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
