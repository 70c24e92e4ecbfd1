"""Chooses values for the present backlog and for the kept loads. Usually each setting gets the higher of the two.

`backlog.py` sizes the backlog, and `deciding_loads.py` selects the kept loads that decide. A *trial* is one run of such
a load with its settings and its measured delay. What was measured outranks what a model says, so the first of these
methods that applies gives the values for the kept loads:

1. `CAPACITY`: workers that have done harm at the API server step back. They step up again if they have gone back too
   far (`capacity_step.py`). The backlog then adds nothing.
2. `MEASURED`: if higher settings have served these loads in a trial, those settings are chosen again.
3. `WAIT`: once a step is applied, these loads get no further step until one of them has been late or doubtful with the
   new settings. (A run is doubtful if its data leaves open whether it was in time.) A load that deserves a try (item 5)
   does not wait.
4. `SEARCH`: the cheapest values are chosen with which the loads go about as well as they can within one step.
5. `TRY`: a load that is late behind slow writes gets a step without a forecast (`slow_writes.py`), but only if the
   search has changed nothing.

For example, a nightly sweep is late with 1 worker, and the search chooses 8. The user applies them, and the method is
`WAIT`. In the next night the sweep is in time, and the method stays `WAIT`. If the operator is later reset to 1 worker,
the 8 are chosen as `MEASURED`, without a search. If a backlog is given 10 workers on that day, the result is 10, and
the method `FIRST_STEP`.

A value that was recommended and is not applied yet stays, until a trial shows that the present settings suffice, a
ceiling forbids the value, or the method `CAPACITY` or `MEASURED` replaces it. `_find_values_for_loads` and
`_find_values` have the details, such as the other cases of `FIRST_STEP` and `WAIT`.
"""

import dataclasses
import math
from collections.abc import Sequence

from msgspec.structs import replace

from advisor.advice.backlog import size_for_backlog
from advisor.advice.bounds import raise_to, search_within, step_within
from advisor.advice.capacity_step import find_step_to_capacity
from advisor.advice.deciding_loads import is_worth_restart, select_deciding, select_sizable
from advisor.advice.earlier_choice import add_earlier_forecasts, make_basis, reuse_choice
from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits, Purpose
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.kept import is_minor, list_serving
from advisor.advice.results.choice import Choice, SizingMethod, make_choice
from advisor.advice.results.upgrade import find_upgraded_target, upgrade_for_workers
from advisor.advice.search import size_burst
from advisor.advice.server.capacity import describe_capacity
from advisor.advice.values import list_moves
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues, Sizing


def choose_values(inputs: AdviceInputs, limits: Limits, earlier: Choice | None) -> Choice:
    """Return the values for the backlog and the loads. The ``earlier`` choice is used again if nothing has changed.

    It is also used again while the operator's settings cannot be seen, and in some quick analyses (`reuse_choice`).
    Without kept loads, only such a quick analysis uses it again.
    """
    basis = make_basis(inputs, limits)
    if earlier is None or _exceeds_permanent_limits(earlier, limits):
        return replace(_choose(inputs, limits), basis=basis)
    reused = reuse_choice(earlier, basis, inputs)
    if reused is not None:
        return reused
    return add_earlier_forecasts(replace(_choose(inputs, limits), basis=basis), earlier, inputs)


def _exceeds_permanent_limits(choice: Choice, limits: Limits) -> bool:
    """Whether an earlier choice raises a setting beyond a limit that has been stated or measured since."""
    limits = dataclasses.replace(limits.select_permanent(), present=choice.advice.present_values)
    values = choice.advice.after_upgrade().new_values
    return limits.cap(values, Purpose.STEP) != values


def _choose(inputs: AdviceInputs, limits: Limits) -> Choice:
    models = [LoadModel(kept.model, inputs, kept) for kept in inputs.loads]
    deciding = select_deciding(models, inputs)
    sized = select_sizable(deciding)

    at_capacity = find_step_to_capacity(models, limits, inputs)
    if at_capacity is not None and inputs.capacity is not None:
        reasons = _list_reasons(limits) | {SettingName.CONCURRENCY: describe_capacity(inputs.capacity)}
        return make_choice(models, sized, at_capacity, reasons, inputs, SizingMethod.CAPACITY)

    method, chosen = _find_values(deciding, limits, inputs)
    # If the values would repeat a change that did worse, the values before that change become ceilings too.
    while (narrower := limits.for_values(_list_wanted(chosen, inputs))) != limits:
        limits = narrower
        method, chosen = _find_values(deciding, limits, inputs)
    if method in (SizingMethod.MEASURED, SizingMethod.TRY):
        sized = deciding  # these two methods need no model of a load, so they hold for all deciding loads
    choice = make_choice(models, sized, chosen, _list_reasons(limits), inputs, method)

    has_found_new_values = method is SizingMethod.SEARCH and chosen != inputs.present.sizing
    if has_found_new_values and not is_worth_restart(choice, sized, inputs):
        without_search = raise_to(inputs.present.sizing, _list_standing(deciding, limits, inputs))
        without_search = raise_to(without_search, _size_backlog_unless_simulated(deciding, limits, inputs))
        choice = make_choice(models, sized, without_search, _list_reasons(limits), inputs, method)
    if list_moves(choice.advice) or not sized:
        return choice
    return _consider_upgrade(choice, sized[0], limits, inputs)


def _consider_upgrade(choice: Choice, model: LoadModel, limits: Limits, inputs: AdviceInputs) -> Choice:
    """Return the choice of an upgrade of KubeRay, if only a newer release can give a load the workers that it lacks.

    In some releases, the flag for the concurrency does not reach every controller. If the load is of such a controller,
    the values are chosen again for the first release in which it does. ``choice`` is returned for any other load, and
    also if the concurrency would stay the same after the upgrade.
    """
    upgraded = find_upgraded_target(model.load, inputs.target)
    if not upgraded:
        return choice
    after_upgrade = _choose(dataclasses.replace(inputs, target=upgraded), limits)
    if not after_upgrade.advice.concurrency.moves:
        return choice
    advice = upgrade_for_workers(choice.advice, after_upgrade.advice, model.load, inputs.target, upgraded)
    return replace(after_upgrade, advice=advice)


def _list_wanted(chosen: Sizing, inputs: AdviceInputs) -> SettingValues:
    """Return the chosen values that differ from the present ones, with the Burst that goes with a new QPS."""
    wanted = chosen.select_changed(inputs.present.sizing)
    if wanted.get(SettingName.QPS, math.inf) < math.inf:
        wanted[SettingName.BURST] = size_burst(wanted[SettingName.QPS], 0.0, inputs.policy)
    return wanted


def _list_reasons(limits: Limits) -> dict[str, str]:
    """Return why each setting may not rise, if harm or a queue has given it a ceiling."""
    ceilings = limits.list_ceilings(Purpose.STEP)
    return {name: ceiling.reason for name, ceiling in ceilings.items() if not ceiling.is_permanent}


def _find_values(deciding: Sequence[LoadModel], limits: Limits, inputs: AdviceInputs) -> tuple[SizingMethod, Sizing]:
    """Return the values for the kept loads and the backlog together, and the method that found them.

    Each setting gets the higher of the two values. If the backlog raises any value above that for the loads, the method
    is `FIRST_STEP`. If no value changes while the effect of a rollout on the backlog is being measured, the method is
    `WAIT`. Otherwise it is the method for the kept loads.
    """
    method, for_loads = _find_values_for_loads(deciding, limits, inputs)
    chosen = raise_to(for_loads, _size_backlog_unless_simulated(deciding, limits, inputs))
    if chosen != for_loads:
        return SizingMethod.FIRST_STEP, chosen
    if inputs.is_measuring_rollout and chosen == inputs.present.sizing:
        return SizingMethod.WAIT, chosen
    return method, chosen


def _size_backlog_unless_simulated(
    deciding: Sequence[LoadModel], limits: Limits, inputs: AdviceInputs
) -> SettingValues:
    """Return the values for the present backlog; none if the simulator has reproduced it up to its last scrape.

    That happens in the analysis of a recording that ends during a backlog. The search then sizes the same work, and it
    does so more exactly. The result is then an empty dictionary, as it is without a backlog.
    """
    if inputs.backlog is None:
        return SettingValues()
    now = inputs.backlog.load.window.end
    if any(model.load.window.end >= now and model.simulated for model in deciding):
        return SettingValues()
    return size_for_backlog(inputs, limits)


def _find_values_for_loads(
    deciding: Sequence[LoadModel], limits: Limits, inputs: AdviceInputs
) -> tuple[SizingMethod, Sizing]:
    """Return the values for the kept loads, and the method that found them. The first rule that applies decides.

    1. Higher settings have served the late loads in a trial: those settings, as `MEASURED`.
    2. All needed values are applied, no load has been late or doubtful with them (`_awaits_result`), and no load
       deserves a try of more workers behind slow writes: the present settings, as `WAIT`.
    3. The search changes nothing, and a late burst was too short to be sized (`_find_missed_burst`): one whole step, as
       `FIRST_STEP`.
    4. The search changes nothing, and a load deserves a try: one whole step, as `TRY`.
    5. Otherwise: the result of the search, as `SEARCH`. The method is `FIRST_STEP` instead if a load is a young backlog
       that no model can predict yet, or if there is a backlog and no load for the search.

    The result of the search is raised to the values that were recommended before and still stand (`_list_standing`). A
    quick analysis does not search, and has only those values.
    """
    current = inputs.present.sizing
    sized = select_sizable(deciding)
    served = _find_settings_that_served(deciding, limits, inputs)
    if served is not None:
        # A trial does not show a CPU limit that cannot be seen. Such a limit is taken to have been applied together
        # with the other values, so it is recommended together with them again.
        unseen = {name: value for name, value in inputs.unapplied.items() if not inputs.present.is_known(name)}
        return SizingMethod.MEASURED, raise_to(served, SettingValues(unseen))

    finished = [model for model in sized if not model.is_unfinished]
    # Even a load that cannot be sized is the result of the last step, if it has been late again.
    awaited = finished or [model for model in deciding if model.is_late_now]
    to_try = next((model for model in deciding if model.deserves_try), None)
    if to_try is None and _awaits_result(awaited, inputs):
        return SizingMethod.WAIT, current

    standing = _list_standing(deciding, limits, inputs)
    chosen = raise_to(current, standing)
    if not inputs.is_quick:
        chosen = raise_to(_search(finished, limits, chosen, inputs), standing)
    if chosen == current:
        missed_burst = _find_missed_burst(sized, inputs)
        if missed_burst is not None:
            return SizingMethod.FIRST_STEP, step_within(missed_burst, limits, inputs)
        if to_try is not None:
            return SizingMethod.TRY, step_within(to_try, limits, inputs)
    has_unfinished_load = finished != sized
    has_only_backlog = inputs.backlog is not None and not finished
    if has_unfinished_load or has_only_backlog:
        return SizingMethod.FIRST_STEP, chosen
    return SizingMethod.SEARCH, chosen


def _find_missed_burst(sized: Sequence[LoadModel], inputs: AdviceInputs) -> LoadModel | None:
    """Return a late burst that nothing else would size; None if there is a backlog now, or a step has been applied.

    A short burst can be over before any analysis has seen its backlog, so `backlog.py` never sized it. A quick analysis
    cannot simulate it either. Without a step for it, the notice about this burst would have no values.

    The result is the first of the ``sized`` loads that is late with the present settings, and is a young backlog that
    no model can predict yet (`LoadModel.is_unfinished`). It is None if there is no such load.
    """
    if inputs.backlog is not None or inputs.applied:
        return None
    return next((model for model in sized if model.is_unfinished and model.is_late_now), None)


def _list_standing(deciding: Sequence[LoadModel], limits: Limits, inputs: AdviceInputs) -> SettingValues:
    """Return the values that were recommended before, are not applied yet, and that no ceiling forbids.

    There are none once nothing waits, and none of the ``deciding`` loads may lack them.
    """
    is_anything_waiting = inputs.backlog is not None or inputs.findings.is_behind
    if is_anything_waiting or any(_may_lack_needed_values(model, inputs) for model in deciding):
        return limits.select_allowed(inputs.unapplied, Purpose.STEP)
    return SettingValues()


def _may_lack_needed_values(model: LoadModel, inputs: AdviceInputs) -> bool:
    """Whether a load is a reason to keep asking for values that are not applied yet.

    A load remains one until it has been in time, without doubt, with the present settings. But if it was over before
    the values were recommended, it must also be expected to be late. Suppose that a sweep has got ten workers, and a
    later backlog calls for 32. If that backlog turns out to be an outage, the 32 do not wait for the next sweep.
    """
    if model.is_doubtful_now:
        return True
    if model.is_served_now:
        return False
    is_older = model.kept is not None and all(run.until < inputs.needed_since for run in model.kept.load.occurrences)
    return not is_older or model.misses_objective


def _find_settings_that_served(deciding: Sequence[LoadModel], limits: Limits, inputs: AdviceInputs) -> Sizing | None:
    """Return the lowest settings above the present ones with which all loads that are now late have been in time.

    A load is now late if it was measured or is predicted to miss the objective with the present settings. It is left
    out if it has only just begun, or if its runs show that the present settings serve it.

    The settings of the trials are tried from the lowest on: by concurrency, then by QPS, then by CPU limit. Only the
    values above the present ones are taken from a trial, so no setting is lowered. A setting that is unknown now, or a
    client limiter that is off now, stays as it is. A trial is passed over if it raises nothing, or if a ceiling forbids
    one of its raised values. The result is None if no trial is left, or if no load is late.

    A trial without the client limiter has the highest QPS, so its settings turn the limiter off again.
    """
    unserved = [model for model in deciding if not model.load.has_just_begun and not model.is_served_now]
    late_loads = [model.kept.load for model in unserved if model.kept is not None and model.misses_objective]
    for values in list_serving(late_loads):
        raised = values.select_above(inputs.present)
        if raised.is_unlimited(SettingName.CPU):
            continue  # a run without a CPU limit does not say which limit is enough
        sizing = raise_to(inputs.present.sizing, raised)
        if sizing != inputs.present.sizing and limits.select_allowed(raised, Purpose.STEP) == raised:
            return sizing
    return None


def _awaits_result(models: Sequence[LoadModel], inputs: AdviceInputs) -> bool:
    """Whether all needed values have been applied, and no load has been late or doubtful with them since.

    The result is False if no value was needed. Each of the loads must have been late once, and no present setting may
    be lower than the one with which that load was measured. A load that has come again and was in time does not make
    the result False. With no loads, it is enough that the needed values are applied.
    """
    if not inputs.applied or inputs.unapplied:
        return False
    if any(model.is_late_now or model.is_doubtful_now for model in models):
        return False
    applied = inputs.present.sizing
    if SettingName.CPU in inputs.applied:
        # A load that ran with an unknown CPU limit counts as having had an infinite one. The limit that was then
        # recommended and applied must not look like a cut, so it counts as infinite too.
        applied = applied.with_value(SettingName.CPU, math.inf)
    return all(model.was_late and applied.is_at_least(model.measured) for model in models)


def _search(models: Sequence[LoadModel], limits: Limits, standing: Sizing, inputs: AdviceInputs) -> Sizing:
    """Return the result of the search; the ``standing`` settings if all loads were late once, and are in time now.

    A load is in time now if its runs, or else its model, say so for the present settings. ``standing`` is also returned
    if there are no loads. But a planned load, as in a what-if run, always gets a search.
    """
    are_all_fixed = all(model.was_late and not model.misses_objective for model in models)
    if inputs.planned is None and are_all_fixed:
        return standing
    # Each load costs simulations of its own, and settings that serve the large loads mostly serve the small ones too.
    # So the search begins with the large loads, and is repeated with all loads only if a small one would be late. A
    # load is small if a simulated load with the same settings lost much more time (`is_minor`).
    simulated_loads = [model.load for model in models if model.simulated]
    large = [model for model in models if not is_minor(model.load, simulated_loads)]
    chosen = search_within(large, limits, standing, inputs)
    if all(model.get_outcome(chosen).strain <= 1.0 for model in models if model not in large):
        return chosen
    return search_within(models, limits, standing, inputs)
