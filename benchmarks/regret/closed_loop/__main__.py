"""Follows the advice during drawn backlogs, beside baselines: ``python -m benchmarks.regret.closed_loop --help``.

It prints the totals of each story, and tables that it also writes into the manual if it ran the published seeds.
Those have a quiet beginning.
"""

from concurrent.futures import ProcessPoolExecutor
from functools import partial
from typing import Final

from benchmarks.regret.closed_loop.service import collect_garbage_rarely
from benchmarks.regret.closed_loop.stories import draw_story
from benchmarks.regret.closed_loop.table import format_tables
from benchmarks.regret.closed_loop.timeline import describe_trial
from benchmarks.regret.closed_loop.trial import ADVICE, EARLIER, POLICIES, THUMB, run_trial
from benchmarks.regret.command import make_parser, publish
from benchmarks.regret.earlier_advisor import extract_earlier

PUBLISHED_SEEDS: Final = range(324159, 324189)
"""Draw the first at random, and draw again after a change that was made with these in view.

The advice was developed with these seeds, so they are not unseen: 0 to 599, 370653 to 370682, 398018 to 398047,
407395 to 407424, 672920 to 672949, 877293 to 877322, 916814 to 916843, 925386 to 925415, and 994675 to 994704.
Nor are 124245 to 124274, 132547 to 132591, 507528 to 507542, and 800520 to 800534.
"""


def main() -> None:
    """Run the trials in parallel."""
    parser = make_parser("benchmarks.regret.closed_loop", "Follow the advice during drawn backlogs.")
    parser.add_argument("--without-earlier", action="store_true", help=f"leave out the advice of {EARLIER}")
    parser.add_argument("--without-advice", action="store_true", help="leave out the present advice, to fill the cache")
    parser.add_argument("--policy", action="append", choices=POLICIES, help="run only this policy; may be repeated")
    parser.add_argument("--quiet-beginning", action="store_true", help="apply the preparation before each load")
    given = parser.parse_args()
    policies = [policy for policy in POLICIES if policy in (given.policy or POLICIES)]
    if given.without_advice:
        policies = [policy for policy in policies if policy != ADVICE]
    has_quiet_beginning = given.quiet_beginning or not given.seeds
    if has_quiet_beginning:  # the rule of thumb is then the only baseline
        policies = [policy for policy in policies if policy != EARLIER]
    elif given.without_earlier:  # the rule of thumb begins after its first notice, so it is left out too
        policies = [policy for policy in policies if policy == ADVICE]
    if not policies:
        parser.error("these options leave no policy to run")
    if policies != [ADVICE] and not has_quiet_beginning:
        extract_earlier(given.cache, EARLIER)  # before several processes need it
    timelines = policies[:1] if given.verbose else []
    stories = [
        draw_story(seed, has_quiet_beginning=has_quiet_beginning)
        for seeds in given.seeds or [PUBLISHED_SEEDS]
        for seed in seeds
    ]
    trials = []
    with ProcessPoolExecutor(given.jobs, initializer=collect_garbage_rarely) as pool:
        for trial in pool.map(partial(run_trial, cache=given.cache, policies=policies), stories):
            trials.append(trial)
            print("\n".join(describe_trial(trial, timelines)), flush=True)
    print(format_tables(trials), end="")
    if not given.seeds and policies == [ADVICE, THUMB]:
        publish("closed-loop", format_tables(trials))


if __name__ == "__main__":
    main()
