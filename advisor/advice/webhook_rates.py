"""How many of the operator's Pods an admission webhook is known to judge, and how many reconcile workers that allows.

A webhook that judges R Pods a second answers N workers within N / R seconds. So it stays within its timeout up to
N = R x timeout. Nobody states R, but each load shows a rate that R is not below.

Suppose that a Pod takes 0.9 s with one worker, and the timeout is 3 s. Then R is at least 1.1, which allows 2 workers.
If these get 2.2 Pods a second through, 5 are allowed. If 5 get no more through than 2 did, the number stays at 5.

>>> webhook = PodWebhook(name="policy", is_mutating=False, timeout_seconds=3.0, is_failing_open=True)
>>> count_safe_workers(webhook, pods_per_second=1.1)
2.0
>>> count_safe_workers(webhook, pods_per_second=2.2)
5.0
"""

from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from advisor.advice.server.rows import CLEAR_FACTOR, FAR_FACTOR, SAME_FACTOR, TIMEOUT_SHARE
from advisor.model.advice import KEPT_SECONDS
from advisor.model.webhooks import MeasuredWebhook, PodWebhook, WebhookLoad
from advisor.signals.metrics.webhook_loads import MIN_PODS

_SECOND_WORKER_SHARE: Final = 0.9
"""`TIMEOUT_SHARE` for a second worker. One worker can never show that a webhook judges several Pods at a time."""
_OUTAGE_RATIO: Final = 0.5
"""If this share of the calls has failed, the time of the usual Pod is not that of an answer."""


def count_safe_workers(webhook: PodWebhook, pods_per_second: float) -> float:
    """Return the most reconcile workers whose calls a webhook with this rate answers in time; at least one."""
    workers_at_timeout = pods_per_second * webhook.timeout_seconds
    least_workers = 2.0 if _SECOND_WORKER_SHARE * workers_at_timeout >= 2.0 else 1.0
    workers = round(TIMEOUT_SHARE * workers_at_timeout, 6)  # so that 79.99999999 is not cut to 79
    return max(least_workers, workers // 1.0)


def estimate_rate(webhook: PodWebhook, load: WebhookLoad) -> float:
    """Return the Pods a second that a load shows a webhook to judge: one in its time for a Pod, or all that it got.

    If the slowest Pods of a queue have timed out already, the rate allows no more workers than the load had.
    """
    seconds = _get_pod_seconds(webhook, load)
    rate = (1.0 - load.failed_ratio) * max(1.0 / seconds, load.pods_per_second)
    if load.failed_ratio and FAR_FACTOR * seconds >= webhook.timeout_seconds:
        return min(rate, max(1.0, load.workers) / (TIMEOUT_SHARE * webhook.timeout_seconds))
    return rate


def _get_pod_seconds(webhook: PodWebhook, load: WebhookLoad) -> float:
    """Return a webhook's time for a Pod. Earlier releases stored only its mean call."""
    return load.pod_seconds or webhook.calls_per_worker * load.mean_seconds


def follow_webhook(
    webhook: PodWebhook, loads: Sequence[WebhookLoad], earlier: Sequence[MeasuredWebhook], now: float
) -> MeasuredWebhook:
    """Return a webhook with its most telling load, among new ``loads`` and that of the ``earlier`` analysis.

    A load stays until a later one shows more or contradicts it. So quiet hours and restarts do not move the rate.
    """
    known = _find_kept(webhook, earlier, now)
    for load in loads:
        if load.failed_ratio < _OUTAGE_RATIO:
            known = _add_load(known, load)
    return known


def follow_inferred_webhooks(
    loads: Mapping[PodWebhook, Sequence[WebhookLoad]], earlier: Sequence[MeasuredWebhook], now: float
) -> tuple[MeasuredWebhook, ...]:
    """Return the inferred webhooks that have a load, among those with new ``loads`` and the ``earlier`` ones.

    A quiet hour shows no webhook, and an API server that restarts forgets that one has failed open. So both are kept.
    """
    failing_open = {known.webhook for known in earlier if known.webhook.is_failing_open}
    followed = {}
    for webhook in (*(known.webhook for known in earlier), *loads):
        as_failing_open = replace(webhook, is_failing_open=True)
        remembered = as_failing_open if as_failing_open in failing_open else webhook
        followed[webhook.name, webhook.is_mutating] = follow_webhook(remembered, loads.get(webhook, ()), earlier, now)
    return tuple(known for known in followed.values() if known.load is not None)


def _find_kept(webhook: PodWebhook, earlier: Sequence[MeasuredWebhook], now: float) -> MeasuredWebhook:
    for known in earlier:
        is_same = (known.webhook.name, known.webhook.is_mutating) == (webhook.name, webhook.is_mutating)
        if is_same and known.load is not None and now - known.load.until < KEPT_SECONDS:
            return replace(known, webhook=webhook)
    return MeasuredWebhook(webhook=webhook)


def _add_load(known: MeasuredWebhook, load: WebhookLoad) -> MeasuredWebhook:
    """Return what is known of a webhook after one more load."""
    webhook, best, better = known.webhook, known.load, known.better_load
    if best is None:
        return replace(known, load=load)
    if load.until < best.until:
        return known
    if better is not None and _has_recovered(webhook, load, best, better):
        return MeasuredWebhook(webhook=webhook, load=better)
    if _contradicts(webhook, load, best):
        return replace(known, load=load, better_load=better or best)
    return replace(known, load=load) if _tells_more(webhook, load, best) else known


def _contradicts(webhook: PodWebhook, load: WebhookLoad, best: WebhookLoad) -> bool:
    """Whether a load's Pods were slower than any queue of its workers explains at the best known rate."""
    queued_seconds = load.workers / estimate_rate(webhook, best)
    return _get_pod_seconds(webhook, load) > CLEAR_FACTOR * max(_get_pod_seconds(webhook, best), queued_seconds)


def _has_recovered(webhook: PodWebhook, load: WebhookLoad, slow: WebhookLoad, better: WebhookLoad) -> bool:
    """Whether about as many Pods as those of a ``slow`` load are as quick again as in a ``better`` one."""
    is_as_quick = _get_pod_seconds(webhook, load) <= SAME_FACTOR * _get_pod_seconds(webhook, better)
    return is_as_quick and SAME_FACTOR * load.pods_per_second >= slow.pods_per_second


def _tells_more(webhook: PodWebhook, load: WebhookLoad, best: WebhookLoad) -> bool:
    """Whether a load shows a higher rate, or has more Pods while there are few."""
    seconds = _get_pod_seconds(webhook, load)
    if seconds >= TIMEOUT_SHARE * webhook.timeout_seconds:
        return False  # its Pods may have skipped the webhook at an API server that was not read
    if best.pod_count < MIN_PODS and load.pod_count >= best.pod_count:
        return True
    chance_factor = 1.0 if load.pod_count >= MIN_PODS and not load.failed_ratio else CLEAR_FACTOR
    return estimate_rate(webhook, load) > chance_factor * estimate_rate(webhook, best)
