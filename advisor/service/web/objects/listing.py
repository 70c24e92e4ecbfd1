"""The page ``/objects``: a box for a name or a paste, filters, and the objects that match."""

from collections.abc import Callable, Iterator, Sequence
from datetime import datetime
from operator import attrgetter
from typing import Final

from flask import Response, g, request, url_for

from advisor.analysis.whatif.runner import BusyError
from advisor.errors import AdvisorError
from advisor.model.chain import ChainState
from advisor.model.formatting import UNKNOWN, format_age, format_names
from advisor.model.reason import RAY_KINDS
from advisor.report.document_model import Block, Headline, Html, Line, Paragraph, Row, Section, Span, Table
from advisor.report.documents.chain import describe_outcome
from advisor.report.documents.report import make_report_document
from advisor.report.rendering.markup import Markup, element
from advisor.service.state.object_index import FILTERS, NO_REASON, AllObjects, ListedObject
from advisor.service.state.paste_runner import MAX_PASTE_BYTES
from advisor.service.state.service_state import Service
from advisor.service.web.objects.object_page import make_state_badge
from advisor.service.web.objects.queries import (
    MAX_SEARCH_LENGTH,
    KnownObjects,
    ObjectQuery,
    allow_paste,
    get_object_address,
    get_refusal_status,
)
from advisor.service.web.page_layout import View, is_export, redirect_to, render_select, render_view
from advisor.service.web.request_args import get_page, make_pager
from advisor.service.web.whatif_requests import make_refusal

_ROWS: Final = 50
_FEW_ROWS: Final = 5
_MIN_GROUP: Final = 5
"""This many objects with the same problem share a row."""
_MAX_OPTIONS: Final = 100
"""Values that a filter offers, those with most objects; the search finds the others."""
_LABELS: Final = {"kind": {kind.lower(): kind for kind in RAY_KINDS}, "reason": {NO_REASON: "none is stated"}}
_GAPS: Final = {
    "without_objects": "Objects are not known for {}: a source with metrics alone has none. A watcher provides them.",
    "incomplete": "Until the next analysis, only the oldest objects that are not ready are known for {}.",
    "outdated": "The data of {} are out of date; the page Data says why.",
}
_ListMore = Callable[[Service, ObjectQuery], Iterator[Section]]
"""Yields further sections about a query."""


def answer(service: Service, list_more: _ListMore) -> Response:
    """Show the list; a POST is a search or a paste."""
    return _handle_post(service) if request.method == "POST" else render_view(_make_list_view(service, list_more))


def list_matches(service: Service, text: str) -> Iterator[Block]:
    """Yield the first objects that match a search on another page, with a link to all."""
    known = KnownObjects.read(service)
    query = ObjectQuery(text[:MAX_SEARCH_LENGTH], {})
    rows = known.objects.search(query.text, query.filters)
    yield _make_table(known, [[row] for row in rows[:_FEW_ROWS]])
    if len(rows) > _FEW_ROWS:
        yield Paragraph(Span(f"All {len(rows):,} objects", href=query.get_address()))


def _make_list_view(service: Service, list_more: _ListMore) -> View:
    query, known = ObjectQuery.parse(request.args), KnownObjects.read(service)
    rows = known.objects.search(query.text, query.filters)
    names_each_object = bool(query.text) or "reason" in query.filters or is_export()
    groups = [[row] for row in rows] if names_each_object else _group_equal_problems(rows)
    page = get_page(len(groups), _ROWS)
    shown = groups[page.first - 1 : page.last]
    is_filtered = bool(query.text or query.filters)
    content: list[Block] = [_make_table(known, shown)]
    if not rows:
        nothing = "No object matches among those that were there at the last analysis."
        content = [Paragraph(nothing if is_filtered else "None is known.", style="empty")]
    content.append(make_pager(page, len(groups), lambda number: query.get_address(page=number)))
    title = f"{len(rows):,} matching" if is_filtered else "Not ready"
    sections = [
        _make_box(known.objects, query),
        Section(title, content, "objects"),
        *list_more(service, query),
    ]

    def data() -> dict[str, object]:
        totals = {"count": len(rows), "page": page.number, "pages": page.count}
        return {**totals, "objects": known.make_values([row for group in shown for row in group]), **known.list_gaps()}

    headline = Headline("Objects", blocks=list(_summarise(known)))
    operator = query.filters.get("operator", "")
    operator = operator if operator in known.objects.lists else ""
    return View(title="Objects", headline=headline, sections=sections, data=data, operator=operator)


def _summarise(known: KnownObjects) -> Iterator[Block]:
    """Yield how many objects are not ready, and of which operators that is not known."""
    objects = known.objects
    if not objects.lists:
        yield Paragraph("No operator has been analysed yet. The first reports take about a minute.")
    elif any(listed.has_source for listed in objects.lists.values()):
        counts = objects.counts["state"]
        states = ", ".join(f"{counts[state]:,} {state}" for state in ChainState if counts[state])
        is_complete = all(listed.is_complete for listed in objects.lists.values())
        count = (
            f"{len(objects.pending):,} of {len(objects.rows):,}"
            if is_complete
            else f"at least {len(objects.pending):,}"
        )
        yield Paragraph(f"Ray objects that are not ready: {count}{f' ({states})' if states else ''}.")
    for gap, operators in known.list_gaps().items():
        if operators:
            yield Paragraph(
                _GAPS[gap].format(format_names(operators, _FEW_ROWS)),
                style="about" if gap == "without_objects" else "stale",
            )


def _group_equal_problems(rows: Sequence[ListedObject]) -> list[list[ListedObject]]:
    """Join the objects with a stated reason that no filter tells apart. A group takes the place of its oldest."""
    get_problem = attrgetter(*FILTERS)
    by_problem: dict[tuple[str, ...], list[ListedObject]] = {}
    for row in rows:
        by_problem.setdefault(get_problem(row), []).append(row)
    groups = []
    for row in rows:
        equal = by_problem[get_problem(row)]
        if row.reason == NO_REASON or len(equal) < _MIN_GROUP:
            groups.append([row])
        elif row is equal[0]:
            groups.append(equal)
    return groups


def _make_table(known: KnownObjects, groups: Sequence[Sequence[ListedObject]]) -> Table:
    has_operators = len(known.objects.counts["operator"].keys() | {group[0].operator for group in groups}) > 1
    heads = ("object", "state", "why", "age", "operator")[: None if has_operators else -1]
    cells = [_make_row(group, is_outdated=group[0].operator in known.outdated)[: len(heads)] for group in groups]
    return Table("Objects", heads, cells, numbers=(3,), style="objects")


def _name_objects(group: Sequence[ListedObject]) -> Line:
    """Link to the first object of a group, and to the list of all."""
    first, chain = group[0], group[0].chain
    link = Span(f"{chain.namespace}/{chain.name}", "name", href=get_object_address(first))
    named = (link, " ", Span(chain.kind, "note"))
    if len(group) == 1:
        return named
    query = ObjectQuery("", {name: getattr(first, name) for name in FILTERS})
    return (*named, " ", Span(f"and {len(group) - 1:,} more", "word", href=query.get_address()))


def _make_row(group: Sequence[ListedObject], *, is_outdated: bool) -> Row:
    row = group[0]
    chain = row.chain
    reason = "" if row.reason == NO_REASON else row.reason
    return (
        _name_objects(group),
        make_state_badge(chain, is_outdated=is_outdated),
        (describe_outcome(chain), " ", Span(reason, "note")),
        format_age(row.time - datetime.fromisoformat(chain.created).timestamp()) if chain.created else UNKNOWN,
        Span(row.operator, "name"),
    )


def _make_box(objects: AllObjects | None, query: ObjectQuery) -> Section:
    """Return the form. It is posted, so that a paste is in no URL and no proxy's log."""
    # A browser drops the first line break of a text area.
    box = element("textarea", f"\n{query.text}", name="q", rows=2, spellcheck="false", autocapitalize="off")
    about = f"A name, or a paste of kubectl's output or log lines (up to {MAX_PASTE_BYTES // 1000} kB, not stored)"
    filters = [] if objects is None else [_make_filter(objects, name, query.filters.get(name, "")) for name in FILTERS]
    form = element(
        "form",
        element("label", about, box, class_="box"),
        *filters,
        element("button", "Search or analyse", class_="primary"),
        class_="search",
        role="search",
        method="post",
        enctype="multipart/form-data",
        action=url_for("pages.objects"),
    )
    return Section("Find", [Html(form)], "find")


def _make_filter(objects: AllObjects, name: str, chosen: str) -> Markup | None:
    """Return the choice of one filter, with the number of objects that are not ready; None if there is no choice."""
    counts, labels = objects.counts[name], _LABELS.get(name, {})
    values = {value for value, _ in counts.most_common(_MAX_OPTIONS)} | {chosen} - {""}
    if not values or (name in ("state", "operator") and len(values) == 1 and not chosen):
        return None
    options = {value: f"{labels.get(value, value)} ({counts[value]:,})" for value in sorted(values)}
    return render_select(name, name, {"": "any", **options}, chosen)


def _handle_post(service: Service) -> Response:
    """Redirect to a search if the box has a word, or one short line that objects match; else analyse it as a paste."""
    allow_paste()
    text = request.form.get("q", "").replace("\r\n", "\n")
    line = text.strip()
    if len(line) <= MAX_SEARCH_LENGTH and "\n" not in line:
        query = ObjectQuery.parse(request.form)
        if len(line.split()) <= 1 or KnownObjects.read(service).objects.search(line, {}):
            return redirect_to(query.get_address())
    response = _answer_paste(service, text)
    response.headers["Cache-Control"] = "no-store"
    return response


def _answer_paste(service: Service, text: str) -> Response:
    box = _make_box(None, ObjectQuery(text, {}))
    try:
        document = make_report_document(service.pastes.analyse(g.reader, text, service.options()))
    except BusyError as error:
        return make_refusal(error)
    except AdvisorError as error:
        headline = Headline("No answer for this text", blocks=[Paragraph(f"{error}.", role="alert")])
        return render_view(View(title="Paste", headline=headline, sections=[box], status=get_refusal_status(error)))
    first, *others = document.sections
    return render_view(View(title="Paste", headline=document.headline, sections=[first, box, *others]))
