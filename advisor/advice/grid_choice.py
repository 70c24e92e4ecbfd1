"""Asks for the advice with the cells of a what-if run as its load and its candidates."""

import math
from collections.abc import Mapping, Sequence
from itertools import product

from advisor.advice.decision import advise
from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.simulated_predictions import rate_run
from advisor.advice.search import SETTINGS, Outcome, Sizing, get_highest, is_noticed_gain
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.simulator.forecast import Cell, Grid


def choose_cell(
    grid: Grid, objective: Objective, policy: Policy, wait_target_seconds: float, measured_wait_seconds: float = 0.0
) -> Cell | None:
    """Return the cell to choose; None if even that one may miss the target for the mean queue wait.

    ``measured_wait_seconds`` is that wait with the present settings, which counts where the model has a shorter one.
    """

    def get_wait_share(cell: Cell) -> float:
        wait = cell.forecast.estimate("queue_wait_seconds_mean")
        if wait is None or not cell.is_complete:
            return math.inf
        return max(wait.high, measured_wait_seconds if cell.is_now else 0.0) / wait_target_seconds

    def rate(cell: Cell) -> Outcome:
        seconds, strain = rate_run(cell.forecast.result, objective)
        return Outcome(seconds, max(strain, get_wait_share(cell)))

    if (now := grid.now) is None:
        return None
    # The cells are in order of size, so of those that differ only in their burst the smallest sufficient one stays.
    cells = {_get_sizing(now): now}
    for cell in grid.cells:
        known = cells.setdefault(_get_sizing(cell), cell)
        if is_noticed_gain(rate(known), rate(cell), policy):
            cells[_get_sizing(cell)] = cell
    chosen = current = _get_sizing(now)
    if values := _list_values(cells, current, policy, is_late=rate(now).strain > 1.0):
        inputs = AdviceInputs.for_planned_load(lambda sizing: rate(cells[sizing]), current, values, objective, policy)
        chosen = Sizing.after(advise(inputs).advice)
    return cells[chosen] if get_wait_share(cells[chosen]) <= 1.0 else None


def _get_sizing(cell: Cell) -> Sizing:
    return Sizing.from_values(cell.settings.concurrency, cell.settings.qps, cell.settings.cpu_limit_cores)


def _list_values(
    cells: Mapping[Sizing, Cell], current: Sizing, policy: Policy, *, is_late: bool
) -> dict[str, Sequence[float]]:
    """Return values whose every combination is finished; empty without any.

    They lie between the present value and the policy's limit, unless the table has no such value.
    """
    others = [sizing for sizing in cells if sizing != current]
    values: dict[str, Sequence[float]] = {}
    for name in SETTINGS:
        tried = sorted({sizing.get(name) for sizing in others})
        highest = get_highest(name, current.get(name), policy, is_late=is_late)
        values[name] = [value for value in tried if current.get(name) <= value <= highest] or tried
    # An interrupted run lacks cells with the most workers.
    values["concurrency"] = [
        workers
        for workers in values["concurrency"]
        if all(Sizing(workers, qps, cores) in cells for qps, cores in product(values["qps"], values["cpu_cores"]))
    ]
    return values if values["concurrency"] else {}
