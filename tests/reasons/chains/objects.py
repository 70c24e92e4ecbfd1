"""Ray objects in each state that KubeRay writes, and an API server that has them."""

import time
from contextlib import contextmanager

from advisor.sources.kubernetes.api.client import ClientSettings
from advisor.sources.kubernetes.chain_reader import ChainQuery, read_chains
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from fakes.kubernetes.objects import NOW, ago, condition, container, event, make, pod, running

QUEUE = {"kueue.x-k8s.io/queue-name": "gpus"}
QUOTA = 'pods "demo-x" is forbidden: exceeded quota: cpu, requested: requests.cpu=2, used: requests.cpu=8'


def job(state="Initializing", ray="", *, cluster="demo", status=None, **more):
    status = {"jobDeploymentStatus": state, "jobStatus": ray, "rayClusterName": cluster, **(status or {})}
    return make("RayJob", "train", uid="uid-train", status=state and status, **more)


def service(*, ready=False, application=None, earlier=None, active="demo", pending="", conditions=(), **more):
    applications = {"applicationStatuses": application and {"chat": application}}
    status = {
        "conditions": conditions or [condition("Ready", str(ready), 100, "" if ready else "Initializing")],
        "activeServiceStatus": {
            "rayClusterName": active,
            **({"applicationStatuses": {"chat": earlier}} if earlier else applications),
        },
        "pendingServiceStatus": {"rayClusterName": pending, **applications},
    }
    return make("RayService", "chat", status=status, **more)


def cluster(state=None, *, workers=0, conditions=(), status=None, spec=None, **more):
    status = {"state": state, "observedGeneration": 1, "conditions": conditions, **(status or {})}
    spec = {"workerGroupSpecs": [{"replicas": workers}], **(spec or {})}
    return make("RayCluster", "demo", status=status, spec=spec, **more)


def head(**more):
    return pod(container(running(290)), ready=True, **more)


def worker(state=None, number=1, **more):
    return pod(container(state or running(290)), name=f"demo-worker-{number}", ready=state is None, **more)


def ready_cluster(owner="RayJob/train"):
    return cluster("ready", owner=owner), head()


def submitter(state, phase="Running", age=200, name="train-abcde"):
    body = pod(container(state, name="ray-job-submitter"), name=name, age=age, owner="Job/train")
    body["metadata"]["labels"], body["status"]["phase"] = {"job-name": "train"}, phase
    return body


def workload(*conditions, owner="RayJob/train", uid="uid-train"):
    labels = {"kueue.x-k8s.io/job-uid": uid}
    return make("Workload", "train-1a2b3", owner=owner, labels=labels, status={"conditions": conditions})


def warning(*arguments, **more):
    return event(*arguments, **more) | {"type": "Warning"}


def started_pod(created, scheduled, started, ready, **more):
    """Return a ready Pod; the arguments are its steps' ages in seconds."""
    steps = {"PodScheduled": scheduled, "PodReadyToStartContainers": scheduled, "Ready": ready}
    conditions = [condition(name, "True", age) for name, age in steps.items()]
    return pod(container(running(started)), age=created, status={"conditions": conditions}, **more)


def provisioned(age):
    return [condition("RayClusterProvisioned", "True", age)]


def job_started(age):
    return {"rayJobInfo": {"startTime": ago(age)}}


class Namespace:
    """An API server whose clock is at `NOW`, and the kubeconfig for it."""

    def __init__(self, api: ApiServer, kubeconfig):
        self.api, self.kubeconfig = api, kubeconfig
        self.set_time(NOW)

    def set_time(self, now):
        self.api.clock_offset_seconds = now - time.time()

    def put(self, *objects):
        for body in objects:
            self.api.put(body)
        return self

    def forbid(self, *plurals):
        self.api.refuse = lambda request: 403 if set(request.path.split("/")) & set(plurals) else None
        return self

    def read(self, text=""):
        return read_chains(ClientSettings(kubeconfig=self.kubeconfig), ChainQuery.parse(text, ""))

    def explain(self, *objects):
        """Return the chain of the first object."""
        self.put(*objects)
        (chain,) = self.read(f"{objects[0]['kind']}/{objects[0]['metadata']['name']}").chains
        return chain


@contextmanager
def serve_namespace(folder):
    """Yield an empty `Namespace` whose kubeconfig is in a folder; assert that it is only read."""
    api = ApiServer()
    with served(api) as address:
        yield Namespace(api, write_kubeconfig(folder / "kubeconfig", address, namespace="team-a"))
    assert api.verbs <= {"GET"}
