"""The charts of a recorded incident, joined from the reports of its time."""

from collections.abc import Iterable, Mapping
from itertools import pairwise
from typing import Final

from advisor.model.incident import Incident
from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Window
from advisor.service.record.intervals import MAX_INTERVALS

_CHART_MARGIN_SECONDS: Final = 120.0
_CHARTED: Final = ("depth_peak", "busy_workers_mean", "max_concurrent_reconciles")

_Column = tuple[Window, Mapping[tuple[str, str, str], float]]
"""One interval of a timeline, with its values by controller, quantity and unit."""


def get_chart_window(incident: Incident) -> Window:
    """Return the time that an incident's charts show."""
    return Window(incident.since - _CHART_MARGIN_SECONDS, incident.last_late + _CHART_MARGIN_SECONDS)


def join_timelines(earlier: Timeline | None, later: Timeline | None, incident: Incident) -> Timeline | None:
    """Return the timeline of an incident: a report's, and before that what earlier reports had."""
    window = get_chart_window(incident)
    new = [column for column in _list_columns(later) if window.overlap(column[0].start, column[0].end)]
    if not new:
        return earlier
    columns = [column for column in _list_columns(earlier) if column[0].start < new[0][0].start]
    if columns and columns[-1][0].end < new[0][0].start:
        columns.append((Window(columns[-1][0].end, new[0][0].start), {}))
    columns += new
    if len(columns) > MAX_INTERVALS:
        columns = _coarsen(columns, 2.0 * window.seconds / MAX_INTERVALS)
    series = (
        TimelineSeries(
            controller=key[0], quantity=key[1], unit=key[2], values=tuple(row.get(key) for _, row in columns)
        )
        for key in sorted({key for _, row in columns for key in row})
    )
    return Timeline(bounds=(*(part.start for part, _ in columns), columns[-1][0].end), series=tuple(series))


def _list_columns(timeline: Timeline | None) -> list[_Column]:
    if timeline is None:
        return []
    lines = {(line.controller, line.quantity, line.unit): line for line in timeline.series if line.quantity in _CHARTED}
    return [
        (Window(*bounds), {key: value for key, line in lines.items() if (value := line.values[index]) is not None})
        for index, bounds in enumerate(pairwise(timeline.bounds))
    ]


def _coarsen(columns: Iterable[_Column], seconds: float) -> list[_Column]:
    """Join intervals until they have a length, with their largest values."""
    joined: list[_Column] = []
    for window, row in columns:
        if joined and joined[-1][0].seconds < seconds:
            first, known = joined.pop()
            largest = {key: max(value, known.get(key, value)) for key, value in row.items()}
            joined.append((Window(first.start, window.end), {**known, **largest}))
        else:
            joined.append((window, row))
    return joined
