"""Replays a recording's metrics, log and object changes to the sidecar's core, in time order."""

import heapq
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Final, NamedTuple

from advisor.model.inputs.source_data import LogRecord, Selection, SeriesStore
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.shadow.event_correlator import EventCorrelator
from advisor.sidecar.shadow.reconcile_tracker import GAUGE_NAMES, Gauges, ReconcileEnded, UnattributedTime, parse_gauges
from advisor.simulator.queueing.informer import Change
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.kubernetes.objects.recorded_objects import RecordedObjects
from advisor.sources.metrics.exposition_parser import Sample
from advisor.sources.recordings.recording import RecordingSource

_WAIT_COUNT: Final = "workqueue_queue_duration_seconds_count"
_WAIT_SECONDS: Final = "workqueue_queue_duration_seconds_sum"
_KINDS: Final = frozenset(kind for rules in RULES.values() for kind, _ in rules.watches)
Action = Callable[[EventCorrelator], None]


class DepthRow(NamedTuple):
    """Queue depth at one scrape: operator's gauge, and shadow before correction."""

    time: float
    controller: str
    priority: str
    own: float
    shadow: float


class WaitRow(NamedTuple):
    """Cumulative reconciles and queue wait at one scrape: operator's and shadow's."""

    time: float
    controller: str
    own_reconciles: float
    own_seconds: float
    reconciles: int
    seconds: float


@dataclass
class Replay:
    """The results of a replay.

    Attributes:
        correlator: in its final state.
        depths: at each scrape, for controllers whose initial lists were complete.
        waits: at each scrape.
        ended: reconciles, with the label of their priority.
        accounting: unattributed time by controller.
    """

    correlator: EventCorrelator = field(default_factory=EventCorrelator)
    depths: list[DepthRow] = field(default_factory=list)
    waits: list[WaitRow] = field(default_factory=list)
    ended: list[tuple[ReconcileEnded, str]] = field(default_factory=list)
    accounting: defaultdict[str, UnattributedTime] = field(default_factory=lambda: defaultdict(UnattributedTime))

    def end(self, event: ReconcileEnded, priority: str) -> None:
        self.ended.append((event, priority))
        self.accounting[event.began.controller].end_reconcile(event)


def changes(source: RecordingSource) -> Iterator[tuple[float, Change[ObservedObject]]]:
    """Yield the recording's cache changes as an informer would report them."""
    objects = RecordedObjects()
    for line in source.changes():
        change = objects.add(line)
        if change is not None:
            yield line.t, change


def scrapes(store: SeriesStore) -> Iterator[tuple[float, Mapping[str, Gauges]]]:
    """Yield the time of each scrape and its gauges by controller."""
    samples: dict[float, list[Sample]] = {}
    for series in store:
        if series.name in GAUGE_NAMES:
            labels = tuple(sorted(series.labels.items()))
            for time, value in zip(series.times, series.values, strict=True):
                samples.setdefault(time, []).append(Sample(series.name, labels, value))
    for time in sorted(samples):
        yield time, parse_gauges(samples[time])


def replay(
    folder: Path,
    *,
    log: Iterable[LogRecord] | None = None,
    looks: Iterable[tuple[float, Action]] = (),
    each: Callable[[float, EventCorrelator], None] = lambda _time, _correlator: None,
) -> Replay:
    """Replay one recording.

    Args:
        folder: the recording.
        log: records that replace the recording's log.
        looks: callbacks with their times, sorted; each runs after all other input of its time.
        each: called after each scrape.
    """
    source = RecordingSource(folder)
    store = source.series(Selection(GAUGE_NAMES | {_WAIT_COUNT, _WAIT_SECONDS}, {}))
    result = Replay()
    result.correlator = correlator = EventCorrelator(result.end, _KINDS)

    def on_scrape(time: float, gauges: Mapping[str, Gauges]) -> None:
        result.depths += _depth_rows(time, gauges, correlator)
        result.waits += _wait_rows(time, store, correlator)
        for name, gauge in gauges.items():
            result.accounting[name].add_scrape(gauge)
        correlator.add_scrape(time, gauges)
        each(time, correlator)

    received = list(changes(source))
    # The recorder lists one kind after another; the set of objects is incomplete until the last list.
    listed = max((time for time, change in received if change.is_initial_list), default=float("-inf"))
    streams: tuple[Iterable[tuple[float, Action]], ...] = (
        (
            (record.time, _call(EventCorrelator.record, record))
            for record in drop_repeats(source.log() if log is None else log)
        ),
        ((time, _call(EventCorrelator.change, time, change)) for time, change in received),
        ((listed, _call(EventCorrelator.mark_listed, kind)) for kind in sorted(_KINDS)),
        ((time, _call_without_correlator(on_scrape, time, gauges)) for time, gauges in scrapes(store)),
        looks,
    )
    numbers = count()
    ranked = (((time, rank, next(numbers), action) for time, action in stream) for rank, stream in enumerate(streams))
    now = float("-inf")
    for time, _, _, action in heapq.merge(*ranked):
        if time > now:
            now = time
            correlator.tick(now)
        action(correlator)
    return result


def drop_repeats(records: Iterable[LogRecord]) -> Iterator[LogRecord]:
    """Drop immediate repeats of one record object, which stand for equivalent lines."""
    before = None
    for record in records:
        if record is not before:
            yield record
        before = record


def _call(method: Callable[..., None], *arguments: object) -> Action:
    return lambda correlator: method(correlator, *arguments)


def _call_without_correlator(function: Callable[..., None], *arguments: object) -> Action:
    return lambda _: function(*arguments)


def _depth_rows(time: float, gauges: Mapping[str, Gauges], correlator: EventCorrelator) -> Iterator[DepthRow]:
    for name, gauge in gauges.items():
        if not gauge.depths or not correlator.knows_queue(name):
            continue
        shadow = correlator.controller(name).depth()
        for label in sorted({**gauge.depths, **shadow}):
            yield DepthRow(time, name, label, gauge.depths.get(label, 0.0), shadow.get(label, 0))


def _wait_rows(time: float, store: SeriesStore, correlator: EventCorrelator) -> Iterator[WaitRow]:
    sums = {frozenset(series.labels.items()): series for series in store.get(_WAIT_SECONDS)}
    for series in store.get(_WAIT_COUNT):
        name, at = series.labels.get("controller") or series.labels["name"], series.index_at(time)
        if at < 0:
            continue
        views = correlator.controllers[name].views(time).values() if name in correlator.controllers else ()
        yield WaitRow(
            time,
            name,
            series.values[at],
            sums[frozenset(series.labels.items())].values[at],
            sum(sum(view.wait.buckets) for view in views),
            sum(view.wait.sum_ns for view in views) / 1e9,
        )
