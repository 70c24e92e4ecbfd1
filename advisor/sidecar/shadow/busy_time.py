"""Divides the time in which a controller's workers were busy among the priorities.

The operator's metrics give the total between two scrapes: the growth of the time of ended reconciles, and of the ages
of those that still run. The log only divides that total. Each logged reconcile gets the time between its lines, or up
to the scrape if it still runs. The rest is *silent time*. It belongs to the reconciles that the log lacks, and to those
that went on after their last line, for example to write a status.

For example, the workers were busy for 4 s between two scrapes, with four reconciles. The log has two at priority 0 and
one at -100, each with 0.5 s between its lines. The missing one counts as an average reconcile, so 1 s stays at the
priority "unknown". The three others share the remaining 1.5 s. So priority 0 gets 2 s, and -100 gets 1 s.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Final

import msgspec

from advisor.model.signal import Quality
from advisor.sidecar.shadow.reconcile_tracker import Gauges, ReconcileEnded, ReconcileStarted
from advisor.sidecar.views import BusyView
from advisor.signals.samples.series_names import UNKNOWN_PRIORITY

_REFRESH_SECONDS: Final = 0.5
"""Interval at which the operator updates the ages of running reconciles (controller-runtime, priorityqueue.go)."""
_SLOW_SCRAPE_SECONDS: Final = 1.0
"""A throttled operator may read its metrics so long after the time of the scrape."""
_MIN_PERIOD_SECONDS: Final = 5.0
_MAX_PERIOD_SECONDS: Final = 60.0
_STALE_PERIODS: Final = 2.0
"""After so many usual intervals without a scrape, its mean no longer describes the present."""
_MAX_UNENDED: Final = 20_000
"""Only scrapes rule out that a silent reconcile still runs, so without them these would pile up."""


class _Unended(msgspec.Struct, gc=False):
    """A logged reconcile that may still run."""

    priority: str
    began: float
    last_line: float
    counted_until: float


@dataclass(slots=True)
class _Interval:
    """What the log has shown since the last scrape, by priority."""

    starts: Counter[str] = field(default_factory=Counter)
    silent_ends: Counter[str] = field(default_factory=Counter)
    seconds: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))


@dataclass(frozen=True, slots=True)
class _Totals:
    """The operator's totals since its start, at a Unix time; ``divided_seconds`` have been given to priorities."""

    time: float
    ended_seconds: float = 0.0
    divided_seconds: float = 0.0
    starts: float = 0.0
    is_scraped: bool = True


class BusyTime:
    """The busy time of one controller by priority label. Times are Unix seconds.

    Attributes:
        tail_seconds: for how long a reconcile without an end in the log has recently gone on after its last line.
    """

    def __init__(self) -> None:
        self.tail_seconds = 0.0
        self._unended: dict[str, _Unended] = {}  # by key, the oldest first
        self._interval = _Interval()
        self._totals: _Totals | None = None
        self._period_seconds = _MIN_PERIOD_SECONDS
        self._seconds: defaultdict[str, float] = defaultdict(float)
        self._workers: dict[str, float] | None = None
        self._logged = _LoggedWorkers()

    def start_reconcile(self, event: ReconcileStarted, priority: str) -> None:
        """Add the start of a reconcile, which also shows that the previous one of its key is over."""
        if event.key in self._unended:
            self._end_silently(event.key)
        elif len(self._unended) >= _MAX_UNENDED:
            self._end_silently(next(iter(self._unended)))
        self._unended[event.key] = _Unended(priority, event.time, event.time, event.time)
        self._interval.starts[priority] += 1

    def add_line(self, key: str, time: float) -> None:
        """Record that the reconcile of a key has written a line."""
        reconcile = self._unended.get(key)
        if reconcile is not None and time > reconcile.last_line:
            self._logged.add(reconcile.priority, time - reconcile.last_line)
            reconcile.last_line = time
            self._count_until(reconcile, time)

    def end_reconcile(self, event: ReconcileEnded) -> None:
        """Add the end of a reconcile. If the end is only inferred, a scrape may yet show that it still runs."""
        self.add_line(event.began.key, event.time)
        if not event.is_inferred:
            self._unended.pop(event.began.key, None)

    def restart(self, time: float) -> None:
        """Record that the operator's totals were zero at a time; our own counters go on."""
        if self._totals is not None and time < self._totals.time:
            return
        # No scrape will show the last work of the old process, so the log is all that is known of it.
        if self._seconds:
            self._add_seconds(self._interval.seconds)
        self._unended.clear()
        self._interval = _Interval()
        self._totals = _Totals(time, is_scraped=False)
        self._workers = None

    def reset_clock(self) -> None:
        """Forget all times after a change of the wall clock."""
        self._unended.clear()
        self._totals = None
        self._workers = None

    def add_scrape(self, time: float, gauges: Gauges) -> Collection[str]:
        """Divide the busy time since the last scrape, and return the keys whose reconciles still run."""
        running, unlogged_ages = self._find_running(time, gauges)
        for key, reconcile in list(self._unended.items()):
            if key in running:
                self._count_until(reconcile, time)
            else:
                self._end_silently(key)
        if self._totals is not None and time > self._totals.time:
            for age_seconds in unlogged_ages:
                self._interval.seconds[UNKNOWN_PRIORITY] += min(age_seconds, time - self._totals.time)
        if gauges.reconcile_seconds is not None:
            self._close_interval(time, gauges, gauges.reconcile_seconds)
        return running

    def tick(self, now: float) -> None:
        """Let the time pass."""
        self._logged.tick(now)
        if self._totals is not None and now - self._totals.time > _STALE_PERIODS * self._period_seconds:
            self._workers = None

    def view(self) -> BusyView:
        """Return the mean active workers between the last two scrapes, or without those, what the log alone shows."""
        seconds = dict(self._seconds)
        if self._workers is None:
            return BusyView(workers=self._logged.workers, quality=Quality.LOWER_BOUND, seconds=seconds)
        return BusyView(workers=self._workers, quality=Quality.ESTIMATED, seconds=seconds)

    def _count_until(self, reconcile: _Unended, time: float) -> None:
        if time > reconcile.counted_until:
            self._interval.seconds[reconcile.priority] += time - reconcile.counted_until
            reconcile.counted_until = time

    def _end_silently(self, key: str) -> None:
        self._interval.silent_ends[self._unended.pop(key).priority] += 1

    def _find_running(self, time: float, gauges: Gauges) -> tuple[set[str], list[float]]:
        """Match logged reconciles with the number and the ages of the running ones in a scrape.

        Returns their keys, and the ages of long reconciles that the log lacks, such as those from before its begin.
        """
        active = min(round(gauges.active_workers or 0.0), _MAX_UNENDED)
        unexplained_seconds = gauges.unfinished_seconds
        oldest_logged_seconds = max((time - reconcile.began for reconcile in self._unended.values()), default=0.0)
        unlogged_ages: list[float] = []
        # While the remaining ages are more than logged reconciles can have, one of them is not in the log.
        while active > 0 and unexplained_seconds > active * (oldest_logged_seconds + _SLOW_SCRAPE_SECONDS):
            age_seconds = min(gauges.longest_seconds or unexplained_seconds, unexplained_seconds)
            unlogged_ages.append(age_seconds)
            unexplained_seconds -= age_seconds
            active -= 1
        running: set[str] = set()
        for key, reconcile in self._unended.items():
            reported_age = time - reconcile.began - _REFRESH_SECONDS
            if len(running) < active and 0.0 < reported_age <= min(gauges.longest_seconds, unexplained_seconds):
                running.add(key)
                unexplained_seconds -= time - reconcile.began - _REFRESH_SECONDS / 2
        # The ages say nothing about young reconciles. Of those, the latest are the most likely to run.
        for key in reversed(self._unended):
            if len(running) >= active:
                break
            running.add(key)
        return running, unlogged_ages

    def _close_interval(self, time: float, gauges: Gauges, ended_seconds: float) -> None:
        before, interval = self._totals, self._interval
        self._interval = _Interval()
        # The ages are stale for a moment after the last reconcile has ended.
        total_seconds = ended_seconds + (gauges.unfinished_seconds if gauges.active_workers else 0.0)
        starts = sum(gauges.results.values()) + (gauges.active_workers or 0.0)
        if before is None or time <= before.time or ended_seconds < before.ended_seconds:
            self._totals = _Totals(time, ended_seconds, total_seconds, starts)
            return
        length_seconds = time - before.time
        if not before.is_scraped:
            # The first mean after a start is shown for a whole period, so it has to cover one.
            length_seconds = max(length_seconds, self._period_seconds)
        # Stale ages and slow answers move time between intervals. What does not fit this one is left for the next.
        busy_seconds = max(0.0, total_seconds - before.divided_seconds)
        if gauges.max_workers:
            busy_seconds = min(busy_seconds, gauges.max_workers * length_seconds)
        divided_seconds = max(before.divided_seconds + busy_seconds, ended_seconds - busy_seconds)
        self._totals = _Totals(time, ended_seconds, divided_seconds, starts)
        self._period_seconds = min(max(length_seconds, _MIN_PERIOD_SECONDS), _MAX_PERIOD_SECONDS)

        unlogged = max(0.0, starts - before.starts - interval.starts.total())
        shares, self.tail_seconds = _divide(busy_seconds, interval, unlogged)
        self._workers = {priority: seconds / length_seconds for priority, seconds in shares.items()}
        self._add_seconds(shares)

    def _add_seconds(self, shares: Mapping[str, float]) -> None:
        for priority, seconds in shares.items():
            self._seconds[priority] += seconds


def _divide(busy_seconds: float, interval: _Interval, unlogged: float) -> tuple[dict[str, float], float]:
    """Return the busy seconds by priority, and the silent seconds of each logged reconcile that ended silently."""
    logged_seconds = sum(interval.seconds.values())
    silent_seconds = busy_seconds - logged_seconds
    if silent_seconds <= 0.0:
        return {UNKNOWN_PRIORITY: 0.0, **_spread(busy_seconds, interval.seconds)}, 0.0
    weights = interval.silent_ends or interval.seconds or interval.starts
    if not weights:
        return {UNKNOWN_PRIORITY: busy_seconds}, 0.0
    unlogged_share = unlogged / max(1.0, unlogged + interval.starts.total())
    unknown_seconds = min(silent_seconds, busy_seconds * unlogged_share)
    tails = _spread(silent_seconds - unknown_seconds, weights)
    shares = interval.seconds.copy()
    shares[UNKNOWN_PRIORITY] += unknown_seconds
    for priority, seconds in tails.items():
        shares[priority] += seconds
    return shares, sum(tails.values()) / max(1, interval.silent_ends.total())


def _spread(seconds: float, weights: Mapping[str, float]) -> dict[str, float]:
    """Divide seconds in proportion to positive weights."""
    whole = sum(weights.values())
    return {priority: seconds * weight / whole for priority, weight in weights.items()}


class _LoggedWorkers:
    """The mean number of workers that were between two lines of a reconcile in the last period, by priority."""

    def __init__(self) -> None:
        self.workers: dict[str, float] = {}
        self._seconds: defaultdict[str, float] = defaultdict(float)
        self._since = 0.0

    def add(self, priority: str, seconds: float) -> None:
        self._seconds[priority] += min(seconds, _MIN_PERIOD_SECONDS)

    def tick(self, now: float) -> None:
        length_seconds = abs(now - self._since)
        if length_seconds >= _MIN_PERIOD_SECONDS:
            self.workers = {priority: seconds / length_seconds for priority, seconds in self._seconds.items()}
            self._seconds.clear()
            self._since = now
