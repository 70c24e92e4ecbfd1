"""Estimating request time from Pod creations when limiter metrics are absent."""

import pytest

from advisor.simulator.fitting.hidden_limiter import find_hidden_limiter
from advisor.simulator.queueing.rate_limiters import TokenBucket

REQUEST_SECONDS = 0.02


def create_pods(
    workers: int, qps: float, burst: int, used: int = 0, slow_seconds: float = 0.0
) -> list[tuple[str, float]]:
    """Simulate workers creating five Pods per cluster through client-go's token bucket.

    ``used`` tokens are already spent at the start. During the first ``slow_seconds`` a request takes twice as long.
    """
    bucket = TokenBucket(qps, burst)
    for _ in range(used):
        bucket.reserve(0)
    free, found = [0] * workers, []
    for cluster in range(60):
        worker = free.index(min(free))
        for _ in range(5):
            seconds = REQUEST_SECONDS * (2 if free[worker] < slow_seconds * 1e9 else 1)
            free[worker] = bucket.reserve(free[worker]) + round(seconds * 1e9)
            found.append((f"a/{cluster}", free[worker] / 1e9))
    return sorted(found, key=lambda pair: pair[1])


@pytest.mark.parametrize(("qps", "burst"), [(20.0, 30), (10.0, 20)])
def test_burst_reveals_request_time(qps: float, burst: int) -> None:
    found = find_hidden_limiter(create_pods(1, qps, burst), qps, burst, was_idle=True)
    assert found.is_limiting
    assert found.request_seconds == pytest.approx(REQUEST_SECONDS)


def test_requests_after_last_arrival_reveal_unloaded_time() -> None:
    found = find_hidden_limiter(
        create_pods(1, 20.0, 30, slow_seconds=2.0), 20.0, 30, was_idle=True, last_arrival_seconds=2
    )
    assert (found.request_seconds, found.quiet_request_seconds) == pytest.approx((2 * REQUEST_SECONDS, REQUEST_SECONDS))


def test_stalled_watch_is_not_taken_for_quick_requests() -> None:
    pods = [(key, 9.0 + at / 1000 if 8.0 < at < 9.0 else at) for key, at in create_pods(1, 20.0, 30)]
    assert find_hidden_limiter(pods, 20.0, 30, was_idle=True, last_arrival_seconds=5.0).quiet_request_seconds is None


def test_bucket_that_never_empties_is_not_limiting() -> None:
    assert not find_hidden_limiter(create_pods(1, 100.0, 200), 100.0, 200, was_idle=True).is_limiting
    assert not find_hidden_limiter(create_pods(1, 100.0, 200), -1.0, 1, was_idle=True).is_limiting


def test_request_time_is_unknown_if_burst_was_not_observed() -> None:
    found = find_hidden_limiter(create_pods(1, 20.0, 30, used=30), 20.0, 30, was_idle=False)
    assert found.is_limiting
    assert found.request_seconds is None
