"""The objects at one time, with their relations and what is stated about each."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Final

from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.reason import (
    OPERATOR_KIND,
    RAY_KINDS,
    WORKLOAD_KIND,
    ObjectId,
    ReasonKind,
    Statement,
    StatementSource,
)
from advisor.reasons.component import ONLY_IF_PASTED
from advisor.reasons.holds import HEAD_CONDITION, Hold, get_id, get_owner_id
from advisor.reasons.judge import Judge

_NO_DETAILS: Final = RayDetails()


def get_details(change: ObjectChange) -> RayDetails:
    """Return the details, which older recordings lack."""
    return change.details or _NO_DETAILS


class Snapshot:
    """The last change of each object at a Unix time.

    Args:
        tracker: must have received the same objects.
        unread: kinds of which objects may be missing, so that their absence proves nothing.
    """

    def __init__(
        self, objects: Iterable[ObjectChange], tracker: Judge, now: float, unread: Collection[str] = ()
    ) -> None:
        self.now = now
        self.unread = unread
        self._lost_pods = tracker.loops.pods
        self.operator_holds: list[Hold] = []
        self._ray_objects: dict[ObjectId, ObjectChange] = {}
        self._children: dict[tuple[ObjectId, str], list[ObjectChange]] = {}
        self._holds: dict[ObjectId, list[Hold]] = {}
        self.objects = sorted(objects, key=lambda change: (change.created_at or 0.0, change.name))
        self._statements = {get_id(change): change.statements for change in self.objects}
        for change in self.objects:
            if change.kind in RAY_KINDS:
                self._ray_objects[get_id(change)] = change
            if (parent := _get_parent(change)) is not None:
                self._children.setdefault((parent, change.kind), []).append(change)
        for hold in tracker.list_current_holds(now):
            if hold.subject.kind == OPERATOR_KIND:
                self.operator_holds.append(hold)
            elif hold.loop is not None:
                first = self._date_back(hold.subject, hold.role, hold.first)
                self._holds.setdefault(hold.subject, []).append(replace(hold, first=first))
            elif not _is_state(hold):
                self._holds.setdefault(hold.subject, []).append(hold)

    def get_object(self, wanted: ObjectId) -> ObjectChange | None:
        """Return a Ray object, if it exists."""
        return self._ray_objects.get(wanted)

    def list_top_objects(self) -> list[ObjectChange]:
        """Return the Ray objects whose owner is not among them, the oldest first."""
        return [change for change in self._ray_objects.values() if _get_parent(change) not in self._ray_objects]

    def get_cluster_id(self, owner: ObjectChange) -> ObjectId | None:
        """Return the RayCluster that an object is, that its status names, or else the newest one that it owns."""
        if owner.kind == "RayCluster":
            return get_id(owner)
        owned = self.get_clusters(owner)
        name = get_details(owner).cluster or (owned[-1].name if owned else "")
        return ObjectId("RayCluster", owner.namespace, name) if name else None

    def get_cluster(self, owner: ObjectChange) -> ObjectChange | None:
        """Return the RayCluster of `get_cluster_id`, if it exists."""
        wanted = self.get_cluster_id(owner)
        return None if wanted is None else self.get_object(wanted)

    def get_clusters(self, owner: ObjectChange) -> Sequence[ObjectChange]:
        """Return the RayClusters that an object owns, the oldest first."""
        return self._children.get((get_id(owner), "RayCluster"), ())

    def get_first_due(self, pod: ObjectChange) -> float | None:
        """Return since when a Pod has been waited for: one that replaces a failed Pod continues its wait."""
        if pod.created_at is None or not pod.cluster or pod.node_type not in ("head", "worker"):
            return pod.created_at
        cluster = ObjectId("RayCluster", pod.namespace, pod.cluster)
        lost_at = self._lost_pods.find_first_loss(cluster, pod.node_type, pod.created_at)
        return (
            pod.created_at if lost_at is None else self._date_back(cluster, pod.node_type, min(pod.created_at, lost_at))
        )

    def _date_back(self, cluster: ObjectId, role: str, time: float) -> float:
        """Return an earlier time if the RayCluster has lacked a ready head since then; Events reach less far back."""
        statements = self.get_statements(cluster) if role == "head" else ()
        unready = (stated.since for stated in statements if stated.about == HEAD_CONDITION and stated.since)
        return min((time, *unready))

    def get_workload(self, owner: ObjectChange) -> ObjectChange | None:
        """Return an object's newest Workload."""
        workloads = self._children.get((get_id(owner), WORKLOAD_KIND))
        return workloads[-1] if workloads else None

    def get_pods(self, parent: ObjectId) -> Sequence[ObjectChange]:
        """Return the Pods of a RayCluster or the submitters of a RayJob, the oldest first."""
        return self._children.get((parent, "Pod"), ())

    def get_statements(self, subject: ObjectId | None) -> Sequence[Statement]:
        """Return all that is stated about an object, also what is harmless or over."""
        return () if subject is None else self._statements.get(subject, ())

    def list_holds(self, *objects: ObjectChange) -> list[Hold]:
        """Return the holds of the given objects."""
        return [hold for change in objects for hold in self._holds.get(get_id(change), ())]


def _is_state(hold: Hold) -> bool:
    """Whether a hold only repeats a state. A chain says more, and "suspended" stays for a while after admission."""
    is_suspension = hold.statement.source is StatementSource.STATUS and hold.statement.reason == "Suspended"
    return (
        is_suspension
        or hold.statement.source is StatementSource.RAY  # the steps of a scale-up compare it with the spec
        or hold.usual_seconds == ONLY_IF_PASTED
        or (hold.match.kind is ReasonKind.CLUSTER_NOT_READY and hold.match.is_vague)
    )


def _get_parent(change: ObjectChange) -> ObjectId | None:
    if change.cluster:
        return ObjectId("RayCluster", change.namespace, change.cluster)
    return get_owner_id(change)
