"""One trial: ask the product, apply its advice, and compare with the best settings."""

import math
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean
from typing import Final

from advisor import Options, analyse
from advisor.model.advice import Advice, Prediction
from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report
from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.loads import draw_load
from benchmarks.regret.world import LEVELS, World

_CLOSE_RATIO: Final = 1.25
_CLOSE_SECONDS: Final = 2.0
_TROUBLE_SECONDS: Final = 1.0
"""A load has trouble if the best settings save at least this much."""
_NOISE_RATIO: Final = 1.05
_NOISE_SECONDS: Final = 0.2
_OVERSIZE_FACTOR: Final = 3.0
_SETTINGS: Final = {"concurrency": "concurrency", "qps": "qps", "burst": "burst", "cpu_cores": "cpu_limit_cores"}


@dataclass(frozen=True, slots=True)
class Outcome:
    """What came of the advice for one load at one level of evidence."""

    load: str
    level: str
    finding: str
    is_critical: bool
    is_request: bool  # whether the report asks for more evidence instead of advising
    start: OperatorSettings
    advised: OperatorSettings
    before_seconds: float
    after_seconds: float
    best_seconds: float
    oversized: tuple[str, ...]  # settings above three times what would have sufficed
    forecast: Prediction | None
    measured_seconds: float | None  # of the forecast's quantity
    is_turned: bool = False  # whether, of this and a run with other noise, one raises and one changes nothing

    @property
    def is_close(self) -> bool:
        """Whether the wait is close to the best."""
        return is_close(self.after_seconds, self.best_seconds)

    @property
    def was_close(self) -> bool:
        """Whether it was so with the starting settings."""
        return is_close(self.before_seconds, self.best_seconds)

    @property
    def is_harmful(self) -> bool:
        """Whether the advice made it worse, or changed a setting for a load without trouble."""
        is_worse = self.after_seconds > _NOISE_RATIO * self.before_seconds + _NOISE_SECONDS
        is_needless = self.before_seconds - self.best_seconds < _TROUBLE_SECONDS
        return self.advised != self.start and (is_worse or is_needless)

    @property
    def forecast_error(self) -> float | None:
        """The forecast's relative error; waits count as at least 0.2 s, as in docs/validation/fidelity.md."""
        if self.forecast is None or self.measured_seconds is None:
            return None
        return abs(self.forecast.then - self.measured_seconds) / max(self.measured_seconds, _NOISE_SECONDS)

    @property
    def interval_holds(self) -> bool:
        """Whether the forecast's interval has the measured value."""
        forecast, seconds = self.forecast, self.measured_seconds
        return forecast is not None and seconds is not None and forecast.low <= seconds <= forecast.high

    def list_misses(self) -> list[str]:
        """Describe what is short of the bars."""
        waits = f"{self.before_seconds:.1f} s -> {self.after_seconds:.1f} s, best {self.best_seconds:.1f} s"
        misses = {
            "asks for more": self.is_request,
            waits: not self.is_close or self.is_harmful,
            f"too much {' and '.join(self.oversized)}": bool(self.oversized),
            "turned by noise": self.is_turned,
        }
        return [text for text, is_missed in misses.items() if is_missed]


def is_close(wait_seconds: float, best_seconds: float) -> bool:
    """Whether a wait is within 25 % or 2 s of the best."""
    return wait_seconds <= max(best_seconds * _CLOSE_RATIO, best_seconds + _CLOSE_SECONDS)


def try_load(seed: int) -> list[Outcome]:
    """Judge the advice for one load; after a CRITICAL, also for the same load with other noise."""
    with tempfile.TemporaryDirectory() as folder:
        outcomes = run_trial(World(draw_load(seed)), Path(folder) / "first")
        if any(outcome.is_critical for outcome in outcomes):
            outcomes = add_other_noise(outcomes, World(draw_load(seed), noise=1), Path(folder) / "again")
    for outcome in outcomes:
        if misses := outcome.list_misses():
            print(f"{outcome.load}, {outcome.level}: {outcome.finding}; {', '.join(misses)}", flush=True)
    return outcomes


def run_trial(world: World, folder: Path) -> list[Outcome]:
    """Record a load in a folder, and judge the advice at each level of evidence."""
    evidence = zip(LEVELS, world.record(folder), strict=True)
    return [judge_report(world, level, analyse(source, Options())) for level, source in evidence]


def add_other_noise(outcomes: list[Outcome], world: World, folder: Path) -> list[Outcome]:
    """Mark the outcomes whose advice turns under a CRITICAL when the same load runs in another world."""
    marked = []
    for outcome, source in zip(outcomes, world.record(folder), strict=True):
        report = analyse(source, Options()) if outcome.is_critical else None
        is_turned = (
            report is not None
            and report.findings[0].severity is Severity.CRITICAL
            and (apply_advice(outcome.start, report.advice) == outcome.start) != (outcome.advised == outcome.start)
        )
        marked.append(replace(outcome, is_turned=is_turned))
    return marked


def judge_report(world: World, level: str, report: Report) -> Outcome:
    """Apply a report's advice in the world that it was made of."""
    start, first = world.load.settings, report.findings[0]
    advised, best_seconds = apply_advice(start, report.advice), world.get_best_seconds()
    forecast = next((item for item in report.predictions if item.quantity == report.advice.goal), None)
    forecast = forecast if forecast is not None and forecast.simulated else None
    return Outcome(
        load=world.load.name,
        level=level,
        finding=first.code,
        is_critical=first.severity is Severity.CRITICAL,
        is_request=first.code is FindingCode.INSUFFICIENT_DATA and advised == start,
        start=start,
        advised=advised,
        before_seconds=world.get_wait_seconds(start),
        after_seconds=world.get_wait_seconds(advised),
        best_seconds=best_seconds,
        oversized=tuple(_list_oversized(world, advised, best_seconds)),
        forecast=forecast,
        measured_seconds=None if forecast is None else _measure(world, advised, forecast, report),
    )


def apply_advice(settings: OperatorSettings, advice: Advice) -> OperatorSettings:
    """Return the settings as a user would change them."""
    for name, knob in advice.knobs():
        if knob.moves and knob.value is not None and name in _SETTINGS:
            value = round(knob.value) if name in ("concurrency", "burst") else knob.value
            settings = replace(settings, **{_SETTINGS[name]: value})  # type: ignore[arg-type]
    if advice.min_cpu_cores and settings.cpu_limit_cores:
        settings = replace(settings, cpu_limit_cores=max(advice.min_cpu_cores, settings.cpu_limit_cores))
    return settings


def _list_oversized(world: World, advised: OperatorSettings, best_seconds: float) -> Iterator[str]:
    """Yield the raised settings of which less than a third also comes close to the best."""
    start, third = world.load.settings, 0.99 / _OVERSIZE_FACTOR
    smaller = {
        "concurrency": replace(advised, concurrency=math.floor(advised.concurrency * third)),
        "qps": replace(advised, qps=advised.qps * third, burst=round(advised.burst * third)),
        "cpu_limit_cores": replace(advised, cpu_limit_cores=(advised.cpu_limit_cores or 0.0) * third),
    }
    for name, settings in smaller.items():
        is_raised = getattr(settings, name) >= (getattr(start, name) or math.inf)
        if is_raised and is_close(world.get_wait_seconds(settings), best_seconds):
            yield name


def _measure(world: World, advised: OperatorSettings, forecast: Prediction, report: Report) -> float | None:
    """Return the forecast's quantity with the advised settings, for the load of the verdict's episode."""
    result = world.run_period(advised, next(item for item in report.episodes if item.is_verdict).episode.window)
    if forecast.quantity == "ready_seconds_mean":
        times = result.ready_seconds or result.scaled_seconds
        return fmean(times) if times else None
    controller = result.controller(forecast.controller)
    return None if controller is None else controller.queue_wait_seconds_mean
