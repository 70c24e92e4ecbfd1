"""How an ongoing incident is going, and when its backlog will be gone. Both follow from its `Work`."""

from collections.abc import Sequence
from typing import Final

from advisor.delay.measure import Measure
from advisor.delay.work import MINUTE_SECONDS, Work
from advisor.model.incident import DelayOrigin
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime

_RATE_SECONDS: Final = 300.0
"""The rate of a queue swings within minutes, as waves of first and second turns pass through it."""
_MIN_RATE_SECONDS: Final = 30.0
_SOON_SECONDS: Final = 600.0
"""For this long after a rollout, the rate before it is given too."""


def make_outlook(measure: Measure, phases: Sequence[IncidentPhase]) -> Outlook | None:
    """Return the outlook by the present phase alone; None if nothing waits, or that phase has only just begun."""
    now, present = measure.now, phases[-1]
    time = _find_worker_time(phases)
    work = measure.measure_work(Window(min(now, max(present.since, now - _RATE_SECONDS)), now), time)
    trend = _find_trend(measure, present, work)
    if trend is None or not work.waiting_count:
        return None
    clears_at = None
    if trend is BacklogTrend.DRAINS and work.clearing_seconds is not None:
        clears_at = round(now + work.clearing_seconds, 3)
    starved_count = 0
    if measure.started_at is not None and measure.started_at > phases[0].since and present.kind is PhaseKind.QUEUE:
        starved_count = measure.count_starved(measure.started_at, now)
    return Outlook(
        time=round(now, 3),
        trend=trend,
        waiting_count=work.waiting_count,
        served_per_minute=_count_per_minute(work.serving_workers, work),
        arriving_per_minute=_count_per_minute(work.arriving_workers, work),
        clears_at=clears_at,
        served_before_per_minute=_measure_before_rollout(measure, phases),
        counts_requests=measure.delay.origin is DelayOrigin.REQUESTS,
        status_count=work.status_count,
        starved_count=starved_count,
        starved_since=measure.started_at if starved_count else None,
    )


def _find_worker_time(phases: Sequence[IncidentPhase]) -> WorkerTime | None:
    """Return the latest account of the workers' time. A phase that has just begun has none yet."""
    return next((phase.worker_time for phase in reversed(phases) if phase.worker_time is not None), None)


def _count_per_minute(workers: float, work: Work) -> float:
    """Return a rate of work as a number of usual requests."""
    return round(MINUTE_SECONDS * workers / work.unit_seconds, 1)


def _find_trend(measure: Measure, present: IncidentPhase, work: Work) -> BacklogTrend | None:
    last_minute = Window(measure.now - MINUTE_SECONDS, measure.now)
    is_still_down = present.kind is PhaseKind.DOWN and not measure.measure_work(last_minute, None).served_count
    if measure.is_down or is_still_down:
        return BacklogTrend.STOPPED
    # Retries come ever more seldom, so no rate says when the last one will.
    if present.kind in (PhaseKind.FAILING_WRITES, PhaseKind.BACK_OFF):
        return BacklogTrend.AWAITS_RETRIES
    if measure.now - present.since < _MIN_RATE_SECONDS:
        return None
    if not any(wait.is_waiting for wait in measure.late):
        return None  # some request always has its turn, which is no backlog
    if work.clearing_seconds is not None:
        return BacklogTrend.DRAINS
    is_growing = work.arriving_workers - work.serving_workers > work.chance_workers
    return BacklogTrend.GROWS if is_growing else BacklogTrend.STEADY


def _measure_before_rollout(measure: Measure, phases: Sequence[IncidentPhase]) -> float | None:
    """Return the rate of the backlog that a recent rollout has met."""
    *earlier, present = phases
    if not (earlier and present.is_rollout) or measure.now - present.since > _SOON_SECONDS:
        return None
    before = Window(max(earlier[-1].since, present.since - _RATE_SECONDS), present.since)
    work = measure.measure_work(before, _find_worker_time(earlier))
    is_measured = earlier[-1].kind is PhaseKind.QUEUE and before.seconds >= _MIN_RATE_SECONDS and work.served_count
    return _count_per_minute(work.serving_workers, work) if is_measured else None
