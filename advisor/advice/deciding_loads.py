"""Selects the kept loads that decide the settings, and says whether new values for them are worth a restart.

Suppose that three loads are kept: a nightly sweep that was late, the first minute of another sweep, and the usual work,
which is in time. The two sweeps decide, since the usual work needs nothing. Of those two, the settings are sized for
the nightly sweep alone, because one minute says little about the whole of the other sweep. That minute would count too
if it were late with the present settings and the nightly sweep were not (`select_sizable`).
"""

from collections.abc import Sequence

from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.results.choice import Choice


def select_deciding(models: Sequence[LoadModel], inputs: AdviceInputs) -> list[LoadModel]:
    """Return the loads that decide the settings: those that were late, or that would be late with the present settings.

    If there is no such load, higher values can only be an offer. If the findings allow no offer, the result is empty.
    Otherwise the loads that queued with the present or higher settings decide, the one that lost most time first.
    Clean-ups do not count, since no user waits for them. If the first of these loads is simulated, it is the only one
    that is returned.
    """
    late = [model for model in models if model.was_late or model.misses_objective]
    if late or not inputs.findings.allows_offer:
        return late
    queued = [model for model in models if _has_queued(model, inputs)]
    queued.sort(key=lambda model: model.load.queued_seconds, reverse=True)
    # Simulations take most of the time of a report. So if the first load can be simulated, it stands for the others.
    if queued and queued[0].simulated is not None:
        return queued[:1]
    return queued


def _has_queued(model: LoadModel, inputs: AdviceInputs) -> bool:
    if model.load.is_cleanup or not model.load.queued_seconds:
        return False
    return model.measured.is_at_least(inputs.present.sizing)


def select_sizable(models: Sequence[LoadModel]) -> list[LoadModel]:
    """Return the loads of which enough was seen to size settings for them. The hardest load must come first.

    A load needs a simulation, or figures which show that some setting is too low (`Load.can_size`). If the data has
    only a part of a burst, that part is left out beside a harder load that is whole and has such figures. The part does
    count if it has been late with the present settings, and no load that was selected before it has.
    """
    selected: list[LoadModel] = []
    for model in models:
        follows_whole_load = any(other.load.can_size and not other.load.is_cut for other in selected)
        is_first_late = model.is_late_now and not any(other.is_late_now for other in selected)
        is_minor_part = model.load.is_cut and follows_whole_load and not is_first_late
        can_be_sized = model.simulated is not None or model.load.can_size
        if can_be_sized and not is_minor_part:
            selected.append(model)
    return selected


def is_worth_restart(choice: Choice, sized: Sequence[LoadModel], inputs: AdviceInputs) -> bool:
    """Whether the values that the search has found for some loads are worth a restart of the operator.

    The first of these rules that applies decides:

    1. ``sized`` is empty, as in a what-if run: True.
    2. Each load is late, and the simulator predicts that it would stay as late as it is: False.
    3. A load is not known to be in time, or a finding shows a shortage (`_calls_for_change`): True.
    4. Otherwise the result is True only if even the slow end of some kept load's forecast shows a gain that users would
       notice, which is at least `policy.noticed_gain_seconds`. The search cannot judge that, because it compares single
       runs without their uncertainty.
    """
    if not sized:
        return True
    if all(_stays_as_late(model, choice) for model in sized):
        return False
    if any(map(_calls_for_change, sized)):
        return True
    gain_seconds = max((delay.now_seconds - delay.high_seconds for delay in choice.delays.values()), default=0.0)
    return gain_seconds >= inputs.policy.noticed_gain_seconds


def _stays_as_late(model: LoadModel, choice: Choice) -> bool:
    """Whether a load is late, and the simulator predicts no shorter delay for the chosen values than was measured.

    The result is False if the forecast comes from formulas, or if there is none. It is also False if the forecast meets
    the objective all the same, unless the load has filled the API server already. More workers then only share that
    server in another way, and the forecast meets the objective by chance.
    """
    delay = None if model.kept is None else choice.delays.get(model.kept.name)
    if delay is None or not (delay.is_simulated and model.is_late_now):
        return False
    is_fixed = delay.meets_objective and not model.load.is_at_server_capacity
    return not is_fixed and delay.seconds >= delay.now_seconds


def _calls_for_change(model: LoadModel) -> bool:
    """Whether a load is not known to be in time with the present settings, or a finding shows that it lacks a setting.

    Such a finding does not count for a simulated load that already fills the API server, provided that its single
    requests were measured and it was never late.
    """
    if not model.is_served_now:
        return True
    fills_server = model.is_known_in_time and model.simulated is not None and model.load.is_at_server_capacity
    return model.load.can_size and not fills_server
