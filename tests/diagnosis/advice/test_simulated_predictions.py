import math
import random
from dataclasses import replace

import pytest

from advisor.diagnosis.advice.capacity import Sizing
from advisor.diagnosis.advice.search import search_settings
from advisor.diagnosis.advice.simulated_predictions import simulate_load
from advisor.model.inputs.policy import Policy
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Existing, Workload
from tests.simulator.points import point, simulate_point

ONE = OperatorSettings(concurrency=1)
NOW = Sizing(1.0, 100.0, math.inf)


def simulate(at, **policy):
    current = Sizing(at.settings.concurrency, at.settings.qps, math.inf)
    return simulate_load([at], current, lambda qps: 2.0 * qps, Policy(**policy), random.Random)


def predict(at, **values):
    load = simulate(at)
    return {item.quantity: item for item in load.list_predictions(load.forecast(replace(load.current, **values)))}


def clusters(count, workers):
    return Workload(arrivals=tuple(Arrival(0.0, f"team/rc-{index}", workers) for index in range(count)))


def test_interval_for_more_workers_contains_the_true_ready_time():
    by_name = predict(point(ONE), concurrency=4)
    ready = by_name["ready_seconds_mean"]
    assert ready.now == point(ONE).measured.ready_seconds_mean
    assert ready.low <= simulate_point(replace(ONE, concurrency=4)).ready_seconds_mean <= ready.high
    assert by_name["drain_seconds"].then < 0.5 * by_name["drain_seconds"].now
    assert by_name["api_requests_per_second"].then > 2.0 * by_name["api_requests_per_second"].now
    assert by_name["cpu_cores"].then > by_name["cpu_cores"].now
    assert "limiter_wait_seconds_mean" not in by_name
    assert all(item.simulated and item.low <= item.then <= item.high for item in by_name.values())


def test_more_qps_shortens_limiter_wait_and_drain_time():
    by_name = predict(point(OperatorSettings(concurrency=16, qps=10.0, burst=20)), qps=40.0)
    assert by_name["limiter_wait_seconds_mean"].then < 0.3 * by_name["limiter_wait_seconds_mean"].now
    assert by_name["drain_seconds"].then < 0.6 * by_name["drain_seconds"].now


def test_search_finds_the_smallest_settings_with_the_same_effect():
    assert search_settings(
        simulate(point(ONE, clusters(2, 40))), NOW, Sizing(8.0, 300.0, math.inf), Policy()
    ) == replace(NOW, concurrency=2.0)


def test_search_keeps_the_workers_of_other_loads():
    lowest = replace(NOW, concurrency=6.0)
    assert (
        search_settings(simulate(point(ONE, clusters(2, 40))), lowest, replace(NOW, concurrency=8.0), Policy())
        == lowest
    )


def test_search_keeps_the_settings_for_a_small_gain():
    assert search_settings(simulate(point(ONE, clusters(3, 2))), NOW, replace(NOW, concurrency=3.0), Policy()) == NOW


def test_setting_that_gains_nothing_stays():
    current = replace(NOW, cpu_cores=1.0)
    at = point(replace(ONE, cpu_limit_cores=1.0), clusters(20, 3))
    load = simulate_load([at], current, lambda qps: 2.0 * qps, Policy(), random.Random)
    chosen = search_settings(load, current, Sizing(32.0, 400.0, 4.0), Policy())
    assert chosen.concurrency > 1
    assert (chosen.qps, chosen.cpu_cores) == (100.0, 1.0)


def test_next_point_is_taken_if_the_first_is_not_reproduced():
    at = point(ONE)
    wrong = replace(at, measured=replace(at.measured, ready_seconds_mean=5.0 * at.measured.ready_seconds_mean))
    assert simulate_load([wrong, at], NOW, lambda qps: 2.0 * qps, Policy(), random.Random).point is at


@pytest.mark.parametrize("figure", ["queue_wait_seconds_mean", "ready_seconds_mean"])
def test_load_is_not_simulated_if_the_present_is_not_reproduced(figure):
    at = point(ONE)
    assert simulate(replace(at, measured=replace(at.measured, **{figure: 5.0 * getattr(at.measured, figure)}))) is None


def test_empty_or_huge_load_is_not_simulated():
    at = point(ONE)
    standing = replace(at.workload, existing=(Existing("a/old", 20_000),))
    for workload in (Workload(duration_seconds=10.0), clusters(1, 20_000), standing):
        assert simulate(replace(at, workload=workload)) is None


def test_simulation_can_be_turned_off():
    assert simulate(point(ONE), most_simulated_pods=0.0) is None
