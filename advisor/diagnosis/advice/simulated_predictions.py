"""Runs an observed load in the simulator with other settings, and predicts their effect.

The simulator is used only if it reproduces the measured waits and work. The search needs many runs, so it uses a
*reduced* load: fewer objects with the same behaviour (`ReducedLoad`). Only the final forecast runs the whole load.
"""

import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cached_property

from advisor.diagnosis.advice.capacity import Server, Sizing
from advisor.model.advice import Prediction
from advisor.model.inputs.policy import Policy
from advisor.simulator.fitting.calibration import RandomSource
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.fitting.process_fit import scale_cpu, spread_cpu
from advisor.simulator.fitting.reduced_load import ReducedLoad, list_sizes
from advisor.simulator.forecast import Estimate, Forecast, forecast, make_forecast_task, make_world
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import simulate

_DRAWS = 12
_MIN_DRAWS = 4
_INTERVAL_EVENTS = 160_000
"""Simulated events for the intervals: half a second without the compiled simulator."""
_CLOSE_RATIO = 0.25
"""Largest relative difference between the simulated and the measured present."""
_ROUGH_RATIO = 0.7
_NOISE_SECONDS = 0.2
_POLLED_SHARE = 0.25
"""Polled objects become the goal if their queue wait is at least this share of a cluster's: they wait at each poll."""
_FULL_SERVER_RATIO = 0.7
_MIN_SECONDS = 0.001
"""A time is not reported if it is shorter than this both before and after the change."""
_METHOD = "runs of a simulated operator calibrated on what was measured; low and high are an 80 % interval"


class SimulatedLoad:
    """An observed load in the calibrated simulator.

    ``goal`` is the figure to improve: the time until clusters are ready. It is the queue wait if that time is not
    known, or if polled RayJobs or RayServices suffer most.
    """

    def __init__(
        self, point: OperatingPoint, random: RandomSource, current: Sizing, get_burst: Callable[[float], float | None]
    ) -> None:
        self.point = point
        self.current = current
        self._reduced = ReducedLoad(point, random)
        self.calibration = self._reduced.calibration
        measured = point.measured
        is_polled = measured.polling and measured.polling.queue_wait_seconds_mean >= _POLLED_SHARE * (
            measured.queue_wait_seconds_mean or 0.0
        )
        self._polling = measured.polling if is_polled else None
        self.controller = "raycluster" if self._polling is None else self._polling.controller
        # The simulator counts from the creation of a RayJob or RayService, the figures from that of its cluster.
        self._has_ready = measured.ready_seconds_mean is not None and all(
            arrival.kind == "RayCluster" for arrival in point.workload.arrivals
        )
        self.goal = "ready_seconds_mean" if self._has_ready and not is_polled else "queue_wait_seconds_mean"
        self._random = random
        self._get_burst = get_burst
        self._task = replace(make_forecast_task(point, self.calibration, 0), controller=self.controller)
        self._measured_load = replace(self._task.workload, arrival_wait_share=0.0)
        self._runs: dict[tuple[Sizing, Server], RunResult] = {}
        self._present = forecast(replace(self._task, workload=self._measured_load), random).result

    @property
    def can_forecast(self) -> bool:
        """Whether the data shows enough for runs with other settings."""
        return self.calibration.only_settings is None

    def run(self, sizing: Sizing, server: Server) -> RunResult:
        """Run the reduced load with other settings.

        Objects arrive at their measured times. Otherwise settings that overload the API server would delay the
        creation of objects, and so seem to shorten their waits.
        """
        if (sizing, server) not in self._runs:
            work_seconds = getattr(self.calibration.parameter("server_work_seconds"), server.value)
            world = make_world(self.calibration, {"server_work_seconds": work_seconds})
            if sizing.cpu_cores < self.current.cpu_cores == math.inf:
                world = scale_cpu(spread_cpu(world), self._cpu_factor)
            inputs = self._reduced.reduce(self._measured_load, self._get_settings(sizing), world)
            self._runs[sizing, server] = simulate(*inputs, self._random(1))
        return self._runs[sizing, server]

    @cached_property
    def _cpu_factor(self) -> float:
        """Measured divided by simulated CPU time; a calibration without a CPU limit has not fitted it."""
        world = spread_cpu(self.calibration.world)
        usual = simulate(self._measured_load, self.point.settings, world, self._random(1))
        return (self.point.measured.cpu_seconds or 0.0) / usual.cpu_seconds

    def list_waits(self, sizing: Sizing, server: Server) -> tuple[float, float]:
        """Return two waits in seconds: until a cluster is ready, and of each poll."""
        result = self.run(sizing, server)
        polling = self.point.measured.polling
        poll_seconds = 0.0 if polling is None else result.get_queue_wait_seconds(polling.controller)
        return self._reduced.get_ready_seconds(result) or 0.0, poll_seconds

    def get_loss_seconds(self, sizing: Sizing, better: Sizing) -> float:
        """Return how much longer the goal takes than with ``better``, in the worst case of all servers."""

        def get_goal_seconds(sizing: Sizing, server: Server) -> float:
            if self.goal == "ready_seconds_mean":
                return self.list_waits(sizing, server)[0]
            factor = self._reduced.factor if self._polling is None else 1
            return factor * self.run(sizing, server).get_queue_wait_seconds(self.controller)

        return max(get_goal_seconds(sizing, server) - get_goal_seconds(better, server) for server in Server)

    def has_controller(self, name: str) -> bool:
        """Whether the simulated load includes a controller."""
        polling = self.point.measured.polling
        return name == "raycluster" or (polling is not None and name == polling.controller)

    def needs_headroom(self, sizing: Sizing, utilisation: float) -> bool:
        """Whether workers exceed a target utilisation, and there are more keys than workers.

        A burst that was rebuilt from metrics needs no headroom. Its Pods are assumed to start immediately, which is
        already the hardest case for the workers.
        """
        result, workload = self.run(sizing, Server.LIKELY), self.point.workload
        seconds = self._get_loaded_seconds(result)
        times = [item.at_seconds for item in workload.arrivals] + [item.at_seconds for item in workload.scalings]
        is_burst = bool(times) and (max(times) - min(times)) / self._reduced.factor < utilisation * seconds
        if (self.point.is_rebuilt and is_burst) or sizing.concurrency >= len((*workload.existing, *workload.arrivals)):
            return False
        return max(item.utilisation for item in result.controllers) * result.run_seconds > utilisation * seconds

    def get_capacity_if_reached(self, sizing: Sizing) -> float | None:
        """Return the API server's likely writes per second; None unless these settings saturate it."""
        result, work_seconds = self.run(sizing, Server.LIKELY), self.calibration.world.server_work_seconds
        is_full = result.server_requests * work_seconds >= _FULL_SERVER_RATIO * self._get_loaded_seconds(result)
        return 1.0 / work_seconds if is_full and self.point.measured.polling is None else None

    def reproduces_present(self) -> bool:
        """Whether a run with the present settings matches the measured figures."""
        now, measured = self._present, self.point.measured
        main = now.controller(self.controller)
        if main is None or measured.busy_worker_seconds is None:
            return False
        # Near full use, a small error in the work is a large one in the queue wait.
        if (polling := self._polling) is not None:
            fits_wait = _is_close(main.queue_wait_seconds_mean, polling.queue_wait_seconds_mean, 2.0 * _CLOSE_RATIO)
            return fits_wait and _is_close(main.reconcile_seconds_mean, polling.reconcile_seconds_mean, noise_seconds=0)
        # KubeRay's metrics call a cluster provisioned once the Pods in its cache run, which may be early.
        ready_seconds = measured.ready_seconds_mean if self._has_ready and not self.point.is_rebuilt else None
        return (
            _is_close(now.waiting_key_seconds("raycluster"), measured.waiting_key_seconds, _ROUGH_RATIO)
            and _is_close(now.ready_seconds_mean, ready_seconds)
            and _is_close(now.busy_worker_seconds("raycluster"), measured.busy_worker_seconds, noise_seconds=0.0)
        )

    def forecast(self, sizing: Sizing) -> Forecast:
        """Forecast other settings: values from the whole load, intervals from the reduced one."""
        task = replace(self._task, settings=self._get_settings(sizing))
        draws = max(_MIN_DRAWS, min(_DRAWS, _INTERVAL_EVENTS // max(1, self.run(sizing, Server.LIKELY).events)))
        if self._reduced.factor == 1 and self.point.measured.polling is None:
            return forecast(replace(task, draws=draws), self._random)
        workload, settings, world = self._reduced.reduce(task.workload, task.settings, self.calibration.world)
        calibration = replace(self.calibration, world=world)
        reduced = replace(task, workload=workload, settings=settings, calibration=calibration, draws=draws)
        whole, spread = forecast(task, self._random), forecast(reduced, self._random)
        estimates = tuple(
            _widen(estimate, spread.estimate(estimate.quantity) or estimate, self._reduced.factor)
            for estimate in whole.estimates
        )
        return replace(whole, estimates=estimates, assumes_capacity=spread.assumes_capacity)

    def list_predictions(self, made: Forecast) -> Iterator[Prediction]:
        """Yield the predictions of a forecast, the goal first."""
        measured = self.point.measured
        present = {
            "ready_seconds_mean": measured.ready_seconds_mean,
            "queue_wait_seconds_mean": measured.queue_wait_seconds_mean,
            "drain_seconds": measured.makespan_seconds,
        }
        if self.goal != "ready_seconds_mean":
            waited = measured if self._polling is None else self._polling
            present = {"queue_wait_seconds_mean": waited.queue_wait_seconds_mean}
            present |= {} if measured.polling else {"drain_seconds": measured.makespan_seconds}
        for quantity, now in (present | {"limiter_wait_seconds_mean": measured.limiter_wait_seconds_mean}).items():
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
        yield from _predict_rates(made.result, self._present, measured.cpu_seconds)

    def _get_loaded_seconds(self, result: RunResult) -> float:
        """Return the length of a run without the quiet time before its load."""
        return (self.point.measured.polling is None and result.makespan_seconds) or result.run_seconds

    def _get_settings(self, sizing: Sizing) -> OperatorSettings:
        settings = self.point.settings
        if sizing.concurrency != self.current.concurrency:
            settings = replace(settings, concurrency=int(sizing.concurrency))
        if sizing.qps != self.current.qps:
            settings = replace(settings, qps=sizing.qps, burst=int(self._get_burst(sizing.qps) or settings.burst))
        return settings if sizing.cpu_cores == math.inf else replace(settings, cpu_limit_cores=sizing.cpu_cores)


def simulate_load(
    points: Iterable[OperatingPoint],
    current: Sizing,
    get_burst: Callable[[float], float | None],
    policy: Policy,
    random: RandomSource,
) -> SimulatedLoad | None:
    """Return the first operating point that the simulator reproduces and can forecast from.

    Failing that, return one that it only reproduces, so that the report can say why there is no forecast; else None.
    """
    found = None
    for point in points:
        sizes, standing = list_sizes(point.workload), (cluster.workers + 1 for cluster in point.workload.existing)
        if (sizes or point.measured.polling) and sum(sizes) + len(sizes) + sum(standing) <= policy.most_simulated_pods:
            simulated = SimulatedLoad(point, random, current, get_burst)
            found = simulated if simulated.reproduces_present() else found
            if found is not None and found.can_forecast:
                break
    return found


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


def _predict_rates(then: RunResult, now: RunResult, cpu_seconds: float | None) -> Iterator[Prediction]:
    """Yield rates of requests and CPU, which rise as the same work takes less time."""
    before, after = (result.request_count / result.run_seconds for result in (now, then))
    yield _between("api_requests_per_second", "per_second", before, after)
    if cpu_seconds is not None and now.cpu_seconds > 0.0:
        cores = cpu_seconds / now.run_seconds
        more = then.cpu_seconds / then.run_seconds / (now.cpu_seconds / now.run_seconds)
        yield _between("cpu_cores", "cores", cores, cores * more)


def _between(quantity: str, unit: str, now: float, then: float) -> Prediction:
    """Return a predicted rate; its interval reaches from the present to the simulated one."""
    low, high = sorted((now, then))
    return Prediction(
        quantity=quantity, unit=unit, now=now, then=then, low=low, high=high, method=_METHOD, simulated=True
    )
