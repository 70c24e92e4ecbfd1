"""A rise of the count of RayClusters is an incident only if the measured waits allow that."""

from itertools import accumulate

import pytest

from advisor.model.incident import Objective
from advisor.signals.observed_delay import measure_delay
from tests.signals.builders import buckets, controller, observations, series
from tests.signals.scraped_queues import TIMES, during, writes

RISE_AT = 10
RISE_COUNT = 14
NONE = [0] * len(TIMES)


def find_incidents(*further, last=16, reconcile_seconds=7, backlog_seconds=NONE, initial=NONE, running_count=3):
    """Ten workers get 14 RayClusters in each interval up to `last`. After the first, as many are deleted."""
    work = during(RISE_AT, last, RISE_COUNT * reconcile_seconds)
    taken = list(accumulate(during(RISE_AT, last, 10 * RISE_COUNT)))
    running = during(RISE_AT, last, running_count)
    queue = controller(
        "raycluster",
        TIMES,
        workers=[10] * len(TIMES),
        active=running,
        depth=running,
        initial=initial,
        longest=[reconcile_seconds if count else 0 for count in running],
        adds=taken,
        gets=taken,
        work=list(accumulate(work)),
        wait=list(accumulate(map(sum, zip(work, backlog_seconds, strict=True)))),
    )
    count = series("kuberay_cluster_info", {}, dict.fromkeys(TIMES[RISE_AT:], RISE_COUNT))
    pods = writes("POST", "201", during(RISE_AT, last, 4 * RISE_COUNT))
    return measure_delay(observations([*queue, count, pods, *further]), Objective()).find_incidents()


@pytest.mark.parametrize("backlog_seconds", [0, 40])
def test_stream_whose_keys_hardly_wait_is_no_incident(backlog_seconds):
    assert not find_incidents(backlog_seconds=during(RISE_AT, 16, backlog_seconds))


def test_backlog_between_two_scrapes_of_a_stream_is_an_incident_with_its_own_wait():
    wait_seconds, reconcile_seconds = 20, 7
    (incident,) = find_incidents(backlog_seconds=during(RISE_AT, RISE_AT, RISE_COUNT * wait_seconds))
    assert incident.high_seconds == wait_seconds + reconcile_seconds


def test_short_waits_refute_nothing_while_keys_stay_at_a_lower_priority():
    assert find_incidents(initial=during(RISE_AT, 16, 5))


def test_resync_that_one_scrape_has_met_makes_no_incident():
    assert not find_incidents(initial=during(12, 12, 5))


@pytest.mark.parametrize("has_buckets", [False, True])
def test_slow_reconciles_between_two_scrapes_are_an_incident_without_a_queue(has_buckets):
    slow = dict(zip(TIMES, accumulate(during(RISE_AT, RISE_AT, RISE_COUNT)), strict=True))
    bounds = {"10": dict.fromkeys(TIMES, 0), "15": slow, "+Inf": slow} if has_buckets else {}
    histogram = buckets("controller_runtime_reconcile_time_seconds", {"controller": "raycluster"}, bounds)
    assert find_incidents(*histogram, last=RISE_AT, reconcile_seconds=14, running_count=0)
