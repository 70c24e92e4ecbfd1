from itertools import accumulate

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.inputs.source_data import Series, SeriesStore
from advisor.model.signal import Window
from advisor.signals.samples.instances import Histogram, Quantile
from tests.signals.builders import buckets, every, histogram, instances

WINDOW = Window(0, 10)


def read(*found: Series) -> Histogram:
    return Histogram(found[0].name.rpartition("_")[0], SeriesStore(found).get, instances(*found))


def make_histogram(bounds: dict[str, float], total: float = 0.0) -> Histogram:
    """Build a histogram from cumulative bucket increases between two scrapes."""
    count = max(bounds.values(), default=0.0)
    return read(
        *histogram(
            "h",
            {},
            total=every(10, 0, total),
            count=every(10, 0, count),
            bounds={bound: every(10, 0, value) for bound, value in bounds.items()},
        )
    )


class TestQuantile:
    @pytest.mark.parametrize(
        ("part", "quantile"),
        [
            (0.0, Quantile(0.0, 0.0, 1.0)),
            (0.25, Quantile(0.5, 0.0, 1.0)),
            (0.5, Quantile(1.0, 0.0, 1.0)),
            (0.75, Quantile(2.0, 1.0, 3.0)),
            (1.0, Quantile(3.0, 1.0, 3.0)),
        ],
    )
    def test_quantile_is_interpolated_and_carries_its_bucket(self, part: float, quantile: Quantile) -> None:
        assert make_histogram({"1": 10, "3": 20, "+Inf": 20}).quantile(part, WINDOW) == quantile

    def test_quantile_in_last_bucket_has_only_a_lower_bound(self) -> None:
        assert make_histogram({"1": 1, "60": 5, "+Inf": 10}).quantile(0.99, WINDOW) == Quantile(60.0, 60.0, None)

    def test_empty_buckets_are_skipped(self) -> None:
        assert make_histogram({"1": 0, "2": 0, "4": 8, "8": 8, "+Inf": 8}).quantile(0.5, WINDOW) == Quantile(
            3.0, 2.0, 4.0
        )

    def test_bounds_are_sorted_numerically(self) -> None:
        assert make_histogram({"+Inf": 4, "10": 4, "9": 2}).quantile(0.75, WINDOW) == Quantile(9.5, 9.0, 10.0)

    @pytest.mark.parametrize("bounds", [{}, {"1": 0.0, "+Inf": 0.0}])
    def test_no_observations_give_no_quantile(self, bounds: dict[str, float]) -> None:
        assert make_histogram(bounds).quantile(0.5, WINDOW) is None

    def test_quantile_beyond_all_buckets_is_none(self) -> None:
        assert make_histogram({"1": 0, "+Inf": 10}).quantile(1.5, WINDOW) is None

    @given(
        st.lists(
            st.tuples(st.floats(1e-6, 1e3), st.integers(0, 1000)), min_size=1, max_size=12, unique_by=lambda b: b[0]
        ),
        st.floats(0.0, 1.0),
    )
    def test_quantile_lies_in_a_non_empty_bucket(self, observed: list[tuple[float, int]], part: float) -> None:
        bounds = sorted(bound for bound, _ in observed)
        totals = list(accumulate(float(count) for _, count in observed))
        found = make_histogram({str(bound): total for bound, total in zip(bounds, totals, strict=True)}).quantile(
            part, WINDOW
        )
        if totals[-1] == 0:
            assert found is None
            return
        assert found is not None
        assert found.high in bounds
        index = bounds.index(found.high)
        assert found.low == (bounds[index - 1] if index else 0.0)
        assert totals[index] > (totals[index - 1] if index else 0.0)
        assert found.low <= found.value <= found.high * (1 + 1e-12)


class TestShareAbove:
    def test_share_above_is_one_minus_the_bucket_share(self) -> None:
        assert make_histogram({"0.005": 15, "0.025": 18, "+Inf": 20}).share_above(0.005, WINDOW) == 0.25

    def test_bounds_are_compared_as_numbers(self) -> None:
        assert make_histogram({"9.999999999999999e-06": 5, "+Inf": 20}).share_above(1e-5, WINDOW) == 0.75

    def test_share_above_unknown_bound_is_none(self) -> None:
        assert make_histogram({"0.025": 18, "+Inf": 20}).share_above(0.005, WINDOW) is None

    def test_share_above_is_none_without_observations(self) -> None:
        assert make_histogram({"0.005": 0, "+Inf": 0}).share_above(0.005, WINDOW) is None

    def test_share_above_is_never_negative(self) -> None:
        """Buckets may be scraped a moment after the count."""
        found = read(*buckets("h", {}, {"1": every(10, 0, 11)}), *histogram("h", {}, total={}, count=every(10, 0, 10)))
        assert found.share_above(1.0, WINDOW) == 0.0


class TestRead:
    def test_label_sets_are_added_up(self) -> None:
        found = read(
            *histogram(
                "h", {"verb": "GET"}, total=every(10, 0, 3), count=every(10, 0, 2), bounds={"1": every(10, 0, 1)}
            ),
            *histogram(
                "h", {"verb": "PUT"}, total=every(10, 0, 4), count=every(10, 0, 6), bounds={"1": every(10, 0, 1)}
            ),
        )
        assert (found.sum(WINDOW), found.count(WINDOW), found.share_above(1.0, WINDOW)) == (7.0, 8.0, 0.75)

    def test_without_samples_nothing_is_known(self) -> None:
        found = make_histogram({"1": 1.0})
        assert (found.sum(Window(20, 30)), found.count(Window(20, 30))) == (None, None)

    @pytest.mark.parametrize("bound", ["", "many", "NaN"])
    def test_bucket_with_invalid_bound_is_skipped(self, bound: str) -> None:
        assert make_histogram({"1": 4, bound: 4}).quantile(0.5, WINDOW) == Quantile(0.5, 0.0, 1.0)

    def test_a_bucket_series_without_a_bound_is_left_out(self) -> None:
        stray = Series("h_bucket", {})
        assert read(stray).quantile(0.5, WINDOW) is None

    def test_inf_bound_is_accepted_in_lower_case(self) -> None:
        assert make_histogram({"inf": 4}).quantile(0.5, WINDOW) == Quantile(0.0, 0.0, None)
