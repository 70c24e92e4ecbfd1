"""A platform on the real node that keeps its finished RayJobs."""

import time
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from lab.cluster import Cluster
from lab.node.deploy import apply, create_namespace
from lab.node.machine import NODE_ADDRESS, Node
from lab.ray_objects import ray_object

_NAMESPACE: Final = "finished-jobs"
_JOBS: Final = f"/apis/ray.io/v1/namespaces/{_NAMESPACE}/rayjobs"
_ACCOUNT: Final = "probe-trial"


class Platform:
    """The node and its finished jobs. It must be used from the node's network."""

    def __init__(self, node: Node) -> None:
        self.node = node
        apply(node, [create_namespace(_NAMESPACE)])
        self.cluster = Cluster(f"https://{NODE_ADDRESS}:6443", _create_token(node))
        self.job_count = len(self.cluster.items(_JOBS))

    def add_jobs(self, job_count: int) -> None:
        """Add finished jobs until there are that many. No operator may run, or it would start them."""
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self._add_finished_job, range(self.job_count, job_count)))
        self.job_count = max(self.job_count, job_count)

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
        self.cluster.post(_JOBS, job)
        self.cluster.patch(f"{_JOBS}/{name}/status", {"status": status})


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
