"""The range of a forecast beyond the measured settings."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.forecast_range import find_range, round_range
from scripts.forecast_ranges import split_pairs


@given(now=st.floats(0.0, 1e5), seconds=st.floats(0.002, 1e5))
def test_range_is_round_holds_the_forecast_and_spans_at_most_a_factor_of_four(now, seconds):
    low, high = find_range(now, seconds)
    assert low * 0.999 <= seconds <= high <= 4.001 * low
    assert round_range(low, high) == (low, high)


@pytest.mark.long
@pytest.mark.untraced
def test_range_holds_three_of_four_real_delays_that_it_was_not_fitted_to():
    _, scored = split_pairs()
    hits = 0
    for pair in scored:
        published = pair.printed.with_range()
        hits += published.low_seconds <= pair.measured_seconds <= published.high_seconds
    assert len(scored) >= 20
    assert hits >= 0.75 * len(scored)
