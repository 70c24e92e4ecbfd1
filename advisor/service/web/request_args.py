"""Request arguments of pages and API; invalid ones abort the request."""

from dataclasses import dataclass
from http import HTTPStatus
from typing import Final, NoReturn

from flask import abort, request

from advisor.model.report import Report
from advisor.service.state.load_history import DEFAULT_SPAN, SPANS
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus, ReportRow
from advisor.service.store.store import Store


def get_status_or_404(service: Service, operator: str) -> OperatorStatus:
    """Return an operator's stored status, or abort with 404."""
    return service.store.status(operator) or abort_unknown_operator(operator)


def get_time_range() -> str:
    """Return the requested time range, one of `SPANS`."""
    window = request.args.get("window", DEFAULT_SPAN)
    if window not in SPANS:
        abort(HTTPStatus.BAD_REQUEST, f"window must be one of {', '.join(SPANS)}, not {window!r}")
    return window


def abort_unknown_operator(name: str) -> NoReturn:
    """Abort the request because the operator is unknown."""
    abort(HTTPStatus.NOT_FOUND, f"the operator {name!r} is unknown; the page Operators lists all")


def abort_unknown_report(number: int | str) -> NoReturn:
    """Abort the request because the report is not stored."""
    abort(HTTPStatus.NOT_FOUND, f"report {number} is not stored (any more)")


_LATE_RATIO: Final = 0.5
"""Tolerance: the report "an hour ago" may be up to 1.5 hours old."""
MAX_DIGITS: Final = 18
"""Longest ID that surely fits SQLite's integers."""


def get_report_or_abort(store: Store, parameter: str, text: str) -> ReportRow:
    """Return the report whose ID a parameter holds."""
    if not text.isascii() or not text.isdigit() or len(text) > MAX_DIGITS:
        abort(HTTPStatus.BAD_REQUEST, f"{parameter} must be the number of a report, not {text!r:.40}")
    return store.row(int(text)) or abort_unknown_report(text)


def load_reports(service: Service, first: ReportRow, second: ReportRow) -> tuple[Report, Report]:
    """Load two whole reports."""
    return _load_report(service, first), _load_report(service, second)


def _load_report(service: Service, row: ReportRow) -> Report:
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


def get_page(count: int, number: int, size: int) -> Page:
    """Return the page of this number, or the last one."""
    pages = max(1, -(-count // size))
    number = min(max(1, number), pages)
    first = (number - 1) * size
    return Page(number, pages, first + 1, min(count, first + size))


def get_page_number() -> int:
    """Return the requested page of a list."""
    page = request.args.get("page", "1")
    if not page.isascii() or not page.isdigit() or len(page) > len(str(10**6)):
        abort(HTTPStatus.BAD_REQUEST, f"page must be a whole number, not {page!r}")
    return int(page)
