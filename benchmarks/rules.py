"""Evaluation time of the recording rules in a Prometheus with a thousand operators, compared with dashboard queries.

``python -m benchmarks.rules``. Each rule is evaluated once, at the end of 15 minutes of samples every 30 s. Names that
other rules record are replaced by their expressions, so the result is an upper bound. The alternative is the same
number of sums of one rate by operator.
"""

import statistics
import tempfile
import time
from pathlib import Path

import httpx
import yaml

from fakes.paths import ROOT
from fakes.prometheus.server import create_tsdb, running
from fakes.prometheus.synthetic import Fleet
from lab.prometheus_builds import find
from scripts.rules.replaying import inlined

OPERATORS = 1000
RUNS = 5
_PLAIN = 'sum by (cluster, namespace, job) (rate(controller_runtime_reconcile_total{job=~".*kuberay-operator.*"}[5m]))'


def _seconds(client: httpx.Client, expressions: list[str], at: float) -> tuple[float, int]:
    """Return the wall time of all queries, one after the other, and the number of series in their results."""
    begin, series = time.perf_counter(), 0
    for expression in expressions:
        answer = client.post("/api/v1/query", data={"query": expression, "time": f"{at}"})
        answer.raise_for_status()
        series += answer.text.count('"metric":')
    return time.perf_counter() - begin, series


def main() -> None:
    """Measure both alternately and print medians and their ratio."""
    groups = yaml.safe_load((ROOT / "rules" / "recording.yaml").read_text(encoding="utf-8"))["groups"]
    records = {rule["record"]: rule["expr"] for group in groups for rule in group["rules"]}
    ours = [inlined(record, records) for record in records.values()]
    fleet = Fleet(OPERATORS, seconds=900.0)
    tool = find("system")
    with tempfile.TemporaryDirectory() as folder:
        create_tsdb(tool, fleet.texts(), Path(folder))
        with (
            running(tool, Path(folder)) as address,
            httpx.Client(base_url=address, trust_env=False, timeout=60.0) as client,
        ):
            rows = [
                (_seconds(client, ours, fleet.end), _seconds(client, [_PLAIN] * len(ours), fleet.end))
                for _ in range(RUNS)
            ]
    print(f"{tool}, {OPERATORS} operators, {len(ours)} rules, {RUNS} runs, medians")
    for name, found in (("recording rules", [row for row, _ in rows]), ("plain queries", [plain for _, plain in rows])):
        print(f"{name:16} {statistics.median(seconds for seconds, _ in found):5.2f} s  {found[0][1]} series")
    print(f"ratio {statistics.median(row[0] / plain[0] for row, plain in rows):.2f}")


if __name__ == "__main__":
    main()
