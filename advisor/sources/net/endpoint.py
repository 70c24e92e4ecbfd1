"""One GET of one ``/metrics`` endpoint, bounded in time and size, over HTTP or HTTPS.

Like a scraper in the cluster, it uses no proxy. Redirects are followed on the same host only, so that
credentials go nowhere else.
"""

import re
import ssl
import time
import zlib
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from http.client import HTTPException
from pathlib import Path

from advisor.errors import InputNotFoundError
from advisor.sources.net.http_client import (
    REDIRECTS,
    BodyError,
    Deadline,
    decompress,
    read_body_pieces,
    send_request,
)
from advisor.sources.net.http_url import ForeignRedirectError, HttpUrl, resolve_redirect
from advisor.sources.text.user_text import decode_text

LARGEST_BODY_BYTES = 64 << 20
_MAX_REDIRECTS = 3
_OK = 200
_ACCEPT = "application/openmetrics-text;version=1.0.0;q=0.8,text/plain;version=0.0.4;q=1,*/*;q=0.1"
OPENMETRICS = "application/openmetrics-text"
_TYPES = ("", "text/plain", OPENMETRICS)
_TOKEN = re.compile(r"[!-~]+")
_HEADER_NAME = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")
_HEADER_VALUE = re.compile(r"[ -~]*")
_LARGEST_TOKEN_BYTES = 1 << 16
_LONGEST_REASON = 200
_UNREACHED = "check that it runs, and its port; to reach one in a cluster: kubectl port-forward"
_HINTS = {
    401: "give a token with --bearer-token-file, or a --header",
    403: "give a token with --bearer-token-file that may read this, or a --header",
}
_UNPRINTABLE = re.compile(r"[^ -~]+")


class ScrapeFailedError(Exception):
    """A scrape failed; ``hint`` says what to do, or is "" if that is unknown."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.hint = hint


@dataclass(frozen=True, slots=True)
class Endpoint:
    """An address to scrape; ``instance`` is the label value that identifies it."""

    scheme: str
    host: str
    port: int
    path: str
    instance: str

    @classmethod
    def parse(cls, url: str) -> "Endpoint":
        """Parse a URL, whose path defaults to ``/metrics``; a ValueError if it is invalid or has a user."""
        parts = HttpUrl.parse(url)
        if parts.user is not None:
            raise ValueError("a user or password does not belong in a URL; use --header or --bearer-token-file")
        path = (parts.path if parts.path not in ("", "/") else "/metrics") + (f"?{parts.query}" if parts.query else "")
        return cls(parts.scheme, parts.host, parts.port, path, parts.instance)

    @property
    def url(self) -> str:
        """The URL without its query, for messages."""
        return self.request_url.partition("?")[0]

    @property
    def request_url(self) -> str:
        """The whole URL."""
        return f"{self.scheme}://{self.instance.partition('/')[0]}{self.path}"

    def redirect(self, location: str) -> "Endpoint":
        """Return where a redirect leads; a ScrapeFailedError if it is not followed."""
        try:
            return Endpoint.parse(resolve_redirect(self.request_url, location))
        except ForeignRedirectError as error:
            if error.url is None:
                raise ScrapeFailedError(f"redirects to {error}") from None
            where = error.url.instance
            raise ScrapeFailedError(f"redirects to {where}, which is not followed: only the same host is") from None


@dataclass(frozen=True)
class Access:
    """Headers, token and TLS settings; the token is read for each scrape, as mounted tokens are rotated."""

    headers: dict[str, str] = field(default_factory=dict)
    token_file: Path | None = None
    tls: ssl.SSLContext | None = None

    @staticmethod
    def header(text: str) -> tuple[str, str]:
        """Return name and value of ``Name: value``, or raise a ValueError."""
        name, colon, value = text.partition(":")
        if not colon or not _HEADER_NAME.fullmatch(name) or not _HEADER_VALUE.fullmatch(value):
            raise ValueError("expected 'Name: value'")
        return name, value.strip()

    def all_headers(self) -> dict[str, str]:
        """Return every header of one request; a ScrapeFailedError without a readable token."""
        headers = {"Accept": _ACCEPT, "Accept-Encoding": "gzip", "User-Agent": "kuberay-advisor", "Connection": "close"}
        if self.token_file is not None:
            headers["Authorization"] = f"Bearer {_token(self.token_file)}"
        return headers | self.headers


def _token(path: Path) -> str:
    try:
        with path.open("rb") as file:
            token = decode_text(file.read(_LARGEST_TOKEN_BYTES)).strip()
    except OSError as error:
        raise ScrapeFailedError(f"the token file cannot be read: {error.strerror}") from error
    if not _TOKEN.fullmatch(token):
        raise ScrapeFailedError("the token file holds no token of one line of ASCII")
    return token


def tls_context(ca_file: Path | None, *, insecure: bool) -> ssl.SSLContext:
    """Return a TLS context that trusts the system's CAs or a custom CA, or checks nothing."""
    try:
        context = ssl.create_default_context(cafile=ca_file)
    except OSError as error:
        raise InputNotFoundError(
            f"holds no certificate that can be read: {error.strerror or error}",
            where=str(ca_file),
            hint="give a PEM file with the certificate of the authority",
        ) from error
    if insecure:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context


def fetch(
    endpoint: Endpoint,
    access: Access,
    seconds: float,
    receive: Callable[[bytes], object],
    types: Collection[str] = _TYPES,
) -> str:
    """Send a GET, pass the body in pieces to ``receive``, and return the content type, one of ``types``.

    A ScrapeFailedError is raised unless a complete response with status 200 and at most 64 MiB arrives in time.
    """
    deadline = Deadline(time.monotonic, seconds, seconds)
    try:
        for _ in range(_MAX_REDIRECTS + 1):
            answer = _get(endpoint, access, deadline, receive, types)
            if isinstance(answer, str):
                return answer
            endpoint = answer
    except (OSError, HTTPException, zlib.error) as error:
        raise _explain_failure(error, seconds) from error
    raise ScrapeFailedError("too many redirects")


def _explain_failure(error: Exception, seconds: float) -> ScrapeFailedError:
    """Describe a connection or response error for the user."""
    match error:
        case TimeoutError():
            return ScrapeFailedError(f"no whole answer within {seconds:g} s")
        case BodyError():
            return ScrapeFailedError(_plain(error.text))
        case zlib.error():
            return ScrapeFailedError("the compressed answer is damaged")
        case HTTPException() if not isinstance(error, OSError):
            return ScrapeFailedError(f"no HTTP answer that can be read: {_plain(repr(error))}")
        case ssl.SSLCertVerificationError():
            return ScrapeFailedError(
                f"the certificate is not trusted: {_plain(error.verify_message)}",
                "give the certificate of its authority with --ca-file",
            )
        case ssl.SSLError(reason="WRONG_VERSION_NUMBER"):
            return ScrapeFailedError("what answers there speaks no TLS", "is it http://")
    text = getattr(error, "strerror", None) or str(error)
    return ScrapeFailedError(_plain(text), _UNREACHED if isinstance(error, ConnectionRefusedError) else "")


def _get(
    endpoint: Endpoint,
    access: Access,
    deadline: Deadline,
    receive: Callable[[bytes], object],
    types: Collection[str],
) -> "str | Endpoint":
    """Send one request; return the content type, or the target of a redirect."""
    headers = access.all_headers()
    with send_request("GET", HttpUrl.parse(endpoint.request_url), headers, deadline, tls=access.tls) as response:
        if response.status in REDIRECTS:
            return endpoint.redirect(response.headers.get("Location", ""))
        if response.status != _OK:
            reason = _plain(response.reason or "")
            raise ScrapeFailedError(f"status {response.status} {reason}".rstrip(), _HINTS.get(response.status, ""))
        kind = response.headers.get("Content-Type", "").partition(";")[0].strip().lower()
        if kind not in types:
            raise _wrong_type(kind, "metrics as text" if types is _TYPES else " or ".join(types))
        encoding = response.headers.get("Content-Encoding", "")
        total_bytes = 0
        for piece in decompress(read_body_pieces(response), encoding):
            total_bytes += len(piece)
            if total_bytes > LARGEST_BODY_BYTES:
                raise ScrapeFailedError(f"the answer is larger than {LARGEST_BODY_BYTES >> 20} MiB")
            receive(piece)
        return kind


def _wrong_type(kind: str, wanted: str) -> ScrapeFailedError:
    if kind == "text/html":
        return ScrapeFailedError(
            f"an HTML page came in place of {wanted}",
            "check the path, and give credentials that work without a browser",
        )
    has = f"the content type is {_plain(kind)}, which" if kind else "the answer has no content type, so it"
    return ScrapeFailedError(f"{has} is not {wanted}")


def _plain(text: str) -> str:
    """Return a server's text as one short line of printable ASCII."""
    return _UNPRINTABLE.sub(" ", text)[:_LONGEST_REASON].strip()
