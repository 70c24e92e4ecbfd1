"""The charts of an incident are joined from the reports of its time."""

import pytest
from msgspec.structs import replace

from advisor.model.incident import Incident
from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Window
from advisor.service.record.timelines import get_chart_window, join_timelines

INCIDENT = Incident(since=1000.0, until=None, last_late=1100.0, delay_seconds=40.0, longest_seconds=60.0)


def make_timeline(start, *values, step=10):
    lines = (
        TimelineSeries(controller="raycluster", quantity=quantity, unit="count", values=values)
        for quantity in ("depth_peak", "reconciles_per_second")
    )
    return Timeline(bounds=tuple(range(start, start + step * len(values) + 1, step)), series=tuple(lines))


def join(earlier, later, incident=INCIDENT):
    joined = join_timelines(earlier, later, incident)
    (line,) = joined.series
    return joined.bounds, line.values


def test_chart_shows_two_minutes_around_the_incident():
    assert get_chart_window(INCIDENT) == Window(880.0, 1220.0)
    assert join(None, make_timeline(780, 1, 2, None, 4, 5, 6, step=100)) == (
        (880, 980, 1080, 1180, 1280),
        (2, None, 4, 5),
    )


@pytest.mark.parametrize(
    ("start", "bounds", "values"),
    [
        (1010, (1000, 1010, 1020, 1030), (1, 8, 9)),
        (1015, (1000, 1010, 1015, 1025, 1035), (1, 2, 8, 9)),
        (1030, (1000, 1010, 1020, 1030, 1040, 1050), (1, 2, 3, 8, 9)),
        (1035, (1000, 1010, 1020, 1030, 1035, 1045, 1055), (1, 2, 3, None, 8, 9)),
    ],
)
def test_later_report_replaces_its_own_time_and_leaves_a_gap_empty(start, bounds, values):
    assert join(make_timeline(1000, 1, 2, 3), make_timeline(start, 8, 9)) == (bounds, values)


def test_report_of_another_time_changes_nothing():
    earlier = make_timeline(1000, 1)
    assert (
        join_timelines(earlier, make_timeline(5000, 8), INCIDENT) is join_timelines(earlier, None, INCIDENT) is earlier
    )


@pytest.mark.parametrize(("count", "step"), [(480, 10), (481, 30), (696, 30), (697, 40)])
def test_long_timeline_gets_longer_intervals_with_their_peaks(count, step):
    values = [99 if number == 1 else None if number == 2 else number % 7 for number in range(count)]
    bounds, joined = join(None, make_timeline(1000, *values), replace(INCIDENT, last_late=1000.0 + 10 * count))
    size = step // 10
    assert (bounds[:3], bounds[-1]) == ((1000, 1000 + step, 1000 + 2 * step), 1000 + 10 * count)
    assert joined[:2] == ((0, 99) if size == 1 else (99, max(values[size : 2 * size])))


def test_each_line_keeps_its_name_and_unit_and_a_gap_ends_where_the_later_report_begins():
    joined = join_timelines(make_timeline(1000, 1), make_timeline(1020, 7, 8, 9), INCIDENT)
    assert joined.series == (
        TimelineSeries(controller="raycluster", quantity="depth_peak", unit="count", values=(1, None, 7, 8, 9)),
    )
    assert joined.bounds == (1000, 1010, 1020, 1030, 1040, 1050)


def test_short_timeline_of_a_long_incident_keeps_its_intervals():
    assert join(None, make_timeline(1000, 1, 2), replace(INCIDENT, last_late=90_000.0)) == ((1000, 1010, 1020), (1, 2))
