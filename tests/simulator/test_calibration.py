import random
from dataclasses import replace

import pytest

from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.fitting.calibration_result import Calibration
from advisor.simulator.fitting.operating_point import MeasuredFigures
from advisor.simulator.parameters import OperatorSettings, QueueKind
from tests.simulator.points import TRUTH, point, simulate_point

ONE = OperatorSettings(concurrency=1)
MANY = OperatorSettings(concurrency=16)


@pytest.fixture(scope="module")
def two_points() -> Calibration:
    """A calibration from runs with 1 and 16 workers."""
    return calibrate([point(MANY), point(ONE)], random.Random)


@pytest.mark.long
def test_two_points_recover_the_true_parameters(two_points: Calibration) -> None:
    world = two_points.world
    assert world.request_seconds["POST"] == pytest.approx(TRUTH.request_seconds["POST"], rel=0.1)
    assert world.server_work_seconds == pytest.approx(TRUTH.server_work_seconds, rel=0.15)
    assert 4 <= world.pod_starters <= 8
    assert world.reconcile_seconds == pytest.approx(TRUTH.reconcile_seconds, abs=0.003)


@pytest.mark.long
def test_every_parameter_has_bounds_and_an_origin(two_points: Calibration) -> None:
    assert (two_points.fewest_workers, two_points.most_workers, two_points.notes) == (1, 16, ())
    for parameter in two_points.parameters:
        assert parameter.low <= parameter.value <= parameter.high
        assert not parameter.origin.startswith("default")
        assert "c1-q100" in parameter.origin or "c16-q100" in parameter.origin


def test_one_worker_shows_no_queue_at_the_server() -> None:
    found = calibrate([point(ONE)], random.Random)
    work = found.parameter("server_work_seconds")
    assert work.origin.startswith("default")
    assert (work.low, work.high) == (0.0, 0.0)
    assert "shows nothing" in found.notes[0]
    assert found.world.request_seconds["POST"] + found.world.server_work_seconds == pytest.approx(0.056, rel=0.05)


def test_points_with_equal_workers_leave_server_work_at_default() -> None:
    found = calibrate([point(ONE), point(replace(ONE, qps=20.0, burst=40))], random.Random)
    assert found.parameter("server_work_seconds").origin.startswith("default")


def test_request_time_comes_from_busy_time_without_histograms() -> None:
    """Up to KubeRay 1.6 no series has the time of a request."""
    settings = replace(ONE, queue=QueueKind.CLASSIC, events_as_series=False)
    seen = point(settings)
    blind = replace(seen.measured, api_seconds_by_verb=(), write_seconds=0.05, limiter_wait_seconds_mean=None)
    found = calibrate([replace(seen, measured=blind)], random.Random)
    result = simulate_point(settings)
    main = result.controller("raycluster")
    assert main is not None
    held = sum(request.requests for request in result.requests if request.kind not in {"Event", "Lease"})
    seconds = main.budget_seconds["api_server"] / held
    assert found.world.request_seconds["POST"] + found.world.server_work_seconds == pytest.approx(seconds, rel=0.05)


def test_limiter_wait_is_not_taken_for_server_time() -> None:
    seen = point(replace(MANY, qps=15.0, burst=15, queue=QueueKind.CLASSIC, events_as_series=False))
    blind = replace(seen.measured, api_seconds_by_verb=(), write_seconds=0.5, limiter_wait_seconds_mean=None)
    found = calibrate([replace(seen, measured=blind)], random.Random)
    assert found.world.request_seconds["POST"] < 0.2


def test_point_without_figures_gets_positive_defaults() -> None:
    found = calibrate([replace(point(ONE), measured=MeasuredFigures())], random.Random)
    assert found.world.request_seconds["POST"] > 0.0
    assert found.is_capacity_assumed


def test_measured_share_of_429_becomes_a_parameter() -> None:
    seen = point(ONE)
    refused = replace(seen, measured=replace(seen.measured, throttled_ratio=0.3))
    assert calibrate([refused], random.Random).world.faults.throttled_ratio == 0.3


def test_empty_list_of_points_is_rejected() -> None:
    with pytest.raises(ValueError, match="operating point"):
        calibrate([], random.Random)


@pytest.mark.long
def test_calibration_is_deterministic(two_points: Calibration) -> None:
    assert calibrate([point(MANY), point(ONE)], random.Random) == two_points
