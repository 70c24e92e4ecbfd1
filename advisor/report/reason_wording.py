"""The objects and times of a reason, for reports and MCP."""

from collections.abc import Iterable
from typing import Final

from advisor.model.formatting import format_clock, format_since
from advisor.model.reason import Reason, ReasonKind
from advisor.model.report import Report
from advisor.report.document_model import Span

_MAX_NAMED: Final = 3


def name_objects(reason: Reason, *, verbose: bool = False) -> str:
    """Name the first objects, and count the others."""
    named = reason.objects if verbose else reason.objects[:_MAX_NAMED]
    others = reason.object_count - len(named)
    return ", ".join(named) + (f" and {others} more" if others else "")


def name_kind(reason: Reason) -> Span:
    """Name the kind of a reason. A known failure that has no kind of its own is named in words, and not as "other"."""
    if reason.kind is not ReasonKind.OTHER or not reason.is_recognised:
        return Span(reason.kind.value, "code")
    if reason.is_result_unread:
        return Span("failed at a deadline")
    return Span("failed for good" if reason.has_failed else "known message")


def describe_time(reason: Reason, report: Report) -> str:
    """Say since when a reason holds, or when it was last seen."""
    end = report.source.window.end
    if reason.when:
        return reason.when
    if reason.is_ongoing:
        return format_since(reason.first_seen, end)
    if reason.has_failed:
        return f"at {format_clock(reason.last_seen, end)}"
    return f"over, last seen at {format_clock(reason.last_seen, end)}"


def list_other_actions(report: Report, shown: Iterable[Reason]) -> list[str]:
    """Return the actions that the shown reasons do not already include."""
    steps = {step for reason in shown for step in (reason.fix, reason.next_step)}
    return [action for action in report.advice.actions if action not in steps]
