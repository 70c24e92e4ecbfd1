"""Joins the judged parts of an incident into its phases.

A stop of the operator or of its writes begins a phase immediately, and so does a rollout. Any other change has to last.
So a crash loop or an intermittent failure is one phase, and the noise of a minute is none.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.diagnosis.causes.cpu import SIGNS_OF_SLOWNESS
from advisor.model.finding import FindingCode
from advisor.model.phase import IncidentPhase, PhaseKind
from advisor.model.reason import ReasonKind
from advisor.reasons.holds import BACKOFF_SECONDS

LASTING_SECONDS: Final = 90.0
"""A queue's cause is judged on this much data: longer than the catch-up after a restart, and short enough to be
known within two minutes."""
BACKLOG_CAUSES: Final = (FindingCode.WORKERS_SATURATED, FindingCode.RESYNC_LOAD, FindingCode.PRIORITY_STARVATION)
"""These say no more than that there is a backlog, which any other cause leaves behind."""
_MAX_PHASES: Final = 30


class JudgedPart(NamedTuple):
    """A time that was judged by itself."""

    phase: IncidentPhase
    has_lasted: bool = True  # it is long enough to show a queue's cause
    shown: frozenset[FindingCode] = frozenset()  # all its findings, whatever their severity
    suspect_parts: frozenset[str] | None = None  # of the API server, those that it does not clear; None means all

    def loses_slow_part(self, known: IncidentPhase) -> bool:
        """Whether it omits the webhook or priority level that a phase names, without any figure that clears it."""
        if not known.slow_part or self.phase.slow_part:
            return False
        return self.suspect_parts is None or known.slow_part in self.suspect_parts


def add_up(parts: Iterable[JudgedPart], lasting_seconds: float) -> Iterator[JudgedPart]:
    """Yield the parts; short ones of a queue last together, unless their causes differ or a rollout divides them."""
    since, before = 0.0, None
    for part in parts:
        found = part.phase
        goes_on = before is not None and before.kind is found.kind and before.cause in (None, found.cause)
        since, before = since if goes_on and not found.is_rollout else found.since, found
        is_short = found.kind is PhaseKind.QUEUE and not part.has_lasted and since < found.since
        if is_short and found.cause is not None and found.until - since >= lasting_seconds:
            yield part._replace(phase=replace(found, since=since), has_lasted=True)
        else:
            yield part


def join_parts(phases: Sequence[IncidentPhase], parts: Iterable[JudgedPart]) -> list[IncidentPhase]:
    """Return some phases after the parts that follow, of which the first may lie in the last phase.

    Only that phase can change; the others are past.
    """
    joined = list(phases)
    reported = {(phase.since, phase.cause) for phase in phases if phase.cause is not None}
    for part in parts:
        present, found = joined[-1], part.phase
        was_reported = (present.since, present.cause) in reported
        if not _begins_phase(present, part):
            joined[-1] = _continue(present, part)
        elif found.since <= present.since or (_is_lead_in(present, found) and not was_reported):
            joined[-1] = replace(found, since=present.since, is_rollout=present.is_rollout or found.is_rollout)
        elif len(joined) > 1 and _is_pause(joined[-2], present, found):
            joined[-2:] = [_continue(joined[-2], part)]
        else:
            joined[-1:] = [replace(present, until=found.since), found]
    return joined


def _begins_phase(present: IncidentPhase, part: JudgedPart) -> bool:
    found = part.phase
    if found.is_rollout:
        return True
    if found.kind is not PhaseKind.QUEUE:
        # What first is only a silence later gets its reason, and a crash loop has several.
        return found.kind is not present.kind or (found.kind is not PhaseKind.DOWN and not present.has_cause_of(found))
    if present.kind is not PhaseKind.QUEUE:
        # Keys in back-off are in no queue, so idle workers do not show that failures are over.
        is_over = present.kind is PhaseKind.DOWN or found.cause not in (None, present.cause)
        return is_over and part.has_lasted and found.since > present.since
    return part.has_lasted and _has_other_cause(present, part)


def _has_other_cause(present: IncidentPhase, part: JudgedPart) -> bool:
    """Whether something has changed. Two findings that both hold all the time may lead in turn by chance."""
    old, new = present.cause, part.phase.cause
    if old is None or new is None or old is new:
        return False
    if old not in part.shown:
        return True
    return new not in BACKLOG_CAUSES and (old in BACKLOG_CAUSES or new not in present.findings)


def _continue(present: IncidentPhase, part: JudgedPart) -> IncidentPhase:
    """Return a phase up to the end of a part. It takes the newer evidence for its cause, unless that says less."""
    found = part.phase
    if not _has_better_evidence(present, part):
        return replace(present, until=found.until)
    step = (present.next_step, present.command) if present.cause is found.cause else ("", "")
    return replace(found, since=present.since, is_rollout=present.is_rollout, next_step=step[0], command=step[1])


def _has_better_evidence(present: IncidentPhase, part: JudgedPart) -> bool:
    """Whether a part that continues a phase explains that phase at least as well as the phase does itself."""
    found = part.phase
    if found.kind is not present.kind or found.cause is None:
        return False
    if present.kind is PhaseKind.DOWN:
        return _rank_downtime(found) >= _rank_downtime(present)
    has_lost_detail = (present.is_stated and not found.is_stated) or part.loses_slow_part(present)
    return present.cause in (None, found.cause) and not has_lost_detail


def _rank_downtime(phase: IncidentPhase) -> int:
    """Return how much a phase says about why the operator is down; a higher number says more.

    An operator that is starved of CPU first falls silent, then loses its lease and exits. Each of these is true of some
    part of that time, but only the CPU limit tells the reader what to change.
    """
    may_follow_from_other_cause = phase.reason_kind in (*SIGNS_OF_SLOWNESS, ReasonKind.OPERATOR_CRASHES)
    if phase.reason_kind is not None and not may_follow_from_other_cause:
        return 3
    if phase.cause is FindingCode.CPU_LIMITED:
        return 2
    return 1 if phase.is_stated else 0


def _is_lead_in(present: IncidentPhase, found: IncidentPhase) -> bool:
    """Whether a phase is so short a queue that it may only have been the time until the next phase showed."""
    return present.kind is PhaseKind.QUEUE and found.since - present.since < LASTING_SECONDS


def _is_pause(before: IncidentPhase, present: IncidentPhase, found: IncidentPhase) -> bool:
    """Whether a stop has only paused, as between the exits of a crash loop."""
    is_same_stop = found.kind is before.kind is not PhaseKind.QUEUE and before.has_cause_of(found)
    is_short = found.since - present.since < BACKOFF_SECONDS
    is_calm = present.kind in (PhaseKind.QUEUE, PhaseKind.BACK_OFF)
    return is_same_stop and is_short and is_calm and not (present.is_rollout or found.is_rollout)


def limit_phases(phases: Sequence[IncidentPhase]) -> tuple[IncidentPhase, ...]:
    """Keep an incident of days small: the past phases with the least waiting go into the one before them."""
    kept = list(phases)
    while len(kept) > _MAX_PHASES:
        index = min(range(1, len(kept) - 1), key=lambda place: kept[place].waiting_seconds)
        before, dropped = kept[index - 1], kept.pop(index)
        kept[index - 1] = replace(
            before, until=dropped.until, waiting_seconds=before.waiting_seconds + dropped.waiting_seconds
        )
    return tuple(kept)
