"""Finds the phases of an incident: cuts its time into parts, and diagnoses each part from that part's data alone.

An incident is a time in which jobs waited too long for the operator. Its cause may change while it lasts, and a
diagnosis of the whole time would mix the causes. A phase is a part of an incident with one cause and one set of
settings. The phases are found in four steps:

1. Cut the time at each event that can change the cause abruptly: a rollout of new settings, a start of the operator,
   and the begin and end of an outage or of failing writes. `PhaseFinder._cut_into_parts` says which events make no cut.
2. Slice the time between two cuts, because the cause of a queue can also change without such an event. The last
   `LASTING_SECONDS` are a slice of their own, so that the present cause is found from recent data. A time that is less
   than twice as long is not sliced.
3. Diagnose each part.
4. Join neighbouring parts with the same cause. `advisor.diagnosis.phases` does that.

Suppose that `LASTING_SECONDS` is 90, that jobs are late from second 0 to second 600, and that the operator is down from
300 to 420. The cuts are at 0, 300, 420 and 600. The first piece is sliced at 105 and 210, the outage is too short to be
sliced, and the last piece is sliced at 510. That gives six parts. They are joined into three phases: a queue, the
outage, and a queue again.

The service analyses an ongoing incident again and again. The past phases then stay as they are. The new analysis begins
twice `LASTING_SECONDS` before the time that the last analysis has reached, but not before the present phase. If a new
rollout is earlier than that, the analysis begins with the rollout. If the operator is scraped rarely, a longer time
takes the place of `LASTING_SECONDS` (`PhaseFinder._lasting_seconds`).
"""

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
from advisor.diagnosis.findings.resync_load import describe_handover
from advisor.diagnosis.incidents import diagnose_with_reasons, explain_time
from advisor.diagnosis.part_reasons import can_stop_requests, select_reasons
from advisor.diagnosis.phases import BACKLOG_CAUSES, LASTING_SECONDS, JudgedPart, add_up, join_parts, limit_phases
from advisor.diagnosis.waits import covers_most
from advisor.model.finding import FindingCode
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.incident import Incident
from advisor.model.phase import MEASURING_SECONDS, IncidentPhase, PhaseKind
from advisor.model.reason import Reason
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.signals.samples.curves import select_scrapes

if TYPE_CHECKING:
    from advisor.signals.observations import Observations

_MAX_CUTS: Final = 20
"""No further event cuts the time that one analysis diagnoses, once that time has this many cuts. Its begin, its end and
the rollouts count among the cuts. Rollouts always cut it, even beyond this number, and of the other events the latest
are taken first. Each part costs a diagnosis, so a crash loop of hours must not give hundreds of parts."""
_MAX_SLICES: Final = 8
"""The time between two cuts is divided into at most this many slices, plus a last slice of usually `LASTING_SECONDS`. A
longer time gets longer slices, so that an incident of any length costs a bounded number of diagnoses."""
_MIN_PART_SECONDS: Final = 10.0
"""An event that is less than this far from an existing cut makes no further cut. Metrics, log and objects each date the
same stop of the operator a little differently, and that stop should cut the incident only once. A rollout is an
exception, and cuts however close another cut is. `PhaseFinder._list_new_rollouts` allows the same inaccuracy when it
compares a rollout with the begin of a phase."""
_MAX_BASELINE_SECONDS: Final = 600.0
"""The writes during an incident are compared with those of up to this much time before the incident. There is no
comparison if the samples have none of that time, or if the incident already has phases and the samples have less than
`LASTING_SECONDS` of that time."""
_CATCH_UP_CAUSES: Final = (None, *BACKLOG_CAUSES, FindingCode.API_SERVER_SLOW)
"""What any operator shows while it catches up after a pause: a queue, and workers that are busy with their writes."""


class _Part(NamedTuple):
    """A time of an incident that is diagnosed by itself."""

    window: Window
    is_rollout: bool = False  # whether it begins with a rollout of new settings


@dataclasses.dataclass(frozen=True)
class PhaseFinder:
    """Finds the phases of the incidents in one observation of the operator.

    Apart from incidents, a report also divides its data into episodes, such as a burst of work, and diagnoses each
    episode. An incident with a single cause needs no second diagnosis, and takes the cause of its episode.
    """

    observed: "Observations"
    whole: Window  # the time that the samples cover; an incident may have begun before it
    measure: Measure  # the operator delay, with the waits of the late requests
    reasons: Sequence[Reason]  # the failures that Kubernetes or the operator has stated
    make_case: Callable[[Episode], Case]  # computes the figures that the diagnosis of a time needs
    # The cause of a queue is only believed if its part has at least this many scrapes, and samples for half of
    # `LASTING_SECONDS`. A part in which the operator is down or its writes fail needs neither.
    min_scrapes: int
    # Whether the report diagnoses the episodes of all the time in `whole`. It is false if `whole` also has the time
    # before the last rollout, which the report leaves out. An incident then never takes the cause of an episode.
    has_episodes: bool = True

    def add_phases(self, incident: Incident) -> Incident:
        """Return the incident with its phases up to now. Phases that were past in an earlier analysis stay.

        An incident that has neither a cause nor a past phase yet may be returned without phases, and later gets the
        cause of the report's episode at that time. That needs ``has_episodes``, and happens in two cases. Either the
        incident is over, and was one queue with one cause throughout. Or it is not divided into several parts, and is
        not an ongoing incident with a rollout since its last late request.

        A past phase changes in only two cases. A stop, in which the operator is down or its writes fail, continues its
        earlier phase if it returns with the same cause within `BACKOFF_SECONDS` and without a rollout (`join_parts`).
        And an incident with too many phases has some of them merged (`limit_phases`).

        An incident that is only the pause of a rollout has that as its one phase (`_explain_by_handover`).
        """
        handover = self._explain_by_handover(incident)
        if handover is not None:
            return incident.with_phases((handover,))
        last_phase = incident.list_phases()[-1]
        if last_phase.is_handover:
            if incident.last_late <= last_phase.until:
                return incident
            # The waits have outgrown the pause, so they have another cause.
            rest = IncidentPhase(since=last_phase.until, until=last_phase.until)
            incident = incident.with_phases((*incident.phases, rest))
        return self._judge_phases(incident)

    def _explain_by_handover(self, incident: Incident) -> IncidentPhase | None:
        """Return the one phase of a short incident that the pause of a rollout explains; None for any other incident.

        A restart with the same settings may be a crash, and keeps its own cause. So does a rollout after which writes
        fail, or a limit throttles the operator.
        """
        if len(incident.phases) > 1 or incident.window.seconds >= MEASURING_SECONDS:
            return None
        started_at = max((time for time in self.observed.all_rollouts if time < incident.last_late), default=None)
        if started_at is None:
            return None
        pause = self._find_pause(started_at)
        if pause.seconds >= USUAL_HANDOVER_SECONDS or not self.measure.is_explained_by_pause(incident, pause):
            return None
        catch_up = Window(min(pause.end, incident.last_late), incident.last_late)
        judged = self._judge_part(_Part(catch_up), incident)
        is_throttled = not judged.shown.isdisjoint((FindingCode.CLIENT_THROTTLED, FindingCode.CPU_LIMITED))
        if is_throttled or judged.phase.cause not in _CATCH_UP_CAUSES:
            return None
        finding = describe_handover(self.make_case(Episode(EpisodeKind.LOAD, self.whole, "a rollout")), pause.seconds)
        return IncidentPhase(
            since=incident.since,
            until=incident.last_late,
            is_rollout=True,
            rollout=started_at,
            is_handover=True,
            waiting_seconds=round(self.measure.sum_waiting(incident.window), 3),
            cause=finding.code,
            finding=finding,
            account=finding.summary,
        )

    def _find_pause(self, started_at: float) -> Window:
        """Return the time from the old process's stop to the first scrape that can show the new process at work."""
        pause = self.observed.find_handover(started_at).pause
        stops = (down.start for down in self.measure.downtimes if pause.overlap(down.start, down.end))
        return Window(min((started_at, *stops)), pause.end)

    def _judge_phases(self, incident: Incident) -> Incident:
        """Cut, diagnose and join the time of an incident that earlier analyses have not settled."""
        *past_phases, present_phase = incident.list_phases()
        is_first_analysis = not past_phases and present_phase.cause is None
        can_use_episode = is_first_analysis and self.has_episodes
        rollouts = self._list_new_rollouts(incident)
        window = self._choose_window(incident, rollouts, is_first_analysis=is_first_analysis)
        parts = list(self._cut_into_parts(window, rollouts, incident))
        # An incident stays open for a calm time after its last late request. A rollout in that time lies in no part.
        calm_rollouts = [time for time in rollouts if time >= incident.last_late] if incident.until is None else []
        if can_use_episode and len(parts) <= 1 and not calm_rollouts:
            return replace(incident, phases=())

        # A part from before the first sample cannot be diagnosed. It is only kept if it marks a rollout.
        usable_parts = (part for part in parts if part.is_rollout or part.window.end > self.whole.start)
        judged_parts = (self._judge_part(part, incident) for part in usable_parts)
        phases = join_parts((*past_phases, present_phase), add_up(judged_parts, self._lasting_seconds))
        is_single_queue = len(phases) == 1 and phases[0].kind is PhaseKind.QUEUE
        if can_use_episode and is_single_queue and incident.until is not None:
            return replace(incident, phases=())

        phases[-1] = replace(phases[-1], until=max(phases[-1].since, incident.last_late))
        # Such a rollout still begins a phase. The phase before it is then past, and keeps the action that led to it.
        for time in calm_rollouts:
            phases[-1] = replace(phases[-1], until=time)
            phases.append(IncidentPhase(since=time, until=time, is_rollout=True))
        earlier_by_since = {phase.since: phase for phase in incident.phases}
        completed = [self._complete_phase(phase, earlier_by_since.get(phase.since), incident) for phase in phases]
        return incident.with_phases(limit_phases(completed))

    @cached_property
    def _lasting_seconds(self) -> float:
        """The time for which a queue must be observed before a new cause is believed.

        That is `LASTING_SECONDS`, or the time of ``min_scrapes`` scrapes if that is longer.
        """
        return max(LASTING_SECONDS, self.min_scrapes * self.observed.usual_pause_seconds)

    def _choose_window(self, incident: Incident, rollouts: Sequence[float], *, is_first_analysis: bool) -> Window:
        """Return the time of an incident that has to be diagnosed now. It ends with the last late request.

        The first analysis takes the whole incident. A later analysis begins twice `_lasting_seconds` before the time
        that the last analysis has reached, but not before the present phase. If one of the new ``rollouts`` is earlier
        than that, the window begins with that rollout. If the last late request is before the window's begin, the
        window has no length.
        """
        present_phase = incident.list_phases()[-1]
        start = present_phase.since
        if not is_first_analysis:
            start = max(start, present_phase.until - 2.0 * self._lasting_seconds)
        start = min((start, *rollouts))
        return Window(start, max(start, incident.last_late))

    def _list_new_rollouts(self, incident: Incident) -> list[float]:
        """Return the times of the rollouts of new settings that have to begin a new phase of an incident.

        If the present phase began with a rollout, all rollouts up to `LASTING_SECONDS` after that begin are left out.
        Otherwise the rollouts from before the present phase are left out. But a rollout less than `_MIN_PART_SECONDS`
        before that phase stays, and gets the time of the phase's begin.

        A rollout in the first `USUAL_HANDOVER_SECONDS` of the incident is left out too: it is taken as the begin of the
        incident itself. The exception is a present phase that is a queue with a known cause. A rollout then stays if it
        is later than the time up to which that phase was judged, and more than `_MIN_PART_SECONDS` after the incident's
        begin.
        """
        present_phase = incident.list_phases()[-1]
        if present_phase.is_rollout:
            # A rollout within `LASTING_SECONDS` after the begin of this phase counts as the rollout that began the
            # phase.
            handled_until = present_phase.since + LASTING_SECONDS
        else:
            # A rollout that is dated up to `_MIN_PART_SECONDS` before this phase counts as happening at the begin of
            # the phase.
            handled_until = present_phase.since - _MIN_PART_SECONDS

        opening_until = incident.since + USUAL_HANDOVER_SECONDS
        is_explained_queue = present_phase.kind is PhaseKind.QUEUE and present_phase.cause is not None
        if is_explained_queue:
            # Suppose that a queue is explained after 20 s, and the user rolls out the fix at 40 s. The incident did not
            # begin with that rollout. The rollout must begin a new phase, or the action that led to it would be lost.
            explained_until = max(present_phase.until, incident.since + _MIN_PART_SECONDS)
            opening_until = min(opening_until, explained_until)

        ignored_until = max(handled_until, opening_until)
        rollouts = map(self._date_takeover, self.observed.all_rollouts)
        return [max(time, present_phase.since) for time in rollouts if time > ignored_until]

    def _date_takeover(self, started_at: float) -> float:
        """Return the time from which a process of the operator that started at ``started_at`` counts as running.

        A new process first has to get the lease. So if a downtime of at least `USUAL_HANDOVER_SECONDS` ends within that
        same time after the start, return the end of that downtime. Otherwise return ``started_at`` itself.
        """
        for downtime in self.measure.downtimes:
            is_outage = downtime.seconds >= USUAL_HANDOVER_SECONDS
            ends_soon_after_start = 0.0 <= downtime.end - started_at <= USUAL_HANDOVER_SECONDS
            if is_outage and ends_soon_after_start:
                return downtime.end
        return started_at

    def _list_outages(self, incident: Incident) -> list[Window]:
        """Return the times in which the operator was down for at least `USUAL_HANDOVER_SECONDS`.

        A rollout takes less than that. The times are the downtimes of the whole observation, and the gaps between
        scrapes that count as outages. The list is not sorted, and its times may overlap.
        """
        gaps = self.observed.find_outages([incident.window])
        return [window for window in (*self.measure.downtimes, *gaps) if window.seconds >= USUAL_HANDOVER_SECONDS]

    def _list_stops_and_resumptions(self, incident: Incident) -> Iterator[float]:
        """Yield the times at which the operator or its writes stopped or resumed, in no particular order.

        These are the begin and end of each outage and of each time of failing writes, and each start of a process. A
        stated failure that can stop all requests, such as a broken webhook, adds its begin, and its end if it has one.
        The times are not limited to those of the incident.
        """
        for window in (*self._list_outages(incident), *self.observed.failing_writes):
            yield window.start
            yield window.end
        yield from map(self._date_takeover, self.observed.starts)
        for reason in filter(can_stop_requests, self.reasons):
            for instant in (reason.first_seen, _get_end(reason)):
                if instant:
                    yield datetime.fromisoformat(instant).timestamp()

    def _cut_into_parts(self, window: Window, rollouts: Sequence[float], incident: Incident) -> Iterator[_Part]:
        """Yield the parts of a window in order of time; none if the window has no length.

        The window is cut at each of the ``rollouts``, and wherever the operator or its writes stopped or resumed. A
        stop or resumption makes no cut if another cut is less than `_MIN_PART_SECONDS` away, or if there are
        `_MAX_CUTS` cuts already; the latest are taken first. The rollouts and both ends of the window count as cuts.
        The time between two cuts is then sliced.
        """
        rollout_cuts = [time for time in rollouts if time < window.end]
        cuts = [*rollout_cuts, window.start, window.end]
        for time in sorted(self._list_stops_and_resumptions(incident), reverse=True):
            if time not in window or len(cuts) >= _MAX_CUTS:
                continue
            is_far_from_other_cuts = all(abs(time - cut) >= _MIN_PART_SECONDS for cut in cuts)
            if is_far_from_other_cuts:
                cuts.append(time)
        for start, end in pairwise(sorted(set(cuts))):
            for since, until in pairwise(self._list_slice_bounds(start, end)):
                yield _Part(Window(since, until), is_rollout=since in rollout_cuts)

    def _list_slice_bounds(self, start: float, end: float) -> list[float]:
        """Return the bounds of the slices into which the time between two cuts is divided, from ``start`` to ``end``.

        The last slice is `_lasting_seconds` long. The sampled time before it is divided into as many equal slices of at
        least that length as fit, but at most `_MAX_SLICES`. Any time before the first sample is added to the first
        slice. A time whose samples do not fill two slices is not divided.

        Suppose that `_lasting_seconds` is 90. Then 0 to 300 gives [0, 105, 210, 300], and 0 to 120 gives [0, 120].
        """
        sampled_start = max(start, self.whole.start)
        last_slice_start = end - self._lasting_seconds
        divided_seconds = last_slice_start - sampled_start
        slice_count = min(_MAX_SLICES, int(divided_seconds / self._lasting_seconds))
        slice_ends = (sampled_start + divided_seconds * number / slice_count for number in range(1, slice_count + 1))
        return [start, *slice_ends, end]

    def _judge_part(self, part: _Part, incident: Incident) -> JudgedPart:
        """Diagnose one part of an incident from the samples of its own time, and return it as a candidate for a phase.

        The candidate has no cause if the part has no samples, or if its samples are too weak for the cause that they
        suggest (`_can_support_cause`).
        """
        window = part.window
        gaps = self.observed.find_outages([incident.window])
        is_mostly_in_gap = any(2.0 * gap.overlap(window.start, window.end) > window.seconds for gap in gaps)
        sampled = Window(max(window.start, self.whole.start), max(window.end, self.whole.start))
        if not sampled.seconds:
            # Nothing can be diagnosed before the first sample, but a rollout at that time still begins a phase.
            unexplained = IncidentPhase(since=window.start, until=window.end, is_rollout=part.is_rollout)
            return JudgedPart(unexplained, has_lasted=False)

        case = self.make_case(Episode(EpisodeKind.LOAD, sampled, "a part of an incident", is_outage=is_mostly_in_gap))
        diagnosis = diagnose_with_reasons(case, self.reasons)
        was_mostly_down = is_mostly_in_gap or covers_most(self.measure.downtimes, window)
        if not was_mostly_down:
            # The operator also lacks its lease in the seconds before an exit, and while a new process takes over. These
            # seconds do not explain a part in which it was running for most of the time.
            diagnosis = _drop_finding(diagnosis, FindingCode.NOT_LEADER)
        reasons = self._select_reasons(window, sampled, case, incident)
        part_as_incident = self.measure.narrow(incident, window)
        phase, _, _ = explain_time(part_as_incident, diagnosis, self._make_case_before(incident), reasons, self.measure)

        has_enough_scrapes = len(select_scrapes(self.observed.scrapes, sampled)) >= self.min_scrapes
        if not self._can_support_cause(sampled, phase, has_enough_scrapes=has_enough_scrapes):
            phase = IncidentPhase(since=window.start, until=window.end)
        return JudgedPart(
            replace(phase, is_rollout=part.is_rollout),
            has_lasted=has_enough_scrapes and sampled.seconds >= self._lasting_seconds - 1.0,
            shown=frozenset(finding.code for finding in diagnosis.findings),
            suspect_parts=list_suspect_parts(case),
        )

    def _can_support_cause(self, sampled: Window, phase: IncidentPhase, *, has_enough_scrapes: bool) -> bool:
        """Whether the samples of a part of an incident are strong enough for the cause that was found in them.

        A queue needs enough scrapes and at least half of `LASTING_SECONDS`. The first seconds of a new process show
        only how it takes over and reads all objects, which says nothing about the queue that follows.

        Failing writes need a stated error, or at least one write that failed in this time. Metrics assume that failures
        go on until a write succeeds. That assumption may continue a phase, but must not begin one.

        Any other phase, in which the operator is down or objects only await their retry, is always supported.
        """
        if phase.kind is PhaseKind.QUEUE:
            return has_enough_scrapes and sampled.seconds >= LASTING_SECONDS / 2.0
        if phase.kind is PhaseKind.FAILING_WRITES:
            return phase.is_stated or bool(self.observed.count_failed_writes(sampled))
        return True

    def _select_reasons(self, window: Window, sampled: Window, case: Case, incident: Incident) -> list[Reason]:
        """Return the failures, stated by Kubernetes or the operator, that may explain one part of an incident.

        These are the failures that `select_reasons` chooses, without those for which `_is_minor_back_off` holds.
        """
        reasons = select_reasons(
            self.reasons,
            window,
            case,
            is_first=window.start <= incident.since,
            do_writes_fail=self.observed.do_writes_fail(sampled),
        )
        return [reason for reason in reasons if not self._is_minor_back_off(reason, window)]

    def _is_minor_back_off(self, reason: Reason, window: Window) -> bool:
        """Whether a failure is over, and the objects that still await their retry explain little of a window's waiting.

        Suppose that a webhook was down until 10:00, and two objects are still in back-off. Sixty jobs arrive at 10:01
        and wait too. They have never failed, so the back-off cannot be their cause. Return True if such later requests
        account for more than half of the waiting in the window. A request is a later one if its wait began after the
        failure ended; waits that were estimated from metrics never are. Return False while the failure itself goes on,
        and also if none of its objects awaits a retry.
        """
        if reason.resumed_at is None:
            return False
        resumed_at = datetime.fromisoformat(reason.resumed_at).timestamp()
        later_waits = (wait for wait in self.measure.late if wait.request is not None and wait.since > resumed_at)
        later_seconds = sum(wait.weight * window.overlap(wait.since, wait.until) for wait in later_waits)
        return 2.0 * later_seconds > self.measure.sum_waiting(window)

    def _make_case_before(self, incident: Incident) -> Case | None:
        """Return the figures of the time before an incident, which show how fast writes usually are.

        That time is at most `_MAX_BASELINE_SECONDS` long. Return None if there are no samples from before the incident.
        While an incident lasts, the time before it moves out of the analysed range. A last few seconds of that time
        must not overturn what all of it has shown. So also return None if the incident already has phases, and less
        than `LASTING_SECONDS` remain.
        """
        earliest = max(self.whole.start, incident.since - _MAX_BASELINE_SECONDS)
        window = Window(min(incident.since, earliest), incident.since)
        is_only_remainder = bool(incident.phases) and window.seconds < LASTING_SECONDS
        if not window.seconds or is_only_remainder:
            return None
        return self.make_case(Episode(EpisodeKind.LOAD, window, "before an incident"))

    def _complete_phase(self, phase: IncidentPhase, earlier: IncidentPhase | None, incident: Incident) -> IncidentPhase:
        """Return a phase with its total waiting time, and with its final explanation if it has just ended.

        ``earlier`` is the same phase as the last analysis left it, or None for a new phase. A phase that was already
        past in the last analysis, and has not changed, is returned as it is.
        """
        is_unchanged_past_phase = earlier is not None and phase == earlier and earlier is not incident.phases[-1]
        if is_unchanged_past_phase:
            return phase
        waiting_seconds = self._sum_waiting_seconds(phase, earlier)
        has_ended = incident.until is not None or phase.until < incident.last_late
        if has_ended:
            phase = self._explain_ended_phase(phase, earlier, incident)
        rollout = self._identify_rollout(phase, earlier)
        return replace(phase, waiting_seconds=round(max(0.0, waiting_seconds), 3), rollout=rollout)

    def _identify_rollout(self, phase: IncidentPhase, earlier: IncidentPhase | None) -> float | None:
        """Return the process start of the rollout that began a phase; None if no rollout did, or the data lacks it."""
        if earlier is not None and earlier.rollout is not None:
            return earlier.rollout
        if not phase.is_rollout:
            return None
        begin = Window(phase.since - _MIN_PART_SECONDS, phase.since + LASTING_SECONDS)
        return next((time for time in self.observed.all_rollouts if self._date_takeover(time) in begin), None)

    def _sum_waiting_seconds(self, phase: IncidentPhase, earlier: IncidentPhase | None) -> float:
        """Return how long the late requests waited during a phase, added up over all of them.

        The data may no longer reach back to the begin of a long phase. So the sum continues that of ``earlier``, which
        is the same phase in the last analysis, and adds only the waiting since then. If the phase now turns out to have
        ended sooner than the last analysis thought, the waiting after its new end is subtracted.
        """
        counted_until = phase.since if earlier is None else earlier.until
        counted_seconds = 0.0 if earlier is None else earlier.waiting_seconds
        between_ends = Window(min(counted_until, phase.until), max(counted_until, phase.until))
        change_seconds = math.copysign(self.measure.sum_waiting(between_ends), phase.until - counted_until)
        return counted_seconds + change_seconds

    def _explain_ended_phase(
        self, phase: IncidentPhase, earlier: IncidentPhase | None, incident: Incident
    ) -> IncidentPhase:
        """Return a phase that has just ended, with the explanation that it keeps from now on.

        While a queue lasts, its evidence comes from its last minutes. Now the whole phase is diagnosed once more. The
        result replaces that evidence, unless it finds another cause or none. The evidence also stays if the result no
        longer names the slow webhook or priority level, although nothing shows that this has become quick. The phase
        keeps its action in either case. A queue is not diagnosed again if it has no cause, or ended before the first
        sample.

        A stated failure, such as a webhook's error, keeps the wording that it had in the last analysis (``earlier``),
        when it was still going on, provided that the cause is still the same. Any other phase is returned as it is.
        """
        is_explained_queue = phase.kind is PhaseKind.QUEUE and phase.cause is not None
        has_samples = phase.until > self.whole.start
        if is_explained_queue and has_samples:
            judged = self._judge_part(_Part(Window(phase.since, phase.until)), incident)
            if judged.phase.cause is not phase.cause or judged.loses_slow_part(phase):
                return phase
            return replace(judged.phase, is_rollout=phase.is_rollout, next_step=phase.next_step, command=phase.command)
        if earlier is not None and earlier.is_stated and earlier.has_cause_of(phase):
            return replace(earlier, until=phase.until)
        return phase


def _get_end(reason: Reason) -> str | None:
    """Return when a stated failure ended, in RFC 3339; None while it goes on.

    If its objects still await their retry, the failure ended when writes began to succeed again.
    """
    if reason.resumed_at:
        return reason.resumed_at
    return None if reason.is_ongoing else reason.last_seen


def _drop_finding(diagnosis: Diagnosis, code: FindingCode) -> Diagnosis:
    """Return a diagnosis without the findings that have this code. If no other finding would remain, all are kept."""
    other_findings = tuple(finding for finding in diagnosis.findings if finding.code is not code)
    return dataclasses.replace(diagnosis, findings=other_findings or diagnosis.findings)
