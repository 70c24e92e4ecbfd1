"""Seeded loads, with the operator and the API server that they meet. The simulator and the lab run the same draws."""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from random import Random
from typing import Final

from advisor.service.demo.ordinary_life import Rates
from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.simulator.workload import Arrival, Existing, Restart, Scaling, Workload, Writer
from benchmarks.regret.admission import PriorityLevel, Webhook

_FIXED_WRITES: Final = 4
"""Writes of a new cluster besides its worker Pods: Service, head Pod and two statuses."""


@dataclass(frozen=True, slots=True)
class Size:
    """Bounds of a load, by what can run it."""

    pods: int
    seconds: float
    polled: int  # RayJobs or RayServices at the same time
    polls: int


SIMULATED: Final = Size(pods=4000, seconds=3 * 3600.0, polled=150, polls=15_000)
SMALL: Final = Size(pods=200, seconds=20.0, polled=30, polls=1000)
"""For the lab, and for a quick sample."""


@dataclass(frozen=True, slots=True)
class Server:
    """What the operator's requests meet."""

    write_seconds: float
    writes_per_second: float
    refused_ratio: float
    dashboard_seconds: float
    pod_start_seconds: float
    cpu_factor: float  # CPU time, as a multiple of that in the lab


@dataclass(frozen=True, slots=True)
class DrawnLoad:
    """One draw. The workload begins at time 0."""

    seed: int
    shape: str
    workload: Workload
    settings: OperatorSettings
    server: Server
    observed_share: float  # below 1 the report is made while the load goes on
    life: Rates | None = None  # the ordinary life beside it; None for an otherwise empty cluster
    admission: Webhook | PriorityLevel | None = None
    outage_seconds: tuple[float, float] = (0.0, 0.0)  # of its webhook, from the begin of the load

    @property
    def name(self) -> str:
        """Seed and shape."""
        return f"{self.seed}-{self.shape}"

    @property
    def polled(self) -> list[str]:
        """The controllers that poll dashboards."""
        objects: tuple[Arrival | Existing, ...] = (*self.workload.arrivals, *self.workload.existing)
        return sorted({item.kind.lower() for item in objects} - {"raycluster"})


class _Shapes:
    """Draws the shapes of load."""

    def __init__(self, random: Random, size: Size, server: Server) -> None:
        self._random = random
        self._size = size
        self._server = server

    def burst(self) -> Workload:
        """Many clusters within seconds."""
        workers = self._draw_workers()
        count = min(round(draw_log(self._random, 20, 800)), self._size.pods // (workers + 1))
        seconds = self._random.choice((0.0, 2.0, 10.0))
        return Workload(arrivals=make_arrivals("burst", self._draw_times(count, seconds), workers))

    def trickle(self, low: float = 0.5, high: float = 8.0) -> Workload:
        """Clusters at random times, which keep between `low` and `high` workers busy."""
        workers = self._draw_workers()
        rate = self._draw_rate(workers, low, high)
        seconds = min(self._draw_seconds(), self._size.pods / (workers + 1) / rate)
        return Workload(
            arrivals=make_arrivals("trickle", self._draw_times(math.ceil(rate * seconds), seconds), workers),
            existing=self._draw_existing(5, 150),
        )

    def wave(self) -> Workload:
        """A rate that rises to a peak and falls, within hours of few arrivals."""
        workers, seconds = self._draw_workers(), self._size.seconds * self._random.uniform(0.3, 1.0)
        count = round(self._size.pods * self._random.uniform(0.3, 0.8) / (workers + 1))
        width = min(seconds / 6.0, count / self._draw_rate(workers, 1.0, 8.0) / math.sqrt(math.tau))
        peak = [min(seconds, max(0.0, self._random.gauss(seconds / 2.0, width))) for _ in range(count)]
        return Workload(arrivals=make_arrivals("wave", sorted(peak + self._draw_times(count // 5, seconds)), workers))

    def scale_ups(self) -> Workload:
        """Autoscalers add workers to running clusters."""
        workers = 2 * self._draw_workers()
        count = min(round(draw_log(self._random, 10, 200)), self._size.pods // (workers + 2))
        existing = tuple(Existing(f"team/scaled-{index}", 1) for index in range(count))
        times = self._draw_times(count, min(self._size.seconds, count / self._draw_rate(workers, 1.0, 50.0)))
        scalings = (Scaling(time, cluster.key, 1 + workers) for time, cluster in zip(times, existing, strict=True))
        return Workload(existing=existing, scalings=tuple(scalings))

    def huge(self) -> Workload:
        """One huge cluster beside small ones."""
        workers = min(round(draw_log(self._random, 100, 1500)), 2 * self._size.pods // 3)
        seconds = min(self._size.seconds, workers * max(self._server.write_seconds, 0.01))
        small = make_arrivals(
            "small", self._draw_times(self._random.randint(8, 30), seconds), self._random.randint(1, 2)
        )
        return Workload(arrivals=(Arrival(0.0, "team/huge", workers), *small))

    def jobs(self) -> Workload:
        """RayJobs that come all at the same time and run on, or that come and go."""
        count, seconds = self._draw_polled(3.0)
        run_seconds = self._random.choice((seconds, seconds, seconds / 3.0))
        times = [0.0] * count if run_seconds == seconds else self._draw_times(3 * count, seconds)
        jobs = (replace(job, kind="RayJob", run_seconds=run_seconds) for job in make_arrivals("job", times, 1))
        return Workload(arrivals=tuple(jobs), duration_seconds=seconds)

    def services(self) -> Workload:
        """RayServices that are new or have been running."""
        count, seconds = self._draw_polled(2.0)
        new = tuple(replace(item, kind="RayService") for item in make_arrivals("service", [0.0] * (count // 2 + 1), 1))
        if self._random.random() < 0.5:
            return Workload(arrivals=new, duration_seconds=seconds)
        return Workload(existing=tuple(Existing(item.key, 1, kind=item.kind) for item in new), duration_seconds=seconds)

    def hot_key(self) -> Workload:
        """Another client keeps writing one cluster, beside a light load."""
        light = self.quiet()
        seconds = min(600.0, light.arrivals[-1].at_seconds + 10.0)
        writer = Writer((light.existing[0].key,), draw_log(self._random, 5, 30), 0.0, seconds)
        return replace(light, writers=(writer,))

    def resync(self) -> Workload:
        """A restart, after which all clusters are reconciled together again every five minutes."""
        seconds = min(self._size.seconds, self._random.uniform(120.0, 1500.0))
        return Workload(existing=self._draw_existing(100, 1500), restarts=(Restart(0.0),), duration_seconds=seconds)

    def mixture(self) -> Workload:
        """Two shapes at the same time."""
        half = replace(self._size, pods=self._size.pods // 2, seconds=min(self._size.seconds, 600.0))
        shapes = _Shapes(self._random, half, self._server)
        first = self._random.choice((shapes.burst, shapes.scale_ups, shapes.huge))()
        second = self._random.choice((shapes.trickle, shapes.jobs, shapes.services, shapes.hot_key, shapes.resync))()
        return replace(
            second,
            existing=(*first.existing, *second.existing),
            arrivals=tuple(sorted((*first.arrivals, *second.arrivals), key=lambda arrival: arrival.at_seconds)),
            scalings=first.scalings,
        )

    def quiet(self) -> Workload:
        """A load for which one worker is mostly idle."""
        return self.trickle(0.02, 0.3)

    def sweep(self) -> Workload:
        """RayJobs that a script submits within seconds. By their name, their Pods take 10 to 70 s to start."""
        count = round(draw_log(self._random, min(30, self._size.polled // 2), self._size.polled))
        times = self._draw_times(count, self._random.choice((2.0, 10.0, 30.0)))
        run_seconds = min(self._size.seconds, self._random.uniform(60.0, 180.0))
        jobs = make_arrivals("sweep", times, self._random.choice((1, 2, 4)))
        return Workload(arrivals=tuple(replace(job, kind="RayJob", run_seconds=run_seconds) for job in jobs))

    def large_clusters(self) -> Workload:
        """Large clusters within seconds. If they share a saturated API server, all of them are late."""
        workers = min(self._random.choice((16, 24, 40)), self._size.pods // 20)
        count = min(self._random.randint(16, 48), self._size.pods // (workers + 1))
        return Workload(
            arrivals=make_arrivals("large", self._draw_times(count, self._random.choice((0.0, 10.0))), workers)
        )

    def _draw_workers(self) -> int:
        return self._random.choice((1, 2, 3, 5, 8, 16))

    def _draw_seconds(self) -> float:
        return min(self._size.seconds, draw_log(self._random, 60.0, 7200.0))

    def _draw_rate(self, workers: int, low: float, high: float) -> float:
        return draw_log(self._random, low, high) / ((workers + _FIXED_WRITES) * self._server.write_seconds)

    def _draw_times(self, count: int, seconds: float) -> list[float]:
        return sorted(self._random.uniform(0.0, seconds) for _ in range(count))

    def _draw_existing(self, low: int, high: int) -> tuple[Existing, ...]:
        count = min(round(draw_log(self._random, low, high)), self._size.pods // 4)
        return tuple(Existing(f"team/old-{index}", 1) for index in range(count))

    def _draw_polled(self, poll_seconds: float) -> tuple[int, float]:
        count = round(draw_log(self._random, 15, self._size.polled))
        return count, min(self._draw_seconds(), self._size.polls * poll_seconds / count)


SHAPES: Final[Mapping[str, Callable[[_Shapes], Workload]]] = {
    "burst": _Shapes.burst,
    "trickle": _Shapes.trickle,
    "wave": _Shapes.wave,
    "scale-ups": _Shapes.scale_ups,
    "huge": _Shapes.huge,
    "jobs": _Shapes.jobs,
    "services": _Shapes.services,
    "hot-key": _Shapes.hot_key,
    "resync": _Shapes.resync,
    "mixture": _Shapes.mixture,
    "quiet": _Shapes.quiet,
    "second-mixture": _Shapes.mixture,
}
"""Consecutive seeds take the shapes in turn."""


def draw_load(seed: int, size: Size = SIMULATED) -> DrawnLoad:
    """Draw a load, and the settings and the server that it meets."""
    random = Random(seed)
    write_seconds = draw_log(random, 0.008, 0.15)
    server = Server(
        write_seconds=write_seconds,
        writes_per_second=max(2.0 / write_seconds, draw_log(random, 150.0, 3000.0)),
        refused_ratio=draw_log(random, 0.002, 0.03) if random.random() < 0.15 else 0.0,
        dashboard_seconds=draw_log(random, 0.02, 1.0),
        pod_start_seconds=random.choice((0.05, draw_log(random, 1.0, 40.0))),
        cpu_factor=draw_log(random, 0.5, 2.0),
    )
    settings = _draw_settings(random)
    shape = list(SHAPES)[seed % len(SHAPES)]
    workload = SHAPES[shape](_Shapes(random, size, server))
    observed_share = 0.7 if random.random() < 0.2 else 1.0
    return DrawnLoad(seed, shape.removeprefix("second-"), workload, settings, server, observed_share)


_WEAK_SERVER_SHAPES: Final = {"weak-large": _Shapes.large_clusters, "weak-scale-ups": _Shapes.scale_ups}
PLATFORM_SHAPES: Final = (*SHAPES, "sweep", *_WEAK_SERVER_SHAPES)
"""The shapes of `draw_platform`, which consecutive seeds take in turn."""
_LIFE: Final = Rates()
"""That of the demo: 144 jobs and 90 scalings an hour."""


def draw_platform(seed: int, size: Size = SIMULATED) -> DrawnLoad:
    """Draw a load beside the ordinary life of a platform.

    Two shapes meet a weak API server, which generous settings overload. Its administrator has already given the
    operator a few workers and some CPU, and may have lowered its QPS.
    """
    turn, place = divmod(seed, len(PLATFORM_SHAPES))
    load = replace(draw_load(turn * len(SHAPES) + place % len(SHAPES), size), seed=seed, life=_LIFE)
    if place < len(SHAPES):
        return load
    shape = PLATFORM_SHAPES[place]
    random = Random(f"{shape}-{seed}")
    server, settings = replace(load.server, pod_start_seconds=0.05), _draw_settings(random)
    if shape == "sweep":
        workload = _Shapes(random, size, server).sweep()
    else:
        # The lab's server, on two cores that it shares, handles about 170 writes a second.
        server = replace(
            server, write_seconds=draw_log(random, 0.03, 0.08), writes_per_second=draw_log(random, 40.0, 100.0)
        )
        qps = random.choice((20.0, 50.0, 100.0))
        settings = replace(
            settings,
            concurrency=random.choice((2, 4, 8)),
            qps=qps,
            burst=round(2.0 * qps),
            cpu_limit_cores=random.choice((0.5, 1.0)),
        )
        workload = _WEAK_SERVER_SHAPES[shape](_Shapes(random, replace(size, pods=min(size.pods, 1500)), server))
    return replace(load, shape=shape, workload=workload, settings=settings, server=server)


def draw_trial(seed: int, size: Size = SIMULATED) -> DrawnLoad:
    """Draw a platform; a quarter have a webhook of limited capacity, and an eighth a priority level with few seats."""
    random = Random(f"admission-{seed}")
    kind = random.choices((Webhook, PriorityLevel, None), (2, 1, 5))[0]
    if kind is None:
        return draw_platform(seed, size)
    # Fewer Pods get through, so that no settings could fix most loads of the full size.
    load = draw_platform(seed, replace(size, pods=min(size.pods, 800)))
    seats = random.choice((2, 3, 4))
    if kind is Webhook:
        return replace(load, admission=Webhook(seats, draw_log(random, 0.1, 0.5), random.choice((2.0, 3.0, 5.0))))
    return replace(load, admission=PriorityLevel(seats, load.server.write_seconds, random.choice((20, 50, 300))))


def _draw_settings(random: Random) -> OperatorSettings:
    """Draw KubeRay 1.8 or 1.6, half of them with the defaults of its chart."""
    is_new = random.random() < 0.7
    defaults = OperatorSettings(
        cpu_limit_cores=0.1, queue=QueueKind.PRIORITY if is_new else QueueKind.CLASSIC, events_as_series=is_new
    )
    if random.random() < 0.5:
        return defaults
    qps = random.choice((20.0, 50.0, 100.0))
    return replace(
        defaults,
        concurrency=random.choice((1, 2, 4, 8)),
        qps=qps,
        burst=round(2.0 * qps),
        cpu_limit_cores=random.choice((0.1, 0.25, 0.5, 1.0, None)),
    )


def make_arrivals(prefix: str, times: list[float], workers: int) -> tuple[Arrival, ...]:
    """Return a new RayCluster for each time."""
    return tuple(Arrival(time, f"team/{prefix}-{index}", workers) for index, time in enumerate(times))


def draw_log(random: Random, low: float, high: float) -> float:
    """Draw a number whose logarithm is uniform."""
    return math.exp(random.uniform(math.log(low), math.log(high)))
