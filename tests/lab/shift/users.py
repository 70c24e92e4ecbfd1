"""What the teams of a platform, and its node autoscaler, do in the cluster."""

import copy
import time
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final

from tests.lab.cluster import Cluster
from tests.lab.control_plane import make_node
from tests.lab.pod_starts import BROKEN_IMAGE
from tests.lab.ray_objects import PLURALS, ray_object

_SCALE_UP_MESSAGE: Final = "pod triggered scale-up: [{gpu-pool 3->4 (max: 40)}]"
_FULL_POOL_MESSAGE: Final = "pod didn't trigger scale-up: 1 max node group size reached"


@dataclass(frozen=True, slots=True)
class Job:
    """A RayJob that removes its cluster when it ends."""

    team: str
    name: str
    workers: int
    run_seconds: int
    does_fail: bool = False
    has_broken_image: bool = False
    pool: str = ""
    """The node pool that its workers need, if any."""


def format_now() -> str:
    """Return the time as Kubernetes writes it."""
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _make_path(kind: str, team: str, name: str) -> str:
    return f"/apis/ray.io/v1/namespaces/{team}/{PLURALS[kind]}/{name}"


def _make_job(job: Job) -> dict[str, Any]:
    body = ray_object("RayJob", job.team, job.name, job.workers)
    # The fault proxy's dashboard reads from the id when and how the job ends.
    end = "FAILED" if job.does_fail else "SUCCEEDED"
    body["spec"] |= {"shutdownAfterJobFinishes": True, "jobId": f"{job.name}-{end}-after-{job.run_seconds}"}
    cluster = body["spec"]["rayClusterSpec"]
    head, workers = cluster["headGroupSpec"], cluster["workerGroupSpecs"][0]
    workers["template"] = copy.deepcopy(head["template"])
    if job.has_broken_image:
        head["template"]["spec"]["containers"][0]["image"] = BROKEN_IMAGE
    if job.pool:
        workers["template"]["spec"]["nodeSelector"] = {"pool": job.pool}
    return body


class Users:
    """Actions in the cluster that do not touch the operator."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    def submit(self, *jobs: Job) -> None:
        for job in jobs:
            self._cluster.create_ray(_make_job(job))

    def add_finished(self, job: Job) -> None:
        """Create a RayJob that ended before the shift; no operator may run yet."""
        self.submit(job)
        times = {"startTime": format_now(), "endTime": format_now()}
        outcome = {"jobDeploymentStatus": "Complete", "jobStatus": "SUCCEEDED", "succeeded": 1}
        status = {**outcome, **times, "rayClusterName": f"{job.name}-abcde"}
        self._cluster.patch(f"{_make_path('RayJob', job.team, job.name)}/status", {"status": status})

    def create(self, kind: str, team: str, name: str, workers: int) -> None:
        self._cluster.create_ray(ray_object(kind, team, name, workers))

    def delete(self, kind: str, team: str, name: str) -> None:
        self._cluster.delete(_make_path(kind, team, name))

    def scale(self, team: str, name: str, workers: int) -> None:
        self._cluster.scale(f"{team}/{name}", workers)

    def annotate(self, team: str, name: str) -> None:
        """Change an annotation of a RayCluster, as another controller does."""
        change = {"metadata": {"annotations": {"seen": str(time.time())}}}
        self._cluster.patch(_make_path("RayCluster", team, name), change, manager="cost-labeller")

    def preempt(self, team: str, name: str) -> None:
        """Delete one worker Pod of a RayCluster, if it has any."""
        pods = f"/api/v1/namespaces/{team}/pods"
        selector = f"ray.io/cluster={name},ray.io/node-type=worker"
        for pod in self._cluster.items(pods, labelSelector=selector, limit=1):
            self._cluster.delete(f"{pods}/{pod['metadata']['name']}")

    def announce(self, pool: str, *, has_room: bool) -> None:
        """Give the Pods that wait for a pool the Event of the cluster autoscaler."""
        reason = "TriggeredScaleUp" if has_room else "NotTriggerScaleUp"
        message = _SCALE_UP_MESSAGE if has_room else _FULL_POOL_MESSAGE
        for pod in self._cluster.items("/api/v1/pods", fieldSelector="spec.nodeName="):
            if pod["spec"].get("nodeSelector") != {"pool": pool}:
                continue
            about = {key: pod["metadata"][key] for key in ("name", "namespace", "uid")}
            event = {
                "metadata": {"generateName": f"{about['name']}-"},
                "involvedObject": {"kind": "Pod", "apiVersion": "v1", **about},
                "type": "Normal",
                "reason": reason,
                "message": message,
                "count": 1,
                "source": {"component": "cluster-autoscaler"},
                "firstTimestamp": format_now(),
                "lastTimestamp": format_now(),
            }
            self._cluster.post(f"/api/v1/namespaces/{about['namespace']}/events", event)

    def add_node(self, pool: str) -> None:
        self._cluster.post("/api/v1/nodes", make_node(pool, pool=pool))
