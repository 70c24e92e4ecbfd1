"""Puts into words the RayJobs that KubeRay has recently failed without reading their result.

`advisor.diagnosis.failed_jobs` selects them. The jobs that an incident has harmed are worded in `harm_wording`.

    Failed    5 RayJobs have failed: the job may have succeeded, but the operator was probably too late to read that.
              RayJob team-b/etl-3, RayJob team-b/etl-6, RayJob team-b/etl-8 and 2 more, from 18:09:03 UTC to ...
              Since the operator's start at 17:40:12 UTC, a RayJob has waited over 10 s for a worker 225 times.
"""

from collections.abc import Sequence

from advisor.diagnosis.failed_jobs import get_leading_failure, list_main_failures, list_unread_results
from advisor.diagnosis.leading import get_leading_incident
from advisor.model.advice import Direction
from advisor.model.first_look import LONG_WAIT_SECONDS, LongWaits
from advisor.model.formatting import capitalise, format_clock, format_instant
from advisor.model.harm import FAILED_JOB
from advisor.model.reason import Reason
from advisor.model.report import Report
from advisor.report.reason_wording import name_objects


def add_failed_jobs(problem: str, report: Report) -> str:
    """Return the headline ``problem``, changed so that it does not hide the failed jobs if they are the main news."""
    leading = get_leading_failure(report)
    if leading is not None:
        time = capitalise(_describe_time([leading], report))
        return f"{time}, KubeRay failed {count_jobs([leading])}: {leading.meaning}."
    failures = list_main_failures(report)
    if not failures:
        return problem
    time = _describe_time(failures, report)
    return f"{problem} But {time}, KubeRay failed {count_jobs(failures)} without a result from Ray."


def describe_total(report: Report) -> str:
    """Count all recent failures, if they are more than the jobs that the report's leading incident has failed."""
    failures = list_unread_results(report)
    incident = get_leading_incident(report)
    harms = () if incident is None else incident.harms
    counted = sum(failed.count - failed.retried_count for failed in harms if failed.kind == FAILED_JOB)
    if sum(reason.object_count for reason in failures) <= counted:
        return ""
    return f"In all, KubeRay failed {count_jobs(failures)} {_describe_time(failures, report)}."


def describe_preparation_for_failures(report: Report) -> str:
    """Say that the preparation would have helped the failed jobs; "" unless the evidence shows that.

    More workers help a job that has waited for a worker. They do nothing for a job that ended while the operator was
    down. So the operator must have been late, the same process must still run, and it must have counted long waits.
    """
    failure, preparation = get_leading_failure(report), report.preparation
    if failure is None or preparation is None or preparation.concurrency.direction is not Direction.RAISE:
        return ""
    long_waits = _get_long_waits(report)
    if long_waits is None or not long_waits.count or format_instant(long_waits.since) > failure.first_seen:
        return ""
    return "More workers also shorten the waits that have probably failed these jobs."


def describe_failure(failure: Reason, report: Report) -> str:
    """Say which jobs have failed, and what that means. The headline already has the meaning of a leading failure."""
    if failure is get_leading_failure(report):
        return name_objects(failure)
    objects = f"{name_objects(failure)}, " if failure.object_count > 1 else ""
    return f"{failure.summary}. {capitalise(objects + _describe_time([failure], report))}."


def describe_long_waits(failure: Reason, report: Report) -> str:
    """Give the figure of the operator's histogram, or say that it begins after the failures.

    Return "" if the histogram was not read, or if the report's incident already shows that the operator is late.
    """
    long_waits = _get_long_waits(report)
    if long_waits is None or report.ongoing_incident is not None:
        return ""
    started = format_instant(long_waits.since)
    clock = format_clock(started, report.data_until)
    if started > failure.last_seen:
        return f"The operator's process started after that, at {clock}."
    opening = f"Since the operator's start at {clock}"
    if not long_waits.count:
        return f"{opening}, no RayJob has waited over {LONG_WAIT_SECONDS:g} s for a worker."
    times = "once" if long_waits.count == 1 else f"{long_waits.count:,} times"
    return f"{opening}, a RayJob has waited over {LONG_WAIT_SECONDS:g} s for a worker {times}."


def _get_long_waits(report: Report) -> LongWaits | None:
    return None if report.first_look is None else report.first_look.long_waits


def count_jobs(failures: Sequence[Reason]) -> str:
    """Count the objects of some failures, as in "5 RayJobs"."""
    count = sum(reason.object_count for reason in failures)
    return "1 RayJob" if count == 1 else f"{count:,} RayJobs"


def _describe_time(failures: Sequence[Reason], report: Report) -> str:
    """Return "at 18:09:03 UTC", or "from 18:09:03 UTC to 18:13:14 UTC". A paste has its time in words."""
    if failures[0].when:
        return failures[0].when
    first = format_clock(min(reason.first_seen for reason in failures), report.data_until)
    last = format_clock(max(reason.last_seen for reason in failures), report.data_until)
    return f"at {first}" if first == last else f"from {first} to {last}"
