from dataclasses import replace

import pytest

from advisor.simulator.parameters import Faults
from advisor.simulator.workload import Arrival, Deletion, Existing, Restart, Workload
from advisor.simulator.world.cluster_owners import Phase
from tests.simulator.worlds import SETTINGS, arrivals, controller, existing, requests, run, started, world


def job(*, run_seconds: float = 10.0, makes_job: bool = False, is_shut_down: bool = False) -> Workload:
    arrival = Arrival(
        0.0, "a/job", 2, kind="RayJob", run_seconds=run_seconds, makes_job=makes_job, is_shut_down=is_shut_down
    )
    return Workload(arrivals=(arrival,), duration_seconds=60.0)


def test_job_creates_its_cluster_and_completes() -> None:
    simulation = started(job())
    simulation.advance(None)
    result = simulation.result()
    assert requests(result, "POST", "RayCluster") == 1
    assert (requests(result, "POST", "Service"), requests(result, "POST", "Pod")) == (2, 3)
    assert requests(result, "POST", "Job") == 0
    assert requests(result, "DELETE", "RayCluster") == 0
    assert simulation.jobs.by_key["a/job"].state.phase is Phase.COMPLETE
    # No requeue once it has ended.
    assert controller(result, "rayjob").reconciles["success"] >= 1
    assert sum(controller(result, "rayjob").reconciles.values()) < 25
    assert len(result.ready_seconds) == 1


def test_submitter_job_is_created_and_cluster_deleted_on_shutdown() -> None:
    simulation = started(job(makes_job=True, is_shut_down=True))
    simulation.advance(None)
    result = simulation.result()
    assert requests(result, "POST", "Job") == 1
    assert requests(result, "DELETE", "RayCluster") == 1
    assert simulation.clusters.by_key == {}


@pytest.mark.parametrize(
    ("down_seconds", "has_deadline", "state"),
    [(60.0, True, "Failed"), (25.0, True, "Complete"), (60.0, False, "Complete")],
)
def test_successful_job_fails_if_the_operator_misses_its_submitters_deadline(down_seconds, has_deadline, state) -> None:
    arrival = Arrival(0.0, "a/job", 2, kind="RayJob", run_seconds=20.0, has_submitter_deadline=has_deadline)
    outage = Restart(15.0, down_seconds, None)
    simulation = started(Workload(arrivals=(arrival,), restarts=(outage,), duration_seconds=100.0))
    simulation.advance(None)
    assert simulation.jobs.by_key["a/job"].state.shown == state


def test_slow_dashboards_saturate_workers_and_more_workers_help() -> None:
    workload = Workload(arrivals=arrivals(20, 1, kind="RayJob"), duration_seconds=60.0)
    slow = replace(world(), dashboard_seconds=1.0)
    one, four = (
        controller(run(workload, replace(SETTINGS, concurrency=workers), slow), "rayjob") for workers in (1, 4)
    )
    assert one.utilisation > 0.95
    assert one.budget_seconds["external"] > 20 * one.budget_seconds["api_server"]
    assert four.queue_wait_seconds_mean is not None
    assert one.queue_wait_seconds_mean is not None
    assert four.queue_wait_seconds_mean < one.queue_wait_seconds_mean / 2
    assert sum(four.reconciles.values()) > 2 * sum(one.reconciles.values())


def test_running_job_is_polled_every_three_seconds() -> None:
    result = run(Workload(existing=existing(30, 1, kind="RayJob"), duration_seconds=30.0))
    assert sum(controller(result, "rayjob").reconciles.values()) == pytest.approx(300, abs=30)
    assert controller(result, "rayjob").queue_wait_seconds_mean == 0.0
    assert requests(result, "PUT", "RayJob") == 0


def test_existing_job_completes() -> None:
    simulation = started(
        Workload(existing=(Existing("a/j", 1, kind="RayJob", run_seconds=5.0),), duration_seconds=20.0)
    )
    simulation.advance(None)
    assert simulation.jobs.by_key["a/j"].state.phase is Phase.COMPLETE


def test_dashboard_timeout_holds_worker_without_error() -> None:
    simulation = started(job(), parameters=replace(world(), dashboard_seconds=5.0))
    simulation.advance(None)
    result = simulation.result()
    assert simulation.jobs.by_key["a/job"].state.phase is Phase.RUNNING
    assert controller(result, "rayjob").reconciles["error"] == simulation.jobs.conflicts
    assert controller(result, "rayjob").budget_seconds["external"] % 2.0 == 0.0


def test_some_timeouts_raise_mean_call_time() -> None:
    faults = Faults(dashboard_timeout_ratio=0.3, to_seconds=30.0)
    parameters = replace(world(faults=faults), dashboard_seconds=0.1)
    result = run(Workload(existing=existing(4, 1, kind="RayJob"), duration_seconds=60.0), parameters=parameters)
    external = controller(result, "rayjob").budget_seconds["external"]
    calls = sum(controller(result, "rayjob").reconciles.values())
    assert 0.1 * calls < external < 0.6 * calls


def test_deleting_running_job_deletes_its_cluster() -> None:
    simulation = started(replace(job(run_seconds=500.0), deletions=(Deletion(20.0, "a/job", "RayJob"),)))
    simulation.advance(None)
    assert simulation.jobs.by_key["a/job"].is_gone
    assert simulation.clusters.by_key == {}


def test_controllers_share_the_raycluster_bucket() -> None:
    simulation = started(job(), replace(SETTINGS, qps=10.0, burst=5))
    simulation.advance(5.0)
    buckets = {
        (request.verb, id(request.bucket))
        for request in simulation.client.requests
        if request.kind == "RayCluster" and request.bucket
    }
    assert {verb for verb, _ in buckets} == {"POST", "PUT", "DELETE"}
    assert len({bucket for _, bucket in buckets}) == 1
