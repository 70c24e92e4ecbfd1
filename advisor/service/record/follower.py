"""Follows the delay of one operator from reading to reading, and finds its incidents. It has no clock and no store.

A request is something that a user waits for the operator to do, such as starting a job. A request that waits longer
than the objective allows has a "late wait". Late waits count towards an incident if, within five minutes, more requests
were late than the objective allows. They become an incident only if they are serious enough; `advisor.delay.measure`
has these rules. An incident ends after a "calm time" of 80 s without a late wait. Only observed time counts as calm,
and metrics that are scraped rarely need a longer calm time.

A reading is either the watcher's list of recent requests, or an estimate of the delay from metrics. Each reading shows
only the recent past, but an incident may last for days. So the follower carries the late waits from one reading to the
next. A wait that has ended within the last 380 s is measured again with each reading, because later requests can still
change whether it counts. After that the wait is "settled", and is kept as it is. The incidents are found in the settled
and the recent waits together. They therefore do not depend on how often the source is read.

Suppose that two RayJobs wait from second 0 to second 50, and two others wait from 0 to 600. Each may wait 10 s.

- At 100, all four waits are late, and the reading gives an ongoing incident since 0.
- At 430, the first two waits ended 380 s ago, and are settled. The incident still counts four requests.
- At 680, no request has been late for 80 s. The incident is closed, and its end is 600.

Each reading gives one `Entry`, except for an estimate that adds nothing (`Follower.add_estimate`). The entry includes
the follower's own state, so that a restarted service can go on.
"""

import dataclasses
import math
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
    Group,
    LateWait,
    Measure,
    measure_requests,
)
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.harm import Harm, merge_harms
from advisor.model.incident import Delay, DelayOrigin, Incident, Objective, Request
from advisor.model.signal import Window
from advisor.service.record.intervals import IntervalCounter, IntervalRow
from advisor.service.record.known_requests import KnownRequest, KnownRequests
from advisor.service.record.late_waits import condense_waits, count_by_namespace, drop_repeated_waits, lasts_beyond
from advisor.service.record.windows import clip_windows, join_windows
from advisor.signals.requests.estimate import list_down_waits
from advisor.sources.recordings.sidecar import RecentRequests

_SETTLING_SECONDS: Final = MIN_OBSERVED_SECONDS + CALM_SECONDS
"""A late wait is measured again with each reading until it has been over for this long (380 s), and is then final.

Whether a wait counts towards an incident depends on the share of late requests in the minutes around it. That share is
known only after this time. For the same reason, the last 380 s of an estimate from metrics are provisional. And the
source's clock counts as set back only if a reading is more than this far behind the record.

A final wait is still dropped if a later wait of the same request counts, so that the request counts only once.
"""
CONTEXT_SECONDS: Final = MAX_BACKOFF_SECONDS + _SETTLING_SECONDS + CALM_SECONDS
"""How far back data can still change the verdict on a wait that is not settled (1,460 s).

The time is this long because the operator may retry a failed request only after its longest back-off, 1,000 s. Metrics
are read from at least this far back (`Follower.needs_metrics_from`). A finished request is forgotten when its last wait
has been over for longer than this. So is a settled wait, unless an incident is ongoing. The waits of an incident that
has ended are forgotten immediately.
"""
MAX_NAMED_REQUESTS: Final = 500
"""An incident keeps this many of its late requests by name: those that waited longest. It only counts the others."""
_MAX_REPEATED_SECONDS: Final = 3600.0
"""If the source's clock is set back during an incident by up to this much, the incident waits until the clock has
caught up. The end of the incident, and its next phase, are then noticed late by as much. If the clock is set back
further, the incident is closed immediately. A clock that is at most 380 s behind does not count as set back at all."""
_ROUNDING_SECONDS: Final = 0.001
"""The times of an incident are rounded to milliseconds, so comparisons with unrounded times allow this difference."""


class Progress(msgspec.Struct, kw_only=True, omit_defaults=True):
    """What the service remembers of an operator's delay between two readings, in Unix seconds by the source's clock.

    A late wait is "settled" when it has been over for 380 s; it is then no longer measured again. This value is stored,
    so a new field needs a default.
    """

    # The times in which the source had data. A window is kept whole until its end is six hours old.
    observed: list[Window] = []
    answered_at: float = 0.0  # the time of the watcher's last list of requests
    watched_since: float = 0.0  # the `observed_since` of that list, which changes when the watcher restarts
    estimated_until: float = 0.0  # up to here, estimates from metrics are settled, or the watcher made them unnecessary
    # The late waits from metrics that count towards an incident, and end after `estimated_until`.
    estimated_waits: list[LateWait] = []
    estimated_intervals: list[IntervalRow] = []  # the delay from metrics after `estimated_until`
    settled_waits: list[LateWait] = []  # those that belong to the ongoing incident, or may still become part of one
    # When the latest incident last seemed to have a late request, even if the watcher later took that wait back. The
    # value stays after that incident has ended, and is 0 before the first incident.
    late_seen_at: float = 0.0
    vanished_at: float | None = None  # the last trace of an operator that counts as down only because it is missing
    harms: list[Harm] = []  # those of the ongoing incident, one for each object and kind
    jobs_at_risk_at: float = 0.0  # when the watcher last saw RayJobs queue so long that their ends would fail


class MeasuredIncident(NamedTuple):
    """The times and figures of an incident after a reading. Its cause comes later, from an analysis."""

    incident: Incident
    # False if the source had no data at all in the calm time (usually 80 s) that directly follows the last late wait,
    # or if `Follower.give_up` has closed the incident. It is true while the incident lasts.
    is_end_observed: bool = True
    # The late requests that waited longest, at most 500. None if this reading names none; the record then keeps those
    # that it has.
    requests: tuple[Request, ...] | None = None
    teams: Mapping[str, int] = {}  # the number of late requests by namespace, the largest number first
    harms: tuple[Harm, ...] = ()


@dataclass(frozen=True, slots=True)
class Entry:
    """What one reading of an operator's delay adds to the record."""

    operator: str
    progress: Progress | None  # the follower's new state; None in an entry that fills a gap of the past
    incidents: Sequence[MeasuredIncident] = ()  # the incidents that have begun, gone on or ended
    observed: Sequence[Window] = ()  # the times for which this reading had data
    intervals: Sequence[IntervalRow] = ()  # final counts of the delay, which are added to the stored counts
    # Counts that may still change: those of open requests and of unsettled estimates. They replace the provisional
    # counts of the previous entry.
    provisional: Sequence[IntervalRow] = ()
    # The remembered requests that have changed, by number. None means that the request is forgotten.
    requests: Mapping[int, KnownRequest | None] = field(default_factory=dict)
    # The present delay at the source, from which the outlook of an incident is made. It is None in an entry that gives
    # up, fills a gap, or comes from a clock that was set back. No new outlook is made then.
    measure: Measure | None = None


class Follower:
    """Turns the readings of one operator's delay into entries of the record.

    An entry holds only what has changed, so each entry must be saved before the next is made. After a restart of the
    service, ``progress``, ``requests`` and ``last`` come from the record; ``last`` is the operator's latest incident.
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
        self._last_incident = last
        self.is_repeating_time = False
        """Whether the source's clock was set back during an incident, and had not caught up at the last reading."""

    @property
    def ongoing(self) -> Incident | None:
        """The operator's incident that has not ended yet; None if there is none."""
        if self._last_incident is None or self._last_incident.until is not None:
            return None
        return self._last_incident

    @property
    def observed_until(self) -> float:
        """The Unix time up to which the operator's delay has been read; 0 before the first data.

        That is the end of the last observed time, or the last late wait of the ongoing incident if that is later.
        """
        last_late = 0.0 if self.ongoing is None else self.ongoing.last_late
        return max((last_late, *(window.end for window in self._progress.observed)))

    @property
    def answered_at(self) -> float:
        """The time of the watcher's last answer, or 0 before the first. Ask for the requests since this time next."""
        return self._progress.answered_at

    @property
    def is_undecided(self) -> bool:
        """Whether the watcher has only just started, and it is too early to say that there is no incident.

        A watcher that has just started may not know how long the open requests have waited. So the result is True in
        its first 80 s, if a request is late, or is still in a wait that began no later than the watcher's start. It is
        False after that time, and whenever an incident is ongoing.
        """
        watched_since = self._progress.watched_since
        has_watched_long_enough = self.observed_until - watched_since >= CALM_SECONDS
        if self.ongoing is not None or has_watched_long_enough:
            return False
        for request in self._requests.list_unjudged():
            waiting_since = request.waiting_since or math.inf
            was_already_waiting = waiting_since <= watched_since
            if was_already_waiting or self.objective.is_late(request, self._progress.answered_at):
                return True
        return False

    @property
    def needs_metrics_from(self) -> float:
        """The Unix time from which the next estimate has to read metrics, so that the record goes on without a gap.

        That is usually 1,460 s before the end of the data so far. A wait from metrics that is not settled, such as a
        long outage, is measured again from its begin. The time is then five minutes before that begin, if that is
        earlier.
        """
        before_unsettled_waits = (wait.since - MIN_OBSERVED_SECONDS for wait in self._progress.estimated_waits)
        return min((self.observed_until - CONTEXT_SECONDS, *before_unsettled_waits))

    def add_requests(self, recent: RecentRequests) -> Entry:
        """Take the watcher's list of the requests since `answered_at`, and return what it adds to the record.

        If metrics have stood in for the watcher until now, their estimates become final. If the watcher's clock was set
        back by more than 380 s, the requests of this answer are ignored (`_handle_clock_set_back`). An operator that is
        down can give an incident even if no request waits.
        """
        now = recent.time
        clock_entry = self._handle_clock_set_back(now)
        if clock_entry is not None:
            return clock_entry

        progress = self._progress
        previous_answer_at = progress.answered_at
        intervals = self._take_in_requests(recent)
        intervals += self._settle_estimates()
        progress.answered_at = now
        progress.watched_since = recent.observed_since
        progress.estimated_until = now
        progress.vanished_at = None
        progress.harms += recent.harms
        risk_times = [Window(*span) for span in recent.risk_times]
        last_risk_at = max((span.end for span in risk_times), default=recent.jobs_at_risk_at)
        progress.jobs_at_risk_at = min(now, last_risk_at or progress.jobs_at_risk_at)

        measure = self._measure_requests()
        recent_waits = self._settle_requests(measure, previous_answer_at - _SETTLING_SECONDS)
        # An operator that is down is an incident even if no request happens to wait for it.
        recent_waits += list_down_waits(recent.downtimes, now, self.objective)
        self._requests.forget(now - CONTEXT_SECONDS)

        # A watcher that has restarted since the previous answer has not observed the time before its start.
        observed_since = max(previous_answer_at, recent.observed_since)
        observed = [Window(min(now, observed_since), now)]
        present_measure = dataclasses.replace(
            measure or self._make_empty_measure(now),
            downtimes=[Window(*downtime) for downtime in recent.downtimes],
            started_at=recent.working_since,
            harms=recent.harms,
        )
        incidents = self._find_incidents(recent_waits, observed, CALM_SECONDS, risk_times)
        return self._make_entry(incidents, observed, intervals, present_measure)

    def add_estimate(
        self, measure: Measure, ranges: Sequence[DelayRange] = (), until: float = math.inf
    ) -> Entry | None:
        """Take the delay that metrics show, and return what it adds to the record.

        Estimates overlap. The last 380 s of each estimate are provisional, and the next estimate replaces them. The
        delay is counted for charts only up to ``until``; a caller that fills a gap of the record passes the gap's end.

        Return None if the metrics reach no further than the record does, or if they cannot judge an ongoing incident
        that the watcher has found. Metrics that end more than 380 s before the record are the exception. Their clock
        counts as set back, and they give the entry of `_handle_clock_set_back`.
        """
        now = measure.now
        clock_entry = self._handle_clock_set_back(now)
        if clock_entry is not None:
            return clock_entry
        observed = self._select_conclusive_times(measure)
        if now <= self.observed_until or not observed:
            return None

        progress = self._progress
        data_start = measure.observed[0].start
        # A source that has lost its past cannot measure the provisional time again. The earlier estimate then stands.
        has_lost_past = data_start > progress.estimated_until
        intervals = self._settle_estimates() if has_lost_past else []

        # The time from `start` to `settled_until` becomes final with this reading, and the rest stays provisional.
        start = max(progress.estimated_until, data_start)
        settled_until = max(start, now - _SETTLING_SECONDS)
        new_waits = [wait for wait in measure.select_counting() if wait.until > start]
        progress.settled_waits += [wait for wait in new_waits if wait.until <= settled_until]
        progress.estimated_waits = [wait for wait in new_waits if wait.until > settled_until]
        intervals += _count_estimates(clip_windows(observed, start, min(settled_until, until)), measure, ranges)
        progress.estimated_intervals = _count_estimates(clip_windows(observed, settled_until, until), measure, ranges)
        progress.estimated_until = settled_until
        progress.vanished_at = measure.vanished_at
        progress.harms += [harm for harm in measure.harms if harm.until > start]

        # If the watcher has stopped answering, the waits of its last answer still belong to the incident.
        request_waits = self._settle_requests(self._measure_requests(), progress.answered_at - _SETTLING_SECONDS)
        newly_observed = clip_windows(observed, start, now)
        recent_waits = (*progress.estimated_waits, *request_waits)
        incidents = self._find_incidents(
            recent_waits, newly_observed, measure.calm_seconds, measure.risk_times, measure.restarted_at
        )
        return self._make_entry(incidents, newly_observed, intervals, measure)

    def has_lost_trace(self, now: float) -> bool:
        """Whether an incident is ongoing, but there has been no sign of its operator for six hours.

        The end of such an incident will probably never be seen, so the caller closes the incident with `give_up`. The
        six hours count from the end of the data (`observed_until`). If the operator counts as down only because it is
        missing in the metrics, they count from its last trace there, although the data goes on.
        """
        last_trace_at = self._progress.vanished_at or self.observed_until
        return self.ongoing is not None and now - last_trace_at >= MAX_BLIND_SECONDS

    def give_up(self) -> Entry:
        """Stop waiting for more data, and return the entry that says so.

        An ongoing incident is closed at its last late request, and is marked as "end not observed". Provisional
        estimates from metrics become final, with or without an incident.
        """
        closed_incidents = []
        ongoing = self.ongoing
        if ongoing is not None:
            self._last_incident = replace(ongoing, until=ongoing.last_late, waiting_count=0)
            closed_incidents.append(MeasuredIncident(self._last_incident, is_end_observed=False))
        return self._make_entry(closed_incidents, (), self._settle_estimates())

    def _handle_clock_set_back(self, now: float) -> Entry | None:
        """Return the entry for a reading whose clock was set back; None for a normal reading.

        A reading may be slightly old, so a clock counts as set back only if it is more than 380 s behind the record.
        The record already has the time that such a clock now repeats. During an incident, the follower therefore
        returns entries without news until the clock has fully caught up, and the incident stands as it is. Without an
        incident, or if the clock is more than an hour behind, the follower starts again from nothing.
        """
        behind_seconds = self.observed_until - now
        tolerated_seconds = 0.0 if self.is_repeating_time else _SETTLING_SECONDS
        if behind_seconds <= tolerated_seconds:
            self.is_repeating_time = False
            return None
        self.is_repeating_time = self.ongoing is not None and behind_seconds <= _MAX_REPEATED_SECONDS
        if self.is_repeating_time:
            return self._make_entry((), (), ())
        return self._start_again()

    def _start_again(self) -> Entry:
        """Close any ongoing incident, and forget all times and requests, after the source's clock was set back.

        The remembered times now lie in the future. If they were kept, all further readings would look old and be
        ignored.
        """
        last_entry = self.give_up()
        self._requests.clear()
        self._progress = Progress()
        self._last_incident = None
        return self._make_entry(last_entry.incidents, (), last_entry.intervals)

    def _take_in_requests(self, recent: RecentRequests) -> list[IntervalRow]:
        """Update the remembered requests with the watcher's answer, and return the counts that have become final.

        A request is counted with its whole delay once the watcher no longer lists it. A request that is still listed is
        only counted as waiting, for the time since the previous answer.
        """
        progress = self._progress
        counter = IntervalCounter()
        for request in self._requests.add_answer(recent, progress.answered_at, progress.watched_since):
            counter.add_request(request, recent.time, self.objective)
        for request in self._requests.list_open():
            counter.add_waiting(request, Window(progress.answered_at, recent.time))
        return counter.list_rows()

    def _select_conclusive_times(self, measure: Measure) -> Sequence[Window]:
        """Return the times of an estimate from metrics that may count as observed. Usually these are all its times.

        An observed time without late waits ends an incident. But metrics miss some delays that the watcher sees. So
        suppose that the watcher has found an incident, and then stops answering. Metrics may end that incident only if
        they have shown it too, up to its last 80 s, and if at most half of its requests had an error. Requests with an
        error may be waiting for their retry, which metrics do not show.

        Otherwise the metrics can only continue the incident. If they show a late wait that goes on, return the times of
        their late waits. If they show none, return no time at all.
        """
        ongoing = self.ongoing
        if ongoing is None or ongoing.request_count is None:
            return measure.observed
        may_await_retries = bool(ongoing.quote)
        is_shown_by_metrics = any(wait.until > ongoing.last_late - CALM_SECONDS for wait in measure.late)
        if is_shown_by_metrics and not may_await_retries:
            return measure.observed
        if not any(wait.is_waiting for wait in measure.late):
            return ()
        return join_windows(Window(wait.since, wait.until) for wait in measure.late)

    def _settle_estimates(self) -> list[IntervalRow]:
        """Make the provisional estimates from metrics final, and return their counts, which the caller must store.

        This is for when no later estimate will measure their time again. The list is empty if nothing was provisional.
        """
        progress = self._progress
        intervals = progress.estimated_intervals
        progress.settled_waits += progress.estimated_waits
        progress.estimated_waits = []
        progress.estimated_intervals = []
        progress.estimated_until = max(progress.estimated_until, self.observed_until)
        return intervals

    def _measure_requests(self) -> Measure | None:
        """Measure the delay of the remembered requests, as of the watcher's last answer; None if none has waited.

        Requests whose wait has a final verdict (`KnownRequest.is_judged`) are left out.
        """
        return measure_requests(self._requests.list_unjudged(), -math.inf, self._progress.answered_at, self.objective)

    def _make_empty_measure(self, now: float) -> Measure:
        """Return a measure without any request: nothing is late, but nothing proves that the objective is met."""
        no_delay = Delay(objective=self.objective, origin=DelayOrigin.METRICS, met_ratio=1.0)
        return Measure(no_delay, now, late=(), count_requests=lambda *_: 0.0, has_enough_data=False)

    def _settle_requests(self, measure: Measure | None, already_settled_until: float) -> list[LateWait]:
        """Settle the late waits that ended at least 380 s before the watcher's last answer, and return the later waits.

        Both groups have only the waits that count towards an incident. Waits that ended by ``already_settled_until``
        were handled by an earlier reading, and are skipped. Without a measure, the list is empty.

        A settled wait is dropped if its request has a counting wait in this reading, so that no request counts twice.
        And if a wait has been late for 380 s and does not count, its request is set aside until it begins another wait.
        """
        if measure is None:
            return []
        progress = self._progress
        settled_until = progress.answered_at - _SETTLING_SECONDS
        counting_waits = [wait for wait in measure.select_counting() if wait.until > already_settled_until]
        newly_settled_waits = [wait for wait in counting_waits if wait.until <= settled_until]
        recent_waits = [wait for wait in counting_waits if wait.until > settled_until]
        progress.settled_waits = [*drop_repeated_waits(progress.settled_waits, counting_waits), *newly_settled_waits]

        # Suppose that one request stays stuck while a hundred others are served in time, so that its wait does not
        # count. Later the hundred are forgotten. The stuck request would then seem to be a large share of all requests,
        # and could begin an incident. So the verdict on a wait that has been late for the whole settling time is final.
        long_waits = {
            wait for wait in measure.late if wait.late_at <= settled_until and lasts_beyond(wait, settled_until)
        }
        self._requests.mark_judged(long_waits.difference(recent_waits))
        return recent_waits

    def _find_incidents(
        self,
        recent_waits: Iterable[LateWait],
        observed: Sequence[Window],
        calm_seconds: float,
        risk_times: Sequence[Window],
        restarted_at: float | None = None,
    ) -> list[MeasuredIncident]:
        """Group the settled and the recent late waits into incidents, and return these in order of time.

        The result has the incident that was ongoing, which may now have ended, and any new incidents. Incidents that
        had already ended are not returned again. ``observed`` has the times for which this reading had data, and
        ``calm_seconds`` is the observed time without a late wait that ends an incident.

        The watcher can take waits back, for example when it learns that a team's quota was the reason. The ongoing
        incident is found again even then, or an incident that was announced would vanish without an end.
        """
        progress = self._progress
        progress.observed = join_windows((*progress.observed, *observed))
        now = self.observed_until
        last_incident = self._last_incident
        if last_incident is not None:
            past_until = (last_incident.until or last_incident.since) + _ROUNDING_SECONDS
            progress.harms = [harm for harm in progress.harms if harm.until > past_until]
        measure = dataclasses.replace(
            self._make_empty_measure(now),
            calm_seconds=calm_seconds,
            observed=progress.observed,
            harms=progress.harms,
            risk_times=(*risk_times, Window(progress.jobs_at_risk_at, progress.jobs_at_risk_at)),
            restarted_at=restarted_at,
        )
        waits = self._drop_waits_of_past_incidents((*progress.settled_waits, *recent_waits), now)
        known_until = None if self.ongoing is None else max(self.ongoing.last_late, progress.late_seen_at)
        groups = measure.group_incidents(waits, known_until=known_until)
        incidents = [self._record_incident(group, measure) for group in groups]
        progress.harms = [] if self.ongoing is None else list(incidents[-1].harms)
        self._forget_old_data(now)
        return incidents

    def _forget_old_data(self, now: float) -> None:
        """Forget the settled waits and the observed times that no incident can need any more.

        An ongoing incident keeps all its waits. Without an incident, a wait is kept for 1,460 s after its end, since it
        may still become part of a new incident. But the waits of a past incident, and those that ended within 80 s
        after it, are forgotten immediately. Beyond the 500 longest waits, similar waits are joined (`condense_waits`).
        Observed times are kept for six hours, the longest gap that an incident outlasts.
        """
        progress = self._progress
        kept_waits = self._drop_waits_of_past_incidents(progress.settled_waits, now)
        if self.ongoing is None:
            kept_waits = [wait for wait in kept_waits if wait.until > now - CONTEXT_SECONDS]
        progress.settled_waits = condense_waits(kept_waits, MAX_NAMED_REQUESTS)
        progress.observed = [window for window in progress.observed if window.end > now - MAX_BLIND_SECONDS]

    def _drop_waits_of_past_incidents(self, waits: Iterable[LateWait], now: float) -> list[LateWait]:
        """Return the late waits that can belong to the ongoing incident or to a new incident.

        While an incident is ongoing, these are the waits that ended after its begin. After an incident, they are the
        waits that ended more than 80 s after its end. All waits are returned if there has been no incident, or if the
        last incident lies in the future because the clock was set back.
        """
        last_incident = self._last_incident
        if last_incident is None or last_incident.since > now:
            return list(waits)
        if last_incident.until is None:
            past_until = last_incident.since
        else:
            past_until = last_incident.until + CALM_SECONDS
        return [wait for wait in waits if wait.until > past_until + _ROUNDING_SECONDS]

    def _record_incident(self, group: Group, measure: Measure) -> MeasuredIncident:
        """Return the incident that a group of late waits forms, and remember it as the operator's latest incident.

        The incident is closed if a calm time without late waits has been observed since, or six hours after its last
        late wait even without data. Its end counts as observed if the source had data at any moment of the calm time
        that directly follows the last late wait.
        """
        incident = self._make_open_incident(group, measure)
        late_seen_at = group.seen_until
        is_end_observed = True
        if measure.has_ended(late_seen_at, measure.now):
            incident = replace(incident, until=incident.last_late, waiting_count=0)
            calm_until = late_seen_at + measure.calm_seconds
            is_end_observed = bool(clip_windows(measure.observed, late_seen_at + _ROUNDING_SECONDS, calm_until))
        self._progress.late_seen_at = late_seen_at
        self._last_incident = incident

        harms = tuple(merge_harms(group.harms))
        request_waits = [wait for wait in group.waits if wait.request is not None]
        if not request_waits:
            return MeasuredIncident(incident, is_end_observed, harms=harms)
        longest_waits = sorted(request_waits, key=attrgetter("seconds"), reverse=True)[:MAX_NAMED_REQUESTS]
        requests = tuple(wait.request for wait in longest_waits if wait.request is not None)
        return MeasuredIncident(incident, is_end_observed, requests, count_by_namespace(request_waits), harms)

    def _make_open_incident(self, group: Group, measure: Measure) -> Incident:
        """Return the times and figures of the incident that a group of late waits forms, without an end.

        If the group has waits of real requests, the figures come from these alone, because metrics only estimate the
        delay. The begin and the last late wait still come from all waits of the group. If all waits of the ongoing
        incident were taken back, that incident keeps its earlier figures.
        """
        ongoing = self.ongoing
        incident = ongoing if ongoing is not None and group.is_empty else measure.summarise(group)
        return replace(incident, since=self._find_begin(incident.since, incident.last_late), until=None)

    def _find_begin(self, since: float, last_late: float) -> float:
        """Return the Unix time at which an incident began, whose first wait or harm began at ``since``.

        An ongoing incident keeps its begin, which identifies it. A new incident begins with its first wait. If that
        wait began before the end of the previous incident, the new incident begins at the previous end, so the two do
        not overlap. That needs ``last_late``, the new incident's last late wait, to be after the previous end.
        """
        if self.ongoing is not None:
            return self.ongoing.since
        previous = self._last_incident
        if previous is not None and since < previous.last_late < last_late:
            return previous.last_late
        return since

    def _make_entry(
        self,
        incidents: Sequence[MeasuredIncident],
        observed: Sequence[Window],
        intervals: Sequence[IntervalRow],
        measure: Measure | None = None,
    ) -> Entry:
        """Return an entry with these results, the follower's state, and provisional counts of what is still open."""
        progress = self._progress
        counter = IntervalCounter()
        for request in self._requests.list_open():
            counter.add_request(request, progress.answered_at, self.objective)
        return Entry(
            operator=self.operator,
            progress=progress,
            incidents=incidents,
            observed=observed,
            intervals=intervals,
            provisional=[*counter.list_rows(), *progress.estimated_intervals],
            requests=self._requests.take_changes(),
            measure=measure,
        )


def _count_estimates(windows: Iterable[Window], measure: Measure, ranges: Sequence[DelayRange]) -> list[IntervalRow]:
    """Return the delay that metrics show within some windows, as the rows that the record stores for its charts."""
    counter = IntervalCounter()
    for window in windows:
        counter.add_estimates(window, measure.late, ranges, measure.delay.objective)
    return counter.list_rows()
