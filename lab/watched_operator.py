"""A real operator with the chart's watcher and service beside it, as local processes.

The operator's Deployment and Pod have the labels, names and ports of an installation; its process is the lab's.
"""

import contextlib
import os
import sys
from collections.abc import Iterator, Sequence
from typing import Any, Final
from urllib.parse import urlsplit

import httpx

from fakes.kubernetes.api_server import write_kubeconfig
from fakes.paths import ROOT
from fakes.ports import free_ports
from fakes.processes import Process, wait_until
from lab.binaries import KUBERAY_RELEASES, toolbox
from lab.control_plane import OPERATOR_NAMESPACE
from lab.laboratory import Laboratory
from lab.load import take_step
from lab.manifests import Objects, named, rendered
from lab.operator import start_operator
from lab.scenario import Create, OperatorSettings, Step

RELEASE: Final = KUBERAY_RELEASES[-1]
NEEDED: Final = ("kube-apiserver", "kwok", "faultproxy", "helm", f"operator-{RELEASE}")
WAIT_SECONDS: Final = 120.0
INSTALLATIONS: Final = {
    "chart": ("kuberay-operator", "http", {"name": "kuberay-operator", "component": "kuberay-operator"}),
    "kustomize": ("kuberay-operator", "http", {"name": "kuberay", "component": "kuberay-operator"}),
    "bitnami": ("ml-operator", "http-metrics", {"name": "kuberay", "part-of": "kuberay", "component": "operator"}),
}
"""The names of Deployment and port, and the labels below app.kubernetes.io/."""


class Platform:
    """An operator that watches some namespaces, and the objects of the chart with Helm's ``options``."""

    def __init__(
        self,
        lab: Laboratory,
        namespace: str = OPERATOR_NAMESPACE,
        watched: str = "team-a,team-b",
        options: Sequence[str] = (),
    ) -> None:
        self.lab, self.namespace = lab, namespace
        self.objects = Objects(lab.cluster, self.namespace)
        flags = (f"--watch-namespace={watched}", f"--leader-election-namespace={namespace}")
        settings = OperatorSettings(release=RELEASE, concurrency=2, args=flags)
        self.operator = start_operator(
            lab.plane, toolbox(), lab.container, lab.folder, settings, f"operator-{namespace}"
        )
        self.chart = rendered(toolbox(), *options, namespace=namespace)
        self.objects.apply(filter(self.objects.knows, self.chart))
        self._watcher = named(self.chart, "Deployment", "advisor-kuberay-advisor-watcher")
        self._run_pod(self._watcher)

    @contextlib.contextmanager
    def show_operator(self, installation: str) -> Iterator[None]:
        name, port_name, short = INSTALLATIONS[installation]
        labels = {f"app.kubernetes.io/{key}": value for key, value in short.items()}
        ports = [{"name": port_name, "containerPort": urlsplit(self.operator.metrics).port}]
        container = {"name": "kuberay-operator", "image": f"operator:v{RELEASE}", "args": self.operator.args[1:]}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container | {"ports": ports}]}}
        deployment = {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name, "labels": labels},
            "spec": {"selector": {"matchLabels": labels}, "template": template},
        }
        self.objects.apply([deployment])
        pod = self._run_pod(deployment)
        try:
            yield
        finally:
            self.lab.cluster.delete(pod, gracePeriodSeconds=0)
            self.lab.cluster.delete(self.objects.path(deployment))

    @contextlib.contextmanager
    def watch(self, *options: str) -> Iterator[str]:
        """Run the watcher with the chart's arguments and rights; a closed port stands for the operator's Service."""
        spec, (port, closed) = self._watcher["spec"]["template"]["spec"], free_ports(2)
        kubeconfig = self.lab.folder / f"watcher-{self.namespace}-kubeconfig"
        token = self.lab.cluster.token(self.namespace, spec["serviceAccountName"])
        write_kubeconfig(kubeconfig, self.lab.plane.api_address, token)
        local = (f"--listen=127.0.0.1:{port}", f"--operator-metrics=http://127.0.0.1:{closed}/metrics")
        arguments = (*spec["containers"][0]["args"], *local, f"--kubeconfig={kubeconfig}", *options)
        with self._run(f"watcher-{self.namespace}", *arguments):
            wait_for(f"http://127.0.0.1:{port}/v1/checks", "are watched")
            yield f"http://127.0.0.1:{port}"

    @contextlib.contextmanager
    def serve(self, watcher: str) -> Iterator[str]:
        (port,) = free_ports(1)
        config = self.lab.folder / "service.toml"
        config.write_text(
            f'listen.port = {port}\nstore.path = "{self.lab.folder}/{port}.db"\n'
            f'[[operators]]\nname = "kuberay"\nsidecar = {{url = "{watcher}", interval = "2s"}}\n'
        )
        with self._run("service", "serve", f"--config={config}"):
            yield f"http://127.0.0.1:{port}"

    def create(self, namespace: str, count: int) -> None:
        take_step(self.lab, Step(create=Create(count=count, workers=1, namespaces=(namespace,))))

    @contextlib.contextmanager
    def _run(self, name: str, *words: str) -> Iterator[None]:
        command = (sys.executable, "-c", "from advisor.cli import main; main()", *words)
        environ = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)}
        self.lab.plane.processes.start(Process(name, command, self.lab.folder / f"{name}.log", environ))
        try:
            yield
        finally:
            self.lab.plane.processes.stop(name)

    def _run_pod(self, deployment: dict[str, Any]) -> str:
        """Create a ready Pod with a loopback address, on no node of kwok; return its path."""
        template, name = deployment["spec"]["template"], f"{deployment['metadata']['name']}-0"
        pods = f"/api/v1/namespaces/{self.namespace}/pods"
        pod = {"metadata": template["metadata"] | {"name": name}, "spec": template["spec"] | {"nodeName": "system"}}
        self.lab.cluster.post(pods, pod)
        status = {"phase": "Running", "podIP": "127.0.0.1", "conditions": [{"type": "Ready", "status": "True"}]}
        if deployment is self._watcher:
            del status["podIP"]  # nothing listens at the port in its spec
        self.lab.cluster.patch(f"{pods}/{name}/status", {"status": status})
        return f"{pods}/{name}"


def wait_for(url: str, text: str) -> str:
    """Return a page once it has a text."""
    pages = [""]

    def has_text() -> bool:
        with contextlib.suppress(httpx.HTTPError):
            pages.append(httpx.get(url, trust_env=False, timeout=30.0).text)
        return text in pages[-1]

    wait_until(f"{text!r} at {url}", has_text, WAIT_SECONDS, pause=1.0)
    return pages[-1]
