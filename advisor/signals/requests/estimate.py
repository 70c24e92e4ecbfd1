"""What a request would wait for the operator, from its metrics alone.

No series counts requests, and means over all reconciles are mostly quick polls. So this assumes a request every few
seconds, and asks what holds it up: the queues that it passes, creations that fail, or an operator that is down.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Final, NamedTuple

from advisor.delay.measure import CALM_SECONDS, MIN_OBSERVED_SECONDS, LateWait, Measure
from advisor.knowledge.defaults import FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS
from advisor.model.incident import Delay, DelayOrigin, Objective
from advisor.model.signal import Window
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.samples.curves import Gauge, get_usual_pause

_REQUEST_PAUSE_SECONDS: Final = 5.0
"""Time between two assumed requests. An ordinary hour in the lab's shifts has a turn of the operator every 8 s."""
_GAP_PAUSES: Final = 5.0
"""With long steps between samples, a gap is at least this many of them: a few may be missing by chance."""
_CALM_SCRAPES: Final = 2
_FAILING_SHARE: Final = 0.2
"""Share of failed creations that counts, as in the alerts. With a dead webhook for Pods in the lab, it often stayed
below a half: RayClusters, Services and Events are still created, and back-off makes the failures rare."""


class _Load(NamedTuple):
    """Seconds that a request takes in each step; the owner is a RayJob or RayService."""

    cluster_wait: float
    creation: float = 0.0
    owner_wait: float = 0.0
    owner_work: float = 0.0  # the longest running reconcile, which may be another object's


_OWNER_PASSES_UNTIL_PODS: Final = 2
OWNER_PASSES: Final = 3
"""A RayJob is initialised in one reconcile, gets its RayCluster in the next, and is submitted in a third
(ray-project/kuberay, ray-operator/controllers/ray/rayjob_controller.go)."""
_CLUSTER_PASSES: Final = 2
"""A RayCluster gets its Pods in one reconcile, and becomes ready in another."""
_OWNERS: Final = ("rayjob", "rayservice")


@dataclass(frozen=True, slots=True)
class OperatorSeries:
    """The series that the estimate needs; ``up`` counts the replicas that answered a scrape."""

    controllers: Sequence[ControllerSeries]
    client: ClientSeries
    up: Gauge
    object_counts: Sequence[Gauge]  # of each kind of Ray object
    scrapes: Sequence[float]
    is_kuberay: bool


def estimate_delay(series: OperatorSeries, objective: Objective, bursts: Sequence[LateWait]) -> Measure | None:
    """Estimate the operator delay; None without the series of a work queue.

    A backlog can come and go between two scrapes. So the waits of late ``bursts``, which follow from counters, are
    added where the scrapes show no incident.
    """
    scrapes = series.scrapes
    if len(scrapes) < 2 or not any(len(controller.depth.times) for controller in series.controllers):
        return None
    now = max(scrapes[-1], *series.up.times[-1:], 0.0)
    calm_seconds = max(CALM_SECONDS, _CALM_SCRAPES * get_usual_pause(scrapes))
    stops = (*_find_failing_creations(series, objective, calm_seconds), *_find_downtimes(series.up, scrapes[0]))
    late = [*_list_queue_waits(series, objective)]
    late += [wait for stop in stops for wait in _list_blocked_waits(stop, now, objective)]
    # A scrape that fails shows that the operator is down, so it is no gap.
    observed = list_observed(sorted({*scrapes, *(time for time in series.up.times if time > scrapes[0])}))
    measure = _make_measure(late, observed, objective, calm_seconds)
    if not bursts:
        return measure
    seen = measure.find_incidents()
    unseen = [
        burst
        for burst in bursts
        if not any(incident.since <= burst.until and burst.since <= incident.last_late for incident in seen)
    ]
    return _make_measure(late + unseen, observed, objective, calm_seconds)


def list_observed(times: Sequence[float]) -> list[Window]:
    """Return the times that samples cover. They are divided by gaps that could hide a whole load."""
    gap_seconds = max(MIN_OBSERVED_SECONDS, _GAP_PAUSES * get_usual_pause(times))
    gaps = [(before, after) for before, after in pairwise(times) if after - before > gap_seconds]
    starts, ends = [*times[:1], *(after for _, after in gaps)], [*(before for before, _ in gaps), *times[-1:]]
    return [Window(start, end) for start, end in zip(starts, ends, strict=True)]


def _make_measure(
    late: Sequence[LateWait], observed: Sequence[Window], objective: Objective, calm_seconds: float
) -> Measure:
    begin, now, seconds = observed[0].start, observed[-1].end, sum(part.seconds for part in observed)
    met_ratio = max(0.0, 1.0 - sum_late_seconds(late, Window(-math.inf, now)) / seconds)
    return Measure(
        Delay(objective=objective, origin=DelayOrigin.METRICS, met_ratio=met_ratio),
        now,
        late,
        lambda start, end: (end - max(start, begin)) / _REQUEST_PAUSE_SECONDS,
        has_enough_data=seconds >= MIN_OBSERVED_SECONDS,
        calm_seconds=calm_seconds,
        observed=observed,
    )


def sum_late_seconds(late: Sequence[LateWait], window: Window) -> float:
    """Return the time of a window that at least one of the waits covers."""
    total_seconds, reached = 0.0, window.start
    for wait in sorted(late, key=lambda wait: wait.since):
        total_seconds += max(0.0, min(wait.until, window.end) - max(wait.since, reached))
        reached = max(reached, wait.until)
    return total_seconds


def _list_queue_waits(series: OperatorSeries, objective: Objective) -> Iterator[LateWait]:
    """Yield the intervals between scrapes in which a request would have been late for the queues."""
    times = series.scrapes
    for (start, end), load in zip(pairwise(times), _list_loads(series, objective), strict=True):
        cluster_seconds = load.cluster_wait + load.creation
        seconds = cluster_seconds + _OWNER_PASSES_UNTIL_PODS * load.owner_wait
        if seconds <= objective.delay_seconds:
            continue
        known_seconds = max(load.cluster_wait, load.creation, load.owner_wait)  # it has been like this for that long
        arrived = _count_arrivals(series, Window(end - known_seconds, end))
        yield LateWait(
            since=end - known_seconds,
            until=end,
            seconds=seconds,
            allowed_seconds=objective.delay_seconds,
            is_waiting=end == times[-1],
            weight=arrived * min(1.0, (end - start) / known_seconds),  # later scrapes see the same requests
            bounds=_get_bounds(load, is_kuberay=series.is_kuberay),
        )


def _get_bounds(load: _Load, *, is_kuberay: bool) -> tuple[float, float]:
    """Return the delay of a request that passes each step once, and of one that passes it as often as it can."""
    cluster_seconds = load.cluster_wait + load.creation
    low = cluster_seconds + load.owner_wait
    if not is_kuberay:
        return low, low
    return low, _CLUSTER_PASSES * cluster_seconds + OWNER_PASSES * (load.owner_wait + load.owner_work)


def list_delay_ranges(
    series: OperatorSeries, times: Sequence[float], objective: Objective
) -> list[tuple[float, float]]:
    """Return the range of a request's delay for each interval between some consecutive scrapes."""
    part = replace(series, scrapes=times)
    stops = list(_find_failing_creations(part, objective, CALM_SECONDS))
    ranges = []
    for end, load in zip(times[1:], _list_loads(part, objective), strict=True):
        low, high = _get_bounds(load, is_kuberay=series.is_kuberay)
        blocked_seconds = max((end - stop.start for stop in stops if end in stop), default=0.0)
        ranges.append((low + blocked_seconds, high + blocked_seconds))
    return ranges


def _list_loads(series: OperatorSeries, objective: Objective) -> list[_Load]:
    """Return the times of a request's steps in each interval between scrapes."""
    times = series.scrapes

    def find_largest(columns: Iterable[Sequence[float | None]]) -> list[float]:
        rows = zip([0.0] * (len(times) - 1), *columns, strict=True)
        return [max(value or 0.0 for value in row) for row in rows]

    def list_waits(controllers: Iterable[ControllerSeries]) -> list[float]:
        return find_largest(controller.list_request_waits(times) for controller in controllers)

    if not series.is_kuberay:  # nothing is known of its steps, so a request is one pass of the slowest queue
        return [_Load(wait) for wait in list_waits(series.controllers)]
    owners = [controller for controller in series.controllers if controller.name in _OWNERS]
    columns = (
        list_waits(controller for controller in series.controllers if controller.name == "raycluster"),
        _list_creation_seconds(series, objective),
        list_waits(owners),
        find_largest(controller.longest.last_each(times) for controller in owners),
    )
    return list(map(_Load._make, zip(*columns, strict=True)))


def _count_arrivals(series: OperatorSeries, window: Window) -> float:
    """Return the requests of a time: the assumed ones, or the new Ray objects if a burst has brought more."""
    # The counts may rise a little before the queues show their objects.
    start = window.start - _REQUEST_PAUSE_SECONDS
    created = ((count.get(window.end) or 0.0) - (count.get(start) or 0.0) for count in series.object_counts)
    return max((window.seconds / _REQUEST_PAUSE_SECONDS, *created))


def _list_creation_seconds(series: OperatorSeries, objective: Objective) -> list[float]:
    """Return how long a RayCluster's reconcile took in each interval, less the allowance for what it has created."""
    times = series.scrapes
    controller = next((controller for controller in series.controllers if controller.name == "raycluster"), None)
    if controller is None:
        return [0.0] * (len(times) - 1)
    seconds = []
    rows = zip(times[1:], controller.longest.last_each(times), controller.active.last_each(times), strict=True)
    for time, longest, workers in rows:
        if not longest:
            seconds.append(0.0)
            continue
        created = series.client.requests(Window(time - longest, time), lambda code, _: code == "201") or 0.0
        seconds.append(max(0.0, longest - objective.seconds_per_pod * created / max(1.0, workers or 1.0)))
    return seconds


def _find_failing_creations(series: OperatorSeries, objective: Objective, calm_seconds: float) -> Iterator[Window]:
    """Yield the times in which many creations failed at the API server, or did not reach it.

    A refusal with 4xx is left out: it is as likely one team's quota as a fault of the platform. Back-off spreads the
    retries ever wider, so a pause ends such a time only if a creation has succeeded.
    """
    times = series.scrapes
    failed = series.client.list_creations(times, lambda code: code.startswith("5") or not code.isdigit())
    if not any(failed):
        return
    succeeded = series.client.list_creations(times, lambda code: code.startswith("2"))
    needed_failures = math.log2(objective.delay_seconds / FIRST_BACKOFF_SECONDS)  # for one key to be late
    first, last, count, has_succeeded = 0.0, 0.0, 0.0, False
    for time, failures, successes in zip(times[1:], failed, succeeded, strict=True):
        is_failing = failures > 0.0 and failures >= _FAILING_SHARE * (failures + successes)
        has_succeeded = not is_failing and (has_succeeded or successes > 0.0)
        is_over = time - last >= (calm_seconds if has_succeeded else MAX_BACKOFF_SECONDS)
        if count and is_over:
            yield from [Window(first, last)] if count >= needed_failures else []
            count = 0.0
        if is_failing:
            first, last, count = first if count else time, time, count + failures
    if count >= needed_failures:
        yield Window(first, last if has_succeeded else times[-1])


def _find_downtimes(up: Gauge, start: float) -> Iterator[Window]:
    """Yield the times from the first to the last of consecutive scrapes that no replica answered."""
    first = last = None
    for time, answering in zip(*up.slice(Window(start, math.inf)), strict=True):
        if not answering:
            first, last = first or time, time
        elif first is not None and last is not None:
            yield Window(first, last)
            first = None
    if first is not None and last is not None:
        yield Window(first, last)


def _list_blocked_waits(stop: Window, now: float, objective: Objective) -> Iterator[LateWait]:
    """Yield the waits of the requests that arrive while nothing is created; each lasts until that ends.

    After failures, back-off can make it up to twice as long.
    """
    step_seconds = max(_REQUEST_PAUSE_SECONDS, min(CALM_SECONDS, stop.seconds / 100.0))
    since = stop.start
    while (seconds := stop.end - since) > objective.delay_seconds:
        yield LateWait(
            since=since,
            until=stop.end,
            seconds=seconds,
            allowed_seconds=objective.delay_seconds,
            is_waiting=stop.end == now,
            weight=step_seconds / _REQUEST_PAUSE_SECONDS,
            bounds=(seconds, seconds + min(seconds, MAX_BACKOFF_SECONDS)),
        )
        since += step_seconds
