"""One Ray object of a team, and what its users, Kueue and nodes do to it."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal

from lab.cluster import Cluster
from lab.pod_starts import DRAINS
from lab.ray_objects import PLURALS, ray_object

Fields = Mapping[str, Any]
Role = Literal["head", "worker"]
_CLUSTER_FIELDS: Final = {"RayJob": "rayClusterSpec", "RayService": "rayClusterConfig"}
NO_DASHBOARD_PORT: Final[Fields] = {
    "containers": [{"name": "ray", "image": "ray", "ports": [{"name": "metrics", "containerPort": 8080}]}]
}
"""Fields of a head Pod whose Service then lacks the port that a RayJob needs."""


@dataclass(frozen=True, slots=True)
class Workload:
    """A Ray object, which need not exist yet. Keywords in camel case are fields of the API."""

    api: Cluster
    kind: str
    namespace: str
    name: str

    @property
    def path(self) -> str:
        return f"/apis/ray.io/v1/namespaces/{self.namespace}/{PLURALS[self.kind]}/{self.name}"

    @property
    def namespace_path(self) -> str:
        return f"/api/v1/namespaces/{self.namespace}"

    def create(self, /, workers: int = 2, **fields: Any) -> None:
        """Create it with further fields of its spec; None removes one.

        ``metadata``, ``cluster``, ``head``, ``head_pod``, ``group`` and ``worker_pod`` have fields for those parts.
        """
        # Through JSON, since head and workers share one template.
        body = json.loads(json.dumps(ray_object(self.kind, self.namespace, self.name, workers)))
        cluster = self._get_cluster_spec(body)
        head, group = cluster["headGroupSpec"], cluster["workerGroupSpecs"][0]
        parts = {"metadata": body["metadata"], "cluster": cluster, "head": head, "group": group}
        parts |= {"head_pod": head["template"]["spec"], "worker_pod": group["template"]["spec"]}
        for name, part in parts.items():
            part.update(fields.pop(name, {}))
        if self.kind == "RayJob":
            body["spec"]["shutdownAfterJobFinishes"] = True
        body["spec"] = {key: value for key, value in (body["spec"] | fields).items() if value is not None}
        self.api.create_ray(body)

    def delete(self) -> None:
        self.api.delete(self.path)

    def edit(self, /, **spec: Any) -> None:
        self.api.patch(self.path, {"spec": spec})

    def edit_cluster(self, /, manager: str = "", **fields: Any) -> None:
        """Change the spec of a RayCluster, or the one in a RayJob or RayService."""
        spec = {_CLUSTER_FIELDS[self.kind]: fields} if self.kind in _CLUSTER_FIELDS else fields
        self.api.patch(self.path, {"spec": spec}, manager=manager)

    def edit_group(self, /, manager: str = "", **fields: Any) -> None:
        """Change its first worker group."""
        first, *others = self.read_groups()
        self.edit_cluster(manager, workerGroupSpecs=[first | fields, *others])

    def read_groups(self) -> list[dict[str, Any]]:
        return list(self._get_cluster_spec(self.api.get(self.path))["workerGroupSpecs"])

    def list_clusters(self) -> list["Workload"]:
        """Return its RayClusters."""
        if self.kind == "RayCluster":
            return [self]
        path = f"/apis/ray.io/v1/namespaces/{self.namespace}/rayclusters"
        found = self.api.items(path, labelSelector=f"ray.io/originated-from-cr-name={self.name}")
        return [Workload(self.api, "RayCluster", self.namespace, item["metadata"]["name"]) for item in found]

    def list_pods(self, role: Role) -> list[str]:
        """Return the names of its Pods that are not terminating."""
        selectors = (f"ray.io/cluster={cluster.name},ray.io/node-type={role}" for cluster in self.list_clusters())
        return [
            pod["metadata"]["name"]
            for selector in selectors
            for pod in self.api.items(f"{self.namespace_path}/pods", labelSelector=selector)
            if "deletionTimestamp" not in pod["metadata"]
        ]

    def lose_pods(self, role: Role, count: int | None = None) -> None:
        """Remove some or all Pods, as the loss of a node does."""
        for name in self.list_pods(role)[:count]:
            self.api.delete(f"{self.namespace_path}/pods/{name}", gracePeriodSeconds=0)

    def evict_pod(self, role: Role) -> None:
        """Let one Pod fail, as a kubelet under pressure does."""
        status = {"phase": "Failed", "reason": "Evicted", "message": "The node was low on resource: memory."}
        for name in self.list_pods(role)[:1]:
            self.api.patch(f"{self.namespace_path}/pods/{name}/status", {"status": status}, may_fail=True)

    def autoscale(self, workers: int) -> None:
        """Set the number of workers as Ray's autoscaler does, which names the Pods to remove."""
        for cluster in self.list_clusters():
            strategy = {"workersToDelete": cluster.list_pods("worker")[workers:]}
            cluster.edit_group("python-requests", replicas=workers, scaleStrategy=strategy)

    def drain_worker(self) -> None:
        """Let the autoscaler remove one worker, which then takes minutes to terminate."""
        if names := self.list_pods("worker"):
            self.api.patch(f"{self.namespace_path}/pods/{names[-1]}", {"metadata": {"annotations": {DRAINS: "yes"}}})
            self.autoscale(len(names) - 1)

    def create_namespace(self) -> None:
        self.api.post("/api/v1/namespaces", {"metadata": {"name": self.namespace}}, may_exist=True)

    def add_quota(self, resource: str, limit: int = 0) -> None:
        """Limit its namespace, which has nothing of that resource yet."""
        quotas, hard = f"{self.namespace_path}/resourcequotas", {resource: str(limit)}
        self.api.post(quotas, {"metadata": {"name": "team"}, "spec": {"hard": hard}})
        # The quota controller may take half a minute to discover a kind.
        self.api.patch(f"{quotas}/team/status", {"status": {"hard": hard, "used": {resource: "0"}}})

    def remove_quota(self) -> None:
        self.api.delete(f"{self.namespace_path}/resourcequotas/team")

    def _get_cluster_spec(self, body: dict[str, Any]) -> Any:
        return body["spec"][_CLUSTER_FIELDS[self.kind]] if self.kind in _CLUSTER_FIELDS else body["spec"]
