"""Keeps the counters of different API servers apart, where several answer at one address.

Suppose that two servers have counted 40 and 310 skipped webhook calls in their lives, and that scrapes reach them in
turn. As one series, that looks like 270 new calls, then a restart and 40 more, although nothing has happened.

So sources give each process an instance of its own, by its start time (`name_process`). Where that time is not known,
only the counters can show that a target is mixed. Such a target's counters are left out, since no rise of them can be
told from a change of server.
"""

from collections import defaultdict
from collections.abc import Container, Sequence
from itertools import compress, pairwise
from operator import gt
from statistics import median
from typing import Final

from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.signals.samples.instances import get_instance
from advisor.signals.samples.series_names import SERIES, Scope

SERVER_SERIES: Final = frozenset(name for name, family in SERIES.items() if family.scope is Scope.API_SERVER)
SERVER_COUNTERS: Final = frozenset(name for name in SERVER_SERIES if name.endswith(("_total", "_count", "_sum")))
_START_MARK: Final = "@"
_MAX_FIRST_RISES: Final = 20.0
"""A restarted server has counted at most this many usual rises at its first read. The value is assumed."""
_MAX_REGAINED_SHARE: Final = 0.5
"""A single rise by this share of a fall is a change back to the server with the higher totals."""


def name_process(address: str, started_at: float) -> str:
    """Return the instance of one of the processes that may answer at an address."""
    return f"{address}{_START_MARK}{started_at:.0f}"


def can_share_address(instance: str) -> bool:
    """Whether an instance is from `name_process`, so that its address may have other servers that no read reached."""
    return _START_MARK in instance


def find_mixed_targets(store: SeriesStore) -> list[str]:
    """Return the instances whose counters cannot be those of one API server."""
    counts: dict[str, list[Series]] = {}
    for name in SERVER_COUNTERS:
        if not name.endswith("_sum"):  # a store's sum of fractions can fall by rounding
            for series in store.get(name):
                counts.setdefault(get_instance(series.labels), []).append(series)
    return sorted(instance for instance, group in counts.items() if _is_mixed(group))


def drop_counters(store: SeriesStore, instances: Container[str]) -> SeriesStore:
    """Return a store without the counters of some API servers. A gauge's sample is true of whichever has answered."""

    def is_dropped(series: Series) -> bool:
        return series.name in SERVER_COUNTERS and get_instance(series.labels) in instances

    return SeriesStore((series for series in store if not is_dropped(series)), origin=store.origin)


def _is_mixed(counts: Sequence[Series]) -> bool:
    """Whether a counter of one target falls, and no restart explains that."""
    falls = {
        time for series in counts for time in compress(series.times[1:], map(gt, series.values, series.values[1:]))
    }
    if not falls:
        return False
    totals: defaultdict[float, float] = defaultdict(float)
    for series in counts:
        for time, value in zip(series.times, series.values, strict=True):
            totals[time] += value
    changes = {after: totals[after] - totals[before] for before, after in pairwise(sorted(totals))}
    rises = [change for change in changes.values() if change > 0.0] or [0.0]
    usual_rise, largest_rise = median(rises), max(rises)

    def is_restart(time: float) -> bool:
        begins_anew = totals[time] <= _MAX_FIRST_RISES * usual_rise
        is_regained = largest_rise >= _MAX_REGAINED_SHARE * -changes[time]
        return begins_anew and not is_regained

    return not all(map(is_restart, falls.intersection(changes)))
