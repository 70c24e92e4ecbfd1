"""A platform with many finished RayJobs, and what the kubelet and the kernel count for its operator."""

import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, Final

import httpx

from fakes.processes import LabError, wait_until
from lab.cluster import Cluster
from lab.control_plane import OPERATOR_NAMESPACE
from lab.manifests import Manifests, named
from lab.node.deploy import apply, create_namespace, read_kuberay
from lab.node.machine import NODE_ADDRESS, Node, find_pod_cgroup
from lab.node.replicas import OPERATOR, OPERATOR_PODS, run_kubectl
from lab.ray_objects import ray_object

_NAMESPACE: Final = "finished-jobs"
_JOBS: Final = f"/apis/ray.io/v1/namespaces/{_NAMESPACE}/rayjobs"
_ACCOUNT: Final = "probe-trial"
_START_SECONDS: Final = 240
_TIMED_SCRAPES: Final = 5
_PAUSE_SECONDS: Final = 1.7
"""Between timed scrapes. It does not divide the probes' period of 5 s, so few scrapes meet a probe."""
_IDLE_SHARE: Final = 0.8
"""A new operator uses its whole CPU limit until it has reconciled each job."""
_CHART_ARGUMENTS: Final = ("--enable-metrics=true", "--reconcile-concurrency=1", "--qps=100", "--burst=200")
"""KubeRay's chart passes these, and its plain manifests do not. The first one exposes series for each RayJob."""
CPU_LIMIT_CORES: Final = 0.1
"""That of KubeRay's chart and of its plain manifests."""


@dataclass(frozen=True, slots=True)
class Reading:
    """The counters of the operator's Pod, which go on when its container restarts."""

    at: float
    cpu_seconds: float
    restarts: int

    def share_of_limit_since(self, earlier: "Reading") -> float:
        return (self.cpu_seconds - earlier.cpu_seconds) / (self.at - earlier.at) / CPU_LIMIT_CORES


class Platform:
    """It must be used from the node's network."""

    def __init__(self, node: Node) -> None:
        self.node = node
        apply(node, [create_namespace(_NAMESPACE), *_read_kuberay_as_chart()])
        self._cluster = Cluster(f"https://{NODE_ADDRESS}:6443", _create_token(node))
        self.job_count = len(self._cluster.items(_JOBS))

    def start_operator(self, job_count: int) -> None:
        """Start a new operator Pod beside at least that many finished jobs. No operator sees a job before its end."""
        run_kubectl(self.node, "scale", OPERATOR, "--replicas=0")
        run_kubectl(self.node, "delete", "pods", OPERATOR_PODS)
        # Without its lease, the new operator leads immediately.
        run_kubectl(self.node, "delete", "leases,events", "--all")
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self._add_finished_job, range(self.job_count, job_count)))
        self.job_count = max(self.job_count, job_count)
        run_kubectl(self.node, "scale", OPERATOR, "--replicas=1")
        wait_until("the operator's container", self._has_container, _START_SECONDS, pause=1.0)

    def wait_until_idle(self) -> None:
        """Wait until the operator is ready, and has finished the work of its start."""

        def is_idle() -> bool:
            before = self.read()
            time.sleep(5.0)
            return self.read().share_of_limit_since(before) < _IDLE_SHARE

        run_kubectl(self.node, "rollout", "status", OPERATOR, f"--timeout={_START_SECONDS}s")
        wait_until("an idle operator", is_idle, _START_SECONDS, pause=0.0)

    def read(self) -> Reading:
        pod = self._get_pod()
        usage = find_pod_cgroup(pod["metadata"]["uid"], "cpuacct") / "cpuacct.usage"
        cpu_seconds = int(usage.read_text(encoding="utf-8")) / 1e9
        return Reading(time.time(), cpu_seconds, pod["status"]["containerStatuses"][0]["restartCount"])

    def time_scrape(self) -> float:
        """Return the median seconds of a few scrapes, which ask as the kubelet does: directly, and uncompressed."""
        url = f"http://{self._get_pod()['status']['podIP']}:8080/metrics"
        seconds = []
        for _ in range(_TIMED_SCRAPES):
            answer = httpx.get(url, headers={"Accept-Encoding": "identity"}, timeout=30.0, trust_env=False)
            seconds.append(answer.raise_for_status().elapsed.total_seconds())
            time.sleep(_PAUSE_SECONDS)
        return statistics.median(seconds)

    def _list_pods(self) -> list[dict[str, Any]]:
        selector = OPERATOR_PODS.removeprefix("--selector=")
        return self._cluster.items(f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods", labelSelector=selector)

    def _has_container(self) -> bool:
        return any(pod["status"]["phase"] == "Running" for pod in self._list_pods())

    def _get_pod(self) -> dict[str, Any]:
        pods = self._list_pods()
        if len(pods) != 1:
            raise LabError(f"the operator has {len(pods)} Pods")
        return pods[0]

    def _add_finished_job(self, number: int) -> None:
        name = f"finished-{number}"
        job = ray_object("RayJob", _NAMESPACE, name, 0)
        job["spec"]["shutdownAfterJobFinishes"] = True
        status = {
            "jobDeploymentStatus": "Complete",
            "jobStatus": "SUCCEEDED",
            "jobId": name,
            "rayClusterName": f"{name}-abcde",
            "startTime": _format_hours_ago(25),
            "endTime": _format_hours_ago(24),
            "succeeded": 1,
        }
        self._cluster.post(_JOBS, job)
        self._cluster.patch(f"{_JOBS}/{name}/status", {"status": status})


def _read_kuberay_as_chart() -> Manifests:
    """Return KubeRay's plain manifests, which have the limits and probes of its chart, with the chart's arguments."""
    manifests = read_kuberay()
    named(manifests, "Deployment")["spec"]["template"]["spec"]["containers"][0]["args"] += _CHART_ARGUMENTS
    return manifests


def _format_hours_ago(hours: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() - hours * 3600))


def _create_token(node: Node) -> str:
    """Return a token with all rights, since `Cluster` takes no client certificate."""
    metadata = {"name": _ACCOUNT}
    binding = {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRoleBinding",
        "metadata": metadata,
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": _ACCOUNT, "namespace": _NAMESPACE}],
    }
    apply(node, [{"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}, binding], _NAMESPACE)
    return node.run("kubectl", "create", "token", _ACCOUNT, f"--namespace={_NAMESPACE}", "--duration=2h").strip()
