"""Scores the advice for drawn loads beside fixed settings: ``python -m benchmarks.regret --help``.

It prints each miss, and tables that it also writes into the manual if it ran the published seeds.
"""

import argparse
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

from benchmarks.regret.earlier_advisor import EARLIER, extract_earlier
from benchmarks.regret.evidence import LEVELS
from benchmarks.regret.loads import draw_trial
from benchmarks.regret.scoring import Outcome
from benchmarks.regret.table import format_tables
from benchmarks.regret.trial import ADVICE, describe_outcome, run_trial

PUBLISHED_SEEDS: Final = range(799047, 799137)
"""The first was drawn at random. docs/validation/regret.md lists the seeds with which the advice was developed."""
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
    parser.add_argument("--level", action="append", choices=LEVELS, help="this evidence for all seeds; may be repeated")
    parser.add_argument("--without-earlier", action="store_true", help=f"leave out the advice of {EARLIER}")
    parser.add_argument("--without-advice", action="store_true", help="leave out the present advice, to fill the cache")
    parser.add_argument("--verbose", action="store_true", help="print each load of each advisor, not only the misses")
    parser.add_argument("--cache", type=Path, default=_ROOT / ".regret-cache", help="folder for recordings and runs")
    parser.add_argument("--jobs", type=int, help="processes; by default one for each core")
    return parser.parse_args()


def main() -> None:
    """Run the trials in parallel."""
    given = _parse_arguments()
    loads = [draw_trial(seed) for seeds in given.seeds or [PUBLISHED_SEEDS] for seed in seeds]
    advisors = [ADVICE] * (not given.without_advice) + [EARLIER] * (not given.without_earlier)
    if EARLIER in advisors:
        extract_earlier(given.cache)  # before several processes need it
    run = partial(run_trial, cache=given.cache, levels=given.level or (), advisors=advisors)
    outcomes: list[Outcome] = []
    with ProcessPoolExecutor(given.jobs) as pool:
        for load, results in zip(loads, pool.map(run, loads), strict=True):
            outcomes += results
            for outcome in results:
                is_miss = outcome.column == ADVICE and outcome.list_misses()
                if is_miss or (given.verbose and outcome.column in advisors):
                    print(describe_outcome(load, outcome), flush=True)
    tables = format_tables(outcomes)
    print(tables, end="")
    if not (given.seeds or given.level or given.without_earlier or given.without_advice):
        text = _DOCUMENT.read_text(encoding="utf-8")
        _DOCUMENT.write_text(text.partition(_BEGIN)[0] + _BEGIN + tables + text[text.index(_END) :], encoding="utf-8")


if __name__ == "__main__":
    main()
