"""The operator delay of a run's requests, also against what the tracker finds in the run's object changes."""

from dataclasses import replace
from random import Random

import pytest

from advisor.analysis.inputs.loading import load_source
from advisor.analysis.inputs.simulated_operator import RecordingPlan, record_simulation
from advisor.model.incident import Objective, RequestKind
from advisor.simulator.workload import Arrival, Deletion, Existing, Restart, Scaling, Workload
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from tests.simulator.worlds import SETTINGS, arrivals, run, world

SLOW_PODS = replace(world(request_seconds=0.1), pod_start_seconds=30.0)


@pytest.mark.parametrize("kind", ["RayCluster", "RayJob", "RayService"])
def test_start_of_pods_is_no_operator_delay(kind):
    result = run(Workload(arrivals=arrivals(1, 3, kind=kind)), parameters=SLOW_PODS)
    (request,) = result.user_requests
    assert (request.kind, request.pod_count, len(request.turns)) == (RequestKind(kind.lower()), 4, 2)
    (_, created), (running, _) = request.turns
    assert running - created == pytest.approx(30.0, abs=0.01)
    assert result.delay_seconds_mean > 0.6  # the Service, four Pods and the status take 0.1 s each


def test_unfinished_requests_count_until_the_end_of_the_run():
    workload = Workload(arrivals=arrivals(2, 1), restarts=(Restart(0.0, down_seconds=60.0),), duration_seconds=20.0)
    result = run(workload)
    assert result.delay_seconds == (20.0, 20.0)
    assert result.get_met_ratio(Objective()) == 0.0
    assert result.get_met_ratio(Objective(delay_seconds=30.0)) == 1.0


def test_run_without_requests_has_no_delay():
    result = run(Workload(existing=(Existing("a/old", 1),), duration_seconds=10.0))
    assert (result.delay_seconds_mean, result.get_met_ratio(Objective())) == (None, None)


def test_second_scale_up_waits_for_the_pods_of_the_first():
    scalings = (Scaling(1.0, "a/old", 11), Scaling(1.5, "a/old", 13))
    result = run(Workload(existing=(Existing("a/old", 1),), scalings=scalings), parameters=SLOW_PODS)
    assert [request.pod_count for request in result.user_requests] == [10, 2]
    # Ten Pods, a status and two more Pods take 0.1 s each.
    assert result.delay_seconds == pytest.approx((1.0, 0.8), abs=0.02)


def test_deleted_job_waits_for_the_removal_of_its_finalizer():
    workload = Workload(
        existing=(Existing("a/job", 1, kind="RayJob"),),
        deletions=(Deletion(2.0, "a/job", "RayJob"),),
        restarts=(Restart(1.0, down_seconds=8.0),),
        duration_seconds=20.0,
    )
    result = run(workload)
    assert [request.kind for request in result.user_requests] == [RequestKind.DELETION]
    assert result.delay_seconds_mean == pytest.approx(7.0, abs=0.1)


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.long
def test_delays_are_those_that_the_ledger_finds_in_the_recording(seed, tmp_path):
    random = Random(seed)
    kinds = ("RayCluster", "RayJob", "RayService")
    new = [
        Arrival(random.uniform(0.0, 3.0), f"a/new-{number}", random.randint(1, 4), kind=kinds[number % 3])
        for number in range(12)
    ]
    workload = Workload(
        existing=(Existing("a/old", 1), Existing("a/older", 1), Existing("a/serving", 1, kind="RayService")),
        arrivals=tuple(new),
        scalings=(Scaling(1.0, "a/old", 4), Scaling(1.5, "a/older", 6)),
        duration_seconds=45.0,
    )
    file = WorkloadFile(workload, replace(SLOW_PODS, pod_start_seconds=5.0), SETTINGS, seed)
    result = record_simulation(file, tmp_path, RecordingPlan(interval_seconds=15.0, has_details=True))
    tracked = load_source(RecordingSource(tmp_path)).observed.requests

    def summarise(requests):
        return sorted((item.subject, item.kind, item.pod_count, item.get_delay_seconds(0.0)) for item in requests)

    assert len(tracked) == 14
    for simulated, found in zip(summarise(result.user_requests), summarise(tracked), strict=True):
        assert simulated[:3] == found[:3]
        # The recording has the start of a Pod only when the operator's cache has it.
        assert simulated[3] == pytest.approx(found[3], abs=0.02)
