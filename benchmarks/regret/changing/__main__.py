"""Scores the advice on changing platforms: ``python -m benchmarks.regret.changing --help``."""

from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from typing import Final

from benchmarks.regret.changing.following import Score, run_story
from benchmarks.regret.changing.stories import Change, draw_story
from benchmarks.regret.command import make_parser, publish
from benchmarks.regret.evidence import LEVELS
from benchmarks.regret.scoring import TEN_WORKERS
from benchmarks.regret.table import VERDICTS, format_share, format_table, has_share
from benchmarks.regret.trial import ADVICE

PUBLISHED_SEEDS: Final = range(411705, 411780)
"""The first was drawn at random. Draw new ones after a change that was made with these in view.

The advice was developed with these seeds, so they are not unseen: below 120, 211140 to 211214, 386760 to 386834,
647460 to 647465, and 758985 to 759059.
"""


def format_scores(scores: Sequence[Score]) -> str:
    """Return the table of the scores, and that of the bars."""
    bars = {bar: VERDICTS[is_met] for bar, is_met in _judge_bars(scores)}
    return "\n".join(format_table({ADVICE: rows}) for rows in (dict(_summarise(scores)), bars))


def _list_fixed(scores: Sequence[Score], levels: Sequence[str] = LEVELS) -> list[bool]:
    return [score.is_fixed for score in scores if score.can_be_fixed and score.story.level in levels]


def _summarise(scores: Sequence[Score]) -> Iterator[tuple[str, str]]:
    yield "fixed within three steps of the change", format_share(_list_fixed(scores))
    yield "the same, with a known CPU limit", format_share(_list_fixed(scores, LEVELS[:-1]))
    yield "the same, with an unknown CPU limit", format_share(_list_fixed(scores, LEVELS[-1:]))
    for change in Change:
        yield f"fixed: {change}", format_share(_list_fixed([item for item in scores if item.story.change is change]))
    yield "harmed", format_share(score.is_harmed for score in scores)
    yield f"{TEN_WORKERS} would harm", format_share(score.is_harmed_by_ten for score in scores)
    yield "stays harmed", format_share(score.stays_harmed for score in scores)
    yield "goes back and forth", format_share(score.goes_back_and_forth for score in scores)
    yield '"no setting helps" is true', format_share(claim for score in scores for claim in score.claims)


def _judge_bars(scores: Sequence[Score]) -> Iterator[tuple[str, bool | None]]:
    yield "fixes 95 % with a known CPU limit", has_share(_list_fixed(scores, LEVELS[:-1]), 0.95)
    yield "fixes 95 % with an unknown CPU limit", has_share(_list_fixed(scores, LEVELS[-1:]), 0.95)
    harmed_by_ten = sum(score.is_harmed_by_ten for score in scores)
    yield f"harms no more than {TEN_WORKERS}", sum(score.is_harmed for score in scores) <= harmed_by_ten
    yield "none stays harmed", not any(score.stays_harmed for score in scores)
    yield "never goes back and forth", not any(score.goes_back_and_forth for score in scores)
    yield '"no setting helps" is true in 95 %', has_share([claim for score in scores for claim in score.claims], 0.95)


def main() -> None:
    """Run the stories in parallel."""
    given = make_parser("benchmarks.regret.changing", "Score the advice on changing platforms.").parse_args()
    stories = [draw_story(seed) for seeds in given.seeds or [PUBLISHED_SEEDS] for seed in seeds]
    scores: list[Score] = []
    with ProcessPoolExecutor(given.jobs) as pool:
        for score in pool.map(partial(run_story, cache=given.cache), stories):
            scores.append(score)
            if given.verbose or score.has_miss:
                story, verdict = score.story, "miss" if score.has_miss else "no miss"
                about = f"{story.before.name} ({story.before.admission}), {story.change}, {story.level}"
                print(f"{about}: {verdict}; {score.description}", flush=True)
    tables = format_scores(scores)
    print(tables, end="")
    if not given.seeds:
        publish("changing", tables)


if __name__ == "__main__":
    main()
