"""Says what a maximum that the user has stated costs if it is hard, and that the advice exceeds it if it is not."""

from typing import Final

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.limits import Limits, Purpose, Source
from advisor.advice.loads.kept import get_last_with
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.results.explanation import format_amount
from advisor.model.advice import Advice, Direction, Occurrence, keep_setting
from advisor.model.formatting import format_setting, format_value
from advisor.model.inputs.policy import MAXIMUM_NAMES
from advisor.model.setting_table import SETTINGS, SIZING_SETTINGS, SettingName
from advisor.model.signal import Unit

_WAY_OUT: Final = "To keep that limit, spread out the submissions or allow a longer wait."


def add_exceeded_maxima(advice: Advice, inputs: AdviceInputs) -> Advice:
    """Say so if the advice raises a setting beyond a maximum that the user has stated."""
    upgraded = advice.after_upgrade()
    raised = {name for name, knob in upgraded.knobs() if knob.moves and knob.direction is Direction.RAISE}
    exceeded = [
        inputs.policy.describe_maximum(name)
        for name, maximum in inputs.policy.stated_maxima.items()
        if name in raised and upgraded.new_values.get_limit(name) > maximum
    ]
    if not exceeded:
        return advice
    note = f"These values exceed your {' and '.join(exceeded)}; policy.hard_limits = true forbids that."
    return replace(advice, beyond_maximum=note)


def add_hard_limit(advice: Advice, limits: Limits, inputs: AdviceInputs) -> Advice:
    """Name the user's hard limit, if a setting ends there although the work lacks that setting."""
    for name in SIZING_SETTINGS:
        ceiling = limits.get_ceiling(name, Purpose.STEP)
        knob = getattr(advice, name)
        is_at_limit = ceiling.source is Source.USER and knob.value is not None and knob.value >= ceiling.value
        if not is_at_limit or knob.direction is Direction.LOWER or not _is_lacking(name, inputs):
            continue
        limit = f"Your limit {inputs.policy.describe_maximum(name)}"
        if not knob.moves and not inputs.is_measuring_rollout:
            advice = replace(advice, **{name: keep_setting(knob.current, ceiling.reason)})
        if advice.changes_settings:
            advice = replace(advice, next_limit=f"{limit} allows no further step.")
        elif cost := _describe_cost(name, inputs):
            next_limit = f"{limit} keeps requests waiting: {cost}. {_WAY_OUT}"
            advice = replace(advice, next_limit=next_limit, limiting_maximum=f"policy.{MAXIMUM_NAMES[name]}")
        else:
            advice = replace(advice, next_limit=f"{limit} allows no higher value.")
    return advice


def _is_lacking(name: SettingName, inputs: AdviceInputs) -> bool:
    """Whether the present backlog lacks a setting, or else a kept load that had at least its present value."""
    if inputs.backlog is not None:
        return _lacks(inputs.backlog.load, name)
    present_value = inputs.present.get_limit(name)
    loads = (kept.model for kept in inputs.loads)
    return any(_lacks(load, name) and load.settings.values.get_limit(name) >= present_value for load in loads)


def _lacks(load: Load, name: SettingName) -> bool:
    """Whether a finding calls for a setting. If none calls for any, objects that waited for a worker lack workers."""
    needed = {other for other in SIZING_SETTINGS if load.rulings.get(other).effect is Effect.NEEDED}
    if needed:
        return name in needed
    return name is SettingName.CONCURRENCY and (load.can_size or load.rulings.concurrency.is_untried)


def _describe_cost(name: SettingName, inputs: AdviceInputs) -> str:
    """Say how long the late requests wait with the present settings; "" if none is known to be late."""
    backlog = inputs.backlog
    if backlog is not None and backlog.is_late:
        demand = backlog.find_largest_demand(inputs.policy)
        waiting = format_value(demand.work.waiting_seconds / demand.busy_workers, Unit.SECONDS)
        cost = f"the work that is queued now takes about {waiting}"
        needed_workers = demand.count_needed_workers(inputs.policy)
        if name is SettingName.CONCURRENCY and needed_workers > inputs.present.workers:
            cost += f", and catching up would take {format_amount(needed_workers)} reconcile workers"
        return cost
    for kept in inputs.loads:
        last = get_last_with(kept.load, inputs.present)
        if last is not None and last.is_late and last.delay_seconds:
            waited = format_value(last.delay_seconds, Unit.SECONDS)
            return f"a late load waited {waited}{_compare_with_timely_run(name, last, kept.load.trials)}"
    return ""


def _compare_with_timely_run(name: SettingName, late: Occurrence, trials: tuple[Occurrence, ...]) -> str:
    """Return ", against 6 s with concurrency 16" if a higher value has served the same load; otherwise ""."""
    for trial in reversed(trials):
        if not trial.is_late and trial.delay_seconds and name in trial.values.select_above(late.settings):
            setting = f"{SETTINGS[name].label} {format_setting(name, trial.settings[name])}"
            return f", against {format_value(trial.delay_seconds, Unit.SECONDS)} with {setting}"
    return ""
