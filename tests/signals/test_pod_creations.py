"""The durations of the operator's creations tell its Pods from its Services and Events."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.signals.metrics.pod_creations import find_pod_bound
from advisor.signals.metrics.server_parts import Calls
from tests.signals.client_requests import Interval, observe_client


def measure(*intervals, **options):
    observed = observe_client(intervals, workers=256, **options)
    return observed.activity.measure_writes(observed.scrapes)


@given(pod_count=st.integers(20, 400), other_count=st.integers(0, 400), pod_seconds=st.floats(0.7, 9.0))
def test_pods_behind_a_slow_webhook_are_counted_and_timed_whatever_else_is_created(pod_count, other_count, pod_seconds):
    writes = measure(Interval(pod_count, pod_seconds, other_count))
    assert writes.pod_share * writes.count == pytest.approx(pod_count, rel=0.01)
    assert writes.pod_seconds == pytest.approx(pod_seconds, rel=0.01)


def test_time_of_a_pod_shows_a_queue_that_the_mean_time_of_all_creations_hides():
    one_worker = measure(Interval(30, 0.5, other_count=30))
    ten_workers = measure(Interval(120, 1.25, other_count=480))
    assert ten_workers.seconds == pytest.approx(one_worker.seconds, rel=0.05)
    assert (one_worker.pod_seconds, ten_workers.pod_seconds) == (0.5, 1.25)


def test_time_of_a_pod_is_that_of_the_interval_with_the_median_pod():
    assert measure(Interval(10, 0.6), Interval(30, 1.5), Interval(15, 3.0)).pod_seconds == 1.5


def test_pods_that_time_out_are_not_among_the_created_ones():
    writes = measure(Interval(50, 3.0, other_count=30, failed_count=20))
    assert (writes.count, writes.pod_share) == (60, 0.5)


def test_wait_in_the_client_limiter_is_no_part_of_the_time_of_a_pod():
    assert measure(Interval(50, 1.2, limiter_seconds=2.0)).pod_seconds == 1.2


@pytest.mark.parametrize(
    ("interval", "options"),
    [
        pytest.param(Interval(50, 0.03), {}, id="Pods are as quick as the rest"),
        pytest.param(Interval(50, 1.5, update_seconds=1.4), {}, id="every write is slow"),
        pytest.param(Interval(50, 0.03, limiter_seconds=2.0), {}, id="only the client limiter makes Pods slow"),
        pytest.param(Interval(3, 1.5, other_count=300), {}, id="a few outliers"),
        pytest.param(Interval(2, 1.5), {}, id="too few Pods"),
        pytest.param(Interval(50, 3.0, failed_count=50), {}, id="every Pod times out"),
        pytest.param(Interval(50, 1.1, failed_count=9), {"failure_code": "429"}, id="retries after 429 are slow too"),
        pytest.param(Interval(50, 1.5), {"bucket_interval_count": 0}, id="the store has no buckets"),
        pytest.param(Interval(50, 1.5), {"bucket_interval_count": 1}, id="the store has only some buckets"),
    ],
)
def test_pods_stay_unknown_unless_they_are_a_slow_group_of_their_own(interval, options):
    writes = measure(interval, interval, **options)
    assert (writes.pod_seconds, writes.pod_share) == (None, 0.0)


@pytest.mark.parametrize(
    ("counts_above", "mean_seconds", "update_seconds", "true_pod_count"),
    [
        pytest.param((368, 332, 76, 55, 54, 3, 0), 0.166, 0.085, 55, id="a sweep of RayJobs"),
        pytest.param((100, 97, 71, 69, 69, 1, 0), 0.574, 0.103, 70, id="lost Pods are replaced"),
        pytest.param((152, 109, 83, 83, 83, 83, 19), 0.907, 0.027, 84, id="a full webhook"),
        pytest.param((327, 327, 239, 101, 24, 6, 0), 0.231, 0.455, None, id="a busy host without a webhook"),
        pytest.param((112, 111, 87, 56, 20, 3, 0), 0.306, 0.092, None, id="a long tail without a gap"),
    ],
)
def test_minutes_of_a_real_operator_give_the_api_servers_own_count_of_pods_or_none(
    counts_above, mean_seconds, update_seconds, true_pod_count
):
    """The figures are from lab runs of KubeRay 1.8. The first count is that of all creations."""
    total_count = counts_above[0]
    above_by_bound = dict(zip((0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0), (*counts_above, 0), strict=True))
    buckets = [(bound, total_count - count) for bound, count in above_by_bound.items()]
    bound = find_pod_bound(buckets, Calls(total_count * mean_seconds, total_count), update_seconds)
    assert above_by_bound.get(bound) == pytest.approx(true_pod_count, abs=2)


def test_slow_creations_that_outnumber_the_workers_include_events():
    thirteen_at_a_time = Interval(90, 2.2, other_count=2)
    observed = observe_client([thirteen_at_a_time], workers=10)
    assert observed.activity.measure_writes(observed.scrapes).pod_seconds is None


def test_narrow_buckets_of_a_native_histogram_are_no_gap():
    durations = [0.02 * 1.03**number for number in range(40)] + [1.2] * 50
    bounds = [2.0 ** (index / 8) for index in range(-48, 8)]
    buckets = [(bound, sum(seconds <= bound for seconds in durations)) for bound in bounds]
    bound = find_pod_bound(buckets, Calls(sum(durations), len(durations)), update_seconds=0.03)
    assert sum(seconds > bound for seconds in durations) == 50
