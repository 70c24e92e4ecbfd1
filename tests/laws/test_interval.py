import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.signals.laws import UNKNOWN, Interval

NUMBERS = st.floats(min_value=0.0, max_value=1e9)


@st.composite
def held(draw: st.DrawFn) -> tuple[Interval, float]:
    """A range, which may be open to the top, and a value in it."""
    low, value, high = sorted(draw(st.tuples(NUMBERS, NUMBERS, NUMBERS)))
    return Interval(low, draw(st.sampled_from((high, math.inf)))), value


def holds(known: Interval, value: float) -> bool:
    """Whether the range holds the value, but for the last digits."""
    return known.low * (1 - 1e-9) <= value <= known.high * (1 + 1e-9) + 1e-9


@given(one=held(), other=held())
def test_result_interval_contains_every_possible_value(
    one: tuple[Interval, float], other: tuple[Interval, float]
) -> None:
    (first, x), (second, y) = one, other
    assert holds(first.times(second), x * y)
    assert holds(first.plus(second), x + y)
    assert holds(first.less(second), max(0.0, x - y))
    if y:
        assert holds(first.over(second), x / y)


@pytest.mark.parametrize(
    ("known", "answer"),
    [(Interval(2.0, 3.0), True), (Interval(1.0, 3.0), None), (Interval(0.0, 1.9), False), (UNKNOWN, None)],
)
def test_comparisons_are_three_valued(known: Interval, answer: bool | None) -> None:
    assert known.at_least(2.0) is answer
