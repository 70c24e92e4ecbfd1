"""The fields that checks read from Kubernetes' own kinds."""

from datetime import datetime
from typing import Final

import msgspec

from advisor.sources.kubernetes.deployment import Metadata, ObjectPart, Pod
from advisor.sources.kubernetes.kinds import Kind

ALL_PODS: Final = Kind(name="Pod", group="", plural="pods")
SERVICES: Final = Kind(name="Service", group="", plural="services")
LEASES: Final = Kind(name="Lease", group="coordination.k8s.io", plural="leases")
STORAGE_CLASSES: Final = Kind(name="StorageClass", group="storage.k8s.io", plural="storageclasses")
CLAIMS: Final = Kind(name="PersistentVolumeClaim", group="", plural="persistentvolumeclaims")
NAMESPACES: Final = Kind(name="Namespace", group="", plural="namespaces", is_metadata_only=True)
_DEFAULT_CLASS: Final = (
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
)


class NamedObject(ObjectPart, frozen=True):
    """Any object, by its metadata."""

    metadata: Metadata = Metadata()

    @property
    def labels(self) -> dict[str, str]:
        """Its labels."""
        return self.metadata.labels or {}

    @property
    def title(self) -> str:
        """Kind, namespace and name; a subclass has the name of its kind."""
        place = f"{self.metadata.namespace}/" if self.metadata.namespace else ""
        return f"{type(self).__name__} {place}{self.metadata.name}"


class ConfigMap(NamedObject, frozen=True):
    """A ConfigMap; only the keys of its data are used."""

    data: dict[str, msgspec.Raw] | None = None

    @property
    def has_dashboard(self) -> bool:
        """Whether it has a file that Grafana's sidecar would load."""
        return any(key.endswith(".json") for key in self.data or ())


class StorageClass(NamedObject, frozen=True):
    """A StorageClass."""

    provisioner: str = ""
    parameters: dict[str, str] | None = None
    mount_options: tuple[str, ...] | None = None

    @property
    def is_default(self) -> bool:
        """Whether claims without a class may get this one."""
        return any((self.metadata.annotations or {}).get(key) == "true" for key in _DEFAULT_CLASS)


class _ClaimSpec(ObjectPart, frozen=True):
    storage_class_name: str | None = None


class Claim(NamedObject, frozen=True):
    """A PersistentVolumeClaim."""

    spec: _ClaimSpec = _ClaimSpec()


class _Statement(ObjectPart, frozen=True):
    """A condition, or the state of a waiting container."""

    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""


class _ContainerState(ObjectPart, frozen=True):
    waiting: _Statement | None = None


class _ContainerStatus(ObjectPart, frozen=True):
    state: _ContainerState = _ContainerState()


class _PodStatus(ObjectPart, frozen=True):
    phase: str = ""
    address: str = msgspec.field(default="", name="podIP")
    conditions: tuple[_Statement, ...] | None = None
    container_statuses: tuple[_ContainerStatus, ...] | None = None
    init_container_statuses: tuple[_ContainerStatus, ...] | None = None


class LivePod(Pod, frozen=True):
    """A Pod with its status."""

    status: _PodStatus = _PodStatus()

    @property
    def is_ready(self) -> bool:
        """Whether it has the condition Ready."""
        return any(condition.type == "Ready" and condition.status == "True" for condition in self._conditions)

    @property
    def has_ended(self) -> bool:
        """Whether it will not run again, as after an eviction."""
        return self.status.phase in ("Succeeded", "Failed")

    @property
    def _conditions(self) -> tuple[_Statement, ...]:
        return self.status.conditions or ()

    def explain_unready(self) -> str:
        """Return why it is not ready, in the words of the kubelet or the scheduler."""
        statuses = (*(self.status.init_container_statuses or ()), *(self.status.container_statuses or ()))
        waits = [status.state.waiting for status in statuses if status.state.waiting is not None]
        unmet = [condition for condition in self._conditions if condition.status == "False"]
        for statement in (*waits, *unmet):
            if statement.reason:
                return ": ".join(filter(None, (statement.reason, statement.message)))
        return f"its phase is {self.status.phase or 'unknown'}"

    def find_port(self, port: int | str | None) -> int | None:
        """Return the number of a port that is given by name or number."""
        if not isinstance(port, str):
            return port
        declared = (item for container in self.all_containers for item in container.ports or ())
        return next((item.container_port for item in declared if item.name == port), None)


class _ServicePort(ObjectPart, frozen=True):
    port: int
    name: str = ""
    target_port: int | str | None = None


class _ServiceSpec(ObjectPart, frozen=True):
    selector: dict[str, str] | None = None
    ports: tuple[_ServicePort, ...] | None = None


class Service(NamedObject, frozen=True):
    """A Service."""

    spec: _ServiceSpec = _ServiceSpec()

    def selects(self, pod: LivePod) -> bool:
        """Return whether it leads to a Pod of its namespace."""
        selector = self.spec.selector or {}
        return bool(selector) and selector.items() <= (pod.metadata.labels or {}).items()


class _LeaseSpec(ObjectPart, frozen=True):
    holder_identity: str | None = None
    renew_time: datetime | None = None
    lease_duration_seconds: int = 0


class Lease(NamedObject, frozen=True):
    """The Lease of a leader election."""

    spec: _LeaseSpec = _LeaseSpec()
