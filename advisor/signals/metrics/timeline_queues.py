"""Queue history from the timelines of reports, for an operator whose samples are not stored."""

from bisect import bisect_right
from collections.abc import Sequence
from itertools import pairwise

from msgspec.structs import replace

from advisor.model.report import Timeline
from advisor.model.results.load_history import ControllerPriorities, PriorityHistory, QueueWork
from advisor.model.signal import Window, divide
from advisor.signals.samples.binned_series import Values


def clip_timeline(timeline: Timeline, window: Window) -> Timeline | None:
    """Return the part of a timeline that lies in a window; None if there is none."""
    start, end = max(timeline.bounds[0], window.start), min(timeline.bounds[-1], window.end)
    if start >= end:
        return None
    first = bisect_right(timeline.bounds, start) - 1
    bounds = (start, *(bound for bound in timeline.bounds if start < bound < end), end)
    series = (replace(own, values=own.values[first : first + len(bounds) - 1]) for own in timeline.series)
    return Timeline(bounds=bounds, series=tuple(series))


def read_timeline_queues(timelines: Sequence[Timeline]) -> PriorityHistory | None:
    """Return the queues of timelines that follow each other; None without any queue."""
    controllers = sorted({series.controller for timeline in timelines for series in timeline.series} - {""})
    if not controllers:
        return None
    parts = [timelines[0]]
    for before, after in pairwise(timelines):
        gap = Timeline(bounds=(before.bounds[-1], after.bounds[0]), series=())
        parts += [gap, after] if before.bounds[-1] < after.bounds[0] else [after]
    bounds = (parts[0].bounds[0], *(bound for part in parts for bound in part.bounds[1:]))
    lengths = [end - start for start, end in pairwise(bounds)]
    queues = tuple(_read_queue(parts, controller, lengths) for controller in controllers)
    return PriorityHistory(window=Window(bounds[0], bounds[-1]), scrapes=len(bounds), bounds=bounds, controllers=queues)


def _read_queue(parts: Sequence[Timeline], controller: str, lengths: Sequence[float]) -> ControllerPriorities:
    def read(quantity: str) -> Values:
        values: list[float | None] = []
        for part in parts:
            series = part.find(quantity, controller)
            values += (None,) * (len(part.bounds) - 1) if series is None else series.values
        return tuple(values)

    rates, waits, depths = read("reconciles_per_second"), read("queue_wait_seconds_mean"), read("depth_peak")
    counts = [(rate or 0.0) * length for rate, length in zip(rates, lengths, strict=True)]
    actives, reconciles = read("busy_workers_mean"), _weigh(rates, lengths)
    return ControllerPriorities(
        controller=controller,
        origin="operator",
        wait_seconds_mean=_average(waits, counts),
        served=reconciles,
        waits=waits,
        priorities=(),
        depth_peak=max((depth for depth in depths if depth is not None), default=None),
        depths=depths,
        limits=read("max_concurrent_reconciles"),
        work=QueueWork(
            reconciles=reconciles,
            errors=_weigh(read("errors_per_second"), lengths),
            active_mean=_average(actives, lengths),
            actives=actives,
        ),
    )


def _weigh(values: Values, weights: Sequence[float]) -> float | None:
    known = [value * weight for value, weight in zip(values, weights, strict=True) if value is not None]
    return sum(known) if known else None


def _average(values: Values, weights: Sequence[float]) -> float | None:
    known = (weight for value, weight in zip(values, weights, strict=True) if value is not None)
    return divide(_weigh(values, weights), sum(known))
