"""Connects loops with their effects: a hot object, and late requests of other objects.

In a loop, the operator repeats the same step on one object without progress. For example, a head Pod is evicted as soon
as it starts, and the operator replaces it again and again. `advisor.reasons` finds such loops, and attaches them to the
stated failure that drives them.

Suppose that new jobs are late, and the figures say only that all workers are busy. If loops take at least
`thresholds.hot_key_share` of the operator's reconcile time, the cause of the incident is the failure behind the
costliest loops. The report then says how to end the loops, instead of recommending more workers.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from advisor.model.finding import Finding, FindingCode
from advisor.model.incident import Incident
from advisor.model.reason import Reason

LOOP_TITLE: Final = "The operator repeats a step without progress"
_FINDINGS_OF_OVERLOAD: Final = (
    FindingCode.WORKERS_SATURATED,
    FindingCode.CLIENT_THROTTLED,
    FindingCode.CPU_LIMITED,
    FindingCode.QUEUE_LIMITER_BOUND,
)
"""The findings which say that the operator has more work than one of its limits allows, but not where that work comes
from. A loop can be the real cause behind each of them."""


def add_loop_to_hot_key(finding: Finding, reasons: Sequence[Reason]) -> Finding:
    """Return the finding ``hot-key`` with the summary and the fix of the stated failure that makes its object loop.

    The finding is returned unchanged if it has another code, or if none of ``reasons`` has a loop of its object. If
    several have such a loop, the first is used.
    """
    if finding.code is not FindingCode.HOT_KEY:
        return finding
    for reason in reasons:
        looping_objects = {f"{loop.namespace}/{loop.name}" for loop in reason.loops}
        if finding.subject in looping_objects:
            return replace(finding, summary=f"{reason.summary}.", next_steps=(reason.fix, reason.next_step))
    return finding


def find_delaying_loop(
    incident: Incident, cause: Finding | None, reasons: Sequence[Reason], min_share: float
) -> Reason | None:
    """Return the stated failure whose loops made most of the work that caused an incident, or None.

    In a loop, the operator repeats a step on one object without progress. ``cause`` is the cause that the figures give
    for the incident, and must say that there was too much work: it must be ``workers-saturated``, ``client-throttled``,
    ``cpu-limited`` or ``queue-limiter-bound``. The loops of all ``reasons`` together must have had at least the share
    ``min_share`` of the operator's work in the middle of the incident. The failure with the largest share is then
    returned.
    """
    if cause is None or cause.code not in _FINDINGS_OF_OVERLOAD or not reasons:
        return None
    total_share = sum(_sum_loop_shares(reason, incident) for reason in reasons)
    if total_share < min_share:
        return None
    return max(reasons, key=lambda reason: _sum_loop_shares(reason, incident))


def _sum_loop_shares(reason: Reason, incident: Incident) -> float:
    """Return the share of the operator's work that the loops of a stated failure had in the middle of an incident.

    The share of a loop is that of the reconcile time, or else that of the API requests, or else 0. While both the
    failure and the incident last, every loop counts, whether or not its times include the middle. If several loops of
    one object would count, only the last of them does.
    """
    middle = (incident.since + incident.last_late) / 2.0
    # The watcher keeps only the latest repetitions of a loop, so a loop may have begun earlier than its data says.
    # While both the failure and the incident last, a loop therefore counts even if it seems to have begun after the
    # middle.
    are_both_ongoing = reason.is_ongoing and incident.until is None
    share_by_object = {}
    for loop in reason.loops:
        if are_both_ongoing or loop.since <= middle <= loop.last:
            share_by_object[loop.subject] = loop.busy_share or loop.request_share or 0.0
    return sum(share_by_object.values())
