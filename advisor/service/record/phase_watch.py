"""Decides when an ongoing incident has to be analysed again.

The service reads an operator's delay at short intervals. Such a reading is cheap, but shows no cause. An analysis finds
the cause, but costs too much to follow every reading. So the readings are watched for signs that the incident has
entered a new phase, which is a time with another cause or other settings. Each sign schedules analyses:

    the operator has been down for a minute       immediately
    a new process of the operator starts          immediately, after 90 s and after 150 s
    writes begin to fail                          immediately and after 45 s
    the served requests a minute double           after 90 s
    the served requests a minute halve            after 60 s
    the backlog grows or stays                    every 2 minutes
    objects are harmed, or twice as many          immediately
    nothing is late any more                      immediately, and every minute until it is recovering
    a recovery ends                               immediately
    the present phase has no known cause          whenever its age has doubled

Most signs have further conditions, which the methods of `PhaseWatch` give. For example, failing writes schedule nothing
if the present phase is already one of failing writes, and exactly twice the served requests is not yet a change.

Suppose that a user rolls out more workers, and the reading at second 300 shows the new process. The analysis at 300
begins a new phase. The analysis at 390 has enough data to name the cause of the remaining queue. The analysis at 450
can compare the throughput before and after the rollout.
"""

import math
from collections.abc import Iterable
from typing import Final

from advisor.delay.measure import CALM_SECONDS, Measure
from advisor.delay.work import MINUTE_SECONDS, TRIAL_SECONDS
from advisor.diagnosis.phases import LASTING_SECONDS
from advisor.model.harm import HarmCount
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.model.signal import Window

_PACE_FACTOR: Final = 2.0
"""The number of requests served in a minute must rise or fall by more than this factor to count as a change.

The difference must also be larger than chance would explain (`_MIN_PACE_DEVIATIONS`).
"""
_MIN_PACE_DEVIATIONS: Final = 2.0
"""A change in the number of requests served in a minute must also be at least this many standard deviations. Small
counts double by chance: from 4 to 11 is no change, but from 4 to 12 is."""
_REASON_DUE_SECONDS: Final = 45.0
"""When writes begin to fail, the incident is analysed a second time after this long. That leaves time for their reason
to show, and the analysis is made even if the failures have stopped. Neither analysis is scheduled if writes also failed
in the last 80 s, or if the present phase is already one of failing writes."""
_TRIAL_DUE_SECONDS: Final = TRIAL_SECONDS + 30.0
"""An analysis is scheduled for this long (150 s) after the first reading that shows a new process of the operator, even
if its settings are the same. The effect of its settings can be measured by then. The process first waits for its lease,
and the measurement then needs two busy minutes."""


class PhaseWatch:
    """Follows the readings of one ongoing incident, and says when the incident needs another analysis.

    Times are Unix seconds by the service's clock.
    """

    def __init__(self) -> None:
        self._due_times: list[float] = []  # at which analyses are scheduled
        self._analysed_at = -math.inf
        self._was_down = False  # at the previous reading
        self._process_started_at: float | None = None
        self._failure_count = 0.0  # at the previous reading
        self._last_failure_at = -math.inf
        # The requests served in a minute, when that number last changed clearly (`_is_clear_change`). Before any such
        # change it is the first count that `_follow_pace` got, and before that None.
        self._usual_served_count: float | None = None
        self._was_draining = False  # whether the backlog was draining when it last caused an analysis
        self._calm_checked_at = -math.inf
        self._harmed_counts: dict[str, int] = {}  # by kind of harm, when that last caused an analysis

    def add_reading(self, measure: Measure, present: IncidentPhase, now: float) -> None:
        """Compare a reading with the readings before it, and schedule analyses if the cause may have changed.

        ``present`` is the phase that the incident is known to be in. The signs of a change are that the operator has
        gone down or restarted, that writes have begun to fail, or that far more or far fewer requests are served. The
        last sign is only looked at while requests wait and no analysis is scheduled, not even by this reading.
        """
        work = measure.measure_work(Window(measure.now - MINUTE_SECONDS, measure.now), present.worker_time)
        self._follow_downtime(measure, present, now)
        self._follow_process(measure.started_at, now)
        self._follow_failures(work.failure_count, present, now)
        if work.waiting_count and not self._due_times:
            self._follow_pace(work.served_count, present, now)

    def _follow_downtime(self, measure: Measure, present: IncidentPhase, now: float) -> None:
        """Schedule an analysis for now if the operator has just gone down, unless the present phase already says so.

        A reading shows the operator as down only once it has been down for 60 s. So the analysis is scheduled by the
        first such reading, and a shorter downtime schedules none.
        """
        has_gone_down = measure.is_down and not self._was_down
        if has_gone_down and present.kind is not PhaseKind.DOWN:
            self._due_times.append(now)
        self._was_down = measure.is_down

    def _follow_process(self, started_at: float | None, now: float) -> None:
        """Schedule analyses for now, in 90 s and in 150 s, if the operator's process is newer than the last one seen.

        The first process that is seen schedules nothing, and neither does a reading that shows no process.
        """
        if started_at is None:
            return
        is_new_process = self._process_started_at is not None and started_at > self._process_started_at
        if is_new_process:
            self._due_times += [now, now + LASTING_SECONDS, now + _TRIAL_DUE_SECONDS]
        self._process_started_at = started_at or self._process_started_at

    def _follow_failures(self, failure_count: float, present: IncidentPhase, now: float) -> None:
        """Schedule analyses for now and in 45 s, if writes fail after more than 80 s without a new failure.

        A rise of ``failure_count`` since the previous reading means new failures, and so does any count above 0 in the
        first reading. Nothing is scheduled if the present phase is already one of failing writes.
        """
        if failure_count > self._failure_count:
            is_after_calm_time = now - self._last_failure_at > CALM_SECONDS
            if is_after_calm_time and present.kind is not PhaseKind.FAILING_WRITES:
                self._due_times += [now, now + _REASON_DUE_SECONDS]
            self._last_failure_at = now
        self._failure_count = failure_count

    def _follow_pace(self, served_count: float, present: IncidentPhase, now: float) -> None:
        """Schedule an analysis if the requests served in the last minute have more than doubled, or more than halved.

        A queue with a new cause is served at another pace, and so are requests after an outage has ended. The count is
        compared with the count at the last such change, or else with the first count, which schedules nothing. The
        difference must also be larger than chance would explain (`_is_clear_change`).

        The analysis waits until the new pace has lasted 90 s, since it needs that much data. So a faster pace is
        analysed in 90 s. A slower pace is already 30 s old when it shows, and is analysed in 60 s, but only if the
        present phase is a queue. Either count becomes the one to compare with, even if it schedules nothing.
        """
        if self._usual_served_count is None:
            self._usual_served_count = served_count
        usual_count = self._usual_served_count
        if not _is_clear_change(usual_count, served_count):
            return
        self._usual_served_count = served_count
        if served_count > usual_count:
            self._due_times.append(now + LASTING_SECONDS)
        elif present.kind is PhaseKind.QUEUE:
            # The count of a whole minute needs at least half a minute to halve, so the change is already that old.
            self._due_times.append(now + LASTING_SECONDS - MINUTE_SECONDS / 2.0)

    def follow_outlook(self, outlook: Outlook | None, now: float) -> None:
        """Schedule an analysis for now if a backlog grows or stays, and the last analysis is at least two minutes old.

        Each analysis computes the recommended settings for the backlog again. A backlog that has begun to drain gets
        one more analysis, also two minutes after the last at the earliest, and then none while it drains. Nothing is
        scheduled without an outlook, or while the operator is down or retries failed writes.
        """
        if outlook is None or outlook.trend not in (BacklogTrend.GROWS, BacklogTrend.STEADY, BacklogTrend.DRAINS):
            return
        is_draining = outlook.trend is BacklogTrend.DRAINS
        is_still_draining = is_draining and self._was_draining
        is_last_analysis_old = now - self._analysed_at >= TRIAL_SECONDS
        if is_last_analysis_old and not is_still_draining:
            self._due_times.append(now)
            self._was_draining = is_draining

    def follow_harms(self, harms: Iterable[HarmCount], now: float) -> None:
        """Schedule an analysis for now at the first harm of a kind, and whenever the harmed objects have doubled.

        The report's headline leads with their number.
        """
        for harmed in harms:
            if harmed.count >= 2 * self._harmed_counts.get(harmed.kind, 0):
                self._harmed_counts[harmed.kind] = harmed.count
                self._due_times.append(now)

    def follow_recovery(self, now: float, *, is_calm: bool, is_recovering: bool) -> None:
        """Schedule an analysis for now if a reading (``is_calm``) disagrees with the record (``is_recovering``).

        Late requests may come and go with each reading, so a recovery is looked for at most once a minute.
        """
        if is_recovering and not is_calm:
            self._due_times.append(now)
        elif is_calm and not is_recovering and now - self._calm_checked_at >= MINUTE_SECONDS:
            self._due_times.append(now)
            self._calm_checked_at = now

    def is_due(self, present: IncidentPhase, now: float) -> bool:
        """Whether the incident should be analysed now.

        That is so when the time of a scheduled analysis has come. It is also so when the present phase has no known
        cause, and has twice as much data as at the last analysis. A phase that was analysed in vain when it was 30 s
        old is thus analysed again at 60 s, 120 s, 240 s and so on. A phase without a cause is due immediately if there
        has been no analysis since it began. The pause of a rollout counts as no cause, since it explains only the first
        waits.
        """
        if any(due_time <= now for due_time in self._due_times):
            return True
        age_at_last_analysis = abs(self._analysed_at - present.since)
        has_data_doubled = now - self._analysed_at >= age_at_last_analysis
        is_cause_open = present.cause is None or present.is_handover
        return is_cause_open and has_data_doubled

    def add_analysis(self, time: float) -> None:
        """Note an analysis of the data up to ``time``, whether or not it has succeeded.

        All analyses that were scheduled up to that time count as done. Those scheduled for later stay.
        """
        self._analysed_at = max(self._analysed_at, time)
        self._due_times = [due_time for due_time in self._due_times if due_time > time]


def _is_clear_change(count_before: float, count_after: float) -> bool:
    """Whether two counts differ by more than a factor of two, and by more than chance would explain.

    The difference of two random counts has a standard deviation of about the square root of their sum, and must be at
    least twice that. So 30 and 61 differ clearly, and so do 4 and 12. But 30 and 60 do not, and neither do 4 and 11.
    """
    low, high = sorted((count_before, count_after))
    if high <= _PACE_FACTOR * low:
        return False
    return high - low >= _MIN_PACE_DEVIATIONS * math.sqrt(high + low)
