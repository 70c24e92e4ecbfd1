"""The operator delay of an observation, and the incidents in it; the same rules for requests and for metrics.

A mean over all reconciles hides a late burst among quick polls, so each request is judged by itself. Its late wait
counts if, in the minutes before, more requests of its category were late than the objective allows. Counting waits
without a calm time between them are one incident. Its begin is thus that of a wait, and does not move with the range
that is analysed. Metrics show no requests; `advisor.signals.requests` gives late waits that stand for them.
"""

import math
from bisect import bisect_left, bisect_right, insort
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import accumulate
from operator import attrgetter
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.delay.work import Work, count_starved, measure_work
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS, USUAL_HANDOVER_SECONDS
from advisor.model.incident import (
    Category,
    CategoryShare,
    Delay,
    DelayOrigin,
    Incident,
    Objective,
    Request,
    RequestCount,
    RequestKind,
)
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime

CALM_SECONDS: Final = 80.0
"""An incident is over when no request has been late for this long. With four requests a minute, a pause of this length
is chance in one case of 200, and the end is still announced within two minutes."""
MIN_OBSERVED_SECONDS: Final = 300.0
"""KubeRay reconciles every RayCluster within this time, so a shorter observation can miss its regular load."""
MAX_BLIND_SECONDS: Final = 6 * 3600.0
"""An incident outlasts a gap in the data up to this length: longer than the repair of a node, shorter than a night."""
_RECENT_SECONDS: Final = 300.0
"""The share of late requests is that of this time: the short window of the SRE workbook's fastest alert
(sre.google/workbook/alerting-on-slos)."""
_MIN_INCIDENT_SECONDS: Final = 60.0
"""An incident costs this much waiting beyond the objective, or lasts this long. A restart of the operator, which waits
15 s for its lease, does neither."""
_MIN_LASTING_COUNT: Final = 5
"""Late requests that make a lasting incident, however little each one is late."""
_MAX_NAMED: Final = 5
_SCRAPE_SECONDS: Final = 15.0
"""A watcher's last scrape is not older than this."""


class LateWait(NamedTuple):
    """A wait that missed the objective, in Unix seconds; it stands for ``weight`` similar or assumed requests."""

    since: float
    until: float
    seconds: float  # the operator delay, which for a request includes its other turn
    allowed_seconds: float
    is_waiting: bool
    weight: float = 1.0
    bounds: tuple[float, float] | None = None  # of a delay from metrics, in seconds
    request: Request | None = None

    @property
    def category(self) -> Category:
        """Its request's category; metrics stand for starts."""
        return Category.START if self.request is None else self.request.category

    @property
    def late_at(self) -> float:
        """When it became late."""
        return min(self.until, self.since + self.allowed_seconds)


@dataclass(frozen=True, slots=True)
class Measure:
    """The operator delay up to ``now``: its summary, the late waits, and how many requests began between two times."""

    delay: Delay
    now: float
    late: Sequence[LateWait]
    count_requests: Callable[[float, float], float]
    has_enough_data: bool  # to say that the objective is met
    calm_seconds: float = CALM_SECONDS
    observed: Sequence[Window] = ()  # the times that have data, in order; none if there is no gap
    vanished_at: float | None = None  # the last trace of an operator that counts as down only because it is missing
    downtimes: Sequence[Window] = ()  # in which the operator answered no scrape
    idle_starts: Sequence[Window] = ()  # in which a new process had not reconciled anything yet
    begins: Mapping[Category, Sequence[float]] = field(default_factory=dict)  # of the requests, in order
    measure_work: Callable[[Window, WorkerTime | None], Work] = lambda *_: Work()
    count_starved: Callable[[float, float], int] = lambda *_: 0  # since a process start, at a later time
    started_at: float | None = None  # the operator's present process

    @property
    def is_down(self) -> bool:
        """Whether the operator is down now, and has been for longer than a rollout takes."""
        last = max(self.downtimes, key=attrgetter("end"), default=None)
        return last is not None and last.seconds >= USUAL_HANDOVER_SECONDS and self.now - last.end < _SCRAPE_SECONDS

    def sum_waiting(self, window: Window) -> float:
        """Return how long late requests waited in a time, added up."""
        return sum(wait.weight * window.overlap(wait.since, wait.until) for wait in self.late)

    def narrow(self, incident: Incident, window: Window) -> Incident:
        """Return the figures that an incident would have if it were only a part of its time."""
        waits = [
            wait._replace(seconds=seconds) for wait in self.late if (seconds := window.overlap(wait.since, wait.until))
        ]
        part = self.make_incident(waits) if waits else incident
        delay_seconds = min(part.delay_seconds, window.seconds)
        return replace(part, since=window.start, until=None, last_late=window.end, delay_seconds=delay_seconds)

    def find_incidents(self) -> tuple[Incident, ...]:
        """Return the incidents in order of time, without their causes."""
        return tuple(map(self.make_incident, self.group_incidents(self.select_counting())))

    def list_late_runs(self) -> list[Incident]:
        """Return the incidents, and in the same form the runs of late requests that were too mild to be one.

        A few late requests are no such run, as long as all requests together meet the objective.
        """
        incidents = self.find_incidents()
        groups: list[list[LateWait]] = []
        reached = 0.0
        for wait in self.select_counting():
            if any(incident.since <= wait.until and wait.since <= incident.last_late for incident in incidents):
                continue
            if not groups or wait.late_at - reached >= self.calm_seconds:
                groups.append([])
            groups[-1].append(wait)
            reached = max(reached, wait.until)
        min_count = _MIN_LASTING_COUNT if self.delay.is_met else 0
        mild = (group for group in groups if sum(wait.weight for wait in group) >= min_count)
        return sorted((*incidents, *map(self.make_incident, mild)), key=lambda run: run.since)

    def group_incidents(self, waits: Iterable[LateWait]) -> list[list[LateWait]]:
        """Return the waits of each incident. Only a calm time that was observed divides an incident."""
        groups: list[list[LateWait]] = []
        reached = -math.inf
        for wait in sorted(waits, key=attrgetter("late_at")):
            is_apart = wait.late_at - reached >= self.calm_seconds
            if is_apart and (self.has_ended(reached, wait.late_at) or not _is_incident(groups[-1])):
                groups.append([])
            groups[-1].append(wait)
            reached = max(reached, wait.until)
        return list(filter(_is_incident, groups))

    def has_ended(self, last_late: float, time: float) -> bool:
        """Whether an incident is over at a time, if no request was seen to be late in between."""
        seconds = time - last_late
        if self.observed and seconds < MAX_BLIND_SECONDS:
            seconds = sum(window.overlap(last_late, time) for window in self.observed)
        return seconds >= self.calm_seconds

    def find_delaying_start(self, incident: Incident) -> Window | None:
        """Return the idle start without which most late requests of an incident would have been in time."""
        waits = [wait for wait in self.late if wait.request and incident.since <= wait.late_at <= incident.last_late]
        for idle in self.idle_starts:
            timely = sum(wait.seconds - idle.overlap(wait.since, wait.until) <= wait.allowed_seconds for wait in waits)
            if 2 * timely > len(waits):
                return idle
        return None

    def select_counting(self) -> list[LateWait]:
        """Return the waits that became late while more were late than the objective allows, or shortly before."""
        counting = (wait for category in Category for wait in self._select_counting(category))
        return sorted(counting, key=attrgetter("late_at"))

    def _select_counting(self, category: Category) -> list[LateWait]:
        late = sorted((wait for wait in self.late if wait.category is category), key=attrgetter("late_at"))
        times, totals = [wait.late_at for wait in late], [0.0, *accumulate(wait.weight for wait in late)]

        def is_missed(time: float) -> bool:
            start = time - _RECENT_SECONDS
            late_count = totals[bisect_right(times, time)] - totals[bisect_left(times, start)]
            others = (_count_between(begins, start, time) for other, begins in self.begins.items() if other != category)
            return late_count > (1.0 - self.delay.objective.ratio) * (self.count_requests(start, time) - sum(others))

        misses = [*filter(is_missed, times), math.inf]
        return [wait for wait in late if misses[bisect_left(misses, wait.late_at)] - wait.late_at < self.calm_seconds]

    def make_incident(self, group: Sequence[LateWait]) -> Incident:
        """Return the figures of one incident's waits. Assumed requests give them only if no real one was late."""
        since, until = min(wait.since for wait in group), max(wait.until for wait in group)
        group = [wait for wait in group if wait.request is not None] or group
        middle = _find_median(group)
        by_delay = sorted(group, key=attrgetter("seconds"), reverse=True)
        # Metrics do not show when most requests came, so their range reaches up to the worst time.
        low = middle.seconds if middle.bounds is None else middle.bounds[0]
        high = max((wait.bounds[1] for wait in group if wait.bounds is not None), default=None)
        requests = [wait.request for wait in by_delay if wait.request is not None]
        quotes = [request.quote for request in requests if request.quote and request.held_since is None]
        kinds = Counter[tuple[RequestKind, Category]]()
        for wait in by_delay:
            if wait.request is not None:
                kinds[wait.request.kind, wait.category] += round(wait.weight)
        return Incident(
            since=round(since, 3),
            until=round(until, 3) if self.has_ended(until, self.now) else None,
            last_late=round(until, 3),
            delay_seconds=round(low, 3),
            longest_seconds=round(by_delay[0].seconds, 3),
            high_seconds=None if high is None else round(high, 3),
            request_count=kinds.total() or None,
            total_seconds=round(sum(wait.weight * wait.seconds for wait in group), 3) if requests else None,
            waiting_count=sum(wait.is_waiting for wait in group if wait.request is not None),
            kinds=tuple(RequestCount(kind, count, category) for (kind, category), count in kinds.most_common()),
            objects=tuple(dict.fromkeys(request.subject for request in requests))[:_MAX_NAMED],
            quote=quotes[0] if 2 * len(quotes) > len(requests) else "",
            is_lower_bound=middle.request is not None and middle.request.is_lower_bound,
        )


def _is_incident(group: Sequence[LateWait]) -> bool:
    """Whether late waits are more than one slow request or a short hiccup."""
    count = sum(wait.weight for wait in group)
    excess_seconds = sum(wait.weight * (wait.seconds - wait.allowed_seconds) for wait in group)
    is_costly = count > 1.0 and excess_seconds >= _MIN_INCIDENT_SECONDS
    is_lasting = count >= _MIN_LASTING_COUNT and group[-1].late_at - group[0].since >= _MIN_INCIDENT_SECONDS
    return is_costly or is_lasting


def _find_median(waits: Sequence[LateWait]) -> LateWait:
    ordered = sorted(waits, key=attrgetter("seconds"))
    totals = list(accumulate(wait.weight for wait in ordered))
    return ordered[bisect_left(totals, totals[-1] / 2.0)]


class _Served(NamedTuple):
    """The waits of one kind of request that the operator has served, in order of time."""

    timely_begins: list[float]
    ends: list[float]


def measure_requests(requests: Iterable[Request], start: float, now: float, objective: Objective) -> Measure | None:
    """Measure the delay of observed requests; None if none waited for the operator from ``start`` on.

    Earlier requests only show when an incident began.
    """
    judged = [request for request in requests if objective.can_judge(request, now)]
    turns = [(request, request.get_longest_turn(now)) for request in judged]
    recent = [request for request, (_, end) in turns if end >= start]
    if not recent:
        return None
    begins: dict[Category, list[float]] = {}
    served = defaultdict[tuple[RequestKind, Category], _Served](lambda: _Served([], []))
    for request, (since, until) in sorted(turns, key=lambda pair: pair[1]):
        begins.setdefault(request.category, []).append(since)
        if request.waiting_since is None and request.held_since is None and not request.is_cancelled:
            own = served[request.kind, request.category]
            insort(own.ends, until)
            if not objective.is_late(request, now):
                own.timely_begins.append(since)
    late = [
        _make_wait(request, now, objective, served[request.kind, request.category])
        for request, _ in turns
        if objective.is_late(request, now)
    ]
    return Measure(
        _summarise(recent, now, objective),
        now,
        late,
        lambda low, high: sum(_count_between(times, low, high) for times in begins.values()),
        has_enough_data=len(recent) >= _MIN_LASTING_COUNT and now - start >= MIN_OBSERVED_SECONDS,
        begins=begins,
        measure_work=partial(measure_work, judged),
        count_starved=partial(count_starved, judged),
    )


def _summarise(requests: Sequence[Request], now: float, objective: Objective) -> Delay:
    counts = Counter(request.category for request in requests)
    late_counts = Counter(request.category for request in requests if objective.is_late(request, now))
    return Delay(
        objective=objective,
        origin=DelayOrigin.REQUESTS,
        met_ratio=1.0 - late_counts.total() / len(requests),
        request_count=len(requests),
        late_count=late_counts.total(),
        median_seconds=round(sorted(request.get_delay_seconds(now) for request in requests)[len(requests) // 2], 3),
        categories=tuple(
            CategoryShare(category=category, request_count=counts[category], late_count=late_counts[category])
            for category in Category
            if counts[category]
        ),
    )


def _count_between(times: Sequence[float], low: float, high: float) -> int:
    return bisect_right(times, high) - bisect_left(times, low)


def _find_next(times: Sequence[float], after: float) -> float:
    place = bisect_right(times, after)
    return times[place] if place < len(times) else math.inf


def _make_wait(request: Request, now: float, objective: Objective, served: _Served) -> LateWait:
    """Return the wait of a late request, given the others of its kind.

    One that still waits a whole back-off after others were served in time is stuck for a reason of its own. It is then
    a blocked object, and no longer keeps an incident open. One that was cancelled while its writes failed shows no
    recovery, so it keeps the incident open until another is served, or until its last retry would have come.
    """
    since, until = request.get_longest_turn(now)
    allowed_seconds = objective.get_allowed_seconds(request.pod_count, request.category)
    is_waiting = request.waiting_since == since
    stuck_at = _find_next(served.timely_begins, since + allowed_seconds) + MAX_BACKOFF_SECONDS
    if stuck_at < until:
        until, is_waiting = stuck_at, False
    elif request.is_cancelled and request.quote:
        until = max(until, min(now, until + MAX_BACKOFF_SECONDS, _find_next(served.ends, since + allowed_seconds)))
    return LateWait(since, until, request.get_delay_seconds(now), allowed_seconds, is_waiting, request=request)
