from dataclasses import replace
from random import Random

import pytest

from advisor.simulator.parameters import Faults, WorldParameters
from advisor.simulator.queueing.rate_limiters import ClientBuckets
from advisor.simulator.workload import Workload
from advisor.simulator.world.api_client import MAX_ATTEMPTS, Client, Refusal, Request, Status
from advisor.simulator.world.virtual_time import CpuQuota, EventLoop, ServerQueue
from tests.simulator.worlds import SETTINGS, arrivals, attempts, controller, requests, run, world

MS = 1_000_000


class Caller:
    """Sends a request and records the time and status of the response."""

    def __init__(self, sender: Client, engine: EventLoop, request: Request) -> None:
        self.request = request
        self.answers: list[tuple[int, int]] = []
        self.call = sender.call(request, lambda status: self.answers.append((engine.now_ns, status)))


def client(
    parameters: WorldParameters | None = None, *, qps: float = -1.0, burst: int = 1, cores: float | None = None
) -> tuple[Client, EventLoop]:
    """Return a newly started client and its event loop."""
    engine = EventLoop()
    api_client = Client(
        engine, ServerQueue(), CpuQuota(cores), parameters or world(server_work_seconds=0.001), Random(1)
    )
    api_client.start(ClientBuckets(qps, burst))
    return api_client, engine


def test_request_time_is_server_work_plus_delay() -> None:
    api_client, engine = client()
    caller = Caller(api_client, engine, api_client.request("POST", "Pod"))
    engine.run(20 * MS)
    assert caller.answers == [(11 * MS, Status.OK)]
    assert caller.request.counts.api_ns == 11 * MS


def test_delay_falls_back_from_kind_to_verb_to_post() -> None:
    request_seconds = {"POST": 0.01, "PUT": 0.02, "PUT RayCluster": 0.03}
    api_client, _ = client(WorldParameters(request_seconds=request_seconds))
    delays = [
        api_client.request(*of).delays_ns[0] // MS for of in (("PUT", "RayCluster"), ("PUT", "Pod"), ("DELETE", "Pod"))
    ]
    assert delays == [30, 20, 10]


def test_parallel_requests_queue_only_for_server_work() -> None:
    api_client, engine = client()
    callers = [Caller(api_client, engine, api_client.request("POST", kind)) for kind in ("Pod", "Service", "Event")]
    engine.run(20 * MS)
    assert [caller.answers[0][0] for caller in callers] == [11 * MS, 12 * MS, 13 * MS]


def test_each_kind_has_its_own_bucket() -> None:
    api_client, engine = client(qps=10.0)
    callers = [
        Caller(api_client, engine, api_client.request("POST", kind)) for kind in ("Pod", "Pod", "Service", "Pod/status")
    ]
    engine.run(1000 * MS)
    assert [caller.call.limited_ns // MS for caller in callers] == [0, 100, 0, 200]
    assert callers[1].request.counts.limiter_ns == 100 * MS


def test_delays_are_drawn_from_the_spread() -> None:
    api_client, engine = client(replace(world(server_work_seconds=0.0), request_spread=(0.5, 1.5)))
    request = api_client.request("POST", "Pod")
    callers = [Caller(api_client, engine, request) for _ in range(40)]
    engine.run(1000 * MS)
    assert {caller.answers[0][0] for caller in callers} == {5 * MS, 15 * MS}


def test_request_is_given_up_after_ten_retries_of_429() -> None:
    faults = Faults(throttled_ratio=1.0, retry_after_seconds=1.0)
    api_client, engine = client(world(server_work_seconds=0.001, faults=faults), qps=100.0, burst=MAX_ATTEMPTS)
    caller = Caller(api_client, engine, api_client.request("POST", "Pod"))
    engine.run(60_000 * MS)
    assert caller.answers == [(MAX_ATTEMPTS * 11 * MS + (MAX_ATTEMPTS - 1) * 1000 * MS, Status.TOO_MANY_REQUESTS)]
    counts = caller.request.counts
    assert (counts.requests, counts.attempts) == (1, MAX_ATTEMPTS)


def test_retries_wait_in_the_limiter() -> None:
    faults = Faults(throttled_ratio=1.0, retry_after_seconds=1.0)
    api_client, engine = client(world(server_work_seconds=0.001, faults=faults), qps=0.5, burst=1)
    caller = Caller(api_client, engine, api_client.request("POST", "Pod"))
    engine.run(60_000 * MS)
    (answer,) = caller.answers
    assert caller.call.limited_ns == caller.request.counts.limiter_ns > 9_000 * MS
    assert caller.request.counts.api_ns == answer[0] - caller.call.limited_ns


def test_only_given_kinds_and_period_get_429() -> None:
    faults = Faults(throttled_ratio=1.0, throttled_kinds=("Pod",), from_seconds=1.0, to_seconds=2.0)
    api_client, engine = client(world(server_work_seconds=0.001, faults=faults))
    pod, service = api_client.request("POST", "Pod"), api_client.request("POST", "Service")
    for at_ms in (0, 1000, 2000):
        engine.run(at_ms * MS)
        for request in (pod, service):
            api_client.call(request)
    engine.run(10_000 * MS)
    assert (pod.counts.attempts, pod.counts.requests) == (4, 3)
    assert (service.counts.attempts, service.counts.requests) == (3, 3)


def test_refused_request_gets_its_status_and_is_counted() -> None:
    api_client, engine = client(world(faults=Faults(pod_refused_ratio=1.0)))
    request = api_client.request("POST", "Pod")
    callers = [
        Caller(api_client, engine, request),
        Caller(api_client, engine, api_client.make_refusing_request(request, Refusal(1.0, 403))),
    ]
    engine.run(100 * MS)
    assert [caller.answers[0][1] for caller in callers] == [Status.OK, 403]
    assert request.counts.requests == 2
    assert api_client.requests == [request]


@pytest.mark.parametrize(("cores", "expected_ms"), [(None, 31), (1.0, 31), (0.1, 111)])
def test_reading_a_response_waits_for_cpu_quota(cores: float | None, expected_ms: int) -> None:
    api_client, engine = client(replace(world(server_work_seconds=0.001), request_cpu_seconds=0.020), cores=cores)
    caller = Caller(api_client, engine, api_client.request("POST", "Pod"))
    engine.run(1000 * MS)
    assert caller.answers == [((expected_ms - (cores == 0.1)) * MS, Status.OK)]


def test_restart_refills_buckets_and_keeps_counts() -> None:
    api_client, _ = client(qps=1.0, burst=2)
    request = api_client.request("POST", "Pod")
    for _ in range(2):
        api_client.call(request)
    api_client.start(ClientBuckets(1.0, 2))
    api_client.call(request)
    assert request.counts.limiter_ns == 0
    assert request.counts.attempts == 3


class TestInRuns:
    def test_worker_time_is_sum_of_limiter_server_and_cpu(self) -> None:
        faults = Faults(throttled_ratio=0.3, retry_after_seconds=0.5)
        result = run(
            Workload(arrivals=arrivals(10, 3)),
            replace(SETTINGS, concurrency=3, qps=5.0, burst=2),
            replace(world(faults=faults), request_cpu_seconds=0.001),
        )
        raycluster = controller(result)
        count = sum(raycluster.reconciles.values())
        assert raycluster.reconcile_seconds_mean is not None
        assert sum(raycluster.budget_seconds.values()) == pytest.approx(raycluster.reconcile_seconds_mean * count)
        assert all(raycluster.budget_seconds[part] > 0.0 for part in ("api_server", "client_limiter", "cpu"))
        assert raycluster.budget_seconds["external"] == 0.0
        assert attempts(result, "POST", "Pod") > requests(result, "POST", "Pod") == 40

    def test_throughput_is_bounded_by_qps(self) -> None:
        result = run(Workload(arrivals=arrivals(10, 9)), replace(SETTINGS, concurrency=8, qps=10.0, burst=20))
        assert result.makespan_seconds is not None
        assert result.makespan_seconds > (100 - 20) / 10.0
        assert result.limiter_wait_seconds_mean is not None
        assert result.limiter_wait_seconds_mean > 0.1

    def test_one_worker_has_short_limiter_waits_while_throttled(self) -> None:
        result = run(Workload(arrivals=arrivals(4, 9)), replace(SETTINGS, qps=5.0, burst=1))
        pods = next(request for request in result.requests if request.kind == "Pod")
        assert pods.limiter_seconds / pods.attempts < 0.2
        assert controller(result).budget_seconds["client_limiter"] > 0.8 * (result.makespan_seconds or 0.0)

    def test_limiter_wait_is_none_without_limiter(self) -> None:
        assert run(Workload(arrivals=arrivals(2, 1))).limiter_wait_seconds_mean is None
