"""Posts notices to a webhook, as JSON or in Slack's format.

The URL is a secret: it is read from its file for each notice, and no error or log shows anything of it.
"""

import os
import re
import socket
import ssl
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from http.client import HTTPException, HTTPResponse
from pathlib import Path
from typing import Final
from urllib.parse import unquote

import msgspec

from advisor.errors import OutputError
from advisor.report.rendering.markup import printable
from advisor.service.configuration.settings import NotificationSettings
from advisor.service.notifying.slack import MAX_NOTICES, make_slack_body
from advisor.service.state.notices import Notice
from advisor.sources.net.backoff import retry_after_seconds
from advisor.sources.net.failures import Hints, explain_failure
from advisor.sources.net.http_client import send_request
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.proxies import ProxyError, find_proxy
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.text.masking import mask_secrets

SCHEMA: Final = "kuberay-advisor/notices/v1"
_MAX_URL_BYTES: Final = 8192
_HEADERS: Final = {"Content-Type": "application/json", "User-Agent": "kuberay-advisor"}
_SUCCESS: Final = range(200, 300)
_RETRY_STATUSES: Final = frozenset({408, 425, 429, *range(500, 600)})
_GATEWAY_STATUSES: Final = (502, 504)
"""A gateway answers so whether or not the receiver has taken the request."""
_CONTENT_STATUSES: Final = (400, 413, 422)
"""The receiver refuses what was sent, and may take less of it."""
_MAX_BATCH: Final = 200
_MAX_REASON_BYTES: Final = 4096
_MAX_REASON_CHARACTERS: Final = 200
_URL_WORD: Final = re.compile(r"[^\W_]+")
_MIN_HIDDEN_PART: Final = 4
"""A shorter part of the URL is hidden only where it is a whole word."""

Body = Callable[[Sequence[Notice]], bytes]
"""Encodes notices as the body of one request."""


def make_json_body(notices: Sequence[Notice]) -> bytes:
    """Return ``{"schema": ..., "notices": [...]}``, each with the fields of `Notice`."""
    return msgspec.json.encode({"schema": SCHEMA, "notices": notices})


@dataclass(frozen=True, slots=True, kw_only=True)
class WebhookSettings:
    """One webhook; its URL is on the only line of a file.

    Each pause after a failed request is twice the one before, up to the longest, even if Retry-After is longer.
    """

    name: str
    url_file: Path
    body: Body = make_json_body
    use_proxy: bool = False
    timeout_seconds: float = 10.0
    first_pause_seconds: float = 1.0
    longest_pause_seconds: float = 60.0

    @property
    def max_notices(self) -> int:
        """The number of notices that one request can hold."""
        return MAX_NOTICES if self.body is make_slack_body else _MAX_BATCH


def make_webhooks(notify: NotificationSettings) -> tuple[WebhookSettings, ...]:
    """Return the configured webhooks."""
    named = (("webhook", notify.webhook_url_file, make_json_body), ("slack", notify.slack_url_file, make_slack_body))
    return tuple(
        WebhookSettings(name=name, url_file=file, body=body, use_proxy=notify.use_proxy)
        for name, file, body in named
        if file is not None
    )


class RequestFailedError(OutputError):
    """A request failed; the message shows nothing of the URL. A final failure is not worth a retry."""

    def __init__(
        self,
        message: str,
        *,
        is_final: bool = False,
        pause_seconds: float = 0.0,
        may_have_arrived: bool = False,
        is_about_content: bool = False,
    ) -> None:
        super().__init__(message)
        self.is_final = is_final
        self.is_about_content = is_about_content
        self.pause_seconds = pause_seconds
        self.may_have_arrived = may_have_arrived


def post_notices(settings: WebhookSettings, notices: Sequence[Notice]) -> None:
    """Send one request, or raise a RequestFailedError."""
    url = _read_url(settings.url_file)
    deadline = Deadline(time.monotonic, settings.timeout_seconds, settings.timeout_seconds)
    try:
        body = settings.body(notices)
        with send_request("POST", url, _HEADERS, deadline, body=body, use_proxy=settings.use_proxy) as response:
            status, retry_seconds = response.status, retry_after_seconds(response.headers.get("Retry-After")) or 0.0
            reason = _read_reason(response, url) if status in range(400, 500) else ""
    except ProxyError as error:
        failure = explain_failure(error, deadline, Hints(authority=""))
        raise RequestFailedError(f"{failure.message}; {failure.hint}") from None
    except OSError as error:
        is_unsent = isinstance(error, ConnectionRefusedError | socket.gaierror | ssl.SSLCertVerificationError)
        raise RequestFailedError(
            _describe_network_error(error, url, settings), may_have_arrived=not is_unsent
        ) from None
    except HTTPException as error:
        message = f"no HTTP answer that can be read: {type(error).__name__}"
        raise RequestFailedError(message, may_have_arrived=True) from None
    except Exception as error:  # noqa: BLE001 - no error may end the sending thread
        raise RequestFailedError(f"a fault of this program: {type(error).__name__}", is_final=True) from None
    if status not in _SUCCESS:
        detail = "; redirects are not followed" if status in range(300, 400) else reason and f": {reason}"
        raise RequestFailedError(
            f"status {status}{detail}",
            is_final=status not in _RETRY_STATUSES,
            pause_seconds=retry_seconds,
            may_have_arrived=status in _GATEWAY_STATUSES,
            is_about_content=status in _CONTENT_STATUSES,
        )


def _read_reason(response: HTTPResponse, url: HttpUrl) -> str:
    """Return the beginning of a refusal's text as one line, without the parts of the URL that it may repeat."""
    body = b""
    try:
        while len(body) < _MAX_REASON_BYTES and (piece := response.read1(_MAX_REASON_BYTES)):
            body += piece
    except (OSError, HTTPException):
        return ""
    secret = " ".join((url.host, url.path, url.query, url.user or "", url.password))
    parts = set(_URL_WORD.findall(f"{secret} {unquote(secret)}".lower()))

    def hide(found: re.Match[str]) -> str:
        word = found[0].lower()
        return (
            "*" if word in parts or any(part in word for part in parts if len(part) >= _MIN_HIDDEN_PART) else found[0]
        )

    words = _URL_WORD.sub(hide, mask_secrets(body.decode(errors="replace"))).split()
    whole_words = words if len(body) < _MAX_REASON_BYTES else words[:-1]
    return printable(" ".join(whole_words))[:_MAX_REASON_CHARACTERS]


def _describe_network_error(error: OSError, url: HttpUrl, settings: WebhookSettings) -> str:
    if isinstance(error, TimeoutError):
        text = f"no answer within {settings.timeout_seconds:g} s"
    else:
        # The message of a certificate error contains the host.
        reason = getattr(error, "reason", None) if isinstance(error, ssl.SSLError) else error.strerror
        text = f"no connection: {reason or type(error).__name__}"
    with suppress(ValueError):
        if not settings.use_proxy and find_proxy(url, os.environ) is not None:
            return f"{text}; to send through the proxy of the environment, set notify.use_proxy"
    return text


def _read_url(url_file: Path) -> HttpUrl:
    try:
        with url_file.open("rb") as file:
            text = file.read(_MAX_URL_BYTES + 1).strip().decode("ascii", "replace")
    except OSError as error:
        raise RequestFailedError(f"the file {url_file} cannot be read: {error.strerror}") from None
    if len(text) <= _MAX_URL_BYTES:
        with suppress(ValueError):
            return HttpUrl.parse(text)
    raise RequestFailedError(f"the file {url_file} holds no http or https URL on one line")
