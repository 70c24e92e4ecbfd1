"""The operator delay that metrics alone show."""

from itertools import accumulate

import pytest

from advisor.model.incident import DelayOrigin, Objective
from advisor.model.signal import Window
from advisor.signals.observed_delay import measure_delay
from advisor.signals.requests.estimate import list_observed
from tests.signals.builders import controller, observations, requests, series
from tests.signals.scraped_queues import TIMES, during, queue


def posts(code, counts):
    return requests(code, "POST", dict(zip(TIMES, accumulate(counts), strict=True)))


def estimate(*found, rayjob=None, raycluster=None):
    both = (*(rayjob or queue("rayjob")), *(raycluster or queue("raycluster")))
    return measure_delay(observations([*both, *found]), Objective())


def test_idle_queues_meet_the_objective():
    measure = estimate()
    assert (measure.delay.origin, measure.delay.met_ratio, measure.find_incidents()) == (DelayOrigin.METRICS, 1.0, ())


def test_quick_polls_do_not_dilute_the_wait_of_a_backlog():
    """The mean wait stays a millisecond, while the oldest of 21 keys at one add a second has waited for 20 s."""
    (incident,) = estimate(rayjob=queue("rayjob", depth=during(10, 14, 21))).find_incidents()
    assert (incident.delay_seconds, incident.high_seconds) == pytest.approx((20, 60), abs=0.1)
    assert (incident.since, incident.until, incident.request_count) == (280, 420, None)


@pytest.mark.parametrize(("wait_seconds", "count"), [(1500, 1), (100, 0)])
def test_burst_between_two_scrapes_is_an_incident_if_its_objects_waited(wait_seconds, count):
    """No scrape shows a queue, but the counters show 60 new RayJobs and how long their RayClusters waited."""
    jobs = [
        series("kuberay_job_info", {"name": f"job-{number}", "namespace": "a"}, dict.fromkeys(TIMES[10:], 1))
        for number in range(60)
    ]
    clusters = queue("raycluster", adds=during(10, 10, 210, usual=30), waits=during(10, 10, wait_seconds))
    incidents = estimate(*jobs, posts("201", during(10, 10, 240)), raycluster=clusters).find_incidents()
    assert [(incident.since, incident.until) for incident in incidents] == [(285, 300)] * count


@pytest.mark.parametrize(
    ("times", "parts"),
    [
        ([0, 30, 60, 300, 330], [(0, 330)]),
        ([0, 30, 60, 9000, 9030], [(0, 60), (9000, 9030)]),
        ([0, 600, 1200, 2400, 3000], [(0, 3000)]),
    ],
)
def test_a_gap_is_longer_than_five_minutes_and_than_a_few_steps(times, parts):
    assert [(window.start, window.end) for window in list_observed(times)] == parts


def test_backlog_ends_with_its_process():
    """At one scrape the next process still waits for the lease, and has no queues."""

    def without_scrape(one):
        samples = dict(zip(one.times, one.values, strict=True))
        del samples[TIMES[11]]
        return series(one.name, one.labels, samples)

    rayjob = queue("rayjob", depth=during(10, 10, 3), adds=during(11, 11, 0, usual=30))
    leader = series("leader_election_master_status", {}, dict(zip(TIMES, during(11, 11, 0, usual=1), strict=True)))
    assert not estimate(leader, rayjob=[*map(without_scrape, rayjob)]).late


def test_initial_list_delays_no_request():
    assert estimate(rayjob=queue("rayjob", initial=during(10, 14, 500))).find_incidents() == ()


def test_long_reconcile_is_late_unless_it_creates_many_pods():
    slow = queue("raycluster", longest=during(10, 14, 28))
    assert len(estimate(posts("201", during(10, 14, 5)), raycluster=slow).find_incidents()) == 1
    assert estimate(posts("201", during(10, 14, 500)), raycluster=slow).find_incidents() == ()


@pytest.mark.parametrize(("code", "count"), [("500", 1), ("<error>", 1), ("403", 0), ("409", 0)])
def test_creations_that_fail_at_the_api_server_are_an_incident(code, count):
    incidents = estimate(posts("201", [5] * len(TIMES)), posts(code, during(10, 20, 15))).find_incidents()
    assert [(incident.since, incident.until) for incident in incidents] == [(300, 600)] * count


def test_failures_among_many_successes_are_no_incident():
    assert estimate(posts("201", [100] * len(TIMES)), posts("500", during(10, 20, 15))).find_incidents() == ()


def test_pause_of_the_backoff_ends_no_outage():
    (incident,) = estimate(posts("201", during(0, 19, 5)), posts("500", during(20, 22, 15))).find_incidents()
    assert (incident.since, incident.until) == (600, None)


@pytest.mark.parametrize(("last", "count"), [(10, 0), (11, 0), (14, 1)])
def test_operator_that_answers_no_scrape_for_longer_than_a_restart_is_an_incident(last, count):
    up = series("up", {}, dict(zip(TIMES, during(10, last, 0, usual=1), strict=True)))
    assert len(estimate(up).find_incidents()) == count


@pytest.mark.parametrize(
    ("last_idle", "expected"),
    [(9, ()), (10, (Window(285, 300),)), (20, (Window(285, 330),))],
    ids=["no pause", "usual", "long"],
)
def test_idle_start_lasts_only_as_long_as_scrapes_prove_and_as_is_usual(last_idle, expected):
    starts = series("process_start_time_seconds", {}, dict(zip(TIMES, during(0, 9, -600, usual=285), strict=True)))
    done = controller("raycluster", TIMES, done=list(accumulate(during(0, last_idle, 0, usual=30))))
    assert estimate(starts, *done).idle_starts == expected
    assert estimate(starts).idle_starts == ()
