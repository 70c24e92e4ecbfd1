"""The types that hold the present state of Ray objects and their Pods, as KubeRay's controllers look at it.

For example, a RayJob whose RayCluster has a head and four workers is one `Family`. The family has the RayJob as its
owner, and one `Cluster`. That cluster has two `PodGroup` values: the head's group with one Pod, and the worker group
with four. `families` keeps these values up to date, and `steps` derives from them what the operator has to do next.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final

from advisor.model.inputs.ray_state import HEAD_GROUP
from advisor.model.inputs.source_data import ObjectChange, SubmitterEnd
from advisor.model.reason import ObjectId

ALL_WORKERS: Final = ""
"""The name of the group that gets all worker Pods, if the data does not say to which worker group a Pod belongs."""
REDIS_CLEANUP: Final = "redis-cleanup"
"""The node type of the Pod that empties Redis while a RayCluster is deleted, and the name of that Pod's group."""
_GROUP_BY_NODE_TYPE: Final = {"head": HEAD_GROUP, REDIS_CLEANUP: REDIS_CLEANUP}
_ENDED_PHASES: Final = ("Failed", "Succeeded")


@dataclass(slots=True)
class PodGroup:
    """The Pods of one group of a RayCluster, by name. Updating one Pod takes the same time in a group of any size.

    Attributes:
        created: every Pod that exists, in any state, with the Unix time of its creation. If the creation was observed,
            that is the time at which it was seen. It is 0.0 if the data has no such time.
        unready: the Pods that are not ready, as an ordered set.
        ended: the Pods that have ended for good, with the Unix time of their end if that is known. Such a Pod has the
            phase Failed or Succeeded, or a time of its end in the data. A Pod that is terminating is not among them.
        terminating: the Pods that have been deleted but are not gone yet, as an ordered set.
    """

    created: dict[str, float] = field(default_factory=dict)
    unready: dict[str, None] = field(default_factory=dict)
    ended: dict[str, float | None] = field(default_factory=dict)
    terminating: dict[str, None] = field(default_factory=dict)

    @property
    def outline(self) -> tuple[int, int, int, bool]:
        """The numbers of existing, ended and terminating Pods, and whether any Pod is not ready.

        A change of a Pod that leaves these four values as they are cannot alter which step the operator owes.
        """
        return len(self.created), len(self.ended), len(self.terminating), bool(self.unready)

    def is_alive(self, name: str) -> bool:
        """Whether a Pod exists, has not ended and is not terminating. The Pod need not be ready."""
        return name in self.created and name not in self.ended and name not in self.terminating

    def update(self, pod: ObjectChange) -> None:
        """Store the latest version of a Pod, or remove the Pod if it is gone.

        A Pod that has ended and is also terminating counts only as terminating, since KubeRay need not delete it again.
        """
        name = pod.name
        self.unready.pop(name, None)
        self.ended.pop(name, None)
        self.terminating.pop(name, None)
        if pod.event == "DELETED":
            self.created.pop(name, None)
            return
        if name not in self.created:
            created_at = pod.t if pod.event == "ADDED" else pod.created_at
            self.created[name] = 0.0 if created_at is None else created_at
        if not pod.ready:
            self.unready[name] = None
        if pod.deletion is not None:
            self.terminating[name] = None
        elif pod.ended_at or pod.phase in _ENDED_PHASES:
            self.ended[name] = pod.ended_at or None


@dataclass(slots=True)
class Cluster:
    """A RayCluster and its Pods.

    Attributes:
        latest: the latest version of the RayCluster. Pods and RayClusters have separate watches, so Pods can be known
            before their RayCluster or after its deletion. This is None then.
        groups: the Pods, by the name of their group.
        ready_at: the latest Unix time at which any of the Pods became ready, even a Pod that is gone by now; None if no
            such time is known.
        unseen_count: the number of Pods that are assumed to exist although the data lacks them. It is 0 unless the data
            begins in the middle of a watch, so that the first event of the RayCluster is a modification. It falls by
            one for each such Pod that appears later.
        scale_up_pod_count: the number of missing Pods that are known to belong to a scale-up. After a failed attempt to
            create them, the RayCluster's status no longer distinguishes them from lost Pods.
        submitter_end: the end of a RayJob's submitter that is a sidecar of the head Pod.
    """

    latest: ObjectChange | None = None
    groups: dict[str, PodGroup] = field(default_factory=dict)
    ready_at: float | None = None
    unseen_count: int = 0
    scale_up_pod_count: int = 0
    submitter_end: SubmitterEnd | None = None

    @classmethod
    def from_objects(cls, cluster: ObjectChange, pods: Iterable[ObjectChange]) -> "Cluster":
        """Return the state of a RayCluster that has these Pods. Other Pods, such as a job's submitter, are ignored."""
        state = cls(cluster)
        for pod in pods:
            if is_ray_pod(pod):
                state.update_pod(pod)
        return state

    @property
    def pod_count(self) -> int:
        """The number of the RayCluster's Pods in any state, including the Pods that are only assumed to exist."""
        return self.unseen_count + sum(len(group.created) for group in self.groups.values())

    @property
    def head_count(self) -> int:
        """The number of the RayCluster's head Pods, including a head that has failed or is terminating."""
        return len(self.groups[HEAD_GROUP].created) if HEAD_GROUP in self.groups else 0

    def get_group(self, pod: ObjectChange) -> PodGroup:
        """Return the group to which a Pod belongs. If that group does not exist yet, an empty group is added."""
        name = _GROUP_BY_NODE_TYPE.get(pod.node_type or "") or pod.group or ALL_WORKERS
        group = self.groups.get(name)
        if group is None:
            group = PodGroup()
            self.groups[name] = group
        return group

    def update_pod(self, pod: ObjectChange) -> None:
        """Store the latest version of one of the RayCluster's Pods, or remove the Pod if it is gone."""
        self.get_group(pod).update(pod)
        if pod.node_type == "head":
            self.submitter_end = pod.submitter_end or None
        if pod.ready and pod.pod_start is not None and pod.pod_start.ready is not None:
            self.ready_at = max(self.ready_at or 0.0, pod.pod_start.ready)


@dataclass(slots=True)
class Family:
    """The Ray object that a user has created, together with its RayClusters.

    Attributes:
        top: the id of that object: a RayJob, a RayService, or a RayCluster that has no such owner.
        owner: the latest version of the RayJob or RayService. It is None if the top is a RayCluster, and also if the
            owner has not been seen yet or is already deleted.
        clusters: the RayClusters that the top owns, by name. If the top is a RayCluster, it is the only entry.
        selected: the RayCluster that the owner's status names, if it exists. It need not be among ``clusters``: a
            RayJob can select another object's RayCluster, and a RayCluster restored from a backup may have no owner. It
            is None once a RayJob has finished. For a RayJob with spec.clusterSelector, it is None unless the RayJob is
            "Initializing".
        submitter_end: the end of a RayJob's submitter; None while that runs, or if there is none.
    """

    top: ObjectId
    owner: ObjectChange | None = None
    clusters: dict[str, Cluster] = field(default_factory=dict)
    selected: ObjectChange | None = None
    submitter_end: SubmitterEnd | None = None

    def list_clusters(self) -> list[ObjectChange]:
        """Return the latest version of each of the family's RayClusters, including those that are being deleted."""
        return [cluster.latest for cluster in self.clusters.values() if cluster.latest is not None]


def is_ray_pod(pod: ObjectChange) -> bool:
    """Whether a Pod is a head, a worker or the Redis clean-up Pod of a RayCluster. A RayJob's submitter Pod is not.

    A Pod that names a RayCluster but has no node type counts as a worker.
    """
    return bool(pod.cluster) and pod.node_type in (None, "worker", *_GROUP_BY_NODE_TYPE)
