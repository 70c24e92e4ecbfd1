"""Bursts of new objects, found and sized by what the operator creates.

Whatever its settings, an operator creates the same Pods, Services and Events for the same requests, only sooner or
later. So their number identifies a load under any settings, and every source has it.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import accumulate, pairwise
from statistics import median
from typing import Final

from advisor.delay.measure import MIN_OBSERVED_SECONDS
from advisor.model.signal import Window

_STEP_SECONDS: Final = 30.0
"""Rates are those of at least this time, the usual scrape interval, so that all sources show the same bursts."""
_MAX_PAUSE_SECONDS: Final = 45.0
"""One step at the usual rate does not end a burst: the operator waits for the Pods of its first objects."""
_USUAL_SECONDS: Final = 1800.0
"""The usual rate is the median of this time before and after, so that it follows day and night."""
_BURST_FACTOR: Final = 3.0
"""With four requests a minute at random times, one step in 60 has this many times the usual creations."""
_MIN_BURST_CREATIONS: Final = 100.0
"""About ten small RayJobs, or a hundred Pods. Fewer fit into the default burst of the client, and need no sizing."""


class Creations:
    """The successful POST requests of an operator over time."""

    def __init__(self, scrapes: Sequence[float], counts: Sequence[float]) -> None:
        """``counts`` are those between consecutive scrapes."""
        self._times = scrapes
        self._totals = [0.0, *accumulate(counts)]
        self._steps = [Window(*bounds) for bounds in pairwise(_thin(scrapes))]
        self._starts = [step.start for step in self._steps]
        self._rates = [self.count(step) / step.seconds for step in self._steps]

    def count(self, window: Window) -> float:
        """Return the creations between the scrapes in a window."""
        first, last = bisect_left(self._times, window.start), bisect_right(self._times, window.end) - 1
        return self._totals[last] - self._totals[first] if last > first else 0.0

    def count_excess(self, window: Window) -> float:
        """Return the creations beyond the usual ones if the window is a burst, and else 0."""
        usual = self._get_usual_rate(window) * window.seconds
        excess = self.count(window) - usual
        return excess if excess >= max(usual, _MIN_BURST_CREATIONS) else 0.0

    def list_bursts(self) -> list[Window]:
        """Return the bursts in order of time; the first and the last may be cut by the ends of the data."""
        runs: list[Window] = []
        for step, rate in zip(self._steps, self._rates, strict=True):
            if rate <= _BURST_FACTOR * self._get_usual_rate(step):
                continue
            if runs and step.start - runs[-1].end <= _MAX_PAUSE_SECONDS:
                runs[-1] = Window(runs[-1].start, step.end)
            else:
                runs.append(step)
        return [run for run in runs if self.count_excess(run)]

    def _get_usual_rate(self, window: Window) -> float:
        """Return the creations per second before and after a window.

        Without any other time, a short window is taken for a burst, and a long one for the usual work.
        """
        first = bisect_left(self._starts, window.start - _USUAL_SECONDS)
        last = bisect_right(self._starts, window.end + _USUAL_SECONDS)
        before = self._rates[first : max(0, bisect_right(self._starts, window.start) - 1)]
        after = self._rates[bisect_left(self._starts, window.end) : last]
        own = self._rates if window.seconds >= MIN_OBSERVED_SECONDS else []
        return median([*before, *after] or own or [0.0])


def _thin(scrapes: Sequence[float]) -> list[float]:
    """Return scrape times that are about a step apart, or further."""
    kept: list[float] = []
    for time in scrapes:
        # Scrapes are never exactly on time.
        if not kept or time - kept[-1] >= 0.9 * _STEP_SECONDS:
            kept.append(time)
    return kept
