"""Takes over the incidents that earlier releases kept in their reports, also those of a time after a rollback."""

import sqlite3
from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from advisor.model.incident import Incident
from advisor.service.record.values import RecordedIncident
from advisor.service.store.connections import Connections
from advisor.service.store.recorded.tables import Record
from advisor.sources.text.json_text import decode_json


class _Verdict(msgspec.Struct):
    incidents: tuple[Incident, ...] = ()


def mark_recorded(connection: sqlite3.Connection, report_id: int) -> None:
    """Note that the reports up to this one have no incident for the record."""
    connection.execute("INSERT OR REPLACE INTO recorded_reports VALUES (1, ?)", (report_id,))


def import_incidents(history: Connections, writable: Connections, record: Record) -> None:
    """Add the incidents of the reports that no record has seen; ``writable`` has the tables of ``record``."""
    with writable.write(durable=False) as target, history.read() as source:
        (last_id,) = target.execute("SELECT coalesce(max(last_id), 0) FROM recorded_reports").fetchone()
        (newest_id,) = source.execute("SELECT coalesce(max(id), 0) FROM reports").fetchone()
        if newest_id <= last_id:
            return
        (last_incident_id,) = target.execute("SELECT coalesce(max(id), 0) FROM incidents").fetchone()
        for operator_id, operator in source.execute("SELECT id, name FROM operators").fetchall():
            query = "SELECT CAST(verdict AS BLOB) FROM reports WHERE operator_id = ? AND id > ? ORDER BY id"
            for incident in _list_incidents(verdict for (verdict,) in source.execute(query, (operator_id, last_id))):
                _add(record, operator, incident, last_incident_id)
        mark_recorded(target, newest_id)


def _list_incidents(verdicts: Iterable[bytes]) -> list[Incident]:
    """Return each incident as the report that saw its end has it; only one of the last report can be ongoing."""
    by_begin, last = dict[float, Incident](), _Verdict()
    for verdict in verdicts:
        last = decode_json(verdict, _Verdict) or last
        for incident in last.incidents:
            known = by_begin.get(incident.since)
            if known is None or known.until is None or incident.last_late > known.last_late:
                by_begin[incident.since] = incident
    return [
        incident if incident in last.incidents else replace(incident, until=incident.until or incident.last_late)
        for _, incident in sorted(by_begin.items())
    ]


def _add(record: Record, operator: str, incident: Incident, last_id: int) -> None:
    """Add an incident, or let it continue or end the one that lasted at a rollback; ids up to ``last_id`` are ours."""
    recorded = RecordedIncident(operator=operator, incident=incident, announced_as=incident.cause)
    for known in record.list_incidents(operator, incident.window):
        if known.id > last_id:
            continue  # an earlier release told its own incidents apart
        if known.incident.until is not None:
            return
        if incident.since <= known.incident.last_late:
            recorded = replace(known, incident=replace(incident, since=known.incident.since))
        else:
            closed = replace(known.incident, until=known.incident.last_late, waiting_count=0)
            record.put_incident(replace(known, incident=closed, is_end_observed=False))
    record.put_incident(recorded.finalise_if_explained())
