"""Fits the width of a forecast's range to one half of the recorded loads, and scores it on the other half.

Run ``python -m scripts.forecast_ranges`` from the root of the repository. The loads of tests/data/forecasts go to the
halves in turn, in order of their names. Each pair leads from a load's first settings to others beyond its measured
range. Of repeated runs, only the first counts.
"""

import math
import sys
from collections.abc import Sequence
from itertools import product
from statistics import fmean
from typing import Final

from advisor.model.forecast_range import Width, find_range
from advisor.report.rendering.markdown_text import markdown_table
from scripts.fidelity import RECORDINGS
from scripts.printed_delays import Pair, list_first_steps

_FACTORS: Final = (1.1, 1.2, 1.3, 1.4, 1.5, 1.7, 2.0)
_GAIN_EXPONENTS: Final = (0.0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6)
_MISS_PENALTY: Final = 10.0
"""That of the interval score for an 80 % interval: 2 / (1 - 0.8)."""
_LEFT_OUT: Final = ("-run2", "-run3", "1000x3")  # the last is too large to simulate quickly
_HEADS: Final = ("half", "pairs", "inside the range", "inside half to twice", "inside the simulated 80 % interval")


def split_pairs() -> tuple[list[Pair], list[Pair]]:
    """Return the pairs to fit on, and those to score. No recording is in both."""
    paths = [path for path in sorted(RECORDINGS.iterdir()) if not any(part in path.name for part in _LEFT_OUT)]
    unproven = ([pair for pair in pairs if pair.is_unproven] for pairs in list_first_steps(paths))
    halves: tuple[list[Pair], list[Pair]] = ([], [])
    for index, pairs in enumerate(filter(None, unproven)):
        halves[index % 2].extend(pairs)
    return halves


def fit_width(pairs: Sequence[Pair]) -> Width:
    """Return the width with the best interval score on a logarithmic scale."""
    widths = (Width(*values) for values in product(_FACTORS, _GAIN_EXPONENTS))
    return min(widths, key=lambda width: fmean(_score(pair, width) for pair in pairs))


def _score(pair: Pair, width: Width) -> float:
    low, high = find_range(pair.printed.now_seconds, pair.printed.seconds, width)
    miss = max(1.0, low / pair.measured_seconds, pair.measured_seconds / high)
    return math.log(high / low) + _MISS_PENALTY * math.log(miss)


def _count_hits(pairs: Sequence[Pair], width: Width) -> list[int]:
    """Return how often the range and its two baselines hold the measured delay."""
    counts = [0, 0, 0]
    for pair in pairs:
        forecast = pair.printed
        ranges = (
            find_range(forecast.now_seconds, forecast.seconds, width),
            (forecast.seconds / 2.0, forecast.seconds * 2.0),
            (forecast.low_seconds, forecast.high_seconds),
        )
        for index, (low, high) in enumerate(ranges):
            counts[index] += low <= pair.measured_seconds <= high
    return counts


def main() -> None:
    """Print the fitted width, and the score of both halves."""
    fitted, scored = split_pairs()
    width = fit_width(fitted)
    halves = {"fitted": fitted, "scored": scored}
    rows = [(name, str(len(pairs)), *map(str, _count_hits(pairs, width))) for name, pairs in halves.items()]
    sys.stdout.write(f"{width}\n{markdown_table(_HEADS, rows)}\n")


if __name__ == "__main__":
    main()
