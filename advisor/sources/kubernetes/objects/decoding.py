"""Decodes objects and watch events to observed objects."""

import hashlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from functools import lru_cache
from types import MappingProxyType
from typing import Any, NamedTuple

import msgspec

from advisor.model.inputs.source_data import RayDetails
from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, WORKLOAD_KIND, Statement, StatementSource
from advisor.reasons.components import kueue
from advisor.simulator.queueing.object_store import EventType, OwnerReference, WatchEvent
from advisor.sources.kubernetes.api.reader import KubeError, Status
from advisor.sources.kubernetes.kinds import (
    KUBERAY_CONTROLLER,
    NODE_TYPE_LABEL,
    Kind,
    ObservedObject,
    Writer,
    list_last_managers,
)
from advisor.sources.kubernetes.objects.job_plan import make_job_plan
from advisor.sources.kubernetes.objects.operator_pod import read_operator_process
from advisor.sources.kubernetes.objects.spec_checks import RaySpec, check_spec
from advisor.sources.kubernetes.objects.statuses import (
    QUEUE_LABEL,
    JobStatus,
    PodStatus,
    RayStatus,
    WorkloadStatus,
    cut_message,
    to_timestamp,
)
from advisor.sources.kubernetes.objects.template_digests import digest_templates
from advisor.sources.kubernetes.objects.token_default import HeadPod, check_token, may_lack_token
from advisor.sources.kubernetes.objects.unknown_fields import find_unknown_fields
from advisor.sources.text.json_text import JSON_ERRORS, decode_json
from advisor.sources.text.masking import mask_secrets

_DIGEST_BYTES = 8
_MAX_UNKNOWN = 5
_OPERATOR_MANAGER = "ray-operator"
_DEFAULT_SCHEDULER = "default-scheduler"
_FINAL_HEAD_ANNOTATION = "ray.io/disable-provisioned-head-restart"
_NOTHING: Mapping[str, str] = MappingProxyType({})
_TYPES = {"ADDED": EventType.ADDED, "MODIFIED": EventType.MODIFIED, "DELETED": EventType.DELETED}


class _Owner(msgspec.Struct):
    kind: str
    name: str
    uid: str = ""
    controller: bool = False


class _ManagedFields(msgspec.Struct):
    """Omits fieldsV1, the largest part of an entry."""

    manager: str = ""
    time: datetime | None = None
    subresource: str = ""


class _OwnedMetadata(msgspec.Struct, rename="camel"):
    """Without annotations and writers, which only matter for Ray kinds."""

    name: str
    resource_version: str
    namespace: str = ""
    uid: str = ""
    generation: int = 0
    labels: dict[str, str] | None = None
    owner_references: list[_Owner] | None = None
    creation_timestamp: datetime | None = None
    deletion_timestamp: datetime | None = None
    deletion_grace_period_seconds: int = 0


class _Metadata(_OwnedMetadata, rename="camel"):
    annotations: dict[str, str] | None = None
    managed_fields: list[_ManagedFields] | None = None
    finalizers: list[str] | None = None


class _UpgradeOptions(msgspec.Struct, rename="camel"):
    interval_seconds: int | None = None


class _UpgradeStrategy(msgspec.Struct, rename="camel"):
    cluster_upgrade_options: _UpgradeOptions | None = None


class _RaySpec(RaySpec, rename="camel"):
    idle_suspend: bool | None = None
    upgrade_strategy: _UpgradeStrategy | None = None


class _RayObject(msgspec.Struct):
    metadata: _Metadata
    status: RayStatus | None = None
    spec: _RaySpec | None = None


class _Named(msgspec.Struct):
    name: str = ""


class _PodSpec(msgspec.Struct, rename="camel"):
    scheduling_gates: list[_Named] | None = None
    scheduler_name: str | None = None
    node_name: str | None = None
    restart_policy: str | None = None
    containers: list[_Named] | None = None


class _Pod(msgspec.Struct):
    metadata: _OwnedMetadata
    status: PodStatus | None = None
    spec: _PodSpec | None = None


class _Other(msgspec.Struct):
    metadata: _OwnedMetadata


class _Job(_Other):
    status: JobStatus | None = None


class _WorkloadSpec(msgspec.Struct):
    active: bool | None = None


class _Workload(_Other):
    spec: _WorkloadSpec | None = None
    status: WorkloadStatus | None = None


class _Series(msgspec.Struct, rename="camel"):
    count: int = 0
    last_observed_time: datetime | None = None


class _Involved(_Owner, rename="camel"):
    field_path: str = ""


class _Reporter(msgspec.Struct):
    component: str = ""


class _KubeEvent(_Other, rename="camel"):
    """Decoded with its object as the owner, and its first occurrence as the creation."""

    involved_object: _Involved
    first_timestamp: datetime | None = None
    last_timestamp: datetime | None = None
    series: _Series | None = None  # instead of count and lastTimestamp, if it was written through events.k8s.io
    count: int | None = None
    reason: str = ""
    message: str = ""
    type: str = ""
    source: _Reporter | None = None
    reporting_component: str = ""

    def __post_init__(self) -> None:
        self.metadata.owner_references = [self.involved_object]
        self.metadata.creation_timestamp = self.first_timestamp or self.metadata.creation_timestamp

    def as_statement(self) -> Statement:
        series, first = self.series or _Series(), self.metadata.creation_timestamp
        return Statement(
            source=StatementSource.EVENT,
            reason=_intern(self.reason),
            message=_intern(cut_message(self.message)),
            since=to_timestamp(first),
            at=to_timestamp(series.last_observed_time or self.last_timestamp or first),
            count=series.count or self.count or 1,
            about=_intern(self.involved_object.field_path.partition("{")[2].removesuffix("}")),  # spec.containers{NAME}
            reporter=_intern(self.reporting_component or (self.source or _Reporter()).component),
            is_normal=self.type == "Normal",
        )


_ITEMS = {"Pod": _Pod, OPERATOR_KIND: _Pod, "Job": _Job, "Event": _KubeEvent, WORKLOAD_KIND: _Workload}


class _Event(msgspec.Struct):
    type: str
    object: msgspec.Raw = msgspec.Raw()


class _VersionMetadata(msgspec.Struct, rename="camel"):
    resource_version: str


class _Versioned(msgspec.Struct):
    metadata: _VersionMetadata


class Bookmark(NamedTuple):
    """Version up to which everything has been reported; also stands for a skipped object."""

    version: str


class ObjectDecoder:
    """Decodes objects of one kind."""

    def __init__(self, kind: Kind) -> None:
        self._kind = kind
        item = _RayObject if kind.is_ray else _ITEMS.get(kind.name, _Other)
        self._item: msgspec.json.Decoder[_RayObject | _Pod | _Other] = msgspec.json.Decoder(item)
        self._event = msgspec.json.Decoder(_Event)
        self._versioned = msgspec.json.Decoder(_Versioned)
        self.skipped = 0  # invalid objects and events

    def object(self, body: bytes | msgspec.Raw) -> ObservedObject | None:
        """Decode one object; None if it is invalid, or not one of KubeRay's."""
        try:
            item = self._item.decode(body)
        except JSON_ERRORS:
            self.skipped += 1
            return None
        observed = self._make_observed(item, find_unknown_fields(self._kind.name, body))
        if observed is not None and observed.details is not None and self._kind.name == "RayCluster":
            return replace(
                observed, details=msgspec.structs.replace(observed.details, template_digests=digest_templates(body))
            )
        if observed is not None and self._kind.name == OPERATOR_KIND:
            return replace(observed, process=read_operator_process(body))
        if observed is not None and may_lack_token(observed):
            return _add_token_check(observed, decode_json(body, HeadPod) or HeadPod())
        return observed

    def convert(self, document: Mapping[str, Any]) -> ObservedObject | None:
        """Convert a parsed object whose numbers may be texts; a msgspec.ValidationError if it is invalid."""
        observed = self._make_observed(msgspec.convert(document, self._item.type, strict=False))
        if observed is not None and may_lack_token(observed):
            with suppress(msgspec.ValidationError):  # a spec that was edited by hand shows nothing
                return _add_token_check(observed, msgspec.convert(document, HeadPod, strict=False))
        return observed

    def event(self, line: bytes) -> WatchEvent[ObservedObject] | Bookmark | None:
        """Decode one line of a watch, or return None; a server's error such as 410 is a KubeError."""
        try:
            event = self._event.decode(line)
            if event.type == "ERROR":
                raise _error(event.object)
            kind = _TYPES.get(event.type)
            obj = None if kind is None else self.object(event.object)
            if kind is None or obj is None:
                return Bookmark(self._versioned.decode(event.object).metadata.resource_version)
        except JSON_ERRORS:
            self.skipped += 1
            return None
        return WatchEvent(kind, obj, None) if kind is EventType.DELETED else WatchEvent(kind, None, obj)

    def _make_observed(self, item: _RayObject | _Pod | _Other, unknown: tuple[str, ...] = ()) -> ObservedObject | None:
        metadata = item.metadata
        owners = tuple(
            _owner(reference.kind, reference.name, reference.uid, reference.controller)
            for reference in metadata.owner_references or ()
        )
        if self._kind.needs_ray_owner and not any(owner.kind in RAY_KINDS for owner in owners):
            return None
        try:
            version = int(metadata.resource_version)
        except ValueError:
            self.skipped += 1
            return None
        ray = metadata if isinstance(metadata, _Metadata) else None
        deleted = to_timestamp(metadata.deletion_timestamp)
        writers = () if ray is None else _writers(ray.managed_fields)
        return ObservedObject(
            kind=self._kind.name,
            namespace=_intern(metadata.namespace),
            name=metadata.name,
            uid=metadata.uid,
            resource_version=version,
            generation=metadata.generation,
            labels=_labels(metadata.labels, self._kind.kept_labels),
            annotations=_NOTHING if ray is None else _digests(ray.annotations),
            owners=owners,
            created=to_timestamp(metadata.creation_timestamp),
            # The server's field is the end of the grace period.
            deleting_since=None if deleted is None else deleted - metadata.deletion_grace_period_seconds,
            writers=writers,
            managed_by=item.spec.managed_by if isinstance(item, _RayObject) and item.spec else None,
            statements=(
                *_list_statements(item, self._kind.name, writers),
                *_list_spec_statements(item, self._kind.name, writers),
            ),
            details=_read_details(item, self._kind.name, writers, unknown),
            **_read_status(item, self._kind.name),
        )


def _add_token_check(pod: ObservedObject, head: HeadPod) -> ObservedObject:
    return replace(pod, statements=(*pod.statements, *check_token(pod, head)))


def _read_details(
    item: _RayObject | _Pod | _Other, kind: str, writers: tuple[Writer, ...], unknown: tuple[str, ...]
) -> RayDetails | None:
    if isinstance(item, _Workload):
        status = item.status or WorkloadStatus()
        return RayDetails(
            reached_at=status.get_true_since("Admitted"), unknown=tuple(status.list_unknown(kueue.CONDITIONS))
        )
    if not isinstance(item, _RayObject):
        return None
    spec = item.spec or _RaySpec()
    scaling, has_groups = spec.make_scaling(), spec.worker_group_specs is not None
    written_at = max((writer.time for writer in writers), default=None)
    last_managers = list_last_managers(writers)
    editors = _list_editors(item.metadata, kind)
    of_status = [entry for entry in item.metadata.managed_fields or () if entry.subresource == "status"]
    last_editors = list_last_managers(editors)
    upgrade = (spec.upgrade_strategy or _UpgradeStrategy()).cluster_upgrade_options or _UpgradeOptions()
    details = (item.status or RayStatus()).make_details(upgrade.interval_seconds or 0)
    was_suspended = item.status is not None and bool(item.status.get_condition("RayClusterSuspended", "True"))
    return msgspec.structs.replace(
        details,
        unknown=(*details.unknown, *unknown)[:_MAX_UNKNOWN],
        is_idle=bool(spec.idle_suspend),
        is_head_final=(item.metadata.annotations or {}).get(_FINAL_HEAD_ANNOTATION) == "true",
        is_cluster_selected=bool(spec.cluster_selector),
        is_suspended=bool(spec.suspend or spec.idle_suspend or (spec.ray_cluster_config or spec).suspend),
        is_suspend_removed=was_suspended and spec.suspend is None and not spec.idle_suspend,
        queue=(item.metadata.labels or {}).get(QUEUE_LABEL, ""),
        other_manager="" if spec.managed_by == KUBERAY_CONTROLLER else spec.managed_by or "",
        submission_mode=_intern(spec.submission_mode or ""),
        has_own_submitter=spec.has_own_submitter,
        workers=sum(group.pods for group in scaling.groups[1:]) if scaling and has_groups else None,
        scaling=scaling,
        written_at=written_at,
        written_by=last_managers[0] if len(last_managers) == 1 else "",
        spec_written_at=max((editor.time for editor in editors), default=None),
        spec_written_by=last_editors[0] if len(last_editors) == 1 else "",
        status_written_at=max((writer.time for writer in _writers(of_status)), default=None),
        plan=make_job_plan(spec, item.status or RayStatus()) if kind == "RayJob" and item.spec else None,
    )


def _list_editors(metadata: _Metadata, kind: str) -> tuple[Writer, ...]:
    """Return the managers that may have written the spec; KubeRay writes only that of a RayCluster that it owns."""
    is_owned = kind == "RayCluster" and bool(metadata.owner_references)
    entries = [entry for entry in metadata.managed_fields or () if entry.subresource != "status"]
    return _writers([entry for entry in entries if is_owned or _OPERATOR_MANAGER not in entry.manager])


def _find_end(spec: _PodSpec | None, status: PodStatus) -> float | None:
    """Return when Ray's container, which is the first, has ended for good."""
    if spec is None or not spec.containers:
        return None
    is_final = spec.restart_policy == "Never" or status.phase in ("Failed", "Succeeded")
    return status.get_end_time(spec.containers[0].name) if is_final else None


def _read_status(item: _RayObject | _Pod | _Other, kind: str) -> dict[str, Any]:
    """Return what is kept of a status, by field of `ObservedObject`."""
    match item:
        case _Pod(status=PodStatus() as pod):
            created = item.metadata.creation_timestamp
            is_head = (item.metadata.labels or {}).get(NODE_TYPE_LABEL) == "head"
            return {
                "phase": None if pod.phase is None else _intern(pod.phase),
                "ready": pod.is_ready,
                "ended_at": _find_end(item.spec, pod),
                "submitter_end": pod.find_submitter_end(item.metadata.name) if is_head else None,
                "unready_containers": pod.list_unready_containers(),
                "pod_start": None if created is None else pod.times(created.timestamp(), is_head=is_head),
            }
        case _RayObject(status=RayStatus() as ray):
            return {
                "state": ray.any_state,
                "ready": None if kind == "RayCluster" else ray.is_working,
                "desired_workers": ray.desired_worker_replicas,
                "ready_workers": ray.ready_worker_replicas,
                "observed_generation": ray.observed_generation,
            }
        case _Workload(status=WorkloadStatus() as workload):
            return {"state": workload.state}
        case _Job(status=JobStatus() as job):
            return {"submitter_end": job.find_end()}
    return {}


def _list_statements(item: _RayObject | _Pod | _Other, kind: str, writers: tuple[Writer, ...]) -> Iterator[Statement]:
    """Yield an object's statements; during deletion only Terminating and why, since its containers are killed."""
    metadata = item.metadata
    if metadata.deletion_timestamp is not None:
        finalizers = ", ".join(metadata.finalizers or ()) if isinstance(metadata, _Metadata) else ""
        since = to_timestamp(metadata.deletion_timestamp)
        yield Statement(source=StatementSource.FINALIZER, reason="Terminating", message=finalizers, since=since)
        if isinstance(item, _Pod) and item.status:
            yield from map(_share_message, item.status.list_conditions({"DisruptionTarget": "True"}))
        return
    match item:
        case _Pod(status=PodStatus() as pod):
            if item.spec is not None and item.spec.scheduling_gates:
                gates = _intern(", ".join(gate.name for gate in item.spec.scheduling_gates))
                since = to_timestamp(metadata.creation_timestamp)
                yield Statement(source=StatementSource.GATE, reason="SchedulingGated", message=gates, since=since)
            else:
                stated = pod.list_statements(is_operator=kind == OPERATOR_KIND)
                yield from map(_share_message, (*_list_ignoring_scheduler(item, pod), *stated))
        case _RayObject(status=RayStatus() as ray):
            last_write = max((writer.time for writer in writers), default=to_timestamp(metadata.creation_timestamp))
            yield from ray.list_statements(metadata.labels or {}, last_write)
        case _Workload(status=WorkloadStatus() as workload):
            yield from workload.list_statements()
            if item.spec and item.spec.active is False and not workload.get_condition("Finished", "True"):
                yield Statement(source=StatementSource.STATUS, reason="Deactivated", message="spec.active is false")
        case _KubeEvent():
            yield item.as_statement()


def _list_ignoring_scheduler(pod: _Pod, status: PodStatus) -> Iterator[Statement]:
    """Yield the scheduler that a Pod names, if that has neither bound the Pod nor given it a condition."""
    spec = pod.spec or _PodSpec()
    is_untouched = status.phase == "Pending" and not status.conditions and not spec.node_name
    if is_untouched and spec.scheduler_name and spec.scheduler_name != _DEFAULT_SCHEDULER:
        message = cut_message(f"no node is assigned; spec.schedulerName is {spec.scheduler_name}")
        since = to_timestamp(pod.metadata.creation_timestamp)
        yield Statement(source=StatementSource.STATUS, reason="Pending", message=message, since=since)


def _list_spec_statements(item: _RayObject | _Pod | _Other, kind: str, writers: tuple[Writer, ...]) -> list[Statement]:
    if not isinstance(item, _RayObject) or item.spec is None or item.metadata.deletion_timestamp is not None:
        return []
    statements = check_spec(kind, item.metadata.name, item.spec, item.status)
    edits = (writer.time for writer in writers if _OPERATOR_MANAGER not in writer.manager)
    since = max(edits, default=to_timestamp(item.metadata.creation_timestamp))
    return [msgspec.structs.replace(_share_message(statement), since=since) for statement in statements]


def _share_message(statement: Statement) -> Statement:
    """Return the statement with shared strings, since thousands of Pods may have the same message."""
    texts = {name: _intern(getattr(statement, name)) for name in ("reason", "message", "about")}
    return msgspec.structs.replace(statement, **texts)


@lru_cache(maxsize=4096)
def _intern(text: str) -> str:
    """Return a shared copy of a string; Python 3.12 never frees those of `sys.intern`."""
    return text


@lru_cache(maxsize=4096)
def _owner(kind: str, name: str, uid: str, controller: bool) -> OwnerReference:
    """Return a reference that all Pods of a cluster share."""
    return OwnerReference(_intern(kind), name, uid, controller)


def _labels(labels: dict[str, str] | None, kept: frozenset[str] | None) -> Mapping[str, str]:
    if not labels:
        return _NOTHING
    if kept is None:
        return labels
    return {name: _intern(value) for name, value in labels.items() if name in kept}


def _digests(annotations: dict[str, str] | None) -> Mapping[str, str]:
    if not annotations:
        return _NOTHING
    return {
        name: hashlib.blake2b(value.encode("utf-8", "replace"), digest_size=_DIGEST_BYTES).hexdigest()
        for name, value in annotations.items()
    }


def _writers(managed: list[_ManagedFields] | None) -> tuple[Writer, ...]:
    """Return each manager once, with its last write; managers without a time are left out."""
    last: dict[str, float] = {}
    for entry in managed or ():
        time = to_timestamp(entry.time)
        if time is not None:
            last[entry.manager] = max(time, last.get(entry.manager, time))
    return tuple(Writer(_intern(manager), time) for manager, time in last.items())


def _error(body: msgspec.Raw) -> KubeError:
    status = decode_json(body, Status) or Status(message="an invalid error")
    return KubeError(f"the watch has ended: {mask_secrets(status.message) or status.reason}", status=status.code)
