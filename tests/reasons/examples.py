"""A broken cluster for each kind of reason, in the words of Kubernetes, KubeRay, Kueue and Volcano."""

from fakes.kubernetes.objects import (
    Cluster,
    ago,
    condition,
    container,
    ended,
    event,
    make,
    operator_pod,
    pod,
    running,
    unscheduled_pod,
    waiting,
)

DEMO = make("RayCluster", "demo")
HEAD = "Pod/demo-head-x7k2p"
CREATING = pod(container(waiting("ContainerCreating")))
BACKOFF = waiting("CrashLoopBackOff", "back-off 40s restarting failed container=ray-head pod=demo-head-x7k2p_team-a(1)")
PULL = waiting("ErrImagePull", 'failed to pull and unpack image "private.example/ray:2": not found')
QUOTA = (
    'pods "demo-head-x7k2p" is forbidden: exceeded quota: private-quota, requested: cpu=2, used: cpu=0, limited: cpu=1'
)
RBAC = (
    'jobs.batch is forbidden: User "system:serviceaccount:private:operator" cannot list resource "jobs" '
    'in API group "batch" at the cluster scope'
)
WEBHOOK = (
    'Internal error occurred: failed calling webhook "private.kb.io": failed to call webhook: Post '
    '"https://private-hook.private-system.svc:443/mutate?timeout=10s": no endpoints available'
)
NO_NODE = "0/3 nodes are available: 3 Insufficient cpu."
DASHBOARD = 'Get "http://private-head-svc.team-a.svc:8265/api/jobs/x": dial tcp 10.0.0.1:8265: i/o timeout'


def broken(*objects):
    return Cluster(DEMO, *objects)


def failing(error, key="raycluster/demo"):
    return Cluster().reconcile(200, error=error, key=key).reconcile(20, error=error, key=key)


def crashing_operator():
    return Cluster(operator_pod(BACKOFF, ended(200), 5))


def job(state, age=1800, **more):
    return make("RayJob", "demo", age=age, status={"jobDeploymentStatus": state, **more.pop("status", {})}, **more)


def workload(*conditions, **status):
    return make("Workload", "rayjob-demo-1", owner="RayJob/demo", status={"conditions": conditions, **status})


_LIMITED = "client rate limiter Wait returned an error: rate: Wait(n=1) would exceed context deadline"
_PENDING = condition("QuotaReserved", "False", 900, "Pending", "couldn't assign flavors to pod set head: private")
_CHECK = {"name": "private", "state": "Pending", "message": "waiting", "lastTransitionTime": ago(90)}
_WAITING_WORKER = {"initContainerStatuses": [container(running(280), name="wait-gcs-ready")]}
_SERVE = {"applicationStatuses": {"private": {"status": "DEPLOY_FAILED", "message": "ValueError: x is invalid"}}}
_REFUSED = 'Get "https://10.96.0.1:443/apis/ray.io/v1/rayjobs": dial tcp 10.96.0.1:443: connect: connection refused'

EXAMPLES = {
    "wrong image": ("image-pull-failed", "private.example/ray:2", broken(pod(container(PULL)))),
    "pull back-off": (
        "image-pull-failed",
        "private:1",
        broken(pod(container(waiting("ImagePullBackOff", 'Back-off pulling image "private:1"'), ended(9, 137), 3))),
    ),
    "image of a submitter": (
        "image-pull-failed",
        "private:1",
        Cluster(job("Running"), event("Pod/demo-b4c9z", "Failed", 'Failed to pull image "private:1": not found')),
    ),
    "head's condition without Pods": (
        "image-pull-failed",
        "private:1",
        Cluster(
            make(
                "RayCluster",
                "demo",
                status={"conditions": [condition("HeadPodReady", "False", 99, "ErrImagePull", 'image "private:1"')]},
            )
        ),
    ),
    "missing Secret": (
        "container-config",
        'secret "private-token" not found',
        broken(pod(container(waiting("CreateContainerConfigError", 'secret "private-token" not found')))),
    ),
    "missing command": (
        "container-config",
        "StartError",
        broken(pod(container(BACKOFF, ended(9, 128, "StartError"), 2))),
    ),
    "missing volume": (
        "volume-failed",
        "private-config",
        broken(CREATING, event(HEAD, "FailedMount", 'MountVolume.SetUp failed: configmap "private-config" not found')),
    ),
    "missing claim": (
        "volume-failed",
        "private-data",
        broken(
            unscheduled_pod("Unschedulable", '0/1 nodes are available: persistentvolumeclaim "private-data" not found')
        ),
    ),
    "no address": (
        "sandbox-failed",
        "assign an IP",
        broken(CREATING, event(HEAD, "FailedCreatePodSandBox", "failed to assign an IP address to container")),
    ),
    "crash loop": ("container-crashes", "code 1, 4 restarts", broken(pod(container(BACKOFF, ended(20), 4)))),
    "crash loop while running": ("container-crashes", "4 restarts", broken(pod(container(running(2), ended(9), 4)))),
    "head that may not restart": (
        "container-crashes",
        "code 1, 0 restarts",
        broken(pod(container(ended(9)), status={"phase": "Failed"})),
    ),
    "head out of memory": (
        "container-oom-killed",
        "OOMKilled",
        broken(pod(container(BACKOFF, ended(20, 137, "OOMKilled"), 3))),
    ),
    "readiness probe": (
        "probe-fails",
        "statuscode: 503",
        broken(pod(container(running(290))), event(HEAD, "Unhealthy", "Readiness probe failed: statuscode: 503")),
    ),
    "killed by its liveness probe": (
        "probe-fails",
        "Liveness",
        broken(pod(container(BACKOFF, ended(9, 137), 3)), event(HEAD, "Unhealthy", "Liveness probe failed: private")),
    ),
    "worker without head": (
        "waits-for-head",
        "wait-gcs-ready",
        broken(pod(container(running(290)), ready=True), pod(name="demo-worker-1", status=_WAITING_WORKER)),
    ),
    "evicted": (
        "evicted",
        "ephemeral-storage",
        broken(pod(status={"reason": "Evicted", "message": "The node was low on resource: ephemeral-storage."})),
    ),
    "unschedulable": ("unschedulable", NO_NODE, broken(unscheduled_pod("Unschedulable", NO_NODE))),
    "admitted but unschedulable": (
        "unschedulable",
        NO_NODE,
        Cluster(
            job("Initializing"),
            workload(condition("Admitted", "True", 900)),
            make("RayCluster", "demo-a1", owner="RayJob/demo"),
            unscheduled_pod("Unschedulable", NO_NODE, cluster="demo-a1"),
        ),
    ),
    "suspended RayJob": ("queued", "Suspended", Cluster(job("Suspended"))),
    "Kueue without quota": ("queued", "assign flavors", Cluster(job("Suspended"), workload(_PENDING))),
    "Kueue's admission check": (
        "queued",
        "private: waiting",
        Cluster(job("Suspended"), workload(admissionChecks=[_CHECK])),
    ),
    "RayCluster in a queue": (
        "queued",
        "private-queue",
        Cluster(
            make(
                "RayCluster",
                "demo",
                status={"state": "suspended"},
                labels={"kueue.x-k8s.io/queue-name": "private-queue"},
            )
        ),
    ),
    "gated Pod": (
        "queued",
        "private.io/admission",
        broken(unscheduled_pod("SchedulingGated", "", spec={"schedulingGates": [{"name": "private.io/admission"}]})),
    ),
    "gang": (
        "queued",
        "3 minAvailable",
        broken(unscheduled_pod("Unschedulable", "pod group is not ready, 3 minAvailable")),
    ),
    "finalizer": (
        "finalizer-stays",
        "private.io/cleanup",
        Cluster(make("RayCluster", "demo", age=9000, deletionTimestamp=ago(900), finalizers=["private.io/cleanup"])),
    ),
    "RayJob waits": ("cluster-not-ready", "Initializing", Cluster(job("Initializing"))),
    "RayService waits": (
        "cluster-not-ready",
        "ZeroServeEndpoints",
        Cluster(
            make("RayService", "demo", status={"conditions": [condition("Ready", "False", 900, "ZeroServeEndpoints")]})
        ),
    ),
    "Serve": (
        "serve-deploy-failed",
        "ValueError",
        Cluster(make("RayService", "demo", status={"pendingServiceStatus": _SERVE})),
    ),
    "quota in the log": ("quota-exceeded", QUOTA, failing(f"FailedCreateHeadPod\n{QUOTA}")),
    "quota in an Event": ("quota-exceeded", QUOTA, broken(event("RayCluster/demo", "FailedToCreateHeadPod", QUOTA))),
    "quota of a submitter": (
        "quota-exceeded",
        QUOTA,
        Cluster(job("Running"), event("Job/demo", "FailedCreate", QUOTA)),
    ),
    "quota in a status of KubeRay 1.1": (
        "quota-exceeded",
        QUOTA,
        Cluster(make("RayCluster", "demo", status={"state": "failed", "reason": QUOTA})),
    ),
    "dead webhook": ("webhook-unreachable", WEBHOOK, failing(WEBHOOK)),
    "denying webhook": (
        "admission-denied",
        "private.io",
        failing('admission webhook "private.io" denied the request: no'),
    ),
    "Pod security": (
        "admission-denied",
        "baseline",
        failing('pods "x" is forbidden: violates PodSecurity "baseline:latest"'),
    ),
    "invalid spec": (
        "invalid-spec",
        "private",
        broken(
            event("RayCluster/demo", "InvalidRayClusterSpec", "The RayCluster spec is invalid team-a/demo: private")
        ),
    ),
    "invalid RayJob": (
        "invalid-spec",
        "private",
        Cluster(job("ValidationFailed", status={"reason": "ValidationFailed", "message": "private"})),
    ),
    "dashboard silent": ("dashboard-unreachable", DASHBOARD, failing(DASHBOARD, "rayjob/demo")),
    "dashboard refuses": (
        "dashboard-rejects",
        "404",
        failing("UpdateDeployments fail: 404 Not Found", "rayservice/demo"),
    ),
    "recovered panic": ("operator-panic", "nil pointer", failing("panic: runtime error: nil pointer [recovered]")),
    "unknown error": ("other", "private", failing("a private thing went wrong")),
    "operator lacks a rule": ("rbac-denied", RBAC, Cluster().log_error(9, "Failed to watch", RBAC)),
    "operator crashes for want of a rule": (
        "rbac-denied",
        RBAC,
        crashing_operator().log_error(230, "Failed to watch", RBAC),
    ),
    "CRD missing": (
        "crd-missing",
        "ray.io/v1",
        Cluster().log_error(9, "x", 'no matches for kind "RayJob" in "ray.io/v1"'),
    ),
    "limiter refuses a request": ("client-limited", _LIMITED, failing(_LIMITED)),
    "API server unreachable": (
        "api-unreachable",
        _REFUSED,
        Cluster().log_error(60, "Failed to watch", _REFUSED).log_error(9, "Failed to watch", _REFUSED),
    ),
    "lease lost": (
        "lease-lost",
        "leader election lost",
        crashing_operator().log_error(200, "problem running manager", "leader election lost"),
    ),
    "error in the log of an unready head": (
        "ray-error",
        "No module named 'private'",
        Cluster(DEMO, pod(container(running(290)))).add_statement(
            "container-log", "", "ImportError: No module named 'private'"
        ),
    ),
    "no group fits": (
        "demand-unmet",
        "{'private': 1.0}",
        Cluster(DEMO).add_statement(
            "ray", "Unfulfilled", "No available node types can fulfill resource request {'private': 1.0}"
        ),
    ),
    "autoscaler waits": (
        "autoscaler-waits",
        "remove worker private-1",
        Cluster(DEMO).add_statement("ray", "Removal", "Waiting for operator to remove worker private-1."),
    ),
    "autoscaler fails": (
        "autoscaler-fails",
        "KeyError",
        Cluster(DEMO).add_statement("ray", "RoundFailed", "KeyError: 'private'"),
    ),
    "operator crashes": ("operator-crashes", "5 restarts", crashing_operator()),
    "operator out of memory": (
        "operator-oom-killed",
        "14 restarts",
        Cluster(operator_pod(running(18), ended(20, 137, "OOMKilled"), 14, ready=True)),
    ),
}
"""By name: the kind, a part of the message, and the cluster. "private" marks user data."""
