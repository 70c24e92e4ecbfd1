"""Page of one operator with its last report, its advisory report, and pages of single reports."""

from collections.abc import Callable, Iterator, Mapping
from functools import lru_cache
from typing import Final

from flask import url_for
from msgspec.structs import replace
from werkzeug.exceptions import NotFound

from advisor.model.formatting import format_age
from advisor.model.results.fleet import FleetVerdict
from advisor.model.signal import Window
from advisor.report.document_model import (
    Block,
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
from advisor.report.documents.incidents import make_incident_table
from advisor.report.documents.recommendation import SECTION, TITLE, make_recommendation_blocks
from advisor.report.documents.report import make_report_document
from advisor.report.rendering.html_renderer import render_sections
from advisor.report.report_wording import format_setting_changes, format_utc
from advisor.service.state.change_log import list_changes
from advisor.service.state.freshness import (
    Health,
    Outdated,
    explain_outdated,
    get_data_age_seconds,
    get_platform_health,
)
from advisor.service.state.service_state import Service
from advisor.service.state.state_history import make_segments, mark_unknown
from advisor.service.store.errors import StoreReadError
from advisor.service.store.records import OperatorStatus, ReportRow
from advisor.service.web.json_values import make_report_values, make_status_values
from advisor.service.web.page_layout import View, is_export, make_time_span
from advisor.service.web.pages.compare import earlier_links
from advisor.service.web.pages.components import (
    describe_failure,
    format_seconds,
    make_health_badge,
    make_report_link,
)
from advisor.service.web.pages.parts.blocked import list_blocked
from advisor.service.web.pages.parts.state_timeline import draw_timeline
from advisor.service.web.request_args import MAX_DIGITS, abort_unknown_report, get_status_or_404, load_report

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
"""Number of reports in the history on an operator's page."""
Draw = Callable[[ReportRow], Document]
_INCIDENTS: Final = 10
_CHANGES: Final = 10
_TIMELINE_SECONDS: Final = 86_400.0
_TIMELINE_REPORTS: Final = 1500
"""A day of reports, down to an interval of one minute."""
_SKIP: Final = "Skip to the advice"


def make_view(service: Service, draw: Draw, name: str) -> View:
    """Return an operator's page."""
    status = get_status_or_404(service, name)
    row = status.report
    # Rendered first, because an unreadable report adds a problem.
    rendered = None if row is None else _readable(service, draw, row)
    issues = [Paragraph(f"{issue.text}.", style="stale") for issue in service.health_issues() if issue.operator == name]
    outdated = explain_outdated(service, (status,)).get(name)
    history, earlier = list(_history(service, status, outdated)), list(_earlier_reports(service, row))
    if row is None or rendered is None:
        sections = [Section("No report to show", _failure(status), "data"), *history, *earlier]
        values = make_status_values(service, status)
        return View(title=name, headline=Headline(name, blocks=issues), sections=sections, data=values, operator=name)
    notes = [*(_failure(status) if status.failure is not None else []), *issues]
    headline = rendered.headline
    if outdated is not None:
        age = format_age(get_data_age_seconds(status, service.clock()) or 0.0)
        text = f"The operator's current state is unknown. The data of this report are {age} old: {outdated}."
        notes.insert(0, Paragraph(text, style="notice", role="alert"))
        headline = replace(headline, tone="", badge=f"last known: {headline.badge}")
    badge = make_health_badge(get_platform_health(status, is_outdated=outdated is not None))
    ago = f" analysed {format_age(service.clock() - row.time)} ago"
    title = Paragraph((Span(name, "strong"), ", platform ", badge, ago), style="source")
    state = Region("State of the operator", [title, *notes])
    blocked = Section("Blocked objects", [] if outdated else list_blocked(name, row.verdict), "blocked")
    # The history has all incidents, and takes the place of the report's own.
    details = [section for section in rendered.sections[1:] if section.name not in ("incidents", SECTION)]
    sections = [*rendered.sections[:1], blocked, *_link_advisory(name, rendered), *history, *details, *earlier]

    def data() -> Mapping[str, object]:
        return {**make_status_values(service, status), "document": service.report(row)}

    return View(title=name, above=[state], headline=headline, sections=sections, skip=_SKIP, data=data, operator=name)


def _link_advisory(name: str, rendered: Document) -> Iterator[Section]:
    """Yield the advisory report, if the report has one, with a link to its own page."""
    for section in rendered.sections:
        if section.name == SECTION and section.blocks:
            link = Span("This report alone", href=url_for("pages.advisory", name=name))
            yield replace(section, blocks=[*section.blocks, Paragraph((link, ", to share or to save."), is_note=True)])


def make_advisory_view(service: Service, name: str) -> View:
    """Return an operator's advisory report as a page of its own, which can be exported for a review."""
    status = get_status_or_404(service, name)
    recommendation, title = service.recommendation(name), f"{TITLE} for {name}"
    if status.report is None or recommendation is None:
        text = Paragraph("There is no recommendation yet; the operator's next analysis makes one.", style="empty")
        return View(title=title, headline=Headline(title), sections=[Section(TITLE, [text], SECTION)], operator=name)
    as_of = Paragraph(("As of ", make_time_span(status.report.time), "."), style="source")
    section = Section("Recommendation", list(make_recommendation_blocks(recommendation)), SECTION)
    return View(
        title=title, headline=Headline(title, blocks=[as_of]), sections=[section], data=recommendation, operator=name
    )


def _readable(service: Service, draw: Draw, row: ReportRow) -> Document | None:
    try:
        return draw(row)
    except StoreReadError as error:
        service.store.unreadable.add("documents", row.id, error, operator=row.operator)
    except NotFound:
        pass
    return None


def _failure(status: OperatorStatus) -> list[Block]:
    if status.failure is None:
        text = (
            "It has not been analysed yet. The first report takes about a minute."
            if status.report is None
            else "Its last report cannot be read; the next analysis replaces it."
        )
        return [Paragraph(text, style="empty")]
    return list(describe_failure(status.failure))


def _history(service: Service, status: OperatorStatus, outdated: Outdated | None) -> Iterator[Section]:
    """Yield the timeline of states, if the reports cover any time."""
    name, now = status.operator, service.clock()
    reports = service.store.recent_verdicts([name], limit=_TIMELINE_REPORTS)[name]
    segments = make_segments(reports, now, service.stale_after())
    if outdated is not None:
        segments = mark_unknown(segments, now - (get_data_age_seconds(status, now) or 0.0))
    if not segments or segments[0].start >= now:
        return
    window = Window(max(segments[0].start, now - _TIMELINE_SECONDS), now)
    changes = list_changes(service.store, name, now, service.change_rules(), limit=_CHANGES)
    yield Section("History", draw_timeline(name, segments, changes, window), "states")
    yield Section("Incidents", [make_incident_table(service.store.list_incidents(name)[:_INCIDENTS])], "incidents")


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
    reason = next((period.reason for period in verdict.periods if period.reason), "")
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
