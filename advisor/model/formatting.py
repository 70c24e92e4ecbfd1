"""Formatting of figures and settings for findings, reports and pages."""

from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from typing import Final

from advisor.model.setting_table import RESOURCE_LIMITS, SETTINGS, SettingName
from advisor.model.signal import Quality, Signal, Unit

_MILLI, _MICRO = 1e-3, 1e-6
UNKNOWN_SIGNAL = "unknown"
_LONG_SECONDS, _HOURS_FROM, _DAYS_FROM = 120.0, 2 * 3600.0, 2 * 86400.0
_MIN_FACTOR, _MAX_FACTOR = 2.0, 1000.0
_LAST_INSTANT = 253402300799.0  # the end of the year 9999
_BYTE_STEPS = ((1024.0**3, "GiB"), (1024.0**2, "MiB"), (1024.0, "KiB"))


def capitalise(text: str) -> str:
    """Begin a sentence with a capital letter, unless it begins with a name or a flag."""
    return text[0].upper() + text[1:] if text.partition(" ")[0].rstrip(",:").isalpha() else text


def uncapitalise(text: str) -> str:
    """Lower the first letter to continue a sentence; RayCluster, Pod and CPU keep their capitals."""
    word = text.partition(" ")[0]
    return text[0].lower() + text[1:] if word.istitle() and not word.startswith(("Pod", "Workload")) else text


def format_value(value: float, unit: Unit | str) -> str:
    """Format ``0.0284`` seconds as ``28.4 ms``, a ratio of ``0.961`` as ``96%`` and so on."""
    formatter = _FORMATTERS.get(unit)
    return formatter(value) if formatter is not None else _number(value)


def format_signal(signal: Signal) -> str:
    """Format a signal's value with its bounds or quality; ``unknown`` without a value."""
    if signal.value is None:
        return UNKNOWN_SIGNAL
    text = format_value(signal.value, signal.unit)
    if signal.quality is Quality.LOWER_BOUND:
        return f"at least {text}" if signal.value else "none seen"
    if signal.low is None or signal.high is None:
        return text
    low, high = format_value(signal.low, signal.unit), format_value(signal.high, signal.unit)
    if signal.is_rough:
        return UNKNOWN_SIGNAL if (low, high) == ("0%", "100%") else f"between {low} and {high}"
    return text if low == high else f"{text} ({low} to {high})"


def format_names(names: Sequence[str], most: int) -> str:
    """Format the first ``most`` names and the number of further ones."""
    more = f" and {len(names) - most} more" if len(names) > most else ""
    return f"{', '.join(names[:most])}{more}"


def format_workers(count: int) -> str:
    """Format a number of workers."""
    return f"{count} worker{'' if count == 1 else 's'}"


def format_instant(time: float) -> str:
    """Format a Unix time as RFC 3339 in UTC, in whole seconds, clamped to the years 1970 to 9999."""
    return f"{datetime.fromtimestamp(max(0.0, min(time, _LAST_INSTANT)), tz=UTC):%Y-%m-%dT%H:%M:%SZ}"


def format_clock(instant: str, now: float) -> str:
    """Format an RFC 3339 time in UTC for people; with its date if that is not the date of ``now``."""
    date, _, clock = instant.removesuffix("Z").partition("T")
    return f"{clock} UTC" if format_instant(now).startswith(date) else f"{date} {clock} UTC"


def format_since(instant: str, now: float) -> str:
    """Say since when, and for how long, something has lasted."""
    return f"since {format_clock(instant, now)}, {format_age(now - datetime.fromisoformat(instant).timestamp())}"


def format_change(ratio: float) -> str:
    """Format the ratio after / before as ``-66%`` or ``+12%``, from 2 on as ``x 5.4``."""
    if ratio > _MAX_FACTOR:
        return f"over x {_MAX_FACTOR:.0f}"
    if ratio >= _MIN_FACTOR:
        return f"x {_number(ratio)}"
    percent = f"{ratio - 1.0:+.0%}"
    return "0%" if percent in ("+0%", "-0%") else percent


def _number(value: float) -> str:
    if value == 0.0:
        return "0"
    if abs(value) >= 100.0:  # three significant digits
        return f"{value:,.0f}"
    text = f"{value:.3g}" if abs(value) < 10.0 else f"{value:.1f}"
    return text.rstrip("0").rstrip(".") if "." in text and "e" not in text else text


def _hours(value: float) -> str:
    """Format long times with two units: ``5 h 6 min``, ``3 d 21.7 h``."""
    sign, size = ("-" if value < 0 else ""), abs(value)
    if size >= _DAYS_FROM:
        days, tenths = divmod(round(size / 360.0), 240)
        return f"{sign}{days} d" + (f" {tenths / 10:g} h" if tenths else "")
    hours, minutes = divmod(round(size / 60.0), 60)
    return f"{sign}{hours} h" + (f" {minutes} min" if minutes else "")


def _seconds(value: float) -> str:
    size = abs(value)
    if size >= _HOURS_FROM:
        return _hours(value)
    if size >= _LONG_SECONDS:
        return f"{value / 60.0:.1f} min"
    if size >= 1.0 or value == 0.0:
        return f"{_number(value)} s"
    if round(size, 6) >= _MILLI:
        return f"{_number(round(value / _MILLI, 1))} ms"
    return f"{value / _MICRO:.0f} us"


def _bytes(value: float) -> str:
    for step, name in _BYTE_STEPS:
        if value >= step:
            return f"{value / step:.0f} {name}"
    return f"{value:.0f} B"


def _percent(value: float) -> str:
    percent = value * 100.0
    return f"{percent:.0f}%" if abs(percent) >= 1.0 or percent == 0.0 else f"{percent:.2g}%"


_FORMATTERS: dict[str, Callable[[float], str]] = {
    Unit.SECONDS: _seconds,
    Unit.WORKER_SECONDS: lambda value: f"{_number(value)} s in all",
    Unit.KEY_SECONDS: lambda value: f"{_number(value)} s in all",
    Unit.PER_SECOND: lambda value: f"{_number(value)}/s",
    Unit.RATIO: _percent,
    Unit.CORES: lambda value: f"{_number(value)} core{'' if value == 1.0 else 's'}",
    Unit.BYTES: _bytes,
}


UNKNOWN: Final = "-"
"""Shown for an unknown value."""
_RESOURCE_UNITS: Final = {
    key: SETTINGS[name].unit for name in RESOURCE_LIMITS for key in (name, SETTINGS[name].settings_field)
}
"""The unit of each resource limit. Comparisons and what-if runs name a limit by its field in `Settings`."""


def get_setting_name(name: str) -> str:
    """Return the one name that a setting has in all text."""
    return SETTINGS[name].label if name in SETTINGS else name.removesuffix("_cores").removesuffix("_bytes")


def mention_setting(name: str) -> str:
    """Return the name of a setting inside a sentence, where a resource limit needs its article."""
    label = get_setting_name(name)
    return f"the {label}" if name in RESOURCE_LIMITS else label


def format_setting(name: str, value: float | None, unknown: str = UNKNOWN) -> str:
    """Format a setting's value with its unit; a QPS below zero means no client limiter, and 0 cores no CPU limit."""
    if value is None:
        return unknown
    if name == SettingName.CPU and value == 0:
        return "none"
    if name in _RESOURCE_UNITS:
        return format_value(value, _RESOURCE_UNITS[name])
    return "off" if name == SettingName.QPS and value < 0 else f"{value:g}"


def format_setting_change(name: str, before: float | None, after: float | None) -> str:
    """Describe a change of a setting, such as ``concurrency 1 -> 4``; without a new value, as an increase."""
    if after is None:
        now = "its value is not known" if before is None else f"now {format_setting(name, before)}"
        return f"a higher {get_setting_name(name)} ({now})"
    if before is None:
        return f"{get_setting_name(name)} to {format_setting(name, after)}"
    return f"{get_setting_name(name)} {format_setting(name, before)} -> {format_setting(name, after)}"


_QUANTITY_TITLES: Final = {
    "delay_seconds_mean": "mean operator delay",
    "queue_wait_seconds_mean": "mean queue wait",
    "ready_seconds_mean": "mean time until ready",
    "makespan_seconds": "time until all is ready",
    "drain_seconds": "time to drain",
    "limiter_wait_seconds_mean": "mean limiter wait",
    "api_requests_per_second": "API requests",
    "requests_per_second": "API requests",
    "cpu_cores": "CPU",
    "utilisation": "busy workers",
}


def describe_quantity(name: str) -> str:
    """Return the title of a quantity."""
    return _QUANTITY_TITLES.get(name, name.replace("_", " "))


_KINDS: Final = {kind.lower(): kind for kind in ("RayCluster", "RayJob", "RayService", "RayCronJob")}


def format_kind(controller: str) -> str:
    """Name the kind of object that a controller reconciles, in the singular."""
    return _KINDS.get(controller, f"{controller} object")


_AGES: Final = ((172800.0, 86400.0, "d"), (7200.0, 3600.0, "h"), (120.0, 60.0, "min"), (0.0, 1.0, "s"))
"""Units of an age, each with the seconds from which it is used; reports may be days old."""


def format_age(seconds: float) -> str:
    """Format an age; never below zero, since clocks differ."""
    size, unit = next((step, name) for least, step, name in _AGES if seconds >= least or not least)
    return f"{max(0.0, seconds) / size:.0f} {unit}"
