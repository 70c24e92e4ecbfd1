"""The product and its rules against a real single-node VictoriaMetrics."""

import subprocess

import pytest

from advisor.model.signal import Window
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.operators import OperatorFilter, find_operator
from advisor.sources.prometheus.source import PrometheusSource
from fakes.prometheus.server import served, victoria_metrics
from fakes.prometheus.synthetic import Week
from scripts.rules.__main__ import main as write_rules
from tests.prometheusserver.tools import find_or_leave_out
from tests.sources.prometheus.histories import numbers, read_recording_window, read_text, report_on, report_with
from tests.support import find_tool

pytestmark = pytest.mark.long


@pytest.mark.parametrize("name", ["throttled-one-worker", "standby-replica", "after-ten-workers"])
def test_report_is_the_same_as_from_prometheus(data, tmp_path, name):
    recording = data / "recordings" / name
    with victoria_metrics(tmp_path, [read_text(recording)]) as address:
        found = numbers(report_on(address, read_recording_window(recording)))
    with served(find_or_leave_out("system"), recording) as address:
        wanted = numbers(report_on(address, read_recording_window(recording)))
    for key in ("findings", "advice"):
        assert found.pop(key) == wanted.pop(key)
    # Imported series have no staleness markers, so each store guesses differently when a condition ends.
    del found["demand.unready_cluster_seconds"], wanted["demand.unready_cluster_seconds"]
    assert found == pytest.approx(wanted, rel=1e-3)


def test_long_range_has_the_api_servers_series_that_a_short_one_has(tmp_path):
    """A long range joins several queries with `or`, which VictoriaMetrics evaluates in its own way."""
    day = Week(days=1, step=60.0, has_api_server=True)

    def list_series(client, start):
        span = Window(start, day.end)
        source = PrometheusSource(client, find_operator(client, OperatorFilter(), span), span)
        found = [series for series in source.series(SELECTION) if series.name.startswith("apiserver_")]
        return source.is_coarse, sorted((series.name, sorted(series.labels.items())) for series in found)

    with victoria_metrics(tmp_path, day.texts()) as address, PrometheusClient(address) as client:
        is_coarse, wanted = list_series(client, day.start)
        assert wanted
        assert not is_coarse
        assert list_series(client, day.start - 86400) == (True, wanted)


def test_operator_is_found_when_the_series_index_is_cut(data, tmp_path):
    recording = data / "recordings" / "throttled-one-worker"
    span = read_recording_window(recording)
    others = (
        f'controller_runtime_max_concurrent_reconciles{{cluster="c{number}",controller="kustomization"}} 1 {span.end}\n'
        for number in range(Limits().series + 2000)
    )
    with victoria_metrics(tmp_path / "alone", [read_text(recording)]) as address:
        alone = report_on(address, span)
    texts = [others, read_text(recording)]
    with victoria_metrics(tmp_path / "crowded", texts) as address, PrometheusClient(address) as client:
        assert numbers(report_with(client, span)) == numbers(alone)
        assert client.costs[0].series == Limits().series


def test_vmalert_accepts_the_rules_for_classic_histograms(tmp_path):
    assert write_rules(["--out", str(tmp_path), "--classic-histograms"]) == 0
    command = [find_tool("vmalert"), "-dryRun", f"-rule={tmp_path}/recording.yaml", f"-rule={tmp_path}/alerts.yaml"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
