"""A webhook on loopback that records the notices it receives, and a notice to send to it."""

import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from advisor.model.finding import FindingCode, Severity
from advisor.service.state.notices import Notice, NoticeKind
from fakes.http.servers import serve_in_thread

SECRET = "T0-very-secret"
_LOOPBACK = "127.0.0.1"
Behaviour = Callable[["Receiver"], None]


class Receiver(BaseHTTPRequestHandler):
    """Records each request and responds with the server's behaviour."""

    server: "Hook"  # type: ignore[mutable-override]

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.received.append((self.path, self.headers["Content-Type"], json.loads(body)))
        self.server.behave(self)

    def log_message(self, format: str, *args: object) -> None:
        """Suppress request logging."""


class Hook(ThreadingHTTPServer):
    """A webhook server; ``released`` is set when the test ends."""

    daemon_threads = True
    block_on_close = False

    def __init__(self, behave: Behaviour, host: str = _LOOPBACK) -> None:
        self._host = host
        super().__init__((host, 0), Receiver)
        self.behave = behave
        self.received: list[tuple[str, str, Any]] = []
        self.released = threading.Event()

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignore errors from clients that disconnect."""

    @property
    def url(self) -> str:
        """The URL, which contains a secret as real webhook URLs do."""
        return f"http://{self._host}:{self.server_address[1]}/hooks/{SECRET}?key={SECRET}"


def statuses(*codes: int, **headers: str) -> Behaviour:
    """Respond with each status in turn, then repeat the last."""
    left = list(codes)

    def behave(receiver: Receiver) -> None:
        receiver.send_response(left.pop(0) if len(left) > 1 else left[0])
        for name, value in headers.items():
            receiver.send_header(name.replace("_", "-"), value)
        receiver.send_header("Content-Length", "0")
        receiver.end_headers()

    return behave


@contextmanager
def serve_webhook(behave: Behaviour, host: str = _LOOPBACK) -> Iterator[Hook]:
    """Run a webhook that answers each request with `behave`."""
    server = Hook(behave, host)
    with serve_in_thread(server, server.released):
        yield server


def notice(operator: str = "eu", kind: NoticeKind = NoticeKind.NEW, summary: str = "All are busy.") -> Notice:
    return Notice(
        operator=operator,
        kind=kind,
        code=FindingCode.WORKERS_SATURATED,
        severity=Severity.CRITICAL,
        title="All workers are busy",
        summary=summary,
        verdict="All workers are busy.",
        time=1000.0,
    )
