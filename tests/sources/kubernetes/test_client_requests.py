"""Retries, timeouts and the server's clock, against servers on loopback."""

import threading
import time

import pytest

from advisor.sources.kubernetes.api.client import MAX_RETRIES
from advisor.sources.kubernetes.api.reader import KubeError, SilenceError
from advisor.sources.kubernetes.kinds import PODS, Selection
from fakes.http.servers import serving
from fakes.kubernetes.api_server import ApiServer, connected, served
from fakes.waiting import until


@pytest.fixture
def api():
    return ApiServer()


@pytest.fixture
def client(api, tmp_path):
    with served(api) as address, connected(address, tmp_path) as (client, _):
        yield client


@pytest.mark.parametrize("status", [429, 503])
def test_request_with_retry_after_is_repeated(api, client, status):
    api.refuse = lambda _: status if len(api.requests) % 3 else None
    api.refusal_headers = {"Retry-After": "0"}
    assert b"items" in client.list_page(Selection(PODS))
    client.watch(Selection(PODS), "1", 1).close()
    assert len(api.requests) == 6


@pytest.mark.parametrize(
    ("status", "headers", "requests"),
    [
        (429, {"Retry-After": "0"}, 1 + MAX_RETRIES),
        (429, {"Retry-After": "50"}, 1),
        (429, {}, 1),
        (500, {}, 1),
        (403, {"Retry-After": "0"}, 1),
    ],
)
def test_lasting_refusal_is_raised(api, client, status, headers, requests):
    api.refuse = lambda _: status
    api.refusal_headers = headers
    with pytest.raises(KubeError) as refused:
        client.list_page(Selection(PODS), timeout_seconds=40.0)
    assert (refused.value.status, len(api.requests)) == (status, requests)


def test_closing_ends_pause_before_retry(api, client):
    api.refuse = lambda _: 429
    api.refusal_headers = {"Retry-After": "60"}
    closer = threading.Thread(target=lambda: (until(lambda: bool(api.requests)), client.close()))
    closer.start()
    with pytest.raises(KubeError):
        client.list_page(Selection(PODS))
    closer.join()
    assert len(api.requests) == 1


def hang(handler):
    handler.rfile.read()


def trickle(handler):
    handler.send_response(200)
    handler.send_header("Content-Length", "100000")
    handler.end_headers()
    while True:
        handler.wfile.write(b" ")
        time.sleep(0.01)


@pytest.mark.parametrize("respond", [hang, trickle])
def test_slow_response_times_out(tmp_path, respond):
    with serving(respond) as server, connected(server.url.removesuffix("/metrics"), tmp_path) as (client, _):
        with pytest.raises(SilenceError):
            client.get_text("/metrics", "Pod/proxy", timeout_seconds=0.2)
        with pytest.raises(SilenceError):
            client.list_page(Selection(PODS), timeout_seconds=0.2)


def test_clock_follows_api_server_but_not_proxied_pod(tmp_path):
    def respond(handler):
        handler.send_response_only(204)
        handler.send_header("Date", handler.date_time_string(time.time() - 3600))
        handler.end_headers()

    with serving(respond) as server, connected(server.url.removesuffix("/metrics"), tmp_path) as (client, _):
        client.get_text("/metrics", "Pod/proxy")
        assert client.now() == pytest.approx(time.time(), abs=30)
        client.list_page(Selection(PODS))
        assert client.now() == pytest.approx(time.time() - 3600, abs=30)
