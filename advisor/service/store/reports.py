"""Tables of reports, failures and changes; the caller controls the transaction."""

import math
import sqlite3
import zlib
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, TypeVar

import msgspec

from advisor.model.advice import Direction
from advisor.model.finding import Severity
from advisor.model.reason import State
from advisor.model.results.fleet import FleetFailure, FleetPeriod, FleetVerdict
from advisor.service.store import compression
from advisor.service.store.errors import StoreReadError, UnreadableRows
from advisor.service.store.records import ChangeRow, FailureRow, OperatorStatus, RecentVerdict, ReportRow
from advisor.service.store.retention import HOUR, REPORTS_AN_HOUR, Retention
from advisor.sources.text.masking import mask_result

_BASE_SECONDS: Final = 86_400.0
"""Deltas use one base for at most a day, so that it is not kept much longer than its own report."""
_MAX_DELTA_RATIO: Final = 0.7
"""Largest delta in relation to the document compressed alone; above it, the document becomes the next base."""

_Decoded = TypeVar("_Decoded")

_VERDICT: Final = msgspec.json.Decoder(FleetVerdict)
_FAILURE: Final = msgspec.json.Decoder(FleetFailure)


class _Recent(msgspec.Struct):
    """Parts of a verdict; decoding these alone takes a third of the time."""

    finding: str = ""
    severity: Severity | None = None
    ongoing_severity: Severity | None = None
    queue_wait_seconds: float | None = None
    recent_queue_wait_seconds: float | None = None
    state: State | None = None
    periods: tuple[FleetPeriod, ...] = ()
    data_until: float | None = None


_RECENT: Final = msgspec.json.Decoder(_Recent)


_STATUS: Final = """
    SELECT operators.name, reports.id, reports.time, reports.verdict, failures.id, failures.time,
        failures.failure
    FROM operators
    LEFT JOIN reports ON reports.id =
        (SELECT id FROM reports WHERE operator_id = operators.id ORDER BY id DESC LIMIT 1)
    LEFT JOIN failures ON failures.id =
        (SELECT id FROM failures WHERE operator_id = operators.id ORDER BY id DESC LIMIT 1)
        AND failures.after_report >= coalesce(reports.id, 0)
"""


class RowFilter(msgspec.Struct, frozen=True, kw_only=True):
    """Selects rows by time (both ends included) and id."""

    since: float | None = None
    until: float | None = None
    before_id: int | None = None
    limit: int = 100

    def sql(self) -> tuple[str, list[float | int]]:
        """Return the SQL that follows a first WHERE condition, and its parameters."""
        conditions = (("time >= ?", self.since), ("time <= ?", self.until), ("id < ?", self.before_id))
        given = [(condition, value) for condition, value in conditions if value is not None]
        text = "".join(f" AND {condition}" for condition, _ in given) + " ORDER BY id DESC LIMIT ?"
        return text, [*(value for _, value in given), max(0, self.limit)]


def add_report(
    connection: sqlite3.Connection, operator_id: int, time: float, verdict: FleetVerdict, text: bytes
) -> int:
    """Add a report and its document; return its id."""
    last = connection.execute(
        "SELECT id, time, verdict FROM reports WHERE operator_id = ? ORDER BY id DESC LIMIT 1", (operator_id,)
    ).fetchone()
    advice = None
    with suppress(StoreReadError):
        advice = None if last is None else _advice(_verdict(last[2]))
    changed = advice != _advice(verdict)
    cursor = connection.execute(
        "INSERT INTO reports (operator_id, time, changed, verdict) VALUES (?, ?, ?, ?)",
        (operator_id, time, changed, msgspec.json.encode(verdict)),
    )
    base, data = _pack(connection, None if last is None else last[0], time, text)
    report_id = cursor.lastrowid
    connection.execute("INSERT INTO documents (report_id, base, data) VALUES (?, ?, ?)", (report_id, base, data))
    return int(report_id or 0)


def document(connection: sqlite3.Connection, report_id: int) -> bytes | None:
    """Return the masked document of a report, None without such a report."""
    stored = connection.execute(
        "SELECT base, data FROM documents WHERE report_id = ? AND EXISTS (SELECT 1 FROM reports WHERE id = report_id)",
        (report_id,),
    ).fetchone()
    if stored is None:
        return None
    base, data = stored
    try:
        if base is None:
            return mask_result(compression.unpack(data))
        (base_data,) = connection.execute("SELECT data FROM documents WHERE report_id = ?", (base,)).fetchone()
        return mask_result(compression.unpack_against(compression.unpack(base_data), data))
    except (TypeError, ValueError, zlib.error) as error:
        raise StoreReadError(f"the document of report {report_id} is damaged") from error


def reports(
    connection: sqlite3.Connection, operator: str, between: RowFilter, unreadable: UnreadableRows
) -> list[ReportRow]:
    """Return reports of an operator, newest first; older ones replace unreadable ones."""
    readable: list[ReportRow] = []
    while (wanted := between.limit - len(readable)) > 0:
        conditions, parameters = msgspec.structs.replace(between, limit=wanted).sql()
        operator_id = "(SELECT id FROM operators WHERE name = ?)"
        rows = connection.execute(
            f"SELECT id, time, verdict FROM reports WHERE operator_id = {operator_id}{conditions}",  # noqa: S608 - constants
            (operator, *parameters),
        ).fetchall()
        for report_id, time, verdict in rows:
            try:
                readable.append(ReportRow(report_id, operator, time, _verdict(verdict)))
            except StoreReadError as error:
                unreadable.add("reports", report_id, error, operator=operator)
        if len(rows) < wanted:
            break
        between = msgspec.structs.replace(between, before_id=rows[-1][0])
    return readable


def report_times(connection: sqlite3.Connection, operator: str) -> list[tuple[int, float]]:
    """Return id and time of each report of an operator, newest first."""
    operator_id = "(SELECT id FROM operators WHERE name = ?)"
    return connection.execute(
        f"SELECT id, time FROM reports WHERE operator_id = {operator_id} ORDER BY id DESC",  # noqa: S608 - constants
        (operator,),
    ).fetchall()


def row(connection: sqlite3.Connection, report_id: int) -> ReportRow | None:
    """Return the report with an id, None where there is none."""
    stored = connection.execute(
        "SELECT name, time, verdict FROM reports JOIN operators ON operators.id = operator_id WHERE reports.id = ?",
        (report_id,),
    ).fetchone()
    if stored is None:
        return None
    operator, time, verdict = stored
    return ReportRow(report_id, operator, time, _verdict(verdict))


def statuses(
    connection: sqlite3.Connection, unreadable: UnreadableRows, operator: str | None = None
) -> list[OperatorStatus]:
    """Return the status of each operator by name, or of one, with the newest readable report."""
    rows = (
        connection.execute(f"{_STATUS} ORDER BY operators.name")
        if operator is None
        else connection.execute(f"{_STATUS} WHERE operators.name = ?", (operator,))
    ).fetchall()
    listed = []
    for name, report_id, time, verdict, failure_id, failed, failure in rows:
        report = None
        if report_id is not None:
            try:
                report = ReportRow(report_id, name, time, _verdict(verdict))
            except StoreReadError:
                report = next(iter(reports(connection, name, RowFilter(limit=1), unreadable)), None)
        last = None if failure_id is None else FailureRow(name, failed, _failure(failure_id, name, failure, unreadable))
        listed.append(OperatorStatus(name, report, last))
    return listed


def recent_verdicts(
    connection: sqlite3.Connection, operators: Sequence[str], limit: int
) -> dict[str, list[RecentVerdict]]:
    """Return parts of the verdicts of operators' last reports, oldest first."""
    rows = connection.execute(
        "SELECT operators.name, reports.id, reports.time, reports.verdict FROM operators "  # noqa: S608 - placeholders
        "JOIN reports ON reports.id IN "
        "(SELECT id FROM reports WHERE operator_id = operators.id ORDER BY id DESC LIMIT ?) "
        f"WHERE operators.name IN ({', '.join('?' * len(operators))}) ORDER BY reports.id",
        (limit, *operators),
    )
    recent: dict[str, list[RecentVerdict]] = {name: [] for name in operators}
    for name, report_id, time, verdict in rows:
        try:
            parts = _decode(_RECENT, verdict)
        except StoreReadError:
            parts = _Recent()
        wait = parts.queue_wait_seconds if parts.state is None else parts.recent_queue_wait_seconds
        severity = parts.ongoing_severity or parts.severity
        recent[name].append(
            RecentVerdict(time, parts.finding, wait, severity, parts.periods, parts.data_until, report_id)
        )
    return recent


def add_changes(
    connection: sqlite3.Connection,
    operator_id: int,
    time: float,
    settings: Sequence[tuple[str, float | str | None, float | str | None]],
    predicted: bytes | None,
) -> int:
    """Add simultaneous changes, the first with the packed prediction; return its id."""
    ids: list[int] = []
    for setting, before, after in settings:
        cursor = connection.execute(
            "INSERT INTO changes (operator_id, time, setting, before, after, predicted) VALUES (?, ?, ?, ?, ?, ?)",
            (operator_id, time, setting, before, after, None if ids else predicted),
        )
        ids.append(int(cursor.lastrowid or 0))
    return ids[0]


def get_last_changes(connection: sqlite3.Connection) -> list[ChangeRow]:
    """Return the rows of each operator's last change, without their documents."""
    rows = connection.execute(
        "SELECT max(changes.id), name, time, setting, before, after FROM changes "
        "JOIN operators ON operators.id = operator_id WHERE (operator_id, time) IN "
        "(SELECT operator_id, time FROM changes WHERE id IN (SELECT max(id) FROM changes GROUP BY operator_id)) "
        "GROUP BY name, setting"
    )
    return [
        ChangeRow(row_id, name, time, setting, old, new, None, None) for row_id, name, time, setting, old, new in rows
    ]


def get_last_measured(connection: sqlite3.Connection) -> list[tuple[str, bytes]]:
    """Return each operator's name and last measured effect, without damaged ones."""
    rows = connection.execute(
        "SELECT name, measured FROM changes JOIN operators ON operators.id = operator_id WHERE changes.id IN "
        "(SELECT max(id) FROM changes WHERE measured IS NOT NULL GROUP BY operator_id) ORDER BY name"
    ).fetchall()
    readable = []
    for name, measured in rows:
        with suppress(zlib.error):
            readable.append((name, mask_result(compression.unpack(measured))))
    return readable


def changes(
    connection: sqlite3.Connection, operator: str | None, between: RowFilter, unreadable: UnreadableRows
) -> list[ChangeRow]:
    """Return changes of an operator, or of all, newest first."""
    conditions, parameters = between.sql()
    names = "(SELECT name FROM operators WHERE id = operator_id)"
    operator_filter = "(?1 IS NULL OR operator_id = (SELECT id FROM operators WHERE name = ?1))"
    rows = connection.execute(
        f"SELECT id, {names}, time, setting, before, after, predicted, measured FROM changes "  # noqa: S608 - constants
        f"WHERE {operator_filter}{conditions}",
        (operator, *parameters),
    ).fetchall()

    def unpacked(change_id: int, name: str, data: bytes | None) -> bytes | None:
        try:
            return None if data is None else mask_result(compression.unpack(data))
        except zlib.error as error:
            unreadable.add("changes", change_id, error, operator=name)
            return None

    return [
        ChangeRow(
            row_id,
            name,
            time,
            setting,
            before,
            after,
            unpacked(row_id, name, predicted),
            unpacked(row_id, name, measured),
        )
        for row_id, name, time, setting, before, after, predicted, measured in rows
    ]


def _pack(connection: sqlite3.Connection, last: int | None, time: float, text: bytes) -> tuple[int | None, bytes]:
    """Compress a document; return its base's id, if any, and the data."""
    alone = compression.pack(text)
    base = connection.execute(
        "SELECT base.report_id, base.data, reports.time FROM documents AS last "
        "JOIN documents AS base ON base.report_id = coalesce(last.base, last.report_id) "
        "JOIN reports ON reports.id = base.report_id WHERE last.report_id = ?",
        (last,),
    ).fetchone()
    if base is None or abs(time - base[2]) >= _BASE_SECONDS:
        return None, alone
    try:
        delta = compression.pack_against(compression.unpack(base[1]), text)
    except zlib.error:
        # A damaged base must not make new reports unreadable.
        return None, alone
    return (base[0], delta) if len(delta) < _MAX_DELTA_RATIO * len(alone) else (None, alone)


def _verdict(data: bytes) -> FleetVerdict:
    return _decode(_VERDICT, _mask(data))


def _failure(failure_id: int, operator: str, data: bytes, unreadable: UnreadableRows) -> FleetFailure:
    """Decode a failure; an unreadable one still counts as a failure."""
    try:
        return _decode(_FAILURE, _mask(data))
    except StoreReadError as error:
        unreadable.add("failures", failure_id, error, operator=operator)
        return FleetFailure(error="the stored reason cannot be read", where="", hint="", exit_code=3)


def _mask(column: bytes | str) -> bytes:
    """Mask a stored result; SQLite returns text for one that was edited by hand."""
    return mask_result(column.encode() if isinstance(column, str) else column)


def _decode(decoder: "msgspec.json.Decoder[_Decoded]", data: bytes) -> _Decoded:
    try:
        return decoder.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise StoreReadError(f"damaged, or of another version: {error}") from error


def _advice(verdict: FleetVerdict) -> tuple[str, Severity, tuple[tuple[Direction, float | None], ...]]:
    """Return the parts of a verdict whose change keeps a report from being thinned."""
    knobs = (verdict.concurrency, verdict.qps, verdict.burst)
    return verdict.finding, verdict.severity_now, tuple((knob.direction, knob.value) for knob in knobs)


def prune(connection: sqlite3.Connection, now: float, retention: Retention) -> None:
    """Thin and delete reports, failures and changes by age, then empty operators."""
    (thinned,) = connection.execute("SELECT coalesce(thinned, 0) FROM clock").fetchone()
    border = math.floor((now - retention.each_report_seconds) / HOUR) * HOUR
    if border > thinned:
        _thin_reports(connection, thinned, border)
        connection.execute("UPDATE clock SET thinned = ?", (border,))
    _drop(connection, "SELECT id FROM reports WHERE time < ?", (now - retention.reports_seconds,))
    _drop_documents(connection)
    connection.execute("DELETE FROM failures WHERE time < ?", (now - retention.failures_seconds,))
    connection.execute("DELETE FROM changes WHERE time < ?", (now - retention.changes_seconds,))
    connection.execute("DELETE FROM bases WHERE operator_id NOT IN (SELECT operator_id FROM reports)")
    empty = " AND ".join(
        f"NOT EXISTS (SELECT 1 FROM {table} WHERE operator_id = operators.id)"  # noqa: S608 - constants
        for table in ("reports", "failures", "changes", "samples")
    )
    connection.execute(f"DELETE FROM operators WHERE {empty}")  # noqa: S608 - constants
    connection.execute("DELETE FROM told WHERE operator_id NOT IN (SELECT id FROM operators)")
    connection.execute("DELETE FROM standing WHERE operator NOT IN (SELECT name FROM operators)")
    connection.execute("DELETE FROM server_rows WHERE operator NOT IN (SELECT name FROM operators)")


def _thin_reports(connection: sqlite3.Connection, since: float, until: float) -> None:
    """Thin each hour to its last report and changes of advice."""
    _drop(
        connection,
        """
        SELECT id FROM (
            SELECT id, changed,
                row_number() OVER (PARTITION BY operator_id, CAST(time / ?1 AS INTEGER) ORDER BY id DESC) AS place,
                row_number() OVER (PARTITION BY operator_id, CAST(time / ?1 AS INTEGER) ORDER BY changed DESC, id DESC)
                    AS place_of_changed
            FROM reports WHERE time >= ?2 AND time < ?3
        ) WHERE place > 1 AND NOT (changed AND place_of_changed <= ?4)
        """,
        (HOUR, since, until, REPORTS_AN_HOUR),
    )


def _drop_documents(connection: sqlite3.Connection) -> None:
    """Delete documents of deleted reports, except bases of other documents."""
    unused = "SELECT report_id FROM dropped WHERE NOT EXISTS (SELECT 1 FROM documents WHERE base = dropped.report_id)"
    connection.execute(f"DELETE FROM documents WHERE report_id IN ({unused})")  # noqa: S608 - no input in it
    connection.execute(
        "DELETE FROM dropped WHERE NOT EXISTS (SELECT 1 FROM documents WHERE report_id = dropped.report_id)"
    )


def _drop(connection: sqlite3.Connection, query: str, parameters: Sequence[float]) -> None:
    rows = connection.execute(query, parameters).fetchall()
    connection.executemany("DELETE FROM reports WHERE id = ?", rows)
    connection.executemany("INSERT OR IGNORE INTO dropped (report_id) VALUES (?)", rows)
