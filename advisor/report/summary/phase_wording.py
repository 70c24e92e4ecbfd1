"""Puts the phases of an incident, and its outlook, into words.

A phase is a part of an incident that has one cause and one set of settings. A past phase reads:

    11:33:05 UTC, for 6 min: all reconcile workers were busy

The outlook says how the backlog of an ongoing incident develops. It counts requests, such as the start of a job, if the
watcher measures them. Metrics show no requests, so an outlook from metrics counts the objects in the operator's queue:

    120 requests wait; 40 a minute are served and 10 arrive, so it clears in about 4 minutes.
    120 objects wait; that is 30 fewer each minute, so the backlog shrinks.
"""

from collections.abc import Iterable
from typing import Final

from advisor.diagnosis.engine import rule_for
from advisor.model.formatting import format_age, format_clock, format_instant, uncapitalise
from advisor.model.incident import Incident
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.model.reason import ReasonKind
from advisor.model.signal import Window

_MINUTE_SECONDS: Final = 60.0
_MAX_MINUTES: Final = 120
"""The time until a backlog clears is given in minutes up to this number. A longer time is given in hours or days."""
_PAST_FAILURES: Final = {
    ReasonKind.RBAC_DENIED: "the operator's service account lacked an RBAC rule",
    ReasonKind.CRD_MISSING: "a CustomResourceDefinition was missing or too old",
    ReasonKind.OPERATOR_PANIC: "the operator's code panicked",
    ReasonKind.OPERATOR_OOM_KILLED: "the operator was killed for exceeding its memory limit",
    ReasonKind.OPERATOR_CRASHES: "the operator's container exited",
    ReasonKind.PROBE_FAILS: "the kubelet killed the operator for a failed probe",
    ReasonKind.LEASE_LOST: "the operator lost its leader lease and exited",
    ReasonKind.API_UNREACHABLE: "requests to the API server failed",
    ReasonKind.CLIENT_LIMITED: "the operator's own rate limit (QPS) refused API requests",
    ReasonKind.QUOTA_EXCEEDED: "a ResourceQuota refused what the operator created",
    ReasonKind.ADMISSION_DENIED: "an admission check refused what the operator wrote",
    ReasonKind.WEBHOOK_UNREACHABLE: "the API server's call to an admission webhook failed",
}
"""The stated failures that usually stop the operator or its writes, in the past tense."""


def describe_phase_cause(phase: IncidentPhase, *, is_over: bool) -> str:
    """Return the cause of a phase of an incident as a part of a sentence, such as "all reconcile workers are busy".

    If Kubernetes or the operator has stated a reason, the text is that reason. Otherwise it is the title of the
    finding. Both are in the past tense if ``is_over``, except for a reason that was stored without its kind.

    A phase without a known cause gives "the cause is not proven". But if that phase began with a rollout, has been
    judged for less than three minutes, and is not ``is_over``, the text says that the cause is not known yet.
    """
    if phase.is_handover:
        return "a rollout of new settings paused the operator"
    if phase.is_new_rollout and not is_over:
        return "new settings were rolled out, and the cause of the waits since then is not known yet"
    if phase.cause is None:
        return "the cause is not proven"
    titles = rule_for(phase.cause).get_titles(phase.finding)
    if not is_over:
        return uncapitalise(phase.reason or titles.present)
    past_title = uncapitalise(titles.past or titles.present)
    if not phase.reason:
        return past_title
    if phase.reason_kind is None:
        return uncapitalise(phase.reason)
    return _describe_past_failure(phase, phase.reason_kind) or f'{past_title} ("{uncapitalise(phase.reason)}")'


def _describe_past_failure(phase: IncidentPhase, kind: ReasonKind) -> str:
    """Say in the past tense which stated failure held up a phase: "the operator was killed for exceeding ...".

    The phase has stored the reason as it was worded while it lasted, so the past tense has to come from its kind.
    Return "" if the kind says too little, as for an unknown error, or for an object that made others queue by looping.
    The stored words are then quoted.
    """
    if phase.kind is PhaseKind.BACK_OFF:
        return "failed writes waited for their retry"
    if phase.kind is PhaseKind.QUEUE:
        return ""
    return _PAST_FAILURES.get(kind, "")


def list_past_phases(incident: Incident, now: float) -> list[str]:
    """Describe each phase of an incident that is over: "11:33:05 UTC, for 6 min: all reconcile workers were busy".

    The last phase of an ongoing incident is not over, and is left out. An incident with a single phase gives an empty
    list even when it is over, because the description of the incident already says the same. An incident without phases
    gives an empty list too. A phase that began with a rollout has ", after a rollout" before the colon.
    """
    timed_phases = list(zip(incident.phases, incident.list_phase_windows(), strict=False))
    if len(timed_phases) == 1:
        return []
    if incident.until is None:
        timed_phases = timed_phases[:-1]
    return [_describe_past_phase(phase, window, now) for phase, window in timed_phases]


def _describe_past_phase(phase: IncidentPhase, window: Window, now: float) -> str:
    clock = format_clock(format_instant(window.start), now)
    after_rollout = ", after a rollout" if phase.is_rollout and not phase.is_handover else ""
    return f"{clock}, for {format_age(window.seconds)}{after_rollout}: {describe_phase_cause(phase, is_over=True)}"


def join_phases(phases: Iterable[str]) -> str:
    """Join the descriptions of some phases into the sentence "Phases: FIRST; SECOND."; "" without any."""
    text = "; ".join(phases)
    return f"Phases: {text}." if text else ""


def describe_outlook(outlook: Outlook | None) -> str:
    """Say how many requests wait for the operator, how fast they are served, and when the backlog will be gone.

    An example is "120 requests wait; 40 a minute are served and 10 arrive, so it clears in about 4 minutes." While the
    operator is down or retries failed writes, the text gives neither rates nor an end. At other times it also says how
    many of several requests have their Pods already, and may go on with the rates around a rollout
    (`_describe_rollout`) and with the objects that a restart has put last (`_describe_starved`).

    Return "" without an outlook. Also return "" if the operator is down and only its metrics are known, since a stopped
    operator does not report its queue.
    """
    if outlook is None:
        return ""
    waiting = _describe_waiting_count(outlook)
    if outlook.trend is BacklogTrend.STOPPED:
        if not outlook.counts_requests:
            return ""
        return f"{waiting}, and none is served until the operator runs."
    if outlook.trend is BacklogTrend.AWAITS_RETRIES:
        return f"{waiting}. Failed writes are retried after ever longer pauses, so no end can be estimated."
    if outlook.has_free_workers:
        return f"{waiting} although reconcile workers are free, so no end is in sight until reconciles get quicker."
    if outlook.status_count and outlook.waiting_count > 1:
        waiting += f" (the Pods of {outlook.status_count:,} of them exist already)"
    trend = f"{waiting}; {_describe_rates(outlook)}, so {_describe_trend(outlook)}."
    return " ".join(filter(None, (trend, _describe_rollout(outlook), _describe_starved(outlook))))


def _describe_waiting_count(outlook: Outlook) -> str:
    """Return "120 requests wait" or "1 request waits". An outlook from metrics says "objects" instead of "requests"."""
    noun = "request" if outlook.counts_requests else "object"
    if outlook.waiting_count == 1:
        return f"1 {noun} waits"
    return f"{outlook.waiting_count:,} {noun}s wait"


def _describe_rollout(outlook: Outlook) -> str:
    """Compare the rates around a recent rollout: "Before the rollout 10 a minute were served, and 40 since".

    An outlook from metrics says "reconciled" instead of "served". Return "" if the outlook has no rate from before a
    rollout.
    """
    if outlook.served_before_per_minute is None:
        return ""
    verb = "served" if outlook.counts_requests else "reconciled"
    rate_before = _format_rate(outlook.served_before_per_minute)
    rate_since = _format_rate(outlook.served_per_minute)
    return f"Before the rollout {rate_before} a minute were {verb}, and {rate_since} since."


def _describe_starved(outlook: Outlook) -> str:
    """Say how many waiting objects have not been reconciled since the operator restarted, and what helps; "" if none.

    A restarted operator gives all existing objects the lowest priority. While new work keeps the workers busy, the
    objects that were already waiting are therefore never reached.
    """
    if outlook.starved_since is None:
        return ""
    restart_clock = format_clock(format_instant(outlook.starved_since), outlook.time)
    verb = "has" if outlook.starved_count == 1 else "have"
    return (
        f"{outlook.starved_count:,} of them {verb} had no reconcile since the "
        f"restart at {restart_clock}, which gave all waiting objects the lowest priority. They get one when the "
        "operator serves more than arrives, or when you change an annotation of their RayCluster."
    )


def _describe_rates(outlook: Outlook) -> str:
    """Return "40 a minute are served and 10 arrive".

    An outlook from metrics gives only the difference of the two rates: "that is 30 fewer each minute". It says "more"
    instead of "fewer" if at least as many arrive as are served.
    """
    served = outlook.served_per_minute
    arriving = outlook.arriving_per_minute
    if outlook.counts_requests:
        return f"{_format_rate(served)} a minute are served and {_format_rate(arriving)} arrive"
    direction = "fewer" if served > arriving else "more"
    return f"that is {_format_rate(abs(served - arriving))} {direction} each minute"


def _describe_trend(outlook: Outlook) -> str:
    """Return "it clears in about 4 minutes", "the backlog grows", or else "no end is in sight yet".

    The time is rounded to whole minutes, and is never less than one minute. Beyond two hours it is in hours or days.
    An outlook from metrics says only "the backlog shrinks". They do not show how much work each waiting object needs,
    so their estimate of the end is too often wrong.
    """
    if outlook.clears_at is None:
        return "the backlog grows" if outlook.trend is BacklogTrend.GROWS else "no end is in sight yet"
    if not outlook.counts_requests:
        return "the backlog shrinks"
    seconds = outlook.clears_at - outlook.time
    minutes = round(seconds / _MINUTE_SECONDS)
    if minutes <= 1:
        duration = "1 minute"
    elif minutes <= _MAX_MINUTES:
        duration = f"{minutes} minutes"
    else:
        duration = format_age(seconds)
    return f"it clears in about {duration}"


def _format_rate(per_minute: float) -> str:
    """Format a rate as a whole number. A rate below 1 keeps one significant digit, so that 0.03 does not read as 0."""
    return f"{per_minute:,.0f}" if per_minute >= 1.0 else f"{per_minute:.1g}"
