"""Selects the peaks of a load and the time between them, as one row for the API server's table.

Suppose that a webhook judges four Pods at a time in 1.4 s, and that the operator has ten workers. Usually two or three
Pods are under way. Every few minutes eight are, and each Pod then takes 2.8 s or times out. No request need be late,
and no rollout shows that unless it happens to fall on a peak.

A webhook that is merely slow for a while, or drops calls, keeps more Pods under way too. But it does so at any rate of
Pods. So the peaks are chosen by that rate, and count only if they recur.
"""

import math
from collections.abc import Sequence
from statistics import correlation
from typing import Final

from msgspec.structs import replace

from advisor.advice.server.rows import (
    CLEAR_FACTOR,
    FAR_FACTOR,
    MIN_FAILURES,
    SAME_FACTOR,
    Pressure,
    Row,
    has_more_failures,
    pool_pods,
)
from advisor.model.advice import PodSpan, Writes

_PEAK_SHARE: Final = 1.0 / 3.0
"""The peaks of a load are its busiest spans that together have this share of its Pods."""
_MIN_FAILED_SPANS: Final = 2
"""A webhook that hangs for a moment makes many Pods time out together, which may fall on one peak by chance."""
_MIN_SLOW_SPANS: Final = 3
"""One or two slow spans can fall on a peak by chance."""
_MIN_STANDARD_ERRORS: Final = 3.0
"""The correlation between the rate and the time of Pods must be this many standard errors above 0. Chance gives that
about once in a thousand times."""


def find_peak_row(spans: Sequence[PodSpan], workers: float) -> Row | None:
    """Return the peaks at which Pods failed or were slow; None unless they differ from the rest beyond chance."""
    found = _select_failed_peaks(spans) or _select_slow_peak(spans)
    if found is None:
        return None
    peaks, between = found
    return Row(
        since=min(span.window.start for span in peaks),
        until=max(span.window.end for span in peaks),
        workers=workers,
        pressure=Pressure.PEAKS,
        pods=pool_pods([span.pods for span in peaks]),
        between=between,
    )


def _select_failed_peaks(spans: Sequence[PodSpan]) -> tuple[list[PodSpan], Writes] | None:
    """Return the peaks that had failures, and the Pods outside the peaks."""
    others = sorted(spans, key=lambda span: span.pods.attempt_count / span.sending_seconds)
    missing_count = _PEAK_SHARE * sum(span.pods.attempt_count for span in spans)
    peaks = []
    while missing_count > 0.0:
        peaks.append(others.pop())
        missing_count -= peaks[-1].pods.attempt_count
    failed = [span for span in peaks if span.pods.failed_count]
    if len(failed) < _MIN_FAILED_SPANS or not others:
        return None
    at_peaks = pool_pods([span.pods for span in peaks])
    between = pool_pods([span.pods for span in others])
    have_queued = pool_pods([span.pods for span in failed]).seconds >= SAME_FACTOR * between.seconds
    if have_queued and at_peaks.failed_count >= MIN_FAILURES and has_more_failures(at_peaks, between):
        # The spans beside a peak have a part of its queue.
        calmest = [span for span in others if span.pods.parallel <= between.parallel]
        return failed, replace(between, seconds=pool_pods([span.pods for span in calmest]).seconds)
    return None


def _select_slow_peak(spans: Sequence[PodSpan]) -> tuple[list[PodSpan], Writes] | None:
    """Return the slowest peak, and the quickest Pods of a busy span.

    A few quick Pods of a quiet span may be another team's, which the webhook judges more quickly. A span in which all
    requests were slow says nothing about a webhook.
    """
    spans = [span for span in spans if span.are_only_pods_slow]
    if not spans:
        return None
    top_per_second = max(span.pods.per_second for span in spans)
    busy = [span for span in spans if FAR_FACTOR * span.pods.per_second >= top_per_second]
    quick = min((span.pods for span in busy), key=lambda pods: pods.seconds)
    were_several_served = top_per_second * quick.seconds >= CLEAR_FACTOR
    if not (were_several_served and _has_slowness_come_and_gone(spans, busy, quick) and _does_time_follow_rate(spans)):
        return None
    peaks = [span for span in spans if SAME_FACTOR * span.pods.per_second >= top_per_second]
    worst = max(peaks, key=lambda span: span.pods.seconds)
    return ([worst], quick) if worst.pods.seconds >= CLEAR_FACTOR * quick.seconds else None


def _has_slowness_come_and_gone(spans: Sequence[PodSpan], busy: Sequence[PodSpan], quick: Writes) -> bool:
    """Whether Pods were slow several times, and quick again in a `busy` span after the first of those.

    A webhook that has become slower for good while the load was growing does not show this pattern.
    """
    slow_seconds = SAME_FACTOR * quick.seconds
    slow_ends = [span.window.end for span in spans if span.pods.seconds >= slow_seconds]
    last_quick_end = max(span.window.end for span in busy if span.pods.seconds < slow_seconds)
    return len(slow_ends) >= _MIN_SLOW_SPANS and slow_ends[0] < last_quick_end


def _does_time_follow_rate(spans: Sequence[PodSpan]) -> bool:
    """Whether Pods took longer in the spans with a higher rate of Pods, more clearly than chance explains."""
    rates = [span.pods.count / span.sending_seconds for span in spans]
    times = [span.pods.seconds for span in spans]
    if len(set(rates)) == 1 or len(set(times)) == 1:
        return False  # a constant has no correlation
    standard_error = 1.0 / math.sqrt(len(spans) - 1)
    return correlation(rates, times) >= _MIN_STANDARD_ERRORS * standard_error
