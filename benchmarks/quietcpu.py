"""CPU time of the service in a quiet hour, beside that of another checkout.

``python -m benchmarks.quietcpu CHECKOUT``. Both run the calm hour of their own `servicecpu` at the same time, so a busy
machine slows both alike.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

_ROOT: Final = Path(__file__).parents[1]
_TARGET_RATIO: Final = 1.2
_CALM_HOUR: Final = """
from benchmarks.servicecpu import _Meter, _watch_simulated

meter = _Meter(always_searches=False)
_watch_simulated(meter, has_sweeps=False)
print(meter.millicores, meter.describe())
"""
"""Earlier checkouts have no option that runs this hour alone."""


def _measure(checkout: Path) -> float:
    """Print the figures of a checkout, and return its millicores."""
    with tempfile.TemporaryDirectory() as bytecode:
        # The image has bytecode. Without it, each analysis would compile the package.
        variables = {"PYTHONPATH": str(checkout), "PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": bytecode}
        command = [sys.executable, "-c", _CALM_HOUR]
        output = subprocess.check_output(command, cwd=checkout, env=os.environ | variables, text=True)
    millicores, description = output.strip().split(maxsplit=1)
    print(f"{checkout}: {description}", flush=True)
    return float(millicores)


def main() -> None:
    """Print the millicores of both checkouts, and their ratio."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.quietcpu", description="Compare a quiet hour's CPU.")
    parser.add_argument("checkout", type=Path, help="the baseline, as made by: git worktree add FOLDER COMMIT")
    baseline = parser.parse_args().checkout.resolve()
    if not (baseline / "benchmarks" / "servicecpu.py").is_file():
        parser.error(f"{baseline} has no benchmarks/servicecpu.py")
    with ThreadPoolExecutor(2) as pool:
        ours, theirs = pool.map(_measure, (_ROOT, baseline))
    print(f"ratio {ours / theirs:.2f}; the target is {_TARGET_RATIO}")


if __name__ == "__main__":
    main()
