"""When a pasted statement counts as a reason, and how the reasons of several parts are joined.

A paste is a small part of what happened, and was chosen because it looked wrong. So a stated failure counts
immediately. A statement that also occurs in healthy starts counts unless the paste shows that it is recent.
"""

import math
from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import Final

import msgspec

from advisor.knowledge.reason_kinds import PAGES
from advisor.model.formatting import format_age, format_instant
from advisor.model.reason import Reason, ReasonKind
from advisor.signals.objects.holds import Hold, ObjectId
from advisor.signals.objects.reason_groups import UNNAMED, rank_reason
from advisor.signals.objects.reasons import ReasonTracker
from advisor.sources.pastes.log_errors import LogErrors
from advisor.sources.pastes.objects import Snapshot

SYMPTOMS: Final = (
    ReasonKind.API_UNREACHABLE,
    ReasonKind.OPERATOR_CRASHES,
    ReasonKind.PROBE_FAILS,
    ReasonKind.DASHBOARD_UNREACHABLE,
    ReasonKind.FINALIZER_STAYS,
    ReasonKind.WAITS_FOR_HEAD,
)
"""Kinds that often follow from another; a paste seldom shows whether their objects belong together."""
_YOUNG_SECONDS: Final = 120.0
_NO_TIME: Final = "no time is stated"


def judge_log(tracker: ReasonTracker, errors: LogErrors, *, is_excerpt: bool) -> list[Reason]:
    """Return the reasons at the end of a log."""

    def get_usual_seconds(hold: Hold) -> float:
        usual = hold.match.usual_seconds
        if hold.match.is_routine:
            return usual
        return 0.0 if usual == math.inf or is_excerpt else min(usual, _YOUNG_SECONDS)

    reasons = tracker.list_reasons(-math.inf, errors.end, get_usual_seconds)
    return [
        msgspec.structs.replace(reason, when=_describe_logged(reason, is_dated=errors.has_dates)) for reason in reasons
    ]


def judge_objects(snapshot: Snapshot) -> list[Reason]:
    """Return the reasons of pasted objects."""

    def get_usual_seconds(hold: Hold) -> float:
        is_untimed = hold.statement.since is None or hold.statement.since in snapshot.dates
        if hold.match.is_routine:
            return hold.match.usual_seconds
        return min(hold.match.usual_seconds, _YOUNG_SECONDS) if hold.match.is_symptom and not is_untimed else 0.0

    tracker = ReasonTracker()
    for change in snapshot.changes:
        kind, _, name = (change.owner or "").partition("/")
        own = ObjectId(change.kind, change.namespace, change.name)
        tracker.add_change(change, ObjectId(kind, change.namespace, name) if name else own)
    reasons = tracker.list_reasons(-math.inf, snapshot.now, get_usual_seconds)
    return [msgspec.structs.replace(reason, when=_describe_stated(reason, snapshot)) for reason in reasons]


def _to_seconds(instant: str) -> float:
    return datetime.fromisoformat(instant).timestamp()


def _format_date(instant: str) -> str:
    return instant.replace("T", " ").replace("Z", " UTC")


def _describe_logged(reason: Reason, *, is_dated: bool) -> str:
    seconds = _to_seconds(reason.last_seen) - _to_seconds(reason.first_seen)
    often = (
        "once" if reason.count == 1 else f"{reason.count:,} times" + (f" in {format_age(seconds)}" if seconds else "")
    )
    last = f", {'at' if reason.count == 1 else 'last at'} {_format_date(reason.last_seen)}" if is_dated else ""
    return f"{'' if reason.is_ongoing else 'over; '}logged {often}{last}"


def _describe_stated(reason: Reason, snapshot: Snapshot) -> str:
    """Describe when a reason applied: as a date if the paste has only dates, else as an age."""
    instant = reason.first_seen if reason.is_ongoing else reason.last_seen
    if instant in map(format_instant, snapshot.dates):
        return f"{'stated at' if reason.is_ongoing else 'over,'} {_format_date(instant)}"
    seconds = snapshot.now - _to_seconds(instant)
    if seconds < 1.0:
        return _NO_TIME if reason.is_ongoing else "over"
    return f"for about {format_age(seconds)}" if reason.is_ongoing else f"over, about {format_age(seconds)} ago"


def join_reasons(found: Iterable[Reason]) -> tuple[Reason, ...]:
    """Return the reasons of all parts in the order of a report, without repetitions and explained symptoms."""
    reasons = sorted(found, key=_rank)
    joined: list[Reason] = []
    for reason in reasons:
        if not _is_explained(reason, reasons) and not any(_is_repeated(reason, other) for other in joined):
            joined.append(reason)
    return tuple(joined)


def _rank(reason: Reason) -> tuple[object, ...]:
    *order, objects = rank_reason(reason)
    return *order, reason.kind in SYMPTOMS and SYMPTOMS.index(reason.kind) + 1, objects


def _is_explained(reason: Reason, reasons: Sequence[Reason]) -> bool:
    """Whether a reason only says that the cause is unknown, while another part states one."""
    causes = [
        other
        for other in reasons
        if other.is_ongoing and other.kind is not reason.kind and not PAGES[other.kind].is_vague
    ]
    if reason.kind is ReasonKind.OPERATOR_CRASHES or (reason.kind is ReasonKind.OTHER and reason.objects == (UNNAMED,)):
        return any(cause.is_operator for cause in causes)
    return reason.kind is ReasonKind.CLUSTER_NOT_READY and bool(causes)


def _is_repeated(reason: Reason, other: Reason) -> bool:
    """Whether another part has stated the same, as the log and the Events do with a refused Pod."""
    if (reason.kind, reason.is_operator) != (other.kind, other.is_operator):
        return False
    has_same_message = reason.message in other.message or other.message in reason.message
    return set(reason.objects) <= set(other.objects) or (has_same_message and reason.object_count == 1)
