"""Calibration: fits the simulator's parameters to measured operating points.

Each parameter is changed until a simulated run reproduces the measured figure that depends on it. Times without load
come from the point with the fewest workers, contention from the one with the most, or else from a burst of requests.
Parameters without data get a default and wide bounds.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from statistics import median

from advisor.knowledge.reconcile_programs import WRITE_VERBS
from advisor.model.formatting import format_workers
from advisor.simulator.fitting.burst_contention import MIN_STARTERS, BurstContention, infer_starters
from advisor.simulator.fitting.calibration_result import (
    UNKNOWN_REQUEST_SECONDS,
    Calibration,
    Parameter,
    describe_assumed_capacity,
)
from advisor.simulator.fitting.numerics import exponential, shape, solve
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.fitting.process_fit import fit_dashboard, scale_cpu, spread_cpu, with_dashboard
from advisor.simulator.parameters import Faults, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import Simulation, simulate
from advisor.simulator.world.api_client import Random

RandomSource = Callable[[int], Random]
# Least and greatest share of a write's time that is work of the API server, used without data on contention.
_WORK_SHARE = (0.01, 0.3)
# Assumed work as a share of a quick binding and of a write; the smaller result counts. The shares are those of the
# servers whose capacity was measured; larger servers are faster.
_LIKELY_WORK_SHARES = (0.95, 0.18)
# Likely and most work of a write where no Pod shows it. The lab's server, on two shared cores, takes about 6 ms.
_LIKELY_WORK_SECONDS, _MAX_WORK_SECONDS = 0.002, 0.008
# A server may well be this many times as fast as assumed: a binding's time is mostly not its work.
_FASTER_FACTOR = 3.0
# A slower binding waited for the scheduler, and says nothing about the API server.
_MAX_BINDING_SECONDS = 0.012
# A figure that a run reproduces within this share is not fitted again.
_FITTED_RATIO = 0.02
# Factor by which times of the same system differ between runs (docs/validation/fidelity.md#noise-of-equal-runs).
_RUN_TO_RUN = 1.08
# Watch lag if no conflicts were measured. About one in five changes then reaches the cache too late for the next
# reconcile, as in recordings of clusters that arrive at a steady pace (docs/validation/fidelity.md).
_UNKNOWN_LAG_SECONDS = 0.0006
_MAX_LAG_SECONDS = 0.05
# Least time between two reconciles of a cluster: the way through queue and cache.
_MIN_RECONCILE_SECONDS = 0.001
_DEFAULT_WRITE_SECONDS = 0.02
# Requests that occupy no worker.
_BACKGROUND_KINDS = frozenset({"Event", "Lease"})
_LAG_QUANTILES = 32
# Up to this share of limiter wait, the interval between Pods gives the time of a request.
_UNLIMITED_SHARE = 0.1
# Pods get their own request time if they take this many times as long as the mean POST request.
_SLOWER_POD = 1.25
_MANY_STARTERS = 1000
_STARTERS = (1, 2, 3, 4, 5, 6, 7, 8, 10, 12, 16, 24, 32, 64, _MANY_STARTERS)
_ROUNDS = 2
# With a longer queue, in writes, the API server certainly was at its capacity.
_SATURATED_WRITES = 2.0
# Two points show contention if one has at least this many times the workers of the other.
_MORE_WORKERS = 1.5


def calibrate(points: Sequence[OperatingPoint], random: RandomSource) -> Calibration:
    """Fit the parameters to one or more operating points of one operator.

    Points with the same load and different settings give the best result. All runs use the same seed, so that they
    differ only in their parameters.

    Raises:
        ValueError: there is no point.
    """
    if not points:
        raise ValueError("a calibration needs at least one operating point")
    fit = _Fit([point.as_measured() for point in points], random)
    fit.run()
    return fit.calibration()


class _Fit:
    def __init__(self, points: Sequence[OperatingPoint], random: RandomSource) -> None:
        # Without a limiter QPS is negative, which counts as the highest.
        ordered = sorted(
            points, key=lambda point: (point.settings.concurrency, point.settings.qps >= 0, -point.settings.qps)
        )
        # Without a series of its waits a limiter hides the API server; other points show more.
        shown = [point for point in ordered if not point.measured.is_limiter_hidden]
        self.left_out = [point for point in ordered if shown and point.measured.is_limiter_hidden]
        self.points = ordered = shown or sorted(ordered, key=lambda point: point.measured.write_seconds is None)[:1]
        self.low = ordered[0]
        self.high = ordered[-1]
        self.random = random
        self._runs: dict[tuple[int, str], RunResult] = {}
        self.sees_contention = self.high.settings.concurrency >= _MORE_WORKERS * self.low.settings.concurrency
        self.write_seconds = self.low.measured.write_seconds or _DEFAULT_WRITE_SECONDS
        quick_seconds = self.low.measured.quick_bound_seconds
        self.has_bindings = quick_seconds is not None and quick_seconds <= _MAX_BINDING_SECONDS
        self.work_bounds = self._work_bounds()
        self.queueing = None if self.sees_contention else self.low.measured.queueing_seconds
        self.burst = None if self.sees_contention or self.queueing else self.low.measured.burst
        self.write_seconds -= self.queueing or 0.0
        if self.burst and self.low.measured.is_limiter_hidden:
            self.write_seconds -= self.burst.queue_seconds
        self.is_limited = (self.low.measured.limiter_wait_seconds_mean or 0.0) > _UNLIMITED_SHARE * self.write_seconds
        quick_seconds = min((self.has_bindings and quick_seconds) or _LIKELY_WORK_SECONDS, self.work_bounds[1])
        self.work_seconds = min(_LIKELY_WORK_SHARES[0] * quick_seconds, _LIKELY_WORK_SHARES[1] * self.write_seconds)
        if self.low.measured.is_limiter_hidden:
            # The request time was measured during a burst, so it includes queueing.
            self.work_seconds = math.sqrt(self.work_bounds[0] * self.work_bounds[1])
        self.starters = infer_starters(self.low.measured.pod_bound_seconds, self.low.measured.pod_running_seconds)
        self.has_quota = self.low.settings.cpu_limit_cores is not None and bool(self.low.measured.cpu_seconds)
        self.world = spread_cpu(self._first_world()) if self.has_quota else self._first_world()
        if polling := self.low.measured.polling:
            self.world = with_dashboard(self.world, polling.reconcile_seconds_mean)

    def _work_bounds(self) -> tuple[float, float]:
        """Return the least and greatest work of a write, without data on contention.

        Binding a Pod is a write by a client close to the server, so its time is an upper bound.
        """
        bindings = [point.measured.pod_bound_seconds or math.inf for point in self.points]
        most = min(_WORK_SHARE[1] * self.write_seconds, *(bindings if self.has_bindings else [_MAX_WORK_SECONDS]))
        if self.low.measured.is_limiter_hidden:
            # Measured while every worker sent requests, which the server handles one after another.
            most = min(most, self.write_seconds / self.low.settings.concurrency)
        return min(_WORK_SHARE[0] * self.write_seconds, most / 2.0), most

    def run(self) -> None:
        """Fit the parameters one by one, in two rounds, since they depend on each other."""
        if self.burst:
            self._fit_burst(self.burst)
        for _ in range(_ROUNDS):
            # First, so that the work after conflicts is not fitted as time of a reconcile.
            self._fit_watch_lag()
            self._fit_low_point()
            if self.sees_contention:
                self._fit_contention()
                self._fit_watch_share()
            elif self.queueing or (not self.low.measured.is_limiter_hidden and self._is_server_queue_too_long()):
                self._fit_server_work(self.low)
        self._fit_watch_lag()
        self._fit_low_point()

    def _simulate(self, point: OperatingPoint, world: WorldParameters) -> RunResult:
        """Run a point. A step often begins with the world that an earlier one has run, so runs are reused."""
        key = (id(point), repr(world))  # a world cannot be hashed
        if key not in self._runs:
            self._runs[key] = simulate(point.workload, point.settings, world, self.random(1))
        return self._runs[key]

    def _first_world(self) -> WorldParameters:
        low = self.low.measured
        throttled = max((point.measured.throttled_ratio or 0.0 for point in self.points), default=0.0)
        lag = _UNKNOWN_LAG_SECONDS
        return WorldParameters(
            request_seconds=self._delays(self.work_seconds),
            request_spread=shape(() if self.is_limited else low.interval_quantiles),
            server_work_seconds=self.work_seconds,
            pod_work_seconds=self.work_seconds,
            pod_start_seconds=self._pod_start(self.work_seconds, lag),
            pod_start_spread=shape(low.running_quantiles),
            pod_starters=self.starters or _MANY_STARTERS,
            watch_lag_seconds=lag,
            # Most changes arrive immediately and a few late: a reconcile that follows its own status write usually
            # finds it in the cache, but not always.
            watch_lag_spread=exponential(_LAG_QUANTILES),
            watch_share=0.3,
            reconcile_seconds=0.002,
            read_seconds=_MIN_RECONCILE_SECONDS,
            faults=Faults(throttled_ratio=throttled),
            counts_arrivals=True,
        )

    def _delays(self, work_seconds: float) -> dict[str, float]:
        """Return the delays outside the server's queue by verb, which give the measured times at the low point."""
        measured = self.low.measured
        by_verb = dict(measured.api_seconds_by_verb)
        pod_seconds = median(measured.interval_quantiles or (0.0,))
        if not self.is_limited and pod_seconds > _SLOWER_POD * by_verb.get("POST", math.inf):
            # The mean of POST hides that Pods take longer to admit than Services and Events.
            by_verb |= {"POST Pod": pod_seconds, "POST": min(by_verb.values())}
        queueing = self.queueing or 0.0
        seconds = dict.fromkeys(WRITE_VERBS, self.write_seconds) | {
            verb: max(value - queueing, min(value, self.write_seconds))
            for verb, value in by_verb.items()
            if verb != "GET"
        }
        return {verb: max(0.0, value - work_seconds) for verb, value in seconds.items()}

    def _pod_start(self, work_seconds: float, lag_seconds: float) -> float:
        running = self.low.measured.pod_running_seconds
        if self.burst and self.burst.pod_starters:
            running = self.burst.quiet_running_seconds
        elif running is not None and self.queueing and self.starters:
            return 0.0  # such Pods only wait for the API server
        return 0.0 if running is None else max(0.0, running - work_seconds - lag_seconds)

    def _fit_low_point(self) -> None:
        """Fit the delay of a request and the CPU time of a reconcile; each depends on one figure alone."""
        point, measured = self.low, self.low.measured
        if self.has_quota or measured.polling:
            self._fit_process()
        if measured.is_limiter_hidden or self.queueing:
            return
        if not measured.api_seconds_by_verb:
            self._fit_delay_by_busy_time()
            return
        result = self._simulate(point, self.world)
        simulated = result.request_seconds_mean
        if simulated and measured.write_seconds:
            change = measured.write_seconds - simulated
            delays = {verb: max(0.0, delay + change) for verb, delay in self.world.request_seconds.items()}
            self.world = replace(self.world, request_seconds=delays)
            result = self._simulate(point, self.world)
        reconciles = result.count_reconciles("raycluster")
        if self.has_quota or measured.busy_worker_seconds is None or not reconciles:
            return
        missing = measured.busy_worker_seconds - result.busy_worker_seconds("raycluster")
        seconds = self.world.reconcile_seconds + missing / reconciles
        if measured.burst and measured.cpu_seconds and self.is_limited:
            # Workers that wait for the limiter are equally busy whatever a reconcile takes.
            seconds = min(seconds, measured.cpu_seconds / reconciles)
        self.world = replace(self.world, reconcile_seconds=max(_MIN_RECONCILE_SECONDS, seconds))

    def _fit_process(self) -> None:
        """Fit CPU times under a quota by the CPU time of the process, and the dashboards by their callers' time."""
        measured, result = self.low.measured, self._simulate(self.low, self.world)
        if self.has_quota and measured.cpu_seconds and result.cpu_seconds:
            self.world = scale_cpu(self.world, measured.cpu_seconds / result.cpu_seconds)
        if measured.polling:
            self.world = fit_dashboard(self.world, result, measured.polling)

    def _fit_delay_by_busy_time(self) -> None:
        """Fit the delay of a request by the workers' busy time, where no series has the time of requests."""
        wanted = self.low.measured.busy_worker_seconds
        if wanted is None:
            return

        def with_delay(delay: float) -> WorldParameters:
            return replace(self.world, request_seconds=dict.fromkeys(self.world.request_seconds, delay))

        def busy(delay: float) -> float:
            return self._simulate(self.low, with_delay(delay)).busy_worker_seconds("raycluster")

        if abs(busy(self.world.request_seconds["POST"]) - wanted) <= _FITTED_RATIO * wanted:
            return
        delay = solve(busy, wanted, 0.0, 2.0 * self.write_seconds)
        # The busy time has random jumps, which can mislead the bisection; one step along the slope corrects it.
        result = self._simulate(self.low, with_delay(delay))
        waited_for = sum(request.requests for request in result.requests if request.kind not in _BACKGROUND_KINDS)
        nearer = max(0.0, delay + (wanted - result.busy_worker_seconds("raycluster")) / max(1, waited_for))
        errors = {value: abs(busy(value) - wanted) for value in (delay, nearer)}
        self.world = with_delay(min(errors, key=errors.__getitem__))

    def _is_server_queue_too_long(self) -> bool:
        """Return whether requests take longer than measured even without a delay outside the server's queue."""
        wanted = self.low.measured.write_seconds
        if not wanted or self.world.request_seconds["POST"] > 0.0:
            return False
        return (self._simulate(self.low, self.world).request_seconds_mean or 0.0) > wanted

    def _fit_server_work(self, point: OperatingPoint) -> None:
        """Fit the work of a request by the time of requests at a point, or else by its busy time."""
        measured = point.measured
        by_time = bool(measured.api_seconds_by_verb)
        wanted = measured.write_seconds if by_time else measured.busy_worker_seconds
        if wanted is None:
            return

        def figure(work: float) -> float:
            result = self._simulate(point, self._with_work(work))
            return result.request_seconds_mean or 0.0 if by_time else result.busy_worker_seconds("raycluster")

        low, high = (share * self.write_seconds for share in (_WORK_SHARE[0], 0.9))
        self.world = self._with_work(solve(figure, wanted, low, high))

    def _fit_burst(self, burst: BurstContention) -> None:
        """Fit the work of a request by how much longer Pods queued at the API server during a burst than after it.

        The work is at most the time of a write that finds no queue.
        """
        self.world = replace(self.world, pod_starters=burst.pod_starters or _MANY_STARTERS)
        # Waits for the CPU quota would count as a queue at the server.
        settings = replace(self.low.settings, cpu_limit_cores=None)

        def queue_seconds(work: float) -> float:
            # Without a spread of the delays, a few Pods show the queue.
            world = replace(self._with_work(work), request_spread=(1.0,))
            run = Simulation(self.low.workload, settings, world, self.random(1))
            pods, seconds = _run_pod_requests(run, burst.end_seconds)
            all_pods, all_seconds = _run_pod_requests(run, None)
            if not 0 < pods < all_pods:
                return 0.0 if pods else math.inf
            return seconds / pods - (all_seconds - seconds) / (all_pods - pods)

        self.world = self._with_work(solve(queue_seconds, burst.queue_seconds, 0.0, burst.quiet_bound_seconds))

    def _with_work(self, work: float) -> WorldParameters:
        """Return the world with this server work per request; the request time without load stays the same."""
        shift = work - self.world.server_work_seconds
        delays = {verb: max(0.0, delay - shift) for verb, delay in self.world.request_seconds.items()}
        return replace(self.world, request_seconds=delays, server_work_seconds=work, pod_work_seconds=work)

    def _fit_contention(self) -> None:
        """Fit the work of a request and the number of Pods that can start in parallel, at the point with most workers.

        The fewer Pods can start, the longer they wait, so their number is found by bisection. Both parameters change
        both figures, so the work is fitted again for each number.
        """
        wanted = self.high.measured.pod_running_seconds
        best, best_error = None, math.inf
        fewest, most = 0, len(_STARTERS) - 1
        while fewest <= most:
            middle = (fewest + most) // 2
            self.world = replace(self.world, pod_starters=_STARTERS[middle])
            self._fit_server_work(self.high)
            simulated = self._simulate(self.high, self.world).pod_running_seconds_mean
            if wanted is None or simulated is None:
                return
            if abs(simulated - wanted) < best_error:
                best, best_error = self.world, abs(simulated - wanted)
            if simulated > wanted:
                fewest = middle + 1
            else:
                most = middle - 1
        self.world = best or self.world

    def _fit_watch_lag(self) -> None:
        """Fit the watch lag by the number of conflicts at the point with the least load.

        A conflict occurs when a reconcile immediately follows its own status write. Without conflicts the lag keeps its
        default.
        """
        measured = self.low.measured
        if not measured.conflicts or measured.conflicts < 1.0:
            return

        def conflicts(lag: float) -> float:
            return float(self._simulate(self.low, replace(self.world, watch_lag_seconds=lag)).conflicts)

        # A count of chance events varies by its square root.
        if abs(conflicts(self.world.watch_lag_seconds) - measured.conflicts) < math.sqrt(measured.conflicts):
            return
        most = measured.pod_bound_seconds or _MAX_LAG_SECONDS
        lag = solve(conflicts, measured.conflicts, 0.0, most)
        start = self._pod_start(self.world.pod_work_seconds, lag)
        self.world = replace(self.world, watch_lag_seconds=lag, pod_start_seconds=start)

    def _fit_watch_share(self) -> None:
        """Fit the watch lag behind a busy server by the number of conflicts at the point with most workers."""
        wanted = self.high.measured.conflicts
        if wanted is None:
            return

        def conflicts(share: float) -> float:
            return float(self._simulate(self.high, replace(self.world, watch_share=share)).conflicts)

        self.world = replace(self.world, watch_share=solve(conflicts, wanted, 0.0, 1.5))

    def _count_parallel_requests(self) -> float:
        """Return how many workers waited for the API server on average; 0 if they waited for the limiter.

        Their requests may have queued behind each other, so the time of a request with fewer workers is unknown.
        """
        measured = self.low.measured
        if self.is_limited or measured.is_limiter_hidden or not measured.makespan_seconds:
            return 0.0
        return min(self.low.settings.concurrency, (measured.busy_worker_seconds or 0.0) / measured.makespan_seconds)

    def calibration(self) -> Calibration:
        """Return the parameters with their bounds."""
        world, low, high = self.world, self.low, self.high
        work, starters, share = world.server_work_seconds, world.pod_starters, world.watch_share

        def near(name: str, value: float, factor: float, origin: str) -> Parameter:
            return Parameter(name, value, value / factor, value * factor, origin)

        is_hidden, is_unknown = low.measured.is_limiter_hidden, low.measured.write_seconds is None
        floor = f"request times at {format_workers(low.settings.concurrency)} ({low.name})"
        busy = f"busy worker seconds less requests ({low.name})"
        if is_hidden:
            floor = "default" if is_unknown else f"Pods created before the client's burst was used up ({low.name})"
            busy = "default"
        least, most = self.work_bounds
        likely_work = (min(work / _FASTER_FACTOR, math.sqrt(least * most)), max(work, most))
        parameters = [
            # The first seconds show fewer requests than a whole run.
            near("request_seconds", world.request_seconds["POST"], _RUN_TO_RUN ** (2 if is_hidden else 1), floor),
            Parameter("server_work_seconds", work, *likely_work, "default: a share of a request"),
            near("reconcile_seconds", world.reconcile_seconds, _RUN_TO_RUN**4, busy),
            Parameter("pod_starters", starters, MIN_STARTERS, _MANY_STARTERS, "default: no limit"),
            Parameter("watch_share", share, share / 2, min(1.5, share * 2), "default"),
        ]
        if self.sees_contention:
            contention = f"request times at {format_workers(high.settings.concurrency)} ({high.name})"
            parameters[1] = near("server_work_seconds", work, _RUN_TO_RUN**2, contention)
            parameters[3] = near("pod_starters", starters, _RUN_TO_RUN, f"start of Pods ({high.name})")
            parameters[4] = replace(parameters[4], origin=f"conflicts ({high.name})")
        elif self.queueing:
            parameters[1] = near("server_work_seconds", work, _RUN_TO_RUN**3, f"busy and quiet times ({low.name})")
        elif self.burst:
            fitted = near("server_work_seconds", work, _RUN_TO_RUN**3, f"the first seconds of the load ({low.name})")
            # A wait of a write or two also arises where etcd commits in batches, far below the server's capacity.
            is_saturated = self.burst.queue_seconds > _SATURATED_WRITES * self.burst.quiet_bound_seconds
            parameters[1] = fitted if is_saturated else replace(fitted, low=min(fitted.low, likely_work[0]))
        if not self.sees_contention and starters < _MANY_STARTERS:
            parameters[3] = near("pod_starters", starters, _RUN_TO_RUN**4, f"nodes of kwok ({low.name})")
        is_assumed = not (self.sees_contention or self.burst or self.queueing)
        return Calibration(
            world=world,
            parameters=tuple(parameters),
            points=tuple(point.name for point in self.points),
            fewest_workers=low.settings.concurrency,
            most_workers=high.settings.concurrency,
            look_on_seconds=sum(point.look_on_seconds for point in self.points) / len(self.points),
            notes=tuple(self._list_notes()),
            only_settings=low.settings if is_hidden and is_unknown else None,
            is_capacity_assumed=is_assumed,
            fewest_trusted_workers=self._count_parallel_requests() if is_assumed else 0.0,
        )

    def _list_notes(self) -> Iterator[str]:
        """Yield what the operating points do not show."""
        if not self.sees_contention:
            shown = "little" if self.burst or self.queueing else "nothing"
            yield (
                f"all points have {format_workers(self.low.settings.concurrency)}, which shows {shown} of how "
                f"the API server slows down under more: {describe_assumed_capacity(self.world)}"
            )
        if self.low.measured.is_limiter_hidden and self.low.measured.write_seconds is None:
            yield UNKNOWN_REQUEST_SECONDS
        if self.left_out:
            yield (
                f"not calibrated on {', '.join(point.name for point in self.left_out)}: the client limiter held "
                "requests up there, and no series shows for how long"
            )


def _run_pod_requests(run: Simulation, to_seconds: float | None) -> tuple[int, float]:
    """Advance a run; return the Pods created so far, and the total time of their requests at the API server."""
    run.advance(to_seconds)
    posts = [request for request in run.result().requests if (request.verb, request.kind) == ("POST", "Pod")]
    return sum(post.requests for post in posts), sum(post.api_seconds for post in posts)
