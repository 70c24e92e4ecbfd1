"""Opens connections: directly, or through an HTTP, HTTPS or SOCKS5 proxy, and with TLS."""

import base64
import ipaddress
import socket
import ssl
from collections.abc import Mapping
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, replace
from http import HTTPStatus
from http.client import HTTPException, HTTPResponse
from typing import Final, cast

from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.tls import get_default_context

_SOCKS: Final = "socks5"
_SOCKS_PORT: Final = 1080


class ConnectTimeoutError(TimeoutError):
    """No connection, with its TLS handshake, was made in time."""


class ProxyError(OSError):
    """A proxy cannot be reached, or refuses; the cause says why."""


@dataclass(frozen=True, slots=True)
class Proxy:
    """A proxy's address, with its user."""

    url: HttpUrl

    @classmethod
    def parse(cls, text: str) -> "Proxy":
        """Parse a URL, whose scheme defaults to http; a ValueError that does not quote it if it is invalid."""
        scheme, _, rest = text.partition("://") if "://" in text else ("http", "", text)
        if scheme.lower() in (_SOCKS, "socks5h"):
            url = HttpUrl.parse(f"http://{rest}")
            return cls(replace(url, scheme=_SOCKS, given_port=url.given_port or _SOCKS_PORT))
        if scheme.lower() not in ("http", "https"):
            raise ValueError(f"it has the scheme {scheme}; use http, https or socks5")
        return cls(HttpUrl.parse(f"{scheme}://{rest}"))

    @property
    def headers(self) -> dict[str, str]:
        """The header with its user, if any."""
        user = self.url.user
        return {} if user is None else {"Proxy-Authorization": format_basic_authorization(user, self.url.password)}

    def reads_requests_to(self, url: HttpUrl) -> bool:
        """Whether it gets the request itself, instead of opening a tunnel."""
        return url.scheme == "http" and self.url.scheme != _SOCKS


@dataclass(frozen=True, slots=True)
class Route:
    """How a server is reached; a connection serves only requests with an equal route."""

    tls: ssl.SSLContext | None = None  # None trusts the system's CAs
    server_name: str = ""  # that the certificate must have, if it is not the URL's host
    proxy: Proxy | None = None
    proxy_tls: ssl.SSLContext | None = None


def format_basic_authorization(user: str, password: str) -> str:
    """Return the header value of basic authentication."""
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def find_proxy(server: HttpUrl, environ: Mapping[str, str]) -> Proxy | None:
    """Return the proxy that Go programs take from the environment (golang.org/x/net, http/httpproxy/proxy.go)."""
    name = f"{server.scheme.upper()}_PROXY"
    text = environ.get(name) or environ.get(name.lower())
    exemptions = environ.get("NO_PROXY") or environ.get("no_proxy") or ""
    patterns = ("127.0.0.0/8", "::1", *exemptions.lower().replace(" ", "").split(","))
    if not text or server.host == "localhost" or any(_is_exempt(server, pattern) for pattern in patterns):
        return None
    return Proxy.parse(text)


def _is_exempt(server: HttpUrl, pattern: str) -> bool:
    with suppress(ValueError):
        return ipaddress.ip_address(server.host) in ipaddress.ip_network(pattern, strict=False)
    host = pattern.removesuffix(f":{server.port}").strip("[]").removeprefix("*")
    return pattern == "*" or server.host == host or (bool(host) and server.host.endswith(f".{host.lstrip('.')}"))


def open_socket(url: HttpUrl, route: Route, seconds: float) -> socket.socket:
    """Return a connection for requests to a URL; each step may take ``seconds``. Failures are OSErrors."""
    if route.proxy is None:
        return _connect(url, route.tls, seconds, route.server_name)
    with ExitStack() as cleanup:
        try:
            connection = cleanup.enter_context(_connect(route.proxy.url, route.proxy_tls, seconds))
            if route.proxy.url.scheme == _SOCKS:
                _open_socks_tunnel(connection, route.proxy.url, url)
            elif not route.proxy.reads_requests_to(url):
                _open_http_tunnel(connection, route.proxy, url)
        except (OSError, HTTPException) as error:
            raise ProxyError from error
        connection = _start_tls(connection, url, route.tls, route.server_name)
        cleanup.pop_all()
        return connection


def _connect(url: HttpUrl, tls: ssl.SSLContext | None, seconds: float, server_name: str = "") -> socket.socket:
    try:
        connection = socket.create_connection((url.host, url.port), seconds)
    except TimeoutError as error:
        raise ConnectTimeoutError from error
    except UnicodeError as error:  # a name such as a..b
        raise socket.gaierror from error
    with suppress(OSError):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return _start_tls(connection, url, tls, server_name)


def _start_tls(connection: socket.socket, url: HttpUrl, tls: ssl.SSLContext | None, server_name: str) -> socket.socket:
    if url.scheme != "https":
        return connection
    context, name = tls or get_default_context(), (server_name or url.host).rstrip(".")
    try:
        if not isinstance(connection, ssl.SSLSocket):
            return context.wrap_socket(connection, server_hostname=name)
        # The ssl module has no socket for TLS inside TLS.
        from urllib3.util.ssltransport import SSLTransport

        return cast("socket.socket", SSLTransport(connection, context, name))
    except TimeoutError as error:
        raise ConnectTimeoutError from error


def shut_down(connection: socket.socket) -> None:
    """End a connection from any thread, which wakes the one that reads it."""
    # The base class's method: a TLS socket's own would drop its state while another thread reads.
    with suppress(OSError):
        socket.socket.shutdown(getattr(connection, "socket", connection), socket.SHUT_RDWR)


def _open_http_tunnel(connection: socket.socket, proxy: Proxy, url: HttpUrl) -> None:
    headers = "".join(f"{name}: {value}\r\n" for name, value in {"Host": url.instance, **proxy.headers}.items())
    connection.sendall(f"CONNECT {url.instance} HTTP/1.1\r\n{headers}\r\n".encode())
    with closing(HTTPResponse(connection, method="CONNECT")) as response:
        response.begin()
    if response.status != HTTPStatus.OK:
        raise OSError(0, f"it refuses the tunnel with status {response.status}")


def _open_socks_tunnel(connection: socket.socket, proxy: HttpUrl, url: HttpUrl) -> None:
    """Follow RFC 1928, and RFC 1929 for a user; the proxy resolves names."""

    def receive(size: int) -> bytes:
        data = b""
        while len(data) < size:
            if not (part := connection.recv(size - len(data))):
                raise ConnectionError
            data += part
        return data

    def pack(text: str) -> bytes:
        data = text.encode()[:255]
        return bytes([len(data)]) + data

    connection.sendall(b"\x05\x01\x00" if proxy.user is None else b"\x05\x02\x00\x02")
    refusal = receive(2)[1]
    if refusal == 2:
        connection.sendall(b"\x01" + pack(proxy.user or "") + pack(proxy.password))
        refusal = receive(2)[1]
    if refusal:
        raise OSError(0, "it needs another user or password")
    address = b"\x03" + pack(url.host)
    with suppress(ValueError):
        number = ipaddress.ip_address(url.host)
        address = {4: b"\x01", 6: b"\x04"}[number.version] + number.packed
    connection.sendall(b"\x05\x01\x00" + address + url.port.to_bytes(2))
    _, refusal, _, address_type = receive(4)
    if refusal:
        raise OSError(0, f"it refuses the tunnel with SOCKS reply {refusal}")
    receive(({1: 4, 4: 16}.get(address_type) or receive(1)[0]) + 2)
