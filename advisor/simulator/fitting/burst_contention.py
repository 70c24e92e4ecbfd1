"""Finds how the API server slows down under load, from the first seconds of one operating point.

The server has more to do while users create their clusters, or while a throttled client's burst lasts. The time
afterwards shows the same server with less load.
"""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import fmean, median, quantiles

from advisor.model.inputs.demand_trace import PodTimes
from advisor.simulator.fitting.hidden_limiter import HiddenLimiter

MIN_STARTERS = 4
"""Pods that kwok starts at the same time, on all its nodes together (podPlayStageParallelism)."""
# A Pod that runs within the time of this many writes has no containers: kwok simulates its node.
_KWOK_START_WRITES = 3.0
# A quantile of fewer Pods is mostly noise.
_MIN_PODS = 5
# With many Pods even a small difference is significant, but caches and batches cause one too.
_MIN_SLOWDOWN = 0.25
_STANDARD_ERRORS = 2.0
# Below this utilisation even a serial server (M/M/1) does not slow down that much, so the cause is another.
_MIN_UTILISATION = _MIN_SLOWDOWN / (1.0 + _MIN_SLOWDOWN)
# Creation, binding, the scheduler's event and the status.
_WRITES_PER_POD = 4


@dataclass(frozen=True, slots=True)
class BurstContention:
    """The queues that a burst of requests caused."""

    end_seconds: float
    queue_seconds: float  # additional time of a request in the API server's queue
    quiet_bound_seconds: float  # time to bind a Pod without a queue: the mean of the quicker half after the burst
    quiet_running_seconds: float  # median time from bound to ready after the burst
    pod_starters: int | None  # Pods that could start at the same time; None if no limit shows


def find_burst_contention(limiter: HiddenLimiter, pods: PodTimes) -> BurstContention | None:
    """Compare the Pods of a throttled client's burst with the later ones; None if they show no queue.

    Two other writes show the queue, and the smaller figure counts. A status write has a bucket of its own, so it keeps
    the time of a request without load; but a webhook can make Pods slower than it. The scheduler's binding queues at
    the same server; but it can also wait for the scheduler.
    """
    if not (limiter.is_limiting and limiter.request_seconds and pods.status_seconds):
        return None
    during, after = _split(_list_bindings(pods), limiter.burst_end_seconds)
    if min(len(during), len(after)) < _MIN_PODS:
        return None
    # The upper quartile: the first Pods are bound before the queue has built up, the last ones while it drains.
    queue = min(limiter.request_seconds - pods.status_seconds, quantiles(during, n=4)[-1] - median(after))
    # Less than the time of one write can be the difference between a Pod and a status.
    return _make_contention(pods, limiter.burst_end_seconds, queue) if queue > median(after) else None


def find_arrival_contention(pods: PodTimes, arrival_seconds: Sequence[float]) -> BurstContention | None:
    """Compare the Pods up to the last new cluster with the later ones; None if they show no queue.

    Only for a client that is not throttled. Both its requests and the scheduler's must be slower, and the smaller
    figure counts: the API server is what they share.
    """
    end = max(arrival_seconds, default=0.0)
    during, after = _split(_list_bindings(pods), end)
    busy, quiet = _split(_list_requests(pods), end)
    # Arrivals are a burst if they end before most Pods are created.
    is_burst = len(after) >= max(_MIN_PODS, len(during))
    if not (is_burst and busy and quiet and _is_slower(during, after)):
        return None
    contention = _make_contention(pods, end, min(fmean(during) - fmean(after), fmean(busy) - fmean(quiet)))
    if contention is None or contention.queue_seconds <= _MIN_SLOWDOWN * fmean(after):
        return None
    write = contention.quiet_bound_seconds
    was_busy = (len(arrival_seconds) + _WRITES_PER_POD * len(during)) * write > _MIN_UTILISATION * end
    # If the later writes overlapped, the server handles several at a time or had a queue throughout.
    was_quiet = _WRITES_PER_POD * len(after) * write < pods.started[-1][0] - end
    return contention if was_busy and was_quiet else None


def _make_contention(pods: PodTimes, end_seconds: float, queue_seconds: float) -> BurstContention | None:
    bindings = sorted(_split(_list_bindings(pods), end_seconds)[1])
    quiet_bound = fmean(bindings[: len(bindings) // 2])
    if quiet_bound <= 0.0:
        return None
    running = median(ready - bound for created, bound, ready in pods.started if created > end_seconds)
    return BurstContention(end_seconds, queue_seconds, quiet_bound, running, infer_starters(median(bindings), running))


def infer_starters(bound_seconds: float | None, running_seconds: float | None) -> int | None:
    """Return how many Pods can start at the same time, from their times; None if no limit shows."""
    if bound_seconds is None or running_seconds is None:
        return None
    return MIN_STARTERS if running_seconds < _KWOK_START_WRITES * bound_seconds else None


def _list_bindings(pods: PodTimes) -> list[tuple[float, float]]:
    """Return when each Pod was created, and how long its binding took."""
    return [(created, bound - created) for created, bound, _ in pods.started]


def _list_requests(pods: PodTimes) -> list[tuple[float, float]]:
    """Return when each Pod was created, and how long after the previous one of its cluster."""
    previous: dict[str, float] = {}
    requests = []
    for cluster, created in pods.created:
        if cluster in previous:
            requests.append((created, created - previous[cluster]))
        previous[cluster] = created
    return requests


def _split(durations: Sequence[tuple[float, float]], end_seconds: float) -> tuple[list[float], list[float]]:
    """Return the durations up to a time, and those after it."""
    during = [duration for at, duration in durations if at <= end_seconds]
    return during, [duration for at, duration in durations if at > end_seconds]


def _is_slower(durations: Sequence[float], baseline: Sequence[float]) -> bool:
    """Return whether durations are longer than others beyond chance (Mann-Whitney U test)."""
    ordered = sorted(baseline)
    wins = sum(bisect_left(ordered, seconds) + bisect_right(ordered, seconds) for seconds in durations) / 2
    pairs = len(durations) * len(baseline)
    return wins - pairs / 2 > _STANDARD_ERRORS * math.sqrt(pairs * (len(durations) + len(baseline) + 1) / 12)
