"""The results of many trials as Markdown: the scores of each policy, the waits by shape, and the bars."""

from collections.abc import Iterator, Sequence
from statistics import fmean, geometric_mean, median
from typing import Final, NamedTuple

from advisor.report.rendering.markdown_text import markdown_table
from benchmarks.regret.closed_loop.rules import DOUBLING, GENEROUS, TEN
from benchmarks.regret.closed_loop.scoring import Outcome
from benchmarks.regret.closed_loop.stories import SHAPES
from benchmarks.regret.closed_loop.trial import ADVICE, EARLIER, Trial
from benchmarks.regret.table import EARLIER_TITLES, VERDICTS, format_share, format_table, has_share

_TITLES: Final = {
    ADVICE: "the advice",
    EARLIER: EARLIER_TITLES[EARLIER],
    TEN: "10 workers",
    DOUBLING: "doubling",
    GENEROUS: "generous",
}
_RIVALS: Final = (EARLIER, TEN, DOUBLING)
"""The baselines whose waits the advice has to beat."""
_MAX_WAIT_RATIO: Final = 1.5
_WAITS: Final = "sum of all waits, geometric mean"
_NEAR_BEST: Final = "waits at most 1.5 times the best of the next three columns"
_TIMEOUTS: Final = "timeouts"
_HARM: Final = "harm stays"
_MODEST: Final = "last workers and CPU are not too large"
_SILENCE: Final = "five minutes without values while a backlog grows"
_HAS_END: Final = "readings of a draining backlog that have an end"
_RIGHT_END: Final = "ends within a factor of 1.5 or a minute"
_NO_SCORE: Final = "-"


class Bar(NamedTuple):
    """What the advice must reach, and the row and the baselines that are shown beside it."""

    text: str
    is_met: bool | None  # None if it was not measured
    row: str
    baselines: tuple[str, ...]


def format_tables(trials: Sequence[Trial]) -> str:
    """Return the tables of the policies that were run."""
    policies = list(trials[0].outcomes)
    scores = {policy: dict(_summarise(trials, policy)) for policy in policies}
    tables = [
        format_table({_TITLES[policy]: scores[policy] for policy in policies}),
        format_table({_TITLES[policy]: dict(_summarise_waits(trials, policy)) for policy in policies}),
    ]
    if ADVICE in policies:
        rows = []
        for bar in judge_bars(trials):
            beside = (f"{_TITLES[name]}: {scores[name][bar.row]}" for name in bar.baselines if name in policies)
            rows.append((bar.text, VERDICTS[bar.is_met], scores[ADVICE][bar.row], "; ".join(beside)))
        tables.append(markdown_table(("bar", "", _TITLES[ADVICE], "baselines"), rows) + "\n")
    return "\n".join(tables)


def judge_bars(trials: Sequence[Trial]) -> Iterator[Bar]:
    """Return the bars of the present advice. One that lacks a baseline is not measured."""
    policies, outcomes = trials[0].outcomes.keys(), _list_outcomes(trials, ADVICE)
    waits_less = has_fewer_timeouts = None
    if policies >= set(_RIVALS):
        waits_less = all(_average_hours(trials, ADVICE) < _average_hours(trials, rival) for rival in _RIVALS)
    if policies >= {TEN, GENEROUS}:
        fewest = min(_count_timeouts(trials, TEN), _count_timeouts(trials, GENEROUS))
        has_fewer_timeouts = _count_timeouts(trials, ADVICE) < fewest
    yield Bar("waits less than each of three baselines", waits_less, _WAITS, _RIVALS)
    is_near_best = has_share(_list_near_best(trials, ADVICE), 0.9)
    yield Bar("at most 1.5 times the best of them in 90 %", is_near_best, _NEAR_BEST, _RIVALS)
    yield Bar("fewer timeouts than two baselines", has_fewer_timeouts, _TIMEOUTS, (TEN, GENEROUS))
    yield Bar("no harm stays", not any(item.lasting_harms for item in outcomes), _HARM, (EARLIER, TEN, GENEROUS))
    is_modest = has_share([not item.excesses for item in outcomes], 0.9)
    yield Bar("last workers and CPU are not too large in 90 %", is_modest, _MODEST, (EARLIER, DOUBLING, GENEROUS))
    is_never_silent = all(item.silence_seconds is None for item in outcomes)
    yield Bar("never five minutes without values while a backlog grows", is_never_silent, _SILENCE, (EARLIER,))
    has_ends, are_right = _list_end_scores(outcomes)
    yield Bar("80 % of the readings of a draining backlog have an end", has_share(has_ends, 0.8), _HAS_END, (EARLIER,))
    yield Bar("80 % of the ends are right", has_share(are_right, 0.8), _RIGHT_END, (EARLIER,))


def _summarise(trials: Sequence[Trial], policy: str) -> Iterator[tuple[str, str]]:
    outcomes = _list_outcomes(trials, policy)
    traces = [outcome.trace for outcome in outcomes]
    yield _WAITS, f"{_average_hours(trials, policy):.2f} h"
    yield _NEAR_BEST, format_share(_list_near_best(trials, policy))
    yield _TIMEOUTS, str(_count_timeouts(trials, policy))
    yield _HARM, format_share(bool(outcome.lasting_harms) for outcome in outcomes)
    yield _MODEST, format_share(not outcome.excesses for outcome in outcomes)
    yield "rollouts", str(sum(len(trace.rollouts) for trace in traces))
    yield "mean workers at the end", f"{fmean(trace.last_settings.concurrency for trace in traces):.1f}"
    for row, score in _summarise_readings(outcomes):
        yield row, score if policy in (ADVICE, EARLIER) else _NO_SCORE


def _summarise_readings(outcomes: Sequence[Outcome]) -> Iterator[tuple[str, str]]:
    yield _SILENCE, format_share(outcome.silence_seconds is not None for outcome in outcomes)
    has_ends, are_right = _list_end_scores(outcomes)
    yield _HAS_END, format_share(has_ends)
    yield _RIGHT_END, format_share(are_right)
    traces = [outcome.trace for outcome in outcomes]
    lags = [
        trace.notice_seconds - trace.late_seconds for trace in traces if trace.notice_seconds and trace.late_seconds
    ]
    lag_text = f"{median(lags):.0f} s, {max(lags):.0f} s" if lags else "none"
    yield "first notice after the first late request: median, longest", lag_text
    yield "late stories without a notice", format_share(not item.notice_seconds for item in traces if item.late_seconds)


def _summarise_waits(trials: Sequence[Trial], policy: str) -> Iterator[tuple[str, str]]:
    groups = {shape: [trial for trial in trials if trial.story.shape == shape] for shape in SHAPES}
    groups["all with the watcher"] = [trial for trial in trials if trial.story.has_watcher]
    groups["all from metrics alone"] = [trial for trial in trials if not trial.story.has_watcher]
    for name, group in groups.items():
        if group:
            yield f"waits: {name}", f"{_average_hours(group, policy):.2f} h"


def _list_outcomes(trials: Sequence[Trial], policy: str) -> list[Outcome]:
    return [trial.outcomes[policy] for trial in trials]


def _average_hours(trials: Sequence[Trial], policy: str) -> float:
    return geometric_mean(outcome.trace.wait_seconds for outcome in _list_outcomes(trials, policy)) / 3600.0


def _count_timeouts(trials: Sequence[Trial], policy: str) -> int:
    return sum(outcome.trace.timeouts for outcome in _list_outcomes(trials, policy))


def _list_near_best(trials: Sequence[Trial], policy: str) -> list[bool]:
    """Return for each story whether a policy came near the best rival; nothing unless all rivals were run."""
    results = []
    for trial in trials:
        if trial.outcomes.keys() >= set(_RIVALS):
            best_seconds = min(trial.outcomes[rival].trace.wait_seconds for rival in _RIVALS)
            results.append(trial.outcomes[policy].trace.wait_seconds <= _MAX_WAIT_RATIO * best_seconds)
    return results


def _list_end_scores(outcomes: Sequence[Outcome]) -> tuple[list[bool], list[bool]]:
    """Return for each reading of a draining backlog whether it has an end, and for each end whether it is right."""
    ends = [end for outcome in outcomes for end in outcome.ends]
    has_ends = [end.estimated_seconds is not None for end in ends]
    return has_ends, [end.is_right for end in ends if end.estimated_seconds is not None]
