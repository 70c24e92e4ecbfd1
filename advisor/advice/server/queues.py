"""Finds the numbers of workers whose Pods have mostly queued at the API server.

Suppose that a Pod took 0.6 s with one worker, and takes 1.5 s with ten. Ten times the workers then get only four
times the Pods through. That is less than half their factor, so a further step is not worth its restart:

>>> one = Writes(parallel=1.0, seconds=0.6, count=200)
>>> ten = Writes(parallel=10.0, seconds=1.5, count=800)
>>> before = Row(since=0.0, until=120.0, workers=1.0, pressure=Pressure.BACKLOG, pods=one)
>>> after = Row(since=150.0, until=270.0, workers=10.0, pressure=Pressure.BACKLOG, pods=ten)
>>> [(queue.tried_workers, queue.is_harmful) for queue in list_queues([before, after], max_seconds=5.0)]
[(10.0, False)]

A slow minute of the server looks the same, so a queue is no reason for fewer workers. It does harm only if Pods take
longer than the user allows, or so long that they may be skipping a webhook unseen.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from msgspec.structs import replace

from advisor.advice.server.rows import (
    CLEAR_FACTOR,
    FAR_FACTOR,
    MIN_SERVED_WRITES,
    NEAR_SECONDS,
    SAME_FACTOR,
    TIMEOUT_SHARE,
    Pressure,
    Row,
    gets_as_many_through,
    select_lighter,
)
from advisor.knowledge.defaults import GATEKEEPER_TIMEOUT_SECONDS
from advisor.model.advice import Capacity, Writes

_SKIPPING_SECONDS: Final = TIMEOUT_SHARE * GATEKEEPER_TIMEOUT_SECONDS
_HANGING_SECONDS: Final = 10.0
"""A call that hangs is assumed to take the default timeout of an admission webhook. That is no queue."""


def list_queues(rows: Sequence[Row], max_seconds: float) -> Iterator[Capacity]:
    """Yield the capacity that each number of workers has met by its queue. A Pod may take ``max_seconds``."""
    for row in _select_best(rows):
        lighter = _find_lighter(row, rows)
        if lighter is None or row.pods.is_distorted:
            continue
        has_queued = _has_queued(row.pods, lighter.pods)
        may_skip = _may_skip_unseen(row, lighter.pods)
        is_too_slow = may_skip or (has_queued and row.pods.seconds > max_seconds)
        follows_workers = lighter.workers < row.workers or row.pressure is Pressure.PEAKS
        is_harmful = is_too_slow and follows_workers
        # Without a step, it may be a slow minute. The workers then stay, but do not rise either.
        forbids_step = is_too_slow and row.pressure is Pressure.BACKLOG
        ends_climb = has_queued and _is_step_up(lighter, row, rows)
        if is_harmful or forbids_step or ends_climb:
            yield Capacity(
                time=row.until,
                tried_workers=row.workers,
                before=lighter.pods,
                after=row.pods,
                workers=min(row.workers, _count_enough_workers(row.pods, lighter.pods, may_skip=may_skip)),
                is_harmful=is_harmful,
                reached_per_second=row.pods.per_second,
                may_skip_unseen=may_skip,
            )


def _select_best(rows: Sequence[Row]) -> Iterator[Row]:
    """Yield the peaks, and for each rollout of workers the first row whose rate no later row has clearly exceeded."""
    yield from (row for row in rows if row.pressure is Pressure.PEAKS)
    others = (row for row in rows if row.pressure is not Pressure.PEAKS)
    for _, group in groupby(others, lambda row: row.workers):
        # The rate of a blurred row is rough. It can only refute a queue, and must be clearly higher for that.
        best, *later = sorted(group, key=lambda row: row.pods.is_blurred)
        for row in later:
            if row.pods.per_second >= (CLEAR_FACTOR if row.pods.is_blurred else SAME_FACTOR) * best.pods.per_second:
                best = row
        if best.has_parallel_pods and not best.pods.is_blurred:
            yield best


def _find_lighter(row: Row, rows: Sequence[Row]) -> Row | None:
    """Return what fewer Pods took before a row: in the last lighter backlog, or else in the last lighter time."""
    if row.between is not None:
        return replace(row, pods=row.between)
    lighter = select_lighter(row, rows)
    earlier = [other for other in lighter if other.until < row.until]
    if not earlier or _is_slow_at_any_load(row, lighter):
        return None
    return max(
        earlier, key=lambda other: (other.workers < row.workers, other.pressure is Pressure.BACKLOG, other.until)
    )


def _is_slow_at_any_load(row: Row, lighter: Sequence[Row]) -> bool:
    """Whether one or two Pods at a time were as slow as those of a row: after a step back, or in the calm around it."""
    calm = [other for other in lighter if other.pressure is Pressure.CALM and other.until >= row.since - NEAR_SECONDS]
    stepped_back = [other for other in lighter if other.workers <= MIN_SERVED_WRITES and other.until > row.until]
    seconds = min((other.pods.seconds for other in stepped_back or calm), default=0.0)
    return SAME_FACTOR * seconds > row.pods.seconds


def _has_queued(pods: Writes, lighter: Writes) -> bool:
    """Whether more parallel Pods have raised the rate by at most half their factor, or were slower for no gain."""
    min_slowdown = SAME_FACTOR if gets_as_many_through(lighter, pods) else FAR_FACTOR
    return _subtract_hangs(pods) >= min_slowdown * lighter.seconds


def _may_skip_unseen(row: Row, lighter: Writes) -> bool:
    """Whether Pods have slowed down to about the timeout of a webhook whose skipped calls would not show."""
    has_slowed_down = _subtract_hangs(row.pods) >= max(_SKIPPING_SECONDS, CLEAR_FACTOR * lighter.seconds)
    return row.can_skip_unseen and row.workers > MIN_SERVED_WRITES and has_slowed_down


def _subtract_hangs(pods: Writes) -> float:
    return pods.seconds - pods.failed_share * _HANGING_SECONDS


def _is_step_up(lighter: Row, row: Row, rows: Sequence[Row]) -> bool:
    """Whether the workers have risen from a backlog to a row. The few Pods of a calm time may be of a quicker kind."""
    most_workers = max(other.workers for other in rows if lighter.until <= other.until <= row.until)
    return lighter.pressure is Pressure.BACKLOG and lighter.workers < row.workers == most_workers


def _count_enough_workers(pods: Writes, lighter: Writes, *, may_skip: bool) -> float:
    """Return the workers that get as many Pods through, with a short queue whose end would show more capacity.

    No queue is added if the lighter Pods may have had one already, or if skipped Pods may have counted as served.
    """
    workers = pods.per_second * lighter.seconds
    if not may_skip and not gets_as_many_through(lighter, pods):
        workers *= CLEAR_FACTOR
    return max(MIN_SERVED_WRITES, float(round(workers)))
