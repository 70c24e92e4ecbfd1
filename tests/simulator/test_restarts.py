from dataclasses import replace
from itertools import pairwise

import pytest

from advisor.simulator.parameters import Faults, QueueKind
from advisor.simulator.simulation import Simulation
from advisor.simulator.workload import Existing, Restart, Scaling, Slowdown, Workload, Writer
from tests.simulator.worlds import SETTINGS, arrivals, attempts, controller, existing, requests, run, started, world

CLASSIC = replace(SETTINGS, queue=QueueKind.CLASSIC)


def test_restart_reconciles_all_objects_at_low_priority_without_writes() -> None:
    workload = Workload(existing=existing(50, 3), restarts=(Restart(10.0, 4.0),), duration_seconds=20.0)
    simulation = started(workload)
    simulation.advance(12.0)
    assert sum(controller(simulation.result()).reconciles.values()) == 2
    simulation.advance(14.0)
    assert simulation.controllers["raycluster"].queue.metrics.depth == {-100: 49}
    simulation.advance(None)
    result = simulation.result()
    assert sum(controller(result).reconciles.values()) == 52
    assert set(controller(result).queue_wait_seconds_by_priority) == {"0", "-100"}
    assert {request.kind for request in result.requests} == {"Lease"}


def test_classic_queue_has_no_priorities() -> None:
    workload = Workload(existing=existing(20, 3), restarts=(Restart(10.0, 4.0),), duration_seconds=20.0)
    assert set(controller(run(workload, CLASSIC)).queue_wait_seconds_by_priority) == {""}


def test_initial_list_starves_under_steady_load() -> None:
    keys = tuple(group.key for group in existing(10, 1))
    workload = Workload(
        existing=existing(200, 1),
        restarts=(Restart(0.0, 0.1),),
        writers=(Writer(keys, 60.0, 0.1, 20.0),),
        duration_seconds=30.0,
    )
    simulation = started(workload, parameters=world(reconcile_seconds=0.05))
    simulation.advance(20.0)
    assert simulation.controllers["raycluster"].queue.metrics.depth[-100] > 180
    simulation.advance(None)
    assert simulation.controllers["raycluster"].queue.metrics.depth[-100] == 0
    waits = controller(simulation.result()).queue_wait_seconds_by_priority
    assert waits["-100"] > 20 * waits["0"]


def test_work_in_progress_is_lost_and_done_again() -> None:
    workload = Workload(arrivals=arrivals(10, 4, every_seconds=0.2), restarts=(Restart(1.0, 3.0),))
    simulation = started(workload)
    simulation.advance(1.0)
    simulation.advance(3.9)
    before = simulation.result()
    assert controller(before).utilisation > 0.0
    simulation.advance(None)
    result = simulation.result()
    assert len(result.ready_seconds) == 10
    assert requests(result, "POST", "Pod") == 50
    assert attempts(result, "POST", "Pod") <= 51
    assert requests(before, "POST", "Pod") < 50
    assert result.makespan_seconds is not None
    assert result.makespan_seconds > 4.0


def test_result_counts_accumulate_across_restarts() -> None:
    workload = Workload(
        existing=existing(20, 1), restarts=(Restart(5.0, 1.0), Restart(10.0, 1.0)), duration_seconds=15.0
    )
    simulation = started(workload)
    counts = []
    for second in range(16):
        simulation.advance(float(second))
        result = simulation.result()
        one = controller(result)
        counts.append((sum(one.reconciles.values()), one.adds, result.server_requests))
    assert all(a <= b for former, later in pairwise(counts) for a, b in zip(former, later, strict=True))
    assert counts[-1][0] >= 40


def test_restart_resets_backoff_and_buckets() -> None:
    faults = Faults(pod_refused_ratio=1.0, to_seconds=100.0)
    workload = Workload(arrivals=arrivals(1, 1), restarts=(Restart(95.0, 6.0),))
    result = run(workload, replace(SETTINGS, qps=1.0, burst=30), world(faults=faults))
    assert result.ready_seconds[0] == pytest.approx(101.1, abs=0.3)
    assert result.limiter_wait_seconds_mean == 0.0


def test_restart_resets_expectations() -> None:
    workload = Workload(
        existing=(Existing("a/x", 2),),
        scalings=(Scaling(1.0, "a/x", 1), Scaling(5.0, "a/x", 4)),
        restarts=(Restart(20.0, 1.0),),
        duration_seconds=60.0,
    )
    stuck = world(faults=Faults(pod_stuck_ratio=1.0))
    assert requests(run(replace(workload, restarts=()), parameters=stuck), "POST", "Pod") == 0
    assert requests(run(workload, parameters=stuck), "POST", "Pod") == 2


@pytest.mark.parametrize("kind", ["RayJob", "RayService"])
def test_jobs_and_services_are_in_the_initial_list(kind: str) -> None:
    workload = Workload(existing=existing(6, 1, kind=kind), restarts=(Restart(1.0, 1.0),), duration_seconds=12.0)
    result = run(workload)
    assert "-100" in controller(result, kind.lower()).queue_wait_seconds_by_priority
    assert "-100" in controller(result).queue_wait_seconds_by_priority
    assert requests(result, "POST", "RayCluster") == 0


def test_objects_created_during_downtime_get_ready() -> None:
    workload = Workload(arrivals=arrivals(5, 1, kind="RayJob", every_seconds=0.5), restarts=(Restart(0.1, 5.0),))
    result = run(workload)
    assert len(result.ready_seconds) == 5
    assert min(result.ready_seconds) > 2.0


def test_standby_adds_only_lease_requests() -> None:
    workload = Workload(arrivals=arrivals(10, 3))
    alone, with_standby = (run(workload, replace(SETTINGS, replicas=replicas)) for replicas in (1, 3))
    assert with_standby.makespan_seconds == pytest.approx(alone.makespan_seconds, rel=0.001)
    assert controller(with_standby).reconciles == controller(alone).reconciles
    assert with_standby.server_requests > alone.server_requests


def test_queue_is_empty_during_downtime() -> None:
    simulation = started(Workload(existing=existing(5, 1), restarts=(Restart(1.0, 2.0),), duration_seconds=4.0))
    simulation._sample_ns = 500_000_000
    simulation.advance(None)
    down = [sample for sample in simulation.result().depth_samples if 1.0 < sample.at_seconds < 3.0]
    assert len(down) == 3
    assert all(sample.depth_by_priority == {} and sample.active_workers == 0 for sample in down)


def test_restart_changes_only_concurrency_qps_and_burst() -> None:
    new_settings = replace(SETTINGS, concurrency=5, qps=7.0, burst=9, resync_seconds=1.0)
    workload = Workload(existing=existing(5, 1), restarts=(Restart(10.0, 4.0, new_settings),), duration_seconds=30.0)
    simulation = started(workload)
    simulation.advance(9.0)
    assert simulation.controllers["raycluster"].loop.metrics.max_concurrent_reconciles == SETTINGS.concurrency
    simulation.advance(20.0)
    assert simulation.settings == replace(SETTINGS, concurrency=5, qps=7.0, burst=9)
    assert simulation.controllers["raycluster"].loop.metrics.max_concurrent_reconciles == 5
    assert simulation.result().settings == simulation.settings


def test_workload_can_be_extended_during_a_run() -> None:
    load = tuple(replace(arrival, at_seconds=arrival.at_seconds + 5.0) for arrival in arrivals(3, 2, every_seconds=1.0))
    later = Workload(existing=existing(9, 1), arrivals=load, restarts=(Restart(20.0, 1.0),))
    simulation = started(Workload(existing=existing(2, 1), duration_seconds=40.0))
    simulation.advance(2.0)
    simulation.plan(later)
    simulation.advance(19.0)
    assert len(simulation.clusters.by_key) == 2 + 3
    assert all(cluster.was_ready for cluster in simulation.clusters.by_key.values())
    assert simulation.operator.is_up
    simulation.advance(20.5)
    assert not simulation.operator.is_up


@pytest.mark.parametrize("restarts", [(), (Restart(5.0, 1.0),)], ids=["alone", "after a restart"])
def test_slowdown_multiplies_request_time_during_its_period(restarts) -> None:
    load = arrivals(60, 0, every_seconds=1.0)
    slow = Workload(arrivals=load, restarts=restarts, slowdowns=(Slowdown(10.0, 20.0, 40.0),), duration_seconds=60.0)
    simulation = started(slow, parameters=world(request_seconds=0.02))

    def mean_until(seconds: float) -> float:
        before = _count_service_posts(simulation)
        simulation.advance(seconds)
        count, spent = (now - then for now, then in zip(_count_service_posts(simulation), before, strict=True))
        return spent / count

    assert mean_until(20.0) == pytest.approx(0.02, rel=0.2)
    assert mean_until(40.0) == pytest.approx(0.2, rel=0.2)
    assert mean_until(60.0) == pytest.approx(0.02, rel=0.2)


def _count_service_posts(simulation: Simulation) -> tuple[float, float]:
    """Return the count and total seconds of answered Service POSTs, all controllers."""
    counts = [
        request.counts for request in simulation.client.requests if (request.verb, request.kind) == ("POST", "Service")
    ]
    return sum(count.requests for count in counts), sum(count.api_ns for count in counts) / 1e9
