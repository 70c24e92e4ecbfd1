"""A recorded run has the metrics, log and objects of a real operator, and the same result as without a recorder."""

import json
import random
import re
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace

import msgspec
import pytest

from advisor.knowledge.metrics.catalogue import find_metric
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.model.inputs.work import Key
from advisor.model.signal import Window
from advisor.signals.objects.log_signals import LogDigest
from advisor.simulator.metrics import CONTROLLERS, Family, SimulatedOperator, container_families, operator_families
from advisor.simulator.parameters import Faults, OperatorSettings, QueueKind, WorldParameters
from advisor.simulator.queueing.controller_loop import Work
from advisor.simulator.queueing.outcome import ReconcileOutcome
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import Simulation, simulate
from advisor.simulator.workload import Arrival, Deletion, Existing, Restart, Scaling, Workload
from advisor.simulator.world.controller import FAILED
from advisor.simulator.world.recorded_lines import ClusterView, PodView, object_uid, reconcile_id, suffix
from advisor.simulator.world.run_recorder import RunRecorder
from advisor.sources.logs.operator_log import LogParser

START_MS = 1_767_225_600_000
START = START_MS / 1000.0
SECOND_NS = 1_000_000_000
WORKLOAD = Workload(arrivals=tuple(Arrival(1.0 + index / 50, f"team-{index % 2}/rc-{index}", 4) for index in range(20)))
WORLD = WorldParameters()
SETTINGS = OperatorSettings()
THROTTLED = OperatorSettings(concurrency=8, qps=5.0, burst=5)


def make_operator(
    workload: Workload = WORKLOAD, settings: OperatorSettings = SETTINGS, world: WorldParameters = WORLD
) -> SimulatedOperator:
    """Build a recorded operator that has not run yet."""
    return SimulatedOperator(Simulation(workload, settings, world, random.Random(1)), RunRecorder(START_MS))


def run(
    workload: Workload = WORKLOAD, settings: OperatorSettings = SETTINGS, world: WorldParameters = WORLD
) -> tuple[SimulatedOperator, RunResult]:
    """Run a recorded operator to the end."""
    operator = make_operator(workload, settings, world)
    for _ in operator.looks(SECOND_NS):
        pass
    return operator, operator.simulation.result()


def values(families: Iterable[Family], sample_name: str, /, **labels: str) -> list[float]:
    """Return the values of samples with this name and these labels."""
    return [
        sample.value
        for family in families
        for sample in family.samples
        if sample.name == sample_name and labels.items() <= dict(sample.labels).items()
    ]


def total(operator: SimulatedOperator, name: str, /, **labels: str) -> float:
    """Sum the operator's samples with this name and these labels."""
    return sum(values(operator_families(operator), name, **labels))


def records(operator: SimulatedOperator) -> list[LogRecord]:
    """Parse the log as an analysis does, asserting every line is readable."""
    parser = LogParser()
    found = list(parser.records(line.encode() for line in operator.watcher.log.lines))
    assert parser.unreadable == 0
    return found


def messages(operator: SimulatedOperator) -> Counter[str]:
    """Count the log lines by message."""
    return Counter(json.loads(line)["msg"] for line in operator.watcher.log.lines)


class TestNothingChanges:
    @pytest.mark.parametrize("settings", [SETTINGS, THROTTLED, replace(THROTTLED, cpu_limit_cores=0.1)])
    def test_observing_does_not_change_the_result(self, settings: OperatorSettings) -> None:
        world = replace(WORLD, faults=Faults(throttled_ratio=0.1), request_cpu_seconds=0.001)
        _, seen = run(settings=settings, world=world)
        assert seen == simulate(WORKLOAD, settings, world, random.Random(1))

    def test_duration_may_end_between_two_samples(self) -> None:
        workload = replace(WORKLOAD, duration_seconds=2.25)
        operator, seen = run(workload)
        assert operator.is_over
        assert seen == simulate(workload, SETTINGS, WORLD, random.Random(1))
        assert seen.run_seconds == 2.25

    def test_run_that_never_gets_ready_ends_at_its_limit(self) -> None:
        workload = replace(WORKLOAD, limit_seconds=4.0)
        world = replace(WORLD, faults=Faults(pod_refused_ratio=1.0))
        operator, seen = run(workload, world=world)
        assert operator.is_over
        assert (seen.run_seconds, seen.makespan_seconds) == (4.0, None)

    def test_operator_renews_lease_after_workload_ends(self) -> None:
        operator, seen = run()
        before = total(operator, "rest_client_requests_total", method="PUT")
        operator.live(round(seen.run_seconds + 10.0) * SECOND_NS)
        assert operator.simulation.engine.now_ns == round(seen.run_seconds + 10.0) * SECOND_NS
        assert total(operator, "rest_client_requests_total", method="PUT") - before in (4, 5, 6)


class TestSeries:
    @pytest.mark.parametrize("queue", list(QueueKind))
    def test_every_series_matches_the_catalogue(self, queue: QueueKind) -> None:
        settings = replace(THROTTLED, queue=queue, cpu_limit_cores=1.0)
        operator, _ = run(settings=settings, world=replace(WORLD, faults=Faults(throttled_ratio=0.05)))
        operator.watcher.objects.write_owner(0, "ADDED", "RayJob", "a/job", "Running")
        operator.watcher.objects.write_owner(0, "ADDED", "RayService", "a/service", None)
        names = set()
        for family in (*operator_families(operator), *container_families(operator)):
            metric = find_metric(family.name)
            assert metric is not None, family.name
            assert metric.kind == family.kind
            for sample in family.samples:
                labels = dict(sample.labels)
                bound = labels.pop("le", None)
                assert set(labels) == set(metric.labels), sample
                assert list(labels) == sorted(labels)
                if bound not in (None, "+Inf"):
                    assert float(bound or 0.0) in metric.buckets
                names.add(sample.name)
        client_histograms = {name for name in names if name.startswith("rest_client_r") and name.endswith("_bucket")}
        assert bool(client_histograms) == (queue is QueueKind.PRIORITY)
        assert ("controller_runtime_reconcile_timeouts_total" in names) == (queue is QueueKind.PRIORITY)
        assert {"kuberay_job_deployment_status", "kuberay_service_info", "kuberay_cluster_info"} <= names

    def test_queue_and_reconcile_series_equal_the_result(self) -> None:
        operator, seen = run(settings=replace(SETTINGS, concurrency=2))
        main = seen.controller("raycluster")
        assert main is not None
        waits = total(operator, "workqueue_queue_duration_seconds_sum")
        count = total(operator, "workqueue_queue_duration_seconds_count")
        assert waits / count == pytest.approx(main.queue_wait_seconds_mean, rel=1e-12)
        assert total(operator, "workqueue_adds_total") == main.adds
        for result, reconciles in main.reconciles.items():
            shown = total(operator, "controller_runtime_reconcile_total", controller="raycluster", result=result)
            assert shown == reconciles
        assert total(operator, "controller_runtime_max_concurrent_reconciles") == 2 * len(CONTROLLERS)

    @pytest.mark.parametrize("throttled_ratio", [0.0, 0.2])
    def test_request_series_equal_the_result(self, throttled_ratio: float) -> None:
        world = replace(WORLD, faults=Faults(throttled_ratio=throttled_ratio, retry_after_seconds=0.5))
        operator, seen = run(settings=THROTTLED, world=world)
        assert total(operator, "rest_client_requests_total") == sum(request.attempts for request in seen.requests)
        for verb in ("POST", "PUT", "PATCH"):
            requests = [request for request in seen.requests if request.verb == verb]
            limiter = total(operator, "rest_client_rate_limiter_duration_seconds_sum", verb=verb)
            assert limiter == pytest.approx(sum(request.limiter_seconds for request in requests), abs=1e-9)
            durations = total(operator, "rest_client_request_duration_seconds_sum", verb=verb)
            assert durations - limiter == pytest.approx(sum(request.api_seconds for request in requests), abs=1e-6)
            assert total(operator, "rest_client_request_duration_seconds_count", verb=verb) == sum(
                request.requests for request in requests
            )
        refused = total(operator, "rest_client_requests_total", code="429")
        assert (refused > 0.0) == (throttled_ratio > 0.0)
        assert total(operator, "rest_client_request_retries_total") == refused

    def test_limiter_histogram_is_absent_without_limiter(self) -> None:
        """A real operator has no samples then either."""
        operator, _ = run(settings=replace(SETTINGS, qps=-1.0))
        assert values(operator_families(operator), "rest_client_rate_limiter_duration_seconds_count") == []
        assert total(operator, "rest_client_request_duration_seconds_count") > 0.0

    def test_depth_has_priority_label_only_with_priority_queue(self) -> None:
        name = "workqueue_depth"
        operator = make_operator(settings=replace(SETTINGS, queue=QueueKind.CLASSIC))
        assert values(operator_families(operator), name, priority="") == [0.0] * 3
        operator = make_operator()
        assert values(operator_families(operator), name) == []
        operator.advance(2 * SECOND_NS)
        depth = float(len(operator.simulation.controllers["raycluster"].queue))
        assert depth > 0.0
        assert values(operator_families(operator), name, priority="0", controller="raycluster") == [depth]

    def test_unfinished_work_changes_only_on_its_timer(self) -> None:
        operator = make_operator(world=replace(WORLD, request_seconds={"POST": 5.0}))
        operator.advance(1_500_000_000)
        first = total(operator, "workqueue_longest_running_processor_seconds")
        operator.advance(1_900_000_000)
        assert 0.0 < first == total(operator, "workqueue_longest_running_processor_seconds")
        operator.advance(2_000_000_000)
        assert total(operator, "workqueue_longest_running_processor_seconds") == pytest.approx(first + 0.5)
        assert total(operator, "workqueue_unfinished_work_seconds") == pytest.approx(first + 0.5)

    def test_container_series_show_cpu_quota_and_throttling(self) -> None:
        settings = OperatorSettings(concurrency=8, cpu_limit_cores=0.1)
        operator = make_operator(
            settings=settings, world=replace(WORLD, reconcile_seconds=0.02, request_cpu_seconds=0.002)
        )
        before = now = 0.0
        for _ in operator.looks(SECOND_NS):
            now = operator.simulation.engine.now_ns / SECOND_NS
            used = values(container_families(operator), "container_cpu_usage_seconds_total")[0]
            assert before <= used <= 0.1 * now + 0.011
            before = used
        shown = {family.name: family.samples[0].value for family in container_families(operator)}
        assert shown["kube_pod_container_resource_limits"] == 0.1
        assert 0.8 < shown["container_cpu_cfs_throttled_periods_total"] / shown["container_cpu_cfs_periods_total"] <= 1
        # Accepted work is counted up to its end, which may be slightly in the future.
        assert shown["container_cpu_cfs_periods_total"] <= now * 10 + 20
        assert shown["container_cpu_cfs_throttled_seconds_total"] <= now + 2.0
        assert total(operator, "process_cpu_seconds_total") == before


class TestLog:
    def test_every_reconcile_and_pod_is_attributed_to_its_key(self) -> None:
        operator, seen = run(settings=replace(SETTINGS, concurrency=3))
        digest = LogDigest()
        for record in records(operator):
            digest.add(record)
        totals = digest.totals(Window(START, START + seen.run_seconds))
        assert set(totals) == {Key("raycluster", *arrival.key.split("/")) for arrival in WORKLOAD.arrivals}
        main = seen.controller("raycluster")
        assert main is not None
        assert sum(key_totals.reconciles for key_totals in totals.values()) == sum(main.reconciles.values())
        assert {key_totals.pods_created for key_totals in totals.values()} == {5}

    def test_lines_are_in_time_order(self) -> None:
        operator, seen = run(settings=THROTTLED)
        times = [record.time for record in records(operator)]
        assert times == sorted(times)
        assert START <= times[0] <= times[-1] <= START + seen.run_seconds

    def test_leader_logs_lease_sources_and_workers(self) -> None:
        operator = make_operator()
        operator.watcher.leads(0, {"raycluster": 4})
        first, *_, last = (json.loads(line) for line in operator.watcher.log.lines)
        assert first["msg"] == "Successfully acquired lease"
        assert (last["logger"], last["msg"], last["worker count"]) == ("controllers.RayCluster", "Starting workers", 4)
        assert [record.subject for record in records(operator)] == [
            Subject.LEADER_ACQUIRED,
            Subject.SOURCE_STARTED,
            Subject.WORKERS_STARTED,
        ]

    def test_reconcile_without_status_write_logs_its_requeue(self) -> None:
        operator, seen = run()
        ends = [record for record in records(operator) if record.subject is Subject.END]
        assert {record.delay_seconds for record in ends} == {300.0}
        main = seen.controller("raycluster")
        assert main is not None
        assert len(ends) == sum(main.reconciles.values()) - messages(operator)["updateRayClusterStatus"]
        assert messages(operator)["updateRayClusterStatus"] == sum(
            request.requests for request in seen.requests if request.kind == "RayCluster"
        )

    def test_conflict_appears_in_log_and_as_409(self) -> None:
        operator, seen = run(settings=OperatorSettings(concurrency=16), world=replace(WORLD, watch_lag_seconds=0.05))
        assert seen.conflicts > 0
        assert total(operator, "rest_client_requests_total", code="409", method="PUT") == seen.conflicts
        conflicts = [record for record in records(operator) if record.subject is Subject.CONFLICT]
        assert len(conflicts) == seen.conflicts
        assert all(record.name and record.reconcile_id for record in conflicts)
        assert messages(operator)["Error updating status"] == seen.conflicts
        assert total(operator, "rest_client_requests_total", method="PUT") == sum(
            request.attempts for request in seen.requests if request.verb == "PUT"
        )

    def test_only_limiter_waits_over_a_second_are_logged_and_rate_limited(self) -> None:
        operator, seen = run(settings=OperatorSettings(concurrency=16, qps=4.0, burst=1))
        lines = [record for record in records(operator) if record.subject is Subject.THROTTLED]
        assert 0 < len(lines) <= seen.run_seconds / 10.0 + 1.0
        assert all((record.delay_seconds or 0.0) > 1.0 for record in lines)
        address = r"POST https://[\d.:]+/api/v1/namespaces/team-\d/(pods|services)"
        assert all(re.fullmatch(address, record.detail) for record in lines)
        assert all(record.name for record in lines)
        quiet, _ = run(settings=OperatorSettings(qps=4.0, burst=1))
        assert [record for record in records(quiet) if record.subject is Subject.THROTTLED] == []

    def test_refused_pod_appears_in_log_and_as_403(self) -> None:
        operator, seen = run(world=replace(WORLD, faults=Faults(pod_refused_ratio=0.3)))
        main = seen.controller("raycluster")
        assert main is not None
        errors = [record for record in records(operator) if record.subject is Subject.ERROR]
        assert 0 < len(errors) == main.reconciles["error"]
        assert {record.detail.partition("\n")[0] for record in errors} == {
            "FailedCreateHeadPod",
            "FailedCreateWorkerPod",
        }
        assert messages(operator)["Error reconcile resources"] == len(errors)
        assert total(operator, "rest_client_requests_total", code="403") == len(errors)

    def test_exhausted_429_retries_are_logged_as_errors(self) -> None:
        operator, _ = run(
            replace(WORKLOAD, limit_seconds=20.0),
            world=replace(WORLD, faults=Faults(throttled_ratio=1.0, retry_after_seconds=0.1)),
        )
        errors = [record.detail for record in records(operator) if record.subject is Subject.ERROR]
        assert errors
        assert all("too many requests" in detail for detail in errors)

    def test_scale_down_logs_each_deleted_pod(self) -> None:
        workload = Workload(existing=(Existing("a/b", 5),), scalings=(Scaling(1.0, "a/b", 2),), duration_seconds=10.0)
        operator, _ = run(workload)
        deleted = [record for record in records(operator) if record.subject is Subject.POD_DELETED]
        assert [(record.namespace, record.name) for record in deleted] == [("a", "b")] * 3
        assert operator.watcher.objects.pods == 3

    def test_unmet_expectation_is_logged_with_its_group(self) -> None:
        operator = make_operator(Workload(arrivals=(Arrival(0.0, "a/b", 3),)))
        watcher = operator.watcher
        watcher.on_reconcile_started(0, "raycluster", Work(0, "a/b", 0, 0))
        watcher.on_group_held_back(0, "a/b")
        assert [record.detail for record in records(operator) if record.subject is Subject.EXPECTATION] == ["g0"]

    @pytest.mark.parametrize("controller", ["rayjob", "rayservice"])
    def test_other_controllers_log_start_and_end(self, controller: str) -> None:
        operator = make_operator()
        watcher = operator.watcher
        watcher.on_reconcile_started(0, controller, Work(0, "a/b", 0, 0))
        watcher.on_reconcile_ended(
            SECOND_NS, controller, Work(0, "a/b", 0, 0), ReconcileOutcome(requeue_after_ns=SECOND_NS)
        )
        first, last = records(operator)
        assert (first.controller, first.namespace, first.name) == (controller, "a", "b")
        assert (first.reconcile_id, last.time - first.time) == (last.reconcile_id, 1.0)

    def test_rayservice_logs_missing_head_and_dashboard_timeout(self) -> None:
        workload = Workload(arrivals=(Arrival(0.0, "a/service", 1, kind="RayService"),), duration_seconds=20.0)
        operator, _ = run(workload)
        errors = [record for record in records(operator) if record.subject is Subject.ERROR]
        assert errors
        assert {(record.controller, record.detail) for record in errors} == {
            ("rayservice", "found 0 head. cluster name service, namespace a")
        }
        slow, _ = run(workload, world=replace(WORLD, dashboard_seconds=9.0, dashboard_timeout_seconds=2.0))
        assert any("context deadline exceeded" in record.detail for record in records(slow))

    @pytest.mark.parametrize("kind", ["RayJob", "RayService"])
    def test_conflicts_of_other_kinds_appear_in_log_and_as_409(self, kind: str) -> None:
        operator = make_operator()
        watcher = operator.watcher
        work, call = Work(0, "a/b", 0, 0), object()
        watcher.on_reconcile_started(0, kind.lower(), work)
        watcher.on_request_sent(0, kind.lower(), work, ("PUT", kind))
        watcher.on_call_started(0, call)
        watcher.on_limiter_passed(0, call, "PUT", is_limited=False)
        watcher.on_reply(SECOND_NS, call, "PUT", 200, is_final=True)
        watcher.on_conflict(SECOND_NS, kind, "a/b")
        watcher.on_reconcile_ended(SECOND_NS, kind.lower(), work, FAILED)
        assert [record.controller for record in records(operator) if record.subject is Subject.CONFLICT] == [
            kind.lower()
        ]
        assert total(operator, "rest_client_requests_total", code="409", method="PUT") == 1.0


class TestRestart:
    WORKLOAD = Workload(
        existing=tuple(Existing(f"a/old-{index}", 2) for index in range(50)),
        arrivals=tuple(Arrival(1.0, f"a/new-{index}", 2) for index in range(5)),
        restarts=(Restart(5.0, 3.0),),
        duration_seconds=20.0,
    )

    def test_no_metrics_while_down_and_counters_reset_after(self) -> None:
        settings = replace(SETTINGS, cpu_limit_cores=0.5)
        operator = make_operator(self.WORKLOAD, settings)
        starts, cpu = [], []
        for _ in operator.looks(SECOND_NS):
            families = list(operator_families(operator))
            now = operator.simulation.engine.now_ns // SECOND_NS
            assert bool(families) == bool(list(container_families(operator))) == (not 5 <= now < 8)
            starts += values(families, "process_start_time_seconds")
            cpu += values(families, "process_cpu_seconds_total")
        assert [start - START for start in starts] == [-30.0] * 5 + [8.0] * 13
        assert cpu[4] > cpu[5] < cpu[-1]

    def test_restart_queues_all_keys_at_low_priority_and_logs_lease(self) -> None:
        operator = make_operator(self.WORKLOAD)
        operator.advance(8_010_000_000)
        assert values(operator_families(operator), "workqueue_depth", priority="-100")[0] > 40.0
        for _ in operator.looks(SECOND_NS):
            pass
        main = operator.simulation.result().controller("raycluster")
        assert main is not None
        assert total(operator, "controller_runtime_reconcile_total") < sum(main.reconciles.values())
        leads = [record.time for record in records(operator) if record.subject is Subject.LEADER_ACQUIRED]
        assert leads == [START + 8.0]

    def test_response_to_old_process_has_no_duration(self) -> None:
        operator, _ = run()
        watcher = operator.watcher
        watcher.on_reconcile_started(0, "raycluster", Work(0, "a/b", 0, 0))
        watcher.on_restarted(9 * SECOND_NS)
        assert values(operator_families(operator), "rest_client_requests_total") == []
        watcher.on_reply(10 * SECOND_NS, object(), "PUT", 200, is_final=True)
        assert watcher.client.durations == {}

    def test_overlapping_lease_writes_are_not_retries(self) -> None:
        world = replace(WORLD, request_seconds={"PUT": 3.0})
        operator, seen = run(Workload(duration_seconds=30.0), world=world)
        lease = next(request for request in seen.requests if request.kind == "Lease")
        assert total(operator, "rest_client_request_duration_seconds_count", verb="PUT") == lease.requests
        assert total(operator, "rest_client_request_retries_total") == 0.0


class TestObjects:
    def test_cluster_changes_are_recorded_from_creation_to_ready(self) -> None:
        operator, seen = run(Workload(arrivals=(Arrival(1.0, "team-a/one", 2),)))
        lines = operator.watcher.objects.lines
        changes = [msgspec.json.decode(line, type=ObjectChange) for line in lines]
        times = [change.t for change in changes]
        assert times == sorted(times)
        first, *_, last = [change for change in changes if change.kind == "RayCluster"]
        assert (first.t, first.event, first.state, first.desired) == (START + 1.0, "ADDED", None, None)
        assert (first.generation, first.observed) == (1, None)
        assert (last.event, last.state, last.desired, last.ready_workers) == ("MODIFIED", "ready", 2, 2)
        assert last.t - first.t == pytest.approx(seen.makespan_seconds, abs=0.001)
        pods: dict[str, list[ObjectChange]] = {}
        for change in changes:
            if change.kind == "Pod":
                pods.setdefault(change.name, []).append(change)
        assert sorted(group[0].node_type or "" for group in pods.values()) == ["head", "worker", "worker"]
        for name, group in pods.items():
            assert [(entry.event, entry.phase, entry.ready) for entry in group] == [
                ("ADDED", "Pending", False),
                ("MODIFIED", "Pending", False),
                ("MODIFIED", "Running", True),
            ]
            assert re.fullmatch(r"one-(head|g0-worker)-[a-z0-9]{5}", name)
            assert group[0].cluster == "one"
        versions = [int(json.loads(line)["rv"]) for line in lines]
        assert versions == sorted(set(versions))
        assert set(json.loads(lines[0])) == {
            *("t", "event", "kind", "namespace", "name", "rv", "state", "desired", "ready_workers"),
            *("generation", "observed", "created"),
        }

    def test_existing_objects_are_recorded_before_their_changes(self) -> None:
        workload = Workload(
            existing=(Existing("a/b", 2), Existing("a/job", 1, kind="RayJob")),
            scalings=(Scaling(1.0, "a/b", 4),),
            deletions=(Deletion(5.0, "a/b"),),
            duration_seconds=10.0,
        )
        operator = make_operator(workload)
        changes = [msgspec.json.decode(line, type=ObjectChange) for line in operator.watcher.objects.lines]
        assert {(change.event, change.t) for change in changes} == {("EXISTING", START)}
        assert Counter(change.kind for change in changes) == {"RayCluster": 2, "Pod": 5, "RayJob": 1}
        assert total(operator, "kuberay_cluster_info", owner_kind="RayJob") == 1.0
        assert total(operator, "kuberay_job_deployment_status", deployment_status="Running") == 1.0
        operator.advance(4 * SECOND_NS)
        later = [msgspec.json.decode(line, type=ObjectChange) for line in operator.watcher.objects.lines]
        look = [
            (change.generation, change.observed, change.desired, change.ready_workers)
            for change in later
            if change.name == "b"
        ]
        assert look[:2] == [(1, 1, 2, 2), (2, 1, 2, 2)]
        assert look[-1] == (2, 2, 4, 4)
        operator.advance(10 * SECOND_NS)
        assert values(operator_families(operator), "kuberay_cluster_info", name="b") == []
        assert operator.watcher.objects.pods == 2

    def test_deleted_objects_leave_the_series(self) -> None:
        operator = make_operator()
        watcher, pod = operator.watcher, object()
        look = ClusterView("a/b", 1, 1, 1, 1, was_ready=True)
        watcher.objects.write_cluster(0, "EXISTING", look)
        watcher.on_pod_changed(0, "EXISTING", PodView(pod, "a/b", is_head=True, is_running=True))
        watcher.objects.write_owner(0, "ADDED", "RayJob", "a/job", None)
        memory = total(operator, "process_resident_memory_bytes")
        assert total(operator, "kuberay_cluster_condition_provisioned", condition="true") == 1.0
        assert values(operator_families(operator), "kuberay_cluster_provisioned_duration_seconds") == []
        watcher.on_pod_changed(1, "DELETED", PodView(pod, "a/b", is_head=True, is_running=True))
        watcher.objects.write_cluster(2, "DELETED", look)
        watcher.objects.write_owner(3, "DELETED", "RayJob", "a/job", "Complete")
        assert total(operator, "process_resident_memory_bytes") < memory
        # Watches lag, so events for an already deleted object must be ignored.
        watcher.on_pod_changed(4, "MODIFIED", PodView(pod, "a/b", is_head=True, is_running=True))
        watcher.objects.write_cluster(4, "MODIFIED", look)
        watcher.objects.write_owner(4, "MODIFIED", "RayJob", "a/job", "Complete")
        for name in ("kuberay_cluster_info", "kuberay_job_info"):
            assert values(operator_families(operator), name) == []
        events = [json.loads(line)["event"] for line in watcher.objects.lines]
        assert events == ["EXISTING", "EXISTING", "ADDED", "DELETED", "DELETED", "DELETED"]

    @pytest.mark.long
    def test_generated_names_and_ids_are_unique(self) -> None:
        numbers = range(50_000)
        assert len({suffix(number) for number in numbers}) == len(numbers)
        ids = {reconcile_id(number) for number in numbers} | {object_uid(number) for number in numbers}
        assert len(ids) == 2 * len(numbers)
        form = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-a[0-9a-f]{3}-[0-9a-f]{12}")
        assert all(form.fullmatch(identifier) for identifier in list(ids)[:100])
