"""The states of a recommendation, and what takes it from one to the next.

Each analysis, quick or regular, finds some `Trigger`. The first row of `TRANSITIONS` that has the present state and
some of that evidence gives the next state. docs/recommendation.md has the same table, and a test compares the two.
"""

import enum
from collections.abc import Container
from typing import Final, NamedTuple

from advisor.model.advice import RecommendationState


class Trigger(enum.StrEnum):
    """What an analysis can find. The *needed* values are those of the last recommendation."""

    OVERLOAD = "overload"  # fewer workers reach the API server's capacity, and the present ones do harm
    HARM = "harm"  # the last change did other harm, and the values before it are the best choice
    BLIND = "blind"  # a new Pod shows no settings while it waits for the lease
    FORBIDDEN = "forbidden"  # a finding forbids a needed value that is not applied yet
    BACKLOG = "backlog"  # higher values are for the present backlog
    SHORTAGE = "shortage"  # higher values help a load that is late, or expected to be
    GAIN = "gain"  # higher values save time, although all loads are in time
    FULL = "full"  # a load that is not in time has met the API server's capacity
    BEHIND = "behind"  # late requests are waiting now, and no rollout is still showing its effect on them
    UNTRIED = "untried"  # the needed values are applied, and the late loads have not come since
    LATE = "late"  # a load has missed the objective with the present settings


class Transition(NamedTuple):
    """One row of the table."""

    sources: tuple[RecommendationState, ...]
    evidence: Trigger
    target: RecommendationState | None  # None keeps the state


_ANY: Final = tuple(RecommendationState)
_ASKING: Final = (RecommendationState.FIRST_STEP, RecommendationState.ADVISED, RecommendationState.HELD)

TRANSITIONS: Final = (
    Transition(_ANY, Trigger.OVERLOAD, RecommendationState.STEPPING_BACK),
    Transition(_ANY, Trigger.HARM, RecommendationState.GOING_BACK),
    Transition((*_ASKING, RecommendationState.AWAITING, RecommendationState.STEPPING_BACK), Trigger.BLIND, None),
    Transition(_ASKING, Trigger.FORBIDDEN, RecommendationState.HELD),
    Transition(_ANY, Trigger.BACKLOG, RecommendationState.FIRST_STEP),
    Transition(_ANY, Trigger.SHORTAGE, RecommendationState.ADVISED),
    Transition(_ANY, Trigger.GAIN, RecommendationState.OFFERED),
    Transition(_ANY, Trigger.FULL, RecommendationState.AT_CAPACITY),
    Transition(_ANY, Trigger.BEHIND, RecommendationState.LATE),
    Transition(_ANY, Trigger.UNTRIED, RecommendationState.AWAITING),
    Transition(_ANY, Trigger.LATE, RecommendationState.LATE),
)
"""Without a row that applies, the next state is `STEADY`."""


def find_next_state(state: RecommendationState, evidence: Container[Trigger]) -> RecommendationState:
    """Return the state of a recommendation after an analysis."""
    for row in TRANSITIONS:
        if state in row.sources and row.evidence in evidence:
            return row.target or state
    return RecommendationState.STEADY
