"""A follower takes the delay from metrics, alone and between a sidecar's answers."""

import pytest
from msgspec.structs import replace

from advisor.model.signal import Window
from advisor.service.record.follower import Follower, Progress
from tests.service.record.estimated_delay import (
    OBJECTIVE,
    ONGOING,
    answer,
    estimate,
    list_times,
    make_request,
    sum_estimated,
)


def test_each_second_of_overlapping_estimates_is_counted_once_when_it_has_settled():
    follower = Follower("eu", OBJECTIVE)
    entries = [follower.add_estimate(estimate(now)) for now in (9300.0, 10_000.0, 10_100.0)]
    counted = [(sum_estimated(entry.intervals), sum_estimated(entry.provisional)) for entry in entries]
    assert counted == [(0, 300), (620, 380), (100, 380)]
    assert entries[-1].observed == [Window(9620.0, 10_100.0)]


def test_source_that_has_lost_its_past_leaves_the_unsettled_estimates_as_they_are():
    follower = Follower("eu", OBJECTIVE)
    follower.add_estimate(estimate(10_000.0, (9800.0, 10_000.0)))
    entry = follower.add_estimate(estimate(10_200.0, start=10_100.0))
    assert (sum_estimated(entry.intervals), sum_estimated(entry.provisional)) == (380, 100)
    assert list_times(entry) == [(9800, 10_000, 10_000)]


@pytest.mark.parametrize(("now", "is_new"), [(10_001, True), (10_000, False), (9620, False)])
def test_older_estimate_is_ignored(now, is_new):
    follower = Follower("eu", OBJECTIVE)
    follower.add_estimate(estimate(10_000.0, (9800.0, 10_000.0)))
    entry = follower.add_estimate(estimate(float(now), (9800.0, now)))
    assert (entry is not None, follower.is_repeating_time) == (is_new, False)


@pytest.mark.parametrize(("now", "goes_on"), [(9619, True), (6400, True), (6399, False)])
def test_incident_waits_up_to_an_hour_for_a_clock_that_was_set_back(now, goes_on):
    follower = Follower("eu", OBJECTIVE)
    follower.add_estimate(estimate(10_000.0, (9800.0, 10_000.0)))
    entry = follower.add_estimate(estimate(float(now), (now - 200.0, now)))
    assert (follower.ongoing is not None, follower.observed_until) == (goes_on, 10_000.0 if goes_on else 0.0)
    assert [found.is_end_observed for found in entry.incidents] == ([] if goes_on else [False])


@pytest.mark.parametrize("step", [30, 379, 380, 1000])
def test_incidents_from_metrics_are_the_same_at_any_pace(step):
    follower, found = Follower("eu", OBJECTIVE), {}
    waits = ((9500.0, 9620.0), (9650.0, 9700.12341), (10_000.0, 10_050.0), (11_000.0, 11_015.0))
    for now in range(9000 + step, 13_000, step):
        entry = follower.add_estimate(estimate(float(now), *((a, min(b, now)) for a, b in waits if a + 10 < now)))
        found |= {own.incident.since: (own.incident.until, own.is_end_observed) for own in entry.incidents}
    assert found == {9500: (9700.123, True), 10_000: (10_050, True)}
    assert entry.progress.settled_waits == [] or entry.progress.settled_waits[0].since == 11_000


def test_metrics_are_needed_from_a_back_off_before_the_end_and_from_before_an_outage():
    follower = Follower("eu", OBJECTIVE)
    follower.add_estimate(estimate(12_000.0))
    assert follower.needs_metrics_from == 12_000 - 1460
    follower.add_estimate(estimate(12_100.0, (10_000.0, 12_100.0)))
    assert follower.needs_metrics_from == 10_000 - 300


@pytest.mark.parametrize(
    ("quote", "waits", "times"),
    [
        ("", [(10_000.0, 10_121.0)], [(10_000, 10_200, 10_200)]),
        ("", [(10_000.0, 10_120.0)], None),
        ("", [(9000.0, 9100.0)], None),
        ("", [], None),
        ("refused", [(10_000.0, 10_200.0)], None),
        ("refused", [(10_400.0, 10_500.0)], [(10_000, 10_500, None)]),
    ],
    ids=["shown", "only its first part", "only an earlier one", "not shown", "retries may wait", "goes on"],
)
def test_metrics_end_an_incident_of_requests_only_if_they_have_shown_it(quote, waits, times):
    follower = Follower("eu", OBJECTIVE, last=replace(ONGOING, request_count=9, quote=quote))
    entry = follower.add_estimate(estimate(10_500.0, *waits))
    assert (entry and list_times(entry)) == times


@pytest.mark.parametrize(("vanished_at", "traced_at"), [(None, 10_200.0), (10_100.0, 10_100.0)])
def test_incident_is_given_up_six_hours_after_the_last_trace_of_its_operator(vanished_at, traced_at):
    follower = Follower("eu", OBJECTIVE, Progress(vanished_at=vanished_at), last=replace(ONGOING, waiting_count=4))
    assert [follower.has_lost_trace(traced_at + 6 * 3600 + more) for more in (-1, 0, 1)] == [False, True, True]
    (closed,) = follower.give_up().incidents
    assert (closed.incident.until, closed.incident.waiting_count, closed.is_end_observed) == (10_200, 0, False)
    assert not follower.has_lost_trace(1e9)
    assert follower.give_up().incidents == []


@pytest.mark.parametrize(
    ("now", "times", "is_undecided"),
    [
        (10_005.0, {"waiting_since": 10_000.0}, True),
        (10_005.0, {"waiting_since": 9999.0}, True),
        (10_005.0, {"waiting_since": 10_001.0}, False),
        (10_005.0, {"turns": ((9999.0, 10_001.0),)}, False),
        (10_079.0, {"waiting_since": 10_001.0}, True),
        (10_080.0, {"waiting_since": 10_001.0}, False),
        (10_200.0, {"waiting_since": 10_001.0}, False),
    ],
)
def test_new_watcher_is_undecided_while_a_long_wait_may_become_an_incident(now, times, is_undecided):
    follower = Follower("eu", OBJECTIVE)
    follower.add_requests(answer(now, make_request(**times)))
    assert follower.is_undecided == is_undecided


def test_downtime_is_an_incident_without_any_request():
    follower = Follower("eu", OBJECTIVE)
    entry = follower.add_requests(answer(10_075.0, downtimes=((9900.0, 10_075.0),), working_since=9000.0))
    assert [found.incident.until for found in entry.incidents] == [None]
    assert (entry.measure.is_down, entry.measure.started_at, follower.is_undecided) == (True, 9000.0, False)


def test_wait_that_began_in_the_last_incident_does_not_make_the_next_overlap_it():
    follower = Follower("eu", OBJECTIVE, last=replace(ONGOING, until=10_200.0))
    late = (make_request(name, waiting_since=10_100.0) for name in "ab")
    assert list_times(follower.add_requests(answer(10_400.0, *late))) == [(10_200, 10_400, None)]


def test_request_whose_second_wait_is_longer_than_its_settled_first_counts_once():
    follower = Follower("eu", OBJECTIVE)
    others = [make_request(name, waiting_since=10_000.0) for name in "bc"]
    follower.add_requests(answer(10_500.0, make_request(turns=((10_000.0, 10_050.0),)), *others))
    twice = make_request(turns=((10_000.0, 10_050.0),), waiting_since=10_510.0)
    (found,) = follower.add_requests(answer(10_600.0, twice, *others)).incidents
    assert (found.incident.request_count, found.teams) == (3, {"team": 3})
    assert [request.subject[-1] for request in found.requests] == ["b", "c", "a"]
