"""Starvation in the metrics of a queue: its incident, its record and the workers that it needs."""

import pytest
from msgspec.structs import replace

from advisor.delay.outlook import is_calm
from advisor.model.incident import Objective
from advisor.model.signal import Window
from advisor.service.record.follower import Follower
from advisor.signals.observed_delay import measure_delay
from tests.signals.builders import controller, observations, series
from tests.signals.scraped_queues import TIMES, during

POLLS_PER_SECOND = 10
POLLED_COUNT = 3 * POLLS_PER_SECOND + 20 + 1
"""The newer jobs: those that pause, 20 in the queue, and one in the worker."""


def measure(*, starved_count, finished_count=0, name="rayjob", last_scrape=39):
    """Polls fill one worker. From the tenth scrape on, other jobs wait at priority -100."""
    totals = [POLLS_PER_SECOND * time for time in TIMES]
    ones = [1] * len(TIMES)
    queue = controller(
        name,
        TIMES,
        workers=ones,
        active=ones,
        depth=[20] * len(TIMES),
        initial=during(10, last_scrape, starved_count + finished_count),
        adds=totals,
        gets=totals,
        done=totals,
        wait=[20 * time for time in TIMES],
        work=TIMES,
    )
    counts = {"Running": POLLED_COUNT + starved_count, "Complete": finished_count}
    jobs = [
        series("kuberay_job_deployment_status", {"deployment_status": status}, dict.fromkeys(TIMES, count))
        for status, count in counts.items()
    ]
    return measure_delay(observations([*queue, *jobs]), Objective())


def test_starved_jobs_make_one_incident_and_leave_the_objective_met():
    measured = measure(starved_count=13, last_scrape=30)

    (incident,) = measured.find_incidents()

    assert (incident.since, incident.until, incident.harms[0].count) == (TIMES[10], TIMES[30], 13)
    assert measured.delay.met_ratio == 1.0


def test_record_gets_the_incident_from_an_estimate():
    (found,) = Follower("eu", Objective()).add_estimate(measure(starved_count=13)).incidents

    assert (found.incident.until, found.incident.harms[0].count) == (None, 13)


def test_finished_jobs_and_idle_clusters_make_no_incident():
    assert not measure(starved_count=0, finished_count=1500).find_incidents()
    assert not measure(starved_count=13, name="raycluster").find_incidents()


@pytest.mark.parametrize("finished_count", [0, 1500])
def test_needed_workers_include_the_polls_of_starved_jobs_but_not_finished_ones(finished_count):
    work = measure(starved_count=104, finished_count=finished_count).measure_work(Window(TIMES[30], TIMES[39]), None)

    assert work.polling_workers == pytest.approx((POLLED_COUNT + 104) * 0.1 / 3.1)


@pytest.mark.parametrize(("last_scrape", "is_over"), [(39, False), (37, True)])
def test_recorded_incident_recovers_only_once_the_jobs_are_polled(last_scrape, is_over):
    measured = measure(starved_count=13, last_scrape=last_scrape)
    (incident,) = measured.find_incidents()
    recorded_earlier = replace(incident, last_late=TIMES[37])

    assert is_calm(measured, recorded_earlier) == is_over
