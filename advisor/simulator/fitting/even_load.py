"""Loads of equal clusters that reproduce rates and means.

Their number follows from the observed growth or, without it, from the number of reconciles; their size from the number
of API requests; and their pace from the queue wait.
"""

from collections.abc import Callable
from dataclasses import dataclass

from advisor.knowledge.reconcile_programs import WRITE_VERBS
from advisor.simulator.fitting.calibration import RandomSource
from advisor.simulator.fitting.numerics import solve
from advisor.simulator.fitting.reduced_load import FIXED_WRITES
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Arrival, Existing, Workload

_MAIN = "raycluster"
MAX_OBJECTS = 5000
_MAX_WORKERS = 5000
_MIN_RECONCILE_SECONDS = 0.001
_MAX_GROWN = 3.0
"""With more clusters than this multiple of the growth, some were deleted meanwhile."""
_ROUNDS = 2
"""Number and pace depend on each other, so each is fitted again once the other is known."""


@dataclass(frozen=True, slots=True)
class LoadFigures:
    """Figures of the RayCluster controller that determine the load."""

    seconds: float
    reconciles: float
    requests: float
    reconcile_seconds: float
    api_seconds: float
    wait_seconds: float | None
    objects: int
    objects_are_old: bool
    grown: int
    resync_seconds: float


def make_batch(clusters: float, requests_each: float) -> Workload:
    """Return clusters that arrive together, sized by their API requests."""
    count, workers = min(MAX_OBJECTS, max(1, round(clusters))), _workers(requests_each - FIXED_WRITES)
    return Workload(arrivals=tuple(Arrival(0.0, f"batch/cluster-{index}", workers) for index in range(count)))


def fit_even_load(figures: LoadFigures, settings: OperatorSettings, random: RandomSource) -> Workload:
    """Return clusters that arrive at an even pace and reproduce the figures."""
    return _LoadFitter(figures, settings, random).workload()


class _LoadFitter:
    """Fits number, size and pace of the clusters by simulation."""

    def __init__(self, rates: LoadFigures, settings: OperatorSettings, random: RandomSource) -> None:
        self._random = random
        self._rates = rates
        self._settings = settings
        self._runs: dict[tuple[int, float], RunResult] = {}
        calls = rates.requests / rates.reconciles
        rest = rates.reconcile_seconds - calls * rates.api_seconds
        self._world = WorldParameters(
            request_seconds=dict.fromkeys(WRITE_VERBS, rates.api_seconds),
            reconcile_seconds=max(_MIN_RECONCILE_SECONDS, rest),
        )

    def workload(self) -> Workload:
        """Return the load that reproduces the figures."""
        rates = self._rates
        old_objects = rates.objects if rates.objects_are_old else 0
        resyncs = old_objects / rates.resync_seconds * rates.seconds if old_objects else 0.0
        if rates.reconciles <= resyncs:
            return self._make_workload(0, rates.seconds)
        max_count = min(float(MAX_OBJECTS), rates.requests / FIXED_WRITES)
        count, seconds = 1, rates.seconds
        for _ in range(_ROUNDS):
            count = self._count(seconds, max_count)
            seconds = self._seconds(count)
        return self._make_workload(count, seconds)

    def _count(self, seconds: float, max_count: float) -> int:
        """Return the number of created clusters, from their growth where plausible."""
        rates = self._rates
        count = round(_solve(lambda clusters: self._reconciles(clusters, seconds), rates.reconciles, 1.0, max_count))
        does_growth_explain_count = 0 < count <= _MAX_GROWN * rates.grown
        return rates.grown if does_growth_explain_count else count

    def _seconds(self, count: int) -> float:
        """Return the creation time span that reproduces the measured queue wait."""
        rates = self._rates
        if rates.wait_seconds is None:
            return rates.seconds
        return rates.seconds - _solve(
            lambda earlier: self._wait(count, rates.seconds - earlier), rates.wait_seconds, 0.0, rates.seconds
        )

    def _reconciles(self, count: float, seconds: float) -> float:
        return self._run(round(count), seconds).count_reconciles(_MAIN)

    def _wait(self, count: int, seconds: float) -> float:
        return self._run(count, seconds).get_queue_wait_seconds(_MAIN)

    def _run(self, count: int, seconds: float) -> RunResult:
        """Run a load. The second round often repeats the first, so runs are reused."""
        if (count, seconds) not in self._runs:
            workload = self._make_workload(count, seconds)
            self._runs[count, seconds] = simulate(workload, self._settings, self._world, self._random(1))
        return self._runs[count, seconds]

    def _make_workload(self, count: int, seconds: float) -> Workload:
        rates = self._rates
        size = _workers(rates.requests / count - FIXED_WRITES) if count else 0
        old = rates.objects if rates.objects_are_old else max(0, rates.objects - count)
        return Workload(
            existing=tuple(Existing(f"standing/cluster-{index}", size) for index in range(old)),
            arrivals=tuple(Arrival(index * seconds / count, f"new/cluster-{index}", size) for index in range(count)),
            duration_seconds=None if count else rates.seconds,
            tail_seconds=0.0,
        )


def _solve(figure: Callable[[float], float], wanted: float, low: float, high: float) -> float:
    """Find where an increasing function reaches a value, at least the lower bound."""
    return low if figure(low) >= wanted else solve(figure, wanted, low, high)


def _workers(requests: float) -> int:
    return min(_MAX_WORKERS, max(0, round(requests)))
