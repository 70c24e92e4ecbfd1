"""Peak memory of a running sidecar when every Pod is stuck, with messages and Events of its own.

The API server is the tests' own, on loopback. The sidecar lists all objects, gets enough changes and errors to fill its
histories, which no memory limit shortens, and serves its metrics and its recording.
"""

import time
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final
from urllib.request import urlopen

from fakes.kubernetes.api_server import ApiServer, owned_by, raw, served, write_kubeconfig
from fakes.sidecar.processes import line, operator, samples, sidecar

_PODS_PER_CLUSTER: Final = 10
_HISTORY: Final = 20_000
"""Changes and log records that the sidecar keeps."""
_BATCH: Final = 500
_TIMEOUT_SECONDS: Final = 900.0


def measure_stuck(pods: int) -> tuple[float, float]:
    """Return the sidecar's peak resident memory in MiB, and the number of RayClusters that it counts as blocked."""
    api, clusters = ApiServer(), max(1, pods // _PODS_PER_CLUSTER)
    pods = clusters * _PODS_PER_CLUSTER
    # One RayCluster was created each second, until ten minutes ago.
    created = [_format_time(time.time() - 600.0 - clusters + number) for number in range(clusters)]
    for number in range(clusters):
        api.put(raw("RayCluster", _name_cluster(number), generation=1, creationTimestamp=created[number]))
    for number in range(pods):
        since = created[number // _PODS_PER_CLUSTER]
        api.put(_make_pod(number, since, "ErrImagePull"))
        _put_events(api, number, since)
    api.compact()
    with TemporaryDirectory() as folder, operator() as metrics, served(api) as server:
        log = Path(folder, "operator.log")
        log.write_text("".join(_list_errors(clusters)))
        kubeconfig = write_kubeconfig(Path(folder, "kubeconfig"), server)
        options = ("--operator-metrics", metrics, "--kubeconfig", str(kubeconfig), "--log-file", str(log))
        with sidecar(*options, "--from-start", "--memory-limit", "1024") as (address, process):
            _wait_until_idle(address)
            for first in range(0, _HISTORY, _BATCH):
                with api.changed:
                    for number in range(first, first + _BATCH):
                        since = created[number % pods // _PODS_PER_CLUSTER]
                        api.put(_make_pod(number % pods, since, "ImagePullBackOff"))
            _wait_until_idle(address)
            for name in ("metrics.om", "log.jsonl", "objects.jsonl"):
                with urlopen(f"{address}/v1/recording/{name}", timeout=_TIMEOUT_SECONDS) as response:  # noqa: S310
                    response.read()
            series = samples(address)["kuberay_advisor_blocked_objects"]
            status = Path(f"/proc/{process.pid}/status").read_text()
    blocked = sum(count for labels, count in series if labels["reason"] == "image-pull-failed")
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024, blocked


def _wait_until_idle(address: str) -> None:
    """Wait until the sidecar has begun all its watches, and uses little CPU besides answering."""
    deadline, before = time.monotonic() + _TIMEOUT_SECONDS, 0.0
    while time.monotonic() < deadline:
        time.sleep(10.0)
        found = samples(address)
        requests = found.get("kuberay_advisor_requests_total", [])
        watches = {labels["kind"]: count for labels, count in requests if labels["verb"] == "watch"}
        ((_, used),) = found.get("kuberay_advisor_sidecar_cpu_seconds_total", [({}, before)])
        if "Pod" in watches and watches.get("Event", 0) > 1 and used - before < 0.5:
            return
        before = used
    raise TimeoutError("the sidecar did not catch up")


def _format_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _name_cluster(number: int) -> str:
    return f"training-run-{number:05d}"


def _name_pod(number: int) -> str:
    return f"{_name_cluster(number // _PODS_PER_CLUSTER)}-gpu-group-worker-{number:05d}"


def _describe_pull(number: int) -> str:
    """Return containerd's error; its local port makes it differ for each Pod."""
    image = f"registry.example.com/ml/ray:run-{number // _PODS_PER_CLUSTER}"
    return (
        f'Failed to pull image "{image}": failed to pull and unpack image "{image}": failed to resolve reference '
        f'"{image}": failed to do request: read tcp 10.0.0.7:{30_000 + number}->10.0.0.9:443: connection reset by peer'
    )


def _make_pod(number: int, since: str, reason: str) -> dict[str, Any]:
    cluster, name = _name_cluster(number // _PODS_PER_CLUSTER), _name_pod(number)
    labels = {"ray.io/cluster": cluster, "ray.io/node-type": "worker" if number % _PODS_PER_CLUSTER else "head"}
    conditions = {"PodScheduled": "True", "PodReadyToStartContainers": "True", "Initialized": "True", "Ready": "False"}
    waiting = {"reason": reason, "message": f"{reason}: {_describe_pull(number)}"}
    status = {
        "phase": "Pending",
        "conditions": [
            {"type": kind, "status": holds, "lastTransitionTime": since} for kind, holds in conditions.items()
        ],
        "containerStatuses": [{"name": "ray-worker", "state": {"waiting": waiting}}],
    }
    owners = owned_by("RayCluster", cluster)
    return raw("Pod", name, labels=labels, ownerReferences=owners, creationTimestamp=since) | {"status": status}


def _put_events(api: ApiServer, number: int, since: str) -> None:
    """Put the Events that a kubelet writes for a failing pull."""
    name, now = _name_pod(number), _format_time(time.time() - number % 300)
    shared = {"involvedObject": {"kind": "Pod", "name": name, "uid": f"uid-{name}"}, "count": 5}
    shared |= {"firstTimestamp": since, "lastTimestamp": now}
    api.put(raw("Event", f"{name}.0") | shared | {"type": "Normal", "reason": "Pulling", "message": "Pulling image"})
    for index, message in enumerate((_describe_pull(number), "Error: ErrImagePull", "Error: ImagePullBackOff"), 1):
        api.put(raw("Event", f"{name}.{index}") | shared | {"type": "Warning", "reason": "Failed", "message": message})


def _list_errors(clusters: int) -> list[str]:
    """Return a log of failed reconciles."""
    lines = []
    for number in range(_HISTORY // 2):
        key = {"name": _name_cluster(number % clusters), "namespace": "team-a"}
        error = f'pods "{_name_pod(number)}" is forbidden: exceeded quota: gpus, requested: nvidia.com/gpu=1'
        lines.append(line("Reconciling Ingress", f"{number:036d}", RayCluster=key))
        lines.append(line("Reconciler error", f"{number:036d}", RayCluster=key, level="error", error=error))
    return lines
