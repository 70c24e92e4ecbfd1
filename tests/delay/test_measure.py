"""Which late waits count, which of them are one incident, and its figures."""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.delay.measure import CALM_SECONDS, LateWait, Measure, measure_requests
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Category, CategoryShare, Delay, DelayOrigin, Objective, RequestKind
from advisor.model.signal import Window
from tests.delay.built_requests import job, ordinary

HOUR = 3600.0


def find(*found, now=HOUR, objective=None):
    return measure_requests(found, 0.0, now, objective or Objective()).find_incidents()


def test_sweep_is_one_incident_with_its_own_times_and_delay():
    (incident,) = find(*ordinary(), *(job(600 + number / 10, 20 + number) for number in range(61)))
    assert (incident.since, incident.until, incident.request_count) == (600, 686, 61)
    assert (incident.delay_seconds, incident.longest_seconds, incident.total_seconds) == (50, 80, 61 * 50)
    assert incident.objects[0] == "RayJob team/job-606"


@pytest.mark.parametrize(
    "late",
    [[], [job(600, 900)], [job(600, None)], [job(600, 17), job(602, 15), job(605, 12)]],
    ids=["none", "one slow request", "one stuck request", "a restart of the operator"],
)
def test_ordinary_hour_has_no_incident(late):
    assert find(*ordinary(), *late) == ()


def test_requests_that_are_all_a_little_late_are_an_incident_after_a_minute():
    late = [job(time, 11) for time in range(600, 900, 15)]
    assert find(*ordinary(end=600), *late[:3], now=645) == ()
    assert [incident.since for incident in find(*ordinary(end=600), *late[:5], now=675)] == [600]


def test_few_late_requests_among_very_many_meet_the_objective():
    late = [job(600 + number, 40) for number in range(10)]
    assert find(*ordinary(pause=1), *late) == ()
    assert len(find(*ordinary(pause=1), *late, objective=Objective(ratio=0.999))) == 1


def test_outage_is_found_while_its_requests_still_wait():
    (incident,) = find(*ordinary(end=600), job(600, None), job(615, None), job(630, None), now=670)
    assert (incident.since, incident.until, incident.waiting_count, incident.delay_seconds) == (600, None, 3, 55)


def test_incident_ends_with_its_last_late_request_once_a_calm_time_has_passed():
    found = (*ordinary(end=600), job(600, 60), job(610, 60))
    assert find(*found, now=670 + CALM_SECONDS - 1)[0].until is None
    assert find(*found, now=670 + CALM_SECONDS)[0].until == 670


def test_stuck_requests_keep_an_incident_open_only_until_others_have_been_served_for_a_whole_backoff():
    stuck = (*ordinary(end=600), job(600, None), job(605, None))
    assert find(*stuck)[0].until is None
    assert find(*stuck, job(700, kind=RequestKind.DELETION))[0].until is None
    assert find(*stuck, *ordinary(start=700))[0].until == 700 + MAX_BACKOFF_SECONDS


def test_summary_counts_only_the_requests_of_the_observation():
    delay = measure_requests([job(0, 99), *ordinary(600, 885), job(890, 30)], 600.0, 1000.0, Objective()).delay
    assert (delay.request_count, delay.late_count, delay.met_ratio, delay.median_seconds) == (20, 1, 0.95, 0.5)
    assert measure_requests([job(0)], 600.0, 1000.0, Objective()) is None


@given(st.lists(st.tuples(st.integers(0, 2000), st.integers(0, 200)), min_size=1, max_size=60), st.integers(0, 2400))
def test_incident_that_has_ended_never_changes(drawn, now):
    def seen_at(time):
        known = [job(start, seconds if start + seconds <= time else None) for start, seconds in drawn if start <= time]
        return find(job(0), *known, now=float(time))

    final = seen_at(10_000)
    assert all(incident in final for incident in seen_at(now) if incident.until is not None)
    assert all(earlier.until < later.until for earlier, later in pairwise(final))


def wait(since, seconds, **changed):
    """A late wait that is over; 10 s were allowed."""
    return LateWait(since, since + seconds, seconds, 10.0, is_waiting=False)._replace(**changed)


def waits_of(*requests):
    return measure_requests(requests, 0.0, HOUR, Objective()).late


def make_measure(*waits, now=100_000.0, request_count=0.0, **changed):
    """One request in four may be late."""
    delay = Delay(objective=Objective(ratio=0.75), origin=DelayOrigin.REQUESTS, met_ratio=0.5)
    return Measure(delay, now, waits, lambda *_: request_count, has_enough_data=True, **changed)


def list_times(measure):
    return [(incident.since, incident.last_late) for incident in measure.find_incidents()]


@pytest.mark.parametrize(
    ("waits", "is_incident"),
    [
        ([wait(1000, 900)], False),
        ([wait(1000, 900, weight=0.5)], False),
        ([wait(1000, 40), wait(1001, 40)], True),
        ([wait(1000, 40), wait(1001, 39.5)], False),
        ([wait(1000, 50, weight=1.5)], True),
        ([wait(1000, 49, weight=1.5)], False),
        ([wait(1000 + since, 11) for since in (0, 10, 20, 30, 50)], True),
        ([wait(1000 + since, 11) for since in (0, 10, 20, 30, 49.5)], False),
        ([wait(1000 + since, 11) for since in (0, 20, 40, 60)], False),
        ([wait(1000 + since, 11) for since in (0, 20, 40, 60, 80, 100)], True),
    ],
)
def test_incident_costs_a_minute_of_several_requests_or_lasts_a_minute(waits, is_incident):
    assert len(make_measure(*waits).find_incidents()) == is_incident


def burst(since):
    """An incident of 50 s."""
    return wait(since, 50, weight=2.0)


@pytest.mark.parametrize(("pause_seconds", "count"), [(79.5, 1), (80, 2), (500, 2)])
def test_calm_time_until_the_next_request_is_late_divides_incidents(pause_seconds, count):
    assert len(list_times(make_measure(burst(1000), burst(1040 + pause_seconds)))) == count


def test_short_wait_within_a_long_one_does_not_begin_the_calm_time():
    assert list_times(make_measure(wait(1000, 500), wait(1010, 20), burst(1400))) == [(1000, 1500)]


@pytest.mark.parametrize(("gap_seconds", "count"), [(6 * HOUR - 60.5, 1), (6 * HOUR - 60, 2), (7 * HOUR, 2)])
def test_incident_outlasts_a_gap_in_the_data_of_up_to_six_hours(gap_seconds, count):
    observed = [Window(0, 1100), Window(1100 + gap_seconds, 100_000)]
    assert len(list_times(make_measure(burst(1000), burst(1100 + gap_seconds), observed=observed))) == count


def test_single_slow_request_before_a_gap_does_not_date_the_incident_after_it():
    measure = make_measure(wait(1000, 50), burst(5000), observed=[Window(0, 1060), Window(5000, 9000)])
    assert list_times(measure) == [(5000, 5050)]


def test_earlier_incident_does_not_join_a_single_slow_request_to_the_incident_after_a_gap():
    measure = make_measure(burst(100), wait(1000, 50), burst(5000), observed=[Window(0, 1060), Window(5000, 9000)])
    assert list_times(measure) == [(100, 150), (5000, 5050)]


@pytest.mark.parametrize(("request_count", "counts"), [(7, True), (8, False), (9, False)])
def test_late_waits_count_only_beyond_the_share_that_the_objective_allows(request_count, counts):
    assert bool(make_measure(burst(1000), request_count=request_count).select_counting()) == counts


@pytest.mark.parametrize(("apart_seconds", "counting"), [(79.5, 2), (80, 1), (300, 1), (300.5, 0)])
def test_share_is_that_of_five_minutes_and_includes_the_waits_shortly_before(apart_seconds, counting):
    measure = make_measure(wait(1000, 20), wait(1000 + apart_seconds, 20), request_count=4)
    assert len(measure.select_counting()) == counting


@pytest.mark.parametrize(("times", "counts"), [((710, 1010), True), ((709, 1010), False), ((710, 1011), False)])
def test_requests_of_other_categories_do_not_dilute_the_share(times, counts):
    begins = {Category.START: [800, 900, 1000], Category.CLEANUP: times, Category.REPAIR: [900]}
    assert bool(make_measure(wait(1000, 20), request_count=6, begins=begins).select_counting()) == counts


def test_starts_do_not_dilute_the_share_of_late_repairs():
    repair = wait(1000, 20, request=replace(job(1000, 20), category=Category.REPAIR))
    begins = {Category.START: [800, 900, 950], Category.REPAIR: [1000]}
    assert make_measure(repair, request_count=4, begins=begins).select_counting() == [repair]


def test_repairs_are_judged_apart_from_starts():
    repairs = [replace(job(600 + number, 60), category=Category.REPAIR) for number in range(2)]
    (incident,) = find(*ordinary(pause=1), *repairs, replace(job(601, 60), category=Category.START))
    assert [(late.category, late.count) for late in incident.kinds] == [(Category.REPAIR, 2)]


def test_figures_are_in_milliseconds():
    incident = make_measure().make_incident(waits_of(job(600.12341, 50.11112), job(601, 60.22221), job(602, 20)))
    assert (incident.since, incident.until, incident.last_late) == (600.123, 661.222, 661.222)
    assert (incident.delay_seconds, incident.longest_seconds, incident.total_seconds) == (50.111, 60.222, 130.333)
    assert incident.high_seconds is None


def test_figures_from_metrics_reach_from_the_median_by_weight_to_the_worst_time():
    bounds = [(30.0, 90.0), (40.0, 200.12341), (50.0, 100.0)]
    waits = [wait(1000, 20 + low, bounds=(low, high), weight=low**4, is_waiting=True) for low, high in bounds]
    incident = make_measure().make_incident(waits)
    assert (incident.delay_seconds, incident.high_seconds, incident.longest_seconds) == (50, 200.123, 70)
    assert (incident.request_count, incident.total_seconds, incident.waiting_count) == (None, None, 0)
    assert not incident.is_lower_bound


def test_assumed_requests_give_only_the_times_if_a_real_one_was_late():
    incident = make_measure().make_incident([wait(500, 900, weight=9.0), wait(600, 30, request=job(600), weight=3.0)])
    assert (incident.since, incident.last_late, incident.longest_seconds) == (500, 1400, 30)
    assert (incident.request_count, incident.total_seconds) == (3, 90)


def test_five_objects_that_waited_longest_are_named():
    (incident,) = find(*(job(600 + number, 60 + number) for number in range(8)))
    assert incident.objects == tuple(f"RayJob team/job-{time}" for time in range(607, 602, -1))


@pytest.mark.parametrize(
    ("quotes", "held_since", "quote"),
    [("ab-", None, "a"), ("-bcd-", None, "b"), ("ab--", None, ""), ("a--", None, ""), ("abc", 700.0, "")],
)
def test_error_of_the_longest_wait_is_quoted_if_most_requests_failed(quotes, held_since, quote):
    late = (replace(job(600, 90 - n), quote=text.strip("-"), held_since=held_since) for n, text in enumerate(quotes))
    assert find(*late)[0].quote == quote


@pytest.mark.parametrize("bounded_seconds", [50, 60, 70])
def test_delay_is_a_lower_bound_if_that_of_the_median_request_is(bounded_seconds):
    late = (replace(job(600, seconds), is_lower_bound=seconds == bounded_seconds) for seconds in (50, 60, 70))
    assert find(*late)[0].is_lower_bound == (bounded_seconds == 60)


@pytest.mark.parametrize(
    ("delays", "is_cause"),
    [((30, 25, 90), True), ((30.5, 25, 90), False), ((30, 90), False), ((25, 25, 25, 90, 90), True)],
)
def test_idle_start_is_the_cause_if_most_requests_would_have_been_in_time_without_it(delays, is_cause):
    outside = (*waits_of(job(100, 90), job(2000, 90), job(2001, 90)), wait(600, 90), wait(600, 90))
    own, idle = waits_of(*(job(600, seconds) for seconds in delays)), Window(590, 620)
    measure = make_measure(*own, *outside, idle_starts=[Window(0, 9), idle])
    assert measure.find_delaying_start(measure.make_incident(own)) == (idle if is_cause else None)


@pytest.mark.parametrize(
    ("downtimes", "is_down"),
    [
        ([], False),
        ([(940, 1000)], True),
        ([(940.5, 1000)], False),
        ([(100, 985.5)], True),
        ([(100, 985)], False),
        ([(100, 500)], False),
        ([(990, 1000), (100, 990)], False),
    ],
)
def test_operator_is_down_after_more_than_a_handover_and_until_it_answers(downtimes, is_down):
    assert make_measure(now=1000.0, downtimes=[Window(*times) for times in downtimes]).is_down == is_down


def test_part_of_an_incident_has_only_the_waiting_of_its_time():
    measure = make_measure(wait(1000, 130, weight=3.0), wait(1110, 500), wait(1000, 50))
    (incident,) = measure.find_incidents()
    assert measure.sum_waiting(Window(1100, 1200)) == 3 * 30 + 90
    part = measure.narrow(incident, Window(1100, 1200))
    assert (part.since, part.until, part.last_late, part.delay_seconds) == (1100, None, 1200, 30)
    assert measure.narrow(incident, Window(5000, 5020)).delay_seconds == 20


@pytest.mark.parametrize(
    ("count", "now", "is_enough"), [(5, 900.0, True), (9, 2000.0, True), (4, 900.0, False), (5, 899.5, False)]
)
def test_objective_is_met_only_by_five_requests_in_five_minutes(count, now, is_enough):
    requests = [job(100), *(job(599.5 + number) for number in range(count))]
    assert measure_requests(requests, 600.0, now, Objective()).has_enough_data == is_enough


def test_summary_has_the_median_and_each_category():
    repair = replace(job(600, 20), category=Category.REPAIR)
    requests = [job(600, 1), job(600, 2), job(600, 3.12341), job(600, 4), repair]
    delay = measure_requests(requests, 0.0, HOUR, Objective()).delay
    assert (delay.median_seconds, delay.met_ratio) == (3.123, 0.8)
    assert delay.categories == (
        CategoryShare(category=Category.START, request_count=4, late_count=0),
        CategoryShare(category=Category.REPAIR, request_count=1, late_count=1),
    )


@pytest.mark.parametrize(
    ("other", "until"),
    [
        (job(700), 700 + MAX_BACKOFF_SECONDS),
        (job(610), HOUR),
        (job(HOUR - MAX_BACKOFF_SECONDS), HOUR),
        (job(700, 30), HOUR),
        (replace(job(700), held_since=701.0), HOUR),
    ],
    ids=["served", "before it was late", "just one back-off ago", "served late", "held"],
)
def test_request_is_stuck_only_after_another_was_served_in_time(other, until):
    stuck = waits_of(job(600, None), other)[0]
    assert (stuck.until, stuck.is_waiting, stuck.seconds) == (until, until == HOUR, HOUR - 600)


@pytest.mark.parametrize(
    ("changed", "others", "until"),
    [
        ({"quote": "refused", "is_cancelled": True}, [], 650 + MAX_BACKOFF_SECONDS),
        ({"quote": "refused", "is_cancelled": True}, [job(601), job(800, 30)], 830),
        ({"quote": "refused", "is_cancelled": True}, [job(620)], 650),
        ({"quote": "refused"}, [], 650),
        ({"is_cancelled": True}, [], 650),
    ],
)
def test_request_that_was_cancelled_while_it_failed_counts_until_another_is_served(changed, others, until):
    late = waits_of(replace(job(600, 50), **changed), *others)[0]
    assert (late.until, late.is_waiting) == (until, False)
