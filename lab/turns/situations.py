"""Situations from the whole life of Ray objects, and teams' mistakes."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final

from lab.admission import BREAKS
from lab.pod_starts import DRAINS
from lab.turns.case import UNWATCHED, Action, Case, combine
from lab.workload import NO_DASHBOARD_PORT, Workload

_REDIS: Final = {"gcsFaultToleranceOptions": {"redisAddress": "redis:6379"}}
_MIN_ABOVE_MAX: Final = {"minReplicas": 5, "maxReplicas": 2}


def _make_case(kind: str, namespace: str, *actions: Action, name: str = "x") -> Case:
    """The last action is taken while the operator is held up."""
    return Case(kind, namespace, name, actions[:-1], actions[-1:])


_cluster = partial(_make_case, "RayCluster")
_job = partial(_make_case, "RayJob")
_service = partial(_make_case, "RayService")


def _create(**fields: Any) -> Callable[..., None]:
    return partial(Workload.create, **fields)


def _edit(**spec: Any) -> Action:
    return partial(Workload.edit, **spec)


def _scale(workers: int) -> Action:
    return partial(Workload.edit_group, replicas=workers)


def _forbid(resource: str) -> Action:
    return partial(Workload.add_quota, resource=resource)


def _create_shared_cluster(job: Workload) -> None:
    replace(job, kind="RayCluster", name="shared").create()


def _restrict_pods(workload: Workload) -> None:
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    workload.api.patch(workload.namespace_path, {"metadata": {"labels": labels}})


def _slow_down_head(workload: Workload) -> None:
    for name in workload.list_pods("head"):
        workload.api.patch(f"{workload.namespace_path}/pods/{name}", {"metadata": {"annotations": {DRAINS: "yes"}}})


def _remove_owners(workload: Workload) -> None:
    """Leave its RayClusters as a restore from a backup does."""
    for cluster in workload.list_clusters():
        workload.api.patch(cluster.path, {"metadata": {"ownerReferences": None}})


def _wait(_workload: Workload) -> None:
    """Let a phase pass."""


_create_interactive = _create(submissionMode="InteractiveMode", entrypoint=None)
_create_with_selector = _create(
    shutdownAfterJobFinishes=False, rayClusterSpec=None, clusterSelector={"ray.io/cluster": "shared"}
)
_lose_head = partial(Workload.lose_pods, role="head")

_NEW_OBJECTS: Final = (
    _cluster("new-cluster", _create()),
    _job("new-job", _create()),
    _job("new-job-k8s-mode", _create(submissionMode="K8sJobMode")),
    _job("new-job-sidecar-mode", _create(submissionMode="SidecarMode")),
    _job("new-job-interactive", _create_interactive),
    _service("new-service", _create()),
    _cluster("new-multi-host", _create(group={"numOfHosts": 4})),
    _job("new-suspended-job", _create(suspend=True)),
    _cluster("new-suspended-cluster", _create(suspend=True)),
    _job("new-job-managed-elsewhere", _create(managedBy="kueue.x-k8s.io/multikueue")),
    _cluster("new-replicas-above-max", _create(workers=9, group={"maxReplicas": 3})),
    _job("new-job-on-shared-cluster", _create_shared_cluster, _create_with_selector),
    _job(UNWATCHED, _create()),
)
_LATER_LIFE: Final = (
    _cluster("scale-up", _create(), _scale(6)),
    _cluster("scale-down", _create(workers=6), _scale(1)),
    _cluster(
        "autoscaler-removes-workers",
        _create(workers=4, enableInTreeAutoscaling=True),
        partial(Workload.autoscale, workers=2),
    ),
    _cluster("workers-preempted", _create(workers=4), partial(Workload.lose_pods, role="worker")),
    _cluster("head-deleted", _create(), _lose_head),
    _service("service-loses-head", _create(), _lose_head),
    _cluster("worker-evicted", _create(), partial(Workload.evict_pod, role="worker")),
    _job("job-admitted", _create(suspend=True), _edit(suspend=False)),
    _job("job-preempted", _create(), _edit(suspend=True)),
    _job("job-admitted-again", _create(), _edit(suspend=True), _edit(suspend=False)),
    _cluster("cluster-suspended", _create(), _edit(suspend=True)),
    _cluster("cluster-resumed", _create(suspend=True), _edit(suspend=False)),
    _job("job-deleted", _create(), Workload.delete),
    _job("job-past-its-deadline", _create(), _edit(activeDeadlineSeconds=1)),
    _job(
        "finished-job-past-its-ttl",
        _create(jobId="x-SUCCEEDED-after-1", ttlSecondsAfterFinished=9999),
        _edit(ttlSecondsAfterFinished=1),
    ),
    _job("interactive-job-gets-its-id", _create_interactive, _edit(jobId="abc")),
    _service(
        "service-upgraded",
        _create(rayClusterDeletionDelaySeconds=1),
        partial(Workload.edit_cluster, rayVersion="2.51.0"),
    ),
    _cluster("redis-cluster-deleted", _create(cluster=_REDIS), Workload.delete),
    _service("redis-service-deleted", _create(cluster=_REDIS), Workload.delete),
    _cluster(
        "scale-up-after-an-old-quota",
        combine(_forbid("pods"), _create()),
        combine(Workload.remove_quota, _scale(3)),
        _scale(6),
    ),
    _cluster(
        "scale-up-while-worker-drains",
        _create(enableInTreeAutoscaling=True),
        Workload.drain_worker,
        partial(Workload.autoscale, workers=4),
    ),
)
_MISTAKES: Final = (
    _cluster("invalid-min-above-max", _create(group=_MIN_ABOVE_MAX)),
    _cluster("invalid-cluster-name", _create(), name="a" * 60),
    _cluster("invalid-name-with-dot", _create(), name="llama-3.1"),
    _job("invalid-job-name-with-dot", _create(), name="llama-3.1"),
    _job("invalid-job-cluster-spec", _create(cluster=_REDIS, metadata={"annotations": {"ray.io/ft-enabled": "true"}})),
    _job("invalid-job-runtime-env", _create(runtimeEnvYAML="pip: [a\n  b: {")),
    _service("invalid-service-spec", _create(group=_MIN_ABOVE_MAX)),
    _cluster("invalid-pod-volume", _create(worker_pod={"volumes": [{"name": "Bad_Name", "emptyDir": {}}]})),
    _job("missing-priority-class", _create(worker_pod={"priorityClassName": "urgent"})),
    _job("missing-runtime-class", _create(worker_pod={"runtimeClassName": "nvidia"})),
    _job("missing-selected-cluster", _create_with_selector),
    _job(
        "invalid-submitter",
        _create(
            submissionMode="K8sJobMode",
            submitterPodTemplate={"spec": {"containers": [{"name": "submit", "image": "ray"}]}},
        ),
    ),
    _cluster(
        "missing-autoscaler-account", _create(enableInTreeAutoscaling=True, head_pod={"serviceAccountName": "ray"})
    ),
    _cluster("invalid-head-service", _create(head={"serviceType": "Nodeport"})),
    _cluster("scheduling-gate", _create(worker_pod={"schedulingGates": [{"name": "example.com/wait"}]})),
    _job("foreign-finalizer", _create(metadata={"finalizers": ["example.com/keep"]}), Workload.delete),
    _job("quota-of-pods", _forbid("pods"), _create()),
    _job("quota-of-services", _forbid("services"), _create()),
    _job("quota-of-jobs", _forbid("count/jobs.batch"), _create(submissionMode="K8sJobMode")),
    _job("quota-of-clusters", _forbid("count/rayclusters.ray.io"), _create()),
    _job("pod-security", _restrict_pods, _create()),
    _job("head-without-dashboard-port", _create(head_pod=NO_DASHBOARD_PORT)),
)
_create_unschedulable = _create(head_pod={"nodeSelector": {"pool": "none"}})
_edit_serve = _edit(serveConfigV2="applications:\n- name: app\n  import_path: app:other\n")
_upgrade = partial(Workload.edit_cluster, rayVersion="2.51.0")
_DELETE_SELF: Final = {"deletionRules": [{"policy": "DeleteSelf", "condition": {"jobStatus": "SUCCEEDED"}}]}
_SEEMINGLY_OWED: Final = (
    _service("starting-service-edited", _create_unschedulable, _edit_serve),
    _service("edited-service-loses-head", _create_unschedulable, _edit_serve, _lose_head),
    _job("job-before-its-cluster", _create_with_selector, _wait, _create_shared_cluster, _wait),
    # The retries come after 41 s and 82 s.
    _job("deadline-in-a-back-off", _forbid("count/rayclusters.ray.io"), _create(activeDeadlineSeconds=43)),
    _cluster("suspend-removed", _create(suspend=True), _edit(suspend=None)),
    _job(
        "selecting-job-deletes-itself",
        _create_shared_cluster,
        partial(_create_with_selector, jobId="x-SUCCEEDED-after-1", deletionStrategy=_DELETE_SELF),
    ),
    _cluster(
        "recreated-behind-a-slow-head", _create(upgradeStrategy={"type": "Recreate"}), _slow_down_head, _upgrade, _wait
    ),
    _service("restored-service", _create(), _remove_owners),
    _job("restored-job", _create(), _remove_owners),
    *(
        _cluster(f"refused-for-{policy}", _create(head_pod={"nodeSelector": {BREAKS: policy}}))
        for policy in ("labels", "limits")
    ),
    *(
        _cluster(f"quota-of-redis-clean-up-{team}", _create(cluster=_REDIS), combine(_forbid("pods"), Workload.delete))
        for team in "ab"
    ),
    _job("job-cancelled", combine(_create(), Workload.delete)),
    _service(
        "old-redis-cluster-stays",
        _create(cluster=_REDIS, rayClusterDeletionDelaySeconds=1),
        _slow_down_head,
        _upgrade,
        _wait,
    ),
    _cluster(
        "old-names-stay",
        _create(workers=11, enableInTreeAutoscaling=True),
        partial(Workload.autoscale, workers=1),
        _wait,
    ),
)
"""Steps that KubeRay, or some of its releases, takes late or never."""
SITUATION_CASES: Final = (*_NEW_OBJECTS, *_LATER_LIFE, *_MISTAKES, *_SEEMINGLY_OWED)
