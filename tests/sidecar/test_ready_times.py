"""Time until ready, per Pod, from cached objects."""

from dataclasses import replace
from pathlib import Path

import pytest

from advisor.simulator.queueing.object_store import OwnerReference
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.recordings.recording import RecordingSource
from fakes.sidecar.replay import changes
from tests.sidecar.key_world import World, cluster, pod


@pytest.fixture
def world() -> World:
    """A RayCluster that has been ready since time 0."""
    return World().has(0.0, cluster())


def test_new_cluster_time_is_divided_by_pods_including_head() -> None:
    new = cluster(created=100.0, state=None, observed_generation=None, desired_workers=None, ready_workers=None)
    world = World().has(100.25, new)
    world.has(101.0, replace(new, observed_generation=1, desired_workers=3, ready_workers=0))
    assert world.view(101.0).ready_seconds_per_pod == {}
    done = replace(new, observed_generation=1, desired_workers=3, ready_workers=3, state="ready")
    world.has(108.25, done)
    assert world.view(109.0).ready_seconds_per_pod == {"raycluster": 2.0}
    # Changes after the cluster is ready add no measurement.
    world.has(110.0, replace(done, ready_workers=2)).has(120.0, done)
    assert world.view(120.0).ready_seconds_per_pod == {"raycluster": 2.0}


def test_scale_up_without_ready_worker_replicas_ends_by_its_pods() -> None:
    old = cluster(desired_workers=1, ready_workers=None)
    world = World().has(0.0, pod("w1", ready=True), old).has(10.0, replace(old, generation=2))
    world.has(11.0, pod("w2"), replace(old, generation=2, observed_generation=2, desired_workers=2))
    world.has(18.0, pod("w2", ready=True))
    assert world.view(18.0).ready_seconds_per_pod == {"raycluster": 8.0}


def test_cluster_seen_late_is_timed_from_its_creation_second() -> None:
    new = cluster(created=100.0, state=None, desired_workers=0, ready_workers=0)
    world = World().has(150.0, new).has(161.0, replace(new, state="ready"))
    assert world.view(161.0).ready_seconds_per_pod == {"raycluster": 60.0}


def test_scale_up_is_timed_per_missing_worker(world: World) -> None:
    world.has(10.0, cluster(generation=2))
    world.has(10.5, cluster(generation=2, observed_generation=2, desired_workers=6))
    world.has(18.0, cluster(generation=2, observed_generation=2, desired_workers=6, ready_workers=6))
    assert world.view(18.0).ready_seconds_per_pod == {"raycluster": 2.0}


def test_scale_down_and_other_changes_give_no_ready_time(world: World) -> None:
    world.has(10.0, cluster(generation=2))
    world.has(10.5, cluster(generation=2, observed_generation=2, desired_workers=1))
    world.has(11.0, cluster(generation=3, observed_generation=2, desired_workers=1))
    world.has(12.0, cluster(generation=3, observed_generation=3, desired_workers=1, ready_workers=1))
    assert world.view(12.0).ready_seconds_per_pod == {}


def test_second_scale_up_restarts_the_timer(world: World) -> None:
    world.has(10.0, cluster(generation=2))
    world.has(10.5, cluster(generation=2, observed_generation=2, desired_workers=4, ready_workers=3))
    world.has(20.0, cluster(generation=3, observed_generation=2, desired_workers=4, ready_workers=3))
    world.has(26.0, cluster(generation=3, observed_generation=3, desired_workers=6, ready_workers=6))
    assert world.view(26.0).ready_seconds_per_pod == {"raycluster": 2.0}


def test_change_before_first_ready_keeps_the_timer() -> None:
    new = cluster(created=None, state=None, desired_workers=0, ready_workers=0)
    world = World().has(0.0, new)
    world.has(50.0, replace(new, generation=2, desired_workers=0))
    world.has(60.0, cluster(generation=2, observed_generation=2, desired_workers=5, ready_workers=5))
    assert world.view(60.0).ready_seconds_per_pod == {"raycluster": 10.0}


def test_suspended_time_does_not_count(world: World) -> None:
    waiting = cluster("two", state="suspended", desired_workers=0, ready_workers=0)
    world.has(0.0, cluster("two", state=None), waiting)
    world.has(500.0, replace(waiting, generation=2))
    world.has(504.0, cluster("two", generation=2, observed_generation=2, desired_workers=3, ready_workers=3))
    assert world.view(504.0).ready_seconds_per_pod == {"raycluster": 1.0}


@pytest.mark.parametrize(("kind", "controller"), [("RayJob", "rayjob"), ("RayService", "rayservice")])
def test_job_and_service_use_the_pods_of_their_cluster(kind: str, controller: str) -> None:
    job = ObservedObject(kind=kind, namespace="team-a", name="j", created=9.0)
    owners = (OwnerReference(kind, "j", "uid"),)
    world = World().has(10.0, job)
    world.has(11.0, cluster("j-x", owners=owners, state=None, created=11.0, desired_workers=4))
    world.has(25.0, replace(job, state="Running"))
    assert world.view(25.0).ready_seconds_per_pod == {controller: 3.0}


def test_job_without_own_cluster_has_no_ready_time() -> None:
    job = ObservedObject(kind="RayJob", namespace="team-a", name="j")
    world = World().has(10.0, job).has(25.0, replace(job, state="Running"))
    assert world.view(25.0).ready_seconds_per_pod == {}


def test_suspended_or_deleted_job_has_no_ready_time() -> None:
    owners = (OwnerReference("RayJob", "j", "uid"),)
    job = ObservedObject(kind="RayJob", namespace="team-a", name="j")
    part = cluster("j-x", owners=owners)
    world = (
        World().has(0.0, job, part).has(1.0, replace(job, state="Suspended")).has(900.0, replace(job, state="Running"))
    )
    assert world.view(900.0).ready_seconds_per_pod == {}
    world.lacks(901.0, job, part).has(902.0, job)
    world.has(903.0, replace(job, state="Running"))
    assert world.view(903.0).ready_seconds_per_pod == {}


def test_ready_times_expire_after_ten_minutes(world: World) -> None:
    for number, seconds in enumerate((4.0, 8.0)):
        name, start = f"c{number}", 100.0 * number
        new = cluster(name, state=None, desired_workers=1, ready_workers=0)
        world.has(start, new).has(start + seconds, replace(new, state="ready"))
    assert world.view(200.0).ready_seconds_per_pod == {"raycluster": 3.0}
    assert world.view(705.0).ready_seconds_per_pod == {"raycluster": 4.0}
    assert world.view(800.0).ready_seconds_per_pod == {}


def test_cluster_deleted_before_ready_leaves_no_state() -> None:
    new = cluster(state=None)
    world = World().has(0.0, new).has(5.0, replace(new, deleting_since=5.0)).lacks(6.0, new)
    world.has(100.0, new).has(103.0, cluster())
    assert world.view(103.0).ready_seconds_per_pod == {"raycluster": 1.0}


def test_recorded_blocked_scale_up_takes_tens_of_seconds_per_pod(shared: Path) -> None:
    world, now = World(), 0.0
    for now, change in changes(RecordingSource(shared / "recordings" / "expectation-blocked")):
        if (one := change.new or change.old) is not None and one.kind == "RayCluster":
            (world.lacks if change.new is None else world.has)(now, one)
    assert 10 < world.view(now).ready_seconds_per_pod["raycluster"] < 40
