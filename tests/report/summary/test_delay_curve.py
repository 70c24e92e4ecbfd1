"""The picture of the predicted delay. Its delays reach from 1 s to 100 s, so 10 s is at half of the height."""

from xml.etree import ElementTree as ET

from msgspec.structs import replace

from advisor.model.advice import (
    CurvePoint,
    DelayCurve,
    MeasuredDelay,
)
from advisor.report.summary.delay_curve import draw_delay_curve
from tests.advice.built_loads import list_figures
from tests.analysis.rule_tables import table


def make_point(value, seconds, *, is_unproven=False):
    return CurvePoint(
        value=value, seconds=seconds, low_seconds=1.0, high_seconds=50.0, meets_objective=True, is_unproven=is_unproven
    )


def measure(value, seconds, time=0.0):
    return MeasuredDelay(value=value, seconds=seconds, time=time, is_late=seconds > 10, settings={})


POINTS = (make_point(1, 40), make_point(4, 10), make_point(16, 2))


def make_curve(**fields):
    usual = {"current": 1, "recommended": 4, "points": POINTS, "allowed_seconds": 10, "is_simulated": True}
    return DelayCurve(setting="qps", load=0, others={}, **usual | fields)


def draw(*, is_from_metrics=False, **fields):
    return ET.fromstring(draw_delay_curve(make_curve(**fields), "A title", is_from_metrics=is_from_metrics))


def test_curve_without_a_positive_value_is_not_drawn():
    assert not draw_delay_curve(make_curve(points=(make_point(0, 1), make_point(-1, 1))), "", is_from_metrics=False)


def test_both_axes_are_logarithmic_with_a_margin_at_the_sides():
    # The margin is ln 1.08 / (ln 16 + 2 ln 1.08) = 2.6%, and a delay is 100 - 50 log10(seconds) percent from the top.
    picture = draw()
    assert list_figures(picture.find(".//path[@class='line first']").get("d")) == [2.6, 19.9, 50, 50, 97.4, 84.9]
    assert picture.find(".//line[@class='line limit']").get("y1") == "50%"
    assert [line.get("y1") for line in picture.findall(".//line[@class='grid']")] == ["100%", "50%", "0%"]
    assert picture.find(".//path/..").get("aria-hidden") == "true"


def test_labels_of_the_axes_stand_outside_of_the_picture():
    picture = draw()
    assert {(text.get("x"), text.get("dy")) for text in picture.findall(".//text[@class='tick value']")} == {
        ("-8", "4")
    }
    *values, name = (float(text.get("dy")) for text in picture.findall(".//text[@class='tick time']"))
    assert {2 * offset for offset in values} == {name}
    assert float(picture.find(".//text[.='objective']").get("dy")) < 0


@table(
    "proven_count, corners, legend_count",
    {
        "all": (3, {"area first": 6, "line first": 3}, 3),
        "two": (2, {"area first": 4, "line first": 2, "line first unproven": 2}, 4),
        "one": (1, {"line first": 1, "line first unproven": 3}, 3),
        "none": (0, {"line first unproven": 3}, 3),
    },
)
def test_band_covers_the_proven_points_and_the_unproven_line_joins_them(proven_count, corners, legend_count):
    picture = draw(points=[replace(point, is_unproven=n >= proven_count) for n, point in enumerate(POINTS)])
    assert {path.get("class"): path.get("d").count("L") + 1 for path in picture.findall("div//path")} == corners
    assert len(picture.findall("figcaption/span")) == legend_count
    assert ("between" in picture.find(".//g/text").text) is (proven_count < 2)


@table("is_simulated", {"simulated": True, "calculated": False})
def test_band_is_an_interval_only_if_it_was_simulated(is_simulated):
    assert ("80%" in "".join(draw(is_simulated=is_simulated).find("figcaption").itertext())) is is_simulated


@table(
    "fields, labels",
    {
        "7.6% apart": ({"measured": [measure(5, 9)]}, ["4", "1", "16"]),
        "8.3% apart": ({"measured": [measure(5.1, 9)]}, ["4", "1", "5.1", "16"]),
        "limiter off": ({"current": -1, "recommended": 0, "measured": [measure(0.5, 9)]}, ["0.5", "1", "4", "16"]),
    },
)
def test_value_has_a_label_unless_a_more_important_one_is_within_8_percent(fields, labels):
    assert [text.text for text in draw(**fields).findall(".//text[@class='tick time']")][:-1] == labels


BELOW, ABOVE = "22", "-12"
AT_ONE = {"current": 4, "recommended": 1}


@table(
    "fields, points",
    {
        "measured elsewhere": (
            {"recommended": 16, "measured": [measure(1, 1.5), measure(0, 5), measure(-1, 5)]},
            [("chosen", "recommended: 2 s", BELOW, "end"), ("timely", "measured: 1.5 s", ABOVE, "start")],
        ),
        "measured lower": (
            AT_ONE | {"measured": [measure(1, 5)]},
            [("chosen", "recommended: 40 s", ABOVE, "start"), ("timely", "measured: 5 s", BELOW, "start")],
        ),
        "measured the same": (
            AT_ONE | {"measured": [measure(1, 40)]},
            [("chosen", "recommended: 40 s", BELOW, "start"), ("late", "measured: 40 s", ABOVE, "start")],
        ),
        "measured higher": (
            AT_ONE | {"measured": [measure(1, 45)]},
            [("chosen", "recommended: 40 s", BELOW, "start"), ("late", "measured: 45 s", ABOVE, "start")],
        ),
        "applied": ({"recommended": 1}, [("chosen", "predicted: 40 s", BELOW, "start")]),
        "applied and measured twice": (
            {"recommended": 1, "measured": [measure(1, 5, time=9), measure(1, 30)], "is_from_metrics": True},
            [("timely", "measured: at least 5 s", ABOVE, "start"), ("late", None, ABOVE, "start")],
        ),
        "no point at the value": ({"recommended": 3}, []),
        "limiter off": ({"recommended": 0, "points": (make_point(0, 1), *POINTS)}, []),
    },
)
def test_points_have_labels_that_do_not_overlap(fields, points):
    texts = [(group.get("class").split()[1], group.find("text")) for group in draw(**fields).findall(".//g")]
    assert [(style, text.text, text.get("dy"), text.get("text-anchor")) for style, text in texts] == points
