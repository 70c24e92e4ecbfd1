"""Looks up the RayJobs that KubeRay has recently failed without reading their result, and how much they matter.

People usually run their first analysis after the trouble. The operator is then punctual again, but the RayJobs still
state how they have failed. So a report shows such failures of the last day, although its data begins later.

Suppose that KubeRay failed five RayJobs at 10:00, four minutes after their submitters had ended, and that a user
analyses a healthy operator at 11:00. The report leads with these RayJobs, as a problem that is over. If they were
failed after only 33 s, a broken log stream would explain them too, so the report names them without blaming anybody.

Failures before the data make no finding. They therefore send no notice, and change no exit code.
"""

from advisor.diagnosis.leading import get_leading_reason
from advisor.model.finding import Severity
from advisor.model.formatting import format_instant
from advisor.model.reason import UNREAD_RESULT_SECONDS, Reason
from advisor.model.report import Report


def list_unread_results(report: Report) -> list[Reason]:
    """Return the recent failures whose result KubeRay has not read: those of a late operator first, then the largest.

    The failure that the report's first finding is about is left out.
    """
    oldest = format_instant(report.data_until - UNREAD_RESULT_SECONDS)
    leading_reason = get_leading_reason(report)
    unread = (reason for reason in report.reasons if reason.is_result_unread and reason is not leading_reason)
    recent = [reason for reason in unread if reason.when or reason.last_seen >= oldest]  # a paste's times are estimates
    return sorted(recent, key=lambda reason: (not reason.is_operator_late, -reason.object_count))


def list_main_failures(report: Report) -> list[Reason]:
    """Return those failures if they are the main news: in a first look that has found no other problem."""
    if report.first_look is None or report.findings[0].severity is not Severity.INFO:
        return []
    return list_unread_results(report)


def get_leading_failure(report: Report) -> Reason | None:
    """Return the failure that a report leads with as a past problem, because the operator was probably late for it."""
    return next((reason for reason in list_main_failures(report) if reason.is_operator_late), None)
