"""A real Prometheus Operator beside the lab's API server, and what it has selected.

No Prometheus runs here: the operator's result is the configuration and the rule files that it writes for one.
"""

import base64
import gzip
import itertools
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final

import yaml

from fakes.ports import free_ports
from fakes.processes import Process, wait_until
from fakes.waiting import HANG_SECONDS
from lab.binaries import Toolbox
from lab.control_plane import ControlPlane
from lab.manifests import Manifests, Objects, read_all

KINDS: Final = ("Prometheus", "ThanosRuler", "ServiceMonitor", "PodMonitor", "Probe", "PrometheusRule")
"""What its controllers of Prometheus and Thanos Ruler watch."""


def read_definitions(folder: Path, kinds: Iterable[str]) -> Manifests:
    """Return the CRDs of these kinds from a folder of manifests."""
    manifests = (item for path in sorted(folder.iterdir()) for item in read_all(path.read_text(encoding="utf-8")))
    definitions = {item["spec"]["names"]["kind"]: item for item in manifests if item["kind"].endswith("Definition")}
    return [definitions[kind] for kind in kinds]


def install_definitions(objects: Objects, definitions: Manifests) -> None:
    """Apply CRDs, and wait until their kinds are served."""
    objects.apply(definitions)
    kinds = [{"apiVersion": f"{crd['spec']['group']}/v1", "kind": crd["spec"]["names"]["kind"]} for crd in definitions]
    wait_until("the new kinds", lambda: all(map(objects.knows, kinds)), HANG_SECONDS)


class PrometheusOperator:
    """The operator's process, which ends with the control plane."""

    def __init__(self, plane: ControlPlane, tools: Toolbox, objects: Objects, folder: Path) -> None:
        self._plane, self._objects = plane, objects
        self._marks = map(str, itertools.count())
        install_definitions(objects, read_definitions(tools.path("prometheus-operator-crds"), KINDS))
        command = (tools.path("prometheus-operator"), f"--web.listen-address=127.0.0.1:{free_ports(1)[0]}")
        environ = {"KUBECONFIG": str(plane.kubeconfig)}
        plane.processes.start(Process("prometheus-operator", command, folder / "prometheus-operator.log", environ))

    def list_selected(self, server: Mapping[str, Any]) -> set[str]:
        """Return the monitors and rules that a Prometheus has now, as "Kind namespace/name"."""
        # A new external label shows which configuration was written after this call.
        mark = next(self._marks)
        self._plane.cluster.patch(self._objects.path(server), {"spec": {"externalLabels": {"mark": mark}}})

        def is_current() -> bool:
            self._plane.processes.check()
            return bool(self._read_config(server).get("global", {}).get("external_labels", {}).get("mark") == mark)

        wait_until("a new configuration", is_current, HANG_SECONDS)
        jobs = (job["job_name"].split("/") for job in self._read_config(server)["scrape_configs"])
        monitors = {f"{kind[0].upper()}{kind[1:]} {namespace}/{name}" for kind, namespace, name, _ in jobs}
        return monitors | set(self.read_rules(server))

    def read_rules(self, server: Mapping[str, Any]) -> dict[str, Any]:
        """Return the groups of each PrometheusRule, as they are written for a Prometheus or a Thanos Ruler."""
        cluster, metadata = self._plane.cluster, server["metadata"]
        label = "thanos-ruler-name" if server["kind"] == "ThanosRuler" else "prometheus-name"
        path = f"/api/v1/namespaces/{metadata['namespace']}/configmaps"
        maps = cluster.items(path, labelSelector=f"{label}={metadata['name']}")
        files = {name: text for found in maps for name, text in found.get("data", {}).items()}
        rules = (rule["metadata"] for rule in cluster.items("/apis/monitoring.coreos.com/v1/prometheusrules"))
        return {
            f"PrometheusRule {rule['namespace']}/{rule['name']}": yaml.load(text, yaml.CSafeLoader)["groups"]
            for rule in rules
            if (text := files.get(f"{rule['namespace']}-{rule['name']}-{rule['uid']}.yaml"))
        }

    def _read_config(self, server: Mapping[str, Any]) -> dict[str, Any]:
        metadata = server["metadata"]
        path = f"/api/v1/namespaces/{metadata['namespace']}/secrets"
        for secret in self._plane.cluster.items(path, fieldSelector=f"metadata.name=prometheus-{metadata['name']}"):
            text = gzip.decompress(base64.b64decode(secret["data"]["prometheus.yaml.gz"]))
            return yaml.load(text, yaml.CSafeLoader) or {}
        return {}
