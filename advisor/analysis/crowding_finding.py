"""Finds a webhook that is full at the peaks of a load, although no request need be late and no Pod need fail.

Suppose that a webhook judges four Pods at a time in 1.4 s, and that the operator has ten workers. Usually two or three
Pods are under way. Every few minutes eight are, and each Pod then takes 2.8 s. So do the Pods of all other clients. No
more than 2.9 Pods a second ever get through, so the extra workers gain nothing. No rollout's trial shows that, unless
it happens to fall on a peak.

A webhook that is merely slow for a while makes Pods take longer too, but it does so at any rate of Pods. A full webhook
is slow only while the rate is high. So the last ten minutes are divided into spans, and the time of a Pod must rise and
fall with their rate of Pods, more closely than chance explains.
"""

import math
from collections.abc import Sequence
from itertools import pairwise
from statistics import correlation
from typing import Final, NamedTuple

from advisor.advice.loads.backlog import Crowding
from advisor.advice.loads.server_capacity import CLEAR_FACTOR, SAME_FACTOR
from advisor.analysis.pod_rates import select_recent_scrapes, select_span_ends
from advisor.model.advice import Writes
from advisor.model.signal import Window
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.observations import Observations

_MIN_SLOW_SPANS: Final = 3
"""One or two slow spans can fall on a peak by chance."""
_MIN_STANDARD_ERRORS: Final = 3.0
"""The correlation between the rate and the time of Pods must be this many standard errors above 0. For 40 spans that is
a correlation of 0.48. Chance gives that about once in a thousand times."""
_BUSY_SHARE: Final = 0.5
"""The time without a queue is taken from a span that had at least this share of the highest rate of Pods. A few quick
Pods between the peaks may be another team's, which the webhook judges more quickly."""
_MIN_SERVED_PODS: Final = 1.5
"""More than one Pod must have been served at a time. A single worker never queues behind itself."""


class _Span(NamedTuple):
    """The creations of Pods between two scrapes."""

    window: Window
    pods: Writes


def find_crowding(observed: Observations) -> Crowding | None:
    """Return the Pods of the worst peak at which a webhook was full, beside quick Pods; None without such a peak.

    Only the last ten minutes of the operator's present process count. The result is always None if the client's metrics
    do not tell Pods from other creations (`signals/metrics/pod_creations.py`), as before KubeRay 1.7.
    """
    client = observed.select_series().client
    spans = _list_spans(select_span_ends(select_recent_scrapes(observed)), client)
    if not spans:
        return None
    top_per_second = max(span.pods.per_second for span in spans)
    busy = [span for span in spans if span.pods.per_second >= _BUSY_SHARE * top_per_second]
    quick = min((span.pods for span in busy), key=lambda pods: pods.seconds)
    if top_per_second * quick.seconds < _MIN_SERVED_PODS:
        return None
    if not _has_slowness_come_and_gone(spans, busy, quick) or not _does_time_follow_rate(spans):
        return None

    peaks = [span for span in spans if SAME_FACTOR * span.pods.per_second >= top_per_second]
    worst = max(peaks, key=lambda span: span.pods.seconds)
    # If updates were slow too, Pods are no group of their own in that span, and the webhook was not the cause.
    were_only_pods_slow = client.list_pod_creations((worst.window.start, worst.window.end)) is not None
    if worst.pods.seconds < CLEAR_FACTOR * quick.seconds or not were_only_pods_slow:
        return None
    return Crowding(time=worst.window.end, quick=quick, slow=worst.pods)


def _has_slowness_come_and_gone(spans: Sequence[_Span], busy: Sequence[_Span], quick: Writes) -> bool:
    """Whether Pods were slow in at least three spans, and quick again in a ``busy`` span after the first of those.

    Pods are slow if they take a quarter longer than the ``quick`` ones. A webhook that has become slower for good while
    the load was growing does not show this pattern.
    """
    slow_seconds = SAME_FACTOR * quick.seconds
    slow_ends = [span.window.end for span in spans if span.pods.seconds >= slow_seconds]
    last_quick_end = max(span.window.end for span in busy if span.pods.seconds < slow_seconds)
    return len(slow_ends) >= _MIN_SLOW_SPANS and slow_ends[0] < last_quick_end


def _does_time_follow_rate(spans: Sequence[_Span]) -> bool:
    """Whether Pods took longer in the spans with a higher rate of Pods, more clearly than chance explains."""
    rates = [span.pods.count / span.window.seconds for span in spans]
    times = [span.pods.seconds for span in spans]
    if len(set(rates)) == 1 or len(set(times)) == 1:
        return False  # a constant has no correlation
    standard_error = 1.0 / math.sqrt(len(spans) - 1)
    return correlation(rates, times) >= _MIN_STANDARD_ERRORS * standard_error


def _list_spans(times: Sequence[float], client: ClientSeries) -> list[_Span]:
    """Return the spans between consecutive times in which Pods were created."""
    if len(times) < 2:  # a span has two ends
        return []
    attempts = client.list_pod_creations(times)
    if attempts is None:
        return []
    failures = client.list_creations(times, lambda code: code.startswith("5"))
    spans = []
    for ends, calls, failed_count in zip(pairwise(times), attempts, failures, strict=True):
        window = Window(*ends)
        created_count = round(calls.number - failed_count)
        if created_count < 1 or not calls.seconds:
            continue
        pods = Writes(
            parallel=round(calls.seconds / window.seconds, 2),
            seconds=float(f"{calls.mean_seconds:.3g}"),
            count=created_count,
            failed_count=round(failed_count),
            pod_share=1.0,
        )
        spans.append(_Span(window, pods))
    return spans
