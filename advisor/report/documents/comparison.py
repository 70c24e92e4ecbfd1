"""A comparison as a document."""

from collections.abc import Iterator, Sequence
from functools import partial

from advisor.model.results.comparison import Comparison, Outcome, PredictionResult, Quantity, Trend
from advisor.report import document_model as model
from advisor.report.charts import draw_before_after
from advisor.report.document_model import Block, Bullets, Chart, Paragraph, Row, Section, Span, Table, View
from advisor.report.documents import comparison_wording as wording

_TONES = {Outcome.BETTER: "info", Outcome.WORSE: "critical"}
_TREND_TONES = {Trend.BETTER.value: "info", Trend.WORSE.value: "critical"}


def make_comparison_document(comparison: Comparison, *, verbose: bool = False) -> model.Document:
    """Build the document; ``verbose`` adds unchanged settings, tolerances and all unknown figures, in every form."""
    why: list[Block] = []
    for title, lines in wording.make_lists(comparison):
        why += [model.Heading(title), Bullets(lines)] if why else [Bullets(lines)]
    settings = wording.setting_rows(comparison.settings, verbose=verbose)
    changes = Table("Settings", wording.SETTING_HEADS, settings, (1, 2))
    checked = (check for check in comparison.predictions if check.result is not PredictionResult.NOT_CHECKED)
    rows: list[Row] = [
        (*cells, Span(result, "word")) for *cells, result in map(wording.prediction_check_cells, checked)
    ]
    predicted = Table("What was predicted before", wording.CHECK_HEADS, rows, (1, 2, 3))
    sections = [
        Section("Why", why, "why"),
        Section("Settings", [changes if settings else Paragraph("No known setting changed.")], "settings"),
        Section("Load", [make_load_table(comparison), *_note_other_load(comparison)], "load"),
        Section(
            ("Figures", Span(" (* decides)", views=~View.HTML)),
            list(_make_figures(comparison.quantities, verbose=verbose)),
            "figures",
        ),
        Section(predicted.label, [predicted, Bullets(wording.unchecked_lines(comparison.predictions))], "predicted"),
        Section("Not known", [Bullets(wording.unknown_lines(comparison.quantities, verbose=verbose))], "unknown"),
    ]
    badge = make_outcome_badge(comparison.outcome)
    sides = [f"{name}: {side}" for name, side in wording.side_lines(comparison)]
    return model.Document(
        model.Headline((badge, Span(" ", views=View.HTML), comparison.summary), badge.tone, context=sides),
        sections,
        title=wording.comparison_title(comparison),
        skip="Skip to the reasons",
        style_sheets=("comparison.css",),
    )


def make_outcome_badge(outcome: Outcome) -> Span:
    """Build the outcome's badge for pages."""
    return Span(outcome.value, "badge", _TONES.get(outcome, "warning"), views=View.HTML)


def make_load_table(comparison: Comparison) -> Table:
    """Build the table of the load on both sides."""
    rows: list[Row] = [(*cells, Span(judged, "word")) for *cells, judged in map(wording.load_cells, comparison.load)]
    return Table("Load", wording.LOAD_HEADS, rows, (1, 2))


def _note_other_load(comparison: Comparison) -> Iterator[Block]:
    """Say that counts which are too different are not those of the verdict."""
    has_own_evidence = bool(comparison.delays) or comparison.trial is not None
    if has_own_evidence and any(measure.alike is False for measure in comparison.load):
        note = (
            "These counts are of each report's busiest period, like the other figures. The verdict does not use them."
        )
        yield Paragraph(note, is_note=True)


def _make_figures(quantities: Sequence[Quantity], *, verbose: bool) -> Iterator[Block]:
    (first, *heads), texts = wording.quantity_rows(quantities, verbose=verbose)
    rows: list[Row] = []
    for quantity, (name, *cells) in zip(wording.select_quantities(quantities), texts, strict=True):
        words = (Span(cell, "word" if cell.isalpha() else "", _TREND_TONES.get(cell, "")) for cell in cells)
        rows.append((name, Chart(partial(draw_before_after, quantity.before, quantity.after)), *words))
    yield Table("Figures", (first, "", *heads), rows, range(2, len(heads) + (0 if verbose else 1)))
    note = "Figures marked * decide the verdict. The upper bar is before, the lower one after."
    yield Paragraph(note, is_note=True, views=View.HTML)
