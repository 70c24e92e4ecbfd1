"""The controllers that feature gates turn on."""

from dataclasses import replace

import pytest

from advisor._legacy.feature_gates import WorkloadError, check_workload
from advisor.analysis.inputs.loading import load_source
from advisor.analysis.inputs.simulated_operator import RecordingPlan, make_arguments, make_operator, record_simulation
from advisor.simulator.parameters import GATES, Faults, OperatorSettings
from advisor.simulator.workload import Arrival, CronJob, Deletion, Existing, Restart, Scaling, Workload
from advisor.simulator.world.feature_gates import NetworkPolicies
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from tests.simulator.worlds import SETTINGS, arrivals, controller, existing, requests, run, started, world


def with_gates(*gates: str, settings: OperatorSettings = SETTINGS) -> OperatorSettings:
    return replace(settings, gates=frozenset(gates))


def cron(*, workers: int = 1, makes_job: bool = False, is_shut_down: bool = False) -> Workload:
    """Build a workload whose RayCronJob runs three times in a minute."""
    cron_job = CronJob("a/cron", 20.0, 5.0, workers, run_seconds=2.0, makes_job=makes_job, is_shut_down=is_shut_down)
    return Workload(cron_jobs=(cron_job,), duration_seconds=60.0)


def test_cron_job_without_gate_changes_nothing() -> None:
    workload = Workload(arrivals=arrivals(6, 2), duration_seconds=30.0)
    assert run(replace(workload, cron_jobs=cron().cron_jobs)) == run(workload)
    assert [totals.controller for totals in run(workload).controllers] == ["raycluster"]


@pytest.mark.parametrize("gate", GATES)
def test_each_gate_adds_its_controller(gate: str) -> None:
    result = run(Workload(arrivals=arrivals(3, 2), cron_jobs=cron().cron_jobs, duration_seconds=60.0), with_gates(gate))
    assert gate in [totals.controller for totals in result.controllers]
    assert len(result.ready_seconds) == 3
    assert result == run(
        Workload(arrivals=arrivals(3, 2), cron_jobs=cron().cron_jobs, duration_seconds=60.0), with_gates(gate)
    )


class TestRayCronJob:
    def test_each_run_creates_one_job_and_one_status_write(self) -> None:
        result = run(cron(), with_gates("raycronjob"))
        assert (requests(result, "POST", "RayJob"), requests(result, "PUT", "RayCronJob")) == (3, 3)
        assert requests(result, "POST", "RayCluster") == 3
        # Each run causes two reconciles: one from its timer and one from its status write.
        counts = controller(result, "raycronjob").reconciles
        assert (counts["requeue_after"], counts["success"], counts["error"]) == (6, 0, 0)

    def test_jobs_follow_the_cron_job_template(self) -> None:
        simulation = started(cron(workers=4, makes_job=True, is_shut_down=True), with_gates("raycronjob"))
        simulation.advance(None)
        result = simulation.result()
        assert sorted(simulation.jobs.by_key) == ["a/cron-0", "a/cron-1", "a/cron-2"]
        assert (requests(result, "POST", "Pod"), requests(result, "POST", "Job")) == (15, 3)
        assert requests(result, "DELETE", "RayCluster") == 3

    def test_runs_missed_during_restart_are_created_once(self) -> None:
        result = run(replace(cron(), restarts=(Restart(10.0, 40.0),)), with_gates("raycronjob"))
        assert (requests(result, "POST", "RayJob"), requests(result, "PUT", "RayCronJob")) == (3, 3)
        assert controller(result, "raycronjob").reconciles["success"] == 1

    def test_failed_status_write_creates_no_duplicate_job(self) -> None:
        faults = Faults(throttled_ratio=1.0, retry_after_seconds=0.1, throttled_kinds=("RayCronJob",), to_seconds=8.0)
        simulation = started(cron(), with_gates("raycronjob"), world(faults=faults))
        simulation.advance(None)
        result = simulation.result()
        assert controller(result, "raycronjob").reconciles["error"] > 0
        assert requests(result, "POST", "RayJob") > len(simulation.jobs.by_key) == 3

    @pytest.mark.parametrize(
        ("cron_job", "message"),
        [
            (CronJob("cron", 20.0), r'cron_jobs\[0\].key must be "namespace/name"'),
            (CronJob("a/cron", 0.0), r"cron_jobs\[0\].period_seconds .*above 0.* 0$"),
            (CronJob("a/cron", 20.0, from_seconds=-1.0), r"cron_jobs\[0\].from_seconds .*least 0.* -1$"),
        ],
    )
    def test_invalid_cron_job_is_rejected_with_field_name(self, cron_job: CronJob, message: str) -> None:
        with pytest.raises(WorkloadError, match=message):
            check_workload(Workload(cron_jobs=(cron_job,), duration_seconds=60.0))

    def test_duplicate_cron_job_is_rejected(self) -> None:
        with pytest.raises(WorkloadError, match="RayCronJob a/cron"):
            check_workload(Workload(cron_jobs=cron().cron_jobs * 2, duration_seconds=60.0))


class TestNetworkPolicy:
    def test_every_reconcile_posts_both_policies_without_error(self) -> None:
        result = run(Workload(arrivals=arrivals(5, 2), duration_seconds=20.0), with_gates("networkpolicy"))
        passes = controller(result, "networkpolicy").reconciles
        assert (passes["error"], passes["requeue_after"]) == (0, 0)
        # The policies that it owns wake it again.
        assert passes["success"] > 5
        assert requests(result, "POST", "NetworkPolicy") == 2 * passes["success"]
        assert requests(result, "PUT", "NetworkPolicy") == 0

    def test_only_spec_change_triggers_reconcile(self) -> None:
        workload = Workload(existing=existing(1, 2), duration_seconds=20.0)
        assert controller(run(workload, with_gates("networkpolicy")), "networkpolicy").reconciles["success"] == 0
        scaled = run(replace(workload, scalings=(Scaling(5.0, "old/000", 6),)), with_gates("networkpolicy"))
        assert controller(scaled, "networkpolicy").reconciles["success"] == 1
        assert requests(scaled, "POST", "NetworkPolicy") == 2

    def test_policies_are_garbage_collected_with_cluster(self) -> None:
        workload = Workload(
            arrivals=(Arrival(0.0, "a/one", 1),), deletions=(Deletion(10.0, "a/one"),), duration_seconds=20.0
        )
        simulation = started(workload, with_gates("networkpolicy"))
        policies = simulation._gated["networkpolicy"]
        assert isinstance(policies, NetworkPolicies)
        simulation.advance(5.0)
        assert policies.existing == {("a/one", "head"), ("a/one", "workers")}
        simulation.advance(None)
        assert policies.existing == set()
        assert requests(simulation.result(), "DELETE", "NetworkPolicy") == 0

    def test_concurrency_flag_applies_to_network_policies_but_not_to_mtls(self) -> None:
        settings = with_gates("networkpolicy", "raycluster-mtls", settings=replace(SETTINGS, concurrency=4))
        simulation = started(Workload(arrivals=arrivals(2, 1)), settings)
        simulation.advance(1.0)
        workers = {
            name: simulated.loop.metrics.max_concurrent_reconciles for name, simulated in simulation.controllers.items()
        }
        assert workers == {"raycluster": 4, "networkpolicy": 4, "raycluster-mtls": 1}


class TestMtls:
    def test_pods_wait_for_certificates(self) -> None:
        workload = Workload(arrivals=arrivals(1, 2), duration_seconds=10.0)
        plain, held = run(workload), run(workload, with_gates("raycluster-mtls"))
        assert controller(plain).reconciles["error"] <= plain.conflicts
        assert controller(held).reconciles["error"] >= 5
        assert (requests(held, "POST", "Issuer"), requests(held, "POST", "Certificate")) == (2, 3)
        assert plain.ready_seconds[0] < 0.5
        assert 1.0 < held.ready_seconds[0] < 3.0
        assert requests(held, "POST", "Pod") == requests(plain, "POST", "Pod") == 3
        # Head and workers get new addresses once, so both certificates are requested again.
        assert requests(held, "PUT", "Certificate") == 2

    def test_slow_certificates_delay_ready_time(self) -> None:
        workload = Workload(arrivals=arrivals(1, 2), duration_seconds=60.0)
        slow = run(workload, with_gates("raycluster-mtls"), replace(world(), certificate_seconds=10.0))
        assert 10.0 < slow.ready_seconds[0] < 25.0

    def test_certificates_queue_at_any_concurrency(self) -> None:
        workload = Workload(arrivals=arrivals(40, 1), duration_seconds=60.0)
        few, many = (
            controller(
                run(workload, with_gates("raycluster-mtls", settings=replace(SETTINGS, concurrency=workers))),
                "raycluster-mtls",
            )
            for workers in (1, 8)
        )
        for result in (few, many):
            assert result.queue_wait_seconds_mean is not None
            assert result.queue_wait_seconds_mean > 0.3

    def test_idle_clusters_requeue_every_minute_without_certificate_writes(self) -> None:
        result = run(Workload(existing=existing(6, 2), duration_seconds=120.0), with_gates("raycluster-mtls"))
        assert controller(result, "raycluster-mtls").reconciles == {
            "success": 0,
            "error": 0,
            "requeue": 0,
            "requeue_after": 12,
        }
        assert requests(result, "PUT", "Certificate") == requests(result, "POST", "Certificate") == 0

    def test_scale_up_updates_one_certificate(self) -> None:
        """The workers' certificate lists their addresses."""
        workload = Workload(existing=existing(1, 2), scalings=(Scaling(5.0, "old/000", 4),), duration_seconds=20.0)
        result = run(workload, with_gates("raycluster-mtls"))
        assert requests(result, "PUT", "Certificate") == 1
        assert controller(result).reconciles["error"] == result.conflicts
        assert len(result.scaled_seconds) == 1

    def test_deletion_removes_secrets_and_finalizer_across_restart(self) -> None:
        for restarts in ((), (Restart(9.9, 2.0),)):
            workload = Workload(
                existing=(Existing("a/one", 1),),
                deletions=(Deletion(10.0, "a/one"),),
                restarts=restarts,
                duration_seconds=20.0,
            )
            result = run(workload, with_gates("raycluster-mtls"))
            assert (requests(result, "DELETE", "Secret"), requests(result, "PUT", "RayCluster")) == (3, 1)

    def test_requests_refused_with_429_are_retried(self) -> None:
        faults = Faults(
            throttled_ratio=1.0,
            retry_after_seconds=0.1,
            throttled_kinds=("Issuer", "Certificate", "NetworkPolicy", "RayJob"),
            to_seconds=8.0,
        )
        workload = Workload(arrivals=arrivals(2, 1), cron_jobs=cron().cron_jobs, duration_seconds=60.0)
        result = run(workload, with_gates(*GATES), world(faults=faults))
        assert controller(result, "raycluster-mtls").reconciles["error"] > 0
        assert controller(result, "networkpolicy").reconciles["error"] > 0
        assert controller(result, "raycronjob").reconciles["error"] > 0
        assert len(result.ready_seconds) == 2


def test_restart_creates_no_duplicates() -> None:
    workload = Workload(arrivals=arrivals(5, 2), cron_jobs=cron().cron_jobs, duration_seconds=60.0)
    once = run(workload, with_gates(*GATES))
    again = run(replace(workload, restarts=(Restart(15.0, 2.0),)), with_gates(*GATES))
    for verb, kind in (("POST", "Certificate"), ("POST", "Issuer"), ("POST", "RayJob"), ("POST", "Pod")):
        assert requests(again, verb, kind) == requests(once, verb, kind)
    assert requests(again, "POST", "NetworkPolicy") > requests(once, "POST", "NetworkPolicy")


@pytest.mark.long
def test_recording_shows_gated_controllers_and_post_409_is_no_conflict(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    settings = with_gates(*GATES, settings=replace(SETTINGS, concurrency=2, qps=100.0, burst=200))
    workload = Workload(arrivals=arrivals(5, 2), cron_jobs=cron().cron_jobs, duration_seconds=60.0)
    file = WorkloadFile(workload, world(), settings, 1)
    assert make_arguments(settings)[-1] == (
        "--feature-gates=RayClusterNetworkPolicy=true,RayClusterMTLS=true,RayCronJob=true"
    )
    operator = make_operator(file, 0.0)
    started_lines = [line for line in operator.watcher.log.lines if "Starting workers" in line]
    assert any('"controllers.RayClusterMTLS"' in line and '"worker count":1' in line for line in started_lines)
    folder = tmp_path_factory.mktemp("gated") / "recording"
    record_simulation(file, folder, RecordingPlan())
    loaded = load_source(RecordingSource(folder))
    signals = loaded.observed.signals(loaded.info.window)
    assert {entry.controller for entry in signals.controllers} == {"raycluster", "rayjob", "rayservice", *GATES}
    main = signals.controller("raycluster")
    assert main is not None
    assert main.error_ratio.or_else(0.0) > 0.3
    # The log text identifies these errors as control flow, not failures.
    assert signals.log.control_flow_errors.or_else(0.0) > 0.0
    assert main.error_ratio_net.or_else(1.0) < 0.2
    refused = signals.client.requests_per_second_by_code["409"].or_else(0.0)
    assert refused > 2 * signals.client.conflicts_per_second.or_else(refused)
    assert signals.settings.concurrency.value == 2.0
