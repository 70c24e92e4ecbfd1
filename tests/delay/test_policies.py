"""Which refusals of a policy are the platform's incident."""

import json

import pytest
from msgspec.structs import replace

from advisor.model.incident import Blame
from advisor.model.inputs.ray_state import HEAD_GROUP, NodeGroup, Scaling
from advisor.sources.kubernetes.objects.template_digests import digest_templates
from tests.delay.changes import QUOTA, cluster, follow, metrics, pod, reconcile
from tests.delay.test_blame import POLICY

DENIED = 'admission webhook "validate.example.com" denied the request: '
KYVERNO = (
    DENIED + "\n\nresource Pod/{team}/{pod} was blocked due to the following policies \n\n{policy}:\n  check: no\n"
)
GATEKEEPER = DENIED + "[{policy}] container <{pod}> is wrong"
OTHER_ENGINE = DENIED + "Pod {pod} in namespace {team} has no {policy}"
SCALING = Scaling(groups=(NodeGroup(name=HEAD_GROUP), NodeGroup(name="g")))


@pytest.mark.parametrize("form", [KYVERNO, GATEKEEPER, OTHER_ENGINE])
@pytest.mark.parametrize(("second", "blame"), [("labels", Blame.PLATFORM), ("limits", Blame.TEAM)])
def test_policies_behind_one_webhook_are_judged_apart(form, second, blame):
    log = reconcile(11, form.format(team="team", pod="a-head-bcdfg", policy="labels"))
    log += reconcile(21, form.format(team="second", pod="a-head-x2x2x", policy=second), "second")
    changes = (cluster(10, "ADDED"), cluster(20, "ADDED", namespace="second"))
    assert [request.blame for request in follow(*changes, log=log, series=metrics(), until=300)] == [blame] * 2


def refuse_one_team(error=POLICY, worker="same", names="bc", until=300, has_heads=False, later=()):
    def create(name, time, digest):
        return replace(cluster(time, "ADDED", scaling=SCALING, template_digests=("head", digest)), name=name)

    changes = [create("a", 1, "same"), pod(2, "head"), pod(2, "w1", group="g"), cluster(3, "DELETED")]
    log = []
    for time, name in enumerate(names, 10):
        changes += [create(name, time, worker), *[replace(pod(time, "head"), cluster=name)] * has_heads]
        log += [replace(record, name=name) for record in reconcile(time + 1, error)]
    requests = follow(*changes, *later, log=log, series=metrics(), until=until)
    return [(request.blame, request.waiting_since) for request in requests if request.quote]


@pytest.mark.parametrize("has_heads", [False, True])
def test_policy_that_refuses_what_it_admitted_stops_the_platform_of_one_team(has_heads):
    assert refuse_one_team(has_heads=has_heads) == [(Blame.PLATFORM, 10), (Blame.PLATFORM, 11)]


@pytest.mark.parametrize(
    "difference",
    [
        {"worker": "changed"},
        {"names": "b"},
        {"until": 100},
        {"error": QUOTA},
        {"error": DENIED + "the team's GPU quota is used up"},
        {"error": 'pods "b-head" is forbidden: violates PodSecurity "restricted:latest"'},
        {"later": [cluster(50, "ADDED", namespace="c", scaling=SCALING), pod(51, "head", namespace="c")]},
    ],
)
def test_other_refusals_in_one_namespace_are_its_teams(difference):
    assert set(refuse_one_team(**difference)) == {(Blame.TEAM, None)}


def test_digests_change_only_with_their_template():
    def digest(replicas, labels):
        group = {"replicas": replicas, "template": {"metadata": {"labels": labels}}}
        return digest_templates(json.dumps({"spec": {"headGroupSpec": {}, "workerGroupSpecs": [group]}}).encode())

    first, scaled, edited = digest(1, {}), digest(9, {}), digest(1, {"a": "b"})
    assert (scaled, edited[0]) == (first, first[0])
    assert edited[1] != first[1]
    assert digest_templates(b'{"spec": 1}') == ()
