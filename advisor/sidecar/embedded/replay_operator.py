"""Runs the embedded operator's reconciles on the caller's clock, without threads or a server."""

from collections.abc import Sequence

from advisor.model.start import PodStart
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.keys.key_state import KeyState
from advisor.simulator.queueing.informer import Change
from advisor.sources.kubernetes.kinds import ObservedObject, get_cluster_key, get_parent_key


class ReplayOperator:
    """Reconciles simulated or recorded objects, and is their `ObjectCache`."""

    def __init__(self, state: KeyState) -> None:
        self._state = state
        # Pods by the key of their RayCluster, other objects by controller.
        self._objects: dict[str, dict[str, ObservedObject]] = {}
        self._due: dict[tuple[str, str], float] = {}
        state.enqueue = self._enqueue

    def add_change(self, time: float, change: Change[ObservedObject]) -> None:
        """Reconcile a changed Ray object immediately, a Pod's RayCluster at the next `advance`."""
        obj = change.new or change.old
        if obj is None:
            return
        if (controller := obj.kind.lower()) in RULES:
            self._store(controller, obj.key, change.new)
            self._reconcile(time, controller, obj.key)
        elif obj.kind == "Pod" and (cluster := get_cluster_key(obj)):
            self._store(cluster, obj.name, change.new)
            self._enqueue("raycluster", cluster)

    def advance(self, now: float) -> None:
        """Reconcile the keys that are due at a Unix time."""
        for controller, key in [identity for identity, due in self._due.items() if due <= now]:
            self._reconcile(now, controller, key)

    def get(self, controller: str, key: str) -> ObservedObject | None:
        """Return the object of a controller's key."""
        return self._objects.get(controller, {}).get(key)

    def list_pods(self, key: str) -> Sequence[ObservedObject]:
        """Return the Pods of a RayCluster."""
        return list(self._objects.get(key, {}).values())

    def list_clusters(self, key: str) -> Sequence[ObservedObject]:
        """Return the RayClusters of the RayJob or RayService with a key."""
        return [cluster for cluster in self._objects.get("raycluster", {}).values() if get_parent_key(cluster) == key]

    def get_start(self, pod: ObservedObject) -> PodStart | None:
        """Return the times of a Pod's start."""
        return pod.pod_start

    def _store(self, group: str, name: str, new: ObservedObject | None) -> None:
        objects = self._objects.setdefault(group, {})
        if new is not None:
            objects[name] = new
            return
        objects.pop(name, None)
        if not objects:
            del self._objects[group]

    def _enqueue(self, controller: str, key: str) -> None:
        self._due[controller, key] = 0.0

    def _reconcile(self, now: float, controller: str, key: str) -> None:
        self._due.pop((controller, key), None)
        if (seconds := self._state.reconcile(now, controller, key, self)) is not None:
            self._due[controller, key] = now + seconds
