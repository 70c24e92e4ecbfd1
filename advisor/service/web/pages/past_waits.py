"""What the record has about a team or one of its objects, which outlasts the objects themselves."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from flask import request, url_for

from advisor.model.harm import Harm
from advisor.model.incident import Request
from advisor.model.reason import ObjectId
from advisor.report.document_model import Headline, Paragraph, Row, Section, Span, Table
from advisor.service.record.follower import MAX_NAMED_REQUESTS
from advisor.service.record.values import RecordedIncident
from advisor.service.state.service_state import Service
from advisor.service.web.objects import object_page
from advisor.service.web.objects.queries import KnownObjects, ObjectQuery
from advisor.service.web.page_layout import View
from advisor.service.web.pages.operator.incidents import (
    REQUEST_HEADS,
    list_team_incidents,
    make_incident_list,
    make_request_rows,
)
from advisor.service.web.pages.parts.harms import list_harm_sections

_MAX_INCIDENTS: Final = 5
_MAX_REQUESTS: Final = 20
"""Of a team or a part of a name. An object's own name gives all of its requests."""
_WHAT_IS_KEPT: Final = (
    f"The record names the {MAX_NAMED_REQUESTS} longest waits of each incident that a watcher has measured. It keeps "
    "no other wait by name, and neither the status nor the Events of a deleted object."
)


class _PastWait(NamedTuple):
    """A late request, and its incident."""

    recorded: RecordedIncident
    late: Request


class _Found(NamedTuple):
    """What the incidents have about some objects, the newest incident first."""

    waits: Sequence[_PastWait]
    harms: Sequence[Harm]

    @property
    def subjects(self) -> list[str]:
        """The object of each wait and each harm."""
        return [*(wait.late.subject for wait in self.waits), *(harm.subject for harm in self.harms)]

    def select_named(self, name: str) -> "_Found":
        """Return the part about the objects that have exactly this name, in any way to write it."""
        waits = [wait for wait in self.waits if name in _list_names(wait.late.subject)]
        return _Found(waits, [harm for harm in self.harms if name in _list_names(harm.subject)])

    def list_sections(self, limit: int | None = None) -> Iterator[Section]:
        """Yield the harms and the waits, of each at most ``limit``."""
        yield from list_harm_sections(self.harms[:limit])
        yield _make_request_section(self.waits[:limit], len(self.waits))


def list_sections(service: Service, query: ObjectQuery) -> Iterator[Section]:
    """Yield the late requests that match a search, and a team's incidents if the search is for its namespace."""
    text = query.text.casefold()
    namespace = text.removesuffix("/") or query.filters.get("namespace", "")
    if not namespace:
        return
    operator = query.filters.get("operator")
    incidents = list_team_incidents(service, operator, namespace)
    if incidents:
        yield from _list_team_sections(service, query, namespace, incidents)
    elif text:
        found = _search(service, query)
        named = found.select_named(text)
        yield from named.list_sections() if named.subjects else found.list_sections(_MAX_REQUESTS)


def make_object_view(service: Service, key: str) -> View:
    """Return the page of an object; of one that is gone, what the record has."""
    operator = request.args.get("operator", "")
    if KnownObjects.read(service).objects.find(key, operator):
        return object_page.make_view(service, key)
    query = ObjectQuery(key, {"operator": operator} if operator else {})
    found = _search(service, query).select_named(key)
    if not found.subjects or key != _list_names(found.subjects[0])[0]:
        return object_page.make_view(service, key)  # says why it is unknown
    headline = Headline(f"{found.subjects[0]} was not there at the last analysis, but its wait is on record")
    waits = [{"incident": wait.recorded.id, "request": wait.late} for wait in found.waits]
    data = {"objects": [], "late_requests": waits, "harms": found.harms}
    return View(title=key, headline=headline, sections=list(found.list_sections()), data=data, operator=operator)


def _search(service: Service, query: ObjectQuery) -> _Found:
    parts = query.text.casefold().replace("/", " ").split()
    waits, harms = list[_PastWait](), list[Harm]()
    for recorded, details in service.store.record.search_details(query.filters.get("operator"), parts):
        waits += (_PastWait(recorded, late) for late in details.requests if _matches(late.subject, query))
        harms += (harm for harm in details.harms if _matches(harm.subject, query))
    return _Found(waits, harms)


def _split_subject(subject: str) -> ObjectId:
    kind, _, path = subject.casefold().partition(" ")
    namespace, _, name = path.partition("/")
    return ObjectId(kind, namespace, name)


def _list_names(subject: str) -> tuple[str, ...]:
    """Return the ways to write an object: as in the address of its page, as kubectl does, and the shorter ones."""
    kind, namespace, name = _split_subject(subject)
    return f"{namespace}/{kind}/{name}", f"{kind}/{name}", f"{namespace}/{name}", name


def _matches(subject: str, query: ObjectQuery) -> bool:
    """Whether an object has all words of a query, and its namespace and kind."""
    kind, namespace, _ = _split_subject(subject)
    if query.filters.get("namespace", namespace) != namespace or query.filters.get("kind", kind) != kind:
        return False
    names = " ".join(_list_names(subject))
    return all(word in names for word in query.text.casefold().split())


def _list_team_sections(
    service: Service, query: ObjectQuery, namespace: str, incidents: Sequence[RecordedIncident]
) -> Iterator[Section]:
    """Yield the latest incidents of a team, and its longest waits in those."""
    operator = query.filters.get("operator")
    # A link from an incident names it, so that later incidents do not displace it.
    linked = request.args.get("incident", "")
    shown = sorted(incidents, key=lambda recorded: f"{recorded.id}" != linked)[:_MAX_INCIDENTS]
    address = url_for("pages.incidents", operator=operator, namespace=namespace)
    more = Paragraph(Span(f"All {len(incidents):,} on record", href=address), is_note=True)
    listed = make_incident_list(shown, has_operators=operator is None)
    yield Section(f"Incidents in which {namespace} waited", [listed, more], "incidents")

    waits = [
        _PastWait(recorded, late)
        for recorded in shown
        for late in service.store.record.get_details(recorded.id).requests
        if f" {namespace}/" in late.subject
    ]
    yield _make_request_section(waits[:_MAX_REQUESTS], sum(recorded.teams[namespace] for recorded in incidents))


def _make_request_section(waits: Sequence[_PastWait], total: int) -> Section:
    if not waits:
        return Section("Late requests", [Paragraph(f"None is on record. {_WHAT_IS_KEPT}", is_note=True)], "requests")
    rows: list[Row] = []
    for recorded, late in waits:
        link = Span(f"{recorded.id}", href=url_for("pages.incident", number=recorded.id))
        rows += ((*row, link) for row in make_request_rows(recorded, [late]))
    note = _WHAT_IS_KEPT
    if total > len(rows):
        note = f"{len(rows):,} of {total:,}: the longest of the latest incidents. Search for a name to find another."
    table = Table("Late requests", (*REQUEST_HEADS, "incident"), rows, (4,))
    return Section("Late requests", [table, Paragraph(note, is_note=True)], "requests")
