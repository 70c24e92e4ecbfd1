import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.model.signal import Window
from advisor.signals.samples.interval_index import IntervalIndex

TIMES = st.floats(-1e10, 1e10) | st.integers(0, 20).map(float)


@given(
    st.lists(st.tuples(TIMES, TIMES | st.just(math.inf)).map(lambda pair: (min(pair), max(pair)))),
    st.tuples(TIMES, TIMES),
)
def test_no_overlap_is_missed(intervals: list[tuple[float, float]], ends: tuple[float, float]) -> None:
    window = Window(min(ends), max(ends))
    found = IntervalIndex(intervals).rows_near(window)
    assert found == sorted(set(found))
    touching = {row for row, (start, end) in enumerate(intervals) if start <= window.end and end >= window.start}
    assert touching <= set(found)


@pytest.mark.long
def test_lookup_returns_few_candidates_among_many_intervals() -> None:
    intervals = [(float(start), start + 3.0) for start in range(100_000)] + [(5.0, math.inf)]
    assert len(IntervalIndex(intervals).rows_near(Window(70_000.0, 70_010.0))) < 30
