"""Calls with the names and keywords of earlier releases still work."""

import gzip
import io
import json
import pickle
import time
from dataclasses import replace
from random import Random

import msgspec
import pytest
import requests
import urllib3

import advisor
from advisor.analysis.engines.base import get_engine
from advisor.analysis.whatif.forecast import ForecastRequest
from advisor.analysis.whatif.scenario import decode_snapshot, take_snapshot
from advisor.knowledge.metrics.catalogue import find_metric
from advisor.knowledge.profiles import GENERIC, KUBERAY, PROFILES
from advisor.knowledge.recognition import SeenOperator
from advisor.knowledge.reconcile_programs import PROGRAMS, find_program
from advisor.knowledge.versions import VERSIONS, lookup
from advisor.service.store.store import Store
from advisor.simulator.forecast import GridAxes
from advisor.simulator.parameters import WorldParameters
from advisor.simulator.queueing.outcome import Failure
from advisor.simulator.simulation import Simulation
from tests.analysis.engines.material import SETTINGS, burst
from tests.legacy.old_names import EXAMPLE, old
from tests.report import fleet_examples, whatif_examples
from tests.service.store.store_examples import NOW, verdict

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning")


@pytest.fixture(scope="module")
def loaded():
    return advisor.load_source(advisor.RecordingSource(EXAMPLE))


@pytest.mark.long
def test_load_source_accepts_overrides_as_told():
    load_source = old("analysis.load_source")
    with pytest.deprecated_call(match="told of load_source is overrides"):
        loaded = load_source(advisor.RecordingSource(EXAMPLE), told=advisor.Setup(version="1.6.1"))
    assert advisor.make_report(loaded, advisor.Options()).settings.version == "1.6.1"


@pytest.mark.long
def test_what_if_runs_with_old_keywords(loaded):
    snapshot = decode_snapshot(old("analysis.basis.write_basis")(basis=take_snapshot("a", loaded)))
    scenario = old("analysis.basis.situation_of")(basis=snapshot)
    task = old("analysis.backtest.task_for")(target=snapshot.point, calibration=scenario.calibration, draws=0)
    assert task.settings == snapshot.point.settings
    request = ForecastRequest(GridAxes((4,), (100.0,)), 0, 0, 5.0)
    result = old("analysis.whatif.what_if")(situation=scenario, question=request, engine=get_engine("local", workers=1))
    assert 4 in {cell.concurrency for cell in result.cells}


def test_engine_reports_progress_to_tell():
    progress = []
    results = get_engine("local", workers=1).run(abs, [-2], tell=lambda *counts: progress.append(counts))
    assert (list(results), progress) == ([(0, 2)], [(1, 1)])


def test_worker_accepts_old_stream_keywords(monkeypatch):
    monkeypatch.setattr("gc.freeze", lambda: None)
    answers = io.BytesIO()
    old("engines.worker.serve")(questions=io.BytesIO(pickle.dumps((abs, [-2])) + pickle.dumps(0)), answers=answers)
    assert pickle.loads(answers.getvalue().removeprefix(old("engines.worker.READY"))).get() == 2


def test_discovered_operators_get_the_overrides():
    operator = old("sources.prometheus.operators.Operator")("", "ray", "kuberay-operator", ("raycluster",), ())
    spec, told = old("sources.fleetspec.PrometheusSpec")(url="http://127.0.0.1:9090"), advisor.Setup(version="1.6.1")
    (entry,) = old("analysis.fleetsources.discovered")([operator], spec, narrowed=True, told=told)
    assert "1.6.1" in repr(entry)


def test_renderers_accept_old_keywords():
    assert json.loads(old("report.backtesttext.backtest_json")(rows=[1])) == [1]
    assert json.loads(old("report.comparisonjson.render_comparison_json")(comparison={"a": 1})) == {"a": 1}
    operator, cells = fleet_examples.example().operators[0], old("report.fleetwording.cells")
    assert cells(operator, operator.verdict, made=NOW) == cells(operator, operator.verdict, NOW)
    result, draw = whatif_examples.example(), old("report.heatmap.heat_maps")
    asked = (result.cells[-1].concurrency, result.cells[-1].qps)
    assert list(draw(result, asked=asked)) == list(draw(result, asked)) != list(draw(result))


@pytest.mark.long
def test_advice_alone_is_summarised(loaded):
    advice, in_short = advisor.make_report(loaded, advisor.Options()).advice, old("report.wording.in_short")
    assert in_short(advice=advice).startswith("Set concurrency")
    for direction, word in (("KEEP", "Keep"), ("NO_NUMBER", "not enough")):
        knob = msgspec.structs.replace(advice.concurrency, direction=old("model.advice.Direction")[direction])
        assert word in in_short(msgspec.structs.replace(advice, **{name: knob for name, _ in advice.knobs()}))


@pytest.mark.parametrize(
    "seen",
    [
        SeenOperator(operator="kueue"),
        SeenOperator(operator="unknown"),
        SeenOperator(controllers=("raycluster",)),
        SeenOperator(controllers=("unknown",)),
        SeenOperator(),
    ],
)
def test_a_copy_of_the_profiles_gives_the_same_choice(seen):
    recognise = old("knowledge.recognise.recognise")
    assert recognise(seen, profiles=list(PROFILES)).profile == recognise(seen).profile


def test_only_the_given_profiles_are_recognised():
    others = [profile for profile in PROFILES if profile is not KUBERAY]
    seen = SeenOperator(controllers=("raycluster",))
    assert old("knowledge.recognise.recognise")(seen, profiles=others).profile is GENERIC


def test_outcome_of_an_error_keeps_the_priority():
    outcome = old("queueing.outcome.outcome_of_error")(old("queueing.outcome.ReconcileError")("failed"), priority=7)
    assert (outcome.failure, outcome.priority) == (Failure.RETRIABLE, 7)


def test_old_meter_counts_decompressed_body_bytes():
    response, packed = requests.Response(), gzip.compress(b"body")
    response.raw = urllib3.HTTPResponse(io.BytesIO(packed), preload_content=False)
    response.headers["Content-Encoding"] = "gzip"
    meter = old("sources.prometheus.cost.Meter")("/api/v1/query", "GET")
    assert old("sources.prometheus.body.read_body")(response, 100, meter=meter, now=time.monotonic) == b"body"
    cost = meter.cost("a test")
    assert (cost.purpose, cost.path, cost.body_bytes) == ("a test", "/api/v1/query", 4)


def test_verdict_names_the_shown_credentials():
    sent = old("sources.prometheus.credentials.Sent")({}, ())
    received = old("sources.prometheus.verdict.Received")("GET", 401, "Unauthorized", {}, bytearray(), sent, str)
    failure = old("sources.prometheus.verdict.verdict")(received, "", shown="the token of a test")
    assert "the token of a test" in repr(failure)


def test_gated_controllers_are_made_from_surroundings():
    gates = frozenset({"raycronjob", "networkpolicy", "raycluster-mtls"})
    run = Simulation(burst(), replace(SETTINGS, gates=gates), WorldParameters(), Random(0))
    parts = run._context
    around = old("twin.gated.Surroundings")(
        run.engine, run.line, run.client, parts.watch, run.clusters, run.jobs, parts.events, run.world
    )
    assert old("twin.gated.gated_controllers")(gates, around=around, cron_jobs=()).keys() == gates


def test_store_has_its_old_methods():
    with Store.open(None, now=NOW) as store:
        with pytest.deprecated_call(match=r"Store\.has_report"):
            assert not store.has_report()
        for wait in (1.0, 2.0, 3.0):
            store.add_report("a", NOW + wait, verdict(wait_seconds=wait), b"{}")
        assert store.has_report()
        assert store.queue_waits(operators=["a", "b"], limit=2) == {"a": [2.0, 3.0], "b": []}
        store.set_basis(operator="a", time=NOW, document=b"snapshot", missing="")
        assert store.basis(operator="a").document == b"snapshot"
        store.set_told(operator="a", data=b"sent")
        assert store.told() == {"a": b"sent"}
        store.set_outcome(store.add_changes("a", NOW, moves=[("qps", 1.0, 2.0)]), None, b"effect")
        assert store.last_measured() == [("a", b"effect")]
        with store._connections.write() as connection:
            old("store.reports.add_changes")(connection, 1, NOW, moves=[("burst", 1.0, 2.0)], predicted=None)
            assert old("store.reports.queue_waits")(connection, ["a"], 1) == {"a": [3.0]}
        assert [change.setting for change in store.changes("a")] == ["burst", "qps"]


@pytest.mark.parametrize(
    ("release", "name", "value"),
    [
        ("1.0", "dashboard_timeout_seconds", 120.0),
        ("1.3.0", "recovers_panics", False),
        ("1.3.1", "recovers_panics", True),
        ("1.3", "first_release_text", "1.3.1"),
        ("1.6", "caches_all_secrets", True),
        ("1.7", "helm_resources_path", "resources"),
        ("1.8", "client_go", "0.37.0"),
    ],
)
def test_releases_have_their_old_details(release, name, value):
    with pytest.deprecated_call(match=name):
        assert getattr(lookup(release), name) == value


def test_every_release_and_program_has_details_of_its_own():
    assert len({version.released for version in VERSIONS}) == len(VERSIONS)
    assert all(program.kind for program in PROGRAMS)


def test_metrics_and_programs_have_their_old_attributes():
    assert find_metric("workqueue_depth").sample_names == ("workqueue_depth",)
    assert find_metric("workqueue_work_duration_seconds").sample_names[1] == "workqueue_work_duration_seconds_sum"
    assert (find_program("raycronjob").kind, find_program("raycronjob").since) == ("RayCronJob", "1.6")
    program = find_program("rayjob")
    assert [call.target for call in program.polling_calls] == ["job information"]
    assert [request.kind for request in program.requests_in(phase="new")] == ["RayJob", "RayJob/status"]


@pytest.mark.parametrize(
    ("name", "record", "given", "default"),
    [
        ("KubeRayVersion", lookup("1.7"), {"released": "today", "notes": ("a",)}, {"client_go": "0.36.0"}),
        ("Metric", find_metric("workqueue_depth"), {"kind": "counter"}, {}),
        ("ReconcileProgram", find_program("rayjob"), {"kind": "Job"}, {"since": "1.0"}),
    ],
)
def test_records_keep_the_old_fields_that_they_are_given(name, record, given, default):
    kind, fields = old(f"knowledge.{name}"), msgspec.structs.asdict(record)
    assert isinstance(record, kind)
    assert kind(**fields) == record
    with pytest.deprecated_call(match=next(iter(given))):
        made = kind(**fields, **given)
    assert isinstance(made, type(record))
    assert {field: getattr(made, field) for field in given | default} == given | default
    assert pickle.loads(pickle.dumps(made)) == made


def test_program_can_subclass_a_record():
    class Series(old("knowledge.Metric"), kw_only=True):
        owner: str = ""

    record = find_metric("workqueue_depth")
    series = Series(**msgspec.structs.asdict(record), owner="me")
    assert (series.owner, series.kind) == ("me", "gauge")
    assert not isinstance(record, Series)
