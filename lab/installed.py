"""Follow the manual's Helm installation in the lab, then inject the sidecar, and record the results.

The operator's Deployment is rendered by KubeRay's chart. Kubernetes' controllers create the Pods, kwok reports them as
running, and local processes replace their containers.
"""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import httpx

from fakes.paths import ROOT
from fakes.ports import free_ports
from fakes.processes import wait_until
from lab.binaries import KUBERAY_RELEASES, KubeRayRelease, Toolbox
from lab.containers import Containers
from lab.control_plane import OPERATOR_NAMESPACE, ControlPlane
from lab.kubelet import Kubelet, kubelet
from lab.laboratory import Laboratory, laboratory
from lab.load import take_step
from lab.manifests import Objects, foreign_definitions, read_all
from lab.prometheus import run_prometheus
from lab.scenario import Create, OperatorSettings, Step
from lab.sidecar_run import samples
from scripts.manual_pages import BLOCK, read_section

if TYPE_CHECKING:
    from lab.operator import Operator

_RELEASE: Final[KubeRayRelease] = "1.7.0"
"""The version of the KubeRay chart whose manifests are installed."""
NEEDED: Final = (
    *("etcd", "kube-apiserver", "kube-scheduler", "kube-controller-manager", "kwok", "faultproxy", "stages"),
    *(f"crds-{KUBERAY_RELEASES[-1]}", f"operator-{_RELEASE}", "helm", "prometheus"),
)
"""The required programs and folders."""
NOT_SHOWN: Final = (
    "make image",
    "docker push",
    'kubectl --namespace "$namespace" port-forward',
    "kubectl kuberay-advisor check",
    "helm test",
)
"""Prefixes of the commands that are skipped because they need a kubelet or a container engine.

lab/installation.md says where the last two are run."""
_NAMESPACE: Final = "namespace="
"""Prefix of the command that stores the operator's namespace for later commands."""
_SIDECAR_VALUES: Final = "--reuse-values --set watcher.enabled=false,sidecar.enabled=true,sidecar.rbac.create=true"
_CHART: Final = {"app.kubernetes.io/name": "kuberay-advisor"}
_OPERATOR: Final = {"app.kubernetes.io/name": "kuberay-operator"}
_CONTAINER: Final = "kuberay-operator"
_SIDECAR: Final = "kuberay-advisor-sidecar"
_WAIT_SECONDS: Final = 120.0
_READY_SECONDS: Final = 30.0
_INTERVAL: Final = "2s"
_WAITS: Final = "kuberay_advisor_workqueue_queue_duration_seconds_count"
Samples = dict[str, list[tuple[dict[str, str], float]]]


class _WithPods(ControlPlane):
    """A control plane that creates Pods for Deployments."""

    controllers: Sequence[str] = (*ControlPlane.controllers, "deployment-controller", "replicaset-controller")


@dataclass(slots=True)
class Seen:
    """Results of the installation steps, in the manual's order.

    Attributes:
        ran: the manual's commands, with their output.
        first: the service's list of operators when it first became ready, before the watcher started.
        watcher: series of the watcher.
        requested_paths: paths that the API server requested from the kubelet.
        pages: the service's list of operators and the operator's page, with the watcher and then with the sidecar.
        jobs: scrape jobs derived from the ServiceMonitors.
        scraped: names of the series that Prometheus has, by job.
        trial: the operator's Deployment with the sidecar, after a server-side dry run.
        injected: containers of the operator's Pod afterwards.
        sidecar: series of the sidecar.
        restored: whether `inject --remove` restored the original Deployment.
        left: objects of the chart that remain after uninstalling.
    """

    ran: dict[str, str] = field(default_factory=dict)
    first: str = ""
    watcher: Samples = field(default_factory=dict)
    requested_paths: list[str] = field(default_factory=list)
    pages: dict[str, tuple[str, str]] = field(default_factory=dict)
    jobs: list[dict[str, Any]] = field(default_factory=list)
    scraped: dict[str, set[str]] = field(default_factory=dict)
    trial: dict[str, Any] = field(default_factory=dict)
    injected: list[str] = field(default_factory=list)
    sidecar: Samples = field(default_factory=dict)
    restored: bool = False
    left: set[str] = field(default_factory=set)


def commands() -> list[str]:
    """The commands of the manual's section, in order, without the blocks that show output.

    The lab has no storage class, so the service gets no volume.
    """
    blocks = BLOCK.findall(read_section("install", "helm-chart"))
    lines = [line for _, language, block in blocks if language != "text" for line in block.splitlines()]
    return [f"{line} --set persistence.enabled=false" if line.startswith("helm install") else line for line in lines]


@contextmanager
def installed(tools: Toolbox, shared: Path, say: Callable[[str], None]) -> Iterator[Seen]:
    """Run all installation steps, and yield their results.

    Args:
        tools: the lab's programs.
        shared: the folder with the rendered manifests of KubeRay's chart.
        say: receives progress messages.
    """
    seen = Seen()
    with laboratory(tools, say, plane=_WithPods) as lab, kubelet(lab.cluster) as node:
        installation = _Installation(lab, tools, node, seen)
        installation.install_operator(read_all((shared / "manifests" / "logging.yaml").read_text(encoding="utf-8")))
        installation.install()
        installation.start_service_alone()
        installation.watch()
        installation.notify()
        installation.monitor()
        installation.inject()
        installation.remove()
        yield seen


class _Installation:
    """The installation steps; each depends on the previous ones."""

    def __init__(self, lab: Laboratory, tools: Toolbox, node: Kubelet, seen: Seen) -> None:
        self._lab = lab
        self._tools = tools
        self._node = node
        self._seen = seen
        self._objects = Objects(lab.cluster, OPERATOR_NAMESPACE)
        self._containers = Containers(lab)
        self._left = commands()
        self._assigned = ""
        self._operator: Operator | None = None

    def install_operator(self, manifests: list[dict[str, Any]]) -> None:
        """Apply KubeRay's manifests, and run the lab's operator as its container."""
        self._lab.say("KubeRay's own manifests, and the operator")
        self._objects.apply(manifests)
        self._operator = self._lab.start_operator(OperatorSettings(release=_RELEASE, concurrency=1))
        self._node.logs[_CONTAINER] = self._operator.process.log
        self._wait_for_operator_pod()

    def install(self) -> None:
        """Run the manual's commands up to ``helm install``."""
        self._run('kubectl --namespace "$namespace" create secret')
        self._run("helm install")

    def start_service_alone(self) -> None:
        """Run only the service, as just after a fresh installation."""
        pod = self._containers.pod(OPERATOR_NAMESPACE, _CHART | {"app.kubernetes.io/component": "service"})
        address = self._containers.start(pod, "service")
        wait_until("the service", lambda: _page(f"{address}/readyz") != "", _READY_SECONDS)
        self._seen.first = _page(f"{address}/api/v1/operators")
        self._containers.stop(pod, "service")

    def watch(self) -> None:
        """Run the watcher and the service under load."""
        self._lab.say("watcher and service")
        pod = self._containers.pod(OPERATOR_NAMESPACE, _CHART | {"app.kubernetes.io/component": "watcher"})
        address = self._containers.start(pod, "watcher")
        self._until(
            pod, "watcher", lambda: _has(samples(f"{address}/metrics"), "kuberay_advisor_sidecar_scrapes_total")
        )
        self._load("team-a")
        self._until(pod, "watcher", lambda: _has(samples(f"{address}/metrics"), _WAITS))
        self._serve("watcher")
        self._seen.watcher = samples(f"{address}/metrics")
        self._seen.requested_paths = list(self._node.requested_paths)

    def notify(self) -> None:
        """Give the service a Slack URL, which is a closed port on loopback."""
        url_file = self._lab.folder / "slack-url"
        url_file.write_text(f"http://127.0.0.1:{free_ports(1)[0]}/", encoding="utf-8")
        self._stop("service", "service")
        self._run("kubectl create secret", url_file.parent)
        self._run("helm upgrade")

    def monitor(self) -> None:
        """Scrape with the jobs that Prometheus Operator would derive from ServiceMonitors."""
        self._lab.say("Prometheus by the ServiceMonitors")
        self._objects.apply(foreign_definitions())
        monitors = {"apiVersion": "monitoring.coreos.com/v1", "kind": "ServiceMonitor", "metadata": {}}
        wait_until("the kinds of Prometheus Operator", lambda: self._objects.knows(monitors), _WAIT_SECONDS)
        self._run("helm upgrade")
        self._shell(f"kubectl rollout status deployment/kuberay-advisor --namespace {OPERATOR_NAMESPACE} --timeout 2m")
        self._start_service()
        found = self._lab.cluster.items(self._objects.collection(monitors))
        self._seen.jobs = [job for monitor in found for job in self._jobs(monitor)]
        address = run_prometheus(self._lab, self._tools, self._seen.jobs, _INTERVAL)
        names = {
            job["job_name"]: f'{{job="{job["job_name"]}",__name__=~"(kuberay|workqueue)_.+"}}'
            for job in self._seen.jobs
        }

        def has_all() -> bool:
            self._lab.plane.processes.check()
            self._seen.scraped = {name: _names(address, selector) for name, selector in names.items()}
            return all(self._seen.scraped.values())

        wait_until("series in Prometheus", has_all, _WAIT_SECONDS)
        self._lab.plane.processes.stop("prometheus")

    def inject(self) -> None:
        """Replace the watcher with a sidecar that reads the operator's log file."""
        self._lab.say("the sidecar in the operator's Pod")
        self._stop("watcher", "watcher")
        self._stop("service", "service")
        self._shell(
            f"helm upgrade kuberay-advisor helm/kuberay-advisor --namespace {OPERATOR_NAMESPACE} {_SIDECAR_VALUES}"
        )
        before = self._deployment()
        self._seen.trial = self._objects.apply([self._injected(before)], is_trial=True)[0]
        found = f"kubectl --namespace {OPERATOR_NAMESPACE} get deployment {_CONTAINER} --output yaml"
        self._shell(f"{found} | kuberay-advisor inject | kubectl apply --filename -")
        pod = self._wait_for_operator_pod(_SIDECAR)
        self._seen.injected = [container["name"] for container in pod["spec"]["containers"]]
        assert self._operator is not None
        logs = self._lab.folder / "kuberay-logs"
        logs.mkdir()
        # Link the log under the name used in the operator's arguments.
        os.link(self._operator.log, logs / "operator.log")
        address = self._containers.start(pod, _SIDECAR, {"kuberay-logs": logs})
        self._until(pod, _SIDECAR, lambda: _has(samples(f"{address}/metrics"), "kuberay_advisor_sidecar_scrapes_total"))
        self._load("team-b")
        self._until(pod, _SIDECAR, lambda: _has(samples(f"{address}/metrics"), _WAITS))
        self._serve("sidecar")
        self._seen.sidecar = samples(f"{address}/metrics")
        self._stop("service", "service")
        self._seen.restored = self._injected(self._injected(before), "--remove") == before

    def remove(self) -> None:
        """Uninstall the chart, and record the remaining objects."""
        self._shell(f"helm uninstall kuberay-advisor --namespace {OPERATOR_NAMESPACE}")
        assert all(line.startswith(NOT_SHOWN) for line in self._left), self._left

        def left() -> set[str]:
            return {path for path in self._objects.everything() if "kuberay-advisor" in path.rsplit("/", 1)[1]}

        wait_until("what it made to go", lambda: not {path for path in left() if "/pods/" in path}, _WAIT_SECONDS)
        self._seen.left = left()

    def _start_service(self) -> tuple[dict[str, Any], str]:
        """Return the service's Pod and its URL, once it is ready."""
        pod = self._containers.pod(OPERATOR_NAMESPACE, _CHART | {"app.kubernetes.io/component": "service"})
        address = self._containers.start(pod, "service")
        self._until(pod, "service", lambda: _page(f"{address}/readyz") != "")
        return pod, address

    def _serve(self, reads: str) -> None:
        pod, address = self._start_service()
        self._until(pod, "service", lambda: _has_report(_page(f"{address}/api/v1/operators")))
        name = f"{OPERATOR_NAMESPACE}/{_CONTAINER}"
        self._seen.pages[reads] = (_page(f"{address}/"), _page(f"{address}/api/v1/operators"))
        assert name in self._seen.pages[reads][0]

    def _stop(self, component: str, container: str) -> None:
        pod = self._containers.pod(OPERATOR_NAMESPACE, _CHART | {"app.kubernetes.io/component": component})
        self._containers.stop(pod, container)

    def _load(self, namespace: str) -> None:
        """Create six RayClusters, and wait until they are ready."""
        take_step(self._lab, Step(create=Create(count=6, workers=1, namespaces=(namespace,))))
        wait_until("the clusters", self._lab.cluster.all_ready, _WAIT_SECONDS, pause=1.0)

    def _wait_for_operator_pod(self, container: str = _CONTAINER) -> dict[str, Any]:
        """Wait for the operator's Pod with this container; map its metrics port."""
        path = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods"

        def is_replaced() -> bool:
            pods = self._lab.cluster.items(path, labelSelector="app.kubernetes.io/name=kuberay-operator")
            return len(pods) == 1 and any(entry["name"] == container for entry in pods[0]["spec"]["containers"])

        wait_until("the operator's Pod", is_replaced, _WAIT_SECONDS)
        pod = self._containers.pod(OPERATOR_NAMESPACE, _OPERATOR)
        assert self._operator is not None
        self._containers.map_port(pod, 8080, self._operator.metrics)
        return pod

    def _deployment(self) -> dict[str, Any]:
        path = f"/apis/apps/v1/namespaces/{OPERATOR_NAMESPACE}/deployments/{_CONTAINER}"
        manifest = self._lab.cluster.get(path)
        return {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {name: manifest["metadata"][name] for name in ("name", "namespace", "labels")},
            "spec": manifest["spec"],
        }

    @staticmethod
    def _injected(deployment: dict[str, Any], *options: str) -> dict[str, Any]:
        """Return the Deployment as changed by ``inject``."""
        command = [sys.executable, "-c", "from advisor.cli import main; main()", "inject", *options]
        done = subprocess.run(command, input=json.dumps(deployment), capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        (manifest,) = read_all(done.stdout)
        return manifest

    def _jobs(self, monitor: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
        """Yield a scrape job per endpoint of each selected Service.

        Job names follow Prometheus Operator.
        """
        spec = monitor["spec"]
        selector = ",".join(f"{name}={value}" for name, value in spec["selector"]["matchLabels"].items())
        for namespace in spec["namespaceSelector"]["matchNames"]:
            path = f"/api/v1/namespaces/{namespace}/services"
            for service in self._lab.cluster.items(path, labelSelector=selector):
                name = service["metadata"]["name"]
                for endpoint in spec["endpoints"]:
                    # In both charts, the Pod's port and the Service's port have the same name.
                    port_name = endpoint.get("port") or endpoint["targetPort"]
                    pod, port = self._containers.resolve_service(namespace, name, port_name)
                    labels = {"namespace": namespace, "service": name, "pod": pod["metadata"]["name"]}
                    fixed = {
                        relabeling["targetLabel"]: relabeling["replacement"]
                        for relabeling in endpoint.get("relabelings", ())
                        if "sourceLabels" not in relabeling
                    }
                    target = f"127.0.0.1:{self._containers.port(pod, port)}"
                    yield {
                        "job_name": name,
                        "metrics_path": endpoint["path"],
                        "scheme": endpoint.get("scheme", "http"),
                        "honor_labels": endpoint.get("honorLabels", False),
                        "static_configs": [{"targets": [target], "labels": labels | fixed}],
                    }

    def _run(self, prefix: str, folder: Path = ROOT) -> None:
        """Run the manual's next runnable command, which must have this prefix."""
        while self._left and self._left[0].startswith((*NOT_SHOWN, _NAMESPACE)):
            command = self._left.pop(0)
            if command.startswith(_NAMESPACE):
                self._assigned = f"{command}\n"
        assert self._left
        assert self._left[0].startswith(prefix), self._left[0]
        command = self._left.pop(0)
        self._seen.ran[command] = self._shell(f"{self._assigned}{command}", folder)

    def _shell(self, command: str, folder: Path = ROOT) -> str:
        """Run a command, assert that it succeeds, and return its output."""
        programs = self._lab.folder / "programs"
        programs.mkdir(exist_ok=True)
        if not (programs / "helm").exists():
            (programs / "helm").symlink_to(self._tools.path("helm"))
            own = programs / "kuberay-advisor"
            own.write_text(f"#!/bin/sh\nexec {sys.executable} -c 'from advisor.cli import main; main()' \"$@\"\n")
            own.chmod(0o755)
        self._lab.say(command)
        environ = {
            "PATH": f"{programs}:{os.environ['PATH']}",
            "KUBECONFIG": str(self._lab.plane.kubeconfig),
            "HOME": str(self._lab.folder),
        }
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", command],
            cwd=folder,
            env=environ,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def _until(self, pod: Mapping[str, Any], name: str, holds: Callable[[], bool]) -> None:
        def is_done() -> bool:
            self._lab.plane.processes.check()
            return holds()

        try:
            wait_until(name, is_done, _WAIT_SECONDS)
        except Exception as error:
            raise AssertionError(f"{error}; its log ends: {self._containers.log(pod, name)[-3000:]}") from error


def kubectl() -> str:
    """Return the skip reason if kubectl or bash is missing, else ""."""
    return "" if shutil.which("kubectl") and shutil.which("bash") else "there is no kubectl or bash here"


def _has(found: Samples, name: str) -> bool:
    return any(value > 0 for _, value in found.get(name, ()))


def _page(address: str) -> str:
    try:
        answer = httpx.get(address, trust_env=False, timeout=10.0)
    except httpx.HTTPError:
        return ""
    return answer.text if answer.is_success else ""


def _has_report(answer: str) -> bool:
    reports = [operator["report"] for operator in json.loads(answer)["operators"]] if answer else []
    return bool(reports) and None not in reports


def _names(address: str, selector: str) -> set[str]:
    try:
        answer = httpx.get(f"{address}/api/v1/query", params={"query": selector}, trust_env=False, timeout=10.0)
    except httpx.HTTPError:
        return set()
    if not answer.is_success:  # Prometheus answers with 503 while it starts
        return set()
    return {series["metric"]["__name__"] for series in answer.json().get("data", {}).get("result", ())}
