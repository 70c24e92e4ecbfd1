"""Cuts an incident into parts and judges each by its own data; `advisor.diagnosis.phases` joins them."""

import dataclasses
import math
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime
from functools import cached_property
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from advisor.delay.measure import Measure
from advisor.diagnosis.case import Case
from advisor.diagnosis.causes.api_server import list_suspect_parts
from advisor.diagnosis.engine import Diagnosis
from advisor.diagnosis.incidents import diagnose_with_reasons, explain_time
from advisor.diagnosis.part_reasons import can_stop_requests, select_reasons
from advisor.diagnosis.phases import LASTING_SECONDS, JudgedPart, add_up, join_parts, limit_phases
from advisor.diagnosis.waits import covers_most
from advisor.knowledge.defaults import USUAL_HANDOVER_SECONDS
from advisor.model.finding import FindingCode
from advisor.model.incident import Incident
from advisor.model.phase import IncidentPhase, PhaseKind
from advisor.model.reason import Reason
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.samples.curves import select_scrapes

if TYPE_CHECKING:
    from advisor.signals.observations import Observations

_MAX_CUTS: Final = 20
_MAX_SLICES: Final = 8
"""With these, an incident of any length costs a bounded number of diagnoses; its last minutes are always judged."""
_MIN_PART_SECONDS: Final = 10.0
"""Metrics, log and objects date the same stop a little differently."""
_BEFORE_SECONDS: Final = 600.0


class _Part(NamedTuple):
    window: Window
    is_rollout: bool = False


@dataclasses.dataclass(frozen=True)
class PhaseFinder:
    """Finds the phases of the incidents in one observation; ``whole`` is the time of its samples.

    ``has_episodes`` means that the report diagnoses the episodes of all that time. An incident with a single cause
    is then left to its episode.
    """

    observed: "Observations"
    whole: Window
    measure: Measure
    reasons: Sequence[Reason]
    make_case: Callable[[Episode], Case]
    min_scrapes: int
    has_episodes: bool = True

    def add_phases(self, incident: Incident) -> Incident:
        """Return an incident with its phases up to now. A new one that cannot be divided is left to its episode."""
        *past, present = incident.list_phases()
        is_new = not past and present.cause is None
        start = present.since if is_new else max(present.since, present.until - 2.0 * self._lasting_seconds)
        rollouts = self._list_rollouts(incident)
        start = min((start, *rollouts))
        parts = list(self._cut(Window(start, max(start, incident.last_late)), incident))
        calm_rollouts = [time for time in rollouts if incident.until is None and time >= incident.last_late]
        may_be_left = is_new and self.has_episodes
        if may_be_left and len(parts) <= 1 and not calm_rollouts:
            return replace(incident, phases=())
        judged = (
            self._judge(part, incident) for part in parts if part.is_rollout or part.window.end > self.whole.start
        )
        phases = join_parts((*past, present), add_up(judged, self._lasting_seconds))
        if may_be_left and len(phases) == 1 and phases[0].kind is PhaseKind.QUEUE and incident.until is not None:
            return replace(incident, phases=())
        phases[-1] = replace(phases[-1], until=max(phases[-1].since, incident.last_late))
        for time in calm_rollouts:
            phases[-1:] = [replace(phases[-1], until=time), IncidentPhase(since=time, until=time, is_rollout=True)]
        known = {phase.since: phase for phase in incident.phases}
        return incident.with_phases(
            limit_phases([self._complete(phase, known.get(phase.since), incident) for phase in phases])
        )

    def _complete(self, phase: IncidentPhase, known: IncidentPhase | None, incident: Incident) -> IncidentPhase:
        """Add the waiting of a phase. One that has just ended gets the account of its whole time."""
        if known is not None and phase == known and known is not incident.phases[-1]:
            return phase
        counted = known or IncidentPhase(since=phase.since, until=phase.since)
        # The samples may no longer reach back to its begin.
        added_seconds = self.measure.sum_waiting(Window(*sorted((counted.until, phase.until))))
        seconds = counted.waiting_seconds + math.copysign(added_seconds, phase.until - counted.until)
        has_ended = incident.until is not None or phase.until < incident.last_late
        if has_ended and phase.kind is PhaseKind.QUEUE and phase.cause and phase.until > self.whole.start:
            judged = self._judge(_Part(Window(phase.since, phase.until)), incident)
            found = judged.phase
            if found.cause is phase.cause and not judged.loses_slow_part(phase):
                phase = replace(found, is_rollout=phase.is_rollout, next_step=phase.next_step, command=phase.command)
        elif has_ended and known is not None and known.is_stated and known.has_cause_of(phase):
            phase = replace(known, until=phase.until)
        return replace(phase, waiting_seconds=round(max(0.0, seconds), 3))

    @cached_property
    def _lasting_seconds(self) -> float:
        return max(LASTING_SECONDS, self.min_scrapes * self.observed.usual_pause_seconds)

    def _list_outages(self, incident: Incident) -> list[Window]:
        """Return the times in which the operator was down for longer than a rollout takes."""
        gaps = self.observed.find_outages([incident.window])
        return [window for window in (*self.measure.downtimes, *gaps) if window.seconds >= USUAL_HANDOVER_SECONDS]

    def _date_start(self, time: float) -> float:
        """Return when a process began to count: one that ends a downtime first has to get the lease."""
        ends = (down.end for down in self.measure.downtimes if down.seconds >= USUAL_HANDOVER_SECONDS)
        return next((end for end in ends if 0.0 <= end - time <= USUAL_HANDOVER_SECONDS), time)

    def _list_rollouts(self, incident: Incident) -> list[float]:
        """Return the rollouts that no phase has begun with yet. One that begins the incident divides nothing."""
        present = incident.list_phases()[-1]
        known_until = present.since + (LASTING_SECONDS if present.is_rollout else -_MIN_PART_SECONDS)
        begin_until = incident.since + USUAL_HANDOVER_SECONDS
        if present.kind is PhaseKind.QUEUE and present.cause is not None:
            # A queue that was explained before a rollout did not begin with it, and has to keep its action.
            begin_until = min(begin_until, max(present.until, incident.since + _MIN_PART_SECONDS))
        known_until = max(known_until, begin_until)
        times = (time for time in map(self._date_start, self.observed.all_rollouts) if time > known_until)
        return [max(time, present.since) for time in times]

    def _list_changes(self, incident: Incident) -> Iterator[float]:
        """Yield the times at which the operator or its writes stopped or resumed."""
        for window in (*self._list_outages(incident), *self.observed.failing_writes):
            yield from (window.start, window.end)
        yield from map(self._date_start, self.observed.starts)
        for reason in filter(can_stop_requests, self.reasons):
            instants = (reason.first_seen, reason.resumed_at or (None if reason.is_ongoing else reason.last_seen))
            yield from (datetime.fromisoformat(instant).timestamp() for instant in instants if instant)

    def _cut(self, window: Window, incident: Incident) -> Iterator[_Part]:
        rollouts = [time for time in self._list_rollouts(incident) if time < window.end]
        cuts = [*rollouts, window.start, window.end]
        for time in sorted(self._list_changes(incident), reverse=True):
            if time in window and len(cuts) < _MAX_CUTS and all(abs(time - cut) >= _MIN_PART_SECONDS for cut in cuts):
                cuts.append(time)
        for start, end in pairwise(sorted(set(cuts))):
            slices = pairwise(self._slice(start, end))
            yield from (_Part(Window(since, until), since in rollouts) for since, until in slices)

    def _slice(self, start: float, end: float) -> list[float]:
        """Return bounds that set the last minutes apart, and divide the sampled time before them evenly."""
        first, last = max(start, self.whole.start), end - self._lasting_seconds
        count = min(_MAX_SLICES, int((last - first) / self._lasting_seconds))
        return [start, *(first + (last - first) * step / count for step in range(1, count + 1)), end]

    def _judge(self, part: _Part, incident: Incident) -> JudgedPart:
        window = part.window
        gaps = self.observed.find_outages([incident.window])
        is_down = any(2.0 * gap.overlap(window.start, window.end) > window.seconds for gap in gaps)
        sampled = Window(max(window.start, self.whole.start), max(window.end, self.whole.start))
        if not sampled.seconds:  # a rollout before the first sample still begins a phase
            return JudgedPart(IncidentPhase(since=window.start, until=window.end, is_rollout=part.is_rollout), False)
        case = self.make_case(Episode(EpisodeKind.LOAD, sampled, "a part of an incident", is_outage=is_down))
        diagnosis = diagnose_with_reasons(case, self.reasons)
        if not (is_down or covers_most(self.measure.downtimes, window)):  # the seconds before an exit, or a handover
            diagnosis = _drop_finding(diagnosis, FindingCode.NOT_LEADER)
        is_first, do_writes_fail = window.start <= incident.since, self.observed.do_writes_fail(sampled)
        reasons = select_reasons(self.reasons, window, case, is_first=is_first, do_writes_fail=do_writes_fail)
        reasons = [reason for reason in reasons if not self._is_minor_back_off(reason, window)]
        narrowed, before = self.measure.narrow(incident, window), self._make_case_before(incident)
        phase, _, _ = explain_time(narrowed, diagnosis, before, reasons, self.measure)
        is_sampled = len(select_scrapes(self.observed.scrapes, sampled)) >= self.min_scrapes
        # The first seconds of a new process show only its handover and its initial list.
        is_too_short = phase.kind is PhaseKind.QUEUE and not (is_sampled and sampled.seconds >= LASTING_SECONDS / 2.0)
        # Metrics assume that failures last until a write succeeds; that continues a phase, but begins none.
        is_failing = phase.kind is PhaseKind.FAILING_WRITES
        if is_too_short or (is_failing and not phase.is_stated and not self.observed.count_failed_writes(sampled)):
            phase = IncidentPhase(since=window.start, until=window.end)
        return JudgedPart(
            replace(phase, is_rollout=part.is_rollout),
            has_lasted=is_sampled and sampled.seconds >= self._lasting_seconds - 1.0,
            shown=frozenset(finding.code for finding in diagnosis.findings),
            suspect_parts=list_suspect_parts(case),
        )

    def _is_minor_back_off(self, reason: Reason, window: Window) -> bool:
        """Whether the cause of a reason is gone, and most of the waiting in a window is that of later requests.

        A request that began to wait after the writes had resumed has never failed, so it is in no back-off.
        """
        if reason.resumed_at is None:
            return False
        resumed_at = datetime.fromisoformat(reason.resumed_at).timestamp()
        later = (wait for wait in self.measure.late if wait.request is not None and wait.since > resumed_at)
        later_seconds = sum(wait.weight * window.overlap(wait.since, wait.until) for wait in later)
        return 2.0 * later_seconds > self.measure.sum_waiting(window)

    def _make_case_before(self, incident: Incident) -> Case | None:
        """Return the calm time before an incident, with which its writes are compared.

        That time leaves the data while an incident lasts. Its last seconds must not overturn what all of it has shown.
        """
        window = Window(min(incident.since, max(self.whole.start, incident.since - _BEFORE_SECONDS)), incident.since)
        if not window.seconds or (incident.phases and window.seconds < LASTING_SECONDS):
            return None
        return self.make_case(Episode(EpisodeKind.LOAD, window, "before an incident"))


def _drop_finding(diagnosis: Diagnosis, code: FindingCode) -> Diagnosis:
    others = tuple(finding for finding in diagnosis.findings if finding.code is not code)
    return dataclasses.replace(diagnosis, findings=others or diagnosis.findings)
