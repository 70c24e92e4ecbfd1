"""One GET of one ``/metrics`` endpoint, bounded in time and size, over HTTP or HTTPS.

Like a scraper in the cluster, it uses a proxy only if asked to. Redirects are followed on the same host only, so that
credentials go nowhere else.
"""

import re
import ssl
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from http import HTTPStatus
from pathlib import Path

from advisor.errors import InputNotFoundError
from advisor.sources.net.failures import FAILURES, Hints, explain_failure, is_unreachable
from advisor.sources.net.http_client import REDIRECTS, limit_size, make_plain, read_body, send_request
from advisor.sources.net.http_url import ForeignRedirectError, HttpUrl, resolve_redirect
from advisor.sources.net.tls import read_ca_file
from advisor.sources.net.transport.deadline import Deadline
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
_FAILURE_HINTS = Hints(
    authority="give the certificate of its authority with --ca-file",
    refused="check that it runs, and its port; to reach one in a cluster: kubectl port-forward",
)
_HINTS_WITHOUT_CREDENTIALS = {
    401: "give a token with --bearer-token-file, or a --header",
    403: "give a token with --bearer-token-file that may read this, or a --header",
}


class ScrapeFailedError(Exception):
    """A scrape failed; ``hint`` says what to do, or is "" if that is unknown; ``status`` is that of a refusal."""

    def __init__(
        self,
        message: str,
        hint: str = "",
        status: int | None = None,
        *,
        is_unreachable: bool = False,
        is_untrusted: bool = False,
    ) -> None:
        super().__init__(message)
        self.hint = hint
        self.status = status
        self.is_unreachable = is_unreachable
        self.is_untrusted = is_untrusted
        """Whether the server's certificate has failed the verification, or the CA file for that is unusable."""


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

    def with_address(self, address: str) -> "Endpoint":
        """Return the same port and path at an IP address."""
        host = f"[{address}]" if ":" in address else address
        return Endpoint(self.scheme, address, self.port, self.path, f"{host}:{self.port}")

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
class ScrapeAccess:
    """Headers, token, TLS and proxy; token and CA file are read for each scrape, as mounted ones are rotated."""

    headers: dict[str, str] = field(default_factory=dict)
    token_file: Path | None = None
    tls: ssl.SSLContext | None = None
    use_proxy: bool = False
    server_name: str = ""  # that the certificate must have, if it is not the URL's host
    ca_file: Path | None = None  # in place of `tls`

    def __post_init__(self) -> None:
        """Raise an InputNotFoundError if the CA file is unusable from the start."""
        if self.ca_file is not None:
            read_ca_file(self.ca_file)

    @staticmethod
    def header(text: str) -> tuple[str, str]:
        """Return name and value of ``Name: value``, or raise a ValueError."""
        name, colon, value = text.partition(":")
        if not colon or not _HEADER_NAME.fullmatch(name) or not _HEADER_VALUE.fullmatch(value):
            raise ValueError("expected 'Name: value'")
        return name, value.strip()

    def all_headers(self) -> dict[str, str]:
        """Return every header of one request; a ScrapeFailedError without a readable token."""
        headers = {"Accept": _ACCEPT, "Accept-Encoding": "gzip", "User-Agent": "kuberay-advisor"}
        if self.token_file is not None:
            headers["Authorization"] = f"Bearer {read_token(self.token_file)}"
        return headers | self.headers

    def load_tls(self) -> ssl.SSLContext | None:
        """Return the TLS context of one request; a ScrapeFailedError if the CA file has become unusable."""
        try:
            return self.tls if self.ca_file is None else read_ca_file(self.ca_file)
        except InputNotFoundError as error:
            raise ScrapeFailedError(f"the CA file {error.message}", is_untrusted=True) from error

    def describe_credentials(self) -> str:
        """Name the credentials that each request carries, without their value; "" if it carries none."""
        if any(name.lower() == "authorization" for name in self.headers):
            return "the header Authorization"
        return "" if self.token_file is None else f"the token in {self.token_file}"


def read_token(path: Path) -> str:
    """Return the bearer token in a file, or raise a ScrapeFailedError."""
    try:
        with path.open("rb") as file:
            token = decode_text(file.read(_LARGEST_TOKEN_BYTES)).strip()
    except OSError as error:
        raise ScrapeFailedError(f"the token file cannot be read: {error.strerror}") from error
    if not _TOKEN.fullmatch(token):
        raise ScrapeFailedError("the token file holds no token of one line of ASCII")
    return token


def fetch(
    endpoint: Endpoint,
    access: ScrapeAccess,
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
    except FAILURES as error:
        failure = explain_failure(error, deadline, _FAILURE_HINTS)
        raise ScrapeFailedError(
            failure.message,
            failure.hint,
            is_unreachable=is_unreachable(error),
            is_untrusted=isinstance(error, ssl.SSLCertVerificationError),
        ) from error
    raise ScrapeFailedError("too many redirects")


def _get(
    endpoint: Endpoint,
    access: ScrapeAccess,
    deadline: Deadline,
    receive: Callable[[bytes], object],
    types: Collection[str],
) -> "str | Endpoint":
    """Send one request; return the content type, or the target of a redirect."""
    url, headers = HttpUrl.parse(endpoint.request_url), access.all_headers()
    with send_request(
        "GET", url, headers, deadline, tls=access.load_tls(), use_proxy=access.use_proxy, server_name=access.server_name
    ) as response:
        if response.status in REDIRECTS:
            return endpoint.redirect(response.headers.get("Location", ""))
        if response.status != _OK:
            reason = make_plain(response.reason, _LONGEST_REASON)
            message = f"status {response.status} {reason}".rstrip()
            raise ScrapeFailedError(message, _make_status_hint(response.status, access), response.status)
        kind = response.headers.get("Content-Type", "").partition(";")[0].strip().lower()
        if kind not in types:
            raise _wrong_type(kind, "metrics as text" if types is _TYPES else " or ".join(types))
        for piece in limit_size(read_body(response), LARGEST_BODY_BYTES):
            receive(piece)
        return kind


def _make_status_hint(status: int, access: ScrapeAccess) -> str:
    """Return what to do about missing or refused credentials; "" for any other status."""
    credentials = access.describe_credentials()
    if not credentials:
        return _HINTS_WITHOUT_CREDENTIALS.get(status, "")
    if status == HTTPStatus.UNAUTHORIZED:
        return f"{credentials} was refused; check that it is the right one, and that it has not expired"
    if status == HTTPStatus.FORBIDDEN:
        return f"{credentials} may not read this; give its account the permission"
    return ""


def _wrong_type(kind: str, wanted: str) -> ScrapeFailedError:
    if kind == "text/html":
        return ScrapeFailedError(
            f"an HTML page came in place of {wanted}",
            "check the path, and give credentials that work without a browser",
        )
    has = (
        f"the content type is {make_plain(kind, _LONGEST_REASON)}, which"
        if kind
        else "the answer has no content type, so it"
    )
    return ScrapeFailedError(f"{has} is not {wanted}")
