"""In-memory history of scrapes and log records, and peaks of the last minute.

A reconcile of a large cluster writes a line for each Pod. Only lines that affect the analysis are kept, so the history
gives the same results as the whole log.
"""

import threading
from array import array
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from operator import attrgetter

from msgspec import structs

from advisor.model.inputs.source_data import LogRecord, Series, Subject
from advisor.model.reason import Loop
from advisor.sidecar.keys.shared_history import SharedHistory
from advisor.sidecar.views import PeaksView
from advisor.sources.metrics.exposition_parser import Exposition, Sample

_Key = tuple[str, str, str]
FAILURE_SUBJECTS = frozenset({Subject.FAILURE, Subject.LEADER_LOST})
"""Subjects of the records that explain a failure of the whole operator."""
_MAX_FAILURES = 500
_ERROR_SECONDS = 1200.0
"""A key that still fails has a newer error by then: controller-runtime retries after at most 1000 s."""


def condense_records(records: Iterable[LogRecord]) -> list[LogRecord]:
    """Drop plain lines between two other lines of the same reconcile."""
    kept: list[LogRecord | None] = []
    between: dict[str, int] = {}
    seen: set[str] = set()
    before = None
    for record in records:
        # The same record object may represent several equivalent lines.
        if record is before:
            continue
        before, identity = record, record.reconcile_id
        if identity in seen:
            dropped = between.pop(identity, None)
            if dropped is not None:
                kept[dropped] = None
            if record.subject is Subject.LINE:
                between[identity] = len(kept)
        elif identity:
            seen.add(identity)
        kept.append(record)
    return [record for record in kept if record is not None]


class RecordRing:
    """Thread-safe history of log records.

    Other lines displace neither the operator's latest failures nor the last error of a key that has not run since.
    """

    def __init__(self, most: int = 20_000) -> None:
        self._most = most
        self._kept = SharedHistory[LogRecord](attrgetter("controller", "namespace", "name"), lambda _: 1)
        self._deletions: dict[_Key, LogRecord] = {}  # the first of each running reconcile, which counts the others
        self._limit = most
        self._lasts: dict[_Key, LogRecord] = {}
        self._identities: dict[_Key, str] = {}
        self._failures: dict[LogRecord, None] = {}  # an ordered set
        self._old_errors: dict[_Key, LogRecord] = {}
        self._lock = threading.Lock()

    def resize(self, share: float) -> None:
        """Limit the history to a share of its usual size."""
        with self._lock:
            self._limit = max(1, round(self._most * share))
            self._shrink()

    def set_loops(self, loops: Iterable[Loop]) -> None:
        """Name the present loops, whose records are dropped first."""
        with self._lock:
            self._kept.set_loops({(loop.kind.lower(), loop.namespace, loop.name): loop.subject for loop in loops})

    def add(self, records: Iterable[LogRecord]) -> None:
        """Add records in the order of the log."""
        with self._lock:
            for record in records:
                self._add(record)
            self._shrink()

    def records(self) -> list[LogRecord]:
        """Return the records by time; those of each key are in log order."""
        with self._lock:
            pending = (*self._deletions.values(), *self._lasts.values())
            records = (*self._old_errors.values(), *self._kept, *pending, *self._failures)
        return sorted(records, key=attrgetter("time"))

    def _add(self, record: LogRecord) -> None:
        if record.subject in FAILURE_SUBJECTS:
            self._failures[record] = None
            if len(self._failures) > _MAX_FAILURES:
                del self._failures[next(iter(self._failures))]
            return
        if not record.name:
            if record.subject is not Subject.LINE:
                self._kept.append(record)
            return
        key = (record.controller, record.namespace, record.name)
        is_new = self._identities.get(key) != record.reconcile_id
        if not is_new and record.subject is Subject.LINE:
            self._lasts[key] = record
            return
        is_deletion = record.subject is Subject.POD_DELETED and bool(record.detail)
        if is_deletion and not is_new and (first := self._deletions.get(key)):
            self._deletions[key] = structs.replace(first, count=(first.count or 1) + 1)
            self._lasts[key] = structs.replace(record, subject=Subject.LINE, detail="")
            return
        for pending in (self._deletions, self._lasts):
            if key in pending:
                self._kept.append(pending.pop(key))
        # Moved to the end, as the first keys are dropped first.
        self._identities.pop(key, None)
        self._identities[key] = record.reconcile_id
        if is_deletion:
            self._deletions[key] = record
        else:
            self._kept.append(record)

    def _shrink(self) -> None:
        for dropped, _ in self._kept.shrink(self._limit):
            self._keep_error(dropped)
        while len(self._identities) > self._limit:
            key = next(iter(self._identities))
            del self._identities[key]
            self._lasts.pop(key, None)
            self._deletions.pop(key, None)

    def _keep_error(self, dropped: LogRecord) -> None:
        """Keep a dropped error until a later reconcile of its key is dropped."""
        key, errors = (dropped.controller, dropped.namespace, dropped.name), self._old_errors
        if key in errors and errors[key].reconcile_id != dropped.reconcile_id:
            del errors[key]
        if dropped.subject is Subject.ERROR:
            errors[key] = dropped
        while errors:
            key, oldest = next(iter(errors.items()))
            if len(errors) <= self._limit and oldest.time >= dropped.time - _ERROR_SECONDS:
                break
            del errors[key]


_Identity = tuple[str, tuple[tuple[str, str], ...]]

_VALUE_BYTES = 8
_REFERENCE_BYTES = 8
_IDENTITY_BYTES = 800
"""Approximate size of the name and labels of a series."""
_PEAK_SECONDS = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RingBounds:
    """Limits of the history; the oldest scrapes are dropped first."""

    seconds: float = 900.0
    """Enough for an analysis of the current load; Prometheus has longer histories."""
    most_samples: int = 1_000_000
    most_bytes: int = 16 << 20
    most_series: int = 20_000
    """Limit of one scrape; further series are dropped."""


@dataclass(slots=True)
class _Columns:
    """Series of consecutive scrapes, with the number of those scrapes."""

    identities: tuple[_Identity, ...]
    rows: int = 0


@dataclass(frozen=True, slots=True)
class _Row:
    """One scrape: a value for each column."""

    time: float
    columns: _Columns
    values: "array[float]"


class _Names:
    """Names and labels of all columns, each stored once."""

    def __init__(self) -> None:
        self._held: dict[_Identity, tuple[_Identity, int]] = {}

    def __len__(self) -> int:
        """Return the number of distinct series."""
        return len(self._held)

    def columns(self, identities: tuple[_Identity, ...]) -> _Columns:
        """Create columns, whose names are stored until `release`."""
        kept = []
        for identity in identities:
            shared, count = self._held.get(identity, (identity, 0))
            self._held[shared] = (shared, count + 1)
            kept.append(shared)
        return _Columns(tuple(kept))

    def release(self, columns: _Columns) -> None:
        """Drop names that no other columns use."""
        for identity in columns.identities:
            shared, count = self._held[identity]
            if count > 1:
                self._held[shared] = (shared, count - 1)
            else:
                del self._held[shared]


class Ring:
    """Thread-safe history of scraped samples."""

    def __init__(self, bounds: RingBounds | None = None) -> None:
        self._bounds = bounds or RingBounds()
        self._rows: deque[_Row] = deque()
        self._names = _Names()
        self.sample_count = 0
        self._references = 0
        self._lock = threading.Lock()

    @property
    def size_bytes(self) -> int:
        """Approximate memory use."""
        held = self.sample_count * _VALUE_BYTES + self._references * _REFERENCE_BYTES
        return held + len(self._names) * _IDENTITY_BYTES

    def span(self) -> tuple[float, float] | None:
        """Return the Unix times of the first and last scrape, None without any."""
        with self._lock:
            return (self._rows[0].time, self._rows[-1].time) if self._rows else None

    def take(self, time: float, exposition: Exposition) -> None:
        """Add the samples of a scrape.

        If its time is earlier than that of others, the clock was set back, and those are dropped.
        """
        with self._lock:
            while self._rows and self._rows[-1].time >= time:
                self._drop(self._rows.pop())
            self._append(time, exposition.samples)
            self._trim()

    def expire(self, now: float) -> None:
        """Drop the scrapes that are too old at a Unix time, and a single one, which shows no change."""
        with self._lock:
            while self._rows and (len(self._rows) == 1 or self._rows[0].time < now - self._bounds.seconds):
                self._drop(self._rows.popleft())

    def series(self) -> list[Series]:
        """Return copies of all series."""
        with self._lock:
            rows = tuple(self._rows)
        by_identity: dict[_Identity, Series] = {}
        for row in rows:
            for identity, value in zip(row.columns.identities, row.values, strict=True):
                series = by_identity.get(identity)
                if series is None:
                    series = by_identity[identity] = Series(identity[0], dict(identity[1]))
                series.times.append(row.time)
                series.values.append(value)
        return list(by_identity.values())

    def _append(self, time: float, samples: list[Sample]) -> None:
        kept = samples[: self._bounds.most_series]
        identities = tuple((sample.name, sample.labels) for sample in kept)
        columns = self._rows[-1].columns if self._rows else None
        if columns is None or columns.identities != identities:
            columns = self._names.columns(identities)
            self._references += len(identities)
        columns.rows += 1
        self._rows.append(_Row(time, columns, array("d", (sample.value for sample in kept))))
        self.sample_count += len(kept)

    def _trim(self) -> None:
        """Drop the oldest rows beyond the limits, but never the last one."""
        bounds = self._bounds
        while len(self._rows) > 1 and (
            self._rows[0].time < self._rows[-1].time - bounds.seconds
            or self.sample_count > bounds.most_samples
            or self.size_bytes > bounds.most_bytes
        ):
            self._drop(self._rows.popleft())

    def _drop(self, row: _Row) -> None:
        columns = row.columns
        self.sample_count -= len(row.values)
        columns.rows -= 1
        if columns.rows == 0:
            self._names.release(columns)
            self._references -= len(columns.identities)


class Peaks:
    """Thread-safe peaks of the last minute."""

    def __init__(self) -> None:
        self._scrapes: deque[tuple[float, PeaksView]] = deque()
        self._lock = threading.Lock()

    def take(self, time: float, exposition: Exposition) -> None:
        """Add a scrape."""
        gauges = PeaksView()
        parts = {
            "workqueue_depth": gauges.depth,
            "controller_runtime_active_workers": gauges.active_workers,
            "workqueue_longest_running_processor_seconds": gauges.longest_running_seconds,
        }
        for sample in exposition.samples:
            part = parts.get(sample.name)
            if part is not None:
                labels = dict(sample.labels)
                controller = labels.get("controller") or labels.get("name", "")
                # The depth has one series per priority, the others have one per controller.
                part[controller] = part.get(controller, 0.0) + sample.value
        with self._lock:
            # Later times come from before the clock was set back.
            while self._scrapes and self._scrapes[-1][0] >= time:
                self._scrapes.pop()
            while self._scrapes and self._scrapes[0][0] < time - _PEAK_SECONDS:
                self._scrapes.popleft()
            self._scrapes.append((time, gauges))

    def view(self, now: float) -> PeaksView:
        """Return the peaks of the last minute, empty without scrapes."""
        with self._lock:
            recent = [gauges for time, gauges in self._scrapes if now - _PEAK_SECONDS <= time]
        return PeaksView(
            depth=_largest(gauges.depth for gauges in recent),
            active_workers=_largest(gauges.active_workers for gauges in recent),
            longest_running_seconds=_largest(gauges.longest_running_seconds for gauges in recent),
        )


def _largest(values: Iterator[dict[str, float]]) -> dict[str, float]:
    largest: dict[str, float] = {}
    for entry in values:
        for controller, value in entry.items():
            largest[controller] = max(value, largest.get(controller, value))
    return largest
