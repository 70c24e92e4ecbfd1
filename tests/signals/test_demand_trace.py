import pytest
from msgspec.structs import replace

from advisor.model.inputs.demand_trace import ClusterTrace, DemandTrace
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.signal import Window
from advisor.signals.demand import TraceBuilder
from tests.signals.builders import cluster, pod

WINDOW = Window(10, 110)


def build_trace(*changes: ObjectChange, window: Window = WINDOW) -> DemandTrace:
    builder = TraceBuilder()
    for change in changes:
        builder.add(change)
    return builder.trace(window)


def added(time: float, kind: str, name: str) -> ObjectChange:
    """The creation of a RayJob or RayService."""
    return ObjectChange(t=time, event="ADDED", kind=kind, namespace="team", name=name)


class TestClusters:
    def test_ready_workers_come_from_pods_where_the_status_has_no_count(self) -> None:
        worker = replace(pod(14, "ADDED", "a1"), node_type="worker")
        found = build_trace(
            cluster(12, "ADDED"),
            worker,
            cluster(15, "MODIFIED", state="ready", desired=1),
            replace(worker, t=20, event="MODIFIED", ready=True),
            cluster(21, "MODIFIED", state="ready", desired=1),
        )
        assert found.clusters[0].ready_seconds == 11

    def test_an_arrival_has_its_time_size_and_ready_time(self) -> None:
        found = build_trace(
            cluster(12, "ADDED"),
            cluster(15, "MODIFIED", desired=4, ready_workers=0),
            cluster(32, "MODIFIED", state="ready", desired=4, ready_workers=4),
        )
        assert found.clusters == (ClusterTrace("team/a", 2.0, 4, 22.0),)
        assert found.last_ready_seconds == 22.0
        assert (found.start, found.seconds) == (10, 100)

    def test_existing_cluster_is_not_an_arrival(self) -> None:
        found = build_trace(
            cluster(0, "EXISTING", "old", state="ready", desired=2, ready_workers=2),
            cluster(5, "ADDED", "early"),
            cluster(20, "ADDED", "new"),
        )
        assert [(entry.key, entry.created_seconds) for entry in found.clusters] == [
            ("team/early", None),
            ("team/old", None),
            ("team/new", 10.0),
        ]
        assert [arrival.key for arrival in found.arrivals] == ["team/new"]

    def test_scaling_is_timed_by_the_generation_change(self) -> None:
        """The status has the new size only after the operator has acted."""
        found = build_trace(
            cluster(0, "EXISTING", state="ready", desired=2, ready_workers=2, generation=1, observed=1),
            cluster(20, "MODIFIED", state="ready", desired=2, ready_workers=2, generation=2, observed=1),
            cluster(40, "MODIFIED", state="ready", desired=5, ready_workers=4, generation=2, observed=2),
            cluster(41, "MODIFIED", state="ready", desired=5, ready_workers=5, generation=2, observed=2),
        )
        (traced_cluster,) = found.clusters
        assert (traced_cluster.workers, traced_cluster.scaled, traced_cluster.settled_seconds) == (
            2,
            ((10.0, 5),),
            (31.0,),
        )
        assert found.last_ready_seconds == 31.0

    def test_unready_cluster_leaves_no_makespan(self) -> None:
        ready = (cluster(12, "ADDED"), cluster(20, "MODIFIED", state="ready", desired=1, ready_workers=1))
        assert build_trace(*ready).last_ready_seconds == 10.0
        assert build_trace(*ready, cluster(30, "ADDED", "b")).last_ready_seconds is None
        assert build_trace().last_ready_seconds is None

    def test_recreated_cluster_is_a_second_arrival(self) -> None:
        found = build_trace(cluster(12, "ADDED"), cluster(20, "DELETED"), cluster(30, "ADDED"))
        assert [(entry.created_seconds, entry.deleted_seconds) for entry in found.clusters] == [
            (2.0, 10.0),
            (20.0, None),
        ]

    def test_jobs_and_services_are_listed(self) -> None:
        found = build_trace(added(20, "RayJob", "j"), added(5, "RayJob", "before"), added(30, "RayService", "s"))
        assert (found.jobs, found.services) == (((10.0, "team/j"),), ((20.0, "team/s"),))


class TestDemand:
    def test_the_first_demand_is_a_creation_or_a_scaling(self) -> None:
        builder = TraceBuilder()
        builder.add(cluster(0, "EXISTING", desired=1, generation=1))
        assert builder.first_demand(WINDOW) is None
        builder.add(cluster(30, "MODIFIED", desired=1, generation=2))
        builder.add(cluster(35, "MODIFIED", desired=3, generation=2))
        assert builder.first_demand(WINDOW) == 30
        builder.add(cluster(50, "ADDED", "b"))
        assert builder.first_demand(WINDOW) == 30
        assert builder.first_demand(Window(40, 60)) == 50
        builder.add(cluster(70, "DELETED", "b"))
        assert builder.first_demand(Window(40, 60)) == 50


class TestPods:
    def test_pod_trace_has_start_times_pending_ratio_and_interval(self) -> None:
        found = build_trace(
            pod(20, "ADDED", "p1"),
            pod(21, "MODIFIED", "p1"),
            pod(24, "MODIFIED", "p1", ready=True),
            pod(22, "ADDED", "p2"),
            pod(25, "MODIFIED", "p2"),
            pod(5, "ADDED", "before"),
        ).pods
        assert (found.pods, found.bound_seconds_mean, found.running_seconds_mean) == (2, 2.0, 3.0)
        assert (found.pending_ratio, found.interval_seconds) == (0.5, 2.0)
        assert found.interval_quantiles == ()

    def test_long_pause_is_not_a_pod_interval(self) -> None:
        assert build_trace(pod(20, "ADDED", "p1"), pod(90, "ADDED", "p2")).pods.interval_seconds is None

    def test_enough_pods_give_interval_quantiles(self) -> None:
        changes = [pod(20 + index * 0.5, "ADDED", f"p{index}") for index in range(60)]
        found = build_trace(*changes).pods
        assert len(found.interval_quantiles) == 16
        assert found.interval_quantiles == pytest.approx([0.5] * 16)

    def test_no_pods_give_unknown_times(self) -> None:
        found = build_trace().pods
        assert (found.bound_seconds_mean, found.running_seconds_mean, found.interval_seconds) == (None, None, None)
        assert found.pending_ratio == 0.0
