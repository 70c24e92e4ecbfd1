"""The picture of a recommendation: the predicted operator delay along the setting that limits it.

Positions are percentages, so the picture takes any width and its text keeps its size.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from advisor.advice.loads.naming import format_time, format_values
from advisor.model.advice import DelayCurve, MeasuredDelay
from advisor.model.formatting import format_setting, format_value, get_setting_name
from advisor.model.signal import Unit
from advisor.report.chart_axes import LogScale, log_ticks
from advisor.report.charts import draw_swatch
from advisor.report.rendering.markup import Markup, blocks, element, number

_MARGIN_FACTOR: Final = 1.08
_MIDDLE_PERCENT: Final = 50.0
_LABEL_PERCENT: Final = 8.0
"""Least distance between two labels of the horizontal axis."""


def draw_delay_curve(curve: DelayCurve, title: str, *, is_from_metrics: bool) -> Markup:
    """Draw the prediction with its interval, the objective, the measured delays and the recommended value."""
    # A QPS below zero turns the limiter off, and has no place on the axis.
    points = [point for point in curve.points if point.value > 0.0]
    measured = [seen for seen in curve.measured if seen.value > 0.0]
    if not points:
        return Markup()
    values = [point.value for point in points] + [seen.value for seen in measured]
    ends = (seconds for point in points for seconds in (point.low_seconds, point.high_seconds))
    ticks = log_ticks([curve.allowed_seconds, *ends, *(seen.seconds for seen in measured)])
    across = LogScale(min(values) / _MARGIN_FACTOR, max(values) * _MARGIN_FACTOR, 0.0, 100.0)
    up = LogScale(ticks[0][0], ticks[-1][0], 100.0, 0.0)

    def trace(pairs: Iterable[tuple[float, float]]) -> str:
        return "L".join(f"{number(across(value))} {number(up(seconds))}" for value, seconds in pairs)

    proven = [point for point in points if not point.is_unproven]
    highs = trace((point.value, point.high_seconds) for point in proven)
    lows = trace((point.value, point.low_seconds) for point in reversed(proven))
    lines = {"first": proven, "first unproven": points[max(0, len(proven) - 1) :] if proven != points else []}
    paths = [element("path", class_="area first", d=f"M{highs}L{lows}Z")] if proven[1:] else []
    paths += (
        element("path", class_=f"line {style}", d=f"M{trace((point.value, point.seconds) for point in part)}")
        for style, part in lines.items()
        if part
    )
    objective = _percent(up(curve.allowed_seconds))
    parts = [
        *_draw_axes(curve, ticks, across, up),
        element("svg", *paths, viewBox="0 0 100 100", preserveAspectRatio="none", aria_hidden="true"),
        element("line", class_="line limit", x2="100%", y1=objective, y2=objective),
        element("text", "objective", x="100%", y=objective, dy=-6, text_anchor="end"),
        *_draw_points(curve, measured, across, up, "at least " if is_from_metrics else ""),
    ]
    interval = "80% interval" if curve.is_simulated else "calculated range"
    names = [("first", "predicted mean"), *([("interval", interval)] if proven[1:] else [])]
    if proven != points:
        names.insert(1, ("first unproven", "best case: beyond what was measured"))
    legend = element(
        "figcaption",
        element("span", title, class_="legend"),
        *(element("span", draw_swatch(style), name, class_="legend") for style, name in names),
    )
    picture = element("svg", blocks(parts), class_="chart", role="img", aria_label=_describe(curve))
    return element("figure", legend, element("div", picture, class_="curve"))


def _draw_axes(
    curve: DelayCurve, ticks: Iterable[tuple[float, str]], across: LogScale, up: LogScale
) -> Iterator[Markup]:
    for seconds, label in ticks:
        height = _percent(up(seconds))
        yield element("line", class_="grid", x2="100%", y1=height, y2=height)
        yield element("text", label, class_="tick value", x=-8, y=height, dy=4)
    taken: list[float] = []
    values = [seen.value for seen in curve.measured] + [point.value for point in curve.points]
    for value in (curve.recommended, curve.current, *values):
        if value > 0.0 and all(abs(across(value) - other) >= _LABEL_PERCENT for other in taken):
            taken.append(across(value))
            yield element("text", f"{value:g}", class_="tick time", x=_percent(taken[-1]), y="100%", dy=18)
    yield element("text", get_setting_name(curve.setting), class_="tick time", x="50%", y="100%", dy=36)


def _draw_points(
    curve: DelayCurve, measured: list[MeasuredDelay], across: LogScale, up: LogScale, bound: str
) -> Iterator[Markup]:
    """Draw all points; of those measured with one value, the latest has the label."""
    latest = {seen.value: seen for seen in sorted(measured, key=lambda seen: seen.time)}
    chosen = next((point for point in curve.points if 0.0 < point.value == curve.recommended), None)
    if curve.recommended == curve.current and curve.current in latest:
        chosen = None  # the measurement takes the place of the forecast
    if chosen is not None:
        word = "predicted" if curve.recommended == curve.current else "recommended"
        is_below = chosen.value not in latest or latest[chosen.value].seconds >= chosen.seconds
        label = f"{word}: {_format(chosen.seconds)}{' at best' if chosen.is_unproven else ''}"
        yield _draw_point((across(chosen.value), up(chosen.seconds)), "chosen", label, label, is_below=is_below)
    for seen in measured:
        label = f"measured: {bound}{_format(seen.seconds)}"
        yield _draw_point(
            (across(seen.value), up(seen.seconds)),
            "late" if seen.is_late else "timely",
            label if latest[seen.value] is seen else "",
            f"{label} at {format_time(seen.time)}; {format_values(seen.settings)}",
            is_below=chosen is not None and chosen.value == seen.value and seen.seconds < chosen.seconds,
        )


def _draw_point(place: tuple[float, float], style: str, label: str, title: str, *, is_below: bool) -> Markup:
    x, y = map(_percent, place)
    anchor = "start" if place[0] < _MIDDLE_PERCENT else "end"
    text = element("text", label, x=x, y=y, dy=22 if is_below else -12, text_anchor=anchor)
    return element("g", element("title", title), element("circle", cx=x, cy=y, r=6), text, class_=f"point {style}")


def _describe(curve: DelayCurve) -> str:
    points = (f"{_format(point.seconds)} with {format_setting(curve.setting, point.value)}" for point in curve.points)
    return f"Predicted operator delay by {get_setting_name(curve.setting)}: {', '.join(points)}."


def _format(seconds: float) -> str:
    return format_value(seconds, Unit.SECONDS)


def _percent(value: float) -> str:
    return f"{number(value)}%"
