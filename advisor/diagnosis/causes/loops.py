"""What loops explain: a hot key, and late requests of other objects."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from advisor.model.finding import Finding, FindingCode
from advisor.model.incident import Incident
from advisor.model.reason import Reason

LOOP_TITLE: Final = "The operator repeats a step without progress"
_OF_LOAD: Final = (
    FindingCode.WORKERS_SATURATED,
    FindingCode.CLIENT_THROTTLED,
    FindingCode.CPU_LIMITED,
    FindingCode.QUEUE_LIMITER_BOUND,
)
"""Findings that say only that there is too much work."""


def name_driver(finding: Finding, reasons: Sequence[Reason]) -> Finding:
    """Return the finding of a hot key with the step that fits its loop, if it has one."""
    for reason in reasons if finding.code is FindingCode.HOT_KEY else ():
        if any(finding.subject == f"{loop.namespace}/{loop.name}" for loop in reason.loops):
            return replace(finding, summary=f"{reason.summary}.", next_steps=(reason.fix, reason.next_step))
    return finding


def find_delaying_loop(
    incident: Incident, cause: Finding | None, reasons: Sequence[Reason], min_share: float
) -> Reason | None:
    """Return the costliest loop of an incident's time, if loops were most of the work that made requests late."""
    if cause is None or cause.code not in _OF_LOAD:
        return None
    middle = (incident.since + incident.last_late) / 2.0

    def get_share(reason: Reason) -> float:
        # A sidecar keeps only the last rounds of a loop, so one that lasts may have begun before they did.
        is_current = reason.is_ongoing and incident.until is None
        loops = (loop for loop in reason.loops if is_current or loop.since <= middle <= loop.last)
        return sum({loop.subject: loop.busy_share or loop.request_share or 0.0 for loop in loops}.values())

    return max(reasons, key=get_share) if reasons and sum(map(get_share, reasons)) >= min_share else None
