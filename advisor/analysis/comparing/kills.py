"""Decides whether a change has ended a kill loop of the operator. That verdict needs no similar load."""

from collections.abc import Iterator
from typing import Final

from advisor.diagnosis.leading import get_measured_period
from advisor.model.formatting import format_age
from advisor.model.harm import KILLED, Harm
from advisor.model.kill_loop import UNKNOWN, get_probation_seconds
from advisor.model.report import Report

_MIN_RUN_SECONDS: Final = 120.0
"""At the defaults of KubeRay's chart, a probe that keeps failing has killed a new process well before that."""


def describe_ended_kills(before: Report, after: Report) -> str:
    """Say that the operator of the second report has outlived the runs of the first one's kill loop; else ""."""
    incident = before.ongoing_incident
    if incident is None or not incident.has_lasting_kills:
        return ""
    ongoing = after.ongoing_incident
    if ongoing is not None and (ongoing.is_operator_down or ongoing.has_lasting_kills):
        return ""
    started_at = _find_process_start(after)
    if started_at is None:
        return ""
    loop = max(_list_loops(before), key=lambda loop: loop.until)
    run_seconds = after.data_until - max((started_at, *(later.until for later in _list_loops(after))))
    needed_seconds = max(_MIN_RUN_SECONDS, get_probation_seconds(loop.seconds / loop.count, UNKNOWN))
    if run_seconds < needed_seconds:
        return ""
    return f"the operator went down at least {loop.count:,} times before, and has now run for {format_age(run_seconds)}"


def _list_loops(report: Report) -> Iterator[Harm]:
    for incident in report.incidents:
        for harms in incident.harms:
            if harms.kind == KILLED:
                yield from harms.examples


def _find_process_start(report: Report) -> float | None:
    """Return the start of the process that the report's figures are about, or of a later one that it shows."""
    period, uptime = get_measured_period(report), report.figures.get("process.uptime_seconds")
    if period is None or uptime is None:
        return None
    return max((period.episode.window.end - uptime.value, *(handover.began_at for handover in report.handovers)))
