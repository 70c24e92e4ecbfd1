"""The chart's default watcher beside the usual installations of KubeRay, with a real API server and operator.

The operator's Deployment and Pod have the labels, names and ports of each installation; its process is the lab's.
"""

import contextlib
import os
import sys
from collections.abc import Iterator
from typing import Any, Final
from urllib.parse import urlsplit

import httpx
import pytest
import yaml

from advisor.analysis.installation.checking import CheckRequest, check_installation
from advisor.cli import main
from advisor.sources.kubernetes.api.client import ClientSettings
from tests.chart.helm import named
from tests.docs.pages import TASKS, read_task_files
from tests.lab.binaries import KUBERAY_RELEASES, toolbox
from tests.lab.control_plane import OPERATOR_NAMESPACE
from tests.lab.laboratory import Laboratory, laboratory
from tests.lab.load import take_step
from tests.lab.manifests import Objects, rendered
from tests.lab.processes import Process, wait_until
from tests.lab.scenario import Create, OperatorSettings, Step
from tests.ports import free_ports
from tests.sources.kubernetes.fake_api_server import write_kubeconfig
from tests.support import ROOT

_RELEASE: Final = KUBERAY_RELEASES[-1]
_MISSING: Final = toolbox().missing(("kube-apiserver", "kwok", "faultproxy", "helm", f"operator-{_RELEASE}"))
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.timeout(600),
]
_WAIT_SECONDS: Final = 120.0
_INSTALLATIONS: Final = {
    "chart": ("kuberay-operator", "http", {"name": "kuberay-operator", "component": "kuberay-operator"}),
    "kustomize": ("kuberay-operator", "http", {"name": "kuberay", "component": "kuberay-operator"}),
    "bitnami": ("ml-operator", "http-metrics", {"name": "kuberay", "part-of": "kuberay", "component": "operator"}),
}
"""The names of Deployment and port, and the labels below app.kubernetes.io/."""


class Platform:
    """An operator that watches two namespaces, and the chart's objects."""

    def __init__(self, lab: Laboratory) -> None:
        self.lab = lab
        self.objects = Objects(lab.cluster, OPERATOR_NAMESPACE)
        settings = OperatorSettings(release=_RELEASE, concurrency=2, args=("--watch-namespace=team-a,team-b",))
        self.operator = lab.start_operator(settings)
        chart = rendered(toolbox(), namespace=OPERATOR_NAMESPACE)
        self.objects.apply(manifest for manifest in chart if manifest["kind"] != "Pod")
        self._watcher = named(tuple(chart), "Deployment", "advisor-kuberay-advisor-watcher")
        self._run_pod(self._watcher)

    @contextlib.contextmanager
    def show_operator(self, installation: str) -> Iterator[None]:
        name, port_name, short = _INSTALLATIONS[installation]
        labels = {f"app.kubernetes.io/{key}": value for key, value in short.items()}
        ports = [{"name": port_name, "containerPort": urlsplit(self.operator.metrics).port}]
        container = {"name": "kuberay-operator", "image": f"operator:v{_RELEASE}", "args": self.operator.args[1:]}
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
    def watch(self) -> Iterator[str]:
        """Run the watcher with the chart's arguments and rights; a closed port stands for the operator's Service."""
        spec, (port, closed) = self._watcher["spec"]["template"]["spec"], free_ports(2)
        kubeconfig = self.lab.folder / "watcher-kubeconfig"
        token = self.lab.cluster.token(OPERATOR_NAMESPACE, spec["serviceAccountName"])
        write_kubeconfig(kubeconfig, self.lab.plane.api_address, token)
        local = (f"--listen=127.0.0.1:{port}", f"--operator-metrics=http://127.0.0.1:{closed}/metrics")
        with self._run("watcher", *spec["containers"][0]["args"], *local, f"--kubeconfig={kubeconfig}"):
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
        pods = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods"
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

    wait_until(f"{text!r} at {url}", has_text, _WAIT_SECONDS, pause=1.0)
    return pages[-1]


def wait_for_output(capsys: pytest.CaptureFixture[str], text: str, *words: str) -> str:
    """Return the output of a command once it has a text."""
    outputs = []

    def has_text() -> bool:
        with pytest.raises(SystemExit):
            main(list(words))
        outputs.append(" ".join("".join(capsys.readouterr()).split()))
        return text in outputs[-1]

    wait_until(f"{text!r} from {words[0]}", has_text, _WAIT_SECONDS, pause=3.0)
    return outputs[-1]


@pytest.fixture(scope="module")
def platform() -> Iterator[Platform]:
    with laboratory(toolbox(), print) as lab:
        yield Platform(lab)


@pytest.mark.parametrize("installation", _INSTALLATIONS)
def test_watcher_finds_the_operator_and_check_prints_its_labels(platform: Platform, installation: str) -> None:
    with platform.show_operator(installation), platform.watch() as watcher:
        wait_for(f"{watcher}/v1/checks", f"metrics are read from {platform.operator.metrics}")
        report = check_installation(CheckRequest(ClientSettings(kubeconfig=platform.lab.plane.kubeconfig)))
    (check,) = (check for check in report.checks if check.link == "watcher")
    assert check.outcome == "ok"
    assert ("operator.selectorLabels" in check.command) == (installation != "chart")
    assert ("operator.metricsPortName=http-metrics" in check.command) == (installation == "bitnami")


def test_hidden_operator_has_a_delay_and_is_reported_as_not_found(platform: Platform, capsys) -> None:
    with platform.watch() as watcher:
        platform.create("team-a", 3)
        wait_for(f"{watcher}/v1/checks", "finds no operator")
        report = wait_for_output(capsys, "of 3 requests were in time", "analyze", "--sidecar", watcher)
        with platform.serve(watcher) as service:
            wait_for(f"{service}/operators/kuberay", "only its delay is measured")
            wait_for(f"{service}/operators/kuberay", "finds no operator")
    assert "finds no operator" in (platform.lab.folder / "watcher.log").read_text()
    assert "cannot be known" in report


def test_raycluster_outside_the_watched_namespaces_is_told_so(platform: Platform, capsys) -> None:
    why = ("why", "--namespace=team-c", f"--kubeconfig={platform.lab.plane.kubeconfig}")
    with platform.show_operator("chart"), platform.watch() as watcher:
        platform.create("team-c", 1)
        wait_for_output(capsys, "watches only team-a, team-b", *why)
        # A report ends with its last scrape, some seconds before the present.
        report = wait_for_output(capsys, "team-c", "analyze", "--sidecar", watcher)
    # Beside a hidden operator, it would count as a request that waits.
    platform.lab.cluster.delete("/apis/ray.io/v1/namespaces/team-c/rayclusters")
    assert "Add team-c to the operator's --watch-namespace" in report
    assert "No operator setting helps" not in report


@pytest.mark.parametrize("page", [page for page in TASKS if "values.yaml" in read_task_files(page)])
def test_api_server_accepts_the_values_of_a_task(platform: Platform, page: str, tmp_path) -> None:
    (tmp_path / "values.yaml").write_text(read_task_files(page)["values.yaml"])
    chart = rendered(toolbox(), "--values", tmp_path / "values.yaml", namespace=OPERATOR_NAMESPACE)
    assert platform.objects.apply(filter(platform.objects.knows, chart), is_trial=True)


def test_api_server_accepts_the_argo_cd_example_with_its_claim_and_policies(platform: Platform, tmp_path) -> None:
    application = yaml.safe_load((ROOT / "helm/gitops/argo-cd/advisor-application.yaml").read_text())
    (tmp_path / "values.yaml").write_text(yaml.safe_dump(application["spec"]["source"]["helm"]["valuesObject"]))
    policy = "--set=networkPolicy.enabled=true,networkPolicy.egress.serveExtra[0].ports[0].port=443"
    chart = rendered(
        toolbox(), "--values", tmp_path / "values.yaml", policy, namespace=OPERATOR_NAMESPACE, release="argo"
    )
    kept = [manifest for manifest in chart if manifest["kind"] != "Pod" and platform.objects.knows(manifest)]
    accepted = {manifest["kind"] for manifest in platform.objects.apply(kept, is_trial=True)}
    assert accepted >= {"PersistentVolumeClaim", "NetworkPolicy"}
