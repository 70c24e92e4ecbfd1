"""Users' requests in a run, with the times at which their next step was the operator's.

The turns are those that `advisor.delay.ledger` finds in the object changes of a real cluster: one until all
Pods exist, and for a new object another from the time that they run until its status says so. Times are those of the
API server, in seconds of the run.
"""

from advisor.model.incident import Request, RequestKind
from advisor.simulator.world.pods import ClusterPods
from advisor.simulator.world.virtual_time import EventLoop

Origin = tuple[str, str]
"""Kind and key of the object that a user created."""


class _Open:
    """A request that is not finished."""

    __slots__ = ("cluster", "created_ns", "kind", "origin", "pod_count", "since_ns", "total_pods")

    def __init__(self, kind: RequestKind, origin: Origin, since_ns: int, pod_count: int = 0) -> None:
        self.kind = kind
        self.origin = origin
        self.since_ns = since_ns
        self.pod_count = pod_count
        self.total_pods = pod_count  # Pods that its cluster has once it is served
        self.created_ns: int | None = None  # the end of its first turn
        self.cluster: ClusterPods | None = None  # known from then on

    def get_waiting_ns(self) -> int | None:
        """Return the start of the present turn; None while Pods start."""
        if self.created_ns is None or self.cluster is None:
            return self.since_ns
        if self.cluster.started_pods < self.total_pods:
            return None
        return max(self.created_ns, self.cluster.last_started_ns)

    def freeze(self, end_ns: int | None) -> Request:
        """Return it as a value. Its present turn ends at `end_ns`, or lasts if that is None."""
        turns = [] if self.created_ns is None else [(self.since_ns, self.created_ns)]
        waiting_ns = self.get_waiting_ns()
        if waiting_ns is not None and end_ns is not None:
            turns.append((min(waiting_ns, end_ns), end_ns))
            waiting_ns = None
        return Request(
            kind=self.kind,
            subject=" ".join(self.origin),
            pod_count=self.pod_count,
            turns=tuple((start / 1e9, end / 1e9) for start, end in turns),
            waiting_since=None if waiting_ns is None else waiting_ns / 1e9,
        )


class RequestLog:
    """Follows the requests of a run. Steps of an object that has no open request are ignored."""

    def __init__(self, engine: EventLoop) -> None:
        self._engine = engine
        self._starts: dict[Origin, _Open] = {}
        self._scale_ups: dict[str, list[_Open]] = {}  # by the key of the RayCluster
        self._deletions: dict[Origin, _Open] = {}
        self._finished: list[Request] = []

    def list_requests(self) -> tuple[Request, ...]:
        """Return the finished requests in order of their end, and then the others."""
        scale_ups = (request for requests in self._scale_ups.values() for request in requests)
        unfinished = (*self._starts.values(), *scale_ups, *self._deletions.values())
        return (*self._finished, *(request.freeze(None) for request in unfinished))

    def begin_start(self, origin: Origin, pod_count: int) -> None:
        """Note that a user has created an object."""
        self._starts[origin] = _Open(RequestKind(origin[0].lower()), origin, self._engine.now_ns, pod_count)

    def finish_start(self, origin: Origin) -> None:
        """Note that an object is ready or running, or that its user has deleted it."""
        self._finish(self._starts.pop(origin, None))

    def resize(self, origin: Origin, key: str, wanted_before: int, wanted_pods: int) -> None:
        """Note that a user wants another number of Pods for a RayCluster."""
        start = self._starts.get(origin)
        if start is not None and start.created_ns is None:
            # The first start still waits for its Pods, and now for these.
            start.total_pods = wanted_pods
            start.pod_count = max(start.pod_count, wanted_pods)
        elif wanted_pods > wanted_before:
            request = _Open(RequestKind.SCALE_UP, ("RayCluster", key), self._engine.now_ns, wanted_pods - wanted_before)
            request.total_pods = wanted_pods
            self._scale_ups.setdefault(key, []).append(request)
        else:
            for request in self._scale_ups.get(key, ()):
                request.total_pods = min(request.total_pods, wanted_pods)

    def count_pods(self, origin: Origin, cluster: ClusterPods, existing_pods: int) -> None:
        """Note how many Pods a RayCluster has now, which may end the first turn of its requests."""
        start = self._starts.get(origin)
        if start is not None and start.created_ns is None and existing_pods >= start.total_pods:
            start.created_ns = self._engine.now_ns
            start.cluster = cluster
        for request in self._scale_ups.pop(cluster.key, ()):
            if existing_pods >= request.total_pods:
                self._finish(request)
            else:
                self._scale_ups.setdefault(cluster.key, []).append(request)

    def remove_cluster(self, origin: Origin, key: str) -> None:
        """Note the deletion of a RayCluster, after which nobody waits for its Pods."""
        self.finish_start(origin)
        for request in self._scale_ups.pop(key, ()):
            self._finish(request)

    def begin_deletion(self, origin: Origin) -> None:
        """Note that a user has deleted an object which KubeRay's finalizer holds."""
        self.finish_start(origin)
        self._deletions.setdefault(origin, _Open(RequestKind.DELETION, origin, self._engine.now_ns))

    def finish_deletion(self, origin: Origin) -> None:
        """Note that the operator has removed its finalizer."""
        self._finish(self._deletions.pop(origin, None))

    def _finish(self, request: _Open | None) -> None:
        if request is not None:
            self._finished.append(request.freeze(self._engine.now_ns))
