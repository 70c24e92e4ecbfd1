"""Finds the rows whose Pods have failed because there were too many of them.

Failures are timeouts, status 5xx or 429, and calls that skipped a webhook. A webhook can also drop calls at any load,
so each row is compared with *lighter* rows, which had fewer Pods under way. Suppose that no Pod failed with one worker,
and that half of them time out with ten. Then ten are too many. If a tenth of the Pods fails with both, they are not.
"""

import math
from collections.abc import Iterator, Sequence
from itertools import combinations, dropwhile
from typing import Final

from msgspec.structs import replace

from advisor.advice.server.rows import (
    CLEAR_FACTOR,
    FAR_FACTOR,
    MIN_FAILURES,
    MIN_SERVED_WRITES,
    SAME_FACTOR,
    Pressure,
    Row,
    gets_as_many_through,
    has_more_failures,
    measure_slowdown,
    pool_pods,
    select_lighter,
)
from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.model.advice import Capacity, Writes

_SAFE_SHARE: Final = 0.75
"""After timeouts, the operator may send this share of the parallel Pods that still got an answer. The rest is left for
other clients, which send Pods too."""
_MIN_LASTING_SHARE: Final = 0.05
"""Failures last if at least this share of a row's Pods has failed. A webhook that hangs for a moment fails fewer."""
_MIN_HEAVY_SHARE: Final = 0.25
"""Without a backlog, the peaks of a load will soon show whether its failures follow it. From this share of failed Pods
on, the advisor does not wait for that."""


def list_overloads(rows: Sequence[Row]) -> Iterator[Capacity]:
    """Yield the capacity that each row has met by its failures."""
    for row in rows:
        if row.has_parallel_pods and _is_overloaded(row, rows):
            unqueued = row.between or _find_unqueued(row, rows)
            yield Capacity(
                time=row.until,
                tried_workers=row.workers,
                before=unqueued or replace(row.pods, failed_count=0, unchecked_count=0),
                after=row.pods,
                workers=max(MIN_SERVED_WRITES, float(round(_estimate_safe_workers(row.pods, unqueued)))),
                is_harmful=True,
                has_failures=True,
            )


def _is_overloaded(row: Row, rows: Sequence[Row]) -> bool:
    """Whether the Pods of a row have failed because there were too many of them.

    Lighter rows must have failed less, or else the earlier rows without a queue. Without either, lasting timeouts are
    enough, since only fewer workers can show more.
    """
    pods = row.pods
    if not pods.failed_count or _fails_at_any_load(row, rows):
        return False
    if row.between is not None:
        return has_more_failures(pods, row.between)
    fails_heavily = pods.failed_share >= _MIN_HEAVY_SHARE and not pods.is_blurred
    is_urgent = row.pressure is Pressure.BACKLOG or fails_heavily
    lighter = [other.pods for other in select_lighter(row, rows)]
    usual = pool_pods(lighter) if lighter else _find_quickest(row, rows)
    if usual is not None:
        # Calls that hang keep more Pods under way too. Without a backlog, the load must have sent more Pods.
        has_sent_more = _do_failures_last(pods) and not gets_as_many_through(usual, pods)
        has_pressed = is_urgent or has_sent_more
        return has_pressed and has_more_failures(pods, usual) and measure_slowdown(usual, pods) >= SAME_FACTOR
    may_be_timeouts = pods.seconds >= MIN_WEBHOOK_TIMEOUT_SECONDS
    return may_be_timeouts and is_urgent and _do_failures_last(pods) and row.workers > MIN_SERVED_WRITES


def _fails_at_any_load(row: Row, rows: Sequence[Row]) -> bool:
    """Whether a row fails about as much as Pods are known to fail with any number of workers."""
    for usual in _list_unrelieved_failures(rows):
        if row.pods.failed_share < FAR_FACTOR * usual.failed_share or not has_more_failures(row.pods, usual):
            return True
    return False


def _list_unrelieved_failures(rows: Sequence[Row]) -> Iterator[Writes]:
    """Yield the Pods of each number of workers that has failed as much as a larger number has.

    An overloaded server answers the same number of parallel Pods, however many are sent. So the larger number of
    workers must have got more answers. Failures that ended with a step back, and came again later, do not count.
    """
    by_workers: dict[float, list[Writes]] = {}
    for row in dropwhile(lambda row: not row.pods.failed_count, rows):
        if row.pressure in (Pressure.BACKLOG, Pressure.BUSY):
            by_workers.setdefault(row.workers, []).append(row.pods)
    failing = [parts for _, parts in sorted(by_workers.items()) if parts[0].failed_count]
    for fewer_parts, more_parts in combinations(failing, 2):
        fewer = pool_pods(fewer_parts)
        most_answered = max(pods.answered_parallel for pods in more_parts if pods.failed_count)
        got_more_answers = most_answered >= SAME_FACTOR * fewer.answered_parallel
        has_fallen = has_more_failures(pool_pods(more_parts), fewer)
        if fewer.failed_count >= MIN_FAILURES and got_more_answers and not has_fallen:
            yield fewer


def _do_failures_last(pods: Writes) -> bool:
    return pods.failed_count >= MIN_FAILURES and pods.failed_share >= _MIN_LASTING_SHARE


def _find_unqueued(row: Row, rows: Sequence[Row]) -> Writes | None:
    """Return Pods that show how long those of a row would take without a queue; None if no other row shows that."""
    earlier = [other for other in select_lighter(row, rows) if other.until < row.until]
    backlogs = [other.pods for other in earlier if other.pressure is Pressure.BACKLOG]
    # Rejections come immediately, and make Pods seem quicker. So the time for each Pod that got through decides.
    return min(backlogs, key=lambda pods: pods.parallel / pods.per_second, default=_find_quickest(row, rows))


def _find_quickest(row: Row, rows: Sequence[Row]) -> Writes | None:
    """Return the usual Pods of the earlier rows that were clearly quicker than a row; None without any."""
    earlier = [other.pods for other in rows if other.since < row.until and other is not row]
    quicker = [pods for pods in earlier if CLEAR_FACTOR * pods.seconds <= row.pods.seconds]
    if not quicker:
        return None
    lightest = min(pods.parallel for pods in quicker)
    return pool_pods([pods for pods in quicker if pods.parallel <= FAR_FACTOR * lightest])


def _estimate_safe_workers(pods: Writes, unqueued: Writes | None) -> float:
    """Return the workers that would keep an overloaded server busy, with a short queue and without failures."""
    if unqueued is None:
        return pods.answered_parallel / FAR_FACTOR
    served_count = pods.per_second * unqueued.seconds
    # A priority level rejects immediately, so its many rejections make the answered Pods seem fewer than its seats.
    safe_count = max(math.floor(served_count), _SAFE_SHARE * pods.answered_parallel)
    return min(CLEAR_FACTOR * served_count, safe_count)
