"""From a sidecar's answers to incidents and intervals."""

from random import Random

import pytest
from msgspec.structs import replace

from advisor.delay.measure import measure_requests
from advisor.model.incident import Blame
from advisor.model.signal import Window
from advisor.service.record.follower import MAX_NAMED_REQUESTS
from advisor.service.record.values import Ending
from tests.service.record.followed_requests import BEGIN, OBJECTIVE, Followed, make_requests


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.long_except("5")
def test_any_pace_of_reading_gives_the_incidents_and_share_of_one_analysis(seed):
    random, requests = Random(seed), []
    outages = [Window(start, start + random.uniform(20, 700)) for start in random.sample(range(100, 2500), 3)]
    for number in range(300):
        since = random.uniform(0, 3300)
        until = max((since, *(outage.end for outage in outages if since in outage))) + random.expovariate(1.0)
        requests += make_requests(since, until, 1, str(number))
    followed = Followed().read(requests, 0, 3600, random.choice((30, 120, 900, 3600)))
    whole = measure_requests(requests, BEGIN, BEGIN + 3600, OBJECTIVE)
    assert tuple(followed.store.list_incidents("eu")[::-1]) == whole.find_incidents() != ()
    delay = followed.read_delay(3600).delay
    assert (delay.request_count, delay.late_count) == (300, whole.delay.late_count)
    assert delay.median_seconds == pytest.approx(whole.delay.median_seconds, rel=0.045)


def at_first_sight(request):
    turns = tuple((BEGIN + 400, end) for _, end in request.turns)
    return replace(request, key="2", turns=turns, waiting_since=request.waiting_since and BEGIN + 400)


def without_evidence(request):
    return replace(request, waiting_since=None, held_since=request.waiting_since, blame=Blame.UNEXPLAINED)


@pytest.mark.parametrize("change", [lambda request: request, at_first_sight, without_evidence])
@pytest.mark.long
def test_incident_and_its_requests_outlast_a_restart_of_the_watcher(change):
    requests = make_requests(100, 700)
    followed = Followed().read(requests, 0, 240).read(requests, 405, 900, started=400, change=change)
    assert followed.incidents == [(100, 700, Ending.OVER)]
    assert followed.record.get_incident(1).incident.total_seconds == 6 * 600
    assert followed.read_delay(900).delay.request_count == 6
    assert followed.record.get_details(1).delay.gaps[-1] == Window(BEGIN + 240, BEGIN + 400)


@pytest.mark.parametrize("change", [at_first_sight, without_evidence])
@pytest.mark.long
def test_requests_outlast_a_rolling_update_of_the_watcher(change):
    requests = make_requests(100, 700)
    followed = Followed().read(requests, 0, 420).read(requests, 435, 900, started=400, change=change)
    assert followed.incidents == [(100, 700, Ending.OVER)]
    assert followed.record.get_incident(1).incident.total_seconds == 6 * 600


def test_end_in_a_gap_needs_observed_calm_and_is_called_not_observed():
    requests = make_requests(100, 300)
    followed = Followed().read(requests, 0, 240).read(requests, 1005, 1065, started=1000)
    assert followed.incidents == [(100, 240, Ending.ONGOING)]
    assert followed.read(requests, 1080, 1080, started=1000).incidents == [(100, 240, Ending.NOT_OBSERVED)]


def test_incident_whose_waits_are_taken_back_stays_and_ends():
    followed = Followed().read(make_requests(100, 900), 0, 240).read([], 255, 330)
    assert followed.incidents == [(100, 240, Ending.OVER)]


def test_few_stuck_requests_do_not_become_an_incident_when_their_neighbours_are_forgotten():
    usual = [request for time in range(0, 600, 3) for request in make_requests(time, time + 1, 1, str(time))]
    assert Followed().read([*usual, *make_requests(400, 9000, 2)], 0, 3600, 120).incidents == []


@pytest.mark.long
def test_long_incident_counts_all_its_requests_and_names_the_longest():
    requests = [one for time in range(0, 4000, 20) for one in make_requests(time, time + 20 + time / 100, 6, str(time))]
    record = Followed().read(requests, 0, 4500, 300).record
    (whole,), recorded = (
        measure_requests(requests, BEGIN, BEGIN + 4500, OBJECTIVE).find_incidents(),
        record.get_incident(1),
    )
    assert (recorded.incident.request_count, recorded.teams) == (1200, {"team-0": 600, "team-1": 600})
    assert recorded.incident.total_seconds == pytest.approx(whole.total_seconds)
    assert recorded.incident.delay_seconds == pytest.approx(whole.delay_seconds, rel=0.05)
    assert len(record.get_details(1).requests) == MAX_NAMED_REQUESTS


def test_requests_that_still_wait_are_in_chart_and_share():
    history = Followed().read(make_requests(30, 900), 0, 90).read_delay(90)
    assert history.chart.longest_seconds[2:] == (15, 30, 45, 60)
    assert (history.delay.request_count, history.delay.met_ratio) == (6, 0.0)


def test_request_that_drops_its_shortest_turn_counts_once():
    turns = tuple((BEGIN + 15 * number - number, BEGIN + 15 * number) for number in range(1, 5))
    followed, requests = Followed(), make_requests(0, 900, count=1)
    followed.read(requests, 45, 45, change=lambda request: replace(request, turns=turns[:3], waiting_since=None))
    followed.read(requests, 60, 60, change=lambda request: replace(request, turns=turns[1:], waiting_since=None))
    assert followed.record.read_share("eu", Window(BEGIN, BEGIN + 60), OBJECTIVE).request_count == 1


def test_clock_that_is_set_back_hides_no_incident():
    followed = Followed().read(make_requests(9000, 9100), 9000, 9300).read(make_requests(100, 200), 0, 300)
    assert followed.incidents == [(100, 200, Ending.OVER), (9000, 9100, Ending.OVER)]


def test_chart_of_an_incident_outlives_the_fine_intervals_and_goes_with_the_incident():
    record = Followed().read(make_requests(100, 200), 0, 300).record
    details = record.get_details(1)
    record.prune(BEGIN + 1e6, kept_seconds=2e6)
    assert record.get_details(1) == details
    assert [day.request_count for day in record.list_days("eu", BEGIN + 1e6)] == [6]
    record.prune(BEGIN + 3e6, kept_seconds=2e6)
    assert (record.count_incidents(None), record.list_observed("eu"), record.get_details(1).delay) == (0, [], None)


@pytest.mark.parametrize("table", ["incidents", "incident_details", "delays", "requests", "followers"])
@pytest.mark.long_except("delays")
def test_damaged_rows_are_counted_and_the_record_goes_on(table):
    requests = make_requests(100, 400)
    followed = Followed().read(requests, 0, 240)
    followed.store._connections.writer.execute(f"UPDATE {table} SET data = x'00ff'")
    assert followed.read(requests, 255, 600).incidents == [(100, 400, Ending.OVER)]
    assert followed.store.unreadable.count_by_operator().total() > 0


def test_short_last_turn_of_a_late_request_is_no_second_peak():
    (request,) = make_requests(10, 100, 1)
    request = replace(request, turns=(*request.turns, (BEGIN + 299.5, BEGIN + 300.5)))
    followed = Followed().read([request], 330, 330)
    longest = [seconds for seconds in followed.read_delay(330).chart.longest_seconds if seconds]
    assert longest[-2:] == [91.0, 0.5]
