"""Hot key detection on replayed recordings of a real operator."""

import heapq
import json
from collections.abc import Callable, Iterator
from functools import cache, partial
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from advisor.analysis.inputs.loading import load_source
from advisor.model.inputs.source_data import LogRecord, Selection
from advisor.sidecar.embedded.embedded_operator import RULES
from advisor.sidecar.shadow.event_correlator import EventCorrelator
from advisor.sidecar.shadow.reconcile_tracker import GAUGE_NAMES
from advisor.sidecar.views import HotKey
from advisor.signals.work.meter import WATCHER_BOUNDS, WorkMeter
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import shared_recordings
from fakes.sidecar.replay import changes, drop_repeats, scrapes

pytestmark = pytest.mark.long

SOON_SECONDS = 15.0
AFTER_SECONDS = 60.0
KINDS = {kind for rules in RULES.values() for kind, _ in rules.watches}


class Player:
    """The components of hot key detection, wired as in the sidecar."""

    def __init__(self) -> None:
        self.correlator = EventCorrelator(awaited=KINDS)
        self.meter = WorkMeter(self.has_backlog, bounds=WATCHER_BOUNDS)

    def has_backlog(self, name: str, now: float) -> bool:
        return not self.correlator.knows_queue(name) or self.correlator.controller(name).count_waiting(now) > 0

    def record(self, record: LogRecord) -> None:
        if record.name:
            self.meter.add(record)
        self.correlator.record(record)

    def look(self, now: float) -> tuple[HotKey, ...]:
        """Return the current hot keys."""
        self.meter.advance(now)
        return tuple(HotKey.from_period(*found) for found in self.meter.hot_keys.list_current(now))


@cache
def verdicts(folder: Path) -> tuple[tuple[float, tuple[HotKey, ...]], ...]:
    """Return each second's hot keys, until a minute after the recording ends."""
    return tuple(_play(folder))


def _play(folder: Path) -> Iterator[tuple[float, tuple[HotKey, ...]]]:
    source = RecordingSource(folder)
    player = Player()
    store = source.series(Selection(GAUGE_NAMES, {}))
    received = list(changes(source))
    records = list(drop_repeats(source.log()))
    listed = max((time for time, change in received if change.is_initial_list), default=float("-inf"))
    times = [*(time for time, _ in received), *(record.time for record in records)]
    begin, end = min(times), max(times) + AFTER_SECONDS

    streams: list[list[tuple[float, Callable[[], object]]]] = [
        [(record.time, partial(player.record, record)) for record in records],
        [(time, partial(player.correlator.change, time, change)) for time, change in received],
        [(listed, partial(player.correlator.mark_listed, kind)) for kind in sorted(KINDS)],
        [(time, partial(player.correlator.add_scrape, time, gauges)) for time, gauges in scrapes(store)],
        [(second, partial(player.look, second)) for second in _seconds(begin, end)],
    ]
    numbers = count()
    ranked = [[(time, rank, next(numbers), action) for time, action in stream] for rank, stream in enumerate(streams)]
    now = float("-inf")
    for time, rank, _, action in heapq.merge(*ranked):
        if time > now:
            now = time
            player.correlator.tick(now)
        answer = action()
        if rank == len(streams) - 1:
            assert isinstance(answer, tuple)
            yield time, answer


def _seconds(begin: float, end: float) -> Iterator[float]:
    while begin <= end:
        yield begin
        begin += 1.0


def recordings(shared: Path) -> Iterator[tuple[Path, dict[str, Any]]]:
    """Yield each recording's folder and its expected.json."""
    for folder in shared_recordings(shared).values():
        yield folder, json.loads(folder.joinpath("expected.json").read_text())


def is_hot(expected: dict[str, Any]) -> bool:
    """Whether hot-key is the expected verdict or an accepted alternative."""
    return "hot-key" in (expected.get("primary"), *expected.get("also_accept", ()))


def test_the_hot_key_is_named_first_and_soon(shared: Path) -> None:
    found = 0
    for folder, expected in recordings(shared):
        if expected.get("primary") != "hot-key":
            continue
        found += 1
        measured = expected["measured"]
        received = verdicts(folder)
        named = [(time, entry) for time, hot in received for entry in hot]
        assert named, folder.name
        first_time, first = named[0]
        hot_key = measured.get("hot_key", first.key)  # not every recording names it
        assert (first.controller, first.key) == ("raycluster", hot_key), folder.name
        assert 0.0 <= first_time - measured["load_start"] <= SOON_SECONDS, folder.name
        assert {entry.key for _, entry in named} == {hot_key}, folder.name
        assert len({entry.since for _, entry in named}) == 1, f"{folder.name}: it went and came again"
        assert named[-1][0] < received[-1][0], f"{folder.name}: it is still hot a minute after the end"
    assert found >= 2


def test_no_key_is_hot_in_other_recordings(shared: Path, sample: slice) -> None:
    wrong = {
        f"{folder.name}: {hot_key.controller} {hot_key.key}"
        for folder, expected in list(recordings(shared))[sample]
        if not is_hot(expected)
        for _, hot in verdicts(folder)
        for hot_key in hot
    }
    assert not wrong


@pytest.mark.parametrize("name", ["hot-key-annotation-writer", "hot-key-big-scale-up"])
def test_recorded_hot_key_has_high_share_and_no_writer(shared: Path, name: str) -> None:
    hot = [hot_key for _, found in verdicts(shared / "recordings" / name) for hot_key in found]
    assert all(hot_key.busy_share > 0.4 and hot_key.writer == "" for hot_key in hot)
    assert max(hot_key.busy_share for hot_key in hot) > 0.9


def test_analysis_of_the_files_finds_the_same_hot_keys(shared: Path, sample: slice) -> None:
    everything = list(recordings(shared))
    for folder, _ in (*everything[sample], *(found for found in everything if is_hot(found[1]))):
        loaded = load_source(RecordingSource(folder))
        keys = loaded.observed.signals(loaded.info.window).keys
        watched = {hot_key.key for _, hot in verdicts(folder) for hot_key in hot}
        assert {f"{key.namespace}/{key.name}" for key in keys if key.hot_share} == watched, folder.name
