"""A real Alertmanager whose pages a test receives."""

import json
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from fakes.prometheus.server import alertmanager


@contextmanager
def paging(folder: Path, route: Mapping[str, object]) -> Iterator[tuple[str, list[dict[str, Any]]]]:
    """Run an Alertmanager with a route; yield its address, and the growing list of its pages of firing alerts."""
    pages: list[dict[str, Any]] = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            page = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if page["status"] == "firing":
                pages.append(page)
            self.send_response(200)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Receiver) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        receiver = {"name": "pager", "webhook_configs": [{"url": f"http://127.0.0.1:{server.server_port}/"}]}
        config = folder / "alertmanager.yaml"
        config.write_text(json.dumps({"route": {**route, "receiver": "pager"}, "receivers": [receiver]}))
        try:
            with alertmanager(folder, config) as address:
                yield address, pages
        finally:
            server.shutdown()
