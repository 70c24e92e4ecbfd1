"""Finds the installed operators of a cluster, with the settings that they run with."""

import posixpath
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from http import HTTPStatus
from typing import Final

import msgspec
import yaml

from advisor.errors import NothingToAnalyseError, UnknownNameError
from advisor.knowledge.command_line import flag_values
from advisor.knowledge.defaults import METRICS_PORT, OPERATOR_IMAGE
from advisor.knowledge.profile import Profile, matches_pattern
from advisor.knowledge.profiles import KUBERAY, PROFILES
from advisor.manifests.inject.operator import Mount, find_mount
from advisor.model.inputs.source_data import ReadNote, Setup
from advisor.model.setting_table import FLAG_SETTINGS, SETTINGS
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import describe_failure, format_rule, is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.deployment import Container, Deployment, expand_variables, read_config_map
from advisor.sources.kubernetes.kinds import CONFIG_MAPS, DEPLOYMENTS, KINDS, Selection
from advisor.sources.kubernetes.pod_log import OPERATOR_SELECTORS
from advisor.sources.text.json_text import decode_json

_decode_deployment: Final = partial(decode_json, schema=Deployment)
_USED_FLAGS: Final = ("config", "watch-namespace", "metrics-addr", "metrics-bind-address")
_VERSION_LABEL: Final = "app.kubernetes.io/version"
_USUAL_NAMESPACES: Final = ("ray-system", "kuberay", "kuberay-system", "kuberay-operator", "default")
_VENDOR: Final = (
    "a cloud provider runs the operator (GKE's Ray operator add-on does: "
    "cloud.google.com/kubernetes-engine/docs/add-on/ray-on-gke). Settings of an "
    "operator that a provider runs cannot be changed: use fewer, larger clusters, and let Kueue admit jobs at a pace "
    "that it can follow. The advisor's chart still measures its delay: `kuberay-advisor docs install a-hidden-operator`"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class InstalledOperator:
    """An operator's Deployment and settings."""

    namespace: str
    name: str  # of its Deployment
    profile: Profile
    container: str
    pod_selector: str
    metrics_port: int
    setup: Setup
    metrics_port_name: str = ""
    limits: dict[str, float] = field(default_factory=dict)  # cpu in cores, memory in bytes
    watched_namespaces: tuple[str, ...] = ()  # empty for all
    replica_failure: str = ""  # why the Deployment cannot create Pods, in its own words
    notes: tuple[ReadNote, ...] = ()  # settings that could not be read


@dataclass(frozen=True, slots=True)
class _Candidate:
    deployment: Deployment
    profile: Profile
    container: Container


def find_operator(
    reader: KubeClient,
    *,
    profile: Profile | None = None,
    namespace: str = "",
    own_namespace: str = "",
    name: str = "",
) -> InstalledOperator:
    """Find one operator, KubeRay's without a profile, and read its settings.

    ``own_namespace`` and the usual ones are searched if the user may not read all. Without the ``name`` of its
    Deployment it is found by labels, container and image.

    Raises NothingToAnalyseError if there is none or it is scaled to zero, and UnknownNameError if there are several.
    """
    wanted = profile or KUBERAY
    # Labels find the usual installations without reading every Deployment of a large cluster.
    selectors = (*(OPERATOR_SELECTORS if wanted.is_kuberay and not name else ()), "")
    deployments, searched = _list_deployments(reader, selectors, namespace, own_namespace)
    candidates = [match for deployment in deployments if (match := _recognise(deployment, (wanted,), name))]
    if not candidates:
        raise _make_not_found_error(reader, deployments, wanted, searched, name)
    if len(candidates) > 1:
        raise UnknownNameError(
            f"there are {len(candidates)} operators: {', '.join(operator.deployment.title for operator in candidates)}",
            where="cluster",
            hint="choose one with --namespace, or --operator NAME for its Deployment",
        )
    deployment = candidates[0].deployment
    if deployment.spec.replicas == 0:
        raise NothingToAnalyseError(
            "the operator is scaled to zero, so nothing is reconciled",
            where=deployment.title,
            hint=f"kubectl -n {deployment.metadata.namespace} scale deployment {deployment.metadata.name} --replicas=1",
        )
    return _read_operator(reader, candidates[0])


def _list_deployments(
    reader: KubeClient, selectors: Sequence[str], namespace: str, own_namespace: str
) -> tuple[list[Deployment], list[str]]:
    """Return the Deployments of the first selector that has any, and the namespaces searched (none for all)."""
    deployments: list[Deployment] = []
    try:
        for selector in selectors:
            selection = Selection(DEPLOYMENTS.select(selector), namespace)
            if deployments := list(reader.list_objects(selection, _decode_deployment)):
                break
    except KubeError as error:
        if not is_forbidden(error):
            raise
        names = () if namespace else dict.fromkeys(filter(None, (own_namespace, *_USUAL_NAMESPACES)))
        with ThreadPoolExecutor(len(_USUAL_NAMESPACES) + 1) as pool:
            lists = {name: pool.submit(_list_deployments, reader, selectors, name, "") for name in names}
        readable = {
            name: done.result()[0] for name, done in lists.items() if not isinstance(done.exception(), KubeError)
        }
        if not readable:
            hint = f"name the operator's namespace with --namespace; this rule allows it: {format_rule(DEPLOYMENTS)}"
            raise KubeError(error.message, where=error.where, hint=hint, status=error.status) from error
        return [deployment for listed in readable.values() for deployment in listed], list(readable)
    return deployments, [namespace] if namespace else []


def _recognise(deployment: Deployment, profiles: Sequence[Profile], name: str) -> _Candidate | None:
    """Return the operator that a Deployment runs, None for anything else."""
    if name and deployment.metadata.name != name:
        return None
    containers = deployment.spec.template.spec.containers
    labels = (deployment.metadata.labels or {}).items()
    for profile in profiles:
        container = next((container for container in containers if _is_operator(deployment, container, profile)), None)
        is_labelled = profile.is_kuberay and any(f"{key}={value}" in OPERATOR_SELECTORS for key, value in labels)
        if container is None and (name or is_labelled) and containers:
            container = containers[0]
        if container is not None:
            return _Candidate(deployment, profile, container)
    return None


def _is_operator(deployment: Deployment, container: Container, profile: Profile) -> bool:
    if container.name == profile.container:
        return True
    if profile.is_kuberay:
        return OPERATOR_IMAGE.fullmatch(container.image) is not None
    # Charts and Kubebuilder name a Deployment after its project.
    if deployment.metadata.name.removesuffix("-manager").removesuffix("-controller") in profile.recognised_by.operators:
        return container.name != "kube-rbac-proxy"
    signs = profile.recognised_by.labels
    names = {"container": container.name, "pod": f"{deployment.metadata.name}-"}
    return any(matches_pattern(pattern, text) for label, text in names.items() for pattern in signs.get(label, ()))


def _make_not_found_error(
    reader: KubeClient, deployments: Sequence[Deployment], profile: Profile, searched: Sequence[str], name: str
) -> NothingToAnalyseError:
    where = f"namespace{'s' if searched[1:] else ''} {', '.join(searched)}" if searched else "cluster"
    if name:
        known = ", ".join(deployment.title for deployment in deployments[:10]) or "none"
        return NothingToAnalyseError(f"there is no Deployment {name}", where=where, hint=f"there are: {known}")
    others = [match for deployment in deployments if (match := _recognise(deployment, PROFILES, ""))]
    if profile.is_kuberay and any(_has_served_clusters(reader, namespace) for namespace in searched or [""]):
        hint = f"name its namespace with --namespace. If there is none, {_VENDOR}" if searched else _VENDOR
        return NothingToAnalyseError(
            "RayClusters are served here, but no Deployment of an operator can be seen", where=where, hint=hint
        )
    hint = "name its namespace with --namespace, or its Deployment with --operator"
    if others:
        first = others[0]
        hint += f"; for {first.deployment.title}, which is {first.profile.title}, add --profile {first.profile.name}"
    return NothingToAnalyseError(f"no Deployment of {profile.title} is found", where=where, hint=hint)


def _has_served_clusters(reader: KubeClient, namespace: str) -> bool:
    """Return whether some operator has written the status of a RayCluster."""

    class Cluster(msgspec.Struct):
        status: dict[str, msgspec.Raw] | None = None

    clusters = reader.list_objects(Selection(KINDS["RayCluster"], namespace), partial(decode_json, schema=Cluster))
    try:
        return any(cluster.status for cluster in clusters)
    except KubeError:
        return False


def read_again(reader: KubeClient, operator: InstalledOperator) -> InstalledOperator:
    """Return an operator's present settings, or the known ones if they cannot be read."""
    try:
        deployment = reader.get(Selection(DEPLOYMENTS, operator.namespace), operator.name, _decode_deployment)
    except KubeError:
        return operator
    candidate = _recognise(deployment, (operator.profile,), operator.name)
    return operator if candidate is None else _read_operator(reader, candidate)


def _read_operator(reader: KubeClient, candidate: _Candidate) -> InstalledOperator:
    deployment, container = candidate.deployment, candidate.container
    namespace, args = deployment.metadata.namespace, (*(container.command or ()), *(container.args or ()))
    written = flag_values((*(container.command or ())[1:], *(container.args or ())))
    flags = {
        name: expand_variables(reader, namespace, container, value)
        for name, value in written.items()
        if name in _USED_FLAGS
    }
    notes, configuration = [], None
    if (path := flags.get("config")) is not None:
        try:
            configuration = _read_configuration(reader, candidate, path)
        except KubeError as error:
            message = describe_failure(error, format_rule(CONFIG_MAPS, "get"))
            notes.append(ReadNote(where=f"the configuration file {path}", message=message))
    known = configuration or {}
    # KubeRay, ray-operator/main.go: with a configuration file the flag does not count.
    watched = str((flags.get("watch-namespace") if path is None else known.get("watchNamespace")) or "")
    if "$(" in watched:
        message = "its value is not known, so the objects of all namespaces are taken for this operator's"
        notes.append(ReadNote(where="--watch-namespace", message=message))
        watched = ""
    elif watched:
        message = f"the operator ignores Ray objects outside of {watched}, and they were not read"
        notes.append(ReadNote(where="--watch-namespace", message=message))
    address = known.get("metricsAddr") or flags.get("metrics-addr") or flags.get("metrics-bind-address")
    port = container.find_metrics_port(str(address or "")) or METRICS_PORT
    return InstalledOperator(
        namespace=namespace,
        name=deployment.metadata.name,
        profile=candidate.profile,
        container=container.name,
        pod_selector=deployment.spec.selector.format(),
        metrics_port=port,
        metrics_port_name=next((named.name for named in container.ports or () if named.container_port == port), ""),
        setup=Setup(
            version=_find_version(candidate),
            args=args,
            profile=candidate.profile.name,
            configuration=None if configuration is None else _select_numbers(configuration),
            namespace=namespace,
            deployment=deployment.metadata.name,
            container=container.name,
            installer=deployment.installer,
            manager=deployment.manager,
            container_index=deployment.spec.template.spec.containers.index(container),
            command_length=len(container.command or ()),
            has_sidecar=deployment.spec.template.has_sidecar or None,
            switches=container.read_switches(),
            metrics_probe_seconds=container.metrics_probe_seconds,
        ),
        limits=container.parse_limits(),
        watched_namespaces=tuple(dict.fromkeys(filter(None, watched.split(",")))),
        replica_failure=deployment.replica_failure,
        notes=tuple(notes),
    )


def _find_version(candidate: _Candidate) -> str | None:
    labels = candidate.deployment.metadata.labels or {}
    return candidate.container.image_tag or labels.get(_VERSION_LABEL)


def _select_numbers(configuration: dict[str, object]) -> dict[str, float]:
    fields = [SETTINGS[name].configuration_field for name in FLAG_SETTINGS]
    return {name: float(value) for name in fields if isinstance(value := configuration.get(name), int | float)}


def _read_configuration(reader: KubeClient, candidate: _Candidate, path: str) -> dict[str, object]:
    """Read the file that ``--config`` names from its ConfigMap."""
    mounts = tuple(Mount(item.name, item.mount_path, item.sub_path) for item in candidate.container.volume_mounts or ())
    mount = find_mount(path, mounts)
    volumes = {volume.name: volume.config_map for volume in candidate.deployment.spec.template.spec.volumes or ()}
    volume = None if mount is None else volumes.get(mount.volume)
    if mount is None or volume is None:
        raise KubeError("it is in no ConfigMap, so its values are not known", status=HTTPStatus.NOT_FOUND)
    inside = mount.sub_path or posixpath.relpath(posixpath.normpath(path), mount.path)
    key = next((item.key for item in volume.items or () if posixpath.normpath(item.path) == inside), inside)
    text = read_config_map(reader, candidate.deployment.metadata.namespace, volume.name).get(key, "")
    try:
        content = yaml.safe_load(text)
    except yaml.YAMLError as error:
        raise KubeError(f"no YAML: {error}", status=HTTPStatus.NOT_FOUND) from error
    return content if isinstance(content, dict) else {}
