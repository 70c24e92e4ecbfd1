"""Requests and estimates are counted into intervals, which add up to charts and shares."""

import pytest
from msgspec.structs import replace

from advisor.analysis.inputs.recent_delay import DelayRange
from advisor.delay.measure import LateWait
from advisor.model.incident import Category, CategoryShare, DelayOrigin, Objective, Request, RequestKind
from advisor.model.signal import Window
from advisor.service.record import intervals
from advisor.service.record.intervals import Interval, IntervalCounter
from advisor.service.record.windows import clip_windows, join_windows, list_gaps

OBJECTIVE = Objective()


def make_request(*turns, **changed):
    return Request(kind=RequestKind.RAYJOB, subject="RayJob team/a", turns=turns, **changed)


def by_start(counter, resolution=15):
    return {row.start: row.interval for row in counter.list_rows() if row.step_seconds == resolution}


def count(*requests):
    counter = IntervalCounter()
    for request in requests:
        counter.add_request(request, 9000.0, OBJECTIVE)
    return counter


@pytest.mark.parametrize(("end", "starts"), [(7200.0, (7185, 7080, 6600, 3600)), (7200.5, (7200,) * 4)])
def test_request_counts_at_each_resolution_where_its_longest_wait_ended(end, starts):
    rows = count(make_request((100.0, 100.12341), (end - 20.0, end), (8000.0, 8001.0))).list_rows()
    assert [(row.step_seconds, row.start) for row in rows] == list(zip((15, 120, 600, 3600), starts, strict=True))
    for _, _, interval in rows:
        assert (interval.requests, interval.late) == ({Category.START: 1},) * 2
        assert (list(interval.delays.values()), interval.longest_seconds) == ([1], 21.123)


def test_request_that_never_waited_is_not_counted():
    counter = count(make_request())
    counter.add_waiting(make_request(), Window(0.0, 900.0))
    assert counter.list_rows() == []


def test_history_has_the_shares_by_category_and_percentiles_within_a_bucket():
    starts = [make_request((1000.0, 1000.0 + seconds)) for seconds in (*[0.0] * 3, *[1.0] * 6, 2.0, 3.0, *[4.0] * 7)]
    repairs = [make_request((1000.0, 1000.0 + seconds), category=Category.REPAIR) for seconds in (16.0, 50.0)]
    history = intervals.make_history(None, by_start(count(*starts, *repairs)), OBJECTIVE)
    delay = history.delay
    assert (delay.origin, delay.request_count, delay.late_count, delay.met_ratio) == (DelayOrigin.REQUESTS, 20, 2, 0.9)
    assert (delay.median_seconds, history.p95_seconds) == (3.084, 49.351)
    assert delay.categories == (
        CategoryShare(category=Category.START, request_count=18, late_count=0),
        CategoryShare(category=Category.REPAIR, request_count=2, late_count=2),
    )


@pytest.mark.parametrize(("late_seconds", "met_ratio"), [(0.0, 1.0), (15.0, 0.75), (70.0, 0.0)])
def test_without_requests_the_share_is_that_of_the_estimated_time(late_seconds, met_ratio):
    parts = [Interval(estimated_seconds=30.0, late_seconds=late_seconds / 2.0)] * 2
    delay = intervals.sum_intervals(parts).make_delay(OBJECTIVE)
    assert (delay.origin, delay.met_ratio) == (DelayOrigin.METRICS, met_ratio)
    assert Interval().make_delay(OBJECTIVE) is None


def list_waiting(request, window):
    counter = IntervalCounter()
    counter.add_waiting(request, window)
    found = by_start(counter)
    assert all(list(interval.waiting.values()) == [1] for interval in found.values())
    return {start: interval.longest_seconds for start, interval in found.items()}


def test_waiting_request_shows_its_delay_so_far_at_each_end_of_an_interval():
    request = make_request((10.0, 12.0), (40.0, 47.12341), waiting_since=100.0)
    assert list_waiting(request, Window(0.0, 135.0)) == {30: 7.0, 90: 14.123, 105: 29.123}
    assert list_waiting(request, Window(110.0, 135.5)) == {105: 29.123, 120: 44.123}


def test_wait_of_days_is_counted_only_in_the_intervals_that_are_kept():
    waiting = list_waiting(make_request(waiting_since=0.0), Window(0.0, 150_000.0))
    assert (len(waiting), min(waiting)) == (480, 150_000 - 481 * 15)


def test_estimates_are_cut_at_the_intervals():
    counter = IntervalCounter()
    late = [LateWait(19.87659, 45.0, 25.0, 10.0, is_waiting=False), LateWait(75.0, 99.0, 24.0, 10.0, is_waiting=False)]
    ranges = [DelayRange(Window(0.0, 15.0), 1.12341, 2.12341), DelayRange(Window(65.0, 200.0), 0.0, 0.5)]
    counter.add_estimates(Window(10.0, 80.0), late, ranges, OBJECTIVE)
    counter.add_estimates(Window(500.0, 500.0), late, ranges, OBJECTIVE)
    found = {
        start: (part.estimated_seconds, part.low_seconds, part.high_seconds)
        for start, part in by_start(counter).items()
    }
    assert found == {
        0: (5.0, 1.123, 2.123),
        15: (15.0, 10.123, 10.123),
        30: (15.0, 25.123, 25.123),
        45: (15.0, 0.0, 0.0),
        60: (15.0, 0.0, 0.5),
        75: (5.0, 5.0, 5.0),
    }
    assert [bool(part.late_seconds) for part in by_start(counter).values()] == [False, True, True, False, False, True]


@pytest.mark.parametrize(("seconds", "resolution"), [(60, 15), (7200, 15), (7201, 120), (57_601, 600), (1e9, 3600)])
def test_resolution_is_the_finest_that_fits_a_chart(seconds, resolution):
    assert intervals.choose_resolution_seconds(seconds) == resolution


def test_chart_has_served_and_waiting_requests_and_no_value_without_any():
    counter = count(*(make_request((40.0, 40.0 + seconds)) for seconds in (1.0, 1.0, 1.0, 2.0, 2.0)))
    for _ in range(2):
        counter.add_waiting(make_request(waiting_since=41.0), Window(0.0, 46.0))
    known = by_start(counter) | {60: Interval(estimated_seconds=15.0, low_seconds=3.0, high_seconds=9.0)}
    chart = intervals.make_chart(intervals.list_starts(Window(44.0, 61.0), 15), known, [Window(45.0, 60.0)])
    assert (chart.bounds, chart.gaps) == ((30.0, 45.0, 60.0, 75.0), (Window(45.0, 60.0),))
    assert (chart.median_seconds, chart.p95_seconds) == ((2.0, None, None), (4.0, None, None))
    assert chart.longest_seconds == (4.0, None, None)
    assert (chart.low_seconds, chart.high_seconds) == ((None, None, 3.0), (None, None, 9.0))


def test_percentile_is_never_above_the_longest_delay():
    (interval,) = by_start(count(make_request((0.0, 3.0)))).values()
    assert interval.make_delay(OBJECTIVE).median_seconds == 3.0
    assert replace(interval, longest_seconds=9.0).make_delay(OBJECTIVE).median_seconds > 3.0


def test_delay_below_a_second_has_a_bucket_of_its_own():
    (interval,) = by_start(count(*(make_request((0.0, seconds)) for seconds in (0.25, 0.25, 4.0)))).values()
    assert interval.make_delay(OBJECTIVE).median_seconds == 0.25


@pytest.mark.parametrize(
    ("ends", "since", "request_count"),
    [((), None, 4), ((20.0,), 30.0, 2), ((5.0, 35.0), 45.0, 1)],
    ids=["never changed", "within an interval", "twice"],
)
def test_figures_begin_after_the_last_interval_that_another_objective_has_judged(ends, since, request_count):
    counter = IntervalCounter()
    for end in ends:
        counter.add_request(make_request((0.0, end)), 60.0, Objective(delay_seconds=30.0))
    for end in (10.0, 25.0, 40.0, 55.0):
        counter.add_request(make_request((0.0, end)), 60.0, OBJECTIVE)
    chart = intervals.make_chart(range(0, 60, 15), by_start(counter), ())
    history = intervals.make_history(chart, by_start(counter), OBJECTIVE)
    assert (history.objective_since, history.delay.request_count) == (since, request_count)


def test_estimate_of_a_part_of_a_second_counts_and_a_later_wait_does_not_show_in_it():
    counter = IntervalCounter()
    late = [LateWait(since, 99.0, 50.0, 10.0, is_waiting=False) for since in (14.0, 40.0)]
    counter.add_estimates(Window(10.0, 10.5), late, [DelayRange(Window(20.0, 25.0), 3.0, 4.0)], OBJECTIVE)
    assert [(row.interval.estimated_seconds, row.interval.high_seconds) for row in counter.list_rows()] == [
        (0.5, 0)
    ] * 4


def make_windows(*bounds):
    return [Window(*own) for own in bounds]


def test_windows_are_joined_clipped_and_inverted():
    windows = make_windows((50, 60), (0, 10), (10, 20), (52, 55), (58, 70), (90, 95))
    joined = join_windows(windows)
    assert joined == make_windows((0, 20), (50, 70), (90, 95))
    assert clip_windows(joined, 19.5, 90) == make_windows((19.5, 20), (50, 70))
    assert clip_windows(joined, 30, 40) == []
    assert list_gaps(windows, Window(5, 80)) == make_windows((20, 50), (70, 80))
