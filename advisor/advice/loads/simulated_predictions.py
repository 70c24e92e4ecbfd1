"""Runs an observed load in the simulator with other settings, and predicts their effect.

The simulator is used only if it reproduces the measured delay, waits and work. The search needs several runs, so it
uses a *reduced* load: fewer objects with the same behaviour (`ReducedLoad`). Only the final forecast runs the whole.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from statistics import fmean

import msgspec

from advisor.advice.search import Outcome, Sizing
from advisor.model.advice import Prediction
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.simulator.fitting.calibration import RandomSource
from advisor.simulator.fitting.calibration_result import Calibration
from advisor.simulator.fitting.operating_point import OperatingPoint, PollingFigures
from advisor.simulator.fitting.process_fit import scale_cpu, spread_cpu
from advisor.simulator.fitting.reduced_load import ReducedLoad, drop_stragglers, list_sizes
from advisor.simulator.forecast import OFF, Estimate, Forecast, forecast, make_forecast_task
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import simulate

_DRAWS = 12
_MIN_DRAWS = 4
_INTERVAL_EVENTS = 120_000
"""Simulated events for the intervals: half a second without the compiled simulator."""
_CLOSE_RATIO = 0.25
"""Largest relative difference between the simulated and the measured present."""
_ROUGH_RATIO = 0.7
_NOISE_SECONDS = 0.2
_MIN_DELAY_SHARE = 0.5
"""Least share of the measured delay that a run must have. With less, it lacks what held the requests up."""
_HELD_UP_SHARE = 0.5
"""A request was held up if it had this share of the mean delay. The ordinary requests around a burst have less."""
_POLLED_SHARE = 0.25
"""The queue wait of polled objects is predicted if it is at least this share of a cluster's: they wait at each poll."""
_FULL_SERVER_RATIO = 0.7
_MIN_SECONDS = 0.001
"""A time is not reported if it is shorter than this both before and after the change."""
_POLLING = ("rayjob", "rayservice")
_METHOD = "runs of a simulated operator calibrated on what was measured; low and high are an 80 % interval"


@dataclass(frozen=True, slots=True)
class Reproduction:
    """An operating point with its calibration, and the figures of a run with its own settings."""

    point: OperatingPoint
    calibration: Calibration
    delay_seconds: float | None
    requests_per_second: float
    cpu_cores: float
    run_seconds: float
    held_up_ratio: float = 1.0  # the share of its requests that the load held up

    @property
    def can_forecast(self) -> bool:
        """Whether the data shows enough for runs with other settings."""
        return self.calibration.only_settings is None

    def encode(self) -> str:
        """Return it as JSON."""
        return msgspec.json.encode(self).decode()

    @classmethod
    def decode(cls, text: str) -> "Reproduction | None":
        """Read it from JSON; None if another version of the simulator wrote that."""
        try:
            stored = msgspec.json.decode(text, type=cls)
        except msgspec.MsgspecError:
            return None
        has_guessed_capacity = stored.calibration.is_capacity_assumed and stored.calibration.world.server_work_seconds
        return None if has_guessed_capacity else stored


def reproduce_load(
    points: Iterable[OperatingPoint], delays: Sequence[float], policy: Policy, random: RandomSource
) -> Reproduction | None:
    """Return the first operating point that the simulator reproduces and can forecast from.

    Failing that, return one that it only reproduces, so that the report can say why there is no forecast; else None.
    ``delays`` are the measured operator delays of its requests in seconds, if there are any.
    """
    found = None
    for point in points:
        sizes, standing = list_sizes(point.workload), (cluster.workers + 1 for cluster in point.workload.existing)
        if (
            not (sizes or point.measured.polling)
            or sum(sizes) + len(sizes) + sum(standing) > policy.most_simulated_pods
        ):
            continue
        calibration = ReducedLoad(point, random).calibration
        workload = make_forecast_task(point, calibration, 0).workload
        now = simulate(workload, point.settings, calibration.world, random(1))
        if _reproduces_work(now, point) and _reproduces_delay(now, delays):
            found = _make_reproduction(point, calibration, now)
            if found.can_forecast:
                break
    return found


def _make_reproduction(point: OperatingPoint, calibration: Calibration, now: RunResult) -> Reproduction:
    least_seconds = _HELD_UP_SHARE * (now.delay_seconds_mean or 0.0)
    return Reproduction(
        point=point,
        calibration=calibration,
        delay_seconds=now.delay_seconds_mean,
        requests_per_second=now.request_count / now.run_seconds,
        cpu_cores=now.cpu_seconds / now.run_seconds,
        run_seconds=now.run_seconds,
        held_up_ratio=fmean([seconds >= least_seconds for seconds in now.delay_seconds] or [1.0]),
    )


def rate_run(result: RunResult, objective: Objective) -> Outcome:
    """Return the outcome of a run of a whole load."""
    pod_counts = [request.pod_count for request in result.user_requests]
    return _rate(_get_poll_wait_seconds(result), result.delay_seconds, pod_counts, objective)


def _get_poll_wait_seconds(result: RunResult) -> float:
    return max(map(result.get_queue_wait_seconds, _POLLING))


def _rate(
    poll_seconds: float, delays: Sequence[float], pod_counts: Sequence[int], objective: Objective, ratio: float = 1.0
) -> Outcome:
    """Return the outcome of a run; its mean delay is that of the slowest ``ratio`` of the requests."""
    if not delays:
        return Outcome(poll_seconds, poll_seconds / objective.delay_seconds)
    strains = sorted(
        delay / objective.get_allowed_seconds(pods) for delay, pods in zip(delays, pod_counts, strict=True)
    )
    slowest = sorted(delays)[-math.ceil(ratio * len(delays)) :]
    return Outcome(fmean(slowest) + poll_seconds, strains[math.ceil(objective.ratio * len(strains)) - 1])


class SimulatedLoad:
    """An observed load in the calibrated simulator; ``get_burst`` returns the burst that goes with a QPS."""

    def __init__(
        self, reproduction: Reproduction, random: RandomSource, objective: Objective, get_burst: Callable[[float], int]
    ) -> None:
        self.point = point = reproduction.point
        self.calibration = reproduction.calibration
        self.present_delay_seconds = reproduction.delay_seconds  # of a run with the settings that were measured
        self._reproduction = reproduction
        self._reduced = ReducedLoad(point, random, self.calibration)
        self._polling = _get_leading_polls(point)
        self.controller = "raycluster" if self._polling is None else self._polling.controller
        self._random = random
        self._objective = objective
        self._get_burst = get_burst
        self._task = replace(make_forecast_task(point, self.calibration, 0), controller=self.controller)
        self._burst = drop_stragglers(self._task.workload) if point.measured.polling else self._task.workload
        kept_share = max(1, len(list_sizes(self._burst))) / max(1, len(list_sizes(point.workload)))
        self._held_up_ratio = min(1.0, reproduction.held_up_ratio / kept_share)
        self._pod_counts = {f"{item.kind} {item.key}": item.workers + 1 for item in point.workload.arrivals}
        self._runs: dict[Sizing, RunResult] = {}

    def get_outcome(self, sizing: Sizing) -> Outcome:
        """Return how the whole load goes with other settings; ordinary requests around it do not dilute its delay."""
        result = self._run(sizing)
        pod_counts = [self._pod_counts.get(request.subject, request.pod_count) for request in result.user_requests]
        delays = self._reduced.list_delay_seconds(result)
        poll_seconds = self._reduced.poll_factor * _get_poll_wait_seconds(result)
        return _rate(poll_seconds, delays, pod_counts, self._objective, self._held_up_ratio)

    def get_delay_seconds(self, sizing: Sizing) -> float:
        """Return the mean operator delay with other settings; without requests, the queue wait of a poll."""
        delays = self._reduced.list_delay_seconds(self._run(sizing))
        return fmean(delays) if delays else self.get_outcome(sizing).seconds

    def has_controller(self, name: str) -> bool:
        """Whether the simulated load includes a controller."""
        kinds = {item.kind for item in self.point.workload.arrivals} | {
            item.kind for item in self.point.workload.existing
        }
        return name == "raycluster" or name in map(str.lower, kinds)

    def get_strain(self, made: Forecast) -> float:
        """Return how much of the objective's time the slow requests of a forecast use."""
        return rate_run(made.result, self._objective).strain

    def estimate_headroom(self, made: Forecast) -> float:
        """Return the factor by which the load can grow until it misses the objective, at the slow end of a forecast.

        The delay of a burst grows in proportion to its size. That of a steady load stays short until the busiest of
        workers, CPU, Pods' bucket and API server is full.
        """
        result, delay = made.result, made.estimate("delay_seconds_mean")
        settings, world = result.settings, self.calibration.world
        posted = sum(request.attempts for request in result.requests if request.kind == "Pod")
        busy_seconds = max(
            *(controller.utilisation * result.run_seconds for controller in result.controllers),
            result.cpu_seconds / (settings.cpu_limit_cores or math.inf),
            (posted - settings.burst) / settings.qps if settings.qps > 0 else 0.0,
            result.server_requests * world.server_work_seconds,
        )
        allowed_seconds = result.run_seconds + self._objective.delay_seconds
        strain = self.get_strain(made) * (delay.high / delay.value if delay is not None and delay.value else 1.0)
        return 1.0 / max(strain, busy_seconds / allowed_seconds)

    def get_capacity_if_reached(self, sizing: Sizing) -> float | None:
        """Return the API server's likely writes per second; None unless these settings saturate it."""
        result, work_seconds = self._run(sizing), self.calibration.world.server_work_seconds
        is_full = result.server_requests * work_seconds >= _FULL_SERVER_RATIO * (
            result.makespan_seconds or result.run_seconds
        )
        return (
            float(f"{1.0 / work_seconds:.2g}")
            if work_seconds and is_full and self.point.measured.polling is None
            else None
        )

    def forecast(self, sizing: Sizing) -> Forecast:
        """Forecast other settings: values from the whole load, intervals from the reduced one."""
        task = replace(self._task, settings=self._get_settings(sizing, is_limit_assumed=False))
        draws = max(_MIN_DRAWS, min(_DRAWS, _INTERVAL_EVENTS // max(1, self._run(sizing).events)))
        if self._reduced.poll_factor > 1:  # the runs of a sweep are long, and differ little
            draws = _MIN_DRAWS
        if self._reduced.factor == 1 and self.point.measured.polling is None:
            return forecast(replace(task, draws=draws), self._random)
        workload, settings, world = self._reduced.reduce(self._burst, task.settings, self.calibration.world)
        if self._polling is not None and (seconds := task.workload.duration_seconds) is not None:
            # The interval is about the same time as the values.
            workload = replace(workload, limit_seconds=seconds / self._reduced.factor)
        calibration = replace(self.calibration, world=world)
        reduced = replace(task, workload=workload, settings=settings, calibration=calibration, draws=draws)
        whole, spread = forecast(task, self._random), forecast(reduced, self._random)
        estimates = tuple(
            _widen(estimate, spread.estimate(estimate.quantity) or estimate, self._reduced.factor)
            for estimate in whole.estimates
        )
        return replace(whole, estimates=estimates)

    def list_predictions(self, made: Forecast, delay_seconds: float | None) -> Iterator[Prediction]:
        """Yield the predictions of a forecast; ``delay_seconds`` is the measured mean operator delay, if known."""
        measured = self.point.measured
        present = {
            "delay_seconds_mean": delay_seconds or self.present_delay_seconds,
            "ready_seconds_mean": _get_ready_seconds(self.point) if self._polling is None else None,
            "queue_wait_seconds_mean": (self._polling or measured).queue_wait_seconds_mean,
            "drain_seconds": None if measured.polling else measured.makespan_seconds,
            "limiter_wait_seconds_mean": measured.limiter_wait_seconds_mean,
        }
        for quantity, now in present.items():
            estimate = made.estimate("makespan_seconds" if quantity == "drain_seconds" else quantity)
            if estimate is not None and now is not None and max(estimate.value, now) >= _MIN_SECONDS:
                yield Prediction(
                    quantity=quantity,
                    unit="seconds",
                    now=now,
                    then=estimate.value,
                    low=estimate.low,
                    high=estimate.high,
                    method=_METHOD,
                    simulated=True,
                    controller=self.controller if quantity == "queue_wait_seconds_mean" else "",
                )
        yield from self._predict_rates(made.result)

    def _predict_rates(self, then: RunResult) -> Iterator[Prediction]:
        """Yield rates of API requests and CPU, which rise as the same work takes less time."""
        now, cpu_seconds = self._reproduction, self.point.measured.cpu_seconds
        requests_per_second = then.request_count / then.run_seconds
        yield _between("api_requests_per_second", "per_second", now.requests_per_second, requests_per_second)
        if cpu_seconds is not None and now.cpu_cores > 0.0:
            cores = cpu_seconds / now.run_seconds
            yield _between("cpu_cores", "cores", cores, cores * then.cpu_seconds / then.run_seconds / now.cpu_cores)

    def _run(self, sizing: Sizing) -> RunResult:
        """Run the reduced load with other settings."""
        for other, result in self._runs.items():
            # A run in which no API request waited for the limiter is the same with a higher QPS.
            is_unlimited = other.qps < sizing.qps and result.limiter_wait_seconds_mean == 0.0
            if is_unlimited and other.with_value("qps", sizing.qps) == sizing:
                return result
        if sizing not in self._runs:
            world = self._limited_world if self._is_limit_new(sizing) else self.calibration.world
            inputs = self._reduced.reduce(self._burst, self._get_settings(sizing, is_limit_assumed=True), world)
            self._runs[sizing] = simulate(*inputs, self._random(1))
        return self._runs[sizing]

    @cached_property
    def _limited_world(self) -> WorldParameters:
        """The world with the measured CPU time, which a calibration without a CPU limit has not fitted."""
        world = spread_cpu(self.calibration.world)
        usual_seconds = self._reduced.estimate_cpu_seconds(self.point, world)
        return scale_cpu(world, (self.point.measured.cpu_seconds or 0.0) / usual_seconds)

    def _is_limit_new(self, sizing: Sizing) -> bool:
        return self.point.settings.cpu_limit_cores is None and sizing.cpu_cores < math.inf

    def _get_settings(self, sizing: Sizing, *, is_limit_assumed: bool) -> OperatorSettings:
        """Return the settings of a run; a CPU limit that the calibration lacks counts only if it is assumed."""
        settings = replace(self.point.settings, concurrency=int(sizing.concurrency))
        if sizing.qps == math.inf:
            settings = replace(settings, qps=OFF)
        elif sizing.qps != settings.qps:
            settings = replace(settings, qps=sizing.qps, burst=self._get_burst(sizing.qps))
        has_limit = sizing.cpu_cores < math.inf and (is_limit_assumed or not self._is_limit_new(sizing))
        return replace(settings, cpu_limit_cores=sizing.cpu_cores if has_limit else None)


def _get_leading_polls(point: OperatingPoint) -> PollingFigures | None:
    """Return the figures of the polled objects if they suffer most."""
    polling, cluster_seconds = point.measured.polling, point.measured.queue_wait_seconds_mean or 0.0
    return polling if polling and polling.queue_wait_seconds_mean >= _POLLED_SHARE * cluster_seconds else None


def _get_ready_seconds(point: OperatingPoint) -> float | None:
    """Return the measured time until ready, unless RayJobs or RayServices arrive: a run counts from them."""
    has_owners = any(arrival.kind != "RayCluster" for arrival in point.workload.arrivals)
    return None if has_owners else point.measured.ready_seconds_mean


def _reproduces_work(now: RunResult, point: OperatingPoint) -> bool:
    """Whether a run with the point's own settings matches the measured waits and work."""
    measured, polling = point.measured, _get_leading_polls(point)
    main = now.controller("raycluster" if polling is None else polling.controller)
    if main is None or measured.busy_worker_seconds is None:
        return False
    # Near full use, a small error in the work is a large one in the queue wait.
    if polling is not None:
        fits_wait = _is_close(main.queue_wait_seconds_mean, polling.queue_wait_seconds_mean, 2.0 * _CLOSE_RATIO)
        return fits_wait and _is_close(main.reconcile_seconds_mean, polling.reconcile_seconds_mean, noise_seconds=0.0)
    # KubeRay's metrics call a cluster provisioned once the Pods in its cache run, which may be early.
    ready_seconds = None if point.is_rebuilt else _get_ready_seconds(point)
    return (
        _is_close(now.waiting_key_seconds("raycluster"), measured.waiting_key_seconds, _ROUGH_RATIO)
        and _is_close(now.ready_seconds_mean, ready_seconds)
        and _is_close(now.busy_worker_seconds("raycluster"), measured.busy_worker_seconds, noise_seconds=0.0)
    )


def _reproduces_delay(now: RunResult, delays: Sequence[float]) -> bool:
    """Whether the requests of a run wait about as long as the measured ones, or longer.

    The run may include quiet time around the episode, so only as many of its slowest requests count as were measured.
    """
    slowest = sorted(now.delay_seconds, reverse=True)[: len(delays)]
    return not delays or fmean(slowest or (0.0,)) >= _MIN_DELAY_SHARE * fmean(delays) - _NOISE_SECONDS


def _widen(estimate: Estimate, reduced: Estimate, factor: int) -> Estimate:
    """Scale the reduced load's interval to the whole load's estimate, by at most ``factor``."""
    scale = min(factor, estimate.value / reduced.value) if reduced.value else factor
    low, high = (estimate.value + scale * (bound - reduced.value) for bound in (reduced.low, reduced.high))
    return replace(estimate, low=max(0.0, low), high=high)


def _is_close(
    simulated: float | None, measured: float | None, ratio: float = _CLOSE_RATIO, noise_seconds: float = _NOISE_SECONDS
) -> bool:
    if measured is None:
        return True
    return simulated is not None and abs(simulated - measured) <= max(noise_seconds, ratio * measured)


def _between(quantity: str, unit: str, now: float, then: float) -> Prediction:
    """Return a predicted rate; its interval reaches from the present to the simulated one."""
    low, high = sorted((now, then))
    return Prediction(
        quantity=quantity, unit=unit, now=now, then=then, low=low, high=high, method=_METHOD, simulated=True
    )
