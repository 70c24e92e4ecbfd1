"""CPU time of the watcher for a replayed shift, beside that of another checkout.

``python -m benchmarks.shiftcpu CHECKOUT [SHIFT...]``. Both replay the same inputs at the same time, so a busy machine
slows both alike. The time includes unpacking the inputs, and a reading of the watcher's metrics every 15 s.
"""

import argparse
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

_ROOT: Final = Path(__file__).parents[1]
_REPLAY: Final = """
import json, pathlib, sys, time
from lab.shift.replayed_sidecar import ReplayedSidecar

folder = pathlib.Path(sys.argv[1])
shift = json.loads((folder / "shift.json").read_text())
watcher = ReplayedSidecar(folder / "inputs")
began = time.process_time()
for second in range(round(shift["end"] - shift["start"])):
    watcher.advance(shift["start"] + second)
    if second % 15 == 0:
        watcher.list_samples()
print(time.process_time() - began)
"""
"""Earlier checkouts do not have this benchmark."""


def _measure_cpu_seconds(shift: Path, checkout: Path) -> float:
    command = [sys.executable, "-c", _REPLAY, str(shift.resolve())]
    return float(subprocess.check_output(command, cwd=checkout, env=os.environ | {"PYTHONPATH": str(checkout)}))


def main() -> None:
    """Print the CPU time of both checkouts for each shift, and their ratio."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.shiftcpu", description="Compare the watcher's CPU.")
    parser.add_argument("checkout", type=Path, help="the baseline, as made by: git worktree add FOLDER COMMIT")
    parser.add_argument("shifts", type=Path, nargs="*", default=[_ROOT / "tests" / "data" / "shift"])
    options = parser.parse_args()
    baseline = options.checkout.resolve()
    if not (baseline / "lab" / "shift" / "replayed_sidecar.py").is_file():
        parser.error(f"{baseline} has no lab/shift/replayed_sidecar.py")
    for shift in options.shifts:
        with ThreadPoolExecutor(2) as pool:
            ours, theirs = pool.map(partial(_measure_cpu_seconds, shift), (_ROOT, baseline))
        print(f"{shift.name}: {ours:.1f} s, the baseline {theirs:.1f} s; ratio {ours / theirs:.2f}", flush=True)


if __name__ == "__main__":
    main()
