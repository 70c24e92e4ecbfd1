import threading

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sidecar.history_rings import Peaks, Ring, RingBounds
from advisor.sidecar.views import PeaksView
from advisor.sources.metrics.exposition_parser import Exposition, Sample


def exposition(*samples: tuple[str, dict[str, str], float]) -> Exposition:
    return Exposition(
        [Sample(name, tuple(sorted(labels.items())), value) for name, labels, value in samples], {}, 0, ended=True
    )


def gauges(**values: float) -> Exposition:
    """Build an exposition of unlabelled samples."""
    return exposition(*((name, {}, value) for name, value in values.items()))


def read_samples(ring: Ring) -> dict[str, list[tuple[float, float]]]:
    """Return the ring's times and values by series name."""
    return {series.name: list(zip(series.times, series.values, strict=True)) for series in ring.series()}


class TestRing:
    def test_ring_returns_the_samples_it_took(self) -> None:
        ring = Ring()
        ring.take(10.0, gauges(a=1.0, b=2.0))
        ring.take(15.0, gauges(a=3.0))
        ring.take(20.0, gauges(b=4.0, a=5.0))
        assert read_samples(ring) == {"a": [(10.0, 1.0), (15.0, 3.0), (20.0, 5.0)], "b": [(10.0, 2.0), (20.0, 4.0)]}
        assert (ring.span(), ring.sample_count) == ((10.0, 20.0), 5)

    def test_labels_distinguish_series(self) -> None:
        ring = Ring()
        ring.take(1.0, exposition(("depth", {"priority": "0"}, 1.0), ("depth", {"priority": "-100"}, 2.0)))
        assert [(series.labels, list(series.values)) for series in ring.series()] == [
            ({"priority": "0"}, [1.0]),
            ({"priority": "-100"}, [2.0]),
        ]

    def test_old_scrapes_are_dropped(self) -> None:
        ring = Ring(RingBounds(seconds=10.0))
        for time in (0.0, 5.0, 10.0, 15.0):
            ring.take(time, gauges(a=time))
        assert ring.span() == (5.0, 15.0)

    @pytest.mark.parametrize(
        "bounds", [RingBounds(most_samples=20), RingBounds(most_bytes=20 * 8 + 10 * 808), RingBounds(seconds=1.0)]
    )
    def test_sample_byte_and_time_bounds_hold(self, bounds: RingBounds) -> None:
        ring = Ring(bounds)
        names = [f"s{number}" for number in range(10)]
        for time in range(50):
            ring.take(float(time), gauges(**dict.fromkeys(names, 1.0)))
        assert ring.span() == (48.0, 49.0)
        assert ring.sample_count == 20

    def test_last_scrape_is_always_kept(self) -> None:
        ring = Ring(RingBounds(most_samples=1))
        ring.take(1.0, gauges(a=1.0, b=2.0))
        assert read_samples(ring) == {"a": [(1.0, 1.0)], "b": [(1.0, 2.0)]}

    def test_a_scrape_with_too_many_series_is_cut(self) -> None:
        ring = Ring(RingBounds(most_series=3))
        ring.take(1.0, gauges(a=1.0, b=1.0, c=1.0, d=1.0, e=1.0))
        assert set(read_samples(ring)) == {"a", "b", "c"}

    def test_changing_labels_stay_within_the_byte_bound(self) -> None:
        ring = Ring(RingBounds(most_bytes=100_000))
        for time in range(1000):
            ring.take(float(time), exposition(*(("up", {"pod": f"{time}-{number}"}, 1.0) for number in range(10))))
        assert ring.size_bytes <= 100_000
        assert len(ring.series()) < 200

    def test_clock_set_back_drops_later_samples(self) -> None:
        ring = Ring()
        for time in (100.0, 105.0, 110.0, 102.0, 107.0):
            ring.take(time, gauges(a=time))
        assert read_samples(ring) == {"a": [(100.0, 100.0), (102.0, 102.0), (107.0, 107.0)]}

    def test_empty_ring_has_no_series_or_span(self) -> None:
        assert (Ring().series(), Ring().span()) == ([], None)

    @given(
        st.lists(
            st.tuples(st.floats(0.0, 1000.0), st.dictionaries(st.sampled_from("abcdef"), st.floats(0.0, 9.0))),
            max_size=40,
        )
    )
    def test_times_rise_and_counts_are_right(self, scrapes: list[tuple[float, dict[str, float]]]) -> None:
        ring = Ring(RingBounds(seconds=300.0, most_samples=50))
        for time, values in scrapes:
            ring.take(time, gauges(**values))
        series = ring.series()
        assert all(list(member.times) == sorted(set(member.times)) for member in series)
        assert sum(map(len, series)) == ring.sample_count

    def test_concurrent_reader_sees_whole_scrapes(self) -> None:
        ring = Ring(RingBounds(seconds=50.0))
        done = threading.Event()

        def write() -> None:
            for time in range(3000):
                ring.take(float(time), gauges(a=time, b=time))
            done.set()

        writer = threading.Thread(target=write)
        writer.start()
        while not done.is_set():
            found = read_samples(ring)
            assert found.get("a") == found.get("b")
        writer.join()


class TestPeaks:
    def test_peaks_are_the_maximum_of_the_last_minute(self) -> None:
        peaks = Peaks()
        for time, low, high, active in ((0.0, 99.0, 99.0, 9.0), (10.0, 5.0, 1.0, 1.0), (40.0, 1.0, 4.0, 3.0)):
            peaks.take(
                time,
                exposition(
                    ("workqueue_depth", {"name": "rc", "controller": "rc", "priority": "-100"}, low),
                    ("workqueue_depth", {"name": "rc", "controller": "rc", "priority": "0"}, high),
                    ("workqueue_depth", {"name": "rj", "controller": "rj"}, 0.0),
                    ("controller_runtime_active_workers", {"controller": "rc"}, active),
                    ("workqueue_longest_running_processor_seconds", {"name": "rc"}, time),
                    ("workqueue_adds_total", {"name": "rc"}, 1e6),
                ),
            )
        assert peaks.view(69.0) == PeaksView(
            depth={"rc": 6.0, "rj": 0.0}, active_workers={"rc": 3.0}, longest_running_seconds={"rc": 40.0}
        )

    def test_peaks_expire_after_a_minute(self) -> None:
        peaks = Peaks()
        peaks.take(0.0, exposition(("workqueue_depth", {"name": "rc"}, 5.0)))
        assert peaks.view(61.0) == PeaksView()

    def test_clock_set_back_drops_old_peaks(self) -> None:
        peaks = Peaks()
        peaks.take(1000.0, exposition(("workqueue_depth", {"name": "rc"}, 5.0)))
        peaks.take(500.0, exposition(("workqueue_depth", {"name": "rc"}, 1.0)))
        assert peaks.view(500.0).depth == {"rc": 1.0}
