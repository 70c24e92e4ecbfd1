"""Settings for a load that no operator has run yet, found by simulation."""

from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Final

import msgspec

from advisor.analysis.inputs.loading import Progress, ignore_progress
from advisor.knowledge.defaults import (
    CACHED_POD_BYTES_HIGH,
    CACHED_POD_BYTES_LOW,
    CHART_CPU_LIMIT_CORES,
    REQUEST_CPU_SECONDS_HIGH,
    REQUEST_CPU_SECONDS_LOW,
)
from advisor.model.formatting import format_value
from advisor.simulator.forecast import GAIN
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Arrival, Workload

MAX_PODS: Final = 100_000
# No recording of a real operator has more workers.
_MAX_WORKERS = 16
# Four times KubeRay's default: whether the API server can take more is unknown here.
_MAX_QPS = 400.0
_BURST_PER_QPS = 2
_REQUEST_SPREAD = (0.5, 0.8, 1.0, 1.2, 1.5)
_POD_START_SPREAD = (0.8, 1.0, 1.2)
_MAX_RUN_SECONDS = 7 * 86_400.0


@dataclass(frozen=True, slots=True)
class PlannedLoad:
    """RayClusters to create, and the response times to expect."""

    clusters: int
    workers: int  # worker Pods of each cluster
    per_second: float  # clusters created each second
    request_seconds: float = 0.01
    pod_start_seconds: float = 20.0  # from a Pod's creation to running; images are on the nodes
    server_writes_per_second: float = 1000.0  # capacity of the API server, shared with scheduler and kubelets


class SizedSettings(msgspec.Struct, frozen=True, kw_only=True):
    """Settings of the operator, and how the load goes with them."""

    concurrency: int
    qps: float
    burst: int
    makespan_seconds: float | None
    """From the first creation until all clusters are ready; null if that takes more than a week."""
    requests_per_second: float


class Range(msgspec.Struct, frozen=True, kw_only=True):
    """What the operator needs of a resource, and where the figure comes from."""

    low: float
    high: float
    origin: str


class Sizing(msgspec.Struct, frozen=True, kw_only=True):
    """The row of the sizing table for one load."""

    clusters: int
    workers: int
    per_second: float
    defaults: SizedSettings
    advised: SizedSettings
    cpu_cores: Range
    memory_bytes: Range
    notes: tuple[str, ...]


def size_operator(load: PlannedLoad, progress: Progress = ignore_progress) -> Sizing:
    """Find the smallest settings with which the load is ready about as early as it can be.

    Workers, QPS or both are doubled, starting at KubeRay's defaults, until the makespan stops improving.
    """
    now = best = simulate_settings(load, OperatorSettings(), progress)
    larger: SizedSettings | None = now
    while larger is not None:
        best = larger
        tried = (simulate_settings(load, settings, progress) for settings in _raise_settings(best))
        larger = next((result for result in tried if _is_gain(best, result)), None)
    cpu = estimate_cpu(best)
    return Sizing(
        clusters=load.clusters,
        workers=load.workers,
        per_second=load.per_second,
        defaults=now,
        advised=best,
        cpu_cores=cpu,
        memory_bytes=estimate_memory(load),
        notes=tuple(_notes(load, cpu)),
    )


def estimate_cpu(settings: SizedSettings) -> Range:
    """Return the cores that the operator needs for its requests."""
    return Range(
        low=settings.requests_per_second * REQUEST_CPU_SECONDS_LOW,
        high=settings.requests_per_second * REQUEST_CPU_SECONDS_HIGH,
        origin=f"mean over the load: {1e3 * REQUEST_CPU_SECONDS_LOW:g} to {1e3 * REQUEST_CPU_SECONDS_HIGH:g} ms for "
        "each request, measured on KubeRay 1.6 to 1.8",
    )


def estimate_memory(load: PlannedLoad) -> Range:
    """Return the bytes that the operator needs to cache the Pods."""
    pods = load.clusters * (load.workers + 1)
    return Range(
        low=float(pods * CACHED_POD_BYTES_LOW),
        high=float(pods * CACHED_POD_BYTES_HIGH),
        origin="for these Pods alone; low by KubeRay's memory benchmark, high by the comment in its chart's values",
    )


def simulate_settings(
    load: PlannedLoad, settings: OperatorSettings, progress: Progress = ignore_progress
) -> SizedSettings:
    """Run the load with given settings."""
    progress(f"simulating {settings.concurrency} workers, QPS {settings.qps:g}")
    workload = Workload(
        arrivals=tuple(
            Arrival(index / load.per_second, f"default/planned-{index}", load.workers) for index in range(load.clusters)
        ),
        limit_seconds=_MAX_RUN_SECONDS,
    )
    work_seconds = 1.0 / load.server_writes_per_second
    world = WorldParameters(
        request_seconds=dict.fromkeys(
            ("POST", "PUT", "PATCH", "DELETE"), max(0.0, load.request_seconds - work_seconds)
        ),
        server_work_seconds=work_seconds,
        pod_work_seconds=work_seconds,
        counts_arrivals=True,
        request_spread=_REQUEST_SPREAD,
        pod_start_seconds=load.pod_start_seconds,
        pod_start_spread=_POD_START_SPREAD,
    )
    result = simulate(workload, settings, world, Random(1))
    return SizedSettings(
        concurrency=settings.concurrency,
        qps=settings.qps,
        burst=settings.burst,
        makespan_seconds=result.makespan_seconds,
        requests_per_second=sum(request.requests for request in result.requests) / result.run_seconds,
    )


def _raise_settings(now: SizedSettings) -> Iterator[OperatorSettings]:
    """Yield the next larger settings: more workers, a higher QPS, and both, since each can hide the other."""
    workers, qps = 2 * now.concurrency, 2.0 * now.qps
    burst = round(_BURST_PER_QPS * qps)
    if workers <= _MAX_WORKERS:
        yield OperatorSettings(concurrency=workers, qps=now.qps, burst=now.burst)
    if qps <= _MAX_QPS:
        yield OperatorSettings(concurrency=now.concurrency, qps=qps, burst=burst)
        if workers <= _MAX_WORKERS:
            yield OperatorSettings(concurrency=workers, qps=qps, burst=burst)


def _is_gain(before: SizedSettings, after: SizedSettings) -> bool:
    if after.makespan_seconds is None:
        return False
    return before.makespan_seconds is None or after.makespan_seconds < before.makespan_seconds * (1.0 - GAIN)


def _notes(load: PlannedLoad, cpu: Range) -> list[str]:
    write, start = (format_value(value, "seconds") for value in (load.request_seconds, load.pod_start_seconds))
    assumed = f"a write takes {write} without load, and a Pod runs {start} after its creation"
    capacity = f"the API server handles {load.server_writes_per_second:,.0f} writes a second"
    notes = [f"simulated, not measured: {assumed}; {capacity}"]
    if cpu.high > CHART_CPU_LIMIT_CORES:
        notes.append(f"the chart's CPU limit of {CHART_CPU_LIMIT_CORES:g} cores is too low for this load: raise it")
    notes.append("once the operator runs, record it under such a load and let analyze check the settings")
    return notes
