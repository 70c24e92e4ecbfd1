"""The limits of a day, and the precision of its share."""

from advisor.analysis.standing.days import list_days
from advisor.delay.measure import LateWait, Measure, measure_requests
from advisor.model.advice import DAY_SECONDS
from advisor.model.incident import Category, Delay, DelayOrigin, Objective
from advisor.model.signal import Window
from tests.analysis.standing.scenes import make_request

MIDNIGHT = 20_000 * DAY_SECONDS


def test_request_at_midnight_counts_only_on_the_new_day():
    requests = [make_request(MIDNIGHT - 50, category=Category.REPAIR), make_request(MIDNIGHT, 30)]
    requests += [make_request(MIDNIGHT + 5)] * 2
    days = list_days(measure_requests(requests, MIDNIGHT - 100, MIDNIGHT + 100, Objective()), MIDNIGHT - 100)
    assert [(day.request_count, day.met_ratio) for day in days] == [(1, 1.0), (3, 0.66667)]
    shares = [(day.worst.category, day.worst.request_count, day.worst.late_count) for day in days]
    assert shares == [(Category.REPAIR, 1, 0), (Category.START, 3, 1)]


def test_share_of_the_time_has_five_decimals():
    delay = Delay(objective=Objective(), origin=DelayOrigin.METRICS, met_ratio=1.0)
    late = [LateWait(MIDNIGHT, MIDNIGHT + 100, 60, 10, is_waiting=False)]
    measure = Measure(delay, MIDNIGHT + 300, late, lambda *_: 0.0, True, observed=[Window(MIDNIGHT, MIDNIGHT + 300)])
    assert [day.met_ratio for day in list_days(measure, MIDNIGHT)] == [0.66667]
