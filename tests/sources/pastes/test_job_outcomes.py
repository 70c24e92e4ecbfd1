"""Pastes about a job that state no reason, or whose words suggest a wrong one."""

import pytest

from tests.sources.pastes.pasting import EXAMPLES, read

PREFIX = "2026-10-01 11:49:21,120\tINFO cli.py:91 -- "
RUNNING = f"{PREFIX}Status for job 'embed-q4w8z': RUNNING\n{PREFIX}Status message: Job is currently running.\n"
RUNNING_ROW = "NAME      JOB STATUS   DEPLOYMENT STATUS   AGE\nnightly   RUNNING      Running             2d11h\n"
TOKEN_HINT = "Note: RAY_AUTH_MODE is currently 'disabled' (not 'token')."


@pytest.mark.parametrize(
    ("later_lines", "is_suspected"),
    [
        ("", True),
        ("Why has this failed?\n", True),
        (f"{PREFIX}Job 'embed-q4w8z' succeeded\n", False),
        (f"{PREFIX}Tailing logs until the job exits\n", False),
    ],
)
def test_log_that_ends_while_its_job_runs_suggests_a_broken_stream(later_lines, is_suspected):
    pasted = read(f"shard 412 of 900 written\n{RUNNING}{later_lines}")
    assert ("stream" in pasted.all_clear, pasted.reasons) == (is_suspected, ())


def test_failed_row_is_named_beside_the_reason_of_another_object():
    pasted = read(EXAMPLES["failed row"].text, EXAMPLES["evicted worker"].text)
    assert any("does not say why: train" in note.message for note in pasted.notes)


@pytest.mark.parametrize(
    ("error", "words"),
    [
        ("WrongClusterID: Perhaps the client is accessing GCS after it has restarted.", "has restarted"),
        ("InvalidAuthToken: Authentication token is missing or incorrect", "token authentication"),
    ],
)
def test_authentication_error_is_about_tokens_unless_the_head_has_restarted(error, words):
    (reason,) = read(f"ray.exceptions.AuthenticationError: RPC error: {error} {TOKEN_HINT}\n").reasons
    assert words in reason.summary


def test_stated_version_alone_does_not_turn_a_paste_into_a_question_about_speed(analyse):
    with_version, without = analyse(RUNNING_ROW, "--version", "1.3.2"), analyse(RUNNING_ROW)
    assert with_version["findings"] == without["findings"]
    assert not with_version.get("candidates")
