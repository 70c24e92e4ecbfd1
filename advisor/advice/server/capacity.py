"""Reads the API server's capacity from the table of observations. `find_capacity` is the only place that builds one.

Below its capacity, a server takes the same time for a Pod however many are under way. Above it, further Pods only
queue, until they time out. TCP's BBR and Netflix's concurrency-limits find their limits in the same way.

Suppose that a Pod took 1.2 s with one worker. With ten workers it takes 3 s, so 3.3 Pods a second get through. Then
3.3 x 1.2 = 4 Pods are served at a time, and the other six only queue. Six workers are enough: the two extra keep a
short queue, whose end will show that the capacity has risen. It does not matter whether the two rows are the sides of a
rollout, two bursts, or the peaks of a load and the time between them.

>>> one = Writes(parallel=1.0, seconds=1.2, count=100)
>>> ten = Writes(parallel=10.0, seconds=3.0, count=400)
>>> before = Row(since=0.0, until=120.0, workers=1.0, pressure=Pressure.BACKLOG, pods=one)
>>> after = Row(since=150.0, until=270.0, workers=10.0, pressure=Pressure.BACKLOG, pods=ten)
>>> capacity = find_capacity([before, after])
>>> capacity.served_writes, capacity.workers
(4.0, 6.0)

Slow or failed Pods alone show nothing, since a webhook can also become slower or drop calls at any load. So each row is
compared with *lighter* rows, which had fewer Pods under way.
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
    NEAR_SECONDS,
    SAME_FACTOR,
    Pressure,
    Row,
    has_more_failures,
    measure_slowdown,
    pool_pods,
)
from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.model.advice import Capacity, Writes
from advisor.model.formatting import format_value
from advisor.model.signal import Unit

MIN_SERVED_WRITES: Final = 2.0
"""A server is taken to bear this many writes at a time, unless they fail. A single worker never queues behind itself,
and so could not show that the capacity has risen."""
_NOTICED_SECONDS: Final = 1.0
"""Other clients notice a queue at the API server once their Pods take this long. The time is Kubernetes' own objective
for writes (kubernetes/community, sig-scalability/slos/api_call_latency.md)."""
_HANGING_SECONDS: Final = 10.0
"""A call that hangs is assumed to take the default timeout of an admission webhook."""
_SAFE_SHARE: Final = 0.75
"""After timeouts, the operator may send this share of the parallel Pods that still got an answer. The rest is left for
other clients, which send Pods too."""
_MIN_LASTING_SHARE: Final = 0.05
"""Failures last if at least this share of a row's Pods has failed. A webhook that hangs for a moment fails fewer."""
_MIN_HEAVY_SHARE: Final = 0.25
"""Without a backlog, the peaks of a load will soon show whether its failures follow it. From this share of failed Pods
on, the advisor does not wait for that."""
_MAX_ASSUMED_SLOWDOWN: Final = 3.0
"""Pods that have queued ever since the server changed do not show its new time without a queue. Its earlier time is
used, but the webhook may also have become slower. So Pods are assumed to be at most this many times quicker."""


def find_capacity(rows: Sequence[Row]) -> Capacity | None:
    """Return the capacity that some rows show, with the workers for it; None if they show none.

    The rows must be in order of time. Each row measures a capacity a little differently, so the first result stands
    until a later row has something new to say (`_is_news`).
    """
    known = None
    for row in rows:
        found = _read_row(row, rows)
        if found is not None and (known is None or _is_news(found, known)):
            known = found
    return known


def _is_news(found: Capacity, known: Capacity) -> bool:
    """Whether a later row shows another or a heavier overload, or a harm that was not known.

    A step back leaves a short queue on purpose, and that must not lead to a further step back.
    """
    if found.has_failures and known.has_failures:
        goes_on = found.tried_workers == known.tried_workers and found.time - known.time <= NEAR_SECONDS
        is_heavier = found.after.failed_share >= CLEAR_FACTOR * known.after.failed_share
        return found.after.failed_count >= MIN_FAILURES and (is_heavier or not goes_on)
    if found.has_failures:
        return True
    has_fallen = CLEAR_FACTOR * found.workers <= known.workers
    return found.is_harmful and (has_fallen or not known.is_harmful)


def _read_row(row: Row, rows: Sequence[Row]) -> Capacity | None:
    """Return the capacity that one row has met, by its failures or by its queue."""
    pods = row.pods
    if row.pressure is Pressure.CALM or min(pods.parallel, row.workers) < CLEAR_FACTOR:
        return None  # a single Pod never queues behind itself
    has_failures = _is_overloaded(row, rows)
    unqueued = _find_unqueued(row, rows)
    if has_failures:
        unqueued = unqueued or _find_quickest(row, rows)
    elif unqueued is None or not _has_queued(pods, unqueued):
        return None

    workers = _count_workers(pods, unqueued, has_failures=has_failures)
    max_workers = row.workers - 1.0 if has_failures else row.workers
    return Capacity(
        time=row.until,
        tried_workers=row.workers,
        before=unqueued or replace(pods, failed_count=0, unchecked_count=0),
        after=pods,
        workers=min(workers, max_workers),
        is_harmful=has_failures or _slows_others(row, unqueued),
        has_failures=has_failures,
        reached_per_second=None if has_failures else pods.per_second,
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
    lighter = [other.pods for other in _select_lighter(row, rows)]
    usual = pool_pods(lighter) if lighter else _find_quickest(row, rows)
    if usual is not None:
        # Calls that hang keep more Pods under way too. Without a backlog, the load must have sent more Pods.
        has_sent_more = _do_failures_last(pods) and not _gets_as_many_through(usual, pods)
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
    """Return Pods that show how long those of a row would take without a queue; None if no other row shows that.

    These are the Pods of a lighter backlog. A few quick Pods of a calm time would not do, since they may be of a kind
    that the webhook judges more quickly. But slow Pods of the calm time around the row do show a slower server.
    """
    if row.between is not None:
        return row.between
    lighter = _select_lighter(row, rows)
    unqueued = _choose_backlog(row, [other for other in lighter if other.pressure is Pressure.BACKLOG], rows)
    if unqueued is None:
        return None
    calm = [other for other in lighter if other.pressure is Pressure.CALM and _is_near(other, row)]
    calm_seconds = min((other.pods.seconds for other in calm), default=0.0)
    if calm_seconds >= CLEAR_FACTOR * unqueued.seconds:
        return replace(unqueued, seconds=calm_seconds)
    return unqueued


def _choose_backlog(row: Row, backlogs: Sequence[Row], rows: Sequence[Row]) -> Writes | None:
    """Return the Pods of the lighter backlog that best shows the server of a row below its capacity."""
    # Pods that the operator's own limits slowed show only the most that a Pod takes. That refutes nothing afterwards.
    backlogs = [other for other in backlogs if other.until < row.until or not other.pods.is_distorted]
    later = [other.pods for other in backlogs if other.until > row.until]
    if later and not any(_gets_as_many_through(pods, row.pods) for pods in later):
        return max(later, key=lambda pods: pods.per_second)  # a step back has gone below the capacity

    changed_at = max((other.until for other in rows if _has_worsened(other, row)), default=-math.inf)
    valid = [other for other in backlogs if other.until > changed_at]
    if not valid:
        return None
    below = [other for other in valid if other.until < row.until and not _gets_as_many_through(other.pods, row.pods)]
    if below:
        return pool_pods([other.pods for other in below if other.workers == below[-1].workers])

    # Fewer workers got as many Pods through, so even they may have been too many.
    full = min((other.pods for other in valid), key=lambda pods: pods.parallel)
    former = min((other.pods for other in backlogs), key=lambda pods: pods.seconds)
    if not seems_queued(full, former):
        return full
    return replace(former, seconds=max(former.seconds, round(full.seconds / _MAX_ASSUMED_SLOWDOWN, 3)))


def _has_worsened(earlier: Row, row: Row) -> bool:
    """Whether the server did clearly better in an earlier row, and higher settings do not explain the difference.

    The webhook may then have lost seats, or have become slower. Only rows from after that change can tell which.
    """
    if earlier.until >= row.until or CLEAR_FACTOR * earlier.pods.seconds > row.pods.seconds:
        return False
    was_held_back = earlier.pressure is Pressure.BACKLOG and _is_lighter(earlier, row)
    if was_held_back:
        return earlier.pods.per_second >= FAR_FACTOR * row.pods.per_second  # a queue never halves the rate
    return _gets_as_many_through(earlier.pods, row.pods)


def _find_quickest(row: Row, rows: Sequence[Row]) -> Writes | None:
    """Return the usual Pods of the earlier rows that were clearly quicker than a row; None without any."""
    earlier = [other.pods for other in rows if other.since < row.until and other is not row]
    quicker = [pods for pods in earlier if CLEAR_FACTOR * pods.seconds <= row.pods.seconds]
    if not quicker:
        return None
    lightest = min(pods.parallel for pods in quicker)
    return pool_pods([pods for pods in quicker if pods.parallel <= FAR_FACTOR * lightest])


def seems_queued(pods: Writes, earlier: Writes) -> bool:
    """Whether some Pods take far longer than clearly fewer Pods once did, and not for the operator's own limits."""
    had_fewer = CLEAR_FACTOR * earlier.parallel <= pods.parallel
    return had_fewer and FAR_FACTOR * earlier.seconds <= pods.seconds and not pods.is_distorted


def _has_queued(pods: Writes, unqueued: Writes) -> bool:
    """Whether some Pods were slower than a short queue allows, or slower for no gain.

    The time of the Pods says nothing if it includes the operator's own limits. Calls that hang are no queue either.
    """
    if pods.is_distorted or pods.is_blurred:
        return False
    slowdown = (pods.seconds - pods.failed_share * _HANGING_SECONDS) / unqueued.seconds
    if _gets_as_many_through(unqueued, pods):
        return slowdown >= SAME_FACTOR
    are_counted = pods.pod_share and unqueued.pod_share
    return slowdown >= (_get_queue_factor(unqueued) if are_counted else FAR_FACTOR)


def _get_queue_factor(unqueued: Writes) -> float:
    """Return the workers for each Pod that is served at a time, which is also how much longer a Pod then takes.

    A real server fills gradually, and is fully used only with the larger factor. That is allowed where other clients
    would still be far from noticing.
    """
    is_quick = FAR_FACTOR * unqueued.seconds < _NOTICED_SECONDS / FAR_FACTOR
    return FAR_FACTOR if is_quick else CLEAR_FACTOR


def _count_workers(pods: Writes, unqueued: Writes | None, *, has_failures: bool) -> float:
    """Return the workers that keep a full server busy, with a short queue and without failures."""
    if unqueued is None:
        return max(MIN_SERVED_WRITES, float(round(pods.answered_parallel / FAR_FACTOR)))
    served_count = pods.per_second * unqueued.seconds
    if has_failures:
        # A priority level rejects immediately, so its many rejections make the answered Pods seem fewer than its seats.
        safe_count = max(math.floor(served_count), _SAFE_SHARE * pods.answered_parallel)
        workers = min(CLEAR_FACTOR * served_count, safe_count)
    else:
        workers = _get_queue_factor(unqueued) * served_count
    if _gets_as_many_through(unqueued, pods):
        workers = min(workers, max(served_count, unqueued.parallel))  # those Pods may have had their queue already
    return max(MIN_SERVED_WRITES, float(round(workers)))


def _slows_others(row: Row, unqueued: Writes | None) -> bool:
    """Whether other clients notice the queue of a row, although far fewer workers would get as much through."""
    if unqueued is None or row.pods.seconds < _NOTICED_SECONDS:
        return False
    served_count = row.pods.per_second * unqueued.seconds
    has_no_gain = row.between is None and _gets_as_many_through(unqueued, row.pods)
    return has_no_gain or FAR_FACTOR * served_count <= row.workers


def _select_lighter(row: Row, rows: Sequence[Row]) -> list[Row]:
    return [other for other in rows if other.pressure is not Pressure.PEAKS and _is_lighter(other, row)]


def _is_lighter(other: Row, row: Row) -> bool:
    """Whether fewer Pods were under way in another row. With the same workers, that number varies more by itself."""
    factor = SAME_FACTOR if other.workers < row.workers else FAR_FACTOR
    return factor * other.pods.parallel <= row.pods.parallel


def _is_near(other: Row, row: Row) -> bool:
    return other.since - NEAR_SECONDS <= row.until and row.since <= other.until + NEAR_SECONDS


def _gets_as_many_through(pods: Writes, other: Writes) -> bool:
    return SAME_FACTOR * pods.per_second > other.per_second


def describe_capacity(capacity: Capacity) -> str:
    """Say what the tried workers did, as in "with 32 reconcile workers a Pod took 2 s instead of 250 ms"."""
    seconds = format_value(capacity.after.seconds, Unit.SECONDS)
    text = f"with {capacity.tried_workers:g} reconcile workers a Pod took {seconds}"
    if capacity.before.seconds < capacity.after.seconds:
        text += f" instead of {format_value(capacity.before.seconds, Unit.SECONDS)}"
    if capacity.has_failures:
        text += f", and {describe_failures(capacity.after)}"
    return text


def describe_failures(pods: Writes) -> str:
    """Say how many Pods failed in which way, as in "37 of 200 attempts timed out or were refused"."""
    if not pods.unchecked_count:
        result = "timed out or were refused"
    elif pods.unchecked_count == pods.failed_count:
        result = "skipped a webhook that timed out"
    else:
        result = "failed or skipped a webhook"
    return f"{pods.failed_count:,} of {pods.attempt_count:,} attempts {result}"
