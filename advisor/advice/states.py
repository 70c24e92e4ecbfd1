"""The states of a recommendation, and what takes it from one state to the next.

Each analysis finds some `Trigger`s. The first row of `TRANSITIONS` that has the present state and one of those triggers
gives the next state. So the order of the rows is their rank: harm outranks any shortage.

For example, a sweep queues behind one worker. The analysis finds `BACKLOG` and `SHORTAGE`, and the recommendation goes
from `steady` to `first-step`, with ten workers. The user applies them, and the backlog ends. The next analysis finds
only `UNTRIED`, so the state is `awaiting`. When the sweep comes again and is in time, an analysis finds no trigger, and
the state is `steady` again.
"""

import enum
from collections.abc import Container
from typing import Final, NamedTuple

from advisor.model.advice import RecommendationState


class Trigger(enum.StrEnum):
    """A fact that one analysis can find, and that may change the state of the recommendation.

    The *needed* values are those that the last recommendation asked for, whether or not they have been applied.
    """

    OVERLOAD = "overload"
    """The present workers do harm at the API server, and fewer workers would get as many Pods through."""
    HARM = "harm"
    """The last change of settings did some other harm, and the values before that change are the best choice."""
    BLIND = "blind"
    """The operator's settings cannot be seen, because its new Pod shows none while it waits for the lease."""
    FORBIDDEN = "forbidden"
    """A finding forbids a needed value that is not applied yet, as an outage of the API server forbids more workers."""
    BACKLOG = "backlog"
    """Higher values were chosen for the backlog that is there now."""
    SHORTAGE = "shortage"
    """Higher values were chosen for a load that is late, or that is expected to be late."""
    GAIN = "gain"
    """Higher values were chosen. Without `SHORTAGE`, all loads are in time, and the values would only save time."""
    FULL = "full"
    """A load is not in time, and the API server's capacity has been met."""
    BEHIND = "behind"
    """Late requests are waiting now. This does not count while the effect of a rollout on them is being measured."""
    UNTRIED = "untried"
    """The needed values are applied, and the loads that were late have not come again since."""
    LATE = "late"
    """A kept load has missed the objective with the present settings."""


class Transition(NamedTuple):
    """One row of the table: in any of the ``sources``, the ``trigger`` leads to the ``target``."""

    sources: tuple[RecommendationState, ...]
    trigger: Trigger
    target: RecommendationState | None  # None keeps the present state


_ANY: Final = tuple(RecommendationState)
_ASKING_FOR_MORE: Final = (RecommendationState.FIRST_STEP, RecommendationState.ADVISED, RecommendationState.HELD)
_WITH_NEEDED_VALUES: Final = (*_ASKING_FOR_MORE, RecommendationState.AWAITING, RecommendationState.STEPPING_BACK)

TRANSITIONS: Final = (
    Transition(_ANY, Trigger.OVERLOAD, RecommendationState.STEPPING_BACK),
    Transition(_ANY, Trigger.HARM, RecommendationState.GOING_BACK),
    Transition(_WITH_NEEDED_VALUES, Trigger.BLIND, None),
    Transition(_ASKING_FOR_MORE, Trigger.FORBIDDEN, RecommendationState.HELD),
    Transition(_ANY, Trigger.BACKLOG, RecommendationState.FIRST_STEP),
    Transition(_ANY, Trigger.SHORTAGE, RecommendationState.ADVISED),
    Transition(_ANY, Trigger.GAIN, RecommendationState.OFFERED),
    Transition(_ANY, Trigger.FULL, RecommendationState.AT_CAPACITY),
    Transition(_ANY, Trigger.BEHIND, RecommendationState.LATE),
    Transition(_ANY, Trigger.UNTRIED, RecommendationState.AWAITING),
    Transition(_ANY, Trigger.LATE, RecommendationState.LATE),
)
"""The first row that applies gives the next state. If no row applies, the next state is `STEADY`."""


def find_next_state(state: RecommendationState, triggers: Container[Trigger]) -> RecommendationState:
    """Return the state of a recommendation after an analysis has found some triggers; `STEADY` if it found none."""
    for row in TRANSITIONS:
        if state in row.sources and row.trigger in triggers:
            return row.target or state
    return RecommendationState.STEADY
