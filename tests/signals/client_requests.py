"""Builds the metrics of an operator's API client from the durations of its requests."""

from itertools import accumulate
from typing import NamedTuple

from tests.signals.builders import controller, every, histogram, observations, requests, series

PAUSE_SECONDS = 15.0
BOUNDS = ("0.005", "0.025", "0.1", "0.25", "0.5", "1", "2", "4", "8", "15", "30", "60", "+Inf")
"""The buckets of KubeRay 1.7 (ray-project/kuberay, ray-operator/controllers/ray/metrics/client_go_metrics.go)."""
_DURATION = "rest_client_request_duration_seconds"
_UPDATE_COUNT = 8


class Interval(NamedTuple):
    """The requests between two scrapes."""

    pod_count: int  # attempts, including those that failed
    pod_seconds: float
    other_count: int = 20  # creations of Services and Events
    update_seconds: float = 0.03  # the time of an update, and of each of those other creations
    failed_count: int = 0
    limiter_seconds: float = 0.0  # each Pod waits this long in the client limiter, before its `pod_seconds`

    def list_durations(self):
        pods = [self.limiter_seconds + self.pod_seconds] * self.pod_count
        return pods + [self.update_seconds] * self.other_count


def observe_client(intervals, *, failure_code="500", bucket_interval_count=None, workers=10):
    """Return the observations of an operator whose workers do nothing but create objects.

    With a ``bucket_interval_count``, the store has buckets for only that many of the first intervals.
    """

    def add_up(values):
        return every(PAUSE_SECONDS, 0, *accumulate(values))

    durations = [interval.list_durations() for interval in intervals]
    bounds = {
        bound: add_up(sum(seconds <= float(bound) for seconds in each) for each in durations[:bucket_interval_count])
        for bound in BOUNDS
    }
    counts = add_up(map(len, durations))
    update_counts = add_up(_UPDATE_COUNT for _ in intervals)
    update_seconds = add_up(_UPDATE_COUNT * interval.update_seconds for interval in intervals)
    limiter_seconds = add_up(interval.pod_count * interval.limiter_seconds for interval in intervals)
    created_counts = add_up(interval.pod_count + interval.other_count - interval.failed_count for interval in intervals)
    found = [
        *controller(
            times=list(counts), workers=[workers] * len(counts), work=list(add_up(map(sum, durations)).values())
        ),
        *histogram(_DURATION, {"verb": "POST"}, total=add_up(map(sum, durations)), count=counts, bounds=bounds),
        *histogram(_DURATION, {"verb": "PUT"}, total=update_seconds, count=update_counts),
        series("rest_client_rate_limiter_duration_seconds_sum", {"verb": "POST"}, limiter_seconds),
        requests("201", "POST", created_counts),
        requests(failure_code, "POST", add_up(interval.failed_count for interval in intervals)),
    ]
    return observations(found)
