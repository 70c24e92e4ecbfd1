"""No step up goes beyond the workers that each webhook which fails open is known to answer in time.

With ``failurePolicy: Ignore``, a Pod whose call times out is admitted unchecked, and no step back undoes that. So this
limit is not found by trying. Suppose that a backlog needs 12 workers, and the webhook's rate allows 5
(`webhook_rates.py`). An operator with 2 workers then gets 5. One with 8 keeps them: the bound never lowers workers.
"""

import dataclasses
from typing import NamedTuple

from advisor.advice.inputs import AdviceInputs
from advisor.advice.server.rows import SAME_FACTOR
from advisor.advice.webhook_rates import count_allowed_workers, estimate_rate
from advisor.model.inputs.change import get_old_values
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues
from advisor.model.webhooks import MeasuredWebhook, PodWebhook


class WebhookBound(NamedTuple):
    """The most workers that may be recommended, and the webhook and rate from which that follows."""

    workers: float
    webhook: PodWebhook
    calls_per_second: float


def list_failing_open(inputs: AdviceInputs) -> list[MeasuredWebhook]:
    """Return the webhooks that fail open, without those that the user has exempted."""
    failing_open = (known for known in inputs.webhooks or () if known.webhook.is_failing_open)
    return [known for known in failing_open if known.webhook.name not in inputs.policy.exempt_webhooks]


def find_webhook_bound(inputs: AdviceInputs) -> WebhookBound | None:
    """Return the lowest bound of any webhook, but at least the present workers; None if no webhook gives one."""
    bounds = []
    for known in list_failing_open(inputs):
        if known.load is not None:
            rate = estimate_rate(known.webhook, known.load)
            bounds.append(WebhookBound(count_allowed_workers(known.webhook, known.load), known.webhook, rate))
    if not bounds:
        return None
    lowest = min(bounds, key=lambda bound: bound.workers)
    recommended_workers = min(lowest.workers, inputs.unapplied.get(SettingName.CONCURRENCY, 0.0))
    standing_workers = max(inputs.present.workers, recommended_workers)
    # The best measured rate creeps up by chance, which is worth neither a restart nor a new recommendation.
    if lowest.workers < SAME_FACTOR * standing_workers:
        return lowest._replace(workers=standing_workers)
    return lowest


def limit_workers(workers: float, inputs: AdviceInputs) -> float:
    """Return a number of workers, or the bound if that is lower."""
    bound = find_webhook_bound(inputs)
    return workers if bound is None else min(workers, bound.workers)


def limit_earlier_values(inputs: AdviceInputs) -> AdviceInputs:
    """Return the inputs without earlier numbers of workers that the bound no longer allows.

    Workers that are recommended but not applied are cut to the bound. The workers from before a harmful change are left
    out of going back, so that they rise by ordinary steps.
    """
    bound = find_webhook_bound(inputs)
    if bound is None:
        return inputs
    unapplied = dict(inputs.unapplied)
    if unapplied.get(SettingName.CONCURRENCY, 0.0) > bound.workers:
        unapplied[SettingName.CONCURRENCY] = bound.workers
        if bound.workers == inputs.present.workers:
            del unapplied[SettingName.CONCURRENCY]
    harmful = inputs.harmful
    if harmful is not None and get_old_values(harmful.settings).get(SettingName.CONCURRENCY, 0.0) > bound.workers:
        others = [changed for changed in harmful.settings if changed.setting != SettingName.CONCURRENCY]
        harmful = harmful._replace(settings=others) if others else None
    return dataclasses.replace(inputs, unapplied=SettingValues(unapplied), harmful=harmful)
