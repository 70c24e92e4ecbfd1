"""The record's tables: incidents, the delay by interval, observed times, and where each follower stands."""

import math
import sqlite3
import zlib
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple, TypeVar

import msgspec
from msgspec.structs import replace

from advisor.delay.measure import Measure
from advisor.delay.outlook import is_calm, make_outlook
from advisor.diagnosis.known_incidents import KnownIncident
from advisor.model.advice import DAY_SECONDS, KEPT_SECONDS, Day
from advisor.model.formatting import format_instant
from advisor.model.incident import Delay, Objective
from advisor.model.report import Report, Timeline
from advisor.model.signal import Window
from advisor.service.record.follower import Entry, Follower, MeasuredIncident, Progress
from advisor.service.record.intervals import (
    MAX_INTERVALS,
    RESOLUTIONS_SECONDS,
    Interval,
    IntervalRow,
    choose_resolution_seconds,
    list_starts,
    make_chart,
    make_history,
    sum_judged,
)
from advisor.service.record.known_requests import KnownRequest
from advisor.service.record.timelines import get_chart_window, join_timelines
from advisor.service.record.values import DelayChart, DelayHistory, IncidentDetails, RecordedIncident
from advisor.service.record.windows import clip_windows, list_gaps
from advisor.service.store import compression
from advisor.service.store.connections import Connections
from advisor.service.store.errors import StoreReadError, UnreadableRows

_PENDING_SECONDS: Final = 120.0
"""A reading and the sample that it finds may each be a minute old, which is no gap."""
_ALWAYS: Final = Window(-math.inf, math.inf)
_PACKED: Final = ("followers", "incident_details")
_MAX_ID: Final = 2**63 - 1
_OVERLAPPING: Final = "FROM incidents WHERE (?1 IS NULL OR operator = ?1) AND since <= ?3 AND coalesce(until, ?3) >= ?2"

_Value = TypeVar("_Value")


class SavedIncident(NamedTuple):
    """An incident after an entry, and whether the record had it before."""

    recorded: RecordedIncident
    is_new: bool


class Record:
    """Reads and writes the record, with the errors of `Store`; unreadable rows are counted and skipped."""

    def __init__(self, connections: Connections, unreadable: UnreadableRows) -> None:
        self._connections = connections
        self._unreadable = unreadable

    def list_incidents(
        self, operator: str | None, window: Window | None = None, *, limit: int = 100, offset: int = 0
    ) -> list[RecordedIncident]:
        """Return the incidents of one operator or all that overlap a window, the newest first; -1 is no limit."""
        window = window or _ALWAYS
        clause = f"{_OVERLAPPING} ORDER BY since DESC LIMIT ?4 OFFSET ?5"
        return self._select(clause, operator, window.start, window.end, limit, min(offset, _MAX_ID))

    def count_incidents(self, operator: str | None, window: Window | None = None) -> int:
        """Return the number of the incidents that `list_incidents` has in all."""
        window = window or _ALWAYS
        with self._connections.read() as connection:
            rows = connection.execute(f"SELECT count(*) {_OVERLAPPING}", (operator, window.start, window.end))
            return int(rows.fetchone()[0])

    def get_incident(self, incident_id: int) -> RecordedIncident | None:
        """Return the incident with an id; None if there is none."""
        return next(iter(self._select("FROM incidents WHERE id = ?", min(incident_id, _MAX_ID))), None)

    def get_ongoing(self, operator: str | None = None) -> dict[str, RecordedIncident]:
        """Return the incidents that last, of one operator or all, by operator."""
        ongoing = self._select("FROM incidents WHERE until IS NULL AND (?1 IS NULL OR operator = ?1)", operator)
        return {recorded.operator: recorded for recorded in ongoing}

    def list_missed(self, operator: str) -> list[RecordedIncident]:
        """Return the incidents that await their summary."""
        clause = "FROM incidents WHERE operator = ? AND instr(CAST(data AS TEXT), '\"awaits_summary\":true')"
        return self._select(clause, operator)

    def get_details(self, incident_id: int) -> IncidentDetails:
        """Return the requests and charts of an incident."""
        recorded = self.get_incident(incident_id)
        if recorded is None:
            return IncidentDetails()
        details = self._read_details(recorded)
        return details if recorded.incident.until is not None else replace(details, delay=self._draw(recorded))

    def search_details(
        self, operator: str | None, words: Sequence[str]
    ) -> Iterator[tuple[RecordedIncident, IncidentDetails]]:
        """Yield the incidents whose stored details have all of some lower-case words anywhere, the newest first.

        Only those are decoded, so that a search for one name can go through the whole record.
        """
        wanted = [word.encode(errors="replace") for word in words]
        for recorded in self.list_incidents(operator, limit=-1):
            row = self._read_details_row(recorded)
            if row is not None and _may_have_words(row[1], wanted):
                yield recorded, self._decode("incident_details", row, IncidentDetails) or IncidentDetails()

    def list_observed(self, operator: str, window: Window = _ALWAYS) -> list[Window]:
        """Return the parts of a window in which an operator's delay was observed."""
        query = "SELECT since, until FROM observed WHERE operator = ? AND until >= ? AND since <= ? ORDER BY since"
        with self._connections.read() as connection:
            rows = connection.execute(query, (operator, window.start, window.end)).fetchall()
        return clip_windows((Window(*row) for row in rows), window.start, window.end)

    def read_delay(self, operator: str, window: Window, objective: Objective) -> DelayHistory:
        """Return the delay in the intervals that a window touches."""
        observed = self.list_observed(operator, Window(window.start, math.inf))
        # Fine intervals are not kept for long, so the age of the window matters as well as its length.
        newest = max((window.end, *(part.end for part in observed)))
        starts = list_starts(window, choose_resolution_seconds(newest - window.start))
        by_start = self._read_intervals(operator, starts)
        gaps = list_gaps(observed, window)
        if observed and gaps and gaps[-1].end == newest and gaps[-1].seconds < _PENDING_SECONDS:
            gaps.pop()  # the time since the last reading
        return make_history(make_chart(starts, by_start, gaps), by_start, objective)

    def read_share(self, operator: str, window: Window, objective: Objective) -> Delay | None:
        """Return the ``delay`` of `read_delay` alone, for a window that ends now."""
        starts = list_starts(window, choose_resolution_seconds(window.seconds))
        return sum_judged(self._read_intervals(operator, starts), objective)[0].make_delay(objective)

    def list_days(self, operator: str, now: float) -> tuple[Day, ...]:
        """Return the share in time of each of the last days in UTC."""
        first = math.floor((now - KEPT_SECONDS) / DAY_SECONDS) * DAY_SECONDS
        hours = self._read_intervals(operator, list_starts(Window(first, now), RESOLUTIONS_SECONDS[-1]))
        days: dict[str, Interval] = {}
        for start, hour in sorted(hours.items()):
            days.setdefault(format_instant(start).partition("T")[0], Interval()).add(hour)
        return tuple(
            Day.from_delay(day, delay)
            for day, total in days.items()
            if (delay := total.make_delay(Objective())) is not None
        )

    def load_follower(self, operator: str, objective: Objective) -> Follower:
        """Return a follower that goes on where the last saved entry ended."""
        with self._connections.read() as connection:
            row = connection.execute("SELECT rowid, data FROM followers WHERE operator = ?", (operator,)).fetchone()
            query = "SELECT number, rowid, data FROM requests WHERE operator = ? ORDER BY number"
            rows = connection.execute(query, (operator,)).fetchall()
        requests = {number: known for number, *data in rows if (known := self._decode("requests", data, KnownRequest))}
        last = self._select(
            "FROM incidents WHERE operator = ? ORDER BY until IS NULL DESC, since DESC LIMIT 1", operator
        )
        progress = self._decode("followers", row, Progress)
        return Follower(operator, objective, progress, requests, last[0].incident if last else None)

    def save(self, entry: Entry) -> list[SavedIncident]:
        """Add an entry in one transaction, and return its incidents as they now stand."""
        operator = entry.operator
        # After a loss of power the follower stands where it stood, and reads the same again.
        with self._connections.write(durable=bool(entry.incidents)) as connection:
            if entry.progress is not None:
                _save_follower(connection, entry)
            for window in entry.observed:
                _add_observed(connection, operator, window)
            for row in entry.intervals:
                self._add_interval(connection, operator, row)
            return [self._save_incident(operator, measured, entry.measure) for measured in entry.incidents]

    def recall(
        self, operator: str, window: Window, unsaved: Sequence[MeasuredIncident] = ()
    ) -> tuple[KnownIncident, ...]:
        """Return the incidents of a time for its analysis, as they will be once an entry's are saved."""
        try:
            stored = self.list_incidents(operator, window, limit=-1)
        except StoreReadError:  # the store has counted it, and an analysis can find them by itself
            stored = []
        by_since = {known.incident.since: KnownIncident(known.incident, known.is_fixed) for known in stored}
        for incident in (measured.incident for measured in unsaved):
            known = by_since.get(incident.since, KnownIncident(incident))
            by_since[incident.since] = known._replace(incident=incident.with_phases(known.incident.phases))
        return tuple(by_since.values())

    def explain(self, operator: str, report: Report) -> None:
        """Give a report's phases and charts to the incidents that are not fixed."""
        reported = {incident.since: incident for incident in report.incidents}
        start = min((report.source.window.start, *reported))
        # An operator that answers no scrape can have an incident after the last sample.
        end = max((report.data_until, *(incident.last_late for incident in report.incidents)))
        for known in self.list_incidents(operator, Window(start, end), limit=-1):
            if not known.is_fixed:
                timeline = join_timelines(self._read_details(known).timeline, report.timeline, known.incident)
                found = reported.get(known.incident.since)
                self.put_incident(
                    (known if found is None else known.take_phases(found)).finalise_if_explained(), timeline
                )

    def put_incident(self, recorded: RecordedIncident, timeline: Timeline | None = None) -> RecordedIncident:
        """Add an incident or replace the one with its id, and return it with that id."""
        incident, data = recorded.incident, msgspec.json.encode(replace(recorded, id=0))
        with self._connections.write() as connection:
            cursor = connection.execute(
                "INSERT OR REPLACE INTO incidents (id, operator, since, until, data) VALUES (?, ?, ?, ?, ?)",
                (recorded.id or None, recorded.operator, incident.since, incident.until, data),
            )
            recorded = replace(recorded, id=cursor.lastrowid or 0)
            if timeline is not None:
                self._write_details(recorded, replace(self._read_details(recorded), timeline=timeline))
        return recorded

    def prune(self, now: float, kept_seconds: float) -> None:
        """Delete what is older than it is kept."""
        oldest = now - kept_seconds
        with self._connections.write(durable=False) as connection:
            for step in RESOLUTIONS_SECONDS:
                border = oldest if step == RESOLUTIONS_SECONDS[-1] else max(oldest, now - MAX_INTERVALS * step)
                connection.execute("DELETE FROM delays WHERE step = ? AND start < ?", (step, border - step))
            connection.execute("DELETE FROM observed WHERE until < ?", (oldest,))
            connection.execute("DELETE FROM incidents WHERE until < ?", (oldest,))
            connection.execute("DELETE FROM incident_details WHERE id NOT IN (SELECT id FROM incidents)")
            connection.execute("DELETE FROM followers WHERE operator NOT IN (SELECT operator FROM observed)")
            connection.execute("DELETE FROM requests WHERE operator NOT IN (SELECT operator FROM followers)")

    def _save_incident(self, operator: str, measured: MeasuredIncident, measure: Measure | None) -> SavedIncident:
        incident = measured.incident
        known = next(
            iter(self._select("FROM incidents WHERE operator = ? AND since = ?", operator, incident.since)), None
        )
        recorded = known or RecordedIncident(operator=operator, incident=incident)
        known_outlook, phases = recorded.incident.outlook, recorded.incident.list_phases()
        outlook = known_outlook if measure is None else make_outlook(measure, phases)
        # Only an analysis can find a recovery, but any reading can end it.
        is_recovering = recorded.incident.is_recovering and measure is not None and is_calm(measure, incident)
        incident = replace(incident, outlook=outlook, is_recovering=is_recovering)
        recorded = self.put_incident(
            replace(
                recorded.with_incident(incident.with_phases(recorded.incident.phases)),
                is_end_observed=measured.is_end_observed,
                teams=dict(measured.teams) or recorded.teams,
            )
        )
        details = self._read_details(recorded)
        chart = None if incident.until is None else self._draw(recorded)
        changed = replace(
            details, requests=measured.requests or details.requests, harms=measured.harms or details.harms, delay=chart
        )
        if changed != details:
            self._write_details(recorded, changed)
        return SavedIncident(recorded, is_new=known is None)

    def _draw(self, recorded: RecordedIncident) -> DelayChart:
        """Return the chart of an incident's delay, up to the last data."""
        window, last_late = get_chart_window(recorded.incident), recorded.incident.last_late
        observed = self.list_observed(recorded.operator, window)
        window = Window(window.start, max((last_late, *(part.end for part in observed))))
        # After a gap of hours, the finest intervals of its time may be gone.
        choices = [
            list_starts(window, step)
            for step in RESOLUTIONS_SECONDS
            if step >= choose_resolution_seconds(window.seconds)
        ]
        starts = next((starts for starts in choices if self._read_intervals(recorded.operator, starts)), choices[0])
        return make_chart(starts, self._read_intervals(recorded.operator, starts), list_gaps(observed, window))

    def _read_details(self, recorded: RecordedIncident) -> IncidentDetails:
        return self._decode("incident_details", self._read_details_row(recorded), IncidentDetails) or IncidentDetails()

    def _read_details_row(self, recorded: RecordedIncident) -> Any:
        with self._connections.read() as connection:
            return connection.execute("SELECT id, data FROM incident_details WHERE id = ?", (recorded.id,)).fetchone()

    def _write_details(self, recorded: RecordedIncident, details: IncidentDetails) -> None:
        with self._connections.write() as connection:
            connection.execute("INSERT OR REPLACE INTO incident_details VALUES (?, ?)", (recorded.id, _pack(details)))

    def _read_intervals(self, operator: str, starts: range) -> dict[int, Interval]:
        with self._connections.read() as connection:
            rows = connection.execute(
                "SELECT start, rowid, data FROM delays WHERE operator = ? AND step = ? AND start >= ? AND start < ?",
                (operator, starts.step, starts.start, starts.stop),
            ).fetchall()
            query = "SELECT rowid, provisional FROM followers WHERE operator = ?"
            provisional = connection.execute(query, (operator,)).fetchone()
        by_start = {start: self._decode("delays", data, Interval) or Interval() for start, *data in rows}
        for step, start, interval in self._decode("followers", provisional, list[IntervalRow]) or ():
            if step == starts.step and start in starts:
                by_start.setdefault(start, Interval()).add(interval)
        return by_start

    def _add_interval(self, connection: sqlite3.Connection, operator: str, row: IntervalRow) -> None:
        key = (operator, row.step_seconds, row.start)
        stored = connection.execute("SELECT rowid, data FROM delays WHERE operator = ? AND step = ? AND start = ?", key)
        total = self._decode("delays", stored.fetchone(), Interval) or Interval()
        total.add(row.interval)
        connection.execute("INSERT OR REPLACE INTO delays VALUES (?, ?, ?, ?)", (*key, msgspec.json.encode(total)))

    def _select(self, clause: str, *parameters: object) -> list[RecordedIncident]:
        with self._connections.read() as connection:
            rows = connection.execute(f"SELECT id, data {clause}", parameters).fetchall()
        decoded = ((row[0], self._decode("incidents", row, RecordedIncident)) for row in rows)
        return [replace(recorded, id=row_id).with_phase() for row_id, recorded in decoded if recorded is not None]

    def _decode(self, table: str, row: Sequence[Any] | None, kind: type[_Value]) -> _Value | None:
        """Decode a row of id and JSON, which some tables compress."""
        if row is None:
            return None
        row_id, data = row
        try:
            return msgspec.json.decode(compression.unpack(data) if table in _PACKED else data, type=kind)
        except (msgspec.MsgspecError, zlib.error, TypeError, UnicodeDecodeError) as error:
            self._unreadable.add(table, row_id, error)
            return None


def _may_have_words(packed: bytes, words: Sequence[bytes]) -> bool:
    try:
        text = compression.unpack(packed).lower()
    except (zlib.error, TypeError):
        return True  # so that decoding it counts it as unreadable
    return all(word in text for word in words)


def _pack(value: object) -> bytes:
    return compression.pack(msgspec.json.encode(value))


def _save_follower(connection: sqlite3.Connection, entry: Entry) -> None:
    operator = entry.operator
    row = (operator, _pack(entry.provisional), _pack(entry.progress))
    connection.execute("INSERT OR REPLACE INTO followers VALUES (?, ?, ?)", row)
    changed = [(operator, number, msgspec.json.encode(known)) for number, known in entry.requests.items() if known]
    connection.executemany("INSERT OR REPLACE INTO requests VALUES (?, ?, ?)", changed)
    forgotten = [(operator, number) for number, known in entry.requests.items() if known is None]
    connection.executemany("DELETE FROM requests WHERE operator = ? AND number = ?", forgotten)


def _add_observed(connection: sqlite3.Connection, operator: str, window: Window) -> None:
    """Add a window, joined with those that it touches."""
    touching, key = (
        "FROM observed WHERE operator = ? AND until >= ? AND since <= ?",
        (operator, window.start, window.end),
    )
    rows = [(window.start, window.end), *connection.execute(f"SELECT since, until {touching}", key)]
    connection.execute(f"DELETE {touching}", key)
    joined = (operator, min(since for since, _ in rows), max(until for _, until in rows))
    connection.execute("INSERT INTO observed VALUES (?, ?, ?)", joined)
