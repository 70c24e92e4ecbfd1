"""Times in which the operator was down.

A gap in the scrapes alone may be the scraper's. It is the operator's if RayClusters got no Pod throughout, and it was
restarted in the gap or created Pods right after it.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from advisor.model.signal import Window
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.samples.curves import LONGEST_PAUSE

_MIN_SECONDS: Final = 30.0
"""A usual restart is shorter: the new process waits 15 s for the lease, and then fills its caches."""


def find_outages(
    scrapes: Sequence[float], pause_seconds: float, starts: Sequence[float], objects: ObjectTimeline
) -> Iterator[Window]:
    """Yield the gaps between scrapes in which the operator did not work; `pause_seconds` is the usual interval."""
    if not objects.changes or pause_seconds <= 0.0:
        return
    for start, end in pairwise(scrapes):
        if end - start <= max(_MIN_SECONDS, LONGEST_PAUSE * pause_seconds):
            continue
        # It may have worked for up to an interval after the last scrape, and before the next.
        gap, inner = Window(start, end), Window(start + pause_seconds, end - pause_seconds)
        is_awaited = objects.missing_pod_seconds(gap) >= _MIN_SECONDS
        has_resumed = any(time in gap for time in starts) or objects.list_created_pods(
            Window(inner.end, end + _MIN_SECONDS)
        )
        if is_awaited and has_resumed and not objects.list_created_pods(inner):
            yield gap
