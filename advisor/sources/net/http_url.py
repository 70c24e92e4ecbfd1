"""Parsing of URLs that users give, and the rule for redirects."""

import re
from dataclasses import dataclass, field
from urllib.parse import unquote, urljoin, urlsplit

_PORTS = {"http": 80, "https": 443}
_PRINTABLE = re.compile(r"[!-~]+")
_HOST_AND_PORT = re.compile(r"[A-Za-z0-9.-]+:[0-9]+(/[A-Za-z0-9._/-]*)?")


@dataclass(frozen=True, slots=True)
class HttpUrl:
    """The parts of an http or https URL; a missing one is "" or None."""

    scheme: str  # http or https
    host: str  # without the brackets of IPv6
    given_port: int | None
    path: str
    query: str  # without its question mark
    fragment: str
    user: str | None
    password: str = field(repr=False)

    @classmethod
    def parse(cls, url: str) -> "HttpUrl":
        """Parse a URL, or raise a ValueError that does not quote it, since it may contain a password."""
        if not _PRINTABLE.fullmatch(url):
            raise ValueError("a URL has no spaces and only ASCII")
        parsed = cls._parse_parts(url)
        if parsed is None:
            raise ValueError("expected http://HOST[:PORT][/PATH] or https://HOST[:PORT][/PATH]")
        return parsed

    @classmethod
    def _parse_parts(cls, url: str) -> "HttpUrl | None":
        try:
            parts = urlsplit(url)
            port = parts.port
        except ValueError:
            # Python's own error would hold a part of the URL.
            return None
        if parts.scheme not in _PORTS or not parts.hostname:
            return None
        user = None if parts.username is None else unquote(parts.username)
        rest = (parts.path, parts.query, parts.fragment, user, unquote(parts.password or ""))
        return cls(parts.scheme, parts.hostname, port, *rest)

    @property
    def port(self) -> int:
        """The port to connect to."""
        return self.given_port or self.default_port

    @property
    def default_port(self) -> int:
        """The port of the scheme."""
        return _PORTS[self.scheme]

    @property
    def instance(self) -> str:
        """Host and port, as in Prometheus's label of this name."""
        return f"{self._bracketed_host}:{self.port}"

    @property
    def origin(self) -> str:
        """Scheme, host and port, the port only where the URL has one."""
        port = "" if self.given_port is None else f":{self.given_port}"
        return f"{self.scheme}://{self._bracketed_host}{port}"

    @property
    def request_target(self) -> str:
        """Path and query."""
        return (self.path or "/") + (f"?{self.query}" if self.query else "")

    @property
    def _bracketed_host(self) -> str:
        return f"[{self.host}]" if ":" in self.host else self.host


class ForeignRedirectError(Exception):
    """A redirect that is not followed; the message names its target, and ``url`` is None if that is invalid."""

    def __init__(self, url: HttpUrl | None) -> None:
        super().__init__("something that is no http or https URL" if url is None else url.origin)
        self.url = url


def resolve_redirect(url: str, location: str) -> str:
    """Return where a redirect leads, without a user.

    Credentials are for one host alone, so only the same host and port is followed, or the same host from http to https.
    Any other is a ForeignRedirectError.
    """
    origin, target = HttpUrl.parse(url), None
    try:
        target = HttpUrl.parse(urljoin(url, location)) if _PRINTABLE.fullmatch(location) else None
    except ValueError:
        pass
    if target is None:
        raise ForeignRedirectError(None)
    is_same = (target.scheme, target.port) == (origin.scheme, origin.port)
    is_upgrade = (origin.scheme, target.scheme) == ("http", "https")
    if target.host != origin.host or not (is_same or is_upgrade):
        raise ForeignRedirectError(target)
    return target.origin + target.request_target


def suggest_url(text: str) -> str:
    """Return a hint for ``HOST:PORT`` without a scheme; "" for other text, which may contain a password."""
    return f"did you mean http://{text}" if _HOST_AND_PORT.fullmatch(text) else ""
