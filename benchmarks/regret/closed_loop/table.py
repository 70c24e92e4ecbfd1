"""The results of many trials as Markdown: the scores of each policy, the waits by shape, and the bars."""

from collections.abc import Callable, Iterator, Sequence
from statistics import fmean, geometric_mean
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
_MAX_RATIO_TO_THUMB: Final = 1.2
_MIN_CLOSE_SHARE: Final = 0.9
_HARMLESS: Final = "with the watcher, where nothing fails with the rule"
_METRICS_CLOSED: Final = "from metrics alone, where no webhook fails open"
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


def format_tables(trials: Sequence[Trial], columns: Sequence[str] = POLICIES) -> str:
    """Return the tables of those policies in `columns` that were run. The bars use all that were run."""
    policies = [policy for policy in columns if all(policy in trial.outcomes for trial in trials)]
    is_prepared = trials[0].story.quiet_seconds > 0
    summaries = (_summarise_preparation,) if is_prepared else (_summarise, _summarise_waits)
    judge = judge_preparation if is_prepared else judge_bars
    tables = [
        format_table({_TITLES[policy]: dict(summarise(trials, policy)) for policy in policies})
        for summarise in summaries
    ]
    if is_prepared:
        tables.append(_format_stories(trials))
    if ADVICE in policies:
        rows = [(bar.text, VERDICTS[bar.is_met], bar.score, bar.baseline) for bar in judge(trials)]
        tables.append(markdown_table(("bar", "", _TITLES[ADVICE], "baseline"), rows) + "\n")
    return "\n".join(tables)


def judge_bars(trials: Sequence[Trial]) -> Iterator[Bar]:
    """Return the bars of the present advice. One that lacks its baseline or its stories is not measured."""
    readable = _select_failing_open(trials, has_watcher=True)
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
    are_close = [
        trial.outcomes[ADVICE].trace.wait_seconds <= _MAX_RATIO_TO_THUMB * trial.outcomes[THUMB].trace.wait_seconds
        for trial in trials
        if _is_thumb_harmless(trial)
    ]
    yield Bar(
        text=f"{_HARMLESS}: at most {_MAX_RATIO_TO_THUMB:g} times the waits in {_MIN_CLOSE_SHARE:.0%} of the stories",
        is_met=fmean(are_close) >= _MIN_CLOSE_SHARE if are_close else None,
        score=format_share(are_close),
        baseline=_TITLES[THUMB],
    )
    yield _compare("fails open", [trial for trial in trials if trial.story.is_failing_open], _UNCHECKED, EARLIER, 1.0)
    watched = _select_failing_open(trials, has_watcher=True)
    yield _compare("fails open, with the watcher", watched, _UNCHECKED, EARLIER, 1.0)
    yield _compare(_METRICS_CLOSED, _group_stories(trials)[_METRICS_CLOSED], _WAITS, THUMB, _MAX_RATIO_TO_THUMB)
    yield _judge_all_unchecked(trials)


def _judge_all_unchecked(trials: Sequence[Trial]) -> Bar:
    """Stories in which neither policy lets a Pod pass unchecked do not test this bar."""
    own, thumb = _UNCHECKED.measure(trials, ADVICE), _UNCHECKED.measure(trials, THUMB)
    is_met = None
    if own is not None and thumb is not None and own + thumb > 0:
        is_met = own < thumb
    return Bar(
        text=f"all stories: fewer {_UNCHECKED.name}",
        is_met=is_met,
        score=_UNCHECKED.describe(trials, ADVICE),
        baseline=f"{_TITLES[THUMB]}: {_UNCHECKED.describe(trials, THUMB)}",
    )


def _is_thumb_harmless(trial: Trial) -> bool:
    """Whether the watcher runs, no call hangs, and the rule of thumb has no failure."""
    if THUMB not in trial.outcomes or not trial.story.has_watcher:
        return False
    thumb = trial.outcomes[THUMB].trace
    has_hangs = any(webhook.hang_ratio for webhook in trial.story.webhooks)
    return not any((has_hangs, thumb.timeouts, thumb.rejections, thumb.unchecked_pods))


def _format_stories(trials: Sequence[Trial]) -> str:
    rows = []
    for trial in trials:
        source = "watcher" if trial.story.has_watcher else "metrics"
        rows.append((trial.story.name, source, *(_describe_story(trial, policy) for policy in POLICIES)))
    return markdown_table(("story", "source", *(_TITLES[policy] for policy in POLICIES)), rows) + "\n"


def _describe_story(trial: Trial, policy: str) -> str:
    """Return the waits, the failures, and the workers of each rollout."""
    if policy not in trial.outcomes:
        return _NO_SCORE
    trace = trial.outcomes[policy].trace
    counts = {score.name: score.get_figure(trace) for score in (_TIMEOUTS, _REJECTIONS, _UNCHECKED)}
    failures = [f"{count} {name}" for name, count in counts.items() if count]
    workers = ", ".join(str(rollout.settings.concurrency) for rollout in trace.rollouts) or "unchanged"
    return "; ".join((_WAITS.describe([trial], policy), *failures, f"workers {workers}"))


def _group_stories(trials: Sequence[Trial]) -> dict[str, list[Trial]]:
    watched = [trial for trial in trials if trial.story.has_watcher]
    unwatched = [trial for trial in trials if not trial.story.has_watcher]
    return {
        _HARMLESS: [trial for trial in watched if _is_thumb_harmless(trial)],
        "the others with the watcher": [trial for trial in watched if not _is_thumb_harmless(trial)],
        _METRICS_CLOSED: [trial for trial in unwatched if not trial.story.is_failing_open],
        "the others from metrics alone": [trial for trial in unwatched if trial.story.is_failing_open],
    }


def _summarise_preparation(trials: Sequence[Trial], policy: str) -> Iterator[tuple[str, str]]:
    for name, group in _group_stories(trials).items():
        for score in (_WAITS, _RESTARTS, _TIMEOUTS, _REJECTIONS, _UNCHECKED):
            yield f"{name} ({len(group)} of the stories): {score.name}", score.describe(group, policy)
    yield from _summarise_ends(trials, policy)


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
    for evidence, has_watcher in (("with the watcher", True), ("from metrics alone", False)):
        group = _select_failing_open(trials, has_watcher=has_watcher)
        for score in (_UNCHECKED, _WAITS):
            yield f"fails open, {evidence} ({len(group)} of the stories): {score.name}", score.describe(group, policy)
    yield "a value is taken back twice", format_share(_list_repeats(trials, policy))
    yield from _summarise_ends(trials, policy)


def _summarise_ends(trials: Sequence[Trial], policy: str) -> Iterator[tuple[str, str]]:
    ends = _list_ends(trials, policy)
    has_ends = [end.estimated_seconds is not None for end in ends]
    yield "readings of a draining backlog that have an end", format_share(has_ends)
    yield "readings of a draining backlog that have the right end", format_share(end.is_right for end in ends)


def _summarise_waits(trials: Sequence[Trial], policy: str) -> Iterator[tuple[str, str]]:
    groups = {shape: [trial for trial in trials if trial.story.shape == shape] for shape in SHAPES}
    groups["all with the watcher"] = [trial for trial in trials if trial.story.has_watcher]
    groups["all from metrics alone"] = [trial for trial in trials if not trial.story.has_watcher]
    for name, group in groups.items():
        if group:
            yield f"waits: {name}", _WAITS.describe(group, policy)


def _select_failing_open(trials: Sequence[Trial], *, has_watcher: bool) -> list[Trial]:
    return [trial for trial in trials if trial.story.is_failing_open and trial.story.has_watcher == has_watcher]


def _list_repeats(trials: Sequence[Trial], policy: str) -> list[bool]:
    return [bool(trial.outcomes[policy].taken_back_twice) for trial in trials if policy in trial.outcomes]


def _list_ends(trials: Sequence[Trial], policy: str) -> list[EstimatedEnd]:
    return [end for trial in trials for end in trial.outcomes[policy].ends]
