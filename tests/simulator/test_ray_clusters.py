from dataclasses import replace
from random import Random

import pytest

from advisor.simulator.parameters import Faults, OperatorSettings, QueueKind
from advisor.simulator.queueing.expectations import ScaleExpectations
from advisor.simulator.workload import Arrival, Deletion, Existing, Scaling, Workload, Writer
from advisor.simulator.world.pods import ClusterPods, Group, Pod
from tests.simulator.worlds import SETTINGS, arrivals, controller, existing, requests, run, started, world


class TestCreation:
    def test_new_cluster_writes_service_pods_status_and_events(self) -> None:
        result = run(Workload(arrivals=(Arrival(0.0, "a/x", 3),)))
        assert (requests(result, "POST", "Service"), requests(result, "POST", "Pod")) == (1, 4)
        assert 2 <= requests(result, "PUT", "RayCluster") <= 4
        assert requests(result, "POST", "Event") == 3
        assert len(result.ready_seconds) == 1

    def test_pods_are_created_sequentially_at_any_concurrency(self) -> None:
        workload = Workload(arrivals=(Arrival(0.0, "a/x", 100),))
        one, many = (run(workload, replace(SETTINGS, concurrency=number)).makespan_seconds for number in (1, 16))
        assert one is not None
        assert one == many
        assert one > 102 * 0.01

    def test_workers_are_spread_evenly_over_groups(self) -> None:
        simulation = started(Workload(arrivals=(Arrival(0.0, "a/x", 7, groups=3),)))
        simulation.advance(None)
        assert [len(group.seen) for group in simulation.clusters.by_key["a/x"].groups] == [1, 3, 2, 2]

    def test_head_only_cluster_gets_ready(self) -> None:
        assert len(run(Workload(arrivals=(Arrival(0.0, "a/x", 0),))).ready_seconds) == 1

    def test_one_worker_makes_a_burst_ready_near_its_end(self) -> None:
        result = run(Workload(arrivals=arrivals(20, 4)))
        assert result.makespan_seconds is not None
        assert min(result.ready_seconds) > 0.7 * result.makespan_seconds

    def test_cluster_with_pending_pods_stays_unready_and_cheap(self) -> None:
        faults = Faults(pod_pending_ratio=1.0)
        result = run(Workload(arrivals=arrivals(5, 2), duration_seconds=120.0), parameters=world(faults=faults))
        assert result.ready_seconds == ()
        assert result.makespan_seconds is None
        assert controller(result).utilisation < 0.01

    def test_some_pending_pods_leave_some_clusters_unready(self) -> None:
        faults = Faults(pod_pending_ratio=0.2)
        result = run(Workload(arrivals=arrivals(30, 2), duration_seconds=30.0), parameters=world(faults=faults))
        assert 0 < len(result.ready_seconds) < 30


class TestRest:
    def test_idle_clusters_resync_once_per_period_without_writes(self) -> None:
        result = run(Workload(existing=existing(30, 2), duration_seconds=300.0))
        assert controller(result).reconciles == {"success": 0, "error": 0, "requeue": 0, "requeue_after": 30}
        assert {request.kind for request in result.requests} == {"Lease"}
        assert controller(result).queue_wait_seconds_mean == 0.0

    def test_shorter_resync_period_raises_reconcile_count(self) -> None:
        result = run(Workload(existing=existing(30, 2), duration_seconds=300.0), replace(SETTINGS, resync_seconds=60.0))
        assert sum(controller(result).reconciles.values()) == 150


class TestScaling:
    def test_scale_up_creates_pods_and_is_timed(self) -> None:
        workload = Workload(existing=existing(3, 2), scalings=(Scaling(1.0, "old/000", 12),))
        result = run(workload)
        assert requests(result, "POST", "Pod") == 10
        (seconds,) = result.scaled_seconds
        assert 10 * 0.01 < seconds < 3.0
        assert result.run_seconds == pytest.approx(1.0 + seconds + workload.tail_seconds)

    def test_scale_down_deletes_surplus_pods(self) -> None:
        simulation = started(Workload(existing=existing(1, 5), scalings=(Scaling(0.0, "old/000", 2),)))
        simulation.advance(None)
        result = simulation.result()
        assert requests(result, "DELETE", "Pod") == 3
        assert requests(result, "POST", "Pod") == 0
        assert simulation.clusters.by_key["old/000"].seen_pods == 3

    def test_terminating_pod_blocks_its_group_until_gone(self) -> None:
        scalings = tuple(Scaling(at, "a/x", workers) for at, workers in ((1.0, 4), (10.0, 20)))
        workload = Workload(existing=(Existing("a/x", 6, groups=2),), scalings=scalings, duration_seconds=400.0)
        stuck = world(faults=Faults(pod_stuck_ratio=1.0, to_seconds=200.0))
        simulation = started(workload, parameters=stuck)
        simulation.advance(190.0)
        assert requests(simulation.result(), "POST", "Pod") == 0
        # All errors are write conflicts.
        assert controller(simulation.result()).reconciles["error"] == simulation.result().conflicts
        simulation.advance(None)
        assert requests(simulation.result(), "POST", "Pod") == 16
        assert simulation.is_complete

    def test_blocked_group_does_not_block_others(self) -> None:
        scalings = (Scaling(1.0, "a/x", 3), Scaling(10.0, "a/x", 8))
        workload = Workload(existing=(Existing("a/x", 4, groups=2),), scalings=scalings, duration_seconds=100.0)
        result = run(workload, parameters=world(faults=Faults(pod_stuck_ratio=1.0)))
        # Desired sizes go 2+2, 2+1, 4+4. The second group's deleted Pod is stuck terminating.
        assert requests(result, "DELETE", "Pod") == 1
        assert requests(result, "POST", "Pod") == 2

    def test_overlapping_scalings_are_timed_once(self) -> None:
        scalings = (Scaling(1.0, "old/000", 50), Scaling(1.1, "old/000", 60))
        result = run(Workload(existing=existing(1, 2), scalings=scalings))
        assert len(result.scaled_seconds) == 1
        assert requests(result, "POST", "Pod") == 58

    def test_scaling_unknown_cluster_does_nothing(self) -> None:
        result = run(Workload(existing=existing(1, 1), scalings=(Scaling(1.0, "a/b", 2),), duration_seconds=5.0))
        assert result.scaled_seconds == ()


class TestDeletion:
    def test_pods_of_deleted_cluster_need_no_delete_requests(self) -> None:
        workload = Workload(existing=existing(2, 4), deletions=(Deletion(1.0, "old/000"),), duration_seconds=10.0)
        simulation = started(workload)
        simulation.advance(None)
        assert list(simulation.clusters.by_key) == ["old/001"]
        result = simulation.result()
        assert requests(result, "DELETE", "Pod") == 0
        assert controller(result).reconciles["success"] >= 1

    def test_cluster_deleted_during_creation_is_not_waited_for(self) -> None:
        workload = Workload(arrivals=arrivals(2, 30), deletions=(Deletion(0.15, "team-a/000"),))
        simulation = started(workload)
        simulation.advance(None)
        result = simulation.result()
        assert len(result.ready_seconds) == 1
        assert result.makespan_seconds is None
        assert controller(result).reconciles["error"] >= 1
        assert simulation.is_complete


class TestWriters:
    def test_other_writer_causes_conflicts_that_are_retried(self) -> None:
        keys = tuple(arrival.key for arrival in arrivals(10, 3))
        workload = Workload(arrivals=arrivals(10, 3), writers=(Writer(keys, 100.0, 0.0, 20.0),), duration_seconds=25.0)
        result = run(workload, parameters=world(put_seconds=0.1))
        assert result.conflicts > 5
        assert controller(result).reconciles["error"] == result.conflicts
        assert len(result.ready_seconds) == 10

    def test_more_workers_do_not_help_a_hot_key(self) -> None:
        workload = Workload(
            existing=existing(5, 3), writers=(Writer(("old/001",), 50.0, 0.0, 10.0),), duration_seconds=10.0
        )
        slow = world(reconcile_seconds=0.05)
        one, many = (controller(run(workload, replace(SETTINGS, concurrency=workers), slow)) for workers in (1, 8))
        assert sum(many.reconciles.values()) <= sum(one.reconciles.values()) + 1
        assert many.queue_wait_seconds_mean == pytest.approx(one.queue_wait_seconds_mean, rel=0.05)
        assert many.utilisation == pytest.approx(one.utilisation / 8, rel=0.05)

    def test_writes_to_missing_key_do_nothing(self) -> None:
        workload = Workload(
            existing=existing(1, 1), writers=(Writer(("old/000", "no/no"), 4.0, 1.0, 2.0),), duration_seconds=4.0
        )
        assert sum(controller(run(workload)).reconciles.values()) == 2


class TestRefusals:
    def test_refused_namespace_backs_off_while_others_get_ready(self) -> None:
        faults = Faults(pod_refused_ratio=1.0, pod_refused_namespace="team-b")
        result = run(Workload(arrivals=arrivals(9, 2), duration_seconds=60.0), parameters=world(faults=faults))
        assert len(result.ready_seconds) == 6
        # 5 ms doubled until 60 s: 12 or 13 retries of each key.
        assert 3 * 12 <= controller(result).reconciles["error"] - result.conflicts <= 3 * 14

    def test_clusters_get_ready_after_refusals_end(self) -> None:
        faults = Faults(pod_refused_ratio=1.0, pod_refused_status=500, from_seconds=0.0, to_seconds=3.0)
        result = run(Workload(arrivals=arrivals(3, 1)), parameters=world(faults=faults))
        assert len(result.ready_seconds) == 3
        assert 3.0 < min(result.ready_seconds) < 8.0

    @pytest.mark.parametrize(("queue", "tried"), [(QueueKind.PRIORITY, 3), (QueueKind.CLASSIC, 1)])
    def test_refused_pod_ends_reconcile_or_only_its_group_by_release(self, queue: QueueKind, tried: int) -> None:
        """Up to KubeRay 1.7 the reconcile ends; 1.8 skips only that group."""
        workload = Workload(
            existing=(Existing("a/x", workers=0, groups=3),),
            scalings=(Scaling(1.0, "a/x", workers=6),),
            duration_seconds=30.0,
        )
        faults = Faults(pod_refused_ratio=1.0)
        result = run(workload, replace(SETTINGS, queue=queue), parameters=world(faults=faults))
        failed = controller(result).reconciles["error"] - result.conflicts
        assert failed > 5
        assert requests(result, "POST", "Pod") == tried * failed

    def test_failure_status_is_written_once(self) -> None:
        faults = Faults(pod_refused_ratio=1.0)
        result = run(Workload(arrivals=arrivals(1, 1), duration_seconds=30.0), parameters=world(faults=faults))
        assert requests(result, "PUT", "RayCluster") == 1 + result.conflicts


class TestExpectations:
    def test_group_is_settled_exactly_when_expectations_are_satisfied(self) -> None:
        random = Random(7)
        for _ in range(200):
            group = Group(ClusterPods("a/x"), 0)
            real = ScaleExpectations()
            view: set[str] = set()
            pods: dict[str, Pod] = {}
            now_ns = 0
            for step in range(40):
                now_ns += random.randrange(12_000_000_000)
                name, action = f"pod-{step}", random.random()
                if action < 0.4 and group.is_settled(now_ns):
                    assert real.is_satisfied(now_ns, "a/x", "g", view)
                    pods[name] = Pod(group, now_ns)
                    group.expected.append(pods[name])
                    real.expect_create(now_ns, "a/x", "g", name)
                elif action < 0.5 and view and group.is_settled(now_ns):
                    assert real.is_satisfied(now_ns, "a/x", "g", view)
                    name = random.choice(sorted(view))
                    pods[name].is_leaving = True
                    group.expected.append(pods[name])
                    real.expect_delete(now_ns, "a/x", "g", name)
                elif pods:
                    name = random.choice(sorted(pods))
                    pods[name].is_seen = not pods[name].is_leaving
                    (view.add if pods[name].is_seen else view.discard)(name)
                assert group.is_settled(now_ns) == real.is_satisfied(now_ns, "a/x", "g", view)

    def test_unseen_create_is_not_repeated_before_its_timeout(self) -> None:
        late = replace(world(), watch_lag_seconds=40.0)
        simulation = started(Workload(arrivals=(Arrival(0.0, "a/x", 2),), duration_seconds=100.0), parameters=late)
        simulation.advance(69.0)
        assert requests(simulation.result(), "POST", "Pod") == 3


def test_more_workers_help_until_api_server_saturates() -> None:
    parameters = world(request_seconds=0.05, server_work_seconds=0.01)
    settings = OperatorSettings(qps=-1.0, burst=1)
    spans = [
        run(Workload(arrivals=arrivals(30, 5)), replace(settings, concurrency=workers), parameters).makespan_seconds
        or 0.0
        for workers in (1, 3, 16, 32)
    ]
    assert spans[0] > 2 * spans[1] > 2 * spans[2] * 1.2
    assert spans[3] > 0.8 * spans[2]
