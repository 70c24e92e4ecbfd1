"""Prometheus collector of the sidecar, with one consistent view per scrape.

Unknown values have no series. The number of series is limited: beyond the limit first the series of the lightest keys
are dropped, then histogram buckets, then whole families. The operator delay goes last, since alerts page on it.
"""

import math
from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from prometheus_client.metrics_core import Metric
from prometheus_client.registry import Collector

from advisor.model.incident import Blame, Category
from advisor.model.reason import Loop, ReasonKind
from advisor.model.signal import Quality
from advisor.model.webhooks import PodWebhook
from advisor.sidecar.embedded.operator_pods import PodSettingsView
from advisor.sidecar.export import metric_families as sidecar
from advisor.sidecar.export.metric_families import ALL, EXPOSED, Section
from advisor.sidecar.keys.key_state import KeyStateView
from advisor.sidecar.keys.request_meter import DelayView, Group
from advisor.sidecar.process import SelfView
from advisor.sidecar.runtime.metrics import ControllerSnapshot, Families, Family, HistogramSnapshot, add_controller
from advisor.sidecar.views import HotKey, KeysView, KeyTotal, PeaksView, PriorityView, ShadowView
from advisor.signals.samples.series_names import UNKNOWN_PRIORITY
from advisor.simulator.queueing.types import to_ns
from advisor.sources.metrics.exposition_parser import Sample
from advisor.sources.metrics.webhook_samples import get_label_values

if TYPE_CHECKING:
    # Only for annotations: without watches there is no client.
    from advisor.sources.kubernetes.api.client import RequestCounts

MAX_SERIES = 850
OTHER = "other"
"""Value of the label `object_name` for all objects without series of their own."""
_MAX_HOT_KEYS = 10
_MIN_NAMESPACES = 3
_MAX_LOOPS = 10
_MIN_KEYS = 5
"""Keys that are worth more than histogram buckets: the few objects that hold up the others."""
_SPARED_BUCKETS = (
    ALL,
    (
        sidecar.REQUEST_DELAY,
        sidecar.OPERATOR_DELAY,
        sidecar.QUEUE_DURATION_BY_PRIORITY,
    ),  # the only ones whose buckets are queried
    (
        sidecar.REQUEST_DELAY,
        sidecar.OPERATOR_DELAY,
    ),
)
"""The families that keep their buckets, in each further attempt to keep the limit."""
_KEY_FAMILIES = (sidecar.KEY_BUSY, sidecar.KEY_RECONCILES, sidecar.KEY_ERRORS, sidecar.KEY_CONFLICTS)
# A subset of controller-runtime's bounds: its 12 and 40 buckets for each controller would be most of the series.
_QUEUE_BOUNDS_NS = (to_ns(1.0),)
_RECONCILE_BOUNDS_NS = (to_ns(0.1),)
# The sidecar's own metrics are never dropped, as they report missing series.
_DROPPABLE = tuple(exposed.family for exposed in reversed(EXPOSED) if exposed.section is not Section.SELF)


@dataclass(frozen=True, slots=True, kw_only=True)
class SidecarView:
    """All data of one scrape."""

    delays: Mapping[Group, DelayView] = field(default_factory=dict)
    failed_job_count: int | None = None
    last_job_failed_at: float = 0.0
    operator_pods: Sequence[PodSettingsView] = ()
    webhooks: Sequence[PodWebhook] | None = None  # None if they are not read
    shadows: Sequence[ShadowView] = ()
    peaks: PeaksView = field(default_factory=PeaksView)
    keys: KeysView | None = None
    hot_keys: Sequence[HotKey] = ()
    loops: Sequence[Loop] = ()  # the costliest first
    key_state: KeyStateView = field(default_factory=KeyStateView)
    requests: "RequestCounts | None" = None
    controllers: Sequence[ControllerSnapshot] = ()
    own: SelfView | None = None
    blocked_objects: Mapping[tuple[str, ReasonKind], int] = field(default_factory=dict)


class SidecarCollector(Collector):
    """Exposes a new view at each scrape."""

    def __init__(self, take: Callable[[], SidecarView], max_series: int = MAX_SERIES) -> None:
        self._take = take
        self._max_series = max_series

    def collect(self) -> Iterator[Metric]:
        """Return all families that have samples."""
        return iter(make_families(self._take(), self._max_series))


def make_families(view: SidecarView, max_series: int = MAX_SERIES) -> Families:
    """Return the series of a view, limited to a number.

    The sidecar's own metrics are never dropped, even if they alone exceed it.
    """
    families = _collect_families(view)
    # The series with the number of dropped ones counts too.
    wanted, room = families.series, max_series - 1
    if wanted > room:
        for spared in _SPARED_BUCKETS:
            families.drop_buckets(spared)
            has_heaviest = _fit_keys(families, view.keys, room)
            if has_heaviest and families.series <= room:
                break
    for family in _DROPPABLE:
        if families.series <= room:
            break
        families.drop(family)
    families.add(sidecar.DROPPED, (), wanted - families.series)
    return families


def _fit_keys(families: Families, keys: KeysView | None, room: int) -> bool:
    """Keep only the series of the heaviest keys that fit; return whether those are enough."""
    if keys is None:
        return True
    for family in (*_KEY_FAMILIES, sidecar.NAMESPACE_BUSY):
        families.drop(family)
    _add_rest(families, keys)
    _add_namespaces(families, keys.namespace_seconds[:_MIN_NAMESPACES])
    fitting = max(0, (room - families.series) // len(_KEY_FAMILIES))
    _add_keys(families, _heaviest(keys)[:fitting])
    _add_namespaces(families, keys.namespace_seconds[_MIN_NAMESPACES:][: max(0, room - families.series)])
    return fitting >= min(_MIN_KEYS, len(keys.totals))


def _collect_families(view: SidecarView) -> Families:
    families = Families(ALL)
    _add_delays(families, view)
    for family, labels, value in _list_pod_series(view.operator_pods):
        families.add(family, labels, value)
    if view.webhooks is not None:
        _add_webhooks(families, view.webhooks)
    for shadow in view.shadows:
        _add_shadow(families, shadow)
    _add_peaks(families, view.peaks)
    if view.keys is not None:
        _add_load(families, view.keys)
    for hot in sorted(view.hot_keys, key=lambda key: -key.busy_share)[:_MAX_HOT_KEYS]:
        families.add(sidecar.HOT_KEY, (hot.controller, *_object(hot.key), hot.writer), 1)
    _add_loops(families, view.loops)
    _add_key_state(families, view.key_state)
    for (kind, reason), count in sorted(view.blocked_objects.items()):
        families.add(sidecar.BLOCKED_OBJECTS, (kind, reason.value), count)
    if view.requests is not None:
        _add_requests(families, view.requests)
    if view.own is not None:
        _add_self(families, view.own)
    for controller in view.controllers:
        add_controller(families, _coarse(controller))
    return families


def list_pod_samples(pods: Sequence[PodSettingsView]) -> list[Sample]:
    """Return the series about the operator's Pods as samples of a scrape."""
    return [
        Sample(family.name, tuple(sorted(zip(family.labels, labels, strict=True))), value)
        for family, labels, value in _list_pod_series(pods)
    ]


def _list_pod_series(pods: Sequence[PodSettingsView]) -> Iterator[tuple[Family, tuple[str, ...], float]]:
    for pod in pods:
        yield sidecar.OPERATOR_INFO, (pod.namespace, pod.name, pod.version), 1.0
        for setting, value in pod.values.items():
            yield sidecar.OPERATOR_SETTING, (pod.namespace, pod.name, setting), value


def _add_webhooks(families: Families, webhooks: Sequence[PodWebhook]) -> None:
    families.add(sidecar.POD_WEBHOOKS, (), len(webhooks))
    for webhook in webhooks:
        families.add(sidecar.WEBHOOK_TIMEOUT, get_label_values(webhook), webhook.timeout_seconds)


def _add_delays(families: Families, view: SidecarView) -> None:
    if view.failed_job_count is not None:
        families.add(sidecar.JOBS_FAILED_BY_DELAY, (), view.failed_job_count)
        families.add(sidecar.LAST_JOB_FAILED_BY_DELAY, (), view.last_job_failed_at)
    for group, delay in view.delays.items():
        add = _add_category if isinstance(group, Category) else _add_kind
        add(families, (group.value,), delay)


def _add_category(families: Families, labels: tuple[str], delay: DelayView) -> None:
    families.observe(sidecar.REQUEST_DELAY, labels, delay.finished)
    families.add(sidecar.OVERDUE_REQUESTS, labels, delay.late)
    for blame in Blame:
        families.add(sidecar.OPEN_REQUESTS, (*labels, blame.value), delay.by_blame.get(blame, 0))
    families.add(sidecar.OVERDUE_OPEN_REQUESTS, labels, delay.late_waiting)
    families.add(sidecar.OLDEST_OPEN_REQUEST, labels, delay.oldest_seconds)


def _add_kind(families: Families, labels: tuple[str], delay: DelayView) -> None:
    families.observe(sidecar.OPERATOR_DELAY, labels, delay.finished)
    families.add(sidecar.LATE_REQUESTS, labels, delay.late)
    families.add(sidecar.WAITING_REQUESTS, labels, delay.waiting)
    families.add(sidecar.LATE_WAITING_REQUESTS, labels, delay.late_waiting)
    families.add(sidecar.OLDEST_WAITING_REQUEST, labels, delay.oldest_seconds)


def _add_shadow(families: Families, shadow: ShadowView) -> None:
    for priority, level in shadow.by_priority.items():
        _add_priority(families, shadow, priority, level)
    if UNKNOWN_PRIORITY in shadow.busy.seconds:
        _add_busy(families, shadow, UNKNOWN_PRIORITY)
    for result, count in shadow.unlogged_results.items():
        families.add(sidecar.RECONCILES, (shadow.controller, UNKNOWN_PRIORITY, result, Quality.ESTIMATED.value), count)
    if shadow.unattributed_seconds is not None:
        families.add(sidecar.UNATTRIBUTED, (shadow.controller,), shadow.unattributed_seconds)


def _add_busy(families: Families, shadow: ShadowView, priority: str) -> None:
    busy, labels = shadow.busy, (shadow.controller, priority)
    families.add(sidecar.ACTIVE_BY_PRIORITY, (*labels, busy.quality.value), busy.workers.get(priority, 0.0))
    if busy.seconds:
        families.add(sidecar.BUSY_BY_PRIORITY, labels, busy.seconds.get(priority, 0.0))


def _add_priority(families: Families, shadow: ShadowView, priority: str, counts: PriorityView) -> None:
    """Add one priority; without watches its queue is unknown."""
    if counts.depth_error is not None:
        families.add(sidecar.DEPTH_ERROR, (shadow.controller, priority), counts.depth_error)
    if not (counts.depth or counts.adds or counts.active_workers or any(counts.results.values())):
        # This priority has never had a key.
        return
    _add_busy(families, shadow, priority)
    families.observe(sidecar.RECONCILE_TIME, (shadow.controller, priority, shadow.time_quality.value), counts.time)
    # At info level, the priority and the result of a reconcile are inferred, so a count can also be too high.
    count_quality = Quality.EXACT if shadow.time_quality is Quality.EXACT else Quality.ESTIMATED
    for result, count in counts.results.items():
        families.add(sidecar.RECONCILES, (shadow.controller, priority, result, count_quality.value), count)
    if counts.depth is None:
        return
    queued = (shadow.controller, priority, shadow.queue_quality.value)
    families.add(sidecar.DEPTH, queued, counts.depth)
    families.add(sidecar.ADDS_BY_PRIORITY, queued, counts.adds)
    families.observe(sidecar.QUEUE_DURATION_BY_PRIORITY, queued, counts.wait)
    families.add(sidecar.OLDEST_READY_AGE, queued, counts.oldest_ready_seconds or 0.0)
    families.add(sidecar.BLOCKED_KEYS, queued, counts.blocked_keys)


def _add_peaks(families: Families, peaks: PeaksView) -> None:
    for family, values in (
        (sidecar.PEAK_DEPTH, peaks.depth),
        (sidecar.PEAK_ACTIVE, peaks.active_workers),
        (sidecar.PEAK_LONGEST, peaks.longest_running_seconds),
    ):
        for controller, value in values.items():
            families.add(family, (controller,), value)


def _add_load(families: Families, keys: KeysView) -> None:
    _add_keys(families, _heaviest(keys))
    _add_rest(families, keys)
    for controller, seconds in keys.error_seconds.items():
        families.add(sidecar.KEY_BUSY_ERROR, (controller,), seconds)
    _add_namespaces(families, keys.namespace_seconds)


def _add_namespaces(families: Families, busy_seconds: Sequence[tuple[str, float]]) -> None:
    for namespace, seconds in busy_seconds:
        families.add(sidecar.NAMESPACE_BUSY, (namespace,), seconds)


def _heaviest(keys: KeysView) -> list[KeyTotal]:
    return sorted(keys.totals, key=lambda total: (-total.busy_seconds, total.controller, total.key))


def _add_keys(families: Families, totals: Sequence[KeyTotal]) -> None:
    for total in totals:
        _add_total(families, total, _object(total.key))


def _add_rest(families: Families, keys: KeysView) -> None:
    """Add all other keys of each controller as one object.

    Top keys whose series were dropped are not included: the sum would fall when they return, like a counter reset.
    """
    for total in keys.rest:
        _add_total(families, total, ("", OTHER))


def _add_total(families: Families, counts: KeyTotal, identity: tuple[str, str]) -> None:
    values = (counts.busy_seconds, counts.reconciles, counts.errors, counts.conflicts)
    for family, value in zip(_KEY_FAMILIES, values, strict=True):
        families.add(family, (counts.controller, *identity), value)


def _add_loops(families: Families, loops: Sequence[Loop]) -> None:
    """Add the costliest loops; head and workers that fail for one reason share their series."""
    by_labels: dict[tuple[str, ...], list[Loop]] = {}
    for loop in loops:
        by_labels.setdefault((loop.kind.lower(), loop.namespace, loop.name, loop.step, loop.driver), []).append(loop)
    for labels, alike in list(by_labels.items())[:_MAX_LOOPS]:
        families.add(sidecar.LOOP_STEPS, labels, sum(loop.per_second for loop in alike))
        families.add(sidecar.LOOP_REQUESTS, labels, sum(loop.requests_per_second for loop in alike))


def _add_key_state(families: Families, state: KeyStateView) -> None:
    for reason, count in state.blocked_keys.items():
        families.add(sidecar.EXPECTATION_BLOCKED, ("raycluster", reason.value), count)
    for family, values in ((sidecar.LAG, state.lag_seconds), (sidecar.READY, state.ready_seconds_per_pod)):
        for controller, value in values.items():
            families.add(family, (controller,), value)
    if state.lag_seconds:
        families.add(sidecar.UNTRACKED, (), state.untracked)
    for phase, seconds in state.start_seconds.items():
        families.observe(sidecar.START, (phase.value,), seconds)
    for phase, count in state.starting.items():
        families.add(sidecar.STARTING, (phase.value,), count)


def _add_requests(families: Families, requests: "RequestCounts") -> None:
    for family, values in (
        (sidecar.API_REQUESTS, requests.requests),
        (sidecar.API_SECONDS, requests.seconds),
        (sidecar.LIMITER_WAIT, requests.limiter_seconds),
    ):
        for identity, value in values.items():
            families.add(family, identity, value)


def _add_self(families: Families, own: SelfView) -> None:
    families.add(sidecar.CPU, (), own.cpu_seconds)
    families.add(sidecar.MEMORY, (), own.resident_bytes)
    families.add(sidecar.MEMORY_SHARE, (), own.memory_share)
    families.add(sidecar.CLOCK_JUMPS, (), own.clock_jumps)
    for component, count in own.component_failures.items():
        families.add(sidecar.FAILURES, (component,), count)
    if own.behind_seconds is not None:
        families.add(sidecar.BEHIND, (), own.behind_seconds)
    if own.log_lag_seconds is not None:
        families.add(sidecar.LOG_LAG, (), own.log_lag_seconds)
    if own.log_lines:
        families.add(sidecar.THROTTLED, (), own.throttled_seconds)
    for outcome, count in own.log_lines.items():
        families.add(sidecar.LOG_LINES, (outcome,), count)
    if own.scrape_interval_seconds is not None:
        families.add(sidecar.SCRAPE_INTERVAL, (), own.scrape_interval_seconds)
        families.add(sidecar.SCRAPE_SECONDS, (), own.scrape_seconds)
    for outcome, count in own.scrapes.items():
        families.add(sidecar.SCRAPES, (outcome,), count)


def _object(key: str) -> tuple[str, str]:
    namespace, _, name = key.rpartition("/")
    return namespace, name


def _coarse(snapshot: ControllerSnapshot) -> ControllerSnapshot:
    """Return the controller with fewer histogram buckets."""
    return replace(
        snapshot,
        queue_duration=_fold_buckets(snapshot.queue_duration, _QUEUE_BOUNDS_NS),
        work_duration=_fold_buckets(snapshot.work_duration, ()),
        reconcile_time=_fold_buckets(snapshot.reconcile_time, _RECONCILE_BOUNDS_NS),
    )


def _fold_buckets(histogram: HistogramSnapshot, bounds_ns: tuple[int, ...]) -> HistogramSnapshot:
    """Merge the buckets of a histogram to fewer bounds."""
    counts = [0] * (len(bounds_ns) + 1)
    for bound_ns, count in zip((*histogram.bounds_ns, math.inf), histogram.buckets, strict=True):
        counts[bisect_left(bounds_ns, bound_ns)] += count
    return HistogramSnapshot(bounds_ns, tuple(counts), histogram.sum_ns)
