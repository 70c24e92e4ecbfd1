"""Joins what watches and metrics show of the operator delay.

Watched requests overrule an estimated backlog. They never overrule writes that keep failing or an operator that is
down, and they say nothing about a time without fresh watches.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace

import msgspec

from advisor.delay.measure import LateWait, Measure
from advisor.model.incident import DelayOrigin, Request
from advisor.model.signal import Window
from advisor.signals.requests.estimate import list_down_waits, select_unseen


def cut_unwatched(requests: Iterable[Request], unwatched: Sequence[Window], now: float) -> list[Request]:
    """Return the requests without the times, given in order, in which a watch may have missed their end."""
    kept = []
    for request in requests:
        turns = request.list_turns(now)
        parts = [part for turn in turns for part in _subtract(turn, unwatched)]
        if tuple(parts) == turns:
            kept.append(request)
        elif parts:
            still_waits = request.waiting_since is not None and parts[-1][1] == turns[-1][1]
            since = parts.pop()[0] if still_waits else None
            kept.append(msgspec.structs.replace(request, turns=tuple(parts), waiting_since=since, is_lower_bound=True))
    return kept


def add_estimate(
    measured: Measure, start: float, failing: Sequence[LateWait], estimated: Measure | None, unwatched: Sequence[Window]
) -> Measure:
    """Add the waits for failing writes, and the estimate for the unwatched times; the data begins at ``start``."""
    blind = [
        wait
        for wait in (() if estimated is None else estimated.late)
        if any(window.start <= wait.late_at <= window.end for window in unwatched)
    ]
    added = dict.fromkeys((*select_unseen(failing, measured), *blind))
    if not unwatched:
        return replace(measured, late=[*measured.late, *added])
    scraped = () if estimated is None else estimated.observed
    gaps = [Window(*gap) for window in unwatched for gap in _subtract((window.start, window.end), scraped)]
    observed = [Window(*part) for part in _subtract((start, measured.now), gaps)]
    return replace(measured, late=[*measured.late, *added], observed=observed)


def add_downtimes(measure: Measure, unanswered: Sequence[Window], downtimes: Sequence[tuple[float, float]]) -> Measure:
    """Add the waits of the measured ``downtimes``; an estimate already has those in which no scrape was answered."""
    leaderless = [span for span in downtimes if not any(window.overlap(*span) for window in unanswered)]
    unseen = leaderless if measure.delay.origin is DelayOrigin.METRICS else downtimes
    late = [*measure.late, *list_down_waits(unseen, measure.now, measure.delay.objective)]
    return replace(measure, late=late, downtimes=[*unanswered, *(Window(*span) for span in leaderless)])


def _subtract(span: tuple[float, float], windows: Iterable[Window]) -> list[tuple[float, float]]:
    """Return the parts of a time outside some windows, which are in order."""
    (start, end), parts = span, []
    for window in windows:
        if window.end <= start or window.start >= end:
            continue
        if start < window.start:
            parts.append((start, window.start))
        if window.end >= end:
            return parts
        start = window.end
    return [*parts, (start, end)]
