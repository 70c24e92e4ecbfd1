"""The policies that need no advisor. Each begins at a given time, and sees the truth instead of measurements."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final, NamedTuple

from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.closed_loop.run import REACTION_SECONDS, SAMPLE_SECONDS, Run, Trace
from benchmarks.regret.closed_loop.stories import Story

TEN: Final = "ten"
DOUBLING: Final = "doubling"
GENEROUS: Final = "generous"
_MIN_GAIN_RATIO: Final = 1.2
"""The doubling rule keeps twice the workers if they start this many times as many Pods."""


def keep_settings(story: Story, settings: OperatorSettings) -> Trace:
    """Run a story with the same settings from its beginning to its end."""
    return _finish(Run(story, settings))


def set_ten_workers(story: Story, begin_seconds: float) -> Trace:
    """Set the concurrency to 10, as Ray's manual advises, and change nothing else."""
    run = Run(story, story.settings)
    if _wait(run, begin_seconds):
        run.roll_out(replace(run.settings, concurrency=10))
    return _finish(run)


def set_generous_values(story: Story, begin_seconds: float) -> Trace:
    """Raise all settings by much. Two minutes after a timeout, go back to the starting settings for good."""
    run = Run(story, story.settings)
    if _wait(run, begin_seconds):
        run.roll_out(replace(run.settings, concurrency=32, qps=300.0, burst=600, cpu_limit_cores=2.0))
    earlier_timeouts = run.samples[-1].timeouts
    while not run.is_over and run.samples[-1].timeouts == earlier_timeouts:
        run.advance(SAMPLE_SECONDS)
    if _wait(run, run.now + REACTION_SECONDS):
        run.roll_out(story.settings)
    return _finish(run)


class _Rates(NamedTuple):
    """What happened in the last two minutes."""

    started_pods: int
    timeouts: int


def double_workers(story: Story, begin_seconds: float) -> Trace:
    """Double the workers while requests are late and all workers are busy.

    After a rollout the engineer measures for two minutes, and needs two more for the next rollout. A doubling is
    undone if it brought more timeouts, or if the workers are still too few and start hardly more Pods. When nothing is
    to be done, the engineer looks again two minutes after a request is late.
    """
    run = Run(story, story.settings)
    due_seconds = begin_seconds
    before_doubling: _Rates | None = None
    while _wait(run, due_seconds):
        rates, workers = _measure_rates(run), run.settings.concurrency
        lacks_workers = run.samples[-1].late_count > 0 and run.are_workers_busy
        if before_doubling is not None and _has_failed(before_doubling, rates, lacks_workers=lacks_workers):
            run.roll_out(replace(run.settings, concurrency=workers // 2))
            before_doubling = None
            due_seconds = run.now + 2 * REACTION_SECONDS
        elif lacks_workers:
            run.roll_out(replace(run.settings, concurrency=2 * workers))
            before_doubling = rates
            due_seconds = run.now + 2 * REACTION_SECONDS
        else:
            before_doubling = None
            while not run.is_over and not run.samples[-1].late_count:
                run.advance(SAMPLE_SECONDS)
            due_seconds = run.now + REACTION_SECONDS
    return run.make_trace()


def _measure_rates(run: Run) -> _Rates:
    window = run.samples[-1 - REACTION_SECONDS // SAMPLE_SECONDS :]
    return _Rates(window[-1].started_pods - window[0].started_pods, window[-1].timeouts - window[0].timeouts)


def _has_failed(before: _Rates, after: _Rates, *, lacks_workers: bool) -> bool:
    has_no_gain = lacks_workers and after.started_pods < _MIN_GAIN_RATIO * before.started_pods
    return has_no_gain or after.timeouts > before.timeouts


def _wait(run: Run, until_seconds: float) -> bool:
    """Run up to a time, and return whether the story still goes on."""
    while run.now < until_seconds and not run.is_over:
        run.advance(SAMPLE_SECONDS)
    return not run.is_over


def _finish(run: Run) -> Trace:
    while not run.is_over:
        run.advance(SAMPLE_SECONDS)
    return run.make_trace()


RULES: Final[Mapping[str, Callable[[Story, float], Trace]]] = {
    TEN: set_ten_workers,
    DOUBLING: double_workers,
    GENEROUS: set_generous_values,
}
