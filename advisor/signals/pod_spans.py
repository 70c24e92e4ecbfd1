"""Measures the operator's Pods between two scrapes: how many were under way, how long they took, and how many failed.

The mean time of all creations would not do. A webhook for Pods does not see Services and Events, so that mean rises
whenever the share of Pods does, although no Pod has become slower. So the time that the workers spend on creations is
divided by the number of Pods. The watcher counts the Pods. Without it, their durations may tell them from other objects
(`pod_creations.py`). Otherwise their number is estimated, and the result has a `pod_share` of 0.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from advisor.model.advice import CREATIONS_PER_POD, PodSpan, Writes
from advisor.model.signal import Window
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.observations import Observations
from advisor.signals.samples.curves import increase

_SPAN_SECONDS: Final = 15.0
"""The length of a span, unless the scrapes are further apart. It is longer than a webhook's default timeout, so a Pod
that times out was sent in the same span or in the span before it."""
_MIN_CREATIONS: Final = 5
_CREATIONS_WITHOUT_POD: Final = 3.0
"""A cluster that gets no Pod still gets a Service, its Event, and an Event about the first failure. A repeated failure
only updates that Event."""
_MIN_WRITING_SHARE: Final = 0.5
"""If the workers spent less of their time on creations at the server, something else decided the rate of Pods: the
client limiter, or the updates and deletions at the end of a burst."""
_MIN_FULL_SHARE: Final = 0.9
_MIN_QUEUE_FACTOR: Final = 2.0
"""Objects have waited for workers if their waits were this many times their reconciles. An object can also wait for its
own last reconcile, but never longer than that takes."""


def list_pod_spans(observed: Observations, scrapes: Sequence[float]) -> Iterator[PodSpan]:
    """Yield the spans between some scrapes of one process in which Pods got through, which leaves out any outage."""
    series = observed.select_series()
    controller = series.pod_controller
    ends = _select_span_ends(scrapes)
    if controller is None or len(ends) < 2:  # a span has two ends
        return
    outages = observed.activity.list_outages(ends)
    columns = (
        pairwise(ends),
        series.client.list_creations(ends, lambda code: code.startswith("2")),
        series.client.list_creations(ends, lambda code: code.startswith("5")),
        series.client.list_creations(ends, lambda code: code == "429"),
        observed.list_unchecked_calls(ends),
    )
    earlier_errors = 0.0
    for (start, end), created_count, error_count, rejected_count, unchecked_count in zip(*columns, strict=True):
        window = Window(start, end)
        # The span in which an outage ends has its last errors beside many successes.
        has_outage = error_count and any(outage.start < end and start <= outage.end for outage in outages)
        if created_count >= _MIN_CREATIONS and not has_outage:
            object_count = sum(gauge.get(end) or 0.0 for gauge in series.object_counts) or math.inf
            first_errors = min(error_count, max(0.0, object_count - earlier_errors))
            creations = _Creations(created_count, error_count, first_errors, rejected_count, unchecked_count)
            if (span := _measure_span(window, creations, controller, observed)) is not None:
                yield span
        earlier_errors = earlier_errors + error_count if error_count else 0.0


class _Creations(NamedTuple):
    """The answers to the operator's creations of any object in one span."""

    created_count: float
    error_count: float  # status 5xx, as for a webhook's timeout
    first_error_count: float  # of those, the most that can have been an object's first error
    rejected_count: float  # status 429
    unchecked_count: float  # of the created objects, those that skipped a webhook


def _select_span_ends(scrapes: Sequence[float]) -> list[float]:
    """Return the first scrape of each `_SPAN_SECONDS` on the clock, so that each analysis finds the same spans.

    The last span is extended to the newest scrape, and a short first span joins the second.
    """
    ends = [next(times) for _, times in groupby(scrapes, lambda time: time // _SPAN_SECONDS)]
    if len(ends) > 1:
        ends[-1] = scrapes[-1]
    if len(ends) > 2 and ends[1] - ends[0] < _SPAN_SECONDS / 2.0:  # three ends make two spans
        del ends[1]
    return ends


def _measure_span(
    window: Window, creations: _Creations, controller: ControllerSeries, observed: Observations
) -> PodSpan | None:
    """Return the Pods of one span; None if none got through, or if the workers' time is unknown."""
    ends = (window.start, window.end)
    (busy_seconds,) = controller.busy_seconds_each(ends)
    workers = controller.concurrency(window)
    if not busy_seconds or not workers:
        return None
    slow_creations = observed.activity.list_pod_creations(ends)
    pod_count = observed.count_created_pods(window)
    if pod_count is None and slow_creations is not None:
        pod_count = slow_creations[0].number - creations.error_count
    is_counted = pod_count is not None
    if pod_count is None:
        pod_count = _estimate_pod_count(window, creations, observed)
    unchecked_count = round(creations.unchecked_count)
    passed_count = round(pod_count) - unchecked_count
    if passed_count < 1:
        return None

    failed_count = round(creations.error_count + creations.rejected_count) + unchecked_count
    (calls,) = observed.select_series().client.list_calls("POST", ends)
    # KubeRay before 1.7 does not time its requests. But a worker that creates objects does little else.
    writing_seconds = min(busy_seconds, calls.seconds or busy_seconds)
    has_backlog = passed_count + failed_count >= workers and _has_backlog(window, controller, busy_seconds / workers)
    sending_seconds = busy_seconds / workers if has_backlog else window.seconds
    pods = Writes(
        parallel=float(f"{writing_seconds / sending_seconds:.3g}"),
        seconds=float(f"{writing_seconds / (passed_count + failed_count):.3g}"),
        count=passed_count,
        failed_count=failed_count,
        unchecked_count=unchecked_count,
        is_distorted=writing_seconds < _MIN_WRITING_SHARE * busy_seconds,
        pod_share=1.0 if is_counted else 0.0,
    )
    return PodSpan(
        window, pods, has_backlog, sending_seconds, are_only_pods_slow=slow_creations is not None, workers=workers
    )


def _estimate_pod_count(window: Window, creations: _Creations, observed: Observations) -> float:
    """Return the Pods among creations that metrics count together; 0 if an outage can explain all of those."""
    new_counts = observed.count_new_objects(window)
    podless_count = min(creations.error_count, creations.first_error_count + sum(new_counts.values()))
    # The RayClusters of new RayJobs are the work of another controller.
    created_count = creations.created_count - CREATIONS_PER_POD * new_counts["RayJob"]
    if created_count <= (_CREATIONS_WITHOUT_POD + 1.0) * podless_count:
        return 0.0
    return (created_count - creations.first_error_count) / CREATIONS_PER_POD


def _has_backlog(window: Window, controller: ControllerSeries, seconds_per_worker: float) -> bool:
    """Whether the workers were full in a span. A short backlog between two scrapes shows only in its waits."""
    if seconds_per_worker >= _MIN_FULL_SHARE * window.seconds:
        return True
    wait_seconds = increase(controller.wait, window) or 0.0
    work_seconds = increase(controller.work, window) or math.inf
    waiting_count = controller.backlog.get(window.end) or 0.0
    return wait_seconds >= _MIN_QUEUE_FACTOR * work_seconds or waiting_count >= (controller.concurrency(window) or 1.0)
