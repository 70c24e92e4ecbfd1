"""Whether the CPU limit of its container holds the operator back.

The kernel gives a container its CPU quota in periods, usually of 100 ms. Once the quota of a period is used up, the
whole process is stopped until the next period, and that period counts as throttled.

Throttled periods alone prove little, because short peaks also throttle a process that is mostly idle. Suppose that the
limit is 0.5 cores, most periods are throttled, and `thresholds.cpu_used_ratio` is 80%. If the operator uses 0.45 cores,
which is 90% of the limit, the limit holds it back. If it uses 0.1 cores, the limit does not. If fewer than
`thresholds.cpu_throttled_ratio` of the periods are throttled, the limit does not hold the operator back whatever the
use is. `is_cpu_bound` also covers unknown figures.
"""

from advisor.diagnosis.case import Case
from advisor.model.reason import ReasonKind

SIGNS_OF_SLOWNESS = (ReasonKind.LEASE_LOST, ReasonKind.API_UNREACHABLE)
"""The failures that an operator states when it gets too little CPU to finish its API requests before their deadlines.
If the CPU limit starves the operator, these failures are only its symptoms."""
_MIN_LIMIT_CORES = 0.1
"""The smallest CPU limit that an operator is assumed to have when its real limit is unknown. It is the limit in
KubeRay's chart. So if the throttled periods are unknown too, a use below `thresholds.cpu_used_ratio` of this limit
rules out that the limit holds the operator back."""
_STARVED_TIME_SHARE = 0.5
"""An operator that seems to be down, or has lost its lease, counts as starved of CPU if it is throttled for more than
this share of the time."""
_STARVED_LIMIT_SHARE = 0.5
"""An operator counts as starved of CPU if its limit was just cut to less than this share of what it used before. This
applies only if the throttled time is unknown, as it is without the kubelet's metrics. A limit that was removed is no
cut."""


def is_cpu_bound(case: Case) -> bool | None:
    """Whether the operator's CPU limit holds it back; None if the figures leave that open.

    False if there is no limit, or if fewer than `thresholds.cpu_throttled_ratio` of the CPU periods are throttled.
    Otherwise, if both the use and the limit are known, the answer is whether the operator uses at least
    `thresholds.cpu_used_ratio` of its limit. If either is unknown, `thresholds.cpu_throttled_ratio` or more throttled
    periods give True, however low the use is. If the throttled periods are unknown too, a use below
    `thresholds.cpu_used_ratio` of `_MIN_LIMIT_CORES` gives False, because any realistic limit allows that, and anything
    else gives None.
    """
    process = case.signals.process
    thresholds = case.thresholds
    limit_cores = process.cpu_limit_cores.value
    used_cores = process.cpu_cores.value

    has_no_limit = limit_cores == 0.0
    is_seldom_throttled = process.cpu_throttled_ratio.below(thresholds.cpu_throttled_ratio)
    if has_no_limit or is_seldom_throttled:
        return False

    # Short peaks also throttle a process that uses little of its limit, so the use counts more than throttled periods.
    if used_cores is not None and limit_cores is not None:
        return used_cores >= thresholds.cpu_used_ratio * limit_cores

    is_often_throttled = process.cpu_throttled_ratio.known  # a low ratio has returned above
    if is_often_throttled:
        return True

    can_fit_any_limit = process.cpu_cores.below(thresholds.cpu_used_ratio * _MIN_LIMIT_CORES)
    return False if can_fit_any_limit else None


def is_starved_of_cpu(case: Case) -> bool:
    """Whether an operator that seems to be down is in fact running, but is stopped by its CPU limit most of the time.

    A process with too little CPU may be too slow to answer a scrape or to renew its lease. A process that is really
    down uses no CPU, and so is never throttled. So if the kubelet's metrics are known, the answer is whether the
    operator was throttled for more than `_STARVED_TIME_SHARE` of the time.

    The watcher does not read the kubelet, and learns the CPU use only when the operator answers again. Without the
    kubelet's metrics, the answer is therefore True if the limit was just cut to less than `_STARVED_LIMIT_SHARE` of the
    earlier use, or if the other CPU figures prove that the limit binds.
    """
    throttled_time_share = case.signals.throttled_time_share
    if throttled_time_share is not None:
        return throttled_time_share > _STARVED_TIME_SHARE
    resize = case.signals.cpu_resize
    was_cut_below_use = resize is not None and 0.0 < resize.limit_cores < _STARVED_LIMIT_SHARE * resize.used_cores
    return was_cut_below_use or is_cpu_bound(case) is True


def cpu_share(case: Case) -> float:
    """Return the largest share of the workers' busy time that computing and being throttled can have taken together.

    If the CPU time or the throttled time is unknown, nothing bounds that share, and the result is 1.
    """
    largest_share = case.signals.budget.cpu.high
    is_throttled_time_known = case.signals.process.cpu_throttled_seconds.known
    if largest_share is None or not is_throttled_time_known:
        return 1.0
    return largest_share
