"""Connections to a store, with custom TLS and the environment's proxies, and reading of response bodies."""

import ssl
import threading
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, Final

from requests import PreparedRequest, Response
from requests.adapters import HTTPAdapter
from requests.utils import get_environ_proxies
from urllib3.connectionpool import HTTPConnectionPool, HTTPSConnectionPool
from urllib3.exceptions import ProtocolError

from advisor.sources.net.http_client import BodyError, Connection, TlsConnection, decompress, read_body_pieces
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.request_cost import Cost
from advisor.sources.prometheus.http.tls import Trust

if TYPE_CHECKING:
    from urllib3._base_connection import BaseHTTPConnection, BaseHTTPSConnection


class _Pool(HTTPConnectionPool):
    ConnectionCls: "type[BaseHTTPConnection]" = Connection


class _TlsPool(HTTPSConnectionPool):
    ConnectionCls: "type[BaseHTTPSConnection]" = TlsConnection


_POOLS: Final = {"http": _Pool, "https": _TlsPool}


class _Adapter(HTTPAdapter):
    """Uses one TLS context in place of the defaults of requests."""

    def __init__(self, context: ssl.SSLContext | None, connections: int) -> None:
        self._context = context
        super().__init__(pool_connections=2, pool_maxsize=connections, max_retries=0)

    def init_poolmanager(self, connections: int, maxsize: int, block: bool = False, **more: Any) -> None:
        super().init_poolmanager(connections, maxsize, block, ssl_context=self._context, **more)
        self.poolmanager.pool_classes_by_scheme = dict(_POOLS)

    def proxy_manager_for(self, proxy: str, **more: Any) -> Any:
        manager = super().proxy_manager_for(proxy, ssl_context=self._context, **more)
        manager.pool_classes_by_scheme = dict(_POOLS)
        return manager

    def cert_verify(self, conn: Any, url: str, verify: Any, cert: Any) -> None:
        """Do nothing: the context checks certificates."""

    def build_connection_pool_key_attributes(
        self,
        request: PreparedRequest,
        verify: Any,
        cert: Any = None,
    ) -> tuple[dict[str, Any], dict[str, Any]]:
        host, _ = super().build_connection_pool_key_attributes(request, verify, cert)
        return host, {}


class Transport:
    """Sends prepared requests over persistent connections, which are renewed when a certificate changes."""

    def __init__(self, trust: Trust, limits: Limits) -> None:
        self._trust = trust
        self._limits = limits
        self._lock = threading.Lock()
        self._plain = _Adapter(None, limits.in_flight)
        self._context: ssl.SSLContext | None = None
        self._secure = self._plain

    def send(self, request: PreparedRequest) -> Response:
        """Return the response, whose body is still to be read from ``raw``.

        Raises:
            RequestException, HTTPError or OSError: the request failed.
            StoreAccessError: a certificate file no longer exists.
        """
        url = request.url or ""
        adapter = self._for_tls() if url.startswith("https:") else self._plain
        timeout = (self._limits.connect_seconds, self._limits.silence_seconds)
        return adapter.send(request, stream=True, timeout=timeout, proxies=get_environ_proxies(url, no_proxy=None))

    def _for_tls(self) -> _Adapter:
        with self._lock:
            context = self._trust.context()
            if context is not self._context:
                if self._secure is not self._plain:
                    self._secure.close()
                self._context, self._secure = context, _Adapter(context, self._limits.in_flight)
            return self._secure

    def close(self) -> None:
        """Close all connections that are not in use."""
        with self._lock:
            self._plain.close()
            self._secure.close()


_MEBIBYTE: Final = 1 << 20


def read_body(response: Response, most: int, cost: Cost, now: Callable[[], float], *, cut: bool = False) -> bytearray:
    """Read and unpack a body of at most ``most`` bytes; ``cut`` truncates a larger one.

    Raises:
        BodyError: it is too large, incomplete, or has an encoding other than gzip.
        HTTPError, OSError or zlib.error: it cannot be read.
    """
    body = bytearray()
    pieces = decompress(_measure_pieces(response, cost, now), response.headers.get("Content-Encoding", ""))
    while True:
        begin, waited = now(), cost.wait_seconds
        piece = next(pieces, None)
        cost.parse_seconds += now() - begin - (cost.wait_seconds - waited)
        if piece is None:
            break
        body += piece
        if len(body) > most:
            if not cut:
                raise BodyError(f"the answer is larger than {most / _MEBIBYTE:g} MiB", too_much=True)
            del body[most:]
            break
    cost.body_bytes = len(body)
    return body


def _measure_pieces(response: Response, cost: Cost, now: Callable[[], float]) -> Iterator[bytes]:
    pieces = read_body_pieces(response.raw)
    while True:
        begin = now()
        try:
            piece = next(pieces, None)
        except ProtocolError as error:
            raise BodyError("the answer is cut off", again=True) from error
        cost.wait_seconds += now() - begin
        if piece is None:
            return
        cost.received_bytes += len(piece)
        yield piece
