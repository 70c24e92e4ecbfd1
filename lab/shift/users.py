"""What the teams of a platform, and its node autoscaler, do in the cluster."""

import copy
import re
import time
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple

from lab.cluster import NAMESPACES, Cluster
from lab.control_plane import make_node
from lab.pod_starts import BROKEN_IMAGE
from lab.ray_objects import PLURALS, ray_object
from lab.workload import Workload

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
    has_submitter: bool = True
    """KubeRay's default, K8sJobMode; otherwise HTTPMode."""

    @property
    def id(self) -> str:
        """Its id in Ray, from which the fault proxy's dashboard reads when and how it ends."""
        return f"{self.name}-{'FAILED' if self.does_fail else 'SUCCEEDED'}-after-{self.run_seconds}"


class Fate(NamedTuple):
    """How and when a job ends in Ray."""

    result: str
    run_seconds: int


def parse_job_id(job_id: str) -> Fate | None:
    """Read a `Job.id`; None for any other id, whose job never ends."""
    found = re.search(r"-(SUCCEEDED|FAILED)-after-(\d+)$", job_id)
    return None if found is None else Fate(found[1], int(found[2]))


def format_now() -> str:
    """Return the time as Kubernetes writes it."""
    return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def _make_path(kind: str, team: str, name: str) -> str:
    return f"/apis/ray.io/v1/namespaces/{team}/{PLURALS[kind]}/{name}"


def _make_job(job: Job) -> dict[str, Any]:
    body = ray_object("RayJob", job.team, job.name, job.workers)
    body["spec"] |= {"shutdownAfterJobFinishes": True, "jobId": job.id}
    if job.has_submitter:
        body["spec"]["submissionMode"] = "K8sJobMode"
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

    def __init__(self, cluster: Cluster, teams: Sequence[str] = NAMESPACES) -> None:
        self._cluster = cluster
        self._teams = teams

    def add_namespaces(self) -> None:
        for team in self._teams:
            self._cluster.post("/api/v1/namespaces", {"metadata": {"name": team}}, may_exist=True)

    def get_workload(self, kind: str, team: str, name: str) -> Workload:
        return Workload(self._cluster, kind, team, name)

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

    def wake_all(self) -> None:
        """End the back-off of every unfinished object by an annotation, as an engineer does after an outage."""
        change = {"metadata": {"annotations": {"woken": format_now()}}}
        for kind, plural in PLURALS.items():
            for item in self._cluster.items(f"/apis/ray.io/v1/{plural}"):
                metadata = item["metadata"]
                # A finished RayJob that still has its RayCluster is woken through that.
                if "endTime" not in item.get("status", {}) or "deletionTimestamp" in metadata:
                    self._cluster.patch(
                        _make_path(kind, metadata["namespace"], metadata["name"]), change, may_fail=True
                    )

    def reclaim_workers(self, clusters: Sequence[str] = ()) -> None:
        """Remove the worker Pods of these RayClusters, or of all, as the loss of a pool of nodes does."""
        selector = "ray.io/node-type=worker" + (f",ray.io/cluster in ({','.join(clusters)})" if clusters else "")
        for team in self._teams:
            self._cluster.delete(f"/api/v1/namespaces/{team}/pods", labelSelector=selector, gracePeriodSeconds=0)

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
