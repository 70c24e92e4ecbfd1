"""Load history by key from a sidecar's counters: busy time, hot periods and writers.

If a key loses its series, the sidecar adds all of its counts to the sum of other keys
(`TopKeyTracker`). Here these counts are subtracted again, since the key's own series contained them.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import Any

from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.inputs.work import Key
from advisor.model.results.load_history import KeyHistory, KeyPast, NamespacePast, OtherPast
from advisor.model.signal import Window, divide
from advisor.signals.samples import series_names as names
from advisor.signals.samples.binned_series import Intervals, round_value
from advisor.signals.samples.curves import LONGEST_PAUSE, Curve, get_nearby_pause, get_usual_pause, increase
from advisor.signals.samples.instances import Instances, get_instance


@dataclass(frozen=True, slots=True)
class HotSpell:
    """When one key was hot."""

    seconds: float = 0.0
    since: float | None = None  # first scrape of the present hot period; None if it is not hot at the last scrape
    is_throughout: bool = False  # whether it was hot since the first scrape
    writers: tuple[str, ...] = ()  # known clients that wrote most to it, the latest first
    loop: str = ""  # the step and the driver of its latest loop


def _get_key(series: Series) -> Key:
    return Key(*(series.labels.get(name, "") for name in ("controller", "object_namespace", "object_name")))


class HotSpells:
    """Hot periods of all keys; a key without a sample at a scrape of the sidecar is not hot."""

    def __init__(self, hot_series: Iterable[Series], scrapes: Sequence[float]) -> None:
        self._scrapes = scrapes
        self._usual_pause = get_usual_pause(scrapes)
        self._times: dict[Key, set[float]] = {}
        self._writers: dict[Key, dict[str, float]] = {}
        self._loops: dict[Key, tuple[float, str]] = {}
        for series in hot_series:
            key = _get_key(series)
            hot = [time for time, value in zip(series.times, series.values, strict=True) if value > 0]
            if not hot:
                continue
            self._times.setdefault(key, set()).update(hot)
            if step := series.labels.get("step"):
                driver = series.labels.get("driver")
                loop = hot[-1], f"{step}, driven by {driver}" if driver else step
                self._loops[key] = max(loop, self._loops.get(key, loop))
            writer = series.labels.get("writer", "")
            if writer:
                writers = self._writers.setdefault(key, {})
                writers[writer] = max(hot[-1], writers.get(writer, hot[-1]))

    def find(self, key: Key) -> HotSpell:
        """Return the hot periods of one key."""
        times = sorted(self._times.get(key, ()))
        if not times:
            return HotSpell()
        places = [bisect_left(self._scrapes, time) for time in times]
        seconds = sum(self._get_observed_seconds(place) for place in places if place + 1 < len(self._scrapes))
        since, throughout = None, False
        if places[-1] == len(self._scrapes) - 1:
            first = len(places) - 1
            while first and places[first - 1] == places[first] - 1:
                first -= 1
            since, throughout = times[first], places[first] == 0
        last = self._writers.get(key, {})
        writers = tuple(sorted(last, key=lambda writer: (-last[writer], writer)))
        return HotSpell(seconds, since, throughout, writers, self._loops.get(key, (0.0, ""))[1])

    def _get_observed_seconds(self, place: int) -> float:
        """Return the time from one scrape to the next, without a gap."""
        longest = LONGEST_PAUSE * max(self._usual_pause, get_nearby_pause(self._scrapes, place))
        return min(longest, self._scrapes[place + 1] - self._scrapes[place])


def make_rest_curve(rest: Series, keys: Sequence[Series], instances: Instances) -> Curve:
    """Return the curve of the sum of other keys, without the counts of keys that lost their series.

    The sum rises by a key's count when the key's series ends. At most that rise is subtracted, since a sidecar may omit
    series to stay below its limit. After a fall the sidecar has restarted, and nothing is subtracted.
    """
    whole = instances.curve(rest)
    left: dict[float, float] = {}
    for series in keys:
        for time, value in _endings(series, rest):
            left[time] = left.get(time, 0.0) + value
    if not left:
        return whole
    fallen = {
        time for time, (before, after) in zip(rest.times[1:], pairwise(rest.values), strict=True) if after < before
    }
    result = Curve(Series(rest.name, rest.labels))
    subtracted, before = 0.0, 0.0
    for time, total in zip(whole.times, whole.totals, strict=True):
        if time not in fallen:
            subtracted += min(left.get(time, 0.0), total - before)
        result.times.append(time)
        result.totals.append(total - subtracted)
        before = total
    return result


def _endings(series: Series, rest: Series) -> list[tuple[float, float]]:
    """Return when the series ended, as times of ``rest``, each with the last value before."""
    after = rest.index_at(series.times[-1]) + 1 if len(series) else len(rest)
    if series.times == rest.times[after - len(series) : after]:  # as most series, it has no gap
        return [(rest.times[after], series.values[-1])] if after < len(rest) else []
    endings = []
    places = [rest.index_at(time) + 1 for time in series.times]
    for index, place in enumerate(places):
        is_gone = index + 1 == len(places) or places[index + 1] > place + 1
        if place < len(rest) and is_gone:
            endings.append((rest.times[place], series.values[index]))
    return endings


_COUNTERS = (names.KEY_BUSY, names.KEY_RECONCILES, names.KEY_ERRORS, names.KEY_CONFLICTS)
MAX_LISTED_KEYS = 200
"""Number of listed keys: ten times as many as a sidecar exposes at a time."""
_MAX_NAMESPACES = 50
_MIN_SCRAPES = 2
_MAX_INTERVALS = 60


@dataclass(frozen=True, slots=True)
class _Counted:
    """Busy seconds, reconciles, errors and conflicts of one or more keys."""

    busy: float
    reconciles: float
    errors: float
    conflicts: float

    @property
    def is_any(self) -> bool:
        return self.busy > 0.0 or self.reconciles > 0.0

    def as_fields(self, whole: float) -> dict[str, Any]:
        """Return the fields that the histories of keys, other keys and namespaces share."""
        return {
            "busy_seconds": self.busy,
            "busy_share": divide(self.busy, whole),
            "reconciles": self.reconciles,
            "errors": self.errors,
            "conflicts": self.conflicts,
        }

    @classmethod
    def sum(cls, parts: Iterable["_Counted"]) -> "_Counted":
        rows = [(part.busy, part.reconciles, part.errors, part.conflicts) for part in parts]
        return cls(*(sum(column) for column in zip(*rows, strict=True))) if rows else cls(0.0, 0.0, 0.0, 0.0)


def make_key_history(store: SeriesStore, *, most: int = MAX_LISTED_KEYS) -> KeyHistory | None:
    """Return the load of the busiest keys; None with fewer than two scrapes or without any key."""
    if not store.get(names.KEY_BUSY):
        return None
    history = _History(store)
    return history.make(most) if len(history.scrapes) >= _MIN_SCRAPES else None


class _History:
    """Curves of all keys, and of the sums of keys without own series."""

    def __init__(self, store: SeriesStore) -> None:
        self._store = store
        instances = Instances(store)
        self.scrapes = instances.scrape_times()
        self._namespaces: dict[str, list[Curve]] = defaultdict(list)
        for series in store.get(names.NAMESPACE_BUSY):
            self._namespaces[_get_key(series).namespace].append(instances.curve(series))
        # The curves of each counter.
        self._keys: dict[Key, list[list[Curve]]] = defaultdict(lambda: [[] for _ in _COUNTERS])
        self._rests: dict[str, list[list[Curve]]] = defaultdict(lambda: [[] for _ in _COUNTERS])
        # A slow loop need not be among the top keys.
        self._looping = set(map(_get_key, store.get(names.LOOP_STEPS)))
        self._keys.update({key: [[] for _ in _COUNTERS] for key in self._looping})
        for place, metric in enumerate(_COUNTERS):
            for keys, rests in _group_series(store.get(metric)):
                for series in keys:
                    self._keys[_get_key(series)][place].append(instances.curve(series))
                for series in rests:
                    curve = make_rest_curve(series, keys, instances)
                    self._rests[_get_key(series).controller][place].append(curve)

    def make(self, most: int) -> KeyHistory:
        window = Window(self.scrapes[0], self.scrapes[-1])
        counted = {key: _count(curves, window) for key, curves in self._keys.items()}
        rests = {controller: _count(curves, window) for controller, curves in self._rests.items()}
        whole = _Counted.sum((*counted.values(), *rests.values())).busy
        ranked = sorted(counted, key=lambda key: (-counted[key].busy, -counted[key].reconciles, key))
        loaded = [key for key in ranked if counted[key].is_any or key in self._looping]
        listed = loaded[:most]
        intervals = Intervals.cut(self.scrapes, _MAX_INTERVALS)
        spells = HotSpells((*self._store.get(names.HOT_KEY), *self._store.get(names.LOOP_STEPS)), self.scrapes)
        all_busy = [curve for curves in (*self._keys.values(), *self._rests.values()) for curve in curves[0]]
        totals = intervals.count(all_busy)
        seconds = [None if interval is None else interval.seconds for interval in intervals.windows]
        by_namespace = {name: increase(curves, window) or 0.0 for name, curves in self._namespaces.items()}

        def make_past(key: Key) -> KeyPast:
            spell, (busy, reconciles, *_) = spells.find(key), self._keys[key]
            shares = map(divide, intervals.count(busy), totals)
            return KeyPast(
                **key._asdict(),
                **counted[key].as_fields(whole),
                writers=spell.writers,
                loop=spell.loop,
                hot_seconds=spell.seconds,
                hot_since=spell.since,
                hot_throughout=spell.is_throughout,
                shares=tuple(None if share is None else round_value(min(1.0, share)) for share in shares),
                rates=tuple(map(round_value, map(divide, intervals.count(reconciles), seconds))),
            )

        return KeyHistory(
            window=window,
            scrapes=len(self.scrapes),
            bounds=tuple(round(time, 3) for time in intervals.bounds),
            busy_seconds=whole,
            keys=tuple(map(make_past, listed)),
            keys_left_out=len(loaded) - len(listed),
            others=tuple(self._other(name, rest, whole) for name, rest in sorted(rests.items())),
            namespaces=tuple(_namespaces(counted, by_namespace, whole)[:_MAX_NAMESPACES]),
            log_lag_seconds=self._last(names.LOG_LAG, ""),
            series_dropped=self._last(names.SERIES_DROPPED, ""),
        )

    def _other(self, controller: str, counted: _Counted, whole: float) -> OtherPast:
        return OtherPast(
            controller=controller,
            **counted.as_fields(whole),
            largest_busy_seconds=self._last(names.KEY_BUSY_ERROR, controller),
            unattributed_seconds=self._last(names.UNATTRIBUTED, controller),
        )

    def _last(self, metric: str, controller: str) -> float | None:
        """Return the newest sample of a gauge; None if the last scrape has none."""
        samples = [
            (series.times[-1], series.values[-1])
            for series in self._store.get(metric)
            if series.labels.get("controller", "") == controller
            and len(series)
            and series.times[-1] == self.scrapes[-1]
        ]
        return max(samples)[1] if samples else None


def _group_series(counter: Sequence[Series]) -> Iterable[tuple[list[Series], list[Series]]]:
    """Group the series of a counter by sidecar and controller: those of keys, and of the sums."""
    groups: dict[tuple[str, str], tuple[list[Series], list[Series]]] = {}
    for series in counter:
        key = _get_key(series)
        keys, rests = groups.setdefault((get_instance(series.labels), key.controller), ([], []))
        is_rest = not key.namespace and key.name == names.OTHER
        (rests if is_rest else keys).append(series)
    return groups.values()


def _count(curves: list[list[Curve]], window: Window) -> _Counted:
    return _Counted(*(increase(counter, window) or 0.0 for counter in curves))


def _namespaces(
    counted: Mapping[Key, _Counted], busy_seconds: Mapping[str, float], whole: float
) -> list[NamespacePast]:
    """Return the sums by namespace, the largest first; its own counter and its top keys both bound its time."""
    groups: dict[str, list[_Counted]] = {name: [] for name, seconds in busy_seconds.items() if seconds}
    for key, count in counted.items():
        if count.is_any:
            groups.setdefault(key.namespace, []).append(count)
    sums = {namespace: _Counted.sum(parts) for namespace, parts in groups.items()}
    sums = {name: replace(own, busy=max(own.busy, busy_seconds.get(name, 0.0))) for name, own in sums.items()}
    ranked = sorted(sums, key=lambda name: (-sums[name].busy, -sums[name].reconciles, name))
    return [NamespacePast(namespace=name, keys=len(groups[name]), **sums[name].as_fields(whole)) for name in ranked]
