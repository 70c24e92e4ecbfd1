"""Reports with simulated advice on real loads, compared with reports that simulate nothing.

``python -m benchmarks.advice [RUNS [RECORDING ...]]``. Each report is a whole command in its own process, with the
interpreter's start. The times are CPU time, so that a busy machine changes them little. If `ADVISOR_BASELINE` names
a checkout of another commit, its reports are measured in the same run.
"""

import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

RUNS: Final = 5
_TESTS: Final = Path(__file__).parents[1] / "tests"
_BURST: Final = _TESTS / "data" / "forecasts" / "sizing-1000x3"
_SWEEPS: Final = _TESTS / "shared" / "field" / "standing"
_POLLING: Final = _TESTS / "data" / "polling-14-minutes"
_HEALTHY: Final = _TESTS / "shared" / "recordings" / "healthy-steady"
_PROGRAM: Final = "import sys; from advisor.cli import main; sys.exit(main())"
_WITHOUT_SIMULATION: Final = ("--set", "policy.most_simulated_pods=0")


def measure(recording: Path, *options: str, name: str = "analyze", checkout: Path = _TESTS.parent) -> float:
    """Return the CPU seconds of one command."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    command = [sys.executable, "-c", _PROGRAM, name, "--recording", str(recording.resolve()), *options]
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True, cwd=checkout)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> None:
    """Measure both kinds of report alternately, and print medians and ratios."""
    runs = int(sys.argv[1]) if len(sys.argv) > 1 else RUNS
    with tempfile.TemporaryDirectory() as folder:
        recordings = [Path(name) for name in sys.argv[2:]]
        if not recordings:
            metrics = Path(folder) / f"{_BURST.name}-metrics"
            shutil.copytree(_BURST, metrics, ignore=shutil.ignore_patterns("objects.*"))
            recordings = [
                _HEALTHY,
                _BURST,
                metrics,
                _POLLING,
                *(path.parent for path in sorted(_SWEEPS.glob("*/setup.json"))),
            ]
        for path in recordings:
            pairs = [(measure(path), measure(path, *_WITHOUT_SIMULATION)) for _ in range(runs)]
            seconds, plain_seconds = map(statistics.median, zip(*pairs, strict=True))
            print(f"{path.name:24} {seconds:5.2f} s, {seconds / plain_seconds:.1f} times a report without simulation")
            ratio = statistics.median(measure(path, "--concurrency=4", name="whatif") for _ in range(runs)) / seconds
            print(f"{'':24} {ratio:5.2f} times that for whatif with one value")
            if baseline := os.environ.get("ADVISOR_BASELINE"):
                ratio = statistics.median(measure(path) / measure(path, checkout=Path(baseline)) for _ in range(runs))
                print(f"{'':24} {ratio:5.2f} times the baseline")


if __name__ == "__main__":
    main()
