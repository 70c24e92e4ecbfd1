"""Settings for a load that no operator has run yet, found by simulation.

The choice is that of a preparation: the chart's defaults stay if the load is in time with them. Otherwise the load gets
the lowest of a preparation's values with which it is in time, or else comes nearest.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache
from random import Random
from statistics import fmean
from typing import Final

import msgspec

from advisor.advice import search
from advisor.advice.decision import advise
from advisor.advice.limits import Limits
from advisor.advice.loads.simulated_predictions import rate_run
from advisor.advice.planning import CHART_DEFAULTS, make_planned_inputs
from advisor.advice.readiness.preparation import list_candidates
from advisor.analysis.inputs.loading import Progress, ignore_progress
from advisor.knowledge import defaults
from advisor.knowledge.reconcile_programs import WRITE_VERBS
from advisor.model import setting_values
from advisor.model.advice import Patch
from advisor.model.formatting import format_value
from advisor.model.incident import Category, Objective
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SettingName
from advisor.simulator.fitting.process_fit import scale_cpu, spread_cpu
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import Simulation, simulate
from advisor.simulator.workload import Arrival, Deletion, Existing, Workload

MAX_PODS: Final = 100_000
MAX_PODS_PER_DAY: Final = 10_000_000
_OBJECTIVE: Final = Objective()
_POLICY: Final = Policy()
_REQUEST_SPREAD = (0.5, 0.8, 1.0, 1.2, 1.5)
_POD_START_SPREAD = (0.8, 1.0, 1.2)
_MAX_RUN_SECONDS = 7 * 86_400.0
_JOB_SECONDS: Final = 60.0  # for how long each RayJob of a batch runs
_CPU_FACTOR: Final = 1.35
"""Scales the CPU times of `spread_cpu`. It is fitted to real bursts of RayClusters at the chart's defaults:
defaults-80x3, defaults-60x2 and defaults-1.6 in tests/data/forecasts."""
_POLLS: Final = {"RayJob": (defaults.RAYJOB_POLL_SECONDS, 1), "RayService": (defaults.RAYSERVICE_POLL_SECONDS, 2)}
"""Pause between two polls of an object, and the dashboard calls of each."""
# A steady load is measured over this many arrivals, unless their polls or Pods would take long to simulate.
_SAMPLE_ARRIVALS, _SAMPLE_POLLS, _SAMPLE_PODS = 30, 4000, 10_000
_MIN_SAMPLE_SECONDS = 30.0
_MAX_START_ROUNDS = 100  # rounds of polls after which a cluster that is not ready is given up
_OVERLOADED = 0.9
_MAX_POD_START_SECONDS = 10.0  # the rest of a Pod's start is no load, and is added afterwards


@dataclass(frozen=True, slots=True)
class PlannedLoad:
    """Objects to create, or RayJobs or RayServices that come and go; and the response times to expect."""

    clusters: int  # objects to create; of a steady load, those that run at the same time
    workers: int  # worker Pods of each cluster
    per_second: float  # objects created each second
    request_seconds: float = 0.01
    pod_start_seconds: float = 20.0  # from a Pod's creation to running; images are on the nodes
    server_writes_per_second: float = 1000.0  # capacity of the API server, shared with scheduler and kubelets
    kind: str = "RayCluster"
    dashboard_seconds: float = 0.1  # time of one call to a Ray dashboard
    pod_bytes: int | None = None  # size of a Pod's JSON; None if unknown
    other_pods: int = 0  # Pods in the watched namespaces that are not Ray's; KubeRay caches them up to 1.6
    is_batch: bool = False  # whether RayJobs are all created in one go, as RayClusters always are

    @property
    def is_steady(self) -> bool:
        """Whether objects come and go, while the same number of them runs."""
        return _is_steady(self)


class SizedSettings(msgspec.Struct, frozen=True, kw_only=True):
    """Settings of the operator, and how the load goes with them."""

    concurrency: int
    qps: float
    burst: int
    makespan_seconds: float | None
    """From the first creation until all clusters are ready; null if that takes more than a week, and for
    running RayJobs and RayServices. Only they have the four figures after the next."""
    requests_per_second: float
    ready_seconds_mean: float | None = None  # until a new one's cluster is ready; null if the operator falls behind
    poll_wait_seconds_mean: float | None = None  # queue wait of their own controller
    dashboard_calls_per_second: float | None = None
    utilisation: float | None = None  # of the busiest controller
    cpu_limit_cores: float | None = None
    delay_seconds_mean: float | None = None  # the operator delay of a start; null if the operator falls behind
    meets_objective: bool | None = None  # for a steady load, with room to spare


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
    kind: str = "RayCluster"
    is_batch: bool = False  # as in `PlannedLoad`
    patches: tuple[Patch, ...] = ()  # from the chart's defaults to the advised settings

    @property
    def is_steady(self) -> bool:
        """As in `PlannedLoad`."""
        return _is_steady(self)


def _is_steady(load: PlannedLoad | Sizing) -> bool:
    return load.kind in _POLLS and not load.is_batch


def size_operator(load: PlannedLoad, progress: Progress = ignore_progress) -> Sizing:
    """Find the settings for a load, with the search and the limits of every other advice."""

    @cache
    def run(sizing: setting_values.Sizing) -> tuple[SizedSettings, float]:
        burst = search.size_burst(sizing.qps, 0.0, _POLICY)
        return _run(load, OperatorSettings(int(sizing.concurrency), sizing.qps, burst, sizing.cpu_cores), progress)

    def predict(sizing: setting_values.Sizing) -> search.Outcome:
        return search.Outcome(seconds=0.0, strain=run(sizing)[1])

    inputs = make_planned_inputs(CHART_DEFAULTS, _OBJECTIVE, _POLICY)
    candidates = list_candidates(load.clusters, Limits(), inputs)
    candidates[SettingName.CONCURRENCY] = _fit_workers(candidates[SettingName.CONCURRENCY], load, progress)
    advice = advise(replace(inputs, planned=predict, candidates=candidates)).advice
    best = run(advice.sizing)[0]
    cpu, memory = estimate_cpu(best), estimate_memory(load)
    return Sizing(
        clusters=load.clusters,
        workers=load.workers,
        per_second=load.per_second,
        defaults=run(inputs.present.sizing)[0],
        advised=best,
        cpu_cores=cpu,
        memory_bytes=memory,
        notes=tuple(_list_notes(load, best, memory)),
        kind=load.kind,
        is_batch=load.is_batch,
        patches=advice.patches,
    )


def _fit_workers(workers: tuple[float, ...], load: PlannedLoad, progress: Progress) -> tuple[float, ...]:
    """Return the workers to try: also as many as lasting polls need, but never more than there are objects."""
    if load.is_steady:
        polling_workers = search.round_up(SettingName.CONCURRENCY, _count_polling_workers(load, progress))
        workers += search.list_values(SettingName.CONCURRENCY, workers[-1], polling_workers)
    return tuple(sorted({min(count, load.clusters) for count in workers}))


def _count_polling_workers(load: PlannedLoad, progress: Progress) -> float:
    """Return the workers that the polls use without any limit, with the usual headroom above them."""
    progress("simulating without limits")
    unlimited = OperatorSettings(concurrency=max(load.clusters, int(_POLICY.max_workers)), qps=-1.0)
    sample = _sample_steady_load(replace(load, server_writes_per_second=math.inf), unlimited)
    return sample.get_busy_workers(load.kind.lower()) / _POLICY.target_utilisation


def estimate_cpu(settings: SizedSettings) -> Range:
    """Return the cores that the operator needs for its requests and dashboard calls."""
    requests, calls = settings.requests_per_second, settings.dashboard_calls_per_second or 0.0
    request_low, request_high = defaults.REQUEST_CPU_SECONDS_LOW, defaults.REQUEST_CPU_SECONDS_HIGH
    call_low, call_high = defaults.POLL_CPU_SECONDS_LOW, defaults.POLL_CPU_SECONDS_HIGH
    for_calls = f" and {1e3 * call_low:g} to {1e3 * call_high:g} ms for each dashboard call" if calls else ""
    return Range(
        low=requests * request_low + calls * call_low,
        high=requests * request_high + calls * call_high,
        origin=f"mean over the load: {1e3 * request_low:g} to {1e3 * request_high:g} ms an API request{for_calls}, "
        "measured on KubeRay 1.6 to 1.8",
    )


def estimate_memory(load: PlannedLoad) -> Range:
    """Return the bytes that the operator needs: a base, and its cache of Pods."""
    pods = load.clusters * (load.workers + 1) + load.other_pods
    low: float = defaults.CACHED_POD_BYTES_LOW
    high: float = defaults.CACHED_POD_BYTES_HIGH
    each = f"{low / 1e3:g} to {high / 1e3:g} kB; --pod-bytes narrows that"
    if load.pod_bytes is not None:
        low, high = defaults.POD_MEMORY_FACTOR_LOW, defaults.POD_MEMORY_FACTOR_HIGH
        each = f"{low:g} to {high:g} times its {load.pod_bytes:,} bytes of JSON"
        low, high = low * load.pod_bytes, high * load.pod_bytes
    base_low, base_high = defaults.BASE_MEMORY_BYTES_LOW, defaults.BASE_MEMORY_BYTES_HIGH
    base = " to ".join(format_value(base, "bytes") for base in (base_low, base_high))
    return Range(
        low=float(base_low + pods * low),
        high=float(base_high + pods * high),
        origin=f"{base}, and for each cached Pod ({pods:,}) {each}",
    )


def simulate_settings(
    load: PlannedLoad, settings: OperatorSettings, progress: Progress = ignore_progress
) -> SizedSettings:
    """Run the load with given settings."""
    return _run(load, settings, progress)[0]


def _run(load: PlannedLoad, settings: OperatorSettings, progress: Progress) -> tuple[SizedSettings, float]:
    """Return how the load goes, and its strain as in `search.Outcome`."""
    progress(f"simulating {settings.concurrency} workers, QPS {settings.qps:g}")
    if load.is_steady:
        sized = _sample_steady_load(load, settings).summarise(load)
        strain = _rate_steady_load(load, sized)
    else:
        sized, strain = _run_burst(load, settings)
    return msgspec.structs.replace(sized, meets_objective=strain <= 1.0), strain


def _run_burst(load: PlannedLoad, settings: OperatorSettings) -> tuple[SizedSettings, float]:
    arrivals = (
        Arrival(
            index / load.per_second, f"default/planned-{index}", load.workers, kind=load.kind, run_seconds=_JOB_SECONDS
        )
        for index in range(load.clusters)
    )
    workload = Workload(arrivals=tuple(arrivals), limit_seconds=_MAX_RUN_SECONDS)
    result = simulate(workload, settings, _make_world(load, settings), Random(1))
    sized = SizedSettings(
        concurrency=settings.concurrency,
        qps=settings.qps,
        burst=settings.burst,
        cpu_limit_cores=settings.cpu_limit_cores,
        makespan_seconds=result.makespan_seconds,
        requests_per_second=result.request_count / result.run_seconds,
        delay_seconds_mean=_get_delay_seconds(result),
    )
    return sized, rate_run(result, _OBJECTIVE).strain


def _get_delay_seconds(result: RunResult) -> float | None:
    """Return the mean operator delay of the starts; None if some never ended."""
    starts = [request for request in result.user_requests if request.category is Category.START]
    if result.makespan_seconds is None or not starts:
        return None
    return fmean(request.get_delay_seconds(result.run_seconds) for request in starts)


def _rate_steady_load(load: PlannedLoad, sized: SizedSettings) -> float:
    """Rate a sample of a steady load. It is too short for a backlog to grow, so a nearly full limit is a miss too."""
    delay_seconds = _MAX_RUN_SECONDS if sized.delay_seconds_mean is None else sized.delay_seconds_mean
    # Each kind has its own bucket, and that of Pods is used most.
    bucket_share = load.per_second * (load.workers + 1) / sized.qps if sized.qps > 0 else 0.0
    cpu_share = estimate_cpu(sized).low / (sized.cpu_limit_cores or math.inf)
    return max(
        delay_seconds / _OBJECTIVE.get_allowed_seconds(load.workers + 1),
        max(sized.utilisation or 0.0, bucket_share, cpu_share) / _POLICY.target_utilisation,
    )


def _make_world(load: PlannedLoad, settings: OperatorSettings) -> WorldParameters:
    work_seconds = 1.0 / load.server_writes_per_second
    world = WorldParameters(
        request_seconds=dict.fromkeys(WRITE_VERBS, max(0.0, load.request_seconds - work_seconds)),
        server_work_seconds=work_seconds,
        pod_work_seconds=work_seconds,
        counts_arrivals=True,
        request_spread=_REQUEST_SPREAD,
        pod_start_seconds=load.pod_start_seconds,
        pod_start_spread=_POD_START_SPREAD,
        dashboard_seconds=load.dashboard_seconds,
        # Calls through the API server's proxy may take longer than direct ones.
        dashboard_timeout_seconds=2.0 * load.dashboard_seconds,
    )
    return world if settings.cpu_limit_cores is None else scale_cpu(spread_cpu(world), _CPU_FACTOR)


@dataclass(frozen=True, slots=True)
class _Sample:
    """A steady load between two moments of its run."""

    before: RunResult
    after: RunResult
    ready_seconds_mean: float | None
    delay_seconds_mean: float | None

    @property
    def seconds(self) -> float:
        return self.after.run_seconds - self.before.run_seconds

    def get_busy_workers(self, controller: str) -> float:
        return (self.after.busy_worker_seconds(controller) - self.before.busy_worker_seconds(controller)) / self.seconds

    def summarise(self, load: PlannedLoad) -> SizedSettings:
        name, settings = load.kind.lower(), self.after.settings
        before, after = self.before.controller(name), self.after.controller(name)
        assert before is not None
        assert after is not None
        reconciles = self.after.count_reconciles(name) - self.before.count_reconciles(name)
        waited = self.after.waiting_key_seconds(name) - self.before.waiting_key_seconds(name)
        calling = after.budget_seconds["external"] - before.budget_seconds["external"]
        return SizedSettings(
            concurrency=settings.concurrency,
            qps=settings.qps,
            burst=settings.burst,
            cpu_limit_cores=settings.cpu_limit_cores,
            delay_seconds_mean=self.delay_seconds_mean,
            makespan_seconds=None,
            requests_per_second=(self.after.request_count - self.before.request_count) / self.seconds,
            ready_seconds_mean=self.ready_seconds_mean,
            poll_wait_seconds_mean=max(0.0, waited) / max(1, reconciles),
            dashboard_calls_per_second=calling / load.dashboard_seconds / self.seconds,
            utilisation=min(1.0, max(map(self.get_busy_workers, (name, "raycluster"))) / settings.concurrency),
        )


def _sample_steady_load(load: PlannedLoad, settings: OperatorSettings) -> _Sample:
    """Poll the running objects, while new ones arrive at random and each replaces an old one."""
    pause_seconds, calls = _POLLS[load.kind]
    poll_seconds = calls * load.dashboard_seconds
    round_seconds = max(pause_seconds + poll_seconds, load.clusters * poll_seconds / settings.concurrency)
    rate, random = load.per_second, Random(1)
    wanted_seconds = min(_SAMPLE_POLLS * round_seconds / load.clusters, _SAMPLE_ARRIVALS / rate if rate else 0.0)
    start, seconds = 2.0 * round_seconds, max(_MIN_SAMPLE_SECONDS, round_seconds, wanted_seconds)
    if rate:
        seconds = min(seconds, max(_MIN_SAMPLE_SECONDS, _SAMPLE_PODS / (load.workers + 1) / rate))
    # One arrives in any case, to show how long a start takes; if none is due, after the sample.
    times = sorted(start + seconds * random.random() for _ in range(round(rate * seconds))) or [start + seconds]
    keys = [f"default/planned-{index}" for index in range(load.clusters + len(times))]
    old, new = keys[: load.clusters], list(zip(times, keys[load.clusters :], strict=True))
    ends = [*zip(times, old, strict=False), *((time + load.clusters / rate, key) for time, key in new if rate)]
    workload = Workload(
        existing=tuple(Existing(key, load.workers, kind=load.kind) for key in old),
        arrivals=tuple(
            Arrival(*arrival, load.workers, kind=load.kind, run_seconds=_MAX_RUN_SECONDS) for arrival in new
        ),
        deletions=tuple(Deletion(time, key, load.kind) for time, key in ends),
        tail_seconds=seconds,
        limit_seconds=_MAX_RUN_SECONDS,
    )
    # A round of an overloaded operator can take days, whose resyncs would only take long to simulate.
    settings = replace(settings, resync_seconds=max(settings.resync_seconds, round_seconds))
    pod_start_seconds = min(load.pod_start_seconds, _MAX_POD_START_SECONDS)
    world = _make_world(replace(load, pod_start_seconds=pod_start_seconds), settings)
    run = Simulation(workload, settings, world, random)
    run.advance(start)
    before = run.result()
    run.advance(start + seconds)
    after = run.result()
    for turn in range(1, _MAX_START_ROUNDS):
        if not run.is_complete:
            run.advance(start + seconds + turn * round_seconds)
    result = run.result()
    ready = None if result.makespan_seconds is None else result.ready_seconds_mean
    if ready is not None:
        ready += load.pod_start_seconds - pod_start_seconds
    return _Sample(before, after, ready, _get_delay_seconds(result))


def _list_notes(load: PlannedLoad, advised: SizedSettings, memory: Range) -> Iterator[str]:
    write, start = (format_value(value, "seconds") for value in (load.request_seconds, load.pod_start_seconds))
    assumed = f"a write takes {write} without load, and a Pod runs {start} after its creation"
    capacity = f"the API server handles {load.server_writes_per_second:,.0f} writes a second"
    yield f"simulated, not measured: {assumed}; {capacity}"
    if load.is_batch:
        call = format_value(load.dashboard_seconds, "seconds")
        yield f"each RayJob runs for {_JOB_SECONDS:g} s, and a poll holds a worker for {call} (--dashboard-ms)"
    if load.is_steady:
        yield from _list_polling_notes(load, advised)
    elif not advised.meets_objective:
        yield "even with these settings, some starts are late: create the objects more slowly (--per-second)"
    if advised.concurrency > defaults.DEFAULT_CONCURRENCY:
        yield "a slow admission webhook may time out with this many workers: analyze checks that"
    if memory.high > defaults.CHART_MEMORY_LIMIT_BYTES:
        limit = format_value(defaults.CHART_MEMORY_LIMIT_BYTES, "bytes")
        verb = "is" if memory.low > defaults.CHART_MEMORY_LIMIT_BYTES else "may be"
        yield f"the chart's memory limit of {limit} {verb} too low for this load: raise it"
    if not load.other_pods:
        yield "up to 1.6, KubeRay caches every Pod of the watched namespaces: count the others with --other-pods"
    yield (
        f"analyze may give other values: it measures your writes and webhooks, whereas size assumes {write} a write "
        "(--request-ms) and no webhook; once the operator runs, follow analyze"
    )


def _list_polling_notes(load: PlannedLoad, advised: SizedSettings) -> Iterator[str]:
    pause_seconds, calls = _POLLS[load.kind]
    call, workers = format_value(load.dashboard_seconds, "seconds"), advised.concurrency
    note = f"each {load.kind} is polled every {pause_seconds:g} s, and a dashboard call holds a worker for {call}"
    if load.clusters > workers:
        longest_seconds = workers * pause_seconds / (load.clusters - workers) / calls
        note += f" (--dashboard-ms); the advised workers suffice up to {format_value(longest_seconds, 'seconds')}"
    yield note
    if load.per_second:
        lifetime = format_value(load.clusters / load.per_second, "seconds")
        yield f"they arrive at random, and go with their clusters after {lifetime}; for a batch, try --jobs"
    if (advised.utilisation or 0.0) > _OVERLOADED or advised.ready_seconds_mean is None:
        yield "even these settings fall behind: split the load between operators, or check the response times"
    elif workers > _POLICY.max_workers:
        yield f"the flag also gives RayClusters {workers} workers: keep QPS, which protects the API server in a burst"
