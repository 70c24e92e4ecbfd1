from advisor.model.inputs.demand_trace import ClusterTrace, DemandTrace, PodTimes
from advisor.simulator.fitting.operating_point import get_settings, make_operating_point, make_workload
from advisor.simulator.parameters import QueueKind
from advisor.simulator.workload import Arrival, Deletion, Existing, Scaling
from tests.diagnosis.builders import client, controller, settings, signals

PODS = PodTimes(pods=10, bound_seconds_mean=0.01, running_seconds_mean=0.02, pending_ratio=0.0, interval_seconds=0.05)


def trace(*clusters: ClusterTrace, jobs: tuple[tuple[float, str], ...] = ()) -> DemandTrace:
    """Build a demand trace of 100 seconds."""
    return DemandTrace(start=1000.0, seconds=100.0, clusters=clusters, pods=PODS, jobs=jobs)


class TestWorkload:
    def test_workload_replays_the_trace(self) -> None:
        found = make_workload(
            trace(
                ClusterTrace("a/old", None, 2, None, scaled=((30.0, 5),), settled_seconds=(31.0,)),
                ClusterTrace("a/new", 10.0, 4, 60.0, deleted_seconds=90.0),
            )
        )
        assert found.existing == (Existing("a/old", 2),)
        assert found.arrivals == (Arrival(10.0, "a/new", 4),)
        assert found.scalings == (Scaling(30.0, "a/old", 5),)
        assert found.deletions == (Deletion(90.0, "a/new"),)
        assert (found.duration_seconds, found.tail_seconds) == (None, 40.0)

    def test_unknown_cluster_size_is_the_typical_one(self) -> None:
        sizes = [ClusterTrace(f"a/{index}", 0.0, size, None) for index, size in enumerate((1, 4, 4, 9))]
        found = make_workload(trace(*sizes, ClusterTrace("a/unknown", 1.0, None, None)))
        assert found.arrivals[-1].workers == 4

    def test_unfinished_load_lasts_as_long_as_its_trace(self) -> None:
        assert make_workload(trace(ClusterTrace("a/b", 1.0, 1, None))).duration_seconds == 100.0

    def test_scaling_of_a_new_jobs_cluster_does_not_keep_a_run_from_ending(self) -> None:
        owned = ClusterTrace("a/j-x1", 6.0, 3, 9.0, scaled=((20.0, 5),), is_owned=True)
        assert make_workload(trace(owned, jobs=((5.0, "a/j"),))).scalings == ()

    def test_cluster_of_a_job_arrives_only_with_the_job(self) -> None:
        clusters = (ClusterTrace("a/j-x1", 6.0, 3, 9.0, is_owned=True), ClusterTrace("a/plain", 7.0, 8, 9.0))
        found = make_workload(trace(*clusters, jobs=((5.0, "a/j"),)))
        assert [(arrival.kind, arrival.key, arrival.workers) for arrival in found.arrivals] == [
            ("RayCluster", "a/plain", 8),
            ("RayJob", "a/j", 3),
        ]


class TestSettings:
    def test_settings_come_from_signals(self) -> None:
        found = get_settings(signals(controller(), settings(concurrency=4.0, qps=20.0, burst=40.0), queue="classic"))
        assert (found.concurrency, found.qps, found.burst, found.queue) == (4, 20.0, 40, QueueKind.CLASSIC)
        assert not found.events_as_series

    def test_unknown_settings_mean_one_worker_and_no_limiter(self) -> None:
        found = get_settings(signals(controller(), settings(concurrency=None, qps=None, burst=None)))
        assert (found.concurrency, found.qps, found.burst) == (1, -1.0, 1)


class TestMeasured:
    def test_figures_come_from_signals_and_trace(self) -> None:
        seen = signals(
            controller(queue_wait_seconds_mean=3.0, busy_worker_seconds=50.0, reconciles=80.0),
            client(limiter_wait_seconds_mean=0.01, write_api_seconds_mean=0.04),
        )
        found = make_operating_point("p", seen, trace(ClusterTrace("a/b", 10.0, 4, 30.0))).measured
        assert (found.queue_wait_seconds_mean, found.busy_worker_seconds, found.reconciles) == (3.0, 50.0, 80.0)
        assert (found.limiter_wait_seconds_mean, found.write_seconds) == (0.01, 0.04)
        assert (found.makespan_seconds, found.ready_seconds_mean) == (30.0, 20.0)
        assert (found.pod_bound_seconds, found.pod_running_seconds) == (0.01, 0.02)

    def test_gap_between_pods_replaces_missing_write_time(self) -> None:
        found = make_operating_point("p", signals(controller(), client(write_api_seconds_mean=None)), trace())
        assert found.measured.write_seconds == 0.05
        assert found.measured.ready_seconds_mean is None
