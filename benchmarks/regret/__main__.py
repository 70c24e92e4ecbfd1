"""Judges the advice for drawn loads: ``python -m benchmarks.regret [LOADS [FIRST_SEED]]``.

It prints each miss, and a table that it also writes into the manual if it ran the usual seeds.
"""

import statistics
import sys
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Final

from benchmarks.regret.trial import Outcome, try_load
from benchmarks.regret.world import LEVELS

LOADS, FIRST_SEED = 120, 3600
"""The advice was developed with lower seeds."""
_DOCUMENT: Final = Path(__file__).parents[2] / "docs" / "validation" / "regret.md"
_BEGIN, _END = "<!-- regret: begin -->\n", "<!-- regret: end -->\n"


def format_table(outcomes: Sequence[Outcome]) -> str:
    """Return the results at each level of evidence as Markdown."""
    columns = [dict(_summarise([outcome for outcome in outcomes if outcome.level == level])) for level in LEVELS]
    rows = [("", *LEVELS), ("---",) * (1 + len(LEVELS))]
    rows += [(name, *(column[name] for column in columns)) for name in columns[0]]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def _summarise(outcomes: Sequence[Outcome]) -> Iterator[tuple[str, str]]:
    def count(among: Sequence[Outcome], is_counted: Callable[[Outcome], bool]) -> str:
        counted = sum(map(is_counted, among))
        return f"{100 * counted / len(among):.0f} % ({counted} of {len(among)})" if among else "none"

    advised = [outcome for outcome in outcomes if not outcome.is_request]
    yield "asks for more evidence", count(outcomes, lambda outcome: outcome.is_request)
    yield "within 25 % or 2 s of the best", count(advised, lambda outcome: outcome.is_close)
    troubled = [outcome for outcome in advised if not outcome.was_close]
    yield "the same, of loads that were not before", count(troubled, lambda outcome: outcome.is_close)
    yield "no setting above three times what sufficed", count(advised, lambda outcome: not outcome.oversized)
    yield "worse, or changed without trouble", count(advised, lambda outcome: outcome.is_harmful)
    critical = [outcome for outcome in advised if outcome.is_critical]
    yield "CRITICAL, and other noise turns the advice", count(critical, lambda outcome: outcome.is_turned)
    changed = [outcome for outcome in advised if outcome.advised != outcome.start]
    yield "changes with a simulated forecast", count(changed, lambda outcome: outcome.forecast is not None)
    for name, quantity in (("time until ready", "ready_seconds_mean"), ("queue wait", "queue_wait_seconds_mean")):
        made = [item for item in changed if item.forecast and item.forecast.quantity == quantity]
        errors = [outcome.forecast_error for outcome in made if outcome.forecast_error is not None]
        yield f"{name}: median error", f"{100 * statistics.median(errors):.0f} %" if errors else "none"
        yield f"{name}: intervals that hold", count(made, lambda outcome: outcome.interval_holds)


def main() -> None:
    """Run the loads on all cores."""
    count, first = (*map(int, sys.argv[1:]), *(LOADS, FIRST_SEED)[len(sys.argv) - 1 :])
    with ProcessPoolExecutor() as pool:
        table = format_table([item for items in pool.map(try_load, range(first, first + count)) for item in items])
    print(table, end="")
    if (count, first) == (LOADS, FIRST_SEED):
        text = _DOCUMENT.read_text(encoding="utf-8")
        _DOCUMENT.write_text(text.partition(_BEGIN)[0] + _BEGIN + table + text[text.index(_END) :], encoding="utf-8")


if __name__ == "__main__":
    main()
