"""An operator's present state in one sentence, which is always about the state beside it."""

from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.analysis.owners import get_platform_problem
from advisor.model.formatting import capitalise, format_age
from advisor.model.incident import Incident
from advisor.model.instructions import is_command
from advisor.model.report import Report
from advisor.model.results.checks import Link, Outcome
from advisor.report.document_model import Block, Paragraph
from advisor.report.summary import make_summary
from advisor.report.summary.action_wording import ActionText, describe_action
from advisor.report.summary.incident_wording import RECOVERING, describe_cause, describe_impact
from advisor.service.record.values import RecordedIncident
from advisor.service.state.collecting import is_collecting
from advisor.service.state.freshness import Health, Outdated, get_data_age_seconds, get_platform_health
from advisor.service.state.notice_wording import describe_problem
from advisor.service.state.service_state import Service
from advisor.service.store.records import OperatorStatus
from advisor.service.web.pages.components import describe_failure

CALM: Final = "The operator keeps up now"
NO_REPORT: Final = "It has not been analysed yet. The first report takes about a minute."
_FIRST_MINUTES: Final = "A diagnosis needs a few scrapes of the operator, which takes one to five minutes."
UNREADABLE: Final = "Its last report cannot be read; the next analysis replaces it."


class PresentState(NamedTuple):
    """The platform's state, why it is so, and what to do."""

    health: Health
    headline: str
    step: ActionText = ActionText("")


def describe_present(
    status: OperatorStatus, read_report: Callable[[], Report | None], *, is_outdated: bool
) -> PresentState:
    """Describe the platform's state. A team's problem or a past incident may lead the report, but never this."""
    health = get_platform_health(status, is_outdated=is_outdated)
    if health is Health.UNKNOWN:
        return PresentState(health, "The operator's current state is unknown")
    if health is Health.OK:
        return PresentState(health, CALM)
    report = read_report()
    if (ongoing := status.incident) is not None:
        is_recovering = ongoing.incident.is_recovering and not is_outdated
        headline = RECOVERING if is_recovering else summarise_incident(ongoing.incident)
        return PresentState(health, headline, describe_present_action(ongoing, report))
    if report is None:
        return PresentState(health, UNREADABLE)
    problem = get_platform_problem(report)
    if problem is None:  # earlier releases knew no owners, and did not record what is over
        summary = make_summary(report)
        return PresentState(health, summary.headline, ActionText(summary.next_step, summary.command))
    text = describe_problem(report, problem)
    first, *others = text.next_step.split("\n")
    step = ActionText(first if is_command(first) else capitalise(first), next(filter(is_command, others), ""))
    return PresentState(health, text.summary.partition("\n")[0], step)


def describe_present_action(ongoing: RecordedIncident, report: Report | None) -> ActionText:
    """Return what to do now about an open incident: the action of the last report, if that knows the incident.

    Otherwise it is what the present phase has stored, which was advised while its requests last waited.
    """
    reported = None if report is None else report.ongoing_incident
    if report is not None and reported is not None and reported.since == ongoing.incident.since:
        # A reading may have ended the recovery since.
        present = replace(reported, is_recovering=ongoing.incident.is_recovering)
        return describe_action(replace(report, incidents=(*report.incidents[:-1], present)))
    return ActionText(ongoing.explanation.next_step, ongoing.explanation.command)


def summarise_incident(incident: Incident) -> str:
    """Say who waited how long, and why."""
    return capitalise(f"{describe_impact(incident)}: {describe_cause(incident)}")


def list_doubts(service: Service, status: OperatorStatus, outdated: Outdated | None) -> Iterator[Block]:
    """Yield why what is known about an operator may be old or incomplete."""
    if outdated is not None:
        age = format_age(get_data_age_seconds(status, service.clock()) or 0.0)
        yield Paragraph(f"The data of the last report are {age} old: {outdated}.", style="notice", role="alert")
    is_new = is_collecting(service, status)
    if is_new:
        yield Paragraph(_FIRST_MINUTES)
    if status.failure is not None:
        yield from describe_failure(status.failure, is_collecting=is_new)
    elif status.report is None and not is_new:
        yield Paragraph(NO_REPORT, style="empty")
    for check in service.sidecar_checks(status.operator):
        if check.outcome is Outcome.FAILED and check.link in (Link.OPERATOR, Link.WATCHER):
            yield Paragraph(f"{check.text} {check.fix}", style="notice", role="alert")
    for issue in service.health_issues():
        if issue.operator == status.operator:
            yield Paragraph(f"{issue.text}.", style="" if is_new else "stale", is_note=is_new)
