"""Connections to the history's SQLite file, and the writes that wait in memory while its disk is full."""

import logging
import sqlite3
import threading
import weakref
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

from advisor.service.store.errors import StoreReadError, StoreWriteError

_LOG: Final = logging.getLogger(__name__)
_MAX_IDLE: Final = 8
_WAIT_SECONDS: Final = 5.0
_VACUUM_PAGES: Final = 2000
_FULL: Final = (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR)
MAX_UNWRITTEN_BYTES: Final = 48 << 20
"""Memory for the statements that a full disk has refused; the pages that they change take at most as much again."""
_ROW_BYTES: Final = 200
"""What Python needs for one row of parameters, besides its text and data."""

_Statement = tuple[str, list[Any]]
"""SQL, and the parameters of each time that it was run."""


class _Connection(sqlite3.Connection):
    """A connection that notes its changes, so that they can be made again after a failed commit."""

    noted: list[_Statement] | None = None

    def execute(self, sql: str, parameters: Any = (), /) -> sqlite3.Cursor:
        """Run a statement once."""
        cursor = super().execute(sql, parameters)
        if self.noted is not None and not sql.lstrip().startswith("SELECT"):
            self.noted.append((sql, [parameters]))
        return cursor

    def executemany(self, sql: str, parameters: Iterable[Any], /) -> sqlite3.Cursor:
        """Run a statement for each row of parameters."""
        rows = list(parameters)
        cursor = super().executemany(sql, rows)
        if self.noted is not None and rows:
            self.noted.append((sql, rows))
        return cursor


def connect(uri: str) -> sqlite3.Connection:
    """Open a connection in autocommit mode; threads may share it, one at a time."""
    return sqlite3.connect(
        uri, uri=True, timeout=_WAIT_SECONDS, isolation_level=None, check_same_thread=False, factory=_Connection
    )


def is_disk_full(error: BaseException) -> bool:
    """Whether SQLite failed for lack of room; it reports an exceeded quota as an I/O error."""
    return getattr(error, "sqlite_errorcode", 0) & 0xFF in _FULL


class Connections:
    """One writing and several reading connections, for many threads.

    Without a `uri`, as for a database in memory, ``writer`` reads as well. A read-only file has no `writer`.

    With ``unwritten_bytes``, a full disk fails no write. The writer then keeps one transaction open, whose changed
    pages stay in memory, and everyone reads through it until `flush` succeeds. At the limit those writes are given up.
    """

    def __init__(
        self, uri: str | None, writer: sqlite3.Connection | None, *, where: str, unwritten_bytes: int = 0
    ) -> None:
        self._uri = uri
        self._where = where
        self.writer = writer
        self._lock = threading.RLock()
        self._pool = threading.Lock()
        """Separate from the writer's lock, so that no reader waits for a writer."""
        self._idle: list[sqlite3.Connection] = []
        self._closed = False
        self._writing_thread: int | None = None
        self._unwritten: list[_Statement] = []
        self._unwritten_bytes, self._max_unwritten_bytes = 0, unwritten_bytes
        self.disk_error = ""
        """Why writes wait in memory; "" if none do."""
        self.losses = 0
        """How often such writes were given up; what was cached of the database is then wrong."""
        self.revision = 0
        """Number of durable transactions; shows readers whether anything but samples was added."""
        if writer is not None and unwritten_bytes:
            # Nothing then touches the disk before the commit.
            writer.execute("PRAGMA cache_spill = OFF")
            writer.execute("PRAGMA temp_store = MEMORY")
        if uri is None and writer is not None:
            # A database in memory has nothing to write out, so its owner need not close it.
            weakref.finalize(self, writer.close)

    @contextmanager
    def read(self) -> Iterator[sqlite3.Connection]:
        """Lend a connection that reads one consistent state of the database, with this thread's own writes."""
        try:
            is_writing = self._writing_thread == threading.get_ident()
            if self.writer is not None and (self._uri is None or is_writing or self.disk_error):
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
        """Run the block as a transaction, or as part of this thread's; only a durable one survives a loss of power."""
        writer = self.writer
        if writer is None:
            raise StoreWriteError("the history cannot be written", where=self._where)
        with self._lock:
            if self._writing_thread is not None:
                yield writer
                return
            try:
                if not self.disk_error:
                    writer.execute(f"PRAGMA synchronous = {'FULL' if durable else 'NORMAL'}")
                    writer.execute("BEGIN IMMEDIATE")
                with self._note(writer):
                    yield writer
                if not self.disk_error:
                    self._commit(writer)
                self.revision += durable
            except sqlite3.Error as error:
                self._restore(writer)
                raise self._make_write_error(error) from error
            except BaseException:
                self._restore(writer)
                raise

    def flush(self) -> None:
        """Try to store the writes that wait in memory, and give them up if they are too many; call it regularly."""
        with self._lock:
            if self.writer is None or not self.disk_error:
                return
            with suppress(sqlite3.Error):
                self._commit(self.writer)
            if not self.disk_error:
                _LOG.info("%s: the history is stored again", self._where)
            elif self._unwritten_bytes > self._max_unwritten_bytes or not self.writer.in_transaction:
                _LOG.warning("%s: what could not be stored is given up, to free memory", self._where)
                self._unwritten = [statement for statement in self._unwritten if statement[0].startswith("CREATE")]
                self._unwritten_bytes, self.losses, self.revision = 0, self.losses + 1, self.revision + 1
                self._restore(self.writer)

    def vacuum(self) -> None:
        """Return up to `_VACUUM_PAGES` free pages to the file system."""
        with self._lock:
            if self.writer is None or self.disk_error:
                return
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
            self.flush()
            self.disk_error = ""
            if self.writer is not None:
                self.writer.close()

    @contextmanager
    def _note(self, writer: sqlite3.Connection) -> Iterator[None]:
        """Mark this thread as the writing one, and keep the statements of a block that succeeds."""
        statements: list[_Statement] = []
        noting = writer if isinstance(writer, _Connection) and self._max_unwritten_bytes else None
        self._writing_thread = threading.get_ident()
        if noting is not None:
            noting.noted = statements
        try:
            yield
        finally:
            self._writing_thread = None
            if noting is not None:
                noting.noted = None
        self._unwritten += statements
        self._unwritten_bytes += sum(_count_bytes(row) for _, rows in statements for row in rows)

    def _commit(self, writer: sqlite3.Connection) -> None:
        try:
            writer.execute("COMMIT")
        except sqlite3.Error as error:
            if not (self._max_unwritten_bytes and is_disk_full(error)):
                raise
            if not self.disk_error:
                _LOG.warning("%s: nothing is stored until its disk has room: %s", self._where, error)
            self.disk_error = str(error)
            self._restore(writer)
        else:
            self._unwritten, self._unwritten_bytes, self.disk_error = [], 0, ""

    def _restore(self, writer: sqlite3.Connection) -> None:
        """Roll back, and make the writes that wait in memory again."""
        _roll_back(writer)
        if not self.disk_error:
            self._unwritten, self._unwritten_bytes = [], 0
            return
        try:
            writer.execute("BEGIN IMMEDIATE")
            for sql, rows in self._unwritten:
                for row in rows:
                    writer.execute(sql, row)
        except sqlite3.Error:
            _roll_back(writer)  # the next flush gives them up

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
        hint = "make room on its disk; earlier data is intact" if is_disk_full(error) else ""
        return StoreWriteError(f"the history cannot be written: {error}", where=self._where, hint=hint)


def _roll_back(connection: sqlite3.Connection) -> None:
    """Roll back, unless SQLite has already ended the transaction."""
    with suppress(sqlite3.Error):
        if connection.in_transaction:
            connection.execute("ROLLBACK")


def _count_bytes(parameters: Iterable[object]) -> int:
    return _ROW_BYTES + sum(len(value) for value in parameters if isinstance(value, bytes | str))
