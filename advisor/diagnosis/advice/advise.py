"""Advice for each setting, CPU and memory, with actions, patches and calculated effects.

Waits shrink as the tightest limit allows (`capacity`), if the API server keeps up. The upper end of the interval is
no gain, since a single measurement does not show contention. Limiter: the mean wait of c workers that share one bucket
and need s seconds for a request is max(0, c / QPS - s), since together they send QPS requests a second.
"""

import math
from collections.abc import Iterator, Sequence

import msgspec

from advisor.diagnosis import causes
from advisor.diagnosis.advice.capacity import Load, Sizing
from advisor.diagnosis.advice.concurrency import concurrency_advice, lacks_capacity
from advisor.diagnosis.advice.limits import burst_advice, qps_advice
from advisor.diagnosis.advice.patches import profile_patches, render_patches
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.present import Present
from advisor.diagnosis.rule import Resource
from advisor.knowledge.defaults import CHART_MEMORY_LIMIT_BYTES
from advisor.model.advice import Advice, Direction, KnobAdvice, Prediction, keep_setting, raise_setting
from advisor.model.finding import FindingCode
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Placement
from advisor.model.inputs.policy import Policy
from advisor.model.reason import Reason, ReasonKind
from advisor.model.signal import Signal
from advisor.model.signals import EpisodeKind

_MAX_ACTIONS = 6
_CPU_STEP_CORES = 0.1
_MEBIBYTE = 1024.0**2
_MEMORY_STEP_BYTES = 64.0 * _MEBIBYTE


def cpu_advice(verdict: Diagnosis, concurrency: KnobAdvice, policy: Policy) -> KnobAdvice:
    """Return advice on the CPU limit in cores.

    A throttled process gets more in proportion to the throttled periods, at most the largest step. Otherwise the limit
    follows from the advised workers, since CPU grows with the work done.
    """
    process = verdict.case.signals.process
    current = process.cpu_limit_cores.value
    used = process.cpu_cores.value
    if not current or used is None:
        return keep_setting(current, "no CPU limit is known" if not current else "CPU use is not known")
    if causes.cpu_bound(verdict.case):
        throttled = process.cpu_throttled_ratio.or_else(0.5)
        factor = min(policy.largest_step, 1.0 / max(1.0 - throttled, 1.0 / policy.largest_step))
        reason = f"{throttled:.0%} of the CPU periods are throttled"
        if not process.cpu_throttled_ratio.known:
            reason = f"{used / current:.0%} of the limit is in use"
        return _more_cpu(current, current * max(factor, 2.0), reason)
    if concurrency.direction is Direction.RAISE and concurrency.value and concurrency.current:
        wanted = used * concurrency.value / concurrency.current / policy.cpu_headroom
        if wanted > current:
            return _more_cpu(
                current, wanted, f"{concurrency.value:.0f} reconcile workers need more CPU than the limit allows"
            )
    return keep_setting(current, "CPU is not the limit")


def _more_cpu(current: float, wanted: float, reason: str) -> KnobAdvice:
    value = round(max(1, math.ceil(wanted / _CPU_STEP_CORES - 1e-9)) * _CPU_STEP_CORES, 1)
    return raise_setting(current, value, reason)


def memory_advice(verdict: Diagnosis, policy: Policy, *, has_more_workers: bool = False) -> KnobAdvice:
    """Return advice on the memory limit in bytes."""
    process = verdict.case.whole.process
    current = process.memory_limit_bytes.value
    used, killed = process.memory_bytes.value, process.oom_kills.at_least(1.0)
    if current and killed:  # use after a kill does not show what the process needed before it
        reason = f"killed for memory {process.oom_kills.or_else(0.0):.0f} x at this limit"
        return _more_memory(current, max(current, used or 0.0), policy, reason)
    if not current or used is None:
        return keep_setting(current, "no memory limit is known" if not current else "memory use is not known")
    reason = f"{used / current:.0%} of the limit is in use"
    if used >= policy.memory_used_ratio * current:
        return _more_memory(current, used, policy, reason)
    if has_more_workers and used * policy.memory_growth >= policy.memory_used_ratio * current:
        return _more_memory(
            current, used * policy.memory_growth, policy, f"{reason}, and more reconcile workers need more"
        )
    return keep_setting(current, reason)


def _more_memory(current: float, needed: float, policy: Policy, reason: str) -> KnobAdvice:
    value = math.ceil(needed * policy.memory_factor / _MEMORY_STEP_BYTES) * _MEMORY_STEP_BYTES
    return raise_setting(current, value, reason)


def make_advice(
    diagnoses: Sequence[Diagnosis],
    verdict: Diagnosis,
    policy: Policy,
    args: tuple[str, ...],
    placement: Placement = UNKNOWN_PLACEMENT,
    present: Present | None = None,
) -> tuple[Advice, Diagnosis]:
    """Return advice for the whole observation, and the diagnosis that it follows from.

    That is the verdict's, unless it needs no change of settings and another episode does. ``args`` is the operator's
    command line, so that patches replace present arguments. ``present`` says what holds at the end of the data.
    """
    findings = verdict.findings if present is None else present.findings
    if present is not None and present.overrules:
        decisive, advice = verdict, _keep_settings(verdict, present.reason, policy)
        findings = tuple(finding for finding in findings if finding.until is None)
    else:
        # What a setting can fix now comes before a worse load that is over.
        is_fixable = rule_for(findings[0].code).fixed_by is not None
        decisive = _get_decisive_diagnosis(diagnoses, present.basis if present is not None and is_fixable else verdict)
        advice = _advise(decisive, policy)
    actions = tuple(dict.fromkeys(step for finding in findings for step in finding.next_steps))[:_MAX_ACTIONS]
    return with_patches(msgspec.structs.replace(advice, actions=actions), decisive, args, placement), decisive


def _keep_settings(verdict: Diagnosis, reason: Reason | None, policy: Policy) -> Advice:
    """Return the advice for a failure that no setting helps, except for memory after a kill for it."""
    settings, why = verdict.case.signals.settings, "it would not help what is held up now"
    limit = verdict.case.whole.process.memory_limit_bytes.value or settings.memory_limit_bytes.value
    if reason is None or reason.kind is not ReasonKind.OPERATOR_OOM_KILLED:
        memory = memory_advice(verdict, policy)
    elif limit:
        memory = _more_memory(limit, limit, policy, "killed for memory at this limit; its need is unknown")
        if verdict.case.signals.profile.is_kuberay and (memory.value or 0.0) < CHART_MEMORY_LIMIT_BYTES:
            enough = "killed for memory at this limit; KubeRay's chart allows this much by default"
            memory = msgspec.structs.replace(memory, value=float(CHART_MEMORY_LIMIT_BYTES), reason=enough)
    else:
        memory = raise_setting(None, None, "killed for memory")
    return Advice(
        concurrency=keep_setting(settings.concurrency.value, why),
        qps=keep_setting(settings.qps.value, why),
        burst=keep_setting(settings.burst.value, why),
        cpu_cores=keep_setting(settings.cpu_limit_cores.value, why),
        memory_bytes=memory,
    )


def _get_decisive_diagnosis(diagnoses: Sequence[Diagnosis], verdict: Diagnosis) -> Diagnosis:
    if verdict.refuses or not rule_for(verdict.primary.code).yields_to_bottleneck:
        return verdict
    asking = [
        diagnosis
        for diagnosis in diagnoses
        if lacks_capacity(diagnosis) and diagnosis.case.episode.kind is EpisodeKind.LOAD
    ]
    return max(asking, key=lambda diagnosis: diagnosis.case.lost_seconds, default=verdict)


def _advise(verdict: Diagnosis, policy: Policy) -> Advice:
    settings, process = verdict.case.signals.settings, verdict.case.signals.process
    memory_limit = verdict.case.whole.process.memory_limit_bytes.value
    concurrency = _refuse(verdict, "concurrency", settings.concurrency.value) or concurrency_advice(verdict, policy)
    qps = _refuse(verdict, "limiter", settings.qps.value) or qps_advice(verdict, concurrency, policy)
    cpu = _refuse(verdict, "cpu", process.cpu_limit_cores.value) or cpu_advice(verdict, concurrency, policy)
    return Advice(
        concurrency=concurrency,
        qps=qps,
        burst=_refuse(verdict, "limiter", settings.burst.value) or burst_advice(verdict, qps, policy),
        cpu_cores=cpu,
        memory_bytes=_refuse(verdict, "memory", memory_limit) or memory_advice(verdict, policy),
    )


def _refuse(verdict: Diagnosis, setting: Resource, current: float | None) -> KnobAdvice | None:
    """Return advice for a diagnosis without a cause; None if there is a cause.

    The setting can stay if none of the possible causes depends on it; else there is no number.
    """
    if not verdict.refuses and verdict.primary.code is not FindingCode.INSUFFICIENT_DATA:
        return None
    if verdict.is_undecided and all(rule_for(cause.code).fixed_by != setting for cause in verdict.open_causes):
        return keep_setting(current, "another value would fix none of the possible causes")
    return KnobAdvice(direction=Direction.NO_NUMBER, current=current, value=None, reason=verdict.primary.summary)


def with_patches(
    advice: Advice, verdict: Diagnosis, args: tuple[str, ...], placement: Placement = UNKNOWN_PLACEMENT
) -> Advice:
    """Return the advice with patches that apply it; earlier patches are replaced."""
    signals = verdict.case.signals
    if signals.profile.is_kuberay:
        patches = render_patches(advice, signals.settings.version, args, placement)
    else:
        subject = verdict.primary.subject
        patches = profile_patches(
            advice, signals.profile, args, subject if signals.controller(subject) else "", placement
        )
    return msgspec.structs.replace(advice, patches=patches)


_WORKERS_METHOD = "the tightest of concurrency, QPS and CPU, if the API server keeps up; the far end is no gain"
_LIMITER_METHOD = "closed loop: mean wait = max(0, workers / QPS - time per request); the far end is no gain"


def predict(verdict: Diagnosis, advice: Advice) -> tuple[Prediction, ...]:
    """Return predictions for the advised settings; empty without a change."""
    return (*_from_workers(verdict, advice), *_from_qps(verdict, advice))


def _from_workers(verdict: Diagnosis, advice: Advice) -> Iterator[Prediction]:
    signals = verdict.case.signals
    worst = verdict.case.longest_waiting or max(
        signals.controllers, key=lambda controller: controller.queue_wait_seconds_mean.or_else(0.0), default=None
    )
    before, after = Sizing.before(advice), Sizing.after(advice)
    if worst is None or before.concurrency == math.inf or after == before:
        return
    load = Load(verdict.case, worst, before)
    speedup = load.get_speedup(after)
    if speedup <= 1.0 or after.concurrency < before.concurrency:
        return
    yield from _scale("queue_wait_seconds_mean", worst.queue_wait_seconds_mean, 1.0 / speedup, worst.controller)
    yield from _scale("oldest_wait_seconds", worst.oldest_wait_seconds_peak, 1.0 / speedup, worst.controller)
    ready, created = signals.demand.ready_seconds_mean, signals.demand.clusters_created.value
    if ready.value and created and worst.controller == "raycluster":
        queued_share = min(1.0, worst.waiting_key_seconds.or_else(0.0) / created / ready.value)
        yield from _scale("ready_seconds_mean", ready, 1.0 - queued_share * (1.0 - 1.0 / speedup))
    rate_factor = min(speedup, load.max_rate_factor)
    yield from _scale("api_requests_per_second", signals.client.requests_per_second, rate_factor)
    yield from _scale("cpu_cores", signals.process.cpu_cores, rate_factor)


def _scale(quantity: str, now: Signal, factor: float, controller: str = "") -> Iterator[Prediction]:
    if now.value:
        then = now.value * factor
        low, high = sorted((now.value, then))
        yield Prediction(
            quantity=quantity,
            unit=now.unit.value,
            now=now.value,
            then=then,
            low=low,
            high=high,
            method=_WORKERS_METHOD,
            controller=controller,
        )


def _from_qps(verdict: Diagnosis, advice: Advice) -> Iterator[Prediction]:
    knob, client = advice.qps, verdict.case.signals.client
    workers = advice.concurrency.value or verdict.case.signals.settings.concurrency.value
    wait, service = client.limiter_wait_seconds_mean.value, client.write_api_seconds_mean.value
    if knob.direction is not Direction.RAISE or not knob.value or not wait or workers is None or service is None:
        return
    then = min(wait, max(0.0, workers / knob.value - service))
    yield Prediction(
        quantity="limiter_wait_seconds_mean",
        unit="seconds",
        now=wait,
        then=then,
        low=0.0,
        high=wait,
        method=_LIMITER_METHOD,
    )
