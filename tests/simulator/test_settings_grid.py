from collections.abc import Sequence
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor._legacy.functions import find_smallest_cell
from advisor.simulator.forecast import OFF, Estimate, Forecast, ForecastTask, Grid, GridAxes, get_size, grid_tasks
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.run_result import RunResult
from advisor.simulator.workload import Arrival, Deletion, Workload
from tests.analysis.engines.material import CALIBRATION, burst

NOW = OperatorSettings(concurrency=1, qps=100.0, burst=200)
WAIT, READY = "queue_wait_seconds_mean", "ready_seconds_mean"


def make_forecast(settings: OperatorSettings, wait: float, *, high: float | None = None, **other: object) -> Forecast:
    """Build a forecast with this queue wait and twice that ready time."""
    ready = other.get("ready", (1.0,) * 4)
    assert isinstance(ready, tuple)
    result = RunResult(
        settings=settings,
        run_seconds=10.0,
        makespan_seconds=1.0,
        ready_seconds=ready,
        controllers=(),
        requests=(),
        server_requests=0,
        pod_running_seconds_mean=None,
        conflicts=0,
        cpu_seconds=0.0,
        cpu_throttled_seconds=0.0,
        depth_samples=(),
        events=0,
    )
    top = wait if high is None else high
    estimates = (Estimate(WAIT, wait, wait, top), Estimate(READY, 2.0 * wait, 2.0 * wait, 2.0 * top))
    return Forecast(settings, estimates, result, is_beyond=bool(other.get("beyond")))


def grid(forecasts: Sequence[Forecast], workload: Workload | None = None) -> Grid:
    """Build a grid; the first forecast is for the current settings."""
    load = burst() if workload is None else workload
    tasks = [ForecastTask(load, forecast.settings, CALIBRATION) for forecast in forecasts]
    return Grid.from_forecasts(tasks, dict(enumerate(forecasts)))


def by_workers(*waits: float) -> list[Forecast]:
    """Build forecasts for 1, 2, 4, ... workers."""
    return [make_forecast(replace(NOW, concurrency=2**power), wait) for power, wait in enumerate(waits)]


def test_each_combination_is_tried_once_in_ascending_order() -> None:
    axes = GridAxes((4, 1, 4), (-1.0, 20.0, -5.0, 0.2))
    found = [(setting.concurrency, setting.qps, setting.burst) for setting in axes.settings(NOW)]
    one = [(0.2, 1), (20.0, 40), (OFF, 200)]
    assert found == [(workers, *bucket) for workers in (1, 4) for bucket in one]


def test_burst_and_cpu_are_varied_only_if_given() -> None:
    base = replace(NOW, cpu_limit_cores=2.0)
    axes = GridAxes((1,), (20.0, OFF), burst=(10, 30))
    assert [(setting.qps, setting.burst, setting.cpu_limit_cores) for setting in axes.settings(base)] == [
        (20.0, 10, 2.0),
        (20.0, 30, 2.0),
        (OFF, 200, 2.0),
    ]
    limits = [
        setting.cpu_limit_cores for setting in replace(axes, qps=(OFF,), cpu_limit_cores=(None, 0.5)).settings(base)
    ]
    assert limits == [0.5, None]


@pytest.mark.parametrize(
    ("axes", "message"),
    [
        (GridAxes((), (1.0,)), "at least one value"),
        (GridAxes((1,), ()), "at least one value"),
        (GridAxes((0,), (1.0,)), "less than one worker"),
        (GridAxes((1,), (0.0,)), "lets nothing through"),
        (GridAxes((1,), (1.0,), burst=(0,)), "less than one request"),
        (GridAxes((1,), (1.0,), cpu_limit_cores=(0.0,)), "above zero"),
        (GridAxes(tuple(range(1, 60)), tuple(map(float, range(1, 60)))), "3481 .* 2000"),
    ],
)
def test_invalid_axis_is_rejected(axes: GridAxes, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        axes.settings(NOW)


def test_tasks_share_seed_draws_and_load() -> None:
    tasks = grid_tasks(GridAxes((1, 2), (100.0,)), burst(), NOW, CALIBRATION, draws=3, seed=9)
    assert [task.settings.concurrency for task in tasks] == [1, 2]
    assert {(task.draws, task.seed, id(task.workload), id(task.calibration)) for task in tasks} == {
        (3, 9, id(tasks[0].workload), id(CALIBRATION))
    }
    apart = grid_tasks(GridAxes((2,), (100.0,)), burst(), NOW, CALIBRATION)
    assert [result.settings.concurrency for result in apart] == [1, 2]


@given(st.permutations(range(6)))
def test_grid_does_not_depend_on_finishing_order(order: list[int]) -> None:
    forecasts = by_workers(30.0, 10.0, 5.0, 4.0, 4.0, 4.0)
    tasks = [ForecastTask(burst(), forecast.settings, CALIBRATION) for forecast in forecasts]
    assert Grid.from_forecasts(tasks, {place: forecasts[place] for place in order}) == grid(forecasts)


def test_partial_grid_has_the_finished_cells() -> None:
    forecasts = by_workers(30.0, 10.0)
    tasks = [ForecastTask(burst(), forecast.settings, CALIBRATION) for forecast in forecasts]
    part = Grid.from_forecasts(tasks, {1: forecasts[1]})
    assert (part.is_complete, part.now, len(part.cells), part.wanted) == (False, None, 1, 2)
    assert grid(forecasts).is_complete
    now = grid(forecasts).now
    assert now is not None
    assert now.settings == NOW


def test_released_method_returns_the_smallest_cell_whose_upper_bound_meets_a_target() -> None:
    cells = [
        make_forecast(NOW, 30.0),
        make_forecast(replace(NOW, concurrency=2), 4.0, high=6.0),
        make_forecast(replace(NOW, concurrency=4, qps=OFF), 3.0),
        make_forecast(replace(NOW, concurrency=4, qps=20.0), 4.0, high=5.0),
        make_forecast(replace(NOW, concurrency=8, qps=1.0), 1.0),
    ]
    with pytest.deprecated_call():
        chosen = grid(cells).smallest(5.0)
    assert chosen is not None
    assert (chosen.settings.concurrency, chosen.settings.qps) == (4, 20.0)
    assert find_smallest_cell(grid(cells), 0.5) is None


def test_guesses_and_unfinished_runs_are_chosen_last_or_never() -> None:
    incomplete = make_forecast(replace(NOW, concurrency=2), 0.1, ready=(1.0,))
    extrapolated = make_forecast(replace(NOW, concurrency=4), 1.0, beyond=True)
    reliable = make_forecast(replace(NOW, concurrency=8), 2.0)
    assert [cell.is_complete for cell in grid([incomplete, extrapolated, reliable]).cells] == [False, True, True]
    for chosen in (
        find_smallest_cell(grid([incomplete, extrapolated, reliable]), 5.0),
        grid([incomplete, extrapolated, reliable]).best(WAIT),
    ):
        assert chosen is not None
        assert chosen.settings.concurrency == 8
    only = find_smallest_cell(grid([incomplete, extrapolated]), 5.0)
    assert only is not None
    assert only.is_beyond
    assert find_smallest_cell(grid([incomplete]), 5.0) is None
    assert grid([incomplete]).best(WAIT) is None


@pytest.mark.parametrize(("created_seconds", "is_chosen"), [(9.5, True), (5.0, False)])
def test_a_cluster_created_just_before_the_end_is_not_waited_for(created_seconds: float, is_chosen: bool) -> None:
    workload = Workload(arrivals=(Arrival(0.0, "a/b", 1), Arrival(created_seconds, "a/c", 1)), duration_seconds=10.0)
    assert grid([make_forecast(NOW, 1.0, ready=(1.0,))], workload).now.is_complete == is_chosen


def test_deleted_cluster_is_not_waited_for() -> None:
    workload = Workload(arrivals=(Arrival(0.0, "a/b", 1), Arrival(0.0, "a/c", 1)), deletions=(Deletion(1.0, "a/c"),))
    assert [cell.is_complete for cell in grid([make_forecast(NOW, 1.0, ready=(1.0,))], workload).cells] == [True]


def test_best_is_smallest_within_five_percent() -> None:
    best = grid(by_workers(30.0, 10.2, 10.0, 9.9)).best(WAIT)
    assert best is not None
    assert best.settings.concurrency == 2
    assert grid(by_workers(1.0)).best("limiter_wait_seconds_mean") is None


def test_a_raise_that_gains_nothing_is_flagged() -> None:
    flags = [cell.no_gain for cell in grid(by_workers(30.0, 29.0, 20.0, 19.5)).cells]
    assert flags == [(), ("concurrency",), (), ("concurrency",)]
    paced = [
        make_forecast(replace(NOW, qps=20.0, burst=40), 30.0),
        make_forecast(replace(NOW, qps=50.0, burst=100), 29.9),
        make_forecast(replace(NOW, qps=OFF), 5.0),
        make_forecast(replace(NOW, qps=20.0, burst=80), 29.9),
        make_forecast(replace(NOW, qps=20.0, burst=40, cpu_limit_cores=1.0), 30.1),
    ]
    found = {
        (cell.settings.qps, cell.settings.burst, cell.settings.cpu_limit_cores): cell for cell in grid(paced).cells
    }
    assert found[50.0, 100, None].no_gain == ("qps",)
    assert found[OFF, 200, None].no_gain == ()
    assert found[20.0, 80, None].no_gain == ("burst",)
    assert found[20.0, 40, None].no_gain == ("cpu_limit_cores",)


def test_shortening_a_negligible_wait_is_no_gain() -> None:
    assert [cell.no_gain for cell in grid(by_workers(0.004, 0.001)).cells] == [(), ("concurrency",)]


def test_unlimited_setting_sorts_as_largest() -> None:
    ordered = [
        replace(NOW, qps=20.0, cpu_limit_cores=1.0),
        replace(NOW, qps=20.0),
        replace(NOW, qps=OFF, burst=1),
        replace(NOW, concurrency=2, qps=1.0),
    ]
    assert sorted((ordered[2], ordered[3], ordered[1], ordered[0]), key=get_size) == ordered
    assert get_size(replace(NOW, qps=OFF, burst=1)) == get_size(replace(NOW, qps=-2.0, burst=9))
