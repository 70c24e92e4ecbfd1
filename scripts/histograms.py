"""Extend PromQL for classic histograms to native ones, for rules and dashboards.

Sources use classic series (``x_sum``, ``x_count``, ``x_bucket``). Where a scrape uses native histograms, Prometheus
stores one series ``x`` instead. An ``or`` joins both forms for each series, so a histogram that is stored in both
counts once.
"""

import re
from typing import Final

_RATE: Final = re.compile(
    r"(?P<function>rate|increase)\((?P<name>\w+)_(?P<part>sum|count|bucket)\{(?P<matchers>[^{}]*)\}(?P<range>\[[^\]]+\])\)"
)
_BOUND: Final = re.compile(r',?\s*le="([0-9.]+)"')


def read_both_forms(expr: str) -> str:
    """Extend an expression for classic histograms to native ones.

    Buckets are extended only with a single bound. A native histogram has no label ``le``, so expressions that aggregate
    by it need a query of their own.
    """
    return _RATE.sub(_extend, expr)


def _extend(match: re.Match[str]) -> str:
    classic, matchers = match[0], match["matchers"]
    if match["part"] == "bucket":
        bound = _BOUND.search(matchers)
        if bound is None:
            return classic
        native = f"{match['function']}({match['name']}{{{_BOUND.sub('', matchers)}}}{match['range']})"
        # Without observations the fraction is NaN, which would propagate to any sum.
        extended = f"histogram_fraction(-Inf, {bound[1]}, {native}) * (histogram_count({native}) > 0)"
        joined = "or ignoring (le)"
    else:
        native = f"{match['function']}({match['name']}{{{matchers}}}{match['range']})"
        extended = f"histogram_{match['part']}({native})"
        joined = "or"
    both = f"{classic} {joined} {extended}"
    before, after = match.string[: match.start()], match.string[match.end() :]
    return both if before.endswith("(") and after.startswith(")") else f"({both})"
