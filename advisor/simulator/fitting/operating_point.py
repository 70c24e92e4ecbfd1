"""Operating points: settings, load and measured figures, from which the simulator is calibrated."""

from dataclasses import dataclass
from statistics import median, median_high

from advisor.model.inputs.demand_trace import DemandTrace
from advisor.signals.operator_signals import OperatorSignals
from advisor.simulator.fitting.burst_contention import BurstContention, find_arrival_contention, find_burst_contention
from advisor.simulator.fitting.hidden_limiter import find_hidden_limiter
from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.simulator.workload import Arrival, Deletion, Existing, Scaling, Workload

_MAIN = "raycluster"
_POLLING = ("rayjob", "rayservice")
# A lease is written faster than a status, so a smaller difference between quiet and busy times shows no queue.
_MIN_QUEUEING_SECONDS = 0.03
# Fewer workers cause no queue at the API server that bindings show.
_MIN_QUEUEING_WORKERS = 4
# The rest of a write's time is what it takes without a queue, which cannot be zero.
_MAX_QUEUEING_SHARE = 0.85
# Where a CPU quota or the limiter delays this share of the work, request times include more than the server's queue.
_OFTEN_DELAYED_RATIO = 0.25
# A CPU quota that stops this share of its periods decides the throughput alone.
_EXHAUSTED_RATIO = 0.75
# A run with poor settings is given up this long after the end of the trace.
_LIMIT_SECONDS = 7200.0
_ENDLESS_SECONDS = 1e9


@dataclass(frozen=True, slots=True)
class PollingFigures:
    """Measured figures of the busiest controller that polls Ray dashboards."""

    controller: str
    reconcile_seconds_mean: float
    queue_wait_seconds_mean: float


@dataclass(frozen=True, slots=True)
class MeasuredFigures:
    """Measured figures of one operating point; None where the data has none."""

    makespan_seconds: float | None = None  # time from the first arrival until all clusters are ready
    ready_seconds_mean: float | None = None
    queue_wait_seconds_mean: float | None = None  # queue wait of the RayCluster controller
    limiter_wait_seconds_mean: float | None = None
    busy_worker_seconds: float | None = None
    reconciles: float | None = None  # reconciles of the RayCluster controller
    api_seconds_by_verb: tuple[tuple[str, float], ...] = ()  # mean time of a request without the limiter, by verb
    write_seconds: float | None = None  # the same over all writes, or the interval between Pods where no series has it
    # Whether the client limiter held requests up without a series that shows it, so that busy workers do not show the
    # time of a request; `write_seconds` is then that of Pods that did not wait, or None.
    is_limiter_hidden: bool = False
    conflict_ratio: float | None = None  # share of writes with status 409 on PUT or PATCH
    conflicts: float | None = None
    throttled_ratio: float | None = None
    pod_bound_seconds: float | None = None  # time from a Pod's creation to bound
    pod_running_seconds: float | None = None  # time from bound to ready
    cpu_seconds: float | None = None
    interval_quantiles: tuple[float, ...] = ()  # quantiles of the time between two Pods of one cluster
    running_quantiles: tuple[float, ...] = ()  # quantiles of the time from bound to ready
    burst: BurstContention | None = None  # only where the first seconds show a queue at the API server
    queueing_seconds: float | None = None  # part of `write_seconds` that the load itself causes, where that shows
    polling: PollingFigures | None = None
    quick_bound_seconds: float | None = None  # a key of stored snapshots, without effect
    stopped_seconds: float = 0.0  # part of `write_seconds` that arose under a CPU quota, with any queueing in it

    @property
    def waiting_key_seconds(self) -> float | None:
        """Total queue wait of RayClusters. Unlike the mean, it does not depend on how many short reconciles follow."""
        wait_seconds, reconciles = self.queue_wait_seconds_mean, self.reconciles
        return None if wait_seconds is None or reconciles is None else wait_seconds * reconciles


@dataclass(frozen=True, slots=True)
class OperatingPoint:
    """Settings, load and measured figures of one time range."""

    name: str
    settings: OperatorSettings
    workload: Workload
    measured: MeasuredFigures
    look_on_seconds: float = 0.0  # mean time that a measurement continues after the last ready cluster
    is_rebuilt: bool = False  # whether the load follows from metrics instead of object changes


def make_operating_point(
    name: str, signals: OperatorSignals, trace: DemandTrace, *, look_on_seconds: float | None = None
) -> OperatingPoint:
    """Make an operating point from signals and load.

    The window of the signals begins no later than the first arrival, at which the trace begins. Without
    `look_on_seconds` the point gets that of the trace.
    """
    workload = make_workload(trace)
    return OperatingPoint(
        name=name,
        settings=get_settings(signals),
        workload=workload,
        measured=_measure(signals, trace),
        look_on_seconds=workload.tail_seconds if look_on_seconds is None else look_on_seconds,
    )


def get_settings(signals: OperatorSignals) -> OperatorSettings:
    """Return the operator's settings. Unknown ones get controller-runtime's defaults: one worker, no limiter."""
    settings = signals.settings
    queue = QueueKind.CLASSIC if signals.queue == "classic" else QueueKind.PRIORITY
    qps = settings.qps.value
    burst = settings.burst.value
    return OperatorSettings(
        concurrency=int(settings.concurrency.value or 1),
        qps=-1.0 if qps is None else qps,
        burst=1 if burst is None else max(1, int(burst)),
        cpu_limit_cores=settings.cpu_limit_cores.value or None,
        queue=queue,
        # controller-runtime 0.23 made the priority queue the default, and event series came with the same release.
        events_as_series=queue is QueueKind.PRIORITY,
    )


def make_workload(trace: DemandTrace) -> Workload:
    """Return the load of a trace as a workload.

    Clusters of unknown size get the median size. The run continues after the last ready cluster as long as the trace
    does, so that both compute their means over the same time.
    """
    sizes = [cluster.workers for cluster in trace.arrivals or trace.clusters if cluster.workers is not None]
    usual_workers = median_high(sizes or (0,))
    job_seconds = trace.job_seconds or _ENDLESS_SECONDS
    owners = _list_new_owners(trace, usual_workers, job_seconds)

    existing, arrivals, scalings, deletions = list[Existing](), list[Arrival](), list[Scaling](), list[Deletion]()
    for cluster in trace.arrivals:
        if not (cluster.is_owned and owners):  # otherwise the operator of the run creates it
            workers = usual_workers if cluster.workers is None else cluster.workers
            arrivals.append(Arrival(cluster.created_seconds or 0.0, cluster.key, workers))
    for cluster in trace.clusters:
        is_new = cluster.created_seconds is not None
        if not is_new:
            existing.append(Existing(cluster.key, usual_workers if cluster.workers is None else cluster.workers))
        # A new owner's cluster has another name in a run, which would wait in vain for its scaling.
        if not (is_new and cluster.is_owned and owners):
            scalings += [Scaling(at_seconds, cluster.key, workers) for at_seconds, workers in cluster.scaled]
        if cluster.deleted_seconds is not None:
            deletions.append(Deletion(cluster.deleted_seconds, cluster.key))
    for kind, count in trace.polled:
        # Jobs that run from the start end evenly over the time that a job takes.
        remaining = (job_seconds * (index + 0.5) / count for index in range(count))
        existing += [Existing(f"polled/{kind}-{index}", 0, 1, kind, left) for index, left in enumerate(remaining)]

    last_ready_seconds = trace.last_ready_seconds
    ends_when_ready = last_ready_seconds is not None and not (owners or trace.polled)  # polls go on
    return Workload(
        existing=tuple(existing),
        arrivals=(*arrivals, *owners),
        scalings=tuple(scalings),
        deletions=tuple(deletions),
        duration_seconds=None if ends_when_ready else trace.seconds,
        limit_seconds=trace.seconds + _LIMIT_SECONDS,
        tail_seconds=0.0 if last_ready_seconds is None else max(0.0, trace.seconds - last_ready_seconds),
    )


def _list_new_owners(trace: DemandTrace, usual_workers: int, job_seconds: float) -> list[Arrival]:
    """Return the new RayJobs and RayServices; all get the median size of the new clusters that have an owner."""
    sizes = [cluster.workers for cluster in trace.arrivals if cluster.is_owned and cluster.workers]
    workers = median_high(sizes or (usual_workers,))
    return [
        Arrival(at_seconds, key, workers, kind=kind, run_seconds=job_seconds)
        for kind, created in (("RayJob", trace.jobs), ("RayService", trace.services))
        for at_seconds, key in created
    ]


def _measure(signals: OperatorSignals, trace: DemandTrace) -> MeasuredFigures:
    client, main = signals.client, signals.controller(_MAIN)
    seconds = signals.window.seconds
    ready = [
        arrival.ready_seconds - arrival.created_seconds
        for arrival in trace.arrivals
        if arrival.ready_seconds is not None and arrival.created_seconds is not None
    ]
    limiter = client.limiter_wait_seconds_mean
    settings = get_settings(signals)
    arrivals = [arrival.created_seconds or 0.0 for arrival in trace.arrivals]
    hidden = find_hidden_limiter(
        trace.pods.created,
        settings.qps,
        settings.burst,
        was_idle=trace.was_idle,
        last_arrival_seconds=max(arrivals, default=0.0),
    )
    if hidden.is_limiting:
        burst = find_burst_contention(hidden, trace.pods)
    else:
        burst = find_arrival_contention(trace.pods, arrivals)
    write_seconds = client.write_api_seconds_mean.value
    is_limiter_hidden = not write_seconds and hidden.is_limiting
    if is_limiter_hidden and burst:
        write_seconds = hidden.request_seconds  # the calibration subtracts the burst's queue itself
    elif is_limiter_hidden:
        write_seconds = hidden.quiet_request_seconds or hidden.request_seconds
    elif not write_seconds:
        write_seconds = trace.pods.interval_seconds
    conflicts = client.conflicts_per_second.value
    bindings = sorted(bound - created for created, bound, _ in trace.pods.started)
    return MeasuredFigures(
        makespan_seconds=trace.last_ready_seconds,
        ready_seconds_mean=sum(ready) / len(ready) if ready else None,
        limiter_wait_seconds_mean=None if signals.settings.limiter_off else limiter.value,
        api_seconds_by_verb=tuple(
            (verb.verb, verb.api_seconds_mean.value) for verb in client.verbs if verb.api_seconds_mean.value is not None
        ),
        write_seconds=write_seconds,
        is_limiter_hidden=is_limiter_hidden,
        conflict_ratio=client.conflict_ratio.value,
        conflicts=None if conflicts is None else conflicts * seconds,
        throttled_ratio=client.too_many_requests_ratio.value,
        pod_bound_seconds=trace.pods.bound_seconds_mean,
        pod_running_seconds=trace.pods.running_seconds_mean,
        cpu_seconds=signals.process.cpu_seconds.value,
        interval_quantiles=() if is_limiter_hidden else trace.pods.interval_quantiles,
        running_quantiles=trace.pods.running_quantiles,
        burst=burst,
        queueing_seconds=None if is_limiter_hidden else _measure_queueing(signals, bindings, write_seconds),
        stopped_seconds=_measure_stopping(signals),
        polling=_measure_polling(signals) if trace.jobs or trace.services or trace.polled else None,
        queue_wait_seconds_mean=None if main is None else main.queue_wait_seconds_mean.value,
        busy_worker_seconds=None if main is None else main.busy_worker_seconds.value,
        reconciles=None if main is None else main.reconciles.value,
    )


def _measure_queueing(signals: OperatorSignals, bindings: list[float], write_seconds: float | None) -> float | None:
    """Return the time of a write in the API server's queue; None if no queue shows.

    The scheduler's bindings show it too: the quickest found no queue. They are used if no series has request
    times, or if a CPU quota or the limiter distorts those. Bindings that take longer than a write wait for nodes.
    """
    # A single worker does not queue behind itself, so what slows its writes shows nothing of the capacity.
    if not write_seconds or signals.settings.concurrency.value == 1:
        return None
    seconds = signals.client.queueing_seconds_mean.value
    binding_seconds = median(bindings) - min(bindings) if bindings else 0.0
    is_parallel = (signals.settings.concurrency.value or 1) >= _MIN_QUEUEING_WORKERS
    bindings_show_server = is_parallel and binding_seconds < write_seconds
    delayed_shares = (signals.process.cpu_throttled_ratio, signals.client.limited_share)
    are_request_times_distorted = any(share.at_least(_OFTEN_DELAYED_RATIO) for share in delayed_shares)
    if seconds is None and bindings_show_server:
        seconds = binding_seconds
    elif seconds is not None and are_request_times_distorted:
        seconds = min(seconds, binding_seconds)
    if seconds is None or seconds < _MIN_QUEUEING_SECONDS:
        return None
    return min(seconds, _MAX_QUEUEING_SHARE * write_seconds)


def _measure_stopping(signals: OperatorSignals) -> float:
    """Return how much longer a write took under a CPU quota than in quiet times; 0 if that is not known.

    Workers that share an exhausted quota take equally long whatever the API server's latency, so no fit can find that.
    """
    client, is_parallel = signals.client, (signals.settings.concurrency.value or 1) >= _MIN_QUEUEING_WORKERS
    if not (is_parallel and signals.process.cpu_throttled_ratio.at_least(_EXHAUSTED_RATIO)):
        return 0.0
    max_seconds = _MAX_QUEUEING_SHARE * client.write_api_seconds_mean.or_else(0.0)
    return min(client.queueing_seconds_mean.or_else(0.0), max_seconds)


def _measure_polling(signals: OperatorSignals) -> PollingFigures | None:
    controllers = [controller for controller in signals.controllers if controller.controller in _POLLING]
    busiest = max(controllers, key=lambda controller: controller.busy_worker_seconds.or_else(0.0), default=None)
    if busiest is None or not busiest.work_seconds_mean.value:
        return None
    wait_seconds = busiest.queue_wait_seconds_mean.or_else(0.0)
    return PollingFigures(busiest.controller, busiest.work_seconds_mean.value, wait_seconds)
