"""The times in which an operator served requests with the same settings."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from typing import Final

from advisor.knowledge.defaults import USUAL_HANDOVER_SECONDS
from advisor.model.signal import Window
from advisor.signals.requests.estimate import OperatorSeries

_MAX_HANDOVER_SECONDS: Final = 300.0
"""An operator that has not taken over by then is failing, and that is an effect of its settings. KubeRay exits if its
caches have not synced within two minutes (controller-runtime, `CacheSyncTimeout`), which leaves time for a resync."""


def skip_handover(series: OperatorSeries, lifetime: Window) -> Window:
    """Return the lifetime of a new operator process without its handover, which any restart has.

    It waits for the old process's lease, and lists all objects. The classic queue then serves all of them before any
    new request; in the priority queue new requests overtake them.
    """
    scrapes = series.scrapes
    latest = min(lifetime.start + _MAX_HANDOVER_SECONDS, lifetime.end)
    has_priorities = any(controller.numbered_priorities for controller in series.controllers)
    for time in scrapes[bisect_left(scrapes, lifetime.start) : bisect_left(scrapes, latest)]:
        listed = 0.0 if has_priorities else sum(count.get(time) or 0.0 for count in series.object_counts)
        if _count_reconciles(series, lifetime.start, time) > listed:
            return Window(time, lifetime.end)
    return Window(latest, lifetime.end)


def find_idle_starts(series: OperatorSeries, starts: Iterable[float]) -> Iterator[Window]:
    """Yield the times from a process start to the last scrape before its first reconcile, as far as that is usual."""
    if not any(controller.done for controller in series.controllers):
        return
    scrapes = series.scrapes
    for start in starts:
        early = scrapes[bisect_left(scrapes, start) : bisect_left(scrapes, start + USUAL_HANDOVER_SECONDS)]
        if idle := [time for time in early if not _count_reconciles(series, start, time)]:
            yield Window(start, idle[-1])


def _count_reconciles(series: OperatorSeries, start: float, end: float) -> float:
    curves = (curve for controller in series.controllers for curve in controller.done)
    return sum(curve.get(end) - curve.get(start) for curve in curves)
