from advisor.report.charts import Interval, draw_before_after
from tests.report.markup import Document


def bars(before: float | None, after: float | None, predicted: Interval | None = None) -> list[dict[str, str]]:
    """Return the attributes of the chart's bars and lines."""
    document = Document(draw_before_after(before, after, predicted))
    return [attributes for tag, attributes in document.elements if tag in ("rect", "line")]


def test_bars_are_proportional_with_before_on_top() -> None:
    was, now = bars(4.0, 1.0)
    assert (was["class"], was["width"], now["class"], now["width"]) == ("was", "100", "is", "25")
    assert float(was["y"]) < float(now["y"])


def test_predicted_interval_is_drawn_as_a_bracket() -> None:
    _, now, across, low, high = bars(2.0, 1.0, Interval(1.5, 4.0))
    assert now["width"] == "25"
    assert (across["x1"], across["x2"], low["x1"], high["x1"]) == ("37.5", "100", "37.5", "100")


def test_unknown_side_draws_nothing_and_zeros_draw_empty_bars() -> None:
    assert draw_before_after(None, 1.0) == draw_before_after(1.0, None) == ""
    assert [bar["width"] for bar in bars(0.0, 0.0)] == ["0", "0"]
