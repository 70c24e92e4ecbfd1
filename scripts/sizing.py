"""Write docs/operator-sizing.md: settings for planned loads, and measured loads compared with simulated ones.

Run ``python -m scripts.sizing`` from the root of the repository.
"""

import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Final

from advisor.analysis.inputs.loading import load_source
from advisor.analysis.inputs.operating_points import get_operating_point
from advisor.analysis.whatif.sizing import (
    PlannedLoad,
    SizedSettings,
    estimate_cpu,
    estimate_memory,
    simulate_settings,
    size_operator,
)
from advisor.analysis.whatif.sizing_document import format_makespan, format_range
from advisor.knowledge.defaults import MINIMAL_POD_BYTES
from advisor.model.formatting import format_value
from advisor.model.signals import ProcessSignals
from advisor.report.rendering.markdown_text import markdown_table
from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.simulation import Simulation, simulate
from advisor.sources.files.workload_file import WorkloadFile, read_workload
from advisor.sources.recordings.recording import RecordingSource
from scripts.fidelity import RECORDINGS

ROOT: Final = Path(__file__).resolve().parent.parent
PAGE: Final = ROOT / "docs" / "operator-sizing.md"
_WORKLOADS: Final = ROOT / "advisor" / "examples" / "workloads"
_LOADS: Final = ((100, 3), (100, 10), (1000, 3), (1000, 10), (5000, 3))
_PER_SECOND: Final = 100.0
# kuberay, benchmark/perf-tests, results/junit.xml of release 1.1.1: creation and waiting together.
_PUBLISHED_CLUSTERS: Final = {100: 84.5, 1000: 268.9, 5000: 1266.9}
_PUBLISHED_JOBS: Final = {200: 676.2, 1000: 928.3, 5000: 2786.5}
_FITTED_DASHBOARD_SECONDS: Final = 0.13

_RECORDED: Final = (
    "sizing-100x3",
    "sizing-100x3-c4-q100",
    "sizing-100x3-c10-q100",
    "sizing-1000x3",
    "sizing-1000x3-c8-q400",
)
_CALIBRATED_ON: Final = ("sizing-100x3", "sizing-100x3-c10-q100")
# The shortest start time that the command accepts; kwok starts Pods immediately.
_LAB_POD_START_SECONDS: Final = 0.1

_HEAD: Final = """# Sizing the operator

Use this table before you have an operator to measure. It is for RayClusters that are created together, {pace:g} a
second. For your own load, run:

```
kuberay-advisor size --clusters 1000 --workers 3 --per-second 100
```

All times are simulated: a write takes 10 ms, a Pod runs 20 s after its creation, and the API server handles 1,000
writes a second. The defaults are those of KubeRay's chart, with its CPU limit. A delay is the mean operator delay, and
CPU is the mean over the load. Memory is a range, because the size of your Pods is unknown: set the limit to its upper
end. The figures of KubeRay's `benchmark/memory_benchmark` lie within such ranges.

{sizes}

## Compared with the real operator

Each row is one run of the real KubeRay 1.8.0 in [the lab](../lab/trials.md), with three worker Pods a cluster.
The simulated columns imitate its small API server, with the column "created a second" as `--per-second`, and
`--request-ms {request_ms} --api-writes-per-second {capacity} --pod-start {pod_start:g}s --pod-bytes {pod_bytes}`.

`--request-ms` and `--api-writes-per-second` were fitted to the rows marked "calibration", so only the other rows test
the forecast of "all ready". The bounds of CPU and memory are fitted to all rows. How memory grows with larger
Pods was not measured.

{recorded}

Four workers saturate such a small API server, and more gain nothing. To find `--api-writes-per-second` for your own
server, give two recordings with different concurrency to [`whatif --output json`](forecast.md). The value is
1 / `server_work_seconds`.

## Compared with KubeRay's benchmark

KubeRay published how long RayClusters and RayJobs take (`benchmark/perf-tests` in its repository, 1.1.1 on GKE). The
same loads are [workload files](../advisor/examples/workloads) for `simulate` and `whatif`. Flags, CPU and nodes of
those runs are unknown, so that release's defaults are simulated. The start of a Pod is fitted for 100 clusters,
whose images had to be pulled, and the run time of all jobs to the row of 200.

{clusters}

{jobs}

With thousands of running RayJobs, the forecast depends on the time of a dashboard call. That was not published, so the
last column has a fitted value. The simulator also never lacks a node. The published results for 10,000 objects are
inconsistent, and are left out.
"""


def make_page() -> str:
    """Return the text of the page."""
    heads = ("clusters", "workers each", "delay at the defaults", "advised", "delay", "all ready", "CPU", "memory")
    figures = (f"{name}, {how}" for name in ("all ready", "CPU", "memory") for how in ("measured", "simulated"))
    fitted = f"with {format_value(_FITTED_DASHBOARD_SECONDS, 'seconds')} a dashboard call"
    points = [_read_recording(name)[0] for name in _CALIBRATED_ON]
    assert points[0].measured.write_seconds is not None
    request_ms = round(1e3 * points[0].measured.write_seconds)
    capacity = round(1.0 / calibrate(points, Random).world.server_work_seconds)
    return _HEAD.format(
        pace=_PER_SECOND,
        sizes=markdown_table(heads, [_size(*load) for load in _LOADS]),
        request_ms=request_ms,
        capacity=capacity,
        pod_start=_LAB_POD_START_SECONDS,
        pod_bytes=MINIMAL_POD_BYTES,
        recorded=markdown_table(
            ("clusters", "created a second", "settings", *figures),
            [_compare_recorded(name, request_ms / 1e3, capacity) for name in _RECORDED],
        ),
        clusters=markdown_table(("RayClusters", "measured", "simulated"), _compare_clusters()),
        jobs=markdown_table(("RayJobs", "measured", "simulated", fitted), _compare_jobs()),
    )


def _size(clusters: int, workers: int) -> tuple[str, ...]:
    sys.stderr.write(f"{clusters} clusters with {workers} workers\n")
    found = size_operator(PlannedLoad(clusters, workers, _PER_SECOND))
    assert found.defaults.delay_seconds_mean is not None
    assert found.advised.delay_seconds_mean is not None
    return (
        f"{clusters:,}",
        str(workers),
        format_value(found.defaults.delay_seconds_mean, "seconds"),
        _describe(found.advised),
        format_value(found.advised.delay_seconds_mean, "seconds"),
        format_makespan(found.advised),
        format_range(found.cpu_cores, "cores"),
        format_range(found.memory_bytes, "bytes"),
    )


def _describe(settings: SizedSettings) -> str:
    workers = f"{settings.concurrency} worker{'' if settings.concurrency == 1 else 's'}"
    limit = "" if settings.cpu_limit_cores is None else f", {format_value(settings.cpu_limit_cores, 'cores')}"
    return f"{workers}, QPS {settings.qps:g}, burst {settings.burst}{limit}"


def _format_with_error(seconds: float | None, measured_seconds: float) -> str:
    assert seconds is not None
    return f"{format_value(seconds, 'seconds')} ({seconds / measured_seconds - 1:+.0%})"


def _compare_clusters() -> Iterator[tuple[str, ...]]:
    for count, measured in _PUBLISHED_CLUSTERS.items():
        file = read_workload(_WORKLOADS / f"kuberay-benchmark-{count}-clusters.yaml")
        got = simulate(file.workload, file.settings, file.world, Random(file.seed)).makespan_seconds
        yield f"{count:,}", format_value(measured, "seconds"), _format_with_error(got, measured)


def _compare_jobs() -> Iterator[tuple[str, ...]]:
    for count, measured in _PUBLISHED_JOBS.items():
        file = read_workload(_WORKLOADS / f"kuberay-benchmark-{count}-jobs.yaml")
        times = (_run_jobs(file, seconds) for seconds in (file.world.dashboard_seconds, _FITTED_DASHBOARD_SECONDS))
        yield f"{count:,}", format_value(measured, "seconds"), *(_format_with_error(time, measured) for time in times)


def _run_jobs(file: WorkloadFile, dashboard_seconds: float) -> float | None:
    """Return the seconds until all RayJobs are complete; None if the workload ends before."""
    world = replace(file.world, dashboard_seconds=dashboard_seconds)
    run = Simulation(file.workload, file.settings, world, Random(file.seed))
    for second in range(1, round(file.workload.duration_seconds or 0.0)):
        run.advance(float(second))
        if all(job.state.shown == "Complete" for job in run.owners["RayJob"].by_key.values()):
            return second
    return None


def _read_recording(name: str) -> tuple[OperatingPoint, ProcessSignals]:
    loaded = load_source(RecordingSource(RECORDINGS / name))
    found = get_operating_point(name, loaded)
    return found.point, loaded.observed.signals(found.window).process


def _compare_recorded(name: str, request_seconds: float, writes_per_second: float) -> tuple[str, ...]:
    point, process = _read_recording(name)
    arrivals, measured = point.workload.arrivals, point.measured.makespan_seconds
    cpu_seconds, memory_bytes = process.cpu_seconds.value, process.memory_bytes.value
    assert measured is not None
    assert cpu_seconds is not None
    assert memory_bytes is not None
    pace = round(len(arrivals) / arrivals[-1].at_seconds)
    load = PlannedLoad(
        len(arrivals), arrivals[0].workers, pace, request_seconds, _LAB_POD_START_SECONDS, writes_per_second
    )
    found = simulate_settings(load, point.settings)
    return (
        f"{load.clusters:,}",
        str(pace),
        _describe(found) + (" (calibration)" if name in _CALIBRATED_ON else ""),
        format_value(measured, "seconds"),
        _format_with_error(found.makespan_seconds, measured),
        format_value(cpu_seconds / measured, "cores"),
        format_range(estimate_cpu(found), "cores"),
        format_value(memory_bytes, "bytes"),
        format_range(estimate_memory(replace(load, pod_bytes=MINIMAL_POD_BYTES)), "bytes"),
    )


if __name__ == "__main__":
    PAGE.write_text(make_page(), encoding="utf-8")
