"""Whose wait it is, by the log, the objects' statements and the metrics."""

import pytest
from msgspec.structs import replace

from advisor.delay.measure import measure_requests
from advisor.model.incident import Blame, Category, Objective, Request, RequestKind
from advisor.model.inputs.source_data import JobPlan, Setup, Subject
from advisor.model.reason import Statement, StatementSource
from advisor.report.summary.incident_wording import describe_delay
from fakes.kubernetes.objects import QUOTA
from tests.delay.changes import (
    POLICY,
    RUNNING,
    WEBHOOK,
    cluster,
    follow,
    job,
    metrics,
    pod,
    ray,
    reconcile,
    terminating,
)

RBAC = 'pods is forbidden: User "system:serviceaccount:ray:kuberay-operator" cannot create resource "pods"'


def judge(requests):
    return [(request.blame, request.waiting_since is not None) for request in requests]


@pytest.mark.parametrize(
    ("error", "blame"),
    [
        (WEBHOOK, Blame.OPERATOR),
        (RBAC, Blame.OPERATOR),
        ("the server has received too many requests and has asked us to try again later", Blame.OPERATOR),
        (QUOTA, Blame.TEAM),
        (POLICY, Blame.TEAM),
        ('ServiceAccount "ray" not found', Blame.TEAM),
        ('failed to get restmapping: no matches for kind "Gateway" in version "v1"', Blame.TEAM),
        ("an error of a later release", Blame.UNEXPLAINED),
        ("", Blame.UNEXPLAINED),
    ],
)
def test_last_reconcile_decides_also_during_the_back_off(error, blame):
    log = reconcile(11, error) + reconcile(12, error)
    (request,) = follow(cluster(10, "ADDED"), log=log, series=metrics(), until=300)
    assert (request.blame, request.quote) == (blame, error)
    assert request.get_delay_seconds(300) == (290 if blame is Blame.OPERATOR else 0)


@pytest.mark.parametrize("event", ["ADDED", "EXISTING"])
@pytest.mark.parametrize(
    ("series", "is_charged"),
    [
        ((), True),
        (metrics(depth=9), True),
        (metrics(failures_per_second=1), True),
        (metrics(), False),
        (metrics(depth=9, keys_per_second=200), False),
        (metrics(depth=9, keys_per_second=200, priority="-100"), True),
        (metrics(forbidden=("GET", "PUT")), True),
        (metrics(forbidden=("POST", "PUT")), False),
    ],
    ids=["down", "behind", "failing", "idle", "polling", "starving", "without rights", "refused"],
)
def test_without_a_log_the_metrics_decide(event, series, is_charged):
    requests = follow(cluster(10, event), series=series, until=300)
    assert judge(requests) == [(Blame.OPERATOR if is_charged else Blame.UNEXPLAINED, is_charged)]


def test_idle_operator_whose_log_lacks_the_object_is_charged():
    log = reconcile(1, namespace="other") + reconcile(200, namespace="other")
    assert judge(follow(cluster(10, "ADDED"), log=log, series=metrics(), until=300)) == [(Blame.OPERATOR, True)]


@pytest.mark.parametrize("served_at", [299.99, 300.03, 303.0])
def test_wait_for_a_stale_cache_stays_charged_when_it_is_served(served_at):
    log = reconcile(1, namespace="other") + reconcile(served_at - 0.03)
    changes = (cluster(10, "ADDED"), pod(served_at, "head"), pod(served_at, "w1"))
    (request,) = follow(*changes, log=log, series=metrics())
    assert request.turns == ((10, served_at),)


def reconcile_job(time, error=""):
    return [replace(record, controller="rayjob", name="job") for record in reconcile(time, error)]


def test_deadline_in_the_back_off_of_a_quota_is_its_teams():
    changes = (job(9, "ADDED"), job(10, state="Initializing", plan=JobPlan(deadline_at=100)))
    requests = follow(*changes, log=reconcile_job(92, QUOTA), until=400)
    assert judge(requests) == [(Blame.TEAM, False)] * 2


def test_step_that_becomes_possible_in_a_teams_back_off_is_not_charged_to_a_busy_operator():
    early = job(10, "ADDED", state="Initializing", is_cluster_selected=True, cluster="a")
    log = reconcile_job(92, "clusterSelector mode is enabled, but a is not found") + reconcile(99)
    changes = (*RUNNING[:2], early, cluster(100, "ADDED", state="ready"))
    assert judge(follow(*changes, log=log, series=metrics(depth=9), until=300)) == [(Blame.UNEXPLAINED, False)]


def test_failure_is_no_evidence_after_a_retry_without_an_error():
    log = reconcile(11, WEBHOOK) + reconcile(12)[:1] + reconcile(200, namespace="other")
    assert judge(follow(cluster(10, "ADDED"), log=log, series=metrics(), until=300)) == [(Blame.UNEXPLAINED, False)]


@pytest.mark.parametrize("is_serving", [False, True])
def test_update_that_is_never_acknowledged_hides_no_lost_head(is_serving):
    edited = ray("RayService", "s", 10, "ADDED", cluster="a", generation=2, observed=1, ready=is_serving)
    changes = (pod(1, "head"), cluster(1, "ADDED", 0, owner="RayService/s"), edited, pod(100, "head", "DELETED"))
    log = [replace(line, controller="rayservice", name="s") for line in reconcile(11) + reconcile(13)]
    (request,) = follow(*changes, log=log, setup=Setup(version="1.8.0"), until=300)
    assert (request.step, request.waiting_since) == ("create-pods", 100)


def test_workers_behind_a_terminating_head_are_their_teams():
    changes = (pod(9, "head", "MODIFIED", statements=terminating()), pod(10, "w1", "DELETED"))
    (request,) = follow(*RUNNING, *changes, series=metrics(), until=300)
    assert (request.blame, request.terminating_pod, request.get_delay_seconds(300)) == (Blame.TEAM, "head", 0)


@pytest.mark.parametrize("kind", ["RayService", "RayJob"])
def test_cluster_that_was_restored_without_its_owner_is_not_owed(kind):
    assert follow(ray(kind, "x", 0, "EXISTING", state="Running", cluster="a"), *RUNNING, until=300) == []


def test_old_event_exempts_no_later_request():
    old = Statement(source=StatementSource.EVENT, reason="FailedToCreateWorkerPod", message=QUOTA, at=5)
    requests = follow(*RUNNING, cluster(100, workers=3, state="ready", statements=(old,)), until=200)
    assert judge(requests) == [(Blame.OPERATOR, True)]


@pytest.mark.parametrize("evidence", [{"log": reconcile(11, subject=Subject.EXPECTATION)}, {"series": metrics()}])
def test_scale_up_behind_a_terminating_pod_is_its_teams(evidence):
    changes = (pod(9, "w1", "MODIFIED", statements=terminating()), cluster(10, workers=3, state="ready"))
    (request,) = follow(*RUNNING, *changes, until=300, **evidence)
    assert (request.blame, request.terminating_pod, request.get_delay_seconds(300)) == (Blame.TEAM, "w1", 0)


@pytest.mark.parametrize(
    ("others", "blame"), [((), Blame.OPERATOR), ((pod(200, "w1", namespace="other"),), Blame.TEAM)]
)
def test_refused_object_is_its_teams_again_once_an_outage_is_over(others, blame):
    log = reconcile(11, QUOTA) + reconcile(100, WEBHOOK)
    requests = follow(cluster(10, "ADDED"), *others, log=log, series=metrics(), until=300)
    assert judge(requests) == [(blame, blame is Blame.OPERATOR)]


def refuse_two_teams(error, *, between=(), after=(), log=()):
    log = [*reconcile(11, error), *reconcile(21, error, "second"), *log]
    changes = (cluster(10, "ADDED"), *between, cluster(20, "ADDED", namespace="second"), *after)
    return follow(*changes, log=log, series=metrics(), until=300)


@pytest.mark.parametrize(
    ("error", "verdict"),
    [(POLICY, (Blame.PLATFORM, True)), ("unknown", (Blame.UNEXPLAINED, False)), (QUOTA, (Blame.TEAM, False))],
)
def test_step_that_succeeds_for_nobody_is_charged_only_if_a_policy_refuses_it(error, verdict):
    assert judge(refuse_two_teams(error)) == [verdict] * 2


def test_policy_that_lets_others_through_is_each_teams():
    assert judge(refuse_two_teams(POLICY, between=[pod(15, "w1", namespace="other")])) == [(Blame.TEAM, False)] * 2


def test_after_a_policy_outage_only_the_back_off_stays_charged():
    requests = refuse_two_teams(POLICY, after=[pod(100, "w1", namespace="other")], log=reconcile(149, POLICY))
    assert judge(requests) == [(Blame.TEAM, False), (Blame.PLATFORM, True)]
    assert requests[0].turns == ((10, 150),)


def test_many_quick_repairs_hide_no_late_starts():
    def make(category, count, seconds):
        turns = (((100.0, 100.0 + seconds),) for _ in range(count))
        return [Request(kind=RequestKind.SCALE_UP, subject="a", category=category, turns=own) for own in turns]

    measure = measure_requests(make(Category.START, 4, 60) + make(Category.REPAIR, 396, 1), 0, 600, Objective())
    assert (measure.delay.met_ratio, measure.delay.is_met, len(measure.find_incidents())) == (0.99, False, 1)
    assert describe_delay(measure.delay).startswith("0% of 4 starts")
