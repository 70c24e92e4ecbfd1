"""What-if results as a document, and their JSON Schema."""

from advisor.analysis.whatif import wording
from advisor.analysis.whatif.charts import draw_heat_maps
from advisor.model.results.whatif import WhatIf
from advisor.report.document_model import Bullets, Chart, Document, Headline, Paragraph, Section, Span, Table
from advisor.report.rendering.json_report import make_schema
from advisor.report.rendering.markup import Markup, blocks, element

_ROW_STYLES = {"*": "chosen", ">": "now", "?": "guess"}
"""Styles by mark; the first mark that a row has decides."""


def make_whatif_document(result: WhatIf) -> Document:
    """Build the document of a what-if result."""
    unfinished = wording.describe_unfinished(result)
    legend = Bullets([(Span(mark, "code"), f" {text}") for mark, text in wording.make_legend(result)], is_note=True)
    forecast = [_make_forecast(result), Paragraph(wording.INTERVAL_NOTE, is_note=True), legend]
    heads = ("parameter", "value", "low", "high", "origin")
    parameters = Table("Parameters of the model", heads, list(wording.make_parameter_rows(result)), (1, 2, 3))
    draws = Paragraph(f"{result.draws} simulations for each interval, seed {result.seed}.", is_note=True)
    best = Bullets(list(wording.describe_best_settings(result)))
    sections = [
        Section("Mean queue wait", [Chart(lambda: _draw_waits(result))], "wait"),
        Section("Forecast", forecast, "forecast"),
        Section("For comparison: where each figure comes within 5 % of its lowest", [best], "best"),
        Section("Notes", [Bullets(result.notes)], "notes"),
        Section("Basis of the model", [parameters, draws], "basis", detail=parameters.label),
    ]
    tone = "warning" if unfinished or result.smallest is None else "info"
    context = (wording.describe_load(result), wording.describe_calibration(result))
    return Document(
        Headline(wording.summarise_result(result), tone, context=context, lead=unfinished),
        sections,
        title="KubeRay operator: what other settings would do",
        skip="Skip to the forecast",
        style_sheets=("whatif.css",),
    )


def _make_forecast(result: WhatIf) -> Table:
    heads, rows, styles = wording.make_heads(result), [], []
    for cell, marks, (first, *others) in wording.make_rows(result):
        rows.append([first if cell is None else (Span(marks, "mark"), first), *others])
        style = next((style for mark, style in _ROW_STYLES.items() if mark in marks), None)
        styles.append("measured" if cell is None else style)
    return Table("Every combination", heads, rows, range(len(heads)), styles)


def _draw_waits(result: WhatIf) -> Markup:
    maps = blocks(draw_heat_maps(result))
    return maps and element("div", maps, class_="charts")


def whatif_schema() -> dict[str, object]:
    """Return the JSON Schema of results."""
    return make_schema("kuberay-advisor/whatif/v1", WhatIf)
