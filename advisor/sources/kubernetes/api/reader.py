"""Responses of the API server: streams, lines and errors."""

import contextlib
import importlib
import math
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from http import HTTPStatus
from typing import Any, Final, Self

import msgspec

from advisor.errors import InputError
from advisor.sources.net.backoff import retry_after_seconds

LONGEST_LINE_BYTES = 16 * 1024 * 1024
"""A line of a watch is one object, which etcd limits to about 1.5 MB."""

MAX_RESPONSE_BYTES = 64 * 1024 * 1024

Wait = Callable[[float], bool]
"""Sleeps for the given seconds or until a stop is requested; returns True after a stop."""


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


def read_bounded(chunks: Iterable[bytes], where: str, deadline: float = math.inf) -> bytes:
    """Return a whole body; a KubeError if it is too large, or incomplete at the monotonic deadline."""
    parts: list[bytes] = []
    size = 0
    for chunk in chunks:
        parts.append(chunk)
        size += len(chunk)
        if size > MAX_RESPONSE_BYTES:
            raise KubeError(f"the response is larger than {MAX_RESPONSE_BYTES} bytes", where=where)
        if time.monotonic() > deadline:
            raise SilenceError("cut off: timed out", where=where)
    return b"".join(parts)


_MAX_REASON_BYTES: Final = 64 * 1024
_HINTS: Final = {
    401: "the credentials are not accepted, or have expired",
    403: "the service account needs get, list and watch; the chart's ClusterRole has them",
}


class AnswerStream:
    """The body of one response; one thread reads it, and any may close it.

    ``network`` is the connection itself, for a response that switches protocols.
    """

    def __init__(
        self,
        answer: Any,
        failures: tuple[type[Exception], ...],
        where: str,
        forget: "Callable[[AnswerStream], None]",
    ) -> None:
        self._answer = answer
        self._failures = failures
        self._where = where
        self._forget = forget
        self._lock = threading.Lock()
        self.network = answer.extensions["network_stream"]
        self._socket: socket.socket | None = self.network.get_extra_info("socket")
        self._is_closed = False
        self._reader = threading.get_ident()

    def __iter__(self) -> Iterator[bytes]:
        """Yield the bytes as they come, none after `close`; a KubeError if the connection is lost."""
        self._reader = threading.get_ident()
        try:
            yield from self._answer.iter_bytes()
        except self._failures as error:
            if not self._is_closed:
                raise failure("cut off", error, self._where) from error
        finally:
            self._end()

    @property
    def status(self) -> int:
        """The HTTP status."""
        return int(self._answer.status_code)

    def close(self) -> None:
        """End the connection, which wakes a thread that waits for the next bytes; can be called again.

        Only the reading thread, at first the one that opened the stream, may close the socket: its number may be reused
        immediately, and a thread that still waits on it would wait for another file.
        """
        with self._lock:
            self._is_closed = True
            if self._socket is not None:
                # The base class's method: a TLS socket's own would drop its state while another thread reads.
                with contextlib.suppress(OSError):
                    socket.socket.shutdown(self._socket, socket.SHUT_RDWR)
        if self._reader == threading.get_ident():
            self._end()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._end()

    def _end(self) -> None:
        with self._lock:
            # Its connection may serve another request from now on.
            self._socket = None
        with contextlib.suppress(*self._failures):
            self._answer.close()
        self._forget(self)


def failure(what: str, error: Exception, where: str) -> KubeError:
    """Convert an exception of the HTTP library to a KubeError."""
    # Imported here, as it is optional; a failure shows that it is installed.
    is_silent = isinstance(error, importlib.import_module("httpx2").ReadTimeout)
    kind = SilenceError if is_silent else KubeError
    reason = str(error) or type(error).__name__
    hint = "check certificate-authority and tls-server-name in the kubeconfig" if "VERIFY_FAILED" in reason else ""
    return kind(f"{what}: {reason}", where=where, hint=hint)


def make_error(answer: Any, body: AnswerStream, where: str) -> KubeError:
    """Return the error that a response reports."""
    text = b""
    with contextlib.suppress(KubeError):
        for part in body:
            text += part
            if len(text) > _MAX_REASON_BYTES:
                break
    status: int = answer.status_code
    message = _message(text) or answer.reason_phrase or "no reason is given"
    hint = _HINTS.get(status, "")
    if status == HTTPStatus.FORBIDDEN and "cannot impersonate" in message:
        # No request can succeed, and no rule for the requested resource would help: it counts as refused credentials.
        status, hint = HTTPStatus.UNAUTHORIZED, "your user needs the verb impersonate, or a kubeconfig without `as`"
    elif status == HTTPStatus.FORBIDDEN and where.endswith("/portforward"):
        hint = "a port-forward needs get and create on pods/portforward"
    return KubeError(
        f"{answer.status_code}: {message}",
        where=where,
        hint=hint,
        status=status,
        retry_after_seconds=retry_after_seconds(answer.headers.get("Retry-After")) or 0.0,
    )


def get_retry_pause_seconds(answer: Any) -> float | None:
    """Return the pause after which a refused request is to be sent again; None if it is not.

    A retry needs a status of 429 or 5xx, and Retry-After in seconds. Source: client-go, rest/with_retry.go.
    """
    is_transient = answer.status_code == HTTPStatus.TOO_MANY_REQUESTS or answer.is_server_error
    return retry_after_seconds(answer.headers.get("Retry-After")) if is_transient else None


class Status(msgspec.Struct):
    """The API server's description of an error."""

    code: int = 0
    message: str = ""
    reason: str = ""


def _message(text: bytes) -> str:
    with contextlib.suppress(msgspec.DecodeError, UnicodeDecodeError):
        return msgspec.json.decode(text, type=Status).message
    return " ".join(text[:200].decode("utf-8", "replace").split())
