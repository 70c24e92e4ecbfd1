"""The severity of blocked objects: one rule, by how many wait and for how long."""

from datetime import datetime
from typing import Final

from advisor.model.finding import Severity
from advisor.model.reason import Reason, ReasonKind

_CRITICAL_OBJECT_SECONDS: Final = 1500.0
_MAX_COUNTED_SECONDS: Final = 300.0
"""Five objects for five minutes are critical, or 25 for one. Fewer than five never are: time alone makes no outage."""


def rate_blocked(object_count: float, seconds: float) -> Severity:
    """Return the severity of objects of which the oldest has been blocked for `seconds`."""
    is_critical = object_count * min(seconds, _MAX_COUNTED_SECONDS) >= _CRITICAL_OBJECT_SECONDS
    return Severity.CRITICAL if is_critical else Severity.WARNING


def rate_reason(reason: Reason) -> Severity:
    """Return the severity of a reason. An outage blocks whatever comes next, and waiting in a queue is intended."""
    if reason.is_operator or reason.kind is ReasonKind.WEBHOOK_UNREACHABLE:
        return Severity.CRITICAL
    if reason.kind is ReasonKind.QUEUED:
        return Severity.WARNING
    seconds = (datetime.fromisoformat(reason.last_seen) - datetime.fromisoformat(reason.first_seen)).total_seconds()
    return rate_blocked(reason.object_count, seconds)
