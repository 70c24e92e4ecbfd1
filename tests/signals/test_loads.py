"""Requests are grouped into loads, each with its median operator delay."""

import pytest
from msgspec.structs import replace

from advisor.model.incident import LoadDelay, Objective, Request, RequestKind
from advisor.model.signal import Window
from advisor.signals.requests.arrivals import group_requests
from advisor.signals.requests.loads import list_request_loads

_POD_START_SECONDS = 30.0


def make_jobs(since: float, count: int, pause_seconds: float, delay_seconds: float) -> list[Request]:
    """New RayJobs whose two turns each take half of the delay."""
    jobs = []
    for number in range(count):
        first = since + number * pause_seconds
        second = first + delay_seconds / 2.0 + _POD_START_SECONDS
        turns = tuple((start, start + delay_seconds / 2.0) for start in (first, second))
        jobs.append(Request(kind=RequestKind.RAYJOB, subject=f"RayJob a/{first}", pod_count=3, turns=turns))
    return jobs


def list_loads(requests: list[Request], start: float = 0.0, end: float = 1000.0) -> list[LoadDelay]:
    return list_request_loads(group_requests(requests, end), frozenset(), Window(start, end), Objective())


def test_sweep_and_single_requests_are_separate_loads() -> None:
    behind_the_sweep = make_jobs(512.0, 2, 7.0, 60.0)
    sweep, singles = list_loads([*make_jobs(10.0, 8, 30.0, 1.0), *make_jobs(500.0, 60, 0.1, 40.0), *behind_the_sweep])
    assert (sweep.count, sweep.since, sweep.delay_seconds, sweep.is_late, sweep.is_complete) == (
        60,
        500.0,
        40.0,
        True,
        True,
    )
    assert (singles.count, singles.delay_seconds, singles.is_late) == (8, 1.0, False)


@pytest.mark.parametrize(("end", "seconds"), [(515.0, 12.05), (540.0, 20.0)], ids=["waiting", "Pods start"])
def test_delay_ends_with_the_settings(end: float, seconds: float) -> None:
    (sweep,) = list_loads(make_jobs(500.0, 60, 0.1, 40.0), end=end)
    assert (sweep.delay_seconds, sweep.is_complete) == (pytest.approx(seconds), False)


@pytest.mark.parametrize(("start", "end"), [(503.0, 1000.0), (0.0, 503.0), (520.0, 1000.0)])
def test_part_of_a_burst_is_no_load(start: float, end: float) -> None:
    assert list_loads(make_jobs(500.0, 60, 0.1, 40.0), start, end) == []


@pytest.mark.parametrize(("end", "is_complete"), [(560.0, False), (900.0, True)], ids=["Pods start", "no node"])
def test_second_turn_is_awaited_for_a_while(end: float, is_complete: bool) -> None:
    jobs = [replace(job, turns=job.turns[:1]) for job in make_jobs(500.0, 60, 0.1, 40.0)]
    (sweep,) = list_request_loads(group_requests(jobs, end), frozenset(jobs), Window(0.0, end), Objective())
    assert sweep.is_complete is is_complete


def test_endless_arrivals_are_judged_by_their_last_minutes() -> None:
    (load,) = list_loads([*make_jobs(0.0, 600, 1.0, 50.0), *make_jobs(600.0, 400, 1.0, 2.0)])
    assert (load.count, load.delay_seconds, load.is_complete) == (300, 2.0, True)


def test_requests_that_waited_for_failing_writes_are_no_load() -> None:
    refused = [replace(job, quote="denied request") for job in make_jobs(400.0, 12, 30.0, 100.0)]
    (load,) = list_loads([*make_jobs(10.0, 8, 30.0, 1.0), *refused])
    assert (load.count, load.is_late) == (8, False)


def test_few_requests_are_no_load() -> None:
    assert list_loads(make_jobs(10.0, 4, 30.0, 1.0)) == []


def test_of_many_bursts_the_largest_and_the_last_are_kept() -> None:
    counts = (90, 11, 80, 12, 70, 60, 13, 14)
    jobs = [job for number, count in enumerate(counts) for job in make_jobs(10.0 + 100.0 * number, count, 0.1, 2.0)]
    assert sorted(load.count for load in list_loads(jobs)) == [14, 60, 70, 80, 90]
