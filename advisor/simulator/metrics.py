"""Prometheus metrics of a simulated operator, and those of kubelet and kube-state-metrics about it.

Names, labels and types are those of a real operator of the same release. Metrics of things that the simulator does not
model, such as goroutines and request sizes, are absent.
"""

from collections.abc import Iterable, Iterator
from functools import lru_cache
from itertools import accumulate
from typing import NamedTuple

from advisor.simulator.parameters import QueueKind
from advisor.simulator.queueing.controller_loop import ControllerMetrics
from advisor.simulator.queueing.metrics import DurationHistogram, QueueMetrics
from advisor.simulator.simulation import Simulation
from advisor.simulator.world.run_recorder import API_SERVER, RunRecorder

CONTROLLERS = ("raycluster", "rayjob", "rayservice")
"""Controllers that every operator has, with or without load."""
CONTAINER = (("container", "kuberay-operator"), ("namespace", "kuberay"), ("pod", "kuberay-operator-0"))
"""Labels of the operator's container in metrics of kubelet and kube-state-metrics."""
_REFRESH_NS = 500_000_000
_MEMORY_BYTES = 45_000_000
_POD_BYTES = 50_000  # in the operator's cache, as for the lab's Pods
# A third of the cost of Sample(...), whose constructor is written in Python.
_new = tuple.__new__

Labels = tuple[tuple[str, str], ...]
"""Label names and values."""


class Sample(NamedTuple):
    """One sample, with labels sorted by name."""

    name: str
    labels: Labels
    value: float


class Family(NamedTuple):
    """All samples of one metric; for a histogram those of its buckets, sum and count."""

    name: str
    kind: str
    samples: tuple[Sample, ...]


class _Cpu(NamedTuple):
    spent_ns: int = 0
    periods: int = 0
    throttled_periods: int = 0
    stopped_ns: int = 0


class _Unfinished(NamedTuple):
    sum_ns: int
    longest_ns: int


class SimulatedOperator:
    """A simulation whose metrics can be read at any time; it must not have started before."""

    def __init__(self, simulation: Simulation, watcher: RunRecorder) -> None:
        self.simulation = simulation
        self.watcher = watcher
        self.unfinished: dict[str, _Unfinished] = {}
        self._before = _Cpu()
        simulation.engine.observer = watcher
        watcher.on_restart = self._restarted
        # Create existing objects and start the process, before the first event.
        simulation.advance(-1.0)

    @property
    def is_up(self) -> bool:
        """Whether a process runs."""
        return self.simulation.operator.is_up

    @property
    def cpu(self) -> "_Cpu":
        """CPU counters since the process started."""
        now, before = self._cpu(), self._before
        return _Cpu(*(value - earlier for value, earlier in zip(now, before, strict=True)))

    @property
    def is_over(self) -> bool:
        """Whether the run has reached its end or its maximum length."""
        simulation = self.simulation
        end_ns = simulation.end_ns
        if end_ns is None:
            end_ns = round(simulation.workload.limit_seconds * 1e9)
        return simulation.engine.now_ns >= end_ns

    def looks(self, interval_ns: int) -> Iterator[None]:
        """Run to the end, and yield at the start, after each interval and at the end."""
        yield
        while not self.is_over:
            self.advance((self.simulation.engine.now_ns // interval_ns + 1) * interval_ns)
            yield

    def advance(self, to_ns: int) -> None:
        """Run up to a time, at most to the end of the run."""
        engine = self.simulation.engine
        limit_ns = round(self.simulation.workload.limit_seconds * 1e9)
        while engine.now_ns < to_ns and not self.is_over:
            # Up to the next refresh of the gauges.
            next_ns = min(to_ns, limit_ns, (engine.now_ns // _REFRESH_NS + 1) * _REFRESH_NS)
            self.simulation.advance(next_ns / 1e9)
            if engine.now_ns % _REFRESH_NS == 0:
                self.refresh()

    def live(self, to_ns: int) -> None:
        """Run up to a time, even beyond the end of the workload."""
        self.advance(to_ns)
        engine = self.simulation.engine
        while engine.now_ns < to_ns:
            engine.run(min(to_ns, (engine.now_ns // _REFRESH_NS + 1) * _REFRESH_NS))
            if engine.now_ns % _REFRESH_NS == 0:
                self.refresh()

    def _cpu(self) -> "_Cpu":
        cpu = self.simulation.cpu
        spent_ns = cpu.spent_ns(self.simulation.engine.now_ns)
        return _Cpu(spent_ns, cpu.periods, cpu.throttled_periods, cpu.stopped_ns)

    def _restarted(self) -> None:
        self._before = self._cpu()
        self.unfinished.clear()
        self.watcher.set_workers(self.simulation.settings.concurrency)

    def refresh(self) -> None:
        """Refresh the gauges of unfinished work, which client-go updates every 500 ms."""
        now_ns = self.simulation.engine.now_ns
        for name, controller in self.simulation.controllers.items():
            ages = [now_ns - work.began_ns for work in controller.loop.in_work.values()]
            self.unfinished[name] = _Unfinished(sum(ages), max(ages, default=0))


def operator_families(operator: SimulatedOperator) -> Iterator[Family]:
    """Yield the metrics of the operator's own endpoint; none while no process runs."""
    if not operator.is_up:
        return
    simulation, watcher = operator.simulation, operator.watcher
    is_new = simulation.settings.queue is QueueKind.PRIORITY
    yield from _controller_families(simulation, is_new=is_new)
    yield from _queue_families(operator, is_new=is_new)
    yield from _client_families(watcher, is_new=is_new)
    yield from _process_families(operator)
    yield from _object_families(watcher)


def container_families(operator: SimulatedOperator) -> Iterator[Family]:
    """Yield the metrics of kubelet and kube-state-metrics about the container; none while no process runs."""
    if not operator.is_up:
        return
    cpu = operator.cpu
    counters = {
        "container_cpu_cfs_periods_total": cpu.periods,
        "container_cpu_cfs_throttled_periods_total": cpu.throttled_periods,
        "container_cpu_cfs_throttled_seconds_total": cpu.stopped_ns / 1e9,
        "container_cpu_usage_seconds_total": cpu.spent_ns / 1e9,
    }
    for name, value in counters.items():
        yield _make_family(name, "counter", [(CONTAINER, value)])
    yield _make_family("container_memory_working_set_bytes", "gauge", [(CONTAINER, _memory_bytes(operator.watcher))])
    limit_cores = operator.simulation.cpu.limit_cores
    if limit_cores is not None:
        labels = (*CONTAINER, ("resource", "cpu"), ("unit", "core"))
        yield _make_family("kube_pod_container_resource_limits", "gauge", [(labels, limit_cores)])


def _controller_families(simulation: Simulation, *, is_new: bool) -> Iterator[Family]:
    idle = ControllerMetrics(simulation.settings.concurrency)
    running = {name: controller.loop.metrics for name, controller in simulation.controllers.items()}
    names = dict.fromkeys((*CONTROLLERS, *running))
    metrics = [((("controller", name),), running.get(name, idle)) for name in names]
    for name, kind, attribute in (
        ("active_workers", "gauge", "active_workers"),
        ("max_concurrent_reconciles", "gauge", "max_concurrent_reconciles"),
        ("reconcile_errors_total", "counter", "errors"),
        ("terminal_reconcile_errors_total", "counter", "terminal_errors"),
        ("reconcile_panics_total", "counter", "panics"),
        *((("reconcile_timeouts_total", "counter", "timeouts"),) if is_new else ()),
    ):
        values = ((labels, getattr(metric, attribute)) for labels, metric in metrics)
        yield _make_family(f"controller_runtime_{name}", kind, values)
    yield _make_family("controller_runtime_conversion_webhook_panics_total", "counter", [((), 0.0)])
    results = (
        ((*labels, ("result", result.value)), count)
        for labels, metric in metrics
        for result, count in metric.reconciles.items()
    )
    yield _make_family("controller_runtime_reconcile_total", "counter", results)
    # Before its first reconcile a controller has no such histogram.
    times = ((labels, metric.reconcile_time) for labels, metric in metrics if metric.reconcile_time.count)
    yield _histograms("controller_runtime_reconcile_time_seconds", times)


def _queue_families(operator: SimulatedOperator, *, is_new: bool) -> Iterator[Family]:
    running = {name: controller.queue.metrics for name, controller in operator.simulation.controllers.items()}
    names = dict.fromkeys((*CONTROLLERS, *running))
    queues = [((("controller", name), ("name", name)), running.get(name) or QueueMetrics()) for name in names]
    depths = (
        ((*labels, ("priority", str(priority))), value)
        for labels, queue in queues
        for priority, value in (queue.depth or ({} if is_new else {"": 0})).items()
    )
    yield _make_family("workqueue_depth", "gauge", depths)
    yield _make_family("workqueue_adds_total", "counter", ((labels, queue.adds) for labels, queue in queues))
    yield _make_family("workqueue_retries_total", "counter", ((labels, queue.retries) for labels, queue in queues))
    unfinished = [(labels, operator.unfinished.get(labels[0][1], _Unfinished(0, 0))) for labels, _ in queues]
    longest = ((labels, work.longest_ns / 1e9) for labels, work in unfinished)
    yield _make_family("workqueue_longest_running_processor_seconds", "gauge", longest)
    sums = ((labels, work.sum_ns / 1e9) for labels, work in unfinished)
    yield _make_family("workqueue_unfinished_work_seconds", "gauge", sums)
    yield _histograms("workqueue_queue_duration_seconds", ((labels, queue.queue_duration) for labels, queue in queues))
    yield _histograms("workqueue_work_duration_seconds", ((labels, queue.work_duration) for labels, queue in queues))


def _client_families(watcher: RunRecorder, *, is_new: bool) -> Iterator[Family]:
    client, host = watcher.client, ("host", API_SERVER)
    counts = [("rest_client_requests_total", "method", client.requests)]
    if is_new:
        counts.append(("rest_client_request_retries_total", "verb", client.retries))
    for name, label, requests in counts:
        ordered = sorted(requests.items())
        values = (((("code", str(code)), host, (label, verb)), count) for (code, verb), count in ordered)
        yield _make_family(name, "counter", values)
    if not is_new:
        return
    for name, by_verb in (
        ("rest_client_request_duration_seconds", client.durations),
        ("rest_client_rate_limiter_duration_seconds", client.limiter_waits),
    ):
        yield _histograms(name, (((host, ("verb", verb)), times) for verb, times in sorted(by_verb.items())))


def _process_families(operator: SimulatedOperator) -> Iterator[Family]:
    watcher = operator.watcher
    lease, is_held = (("name", "ray-operator-leader"),), operator.simulation.operator.lease.is_held
    started = watcher.stamps.unix_seconds(watcher.process_started_ns)
    yield _make_family("leader_election_master_status", "gauge", [(lease, is_held)])
    yield _make_family("process_cpu_seconds_total", "counter", [((), operator.cpu.spent_ns / 1e9)])
    yield _make_family("process_resident_memory_bytes", "gauge", [((), _memory_bytes(watcher))])
    yield _make_family("process_start_time_seconds", "gauge", [((), started)])


def _object_families(watcher: RunRecorder) -> Iterator[Family]:
    infos, conditions, durations = [], [], []
    for key, known in watcher.objects.clusters.items():
        infos.append((_object_labels(key, known.uid, owner_kind=known.look.owner_kind), 1.0))
        if known.look.observed is not None:
            conditions.append((_object_labels(key, known.uid, condition=str(known.look.was_ready).lower()), 1.0))
        if known.ready_after_ns is not None:
            durations.append((_object_labels(key, known.uid), known.ready_after_ns / 1e9))
    yield _make_family("kuberay_cluster_info", "gauge", infos)
    yield _make_family("kuberay_cluster_condition_provisioned", "gauge", conditions)
    yield _make_family("kuberay_cluster_provisioned_duration_seconds", "gauge", durations)
    owners = watcher.objects.owners.items()
    jobs = [(key, owner) for (kind, key), owner in owners if kind == "RayJob"]
    states = (
        (_object_labels(key, job.uid, deployment_status=job.state), 1.0) for key, job in jobs if job.state is not None
    )
    services = ((_object_labels(key, owner.uid), 1.0) for (kind, key), owner in owners if kind == "RayService")
    yield _make_family("kuberay_job_info", "gauge", ((_object_labels(key, job.uid), 1.0) for key, job in jobs))
    yield _make_family("kuberay_job_deployment_status", "gauge", states)
    yield _make_family("kuberay_service_info", "gauge", services)


@lru_cache(maxsize=4096)
def _object_labels(key: str, uid: str, **more: str) -> Labels:
    namespace, _, name = key.rpartition("/")
    return tuple(sorted((("name", name), ("namespace", namespace), ("uid", uid), *more.items())))


def _make_family(name: str, kind: str, values: Iterable[tuple[Labels, float]]) -> Family:
    return Family(name, kind, tuple([_new(Sample, (name, labels, float(value))) for labels, value in values]))


def _histograms(name: str, histograms: Iterable[tuple[Labels, DurationHistogram]]) -> Family:
    samples: list[Sample] = []
    bucket_name = f"{name}_bucket"
    for labels, histogram in histograms:
        buckets = zip(_list_bucket_labels(labels, histogram.bounds_ns), accumulate(histogram.buckets), strict=True)
        samples += [_new(Sample, (bucket_name, bucket, float(count))) for bucket, count in buckets]
        samples.append(Sample(f"{name}_sum", labels, histogram.sum_ns / 1e9))
        samples.append(Sample(f"{name}_count", labels, float(histogram.count)))
    return Family(name, "histogram", tuple(samples))


@lru_cache(maxsize=1024)
def _list_bucket_labels(labels: Labels, bounds_ns: tuple[int, ...]) -> tuple[Labels, ...]:
    bounds = (*(f"{bound_ns / 1e9:g}" for bound_ns in bounds_ns), "+Inf")
    return tuple(tuple(sorted((*labels, ("le", bound)))) for bound in bounds)


def _memory_bytes(watcher: RunRecorder) -> float:
    objects = watcher.objects
    return float(_MEMORY_BYTES + _POD_BYTES * objects.pods)
