"""Evidence short of proof becomes a candidate, and a message belongs to the program that reports it."""

import gzip
import json
from datetime import datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.cli import main
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sources.pastes.streaks import Streaks
from fakes.kubernetes.objects import Cluster, event
from tests.reasons.chains.objects import cluster
from tests.sources.pastes.pasting import read

START = 1_791_278_042.0
LIMITER = "client rate limiter Wait returned an error: "
REFUSAL = f"{LIMITER}rate: Wait(n=1) would exceed context deadline"
DENIAL = "rayjobs.ray.io \"train\" is forbidden: ValidatingAdmissionPolicy 'team' denied request: set a team"
BACKLOG = {"max_concurrent_reconciles": 1, "utilisation": 1, "depth_mean": 120, "queue_wait_seconds_mean": 90}


def line(second, **fields):
    return json.dumps({"level": "info", "ts": START + second, "msg": "Reconciling", **fields}) + "\n"


def reconciles(*, count, seconds, fields=None):
    fields = fields or {"controller": "broker", "namespace": "shop", "name": "orders"}
    return "".join(line(seconds * number / count, **fields, reconcileID=f"r{number}") for number in range(count))


@pytest.fixture
def analyse(tmp_path, capsys):
    def analyse(text, name="input.txt"):
        (tmp_path / name).write_text(text)
        with pytest.raises(SystemExit):
            main(["analyze", str(tmp_path / name), "--output", "json"])
        return json.loads(capsys.readouterr().out)

    return analyse


@pytest.mark.parametrize(
    "fields", [None, {"logger": "controllers.RayCluster", "RayCluster": {"name": "orders", "namespace": "shop"}}]
)
def test_short_loop_is_a_candidate_that_changes_no_setting(analyse, fields):
    report = analyse(reconciles(count=112, seconds=25, fields=fields))
    assert [candidate["code"] for candidate in report["candidates"]] == ["hot-key"]
    assert [(finding["code"], finding["severity"]) for finding in report["findings"]] == [("insufficient-data", "info")]
    assert "shop/orders 112 times" in report["verdict"]
    assert report["advice"]["concurrency"]["direction"] not in ("raise", "lower")


def test_hint_beside_a_stated_failure_is_a_note(analyse):
    report = analyse(reconciles(count=112, seconds=25) + line(25, level="error", error=DENIAL))
    assert report["reasons"][0]["kind"] == "admission-denied"
    assert "112 times" in report["source"]["notes"][0]["message"]


@pytest.mark.parametrize(
    "log",
    [reconciles(count=25, seconds=3), reconciles(count=15, seconds=12), reconciles(count=80, seconds=20) + line(40)],
    ids=["burst", "too few", "ended"],
)
def test_work_that_is_short_or_over_is_no_hint(log):
    assert read(log).hints == ()


@pytest.mark.parametrize(
    "fields",
    [
        {"kind": "apps/v1", "collector": "shop/orders"},
        {"Request.Namespace": "shop", "Request.Name": "orders"},
        {"Broker": {"name": "orders", "namespace": "shop"}},
        {"msg": "syncing 'shop/orders'"},
    ],
)
def test_repeated_line_names_its_object(fields):
    (hint,) = read("".join(line(number / 2, **fields) for number in range(40))).hints
    assert "orders 40 times" in hint.seen


@given(pauses=st.lists(st.integers(2, 5), min_size=30, max_size=60), reconciles_per_poll=st.integers(1, 5))
def test_polls_are_no_streak(pauses, reconciles_per_poll):
    streaks, time = Streaks(), START
    for pause in pauses:
        time += pause
        for number in range(reconciles_per_poll):
            key = {"controller": "rayservice", "namespace": "a", "name": "chat"}
            streaks.add_record(LogRecord(time=time, subject=Subject.LINE, reconcile_id=f"{time}-{number}", **key))
    assert streaks.find_hint("log", time) is None


@pytest.mark.long
@pytest.mark.parametrize(
    ("recording", "has_loop"),
    [
        ("recordings/healthy-steady", False),
        ("recordings-1.8.0/healthy-steady-1.8.0", False),
        ("recordings/over-provisioned", False),
        ("recordings/services-polling", False),
        ("recordings/slow-dashboard", False),
        ("recordings/hot-key-annotation-writer", True),
    ],
)
def test_excerpts_of_20_seconds_suggest_only_a_real_loop(shared, recording, has_loop):
    with gzip.open(shared / recording / "operator.log.gz", "rt") as log:
        lines = [(datetime.fromisoformat(json.loads(text)["ts"]).timestamp(), text) for text in log if text[0] == "{"]
    starts = range(int(lines[0][0]), int(lines[-1][0]), 10)
    excerpts = ["".join(text for time, text in lines if start <= time < start + 20) for start in starts]
    assert any(excerpts)
    assert any(read(excerpt).hints for excerpt in excerpts if excerpt) == has_loop


@pytest.mark.parametrize(
    ("prefix", "seconds", "codes"), [(LIMITER, 9, ["client-throttled"]), (LIMITER, 0.01, []), ("Get: ", 9, [])]
)
def test_requests_that_keep_being_canceled_in_the_limiter_suggest_it(prefix, seconds, codes):
    log = "".join(line(seconds * number, level="error", error=f"{prefix}context canceled") for number in range(9))
    assert [hint.code for hint in read(log).hints] == codes


@pytest.mark.parametrize("reporter", ["raycluster-controller", "tenant-controller"])
def test_event_that_repeats_a_cancellation_in_the_limiter_suggests_it(reporter):
    (hint,) = read(f"  Warning  SyncFailed  9s (x40 over 1h)  {reporter}  {LIMITER}context canceled\n").hints
    assert hint.code == "client-throttled"


@pytest.mark.parametrize(
    ("text", "kind", "sender"),
    [
        (f'Error from server (Forbidden): error when creating "job.yaml": {DENIAL}', "admission-denied", "kubectl"),
        ('Error from server: rayjobs.ray.io "train" is forbidden: exceeded quota: jobs', "quota-exceeded", "kubectl"),
        ("Error from server: etcdserver: request timed out", "other", "kubectl"),
        (
            "error: You must be logged in to the server (the server has asked for the client to provide credentials)",
            "other",
            "kubectl",
        ),
        (f"Error: UPGRADE FAILED: {REFUSAL}", "client-limited", "Helm"),
        (f"one or more objects failed to apply, reason: {DENIAL}", "admission-denied", "Argo CD"),
        (
            f"kubernetes.client.exceptions.ApiException: (422)\nHTTP response body: {DENIAL}",
            "admission-denied",
            "Python",
        ),
    ],
)
def test_users_own_request_is_not_the_operators(text, kind, sender):
    (reason,) = read(text).reasons
    assert (reason.kind, reason.is_operator) == (kind, False)
    assert sender in reason.summary
    assert "operator" not in reason.summary
    assert "held up" not in reason.summary


def test_refusal_without_a_sender_names_none():
    assert "operator" not in read(DENIAL).reasons[0].summary


def test_limiter_of_another_controller_is_not_that_of_the_observed_operator():
    refused = event("RayCluster/demo", "SyncFailed", REFUSAL) | {"source": {"component": "tenant-controller"}}
    (reason,) = Cluster(cluster(), refused).reasons
    assert reason.kind == "other"
    assert "tenant-controller" in reason.fix


@pytest.mark.parametrize(
    ("version", "missing", "is_asked"),
    [("1.7.0", [], True), ("1.5.1", [], False), ("1.7.0", ["rest_client_rate_limiter_duration_seconds_bucket"], False)],
)
def test_limiters_wait_is_asked_for_only_if_it_can_be_had(analyse, version, missing, is_asked):
    operator = {"name": "kuberay", "version": version}
    facts = {"operator": operator, "controllers": {"raycluster": BACKLOG}, "missing_metrics": missing}
    figures = [question["figure"] for question in analyse(json.dumps(facts), "facts.json")["ask"]]
    assert figures
    assert ("client.limiter_wait_seconds_mean" in figures) == is_asked


@pytest.mark.parametrize(
    ("timer_share", "objects", "is_suspected"), [(0.99, 130, True), (0.1, 130, False), (0.99, 9000, False)]
)
def test_timers_are_suspected_if_they_keep_most_objects_queued(analyse, timer_share, objects, is_suspected):
    controllers = {"mirror": BACKLOG | {"requeue_after_ratio": timer_share}}
    facts = {"controllers": controllers, "demand": {"objects": {"mirror": objects}}}
    summary = analyse(json.dumps(facts), "facts.json")["findings"][0]["summary"]
    assert ("timer" in summary) == is_suspected
