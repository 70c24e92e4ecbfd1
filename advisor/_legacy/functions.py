"""Functions that the product no longer calls, or whose arguments changed by more than a name."""

import dataclasses
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from random import Random
from typing import IO, cast

from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import GENERIC, KUBERAY, PROFILES
from advisor.knowledge.recognition import ProfileChoice, SeenOperator, list_matches, recognise_profile
from advisor.model.advice import Advice, Direction
from advisor.model.formatting import format_names, format_setting_change
from advisor.simulator.forecast import (
    Cell,
    Forecast,
    ForecastTask,
    Grid,
    forecast,
)
from advisor.simulator.queueing.outcome import ReconcileOutcome, make_error_outcome

_MAX_NAMES = 4


def recognise(seen: SeenOperator, profiles: Sequence[Profile] = PROFILES) -> ProfileChoice:
    """Return the first of the profiles that fit an operator best."""
    if profiles is PROFILES:
        return recognise_profile(seen)
    for profile in profiles:
        if seen.operator is not None and seen.operator.lower() in profile.recognised_by.operators:
            return ProfileChoice(profile=profile, why=f"it is called {seen.operator}")
    best = max(profiles, key=lambda profile: [len(names) for names in list_matches(profile, seen).values()])
    for sign, names in list_matches(best, seen).items():
        if names:
            return ProfileChoice(profile=best, why=f"{sign} {format_names(names, _MAX_NAMES)}")
    if seen.operator is not None or seen.controllers:
        return ProfileChoice(profile=GENERIC, why="none of the profiles fits")
    return ProfileChoice(profile=KUBERAY, why="no controller was seen, and nothing indicates another operator")


def outcome_of_error(error: BaseException, *, priority: int | None = None) -> ReconcileOutcome:
    """Return the outcome of a reconcile that raised an exception, with the priority of the retry."""
    return dataclasses.replace(make_error_outcome(error), priority=priority)


def in_short(advice: Advice) -> str:
    """Summarise the advice in one line."""
    knobs = advice.knobs()
    changes = [
        format_setting_change(name, knob.current, knob.value)
        for name, knob in knobs
        if knob.direction in (Direction.RAISE, Direction.LOWER)
    ]
    if changes:
        return f"Set {', '.join(changes)}; keep the rest."
    if all(knob.direction is Direction.NO_NUMBER for _, knob in knobs):
        return "The data is not enough for advice on any setting."
    return "Keep all settings."


def get_pipes(process: "subprocess.Popen[bytes]") -> tuple[IO[bytes], IO[bytes]]:
    """Return the process's standard input and output."""
    return cast("IO[bytes]", process.stdin), cast("IO[bytes]", process.stdout)


def end_process(process: "subprocess.Popen[bytes]") -> None:
    """Kill the process, wait for its end and close its pipes."""
    process.kill()
    process.wait()
    for pipe in get_pipes(process):
        with suppress(OSError):
            pipe.close()


# From advisor.analysis.whatif.forecast.
def run_forecast(task: ForecastTask) -> Forecast:
    """Run one forecast with its own random number generator."""
    return forecast(task, Random)


def find_smallest_cell(grid: Grid, target_seconds: float) -> Cell | None:
    """Return the smallest settings whose queue wait certainly meets a target, None without any.

    Settings within the calibrated range have priority; incomplete runs do not count.
    """
    enough = [
        cell
        for cell in grid.cells
        if cell.is_complete
        and (estimate := cell.forecast.estimate("queue_wait_seconds_mean")) is not None
        and estimate.high <= target_seconds
    ]
    return next((cell for cell in enough if not cell.is_beyond), enough[0] if enough else None)
