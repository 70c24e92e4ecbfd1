"""Finds the times in which no replica of the operator was running as the leader.

Such a *downtime* can be an incident even if no request waits, because any request would have had to wait. A silence
becomes a downtime once it has lasted `USUAL_HANDOVER_SECONDS`, which is too long for an ordinary restart. Suppose that
the scrapes of the operator's metrics fail from 100 s to 400 s:

>>> downtimes = Downtimes()
>>> downtimes.add_silence(100.0)
>>> downtimes.add_silence(400.0)
>>> downtimes.list_since(0.0)
((100.0, 400.0),)
"""

import math
from collections import deque
from typing import Final

from advisor.delay.health import SETTLE_SECONDS
from advisor.model.handover import USUAL_HANDOVER_SECONDS

_MAX_DOWNTIMES: Final = 100
"""Only this many of the latest downtimes are kept, which bounds the watcher's memory."""


class Downtimes:
    """Joins consecutive scrapes that no leading operator answered into downtimes. All times are Unix seconds."""

    def __init__(self) -> None:
        self._downtimes: deque[tuple[float, float]] = deque(maxlen=_MAX_DOWNTIMES)
        self._silent_since = math.inf  # the first scrape of the present silence; infinite while a leader answers
        self._has_worked_in_silence = False

    def add_answer(self) -> None:
        """Note that a leading operator has answered a scrape, which ends the present silence."""
        self._silent_since = math.inf
        self._has_worked_in_silence = False

    def add_work(self, time: float) -> None:
        """Note that the operator has created an object or logged a reconcile at ``time``.

        An operator that works but answers no scrape is not down. Only its metrics are out of reach, so the rest of the
        present silence is no downtime, unless `add_silence` later learns that the operator has no ready Pod. A downtime
        that was already recorded is kept, but stops growing. Here the scrapes fail from 100 s on, but the operator
        creates a Pod at 130 s:

        >>> downtimes = Downtimes()
        >>> downtimes.add_silence(100.0)
        >>> downtimes.add_work(130.0)
        >>> downtimes.add_silence(400.0)
        >>> downtimes.list_since(0.0)
        ()

        Work in the first `SETTLE_SECONDS` of a silence is ignored, since it may have been done just before the operator
        stopped. Work while a leader answers is ignored too.
        """
        if time > self._silent_since + SETTLE_SECONDS:
            self._has_worked_in_silence = True

    def add_silence(self, time: float, *, has_no_pod: bool = False) -> None:
        """Note a scrape that no leading operator has answered.

        Once the silence has lasted `USUAL_HANDOVER_SECONDS` without any work of the operator, it is a downtime from its
        first scrape on. ``has_no_pod`` says that the operator is known to have no ready Pod. An operator that still
        worked earlier in this silence has then really stopped, so the silence is counted again from ``time``.
        """
        if self._has_worked_in_silence and has_no_pod:
            self._silent_since = time
            self._has_worked_in_silence = False
        self._silent_since = min(self._silent_since, time)
        is_down = time - self._silent_since >= USUAL_HANDOVER_SECONDS and not self._has_worked_in_silence
        if not is_down:
            return
        if self._downtimes and self._downtimes[-1][0] == self._silent_since:
            self._downtimes.pop()  # the same downtime goes on, and only gets a later end
        self._downtimes.append((self._silent_since, time))

    def list_since(self, time: float, *, now: float = -math.inf) -> tuple[tuple[float, float], ...]:
        """Return the start and end of each downtime that ends at or after ``time``, the oldest first.

        A downtime that is still going on ends at its latest unanswered scrape, or at ``now`` if that is later. So with
        ``now``, a reader can see that the operator is still down without knowing how far apart the scrapes are.
        """
        downtimes = list(self._downtimes)
        if downtimes:
            start, end = downtimes[-1]
            is_going_on = start == self._silent_since and not self._has_worked_in_silence
            if is_going_on:
                downtimes[-1] = (start, max(end, now))
        return tuple((start, end) for start, end in downtimes if end >= time)
