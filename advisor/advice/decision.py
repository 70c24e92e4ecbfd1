"""The decision on an operator's settings. Every command and channel calls `advise`, and nothing edits its result.

1. The last recommendation is all that is remembered: its state, and the values that the loads were found to *need*.
2. `choosing.py` chooses values for the present backlog by its work, and for the kept loads by their trials and models.
3. That choice, the trials and the last change of settings are the evidence, by which `states.py` finds the next state.
4. The state decides which values are needed from now on, and whether the advice is that choice or to go back.
"""

import dataclasses
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from advisor.advice.bounds import list_forbidden, select_allowed
from advisor.advice.changes import HarmfulChange, advise_going_back, get_old_values
from advisor.advice.choosing import choose_values
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.backlog import Backlog
from advisor.advice.loads.kept import is_late_with
from advisor.advice.results.choice import Choice, SizingMethod, make_advice
from advisor.advice.results.recommendation import make_recommendation, number_recommendation, recommend_going_back
from advisor.advice.search import SETTINGS, Sizing
from advisor.advice.states import Trigger, find_next_state
from advisor.advice.trial import follow_trials
from advisor.advice.values import get_values, is_at_least, list_moves, list_needed, lowers_workers, select_open
from advisor.model.advice import Advice, Direction, Prediction, Recommendation, RecommendationState


class Decision(NamedTuple):
    """The result of `advise`."""

    recommendation: Recommendation
    predictions: tuple[Prediction, ...]
    calibration: dict[str, float]  # by quantity, the factor by which measured changes corrected the predictions
    choice: Choice

    @property
    def advice(self) -> Advice:
        """The advice on each setting."""
        return self.recommendation.advice


@dataclass(frozen=True, slots=True)
class Previous:
    """What earlier decisions for the same operator have left."""

    recommendation: Recommendation | None = None  # the last one that was published
    choice: Choice | None = None  # saves the simulations while nothing changes


def advise(inputs: AdviceInputs, previous: Previous | None = None) -> Decision:
    """Decide which settings an operator should run with."""
    previous = previous or Previous()
    last = previous.recommendation
    inputs = _add_needed(inputs, last)
    trial, capacity = follow_trials(inputs, last)
    inputs = dataclasses.replace(inputs, backlog=_select_backlog(inputs), trial=trial, backlog_capacity=capacity)
    choice = choose_values(inputs, previous.choice)
    advice = make_advice(choice, inputs)
    state = find_next_state(get_state(last), _find_evidence(choice, advice, last, inputs))
    if state is RecommendationState.GOING_BACK and (change := inputs.harmful) is not None:
        advice = advise_going_back(inputs.present, change.settings, inputs.target, inputs.findings.episode.subject)
        recommendation = recommend_going_back(advice, change, inputs)
        return Decision(number_recommendation(recommendation, last, inputs), (), {}, choice)
    recommendation = make_recommendation(state, advice, choice, _list_next_needed(state, advice, inputs), inputs)
    return Decision(number_recommendation(recommendation, last, inputs), choice.predictions, choice.calibration, choice)


def get_state(recommendation: Recommendation | None) -> RecommendationState:
    """Return the state of a recommendation; one of an earlier release has only its values."""
    if recommendation is None:
        return RecommendationState.STEADY
    if recommendation.state is not None:
        return recommendation.state
    if recommendation.is_provisional:
        return RecommendationState.FIRST_STEP
    return RecommendationState.ADVISED if recommendation.needed else RecommendationState.STEADY


def _add_needed(inputs: AdviceInputs, last: Recommendation | None) -> AdviceInputs:
    """Add the values that are still needed, as far as they are applied and as far as they are not."""
    if last is None or last.objective != inputs.objective:
        return inputs
    unapplied = select_open(list_needed(last), inputs.present)
    reached = ((name, value) for name, value in last.needed.items() if name not in unapplied)
    applied = {name: value for name, value in reached if is_at_least(inputs.present, {name: value})}
    applied = _list_raised(unapplied, inputs) | applied
    # The advice to go back stands only while the harm does.
    has_lapsed = get_state(last) is RecommendationState.GOING_BACK
    return dataclasses.replace(inputs, applied=applied, unapplied={} if has_lapsed else unapplied)


def _list_raised(unapplied: Mapping[str, float], inputs: AdviceInputs) -> dict[str, float]:
    """Return the present values that an earlier step has brought, of the settings that are to rise further.

    If the further step is withdrawn, the loads that were late with less still need these values.
    """
    late = [seen.settings for known in inputs.loads for seen in known.load.trials if seen.is_late]
    rising = {name: value for name, value in inputs.present.items() if value < unapplied.get(name, value)}
    return {name: value for name, value in rising.items() if any(old.get(name, value) < value for old in late)}


def _select_backlog(inputs: AdviceInputs) -> Backlog | None:
    """Return the backlog if it calls for advice.

    Work behind which nothing is late does so only if it is rising. The advice then stands while the workers stay nearly
    full, so that it does not come and go with each analysis.
    """
    backlog = inputs.backlog
    if backlog is None:
        return None
    calls_for_advice = backlog.is_late or backlog.is_rising or bool(inputs.unapplied)
    return backlog if calls_for_advice else None


def _find_evidence(choice: Choice, advice: Advice, last: Recommendation | None, inputs: AdviceInputs) -> set[Trigger]:
    loads, present = [known.load for known in inputs.loads], inputs.present
    is_in_time, has_values = inputs.is_in_time, bool(list_moves(advice))
    needed = inputs.applied | ({} if is_in_time else get_values(list_moves(choice.advice)))
    is_forbidden = select_allowed(inputs.unapplied, list_forbidden(inputs)) != inputs.unapplied
    is_being_tried = inputs.backlog is not None and inputs.backlog.awaits_effect
    found = {
        Trigger.OVERLOAD: choice.method is SizingMethod.CAPACITY and lowers_workers(advice),
        Trigger.HARM: inputs.harmful is not None and _must_undo(inputs.harmful, advice, needed, last, inputs),
        Trigger.BLIND: "concurrency" not in present,
        Trigger.FORBIDDEN: is_forbidden and not is_in_time and inputs.capacity is None,
        Trigger.BACKLOG: has_values and choice.method is SizingMethod.FIRST_STEP,
        Trigger.SHORTAGE: has_values and not is_in_time,
        Trigger.GAIN: has_values,
        Trigger.FULL: inputs.capacity is not None and not is_in_time,
        Trigger.BEHIND: inputs.findings.is_behind and not is_being_tried,
        Trigger.UNTRIED: choice.method is SizingMethod.WAIT and not is_in_time,
        Trigger.LATE: any(is_late_with(load, present) for load in loads),
    }
    return {evidence for evidence, is_found in found.items() if is_found}


def _list_next_needed(state: RecommendationState, advice: Advice, inputs: AdviceInputs) -> dict[str, float]:
    """Return the needed values of a state. Those that are applied stay, so that the next load is their trial."""
    advised = {} if state is RecommendationState.OFFERED else get_values(list_moves(advice))
    is_held = state is RecommendationState.HELD or "concurrency" not in inputs.present
    return {**inputs.applied, **(inputs.unapplied if is_held else {}), **advised}


def _must_undo(
    change: HarmfulChange,
    advice: Advice,
    needed: Mapping[str, float],
    last: Recommendation | None,
    inputs: AdviceInputs,
) -> bool:
    """Whether going back is better than the advice for the loads.

    Values that were chosen after a change rest on a forecast, whereas the old ones are known to work. But values that
    have stood since before it, and raise what it lowered, undo it as well.
    """
    capacity, old_workers = inputs.capacity, get_old_values(change.settings).get("concurrency", 0.0)
    was_overloading = capacity is not None and capacity.is_harmful and old_workers >= capacity.tried_workers
    if was_overloading or _has_mended(change, inputs):
        return False
    if not change.is_blamed:
        return not advice.changes_settings and is_at_least(get_old_values(change.settings), needed)
    has_stood = last is not None and last.needed == needed and last.since <= change.time
    raised = {name for name, knob in list_moves(advice).items() if name in needed and knob.direction is Direction.RAISE}
    return not (has_stood and raised & change.list_lowered())


def _has_mended(change: HarmfulChange, inputs: AdviceInputs) -> bool:
    """Whether a change, beside lowering one setting, has raised another that a late load lacked."""
    before = Sizing.from_values(*map((inputs.present | get_old_values(change.settings)).get, SETTINGS))
    raised = [name for name in SETTINGS if before.get(name) < inputs.current.get(name)]
    late = [LoadModel(known.model, inputs, known) for known in inputs.loads if known.modelled.is_late]
    is_mixed = not inputs.current.is_at_least(before)
    return is_mixed and any(model.is_short_of(name, before) for model in late for name in raised)
