"""Render the chart, and apply, list and remove manifests on the lab's API server."""

import subprocess
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import yaml

from fakes.paths import ROOT
from fakes.processes import LabError, wait_until
from lab.binaries import Toolbox
from lab.cluster import Cluster

CHART: Final = ROOT / "helm" / "kuberay-advisor"
Manifests = list[dict[str, Any]]
_CLUSTER_FIRST: Final = ("Namespace", "CustomResourceDefinition", "ServiceAccount", "ConfigMap", "Secret")
_SERVER_MANAGED: Final = frozenset({"events", "leases", "ipaddresses"})
"""Resources that the API server writes continuously, or creates and deletes with each Service."""
_WAIT_SECONDS: Final = 30.0
_FOREIGN: Final = {
    "monitoring.coreos.com": ("ServiceMonitor", "PodMonitor", "PrometheusRule", "Prometheus"),
    "gateway.networking.k8s.io": ("HTTPRoute",),
}


class _Loader(yaml.CSafeLoader):
    """Reads a bare ``=`` as text, as Kubernetes does; Prometheus Operator's CRDs have one."""


_Loader.add_constructor("tag:yaml.org,2002:value", _Loader.construct_yaml_str)  # type: ignore[type-var]


def modes() -> list[Path]:
    """Return the chart's CI values files, one per mode."""
    return sorted((CHART / "ci").glob("*-values.yaml"))


def read_all(text: str) -> Manifests:
    """Parse YAML documents, skipping empty ones."""
    return [manifest for manifest in yaml.load_all(text, _Loader) if manifest]


def rendered(tools: Toolbox, *arguments: str | Path, namespace: str, release: str = "advisor") -> Manifests:
    """Render the chart without hooks, such as the `helm test` Pod."""
    command = [tools.path("helm"), "template", release, CHART, "--namespace", namespace, "--no-hooks", *arguments]
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return read_all(done.stdout)


def foreign_definitions() -> Manifests:
    """Return schemaless CRDs for the third-party kinds that the chart can render."""
    found = []
    for group, kinds in _FOREIGN.items():
        for kind in kinds:
            plural = f"{kind.lower()}{'es' if kind.endswith('s') else 's'}"
            schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
            version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
            names = {"kind": kind, "plural": plural, "singular": kind.lower(), "listKind": f"{kind}List"}
            # The API server requires this annotation for groups below k8s.io.
            metadata = {
                "name": f"{plural}.{group}",
                "annotations": {"api-approved.kubernetes.io": "unapproved, a test"},
            }
            spec = {"group": group, "scope": "Namespaced", "names": names, "versions": [version]}
            found.append(
                {
                    "apiVersion": "apiextensions.k8s.io/v1",
                    "kind": "CustomResourceDefinition",
                    "metadata": metadata,
                    "spec": spec,
                }
            )
    return found


class Objects:
    """Manages objects of any kind, with paths from API discovery."""

    def __init__(self, cluster: Cluster, namespace: str) -> None:
        self._cluster = cluster
        self._namespace = namespace

    def knows(self, obj: Mapping[str, Any]) -> bool:
        """Whether the API server serves the object's kind."""
        return self._resource(obj) is not None

    def collection(self, obj: Mapping[str, Any]) -> str:
        """The path of the collection that an object belongs to."""
        resource = self._resource(obj)
        assert resource is not None, f"the server has no {obj['kind']} of {obj['apiVersion']}"
        namespace = obj["metadata"].get("namespace", self._namespace)
        place = f"namespaces/{namespace}/" if resource["namespaced"] else ""
        return f"{_root(obj['apiVersion'])}/{place}{resource['name']}"

    def path(self, obj: Mapping[str, Any]) -> str:
        return f"{self.collection(obj)}/{obj['metadata']['name']}"

    def apply(self, manifests: Iterable[dict[str, Any]], *, is_trial: bool = False) -> list[dict[str, Any]]:
        """Apply the manifests in dependency order, and return the server's responses."""
        ordered = sorted(
            manifests, key=lambda manifest: _CLUSTER_FIRST.index(manifest["kind"]) if _is_first(manifest) else 99
        )
        return [self._cluster.apply(self.path(manifest), manifest, is_trial=is_trial) for manifest in ordered]

    def remove(self, manifests: Sequence[dict[str, Any]]) -> None:
        """Delete the objects, and wait until they are gone.

        Finalizers are removed, because their controllers may not be running.
        """
        for manifest in manifests:
            path = self.path(manifest)
            self._cluster.delete(path, propagationPolicy="Background")
            self._cluster.patch(path, {"metadata": {"finalizers": None}}, may_fail=True)
        left = {self.path(manifest) for manifest in manifests}
        wait_until("their removal", lambda: not left & self.everything(), _WAIT_SECONDS)

    def ensure_namespaces(self, manifests: Iterable[Mapping[str, Any]]) -> None:
        """Create the namespaces that objects are in."""
        for name in {
            manifest["metadata"]["namespace"] for manifest in manifests if "namespace" in manifest["metadata"]
        }:
            body = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
            self._cluster.post("/api/v1/namespaces", body, may_exist=True)

    def everything(self) -> set[str]:
        """Return the paths of all objects, except those the server manages."""
        found: set[str] = set()
        for version, plural, is_namespaced in self.resources("list"):
            for item in self._items(f"{_root(version)}/{plural}"):
                metadata = item["metadata"]
                place = f"namespaces/{metadata['namespace']}/" if is_namespaced else ""
                found.add(f"{_root(version)}/{place}{plural}/{metadata['name']}")
        return found

    def resources(self, verb: str = "") -> list[tuple[str, str, bool]]:
        """Return each resource's version, name and whether it is namespaced.

        With a verb, return only the resources that support it and that the server does not manage.
        """
        versions = ["v1", *(group["preferredVersion"]["groupVersion"] for group in self._groups())]
        found = []
        for version in versions:
            found += [
                (version, resource["name"], resource["namespaced"])
                for resource in self._cluster.get(_root(version))["resources"]
                if not verb or (verb in resource["verbs"] and resource["name"] not in _SERVER_MANAGED)
            ]
        return found

    def _resource(self, obj: Mapping[str, Any]) -> dict[str, Any] | None:
        version = obj["apiVersion"]
        served = {group_version["groupVersion"] for group in self._groups() for group_version in group["versions"]}
        if version != "v1" and version not in served:
            return None
        try:
            found: list[dict[str, Any]] = self._cluster.get(_root(version))["resources"]
        except LabError:
            # While a CRD is added or removed, its group may be listed but not served.
            return None
        return next(
            (resource for resource in found if resource["kind"] == obj["kind"] and "/" not in resource["name"]), None
        )

    def _items(self, path: str) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = []

        def try_list() -> bool:
            try:
                found[:] = self._cluster.items(path)
            except LabError as error:
                # The first list of a kind may arrive before the server has filled its cache.
                if "initializing" in str(error):
                    return False
                raise
            return True

        wait_until(path, try_list, _WAIT_SECONDS)
        return found

    def _groups(self) -> list[dict[str, Any]]:
        groups: list[dict[str, Any]] = self._cluster.get("/apis")["groups"]
        return groups


def _root(version: str) -> str:
    return f"/apis/{version}" if "/" in version else f"/api/{version}"


def _is_first(obj: Mapping[str, Any]) -> bool:
    return obj["kind"] in _CLUSTER_FIRST


def named(manifests: Iterable[dict[str, Any]], kind: str, name: str | None = None) -> dict[str, Any]:
    """Return the only object of this kind and, if given, name."""
    found = [
        manifest for manifest in manifests if manifest["kind"] == kind and name in (None, manifest["metadata"]["name"])
    ]
    assert len(found) == 1, [manifest["metadata"]["name"] for manifest in found]
    return found[0]
