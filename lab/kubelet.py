"""A minimal kubelet endpoint over TLS, so that the API server can serve the logs of kwok's Pods.

Logs come from files, and each line is prefixed with its own timestamp.
"""

import contextlib
import re
import ssl
import threading
import time
from collections import deque
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import TYPE_CHECKING, Final
from urllib.parse import parse_qs, urlsplit

from fakes.paths import ROOT
from lab.cluster import Cluster

if TYPE_CHECKING:
    from pathlib import Path

_TLS: Final = ROOT / "tests" / "data" / "tls"
_TIME: Final = re.compile(r'"(?:ts|timestamp)":"([^"]+)"')
_PAUSE_SECONDS: Final = 0.05


class Kubelet:
    """Log files by the name of a namespace or container, and the requested paths."""

    def __init__(self) -> None:
        self.logs: dict[str, Path] = {}
        self.requested_paths: list[str] = []
        self.is_ending = threading.Event()

    def lines(self, container: str, since: datetime | None, *, follow: bool) -> Iterator[bytes]:
        """Yield timestamped lines from ``since`` on; with ``follow``, wait for more."""
        with self.logs[container].open("rb") as file:
            while True:
                begins_at = file.tell()
                line = file.readline()
                if not line.endswith(b"\n"):
                    # The line is incomplete; read it again later.
                    file.seek(begins_at)
                    if not follow or self.is_ending.wait(_PAUSE_SECONDS):
                        return
                    yield b""
                    continue
                when = _parse_timestamp(line.decode("utf-8", "replace"))
                if since is None or when >= since:
                    yield f"{when:%Y-%m-%dT%H:%M:%S.%f}000Z ".encode() + line


def _parse_timestamp(line: str) -> datetime:
    match = _TIME.search(line)
    return datetime.now(UTC) if match is None else datetime.fromisoformat(match[1]).astimezone(UTC)


class _Handler(BaseHTTPRequestHandler):
    server: "_Server"  # type: ignore[mutable-override]
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        """Answer ``/containerLogs/NAMESPACE/POD/CONTAINER``."""
        parts = urlsplit(self.path)
        query = {name: values[0] for name, values in parse_qs(parts.query).items()}
        kubelet = self.server.kubelet
        kubelet.requested_paths.append(self.path)
        _, what, *names = parts.path.split("/")
        container = next((name for name in names if name in kubelet.logs), None)
        if what != "containerLogs" or container is None:
            self.send_error(404)
            return
        since = datetime.fromisoformat(query["sinceTime"]) if "sinceTime" in query else None
        if "sinceSeconds" in query:
            since = datetime.now(UTC) - timedelta(seconds=float(query["sinceSeconds"]))
        self.send_response(200)
        self.send_header("Content-Type", "text/plain")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        has_times = query.get("timestamps") == "true"
        with contextlib.suppress(OSError):
            is_followed = query.get("follow") == "true"
            lines: Iterable[bytes] = kubelet.lines(container, since, follow=is_followed)
            if "tailLines" in query and not is_followed:
                lines = deque(lines, int(query["tailLines"]))
            for line in lines:
                chunk = line if has_times else line.partition(b" ")[2]
                if chunk:
                    self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))
            self.wfile.write(b"0\r\n\r\n")

    def log_message(self, format: str, *args: object) -> None:
        pass


class _Server(ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False

    def __init__(self, kubelet: Kubelet) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.kubelet = kubelet
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(_TLS / "cert.pem", _TLS / "key.pem")
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore client disconnects."""


@contextlib.contextmanager
def kubelet(cluster: Cluster) -> Iterator[Kubelet]:
    """Serve one kubelet endpoint for all nodes of the cluster."""
    node_kubelet = Kubelet()
    server = _Server(node_kubelet)
    thread = threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True)
    thread.start()
    addresses = [{"type": kind, "address": "127.0.0.1"} for kind in ("Hostname", "InternalIP")]
    endpoint = {"kubeletEndpoint": {"Port": server.server_address[1]}}
    for node in cluster.items("/api/v1/nodes"):
        path = f"/api/v1/nodes/{node['metadata']['name']}/status"
        cluster.patch(path, {"status": {"addresses": addresses, "daemonEndpoints": endpoint}})
    try:
        yield node_kubelet
    finally:
        node_kubelet.is_ending.set()
        time.sleep(_PAUSE_SECONDS)
        server.shutdown()
        thread.join()
        server.server_close()
