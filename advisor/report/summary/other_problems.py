"""The entries "Failed", "Also" and "Earlier" of the short report: the problems beside its first finding.

Suppose that a quota blocks a RayCluster now, and that the operator had a backlog an hour ago. The headline is then
about the quota, and this module adds:

    Earlier   At 09:10:00 UTC, for 4 min, 60 RayJobs waited 39 s for the operator: all reconcile workers were busy.
              For the next such load, set --reconcile-concurrency from 1 to 10.

A "period" is a part of the data that was diagnosed by itself, such as one burst of work (`EpisodeReport`). A "reason"
is a failure that Kubernetes or the operator has stated.
"""

from collections.abc import Iterator, Sequence

from advisor.diagnosis.engine import is_cause, rule_for
from advisor.diagnosis.failed_jobs import list_unread_results
from advisor.diagnosis.leading import get_leading_incident, get_leading_reason, has_own_figures
from advisor.model.finding import Finding, Severity
from advisor.model.formatting import capitalise, format_instant
from advisor.model.report import EpisodeReport, Report
from advisor.report.document_model import Block, Code, Entry, Line, Paragraph, Span
from advisor.report.reason_wording import describe_time
from advisor.report.summary.entry_parts import (
    ESSENTIAL_RANK,
    IMPORTANT_RANK,
    MAX_LISTED,
    USEFUL_RANK,
    describe_period,
    find_unexplained_error,
    make_shortened_list,
    quote_other_reason,
)
from advisor.report.summary.failed_job_wording import count_jobs, describe_failure, describe_long_waits, describe_total
from advisor.report.summary.headline import describe_cause, describe_wait
from advisor.report.summary.incident_wording import describe_incident


def make_failed_job_entries(report: Report, shown_command: str) -> Iterator[Entry]:
    """Yield an entry "Failed" for each of the first two recent failures whose result KubeRay has not read.

    ``shown_command`` is that of "Do", and is not repeated. If the report's incident already has an entry for the jobs
    that it has failed, only one line follows, which says how many there are in all.
    """
    failures = list_unread_results(report)
    incident = get_leading_incident(report)
    if incident is not None and incident.has_failed_jobs:
        yield Entry("Failed", [Paragraph(describe_total(report))], rank=ESSENTIAL_RANK)
        return
    if not failures:
        return
    first, *others = failures
    command = Code("" if first.next_step == shown_command else first.next_step, "sh")
    blocks = [Paragraph(describe_failure(first, report)), command, Paragraph(describe_long_waits(first, report))]
    yield Entry("Failed", blocks, rank=ESSENTIAL_RANK)
    if others:
        further = f" Further failures: {count_jobs(others[1:])}." if others[1:] else ""
        yield Entry("Failed", [Paragraph(describe_failure(others[0], report) + further)], rank=IMPORTANT_RANK)


def make_simultaneous_problems(report: Report) -> Iterator[Block]:
    """Yield the entries "Also": the other problems that go on, or that ended together with the headline's problem.

    Up to three ongoing failures that Kubernetes or the operator has stated are quoted, each in its own entry. The
    failure that "Cause" or "Error" already quotes is not among them. A last entry lists all other findings for which
    `_is_listed_beside` holds, and counts the ongoing failures beyond the three. A stated failure that is over never
    appears here, whenever it ended.
    """
    shown_reason = get_leading_reason(report) or find_unexplained_error(report)
    reasons = [reason for reason in report.reasons if reason.is_ongoing and reason is not shown_reason]
    for index, reason in enumerate(reasons[:MAX_LISTED]):
        rank = IMPORTANT_RANK if index == 0 else USEFUL_RANK
        yield Entry("Also", quote_other_reason(reason, describe_time(reason, report)), rank=rank)

    first_finding, *other_findings = report.findings
    lines: list[Line] = [
        (f"{capitalise(describe_cause(finding))} (", Span(finding.code.value, "code"), ").")
        for finding in other_findings
        if _is_listed_beside(finding, first_finding)
    ]
    unquoted_count = len(reasons[MAX_LISTED:])
    yield Entry("Also", make_shortened_list(lines, len(lines) + unquoted_count, "reasons"), rank=IMPORTANT_RANK)


def _is_listed_beside(finding: Finding, first_finding: Finding) -> bool:
    """Whether a finding gets a line under "Also": it is ongoing, or it ended together with the report's first finding.

    Mere information gets no line. Neither does a finding that follows from a stated failure, since such failures are
    quoted separately.
    """
    if finding.severity is Severity.INFO or finding.is_stated:
        return False
    return finding.until is None or finding.until == first_finding.until


def make_past_problems(report: Report, changes: str) -> Iterator[Block]:
    """Yield an entry for the worst problem of another time, and an entry for the first stated failure that is over.

    ``changes`` describes recommended settings that the line "Do" does not mention, such as "set --qps from 5 to 20". It
    is "" if there are none. These settings are shown below the other problem, since they are meant for such a load. If
    there is no other problem, they get an entry "Also" of their own.
    """
    yield from _make_worst_other_problem(report, changes)
    yield from _make_past_reason(report)


def _make_worst_other_problem(report: Report, changes: str) -> Iterator[Block]:
    """Yield one entry on the incident with the most waiting, apart from the incident of the headline.

    Incidents are compared by the sum of their waits. An incident from metrics has no such sum, and its longest wait is
    compared instead. An incident that has harmed objects comes first. The remaining incidents are only counted.

    Without such an incident, the entry is about a past period of the data that has a problem. Without that either, the
    entry only gives the ``changes`` of settings. If these are "" too, nothing is yielded.
    """
    settings_for_next_time = Paragraph(f"For the next such load, {changes}." if changes else "")
    leading_incident = get_leading_incident(report)
    incidents = [incident for incident in report.incidents if incident is not leading_incident]
    if incidents:
        worst = max(
            incidents, key=lambda incident: (bool(incident.harms), incident.total_seconds or incident.longest_seconds)
        )
        further = f" Further incidents: {len(incidents) - 1}." if len(incidents) > 1 else ""
        description = Paragraph(describe_incident(worst, report.data_until) + further)
        yield Entry(_choose_label(report, worst.since), [description, settings_for_next_time], rank=IMPORTANT_RANK)
        return

    periods = _list_other_periods(report)
    if periods:
        label = _choose_label(report, periods[0].episode.window.start)
        yield Entry(label, [_describe_periods(report, periods), settings_for_next_time], rank=IMPORTANT_RANK)
    elif changes:
        yield Entry("Also", [Paragraph(f"For the operator itself, {changes}.")], rank=IMPORTANT_RANK)


def _make_past_reason(report: Report) -> Iterator[Block]:
    """Yield an entry "Earlier" that quotes the first stated failure that is over, and counts the other such failures.

    Yield nothing if there is no such failure. The headline itself may be about a failure that is over, as when a user
    has pasted an old message. That failure is not repeated here, and neither are those under "Failed".

    "First" is by the report's order, and not by time. A failure whose objects have failed for good counts as over here.
    """
    shown_reasons = (get_leading_reason(report), *list_unread_results(report))
    past_reasons = [reason for reason in report.reasons if not reason.is_ongoing and reason not in shown_reasons]
    if not past_reasons:
        return
    quote = quote_other_reason(past_reasons[0], describe_time(past_reasons[0], report))
    count_of_others = make_shortened_list([], len(past_reasons) - 1, "reasons that are over")
    yield Entry("Earlier", [*quote, *count_of_others], rank=USEFUL_RANK)


def _choose_label(report: Report, start: float) -> str:
    """Return the label for another problem that began at the Unix time ``start``.

    The label is "Earlier" if that was before the headline's problem began, or if the headline has no time. Otherwise it
    is "Also".
    """
    if report.state is None or format_instant(start) < report.state.since:
        return "Earlier"
    return "Also"


def _describe_periods(report: Report, periods: Sequence[EpisodeReport]) -> Paragraph:
    """Describe the first of some past periods with a problem, and count the others.

    The text is "At 09:10:00 UTC, for 4 min, all reconcile workers were busy (workers-saturated)." The report has the
    figures of only one period. If that is the first period, the text also says how long objects waited, unless
    `describe_wait` finds no noticeable wait.
    """
    period = periods[0]
    finding = period.findings[0]
    cause = rule_for(finding.code).get_titles(finding).past or finding.title
    wait = describe_wait(report, is_over=True) if period.is_verdict else ""
    problem = f"{wait}: {cause}" if wait else cause
    further = f" Further periods with a finding: {len(periods) - 1}." if len(periods) > 1 else ""
    code = Span(finding.code.value, "code")
    return Paragraph((f"{describe_period(report, period)}, {problem} (", code, f").{further}"))


def _list_other_periods(report: Report) -> list[EpisodeReport]:
    """Return the periods of the data whose problem is over, and is not described elsewhere in the short report.

    Only the first finding of a period is looked at, and it must name a problem. A period that lasts to the end of the
    data is left out. The period that the report's figures are about comes first. The others follow by the waiting that
    they caused, the longest first.

    Objects that are stuck now were usually stuck in earlier periods too. So a period is left out if the report still
    has an ongoing finding with the same code about stuck objects or a stated failure.
    """
    codes_still_stuck = {finding.code for finding in report.findings if _is_still_stuck(finding)}
    periods = []
    for period in report.episodes:
        finding = period.findings[0]
        has_period_ended = period.episode.window.end < report.source.window.end
        is_problem_over = has_period_ended and finding.code not in codes_still_stuck
        if is_cause(finding) and is_problem_over and not _is_described_elsewhere(period, report):
            periods.append(period)
    return sorted(periods, key=lambda period: (not period.is_verdict, -period.lost_seconds))


def _is_still_stuck(finding: Finding) -> bool:
    """Whether a finding is ongoing, and is about stuck objects or follows from a stated failure.

    The findings about stuck objects are error-retries and bottleneck-elsewhere.
    """
    is_about_stuck_objects = finding.is_stated or rule_for(finding.code).is_about_stuck_objects
    return finding.until is None and is_about_stuck_objects


def _is_described_elsewhere(period: EpisodeReport, report: Report) -> bool:
    """Whether the headline or one of the report's incidents already covers a period of the data.

    That is so if the headline's figures come from the period, or if the period overlaps an incident. It is also so if
    the period's first finding has a known begin and says exactly what the report's first finding says.
    """
    if period.is_verdict and has_own_figures(report):
        return True
    if any(period.episode.window.overlap(incident.since, incident.last_late) for incident in report.incidents):
        return True
    finding = period.findings[0]
    return finding.since is not None and finding.summary == report.findings[0].summary
