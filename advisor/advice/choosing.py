"""Chooses values for the present backlog and for the kept loads. Each setting gets the higher of the two.

`backlog.py` sizes the backlog. Of the kept loads, those that are late with the present settings decide; if none was
ever late, the one that queued most does. What was measured outranks what a model says, so the first method that applies
gives their values:

1. If a step has passed the API server's capacity, they step back to that.
2. Settings that have served these loads are chosen again.
3. Once a step is applied, only its result calls for another.
4. The search finds the cheapest values with which the loads go about as well as they can within one step. It stays
   below what the findings forbid and what did worse before, and keeps the present or the needed values unless others
   gain noticeably.
5. A load that is late behind slow writes gets a step, unless one was tried.

A value that was advised and is not applied yet stays, until a trial shows that the present settings suffice.
"""

import dataclasses
import math
from collections.abc import Mapping, Sequence
from hashlib import sha256

import msgspec
from msgspec.structs import replace

from advisor.advice.backlog import size_for_backlog
from advisor.advice.bounds import list_forbidden, raise_to, search_within, select_allowed, step_within
from advisor.advice.changes import Ceiling, find_ceilings
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.kept import is_late_with, is_minor, is_served_with, list_serving
from advisor.advice.results.choice import Choice, SizingMethod, make_choice
from advisor.advice.results.upgrade import find_workers_release, upgrade_for_workers
from advisor.advice.search import SETTINGS, Sizing, size_burst
from advisor.advice.step import find_step_to_capacity
from advisor.advice.values import get_present_values, get_values, is_same, list_moves


def choose_values(inputs: AdviceInputs, earlier: Choice | None) -> Choice:
    """Return the values for the loads; the ``earlier`` choice is used again while nothing has changed."""
    basis = _make_basis(inputs)
    if earlier is not None and inputs.loads:
        if earlier.basis == basis:
            return earlier
        if "concurrency" not in inputs.present:  # a new Pod shows no settings while it waits for the lease
            return replace(earlier, basis="", curve=None)
    # Without a new backlog, formulas would only overrule what the simulator has said of the same settings.
    has_backlog = inputs.backlog is not None or any(known.model.has_just_begun for known in inputs.loads)
    has_no_news = inputs.is_quick and not has_backlog and inputs.overload is None
    is_kept = earlier is not None and not list_moves(earlier.advice) and Sizing.after(earlier.advice) == inputs.current
    if earlier is not None and has_no_news and is_kept:
        return replace(earlier, curve=None)
    choice = replace(_choose(inputs), basis=basis)
    if earlier is not None and has_no_news and not list_moves(choice.advice) and _is_applied(earlier, inputs):
        delays = {name: replace(delay, now_seconds=delay.seconds) for name, delay in earlier.delays.items()}
        return replace(choice, delays=choice.delays | delays, headroom=earlier.headroom, curve=None)
    return choice


def _is_applied(choice: Choice, inputs: AdviceInputs) -> bool:
    """Whether the operator has exactly the values of a choice, as far as they can be seen."""
    return is_same(get_present_values(choice.advice) | get_values(list_moves(choice.advice)), inputs.present)


def _choose(inputs: AdviceInputs) -> Choice:
    models = [LoadModel(known.model, inputs, known) for known in inputs.loads]
    deciding = _select_deciding(models, inputs)
    sized, ceilings = _drop_parts(deciding), list_forbidden(inputs)
    reaching, workers = find_step_to_capacity(models, inputs), inputs.current.concurrency
    if reaching is not None and reaching.concurrency <= max(workers, ceilings["concurrency"].value):
        return make_choice(models, sized, reaching, ceilings, inputs, SizingMethod.CAPACITY)
    method, chosen = _find_values(deciding, ceilings, inputs)
    changes = inputs.valid_changes
    while lower := _select_lower(find_ceilings(inputs.present, _list_wanted(chosen, inputs), changes), ceilings):
        ceilings |= lower
        method, chosen = _find_values(deciding, ceilings, inputs)
    sized = deciding if method in (SizingMethod.MEASURED, SizingMethod.TRY) else sized
    choice = make_choice(models, sized, chosen, ceilings, inputs, method)
    if method is SizingMethod.SEARCH and chosen != inputs.current and not _is_worth_restart(choice, sized, inputs):
        least = raise_to(inputs.current, _list_standing(deciding, ceilings, inputs))
        least = raise_to(least, _size_unless_simulated(deciding, ceilings, inputs))
        choice = make_choice(models, sized, least, ceilings, inputs, method)
    if list_moves(choice.advice) or not sized or not (upgraded := find_workers_release(sized[0].load, inputs.target)):
        return choice
    later = _choose(dataclasses.replace(inputs, target=upgraded))
    if not later.advice.concurrency.moves:
        return choice
    return replace(
        later, advice=upgrade_for_workers(choice.advice, later.advice, sized[0].load, inputs.target, upgraded)
    )


def _select_lower(new: Mapping[str, Ceiling], known: Mapping[str, Ceiling]) -> dict[str, Ceiling]:
    return {name: ceiling for name, ceiling in new.items() if name not in known or ceiling.value < known[name].value}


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
    deciding: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], inputs: AdviceInputs
) -> tuple[SizingMethod, Sizing]:
    """Return the values, and how they were found."""
    method, for_loads = _find_for_loads(deciding, ceilings, inputs)
    chosen = raise_to(for_loads, _size_unless_simulated(deciding, ceilings, inputs))
    if chosen != for_loads:
        return SizingMethod.FIRST_STEP, chosen
    if chosen == inputs.current and inputs.backlog is not None and inputs.backlog.awaits_effect:
        return SizingMethod.WAIT, chosen
    return method, chosen


def _size_unless_simulated(
    deciding: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], inputs: AdviceInputs
) -> dict[str, float]:
    """Return the values for the present backlog, unless the simulator has reproduced it up to its last scrape.

    That happens in the analysis of a recording. The search then knows the same work more exactly.
    """
    if inputs.backlog is None:
        return {}
    reaching_now = (model for model in deciding if model.load.window.end >= inputs.backlog.load.window.end)
    return {} if any(model.simulated for model in reaching_now) else size_for_backlog(inputs, ceilings)


def _find_for_loads(
    deciding: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], inputs: AdviceInputs
) -> tuple[SizingMethod, Sizing]:
    """Return the values for the kept loads, and how they were found."""
    current, sized = inputs.current, _drop_parts(deciding)
    if (served := _find_served(deciding, ceilings, inputs)) is not None:
        # No trial shows an unknown limit, which is taken to have been applied with the other values.
        unknown = {name: value for name, value in inputs.unapplied.items() if name not in inputs.present}
        return SizingMethod.MEASURED, raise_to(served, unknown)
    whole = [model for model in sized if not model.is_unfinished]
    # Without a load to size, one that has been late again is still the step's result.
    awaited = whole or [model for model in deciding if model.is_late_now]
    if _awaits_result(awaited, inputs) and not any(model.deserves_try for model in deciding):
        return SizingMethod.WAIT, current

    standing = _list_standing(deciding, ceilings, inputs)
    needed = raise_to(current, standing)
    chosen = needed if inputs.is_quick else raise_to(_search(whole, ceilings, needed, inputs), standing)
    if chosen == current and (burst := _find_unsized_burst(sized, inputs)):
        return SizingMethod.FIRST_STEP, step_within(burst, ceilings, inputs)
    if chosen == current and (late := next((model for model in deciding if model.deserves_try), None)):
        return SizingMethod.TRY, step_within(late, ceilings, inputs)
    is_for_backlog = whole != sized or (inputs.backlog is not None and not whole)
    return SizingMethod.FIRST_STEP if is_for_backlog else SizingMethod.SEARCH, chosen


def _find_unsized_burst(sized: Sequence[LoadModel], inputs: AdviceInputs) -> LoadModel | None:
    """Return a late load whose backlog was gone before any analysis saw it, and which is not simulated yet."""
    if inputs.backlog is not None or inputs.applied:
        return None
    return next((model for model in sized if model.is_unfinished and model.is_late_now), None)


def _list_standing(
    deciding: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], inputs: AdviceInputs
) -> dict[str, float]:
    """Return the advised values that are not applied yet, unless the present settings have served all loads since."""
    are_served = all(model.is_served_now and not model.is_doubtful_now for model in deciding)
    is_withdrawn = are_served and inputs.backlog is None and not inputs.findings.is_behind
    return {} if is_withdrawn else select_allowed(inputs.unapplied, ceilings)


def _find_served(deciding: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], inputs: AdviceInputs) -> Sizing | None:
    """Return the lowest higher settings with which all late loads have been in time; None without any."""
    whole = (model for model in deciding if not model.load.has_just_begun and not model.is_served_now)
    late = [model.kept.load for model in whole if model.kept is not None and model.misses_objective]
    for values in list_serving(late):
        raised = {name: value for name, value in values.items() if value > inputs.present.get(name, math.inf) > 0.0}
        sizing = raise_to(inputs.current, raised)
        if sizing != inputs.current and select_allowed(raised, ceilings) == raised:
            return sizing
    return None


def _awaits_result(models: Sequence[LoadModel], inputs: AdviceInputs) -> bool:
    """Whether all needed values are applied, and each load was late only with lower ones."""
    # An advised CPU limit is no cut of an unknown one.
    taken = inputs.current.with_value("cpu_cores", math.inf) if "cpu_cores" in inputs.applied else inputs.current
    has_result = any(model.is_late_now or model.is_doubtful_now for model in models)
    is_untried = not has_result and all(model.was_late and taken.is_at_least(model.measured) for model in models)
    return bool(inputs.applied) and not inputs.unapplied and is_untried


def _search(
    models: Sequence[LoadModel], ceilings: Mapping[str, Ceiling], needed: Sizing, inputs: AdviceInputs
) -> Sizing:
    """Search, unless all late loads are now in time."""
    if inputs.planned is None and all(model.was_late and not model.misses_objective for model in models):
        return needed
    # Each load costs its own runs, and what serves the major ones mostly serves the minor ones too.
    simulated = [model.load for model in models if model.simulated]
    major = [model for model in models if not is_minor(model.load, simulated)]
    chosen = search_within(major, ceilings, needed, inputs)
    serves_all = all(model.get_outcome(chosen).strain <= 1.0 for model in models if model not in major)
    return chosen if serves_all else search_within(models, ceilings, needed, inputs)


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
        [(known.modelled.until, known.model.has_just_begun, known.load.capacity_rose_at) for known in inputs.loads],
        inputs.capacity,
        None if inputs.backlog is None else inputs.backlog.load.window,
        inputs.findings.is_behind,
        can_offer,
        present,
        inputs.target.settings.version,
        forbidden,
        changes,
        inputs.objective,
        inputs.policy,
    )
    return sha256(msgspec.json.encode(basis, order="deterministic")).hexdigest()[:16]
