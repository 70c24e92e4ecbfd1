"""Curves over settings."""

import re
from xml.etree import ElementTree as ET

from advisor.analysis.whatif.charts import Curve, Curves, draw_curves
from advisor.model.results.whatif import Interval


def interval(value: float, low: float | None = None, high: float | None = None) -> Interval:
    return Interval(quantity="x", unit="seconds", value=value, low=low, high=high)


def draw_and_parse(*curves: Curve) -> ET.Element:
    """Draw curves over three settings and parse the result as XML."""
    picture = draw_curves(Curves("Queue <wait>", "seconds", "workers", ("1", "2 now", "4"), curves), "c")
    return ET.fromstring(picture)


def test_chart_has_dots_line_and_interval_bars_within_bounds() -> None:
    values = [interval(8.0, 6.0, 14.0), interval(4.0, 4.0, 4.0), interval(2.0)]
    root = draw_and_parse(Curve("QPS 100", "first", values))
    dots = [element for element in root if element.tag == "circle"]
    assert [float(dot.attrib["cx"]) for dot in dots] == [121.0, 251.0, 381.0]
    heights = [float(dot.attrib["cy"]) for dot in dots]
    assert heights == sorted(heights)
    assert heights[0] < heights[1] < heights[2] < 164.0
    assert len([element for element in root if "reach" in element.attrib.get("class", "")]) == 3
    (line,) = (element.attrib["d"] for element in root if element.tag == "path")
    assert re.fullmatch(r"M[\d. ]+L[\d. ]+L[\d. ]+", line)
    bars = [
        float(element.attrib[y]) for element in root if "reach" in element.attrib.get("class", "") for y in ("y1", "y2")
    ]
    assert all(14.0 <= y <= 164.0 for y in bars)


def test_missing_value_breaks_the_line_and_curves_are_offset() -> None:
    root = draw_and_parse(
        Curve("a", "first", [interval(1.0), None, interval(3.0)]),
        Curve("b", "second", [interval(1.0), interval(1.0), None]),
    )
    lines = [element.attrib["d"] for element in root if element.tag == "path"]
    assert [line.count("M") for line in lines] == [2, 1]
    firsts = [float(element.attrib["cx"]) for element in root if element.tag == "circle"][::2]
    assert firsts[0] != firsts[1]


def test_chart_has_escaped_title_and_text_description() -> None:
    root = draw_and_parse(Curve("QPS <1>", "first", [interval(8.0), None, interval(2.0)]))
    title, words = root[0], root[1]
    assert title.text == "Queue <wait> by workers"
    assert words.text == "QPS <1>, by workers, 1: 8 s, 4: 2 s."


def test_chart_without_values_has_no_dots() -> None:
    root = draw_and_parse(Curve("a", "first", [None, None, None]))
    assert not [element for element in root if element.tag == "circle"]
