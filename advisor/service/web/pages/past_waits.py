"""What the record has about a team or one of its objects, which outlasts the objects themselves."""

from collections.abc import Iterator
from typing import Final

from flask import request, url_for

from advisor.report.document_model import Paragraph, Row, Section, Span, Table
from advisor.service.state.service_state import Service
from advisor.service.web.objects.queries import ObjectQuery
from advisor.service.web.pages.operator.incidents import (
    REQUEST_HEADS,
    list_team_incidents,
    make_incident_list,
    make_request_rows,
)

_MAX_INCIDENTS: Final = 5
_MAX_REQUESTS: Final = 20


def list_sections(service: Service, query: ObjectQuery) -> Iterator[Section]:
    """Yield late requests and incidents, if the query is a team's namespace or an object's ``namespace/name``."""
    namespace, _, name = query.text.partition("/") if query.text else (query.filters.get("namespace", ""), "", "")
    if not namespace:
        return
    operator = query.filters.get("operator")
    incidents = list_team_incidents(service, operator, namespace)
    # A link from an incident names it, so that later incidents do not displace it.
    linked = request.args.get("incident", "")
    shown = sorted(incidents, key=lambda recorded: f"{recorded.id}" != linked)[:_MAX_INCIDENTS]
    rows: list[Row] = []
    for recorded in shown:
        requests = service.store.record.get_details(recorded.id).requests
        of_team = (late for late in requests if f" {namespace}/" in late.subject)
        wanted = [late for late in of_team if not name or late.subject.endswith(f"/{name}")]
        link = Span(f"{recorded.id}", href=url_for("pages.incident", number=recorded.id))
        rows += ((*row, link) for row in make_request_rows(recorded, wanted[: _MAX_REQUESTS - len(rows)]))
    if shown and not name:
        address = url_for("pages.incidents", operator=operator, namespace=namespace)
        more = Paragraph(Span(f"All {len(incidents):,} on record", href=address), is_note=True)
        listed = make_incident_list(shown, has_operators=operator is None)
        yield Section(f"Incidents in which {namespace} waited", [listed, more], "incidents")
    if rows:
        total = sum(recorded.teams[namespace] for recorded in incidents)
        note = "" if name or total <= len(rows) else f"{len(rows):,} of {total:,}: the longest of the latest incidents."
        table = Table("Late requests", (*REQUEST_HEADS, "incident"), rows, (4,))
        yield Section("Late requests", [table, Paragraph(note, is_note=True)], "requests")
