"""Incidents and the operator delay in words, the same for reports, pages and notices."""

from typing import Final

from advisor.model.formatting import format_age, format_clock, format_instant, format_value
from advisor.model.incident import Category, CategoryShare, Delay, DelayOrigin, Incident, Objective, RequestKind
from advisor.model.phase import IncidentPhase
from advisor.model.signal import Unit
from advisor.report.summary.phase_wording import describe_phase_cause

_NOUNS: Final = {
    RequestKind.RAYJOB: "RayJob",
    RequestKind.RAYSERVICE: "RayService",
    RequestKind.RAYCLUSTER: "RayCluster",
    RequestKind.SCALE_UP: "scale-up",
    RequestKind.DELETION: "deletion",
}
_MAX_NAMED: Final = 3
_MIN_MAIN_SHARE: Final = 0.25
"""A cause is a main one if it has this share of an incident's length, or of the time that its requests waited."""


def describe_incident(incident: Incident, now: float) -> str:
    """Say when it was, who waited how long, why, which objects held up the others, and where the time went."""
    clock = format_clock(format_instant(incident.since), now)
    if incident.until is None:
        time = f"Since {clock} ({format_age(max(now, incident.last_late) - incident.since)}, ongoing)"
    else:
        time = f"At {clock}, for {format_age(incident.until - incident.since)}"
    return f"{time}, {describe_impact(incident)}: {describe_cause(incident)}. {describe_account(incident)}".rstrip()


def describe_impact(incident: Incident) -> str:
    """Say who waited how long, as in "60 RayJobs waited 39 s for the operator"."""
    verb = "have waited" if incident.until is None else "waited"
    return f"{name_late_kinds(incident) or 'new requests'} {verb} {format_delay(incident)} for the operator"


def name_late_kinds(incident: Incident) -> str:
    """Count its late requests, as in "60 RayJobs and 2 scale-ups"; "" from metrics."""
    if len(incident.kinds) > 2:
        return _count(incident.request_count or 0, "request")
    return " and ".join(count_requests(late.count, late.kind, late.category) for late in incident.kinds)


def count_requests(count: int, kind: RequestKind, category: Category = Category.START) -> str:
    """Count requests of one kind, as in "60 RayJobs"."""
    return _count(count, _NOUNS[kind] if category is Category.START else category)


def format_delay(incident: Incident) -> str:
    """Return the usual delay of its late requests; from metrics, a range."""
    low, high = format_age(incident.delay_seconds), format_age(incident.high_seconds or incident.delay_seconds)
    if incident.is_lower_bound:
        return f"at least {low}"
    return low if low == high else f"{low} to {high}"


def describe_cause(incident: Incident) -> str:
    """Return its cause as a part of a sentence; in the past tense once the operator serves requests again."""
    is_over = incident.until is not None or incident.has_resumed
    return describe_phase_cause(incident.leading_phase, is_over=is_over)


def describe_main_causes(incident: Incident) -> str:
    """Name each main cause of an incident that is over, in order of time; while it lasts, only the present one.

    The leading cause is the one under which requests waited most. It may be a backlog that an outage has left behind,
    and a title without the outage would then mislead.
    """
    if incident.until is None:
        return describe_cause(incident)
    leading, phases = incident.leading_phase, incident.list_phases()
    timed = list(zip(phases, incident.list_phase_windows(), strict=True))
    all_waiting_seconds = sum(phase.waiting_seconds for phase in phases)
    main: list[IncidentPhase] = []
    for phase in phases:
        if phase.cause is None or any(phase.has_cause_of(named) for named in main):
            continue
        alike = [(other, window) for other, window in timed if other.has_cause_of(phase)]
        is_long = sum(window.seconds for _, window in alike) > _MIN_MAIN_SHARE * incident.window.seconds
        is_costly = sum(other.waiting_seconds for other, _ in alike) > _MIN_MAIN_SHARE * all_waiting_seconds
        if phase.has_cause_of(leading):
            main.append(leading)
        elif is_long or is_costly:
            main.append(phase)
    return "; then ".join(describe_phase_cause(phase, is_over=True) for phase in main or [leading])


def describe_cost(incident: Incident) -> str:
    """Say what it cost its users, as a sentence."""
    longest = format_age(incident.longest_seconds)
    if incident.total_seconds is None or incident.is_lower_bound:
        return f"The longest wait was at least {longest}."
    return f"The longest wait was {longest}, and all waits add up to {format_age(incident.total_seconds)}."


def name_late_requests(incident: Incident) -> str:
    """Name the objects that waited longest."""
    named = incident.objects[:_MAX_NAMED]
    rest = (incident.request_count or 0) - len(named)
    return ", ".join(named) + (f" and {rest:,} more" if rest > 0 else "") + count_waiting(incident)


def count_waiting(incident: Incident) -> str:
    """Count the late requests that still wait, unless its outlook counts all that do."""
    return f"; {incident.waiting_count:,} still waiting" if incident.waiting_count and not incident.outlook else ""


def describe_objective(objective: Objective) -> str:
    """Write an objective out, as in "95% within 10 s, plus 0.1 s a Pod"."""
    allowance = f", plus {objective.seconds_per_pod:g} s a Pod" if objective.seconds_per_pod else ""
    return f"{format_share(objective.ratio)} within {objective.delay_seconds:g} s{allowance}"


def describe_delay(delay: Delay) -> str:
    """Say how well the objective was met in a whole observation."""
    wanted = f"The objective is {describe_objective(delay.objective)}."
    if delay.origin is DelayOrigin.METRICS:
        late_percent = 100.0 - _round_percent_down(delay.met_ratio)
        if not late_percent:
            return f"The metrics show no late request. {wanted}"
        return f"The metrics show late requests for {late_percent:g}% of the time. {wanted}"
    share = format_share(delay.met_ratio)
    if not delay.is_met and len(delay.categories) > 1 and (worst := delay.worst) is not None:
        missed = f"{format_share(worst.met_ratio)} of {_count(worst.request_count, worst.category)}"
        return f"{missed} were in time, and {share} of all requests. {wanted}"
    requests = _count(delay.request_count or 0, "request")
    median = format_value(delay.median_seconds or 0.0, Unit.SECONDS)
    return f"{share} of {requests} were in time, with a median operator delay of {median}. {wanted}"


def name_holders(incident: Incident) -> str:
    """Name the objects that occupy the workers, which are of one kind: "RayJobs a/b, a/c and a/d"."""
    *others, last = (holder.partition(" ")[2] for holder in incident.holders)
    kind = incident.holders[0].partition(" ")[0]
    return f"{kind}s {', '.join(others)} and {last}" if others else f"{kind} {last}"


def describe_account(incident: Incident) -> str:
    """Say which objects held up the others, what they did, and where the time went."""
    if not incident.holders:
        return incident.account
    verb = "occupied" if incident.until is not None else "occupy" if incident.holders[1:] else "occupies"
    return f"{name_holders(incident)} {verb} the reconcile workers. {incident.account}".rstrip()


def _count(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def name_counted(share: CategoryShare) -> str:
    """Name the requests that a share is of, such as "2 repairs"."""
    return _count(share.request_count, share.category)


def format_share(ratio: float) -> str:
    """Round down, so that a missed objective never looks met."""
    return f"{_round_percent_down(ratio):g}%"


def _round_percent_down(ratio: float) -> float:
    return int(1000.0 * ratio + 1e-9) / 10.0
