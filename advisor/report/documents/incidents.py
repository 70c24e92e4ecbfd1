"""A table of incidents, for reports and the service's pages."""

from collections.abc import Iterable
from typing import Final

from advisor.model.formatting import format_age, format_instant
from advisor.model.incident import Incident
from advisor.report.document_model import Row, Span, Table
from advisor.report.report_wording import format_utc
from advisor.report.summary.incident_wording import describe_main_causes, format_delay, name_holders, name_late_kinds

_HEADS: Final = ("begin", "length", "late requests", "usual delay", "longest", "cause")


def make_incident_table(incidents: Iterable[Incident]) -> Table:
    """Build a row for each incident."""
    return Table("Incidents", _HEADS, [_make_row(incident) for incident in incidents], (1, 3, 4))


def _make_row(incident: Incident) -> Row:
    cause = describe_main_causes(incident) + (f": {name_holders(incident)}" if incident.holders else "")
    is_exact = incident.high_seconds is None and not incident.is_lower_bound
    return (
        Span(f"{format_utc(incident.since)} UTC", instant=format_instant(incident.since)),
        "ongoing" if incident.until is None else format_age(incident.until - incident.since),
        name_late_kinds(incident) or ("not counted" if incident.has_late_requests else "none"),
        format_delay(incident),
        ("" if is_exact else "at least ") + format_age(incident.longest_seconds),
        cause,
    )
