"""The delay of a load along one setting. By the laws it is 0.5 s + 40 s / workers."""

import math

import pytest
from msgspec.structs import replace

from advisor.advice.load_model import LoadModel
from advisor.advice.results.curve import add_measured, make_curve
from advisor.model.advice import Contribution, DelayForecast
from advisor.model.setting_values import Sizing
from tests.advice.built_loads import (
    NEEDED,
    POSSIBLE,
    build_advice,
    build_capacity,
    build_inputs,
    build_kept,
    build_load,
    build_queue,
    build_target,
)
from tests.advice.trials import make_hard, occur

BURST = build_kept(build_load(build_queue()))
FORECAST = DelayForecast(
    now_seconds=20.5, seconds=11.0, low_seconds=8.0, high_seconds=16.0, meets_objective=True, is_simulated=True
)
CAPACITY = build_capacity(64.0)


def draw(workers, chosen_qps=100.0, *, kept=BURST, forecast=FORECAST, parts=(), **present):
    inputs = build_inputs(build_kept(build_load()), kept, target=build_target(**present))
    contributions = tuple(Contribution(setting=name, with_seconds=1.0, without_seconds=2.0) for name in parts)
    advice = replace(build_advice(), contributions=contributions)
    return make_curve(
        LoadModel(kept.model, inputs, kept), forecast, Sizing(workers, chosen_qps, math.inf), advice, inputs
    )


def list_points(curve):
    return {point.value: (point.low_seconds, point.seconds, point.high_seconds) for point in curve.points}


def need(**rulings):
    return build_kept(build_load(build_queue(), rulings={"concurrency": POSSIBLE} | rulings))


@pytest.mark.parametrize(
    ("chosen", "given", "setting"),
    [
        pytest.param((8.0, 200.0), {"parts": ("qps", "concurrency")}, "qps", id="the largest contribution"),
        pytest.param((2.0, 200.0), {}, "qps", id="the one that changes"),
        pytest.param((2.0, 50.0), {}, "qps", id="also downwards"),
        pytest.param((2.0, 200.0), {"qps": None}, "concurrency", id="from a known value"),
        pytest.param((2.0, 100.0), {"kept": need(qps=NEEDED)}, "qps", id="the one that is short"),
        pytest.param((2.0, 100.0), {"kept": need()}, "concurrency", id="else the workers"),
    ],
)
def test_curve_is_along_the_setting_that_matters_most(chosen, given, setting):
    assert draw(*chosen, **given).setting == setting


def test_curve_names_its_load_and_the_other_limits():
    curve = draw(8.0, 200.0)
    assert (curve.load, curve.current, curve.recommended, curve.others) == (1, 2.0, 8.0, {"qps": 200.0})
    assert draw(2.0, 200.0).others == {"concurrency": 2.0}


@pytest.mark.parametrize(
    ("present", "chosen", "values"),
    [
        pytest.param(2.0, 64.0, [2, 16, 32, 64], id="two below the recommended one"),
        pytest.param(2.0, 8.0, [2, 4, 8], id="three suffice"),
        pytest.param(2.0, 4.0, [2, 4, 8], id="two get a higher one"),
        pytest.param(2.0, 2.0, [2, 4], id="so does one"),
        pytest.param(3.0, 3.0, [2, 3, 8], id="the measured one, and at least twice the highest"),
    ],
)
def test_curve_has_a_few_values_around_the_advice(present, chosen, values):
    assert list(list_points(draw(chosen, concurrency=present))) == values


def test_curve_does_not_go_beyond_the_advice_at_a_known_capacity():
    assert list(list_points(draw(4.0, kept=build_kept(BURST.model, capacity=CAPACITY)))) == [2, 4]


def test_curve_needs_a_model_or_a_capacity_and_a_present_value():
    assert draw(4.0, kept=build_kept(build_load())) is None
    assert draw(4.0, kept=build_kept(build_load(), capacity=CAPACITY)) is not None
    assert draw(4.0, concurrency=None) is None


def test_forecast_moves_up_by_the_difference_and_down_by_the_ratio():
    """The model has 20.5 s, 10.5 s and 5.5 s."""
    forecast = replace(FORECAST, low_seconds=10.5, seconds=21.0, high_seconds=42.0)
    assert list_points(draw(4.0, forecast=forecast)) == {
        2: (20.5, 31.0, 52.0),
        4: (10.5, 21.0, 42.0),
        8: pytest.approx((5.5, 11.0, 22.0)),
    }


def test_calculated_range_reaches_from_each_point_to_no_gain():
    assert list_points(draw(8.0, forecast=replace(FORECAST, is_simulated=False))) == {
        2: (26.0, 26.0, 26.0),
        4: (16.0, 16.0, 16.0),
        8: (11.0, 11.0, 16.0),
    }


@pytest.mark.parametrize(("workers", "in_time"), [(16.0, [8]), (32.0, [8, 16])])
def test_forecast_judges_the_recommended_value_and_the_model_the_others(workers, in_time):
    """With 8 workers the last request waits just the 10 s that the objective allows."""
    points = draw(workers, forecast=replace(FORECAST, meets_objective=False)).points
    assert [point.value for point in points if point.meets_objective] == in_time


def test_measured_delays_are_those_of_trials_with_a_known_value():
    trials = (occur(1, delay_seconds=40.0), occur(8, delay_seconds=4.0), replace(occur(4), delay_seconds=None))
    others = (replace(occur(2), settings={}), occur(-1), replace(occur(16), is_disturbed=True))
    measured = add_measured(draw(8.0), make_hard(*trials, *others)).measured
    assert [(seen.value, seen.seconds, seen.is_late) for seen in measured] == [(1, 40.0, True), (8, 4.0, False)]
