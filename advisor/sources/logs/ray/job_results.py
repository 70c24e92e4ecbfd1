"""Finds Ray's line about a job's result in a submitter's log. All else in that log is the user's own output."""

from collections.abc import Iterable, Sequence

from advisor.model.inputs.ray_state import RayReason
from advisor.model.reason import Statement, StatementSource
from advisor.reasons.endings.evidence import RESULT_LINE, JobResult, parse_result
from advisor.sources.logs.ray.log_lines import LogLine, quote_line


def list_job_results(lines: Iterable[LogLine]) -> list[Statement]:
    """Return the results in the order of the lines; each is ``about`` the ID of its job."""
    return [
        Statement(
            source=StatementSource.RAY,
            reason=RayReason.JOB_RESULT.value,
            message=quote_line(found[0]),
            about=found["ended"] or found["unended"],
            at=line.time,
        )
        for line in lines
        if (found := RESULT_LINE.match(line.text.strip()))
    ]


def ends_before_job(lines: Sequence[LogLine]) -> bool:
    """Whether the last that Ray has logged is the status of a job that has not ended, with the message of that."""
    own = [line.text.strip() for line in lines if line.level and not line.text.startswith("Status message:")]
    return bool(own) and parse_result(own[-1]) is JobResult.RUNNING
