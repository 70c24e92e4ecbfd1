"""SVG charts of what-if results: heat maps and curves.

The SVG has CSS classes instead of colours, so the page's style sheet can adapt it to dark mode and print.
"""

import math
import textwrap
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from advisor.analysis.whatif.wording import format_qps
from advisor.model.formatting import format_setting, format_value, format_workers
from advisor.model.results.whatif import Interval, SettingsCell, WhatIf
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit
from advisor.report.chart_axes import Scale, value_ticks
from advisor.report.rendering.markup import Markup, blocks, element, number

LEVELS = 6
"""Number of shades; their thresholds are spaced logarithmically."""

_QUANTITY = "queue_wait_seconds_mean"
_MAX_MAPS = 6
_MAX_COLUMNS = 9
"""Heat maps with more columns take the full page width."""
_LEFT, _TOP = 92.0, 22.0
_WIDTH, _HEIGHT = 78.0, 44.0
_LINE_LENGTH, _LINE_HEIGHT = 13, 11.0
_FOOT = 6.0
_MIN_SECONDS = 0.001
"""Shorter queue waits get the lightest shade."""

_Slice = tuple[str, float | None]
WorkersAndQps = tuple[int, float]
CellLink = Callable[[SettingsCell], str]


class _HeatMap(NamedTuple):
    """A result to draw, with the candidate to mark."""

    result: WhatIf
    candidate: WorkersAndQps | None
    link: CellLink | None

    def is_chosen(self, cell: SettingsCell) -> bool:
        """Whether a cell has the settings to choose."""
        return self.result.smallest is not None and cell is self.result.cells[self.result.smallest]

    def is_candidate(self, cell: SettingsCell) -> bool:
        """Whether a cell has the candidate settings."""
        return (cell.concurrency, cell.qps) == self.candidate


def draw_heat_maps(
    result: WhatIf, candidate: WorkersAndQps | None = None, link: CellLink | None = None
) -> Iterator[Markup]:
    """Draw a heat map for each simulated burst and CPU limit, with the candidate's cell marked.

    With `link` each cell leads to the URL that it returns.
    """
    slices = _slices(result)
    waits = [wait for cells in slices.values() for cell in cells if (wait := _wait(cell)) is not None]
    if not waits:
        return
    scale = (max(_MIN_SECONDS, min(waits)), max(_MIN_SECONDS, *waits))
    for index, (key, cells) in enumerate(list(slices.items())[:_MAX_MAPS]):
        burst, limit = key
        cores = "" if limit is None else format_setting(SettingName.CPU, limit)
        parts = ("Mean queue wait by workers and QPS", burst, cores)
        caption = element("figcaption", element("strong", ", ".join(part for part in parts if part)))
        yield element(
            "figure", blocks([caption, _draw(_HeatMap(result, candidate, link), cells, scale, f"heat-{index}")])
        )


def _slices(result: WhatIf) -> dict[_Slice, list[SettingsCell]]:
    """Group cells by burst and CPU limit, unless burst depends on QPS alone."""
    pairs = {(cell.qps, cell.burst) for cell in result.cells if cell.qps >= 0 and not cell.is_now}
    follows = len(pairs) == len({qps for qps, _ in pairs})
    slices: dict[_Slice, list[SettingsCell]] = {}
    bursts = [""] if follows else [f"burst {burst}" for burst in sorted({burst for _, burst in pairs})]
    for limit in dict.fromkeys(cell.cpu_limit_cores for cell in result.cells):
        for burst in bursts:
            cells = [
                cell
                for cell in result.cells
                if cell.cpu_limit_cores == limit and (follows or cell.qps < 0 or f"burst {cell.burst}" == burst)
            ]
            if cells:
                slices[burst, limit] = cells
    return slices


def _draw(heat_map: _HeatMap, cells: Sequence[SettingsCell], scale: tuple[float, float], name: str) -> Markup:
    workers = sorted({cell.concurrency for cell in cells})
    qps_values = sorted({cell.qps for cell in cells}, key=lambda qps: math.inf if qps < 0 else qps)
    by_settings = {(cell.concurrency, cell.qps): cell for cell in cells}
    width, height = _LEFT + len(qps_values) * _WIDTH + 2.0, _TOP + len(workers) * _HEIGHT + _FOOT
    drawn = (
        part
        for row, count in enumerate(workers)
        for column, qps in enumerate(qps_values)
        if (cell := by_settings.get((count, qps))) is not None
        for part in _link_cell(
            heat_map, cell, _cell(heat_map, cell, scale, _LEFT + column * _WIDTH, _TOP + row * _HEIGHT)
        )
    )
    text = ("Mean queue wait by workers and QPS", _describe_heat_map(heat_map, cells))
    style = f"chart heat columns-{min(len(qps_values), _MAX_COLUMNS)}"
    role = "img" if heat_map.link is None else "group"
    return _picture(name, text, [*_heads(workers, qps_values), *drawn], style, (width, height), role)


def _link_cell(heat_map: _HeatMap, cell: SettingsCell, parts: Iterator[Markup]) -> Iterator[Markup]:
    """Yield the parts of a cell, within a link if cells have one."""
    if heat_map.link is None:
        yield from parts
        return
    # The accessible name begins with the visible text, so that voice control can select the link.
    visible = f"{_format_wait(cell)} {_format_marks(heat_map, cell)}".strip()
    label = f"{visible}: {format_workers(cell.concurrency)}, {format_qps(cell.qps)}"
    yield element("a", blocks(parts), href=heat_map.link(cell), aria_label=label)


def _picture(
    name: str, text: tuple[str, str], parts: Sequence[Markup], style: str, size: tuple[float, float], role: str = "img"
) -> Markup:
    """Return an SVG with its title and its description for screen readers."""
    title, description = text
    return element(
        "svg",
        blocks([element("title", title, id=f"{name}-title"), element("desc", description, id=f"{name}-desc"), *parts]),
        class_=style,
        viewBox=f"0 0 {size[0]:g} {size[1]:g}",
        role=role,
        aria_labelledby=f"{name}-title {name}-desc",
    )


def _heads(workers: Sequence[int], qps_values: Sequence[float]) -> Iterator[Markup]:
    for column, qps in enumerate(qps_values):
        yield element("text", format_qps(qps), class_="tick time", x=_LEFT + (column + 0.5) * _WIDTH, y=_TOP - 8.0)
    for row, count in enumerate(workers):
        yield element(
            "text", format_workers(count), class_="tick value", x=_LEFT - 6.0, y=_TOP + (row + 0.5) * _HEIGHT + 4.0
        )


def _cell(
    heat_map: _HeatMap, cell: SettingsCell, scale: tuple[float, float], left: float, top: float
) -> Iterator[Markup]:
    wait = _wait(cell)
    lines = textwrap.wrap(_format_marks(heat_map, cell), _LINE_LENGTH)
    style = " ".join(
        [
            "heat-cell",
            *([] if wait is None else [f"level-{_level(wait, scale)}"]),
            *(["heat-now"] if cell.is_now else []),
            *(["heat-asked"] if heat_map.is_candidate(cell) else []),
            *(["heat-chosen"] if heat_map.is_chosen(cell) else []),
            *(["heat-guess"] if cell.is_beyond else []),
        ]
    )
    yield element("rect", class_=style, x=left + 2.0, y=top + 2.0, width=_WIDTH - 4.0, height=_HEIGHT - 4.0)
    centre, baseline = left + _WIDTH / 2.0, top + (_HEIGHT - _LINE_HEIGHT * len(lines)) / 2.0 + 4.0
    yield element("text", _format_wait(cell), class_="heat-value", x=centre, y=baseline)
    for row, line in enumerate(lines, start=1):
        yield element("text", line, class_="heat-word", x=centre, y=baseline + _LINE_HEIGHT * row)


def _format_wait(cell: SettingsCell) -> str:
    wait = _wait(cell)
    return "-" if wait is None else format_value(wait, Unit.SECONDS)


def _format_marks(heat_map: _HeatMap, cell: SettingsCell) -> str:
    parts = (
        ("now", cell.is_now),
        ("new", heat_map.is_candidate(cell)),
        ("enough", heat_map.is_chosen(cell)),
        ("guess", cell.is_beyond),
        ("unfinished", not cell.is_complete),
    )
    return ", ".join(word for word, holds in parts if holds)


def _wait(cell: SettingsCell) -> float | None:
    estimate = cell.estimate(_QUANTITY)
    return None if estimate is None else estimate.value


def _level(wait: float, scale: tuple[float, float]) -> int:
    low, high = scale
    if high <= low:
        return 0
    share = math.log(max(wait, low) / low) / math.log(high / low)
    return min(LEVELS - 1, int(share * LEVELS))


def _describe_heat_map(heat_map: _HeatMap, cells: Sequence[SettingsCell]) -> str:
    """Describe the heat map in words for screen readers."""
    parts = []
    for cell in cells:
        wait = _wait(cell)
        words = _format_marks(heat_map, cell)
        value = "not known" if wait is None else format_value(wait, Unit.SECONDS)
        parts.append(
            f"{format_workers(cell.concurrency)}, {format_qps(cell.qps)}: {value}{f' ({words})' if words else ''}."
        )
    return " ".join(parts)


_CURVE_WIDTH, _CURVE_HEIGHT = 460.0, 196.0
_CURVE_LEFT, _RIGHT, _CURVE_TOP, _BOTTOM = 56.0, 446.0, 14.0, 164.0
_HALF_BOUND = 3.0
_CURVE_OFFSET = 5.0
"""Horizontal distance that keeps the intervals of two curves from overlapping."""
_DOT = 3.0


@dataclass(frozen=True, slots=True)
class Curve:
    """One value per position, None where unknown; `style` is a CSS class."""

    name: str
    style: str
    values: Sequence[Interval | None]


@dataclass(frozen=True, slots=True)
class Curves:
    """Curves over the same evenly spaced positions."""

    title: str
    unit: str
    axis: str
    places: Sequence[str]
    curves: Sequence[Curve]


def draw_curves(one: Curves, name: str) -> Markup:
    """Draw curves as one SVG; `name` must be a unique element ID."""
    known = [value for curve in one.curves for value in curve.values if value is not None]
    highest = max((value.value if value.high is None else value.high for value in known), default=0.0)
    ticks = value_ticks(highest, one.unit)
    up = Scale(0.0, ticks[-1][0], _BOTTOM, _CURVE_TOP)
    across = Scale(-0.5, len(one.places) - 0.5, _CURVE_LEFT, _RIGHT)
    middle = (len(one.curves) - 1) / 2.0
    drawn = [
        part
        for index, curve in enumerate(one.curves)
        for part in _curve(curve, up, across, (index - middle) * _CURVE_OFFSET)
    ]
    text = (f"{one.title} by {one.axis}", _describe_curves(one))
    return _picture(name, text, [*_axes(one, ticks, up, across), *drawn], "chart", (_CURVE_WIDTH, _CURVE_HEIGHT))


def _describe_curves(curves: Curves) -> str:
    """Describe the curves in words for screen readers."""
    parts = []
    for curve in curves.curves:
        values = (
            f"{place}: {format_value(value.value, curves.unit)}"
            for place, value in zip(curves.places, curve.values, strict=True)
            if value is not None
        )
        parts.append(f"{curve.name}, by {curves.axis}, {', '.join(values)}.")
    return " ".join(parts)


def _axes(curves: Curves, ticks: Sequence[tuple[float, str]], up: Scale, across: Scale) -> Iterator[Markup]:
    for value, label in ticks:
        yield element("line", class_="grid" if value else "axis", x1=_CURVE_LEFT, x2=_RIGHT, y1=up(value), y2=up(value))
        yield element("text", label, class_="tick value", x=_CURVE_LEFT - 6.0, y=up(value) + 4.0)
    for place, label in enumerate(curves.places):
        yield element("text", label, class_="tick time", x=across(place), y=_BOTTOM + 15.0)
    yield element("text", curves.axis, class_="tick time", x=(_CURVE_LEFT + _RIGHT) / 2.0, y=_BOTTOM + 29.0)


def _curve(curve: Curve, up: Scale, across: Scale, offset: float) -> Iterator[Markup]:
    path, is_open = "", False
    for place, value in enumerate(curve.values):
        if value is None:
            is_open = False
            continue
        x, y = across(place) + offset, up(value.value)
        path += f"{'L' if is_open else 'M'}{number(x)} {number(y)}"
        is_open = True
        yield element("circle", class_=f"dot {curve.style}", cx=x, cy=y, r=_DOT)
        if value.low is None or value.high is None or value.low == value.high:
            continue
        low, high = up(value.low), up(value.high)
        yield element("line", class_=f"reach {curve.style}", x1=x, x2=x, y1=low, y2=high)
        for end in (low, high):
            yield element("line", class_=f"reach {curve.style}", x1=x - _HALF_BOUND, x2=x + _HALF_BOUND, y1=end, y2=end)
    yield element("path", class_=f"line {curve.style}", d=path)
