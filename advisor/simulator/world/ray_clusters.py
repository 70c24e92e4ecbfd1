"""Simulated RayClusters: their reconcile and the events that it causes.

Requests and their order are those of KubeRay's ray-operator/controllers/ray/raycluster_controller.go.
"""

from collections.abc import Callable, Generator
from typing import NamedTuple

from advisor.knowledge.defaults import RAYCLUSTER_SETTLE_SECONDS
from advisor.simulator.parameters import Faults
from advisor.simulator.queueing.outcome import ReconcileOutcome
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.world.api_client import Client, Refusal, Request, Status, Watch
from advisor.simulator.world.background_requests import EventRecorder
from advisor.simulator.world.controller import FAILED, GONE, Reconcile, SimulatedController
from advisor.simulator.world.pods import ClusterPods, Group, Pod, Pods
from advisor.simulator.world.recorded_lines import ClusterView
from advisor.simulator.world.request_log import RequestLog

# A global name is quicker to read than an attribute.
_OK = Status.OK
_AFTER_STATUS_WRITE = ReconcileOutcome(requeue_after_ns=to_ns(RAYCLUSTER_SETTLE_SECONDS))


class ClusterStatus(NamedTuple):
    """The status that the operator writes when it has changed."""

    running: int
    head_running: bool
    desired: int  # desired workers; negative before the first write
    is_ready: bool  # whether all desired Pods run
    is_failed: bool


NO_STATUS = ClusterStatus(running=0, head_running=False, desired=-1, is_ready=False, is_failed=False)


class Cluster(ClusterPods):
    """One RayCluster at the API server, and in the operator's cache (`seen_*`)."""

    __slots__ = (
        "generation",
        "groups",
        "is_deleted",
        "observed",
        "origin",
        "post_pod",
        "scaled_ns",
        "seen",
        "seen_generation",
        "seen_status",
        "seen_version",
        "service_created",
        "since_ns",
        "status",
        "version",
        "wake_owner",
        "was_ready",
    )

    post_pod: Request

    def __init__(self, key: str, workers: int, groups: int, since_ns: int, origin: tuple[str, str]) -> None:
        super().__init__(key)
        self.since_ns = since_ns  # when a user created it or its owner
        self.origin = origin  # kind and key of the object that the user created
        # All groups of Pods, the head's first.
        self.groups = (Group(self, 1, is_head=True), *[Group(self, 0) for _ in range(groups)])
        self.spread(workers)
        self.scaled_ns: int | None = None  # time of the last scaling; None once it is complete
        self.wake_owner: Callable[[], None] | None = None
        self.is_deleted = False
        self.service_created = False
        self.version = 1
        self.generation = 1
        self.observed: int | None = None  # generation of the last status written
        self.was_ready = False
        self.status = NO_STATUS
        self.seen = False
        self.seen_version = 0
        self.seen_generation = 0
        self.seen_status = NO_STATUS

    @property
    def namespace(self) -> str:
        """Its namespace."""
        return self.key.partition("/")[0]

    @property
    def workers(self) -> int:
        """Number of desired workers."""
        return sum(group.desired for group in self.groups) - 1

    def spread(self, workers: int) -> None:
        """Set the number of workers, spread evenly over the groups."""
        groups = self.groups[1:]
        for place, group in enumerate(groups):
            group.desired = workers // len(groups) + (place < workers % len(groups))

    def see_spec(self) -> None:
        """Copy the spec to the operator's cache."""
        self.seen_generation = self.generation
        for group in self.groups:
            group.seen_desired = group.desired

    def look(self) -> ClusterView:
        """Return the cluster for an observer."""
        status = self.status
        kind = self.origin[0]
        return ClusterView(
            key=self.key,
            generation=self.generation,
            observed=self.observed,
            desired=None if self.observed is None else status.desired,
            ready_workers=status.running - status.head_running,
            was_ready=self.was_ready,
            owner_kind="None" if kind == "RayCluster" else kind,
            workers=self.workers,
        )


class RayClusters:
    """All RayClusters."""

    def __init__(
        self, client: Client, watch: Watch, pods: Pods, events: EventRecorder, faults: Faults, resync_seconds: float
    ) -> None:
        self.by_key: dict[str, Cluster] = {}  # clusters in the operator's cache or on their way there
        self.pods = pods
        self.requests = RequestLog(pods.engine)  # also those for the clusters' owners
        self.conflicts = 0
        # Whether a worker Pod that cannot be created ends the reconcile, other groups included.
        self.worker_failure_ends_pass = False
        self.on_ready: Callable[[Cluster], None] = lambda _: None
        self.wake: Callable[[str], None] = lambda _: None
        self._engine = pods.engine
        self._watch = watch
        self._events = events
        self._resync = ReconcileOutcome(requeue_after_ns=to_ns(resync_seconds))
        self._post_service = client.request("POST", "Service")
        self._post_pod = self._refused_pod = client.request("POST", "Pod")
        if faults.pod_refused_ratio:
            refusal = Refusal(faults.pod_refused_ratio, faults.pod_refused_status)
            self._refused_pod = client.make_refusing_request(self._post_pod, refusal)
        self._refused_namespace = faults.pod_refused_namespace
        self._delete_pod = client.request("DELETE", "Pod")
        self._put_status = client.request("PUT", "RayCluster")

    def connect(self, controller: SimulatedController) -> None:
        """Set the controller that events wake."""
        self.wake = self.pods.wake = controller.wake
        self.pods.merges = controller.merges

    def create(self, cluster: Cluster) -> None:
        """Create a cluster for a user."""
        self._admit(cluster)
        if cluster.origin[0] == "RayCluster":
            self.requests.begin_start(cluster.origin, 1 + cluster.workers)
        self._show(cluster, "ADDED")
        self._watch.deliver(self._see_created, cluster)

    def add_ready(self, cluster: Cluster) -> None:
        """Add a cluster that was already ready before the run."""
        self._admit(cluster)
        cluster.service_created = True
        cluster.see_spec()
        for group in cluster.groups:
            for _ in range(group.desired):
                self.pods.add_running(group)
        cluster.seen = True
        cluster.seen_version = cluster.version
        cluster.status = cluster.seen_status = self._status(cluster, is_failed=False)
        cluster.observed = cluster.generation
        cluster.was_ready = True
        self._show(cluster, "EXISTING")

    def scale(self, cluster: Cluster, workers: int) -> None:
        """Set the number of workers for a user."""
        self.requests.resize(cluster.origin, cluster.key, 1 + cluster.workers, 1 + workers)
        cluster.spread(workers)
        self._count_pods(cluster)
        cluster.generation += 1
        self._change(cluster, self._see_spec)

    def touch(self, cluster: Cluster) -> None:
        """Change a label or an annotation."""
        self._change(cluster, self._see_touched)

    def delete(self, cluster: Cluster) -> None:
        """Delete a cluster immediately; the garbage collector deletes its Pods."""
        if cluster.is_deleted:
            return
        cluster.is_deleted = True
        self.requests.remove_cluster(cluster.origin, cluster.key)
        self._show(cluster, "DELETED")
        self._watch.deliver(self._see_deleted, cluster)
        for group in cluster.groups:
            self.pods.collect(group)

    def list_all(self) -> list[str]:
        """Refresh the cache of clusters and Pods for a new process; return the keys in order of creation."""
        for key, cluster in list(self.by_key.items()):
            if cluster.is_deleted:
                del self.by_key[key]
            cluster.seen = not cluster.is_deleted
            cluster.seen_version, cluster.seen_status = cluster.version, cluster.status
            for group in cluster.groups:
                self.pods.list_group(group)
        return list(self.by_key)

    def reconcile(self, key: str) -> Reconcile:
        """Reconcile a cluster."""
        cluster = self.by_key.get(key)
        if cluster is None or not cluster.seen:
            return GONE
        version, before = cluster.seen_version, cluster.seen_status
        is_failed = not cluster.service_created and (yield self._post_service) != _OK
        if not is_failed:
            if not cluster.service_created:
                self._service_created(cluster)
            for group in cluster.groups:
                if group.expected or len(group.seen) != group.seen_desired:
                    is_failed = yield from self._scale(cluster)
                    self._count_pods(cluster)
                    break
        status = self._status(cluster, is_failed=is_failed)
        if status != before:
            if (yield self._put_status) != _OK:
                return FAILED
            if cluster.version != version or cluster.is_deleted:
                self._conflicted(cluster)
                return FAILED
            self._write_status(cluster, status)
            return FAILED if is_failed else _AFTER_STATUS_WRITE
        return FAILED if is_failed else self._resync

    def _scale(self, cluster: Cluster) -> Generator[Request | int, int, bool]:
        """Create and delete Pods, group by group and one by one; return whether a request failed."""
        pods, engine, record = self.pods, self._engine, self._events.record
        is_failed = False
        for group in cluster.groups:
            # Pods that are not in the cache yet hold back their own group only.
            if group.expected and not group.is_settled(engine.now_ns):
                if engine.observer is not None:
                    engine.observer.on_group_held_back(engine.now_ns, cluster.key)
                continue
            reason = "head" if group.is_head else "worker"
            missing = group.seen_desired - len(group.seen)
            for _ in range(missing):
                if (yield cluster.post_pod) != _OK:
                    if group.is_head or self.worker_failure_ends_pass:
                        return True
                    is_failed = True
                    break
                if not cluster.is_deleted:
                    pods.create(group)
                record(cluster.key, reason)
            if missing < 0 and (yield from self._delete(cluster, group.seen[:-missing])):
                return True
        return is_failed

    def _delete(self, cluster: Cluster, surplus: list[Pod]) -> Generator[Request | int, int, bool]:
        """Delete Pods one by one; return whether a request failed."""
        for pod in surplus:
            if (yield self._delete_pod) != _OK:
                return True
            self.pods.delete(pod)
            self._events.record(cluster.key, "deleted")
        return False

    def _count_pods(self, cluster: Cluster) -> None:
        existing_pods = 0
        for group in cluster.groups:
            existing_pods += len(group.pods)
        self.requests.count_pods(cluster.origin, cluster, existing_pods)

    def _status(self, cluster: Cluster, *, is_failed: bool) -> ClusterStatus:
        desired = -1
        for group in cluster.groups:
            desired += group.seen_desired
        running = cluster.seen_running
        is_ready = not is_failed and running == cluster.seen_pods == desired + 1
        # A third of the cost of ClusterStatus(...), whose constructor is written in Python.
        return tuple.__new__(ClusterStatus, (running, cluster.seen_head_running, desired, is_ready, is_failed))

    def _write_status(self, cluster: Cluster, status: ClusterStatus) -> None:
        cluster.version += 1
        cluster.status = status
        cluster.observed = cluster.seen_generation
        if status.is_ready:
            cluster.was_ready = True
            self.on_ready(cluster)
            if cluster.origin[0] != "RayJob":  # a RayJob waits until its own controller has seen this
                self.requests.finish_start(cluster.origin)
        if self._engine.observer is not None:
            self._show(cluster, "MODIFIED")
        self._watch.deliver(self._see_status, (cluster, cluster.version, status))

    def _service_created(self, cluster: Cluster) -> None:
        cluster.service_created = True
        self._watch.deliver(self._see_service, cluster)
        self._events.record(cluster.key, "service")

    def _conflicted(self, cluster: Cluster) -> None:
        self.conflicts += 1
        engine = self._engine
        if engine.observer is not None:
            engine.observer.on_conflict(engine.now_ns, "RayCluster", cluster.key)

    def _show(self, cluster: Cluster, event: str) -> None:
        engine = self._engine
        if engine.observer is not None:
            engine.observer.objects.write_cluster(engine.now_ns, event, cluster.look())

    def _admit(self, cluster: Cluster) -> None:
        namespace = self._refused_namespace
        cluster.post_pod = self._post_pod if namespace and namespace != cluster.namespace else self._refused_pod
        self.by_key[cluster.key] = cluster

    def _change(self, cluster: Cluster, see: Callable[[tuple[Cluster, int, ClusterStatus]], None]) -> None:
        if not cluster.is_deleted:
            cluster.version += 1
            self._show(cluster, "MODIFIED")
            self._watch.deliver(see, (cluster, cluster.version, cluster.status))

    # Watch events. A status change alone does not wake the cluster's key, only its owner's.

    def _see_created(self, cluster: Cluster) -> None:
        if cluster.seen or cluster.is_deleted:
            return
        cluster.seen = True
        cluster.seen_version = max(1, cluster.seen_version)
        cluster.see_spec()
        self.wake(cluster.key)
        if cluster.wake_owner is not None:
            cluster.wake_owner()

    def _see_service(self, cluster: Cluster) -> None:
        self.wake(cluster.key)

    def _see_status(self, seen: tuple[Cluster, int, ClusterStatus]) -> None:
        cluster, version, status = seen
        if version > cluster.seen_version:
            cluster.seen_version, cluster.seen_status = version, status
            if cluster.wake_owner is not None:
                cluster.wake_owner()

    def _see_touched(self, seen: tuple[Cluster, int, ClusterStatus]) -> None:
        cluster = seen[0]
        if seen[1] > cluster.seen_version:
            self._see_status(seen)
            self.wake(cluster.key)

    def _see_spec(self, seen: tuple[Cluster, int, ClusterStatus]) -> None:
        cluster = seen[0]
        if seen[1] > cluster.seen_version:
            cluster.see_spec()
        self._see_touched(seen)

    def _see_deleted(self, cluster: Cluster) -> None:
        if not cluster.seen:
            return
        cluster.seen = False
        if self.by_key.get(cluster.key) is cluster:
            del self.by_key[cluster.key]
        self.wake(cluster.key)
        if cluster.wake_owner is not None:
            cluster.wake_owner()


_Seen = tuple[Cluster, int, ClusterStatus]


def _ignore(_key: str) -> None:
    return


class WatchedRayClusters(RayClusters):
    """RayClusters that other controllers watch too. Runs without feature gates use the quicker base class."""

    # Called with the key when a cluster is created or deleted, or its spec changes, in the cache.
    on_generation: Callable[[str], None] = staticmethod(_ignore)
    # Called for these and for all other changes in the cache, status included.
    on_any: Callable[[str], None] = staticmethod(_ignore)
    # Returns why no Pod of a cluster can be created yet; "" if it can.
    unready: Callable[[Cluster], str] = staticmethod(lambda _: "")

    def write_metadata(self, cluster: Cluster) -> None:
        """Write metadata other than labels and annotations, such as a finalizer."""
        self._change(cluster, self._see_status)

    def _scale(self, cluster: Cluster) -> Generator[Request | int, int, bool]:
        if any(len(group.seen) < group.seen_desired for group in cluster.groups):
            error = self.unready(cluster)
            if error:
                engine = self._engine
                if engine.observer is not None:
                    engine.observer.on_failure(engine.now_ns, "raycluster", cluster.key, error)
                return True
        return (yield from super()._scale(cluster))

    def _see_created(self, cluster: Cluster) -> None:
        was_seen = cluster.seen
        super()._see_created(cluster)
        if cluster.seen and not was_seen:
            self._notify(cluster)

    def _see_deleted(self, cluster: Cluster) -> None:
        was_seen = cluster.seen
        super()._see_deleted(cluster)
        if was_seen:
            self._notify(cluster)

    def _see_spec(self, seen: _Seen) -> None:
        cluster = seen[0]
        generation = cluster.seen_generation
        super()._see_spec(seen)
        if cluster.seen_generation != generation:
            self.on_generation(cluster.key)

    def _see_status(self, seen: _Seen) -> None:
        cluster = seen[0]
        version = cluster.seen_version
        super()._see_status(seen)
        if cluster.seen_version != version:
            self.on_any(cluster.key)

    def _notify(self, cluster: Cluster) -> None:
        self.on_generation(cluster.key)
        self.on_any(cluster.key)
