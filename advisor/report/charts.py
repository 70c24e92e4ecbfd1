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
from advisor.model.signal import Unit
from advisor.report.rendering.markup import Markup, blocks, element, number, printable
from advisor.report.report_wording import BudgetShare, format_utc

_MINUTE, _HOUR, _DAY = 60.0, 3600.0, 86400.0
_TIME_STEPS = (
    *(1.0, 2.0, 5.0, 10.0, 15.0, 30.0),
    *(minutes * _MINUTE for minutes in (1.0, 2.0, 5.0, 10.0, 15.0, 30.0)),
    *(hours * _HOUR for hours in (1.0, 2.0, 3.0, 6.0, 12.0)),
)
_NUMBER_STEPS = (1.0, 2.0, 5.0, 10.0)
_MAX_VALUE_STEPS = 4
_MAX_TIME_STEPS = 5
"""Maximum number of steps on an axis."""
_ROUNDING = 1e-6
"""Rounding error of a Unix time, in seconds."""
_TINY = 1e-9
"""Values below this count as zero: a nanosecond, or a rounding error."""


@dataclass(frozen=True, slots=True)
class Scale:
    """A linear scale from values to coordinates."""

    low: float
    high: float
    start: float
    end: float

    def __call__(self, value: float) -> float:
        """Return the coordinate of a value."""
        return self.start + (value - self.low) / (self.high - self.low) * (self.end - self.start)


def value_ticks(highest: float, unit: str) -> list[tuple[float, str]]:
    """Return round tick values with labels, from zero to at least ``highest``; to one if that is zero."""
    if unit == Unit.RATIO:
        return _ratio_ticks(highest)
    seconds = unit == Unit.SECONDS
    reach = highest if highest > _TINY else 1.0
    # Counts have whole steps; a rate of one error in ten seconds must not look like none.
    factor = 1e3 if unit == Unit.PER_SECOND else 1.0
    step = _value_step(reach * factor, seconds=seconds) / factor
    last = math.ceil(reach / step - _TINY)
    size, name = _label_unit(step, last * step) if seconds else (1.0, "")
    return [(index * step, f"{index * step / size:,g}{name if index else ''}") for index in range(last + 1)]


def _ratio_ticks(highest: float) -> list[tuple[float, str]]:
    """Return ticks in whole percents, from zero to a round value; to 100 % if ``highest`` is zero."""
    percents = 100.0 * highest if highest > _TINY else 100.0
    step = _value_step(percents, seconds=False)
    last = math.ceil(percents / step - _TINY)
    return [(index * step / 100.0, f"{index * step:g}%" if index else "0") for index in range(last + 1)]


def _value_step(highest: float, *, seconds: bool) -> float:
    """Return the smallest round step that gives few enough ticks."""
    least = highest / _MAX_VALUE_STEPS
    if seconds and least > _TIME_STEPS[3]:
        return next((step for step in _TIME_STEPS if step >= least), _days(least))
    power = 10.0 ** math.floor(math.log10(least))
    step = power * next(step for step in _NUMBER_STEPS if step * power >= least * (1.0 - _TINY))
    return step if seconds else max(1.0, step)


def _days(least: float) -> float:
    return math.ceil(least / _DAY) * _DAY


def _label_unit(step: float, last: float) -> tuple[float, str]:
    """Return size and name of the unit for all labels of an axis of seconds."""
    if step >= _MINUTE:
        return (_HOUR, " h") if step >= _HOUR else (_MINUTE, " min")
    if last >= 1.0:
        return 1.0, " s"
    return (1e-3, " ms") if last >= 1e-3 else (1e-6, " us")


def time_ticks(start: float, end: float) -> list[tuple[float, str]]:
    """Return round UTC times from ``start`` to ``end``, with labels as precise as their step."""
    least = (end - start) / _MAX_TIME_STEPS
    step = next((step for step in _TIME_STEPS if step >= least), _days(least))
    form = "%H:%M:%S" if step < _MINUTE else "%H:%M" if step < _DAY else "%d %b"
    # The tolerance is absolute: with a step of months, even a small fraction of it would show past the end.
    first, last = math.ceil((start - _ROUNDING) / step), math.floor((end + _ROUNDING) / step)
    return [(index * step, format_utc(index * step, form)) for index in range(first, last + 1)]


_WIDTH, _HEIGHT = 460.0, 196.0
_LEFT, _RIGHT, _TOP, _BOTTOM = 56.0, 450.0, 22.0, 172.0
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


@dataclass(frozen=True, slots=True)
class Chart:
    """Curves over the same intervals, with the episodes behind them."""

    title: str
    unit: str
    bounds: Sequence[float]
    lines: Sequence[Line]
    episodes: Sequence[EpisodeReport]


def draw_figure(chart: Chart, name: str, *, fewest_named: int = 2) -> Markup:
    """Draw a chart with its title, and a legend if it has ``fewest_named`` curves."""
    legend = [element("span", draw_swatch(line.style), line.name, class_="legend") for line in chart.lines]
    caption = element("figcaption", element("strong", chart.title), *(legend if len(legend) >= fewest_named else ()))
    return element("figure", blocks([caption, draw_chart(chart, name)]))


def draw_chart(chart: Chart, name: str) -> Markup:
    """Draw a chart; ``name`` is an id that is unique on the page."""
    begin, end = chart.bounds[0], chart.bounds[-1]
    known = [value for line in chart.lines for value in line.values if value is not None]
    ticks = value_ticks(max(known, default=0.0), chart.unit)
    across = Scale(begin, end, _LEFT, _RIGHT)
    up = Scale(0.0, ticks[-1][0], _BOTTOM, _TOP + _HEADROOM)
    return element(
        "svg",
        blocks(
            [
                element("title", chart.title, id=f"{name}-title"),
                element("desc", _describe(chart), id=f"{name}-desc"),
                *_bands(chart.episodes, across),
                *_value_axis(ticks, up),
                *_time_axis(begin, end, across),
                *(path for line in chart.lines for path in _curve(line, chart.bounds, across, up)),
            ]
        ),
        class_="chart",
        viewBox=f"0 0 {_WIDTH:g} {_HEIGHT:g}",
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
    episodes = [
        {
            "from": episode.episode.window.start,
            "to": episode.episode.window.end,
            "kind": episode.episode.kind.value,
            "verdict": episode.is_verdict,
        }
        for episode in _sort_episodes(chart.episodes)
    ]
    data = {
        "title": printable(chart.title),
        "unit": chart.unit,
        "times": [chart.bounds[0], *steps],
        "ticks": ticks,
        "lines": lines,
        "episodes": episodes,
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


def _bands(episodes: Sequence[EpisodeReport], across: Scale) -> Iterator[Markup]:
    """Draw the episodes as stripes, with a label where there is room."""
    taken: list[tuple[float, float]] = []
    labels = []
    for episode in _sort_episodes(episodes):
        window = episode.episode.window
        left, right = (min(max(across(time), _LEFT), _RIGHT) for time in (window.start, window.end))
        style = f"band {episode.episode.kind.value}{' verdict' if episode.is_verdict else ''}"
        yield element("rect", class_=style, x=left, y=_TOP, width=right - left, height=_BOTTOM - _TOP)
        if episode.is_verdict:
            yield element("rect", class_="verdict-mark", x=left, y=_TOP - 3.0, width=right - left, height=3.0)
        text = "finding" if episode.is_verdict else episode.episode.kind.value
        need = len(text) * _LETTER_WIDTH + _LABEL_ROOM
        middle = min(max((left + right) / 2.0, _LEFT + need / 2.0), _RIGHT - need / 2.0)
        span = (middle - need / 2.0, middle + need / 2.0)
        fits = episode.is_verdict or right - left >= need
        if fits and all(span[1] <= start or end <= span[0] for start, end in taken):
            taken.append(span)
            style = "band-label verdict-label" if episode.is_verdict else "band-label"
            labels.append(element("text", text, class_=style, x=middle, y=_TOP - 8.0))
    yield from labels


def _sort_episodes(episodes: Sequence[EpisodeReport]) -> list[EpisodeReport]:
    """Sort the episodes for drawing; the verdict's gets its label first."""
    return sorted(episodes, key=lambda episode: not episode.is_verdict)


def _value_axis(ticks: Sequence[tuple[float, str]], up: Scale) -> Iterator[Markup]:
    for value, label in ticks:
        style = "grid" if value else "axis"
        yield element("line", class_=style, x1=_LEFT, x2=_RIGHT, y1=up(value), y2=up(value))
        yield element("text", label, class_="tick value", x=_LEFT - 6.0, y=up(value) + 4.0)


def _time_axis(begin: float, end: float, across: Scale) -> Iterator[Markup]:
    for time, label in time_ticks(begin, end):
        at = across(time)
        yield element("line", class_="axis", x1=at, x2=at, y1=_BOTTOM, y2=_BOTTOM + 4.0)
        middle = min(at, _WIDTH - _HALF_TIME_LABEL)
        yield element("text", label, class_="tick time", x=middle, y=_BOTTOM + 18.0)


def _curve(line: Line, bounds: Sequence[float], across: Scale, up: Scale) -> Iterator[Markup]:
    """Draw a curve as steps: each value holds for its interval, unknown ones are gaps."""
    parts = list(_stairs(line.values, bounds, across, up))
    if line.filled:
        floor = number(_BOTTOM)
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
