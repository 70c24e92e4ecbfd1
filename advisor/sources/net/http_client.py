"""The HTTP client of scrapes, webhooks and stores: urllib3, with answers that end in time."""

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
    """Reads from a socket, each time for at most as long as ``patience`` says (seconds), or raises what that raises."""

    def __init__(self, raw: io.RawIOBase, connection: socket.socket, patience: Callable[[], float]) -> None:
        super().__init__()
        self._raw = raw
        self._connection = connection
        self._patience = patience

    def readable(self) -> bool:
        """As each reader says."""
        return True

    def readinto(self, buffer: "memoryview", /) -> int | None:  # type: ignore[override]
        """Read what is there, waiting until the deadline."""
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

# It warns of malformed headers with the URL, which may be a secret.
logging.getLogger("urllib3.connection").addFilter(lambda record: record.levelno > logging.WARNING)


class BodyError(OSError):
    """A body that is refused; ``again`` if another attempt may help, ``too_much`` if less at once."""

    def __init__(self, text: str, *, again: bool = False, too_much: bool = False) -> None:
        super().__init__(text)
        self.text = text
        self.again = again
        self.too_much = too_much


class Deadline:
    """The end of a request, and the longest silence before it, however slowly bytes come."""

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
        """Whether it is over."""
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
        """End the request now, from any thread."""
        with self._lock:
            self._ended = True
            if self._connection is not None:
                with suppress(OSError):
                    self._connection.shutdown(socket.SHUT_RDWR)


DEADLINE: Final[ContextVar[Deadline]] = ContextVar("deadline")
"""The deadline of this thread's request; set before it is sent."""


class TimedResponse(HTTPResponse):
    """An answer whose header and body come before the deadline of the request."""

    def __init__(self, sock: socket.socket, *args: Any, **kwargs: Any) -> None:
        super().__init__(sock, *args, **kwargs)
        deadline = DEADLINE.get()
        deadline.attach(sock)
        self.fp = io.BufferedReader(TimedReader(self.fp.detach(), sock, deadline.patience))


class Connection(HTTPConnection):
    """A connection whose answers keep the deadline."""

    response_class: type[HTTPResponse] = TimedResponse


class TlsConnection(HTTPSConnection):
    """The same over TLS, with certificates checked as the context says."""

    response_class: type[HTTPResponse] = TimedResponse

    def connect(self) -> None:
        """Connect without a warning where the user wants no check."""
        super().connect()
        self.is_verified = True

    def request(self, *args: Any, **more: Any) -> None:
        """Send a request; why the other side closed meanwhile, if it did, is read with the answer."""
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
    """Send one request over a connection of its own, without a proxy; yield the answer, its body still to be read.

    Raises:
        OSError: the connection fails, or a TimeoutError at the deadline; also while the body is read.
        HTTPException: the answer is no HTTP.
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
        # urllib3's own text holds addresses.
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
    """Unpack a body piece by piece, so that a small one cannot fill the memory.

    A damaged one is a zlib.error; one without an end, or packed in another way than gzip, a BodyError.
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
