"""Calibration: fits the simulator's parameters to measured operating points.

Each parameter is changed until a simulated run reproduces the measured figure that depends on it. Times without load
come from the point with the fewest workers, contention from the one with the most, or else from a burst of requests.
Parameters without data get a default and wide bounds.

Runs are what a report spends most of its time on. So a step whose figure is already reproduced changes nothing, and the
next step can then use the same run.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from advisor.model.formatting import format_workers
from advisor.model.inputs.policy import MIN_FULL_WRITES_PER_SECOND
from advisor.simulator.fitting.burst_contention import MIN_STARTERS, BurstContention
from advisor.simulator.fitting.calibration_result import (
    UNKNOWN_REQUEST_SECONDS,
    Calibration,
    Parameter,
    describe_assumed_capacity,
)
from advisor.simulator.fitting.first_estimate import MANY_STARTERS, MIN_RECONCILE_SECONDS, FirstEstimate
from advisor.simulator.fitting.numerics import adjust, solve
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.fitting.process_fit import fit_dashboard, scale_cpu
from advisor.simulator.parameters import WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import Simulation, simulate
from advisor.simulator.world.api_client import Random

RandomSource = Callable[[int], Random]
_RUN_TO_RUN: Final = 1.08
"""Factor by which times of the same system differ between runs (docs/validation/fidelity.md#noise-of-equal-runs)."""
_FITTED_RATIO: Final = 0.02
"""A time that a run reproduces within this share is not fitted again: a quarter of the noise between real runs."""
_FITTED_PROCESS_RATIO: Final = 0.05
"""The same for CPU time and the time of polls. They depend on the number of reconciles, which differs by 3 % between
simulated runs with nearly equal parameters."""
_ROUNDS: Final = 2
_MAX_FITTED_WORK_SHARE: Final = 0.9
"""Even where contention shows, a part of a write's time is the way to the server and back."""
_MIN_EXPLAINED_SHARE: Final = 0.5
"""A load is taken for the cause of slow writes only if it can explain most of their extra time."""
_MAX_LAG_SECONDS: Final = 0.05
"""Upper bound of the watch lag where no binding of a Pod gives one."""
_NEGLIGIBLE_CONFLICTS: Final = 5.0
"""Each conflict costs one more reconcile, and most loads have hundreds. Equal runs differ by this many."""
_NEGLIGIBLE_RECONCILES_SHARE: Final = 0.1
"""A load with few reconciles, such as one large scale-up, needs its conflicts: one more changes each mean."""
_MAX_WATCH_SHARE: Final = 1.5
_STARTERS: Final = (1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 16, 24, 32, 64, MANY_STARTERS)


def calibrate(points: Sequence[OperatingPoint], random: RandomSource, *, poll_timer_share: float = 1.0) -> Calibration:
    """Fit the parameters to one or more operating points of one operator.

    Points with the same load and different settings give the best result. All runs use the same seed, so that they
    differ only in their parameters.

    Raises:
        ValueError: there is no point.
    """
    if not points:
        raise ValueError("a calibration needs at least one operating point")
    fit = _Fit(FirstEstimate(points), random, poll_timer_share)
    if fit.is_queueing_unexplained():
        fit = _Fit(FirstEstimate(points, trusts_queueing=False), random, poll_timer_share)
    fit.run()
    return _make_calibration(fit.first, fit.world)


class _Fit:
    """Changes ``world`` step by step."""

    def __init__(self, first: FirstEstimate, random: RandomSource, poll_timer_share: float) -> None:
        self.first = first
        self.world = replace(first.make_world(), poll_timer_share=poll_timer_share)
        self._low = first.low
        self._high = first.high
        self._random = random
        self._runs: dict[tuple[int, str], RunResult] = {}
        self._max_work_seconds = min(_MAX_FITTED_WORK_SHARE * first.write_seconds, 1.0 / MIN_FULL_WRITES_PER_SECOND)

    def is_queueing_unexplained(self) -> bool:
        """Whether writes were slower in busy times than this load could make them, even at the slowest possible server.

        They were then held up by something else, such as a CPU limit that is not known, and show nothing of the
        server's capacity. A single worker, for example, cannot queue behind itself.
        """
        if not self.first.queueing_seconds:
            return False
        result = self._simulate(self._low, self._with_work(self._max_work_seconds))
        longest_queue_seconds = (result.request_seconds_mean or 0.0) - self.first.write_seconds
        return longest_queue_seconds < _MIN_EXPLAINED_SHARE * self.first.queueing_seconds

    def run(self) -> None:
        """Fit the parameters one by one, in several rounds, since they depend on each other."""
        if self.first.burst:
            self._fit_burst(self.first.burst)
        elif self.first.sees_contention:
            self._fit_server_work(self._high)
        for _ in range(_ROUNDS):
            self._fit_low_point()
            self._fit_server()
        self._fit_low_point()

    def _simulate(self, point: OperatingPoint, world: WorldParameters) -> RunResult:
        """Run a point, or return the earlier run of it in the same world."""
        key = (id(point), repr(world))  # a world cannot be hashed
        if key not in self._runs:
            self._runs[key] = simulate(point.workload, point.settings, world, self._random(1))
        return self._runs[key]

    def _fit_low_point(self) -> None:
        """Fit the times without load. Each step's figure depends on the parameters of the steps before it."""
        measured = self._low.measured
        # First, so that the work after conflicts is not fitted as time of a reconcile.
        self._fit_watch_lag()
        shows_quiet_writes = not (measured.is_limiter_hidden or self.first.added_seconds)
        has_request_times = bool(measured.api_seconds_by_verb)
        if shows_quiet_writes and has_request_times:
            self._fit_delay_by_request_time()
        if self.first.has_quota or measured.polling:
            self._fit_process()
        if shows_quiet_writes and not has_request_times:
            self._fit_delay_by_busy_time()
        elif shows_quiet_writes and not self.first.has_quota:
            self._fit_reconcile_time()

    def _fit_server(self) -> None:
        """Fit how the API server slows down under load, if anything shows that."""
        if self.first.sees_contention:
            self._fit_contention()
            self._fit_watch_share()
        elif self.first.queueing_seconds:
            self._fit_server_work(self._low)

    def _fit_watch_lag(self) -> None:
        """Fit the watch lag by the number of conflicts at the point with the least load.

        A conflict occurs when a reconcile immediately follows its own status write. Without conflicts the lag keeps its
        default.
        """
        measured = self._low.measured
        if not measured.conflicts or measured.conflicts < 1.0:
            return

        def count_conflicts(lag_seconds: float) -> float:
            return self._simulate(self._low, replace(self.world, watch_lag_seconds=lag_seconds)).conflicts

        bounds = (0.0, measured.pod_bound_seconds or _MAX_LAG_SECONDS)
        # A count of chance events varies by its square root.
        noise = max(_NEGLIGIBLE_CONFLICTS, math.sqrt(measured.conflicts))
        reconciles = self._simulate(self._low, self.world).count_reconciles("raycluster")
        noise = min(noise, _NEGLIGIBLE_RECONCILES_SHARE * reconciles)
        lag_seconds = adjust(count_conflicts, measured.conflicts, noise, self.world.watch_lag_seconds, bounds)
        if lag_seconds != self.world.watch_lag_seconds:
            start_seconds = self.first.estimate_pod_start(self.world.pod_work_seconds, lag_seconds)
            self.world = replace(self.world, watch_lag_seconds=lag_seconds, pod_start_seconds=start_seconds)

    def _fit_delay_by_request_time(self) -> None:
        """Shift the delays of all requests by what their simulated mean lacks of the measured one."""
        wanted = self._low.measured.write_seconds
        simulated = self._simulate(self._low, self.world).request_seconds_mean
        if not (wanted and simulated) or _is_fitted(simulated, wanted):
            return
        room_seconds = max(0.0, max(self.world.request_seconds.values()) - self._get_least_delay())
        shift = max(wanted - simulated, -room_seconds)
        delays = {verb: max(0.0, delay + shift) for verb, delay in self.world.request_seconds.items()}
        self.world = replace(self.world, request_seconds=delays)

    def _fit_delay_by_busy_time(self) -> None:
        """Fit the delay of a request by the workers' busy time, where no series has the time of requests."""
        wanted = self._low.measured.busy_worker_seconds
        if wanted is None:
            return

        def with_delay(delay_seconds: float) -> WorldParameters:
            return replace(self.world, request_seconds=dict.fromkeys(self.world.request_seconds, delay_seconds))

        def get_busy_seconds(delay_seconds: float) -> float:
            return self._simulate(self._low, with_delay(delay_seconds)).busy_worker_seconds("raycluster")

        start, bounds = self.world.request_seconds["POST"], (self._get_least_delay(), 2.0 * self.first.write_seconds)
        self.world = with_delay(adjust(get_busy_seconds, wanted, _FITTED_RATIO * wanted, start, bounds))

    def _get_least_delay(self) -> float:
        """Return the delay of the quickest Pods under a CPU quota, where a shorter one would fit equally well."""
        quickest_seconds = min(self._low.measured.interval_quantiles, default=0.0) if self.first.has_quota else 0.0
        return max(0.0, min(quickest_seconds, self.first.write_seconds) - self.world.server_work_seconds)

    def _fit_process(self) -> None:
        """Fit CPU times under a quota by the CPU time of the process, and the dashboards by their callers' time."""
        measured, result = self._low.measured, self._simulate(self._low, self.world)
        has_cpu_times = self.first.has_quota and result.cpu_seconds > 0.0
        if has_cpu_times and not _is_fitted(result.cpu_seconds, measured.cpu_seconds, _FITTED_PROCESS_RATIO):
            self.world = scale_cpu(self.world, (measured.cpu_seconds or 0.0) / result.cpu_seconds)
        if measured.polling and (polls := result.controller(measured.polling.controller)):
            wanted = measured.polling.reconcile_seconds_mean
            if not _is_fitted(polls.reconcile_seconds_mean or 0.0, wanted, _FITTED_PROCESS_RATIO):
                self.world = fit_dashboard(self.world, result, measured.polling)

    def _fit_reconcile_time(self) -> None:
        """Take the busy time that requests do not explain for CPU time of the reconciles."""
        measured, result = self._low.measured, self._simulate(self._low, self.world)
        reconciles, busy_seconds = result.count_reconciles("raycluster"), result.busy_worker_seconds("raycluster")
        if measured.busy_worker_seconds is None or not reconciles:
            return
        if _is_fitted(busy_seconds, measured.busy_worker_seconds):
            return
        seconds = self.world.reconcile_seconds + (measured.busy_worker_seconds - busy_seconds) / reconciles
        if measured.burst and measured.cpu_seconds and self.first.is_limited:
            # Workers that wait for the limiter are equally busy whatever a reconcile takes.
            seconds = min(seconds, measured.cpu_seconds / reconciles)
        if measured.polling and measured.cpu_seconds:
            # Every poll takes this time too, and polls are many: together they cannot take more than the process did.
            all_reconciles = sum(sum(controller.reconciles.values()) for controller in result.controllers)
            seconds = min(seconds, measured.cpu_seconds / all_reconciles)
        seconds = max(MIN_RECONCILE_SECONDS, seconds)
        if not _is_fitted(self.world.reconcile_seconds, seconds, _FITTED_PROCESS_RATIO):
            self.world = replace(self.world, reconcile_seconds=seconds)

    def _fit_server_work(self, point: OperatingPoint) -> None:
        """Fit the work of a request by the time of requests at a point, or else by its busy time."""
        has_request_times = bool(point.measured.api_seconds_by_verb)
        wanted = point.measured.write_seconds if has_request_times else point.measured.busy_worker_seconds
        if wanted is None:
            return

        def get_seconds(work_seconds: float) -> float:
            result = self._simulate(point, self._with_work(work_seconds))
            if has_request_times:
                return result.request_seconds_mean or 0.0
            return result.busy_worker_seconds("raycluster")

        start, bounds = self.world.server_work_seconds, (0.0, self._max_work_seconds)
        self.world = self._with_work(adjust(get_seconds, wanted, _FITTED_RATIO * wanted, start, bounds))

    def _fit_burst(self, burst: BurstContention) -> None:
        """Fit the work of a request by how much longer Pods queued at the API server during a burst than after it.

        The work is at most the time of a write that finds no queue.
        """
        self.world = replace(self.world, pod_starters=burst.pod_starters or MANY_STARTERS)
        # Waits for the CPU quota would count as a queue at the server.
        settings = replace(self._low.settings, cpu_limit_cores=None)

        def get_queue_seconds(work_seconds: float) -> float:
            # Without a spread of the delays, a few Pods show the queue.
            world = replace(self._with_work(work_seconds), request_spread=(1.0,))
            run = Simulation(self._low.workload, settings, world, self._random(1))
            burst_pods, burst_seconds = _run_pod_requests(run, burst.end_seconds)
            all_pods, all_seconds = _run_pod_requests(run, None)
            if burst_pods == 0:
                return math.inf  # the server is so slow that the burst passes without a Pod
            if burst_pods == all_pods:
                return 0.0  # it is so fast that no Pod is left for the time after it
            return burst_seconds / burst_pods - (all_seconds - burst_seconds) / (all_pods - burst_pods)

        self.world = self._with_work(solve(get_queue_seconds, burst.queue_seconds, 0.0, burst.quiet_bound_seconds))

    def _fit_contention(self) -> None:
        """Fit the work of a request and the number of Pods that can start in parallel, at the point with most workers.

        The fewer Pods can start, the longer they wait, so their number is found by bisection. Both parameters change
        both figures, so the work is fitted again for each number.
        """
        wanted = self._high.measured.pod_running_seconds
        best, best_error = self.world, math.inf
        first, last = 0, len(_STARTERS) - 1
        while first <= last:
            middle = (first + last) // 2
            self.world = replace(self.world, pod_starters=_STARTERS[middle])
            self._fit_server_work(self._high)
            simulated = self._simulate(self._high, self.world).pod_running_seconds_mean
            if wanted is None or simulated is None:
                return
            if abs(simulated - wanted) < best_error:
                best, best_error = self.world, abs(simulated - wanted)
            if simulated > wanted:
                first = middle + 1
            else:
                last = middle - 1
        self.world = best

    def _fit_watch_share(self) -> None:
        """Fit the watch lag behind a busy server by the number of conflicts at the point with most workers."""
        wanted = self._high.measured.conflicts
        if wanted is None:
            return

        def count_conflicts(share: float) -> float:
            return self._simulate(self._high, replace(self.world, watch_share=share)).conflicts

        self.world = replace(self.world, watch_share=solve(count_conflicts, wanted, 0.0, _MAX_WATCH_SHARE))

    def _with_work(self, work_seconds: float) -> WorldParameters:
        """Return the world with this server work per request; times without load stay the same."""
        shift = work_seconds - self.world.server_work_seconds
        delays = {verb: max(0.0, delay - shift) for verb, delay in self.world.request_seconds.items()}
        return replace(
            self.world,
            request_seconds=delays,
            server_work_seconds=work_seconds,
            pod_work_seconds=work_seconds,
            pod_start_seconds=self.first.estimate_pod_start(work_seconds, self.world.watch_lag_seconds),
        )


def _is_fitted(simulated: float, measured: float | None, ratio: float = _FITTED_RATIO) -> bool:
    return measured is None or abs(simulated - measured) <= ratio * measured


def _run_pod_requests(run: Simulation, to_seconds: float | None) -> tuple[int, float]:
    """Advance a run; return the Pods created so far, and the total time of their requests at the API server."""
    run.advance(to_seconds)
    posts = [request for request in run.result().requests if (request.verb, request.kind) == ("POST", "Pod")]
    return sum(post.requests for post in posts), sum(post.api_seconds for post in posts)


def _make_calibration(first: FirstEstimate, world: WorldParameters) -> Calibration:
    """Return the fitted parameters with their bounds."""
    low = first.low
    is_capacity_assumed = not first.shows_capacity
    return Calibration(
        world=world,
        parameters=(
            _bound_request_time(first, world),
            _bound_server_work(first, world),
            _bound_reconcile_time(first, world),
            _bound_starters(first, world),
            _bound_watch_share(first, world),
        ),
        points=tuple(point.name for point in first.points),
        fewest_workers=low.settings.concurrency,
        most_workers=first.high.settings.concurrency,
        look_on_seconds=sum(point.look_on_seconds for point in first.points) / len(first.points),
        notes=tuple(_list_notes(first, world)),
        only_settings=low.settings if _is_request_time_unknown(low) else None,
        is_capacity_assumed=is_capacity_assumed,
        limiting_qps=low.settings.qps if first.is_limited or low.measured.is_limiter_hidden else None,
        fewest_trusted_workers=_count_parallel_requests(first) if is_capacity_assumed else 0.0,
    )


def _is_request_time_unknown(point: OperatingPoint) -> bool:
    return point.measured.is_limiter_hidden and point.measured.write_seconds is None


def _widen(name: str, value: float, origin: str, *, noises: int) -> Parameter:
    """Return a measured parameter whose bounds are some multiples of the noise between equal runs away.

    The less directly a figure shows the parameter, the more it takes for the intervals of docs/validation/fidelity.md
    to hold.
    """
    factor = _RUN_TO_RUN**noises
    return Parameter(name, value, value / factor, value * factor, origin)


def _describe_request_times(point: OperatingPoint) -> str:
    return f"request times at {format_workers(point.settings.concurrency)} ({point.name})"


def _bound_request_time(first: FirstEstimate, world: WorldParameters) -> Parameter:
    name, seconds, low = "request_seconds", world.request_seconds["POST"], first.low
    if _is_request_time_unknown(low):
        return _widen(name, seconds, "default", noises=2)
    if low.measured.is_limiter_hidden:
        # The first seconds show fewer requests than a whole run.
        return _widen(name, seconds, f"Pods created before the client's burst was used up ({low.name})", noises=2)
    return _widen(name, seconds, _describe_request_times(low), noises=1)


def _bound_server_work(first: FirstEstimate, world: WorldParameters) -> Parameter:
    name, seconds = "server_work_seconds", world.server_work_seconds
    if first.sees_contention:
        return _widen(name, seconds, _describe_request_times(first.high), noises=2)
    if first.queueing_seconds:
        return _widen(name, seconds, f"busy and quiet times ({first.low.name})", noises=3)
    if first.burst:
        return _widen(name, seconds, f"the first seconds of the load ({first.low.name})", noises=3)
    return Parameter(name, seconds, seconds, seconds, "default: no queue")


def _bound_reconcile_time(first: FirstEstimate, world: WorldParameters) -> Parameter:
    low = first.low
    origin = "default" if low.measured.is_limiter_hidden else f"busy worker seconds less requests ({low.name})"
    return _widen("reconcile_seconds", world.reconcile_seconds, origin, noises=4)


def _bound_starters(first: FirstEstimate, world: WorldParameters) -> Parameter:
    name, starters = "pod_starters", world.pod_starters
    if first.sees_contention:
        return _widen(name, starters, f"start of Pods ({first.high.name})", noises=1)
    if starters < MANY_STARTERS:
        return _widen(name, starters, f"nodes of kwok ({first.low.name})", noises=4)
    return Parameter(name, starters, MIN_STARTERS, MANY_STARTERS, "default: no limit")


def _bound_watch_share(first: FirstEstimate, world: WorldParameters) -> Parameter:
    share = world.watch_share
    origin = f"conflicts ({first.high.name})" if first.sees_contention else "default"
    return Parameter("watch_share", share, share / 2, min(_MAX_WATCH_SHARE, share * 2), origin)


def _count_parallel_requests(first: FirstEstimate) -> float:
    """Return how many workers waited for the API server on average; 0 if they waited for the limiter.

    Their requests may have queued behind each other, so the time of a request with fewer workers is unknown.
    """
    measured = first.low.measured
    if first.is_limited or measured.is_limiter_hidden or not measured.makespan_seconds:
        return 0.0
    return min(first.low.settings.concurrency, (measured.busy_worker_seconds or 0.0) / measured.makespan_seconds)


def _list_notes(first: FirstEstimate, world: WorldParameters) -> Iterator[str]:
    """Yield what the operating points do not show."""
    if not first.sees_contention:
        shown = "little" if first.burst or first.queueing_seconds else "nothing"
        yield (
            f"all points have {format_workers(first.low.settings.concurrency)}, which shows {shown} of how "
            f"the API server slows down under more: {describe_assumed_capacity(world)}"
        )
    if _is_request_time_unknown(first.low):
        yield UNKNOWN_REQUEST_SECONDS
    if first.left_out:
        yield (
            f"not calibrated on {', '.join(point.name for point in first.left_out)}: the client limiter held "
            "requests up there, and no series shows for how long"
        )
