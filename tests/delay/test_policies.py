"""Which refusals of a policy are the platform's incident."""

import json

import pytest
from msgspec.structs import replace

from advisor.model.incident import Blame
from advisor.model.inputs.ray_state import HEAD_GROUP, NodeGroup, Scaling
from advisor.sources.kubernetes.objects.template_digests import digest_templates
from fakes.kubernetes.objects import QUOTA
from tests.delay.changes import POLICY, cluster, follow, metrics, pod, reconcile

DENIED = 'admission webhook "validate.example.com" denied the request: '
KYVERNO = (
    DENIED + "\n\nresource Pod/{team}/{pod} was blocked due to the following policies \n\n{policy}:\n  check: no\n"
)
GATEKEEPER = DENIED + "[{policy}] container <{pod}> is wrong"
OTHER_ENGINE = DENIED + "Pod {pod} in namespace {team} has no {policy}"
WARDEN = (
    DENIED + "GKE Warden rejected the request because it violates one or more constraints.\n"
    'Violations details: {{"[denied by autogke-{policy}]":["container {team} is wrong."]}}\n'
    "Requested by user: 'system:serviceaccount:ray:kuberay-operator', groups: 'system:serviceaccounts'."
)
VALIDATING_POLICY = (
    'admission webhook "vpol.validate.kyverno.svc-fail" denied the request: Policy {policy} failed: {team} has none'
)
SAME_NAME = DENIED + "\n\nresource Pod/{team}/{pod} was blocked due to the following policies \n\nhouse-rules:\n"
OTHER_RULE = SAME_NAME + "  {policy}: no\n"
OTHER_TEXT = SAME_NAME + "  check: 'validation error: Container {team} needs\n    {policy}. rule check failed'\n"
OTHER_PATH = SAME_NAME + "  check: 'validation error: rule check failed at path\n    /metadata/labels/{policy}/'\n"
BINDING = "pods \"{pod}\" is forbidden: ValidatingAdmissionPolicy 'owner' with binding '{policy}' denied request: no"
MUTATING = "policy '{policy}' with binding 'all' denied request: expression 'a' resulted in error: no such key: {team}"
MENTIONS_QUOTA = DENIED + "Pods need {policy}, so that the quota is not exceeded"
SCALING = Scaling(groups=(NodeGroup(name=HEAD_GROUP), NodeGroup(name="g")))


def refuse_two_teams(first_form, second_form, second_policy="labels"):
    log = reconcile(11, first_form.format(team="team", pod="a-head-bcdfg", policy="labels"))
    log += reconcile(21, second_form.format(team="second", pod="a-head-x2x2x", policy=second_policy), "second")
    changes = (cluster(10, "ADDED"), cluster(20, "ADDED", namespace="second"))
    return [request.blame for request in follow(*changes, log=log, series=metrics(), until=300)]


@pytest.mark.parametrize(
    "form",
    [
        *(KYVERNO, GATEKEEPER, OTHER_ENGINE, WARDEN, VALIDATING_POLICY),
        *(OTHER_RULE, OTHER_TEXT, OTHER_PATH, BINDING, MUTATING, MENTIONS_QUOTA),
    ],
)
@pytest.mark.parametrize(("second", "blame"), [("labels", Blame.PLATFORM), ("limits", Blame.TEAM)])
def test_two_teams_are_an_outage_only_if_the_same_policy_refuses_them(form, second, blame):
    assert refuse_two_teams(form, form, second) == [blame] * 2


@pytest.mark.parametrize(
    ("form", "with_another"),
    [
        (KYVERNO, KYVERNO + "probes:\n  check: no\n"),
        (KYVERNO, KYVERNO + "  other-rule: the GPU quota is used up\n"),
        (GATEKEEPER, GATEKEEPER.replace("[{policy}]", "[probes] none\n[{policy}]")),
        (WARDEN, WARDEN.replace("{{", '{{"[denied by autogke-no-host-port]":["port 80"],')),
        (VALIDATING_POLICY, VALIDATING_POLICY.replace("Policy", "Policy probes error: no such key; Policy")),
    ],
)
def test_team_that_also_breaks_another_policy_is_part_of_the_outage(form, with_another):
    assert refuse_two_teams(form, with_another) == [Blame.PLATFORM] * 2


@pytest.mark.parametrize(
    "form",
    [
        VALIDATING_POLICY.replace("vpol", "nvpol"),
        KYVERNO.replace("{policy}", "{team}/{policy}"),
        KYVERNO.replace("{policy}", "gpu-quota"),
        GATEKEEPER + ": it would exceed the team's GPU quota",
        BINDING + " more, the quota of 8 GPUs is reached",
    ],
)
def test_policies_of_a_namespace_and_used_up_quotas_stay_the_teams(form):
    assert refuse_two_teams(form, form) == [Blame.TEAM] * 2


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
