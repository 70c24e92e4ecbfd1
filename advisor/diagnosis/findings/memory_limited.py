"""Finds an operator that the kernel has killed for lack of memory, or that is close to its memory limit.

A kill restarts the operator, and the new process has to reconcile every object again. So one kill makes the finding
critical. It counts wherever it lies in the observation, even outside the episode that is being diagnosed.

Without a kill, the finding is a warning if the operator uses at least `thresholds.memory_used_ratio` of its limit.
Suppose that this is 90%. With the limit of 512 MiB in KubeRay's chart, a working set of 470 MiB (92%) gives a warning,
and 450 MiB (88%) gives no finding.
"""

import math

from advisor.diagnosis.candidates import EVEN, LIKELY, SLIGHT, Candidate, Support
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import CHART_MEMORY_LIMIT_BYTES
from advisor.model.advice import Direction, KnobAdvice, keep_setting
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.formatting import format_value
from advisor.model.handover import StartKind
from advisor.model.inputs.policy import Policy
from advisor.model.instructions import AdvisedInstruction
from advisor.model.setting_table import SettingName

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

_MIN_SUSPICIOUS_USED_RATIO = 0.8
"""If it is unknown whether the operator was killed, memory is a likely cause from this used share of the limit. The use
may then have exceeded the limit between two readings. If the use is known to be below this share, memory is no possible
cause, even after a restart. The number is assumed."""
_ROUNDING_TOLERANCE = 1e-9
"""Subtracted before a number of workers is rounded up. In floating point, 2.1 / 0.7 is slightly above 3, which would
otherwise become 4 workers."""
_DECIDING_FIGURES = ("process.oom_kills", "process.memory_bytes")
_KEEP_WORKERS = "each busy reconcile worker needs memory of its own; raise the memory limit first"


def _examine(case: Case) -> Finding | None:
    """Return a critical finding after a kill for memory, a warning from `thresholds.memory_used_ratio`, or else None.

    The figures are those of the whole observation, not only of this episode. A kill counts whatever the use is. There
    is no warning if the container has no limit, or if the limit or the use is unknown.
    """
    process = case.whole.process
    was_killed = process.oom_kills.at_least(1.0)
    limit_bytes = process.memory_limit_bytes.value
    if was_killed:
        severity = Severity.CRITICAL
        summary = "The kernel kills the operator for memory; each restart puts every object into the queue again."
    elif limit_bytes and process.memory_bytes.at_least(case.thresholds.memory_used_ratio * limit_bytes):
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
                refuted=False if was_killed else None,
                cause=FindingCode.NOT_LEADER,
            ),
        ),
        next_steps=(AdvisedInstruction.RAISE_MEMORY.value,),
        lost_seconds=case.lost_seconds if was_killed else 0.0,
    )


def _suspect(case: Case) -> Candidate | None:
    """Return the memory limit as a possible cause; None if the number of kills for memory is known, even if it is 0.

    If both the limit and the use are known, they decide: the cause is likely from `_MIN_SUSPICIOUS_USED_RATIO` of the
    limit, and the result is None below that. If either is unknown, or the container has no limit,
    `_suspect_from_indirect_signs` decides.
    """
    process = case.signals.process
    if process.oom_kills.known:
        return None
    limit_bytes = process.memory_limit_bytes.value
    used_bytes = process.memory_bytes.value
    if not limit_bytes or used_bytes is None:
        return _suspect_from_indirect_signs(case)
    if used_bytes < _MIN_SUSPICIOUS_USED_RATIO * limit_bytes:
        return None
    reason = f"{used_bytes / limit_bytes:.0%} of the memory limit is in use, and a peak may exceed it"
    return Candidate(_PAGE.code, LIKELY, reason, _DECIDING_FIGURES)


def _suspect_from_indirect_signs(case: Case) -> Candidate | None:
    """Return the memory limit as a possible cause, if the memory use cannot be compared with the limit.

    The first of these rules that applies decides.

    1. Core series are known to be missing, and there is no figure of any controller, as if the process died before it
       started to work: weight EVEN.
    2. The operator has restarted, and that does not look like a rollout or a node drain (`_is_usual_restart`): EVEN.
    3. KubeRay has a limit, which is less than that of its chart (`CHART_MEMORY_LIMIT_BYTES`), and the queue wait is
       unknown: LIKELY.
    4. The container has a limit: SLIGHT.
    5. The limit is unknown, or it is 0, which means that there is no limit: None.
    """
    signals = case.signals
    if signals.absent_series and not signals.controllers:
        reason = "no controller has any series, as if the process never started to work"
        return Candidate(_PAGE.code, EVEN, reason, _DECIDING_FIGURES)
    if signals.process.restarts.at_least(1.0) and not _is_usual_restart(case):
        return Candidate(_PAGE.code, EVEN, "a kill for memory is a common reason for restarts", _DECIDING_FIGURES)

    limit_bytes = signals.process.memory_limit_bytes.value
    if not limit_bytes:
        return None
    is_below_chart = signals.profile.is_kuberay and limit_bytes < CHART_MEMORY_LIMIT_BYTES
    if is_below_chart and not case.waiting_is_known:
        reason = f"the memory limit of {format_value(limit_bytes, 'bytes')} is below that of KubeRay's chart"
        return Candidate(_PAGE.code, LIKELY, reason, _DECIDING_FIGURES, Support.SETTING)
    return Candidate(_PAGE.code, SLIGHT, "there is a limit, and use is not known", _DECIDING_FIGURES, Support.NONE)


def _is_usual_restart(case: Case) -> bool:
    """Whether a restart looks like a rollout or the drain of the operator's node, and not like a crash.

    That needs samples of the metrics with fewer than `MANY_RESTARTS` restarts in the whole observation, and with a
    known queue wait. That wait may be the old process's, so the new one must not have stalled in its handover. For a
    facts file, a saved scrape or a log alone, the answer is always False.
    """
    has_samples = case.scrapes is not None
    restarts = (handover for handover in case.signals.handovers if handover.kind is StartKind.RESTART)
    has_stalled = any(restart.has_stalled(case.whole.window.end) for restart in restarts)
    return has_samples and case.waiting_is_known and not (case.keeps_restarting or has_stalled)


def _lower_workers(case: Case, current_workers: float | None, policy: Policy) -> KnobAdvice:
    """After a kill for memory, recommend only as many reconcile workers as the load needs, since each needs memory.

    Workers are planned to be `policy.target_utilisation` busy. If that is 70%, and the busiest controller keeps 2.1 of
    its 20 workers busy on average, 3 workers are recommended. The setting is kept if there was no kill, if the present
    number is unknown, if the load needs all present workers, or if it needs at most one worker.
    """
    busy_workers = max(
        (controller.busy_workers_mean.or_else(0.0) for controller in case.signals.controllers), default=0.0
    )
    needed_workers = math.ceil(busy_workers / policy.target_utilisation - _ROUNDING_TOLERANCE)
    was_killed = case.whole.process.oom_kills.at_least(1.0)
    if not was_killed or current_workers is None:
        return keep_setting(current_workers, _KEEP_WORKERS)
    if needed_workers <= 1 or needed_workers >= current_workers:
        return keep_setting(current_workers, _KEEP_WORKERS)
    reason = (
        f"the load needs {needed_workers} reconcile workers; "
        f"at peaks all {current_workers:.0f} need memory at the same time"
    )
    return KnobAdvice(direction=Direction.LOWER, current=current_workers, value=float(needed_workers), reason=reason)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the operator ran into its memory limit",
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=20,
    fixed_by=SettingName.MEMORY,
    forbids_more_workers=True,
    keep_workers=_KEEP_WORKERS,
    lower_workers=_lower_workers,
)
