"""The arithmetic of work. Usually a Pod takes 2 s, a write 0.5 s, and a request has three Pods."""

import math

import pytest
from msgspec.structs import replace

from advisor.delay.work import Waiting, Work, count_starved, measure_work
from advisor.model.incident import Category, Request, RequestKind
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime
from tests.delay.tables import cases

PRICES = WorkerTime(controller="raycluster", workers=4, busy_workers=4, pod_seconds=2, update_seconds=0.5)
FIRST_TURN_SECONDS = 0.5 + 3 * 2
WINDOW = Window(1000, 1100)
CLEANUP = {"category": Category.CLEANUP}


def request(*turns, since=None, **fields):
    return Request(
        subject="a", turns=turns, waiting_since=since, **{"kind": RequestKind.RAYCLUSTER, "pod_count": 3} | fields
    )


@cases(
    ("waiting", "worker_time", "seconds"),
    {
        "start": (request(since=1), PRICES, 6.5),
        "unknown size": (request(since=1, pod_count=0), PRICES, 0.5 + 2),
        "clean-up": (request((0, 1), since=1, **CLEANUP), PRICES, 4 * 0.5),
        "status": (request((0, 1), since=1), PRICES, 0.5),
        "submission": (request(since=1, kind=RequestKind.RAYJOB, step="submit-job"), PRICES, 3 * 0.5),
        "unmeasured write": (request(since=1), replace(PRICES, update_seconds=None), 6 * 1.05),
        "unmeasured Pod": (request(since=1), replace(PRICES, pod_seconds=None), 3.5),
        "nothing measured": (request(since=1), None, 3 * 1.05),
        "controller without Pods": (request(since=1), replace(PRICES, controller="rayjob"), 1),
    },
)
def test_waiting_request_costs_the_writes_of_its_next_turn(waiting, worker_time, seconds):
    assert measure_work([waiting], WINDOW, worker_time).waiting_seconds == pytest.approx(seconds)


@cases(
    ("requests", "count", "workers"),
    {
        "nothing": ([], 0, 0),
        "edges of the window": ([request((0, end)) for end in (999, 1000, 1010, 1100, 1101)], 2, 13 / 100),
        "cancelled": ([request((0, 1010), is_cancelled=True)], 0, 0),
        "idle at first": ([request((0, 1065))], 1, 6.5 / 50),
        "later turn is served": ([request((0, 5), (900, 1010))], 0, 0.5 / 100),
        "both turns": ([request((0, 1010), (1020, 1030))], 1, 6.5 / 100),
        "comes back": ([request((1001, 1010), since=1050)], 1, (6.5 - 0.5) / 100),
        "came back in the idle time": ([request((0, 5), (1010, 1065))], 0, 0.5 / 50),
        "only comes back": ([request((0, 5), since=1050)], 0, 0),
    },
)
def test_served_work_is_that_of_the_turns_that_ended_less_those_that_came_back(requests, count, workers):
    work = measure_work(requests, WINDOW, PRICES)
    assert (work.served_count, work.serving_workers) == (count, pytest.approx(workers))


def test_rate_of_serving_is_measured_over_at_least_15_seconds():
    assert measure_work([request((0, 1099))], Window(1095, 1100), PRICES).serving_workers == pytest.approx(6.5 / 15)


@cases(
    ("times", "window_seconds", "per_second"),
    {
        "steady": ([990, 1020, 1050, 1100], 120, 4 / 120),
        "outside": ([900, 980, 1101], 120, 0),
        "burst": ([1090] * 9, 120, 2 / 120),
        "burst in two slices": ([1071, 1070] * 9, 120, 4 / 120),
        "burst in one slice": ([1071, 1100] * 9, 120, 2 / 120),
        "burst in a stream": ([1090] * 9 + [1050] * 3 + [1020], 120, (4 + 3 + 1) / 120),
        "old backlog": ([1090], 300, 1 / 120),
        "young backlog": ([1090], 60, 1 / 60),
        "very young backlog": ([1090], 10, 1 / 30),
        "before a young backlog": ([990], 10, 1 / 120),
    },
)
def test_arrivals_of_two_minutes_count_with_their_bursts_capped(times, window_seconds, per_second):
    requests = [request(), *(request(since=time) for time in times)]
    work = measure_work(requests, Window(1100 - window_seconds, 1100), PRICES)
    assert work.arriving_workers == pytest.approx(per_second * FIRST_TURN_SECONDS)


def test_chance_is_one_and_a_half_deviations_of_the_served_and_arrived_requests():
    requests = [*[request((0, 990))] * 7, request(since=1090), request(since=1050, quote="refused")]
    work = measure_work(requests, Window(980, 1100), PRICES)
    assert work.chance_workers == pytest.approx(1.5 * math.sqrt(7 + 2) * FIRST_TURN_SECONDS / 120)
    assert (work.waiting_count, work.failure_count, work.status_count) == (2, 1, 0)
    assert (work.workers, work.polling_workers, work.counts_keys) == (4, 0, False)


@cases(
    ("requests", "seconds"),
    {
        "none": ([], 0.5),
        "clean-up": ([request(since=1, **CLEANUP)], 2),
        "mixed": ([request(since=1, **CLEANUP), request(since=1), request((0, 1010), pod_count=1)], (6.5 + 2.5) / 2),
    },
)
def test_usual_request_is_a_clean_up_only_if_there_is_nothing_else(requests, seconds):
    assert measure_work(requests, WINDOW, PRICES).unit_seconds == seconds


@cases(
    ("fields", "seconds"),
    {
        "drains": ({"chance_workers": 1.5}, 90 / 2),
        "by chance": ({"chance_workers": 2}, None),
        "grows": ({"arriving_workers": 9}, None),
        "polls just fit": ({"counts_keys": True, "polling_workers": 4}, 45),
        "polls fill it": ({"counts_keys": True, "polling_workers": 4.5}, None),
        "requests beside polls": ({"polling_workers": 4.5}, 45),
    },
)
def test_backlog_clears_by_the_spare_workers(fields, seconds):
    work = Work(waiting=(Waiting(3, 30),), serving_workers=5, arriving_workers=3, workers=4)
    assert work._replace(**fields).clearing_seconds == seconds


def test_work_without_figures_is_none():
    assert Work() == Work("raycluster", (), None, 0, 0, 0, math.inf, 0, 1, 0, 0, 0, counts_keys=False)


@cases(
    ("requests", "now", "count"),
    {
        "overtaken": ([request((1000, 1050))], 1090, 3),
        "too early": ([request((1000, 1050))], 1089.5, 0),
        "served within 90 s": ([request((1010, 1110.5))], 1200, 3),
        "served before": ([request((1010, 1110))], 1200, 0),
        "as many old ones": ([request((1010, 1050)), request((999, 1050))], 1090, 0),
        "more old ones": ([request((1010, 1050)), *[request((999, 1050))] * 2], 1090, 0),
        "fewer old ones": ([*[request((1010, 1050))] * 3, *[request((999, 1050))] * 2], 1090, 3),
        "as many served as wait": ([*[request((1010, 1050))] * 9, *[request((999, 1050))] * 3], 1090, 0),
        "more served than wait": ([*[request((1010, 1050))] * 9, *[request((999, 1050))] * 4], 1090, 0),
    },
)
def test_old_requests_starve_if_fewer_of_them_are_served_than_new_ones_and_than_wait(requests, now, count):
    others = [request(since=1000), request(since=1001), request(since=999, quote="refused")]
    assert count_starved([*[request(since=999)] * 3, *others, *requests], 1000, now) == count
