"""The order of holds, and of reasons; nothing else ranks them."""

from collections.abc import Iterable
from datetime import datetime
from typing import Final

from advisor.model.finding import Severity
from advisor.model.reason import Owner, Reason, ReasonKind
from advisor.reasons.holds import Hold
from advisor.reasons.kinds import OUTAGES, PAGES, get_owner, is_queueing

_CRITICAL_OBJECT_SECONDS: Final = 1500.0
_MAX_COUNTED_SECONDS: Final = 300.0
"""Five objects for five minutes are critical, or 25 for one. Fewer than five never are: time alone makes no outage."""


def find_best_hold(holds: Iterable[Hold], now: float) -> Hold | None:
    """Return the hold that explains most; one that has lasted longer than usual comes first."""
    return min(holds, key=lambda hold: (not hold.is_unusual(now), *rank_hold(hold, now)), default=None)


def rank_hold(hold: Hold, now: float) -> tuple[object, ...]:
    """Return the key that puts causes before symptoms, then the stage closest to the cause, the head, the latest."""
    match = hold.match
    return (
        match.is_symptom,
        match.stage,
        hold.loop is None,
        match.rank,
        hold.role != "head",
        -hold.get_last(now),
        hold.subject,
    )


def rate_blocked(object_count: float, seconds: float) -> Severity:
    """Return the severity of objects of which the oldest has been blocked for `seconds`."""
    is_critical = object_count * min(seconds, _MAX_COUNTED_SECONDS) >= _CRITICAL_OBJECT_SECONDS
    return Severity.CRITICAL if is_critical else Severity.WARNING


def rate_reason(reason: Reason) -> Severity:
    """Return the severity of a reason. An outage blocks whatever comes next, and waiting in a queue is intended."""
    if reason.is_slowdown:
        return Severity.WARNING
    if reason.is_operator or (reason.kind in OUTAGES and get_owner(reason) is Owner.PLATFORM):
        return Severity.CRITICAL
    if reason.is_usual:
        return Severity.INFO
    if reason.kind is ReasonKind.QUEUED or is_queueing(reason.kind, reason.owner):
        return Severity.WARNING
    if reason.is_unexplained:  # it may be an error of our model
        return Severity.WARNING
    seconds = (datetime.fromisoformat(reason.last_seen) - datetime.fromisoformat(reason.first_seen)).total_seconds()
    return rate_blocked(reason.object_count, seconds)


def rank_reason(reason: Reason, *, are_objects_linked: bool = True) -> tuple[object, ...]:
    """Return the key that puts ongoing reasons first; of those the operator's, the specific, the severe, the large.

    A paste seldom shows which objects belong together, so there a kind that often follows from another comes last.
    """
    page = PAGES[reason.kind]
    follows = page.is_consequence and not are_objects_linked
    order = (not reason.is_ongoing, not reason.is_operator, reason.is_usual, reason.is_vague, rate_reason(reason).rank)
    is_loop = are_objects_linked and any(loop.driver for loop in reason.loops)  # it also costs the operator
    return (
        *order,
        not is_loop,
        follows,
        page.stage if follows else 0,
        -reason.object_count,
        page.is_consequence,
        page.stage,
    )
