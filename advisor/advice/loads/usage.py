"""Measures how much of each limit the operator used in one period: of its workers, QPS, CPU and the API server.

The formulas in `calculated_predictions.py` divide each setting by its use to find how much more work the setting
allows. The plain means would mislead them. A worker that waits for the client limiter looks busy, for example, although
it does nothing.

Suppose that 8 workers are always busy, but spend half of their time waiting for the client limiter. Every reconcile is
then *stretched* by a factor of 2, and the work really uses 8 / 2 = 4 workers. The limiter is full, so the work uses all
of QPS 100. More workers alone would thus gain nothing, while twice the QPS would let the same 8 workers do twice as
much.
"""

import math
from typing import Final

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.work import Purpose
from advisor.model.setting_table import SettingName
from advisor.model.signals import ControllerSignals

_MIN_LIMITER_SHARE: Final = 0.5
"""If the client limiter is proven to be the bottleneck but its waits are not measured, the workers are taken to spend
at least this share of their time waiting for it."""
_MAX_LIMITER_SHARE: Final = 0.99
"""The workers are taken to spend at most this share of their time in the client limiter. If they spent all of it there,
a reconcile would seem to need no time of its own, and its stretch would be a division by zero."""
_MAX_STOPPED_SHARE: Final = 0.75
"""The CPU quota is taken to stop the workers for at most this share of their time, even if nearly all CPU periods are
throttled. In a throttled period, the process still runs until it has used up its quota."""
_ASSUMED_THROTTLED_RATIO: Final = 0.5
"""If the CPU limit is the bottleneck but throttling is not measured, this share of the CPU periods counts as
throttled."""


def estimate_stretch(case: Case, workers: float) -> float:
    """Return the factor by which waits for the client limiter and the CPU quota lengthen a reconcile.

    It is 1 if neither holds the workers up, 2 if one of them takes half of the workers' time, and 4 if both do. The
    client limiter counts with at most `_MAX_LIMITER_SHARE` of the time and the CPU quota with at most
    `_MAX_STOPPED_SHARE`.
    """
    limiter_share = min(_MAX_LIMITER_SHARE, _estimate_limiter_share(case, workers))
    stopped_share = min(_MAX_STOPPED_SHARE, _estimate_stopped_share(case))
    return 1.0 / (1.0 - limiter_share) / (1.0 - stopped_share)


def _estimate_stopped_share(case: Case) -> float:
    """Return the share of their time in which the CPU quota stops the workers; 0 unless CPU is a bottleneck.

    It is the share of throttled CPU periods, times the share of the workers' busy time that CPU can have taken
    (`causes.cpu_share`). If throttling is not measured, `_ASSUMED_THROTTLED_RATIO` of the periods count as throttled.
    """
    if not causes.is_cpu_bound(case):
        return 0.0
    throttled_ratio = case.signals.process.cpu_throttled_ratio.or_else(_ASSUMED_THROTTLED_RATIO)
    return causes.cpu_share(case) * throttled_ratio


def _estimate_limiter_share(case: Case, workers: float) -> float:
    """Return the share of their time that the workers wait for the client limiter; 0 if nothing shows such waits.

    A measured share is returned even if the limiter is no bottleneck. Without a measurement, the result is 0 unless the
    limiter is proven to be the bottleneck. The share is then calculated from QPS, and is at least `_MIN_LIMITER_SHARE`.
    """
    signals = case.signals
    budget = signals.budget
    # If the CPU time is unknown, the estimate of the limiter's share is kept low to leave room for it. The upper end of
    # the estimate's range is used then.
    measured_share = budget.client_limiter.value if budget.cpu.known else budget.client_limiter.high
    if measured_share is not None:
        return measured_share
    if not causes.is_limiter_bound(case):
        return 0.0
    # Behind a full limiter, each worker sends QPS / workers API requests a second, and waits for the rest of the time.
    # With QPS 100, 8 workers and 25 ms for a write, a worker is served for 12.5 x 25 ms, or 31% of each second.
    write_seconds = signals.client.write_api_seconds_mean.or_else(case.thresholds.usual_write_seconds)
    served_share = write_seconds * signals.settings.values.get_limit(SettingName.QPS) / workers
    return max(_MIN_LIMITER_SHARE, 1.0 - served_share)


def measure_poll_share(case: Case, controller: ControllerSignals) -> float:
    """Return the share of a controller's mean reconcile that a poll itself is known to take.

    A poll asks Ray's dashboard, and writes nothing. But during a burst, the same controller also creates objects. If
    its mean reconcile then takes 500 ms at a full API server, and a poll takes 50 ms, the share is 0.1. The log times
    the polls. Metrics show only the time that API requests leave unexplained. A facts file describes no burst.
    """
    reconcile_seconds = controller.work_seconds_mean.value
    if case.scrapes is None or not reconcile_seconds:
        return 1.0
    share = _estimate_share_without_writes(case)
    work = case.signals.work.get(controller.controller)
    if work is not None and work.poll_count:
        poll_seconds = work.seconds.get(Purpose.POLLS, 0.0) / work.poll_count
        share = max(share, poll_seconds / reconcile_seconds)
    return min(1.0, max(0.0, share))


def _estimate_share_without_writes(case: Case) -> float:
    """Return the share of their time that the controllers which call other services spend outside API requests."""
    client = case.signals.client
    calling_seconds = sum(caller.busy_worker_seconds.or_else(0.0) for caller in case.external_controllers)
    if client.api_seconds.known and calling_seconds:
        busy_seconds = sum(controller.busy_worker_seconds.or_else(0.0) for controller in case.signals.controllers)
        request_seconds = client.api_seconds.or_else(0.0) + client.limiter_wait_seconds.or_else(0.0)
        return (busy_seconds - request_seconds) / calling_seconds
    # KubeRay before 1.7 does not time its API requests. Unless calls hang, each write may have taken a whole reconcile.
    reconciles_per_second = sum(caller.reconciles_per_second.or_else(0.0) for caller in case.external_controllers)
    if causes.calls_never_end(case) or not reconciles_per_second:
        return 1.0
    return 1.0 - client.write_requests_per_second.or_else(0.0) / reconciles_per_second


def measure_used_qps(case: Case, policy: Policy) -> float | None:
    """Return how much of its QPS the operator used in a period, in API requests a second.

    The client limiter has a separate bucket for each kind of object, so only the busiest kind counts. If the client
    limiter is the bottleneck, or if Pods are created at `policy.bucket_full_ratio` of QPS or more, the result is the
    whole QPS. The result is None if the client limiter is the bottleneck and its QPS is unknown.

    Otherwise the result is the rate of the busiest kind. For samples, but not for a facts file, the API requests that
    `--burst` lets pass are subtracted: 10 a second over 100 s with a burst of 200 give 8. The result is never below 0
    or above QPS.
    """
    signals = case.signals
    qps = signals.settings.values.get_limit(SettingName.QPS)
    pods_per_second = signals.demand.sustained_pods_per_second.or_else(0.0)
    is_bucket_full = causes.is_limiter_bound(case) or pods_per_second >= policy.bucket_full_ratio * qps
    if is_bucket_full:
        return None if qps == math.inf else qps

    requests_per_second = _estimate_busiest_bucket_rate(case, pods_per_second)
    if case.scrapes is not None:
        # A bucket starts with `--burst` tokens, so the first API requests of a period pass however quickly they come.
        # With a burst of 200 and a period of 100 s, 2 API requests a second need no QPS.
        requests_per_second -= (signals.settings.burst.value or 0.0) / signals.window.seconds
    return min(qps, max(0.0, requests_per_second))


def _estimate_busiest_bucket_rate(case: Case, pods_per_second: float) -> float:
    """Return the API requests a second for the kind of object that gets most.

    Metrics count API requests by HTTP method, not by kind. So the result is the larger of two rates: that of new Pods
    (or of all creations, if no Pods were counted), and that of all writes that are no creations. If the rate of
    creations is unknown, the result is the rate of all API requests, whatever ``pods_per_second`` is. If that rate is
    unknown too, the result is 0.
    """
    client = case.signals.client
    creations_per_second = client.post_requests_per_second.value
    if creations_per_second is None:
        return client.requests_per_second.or_else(0.0)
    other_writes_per_second = client.write_requests_per_second.or_else(0.0) - creations_per_second
    return max(pods_per_second or creations_per_second, other_writes_per_second)


def measure_used_cores(case: Case) -> float | None:
    """Return the cores that the operator used in a period, which are never more than its CPU limit.

    The mean use hides short peaks. So a known limit that throttled at least `thresholds.cpu_throttled_ratio` of the CPU
    periods counts as fully used, however low the mean was.

    If the use is not measured, the result is 0, unless CPU is the bottleneck. It is then the limit, or None if the
    limit is unknown too.
    """
    process = case.signals.process
    limit_cores = process.cpu_limit_cores.value or None  # a limit of 0 means that there is none
    is_often_throttled = process.cpu_throttled_ratio.at_least(case.thresholds.cpu_throttled_ratio)
    if limit_cores is not None and is_often_throttled:
        return limit_cores
    if process.cpu_cores.value is None:
        return limit_cores if causes.is_cpu_bound(case) else 0.0
    return min(process.cpu_cores.value, limit_cores or math.inf)


def estimate_max_server_speedup(case: Case) -> float | None:
    """Return the factor by which the API server could do more than it did; None if the data shows no such limit.

    The share of a write's time that is spent in the server's queue equals the server's utilisation. If a write takes
    300 ms, of which it queues for 100 ms, the server is a third full, and the result is 3. The result is at least 1.

    It is None if writes queued for less than the usual time of a write (`thresholds.usual_write_seconds`), or if there
    is only one worker, whose API requests never queue behind each other (`causes.has_single_worker`). It is also None
    if the time of a write is unknown, or if the data cannot show whether writes queued, as when the CPU limit or the
    client limiter distorts the times.
    """
    write_seconds = causes.write_seconds(case)
    if causes.is_congested(case) is None or causes.has_single_worker(case) or not write_seconds:
        return None
    queueing_seconds = case.queueing_seconds.or_else(0.0)
    if queueing_seconds < case.thresholds.usual_write_seconds:
        return None
    return max(1.0, write_seconds / queueing_seconds)
