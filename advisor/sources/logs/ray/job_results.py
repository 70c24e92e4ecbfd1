"""Finds Ray's line about a job's result in a submitter's log. All else in that log is the user's own output."""

from collections.abc import Iterable

from advisor.model.inputs.ray_state import RayReason
from advisor.model.reason import Statement, StatementSource
from advisor.reasons.endings.evidence import RESULT_LINE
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
