"""The command and the watcher read an operator whose metrics need HTTPS and a token."""

import httpx
import pytest

from advisor.sidecar.export.input_checks import check_metrics
from advisor.sidecar.scraper import Scraper
from advisor.sidecar.settings import Settings
from advisor.signals.samples.series_names import SELECTION
from fakes.http.certificates import Authority, server_context
from fakes.http.servers import Server, answer, send, serve_in_thread, serving
from fakes.kubernetes.operator_cluster import POD, install_operator, read_idle_metrics
from fakes.sidecar.processes import sidecar, value
from fakes.waiting import until
from tests.cli.live_cluster import get_notes, serve_cluster
from tests.messages import Mentions

NAME = "kuberay-operator.kuberay.svc"
NOTE = f"metrics of the Pod kuberay/{POD}"
PADDING = b"# a comment, so that the answer takes several records of TLS\n" * 3000


@pytest.fixture(scope="module")
def signed(tmp_path_factory):
    authority = Authority(tmp_path_factory.mktemp("authority"), "service-ca")
    return authority.cert, authority.sign("operator", kind="operator")


@pytest.fixture
def ca_file(signed):
    return signed[0]


@pytest.fixture
def token_file(tmp_path):
    path = tmp_path / "token"
    path.write_text("reader\n")
    return path


@pytest.fixture
def operator(signed):
    def respond(handler):
        statuses = {"Bearer reader": 200, "Bearer without-role": 403}
        send(handler, PADDING + read_idle_metrics(), statuses.get(handler.headers["Authorization"], 401))

    server = Server(respond)
    server.socket = server_context(signed[1]).wrap_socket(server.socket, server_side=True)
    server.scheme = "https"
    with serve_in_thread(server, server.released):
        yield server


@pytest.fixture
def cluster(tmp_path, capsys, operator):
    with serve_cluster(tmp_path, capsys) as served:
        install_operator(served.api)
        served.api.relayed[f"kuberay/{POD}"] = operator.endpoint.port
        yield served


def test_command_reads_the_metrics_through_a_port_forward(cluster, ca_file, token_file):
    report = cluster.analyze("--kubernetes", f"--ca-file={ca_file}", f"--bearer-token-file={token_file}")
    assert report["settings"]["concurrency"]["source"] == "metric"
    assert NOTE not in get_notes(report)


@pytest.mark.long
@pytest.mark.parametrize("is_ca_known", [False, True], ids=["unknown authority", "other name"])
def test_command_sends_no_token_to_an_unverified_server(cluster, operator, ca_file, token_file, is_ca_known):
    options = (f"--ca-file={ca_file}", "--operator-server-name=other.example") if is_ca_known else ()
    report = cluster.analyze("--kubernetes", f"--bearer-token-file={token_file}", *options)
    assert "not trusted" in get_notes(report)[NOTE]
    assert not operator.requests


@pytest.mark.long
def test_command_asks_for_a_token_and_keeps_the_kubeconfigs_to_itself(cluster, operator, ca_file):
    report = cluster.analyze("--kubernetes", f"--ca-file={ca_file}")
    assert "--bearer-token-file" in get_notes(report)[NOTE]
    assert {request.headers["Authorization"] for request in operator.requests} == {None}


@pytest.mark.long
def test_command_names_its_options_if_plain_http_is_refused(cluster):
    with serving(answer(b"Client sent an HTTP request to an HTTPS server.", 400)) as refusing:
        cluster.api.relayed[f"kuberay/{POD}"] = refusing.endpoint.port
        assert "--ca-file" in cluster.read_notes()[NOTE]


def test_command_cannot_skip_the_verification(cluster, operator, token_file):
    assert cluster.run("analyze", "--kubernetes", "--insecure", f"--bearer-token-file={token_file}").returncode == 2
    assert not operator.requests


@pytest.mark.long
def test_watcher_reads_the_metrics_at_an_address_that_the_certificate_lacks(operator, ca_file, token_file):
    access = (f"--operator-ca-file={ca_file}", f"--operator-token-file={token_file}", f"--operator-server-name={NAME}")
    with sidecar("--no-watch", "--operator-metrics", operator.url, *access) as (address, _):
        until(lambda: value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
    assert operator.requests[0].headers["Authorization"] == "Bearer reader"


def make_scraper(operator, **access):
    settings = Settings(operator_metrics=operator.url, **access)
    return Scraper(operator.endpoint, SELECTION, access=settings.load_operator_access())


def test_watcher_follows_a_rotated_token(operator, ca_file, token_file):
    scraper = make_scraper(
        operator, operator_token_file=token_file, operator_ca_file=ca_file, operator_server_name=NAME
    )
    for token in ("expired", "reader"):
        token_file.write_text(token)
        scraper.once()
    assert (scraper.failed, scraper.ok) == (1, 1)


def test_watcher_follows_a_replaced_ca_file(operator, ca_file, token_file, tmp_path):
    mounted = Authority(tmp_path, "former-ca").cert
    scraper = make_scraper(
        operator, operator_token_file=token_file, operator_ca_file=mounted, operator_server_name=NAME
    )
    errors = []
    for content in (mounted.read_text(), "", ca_file.read_text()):
        mounted.write_text(content)
        scraper.once()
        errors.append(scraper.error)
        assert scraper.last_attempt.is_untrusted == bool(scraper.error)
    assert errors == [Mentions("not trusted"), Mentions("CA file"), ""]


@pytest.mark.parametrize(
    ("token", "is_ca_known", "fix"),
    [
        ("without-role", True, "get ... /metrics ... ClusterRole"),
        ("expired", True, "no token that it accepts"),
        ("reader", False, "operator.secureMetrics.ca ... operator.secureMetrics.serverName"),
    ],
    ids=["forbidden", "unauthorized", "unknown authority"],
)
@pytest.mark.long
def test_watchers_check_has_the_fix_for_the_kind_of_refusal(operator, ca_file, token_file, token, is_ca_known, fix):
    token_file.write_text(token)
    access = [f"--operator-token-file={token_file}", f"--operator-server-name={NAME}"]
    if is_ca_known:
        access.append(f"--operator-ca-file={ca_file}")
    with sidecar("--no-watch", "--operator-metrics", operator.url, *access) as (address, _):
        until(lambda: value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="failed"))
        checks = httpx.get(f"{address}/v1/checks", trust_env=False).json()
    assert [check["fix"] for check in checks if check["link"] == "metrics"] == [Mentions(fix)]


@pytest.mark.parametrize(
    ("url", "status", "suggests_https"),
    [("http://operator", 400, True), ("http://operator", 403, False), ("https://operator", None, False)],
)
def test_https_is_suggested_only_where_it_may_be_missing(url, status, suggests_https):
    assert ("HTTPS" in check_metrics(url, "it failed", status=status).fix) == suggests_https


@pytest.mark.parametrize("is_ca_known", [False, True], ids=["unknown authority", "other name"])
def test_watcher_sends_no_token_to_an_unverified_server(operator, ca_file, token_file, is_ca_known):
    trust = {"operator_ca_file": ca_file} if is_ca_known else {"operator_server_name": NAME}
    scraper = make_scraper(operator, operator_token_file=token_file, **trust)
    scraper.once()
    assert "not trusted" in scraper.error
    assert not operator.requests


def test_watcher_refuses_a_token_for_plain_http(token_file):
    with pytest.raises(ValueError, match="https://"):
        Settings(operator_token_file=token_file)
