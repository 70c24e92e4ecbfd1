"""Whether the CPU limit of its container holds the operator back."""

from advisor.diagnosis.case import Case
from advisor.model.reason import ReasonKind

SIGNS_OF_SLOWNESS = (ReasonKind.LEASE_LOST, ReasonKind.API_UNREACHABLE)
"""What an operator states when it gets too little CPU to finish its API requests before their deadlines."""
_SMALLEST_LIMIT_CORES = 0.1
"""The CPU limit in KubeRay's chart. It is assumed that nobody sets a smaller one."""
_MOST = 0.5


def cpu_bound(case: Case) -> bool | None:
    """Whether a CPU limit stops the process: high use and many throttled periods."""
    process, thresholds = case.signals.process, case.thresholds
    limit_cores = process.cpu_limit_cores.value
    used_cores = process.cpu_cores.value

    has_no_limit = limit_cores == 0.0
    is_seldom_throttled = process.cpu_throttled_ratio.below(thresholds.cpu_throttled_ratio)
    if has_no_limit or is_seldom_throttled:
        return False

    # Short peaks throttle also a process that uses little of its limit, so use decides before throttled periods do.
    if used_cores is not None and limit_cores is not None:
        return used_cores >= thresholds.cpu_used_ratio * limit_cores

    is_often_throttled = process.cpu_throttled_ratio.known
    if is_often_throttled:
        return True

    fits_any_limit = process.cpu_cores.below(thresholds.cpu_used_ratio * _SMALLEST_LIMIT_CORES)
    return False if fits_any_limit else None


def is_starved_of_cpu(case: Case) -> bool:
    """Whether the CPU limit stops an operator that seems to be down in most of the time.

    A process with too little CPU may be too slow to answer a scrape or to renew its lease. But a process that is really
    down uses no CPU, so the kubelet counts no throttled period. A watcher does not read the kubelet. It knows the CPU
    use only when the operator answers again, and until then only whether the limit was just cut far below that use.
    """
    share = case.signals.throttled_time_share
    if share is not None:
        return share > _MOST
    resize = case.signals.cpu_resize
    was_cut_below_use = resize is not None and 0.0 < resize.limit_cores < _MOST * resize.used_cores
    return was_cut_below_use or cpu_bound(case) is True


def cpu_share(case: Case) -> float:
    """Return the largest share of busy worker time that CPU and its limit explain; all of it if unknown."""
    largest_share = case.signals.budget.cpu.high
    is_stopped_time_known = case.signals.process.cpu_throttled_seconds.known
    if largest_share is None or not is_stopped_time_known:
        return 1.0
    return largest_share
