"""The range of a delay that was simulated beyond the measured settings, in round figures.

The simulator assumes that writes stay as quick as they were. A real API server gets slower, and the more so the larger
the predicted gain is. So the range reaches further up for a large gain:

>>> find_range(now_seconds=40.0, seconds=20.0)
(12.0, 40.0)
>>> find_range(now_seconds=40.0, seconds=2.2)
(2.0, 8.0)

`scripts/forecast_ranges.py` fits `WIDTH` to one half of the recorded loads, and scores it on the other half.
"""

import math
from typing import Final, NamedTuple

MAX_SPAN: Final = 4.0
"""The upper end of a range is at most this many times the lower end. A wider range would not help to decide."""
MINUTES_FROM_SECONDS: Final = 120.0
"""A range that begins at this time or later is round in minutes."""
_MIN_SECONDS: Final = 0.001
_ROUND_FIGURES: Final = (1.0, 1.2, 1.5, 2.0, 2.5, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0, 10.0)


class Width(NamedTuple):
    """How far the true delay may be from the simulated one."""

    factor: float  # to each side, if no gain is predicted
    gain_exponent: float  # the upper end also grows with this power of the predicted gain


WIDTH: Final = Width(factor=1.4, gain_exponent=0.5)


def find_range(now_seconds: float, seconds: float, width: Width = WIDTH) -> tuple[float, float]:
    """Return both ends of the range for a delay that is simulated to go from ``now_seconds`` to ``seconds``."""
    if seconds < _MIN_SECONDS:
        return 0.0, _MIN_SECONDS
    low_factor, high_factor = _find_factors(now_seconds / seconds, width)
    return round_range(low_factor * seconds, high_factor * seconds, MAX_SPAN)


def find_rate_range(now_rate: float, rate: float) -> tuple[float, float]:
    """Return the range of a calculated rate. A rate is the inverse of a time, so its range reaches further down.

    >>> find_rate_range(now_rate=50.0, rate=500.0)
    (150.0, 500.0)
    """
    low_factor, high_factor = _find_factors(rate / now_rate, WIDTH)
    low, _ = _find_neighbours(rate / high_factor)
    _, high = _find_neighbours(rate / low_factor)
    _, lowest = _find_neighbours(high / MAX_SPAN)
    return max(low, lowest), high


def _find_factors(gain: float, width: Width) -> tuple[float, float]:
    """Return the factors from a predicted time to both ends of its range."""
    high_factor = min(MAX_SPAN, width.factor * max(1.0, gain) ** width.gain_exponent)
    return max(1.0 / width.factor, high_factor / MAX_SPAN), high_factor


def round_range(low_seconds: float, high_seconds: float, max_span: float = math.inf) -> tuple[float, float]:
    """Round a range outwards. If it would then span more than ``max_span``, its upper end is rounded down instead."""
    unit_seconds = 60.0 if low_seconds >= MINUTES_FROM_SECONDS else 1.0
    low, _ = _find_neighbours(low_seconds / unit_seconds)
    _, high = _find_neighbours(high_seconds / unit_seconds)
    if high > max_span * low:
        high, _ = _find_neighbours(max_span * low)
    return unit_seconds * low, unit_seconds * high


def _find_neighbours(value: float) -> tuple[float, float]:
    """Return the round figures below and above a value. A round value is its own neighbour."""
    value = max(_MIN_SECONDS, round(value, 6))
    power = 10.0 ** math.floor(math.log10(value))
    figures = [round(figure * power, 6) for figure in _ROUND_FIGURES]
    return max(figure for figure in figures if figure <= value), min(figure for figure in figures if figure >= value)
