"""Sidecar samples for the service's history, from a recording or built by tests."""

import heapq
from collections.abc import Iterator
from itertools import count
from pathlib import Path

from prometheus_client import CollectorRegistry, generate_latest

from advisor.model.inputs.source_data import LogRecord, Selection
from advisor.model.signal import Quality
from advisor.service.state.history import SampleHistory
from advisor.sidecar.embedded.replay_operator import ReplayOperator
from advisor.sidecar.export.metrics_collector import SidecarCollector, SidecarView
from advisor.sidecar.history_rings import Peaks
from advisor.sidecar.keys.blocked_objects import BlockedObjects
from advisor.sidecar.keys.key_state import KeyState
from advisor.sidecar.log.log_reader import LogBatch
from advisor.sidecar.shadow.observer import Observer
from advisor.sidecar.shadow.reconcile_tracker import GAUGE_NAMES
from advisor.sidecar.views import BusyView, HotKey, KeysView, KeyTotal, PriorityView, ShadowView
from advisor.signals.samples.series_names import SIDECAR_SELECTION
from advisor.simulator.queueing.informer import Change
from advisor.sources.kubernetes.kinds import KINDS, ObservedObject, as_object_change
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser, Sample
from advisor.sources.recordings.recording import RecordingSource
from fakes.service.running_service import NOW, World
from fakes.sidecar.replay import changes, drop_repeats
from fakes.sidecar.views import durations

INSTANCE = "10.0.0.1:8090"
_LONGEST = "workqueue_longest_running_processor_seconds"
_Item = LogRecord | Change[ObservedObject] | Exposition


def render_exposition(view: SidecarView) -> str:
    """Render a view as a metrics exposition."""
    registry = CollectorRegistry()
    registry.register(SidecarCollector(lambda: view))
    return generate_latest(registry).decode()


def parse_view(view: SidecarView) -> Exposition:
    """Return the samples of a view that the service stores."""
    parser = ExpositionParser(SIDECAR_SELECTION, INSTANCE)
    parser.feed(render_exposition(view).encode())
    return parser.finish()


def store_views(world: World, views: list[SidecarView], operator: str = "one", step: float = 15.0) -> None:
    """Store views ``step`` seconds apart, the last one at the current time."""
    history = SampleHistory(world.store)
    for place, view in enumerate(views):
        history.keep(operator, world.now - step * (len(views) - 1 - place), parse_view(view))


def key(name: str, busy: float, *, reconciles: int = 10, errors: int = 0, controller: str = "raycluster") -> KeyTotal:
    return KeyTotal(
        controller=controller,
        key=name,
        busy_seconds=busy,
        reconciles=reconciles,
        errors=errors,
        conflicts=errors // 2,
    )


def hot(name: str, writer: str = "annotator", controller: str = "raycluster") -> HotKey:
    return HotKey(
        controller=controller,
        key=name,
        writer=writer,
        busy_share=0.9,
        since=NOW,
    )


def keys_view(*totals: KeyTotal, rest: float = 0.0, hot_keys: tuple[HotKey, ...] = ()) -> SidecarView:
    """Build a sidecar view with these keys."""
    others = (key("", rest, reconciles=round(rest)),)
    return SidecarView(keys=KeysView(totals=totals, rest=others, error_seconds={"raycluster": 0.5}), hot_keys=hot_keys)


def queue_view(
    *rows: tuple[str, int, float, int], quality: Quality = Quality.ESTIMATED, wait_ms: int = 40
) -> SidecarView:
    """Build a sidecar view of a queue.

    Each row has: priority, depth, age of the oldest key, and number of keys served (each after ``wait_ms``).
    """
    by_priority = {
        priority: PriorityView(
            depth=depth,
            adds=depth + served,
            active_workers=1,
            oldest_ready_seconds=age,
            blocked_keys=0,
            wait=durations(*(wait_ms,) * served),
            time=durations(*(40,) * served),
            results={"success": served, "error": 0, "requeue": 0, "requeue_after": 0},
            depth_error=1.0,
        )
        for priority, depth, age, served in rows
    }
    shadow = ShadowView(
        controller="raycluster",
        by_priority=by_priority,
        queue_quality=quality,
        time_quality=Quality.EXACT,
        busy=BusyView.count_open(by_priority),
    )
    return SidecarView(shadows=(shadow,))


def replay_samples(folder: Path, step: float = 5.0) -> Iterator[tuple[float, Exposition]]:
    """Replay a recording through a sidecar; yield stored samples every ``step`` seconds."""
    return ((time, parse_view(view)) for time, view in views(folder, step))


def views(folder: Path, step: float) -> Iterator[tuple[float, SidecarView]]:
    """Replay a recording through a sidecar; yield its view every ``step`` seconds."""
    state, peaks, blocked = KeyState(), Peaks(), BlockedObjects()
    observer, reconciled = Observer(synced_kinds=lambda: KINDS, key_state=state), ReplayOperator(state)
    due, last, lines = None, 0.0, list[LogRecord]()
    for time, _, item in pieces(folder):
        due = time + step if due is None else due
        last = time
        match item:
            case LogRecord():
                lines.append(item)
                blocked.add_records([item])
            case Exposition():
                observer.add_log_batch(LogBatch(lines))
                lines = []
                observer.add_scrape(time, item)
                peaks.take(time, item)
            case _:
                observer.add_change(time, item)
                reconciled.add_change(time, item)
                line = as_object_change(time, item)
                assert line is not None
                blocked.add_change(line)
        if time >= due:
            yield time, _make_view(observer, peaks, reconciled, blocked, time)
            due = time + step
    observer.add_log_batch(LogBatch(lines))
    # Events are correlated after a delay, once no older event can arrive.
    yield last + step, _make_view(observer, peaks, reconciled, blocked, last + step)


def _make_view(
    observer: Observer, peaks: Peaks, reconciled: ReplayOperator, blocked: BlockedObjects, time: float
) -> SidecarView:
    reconciled.advance(time)
    found = observer.look(time)
    return SidecarView(
        shadows=found.shadows,
        peaks=peaks.view(time),
        keys=found.keys,
        hot_keys=found.hot_keys,
        key_state=found.key_state,
        blocked_objects=blocked.count(time),
    )


def pieces(folder: Path) -> Iterator[tuple[float, int, _Item]]:
    """Log, changes and scrapes of a recording, in order of time."""
    source = RecordingSource(folder)
    store = source.series(Selection(GAUGE_NAMES | {_LONGEST}, {}))
    scrapes: dict[float, list[Sample]] = {}
    for series in store:
        labels = tuple(sorted(series.labels.items()))
        for time, value in zip(series.times, series.values, strict=True):
            scrapes.setdefault(time, []).append(Sample(series.name, labels, value))
    numbers = count()
    streams: list[list[tuple[float, int, _Item]]] = [
        [(record.time, next(numbers), record) for record in drop_repeats(source.log())],
        [(time, next(numbers), change) for time, change in changes(source)],
        [(time, next(numbers), Exposition(scrapes[time], {}, 0, ended=True)) for time in sorted(scrapes)],
    ]
    yield from heapq.merge(*streams)
