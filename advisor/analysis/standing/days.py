"""Calculates for each day of one observation which share of the requests was served within the objective.

Days are those of UTC. If 200 requests began on a day, and 6 of them were late, the day's share is 1 - 6 / 200 = 0.97.
Metrics show no single requests, so from metrics the share is one of time: if a request would have been late during 1 of
the 20 hours that were observed, the share is 0.95.

The service normally takes its days from its own record instead, which reaches further back than one observation.
"""

import math
from collections import Counter
from collections.abc import Iterator

from advisor.delay.measure import Measure
from advisor.model.advice import DAY_SECONDS, KEPT_SECONDS, Day
from advisor.model.formatting import format_instant
from advisor.model.incident import CategoryShare, Delay, DelayOrigin
from advisor.model.signal import Window
from advisor.signals.requests.estimate import sum_late_seconds


def list_days(measure: Measure, start: float) -> tuple[Day, ...]:
    """Return how well the objective was met on each day from the Unix time `start` until now, the oldest day first.

    The result reaches back at most to the beginning of the day that was `KEPT_DAYS` days ago. A day is left out if it
    had no requests or, where only metrics were seen, no samples.
    """
    oldest_midnight = math.floor((measure.now - KEPT_SECONDS) / DAY_SECONDS) * DAY_SECONDS
    window = Window(max(start, oldest_midnight), measure.now)
    days = []
    for part in _cut_at_midnight(window):
        if measure.delay.origin is DelayOrigin.METRICS:
            day = _rate_by_time(measure, part)
        else:
            day = _rate_by_requests(measure, part)
        if day is not None:
            days.append(day)
    return tuple(days)


def _cut_at_midnight(window: Window) -> Iterator[Window]:
    """Yield the parts of a window that each lie within one day of UTC, in order of time."""
    for day_number in range(math.floor(window.start / DAY_SECONDS), math.ceil(window.end / DAY_SECONDS)):
        yield Window(max(window.start, day_number * DAY_SECONDS), min(window.end, (day_number + 1) * DAY_SECONDS))


def _rate_by_time(measure: Measure, part: Window) -> Day | None:
    """Return the share of a day's observed time in which a request would have been in time; None if none was observed.

    `part` is the part of that day that is to be rated.
    """
    observed_seconds = sum(part.overlap(window.start, window.end) for window in measure.observed)
    if not observed_seconds:
        return None
    late_seconds = min(observed_seconds, sum_late_seconds(measure.late, part))
    return Day(day=_format_date(part.start), met_ratio=round(1.0 - late_seconds / observed_seconds, 5))


def _rate_by_requests(measure: Measure, part: Window) -> Day | None:
    """Return the share of a day's requests that were in time; None if no request began in this `part` of the day.

    The result also names the category of requests (starts, repairs or clean-ups) that had the smallest share in time.
    """
    # A request that begins exactly at midnight belongs to the next day, and must not be counted on both days.
    end = math.nextafter(part.end, 0.0)
    if not measure.count_requests(part.start, end):
        return None
    late_requests = [
        wait.request for wait in measure.late if wait.request is not None and part.start <= wait.since <= end
    ]
    late_counts = Counter(request.category for request in late_requests)

    shares = []
    for category, begins in measure.begins.items():
        category_count = sum(1 for begin in begins if part.start <= begin <= end)
        if category_count:
            shares.append(
                CategoryShare(category=category, request_count=category_count, late_count=late_counts[category])
            )
    late_end_count = sum(request.is_job_end for request in late_requests)
    return Day.from_delay(_format_date(part.start), Delay.from_shares(measure.delay.objective, shares, late_end_count))


def _format_date(time: float) -> str:
    """Return the date of a Unix time in UTC.

    >>> _format_date(1_769_824_800.0)
    '2026-01-31'
    """
    return format_instant(time).partition("T")[0]
