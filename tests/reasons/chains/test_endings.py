"""RayJobs that KubeRay has failed at a deadline: whose failure it is, in `why`, pasted objects and logs."""

import json
from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fakes.kubernetes.objects import NOW, Cluster, ago, container, ended, pod, running
from tests.reasons.chains.objects import cluster, job, submitter
from tests.reasons.chains.pod_logs import HEAD, write_log
from tests.sources.pastes.pasting import read

END_AGE = 4000
"""Seconds since the submitter has ended."""
SUCCEEDED = "2026-01-01 02:53:20,120\tSUCC cli.py:65 -- Job 'train-q4w8z' succeeded"
FAILED = "2026-01-01 02:53:20,120\tERR cli.py:73 -- Job 'train-q4w8z' failed"
STOPPED = "2026-01-01 02:53:20,120\tWARN cli.py:69 -- Job 'train-q4w8z' was stopped"
RUNNING = "2026-01-01 02:53:20,120\tINFO cli.py:90 -- Status for job 'train-q4w8z': RUNNING"
LIGHT_WEIGHT = {"submitterPodTemplate": {"spec": {"containers": [{"command": ["/submitter"]}]}}}


def format_clock(age, zone_hours=0):
    return f"{datetime.fromtimestamp(NOW - age + 3600 * zone_hours, UTC):%Y-%m-%d %H:%M:%S}"


def timed_out_job(*, after_seconds, zone_hours=0, spec=None, **status):
    clock = format_clock(END_AGE, zone_hours)
    status |= {
        "reason": "JobDeploymentStatusTransitionGracePeriodExceeded",
        "message": f"The RayJob submitter finished at {clock} but the ray job did not reach terminal state within 30s",
        "endTime": ago(END_AGE - after_seconds),
    }
    return job("Failed", "FAILED", status=status, spec=spec, age=5000)


def expired_job(*, deadline_age, overdue_seconds, ray="RUNNING", spec=None):
    start = f"{format_clock(deadline_age + 600, zone_hours=9)} +0900 JST"
    status = {
        "reason": "DeadlineExceeded",
        "message": f"The RayJob has passed the activeDeadlineSeconds. StartTime: {start}. ActiveDeadlineSeconds: 600",
        "endTime": ago(deadline_age - overdue_seconds),
    }
    return job("Failed", ray, status=status, spec=spec, age=5000)


def ended_submitter(exit_code=0):
    body = submitter(ended(END_AGE, exit_code), "Failed" if exit_code else "Succeeded", age=4500)
    return body | {"spec": {"containers": [{"name": "ray-job-submitter"}]}}


def paste(*objects, log=""):
    return read(*map(json.dumps, objects), *filter(None, [log])).reasons[0]


def log_line(message, *, after_seconds, reconcile="last", level="info", **fields):
    entry = {"level": level, "ts": ago(END_AGE - after_seconds), "logger": "controllers.RayJob", "msg": message}
    entry |= {"RayJob": {"name": "train", "namespace": "team-a"}, "reconcileID": reconcile, **fields}
    return json.dumps(entry, separators=(",", ":")) + "\n"


def timeout_line(after_seconds, finished=None):
    message = "The RayJob has passed the submitterFinishedTimeoutSeconds. Transition the status to terminal."
    return log_line(message, after_seconds=after_seconds, SubmitterFinishedTime=finished or ago(END_AGE))


@pytest.mark.parametrize(
    ("result", "after_seconds", "link", "owner", "words"),
    [
        (SUCCEEDED, 240, "operator", "platform", "succeeded in Ray"),
        (SUCCEEDED, 33, "operator", "platform", "succeeded in Ray"),
        (STOPPED, 240, "operator", "platform", "was stopped"),
        (FAILED, 240, "job", "workload", "failed in Ray"),
        (RUNNING, 33, "submitter", "workload", "still ran"),
        (RUNNING, 240, "submitter", "workload", "still ran"),
        (f"{SUCCEEDED}\n{RUNNING}", 33, "submitter", "workload", "still ran"),
        ("", 46, "operator", "platform", "may have succeeded"),
        ("", 45, "submitter", "workload", "either"),
    ],
)
def test_rays_result_and_the_time_decide_whose_failure_it_is(namespace, result, after_seconds, link, owner, words):
    write_log(namespace, "train-abcde", (END_AGE, f"the user's output\n{result}"))
    chain = namespace.explain(timed_out_job(after_seconds=after_seconds), ended_submitter())
    assert ([link.kind for link in chain.links], chain.cause.owner) == ([link], owner)
    assert words in chain.cause.summary
    assert "logs job/train" in chain.cause.next_step
    assert "user's output" not in repr(chain)


def test_sidecars_result_is_read_from_the_head(namespace):
    write_log(namespace, HEAD, (END_AGE, SUCCEEDED))
    head = pod(container(running(4500)), container(ended(END_AGE, 0, "Completed"), name="ray-job-submitter"))
    failed = timed_out_job(after_seconds=240, spec={"submissionMode": "SidecarMode"})
    cause = namespace.explain(failed, cluster("ready", owner="RayJob/train"), head).cause
    assert "succeeded in Ray" in cause.summary
    assert "--container ray-job-submitter" in cause.next_step


def test_forbidden_log_leaves_the_result_open(namespace):
    report = namespace.put(timed_out_job(after_seconds=240), ended_submitter()).forbid("log").read("rayjob/train")
    assert "may have succeeded" in report.chains[0].cause.summary
    assert "pods/log" in report.notes[0].message


def test_failed_submitter_is_not_charged_to_a_late_operator(namespace):
    cause = namespace.explain(timed_out_job(after_seconds=240), ended_submitter(exit_code=1)).cause
    assert (cause.link, cause.owner) == ("submitter", "workload")


@given(zone_hours=st.sampled_from([-8, -3.5, 0, 1, 5.5, 5.75, 14]), after_seconds=st.integers(30, 900))
def test_operators_time_zone_does_not_change_whether_it_was_late(zone_hours, after_seconds):
    failed = timed_out_job(after_seconds=after_seconds, zone_hours=zone_hours)
    (reason,) = Cluster(failed).track().list_reasons(0.0, NOW)
    assert (reason.owner == "platform") == (after_seconds > 45)


def test_delay_of_an_hour_is_told_from_a_time_zone_only_by_the_submitters_pod():
    failed = timed_out_job(after_seconds=3633)
    assert (paste(failed).owner, paste(failed, ended_submitter()).owner) == ("workload", "platform")


def test_pasted_result_counts_only_for_its_own_job():
    failed = timed_out_job(after_seconds=240)
    assert "succeeded in Ray" in paste(failed, log=SUCCEEDED).summary
    assert "may have succeeded" in paste(failed, log=SUCCEEDED.replace("train", "other")).summary


def test_failing_dashboard_is_named_instead_of_a_late_operator():
    reason = paste(timed_out_job(after_seconds=33, jobStatusCheckFailureStartTime=ago(END_AGE)))
    assert "dashboard" in reason.summary
    assert "overloaded" not in reason.fix


@pytest.mark.parametrize(
    ("deadline_age", "overdue_seconds", "result", "owner", "words"),
    [
        (END_AGE - 20, 200, SUCCEEDED, "platform", "succeeded in Ray"),
        (END_AGE - 20, 200, "", "platform", "may have succeeded"),
        (END_AGE - 300, 2, "", "workload", "either"),
        (END_AGE - 300, 2, RUNNING, "workload", "passed its deadline"),
        (END_AGE + 20, 200, SUCCEEDED, "workload", "passed its deadline"),
    ],
)
def test_active_deadline_is_the_operators_only_after_the_jobs_end(
    namespace, deadline_age, overdue_seconds, result, owner, words
):
    write_log(namespace, "train-abcde", (END_AGE, result))
    expired = expired_job(deadline_age=deadline_age, overdue_seconds=overdue_seconds)
    cause = namespace.explain(expired, ended_submitter()).cause
    assert cause.owner == owner
    assert words in cause.summary


@pytest.mark.parametrize(
    ("overdue_seconds", "ray", "pods", "is_open"),
    [
        (200, "RUNNING", [], True),
        (2, "RUNNING", [], False),
        (200, "", [], False),
        (200, "RUNNING", [submitter(running(4500))], False),
    ],
)
def test_job_may_have_met_its_active_deadline_if_nobody_looked_then(overdue_seconds, ray, pods, is_open):
    reason = paste(expired_job(deadline_age=END_AGE, overdue_seconds=overdue_seconds, ray=ray), *pods)
    assert ("may have succeeded" in reason.summary) == is_open


def test_light_weight_submitters_word_is_not_taken_for_rays(namespace):
    write_log(namespace, "train-abcde", (END_AGE, "SUCC -- Job 'train-q4w8z' succeeded"))
    cause = namespace.explain(timed_out_job(after_seconds=240, spec=LIGHT_WEIGHT), ended_submitter()).cause
    assert "may have succeeded" in cause.summary
    assert "node-type=head" in cause.next_step


@pytest.mark.parametrize("after_seconds", [33, 240])
@pytest.mark.parametrize(
    ("spec", "words"),
    [
        pytest.param({"entrypoint": "python main.py"}, "if its Pod still exists", id="default"),
        pytest.param({"submitterPodTemplate": {"spec": {"containers": [{}]}}}, "if its Pod still exists", id="image"),
        pytest.param({"submissionMode": "SidecarMode"}, "if the head Pod still exists", id="sidecar"),
        pytest.param(LIGHT_WEIGHT, "ray job list", id="own command"),
        pytest.param(None, "light-weight submitter", id="no spec"),
    ],
)
def test_result_is_promised_only_where_it_can_be(spec, words, after_seconds):
    fix = paste(timed_out_job(after_seconds=after_seconds, spec=spec)).fix
    assert words in fix
    assert ("submitter's log" in fix) == (spec is not LIGHT_WEIGHT)


def test_job_without_a_submitter_is_not_sent_to_a_submitters_log():
    reason = paste(expired_job(deadline_age=END_AGE, overdue_seconds=200, spec={"submissionMode": "HTTPMode"}))
    assert "submitter" not in reason.fix
    assert "node-type=head" in reason.next_step


@pytest.mark.parametrize(
    ("line", "owner"),
    [
        (timeout_line(240), "platform"),
        (timeout_line(240, NOW - END_AGE), "platform"),
        (timeout_line(240, f"{format_clock(END_AGE, 9)} +0900 JST"), "platform"),
        (timeout_line(33), "workload"),
        (timeout_line(240, "soon"), "workload"),
    ],
    ids=["late", "epoch", "printed by Go", "punctual", "no time"],
)
def test_logged_timeout_is_the_operators_if_it_was_logged_late(line, owner):
    (reason,) = read(line).reasons
    assert reason.owner == owner
    assert "may have succeeded" in reason.summary


@pytest.mark.parametrize("has_recovered", [False, True])
def test_back_off_after_a_dashboards_error_is_no_lateness(has_recovered):
    error = 'Get "http://demo-head-svc:8265/api/jobs/train-q4w8z": connection refused'
    log = log_line("Failed to get job info", after_seconds=-9, reconcile="first", level="error", error=error)
    if has_recovered:
        log += log_line("RayJob", after_seconds=-6, reconcile="second")
    reason = read(log + timeout_line(240)).reasons[0]
    assert ("dashboard" in reason.summary, "too late" in reason.summary) == (not has_recovered, has_recovered)


def test_overwritten_success_in_the_log_is_certain():
    statuses = {"old JobStatus": "SUCCEEDED", "new JobStatus": "FAILED", "old JobDeploymentStatus": "Running"}
    log = timeout_line(240) + log_line("updateRayJobStatus", after_seconds=240, **statuses)
    log += "".join(log_line("RayJob", after_seconds=241, reconcile=later) for later in "ab")
    (reason,) = read(log).reasons
    assert "succeeded in Ray" in reason.summary
    assert reason.count == 1
