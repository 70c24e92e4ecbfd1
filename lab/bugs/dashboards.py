"""The job API of Ray's dashboards, one for each namespace. Operators reach it as their HTTP proxy."""

import contextlib
import json
import threading
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit


class Dashboards(ThreadingHTTPServer):
    """The status of each namespace's jobs; without one, a job is not found until it is submitted."""

    daemon_threads = True
    block_on_close = False

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.statuses: dict[str, str] = {}
        self.end_time_ms = round(time.time() * 1000)
        self.hung: set[str] = set()
        self.environ = {"HTTP_PROXY": f"http://127.0.0.1:{self.server_address[1]}", "NO_PROXY": "", "no_proxy": ""}


class _Handler(BaseHTTPRequestHandler):
    server: Dashboards  # type: ignore[mutable-override]

    def do_GET(self) -> None:
        """Answer ``http://SERVICE.NAMESPACE.svc.cluster.local:8265/api/jobs/ID``."""
        namespace = urlsplit(self.path).netloc.split(".")[1]
        if namespace in self.server.hung:
            self.rfile.read()  # until the client gives up
            return
        if self.command == "POST":
            self.rfile.read(int(self.headers["Content-Length"]))
            self.server.statuses[namespace] = "RUNNING"
        status = self.server.statuses.get(namespace)
        self.send_response(200 if status else 404)
        self.end_headers()
        end_time_ms = self.server.end_time_ms if status == "SUCCEEDED" else 0
        self.wfile.write(json.dumps({"status": status, "end_time": end_time_ms}).encode())

    do_POST = do_GET

    def log_message(self, format: str, *args: object) -> None:
        pass


@contextlib.contextmanager
def serve_dashboards() -> Iterator[Dashboards]:
    with Dashboards() as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
