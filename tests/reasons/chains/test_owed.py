"""What the operator owes is its link in the chain, from when it is due."""

import pytest

from advisor.model.inputs.source_data import Setup
from advisor.reasons.chains.marking import ChainCollector
from fakes.kubernetes.objects import NOW, Cluster, ago
from tests.reasons.chains.objects import cluster, head, job, provisioned, ready_cluster, service, warning, worker

WRITTEN = {"managedFields": [{"manager": "kubectl", "time": ago(70), "fieldsV1": {"f:spec": {}}}]}
SUSPENDED = {"spec": {"suspend": True}, **WRITTEN}


def finished(ttl_seconds):
    spec = {"shutdownAfterJobFinishes": True, "ttlSecondsAfterFinished": ttl_seconds}
    return job("Complete", "SUCCEEDED", spec=spec, status={"endTime": ago(100)})


def limited(seconds):
    return job("Running", "RUNNING", spec={"activeDeadlineSeconds": seconds}, status={"startTime": ago(100)})


def updated():
    body = service(ready=True, application={"status": "RUNNING"}, generation=2, **WRITTEN)
    body["status"]["observedGeneration"] = 1
    return body


def explain_recorded(setup, *objects):
    recorded, collector = Cluster(*objects), ChainCollector(setup)
    for change in recorded.changes:
        collector.add(change)
    return collector.finish(recorded.track(), NOW).list_all()[0]


DUE = {
    "deleted the RayCluster": (finished(30), *ready_cluster()),
    "deadline has passed": (limited(30), *ready_cluster()),
    "suspended the RayJob": (job("Running", "RUNNING", **SUSPENDED), *ready_cluster()),
    "deleted 2 surplus Pods": (cluster("ready", workers=1, **SUSPENDED), head(), worker()),
    "deleted 1 surplus Pod": (cluster("ready", **WRITTEN), head(), worker()),
    "1 surplus Pod": (cluster(**WRITTEN), head(), worker()),
    "change of the RayService's spec": (updated(), *ready_cluster("RayService/chat")),
    "spec.jobId is set": (
        job("Waiting", spec={"submissionMode": "InteractiveMode", "jobId": "a"}, **WRITTEN),
        *ready_cluster(),
    ),
}


@pytest.mark.parametrize("words", DUE)
@pytest.mark.long_except("deleted 1 surplus Pod")
def test_due_step_is_one_link_of_the_operator(words, namespace):
    chain = namespace.explain(*DUE[words])
    assert (chain.state, chain.cause.link, chain.cause.since) == ("blocked", "operator", ago(70))
    assert words in chain.cause.summary
    assert [link.kind for link in chain.links].count("operator") == 1
    assert [listed.cause for listed in namespace.read().chains] == [chain.cause]


def test_step_for_a_later_time_blocks_nothing(namespace):
    assert namespace.explain(limited(700), *ready_cluster()).state == "ready"
    chain = namespace.explain(finished(700))
    assert chain.state == "finished"
    assert "clean-up is due in" in chain.links[-1].detail


def test_scale_down_waits_for_a_terminating_pod(namespace):
    leaving = worker(number=2, deletionTimestamp=ago(200))
    cause = namespace.explain(cluster("ready"), head(), worker(), leaving).cause
    assert cause.link == "workers"
    assert "demo-worker-2" in cause.next_step


def test_refused_deletion_is_quoted(namespace):
    denial = 'admission webhook "keep.example.com" denied the request: protected'
    refusal = warning("RayCluster/demo", "FailedToDeleteWorkerPod", denial)
    shrunk = cluster("ready", status={"desiredWorkerReplicas": 1})
    assert denial in namespace.explain(shrunk, head(), worker(), refusal).cause.message


def test_unread_pods_are_no_lost_head(namespace):
    running = job("Running", "RUNNING", spec={"submissionMode": "SidecarMode"})
    assert namespace.forbid("pods").explain(running, *ready_cluster()).state == "ready"


@pytest.mark.parametrize(
    ("setup", "state"),
    [
        (Setup(), "ready"),
        (Setup(switches={"ENABLE_RANDOM_POD_DELETE": True}), "blocked"),
        (Setup(switches={"ENABLE_RANDOM_POD_DELETE": True}, args=("--watch-namespace=other",)), "ready"),
    ],
)
def test_surplus_beside_an_autoscaler_depends_on_the_setup(setup, state):
    scaled = cluster("ready", spec={"enableInTreeAutoscaling": True})
    assert explain_recorded(setup, scaled, head(), worker()).state == state


@pytest.mark.parametrize(("version", "link"), [("v1.4.2", "operator"), ("v1.5.1", "head")])
def test_lost_head_of_a_job_depends_on_the_release(version, link):
    headless = cluster("ready", workers=1, conditions=provisioned(200), owner="RayJob/train")
    assert explain_recorded(Setup(version=version), job("Running", "RUNNING"), headless, worker()).cause.link == link
