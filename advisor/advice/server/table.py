"""The table of observations, which one analysis hands on to the next.

Suppose that ten workers got 3.3 Pods a second through a full webhook, and that the operator went back to six. The
webhook then gains replicas, and the six get 5 Pods a second through. That row contradicts the rows in which Pods
queued, so those leave the table, and with them the capacity.

A server that does worse than before replaces nothing: it may only have a bad hour, and its capacity must not be
forgotten for that.
"""

import math
from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.advice.server.capacity import find_capacity
from advisor.advice.server.rows import (
    MIN_SERVED_WRITES,
    SAME_FACTOR,
    Pressure,
    Row,
    gets_as_many_through,
    has_more_failures,
)
from advisor.model.advice import CREATIONS_PER_POD, KEPT_SECONDS, Capacity, Recommendation, Writes

_MAX_RECENT_ROWS: Final = 3
"""Of the rows with the same workers and pressure, this many of the newest stay. Their median outvotes one odd row."""


class ServerTable(msgspec.Struct, frozen=True, kw_only=True):
    """What is known of the API server. It is stored as JSON, so a new field needs a default."""

    rows: tuple[Row, ...] = ()  # in the order of their ends
    refutation: Row | None = None  # the last row that has refuted a capacity


EMPTY_TABLE: Final = ServerTable()


def add_rows(
    table: ServerTable, new_rows: Sequence[Row], now: float, max_write_seconds: float = math.inf
) -> ServerTable:
    """Return a table with new rows, and without the rows that those measure again or contradict, or that are old."""
    older = [row for row in table.rows if not any(_is_same_span(row, new) for new in new_rows)]
    merged = sorted((row for row in (*older, *new_rows) if now - row.until <= KEPT_SECONDS), key=lambda row: row.until)
    first_until = min((row.until for row in new_rows), default=now)
    rows = [row for row in merged if row.until < first_until]
    refutation = table.refutation
    capacity = find_capacity(rows, max_write_seconds)
    for row in merged[len(rows) :]:
        known = capacity
        rows = [*_drop_contradicted(rows, row, known), row]
        capacity = find_capacity(rows, max_write_seconds)
        if known is not None and capacity is None:
            refutation = row
        rows = _drop_repeats(rows, capacity)
    return ServerTable(rows=tuple(rows), refutation=refutation)


def _is_same_span(row: Row, other: Row) -> bool:
    return row.pressure is other.pressure and row.since < other.until and other.since < row.until


def _drop_contradicted(rows: Sequence[Row], new: Row, capacity: Capacity | None) -> Sequence[Row]:
    """Return the rows without those that show less capacity than a new row does."""
    if capacity is None or new.since < capacity.time or new.pods.is_blurred:
        return rows
    if _gets_more_through(new, rows, capacity):
        return [row for row in rows if not _was_limited(row.pods, new.pods) or _is_beyond(row, new, capacity)]
    has_as_many = new.pressure is Pressure.BACKLOG and new.workers >= capacity.tried_workers
    if has_as_many and not new.pods.failed_count and _has_ended_failures(new.pods, capacity.after):
        return [row for row in rows if not row.pods.failed_count or row.workers > new.workers]
    return rows


def _is_beyond(row: Row, new: Row, capacity: Capacity) -> bool:
    """Whether a row had more workers than a refuted capacity, and the new row has not clearly exceeded its rate.

    Suppose that 16 workers did harm at 4 Pods a second, and then 4 workers at 1. If these now get 2 through, that
    clears the 4 workers, but says nothing about 16.
    """
    had_more_workers = row.workers > max(capacity.tried_workers, new.workers)
    return had_more_workers and gets_as_many_through(row.pods, new.pods)


def _has_ended_failures(pods: Writes, failed: Writes) -> bool:
    """Whether about as many parallel Pods no longer fail, although lasting failures would have shown in them."""
    return SAME_FACTOR * pods.parallel >= failed.parallel and has_more_failures(failed, pods)


def _was_limited(earlier: Writes, pods: Writes) -> bool:
    """Whether earlier Pods failed, or were several at a time and slower than some new Pods."""
    may_have_queued = earlier.parallel > MIN_SERVED_WRITES and earlier.seconds > pods.seconds
    return may_have_queued or bool(earlier.failed_count)


def _gets_more_through(new: Row, rows: Sequence[Row], capacity: Capacity) -> bool:
    """Whether a row got more Pods through than the full server has, as after a webhook was given more replicas.

    A webhook wastes work on the calls that time out, so a rate beside timeouts is too low to compare with. After
    timeouts, only the later backlogs without any show what the full server gets through. And only a counted rate
    lifts such a capacity: the estimate for a backlog that ends between two scrapes can be far too high.
    """
    if new.pods.failed_count or SAME_FACTOR * new.pods.per_second < capacity.after.per_second:
        return False
    if not capacity.has_failures:
        return new.pods.per_second >= SAME_FACTOR * capacity.after.per_second
    later = [row.pods for row in rows if row.until > capacity.time and row.pressure is Pressure.BACKLOG]
    full = [pods for pods in later if SAME_FACTOR * pods.parallel >= capacity.workers and not pods.failed_count]
    rates = [pods.per_second for pods in full]
    if SAME_FACTOR * new.pods.parallel >= capacity.after.parallel:
        rates.append(capacity.after.per_second)
    per_second = new.pods.per_second
    if new.until > new.since:
        per_second = min(per_second, new.pods.count / (new.until - new.since))
    return bool(rates) and per_second >= SAME_FACTOR * max(rates)


def _drop_repeats(rows: Sequence[Row], capacity: Capacity | None) -> list[Row]:
    """Return the rows that are worth keeping, so that the table stays small however long a load lasts.

    Of the rows with the same workers and pressure, these are the first, the best and the newest ones. The row that has
    met the capacity stays too.
    """
    groups: dict[tuple[float, Pressure], list[Row]] = {}
    for row in rows:
        groups.setdefault((row.workers, row.pressure), []).append(row)
    kept = {row for row in rows if capacity is not None and row.until == capacity.time}
    for group in groups.values():
        best = max(group, key=lambda row: row.pods.per_second)
        kept.update((group[0], best, *group[-_MAX_RECENT_ROWS:]))
    return [row for row in rows if row in kept]


def restore_table(recommendation: Recommendation | None) -> ServerTable:
    """Return a table with the observations behind a report's capacity, for a history that has no table yet."""
    if recommendation is None or (capacity := recommendation.met_capacity) is None:
        return EMPTY_TABLE
    before, after = capacity.before, capacity.after
    if capacity != recommendation.capacity:  # earlier releases measured a burst by all of its creations
        before, after = _select_pods(before), _select_pods(after)
    time = capacity.time
    full = Row(since=time, until=time, workers=capacity.tried_workers, pressure=Pressure.BACKLOG, pods=after)
    full = replace(full, can_skip_unseen=capacity.may_skip_unseen)
    if not capacity.is_compared:
        return ServerTable(rows=(full,))
    lighter = replace(full, since=time - 1.0, until=time - 1.0, workers=float(round(before.parallel)), pods=before)
    return ServerTable(rows=(lighter, full))


def _select_pods(creations: Writes) -> Writes:
    share = creations.pod_share or 1.0 / CREATIONS_PER_POD
    count = max(1, round(share * creations.count))
    return replace(creations, seconds=creations.seconds / share, count=count, pod_share=1.0, pod_seconds=None)
