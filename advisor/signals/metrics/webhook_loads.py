"""The webhooks that can see Ray's Pods, and the calls that the API server has counted for each."""

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from typing import Final

from advisor.model.inputs.source_data import Series, SeriesStore, cut_label
from advisor.model.signal import Window
from advisor.model.webhooks import PodWebhook, WebhookLoad
from advisor.signals.metrics.server_parts import CREATE, Calls, sum_calls
from advisor.signals.metrics.unchecked_calls import OwnCreations
from advisor.signals.samples.curves import Curve, merge_times
from advisor.signals.samples.instances import get_instance
from advisor.signals.samples.series_names import (
    FAILED_OPEN,
    POD_WEBHOOKS,
    WEBHOOK_LABELS,
    WEBHOOK_TIMEOUT,
    WEBHOOK_TYPES,
)

MIN_CALLS: Final = 50.0
"""The best of many spans counts, so each needs enough calls that chance does not make it much better than the rest."""
_MIN_SPAN_SECONDS: Final = 15.0
_MAX_SPAN_SECONDS: Final = 600.0
_MAX_TIMEOUT_SECONDS: Final = 30.0
"""The API server accepts no longer timeout (kubernetes/api, admissionregistration/v1/types.go)."""
_DURATION: Final = "apiserver_admission_webhook_admission_duration_seconds"
_REQUESTS: Final = "apiserver_request_duration_seconds_count"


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
                name=_get_name(series),
                is_mutating=WEBHOOK_TYPES[kind],
                timeout_seconds=series.values[-1],
                is_failing_open=policy == "Ignore",
                is_called_for_events=sees_events == "true",
            )
            webhooks.append(webhook)
    return webhooks


def list_webhook_loads(store: SeriesStore, webhook: PodWebhook, own: OwnCreations) -> list[WebhookLoad]:
    """Return a load for each read of the API server that has counted new calls, in order of time.

    Each load reaches back until it has `MIN_CALLS`, so it is the same in every analysis that sees it.
    """
    reads = _list_reads(store)
    times = merge_times(reads.values())

    def total(name: str, operation: str = "") -> list[float]:
        selected = (series for series in store.get(name) if _is_about(series, webhook, operation))
        curves = [Curve(series, scrapes=reads.get(get_instance(series.labels), ())) for series in selected]
        return [sum(_interpolate(curve, time) for curve in curves) for time in times]

    counts, seconds = total(f"{_DURATION}_count", CREATE), total(f"{_DURATION}_sum", CREATE)
    all_counts, failures = total(f"{_DURATION}_count"), total(FAILED_OPEN)
    loads = []
    for last in range(1, len(times)):
        if not (counts[last] > counts[last - 1] and seconds[last] > seconds[last - 1]):
            continue
        first = _find_first_read(times, counts, last)
        call_count, call_seconds = counts[last] - counts[first], seconds[last] - seconds[first]
        creations = own.select(Window(times[first], times[last]))
        own_calls = sum_calls(creations.values())
        if webhook.is_failing_open:
            failed_ratio = (failures[last] - failures[first]) / (all_counts[last] - all_counts[first])
        else:
            failed_ratio = min(_count_slow_errors(own, creations), call_seconds / webhook.timeout_seconds) / call_count
        load = WebhookLoad(
            since=times[first],
            until=times[last],
            call_count=call_count,
            call_seconds=call_seconds,
            failed_ratio=min(1.0, failed_ratio),
            own_ratio=min(1.0, own_calls.number / call_count, own_calls.seconds / call_seconds),
            workers=max((own.workers[index] for index in creations), default=0.0),
        )
        loads.append(load)
    return loads


def _count_slow_errors(own: OwnCreations, creations: Mapping[int, Calls]) -> float:
    """Return how many of some creations a timeout can have refused. The operator gets status 500 for each."""
    return sum(
        min(own.error_counts[index], own.slow_counts[index]) * calls.number / own.calls[index].number
        for index, calls in creations.items()
    )


def _find_first_read(times: Sequence[float], counts: Sequence[float], last: int) -> int:
    with_enough_calls = bisect_right(counts, counts[last] - MIN_CALLS) - 1
    long_enough = bisect_right(times, times[last] - _MIN_SPAN_SECONDS) - 1
    earliest = min(last - 1, bisect_left(times, times[last] - _MAX_SPAN_SECONDS))
    return max(earliest, min(with_enough_calls, long_enough))


def _list_reads(store: SeriesStore) -> dict[str, Sequence[float]]:
    """Return the times at which each API server was read."""
    sampled: dict[str, list[Sequence[float]]] = {}
    for series in (*store.get(_REQUESTS), *store.get(f"{_DURATION}_count")):
        sampled.setdefault(get_instance(series.labels), []).append(series.times)
    return {instance: merge_times(times) for instance, times in sampled.items()}


def _interpolate(curve: Curve, time: float) -> float:
    """Return a total between two reads. Otherwise a server that is seldom read would seem to have bursts of calls."""
    after = bisect_right(curve.times, time)
    if after in (0, len(curve.times)):
        return curve.get(time)
    share = (time - curve.times[after - 1]) / (curve.times[after] - curve.times[after - 1])
    return curve.totals[after - 1] + share * (curve.totals[after] - curve.totals[after - 1])


def _is_about(series: Series, webhook: PodWebhook, operation: str) -> bool:
    has_type = WEBHOOK_TYPES.get(series.labels.get("type", "")) == webhook.is_mutating
    has_operation = not operation or series.labels.get("operation") == operation
    return has_type and has_operation and _get_name(series) == webhook.name


def _get_name(series: Series) -> str:
    return cut_label(" ".join(series.labels.get("name", "").split()))  # it becomes part of a sentence
