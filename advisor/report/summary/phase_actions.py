"""The step that each phase of a report's incidents keeps."""

from msgspec.structs import replace

from advisor.diagnosis.leading import get_leading_incident
from advisor.model.incident import Incident
from advisor.model.phase import IncidentPhase
from advisor.model.report import Report
from advisor.model.steps import is_command, list_steps
from advisor.report.summary.action_wording import ActionText, describe_action, make_sentence


def add_phase_actions(report: Report) -> Report:
    """Return a report whose present phase has its next step. Past phases keep theirs, or get that of their finding."""
    return replace(report, incidents=tuple(_add_to_incident(incident, report) for incident in report.incidents))


def _add_to_incident(incident: Incident, report: Report) -> Incident:
    # An incident stays open for a calm time after its last late request. The report may then be about the fixed
    # operator, and its step must not replace the one that was shown while requests waited.
    is_waiting = incident.waiting_count > 0 or incident.last_late >= report.source.window.end

    def add_step(phase: IncidentPhase) -> IncidentPhase:
        is_present = phase is incident.leading_phase and incident.until is None
        if phase.next_step and not (is_present and is_waiting):
            return phase
        is_leading = phase is incident.leading_phase and incident is get_leading_incident(report)
        step = describe_action(report) if is_present or is_leading else _get_own_step(phase)
        return replace(phase, next_step=step.text, command=step.command)

    return replace(incident, phases=tuple(map(add_step, incident.phases)))


def _get_own_step(phase: IncidentPhase) -> ActionText:
    steps = list(filter(None, list_steps(() if phase.finding is None else phase.finding.next_steps)))
    text = next((make_sentence(step) for step in steps if not is_command(step)), "")
    return ActionText(text, next(filter(is_command, steps), ""))
