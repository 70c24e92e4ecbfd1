"""Whether the work queue's own rate limit on retries sets the pace of a controller.

In controller-runtime's classic work queue, all retries of one controller pass a token bucket, by default at 10 a
second. The newer priority queue has no such bucket, and it is separate from the rate limiter for API requests. A key
that waits for the bucket is not in the queue yet, so no metric shows its wait.

Suppose that 2,000 objects fail and are retried. Each then runs at most every 200 s, while the queue is empty and
the workers are mostly idle. The only sign is that keys are added to the queue at a steady 10 a second.
"""

from advisor.diagnosis.case import Case
from advisor.knowledge.defaults import RETRY_BUCKET_PER_SECOND
from advisor.model.signals import ControllerSignals

_MAX_IDLE_UTILISATION = 0.5
"""If the workers are busy for less than this share of the time, they are idle often enough that no key has to wait for
a worker. Only then, or if the share is unknown, can the limit on retries be a cause. A measured backlog of one key or
more on average excludes that cause whatever the share is. The value is assumed."""
_CLOSE_RATE_TOLERANCE = 0.05
"""If a rate is within this fraction of the retry limit, it is unlikely to be that close by chance. For a controller
that the advisor does not know, such a rate makes the limit a possible cause, but never a proven one. The value is
assumed."""


def is_retry_bucket_bound(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether the work queue's limit on retries, by default `RETRY_BUCKET_PER_SECOND`, holds a controller back.

    Always False with the priority queue, which has no such limit. Also False if the workers are known to be at least
    `_MAX_IDLE_UTILISATION` busy, or if at least one key waits for a worker on average.

    Otherwise True if keys are added to the queue at that rate, give or take `thresholds.retry_bucket_tolerance`, and
    retries are shown to reach the lower end of that range. If the rate of adds is unknown, the rate of reconciles
    stands in for it. None if the adds of a controller that the advisor does not know are within `_CLOSE_RATE_TOLERANCE`
    of the limit, and may be retries. False in any other case.
    """
    has_bucket = case.signals.queue != "priority"
    are_workers_busy = controller.backlog_mean.at_least(1.0) or controller.utilisation.at_least(_MAX_IDLE_UTILISATION)
    all_adds_per_second = controller.adds_per_second.value or controller.reconciles_per_second.value
    adds_per_second = all_adds_per_second or controller.delayed_adds_per_second.value
    if not has_bucket or are_workers_busy or adds_per_second is None:
        return False

    bucket_rate = controller.retry_qps.value or RETRY_BUCKET_PER_SECOND
    tolerance = case.thresholds.retry_bucket_tolerance
    rate_difference = abs(adds_per_second - bucket_rate)
    if rate_difference > tolerance * bucket_rate:
        return False

    # The rate fits. But a key can also be added by a timer (`RequeueAfter`), which does not pass the bucket. So the
    # rate proves the cause only if the adds are retries.
    min_retries_per_second = (1.0 - tolerance) * bucket_rate
    if all_adds_per_second and _estimate_retries_per_second(case, controller) >= min_retries_per_second:
        return True

    # The advisor does not know how another operator requeues its objects. If the rate is very close to the limit, and
    # no figure shows that the adds are something other than retries, the cause remains possible.
    is_unknown_controller = not case.is_known_controller(controller)
    may_be_retries = not controller.delayed_adds_per_second.below(min_retries_per_second)
    is_very_close = rate_difference <= _CLOSE_RATE_TOLERANCE * bucket_rate
    if is_unknown_controller and may_be_retries and is_very_close:
        return None
    return False


def _estimate_retries_per_second(case: Case, controller: ControllerSignals) -> float:
    """Return how many keys of a controller are retried per second. The result is never below its rate of errors.

    The metric of delayed adds counts retries and timers together, so the timers are subtracted if their number is
    known. If it is unknown, all delayed adds of a KubeRay controller may be timers, and only the errors count. For
    another operator, all delayed adds then count as retries.
    """
    errors_per_second = controller.errors_per_second.or_else(0.0)
    delayed_adds_per_second = controller.delayed_adds_per_second.value
    if delayed_adds_per_second is None:
        return errors_per_second

    timer_ratio = controller.requeue_after_ratio.value
    reconciles_per_second = controller.reconciles_per_second.value
    if timer_ratio is not None and reconciles_per_second is not None:
        timers_per_second = timer_ratio * reconciles_per_second
        return max(errors_per_second, delayed_adds_per_second - timers_per_second)
    if case.is_known_controller(controller):
        return errors_per_second
    return max(errors_per_second, delayed_adds_per_second)
