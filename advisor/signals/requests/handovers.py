"""Measures the handover of each start of the operator: the time until the new process serves requests as usual.

A new process waits for the old one's lease, and then queues all existing objects, its *initial list*. The classic queue
serves that list before any new request. In the priority queue, new requests overtake it.

Suppose that a process starts at second 5 beside 200 objects, and that the scrapes at 10, 20, 30 and 40 count 0, 0, 120
and 260 reconciles. It was idle until 20, and led by 30. It serves new requests from 30 on with the priority queue, and
from 40 on with the classic one. What requests waited before that says nothing about the settings.
"""

from bisect import bisect_left
from dataclasses import dataclass
from typing import Final

from advisor.knowledge.defaults import LEASE_WAIT_SECONDS, USUAL_HANDOVER_SECONDS
from advisor.model.signal import Window
from advisor.signals.requests.estimate import OperatorSeries

_MAX_HANDOVER_SECONDS: Final = 300.0
"""An operator that has not taken over by then is failing, and that is an effect of its settings. KubeRay exits if its
caches have not synced within two minutes (controller-runtime, `CacheSyncTimeout`), which leaves time for a resync."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Handover:
    """One start of the operator, in Unix times. A time is None if no scrape shows it."""

    began_at: float
    idle_until: float | None  # the last scrape without a reconcile, within `USUAL_HANDOVER_SECONDS`
    led_by: float | None  # the first scrape with a reconcile
    served_by: float | None  # the first scrape at which the initial list no longer held up new requests
    scrape_seconds: float  # the usual time between two scrapes

    @property
    def idle(self) -> Window | None:
        """The time in which the process is proven to have reconciled nothing."""
        return None if self.idle_until is None else Window(self.began_at, self.idle_until)

    @property
    def lease_wait(self) -> Window:
        """The likely time before the process led: the usual wait, as far as the scrapes allow it."""
        end = max(self.began_at + LEASE_WAIT_SECONDS, self.idle_until or self.began_at)
        return Window(self.began_at, min(end, self.led_by or end))

    @property
    def pause(self) -> Window:
        """The time from the last scrape that can show the old process at work to the first that can show this one."""
        return Window(self.began_at - self.scrape_seconds, (self.idle_until or self.began_at) + self.scrape_seconds)

    def covers(self, window: Window) -> bool:
        """Whether a time lies within a usual handover around this start, or ends with a longer initial list."""
        end = max(self.began_at + USUAL_HANDOVER_SECONDS, self.served_by or self.began_at)
        return self.began_at - USUAL_HANDOVER_SECONDS <= window.start and window.end <= end

    def find_serving_time(self, end: float) -> Window:
        """Return the process's time after the handover, up to ``end``. It is empty if the handover lasts until then."""
        start = self.served_by or self.began_at + _MAX_HANDOVER_SECONDS
        return Window(min(start, end), end)


def measure_handover(series: OperatorSeries, start: float, scrape_seconds: float) -> Handover:
    """Return the handover of the process that began at the Unix time ``start``."""
    scrapes = series.scrapes
    times = scrapes[bisect_left(scrapes, start) : bisect_left(scrapes, start + _MAX_HANDOVER_SECONDS)]
    curves = [curve for controller in series.controllers for curve in controller.done]
    reconciles = {time: sum(curve.get(time) - curve.get(start) for curve in curves) for time in times}
    # Counters do not show what a process did before the first scrape of the data.
    can_show_idleness = bool(curves and times) and scrapes[0] < start
    idle_times = [time for time in times if not reconciles[time] and time < start + USUAL_HANDOVER_SECONDS]
    return Handover(
        began_at=start,
        idle_until=max(idle_times, default=None) if can_show_idleness else None,
        led_by=next((time for time in times if reconciles[time]), None),
        served_by=next((time for time in times if reconciles[time] > _count_objects_ahead(series, time)), None),
        scrape_seconds=scrape_seconds,
    )


def _count_objects_ahead(series: OperatorSeries, time: float) -> float:
    """Return how many objects a new process reconciles before any new request."""
    if any(controller.numbered_priorities for controller in series.controllers):
        return 0.0
    return sum(count.get(time) or 0.0 for count in series.object_counts)
