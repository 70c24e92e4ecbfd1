"""The duration of each phase of a finished start."""

import pytest

from fakes.kubernetes.objects import condition, event
from tests.reasons.chains.objects import QUEUE, cluster, job, job_started, provisioned, service, started_pod, workload

HEAD = started_pod(200, 190, 150, 120, uid="uid-head")
OF_CLUSTER = {"scheduling": 10, "container_creation": 40, "container_start": 30, "status_write": 1}


def test_job_start_adds_up_from_creation_to_run(namespace):
    chain = namespace.explain(
        job("Running", "RUNNING", status=job_started(100), labels=QUEUE),
        workload(condition("Admitted", "True", 210)),
        cluster("ready", age=208, conditions=provisioned(119), owner="RayJob/train"),
        HEAD,
    )
    before = {"admission": 90, "before_cluster": 2, "operator_queue": 8}
    assert list(chain.start_seconds.items()) == list((before | OF_CLUSTER | {"submission": 19}).items())


def test_pull_is_known_by_its_event(namespace):
    pulling = event("Pod/demo-head-x7k2p", "Pulling", "", first=190)
    pulling["involvedObject"]["uid"] = "uid-head"
    chain = namespace.explain(cluster("ready", age=200, conditions=provisioned(119)), HEAD, pulling)
    assert chain.start_seconds["image_pull"] == 40


def test_service_start_begins_with_its_present_cluster(namespace):
    owned = cluster("ready", age=200, conditions=provisioned(119), owner="RayService/chat")
    assert namespace.explain(service(ready=True, age=9000), owned, HEAD).start_seconds == OF_CLUSTER | {"serve": 19}


@pytest.mark.parametrize(
    ("head", "generation"),
    [(started_pod(200, 190, 30, 20), 1), (started_pod(50, 50, 40, 30), 1), (started_pod(200, 199, 190, 180), 3)],
    ids=["restarted", "replaced", "slower worker scaled away"],
)
def test_changed_pods_are_not_blamed_on_the_operator(head, generation, namespace):
    changed = cluster("ready", age=200, conditions=provisioned(119), generation=generation)
    assert namespace.explain(changed, head).start_seconds == {"undivided": 81}


@pytest.mark.parametrize(
    ("status", "spec", "expected"),
    [
        ({}, {}, {}),
        (job_started(100), {}, {"undivided": 200}),
        (
            job_started(100) | {"rayClusterStatus": {"conditions": provisioned(130)}},
            {},
            {"undivided": 170, "submission": 30},
        ),
        (job_started(100), {"clusterSelector": {"ray.io/cluster": "demo"}}, {"submission": 200}),
    ],
)
def test_job_without_its_cluster_has_the_times_of_its_status(status, spec, expected, namespace):
    assert namespace.explain(job("Complete", "SUCCEEDED", status=status, spec=spec)).start_seconds == expected
