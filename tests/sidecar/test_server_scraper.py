"""The sidecar reads the API server's metrics rarely, and works without them."""

import threading
from contextlib import closing

import pytest

from advisor.model.inputs.source_data import MAX_LABEL_CHARACTERS
from advisor.model.results.checks import Outcome
from advisor.sidecar.export.input_checks import check_server_metrics
from advisor.sidecar.server_scraper import is_read_due
from advisor.signals.metrics.webhook_loads import list_pod_webhooks
from advisor.signals.samples.series_names import SELECTION, WEBHOOK_TIMEOUT
from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.api.reader import KubeError, SilenceError
from advisor.sources.kubernetes.server_metrics import parse_server_metrics, read_server_metrics
from advisor.sources.metrics.api_server_metrics import keep_server_series
from advisor.sources.metrics.exposition_parser import ExpositionParser
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import SidecarSource, parse_sidecar_url, read_checks
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from fakes.kubernetes.server_scrapes import WEBHOOK, read_server_scrapes
from fakes.sidecar.processes import operator, sidecar, value
from fakes.waiting import until
from tests.sources.kubernetes.webhook_configurations import install_webhook


@pytest.mark.parametrize("size", [7, 4096])
def test_skipping_lines_gives_the_samples_of_the_whole_parser(size):
    text, parser = read_server_scrapes("slow-webhook")[-1], ExpositionParser(SELECTION, "apiserver")
    parser.feed(text)
    chunks = (text[at : at + size] for at in range(0, len(text), size))
    assert parse_server_metrics(chunks).samples == keep_server_series(parser.finish()).samples


def test_overlong_labels_are_cut_and_stay_apart():
    line = b'apiserver_admission_webhook_admission_duration_seconds_sum{name="%s",operation="CREATE"} %d\n'
    samples = parse_server_metrics([line % (b"x" * 50_000 + end, 1) for end in (b"a", b"b")]).samples
    assert [len(dict(sample.labels)["name"]) for sample in samples] == [MAX_LABEL_CHARACTERS] * 2


@pytest.mark.long
def test_32_megabytes_come_compressed(tmp_path):
    text, api = read_server_scrapes("slow-webhook")[-1], ApiServer()
    line = b'etcd_request_duration_seconds_bucket{group="%d.example.com",operation="get",resource="widgets",le="1"} 7\n'
    padding = b"".join(line % number for number in range(1000))
    large = padding * (32_000_000 // len(padding)) + text
    api.proxied["/metrics"] = lambda: large
    with served(api) as server:
        settings = ClientSettings(kubeconfig=write_kubeconfig(tmp_path / "config", server))
        with closing(connect(settings, threading.Event())) as client:
            assert read_server_metrics(client).samples == parse_server_metrics([text]).samples
    assert 0 < api.metrics_bytes < len(large) / 10


@pytest.mark.parametrize("error", [KubeError("forbidden", status=403), SilenceError("late"), KubeError("", status=500)])
def test_only_a_refusal_asks_for_a_role(error):
    check = check_server_metrics(error, is_wanted=True, is_injected=False)
    assert ("ClusterRole" in check.fix) == (error.status == 403)


@pytest.mark.parametrize(("waits", "pause"), [([], 60), ([(999.0, "new")], 60), ([(990.0, "waiting")], 20)])
def test_reads_are_more_frequent_while_a_request_waits(waits, pause):
    assert next(seconds for seconds in range(100) if is_read_due(1000.0, seconds, lambda: waits)) == pause


@pytest.mark.process_coverage
@pytest.mark.parametrize(("is_allowed", "words"), [(True, "server's metrics are read"), (False, "403")])
@pytest.mark.long
def test_recording_has_the_webhooks_if_they_may_be_read_and_no_check_fails(is_allowed, words, tmp_path):
    api = ApiServer()
    if is_allowed:
        api.proxied["/metrics"] = lambda: read_server_scrapes("slow-webhook")[-1]
    with operator() as metrics, served(api) as server:
        options = ("--operator-metrics", metrics, "--kubeconfig", str(write_kubeconfig(tmp_path / "config", server)))
        with sidecar(*options, "--no-watch", "--api-server-metrics") as (url, _):
            endpoint = parse_sidecar_url(url)
            until(lambda: value(url, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
            until(lambda: any(words in check.text for check in read_checks(endpoint, ScrapeAccess())))
            assert Outcome.FAILED not in [check.outcome for check in read_checks(endpoint, ScrapeAccess())]
            with SidecarSource(endpoint, ScrapeAccess()) as source:
                series = source.series(SELECTION).get("apiserver_admission_webhook_admission_duration_seconds_sum")
    assert (WEBHOOK in [one.labels["name"] for one in series]) == is_allowed


@pytest.mark.process_coverage
@pytest.mark.parametrize(("is_allowed", "words"), [(True, "configurations are read"), (False, "403")])
@pytest.mark.long
def test_watcher_passes_on_the_webhook_configurations_if_it_may_list_them(is_allowed, words, tmp_path):
    api = ApiServer()
    install_webhook(api)
    api.refuse = lambda _: None if is_allowed else 403
    with operator() as metrics, served(api) as server:
        options = ("--operator-metrics", metrics, "--kubeconfig", str(write_kubeconfig(tmp_path / "config", server)))
        with sidecar(*options, "--no-watch", "--webhook-configurations") as (url, _):
            endpoint = parse_sidecar_url(url)

            def is_recorded():
                with SidecarSource(endpoint, ScrapeAccess()) as source:
                    return bool(list_pod_webhooks(source.series(SELECTION)))

            until(lambda: value(url, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
            until(lambda: any(words in check.text for check in read_checks(endpoint, ScrapeAccess())))
            until(lambda: is_recorded() == is_allowed)
            assert (value(url, WEBHOOK_TIMEOUT, failure_policy="Ignore") == 3) == is_allowed
            assert Outcome.FAILED not in [check.outcome for check in read_checks(endpoint, ScrapeAccess())]
