"""A cluster on loopback with a simulated KubeRay operator behind the API server's proxy."""

import contextlib
import json
import subprocess
import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final
from urllib.request import urlopen

from advisor.signals.samples.series_names import CORE_SERIES
from fakes.kubernetes.api_server import ApiServer, raw
from fakes.waiting import HANG_SECONDS

POD: Final = "kuberay-operator-0"
NODE: Final = "node-1"
_LABELS: Final = {"app.kubernetes.io/name": "kuberay-operator", "app.kubernetes.io/component": "kuberay-operator"}


def make_container(*args: str, **more: Any) -> dict[str, Any]:
    """The operator's container as in KubeRay's chart."""
    limits = {"cpu": "100m", "memory": "512Mi"}
    return {
        "name": "kuberay-operator",
        "image": "quay.io/kuberay/operator:v1.7.0",
        "command": ["/manager"],
        "args": list(args),
        "resources": {"limits": limits},
        **more,
    }


def install_operator(
    api: ApiServer,
    *args: str,
    namespace: str = "kuberay",
    replicas: int = 1,
    status: dict[str, Any] | None = None,
    **more: Any,
) -> None:
    """Put the operator's Deployment and Pod into a cluster."""
    put_deployment(api, *args, namespace=namespace, replicas=replicas, **more)
    if replicas:
        put_operator_pod(api, namespace=namespace, status=status)


def put_deployment(
    api: ApiServer,
    *args: str,
    namespace: str = "kuberay",
    replicas: int = 1,
    status: dict[str, Any] | None = None,
    metadata: dict[str, Any] | None = None,
    **more: Any,
) -> None:
    spec = {"containers": [make_container(*args, **more.pop("container", {}))], **more}
    deployment = {"replicas": replicas, "selector": {"matchLabels": _LABELS}, "template": {"spec": spec}}
    own_metadata: dict[str, Any] = {"labels": _LABELS, **(metadata or {})}
    body = raw("Deployment", "kuberay-operator", namespace=namespace, **own_metadata)
    api.put(body | {"spec": deployment, "status": status or {}})


def put_operator_pod(
    api: ApiServer, name: str = POD, *, namespace: str = "kuberay", status: dict[str, Any] | None = None, **spec: Any
) -> None:
    """Put a Pod of the operator, by default one that has been ready for an hour."""
    started = format_time(api.now() - 3600)
    ready = {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": started}],
        "containerStatuses": [{"name": "kuberay-operator", "state": {"running": {"startedAt": started}}}],
    }
    body = raw("Pod", name, namespace=namespace, labels=_LABELS, creationTimestamp=started)
    api.put(body | {"spec": {"nodeName": NODE, **spec}, "status": status or ready})


def make_crash_status(api: ApiServer, reason: str = "OOMKilled") -> dict[str, Any]:
    """The status of an operator in CrashLoopBackOff."""
    ended = format_time(api.now() - 20)
    container = {
        "name": "kuberay-operator",
        "restartCount": 14,
        "state": {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 5m0s restarting failed container"}},
        "lastState": {
            "terminated": {"reason": reason, "exitCode": 137 if reason == "OOMKilled" else 1, "finishedAt": ended}
        },
    }
    conditions = [{"type": "Ready", "status": "False", "lastTransitionTime": ended}]
    return {"phase": "Running", "conditions": conditions, "containerStatuses": [container]}


def format_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def make_log_line(seconds: float, message: str) -> tuple[str, str]:
    """Return the kubelet's timestamp and a line of the operator's log."""
    return format_time(seconds), json.dumps({"level": "info", "ts": format_time(seconds), "msg": message})


def get_metrics_path(pod: str = POD, namespace: str = "kuberay") -> str:
    return f"/api/v1/namespaces/{namespace}/pods/{pod}:8080/proxy/metrics"


def read_idle_metrics() -> bytes:
    names = [name for name in CORE_SERIES if name != "rest_client_requests_total"]
    lines = [f'{name}{{controller="raycluster"}} {int("max" in name)}\n' for name in names]
    return "".join((*lines, 'rest_client_requests_total{code="200",method="GET"} 9\n')).encode()


@contextlib.contextmanager
def simulated_metrics(api: ApiServer, workload: Path) -> Iterator[None]:
    """Serve a simulated operator's metrics behind the proxy."""
    program = [sys.executable, "-c", "from advisor.cli import main; main()"]
    command = [*program, "simulate", str(workload), "--serve", "127.0.0.1:0"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        assert process.stderr is not None
        address = process.stderr.readline().split()[1].removesuffix("/metrics;")

        def read(path: str) -> bytes:
            with urlopen(address + path, timeout=HANG_SECONDS) as answer:
                found: bytes = answer.read()
                return found

        api.proxied[get_metrics_path()] = lambda: read("/metrics")
        api.proxied[f"/api/v1/nodes/{NODE}/proxy/metrics/cadvisor"] = lambda: read("/metrics/cadvisor")
        try:
            yield
        finally:
            process.terminate()


def put_pulled_pod(api: ApiServer, created: float) -> None:
    """Put a Pod of the RayCluster `one` that pulled its image for 60 s, which only an Event shows."""

    def stamp(seconds: float) -> str:
        return datetime.fromtimestamp(created + seconds, UTC).isoformat()

    reached = {"PodScheduled": 1, "PodReadyToStartContainers": 63}
    status = {
        "conditions": [
            {"type": name, "status": "True", "lastTransitionTime": stamp(at)} for name, at in reached.items()
        ],
        "containerStatuses": [{"state": {"running": {"startedAt": stamp(62)}}}],
    }
    api.put(raw("Pod", "pod", creationTimestamp=stamp(0)) | {"status": status})
    pod = {"kind": "Pod", "name": "pod", "uid": "uid-pod"}
    api.put(raw("Event", "pod.1") | {"involvedObject": pod, "reason": "Pulling", "firstTimestamp": stamp(2)})
