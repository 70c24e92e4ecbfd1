"""How an ongoing incident is going, and when its backlog will be gone."""

from collections.abc import Sequence
from typing import Final

from advisor.delay.flow import MINUTE_SECONDS, Flow
from advisor.delay.measure import Measure
from advisor.model.incident import DelayOrigin
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.model.signal import Window

_RATE_SECONDS: Final = 300.0
"""The rate of a queue swings within minutes, as waves of first and second turns pass through it."""
_MIN_RATE_SECONDS: Final = 30.0
_SOON_SECONDS: Final = 600.0
"""For this long after a rollout, the rate before it is given too."""


def make_outlook(measure: Measure, phases: Sequence[IncidentPhase]) -> Outlook | None:
    """Return the outlook by the present phase alone; None if nothing waits, or that phase has only just begun."""
    now, present = measure.now, phases[-1]
    flow = measure.count_flow(Window(min(now, max(present.since, now - _RATE_SECONDS)), now))
    trend = _find_trend(measure, present, flow)
    if trend is None or not flow.waiting_count:
        return None
    clears_at = None
    if trend is BacklogTrend.DRAINS:
        minutes = flow.waiting_count / (flow.served_per_minute - flow.arriving_per_minute)
        clears_at = round(now + minutes * MINUTE_SECONDS, 3)
    return Outlook(
        time=round(now, 3),
        trend=trend,
        waiting_count=flow.waiting_count,
        served_per_minute=round(flow.served_per_minute, 1),
        arriving_per_minute=round(flow.arriving_per_minute, 1),
        clears_at=clears_at,
        served_before_per_minute=_measure_before_rollout(measure, phases),
        counts_requests=measure.delay.origin is DelayOrigin.REQUESTS,
    )


def _find_trend(measure: Measure, present: IncidentPhase, flow: Flow) -> BacklogTrend | None:
    last_minute = Window(measure.now - MINUTE_SECONDS, measure.now)
    if measure.is_down or (present.kind is PhaseKind.DOWN and not measure.count_flow(last_minute).served_count):
        return BacklogTrend.STOPPED
    # Retries come ever more seldom, so no rate says when the last one will.
    if present.kind in (PhaseKind.FAILING_WRITES, PhaseKind.BACK_OFF):
        return BacklogTrend.AWAITS_RETRIES
    if measure.now - present.since < _MIN_RATE_SECONDS:
        return None
    gain_per_minute = flow.served_per_minute - flow.arriving_per_minute
    if abs(gain_per_minute) <= flow.chance_per_minute:
        return BacklogTrend.STEADY
    return BacklogTrend.DRAINS if gain_per_minute > 0.0 else BacklogTrend.GROWS


def _measure_before_rollout(measure: Measure, phases: Sequence[IncidentPhase]) -> float | None:
    """Return the rate of the backlog that a recent rollout has met."""
    *earlier, present = phases
    if not (earlier and present.is_rollout) or measure.now - present.since > _SOON_SECONDS:
        return None
    before = Window(max(earlier[-1].since, present.since - _RATE_SECONDS), present.since)
    flow = measure.count_flow(before)
    is_measured = earlier[-1].kind is PhaseKind.QUEUE and before.seconds >= _MIN_RATE_SECONDS and flow.served_count
    return round(flow.served_per_minute, 1) if is_measured else None
