"""Finds the series that were still there at the end of a window."""

import math
from collections.abc import Iterable

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window


def list_newest(members: Iterable[Series], window: Window) -> list[Series]:
    """Return the series that have the last sample of a window."""
    timed = [(_get_last_time(series, window.end), series) for series in members]
    newest = max((time for time, _ in timed), default=-math.inf)
    return [series for time, series in timed if time == newest >= window.start]


def _get_last_time(series: Series, time: float) -> float:
    """Return the time of the last sample up to a time; minus infinity without one."""
    index = series.index_at(time)
    return series.times[index] if index >= 0 else -math.inf
