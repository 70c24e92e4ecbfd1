"""Checked figures as a document."""

from collections.abc import Sequence

from advisor.model.formatting import format_value
from advisor.model.results.gate import CheckedFigure
from advisor.report.document_model import Bullets, Document, Headline, Section, Table


def make_gate_document(checked: Sequence[CheckedFigure]) -> Document:
    """Build the table of figures, and why each unknown one is unknown."""
    headline = Headline(f"All {len(checked)} figures are within their range.", "info")
    if outside := sum(not figure.is_allowed for figure in checked):
        verb = "is" if outside == 1 else "are"
        headline = Headline(f"{outside} of {len(checked)} figures {verb} not within their range.", "critical")
    table = Table("Figures", ("figure", "allowed", "measured", "result"), list(map(_cells, checked)))
    reasons = [f"{figure.name}: {figure.reason}" for figure in checked if figure.value is None]
    return Document(headline, [Section("", [table, Bullets(reasons)])])


def _cells(figure: CheckedFigure) -> tuple[str, ...]:
    def show(value: float) -> str:
        return format_value(value, figure.unit) if figure.unit else f"{value:g}"

    bounds = [f"at least {show(figure.least)}"] if figure.least is not None else []
    bounds += [f"at most {show(figure.most)}"] if figure.most is not None else []
    if figure.value is None:
        return figure.name, ", ".join(bounds), "-", "not known"
    result = "allowed" if figure.is_allowed else _describe_excess(figure)
    return figure.name, ", ".join(bounds), show(figure.value), result


def _describe_excess(figure: CheckedFigure) -> str:
    """Return how far a value is outside its range."""
    assert figure.value is not None
    is_above = figure.most is not None and figure.value > figure.most
    bound = figure.most if is_above else figure.least
    share = f" by {abs(figure.value / bound - 1.0):.0%}" if bound else ""
    return f"too {'high' if is_above else 'low'}{share}"
