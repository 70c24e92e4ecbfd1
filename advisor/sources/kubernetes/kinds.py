"""The watched kinds, and what is kept of an object: metadata and status, without its spec.

KubeRay's Pods have the label ``ray.io/cluster``, which users cannot override, and its Jobs have
``app.kubernetes.io/created-by``, by which its own cache selects them. Its Services have no label in common, so all are
read, as metadata only, and those without a Ray owner are dropped immediately. Secrets are never read.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import Final

from msgspec import UNSET

from advisor.model.inputs.source_data import ObjectChange, RayDetails, Setup, SubmitterEnd
from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, WORKLOAD_KIND, Statement
from advisor.model.start import PodStart
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.simulator.queueing.object_store import OwnerReference

RAY_GROUP: Final = "ray.io"
KUBERAY_CONTROLLER: Final = "ray.io/kuberay-operator"
"""KubeRay skips objects with any other ``spec.managedBy`` (controllers/ray/utils, ManagedByExternalController)."""
CREATED_BY_KUBERAY: Final = "app.kubernetes.io/created-by=kuberay-operator"
CLUSTER_LABEL: Final = "ray.io/cluster"
GROUP_LABEL: Final = "ray.io/group"
NODE_TYPE_LABEL: Final = "ray.io/node-type"
_KEPT_LABELS: Final = frozenset({CLUSTER_LABEL, GROUP_LABEL, NODE_TYPE_LABEL})

_JSON: Final = "application/json"
_AS: Final = "application/json;as={};g=meta.k8s.io;v=v1"


@dataclass(frozen=True, slots=True, kw_only=True)
class Kind:
    """One kind of object."""

    name: str
    group: str
    version: str = "v1"
    plural: str
    selector: str = ""
    field_selector: str = ""
    is_metadata_only: bool = False  # without spec and status
    # Keeps labels, annotations and writers, since events are filtered by them; other kinds keep _KEPT_LABELS.
    is_ray: bool = False
    needs_ray_owner: bool = False  # drops objects without an owner of a Ray kind

    @property
    def kept_labels(self) -> frozenset[str] | None:
        """Labels that are kept; None keeps all."""
        return None if self.is_ray else _KEPT_LABELS

    def select(self, labels: str) -> "Kind":
        """Return the kind with another label selector."""
        return replace(self, selector=labels)

    def path(self, namespace: str = "", name: str = "") -> str:
        """Return the path of all objects, of those in one namespace, or of one object."""
        group = f"apis/{self.group}" if self.group else "api"
        scope = f"/namespaces/{namespace}" if namespace else ""
        return f"/{group}/{self.version}{scope}/{self.plural}{f'/{name}' if name else ''}"

    def accept(self, *, is_list: bool) -> str:
        """Return the Accept header for a list, or for a watch or object."""
        if not self.is_metadata_only:
            return _JSON
        return _AS.format("PartialObjectMetadataList" if is_list else "PartialObjectMetadata")


@dataclass(frozen=True, slots=True)
class Selection:
    """The objects of a kind in one namespace, or in all."""

    kind: Kind
    namespace: str = ""


PODS: Final = Kind(name="Pod", group="", plural="pods", selector=CLUSTER_LABEL)

KINDS: Final[Mapping[str, Kind]] = MappingProxyType(
    {
        kind.name: kind
        for kind in (
            Kind(name="RayCluster", group=RAY_GROUP, plural="rayclusters", is_ray=True),
            Kind(name="RayJob", group=RAY_GROUP, plural="rayjobs", is_ray=True),
            Kind(name="RayService", group=RAY_GROUP, plural="rayservices", is_ray=True),
            PODS,
            Kind(name="Service", group="", plural="services", is_metadata_only=True, needs_ray_owner=True),
            Kind(name="Job", group="batch", plural="jobs", selector=CREATED_BY_KUBERAY),
        )
    }
)
"""All watched kinds by name."""

PULL_EVENTS: Final = Kind(name="Event", group="", plural="events", field_selector="reason=Pulling")
_ROUTINE_EVENTS: Final = (
    *("Scheduled", "Pulling", "Pulled", "Created", "Started", "AddedInterface", "SuccessfulCreate", "SuccessfulDelete"),
    *("CreatedHeadPod", "CreatedWorkerPod", "CreatedService", "Completed", "SawCompletedJob", "ScalingReplicaSet"),
)
"""Reasons of most Events in a cluster; the objects themselves show these steps."""
WARNING_EVENTS: Final = Kind(
    name="Event", group="", plural="events", field_selector=",".join(f"reason!={name}" for name in _ROUTINE_EVENTS)
)
"""Warnings, and the Normal Events that may state a cause, such as a node autoscaler's."""
WORKLOADS: Final = tuple(
    Kind(name=WORKLOAD_KIND, group="kueue.x-k8s.io", version=version, plural="workloads", needs_ray_owner=True)
    for version in ("v1beta2", "v1beta1")
)
"""Kueue's Workloads, in each version that it may serve; the newest first."""
OPERATOR_PODS: Final = Kind(name=OPERATOR_KIND, group="", plural="pods")
DEPLOYMENTS: Final = Kind(name="Deployment", group="apps", plural="deployments")
CONFIG_MAPS: Final = Kind(name="ConfigMap", group="", plural="configmaps")


def select_submitters(job: str = "") -> Kind:
    """Return the Pods of one Job, or of all; a submitter Job has its RayJob's name."""
    return PODS.select(f"job-name={job}" if job else "job-name")


_NOTHING: Mapping[str, str] = MappingProxyType({})


@dataclass(frozen=True, slots=True)
class Writer:
    """A field manager of an object, and the Unix time of its last write."""

    manager: str
    time: float


def list_last_managers(writers: tuple[Writer, ...]) -> list[str]:
    """Return the managers that may have made the last write, since their times are whole seconds."""
    newest = max((writer.time for writer in writers), default=None)
    return [writer.manager for writer in writers if writer.time == newest]


@dataclass(frozen=True, slots=True, kw_only=True)
class OperatorProcess:
    """Where the operator listens in one of its Pods, and what it runs with."""

    address: str  # the Pod's IP address; "" until it has one
    metrics_port: int | None  # None unless its arguments or the names of its ports say so
    setup: Setup
    limits: Mapping[str, float]  # cpu in cores, memory in bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class ObservedObject:
    """One version of an object; implements `queueing.object_store.ObjectMeta`."""

    kind: str
    namespace: str
    name: str
    uid: str = ""
    resource_version: int = 0
    generation: int = 0
    labels: Mapping[str, str] = field(default_factory=lambda: _NOTHING)
    annotations: Mapping[str, str] = field(default_factory=lambda: _NOTHING)  # digests, since only changes matter
    owners: tuple[OwnerReference, ...] = ()
    created: float | None = None  # Unix time
    deleting_since: float | None = None  # Unix time
    writers: tuple[Writer, ...] = ()  # for Ray kinds only
    managed_by: str | None = None  # a Ray kind's spec.managedBy
    phase: str | None = None
    ready: bool | None = None  # of a RayJob: whether Ray has its job; of a RayService: whether it serves
    state: str | None = None  # a Ray kind's state, jobDeploymentStatus or serviceStatus
    desired_workers: int | None = None
    ready_workers: int | None = None
    observed_generation: int | None = None
    pod_start: PodStart | None = None
    ended_at: float | None = None  # as in `ObjectChange`
    submitter_end: SubmitterEnd | None = None  # likewise
    unready_containers: tuple[str, ...] | None = None  # likewise
    statements: tuple[Statement, ...] = ()
    details: RayDetails | None = None  # for Ray kinds and Workloads
    process: OperatorProcess | None = None  # for the operator's Pods

    @property
    def key(self) -> str:
        """``namespace/name``."""
        return f"{self.namespace}/{self.name}"

    @property
    def node_type(self) -> str | None:
        """The role of a RayCluster's Pod: head or worker."""
        return self.labels.get(NODE_TYPE_LABEL)

    @property
    def job(self) -> str | None:
        """The name of the Job that owns it."""
        return next((owner.name for owner in self.owners if owner.kind == "Job"), None)


def get_cluster_key(one: ObservedObject) -> str | None:
    """Return the key of the RayCluster that an object's label names."""
    name = one.labels.get(CLUSTER_LABEL)
    return f"{one.namespace}/{name}" if name else None


def get_parent_key(one: ObservedObject) -> str | None:
    """Return the key of a RayCluster's controlling owner, or of another object's RayCluster."""
    if one.kind != "RayCluster":
        return get_cluster_key(one)
    return next((f"{one.namespace}/{owner.name}" for owner in one.owners if owner.controller), None)


StartLookup = Callable[[ObservedObject], PodStart | None]
"""Returns the times of a Pod's start, more precise than those in its status."""


def as_object_change(
    time: float,
    change: Change[ObservedObject],
    get_start: StartLookup | None = None,
    get_events: Callable[[ObservedObject], tuple[Statement, ...]] | None = None,
) -> ObjectChange | None:
    """Convert a change to a line of a recording, None without an object."""
    obj = change.new or change.old
    if obj is None:
        return None
    is_pod = obj.kind == PODS.name
    # The Events of a ready Pod are about its past.
    events = () if get_events is None or (is_pod and obj.ready) else get_events(obj)
    return ObjectChange(
        t=round(time, 3),
        event=_event(change),
        kind=obj.kind,
        namespace=obj.namespace,
        name=obj.name,
        state=obj.state,
        desired=obj.desired_workers,
        ready_workers=obj.ready_workers,
        generation=obj.generation or None,
        observed=obj.observed_generation,
        phase=obj.phase,
        ready=obj.ready,
        cluster=obj.labels.get(CLUSTER_LABEL) if is_pod else None,
        node_type=obj.node_type if is_pod else None,
        pod_start=obj.pod_start if get_start is None else get_start(obj),
        created_at=obj.created,
        owner=None if is_pod else _find_ray_owner(obj),
        statements=(*obj.statements, *events),
        details=obj.details or UNSET,
        group=obj.labels.get(GROUP_LABEL, UNSET) if is_pod else UNSET,
        ended_at=obj.ended_at or UNSET,
        submitter_end=obj.submitter_end or UNSET,
        unready_containers=UNSET if obj.unready_containers is None else obj.unready_containers,
    )


def _find_ray_owner(obj: ObservedObject) -> str | None:
    return next((f"{owner.kind}/{owner.name}" for owner in obj.owners if owner.kind in RAY_KINDS), None)


def _event(change: Change[ObservedObject]) -> str:
    if change.type is ChangeType.CREATE:
        return "EXISTING" if change.is_initial_list else "ADDED"
    return "DELETED" if change.type is ChangeType.DELETE else "MODIFIED"
