"""Series of controllers, webhooks and work queues."""

from functools import partial
from typing import Final

from advisor.knowledge.metrics.metric import Metric

QUEUE_BUCKETS_SECONDS: Final = (1e-8, 1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 0.1, 1.0, 10.0, 100.0, 1000.0)
"""Bounds from KubeRay 1.2 on; before that the last two are missing. Two print as 9.999...: compare as numbers."""

_queue_metric = partial(Metric, family="queue", exposed_by="controller-runtime", labels=("name", "controller"))
_controller_metric = partial(Metric, family="controller", exposed_by="controller-runtime", labels=("controller",))

QUEUE_METRICS: Final[tuple[Metric, ...]] = (
    _queue_metric(
        name="workqueue_depth",
        labels=("name", "controller", "priority"),
        unit="keys",
        meaning="Keys that are ready to be reconciled and not yet handed to a worker.",
        not_meaning=(
            "Not the number of objects, and 0 does not prove health: no gauge counts keys that wait for a retry or "
            "timer. Keys blocked by their own reconcile do count, so a queue with idle workers indicates hot keys."
        ),
        note=(
            "Has the label controller since 1.3.1 and priority since 1.4 (empty up to 1.6, then 0 or -100), so sum "
            "over priority. Since 1.7, a priority's series appears with its first ready key."
        ),
    ),
    _queue_metric(
        name="workqueue_adds_total",
        unit="keys",
        meaning="Keys that became ready, counted after merging.",
        not_meaning="Not the number of events: no metric counts events that were merged into a queued key.",
        note="A delayed key counts when its delay ends.",
    ),
    _queue_metric(
        name="workqueue_retries_total",
        unit="keys",
        meaning="Adds with a delay: back-off after an error, and every requeue-after.",
        not_meaning="Not a count of failures: a healthy operator requeues by timer at about its reconcile rate. Use "
        'controller_runtime_reconcile_total{result="error"}.',
        note="Counts even when a merge then drops the delay.",
    ),
    _queue_metric(
        name="workqueue_queue_duration_seconds",
        unit="seconds",
        meaning="Queue wait: from the moment a key became ready until a worker got it.",
        not_meaning=(
            "A long wait does not prove a lack of workers: it includes waiting for the key's own reconcile, the "
            "cache sync after a start, standby time and starvation at low priority. Buckets are a factor of ten "
            "wide, so quantiles are rough."
        ),
        note=(
            "Covers only keys that reached a worker, so it lags while a backlog grows. Up to 1.1 the last finite "
            "bound is 10 s. Also a native histogram since 1.4."
        ),
        buckets=QUEUE_BUCKETS_SECONDS,
    ),
    _queue_metric(
        name="workqueue_work_duration_seconds",
        unit="seconds",
        meaning="Time that a worker spent on a key, observed when it finished.",
        not_meaning=(
            "The sum alone is not the busy time: workqueue_unfinished_work_seconds has the reconciles that are "
            "still running."
        ),
        note="Slightly above the reconcile time. Busy worker time = increase of the sum + unfinished at the end - "
        "unfinished at the start.",
        buckets=QUEUE_BUCKETS_SECONDS,
    ),
    _queue_metric(
        name="workqueue_unfinished_work_seconds",
        unit="seconds",
        meaning="Total age of all running reconciles.",
        not_meaning="Not the age of waiting keys, nor of a single reconcile if several workers are busy.",
        note="Refreshed every 0.5 s.",
    ),
    _queue_metric(
        name="workqueue_longest_running_processor_seconds",
        unit="seconds",
        meaning="Age of the oldest running reconcile; without logs, the best sign of one slow key.",
        not_meaning=(
            "Not the maximum since the last scrape: reconciles that ended in between are missed. A steady rise "
            "means a stuck worker, not load."
        ),
        note="Refreshed every 0.5 s.",
    ),
)


# controller-runtime, pkg/internal/controller/metrics/metrics.go.
# fmt: off
RECONCILE_BUCKETS_SECONDS: Final = (
    0.005, 0.01, 0.025, 0.05, 0.1, 0.15, 0.2, 0.25, 0.3, 0.35, 0.4, 0.45, 0.5, 0.6, 0.7, 0.8, 0.9, 1.0,
    1.25, 1.5, 1.75, 2.0, 2.5, 3.0, 3.5, 4.0, 4.5, 5.0, 6.0, 7.0, 8.0, 9.0, 10.0,
    15.0, 20.0, 25.0, 30.0, 40.0, 50.0, 60.0,
)
# fmt: on

CONTROLLER_METRICS: Final[tuple[Metric, ...]] = (
    _controller_metric(
        name="controller_runtime_reconcile_total",
        labels=("controller", "result"),
        unit="reconciles",
        meaning="Finished reconciles by result: success, error, requeue, requeue_after.",
        not_meaning=(
            "requeue_after is not a problem: it is KubeRay's normal result. The rate is not the event rate, and it "
            "drops after an upgrade to 1.7, which merges timers with events."
        ),
        note="All four results start at 0 when the controller starts.",
    ),
    _controller_metric(
        name="controller_runtime_reconcile_errors_total",
        unit="reconciles",
        meaning='Reconciles that returned an error; the same as reconcile_total with result="error".',
        not_meaning="Not failures only: KubeRay uses errors as control flow (for example after deleting unhealthy "
        "Pods), and from 1.7 the same failures retry faster than before.",
        note="Includes terminal errors, panics and timeouts.",
    ),
    _controller_metric(
        name="controller_runtime_terminal_reconcile_errors_total",
        unit="reconciles",
        meaning="Reconciles that returned an error which is not retried.",
        not_meaning="A missing series is normal up to 1.3.0, where it appears with the first such error.",
        since="1.1",
    ),
    _controller_metric(
        name="controller_runtime_reconcile_panics_total",
        unit="reconciles",
        meaning="Reconciles that panicked and were recovered.",
        not_meaning="Not in addition to the errors: each is counted there as well and retried with back-off.",
        since="1.3.1",
    ),
    _controller_metric(
        name="controller_runtime_reconcile_timeouts_total",
        unit="reconciles",
        meaning="Reconciles ended by the reconciliation timeout.",
        not_meaning="0 does not mean that no reconcile hangs: KubeRay sets no timeout, so it stays 0.",
        since="1.7",
    ),
    _controller_metric(
        name="controller_runtime_reconcile_time_seconds",
        unit="seconds",
        meaning="Duration of a reconcile.",
        not_meaning="Not API time alone: it contains limiter wait, dashboard calls and waiting for CPU. Above 60 s a "
        "quantile is unknown.",
        note="Has no label for priority or key. Also a native histogram since 1.4.",
        buckets=RECONCILE_BUCKETS_SECONDS,
    ),
    _controller_metric(
        name="controller_runtime_max_concurrent_reconciles",
        unit="workers",
        meaning="Number of workers of the controller: the effective concurrency.",
        not_meaning="Not a budget shared by the controllers: each has that many.",
        note="Absent on a standby replica. raycluster-mtls always shows 1.",
    ),
    _controller_metric(
        name="controller_runtime_active_workers",
        unit="workers",
        meaning="Workers that are in a reconcile at the moment of the scrape.",
        not_meaning=(
            "Not utilisation: a sample every 30 s misses short reconciles. Use the queue's work duration instead."
        ),
        note="Absent on a standby replica.",
    ),
    _controller_metric(
        name="controller_runtime_webhook_latency_seconds",
        labels=("webhook",),
        unit="seconds",
        meaning="Time to answer an admission request.",
        not_meaning="Not reconcile time; it slows writers of the objects, not the workers.",
        note=(
            "The bounds are for 1.7. Releases 1.4 to 1.6 expose only a native histogram, and older ones use the "
            "client library's default bounds."
        ),
        buckets=QUEUE_BUCKETS_SECONDS,
    ),
    _controller_metric(
        name="controller_runtime_webhook_requests_total",
        labels=("webhook", "code"),
        unit="requests",
        meaning="Admission requests answered, by HTTP code.",
        not_meaning="Not requests to the API server.",
    ),
    _controller_metric(
        name="controller_runtime_webhook_requests_in_flight",
        labels=("webhook",),
        unit="requests",
        meaning="Admission requests being answered.",
        not_meaning="Not busy workers.",
    ),
    _controller_metric(
        name="controller_runtime_webhook_panics_total",
        labels=(),
        unit="requests",
        meaning="Panics in admission webhooks.",
        not_meaning="Not panics of reconciles.",
        since="1.3.1",
    ),
    _controller_metric(
        name="controller_runtime_conversion_webhook_panics_total",
        labels=(),
        unit="requests",
        meaning="Panics in conversion webhooks.",
        not_meaning="Not panics of reconciles.",
        since="1.5",
    ),
)
