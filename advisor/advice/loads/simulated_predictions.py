"""Runs a measured load in the simulator with other settings, and predicts their effect.

1. `reproduce_load` fits the simulator to an *operating point*: the settings, arrivals and measured figures of one
   period. It then runs the load with its own settings. Only if that run matches the measurement (`simulator_check.py`)
   is the fit kept, as a `Reproduction`.
2. The search asks `SimulatedLoad.get_outcome` about many settings. To be quick, these runs use a *reduced* load, which
   has fewer objects but behaves alike (`ReducedLoad`). A small load is not reduced.
3. `SimulatedLoad.forecast` runs the whole load for the settings that were chosen.

Suppose that a burst creates 450 RayClusters of four Pods each, and that the reduced load has every fourth cluster.
These arrive in a quarter of the time. All rates stay the same, so every backlog lasts a quarter as long. If a request
of the reduced run queues for 3 s with 8 workers, the search counts 12 s. The final forecast takes its values from a run
of all 450 clusters, and the width of its intervals from further runs of the reduced load.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from statistics import fmean
from typing import Final

import msgspec

from advisor.advice.loads.simulator_check import get_leading_polls, get_ready_seconds, reproduces_delay, reproduces_work
from advisor.advice.search import Outcome
from advisor.model.advice import Prediction
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import Sizing
from advisor.simulator.fitting.calibration import RandomSource
from advisor.simulator.fitting.calibration_result import Calibration
from advisor.simulator.fitting.operating_point import OperatingPoint
from advisor.simulator.fitting.process_fit import scale_cpu, spread_cpu
from advisor.simulator.fitting.reduced_load import ReducedLoad, drop_stragglers, list_sizes
from advisor.simulator.forecast import OFF, Estimate, Forecast, ForecastTask, forecast, make_forecast_task
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import simulate

_MAX_DRAWS: Final = 12
"""The interval of a forecast comes from at most this many further runs, each with randomly drawn parameters."""
_MIN_DRAWS: Final = 4
"""The interval of a forecast comes from at least this many runs with drawn parameters, however long a run takes."""
_MAX_INTERVAL_EVENTS: Final = 120_000
"""The runs for the interval of one forecast should simulate at most this many events in total, so that a forecast is
quick even without the compiled simulator. The number of runs still stays between `_MIN_DRAWS` and `_MAX_DRAWS`, so long
runs can exceed this limit. `SimulatedLoad._count_draws` has the rule."""
_MIN_HELD_UP_SHARE: Final = 0.5
"""A request counts as held up by a load if its delay is at least this share of the mean delay. Both delays are those of
the simulated run with the measured settings. The ordinary requests before and after a burst have less."""
_MIN_FULL_SERVER_RATIO: Final = 0.7
"""The simulated API server counts as fully used if it is busy for at least this share of the time that the load takes.
It never counts as fully used if it is simulated without a limit, or for a load that has polls, which are the operator's
repeated checks of running RayJobs and RayServices."""
_MIN_PREDICTED_SECONDS: Final = 0.001
"""A time is left out of the predictions if it is below this limit both before and after the change."""
_MAX_CORES: Final = 64.0
"""A CPU limit that never binds. Only runs with some limit use the measured CPU time, and so can be compared."""
_POLLING_CONTROLLERS: Final = ("rayjob", "rayservice")
_METHOD: Final = "runs of a simulated operator calibrated on what was measured; low and high are an 80 % interval"


@dataclass(frozen=True, slots=True)
class Reproduction:
    """A measured load with the simulator's parameters that reproduce it.

    The figures are those of a simulated run with the settings that the load was measured with.
    """

    point: OperatingPoint
    calibration: Calibration
    delay_seconds: float | None  # the mean operator delay; None if the load has no requests
    requests_per_second: float  # API requests
    cpu_cores: float
    run_seconds: float
    held_up_ratio: float = 1.0  # the share of the requests with at least `_MIN_HELD_UP_SHARE` of the mean delay

    @property
    def can_forecast(self) -> bool:
        """Whether other settings can be simulated. False if the client limiter hid how long an API request takes."""
        return self.calibration.only_settings is None

    def encode(self) -> str:
        """Return the reproduction as JSON, which `decode` reads."""
        return msgspec.json.encode(self).decode()

    @classmethod
    def decode(cls, text: str) -> "Reproduction | None":
        """Read a stored reproduction from JSON. Returns None if the text does not fit the simulator's present types.

        Earlier versions guessed a capacity for an API server whose limit had not been measured. Forecasts must not rest
        on such a guess, so the result is also None if the capacity is marked as assumed and the simulated server has a
        limit. A server without any limit is no such guess, and that reproduction is returned.
        """
        try:
            stored = msgspec.json.decode(text, type=cls)
        except msgspec.MsgspecError:
            return None
        calibration = stored.calibration
        has_guessed_capacity = calibration.is_capacity_assumed and bool(calibration.world.server_work_seconds)
        return None if has_guessed_capacity else stored


def reproduce_load(
    points: Iterable[OperatingPoint], delays: Sequence[float], policy: Policy, random: RandomSource
) -> Reproduction | None:
    """Fit the simulator to a measured load, and return the first fit that matches it and can forecast other settings.

    If the fits that match cannot forecast, the last of them is returned, so that the report can say why it has no
    forecast. The result is None if no fit matches.

    Args:
        points: descriptions of the same load, the most precise first. A point is skipped if it has no work, or more
            Pods than the policy allows to simulate.
        delays: the measured operator delays of the load's requests, in seconds; empty if only metrics were seen.
        policy: limits the size of a simulation.
        random: the source of the simulator's random numbers.
    """
    reproduction = None
    for point in points:
        if not _can_simulate(point, policy):
            continue
        calibration = ReducedLoad(point, random).calibration
        workload = make_forecast_task(point, calibration, 0).workload
        run = simulate(workload, point.settings, calibration.world, random(1))
        if reproduces_work(run, point) and reproduces_delay(run, delays):
            reproduction = _make_reproduction(point, calibration, run)
            if reproduction.can_forecast:
                break
    return reproduction


def _can_simulate(point: OperatingPoint, policy: Policy) -> bool:
    """Whether a load has requests or polls, and its new and existing Pods together stay within the policy's limit."""
    request_sizes = list_sizes(point.workload)
    if not request_sizes and point.measured.polling is None:
        return False
    # The sizes count only worker Pods, so a head Pod is added for each request and each existing cluster.
    requested_pods = sum(request_sizes) + len(request_sizes)
    existing_pods = sum(cluster.workers + 1 for cluster in point.workload.existing)
    return requested_pods + existing_pods <= policy.most_simulated_pods


def _make_reproduction(point: OperatingPoint, calibration: Calibration, run: RunResult) -> Reproduction:
    return Reproduction(
        point=point,
        calibration=calibration,
        delay_seconds=run.delay_seconds_mean,
        requests_per_second=run.request_count / run.run_seconds,
        cpu_cores=run.cpu_seconds / run.run_seconds,
        run_seconds=run.run_seconds,
        held_up_ratio=_measure_held_up_ratio(run),
    )


def _measure_held_up_ratio(run: RunResult) -> float:
    """Return the share of a run's requests with at least `_MIN_HELD_UP_SHARE` of the mean delay; 1 if it has none."""
    delays = run.delay_seconds
    if not delays:
        return 1.0
    min_seconds = _MIN_HELD_UP_SHARE * (run.delay_seconds_mean or 0.0)
    held_up_delays = [seconds for seconds in delays if seconds >= min_seconds]
    return len(held_up_delays) / len(delays)


def rate_run(result: RunResult, objective: Objective) -> Outcome:
    """Return the mean delay and the strain of a simulated run. The run must be of a whole load, not of a reduced one.

    The delay is the mean of all requests, plus the mean queue wait of RayJobs or of RayServices, whichever is longer.
    The strain is above 1 if the run misses the objective. `_rate_delays` has the details.
    """
    pod_counts = [request.pod_count for request in result.user_requests]
    return _rate_delays(_get_poll_wait_seconds(result), result.delay_seconds, pod_counts, objective)


def _get_poll_wait_seconds(result: RunResult) -> float:
    """Return the mean queue wait of RayJobs or of RayServices in a run, whichever is longer."""
    return max(result.get_queue_wait_seconds(controller) for controller in _POLLING_CONTROLLERS)


def _rate_delays(
    poll_seconds: float,
    delays: Sequence[float],
    pod_counts: Sequence[int],
    objective: Objective,
    counted_ratio: float = 1.0,
) -> Outcome:
    """Return the outcome of requests with these ``delays`` and numbers of Pods.

    Its seconds are the mean delay of the slowest ``counted_ratio`` of the requests, plus ``poll_seconds``, the queue
    wait of a poll. For its strain, each delay is divided by the time that the objective allows that request. If the
    objective asks for 95% of the requests in time, the strain is the 95th percentile of these ratios. All requests
    count for the strain, whatever ``counted_ratio`` is, and ``poll_seconds`` is not added to their delays.

    Without any requests, the wait of a poll takes the place of the delay in both figures.
    """
    if not delays:
        return Outcome(poll_seconds, poll_seconds / objective.delay_seconds)
    strains = sorted(
        delay / objective.get_allowed_seconds(pods) for delay, pods in zip(delays, pod_counts, strict=True)
    )
    required_count = math.ceil(objective.ratio * len(strains))
    counted_count = math.ceil(counted_ratio * len(delays))
    slowest_delays = sorted(delays)[-counted_count:]
    return Outcome(fmean(slowest_delays) + poll_seconds, strains[required_count - 1])


class SimulatedLoad:
    """Predicts in the simulator how a measured load goes with other settings.

    ``get_burst`` returns the value of `--burst` to simulate with a QPS that differs from the measured QPS.
    """

    def __init__(
        self, reproduction: Reproduction, random: RandomSource, objective: Objective, get_burst: Callable[[float], int]
    ) -> None:
        point = reproduction.point
        self.point = point
        self.calibration = reproduction.calibration
        # The mean operator delay of a simulated run with the settings that the load was measured with.
        self.present_delay_seconds = reproduction.delay_seconds
        self._reproduction = reproduction
        self._reduced = ReducedLoad(point, random, self.calibration)
        self._leading_polls = get_leading_polls(point)
        # The controller whose queue wait is predicted: that of the polled RayJobs or RayServices if their mean wait is
        # not far below that of RayClusters (`get_leading_polls`), and otherwise that of RayClusters.
        self.controller = "raycluster" if self._leading_polls is None else self._leading_polls.controller
        self._random = random
        self._objective = objective
        self._get_burst = get_burst
        self._task = replace(make_forecast_task(point, self.calibration, 0), controller=self.controller)

        # A run lasts until its last request is served. If a few ordinary requests come long after a burst, the run
        # would spend most of its time on the polls in between. So if the load has polls, the reduced runs leave out the
        # few requests that come after a long pause (`drop_stragglers`). The run of the whole load keeps them.
        self._core_workload = self._task.workload
        if point.measured.polling is not None:
            self._core_workload = drop_stragglers(self._task.workload)
        # The requests that were left out were not held up, so the held-up ones are a larger share of the rest.
        kept_share = max(1, len(list_sizes(self._core_workload))) / max(1, len(list_sizes(point.workload)))
        self._held_up_ratio = min(1.0, reproduction.held_up_ratio / kept_share)
        # A reduced run shrinks large clusters, but the objective allows each request time for its real number of Pods.
        self._pod_counts = {f"{arrival.kind} {arrival.key}": arrival.workers + 1 for arrival in point.workload.arrivals}
        self._runs: dict[Sizing, RunResult] = {}

    def get_outcome(self, sizing: Sizing) -> Outcome:
        """Return how the load goes with other settings, from a run of the reduced load that is scaled to the whole.

        The mean delay counts only as many of the slowest requests as the load held up with its measured settings.
        Otherwise the quick, ordinary requests around a burst would hide how much the burst gains. The queue wait of a
        poll is added to that mean. The strain counts all requests of the run (`_rate_delays`).
        """
        result = self._run_reduced(sizing)
        pod_counts = [self._pod_counts.get(request.subject, request.pod_count) for request in result.user_requests]
        delays = self._reduced.list_delay_seconds(result)
        poll_seconds = self._reduced.poll_factor * _get_poll_wait_seconds(result)
        return _rate_delays(poll_seconds, delays, pod_counts, self._objective, self._held_up_ratio)

    def get_delay_seconds(self, sizing: Sizing) -> float:
        """Return the mean operator delay of all requests with other settings.

        If the load has no requests and only polls running objects, the result is the mean queue wait of a poll.
        """
        delays = self._reduced.list_delay_seconds(self._run_reduced(sizing))
        return fmean(delays) if delays else self.get_outcome(sizing).seconds

    def has_controller(self, name: str) -> bool:
        """Whether the simulation covers a controller, such as "rayjob".

        It always covers "raycluster". It covers another controller only if the load has objects of that kind.
        """
        workload = self.point.workload
        arriving_kinds = {arrival.kind.lower() for arrival in workload.arrivals}
        existing_kinds = {existing.kind.lower() for existing in workload.existing}
        return name == "raycluster" or name in arriving_kinds or name in existing_kinds

    def get_strain(self, made: Forecast) -> float:
        """Return the delay of a forecast's slow requests, divided by their allowed time. Above 1, the load is late.

        If the objective asks for 95% of the requests in time, this is the 95th percentile of the requests' ratios. If
        the load has no requests, the queue wait of a poll takes the place of their delay.
        """
        return rate_run(made.result, self._objective).strain

    def estimate_headroom(self, made: Forecast) -> float:
        """Return the factor by which the load can grow, with a forecast's settings, until it misses the objective.

        The smaller of two estimates counts:

        - The delay of a burst grows in proportion to its size. So slow requests that use a quarter of their allowed
          time leave a factor of 4. To be safe, this uses the slow end of the forecast's interval.
        - The delay of steady work stays short until a resource is full. A resource may be busy for the whole run, plus
          the delay that the objective allows. If that is 10 s, then 50 busy seconds in a run of 90 s leave a factor of
          (90 + 10) / 50 = 2.
        """
        burst_strain = self.get_strain(made)
        delay = made.estimate("delay_seconds_mean")
        if delay is not None and delay.value:
            burst_strain *= delay.high / delay.value
        available_seconds = made.result.run_seconds + self._objective.delay_seconds
        steady_strain = self._measure_busiest_seconds(made.result) / available_seconds
        return 1.0 / max(burst_strain, steady_strain)

    def _measure_busiest_seconds(self, result: RunResult) -> float:
        """Return for how long the work of a run would fully use its busiest resource.

        The resources are the workers of each controller, the CPU limit, the client limiter's bucket for Pods, and the
        API server. For example, 1,200 Pods use a bucket with QPS 100 and a burst of 200 for 10 s.
        """
        settings = result.settings
        worker_seconds = [controller.utilisation * result.run_seconds for controller in result.controllers]
        cpu_limit_seconds = result.cpu_seconds / (settings.cpu_limit_cores or math.inf)
        pod_request_count = sum(request.attempts for request in result.requests if request.kind == "Pod")
        has_limiter = settings.qps > 0
        limiter_seconds = (pod_request_count - settings.burst) / settings.qps if has_limiter else 0.0
        server_seconds = result.server_requests * self.calibration.world.server_work_seconds
        return max(*worker_seconds, cpu_limit_seconds, limiter_seconds, server_seconds)

    def get_capacity_if_reached(self, sizing: Sizing) -> float | None:
        """Return the writes a second that the simulated API server can handle, if these settings use it fully.

        The number is rounded to two significant digits. The result is None if the server is busy for less than
        `_MIN_FULL_SERVER_RATIO` of the load's time, if the simulated server has no limit, or if the load has polls.
        """
        result = self._run_reduced(sizing)
        seconds_per_write = self.calibration.world.server_work_seconds
        if not seconds_per_write or self.point.measured.polling is not None:
            return None
        load_seconds = result.makespan_seconds or result.run_seconds
        is_server_full = result.server_requests * seconds_per_write >= _MIN_FULL_SERVER_RATIO * load_seconds
        if not is_server_full:
            return None
        return float(f"{1.0 / seconds_per_write:.2g}")

    def forecast(self, sizing: Sizing, burst: int | None = None, *, has_intervals: bool = True) -> Forecast:
        """Return the forecast for other settings, with an 80% interval for each figure.

        The values come from one run of the whole load. The intervals need several more runs with randomly drawn
        parameters. For a load that is large or has polls, these runs use the reduced load, and their intervals are
        scaled to the values of the whole load.

        If the load was measured without a known CPU limit, the forecast ignores the CPU limit of ``sizing``, and runs
        without any limit. `get_outcome` does apply such a limit. Without a ``burst``, it follows from the QPS.
        """
        settings = self._get_settings(sizing, applies_new_cpu_limit=False)
        task = replace(self._task, settings=replace(settings, burst=burst or settings.burst))
        if not has_intervals:
            return forecast(task, self._random)
        draws = self._count_draws(sizing)
        is_small_load = self._reduced.factor == 1 and self.point.measured.polling is None
        if is_small_load:
            return forecast(replace(task, draws=draws), self._random)

        reduced_task = replace(self._reduce_task(task), draws=draws)
        whole_forecast = forecast(task, self._random)
        reduced_forecast = forecast(reduced_task, self._random)
        estimates = []
        for estimate in whole_forecast.estimates:
            reduced_estimate = reduced_forecast.estimate(estimate.quantity) or estimate
            estimates.append(_add_interval(estimate, reduced_estimate, self._reduced.factor))
        return replace(whole_forecast, estimates=tuple(estimates))

    def estimate_throttling(self, sizing: Sizing, ample_cores: float) -> float:
        """Return the factor by which a CPU limit that `forecast` ignores lengthens the delay, beside an ample limit."""
        if not self._is_cpu_limit_new(sizing) or sizing.cpu_cores >= ample_cores:
            return 1.0
        ample_seconds = self.get_delay_seconds(sizing.with_value(SettingName.CPU, min(ample_cores, _MAX_CORES)))
        return max(1.0, self.get_delay_seconds(sizing) / ample_seconds) if ample_seconds else 1.0

    def _count_draws(self, sizing: Sizing) -> int:
        """Return the number of runs for a forecast's intervals: `_MIN_DRAWS` if they are long, up to `_MAX_DRAWS`.

        Within these bounds, the reduced runs together have at most `_MAX_INTERVAL_EVENTS` events. It is `_MIN_DRAWS`
        if the reduced load has fewer polled RayJobs than the whole load.
        """
        event_count = max(1, self._run_reduced(sizing).events)
        if self._reduced.poll_factor > 1:
            return _MIN_DRAWS  # runs with many polled RayJobs are long, and differ little from each other
        return max(_MIN_DRAWS, min(_MAX_DRAWS, _MAX_INTERVAL_EVENTS // event_count))

    def _reduce_task(self, task: ForecastTask) -> ForecastTask:
        """Return a task for the same forecast as ``task``, but with the reduced load."""
        workload, settings, world = self._reduced.reduce(self._core_workload, task.settings, self.calibration.world)
        whole_seconds = task.workload.duration_seconds
        if self._leading_polls is not None and whole_seconds is not None:
            # The mean wait of polls depends on how long a run lasts. The reduced run ends where the whole run does, so
            # that the interval describes the same time as the value.
            workload = replace(workload, limit_seconds=whole_seconds / self._reduced.factor)
        calibration = replace(self.calibration, world=world)
        return replace(task, workload=workload, settings=settings, calibration=calibration)

    def list_predictions(self, made: Forecast, delay_seconds: float | None) -> Iterator[Prediction]:
        """Yield the figures of a forecast, each beside its present value: first the times, then the rates.

        ``delay_seconds`` is the measured mean operator delay. If it is None or 0, the delay of the simulated run with
        the measured settings takes its place. A time is left out if its present value is unknown, or if it is below
        `_MIN_PREDICTED_SECONDS` both now and in the forecast.

        The time until a cluster is ready is also left out if RayJobs or RayServices arrive, or if polled objects suffer
        most (`get_leading_polls`). The time until the whole load is served is left out if the load has any polls.
        """
        measured = self.point.measured
        present_seconds = {
            "delay_seconds_mean": delay_seconds or self.present_delay_seconds,
            "ready_seconds_mean": get_ready_seconds(self.point) if self._leading_polls is None else None,
            "queue_wait_seconds_mean": (self._leading_polls or measured).queue_wait_seconds_mean,
            "drain_seconds": measured.makespan_seconds if measured.polling is None else None,
            "limiter_wait_seconds_mean": measured.limiter_wait_seconds_mean,
        }
        for quantity, now in present_seconds.items():
            estimate = made.estimate("makespan_seconds" if quantity == "drain_seconds" else quantity)
            if estimate is None or now is None:
                continue
            if max(estimate.value, now) >= _MIN_PREDICTED_SECONDS:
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

    def _predict_rates(self, run: RunResult) -> Iterator[Prediction]:
        """Yield the rate of API requests and the use of CPU in a run. Both rise when the same work takes less time.

        The present rate of API requests is not measured: it is that of the simulated run with the measured settings.
        The use of CPU is the measured use, times the factor by which it differs between this run and the run with the
        measured settings. It is left out if the CPU time was not measured.
        """
        present = self._reproduction
        requests_per_second = run.request_count / run.run_seconds
        yield _predict_rate("api_requests_per_second", "per_second", present.requests_per_second, requests_per_second)

        measured_cpu_seconds = self.point.measured.cpu_seconds
        if measured_cpu_seconds is not None and present.cpu_cores > 0.0:
            measured_cores = measured_cpu_seconds / present.run_seconds
            predicted_cores = measured_cores * run.cpu_seconds / run.run_seconds / present.cpu_cores
            yield _predict_rate("cpu_cores", "cores", measured_cores, predicted_cores)

    def _run_reduced(self, sizing: Sizing) -> RunResult:
        """Return a run of the reduced load with other settings. No settings are simulated twice.

        If no API request waited for the client limiter in an earlier run, a higher QPS would change nothing. So that
        earlier run is also returned for settings that differ from it only by a higher QPS.
        """
        for earlier_sizing, result in self._runs.items():
            has_only_lower_qps = (
                earlier_sizing.qps < sizing.qps and earlier_sizing.with_value(SettingName.QPS, sizing.qps) == sizing
            )
            if has_only_lower_qps and result.limiter_wait_seconds_mean == 0.0:
                return result
        if sizing not in self._runs:
            world = self._world_for_cpu_limit if self._is_cpu_limit_new(sizing) else self.calibration.world
            settings = self._get_settings(sizing, applies_new_cpu_limit=True)
            reduced_inputs = self._reduced.reduce(self._core_workload, settings, world)
            self._runs[sizing] = simulate(*reduced_inputs, self._random(1))
        return self._runs[sizing]

    @cached_property
    def _world_for_cpu_limit(self) -> WorldParameters:
        """The simulator's parameters, scaled so that the load takes the CPU time that was measured.

        A load that ran without a known CPU limit is calibrated without regard to CPU time. With those parameters, a run
        with a CPU limit would be throttled by the wrong amount.

        The CPU times of a reconcile, an API request and a watch event are first set to standard values (`spread_cpu`).
        All three are then multiplied by one factor: 3 if the load was measured to take 30 CPU seconds, and takes 10
        with the standard values. The factor is 0 if no CPU time was measured. The API server's times stay as they are.
        """
        world = spread_cpu(self.calibration.world)
        simulated_cpu_seconds = self._reduced.estimate_cpu_seconds(self.point, world)
        return scale_cpu(world, (self.point.measured.cpu_seconds or 0.0) / simulated_cpu_seconds)

    def _is_cpu_limit_new(self, sizing: Sizing) -> bool:
        """Whether the settings have a CPU limit, although the load was measured without a known limit."""
        return self.point.settings.cpu_limit_cores is None and sizing.cpu_cores < math.inf

    def _get_settings(self, sizing: Sizing, *, applies_new_cpu_limit: bool) -> OperatorSettings:
        """Return the measured settings of the simulated operator, with the concurrency, QPS and CPU limit of a sizing.

        An infinite QPS turns the client limiter off, and any other new QPS also gets a new burst. If the load was
        measured without a known CPU limit, the limit of the sizing is set only if ``applies_new_cpu_limit`` is true.
        """
        settings = replace(self.point.settings, concurrency=int(sizing.concurrency))
        if sizing.qps == math.inf:
            settings = replace(settings, qps=OFF)
        elif sizing.qps != settings.qps:
            settings = replace(settings, qps=sizing.qps, burst=self._get_burst(sizing.qps))

        is_limit_ignored = self._is_cpu_limit_new(sizing) and not applies_new_cpu_limit
        has_cpu_limit = sizing.cpu_cores < math.inf and not is_limit_ignored
        return replace(settings, cpu_limit_cores=sizing.cpu_cores if has_cpu_limit else None)


def _add_interval(estimate: Estimate, reduced: Estimate, max_scale: int) -> Estimate:
    """Return the ``estimate`` of a whole load, with the interval of the ``reduced`` load scaled to it.

    Suppose that the reduced load gives 3 s, from 2 to 5 s, and the whole load gives 12 s. The scale is then 4:

    >>> whole = Estimate("delay", value=12.0, low=12.0, high=12.0)
    >>> _add_interval(whole, Estimate("delay", value=3.0, low=2.0, high=5.0), max_scale=4)
    Estimate(quantity='delay', value=12.0, low=8.0, high=20.0)

    The scale is at most ``max_scale``, the factor by which the load was reduced, and is exactly that if the reduced
    load gives 0. The interval never reaches below 0.
    """
    scale = min(max_scale, estimate.value / reduced.value) if reduced.value else max_scale
    low = estimate.value + scale * (reduced.low - reduced.value)
    high = estimate.value + scale * (reduced.high - reduced.value)
    return replace(estimate, low=max(0.0, low), high=high)


def _predict_rate(quantity: str, unit: str, now: float, then: float) -> Prediction:
    """Return the prediction that a rate changes from ``now`` to ``then``. Its interval lies between the two values."""
    low, high = sorted((now, then))
    return Prediction(
        quantity=quantity, unit=unit, now=now, then=then, low=low, high=high, method=_METHOD, simulated=True
    )
