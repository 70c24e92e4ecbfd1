"""The KubeRay operator under test: a process in a cgroup that reaches the API server through the proxy."""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

import httpx

from fakes.ports import free_ports
from fakes.processes import Process, wait_until
from lab.binaries import Toolbox
from lab.cgroup import Container
from lab.cluster import Cluster
from lab.control_plane import OPERATOR_NAMESPACE, ControlPlane
from lab.scenario import OperatorSettings, ScenarioError

_START_SECONDS: Final = 90.0
_POD: Final = "kuberay-operator-0"
_LEADS: Final = 'controller_runtime_max_concurrent_reconciles{controller="raycluster"}'


class Operator:
    """An operator process with its metrics URL and log."""

    def __init__(self, process: Process, metrics: str, log: Path, args: tuple[str, ...]) -> None:
        self.process = process
        self.metrics = metrics
        """The address of its ``/metrics``."""
        self.log = log
        """Its info-level log file; stdout and stderr go to ``process.log``."""
        self.args = args
        """Its command line as it would appear in a Pod, without local paths."""

    def exposes(self, text: str) -> bool:
        """Whether the metrics endpoint responds and contains this text."""
        try:
            return text in httpx.get(self.metrics, trust_env=False, timeout=5.0).text
        except httpx.HTTPError:
            return False


def _list_newer_flags(settings: OperatorSettings) -> list[str]:
    """Return the release-dependent flags; older releases have fixed QPS and burst."""
    since = {"--enable-metrics=true": (1, 4), f"--qps={settings.qps:g}": (1, 5), f"--burst={settings.burst}": (1, 5)}
    release = tuple(map(int, settings.release.split(".")))
    return [flag for flag, first in since.items() if release >= first]


def start_operator(
    plane: ControlPlane,
    tools: Toolbox,
    container: Container,
    folder: Path,
    settings: OperatorSettings,
    name: str,
    more_environ: Mapping[str, str] | None = None,
) -> Operator:
    """Install the release's CRDs, start the operator, and wait for its controllers.

    A standby runs no controllers, so only its metrics endpoint is awaited.

    Raises:
        ScenarioError: the CPU limit cannot be set on this machine.
        LabError: it does not start.
    """
    try:
        container.limit_cpu(settings.cpu_limit_cores)
    except OSError as error:
        raise ScenarioError(str(error)) from error
    plane.serve_ray_kinds(settings.release)
    metrics, probes = free_ports(2)
    log = folder / f"{name}.file.log"
    output_log = folder / f"{name}.log"
    for path in (log, output_log):
        path.unlink(missing_ok=True)
    flags = (
        f"--reconcile-concurrency={settings.concurrency}",
        f"--metrics-addr=127.0.0.1:{metrics}",
        f"--health-probe-bind-address=127.0.0.1:{probes}",
        *_list_newer_flags(settings),
        "--enable-leader-election=true",
        f"--leader-election-namespace={OPERATOR_NAMESPACE}",
        f"--log-file-path={log}",
        *(() if settings.log_level is None else (f"--zap-log-level={settings.log_level}",)),
        *settings.args,
    )
    environ = {
        "KUBECONFIG": str(plane.operator_kubeconfig),
        "POD_NAMESPACE": OPERATOR_NAMESPACE,
        "POD_NAME": _POD,
        **(more_environ or {}),
    }
    command: tuple[str | Path, ...] = (tools.path(f"operator-{settings.release}"), *flags)
    process = plane.processes.start(Process(name, command, output_log, environ, container.entrances()))
    shown = tuple(flag.replace(str(folder), "/var/log/kuberay") for flag in flags)
    operator = Operator(process, f"http://127.0.0.1:{metrics}/metrics", log, ("kuberay-operator", *shown))

    def is_up() -> bool:
        process.check()
        return operator.exposes("go_goroutines" if settings.standby else _LEADS)

    wait_until(f"{name} to work", is_up, _START_SECONDS)
    return operator


def create_operator_objects(cluster: Cluster, operator: Operator, release: str, namespace: str) -> None:
    """Create the Deployment and Pod by which a user's commands find the process."""
    labels = {"app.kubernetes.io/name": "kuberay-operator"}
    image = f"quay.io/kuberay/operator:v{release}"
    container = {"name": "kuberay-operator", "image": image, "command": ["/manager"], "args": operator.args[1:]}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container], "nodeName": "node-0"}}
    spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}
    deployment = {"metadata": {"name": "kuberay-operator", "labels": labels}, "spec": spec}
    cluster.post(f"/apis/apps/v1/namespaces/{namespace}/deployments", deployment)
    pods = f"/api/v1/namespaces/{namespace}/pods"
    cluster.post(pods, template | {"metadata": {"name": _POD, "labels": labels}})
    wait_until("the Pod", lambda: cluster.get(f"{pods}/{_POD}")["status"].get("phase") == "Running", _START_SECONDS)
