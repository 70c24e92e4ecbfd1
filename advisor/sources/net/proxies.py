"""Proxies, and the one rule by which the environment selects them (docs/operations.md)."""

import base64
import ipaddress
import ssl
import string
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final
from urllib.parse import quote

from advisor.sources.net.http_url import HttpUrl

_SOCKS: Final = "socks5"
_SOCKS_PORT: Final = 1080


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
        user, at, address = rest.rpartition("@")
        # A password may have characters that a URL should have encoded.
        rest = quote(user, safe=string.punctuation, errors="surrogateescape") + at + address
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

    @property
    def is_socks(self) -> bool:
        """Whether it speaks SOCKS5 instead of HTTP."""
        return self.url.scheme == _SOCKS

    def reads_requests_to(self, url: HttpUrl) -> bool:
        """Whether it gets the request itself, instead of opening a tunnel."""
        return url.scheme == "http" and not self.is_socks


@dataclass(frozen=True, slots=True)
class Route:
    """How a server is reached; a connection serves only requests with an equal route."""

    tls: ssl.SSLContext | None = None  # None trusts the system's CAs
    server_name: str = ""  # that the certificate must have, if it is not the URL's host
    proxy: Proxy | None = None
    proxy_tls: ssl.SSLContext | None = None  # None follows from ``tls``, see `get_proxy_context`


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


def find_route(server: HttpUrl, tls: ssl.SSLContext | None, environ: Mapping[str, str]) -> Route:
    """Return the route through the proxy of the environment, if any; a ProxyError if its URL is invalid."""
    try:
        return Route(tls, proxy=find_proxy(server, environ))
    except ValueError as error:
        raise ProxyError from OSError(0, f"its URL cannot be used: {error}")


def _is_exempt(server: HttpUrl, pattern: str) -> bool:
    with suppress(ValueError):
        return ipaddress.ip_address(server.host) in ipaddress.ip_network(pattern, strict=False)
    host = pattern.removesuffix(f":{server.port}").strip("[]").removeprefix("*")
    return pattern == "*" or server.host == host or (bool(host) and server.host.endswith(f".{host.lstrip('.')}"))
