"""The loads that metrics alone show: bursts of new Ray objects or Pods, and the steady work between them.

A burst is measured by what arrives, the number of Ray objects. Its delay follows from the sums of queue and work time,
which also hold a backlog that came and went between two scrapes.

These sums are means, and can miss a wait: new RayJobs may get their Pods quickly, and then wait behind polls. So they
do not decide whether a load was late. The report's runs of late requests do, as for the loads of the recommendation.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise
from statistics import fmean, median
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.delay.measure import LateWait
from advisor.model.incident import (
    DelayOrigin,
    Incident,
    LoadDelay,
    Objective,
    RequestKind,
)
from advisor.model.signal import Window, divide
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.requests.arrivals import (
    MIN_RUN_COUNT,
    Rise,
    list_rises,
)
from advisor.signals.requests.estimate import OWNER_PASSES, OperatorSeries, list_delay_ranges
from advisor.signals.requests.found_loads import FoundLoads
from advisor.signals.requests.loads import (
    MIN_CUT_SECONDS,
    RECENT_SECONDS,
    select_largest,
)
from advisor.signals.requests.measured_waits import bound_delay
from advisor.signals.samples.curves import increase, select_scrapes

_OWNERS: Final = (RequestKind.RAYJOB, RequestKind.RAYSERVICE)
_MIN_AWAITED_SHARE: Final = 0.5
"""Share of a new RayCluster's time in queue and reconcile for which a request waits, at least. Its other reconciles
follow from the events of its Pods. The share was 0.55 to 0.9 in sweeps of RayJobs in the lab."""
_CALM_SHARE: Final = 0.1
"""A burst is served when fewer than this share of its RayClusters wait or run, which no longer moves their median."""
_MIN_CREATIONS: Final = 2
"""Every RayCluster gets a Service and a head Pod."""
_MIN_SCRAPES: Final = 3
"""A steady load needs two intervals, so that one slow reconcile does not decide its delay."""


class _Served(NamedTuple):
    """The time in which the operator worked on a burst; unless `is_complete`, it had not finished."""

    burst: Rise
    window: Window
    is_complete: bool


def estimate_loads(
    found: FoundLoads, period: Window, episode: Window, objective: Objective, runs: Sequence[Incident]
) -> list[LoadDelay]:
    """Return the loads of a period with the same settings.

    The steady loads are the last minutes without a burst, and `episode`, which is the one that a report is about.
    `runs` are the runs of late requests.
    """
    series = found.series
    times = select_scrapes(series.scrapes, period)
    served = _list_served(series, found.list_rises(period), times) if series.is_kuberay else []
    bursts = [
        _judge(_make_burst_load(series, one, objective), one.window, runs)
        for one in served
        if not _has_just_begun(one.burst, times)
    ]
    busy = [one.window for one in served]
    for window in _select_pod_bursts(found, times, busy):
        bursts.append(_judge(_make_pod_load(found, window, objective), window, runs))
        busy = [*busy, window]
    windows = _list_calm_times(period, busy, times)[-1:]
    if not any(window.overlap(episode.start, episode.end) for window in busy):
        windows.append(episode)
    steady = [part for window in dict.fromkeys(windows) if _is_enough(part := select_scrapes(times, window))]
    loads = (_judge(_make_steady_load(series, part, objective), Window(part[0], part[-1]), runs) for part in steady)
    return select_largest(bursts) + [load for load in loads if not _is_aftermath(load, busy)]


def _judge(load: LoadDelay, served: Window, runs: Sequence[Incident]) -> LoadDelay:
    """Return a load that is late exactly if requests were late while it was served.

    Steady work has the delay of its median interval, so they must have been late for most of its time. If the load's
    own figures do not show the lateness, it gets the delay of those requests.
    """
    late_seconds = [served.overlap(run.since, run.last_late) for run in runs]
    tolerated_seconds = served.seconds / 2.0 if load.kind is None else 0.0
    if sum(late_seconds) <= tolerated_seconds:
        return replace(load, is_late=False)
    if load.is_late:
        return load
    run = runs[late_seconds.index(max(late_seconds))]
    high_seconds = run.high_seconds or run.delay_seconds
    return replace(load, is_late=True, delay_seconds=run.delay_seconds, high_seconds=high_seconds)


def _is_aftermath(load: LoadDelay, bursts: Sequence[Window]) -> bool:
    """Whether a late time follows a burst, whose further steps it may be: an upgrade, say, then moves the traffic."""
    return load.is_late and any(0.0 <= load.since - burst.end < RECENT_SECONDS for burst in bursts)


def list_late_bursts(series: OperatorSeries, period: Window, objective: Objective) -> Iterator[LateWait]:
    """Yield a wait for each burst that missed the objective, of those that lie wholly in a period with one process."""
    times = select_scrapes(series.scrapes, period)
    for served in _list_served(series, list_rises(series.object_counts, times), times) if series.is_kuberay else ():
        burst, window = served.burst, served.window
        # With only its last objects, a burst would get the time that all of them waited.
        if not served.is_complete or window.start == times[0]:
            continue
        load = _make_burst_load(series, served, objective)
        pod_count = round(_count_creations(series, window) / burst.size)  # with a few Services among them
        allowed_seconds = objective.get_allowed_seconds(pod_count)
        if load.typical_seconds > allowed_seconds:
            yield LateWait(
                since=fmean(burst.scrapes[:2]),  # its first objects came at some time between these scrapes
                until=select_scrapes(times, window)[-2],  # the last interval was calm
                seconds=load.typical_seconds,
                allowed_seconds=allowed_seconds,
                is_waiting=False,
                weight=burst.size,
                bounds=(load.delay_seconds, load.high_seconds or load.delay_seconds),
            )


def _list_served(series: OperatorSeries, rises: Sequence[Rise], times: Sequence[float]) -> list[_Served]:
    """Return the bursts of all kinds, except the RayClusters that follow from a burst of their owners."""
    bursts = [rise for rise in rises if rise.size >= MIN_RUN_COUNT]
    owned = [_follow(series, burst, times) for burst in bursts if burst.kind in _OWNERS]
    own = [
        _follow(series, burst, times)
        for burst in bursts
        if burst.kind not in _OWNERS and not any(burst.scrapes[1] in served.window for served in owned)
    ]
    return owned + own


def _has_just_begun(burst: Rise, times: Sequence[float]) -> bool:
    """Whether more of a short burst may follow, so that its size is unknown."""
    return burst.scrapes[-1] == times[-1] and burst.scrapes[-1] - burst.scrapes[1] < MIN_CUT_SECONDS


def _follow(series: OperatorSeries, burst: Rise, times: Sequence[float]) -> _Served:
    """Follow a burst to the first scrape by which Pods were created, and few RayClusters kept the operator busy."""
    begin, arrived = burst.scrapes[0], burst.scrapes[-1]
    later = select_scrapes(times, Window(arrived, arrived + RECENT_SECONDS))
    controllers = _select(series, RequestKind.RAYCLUSTER)

    def has_pods(end: float) -> bool:
        """The queue of RayClusters is also calm while their owners still wait in theirs."""
        return _count_creations(series, Window(begin, end)) >= _MIN_CREATIONS * burst.size

    def count_keys(time: float) -> float:
        return sum((one.depth.get(time) or 0.0) + (one.active.get(time) or 0.0) for one in controllers)

    for start, end in pairwise(later):
        mean_keys = _sum_key_seconds(controllers, Window(start, end)) / (end - start)
        was_calm = max(mean_keys, count_keys(end)) < _CALM_SHARE * burst.size
        # A recording may stop as soon as its load is served.
        ends_idle = end == times[-1] and not count_keys(end)
        if has_pods(end) and (was_calm or ends_idle):
            return _Served(burst, Window(begin, end), is_complete=True)
    return _Served(burst, Window(begin, later[-1]), is_complete=False)


def _select(series: OperatorSeries, kind: RequestKind) -> list[ControllerSeries]:
    return [controller for controller in series.controllers if controller.name == kind.value]


def _sum_key_seconds(controllers: Sequence[ControllerSeries], window: Window) -> float:
    """Return the time that all keys together spent in the queues and in reconciles."""
    return sum(increase((*controller.wait, *controller.work), window) or 0.0 for controller in controllers)


def _count_creations(series: OperatorSeries, window: Window) -> float:
    return series.client.requests(window, lambda code, _: code == "201") or 0.0


def _count_reconciles(controllers: Sequence[ControllerSeries], window: Window) -> float:
    return sum(increase(controller.done, window) or 0.0 for controller in controllers)


def _make_burst_load(series: OperatorSeries, served: _Served, objective: Objective) -> LoadDelay:
    burst, window = served.burst, served.window
    cluster_low, cluster_high = _estimate_cluster_seconds(series, served, objective)
    # Most reconciles of an owner are polls that nobody waits for, so only its few passes count, each with the mean.
    owners = _select(series, burst.kind) if burst.kind in _OWNERS else []
    pass_seconds = divide(_sum_key_seconds(owners, window), _count_reconciles(owners, window)) or 0.0
    low = cluster_low + pass_seconds
    high = cluster_high + OWNER_PASSES * pass_seconds
    return _make_load(burst.kind, burst.window, burst.size, (low, high), objective, is_complete=served.is_complete)


def _estimate_cluster_seconds(series: OperatorSeries, served: _Served, objective: Objective) -> tuple[float, float]:
    """Return the range of the time for which a burst's request waited for the RayCluster controller.

    That follows from its share of all time in queue and reconciles, unless the measured waits refute so long a delay.
    """
    controller = series.pod_controller
    if controller is None:
        return 0.0, 0.0
    high = _sum_key_seconds([controller], served.window) / served.burst.size
    low = _MIN_AWAITED_SHARE * high
    measured = bound_delay(controller, served.burst, select_scrapes(series.scrapes, served.window))
    if measured is None:
        return low, high
    is_impossible = max(measured) < low
    is_falsely_late = max(measured) <= objective.delay_seconds < math.sqrt(low * high)
    return measured if is_impossible or is_falsely_late else (low, high)


def _select_pod_bursts(found: FoundLoads, times: Sequence[float], busy: Sequence[Window]) -> list[Window]:
    """Return the whole bursts of creations without new Ray objects: scale-ups, and repairs."""
    if not found.series.is_kuberay or len(times) < _MIN_SCRAPES:
        return []
    whole = (burst for burst in found.bursts if times[0] < burst.start and burst.end + MIN_CUT_SECONDS <= times[-1])
    return [burst for burst in whole if not any(burst.overlap(other.start, other.end) for other in busy)]


def _make_pod_load(found: FoundLoads, burst: Window, objective: Objective) -> LoadDelay:
    """Return a burst of Pods with the delay of its worst interval.

    Its length depends on the settings, and nothing shows when its requests came, so they count as simultaneous.
    """
    times = select_scrapes(found.series.scrapes, burst)
    count = round(found.creations.count_excess(burst))
    delay_range = max(list_delay_ranges(found.series, times, objective))
    return _make_load(RequestKind.SCALE_UP, Window(times[1], times[1]), count, delay_range, objective, is_complete=True)


def _list_calm_times(period: Window, busy: Sequence[Window], times: Sequence[float]) -> list[Window]:
    """Return the last minutes of each time between bursts that is long enough to be a load."""
    bursts = sorted(busy, key=lambda window: window.start)
    starts = (period.start, *(window.end for window in bursts))
    ends = (*(window.start for window in bursts), period.end)
    calm = (Window(max(start, end - RECENT_SECONDS), end) for start, end in zip(starts, ends, strict=True))
    return [window for window in calm if _is_enough(select_scrapes(times, window))]


def _is_enough(times: Sequence[float]) -> bool:
    return len(times) >= _MIN_SCRAPES and times[-1] - times[0] >= MIN_CUT_SECONDS


def _make_steady_load(series: OperatorSeries, times: Sequence[float], objective: Objective) -> LoadDelay:
    """Return the load of a time without a burst, with what a request would have waited in its median interval."""
    lows, highs = zip(*list_delay_ranges(series, times, objective), strict=True)
    window = Window(times[0], times[-1])
    count = round(_count_reconciles(series.controllers, window))
    return _make_load(None, window, count, (median(lows), median(highs)), objective, is_complete=True)


def _make_load(
    kind: RequestKind | None,
    window: Window,
    count: int,
    delay_range: tuple[float, float],
    objective: Objective,
    *,
    is_complete: bool,
) -> LoadDelay:
    low, high = delay_range
    return LoadDelay(
        origin=DelayOrigin.METRICS,
        kind=kind,
        since=round(window.start, 3),
        until=round(window.end, 3),
        count=count,
        delay_seconds=round(low, 3),
        high_seconds=round(high, 3),
        is_late=math.sqrt(low * high) > objective.delay_seconds,
        is_complete=is_complete,
    )
