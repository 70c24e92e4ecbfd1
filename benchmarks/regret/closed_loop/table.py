"""The results of many trials as Markdown: the scores of each policy, the waits by shape, and the bars."""

from collections.abc import Callable, Iterator, Sequence
from itertools import product
from statistics import geometric_mean
from typing import Final, NamedTuple

from advisor.report.rendering.markdown_text import markdown_table
from benchmarks.regret.closed_loop.run import Trace
from benchmarks.regret.closed_loop.stories import SHAPES
from benchmarks.regret.closed_loop.trial import ADVICE, EARLIER, POLICIES, THUMB, Trial
from benchmarks.regret.table import VERDICTS, format_share, format_table
from lab.estimated_ends import CONSTANT_END_SECONDS, EstimatedEnd

_TITLES: Final = {ADVICE: "the advice", EARLIER: f"the advice of {EARLIER}", THUMB: "rule of thumb"}
_MAX_UNCHECKED_RATIO: Final = 0.1
_MAX_RATIO_TO_EARLIER: Final = 1.1
_MAX_RATIO_TO_THUMB: Final = 1.1
_LOST_STORY_RATIO: Final = 2.0
_SOURCES: Final = {True: "with the watcher", False: "from metrics alone"}
_NO_SCORE: Final = "-"


class _Score(NamedTuple):
    """A figure of each trace, and how those of several stories are combined."""

    name: str
    get_figure: Callable[[Trace], float]
    combine: Callable[[list[float]], float] = sum
    template: str = "{:.0f}"

    def measure(self, trials: Sequence[Trial], policy: str) -> float | None:
        figures = [self.get_figure(trial.outcomes[policy].trace) for trial in trials if policy in trial.outcomes]
        return self.combine(figures) if figures else None

    def describe(self, trials: Sequence[Trial], policy: str) -> str:
        figure = self.measure(trials, policy)
        return _NO_SCORE if figure is None else self.template.format(figure)


_WAITS: Final = _Score("waits", lambda trace: trace.wait_seconds / 3600.0, geometric_mean, "{:.2f} h")
_RESTARTS: Final = _Score("restarts", lambda trace: len(trace.rollouts))
_TIMEOUTS: Final = _Score("timeouts", lambda trace: trace.timeouts)
_REJECTIONS: Final = _Score("rejections", lambda trace: trace.rejections)
_UNCHECKED: Final = _Score("unchecked Pods", lambda trace: trace.unchecked_pods)


class Bar(NamedTuple):
    """What the advice must reach, its score, and that of the baseline."""

    text: str
    is_met: bool | None  # None if it was not measured
    score: str
    baseline: str


def format_tables(trials: Sequence[Trial]) -> str:
    """Return the tables of the policies that were run."""
    policies = [policy for policy in POLICIES if all(policy in trial.outcomes for trial in trials)]
    is_prepared = trials[0].story.quiet_seconds > 0
    summaries = (_summarise_ends,) if is_prepared else (_summarise, _summarise_waits)
    judge = judge_preparation if is_prepared else judge_bars
    tables = [
        format_table({_TITLES[policy]: dict(summarise(trials, policy)) for policy in policies})
        for summarise in summaries
    ]
    if is_prepared:
        tables = [_format_groups(trials, policies), *tables, _format_stories(trials, policies)]
    if ADVICE in policies:
        rows = [(bar.text, VERDICTS[bar.is_met], bar.score, bar.baseline) for bar in judge(trials)]
        tables.append(markdown_table(("bar", "", _TITLES[ADVICE], "baseline"), rows) + "\n")
    return "\n".join(tables)


def judge_bars(trials: Sequence[Trial]) -> Iterator[Bar]:
    """Return the bars of the present advice. One that lacks its baseline or its stories is not measured."""
    _, readable = _make_group(trials, has_watcher=True, is_failing_open=True)
    yield _compare("fails open, with the watcher", readable, _UNCHECKED, THUMB, _MAX_UNCHECKED_RATIO)
    closed = [trial for trial in trials if not trial.story.is_failing_open]
    for score in (_WAITS, _RESTARTS, _TIMEOUTS):
        yield _compare("no webhook fails open", closed, score, EARLIER, _MAX_RATIO_TO_EARLIER)

    repeats = _list_repeats(trials, ADVICE)
    baseline = f"{_TITLES[EARLIER]}: {format_share(_list_repeats(trials, EARLIER))}"
    yield Bar("no value is taken back twice", not any(repeats), format_share(repeats), baseline)

    ends = _list_ends(trials, ADVICE)
    own = [end.is_right for end in ends]
    constant = [end.is_constant_right for end in ends]
    is_better = sum(own) > sum(constant) if ends else None
    baseline = f"always {CONSTANT_END_SECONDS:g} s: {format_share(constant)}"
    yield Bar("a backlog's end is right at more readings", is_better, format_share(own), baseline)


def judge_preparation(trials: Sequence[Trial]) -> Iterator[Bar]:
    """Return the bars of stories with a quiet beginning."""
    for has_watcher in _SOURCES:
        name, group = _make_group(trials, has_watcher=has_watcher, is_failing_open=False)
        yield _compare(name, group, _WAITS, THUMB, _MAX_RATIO_TO_THUMB)
        yield _judge_worst_story(name, group)
    yield _compare("all stories", trials, _UNCHECKED, THUMB, 1.0)


def _judge_worst_story(group: str, trials: Sequence[Trial]) -> Bar:
    """Return the bar for single stories, with the story that has lost most to the rule of thumb."""
    text = f"{group}: no story has {_LOST_STORY_RATIO:g} times the waits"
    compared = [trial for trial in trials if THUMB in trial.outcomes]
    if not compared:
        return Bar(text, None, _NO_SCORE, _NO_SCORE)

    def get_ratio(trial: Trial) -> float:
        return trial.outcomes[ADVICE].trace.wait_seconds / trial.outcomes[THUMB].trace.wait_seconds

    lost_count = sum(get_ratio(trial) >= _LOST_STORY_RATIO for trial in compared)
    worst = max(compared, key=get_ratio)
    return Bar(
        text=text,
        is_met=not lost_count,
        score=f"{lost_count} of {len(compared)}; at most {get_ratio(worst):.2f} times, in {worst.story.name}",
        baseline=_TITLES[THUMB],
    )


def _format_groups(trials: Sequence[Trial], policies: Sequence[str]) -> str:
    """Return the waits of each group of stories, with the restarts and failures beside them."""
    scores = (_WAITS, _RESTARTS, _TIMEOUTS, _REJECTIONS, _UNCHECKED)
    rows = []
    for is_failing_open, has_watcher in product((False, True), _SOURCES):
        name, group = _make_group(trials, has_watcher=has_watcher, is_failing_open=is_failing_open)
        for policy in policies if group else ():
            figures = (score.describe(group, policy) for score in scores)
            rows.append((f"{len(group)} {name}", _TITLES[policy], *figures))
    return markdown_table(("stories", "policy", *(score.name for score in scores)), rows) + "\n"


def _format_stories(trials: Sequence[Trial], policies: Sequence[str]) -> str:
    rows = []
    for trial in trials:
        source = "watcher" if trial.story.has_watcher else "metrics"
        rows.append((trial.story.name, source, *(_describe_story(trial, policy) for policy in policies)))
    return markdown_table(("story", "source", *(_TITLES[policy] for policy in policies)), rows) + "\n"


def _describe_story(trial: Trial, policy: str) -> str:
    """Return the waits, the failures, and the workers of each rollout."""
    trace = trial.outcomes[policy].trace
    counts = {score.name: score.get_figure(trace) for score in (_TIMEOUTS, _REJECTIONS, _UNCHECKED)}
    failures = [f"{count} {name}" for name, count in counts.items() if count]
    workers = ", ".join(str(rollout.settings.concurrency) for rollout in trace.rollouts) or "unchanged"
    return "; ".join((_WAITS.describe([trial], policy), *failures, f"workers {workers}"))


def _make_group(trials: Sequence[Trial], *, has_watcher: bool, is_failing_open: bool) -> tuple[str, list[Trial]]:
    """Return the name of a group of stories, and its trials."""
    name = f"{_SOURCES[has_watcher]}, where {'a' if is_failing_open else 'no'} webhook fails open"
    of_source = (trial for trial in trials if trial.story.has_watcher == has_watcher)
    return name, [trial for trial in of_source if trial.story.is_failing_open == is_failing_open]


def _compare(group: str, trials: Sequence[Trial], score: _Score, baseline: str, max_ratio: float) -> Bar:
    own, other = score.measure(trials, ADVICE), score.measure(trials, baseline)
    return Bar(
        text=f"{group}: at most {max_ratio:g} times the {score.name}",
        is_met=None if own is None or other is None else own <= max_ratio * other,
        score=score.describe(trials, ADVICE),
        baseline=f"{_TITLES[baseline]}: {score.describe(trials, baseline)}",
    )


def _summarise(trials: Sequence[Trial], policy: str) -> Iterator[tuple[str, str]]:
    for score in (_WAITS, _RESTARTS, _TIMEOUTS, _REJECTIONS):
        yield score.name, score.describe(trials, policy)
    for has_watcher, evidence in _SOURCES.items():
        _, group = _make_group(trials, has_watcher=has_watcher, is_failing_open=True)
        for score in (_UNCHECKED, _WAITS):
            yield f"fails open, {evidence} ({len(group)} of the stories): {score.name}", score.describe(group, policy)
    yield "a value is taken back twice", format_share(_list_repeats(trials, policy))
    yield from _summarise_ends(trials, policy)


def _summarise_ends(trials: Sequence[Trial], policy: str) -> Iterator[tuple[str, str]]:
    ends = _list_ends(trials, policy)
    has_ends = [end.estimated_seconds is not None for end in ends]
    readings = "readings of a draining backlog with the watcher"
    yield f"{readings} that have an end", format_share(has_ends)
    yield f"{readings} that have the right end", format_share(end.is_right for end in ends)


def _summarise_waits(trials: Sequence[Trial], policy: str) -> Iterator[tuple[str, str]]:
    groups = {shape: [trial for trial in trials if trial.story.shape == shape] for shape in SHAPES}
    groups["all with the watcher"] = [trial for trial in trials if trial.story.has_watcher]
    groups["all from metrics alone"] = [trial for trial in trials if not trial.story.has_watcher]
    for name, group in groups.items():
        if group:
            yield f"waits: {name}", _WAITS.describe(group, policy)


def _list_repeats(trials: Sequence[Trial], policy: str) -> list[bool]:
    return [bool(trial.outcomes[policy].taken_back_twice) for trial in trials if policy in trial.outcomes]


def _list_ends(trials: Sequence[Trial], policy: str) -> list[EstimatedEnd]:
    """Return the estimated ends that users are told. From metrics alone, the advisor promises none."""
    return [end for trial in trials if trial.story.has_watcher for end in trial.outcomes[policy].ends]
