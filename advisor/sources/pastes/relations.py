"""Links pasted objects by their names, since rows and Events have neither labels nor owner references."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

import msgspec

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import (
    FINISHED_STATES,
    OPERATOR_KIND,
    RAY_KINDS,
    WORKLOAD_KIND,
    ObjectId,
    Statement,
    StatementSource,
)
from advisor.reasons.holds import HEAD_CONDITION, REPLACED_PHASE
from advisor.reasons.matching import match_statement
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.parts import PastedObject, make_change
from advisor.sources.pastes.text import parse_kind

_RELATED_KINDS: Final = frozenset(
    {*RAY_KINDS, OPERATOR_KIND, WORKLOAD_KIND, "PodGroup", "Pod", "PersistentVolumeClaim", "Job"}
)
_RAY_NAME: Final = re.compile(r"(?<![a-z])(?:kube)?ray")
_INIT_STEP: Final = re.compile(r"Init:(\d{1,3})/(\d{1,3})")


class Relations:
    """Infers the owners and clusters of pasted objects from their names."""

    def __init__(self, objects: Mapping[ObjectId, PastedObject]) -> None:
        self._objects = objects
        pods = [pasted.change for pasted in objects.values() if pasted.change.kind == "Pod"]
        # A Workload's name shows that its owner exists, even if that was not pasted.
        self._known = {*objects, *filter(None, map(_find_workload_owner, objects))}
        self._clusters = {subject for subject in self._known if subject.kind == "RayCluster"}
        for pod in pods:
            if cluster := pod.cluster or names.get_head_cluster(pod.name):
                self._clusters.add(ObjectId("RayCluster", pod.namespace, cluster))
        self._ready_groups = {(pod.namespace, names.get_parent(pod.name)) for pod in pods if pod.ready}
        ray_names = {subject.name for subject in objects if _is_ray(subject)}
        self._ray_prefixes = {prefix for name in ray_names for prefix in (name, *names.list_prefixes(name))}

    def list_linked(self) -> Iterator[PastedObject]:
        """Yield each object with its owner, and the RayClusters of which only Pods were pasted."""
        for subject, pasted in self._objects.items():
            if subject.kind == "Pod":
                yield replace(pasted, change=self._link_pod(pasted.change))
            elif subject.kind == "PodGroup":
                yield self._mark_left_over(pasted)
            else:
                yield pasted.with_fields(owner=pasted.change.owner or self._find_owner(subject))
        for subject in sorted(self._clusters - self._objects.keys()):
            yield PastedObject(change=make_change(subject, owner=self._find_owner(subject)), has_status=False)

    def is_related(self, pasted: PastedObject) -> bool:
        """Whether an object may be Ray's or the operator's; if no name looks like Ray's, any object may be."""
        change = pasted.change
        if not pasted.is_listed or change.cluster or change.owner or pasted.is_operator:
            return True
        if change.kind not in _RELATED_KINDS or change.namespace == "kube-system":
            return names.is_operator(change.name)
        # A submitter's name begins like that of its RayCluster.
        is_near = (names.get_parent(change.name) or change.name) in self._ray_prefixes
        return is_near or not self._ray_prefixes or _is_ray(pasted.subject) or change.kind == "PersistentVolumeClaim"

    def _mark_left_over(self, group: PastedObject) -> PastedObject:
        """Return a waiting PodGroup, which KubeRay calls ray-NAME-pg, with the end of its RayJob."""
        name, statements = group.change.name.removeprefix("ray-").removesuffix("-pg"), group.change.statements
        job = self._objects.get(ObjectId("RayJob", group.change.namespace, name))
        if job is None or job.change.state not in FINISHED_STATES or not statements:
            return group
        message = f"{statements[-1].message}; its RayJob {name} is {job.change.state}"
        ended = Statement(source=StatementSource.STATUS, reason="PodGroup", message=message)
        return group.with_fields(statements=(ended,), owner=None)

    def _find_owner(self, subject: ObjectId) -> str | None:
        if owner := _find_workload_owner(subject):
            return f"{owner.kind}/{owner.name}"
        parent = {"Job": subject.name, "RayCluster": names.get_parent(subject.name)}.get(subject.kind)
        owners = (ObjectId(kind, subject.namespace, parent) for kind in ("RayJob", "RayService") if parent)
        return next((f"{owner.kind}/{owner.name}" for owner in owners if owner in self._known), None)

    def _link_pod(self, pod: ObjectChange) -> ObjectChange:
        node_type = pod.node_type or names.get_node_type(pod.name)
        clusters = (ObjectId("RayCluster", pod.namespace, name) for name in names.list_prefixes(pod.name) if node_type)
        cluster = pod.cluster or next((subject.name for subject in clusters if subject in self._clusters), None)
        pod = msgspec.structs.replace(pod, node_type=node_type, cluster=cluster)
        parent = names.get_parent(pod.name)
        job = None if cluster else self._objects.get(ObjectId("RayJob", pod.namespace, parent or ""))
        if pod.phase == "Terminating" or (job is not None and job.change.state == "Complete"):
            return msgspec.structs.replace(pod, statements=())
        phase = pod.phase
        if phase == "Failed" and any(statement.source is StatementSource.STATUS for statement in pod.statements):
            # An evicted Pod stays for days; its failure is over once another has replaced it.
            phase = REPLACED_PHASE if (pod.namespace, parent) in self._ready_groups else None
        statements = (*self._copy_head_condition(pod), *pod.statements)
        if node_type == "worker":
            statements = tuple(map(_name_last_init_container, statements))
        owner = None if job is None else f"RayJob/{parent}"
        return msgspec.structs.replace(pod, statements=statements, phase=phase, owner=owner)

    def _copy_head_condition(self, pod: ObjectChange) -> list[Statement]:
        """Return what a RayCluster says about its head, which is more than a row of Pods does."""
        cluster = self._objects.get(ObjectId("RayCluster", pod.namespace, pod.cluster or ""))
        if cluster is None or pod.node_type != "head" or pod.ready:
            return []
        copies = (statement for statement in cluster.change.statements if statement.about == HEAD_CONDITION)
        return [msgspec.structs.replace(statement, about="Pod") for statement in copies if match_statement(statement)]


def _find_workload_owner(subject: ObjectId) -> ObjectId | None:
    """Return the Ray object that a Workload is named after; None for other kinds and names."""
    owner = names.get_workload_owner(subject.name) if subject.kind == WORKLOAD_KIND else None
    return None if owner is None else ObjectId(parse_kind(owner[0]), subject.namespace, owner[1])


def _is_ray(subject: ObjectId) -> bool:
    return subject.kind in RAY_KINDS or bool(_RAY_NAME.search(subject.name) or names.get_node_type(subject.name))


def _name_last_init_container(statement: Statement) -> Statement:
    """Explain a worker's ``Init:0/1``: KubeRay appends the container that waits for the head to the user's own."""
    step = _INIT_STEP.fullmatch(statement.reason)
    if step is None or int(step[1]) + 1 != int(step[2]):
        return statement
    return msgspec.structs.replace(statement, message="its last init container, normally wait-gcs-ready, is not done")
