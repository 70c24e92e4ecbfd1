"""Follows the operator's container through local bases, components, charts and patches, in kustomize's order."""

import posixpath
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from advisor.errors import InputFormatError, InputNotFoundError, SettingsError
from advisor.knowledge.charts import CHART
from advisor.knowledge.defaults import CONTAINER_NAME, OPERATOR_IMAGE
from advisor.knowledge.versions import KubeRayVersion, latest
from advisor.manifests.settings.files import Files, resolve_path
from advisor.manifests.settings.helm.chart_folder import read_chart_folder
from advisor.manifests.settings.helm.gitops import list_releases
from advisor.manifests.settings.helm.release import ChartSource, Release, YamlLayer
from advisor.manifests.settings.manifests import (
    CONTAINERS,
    find_container,
    list_command_flags,
    list_objects,
)
from advisor.manifests.settings.request import Pin, make_image_pin, make_pin
from advisor.manifests.settings.yaml_file import Place, YamlFile
from advisor.model.setting_table import RESOURCE_LIMITS, SETTINGS

KUSTOMIZATION_NAMES: Final = ("kustomization.yaml", "kustomization.yml", "Kustomization")
_POINTER: Final = "/" + "/".join(CONTAINERS)
_SELECTORS: Final = ("label", "annotation")
_REQUIREMENT: Final = re.compile(r"(!?)\s*([\w./-]+)\s*(?:(!=|==?|notin\b|in\b)\s*(\([^)]*\)|[\w.-]*))?")
_USUAL_LABELS: Final = dict.fromkeys(("app.kubernetes.io/name", "app.kubernetes.io/component"), CONTAINER_NAME)
"""Labels of the Deployment from KubeRay's chart or remote base; patches may select it by them."""
_REVISION: Final = re.compile(r"(?:[?&](?:ref|version)=(?:refs/tags/|ray-operator/)?|/kuberay/(?=v\d))([^&/]+)")
_WITHOUT_OPERATOR: Final = re.compile(r"/(?:config/(?:crd|rbac|samples|prometheus|grafana)|cluster-scope-resources)\b")
_BEFORE_CONTAINER_NAME: Final = re.compile(r"(?:release-)?v?0\.[0-2]\b")
"""Releases whose container is ray-manager (ray-operator/config/manager/manager.yaml)."""
_MAX_DEPTH: Final = 30


def open_file_or_kustomization(path: str, files: Files) -> YamlFile | None:
    """Return a file, or the kustomization in a folder."""
    paths = (path, *(posixpath.join(path, name) for name in KUSTOMIZATION_NAMES))
    return next(filter(None, map(files.open_yaml, paths)), None)


def is_kustomization(file: YamlFile) -> bool:
    """Whether a file is a kustomization, by its name or its API group."""
    version = str(file.root.get("apiVersion"))
    return posixpath.basename(file.name) in KUSTOMIZATION_NAMES or version.startswith("kustomize.config.k8s.io/")


@dataclass(slots=True)
class BuiltOperator:
    """The operator's container as kustomize builds it, with the place that each value comes from."""

    files: Files
    deployment: Place | None = None  # None if it comes from a chart or a remote base
    remote_base: Place | None = None
    base_version: KubeRayVersion | None = None  # None if the remote base is no known release of KubeRay
    names: list[str] = field(default_factory=lambda: [CONTAINER_NAME])  # of the Deployment, the original one first
    metadata: dict[str, dict[str, str]] = field(
        default_factory=lambda: {"labels": dict(_USUAL_LABELS), "annotations": {}}
    )
    container: str = CONTAINER_NAME
    containers: list[str] = field(default_factory=lambda: [CONTAINER_NAME])
    command: list[Place] = field(default_factory=list)
    args: list[Place] = field(default_factory=list)
    args_list: Place | None = None  # the last list that set all arguments
    limits: dict[str, Place | None] = field(default_factory=dict)  # None if a patch removes it
    release: Release | None = None  # if it comes from a chart
    pin: Pin | None = None  # of its image or its remote base
    release_file: str = ""  # a resource that installs the chart, such as a HelmRelease
    own_files: set[YamlFile] = field(default_factory=set)  # those of the kustomization that was read last

    @property
    def pointer(self) -> str:
        """The container's path in a JSON patch."""
        return f"{_POINTER}/{self.containers.index(self.container)}"

    def read(self, file: YamlFile, depth: int = 0) -> None:
        """Follow a kustomization."""
        if depth > _MAX_DEPTH:
            raise InputFormatError("the kustomization includes itself", where=file.name)
        root = file.root
        was_found = bool(self.deployment or self.release)
        for entry in (item for key in ("resources", "bases", "components") for item in root.list_items(key)):
            self._read_resource(entry, depth)
        if not (self.deployment or self.release or self.remote_base or root.get("helmCharts")):
            return
        if was_found and root.get("kind") != "Component":
            return  # a base beside the operator's: its patches do not reach the operator
        self.own_files = {file}
        for chart in root.list_items("helmCharts"):
            if chart.get("name") == CHART:
                self._read_chart(root, chart)
        self.apply_patches(root)
        for image in root.list_items("images"):
            if OPERATOR_IMAGE.fullmatch(str(image.get("name"))) and image.get("newTag"):
                self.pin = make_image_pin(image.get("newTag"), image.at("newTag"))
        self.names.append(f"{root.get('namePrefix') or ''}{self.names[-1]}{root.get('nameSuffix') or ''}")
        for labels in (root.at("commonLabels"), *(item.at("pairs") for item in root.list_items("labels"))):
            self._add_metadata("labels", labels)
        self._add_metadata("annotations", root.at("commonAnnotations"))

    def use_release(self, release: Release) -> None:
        """Start from what a chart renders."""
        self.release, self.names = release, [release.deployment_name]
        self.container, self.containers = release.chart.name, [release.chart.name]

    def apply_patches(self, root: Place) -> None:
        """Apply the patches of a kustomization or a post-renderer."""
        for patch in self._list_patches(root):
            self._merge(patch)
            for operation in patch.list_items():
                self._apply(operation)

    def _add_metadata(self, kind: str, pairs: Place) -> None:
        if isinstance(pairs.value, dict):
            self.metadata[kind] |= pairs.value

    def _read_resource(self, entry: Place, depth: int) -> None:
        file = open_file_or_kustomization(resolve_path(entry.file.name, entry.value), self.files)
        if file is None:
            address = str(entry.value)
            if "kuberay" in address.lower() and not _WITHOUT_OPERATOR.search(address):
                revision = _REVISION.search(address)
                self.remote_base, self.pin = entry, make_pin(revision[1], entry) if revision else self.pin
                self.base_version = _find_base_version(address, revision[1] if revision else "master")
        elif is_kustomization(file):
            self.read(file, depth + 1)
        else:
            for obj in list_objects(file):
                if container := find_container(obj):
                    self._start(obj, container)
                elif list_releases(self.files, obj):
                    self.release_file = file.name

    def _start(self, deployment: Place, container: Place) -> None:
        if self.deployment is not None:
            raise SettingsError(
                "the kustomization has a second operator", where=str(deployment), hint="name the overlay of one"
            )
        self.deployment, self.names = deployment, [str(deployment.get("metadata", "name"))]
        self.container, self.containers, self.args, self.limits = container.get("name"), [], [], {}
        self.metadata = {kind: {} for kind in self.metadata}
        self._merge(deployment)

    def _read_chart(self, root: Place, entry: Place) -> None:
        values = [self._open(entry.at("valuesFile"))[0]] if entry.get("valuesFile") else []
        inline, mode = entry.at("valuesInline"), entry.get("valuesMerge")
        if mode == "merge" and not values:
            raise SettingsError("with valuesMerge: merge the chart's defaults win", where=str(entry), hint="remove it")
        if inline.value or not values:
            values = {"merge": [inline, *values], "replace": [inline]}.get(mode, [*values, inline])
        values += [self._open(item)[0] for item in entry.list_items("additionalValuesFiles")]
        chart = ChartSource(make_pin(entry.get("version"), entry.at("version")))
        if not (entry.get("repo") and chart.pin):  # otherwise kustomize pulls that version into a folder of its own
            home = resolve_path(root.file.name, root.get("helmGlobals", "chartHome") or "charts")
            chart = read_chart_folder(self.files, posixpath.join(home, CHART)) or chart
        layers, name = tuple(map(YamlLayer, values)), str(entry.get("releaseName") or "release-name")
        self.use_release(Release(str(entry), chart, layers, layers[-1].add, name, is_whole=True))

    def _open(self, entry: Place) -> list[Place]:
        """Return the documents of a file that belongs to the kustomization."""
        file = self.files.open_yaml(resolve_path(entry.file.name, entry.value))
        if file is None:
            raise InputNotFoundError(f"{entry.value} is not a file in the checkout", where=str(entry))
        self.own_files.add(file)
        return file.list_documents()

    def _list_patches(self, root: Place) -> Iterator[Place]:
        """Yield the patches that apply to the operator."""
        for entry in root.list_items("patchesStrategicMerge"):
            is_path = isinstance(entry.value, str) and "\n" not in entry.value
            yield from filter(self._is_named, self._open(entry) if is_path else [_enter(entry)])
        for entry in (item for key in ("patches", "patchesJson6902", "jsonPatches") for item in root.list_items(key)):
            patches = self._open(entry.at("path")) if entry.get("path") else [_enter(entry.at("patch"))]
            if not entry.get("target"):
                yield from filter(self._is_named, patches)
            elif self._is_target(entry.at("target")):
                yield from patches

    def _is_named(self, patch: Place) -> bool:
        return patch.get("kind") == "Deployment" and patch.get("metadata", "name") in self.names

    def _is_target(self, target: Place) -> bool:
        """Whether a target selects the operator."""
        if not all(_is_selected(target.get(f"{kind}Selector"), self.metadata[f"{kind}s"]) for kind in _SELECTORS):
            return False
        try:
            kind, name = (re.compile(str(target.get(key) or ".*")) for key in ("kind", "name"))
        except re.error as error:
            raise InputFormatError(f"is not a regular expression: {error}", where=str(target)) from error
        return bool(kind.fullmatch("Deployment")) and any(map(name.fullmatch, self.names))

    def _merge(self, patch: Place) -> None:
        """Apply a strategic merge patch; kustomize puts the containers that it names first."""
        for kind in self.metadata:
            self._add_metadata(kind, patch.at("metadata", kind))
        containers = patch.list_items(*CONTAINERS)
        names = [container.get("name") for container in containers]
        deleted = [container.get("name") for container in containers if container.get("$patch") == "delete"]
        merged = names + [name for name in self.containers if name not in names]
        self._set_containers([name for name in merged if name not in deleted], patch)
        if self.container in names:
            container = containers[names.index(self.container)]
            self.command = list_command_flags(container) if container.get("command") else self.command
            self._set([], container, is_merge=True)
            if container.get("image"):
                self.pin = make_image_pin(container.get("image"), container.at("image"))

    def _apply(self, operation: Place) -> None:
        """Apply one operation of a JSON patch."""
        verb, path, value = operation.get("op"), str(operation.get("path")), operation.at("value")
        if verb not in ("add", "replace", "remove"):
            return
        parent, _, last = path.rpartition("/")
        if parent == f"{self.pointer}/args":
            index = int(last) if last.isdecimal() else len(self.args)
            # Indexes into arguments that are not in the checkout say nothing about the known ones.
            removed = verb != "add" and self.args_list is not None
            self.args[index : index + removed] = [] if verb == "remove" else [value]
        elif parent == _POINTER and (verb != "replace" or path != self.pointer):
            index, names = int(last) if last.isdecimal() else len(self.containers), [*self.containers]
            names[index : index + (verb != "add")] = [] if verb == "remove" else [value.get("name")]
            self._set_containers(names, operation)
        elif f"{path}/".startswith(f"{self.pointer}/"):
            nothing = operation.at("op", "value")  # kustomize ignores the value of a removal
            self._set(path.removeprefix(self.pointer).split("/")[1:], nothing if verb == "remove" else value)

    def _set_containers(self, names: list[str], patch: Place) -> None:
        """Note the Pod's containers; in a remote base the operator's position is only assumed."""
        if self.container in names:
            self.containers = names
        elif self.deployment or self.release:
            raise SettingsError("a patch removes the operator's container", where=str(patch), hint="change it by hand")

    def _set(self, path: list[str], value: Place, *, is_merge: bool = False) -> None:
        """Note the arguments and limits that a value at a path in the container sets or removes."""

        def find(*keys: str) -> Place | None:
            is_changed = _is_merged(value.value, keys) if is_merge else list(keys[: len(path)]) == path
            return value.at(*keys[len(path) :]) if is_changed else None

        if args := find("args"):
            self.args_list, self.args = args, args.list_items()
        for setting in RESOURCE_LIMITS:
            if limit := find("resources", "limits", SETTINGS[setting].resource):
                self.limits[setting] = None if limit.value is None else limit


def _find_base_version(address: str, revision: str) -> KubeRayVersion | None:
    """Return the release of a remote base; None for a commit, a fork's branch, or a container of another name."""
    if revision in ("master", "HEAD"):
        return latest() if "ray-project/kuberay" in address else None
    return None if _BEFORE_CONTAINER_NAME.match(revision) else Pin(revision, "").version


def _is_merged(patch: object, keys: tuple[str, ...]) -> bool:
    """Whether a strategic merge patch sets or removes the value at a path of keys."""
    if not keys or not isinstance(patch, dict) or patch.get("$patch") in ("delete", "replace"):
        return True
    return keys[0] in patch and _is_merged(patch[keys[0]], keys[1:])


def _is_selected(selector: object, pairs: dict[str, str]) -> bool:
    """Whether labels meet a Kubernetes selector, such as ``team in (a, b),!old``."""
    for absent, key, operator, values in _REQUIREMENT.findall(str(selector or "")):
        is_met = pairs.get(key) in re.findall(r"[\w.-]+", values) if operator else key in pairs
        if is_met == bool(absent or operator in ("!=", "notin")):
            return False
    return True


def _enter(patch: Place) -> Place:
    """Return a patch that is written as text, or as YAML in its place."""
    return patch.at(None) if isinstance(patch.value, str) else patch
