"""HTTP requests through a port-forward, against a WebSocket server on loopback."""

import random
import sys

import pytest
from wsproto.events import BytesMessage, CloseConnection, Ping

from advisor.sources.kubernetes.api.reader import KubeError, SilenceError
from fakes.http.servers import serving
from fakes.kubernetes.api_server import TOKEN, connected
from fakes.kubernetes.port_forward_server import DATA, ERROR, accept_port_forward

OK = b"HTTP/1.1 200 OK\r\n"


@pytest.fixture
def fetch(tmp_path):
    def fetch(respond, timeout_seconds=30.0):
        with serving(respond) as server, connected(server.url.removesuffix("/metrics"), tmp_path) as (client, _):
            return client.get_forwarded("ray", "operator-0", 8080, "/metrics", timeout_seconds=timeout_seconds)

    return fetch


def forwarding(*events, seen=None):
    def respond(handler):
        send, request = accept_port_forward(handler, 8080)
        if seen is not None:
            seen.extend((handler.path, handler.headers["Authorization"], request))
        for event in events:
            send(BytesMessage(event) if isinstance(event, bytes) else event)
        handler.rfile.read()

    return respond


def test_request_reaches_port_with_credentials_only_for_api_server(fetch):
    seen = []
    assert fetch(forwarding(DATA + OK + b"Content-Length: 4\r\n\r\nup 1", seen=seen)) == b"up 1"
    path, authorization, request = seen
    assert path == "/api/v1/namespaces/ray/pods/operator-0/portforward?ports=8080"
    assert authorization == f"Bearer {TOKEN}"
    assert request.startswith(b"GET /metrics HTTP/1.1\r\n")
    assert TOKEN.encode() not in request


@pytest.mark.parametrize("seed", range(4))
def test_body_is_whole_however_messages_are_split(fetch, seed):
    generator = random.Random(seed)
    body = generator.randbytes(400_000)
    rest = OK + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(body), body)
    events = []
    while rest:
        size = generator.choice([0, 1, 7, 32_768, 200_000])
        message, rest = DATA + rest[:size], rest[size:]
        cut = generator.randrange(len(message) + 1)
        events += [BytesMessage(message[:cut], message_finished=False), Ping(), BytesMessage(message[cut:])]
    assert fetch(forwarding(*events)) == body


@pytest.mark.parametrize(
    ("messages", "reason"),
    [
        ([ERROR + b"error forwarding port 8080: connection refused"], "connection refused"),
        ([], "no complete HTTP response"),
        ([DATA + b"\x15\x03\x01 not HTTP\r\n"], "no complete HTTP response"),
        ([DATA + OK + b"Content-Length: 9\r\n\r\nup 1"], "no complete HTTP response"),
        ([DATA + OK + b"Transfer-Encoding: chunked\r\n\r\n4\r\nup 1\r\n"], "no complete HTTP response"),
    ],
)
def test_broken_forward_is_error_with_reason(fetch, messages, reason):
    with pytest.raises(KubeError, match=reason):
        fetch(forwarding(*messages, CloseConnection(1000)))


def test_refusal_by_api_server_keeps_status(fetch):
    with pytest.raises(KubeError) as refused:
        fetch(lambda handler: handler.send_error(403))
    assert refused.value.status == 403


def test_refusal_by_pod_is_not_mistaken_for_rbac(fetch):
    with pytest.raises(KubeError, match="403 Forbidden") as refused:
        fetch(forwarding(DATA + b"HTTP/1.1 403 Forbidden\r\n\r\n"))
    assert refused.value.status == 502


def test_response_without_upgrade_is_error(fetch):
    def respond(handler):
        handler.send_response(204)
        handler.end_headers()

    with pytest.raises(KubeError, match="not a WebSocket"):
        fetch(respond)


def test_silent_port_times_out(fetch):
    with pytest.raises(SilenceError):
        fetch(forwarding(), timeout_seconds=0.2)


def test_missing_extra_gives_an_install_hint(fetch, monkeypatch):
    monkeypatch.delitem(sys.modules, "advisor.sources.kubernetes.api.port_forward", raising=False)
    monkeypatch.setitem(sys.modules, "wsproto.connection", None)
    with pytest.raises(KubeError, match=r"pip install '\.\[kubernetes\]'"):
        fetch(forwarding())
