"""When reasons begin and end, which one an object gets, and how they are grouped."""

import pytest

from advisor.model.inputs.source_data import Subject
from advisor.simulator.queueing.object_store import EventType, WatchEvent
from advisor.sources.kubernetes.objects.statuses import MAX_MESSAGE_CHARACTERS
from advisor.sources.kubernetes.objects.warning_events import WarningEvents
from advisor.sources.logs.operator_log import LogParser
from fakes.kubernetes.objects import (
    NOW,
    Cluster,
    ago,
    condition,
    container,
    decode,
    ended,
    event,
    make,
    operator_pod,
    pod,
    running,
    unscheduled_pod,
    waiting,
)
from tests.reasons.examples import BACKOFF, DASHBOARD, HEAD, NO_NODE, PULL, QUOTA, RBAC, WEBHOOK, broken, failing, job


class TestEnd:
    def test_reason_is_over_when_the_pod_recovers(self):
        cluster = broken(pod(container(PULL))).put(pod(container(running(6)), ready=True))
        (reason,) = cluster.reasons
        assert (reason.is_ongoing, reason.first_seen, reason.last_seen) == (False, ago(300), ago(5))

    def test_reason_is_over_when_the_pod_is_deleted(self):
        cluster = broken(pod(container(PULL))).delete("Pod", "demo-head-x7k2p")
        assert (cluster.ongoing, cluster.over) == ([], ["image-pull-failed"])

    def test_reason_that_returns_is_listed_once(self):
        cluster = broken(pod(container(PULL))).delete("Pod", "demo-head-x7k2p")
        cluster.put(pod(container(PULL), name="demo-head-2", age=3), age=2)
        assert (cluster.ongoing, cluster.over) == (["image-pull-failed"], [])

    def test_first_seen_time_is_kept_while_a_container_restarts(self):
        cluster = broken(pod(container(BACKOFF, ended(20), 4))).put(pod(container(running(4), ended(20), 5), age=4))
        assert [(reason.is_ongoing, reason.first_seen) for reason in cluster.reasons] == [(True, ago(300))]

    def test_oom_kill_is_over_after_ten_minutes(self):
        cluster = Cluster(operator_pod(running(700), ended(701, 137, "OOMKilled"), 14, ready=True, age=9000))
        assert (cluster.ongoing, cluster.over) == ([], ["operator-oom-killed"])

    def test_single_restart_of_a_ready_operator_is_over(self):
        cluster = Cluster(operator_pod(running(20), ended(21), 1, ready=True))
        assert (cluster.ongoing, cluster.over) == ([], ["operator-crashes"])

    @pytest.mark.parametrize(("is_ready", "ongoing"), [(False, ["operator-crashes"]), (True, [])])
    def test_start_after_a_long_back_off_ends_a_crash_loop_only_if_it_is_ready(self, is_ready, ongoing):
        assert Cluster(operator_pod(running(10), ended(290, 2), 8, ready=is_ready)).ongoing == ongoing

    def test_evicted_pod_of_the_operator_is_over(self):
        cluster = Cluster(operator_pod(running(20), status={"phase": "Failed", "reason": "Evicted"}))
        assert (cluster.ongoing, cluster.over) == ([], ["evicted"])

    def test_pods_of_a_finished_job_hold_nothing_up(self):
        owned = make("RayCluster", "demo", owner="RayJob/demo")
        assert Cluster(job("Complete"), owned, pod(container(BACKOFF, ended(9), 3))).ongoing == []

    def test_failed_submission_is_over(self):
        status = {"reason": "SubmissionFailed", "message": "BackoffLimitExceeded", "endTime": ago(100)}
        (reason,) = Cluster(job("Failed", status=status)).reasons
        assert (reason.is_ongoing, reason.last_seen) == (False, ago(100))

    def test_corrected_spec_ends_its_event(self):
        cluster = broken(event("RayCluster/demo", "InvalidRayClusterSpec", "x", last=100))
        assert cluster.put(make("RayCluster", "demo", generation=2)).ongoing == []


class TestLog:
    def test_error_lasts_through_a_long_backoff(self):
        assert Cluster().reconcile(900, error=QUOTA).ongoing == ["quota-exceeded"]
        assert Cluster().reconcile(1200, error=QUOTA).over == ["quota-exceeded"]

    def test_successful_reconcile_ends_the_error(self):
        (reason,) = failing(QUOTA).reconcile(3, last=Subject.END).reasons
        assert (reason.is_ongoing, reason.count, reason.first_seen, reason.last_seen) == (False, 2, ago(200), ago(20))

    def test_running_reconcile_does_not_end_the_error(self):
        assert failing(WEBHOOK).reconcile(8).ongoing == ["webhook-unreachable"]

    def test_reconcile_without_last_line_ends_the_error_once_it_is_over(self):
        assert failing(QUOTA).reconcile(8).reconcile(4).ongoing == []
        assert Cluster().reconcile(99, error=QUOTA).reconcile(50).ongoing == []

    def test_conflict_does_not_end_the_error(self):
        assert failing(QUOTA).reconcile(9, last=Subject.CONFLICT).reconcile(3).ongoing == ["quota-exceeded"]

    def test_other_error_replaces_the_first(self):
        cluster = failing(QUOTA).reconcile(3, error=WEBHOOK)
        assert (cluster.ongoing, cluster.over) == (["webhook-unreachable"], ["quota-exceeded"])

    def test_errors_of_two_periods_are_added_up(self):
        cluster = failing(QUOTA).reconcile(9, last=Subject.END).reconcile(8, error=QUOTA).reconcile(7, last=Subject.END)
        assert [(reason.count, reason.first_seen) for reason in cluster.reasons] == [(3, ago(200))]

    def test_deleted_object_is_not_held_up(self):
        assert broken().reconcile(20, error=QUOTA).delete("RayCluster", "demo").ongoing == []

    def test_operator_error_is_over_when_it_is_not_repeated(self):
        assert Cluster().log_error(200, "Failed to watch", RBAC).over == ["rbac-denied"]

    def test_klog_error_is_a_failure_of_the_operator(self):
        cluster = Cluster().log_error(9, "x", "y")
        parser = LogParser()
        dated = b'{"level":"info","ts":"%s","msg":"x"}' % ago(9).encode()
        cluster.records += parser.records([dated, b"E0101 11:59:55.000000 1 reflector.go:147] " + RBAC.encode()])
        assert cluster.ongoing == ["rbac-denied"]

    def test_old_error_does_not_explain_a_later_crash(self):
        cluster = Cluster(operator_pod(BACKOFF, ended(20), 5)).log_error(500, "Failed to watch", RBAC)
        assert cluster.ongoing == ["operator-crashes"]


class TestChoice:
    def test_cause_hides_the_symptoms_of_its_object(self):
        cluster = Cluster(
            job("Initializing"),
            make("RayCluster", "demo", owner="RayJob/demo"),
            pod(container(BACKOFF, ended(9, 137, "OOMKilled"), 3)),
            pod(container(running(290)), name="demo-worker-1"),
            event("Pod/demo-worker-1", "Unhealthy", "Readiness probe failed"),
        ).reconcile(200, error=DASHBOARD, key="rayjob/demo")
        assert [(reason.kind, reason.objects) for reason in cluster.reasons] == [
            ("container-oom-killed", ("RayJob team-a/demo",))
        ]

    def test_condition_of_a_killed_head_leaves_no_crash_behind(self):
        status = {"conditions": [condition("HeadPodReady", "False", 60, "CrashLoopBackOff", "back-off 10s")]}
        cluster = Cluster(
            make("RayCluster", "demo", status=status), pod(container(BACKOFF, ended(9, 137, "OOMKilled"), 3))
        )
        assert [reason.kind for reason in cluster.put(make("RayCluster", "demo")).reasons] == ["container-oom-killed"]

    def test_unknown_error_takes_precedence_over_a_wait(self):
        assert Cluster(job("Initializing")).reconcile(99, error="odd", key="rayjob/demo").ongoing == ["other"]

    def test_error_in_log_and_event_is_counted_once(self):
        cluster = broken(event("RayCluster/demo", "FailedToCreateHeadPod", QUOTA, times=7)).reconcile(5, error=QUOTA)
        assert [(reason.object_count, reason.count) for reason in cluster.reasons] == [(1, 7)]

    def test_equal_patterns_are_grouped_and_usual_waits_are_last_by_size(self):
        def stuck(name, make_pod):
            return make("RayCluster", name), make_pod(name=f"{name}-head-1", cluster=name)

        objects = [*stuck("a", lambda **names: pod(container(PULL), **names))]
        for number in range(25):
            message = NO_NODE.replace("3", str(number))
            objects += stuck(
                f"b{number}", lambda message=message, **names: unscheduled_pod("Unschedulable", message, **names)
            )
        objects += stuck(
            "c", lambda **names: unscheduled_pod("Unschedulable", "1 node(s) had untolerated taint", **names)
        )
        cluster = Cluster(*objects)
        assert [(reason.kind, reason.object_count, len(reason.objects)) for reason in cluster.reasons] == [
            ("image-pull-failed", 1, 1),
            ("unschedulable", 25, 20),
            ("unschedulable", 1, 1),
        ]
        assert cluster.track().count_blocked(NOW) == {
            ("RayCluster", "queued"): 26,
            ("RayCluster", "image-pull-failed"): 1,
        }

    def test_operator_comes_before_objects(self):
        cluster = broken(pod(container(PULL)), operator_pod(BACKOFF, ended(9), 3))
        assert cluster.ongoing == ["operator-crashes", "image-pull-failed"]


class TestMemory:
    def test_forgetting_keeps_only_what_is_ongoing(self):
        cluster = broken(pod(container(PULL)), pod(container(BACKOFF, ended(20), 4), name="demo-worker-1"))
        tracker = cluster.delete("Pod", "demo-worker-1").reconcile(2000, error=QUOTA).track()
        tracker.forget_before(NOW)
        assert [reason.kind for reason in tracker.list_reasons(NOW - 10, NOW)] == ["image-pull-failed"]

    def test_long_message_keeps_its_beginning_and_end(self):
        (statement,) = decode(pod(container(waiting("ErrImagePull", f"begin{'x' * 50_000}end")))).statements
        assert statement.message.startswith("begin")
        assert statement.message.endswith("end")
        assert len(statement.message) < MAX_MESSAGE_CHARACTERS + 20

    def test_repeated_event_replaces_its_earlier_occurrence(self):
        announced = []
        events = WarningEvents(lambda _time, kind, key: announced.append((kind, key)))
        for times in (1, 2, 2):
            found = decode(event(HEAD, "Unhealthy", "probe failed", times=times))
            events.event(NOW, WatchEvent(EventType.MODIFIED, None, found))
        assert [statement.count for statement in events.get_statements(decode(pod()))] == [2]
        assert announced.count(("Pod", "team-a/demo-head-x7k2p")) == 2
