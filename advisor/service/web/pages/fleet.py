"""Page that lists all operators, with sorting and filter."""

import math
from collections import Counter
from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final, NamedTuple
from urllib.parse import urlencode

from flask import abort, request, url_for

from advisor.model.finding import Severity
from advisor.report.document_model import Block, Headline, Html, Paragraph, Row, Section, Span, Table
from advisor.report.rendering.markup import Markup, element
from advisor.service.state.freshness import Health, explain_outdated, get_data_age_seconds, get_platform_health
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus
from advisor.service.web.json_values import make_status_list
from advisor.service.web.navigation import render_choice, render_link
from advisor.service.web.objects.listing import list_matches
from advisor.service.web.page_layout import View, render_select
from advisor.service.web.pages.parts.fleet_rows import FleetRows, Trend
from advisor.service.web.request_args import Page, get_page

_MIN_WAITS: Final = 2


class Column(NamedTuple):
    """A column that rows can be sorted by: its name in the URL, heading and default order."""

    name: str
    head: str
    is_descending: bool = False


def _sort_key(
    column: str, status: OperatorStatus, now: float, trend: Trend | None, *, is_outdated: bool
) -> tuple[float | str, ...] | None:
    """Return the value to sort an operator by, None if unknown."""
    if column == "name":
        return (status.operator,)
    if column == "severity" and status.incident is not None:
        return (-float(Severity.CRITICAL.rank), -float(Severity.CRITICAL.rank), math.inf)
    if status.report is None:
        # An operator of unknown state may have problems, so it ranks as a warning.
        return (-float(Severity.WARNING.rank), -float(Severity.WARNING.rank), 0.0) if column == "severity" else None
    verdict = status.report.verdict
    value: float | str | None
    match column:
        case "severity":
            rank = min(verdict.platform_severity_now.rank, (Severity.WARNING if is_outdated else Severity.INFO).rank)
            return (-float(rank), -float(verdict.severity_now.rank), verdict.lost_seconds)
        case "finding":
            value = verdict.finding.value
        case "do":
            value = sum(knob.moves for _, knob in verdict.knobs())
        case "wait":
            value = verdict.queue_wait_seconds_now
        case "age":
            value = get_data_age_seconds(status, now)
        case _:
            value = None if trend is None else _get_trend_value(column, trend)
    return None if value is None else (value,)


def _get_trend_value(column: str, trend: Trend) -> float | None:
    if column == "share":
        return None if trend.delay is None else trend.delay.without_job_ends().worst_met_ratio
    return trend.since if column == "since" else _get_rise(trend.waits)


def _get_rise(waits: Sequence[float | None]) -> float | None:
    """Return by how much the last wait exceeds the earlier mean."""
    known = [wait for wait in waits if wait is not None]
    return known[-1] - sum(known[:-1]) / (len(known) - 1) if len(known) >= _MIN_WAITS else None


TREND: Final = "trend"
COLUMNS: Final = (
    Column("name", "operator"),
    Column("severity", "platform", is_descending=True),
    Column("finding", "now"),
    Column("do", "next step", is_descending=True),
    Column("share", "in time"),
    Column("since", "incidents", is_descending=True),
    Column("wait", "queue wait", is_descending=True),
    Column(TREND, "trend", is_descending=True),
    Column("age", "data age", is_descending=True),
)
"""Columns from left to right."""
_BY_NAME: Final = {column.name: column for column in COLUMNS}


@dataclass(frozen=True, slots=True)
class Order:
    """Sort column and direction."""

    column: Column = _BY_NAME["severity"]
    is_descending: bool = True

    @classmethod
    def parse(cls, text: str) -> "Order":
        """Parse the URL parameter: a column, with "-" for the reverse order."""
        name = text.removeprefix("-")
        if not text:
            return cls()
        if name not in _BY_NAME:
            raise ValueError(f"sort must be one of {', '.join(_BY_NAME)}, or one of them after a -, not {text!r}")
        column = _BY_NAME[name]
        return cls(column, column.is_descending != text.startswith("-"))

    def get_next(self, column: Column) -> str:
        """Return the URL parameter for a click on a column's heading."""
        is_chosen = column is self.column and self.is_descending == column.is_descending
        return f"-{column.name}" if is_chosen else column.name


def sort_statuses(
    statuses: Sequence[OperatorStatus],
    order: Order,
    now: float,
    trends: Mapping[str, Trend],
    outdated: Container[str] = (),
) -> list[OperatorStatus]:
    """Sort operators; unknown values come last, equal ones by name."""
    by_name = sorted(statuses, key=lambda status: status.operator)
    keyed = [
        (_sort_key(order.column.name, row, now, trends.get(row.operator), is_outdated=row.operator in outdated), row)
        for row in by_name
    ]
    known = [(key, row) for key, row in keyed if key is not None]
    known.sort(key=lambda pair: pair[0], reverse=order.is_descending)
    return [row for _, row in known] + [row for key, row in keyed if key is None]


_ROWS: Final = 100
_FILTERS: Final = {state: Severity.INFO.value if state is Health.OK else state.value for state in Health}
"""Values of the URL parameter ``severity``."""
_MEANING: Final = (
    "Platform is the present state, leaving out problems that teams must fix; unknown means that there are no current "
    "data. In time is the share of requests that met the objective in the day before the last report. "
    "Queue wait is the mean time that an object waits before the operator works on it, and the trend shows "
    "it for the last reports."
)


class _FleetQuery:
    """Filter and order from the URL; invalid values abort the request."""

    def __init__(self) -> None:
        self.text = request.args.get("q", "").strip()
        self.severity = request.args.get("severity", "")
        self.sort = request.args.get("sort", "")
        try:
            self.order = Order.parse(self.sort)
        except ValueError as error:
            abort(HTTPStatus.BAD_REQUEST, f"{error}")

    def address(self, **changed: str) -> str:
        """Return the URL with some parameters changed."""
        state = {"q": self.text, "severity": self.severity, "sort": self.sort, **changed}
        query = urlencode([(name, value) for name, value in state.items() if value])
        return url_for("pages.fleet") + (f"?{query}" if query else "")

    def matches(self, status: OperatorStatus, health: Health) -> bool:
        """Whether an operator matches the filter for name, finding and state."""
        if self.severity not in ("", _FILTERS[health]):
            return False
        finding = "" if status.report is None else status.report.verdict.finding.value
        wanted = self.text.casefold()
        return wanted in status.operator.casefold() or wanted in finding


def make_view(service: Service, rows: FleetRows) -> View:
    """Return the requested page of the list."""
    query, now = _FleetQuery(), service.clock()
    statuses = service.list_watched()
    outdated = explain_outdated(service, statuses)
    health = {
        status.operator: get_platform_health(status, is_outdated=status.operator in outdated) for status in statuses
    }
    matching = [status for status in statuses if query.matches(status, health[status.operator])]
    page = get_page(len(matching), _ROWS)
    compared = rows.get_trends(matching) if query.order.column.name in (TREND, "since", "share") else {}
    shown = sort_statuses(matching, query.order, now, compared, outdated)[page.first - 1 : page.last]
    counts = Counter(health.values())
    by_state = ", ".join(f"{counts[state]} {state.label}" for state in Health if counts[state])
    rows_now = (status.report for status in statuses if status.report is not None and status.operator not in outdated)
    blocked = sum(group.count for row in rows_now for group in row.verdict.blocked)
    link = (". ", Span(f"Blocked Ray objects: {blocked:,}", href=url_for("pages.objects"))) if blocked else ()
    summary = Paragraph((f"{len(statuses)} in total: {by_state or 'none has been analysed yet'}", *link))
    is_part = shown and (page.count > 1 or len(matching) < len(statuses))
    counted = Paragraph(_count(page, len(matching), len(statuses)) if is_part else "", is_note=True)
    parts = [Html(_search(query)), counted, *_content(query, rows.render(shown, outdated)), Html(_pages(query, page))]
    title = "Worst first" if query.order == Order() else f"By {query.order.column.head}"
    sections = [Section(title, parts, "operators")]
    if query.text:  # first if no operator matches
        sections.insert(len(shown), Section("Ray objects", list(list_matches(service, query.text)), "objects"))
    sections += _list_unwatched(service, query.text)

    def data() -> Mapping[str, object]:
        totals = {"count": len(statuses), "fitting": len(matching), "page": page.number, "pages": page.count}
        return {**totals, "operators": make_status_list(service, shown)}

    return View(title="Operators", headline=Headline("Operators", blocks=[summary]), sections=sections, data=data)


def _list_unwatched(service: Service, text: str) -> list[Section]:
    """Return links to the history of the operators that were removed or renamed, if any has the text in its name."""
    names = (status.operator for status in service.store.statuses() if not service.is_watched(status.operator))
    matching = [name for name in names if text.casefold() in name.casefold()]
    links = [Paragraph(Span(name, href=url_for("pages.operator", name=name))) for name in matching[:_ROWS]]
    more = Paragraph(f"The filter finds {len(matching) - _ROWS} more." if matching[_ROWS:] else "", is_note=True)
    return [Section("No longer watched", [*links, more], "unwatched")] if links else []


def _content(query: _FleetQuery, rows: Sequence[Row]) -> list[Block]:
    if rows:
        heads = [Span(column.head, href=query.address(sort=query.order.get_next(column))) for column in COLUMNS]
        order = COLUMNS.index(query.order.column), "descending" if query.order.is_descending else "ascending"
        table = Table("Operators", heads, rows, numbers=(4, 6), sorted_by=order, style="operators")
        return [table, Paragraph(_MEANING, is_note=True)]
    if query.text or query.severity:
        return [Paragraph("No operator matches the filter.", style="empty")]
    text = "No operator has been analysed yet. The first reports take about a minute; the page Data shows the progress."
    return [Paragraph(text, style="empty")]


def _count(page: Page, matching: int, total: int) -> str:
    """Describe which rows are shown."""
    which = f"{page.first} to {page.last} of {matching}" if page.count > 1 else f"{matching}"
    return f"{which}{f' matching, {total} in total' if matching < total else ''}"


def _pages(query: _FleetQuery, page: Page) -> str:
    """Return links to the other pages of the list."""
    if page.count == 1:
        return ""
    links = [
        render_link(
            f"{number}", query.address(page=f"{number}" if number > 1 else ""), is_current=number == page.number
        )
        for number in range(1, page.count + 1)
    ]
    return render_choice("Pages of operators", links)


def _search(query: _FleetQuery) -> Markup:
    options = {"": "any", **{_FILTERS[state]: state.label for state in Health}}
    return element(
        "form",
        element(
            "label", "operator, finding or Ray object", element("input", type="search", name="q", value=query.text)
        ),
        render_select("platform", "severity", options, query.severity),
        element("input", type="hidden", name="sort", value=query.sort) if query.sort else None,
        element("button", "Filter"),
        class_="search",
        role="search",
        method="get",
        action=url_for("pages.fleet"),
    )
