"""Texts of the reasons in a report, which all its forms share."""

from typing import Final, NamedTuple

from advisor.model.formatting import format_clock, format_since
from advisor.model.reason import Reason
from advisor.model.report import Report
from advisor.report.markup import printable

TITLE: Final = "Reasons that Kubernetes and the operator state"
_MAX_REASONS: Final = 5
_MAX_NAMED: Final = 3


class ReasonTexts(NamedTuple):
    """One reason for people; ``fix`` and ``command`` are "" if it is over."""

    kind: str
    about: str  # its objects and times
    message: str
    fix: str
    command: str


def list_reasons(report: Report, *, verbose: bool = False) -> list[ReasonTexts]:
    """Return the first reasons, or all with ``verbose``."""
    shown = report.reasons if verbose else report.reasons[:_MAX_REASONS]
    return [
        ReasonTexts(
            kind=reason.kind.value,
            about=printable(f"{name_objects(reason, verbose=verbose)}; {describe_time(reason, report)}"),
            message=printable(reason.message),
            fix=reason.fix if reason.is_ongoing else "",
            command=printable(reason.next_step) if reason.is_ongoing else "",
        )
        for reason in shown
    ]


def describe_omitted(report: Report) -> str:
    """Say how many reasons `list_reasons` leaves out; "" if none."""
    omitted = len(report.reasons) - _MAX_REASONS
    return f"{omitted} more in the JSON report, and with --verbose." if omitted > 0 else ""


def name_objects(reason: Reason, *, verbose: bool = False) -> str:
    """Name the first objects, and count the others."""
    named = reason.objects if verbose else reason.objects[:_MAX_NAMED]
    others = reason.object_count - len(named)
    return ", ".join(named) + (f" and {others} more" if others else "")


def describe_time(reason: Reason, report: Report) -> str:
    """Say since when a reason holds, or when it was last seen."""
    end = report.source.window.end
    if reason.is_ongoing:
        return format_since(reason.first_seen, end)
    return f"over, last seen at {format_clock(reason.last_seen, end)}"


def list_other_actions(report: Report) -> list[str]:
    """Return the actions that are not already shown with a reason."""
    shown = {step for reason in report.reasons[:_MAX_REASONS] for step in (reason.fix, reason.next_step)}
    return [action for action in report.advice.actions if action not in shown]
