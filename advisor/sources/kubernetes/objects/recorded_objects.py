"""Objects of a recording, as an informer reports them."""

from collections.abc import Callable

import msgspec

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.start import PodStart
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import OwnerReference
from advisor.sources.kubernetes.kinds import CLUSTER_LABEL, GROUP_LABEL, NODE_TYPE_LABEL, ObservedObject


def _make_ready(start: PodStart, time: float) -> PodStart:
    return msgspec.structs.replace(start, ready=time)


class RecordedObjects:
    """Cache of recorded objects, which turns their lines into changes as an informer reports them.

    Args:
        make_ready: completes the start of a Pod whose status was not recorded, at the time it is seen ready.
    """

    def __init__(self, make_ready: Callable[[PodStart, float], PodStart] = _make_ready) -> None:
        self._make_ready = make_ready
        self._known: dict[tuple[str, str], ObservedObject] = {}
        self._version = 0

    def add(self, change: ObjectChange) -> Change[ObservedObject] | None:
        """Return the change that a line stands for, None if an unknown object was deleted."""
        identity = (change.kind, f"{change.namespace}/{change.name}")
        old = self._known.get(identity)
        if change.event == "DELETED":
            return None if self._known.pop(identity, None) is None else Change(ChangeType.DELETE, old, None)
        self._version += 1
        created = old.created if old is not None else change.t if change.event == "ADDED" else change.created_at
        new = self._known[identity] = _make_observed(change, self._version, created, self._follow_start(change, old))
        if old is None:
            return Change(ChangeType.CREATE, None, new, is_initial_list=change.event == "EXISTING")
        return Change(ChangeType.UPDATE, old, new)

    def _follow_start(self, change: ObjectChange, old: ObservedObject | None) -> PodStart | None:
        if change.kind != "Pod" or change.pod_start is not None:
            return change.pod_start
        start = None if old is None else old.pod_start
        if start is None:
            start = PodStart(created=change.t, is_head=change.node_type == "head", has_status=False)
        return self._make_ready(start, change.t) if change.ready and start.ready is None else start


def _make_observed(change: ObjectChange, version: int, created: float | None, start: PodStart | None) -> ObservedObject:
    """Return the object of a line; the label of a Pod's cluster names its owner."""
    owner_kind, _, owner_name = (f"RayCluster/{change.cluster}" if change.cluster else change.owner or "").partition(
        "/"
    )
    labels = {CLUSTER_LABEL: change.cluster, NODE_TYPE_LABEL: change.node_type, GROUP_LABEL: change.group or None}
    return ObservedObject(
        kind=change.kind,
        namespace=change.namespace,
        name=change.name,
        resource_version=version,
        generation=change.generation or 0,
        labels={label: value for label, value in labels.items() if value is not None},
        owners=(OwnerReference(owner_kind, owner_name, ""),) if owner_name else (),
        created=created,
        phase=change.phase,
        ready=change.ready,
        state=change.state,
        desired_workers=change.desired,
        ready_workers=change.ready_workers,
        observed_generation=change.observed,
        pod_start=start,
        ended_at=change.ended_at or None,
        submitter_end=change.submitter_end or None,
        unready_containers=None if change.unready_containers is msgspec.UNSET else change.unready_containers,
        statements=change.statements,
        details=change.details or None,
    )
