"""The fields that are read from a Deployment, and expansion of variables in its arguments."""

import re
from collections.abc import Mapping
from functools import partial
from typing import Final

import msgspec

from advisor.delay.steps.behaviour import SWITCHES
from advisor.knowledge.managers import find_manager
from advisor.knowledge.probes import DEFAULT_TIMEOUT_SECONDS
from advisor.manifests.inject.options import SIDECAR_NAME
from advisor.manifests.quantity import parse_kubernetes_quantity
from advisor.model.inputs.placement import Installer, Manager
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import CONFIG_MAPS, Selection
from advisor.sources.text.json_text import decode_json

_VARIABLE: Final = re.compile(r"\$\(([^()]+)\)")
_REQUIREMENTS: Final = {"In": "{} in ({})", "NotIn": "{} notin ({})", "Exists": "{}", "DoesNotExist": "!{}"}
_CONFIG_TIMEOUT_SECONDS: Final = 5.0
_PORT: Final = re.compile(r".*:(\d+)")
_METRICS_PORT_NAMES: Final = ("metrics", "http-metrics", "http-prom", "monitoring")


class ObjectPart(msgspec.Struct, rename="camel", frozen=True):
    """A part of a Kubernetes object."""


class _OwnerReference(ObjectPart, frozen=True):
    api_version: str = ""
    controller: bool | None = None


class Metadata(ObjectPart, frozen=True):
    """The metadata of any object."""

    name: str = ""
    namespace: str = ""
    labels: dict[str, str] | None = None
    annotations: dict[str, str] | None = None
    owner_references: tuple[_OwnerReference, ...] | None = None


class _Port(ObjectPart, frozen=True):
    container_port: int
    name: str = ""


class _VolumeMount(ObjectPart, frozen=True):
    name: str
    mount_path: str
    sub_path: str | None = None


class _Resources(ObjectPart, frozen=True):
    limits: dict[str, str | float] | None = None


class _Reference(ObjectPart, frozen=True):
    name: str = ""
    key: str = ""
    field_path: str = ""


class _ValueSource(ObjectPart, frozen=True):
    field_ref: _Reference = _Reference()
    config_map_key_ref: _Reference | None = None


class _Variable(ObjectPart, frozen=True):
    name: str
    value: str = ""
    value_from: _ValueSource | None = None


class _VariableSource(ObjectPart, frozen=True):
    prefix: str = ""
    config_map_ref: _Reference | None = None


class _HttpGet(ObjectPart, frozen=True):
    path: str = "/"


class _Probe(ObjectPart, frozen=True):
    http_get: _HttpGet = _HttpGet()
    timeout_seconds: float = 0.0


class Container(ObjectPart, frozen=True):
    """A container of a Pod template."""

    name: str = ""
    image: str = ""
    command: tuple[str, ...] | None = None
    args: tuple[str, ...] | None = None
    env: tuple[_Variable, ...] | None = None
    env_from: tuple[_VariableSource, ...] | None = None
    ports: tuple[_Port, ...] | None = None
    resources: _Resources = _Resources()
    volume_mounts: tuple[_VolumeMount, ...] | None = None
    liveness_probe: _Probe | None = None

    @property
    def metrics_probe_seconds(self) -> float:
        """The timeout of its liveness probe if that reads /metrics, and otherwise 0."""
        probe = self.liveness_probe
        if probe is None or probe.http_get.path.partition("?")[0].strip("/") != "metrics":
            return 0.0
        return probe.timeout_seconds or DEFAULT_TIMEOUT_SECONDS

    @property
    def image_tag(self) -> str:
        """The tag of its image; "" without one."""
        return self.image.partition("@")[0].rpartition("/")[2].partition(":")[2]

    def parse_limits(self) -> dict[str, float]:
        """Return those of its limits that are set: cpu in cores, and memory in bytes."""
        limits = self.resources.limits or {}
        parsed = {name: parse_kubernetes_quantity(limits.get(name)) for name in ("cpu", "memory")}
        return {name: value for name, value in parsed.items() if value is not None}

    def read_switches(self) -> dict[str, bool]:
        """Return KubeRay's environment variables that decide a step, without those that come from another object."""
        switches = {} if self.env_from else dict(SWITCHES)
        for variable in self.env or ():
            if variable.value_from is not None or _VARIABLE.search(variable.value):
                switches.pop(variable.name, None)
            elif variable.name in SWITCHES:
                default = SWITCHES[variable.name]
                switches[variable.name] = {"true": True, "false": False}.get(variable.value.lower(), default)
        return switches

    def find_metrics_port(self, address: str) -> int | None:
        """Return the port of ``/metrics``: that of the address, else that of its port for it, else None."""
        match = _PORT.fullmatch(address)
        if match is not None:
            return int(match[1])
        named = {port.name: port.container_port for port in self.ports or ()}
        return next((named[name] for name in _METRICS_PORT_NAMES if name in named), None)


class _KeyToPath(ObjectPart, frozen=True):
    key: str
    path: str


class _ConfigMapVolume(ObjectPart, frozen=True):
    name: str = ""
    items: tuple[_KeyToPath, ...] | None = None


class _ClaimVolume(ObjectPart, frozen=True):
    claim_name: str = ""


class _Volume(ObjectPart, frozen=True):
    name: str
    config_map: _ConfigMapVolume | None = None
    persistent_volume_claim: _ClaimVolume | None = None


class _PodSpec(ObjectPart, frozen=True):
    containers: tuple[Container, ...] = ()
    init_containers: tuple[Container, ...] | None = None
    volumes: tuple[_Volume, ...] | None = None
    node_name: str = ""


class Pod(ObjectPart, frozen=True):
    """A Pod or a Pod template."""

    metadata: Metadata = Metadata()
    spec: _PodSpec = _PodSpec()

    @property
    def all_containers(self) -> tuple[Container, ...]:
        """Its containers, then its init containers, among which native sidecars are."""
        return (*self.spec.containers, *(self.spec.init_containers or ()))

    @property
    def has_sidecar(self) -> bool:
        """Whether the advisor's sidecar is injected."""
        return any(container.name == SIDECAR_NAME for container in self.all_containers)


class _Requirement(ObjectPart, frozen=True):
    key: str
    operator: str
    values: tuple[str, ...] | None = None

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether labels meet it; NotIn also holds without the label (apimachinery, pkg/labels/selector.go)."""
        if self.operator in ("Exists", "DoesNotExist"):
            return (self.key in labels) == (self.operator == "Exists")
        return (labels.get(self.key) in (self.values or ())) == (self.operator == "In")


class Selector(ObjectPart, frozen=True):
    """A label selector; an empty one matches everything."""

    match_labels: dict[str, str] | None = None
    match_expressions: tuple[_Requirement, ...] | None = None

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether it selects an object with these labels."""
        has_labels = (self.match_labels or {}).items() <= labels.items()
        return has_labels and all(term.matches(labels) for term in self.match_expressions or ())

    def can_match(self, known_labels: Mapping[str, str]) -> bool:
        """Return whether it can select an object that has these labels, and perhaps others."""
        has_labels = all(known_labels.get(key, value) == value for key, value in (self.match_labels or {}).items())
        decidable = (term for term in self.match_expressions or () if term.key in known_labels)
        return has_labels and all(term.matches(known_labels) for term in decidable)

    @property
    def keys(self) -> set[str]:
        """The labels that it looks at."""
        return {*(self.match_labels or ()), *(term.key for term in self.match_expressions or ())}

    def format(self) -> str:
        """Return the selector as a list request takes it."""
        terms = [f"{key}={value}" for key, value in (self.match_labels or {}).items()]
        terms += [
            _REQUIREMENTS.get(term.operator, "{}").format(term.key, ",".join(term.values or ()))
            for term in self.match_expressions or ()
        ]
        return ",".join(terms)


class _DeploymentSpec(ObjectPart, frozen=True):
    replicas: int = 1
    selector: Selector = Selector()
    template: Pod = Pod()


class _Condition(ObjectPart, frozen=True):
    type: str = ""
    message: str = ""


class _DeploymentStatus(ObjectPart, frozen=True):
    conditions: tuple[_Condition, ...] | None = None


class Deployment(ObjectPart, frozen=True):
    """A Deployment."""

    metadata: Metadata = Metadata()
    spec: _DeploymentSpec = _DeploymentSpec()
    status: _DeploymentStatus = _DeploymentStatus()

    @property
    def title(self) -> str:
        """Namespace and name."""
        return f"{self.metadata.namespace}/{self.metadata.name}"

    @property
    def installer(self) -> Installer:
        """The tool that installed it, by its labels; a chart's labels remain if Argo CD or Flux renders it."""
        labels = self.metadata.labels or {}
        manager = labels.get("app.kubernetes.io/managed-by", "")
        if manager == "Helm" or "helm.sh/chart" in labels:
            return "helm"
        is_kustomized = manager.startswith("kustomize") or "kustomize.toolkit.fluxcd.io/name" in labels
        return "kustomize" if is_kustomized else "manifests"

    @property
    def manager(self) -> Manager | None:
        """The controller that owns it, and may undo changes of it."""
        controllers = [owner.api_version for owner in self.metadata.owner_references or () if owner.controller]
        return find_manager(controllers, self.metadata.annotations or {})

    @property
    def replica_failure(self) -> str:
        """Why Pods cannot be created, or ""."""
        conditions = self.status.conditions or ()
        return next((condition.message for condition in conditions if condition.type == "ReplicaFailure"), "")


class _ConfigMap(ObjectPart, frozen=True):
    data: dict[str, str] | None = None


def read_config_map(client: KubeClient, namespace: str, name: str) -> dict[str, str]:
    """Return the data of a ConfigMap, or raise a KubeError."""
    selection, decode = Selection(CONFIG_MAPS, namespace), partial(decode_json, schema=_ConfigMap)
    return client.get(selection, name, decode, timeout_seconds=_CONFIG_TIMEOUT_SECONDS).data or {}


def expand_variables(client: KubeClient, namespace: str, container: Container, text: str) -> str:
    """Replace each ``$(NAME)`` as the kubelet does; unreadable ones, such as a Secret's, are left unchanged."""

    def expand(text: str, variables: tuple[_Variable, ...]) -> str:
        return _VARIABLE.sub(lambda match: match[0] if (value := look_up(match[1], variables)) is None else value, text)

    def look_up(name: str, variables: tuple[_Variable, ...]) -> str | None:
        for index, variable in reversed(list(enumerate(variables))):
            if variable.name != name:
                continue
            if variable.value_from is None:
                # A value may refer to the variables before it.
                return expand(variable.value, variables[:index])
            if (reference := variable.value_from.config_map_key_ref) is not None:
                return read_value(reference.name, reference.key)
            return namespace if variable.value_from.field_ref.field_path == "metadata.namespace" else None
        values = (
            read_value(source.config_map_ref.name, name.removeprefix(source.prefix))
            for source in reversed(container.env_from or ())
            if source.config_map_ref is not None and name.startswith(source.prefix)
        )
        return next((value for value in values if value is not None), None)

    def read_value(config_map: str, key: str) -> str | None:
        try:
            return read_config_map(client, namespace, config_map).get(key)
        except KubeError:
            return None

    return expand(text, container.env or ())
