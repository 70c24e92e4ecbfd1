"""Measures the handover of each start of the operator: the time until the new process serves requests as usual.

A new process waits for the old one's lease, and then queues all existing objects, its *initial list*. The classic queue
serves that list before any new request. In the priority queue, new requests overtake it.

Suppose that a process starts at second 5 beside 200 objects, and that the scrapes at 10, 20, 30 and 40 count 0, 0, 120
and 260 reconciles. It was idle until 20, and led by 30. It serves new requests from 30 on with the priority queue, and
from 40 on with the classic one. What requests waited before that says nothing about the settings.
"""

from bisect import bisect_left

from advisor.model.handover import MAX_HANDOVER_SECONDS, USUAL_HANDOVER_SECONDS, Handover, StartKind
from advisor.model.signal import Window
from advisor.signals.initial_list import MIN_LIST_KEYS, follow_initial_list
from advisor.signals.requests.estimate import OperatorSeries


def measure_handover(series: OperatorSeries, start: float, kind: StartKind, scrape_seconds: float) -> Handover:
    """Return the handover of the process that began at the Unix time ``start``."""
    scrapes = series.scrapes
    times = scrapes[bisect_left(scrapes, start) : bisect_left(scrapes, start + MAX_HANDOVER_SECONDS)]
    curves = [curve for controller in series.controllers for curve in controller.done]
    reconciles = {time: sum(curve.get(time) - curve.get(start) for curve in curves) for time in times}
    # Counters do not show what a process did before the first scrape of the data.
    was_counted = bool(curves and times) and scrapes[0] < start
    idle_times = [time for time in times if not reconciles[time] and time < start + USUAL_HANDOVER_SECONDS]
    led_by = next((time for time in times if reconciles[time]), None)
    served_by = next((time for time in times if reconciles[time] > _count_objects_ahead(series, time)), None)
    reach = Window(start, max(start + USUAL_HANDOVER_SECONDS, led_by or start))
    if (list_end := follow_initial_list(series.controllers, scrapes, reach, MIN_LIST_KEYS)) is not None:
        drained_by = list_end.time if list_end.is_drained else None
    else:  # the queue is the classic one, or the list came and went between two scrapes
        drained_by = served_by if was_counted else None
    return Handover(
        kind=kind,
        began_at=start,
        idle_until=max(idle_times, default=None) if was_counted else None,
        led_by=led_by,
        served_by=served_by,
        drained_by=drained_by,
        scrape_seconds=scrape_seconds,
    )


def _count_objects_ahead(series: OperatorSeries, time: float) -> float:
    """Return how many objects a new process reconciles before any new request."""
    if any(controller.numbered_priorities for controller in series.controllers):
        return 0.0
    return sum(count.get(time) or 0.0 for count in series.object_counts)
