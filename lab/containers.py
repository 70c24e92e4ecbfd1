"""Run the containers of the lab's Pods as local processes.

Arguments, variables and mounted files come from the Pod. Each mount becomes a folder, each container port and Service
name a loopback address, and the service account a kubeconfig with its token.
"""

import base64
import os
import re
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from fakes.kubernetes.api_server import write_kubeconfig
from fakes.ports import free_ports
from fakes.processes import Process, wait_until
from lab.laboratory import Laboratory

_PROGRAM: Final = "from advisor.cli import main; main()"
_SERVICE: Final = re.compile(r"http://([a-z0-9-]+)\.([a-z0-9-]+)\.svc(?:\.cluster\.local)?:(\d+)")
_VARIABLE: Final = re.compile(r"\$\((\w+)\)")
_PODS_SECONDS: Final = 60.0


class Containers:
    """Runs containers as processes, and maps their ports to loopback."""

    def __init__(self, lab: Laboratory) -> None:
        self._lab = lab
        self._ports: dict[tuple[str, str, int], int] = {}

    def pod(self, namespace: str, labels: Mapping[str, str]) -> dict[str, Any]:
        """Wait for exactly one running Pod with these labels, and return it."""
        selector = ",".join(f"{name}={value}" for name, value in labels.items())
        path = f"/api/v1/namespaces/{namespace}/pods"

        def running() -> list[dict[str, Any]]:
            pods = self._lab.cluster.items(path, labelSelector=selector)
            return [
                pod
                for pod in pods
                if pod.get("status", {}).get("phase") == "Running" and "deletionTimestamp" not in pod["metadata"]
            ]

        wait_until(f"a Pod {selector}", lambda: len(running()) == 1, _PODS_SECONDS)
        (running_pod,) = running()
        return running_pod

    def port(self, pod: Mapping[str, Any], port: int) -> int:
        """Return the local port for a Pod's port."""
        key = (pod["metadata"]["namespace"], pod["metadata"]["name"], port)
        if key not in self._ports:
            (self._ports[key],) = free_ports(1)
        return self._ports[key]

    def map_port(self, pod: Mapping[str, Any], port: int, address: str) -> None:
        """Map a Pod's port to the URL of an already running process."""
        key = (pod["metadata"]["namespace"], pod["metadata"]["name"], port)
        self._ports[key] = int(address.split("/")[2].rpartition(":")[2])

    def resolve_service(self, namespace: str, service: str, port: int | str) -> tuple[dict[str, Any], int]:
        """Resolve a Service port (number or name) to a Pod and port."""
        spec = self._lab.cluster.get(f"/api/v1/namespaces/{namespace}/services/{service}")["spec"]
        (name,) = [
            service_port.get("name", "")
            for service_port in spec["ports"]
            if port in (service_port["port"], service_port.get("name"))
        ]
        path = f"/api/v1/namespaces/{namespace}/endpoints/{service}"
        found: list[tuple[str, int]] = []

        def has_one_endpoint() -> bool:
            found[:] = [
                (address["targetRef"]["name"], endpoint_port["port"])
                for subset in self._lab.cluster.get(path).get("subsets") or []
                for address in subset.get("addresses") or []
                for endpoint_port in subset["ports"]
                if endpoint_port.get("name", "") == name
            ]
            return len(found) == 1

        wait_until(f"an endpoint of {namespace}/{service}", has_one_endpoint, _PODS_SECONDS)
        ((pod, number),) = found
        return self._lab.cluster.get(f"/api/v1/namespaces/{namespace}/pods/{pod}"), number

    def start(self, pod: Mapping[str, Any], name: str, files: Mapping[str, Path] | None = None) -> str:
        """Start a container or native sidecar, and return its first port's URL.

        Args:
            pod: the Pod.
            name: the container's name.
            files: existing folders by volume name; folders for other volumes are created.
        """
        spec = pod["spec"]
        (container,) = [
            candidate
            for candidate in (*spec["containers"], *spec.get("initContainers", ()))
            if candidate["name"] == name
        ]
        assert "command" not in container, "the image's entry point is the program"
        mounts = self._create_mounts(pod, container, files or {})
        environ = self._environ(pod, container, mounts)
        port = self.port(pod, container["ports"][0]["containerPort"])
        # Without an address argument, the sidecar would listen on its default address.
        environ.setdefault("KUBERAY_ADVISOR_SIDECAR_LISTEN", f"127.0.0.1:{port}")
        words = [self._localize(pod, word, mounts, environ) for word in container["args"]]
        # Nothing listens at the addresses that kwok gives to Pods, so the watcher scrapes the Service's local port.
        words = [word for word in words if word != "--scrape-pods"]
        process = f"{pod['metadata']['name']}-{name}"
        log = self._lab.folder / f"{process}.log"
        command = (sys.executable, "-c", _PROGRAM, *words)
        self._lab.plane.processes.start(Process(process, command, log, environ))
        return f"http://127.0.0.1:{port}"

    def stop(self, pod: Mapping[str, Any], name: str) -> None:
        self._lab.plane.processes.stop(f"{pod['metadata']['name']}-{name}")

    def log(self, pod: Mapping[str, Any], name: str) -> str:
        return (self._lab.folder / f"{pod['metadata']['name']}-{name}.log").read_text(encoding="utf-8")

    def _create_mounts(
        self, pod: Mapping[str, Any], container: Mapping[str, Any], files: Mapping[str, Path]
    ) -> dict[str, str]:
        """Return a folder per mount path, filled from its ConfigMap or Secret."""
        volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes", ())}
        mounts: dict[str, str] = {}
        for mount in container.get("volumeMounts", ()):
            name = mount["name"]
            folder = files.get(name) or self._lab.folder / "volumes" / pod["metadata"]["name"] / name
            folder.mkdir(parents=True, exist_ok=True)
            mounts[mount["mountPath"]] = str(folder)
        for mount in container.get("volumeMounts", ()):
            for file, content in self._content(pod, volumes[mount["name"]]).items():
                text = self._localize(pod, content, mounts, {})
                (Path(mounts[mount["mountPath"]]) / file).write_text(text, encoding="utf-8")
        return mounts

    def _content(self, pod: Mapping[str, Any], volume: Mapping[str, Any]) -> dict[str, str]:
        root = f"/api/v1/namespaces/{pod['metadata']['namespace']}"
        if "configMap" in volume:
            data: dict[str, str] = self._lab.cluster.get(f"{root}/configmaps/{volume['configMap']['name']}")["data"]
            return data
        if "secret" in volume:
            secret = self._lab.cluster.get(f"{root}/secrets/{volume['secret']['secretName']}")["data"]
            return {name: base64.b64decode(value).decode() for name, value in secret.items()}
        return {}

    def _environ(
        self, pod: Mapping[str, Any], container: Mapping[str, Any], mounts: Mapping[str, str]
    ) -> dict[str, str]:
        """Return the container's environment, plus KUBECONFIG, HOME and PATH."""
        fields = {
            "status.podIP": "127.0.0.1",
            "status.podIPs": "127.0.0.1",
            "metadata.namespace": pod["metadata"]["namespace"],
            "metadata.name": pod["metadata"]["name"],
        }
        environ: dict[str, str] = {}
        for variable in container.get("env", ()):
            value = variable["value"] if "value" in variable else fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            environ[variable["name"]] = self._localize(pod, value, mounts, environ)
        spec = pod["spec"]
        folder = self._lab.folder / "accounts"
        folder.mkdir(exist_ok=True)
        path = folder / f"{pod['metadata']['name']}-{container['name']}"
        if spec.get("automountServiceAccountToken", True):
            token = self._lab.cluster.token(pod["metadata"]["namespace"], spec["serviceAccountName"])
            write_kubeconfig(path, self._lab.plane.api_address, token)
        return {"KUBECONFIG": str(path), "HOME": str(folder), "PATH": os.environ["PATH"]} | environ

    def _localize(
        self, pod: Mapping[str, Any], text: str, mounts: Mapping[str, str], environ: Mapping[str, str]
    ) -> str:
        """Expand variables, and replace in-cluster addresses and mount paths with local ones."""
        text = _VARIABLE.sub(lambda match: environ.get(match[1], match[0]), text)
        text = _SERVICE.sub(self._service, text)
        for container in (*pod["spec"]["containers"], *pod["spec"].get("initContainers", ())):
            for port in container.get("ports", ()):
                pod_port, local_port = port["containerPort"], self.port(pod, port["containerPort"])
                text = text.replace(f"0.0.0.0:{pod_port}", f"127.0.0.1:{local_port}")
                text = text.replace(f"http://127.0.0.1:{pod_port}/", f"http://127.0.0.1:{local_port}/")
                # In the service's configuration file.
                text = text.replace(
                    f'host = "0.0.0.0"\nport = {pod_port}\n', f'host = "127.0.0.1"\nport = {local_port}\n'
                )
        paths = "|".join(re.escape(path) for path in sorted(mounts, key=len, reverse=True))
        # Replace in one pass, because a local folder may start with a mount path.
        return re.sub(rf"(?<![\w/])(?:{paths})(?=/|$)", lambda match: mounts[match[0]], text) if paths else text

    def _service(self, match: re.Match[str]) -> str:
        pod, port = self.resolve_service(match[2], match[1], int(match[3]))
        return f"http://127.0.0.1:{self.port(pod, port)}"
