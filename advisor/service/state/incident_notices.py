"""The notices of recorded incidents: the begin, each further action, the end, and a summary of missed ones."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from advisor.analysis.owners import get_platform_problem
from advisor.delay.work import ACTING_SECONDS
from advisor.diagnosis.engine import rule_for
from advisor.diagnosis.leading import get_leading_incident
from advisor.diagnosis.phases import BACKLOG_CAUSES
from advisor.model.advice import Status
from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import capitalise, format_age, format_clock, format_instant
from advisor.model.incident import Incident
from advisor.model.phase import BacklogTrend, IncidentPhase, PhaseKind
from advisor.model.report import Report
from advisor.report.summary import make_summary
from advisor.report.summary.action_wording import describe_action
from advisor.report.summary.harm_wording import describe_harms
from advisor.report.summary.incident_wording import (
    describe_cause,
    describe_cost,
    describe_incident,
    name_late_requests,
)
from advisor.report.summary.job_risk_wording import LIST_FAILED_JOBS, describe_incident_risk
from advisor.report.summary.phase_wording import describe_outlook, join_phases, list_past_phases
from advisor.report.summary.recommendation_wording import describe_status
from advisor.service.record.values import RecordedIncident
from advisor.service.state.change_wording import format_patches
from advisor.service.state.notice_wording import describe_end, join_lines
from advisor.service.state.notices import Notice, NoticeKind

_OPEN_TITLE: Final = "Requests wait for the operator"
_PAST_OPEN_TITLE: Final = "Requests waited for the operator"
_REFINING: Final = "The recommendation is being checked against the whole load. If it changes, a notice follows."
_HARM_PAUSE_SECONDS: Final = 1800.0
"""Further harmed objects get a notice only this long after the incident's last notice."""


def describe_turn(recorded: RecordedIncident, time: float, report: Report | None = None) -> Notice:
    """Return the notice of an incident's begin or end; a report of that time can add to it."""
    incident, explanation = recorded.incident, recorded.explanation
    code = recorded.announced_as or incident.cause or FindingCode.INSUFFICIENT_DATA
    headline = describe_recorded(recorded, time)
    notice = Notice(
        operator=recorded.operator,
        kind=NoticeKind.NEW if incident.until is None else NoticeKind.RESOLVED,
        code=code,
        severity=Severity.CRITICAL,
        title=_make_title(incident),
        summary=join_lines(headline, describe_outlook(incident.outlook), recorded.quote),
        verdict=headline,
        time=time,
        affected=name_late_requests(incident),
        next_step=join_lines(explanation.next_step, explanation.command),
        incident=incident,
        incident_id=recorded.id,
    )
    if incident.until is not None:
        notice = _add_end(notice, incident, report)
    elif report is not None:
        notice = _add_begin(notice, recorded, report)
    harm_lines = [line for harm in describe_harms(incident) for line in (harm.detail, harm.command)]
    if risk := describe_incident_risk(incident):
        harm_lines += (risk, LIST_FAILED_JOBS)
    return replace(notice, summary=join_lines(notice.summary, *harm_lines))


def needs_harm_notice(recorded: RecordedIncident, time: float) -> bool:
    """Whether an ongoing incident has a new kind of harm, or more harmed objects and no recent notice."""
    is_pause_over = time - recorded.announced_at >= _HARM_PAUSE_SECONDS
    for harms in recorded.incident.harms:
        announced_count = recorded.announced_harms.get(harms.kind, 0)
        if not announced_count or (is_pause_over and harms.count > announced_count):
            return True
    return False


def needs_phase_notice(recorded: RecordedIncident) -> bool:
    """Whether the present phase of an ongoing incident calls for an action that has not been announced."""
    *past, present = recorded.incident.list_phases()
    if not past or present.cause is None or present.kind is PhaseKind.BACK_OFF or recorded.incident.is_recovering:
        return False
    if _is_starving(recorded.incident) and present.since not in recorded.announced_phases:
        return True
    announced = (past[0], *(phase for phase in (*past[1:], present) if phase.since in recorded.announced_phases))
    if any(phase.has_cause_of(present) and not _names_other_part(phase, present, past[-1]) for phase in announced):
        return False
    outlook = recorded.incident.outlook
    if present.cause in BACKLOG_CAUSES:  # any fault leaves a backlog, which needs nothing while it drains
        queues = (phase for phase in announced if phase.kind is PhaseKind.QUEUE and not phase.is_handover)
        is_news = not any(phase.cause for phase in queues)
        return is_news and outlook is not None and outlook.trend is BacklogTrend.GROWS
    return outlook is None or outlook.clears_at is None or outlook.clears_at - outlook.time > ACTING_SECONDS


def _is_starving(incident: Incident) -> bool:
    """Whether objects from before a restart get no reconcile, and will get none before anybody could act."""
    outlook = incident.outlook
    if outlook is None or not outlook.starved_count:
        return False
    return outlook.clears_at is None or outlook.clears_at - outlook.time > ACTING_SECONDS


def _names_other_part(announced: IncidentPhase, present: IncidentPhase, before: IncidentPhase) -> bool:
    """Whether the API server has become slow again, and now another part of it has to be looked at."""
    return before.cause is not present.cause and announced.slow_part != present.slow_part


def describe_phase(recorded: RecordedIncident, time: float, report: Report | None) -> Notice:
    """Return the notice of an ongoing incident's present phase, under the code of its cause."""
    notice = describe_turn(recorded, time, report)
    if _is_starving(recorded.incident):
        code = FindingCode.PRIORITY_STARVATION
        return replace(notice, kind=NoticeKind.WORSE, code=code, title=rule_for(code).title)
    return replace(notice, kind=NoticeKind.WORSE, code=recorded.incident.cause or notice.code)


def _add_begin(notice: Notice, recorded: RecordedIncident, report: Report) -> Notice:
    standing = report.recommendation
    if not notice.next_step and standing is not None and standing.needed and standing.status is Status.CHANGE:
        notice = replace(notice, next_step=f"The recommendation stands: {describe_status(standing)}")
    if not _is_leading(recorded.incident, report):
        return notice
    summary, patch = make_summary(report), format_patches(report.advice.patches if report.change else ())
    text = join_lines(summary.headline, describe_outlook(recorded.incident.outlook), recorded.quote)
    return replace(notice, summary=text, affected=summary.affected, patch=patch)


def _add_end(notice: Notice, incident: Incident, report: Report | None) -> Notice:
    """Nothing is left to do about an outage that is over, but a load comes again."""
    phases = join_phases(list_past_phases(incident, notice.time))
    notice = replace(notice, summary=join_lines(f"{notice.verdict} {describe_cost(incident)}", phases), next_step="")
    if report is None:
        return notice
    if report.ongoing_incident is None and get_platform_problem(report) is not None:
        return replace(notice, summary=join_lines(notice.summary, describe_end(report).summary))
    if report.recommendation is not None and report.recommendation.is_provisional:
        return replace(notice, next_step=_REFINING)
    if _is_leading(incident, report) and (step := describe_action(report)).changes_settings:
        return replace(notice, next_step=step.text)
    return notice


def _is_leading(incident: Incident, report: Report) -> bool:
    leading = get_leading_incident(report)
    return leading is not None and leading.since == incident.since


def summarise_missed(missed: Sequence[RecordedIncident], time: float) -> Notice:
    """Return one notice for incidents that were over when they were first seen; it is about the longest."""
    longest = max(missed, key=_get_seconds)
    notice = replace(describe_turn(longest, time), kind=NoticeKind.PAST)
    if len(missed) == 1:
        return notice
    title, total = f"{len(missed)} incidents were found afterwards", format_age(sum(map(_get_seconds, missed)))
    return replace(notice, title=title, summary=f"{title}, {total} in all. The longest: {notice.summary}")


def _make_title(incident: Incident) -> str:
    if harms := describe_harms(incident):
        return capitalise(harms[0].impact)
    if incident.hotspot is not None:
        return f"{capitalise(describe_cause(incident))}: {incident.hotspot.subject}"
    is_over = incident.until is not None
    if incident.cause is None:
        return _PAST_OPEN_TITLE if is_over else _OPEN_TITLE
    # The titles of all rules are in the present tense, and that of the rule not-leader is about a standby.
    is_cause_over = is_over or incident.has_resumed or incident.is_recovering or incident.leading_phase.is_handover
    if is_cause_over or incident.cause is FindingCode.NOT_LEADER:
        return capitalise(describe_cause(incident))
    return rule_for(incident.cause).title


def _get_seconds(recorded: RecordedIncident) -> float:
    return recorded.incident.last_late - recorded.incident.since


def describe_recorded(recorded: RecordedIncident, time: float) -> str:
    """Describe an incident as `describe_incident` does, but claim no end that was not observed."""
    incident = recorded.incident
    if recorded.is_end_observed:
        return describe_incident(incident, time)
    clock, length = format_clock(format_instant(incident.since), time), format_age(_get_seconds(recorded))
    return f"At {clock}, for at least {length} (end not observed), requests were late: {describe_cause(incident)}."
