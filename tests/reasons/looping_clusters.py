"""RayClusters whose Pods are replaced again and again, and the operator's log lines about them."""

import json

from advisor.sources.logs.operator_log import LogParser
from fakes.kubernetes.objects import Cluster, ago, make, pod

REJECTED = {"phase": "Failed", "reason": "SysctlForbidden", "message": 'forbidden sysctl: "net.core.somaxconn"'}


def sized(replicas=4, writer="kubectl", generation=1, age=900, to_delete=(), **spec):
    group = {"groupName": "g", "replicas": replicas, "scaleStrategy": {"workersToDelete": to_delete}}
    spec |= {"headGroupSpec": {}, "workerGroupSpecs": [group]}
    # The operator answers within the same second.
    written = [{"manager": writer, "time": ago(age)}, {"manager": "op", "time": ago(age), "subresource": "status"}]
    return make("RayCluster", "demo", age=900, spec=spec, generation=generation, managedFields=written)


def lose(live, born, died, status=None, *, role="g-worker", was_ready=False, cluster="demo"):
    """Add the life of one Pod, between two ages."""
    own = {"name": f"{cluster}-{role}-{len(live.changes):05}", "age": born, "cluster": cluster}
    live.put(pod(**own), born).put(pod(**own, ready=was_ready), born)
    if status:
        live.put(pod(**own, status=status), died)
    live.put(pod(**own, deletionTimestamp=ago(died), status={"phase": "Failed"}), died).delete("Pod", own["name"], died)


def replace_pods(status, *, every=2, first=100, last=0, **more):
    """Return a cluster that loses a Pod with this status every few seconds, between two ages in seconds."""
    live = Cluster(sized(), age=900)
    for age in range(first, last, -every):
        lose(live, age, age - every, status, **more)
    return live


def make_line(age, message, kind="RayCluster", level="info", **fields):
    """Return a line that the operator logged `age` seconds ago about the object `team-a/demo`."""
    front = {"level": level, "ts": ago(age), "logger": f"controllers.{kind}", "msg": message}
    key = {kind: {"name": "demo", "namespace": "team-a"}, "reconcileID": str(age)}
    return json.dumps(front | key | fields, separators=(",", ":"))


def with_log(lines, *objects):
    """Return a cluster with these objects, whose operator has logged these lines."""
    live = Cluster(*objects)
    live.records += LogParser().records(line.encode() for line in lines)
    return live
