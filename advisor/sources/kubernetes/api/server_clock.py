"""The API server's clock, estimated from the Date headers of its responses."""

import math
import threading
import time
from collections.abc import Callable
from typing import Final

from advisor.sources.text.log_time import parse_http_date

RESOLUTION_SECONDS: Final = 1.0
"""A Date header has whole seconds, rounded down."""
_SETTLED_WIDTH_SECONDS: Final = 2 * RESOLUTION_SECONDS
_MIN_SPEED: Final = 0.9
"""A settled clock that is ahead runs at this relative speed until it is correct."""


class ServerClock:
    """Unix time by the server's clock; thread-safe.

    Each response bounds the difference between that clock and the local monotonic one, so setting the local time does
    not disturb the estimate. The local time is used unless the bounds prove it off by more than the resolution.
    """

    def __init__(self, wall: Callable[[], float] = time.time, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._wall = wall
        self._monotonic = monotonic
        self._lock = threading.Lock()
        self._low = -math.inf
        self._high = math.inf
        self._last: tuple[float, float] | None = None  # monotonic time and result of the last settled reading

    def observe(self, date: str | None, sent_at: float) -> None:
        """Narrow the estimate by a response that has just arrived; ``sent_at`` is its request's monotonic time."""
        stamp = parse_http_date(date or "")
        if stamp is None:
            return
        low, high = stamp - self._monotonic(), stamp + RESOLUTION_SECONDS - sent_at
        with self._lock:
            # The intersection; where clocks have drifted so that there is none, the nearest end of the new bounds.
            self._low = min(max(self._low, low), high)
            self._high = max(min(self._high, high), low)

    def now(self) -> float:
        """Return the time, which never decreases after the first fast response."""
        with self._lock:
            wall, monotonic = self._wall(), self._monotonic()
            result = wall + self._estimate_offset(wall, monotonic)
            if self._last is not None:
                last_monotonic, last_result = self._last
                result = max(result, last_result + _MIN_SPEED * (monotonic - last_monotonic))
            if self._high - self._low <= _SETTLED_WIDTH_SECONDS:
                self._last = (monotonic, result)
            return result

    def _estimate_offset(self, wall: float, monotonic: float) -> float:
        low, high = monotonic + self._low - wall, monotonic + self._high - wall
        return 0.0 if low <= RESOLUTION_SECONDS and high >= -RESOLUTION_SECONDS else (low + high) / 2
