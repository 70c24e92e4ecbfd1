"""Failures of requests to a store, described without secrets."""

import html
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

from advisor.errors import StoreAccessError, StoreAnswerError, StoreError, StoreQueryError, StoreUnreachableError
from advisor.sources.net.failures import Hints, explain_failure
from advisor.sources.net.http_client import LONGEST, make_plain
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.prometheus.http.credentials import SentHeaders
from advisor.sources.prometheus.http.response_envelope import Envelope, decode_envelope
from advisor.sources.text.json_text import JSON_ERRORS
from advisor.sources.text.masking import mask_secrets

OK: Final = 200
OVERLOADED: Final = frozenset({429, 502, 503, 504})
_TOO_MUCH_STATUSES: Final = (HTTPStatus.GATEWAY_TIMEOUT, HTTPStatus.REQUEST_ENTITY_TOO_LARGE)
_TITLE: Final = re.compile(rb"<title[^>]*>(.*?)</title>", re.DOTALL | re.IGNORECASE)
_SHOWN: Final = 200
_LONGEST_TITLE: Final = 80
_NO_API: Final = "check the path of the URL: it ends before /api/v1, Mimir's in /prometheus"
_TOO_MUCH: Final = re.compile(
    r"exceeded maximum resolution|too many (?:samples|points|chunks|series)|time(?:d )?out|deadline exceeded"
    r"|exceed(?:s|ed) (?:the )?(?:maximum|limit|aggregated|estimated|series|chunks?|samples|bytes)|exceeds the limit"
    r"|query hit the .*limit"
    r"|-search\.max|cannot select more than|not enough memory|resource ?exhausted|max-(?:total-)?query-length",
    re.IGNORECASE,
)
"""Messages with which stores refuse a query as too large.

Cortex, and Amazon's service that is built on it: cortexproject/cortex, pkg/frontend/transport/handler.go.
"""

_HINTS: Final = Hints(
    authority="give the certificate of its authority as the CA file",
    refused="check that the store runs, and its port",
    too_much="ask for a shorter time or fewer series",
)


@dataclass(frozen=True, slots=True)
class Failure:
    """Why a request failed, and whether to send it ``again``, perhaps only ``once``."""

    message: str
    hint: str = ""
    again: bool = False
    too_much: bool = False
    kind: type[StoreError] = StoreUnreachableError
    once: bool = False
    retry_after: float | None = None
    """Seconds that the store asks to wait."""
    status: int = 0
    error_type: str = ""

    def error(self, where: str, attempts: int) -> StoreError:
        """Return the exception to raise."""
        tried = f"after {attempts} attempts" if self.again and attempts > 1 else ""
        hint = "; ".join(part for part in (tried, self.hint) if part)
        error = self.kind(self.message, where=where, hint=hint, too_much=self.too_much)
        if isinstance(error, StoreAnswerError):
            error.status = self.status
        elif isinstance(error, StoreQueryError):
            error.error_type = self.error_type
        return error


def classify_exception(error: BaseException, deadline: Deadline, connect_seconds: float | None = None) -> Failure:
    """Classify an exception; ``connect_seconds`` replaces the deadline's."""
    deadline.connect_seconds = connect_seconds or deadline.connect_seconds
    failure = explain_failure(error, deadline, _HINTS)
    kind = StoreAnswerError if failure.has_answer else StoreUnreachableError
    return Failure(failure.message, failure.hint, failure.again, failure.too_much, kind)


@dataclass(frozen=True, slots=True)
class ReceivedResponse:
    """A response; ``method`` and ``sent`` are those of its request, ``clean`` removes secrets from a text."""

    method: str
    status: int
    reason: str
    headers: Mapping[str, str]
    body: bytearray
    sent: SentHeaders
    clean: Callable[[str], str]

    def format_text(self, text: str, longest: int = LONGEST) -> str:
        """Return a text of the response for display; secrets are removed first, as truncation could split one."""
        return make_plain(mask_secrets(self.clean(text)), longest)

    @property
    def quote(self) -> str:
        """Status and reason for messages."""
        return f"status {self.status} {self.format_text(self.reason)}".rstrip()

    @property
    def kind(self) -> str:
        """The content type without parameters."""
        return self.headers.get("Content-Type", "").partition(";")[0].strip().lower()

    @property
    def is_page(self) -> bool:
        """Whether it is HTML."""
        return self.kind in ("text/html", "application/xhtml+xml") or (
            not self.may_be_json and self.body.lstrip()[:1] == b"<"
        )

    @property
    def may_be_json(self) -> bool:
        """Whether the content type is JSON."""
        return self.kind.endswith(("/json", "+json"))


def classify_response(received: ReceivedResponse, purpose: str, credentials: str) -> Failure | None:
    """Return why a response has no API data; None if it seems to have some.

    ``credentials`` describes those that were sent.
    """
    if received.status != OK:
        return _classify_error_status(received, purpose, credentials)
    if received.is_page:
        return _classify_page(received)
    if received.kind and not received.may_be_json:
        return Failure(
            f"the content type is {received.format_text(received.kind)}, which is not JSON",
            _NO_API,
            kind=StoreAnswerError,
        )
    return None if received.body else Failure("the answer is empty", again=True, kind=StoreAnswerError)


def make_api_error(envelope: Envelope, received: ReceivedResponse, purpose: str) -> Failure:
    """Return the failure that the API reports."""
    status = received.status
    subject = f"the query for {purpose}" if purpose else "the request"
    text = received.format_text(envelope.error) or "no reason given"
    kind = received.format_text(envelope.errorType) or "error"
    timed_out = envelope.errorType == "timeout"
    return Failure(
        f"the store refuses {subject}: {kind}: {text}",
        # A retry would time out again.
        again=not timed_out and (status in OVERLOADED or status == HTTPStatus.INTERNAL_SERVER_ERROR),
        once=status == HTTPStatus.INTERNAL_SERVER_ERROR,
        too_much=timed_out or _TOO_MUCH.search(envelope.error) is not None,
        kind=StoreQueryError,
        error_type=envelope.errorType,
        status=status,
    )


def make_reading_error(error: Exception, received: ReceivedResponse) -> Failure:
    """Return why the data of a response cannot be read."""
    text = received.format_text(str(error))
    if "truncated" in text:
        return Failure("the answer is cut off: the JSON has no end", again=True, kind=StoreAnswerError)
    hint = "check that the address is that of Prometheus or a compatible store"
    return Failure(f"the answer is not that of the Prometheus API: {text}", hint, kind=StoreAnswerError)


def _classify_page(received: ReceivedResponse) -> Failure:
    title = _TITLE.search(received.body)
    text = html.unescape(title[1].decode("utf-8", "replace")) if title else ""
    text = received.format_text(text, _LONGEST_TITLE)
    named = f' titled "{text}"' if text else ""
    return Failure(
        f"an HTML page{named} came in place of data, as from a login",
        "check the URL, and give credentials that work without a browser",
        kind=StoreAnswerError,
    )


def _classify_error_status(received: ReceivedResponse, purpose: str, credentials: str) -> Failure:
    status = received.status
    if status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN):
        return _classify_access(received, credentials)
    with suppress(*JSON_ERRORS):
        envelope = decode_envelope(received.body)
        if envelope.status == "error":
            return make_api_error(envelope, received, purpose)
    if status == HTTPStatus.NOT_FOUND:
        return Failure(f"{received.quote}: no Prometheus API is there", _NO_API, kind=StoreAnswerError, status=status)
    overloaded = status in OVERLOADED
    excerpt = _excerpt(received)
    return Failure(
        f"{received.quote}{excerpt}",
        again=overloaded or status == HTTPStatus.INTERNAL_SERVER_ERROR,
        once=status == HTTPStatus.INTERNAL_SERVER_ERROR,
        # A proxy in front of the store timed out, or the store reports its limit in plain text.
        too_much=status in _TOO_MUCH_STATUSES or _TOO_MUCH.search(excerpt) is not None,
        kind=StoreUnreachableError if overloaded else StoreAnswerError,
        status=status,
    )


def _classify_access(received: ReceivedResponse, credentials: str) -> Failure:
    status = received.quote
    if not credentials:
        return Failure(
            f"{status}: the store needs credentials{_excerpt(received)}",
            "give a token (--bearer-token-file), a user with a password, a client certificate, or for Mimir a tenant",
            kind=StoreAccessError,
        )
    if received.status == HTTPStatus.FORBIDDEN:
        return Failure(
            f"{status}: {credentials} may not read here{_excerpt(received)}",
            "give its account permission to query",
            kind=StoreAccessError,
        )
    return Failure(
        f"{status}: {credentials} was refused{_excerpt(received)}",
        "check whether it has expired",
        kind=StoreAccessError,
    )


def _excerpt(received: ReceivedResponse) -> str:
    """Return the start of a text body; "" for an HTML page."""
    if received.is_page:
        return ""
    text = received.format_text(received.body.decode("utf-8", "replace"), _SHOWN)
    return f": {text}" if text else ""
