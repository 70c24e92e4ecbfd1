"""Operators that cannot be seen, or that do not watch an object's namespace."""

import gzip
import json
import shutil

import pytest

from advisor.analysis import analyse
from advisor.report.summary import make_summary
from advisor.service.state.service_state import Service
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.recording import RecordingSource
from advisor.sources.recordings.sidecar import parse_sidecar_url, read_checks
from fakes.kubernetes.api_server import ApiServer, raw, served, write_kubeconfig
from fakes.kubernetes.operator_cluster import make_container, put_deployment
from fakes.paths import ROOT
from fakes.ports import free_port
from fakes.reports import UNSIMULATED
from fakes.service.running_service import World, make_app, target
from fakes.sidecar.processes import sidecar
from fakes.waiting import until
from tests.reasons.chains.objects import cluster, serve_namespace

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"
SETUP = json.loads((EXAMPLE / "setup.json").read_text())


@pytest.mark.long
def test_hidden_operator_has_a_measured_delay_and_no_guess_at_its_cause(tmp_path):
    shutil.copy(EXAMPLE / "objects.jsonl.gz", tmp_path)
    (tmp_path / "metrics.om").write_text("# EOF\n")
    (tmp_path / "setup.json").write_text(json.dumps({"start": SETUP["start"], "end": SETUP["end"]}))
    report = analyse(RecordingSource(tmp_path), UNSIMULATED)
    (finding,) = report.findings
    assert report.delay.request_count == 100
    assert 20.0 < report.delay.median_seconds < 30.0
    assert "cannot be known" in finding.summary
    assert not report.candidates


@pytest.mark.parametrize(
    ("namespace", "state", "is_told"), [("team-z", None, True), ("team-z", "ready", False), ("team-a", None, False)]
)
@pytest.mark.long
def test_raycluster_that_no_operator_watches_is_told_so(tmp_path, namespace, state, is_told):
    shutil.copy(EXAMPLE / "metrics.om.gz", tmp_path)
    changes = list(map(json.loads, gzip.decompress((EXAMPLE / "objects.jsonl.gz").read_bytes()).splitlines()))
    first = next(change for change in changes if change["kind"] == "RayCluster")
    old = first | {"namespace": namespace, "name": "old", "state": state, "created_at": SETUP["start"] - 600}
    (tmp_path / "objects.jsonl").write_text("".join(f"{json.dumps(change)}\n" for change in (old, *changes)))
    args = [*SETUP["args"], "--watch-namespace=team-a,team-b,team-c"]
    (tmp_path / "setup.json").write_text(json.dumps(SETUP | {"args": args}))
    report = analyse(RecordingSource(tmp_path), UNSIMULATED)
    assert any("does not watch its namespace" in reason.summary for reason in report.reasons) is is_told
    assert not is_told or make_summary(report).next_step.startswith(report.reasons[0].fix)


def test_why_names_the_operators_namespaces_only_if_it_may_read_them(tmp_path):
    with serve_namespace(tmp_path) as namespace:
        put_deployment(namespace.api, "--watch-namespace=team-b")
        assert namespace.explain(cluster()).cause.message == "the operator watches only team-b"
        assert namespace.forbid("deployments").explain(cluster()).cause.reason is None


@pytest.mark.process_coverage
@pytest.mark.long
def test_overview_says_that_the_watcher_finds_no_operator_until_it_has_one(tmp_path):
    api, world = ApiServer(), World()
    with served(api) as server:
        access = f"--kubeconfig={write_kubeconfig(tmp_path / 'kubeconfig', server)}"
        metrics = f"--operator-metrics=http://127.0.0.1:{free_port()}/metrics"
        with sidecar(metrics, access, "--operator-pod=kuberay/") as (address, _):
            service = Service(
                world.store,
                lambda: [target("kuberay")],
                lambda: world.now,
                sidecar_checks=lambda _: read_checks(parse_sidecar_url(address), ScrapeAccess()),
            )
            client = make_app(service, world.access).test_client()
            until(lambda: "finds no operator" in client.get("/operators/kuberay").text)
            bitnami = {"app.kubernetes.io/part-of": "kuberay", "app.kubernetes.io/component": "operator"}
            pod = raw("Pod", "ml-operator-0", namespace="kuberay", labels=bitnami)
            api.put(pod | {"spec": {"containers": [make_container()]}})
            until(lambda: "finds no operator" not in client.get("/operators/kuberay").text)
