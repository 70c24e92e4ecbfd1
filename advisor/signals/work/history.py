"""Reads the measured work of any window: totals by key and purpose, and hot keys."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from advisor.model.inputs.work import HotPeriod, Key, Purpose, Work, WorkInterval, WorkRow
from advisor.model.signal import Window
from advisor.model.signals import KeyLoad, NamespaceLoad
from advisor.signals.operator_signals import ControllerWork
from advisor.signals.samples.interval_index import IntervalIndex


@dataclass(slots=True)
class KeyTotals:
    """Load of some keys in one window; a row that reaches beyond the window counts in proportion."""

    reconciles: float = 0.0
    busy_seconds: float = 0.0
    errors: float = 0.0
    conflicts: float = 0.0
    pods_created: float = 0.0
    control_flow_errors: float = 0.0

    def add(self, other: "WorkRow | KeyTotals", time_share: float = 1.0, count_share: float = 1.0) -> None:
        """Add a part of other figures."""
        self.busy_seconds += other.busy_seconds * time_share
        self.reconciles += other.reconciles * count_share
        self.pods_created += other.pods_created * count_share
        if other.errors:
            self.errors += other.errors * count_share
            self.conflicts += other.conflicts * count_share
            self.control_flow_errors += other.control_flow_errors * count_share


def sum_totals(totals: dict[Key, KeyTotals], controller: str | None = None) -> KeyTotals:
    """Return the load of one controller, or of all."""
    whole = KeyTotals()
    for key, total in totals.items():
        if controller in (None, key.controller):
            whole.add(total)
    return whole


class WorkHistory:
    """Measured work, indexed by time."""

    def __init__(self, work: Work | None) -> None:
        self._intervals = () if work is None else work.intervals
        self._hot_periods = () if work is None else work.hot_periods
        self._index = IntervalIndex((interval.start, interval.end) for interval in self._intervals)

    def sum_by_key(self, window: Window) -> dict[Key, KeyTotals]:
        """Return the load of each key; one without a name stands for several light ones."""
        totals = defaultdict[Key, KeyTotals](KeyTotals)
        for row, time_share, count_share in self._list_rows(window):
            totals[row.key].add(row, time_share, count_share)
        return dict(totals)

    def sum_by_purpose(self, window: Window, running: Mapping[str, Sequence[float]]) -> dict[str, ControllerWork]:
        """Return the work of each controller; ``running`` has the metrics' counts, for where no object was seen."""
        sums = defaultdict[str, dict[Purpose, KeyTotals]](lambda: defaultdict(KeyTotals))
        for row, time_share, count_share in self._list_rows(window):
            sums[row.key.controller][row.purpose].add(row, time_share, count_share)
        intervals, work = list(self._list_intervals(window)), {}
        for name in sorted({*sums, *running}):
            seen = [interval.polled_counts.get(name, 0) for interval in intervals]
            counts = seen if any(seen) else running.get(name) or [0]
            work[name] = ControllerWork(
                seconds={purpose: total.busy_seconds for purpose, total in sums[name].items()},
                reconciles=sum((total.reconciles for total in sums[name].values()), 0.0),
                poll_count=sums[name][Purpose.POLLS].reconciles,
                running_count=round(counts[-1]),
                running_peak=round(max(counts)),
            )
        return work

    def count_keys(self, controller: str, totals: Iterable[Key], window: Window) -> int:
        """Return how many keys of a controller were reconciled at least; ``totals`` are those of the window."""
        own = [key for key in totals if key.controller == controller]
        named = sum(1 for key in own if key.name)
        if named == len(own):
            return named
        return max(named, *(interval.key_counts.get(controller, 0) for interval in self._list_intervals(window)))

    def measure_share(self, key: Key, window: Window) -> float | None:
        """Return a key's share of the busy time, from its first line on; None if it has no time in the window."""
        first = min((row.busy_since for row, _, _ in self._list_rows(window) if row.key == key), default=window.end)
        totals = self.sum_by_key(Window(max(first, window.start), window.end))
        busy_seconds = sum_totals(totals).busy_seconds
        return totals[key].busy_seconds / busy_seconds if key in totals and busy_seconds else None

    def list_keys(self, totals: dict[Key, KeyTotals], window: Window, most: int) -> tuple[KeyLoad, ...]:
        """Return the busiest keys of a window and its hot ones, the busiest first."""
        periods: dict[Key, list[HotPeriod]] = {}
        for period in self._hot_periods:
            if period.found_at <= window.end and window.overlap(period.since, period.last) > 0.0:
                periods.setdefault(period.key, []).append(period)
        return tuple(
            self._mark_hot(load, periods.get(Key(load.controller, load.namespace, load.name), []), window)
            for load in key_loads(totals, most, periods)
        )

    def _mark_hot(self, load: KeyLoad, periods: list[HotPeriod], window: Window) -> KeyLoad:
        own, whole = KeyTotals(), KeyTotals()
        for period in periods:
            totals = self.sum_by_key(Window(max(period.since, window.start), min(period.last, window.end)))
            own.add(totals.get(period.key, KeyTotals()))
            whole.add(sum_totals(totals, load.controller))
        if not own.busy_seconds:
            return load
        return replace(
            load,
            since=periods[0].since,
            last=min(periods[-1].last, window.end),
            writer=periods[-1].writer,
            hot_share=own.busy_seconds / whole.busy_seconds,
            hot_reconciles=round(own.reconciles),
            hot_seconds=sum(window.overlap(period.since, period.last) for period in periods),
            hot_busy_seconds=own.busy_seconds,
        )

    def _list_intervals(self, window: Window) -> Iterator[WorkInterval]:
        near = map(self._intervals.__getitem__, self._index.rows_near(window))
        return (interval for interval in near if interval.end >= window.start)

    def _list_rows(self, window: Window) -> Iterator[tuple[WorkRow, float, float]]:
        """Yield each row with the shares of its time and of its counts that lie in a window."""
        start, end = window.start, window.end
        for interval in self._list_intervals(window):
            for row in interval.rows:
                if start <= row.busy_since and row.last_line <= end:
                    yield row, 1.0, 1.0
                elif start <= row.last_line and row.busy_since <= end:
                    time_share = _get_share(window, row.busy_since, row.last_line)
                    yield row, time_share, _get_share(window, row.first_line, row.last_line)


def _get_share(window: Window, start: float, end: float) -> float:
    return window.overlap(start, end) / (end - start) if end > start else float(window.start <= end <= window.end)


def key_loads(totals: dict[Key, KeyTotals], most: int, preferred: Iterable[Key] = ()) -> tuple[KeyLoad, ...]:
    """Return ``most`` keys by busy time; the preferred ones are among them."""
    busy, first = sum_totals(totals).busy_seconds, set(preferred)

    def rank(key: Key) -> tuple[float, float, str, str]:
        return -totals[key].busy_seconds, -totals[key].reconciles, key.namespace, key.name

    chosen = sorted((key for key in totals if key.name), key=lambda key: (key not in first, rank(key)))[:most]
    return tuple(
        KeyLoad(
            **key._asdict(),
            reconciles=round(totals[key].reconciles),
            busy_seconds=totals[key].busy_seconds,
            busy_share=totals[key].busy_seconds / busy if busy else 0.0,
            errors=round(totals[key].errors),
            conflicts=round(totals[key].conflicts),
            pods_created=round(totals[key].pods_created),
        )
        for key in sorted(chosen, key=rank)
    )


def namespace_loads(totals: dict[Key, KeyTotals]) -> tuple[NamespaceLoad, ...]:
    """Return the load of each namespace, the largest first."""
    busy = sum_totals(totals).busy_seconds
    sums = defaultdict[str, KeyTotals](KeyTotals)
    for key, total in totals.items():
        if key.namespace or key.name:
            sums[key.namespace].add(total)
    return tuple(
        NamespaceLoad(
            namespace=namespace,
            reconciles=round(total.reconciles),
            busy_share=total.busy_seconds / busy if busy else 0.0,
            errors=round(total.errors),
            pods_created=round(total.pods_created),
        )
        for namespace, total in sorted(sums.items(), key=lambda item: (-item[1].busy_seconds, item[0]))
    )
