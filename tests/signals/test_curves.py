import math
from itertools import accumulate, pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.signals.samples.curves import Curve, find_end, increase, increases
from tests.signals.builders import every, series

STEPS = st.lists(st.floats(0.5, 100.0), min_size=1, max_size=30)
COUNTS = st.lists(st.integers(0, 1000), min_size=1, max_size=30)


def counter(samples: dict[float, float]) -> Series:
    return series("things_total", {}, samples)


@st.composite
def counters(draw: st.DrawFn) -> dict[float, float]:
    """Draw counter samples with increasing times and arbitrary resets."""
    steps = draw(STEPS)
    numbers = draw(st.lists(st.integers(0, 1000), min_size=len(steps), max_size=len(steps)))
    return {time: float(value) for time, value in zip(accumulate(steps), numbers, strict=True)}


def naive_increase(samples: dict[float, float], window: Window) -> float | None:
    """Reference implementation of a counter's increase; a drop is a reset to zero."""
    before = [time for time in samples if time <= window.start]
    inside = [time for time in samples if window.start < time <= window.end]
    used = ([before[-1]] if before else []) + inside
    if not inside or len(used) < 2:
        return None
    total = 0.0
    for earlier, later in pairwise(used):
        low, high = samples[earlier], samples[later]
        total += high - low if high >= low else high
    return total


class TestIncrease:
    def test_increase_uses_last_sample_up_to_each_window_end(self) -> None:
        curve = Curve(counter(every(10, 5, 8, 12, 20)))
        assert curve.increase(Window(10, 30)) == 12.0
        assert curve.increase(Window(14, 29)) == 4.0

    def test_counter_reset_counts_from_zero(self) -> None:
        curve = Curve(counter(every(10, 100, 110, 7, 9)))
        assert list(curve.totals) == [0.0, 10.0, 17.0, 19.0]

    def test_a_restart_counts_even_where_the_value_rose(self) -> None:
        curve = Curve(counter(every(10, 100, 110, 500)), restarts=[20.0])
        assert list(curve.totals) == [0.0, 10.0, 510.0]

    def test_restart_at_a_sample_applies_to_the_interval_before(self) -> None:
        curve = Curve(counter(every(10, 100, 20, 30)), restarts=[10.0])
        assert list(curve.totals) == [0.0, 20.0, 30.0]

    def test_series_returning_after_restart_counts_its_whole_value(self) -> None:
        curve = Curve(counter({0: 4, 10: 5, 40: 7}), scrapes=[0, 10, 20, 30, 40], restarts=[20.0])
        assert curve.increase(Window(10, 40)) == 7.0

    def test_the_first_sample_of_a_process_is_a_baseline(self) -> None:
        curve = Curve(counter(every(10, 1000, 1001)), scrapes=[0, 10])
        assert curve.increase(Window(-5, 10)) == 1.0

    def test_a_series_that_appears_later_began_at_zero_one_scrape_earlier(self) -> None:
        curve = Curve(counter({20: 3, 30: 4}), scrapes=[0, 10, 20, 30])
        assert (list(curve.times), list(curve.totals)) == ([10.0, 20.0, 30.0], [0.0, 3.0, 4.0])
        assert curve.increase(Window(0, 10)) is None
        assert curve.increase(Window(0, 20)) == 3.0

    def test_gap_is_unknown_inside_and_counted_at_its_end(self) -> None:
        curve = Curve(counter({0: 0, 10: 5, 100: 50}))
        assert curve.increase(Window(20, 90)) is None
        assert curve.increase(Window(20, 100)) == 45.0

    @pytest.mark.parametrize(("start", "end"), [(-20, -10), (30, 40), (20, 40)])
    def test_increase_is_unknown_outside_the_samples(self, start: float, end: float) -> None:
        assert Curve(counter(every(10, 1, 2, 3))).increase(Window(start, end)) is None

    def test_window_beyond_the_series_counts_to_the_last_sample(self) -> None:
        assert Curve(counter(every(10, 1, 2, 4))).increase(Window(5, 500)) == 3.0

    def test_baseline_alone_gives_no_increase(self) -> None:
        curve = Curve(counter(every(10, 7, 7)))
        assert curve.increase(Window(-5, 5)) is None
        assert curve.increase(Window(-5, 10)) == 0.0

    def test_empty_counter_has_no_increase(self) -> None:
        curve = Curve(counter({}))
        assert curve.increase(Window(0, 10)) is None
        assert curve.get(5) == 0.0

    def test_increases_of_several_counters_add_up(self) -> None:
        one, other = Curve(counter(every(10, 0, 2))), Curve(counter(every(10, 0, 5, start=100)))
        assert increase([one, other], Window(0, 10)) == 2.0
        assert increase([one, other], Window(0, 110)) == 7.0
        assert increase([one, other], Window(20, 90)) is None
        assert increase([], Window(0, 10)) is None


class TestMerged:
    def test_merged_curve_is_the_sum_at_every_sample_time(self) -> None:
        merged = Curve.merge([Curve(counter({0: 0, 20: 4})), Curve(counter({10: 10, 30: 11}))])
        assert list(merged.times) == [0.0, 10.0, 20.0, 30.0]
        assert list(merged.totals) == [0.0, 0.0, 4.0, 5.0]

    def test_merging_no_curves_gives_an_empty_curve(self) -> None:
        assert list(Curve.merge([]).times) == []


class TestTimeAtTotal:
    @pytest.mark.parametrize(
        ("total", "time"), [(-3, 0.0), (0, 0.0), (1, 5.0), (2, 10.0), (3, 22.5), (6, 30.0), (99, 30.0)]
    )
    def test_find_time_interpolates_within_the_samples(self, total: float, time: float) -> None:
        assert Curve(counter(every(10, 0, 2, 2, 6))).find_time(total) == time


class TestProperties:
    @given(counters(), st.lists(st.floats(-10.0, 4000.0), min_size=3, max_size=3))
    def test_increase_equals_the_naive_reference(self, samples: dict[float, float], ends: list[float]) -> None:
        start, _, end = sorted(ends)
        assert Curve(counter(samples)).increase(Window(start, end)) == naive_increase(samples, Window(start, end))

    @given(counters(), st.lists(st.floats(-10.0, 4000.0), min_size=3, max_size=3))
    def test_adjacent_windows_add_up(self, samples: dict[float, float], ends: list[float]) -> None:
        start, middle, end = sorted(ends)
        curve = Curve(counter(samples))
        parts = [curve.increase(Window(start, middle)), curve.increase(Window(middle, end))]
        known = [part for part in parts if part is not None]
        assert curve.increase(Window(start, end)) == (math.fsum(known) if known else None)

    @given(st.lists(counters(), max_size=3), st.lists(st.floats(-10.0, 4000.0), unique=True, min_size=2, max_size=6))
    def test_batch_increases_equal_single_increases(
        self, several: list[dict[float, float]], drawn: list[float]
    ) -> None:
        curves, times = [Curve(counter(samples)) for samples in several], sorted(drawn)
        alone = [increase(curves, Window(*pair)) for pair in pairwise(times)]
        assert increases(curves, times) == alone
        assert [curve.get_each(times) for curve in curves] == [[curve.get(time) for time in times] for curve in curves]

    @given(counters(), st.lists(st.floats(0.0, 4000.0), max_size=5), st.lists(st.floats(0.0, 4000.0), max_size=5))
    def test_a_curve_never_falls(
        self, samples: dict[float, float], scrapes: list[float], restarts: list[float]
    ) -> None:
        curve = Curve(counter(samples), scrapes=sorted(scrapes), restarts=sorted(restarts))
        assert curve.totals[0] == 0.0
        assert list(curve.totals) == sorted(curve.totals)
        assert list(curve.times) == sorted(set(curve.times))

    @given(COUNTS, COUNTS)
    def test_merging_keeps_the_sum(self, first: list[int], second: list[int]) -> None:
        one = Curve(counter(every(10, *accumulate(first))))
        other = Curve(counter(every(7, *accumulate(second))))
        merged = Curve.merge([one, other])
        assert list(merged.totals) == [one.get(time) + other.get(time) for time in merged.times]
        assert list(merged.times) == sorted({*one.times, *other.times})

    @given(COUNTS, st.integers(0, 30_000))
    def test_no_earlier_sample_reaches_the_total_of_find_time(self, counts: list[int], total: int) -> None:
        curve = Curve(counter(every(10, *accumulate(counts))))
        time = curve.find_time(total)
        assert curve.times[0] <= time <= curve.times[-1]
        assert all(reached < total for at, reached in zip(curve.times, curve.totals, strict=True) if at < time)


@pytest.mark.parametrize(
    ("counts_by_minute", "end_minute"),
    [
        pytest.param([1, 0, 90, 90, 0, 1, 0, 1], 4, id="only stray events follow"),
        pytest.param([90, 90, 0, 0, 0], 2, id="they began before the window"),
        pytest.param([0, 0, 90, 90, 20, 20, 20], None, id="they only became fewer"),
        pytest.param([0, 0, 90, 0, 0, 90, 0, 0, 90, 0, 0], None, id="a pause between equal waves"),
        pytest.param([0, 0, 90, 0, 0, 20, 0, 0, 20, 0, 0], None, id="a pause between smaller waves"),
        pytest.param([0, 0, 900, 0, 0, 0, 0, 0, 200], None, id="they have just returned"),
        pytest.param([0, 0, 0], None, id="there were none"),
    ],
)
def test_events_end_once_they_have_stayed_rare(counts_by_minute: list[int], end_minute: int | None) -> None:
    curve = Curve(counter(every(60, *accumulate(counts_by_minute, initial=0))))
    end = find_end([curve], Window(0, 60 * len(counts_by_minute)))
    assert end == (None if end_minute is None else 60 * end_minute)
