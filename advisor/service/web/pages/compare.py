"""Page that compares two reports, of one operator or two."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Final, NamedTuple

from flask import abort, request, url_for

from advisor.analysis.comparing.comparison import compare_reports
from advisor.report.document_model import (
    Block,
    Headline,
    Html,
    Paragraph,
    Region,
    Section,
    Span,
)
from advisor.report.documents.comparison import make_comparison_document
from advisor.report.rendering.markup import Markup, element
from advisor.report.report_wording import format_utc
from advisor.service.state.service_state import Service
from advisor.service.store.errors import StoreReadError
from advisor.service.store.records import ReportRow
from advisor.service.store.retention import DAY, HOUR
from advisor.service.web.json_values import make_report_values
from advisor.service.web.page_layout import View, render_select
from advisor.service.web.pages.components import make_report_link
from advisor.service.web.request_args import find_report_before, get_report_or_abort, load_report

_SPANS: Final = ((HOUR, "an hour ago"), (DAY, "a day ago"), (7 * DAY, "a week ago"))
_NEWEST_REPORTS: Final = 12
"""The list has all of the newest reports, and one per hour or day of the older ones."""
_ABOUT: Final = "Better means that the second report has better figures than the first, allowing for its load."


def earlier_links(service: Service, newest: ReportRow) -> list[Span]:
    """Link comparisons with the reports an hour, a day and a week ago."""
    earlier = [(find_report_before(service.store, newest, span), text) for span, text in _SPANS]
    return [
        Span(text, href=url_for("pages.compare", a=row.id, b=newest.id)) for row, text in earlier if row is not None
    ]


class _Side(NamedTuple):
    """One side of the comparison; `row` is None without a report."""

    operator: str
    row: ReportRow | None


def make_view(service: Service) -> View:
    """Return the form, and the comparison of the chosen reports."""
    names = [status.operator for status in service.store.statuses() if status.report is not None]
    about = Headline("Compare", blocks=[Paragraph(_ABOUT)])
    if not names:
        text = "No operator has been analysed yet. The first reports take about a minute."
        sections = [Section("Choose", [Paragraph(text, style="empty")], "choose")]
        return View(title="Compare", headline=about, sections=sections, data={"reports": [], "comparison": None})
    sides = _sides(service, names)
    form = Html(_form(service, names, sides))
    first, second = (side.row for side in sides)
    data: dict[str, object] = {
        "reports": [make_report_values(report) for report in (first, second) if report is not None],
        "comparison": None,
    }
    text = "This operator has only one report. Choose another operator, or wait for the next report."
    reports = None
    if first is not None and second is not None and first.id != second.id:
        try:
            reports = load_report(service, first), load_report(service, second)
        except StoreReadError as error:
            text = f"A report cannot be read: {error}. Choose another one."
    if first is None or second is None or reports is None:
        sections = [Section("Nothing to compare", [Paragraph(text, style="empty")], "none")]
        return View(title="Compare", headline=about, above=[form], sections=sections, data=data)
    comparison = compare_reports(*reports, service.change_rules().comparison)
    titles = Region("Compared reports", list(_titles(first, second)))
    document = make_comparison_document(comparison)
    return View(
        title=f"{first.operator} at {format_utc(first.time)} and {second.operator} at {format_utc(second.time)}",
        headline=document.headline,
        above=[form, titles],
        sections=document.sections,
        skip="Skip to the reasons",
        data=data | {"comparison": comparison},
        operator=first.operator if first.operator == second.operator else "",
    )


def _titles(first: ReportRow, second: ReportRow) -> Iterator[Block]:
    for name, row in (("Before: ", first), ("After: ", second)):
        operator = Span(row.operator, href=url_for("pages.operator", name=row.operator))
        report = make_report_link(row)
        yield Paragraph((name, operator, ", report of ", report), style="source")
    swapped = url_for("pages.compare", a=second.id, b=first.id)
    yield Paragraph(Span("Swap before and after", href=swapped), style="source")


def _sides(service: Service, names: Sequence[str]) -> tuple[_Side, _Side]:
    """Return the requested reports; by default an operator's latest ones."""
    texts = {name: request.args.get(name, "") for name in ("a", "b")}
    given = [get_report_or_abort(service.store, name, text) if text else None for name, text in texts.items()]
    operators = [_operator(names, parameter, row) for parameter, row in zip(("from", "to"), given, strict=True)]
    if request.args.get("to") is None and given[1] is None:
        operators[1] = operators[0]
    second = _choose(service, operators[1], given[1])
    first = _choose(service, operators[0], given[0])
    if first.row is not None and second.row is not None and first.row.id == second.row.id:
        first = _Side(first.operator, _find_earlier_report(service, first.row))
    return first, second


def _operator(names: Sequence[str], parameter: str, row: ReportRow | None) -> str:
    name = request.args.get(parameter)
    if name is None:
        return names[0] if row is None else row.operator
    if name not in names:
        abort(HTTPStatus.NOT_FOUND, f"there is no report of the operator {name!r}")
    return name


def _choose(service: Service, operator: str, row: ReportRow | None) -> _Side:
    """Return the given report if it is the operator's, otherwise the newest."""
    if row is not None and row.operator == operator:
        return _Side(operator, row)
    return _Side(operator, service.store.latest(operator))


def _find_earlier_report(service: Service, row: ReportRow) -> ReportRow | None:
    """Return the report from an hour before, otherwise the oldest stored one before it."""
    hour_before = find_report_before(service.store, row, HOUR)
    if hour_before is not None:
        return hour_before
    earlier = [number for number, _ in service.store.report_times(row.operator) if number < row.id]
    with suppress(StoreReadError):
        return service.store.row(earlier[-1]) if earlier else None
    return None


def _form(service: Service, names: Sequence[str], sides: Sequence[_Side]) -> Markup:
    fields = []
    for side, operator, report, word in zip(sides, ("from", "to"), ("a", "b"), ("before", "after"), strict=True):
        chosen = None if side.row is None else side.row.id
        times = _select_times(service.store.report_times(side.operator), chosen)
        reports = {"": "newest", **{f"{number}": f"{format_utc(time)} UTC" for number, time in times}}
        fields += [
            render_select(f"{word}: operator", operator, {name: name for name in names}, side.operator),
            render_select(f"{word}: report", report, reports, f"{chosen}"),
        ]
    note = element("p", "To list the reports of another operator, choose it and press Compare.", class_="about")
    button = element("button", "Compare")
    return element(
        "form",
        *fields,
        button,
        note,
        class_="search",
        method="get",
        action=url_for("pages.compare"),
        aria_label="Reports to compare",
    )


def _select_times(times: Sequence[tuple[int, float]], chosen: int | None) -> Iterator[tuple[int, float]]:
    """Yield the newest reports, fewer of the older ones, and the chosen one."""
    taken: set[tuple[float, int]] = set()
    for index, (number, time) in enumerate(times):
        step = HOUR if times[0][1] - time < DAY else DAY
        slot = (step, int(time // step))
        if index < _NEWEST_REPORTS or slot not in taken or number == chosen:
            taken.add(slot)
            yield number, time
