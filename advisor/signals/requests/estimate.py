"""What a request would wait for the operator, from its metrics alone.

No series counts requests, and means over all reconciles are mostly quick polls. So this assumes a request every few
seconds, and asks what holds it up: the queues that it passes, writes that fail, or an operator that is down.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import pairwise
from typing import Final, NamedTuple

from advisor.delay.measure import CALM_SECONDS, MIN_OBSERVED_SECONDS, LateWait, Measure
from advisor.delay.work import POD_CONTROLLER
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Category, Delay, DelayOrigin, Objective
from advisor.model.signal import Window
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.requests.restarts import list_inherited_backlogs
from advisor.signals.requests.stops import Stop, find_downtimes, find_failing_writes
from advisor.signals.samples.curves import LONGEST_PAUSE, Gauge, get_usual_pause, merge_times, select_scrapes

_REQUEST_PAUSE_SECONDS: Final = 5.0
"""Time between two assumed requests. An ordinary hour in the lab's shifts has a turn of the operator every 8 s."""
_MAX_BLOCKED_WAITS: Final = 1000
"""In a stop of more than a day, each assumed wait stands for more requests."""
_GAP_PAUSES: Final = 5.0
"""With long steps between samples, a gap is at least this many of them: a few may be missing by chance."""
_CALM_SCRAPES: Final = 2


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
CLUSTER_PASSES: Final = 2
"""A RayCluster gets its Pods in one reconcile, and becomes ready in another."""
_OWNERS: Final = ("rayjob", "rayservice")


@dataclass(frozen=True)
class OperatorSeries:
    """The series that the estimate needs; ``up`` counts the replicas that answered a scrape."""

    controllers: Sequence[ControllerSeries]
    client: ClientSeries
    up: Gauge
    object_counts: Sequence[Gauge]  # of each kind of Ray object
    scrapes: Sequence[float]
    is_kuberay: bool
    lease_outages: Sequence[Stop] = ()
    poll_seconds: Mapping[str, float] = field(default_factory=dict)  # by controller, the pause between two polls
    starts: Sequence[float] = ()  # Unix times at which a process of the operator started
    unfinished_counts: Mapping[str, Gauge] = field(default_factory=dict)  # of objects, by controller

    @cached_property
    def downtimes(self) -> list[Stop]:
        """The times in which no replica answered, or none could get the lease."""
        return [*find_downtimes(self.up, self.scrapes), *self.lease_outages]

    @cached_property
    def observed(self) -> list[Window]:
        """The times between the gaps that could hide an incident's end; a scrape that fails is no gap."""
        times = merge_times((self.scrapes, self.up.times))
        return divide_at_gaps(times, max(CALM_SECONDS, LONGEST_PAUSE * self._pause_seconds))

    @property
    def pod_controller(self) -> ControllerSeries | None:
        """The series of the controller that creates the Pods; None if the metrics do not show that controller."""
        return next((controller for controller in self.controllers if controller.name == POD_CONTROLLER), None)

    @property
    def calm_seconds(self) -> float:
        """The time without a late request that ends an incident."""
        return max(CALM_SECONDS, _CALM_SCRAPES * self._pause_seconds)

    @cached_property
    def _pause_seconds(self) -> float:
        return get_usual_pause(self.scrapes) or get_usual_pause(self.up.times)

    def divide_scrapes(self) -> list[Sequence[float]]:
        """Return the scrapes of each observed time that has at least one interval."""
        return [times for window in self.observed if len(times := select_scrapes(self.scrapes, window)) > 1]


def estimate_delay(
    series: OperatorSeries, objective: Objective, bursts: Sequence[LateWait], periods: Sequence[Window]
) -> Measure | None:
    """Estimate the operator delay; None if there are no series of a work queue, and the operator was never down.

    A backlog can come and go between two scrapes. So the waits of late ``bursts``, which follow from counters, are
    added where the scrapes show no incident. ``periods`` has the time in which each process of the operator worked.
    """
    late = _list_stopped_waits(series.downtimes, series, objective)
    parts = series.divide_scrapes()
    if not late and not (parts and any(len(controller.depth.times) for controller in series.controllers)):
        return None
    for times in parts:
        part = replace(series, scrapes=times)
        late += _list_queue_waits(part, objective)
        late += _list_inherited_waits(part, objective, periods)
    late += list_failing_waits(series, objective, assumes_backoff=True)
    measure = _make_measure(late, series.observed, objective, series.calm_seconds)
    # Counters do not show when in a gap their objects waited.
    bursts = [burst for burst in bursts if any(burst.since in part and burst.until in part for part in series.observed)]
    unseen = select_unseen(bursts, measure)
    return _make_measure(late + unseen, series.observed, objective, series.calm_seconds) if unseen else measure


def list_failing_waits(
    series: OperatorSeries, objective: Objective, *, assumes_backoff: bool = False
) -> list[LateWait]:
    """Return the waits of the assumed requests while writes keep failing; see `find_failing_writes`."""
    stops = find_failing_writes(
        series.client, series.divide_scrapes(), series.calm_seconds, assumes_backoff=assumes_backoff
    )
    return _list_stopped_waits(stops, series, objective)


def list_down_waits(downtimes: Iterable[tuple[float, float]], now: float, objective: Objective) -> list[LateWait]:
    """Return the waits of the assumed requests in some downtimes; no real request has to wait for an incident."""
    return [wait for span in downtimes for wait in _list_blocked_waits(Window(*span), now, objective.delay_seconds)]


def select_unseen(waits: Sequence[LateWait], measure: Measure) -> list[LateWait]:
    """Return the waits that overlap no incident of a measure."""
    seen = measure.find_incidents() if waits else ()
    return [
        wait
        for wait in waits
        if not any(incident.since <= wait.until and wait.since <= incident.last_late for incident in seen)
    ]


def list_observed(times: Sequence[float]) -> list[Window]:
    """Return the times that samples cover. They are divided by gaps that could hide a whole load."""
    return divide_at_gaps(times, max(MIN_OBSERVED_SECONDS, _GAP_PAUSES * get_usual_pause(times)))


def divide_at_gaps(times: Sequence[float], gap_seconds: float) -> list[Window]:
    """Return the stretches of samples between the pauses that are longer than ``gap_seconds``."""
    gaps = [(before, after) for before, after in pairwise(times) if after - before > gap_seconds]
    starts, ends = [*times[:1], *(after for _, after in gaps)], [*(before for before, _ in gaps), *times[-1:]]
    return [Window(start, end) for start, end in zip(starts, ends, strict=True)]


def _make_measure(
    late: Sequence[LateWait], observed: Sequence[Window], objective: Objective, calm_seconds: float
) -> Measure:
    now, seconds = observed[-1].end, sum(part.seconds for part in observed)
    met_ratio = max(0.0, 1.0 - sum(sum_late_seconds(late, part) for part in observed) / seconds)
    return Measure(
        Delay(objective=objective, origin=DelayOrigin.METRICS, met_ratio=met_ratio),
        now,
        late,
        lambda start, end: sum(part.overlap(start, end) for part in observed) / _REQUEST_PAUSE_SECONDS,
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


def _list_inherited_waits(
    series: OperatorSeries, objective: Objective, periods: Sequence[Window]
) -> Iterator[LateWait]:
    """Yield the late waits of the requests that were in the queue at a restart, and that new requests then overtook.

    Without these waits, an incident would seem to be over as soon as new requests are served in time.
    """
    controller = series.pod_controller
    if controller is None:
        return
    for window in list_inherited_backlogs(controller, series.scrapes, periods):
        earlier_seconds = controller.estimate_age(window.start, controller.backlog.get(window.start) or 0.0)
        seconds = earlier_seconds + window.seconds
        if seconds <= objective.delay_seconds:
            continue
        yield LateWait(
            since=window.start,  # `_list_queue_waits` covers the time before
            until=window.end,
            seconds=seconds,
            allowed_seconds=objective.delay_seconds,
            is_waiting=window.end == series.scrapes[-1],
            weight=_count_arrivals(series, Window(window.start - earlier_seconds, window.start)),
            bounds=(earlier_seconds, seconds),  # a request may be the first of the list, or the last
        )


def _get_bounds(load: _Load, *, is_kuberay: bool) -> tuple[float, float]:
    """Return the delay of a request that passes each step once, and of one that passes it as often as it can."""
    cluster_seconds = load.cluster_wait + load.creation
    low = cluster_seconds + load.owner_wait
    if not is_kuberay:
        return low, low
    return low, CLUSTER_PASSES * cluster_seconds + OWNER_PASSES * (load.owner_wait + load.owner_work)


def list_delay_ranges(
    series: OperatorSeries, times: Sequence[float], objective: Objective
) -> list[tuple[float, float]]:
    """Return the range of a request's delay for each interval between some consecutive scrapes."""
    part = replace(series, scrapes=times)
    stops = [
        stop.window
        for stop in find_failing_writes(series.client, [times], CALM_SECONDS)
        if stop.category is Category.START
    ]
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
        known = ([value or 0.0 for value in column] for column in columns)
        return list(map(max, zip([0.0] * (len(times) - 1), *known, strict=True)))

    def list_waits(controllers: Iterable[ControllerSeries]) -> list[float]:
        return find_largest(controller.list_request_waits(times) for controller in controllers)

    if not series.is_kuberay:  # nothing is known of its steps, so a request is one pass of the slowest queue
        return [_Load(wait) for wait in list_waits(series.controllers)]
    owners = [controller for controller in series.controllers if controller.name in _OWNERS]
    columns = (
        list_waits(controller for controller in series.controllers if controller.name == POD_CONTROLLER),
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
    controller = series.pod_controller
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


def _list_stopped_waits(stops: Iterable[Stop], series: OperatorSeries, objective: Objective) -> list[LateWait]:
    """Return the waits that some stops cause in the observed times."""
    waits: list[LateWait] = []
    for window, category in stops:
        for part in series.observed:
            if part.overlap(window.start, window.end) > 0.0:
                seen = Window(max(part.start, window.start), min(part.end, window.end))
                waits += _list_blocked_waits(seen, series.observed[-1].end, objective.get_allowed_seconds(0, category))
    return waits


def _list_blocked_waits(stop: Window, now: float, allowed_seconds: float) -> Iterator[LateWait]:
    """Yield the waits of the requests that arrive while none is served; each lasts until that ends.

    After failures, back-off can make it up to twice as long.
    """
    step_seconds = max(
        _REQUEST_PAUSE_SECONDS, min(CALM_SECONDS, stop.seconds / 100.0), stop.seconds / _MAX_BLOCKED_WAITS
    )
    since = stop.start
    while (seconds := stop.end - since) > allowed_seconds:
        yield LateWait(
            since=since,
            until=stop.end,
            seconds=seconds,
            allowed_seconds=allowed_seconds,
            is_waiting=stop.end == now,
            weight=step_seconds / _REQUEST_PAUSE_SECONDS,
            bounds=(seconds, seconds + min(seconds, MAX_BACKOFF_SECONDS)),
        )
        since += step_seconds
