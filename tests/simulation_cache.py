"""Shares simulator runs between tests, which analyse the same few recordings again and again.

Equal arguments give an equal run. tests/simulator checks that, and so runs without this cache.
"""

from typing import Final

from advisor.advice.loads import simulated_predictions
from advisor.simulator import forecast
from advisor.simulator.fitting import calibration, even_load, reduced_load
from advisor.simulator.simulation import simulate

CALLERS: Final = (calibration, even_load, forecast, reduced_load, simulated_predictions)
"""Modules that give each run its own random generator, so a reused run need not advance it."""
_RUNS: Final = {}


def simulate_once(workload, settings, world, random, *, sample_seconds=None):
    """Return the result of `simulate`, from an earlier call if there was one."""
    key = (workload, settings, repr(world), hash(random.getstate()[1]), sample_seconds)
    run = _RUNS.get(key)
    if run is None:
        run = _RUNS[key] = simulate(workload, settings, world, random, sample_seconds=sample_seconds)
    return run
