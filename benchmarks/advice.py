"""A report with simulated advice on a real burst of 4,000 Pods, compared with one that simulates nothing.

``python -m benchmarks.advice [RUNS]``. Each measurement runs in its own process.
"""

import shutil
import statistics
import sys
import tempfile
from pathlib import Path

from benchmarks.analysis import OURS, measure

RUNS = 5
_RECORDING = Path(__file__).parents[1] / "tests" / "data" / "forecasts" / "sizing-1000x3"
_WITHOUT_SIMULATION = OURS.replace("Options()", "Options(policy=type(Options().policy)(most_simulated_pods=0.0))")


def main() -> None:
    """Measure both alternately, with and without object changes, and print medians and ratios."""
    runs = int(sys.argv[1]) if len(sys.argv) > 1 else RUNS
    with tempfile.TemporaryDirectory() as folder:
        metrics = shutil.copytree(_RECORDING, Path(folder) / "metrics", ignore=shutil.ignore_patterns("objects.*"))
        for name, path in (("everything", _RECORDING), ("metrics alone", metrics)):
            pairs = [(measure(OURS, path)[0], measure(_WITHOUT_SIMULATION, path)[0]) for _ in range(runs)]
            seconds, plain_seconds = map(statistics.median, zip(*pairs, strict=True))
            print(f"{name:14} {seconds:5.2f} s, {seconds / plain_seconds:.1f} times a report without simulation")


if __name__ == "__main__":
    main()
