"""Reads from the operator's histogram how often RayJobs have waited long, also before the first scrape."""

import math
from contextlib import suppress
from typing import Final

from advisor.model.first_look import LONG_WAIT_SECONDS, LongWaits
from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.signals.samples.instances import get_instance
from advisor.signals.samples.series_names import QUEUE_WAIT_BUCKETS

_CONTROLLER: Final = "rayjob"


def count_long_waits(store: SeriesStore) -> LongWaits | None:
    """Return the long waits of the process that has served most RayJobs; None without the histogram's buckets.

    A standby replica has served none. The counters begin at the start of the process, so their last values are used,
    and not their increase.
    """
    starts = {get_instance(series.labels): series.values[-1] for series in store.get("process_start_time_seconds")}
    totals: dict[str, float] = {}
    short_counts: dict[str, float] = {}
    for series in store.get(QUEUE_WAIT_BUCKETS):
        if series.labels.get("name") != _CONTROLLER:
            continue
        bound = _read_bound(series)
        if bound == math.inf:
            totals[get_instance(series.labels)] = series.values[-1]
        elif math.isclose(bound, LONG_WAIT_SECONDS):
            short_counts[get_instance(series.labels)] = series.values[-1]
    complete = sorted(starts.keys() & totals.keys() & short_counts.keys())
    leader = max(complete, key=totals.__getitem__, default=None)
    if leader is None:
        return None
    count = totals[leader] - short_counts[leader]
    if not math.isfinite(count) or not math.isfinite(starts[leader]):
        return None
    return LongWaits(count=max(0, round(count)), since=starts[leader])


def _read_bound(bucket: Series) -> float:
    with suppress(ValueError):
        return float(bucket.labels.get("le", ""))
    return math.nan
