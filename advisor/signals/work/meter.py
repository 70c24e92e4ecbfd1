"""Adds up the operator's log by key and interval, and finds its hot keys; times are Unix seconds.

Each line adds the time since its reconcile's previous line, so no end of a reconcile has to be guessed. A watcher runs
this as lines arrive, within `WATCHER_BOUNDS`. A file is replayed through it, and keeps every key.
"""

import math
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable
from copy import copy
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import astuple, replace

from advisor.delay.reconciles import LoggedReconcile, ReconcileAssembler
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.inputs.work import HotKeyLimits, Key, Purpose, Work, WorkInterval, WorkRow
from advisor.signals.work.hot_keys import PANE_SECONDS, WINDOW_PANES, BacklogCheck, HotKeys, WriterFinder
from advisor.signals.work.purposes import Purposes

_KEPT_FACTOR: Final = 3.0
"""Weight of a key that had a row in the interval before. Among equal keys the same ones stay, with whole totals."""


class WorkBounds(NamedTuple):
    """How much is kept. Lighter keys of an interval are summed by namespace, and lighter namespaces by controller."""

    seconds: float
    panes_in_interval: int
    key_rows: int
    namespace_rows: int


WATCHER_BOUNDS: Final = WorkBounds(seconds=3600.0, panes_in_interval=8, key_rows=64, namespace_rows=32)


class _Tally(Struct, gc=False):
    """The figures of a `WorkRow`, in its order, while its pane lasts."""

    busy_since: float
    first_line: float
    last_line: float
    busy_seconds: float = 0.0
    reconciles: int = 0
    errors: int = 0
    conflicts: int = 0
    control_flow_errors: int = 0
    pods_created: int = 0


class WorkMeter:
    """Takes log records in order; not thread-safe.

    Attributes:
        purposes: takes the changes of objects; with ``bounds`` as they happen, else at any time before `export`.
    """

    def __init__(
        self,
        has_backlog: BacklogCheck = lambda _controller, _time: True,
        find_writer: WriterFinder = lambda _key, _time: "",
        bounds: WorkBounds | None = None,
    ) -> None:
        self.purposes = Purposes()
        self.hot_keys = HotKeys(has_backlog, find_writer, HotKeyLimits())
        self._bounds = bounds
        self._assembler = ReconcileAssembler()
        self._since = math.inf
        self._number = 0
        self._pane: dict[tuple[Key, bool], _Tally] = {}  # by key, and whether they are retries
        self._pending: list[tuple[int, list[WorkRow]]] = []  # numbered panes that are in no interval yet
        self._intervals: deque[WorkInterval] = deque()

    def add(self, record: LogRecord) -> LoggedReconcile:
        """Add the next record about a key, and return its reconcile."""
        number = record.time // PANE_SECONDS
        if number != self._number and not 0 < self._number - number <= WINDOW_PANES:  # a late line joins this pane
            self._turn_to(int(number))
        reconcile = self._assembler.add(record)
        previous, time = reconcile.previous_line, reconcile.last_line
        row = self._pane.get((reconcile.key, reconcile.is_retry))
        if row is None:
            row = self._pane[reconcile.key, reconcile.is_retry] = _Tally(previous, time, time)
            self._since = min(self._since, time)
        elif time > row.last_line:
            row.last_line = time
        row.busy_seconds += time - previous
        row.reconciles += reconcile.is_new
        if record.subject is Subject.POD_CREATED:
            row.pods_created += 1
        elif record is reconcile.error:
            row.errors += 1
            row.conflicts += reconcile.has_conflict
            row.control_flow_errors += reconcile.has_control_flow_error
        return reconcile

    def advance(self, now: float) -> None:
        """State that the log has no further line before a time."""
        if (number := int(now // PANE_SECONDS)) > self._number:
            self._turn_to(number)

    def with_limits(self, limits: HotKeyLimits) -> "WorkMeter":
        """Return a view of an ended log with other limits for hot keys; a meter with bounds has no panes for that."""
        meter = copy(self)
        meter.hot_keys = self.hot_keys.make_empty(limits)
        for number, rows in self._pending:
            meter.hot_keys.add_pane(number, rows)
        return meter

    def export(self, since: float = -math.inf) -> Work | None:
        """Return the work from a time on; None before the first reconcile."""
        if self._since == math.inf:
            return None
        panes = [*(rows for _, rows in self._pending), self._list_open_rows()]
        groups = [panes] if self._bounds else [[pane] for pane in panes]
        intervals = (*self._intervals, *(self._make_interval(group) for group in groups if any(group)))
        periods = (period for own in self.hot_keys.periods.values() for period in own if period.last >= since)
        return Work(
            since=self._since,
            intervals=tuple(interval for interval in intervals if interval.end >= since),
            hot_periods=tuple(sorted(periods, key=lambda period: period.since)),
        )

    def _list_open_rows(self) -> list[WorkRow]:
        return [
            WorkRow(key, Purpose.RETRIES if is_retry else Purpose.UNKNOWN, *astuple(tally))
            for (key, is_retry), tally in self._pane.items()
        ]

    def _turn_to(self, number: int) -> None:
        if rows := self._list_open_rows():
            self.hot_keys.add_pane(self._number, rows)
            self._pending.append((self._number, rows))
            self._pane = {}
        bounds, before, self._number = self._bounds, self._number, number
        if bounds is not None and number // bounds.panes_in_interval != before // bounds.panes_in_interval:
            self._close_interval(number * PANE_SECONDS, bounds)

    def _close_interval(self, now: float, bounds: WorkBounds) -> None:
        intervals, interval_seconds = self._intervals, bounds.panes_in_interval * PANE_SECONDS
        if self._pending:
            intervals.append(self._make_interval(rows for _, rows in self._pending))
            self._pending = []
        oldest, max_count = now - bounds.seconds, bounds.seconds / interval_seconds
        while intervals and (intervals[0].end < oldest or len(intervals) > max_count):
            intervals.popleft()
        self.hot_keys.forget_before(oldest)
        self.purposes.forget_past()
        self._assembler.forget_before(now - MAX_BACKOFF_SECONDS - interval_seconds)

    def _make_interval(self, panes: Iterable[list[WorkRow]]) -> WorkInterval:
        rows = _sum_rows((row for pane in panes for row in pane), lambda row: (row.key, self._find_purpose(row)))
        end = max(row.last_line for row in rows)
        return WorkInterval(
            start=min(row.busy_since for row in rows),
            end=end,
            rows=tuple(rows if self._bounds is None else self._fold(rows, self._bounds)),
            key_counts=dict(Counter(key.controller for key in {row.key for row in rows})),
            polled_counts=self.purposes.count_polled(end),
        )

    def _find_purpose(self, row: WorkRow) -> Purpose:
        if self.hot_keys.is_hot(row):
            return Purpose.HOT_KEY
        return self.purposes.find(row) if row.purpose is Purpose.UNKNOWN else row.purpose

    def _fold(self, rows: list[WorkRow], bounds: WorkBounds) -> list[WorkRow]:
        """Return the heaviest rows and those of hot keys, and the sums of the others."""
        kept = {row.key for row in self._intervals[-1].rows} if self._intervals else set()

        def rank(row: WorkRow) -> tuple[bool, float]:
            weight = row.busy_seconds * (_KEPT_FACTOR if row.key in kept else 1.0)
            return row.key not in self.hot_keys.periods, -weight

        rows = sorted(rows, key=rank)
        light = rows[bounds.key_rows :]
        namespaces = sorted(_sum_rows(light, lambda row: (row.key._replace(name=""), row.purpose)), key=rank)
        light = namespaces[bounds.namespace_rows :]
        controllers = _sum_rows(light, lambda row: (row.key._replace(namespace=""), row.purpose))
        return [*rows[: bounds.key_rows], *namespaces[: bounds.namespace_rows], *controllers]


def _sum_rows(rows: Iterable[WorkRow], get_group: Callable[[WorkRow], tuple[Key, Purpose]]) -> list[WorkRow]:
    groups = defaultdict[tuple[Key, Purpose], list[WorkRow]](list)
    for row in rows:
        groups[get_group(row)].append(row)
    sums = []
    for (key, purpose), group in groups.items():
        if len(group) == 1:
            sums.append(replace(group[0], key=key, purpose=purpose))
        else:
            _, _, busy_since, first_line, last_line, *figures = zip(*map(astuple, group), strict=True)
            sums.append(WorkRow(key, purpose, min(busy_since), min(first_line), max(last_line), *map(sum, figures)))
    return sums
