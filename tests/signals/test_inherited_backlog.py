"""What metrics show of the requests that waited when the operator restarted."""

import pytest

from advisor.model.incident import Objective
from advisor.signals.observed_delay import measure_delay
from tests.signals.builders import controller, observations, series
from tests.signals.scraped_queues import TIMES, during, queue

BACKLOG_KEYS = 60
"""With one new key a second, the oldest of them has waited for a minute."""


def place(first, values):
    """A value for each scrape: the given ones from the scrape numbered `first` on, and 0 for the rest."""
    return [0] * first + values + [0] * (len(TIMES) - first - len(values))


def measure(*, initial, backlog_keys=BACKLOG_KEYS, restarts=(15,), name="raycluster"):
    """Measure a queue that has a backlog at scrapes 10 to 14. A new process starts 10 s before each of `restarts`."""
    start_times = [-1000.0] * len(TIMES)
    for number in restarts:
        start_times[number:] = [TIMES[number] - 10.0] * (len(TIMES) - number)
    starts = series("process_start_time_seconds", {}, dict(zip(TIMES, start_times, strict=True)))
    depth = during(10, 14, backlog_keys + 1)  # one key may wait for its own reconcile
    other = queue("rayjob" if name == "raycluster" else "raycluster")
    reconciles = controller(name, TIMES, done=TIMES)  # they show that the new process has taken over
    found = [starts, *reconciles, *other, *queue(name, depth=depth, initial=initial)]
    return measure_delay(observations(found), Objective())


def get_last_late(measured):
    (incident,) = measured.find_incidents()
    return incident.last_late


@pytest.mark.parametrize(
    ("left_keys", "last_late_scrape"),
    [
        pytest.param([240, 180, 120, 60, 0], 18, id="until the list is served"),
        pytest.param([240, 120, 4, 3, 3, 3], 17, id="until less than one of the 60 is left"),
        pytest.param([240, 120, 0, 100, 100], 16, id="later polls do not count"),
        pytest.param([20, 1, 0], 16, id="most of the list was served before the first scrape"),
        pytest.param([0], 14, id="all of it was"),
    ],
)
def test_incident_goes_on_while_its_objects_are_in_the_initial_list(left_keys, last_late_scrape):
    assert get_last_late(measure(initial=place(15, left_keys))) == TIMES[last_late_scrape]


def test_objects_that_starve_after_a_restart_still_wait_although_new_requests_are_in_time():
    measured = measure(initial=during(15, len(TIMES), 240))
    (incident,) = measured.find_incidents()
    assert incident.until is None
    assert incident.longest_seconds == pytest.approx(BACKLOG_KEYS + TIMES[-1] - TIMES[14])
    assert [wait.until for wait in measured.late if wait.is_waiting] == [TIMES[-1]]


def test_second_restart_hands_the_backlog_on():
    assert get_last_late(measure(initial=during(15, 24, 240), restarts=(15, 20))) == TIMES[24]


@pytest.mark.parametrize("backlog_keys", [0, 2])
def test_long_initial_list_makes_no_incident_if_hardly_anybody_waited_at_the_restart(backlog_keys):
    assert measure(initial=during(15, 24, 3000), backlog_keys=backlog_keys).find_incidents() == ()


def test_keys_at_low_priority_prolong_no_incident_without_a_restart():
    assert get_last_late(measure(initial=during(15, 24, 240), restarts=())) == TIMES[14]


def test_polls_of_running_jobs_prolong_no_incident():
    assert get_last_late(measure(initial=during(15, 24, 240), name="rayjob")) == TIMES[14]
