"""The operator runs into its memory limit."""

import math

from advisor.diagnosis.candidates import EVEN, LIKELY, SLIGHT, Candidate, Support, get_support
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import CHART_MEMORY_LIMIT_BYTES
from advisor.model.advice import Direction, KnobAdvice, keep_setting
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.formatting import format_value
from advisor.model.inputs.policy import Policy
from advisor.model.steps import AdvisedStep

_PAGE = Page(
    code=FindingCode.MEMORY_LIMITED,
    title="The operator runs into its memory limit",
    decisions=(Decision("OOM kills", "raise the memory limit", concurrency="keep or lower"),),
    meaning=(
        "The operator's working set is close to its memory limit, or the kernel has already killed it for memory. Each "
        "kill restarts it and puts every object into the queue. KubeRay caches every Pod of the watched namespaces "
        "before 1.7, and every Secret from 1.6 on; each busy worker needs memory for the objects it works on."
    ),
    condition="Out-of-memory kills, in metrics or in the status of its Pod, or a working set close to the limit.",
    refuted_by="A working set well below the limit and restarts for other reasons (lease lost, probes).",
    what_to_do=(
        "Raise the memory limit, or narrow what is cached with `watchNamespace`; upgrade to 1.7, which caches only "
        "Pods of Ray clusters. Where many workers are busy, fewer workers need less memory."
    ),
    what_not_to_do="Do not raise concurrency: each busy worker needs memory of its own.",
    rests_on=(
        "Memory grows with the number of Pods in the cache (ray-project/kuberay, "
        "`benchmark/memory_benchmark/memory_benchmark.md`). From 1.7 on the cache selects Ray's Pods by label "
        "(ray-project/kuberay, `ray-operator/internal/managercache/cache.go`)."
    ),
    thresholds=("memory_used_ratio",),
)
_NEAR_RATIO = 0.8
"""Used share of the limit from which a peak between two readings may have exceeded it. Assumed."""
_FIGURES = ("process.oom_kills", "process.memory_bytes")
_KEEP_WORKERS = "each busy reconcile worker needs memory of its own; raise the memory limit first"


def _examine(case: Case) -> Finding | None:
    process = case.whole.process
    killed = process.oom_kills.at_least(1.0)
    limit, used = process.memory_limit_bytes.value, process.memory_bytes.value
    if killed:
        severity = Severity.CRITICAL
        summary = "The kernel kills the operator for memory; each restart puts every object into the queue again."
    elif limit and used is not None and used >= case.thresholds.memory_used_ratio * limit:
        severity = Severity.WARNING
        summary = "The operator's working set is close to its memory limit; a burst may get it killed."
    else:
        return None
    return finding(
        case,
        _PAGE,
        severity=severity,
        summary=summary,
        shown=(
            evidence("memory used", process.memory_bytes),
            evidence("memory limit", process.memory_limit_bytes),
            evidence("out-of-memory kills", process.oom_kills),
            evidence("restarts", process.restarts),
        ),
        checks=(
            check(
                "Do the restarts have another reason?",
                evidence("lease errors an hour", process.lease_errors_per_hour),
                refuted=False if killed else None,
                cause=FindingCode.NOT_LEADER,
            ),
        ),
        next_steps=(AdvisedStep.RAISE_MEMORY.value,),
        lost_seconds=case.lost_seconds if killed else 0.0,
    )


def _suspect(case: Case) -> Candidate | None:
    process = case.signals.process
    limit, used = process.memory_limit_bytes.value, process.memory_bytes.value
    if process.oom_kills.known:
        return None
    if limit and used is not None:
        if used < _NEAR_RATIO * limit:
            return None
        weight, reason = LIKELY, f"{used / limit:.0%} of the memory limit is in use, and a peak may exceed it"
    elif case.signals.absent_series and not case.signals.controllers:
        weight, reason = EVEN, "no controller has any series, as if the process never started to work"
    elif process.restarts.at_least(1.0) and not _is_usual_restart(case):
        weight, reason = EVEN, "a kill for memory is a common reason for restarts"
    elif limit and limit < CHART_MEMORY_LIMIT_BYTES and case.signals.profile.is_kuberay and not case.waiting_is_known:
        reason = f"the memory limit of {format_value(limit, 'bytes')} is below that of KubeRay's chart"
        return Candidate(_PAGE.code, LIKELY, reason, _FIGURES, Support.SETTING)
    elif process.memory_limit_bytes.known:
        weight, reason = SLIGHT, "there is a limit, and use is not known"
    else:
        return None
    return Candidate(_PAGE.code, weight, reason, _FIGURES, get_support(weight))


def _is_usual_restart(case: Case) -> bool:
    """Whether samples show few restarts and a working operator, as after a rollout or the drain of its node."""
    return case.scrapes is not None and not case.keeps_restarting and case.waiting_is_known


def _lower_workers(case: Case, current: float | None, policy: Policy) -> KnobAdvice:
    """Advise no more workers than the load needs after a kill for memory."""
    busy = max((controller.busy_workers_mean.or_else(0.0) for controller in case.signals.controllers), default=0.0)
    needed = math.ceil(busy / policy.target_utilisation - 1e-9)  # a rounding error must not add a worker
    killed = case.whole.process.oom_kills.at_least(1.0)
    if not killed or current is None or needed <= 1 or needed >= current:
        return keep_setting(current, _KEEP_WORKERS)
    reason = f"the load needs {needed} reconcile workers; at peaks all {current:.0f} need memory at the same time"
    return KnobAdvice(direction=Direction.LOWER, current=current, value=float(needed), reason=reason)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator ran into its memory limit",
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=20,
    fixed_by="memory",
    forbids_more_workers=True,
    keep_workers=_KEEP_WORKERS,
    lower_workers=_lower_workers,
)
