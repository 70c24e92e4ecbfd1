from dataclasses import replace
from typing import Final

from advisor.model.inputs.source_data import Subject
from advisor.model.start import PodStart, StartPhase
from advisor.sidecar.keys.key_state import KeyState
from advisor.sources.kubernetes.kinds import ObservedObject
from tests.sidecar.key_world import World, pod

CLUSTER: Final = ObservedObject(kind="RayCluster", namespace="team-a", name="one", uid="a", created=100.0, generation=1)
READY: Final = replace(CLUSTER, state="ready", observed_generation=1)


class Cluster:
    """One RayCluster with its Pods, as the cache has them."""

    def __init__(self, since: float = 0.0) -> None:
        self.pods: list[PodStart] = []
        self.world = World(KeyState(since))

    def examine(self, now: float, found: ObservedObject | None = CLUSTER) -> float | None:
        world = self.world.has(now, *(pod(str(number), pod_start=start) for number, start in enumerate(self.pods)))
        (world.has if found else world.lacks)(now, found or CLUSTER)
        return world.state.reconcile(now, "raycluster", CLUSTER.key, world.operator)

    def waiting(self) -> dict[StartPhase, int]:
        return {phase: count for phase, count in self.world.state.view(0.0).starting.items() if count}

    def seconds(self) -> dict[StartPhase, float]:
        return {phase: histogram.sum_ns / 1e9 for phase, histogram in self.world.state.view(0.0).start_seconds.items()}


def test_start_is_tracked_by_phase_and_counted_once() -> None:
    cluster = Cluster()
    assert cluster.examine(102.0) is None
    assert cluster.waiting() == {StartPhase.OPERATOR_QUEUE: 1}
    cluster.pods = [PodStart(created=105.0, scheduled=106.0, sandbox=107.0, has_pull=True)]
    assert cluster.examine(130.0) is not None
    assert cluster.waiting() == {StartPhase.IMAGE_PULL: 1}
    cluster.pods = [PodStart(created=105.0, scheduled=106.0, sandbox=107.0, started=167.0, ready=170.0)]
    cluster.examine(170.0)
    for _ in range(2):
        assert cluster.examine(171.0, READY) is None
    assert cluster.waiting() == {}
    assert cluster.seconds() == {
        StartPhase.OPERATOR_QUEUE: 5.0,
        StartPhase.SCHEDULING: 1.0,
        StartPhase.SANDBOX: 1.0,
        StartPhase.IMAGE_PULL: 60.0,
        StartPhase.CONTAINER_START: 3.0,
        StartPhase.STATUS_WRITE: 1.0,
    }


def test_suspended_time_is_admission() -> None:
    """Kueue creates a RayCluster suspended."""
    cluster = Cluster()
    cluster.examine(100.0, replace(CLUSTER, state="suspended"))
    assert cluster.waiting() == {StartPhase.ADMISSION: 1}
    cluster.examine(150.0)
    cluster.pods = [PodStart(created=151.0, ready=160.0)]
    cluster.examine(160.0, READY)
    assert cluster.seconds()[StartPhase.ADMISSION] == 50.0


def test_already_ready_cluster_and_its_scale_up_are_no_start() -> None:
    cluster = Cluster(since=1000.0)
    cluster.examine(1000.0, READY)
    cluster.examine(1001.0, replace(READY, desired_workers=4))
    cluster.examine(1009.0, replace(READY, desired_workers=4, ready_workers=4))
    assert (cluster.waiting(), cluster.seconds()) == ({}, {})


def test_deleted_cluster_is_forgotten_and_can_start_again() -> None:
    cluster = Cluster()
    cluster.examine(101.0)
    assert cluster.examine(102.0, None) is None
    assert cluster.waiting() == {}
    cluster.examine(110.0, READY)
    cluster.examine(120.0, replace(CLUSTER, uid="b", created=115.0))
    assert cluster.waiting() == {StartPhase.OPERATOR_QUEUE: 1}


def test_pods_refused_by_quota_count_as_admission() -> None:
    cluster = Cluster()
    cluster.examine(100.0)
    cluster.world.add_reconcile(102.0, failed=True)
    for time in (103.0, 140.0):
        cluster.world.logs(time, Subject.ERROR, 'pods "one-head" is forbidden: exceeded quota: gpus')
    cluster.examine(150.0)
    assert cluster.waiting() == {StartPhase.ADMISSION: 1}
    cluster.pods = [PodStart(created=180.0, ready=190.0)]
    cluster.examine(190.0, READY)
    assert cluster.waiting() == {}
    cluster.examine(200.0, READY)  # the log never shows its last reconcile
    assert cluster.seconds() == {"operator_queue": 2.0, "pod_creation": 1.0, "admission": 77.0, "pod_pending": 10.0}


def test_cluster_without_workers_waits_for_pod_creation() -> None:
    cluster = Cluster()
    cluster.pods = [PodStart(created=101.0, ready=102.0, is_head=True)]
    cluster.examine(130.0, replace(CLUSTER, desired_workers=1))
    assert cluster.waiting() == {StartPhase.POD_CREATION: 1}


def test_worker_waiting_for_head_is_in_the_phase_of_the_head() -> None:
    cluster = Cluster()
    worker = PodStart(created=101.0, scheduled=102.0, sandbox=103.0, init_started=105.0)
    cluster.pods = [worker, PodStart(created=101.0, scheduled=102.0, is_head=True)]
    cluster.examine(130.0)
    assert cluster.waiting() == {StartPhase.SANDBOX: 1}


def test_old_stuck_start_is_reconciled_less_often():
    cluster = Cluster()
    cluster.pods = [PodStart(created=101.0)]
    assert [cluster.examine(now) for now in (110.0, 600.0, 9000.0)] == [10.0, 50.0, 120.0]
