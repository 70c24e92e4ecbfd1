"""Keeps the present state of all Ray objects and their Pods, grouped into families.

A *family* is a RayJob or RayService with its RayClusters and their Pods, or a RayCluster that has no such owner. The
family is identified by its *top*: the RayJob, the RayService, or the RayCluster without an owner. A request passes
through several of KubeRay's controllers, but stays within its family. So after a change, the ledger looks only at the
families that the change affects, and a change costs the same on a platform of any size.

For example, the RayJob "train" owns a RayCluster with a group of 100 workers. When a worker Pod is created,
`Families.update` returns the RayJob "train". When the first 99 workers become ready, it returns nothing, because the
operator still has nothing to do. When the last worker becomes ready, it returns the RayJob again. Deleted objects are
forgotten, so the memory depends only on the objects that exist.
"""

from advisor.delay.state import Cluster, Family
from advisor.delay.steps.owed import get_details
from advisor.delay.steps.raycluster import count_wanted_pods
from advisor.model.inputs.source_data import ObjectChange, SubmitterEnd
from advisor.model.reason import FINISHED_STATES, ObjectId


class Families:
    """The latest version of every RayJob, RayService, RayCluster and Ray Pod, grouped by their top object."""

    def __init__(self) -> None:
        self._families: dict[ObjectId, Family] = {}
        self._clusters: dict[ObjectId, Cluster] = {}
        # For each RayCluster, the RayJobs and RayServices that need it by name. The inner dict is an ordered set.
        self._dependents: dict[ObjectId, dict[ObjectId, None]] = {}
        self._submitter_ends: dict[ObjectId, SubmitterEnd] = {}  # of the submitter Jobs that exist, by their RayJob

    def list_tops(self) -> list[ObjectId]:
        """Return the top object of each family."""
        return list(self._families)

    def list_owners(self, kind: str) -> list[ObjectChange]:
        """Return all RayJobs, or all RayServices."""
        owners = (family.owner for family in self._families.values())
        return [owner for owner in owners if owner is not None and owner.kind == kind]

    def get(self, top: ObjectId) -> Family | None:
        """Return the family of a top object; None if neither that object nor any RayCluster of it exists.

        `Family.selected` of the result is brought up to date, since that RayCluster may belong to another family. So is
        `Family.submitter_end`, since a submitter may be seen before its RayJob.
        """
        family = self._families.get(top)
        if family is None:
            return None
        needed_id = _find_needed_cluster(family.owner)
        sidecar_end = None
        if needed_id is not None:
            needed = self._clusters.get(needed_id)
            family.selected = None if needed is None else needed.latest
            sidecar_end = None if needed is None else needed.submitter_end
        family.submitter_end = self._submitter_ends.get(top, sidecar_end)
        return family

    def update_submitter(self, job: ObjectChange) -> ObjectId | None:
        """Store the end of a submitter Job. If that is news, return its RayJob, which has the same name."""
        top = ObjectId("RayJob", job.namespace, job.name)
        before = self._submitter_ends.pop(top, None)
        if job.submitter_end and job.event != "DELETED":
            self._submitter_ends[top] = job.submitter_end
        return None if self._submitter_ends.get(top) == before else top

    def get_cluster(self, change: ObjectChange) -> Cluster:
        """Return the state of a RayCluster, given that RayCluster or one of its Pods; an empty state if unknown."""
        return self._clusters.get(_get_cluster_id(change)) or Cluster()

    def has(self, change: ObjectChange) -> bool:
        """Whether an earlier version of the changed object is stored. A deleted object is no longer stored."""
        if change.kind not in ("Pod", "RayCluster"):
            return change.id in self._families and self._families[change.id].owner is not None
        cluster = self._clusters.get(_get_cluster_id(change))
        if cluster is None:
            return False
        if change.kind == "Pod":
            return change.name in cluster.get_group(change).created
        return cluster.latest is not None

    def get_live_pod_creation(self, pod: ObjectChange) -> float | None:
        """Return the Unix time at which a Pod was created; None if the Pod is unknown, has ended or is terminating.

        If the Pod's creation was observed, the result is the time at which it was seen. Otherwise it is the Pod's
        creation timestamp, or 0.0 if the data lacks that.
        """
        cluster = self._clusters.get(_get_cluster_id(pod))
        if cluster is None:
            return None
        group = cluster.get_group(pod)
        return group.created[pod.name] if group.is_alive(pod.name) else None

    def update(self, change: ObjectChange) -> list[ObjectId]:
        """Store the latest version of a Ray object or a Ray Pod, and return the top of each family that this affects.

        A change of a RayCluster also affects the RayJobs and RayServices that need this RayCluster by name. For a Pod,
        the list is empty if its RayCluster has not been seen yet or is gone, or if the change of a known Pod leaves the
        `PodGroup.outline` of its group as it is. Such a change cannot alter what the operator owes.
        """
        if change.kind not in ("Pod", "RayCluster"):
            self._update_owner(change)
            return [change.id]
        cluster_id = _get_cluster_id(change)
        cluster = self._clusters.get(cluster_id)
        if cluster is None:
            cluster = Cluster()
            self._clusters[cluster_id] = cluster

        if change.kind == "Pod":
            tops = _update_pod(cluster, change)
        else:
            owning_tops = self._update_cluster(cluster, change)
            dependent_tops = self._dependents.get(cluster_id, ())
            tops = list(dict.fromkeys((*owning_tops, *dependent_tops)))
        if cluster.latest is None and not cluster.pod_count:
            del self._clusters[cluster_id]
        return tops

    def _update_cluster(self, cluster: Cluster, change: ObjectChange) -> tuple[ObjectId, ObjectId]:
        """Store the latest version of a RayCluster, and return the top of its family before and after the change.

        The two tops are the same unless the RayCluster's owner has changed.
        """
        new_top = _get_top(change)
        old_top = new_top
        if cluster.latest is not None:
            old_top = _get_top(cluster.latest)
            del self._families[old_top].clusters[change.name]
        elif change.event == "MODIFIED" and not get_details(change).is_suspended:
            # The first sight of this RayCluster is a modification, so the data begins in the middle of a watch and
            # lacks the existing Pods. They are assumed to exist, or the operator would seem to owe all of them.
            existing_count = count_wanted_pods(change) if change.desired is None else 1 + change.desired
            cluster.unseen_count = max(0, existing_count - cluster.pod_count)

        if change.event == "DELETED":
            cluster.latest = None
            cluster.unseen_count = 0
        else:
            cluster.latest = change
            family = self._families.setdefault(new_top, Family(new_top))
            family.clusters[change.name] = cluster
        self._forget_if_empty(old_top)
        return old_top, new_top

    def _update_owner(self, change: ObjectChange) -> None:
        """Store the latest version of a RayJob or RayService, and note which RayCluster it needs now."""
        top = change.id
        family = self._families.setdefault(top, Family(top))
        needed_before = _find_needed_cluster(family.owner)
        if needed_before is not None:
            del self._dependents[needed_before][top]
            if not self._dependents[needed_before]:
                del self._dependents[needed_before]

        family.owner = None if change.event == "DELETED" else change
        family.selected = None
        needed_now = _find_needed_cluster(family.owner)
        if needed_now is not None:
            self._dependents.setdefault(needed_now, {})[top] = None
        self._forget_if_empty(top)

    def _forget_if_empty(self, top: ObjectId) -> None:
        family = self._families.get(top)
        if family is not None and family.owner is None and not family.clusters:
            del self._families[top]


def _update_pod(cluster: Cluster, pod: ObjectChange) -> list[ObjectId]:
    """Store the latest version of a Pod, and return a list with the top of its family.

    The list is empty if the Pod's RayCluster is unknown. It is also empty if the change of a known Pod cannot alter
    what the operator owes, for example when the Pod is scheduled, or becomes ready while others of its group are not.
    """
    group = cluster.get_group(pod)
    outline_before = group.outline
    was_known = pod.name in group.created
    if cluster.unseen_count and not was_known and pod.event != "ADDED":
        cluster.unseen_count -= 1  # this is one of the Pods that were only assumed to exist
    cluster.update_pod(pod)
    if cluster.latest is None:
        return []
    if was_known and group.outline == outline_before and not pod.submitter_end:
        return []
    return [_get_top(cluster.latest)]


def _get_cluster_id(change: ObjectChange) -> ObjectId:
    """Return the id of a RayCluster, given that RayCluster or one of its Pods."""
    return ObjectId("RayCluster", change.namespace, change.cluster or change.name)


def _get_top(cluster: ObjectChange) -> ObjectId:
    """Return the RayJob or RayService that owns a RayCluster, or the RayCluster itself if it has no such owner."""
    kind, _, name = (cluster.owner or "").partition("/")
    return ObjectId(kind, cluster.namespace, name) if kind in ("RayJob", "RayService") else cluster.id


def _find_needed_cluster(owner: ObjectChange | None) -> ObjectId | None:
    """Return the RayCluster that the status of a RayJob or RayService names, while the object needs that RayCluster.

    KubeRay looks this RayCluster up by name, so it may belong to another object or to none. The result is None if the
    status names no RayCluster, or if the job has finished. A RayJob that uses an existing RayCluster through
    spec.clusterSelector needs that RayCluster only while it is "Initializing".
    """
    if owner is None or owner.state in FINISHED_STATES:
        return None
    details = get_details(owner)
    if not details.cluster:
        return None
    if details.is_cluster_selected and owner.state != "Initializing":
        return None
    return ObjectId("RayCluster", owner.namespace, details.cluster)
