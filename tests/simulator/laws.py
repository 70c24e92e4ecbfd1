"""Conservation laws of a simulated run: what enters a queue leaves it or is still there.

`check_laws` may be called at any time, and checks Little's law on samples of the depth; `DepthWatcher` checks it
exactly.
"""

from collections import Counter
from collections.abc import Iterable

from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.pending_keys import PLACE_BLOCKED, PLACE_READY
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.run_result import DepthSample, RunResult
from advisor.simulator.simulation import Simulation
from advisor.simulator.world.api_client import MAX_ATTEMPTS, RequestCounts
from advisor.simulator.world.controller import SimulatedController

_CFS_PERIOD_NS = 100_000_000
# Kinds of request that no worker waits for.
_BACKGROUND = frozenset({"Event", "Lease"})


class DepthWatcher:
    """Steps through a run's events and integrates each queue's depth over time."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation = simulation
        self._areas_ns: Counter[SimulatedController] = Counter()
        simulation.advance(0.0)

    def advance(self, seconds: float) -> None:
        """Run until `seconds` and check Little's law.

        The integral of the depth equals the total wait of all keys, including those still queued.
        """
        simulation, engine, until_ns = self._simulation, self._simulation.engine, round(seconds * 1e9)
        while engine.now_ns < until_ns:
            next_ns = min(engine.heap()[0][0], until_ns)
            for controller in simulation.controllers.values():
                self._areas_ns[controller] += sum(controller.queue.metrics.depth.values()) * (next_ns - engine.now_ns)
            engine.run(next_ns)
        if simulation.operator.is_up:
            for running in simulation.controllers.values():
                assert self._areas_ns[running] == _waits_ns(running, until_ns)


def check_laws(simulation: Simulation) -> None:
    """Assert all conservation laws at the current simulated time."""
    now_ns = simulation.engine.now_ns
    result = simulation.result()
    if simulation.operator.is_up:
        for controller in simulation.controllers.values():
            _check_queue(controller)
            _check_workers(controller, now_ns)
            if not simulation.workload.restarts:
                samples = [sample for sample in result.depth_samples if sample.controller == controller.name]
                _check_samples(controller, samples, now_ns)
    _check_requests(simulation)
    if not simulation.workload.restarts:
        _check_buckets(simulation)
        _check_waiting_for_requests(simulation)
        _check_pods(simulation)
    _check_server(simulation, now_ns)
    _check_cpu(simulation, now_ns)
    _check_result(result)


def _check_queue(controller: SimulatedController) -> None:
    """Adds equal hand-offs plus depth, and no wait is negative."""
    metrics = controller.queue.metrics
    depth = sum(metrics.depth.values())
    assert metrics.adds - metrics.gets == depth == len(_ready_since_ns(controller))
    assert all(depth >= 0 for depth in metrics.depth.values())
    assert sum(level.queue_ns for level in metrics.by_priority.values()) == metrics.queue_duration.sum_ns
    assert metrics.queue_duration.count == metrics.gets
    assert all(level.queue_ns >= 0 for level in metrics.by_priority.values())


def _check_workers(controller: SimulatedController, now_ns: int) -> None:
    """Hand-offs equal finished plus active reconciles; worker time equals its parts."""
    loop, queue = controller.loop, controller.queue
    metrics = loop.metrics
    in_work_ns = [now_ns - work.began_ns for work in loop.in_work.values()]
    assert metrics.active_workers == len(in_work_ns) <= metrics.max_concurrent_reconciles
    assert sum(metrics.reconciles.values()) == metrics.reconcile_time.count
    assert queue.metrics.gets == metrics.reconcile_time.count + len(in_work_ns)
    assert len({work.key for work in loop.in_work.values()}) == len(in_work_ns)
    if len(_ready_since_ns(controller)) > queue.blocked:
        assert metrics.active_workers == metrics.max_concurrent_reconciles, "a worker rests though keys are ready"
    parts = (controller.api_ns, controller.limiter_ns, controller.external_ns, controller.cpu_ns)
    assert min(parts) >= 0
    done_ns = metrics.reconcile_time.sum_ns
    assert done_ns <= sum(parts)
    if not controller.external_ns:
        assert sum(parts) <= done_ns + sum(in_work_ns)
    if not in_work_ns:
        assert sum(parts) == done_ns
    assert done_ns + sum(in_work_ns) <= now_ns * metrics.max_concurrent_reconciles


def _check_samples(controller: SimulatedController, samples: list[DepthSample], now_ns: int) -> None:
    """Little's law from samples: each change of the depth is seen at most one sample late."""
    if len(samples) > 1:
        metrics = controller.queue.metrics
        interval_ns = round((samples[1].at_seconds - samples[0].at_seconds) * 1e9)
        sampled_ns = interval_ns * sum(sum(sample.depth_by_priority.values()) for sample in samples)
        # The last sample may reach beyond now.
        tolerance_ns = interval_ns * (metrics.adds + metrics.gets + sum(metrics.depth.values()) + 1)
        assert abs(sampled_ns - _waits_ns(controller, now_ns)) <= tolerance_ns


def _check_requests(simulation: Simulation) -> None:
    """Every attempt is in flight, finally answered, or rejected with 429."""
    counts = [request.counts for request in simulation.client.requests]
    to_arrive, to_be_answered, to_be_sent_again = _count_in_flight(simulation)
    throttled = _sum_field(counts, "attempts") - to_arrive - to_be_answered - _sum_field(counts, "requests")
    if not simulation.workload.restarts:
        assert throttled >= to_be_sent_again
        if not simulation.world.faults.throttled_ratio:
            assert throttled == 0
        in_flight = to_arrive + to_be_answered + to_be_sent_again
        assert all(count.attempts <= MAX_ATTEMPTS * (count.requests + in_flight) for count in counts)
    assert all(count.requests <= count.attempts for count in counts)
    assert all(count.limiter_ns >= 0 for count in counts)
    assert all(count.api_ns >= 0 for count in counts)


def _check_buckets(simulation: Simulation) -> None:
    """Buckets respect burst and rate; waiting requests make the balance negative."""
    requests = simulation.client.requests
    assert not any(request.counts.limiter_ns for request in requests if request.bucket is None)
    now_ns = simulation.engine.now_ns
    for bucket in {id(request.bucket): request.bucket for request in requests if request.bucket is not None}.values():
        taken = _sum_field([request.counts for request in requests if request.bucket is bucket], "attempts")
        assert taken + bucket.tokens(now_ns) <= bucket.burst + bucket.qps * now_ns / 1e9 + 1e-6


def _check_waiting_for_requests(simulation: Simulation) -> None:
    """With no active reconcile, workers' request waits equal the requests' durations."""
    controllers = simulation.controllers.values()
    if any(controller.loop.in_work for controller in controllers):
        return
    counts = [request.counts for request in simulation.client.requests if request.kind not in _BACKGROUND]
    assert sum(controller.limiter_ns for controller in controllers) == _sum_field(counts, "limiter_ns")
    api_ns = sum(controller.api_ns for controller in controllers)
    assert api_ns <= _sum_field(counts, "api_ns")
    if not simulation.client.cpu_ns:
        assert api_ns == _sum_field(counts, "api_ns")


def _check_server(simulation: Simulation, now_ns: int) -> None:
    """The API server handles requests serially, and each operator request once."""
    attempts = sum(request.counts.attempts for request in simulation.client.requests)
    others = simulation.line.served - (attempts - _count_in_flight(simulation)[0])
    writes = simulation.clusters.pods.writes
    if not simulation.workload.restarts:
        assert others >= writes
        if _is_plain(simulation):
            assert others == writes
    assert simulation.line.busy_ns <= now_ns + max(0, simulation.line.free_ns - now_ns)


def _check_cpu(simulation: Simulation, now_ns: int) -> None:
    """CPU time covers the reconciles and never exceeds the quota."""
    cpu, cores = simulation.cpu, simulation.settings.cpu_limit_cores
    begun = sum(controller.queue.metrics.gets for controller in simulation.controllers.values())
    assert cpu.used_ns >= begun * round(simulation.world.reconcile_seconds * 1e9)
    assert cpu.throttled_ns >= 0
    if cores is None:
        assert cpu.throttled_ns == 0
    else:
        assert cpu.spent_ns(now_ns) <= round(cores * _CFS_PERIOD_NS) * (now_ns // _CFS_PERIOD_NS + 1)


def _check_pods(simulation: Simulation) -> None:
    """Each Pod was requested once, and no group exceeds its desired size."""
    faults = simulation.world.faults
    if not _is_plain(simulation):
        return
    groups = [group for cluster in simulation.clusters.by_key.values() for group in cluster.groups]
    assert all(len(group.pods) <= group.desired for group in groups)
    assert all(len(group.seen) <= len(group.pods) for group in groups)
    if not faults.throttled_ratio and not faults.pod_refused_ratio:
        posts = [
            request.counts for request in simulation.client.requests if (request.verb, request.kind) == ("POST", "Pod")
        ]
        assert _sum_field(posts, "requests") == sum(len(group.pods) for group in groups)
    assert simulation.clusters.pods.started * 2 <= simulation.clusters.pods.writes


def _check_result(result: RunResult) -> None:
    """No time in a result is negative or longer than the run."""
    times = [*result.ready_seconds, *result.scaled_seconds]
    assert all(0.0 <= time <= result.run_seconds for time in times)
    if result.makespan_seconds is not None:
        assert max(result.ready_seconds, default=0.0) <= result.makespan_seconds + 1e-9 <= result.run_seconds + 2e-9
    for controller in result.controllers:
        assert 0.0 <= controller.utilisation <= 1.0 + 1e-9
        assert all(seconds >= 0.0 for seconds in controller.budget_seconds.values())
        assert all(
            0.0 <= seconds <= result.run_seconds for seconds in controller.queue_wait_seconds_by_priority.values()
        )
    assert all(request.limiter_seconds >= 0.0 and request.api_seconds >= 0.0 for request in result.requests)


def _is_plain(simulation: Simulation) -> bool:
    """Return whether the run has only new RayClusters and one operator replica."""
    workload = simulation.workload
    more = (workload.existing, workload.scalings, workload.deletions, workload.writers, workload.restarts)
    only_clusters = all(arrival.kind == "RayCluster" for arrival in workload.arrivals)
    return not any(more) and only_clusters and simulation.settings.replicas == 1


def _count_in_flight(simulation: Simulation) -> tuple[int, int, int]:
    """Count operator requests awaiting arrival, a response, and a retry."""
    found: Counter[str] = Counter()
    for _, _, callback, _ in simulation.engine._heap:
        if getattr(callback, "__self__", None) is simulation.client:
            found[callback.__name__] += 1
    answers = sum(number for name, number in found.items() if name not in ("_arrive", "send"))
    return found["_arrive"], answers, found["send"]


def _waits_ns(controller: SimulatedController, now_ns: int) -> int:
    return controller.queue.metrics.queue_duration.sum_ns + sum(
        now_ns - since_ns for since_ns in _ready_since_ns(controller)
    )


def _ready_since_ns(controller: SimulatedController) -> list[int]:
    """Return when each ready key became ready, including blocked keys."""
    queue = controller.queue
    if isinstance(queue, ClassicQueue):
        return list(queue._ready_since_ns.values())
    assert isinstance(queue, PriorityQueue)
    places = (PLACE_READY, PLACE_BLOCKED)
    return [record.ready_since_ns for record in queue._pending.values() if record.place in places]


def _sum_field(counts: Iterable[RequestCounts], name: str) -> int:
    return sum(int(getattr(count, name)) for count in counts)
