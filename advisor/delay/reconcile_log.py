"""What the operator's log shows of its work; times are Unix seconds.

Objects show that a step is missing, but not why. The log tells an object that was never reconciled from one whose
reconcile failed or did nothing. That takes only begin, end and outcome of a key's last reconciles, so the lines
themselves are not kept.
"""

import math
from array import array
from bisect import bisect_right
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from advisor.delay.recent_namespaces import RecentNamespaces
from advisor.delay.reconciles import ReconcileAssembler
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import ObjectId

_KEPT_RECONCILES: Final = 3
"""Two that have finished, which an attribution may need, and one that runs."""


class Reconcile(NamedTuple):
    """A finished reconcile; ``outcome`` is its error, or the line by which it waited for its cache."""

    began: float
    ended: float
    outcome: LogRecord | None


@dataclass(slots=True)
class _KeyLog:
    """The reconciles of one key, as columns; the last one has no end while it runs."""

    begins: "array[float]" = field(default_factory=lambda: array("d"))
    ends: "array[float]" = field(default_factory=lambda: array("d"))
    outcomes: list[LogRecord | None] = field(default_factory=list)


class ReconcileLog:
    """The reconciles of each object. It may be filled ahead of the time that is judged, as from a recording.

    Attributes:
        since: the time of its first line.
        until: the time of its last line.
        namespaces: those in which the operator has reconciled anything.
    """

    def __init__(self) -> None:
        self._assembler = ReconcileAssembler()
        self._keys: dict[tuple[str, str, str], _KeyLog] = {}
        self.since, self.until = math.inf, -math.inf
        self.namespaces = RecentNamespaces()

    def add(self, record: LogRecord) -> None:
        """Add a record, in the order of the log."""
        if not record.name:
            return
        reconcile = self._assembler.add(record)
        if record.subject is Subject.LINE and not reconcile.is_new:
            return
        log = self._keys.get(reconcile.key)
        if log is None:
            log = self._keys[reconcile.key] = _KeyLog()
        if reconcile.is_new or not log.begins:
            self.namespaces.add(record.namespace)
            if len(log.ends) < len(log.begins):
                log.ends.append(record.time)
            log.begins.append(reconcile.began)
            log.outcomes.append(None)
            self.since, self.until = min(self.since, record.time), record.time
        log.outcomes[-1] = reconcile.error or reconcile.expectation
        if reconcile.has_ended and len(log.ends) < len(log.begins):
            log.ends.append(record.time)

    def list_last(self, subject: ObjectId, now: float) -> list[Reconcile]:
        """Return an object's last two reconciles that had finished at a time, the later one first."""
        log = self._find(subject)
        if log is None:
            return []
        count = bisect_right(log.ends, now)
        return [Reconcile(log.begins[at], log.ends[at], log.outcomes[at]) for at in (count - 1, count - 2) if at >= 0]

    def shows_none(self, subject: ObjectId, since: float, now: float) -> bool:
        """Whether the log covers a time, and no reconcile of an object began in it."""
        log = self._find(subject)
        has_begun = log is not None and bisect_right(log.begins, now) > bisect_right(log.begins, since)
        return self.since <= since < self.until and not has_begun

    def forget_before(self, time: float) -> None:
        """Keep only the last reconciles of the keys that have had one since a time."""
        self._assembler.forget_before(time)
        self._keys = {key: log for key, log in self._keys.items() if log.begins[-1] >= time}
        for log in self._keys.values():
            count = max(0, len(log.begins) - _KEPT_RECONCILES)
            del log.begins[:count], log.ends[:count], log.outcomes[:count]

    def _find(self, subject: ObjectId) -> _KeyLog | None:
        return self._keys.get((subject.kind.lower(), subject.namespace, subject.name))
