"""Signals from the operator's log, which is condensed while it is read.

The totals by key come from a watcher if there is one, which may have dropped the lines themselves.
"""

import math
import re
from array import array
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import replace
from typing import NamedTuple

from advisor.delay.reconciles import LoggedReconcile, ReconcileAssembler
from advisor.knowledge.defaults import EXPECTATION_CREATE_TIMEOUT_SECONDS
from advisor.knowledge.logs import SAME_LEASE_LOSS_SECONDS
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.inputs.work import HotKeyLimits, Key, Work
from advisor.model.signal import Quality, Signal, Unit, Window
from advisor.model.signals import ExternalSignals, LogSignals
from advisor.signals.objects.start_phases import ClusterTimes, is_quota_refusal
from advisor.signals.samples.interval_index import IntervalIndex
from advisor.signals.samples.signal_factory import SignalFactory
from advisor.signals.work.history import KeyTotals, WorkHistory, sum_totals
from advisor.signals.work.hot_keys import PANE_SECONDS
from advisor.signals.work.meter import WorkMeter

_WATCH_SKEW_SECONDS = 0.5
"""The operator may see a change earlier than the recorder did."""
_REFUSED_DETAIL = re.compile(r'"[^"]*"|\S*-[a-z0-9]{5}\b')


class Failure(NamedTuple):
    """One failed reconcile."""

    time: float
    text: str


class _Index(NamedTuple):
    """A log indexed by time; ``held`` has (key, worker group), start and end of each period of skipping."""

    work: WorkHistory
    failures: IntervalIndex
    throttles: IntervalIndex
    held: tuple[tuple[tuple[Key, str], float, float], ...]
    held_spans: IntervalIndex


class LogDigest:
    """Condensed log: add records in order, then read windows.

    Args:
        work: what a watcher has measured, or the meter that is to measure the records.
    """

    def __init__(self, work: Work | WorkMeter | None = None) -> None:
        self._work = work = work or WorkMeter()
        self._assemble = ReconcileAssembler().add if isinstance(work, Work) else work.add
        self._plain: LogRecord | None = None
        self.throttles: list[tuple[float, float, str]] = []
        self.failures: list[Failure] = []
        self._begins = defaultdict[Key, "array[float]"](lambda: array("d"))
        self._unmet: dict[Key, dict[int, set[str]]] = {}  # worker groups, by the reconcile's place in `_begins`
        self._refusals: dict[Key, list[float]] = {}
        self._begin = work.since if isinstance(work, Work) else math.inf
        self._last_line = 0.0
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
            self._begin = min(self._begin, time)
        if record.name:
            reconcile = self._assemble(record)
            if reconcile.is_new:
                self._begins[reconcile.key].append(time)
            if reconcile.last_line > self._last_line:  # max() would be the slowest part of this loop
                self._last_line = time
            if subject is Subject.LINE:
                self._plain = record
                return
            self._note(reconcile, record)
        if subject is Subject.THROTTLED:
            self.throttles.append((time, record.delay_seconds or 0.0, record.detail))
        elif subject is Subject.LEADER_LOST:
            is_new = not self.leader_losses or abs(time - self.leader_losses[-1]) >= SAME_LEASE_LOSS_SECONDS
            self.leader_losses += [time] if is_new else []
        elif subject is Subject.LEADER_ACQUIRED:
            self.last_elected = time

    def _note(self, reconcile: LoggedReconcile, record: LogRecord) -> None:
        key = reconcile.key
        match record.subject:
            case Subject.ERROR | Subject.CONFLICT:
                self.failures.append(Failure(record.time, record.detail))
                if is_quota_refusal(record):
                    self._refusals.setdefault(key, []).append(record.time)
            case Subject.EXPECTATION:
                self._unmet.setdefault(key, {}).setdefault(len(self._begins[key]) - 1, set()).add(record.detail)
            case Subject.START:
                self.exact = self.exact or record.exact

    def complete_start(self, namespace: str, name: str, times: ClusterTimes) -> ClusterTimes:
        """Add the first and the last reconcile and a quota's refusals to the times of a RayCluster's start."""
        key = Key("raycluster", namespace, name)
        if key not in self._begins:
            return times
        since, begins = times.admitted or times.created, self._begins[key]
        first = bisect_left(begins, since - _WATCH_SKEW_SECONDS)
        refusals = [time for time in self._refusals.get(key, ()) if times.created <= time <= times.end]
        return replace(
            times,
            reconciled=max(since, begins[first]) if first < len(begins) else None,
            last_reconciled=_find_writing_reconcile(begins, times.end),
            refused=(refusals[0], refusals[-1]) if refusals else None,
        )

    @property
    def work(self) -> WorkHistory:
        """The totals by key and interval, and the hot keys."""
        return self._index_now().work

    def with_hot_key_limits(self, limits: HotKeyLimits) -> "LogDigest | None":
        """Return the ended log with its hot keys found by other limits; None if a watcher has found them."""
        if isinstance(self._work, Work):
            return None
        self._work.advance(self._last_line + PANE_SECONDS)
        digest = copy(self)
        digest._work, digest._indexed = self._work.with_limits(limits), None  # noqa: SLF001 - its own class
        return digest

    def _finish_work(self) -> Work | None:
        if isinstance(self._work, Work):
            return self._work
        self._work.advance(self._last_line + PANE_SECONDS)
        return self._work.export()

    def reaches(self, window: Window) -> bool:
        """Whether the log begins before the end of the window; an idle operator writes no lines."""
        return self._begin <= window.end

    def times(self) -> Window:
        """Return the time from the first to the last line about a key or the operator."""
        throttled = max((time for time, _, _ in self.throttles), default=0.0)
        return Window(self._begin, max(self._begin, throttled, self._last_line, *self.leader_losses))

    def _index_now(self) -> "_Index":
        """Return the index, rebuilt if records were added."""
        if self._indexed is None or self._indexed[0] != self.records:
            held = tuple(self._held_groups())
            index = _Index(
                work=WorkHistory(self._finish_work()),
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

    @property
    def quality(self) -> Quality:
        """Quality of span lengths: exact with verbose lines, else a lower bound."""
        return Quality.EXACT if self.exact else Quality.LOWER_BOUND

    def totals(self, window: Window) -> dict[Key, KeyTotals]:
        """Return the load of each key; one without a name stands for several light ones."""
        return self.work.sum_by_key(window)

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
        for key, by_place in self._unmet.items():
            held: dict[str, float] = {}
            for place, start in enumerate(self._begins[key]):
                unmet = by_place.get(place, set())
                for group in held.keys() - unmet:
                    yield (key, group), held.pop(group), start
                for group in unmet:
                    held.setdefault(group, start)
            for group, start in held.items():
                yield (key, group), start, math.inf

    def commonest_error(self, window: Window) -> str:
        """Return the last of the most frequent errors, which may differ in their names; "" without errors."""
        texts = [failure.text for failure in self.failures_in(window)]
        commonest = _find_most_common(map(generalise_error, texts))
        return next((text for text in reversed(texts) if generalise_error(text) == commonest), "")


def generalise_error(text: str) -> str:
    """Return the beginning of an error in one line, without the names in it."""
    return " ".join(_REFUSED_DETAIL.sub("…", text).split())[:200]


def _name_longest_blocked(blocked: Mapping[tuple[Key, str], float]) -> str:
    """Name the worker group that was skipped for the longest time; "" if none was skipped."""
    if not blocked:
        return ""
    key, group = max(blocked, key=blocked.__getitem__)
    return f"{group or 'a group'} of RayCluster {key.namespace}/{key.name}"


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
    total = sum_totals(digest.totals(window))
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
        longest_blocked_group=_name_longest_blocked(blocked),
        control_flow_errors=count(float(round(total.control_flow_errors)), "reconcile errors that are control flow"),
        conflicts=count(float(round(total.conflicts)), "reconciles that ended in a conflict"),
        commonest_error=digest.commonest_error(window),
        lease_losses=count(
            float(sum(1 for time in digest.leader_losses if time in window)), "lease lost or not renewed"
        ),
        has_later_leader=max(digest.leader_losses, default=math.inf) < digest.last_elected,
    )
