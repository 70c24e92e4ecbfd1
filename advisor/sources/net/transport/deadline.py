"""The time limits of a request, and its abort."""

import io
import math
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Final


class ConnectTimeoutError(TimeoutError):
    """No connection, with its tunnel and TLS handshake, was made in time."""


class Deadline:
    """Time limits of a request: its total duration, the longest wait for the next bytes, and that for a connection."""

    def __init__(
        self, monotonic: Callable[[], float], seconds: float, silence_seconds: float, connect_seconds: float = math.inf
    ) -> None:
        self.seconds = seconds
        self.silence_seconds = silence_seconds
        self.connect_seconds = min(connect_seconds, silence_seconds)
        self.is_aborted = False
        self._monotonic = monotonic
        self._end = monotonic() + seconds
        self._is_connecting = False
        self._lock = threading.RLock()
        self._connection: socket.socket | None = None

    @property
    def left_seconds(self) -> float:
        """The remaining time; none after an abort."""
        return 0.0 if self.is_aborted else self._end - self._monotonic()

    @property
    def passed(self) -> bool:
        """Whether the time is up or the request was aborted."""
        return self.left_seconds <= 0.0

    def patience(self) -> float:
        """Return the seconds to wait for the next piece, or raise a TimeoutError."""
        left = self.left_seconds
        if left <= 0.0:
            raise TimeoutError
        return min(self.connect_seconds if self._is_connecting else self.silence_seconds, left)

    @contextmanager
    def connecting(self) -> Iterator[None]:
        """Limit each wait of a block to the time for a connection."""
        self._is_connecting = True
        try:
            yield
        finally:
            self._is_connecting = False

    @contextmanager
    def pause(self) -> Iterator[None]:
        """Do not count the time of a block, such as a login."""
        begin = self._monotonic()
        yield
        self._end += self._monotonic() - begin

    def attach(self, connection: socket.socket | None) -> None:
        """Set the connection that the request uses; None before it is closed or serves another request."""
        with self._lock:
            self._connection = connection
        if self.is_aborted:
            self.end()

    def end(self) -> None:
        """Abort the request, from any thread."""
        with self._lock:
            self.is_aborted = True
            if self._connection is not None:
                _shut_down(self._connection)


DEADLINE: Final[ContextVar[Deadline]] = ContextVar("deadline")
"""The deadline of the request that this thread sends; urllib3 passes no argument on to connections and responses."""


def _shut_down(connection: socket.socket) -> None:
    """End a connection from any thread, which wakes the one that reads it."""
    # The base class's method: a TLS socket's own would drop its state while another thread reads.
    with suppress(OSError):
        socket.socket.shutdown(getattr(connection, "socket", connection), socket.SHUT_RDWR)


class TimedReader(io.RawIOBase):
    """Socket reader that calls ``patience`` for the timeout of each read, in seconds; its errors propagate."""

    def __init__(self, raw: io.RawIOBase, connection: socket.socket, patience: Callable[[], float]) -> None:
        super().__init__()
        self._raw = raw
        self._connection = connection
        self._patience = patience

    def readable(self) -> bool:
        """Return True."""
        return True

    def readinto(self, buffer: "memoryview", /) -> int | None:  # type: ignore[override]
        """Read the available bytes, waiting until the deadline."""
        self._connection.settimeout(self._patience())
        return self._raw.readinto(buffer)

    def close(self) -> None:
        """Close the socket's reader too."""
        self._raw.close()
        super().close()
