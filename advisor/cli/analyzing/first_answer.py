"""The few lines that an observation of a cluster prints after its first seconds."""

from dataclasses import dataclass
from typing import Final

import click

from advisor.analysis import LoadedInput, Options, make_report
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.failed_jobs import get_leading_failure
from advisor.model.formatting import format_names
from advisor.model.report import Report
from advisor.report.reason_wording import describe_time, name_kind
from advisor.report.rendering.markup import printable

_MAX_MESSAGE_CHARACTERS: Final = 400


@dataclass(slots=True)
class FirstAnswerPrinter:
    """Prints the first answer once, and decides whether the observation ends."""

    options: Options
    may_end_early: bool
    has_answered: bool = False

    def __call__(self, loaded: LoadedInput, is_complete: bool, /) -> bool:
        """Return whether the observation ends here."""
        report = make_report(loaded, self.options)
        if report.is_certain and is_complete and self.may_end_early:
            click.echo(
                "the cause is certain, so the observation ends here; --for DURATION observes for longer", err=True
            )
            return True
        if not self.has_answered:
            click.echo(format_first_answer(report, is_complete=is_complete), err=True)
        self.has_answered = True
        return False


def format_first_answer(report: Report, *, is_complete: bool) -> str:
    """Return the verdict and the leading reason; a few seconds without a fault do not show that all is well."""
    caveat = "" if is_complete else ", before everything was read"
    lines = [f"first answer{caveat}; the observation goes on:"]
    has_news = rule_for(report.findings[0].code).needs_attention or get_leading_failure(report) is not None
    lines.append(report.verdict if has_news else "No cause found yet.")
    for reason in report.reasons[:1]:
        when = "" if reason.is_ongoing else f" ({describe_time(reason, report)})"
        more = f" and {reason.object_count - 1} more" if reason.object_count > 1 else ""
        message = " ".join(reason.message.split())
        if len(message) > _MAX_MESSAGE_CHARACTERS:
            message = f"{message[:_MAX_MESSAGE_CHARACTERS]}..."
        lines.append(f"{name_kind(reason).text}{when}, {''.join(reason.objects[:1])}{more}: {message}")
        lines.append(f"next step: {reason.next_step}")
    if report.source.notes:
        lines.append(f"the report will have notes on: {format_names([note.where for note in report.source.notes], 4)}")
    return "\n  ".join(map(printable, lines))
