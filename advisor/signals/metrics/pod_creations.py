"""Tells the creations of Pods from the operator's other creations, by the time that they take.

The client's metrics count Pods, Services and Events together as POST requests. But an admission webhook usually judges
only Pods. Behind a slow webhook, the histogram of POST durations therefore has two groups, with an empty bucket between
them. Suppose that 76 creations took under 0.1 s, none took 0.1 to 0.25 s, and 89 took longer. Then 89 Pods were sent.

The mean time of all creations would hide a full webhook. A burst that is served more quickly has a smaller share of
Pods among its creations at any moment, so that mean can stay the same while each Pod takes twice as long.
"""

import math
from collections.abc import Sequence
from typing import Final

from advisor.signals.metrics.server_parts import Calls

_MIN_PODS: Final = 5
_MAX_GAP_SHARE: Final = 0.1
"""A range of durations counts as empty if it has at most this share of the creations that took longer."""
_MIN_GAP_FACTOR: Final = 1.8
"""The upper end of that range is at least this many times its lower end, as for each of the classic buckets. A bucket
of a native histogram is so narrow that it is nearly empty anywhere."""
_MIN_SLOWDOWN: Final = 3.0
"""The slow group must take three times as long as an update, which no webhook for Pods sees. Otherwise the API server
is slow for every write, and the group may consist of any objects."""
_MIN_TIME_SHARE: Final = 0.5
"""The slow group must take half of the time of all creations. Otherwise it is only a few outliers."""
_MAX_MISSING_SHARE: Final = 0.05
"""A store may have the buckets for only a part of the time. They must have counted nearly all of the creations."""


def find_pod_bound(buckets: Sequence[tuple[float, float]], creations: Calls, update_seconds: float) -> float | None:
    """Return the lowest bucket bound above which all creations are Pods; None if the Pods are no group of their own.

    Args:
        buckets: each upper bound in rising order, with the number of creations that took at most that long. Their
            durations include the waits in the client limiter.
        creations: the same creations, with their time at the API server alone.
        update_seconds: the mean time of an update at the API server.
    """
    if not buckets or not math.isclose(buckets[-1][1], creations.number, rel_tol=_MAX_MISSING_SHARE):
        return None
    total_count = buckets[-1][1]
    for bound, quick_count in buckets[1:]:
        quicker_count = max((count for lower, count in buckets if _MIN_GAP_FACTOR * lower <= bound), default=0.0)
        slow_count = total_count - quick_count
        is_gap = quick_count - quicker_count <= _MAX_GAP_SHARE * slow_count
        if slow_count < _MIN_PODS or bound < update_seconds or not is_gap:
            continue
        pods = select_pods(creations, slow_count, update_seconds)
        is_slow = pods.mean_seconds >= max(bound, _MIN_SLOWDOWN * update_seconds)
        if is_slow and pods.seconds >= _MIN_TIME_SHARE * creations.seconds:
            return bound
    return None


def select_pods(creations: Calls, pod_count: float, update_seconds: float) -> Calls:
    """Return the Pods among some creations, with their time. Each other creation took about as long as an update."""
    other_seconds = (creations.number - pod_count) * update_seconds
    return Calls(seconds=max(0.0, creations.seconds - other_seconds), number=pod_count)
