"""Cost and warnings of the requests to a store."""

import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Final

from advisor.errors import StoreBudgetError

_MAX_WARNINGS: Final = 50
_PURPOSE: Final[ContextVar[str]] = ContextVar("purpose", default="")


@contextmanager
def set_purpose(text: str) -> Iterator[None]:
    """Set the purpose of this thread's requests within the block."""
    token = _PURPOSE.set(text)
    try:
        yield
    finally:
        _PURPOSE.reset(token)


def get_purpose() -> str:
    """Return the purpose of this thread's requests, or ""."""
    return _PURPOSE.get()


@dataclass(slots=True)
class Cost:
    """Cost of one request with all its attempts, successful or not.

    Attributes:
        received_bytes: bytes on the wire.
        body_bytes: size of the last response, unpacked.
        wait_seconds: time from sending to the last byte.
        pause_seconds: time between attempts.
        parse_seconds: time to unpack and decode.
        series: series in the response; for the index, its entries.
    """

    purpose: str
    path: str
    method: str
    attempts: int = 0
    received_bytes: int = 0
    body_bytes: int = 0
    wait_seconds: float = 0.0
    pause_seconds: float = 0.0
    parse_seconds: float = 0.0
    series: int = 0
    samples: int = 0


class Ledger:
    """Collects costs and warnings of a client's requests, and limits their number, repeated attempts included."""

    def __init__(self, budget: int) -> None:
        self.budget = budget
        self.costs: list[Cost] = []
        self._made = 0
        self._warnings: dict[str, None] = {}
        self._unreported = 0
        self._lock = threading.Lock()

    def add(self, cost: Cost) -> None:
        """Record the cost of a finished request."""
        with self._lock:
            self.costs.append(cost)

    def spend(self, where: str) -> None:
        """Count a request.

        Raises:
            StoreBudgetError: the budget is used up.
        """
        with self._lock:
            if self._made >= self.budget:
                raise StoreBudgetError(
                    f"the budget of {self.budget} requests is spent", where=where, hint="ask for a shorter time"
                )
            self._made += 1

    def warn(self, texts: Iterable[str]) -> None:
        """Add warnings of the store, each once."""
        with self._lock:
            for text in texts:
                if text in self._warnings:
                    continue
                if len(self._warnings) < _MAX_WARNINGS:
                    self._warnings[text] = None
                else:
                    self._unreported += 1

    @property
    def warnings(self) -> tuple[str, ...]:
        """Warnings of the store in order."""
        with self._lock:
            more = (f"and {self._unreported} more warnings",) if self._unreported else ()
            return (*self._warnings, *more)
