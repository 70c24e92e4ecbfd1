"""What the first analysis of a healthy operator says about the jobs that KubeRay has failed before it."""

from datetime import UTC, datetime

import pytest

from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.pipeline import Past, follow_operator, make_report
from advisor.cli import main
from advisor.model.finding import Severity
from advisor.report.summary import make_summary
from advisor.report.summary.entries import make_entries
from advisor.service.state.notices import NotifyRules, decide_notices
from advisor.signals.samples.series_names import QUEUE_WAIT_BUCKETS
from fakes.reports import UNSIMULATED
from tests.analysis.edited_recordings import AFTER, copy_recording, edit_jobs, edit_metrics, load
from tests.report.summary.built_reports import read_entries

pytestmark = pytest.mark.untraced

NOW = 1798913877.0
HOUR = 3600.0
LABELS = 'controller="rayjob",instance="kuberay-operator-5db74b7764-zj5nv",name="rayjob"'


def record_failures(tmp_path, *, age_seconds=300.0, after_submitter_seconds=33.0, further=(), **stated):
    """Return a recording in which only the five RayJobs of team-b have failed, all in the same way."""
    failed_at = NOW - age_seconds
    clock = f"{datetime.fromtimestamp(failed_at - after_submitter_seconds, UTC):%Y-%m-%d %H:%M:%S}"
    failure = {
        "source": "status",
        "reason": "JobDeploymentStatusTransitionGracePeriodExceeded",
        "message": f"The RayJob submitter finished at {clock} but the ray job did not reach terminal state within 30s",
        "since": failed_at,
        "at": failed_at,
    }

    def edit(job):
        job["statements"] = []
        if job["state"] == "Failed" and job["namespace"] == "team-b":
            job["statements"] = [failure | stated, *further]

    folder = copy_recording(AFTER, tmp_path)
    edit_jobs(folder, edit)
    return folder


def add_long_waits(folder, count):
    counts = {"10": 5000, "+Inf": 5000 + count}
    samples = "".join(f'{QUEUE_WAIT_BUCKETS}{{{LABELS},le="{bound}"}} {counts[bound]} {NOW}\n' for bound in counts)
    edit_metrics(folder, lambda text: text.replace("# EOF", f"{samples}# EOF"))


def read(folder):
    """Return the summary of a recording's report, and the text of each of its entries."""
    report = make_report(load(folder), UNSIMULATED)
    entries = {label: " ".join(lines) for label, lines in read_entries(make_entries(report)).items()}
    return make_summary(report), entries


def test_failures_of_a_late_operator_lead_as_a_past_problem(tmp_path):
    summary, entries = read(record_failures(tmp_path, after_submitter_seconds=240.0))
    assert (summary.label, summary.state) == ("WAS CRITICAL", "over")
    assert "KubeRay failed 5 RayJobs" in summary.headline
    assert "probably too late" in summary.headline
    assert "RayJob team-b/etl-10" in entries["Failed"]
    assert "etl-10" in summary.command
    assert "Earlier" not in entries


def test_failures_that_a_punctual_operator_causes_too_blame_nobody(tmp_path):
    folder = record_failures(tmp_path)
    add_long_waits(folder, 225)
    summary, entries = read(folder)
    assert summary.label == "OK"
    assert "KubeRay failed 5 RayJobs" in summary.headline
    assert "either the operator" in entries["Failed"]
    assert "over 10 s for a worker 225 times" in entries["Failed"]
    assert "these jobs" not in entries["Prepare"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("age_seconds", "long_wait_count", "would_have_helped"),
    [
        pytest.param(300.0, 225, True, id="jobs waited for a worker"),
        pytest.param(300.0, 0, False, id="no job waited"),
        pytest.param(5 * HOUR, 225, False, id="the operator has restarted since"),
    ],
)
def test_failures_are_a_reason_to_prepare_only_if_workers_would_have_helped(
    tmp_path, age_seconds, long_wait_count, would_have_helped
):
    folder = record_failures(tmp_path, age_seconds=age_seconds, after_submitter_seconds=240.0)
    add_long_waits(folder, long_wait_count)
    _, entries = read(folder)
    assert ("these jobs" in entries["Prepare"]) is would_have_helped


@pytest.mark.long
@pytest.mark.parametrize(("hours", "is_shown"), [(23, True), (25, False)])
def test_failures_are_shown_for_a_day(tmp_path, hours, is_shown):
    summary, entries = read(record_failures(tmp_path, age_seconds=hours * HOUR, after_submitter_seconds=240.0))
    assert ("Failed" in entries, summary.label != "OK") == (is_shown, is_shown)


@pytest.mark.long
@pytest.mark.parametrize(
    "ending",
    [
        pytest.param({"reason": "AppFailed", "message": "Job entrypoint command failed"}, id="exit code"),
        pytest.param({"reason": "SubmissionFailed", "message": "Job submission has failed."}, id="submitter"),
        pytest.param(
            {"reason": "DeadlineExceeded", "message": "The RayJob has passed the activeDeadlineSeconds."}, id="too long"
        ),
        pytest.param(
            {"further": [{"source": "ray", "reason": "JobResult", "message": "Job 'etl' failed"}]}, id="Ray's result"
        ),
    ],
)
def test_job_that_failed_by_its_own_fault_is_no_news(tmp_path, ending):
    folder = record_failures(tmp_path, after_submitter_seconds=240.0, **ending)
    add_long_waits(folder, 225)
    summary, entries = read(folder)
    assert summary.label == "OK"
    assert "failed" not in summary.headline
    assert "Failed" not in entries


@pytest.mark.long
def test_earlier_failures_change_no_exit_code_and_send_no_notice(tmp_path, capsys):
    folder = record_failures(tmp_path, after_submitter_seconds=240.0)
    with pytest.raises(SystemExit) as exit_request:
        main(["analyze", "--recording", str(folder), "--fail-on", "warning"])
    assert exit_request.value.code == 0
    assert capsys.readouterr().out.startswith("WAS CRITICAL")
    rules = NotifyRules(severities=tuple(Severity))
    assert decide_notices({}, "kuberay", NOW, make_report(load(folder), UNSIMULATED), rules) == ({}, ())


@pytest.mark.long
def test_service_lists_earlier_failures_but_does_not_lead_with_them(tmp_path):
    loaded = load(record_failures(tmp_path, after_submitter_seconds=240.0))
    report, _ = follow_operator(loaded, UNSIMULATED, Past(whole=loaded, standing=None, changes=ChangeHistory()))
    assert make_summary(report).label == "OK"
    assert "Failed" in read_entries(make_entries(report))
