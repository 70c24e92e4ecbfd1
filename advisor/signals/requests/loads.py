"""Measures the delay of observed requests by load: runs of close arrivals, and the single requests between them."""

import math
from collections.abc import Iterable, Iterator, Sequence, Set
from statistics import fmean, median, median_low
from typing import Final

from msgspec.structs import replace

from advisor.delay.measure import measure_requests
from advisor.model.incident import (
    DelayOrigin,
    LoadDelay,
    Objective,
    Request,
    RequestKind,
)
from advisor.model.signal import Window
from advisor.signals.requests.arrivals import (
    MIN_RUN_COUNT,
    RUN_PAUSE_SECONDS,
    Arrival,
)

MIN_CUT_SECONDS: Final = 30.0
"""A run whose begin or end was not seen shows only its rate, and a shorter part may be the edge of a burst."""
RECENT_SECONDS: Final = 300.0
"""Of a load that lasts, the last part stands for all: the usual time between two analyses."""
_SINGLE_COUNTS: Final = range(5, 21)
"""How many single requests make a load: enough that two slow ones do not decide the median, and only recent ones."""
_MAX_RUNS: Final = 4
_POD_START_SECONDS: Final = 120.0
"""How long a second turn is expected. Pods that take longer wait for a node or an image, whatever the settings."""
_OPEN_SHARE: Final = 0.1
_OPEN_SECONDS: Final = 1.0
"""A load is complete if its open requests can raise the median by at most that share or that time: half of what a
comparison takes for noise."""


def list_request_loads(
    groups: Sequence[Sequence[Arrival]], unfinished: Set[Request], period: Window, objective: Objective
) -> list[LoadDelay]:
    """Return the loads that arrived in a period with the same settings; what happened after it does not count.

    `groups` are those of `group_requests`. `unfinished` are the requests that were not served by the end of the data.
    """
    runs = [group for group in groups if len(group) >= MIN_RUN_COUNT]
    singles = [arrival for group in groups if len(group) < MIN_RUN_COUNT for arrival in group]
    parts = [part for run in runs if (part := _select_part(run, period))]
    loads = select_largest([_make_load(part, unfinished, period.end, objective) for part in parts])
    # A single request that meets the backlog of a run says something about that run, and not about its own like.
    busy = [_get_busy_time(run, period.end) for run in runs if run[-1].time >= period.start - RECENT_SECONDS]
    calm_parts = _select_singles(singles, period, busy)
    return loads + [_make_load(part, unfinished, period.end, objective) for part in calm_parts]


def is_late_load(requests: Iterable[Request], now: float, objective: Objective) -> bool:
    """Whether a load missed the objective: by the share of its own requests that were in time up to ``now``.

    The objective allows no share for the ends of jobs that pass KubeRay's deadline.
    """
    measure = measure_requests(requests, -math.inf, now, objective)
    if measure is None:
        return False
    return not measure.delay.is_met or any(wait.has_deadline for wait in measure.late)


def get_slow_seconds(delays: Sequence[float], objective: Objective) -> float | None:
    """Return the delay within which the objective's share of some requests was served; None without any."""
    return round(sorted(delays)[math.ceil(objective.ratio * len(delays)) - 1], 3) if delays else None


def select_largest(runs: Sequence[LoadDelay]) -> list[LoadDelay]:
    """Return the few largest runs and the last one, so that a report of many days stays small."""
    by_time = sorted(runs, key=lambda run: run.until)
    earlier = sorted(by_time[:-1], key=lambda run: run.count * (run.pod_count or 1))
    return [*earlier[-_MAX_RUNS:], *by_time[-1:]]


def _select_part(run: Sequence[Arrival], period: Window) -> list[Arrival]:
    """Return the arrivals of a run that stand for it in a period; none if too little of it lies there."""
    start = max(period.start, run[-1].time - RECENT_SECONDS)
    part = [arrival for arrival in run if arrival.time > start]
    if len(part) < MIN_RUN_COUNT:
        return []
    began_earlier = len(part) < len(run)
    goes_on = period.end - part[-1].time < RUN_PAUSE_SECONDS
    is_short = part[-1].time - part[0].time < MIN_CUT_SECONDS
    return [] if is_short and (began_earlier or goes_on) else part


def _get_busy_time(run: Sequence[Arrival], end: float) -> Window:
    """Return the time from a run's first arrival until the first turn of each request was over."""
    return Window(run[0].time, max(arrival.request.list_turns(end)[0][1] for arrival in run))


def _select_singles(singles: Iterable[Arrival], period: Window, busy: Sequence[Window]) -> Iterator[list[Arrival]]:
    """Yield the last single requests of each kind that arrived in a period, outside of the busy times."""
    by_kind: dict[RequestKind, list[Arrival]] = {}
    for arrival in sorted(singles, key=lambda arrival: arrival.time, reverse=True):
        chosen = by_kind.setdefault(arrival.request.kind, [])
        is_wanted = len(chosen) < _SINGLE_COUNTS[-1] and arrival.time > period.start
        if is_wanted and not any(arrival.time in window for window in busy):
            chosen.append(arrival)
    return (chosen[::-1] for chosen in by_kind.values() if len(chosen) in _SINGLE_COUNTS)


def _make_load(arrivals: Sequence[Arrival], unfinished: Set[Request], end: float, objective: Objective) -> LoadDelay:
    requests = [_cut_off(arrival.request, end) for arrival in arrivals]
    delays = [request.get_delay_seconds(end) for request in requests]
    delay_seconds = median(delays)
    are_open = (_is_open(arrival.request, unfinished, end) for arrival in arrivals)
    longest_median = median(math.inf if is_open else delay for is_open, delay in zip(are_open, delays, strict=True))
    pod_count = median_low(request.pod_count for request in requests)
    return LoadDelay(
        origin=DelayOrigin.REQUESTS,
        kind=requests[0].kind,
        since=round(arrivals[0].time, 3),
        until=round(arrivals[-1].time, 3),
        count=len(requests),
        pod_count=pod_count,
        delay_seconds=round(delay_seconds, 3),
        mean_seconds=round(fmean(delays), 3),
        is_late=is_late_load(requests, end, objective),
        is_complete=longest_median - delay_seconds <= max(_OPEN_SECONDS, _OPEN_SHARE * delay_seconds),
    )


def _cut_off(request: Request, end: float) -> Request:
    turns = tuple((since, min(until, end)) for since, until in request.list_turns(end) if since < end)
    return replace(request, turns=turns, waiting_since=None)


def _is_open(request: Request, unfinished: Set[Request], end: float) -> bool:
    """Whether a request waited for the operator at a time, or had Pods that were about to start."""
    turns = request.list_turns(end)
    last_waited = max(until for since, until in turns if since < end)
    has_more_turns = request in unfinished or turns[-1][1] >= end
    return has_more_turns and end - last_waited < _POD_START_SECONDS
