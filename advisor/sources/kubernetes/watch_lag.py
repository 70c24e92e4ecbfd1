"""How far the reader of a watch is behind what the API server has sent.

Either of two things shows that it has reached some time: nothing was left to read then, or it has got an object that
was written then. Neither suffices alone. A busy reader may never be idle, and still be only a moment behind. And an
object may be older than its event: a deletion has no time, and a creation gets its time before validating webhooks run
(kubernetes/apiserver, pkg/registry/generic/registry/store.go).
"""

import math
import time
from collections.abc import Callable, Iterator
from typing import Final

from advisor.sources.kubernetes.api.reader import AnswerStream
from advisor.sources.kubernetes.api.server_clock import RESOLUTION_SECONDS
from advisor.sources.kubernetes.kinds import ObservedObject

_NEGLIGIBLE_SECONDS: Final = 0.5
"""The reader spends nothing on measuring a shorter lag."""
_CHECK_SECONDS: Final = 0.05
"""A check after each event would slow a reader that is behind already."""
_OPENING_SECONDS: Final = 1.0
"""A server ends the watch of a slow reader. The next one is empty for a moment, although its backlog is still there."""


class WatchLag:
    """The lag of one reflector, across its watches; one thread reads them, and any may measure."""

    def __init__(self, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._monotonic = monotonic
        self._reached_at = self._opened_at = monotonic()
        self._awaited: AnswerStream | None = None  # None while the reader is busy with what it has read

    def excuse(self, seconds: float) -> None:
        """Take a time off the lag in which there was nothing to read from."""
        self._reached_at = min(self._monotonic(), self._reached_at + seconds)

    def follow(self, stream: AnswerStream) -> Iterator[bytes]:
        """Yield the bytes of a watch."""
        self._opened_at = checked_at = self._monotonic()
        self._awaited = stream
        try:
            for chunk in stream:
                self._awaited = None
                yield chunk
                self._awaited = stream
                if (now := self._monotonic()) - checked_at >= _CHECK_SECONDS:
                    checked_at = now
                    self.measure_seconds()
        finally:
            self._awaited = None

    def add_object(self, observed: ObservedObject, server_clock: Callable[[], float]) -> None:
        """Note the object of an event. Only the times that the server sets count, since a node's clock may differ."""
        now = self._monotonic()
        if now - self._reached_at > _NEGLIGIBLE_SECONDS:
            times = (observed.created, observed.deleting_since, *(writer.time for writer in observed.writers))
            age_seconds = server_clock() - max(filter(None, times), default=-math.inf) - RESOLUTION_SECONDS
            self._reached_at = max(self._reached_at, now - max(0.0, age_seconds))

    def measure_seconds(self) -> float:
        """Return an upper bound of the lag; call it about every second, so that an idle watch is seen to be idle."""
        now, stream = self._monotonic(), self._awaited
        is_due = now - self._reached_at > _NEGLIGIBLE_SECONDS and now - self._opened_at >= _OPENING_SECONDS
        if is_due and stream is not None and not stream.has_unread_bytes() and self._awaited is stream:
            self._reached_at = now
        return max(0.0, now - self._reached_at)
