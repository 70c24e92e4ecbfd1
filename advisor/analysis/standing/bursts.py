"""What a burst consists of: its kind, category and size."""

import math
from collections import Counter
from collections.abc import Sequence
from statistics import quantiles
from typing import Final

from advisor.model.advice import HardLoad, LoadKind, Occurrence
from advisor.model.incident import Category, Request, RequestKind
from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.requests.loads import MIN_RUN_COUNT

_REQUEST_KINDS: Final = {
    RequestKind.RAYJOB: LoadKind.RAYJOBS,
    RequestKind.RAYSERVICE: LoadKind.RAYSERVICES,
    RequestKind.RAYCLUSTER: LoadKind.RAYCLUSTERS,
    RequestKind.SCALE_UP: LoadKind.PODS,
}
_OBJECT_KINDS: Final = {
    "RayJob": LoadKind.RAYJOBS,
    "RayService": LoadKind.RAYSERVICES,
    "RayCluster": LoadKind.RAYCLUSTERS,
}
_MAX_CREATIONS_PER_OBJECT: Final = 100.0
"""With more for each new object, a burst is one of Pods."""
_MIN_BUNCHED_COUNT: Final = 50
_BUNCHED_SHARE: Final = 0.2
"""At an even pace, the middle half of so many requests comes within half of the time, and never within this share."""


class Bursts:
    """The bursts of creations and of deletions in an observation."""

    def __init__(self, observed: Observations) -> None:
        self._observed = observed
        self.creations = observed.read_creations()
        self._deletions = observed.read_deletions()
        self.windows = self.creations.list_bursts()

    def describe(self, occurrence: Occurrence, requests: Sequence[Request]) -> HardLoad | None:
        """Return the load of a time with these requests; None if it is no burst."""
        window = Window(occurrence.since, occurrence.until)
        if size := self.count_creations(window, requests):
            kind, category, count = _count_requested(requests) or self._count_new(window, size)
        elif size := self._deletions.count_excess(window):
            kind, category, count = LoadKind.PODS, Category.CLEANUP, None
        else:
            return None
        return HardLoad(kind=kind, category=category, size=round(size), object_count=count, occurrences=(occurrence,))

    def count_creations(self, window: Window, requests: Sequence[Request]) -> float:
        """Return the creations of a burst; 0 if a time with these requests is none.

        A backlog that fills the data leaves no usual rate to compare with. But its requests came close together.
        """
        if excess := self.creations.count_excess(window):
            return excess
        starts = [
            request.list_turns(math.inf)[0][0] for request in requests if request.category is not Category.CLEANUP
        ]
        if len(starts) < _MIN_BUNCHED_COUNT:
            return 0.0
        first, _, third = quantiles(starts, n=4)
        return self.creations.count(window) if third - first < _BUNCHED_SHARE * window.seconds else 0.0

    def _count_new(self, window: Window, creations: float) -> tuple[LoadKind, Category, int | None]:
        """Return the kind of object that a burst brought, and their number, by the series that count objects."""
        counts = self._observed.count_new_objects(window)
        # Each RayJob and RayService brings a RayCluster.
        counts["RayCluster"] -= counts["RayJob"] + counts["RayService"]
        name = max(counts, key=counts.__getitem__)
        # A few new objects come at any time, also during a scale-up of others.
        if counts[name] < MIN_RUN_COUNT or counts[name] * _MAX_CREATIONS_PER_OBJECT < creations:
            return LoadKind.PODS, Category.START, None
        return _OBJECT_KINDS[name], Category.START, round(counts[name])


def _count_requested(requests: Sequence[Request]) -> tuple[LoadKind, Category, int] | None:
    """Return the sort of request that brought most creations, and its objects or Pods; None without any."""
    work, counts = Counter[tuple[LoadKind, Category]](), Counter[tuple[LoadKind, Category]]()
    for request in requests:
        if (kind := _REQUEST_KINDS.get(request.kind)) is not None:
            work[kind, request.category] += 1 + request.pod_count
            counts[kind, request.category] += request.pod_count if kind is LoadKind.PODS else 1
    return next(((*sort, counts[sort]) for sort, _ in work.most_common(1)), None)
