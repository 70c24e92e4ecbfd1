"""The fields that decide the operator's next step: a RayJob's plan, a Pod's end, and the operator's switches."""

import msgspec
import pytest

from advisor.delay.steps.behaviour import SWITCHES
from advisor.sources.kubernetes.deployment import Container
from fakes.kubernetes.objects import NOW, ago, container, decode, ended, pod, running
from tests.reasons.chains.objects import job

SWITCH = "ENABLE_RANDOM_POD_DELETE"
BY_OUTCOME = {"deletionStrategy": {"onSuccess": {"policy": "DeleteSelf"}, "onFailure": {"policy": "DeleteNone"}}}
RULES = [
    {"policy": "DeleteWorkers", "condition": {"jobStatus": "FAILED"}},
    {"policy": "DeleteCluster", "condition": {"jobDeploymentStatus": "Failed", "ttlSeconds": 5}},
    {"policy": "DeleteSelf", "condition": {"jobStatus": "SUCCEEDED"}},
    {"policy": "DeleteSelf"},
]


@pytest.mark.parametrize(
    ("state", "ray", "spec", "expected"),
    [
        ("Complete", "SUCCEEDED", {}, {}),
        ("Running", "SUCCEEDED", {"shutdownAfterJobFinishes": True}, {}),
        ("Complete", "SUCCEEDED", {"shutdownAfterJobFinishes": True}, {"Shutdown": 60}),
        ("Complete", "SUCCEEDED", {"deletionPolicy": "DeleteWorkers"}, {"DeleteWorkers": 60}),
        ("Complete", "SUCCEEDED", BY_OUTCOME, {"DeleteSelf": 60}),
        ("Failed", "FAILED", BY_OUTCOME, {}),
        ("Failed", "RUNNING", BY_OUTCOME, {}),
        ("Failed", "FAILED", {"deletionStrategy": {"deletionRules": RULES}}, {"DeleteWorkers": 0, "DeleteCluster": 5}),
    ],
)
def test_deletions_count_from_the_end_of_the_job(state, ray, spec, expected):
    body = job(state, ray, spec={"ttlSecondsAfterFinished": 60, **spec}, status={"endTime": ago(0)})
    assert {policy: time - NOW for policy, time in decode(body).details.plan.deletions} == expected


@pytest.mark.parametrize(
    ("state", "active_seconds", "seconds"),
    [("Initializing", 10, 10), ("Initializing", 90, 30), ("Waiting", 10, 30), ("Running", 90, 90)],
)
def test_deadline_is_the_first_that_applies_in_the_state(state, active_seconds, seconds):
    spec = {"activeDeadlineSeconds": active_seconds, "preRunningDeadlineSeconds": 30, "jobId": "a"}
    plan = decode(job(state, spec=spec, status={"startTime": ago(0)})).details.plan
    assert (plan.deadline_at, plan.has_job_id) == (NOW + seconds, state == "Waiting")
    assert decode(job(state, spec=spec)).details.plan.deadline_at is None


@pytest.mark.parametrize(
    ("policy", "phase", "state", "expected"),
    [
        ("Never", "Running", ended(9), NOW - 9),
        ("Always", "Failed", ended(9), NOW - 9),
        ("Always", "Running", ended(9), None),
        ("Never", "Running", running(9), None),
    ],
)
def test_pod_ends_with_the_last_exit_of_its_first_container(policy, phase, state, expected):
    spec = {"restartPolicy": policy, "containers": [{"name": "ray-head"}, {"name": "logs"}]}
    body = pod(container(ended(50), name="logs"), container(state), spec=spec, status={"phase": phase})
    assert decode(body).ended_at == expected


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, False),
        ({"env": [{"name": SWITCH, "value": "TRUE"}, {"name": "OTHER", "value": "true"}]}, True),
        ({"env": [{"name": SWITCH, "value": "1"}]}, False),
        ({"env": [{"name": SWITCH, "value": "$(OTHER)"}]}, None),
        ({"env": [{"name": SWITCH, "valueFrom": {"configMapKeyRef": {"name": "a", "key": "b"}}}]}, None),
        ({"envFrom": [{"configMapRef": {"name": "a"}}]}, None),
        ({"envFrom": [{"configMapRef": {"name": "a"}}], "env": [{"name": SWITCH, "value": "true"}]}, True),
    ],
)
def test_switch_is_unknown_if_another_object_may_set_it(fields, expected):
    switches = msgspec.convert({"name": "operator", **fields}, Container).read_switches()
    assert switches.get(SWITCH) is expected
    assert switches.keys() <= SWITCHES.keys()
