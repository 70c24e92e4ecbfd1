"""The command, its requests and errors; the tool for agents; the page of a key."""

import json
import subprocess
import sys

import jsonschema
import msgspec
import pytest

from advisor.analysis.fleet import summarise_report
from advisor.reasons.chains.marking import ChainCollector
from advisor.report.rendering.json_report import render_json, why_schema
from advisor.service.mcp.answer_text import join_answer
from advisor.service.mcp.chain_answers import describe_reported_chains
from advisor.service.mcp.operators import LatestReport
from advisor.sources.kubernetes.chain_reader import ChainQuery
from advisor.sources.recordings.pseudonyms import Pseudonyms
from fakes.kubernetes.objects import Cluster, condition, make, pod
from fakes.service.running_service import NOW, World
from lab.node.cases import RECORDINGS
from tests.reasons.chains.link_cases import CASES, summarise
from tests.reasons.chains.objects import QUEUE, QUOTA, cluster, job, provisioned, service, started_pod, warning
from tests.reasons.examples import WEBHOOK
from tests.recorded_reports import report_on
from tests.service.web.pages import page
from tests.support import run

BROKEN = CASES["admitted, image wrong"][1:]


@pytest.fixture
def why(namespace, capsys):
    def call(*arguments, code=0, command="why"):
        assert run(command, *arguments, "--kubeconfig", str(namespace.kubeconfig)) == code
        return " ".join("".join(capsys.readouterr()).split())

    return call


@pytest.mark.parametrize("words", ["rayjob/train", "RayJob train", "rayjobs.ray.io/train", "train", "rayjobs", ""])
def test_object_is_named_as_in_kubectl(words, namespace, why):
    namespace.put(*BROKEN)
    text = why(*words.split(), "-n", "team-a")
    assert "RayJob team-a/train is blocked at the head" in text
    assert 'Back-off pulling image "ray:typo"' in text


@pytest.mark.parametrize("name", ["job without status", "deadline", "other controller", "complete"])
@pytest.mark.long_except("deadline")
def test_each_form_shows_the_same_state(name, namespace, why):
    namespace.put(*CASES[name][1:])
    answer = json.loads(why("train", "--output", "json"))
    jsonschema.validate(answer, why_schema())
    for form in ("text", "markdown"):
        assert answer["chains"][0]["links"][0]["kind"] in why("train", "--output", form)


def test_finished_start_shows_its_phases(namespace, why):
    namespace.put(cluster("ready", age=200, conditions=provisioned(120)), started_pod(200, 160, 150, 120))
    assert "scheduling 40 s 50%" in why("demo")


def test_namespace_list_is_bounded_with_one_example_of_a_cause(namespace, why):
    assert "No such Ray object" in why()
    namespace.put(job("Complete"))
    assert "ready or finished" in why()
    namespace.api.page_objects = 20
    text = namespace.put(*(make("RayCluster", f"c{number}") for number in range(45))) and why()
    assert "45 of 46" in text
    assert "5 more" in text
    assert text.count("analyze --kubernetes") == 1


def test_name_of_two_kinds_explains_both(namespace):
    chains = namespace.put(make("RayJob", "x"), make("RayService", "x")).read("x").chains
    assert [chain.kind for chain in chains] == ["RayJob", "RayService"]


def test_object_whose_cause_is_gone_names_its_retry_and_the_command(namespace):
    refusal = condition("ReplicaFailure", "True", 400, "FailedCreateHeadPod", WEBHOOK)
    later = pod(name="other-head-1", cluster="other", ready=True, age=30)
    (chain,) = (
        namespace.put(make("RayCluster", "demo", age=400, status={"conditions": [refusal]}), later).read("demo").chains
    )
    assert chain.cause.retry_by > chain.cause.since
    assert chain.cause.next_step.split(" annotate ")[1].startswith("raycluster demo --namespace team-a")


def test_named_object_needs_few_selected_requests_in_its_namespace(namespace):
    namespace.explain(*BROKEN)
    requests = namespace.api.requests
    assert len(requests) == 6
    assert all("/namespaces/team-a/" in request.path for request in requests)
    assert all({"labelSelector", "fieldSelector"} & set(request.query) for request in requests if request.query)


def test_events_beyond_first_page_are_requested_by_name(namespace):
    namespace.api.page_objects = 2
    namespace.put(*(warning(f"Pod/other-{number}", "BackOff", "") for number in range(9)))
    chain = namespace.explain(
        *CASES["state not written"][1:], warning("RayCluster/demo", "FailedToCreateService", QUOTA)
    )
    assert chain.cause.reason == "quota-exceeded"
    assert not any("continue" in request.query for request in namespace.api.requests)


@pytest.mark.parametrize(("unserved", "reason"), [("/v1beta2", "queued"), ("", None)])
def test_older_or_missing_kueue_is_no_note(unserved, reason, namespace):
    namespace.api.unserved = (f"/apis/kueue.x-k8s.io{unserved}",)
    report = namespace.put(*CASES["kueue has no quota"][1:]).read("train")
    assert (report.chains[0].cause.reason, report.notes) == (reason, ())


def test_undecodable_object_is_a_note_in_a_list_and_an_error_by_name(namespace, why):
    namespace.put(make("RayJob", "odd", status={"message": 1}))
    assert "1 could not be decoded" in why()
    assert "no RayJob" in why("rayjob/odd", code=3)


@pytest.mark.parametrize(
    ("arguments", "code", "hint"),
    [
        ("rayjob/trian", 3, "did you mean train?"),
        ("rayjob/train -n other", 3, "--namespace"),
        ("rayjb/train", 2, "did you mean rayjob?"),
        ("rayjob/../x", 2, "not a name"),
        ("train -n a/b", 2, "not a name"),
        ("rayjob/a rayjob/b", 2, "one object"),
    ],
)
def test_mistake_gets_a_hint(arguments, code, hint, namespace, why):
    namespace.put(job())
    assert hint in why(*arguments.split(), code=code)


@pytest.mark.parametrize("name", ["rayjob/train", "rayjobs"])
def test_asked_kind_must_be_readable(name, namespace, why):
    namespace.forbid("rayjobs")
    assert 'resources: ["rayjobs"], verbs: [get, list]' in why(name, code=3)
    namespace.forbid().api.unserved = ("/apis/ray.io",)
    assert "no CRDs" in why(name, code=3)


@pytest.mark.long
def test_command_does_not_import_the_analysis(namespace):
    namespace.put(*BROKEN)
    script = (
        "import sys; from advisor.cli.commands import cli; cli.main(sys.argv[1:], standalone_mode=False); "
        "assert not {'advisor.diagnosis', 'advisor.analysis', 'requests'} & set(sys.modules)"
    )
    subprocess.run([sys.executable, "-c", script, "why", f"--kubeconfig={namespace.kubeconfig}"], check=True)


def test_tool_reads_the_configured_cluster_and_quotes_its_text(namespace, why):
    namespace.put(*BROKEN)
    for arguments in (("--with", "name=rayjob/train"), ("--with", "namespace=team-a")):
        text = why("--kubernetes", "--call", "why", *arguments, command="mcp")
        assert "RayJob «team-a/train»: blocked; link: head; reason: image-pull-failed" in text
        assert "Message: «container ray-head: ImagePullBackOff" in text


@pytest.fixture(scope="module")
def report():
    return report_on(RECORDINGS / "missing-secret")


def test_tool_names_objects_without_cause_or_command(namespace, why):
    namespace.put(*CASES["interactive"][1:], make("RayService", "x", spec={"managedBy": "kueue.x-k8s.io/multikueue"}))
    text = why("--kubernetes", "--call", "why", command="mcp")
    assert "link: submitter; reason: none is stated" in text
    assert "RayService «team-a/x»: unknown" in text
    assert "Command" not in text


def test_partial_recording_does_not_blame_the_operator_for_what_it_lacks():
    recorded = Cluster(cluster("ready"), job(cluster=""), service())
    collector = ChainCollector()
    for change in recorded.changes:
        collector.add(msgspec.structs.replace(change, event="MODIFIED", details=msgspec.UNSET))
    assert [
        summarise(chain) for chain in collector.finish(recorded.track(), recorded.changes[-1].t).list_unready()
    ] == ["unknown"] * 2


def test_tool_answers_from_a_report_and_says_if_it_is_outdated(report):
    latest = LatestReport(report, 5.0, "no scrape")
    text = join_answer(describe_reported_chains(latest, ChainQuery.parse("rayjob/demo", "team-a")))
    assert "reason: container-config" in text
    assert "OUT OF DATE" in text
    assert "no such object" in join_answer(describe_reported_chains(latest, ChainQuery.parse("demo", "team-b")))


def test_pages_of_job_and_its_cluster_show_the_chain(report):
    world = World()
    world.store.add_report("one", NOW - 60.0, summarise_report(report), render_json(report).encode())
    assert ["team-a/demo RayJob", "blocked"] in [row[:2] for row in page(world, "/objects").rows]
    for name in ("demo", report.chains[0].links[0].object.partition("/")[2]):
        seen = page(world, f"/keys/one?key=team-a/{name}")
        assert ["head", "BLOCKED"] in [row[:2] for row in seen.rows]
        assert 'secret "hf-token" not found' in seen.text
    assert "hf-token" not in page(world, "/keys/one?key=team-b/demo").text


def test_details_of_recording_get_pseudonyms():
    application = {"status": "DEPLOYING", "message": "zebra"}
    body = service(active="zebra", application=application, labels=QUEUE, spec={"managedBy": "zebra.io/x"})
    (change,) = Cluster(body).changes
    assert msgspec.json.encode(change).count(b"zebra") == 4
    line = Pseudonyms().change(change)
    assert "DEPLOYING" in line
    assert not any(word in line for word in ("zebra", "gpus", "chat"))


def test_recorded_objects_give_the_chain_without_details():
    chain = report_on(RECORDINGS / "oom-killed-operator").chains[0]
    assert summarise(chain) == "blocked operator operator-oom-killed"
