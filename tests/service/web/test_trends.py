import re

from hypothesis import given
from hypothesis import strategies as st

from advisor.service.web.pages.parts.fleet_rows import draw_sparkline


def test_fewer_than_two_values_draw_no_line() -> None:
    assert [draw_sparkline(values) for values in ([], [1.0], [None, 2.0, None])] == ["", "", ""]


def test_unknown_value_breaks_the_line() -> None:
    assert 'd="M0.0 10.0L33.3 0.5M100.0 19.5"' in draw_sparkline([1.0, 2.0, None, 0.0])


@given(st.lists(st.floats(0.0, 1e9), min_size=2, max_size=50))
def test_every_point_is_inside_the_box(values: list[float]) -> None:
    points = re.findall(r"[ML](\S+) (\S+?)(?=[ML\"])", draw_sparkline(values))
    assert len(points) == len(values)
    assert all(0.0 <= float(across) <= 100.0 and 0.0 <= float(down) <= 20.0 for across, down in points)
