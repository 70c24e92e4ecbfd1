"""Scales and ticks of charts."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from advisor.model.signal import Unit
from advisor.report.report_wording import format_utc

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
_SHORTEST_LOG_SECONDS = 0.1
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


class LogScale(Scale):
    """A logarithmic scale; smaller values lie at its start."""

    def __call__(self, value: float) -> float:
        """Return the coordinate of a value."""
        part = math.log(max(value, self.low) / self.low) / math.log(self.high / self.low)
        return self.start + part * (self.end - self.start)


def log_ticks(seconds: Sequence[float]) -> list[tuple[float, str]]:
    """Return powers of ten around some times, with labels; the first tick also stands for all shorter times."""
    first = math.floor(math.log10(max(min(seconds), _SHORTEST_LOG_SECONDS)))
    last = math.floor(math.log10(max(*seconds, _SHORTEST_LOG_SECONDS))) + 1
    ticks = [(10.0**power, f"{10.0**power:,g} s") for power in range(first, last + 1)]
    if min(seconds) < _SHORTEST_LOG_SECONDS:
        ticks[0] = (ticks[0][0], f"\N{LESS-THAN OR EQUAL TO} {ticks[0][1]}")
    return ticks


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
