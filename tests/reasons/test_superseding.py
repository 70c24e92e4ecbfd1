"""A later success or statement supersedes an earlier one, and what is not understood is named."""

import pytest

from tests.sources.pastes.pasting import read

NO_GPU = "Warning  FailedScheduling  9m  default-scheduler  0/3 nodes are available: 3 Insufficient nvidia.com/gpu."
QUEUED = "Normal  Scheduling  9m  yunikorn  a/demo-head-x7k2p is queued and waiting for allocation"
CREATED = "Normal  CreatedRayCluster  9m  rayjob-controller  Created RayCluster a/demo-x7k2p"
POD = "pod demo-head-x7k2p"
CASES = {
    "scale-up fails": (
        POD,
        "failed to add one",
        NO_GPU,
        "Normal  TriggeredScaleUp  8m  cluster-autoscaler  pod triggered scale-up: [{gpu 0->1 (max: 4)}]",
        "Warning  FailedScaleUp  7m  cluster-autoscaler  Node scale up in zones a associated with this pod failed",
    ),
    "node has come": (
        POD,
        "",
        NO_GPU,
        "Normal  Nominated  9m  karpenter  Pod should schedule on: nodeclaim/a",
        "Normal  Scheduled  7m  default-scheduler  Successfully assigned a/demo-head-x7k2p to n",
    ),
    "bound by YuniKorn": (POD, "", QUEUED, "Normal  PodBindSuccessful  9m  yunikorn  Pod a is bound to node n"),
    "YuniKorn's queue has room again": (
        POD,
        "has not placed",
        "Normal  Informational  9m  yunikorn  Request 'a' does not fit in queue 'root.a' (requested 2, available 1)",
        "Normal  Informational  5m  yunikorn  Request 'a' has become schedulable in queue 'root.a'",
    ),
    "node has recovered": (
        POD,
        "",
        "Warning  NodeNotReady  6m  node-controller  Node is not ready",
        "Normal  TaintManagerEviction  5m  taint-eviction-controller  Cancelling deletion of Pod a/demo-head-x7k2p",
    ),
    "quota is reserved": (
        "workload rayjob-demo-1a2b3",
        "",
        "Warning  Pending  30m  kueue-admission  insufficient unused quota for cpu in flavor a, 1 more needed",
        "Normal  QuotaReserved  20m  kueue-admission  Quota reserved in ClusterQueue q",
    ),
    "created twice from a stale cache": (
        "rayjob demo",
        "",
        CREATED,
        'Warning  FailedToCreateRayCluster  8m  rayjob-controller  rayclusters.ray.io "demo-x7k2p" already exists',
    ),
    "first retry succeeds": (
        "rayjob demo",
        "",
        "Warning  FailedToCreateRayCluster  9m  rayjob-controller  odd",
        CREATED,
    ),
    "fails after a success": (
        "rayjob demo",
        "no known kind",
        CREATED,
        "Warning  FailedToCreateRayCluster  8m  rayjob-controller  odd",
    ),
    "dashboard has answered": (
        "rayservice demo",
        "",
        'Warning  FailedToUpdateServeApplications  9m  rayservice-controller  Put "http://a:8265/api/serve/": EOF',
        "Normal  UpdatedServeApplications  8m  rayservice-controller  Updated serve applications",
    ),
}
"""By name: the object, a part of the one reason or "" for none, and the Events."""


def describe(subject, *events):
    return read("\n".join((f"$ kubectl describe {subject}", "Events:", *(f"  {event}" for event in events), "")))


@pytest.mark.parametrize("name", CASES)
def test_only_what_still_stands_is_a_reason(name):
    subject, words, *events = CASES[name]
    assert [words in reason.summary for reason in describe(subject, *events).reasons] == ([True] if words else [])


def test_unknown_normal_event_and_condition_are_named():
    events = describe("raycluster demo", "Normal  Hibernated  5m  raycluster-controller  It sleeps")
    status = read("kind: RayCluster\nstatus:\n  state: ready\n  conditions:\n  - {type: Frozen, status: 'True'}\n")
    assert "not understood: event Hibernated" in [note.message for note in events.notes]
    assert "not understood: condition Frozen=True" in [note.message for note in status.notes]
