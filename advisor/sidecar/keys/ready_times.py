"""Time until a key becomes ready, for each new Pod."""

from collections.abc import Callable, Iterable
from typing import Final

from advisor.sources.kubernetes.kinds import ObservedObject

_READY: Final = "ready"
_SUSPENDED: Final = "suspended"
_READY_OWNER: Final = frozenset({"Running", "Complete"})
# Not on the way to ready: suspended, waiting for a retry, or failed.
_IDLE_OWNER: Final = frozenset({"Suspended", "Suspending", "Waiting", "Retrying", "Failed", "ValidationFailed"})


def first_seen(now: float, created: float | None) -> float:
    """Return the creation time of an object, refined by its watch event.

    The timestamp has whole seconds only.
    """
    return now if created is None else min(now, created + 1.0)


class ReadyTime:
    """Follows one key until it is ready; suspended and failed keys do not count.

    Both methods compare the cached object with that of the last reconcile. When it has become ready they return the
    seconds for each new Pod, the head included.
    """

    __slots__ = ("_pods_before", "_since")

    def __init__(self) -> None:
        self._since: float | None = None
        self._pods_before: int | None = None  # None until the first scale-up

    def reconcile_cluster(self, now: float, before: ObservedObject | None, found: ObservedObject) -> float | None:
        """Measure a RayCluster from its creation or a scale-up."""
        if before is None:
            if found.state not in {_READY, _SUSPENDED}:
                self._since = first_seen(now, found.created)
        elif found.generation > before.generation and (self._since is None or self._pods_before is not None):
            # Evaluated once the status has the new generation: most changes are not scale-ups.
            self._since, self._pods_before = now, _count_pods(before.ready_workers, before)
        if found.generation > (found.observed_generation or 0):
            return None
        wanted = _count_pods(found.desired_workers, found)
        pods = wanted - (self._pods_before or 0)
        if found.state == _SUSPENDED or pods <= 0:
            self._since = None
        elif found.state == _READY and (self._pods_before is None or _count_pods(found.ready_workers, found) >= wanted):
            return self._end(now, pods)
        return None

    def reconcile_owner(
        self,
        now: float,
        before: ObservedObject | None,
        found: ObservedObject,
        list_clusters: Callable[[str], Iterable[ObservedObject]],
    ) -> float | None:
        """Measure a RayJob or RayService from its creation until it runs."""
        if found.state in _IDLE_OWNER:
            self._since = None
        elif found.state not in _READY_OWNER:
            if before is None:
                self._since = first_seen(now, found.created)
        elif self._since is not None:
            owned = (cluster for cluster in list_clusters(found.key) if _is_owner(found, cluster))
            return self._end(now, sum(_count_pods(cluster.desired_workers, cluster) for cluster in owned))
        return None

    def _end(self, now: float, pods: int) -> float | None:
        since, self._since = self._since, None
        return None if since is None or pods <= 0 else max(0.0, now - since) / pods


def _is_owner(owner: ObservedObject, cluster: ObservedObject) -> bool:
    return any(
        reference.controller and (reference.kind, reference.name) == (owner.kind, owner.name)
        for reference in cluster.owners
    )


def _count_pods(workers: int | None, cluster: ObservedObject) -> int:
    """Return the workers plus the head, which a suspended RayCluster lacks."""
    return (workers or 0) + (cluster.state != _SUSPENDED)
