"""Top keys in bounded memory: totals since the start, and recent weights.

Keys are ranked by the Space-Saving algorithm (Metwally, Agrawal, El Abbadi, "Efficient computation of frequent and
top-k elements in data streams", 2005). With it alone the set of top keys would change with almost every reconcile. So
many more keys are ranked by their recent weights, and a key replaces a top key only if it is clearly heavier.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from heapq import heapify, heapreplace
from typing import NamedTuple

import msgspec

from advisor.sidecar.views import KeysView, KeyTotal, Reconcile
from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND, to_ns

DEFAULT_PLACES = 20
"""Number of keys with series of their own."""
MAX_NAMESPACES = 15
"""Number of namespaces with a series of their own."""
_RANKED = 256
"""Number of ranked keys; includes each key with more than 1/256 of a measure."""
_BOUNDED = 1024
"""Number of keys whose total busy time is counted, to bound that of all others."""
_GENERATION_SECONDS = 600.0
"""Ranks use the current and the last generation, so ten to twenty minutes."""
_REVIEW_SECONDS = 15.0
"""Shortest interval between changes of the top keys; Prometheus rarely scrapes more often."""
_REPLACEMENT_FACTOR = 1.5
"""Factor that prevents keys of similar weight from replacing each other repeatedly."""
_MIN_SHARE = 0.2
"""Least share of a new top key, relative to an equal division among all places."""


@dataclass(frozen=True, slots=True)
class KeyWeight:
    """Weight of one key since it got its place; before that it had at most ``error``."""

    key: str
    weight: int
    error: int


class TopKeys:
    """The heaviest of any number of keys; an update is O(log capacity), amortised.

    When all places are taken, a new key replaces the one with the smallest estimate and inherits that estimate as its
    possible error. Weights are reported without the error, so they are never too high. Every key with more than
    `total_weight / capacity` has a place. With no more keys than places, all weights are exact.
    """

    __slots__ = ("_capacity", "_heap", "_places", "total_weight")

    def __init__(self, capacity: int) -> None:
        if capacity < 1:
            raise ValueError(f"capacity must be at least 1, not {capacity}")
        self._capacity = capacity
        # Weight and error of each key.
        self._places: dict[str, tuple[int, int]] = {}
        # One entry for each place, with an estimate that may be outdated: estimates only grow, so the smallest
        # current one is the smallest of all.
        self._heap: list[tuple[int, str]] = []
        self.total_weight = 0

    @property
    def error(self) -> int:
        """Upper bound of the weight of keys without a place."""
        return self._smallest()[0] if len(self._places) == self._capacity else 0

    def __iter__(self) -> Iterator[KeyWeight]:
        """Return the keys with a place, unordered."""
        for key, (weight, error) in self._places.items():
            yield KeyWeight(key, weight, error)

    def add(self, key: str, weight: int) -> None:
        """Add a weight, at least 0."""
        place = self._places.get(key)
        previous, error = (0, self._take_place(key)) if place is None else place
        self._places[key] = (previous + weight, error)
        self.total_weight += weight

    def _take_place(self, key: str) -> int:
        """Make room for a new key and return its possible error."""
        if len(self._places) < self._capacity:
            self._heap.append((0, key))
            if len(self._heap) == self._capacity:
                heapify(self._heap)
            return 0
        estimate, evicted = self._smallest()
        del self._places[evicted]
        heapreplace(self._heap, (estimate, key))
        return estimate

    def _smallest(self) -> tuple[int, str]:
        """Return the smallest estimate and its key, refreshing outdated entries."""
        heap = self._heap
        while True:
            noted, key = heap[0]
            estimate = sum(self._places[key])
            if noted == estimate:
                return heap[0]
            heapreplace(heap, (estimate, key))


class _Counts(msgspec.Struct, gc=False):
    """Counters of one or several keys."""

    busy_ns: int = 0
    reconciles: int = 0
    errors: int = 0
    conflicts: int = 0
    pods_created: int = 0

    def add(self, other: "_Counts") -> None:
        self.busy_ns += other.busy_ns
        self.reconciles += other.reconciles
        self.errors += other.errors
        self.conflicts += other.conflicts
        self.pods_created += other.pods_created

    def measures(self) -> tuple[int, ...]:
        """Return the weights of all measures."""
        return (self.busy_ns, self.reconciles, self.errors, self.conflicts, self.pods_created)

    def total(self, controller: str, key: str) -> KeyTotal:
        return KeyTotal(
            controller=controller,
            key=key,
            busy_seconds=self.busy_ns / NANOSECONDS_PER_SECOND,
            reconciles=self.reconciles,
            errors=self.errors,
            conflicts=self.conflicts,
        )


_MIN_TOTALS = (NANOSECONDS_PER_SECOND, 20, 5, 5, 20)
"""Minimum total of each measure for its shares to be meaningful."""


class _Key(NamedTuple):
    controller: str
    key: str

    @property
    def text(self) -> str:
        """The key as text; a controller's name has no space."""
        return f"{self.controller} {self.key}"

    @classmethod
    def parse(cls, text: str) -> "_Key":
        controller, _, key = text.partition(" ")
        return cls(controller, key)


class _Ranking:
    """Recent shares of each measure, by the Space-Saving algorithm."""

    def __init__(self) -> None:
        self._begun: float | None = None
        self._before = self._new()
        self._now = self._new()

    @staticmethod
    def _new() -> tuple[TopKeys, ...]:
        return tuple(TopKeys(_RANKED) for _ in _MIN_TOTALS)

    def add(self, time: float, text: str, counts: _Counts) -> None:
        """Add the counters of a key at a Unix time."""
        if self._begun is None or not self._begun - _GENERATION_SECONDS <= time < self._begun + _GENERATION_SECONDS:
            # A clock that was set back starts a new generation too.
            self._begun, self._before, self._now = time, self._now, self._new()
        for top, weight in zip(self._now, counts.measures(), strict=True):
            if weight > 0:
                top.add(text, weight)

    def shares(self) -> dict[str, float]:
        """Return each ranked key's largest share of any measure, never too high."""
        shares: dict[str, float] = {}
        for now, before, min_total in zip(self._now, self._before, _MIN_TOTALS, strict=True):
            whole = max(min_total, now.total_weight + before.total_weight)
            weights: dict[str, int] = {}
            for top in (now, before):
                for load in top:
                    weights[load.key] = weights.get(load.key, 0) + load.weight
            for text, weight in weights.items():
                shares[text] = max(shares.get(text, 0.0), weight / whole)
        return shares


class TopKeyTracker:
    """Totals of the top keys by busy time, reconciles, errors, conflicts or created Pods.

    The counters of a key before and after its time as a top key belong to the rest of its controller. So no shown value
    falls, and the sum is the total. Memory is bounded. With no more keys than places, all values are exact.
    """

    def __init__(self, places: int = DEFAULT_PLACES) -> None:
        self._most = places
        self._ranking = _Ranking()
        self._busy = TopKeys(max(_BOUNDED, 4 * places))
        self._namespaces = TopKeys(MAX_NAMESPACES)
        self._places: dict[_Key, _Counts] = {}
        self._rest: dict[str, _Counts] = {}
        self._reviewed = float("-inf")

    def add(self, reconcile: Reconcile) -> None:
        """Add an ended reconcile."""
        key = _Key(reconcile.controller, reconcile.key)
        counts = _Counts(
            busy_ns=max(0, to_ns(reconcile.ended - reconcile.began)),
            reconciles=1,
            errors=int(reconcile.failed),
            conflicts=int(reconcile.conflict),
            pods_created=reconcile.pods_created,
        )
        text = key.text
        self._ranking.add(reconcile.ended, text, counts)
        self._busy.add(text, counts.busy_ns)
        self._namespaces.add(key.key.rpartition("/")[0], counts.busy_ns)
        place = self._places.get(key)
        if place is None and len(self._places) < self._most:
            place = self._places[key] = _Counts()
        rest = self._rest.setdefault(key.controller, _Counts())
        (rest if place is None else place).add(counts)

    def view(self, now: float) -> KeysView:
        """Return all totals, after an update of the top keys if due."""
        if not 0.0 <= now - self._reviewed < _REVIEW_SECONDS:
            self._reviewed = now
            self._review()
        heaviest_first = sorted(self._places.items(), key=lambda item: (-item[1].busy_ns, item[0]))
        namespaces = sorted(self._namespaces, key=lambda load: (-load.weight, load.key))
        return KeysView(
            totals=tuple(counts.total(*key) for key, counts in heaviest_first),
            rest=tuple(counts.total(controller, "") for controller, counts in sorted(self._rest.items())),
            error_seconds={name: bound / NANOSECONDS_PER_SECOND for name, bound in sorted(self._bounds().items())},
            namespace_seconds=tuple((load.key, load.weight / NANOSECONDS_PER_SECOND) for load in namespaces),
        )

    def _review(self) -> None:
        """Replace the lightest top keys by clearly heavier ones."""
        if not self._places or len(self._places) < self._most:
            return
        shares = self._ranking.shares()
        least = _MIN_SHARE / self._most
        holders = sorted((shares.get(key.text, 0.0), key) for key in self._places)
        others = ((share, _Key.parse(text)) for text, share in shares.items() if share >= least)
        challengers = sorted((entry for entry in others if entry[1] not in self._places), reverse=True)
        for (held, holder), (share, challenger) in zip(holders, challengers, strict=False):
            if share <= _REPLACEMENT_FACTOR * held:
                break
            self._rest[holder.controller].add(self._places.pop(holder))
            self._places[challenger] = _Counts()

    def _bounds(self) -> dict[str, int]:
        """Return upper bounds of any other key's busy time, by controller."""
        bounds = dict.fromkeys(self._rest, self._busy.error)
        for load in self._busy:
            key = _Key.parse(load.key)
            if key not in self._places:
                bounds[key.controller] = max(bounds[key.controller], load.weight + load.error)
        return {controller: min(bound, self._rest[controller].busy_ns) for controller, bound in bounds.items()}


class AgingTop:
    """Top keys of a sliding window in bounded memory.

    Args:
        pane_seconds: resolution of the window, which is divided into panes.
        capacity: keys in each pane; weights are never too high, and too low by at most 1/capacity of a pane's total.
    """

    def __init__(self, *, seconds: float, pane_seconds: float, capacity: int = 32) -> None:
        self._pane_seconds = pane_seconds
        self._panes_kept = -int(-seconds // pane_seconds) + 1
        self._capacity = capacity
        self._panes: dict[int, TopKeys] = {}
        self._newest: int | None = None

    def add(self, time: float, key: str, weight: int) -> None:
        """Add a weight at a Unix time; ignored if too old."""
        number = self._number(time)
        oldest = self._age(number)
        if number < oldest:
            return
        pane = self._panes.get(number)
        if pane is None:
            pane = self._panes[number] = TopKeys(self._capacity)
        pane.add(key, weight)

    def since(self, now: float, seconds: float) -> float:
        """Return the Unix time at which a window of some seconds starts."""
        return self._number(now - seconds) * self._pane_seconds

    def sums(self, since: float) -> tuple[dict[str, int], int]:
        """Return the weight of each key since a time, and the total."""
        sums: dict[str, int] = {}
        whole = 0
        for pane in self._from(since):
            whole += pane.total_weight
            for load in pane:
                sums[load.key] = sums.get(load.key, 0) + load.weight
        return sums, whole

    def _from(self, since: float) -> Iterator[TopKeys]:
        first = self._number(since)
        return (pane for number, pane in self._panes.items() if number >= first)

    def _number(self, time: float) -> int:
        return int(time // self._pane_seconds)

    def _age(self, number: int) -> int:
        """Drop old panes and return the number of the oldest valid one."""
        if self._newest is None or number > self._newest or number < self._newest - 10 * self._panes_kept:
            if self._newest is not None and number < self._newest:
                # The clock was set back far: start again.
                self._panes.clear()
            self._newest = number
            for old in [pane for pane in self._panes if pane <= number - self._panes_kept]:
                del self._panes[old]
        return self._newest - self._panes_kept + 1
