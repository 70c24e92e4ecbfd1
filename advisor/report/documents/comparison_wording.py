"""Texts and table cells that all forms of a comparison share."""

from collections.abc import Iterator, Sequence

from advisor.model.formatting import describe_quantity, format_change, format_setting, format_value
from advisor.model.results.comparison import (
    Comparison,
    DelayChange,
    LoadMeasure,
    PredictionCheck,
    PredictionResult,
    Quantity,
    SettingChange,
    Side,
    Trend,
)
from advisor.model.signal import Unit
from advisor.report.summary.load_wording import format_load_delay, name_load

_UNKNOWN = "unknown"
LOAD_HEADS = ("load", "before", "after", "")
SETTING_HEADS = ("setting", "before", "after")
CHECK_HEADS = ("quantity", "low", "high", "measured", "")
_ALIKE = {True: "alike", False: "too different", None: "not judged"}
RESULTS = {
    PredictionResult.INSIDE: "inside",
    PredictionResult.BELOW: "below the interval",
    PredictionResult.ABOVE: "above the interval",
    PredictionResult.NOT_CHECKED: "not checked",
}


def comparison_title(comparison: Comparison) -> str:
    """Say what is compared, and the outcome."""
    operator = "KubeRay" if comparison.after.is_kuberay else comparison.after.operator
    return f"{operator} operator before and after: {comparison.outcome.value}"


def side_lines(comparison: Comparison) -> Iterator[tuple[str, str]]:
    """Return both sides with their titles."""
    yield "before", _side(comparison.before)
    yield "after", _side(comparison.after)


def _side(side: Side) -> str:
    version = f" {side.version}" if side.version else ""
    episode = f"{side.episode.value} period of {format_value(side.episode_seconds, Unit.SECONDS)}"
    return f"{side.operator} operator{version}, {episode}, {side.severity.value} {side.primary.value}"


def describe_delay_change(change: DelayChange) -> str:
    """Say how the delay of a pair of loads changed, and what they were."""
    before, after = format_load_delay(change.before), format_load_delay(change.after)
    old, new = name_load(change.before), name_load(change.after)
    loads = old if old == new else f"{old} before, {new} after"
    text = f"the operator delay was {before} before and {after} after"
    if change.trend is Trend.SAME:
        text += ", which is within the noise"
    return f"{text} ({loads})"


def make_lists(comparison: Comparison) -> Iterator[tuple[str, Sequence[str]]]:
    """Return the lists of lines that are not empty, with their titles."""
    parts = (("Why", comparison.reasons), ("What it cost", comparison.costs), ("Worth knowing", comparison.notes))
    return ((head, lines) for head, lines in parts if lines)


def setting_rows(settings: Sequence[SettingChange], *, verbose: bool) -> list[tuple[str, ...]]:
    """Return the changed settings, or all."""
    return [
        (setting.name, _setting_value(setting.name, setting.before), _setting_value(setting.name, setting.after))
        for setting in settings
        if verbose or setting.changed
    ]


def _setting_value(name: str, value: float | str | None) -> str:
    return value if isinstance(value, str) else format_setting(name, value, _UNKNOWN)


def format_figure(value: float | None, unit: str) -> str:
    """Format a figure with its unit."""
    return _UNKNOWN if value is None else format_value(value, unit)


def load_cells(measure: LoadMeasure) -> tuple[str, ...]:
    """Return the cells below ``LOAD_HEADS``."""
    ends = (format_figure(value, measure.unit) for value in (measure.before, measure.after))
    return (measure.title, *ends, _ALIKE[measure.alike])


def select_quantities(quantities: Sequence[Quantity]) -> list[Quantity]:
    """Return the quantities that at least one side knows."""
    return [quantity for quantity in quantities if quantity.before is not None or quantity.after is not None]


def quantity_rows(quantities: Sequence[Quantity], *, verbose: bool) -> tuple[tuple[str, ...], list[tuple[str, ...]]]:
    """Return heads and cells; the change at equal load only if the loads differ."""
    shown = select_quantities(quantities)
    pairs = [tuple(_change(ratio) for ratio in (quantity.ratio, quantity.normalised_ratio)) for quantity in shown]
    loaded = any(normalised and normalised != change for change, normalised in pairs)
    heads = ("quantity", "before", "after", "change", *(("at equal load",) if loaded else ()), "")
    rows = []
    for quantity, (change, normalised) in zip(shown, pairs, strict=True):
        name = f"* {quantity.title}" if quantity.decides else quantity.title
        ends = (format_figure(quantity.before, quantity.unit), format_figure(quantity.after, quantity.unit))
        trend = "not judged" if quantity.trend is Trend.UNKNOWN else quantity.trend.value
        chance = (f"chance up to {_change(1.0 + quantity.tolerance)}",) if verbose else ()
        rows.append((name, *ends, change, *((normalised,) if loaded else ()), trend, *chance))
    return (*heads, "") if verbose else heads, rows


def _change(ratio: float | None) -> str:
    return "" if ratio is None else format_change(ratio)


def prediction_check_cells(check: PredictionCheck) -> tuple[str, ...]:
    """Return the cells below ``CHECK_HEADS``. A best case has no interval that it could miss."""
    figures = (check.then, check.low, check.high, check.measured)
    then, low, high, measured = (format_figure(figure, check.unit) for figure in figures)
    if check.is_best_case:
        return describe_quantity(check.quantity), "-", "-", measured, f"{then} in the best case"
    return describe_quantity(check.quantity), low, high, measured, RESULTS[check.result]


def describe_check(check: PredictionCheck) -> str:
    """Return those cells as one line."""
    name, low, high, measured, result = prediction_check_cells(check)
    interval = "" if check.is_best_case else f"predicted {low} to {high}, "
    return f"{name}: {interval}measured {measured} ({result})"


def unchecked_lines(checks: Sequence[PredictionCheck]) -> list[str]:
    """Return a line for each reason why predictions were not checked."""
    names: dict[str, list[str]] = {}
    for check in checks:
        if check.result is PredictionResult.NOT_CHECKED:
            names.setdefault(check.reason, []).append(describe_quantity(check.quantity))
    return [f"not checked: {', '.join(listed)} ({reason})" for reason, listed in names.items()]


def unknown_lines(quantities: Sequence[Quantity], *, verbose: bool) -> list[str]:
    """Describe why one side lacks a quantity; with ``verbose`` also why both do."""
    one_sided = {quantity.name for quantity in select_quantities(quantities)}
    return [
        f"{quantity.title}: {quantity.missing}"
        for quantity in quantities
        if quantity.missing and (verbose or quantity.name in one_sided)
    ]
