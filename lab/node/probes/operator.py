"""One installation of KubeRay with its chart's defaults, and what the kubelet and the kernel count for its Pod."""

import json
import statistics
import time
from dataclasses import dataclass
from typing import Any, Final

import httpx

from fakes.processes import LabError, wait_until
from lab.control_plane import OPERATOR_NAMESPACE
from lab.manifests import Manifests, named
from lab.node.deploy import apply, create_namespace, read_kuberay
from lab.node.machine import find_pod_cgroup
from lab.node.probes.platform import Platform
from lab.node.replicas import OPERATOR, OPERATOR_PODS

_START_SECONDS: Final = 240
_TIMED_SCRAPES: Final = 15
"""The times of single scrapes differ by a factor of four."""
_PAUSE_SECONDS: Final = 1.7
"""Between timed scrapes. It does not divide the probes' period of 5 s, so only some scrapes meet a probe."""
_IDLE_SHARE: Final = 0.8
"""A new operator uses its whole CPU limit until it has reconciled each job."""
_CHART_ARGUMENTS: Final = ("--enable-metrics=true", "--reconcile-concurrency=1", "--qps=100", "--burst=200")
"""KubeRay's chart passes these, and its plain manifests do not. The first one exposes series for each RayJob."""
_CPU_LIMIT_CORES: Final = 0.1


@dataclass(frozen=True, slots=True)
class Reading:
    """The counters of the operator's Pod, which go on when its container restarts."""

    at: float
    cpu_seconds: float
    restarts: int

    def share_of_limit_since(self, earlier: "Reading") -> float:
        return (self.cpu_seconds - earlier.cpu_seconds) / (self.at - earlier.at) / _CPU_LIMIT_CORES


@dataclass(frozen=True, slots=True)
class Operator:
    """Operators in different namespaces have their own leases. They share the finished jobs, which none changes."""

    platform: Platform
    namespace: str = OPERATOR_NAMESPACE

    def start(self) -> None:
        """Install the operator, and wait until its container runs."""
        apply(self.platform.node, [create_namespace(self.namespace), *self._make_manifests()], self.namespace)
        wait_until("the operator's container", self._has_container, _START_SECONDS, pause=1.0)

    def stop(self) -> None:
        """Remove the operator, with its lease and its Events."""
        manifests = json.dumps({"apiVersion": "v1", "kind": "List", "items": self._list_own_manifests()})
        self._run_kubectl("delete", "--ignore-not-found", "--filename=-", stdin=manifests)
        self._run_kubectl("delete", "pods", OPERATOR_PODS)
        self._run_kubectl("delete", "leases,events", "--all")

    def wait_until_ready(self) -> None:
        self._run_kubectl("rollout", "status", OPERATOR, f"--timeout={_START_SECONDS}s")

    def wait_until_idle(self) -> None:
        """Wait until the operator is ready, and has finished the work of its start."""

        def is_idle() -> bool:
            before = self.read()
            time.sleep(5.0)
            return self.read().share_of_limit_since(before) < _IDLE_SHARE

        self.wait_until_ready()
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
        return self.platform.cluster.items(f"/api/v1/namespaces/{self.namespace}/pods", labelSelector=selector)

    def _has_container(self) -> bool:
        return any(pod["status"]["phase"] == "Running" for pod in self._list_pods())

    def _get_pod(self) -> dict[str, Any]:
        pods = self._list_pods()
        if len(pods) != 1:
            raise LabError(f"the operator has {len(pods)} Pods")
        return pods[0]

    def _run_kubectl(self, *words: str, stdin: str = "") -> None:
        self.platform.node.run("kubectl", *words, f"--namespace={self.namespace}", stdin=stdin)

    def _make_manifests(self) -> Manifests:
        """Return KubeRay's plain manifests with the chart's arguments; their limits and probes are the chart's."""
        manifests = read_kuberay(self.namespace)
        named(manifests, "Deployment")["spec"]["template"]["spec"]["containers"][0]["args"] += _CHART_ARGUMENTS
        named(manifests, "ClusterRoleBinding")["metadata"]["name"] += f"-of-{self.namespace}"
        return manifests

    def _list_own_manifests(self) -> Manifests:
        return [manifest for manifest in self._make_manifests() if manifest["kind"] != "ClusterRole"]
