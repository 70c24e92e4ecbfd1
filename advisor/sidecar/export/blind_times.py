"""What a sidecar could not see, for its recording: times without requests, and failed scrapes."""

import threading
from array import array
from collections import deque
from typing import Final

from advisor.model.inputs.source_data import Series

_GRACE_SECONDS: Final = 3.0
"""A watch that is open again after its first retry has delayed nothing that matters."""
_CATCH_UP_SECONDS: Final = 1.5
"""A reopened watch first delivers what it has missed."""
_MAX_ENTRIES: Final = 1000
"""More than the recording's 15 minutes have at one a second."""


class BlindTimes:
    """Thread-safe history in Unix seconds.

    Attributes:
        is_blind: whether requests cannot be measured now.
    """

    def __init__(self) -> None:
        self.is_blind = False
        self._unwatched: deque[tuple[float, float]] = deque(maxlen=_MAX_ENTRIES)
        self._failed_scrapes: deque[float] = deque(maxlen=_MAX_ENTRIES)
        self._doubted_at = 0.0
        self._lock = threading.Lock()

    def update(self, now: float, since: float | None) -> None:
        """Note since when requests cannot be measured, or None if they can; call it about every second."""
        with self._lock:
            if since is not None and now - since >= _GRACE_SECONDS:
                self._extend(since, now)
                self.is_blind, self._doubted_at = True, now
            elif self.is_blind:
                self._extend(now, now)
                self.is_blind = 0.0 <= now - self._doubted_at < _CATCH_UP_SECONDS

    def _extend(self, since: float, now: float) -> None:
        if self.is_blind:
            since = min(since, self._unwatched[-1][0])
        while self._unwatched and self._unwatched[-1][1] >= since:
            since = min(since, self._unwatched.pop()[0])
        self._unwatched.append((since, now))

    def get_begin(self) -> float | None:
        """Return when the present blind time began, None without one."""
        with self._lock:
            return self._unwatched[-1][0] if self.is_blind else None

    def list_unwatched(self, end: float) -> tuple[tuple[float, float], ...]:
        """Return start and end of the times without requests; one that lasts reaches at least to ``end``."""
        with self._lock:
            times = list(self._unwatched)
            if self.is_blind:
                times[-1] = (times[-1][0], max(times[-1][1], end))
        return tuple(times)

    def add_failed_scrape(self, time: float) -> None:
        """Note a scrape that the operator did not answer."""
        with self._lock:
            if self._failed_scrapes and self._failed_scrapes[-1] >= time:  # the clock was set back
                self._failed_scrapes.clear()
            self._failed_scrapes.append(time)

    def list_series(self, start: float, end: float) -> list[Series]:
        """Return the failed scrapes between two times as zeros of ``up``, if there were any."""
        with self._lock:
            times = array("d", (time for time in self._failed_scrapes if start <= time <= end))
        return [Series("up", {}, times, array("d", [0.0] * len(times)))] if times else []
