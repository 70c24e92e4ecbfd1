"""Scraped processes: scrape times, starts and leadership, and the curves and histograms that depend on them.

Only the leader reconciles: a standby has no controller series, and after a change of leader the counters begin again
for another instance.
"""

import math
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.signal import Window
from advisor.signals.samples.curves import (
    Curve,
    Gauge,
    combine_gauges,
    get_usual_pause,
    increase,
    increases,
    merge_times,
    sum_gauges,
)
from advisor.signals.samples.series_names import (
    OPERATOR_INFO,
    OPERATOR_SETTING,
    POD_WEBHOOKS,
    SCRAPE_DURATION,
    WEBHOOK_TIMEOUT,
)

LEASE = "leader_election_master_status"
_START = "process_start_time_seconds"
_FOREIGN_PREFIXES = (
    "apiserver_",
    "container_",
    "kube_",
    OPERATOR_INFO,
    OPERATOR_SETTING,
    POD_WEBHOOKS,
    WEBHOOK_TIMEOUT,
)


def is_foreign(name: str) -> bool:
    """Whether a series is from another source than the operator, such as the kubelet."""
    return name.startswith(_FOREIGN_PREFIXES)


def get_instance(labels: Mapping[str, str]) -> str:
    """Return the label that identifies a scraped process; "" without one."""
    return labels.get("instance") or labels.get("pod") or ""


@dataclass(slots=True)
class _Instance:
    scrapes: Sequence[float] = ()
    # Scrape times, with the process start before them if it is in the observation.
    counts_from: list[float] = field(default_factory=list)
    restarts: list[float] = field(default_factory=list)
    starts: list[float] = field(default_factory=list)


class Instances:
    """Scrape times and process starts by instance, leadership over time."""

    def __init__(self, store: SeriesStore) -> None:
        times: dict[str, list[Sequence[float]]] = {}
        for series in store:
            if series.name not in ("up", SCRAPE_DURATION) and not is_foreign(series.name):
                times.setdefault(get_instance(series.labels), []).append(series.times)
        self._by_name = {name: _Instance(scrapes=merge_times(sample_times)) for name, sample_times in times.items()}
        for series in store.get(_START):
            self._note_starts(series)
        begin = min((instance.scrapes[0] for instance in self._by_name.values() if instance.scrapes), default=0.0)
        for instance in self._by_name.values():
            born = instance.starts[:1] if instance.starts and begin <= instance.starts[0] < instance.scrapes[0] else []
            instance.counts_from = [*born, *instance.scrapes]
        self.leadership = self.gauge(store.get(LEASE))

    def _note_starts(self, series: Series) -> None:
        instance = self._by_name[get_instance(series.labels)]
        previous, answered = None, -math.inf
        for time, value in zip(series.times, series.values, strict=True):
            if previous is None or value != previous:
                # Behind one address, the old process answers until the new one takes over, however long that has run.
                instance.starts.append(max(value, math.nextafter(answered, math.inf)))
                if previous is not None:
                    instance.restarts.append(time)
            previous, answered = value, time

    def curve(self, series: Series) -> Curve:
        """Return the curve of a counter, with the starts of its process if it is the operator's own."""
        if is_foreign(series.name):
            return Curve(series)
        instance = self._by_name.get(get_instance(series.labels), _Instance())
        return Curve(series, scrapes=instance.counts_from, restarts=instance.restarts)

    def gauge(self, series: Iterable[Series]) -> Gauge:
        """Return the sum of a gauge over processes with different scrape times."""
        return combine_gauges(self.gauges(series))

    def count_objects(self, series: Iterable[Series]) -> Gauge:
        """Return the largest count of Ray objects over processes, since every replica counts the same objects."""
        return combine_gauges(self.gauges(series), max)

    def gauges(self, series: Iterable[Series]) -> list[Gauge]:
        """Return a gauge for each process, summed over its series."""
        by_process: dict[str, list[Series]] = {}
        for member in series:
            by_process.setdefault(get_instance(member.labels), []).append(member)
        return [sum_gauges(group) for group in by_process.values()]

    def scrape_times(self) -> Sequence[float]:
        """Return the times of all scrapes in order."""
        return merge_times(instance.scrapes for instance in self._by_name.values())

    def usual_pause(self) -> float:
        """Return the median seconds between scrapes of the process with the longest ones; 0 if unknown."""
        return max((get_usual_pause(instance.scrapes) for instance in self._by_name.values()), default=0.0)

    def starts(self) -> list[float]:
        """Return the Unix times of process starts in order."""
        return sorted({start for instance in self._by_name.values() for start in instance.starts})

    def list_starts_by_instance(self) -> list[list[float]]:
        """Return the Unix times of the process starts behind each address, in order."""
        return [instance.starts for instance in self._by_name.values()]

    def is_restart(self, start: float) -> bool:
        """Whether the process with one of the `starts` has followed another one of the same instance."""
        return any(start in instance.starts[1:] for instance in self._by_name.values())

    def restarts(self, window: Window, rollouts: Container[float] = ()) -> int:
        """Return the number of process restarts in the window, without those that start at a rollout's time."""
        return sum(time in window for time in self.list_restarts(rollouts))

    def list_restarts(self, rollouts: Container[float]) -> list[float]:
        """Return the first scrape after each restart in order; a process in a new Pod is no restart."""
        return sorted(
            time
            for instance in self._by_name.values()
            for time, start in zip(instance.restarts, instance.starts[1:], strict=False)
            if start not in rollouts
        )

    def leader(self, window: Window) -> float | None:
        """Return the share of the time with a scraped leader; None if unknown."""
        mean = self.leadership.mean(window)
        return None if mean is None else min(1.0, mean)


@dataclass(frozen=True, slots=True)
class Quantile:
    """A quantile, interpolated in its bucket; ``high`` is None in the last bucket."""

    value: float
    low: float
    high: float | None


class Histogram:
    """Buckets, sum and count of one histogram over several series."""

    __slots__ = ("_buckets", "_count", "_sum")

    def __init__(self, name: str, get_series: Callable[[str], Iterable[Series]], instances: Instances) -> None:
        """Build a histogram from its series; buckets with an invalid bound are ignored."""
        by_bound: dict[float, list[Curve]] = {}
        for series in get_series(f"{name}_bucket"):
            bound = math.nan
            with suppress(ValueError):
                bound = float(series.labels.get("le", ""))
            if not math.isnan(bound):
                by_bound.setdefault(bound, []).append(instances.curve(series))
        self._buckets = dict(sorted(by_bound.items()))
        self._sum = [instances.curve(series) for series in get_series(f"{name}_sum")]
        self._count = [instances.curve(series) for series in get_series(f"{name}_count")]

    def sum(self, window: Window) -> float | None:
        """Return the sum of observations in the window; None without a sample."""
        return increase(self._sum, window)

    def count(self, window: Window) -> float | None:
        """Return the number of observations in the window; None without a sample."""
        return increase(self._count, window)

    @property
    def has_buckets(self) -> bool:
        """Whether the samples have a bucket with a bound. The bucket `+Inf` alone says no more than the count."""
        return any(bound < math.inf for bound in self._buckets)

    def list_observations(self, times: Sequence[float]) -> list[list[tuple[float, int]]]:
        """Return the middle and the count of each filled bucket, for each interval between consecutive times.

        Without buckets, which stores often drop, all observations of an interval have its mean.
        """
        if not self._buckets:
            intervals = zip(increases(self._sum, times), increases(self._count, times), strict=True)
            return [[(total / count, round(count))] if total and count else [] for total, count in intervals]
        found: list[list[tuple[float, int]]] = [[] for _ in times[1:]]
        low, below, sums = 0.0, [0] * len(found), increases(self._sum, times)
        for bound, curves in self._buckets.items():
            for index, total in enumerate(round(count or 0.0) for count in increases(curves, times)):
                if (count := total - below[index]) > 0:
                    # The last bucket has no middle; its observations are what the others leave of the sum.
                    rest = (sums[index] or 0.0) - sum(value * number for value, number in found[index])
                    found[index].append((max(low, rest / count) if bound == math.inf else (low + bound) / 2.0, count))
                    below[index] = total
            low = bound
        return found

    def share_above(self, bound: float, window: Window) -> float | None:
        """Return the share of observations above a bound, which may be printed as ``9.999999999999999e-06``."""
        count = self.count(window)
        below = increase(
            (curve for bucket, curves in self._buckets.items() if math.isclose(bucket, bound) for curve in curves),
            window,
        )
        if not count or below is None:
            return None
        return max(0.0, 1.0 - below / count)

    def quantile(self, part: float, window: Window) -> Quantile | None:
        """Return the ``part`` quantile (0..1) of the window; None without observations."""
        return find_quantile(self.count_buckets(window), part)

    def count_buckets(self, window: Window) -> list[tuple[float, float]]:
        """Return each bound with the number of observations up to it."""
        return [(bound, increase(curves, window) or 0.0) for bound, curves in self._buckets.items()]

    def list_counts_above(self, bound: float, times: Sequence[float]) -> list[float]:
        """Return the observations above one of the bounds, in each interval between consecutive times."""
        rows = zip(increases(self._buckets[bound], times), increases(self._count, times), strict=True)
        return [max(0.0, (count or 0.0) - (below or 0.0)) for below, count in rows]

    def list_quantiles(self, part: float, times: Sequence[float]) -> list[Quantile | None]:
        """Return the ``part`` quantile of each interval between consecutive times."""
        columns = [[count or 0.0 for count in increases(curves, times)] for curves in self._buckets.values()]
        rows = zip(*columns, strict=True)
        return [find_quantile(list(zip(self._buckets, row, strict=True)), part) for row in rows]


def find_quantile(cumulative: Sequence[tuple[float, float]], part: float) -> Quantile | None:
    """Return the ``part`` quantile (0..1) of bounds with their cumulative counts; None without observations."""
    if not cumulative or cumulative[-1][1] <= 0:
        return None
    wanted = part * cumulative[-1][1]
    low, below = 0.0, 0.0
    for bound, total in cumulative:
        if total >= wanted and total > below:
            if bound == float("inf"):
                return Quantile(low, low, None)
            return Quantile(low + (bound - low) * (wanted - below) / (total - below), low, bound)
        low, below = bound, total
    return None
