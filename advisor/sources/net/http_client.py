"""The HTTP client of scrapes, stores, API servers and webhooks, with a deadline for the whole response."""

import io
import math
import re
import socket
import ssl
import threading
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPResponse, IncompleteRead
from typing import Final

from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.sockets import Route, open_socket, shut_down

Headers = Sequence[tuple[str, str | bytes]]


class TimedReader(io.RawIOBase):
    """Socket reader that calls ``patience`` for the timeout of each read, in seconds; its errors propagate."""

    def __init__(self, raw: io.RawIOBase, connection: socket.socket, patience: Callable[[], float]) -> None:
        super().__init__()
        self._raw = raw
        self._connection = connection
        self._patience = patience

    def readable(self) -> bool:
        """Return True."""
        return True

    def readinto(self, buffer: "memoryview", /) -> int | None:  # type: ignore[override]
        """Read the available bytes, waiting until the deadline."""
        self._connection.settimeout(self._patience())
        return self._raw.readinto(buffer)

    def close(self) -> None:
        """Close the socket's reader too."""
        self._raw.close()
        super().close()


REDIRECTS: Final = frozenset({301, 302, 303, 307, 308})
LONGEST: Final = 300
_UNPRINTABLE: Final = re.compile(r"[^ -~\u00a1-\uffff]+")
_CHUNK_BYTES: Final = 1 << 16
_GZIP: Final = zlib.MAX_WBITS | 16
_DIRECT: Final = Route()


class BodyError(OSError):
    """An unusable body; ``again`` if a retry may help, ``too_much`` if a smaller request may."""

    def __init__(self, text: str, *, again: bool = False, too_much: bool = False) -> None:
        super().__init__(text)
        self.text = text
        self.again = again
        self.too_much = too_much


class Deadline:
    """Time limits of a request: its total duration, the longest wait for the next bytes, and that for a connection."""

    def __init__(
        self, monotonic: Callable[[], float], seconds: float, silence_seconds: float, connect_seconds: float = math.inf
    ) -> None:
        self.seconds = seconds
        self.silence_seconds = silence_seconds
        self.connect_seconds = min(connect_seconds, silence_seconds)
        self.is_aborted = False
        self._monotonic = monotonic
        self._end = monotonic() + seconds
        self._lock = threading.RLock()
        self._connection: socket.socket | None = None

    @property
    def left_seconds(self) -> float:
        """The remaining time; none after an abort."""
        return 0.0 if self.is_aborted else self._end - self._monotonic()

    @property
    def passed(self) -> bool:
        """Whether the time is up or the request was aborted."""
        return self.left_seconds <= 0.0

    def patience(self) -> float:
        """Return the seconds to wait for the next piece, or raise a TimeoutError."""
        left = self.left_seconds
        if left <= 0.0:
            raise TimeoutError
        return min(self.silence_seconds, left)

    @contextmanager
    def pause(self) -> Iterator[None]:
        """Do not count the time of a block, such as a login."""
        begin = self._monotonic()
        yield
        self._end += self._monotonic() - begin

    def attach(self, connection: socket.socket | None) -> None:
        """Set the connection that the request uses; None before it is closed or serves another request."""
        with self._lock:
            self._connection = connection
        if self.is_aborted:
            self.end()

    def end(self) -> None:
        """Abort the request, from any thread."""
        with self._lock:
            self.is_aborted = True
            if self._connection is not None:
                shut_down(self._connection)


class Response(HTTPResponse):
    """A response that must arrive before a deadline; one thread reads it, and any may abort it."""

    def __init__(
        self, connection: socket.socket, method: str, deadline: Deadline, release: Callable[[bool], None]
    ) -> None:
        self.connection, self.deadline = connection, deadline
        self._release: Callable[[bool], None] | None = release  # takes whether the connection can be used again
        self._reading = threading.Lock()
        self._is_complete = False
        super().__init__(connection, method=method)
        self.fp = io.BufferedReader(TimedReader(self.fp.detach(), connection, deadline.patience))

    def read1(self, n: int = -1) -> bytes:
        """Return the next bytes of the body as they were sent, none at its end; a BodyError if it is cut off."""
        try:
            with self._reading:
                piece = super().read1(n)
        except IncompleteRead as error:
            raise _make_cut_error(self.chunk_left) from error
        if self.deadline.is_aborted:
            self.close()
            raise ConnectionAbortedError
        if not piece and self.length:
            raise _make_cut_error(self.length)
        self._is_complete = not piece
        return piece

    def close(self) -> None:
        """Give up the connection; while another thread reads, that one does, since the file's number may be reused."""
        if not self._reading.acquire(blocking=False):
            return
        try:
            release, self._release = self._release, None
            if release is not None:
                self.deadline.attach(None)
                super().close()
                release(self._is_complete and not self.will_close and not self.deadline.is_aborted)
        finally:
            self._reading.release()


def _make_cut_error(missing: int | None) -> BodyError:
    return BodyError(f"the answer is cut off{f': {missing} bytes are missing' if missing else ''}", again=True)


class HttpClient:
    """Sends requests from any threads, and keeps up to ``idle_connections`` open for later ones."""

    def __init__(self, idle_connections: int = 0) -> None:
        self._max_idle = idle_connections
        self._lock = threading.RLock()  # the garbage collector may close a response at any point
        self._idle: list[tuple[tuple[str, Route], socket.socket]] = []
        self._running: set[Deadline] = set()
        self.is_closed = False

    def send(
        self,
        method: str,
        url: HttpUrl,
        headers: Headers,
        deadline: Deadline,
        route: Route = _DIRECT,
        body: bytes | None = None,
    ) -> Response:
        """Return a response with its body unread, which the caller closes; no redirect is followed.

        Raises:
            OSError: the connection fails, or a TimeoutError at the deadline; also while the body is read.
            HTTPException: the response is not valid HTTP.
        """
        if self.is_closed:
            deadline.end()
        key, seconds = (url.origin, route), deadline.patience()
        connection = self._take_idle(key) or open_socket(url, route, min(seconds, deadline.connect_seconds))
        deadline.attach(connection)
        with self._lock:
            self._running.add(deadline)
        response = Response(
            connection, method, deadline, lambda is_idle: self._release(key, connection, deadline, is_idle=is_idle)
        )
        try:
            if self.is_closed:
                deadline.end()
            connection.settimeout(deadline.patience())
            # If the server closes the connection meanwhile, reading the response reports why.
            with suppress(ConnectionError, ssl.SSLEOFError):
                _write_request(connection, method, url, headers, route, body)
            response.begin()
            response.will_close |= ("Connection", "close") in headers
        except BaseException:
            response.close()
            raise
        return response

    def close(self) -> None:
        """Abort the requests of all threads, and close all connections; later requests fail."""
        with self._lock:
            self.is_closed = True
            running, idle, self._idle = list(self._running), self._idle, []
        for deadline in running:
            deadline.end()
        for _, connection in idle:
            connection.close()

    def _take_idle(self, key: tuple[str, Route]) -> socket.socket | None:
        while True:
            with self._lock:
                entry = next((entry for entry in reversed(self._idle) if entry[0] == key), None)
                if entry is None:
                    return None
                self._idle.remove(entry)
            connection = entry[1]
            # Only a connection with nothing to read, not even its end, is still open.
            with suppress(OSError):
                try:
                    connection.settimeout(0.0)
                    connection.recv(1)
                except (BlockingIOError, ssl.SSLWantReadError):
                    return connection
            connection.close()

    def _release(self, key: tuple[str, Route], connection: socket.socket, deadline: Deadline, *, is_idle: bool) -> None:
        with self._lock:
            self._running.discard(deadline)
            if is_idle and not self.is_closed:
                self._idle.append((key, connection))
                if len(self._idle) <= self._max_idle:
                    return
                _, connection = self._idle.pop(0)
        connection.close()


def _write_request(
    connection: socket.socket, method: str, url: HttpUrl, headers: Headers, route: Route, body: bytes | None
) -> None:
    writer = HTTPConnection(url.host, url.port)
    writer.sock, writer.default_port = connection, url.default_port
    target, names = url.request_target, {name.lower() for name, _ in headers}
    if route.proxy is not None and route.proxy.reads_requests_to(url):
        target, headers = url.origin + target, [*headers, *route.proxy.headers.items()]
    if body is not None and "content-length" not in names:
        headers = [*headers, ("Content-Length", str(len(body)))]
    writer.putrequest(method, target, skip_host="host" in names, skip_accept_encoding="accept-encoding" in names)
    for name, value in headers:
        writer.putheader(name, value)
    writer.endheaders(body)


@contextmanager
def send_request(
    method: str,
    url: HttpUrl,
    headers: Mapping[str, str],
    deadline: Deadline,
    *,
    tls: ssl.SSLContext | None = None,
    body: bytes | None = None,
) -> Iterator[Response]:
    """Send one request over a new connection, without a proxy; see `HttpClient.send`."""
    with closing(HttpClient().send(method, url, list(headers.items()), deadline, Route(tls), body)) as response:
        yield response


def read_body_pieces(response: io.BufferedIOBase) -> Iterator[bytes]:
    """Yield a body as it arrives, still compressed."""
    return iter(lambda: response.read1(_CHUNK_BYTES), b"")


def read_body(response: Response) -> Iterator[bytes]:
    """Yield a body as it arrives, decompressed."""
    return decompress(read_body_pieces(response), response.headers.get("Content-Encoding", ""))


def limit_size(pieces: Iterable[bytes], max_bytes: int) -> Iterator[bytes]:
    """Yield the pieces of a body; a BodyError as soon as it is too large."""
    total = 0
    for piece in pieces:
        total += len(piece)
        if total > max_bytes:
            raise BodyError(f"the answer is larger than {max_bytes / (1 << 20):g} MiB", too_much=True)
        yield piece


def decompress(pieces: Iterable[bytes], encoding: str) -> Iterator[bytes]:
    """Decompress a body piece by piece, so that a compression bomb cannot fill the memory.

    Damaged data raises a zlib.error; truncated data or an encoding other than gzip raises a BodyError.
    """
    encoding = encoding.strip().lower()
    if encoding in ("identity", ""):
        yield from pieces
        return
    if encoding not in ("gzip", "x-gzip"):
        raise BodyError(f"the content encoding is {make_plain(encoding)}, not gzip")
    decoder = zlib.decompressobj(_GZIP)
    for packed in pieces:
        data = packed
        while data and not decoder.eof:
            yield decoder.decompress(data, _CHUNK_BYTES)
            data = decoder.unconsumed_tail
    yield decoder.flush()
    if not decoder.eof:
        raise BodyError("the answer is cut off: the compressed data has no end", again=True)


def make_plain(text: str, longest: int = LONGEST) -> str:
    """Return a server's text on one line, cut to a length."""
    text = _UNPRINTABLE.sub(" ", text).strip()
    return text if len(text) <= longest else f"{text[:longest]}..."
