"""What waits, arrives and is served, in worker-seconds."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.delay.work import count_starved, measure_work
from advisor.model.incident import Category, Request, RequestKind
from advisor.model.signal import Window
from advisor.model.worker_time import PollLoad, WorkerTime

TIME = WorkerTime(controller="raycluster", workers=1.0, busy_workers=1.0, pod_seconds=0.7, update_seconds=0.02)
TURN_SECONDS = 2.82
"""Four Pods and a status."""


def ask(pod_count=4, **fields):
    return Request(kind=RequestKind.RAYCLUSTER, subject="RayCluster team/name", pod_count=pod_count, **fields)


def serve_burst(count, now):
    """Return the requests of a burst at 0 s. Each comes back for its status, behind all others."""
    ends = [TURN_SECONDS * (number + 1) for number in range(count)]
    return [ask(turns=((0.0, end),), waiting_since=end) if end <= now else ask(waiting_since=0.0) for end in ends]


def test_requests_that_have_their_pods_are_little_work():
    work = measure_work(serve_burst(120, 226.0), Window(0.0, 226.0), TIME)
    assert (work.waiting_count, work.status_count) == (120, 80)
    assert work.waiting_seconds == pytest.approx(40 * TURN_SECONDS + 80 * 0.02)
    assert work.serving_workers == pytest.approx(1.0, abs=0.02)


@given(st.integers(100, 400), st.floats(0.3, 0.9))
def test_end_of_a_burst_is_foreseen_although_as_many_requests_wait_as_at_its_begin(count, served_share):
    whole_seconds = count * TURN_SECONDS
    now = served_share * whole_seconds
    work = measure_work(serve_burst(count, now), Window(0.0, now), TIME)
    assert work.clearing_seconds == pytest.approx(whole_seconds - now, rel=0.15, abs=5.0)


def test_arrivals_count_by_their_pods():
    small, large = ([ask(pods, waiting_since=5.0 * step) for step in range(1, 25)] for pods in (4, 12))
    rates = [measure_work(requests, Window(0.0, 120.0), TIME).arriving_workers for requests in (small, large)]
    assert rates == pytest.approx([TURN_SECONDS / 5.0, 8.42 / 5.0])


def test_rayjob_that_does_not_show_its_pods_yet_needs_the_usual_number():
    work = measure_work([ask(waiting_since=0.0), ask(0, waiting_since=0.0)], Window(0.0, 120.0), TIME)
    assert work.waiting_seconds == pytest.approx(2 * TURN_SECONDS)


def test_request_that_was_found_with_its_pods_needs_only_its_status():
    assert measure_work([ask(waiting_since=0.0, step="report-ready")], Window(0.0, 120.0), TIME).status_count == 1


def test_repairs_and_starts_wait_for_the_same_workers():
    requests = [ask(waiting_since=0.0), *[ask(waiting_since=0.0, category=Category.REPAIR)] * 2]
    assert measure_work(requests, Window(0.0, 120.0), TIME).waiting_seconds == pytest.approx(3 * TURN_SECONDS)


def test_one_object_can_use_only_one_worker():
    requests = [ask(500, waiting_since=0.0), *(ask(waiting_since=0.0) for _ in range(100))]
    assert measure_work(requests, Window(0.0, 120.0), TIME).count_clearing_workers(120.0) == pytest.approx(3.35)


@pytest.mark.parametrize(
    ("running_count", "counts_keys", "has_end"), [(2, True, True), (40, True, False), (40, False, True)]
)
def test_queue_that_polls_fill_has_no_end_but_the_requests_in_it_have(running_count, counts_keys, has_end):
    polls = PollLoad(
        controller="rayjob",
        running_count=running_count,
        poll_seconds=1.0,
        pause_seconds=3.0,
        workers=1,
        other_workers=0,
    )
    time = WorkerTime(controller="rayjob", workers=1.0, busy_workers=1.0, polls=polls)
    served = [ask(turns=((0.0, end),)) for end in range(1, 200)]
    work = measure_work([*served, ask(waiting_since=0.0)], Window(0.0, 200.0), time)
    assert (work._replace(counts_keys=counts_keys).clearing_seconds is not None) is has_end


OLD = [ask(waiting_since=50.0)] * 20
NEW = [ask(turns=((begin, begin + 10.0),)) for begin in range(110, 280, 10)]


@pytest.mark.parametrize(
    ("requests", "now", "count"),
    [
        pytest.param([*OLD, *NEW], 300.0, 20, id="new ones overtake them"),
        pytest.param([*OLD, *NEW, ask(turns=((50.0, 290.0),))], 300.0, 20, id="although one had an event"),
        pytest.param([*OLD, *NEW], 180.0, 0, id="not for long yet"),
        pytest.param(OLD, 300.0, 0, id="nothing is served"),
        pytest.param([*OLD, *(ask(turns=((50.0, end),)) for end in range(220, 300))], 300.0, 0, id="in order"),
        pytest.param([ask(waiting_since=50.0, quote="refused"), *NEW], 300.0, 0, id="it waits for its retry"),
    ],
)
def test_requests_from_before_a_restart_starve_while_newer_ones_are_served(requests, now, count):
    assert count_starved(requests, started_at=100.0, now=now) == count
