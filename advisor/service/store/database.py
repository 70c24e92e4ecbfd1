"""SQLite file of the history: opening, migrations, connections."""

import os
import sqlite3
import threading
import weakref
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from advisor.service.store.errors import StoreOpenError, StoreReadError, StoreWriteError

_MAX_IDLE = 8
_WAIT_SECONDS = 5.0
_VACUUM_PAGES = 2000
_FULL = (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR)


def connect(uri: str) -> sqlite3.Connection:
    """Open a connection in autocommit mode; threads may share it, one at a time."""
    return sqlite3.connect(uri, uri=True, timeout=_WAIT_SECONDS, isolation_level=None, check_same_thread=False)


class Connections:
    """One writing and several reading connections, for many threads.

    A database in memory has no `uri`: ``writer`` reads as well. A read-only file has no `writer`.
    """

    def __init__(self, uri: str | None, writer: sqlite3.Connection | None, *, where: str) -> None:
        self._uri = uri
        self._where = where
        self.writer = writer
        self._lock = threading.RLock()
        self._pool = threading.Lock()
        """Separate from the writer's lock, so that no reader waits for a writer."""
        self._idle: list[sqlite3.Connection] = []
        self._closed = False
        self.revision = 0
        """Number of durable transactions; shows readers whether anything but samples was added."""
        if uri is None and writer is not None:
            # A database in memory has nothing to write out, so its owner need not close it.
            weakref.finalize(self, writer.close)

    @contextmanager
    def read(self) -> Iterator[sqlite3.Connection]:
        """Lend a connection that reads one consistent state of the database."""
        try:
            if self._uri is None and self.writer is not None:
                with self._lock:
                    yield self.writer
                return
            connection = self._take()
            try:
                connection.execute("BEGIN")
                yield connection
            finally:
                _roll_back(connection)
                self._give_back(connection)
        except sqlite3.Error as error:
            raise StoreReadError(f"the history cannot be read: {error}", where=self._where) from error

    @contextmanager
    def write(self, *, durable: bool = True) -> Iterator[sqlite3.Connection]:
        """Run the block as a transaction; only a durable one survives a loss of power."""
        writer = self.writer
        if writer is None:
            raise StoreWriteError("the history cannot be written", where=self._where)
        with self._lock:
            try:
                writer.execute(f"PRAGMA synchronous = {'FULL' if durable else 'NORMAL'}")
                writer.execute("BEGIN IMMEDIATE")
                yield writer
                writer.execute("COMMIT")
                self.revision += durable
            except sqlite3.Error as error:
                _roll_back(writer)
                raise self._make_write_error(error) from error
            except BaseException:
                _roll_back(writer)
                raise

    def vacuum(self) -> None:
        """Return up to `_VACUUM_PAGES` free pages to the file system."""
        if self.writer is None:
            return
        with self._lock:
            try:
                # As a script: execute() would take one step, which is one page.
                self.writer.executescript(f"PRAGMA incremental_vacuum({_VACUUM_PAGES})")
            except sqlite3.Error as error:
                raise self._make_write_error(error) from error

    def close(self) -> None:
        """Close all connections; reading ones close when they finish."""
        with self._pool:
            self._closed = True
            for connection in self._idle:
                connection.close()
            self._idle.clear()
        with self._lock:
            if self.writer is not None:
                self.writer.close()

    def _take(self) -> sqlite3.Connection:
        with self._pool:
            if self._idle:
                return self._idle.pop()
            closed = self._closed
        if closed or self._uri is None:
            raise StoreReadError("the history is closed", where=self._where)
        connection = connect(self._uri)
        connection.execute("PRAGMA query_only = ON")
        return connection

    def _give_back(self, connection: sqlite3.Connection) -> None:
        with self._pool:
            if not self._closed and len(self._idle) < _MAX_IDLE:
                self._idle.append(connection)
                return
        connection.close()

    def _make_write_error(self, error: sqlite3.Error) -> StoreWriteError:
        code = getattr(error, "sqlite_errorcode", 0) & 0xFF
        hint = "make room on its disk; earlier data is intact" if code in _FULL else ""
        return StoreWriteError(f"the history cannot be written: {error}", where=self._where, hint=hint)


def _roll_back(connection: sqlite3.Connection) -> None:
    """Roll back, unless SQLite has already ended the transaction."""
    with suppress(sqlite3.Error):
        if connection.in_transaction:
            connection.execute("ROLLBACK")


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
_TOLD: Final = (
    "CREATE TABLE told (operator_id INTEGER PRIMARY KEY, data BLOB NOT NULL)",
    """CREATE TABLE IF NOT EXISTS load_parts (
        operator TEXT, seconds INTEGER, start INTEGER, data BLOB NOT NULL, PRIMARY KEY (operator, seconds, start)
    )""",
)

MIGRATIONS: Final[tuple[tuple[str, ...], ...]] = (_FIRST, _BASES, _TOLD)
"""Statements from each version to the next; released steps must never change."""

_ADDITIONS: Final = ("CREATE TABLE IF NOT EXISTS standing (operator TEXT PRIMARY KEY, data BLOB NOT NULL)",)
"""Tables that earlier releases can ignore, and so need no new version. They name their operator, since such a release
may give its id to another."""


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


class _DamagedError(Exception):
    """The file is damaged or is not a database."""


def open_database(path: Path | None, *, now: float) -> OpenedDatabase:
    """Open or create a database; without a path it is in memory.

    A damaged file is renamed, never deleted, and a new one created. A file without write permission opens read-only.
    """
    if path is None:
        connection = connect("file::memory:")
        _prepare(connection, where="")
        return OpenedDatabase(Connections(None, connection, where=""), None)
    where = str(path)
    try:
        if path.is_file() and not _may_write(path):
            return _read_only(path)
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            return OpenedDatabase(_open(path), None)
        except _DamagedError as damage:
            aside = _set_aside(path, now)
            problem = f"{where} was damaged ({damage}); it is kept as {aside.name}, and a new history was created"
            return OpenedDatabase(_open(path), problem)
    except (sqlite3.Error, OSError, _DamagedError) as error:
        raise StoreOpenError(
            f"the history cannot be opened: {error}", where=where, hint="choose another file"
        ) from error


def _open(path: Path) -> Connections:
    uri = path.absolute().as_uri()
    connection = connect(f"{uri}?mode=rwc")
    try:
        _check_integrity(connection)
        _prepare(connection, where=str(path))
    except BaseException:
        connection.close()
        raise
    return Connections(f"{uri}?mode=rw", connection, where=str(path))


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
    return OpenedDatabase(Connections(uri, None, where=str(path)), problem)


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
    for statement in _ADDITIONS:
        connection.execute(statement)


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
