"""HTTP client for scrapes, webhooks and stores: urllib3 with a deadline for the whole response."""

import io
import logging
import re
import socket
import ssl
import threading
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from contextvars import ContextVar
from http.client import HTTPException, HTTPResponse, IncompleteRead
from typing import Any, Final

from urllib3 import BaseHTTPResponse
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.exceptions import HTTPError, ProtocolError

from advisor.sources.net.http_url import HttpUrl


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

# urllib3's warning about malformed headers contains the URL, which may be a secret.
logging.getLogger("urllib3.connection").addFilter(lambda record: record.levelno > logging.WARNING)


class BodyError(OSError):
    """An unusable body; ``again`` if a retry may help, ``too_much`` if a smaller request may."""

    def __init__(self, text: str, *, again: bool = False, too_much: bool = False) -> None:
        super().__init__(text)
        self.text = text
        self.again = again
        self.too_much = too_much


class Deadline:
    """Time limits of a request: its total duration, and the longest wait for the next bytes."""

    def __init__(self, monotonic: Callable[[], float], seconds: float, silence_seconds: float) -> None:
        self.seconds = seconds
        self.silence_seconds = silence_seconds
        self._monotonic = monotonic
        self._end = monotonic() + seconds
        self._lock = threading.Lock()
        self._connection: socket.socket | None = None
        self._ended = False

    @property
    def passed(self) -> bool:
        """Whether the time is up or the request was aborted."""
        return self._ended or self._monotonic() >= self._end

    def patience(self) -> float:
        """Return the seconds to wait for the next piece, or raise a TimeoutError."""
        left = self._end - self._monotonic()
        if self._ended or left <= 0.0:
            raise TimeoutError
        return min(self.silence_seconds, left)

    def attach(self, connection: socket.socket) -> None:
        """Set the connection that the request uses."""
        with self._lock:
            self._connection = connection
        if self._ended:
            self.end()

    def end(self) -> None:
        """Abort the request, from any thread."""
        with self._lock:
            self._ended = True
            if self._connection is not None:
                with suppress(OSError):
                    self._connection.shutdown(socket.SHUT_RDWR)


DEADLINE: Final[ContextVar[Deadline]] = ContextVar("deadline")
"""The deadline of this thread's request; set before it is sent."""


class TimedResponse(HTTPResponse):
    """A response whose headers and body must arrive before the request's deadline."""

    def __init__(self, sock: socket.socket, *args: Any, **kwargs: Any) -> None:
        super().__init__(sock, *args, **kwargs)
        deadline = DEADLINE.get()
        deadline.attach(sock)
        self.fp = io.BufferedReader(TimedReader(self.fp.detach(), sock, deadline.patience))


class Connection(HTTPConnection):
    """An HTTP connection whose responses are bound by the deadline."""

    response_class: type[HTTPResponse] = TimedResponse


class TlsConnection(HTTPSConnection):
    """Like `Connection`, over TLS; the context decides how certificates are checked."""

    response_class: type[HTTPResponse] = TimedResponse

    def connect(self) -> None:
        """Connect, without urllib3's warning if the user has disabled certificate checks."""
        super().connect()
        self.is_verified = True

    def request(self, *args: Any, **more: Any) -> None:
        """Send a request; if the server closes the connection meanwhile, reading the response reports why."""
        with suppress(ssl.SSLEOFError):
            super().request(*args, **more)


@contextmanager
def send_request(
    method: str,
    url: HttpUrl,
    headers: Mapping[str, str],
    deadline: Deadline,
    *,
    tls: ssl.SSLContext | None = None,
    body: bytes | None = None,
) -> Iterator[BaseHTTPResponse]:
    """Send one request over a new connection, without a proxy; yield the response with its body unread.

    Raises:
        OSError: the connection fails, or a TimeoutError at the deadline; also while the body is read.
        HTTPException: the response is not valid HTTP.
    """
    seconds = deadline.patience()
    connection = (
        Connection(url.host, url.port, timeout=seconds)
        if url.scheme == "http"
        else TlsConnection(url.host, url.port, timeout=seconds, ssl_context=tls or ssl.create_default_context())
    )
    token = DEADLINE.set(deadline)
    try:
        with closing(connection):
            connection.request(method, url.request_target, body, headers, preload_content=False)
            with closing(connection.getresponse()) as response:
                yield response
    except HTTPError as error:
        # urllib3's own message contains addresses.
        cause = error.__cause__
        raise (cause if isinstance(cause, OSError | HTTPException) else HTTPException(type(error).__name__)) from None
    finally:
        DEADLINE.reset(token)


def read_body_pieces(response: BaseHTTPResponse) -> Iterator[bytes]:
    """Read a body as it was sent; a BodyError if bytes are missing."""
    try:
        yield from response.stream(_CHUNK_BYTES, decode_content=False)
    except ProtocolError as error:
        inner = next((argument for argument in error.args if isinstance(argument, IncompleteRead)), None)
        if inner is None or not inner.expected:
            raise
        raise BodyError(f"the answer is cut off: {inner.expected} bytes are missing", again=True) from error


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
