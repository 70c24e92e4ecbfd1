import msgspec
import pytest

from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.model.signal import Window
from advisor.model.start import PodStart, StartPhase
from advisor.signals.objects.log_signals import LogDigest
from tests.signals.builders import cluster, pod, timeline

WINDOW = Window(0, 100)
NAME = ("team", "a")


class TestClusters:
    def test_cluster_is_unready_until_all_workers_are_ready(self) -> None:
        found = timeline(
            cluster(10, "ADDED"),
            cluster(20, "MODIFIED", desired=4, ready_workers=0),
            cluster(30, "MODIFIED", state="ready", desired=4, ready_workers=3),
            cluster(40, "MODIFIED", state="ready", desired=4, ready_workers=4),
        )
        assert found.unready_spans(WINDOW) == [(NAME, 10, 40)]
        assert (found.count_created(WINDOW), found.ready_seconds(WINDOW)) == (1, [30.0])

    def test_scale_up_counts_from_the_change_of_the_spec(self) -> None:
        ready = {"state": "ready", "desired": 1, "ready_workers": 1}
        found = timeline(
            cluster(0, "EXISTING", **ready, generation=1, observed=1),
            cluster(10, "MODIFIED", **ready, generation=2, observed=1),
            cluster(20, "MODIFIED", **ready, generation=3, observed=1),
            cluster(30, "MODIFIED", state="ready", desired=2, ready_workers=1, generation=3, observed=3),
            cluster(40, "MODIFIED", state="ready", desired=2, ready_workers=2, generation=3, observed=3),
        )
        assert found.unready_spans(WINDOW) == [(NAME, 20, 40)]

    def test_scale_up_without_a_status_yet_shows_in_its_pods(self) -> None:
        found = timeline(
            cluster(0, "EXISTING", state="ready", generation=1, observed=1),
            cluster(20, "MODIFIED", state="ready", generation=2, observed=1),
            pod(30, "ADDED", "a1", ready=True),
        )
        assert found.unready_spans(WINDOW) == [(NAME, 20, 100)]

    def test_ready_state_is_trusted_without_worker_count_and_pods(self) -> None:
        assert timeline(cluster(0, "EXISTING", state="ready", desired=2)).unready_spans(WINDOW) == []

    def test_suspended_cluster_is_not_unready(self) -> None:
        found = timeline(
            cluster(0, "ADDED"),
            cluster(10, "MODIFIED", state="suspended", desired=4, ready_workers=0),
            cluster(50, "MODIFIED", state="suspended", generation=2, observed=1),
        )
        assert found.unready_spans(WINDOW) == [(NAME, 0, 10)]
        assert found.ready_seconds(WINDOW) == []

    def test_existing_cluster_is_not_counted_as_created(self) -> None:
        found = timeline(
            cluster(0, "EXISTING", "old", state="ready"),
            cluster(0, "EXISTING", "late"),
            cluster(30, "MODIFIED", "late", state="ready"),
        )
        assert (found.count_created(WINDOW), found.ready_seconds(WINDOW)) == (0, [])
        assert found.unready_spans(WINDOW) == [(("team", "late"), 0, 30)]
        assert found.count("RayCluster") == 2

    def test_never_ready_lasts_to_the_end_of_the_window(self) -> None:
        found = timeline(cluster(30, "ADDED"))
        assert found.unready_spans(Window(0, 50)) == [(NAME, 30, 50)]
        assert found.unready_spans(Window(60, 80)) == [(NAME, 60, 80)]
        assert found.unready_spans(Window(0, 30)) == []

    def test_deletion_ends_the_unready_span(self) -> None:
        found = timeline(cluster(10, "ADDED"), cluster(25, "DELETED"))
        assert found.unready_spans(WINDOW) == [(NAME, 10, 25)]
        assert found.count("RayCluster") == 0

    def test_recreated_cluster_counts_twice(self) -> None:
        found = timeline(
            cluster(0, "ADDED"),
            cluster(10, "MODIFIED", state="ready"),
            cluster(20, "DELETED"),
            cluster(30, "ADDED"),
            cluster(35, "MODIFIED", state="ready"),
        )
        assert (found.count_created(WINDOW), found.ready_seconds(WINDOW)) == (2, [5.0, 10.0])
        assert found.unready_spans(WINDOW) == [(NAME, 0, 10), (NAME, 30, 35)]
        assert found.count("RayCluster") == 1

    def test_deletion_alone_counts_nothing(self) -> None:
        found = timeline(cluster(10, "DELETED"))
        assert (found.unready_spans(WINDOW), found.count("RayCluster"), found.changes) == ([], 0, 1)

    def test_ready_time_belongs_to_window_of_first_ready_status(self) -> None:
        found = timeline(
            cluster(10, "ADDED"),
            cluster(40, "MODIFIED", state="ready"),
            cluster(60, "MODIFIED", state="failed"),
            cluster(70, "MODIFIED", state="ready"),
        )
        assert [found.ready_seconds(window) for window in (Window(0, 30), Window(30, 50), Window(50, 90))] == [
            [],
            [30.0],
            [],
        ]
        assert found.unready_spans(WINDOW) == [(NAME, 10, 40), (NAME, 60, 70)]

    def test_unready_peak_counts_simultaneous_clusters(self) -> None:
        changes = [cluster(0, "ADDED", "a"), cluster(10, "MODIFIED", "a", state="ready")]
        after = [cluster(10, "ADDED", "b"), cluster(20, "MODIFIED", "b", state="ready")]
        beside = [cluster(5, "EXISTING", "c"), cluster(8, "MODIFIED", "c", state="ready")]
        assert timeline(*changes, *after).unready_peak(WINDOW) == 1
        assert timeline(*changes, *beside, *after).unready_peak(WINDOW) == 2
        assert timeline().unready_peak(WINDOW) == 0


class TestPods:
    def test_created_pods_are_listed_by_cluster(self) -> None:
        found = timeline(
            pod(0, "EXISTING", "old"),
            pod(10, "ADDED", "a1"),
            pod(12, "ADDED", "a2"),
            pod(12, "MODIFIED", "a2", ready=True),
            pod(15, "ADDED", "b1", of="b"),
            pod(16, "ADDED", "stray", of=None),
            pod(101, "ADDED", "a3"),
        )
        assert found.list_created_pods(WINDOW) == {
            ("team", "a"): [10.0, 12.0],
            ("team", "b"): [15.0],
            ("team", ""): [16.0],
        }
        assert found.count("Pod") == 6

    def test_pod_is_pending_until_ready_or_deleted(self) -> None:
        found = timeline(
            pod(0, "EXISTING", "x"),
            pod(10, "ADDED", "y"),
            pod(20, "MODIFIED", "x", ready=True),
            pod(40, "DELETED", "y"),
            pod(90, "ADDED", "z"),
        )
        assert found.pending_pod_seconds(WINDOW) == 20.0 + 30.0 + 10.0
        assert found.pending_pod_seconds(Window(30, 50)) == 10.0

    def test_pod_ready_at_time_zero_was_never_pending(self) -> None:
        assert timeline(pod(0, "EXISTING", "x", ready=True)).pending_pod_seconds(WINDOW) == 0.0

    def test_pod_that_loses_readiness_is_not_pending_again(self) -> None:
        found = timeline(
            pod(0, "ADDED", "x", ready=False), pod(5, "MODIFIED", "x", ready=True), pod(9, "MODIFIED", "x")
        )
        assert found.pending_pod_seconds(WINDOW) == 5.0

    def test_recreated_pod_counts_twice(self) -> None:
        found = timeline(
            pod(0, "ADDED", "a-head"),
            pod(10, "MODIFIED", "a-head", ready=True),
            pod(20, "DELETED", "a-head", ready=True),
            pod(30, "ADDED", "a-head"),
            pod(45, "MODIFIED", "a-head", ready=True),
        )
        assert found.list_created_pods(WINDOW) == {NAME: [0.0, 30.0]}
        assert (found.pending_pod_seconds(WINDOW), found.count("Pod")) == (25.0, 1)


class TestWaitingForPods:
    def test_waiting_for_pods_counts_overlapping_pods_once(self) -> None:
        found = timeline(
            cluster(0, "ADDED"),
            pod(10, "ADDED", "a1"),
            pod(20, "ADDED", "a2"),
            pod(30, "MODIFIED", "a1", ready=True),
            pod(40, "MODIFIED", "a2", ready=True),
            pod(45, "ADDED", "a3"),
            cluster(60, "MODIFIED", state="ready"),
        )
        assert found.waiting_for_pods(WINDOW) == {NAME: 45.0}
        assert found.waiting_for_pods(Window(35, 50)) == {NAME: 10.0}

    def test_pods_of_other_clusters_do_not_count(self) -> None:
        found = timeline(
            cluster(10, "ADDED"),
            pod(0, "ADDED", "a1"),
            pod(5, "MODIFIED", "a1", ready=True),
            pod(20, "ADDED", "b1", of="b"),
        )
        assert found.waiting_for_pods(WINDOW) == {}

    def test_several_unready_spans_add_up(self) -> None:
        found = timeline(
            cluster(0, "ADDED"),
            pod(0, "ADDED", "a1"),
            cluster(10, "MODIFIED", state="ready"),
            cluster(50, "MODIFIED", state="failed"),
            cluster(60, "MODIFIED", state="ready"),
        )
        assert found.waiting_for_pods(WINDOW) == {NAME: 20.0}


class TestOtherKinds:
    def test_other_kinds_are_counted(self) -> None:
        changes = [
            ObjectChange(t=t, event=event, kind="RayJob", namespace="team", name=name)
            for t, event, name in ((0, "EXISTING", "x"), (1, "ADDED", "y"), (2, "MODIFIED", "y"), (3, "DELETED", "x"))
        ]
        gone = ObjectChange(t=4, event="DELETED", kind="RayService", namespace="team", name="z")
        found = timeline(*changes, gone)
        assert {kind: found.count(kind) for kind in ("RayJob", "RayService", "Job")} == {
            "RayJob": 1,
            "RayService": 0,
            "Job": 0,
        }
        assert found.kinds() == ("RayJob", "RayService")

    @pytest.mark.parametrize(
        ("change", "kinds"), [(cluster(0, "ADDED"), ("RayCluster",)), (pod(0, "ADDED", "p"), ("Pod",))]
    )
    def test_only_seen_kinds_are_listed(self, change: ObjectChange, kinds: tuple[str, ...]) -> None:
        assert timeline(change).kinds() == kinds


def test_start_ending_after_the_window_is_complete() -> None:
    found = timeline(
        cluster(1, "ADDED", "a"),
        pod(2, "ADDED", "a1"),
        pod(30, "MODIFIED", "a1", ready=True),
        cluster(31, "MODIFIED", "a", state="ready"),
    ).starts(Window(0, 5))
    assert [(start.seconds, start.is_ready, start.phases[StartPhase.POD_PENDING]) for start in found] == [
        (30.0, True, 28.0)
    ]


def test_start_before_the_observation_counts_from_creation() -> None:
    waiting = msgspec.structs.replace(cluster(100, "EXISTING", "a"), created_at=40.0)
    pending = msgspec.structs.replace(pod(100, "EXISTING", "a1"), pod_start=PodStart(created=45.0, scheduled=50.0))
    scaling = msgspec.structs.replace(
        cluster(100, "EXISTING", "b", state="ready", desired=4, ready_workers=1), created_at=10.0
    )
    (found,) = timeline(waiting, scaling, pending).starts(Window(100, 130))
    assert (found.name, found.seconds, found.is_ready) == ("a", 90.0, False)
    assert found.phases == {StartPhase.OPERATOR_QUEUE: 5.0, StartPhase.SCHEDULING: 5.0, StartPhase.SANDBOX: 80.0}


def test_the_log_divides_the_time_before_the_first_pod() -> None:
    log = LogDigest()
    for time, subject in ((1, Subject.ERROR), (14, Subject.LINE), (15, Subject.ERROR), (60, Subject.ERROR)):
        key = {"controller": "raycluster", "namespace": "team", "name": "a", "reconcile_id": str(time)}
        log.add(LogRecord(time=time, subject=subject, detail="exceeded quota: gpus", **key))
    (found,) = timeline(cluster(10, "ADDED")).starts(WINDOW, log)
    assert found.phases == {StartPhase.OPERATOR_QUEUE: 4.0, StartPhase.POD_CREATION: 1.0, StartPhase.ADMISSION: 85.0}


def test_a_cluster_that_is_still_suspended_waits_for_admission() -> None:
    (found,) = timeline(cluster(10, "ADDED"), cluster(11, "MODIFIED", state="suspended")).starts(WINDOW)
    assert found.phases == {StartPhase.ADMISSION: 90.0}


def test_admission_ends_with_the_pods_that_stay() -> None:
    """The state may be "suspended" until the cluster is ready, and after a preemption."""
    (found,) = timeline(
        cluster(10, "ADDED"),
        pod(11, "ADDED", "preempted"),
        pod(12, "DELETED", "preempted"),
        cluster(12, "MODIFIED", state="suspended"),
        pod(40, "ADDED", "a1"),
        pod(90, "MODIFIED", "a1", ready=True),
        cluster(90, "MODIFIED", state="ready"),
    ).starts(WINDOW)
    assert found.phases == {StartPhase.ADMISSION: 30.0, StartPhase.POD_PENDING: 50.0}
