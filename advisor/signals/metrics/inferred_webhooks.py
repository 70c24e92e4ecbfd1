"""Infers from the API server's metrics which webhooks see Ray's Pods, for when their configurations cannot be read.

No series has a webhook's rules, policy or timeout. But one whose calls for creations rise with the operator's creations
probably sees its Pods, and a single call that has failed open proves `failurePolicy: Ignore`.
"""

import math
from collections.abc import Container, Iterator, Sequence
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from advisor.knowledge.defaults import GATEKEEPER_TIMEOUT_SECONDS, GATEKEEPER_WEBHOOKS
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.signal import Window
from advisor.model.webhooks import PodWebhook
from advisor.signals.metrics.server_parts import CREATE
from advisor.signals.metrics.webhook_loads import (
    WEBHOOK_DURATION,
    get_webhook_name,
    is_about,
    list_reads,
    sum_increases,
)
from advisor.signals.samples.series_names import FAILED_OPEN, WEBHOOK_TYPES

_MIN_POD_SHARE: Final = 0.1
"""At least this share of the operator's creations are Pods. The others are RayClusters, Services, Jobs and Events."""
_MIN_SLOW_SECONDS: Final = 0.05
"""A webhook of unknown policy is not followed if its mean call is quicker: it would bear about 50 reconcile workers."""
_MAX_PARTS: Final = 30
_MIN_PART_SECONDS: Final = 60.0


def divide_time(scrapes: Sequence[float]) -> list[float]:
    """Return the scrapes that divide an observation into a few parts, each of which has a read of the API server."""
    part_seconds = max(_MIN_PART_SECONDS, (scrapes[-1] - scrapes[0]) / _MAX_PARTS)
    times = [scrapes[0]]
    for time in scrapes:
        if min(time - times[-1], scrapes[-1] - time) >= part_seconds:
            times.append(time)
    return [*times, scrapes[-1]]


def infer_pod_webhooks(
    store: SeriesStore, times: Sequence[float], creation_counts: Sequence[float], followed: Container[str] = ()
) -> Iterator[PodWebhook]:
    """Yield the webhooks that seem to see the operator's Pods, and that are slow, fail open or are ``followed``.

    ``creation_counts`` has the operator's creations between the ``times``. Each webhook gets Gatekeeper's timeout.
    """
    parts = [Window(start, end) for start, end in pairwise(times)]
    reads = list_reads(store)

    def count(suffix: str, webhook: PodWebhook) -> list[float]:
        selected = (series for series in store.get(WEBHOOK_DURATION + suffix) if is_about(series, webhook, CREATE))
        return sum_increases(selected, reads, parts)

    called = (series for series in store.get(f"{WEBHOOK_DURATION}_count") if series.labels.get("type") in WEBHOOK_TYPES)
    for webhook in dict.fromkeys(map(_make_webhook, called)):
        call_counts = count("_count", webhook)
        if not _do_calls_follow(call_counts, creation_counts, parts):
            continue
        has_failed_open = any(any(series.values) for series in store.get(FAILED_OPEN) if is_about(series, webhook))
        if has_failed_open or webhook.name in GATEKEEPER_WEBHOOKS:
            yield replace(webhook, is_failing_open=True)
        elif webhook.name in followed or sum(count("_sum", webhook)) >= _MIN_SLOW_SECONDS * sum(call_counts):
            yield webhook


def _make_webhook(series: Series) -> PodWebhook:
    return PodWebhook(
        name=get_webhook_name(series),
        is_mutating=WEBHOOK_TYPES[series.labels["type"]],
        timeout_seconds=GATEKEEPER_TIMEOUT_SECONDS,
        is_failing_open=False,
    )


def _do_calls_follow(call_counts: Sequence[float], creation_counts: Sequence[float], parts: Sequence[Window]) -> bool:
    """Whether a webhook got a call for each Pod: in all, and beyond the rate of its quietest part of the time."""
    if not any(creation_counts):
        return False
    has_enough_calls = sum(call_counts) >= _MIN_POD_SHARE * sum(creation_counts)
    added_pods = math.floor(_MIN_POD_SHARE * _sum_rise(creation_counts, parts))
    return has_enough_calls and _sum_rise(call_counts, parts) >= added_pods


def _sum_rise(counts: Sequence[float], parts: Sequence[Window]) -> float:
    """Return what some counts add to their lowest rate. The parts at both ends may lack a read, and give no rate."""
    rates = [count / part.seconds for count, part in zip(counts, parts, strict=True)]
    lowest_rate = min(rates[1:-1], default=0.0)
    return sum(max(0.0, rate - lowest_rate) * part.seconds for rate, part in zip(rates, parts, strict=True))
