"""Tells an API server that has become slower from one that the operator's own Pods have filled.

A queue alone never lowers the rate of Pods. Suppose that 2 parallel Pods took 0.1 s each, which is 20 Pods a second.
Even if that was all that the server could do, 10 parallel Pods would take only 0.5 s. So if they take 3 s, something
else has slowed the server, and more workers can only be a relief:

>>> two = Writes(parallel=2.0, seconds=0.1, count=900)
>>> ten = Writes(parallel=10.0, seconds=3.0, count=200)
>>> before = Row(since=0.0, until=300.0, workers=10.0, pressure=Pressure.BUSY, pods=two)
>>> now = Row(since=300.0, until=360.0, workers=10.0, pressure=Pressure.BACKLOG, pods=ten)
>>> find_slowdown([before, now])
Slowdown(quick_until=300.0, quick_seconds=0.1, time=360.0, seconds=3.0)
"""

from collections.abc import Sequence

from advisor.advice.server.rows import CLEAR_FACTOR, FAR_FACTOR, Pressure, Row
from advisor.model.advice import DAY_SECONDS, Slowdown, Writes


def find_slowdown(rows: Sequence[Row]) -> Slowdown | None:
    """Return how much slower the newest Pods are than the last quick ones; None unless a queue cannot explain that.

    The rows must be in order of time. A server that has been slow for a day counts as the platform's usual one. Failed
    Pods show no slowdown, since the pauses before their retries are part of their time.
    """
    measured = [row for row in rows if row.pressure is not Pressure.PEAKS and not row.pods.is_blurred]
    if not measured:
        return None
    *earlier, newest = measured
    if newest.pods.is_distorted or newest.pods.failed_count:
        return None
    for row in reversed(earlier):
        if newest.until - row.until <= DAY_SECONDS and _is_slower_than_any_queue(newest.pods, row.pods):
            return Slowdown(
                quick_until=row.until, quick_seconds=row.pods.seconds, time=newest.until, seconds=newest.pods.seconds
            )
    return None


def _is_slower_than_any_queue(pods: Writes, earlier: Writes) -> bool:
    """Whether Pods are far slower than earlier ones, and clearly slower than if those had filled the server already."""
    queued_seconds = earlier.seconds * pods.parallel / max(1.0, earlier.parallel)
    min_seconds = max(FAR_FACTOR * earlier.seconds, CLEAR_FACTOR * queued_seconds)
    return pods.seconds >= min_seconds and not earlier.failed_count
