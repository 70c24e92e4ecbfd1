"""Turns what a source has newly observed into entries of the record; has no clock and no store.

A late wait is measured again with each reading until it is settled: no later data can change it. The incidents are
those that `Measure` finds in the settled and the recent waits together, so they do not depend on any time range.
"""

import dataclasses
import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from advisor.analysis.inputs.recent_delay import DelayRange
from advisor.delay.measure import (
    CALM_SECONDS,
    MAX_BLIND_SECONDS,
    MIN_OBSERVED_SECONDS,
    LateWait,
    Measure,
    measure_requests,
)
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Delay, DelayOrigin, Incident, Objective, Request
from advisor.model.signal import Window
from advisor.service.record.intervals import IntervalCounter, IntervalRow
from advisor.service.record.known_requests import KnownRequest, KnownRequests
from advisor.service.record.windows import clip_windows, join_windows
from advisor.signals.requests.estimate import list_down_waits
from advisor.sources.recordings.sidecar import RecentRequests

_SETTLING_SECONDS: Final = MIN_OBSERVED_SECONDS + CALM_SECONDS
"""Whether a wait counts depends on the share of late requests around it, which is known after this time."""
CONTEXT_SECONDS: Final = MAX_BACKOFF_SECONDS + _SETTLING_SECONDS + CALM_SECONDS
"""The data before an unsettled wait that can decide it: a failed request may be retried only after the back-off."""
MAX_NAMED_REQUESTS: Final = 500
"""An incident keeps this many of its requests, and only counts the others."""
_MAX_REPEATED_SECONDS: Final = 3600.0
"""An incident waits this long for a clock that was set back. Its end and its next phase are late by as much."""
_GROUPS_PER_DOUBLING: Final = 8
_ROUNDING_SECONDS: Final = 0.001
"""The times of an incident are rounded to this."""


class Progress(msgspec.Struct, kw_only=True, omit_defaults=True):
    """Where a follower stands, in Unix seconds by the source's clock. It is stored, so new fields need a default."""

    observed: list[Window] = []  # the last hours
    answered_at: float = 0.0  # the time of a watcher's last list of requests
    watched_since: float = 0.0  # its `observed_since`
    estimated_until: float = 0.0  # up to here, estimates are settled or not needed
    estimated_waits: list[LateWait] = []  # after that
    estimated_intervals: list[IntervalRow] = []  # likewise
    settled_waits: list[LateWait] = []
    late_seen_at: float = 0.0  # when the ongoing incident last seemed to have a late request
    vanished_at: float | None = None


class MeasuredIncident(NamedTuple):
    """An incident without its cause; ``requests`` is None if nothing new is known of them."""

    incident: Incident
    is_end_observed: bool = True
    requests: tuple[Request, ...] | None = None
    teams: Mapping[str, int] = {}


@dataclass(frozen=True, slots=True)
class Entry:
    """What one reading adds to the record. One that fills a gap of the past has no ``progress``."""

    operator: str
    progress: Progress | None
    incidents: Sequence[MeasuredIncident] = ()
    observed: Sequence[Window] = ()
    intervals: Sequence[IntervalRow] = ()  # to add
    provisional: Sequence[IntervalRow] = ()  # of open requests and unsettled estimates; replaces the earlier ones
    requests: Mapping[int, KnownRequest | None] = field(default_factory=dict)
    measure: Measure | None = None  # of the source's present


class Follower:
    """Follows the delay of one operator. Each entry must be saved before the next is made.

    ``last`` is the operator's latest incident.
    """

    def __init__(
        self,
        operator: str,
        objective: Objective,
        progress: Progress | None = None,
        requests: Mapping[int, KnownRequest] | None = None,
        last: Incident | None = None,
    ) -> None:
        self.operator = operator
        self.objective = objective
        self._progress = progress or Progress()
        self._requests = KnownRequests(requests or {})
        self._last = last
        self.is_repeating_time = False
        """Whether the last reading came from a clock that was set back in an incident, and has not caught up."""

    @property
    def ongoing(self) -> Incident | None:
        """The incident that lasts."""
        return self._last if self._last is not None and self._last.until is None else None

    @property
    def observed_until(self) -> float:
        """The time up to which it has followed the operator; 0 before the first data."""
        ends = (window.end for window in self._progress.observed)
        return max((0.0 if self.ongoing is None else self.ongoing.last_late, *ends))

    @property
    def answered_at(self) -> float:
        """The time from which it needs a watcher's requests."""
        return self._progress.answered_at

    @property
    def is_undecided(self) -> bool:
        """Whether watches that have just begun show long waits, and cannot yet show whether that is an incident."""
        began, now = self._progress.watched_since, self._progress.answered_at
        if self.ongoing is not None or self.observed_until - began >= CALM_SECONDS:
            return False
        return any(
            self.objective.is_late(request, now) or (request.waiting_since or math.inf) <= began
            for request in self._requests.list_unjudged()
        )

    @property
    def needs_metrics_from(self) -> float:
        """The time from which it needs metrics to go on without a gap; an outage is measured from its begin."""
        begins = (wait.since - MIN_OBSERVED_SECONDS for wait in self._progress.estimated_waits)
        return min((self.observed_until - CONTEXT_SECONDS, *begins))

    def add_requests(self, recent: RecentRequests) -> Entry:
        """Take a watcher's answer to the question for its requests since `answered_at`."""
        progress, now, counter = self._progress, recent.time, IntervalCounter()
        if (entry := self._follow_clock(now)) is not None:
            return entry
        before = progress.answered_at
        for request in self._requests.add_answer(recent, before, progress.watched_since):
            counter.add_request(request, now, self.objective)
        for request in self._requests.list_open():
            counter.add_waiting(request, Window(before, now))
        intervals = [*counter.list_rows(), *self._settle_estimates()]
        progress.answered_at, progress.watched_since = now, recent.observed_since
        progress.estimated_until, progress.vanished_at = now, None
        measure = self._measure_requests()
        waits = self._settle_requests(measure, before - _SETTLING_SECONDS)
        waits += list_down_waits(recent.downtimes, now, self.objective)
        self._requests.forget(now - CONTEXT_SECONDS)
        observed = [Window(min(now, max(before, recent.observed_since)), now)]
        present = dataclasses.replace(
            measure or self._make_empty_measure(now),
            downtimes=[Window(*downtime) for downtime in recent.downtimes],
            started_at=recent.working_since,
        )
        return self._make_entry(self._find_incidents(waits, observed, CALM_SECONDS), observed, intervals, present)

    def add_estimate(
        self, measure: Measure, ranges: Sequence[DelayRange] = (), until: float = math.inf
    ) -> Entry | None:
        """Take the delay that metrics show; None if they show nothing new. Intervals end at ``until``."""
        progress, now = self._progress, measure.now
        if (entry := self._follow_clock(now)) is not None:
            return entry
        observed = self._select_conclusive(measure)
        if now <= self.observed_until or not observed:
            return None
        # A source that has lost its past cannot measure the unsettled time again.
        intervals = self._settle_estimates() if measure.observed[0].start > progress.estimated_until else []
        start = max(progress.estimated_until, measure.observed[0].start)
        border = max(start, now - _SETTLING_SECONDS)
        waits = [wait for wait in measure.select_counting() if wait.until > start]
        progress.settled_waits += [wait for wait in waits if wait.until <= border]
        progress.estimated_waits = [wait for wait in waits if wait.until > border]
        intervals += _count_estimates(clip_windows(observed, start, min(border, until)), measure, ranges)
        progress.estimated_intervals = _count_estimates(clip_windows(observed, border, until), measure, ranges)
        progress.estimated_until, progress.vanished_at = border, measure.vanished_at
        unsettled = self._settle_requests(self._measure_requests(), progress.answered_at - _SETTLING_SECONDS)
        observed = clip_windows(observed, start, now)
        incidents = self._find_incidents((*progress.estimated_waits, *unsettled), observed, measure.calm_seconds)
        return self._make_entry(incidents, observed, intervals, measure)

    def has_lost_trace(self, now: float) -> bool:
        """Whether an incident lasts, and its operator has been gone for too long to wait for its end."""
        traced_at = self._progress.vanished_at or self.observed_until
        return self.ongoing is not None and now - traced_at >= MAX_BLIND_SECONDS

    def give_up(self) -> Entry:
        """Settle what is known, and close the ongoing incident, whose end will not be observed."""
        closed = []
        if (ongoing := self.ongoing) is not None:
            self._last = replace(ongoing, until=ongoing.last_late, waiting_count=0)
            closed.append(MeasuredIncident(self._last, is_end_observed=False))
        return self._make_entry(closed, (), self._settle_estimates())

    def _follow_clock(self, now: float) -> Entry | None:
        """Return the entry of a reading whose clock was set back; None for any other.

        The record has that time already. So an incident stands as it is until the clock has caught up, as in a gap.
        """
        behind_seconds = self.observed_until - now
        is_set_back = behind_seconds > (0.0 if self.is_repeating_time else _SETTLING_SECONDS)
        self.is_repeating_time = is_set_back and self.ongoing is not None and behind_seconds <= _MAX_REPEATED_SECONDS
        if self.is_repeating_time:
            return self._make_entry((), (), ())
        return self._start_again() if is_set_back else None

    def _start_again(self) -> Entry:
        """Forget the times of a clock that was set back, which would hide all that follows."""
        entry = self.give_up()
        self._requests.clear()
        self._progress, self._last = Progress(), None
        return self._make_entry(entry.incidents, (), entry.intervals)

    def _select_conclusive(self, measure: Measure) -> Sequence[Window]:
        """Return the times that metrics can judge.

        They end an incident of requests only if they have shown it too, and no request may still wait for its retry.
        """
        ongoing = self.ongoing
        if ongoing is None or ongoing.request_count is None:
            return measure.observed
        if not ongoing.quote and any(wait.until > ongoing.last_late - CALM_SECONDS for wait in measure.late):
            return measure.observed
        if not any(wait.is_waiting for wait in measure.late):
            return ()
        return join_windows(Window(wait.since, wait.until) for wait in measure.late)

    def _settle_estimates(self) -> list[IntervalRow]:
        """Take the unsettled estimates as they are, and return their intervals."""
        progress, intervals = self._progress, self._progress.estimated_intervals
        progress.settled_waits += progress.estimated_waits
        progress.estimated_waits, progress.estimated_intervals = [], []
        progress.estimated_until = max(progress.estimated_until, self.observed_until)
        return intervals

    def _measure_requests(self) -> Measure | None:
        return measure_requests(self._requests.list_unjudged(), -math.inf, self._progress.answered_at, self.objective)

    def _make_empty_measure(self, now: float) -> Measure:
        no_delay = Delay(objective=self.objective, origin=DelayOrigin.METRICS, met_ratio=1.0)
        return Measure(no_delay, now, (), lambda *_: 0.0, has_enough_data=False)

    def _settle_requests(self, measure: Measure | None, settled_until: float) -> list[LateWait]:
        """Settle the waits of requests that are old enough, and return the others that count."""
        progress, border = self._progress, self._progress.answered_at - _SETTLING_SECONDS
        if measure is None:
            return []
        counting = [wait for wait in measure.select_counting() if wait.until > settled_until]
        # A request whose second wait is longer than its settled first one still counts once.
        again = {_identify(wait.request) for wait in counting if wait.request is not None}
        earlier = (wait for wait in progress.settled_waits if wait.weight > 1 or _identify(wait.request) not in again)
        progress.settled_waits = [*earlier, *(wait for wait in counting if wait.until <= border)]
        recent = [wait for wait in counting if wait.until > border]
        # A request that stays stuck outlives those by which it was judged, and would then seem to be one of few.
        stuck = {wait for wait in measure.late if wait.late_at <= border and _lasts_beyond(wait, border)}
        self._requests.mark_judged(stuck.difference(recent))
        return recent

    def _find_incidents(
        self, recent: Iterable[LateWait], observed: Sequence[Window], calm_seconds: float
    ) -> list[MeasuredIncident]:
        """Return the ongoing incident and the new ones; those that are over stay as they are."""
        progress, ongoing = self._progress, self.ongoing
        progress.observed = join_windows((*progress.observed, *observed))
        now = self.observed_until
        measure = dataclasses.replace(
            self._make_empty_measure(now), calm_seconds=calm_seconds, observed=progress.observed
        )
        waits = self._drop_closed((*progress.settled_waits, *recent), now)
        if ongoing is not None:
            # This wait is an incident by itself, so the group stays one whatever evidence is taken back.
            until = max(ongoing.last_late, progress.late_seen_at)
            waits.append(LateWait(ongoing.since, until, 1.0, 0.0, is_waiting=False, weight=math.inf))
        found = [self._measure_group(group, measure) for group in measure.group_incidents(waits)]
        kept = self._drop_closed(progress.settled_waits, now)
        if self.ongoing is None:
            kept = [wait for wait in kept if wait.until > now - CONTEXT_SECONDS]
        progress.settled_waits = _condense(kept)
        progress.observed = [window for window in progress.observed if window.end > now - MAX_BLIND_SECONDS]
        return found

    def _drop_closed(self, waits: Iterable[LateWait], now: float) -> list[LateWait]:
        """Return the waits that belong to no incident that is over."""
        last = self._last
        if last is None or last.since > now:
            return list(waits)
        border = last.since if last.until is None else last.until + CALM_SECONDS
        return [wait for wait in waits if wait.until > border + _ROUNDING_SECONDS]

    def _measure_group(self, group: Sequence[LateWait], measure: Measure) -> MeasuredIncident:
        """Return the incident of some waits, which becomes the last one. Requests give better figures than metrics."""
        ongoing, last = self.ongoing, self._last
        waits = [wait for wait in group if math.isfinite(wait.weight)]
        named = [wait for wait in waits if wait.request is not None]
        incident = measure.make_incident(named or waits) if waits or ongoing is None else ongoing
        last_late = round(max((wait.until for wait in waits), default=incident.last_late), 3)
        since = round(min(wait.since for wait in group), 3) if ongoing is None else ongoing.since
        if ongoing is None and last is not None and since < last.last_late < last_late:
            since = last.last_late
        seen_at = self._progress.late_seen_at = max(wait.until for wait in group)
        self._last = replace(incident, since=since, last_late=last_late, until=None)
        if measure.has_ended(seen_at, measure.now):
            self._last = replace(self._last, until=last_late, waiting_count=0)
        after = clip_windows(measure.observed, seen_at + _ROUNDING_SECONDS, seen_at + measure.calm_seconds)
        is_end_observed = self._last.until is None or bool(after)
        if not named:
            return MeasuredIncident(self._last, is_end_observed)
        longest = sorted(named, key=attrgetter("seconds"), reverse=True)[:MAX_NAMED_REQUESTS]
        requests = tuple(wait.request for wait in longest if wait.request is not None)
        return MeasuredIncident(self._last, is_end_observed, requests, _count_teams(named))

    def _make_entry(
        self,
        incidents: Sequence[MeasuredIncident],
        observed: Sequence[Window],
        intervals: Sequence[IntervalRow],
        measure: Measure | None = None,
    ) -> Entry:
        progress, counter = self._progress, IntervalCounter()
        for request in self._requests.list_open():
            counter.add_request(request, progress.answered_at, self.objective)
        provisional = [*counter.list_rows(), *progress.estimated_intervals]
        changes = self._requests.take_changes()
        return Entry(self.operator, progress, incidents, observed, intervals, provisional, changes, measure)


def _count_estimates(windows: Iterable[Window], measure: Measure, ranges: Sequence[DelayRange]) -> list[IntervalRow]:
    counter = IntervalCounter()
    for window in windows:
        counter.add_estimates(window, measure.late, ranges, measure.delay.objective)
    return counter.list_rows()


def _identify(request: Request | None) -> tuple[str, float] | None:
    return None if request is None else (request.identity, request.list_turns(0.0)[0][0])


def _lasts_beyond(wait: LateWait, time: float) -> bool:
    """Whether a wait goes on after a time; the measure may have stopped counting it earlier."""
    return wait.until > time or (wait.request is not None and wait.request.waiting_since == wait.since)


def _get_namespace(request: Request) -> str:
    return request.subject.partition(" ")[2].partition("/")[0]


def _count_teams(waits: Iterable[LateWait]) -> dict[str, int]:
    teams = Counter[str]()
    for wait in waits:
        if wait.request is not None:
            teams[_get_namespace(wait.request)] += round(wait.weight)
    return dict(teams.most_common())


def _condense(waits: Iterable[LateWait]) -> list[LateWait]:
    """Keep the longest waits, and join similar ones of the rest, so that an incident of days stays small."""
    ordered = sorted(waits, key=attrgetter("seconds"), reverse=True)
    groups: dict[object, list[LateWait]] = {}
    for wait in ordered[MAX_NAMED_REQUESTS:]:
        request = wait.request
        sort = None if request is None else (request.kind, request.category, _get_namespace(request))
        groups.setdefault((sort, round(_GROUPS_PER_DOUBLING * math.log2(wait.seconds))), []).append(wait)
    return [*ordered[:MAX_NAMED_REQUESTS], *map(_join_waits, groups.values())]


def _join_waits(waits: Sequence[LateWait]) -> LateWait:
    weight = sum(wait.weight for wait in waits)
    return waits[0]._replace(
        since=min(wait.since for wait in waits),
        until=max(wait.until for wait in waits),
        seconds=sum(wait.weight * wait.seconds for wait in waits) / weight,
        weight=weight,
    )
