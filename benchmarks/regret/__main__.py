"""Scores the advice for drawn loads beside fixed settings: ``python -m benchmarks.regret --help``.

It prints each miss, and tables that it also writes into the manual if it ran the published seeds.
"""

import argparse
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Final

from benchmarks.regret.loads import draw_platform
from benchmarks.regret.table import format_tables
from benchmarks.regret.trial import Outcome, run_trial
from benchmarks.regret.world import LEVELS

PUBLISHED_SEEDS: Final = range(136717, 136762)
"""The advice was developed with seeds below 100, 8415 to 8474, 75030 to 75059, and 96648 to 96692."""
_ROOT: Final = Path(__file__).parents[2]
_DOCUMENT: Final = _ROOT / "docs" / "validation" / "regret.md"
_BEGIN, _END = "<!-- regret: begin -->\n", "<!-- regret: end -->\n"


def _parse_seeds(text: str) -> range:
    first, _, last = text.partition("-")
    seeds = range(int(first), int(last or first) + 1)
    if not seeds:
        raise argparse.ArgumentTypeError(f"{text} ends before it begins")
    return seeds


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.regret", description="Score the advice for drawn loads."
    )
    parser.add_argument("seeds", nargs="*", type=_parse_seeds, help="such as 7 or 0-29; by default the published ones")
    parser.add_argument("--level", action="append", choices=LEVELS, help="only this evidence; may be repeated")
    parser.add_argument(
        "--other-noise", action="store_true", help="record CRITICAL loads again, and compare the advice"
    )
    parser.add_argument("--cache", type=Path, default=_ROOT / ".regret-cache", help="folder for recordings and runs")
    parser.add_argument("--jobs", type=int, help="processes; by default one for each core")
    return parser.parse_args()


def main() -> None:
    """Run the trials in parallel."""
    given = _parse_arguments()
    seeds = [seed for seeds in given.seeds or [PUBLISHED_SEEDS] for seed in seeds]
    run = partial(run_trial, cache=given.cache, levels=given.level or LEVELS, tries_other_noise=given.other_noise)
    outcomes: list[Outcome] = []
    with ProcessPoolExecutor(given.jobs) as pool:
        for outcome in chain.from_iterable(pool.map(run, map(draw_platform, seeds))):
            outcomes.append(outcome)
            if outcome.column in LEVELS and (misses := outcome.describe_misses()):
                print(misses, flush=True)
    tables = format_tables(outcomes)
    print(tables, end="")
    if not (given.seeds or given.level):
        text = _DOCUMENT.read_text(encoding="utf-8")
        _DOCUMENT.write_text(text.partition(_BEGIN)[0] + _BEGIN + tables + text[text.index(_END) :], encoding="utf-8")


if __name__ == "__main__":
    main()
