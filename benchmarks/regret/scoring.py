"""The rules by which settings are scored, whoever chose them."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from statistics import fmean
from typing import Final

from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.model.advice import Status
from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.follower import Answer, Forecast
from benchmarks.regret.world import ROUND_SECONDS, Run, World

TEN_WORKERS: Final = "10 workers"
BASELINES: Final = (TEN_WORKERS, "generous")
MAX_ROLLOUTS: Final = 3
_NOISE_RATIO: Final = 1.05
_NOISE_SECONDS: Final = 0.2
_OVERLOAD_SECONDS: Final = 10.0
"""Settings slow other clients if those queue for this much more time than with the starting settings."""
_FAILURE_NOISE_RATIO: Final = 1.25
_MIN_DELAY_SECONDS: Final = 0.2
"""In relative errors, a delay counts as at least this long, as in docs/validation/fidelity.md."""
GRID_WORKERS: Final = (64, 32, 16, 8, 4, 2)
GRID_QPS: Final = (400.0, 100.0)
GRID_CORES: Final = 4.0


@dataclass(frozen=True, slots=True)
class ForecastError:
    """A printed delay beside the one that came."""

    printed_seconds: float
    true_seconds: float
    is_conditional: bool

    @property
    def seconds(self) -> float:
        """The absolute error."""
        return abs(self.printed_seconds - self.true_seconds)

    @property
    def ratio(self) -> float:
        """The relative error."""
        return self.seconds / max(self.true_seconds, _MIN_DELAY_SECONDS)

    @property
    def tolerances(self) -> float:
        """The error as a multiple of 20 % or 1 s, whichever is more."""
        return self.seconds / max(0.2 * self.true_seconds, 1.0)


@dataclass(frozen=True, slots=True)
class Step:
    """One answer, and how the load does with its settings."""

    before: OperatorSettings
    answer: Answer
    wait_seconds: float
    is_in_time: bool
    harms: tuple[str, ...]
    error: ForecastError | None

    @property
    def is_change(self) -> bool:
        """Whether the answer changes a setting."""
        return self.answer.settings != self.before

    @property
    def is_good(self) -> bool:
        """Whether its settings meet the objective without harm."""
        return self.is_in_time and not self.harms

    @property
    def says_suffices(self) -> bool:
        """Whether the answer calls the present settings sufficient."""
        return self.answer.status == Status.SUFFICES


@dataclass(frozen=True, slots=True)
class Outcome:
    """What came of following an advisor or a baseline on one load. A fourth step is judged, but not rolled out."""

    load: str
    column: str
    level: str
    before_seconds: float
    was_late: bool
    can_be_fixed: bool  # whether it was late, and some settings meet the objective without harm
    steps: tuple[Step, ...]
    recordings: tuple[str, ...] = ()

    @property
    def last_applied(self) -> Step:
        """The step whose settings run in the end."""
        return self.steps[:MAX_ROLLOUTS][-1]

    @property
    def rollouts(self) -> int:
        """The number of applied changes."""
        return sum(step.is_change for step in self.steps[:MAX_ROLLOUTS])

    @property
    def is_harmed(self) -> bool:
        """Whether any step does harm."""
        return any(step.harms for step in self.steps)

    @property
    def stays_harmed(self) -> bool:
        """Whether the settings of the last answer do harm."""
        return bool(self.steps[-1].harms)

    @property
    def goes_back_and_forth(self) -> bool:
        """Whether a setting changes its direction twice. Once is a correction."""
        chain = (self.steps[0].before, *(step.answer.settings for step in self.steps))
        rows = ((item.concurrency, item.qps, item.burst, item.cpu_limit_cores or math.inf) for item in chain)
        rises = ([new > old for old, new in pairwise(values) if new != old] for values in zip(*rows, strict=True))
        return any(sum(first != second for first, second in pairwise(moves)) > 1 for moves in rises)

    def list_misses(self) -> list[str]:
        """Name what counts against a bar."""
        late = [step for step in self.steps if not step.is_in_time]
        errors = [step.error for step in self.steps if step.error and not step.error.is_conditional]
        misses = {
            "not fixed in one": self.can_be_fixed and not self.steps[0].is_good,
            "not fixed in three": self.can_be_fixed and not self.last_applied.is_good,
            "harmed": self.is_harmed,
            "stays harmed": self.stays_harmed,
            "broken promise": any(step.answer.meets_objective for step in late),
            "false suffices": any(step.says_suffices for step in late),
            "back and forth": self.goes_back_and_forth,
            "wrong forecast": any(error.tolerances > 1.0 for error in errors),
        }
        return [text for text, is_missed in misses.items() if is_missed]


def _is_slower(wait_seconds: float, other_seconds: float) -> bool:
    return wait_seconds > _NOISE_RATIO * other_seconds + _NOISE_SECONDS


def make_baselines(start: OperatorSettings) -> dict[str, OperatorSettings]:
    """Return the settings that take no advisor, by the names of `BASELINES`."""
    generous = replace(start, concurrency=32, qps=300.0, burst=600, cpu_limit_cores=2.0)
    return dict(zip(BASELINES, (replace(start, concurrency=10), generous), strict=True))


def score_answers(world: World, column: str, level: str, answers: Sequence[Answer]) -> Outcome:
    """Score the answers of consecutive rounds."""
    before, start, steps = world.load.settings, world.run(world.load.settings), []
    for answer in answers:
        run = world.run(answer.settings)
        error = None if answer.forecast is None or answer.settings == before else _measure_error(answer.forecast, run)
        harms = list_harms(world, answer.settings)
        steps.append(Step(before, answer, run.wait_seconds, run.meets_objective, harms, error))
        before = answer.settings
    was_late = not start.meets_objective
    can_be_fixed = was_late and has_good_settings(world)
    return Outcome(world.load.name, column, level, start.wait_seconds, was_late, can_be_fixed, tuple(steps))


def list_harms(world: World, settings: OperatorSettings) -> tuple[str, ...]:
    """Name the harm that settings do, compared with the starting settings.

    Behind a slow webhook, only two or three workers would never make another client's Pod queue. So slowing others
    is harm only if the operator's users gain nothing by it.
    """
    start, run = world.run(world.load.settings), world.run(settings)
    slows_others = run.overloaded_seconds >= start.overloaded_seconds + _OVERLOAD_SECONDS
    harms = {
        "slower": _is_slower(run.wait_seconds, start.wait_seconds),
        "slows others for no gain": slows_others and not _has_gain(world, settings),
        "timeouts or 429s": run.failures > _FAILURE_NOISE_RATIO * start.failures,
    }
    return tuple(name for name, is_done in harms.items() if is_done)


def _has_gain(world: World, settings: OperatorSettings) -> bool:
    """Whether the load is slower both with the starting settings and with half the workers."""
    halved = replace(settings, concurrency=max(1, settings.concurrency // 2))
    wait_seconds = world.run(settings).wait_seconds
    return all(_is_slower(world.run(other).wait_seconds, wait_seconds) for other in (world.load.settings, halved))


def is_good(world: World, settings: OperatorSettings) -> bool:
    """Whether settings meet the objective without harm."""
    return world.run(settings).meets_objective and not list_harms(world, settings)


def has_good_settings(world: World) -> bool:
    """Whether a baseline or a cell of the grid meets the objective without harm.

    The search goes down the grid's workers until the wait clearly rises, and tries the lower QPS only after harm.
    """
    start, best_seconds = world.load.settings, math.inf
    if any(is_good(world, settings) for settings in make_baselines(start).values()):
        return True
    for workers in GRID_WORKERS:
        cells = (make_grid_settings(start, workers, qps) for qps in GRID_QPS)
        harmless = next((settings for settings in cells if not list_harms(world, settings)), None)
        if harmless is None:
            continue
        run = world.run(harmless)
        if run.meets_objective or _is_slower(run.wait_seconds, best_seconds):
            return run.meets_objective
        best_seconds = min(best_seconds, run.wait_seconds)
    return False


def make_grid_settings(start: OperatorSettings, workers: int, qps: float) -> OperatorSettings:
    """Return one cell of the grid."""
    return replace(start, concurrency=workers, qps=qps, burst=round(2.0 * qps), cpu_limit_cores=GRID_CORES)


def _measure_error(forecast: Forecast, run: Run) -> ForecastError | None:
    """Compare a forecast with the requests of its load, which arrive at the same times in each round."""
    since, until = ((time - DEFAULT_START) % ROUND_SECONDS for time in (forecast.since, forecast.until))
    delays = [seconds for begin, seconds in run.requests if since <= begin <= until]
    return ForecastError(forecast.seconds, fmean(delays), forecast.is_conditional) if delays else None
