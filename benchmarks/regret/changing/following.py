"""Follows the advisor through a story, and scores what it does after the change."""

import math
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Final

import msgspec

from advisor.model.advice import Status
from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.changing.stories import Story
from benchmarks.regret.evidence import LEVELS
from benchmarks.regret.follower import Answer, Follower, Question
from benchmarks.regret.loads import DrawnLoad
from benchmarks.regret.scoring import (
    GRID_QPS,
    MAX_ROLLOUTS,
    TEN_WORKERS,
    has_good_settings,
    is_good,
    list_harms,
    make_baselines,
    make_grid_settings,
)
from benchmarks.regret.trial import format_settings, get_folder
from benchmarks.regret.world import World

_HELPFUL_RATIO: Final = 0.8
_HELPFUL_WORKERS: Final = (4, 8, 16)


class Round(msgspec.Struct, frozen=True):
    """One time that the load came, and the answer to it."""

    settings: OperatorSettings
    answer: Answer
    is_after_change: bool
    has_outage: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Score:
    """What came of following the advisor through one story."""

    story: Story
    can_be_fixed: bool
    is_fixed: bool
    is_harmed: bool
    is_harmed_by_ten: bool  # whether ten workers would do harm, before or after the change
    stays_harmed: bool
    goes_back_and_forth: bool
    claims: tuple[bool, ...]  # for each answer that no setting helps a late load, whether that is true
    description: str

    @property
    def has_miss(self) -> bool:
        """Whether anything counts against a bar."""
        is_unfixed = self.can_be_fixed and not self.is_fixed
        return is_unfixed or self.is_harmed or self.stays_harmed or self.goes_back_and_forth or not all(self.claims)


def run_story(story: Story, cache: Path) -> Score:
    """Score the advice on one story. Recordings and runs are kept below `cache`."""
    with closing(Follower()) as follower:
        rounds = follow_story(story, cache, follower.ask)
    return score_rounds(story, rounds, cache)


def follow_story(story: Story, cache: Path, ask: Callable[[Question], Answer]) -> list[Round]:
    """Follow the advice before the change, and for up to three rollouts after it.

    After the change, a load that is late or does harm comes again once even if the advice keeps the settings.
    """
    rounds: list[Round] = []

    def run(load: DrawnLoad, settings: OperatorSettings, *, is_after_change: bool) -> OperatorSettings:
        world, number = _open_world(load, cache), len(rounds)
        folder = world.record_round(get_folder(load, cache), settings, number, keeps_lines=story.level == LEVELS[0])
        question = Question(
            folder=str(folder), level=story.level, settings=settings, calm_until=world.get_begin(number)
        )
        rounds.append(Round(settings, ask(question), is_after_change, has_outage=load is story.outage))
        return rounds[-1].answer.settings

    present = advised = story.before.settings
    for _ in range(story.earlier_rounds):
        present, advised = advised, run(story.before, advised, is_after_change=False)
        if advised == present:
            break
    advised = story.change_settings(present, advised)
    if story.outage is not None:
        advised = run(story.outage, advised, is_after_change=True)
    after, was_kept = _open_world(story.after, cache), False
    for _ in range(MAX_ROLLOUTS + 1):
        present, advised = advised, run(story.after, advised, is_after_change=True)
        if advised == present and (was_kept or is_good(after, present)):
            break
        was_kept = advised == present
    return rounds


def score_rounds(story: Story, rounds: Sequence[Round], cache: Path) -> Score:
    """Score the rounds of a story by runs without its outage."""
    worlds = {False: _open_world(story.before, cache), True: _open_world(story.after, cache)}
    after, last = worlds[True], rounds[-1]
    steps = [(worlds[item.is_after_change], item) for item in rounds]
    claims = (
        not _can_be_helped(world, item.settings)
        for world, item in steps
        if _says_nothing_helps(item) and not world.run(item.settings).meets_objective
    )
    changes = ((world, item.answer.settings) for world, item in steps if item.answer.settings != item.settings)
    phases = ([item for item in rounds if item.is_after_change is is_after] for is_after in worlds)
    return Score(
        story=story,
        can_be_fixed=not after.run(story.after.settings).meets_objective and has_good_settings(after),
        is_fixed=is_good(after, last.settings),
        is_harmed=any(list_harms(world, settings) for world, settings in changes),
        is_harmed_by_ten=any(map(_is_harmed_by_ten, worlds.values())),
        stays_harmed=bool(list_harms(after, last.answer.settings)),
        goes_back_and_forth=any(map(_turns_twice, phases)),
        claims=tuple(claims),
        description=" -> ".join(_describe_round(world, item) for world, item in steps),
    )


def _says_nothing_helps(item: Round) -> bool:
    """Whether an answer says so of its load, in words or by its status."""
    return not item.has_outage and (item.answer.says_nothing_helps or item.answer.status == Status.NEAREST)


def _open_world(load: DrawnLoad, cache: Path) -> World:
    return World(load, folder=get_folder(load, cache) / "runs")


def _is_harmed_by_ten(world: World) -> bool:
    return bool(list_harms(world, make_baselines(world.load.settings)[TEN_WORKERS]))


def _can_be_helped(world: World, settings: OperatorSettings) -> bool:
    """Whether other settings save a fifth of the wait without harm."""
    others = (make_grid_settings(settings, workers, GRID_QPS[0]) for workers in _HELPFUL_WORKERS)
    seconds = _HELPFUL_RATIO * world.run(settings).wait_seconds
    return any(world.run(other).wait_seconds <= seconds and not list_harms(world, other) for other in others)


def _turns_twice(rounds: Sequence[Round]) -> bool:
    """Whether the advice changes the direction of a setting twice. Once is a correction."""

    def list_values(settings: OperatorSettings) -> tuple[float, ...]:
        return settings.concurrency, settings.qps, settings.burst, settings.cpu_limit_cores or math.inf

    moves = (zip(list_values(item.settings), list_values(item.answer.settings), strict=True) for item in rounds)
    rises = ([new > old for old, new in pairs if new != old] for pairs in zip(*moves, strict=True))
    return any(sum(first != second for first, second in pairwise(moves)) > 1 for moves in rises)


def _describe_round(world: World, item: Round) -> str:
    run, answer = world.run(item.settings), item.answer
    results = [f"{run.wait_seconds:.1f} s", *["late"] * (not run.meets_objective), *list_harms(world, item.settings)]
    said = [answer.finding, answer.status, *["nothing helps"] * answer.says_nothing_helps]
    time = "outage" if item.has_outage else "after" if item.is_after_change else "before"
    return f"{time} {format_settings(item.settings)} {', '.join(results)} [{', '.join(said)}]"
