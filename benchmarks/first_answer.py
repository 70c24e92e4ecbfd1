"""Time and memory until the first answer of ``analyze --kubernetes``, in a cluster with ten thousand Pods.

``python -m benchmarks.first_answer [PODS]``. An API server on loopback has RayClusters of ten Pods each, of which every
tenth cannot be scheduled, an Event for each Pod, and a full log file. The command runs in its own process, and is timed
from its start. The baseline is a process that only lists the Pods and parses each page with ``json.loads``.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Any

from benchmarks.material import log_lines
from fakes.kubernetes.api_server import TOKEN, ApiServer, owned_by, raw, served, write_kubeconfig
from fakes.kubernetes.operator_cluster import POD, format_time, get_metrics_path, install_operator, read_idle_metrics

PODS = 10_000
_CLUSTER_PODS = 10
_LOG_LINES = 25_000
"""About 10 MiB, at which the kubelet rotates a log."""
_UNSCHEDULABLE = "0/300 nodes are available: 300 Insufficient nvidia.com/gpu."
_CONDITIONS = ("PodScheduled", "PodReadyToStartContainers", "Initialized", "ContainersReady", "Ready")

_BASELINE = """
import json, sys, urllib.request
token = ""
while True:
    url = f"{sys.argv[1]}/api/v1/pods?limit=500&labelSelector=ray.io/cluster&continue={token}"
    request = urllib.request.Request(url, headers={"Authorization": sys.argv[2]})
    page = json.loads(urllib.request.urlopen(request).read())
    if not (token := page["metadata"]["continue"]):
        break
print("first answer", file=sys.stderr, flush=True)
input()
"""


def _make_container(name: str) -> dict[str, Any]:
    field = {"fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.labels['ray.io/cluster']"}}
    probe = {"exec": {"command": ["bash", "-c", "wget -q -O- http://localhost:52365/api/healthz | grep success"]}}
    return {
        "name": name,
        "image": "rayproject/ray:2.46.0",
        "args": ["ulimit -n 65536; ray start --address=head:6379 --block --metrics-export-port=8080 --num-cpus=4"],
        "env": [{"name": f"RAY_VARIABLE_{number}", "valueFrom": field} for number in range(16)],
        "resources": {part: {"cpu": "4", "memory": "16Gi", "nvidia.com/gpu": "1"} for part in ("limits", "requests")},
        "livenessProbe": probe,
        "readinessProbe": probe,
    }


_SPEC = {"initContainers": [_make_container("wait-gcs-ready")], "containers": [_make_container("ray")]}
_FIELDS: dict[str, Any] = {
    f'k:{{"name":"RAY_VARIABLE_{number}"}}': {".": {}, "f:name": {}, "f:valueFrom": {}} for number in range(32)
}


def _make_pod_status(stamp: str, *, is_scheduled: bool) -> dict[str, Any]:
    if not is_scheduled:
        condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": _UNSCHEDULABLE}
        return {"phase": "Pending", "conditions": [condition | {"lastTransitionTime": stamp}]}
    container = {"imageID": f"docker.io/rayproject/ray@sha256:{'0' * 64}", "ready": True, "restartCount": 0}
    ended = {"terminated": {"exitCode": 0, "reason": "Completed", "startedAt": stamp, "finishedAt": stamp}}
    return {
        "phase": "Running",
        "conditions": [{"type": name, "status": "True", "lastTransitionTime": stamp} for name in _CONDITIONS],
        "initContainerStatuses": [container | {"name": "wait-gcs-ready", "state": ended}],
        "containerStatuses": [container | {"name": "ray", "state": {"running": {"startedAt": stamp}}}],
    }


def _make_cluster(number: int, stamp: str) -> Iterator[dict[str, Any]]:
    """Yield a RayCluster, its Pods and their Events."""
    name, is_scheduled = f"rc-{number:03}", number % 10 > 0
    managed = [{"manager": manager, "time": stamp, "fieldsV1": _FIELDS} for manager in ("manager", "kubelet")]
    common: dict[str, Any] = {"creationTimestamp": stamp, "managedFields": managed}
    workers = _CLUSTER_PODS - 1
    status = {"desiredWorkerReplicas": workers, "observedGeneration": 1}
    ready = {"state": "ready", "readyWorkerReplicas": workers} if is_scheduled else {}
    yield raw("RayCluster", name, generation=1, **common) | {"spec": {"headGroupSpec": _SPEC}, "status": status | ready}
    for index in range(_CLUSTER_PODS):
        labels = {"ray.io/cluster": name, "ray.io/node-type": "worker" if index else "head", "ray.io/group": "gpu"}
        pod = raw("Pod", f"{name}-{index}", labels=labels, ownerReferences=owned_by("RayCluster", name), **common)
        yield pod | {"spec": _SPEC, "status": _make_pod_status(stamp, is_scheduled=is_scheduled)}
        event = {"type": "Warning", "reason": "FailedScheduling", "message": _UNSCHEDULABLE}
        if is_scheduled:
            event = {"type": "Normal", "reason": "Pulling", "message": 'Pulling image "rayproject/ray:2.46.0"'}
        involved = {"kind": "Pod", "name": f"{name}-{index}", "uid": pod["metadata"]["uid"]}
        yield raw("Event", f"{name}-{index}.1") | event | {"involvedObject": involved, "firstTimestamp": stamp}


def fill_cluster(api: ApiServer, pods: int) -> None:
    """Put an operator, its log and its objects into a cluster."""
    install_operator(api)
    api.proxied[get_metrics_path()] = read_idle_metrics
    start = time.time() - 300
    for number in range(pods // _CLUSTER_PODS):
        for body in _make_cluster(number, format_time(start)):
            api.put(body)
    api.compact()
    for number, line in enumerate(islice(log_lines(_LOG_LINES), _LOG_LINES)):
        stamp = format_time(start + number * 0.01)
        api.say(f"kuberay/{POD}", stamp, json.dumps(json.loads(line) | {"ts": f"{stamp[:23]}Z"}, separators=(",", ":")))


def measure(arguments: Sequence[str]) -> tuple[float, float, float]:
    """Return wall seconds, CPU seconds and peak MiB of a process, when it prints its first answer."""
    begin = time.monotonic()
    pipe = subprocess.PIPE
    with subprocess.Popen([sys.executable, *arguments], stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
        assert process.stderr is not None
        answer = next((line for line in process.stderr if line.startswith("first answer")), None)
        seconds = time.monotonic() - begin
        if answer is None or "before everything" in answer:
            process.kill()
            raise SystemExit(f"no complete first answer: {answer}")
        folder = Path(f"/proc/{process.pid}")
        ticks = (folder / "stat").read_text().rpartition(")")[2].split()[11:13]
        peak_kibibytes = (folder / "status").read_text().partition("VmHWM:")[2].split()[0]
        process.terminate()
        process.communicate()
    return seconds, sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"), int(peak_kibibytes) / 1024


def main() -> None:
    """Measure both and print the ratios."""
    pods = int(sys.argv[1]) if len(sys.argv) > 1 else PODS
    api = ApiServer()
    fill_cluster(api, pods)
    with served(api) as address, tempfile.TemporaryDirectory() as folder:
        kubeconfig = write_kubeconfig(Path(folder) / "kubeconfig", address)
        options = ("--kubernetes", "--kubeconfig", str(kubeconfig), "--for", "3m")
        ours = measure(["-c", "from advisor.cli import main; main()", "analyze", *options])
        baseline = measure(["-c", _BASELINE, address, f"Bearer {TOKEN}"])
    pod_bytes = len(json.dumps(list(_make_cluster(1, format_time(0)))[1]))
    print(f"{pods:,} Pods of {pod_bytes / 1000:.0f} kB, as many Events, {_LOG_LINES:,} log lines")
    for name, (seconds, cpu_seconds, mebibytes) in (("first answer", ours), ("only listing the Pods", baseline)):
        print(f"{name:22} {seconds:6.2f} s, {cpu_seconds:5.2f} s of CPU, {mebibytes:6.1f} MiB")
    print(
        "as ratios: time {:.2f}, CPU {:.2f}, memory {:.2f}".format(
            *(a / b for a, b in zip(ours, baseline, strict=True))
        )
    )


if __name__ == "__main__":
    main()
