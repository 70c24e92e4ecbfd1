from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.signal import Window
from advisor.signals.samples.curves import Gauge, combine_gauges, sum_gauges
from tests.signals.builders import every, series


def gauge(samples: dict[float, float]) -> Gauge:
    return Gauge(samples, samples.values())


def get_samples(found: Gauge) -> dict[float, float]:
    return dict(zip(found.times, found.values, strict=True))


class TestGauge:
    def test_mean_is_time_weighted_and_linear(self) -> None:
        assert gauge({0: 0, 10: 10, 20: 10}).mean(Window(0, 20)) == 7.5

    def test_short_peak_weighs_little_in_the_mean(self) -> None:
        assert gauge({0: 0, 90: 0, 92: 10, 94: 10, 96: 0, 100: 0}).mean(Window(0, 100)) == 0.4

    def test_mean_of_one_sample_is_that_sample(self) -> None:
        assert gauge(every(10, 3, 8, 4)).mean(Window(5, 14)) == 8.0

    def test_mean_of_samples_with_one_time_is_the_last(self) -> None:
        assert Gauge((10, 10), (3, 8)).mean(Window(5, 14)) == 8.0

    def test_window_includes_samples_at_both_ends(self) -> None:
        found = gauge(every(10, 9, 1, 2, 7))
        window = Window(10, 20)
        assert [list(part) for part in found.slice(window)] == [[10.0, 20.0], [1.0, 2.0]]
        assert (found.peak(window), found.last(window)) == (2.0, 2.0)

    def test_without_a_sample_nothing_is_known(self) -> None:
        found = gauge(every(10, 1, 2))
        window = Window(2, 8)
        assert (found.mean(window), found.peak(window), found.last(window)) == (None, None, None)

    @pytest.mark.parametrize(("time", "value"), [(-1, None), (0, 1.0), (9, 1.0), (10, 2.0), (1000, 2.0)])
    def test_get_returns_last_sample_up_to_the_time(self, time: float, value: float | None) -> None:
        assert gauge(every(10, 1, 2)).get(time) == value

    def test_combine_takes_the_other_at_its_last_sample(self) -> None:
        depth, active = gauge(every(10, 5, 5, 5)), gauge({7: 1, 13: 2, 18: 4})
        assert get_samples(depth.combine(active, lambda left, right: left - right, 0.0)) == {0: 5.0, 10: 4.0, 20: 1.0}

    @given(st.lists(st.floats(0.0, 1e6), min_size=1, max_size=20))
    def test_mean_lies_between_the_extremes(self, numbers: list[float]) -> None:
        mean = gauge(every(10, *numbers)).mean(Window(0, 1000))
        assert mean is not None
        assert min(numbers) * (1 - 1e-12) <= mean <= max(numbers) * (1 + 1e-12)


class TestManyTimes:
    @given(
        st.lists(st.integers(0, 30), unique=True, max_size=12).map(sorted),
        st.lists(st.integers(0, 30), unique=True, min_size=2, max_size=12).map(sorted),
    )
    def test_batch_lookups_equal_single_lookups(self, sampled: list[int], asked: list[int]) -> None:
        found = gauge({time: float(7 * time % 5) for time in sampled})
        assert found.get_each(asked) == [found.get(time) for time in asked]
        # A sample at the start of an interval belongs to the one before.
        assert found.last_each(asked) == [found.last(Window(start + 0.5, end)) for start, end in pairwise(asked)]

    def test_lookup_at_sample_times_returns_the_samples(self) -> None:
        found = gauge(every(10, 3, 8, 4))
        assert (found.get_each(found.times), found.last_each(found.times)) == ([3.0, 8.0, 4.0], [8.0, 4.0])


class TestSum:
    def test_series_of_one_process_are_summed_per_scrape(self) -> None:
        found = sum_gauges([series("depth", {}, every(10, 1, 2, 3)), series("depth", {}, {20: 40})])
        assert get_samples(found) == {0: 1.0, 10: 2.0, 20: 43.0}

    def test_sum_of_no_series_is_empty(self) -> None:
        assert get_samples(sum_gauges([])) == {}


class TestTogether:
    def test_staggered_processes_hold_their_value_between_scrapes(self) -> None:
        found = combine_gauges([gauge(every(10, 4, 4, 4)), gauge(every(10, 3, 2, 2, start=5))])
        assert get_samples(found) == {0: 4.0, 5: 7.0, 10: 7.0, 15: 6.0, 20: 6.0, 25: 2.0}

    def test_simultaneous_samples_are_added(self) -> None:
        assert get_samples(combine_gauges([gauge(every(10, 4, 4)), gauge(every(10, 3, 2))])) == {0: 7.0, 10: 6.0}

    def test_ended_process_stops_counting(self) -> None:
        found = combine_gauges([gauge(every(10, 4, 4, 4)), gauge(every(10, 1, 1, start=23))])
        assert get_samples(found) == {0: 4.0, 10: 4.0, 20: 4.0, 23: 1.0, 33: 1.0}

    def test_long_pause_is_not_bridged(self) -> None:
        first = gauge({0: 4, 10: 4, 20: 4, 100: 4, 110: 4})
        assert get_samples(combine_gauges([first, gauge({50: 1, 60: 1})])) == {
            0: 4.0,
            10: 4.0,
            20: 4.0,
            50: 1.0,
            60: 1.0,
            100: 4.0,
            110: 4.0,
        }

    def test_single_sample_counts_only_at_its_time(self) -> None:
        assert get_samples(combine_gauges([gauge({5: 9}), gauge(every(10, 1, 1))])) == {0: 1.0, 5: 10.0, 10: 1.0}

    def test_gauges_can_be_combined_by_maximum(self) -> None:
        assert get_samples(combine_gauges([gauge(every(10, 4, 6)), gauge(every(10, 5, 2, start=5))], max)) == {
            0: 4.0,
            5: 5.0,
            10: 6.0,
            15: 2.0,
        }

    def test_combining_one_gauge_returns_it(self) -> None:
        alone = gauge(every(10, 1, 2))
        assert combine_gauges([alone]) is alone

    def test_combining_no_gauges_is_empty(self) -> None:
        assert get_samples(combine_gauges([])) == {}
