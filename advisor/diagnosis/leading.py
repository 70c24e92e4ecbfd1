"""What a report leads with: the reason, the incident and the period of its first finding."""

from advisor.model.finding import Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.reason import Reason
from advisor.model.report import EpisodeReport, Report


def get_leading_reason(report: Report) -> Reason | None:
    """Return the reason that the first finding follows from, if it does."""
    return report.reasons[0] if report.findings[0].is_stated and report.reasons else None


def get_leading_incident(report: Report) -> Incident | None:
    """Return the incident that the first finding is the cause of, if it is."""
    first = report.findings[0]
    return report.get_incident(first) if first.severity is Severity.CRITICAL else None


def has_only_bug(report: Report) -> bool:
    """Whether a known bug fits, and nothing else was found."""
    has_struck = any(not bug.is_only_risk for bug in report.known_bugs)
    return has_struck and report.findings[0].refuses and not report.candidates


def get_measured_period(report: Report) -> EpisodeReport | None:
    """Return the period that the report's figures are about."""
    return next((episode for episode in report.episodes if episode.is_verdict), None)


def has_own_figures(report: Report) -> bool:
    """Whether the report's figures are about its first finding, and not about an earlier load."""
    period, first = get_measured_period(report), report.findings[0]
    if period is None or first.is_stated or all(finding.code is not first.code for finding in period.findings):
        return False
    return report.state is None or report.state.since < format_instant(period.episode.window.end)
