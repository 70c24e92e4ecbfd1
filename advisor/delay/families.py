"""Keeps the present state of all Ray objects from their changes; its memory grows only with those that exist.

A *family* is a RayJob or RayService with its RayClusters and their Pods, or a RayCluster without an owner. One request
passes several controllers, but stays in its family. So a change makes the ledger look only at the families that it
touches, and costs the same on a platform of any size.
"""

from advisor.delay.state import Cluster, Family
from advisor.delay.steps.owed import get_details
from advisor.delay.steps.raycluster import count_wanted_pods
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import FINISHED_STATES, ObjectId


class Families:
    """The families by their top object."""

    def __init__(self) -> None:
        self._families: dict[ObjectId, Family] = {}
        self._clusters: dict[ObjectId, Cluster] = {}
        self._selectors: dict[ObjectId, dict[ObjectId, None]] = {}  # owners, by the RayCluster that they name

    def list_tops(self) -> list[ObjectId]:
        """Return the top object of each family."""
        return list(self._families)

    def get(self, top: ObjectId) -> Family | None:
        """Return a family, unless all its objects are gone."""
        family = self._families.get(top)
        if family is not None and (selected := _find_selected(family.owner)) is not None:
            family.selected = self._clusters.get(selected, Cluster()).latest
        return family

    def get_cluster(self, change: ObjectChange) -> Cluster:
        """Return the state of a RayCluster, given it or one of its Pods."""
        return self._clusters.get(_get_cluster_id(change)) or Cluster()

    def has(self, change: ObjectChange) -> bool:
        """Whether an earlier version of an object is known."""
        if change.kind not in ("Pod", "RayCluster"):
            return change.id in self._families and self._families[change.id].owner is not None
        cluster = self._clusters.get(_get_cluster_id(change))
        if cluster is None:
            return False
        return change.name in cluster.get_group(change).created if change.kind == "Pod" else cluster.latest is not None

    def get_birth(self, pod: ObjectChange) -> float | None:
        """Return when a Pod was created; None unless it is alive."""
        cluster = self._clusters.get(_get_cluster_id(pod))
        group = None if cluster is None else cluster.get_group(pod)
        return group.created[pod.name] if group is not None and group.is_alive(pod.name) else None

    def update(self, change: ObjectChange) -> list[ObjectId]:
        """Take over the latest version of a Ray object or one of its Pods; return the families that it affects."""
        if change.kind not in ("Pod", "RayCluster"):
            self._update_owner(change)
            return [change.id]
        name = _get_cluster_id(change)
        cluster = self._clusters.get(name) or self._clusters.setdefault(name, Cluster())
        if change.kind == "Pod":
            tops = _update_pod(cluster, change)
        else:
            tops = list(dict.fromkeys((*self._update_cluster(cluster, change), *self._selectors.get(name, ()))))
        if cluster.latest is None and not cluster.pod_count:
            del self._clusters[name]
        return tops

    def _update_cluster(self, cluster: Cluster, change: ObjectChange) -> list[ObjectId]:
        tops = list(dict.fromkeys(map(_get_top, filter(None, (cluster.latest, change)))))
        if cluster.latest is not None:
            del self._families[tops[0]].clusters[change.name]
        elif change.event == "MODIFIED" and not get_details(change).is_suspended:
            existing = count_wanted_pods(change) if change.desired is None else 1 + change.desired
            cluster.unseen_count = max(0, existing - cluster.pod_count)
        if change.event == "DELETED":
            cluster.latest, cluster.unseen_count = None, 0
        else:
            cluster.latest = change
            self._families.setdefault(tops[-1], Family(tops[-1])).clusters[change.name] = cluster
        self._forget_if_empty(tops[0])
        return tops

    def _update_owner(self, change: ObjectChange) -> None:
        top = change.id
        family = self._families.setdefault(top, Family(top))
        if (selected := _find_selected(family.owner)) is not None:
            del self._selectors[selected][top]
            if not self._selectors[selected]:
                del self._selectors[selected]
        family.owner, family.selected = None if change.event == "DELETED" else change, None
        if (selected := _find_selected(family.owner)) is not None:
            self._selectors.setdefault(selected, {})[top] = None
        self._forget_if_empty(top)

    def _forget_if_empty(self, top: ObjectId) -> None:
        family = self._families.get(top)
        if family is not None and family.owner is None and not family.clusters:
            del self._families[top]


def _update_pod(cluster: Cluster, pod: ObjectChange) -> list[ObjectId]:
    group = cluster.get_group(pod)
    before, is_known = group.outline, pod.name in group.created
    if cluster.unseen_count and not is_known and pod.event != "ADDED":
        cluster.unseen_count -= 1
    cluster.update_pod(pod)
    return [] if cluster.latest is None or (is_known and group.outline == before) else [_get_top(cluster.latest)]


def _get_cluster_id(change: ObjectChange) -> ObjectId:
    return ObjectId("RayCluster", change.namespace, change.cluster or change.name)


def _get_top(cluster: ObjectChange) -> ObjectId:
    kind, _, name = (cluster.owner or "").partition("/")
    return ObjectId(kind, cluster.namespace, name) if kind in ("RayJob", "RayService") else cluster.id


def _find_selected(owner: ObjectChange | None) -> ObjectId | None:
    """Return the RayCluster that a RayJob or RayService needs. KubeRay finds it by name, whoever owns it."""
    if owner is None or owner.state in FINISHED_STATES:
        return None
    details = get_details(owner)
    if not details.cluster or (details.is_cluster_selected and owner.state != "Initializing"):
        return None
    return ObjectId("RayCluster", owner.namespace, details.cluster)
