"""The HTTP client of scrapes, stores, API servers and webhooks: urllib3, with limits of time and size."""

import io
import os
import re
import ssl
import threading
import weakref
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.proxies import Route, find_route
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.net.transport.response import BodyError, Response

if TYPE_CHECKING:
    from advisor.sources.net.transport.pools import Pool

Headers = Sequence[tuple[str, str | bytes]]

REDIRECTS: Final = frozenset({301, 302, 303, 307, 308})
LONGEST: Final = 300
_UNPRINTABLE: Final = re.compile(r"[^ -~\u00a1-\uffff]+")
_CHUNK_BYTES: Final = 1 << 16
_GZIP: Final = zlib.MAX_WBITS | 16
_GZIP_FIRST_BYTE: Final = b"\x1f"
_DIRECT: Final = Route()


class HttpClient:
    """Sends requests from any threads, and keeps up to ``idle_connections`` to each server for later ones.

    If a server closes such a connection instead of responding, the request is sent again. So a request that must not
    be repeated needs a client of its own, as in `send_request`.
    """

    def __init__(self, idle_connections: int = 1) -> None:
        self._max_idle = idle_connections
        self._lock = threading.Lock()
        self._pools: dict[str, Pool] = {}
        self._deadlines = weakref.WeakSet[Deadline]()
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
        # Imported here, since many commands load this module and send nothing.
        from advisor.sources.net.transport.pools import Pool

        with self._lock:
            if self.is_closed:
                deadline.end()
            self._deadlines.add(deadline)
            pool = self._pools.get(url.origin)
            if pool is None or pool.route != route:
                # After a change of certificates, the old pool closes itself when its last request has ended.
                pool = self._pools[url.origin] = Pool(url, route, self._max_idle)
        return pool.send(method, url, headers, body, deadline)

    def close(self) -> None:
        """Abort the requests of all threads, and close all connections; later requests fail."""
        with self._lock:
            self.is_closed = True
            deadlines, pools = list(self._deadlines), list(self._pools.values())
        for deadline in deadlines:
            deadline.end()
        for pool in pools:
            pool.close()


@contextmanager
def send_request(
    method: str,
    url: HttpUrl,
    headers: Mapping[str, str],
    deadline: Deadline,
    *,
    tls: ssl.SSLContext | None = None,
    body: bytes | None = None,
    use_proxy: bool = False,
    server_name: str = "",
) -> Iterator[Response]:
    """Send one request over a new connection, if asked through the environment's proxy; see `HttpClient.send`."""
    route = find_route(url, tls, os.environ) if use_proxy else Route(tls)
    route = replace(route, server_name=server_name)
    all_headers = list({"Connection": "close", **headers}.items())
    with closing(HttpClient().send(method, url, all_headers, deadline, route, body)) as response:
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
    urllib3's decoder would take truncated data for a whole body, and so a part of a scrape for all series.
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
        while data:
            if decoder.eof:
                # Further members may follow (RFC 1952, section 2.2); like gzip itself, ignore anything else.
                if not data.startswith(_GZIP_FIRST_BYTE):
                    break
                decoder = zlib.decompressobj(_GZIP)
            yield decoder.decompress(data, _CHUNK_BYTES)
            data = decoder.unused_data if decoder.eof else decoder.unconsumed_tail
    yield decoder.flush()
    if not decoder.eof:
        raise BodyError("the answer is cut off: the compressed data has no end", again=True)


def make_plain(text: str, longest: int = LONGEST) -> str:
    """Return a server's text on one line, cut to a length."""
    text = _UNPRINTABLE.sub(" ", text).strip()
    return text if len(text) <= longest else f"{text[:longest]}..."
