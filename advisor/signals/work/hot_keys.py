"""The one rule for a hot key in the operator's log, for the watcher and for files.

Only one worker at a time reconciles a key, and an event during its reconcile queues it again. So a key with long
reconciles or constant writes occupies one worker, and more workers do not help. Each controller has its own workers,
so a key is compared only with the others of its controller. Times are Unix seconds, cut into numbered panes.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.model.inputs.work import HotKeyLimits, HotPeriod, Key, WorkRow

PANE_SECONDS: Final = 2.5
WINDOW_PANES: Final = 24
"""A hot key has most of the last minute."""
_RECENT_PANES: Final = (4, 8)
"""It must also lead in one of these shorter windows: the second one detects slower keys."""
_MIN_LOAD_WORKERS: Final = 0.05
"""A key that keeps fewer workers busy is not a significant load."""
_MIN_TURNS: Final = 3
"""Reconciles needed for a comparison while other keys wait, since theirs may take as long."""
HOLD_SECONDS: Final = 30.0
"""How long a key stays hot after it last met the conditions, so that a scrape each 30 s sees it."""
_KEYS_IN_PANE: Final = 32

BacklogCheck = Callable[[str, float], bool]
"""Whether keys of a controller may be waiting for a worker at a time, and not only for their own reconcile."""
WriterFinder = Callable[[Key, float], str]


@dataclass(slots=True)
class _Pane:
    """One controller's work in one pane: in all, and of its heaviest keys."""

    total_seconds: float = 0.0
    seconds: dict[Key, float] = field(default_factory=dict)
    reconciles: Counter[Key] = field(default_factory=Counter)
    spans: dict[Key, tuple[float, float]] = field(default_factory=dict)  # may reach into other panes
    leader: Key | None = None

    def rank(self, min_share: float) -> None:
        ranked = sorted(self.seconds, key=self.seconds.__getitem__, reverse=True)
        self.leader = ranked[0] if self.seconds[ranked[0]] >= min_share * self.total_seconds else None
        if len(ranked) > _KEYS_IN_PANE:
            self.seconds = {key: self.seconds[key] for key in ranked[:_KEYS_IN_PANE]}
            self.reconciles = Counter({key: self.reconciles[key] for key in self.seconds})
            self.spans = {key: self.spans[key] for key in self.seconds}


_EMPTY: Final = _Pane()


class _Load(NamedTuple):
    """One key's load in some panes."""

    share: float
    workers: float
    reconciles: int
    per_second: float

    @classmethod
    def measure(cls, key: Key, panes: list[_Pane]) -> "_Load":
        own, total, reconciles = 0.0, 0.0, 0
        for pane in panes:
            own += pane.seconds.get(key, 0.0)
            total += pane.total_seconds
            reconciles += pane.reconciles.get(key, 0)
        seconds = len(panes) * PANE_SECONDS
        return cls(own / total if total else 0.0, own / seconds, reconciles, reconciles / seconds)

    def is_frequent(self, limits: HotKeyLimits) -> bool:
        """Whether it is reconciled more often than timers or its own writes explain."""
        min_rate = limits.hot_key_per_second if self.workers >= _MIN_LOAD_WORKERS else limits.hot_key_loop_per_second
        return self.reconciles >= limits.fewest_reconciles and self.per_second >= min_rate


def _list_recent_panes(limits: HotKeyLimits) -> tuple[int, ...]:
    """Return the shorter windows; the last is long enough for the fewest reconciles at the lowest rate."""
    per_pane = limits.hot_key_per_second * PANE_SECONDS
    counts = range(_RECENT_PANES[-1], WINDOW_PANES)
    needed = next((count for count in counts if count * per_pane >= limits.fewest_reconciles), WINDOW_PANES)
    return tuple(sorted({*_RECENT_PANES, needed}))


class HotKeys:
    """Finds the hot keys of all controllers, pane by pane.

    Attributes:
        periods: those of each key, in order.
    """

    def __init__(self, has_backlog: BacklogCheck, find_writer: WriterFinder, limits: HotKeyLimits) -> None:
        self._limits = limits
        self._recent_panes = _list_recent_panes(limits)
        self._has_backlog = has_backlog
        self._find_writer = find_writer
        self._panes = defaultdict[str, dict[int, _Pane]](dict)
        self._number = 0
        self.periods: dict[Key, list[HotPeriod]] = {}

    def make_empty(self, limits: HotKeyLimits) -> "HotKeys":
        """Return a finder for the same operator that applies other limits, and has no pane yet."""
        return HotKeys(self._has_backlog, self._find_writer, limits)

    def add_pane(self, number: int, rows: Iterable[WorkRow]) -> None:
        """Add the work that the lines of a pane have shown, and apply the rule at its end."""
        self._number = number
        changed: dict[tuple[str, int], _Pane] = {}
        for row in rows:
            self._spread(row, changed)
        for pane in changed.values():
            pane.rank(self._limits.hot_key_share)
        for controller in sorted({controller for controller, _ in changed}):
            known = self._panes[controller].items()
            self._panes[controller] = {at: pane for at, pane in known if 0 <= number - at < WINDOW_PANES}
            self._review(self._list_window(controller))

    def list_current(self, now: float) -> list[tuple[HotPeriod, float]]:
        """Return the keys that are hot or just were, each with its share of the last minute."""
        latest = (periods[-1] for periods in self.periods.values())
        return [
            (period, _Load.measure(period.key, self._list_window(period.key.controller)).share)
            for period in sorted(latest, key=lambda period: (period.found_at, period.key))
            if abs(now - period.confirmed_at) < HOLD_SECONDS
        ]

    def is_hot(self, row: WorkRow) -> bool:
        """Whether a row's key was known to be hot at the end of its pane."""
        periods = self.periods.get(row.key)
        return periods is not None and any(
            period.found_at - PANE_SECONDS <= row.last_line <= period.confirmed_at for period in periods
        )

    def forget_before(self, time: float) -> None:
        """Drop the periods that ended before a time."""
        self.periods = {
            key: [period for period in periods if period.last >= time]
            for key, periods in self.periods.items()
            if periods[-1].last >= time
        }

    def _spread(self, row: WorkRow, changed: dict[tuple[str, int], _Pane]) -> None:
        """Add a row; the time of a reconcile that was silent in earlier panes belongs to those."""
        key, panes = row.key, self._panes[row.key.controller]
        first, last = int(row.busy_since // PANE_SECONDS), int(row.first_line // PANE_SECONDS)
        for number in range(max(first, last - WINDOW_PANES), last + 1):
            pane = changed[key.controller, number] = panes.get(number) or panes.setdefault(number, _Pane())
            start = max(row.busy_since, number * PANE_SECONDS)
            if number < last:
                seconds = (number + 1) * PANE_SECONDS - start
            else:
                seconds = max(0.0, row.busy_seconds - (start - row.busy_since))
                pane.reconciles[key] = pane.reconciles.get(key, 0) + row.reconciles
            pane.total_seconds += seconds
            pane.seconds[key] = pane.seconds.get(key, 0.0) + seconds
            since, until = pane.spans.get(key, (row.busy_since, row.last_line))
            pane.spans[key] = min(since, row.busy_since), max(until, row.last_line)

    def _list_window(self, controller: str) -> list[_Pane]:
        panes = self._panes[controller]
        return [panes.get(number + 1, _EMPTY) for number in range(self._number - WINDOW_PANES, self._number)]

    def _review(self, window: list[_Pane]) -> None:
        # A key with most of several panes has most of one of them.
        for key in sorted({pane.leader for pane in window[-self._recent_panes[-1] :] if pane.leader}):
            count = next((count for count in self._recent_panes if self._leads(key, window[-count:])), None)
            if count is not None and _Load.measure(key, window).share >= self._limits.hot_key_share:
                self._confirm(key, window, count)

    def _leads(self, key: Key, recent: list[_Pane]) -> bool:
        load, limits = _Load.measure(key, recent), self._limits
        if load.share < limits.hot_key_share:
            return False
        if load.workers < limits.idle_workers:
            # The events of a starting cluster come as often, but only for a few seconds.
            return load.is_frequent(limits) and all(pane.reconciles[key] for pane in recent[-_RECENT_PANES[0] :])
        now = (self._number + 1) * PANE_SECONDS
        was_running = key in recent[0].spans and recent[0].spans[key][0] < now - len(recent) * PANE_SECONDS
        return load.reconciles + was_running >= _MIN_TURNS or not self._has_backlog(key.controller, now)

    def _confirm(self, key: Key, window: list[_Pane], recent_count: int) -> None:
        now = (self._number + 1) * PANE_SECONDS
        # Its load may have begun some panes before it had most of the minute.
        first = len(window) - recent_count
        while first and window[first].leader == window[first - 1].leader == key:
            first -= 1
        spans = [pane.spans[key] for pane in window[first:] if key in pane.spans]
        if not spans:  # limits of 0 are also met by a key without work
            return
        since, last = spans[0][0], spans[-1][1]
        periods, writer = self.periods.setdefault(key, []), self._find_writer(key, now)
        if periods and 0.0 <= now - periods[-1].confirmed_at < HOLD_SECONDS:
            periods[-1] = replace(periods[-1], last=last, confirmed_at=now, writer=writer or periods[-1].writer)
        else:
            periods.append(HotPeriod(key=key, since=since, last=last, found_at=now, confirmed_at=now, writer=writer))
