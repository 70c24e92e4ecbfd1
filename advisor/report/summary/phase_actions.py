"""Stores an action in each phase of a report's incidents, where notices and the incident's timeline read it.

A phase is a part of an incident that has one cause and one set of settings. The action is the line "Do" of a report.
While requests wait, each analysis writes its action into the present phase, so a past phase shows what was advised last
during that phase.

Suppose that the workers are saturated from 10:00, and the action is "Set --reconcile-concurrency from 1 to 10." At
10:05 a webhook begins to refuse all Pods, which starts a second phase. The second phase gets the action of the new
report, which is about the webhook. The first phase keeps its sentence about the concurrency.
"""

from msgspec.structs import replace

from advisor.diagnosis.leading import get_leading_incident
from advisor.model.incident import Incident
from advisor.model.instructions import is_command, list_instructions
from advisor.model.phase import IncidentPhase
from advisor.model.report import Report
from advisor.report.summary.action_wording import ActionText, describe_action, make_sentence


def add_phase_actions(report: Report) -> Report:
    """Return the report with an action (the line "Do") stored in the phases of its incidents.

    The present phase is the last phase of an ongoing incident. While late requests wait, it gets the report's action.
    They count as waiting if the incident counts any, or if a request was late until the end of the data. In all other
    cases a phase keeps the action that it already has; so does the present phase once no late request waits.

    A phase without an action gets the report's action if it is the present phase. It also does if the report's first
    finding is about a past incident, and this is that incident's leading phase (the explained phase with the most
    waiting). Any other phase without an action gets the first instruction of its own finding.
    """
    return replace(report, incidents=tuple(_add_to_incident(incident, report) for incident in report.incidents))


def _add_to_incident(incident: Incident, report: Report) -> Incident:
    return replace(incident, phases=tuple(_add_to_phase(phase, incident, report) for phase in incident.phases))


def _add_to_phase(phase: IncidentPhase, incident: Incident, report: Report) -> IncidentPhase:
    is_leading_phase = phase is incident.leading_phase
    is_present_phase = is_leading_phase and incident.until is None
    # An incident stays open for at least 80 s after its last late request. A report of that time may already describe
    # the fixed operator. Its action must not replace the action that was shown while requests waited.
    are_requests_waiting = incident.waiting_count > 0 or incident.last_late >= report.source.window.end
    may_replace_action = is_present_phase and are_requests_waiting
    if phase.next_step and not may_replace_action:
        return phase

    is_subject_of_report = is_leading_phase and incident is get_leading_incident(report)
    if is_present_phase or is_subject_of_report:
        action = describe_action(report)
    else:
        action = _make_action_from_finding(phase)
    return replace(phase, next_step=action.text, command=action.command)


def _make_action_from_finding(phase: IncidentPhase) -> ActionText:
    """Return the first sentence and the first command among the instructions of a phase's finding.

    Either is "" if the finding has none, and both are "" for a phase without a finding. Instructions that only point to
    the recommendation, such as "raise concurrency as advised", are skipped.
    """
    if phase.finding is None:
        return ActionText("")
    instructions = [instruction for instruction in list_instructions(phase.finding.next_steps) if instruction]
    sentences = [instruction for instruction in instructions if not is_command(instruction)]
    commands = [instruction for instruction in instructions if is_command(instruction)]
    return ActionText(
        text=make_sentence(sentences[0]) if sentences else "",
        command=commands[0] if commands else "",
    )
