"""Queue history by priority, from a sidecar's model of the queues or the operator's own metrics.

The label ``quality`` of a sidecar's series can change without a reset, so series that differ only in it are joined.
"""

import math
from collections.abc import Iterable, Sequence

import msgspec

from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.results.load_history import Buckets, ControllerPriorities, PriorityHistory, PriorityPast, QueueWork
from advisor.model.signal import Quality, Window, divide
from advisor.signals.metrics.controllers import ControllerSeries, controller_series
from advisor.signals.samples import series_names as names
from advisor.signals.samples.binned_series import BinnedSeries, Intervals, round_value
from advisor.signals.samples.curves import Curve, Gauge, combine_gauges, increase, sum_gauges
from advisor.signals.samples.instances import Histogram, Instances, find_quantile

_MAX_PRIORITIES = 10
"""For each controller; KubeRay has two."""


def sort_priorities(priorities: Iterable[str]) -> list[str]:
    """Sort priorities, the highest first and invalid ones last; of too many, drop those in the middle."""
    order = sorted(priorities, key=lambda priority: (*_rank(priority), priority))
    half = _MAX_PRIORITIES // 2
    return order if len(order) <= _MAX_PRIORITIES else [*order[:half], *order[-half:]]


def _rank(priority: str) -> tuple[int, int]:
    try:
        return 0, -int(priority)
    except ValueError:
        return 1, 0


STARVED_SECONDS = 30.0
"""Age of the oldest waiting key from which its priority may starve: a burst causes shorter waits."""
_LARGEST_SHARE = 0.05
"""Largest share of processed keys of a priority that starves."""


def starves_by_age(oldest_seconds: float | None, own_served: float | None, higher_served: float | None) -> bool:
    """Whether a priority starves, by the age of its oldest key and the keys processed since."""
    if oldest_seconds is None or oldest_seconds < STARVED_SECONDS or not higher_served:
        return False
    own = own_served or 0.0
    return own <= _LARGEST_SHARE * (own + higher_served)


def starves_by_depth(own: Gauge, higher: Sequence[Gauge], served: float | None, interval: Window) -> bool:
    """Whether a priority may starve in an interval, by depths and the number of processed keys."""
    depths = own.slice(interval)[1]
    before = own.get(math.nextafter(interval.start, -math.inf))
    first = depths[0] if before is None and len(depths) else before
    if not len(depths) or not first or not served:
        return False
    others = sum(gauge.peak(interval) or 0.0 for gauge in higher)
    return min(depths) >= 1.0 and depths[-1] >= first and others >= 1.0


def sum_starved_seconds(
    marks: Sequence[bool], intervals: Sequence[Window | None], least_seconds: float
) -> tuple[float, bool]:
    """Return the total seconds of long enough marked periods, and whether one reaches the end."""
    seconds, stretch = 0.0, 0.0
    for marked, interval in zip(marks, intervals, strict=True):
        if marked and interval is not None:
            stretch += interval.seconds
            continue
        seconds += stretch if stretch >= least_seconds else 0.0
        stretch = 0.0
    last = stretch if stretch >= least_seconds else 0.0
    return seconds + last, last > 0.0


def get_percentile(buckets: Buckets | None, part: float) -> float | None:
    """Return the ``part`` quantile (0..1) in seconds, interpolated in its bucket; None without observations."""
    if buckets is None:
        return None
    quantile = find_quantile(list(zip((*buckets.bounds_seconds, math.inf), buckets.counts, strict=True)), part)
    return None if quantile is None else quantile.value


def _count_buckets(histogram: Histogram, window: Window) -> Buckets | None:
    """Return a histogram's counts; None without buckets, which a sidecar at its limit of series drops."""
    cumulative = histogram.count_buckets(window)
    if len(cumulative) <= 1 or cumulative[-1][0] != math.inf:
        return None
    return Buckets(tuple(bound for bound, _ in cumulative[:-1]), tuple(count for _, count in cumulative))


def add_buckets(histograms: Iterable[Buckets | None]) -> Buckets | None:
    """Add the histograms that have the bounds of the last one; another source or release may have had others."""
    known = [histogram for histogram in histograms if histogram is not None]
    if not known:
        return None
    bounds = known[-1].bounds_seconds
    counts = (histogram.counts for histogram in known if histogram.bounds_seconds == bounds)
    return Buckets(bounds, tuple(map(sum, zip(*counts, strict=True))))


def read_operator_priorities(over: BinnedSeries) -> list[ControllerPriorities]:
    """Return the queues from the operator's own metrics, sorted by controller."""
    controllers, _ = controller_series(over.store, over.instances)
    largest = {series.name: series for series in controller_series(over.peaks, Instances(over.peaks))[0]}
    return [_controller(over, series, largest.get(series.name, series)) for series in controllers if series.depths]


def _controller(over: BinnedSeries, series: ControllerSeries, largest: ControllerSeries) -> ControllerPriorities:
    waits, mean = over.means(series.wait, series.gets), over.mean(series.wait, series.gets)
    served, handed_out = increase(series.gets, over.window), over.intervals.count(series.gets)
    order = sort_priorities(series.depths)
    gauges = [series.depths[priority] for priority in order]
    priorities = [
        _past(over, priority, gauges[: at + 1], largest.depths.get(priority, gauges[at]), handed_out)
        for at, priority in enumerate(order)
    ]
    work = QueueWork(
        reconciles=increase(series.done, over.window),
        errors=increase(series.errors, over.window),
        active_mean=series.active.mean(over.window),
        time_buckets=_count_buckets(series.time, over.window),
        actives=over.levels(series.active),
    )
    if len(priorities) == 1:
        # The figures of a queue are those of its only priority.
        oldest = tuple(round_value(None if at is None else series.oldest_wait(at)) for at in over.intervals.windows)
        priorities[0] = msgspec.structs.replace(
            priorities[0],
            active_now=over.last(series.active),
            wait_seconds_mean=mean,
            oldest_now_seconds=series.oldest_wait(Window(over.scrapes[-1], over.scrapes[-1])),
            oldest_peak_seconds=max((age for age in oldest if age is not None), default=None),
            served=served,
            served_share=1.0 if served else None,
            waits=waits,
            oldest=oldest,
            work=work,
        )
    return ControllerPriorities(
        controller=series.name,
        origin="operator",
        wait_seconds_mean=mean,
        served=served,
        waits=waits,
        priorities=tuple(priorities),
        depth_peak=over.peak(largest.depth),
        depths=over.largest(largest.depth),
        limits=over.largest(series.workers),
        work=work,
    )


def _past(
    over: BinnedSeries, priority: str, gauges: Sequence[Gauge], peaks: Gauge, handed_out: Sequence[float | None]
) -> PriorityPast:
    """Return a priority's history from depths alone; its gauge is the last, after those of higher priorities."""
    *higher, own = gauges
    windows = over.intervals.windows
    marks = [
        window is not None and bool(higher) and starves_by_depth(own, higher, count, window)
        for window, count in zip(windows, handed_out, strict=True)
    ]
    starved_seconds, is_starving = sum_starved_seconds(marks, windows, STARVED_SECONDS)
    return PriorityPast(
        priority=priority,
        quality=Quality.EXACT,
        depth_now=over.last(own),
        depth_peak=over.peak(peaks),
        blocked_now=None,
        active_now=None,
        wait_seconds_mean=None,
        oldest_now_seconds=None,
        oldest_peak_seconds=None,
        served=None,
        served_share=None,
        starved_seconds=starved_seconds,
        is_starving=is_starving,
        depth_error=None,
        depths=over.largest(peaks),
        waits=(None,) * len(windows),
        oldest=(None,) * len(windows),
    )


def read_shadow_priorities(over: BinnedSeries) -> list[ControllerPriorities]:
    """Return the queues that had a key from a sidecar's model, sorted by controller."""
    priorities: dict[str, set[str]] = {}
    for metric in (names.DEPTH, names.ACTIVE):
        for series in over.store.get(metric):
            controller, priority = _get_controller_and_priority(series)
            if priority != names.UNKNOWN_PRIORITY:
                priorities.setdefault(controller, set()).add(priority)
    return [_read_shadow(over, name, sort_priorities(priorities[name])) for name in sorted(priorities)]


def _read_shadow(over: BinnedSeries, controller: str, order: Sequence[str]) -> ControllerPriorities:
    shadows = [_Shadow(over, (controller, priority)) for priority in order]
    served = [curve for shadow in shadows for curve in shadow.served]
    waited = [curve for shadow in shadows for curve in shadow.waited]
    whole = increase(served, over.window)
    pasts = tuple(shadow.past(order[at], shadows[:at], whole) for at, shadow in enumerate(shadows))
    depth = combine_gauges([shadow.depth_peaks for shadow in shadows])
    unlogged = _Shadow(over, (controller, names.UNKNOWN_PRIORITY))
    return ControllerPriorities(
        controller=controller,
        origin="sidecar",
        wait_seconds_mean=over.mean(waited, served),
        served=whole,
        waits=over.means(waited, served),
        priorities=pasts,
        depth_peak=over.peak(depth),
        depths=over.largest(depth),
        work=msgspec.structs.replace(
            _count_work(over, [*shadows, unlogged]),
            wait_buckets=add_buckets(past.work.wait_buckets for past in pasts),
            time_buckets=add_buckets(past.work.time_buckets for past in pasts),
        ),
        unlogged=_count_work(over, [unlogged]) if unlogged.results else None,
    )


def _count_work(over: BinnedSeries, shadows: Sequence["_Shadow"]) -> QueueWork:
    lengths = [None if window is None else window.seconds for window in over.intervals.windows]
    busy = over.intervals.count([curve for shadow in shadows for curve in shadow.busy])
    logged = over.intervals.count([curve for shadow in shadows for curve in shadow.logged])
    levels = over.levels(combine_gauges([shadow.active for shadow in shadows]))
    actives = tuple(map(_average_workers, lengths, busy, logged, levels))
    results = [series for shadow in shadows for series in shadow.results]
    worked = sum((level or 0.0) * (length or 0.0) for level, length in zip(actives, lengths, strict=True))
    curves = [(series.labels.get("result"), over.instances.curve(series)) for series in _join_qualities(results)]
    return QueueWork(
        reconciles=increase((curve for _, curve in curves), over.window),
        errors=increase((curve for result, curve in curves if result == "error"), over.window),
        active_mean=divide(worked, sum(filter(None, lengths))),
        actives=actives,
    )


def _average_workers(
    length_seconds: float | None, busy_seconds: float | None, logged_seconds: float | None, level: float | None
) -> float | None:
    """Return the mean active workers of an interval.

    An earlier watcher has no busy time, nor has one that cannot scrape the operator. Then the time of the logged
    reconciles counts, and the gauge only if none has ended: that of an earlier watcher is much too high.
    """
    seconds = busy_seconds or logged_seconds
    return round_value(divide(seconds, length_seconds)) if seconds else level


class _Shadow:
    """Series of a sidecar for one priority of one controller."""

    def __init__(self, over: BinnedSeries, labels: tuple[str, str]) -> None:
        self._over = over

        def of(metric: str, source: SeriesStore) -> list[Series]:
            return [series for series in source.get(metric) if _get_controller_and_priority(series) == labels]

        def gauge(metric: str, source: SeriesStore) -> Gauge:
            return over.instances.gauge(of(metric, source))

        self.depth, self.depth_peaks = gauge(names.DEPTH, over.store), gauge(names.DEPTH, over.peaks)
        self.oldest, self.oldest_peaks = gauge(names.OLDEST_AGE, over.store), gauge(names.OLDEST_AGE, over.peaks)
        self.blocked, self.active = gauge(names.BLOCKED, over.store), gauge(names.ACTIVE, over.store)
        self.error = gauge(names.DEPTH_ERROR, over.store)
        self.wait, self.time = (
            Histogram(name, lambda metric: _join_qualities(of(metric, over.store)), over.instances)
            for name in (names.WAIT, names.RECONCILE_TIME)
        )
        self.busy = list(map(over.instances.curve, of(names.BUSY, over.store)))
        self.logged = list(map(over.instances.curve, _join_qualities(of(f"{names.RECONCILE_TIME}_sum", over.store))))
        self.results = of(names.RECONCILES, over.store)
        self.waited = [over.instances.curve(series) for series in _join_qualities(of(names.WAIT_SUM, over.store))]
        self.served = [over.instances.curve(series) for series in _join_qualities(of(names.WAIT_COUNT, over.store))]
        candidates = of(names.DEPTH, over.store) or of(names.ACTIVE, over.store)
        newest = max(candidates, key=lambda candidate: candidate.times[-1] if len(candidate) else 0.0, default=None)
        self.quality = _quality("" if newest is None else newest.labels.get("quality", ""))

    def past(self, priority: str, above: Sequence["_Shadow"], whole: float | None) -> PriorityPast:
        over = self._over
        served, mean = increase(self.served, over.window), over.mean(self.waited, self.served)
        # Between two scrapes a key can grow older than at either.
        peak = over.peak(self.oldest_peaks)
        oldest = over.largest(self.oldest_peaks)
        served_above = [curve for upper in above for curve in upper.served]
        own, higher = over.intervals.count(self.served), over.intervals.count(served_above)
        marks = [starves_by_age(*row) for row in zip(oldest, own, higher, strict=True)]
        seconds, _ = sum_starved_seconds(marks, over.intervals.windows, 0.0)
        return PriorityPast(
            priority=priority,
            quality=self.quality,
            depth_now=over.last(self.depth),
            depth_peak=over.peak(self.depth_peaks),
            blocked_now=over.last(self.blocked),
            active_now=over.last(self.active),
            wait_seconds_mean=mean,
            oldest_now_seconds=over.last(self.oldest),
            oldest_peak_seconds=None if peak is None else max(peak, mean or 0.0),
            served=served,
            served_share=divide(served, whole),
            starved_seconds=seconds,
            is_starving=self._starves_now(served_above),
            depth_error=over.last(self.error),
            depths=over.largest(self.depth_peaks),
            waits=over.means(self.waited, self.served),
            oldest=oldest,
            work=self._make_work(),
        )

    def _make_work(self) -> QueueWork:
        over = self._over
        waits = _count_buckets(self.wait, over.window)
        quantiles = () if waits is None else self.wait.list_quantiles(0.95, over.intervals.bounds)
        return msgspec.structs.replace(
            _count_work(over, [self]),
            wait_buckets=waits,
            time_buckets=_count_buckets(self.time, over.window),
            p95_waits=tuple(
                None if window is None or quantile is None else round_value(quantile.value)
                for quantile, window in zip(quantiles, over.intervals.windows, strict=False)
            ),
        )

    def _starves_now(self, served_above: Sequence[Curve]) -> bool:
        """Whether it starves now, by the keys processed in the last 30 s or since the previous scrape."""
        age = self._over.last(self.oldest)
        last, before = self._over.scrapes[-1], self._over.scrapes[-2]
        recent = Window(min(before, last - STARVED_SECONDS), last)
        return starves_by_age(age, increase(self.served, recent), increase(served_above, recent))


def _get_controller_and_priority(series: Series) -> tuple[str, str]:
    return series.labels.get("controller", ""), series.labels.get("priority", "")


def _join_qualities(members: Sequence[Series]) -> list[Series]:
    """Join series that differ only in their quality."""
    groups: dict[frozenset[tuple[str, str]], list[Series]] = {}
    for series in members:
        labels = frozenset((name, value) for name, value in series.labels.items() if name != "quality")
        groups.setdefault(labels, []).append(series)
    sums = ((group[0].name, dict(labels), sum_gauges(group)) for labels, group in groups.items())
    return [Series(name, labels, gauge.times, gauge.values) for name, labels, gauge in sums]


def _quality(text: str) -> Quality:
    try:
        return Quality(text)
    except ValueError:
        return Quality.ESTIMATED


_MIN_SCRAPES = 2
_MAX_INTERVALS = 120
"""Those of an hour are then as long as a key must wait to starve."""


def make_priority_history(store: SeriesStore, peaks: SeriesStore | None = None) -> PriorityHistory | None:
    """Return the queue history by priority; None with fewer than two scrapes or without any queue.

    The samples of ``peaks`` are the largest values since the sample before, if there is such a store.
    """
    instances = Instances(store)
    scrapes = instances.scrape_times()
    if len(scrapes) < _MIN_SCRAPES:
        return None
    over = BinnedSeries(
        store, store if peaks is None else peaks, instances, Intervals.cut(scrapes, _MAX_INTERVALS), scrapes
    )
    is_shadow = store.get(names.ACTIVE) or store.get(names.DEPTH)
    queues = read_shadow_priorities(over) if is_shadow else read_operator_priorities(over)
    if not queues:
        return None
    bounds = tuple(round(time, 3) for time in over.intervals.bounds)
    return PriorityHistory(window=over.window, scrapes=len(scrapes), bounds=bounds, controllers=tuple(queues))
