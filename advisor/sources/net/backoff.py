"""Pauses between attempts: exponential back-off and ``Retry-After``."""

from collections.abc import Callable
from typing import Final

from advisor.sources.text.log_time import parse_http_date

_MAX_DOUBLINGS: Final = 30


def double_pause(first_seconds: float, longest_seconds: float, failures: int) -> float:
    """Return the pause after a number of consecutive failures, without jitter."""
    doublings = min(max(0, failures - 1), _MAX_DOUBLINGS)
    return min(first_seconds * 2.0**doublings, longest_seconds)


class Backoff:
    """Pauses that double with each consecutive failure; ``jitter`` is the range of a random factor."""

    __slots__ = ("_failures", "_first_seconds", "_jitter", "_longest_seconds", "_random")

    def __init__(
        self, first_seconds: float, longest_seconds: float, jitter: tuple[float, float], random: Callable[[], float]
    ) -> None:
        self._first_seconds = first_seconds
        self._longest_seconds = longest_seconds
        self._jitter = jitter
        self._random = random
        self._failures = 0

    def next_seconds(self, at_least: float = 0.0) -> float:
        """Count a failure and return the pause after it; ``at_least`` is the wait that the server requests."""
        self._failures += 1
        low, high = self._jitter
        pause = double_pause(self._first_seconds, self._longest_seconds, self._failures)
        return max(at_least, min(pause * (low + (high - low) * self._random()), self._longest_seconds))

    def reset(self) -> None:
        """Begin again with the first pause, after a success."""
        self._failures = 0


def retry_after_seconds(text: str | None, now: float | None = None) -> float | None:
    """Return the seconds of a ``Retry-After`` header; None without a valid one.

    ``now`` is in Unix seconds; without it dates are ignored, since they need clocks that agree.
    """
    if text is None or text.strip().isdecimal():
        return None if text is None else float(text)
    until = parse_http_date(text)
    return None if now is None or until is None else max(0.0, until - now)
