"""The checks of an installation as a document."""

from typing import Final

from advisor.model.results.checks import Check, CheckReport, Outcome
from advisor.report.document_model import Block, Code, Document, Entry, Headline, Paragraph, Section, Span

_LABELS: Final = {Outcome.OK: "ok", Outcome.FAILED: "FAILED", Outcome.NOT_CHECKED: "not checked", Outcome.OFF: "off"}
_TONES: Final = {Outcome.OK: "info", Outcome.FAILED: "critical", Outcome.NOT_CHECKED: "warning"}


def make_outcome_span(check: Check) -> Span:
    """Return the outcome of a check as a coloured word."""
    if check.is_warning:
        return Span("WARNING", "strong", "warning")
    return Span(_LABELS[check.outcome], "strong", _TONES.get(check.outcome, ""))


def make_check_document(report: CheckReport) -> Document:
    """Build a line for each check, with its fix below it. One fault often breaks several links, so no fix repeats."""
    entries, shown = [], set()
    for check in report.checks:
        blocks: list[Block] = [Paragraph((Span(f"{check.link}: ", "strong"), check.text))]
        if (check.command or check.fix) not in shown:
            blocks.append(Paragraph(check.fix))
            blocks += [Code(command, "sh") for command in check.command.split("\n")]
            blocks.append(Code(check.patch or "", "yaml"))
        elif check.fix:
            blocks.append(Paragraph("The same fix as above.", is_note=True))
        shown.add(check.command or check.fix)
        entries.append(Entry(make_outcome_span(check), blocks))
    return Document(_make_headline(report), [Section("", entries)])


def _make_headline(report: CheckReport) -> Headline:
    failed, unchecked = report.count(Outcome.FAILED), report.count(Outcome.NOT_CHECKED)
    counts = f"Checks: {failed} failed, {report.count(Outcome.OK)} ok, {unchecked} not checked."
    warnings = sum(check.is_warning for check in report.checks)
    counts += f" Warnings: {warnings}." if warnings else ""
    if failed:
        return Headline(f"{counts} Begin with the first failure.", "critical", badge="not working")
    if unchecked:
        return Headline(counts, "warning", badge="unconfirmed")
    if warnings:
        return Headline(counts, "warning", badge="working")
    return Headline(counts, "info", badge="all working")
