"""Situations in which a missing step is not the operator's fault, or a wait is not usual."""

from fakes.kubernetes.objects import ago, condition, container, ended, make, pod, running, unscheduled_pod, waiting
from tests.reasons.chains.objects import QUEUE, cluster, head, job, ready_cluster, service, warning, worker, workload

HEAD = "Pod/demo-head-x7k2p"
NO_GPU = "0/3 nodes are available: 3 Insufficient nvidia.com/gpu."
LOW_DISK = "The node was low on resource: ephemeral-storage."
TIMEOUT = 'Put "http://demo-head-svc:8265/api/serve/applications/": context deadline exceeded'
SERVED = ready_cluster("RayService/chat")
SUSPENDED = job("Suspended", spec={"suspend": True}, labels=QUEUE)
CRASH_LOOP = waiting("CrashLoopBackOff")
NEW_HEAD = pod(container(waiting("ContainerCreating")), age=3)


def normal(*arguments, **more):
    return warning(*arguments, **more) | {"type": "Normal"}


def once(about, reason, message, age, make_event=warning):
    body = make_event(about, reason, message, first=age, last=age, times=1)
    body["metadata"]["name"] += f".{age}"
    return body


def upgrading(percent, moved_age, *conditions):
    application = {"status": "RUNNING"}
    ready = condition("Ready", "True", 900)
    body = service(active="old", pending="demo", application=application, conditions=[ready, *conditions], age=9000)
    body["status"]["pendingServiceStatus"] |= {
        "trafficRoutedPercent": percent,
        "lastTrafficMigratedTime": ago(moved_age),
    }
    return body


def failed_job(message, ray="RUNNING"):
    return job("Failed", ray, status={"reason": "AppFailed", "message": message, "endTime": ago(50)})


_DELETED_HEAD = "Deleted head Pod team-a/demo-head-aaaaa; Pod status: Failed; Pod restart policy: Never"
_EVICTIONS = [once(f"Pod/demo-head-{letter * 5}", "Evicted", LOW_DISK, 5 + 13 * n) for n, letter in enumerate("abc")]
_UNSCHEDULED = unscheduled_pod("Unschedulable", NO_GPU, age=100)
_UNSCHEDULED["status"]["phase"] = "Pending"
_IN_GANG = unscheduled_pod("Unschedulable", "pod group is not ready, 1 Pending, 1 minAvailable")
_IN_GANG["status"]["phase"] = "Pending"
_FULL_QUEUE = normal("PodGroup/ray-demo-pg", "Unschedulable", "queue resource quota insufficient", first=90, last=50)
_SCALE_UP = once(HEAD, "TriggeredScaleUp", "pod triggered scale-up: [{gpu 0->1 (max: 4)}]", 90, normal)
_SPARE_WORKER = (worker(running(290)), warning("Pod/demo-worker-1", "Unhealthy", "Readiness probe failed: success"))
_SERVED_BY_WORKER = (cluster(workers=1, owner="RayService/chat"), head(), *_SPARE_WORKER)
_DEACTIVATED = condition("Evicted", "True", 200, "Deactivated", "The workload is deactivated")
_NO_QUOTA = condition("QuotaReserved", "False", 99, "Pending", "insufficient unused quota for cpu in flavor a")

CASES = {
    "idle": ("blocked queue", "spec.idleSuspend", cluster("suspended", spec={"idleSuspend": True})),
    "two heads": ("blocked head", "extra head", cluster(workers=1), head(), head(name="demo-head-other")),
    "surplus worker": (
        "blocked workers",
        "exactly the desired",
        *(cluster(spec={"enableInTreeAutoscaling": True}), head(), worker()),
    ),
    "old head is being deleted": ("blocked head", "finalizers", cluster(), head(deletionTimestamp=ago(200))),
    "head may not be replaced": (
        "blocked head",
        "annotation",
        cluster(
            conditions=[condition("RayClusterProvisioned", "True", 200)],
            annotations={"ray.io/disable-provisioned-head-restart": "true"},
        ),
    ),
    "finalizer before a retry": (
        "blocked cluster finalizer-stays",
        "a.io/b",
        *(job("Retrying"), cluster(owner="RayJob/train", deletionTimestamp=ago(900), finalizers=["a.io/b"])),
    ),
    "certificates": (
        "blocked head cluster-not-ready",
        "cert-manager",
        *(cluster(age=900), normal("RayCluster/demo", "MTLSCertsNotReady", "Waiting for cert-manager", first=890)),
    ),
    "unknown spec field": ("unknown object", "spec.hibernate", cluster(spec={"hibernate": True})),
    "unknown field of a group": (
        "unknown object",
        "spec.workerGroupSpecs.paused",
        *(cluster("ready", spec={"workerGroupSpecs": [{"replicas": 1, "paused": True}]}), head()),
    ),
    "unknown condition": ("unknown object", "Frozen=True", cluster(conditions=[condition("Frozen", "True", 99)])),
    "unknown Event": ("unknown object", "event Frozen", cluster(), warning("RayCluster/demo", "Frozen", "by policy")),
    "unknown state": ("unknown object", "state Paused", job("Paused")),
    "unknown field of a ready cluster": ("ready", "", cluster("ready", spec={"hibernate": False}), head()),
    "upgrade proceeds": ("waiting serve", "60 %", upgrading(60, 30), *SERVED),
    "upgrade stalls": ("blocked serve", "HTTPRoute", upgrading(60, 3000), *SERVED),
    "upgrade is rolled back": (
        "waiting serve",
        "rolled back",
        upgrading(20, 30, condition("RollbackInProgress", "True", 60)),
        make("RayCluster", "old", owner="RayService/chat", status={"state": "ready"}),
        head(name="old-head-aaaaa", cluster="old"),
    ),
    "head is evicted again and again": (
        "blocked head evicted",
        "3 head Pods in 26 s",
        cluster(),
        NEW_HEAD,
        *_EVICTIONS,
    ),
    "head is ready between two evictions": (
        "blocked head evicted",
        "again",
        cluster("ready"),
        head(age=4),
        *_EVICTIONS,
    ),
    "head was evicted once": ("waiting head", "", cluster(), NEW_HEAD, _EVICTIONS[0]),
    "KubeRay replaces the head again and again": (
        "blocked head container-crashes",
        "9 head Pods",
        *(cluster(), NEW_HEAD, normal("RayCluster/demo", "DeletedHeadPod", _DELETED_HEAD, times=9)),
    ),
    "each failure has another message": (
        "blocked head sandbox-failed",
        "sandbox 0",
        *(cluster(), pod(container(waiting("ContainerCreating")))),
        *(once(HEAD, "FailedCreatePodSandBox", f"no address for sandbox {n}", 3 + 13 * n) for n in range(4)),
    ),
    "restarted once": ("waiting head", "--previous", cluster(), pod(container(running(10), ended(12), 1))),
    "killed by its liveness probe": (
        "blocked head probe-fails",
        "liveness",
        *(cluster(), pod(container(CRASH_LOOP, ended(9), 3))),
        normal(HEAD, "Killing", "Container ray-head failed liveness probe, will be restarted", last=40),
    ),
    "autoscaler exits": (
        "blocked head container-crashes",
        "autoscalerOptions",
        *(cluster(), pod(container(running(290)), container(CRASH_LOOP, ended(9), 3, name="autoscaler"))),
    ),
    "node on its way": ("waiting head unschedulable", "is adding a node", cluster(), _UNSCHEDULED, _SCALE_UP),
    "node does not come": (
        "blocked head unschedulable",
        "cloud's quota",
        *(cluster(), _UNSCHEDULED, _SCALE_UP),
        once(HEAD, "NotTriggerScaleUp", "pod didn't trigger scale-up: 1 in backoff after failed scale-up", 40, normal),
    ),
    "Volcano's queue is full": ("blocked head queued", "capability", cluster(), _IN_GANG, _FULL_QUEUE),
    "Volcano's queue was full": ("blocked head unschedulable", NO_GPU, cluster(), _UNSCHEDULED, _FULL_QUEUE),
    "claim was created since": (
        "blocked head unschedulable",
        NO_GPU,
        *(cluster(), _UNSCHEDULED),
        once(HEAD, "FailedScheduling", '0/3 nodes are available: persistentvolumeclaim "a" not found.', 95),
    ),
    "time-out before Serve answered": (
        "waiting serve",
        "loading the model",
        *(service(application={"status": "DEPLOYING", "message": "loading the model"}), *SERVED),
        once("RayService/chat", "FailedToUpdateServeApplications", TIMEOUT, 250),
    ),
    "worker waits for a replica": (
        "waiting serve",
        "DEPLOYING",
        *(service(application={"status": "DEPLOYING"}), *_SERVED_BY_WORKER),
    ),
    "spare worker": ("ready", "", service(ready=True, application={"status": "RUNNING"}), *_SERVED_BY_WORKER),
    "head was lost": ("failed head", "head Pod was lost", failed_job("Ray head pod not found.")),
    "program exits": (
        "failed job",
        "correct the program",
        failed_job("Job entrypoint command failed with exit code 1, last available logs", "FAILED"),
    ),
    "job's status cannot be read": (
        "blocked job dashboard-unreachable",
        "8265",
        *(job("Running", "RUNNING", status={"jobStatusCheckFailureStartTime": ago(200)}), *ready_cluster()),
    ),
    "deactivated": ("blocked queue queued", "spec.active", SUSPENDED, workload(_DEACTIVATED)),
    "reactivated": (
        "blocked queue queued",
        "Wait for the queue",
        *(SUSPENDED, workload(_DEACTIVATED, condition("Requeued", "True", 99, "Reactivated"), _NO_QUOTA)),
    ),
    "admitted, but its RayCluster is suspended": (
        "blocked queue",
        "who sets",
        *(job(labels=QUEUE), workload(condition("Admitted", "True", 200))),
        cluster("suspended", spec={"suspend": True}, labels=QUEUE, owner="RayJob/train"),
    ),
}
"""By name: state, link and reason; a part of the answer; the objects."""
