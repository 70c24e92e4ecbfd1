"""The order of holds, and of reasons; nothing else ranks them."""

from collections.abc import Iterable

from advisor.model.reason import Reason
from advisor.reasons.holds import Hold
from advisor.reasons.kinds import PAGES


def find_best_hold(holds: Iterable[Hold], now: float) -> Hold | None:
    """Return the hold that explains most; one that has lasted longer than usual comes first."""
    return min(holds, key=lambda hold: (not hold.is_unusual(now), *rank_hold(hold, now)), default=None)


def rank_hold(hold: Hold, now: float) -> tuple[object, ...]:
    """Return the key that puts causes before symptoms, then the stage closest to the cause, the head, the latest."""
    match = hold.match
    is_symptom = match.is_symptom and not hold.lost_pods
    return (
        is_symptom,
        match.stage,
        not hold.lost_pods,
        match.rank,
        hold.role != "head",
        -hold.get_last(now),
        hold.subject,
    )


def rank_reason(reason: Reason, *, are_objects_linked: bool = True) -> tuple[object, ...]:
    """Return the key that puts ongoing reasons first; of those the operator's, the specific, those of most objects.

    A paste seldom shows which objects belong together, so there a kind that often follows from another comes last.
    """
    page = PAGES[reason.kind]
    follows = page.is_consequence and not are_objects_linked
    order = (not reason.is_ongoing, not reason.is_operator, reason.is_vague)
    return *order, follows, page.stage if follows else 0, -reason.object_count, page.is_consequence, page.stage
