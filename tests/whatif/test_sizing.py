"""Settings for a planned load."""

from dataclasses import replace
from random import Random

import msgspec
import pytest
from click.testing import CliRunner

from advisor.analysis.whatif.sizing import PlannedLoad, Sizing, size_operator
from advisor.cli.commands import cli
from advisor.simulator.simulation import simulate
from advisor.sources.files.workload_file import read_workload
from tests.support import ROOT

LOAD = PlannedLoad(clusters=100, workers=3, per_second=100.0, pod_start_seconds=1.0)


def test_a_burst_needs_more_than_the_defaults() -> None:
    found = size_operator(LOAD)
    assert found.advised.concurrency > found.defaults.concurrency
    assert (found.advised.makespan_seconds or 0.0) < 0.95 * (found.defaults.makespan_seconds or 0.0)
    assert found.cpu_cores.low < found.cpu_cores.high


def test_slow_pace_keeps_the_defaults() -> None:
    found = size_operator(replace(LOAD, clusters=20, per_second=0.5))
    assert found.advised == found.defaults


def test_small_api_server_bounds_makespan_and_concurrency() -> None:
    """Each Pod takes three writes."""
    small = size_operator(replace(LOAD, server_writes_per_second=100.0))
    assert small.advised.makespan_seconds > 3 * LOAD.clusters * (LOAD.workers + 1) / 100.0
    assert small.advised.concurrency < size_operator(LOAD).advised.concurrency


@pytest.mark.parametrize("option", ["--per-second", "--request-ms", "--api-writes-per-second"])
@pytest.mark.parametrize("value", ["nan", "0"])
def test_invalid_number_is_rejected_with_option_name(option: str, value: str) -> None:
    refused = CliRunner().invoke(cli, ["size", "--clusters", "1", "--workers", "1", option, value])
    assert refused.exit_code == 2
    assert option in refused.output


def test_command_prints_the_result_and_rejects_huge_loads() -> None:
    arguments = ["size", "--clusters", "100", "--workers", "3", "--pod-start", "1s", "--api-writes-per-second", "500"]
    result = CliRunner().invoke(cli, [*arguments, "--output", "json"])
    assert msgspec.json.decode(result.output, type=Sizing) == size_operator(replace(LOAD, server_writes_per_second=500))
    refused = CliRunner().invoke(cli, ["size", "--clusters", "90000", "--workers", "3"])
    assert refused.exit_code == 2


@pytest.mark.parametrize(("clusters", "published_seconds"), [(100, 84.5), (1000, 268.9)])
def test_kuberay_benchmark_is_reproduced_within_15_percent(clusters: int, published_seconds: float) -> None:
    file = read_workload(ROOT / "advisor" / "examples" / "workloads" / f"kuberay-benchmark-{clusters}-clusters.yaml")
    found = simulate(file.workload, file.settings, file.world, Random(file.seed)).makespan_seconds
    assert found == pytest.approx(published_seconds, rel=0.15)
