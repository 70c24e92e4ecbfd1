"""The share of the requests that met the objective, day by day."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.analysis.standing.days import list_days
from advisor.delay.measure import LateWait, Measure, measure_requests
from advisor.model.advice import DAY_SECONDS, KEPT_DAYS, Day
from advisor.model.incident import Category, CategoryShare, Delay, DelayOrigin, Objective, Request, RequestKind
from advisor.model.signal import Window

MIDNIGHT = 20_000 * DAY_SECONDS


@given(st.lists(st.tuples(st.integers(-1500, 1500), st.sampled_from([1.0, 30.0])), min_size=1, max_size=40))
def test_each_request_counts_on_its_day(drawn):
    requests = [
        Request(kind=RequestKind.RAYJOB, subject="", turns=((MIDNIGHT + begin, MIDNIGHT + begin + seconds),))
        for begin, seconds in drawn
    ]
    measure = measure_requests(requests, MIDNIGHT - 1500, MIDNIGHT + 2400, Objective())
    by_day = ([seconds for begin, seconds in drawn if (begin >= 0) == is_second] for is_second in (False, True))
    expected = [(len(day), pytest.approx(day.count(1.0) / len(day), abs=1e-4)) for day in by_day if day]
    assert [(day.request_count, day.met_ratio) for day in list_days(measure, MIDNIGHT - 1500)] == expected


def test_quick_starts_do_not_hide_a_late_repair():
    start = Request(kind=RequestKind.RAYJOB, subject="", turns=((MIDNIGHT, MIDNIGHT + 1),))
    repair = Request(kind=RequestKind.SCALE_UP, category=Category.REPAIR, subject="", waiting_since=MIDNIGHT)
    (day,) = list_days(measure_requests([*[start] * 99, repair], MIDNIGHT, MIDNIGHT + 60, Objective()), MIDNIGHT)
    assert (day.met_ratio, day.worst) == (0.99, CategoryShare(category=Category.REPAIR, request_count=1, late_count=1))


def list_days_from_metrics(late, *observed):
    delay = Delay(objective=Objective(), origin=DelayOrigin.METRICS, met_ratio=1.0)
    measure = Measure(delay, observed[-1].end, late, lambda _start, _end: 0.0, has_enough_data=True, observed=observed)
    return list_days(measure, observed[0].start)


def test_metrics_give_a_share_of_the_time_for_the_last_days():
    late = [LateWait(MIDNIGHT - 864, MIDNIGHT + 432, 60, 10, is_waiting=False)]
    days = list_days_from_metrics(late, Window(MIDNIGHT - 30 * DAY_SECONDS, MIDNIGHT + DAY_SECONDS / 2))
    assert days[-2:] == (Day(day="2024-10-03", met_ratio=0.99), Day(day="2024-10-04", met_ratio=0.99))
    assert len(days) == KEPT_DAYS + 1


def test_time_without_samples_does_not_count_as_met():
    late = [LateWait(MIDNIGHT, MIDNIGHT + 360, 60, 10, is_waiting=False)]
    hours = (Window(start, start + 3600) for start in (MIDNIGHT - 3 * DAY_SECONDS, MIDNIGHT))
    expected = (Day(day="2024-10-01", met_ratio=1.0), Day(day="2024-10-04", met_ratio=0.9))
    assert list_days_from_metrics(late, *hours) == expected
