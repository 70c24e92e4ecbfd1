"""Pages of full reports: an operator's last one, and any that is stored."""

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Final

from flask import url_for
from msgspec.structs import replace
from werkzeug.exceptions import NotFound

from advisor.model.formatting import format_age
from advisor.model.results.fleet import FleetVerdict
from advisor.report.document_model import (
    Document,
    Fold,
    Headline,
    Html,
    Paragraph,
    Region,
    Row,
    Section,
    Span,
    Table,
)
from advisor.report.documents.recommendation import SECTION
from advisor.report.documents.report import make_report_document
from advisor.report.rendering.html_renderer import render_sections
from advisor.report.report_wording import format_setting_changes, format_utc
from advisor.service.state.freshness import (
    Health,
    explain_outdated,
)
from advisor.service.state.service_state import Service
from advisor.service.store.errors import StoreReadError
from advisor.service.store.records import ReportRow
from advisor.service.web.json_values import make_report_values, make_status_values
from advisor.service.web.page_layout import View, is_export, make_time_span
from advisor.service.web.pages.compare import earlier_links
from advisor.service.web.pages.components import (
    format_seconds,
    make_report_link,
)
from advisor.service.web.pages.parts.present_state import UNREADABLE, list_doubts
from advisor.service.web.request_args import MAX_DIGITS, abort_unknown_report, get_status_or_empty, load_report

_CACHED_REPORTS: Final = 256
"""Each takes about 60 kB."""


def make_report_cache(service: Service) -> "Draw":
    """Return a function that gives a report's parts, or aborts with 404 if it is gone; for pages, as cached HTML."""

    def build(row: ReportRow) -> Document:
        document = make_report_document(load_report(service, row))
        # Only ongoing findings have a colour.
        headline = replace(document.headline, tone="") if row.verdict.is_over else document.headline
        if row.verdict.platform_severity_now is not row.verdict.severity_now:
            headline = replace(headline, badge=f"workloads: {headline.badge}")
        return replace(document, headline=headline)

    @lru_cache(_CACHED_REPORTS)
    def render(row: ReportRow) -> Document:
        document = build(row)
        sections = [Section(title, [Html(content)], name) for name, title, content in render_sections(document)]
        return replace(document, sections=sections)

    return lambda row: build(row) if is_export() else render(row)


_REPORTS: Final = 50
"""Number of reports in the list of earlier ones."""
Draw = Callable[[ReportRow], Document]
_SKIP: Final = "Skip to the advice"


def make_latest_view(service: Service, draw: Draw, name: str) -> View:
    """Return the page of an operator's last report, with the list of earlier ones."""
    status, title = get_status_or_empty(service, name), f"Report of {name}"
    row = status.report
    # Rendered first, because an unreadable report adds a problem.
    rendered = None if row is None else _readable(service, draw, row)
    outdated = explain_outdated(service, (status,)).get(name)
    doubts, earlier = list(list_doubts(service, status, outdated)), list(_earlier_reports(service, row))
    if row is None or rendered is None:
        why = Section("Why", [Paragraph("" if row is None else UNREADABLE, style="empty"), *doubts], "data")
        values = make_status_values(service, status)
        return View(
            title=title, headline=Headline("No report to show"), sections=[why, *earlier], data=values, operator=name
        )
    headline = rendered.headline
    if outdated is not None:
        headline = replace(headline, tone="", badge=f"last known: {headline.badge}")
    age = Paragraph(f"The last report of {name}, made {format_age(service.clock() - row.time)} ago.", style="source")
    return View(
        title=title,
        above=[Region("Age of this report", [age, *doubts])],
        headline=headline,
        sections=[*(section for section in rendered.sections if section.name != SECTION), *earlier],
        skip=_SKIP,
        data=lambda: {**make_status_values(service, status), "document": service.report(row)},
        operator=name,
    )


def _readable(service: Service, draw: Draw, row: ReportRow) -> Document | None:
    try:
        return draw(row)
    except StoreReadError as error:
        service.store.unreadable.add("documents", row.id, error, operator=row.operator)
    except NotFound:
        pass
    return None


def _earlier_reports(service: Service, row: ReportRow | None) -> Iterator[Section]:
    reports = [] if row is None else service.store.reports(row.operator, limit=_REPORTS)
    if row is None or len(reports) <= 1:
        return
    rows: list[Row] = [
        (
            make_report_link(earlier),
            Health.from_severity(earlier.verdict.severity_now).label,
            _describe_finding(earlier.verdict),
            format_setting_changes(earlier.verdict) or "keep all",
            format_seconds(earlier.verdict.queue_wait_seconds_now),
        )
        for earlier in reports
    ]
    table = Table("Earlier reports", ("time", "state", "finding", "advice", "queue wait"), rows, numbers=(4,))
    links = [part for link in earlier_links(service, row) for part in (", ", link)][1:]
    compare = Paragraph(("Compare with ", *links) if links else "")
    fold = Fold(f"The last {len(reports)} reports", [table], is_appendix=True)
    yield Section("Earlier reports", [compare, fold], "history")


def _describe_finding(verdict: FleetVerdict) -> str:
    """Name a report's finding, with its stated reason."""
    reason = next((period.reason for period in reversed(verdict.periods) if period.code == verdict.finding), "")
    return f"{verdict.finding}{' (over)' if verdict.is_over else ''}{reason and ': '}{reason}"


def make_report_view(service: Service, draw: Draw, number: int) -> View:
    """Return the page of one stored report."""
    row = (number < 10**MAX_DIGITS and service.store.row(number)) or abort_unknown_report(number)
    rendered = draw(row)
    link = Span(row.operator, href=url_for("pages.operator", name=row.operator))
    title = Paragraph(("A report of ", link, " as of ", make_time_span(row.time), "."), style="source")
    return View(
        title=f"{row.operator} at {format_utc(row.time)}",
        above=[Region("Age of this report", [title])],
        headline=rendered.headline,
        sections=rendered.sections,
        skip=_SKIP,
        data=lambda: {**make_report_values(row), "document": service.report(row)},
        operator=row.operator,
    )
