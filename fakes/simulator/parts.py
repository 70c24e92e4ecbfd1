"""Simulator queues and controllers without KubeRay, and means with standard errors."""

import math
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from random import Random

from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.queueing.outcome import SUCCESS, ReconcileOutcome
from advisor.simulator.queueing.rate_limiters import ClientBuckets
from advisor.simulator.world.api_client import Client, Request
from advisor.simulator.world.controller import ControllerResources, Program, SimulatedController
from advisor.simulator.world.virtual_time import CpuQuota, EventLoop, ServerQueue

SECOND_NS = 1_000_000_000
# A correct mean falls outside this once in 16 000 runs. Seeds are fixed, so the tests are deterministic.
STANDARD_ERRORS = 4.0
# The soonest requeue: a closed loop runs the same key over and over.
AGAIN = ReconcileOutcome(requeue_after_ns=1)

Steps = Generator[Request | int, int, ReconcileOutcome]


@dataclass(frozen=True)
class Estimate:
    """A mean of independent samples and its standard error."""

    mean: float
    error: float

    @classmethod
    def of(cls, samples: Sequence[float]) -> "Estimate":
        """Estimate the mean from at least two samples."""
        number = len(samples)
        mean = sum(samples) / number
        return cls(mean, math.sqrt(sum((sample - mean) ** 2 for sample in samples) / (number - 1) / number))

    def agrees(self, other: "float | Estimate", *, within: float) -> bool:
        """Return whether the difference from `other` is within sampling error.

        Args:
            other: an exact value, or another estimate.
            within: the largest allowed tolerance, as a fraction of the mean; a wider one would test nothing.
        """
        exact = other.mean if isinstance(other, Estimate) else other
        error = math.hypot(self.error, other.error) if isinstance(other, Estimate) else self.error
        tolerance = STANDARD_ERRORS * error
        assert tolerance <= within * self.mean, f"{tolerance} is too wide for a mean of {self.mean}"
        return abs(self.mean - exact) <= tolerance


def exponential_ns(random: Random, mean_seconds: float) -> int:
    return round(random.expovariate(1.0 / mean_seconds) * SECOND_NS)


class Parts:
    """An engine, API server, CPU and client to run controllers on.

    Args:
        settings: client rate limits, CPU limit, and the controllers' concurrency and queue.
        world: durations; by default requests take no time.
        seed: the client's random seed.
    """

    def __init__(
        self, settings: OperatorSettings | None = None, world: WorldParameters | None = None, *, seed: int = 1
    ) -> None:
        self.settings = settings or OperatorSettings(qps=-1.0)
        self.world = world or WorldParameters(request_seconds={"POST": 0.0}, server_work_seconds=0.0)
        self.engine = EventLoop()
        self.line = ServerQueue()
        self.cpu = CpuQuota(self.settings.cpu_limit_cores)
        self.client = Client(self.engine, self.line, self.cpu, self.world, Random(seed))
        self.client.start(ClientBuckets(self.settings.qps, self.settings.burst))

    def controller(self, program: Program, *, reconcile_cpu_seconds: float = 0.0) -> SimulatedController:
        """Build a controller and start its workers."""
        cpu_ns = round(reconcile_cpu_seconds * SECOND_NS)
        resources = ControllerResources(self.engine, self.client, self.cpu, self.settings, cpu_ns)
        controller = SimulatedController("test", resources, program)
        controller.start()
        return controller

    def closed_loop(self, steps: Callable[[], Steps], *, reconcile_cpu_seconds: float = 0.0) -> SimulatedController:
        """Build a controller that reconciles one key per worker in a loop."""
        controller = self.controller(lambda _: steps(), reconcile_cpu_seconds=reconcile_cpu_seconds)
        for key in range(self.settings.concurrency):
            controller.wake(f"key-{key}")
        return controller

    def run(self, seconds: float) -> None:
        self.engine.run(self.engine.now_ns + round(seconds * SECOND_NS))


def poisson(
    parts: Parts, controller: SimulatedController, per_second: float, random: Random, *, at_low_priority: bool = False
) -> None:
    """Add distinct keys as a Poisson process, starting now."""

    def arrive(number: int) -> None:
        if at_low_priority:
            controller.add_listed((f"low-{number}",))
        else:
            controller.wake(f"key-{number}")
        parts.engine.at(parts.engine.now_ns + exponential_ns(random, 1.0 / per_second), arrive, number + 1)

    parts.engine.at(parts.engine.now_ns + exponential_ns(random, 1.0 / per_second), arrive, 0)


def serve(next_ns: Callable[[], int]) -> Program:
    """Build a reconcile that takes `next_ns()` and sends no request."""

    def program(_: str) -> Steps:
        yield next_ns()
        return SUCCESS

    return program


def batches(
    parts: Parts, *totals: Callable[[], tuple[float, float]], number: int, seconds: float, warm_up: float
) -> list[Estimate]:
    """Estimate means from nearly independent batches of one long run.

    Args:
        parts: the system to run.
        totals: one function per mean, which returns the cumulative sum and count.
        number: the number of batches.
        seconds: the length of each batch, which must be long enough for independence.
        warm_up: seconds to run before the first batch.
    """
    parts.run(warm_up)
    samples: list[list[float]] = [[] for _ in totals]
    before = [total() for total in totals]
    for _ in range(number):
        parts.run(seconds)
        after = [total() for total in totals]
        for means, (sum_before, count_before), (sum_after, count_after) in zip(samples, before, after, strict=True):
            means.append((sum_after - sum_before) / (count_after - count_before))
        before = after
    return [Estimate.of(means) for means in samples]
