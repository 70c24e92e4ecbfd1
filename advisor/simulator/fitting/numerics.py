"""Distributions and root finding for calibrations."""

import math
from collections.abc import Callable

# Distribution of a time of which only the mean is known: most of it fixed, the rest exponential.
_FIXED_SHARE = 0.7
_SHAPE_QUANTILES = 16
# Seven bisections find an argument within 1 % of its range.
_STEPS = 7
# With its start and a bound, `adjust` then needs no more calls than those.
_INTERPOLATIONS = 5
# Queues grow far from linearly, so plain interpolation would creep along from one end.
_MIN_STEP_SHARE = 0.15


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


def adjust(
    figure: Callable[[float], float], wanted: float, tolerance: float, start: float, bounds: tuple[float, float]
) -> float:
    """Move an argument until an increasing function is within a tolerance of a value, with few calls of the function.

    It takes one call if the start fits, and two if the value is out of reach; the result is then the nearer bound.
    Otherwise it interpolates between the two, and returns the best argument that it has tried.
    """
    errors = {start: figure(start) - wanted}
    if abs(errors[start]) <= tolerance:
        return start
    bound = bounds[1] if errors[start] < 0.0 else bounds[0]
    errors[bound] = figure(bound) - wanted
    is_in_reach = errors[start] * errors[bound] < 0.0
    if not is_in_reach:
        return bound
    below, above = sorted(errors, key=errors.__getitem__)
    for _ in range(_INTERPOLATIONS):
        if min(-errors[below], errors[above]) <= tolerance:
            break
        share = errors[below] / (errors[below] - errors[above])
        share = min(max(share, _MIN_STEP_SHARE), 1.0 - _MIN_STEP_SHARE)
        middle = below + share * (above - below)
        errors[middle] = figure(middle) - wanted
        if errors[middle] < 0.0:
            below = middle
        else:
            above = middle
    return min(errors, key=lambda argument: abs(errors[argument]))
