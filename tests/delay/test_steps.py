"""Steps that depend on the release, the environment or a rare state; the lab's turns check the usual ones."""

import pytest

from advisor.delay.state import Cluster, Family
from advisor.delay.steps import Behaviour, OperatorStep, list_owed
from advisor.model.inputs.ray_state import HEAD_GROUP, NodeGroup, Scaling
from advisor.model.inputs.source_data import DeletionPolicy, JobPlan, Setup
from tests.delay.changes import cluster, job, pod, ray, terminating

PODS = (pod(0, "head"), pod(0, "w1", group="g"))
READY = cluster(0, state="ready")


def list_steps(latest=READY, pods=PODS, owner=None, **setup):
    family = Family((owner or latest).id, owner, {"a": Cluster.from_objects(latest, pods)} if latest else {})
    return [owed.step for owed in list_owed(family, Behaviour.from_setup(Setup(**setup))) if owed.is_certain]


@pytest.mark.parametrize(("version", "is_owed"), [("1.4.2", True), ("1.5.1", False), ("1.8.0", True), (None, False)])
def test_head_of_a_job_is_replaced_by_some_releases(version, is_owed):
    owned = cluster(0, state="ready", owner="RayJob/job", reached_at=1)
    assert list_steps(owned, PODS[1:], version=version) == [OperatorStep.CREATE_PODS] * is_owed


@pytest.mark.parametrize("is_on", [True, False])
def test_surplus_of_an_autoscaler_is_deleted_only_with_the_variable(is_on):
    scaling = Scaling(groups=(NodeGroup(name=HEAD_GROUP), NodeGroup(name="g", pods=0)), has_autoscaler=True)
    latest = cluster(0, workers=0, state="ready", scaling=scaling)
    assert list_steps(latest, switches={"ENABLE_RANDOM_POD_DELETE": is_on}) == [OperatorStep.DELETE_PODS] * is_on


@pytest.mark.parametrize(
    ("policy", "deletes_jobs", "step"),
    [
        (DeletionPolicy.SHUTDOWN, False, OperatorStep.DELETE_CLUSTER),
        (DeletionPolicy.SHUTDOWN, True, OperatorStep.DELETE_JOB),
        (DeletionPolicy.SELF, False, OperatorStep.DELETE_JOB),
        (DeletionPolicy.WORKERS, False, OperatorStep.SUSPEND),
    ],
)
def test_finished_job_is_cleaned_up_by_its_policy(policy, deletes_jobs, step):
    finished = job(0, state="Complete", plan=JobPlan(deletions=((policy, 5),)))
    assert list_steps(owner=finished, switches={"DELETE_RAYJOB_CR_AFTER_JOB_FINISHES": deletes_jobs}) == [step]


@pytest.mark.parametrize(
    ("pods", "step"),
    [
        (PODS, OperatorStep.DELETE_PODS),
        ([pod(0, "head", statements=terminating())], OperatorStep.WAIT),
        ([], OperatorStep.CLEAN_UP_REDIS),
        ([pod(0, "c", node_type="redis-cleanup")], OperatorStep.WAIT),
        ([pod(0, "c", node_type="redis-cleanup", phase="Succeeded")], OperatorStep.CLEAN_UP_REDIS),
    ],
)
def test_deletion_with_redis_alternates_between_operator_and_pods(pods, step):
    assert list_steps(cluster(0, statements=terminating("ray.io/gcs-ft-redis-cleanup-finalizer")), pods) == [step]


@pytest.mark.parametrize(
    ("latest", "step"),
    [
        (READY, OperatorStep.DELETE_CLUSTER),
        (cluster(0, statements=terminating("other")), OperatorStep.WAIT),
        (None, OperatorStep.INITIALISE),
    ],
)
def test_retry_begins_when_the_old_cluster_is_gone(latest, step):
    assert list_steps(latest, owner=job(0, state="Retrying")) == [step]


@pytest.mark.parametrize(
    ("version", "fields", "steps"),
    [
        ("1.8.0", {"cluster": "a"}, [OperatorStep.UPDATE]),
        ("1.2.2", {"cluster": "a"}, []),
        ("1.8.0", {"cluster": "a", "is_suspended": True}, [OperatorStep.SUSPEND]),
        ("1.8.0", {"is_suspended": True}, [OperatorStep.DELETE_CLUSTER]),
    ],
)
def test_changed_service_waits_for_its_first_step(version, fields, steps):
    assert list_steps(owner=ray("RayService", "s", 0, generation=3, observed=2, **fields), version=version) == steps


@pytest.mark.parametrize(("version", "is_owed"), [("1.5.1", False), ("1.7.0", False), ("1.8.0", True), (None, False)])
def test_job_with_a_selector_is_deleted_by_some_releases(version, is_owed):
    finished = job(0, state="Complete", is_cluster_selected=True, plan=JobPlan(deletions=((DeletionPolicy.SELF, 0),)))
    assert list_steps(None, owner=finished, version=version) == [OperatorStep.DELETE_JOB] * is_owed


@pytest.mark.parametrize(("deletes_surplus", "pod_count"), [(False, 1), (True, 3), (None, 3)])
def test_scale_down_counts_no_surplus_pod_that_is_known_to_stay(deletes_surplus, pod_count):
    groups = (NodeGroup(name=HEAD_GROUP), NodeGroup(name="g", pods=0, to_delete=("w1",)))
    latest = cluster(0, workers=0, state="ready", scaling=Scaling(groups=groups, has_autoscaler=True))
    pods = (*PODS, pod(0, "w2", group="g"), pod(0, "w3", group="g"))
    family = Family(latest.id, None, {"a": Cluster.from_objects(latest, pods)})
    (owed,) = list_owed(family, Behaviour(deletes_surplus=deletes_surplus))
    assert (owed.step, owed.pod_count) == (OperatorStep.DELETE_PODS, pod_count)
