"""Says how an ongoing incident is going, and when its backlog will be gone. Both follow from its `Work`.

An incident consists of *phases*, each with one cause and one set of operator settings. The rate of serving is measured
in the present phase, and in at most its last `_RATE_SECONDS`. Suppose that 60 requests wait, and each needs 6
worker-seconds. Three workers serve 30 a minute, and 10 a minute arrive. The backlog then drains, and it will be gone in
60 / (30 - 10) = 3 minutes:

>>> from advisor.delay.work import Waiting
>>> Work(waiting=(Waiting(objects=60, seconds=6.0),), serving_workers=3.0, arriving_workers=1.0).clearing_seconds
180.0

If serving and arriving differ by no more than chance, the backlog is steady, and no end is given. Nor is an end given
while the operator is down or requests await their retries (see `_find_trend`).
"""

from collections.abc import Sequence
from typing import Final

from advisor.delay.measure import Measure
from advisor.delay.work import MINUTE_SECONDS, Work
from advisor.model.incident import DelayOrigin, Incident
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime

_RATE_SECONDS: Final = 300.0
"""Rates are measured over up to this much time. A shorter time would make them swing, because waves of requests that
need their Pods and waves that need only a status pass through the queue in turn. Observed requests are an exception for
the rate of arriving, which is measured over at most `work.TRIAL_SECONDS` (see `work.measure_work`)."""
_MIN_RATE_SECONDS: Final = 30.0
"""A phase that has lasted less than this is too short to measure a rate. While the present phase is that young, there
is no outlook, unless the operator is down or the requests await their retries."""
_RECENT_ROLLOUT_SECONDS: Final = 600.0
"""For this long after a rollout of new settings, the outlook also gives the rate of serving from before the rollout, if
there was a backlog then. `_measure_before_rollout` has the conditions."""
_MIN_CALM_SECONDS: Final = {DelayOrigin.REQUESTS: 15.0, DelayOrigin.METRICS: 30.0}
"""A shorter time without a late request shows nothing: the next ones may be about to become late. Metrics need longer,
because they date the last late request only to the nearest scrape."""


def is_calm(measure: Measure, incident: Incident) -> bool:
    """Whether the operator has worked for a while without a late request, a starving object or a failed write."""
    if measure.has_starving_objects:
        return False
    recent = Window(measure.now - _MIN_CALM_SECONDS[measure.delay.origin], measure.now)
    is_late = incident.last_late > recent.start or any(wait.is_waiting for wait in measure.late)
    was_down = any(downtime.end > recent.start for downtime in measure.downtimes)
    return not (is_late or was_down or measure.measure_work(recent, None).failure_count)


def make_outlook(measure: Measure, phases: Sequence[IncidentPhase]) -> Outlook | None:
    """Return the outlook of an ongoing incident, by the last of its phases.

    The result is None if no request waits. Unless the operator is down or the requests await their retries, it is also
    None during the first `_MIN_RATE_SECONDS` of the phase, and if none of the waiting requests is late. An end is
    predicted only for a backlog that drains.
    """
    now = measure.now
    present = phases[-1]
    rate_since = max(present.since, now - _RATE_SECONDS)
    work = measure.measure_work(Window(min(now, rate_since), now), _find_worker_time(phases))
    trend = _find_trend(measure, present, work)
    if trend is None or not work.waiting_count:
        return None
    has_free_workers = trend in (BacklogTrend.DRAINS, BacklogTrend.STEADY) and _has_free_workers(present, work)
    if has_free_workers:
        trend = BacklogTrend.STEADY
    clears_at = None
    if trend is BacklogTrend.DRAINS and work.clearing_seconds is not None:
        clears_at = round(now + work.clearing_seconds, 3)
    # If the operator has restarted during the incident, new requests may overtake those that were already waiting.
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
        has_free_workers=has_free_workers,
    )


def _has_free_workers(present: IncidentPhase, work: Work) -> bool:
    """Whether requests keep arriving, and there is a worker for each one that waits.

    Such requests are late by their own reconciles, as with many Pods behind a slow webhook. The next ones will be late
    too, so serving those that wait ends nothing.
    """
    if work.counts_keys or present.worker_time is None or present.holders:
        return False
    return work.arriving_workers > work.chance_workers and work.waiting_count + work.polling_workers < work.workers


def _find_worker_time(phases: Sequence[IncidentPhase]) -> WorkerTime | None:
    """Return how the workers spent their time, from the latest phase that has those figures; None if no phase has.

    A phase that has just begun has no such figures yet, so those of an earlier phase are used.
    """
    return next((phase.worker_time for phase in reversed(phases) if phase.worker_time is not None), None)


def _count_per_minute(workers: float, work: Work) -> float:
    """Convert a rate of work, given in busy workers, to a number of usual requests a minute.

    If a usual request takes 4 worker-seconds, two workers make 30 requests a minute:

    >>> _count_per_minute(2.0, Work(unit_seconds=4.0))
    30.0
    """
    return round(MINUTE_SECONDS * workers / work.unit_seconds, 1)


def _find_trend(measure: Measure, present: IncidentPhase, work: Work) -> BacklogTrend | None:
    """Return how the backlog develops in the present phase.

    The backlog has stopped if the operator has been down for longer than a rollout takes (`Measure.is_down`), or if the
    phase is a downtime and no request was served in the last minute. Otherwise it awaits retries if the phase is one of
    failing writes or of their back-off.

    In all other cases the result is None if the phase is younger than `_MIN_RATE_SECONDS`, or if no late request is
    waiting. Otherwise the backlog drains if serving exceeds arriving by more than chance, grows if arriving exceeds
    serving by more than chance, and is steady in between. If an estimate from metrics shows that the regular reconciles
    of running objects alone need more workers than there are, the backlog is steady instead of draining. That exception
    does not apply to observed requests.
    """
    last_minute = Window(measure.now - MINUTE_SECONDS, measure.now)
    is_still_down = present.kind is PhaseKind.DOWN and not measure.measure_work(last_minute, None).served_count
    if measure.is_down or is_still_down:
        return BacklogTrend.STOPPED
    # The pause before a retry doubles with each failure, so no rate predicts when the last request will be retried.
    if present.kind in (PhaseKind.FAILING_WRITES, PhaseKind.BACK_OFF):
        return BacklogTrend.AWAITS_RETRIES
    if measure.now - present.since < _MIN_RATE_SECONDS:
        return None
    if not any(wait.is_waiting for wait in measure.late):
        return None  # on a busy platform some request is always waiting briefly, and that is no backlog
    if work.clearing_seconds is not None:
        return BacklogTrend.DRAINS
    is_growing = work.arriving_workers - work.serving_workers > work.chance_workers
    return BacklogTrend.GROWS if is_growing else BacklogTrend.STEADY


def _measure_before_rollout(measure: Measure, phases: Sequence[IncidentPhase]) -> float | None:
    """Return how many requests a minute the operator served in the `_RATE_SECONDS` before a recent rollout.

    The result is None unless the present phase began with a rollout within the last `_RECENT_ROLLOUT_SECONDS`. It is
    also None unless the phase before it was a backlog in the work queue that lasted at least `_MIN_RATE_SECONDS`, and
    in which requests were served. If that phase was shorter than `_RATE_SECONDS`, only its own time is measured.
    """
    *earlier, present = phases
    if not earlier or not present.is_rollout:
        return None
    if measure.now - present.since > _RECENT_ROLLOUT_SECONDS:
        return None
    previous = earlier[-1]
    before_rollout = Window(max(previous.since, present.since - _RATE_SECONDS), present.since)
    work = measure.measure_work(before_rollout, _find_worker_time(earlier))
    was_backlog = previous.kind is PhaseKind.QUEUE and before_rollout.seconds >= _MIN_RATE_SECONDS
    if not was_backlog or not work.served_count:
        return None
    return _count_per_minute(work.serving_workers, work)
