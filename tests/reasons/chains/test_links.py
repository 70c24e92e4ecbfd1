"""Which step of the start chain is marked as blocking, for each state."""

import pytest

from fakes.kubernetes.objects import condition, container, ended, pod, running
from tests.reasons.chains.link_cases import CASES, summarise
from tests.reasons.chains.objects import (
    cluster,
)


@pytest.mark.parametrize("name", CASES)
@pytest.mark.long_except("workers refused")
def test_marked_link_is_the_same_by_name_and_in_the_namespace(name, namespace):
    expected, *objects = CASES[name]
    chain = namespace.explain(*objects)
    assert summarise(chain) == expected
    listed = [summarise(found) for found in namespace.read().chains if found.kind == chain.kind]
    assert listed == ([] if expected in ("ready", "finished") else [expected])
    if chain.cause and chain.cause.link == "operator":
        assert chain.cause.next_step.startswith("kuberay-advisor analyze --kubernetes")
    elif chain.cause:
        assert chain.cause.fix


@pytest.mark.parametrize(
    ("name", "forbidden", "expected"),
    [
        ("kueue has no quota", "workloads", "blocked queue"),
        ("admitted, image wrong", "rayclusters", "blocked head image-pull-failed"),
        ("admitted, image wrong", "events", "blocked head image-pull-failed"),
        ("admitted, image wrong", "pods", "unknown"),
        ("cluster not created", "rayclusters", "unknown"),
        ("head refused", "pods", "blocked head quota-exceeded"),
        ("head not created", "events", "unknown object"),
        ("job runs", "pods", "ready"),
        ("submitter image wrong", "pods", "blocked submitter"),
    ],
)
@pytest.mark.long_except("job runs-pods-ready")
def test_forbidden_kind_is_a_note_and_proves_no_absence(name, forbidden, expected, namespace):
    assert summarise(namespace.forbid(forbidden).explain(*CASES[name][1:])) == expected
    (note,) = namespace.read().notes
    assert f'resources: ["{forbidden}"]' in note.message


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"conditions": [condition("HeadPodReady", "False", 99, "ErrImagePull")]}, "blocked head image-pull-failed"),
        ({"state": "ready", "desiredWorkerReplicas": 4, "readyWorkerReplicas": 1}, "waiting workers"),
        ({"state": "ready", "desiredWorkerReplicas": 4}, "ready"),
    ],
)
def test_status_of_cluster_stands_in_for_unread_pods(status, expected, namespace):
    assert summarise(namespace.forbid("pods").explain(cluster(status=status))) == expected


def test_links_after_the_marked_one_are_not_reached(namespace):
    chain = namespace.explain(*CASES["admitted, image wrong"][1:])
    assert [f"{link.kind} {link.state}" for link in chain.links] == [
        *("queue done", "cluster done", "head blocked"),
        *("submitter not-reached", "job not-reached"),
    ]


def test_earlier_kill_of_ready_pod_is_mentioned_but_does_not_block(namespace):
    chain = namespace.explain(cluster("ready"), pod(container(running(50), ended(60, 137, "OOMKilled"), 1), ready=True))
    assert chain.state == "ready"
    assert "OOMKilled" in chain.links[1].detail


@pytest.mark.parametrize(
    ("name", "command"),
    [
        ("failed program", "logs job/train"),
        ("submitter exits", "logs job/train"),
        ("sidecar mode", "logs pod/demo-head-x7k2p --namespace=team-a --container=ray-job-submitter"),
        ("kueue has no quota", "describe workloads.kueue.x-k8s.io train-1a2b3"),
    ],
)
def test_next_step_names_object_and_kubeconfig(name, command, namespace):
    next_step = namespace.explain(*CASES[name][1:]).cause.next_step
    assert next_step.startswith(f"kubectl --kubeconfig={namespace.kubeconfig} {command}")
