"""urllib3's connection pools, with a deadline in each step and the failures of the standard library."""

import http.client
import logging
import re
import socket
import ssl
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from http.client import HTTPException
from typing import TYPE_CHECKING, Any, Final

from urllib3 import (
    BaseHTTPResponse,
    HTTPConnectionPool,
    HTTPHeaderDict,
    HTTPResponse,
    HTTPSConnectionPool,
    ProxyManager,
)
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.exceptions import ClosedPoolError, HTTPError, LocationValueError
from urllib3.util.connection import create_connection

from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.proxies import ProxyError, Route
from advisor.sources.net.tls import get_default_context, get_proxy_context
from advisor.sources.net.transport.deadline import DEADLINE, ConnectTimeoutError, Deadline
from advisor.sources.net.transport.response import Response
from advisor.sources.net.transport.socks import open_socks_tunnel

if TYPE_CHECKING:
    from urllib3._base_connection import BaseHTTPConnection, BaseHTTPSConnection

_TUNNEL_REFUSAL: Final = re.compile(r"Tunnel connection failed: (\d+)")
"""http.client has a proxy's status only in the text of its error."""

# urllib3 logs URLs, and that of a webhook is a secret. Its lines about the requests of other code stay.
for _name in ("urllib3.connection", "urllib3.connectionpool", "urllib3.response"):
    logging.getLogger(_name).addFilter(lambda _record: DEADLINE.get(None) is None)


class _StaleConnectionError(ConnectionError):
    """A server closed a connection of earlier requests instead of responding."""


class Connection(HTTPConnection):
    """A connection whose every step is bound by `DEADLINE`; ``socks`` is the address of a SOCKS5 proxy."""

    response_class: type[http.client.HTTPResponse] = Response

    def __init__(self, *args: Any, socks: HttpUrl | None = None, **keywords: Any) -> None:
        super().__init__(*args, **keywords)
        self._socks = socks
        self._has_responded = False  # since it connected; only then can it be stale

    def connect(self) -> None:
        """Connect, with tunnel and TLS; a ProxyError if the proxy is at fault."""
        self._deadline = DEADLINE.get()
        self._has_responded = False
        # urllib3 knows this too, but forgets it when a failure closes the connection.
        self._is_at_proxy = self.proxy is not None or self._socks is not None
        try:
            with self._deadline.connecting(), ExitStack() as self._cleanup:
                super().connect()
        except (OSError, HTTPException, HTTPError) as error:
            cause = _find_cause(error)
            if self._is_at_proxy:
                raise ProxyError from _explain_proxy_failure(cause)
            if isinstance(cause, TimeoutError):
                raise ConnectTimeoutError from error
            raise

    def request(self, *args: Any, **keywords: Any) -> None:
        """Send a request; if the server closes the connection meanwhile, reading the response reports why."""
        self._deadline = DEADLINE.get()
        self.timeout = self._deadline.patience()
        with suppress(ssl.SSLEOFError):
            super().request(*args, **keywords)

    def getresponse(self) -> HTTPResponse:  # type: ignore[override]
        """Return the response once its headers have arrived."""
        try:
            response = super().getresponse()
        except (ConnectionError, ssl.SSLEOFError) as error:
            if self._has_responded and not self._deadline.is_aborted:
                raise _StaleConnectionError from error
            raise
        self._has_responded = True
        return response

    def _new_conn(self) -> socket.socket:
        self.timeout = self._deadline.patience()
        if self._socks is None:
            self.sock = super()._new_conn()
        else:
            self.sock = create_connection((self._socks.host, self._socks.port), self.timeout, None, self.socket_options)
        # TLS takes the socket's file away from it, so an abort of the handshake needs a duplicate.
        self._duplicate = self._cleanup.enter_context(self.sock.dup())
        self._cleanup.callback(self._deadline.attach, None)
        self._deadline.attach(self._duplicate)
        if self._socks is not None:
            open_socks_tunnel(self.sock, self._socks, self.host, self.port, self._deadline)
            self._is_at_proxy = False
        self.sock.settimeout(self._deadline.patience())
        return self.sock

    def _tunnel(self) -> None:
        super()._tunnel()
        self._is_at_proxy = False
        # The proxy's response has detached the connection from the deadline.
        self._deadline.attach(self._duplicate)
        self.sock.settimeout(self._deadline.patience())


class TlsConnection(Connection, HTTPSConnection):
    """Like `Connection`, over TLS; the context decides how certificates are checked."""

    def connect(self) -> None:
        """Connect, without urllib3's warning if the user has disabled certificate checks."""
        super().connect()
        self.is_verified = True

    def _connect_tls_proxy(self, hostname: str, sock: socket.socket) -> ssl.SSLSocket:
        outer = super()._connect_tls_proxy(hostname, sock)

        def receive(size: int) -> bytes:
            outer.settimeout(self._deadline.patience())
            return ssl.SSLSocket.recv(outer, size)

        # For TLS inside TLS, urllib3 receives until it has a whole record, with a new timeout for each byte.
        outer.recv = receive  # type: ignore[method-assign, assignment]
        return outer


class _PlainPool(HTTPConnectionPool):
    ConnectionCls: "type[BaseHTTPConnection]" = Connection


class _TlsPool(HTTPSConnectionPool):
    ConnectionCls: "type[BaseHTTPSConnection]" = TlsConnection


_POOL_CLASSES: Final[dict[str, type[HTTPConnectionPool]]] = {"http": _PlainPool, "https": _TlsPool}


class Pool:
    """The connections to one server by one route, of which up to ``size`` are kept."""

    def __init__(self, server: HttpUrl, route: Route, size: int) -> None:
        self.route = route
        try:
            self._pool = _make_pool(server, route, size)
        except LocationValueError as error:
            raise _find_cause(error) from None

    def send(
        self,
        method: str,
        url: HttpUrl,
        headers: Sequence[tuple[str, str | bytes]],
        body: bytes | None,
        deadline: Deadline,
    ) -> Response:
        """Return the response with its body unread; closing it gives the connection back."""
        is_forwarded = self.route.proxy is not None and self.route.proxy.reads_requests_to(url)
        target = url.origin + url.request_target if is_forwarded else url.request_target
        fields = HTTPHeaderDict()
        for name, value in headers:
            # http.client encodes a value in Latin-1 again.
            fields.add(name, value if isinstance(value, str) else value.decode("latin-1"))
        with _sending(deadline):
            lease = self._open(method, target, fields, body)

        def release(is_reusable: bool) -> None:
            with _sending(deadline):
                if is_reusable and fields.get("Connection") != "close":
                    lease.release_conn()
                else:
                    lease.close()

        # urllib3's wrapper would give the connection back as soon as the body ends, while an abort can still reach it.
        response = lease._original_response  # type: ignore[attr-defined]  # noqa: SLF001
        assert isinstance(response, Response)
        response.release = release
        return response

    def close(self) -> None:
        """Close the idle connections, and each other one when its response is closed."""
        self._pool.close()

    def _open(self, method: str, target: str, headers: HTTPHeaderDict, body: bytes | None) -> BaseHTTPResponse:
        # urllib3's retries cannot be limited to stale connections. This loop ends, since each round discards one.
        while True:
            try:
                return self._pool.urlopen(
                    method,
                    target,
                    body,
                    headers,
                    retries=False,
                    redirect=False,
                    assert_same_host=False,
                    preload_content=False,
                )
            except HTTPError as error:
                if not isinstance(cause := _find_cause(error), _StaleConnectionError):
                    raise cause from cause.__cause__


def _make_pool(server: HttpUrl, route: Route, size: int) -> HTTPConnectionPool:
    # The options turn Nagle's algorithm off, which urllib3 would leave on for a proxy.
    options: dict[str, Any] = {"maxsize": size, "socket_options": HTTPConnection.default_socket_options}
    if server.scheme == "https":
        tls = route.tls or get_default_context()
        options |= {"ssl_context": tls, "cert_reqs": tls.verify_mode, "server_hostname": route.server_name or None}
    proxy = route.proxy
    if proxy is None or proxy.is_socks:
        return _POOL_CLASSES[server.scheme](server.host, server.port, socks=proxy and proxy.url, **options)
    if proxy.url.scheme == "https":
        options["proxy_ssl_context"] = proxy_tls = route.proxy_tls or get_proxy_context(route.tls)
        options.setdefault("ssl_context", proxy_tls)
    manager = ProxyManager(proxy.url.origin, proxy_headers=proxy.headers, **options)
    manager.pool_classes_by_scheme = _POOL_CLASSES
    return manager.connection_from_url(server.origin)


@contextmanager
def _sending(deadline: Deadline) -> Iterator[None]:
    token = DEADLINE.set(deadline)
    try:
        yield
    finally:
        DEADLINE.reset(token)


def _find_cause(error: BaseException) -> BaseException:
    """Return the exception of the standard library that one of urllib3 stands for."""
    if not isinstance(error, HTTPError):
        return error
    if isinstance(error, LocationValueError):  # a name such as a..b
        return socket.gaierror()
    if isinstance(error, ClosedPoolError):
        return ConnectionAbortedError()
    wrapped = (cause for cause in (error.__cause__, *error.args) if isinstance(cause, BaseException))
    return _find_cause(next(wrapped, HTTPException()))


def _explain_proxy_failure(error: BaseException) -> BaseException:
    if refusal := _TUNNEL_REFUSAL.match(str(error)):
        return OSError(0, f"it refuses the tunnel with status {refusal[1]}")
    return ConnectTimeoutError() if isinstance(error, TimeoutError) else error
