"""Components that several pages use: time ranges, charts and formatted values."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any, Final

from flask import request, url_for

from advisor.model.finding import FindingCode
from advisor.model.formatting import UNKNOWN, format_age, format_value
from advisor.model.results.load_history import KeyHistory, PriorityHistory
from advisor.model.signal import Unit
from advisor.report import document_model as model
from advisor.report.charts import Chart, Line
from advisor.report.document_model import Block, Headline, Html, Paragraph, Span
from advisor.report.rendering.markup import blocks, element
from advisor.report.timeline_charts import draw_charts
from advisor.service.state.freshness import Health
from advisor.service.state.service_state import Service
from advisor.service.store.records import FailureRow, ReportRow
from advisor.service.web.page_layout import make_time_span, render_link
from advisor.service.web.request_args import TIME_RANGES, TimeRange


def make_health_badge(health: Health) -> Span:
    """Return an operator's state as a badge."""
    return Span(health.label, "badge", "info" if health is Health.OK else health.value)


def make_report_link(row: ReportRow) -> Span:
    """Link a report by its time."""
    return make_time_span(row.time, url_for("pages.report", number=row.id))


def make_finding_link(code: FindingCode) -> Span:
    """Link the page of a finding."""
    return Span(code.value, href=url_for("pages.finding", code=code.value))


def describe_failure(row: FailureRow) -> Iterator[Block]:
    """Explain why the last analysis failed, and what to do."""
    failure = row.failure
    what = f": {failure.error}{f' ({failure.where})' if failure.where else ''}"
    yield Paragraph(("The last analysis failed at ", make_time_span(row.time), what), style="stale")
    yield Paragraph(failure.hint, is_note=True)


_STYLES: Final = ("first", "second", "third", "fourth")
"""CSS classes of a chart's lines, which also differ in their strokes."""
_MIN_STALE_SECONDS: Final = 120.0
_STALE_SCRAPES: Final = 4.0
"""Missed scrapes after which the data are out of date."""


def make_history_headline(
    heading: str,
    service: Service,
    operator: str,
    span: TimeRange,
    history: KeyHistory | PriorityHistory | None,
    doubts: Iterable[Block] = (),
    **selected: Any,
) -> Headline:
    """Build the headline of a history, with links to other time ranges of the same selection."""
    links = [
        render_link(
            other.words,
            url_for(request.endpoint or "", name=operator, window=name, **selected),
            is_current=other == span,
        )
        for name, other in TIME_RANGES.items()
    ]
    ranges = Html(element("nav", blocks(links), class_="places tabs", aria_label="Time range"))
    about = Paragraph((Span(operator, "strong"), f", {span.words}"))
    return Headline(heading, blocks=[about, *_describe_freshness(service, operator, history), *doubts, ranges])


def _describe_freshness(
    service: Service, operator: str, history: KeyHistory | PriorityHistory | None
) -> Iterator[Block]:
    """Describe the age of the last scrape, and current storage errors."""
    pause = 0.0 if history is None else history.window.seconds / (history.scrapes - 1)
    until = service.store.sampled_until(operator) if history is None else history.window.end
    if until is not None:
        age = service.clock() - until
        is_stale = age > max(_MIN_STALE_SECONDS, _STALE_SCRAPES * pause)
        parts = ("The last scrape was at ", make_time_span(until), f", {format_age(age)} ago.")
        yield Paragraph(parts, style="stale" if is_stale else "about")
    if problem := service.keeping(operator):
        yield Paragraph(f"New samples are not stored: {problem}", style="stale")


def explain_silent_sidecar(service: Service, operator: str, span: TimeRange, missing: str, idle: str) -> str:
    """Explain why a sidecar gave no history; `missing` names the data, `idle` a harmless cause."""
    if service.store.sampled_until(operator) is None:
        return "No data from the sidecar yet: the first two scrapes take about 30 s."
    return (
        f"The sidecar reported no {missing} in the {span.words}. Check that the service can reach it and that it reads "
        f"the operator's log; or {idle} since it started."
    )


def layout_charts(charts: Iterable[Chart], prefix: str) -> model.Chart:
    """Arrange charts side by side; `prefix` starts their element IDs."""
    return model.Chart(partial(draw_charts, list(charts), prefix, fewest_named=1))


def has_values(values: Sequence[float | None]) -> bool:
    """Whether there is a value to draw."""
    return any(value is not None for value in values)


def select_lines(rows: Iterable[tuple[str, Sequence[float | None]]]) -> list[Line]:
    """Return lines for the first series with values, one per style."""
    known = (row for row in rows if has_values(row[1]))
    return [Line(name, style, values) for style, (name, values) in zip(_STYLES, known, strict=False)]


def _format(unit: Unit, value: float | None) -> str:
    return UNKNOWN if value is None else format_value(value, unit)


format_share: Final = partial(_format, Unit.RATIO)
format_count: Final = partial(_format, Unit.COUNT)
format_seconds: Final = partial(_format, Unit.SECONDS)
