"""A logged error is called harmless, or a stop of the operator, only if the input shows that."""

import json
from itertools import product

import pytest

from advisor.diagnosis.part_reasons import can_stop_requests
from advisor.model.incident import Blame
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import Statement, StatementSource
from advisor.reasons.judge import Judge
from advisor.reasons.matching import find_fault
from advisor.reasons.ranking import rate_reason
from tests.sources.pastes.pasting import read

REFUSED = "the server has received too many requests and has asked us to try again later"
DENIED = 'pods is forbidden: User "system:serviceaccount:ray:kuberay-operator" cannot {} resource "pods"'
WAITED = "Waited for 1.5s due to client-side throttling, not priority and fairness, request: GET:https://192.0.2.1/"


def log_error(error):
    entry = {"level": "error", "ts": "2026-05-04T09:00:00.000Z", "logger": "controllers.RayCluster"}
    entry |= {"msg": "Reconciler error", "RayCluster": {"name": "demo", "namespace": "a"}, "reconcileID": "1"}
    return json.dumps(entry | {"error": error}) + "\n"


def log_info(minute, message):
    return f"I0504 09:{minute:02}:00.000000       1 request.go:665] {message}\n"


@pytest.mark.parametrize("prefix", ["", "failed to sync: "])
@pytest.mark.parametrize("wrap", [str, log_error], ids=["alone", "logged"])
@pytest.mark.parametrize(
    ("error", "fix"),
    [
        (REFUSED, "FlowSchema"),
        ("503 Service Unavailable", "load and health"),
        ("Throttling: Rate exceeded", "quota"),
        ("timed out waiting for cache to be synced", "failed list"),
    ],
)
def test_standard_error_is_understood_with_and_without_a_prefix(error, fix, wrap, prefix):
    pasted = read(wrap(prefix + error))
    assert fix in pasted.reasons[0].fix
    assert not [note for note in pasted.notes if "not understood" in note.message]


def test_429_yields_to_the_figures_and_is_not_the_fault_of_the_team():
    assert read(log_error(REFUSED)).reasons[0].is_vague
    assert find_fault(Statement(source=StatementSource.LOG, message=REFUSED)).blame is Blame.OPERATOR


def judge_denials(*verbs):
    """Return the reasons of a live log, in which a verb is denied every 40 s."""
    judge = Judge()
    unnamed = dict.fromkeys(("controller", "namespace", "name", "reconcile_id"), "")
    for time, verb in product((1000.0, 1040.0), verbs):
        judge.add_record(LogRecord(time=time, subject=Subject.FAILURE, detail=DENIED.format(verb), **unnamed))
    return judge.list_reasons(0.0, 1050.0)


@pytest.mark.parametrize(("verb", "is_outage"), [("list", True), ("watch", False)])
def test_denied_list_stops_the_operator_but_a_denied_watch_does_not(verb, is_outage):
    for (reason,) in (judge_denials(verb), read(DENIED.format(verb)).reasons):
        assert (reason.kind, reason.owner) == ("rbac-denied", "platform")
        assert (reason.is_operator, can_stop_requests(reason)) == (is_outage, is_outage)
        assert rate_reason(reason) == ("critical" if is_outage else "warning")


def test_denied_watch_does_not_hide_a_denied_list():
    assert [reason.is_operator for reason in judge_denials("list", "watch")] == [True, False]


@pytest.mark.parametrize(
    ("name", "age", "is_cause"), [("demo", "3h", True), ("demo", "5s", False), ("else", "3h", False)]
)
def test_routine_error_is_the_cause_only_of_its_own_stuck_cluster(name, age, is_cause):
    table = (
        "$ kubectl get rayclusters -n a\n"
        "NAME   DESIRED WORKERS   AVAILABLE WORKERS   STATUS   AGE\n"
        f"{name}                                                  {age}\n"
    )
    reasons = read(table, log_error('services "demo-head-svc" already exists')).reasons
    assert any("already exists" in reason.message for reason in reasons) is is_cause


@pytest.mark.parametrize(("between", "is_harmless"), [("Starting workers", True), ("Updated the release", False)])
def test_repeated_discovery_is_harmless_only_after_a_new_start(between, is_harmless):
    discovery = f"{WAITED}apis/batch/v1?timeout=32s"
    pasted = read(log_info(0, discovery) + log_info(1, between) + log_info(10, discovery))
    assert ("harmless" in pasted.all_clear) is is_harmless


def test_one_short_limiter_wait_asks_for_the_metrics():
    assert "--scrape" in read(log_info(0, f"{WAITED}api/v1/pods")).remedy
