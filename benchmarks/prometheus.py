"""Analysis of one operator's week in a real Prometheus, compared with range queries of the plain client library.

``python -m benchmarks.prometheus [RUNS] [--checkout FOLDER]``. Each measurement runs in its own process and counts its
CPU time from the first request on, without the server's. With a checkout, the baseline is that checkout's analysis, and
the week also has an API server with two webhooks.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from fakes.programs import MissingToolError
from fakes.prometheus.server import create_tsdb, running
from fakes.prometheus.synthetic import Week
from fakes.prometheus.tools import Tool
from lab.prometheus_builds import find

RUNS = 5
_ROOT = Path(__file__).parents[1]
_OURS = """
import resource, sys, time
from advisor.analysis import Options, load_source, make_report
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.operators import OperatorFilter, find_operator
from advisor.model.signal import Window
from advisor.sources.prometheus.source import PrometheusSource
span = Window(float(sys.argv[2]), float(sys.argv[3]))
begin = time.process_time()
with PrometheusClient(sys.argv[1]) as client:
    source = PrometheusSource(client, find_operator(client, OperatorFilter(), span), span)
    loaded = load_source(source)
    report = make_report(loaded, Options())
    requests = len(client.costs)
used = time.process_time() - begin
assert not loaded.observed.mixed_targets, "the API server's counters were left out"
print(used, requests, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024)
"""
_PLAIN = """
import datetime as dt, resource, sys, time
from prometheus_api_client import PrometheusConnect
from advisor.signals.samples.series_names import SELECTION
names = sorted(name for name in SELECTION.names if not name.endswith("_bucket"))
start, end = (dt.datetime.fromtimestamp(float(text), dt.UTC) for text in sys.argv[2:4])
begin = time.process_time()
store = PrometheusConnect(url=sys.argv[1])
found = [store.custom_query_range(name, start, end, "60") for name in names]
used = time.process_time() - begin
print(used, len(names), resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024)
"""


@dataclass(frozen=True, slots=True)
class _Measured:
    """CPU seconds, requests, and peak memory (MiB) of one process."""

    seconds: float
    requests: float
    mebibytes: float


def _measure(program: str, address: str, week: Week, checkout: Path) -> _Measured:
    command = [sys.executable, "-c", program, address, str(week.start), str(week.end)]
    environment = os.environ | {"PYTHONPATH": str(checkout)}
    done = subprocess.run(command, cwd=checkout, env=environment, stdout=subprocess.PIPE, text=True, check=True)
    return _Measured(*map(float, done.stdout.split()))


def _tool() -> Tool:
    try:
        return find("lab")
    except MissingToolError:
        return find("system")


def _parse_checkout(text: str) -> Path:
    checkout = Path(text).resolve()
    if not (checkout / "advisor" / "__init__.py").is_file():
        raise argparse.ArgumentTypeError(f"{checkout} has no package advisor; run: git worktree add FOLDER COMMIT")
    return checkout


def main() -> None:
    """Measure both alternately and print medians and their ratio."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.prometheus", description="Measure a week's analysis.")
    parser.add_argument("runs", type=int, nargs="?", default=RUNS)
    parser.add_argument("--checkout", type=_parse_checkout, help="compare with the analysis of this checkout")
    options = parser.parse_args()
    if options.checkout is None:
        baseline_name, baseline_program = "plain library, the same series without buckets, fetched only", _PLAIN
    else:
        baseline_name, baseline_program = f"the same in {options.checkout}", _OURS
    tool, week = _tool(), Week(has_api_server=options.checkout is not None)
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        create_tsdb(tool, week.texts(), Path(folder))
        with running(tool, Path(folder)) as address:
            for _ in range(options.runs):
                ours = _measure(_OURS, address, week, _ROOT)
                baseline = _measure(baseline_program, address, week, options.checkout or _ROOT)
                rows.append((ours, baseline))
    print(f"{tool}, {week.days} days at {week.step:.0f} s, {options.runs} runs, medians")
    for name, measured in (
        ("analysis, to the report", [ours for ours, _ in rows]),
        (baseline_name, [baseline for _, baseline in rows]),
    ):
        seconds = statistics.median(measurement.seconds for measurement in measured)
        mebibytes = statistics.median(measurement.mebibytes for measurement in measured)
        print(f"{name:62} {seconds:5.2f} s CPU  {measured[0].requests:3.0f} requests  {mebibytes:4.0f} MiB")
    print(f"ratio {statistics.median(ours.seconds / baseline.seconds for ours, baseline in rows):.2f}")


if __name__ == "__main__":
    main()
