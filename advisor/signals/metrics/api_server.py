"""Signals from the API server's own series."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from advisor.model.inputs.source_data import Series, SeriesStore, cut_label
from advisor.model.signal import Quality, Signal, Unit, Window, divide
from advisor.model.signals import UNSTATED, ApiServerSignals, Webhook
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.metrics.congestion import measure_queueing_seconds
from advisor.signals.metrics.server_events import Coverage, Rise, find_rejections, list_rises
from advisor.signals.metrics.server_parts import (
    CREATE,
    OPERATIONS,
    ByOperation,
    Calls,
    WebhookCalls,
    attribute_to_level,
    select_webhooks,
    sum_by_operation,
    sum_calls,
)
from advisor.signals.samples.curves import Curve, Gauge, combine_gauges, increase, merge_times
from advisor.signals.samples.instances import get_instance
from advisor.signals.samples.series_names import (
    FAILED_OPEN,
    FOREIGN_SCHEMAS,
    LEASES,
    LEVEL_REJECTIONS,
    SERVICE_ACCOUNT_LEVEL,
    WEBHOOK_TYPES,
)
from advisor.signals.samples.server_targets import can_share_address
from advisor.signals.samples.signal_factory import SignalFactory

_SERVER_DURATION = "apiserver_request_duration_seconds"
_SERVER_REQUESTS = "apiserver_request_total"
_EXECUTING = "apiserver_current_inflight_requests"
_FAIRNESS_WAIT = "apiserver_flowcontrol_request_wait_duration_seconds"
_WEBHOOK = "apiserver_admission_webhook_admission_duration_seconds"
_SERVER_WRITES = ("POST", "PUT", "PATCH", "APPLY")
_MIN_OVERLAP = 0.25
"""Share of the operator's request time that a window and the reads around it need in common to be compared."""
_MIN_SERVED_SHARE = 0.2
"""The operator's API server shows at least this share of its creations. Those of Events, for one, are not read."""
_MAX_FAILURES_PER_CALL = 2.0
"""A counter that appears with more failures is not new, but was not collected before. This is above 1, since the calls
for deletions are not read."""
_Groups = dict[str, list[Curve]]
_View = dict[tuple[str, str], ByOperation]


class _PartCurves(NamedTuple):
    """One series of a webhook or priority level at one API server."""

    name: str
    kind: str  # of a webhook
    instance: str
    operation: str
    seconds: Curve
    number: Curve

    def measure(self, window: Window) -> Calls:
        return Calls(self.seconds.increase(window) or 0.0, self.number.increase(window) or 0.0)


class _Part(NamedTuple):
    """A webhook or priority level in one window: its seconds in the operator's requests, and the calls of all."""

    own_seconds: float = 0.0
    calls: Calls = Calls()
    name: str = ""


class _Reads(NamedTuple):
    """The reads of one API server around a window, and the factor from their totals to the window's."""

    span: Window
    factor: float


def _classify_request(labels: Mapping[str, str]) -> str | None:
    """Return the verb of a write, `LEASES` for that of a lease, and None for other requests."""
    if labels.get("verb") not in _SERVER_WRITES:
        return None
    return LEASES if labels.get("resource") == LEASES else labels["verb"]


def _get_creating_instance(labels: Mapping[str, str]) -> str | None:
    return get_instance(labels) if _classify_request(labels) == "POST" else None


def _clean_name(label: str) -> str:
    """Return the name of a webhook or priority level as it can stand in a sentence."""
    return cut_label(" ".join(label.split()))


class ApiServerSeries:
    """Curves of the API server's own series, which contain neither the client's limiter nor the network.

    A request's duration starts at its receipt (kubernetes/apiserver, pkg/endpoints/metrics/metrics.go), so the rate of
    its sum is the mean of requests in flight, queued ones included. The gauge of requests in flight is only shown: it
    is the peak of one second, and stops growing once requests queue (pkg/server/filters/priority-and-fairness.go).

    Webhooks and priority levels are compared with the client's request times. Without those, the server's writes of
    Pods, Services and Ray objects stand in for them. ``lacks_targets`` says that some servers were left out.
    """

    def __init__(self, store: SeriesStore, client: ClientSeries | None = None, *, lacks_targets: bool = False) -> None:
        self._client = client if client is not None and client.exposes_durations else None
        self._origin = store.origin
        sampled: dict[str, list[Sequence[float]]] = {}
        for family in (_SERVER_DURATION, _FAIRNESS_WAIT, _WEBHOOK):
            for series in store.get(f"{family}_count"):
                sampled.setdefault(get_instance(series.labels), []).append(series.times)
        self._scrapes = scrapes = {instance: merge_times(times) for instance, times in sampled.items()}

        def group(name: str, get_key: Callable[[Mapping[str, str]], str | None]) -> _Groups:
            groups: _Groups = {}
            for series in store.get(name):
                if (key := get_key(series.labels)) is not None:
                    curve = Curve(series, scrapes=scrapes.get(get_instance(series.labels), ()))
                    groups.setdefault(key, []).append(curve)
            return groups

        self._writes = tuple(group(f"{_SERVER_DURATION}_{part}", _classify_request) for part in ("sum", "count"))
        self._creations = group(f"{_SERVER_DURATION}_count", _get_creating_instance)
        self._levels = list(self._list_part_curves(store, _FAIRNESS_WAIT, "priority_level"))
        self._webhooks = list(self._list_part_curves(store, _WEBHOOK, "name"))
        self._rejected = group(_SERVER_REQUESTS, lambda labels: labels.get("code")).get("429", [])
        self._executing = combine_gauges([Gauge(series.times, series.values) for series in store.get(_EXECUTING)])
        self.failed_open = [failure for series in store.get(FAILED_OPEN) for failure in self._list_failed_open(series)]
        self.coverage = Coverage(
            spans=[Window(times[0], times[-1]) for times in scrapes.values() if times],
            can_lack_servers=lacks_targets or any(map(can_share_address, scrapes)),
        )
        rises = self._list_rejections(store)
        self.rejections = () if client is None else tuple(find_rejections(rises, client.count_rejected, self.coverage))

    def signals(self, window: Window) -> ApiServerSignals | None:
        """Return the signals of one window; None without two samples for it."""

        def total(groups: _Groups, *keys: str) -> float | None:
            return increase((curve for key in keys for curve in groups.get(key, ())), window)

        def mean(calls: Calls, text: str) -> Signal:
            return make.mean(*calls, f"mean {text}", reason=UNSTATED)

        def share(part: _Part, name: str) -> Signal:
            value = divide(part.own_seconds, sum_calls(own.values()).seconds) if part.name else None
            return estimate(value, Unit.RATIO, f"{name} that fits the operator's requests, over their time")

        def estimate(value: float | None, unit: Unit, text: str) -> Signal:
            return make.make(value, unit, text, quality=Quality.ESTIMATED, reason=UNSTATED)

        def in_flight(seconds: float | None, name: str) -> Signal:
            return estimate(divide(seconds, window.seconds), Unit.COUNT, f"rate of {name}_sum (Little's law)")

        sums, counts = self._writes
        own, reads = self._sum_own_calls(window), dict(self._list_reads(window))
        if total(counts, *counts) is None and not reads:
            return None
        make = SignalFactory(window, self._origin)
        webhook, webhooks = _find_webhooks(self._webhooks, reads, own)
        levels = _list_levels(self._levels, reads, own)
        level = max(
            (part for part in levels if part.own_seconds or part.name == SERVICE_ACCOUNT_LEVEL), default=_Part()
        )
        write_seconds = total(sums, *_SERVER_WRITES)
        return ApiServerSignals(
            priority_level=level.name,
            fairness_wait_seconds_mean=mean(level.calls, _FAIRNESS_WAIT),
            fairness_share=share(level, _FAIRNESS_WAIT),
            slowest_webhook=webhook.name,
            webhook_seconds_mean=mean(webhook.calls, _WEBHOOK),
            webhook_calls_in_flight=in_flight(webhook.calls.seconds or None, _WEBHOOK),
            webhook_share=share(webhook, _WEBHOOK),
            webhooks=webhooks,
            rejecting_levels=self._list_rejecting_levels(window),
            has_missed_operator=self._has_missed_operator(reads, own),
            write_seconds_mean=make.mean(
                write_seconds, total(counts, *_SERVER_WRITES), f"mean {_SERVER_DURATION} of writes"
            ),
            writes_in_flight=in_flight(write_seconds, _SERVER_DURATION),
            executing_writes_peak=make.make(
                self._executing.peak(window),
                Unit.COUNT,
                f'max of {_EXECUTING}{{request_kind="mutating"}}',
                quality=Quality.LOWER_BOUND,
                reason=UNSTATED,
            ),
            update_seconds_mean=mean(self._sum_writes("PUT", window), f"{_SERVER_DURATION} of PUT"),
            queueing_seconds_mean=estimate(
                measure_queueing_seconds(sums, {}, counts, window, LEASES),
                Unit.SECONDS,
                f"mean {_SERVER_DURATION} of PUT with many writes in flight, less that of leases with few",
            ),
            # A code without any answer has no series.
            rejected_per_second=make.rate(
                increase(self._rejected, window) or 0.0, f'rate of {_SERVER_REQUESTS}{{code="429"}}'
            ),
        )

    def _list_part_curves(self, store: SeriesStore, family: str, label: str) -> Iterator[_PartCurves]:
        counts = {frozenset(series.labels.items()): series for series in store.get(f"{family}_count")}
        for sums in store.get(f"{family}_sum"):
            labels, instance = sums.labels, get_instance(sums.labels)
            count = counts.get(frozenset(labels.items()))
            if count is not None and labels.get(label) and labels.get("flow_schema") not in FOREIGN_SCHEMAS:
                seconds, number = (Curve(series, scrapes=self._scrapes.get(instance, ())) for series in (sums, count))
                kind, operation = labels.get("type", ""), labels.get("operation", "")
                yield _PartCurves(_clean_name(labels[label]), kind, instance, operation, seconds, number)

    def _list_failed_open(self, series: Series) -> Iterator[Rise]:
        """Yield the intervals between reads in which a webhook's counter of calls that failed open has risen."""
        name, instance = _clean_name(series.labels.get("name", "")), get_instance(series.labels)
        webhook = (name, series.labels.get("type", ""), instance)
        durations = [part for part in self._webhooks if (part.name, part.kind, part.instance) == webhook]
        curve = Curve(series, scrapes=self._scrapes.get(instance, ()))
        for rise in list_rises(name, curve) if name else ():
            calls = sum_by_operation((part.operation, part.measure(rise.span)) for part in durations)
            exceeds_calls = bool(calls) and rise.number > _MAX_FAILURES_PER_CALL * sum_calls(calls.values()).number
            is_old_total = rise.span.end == series.times[0] and exceeds_calls
            if not is_old_total:
                yield rise._replace(calls=calls)

    def _list_rejections(self, store: SeriesStore) -> Iterator[Rise]:
        """Yield the rejections that can have been answers to the operator."""
        for series in store.get(LEVEL_REJECTIONS):
            labels = series.labels
            level = _clean_name(labels.get("priority_level", ""))
            was_answered = labels.get("reason") != "cancelled"  # there, the client had stopped waiting
            if level and was_answered and labels.get("flow_schema") not in FOREIGN_SCHEMAS:
                yield from list_rises(level, Curve(series, scrapes=self._scrapes.get(get_instance(labels), ())))

    def _list_rejecting_levels(self, window: Window) -> tuple[str, ...]:
        runs = (run for run in self.rejections if run.since < window.end and run.until > window.start)
        return tuple(sorted({run.level for run in runs}))

    def _has_missed_operator(self, reads: Mapping[str, _Reads], own: ByOperation) -> bool:
        """Whether the servers that were read have served too few creations to include the operator's."""
        _, counts = self._writes
        if not counts:
            return False
        served_count = sum(
            read.factor * (increase(self._creations.get(instance, ()), read.span) or 0.0)
            for instance, read in reads.items()
        )
        return served_count < _MIN_SERVED_SHARE * own.get(CREATE, Calls()).number

    def _sum_writes(self, verb: str, window: Window) -> Calls:
        return Calls(*(increase(groups.get(verb, ()), window) or 0.0 for groups in self._writes))

    def _sum_own_calls(self, window: Window) -> ByOperation:
        if self._client is not None:
            return self._client.sum_calls(window)
        return sum_by_operation((operation, self._sum_writes(verb, window)) for verb, operation in OPERATIONS.items())

    def _list_reads(self, window: Window) -> Iterator[tuple[str, _Reads]]:
        """Yield each server whose reads show a window; behind one address, each answers only now and then."""
        for instance, times in self._scrapes.items():
            first = times[max(0, bisect_right(times, window.start) - 1)]
            last = times[min(len(times) - 1, bisect_left(times, window.end))]
            if (start := max(first, window.start)) >= (end := min(last, window.end)):
                continue
            periods = (window, Window(first, last), Window(start, end))
            wanted, read, common = (sum_calls(self._sum_own_calls(period).values()).seconds for period in periods)
            if common > _MIN_OVERLAP * max(wanted, read):
                yield instance, _Reads(Window(first, last), wanted / read)


def _list_views(curves: Sequence[_PartCurves], reads: Mapping[str, _Reads]) -> Iterator[_View]:
    """Yield the calls by name and kind at each server, and at all together.

    A load balancer spreads either connections or requests.
    """
    views: dict[str | None, dict[tuple[str, str], list[tuple[str, Calls]]]] = {}
    for curve in curves:
        if (read := reads.get(curve.instance)) is not None and (calls := curve.measure(read.span)).number:
            for instance in (curve.instance, None):
                group = views.setdefault(instance, {}).setdefault((curve.name, curve.kind), [])
                group.append((curve.operation, calls.scale(read.factor)))
    for view in views.values():
        yield {part: sum_by_operation(group) for part, group in view.items()}


def _list_levels(curves: Sequence[_PartCurves], reads: Mapping[str, _Reads], own: ByOperation) -> Iterator[_Part]:
    for view in _list_views(curves, reads):
        for (name, _), calls in view.items():
            yield _Part(attribute_to_level(calls, own), sum_calls(calls.values()), name)


def _find_webhooks(
    curves: Sequence[_PartCurves], reads: Mapping[str, _Reads], own: ByOperation
) -> tuple[_Part, tuple[Webhook, ...]]:
    """Return the largest webhook with the seconds of all that fit, and each of those."""
    found: list[tuple[_Part, tuple[Webhook, ...]]] = [(_Part(), ())]
    for view in _list_views(curves, reads):
        candidates = (WebhookCalls(name, WEBHOOK_TYPES.get(kind), calls) for (name, kind), calls in view.items())
        seconds, chosen = select_webhooks(candidates, own)
        totals = [sum_calls(webhook.calls.values()) for webhook in chosen]
        fitting = tuple(
            Webhook(name=webhook.name, is_mutating=webhook.is_mutating, seconds_mean=total.mean_seconds)
            for webhook, total in zip(chosen, totals, strict=True)
        )
        found.append((_Part(seconds, totals[0], chosen[0].name), fitting if seconds else ()))
    return max(found, key=lambda entry: entry[0])
