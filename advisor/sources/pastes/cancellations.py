"""Tells requests that were canceled because the operator stopped from those whose callers gave up.

Both fail with "context canceled". A stop cancels all requests in the same moment, and then the log ends, or has a line
about the stop or the next start. So if a request is canceled at 10:00:00, and the log goes on until 10:00:13 without
such a line, nothing shows that the operator was stopping.
"""

import re
from bisect import bisect_left
from collections.abc import Iterable
from typing import Final, NamedTuple

from advisor.knowledge.logs import LEADER_LOST_TEXT, LEASE_ACQUIRED_MESSAGE, LIMITER_ERROR_TEXT, WORKERS_STARTED_MESSAGE
from advisor.model.finding import FindingCode
from advisor.model.formatting import format_age
from advisor.model.hint import Hint
from advisor.model.reason import Statement
from advisor.reasons.components.standard_errors import CHECK_LIMITER, LIMITER_DOUBT

_STOP_OR_START: Final = re.compile(
    r"Stopping and waiting for|Shutdown signal received|All workers finished|Wait completed, proceeding to shutdown"
    r"|after stop sequence was engaged|problem running manager|^starting manager|^Shutting down"
    rf"|{LEADER_LOST_TEXT}|{LEASE_ACQUIRED_MESSAGE}|{WORKERS_STARTED_MESSAGE}",
    re.IGNORECASE,
)
"""kubernetes-sigs/controller-runtime, pkg/manager/internal.go and pkg/internal/controller/controller.go."""
_STOP_SECONDS: Final = 30.0
"""How far from such a line a canceled request still belongs to the stop: controller-runtime's time for a shutdown."""
_MIN_LATER_SECONDS: Final = 5.0
"""For how long the log must go on, since the last lines of a stop follow each other within moments."""


class GivenUp(NamedTuple):
    """Requests that no stop explains: the first one's error, and for how long the log goes on after it."""

    text: str
    line_count: int
    later_seconds: float


class Cancellations:
    """The canceled requests of one log, and its stops and starts; Unix times."""

    def __init__(self) -> None:
        self._canceled: list[tuple[float, str]] = []
        self._stops: list[float] = []

    @property
    def has_stop(self) -> bool:
        """Whether the log shows a stop or a start of the operator."""
        return bool(self._stops)

    def has_stop_after(self, time: float) -> bool:
        """Whether the latest stop or start of the operator came after a time."""
        return self.has_stop and self._stops[-1] > time

    def add_line(self, time: float, message: str) -> None:
        """Note a line if it is about a stop or a start."""
        if _STOP_OR_START.search(message):
            self._stops.append(time)

    def add_canceled(self, time: float, text: str) -> None:
        """Note the error of a canceled request."""
        self._canceled.append((time, text))

    def find_given_up(self, end: float) -> GivenUp | None:
        """Return the requests that no stop explains, in a log that ends at ``end``; None if a stop may explain all."""
        unexplained = self._list_unexplained()
        if not unexplained:
            return None
        time, text = min(unexplained)
        return GivenUp(text, len(unexplained), end - time) if end - time >= _MIN_LATER_SECONDS else None

    def find_hint(self, where: str) -> Hint | None:
        """Return the hint of the requests that were canceled in the client's limiter without a stop, if any."""
        times = [time for time, text in self._list_unexplained() if LIMITER_ERROR_TEXT in text]
        return _suspect_limiter(where, len(times), max(times) - min(times)) if times else None

    def _list_unexplained(self) -> list[tuple[float, str]]:
        stops = sorted(self._stops)
        return [(time, text) for time, text in self._canceled if not _is_near(stops, time)]


def find_event_hint(where: str, statements: Iterable[Statement]) -> Hint | None:
    """Return the hint of an Event that keeps reporting requests which were canceled in a client's limiter, if any."""
    canceled = (stated for stated in statements if f"{LIMITER_ERROR_TEXT}context canceled" in stated.message)
    event = max(canceled, key=lambda stated: stated.count, default=None)
    if event is None or event.since is None or event.at is None:
        return None
    return _suspect_limiter(where, event.count, event.at - event.since)


def _suspect_limiter(where: str, count: int, seconds: float) -> Hint | None:
    """Return a hint unless the requests were canceled within moments, as one stop does."""
    if seconds < _MIN_LATER_SECONDS:
        return None
    seen = f"{count:,} API requests in {format_age(seconds)} were canceled in the client's own rate limiter"
    return Hint(FindingCode.CLIENT_THROTTLED, where, seen, LIMITER_DOUBT, CHECK_LIMITER)


def _is_near(stops: list[float], time: float) -> bool:
    index = bisect_left(stops, time - _STOP_SECONDS)
    return index < len(stops) and stops[index] <= time + _STOP_SECONDS
