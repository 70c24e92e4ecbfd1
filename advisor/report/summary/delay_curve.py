"""Draws the picture of a recommendation: the predicted operator delay for each value of the setting that limits it.

Suppose that the concurrency is 1, and 10 is recommended. The horizontal axis then shows the concurrency, and the
vertical axis the delay; both are logarithmic. The picture has a line for the prediction, a horizontal line for the
delay that the objective allows, a point "measured: 25 s" at 1, and a point "recommended: 2.4 s" at 10.

A prediction is "unproven" if it is for at least a quarter more workers than the load ever had parallel writes, such as
20 workers after 16 parallel writes, unless the load has already run with settings at least as high or only polls
(`LoadModel.is_unproven`). That part of the line has its own style, and no band for its uncertainty.

All positions are percentages, so the picture can take any width while its text keeps its size.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from advisor.advice.loads.naming import format_time, format_values
from advisor.model.advice import CurvePoint, DelayCurve, MeasuredDelay
from advisor.model.formatting import format_setting, format_value, get_setting_name
from advisor.model.signal import Unit
from advisor.report.chart_axes import LogScale, log_ticks
from advisor.report.charts import draw_swatch
from advisor.report.forecast_wording import format_range
from advisor.report.rendering.markup import Markup, blocks, element, number

_MARGIN_FACTOR: Final = 1.08
"""The horizontal axis reaches this factor beyond the lowest and the highest value, so no point lies on its edge."""
_MIDDLE_PERCENT: Final = 50.0
_MIN_LABEL_DISTANCE_PERCENT: Final = 8.0
"""A label of the horizontal axis is left out if it would be closer to another label than this percentage of the width.
Of two such labels, the more important one stays (`_draw_setting_axis`)."""


class Scales(NamedTuple):
    """Turns values into percentages of the picture's size, counted from its left and its top edge."""

    x: LogScale  # takes a value of the setting, or the size of a burst
    y: LogScale  # takes a delay in seconds


def draw_delay_curve(curve: DelayCurve, title: str, *, is_from_metrics: bool) -> Markup:
    """Draw the predicted delay with its interval, the objective, the measured delays and the recommended value.

    Metrics give only a lower bound of a delay, so with ``is_from_metrics`` a measurement is labelled "at least 25 s".
    Values of the setting that are zero or less are left out, such as the QPS of -1 that turns the limiter off: a
    logarithmic axis has no place for them. Return empty markup if no predicted point remains.
    """
    points = [point for point in curve.points if point.value > 0.0]
    measurements = [measured for measured in curve.measured if measured.value > 0.0]
    if not points:
        return Markup()

    setting_values = [point.value for point in points] + [measured.value for measured in measurements]
    interval_ends = (seconds for point in points for seconds in (point.low_seconds, point.high_seconds))
    ticks = log_ticks([curve.allowed_seconds, *interval_ends, *(measured.seconds for measured in measurements)])
    lowest_tick_seconds, _ = ticks[0]
    highest_tick_seconds, _ = ticks[-1]
    scales = Scales(
        x=LogScale(min(setting_values) / _MARGIN_FACTOR, max(setting_values) * _MARGIN_FACTOR, 0.0, 100.0),
        y=LogScale(lowest_tick_seconds, highest_tick_seconds, 100.0, 0.0),
    )

    paths = _draw_prediction(points, scales)
    objective_y = format_percent(scales.y(curve.allowed_seconds))
    parts = [
        *draw_delay_axis(ticks, scales),
        *_draw_setting_axis(curve, scales),
        element("svg", *paths, viewBox="0 0 100 100", preserveAspectRatio="none", aria_hidden="true"),
        element("line", class_="line limit", x2="100%", y1=objective_y, y2=objective_y),
        element("text", "objective", x="100%", y=objective_y, dy=-6, text_anchor="end"),
        *_draw_points(curve, measurements, scales, is_from_metrics=is_from_metrics),
    ]
    picture = element("svg", blocks(parts), class_="chart", role="img", aria_label=_describe_for_screen_readers(curve))
    return element("figure", _draw_legend(curve, points, title), element("div", picture, class_="curve"))


def _draw_prediction(points: Sequence[CurvePoint], scales: Scales) -> Iterator[Markup]:
    """Yield the SVG paths of the prediction: the band of its interval, its proven line and its unproven line.

    The band covers only the proven points, and needs at least two of them. The unproven line begins at the last proven
    point, so that the two lines are connected. If no point is proven, there is only the unproven line, through all
    points.
    """
    proven = [point for point in points if not point.is_unproven]
    if len(proven) > 1:
        upper_edge = trace(((point.value, point.high_seconds) for point in proven), scales)
        lower_edge = trace(((point.value, point.low_seconds) for point in reversed(proven)), scales)
        yield element("path", class_="area first", d=f"M{upper_edge}L{lower_edge}Z")
    if proven:
        yield _draw_line(proven, "first", scales)
    if len(proven) < len(points):
        last_proven_index = max(0, len(proven) - 1)
        yield _draw_line(points[last_proven_index:], "first unproven", scales)


def _draw_line(points: Iterable[CurvePoint], style: str, scales: Scales) -> Markup:
    path = trace(((point.value, point.seconds) for point in points), scales)
    return element("path", class_=f"line {style}", d=f"M{path}")


def trace(pairs: Iterable[tuple[float, float]], scales: Scales) -> str:
    """Turn pairs of a value and a delay into the coordinates of an SVG path, such as "4 20L96 75"."""
    return "L".join(f"{number(scales.x(value))} {number(scales.y(seconds))}" for value, seconds in pairs)


def _draw_legend(curve: DelayCurve, points: Sequence[CurvePoint], title: str) -> Markup:
    """Draw the title and the legend. The legend names the unproven line and the band only if the picture has them."""
    proven = [point for point in points if not point.is_unproven]
    names_by_style = {"first": "predicted mean"}
    if len(proven) < len(points):
        names_by_style["first unproven"] = "best case: beyond what was measured"
    if len(proven) > 1:
        names_by_style["interval"] = "80% interval" if curve.is_simulated else "calculated range"
    return element(
        "figcaption",
        element("span", title, class_="legend"),
        *(element("span", draw_swatch(style), name, class_="legend") for style, name in names_by_style.items()),
    )


def draw_delay_axis(ticks: Iterable[tuple[float, str]], scales: Scales) -> Iterator[Markup]:
    """Yield a horizontal grid line and a label for each tick, which is a delay in seconds with its text."""
    for seconds, label in ticks:
        y = format_percent(scales.y(seconds))
        yield element("line", class_="grid", x2="100%", y1=y, y2=y)
        yield element("text", label, class_="tick value", x=-8, y=y, dy=4)


def _draw_setting_axis(curve: DelayCurve, scales: Scales) -> Iterator[Markup]:
    """Yield the labels of the horizontal axis, and below them the name of the setting.

    Where two labels would overlap, the more important value keeps its label. The recommended value is the most
    important. The present value, the measured values and the other predicted values follow in this order.
    """
    values_by_importance = (
        curve.recommended,
        curve.current,
        *(measured.value for measured in curve.measured),
        *(point.value for point in curve.points),
    )
    labelled_positions: list[float] = []
    for value in values_by_importance:
        if value <= 0.0:
            continue
        x = scales.x(value)
        has_room = all(abs(x - labelled) >= _MIN_LABEL_DISTANCE_PERCENT for labelled in labelled_positions)
        if has_room:
            labelled_positions.append(x)
            yield element("text", f"{value:g}", class_="tick time", x=format_percent(x), y="100%", dy=18)
    yield element("text", get_setting_name(curve.setting), class_="tick time", x="50%", y="100%", dy=36)


def _draw_points(
    curve: DelayCurve, measurements: Sequence[MeasuredDelay], scales: Scales, *, is_from_metrics: bool
) -> Iterator[Markup]:
    """Yield a point for the prediction at the recommended value, and a point for each measured delay.

    If several delays were measured with the same value of the setting, only the latest has a label. Every point also
    shows its text as a tooltip. If a measurement and the prediction are at the same value, the lower point has its
    label below it and the upper point above it, so that the labels do not overlap. At the same height, the prediction
    counts as the lower point. The prediction has no point if `_find_recommended_point` finds none.
    """
    in_order_of_time = sorted(measurements, key=lambda measured: measured.time)
    latest_by_value = {measured.value: measured for measured in in_order_of_time}
    predicted = _find_recommended_point(curve, latest_by_value)
    if predicted is not None:
        yield _draw_recommended_point(curve, predicted, latest_by_value.get(predicted.value), scales)

    at_least = "at least " if is_from_metrics else ""
    for measured in measurements:
        label = f"measured: {at_least}{_format_seconds(measured.seconds)}"
        is_latest = latest_by_value[measured.value] is measured
        is_below_prediction = (
            predicted is not None and predicted.value == measured.value and measured.seconds < predicted.seconds
        )
        yield draw_point(
            scales.x(measured.value),
            scales.y(measured.seconds),
            style="late" if measured.is_late else "timely",
            label=label if is_latest else "",
            tooltip=f"{label} at {format_time(measured.time)}; {format_values(measured.settings)}",
            is_label_below=is_below_prediction,
        )


def _find_recommended_point(curve: DelayCurve, latest_by_value: Mapping[float, MeasuredDelay]) -> CurvePoint | None:
    """Return the predicted point at the recommended value of the setting, which the picture marks.

    Return None if the operator already runs with that value and a delay was measured with it: the measurement then
    takes the place of the prediction. Also return None if the curve has no point at that value, or the value is not
    positive.
    """
    is_applied_and_measured = curve.recommended == curve.current and curve.current in latest_by_value
    if is_applied_and_measured or curve.recommended <= 0.0:
        return None
    return next((point for point in curve.points if point.value == curve.recommended), None)


def _draw_recommended_point(
    curve: DelayCurve, point: CurvePoint, measured: MeasuredDelay | None, scales: Scales
) -> Markup:
    """Draw the point "recommended: 2.4 s", which says "predicted" if the operator already runs with that value.

    ``measured`` is the latest measurement at the same value. The label stands below the point, unless that measurement
    lies below the point. For an unproven point, the label gives its range.
    """
    word = "predicted" if curve.recommended == curve.current else "recommended"
    delay = format_range(point.low_seconds, point.high_seconds) if point.is_unproven else _format_seconds(point.seconds)
    label = f"{word}: {delay}"
    return draw_point(
        scales.x(point.value),
        scales.y(point.seconds),
        style="chosen",
        label=label,
        tooltip=label,
        is_label_below=measured is None or measured.seconds >= point.seconds,
    )


def draw_point(
    x_percent: float, y_percent: float, *, style: str, label: str, tooltip: str, is_label_below: bool
) -> Markup:
    """Draw a circle with its label. The label extends towards the middle of the picture, so that it is not cut off."""
    x = format_percent(x_percent)
    y = format_percent(y_percent)
    anchor = "start" if x_percent < _MIDDLE_PERCENT else "end"
    text = element("text", label, x=x, y=y, dy=22 if is_label_below else -12, text_anchor=anchor)
    return element("g", element("title", tooltip), element("circle", cx=x, cy=y, r=6), text, class_=f"point {style}")


def _describe_for_screen_readers(curve: DelayCurve) -> str:
    """Return the curve as text: "Predicted operator delay by concurrency: 24 s with 1, 2.4 s with 10"."""
    points = (
        f"{_format_seconds(point.seconds)} with {format_setting(curve.setting, point.value)}" for point in curve.points
    )
    return f"Predicted operator delay by {get_setting_name(curve.setting)}: {', '.join(points)}."


def _format_seconds(seconds: float) -> str:
    return format_value(seconds, Unit.SECONDS)


def format_percent(value: float) -> str:
    """Format a position for an attribute of an SVG element."""
    return f"{number(value)}%"
