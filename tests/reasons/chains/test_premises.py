"""`why` and reports check the premise of a fix against the other objects, and against Ray's usage."""

import pytest

from fakes.kubernetes.objects import Cluster, condition, unscheduled_pod
from tests.reasons.chains.objects import cluster, head, workload

OWNER = "RayCluster/demo"


def gated_worker(gate="kueue.x-k8s.io/elastic-job"):
    return unscheduled_pod("SchedulingGated", "", name="demo-worker-1", spec={"schedulingGates": [{"name": gate}]})


def own_workload(*conditions):
    return workload(*conditions, owner=OWNER, uid="uid-demo")


def test_why_sends_a_gated_pod_of_an_admitted_workload_to_kueues_controller(namespace):
    top = cluster("ready", workers=1, uid="uid-demo", labels={"kueue.x-k8s.io/queue-name": "gpus"})
    cause = namespace.explain(top, head(), gated_worker(), own_workload(condition("Admitted", "True", 200))).cause
    assert "already admitted" in cause.summary
    assert cause.owner == "platform"


@pytest.mark.parametrize(
    ("conditions", "gate", "is_blamed"),
    [
        ([condition("Admitted", "True", 200)], "kueue.x-k8s.io/topology", True),
        ([condition("Admitted", "True", 200)], "example.com/budget", False),
        ([condition("Admitted", "True", 12)], "kueue.x-k8s.io/topology", False),
        ([condition("Admitted", "True", 200), condition("Finished", "True", 99)], "kueue.x-k8s.io/topology", False),
        ([condition("Admitted", "True", 200), condition("Evicted", "True", 9)], "kueue.x-k8s.io/topology", False),
    ],
)
def test_kueue_is_blamed_only_for_its_own_gate_some_time_after_the_admission(conditions, gate, is_blamed):
    reasons = Cluster(cluster(workers=1), head(), gated_worker(gate), own_workload(*conditions)).reasons
    assert any("already admitted" in reason.summary for reason in reasons) == is_blamed
    assert reasons[0].kind == "queued"


def test_deleted_workload_no_longer_counts_as_admitted():
    live = Cluster(cluster(workers=1), head(), gated_worker(), own_workload(condition("Admitted", "True", 200)))
    (reason,) = live.delete("Workload", "train-1a2b3").reasons
    assert "already admitted" not in reason.summary
