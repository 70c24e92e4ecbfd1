from functools import partial
from random import Random

import pytest

from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.simulator.world.controller import SimulatedController
from fakes.simulator.parts import SECOND_NS, Estimate, Parts, batches, exponential_ns, poisson, serve
from tests.simulator.oracles.closed_forms import erlang_c, md1_wait_seconds, mmc_wait_by_class_seconds, mmc_wait_seconds

SERVICE_SECONDS = 0.1
SERVICE_NS = round(SERVICE_SECONDS * SECOND_NS)
# At the loads below, a batch lasts about thirty times the queue's correlation time.
BATCHES = 24
PER_BATCH = 1200


def mmc(workers: int, load: float, queue: QueueKind = QueueKind.PRIORITY) -> tuple[Parts, SimulatedController, float]:
    """Build an M/M/c system; also return the batch length in seconds."""
    random = Random(f"{workers} {load}")
    arrivals = load * workers / SERVICE_SECONDS
    parts = Parts(OperatorSettings(concurrency=workers, qps=-1.0, queue=queue))
    controller = parts.controller(serve(lambda: exponential_ns(random, SERVICE_SECONDS)))
    poisson(parts, controller, arrivals, random)
    return parts, controller, PER_BATCH / arrivals


def wait_totals(controller: SimulatedController) -> tuple[float, float]:
    """Return the total queue wait in seconds and the number of hand-offs."""
    metrics = controller.queue.metrics
    return metrics.queue_duration.sum_ns / SECOND_NS, float(metrics.gets)


def wait_totals_at(controller: SimulatedController, priority: int) -> tuple[float, float]:
    """Return queue wait in seconds and hand-offs for one priority."""
    counters = controller.queue.metrics.at(priority)
    return counters.queue_ns / SECOND_NS, float(counters.gets)


def delayed_totals(controller: SimulatedController) -> tuple[float, float]:
    """Count the hand-offs that waited, and all hand-offs."""
    durations = controller.queue.metrics.queue_duration
    return float(durations.count - durations.buckets[0]), float(durations.count)


def busy_totals(parts: Parts, controller: SimulatedController) -> tuple[float, float]:
    """Return worker seconds in finished reconciles, and total worker seconds."""
    worker_ns = parts.engine.now_ns * controller.loop.metrics.max_concurrent_reconciles
    return controller.loop.metrics.reconcile_time.sum_ns / SECOND_NS, worker_ns / SECOND_NS


@pytest.mark.parametrize(
    ("queue", "workers", "load"),
    [(QueueKind.PRIORITY, 4, 0.6), (QueueKind.CLASSIC, 1, 0.6)],
)
@pytest.mark.long
def test_queue_wait_matches_mmc(queue: QueueKind, workers: int, load: float) -> None:
    parts, controller, length = mmc(workers, load, queue)
    [wait] = batches(parts, partial(wait_totals, controller), number=BATCHES, seconds=length, warm_up=length)
    assert wait.agrees(mmc_wait_seconds(workers, load * workers / SERVICE_SECONDS, SERVICE_SECONDS), within=0.3)


@pytest.mark.long
def test_share_of_waiting_keys_matches_erlang_c() -> None:
    workers, load = 8, 0.7
    parts, controller, length = mmc(workers, load)
    [share, utilisation] = batches(
        parts,
        partial(delayed_totals, controller),
        partial(busy_totals, parts, controller),
        number=BATCHES,
        seconds=length,
        warm_up=length,
    )
    assert share.agrees(erlang_c(workers, load * workers), within=0.2)
    assert utilisation.agrees(load, within=0.06)


@pytest.mark.long
def test_waits_by_priority_match_cobham_formula() -> None:
    workers, arrivals, random = 3, (8.0, 11.0), Random(9)
    parts = Parts(OperatorSettings(concurrency=workers, qps=-1.0))
    controller = parts.controller(serve(lambda: exponential_ns(random, SERVICE_SECONDS)))
    for rate, is_low in zip(arrivals, (False, True), strict=True):
        poisson(parts, controller, rate, random, at_low_priority=is_low)
    length = PER_BATCH / sum(arrivals)
    totals = [partial(wait_totals_at, controller, priority) for priority in (0, -100)]
    waits = batches(parts, *totals, number=BATCHES, seconds=length, warm_up=length)
    expected = mmc_wait_by_class_seconds(workers, arrivals, SERVICE_SECONDS)
    assert all(found.agrees(exact, within=0.3) for found, exact in zip(waits, expected, strict=True)), (waits, expected)


@pytest.mark.long
def test_queue_wait_matches_md1() -> None:
    load = 0.6
    random, arrivals = Random(3), load / SERVICE_SECONDS
    parts = Parts(OperatorSettings(qps=-1.0))
    controller = parts.controller(serve(lambda: SERVICE_NS))
    poisson(parts, controller, arrivals, random)
    length = PER_BATCH / arrivals
    [wait] = batches(parts, partial(wait_totals, controller), number=BATCHES, seconds=length, warm_up=length)
    assert wait.agrees(md1_wait_seconds(arrivals, SERVICE_SECONDS), within=0.25)


def test_delayed_key_does_not_wait_with_idle_workers() -> None:
    parts = Parts()
    controller = parts.controller(serve(lambda: SERVICE_NS))
    controller.add_after(2 * SECOND_NS, "key")
    parts.run(10.0)
    assert controller.loop.metrics.reconcile_time.count == 1
    assert controller.queue.metrics.queue_duration.sum_ns == 0


def test_too_wide_estimate_fails_the_comparison() -> None:
    with pytest.raises(AssertionError, match="too wide"):
        Estimate.of([1.0, 3.0]).agrees(2.0, within=0.1)
