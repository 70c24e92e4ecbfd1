"""Measures the operator delay of requests, and keeps the recent ones."""

import math
import threading
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from advisor.model.incident import Objective, Request, RequestKind
from advisor.model.inputs.source_data import ObjectChange
from advisor.reasons.matching import is_refused
from advisor.sidecar.runtime.metrics import HistogramSnapshot
from advisor.signals.requests.tracker import RequestTracker
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.types import to_ns
from advisor.sources.recordings.sidecar import RecentRequests

DELAY_BOUNDS_NS: Final = tuple(map(to_ns, (0.25, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 900.0, 3600.0)))
"""Buckets from an idle operator's delay to an outage's, with the default objective among them."""
_NEEDED_KINDS: Final = frozenset({"RayCluster", "Pod"})
"""Until both are listed, any object would seem to wait for the one that the operator has long made for it."""
_HISTORY_SECONDS: Final = 6 * 3600.0
_MAX_FINISHED: Final = 10_000
"""Limits of the history, which bridges a restart of the service; it takes about 5 MiB."""

_Identity = tuple[RequestKind, str, float]
"""Kind, subject and start of the first turn. Only scale-ups that a refusal held back together share one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DelayView:
    """The requests of one kind; the first two count since the sidecar's start.

    Attributes:
        oldest_seconds: the largest operator delay so far of a request that waits; 0 without one.
    """

    finished: HistogramSnapshot
    late: int
    waiting: int
    late_waiting: int
    oldest_seconds: float


class RequestMeter:
    """A thread-safe `RequestTracker` with totals and a bounded history; times are Unix seconds.

    Args:
        synced_kinds: returns the kinds whose first list has been processed.
    """

    def __init__(self, objective: Objective, synced_kinds: Callable[[], Collection[str]]) -> None:
        self._objective = objective
        self._synced_kinds = synced_kinds
        self._tracker = RequestTracker(is_refused)
        self._delays = {kind: DurationHistogram(DELAY_BOUNDS_NS) for kind in RequestKind}
        self._late: Counter[RequestKind] = Counter()
        self._counted: Counter[_Identity] = Counter()  # open requests that are in `_late`
        self._finished: deque[tuple[float, Request]] = deque()
        self._limit = _MAX_FINISHED
        self._observed_since: float | None = None
        self._answered_at = -math.inf
        self._lock = threading.Lock()

    def add_change(self, change: ObjectChange) -> None:
        """Add one change of an object."""
        with self._lock:
            self._begin_if_listed(change.t)
            for request in self._tracker.add(change):
                self._finish(request, change.t)

    def restart(self, now: float, existing: Iterable[ObjectChange]) -> None:
        """Begin again with the existing objects, after a change of the wall clock; the totals go on."""
        with self._lock:
            self._tracker = RequestTracker(is_refused)
            self._counted.clear()
            self._finished.clear()
            self._observed_since, self._answered_at = None, -math.inf
            for change in existing:
                self._tracker.add(change)
            self._begin_if_listed(now)

    def resize(self, share: float) -> None:
        """Limit the history to a share of its usual size."""
        with self._lock:
            self._limit = max(1, round(_MAX_FINISHED * share))
            self._shrink(-math.inf)

    def view(self, now: float) -> Mapping[RequestKind, DelayView]:
        """Return the figures of every kind; none until the objects are listed."""
        with self._lock:
            self._begin_if_listed(now)
            if self._observed_since is None:
                return {}
            requests = self._list_open()
            self._count_late(requests, now)
            return {kind: self._make_view(kind, requests, now) for kind in RequestKind}

    def list_recent(self, now: float, since: float) -> RecentRequests | None:
        """Return the open requests, and those that have finished since a time; None until the objects are listed."""
        with self._lock:
            self._begin_if_listed(now)
            self._shrink(now)
            if self._observed_since is None:
                return None
            self._answered_at = max(self._answered_at, now)
            finished = [request for time, request in self._finished if time >= since]
            requests = (*finished, *self._list_open())
            return RecentRequests(time=now, observed_since=self._observed_since, requests=requests)

    def _begin_if_listed(self, now: float) -> None:
        if self._observed_since is None and _NEEDED_KINDS.issubset(self._synced_kinds()):
            self._observed_since = now
            # The list shows that Pods are watched, also where none exists because none can be created.
            self._tracker.has_seen_pods = True

    def _list_open(self) -> list[Request]:
        """Return the open requests that have had a turn of the operator."""
        return [request for request in self._tracker.list_open() if request.turns or request.waiting_since is not None]

    def _finish(self, request: Request, time: float) -> None:
        self._delays[request.kind].observe(to_ns(request.get_delay_seconds(time)))
        identity = _identify(request)
        if self._counted[identity]:
            self._counted[identity] -= 1
        elif self._objective.is_late(request, time):
            self._late[request.kind] += 1
        # A change may be stamped before an answer and arrive after it. Its reader asks from that answer's time on.
        self._finished.append((max(time, self._answered_at), request))
        self._shrink(time)

    def _count_late(self, requests: Collection[Request], now: float) -> None:
        """Count the open requests that have become late, and forget those that the tracker has dropped."""
        late = Counter(_identify(request) for request in requests if self._objective.is_late(request, now))
        for (kind, _, _), count in (late - self._counted).items():
            self._late[kind] += count
        self._counted = (self._counted | late) & Counter(map(_identify, requests))

    def _make_view(self, kind: RequestKind, requests: Iterable[Request], now: float) -> DelayView:
        waiting = [request for request in requests if request.kind is kind and request.waiting_since is not None]
        return DelayView(
            finished=HistogramSnapshot.from_histogram(self._delays[kind]),
            late=self._late[kind],
            waiting=len(waiting),
            late_waiting=sum(self._objective.is_late(request, now) for request in waiting),
            oldest_seconds=max((request.get_delay_seconds(now) for request in waiting), default=0.0),
        )

    def _shrink(self, now: float) -> None:
        finished = self._finished
        while finished and (len(finished) > self._limit or finished[0][0] < now - _HISTORY_SECONDS):
            time, _ = finished.popleft()
            if self._observed_since is not None:
                self._observed_since = max(self._observed_since, time)


def _identify(request: Request) -> _Identity:
    first_start, _ = request.list_turns(0.0)[0]
    return request.kind, request.subject, first_start
