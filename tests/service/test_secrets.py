"""Secrets that are planted in every input appear in no output."""

import gzip
import json
import time
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from urllib.request import urlopen

import msgspec
import pytest
import yaml
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from advisor.analysis import make_report
from advisor.analysis.fleet import summarise_report
from advisor.analysis.inputs.source_opening import open_source
from advisor.errors import AdvisorError
from advisor.model.finding import Severity
from advisor.model.formatting import format_instant
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Subject
from advisor.model.reason import Statement, StatementSource
from advisor.report.documents.chain import make_chain_document
from advisor.report.documents.report import make_report_document
from advisor.report.renderers import render_document
from advisor.report.rendering.json_report import format_json, render_json
from advisor.service.mcp.tools import call_tool
from advisor.service.notifying.slack import make_slack_body
from advisor.service.notifying.webhook import make_json_body
from advisor.service.state.notices import NotifyRules, decide_notices
from advisor.service.state.service_state import Service
from advisor.service.web.mcp_endpoint import StoredOperators
from advisor.sources.forms import FileSpec
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.recordings.recorder import Recorder, RecordingDetails
from advisor.sources.specs import SourceSpec
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from fakes.kubernetes.objects import NOW, ago, condition, container, ended, pod, running, waiting
from fakes.reports import UNSIMULATED
from fakes.service.running_service import World, failure
from fakes.sidecar.processes import operator, sidecar
from fakes.waiting import HANG_SECONDS, until
from tests.reasons.chains.objects import cluster, head, job, serve_namespace, service, warning, workload
from tests.sources.masking.planting import FORMS, MARK, plant
from tests.sources.prometheus.stores import UP, reply, serving

QUOTED = "upstream says"
"""Stands before each secret, to show that the text was quoted at all."""
ERROR = f"ValueError: {QUOTED}"
SEEDS = st.integers(0)
FEW = settings(max_examples=max(1, settings().max_examples // 5), phases=[Phase.generate])


def make_text(random):
    return f"{ERROR} {plant(random.choice(FORMS), random).text}"


def make_long_text(random):
    """Return a text whose secret is longer than any quote, so that a cut parts it from its name."""
    return f"{ERROR} --token {MARK * random.randint(1500, 3000)}"


def list_objects(text):
    """Return groups of objects that have the text in one place each, the Ray object first."""
    exited = {"terminated": ended(30)["terminated"] | {"message": text}}
    replica_failure = condition("ReplicaFailure", "True", 200, "FailedCreateHeadPod", text)
    return [
        [job("ValidationFailed", status={"reason": "ValidationFailed", "message": text})],
        [job("Failed", "FAILED", status={"reason": "AppFailed", "message": f"Job failed:\n1\n2\n3\n{text}"})],
        [job("Suspended", spec={"suspend": True}), workload(condition("QuotaReserved", "False", 200, "Pending", text))],
        [
            service(application={"status": "DEPLOY_FAILED", "message": text}),
            cluster("ready", owner="RayService/chat"),
            head(),
        ],
        [cluster("failed", status={"reason": text})],
        [cluster(conditions=[replica_failure])],
        [cluster(), pod(container(waiting("CreateContainerConfigError", text)))],
        [cluster(), pod(container(waiting("CrashLoopBackOff"), exited, 5))],
        [cluster(), pod(container(running(290))), warning("Pod/demo-head-x7k2p", "Unhealthy", text)],
    ]


def make_log_line(text, now=NOW, number=0):
    fields = {
        "level": "error",
        "ts": format_instant(now),
        "logger": "controllers.RayCluster",
        "msg": "Reconciler error",
    }
    fields |= {"RayCluster": {"name": "demo", "namespace": "team-a"}, "reconcileID": f"id-{number}", "error": text}
    return json.dumps(fields, separators=(",", ":"))


def make_log(text, now=NOW):
    return "".join(f"{make_log_line(text, now - age, age)}\n" for age in range(300, -1, -30))


def list_pastes(text, random):
    objects = [body | {"apiVersion": "v1"} for body in random.choice(list_objects(text))]
    listed = json.loads(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return [
        json.dumps(listed, indent=2),
        yaml.safe_dump(listed),
        f"  Warning  FailedToUpdateServeApplications  47s (x293 over 10m)  rayservice-controller  {text}\n",
        f'$ kubectl logs demo-head-x7k2p\nTraceback (most recent call last):\n  File "a.py", line 3\n{text}\n',
        f'pods "a" is forbidden: exceeded quota: {text}\n',
        f"NAME   READY   STATUS   RESTARTS   AGE\ndemo-head-x7k2p   1/1   Running   0   9m\n\n{text}\n",
        f"LAST SEEN   TYPE      REASON   OBJECT   MESSAGE\n2m   Warning   InvalidRayJobSpec   rayjob/demo   {text}\n",
        f"Name:  demo\nKind:  RayJob\nStatus:\n  Job Deployment Status:  ValidationFailed\n  Message:  {text}\n",
        make_log(text),
        make_log_line(text).replace('"level":"error"', '"level":"info"').replace("Reconciler error", "Updated"),
        json.dumps({"level": "info", "ts": ago(0), "msg": "Updated", "status": {"message": f"exceeded quota: {text}"}}),
        json.dumps({"level": "info", "ts": ago(0), "msg": "Updated", "newMessage": text}),
        f"{ago(0)}\tERROR\tsetup\tproblem running manager\t{json.dumps({'error': text})}\n",
        f"E0131 10:00:00.000000       1 reflector.go:150] {text}\n",
    ]


def analyse(path):
    return make_report(open_source(SourceSpec(files=(FileSpec(path),))), UNSIMULATED)


def render(document):
    return [render_document(document, form, verbose=True) for form in ("text", "markdown", "html")]


def list_served(world, report):
    """Return what pages, API and MCP show of a store with one report."""
    client, keys = world.client(), [f"{chain.namespace}/{chain.kind.lower()}/{chain.name}" for chain in report.chains]
    pages = [
        "/",
        "/operators/one",
        "/incidents",
        "/queues/one",
        "/data/one",
        "/reports/1",
        "/objects",
        *(f"/objects/{key}" for key in keys),
    ]
    routes = ["/api/v1/operators", "/api/v1/operators/one/reports", "/api/v1/reports/1", "/api/v1/objects", "/metrics"]
    responses = {path: client.get(path) for path in (*pages, *routes)}
    assert [path for path, response in responses.items() if response.status_code != 200] == []
    operators = StoredOperators(Service(world.store, tuple, lambda: world.now))
    answers = [call_tool(operators, name, {}) for name in ("diagnose", "why", "list_operators")]
    return [*(response.text for response in responses.values()), *answers]


def list_outputs(report):
    """Return a report in all forms, with its notices. Pages and API show these values."""
    _, notices = decide_notices({}, "one", NOW, report, NotifyRules(severities=tuple(Severity)))
    bodies = [make_body(notices).decode() for make_body in (make_json_body, make_slack_body)]
    return [render_json(report), *render(make_report_document(report)), *bodies]


def assert_masked(outputs):
    assert [line for output in outputs for line in output.splitlines() if MARK in line] == []
    assert any(QUOTED in output for output in outputs)


@FEW
@given(SEEDS)
@pytest.mark.long
def test_why_shows_no_secret(seed):
    random = Random(seed)
    for make in (make_text, make_long_text):
        text = make(random)
        crashing = [cluster(), pod(container(waiting("CrashLoopBackOff"), ended(30), 5))]
        for objects in (random.choice(list_objects(text)), crashing):
            with TemporaryDirectory() as folder, serve_namespace(Path(folder)) as namespace:
                namespace.api.previous_logs["team-a/demo-head-x7k2p"] = [(ago(31), line) for line in text.split("\n")]
                report = namespace.put(*objects).read(f"{objects[0]['kind']}/{objects[0]['metadata']['name']}")
            assert_masked([format_json(report), *render(make_chain_document(report, is_named=True))])


@FEW
@given(SEEDS)
@pytest.mark.long
def test_report_on_a_paste_shows_no_secret(seed):
    random, outputs = Random(seed), []
    with TemporaryDirectory() as folder:
        path = Path(folder, "paste.txt")
        for paste in (*list_pastes(make_text(random), random), *list_pastes(make_long_text(random), random)):
            path.write_text(paste)
            try:
                outputs += list_outputs(analyse(path))
            except AdvisorError as error:
                outputs.append(str(error))
    assert_masked(outputs)


def write_earlier_recording(folder, texts, log_name):
    """Write a recording as earlier releases did, with each text as it was read."""
    folder.mkdir()
    (folder / "metrics.om").write_text("# EOF\n")
    (folder / "setup.json").write_text(json.dumps({"start": NOW - 300, "end": NOW, "has_live_log": True}))
    statement = Statement(source=StatementSource.STATUS, reason="ValidationFailed", message=texts[0], since=NOW - 300)
    change = ObjectChange(
        t=NOW - 300,
        event="EXISTING",
        kind="RayJob",
        namespace="a",
        name="b",
        state="ValidationFailed",
        statements=(statement,),
    )
    (folder / "objects.jsonl").write_bytes(msgspec.json.encode(change) + b"\n")
    record = LogRecord(time=NOW, subject=Subject.FAILURE, detail=f"leader election lost: {texts[1]}")
    logs = {"operator.log": make_log(texts[1]), "log.jsonl": f"{msgspec.json.encode(record).decode()}\n"}
    (folder / log_name).write_text(logs[log_name])
    return folder


@FEW
@given(SEEDS, st.sampled_from(["operator.log", "log.jsonl"]))
@pytest.mark.long
def test_earlier_recording_shows_no_secret(seed, log_name):
    random, world = Random(seed), World(now=NOW)
    with TemporaryDirectory() as folder:
        report = analyse(write_earlier_recording(Path(folder, "old"), [make_text(random), make_text(random)], log_name))
    world.store.add_report("one", NOW, summarise_report(report), render_json(report).encode())
    assert_masked([*list_outputs(report), *list_served(world, report)])


@FEW
@given(SEEDS)
@pytest.mark.long
def test_earlier_history_shows_no_secret(seed):
    text, world = make_text(Random(seed)), World(now=NOW)
    with TemporaryDirectory() as folder:
        report = analyse(write_earlier_recording(Path(folder, "old"), [ERROR, ERROR], "operator.log"))

    def unmask(value):
        return msgspec.json.encode(value).replace(ERROR.encode(), msgspec.json.encode(text)[1:-1])

    verdict = msgspec.structs.replace(summarise_report(report), verdict=text)
    world.store.add_report("one", NOW, verdict, unmask(report))
    world.store.add_failure("one", NOW, failure(text))
    assert_masked(list_served(world, report))


@FEW
@given(SEEDS)
def test_new_recording_has_no_secret(seed):
    random = Random(seed)
    texts = [make_text(random) for _ in range(20)]
    spec = {"runtimeEnvYAML": texts[0], "entrypoint": texts[1]}
    with TemporaryDirectory() as name:
        log, objects, out = (Path(name, part) for part in ("operator.log", "objects.yaml", "out"))
        log.write_text("".join(f"{make_log_line(text)}\n{text}\n" for text in texts))
        objects.write_text(yaml.safe_dump({"items": json.loads(json.dumps([job(spec=spec)]))}))
        details = RecordingDetails(log, objects, args=("--qps", "5", "--api-token", MARK))
        Recorder(out, details, None).keep([], None, NOW - 300, NOW)
        files = {path.name: path.read_bytes() for path in out.iterdir()}
    texts = {name: (gzip.decompress(data) if name.endswith(".gz") else data).decode() for name, data in files.items()}
    assert_masked(list(texts.values()))
    assert json.loads(texts["setup.json"])["args"] == ["--qps", "5", "--api-token", "***"]
    assert '"name":"train"' in texts["objects.jsonl.gz"]


@FEW
@given(SEEDS)
def test_error_of_a_server_shows_no_secret(seed):
    text = make_text(Random(seed))
    with TemporaryDirectory() as folder, serve_namespace(Path(folder)) as namespace:
        namespace.api.refuse, namespace.api.refusal_message = lambda _: 400, text
        with pytest.raises(AdvisorError) as refusal:
            namespace.read("rayjob/train")
    assert_masked([str(refusal.value)])
    body = json.dumps({"status": "error", "errorType": "bad_data", "error": text}).encode()
    with serving(reply(body, 400)) as store, PrometheusClient(store.url) as client:
        with pytest.raises(AdvisorError) as refusal:
            client.instant(UP, NOW)
    assert_masked([str(refusal.value)])


@pytest.mark.long
def test_sidecar_exports_no_secret(tmp_path):
    random, api, log = Random(0), ApiServer(), tmp_path / "operator.log"
    texts = [f"{ERROR} {plant(form, random).text}" for form in FORMS]
    for number, text in enumerate(texts):
        body = random.choice([objects[-1] for objects in list_objects(text) if objects[-1]["kind"] == "RayJob"])
        body["metadata"] |= {"name": f"job-{number}", "uid": f"uid-{number}"}
        api.put(body)
    log.touch()

    def read(name):
        try:
            with urlopen(f"{address}{name}", timeout=HANG_SECONDS) as response:
                return response.read().decode()
        except OSError:
            return ""

    with operator() as metrics, served(api) as server:
        options = ("--kubeconfig", str(write_kubeconfig(tmp_path / "kubeconfig", server)), "--log-file", str(log))
        with sidecar("--operator-metrics", metrics, *options) as (address, _):
            until(lambda: f"job-{len(texts) - 1}" in read("/v1/recording/objects.jsonl"))
            lines = (make_log_line(text, time.time(), number) for number, text in enumerate(texts))
            log.write_text("".join(f"{line}\n" for line in lines))
            until(lambda: f"id-{len(texts) - 1}" in read("/v1/recording/log.jsonl"))
            assert_masked([read("/v1/recording/objects.jsonl"), read("/metrics")])
            assert_masked([read("/v1/recording/log.jsonl")])
