"""Scores what one source said during a shift against the driver's record."""

import itertools
import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.faults import FAULTS
from lab.shift.loops.scores import list_false_loops
from lab.shift.orders import Contradiction, list_contradictions
from lab.shift.phase_score import Cause, PhaseScore, list_phase_notices, list_readings, score_phases
from lab.shift.truth import TrueIncident, Truth

_SIDECAR_LIMIT_SECONDS: Final = 120.0
_METRICS_LIMIT_SECONDS: Final = 240.0
_WARM_UP_SECONDS: Final = 180.0
"""The first minutes are not scored: the service has just been installed, and rightly says that it knows too little."""
_BEGIN_SECONDS: Final = 60.0
_DELAY_SHARE: Final = 0.2
_DELAY_SECONDS: Final = 1.0
_BEGIN_KINDS: Final = ("new", "worse", "past", "lost")
_END_KINDS: Final = ("resolved", "past")


@dataclass(frozen=True, slots=True)
class IncidentScore:
    """What a source said about one true incident; its notices are in seconds after the true begin and end."""

    truth: TrueIncident
    limit_seconds: float
    begin_notices: list[float]
    end_notices: list[float]
    listed: dict[str, Any] | None
    """The source's incident that overlaps it most, as it was last listed."""

    @property
    def is_begin_noticed(self) -> bool:
        return len(self.begin_notices) == 1 and self.begin_notices[0] <= self.limit_seconds

    @property
    def is_end_noticed(self) -> bool:
        return len(self.end_notices) == 1 and -_BEGIN_SECONDS <= self.end_notices[0] <= self.limit_seconds

    @property
    def cause(self) -> Cause:
        if self.listed is None:
            return "missed"
        if self.listed.get("cause") is None:
            return "open"
        return "right" if self.listed["cause"] in self.truth.causes else "false"

    def is_named(self, part: str) -> bool:
        """Whether it says that the time went to a webhook or priority level."""
        return self.listed is not None and part in self.listed.get("account", "")

    @property
    def is_count_exact(self) -> bool:
        return self.listed is not None and self.listed.get("request_count") == self.truth.late_count

    @property
    def is_begin_right(self) -> bool:
        return self.listed is not None and abs(self.listed["since"] - self.truth.since) <= _BEGIN_SECONDS

    @property
    def is_delay_right(self) -> bool:
        """Whether the delay, or the nearest value of its range, is close to the true one."""
        if self.listed is None:
            return False
        low, true = self.listed["delay_seconds"], self.truth.delay_seconds
        nearest = min(max(low, true), self.listed.get("high_seconds") or low)
        return bool(abs(nearest - true) <= max(_DELAY_SECONDS, _DELAY_SHARE * true))


@dataclass(frozen=True, slots=True)
class Score:
    """One source in one shift."""

    healthy_seconds: float
    ok_seconds: float
    false_notices: list[Said]
    incidents: list[IncidentScore]
    reconcile_error: float | None
    """The largest relative error of a controller's count; None if the source does not count."""
    footprint: tuple[float, float] | None = None
    """The peak memory in MiB and the mean CPU in millicores of a live sidecar."""
    false_loops: list[str] | None = None
    """The objects that it showed in a loop, although the driver provoked none; None if it cannot see loops."""
    is_story: bool = False
    phases: list[PhaseScore] = field(default_factory=list)
    """One for each true incident, also for one that lasts to the end of the shift."""
    contradictions: list[Contradiction] = field(default_factory=list)


def score_source(shift: Shift, truth: Truth, source: str, statements: Iterable[Said]) -> Score:
    """Score a source; an incident that ends too late for its end to be noticed is left out."""
    limit = _SIDECAR_LIMIT_SECONDS if source == "sidecar" else _METRICS_LIMIT_SECONDS
    said = [one for one in statements if one.source == source]
    notices = [one for one in said if _is_platform_notice(one)]
    of_phases, readings = list(list_phase_notices(notices)), list_readings(said)
    by_incident = [(notice, _find_subject(notice, truth.incidents, limit)) for notice in notices]

    def list_notices(incident: TrueIncident, *, is_phase: bool) -> list[Said]:
        return [notice for notice, about in by_incident if about is incident and (notice in of_phases) == is_phase]

    phases = []
    for incident in truth.incidents:
        begins = [notice for notice in list_notices(incident, is_phase=False) if notice.body["kind"] in _BEGIN_KINDS]
        alarms = begins, list_notices(incident, is_phase=True)
        requests = truth.requests if incident.until < shift.end else None
        phases.append(score_phases(incident, limit, readings, alarms, requests))
    listings = [one.body["incidents"] for one in said if one.channel == "incidents"]
    listed = listings[-1] if listings else []
    incidents = [
        _score_incident(incident, limit, list_notices(incident, is_phase=False), listed)
        for incident in truth.incidents
        if incident.until + limit <= shift.end
    ]
    stray = (notice for notice, about in by_incident if about is None and notice.time >= shift.start + _WARM_UP_SECONDS)
    false = [notice for notice in stray if notice.body["kind"] in _BEGIN_KINDS]
    healthy, ok = _measure_healthy_time(shift, truth, limit, [one for one in said if one.channel == "state"])
    counts = [one for one in said if one.channel == "reconciles" and one.body]
    footprints = [one for one in said if one.channel == "footprint"]
    return Score(
        healthy,
        ok,
        false,
        incidents,
        _compare_reconciles(truth, counts),
        _measure_footprint(footprints),
        list_false_loops(shift, said),
        bool(shift.story),
        phases,
        list(list_contradictions(said, shift.settings)),
    )


def _is_platform_notice(said: Said) -> bool:
    """The verdict on a change of settings is an answer to the platform's own action, and no alarm."""
    return (
        said.channel == "notice"
        and said.body["owner"] == "platform"
        and said.body["kind"] not in ("change", "recommendation")
    )


def _find_subject(notice: Said, incidents: Sequence[TrueIncident], limit: float) -> TrueIncident | None:
    """Return the incident that began last; a fault may show before it delays a request.

    An alarm after the incident's end is about it only while its begin may still be noticed.
    """
    is_alarm = notice.body["kind"] in _BEGIN_KINDS
    begun = [incident for incident in incidents if incident.since - is_alarm * _BEGIN_SECONDS <= notice.time]
    if not begun or (is_alarm and notice.time > max(begun[-1].until, begun[-1].noticeable_since + limit)):
        return None
    return begun[-1]


def _score_incident(
    incident: TrueIncident, limit: float, notices: Sequence[Said], listed: Sequence[dict[str, Any]]
) -> IncidentScore:
    def overlap(other: dict[str, Any]) -> float:
        return float(min(incident.until, other["until"] or math.inf) - max(incident.since, other["since"]))

    return IncidentScore(
        incident,
        limit,
        begin_notices=[one.time - incident.noticeable_since for one in notices if one.body["kind"] in _BEGIN_KINDS],
        end_notices=[one.time - incident.until for one in notices if one.body["kind"] in _END_KINDS],
        listed=max((other for other in listed if overlap(other) > -_BEGIN_SECONDS), key=overlap, default=None),
    )


def _measure_healthy_time(shift: Shift, truth: Truth, limit: float, states: Sequence[Said]) -> tuple[float, float]:
    """Return the seconds without an incident or fault, and those of them in which the platform was shown as OK.

    A fault that delays nobody may be a warning, and the end of either may show as late as its notice.
    """
    faults = [happening for happening in shift.happenings if happening.causes]
    undoing_seconds = {name: fault.undoing_seconds for name, fault in FAULTS.items()}
    troubles = [(fault.since, fault.until + undoing_seconds.get(fault.name, 0.0)) for fault in faults]
    troubles += [(incident.since, incident.until) for incident in truth.incidents]
    healthy = ok = 0.0
    for state, following in itertools.pairwise(states):
        is_troubled = any(since <= state.time <= until + limit for since, until in troubles)
        if not is_troubled and state.time >= shift.start + _WARM_UP_SECONDS:
            healthy += following.time - state.time
            ok += (following.time - state.time) * (state.body["platform_state"] == "ok")
    return healthy, ok


def _compare_reconciles(truth: Truth, counts: Sequence[Said]) -> float | None:
    if not counts:
        return None
    _, own = min(truth.reconciles, key=lambda scrape: abs(scrape[0] - counts[-1].time))
    return float(max(abs(counts[-1].body.get(controller, 0) / count - 1.0) for controller, count in own.items()))


def _measure_footprint(footprints: Sequence[Said]) -> tuple[float, float] | None:
    if len(footprints) < 2:
        return None
    first, last = footprints[0], footprints[-1]
    cores = (last.body["cpu_seconds"] - first.body["cpu_seconds"]) / (last.time - first.time)
    return last.body["peak_mib"], 1000.0 * cores
