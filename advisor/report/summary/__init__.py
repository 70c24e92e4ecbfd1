"""The answer of a report: is it happening now, who is affected, and what to do."""

from typing import Literal

import msgspec

from advisor.diagnosis.engine import get_role
from advisor.diagnosis.leading import get_leading_incident, get_leading_reason
from advisor.diagnosis.rule import Role
from advisor.model.finding import Severity
from advisor.model.report import Report
from advisor.report.summary.action_wording import describe_action
from advisor.report.summary.headline import describe_affected, make_headline

SummaryState = Literal["ok", "ongoing", "over", "undated", "unknown"]
"""``undated`` is a problem in data without times, and ``unknown`` means that the data shows no cause."""


class Summary(msgspec.Struct, frozen=True, kw_only=True):
    """A report in a few values. Texts are plain, and may contain names from the cluster; "" if there is nothing."""

    state: SummaryState
    severity: Severity
    label: str  # both in a word or two: "OK", "CRITICAL", "WAS CRITICAL"
    headline: str  # time, impact and cause
    affected: str
    next_step: str
    command: str  # belongs to the next step, is quoted for a shell, and changes nothing unless it starts a retry


def make_summary(report: Report) -> Summary:
    """Summarise a report, for its first lines, lists, notifications and agents."""
    severity, state, step = report.findings[0].severity, _get_state(report), describe_action(report)
    reason = get_leading_reason(report)
    labels = {"ok": "OK"} if reason and reason.has_failed else {"ok": "OK", "over": f"WAS {severity.upper()}"}
    if severity is Severity.INFO:
        labels["unknown"] = "UNKNOWN"
    return Summary(
        state=state,
        severity=severity,
        label=labels.get(state, severity.upper()),
        headline=make_headline(report),
        affected="; ".join(describe_affected(report)),
        next_step=step.text,
        command=step.command,
    )


def _get_state(report: Report) -> SummaryState:
    first = report.findings[0]
    if (incident := get_leading_incident(report)) is not None:
        return "ongoing" if incident.until is None else "over"
    if first.refuses or get_role(first) is Role.ABOUT_DATA:
        return "unknown"
    if first.severity is Severity.INFO:
        return "ok"
    if report.state is None:
        return "undated"
    return "ongoing" if report.state.is_ongoing else "over"
