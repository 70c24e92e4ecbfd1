"""Table of summaries of an operator's load. They are derived from samples and reports, and can be made again."""

import zlib
from contextlib import suppress
from typing import Final

from advisor.service.store import compression
from advisor.service.store.connections import Connections

_TABLE_EXISTS: Final = "SELECT 1 FROM sqlite_master WHERE name = 'load_parts'"


class LoadParts:
    """Documents by operator, length and start, each in seconds."""

    def __init__(self, connections: Connections) -> None:
        self._connections = connections

    def read(self, operator: str, seconds: int, since: float) -> dict[int, bytes]:
        """Return the documents of one length by their start, without damaged ones."""
        query = "SELECT start, data FROM load_parts WHERE operator = ? AND seconds = ? AND start >= ?"
        with self._connections.read() as connection:
            # A read-only file of an earlier release lacks the table.
            has_table = connection.execute(_TABLE_EXISTS).fetchone()
            rows = connection.execute(query, (operator, seconds, since)).fetchall() if has_table else []
        documents = {}
        for start, data in rows:
            with suppress(TypeError, zlib.error):
                documents[start] = compression.unpack(data)
        return documents

    def add(self, operator: str, seconds: int, start: int, document: bytes) -> None:
        """Add or replace a document."""
        row = (operator, seconds, start, compression.pack(document))
        with self._connections.write(durable=False) as connection:
            connection.execute("INSERT OR REPLACE INTO load_parts VALUES (?, ?, ?, ?)", row)

    def prune(self, seconds: int, before: float) -> None:
        """Delete the documents of one length that start before a Unix time."""
        with self._connections.write(durable=False) as connection:
            connection.execute("DELETE FROM load_parts WHERE seconds = ? AND start < ?", (seconds, before))
