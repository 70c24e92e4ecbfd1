"""Loops as ``why`` finds them, from one list of objects and Events."""

import pytest

from fakes.kubernetes.objects import ago, condition, event, make, pod
from tests.reasons.chains.objects import QUOTA, cluster, head, ready_cluster, service, worker

WORKERS = {"headGroupSpec": {}, "workerGroupSpecs": [{"groupName": "g", "replicas": 20}]}
UNREADY = cluster(spec=WORKERS, status={"desiredWorkerReplicas": 20})


def once(about, reason, message, age):
    body = event(about, reason, message, first=age, last=age, times=1)
    body["metadata"]["name"] += f".{reason.lower()}.{age}"
    is_pod = about.startswith("Pod/")
    return body | {"type": "Warning" if is_pod else "Normal", "reportingComponent": "kubelet" if is_pod else "ray"}


def delete_workers(why, ages):
    message = "Deleted worker Pod team-a/demo-g-worker-{:05}" + why
    return [once("RayCluster/demo", "DeletedWorkerPod", message.format(age), age) for age in ages]


@pytest.mark.parametrize("reason", ["UnexpectedAdmissionError", "MoonPhase"])
@pytest.mark.long
def test_events_of_deleted_workers_name_the_driver_behind_pages_of_others(namespace, reason):
    namespace.put(*(once(f"Pod/a-{number}", "Unhealthy", "no", 1) for number in range(510)))
    namespace.put(*(once(f"Pod/demo-g-worker-{age:05}", reason, "no device", age) for age in range(1, 40)))
    chain = namespace.explain(UNREADY, head(), *delete_workers("; Pod status: Failed", [39]))
    assert (chain.state, chain.cause.link, chain.cause.message) == ("blocked", "workers", f"{reason}: no device")
    assert "60 times a minute" in chain.cause.summary


def test_workers_that_are_each_lost_once_are_no_loop(namespace):
    chain = namespace.explain(UNREADY, head(), *delete_workers("; Pod status: Failed", range(5, 100, 5)))
    assert "again" not in chain.cause.summary


def test_quota_drives_the_deletion_of_an_incomplete_replica(namespace):
    deletions = delete_workers(" for group g: cleanup of incomplete multi-host group", range(1, 40))
    refusal = once("RayCluster/demo", "FailedToCreateWorkerPod", QUOTA, 1) | {"type": "Warning"}
    cause = namespace.explain(UNREADY, head(), refusal, *deletions).cause
    assert (cause.reason, "again and again" in cause.summary) == ("quota-exceeded", True)


@pytest.mark.parametrize(("scales_up", "state"), [(True, "blocked"), (False, "ready")])
def test_scale_downs_are_a_loop_only_in_turn_with_scale_ups(namespace, scales_up, state):
    for age in range(5, 120, 20):
        namespace.put(once("RayCluster/demo", "DeletedWorkerPod", f"Deleted Pod team-a/w{age}", age))
        namespace.put(*[once("RayCluster/demo", "CreatedWorkerPod", "Created worker Pod", age + 10)] * scales_up)
    assert namespace.explain(cluster("ready", workers=1), head(), worker()).state == state


@pytest.mark.parametrize(("age", "state"), [(200, "blocked"), (20, "ready")])
def test_old_cluster_that_stays(namespace, age, state):
    labels = {"ray.io/originated-from-crd": "RayService", "ray.io/originated-from-cr-name": "chat"}
    old = make(
        "RayCluster", "old", owner="RayService/chat", labels=labels, deletionTimestamp=ago(age), finalizers=["a.io/b"]
    )
    chain = namespace.explain(
        service(ready=True, application={"status": "RUNNING"}), *ready_cluster("RayService/chat"), old
    )
    assert chain.state == state
    assert chain.cause is None or "a.io/b" in chain.cause.message


def test_old_names_are_a_remark(namespace):
    group = {"replicas": 0, "scaleStrategy": {"workersToDelete": [f"w{number}" for number in range(15)]}}
    chain = namespace.explain(cluster("ready", spec={"workerGroupSpecs": [group]}), head())
    assert (chain.state, "15 Pods that are gone" in chain.links[-1].detail) == ("ready", True)


def test_new_head_continues_the_wait_of_the_one_that_failed(namespace):
    unready = cluster(age=900, conditions=[condition("HeadPodReady", "False", 900, "ContainerCreating")])
    assert namespace.explain(unready, pod(age=5)).state == "waiting"
    deleted = once(
        "RayCluster/demo", "DeletedHeadPod", "Deleted head Pod team-a/demo-head-aaaaa; Pod status: Failed", 6
    )
    chain = namespace.explain(unready, deleted)
    assert (chain.state, "usual" in chain.cause.fix) == ("blocked", False)


@pytest.mark.parametrize(("head_age", "is_loop"), [(1, True), (100, False)])
def test_loop_outlasts_its_events_while_its_pod_is_new(namespace, head_age, is_loop):
    for age in range(200, 204):
        message = f"Deleted head Pod team-a/demo-head-{age:05}; Pod status: Failed"
        namespace.put(once("RayCluster/demo", "DeletedHeadPod", message, age))
    assert ("again and again" in namespace.explain(cluster(), pod(age=head_age)).cause.summary) == is_loop
