"""How many calls an admission webhook is known to answer, and how many reconcile workers that allows.

A webhook that answers R calls a second answers N parallel calls within N / R seconds. So it stays within its timeout up
to N = R x timeout. Nobody states R, but each load shows a rate that R is not below.

Suppose that a call takes 0.9 s with one worker, and the timeout is 3 s. Then R is at least 1.1, which allows 2 workers.
If these get 2.2 answers a second, 5 are allowed. If 5 get no more answers than 2 did, the number stays at 5.

>>> webhook = PodWebhook(name="policy", is_mutating=False, timeout_seconds=3.0, is_failing_open=True)
>>> count_safe_workers(webhook, calls_per_second=1.1)
2.0
>>> count_safe_workers(webhook, calls_per_second=2.2)
5.0
"""

from collections.abc import Sequence
from typing import Final

from advisor.advice.server.rows import CLEAR_FACTOR, FAR_FACTOR
from advisor.model.advice import KEPT_SECONDS
from advisor.model.webhooks import MeasuredWebhook, PodWebhook, WebhookLoad
from advisor.signals.metrics.webhook_loads import MIN_CALLS

_TIMEOUT_SHARE: Final = 0.8
"""The share of the timeout that the mean call may take, since some calls take longer."""
_SECOND_WORKER_SHARE: Final = 0.9
"""The same for a second worker. One worker can never show that the webhook answers several calls at the same time."""
_MIN_OWN_RATIO: Final = 0.25
_DEAD_RATIO: Final = 0.9
_DEAD_SECONDS: Final = 600.0
"""A shorter outage, such as a rollout of the webhook, changes nothing that is known about it."""


def count_safe_workers(webhook: PodWebhook, calls_per_second: float) -> float:
    """Return the most reconcile workers whose calls a webhook with this rate answers in time; at least one."""
    workers_at_timeout = calls_per_second * webhook.timeout_seconds / webhook.calls_per_worker
    least_workers = 2.0 if _SECOND_WORKER_SHARE * workers_at_timeout >= 2.0 else 1.0
    workers = round(_TIMEOUT_SHARE * workers_at_timeout, 6)  # so that 79.99999999 is not cut to 79
    return max(least_workers, workers // 1.0)


def count_allowed_workers(webhook: PodWebhook, load: WebhookLoad) -> float:
    """Return the workers that a load shows a webhook to bear; no more than it had if their calls queued until timeouts.

    The rate alone misses that, since other controllers can add calls that no worker for RayClusters has sent.
    """
    workers = count_safe_workers(webhook, estimate_rate(webhook, load))
    has_queued = load.workers > 1.0 and FAR_FACTOR * load.mean_seconds >= webhook.timeout_seconds
    return min(workers, load.workers) if has_queued and load.failed_ratio else workers


def estimate_rate(webhook: PodWebhook, load: WebhookLoad) -> float:
    """Return the calls a second that a load shows a webhook to have left for the operator.

    That is one call in the mean time, or else the operator's answered calls a second. The calls of other clients are
    not counted, because those go on beside any number of workers.
    """
    answered_ratio = 1.0 - load.failed_ratio
    own_per_second = answered_ratio * load.own_ratio * load.call_count / (load.until - load.since)
    mean_seconds = load.mean_seconds
    hanging_seconds = load.failed_ratio * webhook.timeout_seconds
    if _fails_without_load(load) and hanging_seconds < mean_seconds:
        mean_seconds -= hanging_seconds  # calls that hang at any load say nothing about a queue
    return max(answered_ratio / mean_seconds, own_per_second)


def follow_webhook(
    webhook: PodWebhook, loads: Sequence[WebhookLoad], earlier: Sequence[MeasuredWebhook], now: float
) -> MeasuredWebhook:
    """Return a webhook with its most telling load, among new ``loads`` and that of the ``earlier`` analysis.

    A load stays until a later one shows more or contradicts it. So quiet hours and restarts do not move the rate.
    """
    best = _find_kept_load(webhook, earlier, now)
    for load in loads:
        if load.failed_ratio < _DEAD_RATIO and (best is None or _replaces(webhook, load, best)):
            best = load
    if best is not None and _has_died(webhook, loads, best):
        best = None
    return MeasuredWebhook(webhook=webhook, load=best)


def _find_kept_load(webhook: PodWebhook, earlier: Sequence[MeasuredWebhook], now: float) -> WebhookLoad | None:
    for known in earlier:
        is_same = (known.webhook.name, known.webhook.is_mutating) == (webhook.name, webhook.is_mutating)
        if is_same and known.load is not None and now - known.load.until < KEPT_SECONDS:
            return known.load
    return None


def _replaces(webhook: PodWebhook, load: WebhookLoad, best: WebhookLoad) -> bool:
    """Whether a load is newer than the best one so far, and contradicts it or tells more."""
    if load.until <= best.until:
        return False
    if _is_own(load) != _is_own(best):
        return _is_own(load)  # a policy may judge other clients' objects much faster than Ray's Pods
    if min(load.call_count, best.call_count) < MIN_CALLS:
        return load.call_count >= best.call_count
    best_per_second = estimate_rate(webhook, best)
    queued_seconds = load.workers * webhook.calls_per_worker / best_per_second
    if load.mean_seconds > CLEAR_FACTOR * max(best.mean_seconds, queued_seconds):
        return True  # the known rate does not explain such slow calls, so the webhook has lost it
    is_outage = _fails_without_load(load) and not best.failed_ratio
    return not is_outage and estimate_rate(webhook, load) > best_per_second


def _is_own(load: WebhookLoad) -> bool:
    return load.own_ratio >= _MIN_OWN_RATIO


def _fails_without_load(load: WebhookLoad) -> bool:
    return load.failed_ratio > 0.0 and load.workers <= 1.0


def _has_died(webhook: PodWebhook, loads: Sequence[WebhookLoad], best: WebhookLoad) -> bool:
    """Whether nearly all calls have failed for `_DEAD_SECONDS`, and too many workers do not explain that."""
    safe_workers = count_safe_workers(webhook, estimate_rate(webhook, best))
    for load in reversed(loads):
        is_overload = load.workers > safe_workers and load.mean_seconds >= _TIMEOUT_SHARE * webhook.timeout_seconds
        if load.failed_ratio < _DEAD_RATIO or is_overload:
            return False
        if loads[-1].until - load.until >= _DEAD_SECONDS:
            return True
    return False
