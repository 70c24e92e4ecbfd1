"""The phases of an incident and its outlook in words."""

from collections.abc import Iterable
from typing import Final

from advisor.diagnosis.engine import rule_for
from advisor.model.formatting import format_age, format_clock, format_instant, uncapitalise
from advisor.model.incident import Incident
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook

_MINUTE_SECONDS: Final = 60.0
_MAX_MINUTES: Final = 120


def describe_phase_cause(phase: IncidentPhase, *, is_over: bool) -> str:
    """Return the cause of a phase as a part of a sentence."""
    if phase.is_new_rollout and not is_over:
        return "new settings were rolled out, and their effect is not known yet"
    if phase.cause is None:
        return "the cause is not proven"
    rule = rule_for(phase.cause)
    return uncapitalise(phase.reason or (is_over and rule.past_title) or rule.title)


def list_past_phases(incident: Incident, now: float) -> list[str]:
    """Describe each phase that is over, as in "11:33 UTC, for 6 min: all reconcile workers were busy"."""
    phases = list(zip(incident.phases, incident.list_phase_windows(), strict=False))
    if len(phases) == 1:
        return []
    return [
        f"{format_clock(format_instant(window.start), now)}, for {format_age(window.seconds)}"
        f"{', after a rollout' * phase.is_rollout}: {describe_phase_cause(phase, is_over=True)}"
        for phase, window in (phases[:-1] if incident.until is None else phases)
    ]


def join_phases(phases: Iterable[str]) -> str:
    """Join the descriptions of some phases into a sentence; "" without any."""
    return f"Phases: {text}." if (text := "; ".join(phases)) else ""


def describe_outlook(outlook: Outlook | None) -> str:
    """Say how many wait, how fast they are served, and when that will be over; "" if it is not known."""
    if outlook is None:
        return ""
    count = outlook.waiting_count
    noun = "request" if outlook.counts_requests else "object"
    waiting = f"{count:,} {noun}{' waits' if count == 1 else 's wait'}"
    if outlook.trend is BacklogTrend.STOPPED:
        return f"{waiting}, and none is served until the operator runs." if outlook.counts_requests else ""
    if outlook.trend is BacklogTrend.AWAITS_RETRIES:
        return f"{waiting}. Failed writes are retried after ever longer pauses, so no end can be estimated."
    if outlook.status_count and count > 1:
        waiting += f", {outlook.status_count:,} of them only for their status"
    trend = f"{waiting}; {_describe_rates(outlook)}, so {_describe_trend(outlook)}."
    return " ".join(filter(None, (trend, _describe_rollout(outlook), _describe_starved(outlook))))


def _describe_rollout(outlook: Outlook) -> str:
    if outlook.served_before_per_minute is None:
        return ""
    what = "served" if outlook.counts_requests else "reconciled"
    before, after = _format_rate(outlook.served_before_per_minute), _format_rate(outlook.served_per_minute)
    return f"Before the rollout {before} a minute were {what}, and {after} since."


def _describe_starved(outlook: Outlook) -> str:
    if outlook.starved_since is None:
        return ""
    since = format_clock(format_instant(outlook.starved_since), outlook.time)
    return (
        f"{outlook.starved_count:,} of them {'has' if outlook.starved_count == 1 else 'have'} had no turn since the "
        f"restart at {since}, which gave all waiting objects the lowest priority. They get one when the operator "
        "serves more than arrives, or when you change an annotation of their RayCluster."
    )


def _describe_rates(outlook: Outlook) -> str:
    served, arriving = outlook.served_per_minute, outlook.arriving_per_minute
    if outlook.counts_requests:
        return f"{_format_rate(served)} a minute are served and {_format_rate(arriving)} arrive"
    return f"that is {_format_rate(abs(served - arriving))} {'fewer' if served > arriving else 'more'} each minute"


def _describe_trend(outlook: Outlook) -> str:
    if outlook.clears_at is None:
        return "the backlog grows" if outlook.trend is BacklogTrend.GROWS else "no end is in sight yet"
    seconds = outlook.clears_at - outlook.time
    minutes = max(1, round(seconds / _MINUTE_SECONDS))
    length = format_age(seconds) if minutes > _MAX_MINUTES else f"{minutes} minute{'s' * (minutes > 1)}"
    return f"it clears in about {length}"


def _format_rate(per_minute: float) -> str:
    return f"{per_minute:,.0f}" if per_minute >= 1.0 else f"{per_minute:.1g}"
