"""The calculated forecast of a burst agrees with the simulator, and so does the burst that an operator can take."""

from random import Random
from statistics import fmean

import pytest

from advisor.advice.loads.simulated_predictions import rate_run
from advisor.advice.readiness.burst import estimate_capability
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.readiness import Costs
from advisor.model.setting_values import SettingValues
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Arrival, Workload

CHART = {"concurrency": 1, "qps": 100, "burst": 200, "cpu_cores": 0.1}
TEN = CHART | {"concurrency": 10, "cpu_cores": 0.5}


def estimate(costs, settings):
    return estimate_capability(costs, 100, SettingValues(settings), Objective(), Policy())


def run_burst(costs, count, settings):
    keys = (f"team/burst-{number}" for number in range(count))
    arrivals = tuple(Arrival(0.0, key, costs.pod_count - 1, kind=costs.kind, run_seconds=900.0) for key in keys)
    world = WorldParameters(
        request_seconds={"POST": costs.write_seconds, "POST Pod": costs.pod_seconds},
        server_work_seconds=0.0,
        pod_work_seconds=0.0,
        pod_start_seconds=costs.pod_start_seconds,
        request_cpu_seconds=0.0025,
        reconcile_seconds=0.001,
        dashboard_seconds=costs.poll_seconds,
    )
    operator = OperatorSettings(settings["concurrency"], settings["qps"], settings["burst"], settings["cpu_cores"])
    return simulate(Workload(arrivals=arrivals), operator, world, Random(1))


@pytest.mark.parametrize(
    ("costs", "settings", "limit"),
    [
        (Costs(), CHART, "cpu_cores"),
        (Costs(pod_seconds=0.25), CHART, "concurrency"),
        (Costs(pod_seconds=0.25), TEN, "concurrency"),
        (Costs(), TEN | {"qps": 10, "burst": 20}, "qps"),
        (Costs(kind="RayJob"), CHART, "cpu_cores"),
        (Costs(kind="RayJob", pod_seconds=0.25, poll_seconds=0.02), CHART, "concurrency"),
    ],
)
@pytest.mark.long_except("costs0-settings0-cpu_cores")
def test_forecast_and_capability_hold_in_the_simulator(costs, settings, limit):
    capability = estimate(costs, settings)
    assert capability.limit == limit
    assert 1 / 1.5 < capability.delay_seconds / fmean(run_burst(costs, 100, settings).delay_seconds) < 1.5
    assert rate_run(run_burst(costs, capability.burst_count // 2, settings), Objective()).strain <= 1.0
    assert rate_run(run_burst(costs, capability.burst_count * 3, settings), Objective()).strain > 1.0


def test_capacity_of_the_api_server_limits_any_number_of_workers():
    capability = estimate(Costs(max_pods_per_second=2.0), TEN)
    assert (capability.limit, capability.burst_count, capability.per_minute) == ("api_server", 5, 20)


def test_slow_heads_limit_the_running_jobs():
    # Ten workers poll 85 jobs in a round of 3.4 s, and 70% of that is planned for.
    assert estimate(Costs(poll_seconds=0.4), TEN).running_count == 50


def test_cluster_that_is_late_by_itself_fits_no_burst():
    assert estimate(Costs(pod_count=20, pod_seconds=1.0), TEN).burst_count == 0
