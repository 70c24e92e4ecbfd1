"""Keeps the last few reconciles of each object, as the operator's log shows them.

The objects show that an operator step is missing, but not why. The log distinguishes an object that was never
reconciled from an object whose reconcile failed, or did nothing. That takes only the begin, the end and the outcome of
the last reconciles, so the lines themselves are not kept.

For example, the log has a line about the RayCluster "a" at 11.0 s, and an error of the same reconcile at 11.1 s. This
is kept as one `Reconcile` from 11.0 s to 11.1 s, with the error as its outcome. If the log goes on with other objects
until 200 s, it also shows that the operator has not tried "a" again. All times are Unix seconds.
"""

import math
from array import array
from bisect import bisect_left, bisect_right
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from advisor.delay.recent_namespaces import RecentNamespaces
from advisor.delay.reconciles import ReconcileAssembler
from advisor.delay.rounds import Rounds
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import ObjectId

_MAX_KEPT_RECONCILES: Final = 3
"""The reconciles of one object that are kept when the log is trimmed: the last two that have finished, which `blame`
needs, and one that may still be running."""


class Reconcile(NamedTuple):
    """One finished reconcile, with the Unix times of its begin and end.

    ``outcome`` is the log line with its error or write conflict. Without an error, it is the line which says that the
    reconcile waited for the operator's cache. It is None if the reconcile logged neither.
    """

    began: float
    ended: float
    outcome: LogRecord | None


@dataclass(slots=True)
class _ObjectLog:
    """The reconciles of one object in order of time, as parallel columns.

    While the last reconcile is still running, ``ends`` has one entry fewer than the other two columns.
    """

    begins: "array[float]" = field(default_factory=lambda: array("d"))
    ends: "array[float]" = field(default_factory=lambda: array("d"))
    outcomes: list[LogRecord | None] = field(default_factory=list)


class ReconcileLog:
    """The reconciles of each object, from the operator's log.

    A recording adds its whole log before any wait is judged. So each query takes a time, and ignores later reconciles.

    Attributes:
        since: when the first logged reconcile began; infinite while the log is empty.
        until: when the latest logged reconcile began; minus infinity while the log is empty.
        namespaces: the namespaces in which the operator has reconciled any object; at most the `MAX_NAMESPACES` most
            recent.
        rounds: the progress of each controller.
    """

    def __init__(self) -> None:
        self._assembler = ReconcileAssembler()
        self._objects: dict[tuple[str, str, str], _ObjectLog] = {}  # by controller, namespace and name
        self.since = math.inf
        self.until = -math.inf
        self.namespaces = RecentNamespaces()
        self.rounds = defaultdict[str, Rounds](Rounds)

    def add(self, record: LogRecord) -> None:
        """Add the next line of the log. A line that is not about any object is ignored.

        If a reconcile has logged no end, it ends when the next reconcile of the same object begins.
        """
        if not record.name:
            return
        reconcile = self._assembler.add(record)
        if record.subject is Subject.LINE and not reconcile.is_new:
            return  # an ordinary line in the middle of a reconcile shows neither its begin, its end nor its outcome
        log = self._objects.get(reconcile.key)
        if log is None:
            log = _ObjectLog()
            self._objects[reconcile.key] = log
        if reconcile.is_new or not log.begins:
            self.namespaces.add(record.namespace)
            is_previous_running = len(log.ends) < len(log.begins)
            if is_previous_running:
                log.ends.append(record.time)
            self.rounds[record.controller].add(reconcile.began, log.begins[-1] if log.begins else -math.inf)
            log.begins.append(reconcile.began)
            log.outcomes.append(None)
            self.since = min(self.since, record.time)
            self.until = record.time
        log.outcomes[-1] = reconcile.error or reconcile.expectation
        if reconcile.has_ended and len(log.ends) < len(log.begins):
            log.ends.append(record.time)

    def list_last(self, subject: ObjectId, now: float) -> list[Reconcile]:
        """Return the last two reconciles of an object that had finished by ``now``, the later one first.

        The list is shorter, or empty, if the log has fewer finished reconciles of the object. A reconcile that has
        logged neither its end nor an error counts as finished only once the object's next reconcile has begun.
        """
        log = self._get_object_log(subject)
        if log is None:
            return []
        finished_count = bisect_right(log.ends, now)
        indices = (finished_count - 1, finished_count - 2)
        return [Reconcile(log.begins[index], log.ends[index], log.outcomes[index]) for index in indices if index >= 0]

    def list_between(self, subject: ObjectId, since: float, until: float) -> list[Reconcile]:
        """Return the finished reconciles of an object that began from ``since`` to ``until``, if they are kept."""
        log = self._get_object_log(subject)
        if log is None:
            return []
        indices = range(bisect_left(log.begins, since), min(len(log.ends), bisect_right(log.begins, until)))
        return [Reconcile(log.begins[index], log.ends[index], log.outcomes[index]) for index in indices]

    def get_last_begin(self, subject: ObjectId, now: float) -> float:
        """Return when the latest reconcile of an object began, up to ``now``; minus infinity if the log has none."""
        log = self._get_object_log(subject)
        if log is None:
            return -math.inf
        begun_count = bisect_right(log.begins, now)
        return log.begins[begun_count - 1] if begun_count else -math.inf

    def find_last_work(self, now: float) -> float:
        """Return about when the latest reconcile of any object began, up to ``now``; minus infinity without one."""
        return max((rounds.get(now).time for rounds in self.rounds.values()), default=-math.inf)

    def shows_no_reconcile(self, subject: ObjectId, since: float, until: float) -> bool:
        """Whether the log proves that no reconcile of an object began after ``since`` and up to ``until``.

        The log proves nothing unless it had begun by ``since``, and shows that a reconcile of any object began after
        ``since``. So the answer is False for an empty log, and for a log that begins later. The log need not reach
        ``until``.
        """
        log = self._get_object_log(subject)
        has_reconcile = log is not None and bisect_right(log.begins, until) > bisect_right(log.begins, since)
        is_covered = self.since <= since < self.until
        return is_covered and not has_reconcile

    def forget_before(self, time: float) -> None:
        """Forget the objects whose last reconcile began before ``time``.

        Each other object keeps its last `_MAX_KEPT_RECONCILES` reconciles.
        """
        self._assembler.forget_before(time)
        for rounds in self.rounds.values():
            rounds.forget_before(time)
        self._objects = {key: log for key, log in self._objects.items() if log.begins[-1] >= time}
        for log in self._objects.values():
            dropped_count = max(0, len(log.begins) - _MAX_KEPT_RECONCILES)
            del log.begins[:dropped_count]
            del log.ends[:dropped_count]
            del log.outcomes[:dropped_count]

    def _get_object_log(self, subject: ObjectId) -> _ObjectLog | None:
        return self._objects.get((subject.kind.lower(), subject.namespace, subject.name))
