"""Runs of late requests that are too mild to be an incident, and the edges of an observation."""

from msgspec.structs import replace

from advisor.delay.measure import LateWait, Measure, measure_requests
from advisor.model.incident import Delay, DelayOrigin, Objective
from advisor.model.signal import Window
from tests.delay.built_requests import job
from tests.delay.tables import cases


def wait(since, seconds=11, weight=1.0):
    return LateWait(since, since + seconds, seconds, allowed_seconds=10, is_waiting=False, weight=weight)


def make_measure(*waits, met_ratio=0.0, **fields):
    delay = Delay(objective=Objective(), origin=DelayOrigin.METRICS, met_ratio=met_ratio)
    return Measure(delay, 9000, waits, lambda *_: 1, has_enough_data=True, **fields)


@cases(
    ("waits", "met_ratio", "runs"),
    {
        "one of a missed objective": ([wait(100, weight=0.5)], 0, [(100, 111)]),
        "five of a met objective": ([wait(100, weight=5)], 1, [(100, 111)]),
        "four of a met objective": ([wait(100, weight=4.5)], 1, []),
        "no calm time": ([wait(100), wait(180.5)], 0, [(100, 191.5)]),
        "calm time": ([wait(100), wait(181)], 0, [(100, 111), (181, 192)]),
        "short within long": ([wait(100, 60), wait(101), wait(200)], 0, [(100, 211)]),
        "around an incident": ([wait(100), wait(500, 50, 2), wait(900)], 0, [(100, 111), (500, 550), (900, 911)]),
    },
)
def test_mild_runs_are_divided_by_calm_times_and_need_five_requests_if_the_objective_is_met(waits, met_ratio, runs):
    assert [(run.since, run.last_late) for run in make_measure(*waits, met_ratio=met_ratio).list_late_runs()] == runs


@cases(("observed_from", "has_ended"), {"80 s": (950, True), "less": (950.5, False)})
def test_calm_time_is_the_sum_of_the_observed_times(observed_from, has_ended):
    measure = make_measure(observed=[Window(0, 130), Window(observed_from, 2000)])
    assert measure.has_ended(100, 1000) == has_ended


@cases(("start", "count"), {"at its end": (105, 1), "after its end": (105.5, None)})
def test_request_is_observed_if_its_wait_reaches_the_start(start, count):
    measure = measure_requests([job(100, 5)], start, 500, Objective())
    assert (measure and measure.delay.request_count) == count


@cases(
    ("fields", "is_cause"),
    {
        "observed": ({}, True),
        "longer idle time needed": ({"seconds": 31}, False),
        "assumed": ({"request": None}, False),
    },
)
def test_idle_start_explains_the_request_that_became_late_at_the_incidents_edges(fields, is_cause):
    late = wait(100, 30)._replace(**{"request": job(100, 30)} | fields)
    measure = make_measure(late, idle_starts=[Window(100, 120)])
    incident = replace(measure.make_incident([late]), since=110, last_late=110)
    assert (measure.find_delaying_start(incident) is not None) == is_cause


def test_measure_without_requests_has_no_starved_ones():
    assert make_measure().count_starved(0, 1000) == 0
