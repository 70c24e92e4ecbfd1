"""Finds the request time when no series shows the wait in the client limiter.

client-go's token bucket lets a burst pass without a wait, then one request each 1 / QPS. So Pods that were created
while the bucket had tokens show the time of a request, and all later ones may show the limiter.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

# Up to this share of Pods that may have waited, the limiter is negligible.
_SMALL_SHARE = 0.1
# The median of fewer intervals is mostly noise.
_MIN_INTERVALS = 5


@dataclass(frozen=True, slots=True)
class HiddenLimiter:
    """What the creation times of Pods show about a limiter that has no series."""

    is_limiting: bool  # whether more than a few Pods may have waited for it
    request_seconds: float | None  # median time to create a Pod without that wait; None for too few such Pods
    burst_end_seconds: float = 0.0  # creation of the last Pod without that wait, before the first with it
    # `request_seconds` in the part of the burst after the last new cluster, when users' writes no longer slow it.
    quiet_request_seconds: float | None = None


def find_hidden_limiter(
    created: Sequence[tuple[str, float]],
    qps: float,
    burst: int,
    *,
    was_idle: bool,
    last_arrival_seconds: float = math.inf,
) -> HiddenLimiter:
    """Replay the token bucket of Pods along their creations.

    Args:
        created: cluster and time in seconds of each Pod, in order of time.
        qps: refill rate of the bucket; zero or less for no limiter.
        burst: capacity of the bucket.
        was_idle: whether nothing was being created before, so that the bucket was full.
        last_arrival_seconds: when the last cluster was created.
    """
    if qps <= 0.0 or not created:
        return HiddenLimiter(is_limiting=False, request_seconds=None)
    start = created[0][1]
    balance, last = float(burst), start
    if not was_idle:
        # Only requests beyond the refill rate prove that there were tokens.
        balance = min(balance, max(count - qps * (time - start) for count, (_, time) in enumerate(created, 1)))
    previous: dict[str, float] = {}
    free, quiet, waited, burst_end = [], [], 0, start
    for cluster, time in created:
        # A request that passed found a token.
        balance = max(0.0, min(float(burst), balance + qps * (time - last)) - 1.0)
        last = time
        if cluster in previous:
            # A worker creates one Pod after another: the request was made no earlier than the previous Pod appeared.
            seconds = time - previous[cluster]
            if balance >= qps * seconds:
                free.append(seconds)
                # After the burst, the few that seem not to have waited may be watch events that came in a batch.
                if not waited and previous[cluster] > last_arrival_seconds:
                    quiet.append(seconds)
                burst_end = burst_end if waited else time
            else:
                waited += 1
        previous[cluster] = time
    return HiddenLimiter(
        is_limiting=waited > _SMALL_SHARE * (waited + len(free)),
        request_seconds=_find_median(free),
        burst_end_seconds=burst_end,
        quiet_request_seconds=_find_median(quiet),
    )


def _find_median(intervals: Sequence[float]) -> float | None:
    return median(intervals) if len(intervals) >= _MIN_INTERVALS else None
