"""A calibrated load that is quick to run many times.

A large load runs in an n-th of the time, with every n-th of its small clusters and an n-th of the Pods of its large
ones. Rates and so all limits stay the same, and every backlog lasts an n-th as long. A sweep of RayJobs also has
an n-th of the running jobs, and polls n times as often.
"""

from dataclasses import replace
from itertools import pairwise
from typing import Final

from advisor.knowledge.defaults import RAYJOB_POLL_SECONDS
from advisor.model.signal import divide
from advisor.simulator.fitting.calibration import RandomSource, calibrate
from advisor.simulator.fitting.calibration_result import Calibration
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Workload

_PODS: Final = 450
"""Pods of a reduced load, which then runs in some hundredths of a second. With fewer than twice as many it stays."""
_MIN_SMALL_CLUSTERS: Final = 50
"""More than the workers that are tried, unless the small clusters are a minor part of the load."""
_MINOR_SHARE: Final = 0.25
"""A part of the Pods that may be reduced roughly: the simulator's forecasts are no more exact than this anyway."""
_MIN_LARGE_WRITES: Final = 8
"""A cluster is shrunk only if it keeps this many writes, so that at least half of them are still for worker Pods."""
FIXED_WRITES: Final = 4
"""Writes of a new cluster besides its worker Pods: Service, head Pod and two statuses."""
_BURST_PAUSE_SECONDS: Final = 5.0
"""A script that submits objects one by one is faster."""
_RUNNING_JOBS: Final = 64
"""Of many running RayJobs, a reduced load keeps twice as many as the workers that are tried."""
_MAX_POLL_SHARE: Final = 0.125
"""Of the reduced pause between two polls, what a poll may take. The rate of polls is too low by up to this share."""
_MIN_JOBS: Final = 20
_MAX_POLL_FACTOR: Final = 3
_QUICK_POLL_SECONDS: Final = 0.25
"""A reduced run keeps the rate of polls only while a poll is short beside its pause, which is at least a second."""
_POLL_SECONDS: Final = 12.0
"""Time for a few polls of each object."""
_STEADY_SECONDS: Final = 60.0
"""Length of a run in which objects are only polled: twenty rounds of RayJobs, if the workers keep up."""
_KWOK_START_SECONDS: Final = 0.5
"""A quicker start of Pods is only requests, whose time stays the same."""


class ReducedLoad:
    """The calibration of an operating point, and runs of its load."""

    def __init__(self, point: OperatingPoint, random: RandomSource, calibration: Calibration | None = None) -> None:
        self.poll_factor = _choose_poll_factor(point)
        self.factor = max(self.poll_factor, _choose_factor(point.workload))  # by which runs are shorter than the load
        self._random = random
        sizes = list_sizes(point.workload)
        small_writes = sum(size + FIXED_WRITES for size in sizes if not _is_large(size, self.factor))
        # The part of a mean delay that a reduction does not shorten, as small clusters keep their size.
        self._own_seconds = small_writes / max(1, len(sizes)) * (point.measured.write_seconds or 0.0)
        have_pods_containers = (point.measured.pod_running_seconds or 0.0) > _KWOK_START_SECONDS
        self._start_factor = self.factor if have_pods_containers else 1
        self.calibration = calibration or self._calibrate(point)

    def reduce(
        self, workload: Workload, settings: OperatorSettings, world: WorldParameters
    ) -> tuple[Workload, OperatorSettings, WorldParameters]:
        """Return the inputs of a reduced run, which ends once all is ready and polled a few times."""
        reduced = self._reduce_workload(workload)
        is_polled = any(kind != "RayCluster" for kind in _list_kinds(workload))
        if reduced.arrivals or reduced.scalings:
            reduced = replace(
                reduced, duration_seconds=None, tail_seconds=_POLL_SECONDS / self.poll_factor if is_polled else 0.0
            )
        else:
            reduced = replace(reduced, duration_seconds=min(reduced.duration_seconds or 0.0, _STEADY_SECONDS))
        return reduced, _reduce_settings(settings, self.factor), self._reduce_world(world)

    def list_delay_seconds(self, result: RunResult) -> list[float]:
        """Return the operator delays that those of a reduced run stand for; small clusters keep their writes."""
        return [delay + (self.factor - 1) * max(0.0, delay - self._own_seconds) for delay in result.delay_seconds]

    def estimate_waiting_seconds(self, point: OperatingPoint) -> float:
        """Return the total queue wait of RayClusters for a variant of the point."""
        reduced = self._reduce_point(point)
        world = self._reduce_world(self.calibration.world)
        result = simulate(reduced.workload, reduced.settings, world, self._random(1))
        return self.factor**2 * result.waiting_key_seconds("raycluster")

    def estimate_cpu_seconds(self, point: OperatingPoint, world: WorldParameters) -> float:
        """Return the CPU time that the point takes in a world."""
        reduced = self._reduce_point(point)
        result = simulate(reduced.workload, reduced.settings, self._reduce_world(world), self._random(1))
        return self.factor * result.cpu_seconds

    def _calibrate(self, point: OperatingPoint) -> Calibration:
        fitted = calibrate([self._reduce_point(point)], self._random, poll_timer_share=1.0 / self.poll_factor)
        start_seconds = fitted.world.pod_start_seconds * self._start_factor
        return replace(fitted, world=replace(fitted.world, pod_start_seconds=start_seconds, poll_timer_share=1.0))

    def _reduce_world(self, world: WorldParameters) -> WorldParameters:
        start_seconds = world.pod_start_seconds / self._start_factor
        return replace(world, pod_start_seconds=start_seconds, poll_timer_share=1.0 / self.poll_factor)

    def _reduce_workload(self, workload: Workload) -> Workload:
        return _reduce_jobs(_reduce_workload(workload, self.factor), self.poll_factor)

    def _reduce_point(self, point: OperatingPoint) -> OperatingPoint:
        measured, factor = point.measured, self.factor
        totals = ("makespan_seconds", "busy_worker_seconds", "reconciles", "conflicts", "cpu_seconds")
        measured = replace(
            measured,
            burst=measured.burst and replace(measured.burst, end_seconds=measured.burst.end_seconds / factor),
            pod_running_seconds=divide(measured.pod_running_seconds, self._start_factor),
            **{name: divide(getattr(measured, name), factor) for name in totals},  # type: ignore[arg-type]
        )
        workload, settings = self._reduce_workload(point.workload), _reduce_settings(point.settings, factor)
        return replace(point, workload=workload, settings=settings, measured=measured)


def drop_stragglers(workload: Workload) -> Workload:
    """Return a burst without the few ordinary requests after it, until whose end a run would only poll."""
    times = (*(item.at_seconds for item in workload.arrivals), *(item.at_seconds for item in workload.scalings))
    requests = sorted(zip(times, list_sizes(workload), strict=True))
    left_pods = all_pods = sum(size + 1 for _, size in requests)
    for (time, size), (following, _) in pairwise(requests):
        left_pods -= size + 1
        is_over = left_pods <= _MINOR_SHARE * all_pods and following - time > _BURST_PAUSE_SECONDS
        if is_over and 2.0 * time < requests[-1][0]:
            return replace(
                workload,
                arrivals=tuple(item for item in workload.arrivals if item.at_seconds <= time),
                scalings=tuple(item for item in workload.scalings if item.at_seconds <= time),
            )
    return workload


def list_sizes(workload: Workload) -> list[int]:
    """Return the worker Pods that each arrival and each scaling adds or removes."""
    workers = {item.key: item.workers for item in workload.existing}
    workers |= {item.key: item.workers for item in workload.arrivals}
    sizes = [arrival.workers for arrival in workload.arrivals]
    for scaling in workload.scalings:
        sizes.append(abs(scaling.workers - workers.get(scaling.key, 0)))
        workers[scaling.key] = scaling.workers
    return sizes


def _list_kinds(workload: Workload) -> set[str]:
    return {item.kind for item in workload.existing} | {item.kind for item in workload.arrivals}


def _choose_poll_factor(point: OperatingPoint) -> int:
    """Return the n for a run that would mostly poll: many running RayJobs, or a sweep whose Pods start slowly."""
    measured, arrivals = point.measured, point.workload.arrivals
    running_count = sum(item.kind == "RayJob" for item in point.workload.existing)
    if measured.polling and running_count >= 2 * max(_RUNNING_JOBS, len(list_sizes(point.workload))):
        quick_factor = _MAX_POLL_SHARE * RAYJOB_POLL_SECONDS / measured.polling.reconcile_seconds_mean
        return max(1, min(running_count // _RUNNING_JOBS, int(quick_factor), len(arrivals) or running_count))
    job_count = sum(arrival.kind == "RayJob" for arrival in arrivals)
    is_sweep = job_count >= (1.0 - _MINOR_SHARE) * len(arrivals) and _choose_factor(point.workload) == 1
    has_quick_polls = measured.polling is not None and measured.polling.reconcile_seconds_mean < _QUICK_POLL_SECONDS
    if not (is_sweep and has_quick_polls and (measured.pod_running_seconds or 0.0) > _POLL_SECONDS):
        return 1
    return max(1, min(_MAX_POLL_FACTOR, job_count // _MIN_JOBS))


def _reduce_jobs(workload: Workload, factor: int) -> Workload:
    """Keep every n-th of the running RayJobs and idle clusters, and let all jobs run for an n-th of their time."""
    if factor == 1:
        return workload
    running = [item for item in workload.existing if item.kind == "RayJob"][factor // 2 :: factor]
    changed = {item.key for item in workload.scalings} | {item.key for item in workload.deletions}
    idle = [item.key for item in workload.existing if item.kind == "RayCluster" and item.key not in changed]
    dropped = set(idle) - set(idle[::factor])
    others = (item for item in workload.existing if item.kind != "RayJob" and item.key not in dropped)
    return replace(
        workload,
        existing=(*others, *(replace(item, run_seconds=divide(item.run_seconds, factor)) for item in running)),
        arrivals=tuple(replace(item, run_seconds=item.run_seconds / factor) for item in workload.arrivals),
    )


def _choose_factor(workload: Workload) -> int:
    """Return the largest n that leaves a load with the same behaviour.

    A sweep of RayJobs or RayServices gets 1: their number decides how often the operator polls. A few of them
    beside a large load are a steady stream, of which a shorter run has fewer.
    """
    sizes = list_sizes(workload)
    pods = sum(sizes) + len(sizes)
    owned_pods = sum(arrival.workers + 1 for arrival in workload.arrivals if arrival.kind != "RayCluster")
    if owned_pods > _MINOR_SHARE * pods:
        return 1
    scaled_count = len({scaling.key for scaling in workload.scalings})
    for factor in range(pods // _PODS, 1, -1):
        large = [arrival.workers for arrival in workload.arrivals if _is_large(arrival.workers, factor)]
        small_count = len(workload.arrivals) - len(large) + scaled_count
        leaves_enough_small = small_count >= factor * _MIN_SMALL_CLUSTERS
        are_small_minor = pods - sum(large) <= _MINOR_SHARE * pods
        if leaves_enough_small or are_small_minor:
            return factor
    return 1


def _is_large(workers: int, factor: int) -> bool:
    return workers + FIXED_WRITES >= factor * _MIN_LARGE_WRITES


def _reduce_workload(workload: Workload, factor: int) -> Workload:
    if factor == 1:
        return workload
    large = {
        arrival.key: (arrival.workers + FIXED_WRITES) // factor - FIXED_WRITES
        for arrival in workload.arrivals
        if _is_large(arrival.workers, factor)
    }
    keys = dict.fromkeys((*(item.key for item in workload.arrivals), *(item.key for item in workload.scalings)))
    small = [key for key in keys if key not in large]
    kept = set(small[factor // 2 :: factor])  # the middle one of every n
    return replace(
        workload,
        arrivals=tuple(
            replace(item, at_seconds=item.at_seconds / factor, workers=large.get(item.key, item.workers))
            for item in workload.arrivals
            if item.key in kept or item.key in large
        ),
        scalings=tuple(
            replace(item, at_seconds=item.at_seconds / factor) for item in workload.scalings if item.key in kept
        ),
        deletions=tuple(replace(item, at_seconds=item.at_seconds / factor) for item in workload.deletions),
        duration_seconds=divide(workload.duration_seconds, factor),
        tail_seconds=workload.tail_seconds / factor,
    )


def _reduce_settings(settings: OperatorSettings, factor: int) -> OperatorSettings:
    return replace(settings, burst=max(1, settings.burst // factor))
