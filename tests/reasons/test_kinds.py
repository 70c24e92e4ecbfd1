"""Each broken cluster has its reason, and healthy ones have none."""

import shlex

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.knowledge.logs import CONFLICT_TEXT
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ReasonKind, Statement, StatementSource
from advisor.reasons.explanation import format_command
from advisor.reasons.kinds import PAGES
from advisor.reasons.matching import match_statement
from advisor.sources.logs.operator_log import LogParser
from advisor.sources.recordings.pseudonyms import CONTROL_FLOW_TEXTS, Pseudonyms
from fakes.kubernetes.objects import (
    Cluster,
    ago,
    condition,
    container,
    ended,
    event,
    make,
    operator_pod,
    pod,
    running,
    unscheduled_pod,
    waiting,
)
from tests.reasons.examples import (
    BACKOFF,
    CREATING,
    DASHBOARD,
    EXAMPLES,
    HEAD,
    NO_NODE,
    PULL,
    QUOTA,
    broken,
    failing,
    job,
)


def test_every_kind_has_a_page_and_an_example():
    assert set(PAGES) == set(ReasonKind) == {kind for kind, _, _ in EXAMPLES.values()}


@pytest.mark.parametrize("name", EXAMPLES)
def test_broken_cluster_has_one_reason_with_its_message(name):
    kind, message, cluster = EXAMPLES[name]
    (reason,) = cluster.reasons
    assert (reason.kind, reason.is_ongoing, reason.object_count) == (kind, True, 1)
    assert message in reason.message
    assert ("operator" if reason.is_operator else "team-a/demo") in reason.objects[0]
    assert reason.first_seen <= reason.last_seen
    assert reason.next_step.split()[:2] in [
        ["kubectl", verb] for verb in ("get", "describe", "logs", "auth", "api-resources")
    ]


@pytest.mark.parametrize("name", EXAMPLES)
def test_pseudonyms_keep_the_kind_and_hide_the_names(name):
    kind, _, cluster = EXAMPLES[name]
    names, hidden = Pseudonyms(), Cluster()
    changes, lines = (
        [names.change(change) for change in cluster.changes],
        [names.line(record) for record in cluster.records],
    )
    hidden.changes = [msgspec.json.decode(change, type=ObjectChange) for change in changes]
    hidden.records = list(LogParser().records(line.encode() for line in lines))
    hidden.operator_container = names.get(cluster.operator_container)
    assert hidden.ongoing == [kind]
    written = "\n".join((*changes, *lines))
    assert not [word for word in ("private", "demo", "team-a", "10.96") if word in written]


@pytest.mark.parametrize(
    ("name", "command"),
    [
        ("quota in the log", "kubectl describe resourcequota private-quota --namespace team-a"),
        ("dead webhook", "kubectl describe service private-hook --namespace private-system"),
        ("crash loop", "kubectl logs demo-head-x7k2p --namespace team-a --container ray-head --previous"),
        ("head that may not restart", "kubectl logs demo-head-x7k2p --namespace team-a --container ray-head --tail 50"),
        ("unschedulable", "kubectl describe pod demo-head-x7k2p --namespace team-a"),
        ("suspended RayJob", "kubectl describe rayjob demo --namespace team-a"),
        ("Kueue without quota", "kubectl describe workloads.kueue.x-k8s.io rayjob-demo-1 --namespace team-a"),
    ],
)
def test_next_step_names_what_the_statement_names(name, command):
    assert EXAMPLES[name][2].reasons[0].next_step == command


@given(st.text(min_size=1))
def test_value_in_a_command_stays_one_argument(quota):
    values = {"quota": quota, "namespace": "team-a", "kind": "rayjob", "name": "demo"}
    words = shlex.split(format_command(PAGES[ReasonKind.QUOTA_EXCEEDED].commands, values))
    about = ["rayjob", "demo"] if quota.startswith("-") else ["resourcequota", quota]
    assert words == ["kubectl", "describe", *about, "--namespace", "team-a"]


@given(st.sampled_from(StatementSource), st.text(), st.text())
def test_any_statement_is_harmless_or_has_a_page(source, reason, message):
    match = match_statement(Statement(source=source, reason=reason, message=message))
    assert match is None or match.kind in PAGES


_STARTED = pod(container(running(40)), age=45)
_NOT_READY = condition("HeadPodReady", "False", 300, "ContainersNotReady", "containers with unready status: [ray-head]")
_PULLING = {"conditions": [condition("PodScheduled", "True", 300), condition("PodReadyToStartContainers", "True", 200)]}
_WORKER = pod(name="demo-worker-1", status={"initContainerStatuses": [container(running(280), name="wait-gcs-ready")]})
HEALTHY = {
    "probe fails while Ray starts": broken(_STARTED, event(HEAD, "Unhealthy", "Readiness probe failed", first=30)),
    "probe failed before the Pod was ready": broken(
        pod(container(running(290)), ready=True), event(HEAD, "Unhealthy", "Readiness probe failed")
    ),
    "unschedulable for a moment": broken(unscheduled_pod("Unschedulable", NO_NODE, age=12)),
    "was unschedulable": broken(CREATING, event(HEAD, "FailedScheduling", NO_NODE, first=300, last=300)),
    "mount failed before a long pull": broken(
        pod(status=_PULLING), event(HEAD, "FailedMount", 'secret "x" not found', first=290, last=210)
    ),
    "workers wait for a head that pulls": broken(CREATING, _WORKER),
    "head is not ready yet": Cluster(make("RayCluster", "demo", status={"conditions": [_NOT_READY]})),
    "harmless Event": broken(CREATING, event(HEAD, "DNSConfigForming", "Nameserver limits were exceeded")),
    "Event of an earlier Pod": broken(pod(age=60), event(HEAD, "FailedMount", 'x" not found', first=900, last=800)),
    "Event of another kind": broken(event("Deployment/demo", "FailedCreate", QUOTA)),
    "drained worker": broken(pod(container(running(3), ended(4), 1), name="demo-worker-1")),
    "finished init container": broken(pod(status={"initContainerStatuses": [container(ended(200, 0, "Completed"))]})),
    "Pod is being deleted": broken(pod(container(ended(1, 137), restarts=3), deletionTimestamp=ago(1))),
    "RayCluster suspended on purpose": Cluster(make("RayCluster", "demo", status={"state": "suspended"})),
    "user's program failed": Cluster(job("Failed", status={"reason": "AppFailed", "message": "x is invalid"})),
    "RayJob runs after a refusal": Cluster(
        job("Running", status={"jobStatus": "RUNNING"}), event("Job/demo", "FailedCreate", QUOTA)
    ),
    "Pod was created after a refusal": broken(
        pod(age=20), event("RayCluster/demo", "FailedToCreateHeadPod", QUOTA, last=60)
    ),
    "dashboard is still starting": Cluster().reconcile(8, error=DASHBOARD, key="rayjob/demo"),
    "operator's sidecar fails": Cluster(operator_pod(PULL, container_name="kuberay-advisor")),
    "operator's sidecar crashes": Cluster(operator_pod(BACKOFF, ended(5), 9, container_name="istio-proxy")),
    "orderly shutdown": Cluster().log_error(5, "problem running manager", "leader election lost"),
    "watch ended": Cluster().log_error(90, "watch", "too old resource version").log_error(5, "watch", "too old"),
    "crash a day ago": broken(pod(container(running(86_000), ended(86_400), 9), ready=True, age=90_000)),
    "waiting reason is absent": broken(pod(container(waiting("")))),
    **{
        name: failing(text)
        for name, text in {"conflict": CONFLICT_TEXT, **CONTROL_FLOW_TEXTS}.items()
        if name != "no-head-yet"
    },
    "no head for a moment": Cluster().reconcile(20, error=CONTROL_FLOW_TEXTS["no-head-yet"]),
}


@pytest.mark.parametrize("name", HEALTHY)
def test_healthy_cluster_has_no_reason(name):
    assert HEALTHY[name].reasons == ()
