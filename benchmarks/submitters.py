"""Memory and CPU time of the watcher beside running RayJobs with submitters; exits with 1 if the target is missed.

``python -m benchmarks.submitters CHECKOUT``. The watchers of both checkouts run at the same time, each beside its own
scripted operator of `benchmarks.scale`, so a busy machine slows both alike.
"""

import argparse
import threading
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from benchmarks.scale.__main__ import read_values
from benchmarks.scale.run import LEAD_SECONDS, SETTLE_SECONDS, start_watcher
from benchmarks.scale.scripted_operator import Load, ScriptedOperator
from benchmarks.scale.stand_in import StandIn
from fakes.paths import ROOT
from fakes.sidecar.processes import samples
from lab.sidecar_run import read_footprint

_MAX_RATIO: Final = 1.1
_SERVED_PER_SECOND: Final = 25.0
"""Two watchers keep up with this on two cores."""
_STEADY_SECONDS: Final = 45.0


def _measure(job_count: int, checkout: Path) -> dict[str, float]:
    """Return the figures of a checkout's watcher by their names."""
    api = StandIn()
    operator = ScriptedOperator(api, _SERVED_PER_SECOND)
    with TemporaryDirectory() as folder, ExitStack() as stack:
        watcher = start_watcher(stack, api, operator, read_values(job_count), Path(folder), checkout=checkout)
        stop = threading.Event()
        stack.callback(stop.set)
        threading.Thread(target=operator.run, args=(stop,), daemon=True).start()
        time.sleep(LEAD_SECONDS)
        idle_seconds = watcher.read_cpu_seconds()
        ready_at = operator.plan(Load("RayJob", job_count, has_submitters=True))
        time.sleep(ready_at + SETTLE_SECONDS - time.time())
        loaded_seconds = watcher.read_cpu_seconds()
        time.sleep(_STEADY_SECONDS)
        steady_cores = (watcher.read_cpu_seconds() - loaded_seconds) / _STEADY_SECONDS
        _print_work(checkout, watcher.url)
        return {
            "peak memory in MiB": read_footprint(watcher.pid)["peak_mib"],
            "CPU seconds while the jobs start": loaded_seconds - idle_seconds,
            "millicores while they run": 1000.0 * steady_cores,
        }


def _print_work(checkout: Path, url: str) -> None:
    """Show whether a watcher has saved CPU time by leaving work undone."""
    metrics = samples(url)
    start_count = sum(count for _, count in metrics["kuberay_advisor_request_delay_seconds_count"])
    lag_seconds = sum(seconds for _, seconds in metrics["kuberay_advisor_sidecar_log_lag_seconds"])
    print(f"{checkout}: {start_count:.0f} starts measured, {lag_seconds:.0f} s behind the log at the end", flush=True)


def main() -> int:
    """Print each figure of both checkouts, with their ratio."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.submitters", description="Compare two watchers.")
    parser.add_argument("checkout", type=Path, help="the baseline, as made by: git worktree add FOLDER COMMIT")
    parser.add_argument("--jobs", type=int, default=1000, help="the number of running RayJobs")
    options = parser.parse_args()
    baseline = options.checkout.resolve()
    if not (baseline / "advisor").is_dir():
        parser.error(f"{baseline} has no folder advisor")
    # Forked processes would choose the same ports.
    with ProcessPoolExecutor(2, get_context("spawn")) as pool:
        ours, theirs = pool.map(partial(_measure, options.jobs), (ROOT, baseline))
    ratios = {name: ours[name] / theirs[name] for name in ours}
    for name, ratio in ratios.items():
        verdict = "" if ratio <= _MAX_RATIO else f"; MISSED the target of {_MAX_RATIO}"
        print(f"{name}: {ours[name]:.1f}, {ratio:.2f} times the baseline's {theirs[name]:.1f}{verdict}")
    return 0 if max(ratios.values()) <= _MAX_RATIO else 1


if __name__ == "__main__":
    raise SystemExit(main())
