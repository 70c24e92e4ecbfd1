"""Chooses the settings to recommend from the table of a what-if run.

A what-if run simulates one load with many combinations of settings. Each combination is a *cell* of the table. This
module passes the cells to `advise` as the model of a load, and their values as the only ones that may be chosen. So
`whatif` recommends by the same rules as a report, with one addition: the mean queue wait has to meet a target.

Suppose that the target is 4 s, and the requests themselves are in time and about equally quick in every cell. The mean
queue wait is 20 s with the present single worker, 4.1 s with 4 workers, 4 s with 8 and 1 s with 16. The cell with 8
workers is chosen, because it is the cheapest one that meets the target. If the requests were noticeably quicker with 16
workers than with 8, that cell could be chosen instead (`search.py`).
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from itertools import product

from advisor.advice.decision import advise
from advisor.advice.limit_finding import find_limits
from advisor.advice.limits import Limits, Purpose
from advisor.advice.loads.simulated_predictions import rate_run
from advisor.advice.planning import make_planned_inputs
from advisor.advice.search import Outcome, get_highest, is_noticed_gain
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Settings, SettingSource
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import SettingValues, Sizing
from advisor.simulator.forecast import Cell, Grid


def choose_cell(
    grid: Grid, objective: Objective, policy: Policy, wait_target_seconds: float, measured_wait_seconds: float = 0.0
) -> Cell | None:
    """Return the cell of a what-if table whose settings to recommend. That may be the cell of the present settings.

    Returns None if the mean queue wait of even the chosen cell may exceed ``wait_target_seconds``, or if the present
    settings have not been simulated yet. The wait may exceed the target if the upper end of its interval is above the
    target, if the cell has no such wait, or if its run ended before all objects were ready.

    ``measured_wait_seconds`` is the mean queue wait that was measured with the present settings. If the simulator
    gives these settings a shorter wait, the measured wait counts instead.
    """

    def get_share_of_target(cell: Cell) -> float:
        """Return the upper end of a cell's mean queue wait, divided by the target.

        The result is infinite if the cell has no such wait, or if its run ended before all objects were ready. For the
        cell of the present settings, the measured wait counts instead if it is longer.
        """
        wait = cell.forecast.estimate("queue_wait_seconds_mean")
        if wait is None or not cell.is_complete:
            return math.inf
        min_wait_seconds = measured_wait_seconds if cell.is_now else 0.0
        return max(wait.high, min_wait_seconds) / wait_target_seconds

    def rate_cell(cell: Cell) -> Outcome:
        """Return the outcome of a cell. A cell that misses the wait target counts as missing the objective."""
        outcome = rate_run(cell.forecast.result, objective)
        return Outcome(outcome.seconds, max(outcome.strain, get_share_of_target(cell)))

    present_cell = grid.now
    if present_cell is None:
        return None
    settings = Settings.from_values(_get_values(present_cell), SettingSource.STATED)
    inputs = make_planned_inputs(settings, objective, policy)
    cells = _index_cells(_list_allowed_cells(grid, find_limits(inputs)), present_cell, rate_cell, policy)
    current = _get_values(present_cell).sizing
    candidates = _list_candidates(cells, current, policy, is_late=rate_cell(present_cell).strain > 1.0)

    chosen = current
    if candidates:
        inputs = replace(inputs, planned=lambda sizing: rate_cell(cells[sizing]), candidates=candidates)
        chosen = advise(inputs).advice.sizing
    meets_target = get_share_of_target(cells[chosen]) <= 1.0
    return cells[chosen] if meets_target else None


def _get_values(cell: Cell) -> SettingValues:
    values = SettingValues(concurrency=cell.settings.concurrency, qps=cell.settings.qps)
    if cell.settings.cpu_limit_cores is not None:
        values[SettingName.CPU] = cell.settings.cpu_limit_cores
    return values


def _list_allowed_cells(grid: Grid, limits: Limits) -> list[Cell]:
    """Return the cells that raise no setting beyond its ceiling, from the smallest settings to the largest."""
    return [cell for cell in grid.cells if limits.cap(_get_values(cell), Purpose.STEP) == _get_values(cell)]


def _index_cells(
    allowed_cells: Sequence[Cell], present_cell: Cell, rate_cell: Callable[[Cell], Outcome], policy: Policy
) -> dict[Sizing, Cell]:
    """Return one cell for each combination of concurrency, QPS and CPU limit.

    A table may have several cells that differ only in their burst, which the search does not choose. Of these, the
    present cell or else the one with the smallest burst is taken, unless another burst gains noticeably.
    """
    cells = {_get_values(present_cell).sizing: present_cell}
    for cell in allowed_cells:
        sizing = _get_values(cell).sizing
        best_cell = cells.setdefault(sizing, cell)
        if is_noticed_gain(rate_cell(best_cell), rate_cell(cell), policy):
            cells[sizing] = cell
    return cells


def _list_candidates(
    cells: Mapping[Sizing, Cell], current: Sizing, policy: Policy, *, is_late: bool
) -> dict[SettingName, Sequence[float]]:
    """Return for each setting the values that the search may try, in rising order.

    These are the table's values from the present value up to the policy's limit. The cell of the present settings adds
    no values, so a present value is returned only if another cell has it too. If the table has no value of a setting in
    that range, all of its values are returned. Every combination of the returned values has a finished cell, because a
    concurrency that lacks one of its cells is left out. The result is empty if no concurrency has been simulated with
    every QPS and CPU limit.
    """
    other_sizings = [sizing for sizing in cells if sizing != current]
    candidates: dict[SettingName, Sequence[float]] = {}
    for name in SIZING_SETTINGS:
        simulated_values = sorted({sizing.get(name) for sizing in other_sizings})
        highest = get_highest(name, current.get(name), policy, is_late=is_late)
        allowed_values = [value for value in simulated_values if current.get(name) <= value <= highest]
        candidates[name] = allowed_values or simulated_values

    def has_all_cells(workers: float) -> bool:
        combinations = product(candidates[SettingName.QPS], candidates[SettingName.CPU])
        return all(Sizing(workers, qps, cores) in cells for qps, cores in combinations)

    # A what-if run that was interrupted lacks some of the cells with the most workers. The search could ask for a
    # missing cell, so these numbers of workers are left out.
    candidates[SettingName.CONCURRENCY] = [
        workers for workers in candidates[SettingName.CONCURRENCY] if has_all_cells(workers)
    ]
    return candidates if all(candidates.values()) else {}
