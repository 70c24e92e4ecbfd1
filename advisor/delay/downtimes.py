"""The times in which no replica of the operator ran and led. They are incidents even if no request waits."""

import math
from collections import deque
from typing import Final

from advisor.delay.health import SETTLE_SECONDS
from advisor.knowledge.defaults import USUAL_HANDOVER_SECONDS

_MAX_DOWNTIMES: Final = 100


class Downtimes:
    """Joins consecutive scrapes that no leader answered; times are Unix seconds."""

    def __init__(self) -> None:
        self._times: deque[tuple[float, float]] = deque(maxlen=_MAX_DOWNTIMES)
        self._since = math.inf
        self._is_working = False

    def add_answer(self) -> None:
        """Note that a leader has answered."""
        self._since, self._is_working = math.inf, False

    def add_work(self, time: float) -> None:
        """Note a step or a reconcile: an operator that works but does not answer is only out of our reach."""
        self._is_working |= time > self._since + SETTLE_SECONDS

    def add_silence(self, time: float, *, has_no_pod: bool = False) -> None:
        """Note that no leader has answered; ``has_no_pod`` if the operator is known to have no ready Pod."""
        if self._is_working and has_no_pod:
            self._since, self._is_working = time, False
        self._since = min(self._since, time)
        if time - self._since >= USUAL_HANDOVER_SECONDS and not self._is_working:
            if self._times and self._times[-1][0] == self._since:
                self._times.pop()
            self._times.append((self._since, time))

    def list_since(self, time: float) -> tuple[tuple[float, float], ...]:
        """Return start and end of those that reach beyond a time."""
        return tuple((start, end) for start, end in self._times if end >= time)
