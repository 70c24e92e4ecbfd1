"""The report as text, styled on a terminal and plain elsewhere."""

from collections.abc import Iterator

from rich.console import Console, Group, RenderableType
from rich.text import Text

from advisor.model.advice import Direction
from advisor.model.finding import Finding, Severity
from advisor.model.formatting import format_value
from advisor.model.report import Report
from advisor.report import reason_wording
from advisor.report import report_wording as wording
from advisor.report.markup import printable
from advisor.report.text_layout import bullet, indent, render_plain, table, title

_SEVERITY_STYLE = {Severity.CRITICAL: "bold red", Severity.WARNING: "bold yellow", Severity.INFO: "bold green"}
_DIRECTION_STYLE = {
    Direction.RAISE: "bold",
    Direction.LOWER: "bold",
    Direction.KEEP: "dim",
    Direction.NO_NUMBER: "dim",
}


def print_report(report: Report, console: Console, *, verbose: bool = False) -> None:
    """Print the report; ``verbose`` adds the origin of each figure and the missing ones."""
    for part in _parts(report, verbose=verbose):
        console.print(part, crop=False)


def plain_report(report: Report, *, width: int, verbose: bool = False) -> str:
    """Render the report as plain text, for pipes and files."""
    return render_plain(_parts(report, verbose=verbose), width=width)


def _parts(report: Report, *, verbose: bool) -> Iterator[RenderableType]:
    yield from _head(report, verbose=verbose)
    yield from _reasons(report, verbose=verbose)
    yield title("Findings")
    for finding in report.findings:
        yield from _render_finding(finding, verbose=verbose)
    yield title("Advice")
    if knobs := wording.knob_rows(report.advice):
        rows = (
            (setting, now, to_set, Text(direction.value, style=_DIRECTION_STYLE[direction]), reason)
            for setting, now, to_set, direction, reason in knobs
        )
        yield indent(table(("setting", "now", "set", "", "why"), rows))
    else:
        yield bullet(f"no number: {report.advice.concurrency.reason}")
    yield from (bullet(action) for action in reason_wording.list_other_actions(report))
    if report.predictions:
        yield title(f"Expected effect ({wording.prediction_origin(report.predictions)})")
        yield indent(table(wording.PREDICTION_HEADS, map(wording.prediction_cells, report.predictions)))
    yield from _shares(report)
    if len(report.episodes) > 1:
        yield title("Episodes")
        heads = ("", "episode", "from", "to", "lost", "findings")
        start = report.source.window.start
        marked = ((">" if one.is_verdict else "", *wording.episode_cells(one, start)) for one in report.episodes)
        yield indent(table(heads, marked))
    for patch in report.advice.patches:
        yield title(f"Patch: {patch.title}")
        yield indent(Text(patch.text.rstrip("\n")))
    if report.source.notes:
        yield title("About the input")
        yield from (bullet(f"{note.where}: {note.message}") for note in report.source.notes)
    if verbose:
        yield from _figures(report)


def _reasons(report: Report, *, verbose: bool) -> Iterator[RenderableType]:
    if report.reasons:
        yield title(reason_wording.TITLE)
    for reason in reason_wording.list_reasons(report, verbose=verbose):
        yield indent(Text.assemble((reason.kind, "bold"), f"  {reason.about}"))
        yield indent(Text(reason.message), 4)
        if reason.command:
            yield indent(Text(f"Fix: {reason.fix}"), 4)
            # On one line, so that it can be copied.
            yield Group(Text(f"    See: {reason.command}", no_wrap=True, overflow="ignore"))
    if not verbose and (omitted := reason_wording.describe_omitted(report)):
        yield indent(Text(omitted, style="dim"))


def _shares(report: Report) -> Iterator[RenderableType]:
    """Yield the tables of what took the time: by cause, by phase of a start, by key."""
    if shares := wording.budget_shares(report):
        yield title("Busy workers' time by cause")
        rows = ((one.name, f"{one.share:.0%}", one.bounds) for one in shares)
        yield indent(table(("", "share", "bounds"), rows))
    unready, starts = wording.unready_cells(report), wording.start_cells(report)
    if unready or starts:
        yield title("Start of RayClusters")
    if unready:
        yield indent(Text(wording.describe_unready(report)))
        yield indent(table(wording.UNREADY_HEADS, unready))
    if starts:
        yield indent(Text(wording.describe_start(report)))
        yield indent(table(wording.START_HEADS, starts))
    if keys := wording.key_cells(report):
        yield title("Top keys and namespaces")
        yield indent(table(wording.KEY_HEADS, keys))


def _head(report: Report, *, verbose: bool) -> Iterator[RenderableType]:
    yield Text(wording.source_line(report), style="dim")
    if line := wording.profile_line(report, verbose=verbose):
        yield Text(line, style="dim")
    verdict = Text()
    severity = report.findings[0].severity
    verdict.append(f"{severity.value.upper()} ", style=_SEVERITY_STYLE[severity])
    verdict.append(printable(report.verdict), style="bold")
    yield verdict
    yield Text(wording.summarise_advice(report), style="bold")


def _render_finding(finding: Finding, *, verbose: bool) -> Iterator[RenderableType]:
    head = Text("  ")
    head.append(f"{finding.severity.value} ", style=_SEVERITY_STYLE[finding.severity])
    head.append(finding.code.value, style="bold")
    head.append(f"  {wording.describe_finding(finding)}", style="dim")
    yield head
    yield indent(Text(printable(finding.summary)), 4)
    for evidence in wording.select_evidence(finding, verbose=verbose):
        yield indent(Text(printable(f"- {evidence.text}")), 4)
        if verbose and evidence.origin:
            yield indent(Text(f"from {evidence.origin}", style="dim"), 6)
    for check in finding.checks:
        yield indent(Text(wording.check_line(check), style="dim"), 4)


def _figures(report: Report) -> Iterator[RenderableType]:
    yield title("Figures")
    for name, figure in report.figures.items():
        quality = f" ({words})" if (words := wording.describe_quality(figure)) else ""
        yield indent(Text(f"{name}: {format_value(figure.value, figure.unit)}{quality}"), 2)
        yield indent(Text(f"from {figure.origin}", style="dim"), 4)
    if report.missing:
        yield title("Not known")
        for absent in report.missing:
            yield indent(Text(f"{absent.name}: {absent.reason}", style="dim"), 2)
