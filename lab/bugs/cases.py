"""How each known bug is provoked, and which inputs must name it."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from advisor.knowledge.known_bugs import BUGS, Bug
from fakes.processes import wait_until
from lab.binaries import KubeRayRelease
from lab.bugs.dashboards import Dashboards
from lab.control_plane import ControlPlane
from lab.ray_objects import ray_object
from lab.scenario import Dashboard, Faults

NAME: Final = "train"
_WAIT_SECONDS: Final = 240.0
_LASTING_SECONDS: Final = 370.0
"""Longer than the time limits of the fixes, and than the product waits."""


@dataclass(frozen=True, slots=True)
class Stage:
    """A namespace with its own operator and dashboard."""

    plane: ControlPlane
    dashboards: Dashboards
    namespace: str

    def get_path(self, plural: str, group: str = "apis/ray.io/v1") -> str:
        return f"/{group}/namespaces/{self.namespace}/{plural}"

    def create(self, kind: str = "RayJob", name: str = NAME, **spec: Any) -> None:
        """Create a Ray object; None removes a field of its spec."""
        body = ray_object(kind, self.namespace, name, 1)
        body["spec"] = {key: value for key, value in (body["spec"] | spec).items() if value is not None}
        self.plane.cluster.create_ray(body)

    def wait_for(self, plural: str, field: str, value: str) -> None:
        def has_value() -> bool:
            status: dict[str, object] = self.plane.cluster.get(f"{self.get_path(plural)}/{NAME}").get("status", {})
            return status.get(field) == value

        wait_until(f"{field} {value} in {self.namespace}", has_value, _WAIT_SECONDS, pause=1.0)

    def run_with_submitter(self) -> None:
        """Run a RayJob whose submitter is on a node that kwok does not play, so that it does not complete."""
        container = {"name": "ray-job-submitter", "image": "rayproject/ray:2.50.0"}
        template = {"spec": {"nodeName": "other", "restartPolicy": "Never", "containers": [container]}}
        self.create(submissionMode="K8sJobMode", submitterPodTemplate=template)
        self.set_submitter("Running", {"running": {}})
        self.dashboards.statuses[self.namespace] = "RUNNING"
        self.wait_for("rayjobs", "jobStatus", "RUNNING")

    def set_submitter(self, phase: str, state: dict[str, Any]) -> None:
        cluster, pods, is_ready = self.plane.cluster, self.get_path("pods", "api/v1"), phase == "Running"
        wait_until("a submitter", lambda: bool(cluster.items(pods, labelSelector="job-name")), _WAIT_SECONDS)
        (pod,) = cluster.items(pods, labelSelector="job-name")
        status = {
            "phase": phase,
            "conditions": [{"type": "Ready", "status": str(is_ready)}],
            "containerStatuses": [pod["spec"]["containers"][0] | {"ready": is_ready, "state": state}],
        }
        cluster.patch(f"{pods}/{pod['metadata']['name']}/status", {"status": status})

    def replace_head(self) -> None:
        self.plane.cluster.delete(self.get_path("pods", "api/v1"), labelSelector="ray.io/node-type=head")
        del self.dashboards.statuses[self.namespace]


def _keep_submitter(stage: Stage) -> None:
    stage.run_with_submitter()
    stage.dashboards.statuses[stage.namespace] = "SUCCEEDED"


def _lose_submitted_job(stage: Stage) -> None:
    stage.run_with_submitter()
    stage.replace_head()
    stage.set_submitter("Succeeded", {"terminated": {"exitCode": 0, "reason": "Completed"}})


def _select_cluster_with_metadata(stage: Stage) -> None:
    stage.create("RayCluster")
    stage.wait_for("rayclusters", "state", "ready")
    stage.dashboards.statuses[stage.namespace] = "SUCCEEDED"
    selector = {"ray.io/cluster": NAME}
    stage.create(submissionMode="K8sJobMode", rayClusterSpec=None, clusterSelector=selector, metadata={"team": "a"})


def _refuse_redis_cleanup(stage: Stage) -> None:
    cluster, quotas = stage.plane.cluster, stage.get_path("resourcequotas", "api/v1")
    no_jobs = {"count/jobs.batch": "0"}
    cluster.post(quotas, {"metadata": {"name": "jobs"}, "spec": {"hard": no_jobs}})
    cluster.patch(f"{quotas}/jobs/status", {"status": {"hard": no_jobs, "used": no_jobs}})
    stage.create("RayCluster", gcsFaultToleranceOptions={"redisAddress": "redis:6379"})
    stage.wait_for("rayclusters", "state", "ready")
    cluster.delete(f"{stage.get_path('rayclusters')}/{NAME}")


def _hang_dashboard(stage: Stage) -> None:
    stage.create()
    stage.wait_for("rayjobs", "jobStatus", "RUNNING")
    stage.dashboards.hung.add(stage.namespace)


def _hang_proxied_dashboard(stage: Stage) -> None:
    stage.plane.set_faults(Faults(dashboard=Dashboard(delay_ms=3_600_000)))
    for number in range(3):
        stage.create(name=f"{NAME}-{number}")


def _lose_http_job(stage: Stage) -> None:
    stage.create()
    stage.wait_for("rayjobs", "jobStatus", "RUNNING")
    stage.replace_head()


@dataclass(frozen=True, slots=True)
class Case:
    """A bug, a release that has it and one with its fix, and the inputs that show it."""

    pull: int | None
    releases: tuple[KubeRayRelease, KubeRayRelease]
    provoke: Callable[[Stage], None]
    inputs: tuple[str, ...]
    wait_seconds: float = 15.0
    args: tuple[str, ...] = ()

    @property
    def bug(self) -> Bug:
        return next(bug for bug in BUGS if bug.pull == self.pull)


INPUTS: Final = ("cluster", "paste", "why")
CASES: Final = {
    "submitter-stays": Case(3642, ("1.2.2", "1.4.2"), _keep_submitter, INPUTS, _LASTING_SECONDS),
    "job-forgotten": Case(4080, ("1.4.2", "1.5.1"), _lose_submitted_job, INPUTS, _LASTING_SECONDS),
    "selector-panic": Case(4102, ("1.4.2", "1.5.1"), _select_cluster_with_metadata, ("cluster", "paste")),
    "redis-cleanup": Case(4836, ("1.6.1", "1.8.0"), _refuse_redis_cleanup, INPUTS, _LASTING_SECONDS),
    "dashboard-hangs": Case(4916, ("1.6.1", "1.8.0"), _hang_dashboard, ("cluster", "paste"), _LASTING_SECONDS),
    "proxy-hangs": Case(
        4680, ("1.6.1", "1.8.0"), _hang_proxied_dashboard, ("cluster",), _LASTING_SECONDS, ("--use-kubernetes-proxy",)
    ),
    "job-resubmitted": Case(None, ("1.6.1", "1.8.0"), _lose_http_job, ("cluster", "paste")),
}
