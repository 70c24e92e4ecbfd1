"""The watcher and the service at the sizes of KubeRay's benchmarks; exits with 1 if a target is missed."""

import argparse
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import reduce
from operator import getitem
from statistics import median
from typing import Final

import yaml

from advisor.manifests.inject.options import parse_mebibytes
from benchmarks.scale.run import Result, Setup, measure
from benchmarks.scale.scripted_operator import PROMPT_COUNT, Load
from fakes.paths import ROOT

_SHAPES: Final = ("100", "1000", "5000", "10000", "1000jobs")
_BASELINE: Final = (Load("RayCluster", 1000),)
_MAX_DEFAULT_SIZE: Final = 5000
_MAX_GROWTH: Final = 1.5
"""The cost of one cluster, relative to the baseline, up to which growth counts as linear."""
_TABLE_ROW: Final = re.compile(r"^\| `((?:watcher|serve)\.[\w.]+)` \| `\S+` \| `(\S+)` \|", re.MULTILINE)


def read_values(size: int) -> dict[str, str]:
    """Return the values of the manual's table: its own for a large platform, or else the chart's defaults."""
    large = dict(_TABLE_ROW.findall((ROOT / "docs" / "sidecar.md").read_text()))
    chart = yaml.safe_load((ROOT / "helm" / "kuberay-advisor" / "values.yaml").read_text())
    return large if size > _MAX_DEFAULT_SIZE else {path: str(reduce(getitem, path.split("."), chart)) for path in large}


def _parse_shape(text: str) -> tuple[Load, ...]:
    parts = (part.partition("jobs") for part in text.split("+"))
    return tuple(Load("RayJob" if is_job else "RayCluster", int(size)) for size, is_job, _ in parts)


def _judge(loads: Sequence[Load], values: Mapping[str, str], result: Result) -> Iterator[tuple[str, bool]]:
    """Yield each result in words, and whether it meets its target."""
    size, late = sum(load.size for load in loads), sum(max(0, load.size - PROMPT_COUNT) for load in loads)
    first, last = result.analyses[0], result.analyses[-1]
    counts = f"watcher {result.watcher_counts}, report {last.counts}, record {result.recorded_late} late"
    is_exact = result.watcher_counts == last.counts == (size, late) and result.recorded_late == late
    yield f"requests and late ones {size, late}: {counts}", is_exact
    for part, used_mib in (("watcher", result.watcher_mib), ("serve", result.service_mib + last.peak_mib)):
        limit = values[f"{part}.resources.limits.memory"]
        yield f"{part}: at most {used_mib:.0f} MiB of {limit}", used_mib <= (parse_mebibytes(limit) or 0)
    lag = f"blind for {result.behind_seconds:.0f} s, {result.log_lag_seconds:.0f} s behind the log at the end"
    yield " ".join((f"watcher: {lag}.", *result.failed_checks)), not result.failed_checks
    yield f"watcher: {result.watcher_cpu_seconds:.1f} s of CPU, then {1000 * result.steady_cores:.0f} millicores", True
    yield f"first analysis: {first.cpu_seconds:.1f} s of CPU. {first.headline}", True
    if later := result.analyses[1:]:
        yield f"analysis without a new load: {median(run.cpu_seconds for run in later):.2f} s of CPU", True


def _judge_growth(size: int, result: Result, baseline: Result) -> Iterator[tuple[str, bool]]:
    for name, own, base in (
        ("the watcher's CPU", result.watcher_cpu_seconds, baseline.watcher_cpu_seconds),
        ("the watcher's memory", result.watcher_mib, baseline.watcher_mib),
        ("the first analysis' CPU", result.analyses[0].cpu_seconds, baseline.analyses[0].cpu_seconds),
    ):
        ratio = (own / size) / (base / _BASELINE[0].size)
        yield f"{name} for each cluster: {ratio:.2f} times that at {_BASELINE[0].size:,}", ratio <= _MAX_GROWTH


def main() -> int:
    """Run each shape, and print its results."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("shapes", nargs="*", default=_SHAPES, help="RayClusters, RayJobs or both, as in 3750+2000jobs")
    parser.add_argument("--rate", type=float, default=50.0, help="objects that the operator serves a second, up to 100")
    parser.add_argument(
        "--set", action="append", default=[], metavar="PATH=VALUE", help="a value of the manual's table"
    )
    parser.add_argument("--cpu-limit", type=float, metavar="CORES", help="of the watcher; needs root")
    options = parser.parse_args()
    baseline, is_met = None, True
    for loads in map(_parse_shape, options.shapes):
        size = sum(load.size for load in loads)
        values = read_values(size) | dict(text.split("=") for text in options.set)
        print(", then ".join(f"{load.size:,} {load.kind}s" for load in loads), flush=True)
        result = measure(loads, Setup(values, options.rate, options.cpu_limit, is_analysis_repeated=loads == _BASELINE))
        lines = list(_judge(loads, values, result))
        if loads == _BASELINE:
            baseline = result
        elif baseline is not None and size > _BASELINE[0].size and loads == (Load("RayCluster", size),):
            lines += _judge_growth(size, result, baseline)
        for text, is_ok in lines:
            print(f"  {'' if is_ok else 'MISSED: '}{text}", flush=True)
            is_met &= is_ok
    return 0 if is_met else 1


if __name__ == "__main__":
    raise SystemExit(main())
