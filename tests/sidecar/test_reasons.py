"""Reasons in the sidecar's metrics and recording."""

import json
import time
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime

import pytest
from msgspec import structs

from advisor.analysis import analyse
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import Statement, StatementSource
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.export.object_ring import ObjectRing
from advisor.sidecar.history_rings import RecordRing
from advisor.sidecar.keys.blocked_objects import BlockedObjects
from advisor.sidecar.log import operator_log
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.settings import LogPod, Settings
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import SidecarSource, parse_sidecar_url
from fakes.kubernetes.api_server import ApiServer, owned_by, raw, served, write_kubeconfig
from fakes.ports import free_port
from fakes.reports import UNSIMULATED
from fakes.sidecar.processes import operator, samples, sidecar, value
from fakes.waiting import until

POD = ObservedObject(kind="Pod", namespace="ns", name="stuck", phase="Pending", ready=False)
SELECTOR = "kuberay/app.kubernetes.io/name=kuberay-operator"
OPERATOR_LABELS = {"app.kubernetes.io/name": "kuberay-operator"}


def stamp(seconds_ago):
    return datetime.fromtimestamp(time.time() - seconds_ago, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def record(seconds, subject, name="", reconcile_id=""):
    return LogRecord(time=seconds, subject=subject, controller="raycluster", name=name, reconcile_id=reconcile_id)


def add_chatter(ring, start):
    ring.add(record(start + number, Subject.END, "other", f"id-{start + number}") for number in range(10))


def test_unchanged_object_outlasts_ring_until_deleted():
    ring, other = ObjectRing(most=2), replace(POD, name="other")
    ring.add(1.0, Change(ChangeType.CREATE, None, POD))
    for seconds in (2.0, 3.0, 4.0):
        ring.add(seconds, Change(ChangeType.UPDATE, other, other))
    expected = [
        (1.0, "EXISTING", "stuck"),
        (2.0, "EXISTING", "other"),
        (3.0, "MODIFIED", "other"),
        (4.0, "MODIFIED", "other"),
    ]
    assert [(change.t, change.event, change.name) for change in ring.changes()] == expected
    ring.add(5.0, Change(ChangeType.DELETE, POD, None))
    for seconds in (6.0, 7.0):
        ring.add(seconds, Change(ChangeType.UPDATE, other, other))
    assert [change.name for change in ring.changes()] == ["other"] * 3


def test_long_messages_shorten_history():
    ring = ObjectRing(most=100)
    stuck = replace(POD, statements=(Statement(source=StatementSource.CONTAINER, message="x" * 4000),))
    for seconds in range(100):
        ring.add(float(seconds), Change(ChangeType.UPDATE, stuck, stuck))
    assert [change.t for change in ring.changes() if change.event != "EXISTING"] == [97.0, 98.0, 99.0]


def test_event_is_served_from_the_time_it_began():
    ring = ObjectRing()
    ring.add(10.0, Change(ChangeType.CREATE, None, POD))
    ring.add(50.0, Change(ChangeType.UPDATE, POD, replace(POD, ready=True)))
    event = Statement(source=StatementSource.EVENT, reason="FailedMount", since=20.0, at=40.0)
    changes = ring.changes(get_events=lambda _: (event,))
    expected = [(10.0, "ADDED", ()), (20.0, "MODIFIED", (event,)), (50.0, "MODIFIED", ())]
    assert [(change.t, change.event, change.statements) for change in changes] == expected


def test_failure_outlasts_other_lines_and_is_kept_once():
    ring, failure = RecordRing(most=3), record(1.0, Subject.FAILURE)
    ring.add([failure, failure])
    add_chatter(ring, 2.0)
    assert ring.records()[0] == failure
    assert ring.records().count(failure) == 1


def test_only_latest_failures_are_kept():
    ring = RecordRing()
    ring.add(record(float(seconds), Subject.FAILURE) for seconds in range(600))
    assert [kept.time for kept in ring.records()] == list(range(100, 600))


@pytest.mark.parametrize(
    ("later", "is_kept"),
    [
        ([], True),
        ([record(20.0, Subject.END, "stuck", "second")], False),
        ([record(2000.0, Subject.END, "other", "late")], False),
    ],
    ids=["waits for its retry", "has run since", "was never retried"],
)
def test_last_error_of_key_outlasts_other_lines(later, is_kept):
    ring, error = RecordRing(most=3), record(1.0, Subject.ERROR, "stuck", "first")
    ring.add([error])
    add_chatter(ring, 2.0)
    ring.add(later)
    add_chatter(ring, 30.0)
    assert (error in ring.records()) is is_kept


@pytest.mark.parametrize(("now", "times", "start"), [(500.0, [100, 105], 50), (1002.0, [], 102), (2000.0, [], 1100)])
def test_recording_reaches_present_while_scrapes_fail(now, times, start):
    data = CollectedData(ObserverSettings(), since=50.0)
    for seconds in (100.0, 105.0):
        data.add_scrape(seconds, Exposition([Sample("workqueue_depth", (), 1.0)], {}, 0, ended=True))
    held = data.held(lambda: 5.0, get_outage_time=lambda: now)
    assert [seconds for series in held.series() for seconds in series.times] == times
    assert (held.setup().start, held.setup().end) == (start, now)


@pytest.mark.parametrize(("synced_kinds", "is_ongoing"), [(["RayCluster"], False), ([], True)])
def test_error_of_an_object_that_was_deleted_before_the_watchers_start_is_past(synced_kinds, is_ongoing):
    data = CollectedData(ObserverSettings(), lambda: synced_kinds, since=95.0)
    errors = [record(seconds, Subject.ERROR, "gone", f"id-{seconds}") for seconds in (10.0, 90.0)]
    data.add_log_batch(LogBatch([structs.replace(error, detail="forbidden: exceeded quota: cpu") for error in errors]))
    for seconds in (100.0, 105.0):
        data.add_scrape(seconds, Exposition([Sample("workqueue_depth", (), 1.0)], {}, 0, ended=True))
    (reason,) = data.held(lambda: 5.0).measurements().reasons
    assert reason.is_ongoing == is_ongoing


def test_large_count_is_reused_for_seconds():
    blocked = BlockedObjects()
    errors = [record(1.0, Subject.ERROR, f"c{number}", "first") for number in range(500)]
    blocked.add_records(structs.replace(error, detail="forbidden: exceeded quota: cpu") for error in errors)
    assert blocked.count(100.0) == {("RayCluster", "quota-exceeded"): 500}
    blocked.add_records(record(101.0, Subject.END, error.name, "second") for error in errors)
    assert sum(blocked.count(105.0).values()) == 500
    assert blocked.count(111.0) == {}


def test_injected_sidecar_watches_its_own_pod(tmp_path, monkeypatch):
    settings = Settings(log_file=tmp_path / "operator.log")
    monkeypatch.setattr(operator_log, "_OWN_NAMESPACE", tmp_path / "namespace")
    monkeypatch.setattr("socket.gethostname", lambda: "operator-abc")
    assert operator_log.find_operator_pod(settings) is None
    (tmp_path / "namespace").write_text("kuberay\n")
    assert operator_log.find_operator_pod(settings) == LogPod(namespace="kuberay", name="operator-abc")


@contextmanager
def watching(api, tmp_path, metrics, *options):
    with served(api) as server:
        kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", server)
        with sidecar("--operator-metrics", metrics, "--kubeconfig", str(kubeconfig), *options) as (address, _):
            yield address


def list_blocked(address):
    found = samples(address).get("kuberay_advisor_blocked_objects", [])
    return {(labels["kind"], labels["reason"]): count for labels, count in found}


def analyse_sidecar(address):
    with SidecarSource(parse_sidecar_url(address), ScrapeAccess()) as source:
        return analyse(source, UNSIMULATED), source.setup()


def wait_for_scrapes(address, outcome):
    until(lambda: (value(address, "kuberay_advisor_sidecar_scrapes_total", outcome=outcome) or 0) >= 2)


@pytest.mark.long
def test_warning_event_becomes_series_and_reason_until_pod_is_ready(tmp_path):
    api, message = ApiServer(), 'MountVolume.SetUp failed for volume "data" : secret "data" not found'
    api.put(raw("RayCluster", "one", generation=1, creationTimestamp=stamp(900)))
    pod = raw("Pod", "one-head", creationTimestamp=stamp(900)) | {"status": {"phase": "Pending"}}
    api.put(pod)
    with operator() as metrics, watching(api, tmp_path, metrics) as address:
        wait_for_scrapes(address, "ok")
        assert list_blocked(address) == {}
        event = {"type": "Warning", "reason": "FailedMount", "message": message, "count": 9}
        event |= {"firstTimestamp": stamp(800), "lastTimestamp": stamp(5)}
        api.put(raw("Event", "e") | event | {"involvedObject": {"kind": "Pod", "name": "one-head", "uid": "u"}})
        until(lambda: list_blocked(address) == {("RayCluster", "volume-failed"): 1})
        (reason,) = analyse_sidecar(address)[0].reasons
        assert (reason.kind, reason.objects, reason.is_ongoing) == ("volume-failed", ("RayCluster team-a/one",), True)
        assert message in reason.message
        api.put(pod | {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}})
        until(lambda: list_blocked(address) == {})


@pytest.mark.long
def test_events_of_every_page_are_counted(tmp_path):
    api = ApiServer()
    api.page_objects = 1
    for name in ("a", "b", "c"):
        api.put(raw("RayCluster", name, generation=1, creationTimestamp=stamp(900)))
        event = {"type": "Warning", "reason": "FailedToCreateHeadPod", "message": "forbidden: exceeded quota: cpu"}
        event |= {"firstTimestamp": stamp(800), "lastTimestamp": stamp(5)}
        api.put(raw("Event", name) | event | {"involvedObject": {"kind": "RayCluster", "name": name, "uid": name}})
    with operator() as metrics, watching(api, tmp_path, metrics) as address:
        until(lambda: list_blocked(address) == {("RayCluster", "quota-exceeded"): 3})


@pytest.mark.long
def test_workloads_are_watched_in_older_api_version(tmp_path, capfd):
    api = ApiServer()
    api.refuse = lambda request: 404 if "v1beta2" in request.path else None
    api.put(raw("RayJob", "job", generation=1, creationTimestamp=stamp(1800)))
    condition = {"type": "QuotaReserved", "status": "False", "reason": "Pending", "lastTransitionTime": stamp(1800)}
    condition["message"] = "couldn't assign flavors to pod set head: insufficient unused quota for cpu"
    workload = raw("Workload", "job-1", ownerReferences=owned_by("RayJob", "job"))
    api.put(workload | {"status": {"conditions": [condition]}})
    with operator() as metrics, watching(api, tmp_path, metrics) as address:
        until(lambda: list_blocked(address) == {("RayJob", "queued"): 1})
        api.delete("Workload", "team-a/job-1")
        until(lambda: list_blocked(address) == {})
    assert "Workload" not in capfd.readouterr().err


def put_crashing_operator(api):
    exited = {"terminated": {"exitCode": 1, "reason": "Error", "finishedAt": stamp(20)}}
    container = {"name": "kuberay-operator", "restartCount": 14, "lastState": exited}
    container["state"] = {"waiting": {"reason": "CrashLoopBackOff"}}
    owners = owned_by("ReplicaSet", "my-operator-5d9c")
    pod = raw("Pod", "operator-0", namespace="kuberay", labels=OPERATOR_LABELS, ownerReferences=owners)
    api.put(pod | {"status": {"phase": "Running", "containerStatuses": [container]}})


@pytest.mark.long
def test_crash_loop_is_analysed_without_any_scrape(tmp_path):
    api, error = ApiServer(), 'no matches for kind "RayJob" in version "ray.io/v1"'
    put_crashing_operator(api)
    line = {"level": "error", "ts": stamp(21), "logger": "setup", "msg": "problem running manager", "error": error}
    api.previous_logs["kuberay/operator-0"] = [(stamp(21), json.dumps(line))]
    metrics = f"http://127.0.0.1:{free_port()}/metrics"
    with watching(api, tmp_path, metrics, "--log-pod", SELECTOR) as address:
        until(lambda: list_blocked(address) == {("Operator", "crd-missing"): 1})
        wait_for_scrapes(address, "failed")
        report, setup = analyse_sidecar(address)
    assert (report.reasons[0].kind, report.reasons[0].is_ongoing) == ("crd-missing", True)
    assert error in report.reasons[0].message
    assert report.findings[0].code != "healthy"
    assert (setup.namespace, setup.deployment) == ("kuberay", "my-operator")


@pytest.mark.long
def test_crash_is_counted_without_previous_log_or_watches(tmp_path):
    api = ApiServer()
    put_crashing_operator(api)
    metrics = f"http://127.0.0.1:{free_port()}/metrics"
    with watching(api, tmp_path, metrics, "--no-watch", "--log-pod", SELECTOR) as address:
        until(lambda: list_blocked(address) == {("Operator", "operator-crashes"): 1})
    assert all("/namespaces/kuberay/" in request.path for request in api.requests)
