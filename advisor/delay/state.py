"""The present state of Ray objects and their Pods, in the form in which KubeRay's controllers look at it."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final

from advisor.model.inputs.ray_state import HEAD_GROUP
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId

ALL_WORKERS: Final = ""
"""The group of workers in data that does not name their groups."""
REDIS_CLEANUP: Final = "redis-cleanup"
"""The role and group of the Pod that empties Redis while a RayCluster is deleted."""
_GROUP_BY_ROLE: Final = {"head": HEAD_GROUP, REDIS_CLEANUP: REDIS_CLEANUP}
_ENDED_PHASES: Final = ("Failed", "Succeeded")


@dataclass(slots=True)
class PodGroup:
    """The Pods of one group by name; a change of one Pod takes the same time however many there are."""

    created: dict[str, float] = field(default_factory=dict)  # all of them, with the Unix time of their creation
    unready: dict[str, None] = field(default_factory=dict)
    ended: dict[str, float | None] = field(default_factory=dict)  # for good, and when; KubeRay has to delete them
    terminating: dict[str, None] = field(default_factory=dict)

    @property
    def outline(self) -> tuple[int, int, int, bool]:
        """All that decides a step; most changes of a Pod leave it as it is."""
        return len(self.created), len(self.ended), len(self.terminating), bool(self.unready)

    def is_alive(self, name: str) -> bool:
        """Whether a Pod exists, and has neither ended nor been deleted."""
        return name in self.created and name not in self.ended and name not in self.terminating

    def update(self, pod: ObjectChange) -> None:
        """Take over the latest version of a Pod."""
        name = pod.name
        for names in (self.unready, self.ended, self.terminating):
            names.pop(name, None)
        if pod.event == "DELETED":
            self.created.pop(name, None)
            return
        self.created.setdefault(name, pod.t if pod.event == "ADDED" else pod.created_at or 0.0)
        if not pod.ready:
            self.unready[name] = None
        if pod.deletion is not None:
            self.terminating[name] = None
        elif pod.ended_at or pod.phase in _ENDED_PHASES:
            self.ended[name] = pod.ended_at or None


@dataclass(slots=True)
class Cluster:
    """A RayCluster and its Pods, which may be seen first: each kind has a watch of its own."""

    latest: ObjectChange | None = None
    groups: dict[str, PodGroup] = field(default_factory=dict)
    ready_at: float | None = None  # when the last of its Pods became ready
    unseen_count: int = 0  # Pods that exist but are not in the data, because that begins in mid-watch
    added_count: int = 0  # missing Pods that are known to be a scale-up's; after a failed attempt no status shows that

    @classmethod
    def from_objects(cls, cluster: ObjectChange, pods: Iterable[ObjectChange]) -> "Cluster":
        """Return a RayCluster with these Pods."""
        made = cls(cluster)
        for pod in filter(is_ray_pod, pods):
            made.update_pod(pod)
        return made

    @property
    def pod_count(self) -> int:
        """The number of its Pods, in any state."""
        return self.unseen_count + sum(len(group.created) for group in self.groups.values())

    @property
    def head_count(self) -> int:
        """The number of its head Pods, in any state."""
        return len(self.groups[HEAD_GROUP].created) if HEAD_GROUP in self.groups else 0

    def get_group(self, pod: ObjectChange) -> PodGroup:
        """Return the group to which a Pod belongs."""
        name = _GROUP_BY_ROLE.get(pod.node_type or "") or pod.group or ALL_WORKERS
        return self.groups.get(name) or self.groups.setdefault(name, PodGroup())

    def update_pod(self, pod: ObjectChange) -> None:
        """Take over the latest version of one of its Pods."""
        self.get_group(pod).update(pod)
        if pod.ready and pod.pod_start is not None and pod.pod_start.ready is not None:
            self.ready_at = max(self.ready_at or 0.0, pod.pod_start.ready)


@dataclass(slots=True)
class Family:
    """The object that a user has created, with its RayClusters by name."""

    top: ObjectId
    owner: ObjectChange | None = None  # the RayJob or RayService
    clusters: dict[str, Cluster] = field(default_factory=dict)
    selected: ObjectChange | None = None  # the RayCluster that the owner names; a selected or restored one is not its

    def list_clusters(self) -> list[ObjectChange]:
        """Return its RayClusters, also those that are being deleted."""
        return [cluster.latest for cluster in self.clusters.values() if cluster.latest is not None]


def is_ray_pod(pod: ObjectChange) -> bool:
    """Whether a Pod is a RayCluster's own, and no submitter."""
    return bool(pod.cluster) and pod.node_type in (None, "worker", *_GROUP_BY_ROLE)
