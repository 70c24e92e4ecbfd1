"""The operator delay of an observation, from its requests and its metrics."""

from dataclasses import replace
from functools import partial
from itertools import pairwise

import msgspec

from advisor.delay.measure import Measure, measure_requests
from advisor.model.handover import StartKind
from advisor.model.incident import Delay, DelayOrigin, LoadDelay, Objective
from advisor.model.signal import Window
from advisor.signals.metrics.kill_loops import MAX_QUICK_RUN_SECONDS
from advisor.signals.observations import Observations
from advisor.signals.requests.combining import add_downtimes, add_estimate
from advisor.signals.requests.estimate import OperatorSeries, estimate_delay, list_delay_ranges, list_failing_waits
from advisor.signals.requests.estimated_loads import estimate_loads, list_late_bursts
from advisor.signals.requests.loads import list_request_loads
from advisor.signals.requests.queue_work import count_starved_keys, estimate_work
from advisor.signals.settings import get_measured_values


def measure_delay(observed: Observations, objective: Objective) -> Measure | None:
    """Return the operator delay: of the requests as far as they were seen, else as the metrics show it.

    It includes the time before a rollout, which may have ended an incident.
    """
    if observed.whole() is None:
        return None
    scrapes, series = observed.all_scrapes, replace(observed.select_series(), scrapes=observed.answered_scrapes)
    now = max(scrapes[-1], observed.ended or 0.0)
    measured = measure_requests(observed.requests, scrapes[0], now, objective)
    if measured is None:
        measured = _estimate_delay(observed, series, now, objective)
    else:
        estimated = _estimate_delay(observed, series, now, objective) if observed.unwatched else None
        failing = list_failing_waits(series, objective)
        measured = add_estimate(measured, scrapes[0], failing, estimated, observed.unwatched)
    if measured is None and observed.list_harms():
        measured = _measure_nothing(now, objective)
    if measured is None:
        return None
    downtimes = [stop.window for stop in series.downtimes]
    idle_starts = tuple(handover.idle for handover in observed.list_handovers() if handover.idle is not None)
    measured = add_downtimes(measured, downtimes, observed.downtimes)
    started_at = max(observed.starts, default=None)
    return replace(
        measured,
        idle_starts=idle_starts,
        started_at=started_at,
        harms=observed.list_harms(),
        risk_times=observed.risk_times,
        restarted_at=_find_quick_restart(observed),
    )


def _find_quick_restart(observed: Observations) -> float | None:
    """Return the start of the present process if that is no rollout, and has ended a short run of the one before."""
    for previous, start in pairwise(observed.starts[-2:]):
        if start - previous <= MAX_QUICK_RUN_SECONDS and observed.find_handover(start).kind is StartKind.RESTART:
            return start
    return None


def _measure_nothing(now: float, objective: Objective) -> Measure:
    """Return a measure for the harms of an operator that has had no request, and has answered no scrape."""
    delay = Delay(objective=objective, origin=DelayOrigin.REQUESTS, met_ratio=1.0, request_count=0)
    return Measure(delay, now, late=(), count_requests=lambda *_: 0.0, has_enough_data=False)


def _estimate_delay(observed: Observations, series: OperatorSeries, now: float, objective: Objective) -> Measure | None:
    scrapes = observed.all_scrapes
    starts = [start for start in observed.starts if scrapes[0] < start < now]
    first, *later = (Window(*bounds) for bounds in pairwise((scrapes[0], *starts, now)))
    periods = (first, *(observed.find_handover(lifetime.start).find_serving_time(lifetime.end) for lifetime in later))
    bursts = [burst for period in periods for burst in list_late_bursts(series, period, objective)]
    estimated = estimate_delay(series, objective, bursts, periods)
    if estimated is None:
        return None
    return replace(
        estimated,
        vanished_at=observed.find_last_trace(estimated.now),
        measure_work=partial(estimate_work, series),
        count_starved=partial(count_starved_keys, series.pod_controller),
    )


def list_load_delays(
    observed: Observations, objective: Objective, episode: Window, measure: Measure | None
) -> tuple[LoadDelay, ...]:
    """Return the delay of the loads since the last rollout and of those before it, in order of time.

    ``episode`` is the time that the report is about, and ``measure`` the result of `measure_delay`.
    """
    if observed.whole() is None:
        return ()
    found = observed.with_earlier_time().find_loads()
    loads = []
    for period in found.periods[-2:]:
        serving = found.skip_handover(period)
        delays = list_request_loads(found.list_groups(serving), observed.unfinished_requests, serving, objective)
        if not delays and observed.controllers:
            runs = [] if measure is None else measure.list_late_runs()
            delays = estimate_loads(found, serving, episode, objective, runs)
        for load in delays:
            settings = get_measured_values(observed.settings(Window(period.start, load.until)))
            loads.append(msgspec.structs.replace(load, settings=settings))
    return tuple(sorted(loads, key=lambda load: load.until))


def list_scrape_delays(observed: Observations, objective: Objective) -> list[tuple[Window, tuple[float, float]]]:
    """Return each interval between two scrapes with the range of a request's delay, by the metrics."""
    times = observed.answered_scrapes
    ranges = list_delay_ranges(observed.select_series(), times, objective) if len(times) > 1 else []
    return [(Window(*bounds), ends) for bounds, ends in zip(pairwise(times), ranges, strict=True)]
