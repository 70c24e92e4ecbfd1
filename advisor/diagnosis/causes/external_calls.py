"""Whether the workers wait for services other than the API server, such as Ray's dashboard.

No metric of the operator times these external calls. Their time is what remains of the workers' busy time after API
requests, the rate limiter and CPU. Only some controllers make such calls; this module calls them the callers. In
KubeRay, they are the controllers of RayJobs and RayServices.

Suppose that the callers are busy for 400 s in an episode. The operator makes 500 writes whose time is not measured, and
uses 20 s of CPU. Even at a slow 0.1 s for each write, writes and CPU explain only 70 s. So the callers must have spent
the other 330 s in external calls. These calls are a cause if they take `thresholds.external_share` of the callers'
time. That conclusion is not drawn if the CPU limit or the rate limiter may explain the time. `is_external_bound` has
the details, and also covers calls that hang or time out.
"""

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes.cpu import is_cpu_bound
from advisor.diagnosis.causes.limiter import is_limiter_bound
from advisor.diagnosis.causes.long_reconciles import count_stuck_workers


def is_external_bound(case: Case) -> bool:
    """Whether the controllers that call other services, such as Ray's dashboard, spend most of their time on that.

    True if their calls hang or mostly time out. Otherwise these controllers must keep at least
    `thresholds.idle_workers` workers busy, and at least `thresholds.external_share` of their busy time must certainly
    be neither API requests nor CPU. The result is False if that cannot be shown, for example because an unmeasured wait
    for the CPU limit or in the rate limiter may explain the time.
    """
    if calls_never_end(case):
        return True

    callers_share = external_controllers_busy_share(case)
    are_callers_idle = callers_share <= 0 or callers_share * case.busy_workers < case.thresholds.idle_workers
    if are_callers_idle:
        return False

    # The time of external calls is what remains of the busy time, so it includes everything that is not measured. If
    # the CPU limit stops the process for an unknown time, that time would be mistaken for external calls.
    is_throttled_for_unknown_time = is_cpu_bound(case) and not case.signals.process.cpu_throttled_seconds.known
    if is_throttled_for_unknown_time:
        return False
    external_share = case.signals.budget.external
    if external_share.known:
        certain_share = external_share.low or 0.0
        return certain_share >= case.thresholds.external_share * callers_share
    if is_cpu_bound(case) or is_limiter_bound(case) or _may_wait_unseen_in_limiter(case):
        return False
    return _is_callers_time_unexplained(case)


def _may_wait_unseen_in_limiter(case: Case) -> bool:
    """Whether the operator writes at least as often as QPS allows, and does not measure the wait in its rate limiter.

    False if QPS is unknown, or is not a positive number.
    """
    qps = case.signals.settings.qps.value
    client = case.signals.client
    if qps is None or qps <= 0.0 or client.limiter_wait_seconds_mean.known:
        return False
    return client.write_requests_per_second.at_least(qps)


def calls_never_end(case: Case) -> bool:
    """Whether calls to services other than the API server hang or mostly time out.

    They hang if a controller that makes such calls has a worker whose reconcile neither ends nor makes progress. They
    mostly time out if there are at least `thresholds.external_share` timeouts for each reconcile of those controllers.
    Timeouts do not count if no reconcile of those controllers is known to end.
    """
    callers = case.external_controllers
    if any(count_stuck_workers(case, controller) >= 1.0 for controller in callers):
        return True
    reconciles_per_second = sum(controller.reconciles_per_second.or_else(0.0) for controller in callers)
    if reconciles_per_second <= 0.0:
        return False
    return case.signals.external.timeouts_per_second.at_least(case.thresholds.external_share * reconciles_per_second)


def external_controllers_busy_share(case: Case) -> float:
    """Return the share of all busy worker time that belongs to the controllers which call other services.

    All their busy time counts, not only the time of those calls. The result is 0 if no worker was busy.
    """
    if case.busy_seconds <= 0:
        return 0.0
    return _sum_callers_busy_seconds(case) / case.busy_seconds


def _sum_callers_busy_seconds(case: Case) -> float:
    return sum(controller.busy_worker_seconds.or_else(0.0) for controller in case.external_controllers)


def _is_callers_time_unexplained(case: Case) -> bool:
    """Whether writes and CPU leave more than `thresholds.external_share` of the callers' busy time unexplained.

    To be safe, all of the operator's writes and all its CPU time are counted for the controllers that call other
    services, and each write is taken to need `thresholds.slow_write_seconds`, or longer if other figures show slower
    writes. An unknown CPU time counts as 0. False if the number of writes is unknown.
    """
    client = case.signals.client
    writes_per_second = client.write_requests_per_second.value
    if writes_per_second is None:
        return False
    # All writes go to the same API server. So if other figures show writes that take more than 0.1 s, the writes of
    # these controllers take that long too.
    seconds_per_write = max(
        case.thresholds.slow_write_seconds,
        client.inferred_write_seconds_mean.or_else(0.0),
        case.update_seconds.or_else(0.0),
    )
    writing_seconds = writes_per_second * case.signals.window.seconds * seconds_per_write
    explained_seconds = writing_seconds + case.signals.process.cpu_seconds.or_else(0.0)
    return explained_seconds < (1.0 - case.thresholds.external_share) * _sum_callers_busy_seconds(case)
