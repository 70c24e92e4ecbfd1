"""When a pasted statement counts as a reason, and how the reasons of several parts are joined.

A paste is a small part of what happened, and was chosen because it looked wrong. So a stated failure counts
immediately. A statement that also occurs in healthy starts counts unless the paste shows that it is recent.
"""

import math
import re
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from msgspec import structs

from advisor.knowledge.logs import LIMITER_REFUSAL_PATTERN
from advisor.model.inputs.ray_state import AUTOSCALER_CONTAINER
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import Reason, ReasonKind, Statement
from advisor.reasons.component import ONLY_IF_PASTED
from advisor.reasons.endings.evidence import add_submitter
from advisor.reasons.grouping import UNNAMED
from advisor.reasons.holds import Hold, get_owner_id
from advisor.reasons.judge import Judge
from advisor.reasons.kinds import PAGES, is_failed_request
from advisor.reasons.matching import find_explanation
from advisor.reasons.ranking import rank_reason

_YOUNG_SECONDS: Final = 120.0
_BARE_API_ERROR: Final = re.compile(r"kubernetes[\w.]*\.\w+(?:Exception|Error): \(?\d{3}\)?")
"""Python's client has the API server's message in a later line."""


def judge_log(
    judge: Judge, end: float, *, is_excerpt: bool, first_failures: Collection[tuple[str, str, float]] = ()
) -> tuple[Reason, ...]:
    """Return the reasons at the Unix time of a log's last line.

    In a long log, an error must last as long as it does in a healthy start. But if an object has failed since its first
    logged reconcile, the log does not show that the error is recent, however many other lines it has.
    ``first_failures`` has namespace, name and time of such errors.
    """

    def get_usual_seconds(hold: Hold) -> float:
        usual = hold.usual_seconds
        if hold.match.is_routine:
            return usual
        is_age_unknown = is_excerpt or (hold.subject.namespace, hold.subject.name, hold.first) in first_failures
        return 0.0 if usual == ONLY_IF_PASTED or is_age_unknown else min(usual, _YOUNG_SECONDS)

    return judge.list_reasons(-math.inf, end, get_usual_seconds)


def list_routine_errors(judge: Judge, end: float) -> list[Reason]:
    """Return the errors at the end of a log that would name a cause if they were known to last."""
    reasons = judge.list_reasons(-math.inf, end, lambda hold: 0.0 if hold.match.is_routine else math.inf)
    return [reason for reason in reasons if reason.is_ongoing and not reason.is_vague]


def select_lasting_errors(routine_errors: Iterable[Reason], reasons: Iterable[Reason]) -> list[Reason]:
    """Return the routine errors that are no passing step, since their objects are stuck for no other stated cause."""
    stuck = {name for reason in reasons if reason.is_ongoing and reason.is_vague for name in reason.objects}
    return [error for error in routine_errors if stuck.issuperset(error.objects)]


def judge_objects(changes: Iterable[ObjectChange], now: float, dates: Collection[float] = ()) -> tuple[Reason, ...]:
    """Return the reasons of pasted objects, owners first; ``dates`` are the times whose age is unknown."""

    def get_usual_seconds(hold: Hold) -> float:
        is_untimed = hold.statement.since is None or hold.statement.since in dates
        if hold.match.is_routine:
            return hold.usual_seconds
        return min(hold.usual_seconds, _YOUNG_SECONDS) if hold.match.is_symptom and not is_untimed else 0.0

    judge = Judge()
    for change in _add_submitters(list(changes)):
        judge.add_change(change, get_owner_id(change) or change.id)
    return judge.list_reasons(-math.inf, now, get_usual_seconds)


def _add_submitters(changes: Sequence[ObjectChange]) -> list[ObjectChange]:
    """Return the objects, each failed RayJob with the state of its submitter."""
    pods = [change for change in changes if change.kind == "Pod" and change.node_type != "worker"]
    return [add_submitter(change, pods) if change.state == "Failed" else change for change in changes]


def add_logged_cause(reason: Reason, logged: Iterable[Statement]) -> Reason:
    """Return a reason of the operator with the line of its log that is the likely cause, and with that line's fix."""
    may_be_operators = reason.is_operator or reason.objects == (UNNAMED,)
    found = find_explanation(reason.kind, logged) if may_be_operators and reason.is_ongoing else None
    if found is None:
        return reason
    statement, fix = found
    message = "\n".join(dict.fromkeys((reason.message, statement.text)))
    return structs.replace(reason, message=message, fix=fix)


def add_final_error(reason: Reason, error: str) -> Reason:
    """Return an unexplained exit of the operator with the error that ends its log, instead of asking for that log."""
    if not error or reason.kind is not ReasonKind.OPERATOR_CRASHES or reason.fix != PAGES[reason.kind].fix:
        return reason
    message = reason.message if error in reason.message else f"{reason.message}\n{error}"
    return structs.replace(reason, message=message, fix="Its log ends with this error: correct what it names.")


def lacks_cause(reasons: Iterable[Reason]) -> bool:
    """Whether all reasons are vague, or of a kind that often follows from another."""
    return all(reason.is_vague or PAGES[reason.kind].is_consequence for reason in reasons)


def join_reasons(found: Iterable[Reason]) -> tuple[Reason, ...]:
    """Return the reasons of all parts in the order of a report, without repetitions and explained symptoms."""
    reasons = sorted(map(_name_limiter, found), key=lambda reason: rank_reason(reason, are_objects_linked=False))
    joined: list[Reason] = []
    for reason in reasons:
        named = structs.replace(reason, kind=ReasonKind.CONTAINER_CRASHES) if _is_crash(reason, reasons) else reason
        if not _is_explained(named, reasons) and not any(_is_repeated(named, other) for other in joined):
            joined.append(named)
    return tuple(joined)


def _name_limiter(reason: Reason) -> Reason:
    """Give the refusal of any client's limiter its kind. In a cluster, that kind is kept for the observed operator."""
    is_refusal = reason.kind is ReasonKind.OTHER and re.search(LIMITER_REFUSAL_PATTERN, reason.message)
    return structs.replace(reason, kind=ReasonKind.CLIENT_LIMITED, is_recognised=False) if is_refusal else reason


def _is_crash(reason: Reason, reasons: Sequence[Reason]) -> bool:
    """Whether it is the error of an autoscaler whose container exits, as another part states."""
    exits = (other for other in reasons if other.kind is ReasonKind.CONTAINER_CRASHES)
    return reason.kind is ReasonKind.AUTOSCALER_FAILS and any(
        other.objects == reason.objects and other.message.startswith(f"container {AUTOSCALER_CONTAINER}:")
        for other in exits
    )


def _is_explained(reason: Reason, reasons: Sequence[Reason]) -> bool:
    """Whether a reason only says that the cause is unknown, while another part states one."""
    causes = [other for other in reasons if other.is_ongoing and other.kind is not reason.kind and not other.is_vague]
    if reason.kind is ReasonKind.OPERATOR_CRASHES and reason.fix == PAGES[reason.kind].fix:
        causes += [
            other for other in reasons if other.is_ongoing and other.kind is reason.kind and other.fix != reason.fix
        ]
    if reason.kind is ReasonKind.OPERATOR_CRASHES or (reason.kind is ReasonKind.OTHER and reason.objects == (UNNAMED,)):
        return any(cause.is_operator for cause in causes)
    if reason.kind is ReasonKind.RAY_ERROR and _BARE_API_ERROR.fullmatch(reason.message):
        return any(map(is_failed_request, causes))
    is_bare_state = reason.kind is ReasonKind.CLUSTER_NOT_READY or reason.message == "failed"
    return is_bare_state and reason.is_vague and bool(causes)


def _is_repeated(reason: Reason, other: Reason) -> bool:
    """Whether another part has stated the same, as the log and the Events do with a refused Pod."""
    if (reason.kind, reason.is_operator) != (other.kind, other.is_operator):
        return False
    has_same_message = reason.message in other.message or other.message in reason.message
    return set(reason.objects) <= set(other.objects) or (has_same_message and reason.object_count == 1)
