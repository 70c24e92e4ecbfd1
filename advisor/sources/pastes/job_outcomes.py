"""What a paste shows about the end of a job, where no statement in it is a reason."""

import shlex
from collections.abc import Sequence
from typing import Final, NamedTuple

from advisor.knowledge.ray_errors import PROGRAM_EXIT
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId, Statement, StatementSource
from advisor.reasons.components.rayjob import FAILED_IN_RAY_REASONS, SUBMITTER_TIMEOUT
from advisor.sources.logs.ray.job_results import ends_before_job
from advisor.sources.logs.ray.log_lines import parse_lines
from advisor.sources.logs.ray.pasted_logs import MAX_LINES


class JobOutcome(NamedTuple):
    """The verdict on a paste, and what to do; each is "" if no job's end calls for words of its own."""

    verdict: str = ""
    remedy: str = ""


_FAILED_IN_RAY: Final = JobOutcome("A job was submitted, and failed within Ray; its output says why")
_LOG_ENDS_EARLY: Final = JobOutcome(
    "The log ends before the job does; if it is a submitter's, its stream of the job's log has probably broken",
    f"see the job's result with `ray job list` in its head Pod, since KubeRay 1.5 and later fail the RayJob "
    f"{SUBMITTER_TIMEOUT}; then look for what ended the stream, such as a proxy's timeout",
)


def find_job_outcome(changes: Sequence[ObjectChange], lines: Sequence[tuple[str, ObjectId]]) -> JobOutcome:
    """Return what the pasted objects, or else the other lines, show about a job's end."""
    reasons = {stated.reason for change in changes for stated in change.statements}
    jobs = list_unexplained_failures(changes)
    # Ray's word about one job says nothing about the others, but a loose line may be about the only one.
    is_in_status = not jobs and not reasons.isdisjoint(FAILED_IN_RAY_REASONS)
    is_in_line = len(jobs) <= 1 and states_program_exit(lines)
    if is_in_status or is_in_line:
        return _FAILED_IN_RAY
    if ends_before_job(parse_lines([line for line, _ in lines[-MAX_LINES:]])):
        return _LOG_ENDS_EARLY
    if jobs:
        return _ask_for_status(jobs)
    return JobOutcome()


def states_program_exit(lines: Sequence[tuple[str, ObjectId]]) -> bool:
    """Whether a line has Ray's message for a job whose program has exited with an error."""
    return any(PROGRAM_EXIT.search(line) for line, _ in lines[-MAX_LINES:])


def list_unexplained_failures(changes: Sequence[ObjectChange]) -> list[ObjectChange]:
    """Return the failed RayJobs whose reason was not pasted, as in a row of `kubectl get` or a part of a status."""
    failed = (change for change in changes if change.kind == "RayJob" and change.state == "Failed")
    return [job for job in failed if not any(_explains_failure(stated, job) for stated in job.statements)]


def _explains_failure(stated: Statement, job: ObjectChange) -> bool:
    """Without a message, AppFailed is Ray's word only beside Ray's FAILED: KubeRay writes it for a lost head too."""
    if stated.source is not StatementSource.STATUS:
        return False
    if stated.reason == "AppFailed" and not stated.message:
        return bool(job.details and job.details.work_state == "FAILED")
    return bool(stated.message) or stated.reason != job.state


def _ask_for_status(jobs: Sequence[ObjectChange]) -> JobOutcome:
    first = jobs[0]
    command = ["kubectl", "describe", "rayjob", first.name]
    if first.namespace:
        command += ["--namespace", first.namespace]
    who = f"RayJob {first.name} has failed" if len(jobs) == 1 else f"{len(jobs):,} RayJobs have failed"
    remedy = (
        f"give the output of `{shlex.join(command)}`, which has the reason; KubeRay 1.5 and later also mark a "
        "successful job as failed if they read its result too late"
    )
    return JobOutcome(f"{who}, and the input does not say why", remedy)
