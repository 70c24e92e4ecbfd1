"""Histories of an operator's keys and priorities, computed from stored samples.

Reading a week of samples takes up to a second. Results are cached for as long as a chart of them would not change.
"""

import threading
from collections import OrderedDict
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from typing import Any, Final, Generic, TypeVar

from advisor.model.inputs.source_data import SeriesStore
from advisor.model.results.load_history import KeyHistory, PriorityHistory
from advisor.model.signal import Window
from advisor.service.store.store import Store
from advisor.signals.metrics.key_history import make_key_history
from advisor.signals.metrics.priority_history import make_priority_history
from advisor.signals.samples.series_names import KEY_NAMES, PRIORITY_NAMES, SELECTION

Key = TypeVar("Key", bound=Hashable)
Value = TypeVar("Value")
_MAX_ENTRIES: Final = 32
_INTERVALS: Final = 240
_MIN_SECONDS: Final = 1.0
_MAX_SECONDS: Final = 60.0
_OWN_NAMES: Final = frozenset(
    name
    for name in SELECTION.names
    if name.startswith(("workqueue_", "controller_runtime_active", "controller_runtime_max"))
)
"""Series of the operator itself that show its priorities."""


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


class LoadHistory:
    """Computes and caches histories from one store."""

    def __init__(self, store: Store, clock: Callable[[], float]) -> None:
        self._store = store
        self._clock = clock
        self._keys: TtlCache[tuple[str, float], KeyHistory | None] = TtlCache(clock)
        self._priorities: TtlCache[tuple[str, float], PriorityHistory | None] = TtlCache(clock)

    def keys(self, operator: str, seconds: float) -> KeyHistory | None:
        """Return the history of keys over a time range; None without samples."""

        def make() -> tuple[KeyHistory | None, float]:
            history = make_key_history(SeriesStore(self._store.series(operator, self._window(seconds), KEY_NAMES)))
            return history, _get_cache_seconds(history)

        return self._keys.get((operator, seconds), make)

    def priorities(self, operator: str, seconds: float) -> PriorityHistory | None:
        """Return the history of priorities over a time range; None without samples."""

        def make() -> tuple[PriorityHistory | None, float]:
            window, names = self._window(seconds), PRIORITY_NAMES | _OWN_NAMES
            series, peaks = (read(operator, window, names) for read in (self._store.series, self._store.peaks))
            history = make_priority_history(SeriesStore(series), SeriesStore(peaks))
            return history, _get_cache_seconds(history)

        return self._priorities.get((operator, seconds), make)

    def _window(self, seconds: float) -> Window:
        now = self._clock()
        return Window(now - seconds, now)


def _get_cache_seconds(history: KeyHistory | PriorityHistory | None) -> float:
    """Return how long to cache a history: one interval of its chart."""
    seconds = 0.0 if history is None else history.window.seconds
    return min(_MAX_SECONDS, max(_MIN_SECONDS, seconds / _INTERVALS))
