"""Joins the timelines of several reports into the charts of one recorded incident.

A timeline has a value of each quantity, such as the length of the queue, for each of its intervals. A report covers
only a limited time, and an incident may last longer. So the record keeps a timeline with each incident, and extends it
with every new report.

Suppose that the kept timeline has the values 1, 2 and 3 for the intervals that start at seconds 1000, 1010 and 1020. A
new report has 8 and 9 from second 1010 on. The new report replaces the time that it covers, which gives 1, 8 and 9. If
the new report began only at 1035, the result would be 1, 2, 3, an interval without a value, 8 and 9. `join_timelines`
says which intervals are used, and how a long timeline is made coarser.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from advisor.model.incident import Incident
from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Window
from advisor.service.record.intervals import MAX_INTERVALS

_CHART_MARGIN_SECONDS: Final = 120.0
_CHARTED_QUANTITIES: Final = ("depth_peak", "busy_workers_mean", "max_concurrent_reconciles")
"""The quantities that are kept with an incident: the length of the queue, the busy workers, and their limit."""


class _SeriesKey(NamedTuple):
    controller: str
    quantity: str
    unit: str


class _Column(NamedTuple):
    """One interval of a timeline, with the value of each series that has a value in it."""

    window: Window
    values: Mapping[_SeriesKey, float]


def get_chart_window(incident: Incident) -> Window:
    """Return the time that an incident's charts show: from 2 minutes before it to 2 minutes after its last wait."""
    return Window(incident.since - _CHART_MARGIN_SECONDS, incident.last_late + _CHART_MARGIN_SECONDS)


def join_timelines(earlier: Timeline | None, later: Timeline | None, incident: Incident) -> Timeline | None:
    """Extend the timeline that is kept with an incident (``earlier``) by the timeline of a new report (``later``).

    Only the intervals of ``later`` that overlap the time from two minutes before the incident to two minutes after it
    are used, and each is used whole. ``earlier`` supplies the time before these. Its other intervals are dropped, even
    those after the end of ``later``. A gap between the two becomes an interval without values. If that gives more than
    480 intervals, neighbouring intervals are joined and keep their largest values. The result has only the length of
    the queue, the busy workers and their limit.

    Return ``earlier`` unchanged, which may be None, if ``later`` has nothing about the incident's time.
    """
    window = get_chart_window(incident)
    new_columns = [column for column in _list_columns(later) if window.overlap(column.window.start, column.window.end)]
    if not new_columns:
        return earlier
    new_start = new_columns[0].window.start
    columns = [column for column in _list_columns(earlier) if column.window.start < new_start]
    if columns and columns[-1].window.end < new_start:
        gap = Window(columns[-1].window.end, new_start)
        columns.append(_Column(gap, {}))
    columns += new_columns
    if len(columns) > MAX_INTERVALS:
        # Aim at half the limit, which leaves room for the intervals of the next reports.
        columns = _coarsen(columns, min_seconds=2.0 * window.seconds / MAX_INTERVALS)
    return _make_timeline(columns)


def _list_columns(timeline: Timeline | None) -> list[_Column]:
    """Return each interval of a timeline with its values of the charted quantities; an empty list for None."""
    if timeline is None:
        return []
    series_by_key = {
        _SeriesKey(series.controller, series.quantity, series.unit): series
        for series in timeline.series
        if series.quantity in _CHARTED_QUANTITIES
    }
    columns = []
    for index, (start, end) in enumerate(pairwise(timeline.bounds)):
        values = {key: series.values[index] for key, series in series_by_key.items()}
        known_values = {key: value for key, value in values.items() if value is not None}
        columns.append(_Column(Window(start, end), known_values))
    return columns


def _make_timeline(columns: Sequence[_Column]) -> Timeline:
    """Turn one or more consecutive intervals into a timeline. A series is None where an interval has no value of it."""
    keys = sorted({key for column in columns for key in column.values})
    series = (
        TimelineSeries(
            controller=key.controller,
            quantity=key.quantity,
            unit=key.unit,
            values=tuple(column.values.get(key) for column in columns),
        )
        for key in keys
    )
    bounds = (*(column.window.start for column in columns), columns[-1].window.end)
    return Timeline(bounds=bounds, series=tuple(series))


def _coarsen(columns: Iterable[_Column], min_seconds: float) -> list[_Column]:
    """Join neighbouring intervals until each is at least ``min_seconds`` long; only the last may stay shorter.

    A joined interval has the largest value of each series, so that a short peak stays visible.
    """
    joined: list[_Column] = []
    for column in columns:
        if joined and joined[-1].window.seconds < min_seconds:
            joined[-1] = _join_columns(joined[-1], column)
        else:
            joined.append(column)
    return joined


def _join_columns(first: _Column, second: _Column) -> _Column:
    largest_values = dict(first.values)
    for key, value in second.values.items():
        largest_values[key] = max(value, first.values.get(key, value))
    return _Column(Window(first.window.start, second.window.end), largest_values)
