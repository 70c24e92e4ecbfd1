"""Reads the API server's capacity from the table of observations.

Too few workers always make users wait, whereas too many do harm only if something fails. So after harm, the workers
are searched for between the most that have served and the fewest that have failed. Suppose that ten workers time out,
and that five then work on the backlog without a failure and without a queue. The next number to try is seven:

>>> ten = Writes(parallel=10.0, seconds=2.0, count=400, failed_count=200)
>>> five = Writes(parallel=5.0, seconds=1.0, count=600)
>>> before = Row(since=0.0, until=120.0, workers=10.0, pressure=Pressure.BACKLOG, pods=ten)
>>> after = Row(since=150.0, until=270.0, workers=5.0, pressure=Pressure.BACKLOG, pods=five)
>>> find_capacity([before, after]).workers
7.0
"""

import math
from collections.abc import Sequence

from msgspec.structs import replace

from advisor.advice.server.failures import list_overloads
from advisor.advice.server.queues import list_queues
from advisor.advice.server.rows import (
    CLEAR_FACTOR,
    MIN_FAILURES,
    NEAR_SECONDS,
    SAME_FACTOR,
    TIMEOUT_SHARE,
    Pressure,
    Row,
    pool_pods,
)
from advisor.model.advice import Capacity, Writes
from advisor.model.formatting import format_value
from advisor.model.signal import Unit


def find_capacity(rows: Sequence[Row], max_write_seconds: float = math.inf) -> Capacity | None:
    """Return the capacity that some rows show, with the workers for it; None if they show none.

    The rows must be in order of time. Each row measures a capacity a little differently, so the first harm stands until
    a later row has something new to say.
    """
    queues = list(list_queues(rows, max_write_seconds))
    harms = list(list_overloads(rows)) or [queue for queue in queues if queue.is_harmful]
    if not harms:
        return max(queues, key=lambda queue: queue.tried_workers, default=None)
    known, *later = sorted(harms, key=lambda harm: harm.time)
    for found in later:
        if _is_news(found, known):
            known = found
    failed_workers = min(harm.tried_workers for harm in harms)
    return replace(known, workers=min(_search_workers(known, failed_workers, rows), failed_workers - 1.0))


def _is_news(found: Capacity, known: Capacity) -> bool:
    """Whether a later row shows another or a heavier overload."""
    goes_on = found.tried_workers == known.tried_workers and found.time - known.time <= NEAR_SECONDS
    is_heavier = found.after.failed_share > CLEAR_FACTOR * known.after.failed_share
    return is_heavier or not goes_on


def _search_workers(harm: Capacity, failed_workers: float, rows: Sequence[Row]) -> float:
    """Return the estimate of a harm, or more if more workers have all been busy without a failure.

    If those workers have not even queued since the harm, the result is halfway to the workers that failed, by ratio.
    """
    rows = _drop_better_times(harm, rows)
    below = [row for row in rows if row.pressure is Pressure.BACKLOG and row.workers < failed_workers]
    served_workers = max((row.workers for row in below if not row.pods.failed_count), default=0.0)
    workers = max(harm.workers, served_workers)
    since = [row.pods for row in below if row.workers == served_workers and row.until > harm.time]
    if not since:
        return workers
    pods = pool_pods(since)
    unqueued_seconds = min(harm.before.seconds, *(row.pods.seconds for row in below))
    if pods.failed_count >= MIN_FAILURES or pods.seconds >= SAME_FACTOR * unqueued_seconds:
        return workers
    halfway = float(round(math.sqrt(served_workers * failed_workers)))
    if harm.lets_pods_skip:  # no step back undoes that, so the measured rate has to answer all workers in time
        halfway = min(halfway, (pods.per_second * TIMEOUT_SHARE * harm.after.seconds) // 1.0)
    return max(workers, halfway)


def _drop_better_times(harm: Capacity, rows: Sequence[Row]) -> list[Row]:
    """Return the rows since the server last had clearly more capacity than during a harm.

    A webhook that has judged 15 Pods a second would answer 16 parallel Pods in about a second. If these now take 3 s,
    it has shrunk, and the workers that served before prove nothing.
    """
    min_per_second = CLEAR_FACTOR * harm.after.parallel / harm.after.seconds
    earlier = (row for row in rows if row.until < harm.time and not row.pods.is_blurred)
    better_until = max((row.until for row in earlier if row.pods.per_second >= min_per_second), default=-math.inf)
    return [row for row in rows if row.until > better_until]


def describe_capacity(capacity: Capacity) -> str:
    """Say what the tried workers did, as in "with 32 reconcile workers a Pod took 2 s instead of 250 ms"."""
    seconds = format_value(capacity.after.seconds, Unit.SECONDS)
    text = f"with {capacity.tried_workers:g} reconcile workers a Pod took {seconds}"
    if capacity.before.seconds < capacity.after.seconds:
        text += f" instead of {format_value(capacity.before.seconds, Unit.SECONDS)}"
    if capacity.has_failures:
        text += f", and {describe_failures(capacity.after)}"
    if capacity.may_skip_unseen:
        text += ", which is long enough to skip a webhook that fails open"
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
