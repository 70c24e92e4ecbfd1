"""Burst and memory, which follow from the other settings."""

import math
from collections.abc import Sequence

from advisor.advice.loads.load import Load
from advisor.advice.search import size_burst
from advisor.knowledge.defaults import CHART_MEMORY_LIMIT_BYTES
from advisor.model.advice import Direction, KnobAdvice, keep_setting, raise_setting
from advisor.model.inputs.policy import Policy

_MEMORY_UNIT_BYTES = 64.0 * 1024.0**2


def advise_burst(current: float | None, qps: KnobAdvice, fanout_pods: float, policy: Policy) -> KnobAdvice:
    """Return the advice on Burst that goes with the advice on QPS."""
    if not qps.should_change:
        value = current if qps.direction is Direction.KEEP else None
        return KnobAdvice(direction=qps.direction, current=current, value=value, reason=qps.reason)
    if qps.value is None or current is None:
        reason = "follows QPS: twice its value, or the largest number of Pods that one reconcile creates"
        return raise_setting(current, None, reason)
    value = size_burst(qps.value, fanout_pods, policy)
    if value <= current:
        return keep_setting(current, "already covers the largest fan-out and twice the advised QPS")
    is_for_fanout = fanout_pods > policy.burst_of_qps * qps.value
    reason = "largest fan-out" if is_for_fanout else f"{policy.burst_of_qps:g} x the advised QPS"
    return raise_setting(current, float(value), reason)


def advise_memory(
    current: float | None, loads: Sequence[Load], policy: Policy, *, has_more_workers: bool
) -> KnobAdvice:
    """Return the advice on the memory limit in bytes."""
    if not current:
        return keep_setting(current, "no memory limit is known")
    used = max((load.memory_bytes for load in loads if load.memory_bytes is not None), default=None)
    kills = max(
        (load.oom_kills for load in loads if (load.settings.memory_limit_bytes.value or current) >= current),
        default=0.0,
    )
    if kills >= 1.0:  # use after a kill does not show what the process needed before it
        return _raise_memory(
            current, max(current, used or 0.0), policy, f"killed for memory {kills:.0f} x at this limit"
        )
    if used is None:
        return keep_setting(current, "memory use is not known")
    reason = f"{used / current:.0%} of the limit is in use"
    if used >= policy.memory_used_ratio * current:
        return _raise_memory(current, used, policy, reason)
    grown = used * policy.memory_growth
    if has_more_workers and grown >= policy.memory_used_ratio * current:
        return _raise_memory(current, grown, policy, f"{reason}, and more reconcile workers need more")
    return keep_setting(current, reason)


def advise_memory_after_kill(current: float | None, policy: Policy, *, is_kuberay: bool) -> KnobAdvice:
    """Return the advice on the memory limit of an operator that keeps being killed, so that its need is unknown."""
    if not current:
        return raise_setting(None, None, "killed for memory")
    advice = _raise_memory(current, current, policy, "killed for memory at this limit; its need is unknown")
    if is_kuberay and (advice.value or 0.0) < CHART_MEMORY_LIMIT_BYTES:
        reason = "killed for memory at this limit; KubeRay's chart allows this much by default"
        return raise_setting(current, float(CHART_MEMORY_LIMIT_BYTES), reason)
    return advice


def _raise_memory(current: float, needed: float, policy: Policy, reason: str) -> KnobAdvice:
    value = math.ceil(needed * policy.memory_factor / _MEMORY_UNIT_BYTES) * _MEMORY_UNIT_BYTES
    return raise_setting(current, value, reason)
