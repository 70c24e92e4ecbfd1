"""Table of notices for each receiver: those that wait, and what became of the others."""

from collections.abc import Iterable
from typing import NamedTuple

from advisor.service.record.values import Delivery, DeliveryState
from advisor.service.store.connections import Connections


class OutboxRow(NamedTuple):
    """A notice that waits since a Unix time; ``may_have_arrived`` if a request with it got no answer."""

    id: int
    time: float
    may_have_arrived: bool
    document: bytes


class Outbox:
    """Reads and writes the outbox, with the errors of `Store`."""

    def __init__(self, connections: Connections) -> None:
        self._connections = connections

    def add(self, receiver: str, time: float, kind: str, incident_id: int | None, document: bytes) -> None:
        """Add a notice, in the caller's transaction if it has one."""
        with self._connections.write() as connection:
            connection.execute(
                "INSERT INTO outbox (receiver, time, kind, incident_id, data) VALUES (?, ?, ?, ?, ?)",
                (receiver, time, kind, incident_id, document),
            )

    def list_pending(self, receiver: str, limit: int) -> list[OutboxRow]:
        """Return the notices that wait for a receiver, the oldest first."""
        with self._connections.read() as connection:
            rows = connection.execute(
                "SELECT id, time, may_have_arrived, data FROM outbox WHERE state = 'pending' AND receiver = ? "
                "ORDER BY id LIMIT ?",
                (receiver, limit),
            )
            return list(map(OutboxRow._make, rows))

    def count_pending(self, receiver: str) -> tuple[int, float | None]:
        """Return how many notices wait for a receiver, and since when the oldest does."""
        query = "SELECT count(*), min(time) FROM outbox WHERE state = 'pending' AND receiver = ?"
        with self._connections.read() as connection:
            count, since = connection.execute(query, (receiver,)).fetchone()
        return count, since

    def list_deliveries(self, incident_id: int) -> list[Delivery]:
        """Return the notices of an incident in order."""
        query = "SELECT receiver, kind, time, state FROM outbox WHERE incident_id = ? ORDER BY id"
        with self._connections.read() as connection:
            rows = connection.execute(query, (incident_id,)).fetchall()
        return [Delivery(receiver, kind, time, DeliveryState(state)) for receiver, kind, time, state in rows]

    def supersede(self, old_id: int, new_id: int, kind: str, document: bytes) -> None:
        """Delete a notice, and rewrite the later one that stands for it."""
        with self._connections.write() as connection:
            connection.execute("DELETE FROM outbox WHERE id = ?", (old_id,))
            connection.execute("UPDATE outbox SET kind = ?, data = ? WHERE id = ?", (kind, document, new_id))

    def mark(self, ids: Iterable[int], *, may_have_arrived: bool) -> None:
        """Note whether a receiver may have some notices."""
        if rows := [(may_have_arrived, row_id) for row_id in ids]:
            with self._connections.write() as connection:
                connection.executemany("UPDATE outbox SET may_have_arrived = ? WHERE id = ?", rows)

    def finish(self, ids: Iterable[int], time: float, state: DeliveryState) -> None:
        """Note that notices were delivered or dropped."""
        if rows := [(state.value, time, row_id) for row_id in ids]:
            with self._connections.write() as connection:
                connection.executemany("UPDATE outbox SET state = ?, time = ?, data = '' WHERE id = ?", rows)

    def prune(self, oldest: float) -> None:
        """Delete the notices from before a Unix time, and the finished ones that no incident shows."""
        query = "DELETE FROM outbox WHERE time < ? OR (state != 'pending' AND incident_id IS NULL)"
        with self._connections.write(durable=False) as connection:
            connection.execute(query, (oldest,))
