"""Whether to undo the last change of settings. Values that have served outrank any forecast.

Suppose that an upgrade resets 10 workers and one core to 1 worker and 0.1 cores, and that requests become late. Both
values come back together. Only failures at those values outrank that, and a webhook that fails open: if its bound is 6
workers, the way back has 6 workers and one core.
"""

from advisor.advice.changes import HarmfulChange, advise_going_back
from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits, Purpose
from advisor.advice.load_model import LoadModel
from advisor.advice.results.choice import Choice
from advisor.advice.results.webhook_wording import add_webhook_limit
from advisor.advice.values import get_values, list_moves
from advisor.model.advice import Advice, Recommendation, keep_setting, raise_setting
from advisor.model.inputs.change import get_new_values, get_old_values
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import SettingValues


def must_go_back(
    choice: Choice, advice: Advice, last: Recommendation | None, limits: Limits, inputs: AdviceInputs
) -> bool:
    """Whether the last change of settings did harm, and undoing it is better than applying the chosen values.

    It is if the ongoing problem began with the change. A change that only did worse by some figure is undone only if
    the advice changes no setting, and the old values are at least those that the loads need.
    """
    change = inputs.harmful
    if change is None:
        return False
    old_values = get_old_values(change.settings)
    lost = old_values.select_above(inputs.present)
    if limits.for_values(lost).has_veto(lost, Purpose.RESTORATION) or _has_fixed_shortage(change, inputs):
        return False
    if not make_way_back(change, last, limits, inputs).patches:
        return False
    needed = SettingValues(inputs.applied)
    if not inputs.is_in_time:
        needed |= get_values(list_moves(choice.advice))
    if not change.is_blamed:
        return not advice.changes_settings and old_values.is_at_least(needed)
    return not _is_undone_by_standing_values(change, advice, needed, last)


def make_way_back(change: HarmfulChange, last: Recommendation | None, limits: Limits, inputs: AdviceInputs) -> Advice:
    """Return the advice to undo a change, as far as the limits allow."""
    present = inputs.present
    old_values = get_old_values(change.settings)
    lost = old_values.select_above(get_new_values(change.settings).with_values(present))
    knobs = {}
    cores = None if last is None else last.needed.get(SettingName.CPU)
    if cores and SettingName.CONCURRENCY in old_values.select_above(present) and not present.is_known(SettingName.CPU):
        lost[SettingName.CPU] = cores
        knobs[SettingName.CPU] = raise_setting(None, cores, "it may have been lost together with the concurrency")
    if lost.is_unlimited(SettingName.CPU):
        # A patch only sets values. A limit of 0 would be below the container's request, which Kubernetes refuses.
        cores = lost[SettingName.CPU] = inputs.policy.max_cpu_cores
        reason = "it had no limit before the change; you can also remove the limit again"
        knobs[SettingName.CPU] = raise_setting(present.get(SettingName.CPU), cores, reason)
        if present.get(SettingName.CPU, 0.0) >= cores:
            knobs[SettingName.CPU] = keep_setting(present.get(SettingName.CPU), reason)

    limits = limits.for_values(lost)
    allowed = limits.cap(lost, Purpose.RESTORATION)
    for name in map(SettingName, lost):
        reason = limits.get_ceiling(name, Purpose.RESTORATION).reason
        if name not in allowed:
            knobs[name] = keep_setting(present.get(name), reason)
        elif allowed[name] != lost[name]:
            knobs[name] = raise_setting(present.get(name), allowed[name], reason)
    advice = advise_going_back(present, change.settings, inputs.target, inputs.findings.episode.subject, knobs)
    return add_webhook_limit(advice, limits.get_ceiling(SettingName.CONCURRENCY, Purpose.RESTORATION), inputs)


def _is_undone_by_standing_values(
    change: HarmfulChange, advice: Advice, needed: SettingValues, last: Recommendation | None
) -> bool:
    """Whether values that were recommended before a harmful change restore all that the change has lowered.

    Suppose that 2 cores have been recommended for a week, and the user cuts the limit from 1 core to 0.1. Applying the
    2 cores undoes the cut too. So the recommendation stays, and does not switch to 1 core and back.
    """
    has_stood = last is not None and last.needed == needed and last.since <= change.time
    still_lost = get_old_values(change.settings).select_above(advice.present_values.with_values(advice.new_values))
    return has_stood and bool(change.list_lowered()) and not still_lost


def _has_fixed_shortage(change: HarmfulChange, inputs: AdviceInputs) -> bool:
    """Whether a change has lowered one setting, but has also raised another that a late load lacked.

    Suppose that one rollout raised the workers from 1 to 10 and cut the CPU limit. Undoing that rollout would bring
    back the shortage of workers, so it is better to raise only the CPU limit. Only the concurrency, QPS and the CPU
    limit count here, not Burst or the memory limit.
    """
    before = inputs.present.with_values(get_old_values(change.settings)).sizing
    has_lowered_any = not inputs.present.sizing.is_at_least(before)
    if not has_lowered_any:
        return False
    raised = [name for name in SIZING_SETTINGS if before.get(name) < inputs.present.get_limit(name)]
    late_models = [LoadModel(kept.model, inputs, kept) for kept in inputs.loads if kept.modelled.is_late]
    return any(model.is_short_of(name, before) for model in late_models for name in raised)
