"""The figures of an observation over time, for charts."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence

from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Window, divide, unit_of
from advisor.signals.metrics.client import ClientSeries
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.samples.binned_series import Intervals, round_value
from advisor.signals.samples.curves import increase, merge_times


def make_timeline(
    controllers: Sequence[ControllerSeries],
    client: ClientSeries,
    scrapes: Sequence[float],
    *,
    limiter_off: bool,
) -> Timeline:
    """Return figures over time: means of counters, and the largest samples of gauges, so that no peak is lost."""
    # The sample times of the controllers are without those of standby replicas.
    times = merge_times(gauge.times for controller in controllers for gauge in (controller.depth, controller.workers))
    times = times[bisect_left(times, scrapes[0]) :]
    intervals = Intervals.cut(times if len(times) > 1 else scrapes)
    series: list[TimelineSeries] = []
    for controller in controllers:
        rows = [{} if interval is None else _interval_figures(controller, interval) for interval in intervals.windows]
        series += _columns(controller.name, next(filter(None, rows), ()), rows)
    rows = [
        {} if window is None else client.mean_seconds(window, limiter_off=limiter_off) for window in intervals.windows
    ]
    series += _columns("", sorted(set().union(*rows)), rows)
    return Timeline(bounds=tuple(round(time, 3) for time in intervals.bounds), series=tuple(series))


def _interval_figures(series: ControllerSeries, interval: Window) -> dict[str, float | None]:
    """Return the figures of one controller in one interval."""
    return {
        "depth_peak": series.depth.peak(interval),
        "busy_workers_mean": divide(series.busy_seconds(interval), interval.seconds),
        "max_concurrent_reconciles": series.workers.last(interval),
        "queue_wait_seconds_mean": divide(increase(series.wait, interval), increase(series.gets, interval)),
        "oldest_wait_seconds_peak": series.oldest_wait(interval),
        "reconciles_per_second": divide(increase(series.done, interval), interval.seconds),
        "errors_per_second": divide(increase(series.errors, interval), interval.seconds),
    }


def _columns(
    controller: str, quantities: Iterable[str], rows: Sequence[dict[str, float | None]]
) -> Iterator[TimelineSeries]:
    """Yield a series for each quantity that is known in any interval."""
    for quantity in quantities:
        values = tuple(round_value(row.get(quantity)) for row in rows)
        if any(value is not None for value in values):
            yield TimelineSeries(controller=controller, quantity=quantity, unit=unit_of(quantity).value, values=values)
