"""Charts as SVG: curves over time with episodes, and bars.

The SVG has CSS classes instead of colours, so the page's style sheet can adapt it to dark mode and print.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

import msgspec

from advisor.model.formatting import format_value
from advisor.model.report import EpisodeReport
from advisor.report.chart_axes import LogScale, Scale, log_ticks, time_ticks, value_ticks
from advisor.report.rendering.markup import Markup, blocks, element, number, printable
from advisor.report.report_wording import BudgetShare, format_utc

_LEFT, _TOP, _RIGHT_MARGIN, _BOTTOM_MARGIN = 56.0, 22.0, 10.0, 24.0
_MIN_MARK_WIDTH = 2.0
"""An incident of seconds stays visible among days."""
_HEADROOM = 8.0
"""Space above the highest value, so that a curve at its limit is visible."""
_LETTER_WIDTH = 7.0
"""Width of a letter of an episode's label, rounded up."""
_LABEL_ROOM = 8.0
_HALF_TIME_LABEL = 30.0


@dataclass(frozen=True, slots=True)
class Line:
    """One curve: a value for each interval, None if unknown; ``style`` is a class of the style sheet."""

    name: str
    style: str
    values: Sequence[float | None]
    filled: bool = False


class Mark(NamedTuple):
    """A marked time behind the curves, in Unix seconds; ``style`` is a class of the style sheet."""

    start: float
    end: float
    style: str
    label: str
    href: str = ""
    needs_room: bool = False  # it has its label only if it is as wide


@dataclass(frozen=True, slots=True)
class Chart:
    """Curves over the same intervals, with episodes and marks behind them; the first marks get their labels first."""

    title: str
    unit: str
    bounds: Sequence[float]
    lines: Sequence[Line]
    episodes: Sequence[EpisodeReport] = ()
    marks: Sequence[Mark] = ()
    is_logarithmic: bool = False  # only for seconds
    width: float = 460.0
    height: float = 196.0


def draw_figure(chart: Chart, name: str, *, fewest_named: int = 2) -> Markup:
    """Draw a chart with its title, and a legend if it has ``fewest_named`` curves."""
    legend = [element("span", draw_swatch(line.style), line.name, class_="legend") for line in chart.lines]
    caption = element("figcaption", element("strong", chart.title), *(legend if len(legend) >= fewest_named else ()))
    return element("figure", blocks([caption, draw_chart(chart, name)]))


def draw_chart(chart: Chart, name: str) -> Markup:
    """Draw a chart; ``name`` is an id that is unique on the page."""
    begin, end = chart.bounds[0], chart.bounds[-1]
    known = [value for line in chart.lines for value in line.values if value is not None]
    ticks = log_ticks([1.0, *known]) if chart.is_logarithmic else value_ticks(max(known, default=0.0), chart.unit)
    across, bottom = Scale(begin, end, _LEFT, chart.width - _RIGHT_MARGIN), chart.height - _BOTTOM_MARGIN
    up = (LogScale if chart.is_logarithmic else Scale)(ticks[0][0], ticks[-1][0], bottom, _TOP + _HEADROOM)
    return element(
        "svg",
        blocks(
            [
                element("title", chart.title, id=f"{name}-title"),
                element("desc", _describe(chart), id=f"{name}-desc"),
                *_bands(_list_marks(chart), across, bottom),
                *_value_axis(ticks, up, across.end),
                *_time_axis(across, bottom),
                *(path for line in chart.lines for path in _curve(line, chart.bounds, across, up)),
            ]
        ),
        class_="chart",
        viewBox=f"0 0 {chart.width:g} {chart.height:g}",
        role="img",
        aria_labelledby=f"{name}-title {name}-desc",
        data_chart=_make_chart_data(chart, ticks),
    )


def _make_chart_data(chart: Chart, ticks: Sequence[tuple[float, str]]) -> str:
    """Return the chart's data as JSON for the page's script; `html_document.page` leaves it out of files.

    The first time is in Unix seconds, the others are differences in seconds; values have five digits.
    """
    steps = [round(after - before, 3) for before, after in pairwise(chart.bounds)]
    lines = [
        {
            "name": printable(line.name),
            "style": line.style,
            "filled": line.filled,
            "values": [None if value is None else float(f"{value:.5g}") for value in line.values],
        }
        for line in chart.lines
    ]
    data = {
        "title": printable(chart.title),
        "unit": chart.unit,
        "times": [chart.bounds[0], *steps],
        "ticks": ticks,
        "lines": lines,
        "marks": [mark._replace(label=printable(mark.label))._asdict() for mark in _list_marks(chart)],
        "is_logarithmic": chart.is_logarithmic,
        "height": chart.height,
    }
    return msgspec.json.encode(data).decode()


def _describe(chart: Chart) -> str:
    """Describe the chart in words, for screen readers."""
    begin, end = chart.bounds[0], chart.bounds[-1]
    parts = [f"From {format_utc(begin)} to {format_utc(end)} UTC."]
    for line in chart.lines:
        known = [(value, index) for index, value in enumerate(line.values) if value is not None]
        highest = max(value for value, _ in known)
        first = next(index for value, index in known if value == highest)
        at = format_utc(chart.bounds[first + 1], "%H:%M:%S")
        last = format_value(known[-1][0], chart.unit)
        parts.append(f"{line.name}: highest {format_value(highest, chart.unit)} at {at}, last {last}.")
    return " ".join(parts)


def _list_marks(chart: Chart) -> list[Mark]:
    """Return the chart's marks and those of its episodes, of which the verdict's comes first."""
    marks = list(chart.marks)
    for episode in sorted(chart.episodes, key=lambda episode: not episode.is_verdict):
        window, kind = episode.episode.window, episode.episode.kind.value
        style, label = (f"{kind} verdict", "finding") if episode.is_verdict else (kind, kind)
        marks.append(Mark(window.start, window.end, style, label, needs_room=not episode.is_verdict))
    return marks


def _bands(marks: Sequence[Mark], across: Scale, bottom: float) -> Iterator[Markup]:
    """Draw the marks as stripes, with a label where there is room."""
    taken: list[tuple[float, float]] = []
    labels = []
    for mark in marks:
        left, right = (min(max(across(time), _LEFT), across.end) for time in (mark.start, mark.end))
        width = max(right - left, 0.0 if mark.needs_room else _MIN_MARK_WIDTH)
        yield element("rect", class_=f"band {mark.style}", x=left, y=_TOP, width=width, height=bottom - _TOP)
        last_style = mark.style.rpartition(" ")[2]
        if last_style == "verdict":
            yield element("rect", class_="verdict-mark", x=left, y=_TOP - 3.0, width=width, height=3.0)
        if mark.style == "change":
            continue
        need = len(mark.label) * _LETTER_WIDTH + _LABEL_ROOM
        middle = min(max((left + right) / 2.0, _LEFT + need / 2.0), across.end - need / 2.0)
        span = (middle - need / 2.0, middle + need / 2.0)
        fits = not mark.needs_room or width >= need
        if fits and all(span[1] <= start or end <= span[0] for start, end in taken):
            taken.append(span)
            style = "band-label" if mark.needs_room else f"band-label {last_style}-label"
            labels.append(element("text", mark.label, class_=style, x=middle, y=_TOP - 8.0))
    yield from labels
    yield from _label_changes([mark for mark in marks if mark.style == "change"], across)


def _label_changes(changes: Sequence[Mark], across: Scale) -> Iterator[Markup]:
    """Put each label right beside its line, in a row of its own, where it crosses no other line or label."""
    lines = [across(change.start) for change in changes]
    taken = [(-math.inf, _LEFT), (across.end, math.inf), *zip(lines, lines, strict=True)]
    for change, line in zip(changes, lines, strict=True):
        need = len(change.label) * _LETTER_WIDTH + _LABEL_ROOM
        for side, span, x in (("after", (line, line + need), line + 6.0), ("before", (line - need, line), line - 4.0)):
            if all(span[1] <= start or end <= span[0] for start, end in taken):
                taken.append(span)
                yield element("text", change.label, class_=f"band-label change-label {side}", x=x, y=_TOP + 21.0)
                break


def _value_axis(ticks: Sequence[tuple[float, str]], up: Scale, right: float) -> Iterator[Markup]:
    for value, label in ticks:
        style = "axis" if value == up.low else "grid"
        yield element("line", class_=style, x1=_LEFT, x2=right, y1=up(value), y2=up(value))
        yield element("text", label, class_="tick value", x=_LEFT - 6.0, y=up(value) + 4.0)


def _time_axis(across: Scale, bottom: float) -> Iterator[Markup]:
    for time, label in time_ticks(across.low, across.high):
        at = across(time)
        yield element("line", class_="axis", x1=at, x2=at, y1=bottom, y2=bottom + 4.0)
        middle = min(at, across.end + _RIGHT_MARGIN - _HALF_TIME_LABEL)
        yield element("text", label, class_="tick time", x=middle, y=bottom + 18.0)


def _curve(line: Line, bounds: Sequence[float], across: Scale, up: Scale) -> Iterator[Markup]:
    """Draw a curve as steps: each value holds for its interval, unknown ones are gaps."""
    parts = list(_stairs(line.values, bounds, across, up))
    if line.filled:
        floor = number(up.start)
        area = "".join(f"M{points[0][0]} {floor}{_format_path(points, 'V')}V{floor}Z" for points in parts)
        yield element("path", class_=f"area {line.style}", d=area)
    yield element(
        "path", class_=f"line {line.style}", d="".join(f"M{points[0][0]} {_format_path(points)}" for points in parts)
    )


def _format_path(points: Sequence[tuple[str, str]], first: str = "") -> str:
    """Return an SVG path through the corners of steps, starting below the first."""
    (_, before), *rest = points
    path = f"{first}{before}"
    for x, y in rest:
        path += f"H{x}" if y == before else f"V{y}"
        before = y
    return path


def _stairs(
    values: Sequence[float | None], bounds: Sequence[float], across: Scale, up: Scale
) -> Iterator[list[tuple[str, str]]]:
    """Yield the corners of each unbroken part, without those on a straight line."""
    corners: list[tuple[str, str]] = []
    for value, (start, end) in zip(values, pairwise(bounds), strict=True):
        if value is None:
            if corners:
                yield corners
            corners = []
            continue
        y = number(up(value))
        if corners and corners[-1][1] == y:
            corners.pop()
        else:
            corners.append((number(across(start)), y))
        corners.append((number(across(end)), y))
    if corners:
        yield corners


def draw_swatch(style: str) -> Markup:
    """Draw a short piece of a curve for a legend."""
    line = element("line", class_=f"line {style}", x1=1, x2=23, y1=5, y2=5)
    return element("svg", line, class_="swatch", viewBox="0 0 24 10", aria_hidden="true")


def draw_shares(shares: Sequence[BudgetShare], description: str) -> Markup:
    """Draw shares of a whole as one bar; the rest stays empty."""
    at, parts = 0.0, []
    for share in shares:
        width = min(share.share * 100.0, 100.0 - at)
        parts.append(element("rect", class_=f"share {share.part}", x=at, y=0, width=width, height=10))
        at += width
    return element(
        "svg",
        element("title", description),
        element("rect", class_="share-open", x=0, y=0, width=100, height=10),
        *parts,
        class_="shares",
        viewBox="0 0 100 10",
        preserveAspectRatio="none",
        role="img",
    )


def draw_range(one: BudgetShare) -> Markup:
    """Draw one share as a bar, with its bounds as a line."""
    low, high = (one.share if bound is None else bound for bound in (one.low, one.high))
    ends = [
        element("line", class_="bound", x1=at * 100.0, x2=at * 100.0, y1=2, y2=8) for at in (low, high) if low < high
    ]
    return element(
        "svg",
        element("rect", class_="share-open", x=0, y=0, width=100, height=10),
        element("rect", class_=f"share {one.part}", x=0, y=0, width=one.share * 100.0, height=10),
        element("line", class_="bound", x1=low * 100.0, x2=high * 100.0, y1=5, y2=5) if low < high else None,
        *ends,
        class_="range",
        viewBox="0 0 100 10",
        preserveAspectRatio="none",
        aria_hidden="true",
    )


def draw_bar(share: float, style: str) -> Markup:
    """Draw a bar that fills a share of its cell."""
    bar = element("rect", class_=f"share {style}", x=0, y=0, width=share * 100.0, height=10)
    return element("svg", bar, class_="range", viewBox="0 0 100 10", preserveAspectRatio="none", aria_hidden="true")


_MIN_SCALE = 1e-12


class Interval(NamedTuple):
    """The predicted range of a value."""

    low: float
    high: float


def draw_before_after(before: float | None, after: float | None, predicted: Interval | None = None) -> Markup:
    """Draw two bars, before above after, with a bracket for the prediction; "" if a value is unknown."""
    if before is None or after is None:
        return Markup("")
    ends = (before, after, *(predicted or ()))
    scale = 100.0 / max(*ends, _MIN_SCALE)
    parts = [
        element("rect", class_="was", x=0, y=0, width=max(0.0, before) * scale, height=4.5),
        element("rect", class_="is", x=0, y=5.5, width=max(0.0, after) * scale, height=4.5),
    ]
    if predicted is not None:
        low, high = (max(0.0, end) * scale for end in predicted)
        parts.append(element("line", class_="between", x1=low, x2=high, y1=7.7, y2=7.7))
        parts += [element("line", class_="between", x1=at, x2=at, y1=5.7, y2=9.7) for at in (low, high)]
    return element("svg", *parts, class_="pair", viewBox="0 0 100 10", preserveAspectRatio="none", aria_hidden="true")
