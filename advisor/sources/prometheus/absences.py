"""Distinguishes an operator without a Pod from a gap in the store.

Such an operator is no scrape target, so it has no ``up`` series. It was down if other targets were scraped meanwhile.
"""

from array import array
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from advisor.delay.measure import MAX_BLIND_SECONDS
from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.signals.samples.curves import LONGEST_PAUSE, merge_times
from advisor.signals.samples.series_names import VANISHED_LABEL
from advisor.sources.prometheus.client import PrometheusClient, Query
from advisor.sources.prometheus.operators import Operator
from advisor.sources.prometheus.promql import Matcher, format_label, selector
from advisor.sources.prometheus.surroundings import select_agreeing

_UP: Final = "up"
_MAX_HOLES: Final = 20
"""Each costs a request, so only the longest are examined."""


def read_absences(
    client: PrometheusClient, operator: Operator, span: Window, samples: Sequence[Series], step_seconds: float
) -> list[Series]:
    """Return a series ``up`` of zeros for the times in which only other targets were scraped; none without such times.

    ``samples`` are the operator's own, one in ``step_seconds``. Raises a StoreError.
    """
    times = merge_times(series.times for series in samples)
    # The interval may have been longer in a part of the range.
    bounds = (span.start, *times, span.end)
    holes = [
        Window(start, end)
        for index, (start, end) in enumerate(pairwise(bounds))
        if end - start > LONGEST_PAUSE * step_seconds
        and not _is_interval(end - start, times[max(0, index - 3) : index + 3])
    ]
    absent: set[float] = set()
    for hole in sorted(holes, key=lambda hole: hole.seconds)[-_MAX_HOLES:]:
        is_leading = not times or hole.start < times[0]
        last_seen = _find_last_scrape(client, operator, hole.start) if is_leading else hole.start
        if last_seen is None:
            continue  # it was not installed yet
        # Around a gap in the store, other targets are scraped up to an interval later or earlier than this one.
        start = max(hole.start, last_seen + step_seconds)
        end = min(hole.end if hole.end == span.end else hole.end - step_seconds, last_seen + MAX_BLIND_SECONDS)
        if start < end:
            # From the operator's last scrape on, since that time shows which labels the other targets have.
            scrapes = _list_other_scrapes(client, operator, Window(last_seen, end), step_seconds)
            absent.update(time for time in scrapes if time >= start)
    return (
        [Series(_UP, {VANISHED_LABEL: "true"}, array("d", sorted(absent)), array("d", [0.0] * len(absent)))]
        if absent
        else []
    )


def _is_interval(seconds: float, around: Sequence[float]) -> bool:
    """Whether a pause is as long as two others near it."""
    return sum(abs(after - before - seconds) < 1.0 for before, after in pairwise(around)) > 2


def _find_last_scrape(client: PrometheusClient, operator: Operator, before: float) -> float | None:
    query = Query(selector([_UP], operator.matchers()), "the last scrape before the range")
    found = client.samples(query, before - MAX_BLIND_SECONDS, before).series
    return max((series.times[-1] for series in found), default=None)


def _list_other_scrapes(client: PrometheusClient, operator: Operator, span: Window, step_seconds: float) -> list[float]:
    chosen_copy = [matcher for matcher in operator.further if matcher.label in operator.copy_labels]
    matchers = [*operator.select_cluster(), *chosen_copy]
    if operator.shared:
        matchers.append(Matcher("job", "!=", operator.job))
    kept = ", ".join(format_label(matcher.label) for matcher in operator.shared)
    newest = f"max by ({kept}) " if kept else "max"
    # A query repeats the last sample for five minutes into a gap, so only its own time shows a scrape.
    query = Query(f"{newest}(timestamp({selector([_UP], matchers)}))", "whether other targets were scraped meanwhile")
    found = client.range(query, span.start, span.end, step_seconds).series
    return [time for series in select_agreeing(found, operator.shared) for time in series.values if time in span]
