"""Whether the CPU limit of its container holds the operator back."""

from advisor.diagnosis.case import Case

_SMALLEST_LIMIT_CORES = 0.1
"""The CPU limit in KubeRay's chart. It is assumed that nobody sets a smaller one."""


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


def cpu_share(case: Case) -> float:
    """Return the largest share of busy worker time that CPU and its limit explain; all of it if unknown."""
    largest_share = case.signals.budget.cpu.high
    is_stopped_time_known = case.signals.process.cpu_throttled_seconds.known
    if largest_share is None or not is_stopped_time_known:
        return 1.0
    return largest_share
