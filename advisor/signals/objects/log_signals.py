"""Signals from the operator's log, which is condensed while it is read.

A key has one reconcile at a time, so a new reconcile id ends the span before it. At info level the last line comes
before the final write, so spans are lower bounds; the verbose start and end lines are exact.
"""

import math
import re
from array import array
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from typing import NamedTuple

from advisor.knowledge.defaults import EXPECTATION_CREATE_TIMEOUT_SECONDS
from advisor.knowledge.logs import SAME_LEASE_LOSS_SECONDS, is_control_flow_error
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.signal import Quality, Signal, Unit, Window
from advisor.model.signals import ExternalSignals, KeyLoad, LogSignals, NamespaceLoad
from advisor.signals.objects.start_phases import ClusterTimes, is_quota_refusal
from advisor.signals.samples.interval_index import IntervalIndex
from advisor.signals.samples.signal_factory import SignalFactory

_WATCH_SKEW_SECONDS = 0.5
"""The operator may see a change earlier than the recorder did."""
_MAX_HOT_PAUSE_SECONDS = 120.0
"""A key that is not reconciled for that long is no longer under the same load."""
_REFUSED_DETAIL = re.compile(r'"[^"]*"|\S*-[a-z0-9]{5}\b')


class Key(NamedTuple):
    """A key of one controller's queue."""

    controller: str
    namespace: str
    name: str


class Failure(NamedTuple):
    """One failed reconcile; ``control_flow`` if KubeRay returned the error on purpose."""

    time: float
    controller: str
    control_flow: bool
    text: str


@dataclass(slots=True)
class KeyTotals:
    """Load of one key in one window."""

    reconciles: int = 0
    busy_seconds: float = 0.0
    errors: int = 0
    conflicts: int = 0
    pods_created: int = 0


@dataclass(slots=True)
class _Spans:
    """Columns of all spans, with a row for each reconcile."""

    key: "array[int]" = field(default_factory=lambda: array("q"))
    start: "array[float]" = field(default_factory=lambda: array("d"))
    end: "array[float]" = field(default_factory=lambda: array("d"))
    errors: "array[int]" = field(default_factory=lambda: array("b"))
    conflicts: "array[int]" = field(default_factory=lambda: array("b"))
    pods: "array[int]" = field(default_factory=lambda: array("l"))

    def open(self, key: int, time: float) -> int:
        """Append a span that begins and ends at ``time``, and return its row."""
        self.key.append(key)
        self.start.append(time)
        self.end.append(time)
        self.errors.append(0)
        self.conflicts.append(0)
        self.pods.append(0)
        return len(self.key) - 1


class _Index(NamedTuple):
    """A log indexed by time; ``held`` has (key, worker group), start and end of each period of skipping."""

    spans: IntervalIndex
    failures: IntervalIndex
    throttles: IntervalIndex
    held: tuple[tuple[tuple[Key, str], float, float], ...]
    held_spans: IntervalIndex


class LogDigest:
    """Condensed log: add records in order, then read windows."""

    def __init__(self) -> None:
        self._spans = _Spans()
        self._keys: list[Key] = []
        self._index: dict[Key, int] = {}
        self._open: dict[tuple[str, str, str], tuple[str, int]] = {}
        self._plain: LogRecord | None = None
        self.throttles: list[tuple[float, float, str]] = []
        self._unmet: dict[int, set[str]] = {}
        self.failures: list[Failure] = []
        self._refusals: dict[int, list[float]] = {}
        self._begins: list[array[float]] = []
        self._begin = float("inf")
        self.leader_losses: list[float] = []
        self.last_elected = -math.inf  # when a process last became the leader
        self.exact = False
        self.records = 0
        self._indexed: tuple[int, _Index] | None = None

    def add(self, record: LogRecord) -> None:
        """Add one record; records must be in the order of the log."""
        self.records += 1
        # A source may pass the same record for several lines without relevant differences.
        if record is self._plain:
            return
        subject, time = record.subject, record.time
        if self.records == 1:
            self._begin = time
        if record.name:
            row = self._row(record)
            if time > self._spans.end[row]:  # max() would be the slowest part of this loop
                self._spans.end[row] = time
            if subject is Subject.LINE:
                self._plain = record
                return
            self._count(row, record)
        if subject is Subject.THROTTLED:
            self.throttles.append((time, record.delay_seconds or 0.0, record.detail))
        elif subject is Subject.LEADER_LOST:
            is_new = not self.leader_losses or abs(time - self.leader_losses[-1]) >= SAME_LEASE_LOSS_SECONDS
            self.leader_losses += [time] if is_new else []
        elif subject is Subject.LEADER_ACQUIRED:
            self.last_elected = time

    def _row(self, record: LogRecord) -> int:
        """Return the row of the record's reconcile, which may be a new one."""
        name = (record.controller, record.namespace, record.name)
        open_id, row = self._open.get(name, ("", -1))
        if row < 0 or open_id != record.reconcile_id:
            key = Key(*name)
            number = self._index.setdefault(key, len(self._keys))
            if number == len(self._keys):
                self._keys.append(key)
                self._begins.append(array("d"))
            self._begins[number].append(record.time)
            row = self._spans.open(number, record.time)
            self._open[name] = (record.reconcile_id, row)
        return row

    def _count(self, row: int, record: LogRecord) -> None:
        match record.subject:
            case Subject.POD_CREATED:
                self._spans.pods[row] += 1
            case Subject.ERROR:
                self._spans.errors[row] = 1
                on_purpose = is_control_flow_error(record.detail)
                self.failures.append(Failure(record.time, record.controller, on_purpose, record.detail))
                if is_quota_refusal(record):
                    self._refusals.setdefault(self._spans.key[row], []).append(record.time)
            case Subject.CONFLICT:
                self._spans.errors[row] = self._spans.conflicts[row] = 1
                self.failures.append(Failure(record.time, record.controller, control_flow=False, text=record.detail))
            case Subject.EXPECTATION:
                self._unmet.setdefault(row, set()).add(record.detail)
            case Subject.START:
                self.exact = self.exact or record.exact

    def complete_start(self, namespace: str, name: str, times: ClusterTimes) -> ClusterTimes:
        """Add the first and the last reconcile and a quota's refusals to the times of a RayCluster's start."""
        number = self._index.get(Key("raycluster", namespace, name))
        if number is None:
            return times
        since, begins = times.admitted or times.created, self._begins[number]
        first = bisect_left(begins, since - _WATCH_SKEW_SECONDS)
        refusals = [time for time in self._refusals.get(number, ()) if times.created <= time <= times.end]
        return replace(
            times,
            reconciled=max(since, begins[first]) if first < len(begins) else None,
            last_reconciled=_find_writing_reconcile(begins, times.end),
            refused=(refusals[0], refusals[-1]) if refusals else None,
        )

    def find_busy_time(self, key: Key, window: Window) -> Window:
        """Return the time in which a key's reconciles of a window came densely; it may begin before the window.

        That is the run of reconciles which exceeds half of the key's mean rate by most (a maximum subarray).
        """
        begins = self._begins[self._index[key]]
        first, last = bisect_left(begins, window.start), bisect_right(begins, window.end)
        usual_rate = (last - first) / window.seconds / 2.0
        best, most = window, 0.0
        end, surplus = window.end, 0.0
        for row in range(last - 1, -1, -1):
            pause = begins[row + 1] - begins[row] if row + 1 < last else math.inf
            surplus -= usual_rate * pause if surplus else 0.0
            if surplus <= 0.0 or pause > _MAX_HOT_PAUSE_SECONDS:
                if row < first:
                    break
                end, surplus = begins[row], 0.0
            surplus += 1.0
            if surplus > most:
                best, most = Window(begins[row], end), surplus
        return best

    def measure_share(self, key: Key, window: Window) -> float | None:
        """Return a key's share of the busy time, from its first line on; None if it has no time in the window."""
        if key not in self._index or (start := max(window.start, self._begins[self._index[key]][0])) >= window.end:
            return None
        totals = self.totals(Window(start, window.end))
        busy_seconds = sum(total.busy_seconds for total in totals.values())
        return totals[key].busy_seconds / busy_seconds if key in totals and busy_seconds else None

    def reaches(self, window: Window) -> bool:
        """Whether the log begins before the end of the window; an idle operator writes no lines."""
        return self._begin <= window.end

    def times(self) -> Window:
        """Return the time from the first to the last line about a key or the operator."""
        throttled = max((time for time, _, _ in self.throttles), default=0.0)
        last = max(self._spans.end, default=0.0)
        return Window(self._begin, max(self._begin, throttled, last, *self.leader_losses))

    def _index_now(self) -> "_Index":
        """Return the index, rebuilt if records were added."""
        if self._indexed is None or self._indexed[0] != self.records:
            held = tuple(self._held_groups())
            index = _Index(
                spans=IntervalIndex(zip(self._spans.start, self._spans.end, strict=True)),
                failures=IntervalIndex((failure.time, failure.time) for failure in self.failures),
                throttles=IntervalIndex((time, time) for time, _, _ in self.throttles),
                held=held,
                held_spans=IntervalIndex((start, end) for _, start, end in held),
            )
            self._indexed = self.records, index
        return self._indexed[1]

    def failures_in(self, window: Window) -> list[Failure]:
        """Return the failed reconciles of a window."""
        near = map(self.failures.__getitem__, self._index_now().failures.rows_near(window))
        return [failure for failure in near if failure.time in window]

    def throttles_in(self, window: Window) -> list[tuple[float, str]]:
        """Return seconds and request of each throttling wait in a window."""
        near = map(self.throttles.__getitem__, self._index_now().throttles.rows_near(window))
        return [(delay, detail) for time, delay, detail in near if time in window]

    def control_flow_errors(self, window: Window, controller: str | None = None) -> int:
        """Return the number of control-flow errors in the window, of one controller or all."""
        return sum(
            failure.control_flow and controller in (None, failure.controller) for failure in self.failures_in(window)
        )

    @property
    def quality(self) -> Quality:
        """Quality of span lengths: exact with verbose lines, else a lower bound."""
        return Quality.EXACT if self.exact else Quality.LOWER_BOUND

    def totals(self, window: Window) -> dict[Key, KeyTotals]:
        """Return the load of each key; a reconcile counts in the window of its end."""
        result: dict[Key, KeyTotals] = defaultdict(KeyTotals)
        spans = self._spans
        for row in self._index_now().spans.rows_near(window):
            start, end = spans.start[row], spans.end[row]
            if end < window.start or start > window.end:
                continue
            totals = result[self._keys[spans.key[row]]]
            totals.busy_seconds += window.overlap(start, end)
            if end <= window.end:
                totals.reconciles += 1
                totals.errors += spans.errors[row]
                totals.conflicts += spans.conflicts[row]
                totals.pods_created += spans.pods[row]
        return dict(result)

    def unmet_groups(self, window: Window) -> dict[tuple[Key, str], float]:
        """Return the longest time that each worker group was skipped, by key and group."""
        index = self._index_now()
        longest: dict[tuple[Key, str], float] = {}
        for name, start, end in map(index.held.__getitem__, index.held_spans.rows_near(window)):
            seconds = window.overlap(start, end)
            if seconds > longest.get(name, 0.0):
                longest[name] = seconds
        return longest

    def _held_groups(self) -> Iterator[tuple[tuple[Key, str], float, float]]:
        """Yield each period in which a worker group was skipped, until a reconcile no longer logs that."""
        since: dict[int, dict[str, float]] = {}
        for row, number in enumerate(self._spans.key if self._unmet else ()):
            unmet, held = self._unmet.get(row, set()), since.get(number, {})
            start = self._spans.start[row]
            for group in held.keys() - unmet:
                yield (self._keys[number], group), held.pop(group), start
            for group in unmet:
                since.setdefault(number, {}).setdefault(group, start)
        for number, held in since.items():
            for group, start in held.items():
                yield (self._keys[number], group), start, math.inf

    def commonest_error(self, window: Window) -> str:
        """Return the most frequent error text without names in it; "" without errors."""
        texts = (_REFUSED_DETAIL.sub("…", failure.text) for failure in self.failures_in(window))
        return _find_most_common(" ".join(text.split())[:200] for text in texts)


def _find_most_common(texts: Iterable[str]) -> str:
    """Return the most frequent text, the last in sort order among equals; "" without any."""
    counts = Counter(texts)
    return max(counts, key=lambda text: (counts[text], text), default="")


def _find_writing_reconcile(begins: Sequence[float], seen: float) -> float | None:
    """Return the start of the reconcile whose write was seen at ``seen``; the next may have begun by then."""
    last = min(bisect_left(begins, seen - _WATCH_SKEW_SECONDS), bisect_right(begins, seen) - 1)
    return begins[last] if last >= 0 else None


_ORIGIN = "operator log"
_NO_LOG = "no operator log in the input"
_LATER = "the operator log begins after this window"
_URL_KIND = re.compile(r"/(?:api/v1|apis/[^/]+/[^/]+)/(?:namespaces/[^/]+/)?([a-z]+)")


def key_loads(totals: dict[Key, KeyTotals], most: int) -> tuple[KeyLoad, ...]:
    """Return the ``most`` keys with most busy time."""
    busy = sum(key_total.busy_seconds for key_total in totals.values())
    ranked = sorted(
        totals.items(), key=lambda item: (-item[1].busy_seconds, -item[1].reconciles, item[0].namespace, item[0].name)
    )
    return tuple(
        KeyLoad(
            controller=key.controller,
            namespace=key.namespace,
            name=key.name,
            busy_share=total.busy_seconds / busy if busy else 0.0,
            **asdict(total),
        )
        for key, total in ranked[:most]
    )


def namespace_loads(totals: dict[Key, KeyTotals]) -> tuple[NamespaceLoad, ...]:
    """Return the load of each namespace, the largest first."""
    busy = sum(key_total.busy_seconds for key_total in totals.values())
    sums: dict[str, KeyTotals] = {}
    for key, key_total in totals.items():
        total = sums.setdefault(key.namespace, KeyTotals())
        total.reconciles += key_total.reconciles
        total.busy_seconds += key_total.busy_seconds
        total.errors += key_total.errors
        total.pods_created += key_total.pods_created
    return tuple(
        NamespaceLoad(
            namespace=namespace,
            reconciles=total.reconciles,
            busy_share=total.busy_seconds / busy if busy else 0.0,
            errors=total.errors,
            pods_created=total.pods_created,
        )
        for namespace, total in sorted(sums.items(), key=lambda item: (-item[1].busy_seconds, item[0]))
    )


def missing_external_signals(window: Window) -> ExternalSignals:
    """Return unknown signals for external calls, which only a facts file can contain."""
    make = SignalFactory(window, _ORIGIN)
    return ExternalSignals(
        call_seconds_mean=make.missing(Unit.SECONDS), timeouts_per_second=make.missing(Unit.PER_SECOND)
    )


def log_signals(digest: LogDigest, window: Window) -> LogSignals:
    """Return the signals of one window; all are unknown without a log."""
    make = SignalFactory(window, _ORIGIN)
    known = digest.reaches(window)
    unknown = _LATER if digest.records else _NO_LOG

    def count(value: float, text: str, quality: Quality = Quality.EXACT) -> Signal:
        return make.make(value if known else None, Unit.COUNT, text, quality=quality, reason=unknown)

    throttles = digest.throttles_in(window)
    blocked = digest.unmet_groups(window)
    return LogSignals(
        throttle_lines=count(float(len(throttles)), "client-side throttling lines", Quality.LOWER_BOUND),
        throttle_wait_seconds_peak=make.make(
            max(delay for delay, _ in throttles) if throttles else None,
            Unit.SECONDS,
            "longest client-side throttling wait in the log",
            quality=Quality.LOWER_BOUND,
            reason="no throttling line; waits under 1 s are not logged" if known else unknown,
        ),
        throttled_kind=_find_most_common(match[1] for _, url in throttles if (match := _URL_KIND.search(url))),
        blocked_groups=count(
            float(sum(1 for seconds in blocked.values() if seconds >= EXPECTATION_CREATE_TIMEOUT_SECONDS)),
            "worker groups whose scale expectation stayed unmet for longer than a create's time-out",
        ),
        blocked_seconds_peak=make.make(
            max(blocked.values()) if blocked else None,
            Unit.SECONDS,
            "longest time in the window for which a group's scale expectation stayed unmet",
            quality=Quality.ESTIMATED,
            reason="no group was skipped" if known else unknown,
        ),
        control_flow_errors=count(float(digest.control_flow_errors(window)), "reconcile errors that are control flow"),
        conflicts=count(
            float(sum(key_total.conflicts for key_total in digest.totals(window).values())),
            "reconciles that ended in a conflict",
        ),
        commonest_error=digest.commonest_error(window),
        lease_losses=count(
            float(sum(1 for time in digest.leader_losses if time in window)), "lease lost or not renewed"
        ),
        has_later_leader=max(digest.leader_losses, default=math.inf) < digest.last_elected,
    )
