"""History of the advisor service: reports, failures, changes of settings, samples.

Any thread may call any method. Data that a method has added survives a kill of the process; reports, failures and
changes also survive a loss of power.
"""

import sqlite3
import threading
import zlib
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from typing import LiteralString, Self

import msgspec

from advisor.model.incident import Incident
from advisor.model.inputs.source_data import Series
from advisor.model.results.fleet import FleetFailure, FleetVerdict
from advisor.model.signal import Window
from advisor.service.record.values import RecordedIncident
from advisor.service.store import compression
from advisor.service.store import reports as tables
from advisor.service.store.connections import Connections
from advisor.service.store.database import copy_record, open_database
from advisor.service.store.errors import StoreReadError, UnreadableRows
from advisor.service.store.load_parts import LoadParts
from advisor.service.store.recorded.earlier_releases import import_incidents, mark_recorded
from advisor.service.store.recorded.outbox import Outbox
from advisor.service.store.recorded.tables import Record
from advisor.service.store.records import ChangeRow, OperatorStatus, RecentVerdict, ReportRow, WhatIfSnapshotRow
from advisor.service.store.reports import RowFilter
from advisor.service.store.retention import Retention, get_trusted_time
from advisor.service.store.samples import Samples


class Store:
    """One open history, as :meth:`open` returns it; a context manager.

    Methods that add data raise a StoreWriteError if nothing was stored; those that return it, a StoreReadError if it
    cannot be read. Times are Unix seconds, and time ranges include both ends. `problem` says what was wrong with the
    file on opening.
    """

    def __init__(
        self, connections: Connections, path: Path | None, problem: str | None, retention: Retention | None = None
    ) -> None:
        self.problem = problem
        self.retention = retention or Retention()
        self._connections = connections
        self._path = path
        self.unreadable = UnreadableRows()
        self._samples = Samples(connections, self.unreadable)
        self.load_parts = LoadParts(connections)
        self._is_stored = True
        self._writable = connections if connections.writer is not None else copy_record(connections)
        self.record = Record(self._writable, self.unreadable)
        self.outbox = Outbox(self._writable)
        import_incidents(connections, self._writable, self.record)
        self._pruning = threading.Lock()
        self._statuses: tuple[int, tuple[OperatorStatus, ...]] = (-1, ())

    @classmethod
    def open(
        cls, path: Path | None, *, now: float, retention: Retention | None = None, unwritten_bytes: int = 0
    ) -> "Store":
        """Open or create a history, in memory without a path, or raise a StoreOpenError.

        With ``unwritten_bytes``, that much of what a full disk refuses stays in memory until `flush` can store it.
        """
        opened = open_database(path, now=now, unwritten_bytes=unwritten_bytes)
        store = cls(opened.connections, path, opened.problem, retention)
        store._is_stored = opened.is_stored
        return store

    @property
    def disk_error(self) -> str:
        """Why new data waits in memory; "" if none does."""
        return self._connections.disk_error

    @property
    def is_writable(self) -> bool:
        """Whether new data goes where it should."""
        return self._is_stored and not self.disk_error

    @property
    def losses(self) -> int:
        """How often the data that waited in memory was given up."""
        return self._connections.losses

    def flush(self) -> None:
        """Try to store the data that waits in memory; call it every minute or so."""
        losses = self.losses
        self._connections.flush()
        if self.losses > losses:
            self._samples = Samples(self._connections, self.unreadable)  # it caches ids

    def transaction(self, *, is_durable: bool = True) -> AbstractContextManager[object]:
        """Return a context in which this thread's additions are stored all together or not at all."""
        return self._writable.write(durable=is_durable)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Finish writing and close the file; later calls raise."""
        self._connections.close()

    def add_report(self, operator: str, time: float, verdict: FleetVerdict, document: bytes) -> int:
        """Add a report with its document; return its id."""
        with self._connections.write() as connection:
            report_id = tables.add_report(connection, _operator_id(connection, operator), time, verdict, document)
            mark_recorded(connection, report_id)
            return report_id

    def document(self, report_id: int) -> bytes | None:
        """Return the document of a report, None where there is none."""
        with self._connections.read() as connection:
            return tables.document(connection, report_id)

    def row(self, report_id: int) -> ReportRow | None:
        """Return the report with an id, None where there is none."""
        with self._connections.read() as connection:
            return tables.row(connection, report_id)

    def latest(self, operator: str) -> ReportRow | None:
        """Return the report that was added last."""
        return next(iter(self.reports(operator, limit=1)), None)

    def reports(
        self,
        operator: str,
        *,
        since: float | None = None,
        until: float | None = None,
        before_id: int | None = None,
        limit: int = 100,
    ) -> list[ReportRow]:
        """Return reports of an operator, the last added first; `before_id` selects the next page."""
        between = RowFilter(since=since, until=until, before_id=before_id, limit=limit)
        with self._connections.read() as connection:
            return tables.reports(connection, operator, between, self.unreadable)

    def report_times(self, operator: str) -> list[tuple[int, float]]:
        """Return id and Unix time of an operator's reports, newest first."""
        with self._connections.read() as connection:
            return tables.report_times(connection, operator)

    def add_failure(self, operator: str, time: float, failure: FleetFailure) -> None:
        """Add a failed analysis."""
        with self._connections.write() as connection:
            operator_id = _operator_id(connection, operator)
            connection.execute(
                "INSERT INTO failures (operator_id, time, after_report, failure) VALUES (?1, ?2, "
                "(SELECT coalesce(max(id), 0) FROM reports WHERE operator_id = ?1), ?3)",
                (operator_id, time, msgspec.json.encode(failure)),
            )

    def statuses(self) -> list[OperatorStatus]:
        """Return the status of each operator by name."""
        # Read first, so that data added meanwhile invalidates the cache.
        revision = self.revision
        cached = self._statuses
        if revision is not None and cached[0] == revision:
            return list(cached[1])
        with self._connections.read() as connection:
            stored = tables.statuses(connection, self.unreadable)
        statuses = _add_incidents(stored, self.record.get_ongoing())
        if revision is not None:
            self._statuses = (revision, statuses)
        return list(statuses)

    def status(self, operator: str) -> OperatorStatus | None:
        """Return the status of one operator, None for an unknown one."""
        with self._connections.read() as connection:
            stored = tables.statuses(connection, self.unreadable, operator)
        return next(iter(_add_incidents(stored, self.record.get_ongoing(operator))), None)

    @property
    def revision(self) -> int | None:
        """Number that changes when anything but samples is added; None for a read-only file."""
        return None if self._connections.writer is None else self._connections.revision

    def recent_verdicts(self, operators: Sequence[str], *, limit: int) -> Mapping[str, Sequence[RecentVerdict]]:
        """Return parts of the verdicts of operators' last reports, oldest first."""
        with self._connections.read() as connection:
            return tables.recent_verdicts(connection, operators, limit)

    def list_incidents(self, operator: str) -> list[Incident]:
        """Return an operator's incidents, newest first."""
        return [recorded.incident for recorded in self.record.list_incidents(operator, limit=-1)]

    def get_sent_notices(self) -> Mapping[str, bytes]:
        """Return the data of :meth:`set_sent_notices` by operator."""
        query = "SELECT name, data FROM told JOIN operators ON operators.id = operator_id"
        with self._connections.read() as connection:
            return dict(connection.execute(query).fetchall())

    def set_sent_notices(self, operator: str, data: bytes | None) -> None:
        """Replace the data on notices sent about an operator; None deletes it."""
        with self._connections.write() as connection:
            operator_id = _operator_id(connection, operator)
            connection.execute("DELETE FROM told WHERE operator_id = ?", (operator_id,))
            if data is not None:
                connection.execute("INSERT INTO told (operator_id, data) VALUES (?, ?)", (operator_id, data))

    def operators(self) -> list[str]:
        """Return the names of all stored operators in order."""
        with self._connections.read() as connection:
            return [name for (name,) in connection.execute("SELECT name FROM operators ORDER BY name")]

    def add_samples(
        self, operator: str, time: float, samples: Iterable[tuple[str, tuple[tuple[str, str], ...], float]]
    ) -> None:
        """Add one scrape: name, labels and value of each series."""
        row = {(name, labels): value for name, labels, value in samples}
        if not row:
            return
        with self._connections.write(durable=False) as connection:
            self._samples.add(connection, _operator_id(connection, operator), time, row)

    def series(self, operator: str, window: Window, names: Container[str] | None = None) -> list[Series]:
        """Return a window's samples at the best stored resolution; all names for None."""
        operator_id = self._find_operator_id(operator)
        return [] if operator_id is None else self._samples.series(operator_id, window, names)

    def sampled_until(self, operator: str) -> float | None:
        """Return the Unix time of an operator's last scrape, None without any."""
        span = self.get_sampled_span(operator)
        return None if span is None else span.end

    def get_sampled_span(self, operator: str) -> Window | None:
        """Return the time from an operator's first stored scrape to its last, None without any."""
        operator_id = self._find_operator_id(operator)
        return None if operator_id is None else self._samples.get_span(operator_id)

    def peaks(self, operator: str, window: Window, names: Container[str] | None = None) -> list[Series]:
        """Return gauges' largest values since the previous sample, thinned ones included: for charts, not for means."""
        operator_id = self._find_operator_id(operator)
        return [] if operator_id is None else self._samples.peaks(operator_id, window, names)

    def add_change(self, operator: str, time: float, setting: str, before: float | None, after: float | None) -> int:
        """Add an observed change of a setting; return its id."""
        return self.add_changes(operator, time, ((setting, before, after),))

    def add_changes(
        self,
        operator: str,
        time: float,
        settings: Iterable[tuple[str, float | str | None, float | str | None]],
        predicted: bytes | None = None,
    ) -> int:
        """Add simultaneous changes (setting, before, after) and a document on their effect; return the first id."""
        packed = None if predicted is None else compression.pack(predicted)
        with self._connections.write() as connection:
            operator_id = _operator_id(connection, operator)
            return tables.add_changes(connection, operator_id, time, tuple(settings), packed)

    def changes(
        self, operator: str | None, *, since: float | None = None, before_id: int | None = None, limit: int = 100
    ) -> list[ChangeRow]:
        """Return changes of an operator's settings, or of all, the last added first."""
        with self._connections.read() as connection:
            between = RowFilter(since=since, before_id=before_id, limit=limit)
            return tables.changes(connection, operator, between, self.unreadable)

    def get_last_changes(self) -> list[ChangeRow]:
        """Return the rows of each operator's last change, without their documents."""
        with self._connections.read() as connection:
            return tables.get_last_changes(connection)

    def get_last_measured(self) -> list[tuple[str, bytes]]:
        """Return each operator's name and its last measured effect of a change."""
        with self._connections.read() as connection:
            return tables.get_last_measured(connection)

    def set_outcome(self, change_id: int, predicted: bytes | None, measured: bytes | None) -> bool:
        """Store the effects of a change, and return whether it exists; None keeps the stored value."""
        packed = [None if part is None else compression.pack(part) for part in (predicted, measured)]
        with self._connections.write() as connection:
            cursor = connection.execute(
                "UPDATE changes SET predicted = coalesce(?, predicted), measured = coalesce(?, measured) WHERE id = ?",
                (*packed, change_id),
            )
            return cursor.rowcount > 0

    def set_whatif_snapshot(self, operator: str, time: float, document: bytes | None, missing: str = "") -> None:
        """Replace an operator's what-if snapshot; without one, only the reason why it is missing."""
        data = None if document is None else compression.pack(document)
        # The next analysis brings a new one, so it need not survive a loss of power.
        with self._connections.write(durable=False) as connection:
            connection.execute(
                "INSERT INTO bases (operator_id, time, data, missing) VALUES (?1, ?2, ?3, ?4) "
                "ON CONFLICT (operator_id) DO UPDATE SET time = coalesce(?2, time), data = coalesce(?3, data), "
                "missing = ?4",
                (_operator_id(connection, operator), None if data is None else time, data, missing),
            )

    def get_whatif_snapshot(self, operator: str) -> WhatIfSnapshotRow | None:
        """Return an operator's snapshot for what-if runs, None before the first analysis."""
        with self._connections.read() as connection:
            row = connection.execute(
                "SELECT time, data, missing FROM bases JOIN operators ON operators.id = operator_id WHERE name = ?",
                (operator,),
            ).fetchone()
        if row is None:
            return None
        time, data, missing = row
        try:
            return WhatIfSnapshotRow(time, None if data is None else compression.unpack(data), missing)
        except zlib.error as error:
            raise StoreReadError(f"the what-if snapshot of {operator!r} is damaged") from error

    def set_standing(self, operator: str, document: bytes) -> None:
        """Replace the document with an operator's hardest loads."""
        self._set_document("standing", operator, document)

    def get_standing(self, operator: str) -> bytes | None:
        """Return the document of :meth:`set_standing`; None without one."""
        return self._get_document("standing", operator, "the hardest loads")

    def set_server_rows(self, operator: str, document: bytes) -> None:
        """Replace the document with the observations of an operator's API server."""
        self._set_document("server_rows", operator, document)

    def get_server_rows(self, operator: str) -> bytes | None:
        """Return the document of :meth:`set_server_rows`; None without one."""
        return self._get_document("server_rows", operator, "the observations of the API server")

    def _set_document(self, table: LiteralString, operator: str, document: bytes) -> None:
        data = compression.pack(document)
        # After a loss of power, the next analysis finds the same again. The report that follows is durable.
        with self._connections.write(durable=False) as connection:
            _operator_id(connection, operator)
            statement = f"INSERT OR REPLACE INTO {table} (operator, data) VALUES (?, ?)"  # noqa: S608 - a literal
            connection.execute(statement, (operator, data))

    def _get_document(self, table: LiteralString, operator: str, title: str) -> bytes | None:
        with self._connections.read() as connection:
            # A read-only file of an earlier release lacks the table.
            has_table = connection.execute("SELECT 1 FROM sqlite_master WHERE name = ?", (table,)).fetchone()
            query = f"SELECT data FROM {table} WHERE operator = ?"  # noqa: S608 - a literal
            row = connection.execute(query, (operator,)).fetchone() if has_table else None
        try:
            return None if row is None else compression.unpack(row[0])
        except (TypeError, zlib.error) as error:
            raise StoreReadError(f"{title} of {operator!r} are damaged") from error

    def prune(self, now: float) -> None:
        """Thin and delete old data, and free disk space; call it every few minutes."""
        with self._pruning:
            with self._connections.write(durable=False) as connection:
                time = get_trusted_time(connection, now)
            with self._connections.read() as connection:
                operators = [row for (row,) in connection.execute("SELECT id FROM operators")]
            for operator_id in operators:
                self._samples.prune(operator_id, time, self.retention.samples_seconds)
            self.record.prune(time, self.retention.reports_seconds)
            self.outbox.prune(time - self.retention.reports_seconds)
            with self._connections.write() as connection:
                tables.prune(connection, time, self.retention)
                self._samples.drop_unused_columns(connection)
                self.unreadable.forget_deleted(connection)
            self._connections.vacuum()

    def size_bytes(self) -> int:
        """Return the size of the history on disk or in memory."""
        with self._connections.read() as connection:
            (pages,) = connection.execute("PRAGMA page_count").fetchone()
            (page_bytes,) = connection.execute("PRAGMA page_size").fetchone()
        log = None if self._path is None else self._path.with_name(f"{self._path.name}-wal")
        return int(pages * page_bytes + (log.stat().st_size if log is not None and log.is_file() else 0))

    def _find_operator_id(self, operator: str) -> int | None:
        with self._connections.read() as connection:
            row = connection.execute("SELECT id FROM operators WHERE name = ?", (operator,)).fetchone()
        return None if row is None else int(row[0])


def _add_incidents(
    statuses: Iterable[OperatorStatus], ongoing: Mapping[str, RecordedIncident]
) -> tuple[OperatorStatus, ...]:
    """Return statuses by name with their incidents; an operator may have one before its first analysis."""
    by_name = {status.operator: status for status in statuses}
    for name, recorded in ongoing.items():
        by_name[name] = replace(by_name.get(name) or OperatorStatus(name, None, None), incident=recorded)
    return tuple(by_name[name] for name in sorted(by_name))


def _operator_id(connection: sqlite3.Connection, name: str) -> int:
    connection.execute("INSERT OR IGNORE INTO operators (name) VALUES (?)", (name,))
    (operator_id,) = connection.execute("SELECT id FROM operators WHERE name = ?", (name,)).fetchone()
    return int(operator_id)
