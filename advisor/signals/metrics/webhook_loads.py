"""The webhooks that can see Ray's Pods, and the time that each can have spent on the operator's Pods.

A webhook's mean call would not do, since most calls may be for quick Events, leases or other clients' objects. Suppose
that the operator needs 300 ms for a Pod. No webhook can have taken longer. If the API servers that were read have seen
those Pods, and all calls to a webhook add up to 60 ms for each of them, then it is charged with only these 60 ms.
"""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import accumulate
from statistics import median
from typing import Final, NamedTuple

from advisor.model.advice import PodSpan
from advisor.model.inputs.source_data import Series, SeriesStore, cut_label
from advisor.model.signal import Window, divide
from advisor.model.webhooks import PodWebhook, WebhookLoad
from advisor.signals.metrics.server_parts import CREATE, Calls, sum_calls
from advisor.signals.samples.curves import Curve, merge_times
from advisor.signals.samples.instances import get_instance
from advisor.signals.samples.series_names import (
    FAILED_OPEN,
    POD_WEBHOOKS,
    WEBHOOK_LABELS,
    WEBHOOK_TIMEOUT,
    WEBHOOK_TYPES,
)

MIN_PODS: Final = 50
"""The best of many loads counts, so each needs enough Pods that chance does not make it much better than the rest."""
_MIN_SEEN_SHARE: Final = 0.5
"""The servers that were read must have counted Pods in this share of a load's spans. Their last read may be older."""
_MIN_SEEN_TIME_SHARE: Final = 0.125
"""Their Pods must also have taken this share of the operator's time for one, since far quicker Pods are other clients'.
It is half of a quarter, because the same series counts each Pod's quick binding to a node."""
_READ_SECONDS: Final = 60.0
"""The usual time between two reads of an API server."""
_MAX_LOAD_SECONDS: Final = 600.0
_MAX_TIMEOUT_SECONDS: Final = 30.0
"""The API server accepts no longer timeout (kubernetes/api, admissionregistration/v1/types.go)."""
WEBHOOK_DURATION: Final = "apiserver_admission_webhook_admission_duration_seconds"
_REQUESTS: Final = "apiserver_request_duration_seconds"


class _Counted(NamedTuple):
    """What the API servers have counted during one span of the operator's Pods."""

    span: PodSpan
    pods: Calls  # of all clients
    creations: Calls  # the webhook's calls for them, and for any other object
    calls: Calls  # for all operations, since updates take its time too
    skipped_count: float

    @property
    def seconds_per_pod(self) -> float:
        """The webhook's seconds for each of the operator's Pods that the servers can have seen."""
        return self.calls.seconds / min(self.pods.number, self.span.pods.attempt_count)


def list_pod_webhooks(store: SeriesStore) -> list[PodWebhook] | None:
    """Return the webhooks as they were last read; None if their configurations were never read."""
    read_at = max((series.times[-1] for series in store.get(POD_WEBHOOKS) if len(series)), default=None)
    if read_at is None:
        return None
    webhooks = []
    for series in store.get(WEBHOOK_TIMEOUT):
        _, kind, policy, sees_events = (series.labels.get(label, "") for label in WEBHOOK_LABELS)
        is_present = len(series) > 0 and series.times[-1] >= read_at
        if is_present and kind in WEBHOOK_TYPES and 0.0 < series.values[-1] <= _MAX_TIMEOUT_SECONDS:
            webhook = PodWebhook(
                name=get_webhook_name(series),
                is_mutating=WEBHOOK_TYPES[kind],
                timeout_seconds=series.values[-1],
                is_failing_open=policy == "Ignore",
                is_called_for_events=sees_events == "true",
            )
            webhooks.append(webhook)
    return webhooks


def can_skip_unseen(store: SeriesStore) -> bool:
    """Whether a webhook may fail open, although no API server was read that would count its skipped calls."""
    if list_reads(store):
        return False
    webhooks = list_pod_webhooks(store)
    return webhooks is None or any(webhook.is_failing_open for webhook in webhooks)


def list_webhook_loads(store: SeriesStore, webhook: PodWebhook, spans: Sequence[PodSpan]) -> list[WebhookLoad]:
    """Return a load for each span of the operator's Pods that a webhook can have judged, in order of time.

    Each load reaches back until it has `MIN_PODS`, so it is the same in every analysis that sees it.
    """
    counted = _count_calls(store, webhook, spans)
    starts = [span.window.start for span in spans]
    totals = list(accumulate((span.pods.attempt_count for span in spans), initial=0))
    loads = []
    for last, span in enumerate(spans):
        with_enough_pods = bisect_right(totals, totals[last + 1] - MIN_PODS) - 1
        earliest = min(last, bisect_left(starts, span.window.end - _MAX_LOAD_SECONDS))
        loads.append(_make_load(webhook, counted[max(earliest, with_enough_pods) : last + 1]))
    return [load for load in loads if load.pod_seconds]


def _count_calls(store: SeriesStore, webhook: PodWebhook, spans: Sequence[PodSpan]) -> list[_Counted]:
    reads = list_reads(store)
    ends = [span.window.end for span in spans]
    # A read's counts are spread over the time since the read before it, so a pause also has calls for these Pods.
    starts = [max(end, span.window.start - _READ_SECONDS) for end, span in zip((-math.inf, *ends), spans, strict=False)]
    windows = list(map(Window, starts, ends))

    def list_increases(name: str, is_wanted: Callable[[Series], bool]) -> list[float]:
        return sum_increases(filter(is_wanted, store.get(name)), reads, windows)

    def list_calls(histogram: str, is_wanted: Callable[[Series], bool]) -> list[Calls]:
        seconds = list_increases(f"{histogram}_sum", is_wanted)
        return list(map(Calls, seconds, list_increases(f"{histogram}_count", is_wanted)))

    pods = list_calls(_REQUESTS, _is_pod_creation)
    creations = list_calls(WEBHOOK_DURATION, lambda series: is_about(series, webhook, CREATE))
    calls = list_calls(WEBHOOK_DURATION, lambda series: is_about(series, webhook))
    skipped_counts = list_increases(FAILED_OPEN, lambda series: is_about(series, webhook))
    return list(map(_Counted, spans, pods, creations, calls, skipped_counts))


def sum_increases(
    counters: Iterable[Series], reads: Mapping[str, Sequence[float]], windows: Sequence[Window]
) -> list[float]:
    """Return what some counters of the API servers have counted together in each window."""
    curves = [Curve(series, scrapes=reads.get(get_instance(series.labels), ())) for series in counters]
    return [
        sum(_interpolate(curve, window.end) - _interpolate(curve, window.start) for curve in curves)
        for window in windows
    ]


def _make_load(webhook: PodWebhook, parts: Sequence[_Counted]) -> WebhookLoad:
    pod_count = sum(part.span.pods.attempt_count for part in parts)
    creations = sum_calls(part.creations for part in parts)
    if webhook.is_failing_open:
        failed_ratio = divide(sum(part.skipped_count for part in parts), sum(part.calls.number for part in parts))
    else:
        failed_ratio = sum(part.span.pods.failed_count for part in parts) / pod_count
    return WebhookLoad(
        since=parts[0].span.window.start,
        until=parts[-1].span.window.end,
        call_count=creations.number,
        call_seconds=creations.seconds,
        failed_ratio=min(1.0, failed_ratio or 0.0),
        own_ratio=min(1.0, divide(webhook.calls_per_worker * pod_count, creations.number) or 1.0),
        workers=max(part.span.workers for part in parts),
        pod_count=pod_count,
        pod_seconds=_measure_pod_seconds(parts),
    )


def _measure_pod_seconds(parts: Sequence[_Counted]) -> float:
    """Return the most that a webhook can have spent on a Pod. The median span counts, so that cold calls do not."""
    own_seconds = median(part.span.pods.seconds for part in parts)
    timed = [part for part in parts if part.pods.number]
    seen = sum_calls(part.pods for part in timed)
    has_seen_them = (
        len(timed) >= _MIN_SEEN_SHARE * len(parts) and seen.mean_seconds >= _MIN_SEEN_TIME_SHARE * own_seconds
    )
    return min(own_seconds, median(part.seconds_per_pod for part in timed)) if has_seen_them else own_seconds


def _is_pod_creation(series: Series) -> bool:
    return (series.labels.get("verb"), series.labels.get("resource")) == ("POST", "pods")


def list_reads(store: SeriesStore) -> dict[str, Sequence[float]]:
    """Return the times at which each API server was read."""
    sampled: dict[str, list[Sequence[float]]] = {}
    for series in (*store.get(f"{_REQUESTS}_count"), *store.get(f"{WEBHOOK_DURATION}_count")):
        sampled.setdefault(get_instance(series.labels), []).append(series.times)
    return {instance: merge_times(times) for instance, times in sampled.items()}


def _interpolate(curve: Curve, time: float) -> float:
    """Return a total between two reads. Otherwise a server that is seldom read would seem to have bursts of calls."""
    after = bisect_right(curve.times, time)
    if after in (0, len(curve.times)):
        return curve.get(time)
    share = (time - curve.times[after - 1]) / (curve.times[after] - curve.times[after - 1])
    return curve.totals[after - 1] + share * (curve.totals[after] - curve.totals[after - 1])


def is_about(series: Series, webhook: PodWebhook, operation: str = "") -> bool:
    """Whether a series of the API server counts the calls of a webhook, for one operation or for any."""
    has_type = WEBHOOK_TYPES.get(series.labels.get("type", "")) == webhook.is_mutating
    has_operation = not operation or series.labels.get("operation") == operation
    return has_type and has_operation and get_webhook_name(series) == webhook.name


def get_webhook_name(series: Series) -> str:
    """Return the name of the webhook that a series is about."""
    return cut_label(" ".join(series.labels.get("name", "").split()))  # it becomes part of a sentence
