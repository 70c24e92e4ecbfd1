"""Shares simulator runs between tests and their processes, which analyse the same few recordings again and again.

Equal arguments give an equal run. tests/simulator checks that, and so runs without this cache.
"""

import hashlib
import os
import pickle
from pathlib import Path
from typing import Final

from advisor.diagnosis.advice import simulated_predictions
from advisor.simulator import forecast
from advisor.simulator.fitting import calibration, even_load, reduced_load
from advisor.simulator.simulation import simulate

CALLERS: Final = (calibration, even_load, forecast, reduced_load, simulated_predictions)
"""Modules that give each run its own random generator, so a reused run need not advance it."""
_RUNS: Final = {}


def simulate_once(folder: Path, workload, settings, world, random, *, sample_seconds=None):
    """Return the result of `simulate`, from an earlier call of any process with this folder if there was one."""
    key = (workload, settings, repr(world), hash(random.getstate()[1]), sample_seconds)
    if key in _RUNS:
        return _RUNS[key]
    path = folder / hashlib.sha256(repr(key).encode()).hexdigest()
    if path.exists():
        _RUNS[key] = pickle.loads(path.read_bytes())
    else:
        _RUNS[key] = simulate(workload, settings, world, random, sample_seconds=sample_seconds)
        partial = path.with_suffix(f".{os.getpid()}")
        partial.write_bytes(pickle.dumps(_RUNS[key]))
        partial.replace(path)
    return _RUNS[key]
