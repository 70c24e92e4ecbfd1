"""Decides when an ongoing incident needs an analysis: when its phase may have changed, or its backlog lasts.

A reading is cheap but shows no cause, and an analysis at each one would cost too much.
"""

import math
from typing import Final

from advisor.delay.measure import CALM_SECONDS, Measure
from advisor.delay.work import MINUTE_SECONDS, TRIAL_SECONDS
from advisor.diagnosis.phases import LASTING_SECONDS
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.model.signal import Window

_PACE_FACTOR: Final = 2.0
_PACE_DEVIATIONS: Final = 2.0
_NAMING_SECONDS: Final = 45.0
"""By then, failures that go on have a reason."""
_TRIAL_DUE_SECONDS: Final = TRIAL_SECONDS + 30.0
"""A new process waits for the lease, and then needs two busy minutes for its trial."""


class PhaseWatch:
    """Follows the readings of one incident; times are Unix seconds by the service's clock."""

    def __init__(self) -> None:
        self._due: list[float] = []
        self._analysed_at = self._failed_at = -math.inf
        self._was_down = False
        self._was_draining = False  # when the outlook last called for an analysis
        self._started_at: float | None = None
        self._failure_count = 0.0
        self._served_count: float | None = None  # in a minute, when that last changed

    def add_reading(self, measure: Measure, present: IncidentPhase, now: float) -> None:
        """Note what has changed since the reading before."""
        work = measure.measure_work(Window(measure.now - MINUTE_SECONDS, measure.now), present.worker_time)
        if measure.is_down and not self._was_down and present.kind is not PhaseKind.DOWN:
            self._due.append(now)
        if measure.started_at is not None and (self._started_at or math.inf) < measure.started_at:
            self._due += [now, now + LASTING_SECONDS, now + _TRIAL_DUE_SECONDS]
        if work.failure_count > self._failure_count:
            if now - self._failed_at > CALM_SECONDS and present.kind is not PhaseKind.FAILING_WRITES:
                self._due += [now, now + _NAMING_SECONDS]
            self._failed_at = now
        self._was_down, self._failure_count = measure.is_down, work.failure_count
        self._started_at = measure.started_at or self._started_at
        if work.waiting_count and not self._due:
            self._follow_pace(work.served_count, present, now)

    def _follow_pace(self, count: float, present: IncidentPhase, now: float) -> None:
        """Another cause of a queue, or the end of a stop, changes how much is served."""
        before = self._served_count = count if self._served_count is None else self._served_count
        low, high = sorted((before, count))
        if high <= _PACE_FACTOR * low or high - low < _PACE_DEVIATIONS * math.sqrt(high + low):
            return
        self._served_count = count
        if count > before:
            self._due.append(now + LASTING_SECONDS)
        elif present.kind is PhaseKind.QUEUE:  # a minute's count halves only half a minute after the change
            self._due.append(now + LASTING_SECONDS - MINUTE_SECONDS / 2.0)

    def follow_outlook(self, outlook: Outlook | None, now: float) -> None:
        """Size a backlog again every two minutes while it does not drain, and once more when it has begun to."""
        if outlook is None or outlook.trend not in (BacklogTrend.GROWS, BacklogTrend.STEADY, BacklogTrend.DRAINS):
            return
        is_draining = outlook.trend is BacklogTrend.DRAINS
        if now - self._analysed_at >= TRIAL_SECONDS and not (is_draining and self._was_draining):
            self._due.append(now)
            self._was_draining = is_draining

    def is_due(self, present: IncidentPhase, now: float) -> bool:
        """Whether a change has to be judged, or a phase without a cause has twice the data that it last had."""
        has_doubled = now - self._analysed_at >= abs(self._analysed_at - present.since)
        return any(time <= now for time in self._due) or (present.cause is None and has_doubled)

    def add_analysis(self, time: float) -> None:
        """Note an analysis of the data up to a time, whether or not it has succeeded."""
        self._analysed_at = max(self._analysed_at, time)
        self._due = [due for due in self._due if due > time]
