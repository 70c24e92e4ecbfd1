"""Gives incidents an identity across analyses: the begin that was first seen, however the window has moved since.

Each report's summary stores its incidents, so the last one has what the next must continue, and all are the history.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from advisor.delay.measure import CALM_SECONDS
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident
from advisor.model.report import Report
from advisor.report.summary.headline import get_leading_incident, make_headline


def continue_incidents(report: Report, known: Sequence[Incident], *, mixes_settings: bool = False) -> Report:
    """Return a report whose incidents continue the known ones, which are those of the report before it.

    A report that ``mixes_settings`` judges the time before a rollout by the new ones, so the known causes stay.
    """
    if report.delay is None:  # nothing is measured, so nothing has ended
        return replace(report, incidents=tuple(incident for incident in known if incident.until is None))
    continued = [_continue(incident, known, keeps_cause=mixes_settings) for incident in report.incidents]
    # A rollout, or a pause of the service, can leave the end of an incident outside of the window.
    ended = [
        replace(incident, until=incident.last_late, waiting_count=0)
        for incident in known
        if incident.until is None and all(other.since != incident.since for other in continued)
    ]
    incidents = tuple(sorted((*ended, *continued), key=lambda incident: incident.since))
    if incidents == report.incidents:
        return report
    report = replace(report, incidents=incidents)
    leading = get_leading_incident(report)
    if leading is not None and report.state is not None:
        report = replace(report, state=replace(report.state, since=format_instant(leading.since)))
    return replace(report, verdict=make_headline(report))


def _continue(incident: Incident, known: Sequence[Incident], *, keeps_cause: bool) -> Incident:
    earlier = next((other for other in known if _is_same(other, incident)), None)
    if earlier is None:
        return incident
    # Without a cause, the samples that proved it may have left the window.
    if incident.cause is None or (keeps_cause and earlier.cause is not None):
        incident = replace(incident, cause=earlier.cause, reason=earlier.reason, holders=earlier.holders)
    if incident.longest_seconds >= earlier.longest_seconds and _get_cost(incident) >= _get_cost(earlier):
        return replace(incident, since=earlier.since)
    # The window has lost its first part, so what is known of that is the better lower bound.
    return replace(
        incident,
        since=earlier.since,
        delay_seconds=earlier.delay_seconds,
        high_seconds=earlier.high_seconds,
        longest_seconds=max(earlier.longest_seconds, incident.longest_seconds),
        request_count=earlier.request_count,
        total_seconds=earlier.total_seconds,
        kinds=earlier.kinds,
        objects=earlier.objects,
    )


def _is_same(earlier: Incident, later: Incident) -> bool:
    """Whether no calm time lies between them."""
    return later.since < earlier.last_late + CALM_SECONDS and earlier.since < later.last_late


def _get_cost(incident: Incident) -> float:
    return incident.total_seconds or 0.0


def has_turned(measured: Sequence[Incident], known: Sequence[Incident]) -> bool:
    """Whether the measure shows the begin or the end of an incident that the last report does not have."""
    ongoing = next((incident for incident in measured if incident.until is None), None)
    if any(incident.until is None for incident in known):
        return ongoing is None
    # A report ends an incident as soon as the operator is idle, and the measure only after a calm time.
    return ongoing is not None and all(incident.last_late < ongoing.last_late for incident in known)
