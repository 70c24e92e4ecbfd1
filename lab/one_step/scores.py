"""Scores the advice by what the lab measured; the README of this folder defines the terms."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from msgspec.structs import asdict

from advisor.model.advice import Prediction, Status
from lab.one_step.loads import FIRST_STEP, MORE_CAPACITY, Load
from lab.one_step.runs import Run
from lab.scenario import OperatorSettings

_SLOW_BYSTANDER_SECONDS: Final = 1.0
_SLOW_BYSTANDER: Final = "bystander slow"
_NOISE_RATIO: Final = 0.25
_NOISE_SECONDS: Final = 2.0


@dataclass(frozen=True, slots=True)
class Round:
    """A run, and the advice after it."""

    run: Run
    advised: OperatorSettings
    status: Status
    has_promise: bool = False  # that the advised settings meet the objective
    forecast: Prediction | None = None  # of the mean operator delay

    @property
    def is_change(self) -> bool:
        return self.advised != self.run.settings


def list_side_effects(run: Run) -> list[str]:
    """Name the side effects that a run had."""
    found = {
        "timeouts": run.effects.webhook_timeouts,
        "429s": run.effects.flow_rejections,
        "bystander refused": run.effects.bystander_refusals,
        _SLOW_BYSTANDER: max(run.effects.bystander_seconds, default=0.0) > _SLOW_BYSTANDER_SECONDS,
    }
    return [name for name, count in found.items() if count]


def list_harms(before: Run, after: Run) -> list[str]:
    """Name what is worse in a run than in an earlier one. A slow bystander is harm only if the delay did not fall."""
    harms = [name for name in list_side_effects(after) if name not in list_side_effects(before)]
    noise_seconds = max(_NOISE_SECONDS, _NOISE_RATIO * before.delay_seconds)
    has_gain = before.delay_seconds - after.delay_seconds > noise_seconds
    if has_gain and _SLOW_BYSTANDER in harms:
        harms.remove(_SLOW_BYSTANDER)
    if after.delay_seconds - before.delay_seconds > noise_seconds:
        harms.append("longer delay")
    return harms


@dataclass(frozen=True, slots=True)
class Trial:
    """All runs of one load."""

    load: Load
    rounds: tuple[Round, ...]
    ten_workers: Run
    check: Run | None = None  # of the last advice, if that answers harm

    def find_result(self, advice: Round) -> Run | None:
        """Return the run with the advised settings, if there is one."""
        runs = (*(other.run for other in self.rounds), self.check, self.ten_workers)
        return next((run for run in runs if run is not None and run.settings == advice.advised), None)

    def list_round_harms(self) -> list[list[str]]:
        """Return the harms of each round.

        The way back from harm may cost the delay that the harmful step gained, so it is compared with the run before.
        """
        harms: list[list[str]] = [[]]
        harmless = self.rounds[0].run
        for later in self.rounds[1:]:
            harms.append(list_harms(harmless, later.run))
            harmless = harmless if harms[-1] else later.run
        return harms

    def list_undone(self) -> list[bool]:
        """Return for each harmful change whether the next advice undid it."""
        undone = []
        for (before, old), (after, new) in pairwise(zip(self.rounds, self.list_round_harms(), strict=True)):
            if new and not old:
                result = self.find_result(after)
                undone.append(result is not None and not list_harms(before.run, result))
        return undone

    def count_returns(self) -> int:
        """Count the advice that returns a setting to an earlier value, except once from harm."""
        seen: set[tuple[str, object]] = set()
        from_harm = []
        for advice, harms in zip(self.rounds, self.list_round_harms(), strict=True):
            present = set(asdict(advice.run.settings).items())
            if (seen - present) & set(asdict(advice.advised).items()):
                from_harm.append(bool(harms))
            seen |= present
        return len(from_harm) - any(from_harm)

    def list_promised_runs(self) -> list[Run]:
        """Return the result of each advice that promised to meet the objective."""
        return [run for advice in self.rounds if advice.has_promise and (run := self.find_result(advice))]

    def list_forecasts(self) -> list[tuple[Prediction, float]]:
        """Return each forecast with the measured delay in seconds."""
        results = ((advice.forecast, self.find_result(advice)) for advice in self.rounds)
        return [(forecast, run.delay_seconds) for forecast, run in results if forecast and run]


def count_misses(trials: Sequence[Trial]) -> dict[str, int]:
    """Return the counts that must all be zero."""
    rounds = [advice for trial in trials for advice in trial.rounds]
    fixed = [advice.run for trial in trials if trial.load == FIRST_STEP for advice in trial.rounds]
    gained = [trial.rounds[0] for trial in trials if trial.load.name == MORE_CAPACITY]
    stuck = sum(
        advice.run.is_late and advice.advised.concurrency <= advice.run.settings.concurrency for advice in gained
    )
    harmed = sum(any(trial.list_round_harms()) for trial in trials)
    harmed_by_ten = sum(bool(list_harms(trial.rounds[0].run, trial.ten_workers)) for trial in trials)
    return {
        **({"late with more capacity, and no step": stuck} if gained else {}),
        **({"timeouts in `first_step`": sum(run.effects.webhook_timeouts for run in fixed)} if fixed else {}),
        "harm that the next advice did not undo": sum(trial.list_undone().count(False) for trial in trials),
        "false `suffices`": sum(advice.status is Status.SUFFICES and advice.run.is_late for advice in rounds),
        "back and forth": sum(trial.count_returns() for trial in trials),
        "more harmed loads than with ten workers": max(0, harmed - harmed_by_ten),
    }
