"""Looks up what belongs to the first finding of a finished report: its reason, its incident and its figures.

A report leads with what holds now, but its figures are those of its main episode, which is usually the stretch of time
with the most waiting. The two can differ. Suppose that a burst of jobs filled the workers at 10:00, and a quota has
refused Pods since 10:40. The report leads with the quota, and `get_leading_reason` returns that failure. But
`get_measured_period` returns the burst, and `has_own_figures` is False, so the headline does not quote the burst's
waits as if the quota had caused them.
"""

from advisor.model.finding import Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.reason import Reason
from advisor.model.report import EpisodeReport, Report


def get_leading_reason(report: Report) -> Reason | None:
    """Return the stated failure, such as an exceeded quota, that the report's first finding is about.

    Return None if the first finding follows from figures, even if the report also has stated failures.
    """
    if report.findings[0].is_stated and report.reasons:
        return report.reasons[0]
    return None


def get_leading_incident(report: Report) -> Incident | None:
    """Return the incident that the report's first finding has caused.

    Return None if that finding belongs to no incident, or is not critical: the cause of an incident always is.
    """
    first_finding = report.findings[0]
    if first_finding.severity is not Severity.CRITICAL:
        return None
    return report.get_incident(first_finding)


def has_only_bug(report: Report) -> bool:
    """Whether the input shows signs of a known KubeRay bug, and the report has nothing else to say.

    That means that its first finding refuses advice, as for too little data, and that it lists no possible cause. A bug
    does not count if the operator is merely exposed to it.
    """
    has_bug_struck = any(not bug.is_only_risk for bug in report.known_bugs)
    return has_bug_struck and report.findings[0].refuses and not report.candidates


def get_measured_period(report: Report) -> EpisodeReport | None:
    """Return the main episode, which is the stretch of time that the report's figures describe; None if it has none."""
    return next((episode for episode in report.episodes if episode.is_verdict), None)


def has_own_figures(report: Report) -> bool:
    """Whether the report's figures describe the problem in its first finding, and not an earlier load.

    The figures are those of the main episode. So the result is False if that episode does not have the finding, or if
    the present problem began only after that episode. It is also False if the first finding is a failure that was
    stated in words, since no figures led to it.
    """
    period = get_measured_period(report)
    first_finding = report.findings[0]
    if period is None or first_finding.is_stated:
        return False
    if not any(finding.code is first_finding.code for finding in period.findings):
        return False
    return report.state is None or report.state.since < format_instant(period.episode.window.end)
