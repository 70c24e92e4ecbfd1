"""Follows what holds objects up, for the sidecar's metrics and for the reasons of reports."""

import threading
from collections.abc import Iterable
from typing import Final

from advisor.model.harm import Harm
from advisor.model.inputs.source_data import LogRecord, ObjectChange
from advisor.model.reason import Loop, Reason, ReasonKind
from advisor.reasons.judge import Judge

_FORGET_SECONDS: Final = 60.0
"""Interval at which ended reasons are dropped."""
_REUSE_SECONDS_PER_OBJECT: Final = 0.02
_LONGEST_REUSE_SECONDS: Final = 30.0
"""Counting 10,000 stuck Pods takes a quarter of a CPU second, so a large count is reused for some scrapes."""


class BlockedObjects:
    """A thread-safe `Judge` that keeps what has ended for ``kept_seconds``."""

    def __init__(self, kept_seconds: float = _FORGET_SECONDS) -> None:
        self._kept_seconds = kept_seconds
        self._tracker = Judge()
        self._lock = threading.Lock()
        self._forgotten_at = self._counted_at = 0.0
        self._counts: dict[tuple[str, ReasonKind], int] = {}

    def set_container(self, name: str | None) -> None:
        """Name the operator's container, so that the exit of another one in its Pod is not taken for its own."""
        self._tracker.operator_container = name

    def add_change(self, change: ObjectChange) -> None:
        """Add one change of an object."""
        with self._lock:
            self._tracker.add_change(change)
            self._forget(change.t)

    def add_complete_lists(self, kinds: Iterable[str], time: float) -> None:
        """Note that all objects of these kinds that exist at a Unix time have been added."""
        with self._lock:
            self._tracker.add_complete_lists(kinds, time)

    def add_records(self, records: Iterable[LogRecord]) -> None:
        """Add records of the operator's log."""
        with self._lock:
            for record in records:
                self._tracker.add_record(record)
                self._forget(record.time)

    def count(self, now: float) -> dict[tuple[str, ReasonKind], int]:
        """Return the number of objects that are held up, by their kind and the kind of reason."""
        with self._lock:
            reuse_seconds = min(_LONGEST_REUSE_SECONDS, _REUSE_SECONDS_PER_OBJECT * sum(self._counts.values()))
            if not 0.0 <= now - self._counted_at < reuse_seconds:
                self._counts, self._counted_at = self._tracker.count_blocked(now), now
            return self._counts

    def list_reasons(self, start: float, end: float) -> tuple[Reason, ...]:
        """Return the reasons of the time between two Unix times."""
        with self._lock:
            return self._tracker.list_reasons(start, end)

    def list_kills(self, since: float, now: float) -> list[Harm]:
        """Return the operator's kill loops that have lasted until ``since`` or longer."""
        with self._lock:
            return list(self._tracker.kills.list_harms(since, now))

    def list_loops(self, now: float) -> list[Loop]:
        """Return the loops that last, those with most API requests first."""
        with self._lock:
            loops = [hold.loop for hold in self._tracker.loops.list_holds(now) if hold.loop and now < hold.expires]
        return sorted(loops, key=lambda loop: -loop.requests_per_second)

    def _forget(self, now: float) -> None:
        if abs(now - self._forgotten_at) >= _FORGET_SECONDS:
            self._forgotten_at = now
            self._tracker.forget_before(now - self._kept_seconds)
