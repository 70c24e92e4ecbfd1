"""An observed load in the simulator: runs with other settings, and predictions from them.

The simulator is used only if it reproduces the present waits and work.
"""

import enum
import math
from collections.abc import Callable, Iterator
from dataclasses import replace
from statistics import fmean

from advisor.diagnosis.advice.capacity import Load, Sizing
from advisor.diagnosis.case import Case
from advisor.model.advice import Prediction
from advisor.model.inputs.policy import Policy
from advisor.simulator.fitting.calibration import Calibration, RandomSource, calibrate
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.forecast import Forecast, RunCache, forecast, make_forecast_task, make_world
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import simulate

_DRAWS = 12
_MIN_DRAWS = 4
_EVENTS_PER_STEP = 160_000
"""Simulated events for the search, and again for the intervals: half a second each without the compiled simulator."""
_CLOSE_RATIO = 0.25
"""Largest relative difference between the simulated and the measured present."""
_ROUGH_RATIO = 0.7
_NOISE_SECONDS = 0.2
_FULL_SERVER_RATIO = 0.7
_MIN_SECONDS = 0.001
"""Times that are and stay shorter are not reported."""
_METHOD = "runs of a simulated operator calibrated on what was measured; low and high are an 80 % interval"


class Server(enum.Enum):
    """A capacity of the API server, by the attribute of the calibrated work of a write that gives it."""

    FAST = "low"
    LIKELY = "value"
    SLOW = "high"


class SimulatedLoad:
    """A calibrated operating point. Its goal is the time until objects are ready, or the queue wait of polled ones."""

    def __init__(
        self,
        point: OperatingPoint,
        calibration: Calibration,
        random: RandomSource,
        current: Sizing,
        get_burst: Callable[[float], float | None],
    ) -> None:
        self.point = point
        self.calibration = calibration
        self.current = current
        polling = point.measured.polling
        self.controller = "raycluster" if polling is None else polling.controller
        self.goal = "ready_seconds_mean" if polling is None and point.workload.arrivals else "queue_wait_seconds_mean"
        self._random = random
        self._get_burst = get_burst
        self._task = replace(make_forecast_task(point, calibration, 0), controller=self.controller)
        self._measured_load = replace(self._task.workload, arrival_wait_share=0.0)
        self._runs: dict[tuple[Sizing, Server], RunResult] = {}
        self._forecast_runs = RunCache()
        self._present = forecast(replace(self._task, workload=self._measured_load), random).result

    @property
    def can_forecast(self) -> bool:
        """Whether the data shows enough for runs with other settings."""
        return self.calibration.only_settings is None

    @property
    def is_spent(self) -> bool:
        """Whether more runs would delay the report."""
        return self._present.events + sum(result.events for result in self._runs.values()) > _EVENTS_PER_STEP

    def run(self, sizing: Sizing, server: Server) -> RunResult:
        """Run the load with other settings.

        Objects arrive when they did, or settings that overload the API server would gain by delaying their creation.
        """
        if (sizing, server) not in self._runs:
            work_seconds = getattr(self.calibration.parameter("server_work_seconds"), server.value)
            world = make_world(self.calibration, {"server_work_seconds": work_seconds})
            settings = self._get_settings(sizing)
            self._runs[sizing, server] = simulate(self._measured_load, settings, world, self._random(1))
        return self._runs[sizing, server]

    def get_seconds(self, sizing: Sizing, server: Server) -> float:
        """Return what users wait for: until a new or scaled cluster is ready, and then for each poll."""
        result = self.run(sizing, server)
        times = (*result.ready_seconds, *result.scaled_seconds)
        return self.get_poll_seconds(sizing, server) + fmean(times) if times else self._get_queue_wait(result)

    def get_poll_seconds(self, sizing: Sizing, server: Server) -> float:
        """Return the queue wait of polled objects; 0 without any."""
        return 0.0 if self.point.measured.polling is None else self._get_queue_wait(self.run(sizing, server))

    def get_goal_seconds(self, sizing: Sizing) -> float:
        """Return the goal with the likely API server, as a forecast has it."""
        result = self._forecast(sizing, draws=0).result
        return result.ready_seconds_mean or 0.0 if self.goal == "ready_seconds_mean" else self._get_queue_wait(result)

    def get_capacity_if_reached(self, sizing: Sizing) -> float | None:
        """Return the likely writes a second of the API server if settings keep it busy; else None."""
        result, work_seconds = self.run(sizing, Server.LIKELY), self.calibration.world.server_work_seconds
        is_full = result.server_requests * work_seconds >= _FULL_SERVER_RATIO * self.get_busy_seconds(result)
        return 1.0 / work_seconds if is_full and self.point.measured.polling is None else None

    def covers(self, load: Load, case: Case) -> bool:
        """Whether runs contain a load; they are of the episode of ``case``."""
        return load.case is case and load.controller.controller in ("raycluster", self.controller)

    def get_busy_seconds(self, result: RunResult) -> float:
        """Return for how long the operator has work in a run."""
        return result.makespan_seconds or result.run_seconds

    def reproduces_present(self) -> bool:
        """Whether the simulated present fits the measured one."""
        now, measured = self._present, self.point.measured
        main = now.controller(self.controller)
        if main is None or measured.busy_worker_seconds is None:
            return False
        if measured.polling is not None:
            return _is_close(main.queue_wait_seconds_mean, measured.polling.queue_wait_seconds_mean) and _is_close(
                main.reconcile_seconds_mean, measured.polling.reconcile_seconds_mean, noise_seconds=0.0
            )
        # Chance decides how many short reconciles lower the mean queue wait, so the time until ready counts for more.
        wait_ratio = _CLOSE_RATIO if measured.ready_seconds_mean is None else _ROUGH_RATIO
        return (
            _is_close(main.queue_wait_seconds_mean, measured.queue_wait_seconds_mean, wait_ratio)
            and _is_close(now.ready_seconds_mean, measured.ready_seconds_mean)
            and _is_close(now.busy_worker_seconds("raycluster"), measured.busy_worker_seconds, noise_seconds=0.0)
        )

    def forecast(self, sizing: Sizing) -> Forecast:
        """Forecast other settings, with fewer draws for a large load."""
        draws = max(_MIN_DRAWS, min(_DRAWS, _EVENTS_PER_STEP // max(1, self._present.events)))
        return self._forecast(sizing, draws=draws)

    def list_predictions(self, made: Forecast) -> Iterator[Prediction]:
        """Yield the predictions of a forecast, the goal first."""
        measured = self.point.measured
        present = {
            "ready_seconds_mean": measured.ready_seconds_mean,
            "queue_wait_seconds_mean": measured.queue_wait_seconds_mean,
            "drain_seconds": measured.makespan_seconds,
        }
        if measured.polling is not None:
            # The simulator counts from the creation of a RayJob or RayService, the figures from that of its cluster.
            present = {"queue_wait_seconds_mean": measured.polling.queue_wait_seconds_mean}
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

    def _forecast(self, sizing: Sizing, *, draws: int) -> Forecast:
        task = replace(self._task, settings=self._get_settings(sizing), draws=draws)
        return forecast(task, self._random, self._forecast_runs)

    def _get_queue_wait(self, result: RunResult) -> float:
        main = result.controller(self.controller)
        return 0.0 if main is None else main.queue_wait_seconds_mean or 0.0

    def _get_settings(self, sizing: Sizing) -> OperatorSettings:
        settings = self.point.settings
        if sizing.concurrency != self.current.concurrency:
            settings = replace(settings, concurrency=int(sizing.concurrency))
        if sizing.qps != self.current.qps:
            settings = replace(settings, qps=sizing.qps, burst=int(self._get_burst(sizing.qps) or settings.burst))
        return settings if sizing.cpu_cores == math.inf else replace(settings, cpu_limit_cores=sizing.cpu_cores)


def simulate_load(
    point: OperatingPoint,
    current: Sizing,
    get_burst: Callable[[float], float | None],
    policy: Policy,
    random: RandomSource,
) -> SimulatedLoad | None:
    """Calibrate the simulator on a point; None if its load is empty or too large, or is not reproduced."""
    load = point.workload
    created = sum(arrival.workers + 1 for arrival in load.arrivals) + sum(scaling.workers for scaling in load.scalings)
    standing = sum(cluster.workers + 1 for cluster in load.existing)
    if not created or created + standing > policy.most_simulated_pods:
        return None
    simulated = SimulatedLoad(point, calibrate([point], random), random, current, get_burst)
    return simulated if simulated.reproduces_present() else None


def _is_close(
    simulated: float | None, measured: float | None, ratio: float = _CLOSE_RATIO, noise_seconds: float = _NOISE_SECONDS
) -> bool:
    if measured is None:
        return True
    return simulated is not None and abs(simulated - measured) <= max(noise_seconds, ratio * measured)


def _predict_rates(then: RunResult, now: RunResult, cpu_seconds: float | None) -> Iterator[Prediction]:
    """Yield rates of requests and CPU, which rise as the same work takes less time."""
    before, after = (sum(sent.requests for sent in result.requests) / result.run_seconds for result in (now, then))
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
