"""Follows in the operator's log how far a controller has got in the rounds of its polls.

Objects of one priority are served in the order in which they became ready. So once another object has had two turns
since an object became ready, that object must have a lower priority:

>>> rounds = Rounds()
>>> rounds.add(began=104.0, previous_began=100.0)
>>> rounds.get(105.0)
Round(time=104.0, reconcile_count=1, lapped_until=100.0)

All times are Unix seconds.
"""

import math
from bisect import bisect_right
from operator import attrgetter
from typing import Final, NamedTuple

_STEP_SECONDS: Final = 1.0
"""Reconciles within this time share one entry, so that the memory does not grow with their rate."""


class Round(NamedTuple):
    """What one controller has logged up to a time."""

    time: float
    reconcile_count: int
    lapped_until: float  # some object has begun two reconciles from this time on


class Rounds:
    """The progress of one controller over time."""

    def __init__(self) -> None:
        self._entries = [Round(-math.inf, 0, -math.inf)]

    def add(self, began: float, previous_began: float) -> None:
        """Add a reconcile, with the begin of the same object's previous one."""
        latest = self._entries[-1]
        time = began
        if began < latest.time + _STEP_SECONDS:
            time = self._entries.pop().time
        self._entries.append(Round(time, latest.reconcile_count + 1, max(latest.lapped_until, previous_began)))

    def get(self, time: float) -> Round:
        """Return the progress at a time, to within `_STEP_SECONDS`."""
        return self._entries[self._find_index(time)]

    def forget_before(self, time: float) -> None:
        """Forget the progress before a time."""
        del self._entries[: self._find_index(time)]

    def _find_index(self, time: float) -> int:
        return max(0, bisect_right(self._entries, time, key=attrgetter("time")) - 1)
