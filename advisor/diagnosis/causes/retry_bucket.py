"""Whether the retry bucket of the classic work queue sets the pace of a controller."""

from advisor.diagnosis.case import Case
from advisor.knowledge.defaults import RETRY_BUCKET_PER_SECOND
from advisor.model.signals import ControllerSignals

_HALF_BUSY = 0.5
"""Utilisation up to which a worker is idle often enough for no key to wait for one. Assumed."""
_NO_CHANCE = 0.05
"""Relative distance of a rate from a limit up to which chance is unlikely. Assumed."""


def retry_bucket_bound(case: Case, controller: ControllerSignals) -> bool | None:
    """Whether adds have just the rate of the classic queue's retry bucket while workers are idle."""
    has_bucket = case.signals.queue != "priority"
    are_workers_busy = controller.backlog_mean.at_least(1.0) or controller.utilisation.at_least(_HALF_BUSY)
    all_adds_per_second = controller.adds_per_second.value or controller.reconciles_per_second.value
    adds_per_second = all_adds_per_second or controller.delayed_adds_per_second.value
    if not has_bucket or are_workers_busy or adds_per_second is None:
        return False

    bucket_rate = controller.retry_qps.value or RETRY_BUCKET_PER_SECOND
    tolerance = case.thresholds.retry_bucket_tolerance
    distance = abs(adds_per_second - bucket_rate)
    if distance > tolerance * bucket_rate:
        return False

    # The rate fits. It proves the cause only if these adds are retries, since timers do not pass the bucket.
    min_retries = (1.0 - tolerance) * bucket_rate
    if all_adds_per_second and _estimate_retries_per_second(case, controller) >= min_retries:
        return True

    # An operator with unknown timers may have its own limit at that rate.
    are_timers_unknown = not case.is_known_controller(controller)
    may_be_retries = not controller.delayed_adds_per_second.below(min_retries)
    is_very_close = distance <= _NO_CHANCE * bucket_rate
    return None if are_timers_unknown and may_be_retries and is_very_close else False


def _estimate_retries_per_second(case: Case, controller: ControllerSignals) -> float:
    """Return the adds a second that pass the retry bucket: delayed adds less timers, and at least the failures."""
    failures = controller.errors_per_second.or_else(0.0)
    delayed = controller.delayed_adds_per_second.value
    if delayed is None:
        return failures

    timer_ratio, reconciles = controller.requeue_after_ratio.value, controller.reconciles_per_second.value
    if timer_ratio is not None and reconciles is not None:
        return max(failures, delayed - timer_ratio * reconciles)
    # KubeRay's controllers use timers, so all their delayed adds may be timers.
    if case.is_known_controller(controller):
        return failures
    return max(failures, delayed)
