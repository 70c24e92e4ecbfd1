"""Responses of the API server: streams, lines and errors."""

import contextlib
import selectors
import ssl
from collections.abc import Callable, Iterable, Iterator
from http import HTTPStatus
from typing import Final, Generic, NamedTuple, Self, TypeVar

import msgspec

from advisor.errors import InputError
from advisor.sources.net.backoff import retry_after_seconds
from advisor.sources.net.failures import FAILURES, Hints, explain_failure
from advisor.sources.net.http_client import limit_size, read_body
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.net.transport.response import BodyError, Response
from advisor.sources.text.json_text import JSON_ERRORS, decode_json
from advisor.sources.text.masking import mask_secrets

LONGEST_LINE_BYTES = 16 * 1024 * 1024
"""A line of a watch is one object, which etcd limits to about 1.5 MB."""

MAX_RESPONSE_BYTES = 64 * 1024 * 1024

Wait = Callable[[float], bool]
"""Sleeps for the given seconds or until a stop is requested; returns True after a stop."""

_T = TypeVar("_T")
Decode = Callable[[bytes | msgspec.Raw], _T | None]
"""Decodes one object; returns None if it is invalid or not wanted."""


class KubeError(InputError):
    """The API server does not respond, or refuses; ``status`` is 0 without a response."""

    def __init__(
        self, message: str, *, where: str = "", hint: str = "", status: int = 0, retry_after_seconds: float = 0.0
    ) -> None:
        super().__init__(message, where=where, hint=hint)
        self.status = status
        self.retry_after_seconds = retry_after_seconds


class SilenceError(KubeError):
    """No byte came within the timeout: the connection is lost, or there is nothing to send."""


def split_lines(chunks: Iterable[bytes]) -> Iterator[list[bytes]]:
    """Yield the new whole lines of a stream; an overlong one is a KubeError."""
    parts: list[bytes] = []
    size = 0
    for chunk in chunks:
        whole = chunk.split(b"\n")
        rest = whole.pop()
        if whole:
            whole[0] = b"".join((*parts, whole[0]))
            yield whole
            parts, size = [], 0
        parts.append(rest)
        size += len(rest)
        if size > LONGEST_LINE_BYTES:
            raise KubeError(f"a line is longer than {LONGEST_LINE_BYTES} bytes")


def read_bounded(chunks: Iterable[bytes], where: str) -> bytes:
    """Return a whole body; a KubeError if it is too large."""
    try:
        return b"".join(limit_size(chunks, MAX_RESPONSE_BYTES))
    except BodyError as error:
        raise KubeError(error.text, where=where) from error


_FAILURE_HINTS: Final = Hints(
    authority="check certificate-authority and tls-server-name in the kubeconfig",
    refused="check the kubeconfig's context and server",
    proxy="check proxy-url in the kubeconfig, HTTPS_PROXY and NO_PROXY",
)
_MAX_REASON_BYTES: Final = 64 * 1024
_HINTS: Final = {
    401: "the credentials are not accepted, or have expired",
    403: "the service account needs get, list and watch; the chart's ClusterRole has them",
}


class AnswerStream:
    """The body of one response; one thread reads it, and any may close it."""

    def __init__(self, response: Response, where: str) -> None:
        self._response = response
        self._where = where

    def __iter__(self) -> Iterator[bytes]:
        """Yield the bytes as they come, none after `close`; a KubeError if the connection is lost."""
        deadline = self._response.deadline
        try:
            yield from read_body(self._response)
        except FAILURES as error:
            if not deadline.is_aborted:
                raise make_failure("cut off", error, deadline, self._where) from error
        finally:
            self._response.close()

    def has_unread_bytes(self) -> bool:
        """Whether a read would not have to wait; any thread may ask."""
        with contextlib.suppress(OSError, ValueError), selectors.DefaultSelector() as selector:
            selector.register(self._response.connection, selectors.EVENT_READ)
            return bool(selector.select(0.0))
        return True  # it has been closed

    def close(self) -> None:
        """End the connection, which wakes a thread that waits for the next bytes; can be called again."""
        self._response.deadline.end()
        self._response.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._response.close()


def make_failure(what: str, error: Exception, deadline: Deadline, where: str) -> KubeError:
    """Convert an exception of a request to a KubeError."""
    if deadline.is_aborted:
        return KubeError(f"{what}: the client is closed", where=where)
    failure = explain_failure(error, deadline, _FAILURE_HINTS)
    # A certificate for another name is fixed in the kubeconfig, too.
    hint = _FAILURE_HINTS.authority if isinstance(error, ssl.SSLCertVerificationError) else failure.hint
    return (SilenceError if failure.is_silence else KubeError)(f"{what}: {failure.message}", where=where, hint=hint)


def make_error(answer: Response, where: str) -> KubeError:
    """Return the error that a response reports."""
    text = b""
    with contextlib.suppress(*FAILURES):
        for part in read_body(answer):
            text += part
            if len(text) > _MAX_REASON_BYTES:
                break
    status = answer.status
    message = _message(text) or answer.reason or "no reason is given"
    hint = _HINTS.get(status, "")
    if status == HTTPStatus.FORBIDDEN and "cannot impersonate" in message:
        # No request can succeed, and no rule for the requested resource would help: it counts as refused credentials.
        status, hint = HTTPStatus.UNAUTHORIZED, "your user needs the verb impersonate, or a kubeconfig without `as`"
    elif status == HTTPStatus.FORBIDDEN and where.endswith("/portforward"):
        hint = "a port-forward needs get and create on pods/portforward"
    return KubeError(
        f"{answer.status}: {message}",
        where=where,
        hint=hint,
        status=status,
        retry_after_seconds=retry_after_seconds(answer.headers.get("Retry-After")) or 0.0,
    )


def get_retry_pause_seconds(answer: Response) -> float | None:
    """Return the pause after which a refused request is to be sent again; None if it is not.

    A retry needs a status of 429 or 5xx, and Retry-After in seconds. Source: client-go, rest/with_retry.go.
    """
    is_transient = answer.status == HTTPStatus.TOO_MANY_REQUESTS or answer.status >= HTTPStatus.INTERNAL_SERVER_ERROR
    return retry_after_seconds(answer.headers.get("Retry-After")) if is_transient else None


class _ListMetadata(msgspec.Struct):
    version: str = msgspec.field(default="", name="resourceVersion")
    continue_token: str = msgspec.field(default="", name="continue")


class _List(msgspec.Struct):
    metadata: _ListMetadata
    items: list[msgspec.Raw] | None = None


class Page(NamedTuple, Generic[_T]):
    """One page of a list; its token is "" at the end of the list."""

    objects: list[_T]
    version: str
    continue_token: str


def decode_page(body: bytes, plural: str, decode: Decode[_T]) -> Page[_T]:
    """Decode one page without the objects that ``decode`` rejects; a KubeError if it is no list."""
    try:
        listed = msgspec.json.decode(body, type=_List)
    except JSON_ERRORS as error:
        raise KubeError(f"the response is no list of {plural}: {error}") from error
    objects = [obj for item in listed.items or () if (obj := decode(item)) is not None]
    return Page(objects, listed.metadata.version, listed.metadata.continue_token)


class Status(msgspec.Struct):
    """The API server's description of an error."""

    code: int = 0
    message: str = ""
    reason: str = ""


def _message(text: bytes) -> str:
    status = decode_json(text, Status)
    if status is not None:
        return mask_secrets(status.message)
    return " ".join(mask_secrets(text.decode("utf-8", "replace"))[:200].split())
