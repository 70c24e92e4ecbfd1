"""Sizes the client's Burst and the memory limit. The search chooses neither: they follow from other figures.

This module changes Burst only together with QPS, and never lowers Burst. Burst needs `policy.burst_of_qps` times the
recommended QPS, or the largest fan-out if that is more, but at most `policy.largest_burst_of_qps` times QPS. The
fan-out is the number of Pods that one reconcile creates. `size_burst` has examples, and `advise_burst` has the details.

The memory limit follows the memory in use. A limit that is nearly used up is raised to `policy.memory_factor` times the
use, and rounded up. Suppose that 480 MiB of 512 MiB are in use:

>>> mebibyte = 1024**2
>>> _raise_memory(512 * mebibyte, 480 * mebibyte, Policy(), reason="nearly full").value / mebibyte
768.0

The limit is also raised after a kill for memory, and at a lower use if more workers are recommended. `advise_memory`
and `advise_memory_after_kill` have these rules.
"""

import math
from collections.abc import Sequence
from typing import Final

from advisor.advice.loads.load import Load
from advisor.advice.search import size_burst
from advisor.knowledge.defaults import CHART_MEMORY_LIMIT_BYTES
from advisor.model.advice import Direction, KnobAdvice, keep_setting, raise_setting
from advisor.model.inputs.policy import Policy

_MEMORY_UNIT_BYTES: Final = 64.0 * 1024.0**2
"""A memory limit that is calculated here is rounded up to a multiple of this size."""


def advise_burst(current: float | None, qps: KnobAdvice, fanout_pods: float, policy: Policy) -> KnobAdvice:
    """Return what to do with the client's Burst, given what is to be done with QPS.

    If QPS does not change, Burst does not change either, and gets the reason of QPS. If QPS gets a new value, Burst
    needs `policy.burst_of_qps` times that value, or `fanout_pods` (the most Pods that one reconcile creates) if that is
    more, but at most `policy.largest_burst_of_qps` times QPS. A `current` Burst that is high enough already is kept,
    and so is any known Burst if the new QPS turns the client limiter off. If the new QPS or the current Burst is
    unknown, the result is to raise Burst, without a value.

    If the cap (`policy.largest_burst_of_qps`) leaves Burst below the fan-out, the reason names the cap.
    """
    if not qps.should_change:
        value = current if qps.direction is Direction.KEEP else None
        return KnobAdvice(direction=qps.direction, current=current, value=value, reason=qps.reason)
    if qps.value is None or current is None:
        reason = (
            f"follows QPS: {policy.burst_of_qps:g} x its value, "
            "or the largest number of Pods that one reconcile creates"
        )
        return raise_setting(current, None, reason)
    if qps.value < 0.0:
        return keep_setting(current, "the advised QPS turns the client limiter off")

    usual_burst = policy.burst_of_qps * qps.value
    uncapped_burst = max(usual_burst, fanout_pods)
    needed_burst = size_burst(qps.value, fanout_pods, policy)
    usual_text = f"{policy.burst_of_qps:g} x the advised QPS"
    cap_text = f"{policy.largest_burst_of_qps:g} x the advised QPS"
    if current >= uncapped_burst:
        return keep_setting(current, f"already covers the largest fan-out and {usual_text}")
    if current >= needed_burst:
        return keep_setting(current, f"already reaches the cap of {cap_text}")
    reason = "largest fan-out" if fanout_pods > usual_burst else usual_text
    if needed_burst < uncapped_burst:
        reason += f", capped at {cap_text}"
    return raise_setting(current, float(needed_burst), reason)


def advise_memory(
    current: float | None, loads: Sequence[Load], policy: Policy, *, has_more_workers: bool
) -> KnobAdvice:
    """Return what to do with the memory limit, whose `current` value is in bytes.

    The limit is raised if the operator was killed for memory at this limit or a higher one, or if at least
    `policy.memory_used_ratio` of the limit is in use. If more workers are recommended, the use is expected to grow by
    the factor `policy.memory_growth`, and that expected use counts. The limit is kept in all other cases, also if the
    limit is unknown, or if the use is unknown and there was no kill.

    The use is the highest among the `loads`. The new limit is `policy.memory_factor` times the need, rounded up to a
    multiple of `_MEMORY_UNIT_BYTES`. After a kill, the need is the limit, or the use if that is more. Without a kill,
    the need is the expected use if more workers are recommended, and otherwise the use itself.
    """
    if not current:
        return keep_setting(current, "no memory limit is known")
    used_bytes = max((load.memory_bytes for load in loads if load.memory_bytes is not None), default=None)
    kill_count = _count_kills_at_limit(current, loads)
    if kill_count >= 1.0:
        # A process that was restarted after a kill may use little memory so far. It needed at least the whole limit.
        needed_bytes = max(current, used_bytes or 0.0)
        return _raise_memory(current, needed_bytes, policy, f"killed for memory {kill_count:.0f} x at this limit")
    if used_bytes is None:
        return keep_setting(current, "memory use is not known")

    reason = f"{used_bytes / current:.0%} of the limit is in use"
    nearly_full_bytes = policy.memory_used_ratio * current
    grown_bytes = used_bytes * policy.memory_growth
    if has_more_workers and grown_bytes >= nearly_full_bytes:
        return _raise_memory(current, grown_bytes, policy, f"{reason}, and more reconcile workers need more")
    if used_bytes >= nearly_full_bytes:
        return _raise_memory(current, used_bytes, policy, reason)
    return keep_setting(current, reason)


def _count_kills_at_limit(limit_bytes: float, loads: Sequence[Load]) -> float:
    """Return the most out-of-memory kills that one of the loads had with this memory limit or a higher one; 0 if none.

    Kills under a lower limit do not count, because the limit has been raised since. Kills under an unknown limit do.
    """
    kill_counts = []
    for load in loads:
        limit_then_bytes = load.settings.memory_limit_bytes.value or limit_bytes
        if limit_then_bytes >= limit_bytes:
            kill_counts.append(load.oom_kills)
    return max(kill_counts, default=0.0)


def advise_memory_after_kill(current: float | None, policy: Policy, *, is_kuberay: bool) -> KnobAdvice:
    """Return a higher memory limit for an operator that keeps being killed for memory, so that its need is unknown.

    The new limit is `policy.memory_factor` times the `current` one, rounded up to a multiple of `_MEMORY_UNIT_BYTES`.
    KubeRay gets at least what its chart allows by default (`CHART_MEMORY_LIMIT_BYTES`). If the current limit is
    unknown, the result is to raise the limit, without a value.
    """
    if not current:
        return raise_setting(None, None, "killed for memory")
    advice = _raise_memory(current, current, policy, "killed for memory at this limit; its need is unknown")
    if is_kuberay and (advice.value or 0.0) < CHART_MEMORY_LIMIT_BYTES:
        reason = "killed for memory at this limit; KubeRay's chart allows this much by default"
        return raise_setting(current, float(CHART_MEMORY_LIMIT_BYTES), reason)
    return advice


def _raise_memory(current: float, needed_bytes: float, policy: Policy, reason: str) -> KnobAdvice:
    """Recommend a memory limit of `policy.memory_factor` times the needed bytes, rounded up."""
    unit_count = math.ceil(needed_bytes * policy.memory_factor / _MEMORY_UNIT_BYTES)
    return raise_setting(current, unit_count * _MEMORY_UNIT_BYTES, reason)
