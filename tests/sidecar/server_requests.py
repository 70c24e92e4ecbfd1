"""Runs the watcher's HTTP server in a thread, and sends requests to it."""

import gzip
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection

from advisor.model.inputs.source_data import ObjectChange
from fakes.waiting import HANG_SECONDS

CHANGE = ObjectChange(t=1.5, event="ADDED", kind="Pod", namespace="a", name="b", phase="Pending", ready=False)


@dataclass
class Response:
    status: int
    headers: dict[str, str]
    body: bytes

    @property
    def text(self) -> str:
        """The body, decompressed and decoded."""
        packed = self.headers.get("Content-Encoding") == "gzip"
        return (gzip.decompress(self.body) if packed else self.body).decode()


def send_request(port: int, path: str, method: str = "GET", **headers: str) -> Response:
    """Send one request; keywords are headers, with _ for -."""
    connection = HTTPConnection("127.0.0.1", port, timeout=HANG_SECONDS)
    try:
        connection.request(method, path, headers={name.replace("_", "-"): value for name, value in headers.items()})
        response = connection.getresponse()
        return Response(response.status, dict(response.headers), response.read())
    finally:
        connection.close()


@contextmanager
def running(run: Callable[[threading.Event], None]) -> Iterator[None]:
    """Run a server loop in a thread."""
    stop = threading.Event()
    thread = threading.Thread(target=run, args=(stop,))
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(HANG_SECONDS)
        assert not thread.is_alive()
