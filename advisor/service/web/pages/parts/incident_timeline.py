"""What happened in an incident, in order: its phases, rollouts and notices."""

from collections.abc import Iterator, Sequence
from operator import itemgetter
from typing import Final

from flask import url_for

from advisor.model.formatting import capitalise, format_age
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.incident import Incident
from advisor.model.phase import IncidentPhase
from advisor.model.signal import Window
from advisor.report.charts import Mark
from advisor.report.document_model import Row, Span, Table
from advisor.report.summary.phase_wording import describe_phase_cause
from advisor.service.record.values import Delivery, Ending, RecordedIncident
from advisor.service.state.change_log import Change
from advisor.service.web.page_layout import make_time_span
from advisor.service.web.pages.components import use_arrows

_HEADS: Final = ("time", "event", "what happened", "advice at that time")
_NOTICES: Final = {"new": "The begin", "worse": "A further action", "resolved": "The end", "past": "The incident"}
_SIGHTING_SECONDS: Final = 900.0
"""A change of settings may be dated by the report that first showed it."""
_AROUND_SECONDS: Final = 300.0
"""A change so shortly before an incident may have caused it, and one so shortly after it may have ended it."""


def mark_phases(incident: Incident) -> list[Mark]:
    """Mark each phase by its number in the timeline, in alternating shades."""
    return [
        Mark(window.start, window.end, "incident" if number % 2 else "alternate incident", f"phase {number}")
        for number, window in enumerate(incident.list_phase_windows(), start=1)
    ]


def make_timeline(recorded: RecordedIncident, changes: Sequence[Change], deliveries: Sequence[Delivery]) -> Table:
    """Build a row for each event."""
    incident = recorded.incident
    events = [*_list_rollouts(recorded, changes), *_list_phases(incident)]
    for sent in deliveries:
        text = f"{_NOTICES.get(sent.kind, sent.kind)}, to {sent.receiver}: {sent.state.value}."
        events.append((sent.time, ("Notice", text, "")))
    if incident.until is not None:
        events.append((incident.until, ("End", _describe_end(recorded), "")))
    rows = [(make_time_span(time), *cells) for time, cells in sorted(events, key=itemgetter(0))]
    return Table("Timeline", _HEADS, rows)


def _describe_end(recorded: RecordedIncident) -> str:
    """Say how an incident ended. A backlog also ends when users give up, which must not read as a recovery."""
    if recorded.ending is not Ending.OVER:
        return "The end was not observed."
    incident = recorded.incident
    if not incident.cancelled_count:
        return "No request was late any more."
    verb = "was" if incident.cancelled_count == 1 else "were"
    return (
        f"No request was late any more, but {incident.cancelled_count:,} of {incident.request_count:,} {verb} never "
        "served: a request is given up when its object is deleted or changed."
    )


def _list_phases(incident: Incident) -> Iterator[tuple[float, Row]]:
    phases = incident.list_phases()
    for number, (phase, window) in enumerate(zip(phases, incident.list_phase_windows(), strict=True), start=1):
        is_present = incident.until is None and not incident.is_recovering and number == len(phases)
        name = Span(f"Phase {number}", "word", "critical" if is_present else "")
        # The step of the present phase stands once on the page, where it is current.
        yield (
            phase.since,
            (name, _describe(phase, window, is_present=is_present), "" if is_present else phase.next_step),
        )


def _describe(phase: IncidentPhase, window: Window, *, is_present: bool) -> str:
    cause = capitalise(describe_phase_cause(phase, is_over=not is_present))
    length = format_age(window.seconds) + " so far" * is_present
    cost = f"; late requests waited {format_age(phase.waiting_seconds)} in all" if phase.waiting_seconds else ""
    evidence = phase.account or " ".join(phase.quote.split())
    return f"{cause} ({length}{cost}). {'' if is_present else evidence}".rstrip()


def _list_rollouts(recorded: RecordedIncident, changes: Sequence[Change]) -> Iterator[tuple[float, Row]]:
    """Yield the changes of settings in and around the incident, and the rollouts of phases that none of them is."""
    incident, address = recorded.incident, url_for("pages.changes", name=recorded.operator)
    unnamed = [phase for phase in incident.phases if phase.is_rollout]
    for change in sorted(changes, key=lambda change: change.since):
        time = change.since
        phase = next((phase for phase in reversed(unnamed) if _has_begun(change, phase)), None)
        if phase is not None:
            unnamed.remove(phase)
            time = phase.rollout or phase.since
        if incident.since - _AROUND_SECONDS <= time <= incident.last_late + _AROUND_SECONDS:
            yield time, ("Rollout", Span(use_arrows(change.description), href=address), "")
    yield from ((phase.since, ("Rollout", "The operator started with other settings.", "")) for phase in unnamed)


def _has_begun(change: Change, phase: IncidentPhase) -> bool:
    """Whether a change is the rollout that began a phase: both name the same start of the operator.

    Phases of earlier releases name none, but begin when that process took over. A change whose start was not seen has
    the time of a later report.
    """
    if change.rollout is None:
        return -USUAL_HANDOVER_SECONDS <= change.time - phase.since <= _SIGHTING_SECONDS
    if phase.rollout is None:
        return abs(phase.since - change.rollout) <= USUAL_HANDOVER_SECONDS
    return phase.rollout == change.rollout
