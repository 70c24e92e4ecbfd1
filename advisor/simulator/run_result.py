"""The result of a run, computed from the counters of controllers and client."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from advisor.model.incident import Objective, Request
from advisor.model.signal import divide
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.world.api_client import Client, RequestCounts
from advisor.simulator.world.controller import SimulatedController


@dataclass(frozen=True, slots=True)
class DepthSample:
    """Backlog of a controller by priority at one time, and its busy workers."""

    at_seconds: float
    controller: str
    depth_by_priority: dict[str, int]
    active_workers: int


@dataclass(frozen=True, slots=True)
class ControllerResult:
    """One controller over the whole run."""

    controller: str
    reconciles: dict[str, int]
    queue_wait_seconds_mean: float | None  # mean queue wait; None if no key left the queue
    queue_wait_seconds_by_priority: dict[str, float]
    reconcile_seconds_mean: float | None
    utilisation: float  # busy worker time / (workers * run time)
    budget_seconds: dict[str, float]  # busy worker time by cause: api_server, client_limiter, cpu, external
    adds: int  # keys that became ready
    deduplicated_adds: int  # adds of keys that were ready already


@dataclass(frozen=True, slots=True)
class RequestResult:
    """Requests of one verb on one kind."""

    verb: str
    kind: str
    requests: int
    attempts: int  # requests sent, retries after status 429 included
    limiter_seconds: float
    api_seconds: float


@dataclass(frozen=True, slots=True)
class RunResult:
    """The result of a run."""

    settings: OperatorSettings
    run_seconds: float
    # Time from the first arrival or scaling until all are complete; None if one is not, or without any.
    makespan_seconds: float | None
    ready_seconds: tuple[float, ...]  # time from arrival to ready of each object that became ready, in that order
    controllers: tuple[ControllerResult, ...]
    requests: tuple[RequestResult, ...]
    server_requests: int  # requests that the API server handled, those of other clients included
    pod_running_seconds_mean: float | None  # mean time of Pods from bound to running; None if none got there
    conflicts: int  # writes of RayClusters, RayJobs and RayServices refused because the object had changed
    cpu_seconds: float
    cpu_throttled_seconds: float  # total wait for the CPU quota
    depth_samples: tuple[DepthSample, ...]
    events: int
    scaled_seconds: tuple[float, ...] = ()  # time from each scaling until the status has all workers running
    user_requests: tuple[Request, ...] = ()  # what users asked of the operator, finished or not; in seconds of the run

    @property
    def delay_seconds(self) -> tuple[float, ...]:
        """The operator delay of each of `user_requests`; that of an unfinished one counts up to the end of the run."""
        return tuple(request.get_delay_seconds(self.run_seconds) for request in self.user_requests)

    @property
    def delay_seconds_mean(self) -> float | None:
        """Mean operator delay; None without requests."""
        return divide(sum(self.delay_seconds), len(self.user_requests))

    def get_met_ratio(self, objective: Objective) -> float | None:
        """Return the share of users' requests that were in time; None without requests."""
        late_count = sum(objective.is_late(request, self.run_seconds) for request in self.user_requests)
        return divide(len(self.user_requests) - late_count, len(self.user_requests))

    @property
    def ready_seconds_mean(self) -> float | None:
        """Mean over the arrivals that became ready."""
        return sum(self.ready_seconds) / len(self.ready_seconds) if self.ready_seconds else None

    @property
    def limiter_wait_seconds_mean(self) -> float | None:
        """Mean over all requests; None without requests or without a limiter."""
        if self.settings.qps < 0:
            return None
        requests = sum(request.attempts for request in self.requests)
        return sum(request.limiter_seconds for request in self.requests) / requests if requests else None

    @property
    def request_seconds_mean(self) -> float | None:
        """Mean time of a request with the API server, without the limiter."""
        return divide(sum(request.api_seconds for request in self.requests), self.request_count)

    @property
    def request_count(self) -> int:
        """Completed requests of the operator."""
        return sum(request.requests for request in self.requests)

    def busy_worker_seconds(self, name: str) -> float:
        """Return the busy time of a controller with `--reconcile-concurrency` workers; 0 if it did not run."""
        result = self.controller(name)
        return 0.0 if result is None else result.utilisation * self.settings.concurrency * self.run_seconds

    def waiting_key_seconds(self, name: str) -> float:
        """Return the total queue wait of a controller's reconciles; 0 if it did not run."""
        return self.get_queue_wait_seconds(name) * self.count_reconciles(name)

    def get_queue_wait_seconds(self, name: str) -> float:
        """Return the mean queue wait of a controller; 0 if it did not run."""
        result = self.controller(name)
        return 0.0 if result is None else result.queue_wait_seconds_mean or 0.0

    def count_reconciles(self, name: str) -> int:
        """Return the ended reconciles of a controller; 0 if it did not run."""
        result = self.controller(name)
        return 0 if result is None else sum(result.reconciles.values())

    def controller(self, name: str) -> ControllerResult | None:
        """Return the result of a controller, None if it did not run."""
        return next((controller for controller in self.controllers if controller.controller == name), None)


def controller_result(name: str, processes: Sequence[SimulatedController], now_ns: int) -> ControllerResult:
    """Sum up a controller over all operator processes."""
    loops = [process.loop.metrics for process in processes]
    queues = [process.queue.metrics for process in processes]
    durations = _sum(loop.reconcile_time for loop in loops)
    waits = _sum(queue.queue_duration for queue in queues)
    in_work_ns = sum(
        process.lost_ns + sum(now_ns - work.began_ns for work in process.loop.in_work.values()) for process in processes
    )
    worker_ns = now_ns * loops[-1].max_concurrent_reconciles
    return ControllerResult(
        controller=name,
        reconciles={result.value: sum(loop.reconciles[result] for loop in loops) for result in loops[-1].reconciles},
        queue_wait_seconds_mean=waits.mean_seconds(),
        queue_wait_seconds_by_priority=_waits_by_priority(processes),
        reconcile_seconds_mean=durations.mean_seconds(),
        utilisation=(durations.sum_ns + in_work_ns) / worker_ns if worker_ns else 0.0,
        budget_seconds={
            "api_server": sum(process.api_ns for process in processes) / 1e9,
            "client_limiter": sum(process.limiter_ns for process in processes) / 1e9,
            "cpu": sum(process.cpu_ns for process in processes) / 1e9,
            "external": sum(process.external_ns for process in processes) / 1e9,
        },
        adds=sum(queue.adds for queue in queues),
        deduplicated_adds=sum(queue.deduplicated_adds for queue in queues),
    )


def request_results(client: Client) -> tuple[RequestResult, ...]:
    """Sum up the operator's requests by verb and kind, in order of first use."""
    groups: dict[tuple[str, str], list[RequestCounts]] = {}
    for request in client.requests:
        if request.counts.attempts:
            groups.setdefault((request.verb, request.kind), []).append(request.counts)
    return tuple(
        RequestResult(
            verb=verb,
            kind=kind,
            requests=sum(counts.requests for counts in group),
            attempts=sum(counts.attempts for counts in group),
            limiter_seconds=sum(counts.limiter_ns / 1e9 for counts in group),
            api_seconds=sum(counts.api_ns / 1e9 for counts in group),
        )
        for (verb, kind), group in groups.items()
    )


def _sum(histograms: Iterable[DurationHistogram]) -> DurationHistogram:
    first, *others = histograms
    total = DurationHistogram(first.bounds_ns)
    for histogram in (first, *others):
        total.sum_ns += histogram.sum_ns
        total.buckets = [a + b for a, b in zip(total.buckets, histogram.buckets, strict=True)]
    return total


def _waits_by_priority(processes: Sequence[SimulatedController]) -> dict[str, float]:
    sums: dict[str, tuple[int, int]] = {}
    for process in processes:
        for label, counters in process.queue.metrics.by_priority.items():
            queue_ns, gets = sums.get(str(label), (0, 0))
            sums[str(label)] = (queue_ns + counters.queue_ns, gets + counters.gets)
    return {label: queue_ns / gets / 1e9 for label, (queue_ns, gets) in sums.items() if gets}
