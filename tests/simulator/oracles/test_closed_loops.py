from random import Random

import pytest

from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.world.controller import SimulatedController
from advisor.simulator.world.virtual_time import EventLoop, ServerQueue
from fakes.simulator.parts import AGAIN, SECOND_NS, Estimate, Parts, Steps, batches, exponential_ns
from tests.simulator.oracles.closed_forms import (
    bucket_throughput,
    bucket_wait_seconds,
    closed_network,
    erlang_c,
    least_throughput,
    md1_wait_seconds,
    mmc_wait_by_class_seconds,
    mmc_wait_seconds,
    most_throughput,
)

# Requeues take a nanosecond each, and times are rounded to whole nanoseconds.
ROUNDING = 1e-6


def make_request_loop(
    settings: OperatorSettings, world: WorldParameters, seed: int = 1
) -> tuple[Parts, SimulatedController]:
    """Build a controller whose workers send requests back to back."""
    parts = Parts(settings, world, seed=seed)
    request = parts.client.request("POST", "Pod")

    def steps() -> Steps:
        yield request
        return AGAIN

    return parts, parts.closed_loop(steps)


def make_server_loop(
    customers: int, work_seconds: float, delay_seconds: float, random: Random
) -> tuple[EventLoop, ServerQueue]:
    """Build a closed single-server network with exponential service times and delays."""
    engine, server_queue = EventLoop(), ServerQueue()

    def leave(_: object) -> None:
        engine.at(engine.now_ns + exponential_ns(random, delay_seconds), arrive)

    def arrive(_: object) -> None:
        engine.at(server_queue.finish_ns(engine.now_ns, exponential_ns(random, work_seconds)), leave)

    for _ in range(customers):
        leave(None)
    return engine, server_queue


@pytest.mark.parametrize("workers", [1, 2, 4, 5, 8, 40])
@pytest.mark.long_except("8")
def test_throughput_is_bounded_by_workers_or_qps(workers: int) -> None:
    qps, api_seconds, run_seconds = 20.0, 0.2, 200.0
    world = WorldParameters(request_seconds={"POST": api_seconds}, server_work_seconds=0.0)
    parts, controller = make_request_loop(OperatorSettings(concurrency=workers, qps=qps, burst=1), world)
    parts.run(2 * (workers / qps + api_seconds))
    calls, waits_ns = controller.loop.metrics.reconcile_time.count, controller.limiter_ns
    parts.run(run_seconds)
    calls = controller.loop.metrics.reconcile_time.count - calls
    # Each end of the interval splits at most one call per worker.
    assert abs(calls - run_seconds * bucket_throughput(workers, qps, api_seconds)) <= workers
    wait_seconds = (controller.limiter_ns - waits_ns) / SECOND_NS / calls
    assert wait_seconds == pytest.approx(bucket_wait_seconds(workers, qps, api_seconds), rel=ROUNDING, abs=1e-6)


@pytest.mark.long
def test_bucket_throughput_with_random_times_is_between_bounds() -> None:
    workers, qps, other_seconds, random = 4, 20.0, 0.2, Random(2)
    parts = Parts(OperatorSettings(concurrency=workers, qps=qps, burst=1))
    request = parts.client.request("POST", "Pod")

    def steps() -> Steps:
        yield request
        yield exponential_ns(random, other_seconds)
        return AGAIN

    controller = parts.closed_loop(steps)
    [found] = batches(parts, lambda: calls_per_second(parts, controller), number=20, seconds=50.0, warm_up=10.0)
    margin = 4.0 * found.error
    assert closed_network(workers, 1.0 / qps, other_seconds).throughput < found.mean + margin
    assert found.mean - margin < bucket_throughput(workers, qps, other_seconds)
    assert margin < 0.03 * found.mean


def calls_per_second(parts: Parts, controller: SimulatedController) -> tuple[float, float]:
    """Return the finished reconciles and the elapsed seconds."""
    return float(controller.loop.metrics.reconcile_time.count), parts.engine.now_ns / SECOND_NS


@pytest.mark.parametrize("customers", [1, 3, 8, 20])
@pytest.mark.long_except("3")
def test_server_throughput_matches_mean_value_analysis(customers: int) -> None:
    work_seconds, delay_seconds, length_seconds = 0.01, 0.05, 10.0
    engine, server_queue = make_server_loop(customers, work_seconds, delay_seconds, Random(customers))
    samples = []
    for number in range(31):
        before = server_queue.served
        engine.run(round((number + 1) * length_seconds * SECOND_NS))
        samples.append((server_queue.served - before) / length_seconds)
    exact = closed_network(customers, work_seconds, delay_seconds).throughput
    assert Estimate.of(samples[1:]).agrees(exact, within=0.06)


@pytest.mark.parametrize("workers", [1, 4, 6, 12])
@pytest.mark.long_except("4")
def test_constant_times_reach_the_throughput_asymptote(workers: int) -> None:
    work_seconds, delay_seconds, run_seconds = 0.01, 0.05, 100.0
    world = WorldParameters(request_seconds={"POST": delay_seconds}, server_work_seconds=work_seconds)
    parts, controller = make_request_loop(OperatorSettings(concurrency=workers, qps=-1.0), world)
    parts.run(1.0)
    calls = controller.loop.metrics.reconcile_time.count
    api_ns = controller.api_ns
    parts.run(run_seconds)
    calls = controller.loop.metrics.reconcile_time.count - calls
    throughput = most_throughput(workers, work_seconds, delay_seconds)
    assert abs(calls - throughput * run_seconds) <= workers
    assert (controller.api_ns - api_ns) / SECOND_NS / calls == pytest.approx(workers / throughput, rel=1e-3)


@pytest.mark.long
def test_random_delays_lie_between_mva_and_the_asymptote() -> None:
    workers, work_seconds, delay_seconds = 6, 0.01, 0.05
    spread = (0.1, 0.4, 0.8, 1.2, 2.5)
    world = WorldParameters(
        request_seconds={"POST": delay_seconds}, server_work_seconds=work_seconds, request_spread=spread
    )
    parts, controller = make_request_loop(OperatorSettings(concurrency=workers, qps=-1.0), world, seed=7)
    [found] = batches(parts, lambda: calls_per_second(parts, controller), number=20, seconds=10.0, warm_up=2.0)
    margin = 4.0 * found.error
    assert margin < 0.03 * found.mean
    assert closed_network(workers, work_seconds, delay_seconds).throughput < found.mean - margin
    assert found.mean + margin < most_throughput(workers, work_seconds, delay_seconds)
    assert found.mean > least_throughput(workers, work_seconds, delay_seconds)


def test_closed_forms_match_each_other_and_textbook_values() -> None:
    assert erlang_c(1, 0.7) == pytest.approx(0.7)
    assert erlang_c(2, 1.0) == pytest.approx(1 / 3)
    assert erlang_c(10, 8.0) == pytest.approx(0.4092, abs=1e-4)
    assert mmc_wait_seconds(1, 7.0, 0.1) == pytest.approx(2 * md1_wait_seconds(7.0, 0.1))
    assert mmc_wait_by_class_seconds(3, (19.0,), 0.1) == pytest.approx((mmc_wait_seconds(3, 19.0, 0.1),))
    high, low = mmc_wait_by_class_seconds(3, (8.0, 11.0), 0.1)
    assert (8 * high + 11 * low) / 19 == pytest.approx(mmc_wait_seconds(3, 19.0, 0.1))
    for customers in (1, 5, 50):
        throughput = closed_network(customers, 0.01, 0.05).throughput
        assert least_throughput(customers, 0.01, 0.05) <= throughput <= most_throughput(customers, 0.01, 0.05)
    # Two customers, one server, no delay apart from it: the machine repair model by hand.
    assert closed_network(2, 1.0, 1.0).throughput == pytest.approx(4 / 5)
