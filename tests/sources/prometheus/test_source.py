"""A recording loaded into a real Prometheus gives the same report as its files."""

import json
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from advisor.analysis import analyse, load_source, make_report
from advisor.model.inputs.source_data import Series, Setup
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.operators import OperatorFilter, find_operator
from advisor.sources.prometheus.source import PrometheusSource, _version
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import shared_recordings
from fakes.prometheus.server import create_tsdb, running, served
from fakes.prometheus.synthetic import Week
from fakes.prometheus.tools import Tool
from fakes.reports import UNSIMULATED
from tests.messages import Mentions
from tests.prometheusserver.tools import find_or_leave_out, installed

LOOK_BACK = "--query.lookback-delta=2100ms"
"""Imported blocks have no staleness markers; a lookback of one scrape interval replaces them."""
TOLERANCE = 0.02
AT_SCRAPES_ONLY = ("demand.unready_cluster_seconds", "demand.unready_clusters_peak")
"""A cluster is counted twice in the one interval in which queries still return its old condition."""


@pytest.fixture(params=installed(), scope="module")
def tool(request: pytest.FixtureRequest) -> Tool:
    return find_or_leave_out(request.param)


@contextmanager
def open_source(tool: Tool, recording: Path, margin: float = 5.0) -> Iterator[PrometheusSource]:
    """Yield a source for the recording's operator from a dedicated Prometheus."""
    setup = json.loads((recording / "setup.json").read_text(encoding="utf-8"))
    span = Window(setup["start"] - margin, setup["end"] + margin)
    with served(tool, recording, flags=[LOOK_BACK]) as address, PrometheusClient(address) as client:
        yield PrometheusSource(client, find_operator(client, OperatorFilter(), span), span)


def metrics_only(recording: Path, folder: Path) -> Path:
    """Copy the recording without its log and objects, which Prometheus lacks."""
    folder.mkdir()
    for name in ("metrics.om.gz", "setup.json"):
        shutil.copy(recording / name, folder)
    return folder


def differences(found: Report, wanted: Report) -> list[str]:
    """List the differences in findings, advice and figures."""
    wrong = []
    if [finding.code for finding in found.findings] != [finding.code for finding in wanted.findings]:
        wrong.append(f"findings {[finding.code.value for finding in found.findings]}")
    wrong += [
        f"{name}: {knob.direction} {knob.value}"
        for (name, knob), (_, wanted_knob) in zip(found.advice.knobs(), wanted.advice.knobs(), strict=True)
        if (knob.direction, knob.value) != (wanted_knob.direction, wanted_knob.value)
    ]
    wrong += [f"only one has {name}" for name in sorted(found.figures.keys() ^ wanted.figures.keys())]
    for name in found.figures.keys() & wanted.figures.keys():
        value, other_value = found.figures[name].value, wanted.figures[name].value
        if abs(value - other_value) > TOLERANCE * abs(other_value) + 1e-9 and name not in AT_SCRAPES_ONLY:
            wrong.append(f"{name}: {value} instead of {other_value}")
    return wrong


def compare_with_files(tool: Tool, recording: Path, folder: Path) -> list[str]:
    """List how a recording's report differs when read from Prometheus."""
    overrides = RecordingSource(recording).setup()
    with open_source(tool, recording) as source:
        found = make_report(load_source(source, overrides=overrides), UNSIMULATED)
    wanted = analyse(RecordingSource(metrics_only(recording, folder / recording.name)), UNSIMULATED)
    return [f"{recording.name}: {difference}" for difference in differences(found, wanted)]


@pytest.mark.parametrize("name", ["throttled-one-worker", "standby-replica", "hot-key-big-scale-up"])
@pytest.mark.long
def test_findings_and_figures_are_those_of_the_recording(tool: Tool, data: Path, tmp_path: Path, name: str) -> None:
    assert compare_with_files(tool, data / "recordings" / name, tmp_path) == []


def test_settings_are_those_that_a_watcher_exports_of_this_operators_pod(tool: Tool, tmp_path: Path) -> None:
    own, watcher = 'namespace="ray",job="operator",pod="operator-0"', 'namespace="tools",job="watcher",pod="watcher-0"'
    pod = f'{watcher},operator_pod="operator-0",operator_namespace='
    values = {
        f'controller_runtime_max_concurrent_reconciles{{{own},controller="raycluster"}}': 4,
        f"process_start_time_seconds{{{own}}}": 1_700_000_000,
        f'kuberay_advisor_operator_info{{{pod}"ray",version="1.8.0"}}': 1,
        f'kuberay_advisor_operator_setting{{{pod}"ray",setting="qps"}}': 50,
        f'kuberay_advisor_operator_setting{{{pod}"ray",setting="cpu_cores"}}': 0.5,
        f'kuberay_advisor_operator_setting{{{pod}"other",setting="qps"}}': 999,
        f"kuberay_advisor_pod_webhooks{{{watcher}}}": 1,
        f'kuberay_advisor_pod_webhook_timeout_seconds{{{watcher},name="a",type="admit",failure_policy="Ignore"}}': 3,
    }
    span = Window(1_790_000_000, 1_790_000_600)
    times = range(int(span.start), int(span.end) + 1, 30)
    history = tmp_path / "metrics.om"
    history.write_text("".join(f"{name} {values[name]} {time}\n" for name in values for time in times) + "# EOF\n")
    create_tsdb(tool, [history], tmp_path / "tsdb")
    with running(tool, tmp_path / "tsdb") as address, PrometheusClient(address) as client:
        source = PrometheusSource(client, find_operator(client, OperatorFilter(), span), span)
        loaded = load_source(source, overrides=Setup(args=("--qps=20", "--burst=30")))
    settings = loaded.observed.signals(span).settings
    assert settings.version == "1.8.0"
    assert settings.values == {"concurrency": 4, "qps": 50, "burst": 30, "cpu_cores": 0.5}
    assert [(found.name, found.is_failing_open) for found in loaded.observed.list_pod_webhooks()] == [("a", True)]
    assert "stated settings" in [note.where for note in loaded.info.notes]


@pytest.mark.release
@pytest.mark.untraced
def test_every_recording_gives_same_report_through_prometheus(tool: Tool, shared: Path, tmp_path: Path) -> None:
    wrong = [
        difference
        for folder in shared_recordings(shared).values()
        for difference in compare_with_files(tool, folder, tmp_path)
    ]
    assert wrong == []


@pytest.mark.release
def test_days_are_read_coarsely_and_bursts_as_scraped(tool: Tool, tmp_path: Path) -> None:
    days = Week(days=2, step=60.0, has_api_server=True)
    create_tsdb(tool, days.texts(), tmp_path / "tsdb")
    with running(tool, tmp_path / "tsdb") as address, PrometheusClient(address) as client:
        span = Window(days.start, days.end)
        source = PrometheusSource(client, find_operator(client, OperatorFilter(), span), span)
        loaded = load_source(source)
        report = make_report(loaded, UNSIMULATED)
        assert len(client.costs) <= 12
    assert report.findings[0].code == "workers-saturated"
    loads = [episode.episode.window for episode in report.episodes if episode.episode.kind != "quiet"]
    for burst in days.bursts:
        assert any(window.start < burst.end and burst.start < window.end for window in loads), burst
    said = [note.message for note in report.source.notes]
    assert any("as scraped" in message for message in said)
    assert any(message.startswith("no samples for") for message in said)
    assert "controllers.raycluster.reconcile_seconds_p99" in report.figures


def test_one_operator_takes_at_most_twelve_requests(tool: Tool, data: Path) -> None:
    setup = json.loads((data / "recordings" / "throttled-one-worker" / "setup.json").read_text(encoding="utf-8"))
    span = Window(setup["start"], setup["end"])
    with served(tool, data / "recordings" / "throttled-one-worker") as address, PrometheusClient(address) as client:
        PrometheusSource(client, find_operator(client, OperatorFilter(), span), span).series(SELECTION)
        assert len(client.costs) <= 12
        assert client.warnings == ()


@pytest.mark.long
def test_api_server_metrics_become_figures(tool: Tool, data: Path, tmp_path: Path) -> None:
    recording = data / "recordings" / "throttled-one-worker"
    setup = json.loads((recording / "setup.json").read_text(encoding="utf-8"))
    start, end = setup["start"], setup["end"]
    labels = 'verb="POST",resource="pods",instance="api:6443",job="apiserver"'
    other = labels.replace("pods", "secrets")
    level = 'priority_level="low",flow_schema="ray",instance="api:6443"'
    lines = []
    for name, of, per_second in (
        ("apiserver_request_duration_seconds_count", labels, 10.0),
        ("apiserver_request_duration_seconds_count", other, 10.0),
        ("apiserver_request_duration_seconds_sum", labels, 0.5),
        ("apiserver_request_duration_seconds_sum", other, 50.0),
        ("apiserver_request_total", 'code="429",verb="POST",instance="api:6443",job="apiserver"', 2.0),
        ("apiserver_admission_webhook_fail_open_count", 'name="policy",type="admit",instance="api:6443"', 1.0),
        ("apiserver_flowcontrol_request_wait_duration_seconds_count", level, 9.0),
        ("apiserver_flowcontrol_rejected_requests_total", f'{level},reason="queue-full"', 2.0),
    ):
        times = [start + 2.0 * number for number in range(int((end - start) / 2.0) + 1)]
        lines += [f"{name}{{{of}}} {per_second * (time - start)} {time}" for time in times]
    server = tmp_path / "apiserver.om"
    server.write_text("\n".join([*lines, "# EOF", ""]), encoding="utf-8")
    span = Window(start - 5.0, end + 5.0)
    with (
        served(tool, [recording, server], flags=[LOOK_BACK]) as address,
        PrometheusClient(address) as client,
    ):
        source = PrometheusSource(client, find_operator(client, OperatorFilter(), span), span)
        report = make_report(load_source(source), UNSIMULATED)
        assert source.series(SELECTION).get("apiserver_flowcontrol_rejected_requests_total")
    (unchecked,) = report.unchecked_calls
    assert (unchecked.webhook, unchecked.count) == ("policy", pytest.approx(end - start, rel=0.1))
    assert report.figures["api_server.write_seconds_mean"].value == pytest.approx(0.05, rel=0.02)
    assert report.figures["api_server.rejected_per_second"].value == pytest.approx(2.0, rel=0.1)


def test_changed_scrape_interval_and_stale_end_are_noted(tool: Tool, tmp_path: Path) -> None:
    labels = '{controller="raycluster",job="op",namespace="ray",instance="a"}'
    own = '{job="op",namespace="ray",instance="a"}'
    start = 1_796_000_000.0
    times = [start + 60.0 * number for number in range(30)] + [start + 1800.0 + 15.0 * number for number in range(40)]
    lines = [f"controller_runtime_max_concurrent_reconciles{labels} 1 {time}" for time in times]
    lines += [f"process_start_time_seconds{own} {start - 100.0} {time}" for time in times]
    (tmp_path / "changed.om").write_text("\n".join([*lines, "# EOF", ""]), encoding="utf-8")
    span = Window(start - 1.0, times[-1] + 600.0)
    with served(tool, tmp_path / "changed.om") as address, PrometheusClient(address) as client:
        source = PrometheusSource(client, find_operator(client, OperatorFilter(), span), span)
        source.series(SELECTION)
    assert [note.message for note in source.notes] == [
        Mentions("last sample ... 600 s"),
        Mentions(f"60 s ... {start:.0f} ... 15 s"),
    ]


def test_version_is_not_that_of_a_sidecars_image():
    images = {"kuberay-operator": "a/operator:v1.4.2", "proxy": "z/proxy:v0.15.0"}
    series = [
        Series(name="kube_pod_container_info", labels={"container": name, "image": image}, times=[1.0], values=[1.0])
        for name, image in images.items()
    ]
    assert (_version(series), _version(series[1:])) == ("1.4.2", "0.15.0")
