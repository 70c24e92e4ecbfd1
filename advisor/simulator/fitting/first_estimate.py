"""What operating points say about the simulator's parameters before any run; a calibration starts from this."""

import math
from collections.abc import Sequence
from statistics import median
from typing import Final

from advisor.knowledge.reconcile_programs import WRITE_VERBS
from advisor.simulator.fitting.burst_contention import BurstContention, infer_starters
from advisor.simulator.fitting.numerics import exponential, shape
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.fitting.process_fit import spread_cpu, with_dashboard
from advisor.simulator.parameters import Faults, WorldParameters

MANY_STARTERS: Final = 1000
"""Stands for no limit on the Pods that start at the same time."""
MIN_RECONCILE_SECONDS: Final = 0.001
"""Least time between two reconciles of a cluster: the way through queue and cache."""
_UNKNOWN_LAG_SECONDS: Final = 0.0006
"""Watch lag if no conflicts were measured. About one in five changes then reaches the cache too late for the next
reconcile, as in recordings of clusters that arrive at a steady pace (docs/validation/fidelity.md)."""
_LAG_QUANTILES: Final = 32
# Starting values, where nothing was measured. Runs replace them if any figure depends on them.
_DEFAULT_WRITE_SECONDS: Final = 0.02
_DEFAULT_RECONCILE_SECONDS: Final = 0.002
_DEFAULT_WATCH_SHARE: Final = 0.3
_UNLIMITED_SHARE: Final = 0.1
"""A limiter wait up to this share of a write is about the noise between equal runs, and is neglected."""
_SLOWER_POD_FACTOR: Final = 1.25
"""Pods get their own request time if they take this many times as long as the mean POST request: three times the noise
between equal runs."""
_MORE_WORKERS_FACTOR: Final = 1.5
"""Two points show contention if one has at least this many times the workers of the other. With a smaller step, the
difference in their request times would be mostly noise."""


class FirstEstimate:
    """The points to fit, what they show of the API server, and the world that follows from their figures alone.

    Contention at the API server is taken from the first of these that exists: two points with different workers
    (``sees_contention``), the difference between busy and quiet times (``queueing_seconds``), and the first seconds of
    a load (``burst``). With ``trusts_queueing`` False the second is ignored. Without any of them the server
    has no queue: writes take as long as they did, however many there are, and forecasts name that condition.
    """

    def __init__(self, points: Sequence[OperatingPoint], *, trusts_queueing: bool = True) -> None:
        self.points, self.left_out = _select_points(points)
        self.low, self.high = self.points[0], self.points[-1]
        measured, settings = self.low.measured, self.low.settings
        self.has_quota = settings.cpu_limit_cores is not None and bool(measured.cpu_seconds)

        self.sees_contention = self.high.settings.concurrency >= _MORE_WORKERS_FACTOR * settings.concurrency
        self.queueing_seconds = 0.0
        self.burst: BurstContention | None = None
        if not self.sees_contention:
            if measured.queueing_seconds and trusts_queueing and not measured.stopped_seconds:
                self.queueing_seconds = measured.queueing_seconds
            else:
                self.burst = measured.burst

        # The time of a write that finds no queue, and no CPU quota.
        self.added_seconds = self.queueing_seconds + measured.stopped_seconds
        self.write_seconds = (measured.write_seconds or _DEFAULT_WRITE_SECONDS) - self.added_seconds
        if self.burst and measured.is_limiter_hidden:
            self.write_seconds -= self.burst.queue_seconds
        self.is_limited = (measured.limiter_wait_seconds_mean or 0.0) > _UNLIMITED_SHARE * self.write_seconds
        self._starters = infer_starters(measured.pod_bound_seconds, measured.pod_running_seconds)

    @property
    def shows_capacity(self) -> bool:
        """Whether writes were measured to slow down under load."""
        return bool(self.sees_contention or self.burst or self.queueing_seconds)

    def make_world(self) -> WorldParameters:
        """Return the parameters of the first run."""
        measured = self.low.measured
        throttled_ratio = max(point.measured.throttled_ratio or 0.0 for point in self.points)
        # Behind a limiter, the intervals between Pods show its pace and not the server's.
        intervals = () if self.is_limited else measured.interval_quantiles
        world = WorldParameters(
            request_seconds=self._estimate_delays(),
            request_spread=shape(intervals),
            server_work_seconds=0.0,
            pod_work_seconds=0.0,
            pod_start_seconds=self.estimate_pod_start(0.0, _UNKNOWN_LAG_SECONDS),
            pod_start_spread=shape(measured.running_quantiles),
            pod_starters=self._starters or MANY_STARTERS,
            watch_lag_seconds=_UNKNOWN_LAG_SECONDS,
            # Most changes arrive immediately and a few late: a reconcile that follows its own status write usually
            # finds it in the cache, but not always.
            watch_lag_spread=exponential(_LAG_QUANTILES),
            watch_share=_DEFAULT_WATCH_SHARE,
            reconcile_seconds=_DEFAULT_RECONCILE_SECONDS,
            read_seconds=MIN_RECONCILE_SECONDS,
            faults=Faults(throttled_ratio=throttled_ratio),
            counts_arrivals=True,
        )
        if self.has_quota:
            world = spread_cpu(world)
        if measured.polling:
            world = with_dashboard(world, measured.polling.reconcile_seconds_mean)
        return world

    def estimate_pod_start(self, work_seconds: float, lag_seconds: float) -> float:
        """Return the time that a Pod takes to start, without the write of its status and the watch event for it."""
        running_seconds = self.low.measured.pod_running_seconds
        if self.burst and self.burst.pod_starters:
            running_seconds = self.burst.quiet_running_seconds
        elif self.queueing_seconds and self._starters:
            return 0.0  # Pods without containers only wait for the API server
        return max(0.0, (running_seconds or 0.0) - work_seconds - lag_seconds)

    def _estimate_delays(self) -> dict[str, float]:
        """Return by verb the time of a write that finds no queue."""
        measured = self.low.measured
        by_verb = {} if measured.stopped_seconds else dict(measured.api_seconds_by_verb)
        pod_seconds = median(measured.interval_quantiles or (0.0,))
        are_pods_slower = pod_seconds > _SLOWER_POD_FACTOR * by_verb.get("POST", math.inf)
        if are_pods_slower and not self.is_limited:
            # The mean of POST hides that Pods take longer to admit than Services and Events.
            by_verb |= {"POST Pod": pod_seconds, "POST": min(by_verb.values())}
        by_verb.pop("GET", None)
        quiet_seconds: dict[str, float] = dict.fromkeys(WRITE_VERBS, self.write_seconds)
        for verb, seconds in by_verb.items():
            # A verb that was mostly sent in quiet times had less than the mean queue.
            least_seconds = min(seconds, self.write_seconds)
            quiet_seconds[verb] = max(seconds - self.queueing_seconds, least_seconds)
        return quiet_seconds


def _select_points(points: Sequence[OperatingPoint]) -> tuple[list[OperatingPoint], list[OperatingPoint]]:
    """Return the points to fit, from the fewest workers to the most, and those that are left out.

    A limiter without a series of its waits hides the API server, so such a point is used only if there is no other.
    """

    def get_rank(point: OperatingPoint) -> tuple[int, float]:
        has_limiter = point.settings.qps >= 0
        return point.settings.concurrency, -point.settings.qps if has_limiter else -math.inf

    ordered = sorted(points, key=get_rank)
    shown = [point for point in ordered if not point.measured.is_limiter_hidden]
    hidden = [point for point in ordered if point.measured.is_limiter_hidden]
    if shown:
        return shown, hidden
    with_write_time = [point for point in hidden if point.measured.write_seconds is not None]
    return (with_write_time or hidden)[:1], []
