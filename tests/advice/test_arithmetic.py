"""The figures in the calculations that a user can check."""

import math

import pytest

from advisor.advice.load_model import LoadModel
from advisor.advice.results.arithmetic import explain_step_back, explain_value
from advisor.model.advice import LoadKind, Prediction
from advisor.model.setting_values import Sizing
from tests.advice.built_loads import build_capacity, build_inputs, build_kept, build_load, build_queue, list_figures

CURRENT = Sizing(2.0, 100.0, 0.5)
WORKERS, QPS, CPU = Sizing(8.0, 100.0, 0.5), Sizing(2.0, 400.0, 0.5), Sizing(2.0, 100.0, 2.0)
ALL = Sizing(8.0, 400.0, 2.0)


def explain(chosen, *queues, kind=LoadKind.RAYJOBS, delay=None, **fields):
    kept = build_kept(build_load(*queues, **fields), kind=kind, object_count=60)
    return explain_value(LoadModel(kept.model, build_inputs(kept), kept), CURRENT, chosen, delay)


@pytest.mark.parametrize(
    ("chosen", "queue", "figures"),
    [
        pytest.param(WORKERS, build_queue(utilisation=0.8), [160, 80, 2, 20, 8], id="workers"),
        pytest.param(WORKERS, build_queue(utilisation=None), [200, 100, 2, 25, 8], id="taken to be always busy"),
        pytest.param(WORKERS, build_queue(is_short=False), [200, 100, 2, 25, 8], id="without a shortage"),
        pytest.param(QPS, build_queue(qps=80.0, utilisation=0.5), [8000, 80, 100, 20, 400], id="QPS"),
        pytest.param(QPS, build_queue(qps=80.0, is_held=True), [8000, 80, 100, 20, 400], id="with held workers"),
        pytest.param(CPU, build_queue(cpu_cores=0.4, utilisation=0.5, is_held=True), [40, 80, 0.5, 20, 2], id="CPU"),
        pytest.param(CPU, build_queue(cpu_cores=0.096), [9.6, 19.2, 0.5, 4.8, 2], id="little CPU"),
        pytest.param(
            ALL, build_queue(workers=1.0, qps=80.0, cpu_cores=0.1), [8000, 80, 100, 20, 400], id="the tightest"
        ),
    ],
)
def test_burst_has_its_work_and_the_time_for_it_with_both_values(chosen, queue, figures):
    """The burst of 60 RayJobs lasted for 100 s."""
    assert list_figures(explain(chosen, queue)) == [60, *figures]


@pytest.mark.parametrize(
    ("forecast", "ending"),
    [
        ({"then": 2.0, "simulated": True}, "only for the work ahead of it: 2 s on average."),
        ({"then": 2.0, "condition": "if writes get no slower"}, "and 25 s with 8."),
        ({"then": 2.0}, "ahead of it: 1 s to 40 s on average."),
        ({"then": 30.0, "simulated": True}, "A request is then expected to wait 30 s on average."),
    ],
)
def test_calculation_for_a_burst_ends_with_the_forecast_that_it_explains(forecast, ending):
    """With eight workers, all the work takes 25 s."""
    delay = Prediction(quantity="delay_seconds_mean", unit="", now=60.0, low=1.0, high=40.0, method="", **forecast)
    assert explain(WORKERS, build_queue(), delay=delay).endswith(ending)


def test_burst_that_has_just_begun_has_no_calculation_since_its_size_is_not_known():
    assert explain(WORKERS, build_queue(), has_just_begun=True) == ""


def test_short_queue_is_explained_before_an_earlier_one():
    assert explain(WORKERS, build_queue("rayjob", is_short=False, workers=1.0), build_queue()) == explain(
        WORKERS, build_queue()
    )


@pytest.mark.parametrize(
    ("chosen", "queue", "figures"),
    [
        pytest.param(WORKERS, build_queue(), [500, 240, 2, 960, 8], id="reconciles a minute"),
        pytest.param(WORKERS, build_queue(polled_count=0.0, poll_seconds=3.0), [500, 240, 2, 960, 8], id="no polls"),
        pytest.param(
            WORKERS,
            build_queue("rayjob", polled_count=70.0, poll_seconds=3.0),
            [70, 3, 500, 240, 2, 960, 8],
            id="polls",
        ),
        pytest.param(QPS, build_queue(qps=100.0), [50, 400, 8], id="QPS for each worker"),
        pytest.param(CPU, build_queue(cpu_cores=0.246), [0.12, 2, 16], id="CPU for each worker"),
        pytest.param(WORKERS, build_queue(is_held=True), [2], id="held workers have no rate"),
    ],
)
def test_lasting_load_has_its_rate(chosen, queue, figures):
    """A reconcile takes 500 ms."""
    assert list_figures(explain(chosen, queue, kind=LoadKind.STEADY)) == figures


@pytest.mark.parametrize(
    ("chosen", "values"),
    [(WORKERS, ["2 reconcile workers"]), (QPS, ["QPS 50", "QPS 400"]), (CPU, ["0.25 cores", "2 cores"])],
)
def test_values_have_the_unit_of_their_setting(chosen, values):
    text = explain(chosen, build_queue(qps=100.0, cpu_cores=0.5), kind=LoadKind.STEADY)
    assert all(value in text for value in values)


def test_burst_behind_slow_calls_is_explained_by_its_rate():
    queue = build_queue(waits_for_calls=True)
    assert explain(WORKERS, queue) == explain(WORKERS, queue, kind=LoadKind.STEADY)


@pytest.mark.parametrize(
    ("chosen", "queues"),
    [
        pytest.param(WORKERS, [], id="no queue"),
        pytest.param(CURRENT, [build_queue()], id="no change"),
        pytest.param(Sizing(1.0, 100.0, 0.5), [build_queue()], id="a lower value"),
        pytest.param(QPS, [build_queue()], id="a setting that it did not use"),
        pytest.param(Sizing(2.0, math.inf, 0.5), [build_queue(qps=80.0)], id="no limit"),
        pytest.param(WORKERS, [build_queue(work_seconds=0.0)], id="unknown work"),
    ],
)
def test_there_is_no_calculation_without_its_figures(chosen, queues):
    assert explain(chosen, *queues, kind=LoadKind.STEADY) == ""


def test_step_back_divides_the_parallel_writes_by_their_slowdown():
    capacity = build_capacity(3.0)
    assert list_figures(explain_step_back(capacity, capacity.workers))[-3:] == [12, 4, 3]
    assert list_figures(explain_step_back(capacity, workers=20))[-4:] == [12, 4, 3, 20]
