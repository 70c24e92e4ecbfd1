"""The charts of a report's timeline."""

from collections.abc import Iterable
from datetime import datetime
from itertools import pairwise, starmap
from statistics import median

from msgspec.structs import replace

from advisor.diagnosis.engine import is_cause, rule_for
from advisor.model.formatting import format_value
from advisor.model.report import EpisodeReport, Report, Timeline
from advisor.model.signal import Unit, Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.report.charts import Chart, Line, draw_figure
from advisor.report.rendering.markup import Markup, blocks, element

_TITLES = {
    "queue_wait_seconds_mean": "Wait for a reconcile",
    "depth_peak": "Objects in the queue",
    "errors_per_second": "Failed reconciles per second",
    "reconciles_per_second": "Reconciles per second",
    "api_seconds_mean": "API server latency",
    "limiter_wait_seconds_mean": "Wait of an API request in the rate limiter",
}
"""Titles of the quantities that `Rule.charted` may name."""
_MIN_USUAL_INTERVALS = 3
_MAX_CONTROLLERS = 3
_MIN_SHARE_OF_BUSIEST = 0.05
"""A controller with less than this part of the busiest one's work has no charts."""
_CONTROLLER_CHARTS = (
    ("Objects waiting", (("depth_peak", "objects waiting", "first", True),)),
    (
        "Reconcile workers",
        (("busy_workers_mean", "busy", "first", True), ("max_concurrent_reconciles", "configured", "second", False)),
    ),
    (
        "Queue wait",
        (
            ("queue_wait_seconds_mean", "mean", "first", False),
            ("oldest_wait_seconds_peak", "longest", "second", False),
        ),
    ),
)
"""Title, then quantity, name, style and filling of each line."""
_DELAY_LINES = (
    ("delay_seconds_peak", "longest", "pale"),
    ("delay_seconds_median", "median", "first"),
    ("delay_seconds_high", "from metrics: at most", "pale"),
    ("delay_seconds_low", "at least", "first"),
)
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
    for controller, title, lines in (*wanted, ("", "Time of an API request, mean", client)):
        drawn = [
            (series.unit, Line(name, style, series.values, filled=filled))
            for quantity, name, style, filled in lines
            if (series := timeline.find(quantity, controller)) is not None
        ]
        if drawn:
            charts.append(
                Chart(title, drawn[0][0], timeline.bounds, [line for _, line in drawn], _mark_periods(report))
            )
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


def make_delay_charts(report: Report) -> list[Chart]:
    """Return the chart of the operator delay with its objective; none if no delay is known."""
    timeline = report.delay_timeline
    if timeline is None or report.delay is None:
        return []
    lines = [
        Line(name, style, series.values, filled=style == "pale")
        for quantity, name, style in _DELAY_LINES
        if (series := timeline.find(quantity)) is not None and any(value is not None for value in series.values)
    ]
    limit = Line("objective", "limit", [report.delay.objective.delay_seconds] * (len(timeline.bounds) - 1))
    chart = Chart("Operator delay", Unit.SECONDS, timeline.bounds, [*lines, limit], _mark_periods(report))
    return [chart] if lines else []


def make_finding_charts(report: Report) -> list[Chart]:
    """Return the charts that show the first finding, each with its usual value: the median of the other times."""
    timeline, first = report.timeline, report.findings[0]
    if timeline is None:
        return []
    during, charts = _get_finding_window(report), []
    for quantity in rule_for(first.code).charted:
        matching = (series for series in timeline.series if series.quantity == quantity)
        series = max(matching, key=lambda series: sum(filter(None, series.values)), default=None)
        if series is None:
            continue
        lines = [Line("observed", "first", series.values, filled=True)]
        intervals = zip(series.values, starmap(Window, pairwise(timeline.bounds)), strict=True)
        others = [value for value, interval in intervals if value is not None and not _is_within(interval, during)]
        if len(others) >= _MIN_USUAL_INTERVALS:
            usual = median(others)
            lines.append(Line(f"usual: {format_value(usual, series.unit)}", "usual", [usual] * len(series.values)))
        title = f"{_TITLES[quantity]}{series.controller and ': '}{series.controller}"
        charts.append(Chart(title, series.unit, timeline.bounds, lines, _mark_periods(report)))
    return charts


def _is_within(part: Window, whole: Window) -> bool:
    """Whether the middle of one window lies within another."""
    return whole.start < (part.start + part.end) / 2.0 < whole.end


def _get_finding_window(report: Report) -> Window:
    """Return the time of the first finding."""
    state, whole = report.state, report.source.window
    if state is None:
        return next((period.episode.window for period in report.episodes if period.is_verdict), whole)
    return Window(datetime.fromisoformat(state.since).timestamp(), report.findings[0].until or whole.end)


def _mark_periods(report: Report) -> list[EpisodeReport]:
    """Return the periods; if the first finding is a cause, its window is marked instead of the measured period."""
    periods = [replace(period, is_verdict=False) for period in report.episodes]
    if not is_cause(report.findings[0]):
        return periods
    during = _get_finding_window(report)
    periods = [period for period in periods if not _is_within(period.episode.window, during)]
    marked = Episode(EpisodeKind.LOAD, during, "")
    return [*periods, EpisodeReport(episode=marked, findings=(), lost_seconds=0.0, is_verdict=True)]


def draw_charts(charts: Iterable[Chart], prefix: str, *, fewest_named: int = 2) -> Markup:
    """Draw charts in a grid; "" if there are none. ``prefix`` makes their IDs unique on a page."""
    figures = blocks(
        draw_figure(chart, f"{prefix}-{index}", fewest_named=fewest_named) for index, chart in enumerate(charts)
    )
    return figures and element("div", figures, class_="charts")
