"""Sums up the operator delay of an observation, and finds the incidents in it.

A mean over all reconciles would hide a slow sweep of jobs among thousands of quick reconciles of running objects. So
each *request* (a start, a repair or a clean-up that a user needs) is judged by itself. It is *late* if it has waited
longer for the operator than the objective allows. Late waits become an incident in three stages:

1. A late wait *counts* if, over a time of `_RECENT_SECONDS`, more requests of its category were late than the objective
   allows. That time may end up to `CALM_SECONDS` after the wait became late (see `Measure.select_counting`).
2. Counting waits form one group until there is a *calm time*: `CALM_SECONDS` of data in which no counting request is
   late.
3. A group is an *incident* if it has more than one request, and they exceed their limits by `_MIN_INCIDENT_SECONDS` in
   all. It is also an incident if it has at least `_MIN_LASTING_COUNT` requests, and the last became late at least
   `_MIN_INCIDENT_SECONDS` after the first began.

Suppose that the objective allows 10 s for 95% of the requests, and that 100 jobs start within `_RECENT_SECONDS`. If
three jobs wait 40 s each, nothing counts, since five may be late. If eight jobs that arrive together wait 40 s each,
all eight count. They exceed their limits by 8 x 30 = 240 s, so they are an incident:

>>> wait = LateWait(since=0.0, until=40.0, seconds=40.0, allowed_seconds=10.0, is_waiting=False)
>>> _is_incident(8 * [wait])
True

The incident begins when the first of those jobs began to wait, so its begin does not depend on the time range that is
analysed.

Two kinds of *span* belong to a group although no request was late in them. The span of a harmed object, such as a job
that KubeRay has failed, is an incident by itself (`model.harm`). And once a group has a failed job, it goes on through
each *time at risk*, in which the queue would fail the next job too. Jobs may end minutes apart, and each would
otherwise be an incident of its own, with a false all-clear in between.

Metrics alone show no requests. `advisor.signals.requests` then estimates late waits for the requests that would have
arrived, and the same rules apply to those *assumed* requests. All times are Unix seconds.
"""

import math
from bisect import bisect_left, bisect_right, insort
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import accumulate
from operator import attrgetter
from statistics import median_low
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.delay.work import Work, count_starved, measure_work
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.harm import FAILED_JOB, HARM_KINDS, STARVED, Harm, count_harms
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
"""An incident is over when no request that counts (`Measure.select_counting`) has been late for this long, so that a
short pause does not split one incident. If four requests arrive in a minute, a pause of this length occurs by chance in
only one case of 200. And the end of an incident is still announced within two minutes.

A gap in the data does not count towards this time, but `MAX_BLIND_SECONDS` after the last late request the incident is
over even without data (see `Measure.has_ended`). An estimate from metrics uses two scrape intervals instead of this
time, if that is longer."""
MIN_OBSERVED_SECONDS: Final = 300.0
"""An observation must be at least this long to prove that the objective is met (`Measure.has_enough_data`). The
findings of a shorter observation are not dismissed as harmless merely because no request was late. KubeRay reconciles
every RayCluster at least once in this time, so a shorter observation can miss a part of the operator's regular work. A
shorter observation can still show an incident."""
MAX_BLIND_SECONDS: Final = 6 * 3600.0
"""An incident stays open during a gap in the data, until this long after its last late request. The service also ends
an open incident once it has had no data of the operator for this long. The time is longer than the repair of a node,
and shorter than a night."""
_RECENT_SECONDS: Final = 300.0
"""The share of late requests is measured over this much time. It is the short window of the SRE workbook's fastest
alert (sre.google/workbook/alerting-on-slos)."""
_MIN_INCIDENT_SECONDS: Final = 60.0
"""The late requests of an incident exceed their limits by at least this much in all, which takes more than one request.
Or they span at least this much time, which takes `_MIN_LASTING_COUNT` requests. See `_is_incident`. An ordinary restart
of the operator, which waits 15 s for its lease, does neither."""
_MIN_LASTING_COUNT: Final = 5
"""This many late requests make an incident if they span `_MIN_INCIDENT_SECONDS`, even if each of them is only slightly
late. If the observation as a whole meets the objective, `Measure.list_late_runs` also needs this many for a run that is
too mild to be an incident."""
_MIN_OBSERVED_REQUESTS: Final = 5
"""An observation with fewer requests than this, in all categories together, is not enough to say that the objective is
met. It can still show an incident."""
_MAX_NAMED_OBJECTS: Final = 5
"""An incident names at most this many different objects: those that have waited longest."""
_MAX_SCRAPE_AGE_SECONDS: Final = 15.0
"""`Measure.is_down` takes a downtime to be still going on if it ends less than this long before `Measure.now`. Usually
such a downtime ends exactly at `now`, however far apart the scrapes are. The allowance is for the watchers of earlier
releases. There the downtime ends at its latest unanswered scrape, which is at most one scrape interval old."""


class LateWait(NamedTuple):
    """A wait for the operator that was longer than the objective allows; times are Unix seconds.

    It is the wait of one observed request, or it stands for ``weight`` requests that are similar or only assumed. If an
    observed request had several turns, ``since`` and ``until`` are those of its longest turn, apart from the exceptions
    in `_make_late_wait`.
    """

    since: float
    until: float
    seconds: float  # the operator delay; for a request that waited several times, the sum of all its waits
    allowed_seconds: float
    is_waiting: bool
    weight: float = 1.0
    bounds: tuple[float, float] | None = None  # the range of a delay that is estimated from metrics, in seconds
    request: Request | None = None

    @property
    def has_deadline(self) -> bool:
        """Whether it is the end of a job that KubeRay fails if the operator is late."""
        return self.request is not None and self.request.deadline_seconds is not None

    @property
    def category(self) -> Category:
        """The category of the request. A wait that is estimated from metrics has no request, and counts as a start."""
        return Category.START if self.request is None else self.request.category

    @property
    def is_cancelled(self) -> bool:
        """Whether its request was given up before the operator served it."""
        return self.request is not None and self.request.is_cancelled

    @property
    def late_at(self) -> float:
        """The time at which the wait exceeded its limit: `allowed_seconds` after its begin, at the latest its end."""
        return min(self.until, self.since + self.allowed_seconds)


@dataclass(slots=True)
class Group:
    """The late waits and the spans between two calm times. All times are Unix seconds.

    Attributes:
        waits: in the order in which they became late.
        harms: in the order of their begins. An object may have several.
        at_risk_until: the end of the last time at risk that prolongs the group.
        seen_until: the calm time counts from here. It is `last_late`, or later if waits were taken back.
        is_known: it continues an incident that was found earlier, and so is an incident whatever it holds.
    """

    waits: list[LateWait] = field(default_factory=list)
    harms: list[Harm] = field(default_factory=list)
    at_risk_until: float = -math.inf
    seen_until: float = -math.inf
    is_known: bool = False

    @property
    def is_empty(self) -> bool:
        """Whether it has neither a wait nor a harm."""
        return not (self.waits or self.harms)

    @property
    def is_incident(self) -> bool:
        """Whether it is serious enough to be an incident."""
        return self.is_known or bool(self.harms) or _is_incident(self.waits)

    @property
    def since(self) -> float:
        """When its first wait or harm began. A time at risk begins nothing."""
        return min(part.since for part in self._list_parts())

    @property
    def last_late(self) -> float:
        """When its last wait or span ended."""
        return max(self.at_risk_until, *(part.until for part in self._list_parts()))

    def add(self, part: LateWait | Harm) -> None:
        """Add the next wait or harm."""
        if isinstance(part, Harm):
            self.harms.append(part)
        else:
            self.waits.append(part)
        self.seen_until = max(self.seen_until, part.until)

    def _list_parts(self) -> list[LateWait | Harm]:
        return [*self.waits, *self.harms]


@dataclass(frozen=True, slots=True)
class Measure:
    """The operator delay of one observation, from which its incidents are found. All times are Unix seconds.

    Attributes:
        delay: the summary of the whole observation, such as the share of the requests that were served in time.
        now: the end of the observation.
        late: the waits that were longer than the objective allows, whether or not they count towards an incident.
        count_requests: returns how many requests, late or not, began between two times. For an estimate from metrics,
            those are assumed requests, which arrive at a steady rate.
        has_enough_data: the observation can prove that the objective is met. That takes at least `MIN_OBSERVED_SECONDS`
            and `_MIN_OBSERVED_REQUESTS` requests. An estimate from metrics needs only the time.
        calm_seconds: an incident is over after this much observed time without a late request that counts.
        observed: the times that have data, in order. It may be empty if the data has no gap.
        vanished_at: the operator's last scrape, answered or not, if the operator is no scrape target any more at `now`.
            Otherwise it is None, and it is always None if the delay is measured from observed requests.
        downtimes: the times in which no leading operator answered a scrape.
        idle_starts: the times in which a new operator process had not reconciled anything yet. Each reaches from the
            start of the process to its last scrape without a reconcile, and covers at most the first
            `USUAL_HANDOVER_SECONDS`.
        begins: for each category, the times at which its requests began their longest turn, in order. It is empty for
            metrics.
        measure_work: returns the work that waits, arrives and is served in a window.
        count_starved: given the start of an operator process and a later time, returns how many requests from before
            that start are still being overtaken by newer requests.
        started_at: when the operator's present process started, if that is known.
        harms: the objects that the delay has harmed. Their waits are not in `late`, and not in the summary.
        restarted_at: when the present process started, if it replaced one in the same Pod that had only a short run.
        risk_times: the times in which RayJobs queued so long that their ends would fail.
    """

    delay: Delay
    now: float
    late: Sequence[LateWait]
    count_requests: Callable[[float, float], float]
    has_enough_data: bool
    calm_seconds: float = CALM_SECONDS
    observed: Sequence[Window] = ()
    vanished_at: float | None = None
    downtimes: Sequence[Window] = ()
    idle_starts: Sequence[Window] = ()
    begins: Mapping[Category, Sequence[float]] = field(default_factory=dict)
    measure_work: Callable[[Window, WorkerTime | None], Work] = lambda *_: Work()
    count_starved: Callable[[float, float], int] = lambda *_: 0
    started_at: float | None = None
    harms: Sequence[Harm] = ()
    risk_times: Sequence[Window] = ()
    restarted_at: float | None = None

    @property
    def is_down(self) -> bool:
        """Whether the operator is down now, and has been for `USUAL_HANDOVER_SECONDS`: longer than a rollout takes.

        Only the latest downtime is looked at. It counts as going on if its recorded end is less than
        `_MAX_SCRAPE_AGE_SECONDS` before `now`.
        """
        latest = max(self.downtimes, key=attrgetter("end"), default=None)
        if latest is None:
            return False
        is_ongoing = self.now - latest.end < _MAX_SCRAPE_AGE_SECONDS
        return is_ongoing and latest.seconds >= USUAL_HANDOVER_SECONDS

    @property
    def has_starving_objects(self) -> bool:
        """Whether the latest scrape shows running objects that get no polls."""
        return any(harm.is_ongoing for harm in self.harms if harm.kind == STARVED)

    @property
    def is_behind(self) -> bool:
        """Whether objects starve now, or a late request that counts towards an incident still waits."""
        return self.has_starving_objects or any(wait.is_waiting for wait in self.select_counting())

    def sum_waiting(self, window: Window) -> float:
        """Return the seconds that all late requests together have waited within a window.

        Three late requests that each spent 30 s of their wait in the window give 90. Only the longest turn of each
        request counts, and a wait that stands for several requests counts by its weight.
        """
        return sum(wait.weight * window.overlap(wait.since, wait.until) for wait in self.late)

    def narrow(self, incident: Incident, window: Window) -> Incident:
        """Return an ongoing incident that spans only ``window``, with the figures of the waiting inside that window.

        This lets one phase of an incident be diagnosed by itself. If no late request waited in the window, the figures
        of ``incident`` are kept. In both cases, the median delay is at most the length of the window.
        """
        waits_in_window = []
        for wait in self.late:
            seconds_in_window = window.overlap(wait.since, wait.until)
            if seconds_in_window:
                waits_in_window.append(wait._replace(seconds=seconds_in_window))
        part = self.make_incident(waits_in_window) if waits_in_window else incident
        delay_seconds = min(part.delay_seconds, window.seconds)
        return replace(part, since=window.start, until=None, last_late=window.end, delay_seconds=delay_seconds)

    def find_incidents(self) -> tuple[Incident, ...]:
        """Return the incidents of the observation in order of time. They have their figures, but no causes yet."""
        groups = self.group_incidents(self.select_counting())
        return tuple(self.summarise(group) for group in groups)

    def list_late_runs(self) -> list[Incident]:
        """Return the incidents, and also the runs of late requests that were too mild to be one, in order of time.

        A mild run is returned as an `Incident` too. If the observation as a whole meets the objective, a mild run needs
        at least `_MIN_LASTING_COUNT` late requests. Otherwise one late request is enough.

        A mild run consists only of waits that count (see `select_counting`) and that overlap no incident. A calm time
        separates two mild runs.
        """
        incidents = self.find_incidents()
        groups: list[list[LateWait]] = []
        late_until = 0.0
        for wait in self.select_counting():
            if any(_overlaps(wait, incident) for incident in incidents):
                continue
            if not groups or wait.late_at - late_until >= self.calm_seconds:
                groups.append([])
            groups[-1].append(wait)
            late_until = max(late_until, wait.until)
        min_count = _MIN_LASTING_COUNT if self.delay.is_met else 0
        mild_runs = [self.make_incident(group) for group in groups if _sum_weights(group) >= min_count]
        return sorted((*incidents, *mild_runs), key=attrgetter("since"))

    def group_incidents(self, waits: Iterable[LateWait], *, known_until: float | None = None) -> list[Group]:
        """Divide late waits and the spans of this measure into groups, and return those that are incidents, in order.

        A new group begins after a calm time (`calm_seconds`, usually `CALM_SECONDS`) without a late request. A gap in
        the data does not count as calm, so an incident goes on across the gap, for up to `MAX_BLIND_SECONDS` after its
        last late request. But waits that were no incident before a gap are not joined to the waits after it. Otherwise
        one slow request would set the begin of an incident hours later.

        With ``known_until``, the first group continues an incident that an earlier reading has seen up to that time.
        """
        groups = [Group() if known_until is None else Group(seen_until=known_until, is_known=True)]
        harms = (harm for harm in self.harms if harm.kind in HARM_KINDS)
        parts: list[LateWait | Harm] = [*waits, *harms]
        for part in sorted(parts, key=_find_late_time):
            if self._is_over(groups[-1], _find_late_time(part)):
                groups.append(Group())
            groups[-1].add(part)
        self._add_risk_times(groups[-1])
        return [group for group in groups if group.is_incident]

    def _is_over(self, group: Group, time: float) -> bool:
        """Whether a wait that becomes late at ``time`` comes too late for a group, even after its times at risk."""
        if time - group.seen_until >= self.calm_seconds:
            self._add_risk_times(group)
        follows_pause = time - group.seen_until >= self.calm_seconds
        return follows_pause and (not group.is_incident or self.has_ended(group.seen_until, time))

    def _add_risk_times(self, group: Group) -> None:
        """Prolong a group that has a failed job by each time at risk that begins before the group has ended."""
        if not any(harm.kind == FAILED_JOB for harm in group.harms):
            return
        for span in sorted(self.risk_times, key=attrgetter("start")):
            if self.has_ended(group.seen_until, span.start):
                return
            group.at_risk_until = max(group.at_risk_until, span.end)
            group.seen_until = max(group.seen_until, span.end)

    def has_ended(self, last_late: float, time: float) -> bool:
        """Whether an incident is over at ``time``, if no request was seen to be late since ``last_late``.

        The incident is over after `calm_seconds` (usually `CALM_SECONDS`) of observed time, so a gap in the data does
        not count. Once `MAX_BLIND_SECONDS` have passed since ``last_late``, the incident is over even without any data.
        If `observed` is empty, all time counts as observed.

        The calm time begins again at `restarted_at`, since that restart may be the first of a kill loop.
        """
        restarted_at = self.restarted_at
        if restarted_at is not None and last_late < restarted_at < time and not self.has_ended(last_late, restarted_at):
            last_late = restarted_at
        seconds = time - last_late
        if self.observed and seconds < MAX_BLIND_SECONDS:
            seconds = sum(window.overlap(last_late, time) for window in self.observed)
        return seconds >= self.calm_seconds

    def find_delaying_start(self, incident: Incident) -> Window | None:
        """Return the idle time after a start of the operator that has caused an incident; None if there is none.

        A new operator process reconciles nothing at first. That idle time is the cause if more than half of the
        incident's late requests would have been in time without it. For example, a request that was allowed 10 s and
        waited 25 s, of which 20 s were in the idle time, would have been in time. Only observed requests count. If
        several idle times would each be the cause, the first is returned.
        """
        observed_waits = [wait for wait in self.late if wait.request is not None]
        waits = [wait for wait in observed_waits if incident.since <= wait.late_at <= incident.last_late]
        for idle in self.idle_starts:
            explained = [
                wait for wait in waits if wait.seconds - idle.overlap(wait.since, wait.until) <= wait.allowed_seconds
            ]
            if 2 * len(explained) > len(waits):
                return idle
        return None

    def is_explained_by_pause(self, incident: Incident, pause: Window) -> bool:
        """Whether an incident began with a restart's pause, and most of its requests were late by no more than that.

        If the operator keeps up otherwise, a pause delays the requests that come after it by at most its own length.
        Those that it has held up may wait as long again, because the new process puts them behind the later ones.
        Once no late request waits any more, the pause has been made up for, and explains no further ones.
        """
        if not pause.start - self.delay.objective.delay_seconds <= incident.since <= pause.end:
            return False
        waits = [wait for wait in self.late if _overlaps(wait, incident)]
        if 2 * _count_unbroken(waits, pause.end) < len(waits):
            return False
        later_waits = [wait for wait in waits if wait.since > pause.end]
        keeps_up = not later_waits or _measure_excess_seconds(later_waits) <= pause.seconds
        return bool(waits) and keeps_up and _measure_excess_seconds(waits) <= 2.0 * pause.seconds

    def select_counting(self) -> list[LateWait]:
        """Return the late waits that count towards an incident, in the order in which they became late.

        The objective allows a share of the requests to be late. A wait counts if that share was exceeded in the
        `_RECENT_SECONDS` up to when the wait became late. The share compares the requests that became late in that time
        with the requests that began in it. A wait also counts if the share was exceeded when another wait became late,
        less than `calm_seconds` (usually `CALM_SECONDS`) later, so that an incident includes its first late requests.
        Starts, repairs and clean-ups are judged separately, so many quick repairs cannot hide late starts. A wait
        beyond a deadline of KubeRay's always counts.
        """
        counting = (wait for category in Category for wait in self._select_counting_of(category))
        return sorted(counting, key=attrgetter("late_at"))

    def _select_counting_of(self, category: Category) -> list[LateWait]:
        """Return the late waits of one category that count towards an incident, by the rule of `select_counting`."""
        late_waits = sorted((wait for wait in self.late if wait.category is category), key=attrgetter("late_at"))
        late_times = [wait.late_at for wait in late_waits]
        running_counts = [0.0, *accumulate(wait.weight for wait in late_waits)]
        begins_of_others = [begins for other, begins in self.begins.items() if other != category]
        allowed_late_share = 1.0 - self.delay.objective.ratio

        def is_objective_missed(time: float) -> bool:
            start = time - _RECENT_SECONDS
            late_count = running_counts[bisect_right(late_times, time)] - running_counts[bisect_left(late_times, start)]
            other_count = sum(_count_between(begins, start, time) for begins in begins_of_others)
            request_count = self.count_requests(start, time) - other_count
            return late_count > allowed_late_share * request_count

        # The infinite time at the end gives every wait a next miss.
        miss_times = [*filter(is_objective_missed, late_times), math.inf]
        counting = []
        for wait in late_waits:
            next_miss_at = miss_times[bisect_left(miss_times, wait.late_at)]
            if wait.has_deadline or next_miss_at - wait.late_at < self.calm_seconds:
                counting.append(wait)
        return counting

    def summarise(self, group: Group) -> Incident:
        """Return the incident of a group that is not empty, with its figures but without a cause.

        The figures are those of its waits. Without any, the delay is the time for which its harmed objects got no turn.
        """
        since = round(group.since, 3)
        last_late = round(group.last_late, 3)
        until = last_late if self.has_ended(group.seen_until, self.now) else None
        harms = count_harms(group.harms)
        if group.waits:
            return replace(self.make_incident(group.waits), since=since, until=until, last_late=last_late, harms=harms)
        seconds = [round(harm.longest_seconds, 3) for harm in group.harms]
        return Incident(
            since=since,
            until=until,
            last_late=last_late,
            delay_seconds=median_low(seconds),
            longest_seconds=max(seconds),
            harms=harms,
        )

    def make_incident(self, late: Sequence[LateWait]) -> Incident:
        """Return the incident that consists of these late waits, with its figures but without a cause.

        There must be at least one. The incident spans all the waits, and has no end yet unless a calm time has
        followed them. If there are both observed requests and waits that were estimated from metrics, all other
        figures, such as the median delay, come from the observed requests alone.
        """
        since = min(wait.since for wait in late)
        until = max(wait.until for wait in late)
        observed_waits = [wait for wait in late if wait.request is not None]
        waits = observed_waits or late
        longest_first = sorted(waits, key=attrgetter("seconds"), reverse=True)
        requests = [wait.request for wait in longest_first if wait.request is not None]

        # Metrics do not show when most of the requests arrived. So the range of an estimated delay begins at the lower
        # bound of the median wait, and reaches up to the highest upper bound of any wait.
        median = _find_median(waits)
        low_seconds = median.seconds if median.bounds is None else median.bounds[0]
        high_seconds = max((wait.bounds[1] for wait in waits if wait.bounds is not None), default=None)
        total_seconds = sum(wait.weight * wait.seconds for wait in waits)
        kind_counts = _count_kinds(longest_first)
        return Incident(
            since=round(since, 3),
            until=round(until, 3) if self.has_ended(until, self.now) else None,
            last_late=round(until, 3),
            delay_seconds=round(low_seconds, 3),
            longest_seconds=round(longest_first[0].seconds, 3),
            high_seconds=None if high_seconds is None else round(high_seconds, 3),
            request_count=kind_counts.total() or None,
            total_seconds=round(total_seconds, 3) if requests else None,
            waiting_count=len([wait for wait in observed_waits if wait.is_waiting]),
            cancelled_count=round(_sum_weights(wait for wait in waits if wait.is_cancelled)),
            kinds=tuple(replace(kind, count=count) for kind, count in kind_counts.most_common()),
            objects=tuple(dict.fromkeys(request.subject for request in requests))[:_MAX_NAMED_OBJECTS],
            quote=_choose_quote(requests),
            is_lower_bound=median.request is not None and median.request.is_lower_bound,
        )


def _find_late_time(part: LateWait | Harm) -> float:
    """Return when a wait exceeded its limit, or when a harm began, since the objective allows no harm."""
    return part.since if isinstance(part, Harm) else part.late_at


def _sum_weights(waits: Iterable[LateWait]) -> float:
    """Return the number of requests that these waits stand for."""
    return sum(wait.weight for wait in waits)


def _count_unbroken(waits: Iterable[LateWait], since: float) -> int:
    """Count the waits that began before the first moment after ``since`` at which none of them was waiting."""
    count = 0
    busy_until = since
    for wait in sorted(waits, key=attrgetter("since")):
        if wait.since > busy_until:
            break
        count += 1
        busy_until = max(busy_until, wait.until)
    return count


def _overlaps(wait: LateWait, incident: Incident) -> bool:
    return incident.since <= wait.until and wait.since <= incident.last_late


def _is_incident(group: Sequence[LateWait]) -> bool:
    """Whether a group of late waits, in the order in which they became late, is serious enough to be an incident.

    Either the group has more than one request, and they exceed their limits by at least `_MIN_INCIDENT_SECONDS` in all.
    Or it has at least `_MIN_LASTING_COUNT` requests, and the last became late at least `_MIN_INCIDENT_SECONDS` after
    the first began. A single request is never an incident, however long it waits:

    >>> wait = LateWait(since=0.0, until=900.0, seconds=900.0, allowed_seconds=10.0, is_waiting=False)
    >>> _is_incident([wait]), _is_incident([wait, wait])
    (False, True)
    """
    count = _sum_weights(group)
    excess_seconds = sum(wait.weight * (wait.seconds - wait.allowed_seconds) for wait in group)
    is_costly = count > 1.0 and excess_seconds >= _MIN_INCIDENT_SECONDS
    is_lasting = count >= _MIN_LASTING_COUNT and group[-1].late_at - group[0].since >= _MIN_INCIDENT_SECONDS
    return is_costly or is_lasting


def _find_median(waits: Sequence[LateWait]) -> LateWait:
    """Return the wait with the median delay, where each wait counts by its weight. Of two middle waits, the shorter."""
    shortest_first = sorted(waits, key=attrgetter("seconds"))
    running_counts = list(accumulate(wait.weight for wait in shortest_first))
    return shortest_first[bisect_left(running_counts, running_counts[-1] / 2.0)]


def _measure_excess_seconds(waits: Sequence[LateWait]) -> float:
    """Return by how much the median of some late waits has exceeded its limit."""
    median = _find_median(waits)
    return median.seconds - median.allowed_seconds


def _count_kinds(waits: Iterable[LateWait]) -> Counter[RequestCount]:
    """Count the observed requests by their sort, which is a `RequestCount` of 0. Estimated waits are left out."""
    counts = Counter[RequestCount]()
    for wait in waits:
        if wait.request is not None:
            counts[RequestCount(wait.request.kind, 0, wait.category, wait.has_deadline)] += round(wait.weight)
    return counts


def _choose_quote(longest_first: Sequence[Request]) -> str:
    """Return the error of the longest-waiting request that has one, if more than half of the requests have an error.

    Otherwise return "", since the errors of a few requests do not explain the incident. The error of a request that is
    now held up for a reason other than the operator, such as a quota, does not count.
    """
    quotes = [request.quote for request in longest_first if request.quote and request.held_since is None]
    return quotes[0] if 2 * len(quotes) > len(longest_first) else ""


class _Served(NamedTuple):
    """The requests of one kind and category that the operator has served, each by the longest of its turns.

    Attributes:
        timely_begins: when the requests that were served in time began to wait, in ascending order.
        ends: when the requests were served, whether in time or late, in ascending order.
    """

    timely_begins: list[float]
    ends: list[float]


def measure_requests(requests: Iterable[Request], start: float, now: float, objective: Objective) -> Measure | None:
    """Measure the operator delay of observed requests, for the observation from ``start`` to ``now``.

    A request that never waited for the operator, or that was cancelled before it became late, is ignored. A request
    whose longest wait ended before ``start`` is left out of the summary, but can still show when an incident began.
    The result is None if no request is left for the summary.
    """
    judged = [request for request in requests if objective.can_judge(request, now)]
    longest_turns = [(request, request.get_longest_turn(now)) for request in judged]
    recent = [request for request, (_, until) in longest_turns if until >= start]
    if not recent:
        return None

    begins: dict[Category, list[float]] = {}
    served_by_kind = defaultdict[tuple[RequestKind, Category], _Served](lambda: _Served([], []))
    for request, (since, until) in sorted(longest_turns, key=lambda request_and_turn: request_and_turn[1]):
        begins.setdefault(request.category, []).append(since)
        was_served = request.waiting_since is None and request.held_since is None and not request.is_cancelled
        if was_served:
            served = served_by_kind[request.kind, request.category]
            insort(served.ends, until)
            if not objective.is_late(request, now):
                served.timely_begins.append(since)
    late_waits = [
        _make_late_wait(request, now, objective, served_by_kind[request.kind, request.category])
        for request in judged
        if objective.is_late(request, now)
    ]

    def count_requests(since: float, until: float) -> int:
        return sum(_count_between(times, since, until) for times in begins.values())

    return Measure(
        delay=_summarise(recent, now, objective),
        now=now,
        late=late_waits,
        count_requests=count_requests,
        has_enough_data=len(recent) >= _MIN_OBSERVED_REQUESTS and now - start >= MIN_OBSERVED_SECONDS,
        begins=begins,
        measure_work=partial(measure_work, judged),
        count_starved=partial(count_starved, judged),
    )


def _summarise(requests: Sequence[Request], now: float, objective: Objective) -> Delay:
    """Return how many of the requests were late, in all and by category, and the median delay of all the requests.

    For an even number of requests, the median is the longer of the two middle delays.
    """
    counts = Counter(request.category for request in requests)
    late_requests = [request for request in requests if objective.is_late(request, now)]
    late_counts = Counter(request.category for request in late_requests)
    sorted_delays = sorted(request.get_delay_seconds(now) for request in requests)
    return Delay(
        objective=objective,
        origin=DelayOrigin.REQUESTS,
        met_ratio=1.0 - late_counts.total() / len(requests),
        request_count=len(requests),
        late_count=late_counts.total(),
        median_seconds=round(sorted_delays[len(requests) // 2], 3),
        categories=tuple(
            CategoryShare(category=category, request_count=counts[category], late_count=late_counts[category])
            for category in Category
            if counts[category]
        ),
        late_end_count=sum(request.is_job_end for request in late_requests),
    )


def _count_between(times: Sequence[float], since: float, until: float) -> int:
    """Return how many of the sorted times lie between ``since`` and ``until``, including both ends."""
    return bisect_right(times, until) - bisect_left(times, since)


def _find_next(times: Sequence[float], after: float) -> float:
    """Return the first of the sorted times that is later than ``after``; infinity if there is none."""
    index = bisect_right(times, after)
    return times[index] if index < len(times) else math.inf


def _make_late_wait(request: Request, now: float, objective: Objective, served: _Served) -> LateWait:
    """Return the longest wait of a late request. ``served`` describes the served requests of the same kind.

    The end of the returned wait decides how long an incident stays open. In two cases it differs from the real end, and
    the first case takes precedence. The delay (``seconds``) is always the real sum of the request's turns.

    - The request became late, and a request that began after that was served in time. If this request still waited
      `MAX_BACKOFF_SECONDS` after the first such request began, it is stuck for a reason of its own. Its wait is cut off
      there and no longer counts as waiting, so that one stuck object does not keep an incident open for ever.
    - The user cancelled the request while its writes were failing. That shows no recovery. So its wait goes on until
      another request has been served since it became late, but for at most `MAX_BACKOFF_SECONDS` more, and not beyond
      ``now``.
    """
    since, until = request.get_longest_turn(now)
    allowed_seconds = objective.get_limit_seconds(request)
    late_at = since + allowed_seconds
    is_waiting = request.waiting_since == since
    stuck_at = _find_next(served.timely_begins, late_at) + MAX_BACKOFF_SECONDS
    if stuck_at < until:
        until = stuck_at
        is_waiting = False
    elif request.is_cancelled and request.quote:
        recovered_at = min(now, until + MAX_BACKOFF_SECONDS, _find_next(served.ends, late_at))
        until = max(until, recovered_at)
    return LateWait(since, until, request.get_delay_seconds(now), allowed_seconds, is_waiting, request=request)
