"""The driver's own record: how long each request waited for the operator, and which periods missed the objective.

It is computed from the raw inputs alone, without any code of the product.
"""

import re
import statistics
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from lab.shift.driver import Shift
from lab.shift.faults import HOT_KEY
from lab.shift.inputs import read_log, read_scrapes, read_watches
from lab.shift.job_ends import JobEnd, list_job_ends
from lab.shift.phases import (
    TruePhase,
    add_slow_host,
    divide_into_phases,
    has_one_cause,
    list_main_causes,
    read_stated_phases,
)
from lab.shift.plan import ROLLOUT, Happening
from lab.shift.server_parts import measure_shares, measure_write_seconds
from lab.shift.starvation import MIN_STARVED_SECONDS, Starved, list_starved
from lab.shift.waits import OBJECTIVE_SECONDS, Request, Turn, list_requests

_LATE_SHARE: Final = 0.05
_JUDGED_SECONDS: Final = 600.0
"""A share of 5 % says little about a dozen requests, so a shorter period is judged with the time before it."""
_MIN_LATE_REQUESTS: Final = 3
"""More than 5 % of the 50 requests of ten ordinary minutes; it decides where the record is shorter or quieter."""
_PAUSE_SECONDS: Final = 120.0
"""Late requests that are less far apart belong to one period; about ten ordinary requests arrive in that time."""
_HANDOVER_SECONDS: Final = 30.0
"""Once its Pod has started, a new operator waits 15 s for the old one's lease, and then fills its caches."""
_RECONCILES: Final = re.compile(r'^controller_runtime_reconcile_total\{controller="(\w+)".*\} (\S+)$', re.MULTILINE)
_PROCESS_START: Final = re.compile(r"^process_start_time_seconds (\S+)$", re.MULTILINE)


class TrueIncident(msgspec.Struct):
    """A period that missed the objective, or had harms; the delay is the median of its late requests, if any."""

    since: float
    until: float
    late_count: int
    delay_seconds: float
    faults: list[str]
    causes: list[str]
    """The right finding codes once it is over; none if no fault was injected, so that any cause may be right."""
    grace_seconds: float = 0.0
    """How much later than usual it can be noticed, because it began with clean-ups or with harms."""
    part_shares: dict[str, float] = {}
    """The share of the operator's time in each webhook and priority level."""
    phases: list[TruePhase] = []
    """None without a fault."""

    @property
    def noticeable_since(self) -> float:
        return self.since + self.grace_seconds


class Truth(msgspec.Struct):
    """All that a shift is scored against."""

    incidents: list[TrueIncident]
    requests: list[Request]
    reconciles: list[tuple[float, dict[str, int]]]
    """The operator's own counts by controller, since the first scrape and over its restarts."""
    job_ends: list[JobEnd] = []
    starved: list[Starved] = []


@dataclass(slots=True)
class Trouble:
    """A time with late requests, or in which one object starved or waited for its wrong failure."""

    since: float
    until: float
    noticeable_since: float
    late: list[Request] = field(default_factory=list)


def list_harms(job_ends: Iterable[JobEnd], starved: Iterable[Starved]) -> Iterator[Trouble]:
    """Yield what makes an incident whatever the objective says."""
    for end in job_ends:
        if end.is_failed_wrongly and end.ray_ended_at is not None:
            yield Trouble(end.ray_ended_at, end.kuberay_ended_at, noticeable_since=end.kuberay_ended_at)
    for one in starved:
        yield Trouble(one.since, one.until, noticeable_since=one.since + MIN_STARVED_SECONDS)


def find_incidents(
    requests: Sequence[Request],
    happenings: Sequence[Happening],
    measure_writes: Callable[[float, float], float] = lambda _since, _until: 0.0,
    *,
    harms: Iterable[Trouble] = (),
    operator_start_seconds: float = 0.0,
) -> list[TrueIncident]:
    """Return the periods that missed the objective or had harms; those that are close together are one."""
    missed = _list_missed_periods(requests, happenings, operator_start_seconds + _HANDOVER_SECONDS)
    joined: list[Trouble] = []
    for trouble in sorted((*missed, *harms), key=lambda trouble: trouble.since):
        if not joined or trouble.since > joined[-1].until + _PAUSE_SECONDS:
            joined.append(Trouble(trouble.since, trouble.until, trouble.noticeable_since))
        last = joined[-1]
        last.until = max(last.until, trouble.until)
        last.noticeable_since = min(last.noticeable_since, trouble.noticeable_since)
        last.late += [request for request in trouble.late if request not in last.late]
    return [_make_incident(trouble, happenings, measure_writes) for trouble in joined]


def _list_missed_periods(
    requests: Sequence[Request], happenings: Sequence[Happening], handover_seconds: float
) -> Iterator[Trouble]:
    """Yield the periods in which more than 5 % of a category's requests were late, except a rollout's handover."""
    for period, late in _group_late_requests(requests):
        judged_since = min(period.since, period.until - _JUDGED_SECONDS)
        judged = Counter(
            request.category for request in requests if judged_since <= request.turns[0].since <= period.until
        )
        late_counts = Counter(request.category for request in late)
        is_met = all(count <= _LATE_SHARE * judged[category] for category, count in late_counts.items())
        if len(late) < _MIN_LATE_REQUESTS or is_met:
            continue
        rollouts = (happening.since for happening in happenings if happening.name == ROLLOUT)
        if not any(time <= period.since and period.until <= time + handover_seconds for time in rollouts):
            yield Trouble(period.since, period.until, _find_noticeable_time(late, period), late)


def _make_incident(
    trouble: Trouble, happenings: Sequence[Happening], measure_writes: Callable[[float, float], float]
) -> TrueIncident:
    period, late = Turn(trouble.since, trouble.until), trouble.late
    faults = [one for one in happenings if one.causes and one.since <= period.until and period.since <= one.until]
    # Beside another fault, the hot key is not what delays the requests.
    decisive = [fault for fault in faults if fault.name != HOT_KEY] or faults
    causes = sorted({cause for fault in decisive for cause in fault.causes})
    phases = divide_into_phases(period.since, period.until, decisive, happenings) if faults else []
    add_slow_host(phases, measure_writes)
    if not has_one_cause(phases):
        causes = list_main_causes(phases, late)
    median = statistics.median(_sum_delay_seconds(request, period) for request in late) if late else 0.0
    names = [fault.name for fault in faults]
    grace = trouble.noticeable_since - period.since
    return TrueIncident(period.since, period.until, len(late), median, names, causes, grace, {}, phases)


def _find_noticeable_time(late: Sequence[Request], period: Turn) -> float:
    first_overdue = min(
        turn.since + OBJECTIVE_SECONDS[request.category]
        for request in late
        for turn in request.turns
        if _is_long(turn) and turn.since >= period.since
    )
    return first_overdue - OBJECTIVE_SECONDS["start"]


def _sum_delay_seconds(request: Request, period: Turn) -> float:
    """Return a request's delay without a long turn after the period, which belongs to a later one."""
    later = (turn for turn in request.turns if _is_long(turn) and turn.since > period.until)
    return request.delay_seconds - sum(turn.until - turn.since for turn in later)


def _is_long(turn: Turn) -> bool:
    return turn.until - turn.since > OBJECTIVE_SECONDS["start"] / 2.0


def _group_late_requests(requests: Sequence[Request]) -> Iterator[tuple[Turn, list[Request]]]:
    # Of a late request's two turns, one may have been quick, and minutes before the trouble.
    waits = [(turn, request) for request in requests for turn in request.turns if request.is_late and _is_long(turn)]
    groups: list[tuple[Turn, dict[int, Request]]] = []
    for turn, request in sorted(waits, key=lambda wait: wait[0].since):
        if not groups or turn.since > groups[-1][0].until + _PAUSE_SECONDS:
            groups.append((Turn(turn.since, turn.until), {}))
        period, late = groups[-1]
        period.until = max(period.until, turn.until)
        late[id(request)] = request
    return ((period, list(late.values())) for period, late in groups)


def count_reconciles(folder: Path) -> Iterator[tuple[float, dict[str, int]]]:
    """Yield the operator's own counts at each scrape, by controller and since the first one."""
    total, before, process = Counter[str](), Counter[str](), None
    for scrape in read_scrapes(folder):
        if scrape.target != "operator" or scrape.text is None:
            continue
        counts = Counter[str]()
        for controller, value in _RECONCILES.findall(scrape.text):
            counts[controller] += round(float(value))
        started = round(float(_PROCESS_START.findall(scrape.text)[0]))
        if process is not None:
            total += counts - before if abs(started - process) <= 1 else counts
        before, process = counts, started
        yield scrape.time, dict(total)


def find_truth(shift: Shift, inputs: Path) -> Truth:
    """The driver knows which objects it broke on purpose; their waits do not count."""
    mistaken = {path for happening in shift.happenings for path in happening.mistaken}
    found = list_requests(read_watches(inputs), read_log(inputs), shift.end)
    requests = [request for request in found if request.subject.split()[1] not in mistaken]
    # A rollout that follows the recommendation is not planned, but each one changes the settings.
    planned = [happening.since for happening in shift.happenings if happening.name == ROLLOUT]
    times = (time for time, _ in shift.settings[1:] if all(abs(time - one) > _HANDOVER_SECONDS for one in planned))
    rollouts = [Happening(ROLLOUT, time, time) for time in times]
    job_ends = list(list_job_ends(read_watches(inputs)))
    starved = list(list_starved(read_watches(inputs), read_log(inputs), shift.end))
    incidents = find_incidents(
        requests,
        [*shift.happenings, *rollouts],
        partial(measure_write_seconds, inputs),
        harms=list_harms(job_ends, starved),
        operator_start_seconds=shift.operator_start_seconds,
    )
    stated = read_stated_phases(inputs.parent, shift.start)
    for incident in incidents:
        if own := [phase for phase in stated if phase.since < incident.until and incident.since < phase.until]:
            incident.phases = own
        incident.part_shares = measure_shares(inputs, incident.since, incident.until)
    return Truth(incidents, requests, list(count_reconciles(inputs)), job_ends, starved)
