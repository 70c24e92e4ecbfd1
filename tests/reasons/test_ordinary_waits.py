"""What an ordinary day states, and is no problem of the platform: queues, single failures and rollouts."""

import json

import pytest

from advisor.model.finding import Severity
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import Owner
from advisor.reasons.judge import Judge
from advisor.reasons.ranking import rate_reason
from advisor.sources.logs.operator_log import LogParser
from fakes.kubernetes.objects import NOW, Cluster, ago, condition, container, event, make, pod, unscheduled_pod, waiting
from tests.reasons.examples import HEAD, NO_NODE, QUOTA, RBAC, WEBHOOK, broken

READY = make("RayCluster", "demo", status={"state": "ready"})


class TestQueue:
    @pytest.mark.parametrize(("age", "severity"), [(400, Severity.INFO), (7200, Severity.WARNING)])
    def test_full_pool_is_never_the_platforms_outage(self, age, severity):
        cluster = Cluster(
            *(
                body
                for team in (f"team-{number}" for number in range(30))
                for body in (
                    make("RayCluster", "demo", age=age, namespace=team),
                    unscheduled_pod("Unschedulable", NO_NODE, age, namespace=team),
                )
            )
        )
        (reason,) = cluster.reasons
        assert (reason.object_count, reason.owner, rate_reason(reason)) == (30, Owner.WORKLOAD, severity)
        assert cluster.track().count_blocked(NOW) == {("RayCluster", "queued"): 30}

    def test_node_that_the_autoscaler_fails_to_add_is_the_platforms(self):
        refusal = event(HEAD, "NotTriggerScaleUp", "pod didn't trigger scale-up: 1 in backoff after failed scale-up")
        (reason,) = broken(unscheduled_pod("Unschedulable", NO_NODE), refusal).reasons
        assert (reason.owner, rate_reason(reason)) == (Owner.PLATFORM, Severity.WARNING)

    def test_start_after_a_long_queue_has_its_own_time(self):
        cluster = Cluster(
            make("RayJob", "demo", age=1200, status={"jobDeploymentStatus": "Initializing"}),
            make("RayCluster", "demo-a1", age=1200, owner="RayJob/demo"),
            unscheduled_pod("Unschedulable", NO_NODE, 1200, cluster="demo-a1"),
        ).put(pod(container(waiting("ContainerCreating")), cluster="demo-a1", age=5))
        assert cluster.reasons == ()
        assert [reason.kind for reason in cluster.track().list_reasons(NOW, NOW + 700)] == ["cluster-not-ready"]


class TestSupersededFailure:
    def test_single_failure_of_a_ready_object_holds_nothing(self):
        assert Cluster(READY).reconcile(400, error=RBAC).ongoing == []

    def test_repeated_failure_of_a_ready_object_holds_it(self):
        assert Cluster(READY).reconcile(400, error=RBAC).reconcile(200, error=RBAC).ongoing == ["rbac-denied"]

    def test_becoming_ready_ends_repeated_failures(self):
        cluster = broken().reconcile(400, error=RBAC).reconcile(200, error=RBAC)
        assert cluster.put(READY).ongoing == []

    @pytest.mark.parametrize("is_log_first", [True, False])
    def test_failure_after_the_deletion_holds_nothing(self, is_log_first):
        cluster = Cluster(make("RayCluster", "demo"), age=500).delete("RayCluster", "demo", age=405)
        judge, failed = Judge(), cluster.reconcile(400, error=RBAC).records
        for record in failed if is_log_first else ():
            judge.add_record(record)
        for change in cluster.changes:
            judge.add_change(change)
        for record in () if is_log_first else failed:
            judge.add_record(record)
        assert not judge.count_blocked(NOW)
        judge.forget_before(NOW - 60)
        assert not judge.count_blocked(NOW)

    def test_failure_that_a_new_leader_does_not_repeat_is_over(self):
        cluster = broken().reconcile(400, error=RBAC).reconcile(300, error=RBAC)
        cluster.records.append(LogRecord(time=NOW - 200, subject=Subject.LEADER_ACQUIRED))
        assert cluster.ongoing == []
        assert cluster.reconcile(100, error=RBAC).ongoing == ["rbac-denied"]


class TestRetry:
    REFUSED = make(
        "RayCluster",
        "demo",
        status={"conditions": [condition("ReplicaFailure", "True", 400, "FailedCreateHeadPod", WEBHOOK)]},
    )

    def fail(self, *objects, first=400.0):
        """Log the failures of a back-off that began ``first`` seconds ago; the 17th is 328 s after the first."""
        cluster = Cluster(self.REFUSED, *objects)
        for number in range(17):
            cluster.reconcile(first - 0.005 * (2**number - 1), error=WEBHOOK)
        return cluster

    def test_later_pod_shows_that_only_the_back_off_is_left(self):
        (reason,) = self.fail(other_pod(30)).reasons
        assert (reason.kind, reason.is_ongoing, reason.retry_by) == ("webhook-unreachable", True, ago(400 - 655.355))
        assert reason.next_step.startswith("kubectl annotate raycluster demo --namespace team-a --overwrite ")

    @pytest.mark.parametrize("ages", [(), (500,), (200, 30)], ids=["no Pod", "earlier Pod", "Pods were never refused"])
    def test_cause_is_not_gone_without_evidence(self, ages):
        (reason,) = self.fail(*map(other_pod, ages)).reasons
        assert reason.retry_by is None
        assert "annotate" not in reason.next_step

    def test_new_failure_brings_the_cause_back(self):
        assert self.fail(other_pod(30)).reconcile(20, error=WEBHOOK).reasons[0].retry_by is None

    def test_longest_back_off_is_assumed_without_the_log(self):
        assert Cluster(self.REFUSED, other_pod(30)).reasons[0].retry_by == ago(30 - 1000)

    def test_quota_that_admits_another_pod_may_still_refuse(self):
        refused = {"conditions": [condition("ReplicaFailure", "True", 400, "FailedCreateHeadPod", QUOTA)]}
        assert Cluster(make("RayCluster", "demo", status=refused), other_pod(30)).reasons[0].retry_by is None

    @pytest.mark.parametrize(("age", "ongoing"), [(50, []), (500, ["webhook-unreachable"])])
    def test_restart_after_the_last_failure_ends_the_back_off(self, age, ongoing):
        cluster = self.fail(other_pod(30))
        cluster.records.append(LogRecord(time=NOW - age, subject=Subject.LEADER_ACQUIRED))
        cluster.records.sort(key=lambda record: record.time)
        assert cluster.ongoing == ongoing

    @pytest.mark.parametrize(("name", "has_come"), [("pool", True), ("another", False)])
    def test_job_that_came_before_its_cluster_only_waits_for_its_retry(self, name, has_come):
        status = {"jobDeploymentStatus": "Initializing", "rayClusterName": "pool"}
        job = make("RayJob", "etl", age=400, spec={"clusterSelector": {"ray.io/cluster": "pool"}}, status=status)
        cluster = Cluster(job, make("RayCluster", name, age=30))
        for age in (400, 72):
            cluster.reconcile(age, error="clusterSelector mode is enabled, but pool is not found", key="rayjob/etl")
        (reason,) = cluster.reasons
        assert (reason.retry_by is not None, "exists now" in reason.fix) == (has_come, has_come)


def other_pod(age):
    return pod(name=f"other-head-{age}", cluster="other", ready=True, age=age)


@pytest.mark.parametrize(
    ("fields", "is_loss"),
    [
        ({"msg": "error received after stop sequence was engaged", "error": "leader election lost"}, False),
        ({"msg": "Failed to renew lease", "err": "context canceled"}, False),
        ({"msg": "failed to renew lease ray/ray-operator-leader: context canceled"}, False),
        ({"msg": "problem running manager", "error": "leader election lost"}, True),
        ({"msg": "Failed to renew lease", "err": "context deadline exceeded"}, True),
    ],
)
def test_orderly_stop_is_no_loss_of_the_lease(fields, is_loss):
    line = json.dumps({"level": "error", "ts": ago(20), **fields}, separators=(",", ":"))
    cluster = Cluster()
    cluster.records += LogParser().records([line.encode()])
    assert [record.subject is Subject.LEADER_LOST for record in cluster.records] == [is_loss]
    assert cluster.reasons == ()
