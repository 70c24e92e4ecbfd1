"""Limits of requests to a store: time, size, number and retries."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.backoff import Backoff
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.prometheus.http.failures import Failure

_JITTER = (0.5, 1.0)


@dataclass(frozen=True, slots=True)
class Limits:
    """Limits of a client; the defaults suit a shared store."""

    connect_seconds: float = 5.0
    """Time to connect, including the TLS handshake."""
    silence_seconds: float = 60.0
    """Longest wait for the next bytes; a store may compute this long before it sends the first."""
    attempt_seconds: float = 120.0
    """Time from the start of one attempt to the last byte of its response."""
    total_seconds: float = 300.0
    """Time for all attempts at one request, including pauses."""
    attempts: int = 4
    """Attempts at one request if the store is overloaded or unreachable."""
    first_pause_seconds: float = 0.5
    """Pause before the second attempt; later ones double, and each is shortened at random by up to half."""
    longest_pause_seconds: float = 30.0
    """Longest pause, even if the store requests a longer one."""
    body_bytes: int = 256 << 20
    """Size of one response after decompression."""
    points: int = 11_000
    """Evaluation times in one range query; this is Prometheus's own limit."""
    halvings: int = 6
    """How often a range that the store refuses as too large is halved."""
    in_flight: int = 2
    """Concurrent requests."""
    requests: int = 300
    """Total number of requests, including retries."""
    series: int = 10_000
    """Label sets in one response of the series index."""

    def make_deadline(self, monotonic: Callable[[], float], left_seconds: float = math.inf) -> Deadline:
        """Return the deadline of an attempt that starts now."""
        return Deadline(monotonic, min(self.attempt_seconds, left_seconds), self.silence_seconds, self.connect_seconds)


class Retries:
    """The attempts at one request, bounded in number and time."""

    def __init__(self, limits: Limits, clock: Clock, random: Random) -> None:
        self._limits = limits
        self._clock = clock
        self._backoff = Backoff(limits.first_pause_seconds, limits.longest_pause_seconds, _JITTER, random.random)
        self._end = clock.monotonic() + limits.total_seconds
        self._once = False
        self.attempts = 1

    @property
    def left_seconds(self) -> float:
        """Time for all further attempts."""
        return max(0.0, self._end - self._clock.monotonic())

    def pause_seconds(self, failure: Failure) -> float | None:
        """Count the next attempt and return the pause before it; None if there is none."""
        if not failure.again or self.attempts >= self._limits.attempts or (failure.once and self._once):
            return None
        pause = self._backoff.next_seconds(min(self._limits.longest_pause_seconds, failure.retry_after or 0.0))
        if pause >= self.left_seconds:
            return None
        self._once = self._once or failure.once
        self.attempts += 1
        return pause
