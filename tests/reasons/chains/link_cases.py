"""Ray objects that are held at each link of their chain, with the state and cause to expect."""

from fakes.kubernetes.objects import ago, condition, container, ended, make, pod, running, unscheduled_pod, waiting
from tests.reasons.chains.objects import (
    QUEUE,
    QUOTA,
    cluster,
    head,
    job,
    ready_cluster,
    service,
    submitter,
    warning,
    worker,
    workload,
)

PULL = waiting("ImagePullBackOff", 'Back-off pulling image "ray:typo"')
SUSPEND = {"suspend": True}
PENDING = condition("QuotaReserved", "False", 200, "Pending", "insufficient unused quota for cpu")
ADMITTED = condition("Admitted", "True", 200)
REFUSED = condition("ReplicaFailure", "True", 200, "FailedCreateWorkerPod", QUOTA)
NO_HEAD = condition("HeadPodReady", "False", 200, "HeadPodNotFound", "Head Pod not found")
DENIED = 'pods is forbidden: User "operator" cannot create resource "pods" in API group ""'
SELECTED = {"clusterSelector": {"ray.io/cluster": "demo"}}
SERVED = ready_cluster("RayService/chat")
OWNED = {"owner": "RayJob/train"}
LEAVING = {"deletionTimestamp": ago(900)}


def failed(reason, **more):
    return job("Failed", status={"reason": reason, "message": "it ended", "endTime": ago(50)}, **more)


def written(age):
    return {"managedFields": [{"manager": "kubectl", "time": ago(age)}]}


CASES = {
    "kueue has no quota": ("blocked queue queued", job("Suspended", spec=SUSPEND, labels=QUEUE), workload(PENDING)),
    "kueue has not resumed": ("blocked queue", job("Suspended", spec=SUSPEND, labels=QUEUE), workload(ADMITTED)),
    "kueue made no workload": ("blocked queue", job("Suspended", spec=SUSPEND, labels=QUEUE)),
    "suspended by hand": ("blocked queue", job("Suspended", spec=SUSPEND, age=1)),
    "resumed, status behind": ("blocked operator", job("Suspended", cluster="")),
    "admitted, image wrong": (
        "blocked head image-pull-failed",
        *(job(labels=QUEUE), workload(ADMITTED), cluster(labels=QUEUE, **OWNED), pod(container(PULL))),
    ),
    "cluster of service queued": (
        "blocked queue queued",
        service(),
        cluster("suspended", spec=SUSPEND, labels=QUEUE, uid="uid-demo", owner="RayService/chat"),
        workload(PENDING, owner="RayCluster/demo", uid="uid-demo"),
    ),
    "admitted, state still suspended": (
        "waiting head",
        *(cluster("suspended", labels=QUEUE), pod(container(running(20)), age=30)),
    ),
    "job without status": ("blocked operator", job(None)),
    "new job without status": ("waiting operator", job(None, age=3)),
    "cluster not created": ("blocked operator", job()),
    "cluster without status": ("blocked operator", make("RayCluster", "demo")),
    "cluster refused": (
        "blocked cluster quota-exceeded",
        *(job(), warning("RayJob/train", "FailedToCreateRayCluster", QUOTA)),
    ),
    "selected cluster missing": ("blocked cluster", job(spec=SELECTED)),
    "selected cluster broken": ("blocked head image-pull-failed", job(spec=SELECTED), cluster(), pod(container(PULL))),
    "cluster being deleted": ("blocked cluster finalizer-stays", job(), cluster(**OWNED, **LEAVING)),
    "deletion begins": ("waiting object finalizer-stays", job(deletionTimestamp=ago(5))),
    "invalid job": ("blocked object invalid-spec", job("ValidationFailed", status={"reason": "ValidationFailed"})),
    "invalid cluster": (
        "blocked object invalid-spec",
        *(make("RayCluster", "demo"), warning("RayCluster/demo", "InvalidRayClusterSpec", "no containers")),
    ),
    "other controller": ("unknown", job(None, spec={"managedBy": "kueue.x-k8s.io/multikueue"})),
    "head not created": ("blocked operator", cluster(conditions=[NO_HEAD])),
    "head refused": ("blocked head quota-exceeded", cluster(workers=2, conditions=[NO_HEAD, REFUSED])),
    "operator lacks a rule": (
        "blocked operator rbac-denied",
        *(cluster(), warning("RayCluster/demo", "FailedToCreateHeadPod", DENIED)),
    ),
    "head starts": ("waiting head", cluster(), pod(container(running(20)), age=30)),
    "head never ready": ("blocked head", cluster(age=900), pod(container(running(800)), age=900)),
    "head briefly unscheduled": ("waiting head unschedulable", cluster(), unscheduled_pod("Unschedulable", "", age=5)),
    "head fails after ready": (
        "blocked head container-crashes",
        *(cluster("ready"), pod(container(waiting("CrashLoopBackOff"), ended(9), 4))),
    ),
    "workers refused": ("blocked workers quota-exceeded", cluster(workers=3, conditions=[REFUSED]), head(), worker()),
    "cause outranks earlier wait": (
        "blocked workers image-pull-failed",
        *(cluster(workers=2), pod(container(running(20))), worker(running(9)), worker(PULL, 2)),
    ),
    "scale-up not handled": ("blocked operator", cluster("ready", workers=2), head(), worker()),
    "scale-up just asked for": ("waiting operator", cluster("ready", workers=2, **written(2)), head(), worker()),
    "replicas above maximum": (
        "ready",
        *(cluster("ready", spec={"workerGroupSpecs": [{"replicas": 9, "maxReplicas": 1}]}), head(), worker()),
    ),
    "suspended group": (
        "ready",
        *(cluster("ready", spec={"workerGroupSpecs": [{"replicas": 9, "suspend": True}]}), head()),
    ),
    "state not written": ("blocked operator", cluster(), head()),
    "old pod stays": ("blocked cluster", cluster(), head(), worker(**LEAVING)),
    "service of cluster refused": (
        "blocked cluster quota-exceeded",
        *(cluster(), head(), warning("RayCluster/demo", "FailedToCreateService", QUOTA)),
    ),
    "submitter not created": ("blocked operator", job(), *ready_cluster()),
    "submitter job refused": (
        "blocked submitter quota-exceeded",
        *(job(), *ready_cluster(), warning("RayJob/train", "FailedToCreateRayJobSubmitter", QUOTA)),
    ),
    "submitter pod refused": (
        "blocked submitter quota-exceeded",
        *(job("Running"), *ready_cluster(), warning("Job/train", "FailedCreate", QUOTA)),
    ),
    "submitter without pod": ("blocked submitter", job("Running"), *ready_cluster()),
    "submitter image wrong": (
        "blocked submitter image-pull-failed",
        *(job("Running"), *ready_cluster(), submitter(PULL, "Pending")),
    ),
    "submitter pulls": ("waiting submitter", job("Running"), *ready_cluster(), submitter({}, "Pending")),
    "submitter only just runs": (
        "waiting submitter",
        *(job("Running"), *ready_cluster(), submitter(running(5), age=250)),
        warning("Pod/train-abcde", "FailedScheduling", "0/3 nodes are available", first=250, last=20),
    ),
    "submitter exits": (
        "blocked submitter container-crashes",
        *(job("Running"), *ready_cluster(), submitter(ended(9), "Failed")),
    ),
    "submitter done, status not read": (
        "blocked operator",
        *(job("Running"), *ready_cluster(), submitter(ended(100, 0), "Succeeded")),
    ),
    "http mode": ("blocked operator", job("Running", spec={"submissionMode": "HTTPMode"}), *ready_cluster()),
    "sidecar mode": ("blocked submitter", job("Running", spec={"submissionMode": "SidecarMode"}), *ready_cluster()),
    "interactive": ("blocked submitter", job("Waiting", spec={"submissionMode": "InteractiveMode"}), *ready_cluster()),
    "job pending in ray": ("waiting job", job("Running", "PENDING"), *ready_cluster()),
    "job runs": ("ready", job("Running", "RUNNING"), *ready_cluster()),
    "job runs without its workers": (
        "blocked workers image-pull-failed",
        *(job("Running", "RUNNING"), cluster("ready", workers=1, **OWNED), head(), worker(PULL)),
    ),
    "retry": ("waiting operator", job("Retrying", **written(2))),
    "complete": ("finished", job("Complete", "SUCCEEDED")),
    "failed program in 1.0": ("failed job", job("Complete", "FAILED")),
    "failed program": ("failed job", failed("AppFailed", ray="FAILED")),
    "failed submission": ("failed submitter", failed("SubmissionFailed")),
    "deadline": ("failed object", failed("DeadlineExceeded")),
    "deadline during pull": (
        "failed head image-pull-failed",
        *(failed("DeadlineExceeded"), cluster(**OWNED), pod(container(PULL))),
    ),
    "service serves": ("ready", service(ready=True, application={"status": "RUNNING"}), *SERVED),
    "no application": ("waiting serve", service(), *SERVED),
    "application deploys": ("waiting serve", service(application={"status": "DEPLOYING", "message": "x"}), *SERVED),
    "no endpoints": ("waiting serve", service(application={"status": "RUNNING"}), *SERVED),
    "application fails": (
        "blocked serve serve-deploy-failed",
        *(service(application={"status": "DEPLOY_FAILED", "message": "ImportError"}), *SERVED),
    ),
    "upgrade follows new cluster": (
        "blocked head image-pull-failed",
        *(service(ready=True, active="old", pending="demo"), cluster(owner="RayService/chat"), pod(container(PULL))),
    ),
    "upgrade fixes failed application": (
        "waiting serve",
        service(active="old", pending="demo", application={"status": "DEPLOYING"}, earlier={"status": "DEPLOY_FAILED"}),
        *SERVED,
    ),
    "service given up": (
        "failed object",
        service(active="", conditions=[condition("Ready", "False", 9, "InitializingTimeout")]),
    ),
}


def summarise(chain):
    """Return the chain's state, and the link and reason of its cause, in the form that `CASES` expects."""
    return " ".join(filter(None, (chain.state, *((chain.cause.link, chain.cause.reason) if chain.cause else ()))))
