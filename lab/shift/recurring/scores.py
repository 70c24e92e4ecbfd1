"""The rounds of a shift with a recurring sweep, and its scores as Markdown."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from lab.shift.channels import SOURCES, Said
from lab.shift.driver import Shift
from lab.shift.recurring import recommendations, verdicts
from lab.shift.recurring.record import Interval, Round, list_rounds, read_intervals
from lab.shift.recurring.rounds import RECOMMENDED, get_values
from lab.shift.table import Result
from lab.shift.truth import find_truth

_BASELINE: Final = "baseline"
_Results = Mapping[tuple[str, str], Result]


def format_scores(shift: Shift, inputs: Path, statements: Sequence[Said]) -> Iterator[str]:
    """Yield a table of the rounds with the verdicts on them, the recommendations, and a table of the bars."""
    rounds = list_rounds(shift, find_truth(shift, inputs).requests)
    intervals = list(read_intervals(inputs))
    sources = [source for source in SOURCES if any(said.source == source for said in statements)]
    scores = {source: verdicts.score_verdicts(rounds, source, statements) for source in sources}
    scores[_BASELINE] = verdicts.score_baseline(rounds, intervals)
    yield from _format_rounds(rounds, scores)
    yield ""
    for source, score in scores.items():
        yield from (f"{source}: no such change: {change['settings']}" for change in score.invented)
    if any(happening.name == RECOMMENDED for happening in shift.happenings):
        histories = {source: recommendations.read_history(rounds, source, statements) for source in sources}
        for source, history in histories.items():
            for time, values in history:
                yield f"{source}: from minute {(time - shift.start) / 60:.1f} it needs {_format_values(values)}"
        yield ""
        yield from _format_bars(_judge_recommendations(rounds, histories, intervals))
    else:
        yield from _format_bars({source: verdicts.judge_verdicts(score) for source, score in scores.items()})


def _judge_recommendations(
    rounds: Sequence[Round], histories: Mapping[str, recommendations.History], intervals: Sequence[Interval]
) -> dict[str, _Results]:
    """The last three rounds ran with the first settings, with the sidecar's recommendation and with generous ones."""
    stability, agreement = ("changes after the first round", "at most 1"), ("factor between the sources", "2")
    delay = ("delay against the generous settings", "within 25 % or 2 s")
    unchanged, applied, generous = rounds[-3:]
    results = {source: {stability: recommendations.judge_stability(rounds, own)} for source, own in histories.items()}
    if len(histories) == len(SOURCES):
        for own in results.values():
            own[agreement] = recommendations.judge_agreement(rounds, *histories.values())
    if "sidecar" in results:
        results["sidecar"][delay] = recommendations.judge_delay(applied, generous)
    baseline = {
        stability: recommendations.judge_stability(rounds, recommendations.run_baseline(intervals)),
        delay: recommendations.judge_delay(unchanged, generous),
    }
    return {**results, _BASELINE: baseline}


def _format_rounds(rounds: Sequence[Round], scores: Mapping[str, verdicts.VerdictScore]) -> Iterator[str]:
    yield _format_row("round", "workers, cores, QPS", "jobs", "median delay", "truth", *scores)
    yield _format_row(*["---"] * (5 + len(scores)))
    for number, one in enumerate(rounds, start=1):
        changes = [change for score in scores.values() for change in score.changes if change.after is one]
        judged = [changes[0].truth, *map(_format_said, changes)] if changes else [""] * (1 + len(scores))
        settings = _format_values(get_values(one.settings))
        yield _format_row(str(number), settings, str(one.job_count), f"{one.delay_seconds:.1f} s", *judged)


def _format_said(change: verdicts.ChangeScore) -> str:
    said = [f"{outcome} at {seconds:.0f} s" if seconds else outcome for outcome, seconds in change.said.items()]
    text = ", then ".join(said) or "none"
    return text if change.is_right else f"{text} (missed)"


def _format_values(values: recommendations.Values) -> str:
    return ", ".join(f"{values[name]:g}" for name in ("concurrency", "cpu_cores", "qps"))


def _format_bars(results: Mapping[str, _Results]) -> Iterator[str]:
    yield _format_row("", "bar", *results)
    yield _format_row(*["---"] * (2 + len(results)))
    for bar in dict.fromkeys(bar for own in results.values() for bar in own):
        cells = (own.get(bar, Result("-", None)) for own in results.values())
        yield _format_row(*bar, *(f"{cell.text} (missed)" if cell.is_met is False else cell.text for cell in cells))


def _format_row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"
