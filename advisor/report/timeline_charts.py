"""The charts of a report's timeline."""

from advisor.model.report import Report, Timeline
from advisor.report.charts import Chart, Line, draw_figure
from advisor.report.markup import Markup, blocks, element

_MAX_CONTROLLERS = 3
_MIN_SHARE_OF_BUSIEST = 0.05
"""A controller with less than this part of the busiest one's work has no charts."""
_CONTROLLER_CHARTS = (
    ("Keys waiting", (("depth_peak", "keys waiting", "first", True),)),
    (
        "Workers",
        (("busy_workers_mean", "busy", "first", True), ("max_concurrent_reconciles", "configured", "second", False)),
    ),
    (
        "Queue wait",
        (
            ("queue_wait_seconds_mean", "mean", "first", False),
            ("oldest_wait_seconds_peak", "oldest waiting key", "second", False),
        ),
    ),
)
"""Title, then quantity, name, style and filling of each line."""
_CLIENT_LINES = (
    ("api_seconds_mean", "API server", "first", True),
    ("limiter_wait_seconds_mean", "client limiter", "second", False),
)
_CLIENT_LINE = (("request_seconds_mean", "API server and client limiter", "first", True),)


def make_charts(report: Report) -> list[Chart]:
    """Return the charts in order; none if the input has no samples over time."""
    timeline = report.timeline
    if timeline is None:
        return []
    wanted = [(name, f"{title}: {name}", lines) for name in _rank(timeline) for title, lines in _CONTROLLER_CHARTS]
    client = _CLIENT_LINE if timeline.find("api_seconds_mean") is None else _CLIENT_LINES
    charts = []
    for controller, title, lines in (*wanted, ("", "Time of a request, mean", client)):
        drawn = [
            (found.unit, Line(name, style, found.values, filled=filled))
            for quantity, name, style, filled in lines
            if (found := timeline.find(quantity, controller)) is not None
        ]
        if drawn:
            charts.append(Chart(title, drawn[0][0], timeline.bounds, [line for _, line in drawn], report.episodes))
    return charts


def _rank(timeline: Timeline) -> list[str]:
    """Return the controllers that worked most, the busiest first."""
    worked = {
        series.controller: sum(value or 0.0 for value in series.values)
        for series in timeline.series
        if series.quantity == "busy_workers_mean"
    }
    ranked = sorted(worked, key=lambda name: (-worked[name], name))[:_MAX_CONTROLLERS]
    return [name for name in ranked if worked[name] >= _MIN_SHARE_OF_BUSIEST * worked[ranked[0]]]


def draw_timeline(report: Report) -> Markup:
    """Draw all charts in a grid; "" if there are none."""
    figures = blocks(draw_figure(chart, f"chart-{index}") for index, chart in enumerate(make_charts(report)))
    return figures and element("div", figures, class_="charts")
