"""Turns manifests and parts of them into the objects that a watch of the API server would report."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

import msgspec

from advisor.knowledge.deadlines import FAILED_STATES
from advisor.manifests.quantity import parse_kubernetes_quantity
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import RAY_KINDS, WORKLOAD_KIND, ObjectId, Statement, StatementSource
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import KINDS, Kind, ObservedObject, as_object_change
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.pastes import names
from advisor.sources.pastes.kubectl.parts import PastedEvent, PastedObject
from advisor.sources.text.log_time import STAMP, parse_iso_time
from advisor.sources.text.masking import mask_secrets

_MARKS: Final = {
    "RayJob": {"jobDeploymentStatus", "jobStatus", "jobId"},
    "RayService": {"serviceStatus", "activeServiceStatus", "pendingServiceStatus", "UpgradeInProgress"},
    "RayCluster": {
        *("HeadPodReady", "ReplicaFailure", "RayClusterProvisioned", "RayClusterSuspended"),
        *("desiredWorkerReplicas", "maxWorkerReplicas", "desiredCPU", "desiredCpu", "head", "state"),
    },
    WORKLOAD_KIND: {"QuotaReserved", "Admitted", "admissionChecks"},
    "PodGroup": {"Unschedulable"},
    "Pod": {"containerStatuses", "initContainerStatuses", "PodScheduled", "ContainersReady", "qosClass", "phase"},
}
"""Fields and conditions of a status that show its kind; the first kind that fits is taken."""
_SHARED_MARKS: Final = frozenset({"ReplicaFailure", "state", "phase"})
"""Deployments, volume claims and many other kinds have these too."""
_REPLICA_SET_REASONS: Final = ("FailedCreate", "FailedDelete")
"""Of the condition ReplicaFailure; KubeRay's reasons go on, as in FailedCreateHeadPod."""
_PATH: Final = re.compile(r" - at `\$(.+)`$")
_MAX_REPAIRS: Final = 10
_WAITING_PHASES: Final = (None, "Pending", "Inqueue", "Unknown")
"""Phases of an unscheduled PodGroup; its condition Unschedulable remains after it is scheduled."""


def read_tree(tree: Any, default: ObjectId, *, is_listed: bool = False) -> Iterator[PastedObject | PastedEvent]:
    """Yield the objects and Events of a document; ``default`` supplies a missing kind, namespace or name."""
    items = tree.get("items") if isinstance(tree, dict) else tree
    if isinstance(items, list):
        if any(isinstance(item, dict) and ("metadata" in item or "involvedObject" in item) for item in items):
            for item in items:
                yield from read_tree(item, default._replace(name=""), is_listed=len(items) > 1)
            return
        tree = {"conditions" if any("type" in as_dict(item) for item in items) else "containerStatuses": items}
    manifest = _complete(as_dict(tree))
    if "involvedObject" in manifest or "regarding" in manifest:
        yield from _read_event(manifest, is_listed=is_listed)
        return
    status, metadata = as_dict(manifest.get("status")), as_dict(manifest.get("metadata"))
    kind = (
        as_text(manifest.get("kind"))
        or _find_kind(status, default.kind)
        or (default.kind if status or metadata else "")
    )
    if kind not in _MARKS:
        return
    name = as_text(metadata.get("name")) or (default.name if default.kind == kind else "")
    subject = ObjectId(kind, as_text(metadata.get("namespace")) or default.namespace, name)
    if (pasted := _read_object(manifest, subject, is_listed=is_listed)) is not None:
        yield pasted
        yield from _list_nested_clusters(status, subject)


def as_dict(value: Any) -> dict[str, Any]:
    """Return a node of a document if it is a mapping, and else an empty one."""
    return value if isinstance(value, dict) else {}


def as_list(value: Any) -> list[dict[str, Any]]:
    """Return the items of a node as mappings; none if it is no list."""
    return [as_dict(item) for item in value] if isinstance(value, list) else []


def as_text(value: Any) -> str:
    """Return a node if it is a text, and else an empty text."""
    return value if isinstance(value, str) else ""


def _complete(part: dict[str, Any]) -> dict[str, Any]:
    """Wrap a fragment of a status in a manifest."""
    if isinstance(part.get("status"), dict) or "involvedObject" in part or "regarding" in part:
        return part
    if "exitCode" in part:
        part = {"terminated": part}
    if part.keys() & {"waiting", "terminated"}:
        part = {"state": part}
    if isinstance(part.get("state", part.get("lastState")), dict):
        part = {"containerStatuses": [part]}
    elif "type" in part and "status" in part:
        part = {"conditions": [part]}
    elif "applicationStatuses" in part:
        part = {"pendingServiceStatus": part}
    elif "rayClusterStatus" in part and not _find_kind(part):
        part = as_dict(part["rayClusterStatus"])
    is_status = "conditions" in part or _find_kind(part)
    return {"metadata": part.get("metadata"), "kind": part.get("kind"), "status": part} if is_status else part


def _find_kind(status: dict[str, Any], asked_kind: str = "") -> str:
    """Return the kind that a status shows, or ""; ``asked_kind`` is that of the command before it."""
    conditions = as_list(status.get("conditions"))
    if not any(as_list(status.get("containerStatuses"))) and "containerStatuses" in status:
        return ""
    marks = {*status, *(as_text(condition.get("type")) for condition in conditions)}
    if any("ServeEndpoints" in as_text(condition.get("reason")) for condition in conditions):
        return "RayService"
    is_of_replica_set = any(condition.get("reason") in _REPLICA_SET_REASONS for condition in conditions)
    if is_of_replica_set or (asked_kind and asked_kind not in _MARKS):
        marks -= _SHARED_MARKS
    return next((kind for kind, own in _MARKS.items() if own & marks), "")


def _decode(manifest: dict[str, Any], kind: str) -> ObservedObject | None:
    """Decode a manifest without the values that were redacted or cut off."""
    decoder = ObjectDecoder(KINDS.get(kind) or Kind(name=kind, group="", plural=""))
    for _ in range(_MAX_REPAIRS):
        try:
            return decoder.convert(manifest)
        except msgspec.ValidationError as error:
            path = _PATH.search(str(error))
            steps = [
                int(index) if index else key for key, index in re.findall(r"\.(\w+)|\[(\d+)\]", path[1] if path else "")
            ]
            if not _remove(manifest, steps):
                break
        except (ValueError, OverflowError):  # a time outside of the calendar
            break
    return None


def _remove(tree: Any, steps: list[Any]) -> bool:
    with suppress(LookupError, TypeError):
        for step in steps[:-1]:
            tree = tree[step]
        del tree[steps[-1]]
        return True
    return False


def _list_job_statements(change: ObjectChange) -> Iterator[Statement]:
    """Yield the job's state within Ray, if its RayJob states nothing itself."""
    details, source = change.details, StatementSource.STATUS
    if not details or any(statement.source is source for statement in change.statements):
        return
    # KubeRay fails a RayJob only after its submitter has ended, and from 1.1 on. FAILED alone may be KubeRay's word.
    if details.work_state == "FAILED" and (change.state not in (None, *FAILED_STATES) or details.work_message):
        yield Statement(source=source, reason="FAILED", message=details.work_message)
    elif details.work_state == "PENDING" and change.state in (None, "Running"):
        yield Statement(source=source, reason="PENDING", message=details.work_message, since=details.reached_at)


def _read_object(manifest: dict[str, Any], subject: ObjectId, *, is_listed: bool) -> PastedObject | None:
    status, stated = as_dict(manifest.get("status")), as_dict(manifest.get("metadata"))
    metadata = {**stated, "name": subject.name, "namespace": subject.namespace, "resourceVersion": "0"}
    observed = _decode({**manifest, "metadata": metadata, "status": status}, subject.kind)
    change = as_object_change(0.0, Change(ChangeType.CREATE, None, observed, is_initial_list=True))
    if change is None:
        return None
    if subject.kind == "PodGroup":
        change = msgspec.structs.replace(change, statements=tuple(_list_group_statements(status)))
    change = msgspec.structs.replace(change, statements=(*_list_job_statements(change), *change.statements))
    containers = [*as_list(status.get("initContainerStatuses")), *as_list(status.get("containerStatuses"))]
    if subject.kind == "Pod":
        change = _allow_for_gaps(change, status, containers)
        if "deletionTimestamp" in stated and isinstance(finalizers := stated.get("finalizers"), list):
            stays = Statement(
                source=StatementSource.STATUS, reason="Terminating", message=", ".join(map(str, finalizers))
            )
            change = msgspec.structs.replace(change, statements=(stays,), phase=None)
    runs = {run for container in containers for key in ("state", "lastState") for run in as_dict(container.get(key))}
    specs = as_list(as_dict(manifest.get("spec")).get("containers"))
    own = next((spec for spec in (*specs, *containers) if names.is_operator(as_text(spec.get("name")))), None)
    times = map(parse_iso_time, re.findall(STAMP, str((status, stated))))
    return PastedObject(
        change=change,
        is_listed=is_listed,
        is_operator=own is not None,
        is_scheduled=bool(runs) or change.phase == "Running",
        has_started=bool(runs & {"running", "terminated"}),
        has_status=bool(status),
        labels={key: as_text(value) for key, value in as_dict(stated.get("labels")).items()},
        latest=max((time for time in times if time and time > 0.0), default=None),
        memory_limit_bytes=_get_memory_limit(own or next(iter(specs), {})),
    )


def _allow_for_gaps(pod: ObjectChange, status: dict[str, Any], containers: list[dict[str, Any]]) -> ObjectChange:
    """Return a Pod without the defaults of fields that were not pasted: not ready, and no restarts."""
    if not any(condition.get("type") == "Ready" for condition in as_list(status.get("conditions"))):
        flags = {str(container["ready"]).lower() for container in containers if "ready" in container}
        pod = msgspec.structs.replace(pod, ready=False if "false" in flags else None)
    elif pod.phase is None:
        pod = msgspec.structs.replace(pod, phase="Unknown")
    if any("restartCount" in container for container in containers):
        return pod
    return msgspec.structs.replace(pod, statements=tuple(map(_omit_restarts, pod.statements)))


def _omit_restarts(statement: Statement) -> Statement:
    if statement.exit_code is None:
        return statement
    ended = f"last exit {statement.exit_reason or 'Error'} with code {statement.exit_code}"
    message = "; ".join(filter(None, (statement.message, ended)))
    return msgspec.structs.replace(statement, reason=statement.reason or "Terminated", message=message, exit_code=None)


def _get_memory_limit(container: dict[str, Any]) -> float | None:
    limit = as_text(as_dict(as_dict(container.get("resources")).get("limits")).get("memory"))
    return parse_kubernetes_quantity(limit) if re.fullmatch(r"\d{1,6}[MG]i?", limit) else None


def _list_group_statements(status: dict[str, Any]) -> Iterator[Statement]:
    if status.get("phase") in _WAITING_PHASES and status:
        conditions = [item for item in as_list(status.get("conditions")) if item.get("type") == "Unschedulable"]
        message = mask_secrets(as_text(conditions[-1].get("message"))) if conditions else ""
        if message or "phase" in status:
            yield Statement(source=StatementSource.STATUS, reason="PodGroup", message=message or status["phase"])


def _list_nested_clusters(status: dict[str, Any], owner: ObjectId) -> Iterator[PastedObject]:
    """Yield the RayClusters whose status a RayJob or a RayService has a copy of."""
    if owner.kind not in RAY_KINDS or status.get("jobDeploymentStatus") in ("Complete", "Failed", "Suspended"):
        return
    for holder in (status, as_dict(status.get("activeServiceStatus")), as_dict(status.get("pendingServiceStatus"))):
        nested = as_dict(holder.get("rayClusterStatus"))
        if nested.keys() & {"conditions", "reason"}:
            metadata = {"ownerReferences": [{"kind": owner.kind, "name": owner.name}]}
            subject = ObjectId("RayCluster", owner.namespace, as_text(holder.get("rayClusterName")))
            if pasted := _read_object({"metadata": metadata, "status": nested}, subject, is_listed=False):
                yield pasted


def _read_event(manifest: dict[str, Any], *, is_listed: bool) -> Iterator[PastedEvent]:
    involved = as_dict(manifest.get("involvedObject") or manifest.get("regarding"))
    subject = ObjectId(*(as_text(involved.get(key)) for key in ("kind", "namespace", "name")))
    metadata = {**as_dict(manifest.get("metadata")), "name": "", "resourceVersion": "0"}
    older = {"message": manifest.get("note", ""), "firstTimestamp": manifest.get("eventTime")}
    observed = _decode({**older, **manifest, "involvedObject": subject._asdict(), "metadata": metadata}, "Event")
    for statement in () if observed is None else observed.statements:
        yield PastedEvent(
            subject=subject,
            is_warning=manifest.get("type") != "Normal",
            reason=statement.reason,
            message=statement.message,
            first=statement.since,
            last=statement.at,
            count=statement.count,
            reporter=statement.reporter,
            has_ages=False,
            is_listed=is_listed,
        )
