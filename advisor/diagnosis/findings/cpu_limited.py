"""A CPU quota stops the operator."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import (
    EVEN,
    REMOTE,
    SLIGHT,
    USUAL_CALLS,
    Candidate,
    estimate_request_seconds,
    get_support,
)
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding, warning_at_least
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_value
from advisor.model.signal import Unit
from advisor.model.steps import AdvisedStep

_PAGE = Page(
    code=FindingCode.CPU_LIMITED,
    title="The CPU limit throttles the operator",
    decisions=(Decision("CPU is throttled", "raise the CPU limit"),),
    meaning=(
        "The container uses its whole CPU limit and the kernel stops it for part of each period. All workers stop at "
        "the same time, so the operator measures slow reconciles and slow requests. KubeRay's chart limits the "
        "operator to 0.1 cores."
    ),
    condition=(
        "CPU used is close to the limit and CFS throttled the container in many periods. Or the operator answers no "
        "scrape or loses its lease, while it is throttled in most of that time, uses its whole limit, or has just "
        "had its limit cut to less than half of what it used."
    ),
    refuted_by="CPU well below the limit, or few throttled periods.",
    what_to_do="Raise or remove the CPU limit, with room for the workers that the load needs.",
    what_not_to_do=(
        "Do not raise concurrency alone: more workers share the same CPU. Do not blame the API server's latency yet."
    ),
    rests_on=(
        "The kernel stops a group that has used its quota until the next period (torvalds/linux, "
        "`Documentation/scheduler/sched-bwc.rst`). The chart's limit is 100m (ray-project/kuberay, "
        "`helm-chart/kuberay-operator/values.yaml`)."
    ),
    thresholds=("cpu_used_ratio", "cpu_throttled_ratio", "idle_workers"),
)
_HALF_EXPLAINED = 0.4
"""A weight that is enough for a question, but not to put a finding by exclusion in doubt by itself."""
_SMALL_QUOTA_CORES = 0.2
"""A limit that any burst reaches. Assumed: twice that of KubeRay's chart, which 100 new RayClusters exhaust."""


def _examine(case: Case) -> Finding | None:
    if not causes.cpu_bound(case):
        return None
    process = case.signals.process
    shown = [evidence("CPU used", process.cpu_cores), evidence("CPU limit", process.cpu_limit_cores)]
    if case.signals.controllers:
        worst = case.longest_waiting or case.signals.controllers[0]
        shown += [
            evidence("CFS periods throttled", process.cpu_throttled_ratio),
            evidence("time throttled", process.cpu_throttled_seconds),
            evidence("queue wait, mean", worst.queue_wait_seconds_mean),
        ]
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO if case.idle else warning_at_least(case.harm),
        confidence=Confidence.HIGH if process.cpu_throttled_ratio.known else Confidence.MEDIUM,
        summary="The operator reaches its CPU limit and is stopped by the kernel, which stretches everything it does.",
        shown=tuple(shown),
        checks=(
            check(
                "Is the process only seldom stopped?",
                evidence("CFS periods throttled", process.cpu_throttled_ratio),
            ),
        ),
        next_steps=(AdvisedStep.RAISE_CPU.value,),
        lost_seconds=causes.cpu_share(case) * case.worker_bound_seconds,
    )


def describe_starvation(case: Case) -> Finding:
    """Return the finding for an operator that seems to be down, because its CPU limit hardly lets it run."""
    process = case.signals.process
    summary = "The operator gets too little CPU to answer scrapes or to renew its lease in time."
    if (resize := case.signals.cpu_resize) is not None:
        summary += f" Before its limit was changed, it used {format_value(resize.used_cores, Unit.CORES)}."
    return finding(
        case,
        _PAGE,
        confidence=Confidence.HIGH if process.cpu_throttled_ratio.known else Confidence.MEDIUM,
        summary=summary,
        shown=(
            evidence("CPU limit", process.cpu_limit_cores),
            evidence("CFS periods throttled", process.cpu_throttled_ratio),
        ),
        next_steps=("raise the operator's CPU limit",),
        lost_seconds=case.lost_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    if causes.cpu_bound(case) is not None:
        return None
    limit_cores = case.signals.process.cpu_limit_cores.value
    known = f"the CPU limit is {limit_cores:g} cores" if limit_cores else "CPU limit and use are not known"
    reason = f"{known}, and it is not known whether the process is throttled"
    weight = _weigh_suspicion(case, limit_cores)
    figures = ("process.cpu_throttled_ratio", "process.cpu_cores")
    return Candidate(_PAGE.code, weight, reason, figures, get_support(weight))


def _weigh_suspicion(case: Case, limit_cores: float | None) -> float:
    """Return how likely throttling is, by how much time of the reconciles lacks another explanation."""
    if causes.api_slow(case) and not causes.server_sheds_load(case):
        return EVEN  # both make requests look slow

    may_be_cpu = not case.seems_idle and not case.signals.external.call_seconds_mean.known
    are_reconciles_slow = estimate_request_seconds(case) >= case.thresholds.slow_write_seconds
    is_time_unexplained = may_be_cpu and _time_is_unexplained(case)
    if limit_cores is not None and may_be_cpu and (are_reconciles_slow or is_time_unexplained):
        return EVEN

    # There may be no limit at all, and a backlog is more often due to too few workers.
    is_slow_without_backlog = are_reconciles_slow and not case.backlogged and not case.seems_idle
    if is_time_unexplained or is_slow_without_backlog:
        return _HALF_EXPLAINED
    is_limit_small = limit_cores is not None and limit_cores <= _SMALL_QUOTA_CORES
    return SLIGHT if is_limit_small else REMOTE


def _time_is_unexplained(case: Case) -> bool:
    """Whether reconciles take long and known requests explain less than half of it."""
    request_seconds = case.signals.client.request_seconds_mean.value
    if request_seconds is None:
        return False
    long_seconds = USUAL_CALLS * case.thresholds.slow_write_seconds
    for controller in case.signals.controllers:
        work_seconds = controller.work_seconds_mean.or_else(0.0)
        explained_seconds = controller.api_calls_per_reconcile.or_else(USUAL_CALLS) * request_seconds
        if work_seconds >= long_seconds and explained_seconds < (1.0 - case.thresholds.external_share) * work_seconds:
            return True
    return False


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the CPU limit throttled the operator",
    excludes=(FindingCode.WORKERS_SATURATED, FindingCode.API_SERVER_SLOW, FindingCode.HEALTHY),
    suspect=_suspect,
    causal_order=30,
    fixed_by="cpu",
    is_bottleneck=True,
    keep_workers="the CPU quota stops all reconciles; raise it first and measure again",
    as_new_limit="the CPU quota is now the limit",
    is_about_waits=True,
)
