"""One trial: record a load, ask the product, apply its patch, and score that beside the baselines."""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean
from typing import Final

from advisor import Options, analyse
from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.model.advice import Prediction
from advisor.model.finding import FindingCode, Severity
from advisor.model.report import Report
from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.loads import DrawnLoad
from benchmarks.regret.scoring import Score, apply_patch, make_baselines, score_settings
from benchmarks.regret.world import LEVELS, Run, World

_ROOT: Final = Path(__file__).parents[2]
_WORLD_SOURCES: Final = (
    "advisor/simulator/queueing/*.py",
    "advisor/simulator/world/*.py",
    "advisor/simulator/metrics.py",
    "advisor/simulator/parameters.py",
    "advisor/simulator/simulation.py",
    "advisor/analysis/inputs/simulated_operator.py",
    "advisor/service/demo/ordinary_life.py",
    "benchmarks/regret/world.py",
)
"""The code that decides what a load does and what is recorded of it; the advisor's own is not among it."""
_MIN_WAIT_SECONDS: Final = 0.2
"""In errors of forecasts, a wait counts as at least this long, as in docs/validation/fidelity.md."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """What came of a baseline, or of the advice at one level of evidence, for one load."""

    load: str
    column: str  # the baseline or the level
    score: Score
    finding: str = ""
    is_critical: bool = False
    is_request: bool = False  # whether the report asks for more evidence instead of advising
    forecast: Prediction | None = None
    measured_seconds: float | None = None  # of the forecast's quantity
    # Whether, of this report and one of a run with other noise, one changes settings and one does not; None if untried.
    is_turned: bool | None = None

    @property
    def forecast_error(self) -> float | None:
        """The forecast's relative error."""
        if self.forecast is None or self.measured_seconds is None:
            return None
        return abs(self.forecast.then - self.measured_seconds) / max(self.measured_seconds, _MIN_WAIT_SECONDS)

    @property
    def interval_holds(self) -> bool:
        """Whether the forecast's interval has the measured value."""
        forecast, seconds = self.forecast, self.measured_seconds
        return forecast is not None and seconds is not None and forecast.low <= seconds <= forecast.high

    def describe_misses(self) -> str:
        """Return a line on what is short of the bars; "" if nothing is."""
        score = self.score
        misses = score.list_misses() + ["turned by noise"] * bool(self.is_turned)
        if not misses:
            return ""
        return (
            f"{self.load}, {self.column}: {', '.join(misses)}; {self.finding}; "
            f"{_format_settings(score.start)} -> {_format_settings(score.settings)}; "
            f"{score.before_seconds:.1f} s -> {score.after_seconds:.1f} s, best {score.best_seconds:.1f} s"
        )


def _format_settings(settings: OperatorSettings) -> str:
    return f"({settings.concurrency} workers, QPS {settings.qps:g}, {settings.cpu_limit_cores or 'unlimited'} cores)"


def run_trial(
    load: DrawnLoad, cache: Path, levels: Sequence[str] = LEVELS, *, tries_other_noise: bool = False
) -> list[Outcome]:
    """Score the baselines and the advice for one load. Its recordings and runs are kept below `cache`."""
    folder = cache / _name_folder(load)
    world = World(load, folder=folder / "runs")
    baselines = make_baselines(load.settings).items()
    outcomes = [Outcome(load.name, name, score_settings(world, item, checks_size=False)) for name, item in baselines]
    evidence = dict(zip(LEVELS, world.record(folder / "recording"), strict=True))
    advised = [judge_report(world, level, analyse(evidence[level], Options())) for level in levels]
    if tries_other_noise and any(outcome.is_critical for outcome in advised):
        other = World(load, noise=1, folder=folder / "other-runs")
        evidence = dict(zip(LEVELS, other.record(folder / "other-recording"), strict=True))
        advised = [
            _compare_noise(outcome, analyse(evidence[outcome.column], Options())) if outcome.is_critical else outcome
            for outcome in advised
        ]
    return outcomes + advised


def _name_folder(load: DrawnLoad) -> str:
    """Return a name that changes with the load and with the code that simulates it."""
    digest = hashlib.sha256(repr(load).encode())
    for pattern in _WORLD_SOURCES:
        for path in sorted(_ROOT.glob(pattern)):
            digest.update(path.read_bytes())
    return f"{load.name}-{digest.hexdigest()[:12]}"


def _compare_noise(outcome: Outcome, other: Report) -> Outcome:
    start = outcome.score.start
    is_critical = other.findings[0].severity is Severity.CRITICAL
    is_changed = apply_patch(start, other.advice) != start
    return replace(outcome, is_turned=is_critical and is_changed != outcome.score.is_changed)


def judge_report(world: World, level: str, report: Report) -> Outcome:
    """Apply a report's patch in the world that it was made of."""
    start, first = world.load.settings, report.findings[0]
    advised = apply_patch(start, report.advice)
    forecasts = (item for item in report.predictions if item.quantity == report.advice.goal and item.simulated)
    forecast = next(forecasts, None)
    return Outcome(
        load=world.load.name,
        column=level,
        score=score_settings(world, advised),
        finding=first.code,
        is_critical=first.severity is Severity.CRITICAL,
        is_request=first.code is FindingCode.INSUFFICIENT_DATA and advised == start,
        forecast=forecast,
        measured_seconds=None if forecast is None else _measure(world.run(advised), forecast, report),
    )


def _measure(run: Run, forecast: Prediction, report: Report) -> float | None:
    """Return the forecast's quantity; the operator delay is that of the requests of the verdict's episode."""
    if forecast.quantity == "queue_wait_seconds_mean":
        return run.queue_wait_seconds.get(forecast.controller)
    if forecast.quantity != "delay_seconds_mean":
        return None
    window = next(item for item in report.episodes if item.is_verdict).episode.window
    delays = [seconds for begin, seconds in run.requests if DEFAULT_START + begin in window]
    return fmean(delays) if delays else None
