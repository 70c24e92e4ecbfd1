"""Components that several pages use: time ranges, charts and formatted values."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import pairwise
from typing import Any, Final

from flask import request, url_for

from advisor.model.finding import FindingCode
from advisor.model.formatting import UNKNOWN, format_value
from advisor.model.signal import Unit
from advisor.report import document_model as model
from advisor.report.charts import Chart, Line
from advisor.report.document_model import Block, Fold, Html, Paragraph, Section, Span
from advisor.report.timeline_charts import draw_charts
from advisor.service.state.freshness import Health
from advisor.service.store.records import FailureRow, ReportRow
from advisor.service.web.navigation import render_choice, render_link
from advisor.service.web.page_layout import make_time_span
from advisor.service.web.request_args import TIME_RANGES, TimeRange

COLLECTING_BADGE: Final = Span("collecting", "badge", Health.UNKNOWN.value)


def make_health_badge(health: Health) -> Span:
    """Return an operator's state as a badge."""
    return Span(health.label, "badge", "info" if health is Health.OK else health.value)


def make_report_link(row: ReportRow) -> Span:
    """Link a report by its time."""
    return make_time_span(row.time, url_for("pages.report", number=row.id))


def link_team(operator: str, namespace: str) -> Span:
    """Build the link from a team's name to its objects, late requests and incidents."""
    return Span(namespace, "name", href=url_for("pages.objects", operator=operator, namespace=namespace))


def make_finding_link(code: FindingCode) -> Span:
    """Link the page of a finding."""
    return Span(code.value, href=url_for("pages.finding", code=code.value))


def describe_failure(row: FailureRow, *, is_collecting: bool = False) -> Iterator[Block]:
    """Explain why the last analysis failed, and what to do. While the service is collecting, that is expected."""
    failure = row.failure
    what = f": {failure.error}{f' ({failure.where})' if failure.where else ''}"
    if is_collecting:
        details = [Paragraph(f"The source has no data yet{what}"), Paragraph(failure.hint, is_note=True)]
        yield Fold("If it takes longer", details)
        return
    yield Paragraph(("The last analysis failed at ", make_time_span(row.time), what), style="stale")
    yield Paragraph(failure.hint, is_note=True)


_STYLES: Final = ("first", "second", "third", "fourth")
"""CSS classes of a chart's lines, which also differ in their strokes."""
_LONGEST_FIGURE: Final = 20
"""A tile's figure of more characters is set in smaller type."""


def make_tile(name: str, title: str, figure: str, note: model.Line, width: str = "third") -> Section:
    """Build a small section with one large figure."""
    style = "figure" if len(figure) <= _LONGEST_FIGURE else "figure words"
    return Section(title, [Paragraph(figure, style=style), Paragraph(note, is_note=True)], name, f"tile {width}")


def make_range_choice(chosen: TimeRange) -> Block:
    """Build links to the requested page with each time range."""
    kept: dict[str, Any] = {name: request.args.get(name) for name in ("key", "controller")} | (request.view_args or {})
    links = (
        render_link(
            f"{name[:-1]} {name[-1]}", url_for(request.endpoint or "", window=name, **kept), is_current=span == chosen
        )
        for name, span in TIME_RANGES.items()
    )
    return Html(render_choice("Time range", links))


def use_arrows(text: str) -> str:
    """Replace the arrows of a text that was written for terminals."""
    return text.replace(" -> ", " \N{RIGHTWARDS ARROW} ")


def resample(bounds: Sequence[float], values: Sequence[float | None], wanted: Sequence[float]) -> list[float | None]:
    """Return the largest value in each interval between the `wanted` bounds."""
    overlaps = (
        values[max(0, bisect_right(bounds, start) - 1) : bisect_left(bounds, end)] for start, end in pairwise(wanted)
    )
    return [max((value for value in overlap if value is not None), default=None) for overlap in overlaps]


def layout_charts(charts: Iterable[Chart], prefix: str) -> model.Chart:
    """Arrange charts side by side; `prefix` starts their element IDs."""
    return model.Chart(partial(draw_charts, list(charts), prefix, fewest_named=1))


def has_values(values: Sequence[float | None]) -> bool:
    """Whether there is a value to draw."""
    return any(value is not None for value in values)


def select_lines(rows: Iterable[tuple[str, Sequence[float | None]]]) -> list[Line]:
    """Return lines for the first series; one without values keeps its style unused, so that charts agree."""
    return [
        Line(name, style, values) for style, (name, values) in zip(_STYLES, rows, strict=False) if has_values(values)
    ]


def _format(unit: Unit, value: float | None) -> str:
    return UNKNOWN if value is None else format_value(value, unit)


format_share: Final = partial(_format, Unit.RATIO)
format_count: Final = partial(_format, Unit.COUNT)
format_seconds: Final = partial(_format, Unit.SECONDS)
