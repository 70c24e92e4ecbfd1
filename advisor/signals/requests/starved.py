"""Counts the running objects that starve, from the operator's metrics alone. `delay.overtaking` has the rule."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from advisor.delay.health import Queue
from advisor.delay.overtaking import POLL_SECONDS, Overtaking
from advisor.knowledge.defaults import PRIORITY_INITIAL_LIST
from advisor.model.formatting import format_kind
from advisor.model.harm import Harm
from advisor.signals.metrics.controllers import ControllerSeries
from advisor.signals.samples.curves import Curve, Gauge


def estimate_starved(controllers: Iterable[ControllerSeries], running: Mapping[str, Gauge]) -> list[Harm]:
    """Return each time in which objects of one kind starved. ``running`` counts the running objects by controller."""
    latest = {}
    for controller in controllers:
        kind = format_kind(controller.name)
        low = controller.depths.get(str(PRIORITY_INITIAL_LIST))
        if kind not in POLL_SECONDS or low is None or not any(low.values):
            continue
        overtaking = Overtaking(kind)
        scrapes = zip(low.times, _list_queues(controller, low), _read(running[controller.name], low.times), strict=True)
        for time, queue, running_count in scrapes:
            overtaking.add(time, queue, running_count)
            if overtaking.starved is not None:
                latest[overtaking.starved.identity] = overtaking.starved
        if overtaking.starved is not None and overtaking.starved.until == controller.depth.times[-1]:
            latest[overtaking.starved.identity] = replace(overtaking.starved, is_ongoing=True)
    return list(latest.values())


def _list_queues(controller: ControllerSeries, low: Gauge) -> Iterator[Queue]:
    """Yield the queue at each sample of its depth at priority -100."""
    depths = _read(controller.depth, low.times)
    active = _read(controller.active, low.times)
    handed_out = Curve.merge(controller.gets).get_each(low.times)
    waited = Curve.merge(controller.wait).get_each(low.times)
    for index, low_depth in enumerate(low.values):
        yield Queue(
            depth=depths[index],
            low_priority_depth=low_depth,
            handed_out=handed_out[index],
            waited_seconds=waited[index],
            active_workers=active[index],
        )


def _read(gauge: Gauge, times: Sequence[float]) -> list[float]:
    return [value or 0.0 for value in gauge.get_each(times)]
