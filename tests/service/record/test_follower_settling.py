"""What a follower keeps between readings. A wait settles after 380 s, and is context for others for 1,460 s."""

import dataclasses

import pytest
from msgspec.structs import replace

from advisor.model.signal import Window
from advisor.service.record.follower import MAX_NAMED_REQUESTS, Follower, Progress
from tests.service.record.estimated_delay import (
    OBJECTIVE,
    ONGOING,
    answer,
    estimate,
    list_times,
    make_request,
    sum_estimated,
)


def served(since, until, names="ab"):
    return [make_request(name, turns=((since, until),)) for name in names]


def waiting(since, names="yz"):
    return [make_request(name, waiting_since=since) for name in names]


def follow(*readings, last=None):
    """Return the entry of the last reading; each is a sidecar's answer or an estimate."""
    follower = Follower("eu", OBJECTIVE, last=last)
    for reading in readings:
        entry = follower.add_requests(reading) if hasattr(reading, "requests") else follower.add_estimate(reading)
    return entry


def count_late(entry):
    return [found.incident.request_count for found in entry.incidents]


def test_new_follower_needs_all_requests():
    follower = Follower("eu", OBJECTIVE)
    assert (follower.answered_at, follower.observed_until) == (0.0, 0.0)


def test_answer_without_requests_shows_nothing_late_and_proves_nothing():
    measure = follow(answer(10_100.0)).measure
    assert (measure.delay.met_ratio, measure.count_requests(0.0, 1e9), measure.has_enough_data) == (1.0, 0.0, False)


@pytest.mark.parametrize(("now", "is_forgotten"), [(11_461.0, False), (11_462.0, True)])
def test_served_request_is_forgotten_when_it_can_decide_no_other_wait(now, is_forgotten):
    entry = follow(answer(10_010.0, *served(10_000.0, 10_001.0, "a")), answer(now))
    assert (None in entry.requests.values()) == is_forgotten


@pytest.mark.parametrize(("now", "count"), [(10_429.0, 0), (10_430.0, 2), (10_431.0, 2)])
def test_wait_of_a_request_settles_and_counts_once(now, count):
    entry = follow(answer(now, *served(10_000.0, 10_050.0), *waiting(10_000.0)))
    assert (len(entry.progress.settled_waits), count_late(entry)) == (count, [4])


@pytest.mark.parametrize("until", [9619.0, 9620.0, 9621.0])
@pytest.mark.parametrize("times", [[10_000.0], [10_000.0, 10_100.0]])
def test_estimated_wait_is_either_settled_or_measured_again(times, until):
    progress = follow(*(estimate(now, (9500.0, until), (9600.0, now)) for now in times)).progress
    assert sorted(wait.since for wait in (*progress.settled_waits, *progress.estimated_waits)) == [9500, 9600]


def test_incident_keeps_the_waits_of_requests_that_are_forgotten():
    first = answer(10_100.0, *served(10_000.0, 10_050.0), *waiting(10_000.0))
    assert count_late(follow(first, *(answer(now, *waiting(10_000.0)) for now in (10_500.0, 12_000.0, 12_015.0)))) == [
        4
    ]


def test_request_that_comes_again_after_its_wait_has_settled_is_another_one():
    first = answer(10_500.0, *served(10_000.0, 10_050.0, "a"), *waiting(10_000.0))
    assert count_late(follow(first, answer(10_600.0, *waiting(10_510.0, "a"), *waiting(10_000.0)))) == [4]


def test_incident_keeps_its_requests_when_metrics_take_over():
    entry = follow(answer(10_100.0, *waiting(10_000.0)), estimate(10_130.0, (10_000.0, 10_130.0)))
    assert (list_times(entry), count_late(entry)) == ([(10_000, 10_130, None)], [2])


def test_ongoing_incident_takes_the_figures_of_each_reading():
    (found,) = follow(answer(10_100.0, *waiting(10_000.0)), answer(10_200.0, *waiting(10_000.0))).incidents
    assert (found.incident.delay_seconds, found.incident.waiting_count, found.is_end_observed) == (200, 2, True)


@pytest.mark.parametrize(("now", "is_kept"), [(10_974.0, True), (10_975.0, False), (12_000.0, False)])
def test_wait_outside_of_an_incident_is_kept_while_it_can_become_part_of_one(now, is_kept):
    entry = follow(estimate(10_000.0, (9500.0, 9515.0)), estimate(now))
    assert bool(entry.progress.settled_waits) == is_kept


@pytest.mark.parametrize(("seconds", "count"), [(6 * 3600 - 1, 2), (6 * 3600, 1), (7 * 3600, 1)])
def test_observed_times_are_kept_for_the_six_hours_that_an_incident_can_outlast(seconds, count):
    entry = follow(estimate(10_000.0), estimate(10_000.0 + seconds, start=9900.0 + seconds))
    assert len(entry.progress.observed) == count


@pytest.mark.parametrize(
    ("observed", "seconds"),
    [([Window(9620.0, 10_200.0)], (200, 380)), ([Window(9000.0, 9650.0), Window(10_100.0, 10_200.0)], (30, 100))],
    ids=["from its begin", "with a gap"],
)
def test_source_that_still_has_the_unsettled_time_measures_it_again(observed, seconds):
    entry = follow(estimate(10_000.0), dataclasses.replace(estimate(10_200.0), observed=observed))
    assert (sum_estimated(entry.intervals), sum_estimated(entry.provisional)) == seconds


@pytest.mark.parametrize(
    ("late", "now", "is_judged"),
    [
        (waiting(10_100.0, "z"), 10_489.0, False),
        (waiting(10_100.0, "z"), 10_490.0, True),
        (waiting(10_100.0, "z"), 12_000.0, True),
        (served(10_100.0, 10_200.0, "z"), 10_579.0, True),
        (served(10_100.0, 10_200.0, "z"), 10_580.0, False),
        (served(10_100.0, 10_200.0, "z"), 10_700.0, False),
    ],
)
def test_one_of_few_late_requests_is_judged_for_good_if_its_wait_outlasts_the_settling(late, now, is_judged):
    timely = (*served(10_000.0, 10_001.0, map(str, range(20))), *served(10_120.0, 10_121.0, "a"))
    entry = follow(answer(now, *timely, *late))
    judged = [known.reported for known in entry.requests.values() if known and known.is_judged]
    assert judged == (late if is_judged else [])


@pytest.mark.parametrize(
    ("until", "times"),
    [(10_250.0, []), (10_280.0, []), (10_280.0004, []), (10_280.1234, [(10_200, 10_280.123, None)])],
)
def test_wait_that_ended_in_the_calm_time_of_the_last_incident_begins_no_new_one(until, times):
    assert (
        list_times(follow(answer(10_300.0, *served(10_150.0, until)), last=replace(ONGOING, until=10_200.0))) == times
    )


def test_incident_begins_to_the_millisecond_with_its_first_wait():
    assert list_times(follow(answer(10_100.0, *waiting(10_000.12341)))) == [(10_000.123, 10_100, None)]


@pytest.mark.parametrize("since", [10_101.0, 50_000.0])
def test_incident_from_before_the_clock_was_set_back_hides_no_new_one(since):
    last = replace(ONGOING, since=since, until=since + 200.0, last_late=since + 200.0)
    assert list_times(follow(answer(10_100.0, *waiting(10_000.0)), last=last)) == [(10_000, 10_100, None)]


@pytest.mark.parametrize(
    ("seen_until", "seen_again_at", "is_observed"),
    [(10_000.0, 10_079.0, True), (10_000.0, 10_080.0, False), (10_000.5, 10_500.0, True)],
)
def test_end_is_observed_if_any_of_the_calm_time_after_it_was(seen_until, seen_again_at, is_observed):
    entry = follow(
        estimate(9990.0, (9800.0, 9990.0)),
        estimate(seen_until, (9800.0, 10_000.0)),
        estimate(10_600.0, start=seen_again_at),
    )
    assert [(found.incident.until, found.is_end_observed) for found in entry.incidents] == [(10_000, is_observed)]


def test_reading_that_is_a_little_old_after_a_restart_is_no_clock_that_was_set_back():
    follower = Follower("eu", OBJECTIVE, Progress(observed=[Window(9000.0, 10_200.0)]), last=ONGOING)
    assert (follower.add_estimate(estimate(10_190.0)), follower.is_repeating_time) == (None, False)


def test_time_is_repeated_until_the_clock_has_caught_up():
    follower, repeating = Follower("eu", OBJECTIVE, last=ONGOING), []
    for now in (9500.0, 10_199.5, 10_200.0):
        follower.add_estimate(estimate(now))
        repeating.append(follower.is_repeating_time)
    assert repeating == [True, True, False]


def test_waits_beyond_the_named_ones_are_joined_by_team_and_length_and_keep_their_sums():
    longest = served(10_000.0, 10_100.0, map(str, range(MAX_NAMED_REQUESTS)))
    similar = [*served(10_000.0, 10_032.0, "a"), *served(10_001.0, 10_033.5, "b")]
    others = [*served(10_000.0, 10_040.0, "c"), replace(similar[0], subject="RayJob other/a")]
    first = answer(10_500.0, *longest, *similar, *others, *waiting(10_000.0))
    entry = follow(first, answer(10_515.0, *waiting(10_000.0)), estimate(10_530.0, (10_000.0, 10_530.0)))
    joined = entry.progress.settled_waits[MAX_NAMED_REQUESTS:]
    assert [(wait.since, wait.until, wait.seconds, wait.weight) for wait in joined] == [
        (10_000, 10_040, 40, 1),
        (10_000, 10_033.5, 32.25, 2),
        (10_000, 10_032, 32, 1),
    ]
    assert entry.incidents[0].teams == {"team": MAX_NAMED_REQUESTS + 5, "other": 1}
