"""Puts incidents and the operator delay into words, the same for reports, pages and notices.

A request is something that a user waits for the operator to do, such as starting a job or scaling a cluster up. The
objective says how long a request may wait; a request that waits longer is late. An incident is a time in which more
requests are late than the objective allows, by default 5%, and by enough to matter (`advisor.delay.measure` has the
limits). `describe_incident` gives, for example:

    At 19:31:31 UTC, for 27 s, 97 RayClusters waited 25 s for the operator: all reconcile workers were busy.

Single requests are seen only in the changes of the objects, which the watcher follows or a recording holds. If an
incident was found in metrics, nothing can be counted or named, and the delay is usually a range: "new requests waited
20 s to 45 s for the operator".
"""

from typing import Final

from advisor.model.formatting import format_age, format_clock, format_instant, format_value
from advisor.model.harm import FAILED_JOB
from advisor.model.hotspot import Hotspot
from advisor.model.incident import (
    Category,
    CategoryShare,
    Delay,
    DelayOrigin,
    Incident,
    Objective,
    RequestCount,
    RequestKind,
)
from advisor.model.phase import IncidentPhase
from advisor.model.reason import ObjectId
from advisor.model.signal import Unit
from advisor.report.summary.harm_wording import describe_harms
from advisor.report.summary.phase_wording import describe_phase_cause

RECOVERING: Final = "Recovering: no request is late now"
_NOUNS: Final = {
    RequestKind.RAYJOB: "RayJob",
    RequestKind.RAYSERVICE: "RayService",
    RequestKind.RAYCLUSTER: "RayCluster",
    RequestKind.SCALE_UP: "scale-up",
    RequestKind.DELETION: "deletion",
}
_MAX_NAMED_KINDS: Final = 2
_MAX_NAMED_OBJECTS: Final = 3
_MIN_MAIN_SHARE: Final = 0.25
"""A cause is a main cause of an incident if it accounts for more than this share of the length or of the waiting.

All phases with that cause count together. Phases without a known cause give no main cause. Of the other phases, the one
with the most waiting gives a main cause whatever its share. An ongoing incident names only its present cause
(`describe_main_causes`).
"""


def describe_incident(incident: Incident, now: float) -> str:
    """Say when an incident was, who waited how long, and why.

    An example is "At 19:31:31 UTC, for 27 s, 97 RayClusters waited 25 s for the operator: all reconcile workers were
    busy." An ongoing incident begins with "Since 19:31:31 UTC (4 min, ongoing)". Further sentences say which objects
    occupied the workers and where the time went, if that is known.
    """
    clock = format_clock(format_instant(incident.since), now)
    if incident.is_recovering:
        hotspot = describe_hotspot(incident.hotspot, is_over=True)
        return (
            f"{RECOVERING}. From {clock}, {describe_impact(incident)}: {describe_cause(incident)}. {hotspot}".rstrip()
        )
    if incident.until is None:
        when = f"Since {clock} ({format_age(max(now, incident.last_late) - incident.since)}, ongoing)"
    else:
        when = f"At {clock}, for {format_age(incident.until - incident.since)}"
    return f"{when}, {describe_impact(incident)}: {describe_cause(incident)}. {describe_account(incident)}".rstrip()


def describe_impact(incident: Incident) -> str:
    """Say who waited how long, as in "60 RayJobs waited 39 s for the operator".

    The time is the median delay of the late requests (`format_delay`). An ongoing incident says "have waited". An
    incident from metrics has no counts, and says "new requests". Requests that were given up are counted, because their
    short waits would otherwise read as if they had been served.

    Harmed objects come first, as in "KubeRay failed 3 RayJobs that may have succeeded, and 60 RayJobs waited ...".
    """
    impacts = [harm.impact for harm in describe_harms(incident)]
    are_all_job_ends = bool(incident.kinds) and all(late.has_deadline for late in incident.kinds)
    if not impacts or (incident.has_late_requests and not are_all_job_ends):
        impacts.append(_describe_waits(incident))
    *others, last = impacts
    return f"{', '.join(others)}, and {last}" if others else last


def _describe_waits(incident: Incident) -> str:
    who = name_late_kinds(incident) or "new requests"
    verb = "waited"
    if incident.until is None and not incident.is_recovering:
        verb = "has waited" if incident.request_count == 1 else "have waited"
    given_up = f" ({incident.cancelled_count:,} given up unserved)" if incident.cancelled_count else ""
    return f"{who} {verb} {format_delay(incident)} for the operator{given_up}"


def name_late_kinds(incident: Incident) -> str:
    """Count the late requests of an incident by kind, as in "60 RayJobs and 2 scale-ups".

    Three or more kinds are counted together, as in "65 requests". Repairs and clean-ups are kinds of their own. Return
    "" for an incident that was found in metrics, which do not show single requests.
    """
    if len(incident.kinds) > _MAX_NAMED_KINDS:
        return _format_count(incident.request_count or 0, "request")
    return " and ".join(map(_name_late_kind, incident.kinds))


def _name_late_kind(late: RequestCount) -> str:
    if late.has_deadline:
        return _format_count(late.count, "ended job")
    return count_requests(late.count, late.kind, late.category)


def count_requests(count: int, kind: RequestKind, category: Category = Category.START) -> str:
    """Count requests of one kind, as in "60 RayJobs". Repairs and clean-ups are named by category: "2 repairs"."""
    noun = _NOUNS[kind] if category is Category.START else category
    return _format_count(count, noun)


def format_delay(incident: Incident) -> str:
    """Return the median delay of an incident's late requests, such as "39 s".

    Metrics give only a range, such as "20 s to 45 s", or one time if both ends read the same. If the begin or the end
    of the median request's wait is not known, as after a gap in the watches, its real delay may be longer, and the text
    is "at least 39 s".
    """
    low = format_age(incident.delay_seconds)
    if incident.is_lower_bound:
        return f"at least {low}"
    high = format_age(incident.high_seconds or incident.delay_seconds)
    return low if low == high else f"{low} to {high}"


def describe_cause(incident: Incident) -> str:
    """Return the cause of an incident as a part of a sentence, such as "all reconcile workers are busy".

    That is the present cause of an ongoing incident. For an incident that is over, it is the cause of the one phase in
    which requests waited most, in the past tense. A phase without a known cause is only taken if no phase has one, and
    the back-off after failing writes counts for those writes. The past tense is also used for an operator that was down
    and serves requests again, although the incident goes on. So it is for an incident that is recovering.
    """
    is_cause_over = incident.until is not None or incident.has_resumed or incident.is_recovering
    return describe_phase_cause(incident.named_phase, is_over=is_cause_over)


def describe_main_causes(incident: Incident) -> str:
    """Name the main causes of an incident in order of time, as in "FIRST CAUSE; then SECOND CAUSE".

    Suppose that the operator was down for five minutes, and then needed ten minutes for the backlog. Requests waited
    most during the backlog, but a title that named only the backlog would mislead. So the text names the cause that
    `describe_cause` gives, and every other cause with more than a quarter of the incident's length or of its waiting. A
    cause that came back later is named once, in its first place, and its phases count together. Phases without a known
    cause are skipped. If no phase has a cause, the text is "the cause is not proven".

    An ongoing incident gives only its present cause.
    """
    if incident.until is None:
        return describe_cause(incident)
    leading_phase = incident.leading_phase
    main_phases: list[IncidentPhase] = []
    for phase in incident.list_phases():
        is_already_named = any(phase.has_cause_of(named) for named in main_phases)
        if phase.cause is None or is_already_named:
            continue
        if phase.has_cause_of(leading_phase):
            main_phases.append(leading_phase)
        elif _has_main_cause(phase, incident):
            main_phases.append(phase)
    if not main_phases:
        main_phases = [leading_phase]
    return "; then ".join(describe_phase_cause(phase, is_over=True) for phase in main_phases)


def _has_main_cause(phase: IncidentPhase, incident: Incident) -> bool:
    """Whether the cause of a phase accounts for more than a quarter of an incident's length, or of all its waiting.

    All phases with the same cause count together. So two phases of 2 minutes each suffice in an incident of 10 minutes.
    """
    phases = incident.list_phases()
    timed_phases = zip(phases, incident.list_phase_windows(), strict=True)
    with_same_cause = [(other, window) for other, window in timed_phases if other.has_cause_of(phase)]
    length_seconds = sum(window.seconds for _, window in with_same_cause)
    waiting_seconds = sum(other.waiting_seconds for other, _ in with_same_cause)
    all_waiting_seconds = sum(other.waiting_seconds for other in phases)
    is_long = length_seconds > _MIN_MAIN_SHARE * incident.window.seconds
    is_costly = waiting_seconds > _MIN_MAIN_SHARE * all_waiting_seconds
    return is_long or is_costly


def describe_cost(incident: Incident) -> str:
    """Say what an incident cost its users: "The longest wait was 3 min, and all waits add up to 2 h".

    The sum is not known from metrics, or if the begin or the end of the median request's wait is not known
    (`Incident.is_lower_bound`). The text is then only "The longest wait was at least 3 min."
    """
    longest = format_age(incident.longest_seconds)
    if incident.total_seconds is None or incident.is_lower_bound:
        return f"The longest wait was at least {longest}."
    return f"The longest wait was {longest}, and all waits add up to {format_age(incident.total_seconds)}."


def name_late_requests(incident: Incident) -> str:
    """Name the three objects that waited longest in an incident, and count the other late requests.

    An example is "RayJob a/b, RayJob a/c, RayJob a/d and 57 more; 12 still waiting". The last part is left out if no
    request waits, or if the incident has an outlook, which has its own count of the waiting requests.

    An incident lists up to five objects. So if it lists at most three, all are named, and there is no "and 1 more" even
    if an object had two late requests. Otherwise the number after "and" is that of all late requests minus that of the
    names, because an incident does not count its objects. An incident from metrics gives "".
    """
    named_objects = incident.objects[:_MAX_NAMED_OBJECTS]
    text = ", ".join(named_objects)
    unnamed_count = (incident.request_count or 0) - len(named_objects)
    has_unnamed_objects = len(incident.objects) > len(named_objects)
    if has_unnamed_objects and unnamed_count > 0:
        text += f" and {unnamed_count:,} more"
    return text + count_waiting(incident)


def name_other_late_requests(incident: Incident) -> str:
    """Name the late requests of an incident, without the jobs that its entry "Failed" has named or counted.

    An incident keeps only a few names. If "Failed" has only counted some jobs, any RayJob among the names may be one of
    them. If no name remains, the other requests are only counted.
    """
    failed = next((harms for harms in incident.harms if harms.kind == FAILED_JOB), None)
    if failed is None:
        return name_late_requests(incident)
    end_count = sum(late.count for late in incident.kinds if late.has_deadline)
    other_count = (incident.request_count or 0) - min(end_count, failed.count)
    if other_count <= 0:
        return ""
    failed_names = {job.subject for job in failed.examples}
    if len(failed_names) < failed.count:
        failed_names |= {name for name in incident.objects if ObjectId.parse(name).kind == "RayJob"}
    names = [name for name in incident.objects if name not in failed_names][:_MAX_NAMED_OBJECTS]
    if not names:
        return _format_count(other_count, "other late request") + count_waiting(incident)
    more = f" and {other_count - len(names):,} more" if other_count > len(names) else ""
    return ", ".join(names) + more + count_waiting(incident)


def count_waiting(incident: Incident) -> str:
    """Count the late requests of an incident that still wait, as the end of a sentence: "; 12 still waiting".

    Return "" if none waits. Also return "" if the incident has an outlook. The outlook counts all waiting requests,
    late or not, and two different numbers would confuse the reader.
    """
    if not incident.waiting_count or incident.outlook is not None:
        return ""
    return f"; {incident.waiting_count:,} still waiting"


def describe_objective(objective: Objective) -> str:
    """Write an objective out, as in "95% within 10 s, plus 0.1 s a Pod". An allowance of 0 s a Pod is left out."""
    allowance = f", plus {objective.seconds_per_pod:g} s a Pod" if objective.seconds_per_pod else ""
    return f"{format_share(objective.ratio)} within {objective.delay_seconds:g} s{allowance}"


def describe_delay(delay: Delay) -> str:
    """Say how many requests were in time during a whole observation, and then what the objective is.

    Usually the first sentence is "3% of 100 requests were in time, with a median operator delay of 24.8 s." Starts,
    repairs and clean-ups must each meet the objective. If there are several of these categories and one has missed it,
    the sentence names the worst: "50% of 2 repairs were in time, and 99% of all requests." Metrics show no single
    requests, so they give a share of the time: "The metrics show late requests for 92% of the time." If that share is
    0, the sentence is "The metrics show no late request." Late ends of jobs are counted apart from the shares.
    """
    objective = f"The objective is {describe_objective(delay.objective)}."
    if delay.origin is DelayOrigin.METRICS:
        late_percent = 100.0 - _round_percent_down(delay.met_ratio)
        if not late_percent:
            return f"The metrics show no late request. {objective}"
        return f"The metrics show late requests for {late_percent:g}% of the time. {objective}"

    if delay.request_count == 0:
        return f"No request was seen. {objective}"
    late_ends = describe_late_ends(delay.late_end_count)
    sentences = (_describe_shares(delay.without_job_ends()), late_ends and f"{late_ends}.", objective)
    return " ".join(filter(None, sentences))


def describe_late_ends(count: int) -> str:
    """Count the ends of jobs for which the operator was late, as in "13 jobs were ended late"; "" if there are none."""
    if not count:
        return ""
    return "1 job was ended late" if count == 1 else f"{count:,} jobs were ended late"


def _describe_shares(delay: Delay) -> str:
    """Say which share of the observed requests was in time; "" without requests."""
    if delay.request_count == 0:
        return ""
    share_in_time = format_share(delay.met_ratio)
    worst_category = delay.worst
    has_several_categories = len(delay.categories) > 1
    if worst_category is not None and has_several_categories and not delay.is_met:
        worst_share = f"{format_share(worst_category.met_ratio)} of {name_counted(worst_category)}"
        return f"{worst_share} were in time, and {share_in_time} of all requests."
    in_time = f"{share_in_time} of {_format_count(delay.request_count or 0, 'request')} were in time"
    if delay.median_seconds is None:
        return f"{in_time}."
    return f"{in_time}, with a median operator delay of {format_value(delay.median_seconds, Unit.SECONDS)}."


def name_holders(incident: Incident) -> str:
    """Name the objects that occupy the reconcile workers, as in "RayJob a/b" or "RayJobs a/b, a/c and a/d".

    The incident must have at least one such object. They are all of one kind, so the kind is named only once.
    """
    kind, _, _ = incident.holders[0].partition(" ")
    names = [holder.partition(" ")[2] for holder in incident.holders]
    if len(names) == 1:
        return f"{kind} {names[0]}"
    return f"{kind}s {', '.join(names[:-1])} and {names[-1]}"


def describe_hotspot(hotspot: Hotspot | None, *, is_over: bool) -> str:
    """Return a sentence such as "24 RayJobs on RayCluster a/b cause 98% of the load."; "" without a hotspot."""
    if hotspot is None:
        return ""
    verb = "caused" if is_over else "cause"
    return f"{hotspot.job_count:,} RayJobs on {hotspot.subject} {verb} {hotspot.busy_share:.0%} of the load."


def describe_account(incident: Incident) -> str:
    """Say where the time of an incident went, and which objects occupy the workers; "" if neither is known.

    If a few objects hold up all others, the text begins with them: "RayJob a/b occupies the reconcile workers."

    A hotspot takes the place of both. Its RayCluster says more than its RayJobs do, and than the workers that their
    polls would need.
    """
    is_over = incident.until is not None or incident.is_recovering
    if incident.hotspot is not None:
        return describe_hotspot(incident.hotspot, is_over=is_over)
    if not incident.holders:
        return incident.account
    if is_over:
        verb = "occupied"
    elif len(incident.holders) > 1:
        verb = "occupy"
    else:
        verb = "occupies"
    return f"{name_holders(incident)} {verb} the reconcile workers. {incident.account}".rstrip()


def _format_count(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def name_counted(share: CategoryShare) -> str:
    """Count all requests of a category, late or not, as in "2 repairs"."""
    return _format_count(share.request_count, share.category)


def format_share(ratio: float) -> str:
    """Format a ratio as a percentage, rounded down to a tenth: 0.9499 gives "94.9%", and 0.95 gives "95%".

    Ordinary rounding would give "95%" for both, and a missed objective of 95% would then look met.
    """
    return f"{_round_percent_down(ratio):g}%"


def _round_percent_down(ratio: float) -> float:
    # In floating point, a ratio that is exactly a number of tenths of a percent may come out slightly below that
    # number. Without the tiny addend it would lose a whole tenth.
    return int(1000.0 * ratio + 1e-9) / 10.0
