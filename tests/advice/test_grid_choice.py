"""The cell of a what-if table that the advice chooses."""

import pytest

from advisor.advice.grid_choice import choose_cell
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.simulator.forecast import Cell, Estimate, Forecast, Grid
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from tests.simulator.points import simulate_point

TARGET_SECONDS = 4.0
RUN = simulate_point(OperatorSettings(), Workload(arrivals=(Arrival(0.0, "team/a", 1),)))
"""A request that is in time. All cells share it, so that only their queue waits decide."""


def cell(workers, wait_seconds, *, qps=100.0, burst=200, is_now=False, is_complete=True):
    estimates = () if wait_seconds is None else (Estimate("queue_wait_seconds_mean", 0.0, 0.0, wait_seconds),)
    forecast = Forecast(OperatorSettings(concurrency=workers, qps=qps, burst=burst), estimates, RUN, is_beyond=False)
    return Cell(forecast, is_now=is_now, is_complete=is_complete)


def now(workers, wait_seconds):
    return cell(workers, wait_seconds, is_now=True)


def choose(cells, *measured_seconds):
    chosen = choose_cell(Grid(tuple(cells), len(cells)), Objective(), Policy(), TARGET_SECONDS, *measured_seconds)
    return chosen and cells.index(chosen)


@pytest.mark.parametrize(
    ("cells", "place"),
    [
        pytest.param([now(1, 20.0), cell(4, 4.1), cell(8, 4.0), cell(16, 1.0)], 2, id="the fewest workers in time"),
        pytest.param([now(1, 0.5), cell(4, 0.1)], 0, id="the present ones suffice"),
        pytest.param([now(1, 3.0)], 0, id="no others"),
        pytest.param([now(1, 20.0), cell(4, 5.0)], None, id="none reaches the target"),
        pytest.param([cell(4, 1.0)], None, id="the present ones have not run yet"),
        pytest.param([now(1, 20.0), cell(4, None), cell(8, 1.0)], 2, id="a cell without a wait"),
        pytest.param([now(1, 20.0), cell(4, 1.0, is_complete=False), cell(8, 1.0)], 2, id="an incomplete run"),
        pytest.param(
            [now(1, 20.0), cell(1, 3.0, burst=400), cell(1, 1.0, burst=800)], 1, id="the smallest burst in time"
        ),
        pytest.param([cell(2, 1.0), now(4, 20.0), cell(8, 1.0)], 2, id="nothing is lowered"),
        pytest.param([cell(2, 1.0), now(4, 20.0)], 0, id="unless the table has only lower values"),
        pytest.param([now(1, 20.0), cell(32, 3.0), cell(64, 1.0)], 1, id="the policy's limit"),
        pytest.param([now(1, 20.0), cell(8, 9.0), cell(32, 3.0)], 2, id="up to it"),
        pytest.param([now(1, 20.0), cell(32, 5.0), cell(64, 1.0)], None, id="not beyond it"),
        pytest.param([now(20, 6.0), cell(32, 5.0), cell(64, 1.0)], 2, id="unless the present ones are late near it"),
        pytest.param([now(1, 20.0), cell(4, 3.0), cell(4, 3.0, qps=200.0)], 1, id="QPS that gains nothing"),
        pytest.param([now(1, 20.0), cell(4, 9.0), cell(4, 3.0, qps=200.0), cell(8, 1.0)], 2, id="an interrupted run"),
        pytest.param([now(1, 3.0), cell(4, 1.0), cell(8, 1.0, qps=200.0)], 0, id="no finished row"),
    ],
)
def test_cheapest_cell_within_the_wait_target_is_chosen(cells, place):
    assert choose(cells) == place


@pytest.mark.parametrize(("measured_seconds", "place"), [(4.0, 0), (8.0, 1)])
def test_measured_wait_counts_for_the_present_settings(measured_seconds, place):
    assert choose([now(1, 1.0), cell(4, 0.5)], measured_seconds) == place


@pytest.mark.parametrize(("max_workers", "workers"), [(16, 16), (12, None), (2, None)])
def test_cell_beyond_a_hard_limit_is_not_chosen(max_workers, workers):
    cells = (now(7, 20.0), cell(8, 9.0), cell(16, 1.0))
    policy = Policy(max_workers=max_workers, hard_limits=True)
    chosen = choose_cell(Grid(cells, len(cells)), Objective(), policy, TARGET_SECONDS)
    assert (chosen and chosen.settings.concurrency) == workers
