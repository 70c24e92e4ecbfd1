"""The few lines that an observation of a cluster prints after its first seconds."""

from typing import Final

from advisor.diagnosis.engine import rule_for
from advisor.model.formatting import format_names
from advisor.model.report import Report
from advisor.report.markup import printable

_MAX_MESSAGE_CHARACTERS: Final = 400


def format_first_answer(report: Report, *, is_complete: bool) -> str:
    """Return the verdict and the leading reason; a few seconds without a fault do not show that all is well."""
    caveat = "" if is_complete else ", before everything was read"
    lines = [f"first answer{caveat}; the observation goes on:"]
    lines.append(report.verdict if rule_for(report.findings[0].code).needs_attention else "No cause found yet.")
    for reason in report.reasons[:1]:
        when = "" if reason.is_ongoing else f" (over, last seen {reason.last_seen})"
        more = f" and {reason.object_count - 1} more" if reason.object_count > 1 else ""
        message = " ".join(reason.message.split())
        if len(message) > _MAX_MESSAGE_CHARACTERS:
            message = f"{message[:_MAX_MESSAGE_CHARACTERS]}..."
        lines.append(f"{reason.kind.value}{when}, {''.join(reason.objects[:1])}{more}: {message}")
        lines.append(f"next step: {reason.next_step}")
    if report.source.notes:
        lines.append(f"the report will have notes on: {format_names([note.where for note in report.source.notes], 4)}")
    return "\n  ".join(map(printable, lines))
