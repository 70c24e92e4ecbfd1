"""Turns webhook configurations into samples, which recordings, the history and Prometheus carry like any others."""

from collections.abc import Sequence
from typing import Final

from advisor.model.webhooks import PodWebhook
from advisor.signals.samples.series_names import POD_WEBHOOKS, WEBHOOK_LABELS, WEBHOOK_TIMEOUT, WEBHOOK_TYPES
from advisor.sources.metrics.exposition_parser import Sample

_TYPES: Final = {is_mutating: name for name, is_mutating in WEBHOOK_TYPES.items()}


def list_webhook_samples(webhooks: Sequence[PodWebhook] | None) -> list[Sample]:
    """Return the number of webhooks and the timeout of each; nothing for None, which stands for "not readable"."""
    if webhooks is None:
        return []
    samples = [Sample(POD_WEBHOOKS, (), float(len(webhooks)))]
    for webhook in webhooks:
        labels = zip(WEBHOOK_LABELS, get_label_values(webhook), strict=True)
        samples.append(Sample(WEBHOOK_TIMEOUT, tuple(sorted(labels)), webhook.timeout_seconds))
    return samples


def get_label_values(webhook: PodWebhook) -> tuple[str, ...]:
    """Return a webhook's values of `WEBHOOK_LABELS`."""
    policy = "Ignore" if webhook.is_failing_open else "Fail"
    return webhook.name, _TYPES[webhook.is_mutating], policy, str(webhook.is_called_for_events).lower()
