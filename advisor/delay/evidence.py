"""What the operator's log and metrics show of its work; times are Unix seconds."""

import math
from array import array
from bisect import bisect_right
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from advisor.delay.reconciles import ReconcileAssembler
from advisor.knowledge.versions import find_controller
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import ObjectId

_KEPT_RECONCILES: Final = 3
"""Two that have finished, which a verdict may need, and one that runs."""
_MISSED_SCRAPES: Final = 3.0
_DEPTH: Final = "workqueue_depth"
_LONGEST: Final = "workqueue_longest_running_processor_seconds"
_HANDED_OUT: Final = "workqueue_queue_duration_seconds_count"
_REQUESTS: Final = "rest_client_requests_total"
SCRAPED_SERIES: Final = (_DEPTH, _LONGEST, _HANDED_OUT, _REQUESTS)

Sample = tuple[str, Mapping[str, str], float]
"""Name, labels and value."""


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
        self.namespaces: set[str] = set()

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
            self.namespaces.add(record.namespace)
        if reconcile.is_new or not log.begins:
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


class Queue(NamedTuple):
    """One controller's queue in one scrape."""

    depth: float
    longest_running_seconds: float


class Scrape(NamedTuple):
    """The operator's metrics at one time; it has no queues before it leads and has filled its caches."""

    time: float
    queues: Mapping[str, Queue]  # by controller
    failed_writes: float  # since its start, with 5xx, 429 or no answer

    @classmethod
    def from_samples(cls, time: float, samples: Iterable[Sample]) -> "Scrape":
        """Read the samples of `SCRAPED_SERIES`."""
        queues: dict[str, Queue] = {}
        failed_writes, has_worked = 0.0, False
        for name, labels, value in samples:
            if name == _REQUESTS:
                code = labels.get("code", "")
                has_failed = code == "429" or code.startswith("5") or not code.isdigit()
                failed_writes += value if has_failed and labels.get("method") != "GET" else 0.0
            elif name == _HANDED_OUT:
                has_worked |= value > 0.0
            else:
                controller = find_controller(labels.get("controller") or labels.get("name", ""))
                depth, longest = queues.get(controller, (0.0, 0.0))
                queues[controller] = Queue(depth + value, longest) if name == _DEPTH else Queue(depth, value)
        return cls(time, queues if has_worked else {}, failed_writes)


class Health:
    """Whether the metrics show the operator down, behind or failing.

    Attributes:
        failed_at: the last scrape that had more failed writes than the one before.
    """

    def __init__(self) -> None:
        self._last: Scrape | None = None
        self._pause_seconds = math.inf
        self._empty_at: dict[str, float] = {}
        self._drained_at: dict[str, float] = {}
        self._behind: set[str] = set()
        self.failed_at = -math.inf

    def add(self, scrape: Scrape) -> None:
        """Add the next scrape."""
        before, self._last = self._last, scrape
        if before is not None:
            self._pause_seconds = scrape.time - before.time
            if scrape.failed_writes > before.failed_writes:
                self.failed_at = scrape.time
            queued = {name for name, queue in before.queues.items() if queue.depth}
            self._behind = {name for name, queue in scrape.queues.items() if queue.depth and name in queued}
        for name, queue in scrape.queues.items():
            if self._empty_at.get(name, math.inf) < scrape.time - queue.longest_running_seconds:
                self._drained_at[name] = self._empty_at.pop(name)
            if not queue.depth:
                self._empty_at.setdefault(name, scrape.time)

    def get_drained_at(self, kind: str) -> float:
        """Return the latest time at which a kind's queue was empty, and whose running reconciles have ended."""
        return self._drained_at.get(kind.lower(), -math.inf)

    def shows_trouble(self, kind: str, now: float) -> bool:
        """Whether the operator is down now, fails to write, or is behind with a kind of object."""
        last = self._last
        if last is None or not last.queues or now - last.time > _MISSED_SCRAPES * self._pause_seconds:
            return True
        return self.failed_at == last.time or kind.lower() in self._behind
