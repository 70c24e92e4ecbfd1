from dataclasses import replace
from itertools import pairwise
from random import Random
from typing import TYPE_CHECKING

import pytest

from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.simulator.queueing.outcome import ReconcileOutcome
from advisor.simulator.queueing.rate_limiters import ClientBuckets
from advisor.simulator.world.api_client import Client, Request
from advisor.simulator.world.controller import FAILED, GONE, ControllerResources, Reconcile, SimulatedController
from advisor.simulator.world.virtual_time import CpuQuota, EventLoop, ServerQueue
from tests.simulator.worlds import SETTINGS, world

if TYPE_CHECKING:
    from collections.abc import Iterator

MS = 1_000_000
QUEUES = pytest.mark.parametrize("queue", list(QueueKind))


class Bench:
    """A controller whose reconciles send one request and return the next of `outcomes`."""

    def __init__(
        self, settings: OperatorSettings = SETTINGS, *, cores: float | None = None, reconcile_ms: int = 1
    ) -> None:
        self.engine = EventLoop()
        cpu = CpuQuota(cores)
        self.client = Client(self.engine, ServerQueue(), cpu, world(server_work_seconds=0.001), Random(1))
        self.client.start(ClientBuckets(settings.qps, settings.burst))
        self.request: Request | int = self.client.request("POST", "Pod")
        self.outcomes: Iterator[ReconcileOutcome] = iter(())
        self.runs: list[tuple[int, str]] = []
        resources = ControllerResources(self.engine, self.client, cpu, settings, reconcile_ms * MS)
        self.controller = SimulatedController("bench", resources, self.program)

    def program(self, key: str) -> Reconcile:
        self.runs.append((self.engine.now_ns // MS, key))
        yield self.request
        return next(self.outcomes, GONE)

    def wake(self, *keys: str) -> None:
        for key in keys:
            self.controller.wake(key)

    def run(self, until_ms: int) -> list[tuple[int, str]]:
        """Run until `until_ms`; return (millisecond of cache read, key) per reconcile."""
        self.engine.run(until_ms * MS)
        return self.runs


@QUEUES
def test_one_worker_reconciles_keys_in_order(queue: QueueKind) -> None:
    bench = Bench(replace(SETTINGS, queue=queue))
    bench.controller.start()
    bench.wake("a", "b")
    assert bench.run(100) == [(1, "a"), (13, "b")]
    assert bench.controller.api_ns == 2 * 11 * MS
    assert bench.controller.cpu_ns == 2 * MS


@QUEUES
def test_workers_run_in_parallel_but_not_on_one_key(queue: QueueKind) -> None:
    bench = Bench(replace(SETTINGS, queue=queue, concurrency=3))
    bench.controller.start()
    bench.wake("a", "b")
    bench.run(5)
    bench.wake("a", "a")
    assert bench.run(100) == [(1, "a"), (1, "b"), (13, "a")]


@QUEUES
def test_requeue_after_runs_key_at_exact_time(queue: QueueKind) -> None:
    bench = Bench(replace(SETTINGS, queue=queue))
    bench.outcomes = iter((ReconcileOutcome(requeue_after_ns=50 * MS),))
    bench.controller.start()
    bench.wake("a")
    assert bench.run(1000) == [(1, "a"), (12 + 50 + 1, "a")]


@QUEUES
def test_backoff_doubles_and_resets_on_success(queue: QueueKind) -> None:
    bench = Bench(replace(SETTINGS, queue=queue))
    bench.outcomes = iter((FAILED, FAILED, FAILED, GONE, FAILED))
    bench.controller.start()
    bench.wake("a")
    bench.run(400)
    bench.wake("a")
    starts = [at for at, _ in bench.run(1000)]
    assert [later - former - 12 for former, later in pairwise(starts)][:3] == [5, 10, 20]
    assert starts[5] - starts[4] - 12 == 5


def test_classic_queue_limits_retries_to_ten_per_second() -> None:
    counts = {}
    for queue in QueueKind:
        bench = Bench(replace(SETTINGS, queue=queue, concurrency=50))
        bench.outcomes = iter([FAILED] * 10_000)
        bench.controller.start()
        bench.wake(*(f"k{number}" for number in range(100)))
        counts[queue] = len(bench.run(10_000))
    assert counts[QueueKind.CLASSIC] == pytest.approx(100 + 100 + 10 * 10, abs=10)
    assert counts[QueueKind.PRIORITY] > 900


def test_external_call_holds_worker_without_api_request() -> None:
    bench = Bench()
    bench.request = 70 * MS
    bench.controller.start()
    bench.wake("a", "b")
    assert bench.run(1000) == [(1, "a"), (72, "b")]
    assert bench.controller.external_ns == 140 * MS
    assert bench.client.requests[0].counts.attempts == 0


def test_cpu_quota_delays_reconciles() -> None:
    bench = Bench(replace(SETTINGS, concurrency=4), cores=0.1, reconcile_ms=10)
    bench.controller.start()
    bench.wake("a", "b", "c")
    assert [at for at, _ in bench.run(1000)] == [10, 110, 210]
    assert bench.controller.cpu_ns == 330 * MS


def test_stopped_controller_takes_no_key_and_loses_running_work() -> None:
    bench = Bench()
    bench.controller.start()
    bench.wake("a", "b")
    bench.run(5)
    bench.controller.stop()
    bench.engine.drop((bench.controller, bench.client))
    bench.wake("c")
    assert bench.run(1000) == [(1, "a")]
    assert bench.controller.lost_ns == 5 * MS
    assert bench.controller.loop.metrics.active_workers == 0


def test_new_event_overtakes_initial_list() -> None:
    bench = Bench()
    bench.controller.add_listed(["a", "b", "c"])
    bench.controller.start()
    bench.wake("d")
    assert [key for _, key in bench.run(1000)] == ["a", "d", "b", "c"]


def test_delayed_keys_run_at_their_deadlines() -> None:
    bench = Bench()
    bench.controller.start()
    bench.controller.add_after(300 * MS, "late")
    bench.controller.add_after(100 * MS, "soon")
    assert bench.run(1000) == [(101, "soon"), (301, "late")]


class TestReading:
    def make_resources(self) -> ControllerResources:
        """Build resources for 10 ms reconciles that read the cache after 1 ms."""
        engine, cpu = EventLoop(), CpuQuota(None)
        client = Client(engine, ServerQueue(), cpu, world(), Random(1))
        client.start(ClientBuckets(SETTINGS.qps, SETTINGS.burst))
        return ControllerResources(engine, client, cpu, SETTINGS, 10 * MS, 1 * MS)

    def test_cache_is_read_before_the_cpu_time_ends(self) -> None:
        seen: list[tuple[int, str]] = []
        resources, cache = self.make_resources(), ["old"]

        def program(key: str) -> Reconcile:
            seen.append((resources.engine.now_ns, cache[-1]))
            yield 5 * MS
            seen.append((resources.engine.now_ns, key))
            return GONE

        controller = SimulatedController("a", resources, program)
        controller.start()
        controller.wake("k")
        resources.engine.at(2 * MS, cache.append, "new")
        resources.engine.run(1000 * MS)
        assert seen == [(1 * MS, "old"), (15 * MS, "k")]
        assert (controller.cpu_ns, controller.external_ns) == (10 * MS, 5 * MS)

    def test_reconcile_without_steps_takes_its_cpu_time(self) -> None:
        resources = self.make_resources()

        def program(_key: str) -> Reconcile:
            yield from ()
            return GONE

        controller = SimulatedController("a", resources, program)
        controller.start()
        controller.wake("k")
        resources.engine.run(1000 * MS)
        assert controller.loop.metrics.reconcile_time.sum_ns == 10 * MS
