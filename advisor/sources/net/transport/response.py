"""The response that urllib3's connections create, bound by the deadline of its request."""

import io
import re
import socket
import threading
from collections.abc import Callable
from http.client import HTTPResponse, IncompleteRead
from typing import Any, Final, cast

from advisor.sources.net.transport.deadline import DEADLINE, TimedReader

_INTERIM_STATUS: Final = re.compile(rb"HTTP/\S+ +1(?!01)\d\d\b")
"""A 1xx status precedes the real response, except for 101 Switching Protocols (RFC 9110, section 15.2)."""
_CONTINUE: Final = b"HTTP/1.1 100 Continue\r\n"
_HEADER_BATCH_BYTES: Final = 4096
"""With the 100 lines that http.client accepts, this allows 400 KiB of headers."""


class BodyError(OSError):
    """An unusable body; ``again`` if a retry may help, ``too_much`` if a smaller request may."""

    def __init__(self, text: str, *, again: bool = False, too_much: bool = False) -> None:
        super().__init__(text)
        self.text = text
        self.again = again
        self.too_much = too_much


class Response(HTTPResponse):
    """A response that must arrive before a deadline; one thread reads it, and any may abort it.

    ``release`` is called once when it is closed, with whether the connection can serve another request.
    """

    def __init__(self, sock: socket.socket, *args: Any, **keywords: Any) -> None:
        self.connection = sock
        self.deadline = DEADLINE.get()
        self.release: Callable[[bool], None] | None = None
        self._reading = threading.Lock()
        self._is_complete = False
        super().__init__(sock, *args, **keywords)
        self.fp = io.BufferedReader(TimedReader(self.fp.detach(), sock, self.deadline.patience))
        self.deadline.attach(sock)

    def begin(self) -> None:
        """Read the status and the headers."""
        stream = self.fp
        self.fp = cast("io.BufferedReader", _HeadReader(stream))
        try:
            super().begin()
        finally:
            self.fp = stream

    def read1(self, n: int = -1) -> bytes:
        """Return the next bytes of the body as they were sent, none at its end; a BodyError if it is cut off."""
        try:
            with self._reading:
                piece = super().read1(n)
        except IncompleteRead as error:
            raise _make_cut_error(self.chunk_left) from error
        if self.deadline.is_aborted:
            self.close()
            raise ConnectionAbortedError
        if not piece and self.length:
            raise _make_cut_error(self.length)
        self._is_complete = not piece
        return piece

    def close(self) -> None:
        """Give up the connection; while another thread reads, that one does, since the file's number may be reused."""
        if self.closed or not self._reading.acquire(blocking=False):
            return
        try:
            self.deadline.attach(None)
            super().close()
            release, self.release = self.release, None
            if release is not None:
                release(self._is_complete and not self.will_close and not self.deadline.is_aborted)
        finally:
            self._reading.release()


def _make_cut_error(missing: int | None) -> BodyError:
    return BodyError(f"the answer is cut off{f': {missing} bytes are missing' if missing else ''}", again=True)


class _HeadReader:
    """Hands http.client the head of a response in a form that it accepts; urllib3 shares both of its limits.

    It skips no interim response but 100, so others, such as 103 Early Hints, get that status. And it refuses more than
    100 header lines, although an API server sends one for each warning, so several lines are handed over as one.
    """

    def __init__(self, stream: io.BufferedReader) -> None:
        self._stream = stream
        self._has_status = False

    def readline(self, size: int) -> bytes:
        line = self._stream.readline(size)
        if not self._has_status:
            self._has_status = True
            return _CONTINUE if _INTERIM_STATUS.match(line) else line
        if line in (b"\r\n", b"\n"):
            self._has_status = False
            return line
        while len(line) < _HEADER_BATCH_BYTES and self._stream.peek(1)[:1] not in (b"\r", b"\n", b""):
            line += self._stream.readline(size)
        return line

    def close(self) -> None:
        """Leave the stream open; the response closes it."""
