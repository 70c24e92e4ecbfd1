"""Small systems written in SimPy, without code of the simulator."""

from collections.abc import Generator, Sequence
from random import Random
from typing import Any

import simpy

from fakes.simulator.parts import Estimate

Steps = Generator[simpy.Event, Any, None]


class SimpyBucket:
    """A token bucket implemented with the generic cell rate algorithm.

    A request conforms if it is not ahead of its theoretical arrival time.
    """

    def __init__(self, env: simpy.Environment, qps: float, burst: int) -> None:
        self._env = env
        self._interval = 1.0 / qps
        self._tolerance = (burst - 1) / qps
        self._theoretical = 0.0

    def take(self) -> Generator[simpy.Event, Any, float]:
        """Wait for a token and return the seconds waited."""
        now = self._env.now
        wait = max(0.0, self._theoretical - self._tolerance - now)
        self._theoretical = max(self._theoretical, now) + self._interval
        if wait > 0.0:
            yield self._env.timeout(wait)
        return wait


def in_batches(samples: Sequence[float], number: int) -> Estimate:
    """Estimate the mean of time-ordered samples by batches, discarding the first batch."""
    size = len(samples) // (number + 1)
    return Estimate.of([sum(samples[i * size : (i + 1) * size]) / size for i in range(1, number + 1)])


def priority_waits(
    servers: int, arrivals: tuple[float, ...], service_seconds: float, customers: int, seed: int
) -> list[list[float]]:
    """Return M/M/c waits per class, in arrival order; class 0 has priority."""
    env, random = simpy.Environment(), Random(seed)
    station = simpy.PriorityResource(env, servers)
    waits: list[list[float]] = [[] for _ in arrivals]

    def customer(rank: int, place: int) -> Steps:
        arrived = env.now
        with station.request(priority=rank) as turn:
            yield turn
            waits[rank][place] = env.now - arrived
            yield env.timeout(random.expovariate(1.0 / service_seconds))

    def source(rank: int, rate: float) -> Steps:
        while True:
            yield env.timeout(random.expovariate(rate))
            waits[rank].append(0.0)
            env.process(customer(rank, len(waits[rank]) - 1))

    for rank, rate in enumerate(arrivals):
        env.process(source(rank, rate))
    env.run(until=customers / sum(arrivals))
    return waits


def bucket_loop(
    callers: int, qps: float, burst: int, other_seconds: float, run_seconds: float, seed: int
) -> Sequence[float]:
    """Return the waits of callers that share a token bucket.

    Each caller pauses for an exponentially distributed time between calls.
    """
    env, random = simpy.Environment(), Random(seed)
    bucket = SimpyBucket(env, qps, burst)
    waits: list[float] = []

    def caller() -> Steps:
        while True:
            waits.append((yield from bucket.take()))
            yield env.timeout(random.expovariate(1.0 / other_seconds))

    for _ in range(callers):
        env.process(caller())
    env.run(until=run_seconds)
    return waits


def first_pass_seconds(
    keys: int, workers: int, posts: int, work_seconds: float, delay_seconds: float, seed: int
) -> float:
    """Return the time to reconcile a burst of keys with sequential POSTs.

    The API server is one FIFO queue, followed by an exponentially distributed delay.
    """
    env, random = simpy.Environment(), Random(seed)
    pool, server = simpy.Resource(env, workers), simpy.Resource(env, 1)

    def reconcile() -> Steps:
        with pool.request() as turn:
            yield turn
            for _ in range(posts):
                with server.request() as place:
                    yield place
                    yield env.timeout(work_seconds)
                yield env.timeout(random.expovariate(1.0 / delay_seconds))

    env.run(until=env.all_of([env.process(reconcile()) for _ in range(keys)]))
    return env.now
