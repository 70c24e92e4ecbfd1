"""The report as GitHub-flavoured Markdown, for issues and pull requests.

Names and error texts are untrusted: nothing in them becomes markup, a link, a mention or a reference.
"""

import html
from collections.abc import Iterable, Iterator, Sequence

from advisor.model.finding import Finding
from advisor.model.report import EpisodeReport, Report
from advisor.report import reason_wording
from advisor.report import report_wording as wording
from advisor.report.markdown_text import (
    bars,
    code,
    escape_inline,
    escape_links,
    escape_markdown,
    fence_code,
    markdown_table,
)
from advisor.report.markup import printable

_MOST_EPISODES = 20
"""Most episodes in a comment: of a long recording, those that lost most are enough."""
_LANGUAGES = {"helm-values": "yaml", "kustomize": "yaml", "configuration": "yaml", "deployment-args": "json"}


def render_markdown_report(report: Report) -> str:
    """Render the whole comment."""
    return "\n\n".join(_parts(report)) + "\n"


def _parts(report: Report) -> Iterator[str]:
    yield f"## {report.findings[0].severity.value.upper()}: {escape_markdown(report.verdict)}"
    yield f"**{escape_markdown(wording.summarise_advice(report))}**"
    yield escape_markdown(wording.source_line(report))
    if line := wording.profile_line(report):
        yield escape_markdown(line)
    yield from _reasons(report)
    yield from _advice(report)
    yield "### Findings"
    for finding in report.findings:
        yield from _render_finding(finding)
    if shares := wording.budget_shares(report):
        yield "### Busy workers' time by cause"
        yield _table(("", "share", "bounds"), ((one.name, f"{one.share:.0%}", one.bounds) for one in shares))
    yield from _render_starts(report)
    if keys := wording.key_cells(report):
        yield "### Top keys and namespaces"
        yield _table(wording.KEY_HEADS, ((code(name), *cells) for name, *cells in keys), ready=(0,))
    if len(report.episodes) > 1:
        yield "### Episodes"
        yield from _episodes(report.episodes, report.source.window.start)
    if report.source.notes:
        yield "### About the input"
        yield _list(f"{code(note.where)}: {escape_markdown(note.message)}" for note in report.source.notes)
    if report.missing:
        groups = wording.group_missing_figures(report).items()
        lines = (f"{escape_markdown(reason)}: {', '.join(map(code, names))}" for reason, names in groups)
        yield _details(f"What is not known ({len(report.missing)})", _list(lines))


def _reasons(report: Report) -> Iterator[str]:
    if report.reasons:
        yield f"### {reason_wording.TITLE}"
    for reason in reason_wording.list_reasons(report):
        yield f"{code(reason.kind)} {escape_markdown(reason.about)}"
        yield fence_code(reason.message, "text")
        if reason.command:
            yield escape_markdown(reason.fix)
            yield fence_code(reason.command, "sh")
    if omitted := reason_wording.describe_omitted(report):
        yield omitted


def _advice(report: Report) -> Iterator[str]:
    advice = report.advice
    yield "### Advice"
    if rows := wording.knob_rows(advice):
        cells = (
            (setting, now, f"**{escape_markdown(to_set)}**" if to_set else "", direction.value, reason)
            for setting, now, to_set, direction, reason in rows
        )
        yield _table(("setting", "now", "set", "", "why"), cells, ready=(2,))
    else:
        yield f"No number: {escape_markdown(advice.concurrency.reason)}"
    if actions := reason_wording.list_other_actions(report):
        yield _list(map(escape_markdown, actions))
    if report.predictions:
        yield f"#### Expected effect ({wording.prediction_origin(report.predictions)})"
        yield _table(wording.PREDICTION_HEADS, map(wording.prediction_cells, report.predictions))
    for patch in advice.patches:
        yield _details(f"Patch: {patch.title}", fence_code(patch.text, _LANGUAGES.get(patch.kind, "")))


def _render_starts(report: Report) -> Iterator[str]:
    unready, starts = wording.unready_cells(report), wording.start_cells(report)
    if unready or starts:
        yield "### Start of RayClusters"
    if unready:
        yield wording.describe_unready(report)
        yield _table(wording.UNREADY_HEADS, unready)
    if starts:
        yield wording.describe_start(report)
        yield _table(wording.START_HEADS, starts)


def _render_finding(finding: Finding) -> Iterator[str]:
    head = f"**{finding.severity.value}** {code(finding.code.value)}, {wording.describe_finding(finding)}"
    yield f"{head}<br>\n{escape_markdown(finding.summary)}"
    evidence = [one.text for one in wording.select_evidence(finding)]
    checks = [wording.check_line(check) for check in finding.checks]
    if evidence or checks:
        yield _details("Evidence, and what was checked against it", _list(map(escape_markdown, [*evidence, *checks])))


def _episodes(episodes: Sequence[EpisodeReport], start: float) -> Iterator[str]:
    """Return the episodes in order of time; of many, those that lost most and the verdict's."""
    ranked = sorted(episodes, key=lambda one: (not one.is_verdict, -one.lost_seconds))[:_MOST_EPISODES]
    rows = []
    for one in sorted(ranked, key=lambda one: one.episode.window.start):
        kind, *rest = wording.episode_cells(one, start)
        rows.append((f"**{kind}** (verdict)" if one.is_verdict else kind, *rest))
    yield _table(("episode", "from", "to", "lost", "findings"), rows, ready=(0,))
    if len(episodes) > len(ranked):
        yield f"{len(episodes) - len(ranked)} more episodes lost less."


def _details(summary: str, content: str) -> str:
    """Render content that opens on demand; GitHub reads it as Markdown because of the blank lines."""
    return f"<details><summary>{escape_links(html.escape(printable(summary)))}</summary>\n\n{content}\n\n</details>"


def _list(lines: Iterable[str]) -> str:
    return "\n".join(f"- {line}" for line in lines)


def _table(heads: Sequence[str], rows: Iterable[Sequence[str]], *, ready: Sequence[int] = ()) -> str:
    """Render a table; the columns ``ready`` are Markdown already, except for bars."""
    cells = ([bars(cell) if index in ready else escape_inline(cell) for index, cell in enumerate(row)] for row in rows)
    return markdown_table(heads, cells)
