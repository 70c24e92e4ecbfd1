"""Times in which the operator was down.

A gap in the scrapes alone may be the scraper's. It is the operator's if RayClusters got no Pod throughout, and it was
restarted in the gap or created Pods right after it; if it reaches the present, and the log is silent too; or if the
gap takes most of an incident.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from advisor.model.signal import Window
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.samples.curves import LONGEST_PAUSE, get_nearby_pause

_MIN_SECONDS: Final = 30.0
"""A usual restart is shorter: the new process waits 15 s for the lease, and then fills its caches."""


def find_outages(
    scrapes: Sequence[float],
    pause_seconds: float,
    starts: Sequence[float],
    objects: ObjectTimeline,
    incidents: Sequence[Window] = (),
    log: LogDigest | None = None,
) -> Iterator[Window]:
    """Yield the gaps between scrapes in which the operator did not work; `pause_seconds` is the usual interval."""
    if pause_seconds <= 0.0 or not (scrapes and (objects.changes or incidents)):
        return
    # An operator that is still down has no scrape at the end of its gap.
    present = [incident.end for incident in incidents[-1:] if incident.end > scrapes[-1]]
    times = (*scrapes, *present)
    for index, (start, end) in enumerate(pairwise(times)):
        if end - start <= max(_MIN_SECONDS, LONGEST_PAUSE * pause_seconds):
            continue
        if end - start <= LONGEST_PAUSE * get_nearby_pause(times, index):
            continue  # the scraper had slowed down
        # It may have worked for up to an interval after the last scrape, and before the next.
        gap, inner = Window(start, end), Window(start + pause_seconds, end - pause_seconds)
        if any(2.0 * gap.overlap(incident.start, incident.end) > incident.seconds for incident in incidents):
            yield gap
            continue
        is_awaited = objects.missing_pod_seconds(gap) >= _MIN_SECONDS
        has_resumed = any(time in gap for time in starts) or objects.list_created_pods(
            Window(inner.end, end + _MIN_SECONDS)
        )
        if end > scrapes[-1]:
            if is_awaited and log is not None and is_lifeless(Window(start + _MIN_SECONDS, end), objects, log):
                yield gap
        elif is_awaited and has_resumed and not objects.list_created_pods(inner):
            yield gap


def is_lifeless(window: Window, objects: ObjectTimeline, log: LogDigest) -> bool:
    """Whether the operator has neither created a Pod nor logged a reconcile in a window."""
    return not objects.list_created_pods(window) and not log.totals(window)
