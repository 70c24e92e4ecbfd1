"""Scores how a source follows an incident: its present cause, the notices of its phases, and estimates of its end."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal, NamedTuple

from lab.shift.channels import Said
from lab.shift.phases import BACKLOG, TruePhase, has_one_cause
from lab.shift.truth import TrueIncident
from lab.shift.waits import Request

Cause = Literal["right", "open", "false", "missed"]
_DRAINED_SECONDS: Final = 60
_ESTIMATE_FACTOR: Final = 1.5
_ESTIMATE_SECONDS: Final = 60.0
_WORKERS: Final = ("workers-saturated", "all reconcile workers are busy")
"""The code and the headline of the baseline that always blames the workers."""


class Reading(NamedTuple):
    """What a source showed at one time; `incident` is the one that it listed as ongoing."""

    time: float
    incident: dict[str, Any] | None
    headline: str


class JudgedCause(NamedTuple):
    """The cause at one reading, and whether blaming the workers would have been right."""

    reading: Reading
    phase: TruePhase
    cause: Cause
    is_baseline_right: bool


class Estimate(NamedTuple):
    """The seconds from a reading to the end of its incident; None without an estimate."""

    time: float
    true_seconds: float
    seconds: float | None

    @property
    def is_close(self) -> bool:
        if self.seconds is None:
            return False
        low, high = sorted((self.seconds, self.true_seconds))
        return high - low <= _ESTIMATE_SECONDS or high <= _ESTIMATE_FACTOR * low


@dataclass(frozen=True, slots=True)
class PhaseScore:
    """How one source followed one true incident."""

    causes: list[JudgedCause]
    announcements: dict[str, float | None]
    """For each further fault that lasted, the seconds from its begin to its notice."""
    needless_notices: list[Said]
    """Notices of a phase that name no active fault, repeat one, or belong to an incident with one cause."""
    estimates: list[Estimate]
    baseline_estimates: list[Estimate]


def list_readings(said: Sequence[Said]) -> list[Reading]:
    """Join each list of incidents with the headline that was read last."""
    readings, headline = [], ""
    for statement in said:
        if statement.channel == "state":
            headline = statement.body.get("headline") or ""
        elif statement.channel == "incidents":
            ongoing = (incident for incident in statement.body["incidents"] if incident["until"] is None)
            readings.append(Reading(statement.time, next(ongoing, None), headline))
    return readings


def list_phase_notices(notices: Sequence[Said]) -> Iterator[Said]:
    """Yield the notices of kind ``worse`` about an incident that has been announced before."""
    announced = set()
    for notice in notices:
        if (incident_id := notice.body.get("incident_id")) is not None:
            if incident_id in announced and notice.body["kind"] == "worse":
                yield notice
            announced.add(incident_id)


def score_phases(
    incident: TrueIncident,
    limit_seconds: float,
    readings: Sequence[Reading],
    alarms: tuple[Sequence[Said], Sequence[Said]],
    requests: Sequence[Request] | None,
) -> PhaseScore:
    """Score a source in one incident.

    Args:
        incident: the truth.
        limit_seconds: the time after each change that is left out.
        readings: those of the whole shift.
        alarms: the notices of this incident's begin, and those of its phases.
        requests: those of the driver's record; None if the shift ended before the incident.
    """
    causes = [
        JudgedCause(reading, phase, _judge_cause(phase, reading), phase.find_fault(*_WORKERS) is not None)
        for phase in incident.phases
        for reading in readings
        if max(phase.since, incident.noticeable_since) + limit_seconds <= reading.time < phase.until
    ]
    draining = [] if requests is None else _list_draining(incident, readings, requests)
    return PhaseScore(
        causes,
        *_judge_notices(incident.phases, limit_seconds, *alarms),
        [Estimate(one.time, incident.until - one.time, _get_estimate(one)) for one in draining],
        [Estimate(one.time, incident.until - one.time, _extrapolate(requests or (), one.time)) for one in draining],
    )


def _judge_cause(phase: TruePhase, reading: Reading) -> Cause:
    if reading.incident is None:
        return "missed"
    if (code := reading.incident.get("cause")) is None:
        return "open"
    return "false" if phase.find_fault(code, reading.headline) is None else "right"


def _judge_notices(
    phases: Sequence[TruePhase], limit_seconds: float, begin_notices: Sequence[Said], phase_notices: Sequence[Said]
) -> tuple[dict[str, float | None], list[Said]]:
    """The begin announces the faults of the first phase. The backlog may have a notice, but needs none."""
    if has_one_cause(phases):
        return {}, list(phase_notices)
    begins: dict[str, float] = {}
    seconds = Counter[str]()
    for phase in phases:
        begins = dict.fromkeys(phase.causes, phase.since) | begins
        seconds.update(dict.fromkeys(phase.causes, round(phase.until - phase.since)))
    announced = dict.fromkeys(phases[0].causes, phases[0].since)
    needless = []
    for notice in (*begin_notices, *phase_notices):
        name = _find_announced_fault(phases, notice, limit_seconds)
        if name is not None and name not in announced:
            announced[name] = notice.time
        elif notice in phase_notices:
            needless.append(notice)
    due = (name for name in seconds if seconds[name] >= limit_seconds and name not in (BACKLOG, *phases[0].causes))
    return {name: announced[name] - begins[name] if name in announced else None for name in due}, needless


def _find_announced_fault(phases: Sequence[TruePhase], notice: Said, limit_seconds: float) -> str | None:
    recent = (phase for phase in reversed(phases) if phase.since <= notice.time <= phase.until + limit_seconds)
    names = (phase.find_fault(notice.body.get("code"), notice.body.get("summary", "")) for phase in recent)
    return next(filter(None, names), None)


def _count_waiting(requests: Sequence[Request], time: float) -> int:
    return sum(turn.since <= time < turn.until for request in requests for turn in request.turns)


def _list_draining(incident: TrueIncident, readings: Sequence[Reading], requests: Sequence[Request]) -> list[Reading]:
    """Return the readings of the last phase from a minute after its backlog was largest.

    A drain that a further fault or a rollout interrupts has no true end.
    """
    if not incident.phases or not (last := incident.phases[-1]).is_served:
        return []
    own = [reading for reading in readings if last.since <= reading.time < incident.until]
    peak = max(reversed(own), key=lambda reading: _count_waiting(requests, reading.time), default=None)
    return [reading for reading in own if peak is not None and reading.time >= peak.time + _DRAINED_SECONDS]


def _get_estimate(reading: Reading) -> float | None:
    outlook = (reading.incident or {}).get("outlook") or {}
    return None if (clears_at := outlook.get("clears_at")) is None else max(0.0, clears_at - reading.time)


def _extrapolate(requests: Sequence[Request], time: float) -> float | None:
    """The baseline: the true backlog goes on shrinking as in the last minute."""
    before, now = (_count_waiting(requests, one) for one in (time - _DRAINED_SECONDS, time))
    return _DRAINED_SECONDS * now / (before - now) if before > now else None
