"""Building blocks that several entries of the short report share. An entry is a label, such as "Cause", with its lines.

For example, `quote_reason` gives the lines of an entry that quotes a failure:

    Cause   quota-exceeded, with this message:
            pods "a-head" is forbidden: exceeded quota: compute
"""

from collections.abc import Sequence
from typing import Final

from advisor.model.finding import FindingCode
from advisor.model.reason import Reason, ReasonKind
from advisor.model.report import EpisodeReport, Report
from advisor.report.document_model import Block, Code, Line, Paragraph
from advisor.report.reason_wording import name_kind, name_objects
from advisor.report.summary.headline import describe_past

# A terminal's short report has room for a limited number of lines. It always shows the entries without a rank, and then
# takes each further entry that still fits, in the order of these ranks. With --verbose, in Markdown and on web pages,
# no entry is left out for its rank.
CAVEAT_RANK: Final = 1  # what puts the whole report in doubt, such as a file that was cut off
ESSENTIAL_RANK: Final = (
    2  # failed jobs, and the patch with what to check first; forecasts and assumptions yield to them
)
IMPORTANT_RANK: Final = 3
USEFUL_RANK: Final = 4
EXTRA_RANK: Final = 5

MAX_LISTED: Final = 3
"""The short report shows at most this many items of each of three lists: the possible causes, the ongoing stated
failures under "Also", and the notes on the input. Further failures and notes are counted, but further causes are
not."""
_MAX_MESSAGE_LINES: Final = 2
"""A quoted message keeps its line breaks if it has at most this many lines. A longer message is joined into one line,
so that the report stays short. Empty lines are dropped, and do not count."""
_MAX_MESSAGE_CHARACTERS: Final = 1200
"""A quoted message is cut after this many characters, or it would push the line "Do" off the screen. With ``--verbose``
the entry is cut in the same way, but a later section shows the whole message."""


def make_shortened_list(lines: Sequence[Line], total_count: int, noun: str) -> list[Block]:
    """Return a paragraph for each line, and a note on how many of ``total_count`` items are not among the lines.

    Three lines of five notes end with "Further notes: 2." If nothing is left out, the note is empty, and is not shown.
    """
    omitted_count = total_count - len(lines)
    note = f"Further {noun}: {omitted_count}." if omitted_count else ""
    return [*map(Paragraph, lines), Paragraph(note, is_note=True)]


def quote_reason(reason: Reason) -> list[Block]:
    """Return the line "KIND, with this message:" and the message, for the reason that the headline is about.

    A reason is a failure that Kubernetes or the operator has stated. The headline already gives its summary and time.
    """
    return [Paragraph((name_kind(reason), ", with this message:")), quote_message(reason)]


def quote_other_reason(reason: Reason, time: str) -> list[Block]:
    """Return the line "SUMMARY (KIND; TIME):" and the message, for a stated failure that the headline is not about.

    If the failure holds up more than one object, the line also names the first three objects, and counts the others.
    """
    objects = f". {name_objects(reason)}" if reason.object_count > 1 else ""
    title = (f"{reason.summary} (", name_kind(reason), f"; {time}){objects}:")
    return [Paragraph(title), quote_message(reason)]


def quote_message(reason: Reason) -> Code:
    """Return the message of a stated failure, without empty lines and repeated spaces.

    If more than two lines remain, they are joined into one line. If more than 1,200 characters remain, the message is
    cut there, and ends with "[...]".
    """
    lines = [" ".join(line.split()) for line in reason.message.splitlines() if line.strip()]
    separator = "\n" if len(lines) <= _MAX_MESSAGE_LINES else " "
    message = separator.join(lines)
    if len(message) > _MAX_MESSAGE_CHARACTERS:
        message = f"{message[:_MAX_MESSAGE_CHARACTERS]} [...]"
    return Code(message, "text")


def find_unexplained_error(report: Report) -> Reason | None:
    """Return the error with which reconciles keep failing, if the advisor does not recognise that error.

    A known error is the report's cause, and is quoted there. An unknown error is not: the report then only says that
    the figures show failing reconciles. The reader still needs the message, so it gets its own entry "Error". Return
    None if the first finding is anything else or is over, or if no unknown error is ongoing. Also return None if the
    first finding follows from a stated failure. Of several unknown errors, return the first in the report's order.
    """
    first_finding = report.findings[0]
    are_reconciles_failing = first_finding.code is FindingCode.ERROR_RETRIES and first_finding.until is None
    if not are_reconciles_failing or first_finding.is_stated:
        return None
    for reason in report.reasons:
        is_unknown_error = reason.kind is ReasonKind.OTHER and reason.is_vague
        if reason.is_ongoing and is_unknown_error:
            return reason
    return None


def describe_period(report: Report, period: EpisodeReport) -> str:
    """Say when a period of the report's data began and how long it took, as in "At 10:15:00 UTC, for 4 min"."""
    window = period.episode.window
    return describe_past(window.start, window.end, report.source.window.end)
