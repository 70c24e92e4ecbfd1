"""The states of a recommendation, and what takes it from one state to the next.

Each analysis finds some `Trigger`s. The first row of `TRANSITIONS` that has the present state and one of those triggers
gives the next state. So the order of the rows is their rank: harm outranks any shortage. If no row applies, the next
state is `steady`.

For example, a sweep queues behind one worker. The analysis finds `BACKLOG` and `SHORTAGE` among other triggers, and the
recommendation goes from `steady` to `first-step`, with ten workers. The user applies them, and the backlog ends. The
next analysis finds only `UNTRIED`, so the state is `awaiting`. When the sweep comes again and is in time, an analysis
finds no trigger, and the state is `steady` again:

>>> find_next_state(RecommendationState.STEADY, {Trigger.BACKLOG, Trigger.SHORTAGE}).value
'first-step'
>>> find_next_state(RecommendationState.FIRST_STEP, {Trigger.UNTRIED}).value
'awaiting'
>>> find_next_state(RecommendationState.AWAITING, set()).value
'steady'
"""

import enum
from collections.abc import Container
from typing import Final, NamedTuple

from advisor.model.advice import RecommendationState


class Trigger(enum.StrEnum):
    """A fact that one analysis can find, and that may change the state of the recommendation.

    The *needed* values are those that the last recommendation asked for, whether or not they have been applied. The
    values of an offer are never needed. The operator is *in time* if it has no backlog, and measurements show that its
    settings serve every kept load (`AdviceInputs.is_in_time`). One analysis can find several triggers.
    """

    OVERLOAD = "overload"
    """Fewer workers were chosen, because the present ones have done harm at the API server (`capacity_step.py`).
    Workers that are lowered only because a finding calls them too many do not count."""
    HARM = "harm"
    """The last change of settings did harm, and is to be undone. Usually the ongoing problem began with that change. A
    change that was only measured to do worse counts only if no other change of settings is recommended.
    `going_back.must_go_back` has the exceptions."""
    BLIND = "blind"
    """The operator's number of workers is unknown, as when its new Pod shows no settings while it waits for the lease.
    Whether the other settings are known does not matter."""
    FORBIDDEN = "forbidden"
    """A finding forbids a needed value that is not applied yet, as an outage of the API server forbids more workers.
    A value is forbidden if it is above its ceiling (`limits.py`). This does not count if the operator is
    in time, or if the API server's capacity is known."""
    BACKLOG = "backlog"
    """Higher values were chosen for the backlog that is there now, or for a young burst that no model can predict yet.
    The exact condition is that there are new values, and their method is `FIRST_STEP`. So it does not count if the
    values for the kept loads are high enough for the backlog too, and were found by another method, such as the
    search."""
    SHORTAGE = "shortage"
    """New values were chosen while the operator is not in time: there is a backlog, or a kept load is late or is not
    proven to be in time with the present settings. A new memory limit alone does not count. Nor does a forecast alone,
    here or for `BACKLOG`, while the measured delay is far within the objective (`decision._rests_on_forecast`)."""
    GAIN = "gain"
    """New values were chosen, which may also be fewer workers. A new memory limit alone does not count. Without
    `SHORTAGE`, nothing was late, and the values are only an offer, unless an earlier row of `TRANSITIONS` applies,
    as for `OVERLOAD`."""
    FULL = "full"
    """The API server's capacity has been met, and there is a backlog or a kept load that is not proven to be in
    time."""
    BEHIND = "behind"
    """An incident is going on, and a late request that counts towards it is still waiting. Late requests without an
    incident do not count. Nor does this count while the present settings get time for a backlog that they have
    inherited (`Backlog.awaits_effect`)."""
    UNTRIED = "untried"
    """The method of the choice is `WAIT`, and the operator is not proven to be in time. Either the needed values are
    applied and no load has been late or doubtful with them, usually because the late loads have not come again. Or the
    effect of a rollout on the present backlog is being measured. Once there is no backlog and all kept loads are proven
    to be in time, this trigger is no longer found, although the method may still be `WAIT`."""
    LATE = "late"
    """A kept load has missed the objective with exactly the present settings, in any run that nothing disturbed."""


class Transition(NamedTuple):
    """One row of the table: in any of the ``sources``, the ``trigger`` leads to the ``target``.

    A row counts only if no earlier row of `TRANSITIONS` applies.
    """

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
    """Return the state of a recommendation after an analysis has found some triggers; `STEADY` if it found none.

    The first row of `TRANSITIONS` that has the present state and one of the triggers decides. The result is also
    `STEADY` if no such row exists. That happens if the only trigger is `FORBIDDEN` or `BLIND`, and the recommendation
    is in a state to which that trigger does not apply, such as `OFFERED`.
    """
    for row in TRANSITIONS:
        if state in row.sources and row.trigger in triggers:
            return row.target or state
    return RecommendationState.STEADY
