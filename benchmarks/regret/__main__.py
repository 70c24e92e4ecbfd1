"""Scores the advice for drawn loads beside fixed settings: ``python -m benchmarks.regret --help``.

It prints each miss, and tables that it also writes into the manual if it ran the published seeds.
"""

from concurrent.futures import ProcessPoolExecutor
from functools import partial
from typing import Final

from benchmarks.regret.command import make_parser, publish
from benchmarks.regret.evidence import LEVELS
from benchmarks.regret.loads import draw_trial
from benchmarks.regret.scoring import Outcome
from benchmarks.regret.table import format_tables
from benchmarks.regret.trial import ADVICE, describe_outcome, run_trial

PUBLISHED_SEEDS: Final = range(799047, 799137)
"""The first was drawn at random. Draw new ones after a change that was made with these in view.

The advice was developed with these seeds, so they are not unseen: below 135, 8415 to 8474, 75030 to 75059,
96648 to 96692, 333327 to 333416, 433887 to 433976, 686230 to 686319, and 985491 to 985580.
Three rules were added with the published seeds in view.
"""


def main() -> None:
    """Run the trials in parallel."""
    parser = make_parser("benchmarks.regret", "Score the advice for drawn loads.")
    parser.add_argument("--level", action="append", choices=LEVELS, help="this evidence for all seeds; may be repeated")
    given = parser.parse_args()
    loads = [draw_trial(seed) for seeds in given.seeds or [PUBLISHED_SEEDS] for seed in seeds]
    run = partial(run_trial, cache=given.cache, levels=given.level or ())
    outcomes: list[Outcome] = []
    with ProcessPoolExecutor(given.jobs) as pool:
        for load, results in zip(loads, pool.map(run, loads), strict=True):
            outcomes += results
            for outcome in results:
                if outcome.column == ADVICE and (given.verbose or outcome.list_misses()):
                    print(describe_outcome(load, outcome), flush=True)
    tables = format_tables(outcomes)
    print(tables, end="")
    if not (given.seeds or given.level):
        publish("regret", tables)


if __name__ == "__main__":
    main()
