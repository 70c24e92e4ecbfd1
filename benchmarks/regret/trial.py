"""One trial: follow the advice on a load for up to three rounds, and score that beside the baselines."""

import hashlib
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Final

from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.evidence import LEVELS
from benchmarks.regret.follower import Answer, Follower, Question
from benchmarks.regret.loads import PLATFORM_SHAPES, DrawnLoad
from benchmarks.regret.scoring import MAX_ROLLOUTS, Outcome, Step, make_baselines, score_answers
from benchmarks.regret.world import World

ADVICE: Final = "the advice"
_ROOT: Final = Path(__file__).parents[2]
_WORLD_SOURCES: Final = (
    "advisor/simulator/queueing/*.py",
    "advisor/simulator/world/*.py",
    "advisor/simulator/metrics.py",
    "advisor/simulator/parameters.py",
    "advisor/simulator/simulation.py",
    "advisor/analysis/inputs/simulated_operator.py",
    "advisor/service/demo/ordinary_life.py",
    "advisor/signals/samples/series_names.py",
    "benchmarks/regret/admission.py",
    "benchmarks/regret/world.py",
)
"""The code that decides what a load does and what is recorded of it; the advisor's own is not among it."""
_Rounds = list[tuple[Question, Answer]]


def get_level(seed: int) -> str:
    """Return a seed's evidence. In 45 consecutive seeds, each shape has each level once."""
    return LEVELS[sum(divmod(seed, len(PLATFORM_SHAPES))) % len(LEVELS)]


def get_folder(load: DrawnLoad, cache: Path) -> Path:
    """Return the folder for the recordings and runs of a load."""
    return cache.absolute() / f"{load.name}-{_make_digest(repr(load), _WORLD_SOURCES)}"


def run_trial(load: DrawnLoad, cache: Path, levels: Sequence[str] = ()) -> list[Outcome]:
    """Score the baselines and the advice for one load, by default at its seed's level.

    Recordings and runs are kept below `cache`.
    """
    folder = get_folder(load, cache)
    world, outcomes = World(load, folder=folder / "runs"), []
    for level in levels or (get_level(load.seed),):
        for name, settings in make_baselines(load.settings).items():
            outcomes.append(score_answers(world, name, level, [Answer(settings=settings)]))
        with closing(Follower()) as follower:
            rounds = follow_advice(world, folder, level, follower.ask)
        outcome = score_answers(world, ADVICE, level, [answer for _, answer in rounds])
        outcomes.append(replace(outcome, recordings=tuple(question.folder for question, _ in rounds)))
    return outcomes


def follow_advice(world: World, folder: Path, level: str, ask: Callable[[Question], Answer]) -> _Rounds:
    """Record, ask and apply until the advice keeps the settings, or has seen the result of the last rollout."""
    settings, rounds = world.load.settings, []
    for number in range(MAX_ROLLOUTS + 1):
        recording = world.record_round(folder, settings, number, keeps_lines=level == LEVELS[0])
        question = Question(folder=str(recording), level=level, settings=settings, calm_until=world.get_begin(number))
        answer = ask(question)
        rounds.append((question, answer))
        if answer.settings == settings:
            break
        settings = answer.settings
    return rounds


def _make_digest(text: str, sources: Sequence[str]) -> str:
    """Return a name that changes with a text and with some code."""
    digest = hashlib.sha256(text.encode())
    for pattern in sources:
        for path in sorted(_ROOT.glob(pattern)):
            digest.update(path.read_bytes())
    return digest.hexdigest()[:12]


def describe_outcome(load: DrawnLoad, outcome: Outcome) -> str:
    """Return one line with the misses, the chain of settings and waits, and the recordings."""
    start = f"{format_settings(load.settings)} {outcome.before_seconds:.1f} s{' late' * outcome.was_late}"
    admission = f" ({load.admission})" if load.admission else ""
    return (
        f"{load.name}{admission}, {outcome.level}, {outcome.column}: {', '.join(outcome.list_misses()) or 'no miss'}; "
        f"{' -> '.join((start, *map(_format_step, outcome.steps)))}; {' '.join(outcome.recordings)}"
    )


def _format_step(step: Step) -> str:
    answer, error = step.answer, step.error
    claims = [answer.finding, answer.status, *["meets"] * bool(answer.meets_objective)]
    if error is not None:
        kind = "conditional forecast" if error.is_conditional else "forecast"
        claims.append(f"{kind} {error.printed_seconds:.1f} s, true {error.true_seconds:.1f} s")
    result = f"{format_settings(answer.settings)} {step.wait_seconds:.1f} s{' late' * (not step.is_in_time)}"
    return f"[{', '.join(claims)}] {', '.join((result, *step.harms)) if step.is_change else 'kept'}"


def format_settings(settings: OperatorSettings) -> str:
    """Return workers, QPS and cores."""
    return f"({settings.concurrency} workers, QPS {settings.qps:g}, {settings.cpu_limit_cores or 'unlimited'} cores)"
