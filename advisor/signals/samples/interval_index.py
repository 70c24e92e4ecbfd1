"""Index of intervals, to find those that overlap a window without a full scan."""

import math
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable

from advisor.model.signal import Window

_ENDLESS_SECONDS = 1e9


class IntervalIndex:
    """Pairs of start and end, grouped by length so that a search visits few outside its window."""

    def __init__(self, intervals: Iterable[tuple[float, float]]) -> None:
        groups: dict[float, list[tuple[float, int]]] = {}
        for row, (start, end) in enumerate(intervals):
            seconds = end - start
            longest = math.inf if seconds > _ENDLESS_SECONDS else math.ldexp(1.0, math.frexp(seconds)[1])
            groups.setdefault(longest, []).append((start, row))
        self._groups: list[tuple[float, array[float], array[int]]] = []
        for longest, members in groups.items():
            members.sort()
            starts, rows = zip(*members, strict=True)
            self._groups.append((longest, array("d", starts), array("q", rows)))

    def rows_near(self, window: Window) -> list[int]:
        """Return the numbers of all intervals that overlap a window, and of a few others, in order."""
        near: list[int] = []
        for longest, starts, rows in self._groups:
            near += rows[bisect_left(starts, window.start - longest) : bisect_right(starts, window.end)]
        return sorted(near)
