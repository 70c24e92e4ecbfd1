"""Distributions and root finding for calibrations."""

import math
from collections.abc import Callable

# Distribution of a time of which only the mean is known: most of it fixed, the rest exponential.
_FIXED_SHARE = 0.7
_SHAPE_QUANTILES = 16
_STEPS = 7


def exponential(count: int) -> tuple[float, ...]:
    """Return quantiles of an exponential distribution with mean 1."""
    quantiles = [-math.log(1.0 - (index + 0.5) / count) for index in range(count)]
    return tuple(quantile * count / sum(quantiles) for quantile in quantiles)


def shape(quantiles: tuple[float, ...]) -> tuple[float, ...]:
    """Scale quantiles to mean 1; without any, return a plausible distribution."""
    if not quantiles or sum(quantiles) <= 0.0:
        quantiles = tuple(_FIXED_SHARE + (1.0 - _FIXED_SHARE) * draw for draw in exponential(_SHAPE_QUANTILES))
    mean = sum(quantiles) / len(quantiles)
    return tuple(quantile / mean for quantile in quantiles)


def solve(figure: Callable[[float], float], wanted: float, low: float, high: float) -> float:
    """Find the argument at which an increasing function has a value, by bisection between two bounds.

    Outside its range the result is the nearer bound.
    """
    for _ in range(_STEPS):
        middle = (low + high) / 2
        if figure(middle) < wanted:
            low = middle
        else:
            high = middle
    return (low + high) / 2
