"""Groups the objects that are held up by kind and pattern, as the reasons of a report."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final, Self

from msgspec import structs

from advisor.model.formatting import capitalise, format_instant
from advisor.model.reason import OPERATOR_KIND, Loop, ObjectId, Reason, ReasonKind, StatementSource
from advisor.reasons.component import Stage
from advisor.reasons.explanation import explain
from advisor.reasons.holds import Hold
from advisor.reasons.kinds import get_owner
from advisor.reasons.ranking import rank_hold, rank_reason
from advisor.reasons.sequences.retries import join_retries

UNNAMED: Final = "an object"
"""The subject of a pasted message that names neither object nor kind."""
_OF_ERRORS: Final = (Stage.REQUEST, Stage.UNKNOWN)
_MAX_REASONS: Final = 20
_MAX_OBJECTS: Final = 20
_MAX_NAMESPACES: Final = 200
_VARYING: Final = re.compile(r"[\w.-]*\d[\w.-]*")
"""Counts, addresses and generated names."""


@dataclass(frozen=True, slots=True)
class Blocked:
    """One object that a user created, one kind of reason, and the hold that shows it best; Unix times."""

    top: ObjectId
    hold: Hold
    first: float
    last: float
    count: int
    is_ongoing: bool
    is_usual: bool = False
    loops: tuple[Loop, ...] = ()
    is_serving: bool = False  # a RayService that answers requests all the same

    @classmethod
    def from_holds(cls, top: ObjectId, holds: Sequence[Hold], now: float, *, is_ongoing: bool) -> Self:
        """Join holds of one kind. An error may be in the log, an Event and a condition, but is counted once."""
        best = min(holds, key=lambda hold: (hold.loop is None, rank_hold(hold, now)))
        counts: Counter[StatementSource] = Counter()
        for hold in holds:
            counts[hold.statement.source] += hold.loop.count if hold.loop else max(1, hold.statement.count)
        first, last = min(hold.first for hold in holds), max(hold.get_last(now) for hold in holds)
        loops = tuple(hold.loop for hold in holds if hold.loop)
        return cls(top, best, min(first, last), last, max(counts.values()), is_ongoing, loops=loops)

    def join(self, other: Self) -> Self:
        """Return both occurrences as one; the ongoing one, a loop or else the later one gives the message."""
        lead = max(self, other, key=lambda blocked: (blocked.is_ongoing, bool(blocked.loops), blocked.last))
        if lead.is_ongoing:
            return lead
        # Restarts and Events are counted by Kubernetes since their first occurrence.
        is_logged = self.hold.statement.source is other.hold.statement.source is StatementSource.LOG
        count = self.count + other.count if is_logged else max(self.count, other.count)
        return replace(lead, first=min(self.first, other.first), count=count)

    @property
    def pattern(self) -> object:
        """What equal statements about different objects have in common."""
        if (loop := self.hold.loop) is not None:
            return loop.action, loop.driver
        if self.hold.match.values:
            name, value = self.hold.match.values[0]
            return name, self.hold.match.pattern.meaning, "" if name == "lost_pod" else value
        statement = self.hold.statement
        # A crashed container is in turn waiting and running; how it ended stays.
        text = statement.text if statement.exit_code is None else statement.exit_reason
        text = statement.message if statement.source is StatementSource.CONTAINER_LOG else text
        for name in sorted({self.hold.subject.name, self.top.name, self.top.namespace}, key=len, reverse=True):
            text = re.sub(rf"\b{re.escape(name)}\b[\w-]*", "", text) if name and name in text else text
        return _VARYING.sub("", text), statement.exit_code, self.hold.match.pattern.meaning


def group_reasons(found: Iterable[Blocked], grouped: Iterable[Reason] = ()) -> tuple[Reason, ...]:
    """Return the reasons: ongoing ones first; of those the operator's, the specific ones, those of most objects.

    ``grouped`` are further reasons to rank among them.
    """
    joined: dict[tuple[ObjectId, ReasonKind], Blocked] = {}
    for blocked in found:
        key = (blocked.top, blocked.hold.match.kind)
        joined[key] = joined[key].join(blocked) if key in joined else blocked
    groups: dict[object, list[Blocked]] = {}
    for (top, kind), blocked in sorted(joined.items(), key=lambda item: (item[1].first, item[0])):
        alike = (blocked.is_ongoing, top.kind == OPERATOR_KIND, kind, blocked.pattern, blocked.hold.circumstance)
        groups.setdefault(alike, []).append(blocked)
    return tuple(sorted((*grouped, *map(_make_reason, groups.values())), key=rank_reason)[:_MAX_REASONS])


def add_loop_costs(reason: Reason, measure: Callable[[Loop], Loop]) -> Reason:
    """Return a reason whose loops have their shares of the operator's work; its summary has those of the first."""
    loops = tuple(map(measure, reason.loops))
    cost = loops[0].cost_text if loops else ""
    who = "that" if len(loops) == 1 else "the first"
    return structs.replace(reason, loops=loops, summary=reason.summary + (cost and f"; {who} is {cost}"))


def _make_reason(group: Sequence[Blocked]) -> Reason:
    first = group[0]
    match, source, is_operator = first.hold.match, first.hold.statement.source, first.top.kind == OPERATOR_KIND
    shown = first.hold if first.hold.retry_by is None else join_retries([blocked.hold for blocked in group])
    explanation = explain(shown, first.top)
    who = "the operator" if is_operator else _format_group(group)
    predicate = _get_predicate(group, is_several=len(group) > 1 and not is_operator)
    # An error that was pasted alone does not show that anything waits.
    is_alone = who == UNNAMED and (match.stage in _OF_ERRORS or source is StatementSource.CONTAINER_LOG)
    is_head_service = first.top.kind == "Service" and match.kind is ReasonKind.WAITS_FOR_HEAD
    names_itself = is_head_service or (is_operator and who in explanation.meaning)
    lead = f"{who}{predicate} because" if is_operator and predicate else f"{who}{predicate}:"
    summary = explanation.meaning if is_alone or names_itself else f"{lead} {explanation.meaning}"
    namespaces = Counter(blocked.top.namespace for blocked in group if blocked.top.namespace)
    reason = Reason(
        kind=match.kind,
        message=first.hold.statement.text,
        objects=tuple(_format_object(blocked.top) for blocked in group[:_MAX_OBJECTS]),
        object_count=len(group),
        count=sum(blocked.count for blocked in group),
        first_seen=format_instant(first.first),
        last_seen=format_instant(max(blocked.last for blocked in group)),
        next_step=explanation.command,
        fix=explanation.fix,
        summary=capitalise(summary),
        is_ongoing=first.is_ongoing,
        is_operator=is_operator,
        is_recognised=match.kind.is_vague and not match.is_vague,
        is_unexplained=match.pattern.is_unexplained,
        is_slowdown=match.pattern.slows_operator,
        is_independent_of_load=all(blocked.hold.is_independent_of_load for blocked in group),
        has_failed=match.has_failed,
        is_result_unread=match.pattern.is_result_unread,
        is_operator_late=match.pattern.is_operator_late,
        retry_by=None if shown.retry_by is None else format_instant(shown.retry_by),
        resumed_at=None if shown.resumed_at is None else format_instant(shown.resumed_at),
        is_usual=all(blocked.is_usual for blocked in group),
        owner=explanation.owner,
        namespaces=dict(namespaces.most_common(_MAX_NAMESPACES)),
        loops=tuple(loop for blocked in group[:_MAX_OBJECTS] for loop in blocked.loops),
    )
    return structs.replace(reason, owner=get_owner(reason))


def _get_predicate(group: Sequence[Blocked], *, is_several: bool) -> str:
    blocked = group[0]
    stage = blocked.hold.match.stage
    is_one_line = blocked.hold.statement.source is StatementSource.LOG and blocked.count == 1
    if blocked.loops:
        return (" never settle" if is_several else " never settles") if blocked.is_ongoing else " did not settle"
    # If kubectl or the like was refused, the object need not even exist.
    is_of_client = is_one_line and bool(blocked.hold.statement.reporter)
    if stage is Stage.CHANGE or is_of_client or (stage is Stage.UNKNOWN and is_one_line):
        return ""
    if blocked.hold.match.has_failed:
        return " have failed" if is_several else " has failed"
    if blocked.hold.retry_by is not None:
        return " only wait for a retry" if is_several else " only waits for a retry"
    if blocked.is_ongoing and blocked.hold.is_queueing and stage is Stage.SCHEDULING:
        return " queue for a node" if is_several else " queues for a node"
    singular, plural = " was held up", " were held up"
    if all(member.is_serving for member in group):
        singular, plural = " still serves", " still serve"
    elif blocked.is_ongoing:
        singular, plural = " is held up", " are held up"
    return plural if is_several else singular


def _format_object(subject: ObjectId) -> str:
    if not subject.name:
        return {OPERATOR_KIND: "the operator", "": UNNAMED}.get(subject.kind, f"a {subject.kind}")
    path = f"{subject.namespace}/{subject.name}" if subject.namespace else subject.name
    return f"{'Pod' if subject.kind == OPERATOR_KIND else subject.kind or 'object'} {path}"


def _format_group(group: Sequence[Blocked]) -> str:
    if len(group) == 1:
        return _format_object(group[0].top)
    counts = Counter(blocked.top.kind or "object" for blocked in group)
    return " and ".join(f"{count} {kind}{'s' if count > 1 else ''}" for kind, count in counts.most_common())
