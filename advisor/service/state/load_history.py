"""Histories of an operator's keys and priorities, from stored samples or, without any, from its reports.

The last hour is computed from the samples. A longer time is joined from parts: summaries of ten minutes or two hours,
which are computed once and stored, since the samples of two weeks take far too long to read.
"""

import math
import threading
from bisect import bisect_left
from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final, Generic, TypeVar

import msgspec

from advisor.model.advice import KEPT_SECONDS
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.report import Timeline
from advisor.model.results.load_history import KeyHistory, KeyPast, PriorityHistory
from advisor.model.signal import Window
from advisor.service.store.errors import StoreReadError, StoreWriteError
from advisor.service.store.retention import DAY, HOUR, TIERS
from advisor.service.store.store import Store
from advisor.signals.metrics.joined_history import join_key_histories, join_priority_histories
from advisor.signals.metrics.key_history import MAX_LISTED_KEYS, make_key_history
from advisor.signals.metrics.priority_history import make_priority_history
from advisor.signals.metrics.timeline_queues import clip_timeline, read_timeline_queues
from advisor.signals.samples.series_names import KEY_NAMES, PRIORITY_NAMES, SELECTION

Key = TypeVar("Key", bound=Hashable)
Value = TypeVar("Value")
_MAX_ENTRIES: Final = 32
_INTERVALS: Final = 240
_MIN_SECONDS: Final = 1.0
_MAX_SECONDS: Final = 60.0
_QUEUE_NAMES: Final = PRIORITY_NAMES | {
    name for name in SELECTION.names if name.startswith(("workqueue_", "controller_runtime_"))
}
_SHORT_PART_SECONDS: Final = 600
_LONG_PART_SECONDS: Final = 7200
_KEYS_OF_A_PART: Final = 20
_LOOK_BACK_SECONDS: Final = 1.1 * TIERS[-1].bucket_seconds
"""How long before a part the scrape may be from which its counters start."""


@dataclass(slots=True)
class _Entry:
    """One value with its expiry; locked while it is computed."""

    lock: threading.Lock = field(default_factory=threading.Lock)
    made: float = 0.0
    seconds: float = 0.0
    value: Any = None


class TtlCache(Generic[Key, Value]):
    """Caches the most recently used values; all expire if the clock goes back."""

    def __init__(self, clock: Callable[[], float], most: int = _MAX_ENTRIES) -> None:
        self._clock = clock
        self._max_entries = most
        self._entries: OrderedDict[Key, _Entry] = OrderedDict()
        self._lock = threading.Lock()

    def get(self, key: Key, make: Callable[[], tuple[Value, float]]) -> Value:
        """Return a cached value; `make` computes it and returns its lifetime.

        Other threads that request the same key wait. Exceptions of ``make`` are not cached.
        """
        with self._lock:
            entry = self._entries.setdefault(key, _Entry())
            self._entries.move_to_end(key)
            while len(self._entries) > self._max_entries:
                self._entries.popitem(last=False)
        with entry.lock:
            if not 0.0 <= self._clock() - entry.made < entry.seconds:
                entry.value, entry.seconds = make()
                entry.made = self._clock()
            value: Value = entry.value
            return value


class _Load(msgspec.Struct, frozen=True):
    """Both histories of one time; this is also the stored form of a part."""

    keys: KeyHistory | None = None
    priorities: PriorityHistory | None = None


class _KeysOfLoad(msgspec.Struct):
    keys: KeyHistory | None = None


class _ReportTimeline(msgspec.Struct):
    timeline: Timeline | None = None


_PART: Final = msgspec.json.Decoder(_Load)
_PART_WITHOUT_QUEUES: Final = msgspec.json.Decoder(_KeysOfLoad)


class LoadHistory:
    """Computes histories from one store, and caches them for as long as their charts would not change."""

    def __init__(self, store: Store, clock: Callable[[], float]) -> None:
        self._store = store
        self._clock = clock
        self._cache: TtlCache[tuple[str, float, bool], _Load] = TtlCache(clock)
        self._summarised: dict[str, float] = {}

    def keys(self, operator: str, seconds: float) -> KeyHistory | None:
        """Return the history of keys over a time range; None without samples."""
        return self._get(operator, seconds).keys

    def list_hot_keys(self, operator: str, seconds: float) -> list[KeyPast]:
        """Return the keys that were hot in a time range, first those that still are, without reading the queues."""
        history = self._get(operator, seconds, has_queues=False).keys
        hot = (key for key in (() if history is None else history.keys) if key.was_hot)
        return sorted(hot, key=lambda key: key.hot_since is None)

    def priorities(self, operator: str, seconds: float) -> PriorityHistory | None:
        """Return the history of queues over a time range; None without data."""
        return self._get(operator, seconds).priorities

    def summarise(self) -> None:
        """Store the parts that have ended, so that no reader waits for them, and delete old ones."""
        now, summarised = self._clock(), {}
        for operator in self._store.operators():
            reader, since = _Reader(self._store, operator), self._summarised.get(operator, -math.inf)
            reader.list_parts(_SHORT_PART_SECONDS, max(since - _SHORT_PART_SECONDS, now - DAY), now)
            reader.list_parts(_LONG_PART_SECONDS, max(since - _LONG_PART_SECONDS, now - KEPT_SECONDS), now)
            summarised[operator] = min(now, reader.span.end)
        self._summarised = summarised
        self._store.load_parts.prune(_SHORT_PART_SECONDS, now - DAY)
        self._store.load_parts.prune(_LONG_PART_SECONDS, now - KEPT_SECONDS)

    def _get(self, operator: str, seconds: float, *, has_queues: bool = True) -> _Load:
        def make() -> tuple[_Load, float]:
            now = self._clock()
            load = _Reader(self._store, operator).read(Window(now - seconds, now), has_queues=has_queues)
            return load, _get_cache_seconds(load.priorities or load.keys)

        return self._cache.get((operator, seconds, has_queues), make)


class _Reader:
    """Reads the load of one operator; `span` is the time in which it can have data."""

    def __init__(self, store: Store, operator: str) -> None:
        self._store = store
        self._operator = operator
        self._reports = [(time, number) for number, time in reversed(store.report_times(operator))]
        self._sampled = store.get_sampled_span(operator)
        self.span = self._sampled or Window(0.0, 0.0)
        # An operator whose source has become a Prometheus still has its old samples.
        if self._reports and self._reports[-1][0] > self.span.end + HOUR:
            self.span = Window(self._reports[0][0] - HOUR, self._reports[-1][0])

    def read(self, window: Window, *, has_queues: bool) -> _Load:
        """Return the load in a window; the longer its data, the longer its intervals."""
        seconds = window.overlap(self.span.start, self.span.end)
        if seconds <= HOUR:
            return self._compute(window, 0.0, has_queues=has_queues)
        parts, since = list[_Load](), window.start
        for length in (_LONG_PART_SECONDS, _SHORT_PART_SECONDS) if seconds > DAY else (_SHORT_PART_SECONDS,):
            parts += self.list_parts(length, since, window.end, has_queues=has_queues)
            since = min(window.end, self.span.end) // length * length
        parts.append(self._compute(Window(since, window.end), _LOOK_BACK_SECONDS, has_queues=has_queues))
        if has_queues:
            return _join(parts, MAX_LISTED_KEYS)
        return _join([_Load(part.keys) for part in parts], max_keys=0)  # only the hot ones are needed

    def list_parts(self, length: int, since: float, until: float, *, has_queues: bool = True) -> list[_Load]:
        """Return the whole parts between two Unix times; those that are not stored yet are computed."""
        first = max(math.ceil(since / length), math.floor(self.span.start / length)) * length
        starts = range(first, math.floor(min(until, self.span.end)) - length + 1, length)
        stored = self._store.load_parts.read(self._operator, length, first)
        return [
            _decode_part(stored.get(start), has_queues=has_queues) or self._add_part(length, start) for start in starts
        ]

    def _add_part(self, length: int, start: int) -> _Load:
        part = _join([self._compute(Window(start, start + length), _LOOK_BACK_SECONDS)], _KEYS_OF_A_PART)
        with suppress(StoreWriteError):  # it is then computed again
            self._store.load_parts.add(self._operator, length, start, msgspec.json.encode(part))
        return part

    def _compute(self, window: Window, look_back_seconds: float, *, has_queues: bool = True) -> _Load:
        if self._sampled is None or not window.overlap(self._sampled.start, self._sampled.end):
            timelines = [] if self.span is self._sampled else list(self._read_timelines(window))
            return _Load(priorities=read_timeline_queues(timelines[::-1]))
        wider = Window(window.start - look_back_seconds, window.end)
        keys = _trim(self._store.series(self._operator, wider, KEY_NAMES), window.start)
        if not has_queues:
            return _Load(make_key_history(keys))
        queues = _trim(self._store.series(self._operator, wider, _QUEUE_NAMES), window.start)
        peaks = SeriesStore(self._store.peaks(self._operator, window, _QUEUE_NAMES))
        return _Load(make_key_history(keys), make_priority_history(queues, peaks))

    def _read_timelines(self, window: Window) -> Iterator[Timeline]:
        """Yield the timelines of the fewest reports that cover a window, the newest first."""
        end, index = window.end, len(self._reports)
        while end > window.start:
            index = min(index - 1, bisect_left(self._reports, (end, 0)))
            if index < 0 or self._reports[index][0] < window.start:
                return
            timeline = self._read_timeline(self._reports[index][1])
            if timeline is not None and (part := clip_timeline(timeline, Window(window.start, end))) is not None:
                yield part
                end = part.bounds[0]

    def _read_timeline(self, report_id: int) -> Timeline | None:
        try:
            return msgspec.json.decode(self._store.document(report_id) or b"{}", type=_ReportTimeline).timeline
        except (StoreReadError, msgspec.DecodeError):
            return None


def _decode_part(document: bytes | None, *, has_queues: bool) -> _Load | None:
    if document is None:
        return None
    try:
        return _PART.decode(document) if has_queues else _Load(_PART_WITHOUT_QUEUES.decode(document).keys)
    except msgspec.DecodeError:
        return None


def _join(parts: Sequence[_Load], max_keys: int) -> _Load:
    return _Load(
        join_key_histories([part.keys for part in parts if part.keys is not None], max_keys),
        join_priority_histories([part.priorities for part in parts if part.priorities is not None]),
    )


def _trim(members: Sequence[Series], start: float) -> SeriesStore:
    """Drop the samples before the last scrape up to ``start``, with which the part before has ended."""
    earlier = (series.times[index] for series in members if (index := series.index_at(start)) >= 0)
    first = max(earlier, default=start)
    cuts = ((series, bisect_left(series.times, first)) for series in members)
    return SeriesStore(
        Series(series.name, series.labels, series.times[cut:], series.values[cut:])
        for series, cut in cuts
        if cut < len(series)
    )


def _get_cache_seconds(history: KeyHistory | PriorityHistory | None) -> float:
    """Return how long to cache a history: one interval of its chart."""
    seconds = 0.0 if history is None else history.window.seconds
    return min(_MAX_SECONDS, max(_MIN_SECONDS, seconds / _INTERVALS))
