import random
from dataclasses import replace

import pytest

from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.fitting.calibration_result import Calibration
from advisor.simulator.forecast import QUANTITIES, Estimate, Forecast, ForecastTask, forecast
from advisor.simulator.parameters import OperatorSettings
from tests.simulator.points import BURST, point, simulate_point

ONE = OperatorSettings(concurrency=1)
MANY = OperatorSettings(concurrency=16)


@pytest.fixture(scope="module")
def two_points() -> Calibration:
    """A calibration from runs with 1 and 16 workers."""
    return calibrate([point(ONE), point(MANY)], random.Random)


@pytest.fixture(scope="module")
def one_point() -> Calibration:
    """A calibration from a run with 1 worker."""
    return calibrate([point(ONE)], random.Random)


def forecast_burst(calibration: Calibration, settings: OperatorSettings, draws: int = 8) -> Forecast:
    return forecast(ForecastTask(BURST, settings, calibration, draws=draws), random.Random)


def estimate(prediction: Forecast, quantity: str) -> Estimate:
    """Return a quantity's estimate, which must exist."""
    found = prediction.estimate(quantity)
    assert found is not None
    return found


@pytest.mark.parametrize(
    "settings",
    [
        replace(ONE, concurrency=4),
        replace(ONE, concurrency=8),
        replace(MANY, qps=12.0, burst=24),
        replace(MANY, qps=-1.0),
    ],
)
@pytest.mark.long
def test_forecast_near_calibrated_points_is_within_15_percent(
    two_points: Calibration, settings: OperatorSettings
) -> None:
    truth, guess = simulate_point(settings), forecast_burst(two_points, settings)
    for quantity in ("makespan_seconds", "ready_seconds_mean"):
        assert estimate(guess, quantity).value == pytest.approx(getattr(truth, quantity), rel=0.15)


@pytest.mark.long
def test_interval_contains_the_value(two_points: Calibration) -> None:
    for estimated in forecast_burst(two_points, replace(ONE, concurrency=4)).estimates:
        assert estimated.quantity in QUANTITIES
        assert estimated.low <= estimated.value <= estimated.high


@pytest.mark.long
def test_more_workers_need_a_second_point_or_a_condition(one_point: Calibration, two_points: Calibration) -> None:
    measured, assumed = (forecast_burst(fitted, MANY, draws=16) for fitted in (two_points, one_point))
    assert (measured.assumes_capacity, assumed.assumes_capacity) == (False, True)
    makespan = estimate(measured, "makespan_seconds")
    assert makespan.low <= (simulate_point(MANY).makespan_seconds or 0.0) <= makespan.high


@pytest.mark.long
def test_interval_is_narrow_when_limiter_sets_the_pace(two_points: Calibration) -> None:
    """Response times differ between runs; a token bucket does not."""
    limited, free = (
        estimate(forecast_burst(two_points, settings), "makespan_seconds")
        for settings in (replace(MANY, qps=5.0, burst=5), ONE)
    )
    assert limited.high / limited.low < 1.06 < 1.12 < free.high / free.low


@pytest.mark.long
def test_over_four_times_the_workers_is_marked_as_extrapolated(one_point: Calibration, two_points: Calibration) -> None:
    assert not forecast_burst(one_point, replace(ONE, concurrency=4), draws=0).is_beyond
    assert forecast_burst(one_point, replace(ONE, concurrency=5), draws=0).is_beyond
    assert not forecast_burst(two_points, replace(ONE, concurrency=64), draws=0).is_beyond


@pytest.mark.long
def test_without_draws_there_is_no_interval(two_points: Calibration) -> None:
    one = estimate(forecast_burst(two_points, ONE, draws=0), "makespan_seconds")
    assert one.low == one.value == one.high


def test_limiter_wait_is_not_estimated_without_limiter(two_points: Calibration) -> None:
    assert forecast_burst(two_points, replace(ONE, qps=-1.0), draws=0).estimate("limiter_wait_seconds_mean") is None


@pytest.mark.long
def test_seed_determines_the_forecast(two_points: Calibration) -> None:
    task = ForecastTask(BURST, ONE, two_points, draws=4)
    assert forecast(task, random.Random) == forecast(task, random.Random)
    assert forecast(task, random.Random).estimates != forecast(replace(task, seed=2), random.Random).estimates
