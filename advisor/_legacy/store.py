"""Queries of the history that the service no longer makes."""

import sqlite3
from collections.abc import Mapping, Sequence

from advisor.service.store.records import RecentVerdict
from advisor.service.store.reports import recent_verdicts
from advisor.service.store.store import Store


def has_report(self: Store) -> bool:
    """Whether there is any report."""
    return any(self.report_times(operator) for operator in self.operators())


def get_queue_waits(self: Store, operators: Sequence[str], *, limit: int) -> dict[str, list[float | None]]:
    """Return the mean queue waits of operators' last reports in seconds, oldest first."""
    return _select_waits(self.recent_verdicts(operators, limit=limit))


def queue_waits(connection: sqlite3.Connection, operators: Sequence[str], limit: int) -> dict[str, list[float | None]]:
    """Return the same as `get_queue_waits`, from a connection."""
    return _select_waits(recent_verdicts(connection, operators, limit))


def _select_waits(recent: Mapping[str, Sequence[RecentVerdict]]) -> dict[str, list[float | None]]:
    return {name: [verdict.queue_wait_seconds for verdict in verdicts] for name, verdicts in recent.items()}
