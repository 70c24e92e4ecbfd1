"""Fills the gaps of an operator's record from what its Prometheus still has.

A sidecar needs none of this: one answer has all the requests that it knows.
"""

import logging
import threading
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from advisor.delay.measure import CALM_SECONDS, MIN_OBSERVED_SECONDS
from advisor.errors import AdvisorError
from advisor.model.advice import KEPT_SECONDS
from advisor.model.signal import Window
from advisor.service.record.follower import CONTEXT_SECONDS, Entry, Follower, Progress
from advisor.service.record.intervals import choose_resolution_seconds
from advisor.service.record.windows import clip_windows, list_gaps
from advisor.service.scheduling.targets import OperatorTarget
from advisor.service.state.history import StoreSink
from advisor.service.store.store import Store

_LOG: Final = logging.getLogger(__name__)
PART_SECONDS: Final = 4 * 3600.0
"""The time that one query reads: with a scrape every 15 s, a Prometheus still returns all its samples."""


def fill_gaps(target: OperatorTarget, store: Store, sink: StoreSink, stop: threading.Event) -> bool:
    """Fill the gaps before the last observed time; return whether loads were added. Raises an AdvisorError."""
    observed, now = store.record.list_observed(target.name), target.data_until
    if target.spec.prometheus is None or not observed:
        return False
    has_loads, oldest = False, now - min(KEPT_SECONDS, store.retention.reports_seconds)
    for gap in list_gaps(observed, Window(oldest, observed[-1].start)):
        for index, entries in enumerate(_read_gap(target, gap, stop)):
            # Before the first entry: a gap that is filled is not read again.
            if index == 0:
                has_loads |= _add_loads(target, Window(entries[0].observed[0].start, gap.end), stop)
            _save(target, entries, store, sink, stop)
    return has_loads


def _read_gap(target: OperatorTarget, gap: Window, stop: threading.Event) -> Iterator[list[Entry]]:
    """Yield the entries of a gap, in lists that divide no incident."""
    follower = Follower(target.name, target.context.options.objective, Progress(estimated_until=gap.start))
    entries, start, clock = list[Entry](), gap.start, target.context.clock
    while start < gap.end - CALM_SECONDS:
        if stop.is_set():
            return
        first = follower.needs_metrics_from if follower.ongoing is not None else start - CONTEXT_SECONDS
        start = min(start + PART_SECONDS, gap.end)
        began = clock.monotonic()
        # A little more, for the calm time that ends an incident.
        estimate = target.estimate(Window(first, min(target.data_until, start + MIN_OBSERVED_SECONDS)))
        clock.pause(stop, clock.monotonic() - began)  # leaves half of the time to pages, and to the store's other users
        entry = None if estimate is None else follower.add_estimate(*estimate, until=gap.end)
        if entry is not None and (observed := clip_windows(entry.observed, gap.start, gap.end)):
            entries.append(replace(entry, observed=observed))
        if entries and follower.has_lost_trace(start):
            entries.append(follower.give_up())
        if entries and follower.ongoing is None:
            yield entries
            entries = []
    if (last := follower.give_up()).intervals or entries:
        yield [*entries, last]


def _add_loads(target: OperatorTarget, window: Window, stop: threading.Event) -> bool:
    try:
        return target.add_past_loads(window, stop)
    except AdvisorError as error:
        _LOG.warning("%s: the loads of a gap in its history were not analysed: %s", target.name, error)
        return False


def _save(
    target: OperatorTarget, entries: Sequence[Entry], store: Store, sink: StoreSink, stop: threading.Event
) -> None:
    """Save entries as one, with the causes of the incidents that the record does not have yet."""
    incidents = [
        found
        for entry in entries
        for found in entry.incidents
        if found.incident.until is not None
        and not store.record.count_incidents(target.name, Window(found.incident.since, found.incident.until))
    ]
    report, now = None, target.data_until
    if incidents:
        since, until = incidents[0].incident.since, incidents[-1].incident.last_late
        window = Window(since - CONTEXT_SECONDS, min(now, until + MIN_OBSERVED_SECONDS))
        try:
            report = target.analyse_past(window, store.record.recall(target.name, window, incidents), stop)
        except AdvisorError as error:
            _LOG.debug("%s: its missed incidents were not analysed: %s", target.name, error)
    rows = (row for entry in entries for row in entry.intervals)
    # Fine intervals of long ago are needed only for the charts of incidents.
    intervals = [row for row in rows if incidents or row.step_seconds >= choose_resolution_seconds(now - row.start)]
    observed = [window for entry in entries for window in entry.observed]
    if not stop.is_set():
        sink.add_entry(Entry(target.name, None, incidents, observed, intervals), now, report)
