"""The objects at one time, with their relations and what is stated about each."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Final

from advisor.delay.state import Cluster, Family
from advisor.delay.steps import Behaviour, OperatorStep, Owed, list_owed
from advisor.delay.steps.owed import get_details
from advisor.delay.steps.raycluster import count_wanted_pods, is_scaled_by_operator, stays_suspended
from advisor.model.inputs.source_data import ObjectChange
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
from advisor.reasons.holds import HEAD_CONDITION, Hold, get_owner_id
from advisor.reasons.judge import Judge

_UNKNOWN_BEHAVIOUR: Final = Behaviour()


class Snapshot:
    """The last change of each object at a Unix time.

    Args:
        tracker: must have received the same objects.
        unread: kinds of which objects may be missing, so that their absence proves nothing.
        behaviour: of the operator, if its setup was read.
    """

    def __init__(
        self,
        objects: Iterable[ObjectChange],
        tracker: Judge,
        now: float,
        unread: Collection[str] = (),
        behaviour: Behaviour | None = None,
    ) -> None:
        self.now = now
        self.unread = unread
        self._behaviour = behaviour or _UNKNOWN_BEHAVIOUR
        self._owed: dict[ObjectId, list[Owed]] = {}
        self._lost_pods = tracker.loops.pods
        self.operator_holds: list[Hold] = []
        self._ray_objects: dict[ObjectId, ObjectChange] = {}
        self._children: dict[tuple[ObjectId, str], list[ObjectChange]] = {}
        self._holds: dict[ObjectId, list[Hold]] = {}
        self.objects = sorted(objects, key=lambda change: (change.created_at or 0.0, change.name))
        self._statements = {change.id: change.statements for change in self.objects}
        for change in self.objects:
            if change.kind in RAY_KINDS:
                self._ray_objects[change.id] = change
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
            return owner.id
        owned = self.get_clusters(owner)
        name = get_details(owner).cluster or (owned[-1].name if owned else "")
        return ObjectId("RayCluster", owner.namespace, name) if name else None

    def get_cluster(self, owner: ObjectChange) -> ObjectChange | None:
        """Return the RayCluster of `get_cluster_id`, if it exists."""
        wanted = self.get_cluster_id(owner)
        return None if wanted is None else self.get_object(wanted)

    def get_clusters(self, owner: ObjectChange) -> Sequence[ObjectChange]:
        """Return the RayClusters that an object owns, the oldest first."""
        return self._children.get((owner.id, "RayCluster"), ())

    def list_owed(self, actor: ObjectChange) -> Sequence[Owed]:
        """Return the next operator steps in the reconciles of a Ray object, also those for a later time."""
        if actor.id not in self._owed:
            # Between two attempts, the operator step follows from the absence of a RayCluster.
            is_unknown = actor.state in ("Suspending", "Retrying") and "RayCluster" in self.unread
            steps = [] if is_unknown else list_owed(self._make_family(actor), self._get_behaviour(actor))
            self._owed[actor.id] = [owed for owed in steps if owed.actor is actor]
        return self._owed[actor.id]

    def list_due(self, actor: ObjectChange) -> list[Owed]:
        """Return those of its next operator steps that are due."""
        return [owed for owed in self.list_owed(actor) if not owed.is_timed or (owed.due_at or 0.0) <= self.now]

    def find_owed(self, actor: ObjectChange, *steps: OperatorStep) -> Owed | None:
        """Return the first of these operator steps that is due for a Ray object."""
        return next((owed for step in steps for owed in self.list_due(actor) if owed.step is step), None)

    def is_scaled(self, cluster: ObjectChange) -> bool | None:
        """Whether the operator still creates a RayCluster's Pods; None if that depends on its unknown release."""
        return is_scaled_by_operator(cluster, self._make_cluster(cluster), self._get_behaviour(cluster))

    def has_unread_pods(self, cluster: ObjectChange) -> bool:
        """Whether a RayCluster may have Pods that are not among the objects."""
        return "Pod" in self.unread and all(stated.reason != "HeadPodNotFound" for stated in cluster.statements)

    def list_other_scope(self, top: ObjectChange) -> list[str]:
        """Return the operator's namespaces if an object is outside of them, and no other operator has acted on it."""
        watched = self._behaviour.namespaces
        if not watched or top.namespace in watched:
            return []
        is_handled = top.state or self.get_pods(top.id) or self.get_clusters(top) or self.list_holds(top)
        return [] if is_handled else sorted(watched)

    def stays_suspended(self, cluster: ObjectChange) -> bool:
        """Whether KubeRay does not resume a RayCluster, although its spec no longer suspends it."""
        return stays_suspended(cluster, self._get_behaviour(cluster))

    def _get_behaviour(self, change: ObjectChange) -> Behaviour:
        """Outside the operator's namespaces, an object waits for another operator, of which nothing is known."""
        watched = self._behaviour.namespaces
        return _UNKNOWN_BEHAVIOUR if watched and change.namespace not in watched else self._behaviour

    def _make_family(self, top: ObjectChange) -> Family:
        if top.kind == "RayCluster":
            return Family(top.id, clusters={top.name: self._make_cluster(top)})
        named = self.get_cluster(top)
        if get_details(top).is_cluster_selected:
            return Family(top.id, top, selected=named)
        clusters = filter(None, (*self.get_clusters(top), named))
        return Family(top.id, top, {cluster.name: self._make_cluster(cluster) for cluster in clusters})

    def _make_cluster(self, latest: ObjectChange) -> Cluster:
        cluster = Cluster.from_objects(latest, self.get_pods(latest.id))
        if self.has_unread_pods(latest):
            cluster.unseen_count = max(0, count_wanted_pods(latest) - cluster.pod_count)
        return cluster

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
        workloads = self._children.get((owner.id, WORKLOAD_KIND))
        return workloads[-1] if workloads else None

    def get_pods(self, parent: ObjectId) -> Sequence[ObjectChange]:
        """Return the Pods of a RayCluster or the submitters of a RayJob, the oldest first."""
        return self._children.get((parent, "Pod"), ())

    def get_statements(self, subject: ObjectId | None) -> Sequence[Statement]:
        """Return all that is stated about an object, also what is harmless or over."""
        return () if subject is None else self._statements.get(subject, ())

    def list_holds(self, *objects: ObjectChange) -> list[Hold]:
        """Return the holds of the given objects."""
        return [hold for change in objects for hold in self._holds.get(change.id, ())]


def _is_state(hold: Hold) -> bool:
    """Whether a hold only repeats a state. A chain says more, and "suspended" stays for a while after admission."""
    is_suspension = hold.statement.source is StatementSource.STATUS and hold.statement.reason == "Suspended"
    return (
        is_suspension
        or hold.statement.source is StatementSource.RAY  # the links of a scale-up compare it with the spec
        or hold.usual_seconds == ONLY_IF_PASTED
        or (hold.match.kind is ReasonKind.CLUSTER_NOT_READY and hold.match.is_vague)
    )


def _get_parent(change: ObjectChange) -> ObjectId | None:
    if change.cluster:
        return ObjectId("RayCluster", change.namespace, change.cluster)
    return get_owner_id(change)
