"""Estimating the API server's queue from the Pods of a burst."""

import random

import pytest

from advisor.model.inputs.demand_trace import PodTimes
from advisor.simulator.fitting.burst_contention import BurstContention, find_arrival_contention, find_burst_contention
from advisor.simulator.fitting.hidden_limiter import HiddenLimiter

QUIET_REQUEST, QUIET_BINDING, QUEUE = 0.02, 0.005, 0.1
BUSY_REQUEST, BUSY_BINDING = QUIET_REQUEST + QUEUE, QUIET_BINDING + QUEUE


def find(request: float, binding: float, *, start: float = QUIET_BINDING) -> BurstContention | None:
    """Estimate contention from 100 Pods in one second, then one per second.

    The arguments are the times during the burst, in seconds.
    """
    started = [(index / 100, index / 100 + binding, index / 100 + binding + start) for index in range(100)]
    started += [(second, second + QUIET_BINDING, second + QUIET_BINDING + start) for second in range(100, 120)]
    pods = PodTimes(len(started), None, None, 0.0, None, started=tuple(started), status_seconds=QUIET_REQUEST)
    return find_burst_contention(HiddenLimiter(is_limiting=True, request_seconds=request, burst_end_seconds=1.0), pods)


def find_in_arrivals(
    request_queue: float,
    binding_queue: float,
    *,
    binding: float = 0.004,
    pods: int = 500,
    early: int = 50,
    seed: int = 1,
) -> BurstContention | None:
    """Estimate contention from Pods that one worker creates with random times.

    The early Pods wait longer, because clusters are still arriving.
    """
    draw, now, started = random.Random(seed).uniform, 0.0, []
    for index in range(pods):
        is_early = index < early
        now += QUIET_REQUEST * draw(0.8, 1.2) + is_early * request_queue
        bound = now + binding * draw(0.5, 1.5) + is_early * binding_queue
        started.append((now, bound, bound + 20.0))
    created = tuple((f"a/{index // 5}", start[0]) for index, start in enumerate(started))
    times = PodTimes(pods, None, None, 0.0, None, created=created, started=tuple(started))
    return find_arrival_contention(times, [start[0] for start in started[:early]])


@pytest.mark.parametrize(("start", "starters"), [(QUIET_BINDING, 4), (2.0, None)])
def test_server_queue_is_measured_and_only_kwok_limits_starts(start: float, starters: int | None) -> None:
    """Real containers take far longer to start than a write, and each node starts its own."""
    found = find(BUSY_REQUEST, BUSY_BINDING, start=start)
    assert found is not None
    assert (found.queue_seconds, found.pod_starters) == (pytest.approx(QUEUE), starters)


def test_slow_pod_webhook_is_not_a_server_queue() -> None:
    assert find(BUSY_REQUEST, QUIET_BINDING) is None


def test_slow_scheduler_is_not_a_server_queue() -> None:
    assert find(QUIET_REQUEST, BUSY_BINDING) is None


@pytest.mark.parametrize("seed", range(5))
def test_queue_is_the_wait_shared_by_operator_and_scheduler(seed: int) -> None:
    found = find_in_arrivals(0.008, 0.05, seed=seed)
    assert found is not None
    assert found.queue_seconds == pytest.approx(0.008, rel=0.2)
    assert found.quiet_bound_seconds == pytest.approx(0.003, rel=0.1)


@pytest.mark.parametrize(("request_queue", "binding_queue"), [(0.0, 0.0), (0.05, 0.0), (0.0, 0.05), (0.0005, 0.0005)])
@pytest.mark.parametrize("seed", range(5))
@pytest.mark.long_except("1-0.0-0.0")
def test_arrivals_without_a_shared_wait_show_no_queue(request_queue: float, binding_queue: float, seed: int) -> None:
    """The cases are chance, a webhook, a slow scheduler, and a tiny difference that many Pods make significant."""
    assert find_in_arrivals(request_queue, binding_queue, pods=5000, early=500, seed=seed) is None


def test_slowdown_under_light_load_is_not_a_server_queue() -> None:
    assert find_in_arrivals(0.5, 0.5) is None


def test_steady_arrivals_are_not_a_burst() -> None:
    """The Pods of the last clusters may be quicker for any reason."""
    assert find_in_arrivals(0.008, 0.008, early=490) is None


def test_server_with_parallel_writes_gets_no_estimate() -> None:
    """It handles more writes than it could in sequence, so the time of one does not show its capacity."""
    assert find_in_arrivals(0.02, 0.02, binding=0.02) is None
