"""Whether calls to other services than the API server, such as Ray's dashboard, hold the workers."""

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes.cpu import cpu_bound
from advisor.diagnosis.causes.limiter import limiter_bound
from advisor.diagnosis.causes.long_reconciles import count_stuck_workers


def external_bound(case: Case) -> bool:
    """Whether controllers with external calls are busy and spend most of that time outside the API server."""
    if calls_never_end(case):
        return True

    callers_share = external_controllers_busy_share(case)
    are_callers_idle = callers_share <= 0 or callers_share * case.busy_workers < case.thresholds.idle_workers
    if are_callers_idle:
        return False

    # External time is what remains of the busy time, so it includes whatever else is not measured.
    is_stopped_time_unknown = cpu_bound(case) and not case.signals.process.cpu_throttled_seconds.known
    if is_stopped_time_unknown:
        return False
    external_share = case.signals.budget.external
    if external_share.known:
        certain_share = external_share.low or 0.0
        return certain_share >= case.thresholds.external_share * callers_share
    if cpu_bound(case) or limiter_bound(case) or _may_wait_in_limiter(case):
        return False
    return _are_slower_than_their_writes(case)


def _may_wait_in_limiter(case: Case) -> bool:
    """Whether the writes are enough to empty a bucket, in a release that does not show the waits for it."""
    qps, client = case.signals.settings.qps.value, case.signals.client
    if qps is None or qps <= 0.0 or client.limiter_wait_seconds_mean.known:
        return False
    return client.write_requests_per_second.at_least(qps)


def calls_never_end(case: Case) -> bool:
    """Whether reconciles with external calls never end, or most of these calls time out."""
    callers = case.external_controllers
    if any(count_stuck_workers(case, controller) >= 1.0 for controller in callers):
        return True
    reconciles_per_second = sum(controller.reconciles_per_second.or_else(0.0) for controller in callers)
    if reconciles_per_second <= 0.0:
        return False
    return case.signals.external.timeouts_per_second.at_least(case.thresholds.external_share * reconciles_per_second)


def external_controllers_busy_share(case: Case) -> float:
    """Return the share of busy worker time of controllers with external calls."""
    if case.busy_seconds <= 0:
        return 0.0
    return _sum_callers_busy_seconds(case) / case.busy_seconds


def _sum_callers_busy_seconds(case: Case) -> float:
    return sum(controller.busy_worker_seconds.or_else(0.0) for controller in case.external_controllers)


def _are_slower_than_their_writes(case: Case) -> bool:
    """Whether even slow writes and all CPU time cannot explain the busy time of controllers with external calls."""
    client = case.signals.client
    writes_per_second = client.write_requests_per_second.value
    if writes_per_second is None:
        return False
    # If the writes of other controllers are seen to be slower still, theirs are too: all go to the same server.
    seconds_per_write = max(
        case.thresholds.slow_write_seconds,
        client.inferred_write_seconds_mean.or_else(0.0),
        case.update_seconds.or_else(0.0),
    )
    writing_seconds = writes_per_second * case.signals.window.seconds * seconds_per_write
    explained_seconds = writing_seconds + case.signals.process.cpu_seconds.or_else(0.0)
    return explained_seconds < (1.0 - case.thresholds.external_share) * _sum_callers_busy_seconds(case)
