"""Joins the parts of an incident into phases, each of which has one cause and one set of settings.

An incident is a time in which too many jobs wait too long for the operator. Its cause can change while it lasts. So
`advisor.analysis.phase_finding` cuts the incident into parts, and finds the cause of each part from that part's data
alone. This module decides which of those parts begin a new phase, and which only continue the present phase.

A rollout begins a phase immediately. So does a stop, in which the operator is down, its writes fail, or objects await
the retry of failed writes. A new cause of a queue has to last for `LASTING_SECONDS`, so that the noise of a minute does
not become a phase. A stop that returns with the same cause within `BACKOFF_SECONDS`, and without a rollout, continues
its earlier phase, so that a crash loop is one phase and not twenty.

Suppose that `LASTING_SECONDS` is 90, and that the workers are too few from 0 s to 300 s. A part from 300 s to 360 s
blames the API server, but it is too short, and only extends the first phase. A later analysis judges the time from
300 s to 390 s, and blames the API server again. Now a second phase begins, at 300 s. If the operator is killed at
400 s, a third phase begins immediately. `join_parts` and the functions that it calls have the exact conditions.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.diagnosis.causes.cpu import SIGNS_OF_SLOWNESS
from advisor.model.finding import FindingCode
from advisor.model.kill_loop import BACKOFF_SECONDS
from advisor.model.phase import IncidentPhase, PhaseKind
from advisor.model.reason import ReasonKind

LASTING_SECONDS: Final = 90.0
"""A new cause of a queue begins a new phase of an incident only if at least this much data shows it. If scrapes are
rare, the time of `thresholds.fewest_scrapes` scrapes is needed instead, if that is longer. A rollout needs no such
time. Neither does a stop: a time in which the operator is down, its writes fail, or objects await the retry of failed
writes. The value is longer than the catch-up after a restart, and short enough for a new cause to be known within two
minutes."""
BACKLOG_CAUSES: Final = (FindingCode.WORKERS_SATURATED, FindingCode.RESYNC_LOAD, FindingCode.PRIORITY_STARVATION)
"""The findings that say little more than that many objects are queued. Any other cause, such as a slow API server, also
leaves such a backlog behind, so that other cause is the better explanation when both are found. While the cause of a
queue's phase is still found, none of these findings begins a new phase, unless there was a rollout."""
_MAX_PHASES: Final = 30
"""An incident keeps at most this many phases, so that its record stays small even if it lasts for days. If there are
more, the phase with the least waiting is merged into the phase before it. The first and the last phase always stay."""


class JudgedPart(NamedTuple):
    """A stretch of an incident whose cause was found from the data of that stretch alone.

    Attributes:
        phase: The times and the cause of the part, as if it were a phase of its own.
        has_lasted: Whether the part has enough data, usually `LASTING_SECONDS`, to show that the cause of a queue has
            changed.
        shown: The codes of all findings of the part, including those that are only information.
        suspect_parts: The admission webhooks and priority levels of the API server that may be slow in this time. An
            empty set means that each was measured to be quick (`causes.list_suspect_parts`). None means that they were
            not measured.
    """

    phase: IncidentPhase
    has_lasted: bool = True
    shown: frozenset[FindingCode] = frozenset()
    suspect_parts: frozenset[str] | None = None

    def loses_slow_part(self, known: IncidentPhase) -> bool:
        """Whether this part would wrongly drop the slow webhook or priority level that the phase ``known`` names.

        That is so if this part names none, although no measurement shows that the named one has become quick. The
        caller then keeps the phase's explanation. False if the phase names none, or if this part names one itself.
        """
        if not known.slow_part or self.phase.slow_part:
            return False
        return self.suspect_parts is None or known.slow_part in self.suspect_parts


def add_up(parts: Iterable[JudgedPart], lasting_seconds: float) -> Iterator[JudgedPart]:
    """Yield each part of an incident, and let short consecutive parts with the same cause of a queue count together.

    Suppose that two parts from 300 s to 330 s and from 330 s to 390 s both blame the API server. Neither is long enough
    to begin a phase, but together they have lasted:

    >>> first = IncidentPhase(since=300.0, until=330.0, kind=PhaseKind.QUEUE, cause=FindingCode.API_SERVER_SLOW)
    >>> second = replace(first, since=330.0, until=390.0)
    >>> parts = [JudgedPart(first, has_lasted=False), JudgedPart(second, has_lasted=False)]
    >>> [(part.phase.since, part.phase.until, part.has_lasted) for part in add_up(parts, lasting_seconds=90.0)]
    [(300.0, 330.0, False), (300.0, 390.0, True)]

    The same happens if the first part has no cause. Parts do not count together if their causes differ, or if a rollout
    lies between them. A part is also yielded unchanged if it has no cause itself, if it has lasted on its own, or if it
    is no queue but a stop, in which the operator is down, its writes fail, or objects await their retry.
    """
    cause_since = 0.0
    previous: IncidentPhase | None = None
    for part in parts:
        current = part.phase
        if current.is_rollout or not _can_have_same_cause(previous, current):
            cause_since = current.since
        previous = current

        is_short_queue = current.kind is PhaseKind.QUEUE and not part.has_lasted
        has_begun_earlier = current.cause is not None and cause_since < current.since
        has_lasted_in_total = current.until - cause_since >= lasting_seconds
        if is_short_queue and has_begun_earlier and has_lasted_in_total:
            yield part._replace(phase=replace(current, since=cause_since), has_lasted=True)
        else:
            yield part


def _can_have_same_cause(previous: IncidentPhase | None, current: IncidentPhase) -> bool:
    """Whether there is a previous part of the same kind, whose cause is that of the current part or is unknown."""
    if previous is None or previous.kind is not current.kind:
        return False
    return previous.cause is None or previous.cause is current.cause


def join_parts(phases: Sequence[IncidentPhase], parts: Iterable[JudgedPart]) -> list[IncidentPhase]:
    """Return the phases of an incident after newly judged parts have been added to them, in order of time.

    ``phases`` are the phases so far, of which there must be at least one. The first part may overlap the last phase.
    Each part does one of four things: it continues the last phase, corrects the cause of that phase, resumes a stop
    that the last phase has only interrupted, or begins a new phase. The causes of earlier phases are not judged again.
    A stop is a time in which the operator is down, its writes fail, or objects await the retry of failed writes.

    A part that would begin a phase corrects the last phase instead if it begins no later than that phase. It also does
    so if the last phase is a queue that began less than `LASTING_SECONDS` before the part, unless ``phases`` already
    has that queue with its cause. The corrected phase keeps its start.
    """
    joined = list(phases)
    reported_causes = {(phase.since, phase.cause) for phase in phases if phase.cause is not None}
    for part in parts:
        present = joined[-1]
        new = part.phase
        if not _can_begin_phase(present, part):
            joined[-1] = _continue_phase(present, part)
            continue

        # A queue of less than 90 s just before the new cause may only be the time that this cause took to show. It is
        # absorbed, unless an earlier analysis has already reported it with a cause of its own.
        was_reported = (present.since, present.cause) in reported_causes
        is_unreported_lead_in = _is_lead_in(present, new) and not was_reported
        is_same_time_judged_again = new.since <= present.since
        if is_same_time_judged_again or is_unreported_lead_in:
            joined[-1] = replace(new, since=present.since, is_rollout=present.is_rollout or new.is_rollout)
        elif len(joined) > 1 and _is_pause(joined[-2], present, new):
            joined.pop()
            joined[-1] = _continue_phase(joined[-1], part)
        else:
            joined[-1] = replace(present, until=new.since)
            joined.append(new)
    return joined


def _can_begin_phase(present: IncidentPhase, part: JudgedPart) -> bool:
    """Whether a part of an incident differs enough from the present phase to begin a new phase.

    A rollout always does. A stop, in which the operator is down, its writes fail or objects await their retry, does so
    however short it is, unless it continues the same stop. A part in which objects merely queue has to last, usually
    for `LASTING_SECONDS`. After a stop, it must also show that the stop is over (`_has_stop_ended`). After another
    queue, it must show that the cause has changed (`_has_other_cause`).
    """
    new = part.phase
    if new.is_rollout:
        return True
    if new.kind is not PhaseKind.QUEUE:
        return _is_other_stop(present, new)
    if not part.has_lasted:
        return False
    if present.kind is not PhaseKind.QUEUE:
        return _has_stop_ended(present, new)
    return _has_other_cause(present, part)


def _is_other_stop(present: IncidentPhase, stop: IncidentPhase) -> bool:
    """Whether a stop of the operator or of its writes is something new, and does not just continue the present phase.

    A stop of another kind than the present phase is always new, as a back-off is after failing writes. So are writes
    that fail, or a back-off, for another cause than before. But a downtime always continues a downtime, whatever its
    cause: at first a downtime is only a silence and gets its reason later, and one crash loop can show several reasons.
    """
    if stop.kind is not present.kind:
        return True
    return stop.kind is not PhaseKind.DOWN and not present.has_cause_of(stop)


def _has_stop_ended(stop: IncidentPhase, queue: IncidentPhase) -> bool:
    """Whether a part in which objects merely queue shows that a stop of the operator or of its writes is over.

    Any such part ends a downtime. To end failing writes or their back-off, the part needs a different cause of its own.
    Objects that await a retry are in no queue, so idle workers do not show that the failures are over.

    The part must also begin later than the stop. Otherwise it is the time of the stop itself, judged again after the
    evidence for the stop has left the data.
    """
    if queue.since <= stop.since:
        return False
    if stop.kind is PhaseKind.DOWN:
        return True
    return queue.cause is not None and queue.cause is not stop.cause


def _has_other_cause(present: IncidentPhase, part: JudgedPart) -> bool:
    """Whether the cause of a queue has really changed between the present phase and a later part.

    Two findings can both hold all the time, and take turns at ranking first by chance. So a different first finding is
    not enough. If the old cause is no longer found at all, the cause has changed. If the old cause is still found, the
    new cause has to be more specific than a mere backlog (`BACKLOG_CAUSES`). It must also either replace a mere
    backlog, or not have been among the findings of the present phase. False if either cause is unknown.
    """
    old_cause = present.cause
    new_cause = part.phase.cause
    if old_cause is None or new_cause is None or old_cause is new_cause:
        return False
    if old_cause not in part.shown:
        return True
    if new_cause in BACKLOG_CAUSES:
        return False
    return old_cause in BACKLOG_CAUSES or new_cause not in present.findings


def _continue_phase(present: IncidentPhase, part: JudgedPart) -> IncidentPhase:
    """Return the present phase, extended to the end of a part that continues it.

    The phase takes over the part's newer cause and evidence, unless they say less than its own
    (`_has_better_evidence`). A known cause is replaced by a different cause only in a downtime. The phase keeps the
    action that was last advised in it as long as its cause stays the same.
    """
    new = part.phase
    if not _has_better_evidence(present, part):
        return replace(present, until=new.until)
    continued = replace(new, since=present.since, is_rollout=present.is_rollout)
    if present.cause is new.cause:
        return replace(continued, next_step=present.next_step, command=present.command)
    return replace(continued, next_step="", command="")


def _has_better_evidence(present: IncidentPhase, part: JudgedPart) -> bool:
    """Whether a part that continues a phase explains that phase at least as well as the phase does itself.

    The part must be of the same kind, and have a cause. In a downtime, the more specific cause wins, and the part wins
    if both are equally specific. In any other phase, the part must not name a different cause if the phase has one, and
    must not lose a detail that the phase has: a failure that was stated in words, or the name of a slow webhook or
    priority level.
    """
    new = part.phase
    if new.kind is not present.kind or new.cause is None:
        return False
    if present.kind is PhaseKind.DOWN:
        return _rank_downtime(new) >= _rank_downtime(present)
    has_lost_statement = present.is_stated and not new.is_stated
    if has_lost_statement or part.loses_slow_part(present):
        return False
    return present.cause is None or present.cause is new.cause


def _rank_downtime(phase: IncidentPhase) -> int:
    """Return how much a phase says about why the operator is down; a higher number says more.

    A stated failure that is a cause in itself, such as a kill for lack of memory, gets 3. The CPU limit gets 2. A lost
    lease, an unreachable API server or a crash gets 1, since each may follow from another cause. A mere silence gets 0.

    An operator that is starved of CPU first falls silent, then loses its lease and exits. Each of these is true of some
    part of that time, but only the CPU limit tells the reader what to change.
    """
    may_follow_from_other_cause = phase.reason_kind in (*SIGNS_OF_SLOWNESS, ReasonKind.OPERATOR_CRASHES)
    if phase.reason_kind is not None and not may_follow_from_other_cause:
        return 3
    if phase.cause is FindingCode.CPU_LIMITED:
        return 2
    return 1 if phase.is_stated else 0


def _is_lead_in(present: IncidentPhase, new: IncidentPhase) -> bool:
    """Whether the present phase is a queue that began less than `LASTING_SECONDS` before the new phase.

    Such a queue may have had the cause of the new phase already, which only took some time to show in the data.
    """
    return present.kind is PhaseKind.QUEUE and new.since - present.since < LASTING_SECONDS


def _is_pause(earlier: IncidentPhase, present: IncidentPhase, new: IncidentPhase) -> bool:
    """Whether the present phase is only a pause between two stops with the same cause, as between two crashes.

    A stop is a time in which the operator is down or its writes fail. The pause must be a queue or a wait for retries,
    and shorter than `BACKOFF_SECONDS`, which is the kubelet's longest back-off. Neither the pause nor the new stop may
    begin with a rollout.
    """
    if present.is_rollout or new.is_rollout:
        return False
    is_same_stop = earlier.kind is not PhaseKind.QUEUE and new.kind is earlier.kind and earlier.has_cause_of(new)
    is_short = new.since - present.since < BACKOFF_SECONDS
    is_operator_working = present.kind in (PhaseKind.QUEUE, PhaseKind.BACK_OFF)
    return is_same_stop and is_short and is_operator_working


def limit_phases(phases: Sequence[IncidentPhase]) -> tuple[IncidentPhase, ...]:
    """Return at most `_MAX_PHASES` phases, so that the record of an incident stays small even if it lasts for days.

    While there are more, the phase in which jobs waited least is merged into the phase before it, which takes over its
    time and its waiting. The first and the last phase are never removed.
    """
    kept = list(phases)
    while len(kept) > _MAX_PHASES:
        inner_indexes = range(1, len(kept) - 1)
        dropped_index = min(inner_indexes, key=lambda index: kept[index].waiting_seconds)
        dropped = kept.pop(dropped_index)
        previous = kept[dropped_index - 1]
        kept[dropped_index - 1] = replace(
            previous, until=dropped.until, waiting_seconds=previous.waiting_seconds + dropped.waiting_seconds
        )
    return tuple(kept)
