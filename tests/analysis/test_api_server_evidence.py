"""Latency and congestion of a real API server, under an operator without request times (tests/data/api-server)."""

import gzip
import shutil

import pytest

from advisor.analysis import analyse, make_report
from advisor.analysis.inputs.file_loading import load_files
from advisor.errors import InputNotFoundError, NothingToAnalyseError
from advisor.model.advice import Direction
from advisor.model.inputs.source_data import Setup
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.forms import FileSpec, open_files
from advisor.sources.metrics.scraping import ScrapePlan, ScrapeSource, distinguish_endpoints
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.pseudonyms import Pseudonyms
from advisor.sources.recordings.recording import RecordingSource
from fakes.http.servers import FastClock, answer, serving
from fakes.kubernetes.operator_cluster import get_metrics_path, install_operator, read_idle_metrics
from fakes.kubernetes.server_scrapes import RUNS, WEBHOOK, read_server_scrapes
from fakes.reports import UNSIMULATED
from tests.cli.live_cluster import get_notes, serve_cluster
from tests.sources.kubernetes.webhook_configurations import install_webhook

DIRECTIONS = [("slow-webhook", Direction.RAISE), ("fairness-queue", Direction.KEEP)]


def analyse_recording(run, folder, *, without_series=b"none", has_objects=True):
    shutil.copytree(RUNS / run / "recording", folder, dirs_exist_ok=True)
    metrics = folder / "metrics.om.gz"
    lines = gzip.decompress(metrics.read_bytes()).splitlines(keepends=True)
    metrics.write_bytes(gzip.compress(b"".join(line for line in lines if without_series not in line), 1))
    if not has_objects:
        (folder / "objects.jsonl.gz").unlink()
    return analyse(RecordingSource(folder), UNSIMULATED)


def analyse_files(*paths):
    with open_files([FileSpec(path) for path in paths]) as contents:
        return make_report(load_files(contents, Setup(), lambda _: None), UNSIMULATED)


@pytest.mark.long
def test_slow_webhook_is_named_and_gets_more_workers(tmp_path):
    report = analyse_recording("slow-webhook", tmp_path)
    assert report.findings[0].code == "api-server-slow"
    assert WEBHOOK in report.findings[0].next_steps[0]
    assert WEBHOOK in report.incidents[-1].leading_phase.slow_part
    assert report.figures["api_server.webhook_seconds_mean"].value == pytest.approx(0.5, rel=0.1)
    assert report.figures["api_server.writes_in_flight"].value == pytest.approx(6.0, rel=0.2)
    assert report.advice.concurrency.direction is Direction.RAISE


def test_fairness_queue_is_named_and_gets_no_more_workers(tmp_path):
    report = analyse_recording("fairness-queue", tmp_path)
    assert report.findings[0].code == "api-server-slow"
    assert ["workload-low" in step for step in report.findings[0].next_steps] == [True]
    assert report.advice.concurrency.direction is Direction.KEEP


@pytest.mark.parametrize(
    "missing",
    [{"without_series": b"apiserver_"}, {"without_series": b"apiserver_flowcontrol", "has_objects": False}],
    ids=["times of objects", "request times of the server"],
)
@pytest.mark.long
def test_one_kind_of_evidence_distinguishes_latency_from_congestion(missing, tmp_path):
    """A queue that the server does not report itself proves no capacity. It gets the first step, but no forecast."""
    latency, congestion = (analyse_recording(run, tmp_path / run, **missing) for run, _ in DIRECTIONS)
    assert latency.advice.concurrency.value == congestion.advice.concurrency.value == 10
    assert (bool(latency.predictions), bool(congestion.predictions)) == (True, False)


def test_without_evidence_slow_writes_get_a_small_step_and_no_forecast(tmp_path):
    report = analyse_recording("slow-webhook", tmp_path, without_series=b"apiserver_", has_objects=False)
    workers = report.advice.concurrency
    assert workers.current < workers.value <= 2.0 * workers.current
    assert report.predictions == ()


@pytest.mark.parametrize(("run", "direction"), DIRECTIONS)
def test_scrape_files_distinguish_latency_from_congestion(run, direction):
    report = analyse_files(RUNS / run / "apiserver.txt.gz", RUNS / run / "operator.txt.gz")
    assert (report.findings[0].code, report.advice.concurrency.direction) == ("api-server-slow", direction)
    assert (WEBHOOK in report.findings[0].summary) == (run == "slow-webhook")


def test_single_scrape_of_the_server_is_noted_and_not_used(tmp_path):
    (tmp_path / "server.txt").write_bytes(read_server_scrapes("slow-webhook")[0])
    report = analyse_files(tmp_path / "server.txt", RUNS / "slow-webhook" / "operator.txt.gz")
    assert "api_server.write_seconds_mean" not in report.figures
    assert any("two scrapes of the same server" in note.message for note in report.source.notes)


def test_file_of_the_server_alone_is_rejected():
    with pytest.raises(NothingToAnalyseError, match="API server") as raised:
        analyse_files(RUNS / "slow-webhook" / "apiserver.txt.gz")
    assert "port-forward" in raised.value.hint


def test_scraping_the_server_alone_fails():
    with serving(answer(read_server_scrapes("slow-webhook")[0])) as server:
        source = ScrapeSource([server.endpoint], ScrapeAccess(), ScrapePlan(10.0, 5.0), clock=FastClock())
        with pytest.raises(InputNotFoundError, match="API server") as raised:
            source.series(SELECTION)
    assert "port-forward" in raised.value.hint


def test_scraped_server_adds_only_its_selected_request_series():
    with (
        serving(answer(read_idle_metrics())) as operator,
        serving(answer(read_server_scrapes("slow-webhook")[0])) as server,
    ):
        endpoints = distinguish_endpoints([operator.endpoint, server.endpoint])
        store = ScrapeSource(endpoints, ScrapeAccess(), ScrapePlan(10.0, 5.0), clock=FastClock()).series(SELECTION)
    assert [series.labels["controller"] for series in store.get("workqueue_depth")] == ["raycluster"]
    resources = {series.labels["resource"] for series in store.get("apiserver_request_duration_seconds_count")}
    assert resources == {"leases", "pods", "rayclusters", "services"}


def test_pseudonyms_keep_the_default_priority_level():
    store = RecordingSource(RUNS / "fairness-queue" / "recording").series(SELECTION)
    (waits,) = store.get("apiserver_flowcontrol_request_wait_duration_seconds_sum")
    assert Pseudonyms().series(waits).labels["priority_level"] == "workload-low"


@pytest.fixture
def cluster(tmp_path, capsys):
    with serve_cluster(tmp_path, capsys) as cluster:
        install_operator(cluster.api)
        cluster.api.proxied[get_metrics_path()] = read_idle_metrics
        yield cluster


def test_server_metrics_are_read_through_the_kubeconfig_after_a_failed_read(cluster):
    answers = iter([b"<html>\n"])
    text = read_server_scrapes("slow-webhook")[0]
    cluster.api.proxied["/metrics"] = lambda: next(answers, text)
    cluster.hold_scrapes_until(lambda: sum(request.path == "/metrics" for request in cluster.api.requests) > 3)
    report = cluster.analyze("--kubernetes", seconds=1.0)
    assert "api_server.executing_writes_peak" in report["figures"]


def test_forbidden_server_metrics_are_asked_for_once_and_not_mentioned(cluster):
    report = cluster.analyze("--kubernetes", seconds=0.4)
    assert sum(request.path == "/metrics" for request in cluster.api.requests) == 1
    assert '"/metrics"' not in str(get_notes(report))


def test_live_analysis_lists_the_webhooks(cluster):
    install_webhook(cluster.api)
    cluster.hold_scrapes_until(lambda: any("validatingwebhook" in request.path for request in cluster.api.requests))
    (known,) = cluster.analyze("--kubernetes", seconds=1.0)["recommendation"]["webhooks"]
    assert (known["webhook"]["timeout_seconds"], known["webhook"]["is_failing_open"]) == (3, True)
