"""HTTP server with request limits.

The size, time and number of requests are limited. It accepts GET and HEAD, and one request per connection.

waitress does not fit: it does not limit the total time of a request, so a client that sends a byte now and then keeps
its connection, and a few clients that follow a stream would occupy its fixed number of threads.
"""

import errno
import io
import logging
import socket
import sys
import threading
import time
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import ClassVar, Final, cast

from advisor.sources.net.transport.deadline import Deadline, TimedReader

PLAIN_TYPE: Final = "text/plain; charset=utf-8"
_HEAD_SECONDS: Final = 5.0
"""Time limit for receiving a whole request, however slowly it arrives."""
_ANSWER_SECONDS: Final = 30.0
_LARGEST_HEAD_BYTES: Final = 16 << 10
_MAX_AT_ONCE: Final = 16
_POLL_SECONDS: Final = 0.25
_CHUNK_BYTES: Final = 64 << 10
_GZIP: Final = zlib.MAX_WBITS | 16
_GZIP_LEVEL: Final = 1
"""Fast rather than small, as responses mostly stay on one node."""
_METHODS: Final = ("GET", "HEAD")
_BUSY: Final = b"HTTP/1.0 503 Service Unavailable\r\nRetry-After: 1\r\nConnection: close\r\n\r\n"
_OUT_OF_FILES: Final = (errno.EMFILE, errno.ENFILE)
_LOG = logging.getLogger("advisor.sidecar.boundedserver")


class _Head(TimedReader):
    """Reads one request with limits for time and size."""

    def __init__(self, connection: socket.socket) -> None:
        deadline = Deadline(time.monotonic, _HEAD_SECONDS, _HEAD_SECONDS)
        raw = cast("io.RawIOBase", connection.makefile("rb", buffering=0))
        super().__init__(raw, connection, deadline.patience)
        self._left_bytes = _LARGEST_HEAD_BYTES

    @property
    def is_used_up(self) -> bool:
        """Whether the request is too large."""
        return self._left_bytes <= 0

    def readinto(self, buffer: "memoryview", /) -> int | None:  # type: ignore[override]
        """Read available bytes up to the limit."""
        count = super().readinto(memoryview(buffer)[: self._left_bytes])
        self._left_bytes -= count or 0
        return count


class Request(BaseHTTPRequestHandler):
    """The one request of a connection, with the methods to answer it."""

    server: "BoundedServer"  # type: ignore[mutable-override]
    timeout: ClassVar[float | None] = _HEAD_SECONDS
    # So that clients without a version get a status line too.
    default_request_version = "HTTP/1.0"

    def setup(self) -> None:
        """Limit the size and time of the request."""
        super().setup()
        self.rfile.close()
        self._head = _Head(self.connection)
        self.rfile = io.BufferedReader(self._head)

    def version_string(self) -> str:
        """Return the value of the header Server."""
        return "kuberay-advisor"

    def parse_request(self) -> bool:
        """Parse the request; send an error and return False if it is invalid."""
        if not super().parse_request():
            return False
        if self._head.is_used_up:
            self.send_error(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE)
            return False
        if self.command not in _METHODS:
            self.send_error(HTTPStatus.METHOD_NOT_ALLOWED)
            return False
        return True

    def do_HEAD(self) -> None:
        """Answer without a body."""
        self.do_GET()

    def do_GET(self) -> None:
        """Answer by path."""
        answer = self.server.answers.get(self.path.partition("?")[0])
        if answer is None:
            self.send_error(HTTPStatus.NOT_FOUND)
        else:
            answer(self)

    def send_error(self, code: int, message: str | None = None, explain: str | None = None) -> None:
        """Send an error as plain text that repeats nothing of the request."""
        status = HTTPStatus(code)
        self.send(f"{status.phrase}\n".encode(), PLAIN_TYPE, status)

    def send(self, body: bytes | Iterable[bytes], kind: str, status: HTTPStatus = HTTPStatus.OK) -> None:
        """Send a body, compressed if the client accepts it; an error truncates a generated one."""
        from prometheus_client.exposition import gzip_accepted  # slow to import

        is_packed = status == HTTPStatus.OK and gzip_accepted(self.headers.get("Accept-Encoding", ""))
        pieces = _gather((body,) if isinstance(body, bytes) else body)
        if is_packed:
            pieces = _compress(pieces)
        self.send_response(status)
        self.send_header("Content-Type", kind)
        if isinstance(body, bytes):
            whole = b"".join(pieces)
            pieces = iter((whole,))
            self.send_header("Content-Length", str(len(whole)))
        if is_packed:
            self.send_header("Content-Encoding", "gzip")
        if status == HTTPStatus.METHOD_NOT_ALLOWED:
            self.send_header("Allow", ", ".join(_METHODS))
        if status == HTTPStatus.UNAUTHORIZED:
            self.send_header("WWW-Authenticate", "Bearer")
        self.end_headers()
        if self.command == "HEAD":
            return
        deadline = Deadline(time.monotonic, _ANSWER_SECONDS, _ANSWER_SECONDS)
        for piece in pieces:
            for begin in range(0, len(piece), _CHUNK_BYTES):
                self.connection.settimeout(deadline.patience())
                self.wfile.write(piece[begin : begin + _CHUNK_BYTES])

    def stream(self, pieces: Iterable[bytes], kind: str) -> None:
        """Send each piece immediately; the time limit is for one piece, as the body may have no end."""
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", kind)
        self.end_headers()
        self.connection.settimeout(_ANSWER_SECONDS)
        for piece in () if self.command == "HEAD" else pieces:
            self.wfile.write(piece)

    def log_message(self, format: str, *args: object) -> None:
        """Log nothing for each request."""


def _gather(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Join small pieces to larger ones."""
    begun: list[bytes] = []
    size = 0
    for piece in pieces:
        begun.append(piece)
        size += len(piece)
        if size >= _CHUNK_BYTES:
            yield b"".join(begun)
            begun, size = [], 0
    yield b"".join(begun)


def _compress(pieces: Iterable[bytes]) -> Iterator[bytes]:
    packer = zlib.compressobj(_GZIP_LEVEL, wbits=_GZIP)
    for piece in pieces:
        yield packer.compress(piece)
    yield packer.flush()


Answer = Callable[[Request], None]
"""Answers the requests of one path."""


class BoundedServer(ThreadingHTTPServer):
    """HTTP server that listens immediately and serves in :meth:`serve`.

    Raises:
        OSError: the address is in use or not of this machine.
    """

    daemon_threads = True
    block_on_close = False
    request_queue_size = 64
    timeout: float | None = _POLL_SECONDS

    def __init__(self, host: str, port: int, answers: Mapping[str, Answer], max_connections: int | None = None) -> None:
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self.answers = answers
        self.failed = 0
        self._slots = threading.BoundedSemaphore(max_connections or _MAX_AT_ONCE)
        super().__init__((host, port), Request)

    @property
    def port(self) -> int:
        """Port on which it listens."""
        return int(self.server_address[1])

    def server_bind(self) -> None:
        """Bind the address without a reverse DNS lookup."""
        super(ThreadingHTTPServer, self).server_bind()

    def serve(self, stop: threading.Event) -> None:
        """Serve until ``stop`` is set; responses in progress continue in their threads."""
        while not stop.is_set():
            self.handle_request()
        self.server_close()

    def get_request(self) -> tuple[socket.socket, object]:
        """Accept the next connection."""
        try:
            return super().get_request()
        except OSError as error:
            if error.errno in _OUT_OF_FILES:
                # The connection stays in the backlog, and would be retried in a busy loop.
                time.sleep(_POLL_SECONDS)
            raise

    def process_request(self, request: socket.socket | tuple[bytes, socket.socket], client_address: object) -> None:
        """Handle a request in its own thread, or reject it if too many are in progress."""
        if not self._slots.acquire(blocking=False):
            if isinstance(request, socket.socket):
                request.settimeout(0.0)
                with suppress(OSError):
                    request.send(_BUSY)
            self.shutdown_request(request)
            return
        try:
            super().process_request(request, client_address)
        except RuntimeError:  # no thread could be started
            self._slots.release()
            raise

    def process_request_thread(
        self, request: socket.socket | tuple[bytes, socket.socket], client_address: object
    ) -> None:
        """Handle one connection in its thread."""
        try:
            super().process_request_thread(request, client_address)
        finally:
            self._slots.release()

    def handle_error(self, request: object, client_address: object) -> None:
        """Log an error, except for clients that disconnect or read too slowly."""
        if not isinstance(sys.exc_info()[1], (ConnectionError, TimeoutError)):
            self.failed += 1
            _LOG.exception("a request failed")
