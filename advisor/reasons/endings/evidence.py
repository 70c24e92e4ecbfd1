"""What a RayJob, its submitter and Ray show about a job that KubeRay has failed at a deadline.

KubeRay writes the same message whether the operator looked too late, or the submitter ended while the job still ran.
Two things tell these apart: how long after the deadline the RayJob was failed, and Ray's result at the end of the
submitter's log. The submitter's exit code does not, since `ray job logs --follow` returns 0 for any result.
"""

import enum
import re
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import Final, NamedTuple

from msgspec import structs

from advisor.delay.steps.owed import get_details
from advisor.knowledge.deadlines import (
    MAX_PUNCTUAL_SECONDS,
    SUBMITTER_CONTAINER,
    SUBMITTER_DEADLINE,
    SUBMITTER_TIMEOUT_SECONDS,
    JobDeadline,
    find_passed_deadline,
)
from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import Statement, StatementSource

_MAX_POLL_SECONDS: Final = MAX_PUNCTUAL_SECONDS - SUBMITTER_TIMEOUT_SECONDS
"""A punctual operator looks at a running RayJob at least this often."""
RESULT_LINE: Final = re.compile(
    r"Job '(?P<ended>[^']+)' (?P<verb>succeeded|failed|was stopped)$"
    r"|Status for job '(?P<unended>[^']+)': (?:JobStatus\.)?(?:RUNNING|PENDING)$"
)
"""ray-project/ray, python/ray/dashboard/modules/job/cli.py, `_log_job_status`."""
_CLOCK: Final = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d"
_ACTIVE_TIME: Final = re.compile(rf"StartTime: ({_CLOCK})\S* ([+-]\d{{4}}) .*ActiveDeadlineSeconds: (\d{{1,10}})")
_ZONE_HOURS: Final = (*range(-12, 15), -9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75)
"""The offsets from UTC that are in use."""


class JobResult(enum.Enum):
    """What Ray last said about a job; the names are those of Ray's statuses."""

    SUCCEEDED = enum.auto()
    FAILED = enum.auto()
    STOPPED = enum.auto()
    RUNNING = enum.auto()


FINAL_RESULTS: Final = {result.name: result for result in JobResult if result is not JobResult.RUNNING}
"""By status.jobStatus. A stored RUNNING says nothing, since it is as old as the operator's last look."""
_RESULT_BY_VERB: Final = {
    "succeeded": JobResult.SUCCEEDED,
    "failed": JobResult.FAILED,
    "was stopped": JobResult.STOPPED,
}


class Ending(NamedTuple):
    """What is known about one such failure."""

    deadline: JobDeadline
    overdue_seconds: float | None = None  # KubeRay failed the job at least this long after the deadline
    has_ended_in_time: bool | None = None  # whether its submitter had ended before the deadline
    result: JobResult | None = None
    result_quote: str = ""
    has_submitter_failed: bool = False
    has_dashboard_failed: bool = False  # in the operator's last request for the job's status
    submission_mode: str = ""
    cluster: str = ""
    has_own_submitter: bool | None = None  # None if the RayJob's spec was not read

    @property
    def is_overdue(self) -> bool:
        """Whether a punctual operator would have failed the job earlier."""
        return self.overdue_seconds is not None and self.overdue_seconds > _MAX_POLL_SECONDS


def add_submitter(job: ObjectChange, pods: Iterable[ObjectChange]) -> ObjectChange:
    """Return a RayJob with the state of its newest submitter among some Pods, as a statement for `read_ending`."""
    ordered = sorted(pods, key=lambda pod: pod.created_at or 0.0)
    states = [state for pod in ordered if pod.namespace == job.namespace for state in _list_submitter_states(job, pod)]
    return structs.replace(job, statements=(*job.statements, *states[-1:]))


def _list_submitter_states(job: ObjectChange, pod: ObjectChange) -> Iterator[Statement]:
    state = Statement(source=StatementSource.RAY, reason=RayReason.SUBMITTER_ENDED.value)
    if pod.owner == f"RayJob/{job.name}":
        if pod.phase == "Failed":
            yield structs.replace(state, reason=RayReason.SUBMITTER_FAILED.value, at=pod.ended_at or None)
        elif pod.phase == "Succeeded":
            yield structs.replace(state, at=pod.ended_at or None)
        elif pod.phase is not None:
            yield structs.replace(state, reason=RayReason.SUBMITTER_RUNS.value)
    elif pod.cluster == get_details(job).cluster:
        for stated in pod.statements:
            # After a restart, the exit may be that of an earlier run.
            if stated.about == SUBMITTER_CONTAINER and stated.exit_code and not stated.count:
                yield structs.replace(state, reason=RayReason.SUBMITTER_FAILED.value, at=stated.at)


def read_ending(job: ObjectChange, failure: Statement) -> Ending | None:
    """Return what a RayJob's statements show about its failure; None if that is not at one of the deadlines."""
    deadline = find_passed_deadline(failure.message)
    if deadline is None:
        return None
    details = get_details(job)
    stated = {statement.reason: statement for statement in job.statements if statement.source is StatementSource.RAY}
    logged = stated.get(RayReason.JOB_RESULT)
    ending = Ending(
        deadline,
        result=None if logged is None else parse_result(logged.message),
        result_quote="" if logged is None else logged.message,
        has_submitter_failed=RayReason.SUBMITTER_FAILED in stated,
        has_dashboard_failed=details.is_status_check_failing,
        submission_mode=details.submission_mode,
        cluster=details.cluster,
        has_own_submitter=None if details.plan is None else details.has_own_submitter,
    )
    submitter = stated.get(RayReason.SUBMITTER_ENDED) or stated.get(RayReason.SUBMITTER_FAILED)
    if deadline is SUBMITTER_DEADLINE:
        overdue_seconds = _measure_overdue(failure, None if submitter is None else submitter.at)
        return ending._replace(overdue_seconds=overdue_seconds, has_ended_in_time=True)
    deadline_at = _parse_active_deadline(failure.message)
    last_sign = submitter or logged
    is_submitted = bool(details.work_state) or last_sign is not None
    if deadline_at is None or not is_submitted or RayReason.SUBMITTER_RUNS in stated:
        return None
    ended_at = None if last_sign is None else last_sign.at
    return ending._replace(
        overdue_seconds=None if failure.at is None else failure.at - deadline_at,
        has_ended_in_time=None if ended_at is None else ended_at < deadline_at,
        result=ending.result or FINAL_RESULTS.get(details.work_state),  # this deadline keeps status.jobStatus
    )


def parse_result(line: str) -> JobResult | None:
    """Return the result that a line of a submitter's log states; None for any other line."""
    found = RESULT_LINE.match(line)
    return None if found is None else _RESULT_BY_VERB.get(found["verb"], JobResult.RUNNING)


def _measure_overdue(failure: Statement, submitter_ended_at: float | None) -> float | None:
    """Return the least time by which a failure has followed the deadline after its submitter's end.

    The message has that end in the operator's time zone, which it does not name. The end of the submitter's Pod shows
    the zone. Without it, the zone is taken that leaves the shortest time, so a punctual operator never looks late.
    """
    clock = re.search(_CLOCK, failure.message)
    as_utc = None if clock is None else _parse_time(clock[0], "+0000")
    if as_utc is None or failure.at is None:
        return None
    latest = failure.at - SUBMITTER_TIMEOUT_SECONDS
    ends = [end for hours in _ZONE_HOURS if (end := as_utc - 3600.0 * hours) <= latest]
    nearest_to = submitter_ended_at or latest
    return latest - min(ends, key=lambda end: abs(end - nearest_to)) if ends else None


def _parse_active_deadline(message: str) -> float | None:
    """Return the Unix time at which spec.activeDeadlineSeconds has passed, by KubeRay's message."""
    found = _ACTIVE_TIME.search(message)
    if found is None or (started_at := _parse_time(found[1], found[2])) is None:
        return None
    return started_at + int(found[3])


def _parse_time(clock: str, zone: str) -> float | None:
    try:
        return datetime.fromisoformat(clock + zone).timestamp()
    except ValueError:
        return None
