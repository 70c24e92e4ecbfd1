"""The outages of an observation, and the loads whose delay says nothing about the settings."""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from advisor.analysis.diagnosing import Diagnosed
from advisor.knowledge.defaults import USUAL_HANDOVER_SECONDS
from advisor.model.advice import HardLoad
from advisor.model.finding import FindingCode, Severity
from advisor.model.incident import Incident, LoadDelay, Request
from advisor.model.signal import Window
from advisor.signals.observations import Observations

_LINKS: Final = (FindingCode.CPU_LIMITED, FindingCode.MEMORY_LIMITED)
"""Findings by which an exit of the operator may be due to its settings. Slower writes show as a capacity."""


def find_outages(observed: Observations, diagnosed: Diagnosed) -> list[Window]:
    """Return the times in which no Pod was created, or the operator was down for a reason apart from its settings."""
    outages, is_linked = observed.activity.list_outages(observed.scrapes), False
    for diagnosis in diagnosed.diagnoses:
        has_link = any(found.code in _LINKS and found.severity is not Severity.INFO for found in diagnosis.findings)
        if (episode := diagnosis.case.episode).is_outage and not (is_linked or has_link):
            outages.append(episode.window)
        is_linked = has_link
    return outages


def find_inherited(incidents: Iterable[Incident], change_times: Collection[float]) -> list[Window]:
    """Return the rest of each incident after a change of settings in its middle, which has not caused its backlog."""
    return [
        Window(time, incident.last_late)
        for incident in incidents
        for time in change_times
        if incident.since + USUAL_HANDOVER_SECONDS < time < incident.last_late
    ]


def cut_request(request: Request, time: float) -> Request | None:
    """Return a request with only its waits before a Unix time; None if it had none."""
    turns = tuple((start, min(end, time)) for start, end in request.list_turns(time) if start < time)
    return replace(request, turns=turns, waiting_since=None) if turns else None


def mark_delays(
    delays: Iterable[LoadDelay], outages: Sequence[Window], inherited: Sequence[Window], loads: Iterable[HardLoad]
) -> tuple[LoadDelay, ...]:
    """Mark the late delays that met an outage or an inherited backlog, or belong to a disturbed occurrence."""
    occurrences = (Window(seen.since, seen.until) for load in loads for seen in load.occurrences if seen.is_disturbed)
    disturbances = (*outages, *occurrences)

    def is_disturbed(delay: LoadDelay) -> bool:
        until = delay.until + delay.delay_seconds
        has_met = any(window.start < until and delay.since < window.end for window in disturbances)
        return delay.is_late and (has_met or any(delay.since in window for window in inherited))

    return tuple(replace(delay, is_disturbed=is_disturbed(delay)) for delay in delays)
