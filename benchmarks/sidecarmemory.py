"""Memory and CPU time of the sidecar's core after an hour of simulated load with ten thousand keys.

``python -m benchmarks.sidecarmemory [KEYS] [--stuck]``. Each measurement runs in its own process.
In virtual time the log has some reconciles each second, and the operator is scraped every five seconds.
One run has no watches; the other caches ten thousand RayClusters and as many Pods and receives their changes.
The alternative is the interpreter with the same modules imported.
A last run (``--stuck`` for it alone) is the whole sidecar beside as many stuck Pods.
"""

import argparse
import subprocess
import sys

from benchmarks.sidecarstuck import measure_stuck

KEYS = 10_000

_PROGRAM = """
import sys, time
from pathlib import Path
keys, mode = int(sys.argv[1]), sys.argv[2]
import advisor.sidecar.sidecar_service
from benchmarks.sidecarload import hour
if mode == "watches":
    import advisor.sources.kubernetes.api.transport
begin = time.process_time()
held = None if mode == "nothing" else hour(keys, with_watches=mode == "watches")
used = time.process_time() - begin
pages = int(Path("/proc/self/statm").read_text().split()[1])
print(pages * 4096 / 2**20, used, 0 if held is None else held.series())
"""


def measure(keys: int, mode: str) -> tuple[float, float, float]:
    """Return resident memory in MiB, CPU time in seconds, and the number of series of ``/metrics``."""
    done = subprocess.run([sys.executable, "-c", _PROGRAM, str(keys), mode], capture_output=True, text=True, check=True)
    mebibytes, seconds, series = map(float, done.stdout.split())
    return mebibytes, seconds, series


def main() -> None:
    """Measure each and print ratios to the bare interpreter."""
    parser = argparse.ArgumentParser(description="Measure the sidecar's memory.")
    parser.add_argument("keys", nargs="?", type=int, default=KEYS)
    parser.add_argument("--stuck", action="store_true", help="measure only the run with stuck Pods")
    options = parser.parse_args()
    keys = options.keys
    nothing, _, _ = measure(keys, "nothing")
    print(f"{keys:,} keys, an hour; modules alone {nothing:.0f} MiB")
    for mode in () if options.stuck else ("log", "watches"):
        mebibytes, seconds, series = measure(keys, mode)
        print(
            f"{mode:8} {mebibytes:6.1f} MiB, {mebibytes / nothing:.2f} x; {seconds:6.1f} s of CPU, "
            f"{seconds / 3600 * 1000:.0f} mCPU; {series:.0f} series"
        )
    mebibytes, blocked = measure_stuck(keys)
    print(
        f"{'stuck':8} {mebibytes:6.1f} MiB at its peak, {mebibytes / nothing:.2f} x; {blocked:.0f} blocked RayClusters"
    )


if __name__ == "__main__":
    main()
