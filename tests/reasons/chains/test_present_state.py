"""What is stated counts only while its subject's state agrees: probes, a sidecar's end, and deletions."""

import json

import pytest

from fakes.kubernetes.objects import Cluster, ago, condition, container, ended, make, pod, running, unscheduled_pod
from tests.reasons.chains.objects import cluster, job, service, warning
from tests.reasons.chains.pod_logs import HEAD, write_log
from tests.sources.pastes.pasting import read

SIDECAR = "ray-job-submitter"
SIDECAR_MODE = {"submissionMode": "SidecarMode"}
STAYS = "stays Initializing"
COMPLETED = ended(200, 0, "Completed")
SIDECAR_COMPLETED = condition(
    "HeadPodReady", "False", 300, "Completed", f"containers with unready status: [{SIDECAR}]; {SIDECAR}: "
)
NO_NODE = "0/3 nodes are available: 3 Insufficient cpu."


def make_ready(status):
    return status | {"ready": True}


def make_head(sidecar_state, *, is_ray_ready=True):
    ray = container(running(290)) | {"ready": is_ray_ready}
    return pod(ray, container(sidecar_state, name=SIDECAR) | {"ready": "running" in sidecar_state})


def fail_probe(name):
    event = warning(f"Pod/{HEAD}", "Unhealthy", "Liveness probe failed: connection refused", first=280, last=250)
    event["involvedObject"]["fieldPath"] = f"spec.containers{{{name}}}" if name else ""
    return event


def start_sidecar_job(state="Initializing", cluster_state=None, **more):
    return job(state, spec=SIDECAR_MODE), cluster(cluster_state, owner="RayJob/train", **more)


@pytest.mark.parametrize(
    ("probed", "is_ongoing"),
    [("ray-head", False), ("proxy", True), pytest.param("", True, id="unnamed")],
)
def test_probes_event_ends_when_its_container_is_ready(probed, is_ongoing):
    head = pod(make_ready(container(running(290))), container(running(290), name="proxy"))
    assert ("probe-fails" in Cluster(cluster(), head, fail_probe(probed)).ongoing) == is_ongoing


def test_unnamed_probes_event_ends_when_no_container_is_left_to_fail_it():
    assert Cluster(cluster("ready"), make_head(COMPLETED), fail_probe("")).ongoing == []


@pytest.mark.parametrize(
    ("log", "words"),
    [
        ("SUCC cli.py:65 -- Job 'train-q4w8z' succeeded", "job succeeded in Ray"),
        ("ERR cli.py:73 -- Job 'train-q4w8z' failed", "job failed in Ray"),
        ("", "its submitter ended"),
    ],
)
def test_why_names_the_sidecars_early_end_and_rays_result(namespace, log, words):
    write_log(namespace, HEAD, (200, log))
    chain = namespace.explain(*start_sidecar_job(), make_head(COMPLETED), fail_probe("ray-head"))
    assert (chain.state, chain.links[-1].kind) == ("blocked", "head")
    assert words in chain.cause.summary
    assert STAYS in chain.cause.summary
    assert "probe" not in repr(chain)


def test_probe_is_the_cause_while_the_sidecar_runs(namespace):
    head = make_head(running(290), is_ray_ready=False)
    assert namespace.explain(*start_sidecar_job(), head, fail_probe("ray-head")).cause.reason == "probe-fails"


def test_sidecars_early_end_comes_before_the_worker_that_was_late(namespace):
    worker = unscheduled_pod("Unschedulable", NO_NODE, name="demo-worker-1")
    assert STAYS in namespace.explain(*start_sidecar_job(workers=1), make_head(COMPLETED), worker).cause.summary


@pytest.mark.parametrize(
    ("state", "cluster_state", "sidecar_state", "is_stuck"),
    [
        pytest.param("Initializing", None, COMPLETED, True, id="success"),
        pytest.param("Initializing", None, ended(200), True, id="failure"),
        pytest.param("Initializing", None, ended(2, 0, "Completed"), False, id="the status may be on its way"),
        pytest.param("Initializing", "ready", COMPLETED, False, id="the operator saw the cluster ready"),
        pytest.param("Running", "ready", COMPLETED, False, id="running"),
        pytest.param("Complete", "ready", COMPLETED, False, id="complete"),
    ],
)
def test_sidecars_end_is_a_reason_only_before_the_cluster_was_ready(state, cluster_state, sidecar_state, is_stuck):
    reasons = Cluster(*start_sidecar_job(state, cluster_state), make_head(sidecar_state)).reasons
    assert [STAYS in reason.summary for reason in reasons] == [True] * is_stuck


def test_sidecars_end_is_no_reason_once_its_head_is_gone():
    objects = Cluster(*start_sidecar_job(), make_head(COMPLETED)).delete("Pod", HEAD)
    assert objects.reasons == ()


def test_rays_own_exit_comes_before_the_sidecars():
    spec = {"restartPolicy": "Never", "containers": [{"name": "ray-head"}]}
    head = pod(container(ended(210, 137, "OOMKilled")), container(ended(200), name=SIDECAR), spec=spec)
    assert Cluster(*start_sidecar_job(), head).ongoing == ["container-oom-killed"]


def test_outdated_condition_about_a_sidecar_yields_to_a_new_head_that_is_ready():
    head = pod(container(running(20)), container(running(20), name=SIDECAR), ready=True, age=21)
    assert Cluster(*start_sidecar_job(conditions=[SIDECAR_COMPLETED]), head).ongoing == []


def test_pasted_job_alone_shows_the_sidecars_early_end():
    copied = {"conditions": [SIDECAR_COMPLETED]}
    (reason,) = read(json.dumps(job(spec=SIDECAR_MODE, status={"rayClusterStatus": copied}))).reasons
    assert STAYS in reason.summary


def make_deleted(*finalizers):
    return {"deletionTimestamp": ago(700), "finalizers": finalizers}


@pytest.mark.parametrize(
    ("finalizers", "awaited"),
    [
        (["ray.io/rayservice-finalizer"], "example.com/backup"),
        (["ray.io/rayservice-finalizer", "foregroundDeletion"], "example.com/backup"),
        (["example.com/audit"], "example.com/audit"),
    ],
)
def test_deleted_service_is_followed_to_the_finalizer_that_holds_it(namespace, finalizers, awaited):
    labels = {"ray.io/originated-from-crd": "RayService", "ray.io/originated-from-cr-name": "chat"}
    old = make("RayCluster", "old", owner="RayService/chat", labels=labels, **make_deleted("example.com/backup"))
    chain = namespace.explain(service(**make_deleted(*finalizers)), old)
    assert (chain.cause.reason, chain.cause.message) == ("finalizer-stays", f"Terminating: {awaited}")
    assert all(link.state != "not-reached" for link in chain.links)
