"""Decides whether a time window is a burst, and says what the burst consists of: its kind, category and size.

A burst is a time in which the operator creates or deletes far more objects than usual (`Creations.count_excess`). Its
size is the number of creations beyond the usual ones, or of deletions if it has only those. That number is the same
under any settings, so a burst is recognised by it later. Many requests that arrive together can also show a burst (see
`Bursts.count_creations`).

Suppose that the operator usually creates 0.5 objects a second, and creates 900 within 200 s. The usual ones are 100, so
this is a burst of size 800. If the requests of that time are known, the sort that brought most creations gives the
kind: 60 new RayJobs make it a burst of 60 RayJobs. From metrics alone, the series that count Ray objects give the kind.
If they show fewer than `MIN_RUN_COUNT` new objects, or too few to explain the creations, it is a burst of Pods whose
number is unknown.
"""

import math
from collections.abc import Sequence
from statistics import quantiles
from typing import Final, NamedTuple

from advisor.model.advice import HardLoad, LoadKind, Occurrence
from advisor.model.incident import (
    Arrivals,
    Category,
    Request,
    RequestKind,
)
from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.requests.arrivals import (
    MIN_RUN_COUNT,
)
from advisor.signals.requests.found_loads import FoundLoads
from advisor.signals.requests.sizes import LoadSize

_REQUEST_KINDS: Final = {
    RequestKind.RAYJOB: LoadKind.RAYJOBS,
    RequestKind.RAYSERVICE: LoadKind.RAYSERVICES,
    RequestKind.RAYCLUSTER: LoadKind.RAYCLUSTERS,
    RequestKind.SCALE_UP: LoadKind.PODS,
}
_MAX_CREATIONS_PER_OBJECT: Final = 100.0
"""Where only metrics were seen, new Ray objects explain a burst only if it has at most this many creations for each of
them. So thousands of creations beside a few new RayJobs are a burst of Pods, such as a scale-up, and not a burst of
RayJobs. Only the creations beyond the usual ones count, and only the kind of Ray object with most new objects. Fewer
than `MIN_RUN_COUNT` new objects never explain a burst."""
_MIN_BUNCHED_COUNT: Final = 50
"""It takes at least this many requests to tell from their times whether they arrived together, or at an even pace.
Clean-ups are not counted."""
_MAX_BUNCHED_SHARE: Final = 0.2
"""Requests arrived together if the middle half of them came within less than this share of the window. At an even pace,
the middle half takes about half of the window. With `_MIN_BUNCHED_COUNT` requests or more, chance does not bring that
down to this share."""


class _Content(NamedTuple):
    """What a burst consists of."""

    kind: LoadKind
    category: Category
    object_count: int | None  # the new Ray objects, or the Pods of scale-ups; None if nothing has counted them
    arrivals: Arrivals | None = None  # of the new Ray objects


class Bursts:
    """Recognises bursts of creations and of deletions in the samples of one operator.

    `windows` has the times of the bursts of creations that the metrics show, in order of time.
    """

    def __init__(self, observed: Observations) -> None:
        self._observed = observed
        self._found = observed.find_loads()
        self.creations = self._found.creations
        self._deletions = observed.read_deletions()
        self.windows = self._found.bursts

    def describe(self, occurrence: Occurrence, requests: Sequence[Request]) -> HardLoad | None:
        """Return the burst that took place in the time of `occurrence`, as a load with that one occurrence.

        `requests` are the requests of that time; there are none if only metrics were seen. A burst of creations is
        looked for first. A burst of only deletions is returned as a clean-up of Pods. The result is None if the time
        had neither.
        """
        window = Window(occurrence.since, occurrence.until)
        if size := self.count_creations(window, requests):
            content = _find_content_in_requests(self._found, window, requests)
            content = content or self._find_content_in_metrics(window, size)
        elif size := self._deletions.count_excess(window):
            content = _Content(LoadKind.PODS, Category.CLEANUP, None)
        else:
            return None
        return HardLoad(
            kind=content.kind,
            category=content.category,
            size=round(size),
            object_count=content.object_count,
            arrivals=content.arrivals,
            occurrences=(occurrence,),
        )

    def count_creations(self, window: Window, requests: Sequence[Request]) -> float:
        """Return the size of the burst in a window: its creations beyond the usual ones; 0 if the window is no burst.

        The window is a burst if it has far more creations than usual (`Creations.count_excess`).

        If a backlog fills all of the data, there is no quiet time from which to learn the usual rate. So in any window
        that fails this test, the `requests` can still show a burst: at least `_MIN_BUNCHED_COUNT` arrived that are no
        clean-ups, and the middle half of them within less than `_MAX_BUNCHED_SHARE` of the window. All creations of the
        window count then.
        """
        if excess_count := self.creations.count_excess(window):
            return excess_count
        arrival_times = [_get_arrival_time(request) for request in requests if request.category is not Category.CLEANUP]
        if len(arrival_times) < _MIN_BUNCHED_COUNT:
            return 0.0
        first_quartile, _, third_quartile = quantiles(arrival_times, n=4)
        have_arrived_together = third_quartile - first_quartile < _MAX_BUNCHED_SHARE * window.seconds
        return self.creations.count(window) if have_arrived_together else 0.0

    def _find_content_in_metrics(self, window: Window, creation_count: float) -> _Content:
        """Return the kind of Ray object whose number rose most during a burst, and by how much it rose.

        A few new objects come at any time, also while other clusters scale up. So the result is Pods, without a number,
        if fewer than `MIN_RUN_COUNT` objects of that kind are new, or if there are more than
        `_MAX_CREATIONS_PER_OBJECT` creations for each of them. The RayClusters of new RayJobs and RayServices do not
        count as new RayClusters.
        """
        new_counts = self._observed.count_new_objects(window)
        # Each RayJob and each RayService brings its own RayCluster, which must not be counted a second time.
        new_counts["RayCluster"] -= new_counts["RayJob"] + new_counts["RayService"]
        commonest_kind = max(new_counts, key=lambda kind: new_counts[kind])
        object_count = round(new_counts[commonest_kind])
        if object_count < MIN_RUN_COUNT or object_count * _MAX_CREATIONS_PER_OBJECT < creation_count:
            return _Content(LoadKind.PODS, Category.START, None)
        kind = RequestKind(commonest_kind.lower())
        arrivals = self._found.estimate_arrivals(kind, window, object_count)
        return _Content(_REQUEST_KINDS[kind], Category.START, _count_own(object_count, arrivals), arrivals)


def _count_own(new_count: int, arrivals: Arrivals | None) -> int:
    """Return the objects of a burst: those of its run, unless its window had clearly more or fewer new ones."""
    if arrivals is not None and LoadSize(work=arrivals.count).is_similar(LoadSize(work=new_count)):
        return arrivals.count
    return new_count


def _get_arrival_time(request: Request) -> float:
    """Return the Unix time at which a request first waited for the operator. The request must have waited."""
    start, _end = request.list_turns(math.inf)[0]
    return start


def _find_content_in_requests(found: FoundLoads, window: Window, requests: Sequence[Request]) -> _Content | None:
    """Return the kind and category of the requests that brought most creations, and how many objects these were.

    Each request counts as one creation, plus one for each of its Pods. So one scale-up by 500 Pods outweighs 20 RayJobs
    of 4 Pods each. For scale-ups, the number in the result is that of their Pods. Requests of one kind are added up
    separately for each category, so repairs do not add to other scale-ups. Deletions do not count, and the result is
    None if there are no other requests.
    """
    by_sort: dict[tuple[RequestKind, Category], list[Request]] = {}
    for request in requests:
        if request.kind in _REQUEST_KINDS:
            by_sort.setdefault((request.kind, request.category), []).append(request)
    if not by_sort:
        return None
    kind, category = max(by_sort, key=lambda sort: sum(1 + request.pod_count for request in by_sort[sort]))
    chosen = by_sort[kind, category]
    if kind is RequestKind.SCALE_UP:
        return _Content(LoadKind.PODS, category, sum(request.pod_count for request in chosen))
    arrivals = found.measure_arrivals(kind, window, [_get_arrival_time(request) for request in chosen])
    return _Content(_REQUEST_KINDS[kind], category, _count_own(len(chosen), arrivals), arrivals)
