"""Storing samples, and thinning them by age."""

import gc
from collections.abc import Iterator
from itertools import pairwise

import pytest

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.service.store.samples import Shape
from advisor.service.store.store import Store
from advisor.signals.samples.curves import Curve, Gauge
from advisor.signals.samples.series_names import KEY_NAMES, SELECTION
from advisor.sources.metrics.exposition_parser import Sample
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from tests.service.store.store_examples import HOUR, NOW, make_samples

ALL = Window(0.0, 1e12)
DAY = 24 * HOUR
MIDNIGHT = 1_799_971_200.0


@pytest.fixture
def store() -> Iterator[Store]:
    with Store.open(None, now=NOW) as opened:
        yield opened


def fill(store: Store, start: float, end: float, pause: float) -> None:
    """Add scrapes: a counter rising by one a second, and hourly depth spikes."""
    time = start + pause
    while time <= end:
        store.add_samples("a", time, make_samples(time - start, 99.0 if time % HOUR == 30.0 else 1.0))
        time += pause


def get_series(found: list[Series], name: str) -> Series:
    (series,) = [series for series in found if series.name == name]
    return series


def test_samples_are_read_as_ordered_series(store: Store) -> None:
    for at in (3, 1, 2, 4):
        store.add_samples("a", NOW + at, make_samples(10.0 * at, at / 3))
    store.add_samples("b", NOW, make_samples(1.0, 1.0))
    store.add_samples("a", NOW, [])
    found = store.series("a", Window(NOW + 1, NOW + 3))
    assert [series.name for series in found] == ["workqueue_adds_total", "workqueue_depth"]
    assert found[0].labels == {"name": "raycluster"}
    assert list(found[0].times) == [NOW + 1, NOW + 2, NOW + 3]
    assert list(found[0].values) == [10.0, 20.0, 30.0]
    assert list(found[1].values) == [1 / 3, 2 / 3, 1.0]
    assert store.series("a", Window(0, 1)) == store.series("nobody", ALL) == store.peaks("nobody", ALL) == []


def test_series_may_appear_and_last_duplicate_sample_wins(store: Store) -> None:
    store.add_samples("a", NOW, make_samples(1.0, 0.0))
    store.add_samples("a", NOW + 1, [*make_samples(2.0, 0.0), ("up", (), 1.0)])
    store.add_samples("a", NOW + 2, make_samples(3.0, 0.0))
    store.add_samples("a", NOW + 2, make_samples(4.0, 0.0))
    found = store.series("a", ALL)
    assert list(get_series(found, "up").times) == [NOW + 1]
    assert list(get_series(found, "workqueue_adds_total").values) == [1.0, 2.0, 4.0]


def test_series_are_filtered_by_name(store: Store) -> None:
    fill(store, NOW - 6 * HOUR, NOW, 60.0)
    store.prune(NOW)
    store.add_samples("a", NOW + 1.0, [*make_samples(5.0, 2.0), ("extra", (), 1.0)])
    names = frozenset({"workqueue_depth", "none"})
    assert store.series("a", ALL, names) == [get_series(store.series("a", ALL), "workqueue_depth")]
    assert store.peaks("a", ALL, names) == [get_series(store.peaks("a", ALL), "workqueue_depth")]
    assert store.series("a", ALL, frozenset({"extra"})) == [get_series(store.series("a", ALL), "extra")]
    assert store.peaks("a", ALL, frozenset({"workqueue_adds_total"})) == []


def test_sampled_until_is_time_of_last_scrape(store: Store) -> None:
    assert store.sampled_until("a") is None
    fill(store, NOW - 6 * HOUR, NOW - 4 * HOUR, 60.0)
    store.prune(NOW)
    assert store.sampled_until("a") == NOW - 4 * HOUR
    store.add_samples("a", NOW, make_samples(1.0, 1.0))
    assert store.sampled_until("a") == NOW


def test_old_samples_are_thinned_by_age(store: Store) -> None:
    now = MIDNIGHT + 3 * DAY
    fill(store, MIDNIGHT, MIDNIGHT + HOUR, 15.0)
    fill(store, now - 5 * HOUR, now, 15.0)
    store.prune(now)
    times = get_series(store.series("a", ALL), "workqueue_adds_total").times
    pauses = {
        "old": {b - a for a, b in pairwise(times) if b <= MIDNIGHT + HOUR and a > MIDNIGHT + 600},
        "today": {b - a for a, b in pairwise(times) if a >= now - 5 * HOUR + 60 and b <= now - 2 * HOUR},
        "new": {b - a for a, b in pairwise(times) if a >= now - 2 * HOUR},
    }
    assert pauses == {"old": {600.0}, "today": {60.0}, "new": {15.0}}
    for day in range(40):
        store.prune(now + day * DAY)
    assert store.series("a", ALL) == []
    assert store.operators() == []


def test_thinned_spike_stays_in_peaks_but_not_in_mean(store: Store) -> None:
    now = MIDNIGHT + 3 * DAY
    fill(store, MIDNIGHT, MIDNIGHT + 2 * HOUR, 15.0)
    store.prune(now)
    depth = get_series(store.series("a", ALL), "workqueue_depth")
    (peaks,) = store.peaks("a", ALL)
    assert Gauge(depth.times, depth.values).mean(ALL) == 1.0
    assert list(peaks.times) == list(depth.times)
    assert [time - MIDNIGHT for time, value in zip(peaks.times, peaks.values, strict=True) if value == 99.0] == [
        600.0,
        4200.0,
    ]


def test_unthinned_gauge_samples_are_their_own_peaks(store: Store) -> None:
    store.add_samples("a", NOW, make_samples(1.0, 7.0))
    assert [(series.name, list(series.values)) for series in store.peaks("a", ALL)] == [("workqueue_depth", [7.0])]


def test_late_sample_in_thinned_range_is_kept(store: Store) -> None:
    fill(store, MIDNIGHT, MIDNIGHT + HOUR, 15.0)
    store.prune(MIDNIGHT + 5 * HOUR)
    store.add_samples("a", MIDNIGHT + 100.5, make_samples(100.5, 1.0))
    store.prune(MIDNIGHT + 6 * HOUR)
    series = get_series(store.series("a", ALL), "workqueue_adds_total")
    assert MIDNIGHT + 100.5 in series.times
    assert list(series.times) == sorted(set(series.times))
    assert list(series.values) == [time - MIDNIGHT for time in series.times]


def test_counter_increases_of_a_recording_survive_thinning(store: Store) -> None:
    source = RecordingSource(ROOT / "advisor" / "examples" / "saturated-one-worker").series(SELECTION)
    scrapes: dict[float, list[tuple[str, tuple[tuple[str, str], ...], float]]] = {}
    for series in source:
        for time, value in zip(series.times, series.values, strict=True):
            scrapes.setdefault(time, []).append((series.name, tuple(sorted(series.labels.items())), value))
    for time in sorted(scrapes):
        store.add_samples("a", time, scrapes[time])
    window = Window(min(scrapes), max(scrapes))
    before = store.series("a", window)
    store.prune(window.end + 5 * HOUR)
    after = store.series("a", window)
    assert len(before) == len(after) == len(list(source))
    assert sum(len(series) for series in after) < 0.5 * sum(len(series) for series in before)
    for early, late in zip(before, after, strict=True):
        assert (early.name, early.labels) == (late.name, late.labels)
        if early.name.endswith("_total"):
            assert Curve(early).increase(window) == Curve(late).increase(window), early


def test_names_of_keys_that_have_gone_do_not_stay_in_memory(store: Store) -> None:
    def count_shapes() -> int:
        gc.collect()
        return sum(type(known) is Shape for known in gc.get_objects())

    before = count_shapes()
    for number in range(20):
        time = NOW + 60.0 * number
        store.add_samples("a", time, [Sample(min(KEY_NAMES), (("name", f"job-{number}"),), 1.0)])
    assert len(store.series("a", Window(NOW, NOW + HOUR))) == 20
    store.prune(NOW + 48 * HOUR)
    assert count_shapes() <= before


def test_unused_series_names_are_pruned_and_can_return(store: Store) -> None:
    store.add_samples("a", MIDNIGHT, make_samples(1.0, 1.0, pod="old"))
    store.add_samples("a", MIDNIGHT, make_samples(1.0, 1.0, pod="old"))
    store.prune(MIDNIGHT)
    for day in range(35):
        store.prune(MIDNIGHT + day * DAY)
    with store._connections.read() as connection:
        assert connection.execute("SELECT count(*) FROM columns").fetchone() == (0,)
    store.add_samples("a", MIDNIGHT + 40 * DAY, make_samples(2.0, 1.0, pod="old"))
    assert list(store.series("a", ALL)[0].values) == [2.0]


@pytest.mark.parametrize("damage", ["UPDATE samples SET data = x'00'", "DELETE FROM columns"])
def test_damaged_samples_are_skipped_and_counted(store: Store, damage: str) -> None:
    store.add_samples("a", NOW, make_samples(1.0, 1.0))
    with store._connections.write() as connection:
        connection.execute(damage)
    assert store.series("a", ALL) == []
    assert store.unreadable.count_by_operator() == {"": 1}
    store.add_samples("a", NOW + 1, make_samples(2.0, 1.0, pod="new"))
    assert [list(series.values) for series in store.series("a", ALL)] == [[2.0], [1.0]]
