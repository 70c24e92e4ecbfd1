"""One function for each result and form, from before the document model."""

from collections.abc import Iterator, Sequence

from rich.console import Console, RenderableType
from rich.text import Text

from advisor.analysis.whatif.rendering import make_whatif_document
from advisor.analysis.whatif.sizing import Sizing
from advisor.analysis.whatif.sizing_document import make_sizing_document
from advisor.model.report import Report
from advisor.model.results.comparison import BacktestRow, Comparison, Outcome
from advisor.model.results.fleet import Fleet
from advisor.model.results.gate import CheckedFigure
from advisor.model.results.whatif import WhatIf
from advisor.report.document_model import Document, Span
from advisor.report.documents.backtest import make_backtest_document
from advisor.report.documents.comparison import make_comparison_document, make_load_table, make_outcome_badge
from advisor.report.documents.fleet import make_fleet_document
from advisor.report.documents.gate import make_gate_document
from advisor.report.documents.report import make_report_document
from advisor.report.renderers import render, render_document
from advisor.report.rendering.html_document import Section
from advisor.report.rendering.html_renderer import render_block, render_header, render_line, render_sections
from advisor.report.rendering.json_report import format_json
from advisor.report.rendering.markup import Markup
from advisor.report.rendering.text_renderer import print_document


def plain_report(report: Report, *, width: int, verbose: bool = False) -> str:
    """Render a report as text."""
    return render_document(make_report_document(report), "text", width=width, verbose=verbose)


def print_report(report: Report, console: Console, *, verbose: bool = False) -> None:
    """Print a report."""
    print_document(make_report_document(report), console, verbose=verbose)


def render_markdown_report(report: Report) -> str:
    """Render a report as Markdown."""
    return render(report, "markdown")


def render_html(report: Report) -> str:
    """Render a report as a page."""
    return render(report, "html")


def report_header(report: Report) -> Markup:
    """Render a report's headline."""
    return render_header(make_report_document(report))


def report_sections(report: Report) -> Iterator[Section]:
    """Yield a report's sections."""
    return iter(render_sections(make_report_document(report)))


def plain_comparison(comparison: Comparison, *, width: int, verbose: bool = False) -> str:
    """Render a comparison as text."""
    return render_document(make_comparison_document(comparison, verbose=verbose), "text", width=width)


def print_comparison(comparison: Comparison, console: Console, *, verbose: bool = False) -> None:
    """Print a comparison."""
    print_document(make_comparison_document(comparison, verbose=verbose), console)


def comparison_markdown(comparison: Comparison, *, verbose: bool = False) -> str:
    """Render a comparison as Markdown."""
    return render_document(make_comparison_document(comparison, verbose=verbose), "markdown")


def render_comparison_html(comparison: Comparison, *, verbose: bool = False) -> str:
    """Render a comparison as a page."""
    return render_document(make_comparison_document(comparison, verbose=verbose), "html")


def comparison_header(comparison: Comparison) -> Markup:
    """Render a comparison's headline."""
    return render_header(make_comparison_document(comparison))


def comparison_sections(comparison: Comparison, *, verbose: bool = False) -> Iterator[Section]:
    """Yield a comparison's sections."""
    return iter(render_sections(make_comparison_document(comparison, verbose=verbose)))


def load_table(comparison: Comparison) -> Markup:
    """Render the load on both sides."""
    return render_block(make_load_table(comparison))


def outcome_badge(outcome: Outcome) -> Markup:
    """Render an outcome as a badge."""
    return render_line(make_outcome_badge(outcome))


def word(text: str) -> Markup:
    """Render text that stays on one line."""
    return render_line(Span(text, "word"))


def plain_fleet(fleet: Fleet, *, width: int) -> str:
    """Render a fleet as text."""
    return render_document(make_fleet_document(fleet), "text", width=width)


def print_fleet(fleet: Fleet, console: Console) -> None:
    """Print a fleet."""
    print_document(make_fleet_document(fleet), console)


def render_fleet_markdown(fleet: Fleet) -> str:
    """Render a fleet as Markdown."""
    return render_document(make_fleet_document(fleet), "markdown")


def plain_whatif(result: WhatIf, *, width: int, verbose: bool = False) -> str:
    """Render a what-if result as text."""
    return render_document(make_whatif_document(result), "text", width=width, verbose=verbose)


def print_whatif(result: WhatIf, console: Console, *, verbose: bool = False) -> None:
    """Print a what-if result."""
    print_document(make_whatif_document(result), console, verbose=verbose)


def render_whatif_markdown(result: WhatIf) -> str:
    """Render a what-if result as Markdown."""
    return render_document(make_whatif_document(result), "markdown")


def render_whatif_html(result: WhatIf) -> str:
    """Render a what-if result as a page."""
    return render_document(make_whatif_document(result), "html")


def render_whatif_json(result: WhatIf) -> str:
    """Render a what-if result as JSON."""
    return format_json(result)


def backtest_parts(rows: Sequence[BacktestRow]) -> Iterator[RenderableType]:
    """Yield the text of a backtest."""
    return _make_parts(make_backtest_document(rows))


def backtest_markdown(rows: Sequence[BacktestRow]) -> str:
    """Render a backtest as Markdown."""
    return render_document(make_backtest_document(rows), "markdown")


def gate_parts(checked: Sequence[CheckedFigure]) -> Iterator[RenderableType]:
    """Yield the text of checked figures."""
    return _make_parts(make_gate_document(checked))


def gate_markdown(checked: Sequence[CheckedFigure]) -> str:
    """Render checked figures as Markdown."""
    return render_document(make_gate_document(checked), "markdown")


def sizing_parts(sizing: Sizing) -> Iterator[RenderableType]:
    """Yield the text of a sizing."""
    return _make_parts(make_sizing_document(sizing))


def sizing_markdown(sizing: Sizing) -> str:
    """Render a sizing as Markdown."""
    return render_document(make_sizing_document(sizing), "markdown")


def _make_parts(document: Document) -> Iterator[RenderableType]:
    yield Text(render_document(document, "text").rstrip("\n"))
