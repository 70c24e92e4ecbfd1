"""The states of a recommendation, and what takes it from one to the next.

Each analysis, quick or regular, finds some `Evidence`. The first row of `TRANSITIONS` that has the present state and
some of that evidence gives the next state. docs/recommendation.md has the same table, and a test compares the two.
"""

import enum
from collections.abc import Container
from typing import Final, NamedTuple

from advisor.model.advice import RecommendationState as State


class Evidence(enum.StrEnum):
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

    sources: tuple[State, ...]
    evidence: Evidence
    target: State | None  # None keeps the state


_ANY: Final = tuple(State)
_ASKING: Final = (State.FIRST_STEP, State.ADVISED, State.HELD)

TRANSITIONS: Final = (
    Transition(_ANY, Evidence.OVERLOAD, State.STEPPING_BACK),
    Transition(_ANY, Evidence.HARM, State.GOING_BACK),
    Transition((*_ASKING, State.AWAITING, State.STEPPING_BACK), Evidence.BLIND, None),
    Transition(_ASKING, Evidence.FORBIDDEN, State.HELD),
    Transition(_ANY, Evidence.BACKLOG, State.FIRST_STEP),
    Transition(_ANY, Evidence.SHORTAGE, State.ADVISED),
    Transition(_ANY, Evidence.GAIN, State.OFFERED),
    Transition(_ANY, Evidence.FULL, State.AT_CAPACITY),
    Transition(_ANY, Evidence.BEHIND, State.LATE),
    Transition(_ANY, Evidence.UNTRIED, State.AWAITING),
    Transition(_ANY, Evidence.LATE, State.LATE),
)
"""Without a row that applies, the next state is `STEADY`."""


def find_next_state(state: State, evidence: Container[Evidence]) -> State:
    """Return the state of a recommendation after an analysis."""
    for row in TRANSITIONS:
        if state in row.sources and row.evidence in evidence:
            return row.target or state
    return State.STEADY
