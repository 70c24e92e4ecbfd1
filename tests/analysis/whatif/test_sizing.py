"""Settings for a planned load."""

from dataclasses import replace
from random import Random

import msgspec
import pytest
import yaml
from click.testing import CliRunner

from advisor.advice.planning import recommend_for_costs
from advisor.analysis.whatif.sizing import (
    PlannedLoad,
    Sizing,
    estimate_cpu,
    estimate_memory,
    simulate_settings,
    size_operator,
)
from advisor.cli.commands import cli
from advisor.knowledge.defaults import MINIMAL_POD_BYTES
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.readiness import Costs
from advisor.model.results.whatif import WhatIf
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.simulation import simulate
from advisor.sources.files.workload_file import read_workload
from fakes.paths import ROOT
from tests.recorded_reports import report_on

LOAD = PlannedLoad(clusters=100, workers=3, per_second=100.0, pod_start_seconds=1.0)
JOBS = PlannedLoad(clusters=50, workers=8, per_second=2000 / 86_400, kind="RayJob")
MEBIBYTE = 1024**2


def test_a_burst_needs_more_than_the_defaults() -> None:
    found = size_operator(LOAD)
    assert found.advised.concurrency > found.defaults.concurrency
    assert (found.advised.makespan_seconds or 0.0) < 0.95 * (found.defaults.makespan_seconds or 0.0)
    assert found.cpu_cores.low < found.cpu_cores.high


def test_slow_pace_keeps_the_defaults() -> None:
    found = size_operator(replace(LOAD, clusters=20, per_second=0.5))
    assert found.advised == found.defaults
    assert not found.patches


@pytest.mark.long
def test_small_api_server_bounds_makespan_and_concurrency() -> None:
    """Each Pod takes three writes."""
    slow = replace(LOAD, request_seconds=0.2)
    small = size_operator(replace(slow, server_writes_per_second=30.0))
    assert not small.advised.meets_objective
    assert small.advised.makespan_seconds > 3 * LOAD.clusters * (LOAD.workers + 1) / 30.0
    assert small.advised.concurrency < size_operator(slow).advised.concurrency


@pytest.mark.parametrize("option", ["--per-second", "--request-ms", "--api-writes-per-second"])
@pytest.mark.parametrize("value", ["nan", "0"])
def test_invalid_number_is_rejected_with_option_name(option: str, value: str) -> None:
    refused = CliRunner().invoke(cli, ["size", "--clusters", "1", "--workers", "1", option, value])
    assert refused.exit_code == 2
    assert option in refused.output


@pytest.mark.long
def test_command_prints_the_result_and_rejects_huge_loads() -> None:
    arguments = ["size", "--clusters", "100", "--workers", "3", "--pod-start", "1s", "--api-writes-per-second", "500"]
    result = CliRunner().invoke(cli, [*arguments, "--output", "json"])
    assert msgspec.json.decode(result.output, type=Sizing) == size_operator(replace(LOAD, server_writes_per_second=500))
    refused = CliRunner().invoke(cli, ["size", "--clusters", "90000", "--workers", "3"])
    assert refused.exit_code == 2


@pytest.mark.parametrize(("clusters", "published_seconds"), [(100, 84.5), (1000, 268.9)])
@pytest.mark.long
def test_kuberay_benchmark_is_reproduced_within_15_percent(clusters: int, published_seconds: float) -> None:
    file = read_workload(ROOT / "advisor" / "examples" / "workloads" / f"kuberay-benchmark-{clusters}-clusters.yaml")
    found = simulate(file.workload, file.settings, file.world, Random(file.seed)).makespan_seconds
    assert found == pytest.approx(published_seconds, rel=0.15)


@pytest.mark.parametrize(
    ("pods", "pod_bytes", "mebibytes"),
    [
        # kuberay, benchmark/memory_benchmark/scripts/experiment_figures.py: the extremes of its three experiments.
        *(
            (pods, None, used)
            for pods, used in [(1, 19.8), (1, 24.5), (80, 29.1), (80, 32.7), (150, 36.2), (150, 41.6)]
        ),
        # tests/data/forecasts: sizing-*, and the largest of defaults-jobs*.
        *((400, MINIMAL_POD_BYTES, used) for used in (41, 44)),
        *((4000, size, used) for size in (MINIMAL_POD_BYTES, None) for used in (196, 235)),
        (80, MINIMAL_POD_BYTES, 63),
    ],
)
def test_memory_encloses_what_was_measured(pods: int, pod_bytes: int | None, mebibytes: float) -> None:
    memory = estimate_memory(PlannedLoad(pods, 0, 1.0, pod_bytes=pod_bytes))
    assert memory.low <= mebibytes * MEBIBYTE <= memory.high


def test_size_of_a_pod_narrows_memory_to_a_factor_of_two() -> None:
    memory = estimate_memory(PlannedLoad(1000, 3, 1.0, pod_bytes=MINIMAL_POD_BYTES))
    assert memory.high < 2 * memory.low


def test_other_pods_count_like_those_of_ray() -> None:
    mixed, own = estimate_memory(PlannedLoad(1, 9, 1.0, other_pods=9990)), estimate_memory(PlannedLoad(1000, 9, 1.0))
    assert mixed == own


@pytest.mark.long
def test_polls_decide_the_workers_for_rayjobs() -> None:
    """50 polls of 0.1 s in every 3.1 s keep 1.6 workers busy."""
    found = size_operator(JOBS)
    assert (found.advised.concurrency, found.advised.qps) == (10, 100.0)
    assert found.advised.poll_wait_seconds_mean < 0.1 < 1.5 < found.defaults.poll_wait_seconds_mean
    assert JOBS.pod_start_seconds < found.advised.ready_seconds_mean < found.defaults.ready_seconds_mean
    quick = size_operator(replace(JOBS, dashboard_seconds=0.01))
    assert quick.advised == quick.defaults


@pytest.mark.parametrize(
    ("kind", "running", "dashboard_seconds", "concurrency", "wait_seconds"),
    [("RayService", 16, 0.21, 1, 4.36), ("RayService", 20, 0.305, 1, 9.67), ("RayJob", 40, 1.5, 2, 25.5)],
    ids=["defaults-services", "services-polling", "slow-dashboard"],
)
def test_wait_of_polls_is_that_of_the_real_operator(
    kind: str, running: int, dashboard_seconds: float, concurrency: int, wait_seconds: float
) -> None:
    """The waits are those of the last third of the lab's recordings."""
    load = PlannedLoad(running, 1, 0.0, kind=kind, dashboard_seconds=dashboard_seconds)
    found = simulate_settings(load, OperatorSettings(concurrency=concurrency))
    assert found.poll_wait_seconds_mean == pytest.approx(wait_seconds, rel=0.1)


def test_polls_need_cpu_without_any_request() -> None:
    """In defaults-services-c6-q100-cpu500m the operator used 0.028 cores."""
    load = PlannedLoad(16, 1, 0.0, kind="RayService", dashboard_seconds=0.21)
    cpu = estimate_cpu(simulate_settings(load, OperatorSettings(concurrency=6)))
    assert cpu.low <= 0.028 <= cpu.high


@pytest.mark.long
def test_many_pods_a_second_need_more_qps_and_fall_behind_at_the_defaults() -> None:
    found = size_operator(PlannedLoad(100, 20, 4.0, pod_start_seconds=5.0, kind="RayJob"))
    assert found.advised.qps > 84 / 0.7
    assert found.defaults.ready_seconds_mean is None
    assert found.advised.ready_seconds_mean < 10.0


@pytest.mark.long
def test_command_takes_a_rate_of_rayjobs() -> None:
    result = CliRunner().invoke(cli, "size --running-jobs 50 --per-day 2000 --workers 8 --output json")
    assert msgspec.json.decode(result.output, type=Sizing) == size_operator(JOBS)


@pytest.mark.parametrize(
    ("arguments", "named"),
    [
        ("--per-day 2000", "--running-jobs"),
        ("--clusters 5 --running-jobs 5", "exactly one"),
        ("--jobs 5 --running-jobs 5", "exactly one"),
        ("--jobs 5 --per-day 5", "--per-day"),
        ("--clusters 5 --dashboard-ms 5", "--dashboard-ms"),
        ("--clusters 5 --per-day 5", "--per-day"),
        ("--running-services 5 --per-second 5", "--per-second"),
        ("--running-jobs 1 --per-day 100000", "before its Pods run"),
        ("--running-jobs 5000 --per-day 1000000", "Pods a day"),
    ],
)
def test_contradictory_load_is_rejected(arguments: str, named: str) -> None:
    refused = CliRunner().invoke(cli, f"size --workers 10 {arguments}")
    assert refused.exit_code == 2
    assert named in refused.output


def run_command(arguments: list[str], result_type):
    return msgspec.json.decode(CliRunner().invoke(cli, [*arguments, "--output=json"]).stdout, type=result_type)


@pytest.mark.long
def test_size_whatif_and_analyze_agree_on_a_real_burst_at_the_charts_defaults() -> None:
    recording = ROOT / "tests" / "data" / "forecasts" / "defaults-80x3"
    report = report_on(recording)
    (delay,) = (found for found in report.predictions if found.quantity == "delay_seconds_mean")
    sized = run_command(["size", "--clusters=80", "--workers=3", "--request-ms=25", "--pod-start=0.1s"], Sizing)
    grid = ["--concurrency=4,10,32", "--qps=100", "--cpu=1", "--draws=0", "--workers=1"]
    tried = run_command(["whatif", f"--recording={recording}", *grid], WhatIf)

    assert sized.defaults.delay_seconds_mean == pytest.approx(delay.now, rel=0.15)
    assert tried.now.estimate("delay_seconds_mean").value == pytest.approx(delay.now, rel=0.15)
    assert sized.advised.concurrency == tried.cells[tried.smallest].concurrency == report.advice.concurrency.value
    # A load that has been late gets the CPU with which it is quickest. A planned one only has to be in time.
    assert sized.defaults.cpu_limit_cores < sized.advised.cpu_limit_cores <= report.advice.cpu_cores.value


@pytest.mark.parametrize(
    ("option", "kind", "request_ms"),
    [("--clusters", "RayCluster", 25), ("--clusters", "RayCluster", 250), ("--jobs", "RayJob", 25)],
)
@pytest.mark.long
def test_size_gives_the_preparation_of_a_quiet_operator_with_the_same_costs(option, kind, request_ms) -> None:
    seconds = request_ms / 1000.0
    costs = Costs(kind=kind, pod_seconds=seconds, write_seconds=seconds, pod_start_seconds=5.0, assumed=())
    quiet = recommend_for_costs(costs, Objective(), Policy(planned_burst=80), webhooks=())
    sized = run_command(["size", f"{option}=80", "--workers=3", f"--request-ms={request_ms}", "--pod-start=5s"], Sizing)
    assert sized.patches == quiet.preparation.patches
    assert 1 / 1.5 < sized.defaults.delay_seconds_mean / quiet.readiness.present.delay_seconds < 1.5


@pytest.mark.long
def test_patch_sets_the_values_that_were_simulated() -> None:
    found = size_operator(replace(LOAD, clusters=60, workers=40))
    (values,) = (yaml.safe_load(patch.text) for patch in found.patches if patch.is_preferred)
    assert values == {
        "reconcileConcurrency": found.advised.concurrency,
        "kubeClient": {"qps": found.advised.qps, "burst": found.advised.burst},
        "resources": {"limits": {"cpu": f"{1000 * found.advised.cpu_limit_cores:.0f}m"}},
    }


@pytest.mark.long
def test_text_for_a_batch_of_jobs_has_the_delay_and_the_patch() -> None:
    text = CliRunner().invoke(cli, "size --jobs 40 --workers 3 --dashboard-ms 10").output
    assert "operator delay" in text
    assert "reconcileConcurrency: 10" in text
