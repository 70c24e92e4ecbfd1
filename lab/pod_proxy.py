"""An API server proxy that serves the lab operator's pages at ``pods/proxy``.

The operator is a process on loopback, to which a real API server opens no connection.
"""

import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Final
from urllib.parse import urljoin

import httpx

_POD_PAGE: Final = re.compile(r"/api/v1/namespaces/[^/]+/pods/[^/]+/proxy(/.*)")


class _Handler(BaseHTTPRequestHandler):
    server: "_Server"  # type: ignore[mutable-override]
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        """Forward the request with its credentials, and stream the response."""
        self._forward("GET")

    def do_POST(self) -> None:
        """Forward writes too, so the server rejects or the test detects them."""
        self._forward("POST")

    do_PUT = do_PATCH = do_DELETE = do_POST

    def _forward(self, method: str) -> None:
        self.server.requests.append((method, self.path))
        page = _POD_PAGE.fullmatch(self.path)
        address = self.server.api + self.path if page is None else urljoin(self.server.metrics, page[1])
        headers = {name: value for name in ("Authorization", "Accept") if (value := self.headers[name])}
        headers["Accept-Encoding"] = "identity"
        with (
            suppress(OSError, httpx.HTTPError),
            httpx.stream(method, address, headers=headers, verify=False, trust_env=False, timeout=None) as answer,
        ):
            self.send_response(answer.status_code)
            self.send_header("Content-Type", answer.headers.get("Content-Type", "text/plain"))
            self.send_header("Connection", "close")
            self.end_headers()
            for part in answer.iter_raw():
                self.wfile.write(part)
        self.close_connection = True

    def log_message(self, format: str, *args: object) -> None:
        pass


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False

    def __init__(self, api: str, metrics: str) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.api = api
        self.metrics = metrics
        self.requests: list[tuple[str, str]] = []

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore client disconnects."""


@contextmanager
def pod_proxy(api: str, metrics: str) -> Iterator[tuple[str, list[tuple[str, str]]]]:
    """Yield the proxy's URL and each request's method and path."""
    server = _Server(api, metrics)
    thread = threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True)
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}", server.requests
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
