"""Finds the times in which a late request says nothing about the operator's settings.

Suppose that a webhook is down from 10:00 to 10:05, so that no Pod is created. A burst at 10:02 is then late with any
settings. If its delay counted, the advisor would ask for more workers, or blame a harmless change of settings. So such
a delay is marked as *disturbed*, and judges no settings.

The same holds for a backlog that new settings have *inherited*. If an incident lasts from 11:00 to 11:20, and the
settings change at 11:08, the requests from 11:08 on wait behind work that piled up under the old settings. A change at
the very beginning of an incident inherits nothing (see `find_inherited`).
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from advisor.analysis.diagnosing import Diagnosed
from advisor.diagnosis.engine import Diagnosis
from advisor.model.advice import HardLoad
from advisor.model.finding import FindingCode, Severity
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.incident import Incident, LoadDelay, Request
from advisor.model.signal import Window
from advisor.signals.observations import Observations

_LIMIT_FINDINGS: Final = (FindingCode.CPU_LIMITED, FindingCode.MEMORY_LIMITED)
"""If the operator goes down with one of these findings as a warning or worse, in the episode of the downtime or in the
one before, its own CPU or memory limit may be the reason. That downtime then does count against its settings. Too many
workers need no entry here: they slow the writes down, which is learnt as the API server's capacity."""


def find_outages(observed: Observations, diagnosed: Diagnosed) -> list[Window]:
    """Return the times in which the operator could serve nothing, for a reason other than its own settings.

    These are the times in which the API server refused to create Pods, followed by the times in which the operator was
    down. A downtime is left out if it, or the episode just before it, has a warning or a critical finding about the CPU
    or memory limit, since that limit may have brought the operator down.
    """
    outages = observed.activity.list_outages(observed.scrapes)
    was_limited_before = False
    for diagnosis in diagnosed.diagnoses:
        episode = diagnosis.case.episode
        is_limited = _has_limit_finding(diagnosis)
        if episode.is_outage and not is_limited and not was_limited_before:
            outages.append(episode.window)
        was_limited_before = is_limited
    return outages


def _has_limit_finding(diagnosis: Diagnosis) -> bool:
    """Whether an episode has a warning or a critical finding about the operator's CPU limit or memory limit."""
    problems = (finding for finding in diagnosis.findings if finding.severity is not Severity.INFO)
    return any(finding.code in _LIMIT_FINDINGS for finding in problems)


def find_inherited(incidents: Iterable[Incident], change_times: Collection[float]) -> list[Window]:
    """Return the times in which new settings worked on the backlog of an incident that had begun before them.

    Each window reaches from a change of settings to the incident's last late request. A change within the incident's
    first `USUAL_HANDOVER_SECONDS` gives no window: a rollout takes up to that long, so the change itself may have
    caused the incident.

    >>> incident = Incident(since=0.0, until=None, last_late=1200.0, delay_seconds=60.0, longest_seconds=90.0)
    >>> find_inherited([incident], change_times=[5.0, 480.0])
    [Window(start=480.0, end=1200.0)]
    """
    inherited = []
    for incident in incidents:
        for change_time in change_times:
            if incident.since + USUAL_HANDOVER_SECONDS < change_time < incident.last_late:
                inherited.append(Window(change_time, incident.last_late))
    return inherited


def cut_request(request: Request, time: float) -> Request | None:
    """Return a request as if the data had ended at a Unix time; None if it had not waited for the operator by then.

    A wait that lasts beyond that time ends there, and later waits are dropped.
    """
    turns = tuple((start, min(end, time)) for start, end in request.list_turns(time) if start < time)
    return replace(request, turns=turns, waiting_since=None) if turns else None


def mark_delays(
    delays: Iterable[LoadDelay], outages: Sequence[Window], inherited: Sequence[Window], loads: Iterable[HardLoad]
) -> tuple[LoadDelay, ...]:
    """Return all delays, with `is_disturbed` set on the late ones by which no change of settings may be judged.

    Each delay is that of a group of similar requests. A late delay is disturbed if its requests arrived or waited
    during one of the `outages`, or during an occurrence of one of the `loads` that is disturbed itself. It is also
    disturbed if its first request arrived in an `inherited` backlog. A delay that is in time is never disturbed.

    A group counts as waiting from its first arrival until its last arrival plus its delay.
    """
    disturbances = list(outages)
    for load in loads:
        disturbed_occurrences = (occurrence for occurrence in load.occurrences if occurrence.is_disturbed)
        disturbances += [Window(occurrence.since, occurrence.until) for occurrence in disturbed_occurrences]

    def is_disturbed(delay: LoadDelay) -> bool:
        if not delay.is_late:
            return False
        # `delay.until` is the arrival of the group's last request, which then still waited.
        waited_until = delay.until + delay.delay_seconds
        has_met_disturbance = any(window.start < waited_until and delay.since < window.end for window in disturbances)
        return has_met_disturbance or any(delay.since in window for window in inherited)

    return tuple(replace(delay, is_disturbed=is_disturbed(delay)) for delay in delays)
