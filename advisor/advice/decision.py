"""The decision on an operator's settings. Every command and channel calls `advise`, and nothing edits its result.

1. The loads that are late with the present settings decide. If none was ever late, the one that queued most does, and
   its advice is only an offer: nothing is *needed*, and no notice is sent.
2. The search finds the cheapest values with which they go about as well as they can within one step (`step.py`). It
   stays below what the findings forbid and what did worse before, and keeps the present or the standing values unless
   others gain noticeably. A backlog that has just begun needs no search: it gets a whole step.
3. If a step has passed the API server's capacity, the advice is to step back to that.
4. If the last change did other harm, the advice is to undo it.
"""

import dataclasses
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from hashlib import sha256
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from advisor.advice.bounds import list_forbidden, raise_to, search_within, step_within
from advisor.advice.changes import (
    Ceiling,
    HarmfulChange,
    advise_going_back,
    find_ceilings,
    get_old_values,
)
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.kept import is_late_with, is_minor, is_served_with
from advisor.advice.results.choice import Choice, make_advice, make_choice
from advisor.advice.results.recommendation import make_recommendation, number_recommendation, recommend_going_back
from advisor.advice.results.upgrade import find_workers_release, upgrade_for_workers
from advisor.advice.search import (
    SETTINGS,
    Sizing,
    size_burst,
)
from advisor.advice.step import find_step_to_capacity
from advisor.advice.values import (
    get_values,
    is_at_least,
    list_moves,
    lowers_workers,
    select_open,
)
from advisor.model.advice import (
    Advice,
    Direction,
    Knob,
    Prediction,
    Recommendation,
)


class Decision(NamedTuple):
    """The result of `advise`. The next call gets it as `Previous`."""

    recommendation: Recommendation
    predictions: tuple[Prediction, ...]
    calibration: dict[str, float]  # by quantity, the factor by which measured changes corrected the predictions
    needed: dict[str, Knob]  # what the loads were found to need, applied or not
    choice: Choice

    @property
    def advice(self) -> Advice:
        """The advice on each setting."""
        return self.recommendation.advice


@dataclass(frozen=True, slots=True)
class Previous:
    """What the last decision for the same operator has left."""

    recommendation: Recommendation | None = None
    needed: Mapping[str, Knob] = field(default_factory=dict)
    choice: Choice | None = None  # saves the simulations while nothing changes


def advise(inputs: AdviceInputs, previous: Previous | None = None) -> Decision:
    """Decide which settings an operator should run with."""
    previous = _add_published(previous or Previous(), inputs)
    standing = select_open(previous.needed, inputs.present)
    inputs = dataclasses.replace(inputs, applied_settings=() if standing else tuple(previous.needed))
    choice = _reuse_or_choose(inputs, standing, previous.choice)
    applied = {name: knob for name, knob in previous.needed.items() if name not in standing}
    steps_back = lowers_workers(choice.advice)
    is_offer = not steps_back and all(is_served_with(known.load, inputs.present) for known in inputs.loads)
    needed = applied if is_offer else applied | list_moves(choice.advice)
    if not is_offer and inputs.capacity is None and not standing.keys().isdisjoint(list_forbidden(inputs)):
        needed = dict(previous.needed)  # forbidden for now, but no less needed

    advice = make_advice(choice, inputs)
    if (
        (change := inputs.harmful) is not None
        and not steps_back
        and _must_undo(change, advice, needed, previous, inputs)
    ):
        advice = advise_going_back(inputs.present, change.settings, inputs.target, inputs.findings.episode.subject)
        recommendation = recommend_going_back(advice, change, get_values(applied), inputs)
        if choice.is_provisional:  # going back takes the place of a first step, which no search has confirmed
            needed = applied
        return Decision(number_recommendation(recommendation, previous.recommendation, inputs), (), {}, needed, choice)
    values = get_values(needed if is_offer else needed | list_moves(advice))
    recommendation = make_recommendation(advice, choice, values, inputs)
    recommendation = number_recommendation(recommendation, previous.recommendation, inputs)
    return Decision(recommendation, choice.predictions, choice.calibration, needed, choice)


def _add_published(previous: Previous, inputs: AdviceInputs) -> Previous:
    """Add the steps that a quick analysis has published, since that hands nothing else on.

    A first step stands only while its backlog goes on. The search for the whole load does not prefer it, so that its
    result does not depend on the time of the first look.
    """
    last = previous.recommendation
    if last is None:
        return previous
    is_step_back = inputs.capacity is not None and lowers_workers(last.advice)
    if not (last.is_provisional or is_step_back):
        return previous
    needed = {**previous.needed, **list_moves(last.advice)}
    if not is_step_back and not any(known.model.has_just_begun for known in inputs.loads):
        unapplied = select_open(needed, inputs.present)
        needed = {name: knob for name, knob in needed.items() if name not in unapplied}
    return dataclasses.replace(previous, needed=needed)


def _reuse_or_choose(inputs: AdviceInputs, standing: Mapping[str, float], earlier: Choice | None) -> Choice:
    basis = _make_basis(inputs)
    # A new Pod shows no settings while it waits for the lease.
    is_blind = not inputs.target.settings.concurrency.known
    if earlier is not None and inputs.loads:
        if earlier.basis == basis:
            return earlier
        if is_blind:
            return replace(earlier, basis="", curve=None)
    # Without a new backlog, formulas would only overrule what the simulator has said of the same settings.
    has_no_news = inputs.is_quick and not any(known.model.has_just_begun for known in inputs.loads)
    is_kept = earlier is not None and not list_moves(earlier.advice) and Sizing.after(earlier.advice) == inputs.current
    if earlier is not None and has_no_news and is_kept:
        return replace(earlier, curve=None)
    return replace(_choose(inputs, standing), basis=basis)


def _choose(inputs: AdviceInputs, standing: Mapping[str, float]) -> Choice:
    """Choose the values for the loads; ``standing`` are those that were advised before, and are not applied yet."""
    models = [LoadModel(known.model, inputs, known) for known in inputs.loads]
    sized, ceilings = _drop_parts(_select_deciding(models, inputs)), list_forbidden(inputs)
    if (reaching := find_step_to_capacity(models, standing, inputs)) is not None:
        return make_choice(models, sized, reaching, ceilings, inputs)
    chosen = _find_values(sized, ceilings, standing, inputs)
    while (worse := find_ceilings(inputs.present, _list_wanted(chosen, inputs), inputs.changes)).keys() - ceilings:
        ceilings = worse | ceilings
        chosen = _find_values(sized, ceilings, standing, inputs)
    choice = make_choice(models, sized, chosen, ceilings, inputs)
    if chosen != inputs.current and not _is_worth_restart(choice, sized, inputs):
        choice = make_choice(models, sized, inputs.current, ceilings, inputs)
    if list_moves(choice.advice) or not sized or not (upgraded := find_workers_release(sized[0].load, inputs.target)):
        return choice
    later = _choose(dataclasses.replace(inputs, target=upgraded), standing)
    if not later.advice.concurrency.moves:
        return choice
    return replace(
        later, advice=upgrade_for_workers(choice.advice, later.advice, sized[0].load, inputs.target, upgraded)
    )


def _select_deciding(models: Sequence[LoadModel], inputs: AdviceInputs) -> list[LoadModel]:
    """Return the loads that were late or would be now; without any, those that queued with the present settings."""
    if late := [model for model in models if model.was_late or model.misses_objective]:
        return late
    queued = [model for model in models if model.load.queued_seconds and model.measured.is_at_least(inputs.current)]
    queued = [model for model in queued if inputs.findings.allows_offer and not model.load.is_cleanup]
    queued.sort(key=lambda model: model.load.queued_seconds, reverse=True)
    # A simulation takes most of a report's time, so the first one stands for the others.
    return queued[:1] if queued and queued[0].simulated is not None else queued


def _drop_parts(models: Sequence[LoadModel]) -> list[LoadModel]:
    """Return the loads of which enough was seen to size settings for them.

    A part of a burst says little about the whole, so it does not count beside a harder load that is whole, unless
    only the part has been late with the present settings.
    """
    selected: list[LoadModel] = []
    for model in models:
        follows_whole = any(other.load.can_size and not other.load.is_cut for other in selected)
        is_news = model.is_late_now and not any(other.is_late_now for other in selected)
        is_minor_part = model.load.is_cut and follows_whole and not is_news
        if (model.simulated is not None or model.load.can_size) and not is_minor_part:
            selected.append(model)
    return selected


def _find_values(
    sized: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], standing: Mapping[str, float], inputs: AdviceInputs
) -> Sizing:
    """Search, unless all late loads are now in time. Only a measurement withdraws the standing values."""
    allowed = {name: value for name, value in standing.items() if name not in ceilings or value <= ceilings[name].value}
    stays = raise_to(inputs.current, allowed)
    if backlog := next((model for model in sized if model.needs_first_step and model.measured == inputs.current), None):
        # Values that have been advised stay until the whole load is known.
        return stays if stays != inputs.current else step_within(backlog, ceilings, inputs)
    sized = [model for model in sized if not model.needs_first_step]
    # Once a step is taken, only its result calls for another. An advised CPU limit is no cut of an unknown one.
    has_advised_cpu = "cpu_cores" in inputs.applied_settings
    taken = inputs.current.with_value("cpu_cores", math.inf) if has_advised_cpu else inputs.current
    is_untried = all(model.was_late and not model.is_late_now and taken.is_at_least(model.measured) for model in sized)
    if inputs.is_quick or (inputs.applied_settings and is_untried):
        return stays
    if inputs.planned is not None or any(model.misses_objective or not model.was_late for model in sized):
        # Each load costs its own runs, and what serves the major ones mostly serves the minor ones too.
        major = [
            model for model in sized if not is_minor(model.load, (other.load for other in sized if other.simulated))
        ]
        chosen = search_within(major, ceilings, stays, inputs)
        serves_all = all(model.get_outcome(chosen).strain <= 1.0 for model in sized if model not in major)
        return chosen if serves_all else search_within(sized, ceilings, stays, inputs)
    return inputs.current if all(model.is_served_now for model in sized) else stays


def _list_wanted(chosen: Sizing, inputs: AdviceInputs) -> dict[str, float]:
    wanted = {name: chosen.get(name) for name in SETTINGS if chosen.get(name) != inputs.current.get(name)}
    has_limiter = wanted.get("qps", math.inf) < math.inf
    return wanted | ({"burst": size_burst(wanted["qps"], 0.0, inputs.policy)} if has_limiter else {})


def _is_worth_restart(choice: Choice, sized: Sequence[LoadModel], inputs: AdviceInputs) -> bool:
    """Whether a finding or the objective calls for a change, or its forecast shows a gain that users would notice.

    The search compares single runs. The slow end of the forecast also allows for what the data leaves open.
    """
    if sized and all(_stays_as_late(model, choice) for model in sized):
        return False
    if not sized or any(map(_calls_for_change, sized)):
        return True
    gains = (delay.now_seconds - delay.high_seconds for delay in choice.delays.values())
    return max(gains, default=0.0) >= inputs.policy.noticed_gain_seconds


def _stays_as_late(model: LoadModel, choice: Choice) -> bool:
    """Whether a load is late, and its simulated forecast is no better than what was measured."""
    delay = None if model.kept is None else choice.delays.get(model.kept.name)
    if delay is None or not (delay.is_simulated and model.is_late_now):
        return False
    return not delay.meets_objective and delay.seconds >= delay.now_seconds


def _calls_for_change(model: LoadModel) -> bool:
    """Whether a load is late, or has a finding of shortage while the API server is not known to be full."""
    is_at_limit = model.is_known_in_time and model.simulated is not None and model.load.is_at_server_capacity
    return not model.is_served_now or (model.load.can_size and not is_at_limit)


def _must_undo(
    change: HarmfulChange, advice: Advice, needed: Mapping[str, Knob], previous: Previous, inputs: AdviceInputs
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
        return not advice.changes_settings and is_at_least(get_old_values(change.settings), get_values(needed))
    last = previous.recommendation
    has_stood = last is not None and last.needed == get_values(needed) and last.since <= change.time
    raised = {name for name, knob in list_moves(advice).items() if name in needed and knob.direction is Direction.RAISE}
    return not (has_stood and raised & change.list_lowered())


def _has_mended(change: HarmfulChange, inputs: AdviceInputs) -> bool:
    """Whether a change, beside lowering one setting, has raised another that a late load lacked."""
    before = Sizing.from_values(*map((inputs.present | get_old_values(change.settings)).get, SETTINGS))
    raised = [name for name in SETTINGS if before.get(name) < inputs.current.get(name)]
    late = [LoadModel(known.model, inputs, known) for known in inputs.loads if known.modelled.is_late]
    is_mixed = not inputs.current.is_at_least(before)
    return is_mixed and any(model.is_short_of(name, before) for model in late for name in raised)


def _make_basis(inputs: AdviceInputs) -> str:
    """Return a digest of all that the choice follows from."""
    present = inputs.present
    loads = [
        (known.name, known.load.worst.is_late, is_late_with(known.load, present), is_served_with(known.load, present))
        for known in inputs.loads
    ]
    forbidden = {name: ceiling.value for name, ceiling in list_forbidden(inputs).items()}
    changes = [(change.time, change.comparison.outcome, change.comparison.predictions) for change in inputs.changes]
    can_offer = inputs.findings.allows_offer and not any(known.load.worst.is_late for known in inputs.loads)
    basis = (
        loads,
        [(known.modelled.until, known.model.has_just_begun) for known in inputs.loads],
        inputs.capacity,
        can_offer,
        present,
        inputs.target.settings.version,
        forbidden,
        changes,
        inputs.objective,
        inputs.policy,
    )
    return sha256(msgspec.json.encode(basis, order="deterministic")).hexdigest()[:16]
