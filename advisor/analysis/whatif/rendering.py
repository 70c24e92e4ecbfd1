"""What-if results as a document, and their JSON Schema."""

from collections.abc import Container, Iterator, Sequence
from itertools import compress

from msgspec.structs import replace

from advisor.analysis.whatif import wording
from advisor.analysis.whatif.answer import make_answer_document, read_answer
from advisor.analysis.whatif.charts import draw_heat_maps
from advisor.model.results.whatif import WhatIf
from advisor.report.document_model import (
    Block,
    Bullets,
    Chart,
    Document,
    Headline,
    Paragraph,
    Section,
    Span,
    Table,
    View,
)
from advisor.report.rendering.json_report import make_schema
from advisor.report.rendering.markup import Markup, blocks, element

_ROW_STYLES = {"*": "chosen", ">": "now", "?": "guess"}
"""Styles by mark; the first mark that a row has decides."""
_ABOUT_BEST = "The smallest settings within 5 % of each figure's best. Guesses count only if all rows are guesses."
_WORD_BY_MARK = {">": "now", "*": "choose", "=": "no gain", "!": "unfinished", "?": "guess"}
_DETAILED_HEADS = ("makespan", "limiter wait", "busy", "API/s")
"""Columns that a terminal shows only with ``--verbose``, so that a row fits in one line."""


def make_whatif_document(result: WhatIf) -> Document:
    """Build the document of a what-if result."""
    unfinished = wording.describe_unfinished(result)
    rows = list(wording.make_rows(result))
    forecast = [*_make_brief_forecast(result, rows), *_make_forecast(result, rows, ~View.BRIEF)]
    best = Bullets(list(wording.describe_best_settings(result)))
    recommendation = "" if result.advised is None else wording.describe_recommendation(result.advised)
    sections = [
        Section("Mean queue wait", [Chart(lambda: _draw_waits(result))], "wait"),
        Section("Forecast", forecast, "forecast"),
        Section("Notes", [Bullets(result.notes)], "notes"),
        Section("For comparison", [Paragraph(_ABOUT_BEST), best], "best", detail="The best settings for each figure"),
        _make_basis(result),
    ]
    lead = " ".join(filter(None, (unfinished, result.difference, recommendation)))
    tone = "warning" if unfinished or result.smallest is None else "info"
    context = (wording.describe_load(result), wording.describe_calibration(result))
    return Document(
        Headline(wording.summarise_result(result), tone, context=context, lead=lead),
        sections,
        title=wording.TITLE,
        skip="Skip to the forecast",
        style_sheets=("whatif.css",),
    )


def make_stated_document(result: WhatIf) -> Document:
    """Build the document of a result for one set of values. It chooses nothing."""
    if not result.is_complete:
        return make_whatif_document(result)
    result = replace(result, smallest=None)
    document = make_answer_document(read_answer(result))
    rows = list(wording.make_rows(result))
    figures = [*_make_forecast(result, rows, View.BRIEF, _DETAILED_HEADS), *_make_forecast(result, rows, ~View.BRIEF)]
    notes = Bullets([wording.describe_load(result), *result.notes])
    sections = [Section("Forecast", figures, "forecast"), Section("Notes", [notes], "notes"), _make_basis(result)]
    return replace(document, sections=[*document.sections, *sections])


def _make_basis(result: WhatIf) -> Section:
    heads = ("parameter", "value", "low", "high", "origin")
    parameters = Table("Parameters of the model", heads, list(wording.make_parameter_rows(result)), (1, 2, 3))
    draws = Paragraph(f"{result.draws} simulations for each interval, seed {result.seed}.", is_note=True)
    return Section("Basis of the model", [parameters, draws], "basis", detail=parameters.label)


def _make_brief_forecast(result: WhatIf, rows: Sequence[wording.Row]) -> Iterator[Block]:
    """Yield the forecast for a terminal, without the combinations that only repeat a smaller one."""
    shown = [row for row in rows if "=" not in _select_marks(row)]
    yield from _make_forecast(result, shown, View.BRIEF, _DETAILED_HEADS)
    note = "--verbose shows more figures."
    if hidden_count := len(rows) - len(shown):
        note = f"Combinations left out, since a smaller one does as well: {hidden_count}. --verbose shows all."
    yield Paragraph(note, is_note=True, views=View.BRIEF)


def _make_forecast(
    result: WhatIf, rows: Sequence[wording.Row], views: View, hidden_heads: Container[str] = ()
) -> Iterator[Block]:
    """Yield the table of some rows, and the meaning of the words in its last column."""
    all_heads = wording.make_heads(result)
    is_shown = [head not in hidden_heads for head in all_heads]
    heads = list(compress(all_heads, is_shown))
    lines, styles = [], []
    for row in rows:
        note = ", ".join(_WORD_BY_MARK[mark] for mark in _select_marks(row))
        lines.append([*compress(row.cells, is_shown), note])
        style = next((style for mark, style in _ROW_STYLES.items() if mark in row.mark), None)
        styles.append("measured" if row.cell is None else style)
    yield Table("Every combination", [*heads, "note"], lines, range(len(heads)), styles, views=views)
    yield Paragraph(wording.INTERVAL_NOTE, is_note=True, views=views)
    if result.advised is not None and wording.has_leading_delays(result):
        about = wording.describe_other_load(result) or f"The delay is that of {result.advised.load}."
        yield Paragraph(about, is_note=True, views=views)
    used = "".join(map(_select_marks, rows))
    legend = [
        (Span(_WORD_BY_MARK[mark], "code"), f": {text}") for mark, text in wording.make_legend(result) if mark in used
    ]
    yield Bullets(legend, is_note=True, views=views)


def _select_marks(row: wording.Row) -> str:
    """Return the marks worth showing. The present and the chosen settings are no increase to advise against."""
    is_present_or_chosen = ">" in row.mark or "*" in row.mark
    return row.mark.replace("=", "") if is_present_or_chosen else row.mark


def _draw_waits(result: WhatIf) -> Markup:
    maps = blocks(draw_heat_maps(result))
    return maps and element("div", maps, class_="charts")


def whatif_schema() -> dict[str, object]:
    """Return the JSON Schema of results."""
    return make_schema("kuberay-advisor/whatif/v1", WhatIf)
