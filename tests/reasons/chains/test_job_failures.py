"""Each reason and message with which KubeRay fails a RayJob, in each form in which a user may bring it.

The table has every assignment to Status.Reason in ray-project/kuberay 1.8.0,
ray-operator/controllers/ray/rayjob_controller.go, with the status.jobStatus that can stand beside it.
"""

import json
import re
import subprocess
from typing import NamedTuple

import pytest
import yaml

from advisor.cli.manual import find_user_pages
from advisor.cli.manual_search import search_manual
from advisor.knowledge.deadlines import find_passed_deadline
from advisor.report.summary.job_risk_wording import LIST_FAILED_JOBS
from fakes.kubernetes.objects import ago
from tests.reasons.chains.objects import job
from tests.sources.pastes.pasting import read
from tests.support import run

GRACE_PERIOD = "JobDeploymentStatusTransitionGracePeriodExceeded"
START = "2026-01-01 11:49:10 +0000 UTC"
BLAME = re.compile(r"failed (?:with)?in Ray|Ray reports FAILED|correct the program")


class Failure(NamedTuple):
    reason: str
    message: str
    job_status: str
    cause: str  # a regular expression for the words that name it
    state: str = "Failed"

    @property
    def is_rays_word(self):
        return self.reason == "AppFailed" and self.job_status == "FAILED"


FAILURES = {
    "program": Failure(
        "AppFailed",
        "Job entrypoint command failed with exit code 1, last available logs (truncated to 20,000 chars):",
        "FAILED",
        BLAME.pattern,
    ),
    "head not found": Failure("AppFailed", "Ray head pod not found.", "RUNNING", "head Pod was lost"),
    "job lost after the submitter": Failure(
        "AppFailed",
        "Submitter completed but Ray job not found in RayCluster.",
        "RUNNING",
        "head was probably restarted",
    ),
    "job lost in HTTPMode": Failure(
        "AppFailed",
        "The Ray job was previously submitted but no longer exists in the RayCluster, possibly because the head Pod "
        "was recreated.",
        "RUNNING",
        "head Pod was lost",
    ),
    "submitter": Failure(
        "SubmissionFailed",
        "Job submission has failed. Reason: BackoffLimitExceeded. Message: Job has reached the specified backoff limit",
        "",
        "submitter failed",
    ),
    "sidecar": Failure(
        "SubmissionFailed",
        "Ray head pod container ray-job-submitter terminated with exit code 1: Error",
        "RUNNING",
        "submitter in the head Pod failed",
    ),
    "restarts of the sidecar": Failure(
        "SubmissionFailed",
        "Ray head pod submitter container ray-job-submitter terminated after exceeding the maximum restart count",
        "",
        "submitter in the head Pod failed",
    ),
    "active deadline": Failure(
        "DeadlineExceeded",
        f"The RayJob has passed the activeDeadlineSeconds. StartTime: {START}. ActiveDeadlineSeconds: 600",
        "RUNNING",
        "passed its deadline",
    ),
    "deadline before running": Failure(
        "PreRunningDeadlineExceeded",
        f"The RayJob has passed the preRunningDeadlineSeconds. StartTime: {START}. PreRunningDeadlineSeconds: 600",
        "",
        "passed its deadline",
    ),
    "no result after the submitter": Failure(
        GRACE_PERIOD,
        "The RayJob submitter finished at 2026-01-01 11:58:38 but the ray job did not reach terminal state within 30s",
        "FAILED",
        "may have succeeded",
    ),
    "no end of the submitter": Failure(
        GRACE_PERIOD,
        "JobDeploymentStatus does not transition to Complete or Failed within the grace period after JobStatus "
        "reaches a terminal state.",
        "FAILED",
        "did not end together",
    ),
    "status checks": Failure(
        "JobStatusCheckTimeoutExceeded",
        "Job status checks have been failing since 2026-01-01 11:54:08; exceeded timeout of 300s",
        "RUNNING",
        "could not read the job's status",
    ),
    "validation": Failure(
        "ValidationFailed",
        "The RayJob spec is invalid: a RayJob with shutdownAfterJobFinishes set to false is not allowed to be "
        "suspended",
        "",
        "spec|refuses",
        state="ValidationFailed",
    ),
}
REASONS = sorted({failure.reason for failure in FAILURES.values()})
each_failure = pytest.mark.parametrize("failure", FAILURES.values(), ids=FAILURES)


def make_job(failure):
    status = {"reason": failure.reason, "message": failure.message, "startTime": ago(650), "endTime": ago(50)}
    return job(failure.state, failure.job_status, status=status, age=650)


def format_row(failure):
    columns = f"{'NAME':8}{'JOB STATUS':13}{'DEPLOYMENT STATUS':20}{'START TIME':23}{'END TIME':23}AGE"
    return f"{columns}\n{'train':8}{failure.job_status:13}{failure.state:20}{ago(650):23}{ago(50):23}10m\n"


def format_yaml(failure):
    return yaml.safe_dump(make_job(failure))


def format_description(failure):
    fields = {
        "End Time": ago(50),
        "Job Deployment Status": failure.state,
        "Job Status": failure.job_status,
        "Message": failure.message,
        "Reason": failure.reason,
        "Start Time": ago(650),
    }
    status = "".join(f"  {f'{name}:':24}{value}\n" for name, value in fields.items() if value)
    return (
        f"Name:         train\nNamespace:    team-a\nAPI Version:  ray.io/v1\nKind:         RayJob\nStatus:\n{status}"
    )


def format_message(failure):
    return f"{failure.message}\n"


def format_row_and_description(failure):
    return f"{format_row(failure)}\n{format_description(failure)}"


def answer(text):
    """Return all that a paste's report says, and the lines that it quotes."""
    pasted = read(text)
    words = [note.message for note in pasted.notes]
    words += [part for reason in pasted.reasons for part in (reason.summary, reason.fix, reason.message)]
    if not pasted.reasons:
        words += [pasted.all_clear, pasted.remedy]
    return "\n".join(words), [reason.message for reason in pasted.reasons]


def assert_nothing_is_invented(said, quotes, given):
    assert not {reason for reason in REASONS if re.search(rf"\b{reason}\b", said) and reason not in given}
    for quote in quotes:
        assert set(re.findall(r"\w+", quote)) <= set(re.findall(r"\w+", given))


@each_failure
@pytest.mark.parametrize("form", [format_yaml, format_description, format_message, format_row_and_description])
def test_paste_with_the_message_gets_its_cause(failure, form):
    text = form(failure)
    said, quotes = answer(text)
    assert re.search(failure.cause, said)
    assert bool(BLAME.search(said)) == failure.is_rays_word
    assert "does not say why" not in said
    assert_nothing_is_invented(said, quotes, " ".join(text.split()))


@each_failure
def test_row_gets_no_cause_but_the_command_that_shows_it(failure):
    text = format_row(failure)
    said, quotes = answer(text)
    assert not BLAME.search(said)
    assert_nothing_is_invented(said, quotes, text)
    commands = [reason.next_step for reason in read(text).reasons]
    assert "kubectl describe rayjob train" in "\n".join((said, *commands))


@each_failure
def test_why_gets_the_cause(namespace, failure):
    cause = namespace.explain(make_job(failure)).cause
    said = f"{cause.summary}\n{cause.fix}\n{cause.message}"
    assert re.search(failure.cause, cause.summary)
    assert bool(BLAME.search(said)) == failure.is_rays_word
    assert_nothing_is_invented(said, [cause.message], f"{failure.reason} {failure.message}")


@pytest.mark.parametrize("reason", REASONS)
@pytest.mark.long_except(GRACE_PERIOD)
def test_explain_and_the_manuals_search_find_the_reason(reason, capsys):
    assert run("explain", reason) == 0
    assert reason in capsys.readouterr().out
    assert reason in search_manual(reason, find_user_pages())


def test_printed_filter_lists_exactly_the_failures_at_a_deadline_that_is_counted():
    _, _, command = LIST_FAILED_JOBS.partition(" | ")
    messages = [failure.message for failure in FAILURES.values()]
    listed = subprocess.run(
        ["sh", "-c", command], input="\n".join(messages), capture_output=True, text=True, check=True
    )
    assert listed.stdout.splitlines() == list(filter(find_passed_deadline, messages))


@pytest.mark.parametrize("state", ["Running", "Complete"])
def test_failed_beside_another_state_is_rays_word(state):
    said, _ = answer(format_row(FAILURES["program"]._replace(state=state)))
    assert BLAME.search(said)
    assert "AppFailed" not in said


@pytest.mark.parametrize("form", [format_row, format_yaml, format_description])
def test_failed_beside_a_retry_is_not_taken_for_rays_word(form):
    said, _ = answer(form(FAILURES["no result after the submitter"]._replace(state="Retrying")))
    assert not BLAME.search(said)


def test_rays_word_about_one_job_does_not_explain_the_rows_of_others():
    running = format_row(FAILURES["program"]._replace(state="Running")).replace("train", "embed")
    pasted = read(running + format_row(FAILURES["no result after the submitter"]))
    assert "train" in pasted.all_clear
    assert not BLAME.search(pasted.all_clear)


@pytest.mark.parametrize("command", ["", f"$ {LIST_FAILED_JOBS}\n"], ids=["alone", "with its command"])
@pytest.mark.parametrize("end_time", ["", "2026-01-01T11:59:10Z   "], ids=["of a report", "of the manual"])
@pytest.mark.parametrize("name", ["no result after the submitter", "active deadline"])
def test_printed_list_of_failed_jobs_can_be_pasted(name, end_time, command):
    failure = FAILURES[name]
    text = f"{command}team-a   train   {end_time}{failure.message}\n"
    said, quotes = answer(text)
    assert re.search(f"team-a/train has failed: .*{failure.cause}", said)
    assert quotes == [failure.message]


@pytest.mark.parametrize(
    ("row", "command"),
    [
        (f"team-a   7b-tune   FAILED   Failed   {ago(650)}   {ago(50)}   10m", "rayjob 7b-tune --namespace team-a"),
        ("train   ValidationFailed   10m", "rayjob train"),
        ("team-a   train   ValidationFailed   10m", "rayjob train --namespace team-a"),
    ],
)
def test_row_without_its_header_names_its_job(row, command):
    pasted = read(f"{row}\n")
    assert f"kubectl describe {command}" in " ".join((pasted.remedy, *(reason.next_step for reason in pasted.reasons)))


def test_sentence_with_a_duration_is_no_row_of_a_job_without_a_status():
    pasted = read(f"$ kubectl get rayjobs\n{format_row(FAILURES['program'])}\nit failed after 10m or so\n")
    assert not pasted.reasons


@pytest.mark.parametrize(("reason", "job_status"), [("AppFailed", "RUNNING"), ("AppFailed", ""), ("", "FAILED")])
def test_status_without_its_message_blames_no_program(reason, job_status):
    said, _ = answer(format_description(Failure(reason, "", job_status, cause="")))
    assert not BLAME.search(said)
    assert "kubectl describe rayjob train" in said


def test_json_with_an_escaped_emoji_is_read_to_its_end():
    failure = FAILURES["job lost after the submitter"]
    manifest = make_job(failure)
    manifest["metadata"]["annotations"] = {"note": "\N{ROCKET}"}
    said, _ = answer(json.dumps(manifest, indent=4, sort_keys=True))
    assert re.search(f"team-a/train has failed: .*{failure.cause}", said)
