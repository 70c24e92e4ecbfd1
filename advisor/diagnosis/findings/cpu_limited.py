"""Finds an operator that the kernel throttles because it has used up its CPU limit.

The kernel gives a container its CPU limit in short periods (CFS periods). Once the container has used its part of a
period, all its threads stop until the next period. So every reconcile and every API request seems slow, and more
reconcile workers would only share the same CPU time.

Suppose that the limit is 0.1 cores, as in KubeRay's chart. The operator uses 0.095 cores, and is throttled in 60% of
the periods. If use and limit are known, the finding needs a use of `thresholds.cpu_used_ratio` of the limit and, if
throttling is measured, `thresholds.cpu_throttled_ratio` of throttled periods. If these are 80% and 25%, both are
reached, and the finding is made. With any use below 0.08 cores it would not be made, because short peaks can throttle a
process that has enough CPU. If the use or the limit is unknown, that share of throttled periods is enough by itself.
`causes.is_cpu_bound` has the whole condition.
"""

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
from advisor.diagnosis.rule import Decision, Page, Rule, Titles, check, evidence, finding, warning_at_least
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_value
from advisor.model.instructions import AdvisedInstruction
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit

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
        "had its limit cut to less than half of what it used. Or its liveness probe reads `/metrics`, which has "
        "series for each RayJob, and the limit makes that page too slow: the kubelet kills the operator again and "
        "again, or a quiet operator needs about half of the probe's timeout."
    ),
    refuted_by="CPU well below the limit, or few throttled periods.",
    what_to_do=(
        "Raise or remove the CPU limit, with room for the workers that the load needs. If `/metrics` was too slow for "
        "the probe, also delete finished RayJobs regularly; their logs are deleted with them."
    ),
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

KILLED_BY_PROBE = Titles(
    "The kubelet kills the operator, because its probe on /metrics times out",
    "the kubelet killed the operator, because its probe on /metrics timed out",
)
PROBABLY_KILLED_BY_PROBE = Titles(
    "The kubelet probably kills the operator, because /metrics is too slow for its probe",
    "the kubelet probably killed the operator, because /metrics was too slow for its probe",
)
NEAR_PROBE_TIMEOUT = Titles(
    "The operator is close to being killed by its liveness probe",
    "the operator was close to being killed by its liveness probe",
)
PROBE_TITLES = (KILLED_BY_PROBE, PROBABLY_KILLED_BY_PROBE, NEAR_PROBE_TIMEOUT)
"""The titles of the findings that `diagnosis.probes` makes."""

_WEAK_SIGN_WEIGHT = 0.4
"""The weight of CPU throttling as a possible cause if there is only a weak sign, such as slow reconciles without a
backlog in an operator whose CPU limit is unknown (`_weigh_suspicion`).

It is above `SLIGHT`, so the report can name the cause and ask for the CPU figures. It is below `engine._SERIOUS_DOUBT`,
at which open causes make the engine withhold a finding such as `workers-saturated`, so it cannot have that effect by
itself.
"""
_MAX_SMALL_LIMIT_CORES = 0.2
"""A CPU limit up to and including this size is so small that a burst of new objects probably reaches it. Assumed: it is
twice the limit in KubeRay's chart, which 100 new RayClusters exhaust.

If no figure points to CPU throttling, such a limit gives that possible cause the weight `SLIGHT` instead of `REMOTE`.
The limit alone never makes the finding.
"""


def _examine(case: Case) -> Finding | None:
    """Return the finding if the figures prove that the CPU limit throttles the operator; otherwise None.

    The finding is only information if the reconcile workers are known to be idle (`Case.idle`). Otherwise it is at
    least a warning, even if no object waits, and critical from a mean queue wait of `thresholds.wait_target_seconds`.
    The confidence is high if the share of throttled periods is known, and medium otherwise.
    """
    if not causes.is_cpu_bound(case):
        return None
    process = case.signals.process
    throttled_periods = evidence("CFS periods throttled", process.cpu_throttled_ratio)
    figures = [evidence("CPU used", process.cpu_cores), evidence("CPU limit", process.cpu_limit_cores)]
    if case.signals.controllers:
        controller = case.longest_waiting or case.signals.controllers[0]
        figures += [
            throttled_periods,
            evidence("time throttled", process.cpu_throttled_seconds),
            evidence("queue wait, mean", controller.queue_wait_seconds_mean),
        ]
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO if case.idle else warning_at_least(case.harm),
        confidence=Confidence.HIGH if process.cpu_throttled_ratio.known else Confidence.MEDIUM,
        summary="The operator reaches its CPU limit and is stopped by the kernel, which stretches everything it does.",
        shown=tuple(figures),
        checks=(check("Is the process only seldom stopped?", throttled_periods),),
        next_steps=(AdvisedInstruction.RAISE_CPU.value,),
        lost_seconds=causes.cpu_share(case) * case.worker_bound_seconds,
    )


def describe_starvation(case: Case) -> Finding:
    """Return the warning for an operator that seems to be down, because its CPU limit hardly lets it run.

    The caller has already decided that this is the cause, so nothing is checked here. If the limit was just changed and
    the earlier use is known, the summary also says how much CPU the operator used before the change.
    """
    process = case.signals.process
    summary = "The operator gets too little CPU to answer scrapes or to renew its lease in time."
    resize = case.signals.cpu_resize
    if resize is not None:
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
    """Return CPU throttling as a possible cause; None if the figures already prove it or rule it out."""
    if causes.is_cpu_bound(case) is not None:
        return None
    limit_cores = case.signals.process.cpu_limit_cores.value
    limit_text = f"the CPU limit is {limit_cores:g} cores" if limit_cores else "the CPU limit is not known"
    reason = f"{limit_text}, and it is not known whether the process is throttled"
    weight = _weigh_suspicion(case, limit_cores)
    deciding_figures = ("process.cpu_throttled_ratio", "process.cpu_cores")
    return Candidate(_PAGE.code, weight, reason, deciding_figures, get_support(weight))


def _weigh_suspicion(case: Case, limit_cores: float | None) -> float:
    """Return how likely CPU throttling is, from 0 to 1, if it is not measured. `limit_cores` is None if unknown.

    Reconciles are slow if they take at least `thresholds.slow_write_seconds` for each of their API requests. Their time
    is unexplained if they are long, and API requests explain little of it (`_has_unexplained_reconcile_time`). The
    first of these rules that applies decides.

    1. The API server seems to answer slowly (`causes.is_api_slow`), and does not shed load with 429: `EVEN`. A
       throttled process reads its answers late, so it measures the same slow API requests.
    2. The CPU limit is known, the workers are not idle, and no time of calls to other services is known. Reconciles are
       slow, or their time is unexplained: EVEN.
    3. The workers are not idle. Either the time of reconciles is unexplained and no time of calls to other services is
       known, or reconciles are slow although no object waits for a worker: `_WEAK_SIGN_WEIGHT`. This is less than EVEN
       because there may be no limit at all. Slow reconciles with a backlog do not count here, because too few workers
       are the commoner cause.
    4. Otherwise: `SLIGHT` for a limit of at most `_MAX_SMALL_LIMIT_CORES`, and `REMOTE` for a larger or unknown limit.
    """
    if causes.is_api_slow(case) and not causes.server_sheds_load(case):
        return EVEN

    may_time_go_to_cpu = not case.seems_idle and not case.signals.external.call_seconds_mean.known
    are_reconciles_slow = estimate_request_seconds(case) >= case.thresholds.slow_write_seconds
    is_time_unexplained = may_time_go_to_cpu and _has_unexplained_reconcile_time(case)
    has_sign_of_throttling = is_time_unexplained or (may_time_go_to_cpu and are_reconciles_slow)
    if limit_cores is not None and has_sign_of_throttling:
        return EVEN

    is_slow_without_backlog = are_reconciles_slow and not case.backlogged and not case.seems_idle
    if is_time_unexplained or is_slow_without_backlog:
        return _WEAK_SIGN_WEIGHT
    is_limit_small = limit_cores is not None and limit_cores <= _MAX_SMALL_LIMIT_CORES
    return SLIGHT if is_limit_small else REMOTE


def _has_unexplained_reconcile_time(case: Case) -> bool:
    """Whether a controller's reconciles are long, and API requests leave much of their time unexplained.

    Their mean must reach `USUAL_CALLS` times `thresholds.slow_write_seconds`, and more than `thresholds.external_share`
    of it must be unexplained. For example, five API requests of 0.02 s explain only 0.1 s of a reconcile that takes
    1 s. If the number of API requests in a reconcile is unknown, `USUAL_CALLS` are assumed. If the time of an API
    request is unknown, the answer is False.
    """
    request_seconds = case.signals.client.request_seconds_mean.value
    if request_seconds is None:
        return False
    min_long_seconds = USUAL_CALLS * case.thresholds.slow_write_seconds
    for controller in case.signals.controllers:
        reconcile_seconds = controller.work_seconds_mean.or_else(0.0)
        explained_seconds = controller.api_calls_per_reconcile.or_else(USUAL_CALLS) * request_seconds
        is_mostly_unexplained = explained_seconds < (1.0 - case.thresholds.external_share) * reconcile_seconds
        if reconcile_seconds >= min_long_seconds and is_mostly_unexplained:
            return True
    return False


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the CPU limit throttled the operator",
    special_titles=PROBE_TITLES,
    excludes=(FindingCode.WORKERS_SATURATED, FindingCode.API_SERVER_SLOW, FindingCode.HEALTHY),
    suspect=_suspect,
    causal_order=30,
    fixed_by=SettingName.CPU,
    is_bottleneck=True,
    keep_workers="the CPU quota stops all reconciles; raise it first and measure again",
    as_new_limit="the CPU quota is now the limit",
    is_about_waits=True,
)
