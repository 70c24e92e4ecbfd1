"""The step that each phase of a report's incidents keeps."""

from msgspec.structs import replace

from advisor.knowledge.defaults import USUAL_HANDOVER_SECONDS
from advisor.model.incident import Incident
from advisor.model.phase import IncidentPhase
from advisor.model.report import Report
from advisor.report.summary.headline import get_leading_incident
from advisor.report.summary.next_step import NextStep, is_command, list_steps, make_next_step, make_sentence


def add_steps(report: Report, started_at: float) -> Report:
    """Return a report whose present phase has its next step. Past phases keep theirs, or get that of their finding.

    A phase is also past if it has ended with the operator's last start, at the Unix time ``started_at``.
    """
    incidents = (_add_to_incident(incident, report, started_at) for incident in report.incidents)
    return replace(report, incidents=tuple(incidents))


def _add_to_incident(incident: Incident, report: Report, started_at: float) -> Incident:
    def add_step(phase: IncidentPhase) -> IncidentPhase:
        has_ended = phase.since < started_at and phase.until < started_at + USUAL_HANDOVER_SECONDS
        is_present = phase is incident.leading_phase and incident.until is None and not has_ended
        if phase.next_step and has_ended and phase is incident.leading_phase and incident.until is None:
            return replace(phase, next_step=_put_in_past(phase.next_step))
        if phase.next_step and not is_present:
            return phase
        is_leading = phase is incident.leading_phase and incident is get_leading_incident(report)
        step = make_next_step(report) if is_present or is_leading else _get_own_step(phase)
        return replace(phase, next_step=step.text, command=step.command)

    return replace(incident, phases=tuple(map(add_step, incident.phases)))


def _put_in_past(step: str) -> str:
    """Reword an order of values that may run by now; pages show the last phase until the next one has begun."""
    for order in ("Set ", "Go back: set "):
        if step.startswith(order):
            changes = step.removeprefix(order).partition(". ")[0]
            return make_sentence(f"before the restart, the advice was to change {changes}")
    return step


def _get_own_step(phase: IncidentPhase) -> NextStep:
    steps = list(filter(None, list_steps(() if phase.finding is None else phase.finding.next_steps)))
    text = next((make_sentence(step) for step in steps if not is_command(step)), "")
    return NextStep(text, next(filter(is_command, steps), ""))
