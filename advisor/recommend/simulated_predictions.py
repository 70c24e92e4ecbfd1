"""Simulated effects of the advised settings on the observed load.

The simulator is used only if it reproduces the present waits and work. Otherwise the calculated effects of
``advise`` remain.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

import msgspec

from advisor.model.advice import Advice, Direction, Prediction
from advisor.model.policy import Policy
from advisor.simulator.calibration import UNKNOWN_REQUEST_SECONDS, RandomSource, calibrate, describe_assumed_capacity
from advisor.simulator.forecast import Forecast, forecast, make_forecast_task
from advisor.simulator.operating_point import MeasuredFigures, OperatingPoint
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.run_result import RunResult

_DRAWS = 12
_CLOSE = 0.25
"""Largest relative difference between the simulated and the measured present."""
_NOISE_SECONDS = 0.2
_MIN_SECONDS = 0.001
"""Times that are and stay shorter are not reported."""
_METHOD = "runs of a simulated operator calibrated on what was measured; low and high are an 80 % interval"
_GUESS = "; so far beyond the workers that were measured that it is a guess: measure again after each step"


@dataclass(frozen=True, slots=True)
class SimulatedAdvice:
    """Advice with the fewest sufficient workers, and its predicted effects."""

    advice: Advice
    predictions: tuple[Prediction, ...]


def simulate_advice(
    point: OperatingPoint, advice: Advice, policy: Policy, random: RandomSource
) -> SimulatedAdvice | None:
    """Simulate the advised settings; None without a change, or if the present is not reproduced."""
    load = point.workload
    created = sum(arrival.workers + 1 for arrival in load.arrivals) + sum(scaling.workers for scaling in load.scalings)
    standing = sum(cluster.workers + 1 for cluster in load.existing)
    if not advice.changes_settings or not created or created + standing > policy.most_simulated_pods:
        return None
    calibration = calibrate([point], random)
    task = make_forecast_task(point, calibration, 0)

    def run(settings: OperatorSettings, draws: int = 0) -> Forecast:
        return forecast(replace(task, settings=settings, draws=draws), random)

    now = run(point.settings).result
    if not _repeats(now, point.measured):
        return None
    if calibration.only_settings is not None:
        return SimulatedAdvice(_add_action(advice, UNKNOWN_REQUEST_SECONDS), predictions=())
    advice = _take_fewest_workers(advice, lambda fewer: _cost(run(_settings(point.settings, fewer)).result), policy)
    made = run(_settings(point.settings, advice), _DRAWS)
    if made.assumes_capacity:
        advice = _add_action(advice, describe_assumed_capacity(calibration.world))
    return SimulatedAdvice(advice, tuple(_predictions(made, now, point.measured)))


def _add_action(advice: Advice, action: str) -> Advice:
    return msgspec.structs.replace(advice, actions=(*advice.actions, action))


def _settings(current: OperatorSettings, advice: Advice) -> OperatorSettings:
    """Return the settings after the advice is applied."""
    concurrency, qps, burst, cpu = (
        knob.value if knob.moves else None for knob in (advice.concurrency, advice.qps, advice.burst, advice.cpu_cores)
    )
    return replace(
        current,
        concurrency=current.concurrency if concurrency is None else int(concurrency),
        qps=current.qps if qps is None else qps,
        burst=current.burst if burst is None else max(1, int(burst)),
        cpu_limit_cores=current.cpu_limit_cores if cpu is None else cpu,
    )


def _repeats(now: RunResult, measured: MeasuredFigures) -> bool:
    """Whether the simulated present fits the measured one."""
    main = now.controller("raycluster")
    if main is None or measured.busy_worker_seconds is None:
        return False
    pairs = (
        (main.queue_wait_seconds_mean, measured.queue_wait_seconds_mean, _NOISE_SECONDS),
        (now.ready_seconds_mean, measured.ready_seconds_mean, _NOISE_SECONDS),
        (now.busy_worker_seconds("raycluster"), measured.busy_worker_seconds, 0.0),
    )
    return all(
        simulated is not None and abs(simulated - real) <= max(noise, _CLOSE * real)
        for simulated, real, noise in pairs
        if real is not None
    )


def _take_fewest_workers(advice: Advice, cost: Callable[[Advice], float], policy: Policy) -> Advice:
    """Return the advice with the fewest workers that are about as good as the advised number."""
    knob = advice.concurrency
    if knob.direction is not Direction.RAISE or knob.value is None or knob.current is None:
        return advice
    wanted = cost(advice)
    for workers in range(int(knob.current) + 1, int(knob.value)):
        reason = f"{knob.reason}; in the simulation {workers} are as good as {knob.value:.0f}"
        fewer = msgspec.structs.replace(knob, value=float(workers), reason=reason)
        changed = msgspec.structs.replace(advice, concurrency=fewer)
        if cost(changed) <= wanted * (1.0 + policy.smallest_gain_ratio):
            return changed
    return advice


def _cost(result: RunResult) -> float:
    """Return the time until clusters are ready, or the queue wait without new clusters."""
    main = result.controller("raycluster")
    waited = 0.0 if main is None else main.queue_wait_seconds_mean or 0.0
    return result.ready_seconds_mean or waited


def _predictions(made: Forecast, now: RunResult, measured: MeasuredFigures) -> Iterator[Prediction]:
    method = _METHOD + (_GUESS if made.is_beyond else "")
    names = {
        "queue_wait_seconds_mean": measured.queue_wait_seconds_mean,
        "ready_seconds_mean": measured.ready_seconds_mean,
        "drain_seconds": measured.makespan_seconds,
        "limiter_wait_seconds_mean": measured.limiter_wait_seconds_mean,
    }
    for quantity, present in names.items():
        estimate = made.estimate("makespan_seconds" if quantity == "drain_seconds" else quantity)
        if estimate is None or present is None or max(estimate.value, present) < _MIN_SECONDS:
            continue
        yield Prediction(
            quantity=quantity,
            unit="seconds",
            now=present,
            then=estimate.value,
            low=estimate.low,
            high=estimate.high,
            method=method,
            simulated=True,
        )
    yield from _rates(made.result, now, measured, method)


def _rates(then: RunResult, now: RunResult, measured: MeasuredFigures, method: str) -> Iterator[Prediction]:
    """Yield rates of requests and CPU, which rise as the same work takes less time."""
    before, after = (sum(sent.requests for sent in result.requests) / result.run_seconds for result in (now, then))
    yield _between("api_requests_per_second", "per_second", before, after, method)
    if measured.cpu_seconds is not None and now.cpu_seconds > 0.0:
        cores = measured.cpu_seconds / now.run_seconds
        more = then.cpu_seconds / then.run_seconds / (now.cpu_seconds / now.run_seconds)
        yield _between("cpu_cores", "cores", cores, cores * more, method)


def _between(quantity: str, unit: str, now: float, then: float, method: str) -> Prediction:
    """Return a predicted rate; its interval reaches from the present to the simulated one."""
    low, high = sorted((now, then))
    return Prediction(
        quantity=quantity, unit=unit, now=now, then=then, low=low, high=high, method=method, simulated=True
    )
