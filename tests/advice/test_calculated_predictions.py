"""What the operational laws predict for a load with other settings."""

import math

import pytest

from advisor.advice.loads.calculated_predictions import CalculatedLoad
from advisor.advice.loads.queues import Queue, Rates
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.setting_values import Sizing
from tests.advice.built_loads import build_queue

POLICY = Policy(qps_headroom=2.0, cpu_headroom=0.25)
CALM = Queue(controller="rayservice", workers=2.0, usage={"concurrency": 2.0})


def size(concurrency=2.0, qps=100.0, cpu_cores=1.0):
    return Sizing(concurrency, qps, cpu_cores)


def calculate(*queues, delay_seconds=None):
    return CalculatedLoad(queues, size(), delay_seconds, Objective(), POLICY)


def predict(load, sizing, **rates):
    """Return the present and the predicted value of each quantity."""
    predictions = list(load.list_predictions(sizing, Rates(**rates)))
    assert all(made.low <= min(made.now, made.then) <= max(made.now, made.then) <= made.high for made in predictions)
    return {made.quantity: (made.now, pytest.approx(made.then)) for made in predictions}


@pytest.mark.parametrize(
    ("figures", "speedups"),
    [
        pytest.param({"qps": 25.0, "cpu_cores": 0.5}, [4.0, 4.0, 2.0], id="value / use"),
        pytest.param({"qps": None, "keys": 3.0}, [1.5, 1.0, math.inf], id="few objects, unknown limit, no use"),
        pytest.param(
            {"qps": 20.0, "cpu_cores": 0.5, "max_rate_factor": 2.0}, [4.0, math.inf, math.inf], id="ample for polls"
        ),
        pytest.param({"qps": 50.0, "max_rate_factor": 2.5}, [4.0, 2.0, math.inf], id="too little for polls"),
    ],
)
def test_each_setting_allows_its_own_speedup(figures, speedups):
    assert list(build_queue(**figures).list_speedups(size(8.0)).values()) == speedups


def test_queue_without_figures_has_no_shortage():
    assert calculate(CALM).get_outcome(size()) == (0.0, 0.0)
    assert calculate().get_outcome(size()) == (0.0, 0.0)
    assert not any((CALM.is_short, CALM.is_overloaded, CALM.is_held, CALM.mostly_reads, CALM.work_seconds))


def test_polls_and_calls_mostly_read():
    assert build_queue(max_rate_factor=2.0).mostly_reads
    assert build_queue(waits_for_calls=True).mostly_reads


def test_steady_load_needs_a_multiple_of_the_working_workers():
    assert build_queue(workers=8.0, usage={"concurrency": 2.0}, steady_speedup=3.0).steady_workers == 6.0


@pytest.mark.parametrize(
    ("figures", "sizing", "speedup"),
    [
        pytest.param({}, size(), 1.0, id="no change"),
        pytest.param({}, size(8.0), 4.0, id="more workers"),
        pytest.param({}, size(1.0), 0.5, id="fewer"),
        pytest.param({}, size(math.inf), 1.0, id="an unknown number"),
        pytest.param({"workers": 8.0}, size(), 1.0, id="a controller with its own flag"),
        pytest.param({"workers": 8.0}, size(4.0), 1.0, id="keeps its workers"),
        pytest.param({"workers": 8.0}, size(16.0), 2.0, id="until the setting has more"),
        pytest.param({"qps": 50.0}, size(8.0), 2.0, id="up to the present QPS"),
        pytest.param({"qps": 50.0}, size(8.0, 300.0), 3.0, id="a higher QPS keeps its headroom"),
        pytest.param({"qps": 50.0}, size(8.0, 150.0), 2.0, id="but is no worse than the present one"),
        pytest.param({"qps": 50.0}, size(8.0, 25.0), 0.5, id="a lower QPS"),
        pytest.param({"cpu_cores": 0.5}, size(8.0, cpu_cores=6.0), 3.0, id="a higher CPU limit keeps its headroom"),
        pytest.param({"usage": {"concurrency": 0.5}}, size(4.0), 2.0, id="relative to the measured settings"),
        pytest.param({"max_server_speedup": 1.5}, size(8.0), 1.5, id="up to the API server's capacity"),
    ],
)
def test_tightest_limit_decides_the_speedup(figures, sizing, speedup):
    queue = build_queue(**figures)
    assert calculate(queue).get_speedup(queue, sizing) == speedup


JOBS, SERVICES = build_queue("rayjob", wait_seconds=8.0), build_queue("rayservice", wait_seconds=4.0)
OVERLOADED = build_queue(is_overloaded=True, steady_speedup=4.0)


@pytest.mark.parametrize(
    ("queues", "measured_seconds", "workers", "seconds"),
    [
        pytest.param([build_queue()], None, 8.0, 5.5, id="own reconcile and a quarter of the wait"),
        pytest.param([build_queue()], None, 800.0, 0.75, id="never below a good wait"),
        pytest.param([build_queue(wait_seconds=0.125)], None, 8.0, 0.625, id="unless it was"),
        pytest.param([build_queue(), JOBS, SERVICES], None, 8.0, 7.5, id="RayClusters and the slowest other queue"),
        pytest.param([JOBS], None, 8.0, 2.5, id="no RayClusters"),
        pytest.param([build_queue(is_short=False)], None, 8.0, 5.0, id="work counts only where workers are short"),
        pytest.param([OVERLOADED], None, 4.0, 10.5, id="an overload shrinks"),
        pytest.param([OVERLOADED], None, 8.0, 0.75, id="until the workers catch up"),
        pytest.param([OVERLOADED], None, 16.0, 0.75, id="or overtake it"),
        pytest.param([build_queue(steady_speedup=4.0)], None, 8.0, 5.5, id="a burst has nothing to catch up with"),
        pytest.param([build_queue()], 60.5, 8.0, 15.5, id="requests passed the queue three times"),
        pytest.param([build_queue()], 20.25, 8.0, 5.5, id="they pass it at least once"),
        pytest.param([build_queue(wait_seconds=0.0)], 0.25, 8.0, 0.25, id="a delay without waits stays"),
    ],
)
def test_delay_is_own_work_and_waits_that_shrink_with_the_speedup(queues, measured_seconds, workers, seconds):
    assert calculate(*queues, delay_seconds=measured_seconds).get_delay_seconds(size(workers)) == seconds


@pytest.mark.parametrize(
    ("queue", "strain", "headroom"),
    [
        pytest.param(build_queue(wait_seconds=10.0), 0.5, 2.0, id="the last request waits twice the mean of 2.5 s"),
        pytest.param(build_queue(steady_speedup=8.0), 2.0, 0.5, id="half of what a steady load needs"),
        pytest.param(build_queue(wait_seconds=0.0, utilisation=0.5), 0.0, 8.0, id="room until the workers are busy"),
        pytest.param(CALM, 0.0, None, id="no figure"),
    ],
)
def test_strain_and_headroom_with_four_times_the_workers(queue, strain, headroom):
    load = calculate(queue)
    assert (load.get_outcome(size(8.0)).strain, load.estimate_headroom(size(8.0))) == (strain, headroom)


RATES = {"ready_seconds_mean": 40.0, "queued_share": 0.5, "requests_per_second": 30.0, "cpu_cores": 0.1}


def test_more_workers_shorten_waits_and_raise_rates():
    load = calculate(build_queue(oldest_wait_seconds=60.0), CALM, delay_seconds=60.5)
    assert predict(load, size(8.0), **RATES) == {
        "queue_wait_seconds_mean": (20.0, 5.0),
        "oldest_wait_seconds": (60.0, 15.0),
        "ready_seconds_mean": (40.0, 25.0),
        "api_requests_per_second": (30.0, 120.0),
        "cpu_cores": (0.1, 0.4),
        "delay_seconds_mean": (60.5, 15.5),
    }


@pytest.mark.parametrize(("workers", "is_predicted"), [(1.0, False), (2.0, False), (3.0, True)])
def test_only_a_gain_is_predicted(workers, is_predicted):
    assert bool(predict(calculate(build_queue()), size(workers), **RATES)) is is_predicted


@pytest.mark.parametrize("controller", ["rayjob", "networkpolicy"])
def test_polls_bound_the_rates_and_make_no_cluster_ready_sooner(controller):
    assert predict(calculate(build_queue(controller, max_rate_factor=2.0)), size(8.0), **RATES) == {
        "queue_wait_seconds_mean": (20.0, 5.0),
        "api_requests_per_second": (30.0, 60.0),
        "cpu_cores": (0.1, 0.2),
    }


def test_unknown_figures_are_not_predicted():
    assert predict(calculate(build_queue(wait_seconds_mean=None)), size(8.0), ready_seconds_mean=40.0) == {}


@pytest.mark.parametrize(
    ("sizing", "rates", "seconds"),
    [
        pytest.param(size(32.0, 200.0), {}, 0.14, id="workers / QPS less the time of a write"),
        pytest.param(size(2.0, 200.0), {}, 0.0, id="never below zero"),
        pytest.param(size(200.0, 200.0), {}, 0.7, id="never more than now"),
        pytest.param(size(32.0), {}, None, id="the same QPS"),
        pytest.param(size(32.0, 50.0), {}, None, id="a lower one"),
        pytest.param(size(math.inf, 200.0), {}, None, id="unknown workers"),
        pytest.param(size(32.0, 200.0), {"limiter_wait_seconds_mean": None}, None, id="unknown wait"),
        pytest.param(size(32.0, 200.0), {"write_seconds_mean": None}, None, id="unknown writes"),
    ],
)
def test_more_qps_shortens_the_limiter_wait(sizing, rates, seconds):
    measured = Rates(**{"limiter_wait_seconds_mean": 0.7, "write_seconds_mean": 0.02} | rates)
    ranges = [(made.low, made.then, made.high) for made in calculate().list_predictions(sizing, measured)]
    assert ranges == ([] if seconds is None else [pytest.approx((0.0, seconds, 0.7))])
