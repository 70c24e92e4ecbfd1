"""Limits of requests to a store: time, size, number and retries."""

from dataclasses import dataclass
from random import Random

from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.backoff import Backoff
from advisor.sources.prometheus.http.failures import Failure

_JITTER = (0.5, 1.0)


@dataclass(frozen=True, slots=True)
class Limits:
    """Bounds of a client; the defaults suit a store that others need too."""

    connect_seconds: float = 5.0
    """To a connection, TLS included."""
    silence_seconds: float = 60.0
    """The longest time in which nothing comes; a store computes that long before the first byte."""
    attempt_seconds: float = 120.0
    """From the begin of one attempt to the last byte of its answer."""
    total_seconds: float = 300.0
    """For all attempts at one request, with the pauses between them."""
    attempts: int = 4
    """How often one request is made where a store is overloaded or cannot be reached."""
    first_pause_seconds: float = 0.5
    """Before the second attempt; each further pause is twice as long, all of them shortened at random by up to half."""
    longest_pause_seconds: float = 30.0
    """Of one pause, also where the store asks for a longer one."""
    body_bytes: int = 256 << 20
    """Of one answer, unpacked."""
    points: int = 11_000
    """Times in one range query: Prometheus answers no more."""
    halvings: int = 6
    """How often a range that the store refuses as too much is halved."""
    in_flight: int = 2
    """Requests at a time."""
    requests: int = 200
    """All requests, repeated ones included."""
    series: int = 10_000
    """Label sets in one answer about series."""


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
