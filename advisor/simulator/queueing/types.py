"""Types of the work queues: add options, hand-offs and protocols.

Times are integer nanoseconds of a monotonic clock, so that delays and the order of ready keys are exact. Every
operation gets the time as an argument.
"""

from collections import deque
from collections.abc import Hashable
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from advisor.simulator.queueing.metrics import QueueMetrics

NANOSECONDS_PER_SECOND = 1_000_000_000


def to_ns(seconds: float) -> int:
    """Return a time in whole nanoseconds."""
    return round(seconds * NANOSECONDS_PER_SECOND)


@dataclass(frozen=True, slots=True)
class AddOptions:
    """Options of an add, as controller-runtime's ``priorityqueue.AddOpts``.

    Attributes:
        after_ns: delay before the key is ready; zero or less means now.
        rate_limited: whether to use the retry limiter's delay; if both are set the smaller one counts.
        priority: higher goes first; None counts as 0, but event handlers may lower it.
    """

    after_ns: int = 0
    rate_limited: bool = False
    priority: int | None = None


IMMEDIATE = AddOptions()


class Handoff(NamedTuple):
    """A key handed out to a waiter.

    Attributes:
        key: the key, locked until `done`; None if the queue has been shut down.
    """

    waiter: Hashable
    key: str | None
    priority: int


class RetryLimiter(Protocol):
    """Delays for failed keys (client-go's ``TypedRateLimiter``)."""

    def when_ns(self, now_ns: int, key: str) -> int:
        """Count one more failure of the key and return its delay in nanoseconds."""
        ...

    def forget(self, key: str) -> None:
        """Drop the key's failures."""
        ...

    def num_requeues(self, key: str) -> int:
        """Return the key's failures since it was last forgotten."""
        ...


class WorkQueue(Protocol):
    """A sequential work queue; the driver reads `handoffs` after each operation.

    The driver calls `tick` at `next_deadline_ns`; the time of an operation is never before that of the last one. Every
    operation but a shutdown first handles due keys, so a late tick loses nothing.
    """

    handoffs: deque[Handoff]
    metrics: QueueMetrics

    def add(self, now_ns: int, options: AddOptions, *keys: str) -> None:
        """Add keys, merging pending ones; ignored after shutdown."""
        ...

    def get(self, now_ns: int, waiter: Hashable) -> None:
        """Wait for the next key, which comes through `handoffs`."""
        ...

    def done(self, now_ns: int, key: str) -> None:
        """Give back a key that was handed out; ignored for others."""
        ...

    def forget(self, key: str) -> None:
        """Drop the key's failures from the retry limiter."""
        ...

    def num_requeues(self, key: str) -> int:
        """Return the key's failures in the retry limiter."""
        ...

    def tick(self, now_ns: int) -> None:
        """Make due keys ready."""
        ...

    def next_deadline_ns(self) -> int | None:
        """Return when the next waiting key is due, None without any."""
        ...

    def refresh_unfinished(self, now_ns: int) -> None:
        """Refresh the gauges of unfinished work, as the real queue does every 500 ms."""
        ...

    def shut_down(self, now_ns: int) -> None:
        """End the queue and release its waiters; can be called again."""
        ...

    def __len__(self) -> int:
        """Return the number of ready keys, as the real queue's Len."""
        ...
