"""Loopback HTTP servers that answer like a store, correctly or not."""

import json
import ssl
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Final
from urllib.parse import parse_qs, urlsplit

import pytest

from advisor.errors import AdvisorError
from advisor.sources.metrics.scraping import Clock
from advisor.sources.prometheus.client import PrometheusClient, Query
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.query_result import Result
from fakes.http import servers
from fakes.http.servers import FastClock, serve_in_thread
from fakes.waiting import HANG_SECONDS

JSON: Final = "application/json"
HTML: Final = "text/html; charset=utf-8"
UP: Final = Query("up", "whether it is up")
AT: Final = 1_796_000_000.0

Behaviour = Callable[["Handler"], None]


@dataclass(frozen=True)
class Request:
    """A received request; ``params`` merges URL and form parameters."""

    method: str
    path: str
    url: str
    headers: dict[str, str]
    body: bytes
    params: dict[str, list[str]] = field(default_factory=dict)


class Handler(BaseHTTPRequestHandler):
    """Keep-alive handler that delegates responses to the store's behaviours."""

    server: "Store"
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url = urlsplit(self.path)
        params = parse_qs(url.query) | parse_qs(body.decode())
        headers = {name.lower(): value for name, value in self.headers.items()}
        self.request_seen = Request(self.command, url.path, self.path, headers, body, params)
        self.server.answer(self)

    do_POST = do_GET

    def log_message(self, format: str, *args: object) -> None:
        pass


class Store(ThreadingHTTPServer):
    """Fake store that uses one behaviour per request and repeats the last."""

    daemon_threads = True
    block_on_close = False

    def __init__(self, behaviours: Sequence[Behaviour], tls: ssl.SSLContext | None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self._behaviours = behaviours
        self._lock = threading.Lock()
        self.requests: list[Request] = []
        self.released = threading.Event()
        self.scheme = "http"
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
            self.scheme = "https"

    def answer(self, handler: Handler) -> None:
        with self._lock:
            self.requests.append(handler.request_seen)
            behave = self._behaviours[min(len(self.requests), len(self._behaviours)) - 1]
        behave(handler)

    def finish_request(self, request: object, client_address: object) -> None:
        """Handshake first; on failure stay connected, so the TLS alert is not lost."""
        if isinstance(request, ssl.SSLSocket):
            try:
                request.do_handshake()
            except OSError:
                self.released.wait(HANG_SECONDS)
                return
        self.RequestHandlerClass(request, client_address, self)

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore errors, such as client disconnects."""

    @property
    def host(self) -> str:
        return f"127.0.0.1:{self.server_address[1]}"

    @property
    def url(self) -> str:
        return f"{self.scheme}://{self.host}"


@contextmanager
def serving(*behaviours: Behaviour, tls: ssl.SSLContext | None = None) -> Iterator[Store]:
    store = Store(behaviours, tls)
    with serve_in_thread(store, store.released):
        yield store


def send(handler: Handler, body: bytes, status: int = 200, kind: str = JSON, **headers: str) -> None:
    """Send one response; keywords are headers, with _ for -."""
    servers.send(handler, body, status, kind, **headers)


def reply(body: bytes | str, status: int = 200, kind: str = JSON, **headers: str) -> Behaviour:
    """Always send the same response."""
    data = body.encode() if isinstance(body, str) else body
    return lambda handler: send(handler, data, status, kind, **headers)


def succeed(data: object, **more: object) -> Behaviour:
    """Reply with a success envelope; keywords are extra JSON fields."""
    return reply(json.dumps({"status": "success", "data": data, **more}))


def vector(*values: tuple[str, str], **more: object) -> Behaviour:
    """Reply with an instant vector of (name, value) pairs."""
    result = [{"metric": {"__name__": name}, "value": [AT, value]} for name, value in values]
    return succeed({"resultType": "vector", "result": result}, **more)


def refuse(kind: str, text: str, status: int, **headers: str) -> Behaviour:
    """Reply with a Prometheus API error."""
    return reply(json.dumps({"status": "error", "errorType": kind, "error": text}), status, **headers)


def break_off(handler: Handler) -> None:
    """Close the connection without a response."""
    handler.close_connection = True


def hang(handler: Handler) -> None:
    """Send nothing until the test ends."""
    handler.server.released.wait(HANG_SECONDS)
    handler.close_connection = True


def raw(text: bytes) -> Behaviour:
    """Send these bytes, then close the connection."""

    def behave(handler: Handler) -> None:
        handler.wfile.write(text)
        handler.close_connection = True

    return behave


def evaluate(handler: Handler) -> None:
    """Answer a range query with a series whose values equal their timestamps."""
    start, end, step = (round(float(handler.request_seen.params[name][0]) * 1000) for name in ("start", "end", "step"))
    values = [[time / 1000, str(time / 1000)] for time in range(start, end + 1, step)]
    matrix = [{"metric": {"__name__": "clock"}, "values": values}]
    succeed({"resultType": "matrix", "result": matrix})(handler)


OK: Final = vector(("up", "1"))


def ask(
    store: Store,
    access: Access | None = None,
    limits: Limits | None = None,
    clock: Clock | None = None,
    query: Query = UP,
) -> Result:
    """Run one instant query, by default with a clock that never waits."""
    with PrometheusClient(store.url, access, limits, clock=clock or FastClock()) as client:
        return client.instant(query, AT)


def failure(
    store: Store, access: Access | None = None, limits: Limits | None = None, clock: Clock | None = None
) -> AdvisorError:
    """Run one instant query and return its error."""
    with pytest.raises(AdvisorError) as caught:
        ask(store, access, limits, clock)
    return caught.value


def message(
    store: Store, access: Access | None = None, limits: Limits | None = None, clock: Clock | None = None
) -> str:
    """Return the query's error text, with STORE in place of the URL."""
    return str(failure(store, access, limits, clock)).replace(store.url, "STORE")
