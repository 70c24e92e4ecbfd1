"""Draws the picture of a quiet day: the predicted operator delay for each size of a burst.

It has a line for the present settings, and one for the prepared settings if there are any. Each has a point at the
reference burst. The layout is that of `delay_curve`.
"""

import math
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from advisor.advice.loads.naming import format_values
from advisor.advice.readiness.burst import forecast_burst
from advisor.model.advice import HardLoad, LoadKind, Recommendation
from advisor.model.incident import LoadDelay
from advisor.model.readiness import Capability, Readiness
from advisor.model.setting_values import SettingValues
from advisor.report.chart_axes import LogScale, log_ticks
from advisor.report.charts import draw_swatch
from advisor.report.forecast_wording import format_forecast, make_burst_forecast
from advisor.report.rendering.markup import Markup, blocks, element
from advisor.report.summary.delay_curve import Scales, draw_delay_axis, draw_point, format_percent, trace
from advisor.report.summary.readiness_wording import format_delay

_LOAD_KINDS: Final = {
    "RayCluster": LoadKind.RAYCLUSTERS,
    "RayJob": LoadKind.RAYJOBS,
    "RayService": LoadKind.RAYSERVICES,
}
_STEPS: Final = 40
_ROOM_FACTOR: Final = 3
"""The horizontal axis reaches this factor beyond the largest burst that the page names."""


class _Line(NamedTuple):
    """The forecasts for one set of settings."""

    name: str
    label: str  # of its point
    style: str
    capability: Capability
    seconds_by_count: Mapping[int, float]


def draw_burst_curve(recommendation: Recommendation, readiness: Readiness, recent: Iterable[LoadDelay]) -> Markup:
    """Draw the predicted mean delays, the objective and the largest burst of the kept and ``recent`` loads."""
    costs, objective = readiness.costs, recommendation.objective
    seen_count = _count_largest_burst(recommendation.loads, recent, costs.kind)
    last_count = _ROOM_FACTOR * max(readiness.burst_count, readiness.present.burst_count, seen_count)
    counts = sorted({readiness.burst_count, *(round(last_count ** (step / _STEPS)) for step in range(_STEPS + 1))})

    def predict(name: str, style: str, capability: Capability, label: str) -> _Line:
        delays = {
            count: forecast_burst(costs, count, SettingValues(capability.settings), objective).seconds
            for count in counts
        }
        return _Line(name, label, style, capability, delays)

    lines = [predict("now", "second", readiness.present, format_delay(readiness.present.delay_seconds, costs))]
    if readiness.prepared is not None:
        label = format_forecast(make_burst_forecast(readiness, readiness.prepared))
        lines.append(predict("prepared", "first", readiness.prepared, label))
    allowed_seconds = objective.get_allowed_seconds(costs.pod_count)
    ticks = log_ticks([allowed_seconds, *(seconds for line in lines for seconds in line.seconds_by_count.values())])
    scales = Scales(x=LogScale(1.0, last_count, 0.0, 100.0), y=LogScale(ticks[0][0], ticks[-1][0], 100.0, 0.0))

    paths = (
        element("path", class_=f"line {line.style}", d=f"M{trace(line.seconds_by_count.items(), scales)}")
        for line in lines
    )
    objective_y = format_percent(scales.y(allowed_seconds))
    parts = [
        *draw_delay_axis(ticks, scales),
        *_draw_size_axis(costs.kind, last_count, scales),
        element("svg", *paths, viewBox="0 0 100 100", preserveAspectRatio="none", aria_hidden="true"),
        element("line", class_="line limit", x2="100%", y1=objective_y, y2=objective_y),
        element("text", "objective", x=4, y=objective_y, dy=-6),
        *_mark_largest_burst(seen_count, scales),
        *(_mark_reference_burst(line, readiness, scales) for line in lines),
    ]
    labels = "; ".join(f"{line.name}: {line.label}" for line in lines)
    spoken = f"Predicted operator delay of {readiness.burst_count:,} {costs.kind}s; {labels}."
    picture = element("svg", blocks(parts), class_="chart", role="img", aria_label=spoken)
    title = element("span", "Predicted mean operator delay; some objects wait longer", class_="legend")
    legend = element("figcaption", title, *map(_draw_legend, lines))
    return element("figure", legend, element("div", picture, class_="curve"))


def _count_largest_burst(kept: Iterable[HardLoad], recent: Iterable[LoadDelay], kind: str) -> int:
    """Return the most objects of a kind that arrived together, or 0. A burst that caused no queue is not kept."""
    counts = [load.object_count or 0 for load in kept if load.kind is _LOAD_KINDS.get(kind) and not load.is_stream]
    counts += [load.count for load in recent if load.kind == kind.lower() and not load.arrivals.is_stream]
    return max(counts, default=0)


def _draw_size_axis(kind: str, last_count: int, scales: Scales) -> Iterator[Markup]:
    for power in range(int(math.log10(last_count)) + 1):
        x = format_percent(scales.x(10**power))
        yield element("text", f"{10**power:,}", class_="tick time", x=x, y="100%", dy=18)
    yield element("text", f"{kind}s at the same time", class_="tick time", x="50%", y="100%", dy=36)


def _mark_largest_burst(count: int, scales: Scales) -> Iterator[Markup]:
    if count:
        x = format_percent(scales.x(count))
        yield element("line", class_="line limit", x1=x, x2=x, y2="100%")
        yield element("text", f"largest seen: {count:,}", x=x, dy=-6, text_anchor="middle")


def _mark_reference_burst(line: _Line, readiness: Readiness, scales: Scales) -> Markup:
    return draw_point(
        scales.x(readiness.burst_count),
        scales.y(line.seconds_by_count[readiness.burst_count]),
        style="chosen" if line.capability.meets_objective else "late",
        label=line.label,
        tooltip=format_values(line.capability.settings),
        is_label_below=line.capability is readiness.prepared,
    )


def _draw_legend(line: _Line) -> Markup:
    return element("span", draw_swatch(line.style), line.name, class_="legend")
