"""Request arguments of pages and API; invalid ones abort the request."""

from collections.abc import Callable
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final, NamedTuple, NoReturn

from flask import abort, request

from advisor.model.report import Report
from advisor.report.document_model import Paragraph, Span
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus, ReportRow
from advisor.service.store.retention import DAY, HOUR
from advisor.service.store.store import Store


class TimeRange(NamedTuple):
    """Time range of a history: its name in the URL, its length, and its words after "the"."""

    name: str
    seconds: float
    words: str


TIME_RANGES: Final = {
    span.name: span
    for span in (
        TimeRange("1h", HOUR, "last hour"),
        TimeRange("6h", 6 * HOUR, "last 6 hours"),
        TimeRange("24h", DAY, "last 24 hours"),
        TimeRange("7d", 7 * DAY, "last 7 days"),
        TimeRange("14d", 14 * DAY, "last 14 days"),
    )
}


def get_status_or_404(service: Service, operator: str) -> OperatorStatus:
    """Return an operator's stored status, or abort with 404."""
    return service.store.status(operator) or abort_unknown_operator(operator)


def get_status_or_empty(service: Service, operator: str) -> OperatorStatus:
    """Return an operator's status, which is empty before its first analysis; abort with 404 if it is unknown."""
    status = service.store.status(operator)
    if status is None:
        abort_if_unknown(service, operator)
    return status or OperatorStatus(operator, None, None)


def get_time_range(default: str = "1h") -> TimeRange:
    """Return the requested time range."""
    window = request.args.get("window", default)
    if window not in TIME_RANGES:
        abort(HTTPStatus.BAD_REQUEST, f"window must be one of {', '.join(TIME_RANGES)}, not {window!r}")
    return TIME_RANGES[window]


def abort_if_unknown(service: Service, operator: str) -> None:
    """Abort the request if an operator is neither stored nor watched."""
    if operator not in service.store.operators() and all(target.name != operator for target in service.targets()):
        abort_unknown_operator(operator)


def abort_unknown_operator(name: str) -> NoReturn:
    """Abort the request because the operator is unknown."""
    abort(HTTPStatus.NOT_FOUND, f"the operator {name!r} is unknown; the page Operators lists all")


def abort_unknown_report(number: int | str) -> NoReturn:
    """Abort the request because the report is not stored."""
    abort(HTTPStatus.NOT_FOUND, f"report {number} is not stored (any more)")


def abort_unknown_run() -> NoReturn:
    """Abort the request because the what-if run is not stored."""
    abort(HTTPStatus.NOT_FOUND, "this what-if run is not stored any more; start it again")


_LATE_RATIO: Final = 0.5
"""Tolerance: the report "an hour ago" may be up to 1.5 hours old."""
MAX_DIGITS: Final = 18
"""Longest ID that surely fits SQLite's integers."""
_MAX_PAGE_DIGITS: Final = 7


def parse_number(parameter: str, text: str, max_digits: int = MAX_DIGITS) -> int:
    """Return the whole number that a parameter holds."""
    if not text.isascii() or not text.isdigit() or len(text) > max_digits:
        abort(HTTPStatus.BAD_REQUEST, f"{parameter} must be a whole number, not {text!r:.40}")
    return int(text)


def get_report_or_abort(store: Store, parameter: str, text: str) -> ReportRow:
    """Return the report whose ID a parameter holds."""
    return store.row(parse_number(parameter, text)) or abort_unknown_report(text)


def load_report(service: Service, row: ReportRow) -> Report:
    """Load a whole report, or abort with 404."""
    return service.report(row) or abort_unknown_report(row.id)


def find_report_before(store: Store, newest: ReportRow, seconds: float) -> ReportRow | None:
    """Return the report from about `seconds` before another one."""
    until = newest.time - seconds
    since = until - _LATE_RATIO * seconds
    rows = store.reports(newest.operator, since=since, until=until, before_id=newest.id, limit=1)
    return rows[0] if rows else None


@dataclass(frozen=True, slots=True)
class Page:
    """One page of a list: its number, and its first and last row, counted from 1."""

    number: int
    count: int
    first: int
    last: int


def get_page(count: int, size: int) -> Page:
    """Return the requested page of a list, or the last one."""
    pages = max(1, -(-count // size))
    requested = parse_number("page", request.args.get("page", "1"), _MAX_PAGE_DIGITS)
    number = min(max(1, requested), pages)
    first = (number - 1) * size
    return Page(number, pages, first + 1, min(count, first + size))


def make_pager(page: Page, count: int, locate: Callable[[int], str]) -> Paragraph:
    """Say which of `count` rows a page has, with links to its neighbours; nothing if it is the only one."""
    others = (("previous", page.number - 1), ("next", page.number + 1))
    links = [Span(word, href=locate(number)) for word, number in others if 1 <= number <= page.count]
    parts = (part for link in links for part in (" \N{MIDDLE DOT} ", link))
    return Paragraph((f"{page.first:,} to {page.last:,} of {count:,}", *parts) if links else "")
