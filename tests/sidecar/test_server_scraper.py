"""The sidecar reads the API server's metrics rarely, and works without them."""

import pytest

from advisor.model.results.checks import Outcome
from advisor.sidecar.server_scraper import is_read_due
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.kubernetes.server_metrics import parse_server_metrics
from advisor.sources.metrics.api_server_metrics import keep_server_series
from advisor.sources.metrics.exposition_parser import ExpositionParser
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import SidecarSource, parse_sidecar_url, read_checks
from tests.analysis.test_api_server_evidence import WEBHOOK, read_server_scrapes
from tests.sidecar.test_sidecar_service import operator, sidecar, value
from tests.sources.kubernetes.fake_api_server import ApiServer, served, write_kubeconfig
from tests.support import until


@pytest.mark.parametrize("size", [7, 4096])
def test_skipping_lines_gives_the_samples_of_the_whole_parser(size):
    text, parser = read_server_scrapes("slow-webhook")[-1], ExpositionParser(SELECTION, "apiserver")
    parser.feed(text)
    chunks = (text[at : at + size] for at in range(0, len(text), size))
    assert parse_server_metrics(chunks).samples == keep_server_series(parser.finish()).samples


@pytest.mark.parametrize(("waits", "pause"), [([], 60), ([(999.0, "new")], 60), ([(990.0, "waiting")], 20)])
def test_reads_are_more_frequent_while_a_request_waits(waits, pause):
    assert next(seconds for seconds in range(100) if is_read_due(1000.0, seconds, lambda: waits)) == pause


@pytest.mark.process_coverage
@pytest.mark.parametrize(("is_allowed", "words"), [(True, "server's metrics are read"), (False, "403")])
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
