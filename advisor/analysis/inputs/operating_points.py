"""Makes operating points of observations, and predicts one from others."""

import random
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from advisor.analysis.inputs.loading import LoadedInput, Progress, ignore_progress
from advisor.delay.measure import MIN_OBSERVED_SECONDS
from advisor.errors import NothingToAnalyseError
from advisor.model.incident import Category, Request
from advisor.model.inputs.demand_trace import DemandTrace
from advisor.model.results.comparison import BacktestRow
from advisor.model.results.whatif import MeasuredValue
from advisor.model.signal import Signal, Unit, Window
from advisor.signals.observations import Observations
from advisor.signals.operator_signals import OperatorSignals
from advisor.signals.requests.estimate import divide_at_gaps
from advisor.signals.samples.curves import LONGEST_PAUSE, select_scrapes
from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.fitting.operating_point import OperatingPoint, make_operating_point
from advisor.simulator.fitting.rebuilt_load import add_polled, rebuild_point
from advisor.simulator.forecast import Forecast, forecast, make_forecast_task
from advisor.simulator.workload import Existing, Scaling, Workload

_MAIN = "raycluster"
_LEAD_SCRAPES = 2
_MAX_POSTS = 1000.0
"""POST requests of the part of a long load that is simulated: each run then takes some hundredths of a second."""


@dataclass(frozen=True, slots=True)
class MeasuredPoint:
    """An operating point, and the window that it was measured in."""

    point: OperatingPoint
    window: Window


def require_kuberay(name: str, loaded: LoadedInput) -> None:
    """Check that the operator's reconciles can be simulated.

    Raises:
        NothingToAnalyseError: it is not KubeRay's, so the requests of its reconciles are unknown.
    """
    profile = loaded.observed.choice.profile
    if not profile.is_kuberay:
        raise NothingToAnalyseError(
            f"only KubeRay's reconciles can be simulated, and by its profile this is a {profile.title} operator",
            where=name,
            hint="analyze tells what holds it back; --profile kuberay where the profile is wrong",
        )


def list_points(name: str, loaded: LoadedInput, within: Window) -> Iterator[MeasuredPoint]:
    """Yield the operating points of a window's worst part: from object changes if none is lost, then from metrics."""
    observed = loaded.observed
    if not isinstance(observed, Observations) or not observed.choice.profile.is_kuberay:
        return
    # An episode begins at the first scrape that shows its waits. The objects that cause them came before that.
    earlier = observed.scrapes[: bisect_left(observed.scrapes, within.start)][-_LEAD_SCRAPES:]
    within = Window(min(earlier, default=within.start), within.end)
    # A simulation would run through all of a gap in the samples, however long that is.
    gap_seconds = max(MIN_OBSERVED_SECONDS, LONGEST_PAUSE * observed.usual_pause_seconds)
    stretches = divide_at_gaps(select_scrapes(observed.scrapes, within), gap_seconds)
    scrapes = max((select_scrapes(observed.scrapes, stretch) for stretch in stretches), key=len, default=())
    if len(scrapes) < 2:  # an interval has two ends
        return
    part = observed.activity.find_worst_part(scrapes, _MAX_POSTS)
    if part.start >= observed.objects_since and (recorded := _point(name, loaded, part)) is not None:
        yield recorded
    activity = observed.activity.read(select_scrapes(scrapes, part))
    if activity is not None:
        # Later starts count only if there are no earlier ones, so that a longer observation gives the same model.
        until_end = observed.scrapes[: bisect_right(observed.scrapes, part.end)]
        calm_seconds = observed.activity.measure_calm_ready_seconds(until_end)
        calm_seconds = calm_seconds or observed.activity.measure_calm_ready_seconds(observed.scrapes)
        if rebuilt := rebuild_point(name, observed.signals(part), activity, calm_seconds, random.Random):
            yield MeasuredPoint(rebuilt, part)


def get_point_in_window(name: str, loaded: LoadedInput, within: Window) -> OperatingPoint | None:
    """Return the operating point of a window; None if nothing was created or scaled in it."""
    measured = _point(name, loaded, within)
    return None if measured is None else measured.point


def get_operating_point(name: str, loaded: LoadedInput) -> MeasuredPoint:
    """Return the operating point from the first object created to the end of an input.

    Raises:
        NothingToAnalyseError: it is not KubeRay, nothing was created, or object changes are missing, so there is no
            load to simulate.
    """
    require_kuberay(name, loaded)
    measured = _point(name, loaded, loaded.info.window)
    if measured is None:
        raise NothingToAnalyseError(
            "nothing was created or scaled while the operator was observed, so there is no load to run again",
            where=name,
            hint="record with --objects while clusters are created, or describe the load in a workload file",
        )
    return measured


def _point(name: str, loaded: LoadedInput, within: Window) -> MeasuredPoint | None:
    observed = loaded.observed
    if not isinstance(observed, Observations) or not observed.choice.profile.is_kuberay:
        return None
    repairs = [request for request in observed.requests if _is_repair_in(request, within)]
    begins = (observed.traces.first_demand(within), *(repair.list_turns(within.end)[0][0] for repair in repairs))
    if (first := min((begin for begin in begins if begin is not None), default=None)) is None:
        return None
    trace, scrapes = observed.traces.trace(Window(first, within.end)), observed.scrapes
    # Counters start at the scrape before the first object, so that none of its load is missed.
    window = Window(scrapes[max(0, bisect_right(scrapes, first) - 1)], within.end)
    if activity := observed.activity.read(select_scrapes(scrapes, window)):
        trace = add_polled(trace, activity)
    point = make_operating_point(
        name, observed.signals(window), trace, look_on_seconds=_estimate_tail(observed, within, trace)
    )
    if repairs:
        workload = _add_repairs(point.workload, repairs, Window(first, within.end))
        point = replace(point, workload=workload, measured=replace(point.measured, makespan_seconds=None))
    return MeasuredPoint(point, window)


def _is_repair_in(request: Request, window: Window) -> bool:
    turns = request.list_turns(window.end)
    return request.category is Category.REPAIR and bool(turns) and turns[0][0] in window


def _add_repairs(workload: Workload, repairs: Sequence[Request], window: Window) -> Workload:
    """Add each repair as the scale-up of an empty RayCluster, which takes the same requests."""
    scalings = tuple(
        Scaling(repair.list_turns(window.end)[0][0] - window.start, f"repaired/{number}", max(1, repair.pod_count))
        for number, repair in enumerate(repairs)
    )
    existing = (*workload.existing, *(Existing(scaling.key, 0) for scaling in scalings))
    return replace(workload, existing=existing, scalings=(*workload.scalings, *scalings))


def _estimate_tail(observed: Observations, whole: Window, trace: DemandTrace) -> float | None:
    """Estimate how long the observation goes on after the last ready cluster.

    The last scrape is at a random time in the last interval, so its time alone would be biased.
    """
    last = trace.last_ready_seconds
    if last is None:
        return None
    ended = observed.ended if observed.ended is not None and whole.end >= observed.scrapes[-1] else whole.end
    return max(0.0, ended - (trace.start + last) - observed.usual_pause_seconds / 2.0)


def list_further_measurements(signals: OperatorSignals) -> tuple[MeasuredValue, ...]:
    """Return measured figures that are not part of an operating point."""
    main = signals.controller(_MAIN)
    more: list[tuple[str, Unit, Signal | None]] = [
        ("utilisation", Unit.RATIO, None if main is None else main.utilisation),
        ("cpu_cores", Unit.CORES, signals.process.cpu_cores),
        ("requests_per_second", Unit.PER_SECOND, signals.client.requests_per_second),
    ]
    return tuple(
        MeasuredValue(quantity=name, unit=unit, value=signal.value)
        for name, unit, signal in more
        if signal is not None and signal.value is not None
    )


def list_measured_values(point: OperatingPoint) -> tuple[MeasuredValue, ...]:
    """Return the measured figures of an operating point."""
    values = (
        ("makespan_seconds", point.measured.makespan_seconds),
        ("ready_seconds_mean", point.measured.ready_seconds_mean),
        ("queue_wait_seconds_mean", point.measured.queue_wait_seconds_mean),
        ("limiter_wait_seconds_mean", point.measured.limiter_wait_seconds_mean),
    )
    return tuple(
        MeasuredValue(quantity=name, unit=Unit.SECONDS, value=value) for name, value in values if value is not None
    )


def backtest(
    calibrated_on: Sequence[OperatingPoint],
    targets: Sequence[OperatingPoint],
    *,
    draws: int,
    progress: Progress = ignore_progress,
) -> Iterator[BacktestRow]:
    """Predict each target from its settings and demand alone, and yield its rows."""
    progress("calibrating")
    calibration = calibrate(calibrated_on, random.Random)
    for target in targets:
        progress(f"predicting {target.name}")
        task = make_forecast_task(target, calibration, draws)
        yield from make_rows(target, forecast(task, random.Random))


def make_rows(target: OperatingPoint, made: Forecast) -> Iterator[BacktestRow]:
    """Yield a row for each quantity that is both predicted and measured."""
    for estimate in made.estimates:
        measured = getattr(target.measured, estimate.quantity, None)
        if measured is None:
            continue
        yield BacktestRow(
            recording=target.name,
            quantity=estimate.quantity,
            predicted=estimate.value,
            low=estimate.low,
            high=estimate.high,
            measured=measured,
            relative_error=estimate.value / measured - 1.0 if measured > 0.0 else None,
        )
