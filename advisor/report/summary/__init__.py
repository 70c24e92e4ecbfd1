"""What a report shows first: is the problem happening now, who is affected, and what to do.

The modules of this package put a finished `Report` into words and pictures. Terminals, pages, notices and agents all
use them, so they all say the same. `make_summary` gives the shortest form, for example:

    label      WAS CRITICAL
    headline   At 19:31:31 UTC, for 27 s, 97 RayClusters waited 25 s for the operator: all reconcile workers were busy.
    affected   RayCluster team-a/rc-099, RayCluster team-c/rc-098, RayCluster team-b/rc-097 and 94 more
    next_step  For the next such load, set --reconcile-concurrency from 1 to 10.

A report's findings are ranked, and the summary is about the first finding. If the first finding is critical and belongs
to an incident (a time in which jobs waited too long for the operator), that is the "leading incident". If the first
finding follows from a failure that Kubernetes or the operator has stated, such as an exceeded quota, that is the
"leading reason".
"""

from typing import Literal

import msgspec

from advisor.diagnosis.engine import get_role
from advisor.diagnosis.failed_jobs import get_leading_failure
from advisor.diagnosis.leading import get_leading_incident, get_leading_reason
from advisor.diagnosis.rule import Role
from advisor.model.finding import Severity
from advisor.model.report import Report
from advisor.report.summary.action_wording import describe_action
from advisor.report.summary.headline import describe_affected, make_headline

SummaryState = Literal["ok", "ongoing", "over", "undated", "unknown"]
"""Whether a report shows a problem, and whether that problem lasts to the end of the data.

``undated`` is a problem in data that has no times, such as a file of figures. ``unknown`` means that the first finding
is about missing or misleading data, or refuses advice on settings. `_get_state` has the order of the rules.
"""


class Summary(msgspec.Struct, frozen=True, kw_only=True):
    """A report in a few values.

    The texts are not escaped, and may contain names from the cluster. A text is "" if there is nothing to say.
    """

    state: SummaryState
    severity: Severity
    label: str  # "OK", "UNKNOWN", "WARNING", "CRITICAL", "WAS WARNING" or "WAS CRITICAL"; see `_make_label`
    headline: str  # when the problem happened, who waited how long, and why
    affected: str
    next_step: str  # the action: the line "Do" of the report
    # A shell command that belongs to the action. Most such commands only read. But a command may also set an annotation
    # to make the operator retry an object immediately, or open a RayCluster that stays suspended in `kubectl edit`.
    command: str


def make_summary(report: Report) -> Summary:
    """Summarise a report, for its first lines, lists, notifications and agents."""
    state = _get_state(report)
    action = describe_action(report)
    return Summary(
        state=state,
        severity=_get_severity(report),
        label=_make_label(report, state),
        headline=make_headline(report),
        affected="; ".join(describe_affected(report)),
        next_step=action.text,
        command=action.command,
    )


def _get_severity(report: Report) -> Severity:
    """Return the first finding's severity. Jobs that a late operator has failed are critical, as in an incident."""
    return report.findings[0].severity if get_leading_failure(report) is None else Severity.CRITICAL


def _get_state(report: Report) -> SummaryState:
    """Return the state of the report's first finding.

    The first of these rules that applies decides. A critical finding that belongs to an incident is "ongoing" or
    "over", as that incident is. A finding that is about missing or misleading data, or that refuses advice on settings,
    is "unknown". Mere information is "ok". Any other finding is "undated" if the data has no times, and otherwise
    "ongoing" or "over", by whether it lasts to the end of the data.

    Failed jobs that lead a report in the place of its first finding are "over".
    """
    if get_leading_failure(report) is not None:
        return "over"
    incident = get_leading_incident(report)
    if incident is not None:
        return "ongoing" if incident.until is None else "over"
    first_finding = report.findings[0]
    if first_finding.refuses or get_role(first_finding) is Role.ABOUT_DATA:
        return "unknown"
    if first_finding.severity is Severity.INFO:
        return "ok"
    if report.state is None:
        return "undated"
    return "ongoing" if report.state.is_ongoing else "over"


def _make_label(report: Report, state: SummaryState) -> str:
    """Return the word before the headline: "OK", or else the first finding's severity, such as "CRITICAL".

    A problem that is over is labelled "WAS CRITICAL" or "WAS WARNING". Objects that have failed for good get no "WAS",
    because they have not recovered. The state "unknown" is labelled "UNKNOWN" if the severity is only "info".
    """
    severity = _get_severity(report)
    if state == "ok":
        return "OK"
    if state == "unknown" and severity is Severity.INFO:
        return "UNKNOWN"
    reason = get_leading_reason(report)
    has_failed_for_good = reason is not None and reason.has_failed
    if state == "over" and not has_failed_for_good:
        return f"WAS {severity.upper()}"
    return severity.upper()
