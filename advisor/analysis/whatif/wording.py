"""Wording that all forms of a what-if result share."""

from collections.abc import Iterator
from typing import NamedTuple

from advisor.model.advice import DelayForecast
from advisor.model.formatting import describe_quantity, format_setting, format_value, format_workers
from advisor.model.results.whatif import Advised, Interval, MeasuredValue, SettingsCell, WhatIf
from advisor.model.setting_table import SettingName
from advisor.model.signal import Unit
from advisor.report.forecast_wording import describe_delay, format_forecast
from advisor.simulator.parameters import OperatorSettings

TITLE = "KubeRay operator: what other settings would do"
INTERVAL_NOTE = "Values are means; parentheses hold the 80 % interval."
MARKS = {
    ">": "the settings in force, in the model",
    "*": "the cheapest settings that are about as good as the best",
    "=": "an increase that gains less than 5 %: the next smaller value does as well",
    "!": "some clusters were not ready when the simulation ended: means leave out the slowest",
    "?": "far from the measured settings or above the CPU limit, so single figures are a guess",
}
"""Marks of table rows, with their meaning."""

_DELAY = "delay_seconds_mean"
_COLUMNS = (
    (_DELAY, "delay"),
    ("makespan_seconds", "makespan"),
    ("ready_seconds_mean", "ready"),
    ("queue_wait_seconds_mean", "queue wait"),
    ("limiter_wait_seconds_mean", "limiter wait"),
    ("utilisation", "busy"),
    ("cpu_cores", "cores"),
    ("requests_per_second", "API/s"),
)
_PARAMETER_NAMES = {
    "request_seconds": "time of an API request",
    "server_work_seconds": "the API server's work for a write",
    "reconcile_seconds": "CPU time of a reconcile",
    "pod_starters": "Pods that start at the same time",
    "watch_share": "share of the API server's queue that delays events",
}
_NOTHING = "-"
_SIZES = ((120.0, 60.0), (1.0, 1.0), (1e-3, 1e-3))
"""Smallest value in seconds for each unit, and the unit's length; microseconds below."""


class Row(NamedTuple):
    """One table row; `cell` is None for the measured values."""

    cell: SettingsCell | None
    mark: str
    cells: tuple[str, ...]


def summarise_result(result: WhatIf) -> str:
    """Summarise in one sentence which settings to choose."""
    target = format_value(result.wait_target_seconds, Unit.SECONDS)
    now = describe_now(result, "queue_wait_seconds_mean")
    today = f", now {now}" if now else ""
    if result.advised is not None and result.advised.has_problem and not result.advised.values:
        return f"None of these settings is advised. {result.advised.step}"
    if result.smallest is None:
        best = next((choice.cell for choice in result.best if choice.quantity == "queue_wait_seconds_mean"), None)
        fastest = None if best is None else result.cells[best]
        least = "" if fastest is None else f"; the least is {_wait(fastest)} with {describe_settings(fastest)}"
        # Settings meet the target only if the upper end of their interval does.
        return f"None of the settings to choose from is sure to keep the mean queue wait within {target}{today}{least}."
    cell = result.cells[result.smallest]
    if cell.is_now:
        return f"The settings in force have a mean queue wait of {now}. Others would gain little."
    if cell.forecast is not None and result.advised is not None:
        return f"Choose {describe_settings(cell)}. {describe_delay(cell.forecast, result.advised.load)}."
    guess = ", as far as a guess beyond the calibrated range can tell" if cell.is_beyond else ""
    delay = cell.estimate(_DELAY)
    delayed = "" if delay is None else f"a mean operator delay of {_format_simulated_delay(result, cell)}, and "
    return f"Choose {describe_settings(cell)}: {delayed}a mean queue wait of {_wait(cell)}{today}{guess}."


def describe_recommendation(advised: Advised) -> str:
    """Give the recommendation with its forecast. If a problem needs something else than settings, that comes first."""
    if not advised.summary:
        return f"Recommendation: {advised.step}"
    sentences = [f"Recommendation: {advised.summary}."]
    if advised.forecast is not None:
        sentences.append(f"The delay of {advised.load} is then {format_forecast(advised.forecast)}.")
    if advised.has_problem and not advised.values:
        sentences.insert(0, f"The report has found a problem. {advised.step}")
    return " ".join(sentences)


def read_simulated_delay(result: WhatIf, cell: SettingsCell) -> DelayForecast | None:
    """Return a cell's own estimate of the operator delay as a forecast; None if the load has no requests."""
    before = result.get_measured(_DELAY) or (result.now.estimate(_DELAY) if result.now else None)
    after = cell.estimate(_DELAY)
    if before is None or after is None:
        return None
    forecast = DelayForecast(
        now_seconds=before.value,
        seconds=after.value,
        low_seconds=after.low or after.value,
        high_seconds=after.high or after.value,
        meets_objective=False,  # a mean does not show it
        is_simulated=True,
        condition="if writes get no slower" if cell.is_beyond or cell.assumes_capacity else "",
    )
    return forecast.with_range()


def _format_simulated_delay(result: WhatIf, cell: SettingsCell) -> str:
    forecast = read_simulated_delay(result, cell)
    return _NOTHING if forecast is None else format_forecast(forecast)


def _format_figure(result: WhatIf, cell: SettingsCell, quantity: str) -> str:
    """Format one figure of a row. The delays of a table all come from one method."""
    if quantity != _DELAY:
        value = cell.estimate(quantity)
        return _NOTHING if value is None else _cell_text(value)
    forecast = cell.forecast if has_leading_delays(result) else read_simulated_delay(result, cell)
    return _NOTHING if forecast is None else format_forecast(forecast)


def has_leading_delays(result: WhatIf) -> bool:
    """Whether the delays of a table are those of the recommendation's load."""
    return any(cell.forecast is not None for cell in result.cells if not cell.is_now)


def is_of_other_load(result: WhatIf) -> bool:
    """Whether the simulated figures are of another load than the delays, which are of the recommendation's load."""
    has_forecast = any(cell.forecast is not None for cell in result.cells)
    return has_forecast and result.advised is not None and result.advised.is_other_load


def describe_other_load(result: WhatIf) -> str:
    """Say that only the delay is that of the recommendation's load; "" if all figures are of one load."""
    if result.advised is None or not is_of_other_load(result):
        return ""
    return (
        f"Only the operator delay is forecast for {result.advised.load}. All other figures are for the load that was "
        "observed last, which may gain much less."
    )


def describe_now(result: WhatIf, quantity: str) -> str:
    """Describe a quantity with the settings in force: as measured, else as modelled; "" if it is neither."""
    if (measured := result.get_measured(quantity)) is not None:
        return format_value(measured.value, measured.unit)
    estimate = None if result.now is None else result.now.estimate(quantity)
    return "" if estimate is None else f"{format_interval(estimate)} in the model"


def _wait(cell: SettingsCell | None) -> str:
    wait = None if cell is None else cell.estimate("queue_wait_seconds_mean")
    return "" if wait is None else format_interval(wait)


def describe_settings(cell: SettingsCell | OperatorSettings) -> str:
    """Describe settings in words."""
    bucket = "no limiter" if cell.qps < 0 else f"QPS {cell.qps:g} with burst {cell.burst}"
    limit = "" if cell.cpu_limit_cores is None else f" and {format_setting(SettingName.CPU, cell.cpu_limit_cores)}"
    return f"{format_workers(cell.concurrency)}, {bucket}{limit}"


def format_qps(qps: float) -> str:
    """Format a QPS value."""
    return "no limiter" if qps < 0 else f"QPS {qps:g}"


def describe_load(result: WhatIf) -> str:
    """Describe the load in one line."""
    load = result.load
    parts = []
    if load.existing:
        parts.append(f"{load.existing:,} existing")
    if load.created:
        seconds = load.arrival_seconds
        over = f" over {format_value(seconds, Unit.SECONDS)}" if seconds > 0 else " at the same time"
        parts.append(f"{load.created:,} created{over} with {load.pods:,} Pods")
    restarts = "restart" if load.restarts == 1 else "restarts"
    for count, name in ((load.scalings, "scaled"), (load.deletions, "deleted"), (load.restarts, restarts)):
        if count:
            parts.append(f"{count:,} {name}")
    if load.duration_seconds is not None:
        parts.append(f"{format_value(load.duration_seconds, Unit.SECONDS)} long")
    return f"load of {load.name}: {', '.join(parts) or 'nothing'}"


def describe_calibration(result: WhatIf) -> str:
    """Describe the calibration in one line."""
    points = [f"{point.name} ({format_workers(point.concurrency)}, {format_qps(point.qps)})" for point in result.points]
    return f"calibrated on {', '.join(points)}" if points else "not calibrated: times are those of the workload file"


def describe_unfinished(result: WhatIf) -> str:
    """Describe how far an interrupted run got; "" if complete."""
    if result.is_complete:
        return ""
    return f"Interrupted: {len(result.cells)} of {result.cells_wanted} combinations are finished."


def describe_best_settings(result: WhatIf) -> Iterator[str]:
    """Describe the best settings for each quantity."""
    for choice in result.best:
        cell = result.cells[choice.cell]
        estimate = cell.estimate(choice.quantity)
        if estimate is not None:
            yield f"{describe_quantity(choice.quantity)}: {format_interval(estimate)} with {describe_settings(cell)}"


def _shows_limits(result: WhatIf) -> bool:
    return any(cell.cpu_limit_cores is not None for cell in result.cells)


def _list_columns(result: WhatIf) -> tuple[tuple[str, str], ...]:
    """Return quantity and title of each column; a load without requests has no operator delay."""
    has_delay = any(cell.forecast or cell.estimate(_DELAY) for cell in result.cells)
    return tuple(column for column in _COLUMNS if has_delay or column[0] != _DELAY)


def make_heads(result: WhatIf) -> tuple[str, ...]:
    """Return the column headings, without that of the marks."""
    limits = ("limit",) if _shows_limits(result) else ()
    return ("workers", "QPS", "burst", *limits, *(title for _, title in _list_columns(result)))


def make_rows(result: WhatIf) -> Iterator[Row]:
    """Yield a row for each cell, and one for the measured values."""
    limits, columns = _shows_limits(result), _list_columns(result)
    for index, cell in enumerate(result.cells):
        limit = _NOTHING if cell.cpu_limit_cores is None else f"{cell.cpu_limit_cores:g}"
        settings = (
            str(cell.concurrency),
            "off" if cell.qps < 0 else f"{cell.qps:g}",
            _NOTHING if cell.qps < 0 else str(cell.burst),
            *((limit,) if limits else ()),
        )
        cells = (*settings, *(_format_figure(result, cell, name) for name, _ in columns))
        yield Row(cell, _mark(result, index), cells)
        if cell.is_now and result.measured:
            known = {figure.quantity: _cell_text(figure) for figure in result.measured}
            blank = ("",) * (len(settings) - 1)
            yield Row(None, "", ("measured", *blank, *(known.get(name, _NOTHING) for name, _ in columns)))


def _cell_text(figure: Interval | MeasuredValue) -> str:
    """Format a value; column headings state the unit of cores and rates."""
    if figure.unit in (Unit.CORES, Unit.PER_SECOND):
        return f"{figure.value:.2g}" if figure.value < 1.0 else format_value(figure.value, Unit.COUNT)
    return format_interval(figure) if isinstance(figure, Interval) else format_value(figure.value, figure.unit)


def _mark(result: WhatIf, index: int) -> str:
    cell = result.cells[index]
    marks = (
        (">", cell.is_now),
        ("*", index == result.smallest),
        ("=", bool(cell.no_gain)),
        ("!", not cell.is_complete),
        ("?", cell.is_beyond),
    )
    return "".join(mark for mark, holds in marks if holds)


def make_legend(result: WhatIf) -> Iterator[tuple[str, str]]:
    """Return the marks in use, with their meaning."""
    used = "".join(_mark(result, index) for index in range(len(result.cells)))
    return ((mark, text) for mark, text in MARKS.items() if mark in used)


def make_parameter_rows(result: WhatIf) -> Iterator[tuple[str, str, str, str, str]]:
    """Yield name, value, bounds and origin of each model parameter."""
    for parameter in result.parameters:
        unit = Unit.SECONDS if parameter.name.endswith("_seconds") else Unit.COUNT
        value, low, high = (format_value(value, unit) for value in (parameter.value, parameter.low, parameter.high))
        yield _PARAMETER_NAMES.get(parameter.name, parameter.name.replace("_", " ")), value, low, high, parameter.origin


def format_interval(one: Interval) -> str:
    """Format a value with its interval, such as ``9.9 s (8.1-11.8)``."""
    text = format_value(one.value, one.unit)
    if one.low is None or one.high is None or one.low == one.high:
        return text
    if one.value == 0.0:
        return f"{text} (up to {format_value(one.high, one.unit)})"
    if one.unit != Unit.SECONDS:
        return f"{text} ({format_value(one.low, one.unit)}-{format_value(one.high, one.unit)})"
    size = next((size for least, size in _SIZES if one.value >= least), 1e-6)
    return f"{text} ({_short(one.low / size)}-{_short(one.high / size)})"


def _short(value: float) -> str:
    """Round to two digits."""
    return f"{float(f'{value:.2g}'):g}"
