"""SQLite file of the history: its tables, migrations, and opening."""

import errno
import os
import sqlite3
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from advisor.service.store.connections import Connections, connect, is_disk_full
from advisor.service.store.errors import StoreOpenError, StoreWriteError

APPLICATION_ID: Final = 0x4B524144
"""Marks an SQLite file as a history: "KRAD"."""

_FIRST: Final = (
    "CREATE TABLE clock (id INTEGER PRIMARY KEY CHECK (id = 1), believed REAL NOT NULL, leapt REAL, thinned REAL)",
    "CREATE TABLE operators (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE)",
    """CREATE TABLE reports (id INTEGER PRIMARY KEY AUTOINCREMENT, operator_id INTEGER NOT NULL, time REAL NOT NULL,
       changed INTEGER NOT NULL, verdict BLOB NOT NULL)""",
    "CREATE INDEX reports_by_operator ON reports (operator_id, id)",
    "CREATE INDEX reports_by_time ON reports (time)",
    "CREATE TABLE documents (report_id INTEGER PRIMARY KEY, base INTEGER, data BLOB NOT NULL)",
    "CREATE INDEX documents_by_base ON documents (base) WHERE base IS NOT NULL",
    "CREATE TABLE dropped (report_id INTEGER PRIMARY KEY)",
    """CREATE TABLE failures (id INTEGER PRIMARY KEY, operator_id INTEGER NOT NULL, time REAL NOT NULL,
       after_report INTEGER NOT NULL, failure BLOB NOT NULL)""",
    "CREATE INDEX failures_by_operator ON failures (operator_id, id)",
    "CREATE INDEX failures_by_time ON failures (time)",
    """CREATE TABLE changes (id INTEGER PRIMARY KEY AUTOINCREMENT, operator_id INTEGER NOT NULL, time REAL NOT NULL,
       setting TEXT NOT NULL, before REAL, after REAL, predicted BLOB, measured BLOB)""",
    "CREATE INDEX changes_by_operator ON changes (operator_id, id)",
    "CREATE TABLE columns (id INTEGER PRIMARY KEY AUTOINCREMENT, digest BLOB NOT NULL UNIQUE, data BLOB NOT NULL)",
    """CREATE TABLE samples (id INTEGER PRIMARY KEY, operator_id INTEGER NOT NULL, tier INTEGER NOT NULL,
       columns_id INTEGER NOT NULL, begins REAL NOT NULL, ends REAL NOT NULL, data BLOB NOT NULL)""",
    "CREATE INDEX samples_by_time ON samples (operator_id, tier, ends)",
    "CREATE INDEX samples_by_columns ON samples (columns_id)",
)

_BASES: Final = (
    """CREATE TABLE bases (operator_id INTEGER PRIMARY KEY, time REAL, data BLOB, missing TEXT NOT NULL)""",
)
_TOLD: Final = ("CREATE TABLE told (operator_id INTEGER PRIMARY KEY, data BLOB NOT NULL)",)

MIGRATIONS: Final[tuple[tuple[str, ...], ...]] = (_FIRST, _BASES, _TOLD)
"""Statements from each version to the next; released steps must never change."""

_ADDITIONS: Final = (
    "CREATE TABLE IF NOT EXISTS standing (operator TEXT PRIMARY KEY, data BLOB NOT NULL)",
    "CREATE TABLE IF NOT EXISTS server_rows (operator TEXT PRIMARY KEY, data BLOB NOT NULL)",
    """CREATE TABLE IF NOT EXISTS load_parts (
        operator TEXT, seconds INTEGER, start INTEGER, data BLOB NOT NULL, PRIMARY KEY (operator, seconds, start)
    )""",
)
"""Tables that earlier releases can ignore, and so need no new version. They name their operator, since such a release
may give its id to another."""
_RECORD: Final = {
    "incidents": """id INTEGER PRIMARY KEY AUTOINCREMENT, operator TEXT NOT NULL, since REAL NOT NULL, until REAL,
        data BLOB NOT NULL, UNIQUE (operator, since)""",
    "incident_details": "id INTEGER PRIMARY KEY, data BLOB NOT NULL",
    "delays": """operator TEXT NOT NULL, step INTEGER NOT NULL, start INTEGER NOT NULL, data BLOB NOT NULL,
        UNIQUE (step, operator, start)""",
    "observed": "operator TEXT NOT NULL, since REAL NOT NULL, until REAL NOT NULL, UNIQUE (operator, until)",
    "requests": "operator TEXT NOT NULL, number INTEGER NOT NULL, data BLOB NOT NULL, UNIQUE (operator, number)",
    "followers": "operator TEXT PRIMARY KEY, provisional BLOB NOT NULL, data BLOB NOT NULL",
    "outbox": """id INTEGER PRIMARY KEY AUTOINCREMENT, receiver TEXT NOT NULL, time REAL NOT NULL, kind TEXT NOT NULL,
        incident_id INTEGER, state TEXT NOT NULL DEFAULT 'pending', may_have_arrived INTEGER NOT NULL DEFAULT 0,
        data BLOB NOT NULL""",
    "recorded_reports": "id INTEGER PRIMARY KEY CHECK (id = 1), last_id INTEGER NOT NULL",
}
"""More such tables, with their columns: the record and the outbox."""
_RECORD_ADDITIONS: Final = (
    *(f"CREATE TABLE IF NOT EXISTS {table} ({columns})" for table, columns in _RECORD.items()),
    "CREATE INDEX IF NOT EXISTS incidents_by_end ON incidents (until)",
    "CREATE INDEX IF NOT EXISTS incidents_by_begin ON incidents (since, operator, until)",
    "CREATE INDEX IF NOT EXISTS outbox_by_state ON outbox (state, receiver)",
    "CREATE INDEX IF NOT EXISTS outbox_by_incident ON outbox (incident_id)",
)


def check_version(connection: sqlite3.Connection, *, where: str, known: int = len(MIGRATIONS)) -> int:
    """Return the version of a file, 0 for a new one; reject files of other programs."""
    (version,) = connection.execute("PRAGMA user_version").fetchone()
    (application,) = connection.execute("PRAGMA application_id").fetchone()
    (tables,) = connection.execute("SELECT count(*) FROM sqlite_master").fetchone()
    if tables and application != APPLICATION_ID:
        raise StoreOpenError("is a database of another program", where=where, hint="choose another file")
    if version > known:
        raise StoreOpenError(
            f"has version {version}, and this program supports versions up to {known}",
            where=where,
            hint="run a newer kuberay-advisor, or choose another file for a new history",
        )
    return int(version)


def migrate(
    connection: sqlite3.Connection, *, where: str = "", migrations: Sequence[Sequence[str]] = MIGRATIONS
) -> None:
    """Migrate a file to the current version, with one transaction per step."""
    connection.execute("BEGIN IMMEDIATE")
    try:
        # Under the lock, so that two processes that open the same file do not run a step twice.
        version = check_version(connection, where=where, known=len(migrations))
        connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
        for number, statements in enumerate(migrations[version:], version + 1):
            for statement in statements:
                connection.execute(statement)
            connection.execute(f"PRAGMA user_version = {number}")
            connection.execute("COMMIT")
            connection.execute("BEGIN IMMEDIATE")
    finally:
        if connection.in_transaction:
            connection.execute("ROLLBACK")


_CORRUPT = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
_PAGE_BYTES = 8192
"""Documents and blocks of samples take some kilobytes each, which fill larger pages better."""
_WAL_BYTES = 16 << 20


@dataclass(frozen=True, slots=True)
class OpenedDatabase:
    """An open database, and a sentence on any problem found."""

    connections: Connections
    problem: str | None
    is_stored: bool = True  # False if new data cannot go to the file


class _DamagedError(Exception):
    """The file is damaged or is not a database."""


def open_database(path: Path | None, *, now: float, unwritten_bytes: int = 0) -> OpenedDatabase:
    """Open or create a database; without a path it is in memory.

    A damaged file is renamed, never deleted, and a new one created. A file without write permission opens read-only.
    With ``unwritten_bytes``, as in `Connections`, it also opens on a full disk.
    """
    if path is None:
        return OpenedDatabase(_open_in_memory(), None)
    where = str(path)
    try:
        if path.is_file() and not _may_write(path):
            return _read_only(path)
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            return OpenedDatabase(_open(path, unwritten_bytes), None)
        except _DamagedError as damage:
            aside = _set_aside(path, now)
            problem = f"{where} was damaged ({damage}); it is kept as {aside.name}, and a new history was created"
            return OpenedDatabase(_open(path, unwritten_bytes), problem)
    except (sqlite3.Error, StoreWriteError, OSError, _DamagedError) as error:
        if unwritten_bytes and (is_disk_full(error) or getattr(error, "errno", 0) in (errno.ENOSPC, errno.EDQUOT)):
            problem = f"Nothing is stored: {where} cannot be opened ({error}); make room, and restart the service"
            return OpenedDatabase(_open_in_memory(), problem, is_stored=False)
        raise StoreOpenError(
            f"the history cannot be opened: {error}", where=where, hint="choose another file"
        ) from error


def copy_record(read_only: Connections) -> Connections:
    """Return a copy in memory of a read-only file's record, so that state and notices stay right."""
    copy = _open_in_memory()
    with read_only.read() as source, copy.write() as target:
        for table in _RECORD.keys() & {name for (name,) in source.execute("SELECT name FROM sqlite_master")}:
            rows = source.execute(f"SELECT * FROM {table}")  # noqa: S608 - our own names
            places = ", ".join("?" * len(rows.description))
            target.executemany(f"INSERT INTO {table} VALUES ({places})", rows)  # noqa: S608 - our own names
    return copy


def _open_in_memory() -> Connections:
    connection = connect("file::memory:")
    _prepare(connection, where="")
    return _add_tables(Connections(None, connection, where=""))


def _open(path: Path, unwritten_bytes: int, *, is_exclusive: bool = False) -> Connections:
    uri, where = path.absolute().as_uri(), str(path)
    connection = connect(f"{uri}?mode=rwc")
    try:
        if is_exclusive:
            connection.execute("PRAGMA locking_mode = EXCLUSIVE")
        _check_integrity(connection)
        _prepare(connection, where=where)
        readers_uri = None if is_exclusive else f"{uri}?mode=rw"
        return _add_tables(Connections(readers_uri, connection, where=where, unwritten_bytes=unwritten_bytes))
    except BaseException as error:
        connection.close()
        if is_exclusive or not (unwritten_bytes and is_disk_full(error)):
            raise
    # Several connections need an index file beside the log; one alone does not (sqlite.org/wal.html#noshm).
    return _open(path, unwritten_bytes, is_exclusive=True)


def _add_tables(connections: Connections) -> Connections:
    with connections.write(durable=False) as connection:
        for statement in (*_ADDITIONS, *_RECORD_ADDITIONS):
            connection.execute(statement)
    return connections


def _read_only(path: Path) -> OpenedDatabase:
    # Without a write-ahead log no process writes the file, and SQLite cannot create its own files in the folder.
    has_log = path.with_name(f"{path.name}-wal").is_file()
    uri = f"{path.absolute().as_uri()}?{'mode=ro' if has_log else 'immutable=1'}"
    with closing(connect(uri)) as connection:
        _check_integrity(connection)
        version = check_version(connection, where=str(path))
    if version < len(MIGRATIONS):
        raise StoreOpenError(
            "has an older version and cannot be migrated without write permission",
            where=str(path),
            hint="allow writing to the file and its folder",
        )
    problem = f"{path} is read-only: stored data is shown, nothing is added"
    return OpenedDatabase(Connections(uri, None, where=str(path)), problem, is_stored=False)


def _check_integrity(connection: sqlite3.Connection) -> None:
    try:
        (result,) = connection.execute("PRAGMA quick_check(1)").fetchone()
    except sqlite3.DatabaseError as error:
        if error.sqlite_errorcode & 0xFF in _CORRUPT:
            raise _DamagedError(str(error)) from error
        raise
    if result != "ok":
        raise _DamagedError(" ".join(str(result).split()))


def _prepare(connection: sqlite3.Connection, *, where: str) -> None:
    if not check_version(connection, where=where):
        connection.execute(f"PRAGMA page_size = {_PAGE_BYTES}")
        connection.execute("PRAGMA auto_vacuum = INCREMENTAL")
    connection.execute("PRAGMA journal_mode = WAL")
    connection.execute(f"PRAGMA journal_size_limit = {_WAL_BYTES}")
    migrate(connection, where=where)


def _may_write(path: Path) -> bool:
    """Return whether the file and its folder, in which SQLite creates others, are writable."""
    return os.access(path, os.W_OK) and os.access(path.absolute().parent, os.W_OK)


def _set_aside(path: Path, now: float) -> Path:
    """Rename a database with its -wal and -shm files; return the new path."""
    stamp = datetime.fromtimestamp(now, UTC).strftime("%Y%m%dT%H%M%SZ")
    name = f"{path.name}.corrupt-{stamp}"
    number = 1
    while path.with_name(name).exists():
        number += 1
        name = f"{path.name}.corrupt-{stamp}-{number}"
    # The main file goes last: a new one must not find the write-ahead log of the old one.
    for suffix in ("-wal", "-shm", ""):
        part = path.with_name(path.name + suffix)
        if part.exists():
            part.rename(path.with_name(name + suffix))
    return path.with_name(name)
