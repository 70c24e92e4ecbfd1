"""The decision on an operator's settings. Every command and channel calls `advise`, and nothing edits its result.

1. Of earlier decisions, only the last recommendation is remembered, and the last choice, which saves simulations. The
   recommendation has a state, and the values that the loads were found to *need*. A load is the work of one stretch of
   time, such as 60 RayJobs that were submitted together.
2. `limit_finding.py` finds the limits, within which all later parts stay.
3. `choosing.py` chooses values for the present backlog and for the kept loads. Its `SizingMethod` says how it did so.
4. `_rank_proposals` decides between those values, fewer workers, the way back from a change, and a preparation. The
   `Trigger`s of this analysis lead to the next `RecommendationState` (`states.py`).
5. The state decides which values are needed from now on. The CPU for a slow liveness probe is added after that, since
   no load needs it (`slow_probe.py`). The package `results` words the outcome.

For example, a sweep is late with one worker, and ten workers are chosen. The recommendation now needs ten workers, and
asks for them in every analysis until the operator has them, unless new data makes them needless or forbids them. If the
user sets 16, the ten stay needed but are no longer asked for. If a later upgrade of the chart resets the operator to
one worker, the recommendation asks for ten again.
"""

import dataclasses
from dataclasses import dataclass
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.choosing import choose_values
from advisor.advice.excess_workers import lower_excess_workers
from advisor.advice.going_back import make_way_back, must_go_back
from advisor.advice.inputs import AdviceInputs
from advisor.advice.limit_finding import find_limits
from advisor.advice.limits import Limits, Purpose
from advisor.advice.loads.backlog import Backlog
from advisor.advice.loads.kept import is_doubtful_with, is_late_with
from advisor.advice.readiness.joined_offer import join_offer
from advisor.advice.readiness.kept_costs import follow_costs
from advisor.advice.readiness.preparation import prepare
from advisor.advice.results.choice import Choice, SizingMethod, make_advice
from advisor.advice.results.recommendation import Proposal, assign_revision, make_recommendation
from advisor.advice.server.rows import SAME_FACTOR
from advisor.advice.slow_probe import add_cpu_for_probe
from advisor.advice.states import Trigger, find_next_state
from advisor.advice.values import (
    get_values,
    list_moves,
    list_needed,
    list_needed_moves,
    lowers_workers,
    select_unapplied,
)
from advisor.model.advice import Advice, Prediction, Recommendation, RecommendationState
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues

_MAX_CALM_SHARE: Final = 0.5
"""A delay is far within the objective if it is at most this share of what the objective allows."""


class Decision(NamedTuple):
    """The result of `advise`."""

    recommendation: Recommendation
    predictions: tuple[Prediction, ...]
    # By quantity, the factor by which measured changes corrected the predictions. A factor of 1 is left out.
    calibration: dict[str, float]
    choice: Choice

    @property
    def advice(self) -> Advice:
        """The advice on each setting."""
        return self.recommendation.advice


@dataclass(frozen=True, slots=True)
class Previous:
    """What earlier decisions for the same operator have left. Both are None for the first decision."""

    recommendation: Recommendation | None = None  # the last recommendation that was published
    # The last choice of values. `earlier_choice.reuse_choice` says when it is used again, which saves the simulations.
    # Usually that is while there are kept loads and the inputs stay the same.
    choice: Choice | None = None


def advise(inputs: AdviceInputs, previous: Previous | None = None) -> Decision:
    """Decide which settings an operator should run with. Without ``previous``, no earlier decision is known.

    If the decision is to undo a harmful change, the result has no predictions and no calibration. Its `choice` then has
    the values that would otherwise have been recommended.
    """
    previous = previous or Previous()
    last = previous.recommendation
    inputs = _add_kept_costs(_add_needed_values(inputs, last), last)
    inputs = dataclasses.replace(inputs, backlog=_select_backlog(inputs))
    limits = find_limits(inputs)
    inputs = _cap_unapplied(inputs, limits)

    choice = choose_values(inputs, limits, previous.choice)
    proposal, choice = _rank_proposals(choice, last, limits, inputs)
    needed = _list_next_needed(proposal.state, proposal.advice, inputs)
    proposal = add_cpu_for_probe(proposal, limits, inputs)
    recommendation = assign_revision(make_recommendation(proposal, needed, inputs), last, inputs)
    return Decision(recommendation, proposal.choice.predictions, proposal.choice.calibration, choice)


def _rank_proposals(
    choice: Choice, last: Recommendation | None, limits: Limits, inputs: AdviceInputs
) -> tuple[Proposal, Choice]:
    """Return the proposal that the user gets, of all that this analysis can make, and the choice to store."""
    # Findings may call for fewer workers, unless a load calls for other values or a rollout is being measured.
    can_lower = not list_moves(choice.advice) and not inputs.is_measuring_rollout
    fewer_workers = lower_excess_workers(limits, inputs) if can_lower else None
    for_loads = make_advice(choice, limits, inputs, fewer_workers)
    state = find_next_state(get_state(last), _find_triggers(choice, for_loads, last, limits, inputs))
    readiness, preparation = prepare(state, for_loads, last, limits, inputs)
    without_forecasts = replace(choice, predictions=(), delays={}, curve=None, calibration={})

    # A harmful change is undone first. Only a step back from an overloaded API server outranks that state.
    if state is RecommendationState.GOING_BACK and inputs.harmful is not None:
        way_back = make_way_back(inputs.harmful, last, limits, inputs)
        return Proposal(state, way_back, replace(without_forecasts, headroom=None), readiness), choice

    # There is a preparation only if no real load needs anything. An offer joins it, and then gives the reason.
    if preparation is not None and state is RecommendationState.OFFERED and _does_load_lead(inputs):
        return join_offer(choice, preparation, readiness, inputs)
    if preparation is not None and inputs.policy.planned_burst:
        offer = replace(preparation, actions=inputs.findings.actions)
        return Proposal(RecommendationState.OFFERED, offer, without_forecasts, readiness, offer), choice

    # Otherwise the real loads decide, and a preparation only stands beside their values.
    return Proposal(state, for_loads, choice, readiness, preparation), choice


def _does_load_lead(inputs: AdviceInputs) -> bool:
    """Whether an offer's load matters more than the burst. Only a load with a shortage outranks a stated burst."""
    return not inputs.policy.planned_burst or inputs.findings.episode.can_size


def get_state(recommendation: Recommendation | None) -> RecommendationState:
    """Return the state of a recommendation; `STEADY` if there is no recommendation yet.

    An earlier release of the advisor stored no state. Its recommendation counts as `FIRST_STEP` if it was provisional,
    as `ADVISED` if it has needed values, and otherwise as `STEADY`.
    """
    if recommendation is None:
        return RecommendationState.STEADY
    if recommendation.state is not None:
        return recommendation.state
    if recommendation.is_provisional:
        return RecommendationState.FIRST_STEP
    return RecommendationState.ADVISED if recommendation.needed else RecommendationState.STEADY


def _add_needed_values(inputs: AdviceInputs, last: Recommendation | None) -> AdviceInputs:
    """Return the inputs with the values that the last recommendation needed, divided into applied and unapplied ones.

    If the user has changed the objective since then, the old values were for another goal, and none is added.

    The applied values also include the present value of a setting that was raised once and is to rise further
    (`_list_earlier_steps`).
    """
    if last is None or last.objective != inputs.objective:
        return inputs
    unapplied = _list_unapplied(last, inputs.present)
    applied = _list_earlier_steps(unapplied, inputs)
    for name, value in last.needed.items():
        if name not in unapplied and inputs.present.is_at_least({name: value}):
            applied[name] = value
    if get_state(last) is RecommendationState.GOING_BACK and inputs.cut is None:
        # Each analysis decides anew whether to go back. Otherwise the old values would be asked for after the harm
        # has ended. But values that a late load has lacked are needed for the next such load too.
        unapplied = SettingValues()
    return dataclasses.replace(inputs, applied=applied, unapplied=unapplied, needed_since=last.since)


def _add_kept_costs(inputs: AdviceInputs, last: Recommendation | None) -> AdviceInputs:
    """Return the inputs with what earlier analyses have measured of the usual object."""
    if inputs.costs is None:
        return inputs
    earlier = None if last is None or last.readiness is None else last.readiness.costs
    return dataclasses.replace(inputs, costs=follow_costs(earlier, inputs.costs))


def _cap_unapplied(inputs: AdviceInputs, limits: Limits) -> AdviceInputs:
    """Cut the values that are recommended but not applied to the permanent limits, which may have fallen since.

    While a new Pod shows no settings, it is unknown whether those values would be a rise.
    """
    if not inputs.present.is_known(SettingName.CONCURRENCY):
        return inputs
    return dataclasses.replace(inputs, unapplied=limits.select_permanent().cap(inputs.unapplied, Purpose.STEP))


def _list_unapplied(last: Recommendation, present: SettingValues) -> SettingValues:
    """Return the values that the last recommendation needed, and that the operator does not have yet.

    A setting that cannot be seen is taken to be applied together with the step that asks for it. So the values of an
    earlier step do not make it applied, and a later step, such as a step back of the workers, does not open it again.
    """
    needed = list_needed(last)
    step = list_needed_moves(last)
    if not step:
        return select_unapplied(needed, present)
    visible = {name: knob for name, knob in needed.items() if present.is_known(name)}
    return select_unapplied(visible, present).with_values(select_unapplied(step, present))


def _list_earlier_steps(unapplied: SettingValues, inputs: AdviceInputs) -> SettingValues:
    """Return the present value of each setting that has been raised once, and is now asked to rise further.

    Suppose that a load was late with 1 worker, the user has set 10, and the recommendation now asks for 16. The 16 have
    replaced the 10 as the needed value. If the 16 are withdrawn later, the load still needs the 10. So the result is
    ``{"concurrency": 10}``.

    A setting counts as raised once if any kept load was late with a lower value than the present one.
    """
    late_settings = [trial.settings for kept in inputs.loads for trial in kept.load.trials if trial.is_late]
    raised = {name for settings in late_settings for name in inputs.present.select_above(settings)}
    to_rise = unapplied.select_above(inputs.present)
    return SettingValues({name: value for name, value in inputs.present.items() if name in raised and name in to_rise})


def _select_backlog(inputs: AdviceInputs) -> Backlog | None:
    """Return the present backlog if settings should be sized for it, and otherwise None.

    A backlog with late requests always counts. Work that only keeps the workers nearly full counts if it is rising: the
    workers' busy time has grown over several periods in a row, and has not levelled off (see
    `advisor.analysis.backlog_finding`). While any needed value is not applied yet, such work also counts if it is not
    rising. Otherwise the recommendation would come and go with each analysis.
    """
    backlog = inputs.backlog
    if backlog is None:
        return None
    calls_for_values = backlog.is_late or backlog.is_rising or bool(inputs.unapplied)
    return backlog if calls_for_values else None


def _find_triggers(
    choice: Choice, advice: Advice, last: Recommendation | None, limits: Limits, inputs: AdviceInputs
) -> set[Trigger]:
    """Return the triggers of this analysis. `Trigger` says what each of them means."""
    present = inputs.present
    is_in_time = inputs.is_in_time
    has_new_values = bool(list_moves(advice))
    needs_new_values = has_new_values and not _rests_on_forecast(choice, inputs)
    is_forbidden = limits.select_allowed(inputs.unapplied, Purpose.STEP) != inputs.unapplied
    has_met_capacity = inputs.capacity is not None and SAME_FACTOR * present.workers >= inputs.capacity.workers
    is_found = {
        Trigger.OVERLOAD: choice.method is SizingMethod.CAPACITY and lowers_workers(advice),
        Trigger.HARM: must_go_back(choice, advice, last, limits, inputs),
        Trigger.BLIND: not present.is_known(SettingName.CONCURRENCY),
        Trigger.FORBIDDEN: is_forbidden and not is_in_time and inputs.capacity is None,
        Trigger.BACKLOG: needs_new_values and choice.method is SizingMethod.FIRST_STEP,
        Trigger.SHORTAGE: needs_new_values and not is_in_time,
        Trigger.GAIN: has_new_values,
        Trigger.FULL: has_met_capacity and not is_in_time,
        Trigger.BEHIND: inputs.findings.is_behind and not inputs.is_measuring_rollout,
        Trigger.UNTRIED: choice.method is SizingMethod.WAIT and not is_in_time,
        Trigger.LATE: any(is_late_with(kept.load, present) for kept in inputs.loads),
    }
    return {trigger for trigger in Trigger if is_found[trigger]}


def _rests_on_forecast(choice: Choice, inputs: AdviceInputs) -> bool:
    """Whether only a forecast calls for the values, while the delay is far within the objective and no work rises.

    Users would not notice a gain then, so the values are only offered. Values that are needed already stay needed.
    """
    delay_seconds = inputs.recent_delay_seconds
    if delay_seconds is None or delay_seconds > _MAX_CALM_SHARE * inputs.objective.delay_seconds:
        return False
    if inputs.backlog is not None or inputs.unapplied or choice.method is SizingMethod.MEASURED:
        return False
    present = inputs.present
    trials = (trial for kept in inputs.loads for trial in kept.load.trials)
    was_late = any(trial.is_late and trial.values.is_at_least(present) for trial in trials)
    return not was_late and not any(is_doubtful_with(kept.load, present) for kept in inputs.loads)


def _list_next_needed(state: RecommendationState, advice: Advice, inputs: AdviceInputs) -> SettingValues:
    """Return the values that the recommendation needs in its next state.

    Values that have been applied stay needed, so that the next load is known to be their trial. Values that are not
    applied yet stay if the next state is `HELD` (a finding forbids them) or the concurrency cannot be seen, although
    ``advice`` does not have them then. The values of an offer are never needed, because all loads are in time without
    them.

    In every state but `OFFERED`, the new values of ``advice`` are needed too, and replace earlier values of the same
    settings. The memory limit is never among the needed values.
    """
    needed = SettingValues(inputs.applied)
    is_blind = not inputs.present.is_known(SettingName.CONCURRENCY) and state is not RecommendationState.GOING_BACK
    if state is RecommendationState.HELD or is_blind:
        needed |= inputs.unapplied
    if state is not RecommendationState.OFFERED:
        needed |= get_values(list_moves(advice))
    return needed
