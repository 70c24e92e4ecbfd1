"""Signals: figures with unit, quality, window and origin."""

import enum
import math
from collections.abc import Callable
from typing import Self

import msgspec


class Unit(enum.StrEnum):
    """Units of signals; names of fields repeat them."""

    SECONDS = "seconds"
    PER_SECOND = "per_second"
    RATIO = "ratio"
    COUNT = "count"
    CORES = "cores"
    BYTES = "bytes"
    WORKER_SECONDS = "worker_seconds"
    KEY_SECONDS = "key_seconds"


_UNITS_BY_NAME = (
    ("_per_second", Unit.PER_SECOND),
    ("worker_seconds", Unit.WORKER_SECONDS),
    ("key_seconds", Unit.KEY_SECONDS),
    ("_cores", Unit.CORES),
    ("_bytes", Unit.BYTES),
    ("_ratio", Unit.RATIO),
    ("_share", Unit.RATIO),
    ("utilisation", Unit.RATIO),
    ("leader", Unit.RATIO),
    ("seconds", Unit.SECONDS),
)


def unit_of(name: str) -> Unit:
    """Return the unit from the name of a signal."""
    return next((unit for part, unit in _UNITS_BY_NAME if part in name), Unit.COUNT)


class Quality(enum.StrEnum):
    """Reliability of a value.

    ``exact``: calculated from counters. ``estimated``: needs an assumption, which the origin names. ``lower_bound``:
    the true value is at least this.
    """

    EXACT = "exact"
    ESTIMATED = "estimated"
    LOWER_BOUND = "lower_bound"


MAX_SHOWN_SPREAD = 0.5
"""Largest distance between the bounds of a share whose estimate is shown."""


class Window(msgspec.Struct, frozen=True):
    """A time range in Unix seconds, with both ends."""

    start: float
    end: float

    @property
    def seconds(self) -> float:
        """Length of the window in seconds."""
        return self.end - self.start

    def overlap(self, start: float, end: float) -> float:
        """Return the seconds between ``start`` and ``end`` that are in the window."""
        return max(0.0, min(self.end, end) - max(self.start, start))

    def __contains__(self, time: float) -> bool:
        """Whether a time in Unix seconds is in the window."""
        return self.start <= time <= self.end


class Signal(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One figure about an operator in one window, or the reason why it is unknown.

    ``value`` is None exactly if ``missing`` has a reason: missing is never zero. ``low`` and ``high`` are the bounds of
    an estimated value, if known.
    """

    unit: Unit
    value: float | None = None
    low: float | None = None
    high: float | None = None
    quality: Quality = Quality.EXACT
    window: Window | None = None
    origin: str = ""
    missing: str | None = None

    def __post_init__(self) -> None:
        """Refuse a signal that is both known and missing, neither, or not a number."""
        if (self.value is None) == (self.missing is None):
            msg = "a signal has either a value or a reason why it is missing"
            raise ValueError(msg)
        for number in (self.value, self.low, self.high):
            if number is not None and not math.isfinite(number):
                msg = f"a signal's value and bounds are finite numbers, not {number}"
                raise ValueError(msg)

    @property
    def known(self) -> bool:
        """Whether there is a value."""
        return self.value is not None

    @property
    def is_rough(self) -> bool:
        """Whether it is a share whose bounds are so far apart that its estimate would mislead a reader."""
        return self.unit is Unit.RATIO and (self.high or 0.0) - (self.low or 0.0) > MAX_SHOWN_SPREAD

    def or_else(self, default: float) -> float:
        """Return the value, or ``default`` if it is unknown."""
        return default if self.value is None else self.value

    def at_least(self, threshold: float) -> bool:
        """Whether the value is known and not below ``threshold``."""
        return self.value is not None and self.value >= threshold

    def below(self, threshold: float) -> bool:
        """Whether the value is known and below ``threshold``."""
        return self.value is not None and self.value < threshold

    def map(self, function: Callable[[float], float], *, unit: Unit, origin: str) -> Self:
        """Return a signal calculated from this one; an unknown one stays unknown."""
        if self.value is None:
            return msgspec.structs.replace(self, unit=unit)
        low, high = (None if bound is None else function(bound) for bound in (self.low, self.high))
        return msgspec.structs.replace(self, unit=unit, value=function(self.value), low=low, high=high, origin=origin)


def measured(
    value: float,
    unit: Unit,
    *,
    origin: str,
    window: Window | None = None,
    quality: Quality = Quality.EXACT,
    low: float | None = None,
    high: float | None = None,
) -> Signal:
    """Return a known signal."""
    return Signal(unit=unit, value=value, low=low, high=high, quality=quality, window=window, origin=origin)


def missing(unit: Unit, reason: str, *, window: Window | None = None) -> Signal:
    """Return an unknown signal with the reason."""
    return Signal(unit=unit, missing=reason, window=window)


def divide(value: float | None, by: float | None) -> float | None:
    """Return the quotient, or None if it is unknown or not finite."""
    if value is None or not by:
        return None
    quotient = value / by
    return quotient if math.isfinite(quotient) else None
