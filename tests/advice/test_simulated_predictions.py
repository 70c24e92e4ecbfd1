"""Forecasts and searches in the simulator, against runs with the true parameters."""

import math
import random
from dataclasses import replace

from advisor.advice.loads.simulated_predictions import SimulatedLoad, rate_run, reproduce_load
from advisor.advice.search import list_values, search_settings
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.setting_values import Sizing
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from tests.simulator.points import TRUTH, point, simulate_point

ONE = OperatorSettings(concurrency=1)
NOW = Sizing(1.0, 100.0, math.inf)


def load_at(at):
    reproduction = reproduce_load([at], (), Policy(), random.Random)
    return SimulatedLoad(reproduction, random.Random, Objective(), lambda qps: round(2.0 * qps))


def predict(at, **values):
    load, current = load_at(at), Sizing(at.settings.concurrency, at.settings.qps, math.inf)
    return {item.quantity: item for item in load.list_predictions(load.forecast(replace(current, **values)), None)}


def search(at, highest, current=NOW):
    values = {name: list_values(name, current.get(name), highest.get(name)) for name in SIZING_SETTINGS}
    return search_settings([load_at(at).get_outcome], values, Policy(), [current])


def clusters(count, workers):
    return Workload(arrivals=tuple(Arrival(0.0, f"team/rc-{index}", workers) for index in range(count)))


def test_interval_for_more_workers_contains_the_true_ready_time_if_writes_stay_quick():
    large = replace(TRUTH, server_work_seconds=0.0005, pod_work_seconds=0.0005)
    first, true = point(ONE, world=large), simulate_point(replace(ONE, concurrency=4), world=large)
    by_name = predict(first, concurrency=4)
    ready = by_name["ready_seconds_mean"]
    assert ready.now == first.measured.ready_seconds_mean
    assert ready.low <= true.ready_seconds_mean <= ready.high
    delay = by_name["delay_seconds_mean"]
    assert delay.low <= true.delay_seconds_mean <= delay.high < delay.now
    assert by_name["drain_seconds"].then < 0.5 * by_name["drain_seconds"].now
    assert by_name["api_requests_per_second"].then > 2.0 * by_name["api_requests_per_second"].now
    assert by_name["cpu_cores"].then > by_name["cpu_cores"].now
    assert "limiter_wait_seconds_mean" not in by_name
    assert all(item.simulated and item.low <= item.then <= item.high for item in by_name.values())


def test_more_qps_shortens_limiter_wait_and_drain_time():
    by_name = predict(point(OperatorSettings(concurrency=16, qps=10.0, burst=20)), qps=40.0)
    assert by_name["limiter_wait_seconds_mean"].then < 0.3 * by_name["limiter_wait_seconds_mean"].now
    assert by_name["drain_seconds"].then < 0.6 * by_name["drain_seconds"].now


def test_two_clusters_get_few_workers_and_no_more_qps():
    assert search(point(ONE, clusters(2, 40)), Sizing(32.0, 300.0, math.inf)) == replace(NOW, concurrency=4.0)


def test_search_keeps_the_settings_for_a_small_gain():
    assert search(point(ONE, clusters(3, 2)), replace(NOW, concurrency=32.0)) == NOW


def test_setting_that_gains_nothing_stays():
    at = point(replace(ONE, cpu_limit_cores=1.0), clusters(20, 3))
    chosen = search(at, Sizing(32.0, 400.0, 4.0), replace(NOW, cpu_cores=1.0))
    assert chosen.concurrency > 1
    assert (chosen.qps, chosen.cpu_cores) == (100.0, 1.0)


def test_burst_within_its_headroom_meets_the_objective_and_a_much_larger_one_does_not():
    four = replace(ONE, concurrency=4)
    load = load_at(point(ONE, clusters(20, 3)))
    headroom = load.estimate_headroom(load.forecast(replace(NOW, concurrency=4.0)))
    within, beyond = (
        rate_run(simulate_point(four, clusters(int(20 * headroom * share), 3)), Objective()) for share in (0.9, 2.0)
    )
    assert headroom > 1.0
    assert within.strain <= 1.0 < beyond.strain
