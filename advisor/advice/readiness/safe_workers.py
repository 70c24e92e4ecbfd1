"""The most workers that a preparation may give. Nobody watches its first burst, so no limit is found by trying.

Suppose that a webhook takes 0.6 s and has a timeout of 3 s. If it fails open, only what was measured counts
(`webhook_rates.py`):

>>> webhook = PodWebhook(name="policy", is_mutating=False, timeout_seconds=3.0, is_failing_open=True)
>>> count_safe_workers(webhook, calls_per_second=1 / 0.6)
4.0

If it refuses the Pod instead, a timeout costs only a retry. It is then taken to answer `MIN_SERVED_WRITES` calls at the
same time, and allows more workers:

>>> count_safe_workers(webhook, calls_per_second=MIN_SERVED_WRITES / 0.6)
8.0
"""

from collections.abc import Iterator
from typing import Final

from advisor.advice.changes import Ceiling
from advisor.advice.inputs import AdviceInputs
from advisor.advice.search import get_highest
from advisor.advice.server.capacity import MIN_SERVED_WRITES
from advisor.advice.webhook_rates import count_allowed_workers, count_safe_workers
from advisor.model.readiness import Costs
from advisor.model.setting_table import SettingName
from advisor.model.webhooks import MeasuredWebhook, PodWebhook

ASSUMED_WEBHOOK: Final = PodWebhook(name="", is_mutating=False, timeout_seconds=3.0, is_failing_open=True)
"""Stands for configurations that were not read. These are the defaults of Gatekeeper's validating webhook."""


def find_safe_workers(costs: Costs, inputs: AdviceInputs) -> Ceiling:
    """Return the lowest bound with a sentence on its reason."""
    return min(_list_bounds(costs, inputs))


def _list_bounds(costs: Costs, inputs: AdviceInputs) -> Iterator[Ceiling]:
    most_workers = get_highest(SettingName.CONCURRENCY, inputs.present.workers, inputs.policy, is_late=False)
    yield Ceiling(most_workers, "The advisor's policy allows no more workers.")
    if inputs.capacity is not None:
        yield Ceiling(inputs.capacity.workers, "More workers would exceed the API server's measured capacity.")
    if (max_seconds := inputs.policy.max_write_seconds) is not None:
        workers = MIN_SERVED_WRITES * max_seconds / costs.pod_seconds
        yield Ceiling(workers, "With more workers, a Pod could take longer than policy.max_write_seconds.")
    if inputs.webhooks is None:
        workers = count_safe_workers(ASSUMED_WEBHOOK, 1.0 / costs.pod_seconds)
        yield Ceiling(workers, "More workers could let Pods skip the assumed webhook.")
    for known in inputs.webhooks or ():
        webhook = known.webhook
        if webhook.name not in inputs.policy.exempt_webhooks:
            harm = "let Pods skip" if webhook.is_failing_open else "cause timeouts of"
            workers = _count_workers(known, costs)
            yield Ceiling(workers, f"More workers could {harm} the webhook {webhook.name}.")


def _count_workers(known: MeasuredWebhook, costs: Costs) -> float:
    """Return the workers that a webhook allows. If no call was measured, one may take the whole time of a Pod."""
    seats = 1.0 if known.webhook.is_failing_open else MIN_SERVED_WRITES
    if known.load is None:
        return count_safe_workers(known.webhook, seats / costs.pod_seconds)
    answered_per_seat = (1.0 - known.load.failed_ratio) / known.load.mean_seconds
    assumed_workers = count_safe_workers(known.webhook, seats * answered_per_seat)
    return max(assumed_workers, count_allowed_workers(known.webhook, known.load))
