"""The share of one observation's requests that met the objective, day by day; a service has it in its record."""

import math
from collections import Counter
from collections.abc import Iterator

from advisor.delay.measure import Measure
from advisor.model.advice import DAY_SECONDS, KEPT_SECONDS, Day
from advisor.model.formatting import format_instant
from advisor.model.incident import CategoryShare, DelayOrigin
from advisor.model.signal import Window
from advisor.signals.requests.estimate import sum_late_seconds


def list_days(measure: Measure, start: float) -> tuple[Day, ...]:
    """Return the last days from a Unix time on, without those on which nothing was observed or requested."""
    first = math.floor((measure.now - KEPT_SECONDS) / DAY_SECONDS) * DAY_SECONDS
    parts = _cut_at_midnight(Window(max(start, first), measure.now))
    return tuple(day for part in parts if (day := _count(measure, part)) is not None)


def _cut_at_midnight(window: Window) -> Iterator[Window]:
    for number in range(math.floor(window.start / DAY_SECONDS), math.ceil(window.end / DAY_SECONDS)):
        yield Window(max(window.start, number * DAY_SECONDS), min(window.end, (number + 1) * DAY_SECONDS))


def _count(measure: Measure, part: Window) -> Day | None:
    day = format_instant(part.start).partition("T")[0]
    if measure.delay.origin is DelayOrigin.METRICS:
        seconds = sum(part.overlap(window.start, window.end) for window in measure.observed)
        late_seconds = min(seconds, sum_late_seconds(measure.late, part))
        return Day(day=day, met_ratio=round(1.0 - late_seconds / seconds, 5)) if seconds else None
    # A request at the very end belongs to the next part.
    end = math.nextafter(part.end, 0.0)
    count = round(measure.count_requests(part.start, end))
    if not count:
        return None
    waits = (wait for wait in measure.late if wait.request is not None and part.start <= wait.since <= end)
    late_counts = Counter(wait.category for wait in waits)
    shares = (
        CategoryShare(category=category, request_count=total, late_count=late_counts[category])
        for category, begins in measure.begins.items()
        if (total := sum(part.start <= begin <= end for begin in begins))
    )
    worst = min(shares, key=lambda share: share.met_ratio, default=None)
    return Day(day=day, met_ratio=round(1.0 - late_counts.total() / count, 5), request_count=count, worst=worst)
