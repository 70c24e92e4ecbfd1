"""The scores of one policy in one story that its trace does not simply count."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import combinations

from benchmarks.regret.closed_loop.engineer import get_values
from benchmarks.regret.closed_loop.run import Rollout, Trace
from benchmarks.regret.closed_loop.stories import Story
from lab.estimated_ends import EstimatedEnd, list_estimated_ends


@dataclass(frozen=True, slots=True)
class Outcome:
    """One policy in one story, with its scores."""

    trace: Trace
    taken_back_twice: tuple[str, ...]  # names of settings
    ends: tuple[EstimatedEnd, ...]  # only of an advisor


def score_trace(story: Story, trace: Trace) -> Outcome:
    """Score what a policy did in a story."""
    surprises = (*story.surprises, *(rollout.seconds for rollout in trace.rollouts))
    return Outcome(
        trace=trace,
        taken_back_twice=tuple(
            name for name in get_values(story.settings) if _is_taken_back_twice(story, trace.rollouts, name)
        ),
        ends=tuple(list_estimated_ends(trace.samples, trace.readings, surprises)),
    )


def _is_taken_back_twice(story: Story, rollouts: Sequence[Rollout], setting: str) -> bool:
    """Whether two rollouts behind the same webhook go down from or past the same value.

    So 10, 4, 8, 4 takes back 8 twice. Neither 10, 5, 3 nor 10, 4, 10 takes back any value twice.
    """
    steps_down = []
    before = get_values(story.settings)[setting]
    for rollout in rollouts:
        after = get_values(rollout.settings)[setting]
        if after < before:
            steps_down.append((story.get_webhook(rollout.seconds), after, before))
        before = after
    return any(
        webhook == later_webhook and max(low, later_low) < min(high, later_high)
        for (webhook, low, high), (later_webhook, later_low, later_high) in combinations(steps_down, 2)
    )
