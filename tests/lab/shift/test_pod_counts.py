from lab.shift.pod_counts import Minute, ServerTotal, format_pod_counts, list_minutes
from tests.signals.client_requests import Interval, observe_client


def test_minute_has_the_servers_count_beside_both_estimates():
    observed = observe_client([Interval(10, 1.5, other_count=30)] * 4 + [Interval(1, 1.5, other_count=30)] * 4)
    totals = [ServerTotal(0.0, 0, 0), ServerTotal(60.0, 40, 60), ServerTotal(120.0, 44, 66)]
    assert list(list_minutes(totals, observed)) == [Minute(40, 1.5, counted=40.0, half_of_creations=80.0)]


def test_baseline_is_scored_on_the_minutes_that_have_a_count():
    minutes = [Minute(100, 1.0, 105.0, 120.0), Minute(100, 1.0, 120.0, 200.0), Minute(100, 1.0, None, 100.0)]
    *_, within_a_tenth, within_a_quarter = format_pod_counts(minutes)
    assert (within_a_tenth, within_a_quarter) == ("| 1.1 | 1 | 0 |", "| 1.25 | 2 | 1 |")
