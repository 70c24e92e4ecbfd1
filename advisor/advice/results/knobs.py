"""Makes the entry of each setting in an `Advice`: its direction, its value and its reason. Such an entry is a knob.

The concurrency, QPS and the CPU limit get the values that were chosen, and their reasons from one load (work that the
operator has had to do, such as a burst). Suppose that a burst was throttled at QPS 20, that QPS is 100 by now, and that
the concurrency is to go from 2 to 8. The knobs may then be:

    concurrency   raise to 8    RayClusters wait 20 s on average
    qps           keep 100      it has been raised from 20 since that load
    burst         keep 200      it has been raised from 20 since that load

The memory limit is not a part of the stored choice, since each analysis sees it anew (`make_memory_knob`).
"""

from collections.abc import Mapping

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.results.explanation import make_knob
from advisor.advice.results.resources import advise_burst, advise_memory, advise_memory_after_kill
from advisor.model.advice import Advice, Direction, KnobAdvice, keep_setting
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import Sizing


def make_knobs(load: Load, chosen: Sizing, reasons: Mapping[str, str], inputs: AdviceInputs) -> Advice:
    """Return an advice with the chosen concurrency, QPS and CPU limit, their reasons from `load`, and a fitting Burst.

    `reasons` says why some settings may not rise, or are lowered. Burst is sized for the largest fan-out (the most Pods
    that one reconcile creates) of all kept loads, and not for that of `load`. The memory limit is only a placeholder in
    the result; `make_memory_knob` decides it later.
    """
    knobs = {name: _make_sized_knob(name, load, chosen, reasons.get(name), inputs) for name in SIZING_SETTINGS}
    fanout_pods = max((kept.model.largest_fanout_pods for kept in inputs.loads), default=0.0)
    cpu = knobs[SettingName.CPU]
    # The unknown CPU limit may be higher than the recommended one already. The user must not lower it to that value.
    is_cpu_a_minimum = cpu.moves and cpu.current is None
    return Advice(
        concurrency=knobs[SettingName.CONCURRENCY],
        qps=knobs[SettingName.QPS],
        burst=advise_burst(inputs.present.get(SettingName.BURST), knobs[SettingName.QPS], fanout_pods, inputs.policy),
        cpu_cores=cpu,
        memory_bytes=keep_setting(None, ""),
        min_cpu_cores=cpu.value if is_cpu_a_minimum else None,
    )


def _make_sized_knob(
    name: SettingName, load: Load, chosen: Sizing, ceiling_reason: str | None, inputs: AdviceInputs
) -> KnobAdvice:
    """Return the direction, the value and the reason for the concurrency, QPS or the CPU limit.

    The reason usually comes from the load's findings. If the setting has a ceiling, and is lowered or stays, the
    ceiling gives the reason instead. A setting with a ceiling that gets no new value is always kept, even if the
    findings call for more or allow no recommendation. Only a setting with a ceiling can get the direction `LOWER`. If a
    setting without a ceiling stays, was too low for the load, and has been raised since the load came, the reason says
    so.
    """
    current_value = inputs.present.get_limit(name)
    ruling = load.rulings.get(name)
    knob = make_knob(name, ruling, load, chosen, inputs.target)
    if ceiling_reason is not None and inputs.present.has_limit(name) and chosen.get(name) < current_value:
        return replace(knob, direction=Direction.LOWER, reason=ceiling_reason)
    if knob.moves:
        return knob
    if ceiling_reason is not None:
        return keep_setting(knob.current, ceiling_reason)

    value_during_load = load.settings.values.get_limit(name)
    was_raised_since = ruling.effect is Effect.NEEDED and value_during_load < current_value
    if was_raised_since and knob.current:
        return keep_setting(knob.current, f"it has been raised from {value_during_load:g} since that load")
    return knob


def make_memory_knob(advice: Advice, inputs: AdviceInputs) -> KnobAdvice:
    """Return what to do with the memory limit.

    An operator that was killed for memory gets a higher limit, unless the limit has been raised since the kill.
    For any other operator, the limit gets no new value if the findings say that more memory would not help, or allow no
    recommendation. Otherwise `advise_memory` decides by the memory in use and by earlier kills, with extra room if
    `advice` raises the concurrency.
    """
    episode = inputs.findings.episode
    limit_bytes = inputs.present.get(SettingName.MEMORY)
    if inputs.findings.is_killed_for_memory or inputs.unanswered_kill is not None:
        kill = inputs.memory_kill
        limit_at_kill_bytes = episode.settings.memory_limit_bytes.value if kill is None else kill.limit_bytes
        if limit_bytes and limit_at_kill_bytes and limit_bytes > limit_at_kill_bytes:
            return keep_setting(limit_bytes, "it has been raised since")
        return advise_memory_after_kill(limit_bytes, inputs.policy, is_kuberay=inputs.target.profile.is_kuberay)

    ruling = episode.rulings.memory_bytes
    if not ruling.may_help:
        return make_knob(SettingName.MEMORY, ruling, episode, inputs.present.sizing, inputs.target)
    has_more_workers = advice.concurrency.moves and advice.concurrency.direction is Direction.RAISE
    return advise_memory(limit_bytes, [episode], inputs.policy, has_more_workers=has_more_workers)
