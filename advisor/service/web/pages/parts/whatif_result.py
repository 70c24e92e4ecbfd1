"""Result sections of the what-if page."""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from advisor.analysis.whatif.answer import read_answer
from advisor.analysis.whatif.charts import CellLink, Curve, Curves, draw_curves, draw_heat_maps
from advisor.analysis.whatif.wording import (
    INTERVAL_NOTE,
    describe_calibration,
    describe_load,
    describe_settings,
    describe_unfinished,
    format_interval,
    format_qps,
    is_of_other_load,
    make_parameter_rows,
)
from advisor.diagnosis.engine import rule_for
from advisor.model.advice import Direction
from advisor.model.finding import Severity
from advisor.model.formatting import (
    UNKNOWN,
    capitalise,
    describe_quantity,
    format_setting,
    format_value,
    mention_setting,
)
from advisor.model.readiness import Capability, Readiness
from advisor.model.report import Report
from advisor.model.results.whatif import Interval, SettingsCell, WhatIf
from advisor.model.setting_table import FLAG_SETTINGS, SETTINGS, SettingName
from advisor.model.signal import Unit
from advisor.report.charts import draw_swatch
from advisor.report.document_model import (
    Block,
    Bullets,
    Fold,
    Html,
    Line,
    Paragraph,
    Section,
    Span,
    Table,
)
from advisor.report.forecast_wording import format_forecast, make_burst_forecast, name_burst
from advisor.report.rendering.markup import Markup, blocks, element
from advisor.report.summary.readiness_wording import format_estimate, name_limit

_QUANTITIES: Final = (
    "queue_wait_seconds_mean",
    "ready_seconds_mean",
    "makespan_seconds",
    "limiter_wait_seconds_mean",
    "requests_per_second",
    "cpu_cores",
    "utilisation",
)
_CURVES: Final = (
    ("queue_wait_seconds_mean", Unit.SECONDS),
    ("ready_seconds_mean", Unit.SECONDS),
    ("requests_per_second", Unit.PER_SECOND),
    ("cpu_cores", Unit.CORES),
)
_MIN_CURVE_POINTS: Final = 2
_MIN_FACTOR: Final = 2
"""From this ratio on, a change is shown as a factor instead of a percentage."""
_SAME_RATIO: Final = 0.05
"""Smaller relative differences count as no change."""
_AXIS_NAMES: Final = {row.settings_field: mention_setting(name) for name, row in SETTINGS.items()}


def _get_cells(answer: WhatIf) -> tuple[SettingsCell, SettingsCell]:
    """Return the forecasts of the current and the candidate settings, which may be the same."""
    now = answer.now
    assert now is not None  # an answer is complete, unlike the combinations around it
    return now, next((cell for cell in answer.cells if not cell.is_now), now)


def summarise_result(answer: WhatIf) -> str:
    """Summarise the result in one sentence."""
    return read_answer(answer).summary


def result_sections(
    answer: WhatIf, around: WhatIf | None, report: Report | None, link: CellLink, selected: str
) -> Iterator[Section]:
    """Yield the sections of a result; `around` has the surrounding combinations.

    `link` returns the URL that selects a cell of the map, `selected` is the name of the selected one.
    """
    now, then = _get_cells(answer)
    if limitations := list(_list_limitations(answer, around, report)):
        yield Section("Limitations", [Bullets(limitations)], "guards")
    readiness = None if answer.advised is None else answer.advised.readiness
    if readiness is not None and then.capability is not None:
        yield Section("What the operator can take", [_compare_capabilities(readiness, then.capability)], "prediction")
    if is_of_other_load(answer):
        return  # its figures and charts would contradict the headline
    figures = Fold("Queue wait, time until ready and use of resources", list(_prediction(answer, now, then)))
    yield Section("Other figures", [figures], "prediction")
    if around is not None:
        yield from _render_alternatives(answer, around, link, selected)
    yield Section("Basis of the model", [Fold("The simulated load and its parameters", list(_basis(answer)))], "basis")


def name_cell(cell: SettingsCell) -> str:
    """Return the name of a cell in URLs."""
    return f"{cell.concurrency}-{format_qps(cell.qps)}".replace(" ", "")


def _compare_capabilities(readiness: Readiness, new: Capability) -> Table:
    before, after = (_describe_capability(readiness, capability) for capability in (readiness.present, new))
    rows = [(title, text, after[title]) for title, text in before.items()]
    return Table("Current and new settings", ("", "current settings", "new settings"), rows)


def _describe_capability(readiness: Readiness, capability: Capability) -> dict[str, str]:
    costs = readiness.costs
    delay = make_burst_forecast(readiness, capability)
    return {
        f"mean operator delay of {name_burst(readiness)}": format_forecast(delay),
        "the last of that burst are": "in time" if capability.meets_objective else "late",
        "a burst is first held up by": name_limit(capability),
        f"{costs.kind}s that can come at the same time": format_estimate(capability.burst_count, costs),
        f"{costs.kind}s that can come each minute": format_estimate(capability.per_minute, costs),
        f"running {costs.polled_kind}s that it can poll": format_estimate(capability.running_count, costs),
    }


def _prediction(answer: WhatIf, now: SettingsCell, then: SettingsCell) -> Iterator[Block]:
    """Compare the current settings with the candidate, or with another cell."""
    measured = {figure.quantity: format_value(figure.value, figure.unit) for figure in answer.measured}
    rows = []
    for quantity in _QUANTITIES:
        before, after = now.estimate(quantity), then.estimate(quantity)
        if before is None and after is None:
            continue
        cells: list[Line] = [
            describe_quantity(quantity),
            measured.get(quantity, UNKNOWN),
            *(_text(value) for value in (before, after)),
        ]
        rows.append([*cells, _change(before, after)])
    heads = ("", "measured", "model, current settings", "model, new settings", "change")
    yield Paragraph(("Current: ", describe_settings(now), ". New: ", Span(describe_settings(then), "strong"), "."))
    yield Table("Current and new settings", heads, rows, numbers=range(1, 5))
    yield Paragraph(INTERVAL_NOTE, is_note=True)
    if then.is_beyond or then.assumes_capacity:
        yield Paragraph("These figures are a best case: they assume that writes get no slower.", is_note=True)


def _text(interval: Interval | None) -> str:
    return UNKNOWN if interval is None else format_interval(interval)


def _change(before: Interval | None, after: Interval | None) -> str:
    if before is None or after is None:
        return UNKNOWN
    if abs(after.value - before.value) <= _SAME_RATIO * max(abs(before.value), abs(after.value)):
        return "same"
    if _includes(before, after.value) and _includes(after, before.value):
        return "within the noise"
    if before.value <= 0.0 or after.value <= 0.0:
        return "more" if after.value > before.value else "less"
    ratio = after.value / before.value
    return f"{ratio:.1f} times" if ratio >= _MIN_FACTOR else f"{ratio - 1.0:+.0%}"


def _includes(interval: Interval, value: float) -> bool:
    return interval.low is not None and interval.high is not None and interval.low <= value <= interval.high


def _list_limitations(answer: WhatIf, around: WhatIf | None, report: Report | None) -> Iterator[str]:
    """Yield sentences about limitations and objections."""
    now, then = _get_cells(answer)
    has_own_range = then.forecast is not None  # the answer says how sure it is
    if then.is_beyond and not has_own_range:
        yield (
            "This is a guess: the settings are outside the calibrated range, or need more CPU than the limit allows. "
            "Change the operator's settings in a smaller step, and predict again from the new measurements."
        )
    if then.assumes_capacity and not has_own_range:
        yield (
            "The measurements do not show how much more the API server can handle. The prediction holds only if "
            "writes stay as quick as they were."
        )
    if not then.is_complete:
        yield "Some clusters were not ready when the simulation ended: the means leave out the slowest."
    if report is not None and _is_recommended(then, report):
        return
    if not is_of_other_load(answer):
        yield from _without_gain(then, around)
    if report is not None:
        yield from _advice(report, now, then)


def _is_recommended(cell: SettingsCell, report: Report) -> bool:
    advice = report.preparation or report.advice
    values = advice.present_values | advice.new_values
    if values.get(SettingName.CPU) == 0:  # a cell has None for no limit
        del values[SettingName.CPU]
    return all(
        getattr(cell, SETTINGS[name].settings_field) == values.get(name) for name in (*FLAG_SETTINGS, SettingName.CPU)
    )


def _without_gain(then: SettingsCell, around: WhatIf | None) -> Iterator[str]:
    if then.is_now:
        return
    cells = () if around is None else around.cells
    same = (cell for cell in cells if (cell.concurrency, cell.qps) == (then.concurrency, then.qps))
    axes = dict.fromkeys([*then.no_gain, *(axis for cell in same for axis in cell.no_gain)])
    for axis in axes:
        yield f"Raising {_AXIS_NAMES[axis]} this far gains less than 5 % over the next smaller value."


def _advice(report: Report, now: SettingsCell, then: SettingsCell) -> Iterator[str]:
    """Yield the report's objections to the candidate settings."""
    advice = report.preparation or report.advice
    raised = (
        (SettingName.CONCURRENCY, then.concurrency > now.concurrency, advice.concurrency),
        (SettingName.QPS, _get_rate(then) > _get_rate(now), advice.qps),
        (SettingName.BURST, then.qps >= 0 and now.qps >= 0 and then.burst > now.burst, advice.burst),
    )
    against = [(name, knob) for name, is_raised, knob in raised if is_raised and knob.direction is not Direction.RAISE]
    for name, knob in against:
        if knob.reason:
            yield f"The report does not recommend raising {mention_setting(name)}: {knob.reason}."
    first = next((finding for finding in report.findings if rule_for(finding.code).needs_attention), None)
    if against and first is not None and first.severity is not Severity.INFO:
        page = rule_for(first.code).page
        yield f"The report finds: {first.summary} {page.what_not_to_do}"


def _get_rate(cell: SettingsCell) -> float:
    return float("inf") if cell.qps < 0 else cell.qps


def _render_alternatives(answer: WhatIf, around: WhatIf, link: CellLink, selected: str) -> Iterator[Section]:
    now, then = _get_cells(answer)
    limit = then.cpu_limit_cores
    shown = _with_limit(around, limit)
    unfinished = describe_unfinished(around).replace("Interrupted", "Stopped at the time limit")
    notes = [] if around.is_complete else [Paragraph(unfinished, style="short")]
    about = "Burst is twice the QPS" + (
        "." if limit is None else f", the CPU limit {format_setting(SettingName.CPU, limit)}."
    )
    maps = blocks(draw_heat_maps(shown, None if then.is_now else (then.concurrency, then.qps), link))
    if maps:
        about += " Select a cell to see all its figures."
        content = [*notes, Html(element("div", maps, class_="charts")), Paragraph(about, is_note=True)]
        yield Section("Queue wait by concurrency and QPS", content, "map")
    cell = next((cell for cell in shown.cells if name_cell(cell) == selected), None)
    if cell is not None:
        yield Section("The selected settings", list(_prediction(answer, now, cell)), "cell")
    curves = blocks(_curves(shown, now, then))
    if curves:
        yield Section("By concurrency", [*notes, Html(element("div", curves, class_="charts"))], "curves")


def _with_limit(around: WhatIf, limit: float | None) -> WhatIf:
    """Return only the combinations with this CPU limit. The page marks no other choice than the recommendation."""
    kept = [index for index, cell in enumerate(around.cells) if cell.cpu_limit_cores == limit]
    smallest = kept.index(around.smallest) if around.smallest in kept and not around.difference else None
    cells = tuple(around.cells[index] for index in kept)
    return msgspec.structs.replace(around, cells=cells, smallest=smallest, best=())


def _curves(around: WhatIf, now: SettingsCell, then: SettingsCell) -> Iterator[Markup]:
    """Yield a chart per quantity, with the candidate's and the current QPS."""
    workers = sorted({cell.concurrency for cell in around.cells})
    if len(workers) < _MIN_CURVE_POINTS:
        return
    rates = list(dict.fromkeys((then.qps, now.qps)))
    places = [_place(count, then, now) for count in workers]
    for index, (quantity, unit) in enumerate(_CURVES):
        title = capitalise(describe_quantity(quantity))
        curves = [
            Curve(
                f"{format_qps(qps)}{' (now)' if qps == now.qps else ''}", style, _values(around, workers, qps, quantity)
            )
            for qps, style in zip(rates, ("first", "second"), strict=False)
        ]
        curves = [curve for curve in curves if any(value is not None for value in curve.values)]
        if not curves:
            continue
        legend = [element("span", draw_swatch(curve.style), f" {curve.name}") for curve in curves]
        caption = element("figcaption", element("strong", title), *legend)
        picture = draw_curves(Curves(title, unit, "workers", places, curves), f"curve-{index}")
        yield element("figure", blocks([caption, picture]))


def _place(count: int, then: SettingsCell, now: SettingsCell) -> str:
    words = [word for word, cell in (("now", now), ("new", then)) if cell.concurrency == count]
    return f"{count} {', '.join(words)}" if len(words) == 1 else str(count)


def _values(around: WhatIf, workers: Sequence[int], qps: float, quantity: str) -> list[Interval | None]:
    # The current settings may have another burst than the cell with the same QPS, which is preferred.
    cells = sorted((cell for cell in around.cells if cell.qps == qps), key=lambda cell: cell.is_now)
    at = {cell.concurrency: cell for cell in reversed(cells)}
    return [None if count not in at else at[count].estimate(quantity) for count in workers]


def _basis(answer: WhatIf) -> Iterator[Block]:
    lines = [describe_load(answer), describe_calibration(answer), *answer.notes]
    yield Bullets(lines)
    heads = ("parameter", "value", "low", "high", "origin")
    yield Table("Parameters of the model", heads, list(make_parameter_rows(answer)), numbers=(1, 2, 3))
    note = f"{answer.draws} simulations for each interval, seed {answer.seed}."
    yield Paragraph(note, is_note=True)
