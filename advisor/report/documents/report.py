"""A report as a document."""

from collections.abc import Iterable, Iterator, Mapping
from functools import partial

from advisor.model.formatting import format_names, format_value
from advisor.model.instructions import is_command, list_instructions
from advisor.model.report import Report
from advisor.report import document_model as model
from advisor.report import report_wording as wording
from advisor.report.charts import draw_range, draw_shares
from advisor.report.document_model import Block, Bullets, Chart, Code, Paragraph, Section, Span, Table, View
from advisor.report.documents.incidents import make_incident_table
from advisor.report.documents.recommendation import make_recommendation_section
from advisor.report.reason_wording import describe_time, list_other_actions, name_kind, name_objects
from advisor.report.summary import make_summary
from advisor.report.summary.action_wording import describe_action
from advisor.report.summary.entries import make_action_blocks, make_entries, make_patch_code
from advisor.report.summary.finding_charts import make_chart_blocks
from advisor.report.summary.server_failures import describe_unchecked

MAX_BRIEF_LINES = 25
_MAX_REASONS = 5
_MAX_MISSING_REASONS = 2
_MAX_COMMENT_EPISODES = 20
_ABOUT_CHECKS = "Checks that would refute a finding. Ruled out: the data says no, so the finding stands."


def make_report_document(report: Report) -> model.Document:
    """Build the document of a report."""
    summary = make_summary(report)
    anchors = {(figure.value, figure.origin): f"figure-{row}" for row, figure in enumerate(report.figures.values())}
    findings = [_make_finding(report, place, anchors) for place in range(len(report.findings))]
    keys: list[model.Row] = [(Span(name, "code"), *cells) for name, *cells in wording.key_cells(report)]
    load = Table("Busiest objects and namespaces", wording.KEY_HEADS, keys, range(1, 6))
    notes: list[model.Line] = [(Span(note.where, "code"), f": {note.message}") for note in report.source.notes]
    unchecked: list[model.Line] = [describe_unchecked([run], report.data_until) for run in report.unchecked_calls]
    details: list[tuple[str, str, str, Iterable[Block]]] = [
        ("incidents", "Incidents", "When requests missed the objective", [make_incident_table(report.incidents)]),
        ("reasons", "Reasons", "Errors from Kubernetes and the operator", _make_reasons(report)),
        ("unchecked", "Unchecked calls", "Each time that a webhook failed open", [Bullets(unchecked)]),
        ("findings", "Findings", "Each with its evidence", findings),
        ("checks", "Checks", "What was ruled out, and why", _make_checks(report)),
        ("settings", "Advice", "Every setting, forecast and patch", _make_advice(report)),
        ("budget", "Reconcile time by cause", "API server, limiter, CPU and external calls", _make_budget(report)),
        ("start", "Start of RayClusters", "What they waited for", _make_starts(report)),
        ("keys", load.label, "Who causes the load", [load]),
        ("episodes", "Periods", "Each with its findings", _make_episodes(report)),
        ("notes", "About the input", "Gaps and what was skipped", [Bullets(notes)]),
    ]
    sections = [
        Section(Span("Summary", views=View.HTML), list(make_entries(report)), "advice"),
        Section("Charts", list(make_chart_blocks(report)), "timeline", views=View.HTML),
        make_recommendation_section(report.recommendation),
        *(Section(title, list(blocks), name, detail=detail) for name, title, detail, blocks in details),
        Section("What is missing", list(_make_missing(report)), "missing"),
        Section("Figures", [_make_figures(report)], "figures"),
    ]
    about = (wording.source_line(report, has_counts=False), wording.profile_line(report))
    context = [Span(line, views=View.HTML) for line in about]
    step = model.Entry("Do", make_action_blocks(describe_action(report)))
    return model.Document(
        model.Headline(summary.headline, summary.severity.value, summary.label, context, blocks=[step]),
        sections,
        title=f"{report.operator} operator: {summary.headline}",
        max_brief_lines=MAX_BRIEF_LINES,
        skip="Skip to the summary",
    )


def _make_reasons(report: Report) -> Iterator[Block]:
    """Yield the reasons; a Markdown comment has only the first ones, with their first objects."""
    short = View.MARKDOWN
    for reasons, views in ((report.reasons[:_MAX_REASONS], short), (report.reasons, ~short)):
        for reason in reasons:
            blocks: list[Block] = [Code(reason.message, "text")]
            if reason.is_ongoing:
                blocks += [
                    Paragraph((Span("Fix: ", views=View.TEXT), reason.fix)),
                    Code(reason.next_step, "sh", "See: "),
                ]
            note = f"{name_objects(reason, verbose=views is not short)}; {describe_time(reason, report)}"
            tone = "warning" if reason.is_ongoing else ""
            yield model.Card(name_kind(reason), blocks, note, tone, views=views)
    if (omitted := len(report.reasons) - _MAX_REASONS) > 0:
        yield Paragraph(f"{omitted} more in the JSON report, and with --verbose.", is_note=True, views=short)


def _make_advice(report: Report) -> Iterator[Block]:
    advice = report.preparation or report.advice
    rows = [
        (row.setting, row.now, Span(row.to_set, "strong"), row.direction.value, row.reason)
        for row in wording.knob_rows(advice)
    ]
    yield Table("Advice on each setting", ("setting", "now", "set", "do", "why"), rows, (1, 2))
    yield Paragraph("" if rows else f"No number: {advice.concurrency.reason}")
    actions = list_instructions(list_other_actions(report, report.reasons[:_MAX_REASONS]))
    yield Bullets([Span(action, "command") if is_command(action) else action for action in actions])
    if report.predictions:
        yield model.Heading("Expected effect")
        yield model.Paragraph(f"({wording.prediction_origin(report.predictions)})", is_note=True)
        effects = list(map(wording.prediction_cells, report.predictions))
        yield Table("Expected effect", wording.PREDICTION_HEADS, effects, range(1, 5))
    if advice.patches:
        yield model.Heading("Patches", views=View.HTML)
    for patch in advice.patches:
        yield model.Fold((Span("Patch: ", views=~View.HTML), patch.title), [make_patch_code(patch)])


def _make_finding(report: Report, place: int, anchors: Mapping[tuple[float, str], str]) -> Block:
    """Build a finding whose evidence links to its origin: a row of the figures, or a line below the finding."""
    finding = report.findings[place]
    known = list(wording.select_evidence(finding))
    lines, origins = [], []
    for number, evidence in enumerate(finding.evidence):
        own = f"origin-{place}-{number}" if evidence.origin else ""
        if evidence in known:
            link = own if evidence.value is None else anchors.get((evidence.value, evidence.origin), own)
            lines.append(Span(evidence.text, link=link))
        if own or evidence not in known:
            origins.append(Span(f"{evidence.text}: {evidence.origin}" if own else evidence.text, anchor=own))
    severity = finding.severity.value
    blocks = [
        Paragraph(finding.summary),
        Bullets(lines),
        Bullets(list(map(wording.check_line, finding.checks)), is_note=True, views=~View.HTML),
        Bullets(origins, detail="Where these figures come from"),
    ]
    title = (Span(severity, "badge", severity), " ", Span(finding.code.value, "code"))
    return model.Card(title, blocks, wording.describe_finding(finding, report.findings), severity)


def _make_checks(report: Report) -> Iterator[Block]:
    """Yield the page's table of all checks; the other forms list them below their findings."""
    if rows := [cells for finding in report.findings for cells in wording.check_cells(finding)]:
        yield Paragraph(_ABOUT_CHECKS, is_note=True, views=View.HTML)
        yield Table("Checks", ("check", "outcome", "what the data says", "finding"), rows, views=View.HTML)


def _make_budget(report: Report) -> Iterator[Block]:
    if shares := wording.budget_shares(report):
        summary = ", ".join(f"{cause.name} {cause.share:.0%}" for cause in shares)
        yield Chart(partial(draw_shares, shares, f"Reconcile time: {summary}"))
        rows = [(cause.name, Chart(partial(draw_range, cause)), f"{cause.share:.0%}", cause.bounds) for cause in shares]
        yield Table("Shares of reconcile time", ("part", "", "share", "bounds"), rows, (2, 3))


def _make_starts(report: Report) -> Iterator[Block]:
    if unready := wording.unready_cells(report):
        yield Paragraph(wording.describe_unready(report))
        yield Table("RayClusters that are not ready", wording.UNREADY_HEADS, unready, (2,))
    if starts := wording.start_cells(report):
        yield Paragraph(wording.describe_start(report))
        yield Table("Start of RayClusters", wording.START_HEADS, starts, (1, 2))


def _make_episodes(report: Report) -> Iterator[Block]:
    """Yield the episodes, if there are several; a Markdown comment has room only for those that lost most time."""
    if len(report.episodes) <= 1:
        return
    ranked = sorted(report.episodes, key=lambda episode: (not episode.is_verdict, -episode.lost_seconds))
    costliest = sorted(ranked[:_MAX_COMMENT_EPISODES], key=lambda episode: episode.episode.window.start)
    for episodes, views in ((report.episodes, ~View.MARKDOWN), (costliest, View.MARKDOWN)):
        rows = []
        for episode in episodes:
            kind, *cells = wording.episode_cells(episode, report.source.window.start)
            rows.append(((Span(kind, "strong"), " (measured)") if episode.is_verdict else kind, *cells))
        heads = ("period", "from", "to", "waits of all objects, summed", "findings")
        yield Table("Periods", heads, rows, (1, 2, 3), views=views)
    if omitted := len(ranked) - len(costliest):
        yield Paragraph(f"{omitted} more periods had less waiting.", views=View.MARKDOWN)


def _make_missing(report: Report) -> Iterator[Block]:
    """Yield the figures that users can add, grouped by hint on a page; then those of events that did not occur."""
    missing = wording.group_missing_figures(report)
    by_hint: dict[str, list[str]] = {}
    for reason in missing:
        by_hint.setdefault(wording.get_hint(reason, is_kuberay=report.settings.is_kuberay), []).append(reason)

    def list_names(reasons: list[str]) -> Span:
        return Span(", ".join(name for reason in reasons for name in missing[reason]), "code")

    absent = by_hint.pop("", [])
    absent_count = sum(len(missing[reason]) for reason in absent)
    title = f"Figures that you can add ({len(report.missing) - absent_count})"
    rows = [(hint, list_names(group), format_names(group, _MAX_MISSING_REASONS)) for hint, group in by_hint.items()]
    heads = ("how to get them", "figures", "why they are missing")
    yield Table("What is missing", heads, rows, detail=title, views=View.HTML)
    lines: dict[str, model.Line] = {reason: (f"{reason}: ", list_names([reason])) for reason in missing}
    yield Bullets([line for reason, line in lines.items() if reason not in absent], detail=title, views=~View.HTML)
    yield Bullets([lines[reason] for reason in absent], detail=f"Figures that do not apply ({absent_count})")


def _make_figures(report: Report) -> Table:
    """Build the table of all figures; a Markdown comment has no room for it."""
    rows = [
        (
            Span(name, "code", anchor=f"figure-{row}"),
            format_value(figure.value, figure.unit),
            wording.describe_quality(figure),
            figure.origin,
        )
        for row, (name, figure) in enumerate(report.figures.items())
    ]
    title, heads = f"All figures of the measured period ({len(rows)})", ("figure", "value", "quality", "origin")
    return Table("All figures", heads, rows, (1,), is_listed=True, detail=title, views=~View.MARKDOWN)
