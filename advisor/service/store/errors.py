"""Errors of the history (exit code 3), and the rows that cannot be read."""

import logging
import sqlite3
from collections import Counter
from typing import Final

from advisor.errors import InputError, OutputError

_LOG: Final = logging.getLogger(__name__)


class StoreOpenError(InputError):
    """The history file cannot be opened, created or used by this version."""


class StoreReadError(InputError):
    """Stored data cannot be read."""


class StoreWriteError(OutputError):
    """Data was not stored, such as on a full disk; earlier data is intact."""


class UnreadableRows:
    """Counts rows that are damaged or of another version, each once."""

    def __init__(self) -> None:
        self._operators: dict[tuple[str, int], str] = {}

    def add(self, table: str, row_id: int, error: Exception, *, operator: str = "") -> None:
        """Count a row that was skipped; `operator` is "" where unknown."""
        if (table, row_id) in self._operators:
            return
        self._operators[table, row_id] = operator
        count = len(self._operators)
        # Thousands of rows may be of another version: only the first, the second, the fourth and so on are logged.
        if count & (count - 1) == 0:
            suffix = f" of {operator}" if operator else ""
            _LOG.warning("row %d in %s%s cannot be read, %d so far: %s", row_id, table, suffix, count, error)

    def count_by_operator(self) -> Counter[str]:
        """Return the number of unreadable rows by operator, "" if unknown."""
        return Counter(self._operators.copy().values())

    def forget_deleted(self, connection: sqlite3.Connection) -> None:
        """Stop counting rows that are no longer in the database."""
        for table, row_id in self._operators.copy():
            query = f"SELECT 1 FROM {table} WHERE rowid = ?"  # noqa: S608 - names of our own tables
            if connection.execute(query, (row_id,)).fetchone() is None:
                del self._operators[table, row_id]
