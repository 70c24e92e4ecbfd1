"""Advice on QPS and Burst, from the largest demand on one kind of object.

The client has a token bucket for each kind (kubernetes-sigs/controller-runtime, pkg/client/client_rest_resources.go).
With c workers that send one request after the other, each taking s seconds at the API server, no bucket gets more than
c / s requests a second.
"""

import math

from advisor.diagnosis.causes import requests_refused
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.knowledge.versions import lookup
from advisor.model.advice import Direction, KnobAdvice, keep_setting, raise_setting
from advisor.model.finding import Severity
from advisor.model.inputs.policy import Policy
from advisor.signals.operator_signals import OperatorSignals

_TESTED_QPS = 100.0
"""KubeRay's own default since 1.5, so it is safe to go up to it in one step."""


def bucket_demand_per_second(signals: OperatorSignals) -> float | None:
    """Return the highest request rate of the present workers to one bucket; None if unknown."""
    seconds = signals.client.write_api_seconds_mean.value
    workers = signals.settings.concurrency.value
    if not seconds or workers is None:
        return None
    return workers / seconds


def qps_advice(verdict: Diagnosis, concurrency: KnobAdvice, policy: Policy) -> KnobAdvice:
    """Return advice on QPS, which also rises when more workers need it."""
    signals = verdict.case.signals
    current = signals.settings.qps.value
    if (refused := _keep_after_refusals(verdict, current, policy)) is not None:
        return refused
    together = _with_workers(signals, concurrency, policy)
    if together is not None:
        return together
    settled = _keep_setting(verdict, "QPS", current)
    if settled is not None:
        return settled
    if current is None:
        step = "add the operator's arguments (--args)" if signals.profile.qps.flag else "state it as a fact"
        reason = f"the client limiter takes the time, but QPS is in no metric; {step}"
        return raise_setting(None, None, reason)
    if not _can_be_set(signals):
        reason = (
            f"the client limiter takes the time, and QPS {current:g} is fixed in KubeRay {signals.settings.version}; "
            f"it can be set from 1.5"
        )
        return raise_setting(current, None, reason)
    ceiling = _get_highest_qps(signals, current, policy)
    demand = bucket_demand_per_second(signals)
    wanted = ceiling if demand is None else min(ceiling, demand * policy.qps_headroom)
    value = min(ceiling, max(_round_up(wanted), _round_up(current + 1.0)))
    if demand is not None and demand * policy.qps_headroom <= ceiling:
        reason = f"reconciles can send {demand:.0f}/s to one kind's bucket; with headroom {policy.qps_headroom:g}"
    else:
        default = ", or up to KubeRay's default," if signals.settings.is_kuberay else ""
        reason = f"the demand is above it; at most {policy.largest_step:g} x{default} in one step"
    return raise_setting(current, value, reason)


def can_raise_qps(verdict: Diagnosis, policy: Policy) -> bool:
    """Whether the release has the flag, and the API server does not refuse requests already."""
    return _can_be_set(verdict.case.signals) and not requests_refused(verdict.case, policy.refused_ratio)


def _keep_after_refusals(verdict: Diagnosis, current: float | None, policy: Policy) -> KnobAdvice | None:
    """Keep the setting if the API server already refuses requests; else None."""
    if not _limiter_binds(verdict) or not requests_refused(verdict.case, policy.refused_ratio):
        return None
    ratio = verdict.case.signals.client.too_many_requests_ratio.or_else(0.0)
    reason = (
        f"the API server answers {ratio:.1%} of the requests with 429 already and would refuse additional ones as well"
    )
    return keep_setting(current, reason)


def _limiter_binds(verdict: Diagnosis) -> bool:
    return any(
        rule_for(finding.code).fixed_by == "limiter" and finding.severity is not Severity.INFO
        for finding in verdict.findings
    )


def _get_highest_qps(signals: OperatorSignals, current: float, policy: Policy) -> float:
    """Return the highest QPS of one step: a multiple of the present one, or KubeRay's default."""
    highest = current * policy.largest_step
    if not signals.settings.is_kuberay:
        return highest
    version = lookup(signals.settings.version)
    default = version.default_qps if version is not None and version.default_qps > 0 else _TESTED_QPS
    return max(highest, min(_TESTED_QPS, default))


def _with_workers(signals: OperatorSignals, concurrency: KnobAdvice, policy: Policy) -> KnobAdvice | None:
    """Raise QPS for the advised workers if Pod creation already reaches it; else None."""
    current = signals.settings.qps.value
    rate = signals.demand.sustained_pods_per_second.value
    if concurrency.direction is not Direction.RAISE or not concurrency.value or not concurrency.current:
        return None
    if current is None or current <= 0 or rate is None or rate < policy.bucket_full_ratio * current:
        return None
    if not _can_be_set(signals):
        return None
    wanted = rate * concurrency.value / concurrency.current * policy.qps_headroom
    value = min(_round_up(wanted), _get_highest_qps(signals, current, policy))
    if value <= current:
        return None
    reason = (
        f"Pods are created at {rate:.3g}/s, all that QPS {current:g} allows: more reconcile workers need a higher QPS"
    )
    return raise_setting(current, value, reason)


def burst_advice(verdict: Diagnosis, qps: KnobAdvice, policy: Policy) -> KnobAdvice:
    """Return advice on Burst: twice QPS, or the largest fan-out if that is more."""
    signals = verdict.case.signals
    current = signals.settings.burst.value
    if (refused := _keep_after_refusals(verdict, current, policy)) is not None:
        return refused
    settled = _keep_setting(verdict, "Burst", current)
    if settled is not None and qps.direction is not Direction.RAISE:
        return settled
    if qps.value is None or current is None:
        reason = "follows QPS: twice its value, or the largest number of Pods that one reconcile creates"
        return raise_setting(current, None, reason)
    fanout = signals.demand.largest_fanout_pods.or_else(0.0)
    value = min(max(policy.burst_of_qps * qps.value, fanout), policy.largest_burst_of_qps * qps.value)
    if value <= current:
        reason = "already covers the largest fan-out and twice the advised QPS"
        return keep_setting(current, reason)
    reason = (
        f"{policy.burst_of_qps:g} x the advised QPS" if fanout <= policy.burst_of_qps * qps.value else "largest fan-out"
    )
    return raise_setting(current, float(math.ceil(value)), reason)


def _keep_setting(verdict: Diagnosis, name: str, current: float | None) -> KnobAdvice | None:
    """Return advice to keep the setting; None if the client limiter is the limit."""
    if _limiter_binds(verdict):
        return None
    signals = verdict.case.signals
    if signals.settings.limiter_off:
        reason = "the client limiter is off; the API server's own priority and fairness is the limit"
    elif signals.client.limiter_wait_seconds_mean.known:
        reason = "requests do not wait in the client limiter"
    else:
        version = lookup(signals.settings.version)
        lacks_wait = version is not None and not version.has_client_histograms
        unknown = "this release does not expose its wait" if lacks_wait else "the data lacks its wait"
        reason = f"nothing shows that the client limiter is the limit; {unknown}, so {name} is inferred"
    return keep_setting(current, reason)


def _can_be_set(signals: OperatorSignals) -> bool:
    """Whether this release has the flags; an operator does not start with an unknown flag."""
    version = lookup(signals.settings.version)
    return version is None or version.has_qps_flags


def _round_up(value: float) -> float:
    """Round up to a readable number: steps of 5 below 100, then a tenth of the magnitude."""
    step = max(5.0, 10.0 ** (math.floor(math.log10(value)) - 1))
    return math.ceil(value / step - 1e-9) * step
